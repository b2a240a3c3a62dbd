#!/usr/bin/env bash
# The user's own executables as workload and check.
#     test_commands.sh [sim|local]
# Tier: ci sim
# Tier: ci real-time local
# shellcheck disable=SC2016 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
world=${1:-sim}

script() { # path, text
    mkdir -p "$(dirname "$1")"
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}
# The service runs the commands, and then sleeps. /tmp/starts has a line for each of its starts.
target() { # fields of the service, fields of the file, commands
    script app.sh "echo >>/tmp/starts; ${3:-:}; touch /tmp/up; exec sleep 1000"
    echo "return { doc = 'a test', ${2:-} services = { app = { command = { './app.sh' }, $1 } } }" >app.lua
}
go() { # fields of the scenario, options
    echo "return { time = 2, settle = 2, ${1:-} }" >s.lua
    run run s.lua --target ./app.lua --world "$world" --seed 1 --no-report "${@:2}"
}
assertion() { # message, hit, condition
    printf "echo '%s' >\$ANTITHESIS_SDK_LOCAL_OUTPUT" \
        "{\"antithesis_assert\": {\"assert_type\": \"always\", \"message\": \"$1\", \"hit\": $2, \"condition\": $3}}"
}
last_folder() { dirname "$(find store -name tests.log -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d' ' -f2)"; }
kill_once='nemesis = function(c) sleep(1) c:during(process.kill("all"), 0.1) end,'
quick='workload = tests { pause = 0.05 },'
not_restarted='[ $(wc -l </tmp/starts) = 1 ]'
signal="echo '{\"antithesis_setup\": {\"status\": \"complete\"}}' >>\$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"

# Each command fails if it runs beside one that the convention keeps away from it.
check_convention() {
    local alone='[ -z "$(ls /tmp/running)" ]' stay='touch /tmp/running/$$ && sleep 0.1 && rm /tmp/running/$$'
    script t/first_a 'mkdir /tmp/running && getent hosts app'
    script t/first_b 'mkdir /tmp/running && getent hosts app'
    script t/parallel_driver_p "$alone || echo overlaps; [ ! -e /tmp/serial ] && $stay"
    script t/serial_driver_s "$alone && mkdir /tmp/serial && $stay && rmdir /tmp/serial"
    script t/anytime_a '[ -d /tmp/running ]'
    script t/eventually_e "$alone && rmdir /tmp/running"
    script t/finally_f "$alone"
    script t/helper_h false
    script t/paralel_driver_typo false
    target '' 'tests = "./t",'
    go "$quick"
    expect_run "a template runs by the convention" '[02]' 'tests +valid +([0-9]+) of \1 executions of 6 commands'
    expect_run "a misnamed file is reported, and a helper is not" '[02]' 'did not run: paralel_driver_typo \(no known'
    [ "$world" = sim ] || return 0
    expect "parallel drivers overlap" grep -q overlaps "$(last_folder)/tests.log"
    run replay last
    expect_status "the run can be replayed" 0
}

check_failures() {
    script bad/parallel_driver_bad 'echo "<b>first line"; echo "on $WHERE" >/dev/stderr; exit 3'
    target 'tests = "./bad", env = { WHERE = "the node" }'
    go
    expect_run "a driver's status counts" 1 \
        'why .*tests: parallel_driver_bad exited with status 3.*before any fault: on the node'
    run report last
    expect "$world: its output is on the page" grep -q '&lt;b&gt;first line' "$(last_folder)/report.html"

    script asserts/parallel_driver_wrong "$(assertion 'it adds up' true false)"
    script asserts/anytime_right "$(assertion 'it is there' true true)"
    target '' 'tests = "./asserts",'
    go "$quick" --json
    expect_run "an assertion counts, though other commands empty their files" 1 \
        'parallel_driver_wrong broke an assertion'
    expect_same_again "$world: harrow check agrees"

    script killed/parallel_driver_long "! $not_restarted || sleep 500"
    script killed/finally_never false
    target 'tests = "./killed", ready = { command = { "test", "-e", "/tmp/up" } }'
    go "$quick $kill_once"
    expect_run "a command that dies with its node has not failed" 2 'killed with their node.*kind finally'
    can "$world: a power loss ends a command" fuse || return 0
    target 'tests = { { "sleep", "500", tolerates_faults = true }, timeout = 0.5 }' '' 'echo >file'
    go "${kill_once/process.kill/disk.power_loss}"
    expect_run "commands that are all killed prove nothing" 2 'tests +unknown +0 of'
}

check_suites() {
    script suite.sh '[ -e /tmp/up ]'
    target 'tests = { "./suite.sh" }' '' 'rm -f /tmp/up; sleep 1.5'
    go "$quick $kill_once"
    expect_run "a suite may fail while the system starts or recovers" 0 'left out: [0-9]+ failures'
    target 'tests = { { "./suite.sh", tolerates_faults = true } }' '' "$not_restarted || { rm /tmp/up; sleep 1; }"
    go "$quick $kill_once"
    expect_run "unless it tolerates faults" 1 'suite.sh exited with status 1 at 1\.'

    script suite.sh "$not_restarted"
    target 'tests = { { command = { "./suite.sh" }, name = "read" } }'
    go "$quick $kill_once"
    expect_run "it must pass after the recovery" 1 'read exited with status 1.*s after all faults had ended'
    run shrink last --runs 8 --no-report
    expect "the shrunk scenario keeps the workload" grep -rq 'workload = tests { pause = 0.05 }' store \
        --include='*min*.lua' --include='*shr*.lua'

    script suite.sh "$not_restarted || sleep 1000"
    for kind in suite serial_driver; do
        target "tests = { { './suite.sh', kind = '$kind' }, timeout = 3 }"
        go "$quick $kill_once"
        expect_run "a $kind must not hang then" 1 'did not end within its timeout of 3.0 s'
    done
    script suite.sh "$not_restarted"
    target 'tests = { { "./suite.sh", tolerates_faults = true } }'
    go "${kill_once/0.1/100}"
    expect_run "a driver runs again after a fault that lasts to the end" 1 'suite.sh exited with status 1'
    target '' 'tests = { "false" },'
    go "$kill_once"
    expect_run "a suite that never passes is a wrong set-up" 2 'status 1, before any fault.*the set-up is wrong'
    target 'tests = { "test", "-e", "/tmp/up" }' '' 'sleep 15'
    go
    expect_run "a start may take longer than settle" 0 'tests +valid'
}

check_background() {
    local wait='until [ -e /tmp/go ]; do sleep 0.05; done'
    script late/first_a "($wait; echo alive; $(assertion 'it is late' true false); touch /tmp/done) &"
    script late/eventually_e 'touch /tmp/go; until [ -e /tmp/done ]; do sleep 0.05; done'
    target 'tests = "./late"'
    go
    expect_run "a program in the background can print, and its assertion counts" 1 'first_a broke an assertion: "it is'
    expect "$world: its files are not the node's data" test -z "$(grep -rs 'outside its directory' "$(last_folder)" |
        grep -v ' wrote /tmp/')"
}

check_last_commands() {
    script suite.sh "$not_restarted || mkdir /tmp/odd || ! rmdir /tmp/odd"
    target 'tests = { "./suite.sh" }'
    go "$quick $kill_once"
    expect_run "a suite must not go on failing every other time" 1 'suite.sh exited.*after all faults had ended'
    script suite.sh "$not_restarted"
    target 'count = 2, tests = { "./suite.sh" }'
    for node in app-1 app-2; do
        go "${kill_once/all/$node}"
        expect_run "the last commands run on $node" 1 'suite.sh exited.*after all faults had ended'
    done

    target 'tests = { { "rm", "/tmp/up", kind = "eventually" } }' '' 'sleep 3.9'
    go
    expect_run "an eventually that passes only its second try is unknown" 2 'tests +unknown .*began within `settle`'
    target 'tests = { { "false", kind = "finally" } }'
    go
    expect_run "a finally that also fails after settle is invalid" 1 'tests +invalid +false exited'
    target 'tests = { timeout = 1, { "true", kind = "parallel_driver" }, { "sleep", "1000", kind = "parallel_driver" },
        { "false", kind = "finally" } }'
    run target check app.lua --world sim
    expect_run "target check notices a finally that cannot run" 2 'unknown +tests .*no `finally` command ran'
    echo "return { time = 3, settle = 2, $kill_once }" >s.lua
    run test s.lua --target ./app.lua --seeds 1..2
    expect_run "a command that no seed ran is not exercised" 2 'no seed exercised `tests: false`'
    script lost/finally_f "$(assertion 'nothing is lost' true false); false"
    target 'tests = "./lost"'
    go
    expect "a try that broke an assertion is the last" test "$(grep -c '^==>' "$(last_folder)/tests.log")" = 1

    target 'tests = { { "sleep", "500", kind = "serial_driver" }, { "true", kind = "anytime" }, timeout = 3 }'
    go
    expect_run "no other command makes up for a driver that hangs" 2 'tests +unknown .*no driver passed'
    expect "its timeout counts from its start" grep -q 'to 3\.0.* killed at the end' "$(last_folder)/tests.log"
}

check_templates() {
    script v1/one/singleton_driver_once 'mkdir /tmp/once'
    script v1/two/serial_driver_other "[ ! -e /tmp/once ] && $(assertion 'a refund is paid' false false)"
    target '' 'tests = "./v1",'
    go "$quick" --set template=one
    expect_run "a singleton runs once" 0 '1 of 1 execution of 1 command passed \(template one\)'
    run hunt s.lua --target ./app.lua --seeds 1..6 -j 1
    expect_run "a hunt lists an assertion that is never reached" 0 'never happened.* a refund is paid'
    go '' --set template=three
    expect_run "an unknown template is refused" 254 'the target has one, two'
}

check_signal() {
    local tests='tests = { { "test", "-e", "/tmp/done", tolerates_faults = true }, setup_complete = true }'
    target "$tests" '' "sleep 20; touch /tmp/done; $signal"
    go
    expect_run "commands wait for the set-up signal" 0 'tests +valid'
    target "$tests" 'start_limit = 5,'
    go
    expect_run "but not for ever" 254 'no node sent setup_complete within 5 s'
    target '' '' "$not_restarted || $signal"
    go "$kill_once"
    expect_run "a signal that comes after a fault names the option" 0 'only after a fault.*tests.setup_complete'

    script image/main/parallel_driver_inside '[ -e /tmp/done ] && [ ! -e /usr/bin/env ]'
    "$tree/docs/examples/make-image.sh" app:1 app.tar --programs 'sh sleep touch' \
        --copy image:/opt/antithesis/test/v1 >/dev/null
    echo "return { doc = 'a test', services = { app = { image = './app.tar',
      command = { 'sh', '-c', [[sleep 5; touch /tmp/done; $signal; sleep 1000]] } } } }" >app.lua
    XDG_CACHE_HOME=$temporary/cache go
    expect_run "the templates of an image are found" 0 'passed \(template main\)'
    sed -i "s|image =|user = '999', mounts = { { type = 'bind', source = '$PWD/asserts', read_only = true,\\
      target = '/opt/antithesis/test/v1/bound' } }, &|" app.lua
    XDG_CACHE_HOME=$temporary/cache go '' --set template=bound
    expect_run "and those of a bind mount, for any user" 1 'parallel_driver_wrong broke an assertion'

    mkdir links && ln -s /srv/suite links/linked
    "$tree/docs/examples/make-image.sh" app:2 linked.tar --programs 'sh sleep' --copy asserts:/srv/suite \
        --copy links:/opt/antithesis/test/v1 >/dev/null
    echo "return { doc = 'a test', services = { app = { image = './linked.tar', command = { 'sleep', '1000' },
      tests = { setup_complete = false } } } }" >app.lua
    XDG_CACHE_HOME=$temporary/cache go
    expect_run "a template may be a link within the image" 1 'parallel_driver_wrong broke an assertion'
}

check_declarations() {
    target ''
    go "$kill_once"
    expect_run "a target without tests says what was checked" 0 'checked only exits, logs, assertions and health'
    run hunt s.lua --target ./app.lua --seeds 1 -j 1
    expect_run "a hunt without any load is unknown" 2 'sent no requests.*nothing exercised.*suite = true'
    target '' 'tests = false,'
    run hunt s.lua --target ./app.lua --seeds 1 -j 1
    expect_status "unless it is to check only recovery" 0
    echo 'return { doc = "a test", tests = { "getent", "hosts", "n2" }, ready = function() return true end,
      started = function(_, node) return process.run({ "sleep", "0.3" }, { node = node, timeout = 0.4 }) == 0 end,
      node = function() return { argv = { "sleep", "1000" } } end }' >app.lua
    go
    expect_run "a file without services needs no operations, and its process.run may sleep on a node" 0 'tests +valid'

    script plain/test.sh true
    while IFS='|' read -r tests error; do
        target '' "tests = $tests,"
        go
        expect_run "tests = $tests is refused" 254 "$error"
    done <<'END'
7|tests must be a directory
"./nowhere"|cannot read the directory
"./plain"|has no test command.*test.sh \(no known prefix\)
{ "no-such-program" }|no such program
{ { "true", kind = "finaly" } }|finally
{ { "true", kind = "first", tolerates_faults = true } }|remove tolerates_faults
{ foldr = "t" }|did you mean 'folder'
END
}

[ "$world" = sim ] || can "test commands in the local world" 'local|network|libpcap' || finish
[ "$world" = local ] || can "test commands in simulated time" 'local|programs' || finish
check_convention
check_failures
check_background
[ "$world" = sim ] || finish
check_suites
check_last_commands
check_templates
check_signal
check_declarations
finish
