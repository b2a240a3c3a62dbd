#!/usr/bin/env bash
# The test driver itself: it runs the tests of a tier, counts what passed, failed and was skipped, and notices every
# kind of failure.
# Tier: ci real-time
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

mkdir -p "$temporary/a tree/tests"
cp tests/{run.sh,{report,resume,coverage,seeds,unpacked}.bash,skip-reasons.txt} "$temporary/a tree/tests/"
cd "$temporary/a tree"
unset HARROW_ALLOWED_SKIPS GITHUB_STEP_SUMMARY FUZZ_SECONDS HARROW_TEST_{SEED,PERCENT,DAY,BRIEF}

executable() { # path, shell text
    mkdir -p "${1%/*}"
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}
unit_test() { # name, shell text that stands in for its program, its tier
    mkdir -p tests/a
    echo "/* Tier: ${3:-check} */" >"tests/a/test_$1.c"
    executable "build/tests/a/test_$1" "$2"
}
# Runs the driver with a build that does nothing, and demands its last line and status. Its output is in $output.
driver() { # what it shows, last line, status, arguments...
    local status=0
    output=$(HARROW_MAKE=${make:-true} HARROW_JOBS=2 tests/run.sh "${@:4}" 2>&1) || status=$?
    if [[ $(tail -n 1 <<<"$output") == *"$2" && $status -eq $3 ]]; then
        ok "driver: $1"
    else
        not_ok "driver: $1" "wanted '$2' and status $3, got status $status after: $output"
    fi
    [ -n "${keep:-}" ] || rm -rf tests/*/ build
}

# The build counts as one case.
unit_test good 'echo 1..2; echo ok 1 - a; echo ok 2 - b'
unit_test plain 'exit 0'
unit_test skips 'echo ok 1 - a; echo "# skipped: cannot open /dev/fuse"; echo "not ok 2 # SKIP later"
    echo "skip disks: there is no /dev/fuse"; echo "skip that, for want of this"'
driver "counts cases" "5 passed, 0 failed, 3 skipped" 0
expect_found "driver: sums up the skips by reason, with the cure" \
    '  2  This user cannot open /dev/fuse.* chmod 666 .*  1  test_skips: that, for want of this' "${output//[$'\n`']/ }"

printf '%s\n' '# a comment' '' 'check gcc-O2 test_skips: later' 'check [^ ]+ test_skips: that, .*' >allowed
unit_test skips 'echo "not ok 1 # SKIP later"; echo "skip that, for want of this"'
HARROW_ALLOWED_SKIPS=$PWD/allowed driver "accepts the skips of the list" "1 passed, 0 failed, 2 skipped" 0

unit_test skips 'echo "not ok 1 # SKIP later on"; echo "ok 2 - b # SKIP no reason"'
unit_test other 'echo "skip that, for want of this"'
HARROW_ALLOWED_SKIPS=$PWD/allowed driver "fails any other skip" "1 passed, 3 failed, 3 skipped" 1

HARROW_ALLOWED_SKIPS=$PWD/absent driver "refuses a list that is not there" "cannot read $PWD/absent" 254

unit_test bad 'echo ok 1 - a; echo not ok 2 - b; exit 1'
driver "sees a failed case" "2 passed, 1 failed, 0 skipped" 1

unit_test liar 'echo not ok 1 - a; exit 0'
driver "sees a failed case behind a good status" "1 passed, 1 failed, 0 skipped" 1

unit_test crash 'echo ok 1 - a; kill -SEGV $$' 'check real-time'
driver "sees a crash after passed cases" "2 passed, 1 failed, 0 skipped" 1

unit_test slow 'sleep 1000'
HARROW_TEST_TIMEOUT=5 driver "stops a program that does not end" "1 passed, 1 failed, 0 skipped" 1

unit_test absent '' && rm build/tests/a/test_absent
driver "sees a program that was not built" "1 passed, 1 failed, 0 skipped" 1

unit_test good 'echo ok 1 - a'
make=false driver "runs nothing after a failed build" "0 passed, 1 failed, 0 skipped" 1

unit_test good 'echo ok 1 - a'
executable build/make 'echo "  CC    a.o"; until grep -q "1 files compiled" build/output; do sleep 0.1; done'
HARROW_MAKE=build/make HARROW_PROGRESS_SECONDS=0.1 HARROW_TEST_TIMEOUT=60 tests/run.sh >build/output || true
expect_found "driver: shows the progress of a build" \
    'building gcc-O2: 1 files compiled; now at CC a.o' "$(<build/output)"
rm -rf tests/a

executable tests/a/untiered.sh 'echo ok'
driver "refuses a test without a tier" "is missing or wrong in tests/a/untiered.sh" 254
unit_test misspelt 'echo ok' nihgtly
driver "refuses an unknown tier" "is missing or wrong in tests/a/test_misspelt.c" 254

# Each run of a test leaves a line in the file `ran`.
# shellcheck disable=SC2016
{
    executable tests/b/parts.sh \
        $'# Tier: check\n# Tier: ci real-time two words\n# Tier: nightly X=1\necho parts $* $X >>ran'
    executable tests/b/late.sh $'# Tier: nightly\necho late >>ran'
    unit_test unit 'echo unit >>ran' 'check no-valgrind'
    executable build/sanitize/tests/a/test_unit 'echo sanitize $HARROW_TEST_BRIEF >>ran'
    executable tests/c/grows.sh $'# Tier: check few\n# Tier: nightly includes-lower many\necho $* >>ran'
}
keep=yes
expect_runs() { # the sorted lines of `ran`, arguments...
    : >ran
    driver "${*:2} passes" "0 failed, 0 skipped" 0 "${@:2}"
    expect_found "driver: ${*:2} runs $1" "^$1\$" "$(sort ran | paste -sd ,)"
}
executable bin/valgrind 'echo valgrind >>ran'
PATH=$PWD/bin:$PATH
expect_runs 'few,parts,unit' check
expect_runs 'few,parts,parts two words,sanitize 1,unit' check-ci
expect_runs 'late,many,parts,parts 1,parts two words,sanitize,unit' check-all
expect_runs 'parts,parts two words' tests/b
expect_runs 'unit' tests/a/test_unit.c
expect_runs 'late' tests/b/late.sh

quietly() { HARROW_MAKE=true tests/run.sh "$@" >output 2>&1 || true; }
start_afresh() { rm -rf tests/*/ build && : >ran; }

start_afresh
# shellcheck disable=SC2016
executable tests/a/drawn.sh $'# Tier: check\nbash -c ". tests/seeds.bash; seed_range 200" >>ran; [ ! -e broken ]'
expect_runs '1..10' check-ci
expect_runs '1..200' check-all
HARROW_TEST_SEED=71 expect_runs '71..120' check-nightly
HARROW_TEST_SEED=0 driver "refuses a wrong seed" "must be a number from 1 to 999999999, not '0'" 254
: >ran
quietly check-nightly
touch broken
quietly check-nightly
expect_found "driver: each night has other seeds" '^2$' "$(sort -u ran | wc -l)"
executable bin/make :
eval "$(sed -n 's/^ *repeat: //p' output | tail -n 1)" || true
expect_found "driver: the command beside a failure repeats its seeds" '^ *2 ' "$(uniq -c ran | tail -n 1)"
rm broken
echo '# Tier: ci regression HARROW_TEST_SEED=4711 HARROW_TEST_PERCENT=1' >>tests/a/drawn.sh
expect_runs '1..10,4711..4712' check-ci
echo '# Tier: nightly includes-lower' >>tests/a/drawn.sh
expect_runs '1..200,4711..4712' check-all

start_afresh
for name in {1..8}; do executable "tests/a/slow$name.sh" $'# Tier: weekly\n'"echo $name >>ran"; done
executable tests/a/grows.sh $'# Tier: check few\n# Tier: weekly includes-lower many\necho $* >>ran'
unit_test unit :
executable build/sanitize/tests/a/test_unit :
for day in {1..7}; do HARROW_TEST_DAY=$day quietly check-nightly; done
expect_found "driver: a week runs each weekly test and valgrind once" '^1 2 3 4 5 6 7 8 (few ){6}many valgrind$' \
    "$(sort ran | xargs)"
expect_runs '1,2,3,4,5,6,7,8,many,valgrind' check-all

start_afresh
executable tests/a/passes.sh $'# Tier: check\necho passes >>ran'
executable tests/a/fails.sh $'# Tier: check\necho fails >>ran; false'
executable tests/a/long.sh $'# Tier: check\n: >started; while [ -e held ]; do sleep 0.1; done; echo long >>ran'
interrupt() { # signal: sends it to the runner's process group, as a terminal does, when only the long test is left
    rm -f started && touch held && : >output
    HARROW_MAKE=true setsid env --default-signal tests/run.sh check-all >output &
    await grep -q ' passes  ' output && await grep -q 'repeat: ' output && await rm started
    kill -"$1" -- -$! && wait $! || true
    await flock -n build/check/check-all.lock true || not_ok "driver: SIG$1 stops the running tests"
    rm held && : >ran
}
for signal in INT HUP; do
    interrupt $signal
    driver "a run that resumes after SIG$signal keeps its results" "5 passed, 1 failed, 0 skipped" 1 check-all
    expect_found "driver: and runs only the rest" '^long$' "$(xargs <ran)"
done
interrupt TERM
executable tests/a/fails.sh $'# Tier: check\necho fixed >>ran'
expect_runs 'fixed,long,passes' check-all

# The plan is larger than a pipe, and only the runner gets the signal.
lines=$(for _ in {1..100}; do printf '# Tier: check PADDING=%02000d\n' 0; done)
executable tests/b/many.sh "$lines"$'\n: >started; sleep 100'
rm -f started
HARROW_MAKE=true tests/run.sh check tests/b >output &
await rm started && kill $!
expect_found "driver: SIGTERM ends a run with a long plan" '^ended$' "$(flock -w 60 build/check/check.lock echo ended)"

# shellcheck source=tests/coverage.bash
. tests/coverage.bash
expect_found "driver: sums up the coverage by directory" \
    ' a 40 20 50.0 % a/b 30 20 33.3 % e 10 9 10.0 % total 50 29 42.0' \
    "$(printf '%s\n' filename,total,covered a/x.c,10,10 a/b/y.c,10,0 a/b/c/z.c,20,10 d/x.h,0,0 e/x.c,10,1 |
        coverage_by_directory | xargs)"

rm -rf tests/*/ build
for name in {a..l}; do executable "tests/c/$name.sh" $'# Tier: check\n'"echo $name >>ran"; done
# Two programs run at a time. The first waits for all others, which therefore run one after another.
printf 'gcc-O2 %s\n' 'k 90 10' 'c 80 10' 'h 70 10' 'b 5 500' >tests/times.txt
executable tests/c/k.sh $'# Tier: check\nuntil [ "$(wc -l <ran)" = 11 ]; do sleep 0.1; done'
: >ran
HARROW_MAKE=true HARROW_JOBS=1 tests/run.sh >output
expect_found "driver: starts the programs with the most CPU time first" '^c h b a d ' "$(xargs <ran)"
expect_found "driver: prints the ten slowest" '^10$' "$(grep -cE '^ +[0-9]+ s +[0-9]+ s CPU  gcc-O2' output)"
expect_found "driver: records the times of each, and of the build" '^13$' \
    "$(grep -cE '^gcc-O2 [a-z]+ [0-9]+ [0-9]+$' build/check/check/times)"
expect_none "driver: and keeps them instead of the stored ones" "$(grep ' c 80 ' build/check/times.txt || true)"

executable tests/d/computes.sh $'# Tier: check\nnice >niceness'
executable tests/d/waits.sh $'# Tier: check real-time\nuntil [ -s niceness ]; do sleep 0.1; done'
HARROW_MAKE=true tests/run.sh tests/d >/dev/null
expect_found "driver: tests in real time come first, but starve no other" "^$(nice -n 5 nice)\$" "$(<niceness)"

driver "refuses a path that is not there" "unit, valgrind, fuzz, lint" 254 tests/e
driver "refuses a path without tests" "no test of this part is in tests/report.bash" 254 tests/report.bash
finish
