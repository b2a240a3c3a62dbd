#!/usr/bin/env bash
# Checking an export gives the verdict that the run gave its history: for every built-in workload and every format, with
# and without a planted bug. Each seed stands for one workload and one bug, so consecutive seeds try all pairs.
#
#     exports.sh [FIRST LAST]    the seeds
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

[ $# -gt 0 ] || set -- "$(first_seed)" "$(last_seed 320)"
mapfile -t workloads < <(grep -rhoP '\| @function \K[\w.]+(?=\(options\?\) -> Workload)' "$tree/harness" |
    grep -vx tests | sort) # test commands have no model
workloads+=('lock { fencing = false }' 'transactions { lists = false }')
mapfile -t formats < <("$harrow" convert --help | grep -oP '^ +--to \K\S+' | tr '|' '\n')
expect "there are workloads and formats" [ ${#workloads[@]} -gt 25 -a ${#formats[@]} -gt 1 ]
models=$("$harrow" models --json | jq -r '["linearizable", .[].name] | join("|")')
declare -A status_of=([valid]=0 [invalid]=1 [unknown]=2) count=([valid]=0 [invalid]=0 [unknown]=0)

# The last fault outlasts the workload, which causes last calls and leaves operations open.
faults='c:during(partition.isolate(1), 1.5) c:during(process.kill(2), 0.5) sleep(1.5) c:during(process.pause("all"), 1)'
# Only n1 and n2 have the acknowledged writes. Then n1 stops, and n2 loses its disk.
amnesia='c:during(partition.isolate(3), 1.5) c:start(process.pause(1)) c:during(disk.wipe(2), 0.1) sleep(2)'
mutants=(store/half-transaction store/comparison-lags store/range-lags)

run_scenario() { # nodes, nemesis, arguments...
    cat >s.lua <<END
return { nodes = $1, time = 4.5, min_ops = 1, client = { timeout = 0.4, pinned = true }, workload = $workload,
  nemesis = function(c) sleep(0.5) $2 end }
END
    run run s.lua --seed "$seed" --no-invariants "${@:3}"
}

run_on_raft() { # variant
    case $1 in
    1) bug=amnesia && run_scenario 3 "$amnesia" ;;
    3) bug="stale reads" && run_scenario 3 "$faults" --target raft:reads=local ;;
    5 | 7 | 9) bug=${mutants[($1 - 5) / 2]} && run_scenario 3 "$faults" --mutant "$bug" ;;
    *) bug='' && run_scenario 3 "$faults" ;;
    esac
}

run_on_node_program() { # variant
    local name=${workload#maelstrom.}
    name=${name%% *} bug=
    (($1 % 2 == 0)) || case $name in
    echo) bug=wrong-echo ;;
    unique_ids) bug=duplicate-id ;;
    *counter) bug=lost-update ;;
    txn_*) bug=local-txn ;;
    kafka) bug=skipped-message ;;
    *) bug=lost-broadcast ;;
    esac
    run_scenario 2 "$faults" --target "$tree/tests/maelstrom/node.py:workload=${name//_/-}${bug:+:bug=$bug}"
}

check_exports() { # what
    local verdict format
    verdict=$(grep -oP "^  ($models) +\K(invalid|unknown|valid)" out.txt | sort | sed -n 1p) || true # the worst
    expect "$1: the run has a check of its history" [ -n "$verdict" ]
    [ -n "$bug" ] || expect "$1: the run is correct" [ "$verdict" != invalid ]
    [ -n "$verdict" ] || return 0
    ((++count[$verdict]))

    cp store/*/history.jsonl exported
    run check exported --no-explain
    expect_status "$1: history.jsonl is $verdict" "${status_of[$verdict]}"
    for format in "${formats[@]}"; do
        run convert last --to "$format" -o exported
        run check exported --no-explain
        expect_status "$1: so is the export as $format" "${status_of[$verdict]}"
    done
    [ -z "$bug" ] || return 0
    grep -v '"f":"model"' store/*/history.jsonl >exported
    run check exported --no-explain
    expect "$1: without its models, history.jsonl is not invalid" [ "$status" -eq 0 -o "$status" -eq 2 ]
}

has_programs=true
can "the exports of Maelstrom's workloads" 'local|programs' || has_programs=false
PATH=/usr/bin:$PATH # the launcher of a version manager takes longer than a whole run
for seed in $(seq "$1" "$2"); do
    workload=${workloads[seed % ${#workloads[@]}]}
    variant=$(((seed % ${#workloads[@]} + seed / ${#workloads[@]}) % 10)) # even ones have no bug
    [[ $workload == *'}' ]] || workload+=' {}'
    rm -rf store
    if [[ $workload != maelstrom.* ]]; then
        run_on_raft "$variant"
    elif $has_programs; then
        run_on_node_program "$variant"
    else
        continue
    fi
    check_exports "$workload, bug ${bug:-none}, seed $seed"
done
(($2 - $1 < 14)) || expect "both verdicts occur" [ "${count[valid]}" -ge 3 -a "${count[invalid]}" -ge 3 ]

tar -xzf "$tree/tests/samples/exports-9b8cdcd1.tar.gz"
for folder in exports/*/; do
    verdict=$(basename "$folder" | sed 's/.*-//')
    run check "$folder/history.jsonl"
    expect_status "0.5.0: $folder" "${status_of[$verdict]}"
    run convert "$folder/history.jsonl" --to edn -o export.edn
    run convert export.edn -o exported
    run check exported
    expect_status "0.5.0: $folder, converted twice" "${status_of[$verdict]}"
done
for file in exports/counter.*; do
    run check "$file"
    expect_status "0.5.0: $file" 0
    run check "$file" --model counter
    expect_status "0.5.0: $file with --model" 0
done
run check exports/counter.jsonl --field total=result
expect_said "the user may still declare totals" 1 'an increment of . by client'
run check exports/set-invalid/history.jsonl --model set-full
expect_status "--model replaces the models of the run" 0
run check exports/isolation-valid/history.jsonl
expect_said "the output names the models" 0 'model list-append \(read-committed\), as in the run'
sed -i '/"f":"role"/d' exports/set-invalid/history.jsonl
run check exports/set-invalid/history.jsonl
expect_says "the facts of another history are not used" "$out" 'the models of the run are not known'
finish
