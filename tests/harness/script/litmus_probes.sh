#!/usr/bin/env bash
# The probes of Litmus, its engines within workflows of Argo, and the parts of experiments that harrow does not perform.
# Tier: check translation
# Tier: ci sim
# Tier: nightly local
# Tier: nightly shrink
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
world=sim needs=programs
[ "${1-}" != local ] || world=local needs=local
[ "${1-}" = translation ] || can "probes in the $world world" "$needs" || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

cat >web.yaml <<'END'
{ apiVersion: v1, kind: Service, metadata: { name: web, namespace: shop },
  spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: shop }
spec:
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: app
          args: ["cd /tmp; mkdir -p a; echo 42 >index.html; echo a >a/index.html; httpd -f -p 8080"]
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 }
END

engine() { # probes
    cat <<END
apiVersion: litmuschaos.io/v1alpha1
kind: ChaosEngine
metadata: { annotations: { ${annotations-} } }
spec:
  appinfo: { appns: shop, applabel: "${label-app=web}" }
  experiments:
    - name: ${experiment-pod-delete}
      spec:
        components: { env: [{ name: TOTAL_CHAOS_DURATION, value: 2 }, { name: CHAOS_INTERVAL, value: 2 }, ${env-}] }
        probe: [$(IFS=, && echo "$*")]
END
}
quick='probeTimeout: 5s, interval: 100ms'
get() { # name, mode, URL, criteria, code, run properties
    echo "{ name: $1, type: httpProbe, mode: $2, runProperties: { ${6-$quick} }, httpProbe/inputs: { url: '$3',
          method: { get: { criteria: '${4-==}', responseCode: '${5-200}' } } } }"
}
cmd() { # name, mode, command, type, criteria, value, run properties
    echo "{ name: $1, type: cmdProbe, mode: $2, runProperties: { ${7-$quick} }, cmdProbe/inputs: { command: '$3',
          comparator: { type: ${4-int}, criteria: '${5-==}', value: '${6-0}' } } }"
}
gives() { run draw e.yaml --target web.yaml "${@:2}" && expect_run "gives $1" 0 "$1"; }
refused() { run draw e.yaml --target web.yaml "${@:2}" && expect_run "refuses $1" 254 "e.yaml.*$1"; }
ends() { # what, status, pattern, options
    run run "${file-e.yaml}" --target web.yaml --world "$world" --seed 1 --no-report --verbose "${@:4}"
    out=$(tr -s ' \n' ' ' <out.txt)
    if [ "$status" -eq 2 ] && [ "$2" -ne 2 ] && says "$out" 'harrow itself was late|nodes waited for a CPU'; then
        skip "$1: the machine stood still"
    else
        expect_run "$1" "$2" "$3"
    fi
}

run_properties() {
    engine "$(get a Edge http://web oneOf '[200, 204]' 'probeTimeout: 2s, interval: 1s, retry: 3, initialDelay: 1m')" \
        >e.yaml
    gives 'attempts = 3, delay = 60, interval = 1, .*"one of", timeout = 2,.*value = . 200, 204 ., when = "around"'
    engine "$(get a OnChaos http://web '<' 500 'probeTimeout: 500, interval: 2, retry: 3, probePollingInterval: 1')" \
        >e.yaml
    gives 'attempts = 4, interval = 2, limit = 2, name = "a", pause = 3, .*timeout = 0.5,'
    sed -i 's/url:/responseTimeout: 70, &/' e.yaml && gives 'timeout = 0.07,'
    engine "$(cmd a SOT date String NotMatches '^a{1,2}' 'probeTimeout: 6, interval: 2, retry: 1')" >e.yaml
    gives 'attempts = 6, .*"does not match", timeout = 180, .*value = ".a.1,2.", when = "before"'
    env='{ name: N, value: "7" }' engine "$(cmd a EOT 'echo $N')" >e.yaml && gives 'env = . ."N". = "7" .,'
    engine "$(get a SOT https://shop.example/a)" >e.yaml && gives 'url = "https://web/a"' --set map=shop.example:web
    engine "$(get a Always http://web)" >e.yaml && refused "mode: .*'Always'"
    engine "$(get a SOT http://web between 200)" >e.yaml && refused 'responseCode: expected a list'
    engine "$(cmd a SOT date int == many)" >e.yaml && refused 'value: expected a value of type int'
    engine "$(get a SOT web)" >e.yaml && refused 'url: expected a URL'
}

omissions() {
    engine '{ name: pods, type: k8sProbe, mode: SOT, k8sProbe/inputs: { resource: pods } }' >e.yaml
    gives 'omitted = .*e.yaml:10: harrow cannot run the probe pods: .*--set without=pods'
    gives 'leaves out pods.*no part named pod"' --set without=pods,pod
    expect_same "what is left out is not owed" 0 "$(grep -c omitted out.txt)"
    engine "$(cmd a SOT 'kubectl get pods | wc -l')" >e.yaml && gives 'omitted = .*it runs kubectl'
    annotations="probeRef: '[{\"name\": \"far\"}, {\"name\": \"a\"}]'" engine "$(get a SOT http://web)" >e.yaml
    gives 'omitted = .[^,]*far is only in ChaosCenter[^"]*",[^"]*notes'
    experiment=pod-http-status-code env='{ name: RESPONSE_BODY, value: x }' engine >e.yaml && gives 'omitted.*BODY'
    experiment=pod-http-reset-peer env='{ name: RESET_TIMEOUT, value: "3000" }' engine >e.yaml && gives 'omitted.*RESET'
    experiment=pod-cpu-hog-exec env='{ name: CHAOS_INJECT_COMMAND, value: x }' engine >e.yaml && gives 'omitted.*INJECT'
    cat >e.yaml <<'END'
apiVersion: chaos-mesh.org/v1alpha1
kind: StressChaos
spec: { mode: all, selector: { podPhaseSelectors: [Pending] }, stressors: { cpu: { workers: 1, options: [--vm 2] } } }
---
{ apiVersion: batch/v1, kind: Job, metadata: { name: verify } }
END
    gives 'omitted = .*not running.*option --vm of.*the Job verify.*notes'
    run run e.yaml --seed 1 --time 7 --no-report && expect_run "an omission makes the run unknown" 2 'not running'
    run check last && expect_run "also when it is checked again" 2 'not running'
    engine "$(get a SOT http://web)" >e.yaml
    run run e.yaml --seed 1 --set map=app=web:all --no-report && expect_run "so does a bundled target" 2 'third-party'
}

workflow() { # the steps of the entrypoint
    cat <<END
apiVersion: argoproj.io/v1alpha1
kind: Workflow
spec:
  entrypoint: all
  arguments: { parameters: [{ name: app, value: web }] }
  templates:
    - { name: all, steps: [$1] }
    - { name: wait, suspend: { duration: "7" } }
    - { name: load, container: { image: bench } }
    - { name: clean, container: { command: [sh, -c], args: ["kubectl delete chaosengine --all"] } }
    - name: install
      inputs:
        artifacts:
          - raw:
              data: |
                { apiVersion: litmuschaos.io/v1alpha1, kind: ChaosExperiment, metadata: { name: pod-network-latency },
                  spec: { definition: { env: [{ name: NETWORK_LATENCY, value: "123" }] } } }
    - name: chaos
      inputs:
        parameters: [{ name: fault, default: pod-delete }]
        artifacts:
          - raw:
              data: |
$(label='app={{ workflow.parameters.app }}' experiment='{{inputs.parameters.fault}}' engine | pr -to 16)
END
}

argo() {
    local step=() name
    for name in install chaos wait clean load; do step+=("{ name: $name, template: $name }"); done
    local slow='{ name: slow, template: chaos,
        arguments: { parameters: [{ name: fault, value: pod-network-latency }] } }'
    workflow "[${step[0]}], [${step[1]}], [${step[2]}], [$slow, ${step[1]}], [${step[3]}]" >e.yaml
    gives 'terminate.*rest = 7 .*parallel = true.*by = 0.123.*terminate.*e.yaml:31: name: harrow assumes'
    expect_same "installing and cleaning up are not owed" 0 "$(grep -c omitted out.txt)"
    workflow "[${step[1]}, ${step[4]}]" >e.yaml && gives 'omitted.*the step load.*without=load'
    sed -i 's/parameters.app /parameters.ap /' e.yaml && refused 'parameters.ap}} has no value'
    workflow '[{ name: a, template: chaos, withItems: [1] }]' >e.yaml && refused 'loops .* ChaosEngine below line 23'
    workflow '[{ name: a, template: all }]' >e.yaml && refused 'contains itself'
    workflow "[${step[1]}]" | sed -e 's/^kind: /&Cron/' -e 's/^ /   /' \
        -e 's/^spec:/&\n  schedule: "*\/2 * * * *"\n  workflowSpec:/' >e.yaml
    gives 'every = 120.*process.terminate'
}

requests() {
    engine "$(get front Continuous http://web.shop.svc.cluster.local/)" >e.yaml
    ends "a probe sees the outage" 1 'probe front: expected at [5-7].* == 200; it '
    if [ "$world" = sim ]; then
        run check last && expect_run "and the stored run is judged alike" 1 'probe front'
        "$harrow" draw e.yaml --target web.yaml >drawn.lua 2>/dev/null
        file=drawn.lua ends "the printed scenario has the probe" 1 'probe front'
        echo 'return { time = 9, workload = tests {}, nemesis = experiment("e.yaml", { after = 1 }) }' >s.lua
        file=s.lua ends "so has a scenario that uses the file" 1 'probe front'
    fi
    engine "$(get a Edge http://web/a)" "$(get b SOT http://web/none between 400,499)" \
        "$(get c OnChaos http://web:80 == 200 "$quick, attempt: 200")" \
        "$(get post SOT http://web == 501 | sed 's/get: {/post: { body: x,/')" \
        "$(cmd d Edge "$PWD/tools/wget -qO- http://web.shop" float '>' 41.5)" \
        "$(cmd e EOT 'echo " ab1 "' string matches '^ab\d$')" >e.yaml
    ends "redirects, attempts, commands and comparisons hold" 0 'expectations valid'
    if [ "$world" = sim ]; then
        run replay last && expect_run "and the run replays" 0 same
        ends "a run that ends before the last probe is unknown" 2 'never began' --time 6
    fi
    experiment=pod-network-latency engine "$(get slow OnChaos http://web == 200 'probeTimeout: 1s')" >e.yaml
    ends "a fault of the network hits a probe" 1 'probe slow.*it timed out'
}

no_verdict() {
    echo kept >mine.txt && chmod a+w mine.txt
    engine "$(get early SOT http://web/none)" "$(get far EOT http://outside.invalid/)" \
        "$(cmd lacks EOT 'no-such-program 2>/dev/null | wc -l' int == 1)" \
        "$(cmd writes EOT "echo 1 >/tmp/own && cat $PWD/mine.txt && echo changed >$PWD/mine.txt")" >e.yaml
    ends "a probe that fails before any fault has tested nothing" 2 'early failed at 5.. s, before any fault.*404'
    expect_run "an outside host gives no verdict" 2 'far cannot run: outside.invalid is not in the cluster'
    expect_run "nor does a missing program" 2 "lacks cannot run: this machine has no program 'no-such-program'"
    expect_run "a command cannot write to the user's files" 2 'writes cannot run.*mine.txt: Read-only'
    expect_same "and they stay as they are" kept "$(cat mine.txt)"
    engine "$(cmd lost Edge 'mkdir /tmp/once 2>&- && echo 0 || cat /tmp/lost')" >e.yaml
    ends "a command that has worked is judged whatever its error says" 1 'probe lost.*No such file'
    engine "$(cmd count EOT 'echo 3' int '>=' 4)" >e.yaml
    ends "a wrong output is invalid" 1 "probe count.*it printed '3'"
    echo '--- { apiVersion: v1, kind: Secret, metadata: { name: a, namespace: shop }, stringData: { a: quince77 } }' \
        >>web.yaml
    sed -i 's/^          image: app$/&\n          envFrom: [secretRef: { name: a }]/' web.yaml
    engine "$(cmd login EOT 'echo 3 # quince77')" >e.yaml
    ends "a secret in a command is masked" 1 'echo 3 # \*{8}`'
    expect_none "and the stored experiment does not have it" "$(grep -rl quince77 store out.txt err.txt || true)"
    [ "$world" = sim ] || return 0
    run replay last
    expect_said "but it replays" 1 'the same as in the stored run'
}

if [ "${1-}" = translation ]; then
    run_properties
    omissions
    argo
elif [ "${1-}" = shrink ]; then
    engine "$(get front Continuous http://web/)" >e.yaml
    ends "the probe fails" 1 'probe front'
    run shrink last --runs 8 --no-report --write small.lua
    run run small.lua --no-report && expect_run "and still does after shrinking" 1 'probe front'
else
    [ "$world" = sim ] || as_ordinary_user "probes of an ordinary user"
    requests
    no_verdict
fi
finish
