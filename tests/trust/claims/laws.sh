#!/usr/bin/env bash
# Comparisons obey laws that need no definition of a metric. laws.py lists them.
# `laws.sh bundled FIRST LAST` or `laws.sh etcd FIRST LAST` runs the cases of these seeds.
# Tier: ci bundled
# Tier: ci regression bundled 7024 7024
# Tier: weekly etcd
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

kind=${1:-bundled} size=100
if [ "$kind" = etcd ]; then
    size=5
    command -v etcd >/dev/null || { skip "comparisons with etcd obey the laws: etcd is not installed"; finish; }
    can "comparisons with etcd obey the laws" programs || finish
fi

# Drawing would take most of the time. harrow writes the pages even if gnuplot fails.
mkdir stubs
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
PATH=$PWD/stubs:$PATH python3 -B -u "$here/laws.py" "$harrow" "$kind" "${2:-$(first_seed)}" "${3:-$(last_seed $size)}"
