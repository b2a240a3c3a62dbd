#!/usr/bin/env bash
# Compares the speed and the peak memory of a program with those of a reference: the last release, another commit, or
# an existing program.
# `make bench-compare` runs it. The exit status is 1 for a loss of more than 5 %, and 254 if nothing could be compared.
#
#     packaging/compare-speed.sh PROGRAM [COMMIT | PROGRAM]
#
# The speed of a shared machine can drift by a factor of two within seconds. So both programs run at the same time on
# one core, where the kernel alternates them every few milliseconds, and each is charged its CPU time. The median of
# several rounds decides.
#
# Both programs hunt with the same seeds. If their numbers of events differ, they may have generated different
# scenarios. Both then run the reference's scenarios as a suite instead, and the table says so.
#
# Both also run the frozen scenarios on etcd. REAL_TARGETS can list other real systems, with absolute paths for files.
#
# These limits remain:
# - Such a suite does not measure the generation of scenarios.
# - `bench sim` and `bench check` bring their own inputs, so a change to those counts as a change of speed.
# - The programs share the core's caches, which costs a program more if it uses more memory.
set -euo pipefail
export LC_ALL=C
here=$(dirname "${BASH_SOURCE[0]}")

ratio_min=0.95
rounds=7 # odd, so that the median is one of them
seeds_per_round=30
check_row=five-values-50 # it needs the search for a linearization, and is short enough to repeat
long_run=(run leader-isolation --seed 41 --time 1800)

fail() { echo "compare-speed: $1" >&2 && exit 254; }

program_of() { # a program or a commit
    local commit
    if [ -f "$1" ] && [ -x "$1" ]; then
        realpath "$1"
    elif commit=$(git -C "$here" rev-parse --quiet --verify "$1^{commit}"); then
        echo "compare-speed: the reference is $1; building it takes some minutes the first time" >&2
        "$here/build-release.sh" "${commit:0:12}" optimized || fail "$1 does not build"
    else
        fail "$1 is neither a program nor a commit in git's history"
    fi
}

# Runs the program of one side, and writes SIDE.json, SIDE.txt and SIDE.time. An unknown verdict is normal for some
# generated scenarios, but a failure ends the work early, so its time would mean nothing.
run_side() { # old or new, arguments
    local status=0 TIMEFORMAT='%3U %3S'
    { time taskset -c "$core" "${programs[$1]}" "${@:2}" --json >"$1.json" 2>"$1.txt" || status=$?; } 2>"$1.time"
    [ $status -eq 0 ] || { [ $status -eq 2 ] && [ "$2" != bench ]; } ||
        fail "${programs[$1]} ${*:2} ended with status $status:"$'\n'"$(tail "$1.txt")"
}

run_both() { # arguments
    local old new status=0
    run_side old "$@" &
    old=$!
    run_side new "$@" &
    new=$!
    wait $old || status=$?
    wait $new || status=$?
    [ $status -eq 0 ] || exit $status
}

# Each of these prints the CPU time that one side needed for a unit of work.
process_cost() { awk '{print $1 + $2}' "$1.time"; }
check_cost() { jq ".figures[].$1" "$2.json"; }
# The JSON of the releases has only the sum for both scenarios, so this reads "NAME 47 schedules in 1.02 s (0.21 s ...".
sim_cost() { awk -v name="$1" '$1 == name && $3 == "schedules" {print substr($7, 2) / $2}' "$2.txt"; }

record() { # row, a command that prints the cost of a side
    awk -v row="$1" -v old="$("${@:2}" old)" -v new="$("${@:2}" new)" \
        'BEGIN {if (!(old + 0 > 0 && new + 0 > 0)) exit 1; print row "\t" old / new}' >>ratios ||
        fail "the output of the programs has no time for '$1'"
}

measure_sim() {
    run_both bench sim --for 2
    record "bench sim, link-flips" sim_cost link-flips
    record "bench sim, busy" sim_cost busy
}

measure_check() {
    run_both bench check $check_row
    record "bench check $check_row, reading" check_cost parse_ms
    record "bench check $check_row, checking" check_cost check_ms
}

measure_hunt() { # target, first seed, last seed
    local seed
    if [ ! -d "suite-$1" ]; then
        run_both hunt --target "$1" --seeds "$2..$3" -j 1
        if [ "$(jq .events old.json)" = "$(jq .events new.json)" ]; then
            record "hunt of $1" process_cost
            return
        fi
    fi
    rm -rf "suite-$1" && mkdir "suite-$1"
    for seed in $(seq "$2" "$3"); do
        "${programs[old]}" draw --target "$1" --seed "$seed" >"suite-$1/$seed.lua" || fail "cannot draw seed $seed"
    done
    run_both test "suite-$1" --target "$1" -j 1
    record "hunt of $1" process_cost
}

# Both programs run this tree's scenarios, so a reference needs no `bench frozen`.
measure_frozen() { # target, seed
    run_both test "$frozen" --target "$1" --seed "$2" -j 1
    record "frozen scenarios of $(basename "${1%%:*}" .lua)" process_cost
}

print_table() {
    printf '%-38s %6s  %s\n' "speed, divided by the reference's" median "lowest to highest of $rounds rounds"
    sort -t $'\t' -k 1,1 -k 2,2g ratios | awk -F '\t' -v rounds=$rounds -v least=$ratio_min '
        { ratios[++count] = $2 }
        count == rounds {
            median = ratios[(rounds + 1) / 2]
            note = median < least ? "  too slow" : ""
            printf "%-38s %6.3f  %.2f to %.2f%s\n", $1, median, ratios[1], ratios[rounds], note
            if (median < least) status = 1
            count = 0
        }
        END { exit status }'
}

peak_memory_kib() { # old or new
    python3 -c '
import resource, subprocess, sys
subprocess.run(sys.argv[1:], capture_output=True, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)
' "${programs[$1]}" "${long_run[@]}" --out "store-$1" || fail "${programs[$1]} ${long_run[*]} has failed"
}

# The peak hardly varies, so one run of each program is enough.
print_memory() {
    local old new
    old=$(peak_memory_kib old) && new=$(peak_memory_kib new) || exit
    awk -v old="$old" -v new="$new" -v least=$ratio_min -v run="${long_run[*]}" 'BEGIN {
        note = old / new < least ? "  too much" : ""
        printf "peak memory of %s: %d MiB; the reference needs %d%s\n", run, new / 1024, old / 1024, note
        exit note != ""
    }'
}

[ -x "${1:-}" ] || fail "usage: packaging/compare-speed.sh PROGRAM [COMMIT | PROGRAM]"
command -v jq >/dev/null || fail "jq is not installed; 'make deps' installs it"
declare -A programs
programs[new]=$(realpath "$1")
programs[old]=$(program_of "${2:-$(tail -n 1 "$here/releases" | cut -d ' ' -f 1)}")
core=$(taskset -cp $$ | grep -Eo '[0-9]+$') # the last one that this process may use

frozen=$(realpath "$here/../harness/cli/bench/frozen")
read -ra real_targets <<<"${REAL_TARGETS-etcd}"
if [ -z "${REAL_TARGETS+given}" ] && ! command -v etcd >/dev/null; then
    echo "compare-speed: etcd is not installed, so no real system is compared" >&2
    real_targets=()
fi

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
cd "$temporary"
for ((round = 1; round <= rounds; round++)); do
    echo "compare-speed: round $round of $rounds" >&2
    measure_sim
    measure_check
    for target in raft epaxos; do
        measure_hunt $target $(((round - 1) * seeds_per_round + 1)) $((round * seeds_per_round))
    done
    for target in "${real_targets[@]}"; do measure_frozen "$target" $round; done
done

for target in raft epaxos; do
    [ ! -d suite-$target ] || echo "The hunts of $target differ, so both programs ran the reference's scenarios."
done
loss=0
print_table || loss=1
print_memory || loss=1
[ $loss -eq 0 ]
