#!/usr/bin/env bash
# Under faults, the pods of manifests behave as they do in Kubernetes (docs/reference/kubernetes.md#pods).
# Tier: ci owners sim
# Tier: nightly services sim
# Tier: ci sidecars sim
# Tier: ci reboots sim
# Tier: ci large_maps sim
# Tier: nightly real-time owners local
# Tier: nightly real-time services local
# Tier: nightly real-time sidecars local
# Tier: nightly real-time reboots local
# Tier: nightly real-time large_maps local
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
world=$2
can "the life of pods" "$([ "$world" = sim ] && echo programs || echo local)" || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
echo 'x-harrow: { tests: false }' >m.harrow.yaml

# A container that logs its start and its stop signal. Further fields follow the script.
container() { # name, script, fields
    echo "{ name: $1, image: app, ${3:-} args: ['echo SAW $1 on \$HOSTNAME; ${2:-:};
        trap \"echo SAW $1 stops; exit\" TERM; sleep 9999 & wait'] }"
}
workload() { # kind, name, fields of the pod, fields of its spec
    echo "--- { apiVersion: apps/v1, kind: $1, metadata: { name: $2 }, spec: { ${4:-} template: {
        metadata: { labels: { app: $2 } }, spec: { $3 } } } }"
}
service() { echo "--- { apiVersion: v1, kind: Service, metadata: { name: $1 },
    spec: { selector: { app: web }, $2 } }"; }
chaos() { echo "{ apiVersion: chaos-mesh.org/v1alpha1, kind: ${2:-PodChaos}, metadata: { name: x },
    spec: { mode: all, selector: { labelSelectors: { app: web } }, $1 } }" >e.yaml; }

# Runs the scenario, and puts what the pods saw into $saw, in its order.
filter='cat'
go() { # scenario, options...
    rm -rf store
    run run "$1" --target m.yaml --seed 1 --no-report --world "$world" "${@:2}"
    saw=$(grep -oh 'SAW .*' store/*/logs.txt 2>/dev/null | cut -c5- | $filter | tr '\n' '|' || true)
}
expect_saw() { expect_says "$world: $1" "$status $saw" "$2"; }
scenario() { echo "return { time = $1, nemesis = function(cluster) sleep(1); $2 end }" >s.lua; }
calm() { echo "return { time = $1 }" >s.lua; }

owners() {
    chaos 'action: pod-kill'
    pod="containers: [$(container web 'echo SAW as $POD' \
        'env: [{ name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }],')]"
    workload StatefulSet web "$pod" >m.yaml
    go e.yaml --set after=1
    expect_saw "pod-kill sends the stop signal, and a StatefulSet keeps the name" \
        '^0 web on web-0\|as web-0\|web stops\|web on web-0\|as web-0\|$'
    workload DaemonSet web "$pod" >m.yaml
    go e.yaml --set after=1
    expect_saw "another controller generates a new name" \
        '^0 web on web\|as web\|web stops\|web on (web-[a-z]{5})\|as \1\|$'

    echo "{ apiVersion: v1, kind: Pod, metadata: { name: web, labels: { app: web } }, spec: { $pod } }" >m.yaml
    echo 'x-harrow: { tests: false, recovery: 2 }' >m.harrow.yaml
    go e.yaml --set after=1
    expect_run "nothing replaces a bare pod" 1 'web is down: it was deleted, and nothing replaces'
    run draw --target m.yaml --seed 1 --set faults=delete
    expect_status "so a hunt does not delete one" 254
    echo 'x-harrow: { tests: false }' >m.harrow.yaml

    job() { # restartPolicy, backoffLimit
        workload Deployment web "containers: [$(container web)]"
        workload Job job "restartPolicy: $1, volumes: [{ name: v, emptyDir: {} }], containers: [{ name: job,
            image: app, volumeMounts: [{ name: v, mountPath: /v }],
            args: ['echo >>/v/n; echo SAW try \$(wc -l </v/n) on \$HOSTNAME; [ \$(wc -l </v/n) = 2 ]'] }]" \
            "backoffLimit: $2,"
    }
    calm 1
    job Never 1 >m.yaml && go s.lua
    expect_run "a Job fails after its backoffLimit" 254 'job exited .* Its Job has no try left'
    expect_says "$world: each of its tries is a new pod" "$(cat store/*/job/log | tr '\n' '|')" \
        '^SAW try 1 on job\|SAW try 1 on job-[a-z]{5}\|$'
    job OnFailure 2 >m.yaml && go s.lua
    expect_saw "with OnFailure, the pod stays" '^0 .*try 1 on job\|.*try 2 on job\|'

    [ "$world" = sim ] || return 0
    workload StatefulSet web "containers: [$(container web)]" >m.yaml
    echo '{ apiVersion: chaos-mesh.org/v1alpha1, kind: Schedule, metadata: { name: x }, spec: { type: PodChaos,
        schedule: "@every 30s", podChaos: { action: container-kill, mode: all, selector: {} } } }' >e.yaml
    go e.yaml --time 90
    expect_same "killed containers back off" "$(awk '/SAW web on/ { printf "%d ", $1 }' store/*/logs.txt)" '0 5 45 85 '
}

# The client logs what it gets from the Service, and whether the name of the pod resolves.
services() {
    filter='uniq'
    manifests() { # fields of the server
        service web 'ports: [{ port: 80 }]'
        service peers 'clusterIP: None, publishNotReadyAddresses: true'
        workload StatefulSet web "terminationGracePeriodSeconds: 9,
            containers: [$(container web 'echo >/srv/index.html; httpd -p 80 -h /srv' "$1" | sed 's/SAW/says/g')]" \
            "serviceName: peers, replicas: ${2:-1},"
        workload Deployment client "containers: [{ name: c, image: app, args: ['while sleep 0.3; do
            timeout 2 wget -qO /tmp/x http://web && a=served || a=failed;
            busybox nslookup -type=a web-0.peers.default.svc.cluster.local >/dev/null && b=named || b=unnamed;
            [ -e /tmp/up ] || [ \$a = failed ] || echo >/tmp/up; [ ! -e /tmp/up ] || echo SAW \$a \$b; done'] }]"
    }
    ready='readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1, timeoutSeconds: 9 },'
    manifests "$ready lifecycle: { preStop: { sleep: { seconds: 8 } } }," >m.yaml
    scenario 4 'cluster:terminate("web", { delete = true }); sleep(9)'
    go s.lua
    expect_says "$world: a Service without a ready pod uses one that terminates" \
        "$(awk '/SAW failed/ { print int($1); exit }' store/*/logs.txt)" '^(9|1[0-9])$'
    scenario 3 'cluster:terminate("web", { delete = true, grace = 0.001 }); sleep(9)'
    go s.lua
    expect_says "$world: but not one that was deleted by force" "$(grep -m1 'SAW failed' store/*/logs.txt)" \
        '^ *1\.[0-9]+ '
    scenario 4 'cluster:during(process.kill("web"), 2)'
    go s.lua
    expect_says "$world: a pod keeps its name while its container is down" "$saw" '^[^u]*failed named[^u]*$'

    manifests '' 2 >m.yaml
    scenario 6 'cluster:during(process.kill("web-1"), 4)'
    go s.lua
    [ "$world" = local ] || expect_saw "a killed container leaves the Service at once" '^0 served named\|$'
    chaos 'action: pod-failure, duration: 5s'
    sed -i 's/labelSelectors: { app: web }/pods: { default: [web-1] }/' e.yaml
    go e.yaml --set after=1
    expect_says "$world: after pod-failure, a pod without probes stays in it" \
        "$(grep -c '^ *[2-5]\..* SAW failed' store/*/logs.txt)" '^[1-9]'
    [ "$world" = sim ] || return 0
    manifests "$ready" 2 >m.yaml
    go e.yaml --set after=1
    expect_saw "and one with a probe leaves" '^0 served named\|$'

    echo 'return { time = 2, workload = tests {}, nemesis = steps { { rest = 1 }, { lasts = 0.5,
      fault = function() return process.terminate("web-1", { delete = true }) end,
      probes = { { name = "front", url = "http://web/", value = 200, pause = 0 } } } } }' >s.lua
    go s.lua
    expect_run "a deleted pod that exits at once is still in its Service" 1 'probe front.*could not connect'
    manifests "$ready lifecycle: { preStop: { sleep: { seconds: 1 } } }," 2 >m.yaml
    go s.lua
    expect_run "which a pause in preStop makes harmless" 0 valid
    manifests "lifecycle: { preStop: { exec: { command: [missing] } } }," |
        sed 's/; exit\\*" TERM; sleep/" TERM; sleep 9 \& wait; sleep/' >m.yaml
    sed -i 's/"web-1", { delete = true }/"web-0"/' s.lua
    go s.lua
    expect_run "a container that outlives its stop signal goes on serving, and a note names a failed hook" 0 \
        'the preStop hook of web-0 failed at 1.0 s'

    can "a pod without power" fuse || return 0
    manifests "$ready" 2 >m.yaml
    scenario 62 'cluster:during(disk.power_loss("web-1"), 60)'
    go s.lua
    expect_says "a pod without power stays in its Service for 50 s" \
        "$(awk '/SAW failed/ { last = $1 } END { print int(last) }' store/*/logs.txt)" '^(4[5-9]|5[0-3])$'
}

field() { echo "{ name: $1, valueFrom: { fieldRef: { fieldPath: $2 } } }"; }

reboots() {
    can "a pod without power" fuse || return 0
    serve='echo $IP >/srv/ip; httpd -p 80 -h /srv; echo SAW $UID at $IP'
    ask='until wget -qO- http://web/ip | grep 101 && wget -qO- http://web-0.pods/ip | grep 101; do sleep 0.2; done 2>&-'
    {
        workload StatefulSet web "containers: [$(container web "$serve" \
            "env: [$(field IP status.podIP), $(field UID metadata.uid)],
            volumeMounts: [{ name: srv, mountPath: /srv }],"), $(container side)],
            volumes: [{ name: srv, emptyDir: {} }]" 'serviceName: pods,'
        workload Deployment user "containers: [$(container user "${ask//wget/timeout 1 wget}; echo SAW it is found")]"
        service web 'ports: [port: 80]' && service pods 'clusterIP: None'
    } >m.yaml
    echo 'return { time = 9, disk_faults = true, name_faults = true, nemesis = function(cluster)
      sleep(1) cluster:during(disk.power_loss("web"), 0.5)
      sleep(5) cluster:during(process.kill("web", { delete = true }), 0.1) end }' >s.lua
    filter='grep -E at|found' go s.lua
    expect_saw "after a power loss, the same pod has a new address, to which its names lead" \
        '^0 web-0-0 at 10.77.0.2\|web-0-0 at 10.77.0.101\|it is found\|web-0-1 at 10.77.0.102\|$'
    [ "$world" = local ] || { run replay last && expect_said "the run replays" 0 same; }
}

large_maps() {
    map() { # kind and field, name, number of keys, size of each value
        printf -- '---\napiVersion: v1\nkind: %s\nmetadata: { name: %s }\n%s:\n' "${1% *}" "$2" "${1#* }"
        for i in $(seq "$3"); do printf "  %s%d: value-%0*d\n" "$2" "$i" "$4" "$i"; done
    }
    {
        map 'ConfigMap data' page 300 3000 && echo 'binaryData: { zeros: AAD/AA== }'
        map 'Secret stringData' key 70 20 && map 'ConfigMap data' VAR 500 9
        workload Deployment web "containers: [$(container web \
            'for d in a b c; do echo SAW $(ls /$d | wc -l) $(cat /$d/* | wc -c); done; echo SAW $(set | grep -c ^VAR)' \
            'envFrom: [configMapRef: { name: VAR }], volumeMounts: [{ name: a, mountPath: /a },
             { name: b, mountPath: /b }, { name: c, mountPath: /c }],')],
            volumes: [{ name: a, configMap: { name: page } }, { name: b, secret: { secretName: key } },
              { name: c, projected: { sources: [configMap: { name: page }, secret: { name: key }] } }]"
    } >m.yaml
    calm "$([ "$world" = sim ] && echo 1 || echo 5)"
    go s.lua
    expect_saw "a container gets all keys of large maps" '^0 web on web\|301 901804\|70 1820\|371 903624\|500\|'
    [ "$world" = local ] || { run replay last && expect_said "the run replays" 0 same; }
}

sidecars() {
    shared='volumeMounts: [{ name: v, mountPath: /v }],'
    workload StatefulSet web "volumes: [{ name: v, emptyDir: {} }],
        initContainers: [{ name: first, image: app, args: ['echo SAW first'] },
          $(container proxy 'sleep 2; echo >/v/up' "$shared restartPolicy: Always,
            startupProbe: { exec: { command: [cat, /v/up] }, periodSeconds: 1, timeoutSeconds: 9,
              failureThreshold: 99 },"),
          { name: second, image: app, $shared args: ['cat /v/up && echo SAW second'] }],
        containers: [$(container web 'echo >/layer' "$shared lifecycle: { preStop: { sleep: { seconds: 1 } } },"),
          $(container watch 'ls /layer; busybox rm -f /v/sick' "$shared
            livenessProbe: { periodSeconds: 1, timeoutSeconds: 9,
            exec: { command: [sh, -c, '[ ! -e /v/sick ] && [ ! -e /layer ]'] } },")]" >m.yaml
    start='first\|proxy on web-0\|second\|(web on web-0\|watch on web-0|watch on web-0\|web on web-0)\|'
    chaos 'action: pod-kill, gracePeriod: 20'
    go e.yaml --set after=1 --time 4
    expect_saw "containers start and stop in the kubelet's order" \
        "^0 ${start}watch stops\|web stops\|proxy stops\|$start$"
    expect_says "the end of an init container does not leave the pod down" \
        "$(sqlite3 store/harrow.db "SELECT min(start_s) >= 1 FROM v_roles WHERE role = 'down' AND end_s > 0")" '^1$'
    [ "$world" = local ] || { run replay last && expect_said "and the run replays" 0 same; }

    for name in web watch proxy; do
        chaos "action: container-kill, containerNames: [$name]"
        go e.yaml --set after=1
        expect_saw "container-kill restarts only $name" "^0 $start$name on web-0\|$"
    done
    chaos 'action: container-kill, containerNames: [exporter]'
    expect_refused "a container that does not run is refused" 'no container exporter, only web, proxy, watch' \
        run e.yaml --target m.yaml

    sed -i 's|echo >/layer|echo >/layer; (sleep 3; echo >/v/sick) \& :|' m.yaml
    calm 9
    go s.lua
    expect_saw "a probe restarts only its container" "^0 ${start}watch stops\|watch on web-0\|$"
    expect_run "and a note says so" 0 'web-0 was first stopped at .* its watch liveness probe failed'
    run draw --target m.yaml --seed 1 --set faults=container
    expect_said "a hunt aims at single containers" 0 'program = "(web|proxy|watch)"'

    echo 'x-harrow: { tests: false, start_limit: 5 }' >m.harrow.yaml
    workload Deployment web "containers: [$(container web),
        $(container late : 'readinessProbe: { tcpSocket: { port: 9 } },')]" >m.yaml
    go s.lua
    expect_run "a pod is ready only if all containers are" 254 'its late readiness probe fails: port 9'
    echo 'x-harrow: { tests: false }' >m.harrow.yaml

    workload Deployment web "containers: [$(container web)]" >m.yaml
    workload Job job "restartPolicy: Never, initContainers: [$(container proxy : 'restartPolicy: Always,')],
        containers: [{ name: a, image: app, args: [':'] }, { name: b, image: app, args: ['sleep 2; echo SAW b'] }]" \
        >>m.yaml
    calm 1
    go s.lua
    expect_saw "a Job waits for its containers, but not for an init container that keeps running" '^0 .*\|b\|'
}

"$1"
finish
