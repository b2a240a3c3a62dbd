#!/usr/bin/env bash
# `explain`, the reason of a run and its pages begin with the time and the fault of a planted outage or slowdown.
# `diagnosis.sh FIRST LAST` plants each kind of trouble with these seeds.
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

can "planted outages and slowdowns" programs || finish
cp "$tree/tests/trust/load/servers/planned.lua" .
cc -O1 -o planned "$tree/tests/trust/load/servers/planned.c" -lm
mkdir stubs # no case needs the drawn plots
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
export PATH=$PWD/stubs:$PATH
python3 -B -u "$tree/tests/reports/diagnosis.py" "$harrow" "${1:-$(first_seed)}" "${2:-$(last_seed 20)}"
