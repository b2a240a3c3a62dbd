#!/usr/bin/env bash
# `available` finds drawn outages, also across faults and the end of the main phase, and with few clients.
# `outages.sh FIRST LAST` runs the cases of these seeds.
# Tier: ci
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "drawn outages" programs || finish
cp "$here/servers/planned.lua" .
cc -O1 -o planned "$here/servers/planned.c" -lm
python3 -B -u "$here/outages.py" "$harrow" "${1:-$(first_seed)}" "${2:-$(last_seed 400)}"
