#!/usr/bin/env bash
# Histories of known truth get the true verdict or none in any drawn layout, and the true one with the right options.
# harrow accepts each command that it prints.
#
#     layouts.sh [FIRST LAST]    the seeds
# Tier: ci
# Tier: ci regression 114710751 114710751
# Tier: ci regression 341506821 341506821
# Tier: ci regression 818155107 818155107
# shellcheck source=tests/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 2000)"
if said=$(python3 tests/history/layouts.py "${HARROW:-$PWD/build/harrow}" "$1" "$2" 2>&1); then
    ok "no wrong verdict ($said)"
else
    not_ok "no wrong verdict" "$said"
fi
finish
