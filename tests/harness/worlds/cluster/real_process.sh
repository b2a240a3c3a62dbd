#!/usr/bin/env bash
# With process=true, a bundled protocol runs as `harrow node` on the simulated kernel. The argument `hunt` hunts each
# protocol that way, or each night a seventh of them. The argument `planted` hunts a bug of the data directory.
# Tier: ci
# Tier: nightly hunt
# Tier: weekly planted
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
real=(--target raft:process=true --seed 1 --no-report)
bug=store/data-folder-not-synced

scenario() { echo "return { time = 1.5, min_ops = 1, $1 }" >s.lua; }

check_draw() {
    local seed part
    for seed in {1..40}; do "$harrow" draw --target raft:process=true --seed "$seed"; done >drawn.lua
    for part in 'value_bytes = 65000' 'segment_bytes = 512' 'snapshot_entries = 4,' 'filesystem = "btrfs"' \
        'power_loss("all"' 'network.reset'; do
        expect "a hunt draws $part" grep -qF "$part" drawn.lua
    done
    expect_none "but not folder_sync" "$(grep folder_sync drawn.lua)"
    expect_none "and nothing that needs the simulator of the protocols" \
        "$(sed -E 's/when = "(done|(before|after) (sync|rename|unlink|send)[ 0-9]*)"//' drawn.lua |
            grep -E '\b(when|message|stable|costs|log_entries) =')"
}

check_runs() {
    scenario 'spares = 1, workload = register { rate = 60, value_bytes = 65000 },
      cluster = { leader = 2, segment_bytes = 512, snapshot_entries = 20 },
      nemesis = function(cluster)
        churn { times = 1, pause = 0, changes = "add", size = { 3, 4 } }(cluster)
        cluster:during(network.reset { clients = true }, 0.1)
        cluster:during(process.kill("follower"), 0.2)
      end'
    run run s.lua "${real[@]}"
    expect_said "large values, a handover, a new member, resets and a restart" 0 'invariants between nodes' ' 3 kinds'
    run replay last
    expect_said "the run repeats" 0 'the same as in the stored run'
    expect_found "the node has made its folder, with small files" 'wal-0*[1-9a-f].$' "$(ls store/*/n2/disk/data)"

    scenario 'workload = register {}, nemesis = every { when = "x", fault = process.kill("there") }'
    expect_refused "a fault at a moment is refused" 'aimed at moments' run s.lua "${real[@]}"
    scenario 'workload = register {}, settings = { process = "true" }'
    expect_refused "a scenario cannot choose the setting" 'use --target raft:process=true' run s.lua
    cp "$harrow" other
    scenario 'nodes = 1, workload = register { rate = 20 }'
    run run s.lua --target "raft:process=true:bin=$PWD/other" --seed 1 --no-report
    expect_status "another build runs, too" 0
}

check_data_folder() {
    scenario 'cluster = { folder_sync = true }, workload = register { rate = 20 },
      nemesis = function(cluster) sleep(1) cluster:during(disk.power_loss("all", { keep = 0, tear = 0 }), 0.2) end,
      expect = { { mutant = "'$bug'", check = "linearizable" } }'
    run test s.lua --target raft:process=true --seeds 1 -v
    expect_said "a new data folder survives a power loss, unless its parent is not synced" 0 "$bug"
}

# Large values fill the links. Repeated messages must not keep them full after the load has ended.
check_overload() { # PROTOCOL
    echo 'return { nodes = 3, time = 4, settle = 42, min_ops = 1, client = { timeout = 3 },
      network = { latency = 0.01, bandwidth = 1e6 },
      workload = register { clients = 40, rate = 200, mix = { write = 1 }, value_bytes = 65000 },
      nemesis = function(cluster) sleep(1) cluster:during(network.delay { by = 0.3 }, 2) end }' >s.lua
    run run s.lua --target "$1:process=true" --seed 1 --no-report
    expect_says "$1 recovers from overloaded links" "$out" 'recovers +valid'
}

hunt_each_protocol() {
    local protocol first unknown=0 all=0 seeds=10
    first=$(first_seed)
    for protocol in $("$harrow" targets --json | jq -r '.[] | select(.bundled).name' | due_today); do
        check_overload "$protocol"
        run hunt --target "$protocol:process=true" --seeds "$first..$((first + seeds - 1))" --no-shrink --json
        expect_same "no seed of $protocol fails" "$(jq -c '[.seeds_run, .seeds_failed]' out.txt)" "[$seeds,0]"
        unknown=$((unknown + $(missed_seeds))) all=$((all + seeds)) first=$((first + 30))
    done
    # That is one in ten for all eight protocols. The few runs of one night vary more.
    expect "at most $((4 + all / 20)) of $all runs are unknown or have an idle fault" [ $unknown -le $((4 + all / 20)) ]
}

hunt_planted_bug() {
    can "a hunt finds $bug" fuse || return 0
    shrink_into small.lua hunt --mutant "$bug" --set folder_sync=true --seeds 2..50 --no-report
    expect_status "a hunt finds $bug" 1
    run run small.lua --mutant "$bug" --no-report
    expect_status "and shrinks it" 1
}

expect_refused "process is true or false" 'must be true or false' run calm --target raft:process=yes
check_draw
can "harrow node in simulated time" 'local|programs' || finish
if [ "${1:-}" = hunt ]; then
    hunt_each_protocol
elif [ "${1:-}" = planted ]; then
    hunt_planted_bug
else
    check_runs
    if can "a new data folder" fuse; then check_data_folder; fi
fi
finish
