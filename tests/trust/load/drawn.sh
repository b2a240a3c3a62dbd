#!/usr/bin/env bash
# harrow measures the true percentiles, availability and longest outage of a server that follows a drawn plan.
# In simulated time, the ranges that service-level checks measure contain the true values.
# `drawn.sh WORLD FIRST LAST` runs the cases of these seeds. reference.py computes the truth from the manual alone.
# Tier: ci sim 1 12
# Tier: nightly sim 13 150
# Tier: nightly real-time local 1 6
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- sim 1 25
can "drawn cases of load" 'local|programs' || finish
cp "$here/servers/planned.lua" .
cc -O1 -o planned "$here/servers/planned.c" -lm
python3 -B -u "$here/drawn.py" "$harrow" "$@"
