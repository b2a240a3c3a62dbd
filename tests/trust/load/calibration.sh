#!/usr/bin/env bash
# A latency report gives the availability, the outages and the surges that a server was scripted to have.
# `calibration.sh FIRST LAST` runs the scripts of these seeds.
# Tier: nightly
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 300)"
can "the calibration of the metrics" programs || finish
cp "$here/servers/planned.lua" .
cc -O1 -o planned "$here/servers/planned.c" -lm
mkdir stubs # drawing would take most of the time
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
PATH=$PWD/stubs:$PATH python3 -B -u "$here/calibration.py" "$harrow" "$@"
