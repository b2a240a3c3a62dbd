#!/usr/bin/env bash
# A long run needs little memory for each operation. If memory or disk space does not last, it says so early, and ends
# with a verdict and a report. HARROW names the program.
# Tier: check quick
# Tier: nightly rest
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

night=(--seed 1 --time 36000 --set rate=2000)

limited() { # OPTION KILOBYTES ARGUMENTS...
    # shellcheck disable=SC2016
    capture bash -c 'ulimit "$1" "$2" && exec "${@:3}"' bash "$1" "$2" "$harrow" "${@:3}"
}

# expect_early_end WHAT RESOURCE LIMIT: of the last run, with --json.
expect_early_end() {
    expect_said "$1 is foreseen" 2 "^warning: [0-9]+ MB of $2 are left \\($3\\); .* about [0-9]+ of the run's 36000 s"
    expect_says "and ends the run" "$(field why <out.txt)" \
        "^complete: ended at [0-9.]+ s of 36000 s, because $2 was running out: [0-9]+ MB were left \\($3\\)"
    expect_same "whose checks of safety are decided" valid \
        "$(jq -r '.checks[] | select(.name == "linearizable").verdict' out.txt)"
    expect_says "and which has a report" "$(field report <out.txt)" 'report.html$'
}

# Prints the operations of a run, and its peak of resident memory in bytes.
measure() {
    python3 -c '
import json, resource, subprocess, sys
result = json.loads(subprocess.run(sys.argv[1:], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout)
print(result["ops"]["ok"], resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1024)
' "$harrow" run "$@" --seed 1 --no-report --json
}

# expect_bytes_per_operation MOST SHORT LONG ARGUMENTS...: the difference of two runs leaves out what any run needs.
expect_bytes_per_operation() {
    local ops bytes more_ops more_bytes each
    read -r ops bytes < <(measure "${@:4}" --time "$2")
    read -r more_ops more_bytes < <(measure "${@:4}" --time "$3")
    each=$(((more_bytes - bytes) / (more_ops - ops)))
    if [ "$each" -le "$1" ]; then
        ok "$4 needs at most $1 bytes for an operation: $each"
    else
        not_ok "$4 needs at most $1 bytes for an operation" "$each"
    fi
}

if [ "${1:-quick}" = quick ]; then
    limited -d 135000 run leader-kill "${night[@]}" --json
    expect_early_end "a lack of memory" memory 'ulimit -d'
    expect_same_again "harrow check repeats its checks"

    short=(leader-kill --seed 1 --time 60 --no-report --json)
    run run "${short[@]}"
    hash=$(field trace_hash <out.txt)
    limited -v 400000 run "${short[@]}"
    expect_same "a run that fits is the same under a limit" "0 $hash" "$status $(field trace_hash <out.txt)"
    expect "and gets no forecast" test -z "$(grep 'are left' err.txt)"

    limited -d 65000 run leader-kill "${night[@]}" --no-report --json
    expect_says "a run that starts with less than its reserve still ends with a verdict" "$(field why <out.txt)" \
        '^complete: ended at [0-9.]+ s of 36000 s, because memory was running out'
    hash=$(field trace_hash <out.txt)
    limited -f 500000 replay last # the trace of all ten hours would fill the disk
    expect_says "a replay ends at the same point" "$out" "$hash"
    finish
fi

expect_bytes_per_operation 450 25 100 leader-kill --set rate=2000 --set segment_bytes=65536
expect_bytes_per_operation 450 400 1200 leader-isolation --set segment_bytes=65536 # its nemesis is a function

echo 'return { nodes = 3, time = 320, cluster = { segment_bytes = 65536 }, workload = register { rate = 100 },
  disk_faults = param("declared", false),
  nemesis = function(c) sleep(300) c:during(disk.power_loss("all"), 1) end }' >late.lua
run run late.lua --seed 1 --no-report --json --set declared=true
hash=$(field trace_hash <out.txt)
run run late.lua --seed 1 --no-report --json
expect_same "an undeclared power loss in a long run finds the removed files" "$hash" "$(field trace_hash <out.txt)"

expect_bytes_per_operation 2800 60 140 orchestrator --set segment_bytes=65536

limited -d 80000 run stale-reads --mutant raft/leader-reads-locally --no-invariants --seed 3 --set rate=60 --time 36000
expect_said "a violation before the early end stays invalid" 1 '^why +linearizable' \
    'complete +unknown +ended .*ulimit -d'

in_namespace=(unshare --mount)
[ "$(id -u)" -eq 0 ] || in_namespace+=(--map-root-user)
mkdir small
if "${in_namespace[@]}" mount -t tmpfs none small 2>/dev/null; then
    capture "${in_namespace[@]}" sh -c 'mount -t tmpfs -o size=60m none small && exec "$@"' sh \
        "$harrow" run leader-kill "${night[@]}" --out small --json
    expect_early_end "a lack of disk space" 'disk space' 'the file system of the run database'
else
    skip "a small disk: no namespaces here"
fi
finish
