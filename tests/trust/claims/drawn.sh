#!/usr/bin/env bash
# Each sentence of a comparison, a sweep, a latency report and `harrow tradeoffs` is true of the runs behind it.
# The files *_sentences.py list the sentences, and history.py computes the truth from the manual and the stored runs.
# `drawn.sh FIRST LAST` runs the cases of these seeds, and `drawn.sh tradeoffs` checks that command.
# Tier: ci
# Tier: ci regression 243356265 243356265
# Tier: ci regression 45 45
# Tier: ci regression 304 304
# Tier: weekly tradeoffs
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 42)"
# Drawing would take most of the time. harrow writes the pages and the data of their charts even if gnuplot fails.
mkdir stubs
printf '#!/bin/sh\nexit 1\n' >stubs/gnuplot
chmod +x stubs/gnuplot
PATH=$PWD/stubs:$PATH python3 -B -u "$here/drawn.py" "$harrow" "$@"
