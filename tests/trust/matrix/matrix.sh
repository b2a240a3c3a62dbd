#!/usr/bin/env bash
# No run is valid if a gross defect has acted in it, and one of its checks promises to see that. cells.py has the rules.
#
#     matrix.sh                         a sample of the cells, as the runner says
#     matrix.sh FIRST LAST [PATTERN]    these seeds of all cells, or of those whose "FORM SUBJECT DEFECT" matches
# Tier: nightly no-coverage
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../../program.bash"

read -ra make <<<"${HARROW_MAKE:-make}"
"${make[@]}" --silent -C "$tree" build/tests/defective-harrow build/lua/harrow.lua
[ $# -gt 0 ] || set -- "$(first_seed)" "$(first_seed)" . "$(rounds 600)"
if [ ! -x /usr/bin/python3 ]; then
    skip "the matrix of defects: python3 is not installed"
    finish
fi
can "the matrix of defects" 'local|programs' || finish
python3 -B -u "$here/cells.py" "$tree/build" "$@"
