#!/usr/bin/env bash
# Builds harrow and runs its tests (docs/internals/testing.md). Prints a line for each test program, the slowest ones,
# the skips, and a last line "N passed, N failed, N skipped" that counts test cases. The status is 0 if none failed.
#
#     tests/run.sh [PART] [PATH...]    PATH is a test or a folder of tests; without one, all tests
#
#     check            the tier check
#     check-ci         for a push: also the tier ci, the sanitizers and the fuzzers
#     check-nightly    also the tier nightly, with fresh seeds, and today's seventh of the tier weekly and of valgrind
#     check-all        everything, at its full size; it resumes after an interruption
#     changed          the tiers check and ci of the directories that the current work touches (project/changes.bash)
#     coverage         the tiers check and ci, and the lines of harrow that they reach
#     unit | valgrind | fuzz | lint
#     (no PART)        the tiers check and ci without sanitizers, or else whatever is in PATH
#
# Settings: those of seeds.bash, HARROW_MAKE, HARROW_JOBS, FUZZ_SECONDS, HARROW_TEST_TIMEOUT (seconds for one program),
# and HARROW_ALLOWED_SKIPS (a file such as .ci/allowed-skips; a skip that it lacks then fails).
set -euo pipefail

refuse() {
    echo "run.sh: $1" >&2
    exit 254
}

tree=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
parts='check, check-ci, check-nightly, check-all, changed, coverage, unit, valgrind, fuzz, lint'
part=chosen
case ${1:-} in
check | check-ci | check-nightly | check-all | changed | coverage | unit | valgrind | fuzz | lint) part=$1 && shift ;;
"") part=check ;;
esac
paths=()
for path; do
    [ -e "$path" ] || refuse "'$path' is no file, and none of $parts"
    paths+=("$(realpath --relative-to="$tree" "$path")")
done
cd "$tree"

if [ "$part" = changed ]; then
    # shellcheck source=tests/project/changes.bash
    . tests/project/changes.bash
    git rev-parse --verify --quiet HEAD~ >/dev/null || refuse "'changed' needs git and a clone with history"
    mapfile -t -O ${#paths[@]} paths < <(current_files | tests_of_files)
    echo "testing ${paths[*]}" | fmt -w 120
    part=chosen
fi

# shellcheck source=tests/seeds.bash
. tests/seeds.bash
push_percent=5
case $part in
check-nightly) : "${HARROW_TEST_SEED:=$((SRANDOM % 999999999 + 1))} ${HARROW_TEST_PERCENT:=25}" \
    "${HARROW_TEST_DAY:=$(date -u +%u)}" ;;
check-all) : "${HARROW_TEST_PERCENT:=100}" ;;
esac
export HARROW_TEST_SEED=${HARROW_TEST_SEED:-1} HARROW_TEST_PERCENT=${HARROW_TEST_PERCENT:-$push_percent} HARROW_TEST_DAY
cases="HARROW_TEST_SEED=$HARROW_TEST_SEED HARROW_TEST_PERCENT=$HARROW_TEST_PERCENT"
cases+=${HARROW_TEST_DAY:+ HARROW_TEST_DAY=$HARROW_TEST_DAY}
is_long() { [[ $part == check-nightly || $part == check-all ]]; }

main_variant=gcc-O2 main_build=build
[ "$part" != coverage ] || main_variant=coverage main_build=build/coverage

jobs=${HARROW_JOBS:-$(nproc)}
real_time_jobs=$((jobs + 2)) # these tests mostly wait
! is_long || real_time_jobs=$((jobs + 1)) # but the nightly ones run larger clusters
fuzz_seconds=${FUZZ_SECONDS:-}
timeout_s=${HARROW_TEST_TIMEOUT:-7200} # twice what the slowest takes beside other tests
read -ra make <<<"${HARROW_MAKE:-make}"
logs=build/check/$part

# shellcheck source=tests/unpacked.bash
. tests/unpacked.bash

# The wrapper of a version manager, such as pyenv, takes ten times as long to start as Python itself.
python=$(python3 -c 'import sys; print(sys.executable)' 2>/dev/null) || true
[[ -z $python || $python == "$(command -v python3)" ]] || PATH=${python%/*}:$PATH

export LC_ALL=C.UTF-8
export HARROW_GUIDED=$fuzz_seconds
export CMOCKA_MESSAGE_OUTPUT=TAP
export HARROW=$PWD/$main_build/harrow
export HARROW_DOCTOR=$PWD/$logs/doctor.txt
export ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1
export UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1

[ -r "${HARROW_ALLOWED_SKIPS:-/dev/null}" ] || refuse "cannot read $HARROW_ALLOWED_SKIPS"
# shellcheck source=tests/report.bash
. tests/report.bash
# shellcheck source=tests/resume.bash
. tests/resume.bash
# shellcheck source=tests/coverage.bash
. tests/coverage.bash

files_named() { find "${paths[@]-tests}" -name "$1" -path 'tests/*/*' ! -path '*/servers/*' | sort -u; }
mapfile -t scripts < <(files_named '*.sh')
mapfile -t unit_tests < <(files_named 'test_*.c')
mapfile -t fuzzers < <(files_named 'fuzz_*.c')
unit_programs=("${unit_tests[@]/%.c/}")

# Prints "FILE TIER WORDS..." for each line "Tier: TIER WORDS..." of the files.
tier_lines() { grep -HE '^(#|/\*) Tier: ' /dev/null "$@" | sed -E 's,:(#|/\*) Tier:,,; s, \*/$,,' || true; }

for file in "${scripts[@]}"; do
    [ -x "$file" ] || refuse "$file is not executable; run chmod +x on it"
done
untiered=$(grep -LE '^(#|/\*) Tier: ' tests/run.sh "${scripts[@]}" "${unit_tests[@]}" | grep -vx tests/run.sh || true)
untiered+=$(tier_lines "${scripts[@]}" "${unit_tests[@]}" | awk '$2 !~ /^(check|ci|nightly|weekly)$/ {print $1}')
[ -z "$untiered" ] || refuse "a line 'Tier: check' (or ci, nightly, weekly) is missing or wrong in $untiered"

# The name of a test in reports and logs: that of its file, after its folder if another test has the same one.
ambiguous=" $(find tests -name '*.sh' -printf '%f\n' -o -name 'test_*.c' -printf '%f\n' | sort | uniq -d | xargs) "
name_of() {
    local name=${1##*/} folder=${1%/*}
    [[ $ambiguous != *" $name "* ]] || name=${folder##*/}-$name
    echo "${name%.*}"
}

# A plan has a line for each program to run: "QUEUE VARIANT NAME COMMAND...". QUEUE is real-time or computing.

# Prints the lines of the chosen tiers that are due, except those whose cases a line with `includes-lower` runs anyway.
lines_to_run() { # pattern of tiers, files...
    tier_lines "${@:2}" | due_today '^[^ ]+ weekly' | awk -v tiers="^($1)$" '
        BEGIN { rank["check"] = 1; rank["ci"] = 2; rank["nightly"] = 3; rank["weekly"] = 4 }
        $2 !~ tiers { next }
        { line[++count] = $0; file[count] = $1; tier[count] = rank[$2] }
        / includes-lower( |$)/ { least[$1] = rank[$2] }
        END { for (i = 1; i <= count; i++) if (tier[i] >= least[file[i]] || line[i] ~ / regression /) print line[i] }'
}

# Plans one run for each of those lines, on the main build.
plan_tiers() { # pattern of tiers, files...
    local file tier words word queue name settings arguments
    lines_to_run "$@" | while read -r file tier words; do
        queue=computing name=$(name_of "$file") settings='' arguments=''
        for word in $words; do
            case $word in
            real-time) queue=real-time ;;
            no-valgrind | includes-lower | regression) ;;
            no-coverage) [ "$part" != coverage ] || continue 2 ;;
            HARROW_TEST_SEED=* | HARROW_TEST_PERCENT=*) settings+=" $word" name+=-${word#*=} ;;
            *=*) settings+=" $word" name+=-$tier ;;
            *) arguments+=" $word" name+=-$word ;;
            esac
        done
        [[ $file == *.sh ]] || file=$main_build/${file%.c}
        echo "$queue $main_variant $name env$settings $file$arguments"
    done
}

# Plans one short run of each unit test in a slow variant. Its seeds are fixed, because so few fresh ones could lack
# a kind of case that the test requires.
plan_variant() { # variant, folder of its build, settings, and a command to run the tests under...
    local file words queue name
    tier_lines "${unit_tests[@]}" | awk '!seen[$1]++' | while read -r file words; do
        queue=computing name=$(name_of "$file")
        [[ $words != *real-time* ]] || queue=real-time
        [[ $1 != valgrind || $words != *no-valgrind* ]] || continue
        echo "$queue $1 $name env HARROW_TEST_SEED=1 HARROW_TEST_PERCENT=$push_percent HARROW_TEST_QUICK=1" \
            "${*:3} $2/${file%.c}"
    done
}

# Valgrind is the slowest variant by far, but only it finds the use of uninitialized memory.
plan_valgrind() {
    if command -v valgrind >/dev/null; then
        plan_variant valgrind build HARROW_TEST_BRIEF=1 valgrind -q --error-exitcode=99 --leak-check=full \
            --errors-for-leak-kinds=definite --child-silent-after-fork=yes | due_today
    else
        echo "computing valgrind unit-tests echo skip valgrind is not installed"
    fi
}

# Without FUZZ_SECONDS, always the same inputs, so that a commit fails only through its own fault.
plan_fuzzers() {
    local file name limit corpora runs
    for file in "${fuzzers[@]}"; do
        name=$(basename "$file" .c)
        if [ -n "$fuzz_seconds" ]; then
            limit=-max_total_time=$fuzz_seconds
            corpora=build/fuzz/corpus/$name # the first takes what is found; the others are read
        else
            runs=$(sed -nE 's,^/\* Runs in CI: ([0-9]+).*,\1,p' "$file")
            limit="-seed=1 -runs=${runs:-1000}"
            corpora=$logs/corpus/$name
        fi
        mkdir -p "$corpora" build/fuzz/found
        [ ! -d "tests/corpus/$name" ] || corpora+=" tests/corpus/$name"
        echo "computing fuzz $name build/sanitize/${file%.c} $limit -timeout=60 -rss_limit_mb=2048" \
            "-print_final_stats=1 -artifact_prefix=build/fuzz/found/$name- $corpora"
    done
}

# Ends the jobs of this shell. Each of them does the same with its own.
stop_jobs() {
    trap '' HUP INT TERM EXIT # a terminal signals all these shells, and then their parents do
    # shellcheck disable=SC2046
    kill $(jobs -rp) 2>/dev/null || true
    wait
}
trap stop_jobs EXIT
trap 'stop_jobs; exit 130' HUP INT TERM

# Runs a program with its own folder for temporary files, and reports it. Called in a shell of its own, whose processor
# time is that of the program. Some tests run as another user, who must be able to enter this folder.
run_program() { # variant, name, command...; $nice is its niceness
    local variant=$1 name=$2 status=0 start=${EPOCHREALTIME/./} log=$logs/$1-$2.log temporary
    temporary=$(mktemp -d)
    chmod 755 "$temporary"
    TMPDIR=$temporary timeout --kill-after=10 "$timeout_s" nice -n "${nice:-0}" "${@:3}" >"$log" 2>&1 \
        </dev/null 8>&- &
    trap 'stop_jobs; rm -rf "$temporary"; exit 143' HUP INT TERM
    wait $! 2>/dev/null || status=$? # the shell would announce a crash here; the report does
    rm -rf "$temporary"
    report "$variant" "$name" "$status" $((${EPOCHREALTIME/./} - start)) "$log" "${@:3}"
    return "$status"
}

# Prints the lines of one queue of a plan, the longest first, so that no long program runs alone at the end. The wall
# time of a program that computes depends on what ran beside it, so its CPU time counts instead.
longest_first() { # queue, plan
    awk -v queue="$1" '
        FILENAME != "-" { seconds[$1, $2] = queue == "computing" ? $3 : $4; next }
        $1 == queue { print seconds[$2, $3] + 0, $0 }' <(known_times) - <<<"$2" | sort -s -k 1,1nr | cut -d ' ' -f 2-
}

# Prints the niceness for a program that only computes. While tests run in real time, it gets a third of their weight,
# so that harrow is not late in them. A lower priority would starve it on a machine that has other work.
niceness() { if [ -e "$logs/real-time-runs" ]; then echo 5; else echo 0; fi; }

# Runs the programs of one queue of a plan, several at a time. Called in a shell of its own.
run_queue() { # queue, plan
    local words ordered width=$real_time_jobs nice=0
    trap 'stop_jobs; exit 143' HUP INT TERM
    [ "$1" = real-time ] || width=$((jobs + 1))
    # One priority for the whole queue, or its later programs would starve the long ones that start first.
    [ "$1" = real-time ] || nice=$(niceness)
    # Not through a pipe: after a signal, this shell would wait for a writer that it no longer reads from.
    ordered=$(longest_first "$1" "$2")
    while read -ra words && [ ${#words[@]} -gt 0 ]; do
        ! was_reported "${words[@]:1:2}" || continue
        while [ "$(jobs -rp | wc -l)" -ge "$width" ]; do wait -n || true; done
        { run_program "${words[@]:1}" || true; } &
    done <<<"$ordered"
    wait
}

build() { # variant, arguments of make...
    local builder built=true
    : >"$logs/$1-build.log"
    nice=$(niceness) run_program "$1" build "${make[@]}" --no-print-directory -j"$jobs" "${@:2}" &
    builder=$!
    show_progress "$1" "$logs/$1-build.log" &
    wait "$builder" || built=false
    kill $! 2>/dev/null || true
    $built
}
build_main() { # goals...
    if [ "$part" = coverage ]; then
        build coverage variant-coverage GOALS="$*" || return
        start_coverage "$main_build"
    else
        build gcc-O2 "$@" || return
    fi
    [ ! -x "$HARROW" ] || (cd "$logs" && "$HARROW" doctor >"$HARROW_DOCTOR" 2>&1) || true
}
build_variant() { # variant, sources of the test programs to build...
    local programs=("${@:2}")
    programs=("${programs[@]/%.c/}")
    build "$1" "variant-$1" GOALS="program ${programs[*]/#/build/$1/}"
}

# Runs a plan for the main build. Its tests in real time start at once, and wait while `more_plans` builds variants.
# That function adds to `later`.
run_plan() { # plan
    local real_time later=''
    : >"$logs/real-time-runs"
    run_queue real-time "$1" &
    real_time=$!
    more_plans
    run_queue computing "$1"$'\n'"$later" &
    wait "$real_time"
    run_queue real-time "$later" &
    wait $!
    rm "$logs/real-time-runs"
    wait
}

more_plans() {
    local brief=(HARROW_TEST_BRIEF=1)
    ! is_long || brief=()
    case $part in
    check-ci | check-nightly | check-all)
        ! build_variant sanitize "${unit_tests[@]}" "${fuzzers[@]}" ||
            later+=$(plan_fuzzers && plan_variant sanitize build/sanitize "${brief[@]}")$'\n'
        ;;&
    check-nightly | check-all) build others variant-gcc-O0 variant-clang-O2 GOALS=program || true ;;& # determinism.sh
    check-nightly | check-all | valgrind) later=$(plan_valgrind)$'\n'$later ;;
    fuzz) ! build_variant sanitize "${fuzzers[@]}" || later=$(plan_fuzzers) ;;
    esac
}

goals=(all "${unit_programs[@]/#/$main_build/}")
case $part in
check) plan=$(plan_tiers check "${scripts[@]}" "${unit_tests[@]}") ;;
check-ci | coverage) plan=$(plan_tiers 'check|ci' "${scripts[@]}" "${unit_tests[@]}") ;;
chosen)
    plan=$(plan_tiers 'check|ci' "${scripts[@]}" "${unit_tests[@]}")
    [ -n "$plan" ] || plan=$(plan_tiers 'nightly|weekly' "${scripts[@]}" "${unit_tests[@]}")
    [ -n "$plan" ] || [ ${#fuzzers[@]} -eq 0 ] || part=fuzz
    ;;
check-nightly | check-all) plan=$(plan_tiers '.*' "${scripts[@]}" "${unit_tests[@]}") ;;
unit) plan=$(plan_tiers 'check|ci' "${unit_tests[@]}") ;;
valgrind) plan='' ;;
fuzz) plan='' goals=() timeout_s=$((fuzz_seconds + 120)) ;;
lint)
    goals=()
    plan=$(plan_tiers '.*' tests/project/{lint,lint_clients,format,layers,style,wording}.sh)
    ;;
esac
if [[ $part =~ ^(check|chosen|coverage)$ && -z $plan ]]; then
    refuse "no test of this part is in ${paths[*]-tests}"
fi

open_logs
! is_long || echo "The cases of this run: $cases"
if [ ${#goals[@]} -eq 0 ] || build_main "${goals[@]}"; then
    run_plan "$plan"
    [ "$part" != coverage ] || report_coverage "$main_build" "$jobs"
fi
summarize
