#!/usr/bin/env bash
# Drawn programs see the same on harrow's TCP as on Linux's, under each kind of fault. drawn.py has the programs and the
# tolerances. `drawn.sh FIRST LAST` runs these seeds, with ten cases each. Without arguments, it runs one seed for each
# fault, and does not compare times. The argument `timed` compares them, with up to three seeds for each fault.
# Tier: ci real-time
# Tier: nightly real-time timed
# Tier: nightly real-time regression 114710532 114710532
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "drawn programs" 'local|programs' || finish
faults=9 first=$(first_seed)
[ $# -gt 0 ] || set -- "$first" $((first + faults - 1)) --without-times
[ "$1" != timed ] || set -- "$first" $((first + faults * $(rounds 3) - 1))
if ! can_open_fuse; then
    skip "a power loss: this user cannot open /dev/fuse"
    set -- "$@" --without-power
fi
cp "$here"/servers/{steps,fault}.lua .
cc -O1 -pthread -o steps "$here/servers/steps.c"
python3 "$here/drawn.py" "$harrow" "$@"
