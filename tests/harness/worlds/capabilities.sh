#!/usr/bin/env bash
# Each row of the table of capabilities, with each kind of target, either works or is refused at the start.
#
# A suite runs one scenario for each row. Those that it runs must have a verdict, and their fault must take effect.
# `harrow run` must refuse those that it leaves out, with the table's message. supports() must agree with both.
#
#     capabilities.sh WORLD TARGET...
# Tier: ci sim raft program
# Tier: nightly sim epaxos process file services
# Tier: nightly real-time local raft epaxos process program file services
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../../program.bash"
world=$1

# Most targets have a leader after a second.
fault() { echo "every { after = 1, max = 0.01, duration = 0.7, times = 1, fault = $1 }"; }
once() { echo "nemesis = $(fault "$1")"; }

# The fields of a scenario that needs a capability. A second line may name one more row that it needs.
example() { # NAME OF THE ROW
    case $1 in
    'a node program') echo 'needs = "maelstrom", workload = maelstrom.echo { rate = 20 }, checks = { check "echo" }' ;;
    'ranges, revisions or leases')
        echo 'workload = generator { ordered = true, checks = { "kv" },' \
            'gen.stagger(0.05, function() return { f = "read", key = "k" } end) }'
        ;;
    'test commands') echo 'workload = tests {}' ;;
    'faults before the nodes are ready') echo "wait_for_ready = false, $(once 'process.pause(1), after = 0')" ;;
    'link faults') once 'partition.isolate(1)' ;;
    kills) once 'process.kill(1)' ;;
    pauses) once 'process.pause(1)' ;;
    'slow nodes') once 'process.slow(1)' ;;
    'clock faults') once 'clock.skew(1)' ;;
    'power losses') once 'disk.power_loss(1)' ;;
    'full, slow or failing disks') once 'disk.slow("all")' ;;
    'disk faults of some files') once 'disk.stall("all", { file = "*" })' ;;
    'delays of reads or writes alone') once 'disk.slow("all", { write = 0.01 })' ;;
    'disk faults') once 'disk.stall("all")' ;;
    'preemption of threads') once 'process.preempt("all", { calls_only = true })' ;;
    'membership changes') echo 'time = 4, nemesis = operator.replace { after = 0.1 }' ;;
    upkeep) once 'upkeep("rest", 1)' ;;
    'faults of name lookups') echo "settings = { $lookups }, $(once 'dns.fail {}')" ;;
    'names that vanish with their node') once 'process.kill(1, { drop_names = true })' ;;
    'new addresses') once 'process.move(1)' ;;
    twins) echo "time = 4, $(once 'process.twin(1, { clients = 1 }), duration = 2.5')" ;;
    'twins that lie') once 'process.twin(1, { clients = 1, lies = true })' && echo twins ;;
    'nodes that lie') once 'process.lie(1, { how = "repeated" })' ;;
    'link filters') once 'network.loss { p = 1, filter = "ip" }' ;;
    'faults of HTTP and TCP streams') once 'network.close_after { bytes = 10, clients = true }' ;;
    'corrupted messages') once 'network.corrupt { p = 0.5, checksums = "broken" }' ;;
    'faults aimed at messages') once "network.loss { p = 1, message = \"$message\" }" ;;
    'faults aimed at moments')
        echo "time = 3, nemesis = { $(fault 'process.kill(1)')," \
            "$(fault "process.pause(\"there\"), when = \"$moment\"") }"
        ;;
    'faults aimed at steps of I/O') once 'process.pause("there"), when = "after sync"' ;;
    'restarts with another build or other settings')
        echo "time = 6, nemesis = operator.upgrade { to = \"$setting\", after = 0.1, down = 0.1, pause = 0.1 }"
        ;;
    'restores into a new cluster')
        echo 'time = 5, workload = set { rate = 20 }, checks = { restored() },' \
            'nemesis = operator.restore { after = 1, age = 0.2, down = 0.1 }'
        ;;
    *) return 1 ;;
    esac
}

# Prints the name of each row and its name for supports(), with a tab between them. Routes are left out, because no
# scenario can need them: a target does, and tests/targets/kubernetes runs such targets in both worlds. The rows for
# operations, steps and isolation levels are tested in tests/harness/run/target_fit.sh.
rows() {
    sed -n '/^const struct capability capabilities\[\] = {$/,/^};$/p' "$tree/harness/worlds/capabilities.c" |
        sed -E '/CAPABILITY[_(](ROUTES|OPERATIONS|STEPS|SNAPSHOTS|SERIALIZABLE)/d' |
        sed -nE '/^    \{\},$/d; /^    \{/!d; s/^[^"]*"([^"]*)", (nullptr|"([^"]*)").*/\1\t\3/; p'
}

file_of() { echo "rows/${1//[^A-Za-z]/-}.lua"; }

# In a table, the last value of a field counts.
write_scenarios() {
    local name fields
    rm -rf rows && mkdir rows
    while IFS=$'\t' read -r name _; do
        fields=$(example "$name") || not_ok "the row '$name' has an example"
        echo "return { $nodes time = 2, min_ops = 1, client = { timeout = 0.5 },
          workload = register { clients = 3, rate = 10, keys = 1 }, ${fields%%$'\n'*} }" >"$(file_of "$name")"
    done < <(rows)
}

# Sets `offered` to the features for which supports() is true.
ask_supports() {
    echo "local offered = {}
      for feature in ('$(rows | cut -f2 | xargs)'):gmatch('%S+') do
        if supports(feature) then offered[#offered + 1] = feature end
      end
      error('offered: ' .. table.concat(offered, ' ') .. '.')" >ask.lua
    run run ask.lua "${options[@]}"
    offered=" $(sed -n 's/.*offered: \(.*\)\..*/\1/p' err.txt) "
}

check_refused() { # NAME, WHAT THE SUITE SAYS THAT IT NEEDS
    local file also
    file=$(file_of "$1") also=$(example "$1" | sed -n 2p)
    rm -rf refused
    run run "$file" "${options[@]}" --out refused
    if [[ $status -eq 254 && ($2 == "$1" || $2 == "$also") && $err == *"$file needs $2, which "*" lacks: "* ]] &&
        ! compgen -G 'refused/*/n1' >/dev/null; then
        ok "$world, $kind: refused at the start: $1"
    else
        not_ok "$world, $kind: refused at the start: $1" "the suite says that it needs $2"$'\n'"$(evidence)"
    fi
}

# Prints the scenarios of the suite that have a verdict, and whose faults took effect. In real time, a late machine may
# leave a check undecided.
working_scenarios() {
    jq -r --arg world "$world" '.scenarios[] | select(.error == null and .not_exercised == 0 and
        .valid + .invalid + (if $world == "local" then .unknown else 0 end) == 1 and
        all(.exercised[]; .name != "faults" or .seeds == 1)).scenario' suite.json
}

check_works() { # NAME
    local what="$world, $kind: works: $1" file
    file=$(file_of "$1")
    if grep -qx "$file" working.txt; then
        ok "$what"
    else
        not_ok "$what" "$(jq -c --arg file "$file" '.scenarios[] | select(.scenario == $file)' suite.json)"
    fi
}

check_target() {
    local name feature need is_supported options=(--target "$target" --world "$world")
    write_scenarios
    ask_supports
    run test rows "${options[@]}" --seeds 1..1 --jobs 1 --json
    mv out.txt suite.json
    mv err.txt suite.txt
    working_scenarios >working.txt

    while IFS=$'\t' read -r name feature; do
        need=$(sed -n "s|^left out $(file_of "$name"): it needs ||p" suite.txt)
        if [ -n "$need" ]; then check_refused "$name" "$need"; else check_works "$name"; fi
        [ -n "$feature" ] || continue
        [[ $offered == *" $feature "* ]] && is_supported=yes || is_supported=no
        expect_same "$world, $kind: supports() agrees: $feature" $is_supported \
            "$([ -z "$need" ] && echo yes || echo no)"
    done < <(rows)
}

expect "the table has rows" [ "$(rows | wc -l)" -gt 20 ]
cp "$here"/servers/*.lua "$tree"/tests/trust/toy/toy.{lua,py} .
for kind in "${@:2}"; do
    needs='local|programs|fuse|clocks' nodes='nodes = 3,' setting=bug=none lookups=
    message=append moment='a node recovered its log'
    case $kind in
    raft) target=raft setting=bin=default ;;
    epaxos) target=epaxos setting=bin=default message=preaccept ;;
    process) target=raft:process=true setting=bin=default ;;
    file) target=./complete.lua lookups='lookups = "yes"' ;;
    services) target=./services.lua lookups='lookups = "yes"' nodes= ;;
    program) target=./toy.py message=ack moment='it answers a client' ;;
    esac
    if [[ $target == ./* && ! -x /usr/bin/python3 ]]; then
        skip "$world, $kind: python3 is not installed"
    elif [[ $world == sim && $target == "$kind" ]] || can "$world, $kind" "$needs"; then
        check_target
    fi
done
finish
