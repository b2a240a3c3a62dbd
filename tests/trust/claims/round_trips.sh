#!/usr/bin/env bash
# The latencies of geo-3 and geo-5 agree with round-trip arithmetic, and reports give the right answers in cases that
# once misled their readers. round_trips.py has the arithmetic and the cases.
# Tier: nightly
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

mkdir stubs # no case needs the drawn plots
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
PATH=$PWD/stubs:$PATH python3 -B -u "$here/round_trips.py" "$harrow"
