#!/usr/bin/env bash
# Each cell of a comparison, a sweep and a latency report agrees with blocks.sql, which computes it from the stored
# runs, and the blocks add up to all requests. Terminals and pages show those cells, with true marks and sentences.
# `drawn.sh FIRST LAST` runs the cases of these seeds, and `drawn.sh tradeoffs` checks that command.
# Tier: ci
# Tier: ci regression 243356265 243356265
# Tier: ci regression 45 45
# Tier: ci regression 304 304
# Tier: weekly tradeoffs
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 36)"
# Drawing would take most of the time. harrow writes the pages and the data of their charts even if gnuplot fails.
mkdir stubs
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
PATH=$PWD/stubs:$PATH python3 -B -u "$here/drawn.py" "$harrow" "$@"
