#!/usr/bin/env bash
# Experiments that distinguish the calls that a node makes from those that it gets. Two nodes call each other over new
# connections, over one that is older than the fault, and with UDP.
# Tier: ci sim
# Tier: ci real-time local
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/program.bash
. "$here/../program.bash"
world=${1:-sim}
can "sides of connections" "${world/sim/programs}" || finish

cp "$here/sides.py" .
cat >app.lua <<'END'
local function calling(peer) return { command = { "python3", "-uS", "./sides.py", peer }, ready = 81 } end
return { doc = "a test", tests = { "sleep", "1" }, services = { web = calling "pay", pay = calling "web" } }
END

litmus() { # experiment, NAME=VALUE...
    local env='' pair
    for pair in TOTAL_CHAOS_DURATION=4 "${@:2}"; do env+="{name: ${pair%%=*}, value: '${pair#*=}'},"; done
    printf 'apiVersion: litmuschaos.io/v1alpha1\nkind: ChaosEngine\nspec: {appinfo: {applabel: app=web}, %s}\n' \
        "experiments: [{name: $1, spec: {components: {env: [$env]}}}]" >e.yaml
}
mesh() {
    printf 'apiVersion: chaos-mesh.org/v1alpha1\nkind: HTTPChaos\nspec: {%s, %s}\n' \
        'mode: all, selector: {labelSelectors: {app: web}}, duration: 4s, port: 80' "$1" >e.yaml
}
failures_of() { awk '$2 == "failed" {print $1}' store/*/"$1"/log | sort | paste -sd ' '; }
expect_failures() { # what, the calls that fail on web, and those on pay
    rm -rf store
    run run e.yaml --target ./app.lua --world "$world" --seed 1 --no-report
    expect_says "$world: the fault has evidence" "$out" 'faults +valid'
    expect_same "$world: $1" "web: $2; pay: $3" "web: $(failures_of web); pay: $(failures_of pay)"
}

litmus pod-network-partition POLICY_TYPES=ingress
expect_failures "an ingress policy spares what the node opens" '' 'new old udp'
litmus pod-network-partition POLICY_TYPES=egress DESTINATION_HOSTS=pay
expect_failures "an egress policy spares what the node accepts" 'new old udp' ''
mesh 'target: Request, abort: true'
expect_failures "HTTPChaos hits both sides" 'new old' 'new old'
[ "$world" = sim ] || finish

mesh 'target: Response, delay: 3s'
expect_failures "also with responses" 'new old' 'new old'
litmus pod-http-reset-peer
expect_failures "Litmus's HTTP faults hit only the server" '' 'new old'
litmus pod-network-partition
expect_failures "both policies together spare nothing" 'new old udp' 'new old udp'

scenario() {
    echo "return { time = 2, min_ops = 1, workload = register {},
      nemesis = timeline { { 'link', at = 1, $1 } } }" >s.lua
}
scenario 'loss = 0.5, from_opener = true'
run run s.lua --seed 1 --no-report
expect_said "the simulator says that it has no connections" 0 'from_opener spared no replies'
scenario 'reset = true, from_opener = true'
expect_refused "a reset has no direction" 'from_opener cannot be combined with reset' \
    run s.lua --seed 1 --no-report --target raft:process=true
finish
