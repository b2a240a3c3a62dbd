#!/usr/bin/env bash
# Every setting of a scenario, in both worlds and on both kinds of target: it has an effect, or the run says that it was
# not applied. A new setting fails this test until it has a row below.
#
#     settings.sh PLACE...    the numbers of the `places` below. Place 3 only combines the code of places 1 and 2
# Tier: ci 0
# Tier: nightly real-time includes-lower 0 1 2 3
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# A row has a setting, a value, one word for each of `places`, a pattern, and other fields without which nothing shows.
#   hash    the value changes the trace hash
#   seen    the output matches the pattern; in the simulator, it does not without the setting
#   argv    a node's command line has the pattern
#   shared  code that all worlds share applies it, so it is only tested that the run does not say otherwise
#   refused the run does not start
#   above   the code of the row above decides, so it is not tried again
#   -       not applied
redis=redis:appendfsync=always:reads=any # its writes go to the primary, but its reads to the node of the client
places=("raft sim" "raft local" "$redis sim" "$redis local")
rows='nodes|1|seen seen seen seen|"nodes": 1,
spares|2|seen seen refused refused|"spares": 2,
twins|1|seen seen seen seen|"spares": 1,
disk_faults|true|shared shared shared shared
name_faults|true|shared shared shared shared
time|0.5|seen seen seen seen|nothing was due after 0.5 s
settle|0.1|seen shared shared shared|"why": "recovers|time = 0.1
min_ops|99999|seen seen seen seen|at least 99999
stable|true|hash - - -
extra_reads|false|hash shared shared shared||checks = { linearizable() }
preconnect|false|hash shared hash shared||clients = 30
wait_for_ready|false|shared shared hash shared
early_stop|true|- - shared shared
cluster.reads|"log"|hash argv - -|--reads log
cluster.leader|1|hash shared - -
cluster.sync|0.1|seen seen seen seen|writes are slow
cluster.writeback|30|- shared shared shared
cluster.filesystem|"xfs"|- shared shared shared
cluster.folder_sync|true|- shared shared shared
cluster.processors|4|- - shared -
cluster.topology|"line"|- above above above
cluster.election_timeout|0.27|hash argv - -|--election-timeout 270
cluster.heartbeat|0.02|hash argv - -|--heartbeat 20
cluster.clock_drift_ppm|500000|hash argv - -|--clock-drift-ppm 500000|cluster.reads, cluster.heartbeat = "lease", 0.25
cluster.snapshot_entries|7|hash argv - -|--snapshot-entries 7
cluster.snapshot_bytes|64|shared argv - -|--snapshot-bytes 64
cluster.message_bytes|512|hash argv - -|--message-bytes 512|clients, rate = 200, 0
cluster.log_entries|256|hash - - -
cluster.segment_bytes|256|seen shared - -|wal-0*[1-9a-f].: write|nemesis=function(c)sleep(1) c:start(disk.full(1))end
cluster.store_sessions|1|seen - - -|has reached store_sessions
cluster.store_result_bytes|1|seen above above above|has reached store_result_bytes
cluster.store_leases|1|shared above above above
cluster.store_changes|1|shared above above above
cluster.store_change_bytes|1|shared above above above
cluster.store_answer_bytes|1|shared above above above
cluster.store_value_bytes|8|shared above above above
cluster.store_quota_bytes|1|seen above above above|has reached store_quota_bytes
cluster.costs|"measured"|hash - - -
cluster.message_cost|0.0001|hash above above above
cluster.byte_cost|0.000001|hash above above above
cluster.sync_cost|0.0001|hash above above above
cluster.read_cost|0.0001|hash above above above
cluster.write_cost|0.0001|hash above above above
cluster.apply_cost|0.0001|hash above above above
client.timeout|0.01|seen seen seen seen|"reason": "timeout|network.latency = 0.02
client.try_timeout|0.001|hash shared - -
client.pinned|true|seen seen seen seen|each client stays with its node|nemesis = kill_n2
client.late_after|0.2|shared shared shared shared
client.traceparent|true|- above shared above
network.latency|0.05|seen seen seen seen|writes are slow
network.jitter|0.4|seen seen seen seen|writes are slow|clients = 60
network.bandwidth|10000|seen seen seen seen|writes are slow|clients, rate, time = 20, 0, 4
network.regions|{ names = { "a" }, placement = { 1, 1, 1 }, rtt = { { 0.1 } } }|seen seen seen seen|writes are slow'
# The other fields of a scenario say what to do or to check, alike in every world. cluster/metrics.sh tests the last.
others='doc needs clients workload surge operations nemesis checks expect regression directory extends'
others+=' cluster client network settings metrics'

scenario() { # Lua statements that change the fields
    cat <<END
local nodes, time, settle, min_ops, stable, clients, rate = 3, 1.5, 1, 1, nil, 6, 200
local spares, twins, nemesis, extra_reads, preconnect, wait_for_ready, early_stop, disk_faults, name_faults, checks
local cluster, client, network = {}, {}, {}
local function kill_n2(c) sleep(0.8) c:during(process.kill(2), 0.2) end
$1
local function facts(history)
  local writes, quick, last, stays = 0, 0, 0, true
  for op in history:ops { final = false } do
    if op.f ~= "read" then writes, quick = writes + 1, quick + (op.completed - op.invoked < 0.05 and 1 or 0) end
    last = math.max(last, op.intended)
    if op.f == "read" then stays = stays and op.node == op.process % clients % nodes + 1 end
  end
  return true, (2 * quick <= writes and "writes are slow; " or "")
    .. (last < 0.5 and "nothing was due after 0.5 s; " or "") .. (stays and "each client stays with its node" or "")
end
return { nodes = nodes, time = time, settle = settle, min_ops = min_ops, stable = stable, cluster = cluster,
  spares = spares, client = client, network = network, workload = register { keys = 1, clients = clients, rate = rate },
  wait_for_ready = wait_for_ready, early_stop = early_stop, disk_faults = disk_faults, name_faults = name_faults,
  twins = twins,
  extra_reads = extra_reads, preconnect = preconnect, nemesis = nemesis, checks = checks or { check("facts", facts) } }
END
}

try() { # Lua statements, options...: in $target and $world
    scenario "$1" >s.lua
    run run s.lua --target "$target" --world "$world" --seed 1 --json --quiet --no-report "${@:2}"
}

check_rows_are_complete() {
    local table known=
    for table in '' cluster client network; do
        echo "return { workload = register {}, ${table:+$table = {} zzzzzzzzzzzz = 1 ${table:+\}} }" >s.lua
        run run s.lua
        known+=$(sed -n 's/.*the fields are: //p' <<<"$err" | tr -d , | tr ' ' '\n' | sed "s/^/${table:+$table.}/")$'\n'
    done
    expect_none "every field of a scenario has a row" \
        "$(diff <(grep . <<<"$known" | sort -u) <({ cut -d '|' -f 1 <<<"$rows" && tr ' ' '\n' <<<"$others"; } | sort))"
}

check_applied() { # name, value, word, pattern, other fields
    local what="$target, $world: $1 is applied" without=
    if [ "$world" = sim ] && [ "$3" != shared ]; then
        [ -n "$5" ] || without=$plain
        [ -z "$5" ] || { try "$5" && without=$out; }
    fi
    try "$5 $1 = $2"
    if grep -q "not applied.*\b${1#*.}\b" <<<"$out" || [ "$status" -gt 2 ]; then
        not_ok "$what" "$(evidence)"
    elif [ "$3" = hash ]; then
        expect "$what" [ "$(field trace_hash <<<"$out")" != "$(field trace_hash <<<"$without")" ]
    elif [ "$3" = seen ] && grep -Eq -- "$4" <<<"$without"; then
        not_ok "$what" "the pattern matches without the setting: $without"
    else
        expect_says "$what" "$out" "$([ "$3" = shared ] || echo "$4")"
    fi
}

check_not_applied() { # name, value
    local name=${1#*.}
    try "$1 = $2" --time 0.1
    expect_says "$target, $world: $1 is shown as not applied" "${out//$'\n'/}" \
        "\"settings\", *\"verdict\": \"valid\", *\"detail\": \"not applied: $name \\("
    [ "$name" != stable ] || return 0 # --set does not know it
    try '' --time 0.1 --set "$name=${2//\"/}"
    expect_says "$target, $world: --set $name is unknown" "${out//$'\n'/}" \
        "\"settings\", *\"verdict\": \"unknown\", *\"detail\": \"not applied, although [^:]*: $name \\("
}

# shellcheck disable=SC2317 # await calls it
find_node() { pgrep -af -- "--data $PWD/argv/.*n1/data" >argv.txt; }
check_arguments() { # Lua statements, patterns...
    local pattern
    scenario "$1" >argv.lua
    "$harrow" run argv.lua --world local --time 600 --no-report --out argv >/dev/null 2>&1 &
    await find_node || true
    kill "$!"
    wait "$!" || true
    for pattern in "${@:2}"; do expect_says "$target, $world: a node gets $pattern" "$(cat argv.txt)" "$pattern\b"; done
}

check_place() { # its number
    local target world name value words pattern fields statements='' patterns=() plain
    read -r target world <<<"${places[$1]}"
    mkdir "$1" && cd "$1"
    [ "$world" = local ] || { try '' && plain=$out; }
    while IFS='|' read -r name value words pattern fields; do
        read -ra words <<<"$words"
        if [[ "$name $world" =~ (sync|writeback|filesystem)\ local ]] && lacks fuse >/dev/null; then words[$1]=-; fi
        case ${words[$1]} in
        -) check_not_applied "$name" "$value" ;;
        above) ;;
        refused)
            try "$name = $value" && expect_says "$target, $world: $name is refused" "$out$err" "needs membership"
            ;;
        argv) statements+=" $name = $value" patterns+=("$pattern") ;;
        *) check_applied "$name" "$value" "${words[$1]}" "$pattern" "$fields" ;;
        esac
    done <<<"$rows"
    [ -z "$statements" ] || check_arguments "$statements" "${patterns[@]}"
    finish
}

# Settings that only some protocols or values lose.
check_special_cases() {
    local target world=sim wanted fields options pattern
    while IFS='|' read -r wanted target fields options pattern; do
        read -ra options <<<"$options"
        try "$fields" "${options[@]}"
        expect_says "$target with $fields ${options[*]}" "$status ${out//$'\n'/} ${err//$'\n'/}" \
            "^$wanted .*$pattern"
    done <<'END'
0|epaxos|cluster.reads = "lease"||"why": "[^"]*passed; not applied: reads \(the protocol
2|paxos||--set reads=lease|not applied, although.*: reads
0|paxos||--set reads=local --set nodes=1|"why": "[^"]*passed"
2|paxos||--set leader=2|leader \(the protocol has no leader
2|epaxos|cluster.reads = param("mode", "log")|--set mode=index|not applied, although.*: reads
0|epaxos|cluster.reads = "index" rate = param("load", 200)|--set load=100|not applied: reads
0|raft||--set snapshot_entries=16384|"why": "[^"]*passed"
2|raft||--set snapshot_entries=16385|snapshot_entries \(it can be at most 16384
2|raft|cluster.log_entries = 256|--set snapshot_entries=65|a quarter of log_entries
2|raft||--set latency=0|latency \(the simulator needs
2|raft|network.regions = { names = { "a" }, placement = { 1, 1, 1 }, rtt = { { 0.1 } } }|--set latency=1|regions
2|raft||--set time=3 --time 2|time \(--time replaces it
254|raft||--set rate=0.0001|rate must be at least 0.001
END
    echo 'return { time = 2, min_ops = 1, workload = register {},
      operations = { { at = 1, client = 1, f = "read", key = "k0" } } }' >s.lua
    run run s.lua --set rate=5 --no-report --seed 1
    expect_says "a rate does not change a list of operations, and the run says so" "$out" 'not applied: rate'
    target=raft
    try 'print(("x"):rep(2000)) for i = 1, 200 do print(i) end'
    expect_says "print says where it cuts" "$("$harrow" convert last 2>&1 | tr -d '\n')" \
        'x \[cut\].*further lines are not recorded'
    try 'time, rate = 6, 2000' --set snapshot_entries=2048
    local cut
    cut=$(field trace_hash <<<"$out")
    try 'time, rate = 6, 2000' --set snapshot_entries=3000
    expect "snapshot_entries above 2048 is not cut" [ "$(field trace_hash <<<"$out")" != "$cut" ]
}

jobs=()
[ $# -gt 0 ] || set -- "${!places[@]}"
for place; do
    needs='sim'
    [[ ${places[place]} != *local ]] || needs+='|local|network|libpcap'
    [[ ${places[place]} != redis* ]] || needs+='|local|redis'
    [[ ${places[place]} != redis*sim ]] || needs+='|programs'
    if can "settings of ${places[place]}" "$needs"; then
        (check_place "$place") >"$place.log" &
        jobs+=("$!")
    fi
done
check_rows_are_complete
check_special_cases
for job in "${jobs[@]}"; do wait "$job" || failures=$((failures + 1)); done
cat ./*.log
finish
