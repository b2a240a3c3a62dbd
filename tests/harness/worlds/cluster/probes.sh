#!/usr/bin/env bash
# The probes of a pod have the kubelet's timing and effects, and hunts delete pods
# (docs/reference/kubernetes.md#pods).
# Tier: nightly
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can probes programs || finish
# shellcheck source=tests/harness/worlds/cluster/pods.bash
. "$tree/tests/harness/worlds/cluster/pods.bash"

# The log's times, as seconds since its first one.
seconds() { awk -v RS='|' '$NF ~ /^[0-9]+$/ { if (!first) first = $NF; $NF -= first; printf "%s,", $0 }' <<<"$log"; }
probe() { echo "command = { 'sh', '-c', 'echo $1 \$(date +%s) >>/data/probes; $2' }"; }

write_target "pod = { startup = { $(probe startup 'cat /tmp/health'), interval = 3, failures = 9 },
    liveness = { $(probe liveness false), delay = 20, interval = 5, failures = 2, grace = 9 },
    pre_stop = { sleep = 4 } }" \
    'sh("cat /data/probes 2>&- && exec sleep 9999; echo start $(date +%s) >/data/probes; sleep 7; echo >/tmp/health; "
      .. "trap \"echo signal \\$(date +%s) >>/data/probes\" TERM; while :; do sleep 99 & wait; done")'
go 30 nil
expect_same "probes keep their order, delays and thresholds, and pre_stop comes before the signal" \
    "$(seconds | cut -d, -f1-7)" 'start 0,startup 3,startup 6,startup 9,liveness 20,liveness 25,signal 29'
expect_run "a pod that its startup probe keeps stopping does not recover" 1 \
    'why .*startup probe failed 9 times: sh exited'

write_target 'pod = {}' 'sh("date +%s; sleep 1; exit 1")'
go 80 nil
expect_says "restarts back off from 10 s" "$(seconds)" '^0,1,12,33,74,'

write_target 'count = 3, pod = { ordered = true, readiness = { tcp = 80, delay = 40, interval = 5, successes = 2 } }' \
    'sh("date +%s" .. serve)'
go 3 'timeline { { "kill", at = 1, lasts = 1, nodes = { 1, 2, 3 }, delete = true } }'
log=$(cat store/*/web-[012]/log | tr '\n' '|')
expect_says "ordered pods wait for each other, also after a deletion, and the limits allow for that" \
    "$status $(seconds)" '^0 0,137,45,182,90,227,$'

write_target 'count = 2, pod = { readiness = { http = health, interval = 1 },
    liveness = { http = health, interval = 3 } }' \
    'sh("echo start; (sleep 5; wget -q -O- web-0/health >/dev/null 2>&1) & :" .. serve)'
go 45 'function(cluster)
  cluster:during(partition.isolate(1), 12)
  expect("ready after the partition", cluster:status(1).up)
  cluster:pause(1); sleep(5)
  expect("unready during the pause", not cluster:status(1).up)
  cluster:resume(1); sleep(3)
  expect("ready after the pause", cluster:status(1).up)
  cluster:pause(1); sleep(15); cluster:resume(1)
end'
expect_status "a pause fails the probes, and a partition does not" 0
expect_says "only the long pause restarts the container" "$log" '^start\|signal at [0-9]+\|start\|$'

write_target 'pod = { readiness = { http = { port = 80, path = "/folder" } } }' 'sh("mkdir /tmp/folder" .. serve)'
go 1 nil
expect_run "a probe follows a redirect" 254 'its readiness probe fails: GET /folder on port 80 returned 404'

# The fault ends while pre_stop still runs. The new pod then needs 8 s to serve.
write_target 'pod = { readiness = { http = health, interval = 1 }, pre_stop = { sleep = 3 } },
    open = function(_, node) return node end, operations = { read = function(node)
      return http.connect("http://" .. node.address):get("/health") == 200 and ok(nil) or fail("no answer") end }' \
    'sh("sleep 8" .. serve)'
go 20 'every { fault = process.terminate(1, { delete = true }), min = 1, max = 1, duration = 1, times = 1 },
    min_ops = 1, workload = register { rate = 3, mix = { read = 1 } }, checks = { available { within = 12 } }'
expect_run "a deletion that outlasts its fault is completed" 0 'failed: no answer.*recovers +valid'

# After a restart, this server needs 25 s to read its log.
replays='sh("cat /data/log 2>&- && sleep 25; echo >/data/log" .. serve)'
write_target 'pod = { liveness = { http = health, interval = 5 } }' "$replays"
run hunt --target ./app.lua --seeds 1..8 --set faults=kill --no-report --no-shrink
expect_run "a hunt finds a liveness probe that is too strict" 1 'liveness probe failed 3 times: GET /health on port 80'
write_target 'pod = { liveness = { http = health, interval = 5 }, startup = { http = health, failures = 4 } }' \
    "$replays"
go 3 'timeline { { "kill", at = 1, lasts = 1, nodes = 1 } }'
expect_status "a startup probe corrects that" 0

write_target 'pod = {}' 'sh("cat /data/used 2>&- && ! cat /cache/orders && echo panic: no orders; echo >/data/used; "
    .. "echo >/cache/orders" .. serve)'
sed -i 's/restart = "always", //' app.lua
shrink_into small.lua hunt --target ./app.lua --seeds 1..8 --set faults=kill,stop,delete --no-report
expect_run "a hunt finds data in an ephemeral volume" 1 'no orders'
expect_says "and the shrunk scenario deletes the pod" "$(cat small.lua)" 'delete = true'
finish
