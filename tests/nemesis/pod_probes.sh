#!/usr/bin/env bash
# Which network faults hit the probes of a pod (docs/reference/kubernetes.md#pods). Each pod has another kind of
# liveness probe, and prints a line at each start.
# Tier: ci sim
# Tier: nightly real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
world=${1:-sim}
can "probes on the network" "${world/sim/programs}" || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

cat >pods.lua <<'END'
local function pod(probe)
  probe.interval, probe.failures = 1, 2
  return { image = "app.tar", restart = "always", stop_grace = 0.1, labels = { app = "all" },
    pod = { liveness = probe },
    node = function() return { argv = { "sh", "-c", "echo start; echo >/tmp/up; exec httpd -f -p 80 -h /tmp" } } end }
end
return { doc = "pods", uses_names = true, tests = false, services = { exec = pod { command = { "cat", "/tmp/up" } },
  http = pod { http = { port = 80, path = "/up" } }, tcp = pod { tcp = 80 } } }
END

pods='mode: all, selector: {labelSelectors: {app: all}}'
mesh() {
    printf 'apiVersion: chaos-mesh.org/v1alpha1\nkind: %s\nspec: {%s, duration: 5s, %s}\n' "$1" "$pods" "$2" >e.yaml
}
litmus() { # experiment, NAME=VALUE...
    local env='' pair
    for pair in TOTAL_CHAOS_DURATION=5 PODS_AFFECTED_PERC=100 "${@:2}"; do
        env+="{name: ${pair%%=*}, value: '${pair#*=}'},"
    done
    printf 'apiVersion: litmuschaos.io/v1alpha1\nkind: ChaosEngine\nspec: {appinfo: {applabel: app=all}, %s}\n' \
        "experiments: [{name: $1, spec: {components: {env: [$env]}}}]" >e.yaml
}
nemesis() { echo "return { time = 6, nemesis = every { fault = $1, after = 1, max = 0.01, duration = 5 } }"; }
expect_restarts() { # what, the pods that restart, scenario
    rm -rf store
    run run "${3:-e.yaml}" --target ./pods.lua --world "$world" --seed 1 --no-report
    expect_same "$1" "$(for pod in exec http tcp; do
        [ "$(grep -c '^start' store/*/$pod/log)" -eq 1 ] || echo $pod
    done | xargs)." "$2."
}

mesh NetworkChaos 'action: delay, delay: {latency: 3s}'
expect_restarts "a NetworkChaos without a target fails the probes that use the network" 'http tcp'
expect_said "and they are its evidence" 0 '^  faults +valid'
run draw e.yaml --target ./pods.lua
expect_run "its scenario says so" 0 'from = nodes, jitter = 0, probes = true'
mesh NetworkChaos 'action: partition, direction: from'
expect_restarts "so does a partition from everything" 'http tcp'
mesh NetworkChaos "action: delay, delay: {latency: 3s}, direction: both, target: {$pods}"
expect_restarts "one with a target spares them" ''
mesh HTTPChaos 'target: Request, port: 80, abort: true'
expect_restarts "an HTTPChaos hits the HTTP probe" http
litmus pod-network-loss SOURCE_PORTS=80
expect_restarts "Litmus's loss hits them, too" 'http tcp'
litmus pod-http-status-code STATUS_CODE=500
expect_restarts "and so does its proxy" http
litmus pod-network-partition POLICY_TYPES=egress
run draw e.yaml --target ./pods.lua
expect_same "its network policy does not" "$status $(grep -c probes <<<"$out")" '0 0'

nemesis 'network.loss { nodes = "all", clients = true, p = 1 }' >s.lua
expect_restarts "harrow's own faults spare them" '' s.lua
nemesis 'network.loss { to = "tcp", probes = true, p = 1 }' >s.lua
expect_restarts "unless they have the option" tcp s.lua
[ "$world" = sim ] || finish

# The observer asks the port that the probe cannot reach.
sed -i 's/probe.interval, probe.failures = 1, 2/probe.interval, probe.failures = 1, 99/
    s/labels =/status = function(_, node) return tcp.connect(node.address, 80) and { role = "leader" } end, &/' pods.lua
cat >s.lua <<'END'
return { time = 7, nemesis = function(cluster)
  cluster:inject { kind = "link", links = {}, loss = 1, probe_requests = { 3 }, probe_replies = { 3 } }
  sleep(5)
  expect("the observer reaches the pod", cluster:status(3).role == "leader")
end }
END
run run s.lua --target ./pods.lua --seed 1 --no-report
expect_said "the observer is spared" 0 '^  faults +valid'
finish
