#!/usr/bin/env bash
# The pages of runs and of checked histories are written for any scenario, and what they say is true.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

read_page() { page=$(sed 's/<[^>]*>/ /g' "$1" | tr -s ' \n' ' '); } # FILE
run_page() {                                                        # ARGUMENTS...
    rm -rf store
    run run "$@"
    read_page store/*/report.html
}

cat >names.lua <<'END'
for name in ("regions time_ns parameters sets invariants without spares build"):gmatch("%S+") do param(name, "x") end
return { nodes = 3, time = 3, workload = register {} }
END
run_page names.lua --seed 1
expect_says "a parameter may have the name of an option" "$page" ' regions x .* time_ns x '
expect_says "the main phase has its true length" "$page" ' time 3 '
expect_none "and no other" "$(grep -o 'main phase 0' <<<"$page" || true)"

targets=(raft paxos vr zab)
for seed in {1..12}; do
    run_page anything --seed "$seed" --target "${targets[seed % 4]}" --time 5
    expect_says "the drawn scenario $seed has a page" "$page" 'What was run'
done

finish
