#!/usr/bin/env bash
# harrow measures the true percentiles, availability and longest outage of a server that follows a drawn plan.
# In simulated time, the ranges that service-level checks measure contain the true values.
# `drawn.sh WORLD FIRST LAST` runs the cases of these seeds. reference.py computes the truth from the manual alone.
# Tier: ci sim
# Tier: ci regression sim 114710541 114710541
# Tier: ci regression sim 114710670 114710670
# Tier: nightly real-time local
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

declare -A cases=([sim]=150 [local]=6)
world=${1:-sim}
[ $# -gt 1 ] || set -- "$world" "$(first_seed)" "$(last_seed "${cases[$world]}")"
can "drawn cases of load" 'local|programs' || finish
cp "$here/servers/planned.lua" .
cc -O1 -o planned "$here/servers/planned.c" -lm
python3 -B -u "$here/drawn.py" "$harrow" "$@"
