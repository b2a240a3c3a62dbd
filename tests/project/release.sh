#!/usr/bin/env bash
# Versions and builds (docs/reference/releases.md), the source archive, and files of earlier releases that
# test_samples.c does not open.
# Tier: ci real-time
# shellcheck disable=SC2317 source=tests/program.bash
source_tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$source_tree/tests/program.bash"

unpack() { tar -xzf "$source_tree/tests/samples/$1.tar.gz"; }
run_of() { "$harrow" runs --scenario "$1" | awk 'NR == 2 {print $1}'; }

check_version() {
    local version major minor patch
    version=$("$harrow" --version | cut -d ' ' -f 2)
    expect_none "the version is not that of an earlier release" \
        "$(awk -v version="$version" '$2 == version' "$source_tree/packaging/releases")"
    IFS=. read -r major minor patch <<<"$version"
    printf '%s\n' "#if HARROW_CHECK_VERSION_NUMBER == $((major * 10000 + minor * 100 + patch))" \
        HARROW_CHECK_VERSION '#endif' >version.c
    expect_same "the library has the same version, as a string and as a number for #if" "$version" \
        "$(cc -E -P -imacros "$source_tree/checkers/harrow-check.h" version.c | tr -d '" \n')"
    run run calm --seed 1 --time 1 --no-report
    run show last --json
    expect_says "a run names its build" "$out" "\"build\": \"$version \(.*commit.*, sources [0-9a-f]{12}\)\""
    run replay last
    expect_none "a replay by the same build names no other" "$(grep -E '^(build|stored) ' out.txt || true)"
}

# A small tree with the scripts of the real one.
check_sources() (
    local first commit archive=$PWD/out/harrow-1.tar.gz
    commit_all() { git add . && git -c user.name=n -c user.email=n@localhost -c commit.gpgsign=false commit -qm m; }
    mkdir -p tree/{base,checkers,harness,history,nemesis,packaging,reports,scenarios,targets}
    cp "$source_tree/base/build.sh" tree/base
    cp "$source_tree/packaging/dist.sh" tree/packaging
    cd tree
    touch Makefile {checkers,harness,history,nemesis,reports,scenarios,targets}/a.c
    expect_says "a copy without history says so" "$(base/build.sh)" '^unknown commit, sources [0-9a-f]{12}$'

    echo 'gitdir: /nowhere' >.git
    packaging/dist.sh 1 ../out >/dev/null 2>&1 || true
    expect_says "a .git file that points nowhere does not spoil the archive" "$(tar -tf "$archive")" 'targets/a.c'
    expect_none "and is not in it" "$(tar -tf "$archive" | grep -F .git || true)"
    rm .git

    git init -q . 2>/dev/null && commit_all
    first=$(base/build.sh) commit=$(git rev-parse --short=7 HEAD)
    expect_says "a checkout names its commit" "$first" "^commit $commit, "
    packaging/dist.sh 1 ../out >/dev/null
    echo 'int a;' >targets/a.c
    expect_says "a changed checkout says so" "$(base/build.sh)" "^commit $commit with changes, "
    expect_none "and has another hash" "$(base/build.sh | grep -F "${first#*,}" || true)"

    echo /harrow-1 >.gitignore && commit_all
    tar -xzf "$archive"
    cd harrow-1
    expect_says "the archive is the same build, also inside another repository" "$(base/build.sh)" "^$first$"
    packaging/dist.sh 2 ../../out >/dev/null
    expect_says "and so is an archive of it" "$(tar -xOf ../../out/harrow-2.tar.gz harrow-2/base/origin)" "^$first$"
    echo 'int b;' >targets/a.c
    expect_says "a changed archive says so" "$(base/build.sh)" "^commit $commit with changes, "
    finish
)

# The stored hashes are changed, so that the replays differ whatever this build makes of the seeds.
check_replays() {
    rm -r store
    unpack store-3
    sqlite3 store/harrow.db "UPDATE runs SET trace_hash = 1,
        options_json = json_set(options_json, '$.time_ns', 60000000000)"
    local failing
    failing=$(run_of stale-reads)
    run replay "$failing"
    expect_status "the replay of another build's run exits with its verdict" 1
    expect_says "it names both builds" "$out" '^build +the stored run is from harrow 0\.1\.0 .*; this is .*sources'
    expect_says "and the check that fails again" "$out" '^check +linearizable failed in the stored run, and fails again'
    run explain "$failing"
    expect_says "explain names the build, too" "$out" '^build +the stored run is from harrow 0\.1\.0'
    run replay --node store/leader-kill-*/n1/recording-1
    expect_says "and so does the replay of a node" "$out" '^build +the stored run is from harrow 0\.1\.0'
    unpack differing
    run replay --node differing
    expect_status "a node that differs from its recording is invalid" 1
    mv differing store/leader-kill-*/n1
    run replay --node store/leader-kill-*/n1/differing
    expect_status "but unknown if another build recorded it" 2

    sqlite3 store/harrow.db "UPDATE runs SET mutant = '',
        options_json = json_set(options_json, '$.build', '0.1.5 (commit 1234567)')"
    run replay "$failing"
    expect_status "a failure that is gone gives status 0" 0
    expect_says "a stored build is named" "$out" '^build +the stored run is from harrow 0\.1\.5 \(commit 1234567\);'
    expect_says "and the check that passes now" "$out" '^check +linearizable failed in the stored run, but is valid now'
}

check_changed_program() {
    can "the replay of a changed program" programs || return 0
    printf '#!/bin/sh\nexec sleep 1000\n' >server
    chmod +x server
    echo 'return { doc = "sleeps", node = function(cluster) return { argv = { "'"$PWD"'/server" } } end,
        ready = function() return true end, open = function() return {} end,
        operations = { read = function() return ok(nil) end } }' >sleeper.lua
    echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { mix = { read = 1 } } }' >reads.lua
    run run reads.lua --target ./sleeper.lua --seed 1 --no-report
    sqlite3 store/harrow.db 'UPDATE runs SET trace_hash = 1'
    echo '# another version' >>server
    run replay last
    expect_status "the replay of a changed program exits with its verdict" 0
    expect_says "and says why it differs" "$out" 'because the program of the target has changed'
}

check_baseline() { # sample, its median of latency_p50, pattern of its row in a latency report, its model if any
    unpack "$1"
    cp speed/baseline.json before.json
    run test speed --baseline speed/baseline.json
    expect_says "$1: an old baseline passes equal figures" "$status ${out//$'\n'/ }" '^0 .*compared 1 of its 1 test'
    if [ "${4:-0}" -lt 5 ]; then
        expect_says "$1: it names what has been corrected since" "$out" 'Not compared.*: p99, availability'
    elif [ "$4" -lt 7 ]; then
        expect_says "$1: only its availability has been corrected since" "$out" \
            'Not compared.*: availability, the fraction within the deadline;'
    else
        expect_none "$1: all its metrics are compared" "$(grep 'Not compared' out.txt || true)"
    fi
    run test speed --baseline speed/baseline.json --set latency_ms=10
    expect_says "$1: and finds a regression" "$status ${out//$'\n'/ }" "^1 .*whole run +p50, ms +$2 "
    if grep -qx "#define FIGURES_MODEL ${4:-none}" "$source_tree/history/figures/figures.h"; then
        expect_none "$1: it is from this model" "$(grep 'another model' out.txt || true)"
    else
        expect_says "$1: it is from another model" "${out//$'\n'/ }" \
            'from another model.*record it again.*--update-baseline'
    fi
    eval "run $(sed -n 's/^ *harrow \(report .*\)/\1/p' out.txt)"
    expect_says "$1: a typical run is shown beside its medians" "$out" "^  baseline +$3"
    run report --latency last --json
    expect_same "$1: a metric without a value is null in the run and in the baseline" '[true,null,true,null]' \
        "$(jq -c '.latency[0] | [(., .baseline).figures | has("failover_median"), .failover_median]' out.txt)"
    expect "$1: it is unchanged" cmp -s speed/baseline.json before.json
}

check_twins_and_metrics() {
    rm -rf store
    unpack store-9b8cdcd1
    run report "$(run_of twins-valid)"
    expect "the report of an old run has its twin" grep -q 'n1 for n2 n4' store/twins-valid-*/report.html
    expect "and the conflicting messages" grep -q 'n1 sent conflicting messages' store/twins-valid-*/report.html
    run replay "$(run_of twins-invalid)"
    expect_said "an old run with a twin replays" 1 'linearizable +invalid'

    run report "$(run_of metrics-valid)"
    expect_same "the report of an old run plots the metrics of its nodes" '[[1,31,2],[2,21,2],[3,31,2]]' "$(
        grep -oz 'id="timeline-data"[^>]*>[^<]*' store/metrics-valid-*/report.html | tr -d '\0' | sed '1s/[^>]*>//' |
            jq -c '.metrics[].lines | map([.node, ([.points[][1] | numbers] | length, max)])'
    )"
}

check_lies() {
    rm -rf store
    unpack store-3291240f
    run check store/lies-invalid-*/history.jsonl
    expect_said "an old export gets the verdict of its run" 1 'as in the run' 'k0 is not linearizable'
    run show "$(run_of lies-invalid)" --json
    expect_json "a run that has only the wording of its cause gets the id" 0 '.cause_ids == ["linearizable/stale-read"]'
    run report "$(run_of lies-valid)"
    expect "the report of an old run has its lie" grep -qF 'lie (plus_one digest in prepare)' store/lies-valid-*/*.html
    expect "and the true message" grep -qF 'digest is 5891320741274880426, not 5891320741274880425' \
        store/lies-valid-*/report.html
    run replay "$(run_of lies-invalid)"
    expect_said "an old run with a lie replays" 1 'linearizable +invalid'
}

check_regression_test() {
    local written='.scenarios[0].regression |
        [.cause_id, .failed, .tried, .seeds] == ["linearizable/stale-read", 63, 3840, 560]'
    unpack regression-3291240f
    expect "a regression test of 0.6.0 has the wording of its cause" \
        grep -q 'cause = "linearizable: a read returned an old value"' regression/stale-read.lua
    run test regression --json
    expect_json "it gets the id, and passes without its bug" 0 "$written and .failed_now == 0"
    run test regression --mutant raft/leader-reads-locally --no-invariants --json
    expect_json "and recognizes its cause" 1 "$written and .failed_now > 0"
}

check_regression_tests_with_ids() {
    rates() { jq -r '.scenarios[0].regression | "\(.failed) \(.failed_now) \(.seeds) \(.other_causes)"' out.txt; }
    unpack regression-d9414cfa
    run test regression/local-read.lua --json
    expect_same "a regression test with an id passes without its bug" '0 60 0 7 {}' "$status $(rates)"
    run test regression/local-read.lua --mutant raft/leader-reads-locally --json
    expect_same "and recognizes its cause by that id" '1 60 7 7 {}' "$status $(rates)"
    run test regression/weak.lua
    expect_status "an old weak test fails with its bug" 1
    run test regression/weak.lua --set limit=0
    expect_status "and is unknown without it" 2
}

shard=shards/shard-1-of-2

check_shard_run() { # run, trace hash, text of its explanation, pattern for its replay
    run show "$1" --out $shard
    expect_says "$1: a shard's run is shown" "$out" "events, trace hash $2$"
    run convert "$shard/$1" --output exported.jsonl
    expect "$1: it exports its whole history" cmp -s exported.jsonl "$shard/$1/history.jsonl"
    run report "$1" --out $shard
    expect "$1: its report has the stored explanation" grep -qF "$3" "$shard/$1/report.html"
    run replay "$shard/$1"
    expect_says "$1: it replays" "$status ${out//$'\n'/ }" "$4"
}

check_shard() { # sample, pattern of its build, its runs
    rm -rf shards shards-before
    unpack "$1"
    cp -r shards shards-before
    expect_refused "$1: another build does not merge it" "from harrow $2.*merge them with their own build" merge shards
    expect_refused "$1: nor resume it" "harrow $2; resume it with that build" hunt stale-reads --seeds 1..8 --time 5 \
        --set rate=60 --mutant raft/leader-reads-locally --no-invariants --keep-going --shard 1/2 --out shards
    expect "$1: and it is unchanged" diff -r shards shards-before

    run runs --out $shard
    expect_same "$1: it lists its runs" "$(awk 'NR > 1 {print $1, $2, $4, $5, $6}' out.txt | xargs)" "$3"
}

check_shard_index() { # the run that the hunt found, its failure
    run index --out $shard
    expect_says "$1: the index has the result of its hunt" "$(cat $shard/index.html)" \
        ">invalid<.*$1/report.html.*$2.*hunt, 4 seeds"
}

check_shard_of_format_1() {
    local found=stale-reads-20261226-212954-c6c9 shrunk=shrunk-20261226-212957-25d3
    check_shard shard '0\.2\.0 \(commit 537e766, sources 7f1ab31cdfea\)' \
        "$shrunk invalid 9362 3 2 $found invalid 1 54 2"
    # Corrections of the simulator have changed what the seed draws. The shrunk scenario depends less on that.
    check_shard_run $found cd3a87c21a82532c 'its answer reflects index 22, but n1 had committed index 25' \
        'another run, because the build of harrow has changed .*linearizable failed in the stored run'
    check_shard_run $shrunk 74d690dfc669ee64 'its answer reflects index 1, but n3 had committed index 4' \
        '^1 .*linearizable failed .*, and fails again'
    check_shard_index $found 'read by process 168 returned 46'
}

check_shard_of_format_2() {
    local found=stale-reads-20261229-235449-891a shrunk=shrunk-20261229-235453-7478
    check_shard shard-2 '0\.3\.0 \(commit 8bd299f, sources 6751d3e76bf1\)' \
        "$shrunk invalid 6333 3 2 $found invalid 3 56 3"
    check_shard_run $found 22947a53cbeb1fa3 'answer reflects index 21, but n1 had committed index 24 at 2.5497 s' \
        'another run, because the build of harrow has changed .*linearizable failed in the stored run'
    check_shard_run $shrunk d4a513d488984f75 'answer reflects index 1, but n2 had committed index 4 at 1.1559 s' \
        '^1 .*linearizable: key k0'
    check_shard_index $found 'read by client 158 returned 47'
}

values() { for key in a1 a2 b gone free; do "$harrow" kv get $key --timeout 60 2>/dev/null || echo -; done | xargs; }

check_leases() { # protocol
    local first second revoked node
    read -r first second revoked <"leases/$1.ids"
    "$harrow" node --id 1 --peers "127.0.0.1:${ports[0]}" --clients "$HARROW_NODES" --protocol "$1" \
        --data "leases/$1" 2>node.log &
    node=$!
    expect_says "$1: an old snapshot has the keys of its leases" "$(values)" '^x y z - v$'
    run kv lease revoke "$revoked" --timeout 60
    expect_status "$1: a revoked lease stays revoked" 1
    run kv lease revoke "$first" --timeout 60
    expect_says "$1: each lease still owns its keys" "$(values)" '^- - z - v$'
    run kv lease list --timeout 60
    expect_says "$1: and the other one lives on" "$out" "^$second$"
    kill "$node"
    wait "$node" || true
}

# A node that has joined can listen only on its stored address. If another copy of this test has that address, the node
# exits, and the caller tries again.
start_member() { # protocol, number
    local address=--listen
    [ "$2" != 1 ] || address=--peers
    if ! kill -0 "${members[$2]:-none}"; then
        "$harrow" node --id "$2" "$address" "127.0.75.$2:7537" --protocol "$1" --data "members/$1/n$2" 2>"$1-$2.log" &
        members[$2]=$!
    fi
    grep -q '"event_type":"role"' "$1-$2.log"
}

check_members() { # protocol, the incarnation of n2
    local n members=()
    local -x HARROW_NODES=127.0.75.1:7538,127.0.75.2:7538
    kv() { "$harrow" kv "$@" --timeout 60 2>&1 || true; }
    for n in 1 2 3; do await start_member "$1" $n || not_ok "$1: n$n starts" "$(cat "$1-$n.log")"; done
    expect_says "$1: a founder and a node that joined have their data" \
        "$(for key in greeting old counter list; do kv get $key; done | tr -cs '[:alnum:]' ' ')" \
        "^hello 2 35 $(seq -s ' ' 30) $"
    expect_says "$1: and their members" "$(kv member list | awk 'NR > 1 {print $1, $2, $3, $5}' | xargs)" \
        "^n1 voter 127.0.75.1:7537 0 n2 voter 127.0.75.2:7537 $2$"
    expect_says "$1: a removed node stays removed" "$(kv status --nodes 127.0.75.3:7538)" '^n3 .*removed from'
    for n in 3 2 1; do
        kill "${members[n]}" || true
        wait "${members[n]}" || true
    done
}

# The write needs a quorum that agrees on the old log.
check_cluster() { # protocol, nodes
    local n peers clients nodes=()
    peers=$(addresses "${ports[@]:0:$2}") clients=$(addresses "${ports[@]:$2:$2}")
    kv() { "$harrow" kv "$@" --nodes "$clients" --timeout 60 2>&1 || true; }
    for n in $(seq "$2"); do
        "$harrow" node --id "$n" --peers "$peers" --clients "$clients" --protocol "$1" --data "clusters/$1/n$n" \
            --snapshot-entries 20 2>"$1-$n.log" &
        nodes+=($!)
    done
    kv add counter 7 >/dev/null
    expect_says "$1: a cluster of $release has its data, and accepts a write" \
        "$(for key in greeting old counter list; do kv get $key; done | tr -cs '[:alnum:]' ' ')" \
        "^hello 2 42 $(seq -s ' ' 30) $"
    kill "${nodes[@]}" || true
    for n in $(seq "$2"); do
        wait "${nodes[n - 1]}" || not_ok "$1: n$n runs until it is stopped" "$(tail "$1-$n.log")"
    done
}

# The file `identity` has the node's own options, and the ids of its peers' directories.
check_identity() {
    local peers clients first
    peers=$(addresses "${ports[@]:0:3}") clients=$(addresses "${ports[@]:3:3}")
    local node=(timeout 60 "$harrow" node --peers "$peers" --clients "$clients")
    capture "${node[@]}" --id 1 --data clusters/raft/n1 --cluster another
    expect_status "an old directory refuses another cluster's name" 2

    "${node[@]}" --id 1 --data clusters/raft/n1 2>node.log &
    first=$!
    capture "${node[@]}" --id 2 --data empty
    expect_status "and knows that a peer had another directory" 2
    kill "$first"
    wait "$first" || true
}

check_actions() {
    expect_same "the action, the workflow and the guide use the same versions of GitHub's actions" \
        'cache@v6 checkout@v7 upload-artifact@v7' "$(
            cd "$source_tree"
            grep -Eho 'uses: actions/[^ ]+' -r action.yml .github docs/guides/ci.md |
                sed -E 's,uses: actions/|/restore|/save,,g' | sort -u | xargs
        )"
}

check_addresses() {
    expect_none "no package file has an invented address" \
        "$(cd "$source_tree" && grep -rE 'example\.(com|net|org)' packaging action.yml checkers/*.pc.in || true)"
}

check_version
check_addresses
if command -v git >/dev/null; then
    check_sources || failures=$((failures + 1))
else
    skip "builds of a checkout and of the source archive: git is not installed"
fi
if command -v sqlite3 >/dev/null; then
    check_replays
    check_changed_program
else
    skip "replays of other builds: sqlite3 is not installed"
fi
check_baseline baseline '4\.35' '4\.3.* - +-$'
check_baseline baseline-3 '4\.26' '4\.2.* - +-$'
check_baseline baseline-model-4 '4\.27' '4\.27 +5\.30 +8\.38 .* 225 +0' 4
check_baseline baseline-model-5 '4\.27' '4\.26 +5\.29 +5\.88 .* 228 +0' 5
check_baseline baseline-model-6 '4\.27' '4\.26 +5\.29 +5\.88 .* 228 +0' 6
check_baseline baseline-model-7 '4\.27' '4\.26 +5\.29 +5\.88 .* 228 +0' 7
check_twins_and_metrics
check_lies
check_regression_test
check_regression_tests_with_ids
check_shard_of_format_1
check_shard_of_format_2
unpack members
check_members raft 41961543
check_members multipaxos 2153196022
unpack leases
reserve_ports 2
export HARROW_NODES=127.0.0.1:${ports[1]}
for protocol in raft multipaxos paxos; do check_leases $protocol; done
reserve_ports 8
for release in 3291240f d9414cfa; do
    rm -rf clusters
    unpack clusters-$release
    [ $release = 3291240f ] || check_identity
    for protocol in raft multipaxos paxos epaxos vr zab chain; do check_cluster $protocol 3; done
    check_cluster pbft 4
done
check_actions
finish
