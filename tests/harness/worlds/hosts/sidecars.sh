#!/usr/bin/env bash
# Each container of a pod has its own files and processes, and they share volumes, memory and the network. A fault of a
# container reaches only that one, and a fault of the node reaches all (docs/reference/kubernetes.md#pods).
# Tier: nightly sim
# Tier: ci real-time local
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can sidecars 'local|programs|fuse' || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
world=${1:-sim}

cc -o sharer "$tree/tests/harness/worlds/hosts/servers/sharer.c"
for name in date stat touch; do ln -s busybox tools/$name; done
for image in main side; do
    echo $image >image-name
    "$tree/docs/examples/make-image.sh" $image:latest $image.tar --programs ./sharer --copy tools:/usr/bin \
        --copy image-name:/$image
done
export HARROW_IMAGES=$PWD/main.tar:$PWD/side.tar

write_pod() { # the scripts of the two containers, which are ready when these have ended
    cat >pod.yaml <<END
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: web }
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{ name: disk, emptyDir: {} }, { name: memory, emptyDir: { medium: Memory } }]
      containers:
END
    add_container main 0 "$1"
    add_container side 7 "$2"
}
add_container() { # name, user, script
    cat >>pod.yaml <<END
        - name: $1
          image: $1
          imagePullPolicy: Never
          securityContext: { runAsUser: $2 }
          command: [sh, -c, $(jq -n --arg script "${3//\$/\$\$}" '$script + "; echo >/ready.pid; sleep 9999"')]
          readinessProbe: { exec: { command: [cat, /$1, /ready.pid] }, periodSeconds: 1, timeoutSeconds: 60 }
          volumeMounts: [{ name: disk, mountPath: /disk }, { name: memory, mountPath: /memory }]
END
}
# Sets $main and $side to the logs. In real time, a slow machine gets a longer run if they lack the awaited text.
go() { # seconds, the rest of the scenario, the awaited text
    for time in "$1" 120; do
        echo "local time = $time; return { time = time, $2 }" >s.lua
        rm -rf store
        run run s.lua --target "${target:-pod.yaml}" --world "$world" --seed 1 --no-report
        main=$(grep -hv ^harrow: store/*/web*/log | tr '\n' '|' || true)
        side=$(cat store/*/web*/side.log | tr '\n' '|' || true)
        [[ $world = local && ! $side$main =~ ${3:-} ]] || break
    done
}

report='echo $(cat /main /side /layer 2>&-) as $(id -u) on $(hostname) $(grep web-0 /etc/hosts | grep -o "^[0-9.]*") \
    finds $(ls /disk/old /memory/old /dev/shm/old 2>&-); echo old >/layer'
write_pod "$report"'; for folder in /disk /memory /dev/shm; do sharer offer $folder & done
    echo localhost >/tmp/own; touch -d @1000000000 /tmp/own; httpd -p 80 -h /tmp
    until [ -e /disk/old ]; do sleep 0.2; done; stat -c %Y /tmp/own' \
    'until wget -q -O- localhost/own 2>&-; do sleep 0.2; done; '"$report"'; echo >/tmp/own
    for folder in /memory /dev/shm /disk; do sharer visit $folder; echo >$folder/old; done; sync
    read -r _ _ state _ </proc/$$/stat; echo state $state, $(grep -lx httpd /proc/*/comm 2>&- | wc -l) servers'
go "$([ "$world" = sim ] && echo 8 || echo 7)" 'name_faults = true, disk_faults = true, nemesis = function(cluster)
  for _, fault in ipairs { process.kill(1, { program = "side" }), process.kill(1, { program = "main" }),
    disk.power_loss(1), process.kill(1, { delete = true }) } do
    cluster:during(fault, 0.1)
    repeat sleep(0.05) until cluster:status(1).up
  end
end' '101 finds.*servers.*101 finds\|[0-9]'
expect_valid "$world: a pod with a sidecar survives the faults"
visits=$(printf '%s is the same, locked, with IPC\\|' /memory /dev/shm /disk)'state R, 0 servers\|'
all='finds /dev/shm/old /disk/old /memory/old'
starts() { # the pattern of a log after the faults: what comes before each start, the container, what comes after it
    for found in '1 finds' "1 $all" '101 finds /disk/old' '102 finds'; do
        printf '%s' "$1$2 on web-0 10.77.0.$found\|$3"
    done
}
expect_says "$world: containers share only volumes, memory and the network" "$side" \
    "^localhost\|side as 7 on web-0 10.77.0.1 finds\|$visits"
expect_says "$world: a sidecar restarts alone, and with its node" "$side" \
    "^$(starts 'localhost\|' 'side as 7' "$visits")$"
expect_says "$world: so does the first container" "$main" "^$(starts '' 'main as 0' '1000000000\|')$"
if [ "$world" = sim ]; then
    run replay last
    expect_said "the run replays" 0 'same'
fi

observer='start=$(date +%s); { until [ $(date +%s) -gt $((start + 50000)) ]; do sleep 0.2; done; echo skewed
    while echo >>/disk/$(id -u); do sleep 0.2; done 2>&-; echo disk fails; '
write_pod "$observer"'while wget -q -T 1 -O- localhost/side >/tmp/out 2>&1; do sleep 0.2; done; echo alone; } & :' \
    "$observer"'} & httpd -p 80 -h /'
go 3 'disk_faults = true, nemesis = function(cluster)
  cluster:start(clock.skew(1, { offset = 100000 }))
  cluster:start(disk.error(1, { write = 1 }))
  sleep(1)
  cluster:start(process.pause(1, { program = "side" }))
  sleep(1000)
end' 'disk fails.*disk fails.*alone'
expect_says "$world: faults of the clock and the disk reach all containers, and a pause only one" "$side $main" \
    '^skewed\|disk fails\| skewed\|disk fails\|alone\|$'

if [ "$world" = sim ]; then
    ticks='{ for i in 1 2 3 4 5 6; do was=$(date +%s); sleep 1
        [ $(date +%s) -lt $((was + 4)) ] || echo paused; done; } & :'
    write_pod "$ticks" "$ticks"
    go 12 'nemesis = function(cluster) cluster:during(process.pause(1), 5) end'
    expect_same "a pause of the node reaches all containers" "$main$side" 'paused|paused|'
fi

broken=$(jq -nc '{ antithesis_assert: { hit: true, must_hit: true, assert_type: "always", condition: false, id: "x",
  message: "of side" } }')
write_pod : 'echo data >/tmp/data; sh -c "kill -SEGV \$\$"; '"echo '$broken' >>\$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
go 1 ''
expect_said "$world: harrow notices a sidecar's crashes, assertions and stray data" 1 'child process \(sh\) of side' \
    '"of side" is false' 'web-0 wrote /tmp/data outside'

target=./pod.lua
write_target() { # the sidecar's script, further fields of the service, those of the sidecar
    cat >pod.lua <<END
return { doc = "A pod", tests = false, services = { web = { image = "main.tar", restart = "always", ${2:-}
  pod = { name = "main", owner = "daemon-set", sidecars = { { name = "side" } } }, stop_grace = 0.1,
  node = function() return { argv = { "sleep", "9999" },
    sidecars = { { name = "side", image = "side.tar", ${3:-}
      argv = { "sh", "-c", [[$1; sleep 9999]] } } } } end } } }
END
}
write_target 'echo $HOSTNAME $(hostname) $(cat /etc/hostname) $(hostname -i)'
go 4 'nemesis = function(cluster)
  sleep(time / 4); cluster:during(process.kill(1, { delete = true }), 0.1) end' 'web web .*web-'
expect_says "$world: a new pod has its host name everywhere" "$side" \
    '^web web web 10.77.0.1\|(web-[a-z]{5}) \1 \1 10.77.0.1\|$'

write_target 'echo >/all/a/b/file; ls /part' '' 'mounts = { { type = "tmpfs", source = "m", target = "/all" },
  { type = "tmpfs", source = "m", target = "/part", subpath = "a/b" } },'
go 0.2 '' file
expect_same "$world: a volume in memory can have a subpath" "$side" 'file|'

write_target : 'tests = { { "sleep", "2", kind = "serial_driver" } },'
go 3 'nemesis = function(cluster) sleep(0.5) cluster:kill(1, { program = "main" }) cluster:start_node(1) end'
expect_valid "$world: a test command ends with the first container"
[ "$world" = sim ] || finish

write_target : 'ready = function(_, node)
  local function cat(program) return select(2, process.run({ "cat", "/side" }, { node = node, program = program })) end
  local _, refusal = pcall(process.run, { "id" }, { program = 1 })
  error(table.concat({ (cat(0)), cat(1):sub(1, 4), (cat(2)), refusal }, "|"))
end,'
go 1 ''
expect_run "process.run needs a container that runs" 254 '\|side\|the node is down\|.*program needs the option node'
write_target : '' 'mounts = { { type = "tmpfs", source = "../m", target = "/m" } },'
go 1 ''
expect_run "the name of a volume in memory is no path" 254 "'../m' is not the name of a volume"
finish
