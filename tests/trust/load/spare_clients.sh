#!/usr/bin/env bash
# At a fixed rate, once no request waits for a client, neither ten times the clients nor another order of the regions
# changes a metric beyond the spread of seeds. `spare_clients.sh TARGETS WORKLOAD...` tests others.
# Tier: ci raft,epaxos register
# Tier: nightly includes-lower raft,multipaxos,epaxos,vr,zab,chain register config
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

[ $# -gt 0 ] || set -- raft,epaxos register
targets=$1

cat >s.lua <<'LUA'
local distance = { a = 0.01, b = 0.03, c = 0.06 } -- a round trip takes the sum of two
local names, rtt = {}, {}
for name in param("order", "abc"):gmatch(".") do names[#names + 1] = name end
for i, from in ipairs(names) do
  rtt[i] = {}
  for j, to in ipairs(names) do rtt[i][j] = i == j and 0.001 or distance[from] + distance[to] end
end
return {
  nodes = 3, time = 20, min_ops = 1, workload = _ENV[param("with", "register")] { rate = 20 },
  cluster = { leader = "a", heartbeat = 0.1, election_timeout = 0.5 }, client = { timeout = 2 },
  network = { regions = { names = names, placement = { "a", "b", "c" }, rtt = rtt } },
  nemesis = function(cluster) sleep(9) cluster:during(partition.region("a"), 4) end,
}
LUA

measure() { # FILE NAME=VALUE...
    local settings=("${@:2}")
    run compare s.lua --targets "$targets" --seeds 1..9 -j 1 --json "${settings[@]/#/--set=}"
    [ "$status" -le 2 ] || { not_ok "the comparison runs" "$(evidence)"; finish; }
    jq '[.targets[] | .name as $target | .figures[] | select(.metric != "cpu_per_op" and .median)
         | {key: ([$target, .metric, .operation, .region | values] | join(" ")), value: .}]
        | from_entries' out.txt >"$1"
}

# Prints the metrics whose medians differ by more than the range of the seeds, in whichever file that is wider.
changes() { # FILE FILE
    jq -rs '. as [$a, $b] | $a + $b | keys[] | . as $key | [$a[.], $b[.]]
        | select(any(. == null) or (.[0].median - .[1].median | fabs) > (map(.max - .min) | max))
        | "\($key): \(map("\(.median) (\(.min) to \(.max))") | join(" and "))"' "$@" 2>&1
}

for with in "${@:2}"; do
    measure enough.json with="$with" clients=90 # over twice the rate times the timeout
    measure more.json with="$with" clients=900
    expect_none "$with: ten times the clients change no metric" "$(changes enough.json more.json)"
    measure reordered.json with="$with" clients=900 order=cab
    expect_none "$with: another order of the regions changes no metric" "$(changes more.json reordered.json)"
    measure few.json with="$with" clients=3
    expect_found "$with: too few clients do change the latency" latency_p "$(changes enough.json few.json)"
done
finish
