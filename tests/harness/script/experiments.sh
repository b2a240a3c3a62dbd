#!/usr/bin/env bash
# Files of Chaos Mesh and Litmus: what they translate to, what is refused, and when and where their faults happen.
# Tier: check translation
# Tier: ci runs
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >t.lua <<'END'
local idle = { "sleep", "1000" }
return {
  doc = "idle services",
  services = { db = { command = idle, count = 3, labels = { tier = "data" } }, web = { command = idle } },
  open = function() return true end,
  operations = { read = function() return ok(nil) end, write = function() return ok() end },
}
END
db='mode: all, selector: {labelSelectors: {app: db}}' web='{mode: one, selector: {labelSelectors: {app: web}}}'
mesh() { printf 'apiVersion: chaos-mesh.org/v1alpha1\nkind: %s\nspec: {%s}\n' "$1" "$2" >e.yaml; }
litmus() { # experiment, NAME=VALUE...
    local env='' pair
    for pair in "${@:2}"; do env+="{name: ${pair%%=*}, value: '${pair#*=}'},"; done
    printf 'apiVersion: litmuschaos.io/v1alpha1\nkind: ChaosEngine\nspec: {appinfo: {applabel: app=db}, %s}\n' \
        "experiments: [{name: $1, spec: {components: {env: [$env]}}}]" >e.yaml
}
gives() { run draw e.yaml --target ./t.lua "${@:2}" && expect_run "gives $1" 0 "$1"; }
refused() { expect_refused "refuses $1" "e.yaml.*$1" draw e.yaml --target ./t.lua "${@:2}"; }
selector() { mesh PodChaos "action: pod-kill, mode: one, selector: {$1}"; }
network() { mesh NetworkChaos "$db, action: $1"; }
schedule() { mesh Schedule "schedule: '$1', type: PodChaos, podChaos: {action: pod-kill, $db}"; }

selectors() {
    selector 'labelSelectors: {tier: data}' && gives 'count = 1, who = . service = "db" '
    gives 'service = "db", who = "leader"' --set map=tier=data:leader
    gives 'service = "web"' --set map=tier=data:web
    refused "mapped to 'wbe'" --set map=tier=data:wbe
    selector 'labelSelectors: {role: primary, app: web}' && gives '"web", who = "leader"' --set map=role=primary:leader
    selector 'labelSelectors: {role: primary, statefulset.kubernetes.io/pod-name: db-0}'
    refused 'needs all nodes of each service' --set map=role=primary:leader
    selector 'pods: {shop: [db-0, web]}' && gives '"db-1", "web"'
    selector 'expressionSelectors: [{key: tier, operator: DoesNotExist}]' && gives 'service = "web"'
    selector 'labelSelectors: {app: x}' && refused ':3: spec.selector.labelSelectors.app: .*db .tier=data., web'
    selector 'labelSelectors: {app: web, tier: data}' && refused 'no node matches all'
}

chaos_mesh() {
    mesh PodChaos "$db, action: pod-kill, gracePeriod: 3" && gives 'terminate.*grace = 3'
    network 'delay, delay: {latency: 1.5ms, correlation: "25"}, duration: 1m30s'
    gives 'time = 100.*lasts = 90.*by = 0.0015, clients = true, from = nodes, jitter = 0 .*e.yaml:3: correlation'
    network 'delay, delay: {latency: 1s, reorder: {reorder: "25"}}' && gives 'late.*p = 0.75'
    network "loss, loss: {loss: '25'}, direction: from, target: $web" && gives 'from = peers, p = 0.25, to = nodes'
    network "partition, target: $web" && gives 'one_way.nodes, peers'
    network 'bandwidth, bandwidth: {rate: 2mbps}' && gives 'bytes_per_s = 2000000,'
    network 'partition, externalTargets: [pay.test]' && refused 'no outside host'
    gives 'peers = . who = . service = "web"' --set map=pay.test:web
    network 'delay, delay: {latency: 10}' && refused 'latency: expected a time'
    network 'delay, delay: {latency: 1s, jiter: 1s}' && refused 'spec.delay.jiter: harrow does not know'
    mesh IOChaos "$db, action: fault, errno: 5, percent: 50, methods: [READ]" && gives 'read_error.*read = 0.5'
    mesh IOChaos "$db, action: latency, delay: 1s, methods: [fsync]" && gives 'disk.stall.*by = 1 '
    mesh IOChaos "$db, action: mistake, methods: [READ]" && gives disk.rot
    network 'delay, delay: {latancy: 1s}' && refused "is 'latancy' misspelt"
    mesh DNSChaos "$db, action: error, patterns: [web.*]" && gives 'names = . "web..", "web" '
    mesh TimeChaos "$db, timeOffset: -1h2s" && gives 'offset = -3602'
    mesh StressChaos "$db, stressors: {cpu: {workers: 3}}" && gives 'percent = 25'
    mesh StressChaos "$db, stressors: {memory: {workers: 1}}" && refused spec.stressors.memory
    mesh JVMChaos "$db" && refused ':2: kind: JVMChaos'
    schedule '*/2 * * * *' && gives 'every = 120'
    schedule '10,55 * * * * *' && gives 'every = 15.*no calendar'
    schedule '*/0 * * * *' && refused 'not valid'
    mesh Workflow 'entry: a, templates: [{name: a, templateType: Serial, children: [a]}]' && refused 'contains itself'
}

engines() {
    litmus pod-delete FORCE=true TARGET_PODS= && gives 'every = 10, limit = 30, on = . count = 1.*process.kill'
    litmus pod-network-latency DESTINATION_HOSTS=web.shop.svc.cluster.local && gives '"web".*lasts = 60.*by = 2,'
    litmus pod-network-loss 'DESTINATION_PORTS=!80,81' && gives 'not .dst port 80 or dst port 81.*p = 1 '
    litmus pod-network-rate-limit && gives 'bytes_per_s = 125000'
    litmus pod-network-partition POLICY_TYPES=ingress && gives 'clients = true, from_opener = true, p = 1, to = nodes'
    litmus container-kill SINGAL=9 && refused 'env.SINGAL'
    litmus node-drain && refused "does not support 'node-drain'"
}

names_and_http() {
    mesh DNSChaos "$db, action: error, patterns: ['we*']" && gives 'dns.fail.*servfail.*"we\*"'
    mesh DNSChaos "$db, action: random" && gives dns.wrong
    mesh HTTPChaos "$db, target: Request, port: 80, path: /a*, abort: true" && gives 'http_abort . after = false.*/a\*'
    mesh HTTPChaos "$db, target: Response, port: 80, delay: 2s, replace: {code: 503}" && gives 'by = 2.*status = 503'
    litmus pod-dns-error 'TARGET_HOSTNAMES=["we"]' MATCH_SCHEME=substring && gives '"\*we\*"'
    litmus pod-dns-spoof 'SPOOF_MAP={"db":"web"}' && gives 'address = . service = "web" ., names = . "db"'
    litmus pod-http-status-code STATUS_CODE=500,503 TOXICITY=10 && gives 'p = 0.1, port = 80, status = choose'
    litmus pod-http-latency && gives 'http_delay.*by = 6,'
    litmus pod-http-reset-peer && gives http_abort
}

yaml() {
    mesh NetworkChaos "<<: &pods {$db}, action: partition, target: *pods, mode: one"
    { printf '\xef\xbb\xbf' && cat e.yaml - e.yaml <<<$'---\napiVersion: v1\nkind: Pod\n---\n---'; } |
        sed 's/$/\r/' >two
    mv two e.yaml && gives 'parallel = true.*count = 1.*one_way.*one_way.*e.yaml:6: kind: harrow skips'
    printf 'a: 1\na: 2\n' >e.yaml && refused ':2: a: .*twice'
    printf 'a: 1\n b: [\n' >e.yaml && refused ':2: cannot read'
    echo 'a: &a [*a]' >e.yaml && refused 'aliases expanded'
    { echo '- &0 x' && for i in {1..30}; do echo "- &$i [*$((i - 1)), *$((i - 1))]"; done; } >e.yaml
    refused '20000 fields'
    printf '[%.0s' {1..999} >e.yaml && refused nesting
    head -c 200000 /dev/zero >e.yaml && refused 'at most'
    : >e.yaml && refused 'no experiment'
}

faults_are() { # what, "START-END:NODES ..." in whole seconds
    run run e.yaml --seed 1 --set after=1 --set rate=5 --set map=app=db:all --no-report
    expect_same "$1" "$2" "$(sqlite3 store/harrow.db "SELECT printf('%.0f-%.0f:%d', start_ns / 1e9, end_ns / 1e9,
        (length(detail) + 1) / 3) FROM faults" | xargs)"
    rm -r store
}

timing() {
    local fail='action: pod-failure, selector: {}'
    mesh Workflow "entry: a, templates: [{name: a, templateType: Serial, deadline: 12s, children: [p, w, s, k]},
        {name: p, templateType: Parallel, children: [k, w]}, {name: w, templateType: Suspend, deadline: 2s},
        {name: k, templateType: PodChaos, deadline: 1s, podChaos: {$fail, mode: fixed-percent, value: '30'}},
        {name: s, templateType: Schedule, schedule: {schedule: '@every 3s', type: PodChaos,
            podChaos: {$fail, mode: one, duration: 4s}}}]"
    faults_are "a workflow keeps its order and its deadlines" '1-2:2 8-12:1 12-13:1'
    sed -i 's/ type:/ concurrencyPolicy: Allow,&/' e.yaml
    faults_are "rounds can overlap" '1-2:2 8-12:1 11-13:1'
    litmus container-kill PODS_AFFECTED_PERC=50 CHAOS_INTERVAL=3 TOTAL_CHAOS_DURATION=6 RAMP_TIME=1
    faults_are "Litmus repeats a kill, and rounds down" '2-3:2 5-6:2'
    litmus container-kill TARGET_PODS=db-0,db-1 SEQUENCE=serial CHAOS_INTERVAL=3 TOTAL_CHAOS_DURATION=6
    faults_are "pods can take turns" '1-2:1 4-5:1'
}

commands() {
    local map=(--set map=role=leader:leader) hash file
    mkdir suite && cp "$tree/docs/examples/chaos/kill-leader.yaml" suite/k.yaml && echo 'services:' >suite/compose.yaml
    run run suite/k.yaml "${map[@]}" --seed 1 --json --no-report && hash=$(field trace_hash <out.txt)
    "$harrow" draw suite/k.yaml "${map[@]}" --seed 1 >drawn.lua
    run run drawn.lua --json --no-report
    expect_same "the printed scenario gives the same run" "$hash" "$(field trace_hash <out.txt)"
    run run drawn.lua --time 2 --no-report && expect_run "a run that ends too early is unknown" 2 'never began'
    run test suite "${map[@]}" --seeds 1..1 && expect_run "test finds the experiments of a directory" 0 k.yaml
    run hunt suite/k.yaml "${map[@]}" --seeds 1..2 --no-report && expect_status "hunt takes an experiment" 0
    run compare suite/k.yaml "${map[@]}" --targets raft,vr --seeds 1..1 && expect_status "so does compare" 0

    echo 'return { time = 12, min_ops = 1, workload = register { rate = 50 }, nemesis = experiment "e.yaml" }' >s.lua
    for file in e.yaml s.lua; do
        mesh NetworkChaos "action: partition, direction: both, duration: 5s, device: eth0, $db,
            target: {mode: all, selector: {}}"
        run run "$file" --seed 1 --set map=app=db:leader --set reads=local --set pinned=true --no-report
        expect_said "$file: stale reads are found, with a note" 1 '^note +e.yaml:3: device'
        rm e.yaml
        run replay last && expect_run "$file: the run replays without the file" '[01]' 'same'
        run shrink last --runs 8 --no-report --write small.lua
        run run small.lua --no-report && expect_status "$file: and it shrinks" 1
        rm small.lua
    done
    expect_refused "a missing file is reported" 's.lua:1: experiment: cannot find e.yaml' run s.lua
}

if [ "${1-}" = runs ]; then
    timing
    commands
else
    selectors
    chaos_mesh
    engines
    names_and_http
    yaml
fi
finish
