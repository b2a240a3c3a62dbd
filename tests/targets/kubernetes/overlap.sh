#!/usr/bin/env bash
# The new pod of a Deployment starts while the old one terminates, and later faults follow it
# (docs/reference/kubernetes.md#pods).
# Tier: ci real-time
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "overlapping pods" 'local|programs' || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

workload() { # name, script, further lines of the container, volume
    cat <<END
---
{ apiVersion: v1, kind: Service, metadata: { name: $1 }, spec: { selector: { app: $1 }, ports: [{ port: 80 }] } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: $1 }
spec:
  selector: { matchLabels: { app: $1 } }
  template:
    metadata: { labels: { app: $1 } }
    spec:
      volumes: [{ name: srv, ${4:-emptyDir: {\}} }]
      containers:
        - name: main
          image: app
          imagePullPolicy: Never
          args: ['$2']
          volumeMounts: [{ name: srv, mountPath: /srv }]
          readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 }
          ${3:-}
END
}

# After its stop signal, `web` refuses connections, but goes on calling `db` with its name. `db` logs these calls, and
# asks the Service `web` who serves.
web='echo start $HOSTNAME $(hostname -i) [$(ls /srv)]; hostname >/srv/id; httpd -f -p 80 -h /srv & trap "kill $!" TERM;
  while :; do timeout 1 wget -q http://db/$(cat /srv/id) 2>&-; sleep 1; done'
db='httpd -f -vv -p 80 -h /srv 2>&1 & trap exit TERM;
  while :; do echo served by $(timeout 1 wget -qO- http://web/id 2>&-); sleep 1; done'
hook='lifecycle: { preStop: { exec: { command: [sh, -c, "wget -q http://db/hook-in-$(cat /srv/id); true"] } } }'
write_manifests() { # the volume of web
    { workload web "${web//$'\n'/}" "$hook" "${1:-}" && workload db "${db//$'\n'/}"; } >app.yaml
}

go() { # the body of the nemesis, options...
    cat >s.lua <<END
local function await(cluster) repeat sleep(0.1) until cluster:status("web").up end
local function delete(cluster, grace)
  cluster:during(process.terminate("web", { delete = true, grace = grace }), 0.1)
  await(cluster)
end
return { time = 300, nemesis = steps { ends_run = true, lasts = 0, fault = function()
  return { name = "deletions", start = function(cluster) $1 end, stop = function() return 1 end }
end } }
END
    rm -rf store
    run run s.lua --target app.yaml --seed 1 --no-report "${@:2}"
    log=$(tr '\n' '|' <store/*/web/log)
    mapfile -t pods < <(sed -n 's/^start \([^ ]*\) .*/\1/p' store/*/web/log)
    calls=$(sed -n 's/.*url:\///p' store/*/db/log | tr '\n' ' ')
    served=$(sed -n 's/^served by *//p' store/*/db/log | sed 's/^$/nobody/' | uniq | tr '\n' ' ')
}

delete_twice() { # seconds for each step
    go "sleep($1) delete(cluster, 250) sleep($1) delete(cluster, 250) sleep($1)
      cluster:during(partition.isolate('web'), $1 + 1) sleep($1)
      cluster:during(process.kill('web'), 0.1) await(cluster)" --world "$world"
    second=${pods[1]:-missing} third=${pods[2]:-missing}
    in_turn="web .*$second .*$third nobody $third " together="$third (.* )?(web .*$second|$second .*web) "
}

write_manifests
for world in sim local; do
    delete_twice 2
    [[ $world = sim || $served =~ $in_turn && $calls =~ $together ]] || delete_twice 15 # a slow machine needs longer
    expect_valid "$world: a run with old pods is valid"
    expect_says "$world: each new pod has its own name, address and emptyDir" "$log" \
        '^start web 10.77.0.2 \[\]\|.*start web-[a-z]{5} 10.77.0.101 \[\]\|.*start web-[a-z]{5} 10.77.0.102 \[\]\|'
    expect_says "$world: the hooks run in the old pods" "$calls" "hook-in-web .*hook-in-$second "
    expect_says "$world: each new pod serves, until a partition hits the last" "$served" "$in_turn"
    expect_says "$world: the singleton is seen to run three times" "$calls" "$together"
    expect_says "$world: a later kill hits the new pod" "$log" "start $third 10.77.0.102 \[id\]\|$"
    if [ $world = sim ]; then
        run replay last
        expect_said "and the run replays" 0 'same'
    fi
done
world=

go 'for _ = 1, 4 do delete(cluster, 1) sleep(1) end' --json
expect_same "the slots of pods that are gone are used again" "$status ${#pods[@]} $(grep -c late-pod out.txt)" "0 5 0"
go 'for _ = 1, 7 do delete(cluster, 20) end'
expect_run "without a free slot, the new pod waits, and the run is unknown" 2 'no free slot.*owner: daemon-set'
echo 'x-harrow: { services: { web: { pod: { owner: daemon-set } } } }' >app.harrow.yaml
go 'for _ = 1, 2 do delete(cluster, 2) end'
expect_says "with the suggested line, each pod waits, and keeps its hook" "$status $calls" "^0 .*hook-in-${pods[1]} "
expect_none "and no old pod calls after a new one" "$(grep -E "${pods[1]} .*\bweb " <<<"$calls")"
rm app.harrow.yaml
go 'cluster:during(process.kill("web", { delete = true }), 0.1) await(cluster)' --pcap
expect_same "a run without such a deletion has no extra slots" "$status $(find store -name '*.slot*')" "0 "

cat >own.lua <<'END'
local script = "hostname >/srv/id; httpd -p 80 -h /srv; trap : TERM; sleep 999"
return { doc = "a read returns the name of the pod", uses_names = true, tests = false,
  open = function(_, node) return http.connect("http://" .. node.address) end,
  operations = { read = function(connection)
    local status, name = connection:get("/id")
    return status == 200 and fail("by " .. name) or fail("no answer")
  end },
  services = { idle = { image = "app.tar", command = { "sleep", "999" }, serves = false },
    web = { image = "app.tar", restart = "always", command = { "sh", "-c", script },
      pod = { owner = "replica-set", readiness = { tcp = 80, interval = 0.5 } } } } }
END
echo 'return { time = 5, client = { timeout = 0.3 }, workload = register { rate = 10, clients = 1, mix = { read = 1 } },
  nemesis = function(cluster)
    sleep(1) cluster:during(process.terminate("web", { delete = true }), 2)
    cluster:during(partition.isolate("web", { clients = true }), 1)
  end }' >s.lua
rm -rf store
run run s.lua --target ./own.lua --seed 1
expect_says "harrow's clients, and the faults of their links, follow the node to its new pod" \
    "$(jq -r '.error // empty' store/*/history.jsonl | grep . | uniq | tr '\n' '|')" \
    '^by web\|.*by web-[a-z]{5}\|[^b].*by web-[a-z]{5}\|'

write_manifests 'persistentVolumeClaim: { claimName: data }'
echo '---
{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: data }, spec: { accessModes: [ReadWriteOnce] } }
---
apiVersion: v1
kind: Pod
metadata: { name: check, annotations: { helm.sh/hook: test } }
spec:
  restartPolicy: Never
  containers: [{ name: check, image: app, imagePullPolicy: Never,
    args: ["wget -qO- http://web/id && sleep 1"] }]' >>app.yaml
echo 'x-harrow: { allowed_failures: ["nothing may fail"] }' >app.harrow.yaml
echo '{ apiVersion: chaos-mesh.org/v1alpha1, kind: PodChaos, metadata: { name: evict },
  spec: { mode: one, selector: { labelSelectors: { app: web } }, action: pod-kill, gracePeriod: 4 } }' >evict.yaml
run run evict.yaml --target app.yaml --seed 1 --time 14 --no-report
expect_run "a claim for one machine makes the new pod wait, as under Kubernetes" 1 'Failed test'
sed -i s/ReadWriteOnce/ReadWriteMany/ app.yaml
sed -i '/^apiVersion: v1$/,$d' app.yaml && rm app.harrow.yaml
go 'delete(cluster, 250) sleep(3)'
expect_says "two pods use a claim for many machines at once" "$status $log" '^0 .*start web-[a-z]{5} [0-9.]+ \[id\]'
expect_says "so the old one reads what the new one wrote" "$(grep -c "url:/${pods[1]}" store/*/db/log)" '^[5-9]$'
finish
