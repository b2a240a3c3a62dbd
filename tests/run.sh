#!/usr/bin/env bash
# Builds and runs harrow's checks: a line per program with its time and the processor time that it took, the tail of the
# log of what fails, and a closing line "N passed, N failed, N skipped" that counts test cases (each in every variant it
# runs in). Status 0: none failed.
#
#     tests/run.sh check | check-all | unit | local | valgrind | fuzz | lint
#
# `check` is for every commit: all unit tests, the sanitizers, one trace hash on gcc and clang, the linters, the shell
# tests, and runs on real processes. `check-all` adds valgrind, the remaining compilers and all that takes long.
#
# A program reports cases in TAP, "ok ..." and "not ok ..." (cmocka does so when asked), or says "skip ..."; one that
# reports none is one case, judged by its status. Settings: HARROW_MAKE, HARROW_JOBS, FUZZ_SECONDS, HARROW_TEST_TIMEOUT
# (seconds for one program), HARROW_ALLOWED_SKIPS (a file such as .ci/allowed-skips; a skip that it lacks then fails).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

part=${1:-check}
jobs=${HARROW_JOBS:-$(nproc)}
fuzz_seconds=${FUZZ_SECONDS:-}
timeout_s=${HARROW_TEST_TIMEOUT:-2400} # several times what the slowest takes
lanes=none  # process ids of the shells of start_lane, one a line
priority=() # a command that lowers the priority of what only computes; these programs do more:
real_time='kv machine node test_abuse test_filesystem test_ground_truth test_liar'
real_time+=' test_durability blame inside confinement surroundings network doctor release settings test_node_limits'
real_time+=' operators test_namespaces test_process test_switch test_syncs test_third_party test_third_party_calls'
real_time+=' target_members test_link test_tunnel router test_pool'
read -ra make <<<"${HARROW_MAKE:-make}"
logs=$PWD/build/check/$part
results=$logs/results

# Links named gcc and clang that call ccache, where it is installed.
for folder in /usr/lib/ccache /usr/lib64/ccache; do [ ! -d $folder ] || PATH=$folder:$PATH; done
export CCACHE_DEPEND=1 # it takes the headers from the .d files instead of preprocessing each source twice

export LC_ALL=C.UTF-8
export HARROW_GUIDED=$fuzz_seconds
export CMOCKA_MESSAGE_OUTPUT=TAP
export HARROW=$PWD/build/harrow
export ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1
export UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1

if [ -n "${HARROW_ALLOWED_SKIPS:-}" ] && [ ! -r "$HARROW_ALLOWED_SKIPS" ]; then
    echo "run.sh: cannot read $HARROW_ALLOWED_SKIPS" >&2
    exit 254
fi
rm -rf "$logs"
mkdir -p "$logs"
: >"$results"

# Prints the part of a log that tells most about a failure.
evidence() { # name, log
    if [ "$1" = build ]; then
        grep -E -m 20 'error:|undefined reference|multiple definition|missing|No rule' "$2" || tail -n 20 "$2"
    elif grep -Eq '^not ok ' "$2"; then
        grep -E -B 6 -A 8 '^not ok ' "$2" | grep -Ev '^ok ' | head -n 40
    else
        grep -Ev '^ok ' "$2" | tail -n 30
    fi
}

# The texts of the skips in a log, one a line.
skips_in() { sed -nE 's/^skip //p; s/^(not )?ok [0-9]* ?(- )?(.*)# SKIP ?/\3/p' "$1"; }

# Adds a failed case to the log for each skip that is not allowed.
refuse_skips() { # variant, name, log
    local refused
    [ -n "${HARROW_ALLOWED_SKIPS:-}" ] || return 0
    refused=$(skips_in "$3" | sed "s|^|$part $1 $2: |" | grep -Evxf "$HARROW_ALLOWED_SKIPS" || true)
    [ -z "$refused" ] || printf '%s\n' "$refused" | sed "s|^|not ok a skip that is not allowed: |" >>"$3"
}

# Prints what became of one program and adds its cases to the results; locked, so that reports do not mix.
report() { # variant, name, status, microseconds, seconds of processor time, log
    local variant=$1 name=$2 status=$3 us=$4 cpu=$5 log=$6 passed failed skipped word=ok note
    refuse_skips "$variant" "$name" "$log"
    skipped=$(skips_in "$log" | wc -l)
    passed=$(grep -E '^ok ' "$log" | grep -cv '# SKIP' || true)
    failed=$(grep -E '^not ok ' "$log" | grep -cv '# SKIP' || true)
    if [ "$status" -eq 0 ] && [ $((passed + failed + skipped)) -eq 0 ]; then passed=1; fi
    if [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; then failed=1; fi
    if [ "$failed" -gt 0 ]; then word=FAIL; elif [ "$passed" -eq 0 ]; then word=skip; fi
    note="$passed passed"
    [ "$failed" -eq 0 ] || note+=", $failed failed (status $status)"
    [ "$status" -ne 124 ] || note+=", stopped after $timeout_s s"
    [ "$skipped" -eq 0 ] || note+=", $skipped skipped"
    {
        flock 9
        echo "$passed $failed $skipped" >&9
        printf '%-4s %4d.%02d s %7s s CPU  %-10s %-24s %s\n' \
            "$word" $((us / 1000000)) $((us % 1000000 / 10000)) "$cpu" "$variant" "$name" "$note"
        skips_in "$log" | sed 's/^/                skipped: /'
        if [ "$failed" -gt 0 ]; then
            evidence "$name" "$log" | sed 's/^/    | /'
            echo "    the whole log is in ${log#"$PWD"/}"
        fi
    } 9>>"$results"
}

# Runs a program with its own folder for temporary files, and reports it. Called in a shell of its own, whose processor
# time is that of the program. Some tests run as another user, who may not be able to enter this folder, the clone's.
run_program() { # variant, name, command...
    local variant=$1 name=$2 status=0 start log child cpu temporary
    shift 2
    log=$logs/$variant-$name.log
    start=${EPOCHREALTIME/./}
    temporary=$(mktemp -d)
    chmod 755 "$temporary"
    TMPDIR=$temporary timeout --kill-after=10 "$timeout_s" "${priority[@]}" "$@" >"$log" 2>&1 </dev/null &
    child=$!
    trap 'kill "$child" 2>/dev/null; rm -rf "$temporary"; exit 143' TERM
    wait "$child" 2>/dev/null || status=$? # the shell would announce a crash here; the report does
    trap - TERM
    rm -rf "$temporary"
    times >"$log.times"
    cpu=$(awk -F '[ ms]+' 'NR == 2 {printf "%.1f", $1 * 60 + $2 + $3 * 60 + $4}' "$log.times") # of all children
    rm -f "$log.times"
    report "$variant" "$name" "$status" $((${EPOCHREALTIME/./} - start)) "$cpu" "$log"
    return "$status"
}

# Starts a program as soon as there is room: for one more than there are processors, since many tests wait at times.
start_program() {
    case " $real_time " in *" $2 "*) local priority=() ;; esac
    while [ "$(jobs -rp | grep -cvxF "$lanes")" -gt "$jobs" ]; do wait -n || true; done
    { run_program "$@" || true; } &
}

# Starts shell tests that mostly wait, one after the other, beside what computes. Time is real in them: lest harrow be
# late, what computes gets only the processor time that they leave.
start_lane() { # a test with its arguments...
    priority=()
    {
        trap 'stop_programs; exit 143' TERM
        for test in "$@"; do
            read -ra words <<<"$test"
            run_program real-time "${test// /-}" "$(tests_named "${words[0]}.sh")" "${words[@]:1}" &
            wait $! || true
        done
    } &
    lanes+=$'\n'$!
    priority=(nice -n 19)
    if chrt --idle 0 true 2>/dev/null; then priority=(chrt --idle 0); fi
}

stop_programs() {
    trap - INT TERM EXIT
    # shellcheck disable=SC2046
    kill $(jobs -rp) 2>/dev/null || true
    wait
}
trap stop_programs EXIT
trap 'stop_programs; exit 130' INT TERM

# The paths of the tests that match a pattern, ordered by their names, which are unique.
tests_named() { find tests -name "$1" -printf '%f %p\n' | sort | cut -d ' ' -f 2; }

declare -A built # by variant: the folder, once it is built

build() { # variant, folder, arguments of make...
    local variant=$1 folder=$2
    shift 2
    run_program "$variant" build "${make[@]}" --no-print-directory -j"$jobs" "$@" &
    if wait $!; then built[$variant]=$folder; fi
}

unit_tests() { # name of the pass, variant, a command to run them under...
    local name=$1 variant=$2 source test
    shift 2
    [ -n "${built[$variant]:-}" ] || return 0
    for source in $(tests_named 'test_*.c'); do
        test=$(basename "$source" .c)
        case " ${not_here:-} " in
        *" $test "*) start_program "$name" "$test" echo "skip $test does not run in $name" ;;
        *) start_program "$name" "$test" "$@" "${built[$variant]}/${source%.c}" ;;
        esac
    done
}

valgrind_tests() {
    if ! command -v valgrind >/dev/null; then
        start_program valgrind unit-tests echo "skip valgrind is not installed"
        return 0
    fi
    # What lives from ptrace, namespaces and other programs does not run inside valgrind; the sanitizers see it.
    local not_here='test_abuse test_filesystem test_ground_truth test_liar test_namespaces test_process test_switch'
    not_here+=' test_confinement test_durability test_syncs test_tunnel test_link'
    not_here+=" $(tests_named 'test_kernel_*.c' | xargs basename -s .c | xargs)"
    unit_tests valgrind gcc-O2 env HARROW_TEST_QUICK=1 \
        valgrind -q --error-exitcode=99 --leak-check=full \
        --errors-for-leak-kinds=definite --child-silent-after-fork=yes
}

# Without FUZZ_SECONDS, always the same inputs, so that a commit fails only through its own fault.
fuzzers() {
    local source name corpora limit
    [ -n "${built[sanitize]:-}" ] || return 0
    for source in $(tests_named 'fuzz_*.c'); do
        name=$(basename "$source" .c)
        if [ -n "$fuzz_seconds" ]; then
            limit=(-max_total_time="$fuzz_seconds")
            corpora=("build/fuzz/corpus/$name") # the first takes what is found; the others are read
        else
            limit=(-seed=1 -runs=1000)
            [ "$name" != fuzz_budget ] || limit=(-seed=1 -runs=30) # each takes 0.2 s
            [ "$name" != fuzz_streams ] || limit=(-seed=1 -runs=200) # large histories
            corpora=("$logs/corpus/$name")
        fi
        mkdir -p "${corpora[0]}" build/fuzz/found
        [ ! -d "tests/corpus/$name" ] || corpora+=("tests/corpus/$name")
        start_program fuzz "$name" "${built[sanitize]}/${source%.c}" "${limit[@]}" -timeout=60 \
            -rss_limit_mb=2048 -print_final_stats=1 -artifact_prefix="build/fuzz/found/$name-" "${corpora[@]}"
    done
}

shell_tests() {
    local script
    for script in $(tests_named '*.sh'); do
        case ${script##*/} in
        run.sh | lib.sh | determinism.sh | durability.sh | local.sh | servers.sh | several_hosts.sh | lint.sh) ;;
        demos.sh) ;;
        cpython.sh | real_bugs.sh | shipped.sh | parallel.sh | many_shards.sh | files.sh | evidence.sh) ;;
        programs.sh) start_program shell programs "$script" "$part" ;;
        operators.sh) start_program shell operators "$script" "$part" ;;
        catalogue.sh | costs.sh | kv.sh | workloads.sh)
            start_program shell "$(basename "$script" .sh)" "$script" "$part"
            ;;
        node_workloads.sh) start_program shell node_workloads "$script" "$part" ;;
        browser.sh) start_program shell browser "$script" "$part" ;;
        races.sh) start_program shell races "$script" "$part" ;;
        router.sh) start_program shell router "$script" "$part" ;;
        spans.sh) start_program shell spans "$script" "$part" ;;
        node_members.sh) start_program shell node_members "$script" "$part" ;;
        examples.sh | node_mistakes.sh | maelstrom_flags.sh)
            start_program shell "$(basename "$script" .sh)" "$script" "$part"
            ;;
        inside.sh) start_program shell inside "$script" "$part" ;;
        client_programs.sh | sql_databases.sh | target_members.sh)
            start_program shell "$(basename "$script" .sh)" "$script" "$part"
            ;;
        target.sh | tls.sh | parts.sh | repeats.sh | released_targets.sh | tradeoffs.sh)
            start_program shell "$(basename "$script" .sh)" "$script" "$part"
            ;;
        *) start_program shell "$(basename "$script" .sh)" "$script" ;;
        esac
    done
}

wait_for_all() {
    while [ -n "$(jobs -rp)" ]; do wait -n || true; done
    wait
}

# On real processes: the local world and third-party systems.
real_processes() {
    local hosts=("several_hosts check")
    [ "$part" = check ] || hosts+=("several_hosts "{commands,raft,etcd,ends,"nobody raft etcd ends"})
    start_lane "local self" "local machine" "${hosts[@]}"
    start_lane "local nobody" "local ends" "durability $part"
    start_lane "servers $part" "local disks" "local compare"
}

# The longest first, so that the processors finish together.
case $part in
check)
    build gcc-O2 build all unit-tests
    build sanitize build/sanitize GOALS="all unit-tests fuzzers" variant-sanitize
    real_processes
    start_program shell lint tests/project/lint.sh
    shell_tests
    start_program check determinism tests/harness/sim/determinism.sh sanitize
    unit_tests gcc-O2 gcc-O2
    fuzzers
    unit_tests sanitize sanitize env HARROW_TEST_QUICK=1
    ;;
check-all)
    build gcc-O2 build all unit-tests
    build clang-O2 build/clang-O2 GOALS="all unit-tests" variant-clang-O2
    build sanitize build/sanitize GOALS="all unit-tests fuzzers" variant-sanitize
    build O0 build variant-gcc-O0 variant-clang-O0
    real_processes
    start_program long cpython tests/harness/hosts/cpython.sh
    start_program long demos tests/maelstrom/demos.sh
    start_program long real_bugs tests/docs/real_bugs.sh
    start_program long shipped tests/targets/third_party/shipped.sh
    start_program long hosts_files tests/harness/hosts/remote/files.sh
    start_program long hosts_evidence tests/harness/hosts/remote/evidence.sh
    start_program long parallel tests/harness/merge/parallel.sh
    start_program long many_shards tests/harness/merge/many_shards.sh
    start_program check determinism tests/harness/sim/determinism.sh
    start_program shell lint tests/project/lint.sh all
    shell_tests
    valgrind_tests
    unit_tests gcc-O2 gcc-O2 env HARROW_TEST_FULL=1
    unit_tests sanitize sanitize env HARROW_TEST_QUICK=1
    unit_tests clang-O2 clang-O2 env HARROW_TEST_QUICK=1
    start_program long test_traces env HARROW_TEST_LONG=1 build/tests/harness/sim/test_traces
    fuzzers
    ;;
local)
    build gcc-O2 build all
    real_processes
    ;;
unit)
    build gcc-O2 build unit-tests
    unit_tests gcc-O2 gcc-O2
    ;;
valgrind)
    build gcc-O2 build unit-tests
    valgrind_tests
    ;;
fuzz)
    timeout_s=$((fuzz_seconds + 120))
    build sanitize build/sanitize GOALS=fuzzers variant-sanitize
    fuzzers
    ;;
lint)
    for script in format layers style wording; do start_program shell $script "tests/project/$script.sh"; done
    start_program shell lint tests/project/lint.sh all
    ;;
*)
    echo "run.sh: no part '$part'; there are check, check-all, unit, local, valgrind, fuzz, lint" >&2
    exit 254
    ;;
esac
wait_for_all

# What a machine cannot run is easily overlooked in a long log: the summary of a GitHub job names it.
skipped_tests() {
    grep -HE '^(skip |(not )?ok .*# SKIP)' "$logs"/*.log |
        sed -E 's|^.*/([^/]*)\.log:|- \1: |; s/: (not )?ok [0-9]* ?- /: /'
}
totals=$(awk '{passed += $1; failed += $2; skipped += $3}
    END {printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped}' "$results")
if [ -n "${GITHUB_STEP_SUMMARY:-}" ]; then
    { echo "### $part: $totals" && echo && skipped_tests; } >>"$GITHUB_STEP_SUMMARY" || true
fi

echo "$SECONDS s; logs in ${logs#"$PWD"/}"
echo "$totals"
[[ $totals == *", 0 failed, "* && $totals != "0 passed, "* ]]
