#!/usr/bin/env bash
# A command still prints every JSON key, at any depth, that 0.7.0 printed for it, unless CHANGELOG.md names it.
# tests/samples/json-keys-COMMIT.tar.gz has a list of keys for each case below. This command writes that file:
#
#     HARROW=$(packaging/build-release.sh COMMIT) tests/project/released_json.sh record COMMIT
#
# The lists belong to these exact commands, so add a case instead of changing one.
# Tier: ci
# Tier: nightly slow
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
mode=${1:-quick} commit=${2-}

# Prints "some PATH" for each key, and also "every PATH" if no item of the enclosing arrays lacks it. It leaves out
# objects whose keys are data, such as the causes of a hunt or the marks of percentiles.
list_keys() {
    jq -r 'def is_data: IN("causes", "unsupported", "at_least", "timeout", "too_few_clients");
        def list($path): (map(arrays[]) | select(length > 0) | list($path + "[]")),
            (map(objects) | (map(keys[]) | unique[]) as $key | "\($path).\($key)" as $inner |
                "some \($inner)", (select(all(has($key))) | "every \($inner)"),
                (map(.[$key]) | if $key | is_data then map(objects |= [.[]]) else . end | list($inner)));
        [.] | list("")' | sort
}

required_keys() { # a case
    local exempt='\.moments\.' # their names are messages
    case $1 in
    doctor) exempt='\[\]\.(program|fix)' ;;                          # these depend on what the machine has installed
    esac
    local gone='\.(cause|anomaly|warnings?|'"zoo"'|availability_window_ms)$' # as CHANGELOG.md says
    [[ $1 != show* ]] || gone+='|^[a-z]+ \.causes'
    sort -u released/*/"$1" | sed -E "/ $exempt/d; /$gone/d"
}
lost_keys() { list_keys | comm -13 - <(required_keys "$1"); } # a case; reads the JSON

keeps() { # a case, and the arguments of harrow
    run "${@:2}" --json
    if [ "$mode" != record ]; then
        expect_none "$1: harrow ${*:2} keeps its keys" "$(lost_keys "$1" <out.txt 2>&1)"
    elif [ "$status" -le 2 ] && is_json <out.txt; then
        list_keys <out.txt >"$commit/$1"
    else
        skip "$1: ${err%%$'\n'*}"
    fi
}

scenario() { # name, fields
    echo "return { nodes = 3, time = 4, min_ops = 1, workload = register { rate = 30 }, $2 }" >"$1.lua"
}
fault() { echo "nemesis = function(cluster) sleep(2) cluster:during($1, 1) end"; }

check_runs() {
    local name
    for name in calm failover no-failover invalid; do
        keeps "run-$name" run $name.lua --seed 1 --no-report
        keeps "show-$name" show last
        keeps "check-$name" check last
        keeps "latency-$name" report --latency last
    done
    keeps report report last
    keeps replay replay last
    keeps runs runs
    keeps explain explain last --for 1
    keeps shrink shrink last --runs 1 --no-report
    keeps run-failures run calm.lua --seed 1 --set keys=1 --set rate=300 --no-report
    keeps repeat run calm.lua --seed 1 --repeat 2 --no-report

    tar -xzf "$tree/tests/samples/recordings.tar.gz"
    keeps replay-node replay --node recordings/leader
}

check_searches() {
    local name
    for name in calm failover no-failover; do
        keeps "compare-$name" compare $name.lua --targets raft,epaxos --seeds 1..1
    done
    [ "$mode" = record ] || expect_same "a target without a failover keeps the keys of that metric" \
        '["max","median","min","operation","q1","q3","region"]' "$(jq -c '.targets[0].figures[] |
            select(.metric == "failover_median") | with_entries(select(.value == null)) | keys' out.txt)"
    keeps sweep compare failover.lua --targets raft,epaxos --seeds 1..1 --sweep nodes=3,5 --time 4
    keeps sweep-load compare calm.lua --targets raft --seeds 1..1 --sweep clients=1,2,4 --time 2
    for name in calm invalid; do
        keeps "hunt-$name" hunt $name.lua --seeds 1..1 --no-shrink --no-report
        keeps "test-$name" test $name.lua --seeds 1..1
    done
    keeps shard hunt calm.lua --seeds 1..2 --shard 1/2 --out shards
    keeps merge merge shards --out merged

    keeps baseline test no-failover.lua --seeds 1..8 --baseline baseline.json
    keeps regression test no-failover.lua --seeds 1..8 --baseline baseline.json --set sync=0.02 --out slower
    keeps latency-regression report --latency last --out slower
}

check_histories() {
    local value
    for value in 1 2; do
        printf '{"process": 0, "type": "%s", "f": "%s", "value": %s}\n' \
            invoke write 1 ok write 1 invoke read null ok read $value >reads-$value.jsonl
    done
    keeps history-valid check reads-1.jsonl --model register --order
    keeps history-invalid check reads-2.jsonl --model register
}

check_lists() {
    local name
    for name in scenarios targets mutants models; do keeps $name $name; done
    echo 'return {}' >incomplete.lua
    keeps target-check target check incomplete.lua
}

check_store() {
    local node
    reserve_ports 2
    local -x HARROW_NODES=127.0.0.1:${ports[1]}
    "$harrow" node --id 1 --peers "127.0.0.1:${ports[0]}" --clients "$HARROW_NODES" --data data 2>node.log &
    node=$!
    run kv put greeting hello --timeout 60
    keeps kv-status kv status --timeout 60
    keeps kv-members kv member list --timeout 60
    keeps kv-bench kv bench --clients 1 --seconds 1 --timeout 60
    kill "$node"
    wait "$node" || true
}

check_quick() {
    check_runs
    check_searches
    check_histories
    check_lists
}

check_slow() {
    check_store
    keeps doctor doctor
    keeps hunt-shrunk hunt invalid.lua --seeds 1..1
    keeps bench bench sim --for 1
    keeps tradeoffs tradeoffs --targets raft,vr --seeds 1..1
}

scenario calm ''
scenario failover "$(fault 'process.kill("leader")')"
scenario no-failover "$(fault 'process.kill("follower")')"
scenario invalid "$(fault 'process.kill("leader")'), checks = { check('never', function() return false end) }"

if [ "$mode" = record ]; then
    mkdir "$commit"
    check_quick
    check_slow
    tar -czf "$tree/tests/samples/json-keys-$commit.tar.gz" --sort=name --owner=0 --group=0 --numeric-owner "$commit"
    finish
fi

mkdir -p released/planted
tar -xzf "$tree/tests/samples/json-keys-d9414cfa.tar.gz" -C released

list_keys <<<'{"a": [{"b": 1}, {"b": 2}]}' >released/planted/example
expect_found "a key that one item has lost is found" '^every \.a\[\]\.b$' \
    "$(lost_keys example <<<'{"a": [{"b": 1}, {}]}')"
expect_none "a key may be null, or new" "$(lost_keys example <<<'{"a": [{"b": null, "c": 1}]}')"

if [ "$mode" = slow ]; then check_slow; else check_quick; fi
finish
