#!/usr/bin/env bash
# What an ordinary test suite says during faults, and what harrow keeps of a command's output.
#     suites.sh [sim|local]
# Tier: nightly sim
# Tier: ci real-time local
# shellcheck disable=SC2016 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
world=${1:-sim}
can "suites in the $world world" 'local|programs' || finish

# The suite runs `failure` while the application restarts, which takes a second, and otherwise `success`.
target() { # failure, fields of the file, options of the suite, success
    printf '#!/bin/sh\nif [ -e /tmp/down ]; then\n%s\nexit 1\nfi\n%s\n' "$1" "${4:-}" >suite.sh
    chmod +x suite.sh
    echo "return { doc = 'a test', ${2:-} services = { app = { tests = { { './suite.sh' }, ${3:-} }, command = { 'sh',
      '-c', '[ ! -e /tmp/up ] || { touch /tmp/down; sleep 1; rm /tmp/down; }; touch /tmp/up; exec sleep 1000' } } } }" \
        >app.lua
}
go() { # checks, options
    echo "return { time = 3, settle = 3, workload = tests { pause = 0.1 }, checks = { ${1:-} },
      nemesis = function(c) sleep(0.5) c:during(process.kill('app'), 0.1) end }" >s.lua
    rm -rf store
    run run s.lua --target ./app.lua --world "$world" --seed 1 "${2:---no-report}" "${@:3}"
}
junit() { # file
    echo "echo '<testsuite><testcase classname=\"shop\" name=\"list\"><error message=\"Read timed out\"/></testcase>
      <testcase classname=\"shop\" name=\"pay\"><failure message=\"1500 ≠ 500\"/></testcase></testsuite>' >$1"
}
assertion() { # message, condition
    echo "{\"antithesis_assert\": {\"assert_type\": \"always\", \"message\": \"$1\", \"hit\": true, \"condition\": $2}}"
}

check_reports() {
    target "$(junit '$ANTITHESIS_OUTPUT_DIR/a.xml')"
    go
    expect_run "failures are grouped, with the line to add" '[02]' \
        'times? +shop.list: Read timed out.*times? +shop.pay: 1500 ≠ 500.*allowed_failures = \{ "Read timed out", "15'
    target "$(junit /tmp/TEST-a.xml)" 'allowed_failures = { "timed out" },' 'reports = "/tmp/TEST-*.xml"'
    go '' --json
    expect_json "$world: with a list, any other failure is invalid, and the cause names the test" 1 \
        '.cause_id == "seen through app: tests/failed-test: shop.pay"'
    expect_same_again "$world: harrow check agrees"
    expect "$world: the page names the test" grep -q 'shop.pay: 1500 ≠ 500' store/s-*/report.html
}

check_exceptions() {
    local long failure message=0 lines=''
    long="Read of $(printf 'x%.0s' {1..120})"
    for failure in 'http.ReadTimeout: no answer to /orders/'{1,2} 'KeyError: '{a,b} \
        'AssertionError: got '{1,2} "$long y"; do
        lines+="echo 'not ok $((++message)) - pays'; echo '# $failure'; "
    done
    target "$lines"
    go '' --json
    expect_json "$world: failures are grouped by the type of their exception, and no word is cut" 0 \
        '[.test_failures[].message] | sort == ["AssertionError: got 1", "AssertionError: got 2", "KeyError", $long,
            "http.ReadTimeout: no answer to"]' --arg long "$long"
    [ "$world" = sim ] || return 0
    sed -i "s/sleep(0.5)/sometimes('a', true) sometimes('b', true) &/" s.lua # the suite adds one more
    run hunt s.lua --target ./app.lua --seeds 1..2 --no-coverage --out hunted
    expect_run "a hunt counts such a group once in a seed" 0 '2 seeds +pays: KeyError '
    expect_says "$world: its page has them in a table" "$(tr -d '\n' <hunted/hunt.html)" \
        '<td class="r">2</td><td>pays</td><td>KeyError</td>.*<code>allowed_failures = '
    expect_says "$world: and says that no node exited" "$out" '^exits +2 held$'
    expect_says "$world: and that all marked events occurred" "$out" '^moments +All 3 marked events occurred\.$'
}

check_lists() {
    target "$(junit '$ANTITHESIS_OUTPUT_DIR/a.xml')" 'allowed_failures = { "TIMED OUT", "shop.pay" },'
    go
    expect_run "an item is a part of the message, or the name of a test" 0 'allowed +shop.list.*allowed +shop.pay'
    target 'echo "not ok 1 - pays"; echo "# status 503"' 'allowed_failures = {},'
    go
    expect_run "TAP names the test, and an empty list allows nothing" 1 'does not list: pays: status 503'
    target 'echo lost' '' 'reports = "/tmp/none.xml"'
    go
    expect_run "a missing report gets a note" 0 'read no failure from the files that .reports. names'
    target 'echo begins; echo "curl: (7) refused"'
    go
    expect_run "without a report, the last line is the message" 0 'suite.sh: exit status 1: curl: \(7\) refused'
    run hunt s.lua --target ./app.lua --seeds 1..3 --no-coverage
    expect_run "a hunt sums up the groups" 0 '3 seeds +./suite.sh: exit status 1.*allowed_failures = .*do not count'
    target 'for i in 1 2 3 4 5 6 7 8 9 10 11 12; do echo "not ok 1 - a"; echo "# error $i."; done'
    go
    sed -i "s/doc = 'a test',/& $(grep -o 'allowed_failures = .*' out.txt)/" app.lua
    go
    expect_run "the line to add allows all that was listed" 0 'allowed +a: error 9'
    go 'success { at_least = 0.95 }'
    expect_run "success counts executions" 1 'success +invalid +[0-9]+ of [0-9]+ executions passed'
    go 'available { within = 0.3, during = true }'
    expect_run "and so does available" 1 'available +invalid'
    target : 'allowed_failures = { "" },'
    go
    expect_run "an empty item is refused" 254 'an empty text would allow any failure'

    target : 'allowed_failures = { "lost" },' '' '[ ! -e /tmp/broken ] || { echo lost; exit 1; }'
    sed -i 's|rm /tmp/down|mv /tmp/down /tmp/broken|' app.lua
    sed -i 's|^:$|echo lost|' suite.sh
    go '' --json --no-report
    expect_run "the list does not excuse lasting damage" 1 'has not passed since 0\.[6-9] s'
    expect "the result is about its beginning" between \
        "$(jq '.checks[] | select(.name == "tests").period.from' out.txt)" 0.6 1
}

check_unreadable_reports() {
    local list='allowed_failures = { "refused", "harrow" },'
    target 'echo "<testsuite><testcase" >$ANTITHESIS_OUTPUT_DIR/a.xml; echo refused' "$list"
    go
    expect_run "a report that is cut off is never allowed" 2 'tests +unknown .*cannot read a.xml: it is cut off'
    go '' --json --no-report
    expect_same_again "$world: harrow check agrees that it is unknown"
    [ "$world" = sim ] || return 0

    target 'truncate -s 33M $ANTITHESIS_OUTPUT_DIR/a.xml; echo refused' "$list"
    go
    expect_run "nor is one that is too large" 2 'cannot read a.xml: it has more than 32 MiB'
    target 'echo refused' "$list" 'reports = "/tmp/none.xml"'
    go
    expect_run "nor one that is missing" 2 'cannot read /tmp/none.xml: the command wrote no such file'
    target 'echo "not ok 1 - pays"; head -c 1100000 /dev/zero; echo; echo refused' "$list"
    go
    expect_run "nor output whose beginning is lost" 2 'cannot read the whole output'
    target "$(junit '$ANTITHESIS_OUTPUT_DIR/b.xml'); : >\$ANTITHESIS_OUTPUT_DIR/a.xml" "$list"
    go
    expect_run "a failure in another report still counts" 1 'does not list: shop.list'
}

check_hidden_failures() {
    local list='allowed_failures = { "timed out", "shop.pay" },' report
    report=$(junit '$ANTITHESIS_OUTPUT_DIR/a.xml')
    target "$report; echo 'Bail out! corrupt'" "$list"
    go
    expect_run "the output counts beside a report" 1 'does not list: the rest of the suite: corrupt'
    target "${report//error/flakyError}; exit 0" 'allowed_failures = { "shop.pay" },'
    go
    expect_run "a failed attempt counts in a suite that passed" 1 'status 0 .*does not list: shop.list'
    target 'echo 1..2; echo "not ok 1 - a"; echo "# charged twice"; sleep 99' "$list" 'timeout = 1'
    go
    expect_run "and in one that hangs" 1 'hung, and was killed .*does not list: a: charged twice'
    target 'echo 1..2; echo "not ok 1 - a"; echo "# timed out"; sleep 99' "$list" 'timeout = 1'
    go
    expect_run "but harrow's kill is not an early end" 0 'allowed +a: timed out'
    target 'echo timed out' "$list"
    go
    expect_run "an allowed last line gets a note" 0 'may hide another'
    target 'printf "not ok 1 a\n# (in test file a.bats, line 2)\n#   \140[ 1 = 2 ]\47 failed\n# timed out\n"' "$list"
    go
    expect_run "and so does what Bats prints below a comparison" 0 'may hide another'
    report='printf "%s\n" "--- FAIL: TestPay (0.00s)" "    a_test.go:1: timed out" "    a_test.go:2: got 9" FAIL'
    target "$report" "$list"
    go
    expect_run "an allowed entry in the log of a Go test hides no other" 2 'TestPay logged "got 9"'
    target "$report" 'allowed_failures = { "timed out", "got 9" },'
    go
    expect_run "the user can list both" 0 'tests +valid'
    target "$report" 'allowed_failures = { "refused" },'
    go
    expect_run "with neither, the failure is not allowed" 1 'does not list: TestPay'

    target 'printf "not ok 1 a\nnot ok 2 b\n# Failed\nnot ok 3 c\n# status 503\n"'
    go
    expect_run "only reasons are suggested" 0 'allowed_failures = \{ "status 503" \},.*leaves out 2 messages'
    target 'echo "Result: FAIL"'
    run hunt s.lua --target ./app.lua --seeds 1..2 --no-coverage
    expect_run "a hunt suggests no last line" 0 'allowed_failures = \{ \},.*leaves out 1 message'
}

check_service_as_suite() {
    echo 'return { doc = "a test", services = { app = { command = { "sleep", "1000" } },
      tests = { command = { "getent", "hosts", "app" }, after = "app", suite = { timeout = 5 } } } }' >app.lua
    echo 'return { time = 9, workload = tests { sparse = true, pause = 0 },
      nemesis = every { fault = process.pause("all"), min = 1, max = 1, duration = 1, times = 3 } }' >s.lua
    rm -rf store
    run run s.lua --target ./app.lua --seed 1 --json
    expect_same "a sparse suite runs before, into and within each fault, and after" \
        "$status $(grep -c '^==> getent hosts app on tests' store/s-*/tests.log)" '0 8'
    expect_same "faults spare it" "$(jq -r 'select(.f == "start").value' store/s-*/history.jsonl | sort -u)" app
    expect "its CPU time is counted" between "$(jq '.cpu_seconds["getent in tests"]' out.txt)" 0.00001 100
}

# Each of four tests takes 0.1 s, and is the first to fail if the fault begins while it runs.
check_head_start() {
    target : '' '' 'for i in 1 2 3 4; do sleep 0.1; [ $(date +%Y) -lt 2030 ] || { echo "test $i"; exit 1; }; done'
    echo 'return { time = 3, workload = tests { sparse = true, pause = 0 }, nemesis = every {
      fault = clock.skew("app", { offset = 20 * 365 * 86400 }), min = 1, max = 1, duration = 1, times = 1 } }' >s.lua
    run hunt s.lua --target ./app.lua --seeds 1..5 --no-coverage
    expect_same "five seeds begin a fault in each test of a sparse suite" \
        "$(grep -o 'suite.sh: exit status 1: test .' out.txt | sort -u | wc -l)" 4
}

check_output() {
    target : '' '' '[ -e /tmp/said ] || { touch /tmp/said; yes "a line" | head -c 9000000; echo the end; }'
    go
    expect_run "long output is cut, with a note" '[02]' 'printed more than 1 MiB'
    expect "$world: the log has its end" grep -q 'the end$' store/s-*/tests.log
    expect "$world: and little more" between "$(stat -c %s store/s-*/tests.log)" 1000000 1100000
    target : '' '' "echo '$(assertion 'Größe ≤ 上限' false)' >\$ANTITHESIS_OUTPUT_DIR/worker-7.jsonl"
    go
    expect_run "any .jsonl file counts, and its text stays intact" 1 '"Größe ≤ 上限" is false'
}

check_many_assertions() {
    seq 100000 | sed "s/.*/$(assertion 'order & is paid' true)/" >many.jsonl
    assertion 'the last order is paid' false >>many.jsonl
    target : '' '' "cp '$PWD/many.jsonl' \$ANTITHESIS_OUTPUT_DIR"
    go
    expect_run "the last of 100,001 different assertions counts" 1 '"the last order is paid" is false'
}

check_reports
check_unreadable_reports
check_output
check_exceptions
[ "$world" = sim ] || finish
check_lists
check_hidden_failures
check_service_as_suite
check_head_start
check_many_assertions
finish
