#!/usr/bin/env bash
# Files of Chaos Mesh and Litmus: what they translate to, what is refused, and when and where their faults happen.
# Tier: check translation
# Tier: check selection
# Tier: ci runs
# Tier: ci slow-pods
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
target=./t.lua
db='mode: all, selector: {labelSelectors: {app: db}}' web='{mode: one, selector: {labelSelectors: {app: web}}}'
mesh() { printf 'apiVersion: chaos-mesh.org/v1alpha1\nkind: %s\nspec: {%s}\n' "$1" "$2" >e.yaml; }
litmus() { # experiment, NAME=VALUE...
    local env='' pair
    for pair in "${@:2}"; do env+="{name: ${pair%%=*}, value: '${pair#*=}'},"; done
    printf 'apiVersion: litmuschaos.io/v1alpha1\nkind: ChaosEngine\nspec: {appinfo: {applabel: app=db}, %s}\n' \
        "experiments: [{name: $1, spec: {components: {env: [$env]}}}]" >e.yaml
}
gives() { run draw e.yaml --target "$target" "${@:2}" && expect_run "gives $1" 0 "$1"; }
refused() { run draw e.yaml --target "$target" "${@:2}" && expect_run "refuses $1" 254 "e.yaml.*$1"; }
selector() { mesh PodChaos "action: pod-kill, mode: one, selector: {$1}"; }
network() { mesh NetworkChaos "$db, action: $1"; }
schedule() { mesh Schedule "schedule: '$1', type: PodChaos, podChaos: {action: pod-kill, $db}"; }

extensions() {
    mesh PodChaos "action: pod-kill, $db"
    mkdir upper && cp e.yaml upper/KILL.YAML && cp t.lua T.LUA
    run draw upper/KILL.YAML --target T.LUA
    expect_run "the case of an extension does not matter" 0 'process.kill'
    echo 'return { time = 9, workload = register {}, nemesis = experiment "KILL.YAML" }' >upper/USES.LUA
    run draw upper/USES.LUA --target T.LUA
    expect_status "nor does it in a scenario" 0
    rm upper/* && echo 'return { time = 2, min_ops = 1, workload = register {} }' >upper/CALM.LUA
    mesh PodChaos 'action: pod-kill, mode: one, selector: {}' && cp e.yaml upper/KILL.YML
    run test upper --seeds 1..1
    expect_said "a suite finds such files" 0 CALM KILL
}

selectors() {
    selector 'labelSelectors: {tier: data}' && gives 'count = 1, who = . service = "db" '
    gives 'service = "db", who = "leader"' --set map=tier=data:leader
    gives 'service = "web"' --set map=tier=data:web
    refused "mapped to 'wbe'" --set map=tier=data:wbe
    selector 'labelSelectors: {role: primary, app: web}' && gives '"web", who = "leader"' --set map=role=primary:leader
    selector 'labelSelectors: {role: primary, statefulset.kubernetes.io/pod-name: db-0}'
    refused 'needs all nodes of each service' --set map=role=primary:leader
    selector 'pods: {shop: [db-0, web]}' && gives '"db-1", "web"'
    selector 'pods: {shop: [db-0, db-3]}' && refused 'db-3 matches no node; use --set map=db-3:WHO'
    refused 'db-0 and db-3 are the same node.*map=db-0:WHO' --set map=db-3:db-1
    selector 'pods: {a: [db-0], b: [db-0]}' && refused 'db-0 is in two namespaces'
    selector 'pods: {shop: [meta-0, data-0]}' && expect_refused "two sets do not share nodes" 'same node' draw e.yaml
    selector 'labelSelectors: {a: b, c: d}' && refused 'a=b matches.*c=d matches.*map=a=b:WHO,c=d:WHO, where WHO is all'
    gives 'service = "web"' --set map=a=b:web --set map=c=d:all
    selector 'expressionSelectors: [{key: tier, operator: DoesNotExist}]' && gives 'service = "web"'
    selector 'labelSelectors: {app: db}, expressionSelectors: [{key: role, operator: NotIn, values: [primary]}]'
    gives '"db", who = "followers"' --set map=role=primary:leader
    selector 'labelSelectors: {app: x}' && refused ':3: spec.selector.labelSelectors.app: .*db .tier=data., web'
    selector 'labelSelectors: {app: web, tier: data}' && refused 'no node matches all'
}

engine() { # the fields that select the pods
    printf 'apiVersion: litmuschaos.io/v1alpha1\nkind: ChaosEngine\nspec: {%s, experiments: [{name: pod-delete}]}\n' \
        "$1" >e.yaml
}

litmus_targets() {
    engine 'appinfo: {applabel: "app in (db, x),tier"}' && gives 'who = . service = "db" .*app=x matches no node'
    engine 'appinfo: {applabel: "app notin (db)"}' && gives 'who = . service = "web" '
    engine 'appinfo: {applabel: "app=web,tier=data"}' && gives 'who = "all".*only one of these labels'
    engine 'appinfo: {applabel: "app=web,role=primary"}' && gives '"web", who = "leader"' --set map=role=primary:leader
    engine 'selectors: {workloads: [{kind: deployment, namespace: a, names: web}]}'
    gives '1, who = . service = "web"'
    engine 'selectors: {pods: [{namespace: a, names: "db-0,db-2"}]}' && gives 'on = . who = . "db-1", "db-3" '
    engine 'appinfo: {}' && refused 'applabel: name the pods'
    litmus pod-delete 'TARGETS=deployment:a:[app=web]' && gives 'who = . service = "web" '
    litmus pod-delete 'TARGETS=deployment:a:[web,mail]' && refused 'mail matches no node'
    litmus pod-delete TARGETS=web && refused 'expected KIND:NAMESPACE'
}

# Services as a translation of manifests has them.
pods() {
    cat >pods.lua <<'END'
local function pods(namespace, labels, count, grace)
  return { command = { "sleep", "1000" }, namespace = namespace, labels = labels, count = count,
    from_zero = count ~= nil, stop_grace = grace }
end
return { doc = "pods", tests = { "true" }, services = {
  db = pods("shop", { app = "store", ["harrow/workload"] = "long-db" }, 2, 8),
  proxy = pods("shop", { app = "store" }), web = pods("shop", { app = "db" }), other = pods("test", { app = "db" }) } }
END
    local target=./pods.lua
    selector 'labelSelectors: {app: db}' && gives 'who = . "other", "web" '
    echo 'metadata: {namespace: shop}' >>e.yaml && gives 'who = . service = "web" '
    selector 'namespaces: [test]' && gives 'who = . service = "other" '
    selector 'namespaces: [prod]' && refused 'map=namespace=prod:WHO.*db .namespace=shop'
    gives 'who = "all"' --set map=namespace=prod:all
    selector 'pods: {shop: [long-db-1, web]}' && gives 'who = . "db-1", "web" '
    selector 'pods: {test: [db-1]}' && refused 'db-1 matches no node'
    selector 'labelSelectors: {apps.kubernetes.io/pod-index: "0"}' && gives 'who = . "db-0" '
    selector 'labelSelectors: {statefulset.kubernetes.io/pod-name: db-1}' && gives 'who = . "db-1" '
    engine 'appinfo: {appns: shop, appkind: deployment, applabel: app=store}' && gives 'who = . service = "proxy" '
    engine 'appinfo: {appns: test}' && gives 'who = . service = "other" '
    litmus pod-delete 'TARGETS=statefulset:shop:[long-db]' FORCE=false
    gives 'who = . service = "db" .*grace = .*.1. = 8, .2. = 8, .3. = 30'
}

all_problems() {
    network "loss, loss: {loss: '200'}, duration: 5, extra: 1, target: {mode: two, selector: {labelSelectors: {a: b}}}"
    printf -- '---\napiVersion: chaos-mesh.org/v1alpha1\nkind: JVMChaos\n' >>e.yaml
    refused "duration: expected a time.*mode: .*'two'.*a=b matches.*not '200'.*extra: .*:6: kind: JVMChaos.*a=b:WHO"
    network "partition, $(printf 'a%d: 1, ' {1..3}) target: {mode: all, selector: {labelSelectors: {$(
        printf 'label-%d: b, ' {1..40})}}}"
    refused 'label-1=b matches.*and [0-9]+ more.*--set map=label-1=b:WHO'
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
    network 'delay, delay: {latency: 1s, jiter: 1s}' && refused "spec.delay.jiter: .*did you mean 'jitter'"
    mesh IOChaos "$db, action: fault, errno: 5, percent: 50, methods: [READ]" && gives 'read_error.*read = 0.5'
    mesh IOChaos "$db, action: latency, delay: 1s, methods: [fsync]" && gives 'disk.stall.*by = 1 '
    mesh IOChaos "$db, action: latency, delay: 1s, methods: [write, fsync]" && gives 'slow.*by = 1 '
    mesh IOChaos "$db, action: latency, delay: 1s, methods: [read]" && gives 'omitted = .*reads take no simulated time'
    mesh IOChaos "$db, action: latency, delay: 1s, methods: [write, flush]" && gives 'omitted = .*only read, write'
    mesh IOChaos "$db, action: fault, errno: 28, volumePath: /d, path: '/d/**/*'"
    gives 'disk.error.*errno = 28.*read = 1.*all files'
    mesh IOChaos "$db, action: fault, errno: 38" && refused ENOSYS
    mesh IOChaos "$db, action: fault, errno: 5, volumePath: /d, path: '/d/*.wal'" && gives 'file = "/\*\*/\*.wal"'
    mesh IOChaos "$db, action: fault, errno: 5, volumePath: /d, path: '*.wal'" && refused 'begins with /d/'
    mesh PodChaos "$db, action: pod-kill, scheduler: {cron: '@every 20s'}" && gives 'every = 20.*as a Schedule'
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
    litmus pod-delete TARGET_PODS=
    gives 'repeats_for = 15, on = . count = 1.*rest = 4,.*process.kill.*stock .*FORCE=t'
    litmus pod-delete FORCE= && gives 'after_exit = 1, rest = 5,.*terminate.nodes, . grace = 30 '
    printf -- '---\napiVersion: litmuschaos.io/v1alpha1\nkind: ChaosExperiment\nmetadata: {name: pod-delete}\n%s\n' \
        'spec: {definition: {env: [{name: FORCE, value: "true"}, {name: CHAOS_INTERVAL, value: "7"}]}}' >>e.yaml
    gives 'repeats_for = 30,.*rest = 7,.*terminate'
    litmus pod-delete RANDOMNESS=true CHAOS_INTERVAL=3-9 PODS_AFFECTED_PERC=30-70 SEQUENCE=Random
    gives 'percent = random.30, 70.*in_turn = choose.*rest = . 2, 8 '
    litmus pod-delete CHAOS_INTERVAL=3-9 && refused 'needs RANDOMNESS'
    litmus pod-network-loss NETWORK_PACKET_LOSS_PERCENTAGE=10-20 && gives 'p = . 0.1, 0.2 '
    litmus pod-network-partition && gives 'lasts = 60'
    litmus pod-cpu-hog CPU_CORES=3 && gives 'process.slow.*percent = 25 '
    litmus pod-network-latency DESTINATION_HOSTS=web.shop.svc.cluster.local && gives '"web".*lasts = 60.*by = 2,'
    litmus pod-network-loss 'DESTINATION_PORTS=!80,81' && gives 'not .dst port 80 or dst port 81.*p = 1 '
    litmus pod-network-rate-limit && gives 'bytes_per_s = 125000'
    litmus pod-network-partition POLICY_TYPES=ingress && gives 'clients = true, from_opener = true, p = 1, to = nodes'
    litmus container-kill SINGAL=9 TZ=UTC && gives 'SINGAL, line 3: TZ: harrow ignores this variable'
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
    litmus pod-http-latency && gives 'http_delay.*by = 2,'
    litmus pod-http-status-code && gives 'status = choose . 200, 201,.* 504 '
    litmus pod-http-reset-peer && gives http_abort
}

yaml() {
    mesh NetworkChaos "<<: &pods {$db}, action: partition, target: *pods, mode: one"
    { printf '\xef\xbb\xbf' && cat e.yaml - e.yaml <<<$'---\napiVersion: v1\nkind: Pod\n---\n---'; } |
        sed 's/$/\r/' >two
    mv two e.yaml && gives 'parallel = true.*count = 1.*one_way.*one_way.*e.yaml:6: kind: harrow skips'
    echo '{"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "chaos-mesh.org/v1alpha1", "kind": "PodChaos",
        "spec": {"action": "pod-kill", "mode": "one", "selector": {}}, "status": {"experiment": {}}}]}' >e.json
    run draw e.json && expect_run "what kubectl writes as JSON loads" 0 process.kill
    printf 'apiVersion: argoproj.io/v1alpha1\nkind: Workflow\n' >e.yaml && refused 'it has: Workflow of argoproj.io'
    printf 'a: 1\na: 2\n' >e.yaml && refused ':2: a: .*twice'
    printf 'a: 1\n b: [\n' >e.yaml && refused ':2: cannot read'
    echo 'a: &a [*a]' >e.yaml && refused 'aliases expanded'
    { echo '- &0 x' && for i in {1..30}; do echo "- &$i [*$((i - 1)), *$((i - 1))]"; done; } >e.yaml
    refused 'aliases expanded.* 500000 keys and values'
    head -n 16 e.yaml >few && mv few e.yaml && refused '40000 fields'
    { printf -- '- &a %0100000d\n' 0 && printf -- '- *a\n%.0s' {1..200}; } >e.yaml && refused '16 MiB'
    mesh PodChaos 'mode: {{ .Values.mode }}' && refused ':3: spec.mode: .*helm template'
    printf '[%.0s' {1..999} >e.yaml && refused nesting
    head -c 200000 /dev/zero >e.yaml && refused 'at most'
    : >e.yaml && refused 'no experiment'
}

scenario=(e.yaml --set after=1 --set rate=5 --set map=app=db:all)
faults_are() { # what, "START-END:NODES ..." in whole seconds
    run run "${scenario[@]}" --seed 1 --no-report
    expect_same "$1" "$2" "$(sqlite3 store/harrow.db "SELECT printf('%.0f-%.0f:%d', start_ns / 1e9, end_ns / 1e9,
        length(detail) - length(replace(detail, ' ', '')) + 1) FROM faults" | xargs)"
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
    faults_are "container-kill gives each pod the whole duration" '1-2:1 4-5:1 7-8:1 10-11:1'
    litmus pod-delete PODS_AFFECTED_PERC=60 SEQUENCE=serial CHAOS_INTERVAL=3 TOTAL_CHAOS_DURATION=4
    faults_are "pod-delete completes its round" '1-2:1 4-5:1 7-8:1'
    run run e.yaml --seed 1 --set map=app=db:all --no-report --json
    expect_same "the run ends 5 s after the experiment" 19 "$(jq '.virtual_seconds | round' out.txt)"
    run replay last && expect_run "and it replays" 0 'same'
    run run e.yaml --seed 1 --set map=app=db:all --time 9 --no-report
    expect_run "a run that ends before the last pod's turn is unknown" 2 'never began'
    rm -r store

    schedule '@every 40s' && cp e.yaml first && selector '' && cat - first <<<--- >>e.yaml
    faults_are "beside another document, a Schedule first fires after its period" '1-2:1 41-42:5 81-82:5'
    mesh PodChaos 'action: pod-kill, mode: random-max-percent, value: "1", selector: {}'
    run run e.yaml --seed 3 --no-report
    expect_run "a mode may choose no node" 2 'no fault started; the random percentage .* chose no node'
    selector 'pods: {a: [db-6]}'
    expect_refused "a pod needs its node" 'db-6 is node 7.*--set nodes=7' run e.yaml --no-report
    rm -rf store
}

# A node needs 6 s to become ready, and 3 s to stop.
slow_pods() {
    cat >slow.lua <<'END'
local script = "rm -f ready; trap 'sleep 3; exit 0' TERM; sleep 6; touch ready; while :; do sleep 1000 & wait; done"
return {
  doc = "slow services", start_limit = 20, recovery = 20,
  services = { db = { command = { "sh", "-c", script }, count = 2,
    ready = { command = { "test", "-e", "ready" }, interval = 0.2 } } },
  open = function() return true end,
  operations = { read = function() return ok(nil) end, write = function() return ok() end },
}
END
    echo 'return { time = 18, min_ops = 1, workload = register { rate = 1, mix = { read = 1 } },
        nemesis = experiment("e.yaml", { after = 1 }) }' >s.lua
    local scenario=(s.lua --target ./slow.lua)
    litmus pod-delete CHAOS_INTERVAL=2 TOTAL_CHAOS_DURATION=10
    faults_are "Litmus waits until the pods are ready" '1-2:1 8-9:1'
    litmus pod-delete CHAOS_INTERVAL=2 TOTAL_CHAOS_DURATION=12 FORCE=false
    faults_are "a pod has its own grace period, whatever the interval is" '1-5:1 11-15:1'
    sed -i 's/components: {/&statusCheckTimeouts: {timeout: 3}, /' e.yaml
    faults_are "Litmus gives up at its timeout" '1-5:1'
    expect_run "and the run is not valid" 2 'db-.: not ready after a wait of 3 s'
    mesh PodChaos "$db, action: pod-kill, gracePeriod: 30"
    faults_are "a pod restarts once it has exited" '1-5:1 1-5:1'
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
elif [ "${1-}" = slow-pods ]; then
    slow_pods
elif [ "${1-}" = selection ]; then
    selectors
    litmus_targets
    pods
    all_problems
else
    chaos_mesh
    engines
    names_and_http
    extensions
    yaml
fi
finish
