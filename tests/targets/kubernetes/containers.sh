#!/usr/bin/env bash
# The containers of a pod can share their processes, and a fault that names a container hits only that one
# (docs/reference/kubernetes.md#sidecars).
# Tier: ci processes sim
# Tier: ci faults sim
# Tier: ci real-time processes local
# Tier: nightly real-time faults local
# shellcheck disable=SC2016,SC2028,SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
world=$2
can "the containers of pods" 'local|programs|fuse' || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
echo 'x-harrow: { tests: false }' >m.harrow.yaml

container() { # name, script
    echo "{ name: $1, image: app, args: [$(jq -n --arg script "${2//\$/\$\$}" '$script')],
        volumeMounts: [{ name: all, mountPath: /all }, { name: $1, mountPath: /own }] }"
}
write_pod() { # the scripts of the two containers, further fields
    echo "{ apiVersion: apps/v1, kind: StatefulSet, metadata: { name: web }, spec: { template: {
        metadata: { labels: { app: web } }, spec: { ${3:-} terminationGracePeriodSeconds: 1,
        volumes: [{ name: all, emptyDir: {} }, { name: main, emptyDir: {} }, { name: side, emptyDir: {} }],
        containers: [$(container main "$1"), $(container side "$2")] } } } }" >m.yaml
}
# Sets $main and $side to the logs.
go() { # scenario, options...
    rm -rf store
    run run "$1" --target m.yaml --world "$world" --seed 1 --no-report "${@:2}"
    main=$(grep -hv ^harrow: store/*/web*/log | tr '\n' '|' || true)
    side=$(cat store/*/web*/side.log | tr '\n' '|' || true)
}
# In real time, a slow machine gets a longer run if the logs lack the awaited text.
go_until() { # seconds, the nemesis, the awaited text
    for time in "$1" 120; do
        echo "local time = $time
          return { time = time, name_faults = true, disk_faults = true, nemesis = function(cluster) $2 end }" >s.lua
        go s.lua
        [[ $world = local && ! $main$side =~ $3 ]] || break
    done
}

processes() {
    # Each container leaves an orphan, and waits until it sees exactly one of each. So it notices those that are left
    # from its last start, and those that have died with the other container.
    meet() {
        echo '(busybox setsid sleep '"$1"' &); count() { cat /proc/[0-9]*/cmdline 2>&- | busybox tr "\0" _ |
            grep -o "[s]leep_$1_" | wc -l; }; until [ $(count 71)$(count 72) = 11 ]; do sleep 0.1; done
            [ $$ = 1 ] || echo meets'
    }
    idle='while :; do sleep 9 & wait; done'
    write_pod 'trap "echo reloads" HUP; echo $$ >/all/pid; '"$(meet 71); $idle" \
        "$(meet 72)"'; sleep 0.3; kill -HUP $(cat /all/pid); '"$idle" 'shareProcessNamespace: true,'
    start='meets\|reloads\|'
    go_until 6 'for _, fault in ipairs { process.kill(1, { program = "side" }), process.kill(1, { program = "main" }),
        process.kill(1, { delete = true }), disk.power_loss(1) } do
      sleep(time / 7)
      cluster:during(fault, 0.1)
      repeat sleep(0.05) until cluster:status(1).up
    end' "^${start}reloads\|meets\|$start$start"
    expect_valid "$world: a pod with shared processes survives the faults"
    expect_says "$world: its containers see and signal each other, and end alone" "$main $side" \
        "^${start}reloads\|meets\|$start$start (meets\|){4}$"
    [ "$world" = local ] || { run replay last && expect_said "the run replays" 0 same; }

    write_pod 'echo starts; echo $$ >/all/pid; '"$idle" 'until [ -s /all/pid ]; do sleep 0.1; done; sleep 0.5
        sh -c "kill -SEGV \$\$"; kill $(cat /all/pid); '"$idle" 'shareProcessNamespace: true,'
    go_until 2 '' 'starts.starts'
    expect_same "$world: a shell dies of SIGTERM" "$main" 'starts|starts|'
    expect_said "$world: a crash belongs to its container" 1 'no fault explains 1 exit' 'child process \(sh\) of side'
}

chaos() { # kind, fields
    echo "{ apiVersion: chaos-mesh.org/v1alpha1, kind: $1, metadata: { name: x },
        spec: { mode: all, selector: { labelSelectors: { app: web } }, duration: 3s, $2 } }" >e.yaml
}
expect_hit() { # what, the logs
    go e.yaml --set after=1
    expect_same "$world: $1" "$status $main $side" "0 $2"
}

faults() {
    watch='start=$(busybox date +%s); until [ $(busybox date +%s) -gt $((start + 50000)) ]; do sleep 0.2; done
        echo skewed; while [ $(busybox date +%s) -gt $((start + 50000)) ]; do sleep 0.2; done; echo back; sleep 9999'
    write_pod "$watch" "$watch"
    chaos TimeChaos 'timeOffset: 24h'
    expect_hit "TimeChaos hits the first container" 'skewed|back| '
    chaos TimeChaos 'timeOffset: 24h, containerNames: [side]'
    expect_hit "or the one that it names" ' skewed|back|'
    [ "$world" = local ] || { run replay last && expect_said "the run replays" 0 same; }
    go_until 1 'cluster:inject { kind = "clock", nodes = { 1 }, program = "side", drift_ppm = 5 }' ''
    expect_said "a container has no drift of its own" 254 'cannot name a program'

    watch='while echo >>/own/file; do sleep 0.2; done 2>&-; echo fails; sleep 9999'
    write_pod "$watch" "$watch"
    chaos IOChaos 'action: fault, errno: 5, volumePath: /own, containerNames: [side]'
    expect_hit "IOChaos finds the volume in its container" ' fails|'
    watch='echo x >/all/file; try() { while sleep 0.2; do "$@" 2>&- || { echo $1; break; }; done; }
        load() { read -r _ </all/file; }; store() { echo x >>/all/file; }
        try load & try store & try sync /all/file & sleep 9999'
    write_pod "$watch" "$watch"
    chaos IOChaos 'action: fault, errno: 5, volumePath: /all, containerNames: [side]'
    go e.yaml --set after=1
    expect_same "$world: it spares the other container of a shared volume" \
        "$status $main $(sort store/*/web*/side.log | xargs)" '0  load store sync'
    [ "$world" = local ] || { run replay last && expect_said "the run replays" 0 same; }
    write_pod 'sleep 9999' "$watch"
    chaos IOChaos 'action: fault, errno: 5, volumePath: /all'
    go e.yaml --set after=1
    expect_same "$world: whose calls are no effect of the fault" "$status $side" '2 '
    for kind in 'IOChaos action: fault, errno: 5' 'DNSChaos action: error' 'TimeChaos timeOffset: 1s'; do
        chaos "${kind%% *}" "${kind#* }, containerNames: [proxy]"
        expect_refused "${kind%% *} needs a container that runs" 'no container proxy' run e.yaml --target m.yaml
    done

    # In simulated time, a short sleep takes longer. In real time, one container sees that the other one is stopped.
    watch='for i in $(busybox seq 60); do IFS=" ." read -r s1 c1 _ </proc/uptime; sleep 0.05
        IFS=" ." read -r s2 c2 _ </proc/uptime; [ $(($s2$c2 - $s1$c1)) -lt 8 ] || { echo slow; break; }
        done; sleep 9999'
    [ "$world" = sim ] || watch='echo $$ >/all/$ME; until grep -qs "^State:.T" /proc/$(cat /all/$OTHER 2>&-)/status
        do sleep 0.1; done; echo sees $OTHER slow; sleep 9999'
    write_pod "ME=main OTHER=side; $watch" "ME=side OTHER=main; $watch" 'shareProcessNamespace: true,'
    chaos StressChaos 'stressors: { cpu: { workers: 50 } }, containerNames: [side]'
    expect_hit "StressChaos hits the container that it names" \
        "$([ "$world" = sim ] && echo ' slow|' || echo 'sees side slow| ')"
    echo '{ apiVersion: litmuschaos.io/v1alpha1, kind: ChaosEngine, metadata: { name: x }, spec: {
        appinfo: { applabel: app=web }, experiments: [{ name: pod-cpu-hog, spec: { components: { env: [
          { name: CPU_CORES, value: "50" }, { name: TOTAL_CHAOS_DURATION, value: "3" }] } } }] } }' >e.yaml
    expect_hit "pod-cpu-hog hits the first container" \
        "$([ "$world" = sim ] && echo 'slow| ' || echo ' sees main slow|')"
}

"$1"
finish
