#!/usr/bin/env bash
# What harrow sees inside third-party nodes: log lines, assertions, terms and digests.
#     inside.sh [check-all]
# Tier: nightly real-time
# Tier: weekly real-time includes-lower check-all
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"


# The store lives in the Lua state of its only client. Its nodes run the shell commands, and then sleep.
prepare() { # commands, more fields of the target, more fields of the scenario
    printf '%s\nexec sleep 1000\n' "$1" >node.sh
    cat >store.lua <<END
local value, calls, began = nil, 0, os.clock()
return { doc = "a test", ${2:-}
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(value) end, write = function(_, _, v) value = v return ok(v) end },
}
END
    echo "return { nodes = 1, time = 2, min_ops = 1, checks = { linearizable() }, ${3:-}
      workload = register { keys = 1, clients = 1, rate = 30, mix = { read = 1, write = 1 } } }" >s.lua
}
go() { run run s.lua --target ./store.lua --world "$world" --seed 1 --no-report "$@"; }
try() { prepare "$@" && go; }
at() { echo "nemesis = function(c) sleep($1) c:during($2, 0.1) end,"; } # time, fault

check_failures() {
    local line
    while read -r line; do
        try "echo \"$line\" >&2"
        expect_run "a failure by default: $line" 1 "why +logs: ${line:0:8}.*\(n1 at 0.0 s\)"
    done <<'END'
panic: assignment to entry in nil map
fatal error: concurrent map writes
WARNING: DATA RACE
thread 'worker' panicked at src/log.rs:7:5:
==12==ERROR: AddressSanitizer: heap-use-after-free on address 0x602
WARNING: ThreadSanitizer: data race
log.c:3:9: runtime error: signed integer overflow
END
    try 'echo "no panic: all is well"'
    expect_run "other lines are no failures" 0 'checks passed'
    try 'sleep 1; printf "pan"; sleep 0.5; printf "ic: late"'
    expect_run "a line may come in pieces, and lack its end" 1 'why +logs: panic: late'
    go --no-invariants
    expect_run "--no-invariants ignores it" 0 'checks passed'
    try 'echo "panic: a"' 'logs = { defaults = false },'
    expect_run "the defaults can be turned off" 0 'checks passed'
    try 'echo "panic: a"' 'may_exit = true,'
    expect_run "a node that may exit may panic" 0 'logs +valid .*may_exit explains'
    try 'echo "block 7 is corrupt"' 'may_exit = true, logs = { failures = { "%d+ is corrupt" } },'
    expect_run "but it must not print a failure that its target names" 1 'why +logs: block 7 is corrupt'
    try 'sleep 1.01; echo "panic: a"' '' "$(at 0.5 'clock.skew(1)')"
    expect_run "a fault that would explain an exit explains a panic" 0 'logs +valid .*which clock.* explains'
    try 'sleep 1.01; echo "panic: a"' '' "$(at 1.02 'clock.skew(1)')"
    expect_run "but not one that begins a moment later" 1 'why +logs'
    try 'trap "echo panic: a; exit 2" TERM; sleep 1000 & wait' '' "$(at 1 'process.terminate(1)')"
    expect_run "a node may panic while it shuts down" 0 'logs +valid .*SIGTERM explains'
    try 'echo ab' 'logs = { failures = { "a%1" } },'
    expect_run "a pattern that fails later makes the run unknown" 2 'why +logs: the pattern "a%1"'
    try '' 'logs = { failures = { "[error" } },'
    expect_run "a malformed pattern is refused" 254 'store.lua:2: logs: "\[error" is not a Lua pattern'
    try '' 'logs = { moments = { "unnamed" } },'
    expect_run "so is a moment without a name" 254 'moments must be a table indexed by name'
}

check_moments() {
    prepare 'while sleep 0.3; do echo "sending snapshot"; done' \
        'logs = { moments = { sends = "sending snap", ["never \"seen\""] = "x" } },' \
        'nemesis = function(c) c:await("sends") c:during(process.kill("there"), 0.1) end,'
    go
    expect_run "a fault can be aimed at a log line" '[02]' 'faults +valid'
    [ "$world" = sim ] || return 0
    sed -i 's/"sends"/"other"/' s.lua
    go
    expect_run "an unknown moment is refused" 254 'has no moment "other"'
    run moments ./store.lua
    expect_run "harrow moments lists those of a target file" 0 'never "seen" sends'
    run hunt --target ./store.lua --seeds 1 --set faults=moment --set workload=register --set time=3 --no-shrink --json
    expect_run "a hunt counts them" '[012]' '"sends": 1'
    out=$(for seed in {1..10}; do "$harrow" draw --target ./store.lua --seed "$seed" --set faults=moment; done)
    expect_says "and aims faults at them" "$out" 'when = "(sends|never .+seen.+)", '
    sed -i 's/logs = .*//' store.lua
    go
    expect_run "a function cannot await a moment of a target without any" 254 'await needs faults aimed at moments'
    prepare 'sleep 100' '' 'nemesis = every { when = "sends", fault = process.kill("there") },'
    go
    expect_run "a target without moments is refused" 254 'needs faults aimed at moments'
}

assertion() { # type, must_hit, hit, condition, message, details; prints a command that prints the line
    local place='{"file": "log.go", "function": "Append", "begin_line": 42}'
    printf "echo '{\"antithesis_assert\": {%s, %s, %s, \"details\": %s}}'" "\"assert_type\": \"$1\", \"must_hit\": $2" \
        "\"hit\": $3, \"condition\": $4" "\"message\": \"$5\", \"location\": $place" "${6:-null}"
}

# shellcheck disable=SC2016 # the node's shell expands the variables
check_assertions() {
    local sdk='"$ANTITHESIS_SDK_LOCAL_OUTPUT"' fallback='"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"' broken held
    broken=$(assertion always true true false 'indices grow' '{"index": 7}')
    held=$(assertion always true true true 'indices grow' '{"index": 77}')
    try "$broken >$sdk"
    expect_run "a broken \"always\" is invalid, with its place" 1 \
        'why +assertions: "indices grow" is false at log.go:42 in Append \(n1 at .*"index":7\}'
    [ "$world" = sim ] || return 0
    try "$(assertion reachability false true true 'no such state' '{"x": NaN}') >>$fallback"
    expect_run "so is a reached \"unreachable\" as Python writes it" 1 'why +assertions: "no such state" was reached'
    try "if [ -e old ]; then $broken; else $held; fi >$sdk; : >old" '' "$(at 1 'process.kill(1)')"
    expect_run "a restart rewrites the file" 1 'why +assertions: .*at 1.[12] s'
    try "$held >$sdk; sleep 1; { $broken; $held; } >$sdk"
    expect_run "so may a child process" 1 'why +assertions: "indices grow"'
    local command
    for command in "$BASH:0" "$harrow:1" "$PWD/node.sh:1"; do # harrow contains the names of the variables
        chmod +x node.sh
        try "[ -z $sdk ] || $broken >$sdk" "sdk_in_command = true, install = { command = '${command%:*}' },"
        expect_run "sdk_in_command skips only a binary without an SDK: ${command##*/}" "${command##*:}" verdict
    done
    try "echo '{\"antithesis_assert\": {\"hit\": true}}' >$sdk"
    expect_run "an assertion that harrow cannot read is unknown" 2 'why +assertions: harrow cannot read'
    try "{ echo '{\"antithesis_setup\": {}}'; $(assertion always true false false skipped); $held
        $(assertion always true false false 'indices grow'); $(assertion always false false false declared)
        $(assertion reachability false false false declared); $(assertion sometimes true true true full)
        $(assertion sometimes true true false empty); $(assertion reachability true false false rare); } >$sdk"
    expect_run "declarations and assertions that hold are valid" 0 'assertions +valid'
    expect_none "their file is no stray data" "$(grep 'outside its directory' <<<"$out$err")"
    run hunt s.lua --target ./store.lua --seeds 1..2 --json
    expect "\"sometimes\" and \"reachable\" are moments of a hunt" \
        [ "$(grep -cE '"(full": 2|empty": 0|rare": 0|declared)' <<<"$out")" = 3 ]
    expect "so is an \"always\" that must be reached" [ "$(grep -cE '"(skipped": 0|indices grow": 2)' <<<"$out")" = 2 ]
}

# shellcheck disable=SC2016 # the node's shell expands the variables
check_assertions_about_the_disk() {
    local sdk='"$ANTITHESIS_SDK_LOCAL_OUTPUT"' broken error quoting fault
    broken=$(assertion always true true false 'indices grow')
    fault=$(at 0.5 'disk.full(1)')
    for error in 'write log: input/output error' 'No space left on device (os error 28)'; do
        quoting=$(assertion reachability false true true 'cannot append' "{\"err\": \"$error\"}")
        try "sleep 0.55; echo a >data/log; $quoting >$sdk" '' "$fault"
        expect_run "a disk fault explains an assertion with \"$error\"" '[02]' 'assertions +valid .*disk full explains'
    done
    try "$quoting >$sdk" '' "$fault"
    expect_run "but not one before the fault" 1 'why +assertions: "cannot append"'
    try "sleep 0.55; echo a >data/log; { $quoting; $broken; } >$sdk" '' "$fault"
    expect_run "nor an assertion about anything else" 1 'why +assertions: "indices grow"'
}

# shellcheck disable=SC2016 # the node's shell expands the variables
check_no_output_is_lost() {
    local sdk='"$ANTITHESIS_SDK_LOCAL_OUTPUT"' broken
    broken=$(assertion always true true false 'indices grow')
    prepare 'echo first; echo "panic: a" >/dev/stderr; echo third 1<>/dev/stdout; echo "the last line" >/dev/stderr'
    run run s.lua --target ./store.lua --world "$world" --seed 1 --no-report --out "kept-$world"
    expect_run "a node that opens its log again cannot hide a failure" 1 'why +logs: panic: a'
    expect "$world: and the log keeps all lines" \
        [ "$(xargs <"$(echo "kept-$world"/s-*/n1/log)")" = 'first panic: a third the last line' ]
    if command -v perl >/dev/null; then
        try "perl -e 'print STDERR qq(panic: a\\n); truncate STDERR, 0'"
        expect_run "nor can one that truncates it" 1 'why +logs: panic: a'
    fi
    [ "$world" = sim ] || return 0
    local fatal='logs = { failures = { "FATAL bad$" } },'
    try "printf 'x\\000y FATAL bad\\n'" "$fatal"
    expect_run "NUL does not cut a line" 1 'why +logs: x\\u0000y FATAL bad'
    try "printf '%09000d FATAL bad\\n' 0" "$fatal"
    expect_run "a failure may end a long line" 1 'why +logs: 0+ \.\.\. 0+ FATAL bad'
    try "printf '%04087dFATAL bad%09000d\\n' 0 0" "$fatal"
    expect_run "the end of a piece is not the end of the line" 0 'a very long log line'
    try "$broken | tr -d '\n' >$sdk"
    expect_run "the last assertion may lack its newline" 1 'why +assertions: "indices grow" is false'
    try "$broken | head -c 40 >$sdk"
    expect_run "one that breaks off is left out, and the result says so" 0 'an assertion of n1 breaks off'
    try "printf '{\"antithesis_assert\": oops, \"hit\": true}' >$sdk"
    expect_run "any other damage is unknown" 2 'why +assertions: harrow cannot read'
    local once='[ -e old ] || printf "panic: a"; : >old; sync old .'
    try "$once" '' "$(at 1 'process.kill(1)')"
    expect_run "a later kill does not explain a line without its newline" 1 'why +logs: panic: a \(n1 at 0.0 s'
    can "a line without its newline before a power loss" fuse || return 0
    try "$once" '' "$(at 1 'disk.power_loss(1)')"
    expect_run "nor does a power loss drop it" 1 'why +logs: panic: a \(n1 at 0.0 s'
}

check_terms() {
    local status_of='status = function(_, node) return { term = TERM,
        role = (os.clock() - began < 1) == (node.id == 1) and "leader" or "follower" } end,'
    prepare '' "exact_terms = true, ${status_of/TERM/5}"
    sed -i 's/nodes = 1/nodes = 2/' s.lua
    go
    expect_run "two leaders of one term are invalid, even one after the other" 1 'why +terms: n1 and n2 both led term 5'
    sed -i 's/exact_terms = true,/settings = { t = "a" }, exact_terms = function(s) return s.t == "a" end,/' store.lua
    go
    expect_run "a setting can turn that on" 1 'why +terms: n1 and n2 both led term 5'
    sed -i 's/t = "a"/t = "b"/' store.lua
    go
    expect_run "unless the target's terms mean something else" 0 'checks passed'
    sed -i 's/term = 5/term = node.id/; s/t = "b"/t = "a"/' store.lua
    go
    expect_run "each term may have its own leader" 0 'terms +valid +2 terms'
}

check_digests() {
    local wanted body pattern what
    while IFS='|' read -r wanted body pattern what; do
        prepare '' "digest = function(_, node) calls = calls + 1 return $body end," 'settle = 2,'
        sed -i 's/nodes = 1/nodes = 3/' s.lua
        go
        expect_run "$what" "$wanted" "$pattern"
        [ "$world" = sim ] || return 0
    done <<'END'
1|node.id // 3, 9|why +recovers: the states of n1 and n3 differ at version 9; .* 0 and 1|different digests are invalid
1|("x"):rep(99) .. node.id|why +recovers: the states of n1 and n2 differ; .*#|also long ones without a version
0|calls < 4 and node.id or 0|recovers +valid .*digests are equal|a node has time to catch up
0|node.id < 3 and "same"|digests are equal|a node without data is left out
2|node.id, node.id|why +recovers: the digests cannot be compared|different versions are not compared
2|nil, "busy"|why +recovers: n3 gave no digest of its state: busy|a missing digest is unknown
2|{}|digest returned a table|so is a wrong one
END
}

check_window() { # part
    cc -O1 -o window "$servers/window.c"
    cp "$servers/window.lua" .
    cat >crashes.lua <<'END'
return { nodes = 1, time = 10, min_ops = 1, checks = { linearizable() },
  workload = register { keys = 1, clients = 1, rate = 40, mix = { read = 1, write = 1 } },
  nemesis = every { when = param("aimed", true) and "it replaces its log" or nil, min = 1, max = 4, duration = 0.1,
    fault = disk.power_loss(param("aimed", true) and "there" or 1) } }
END
    run hunt crashes.lua --target ./window.lua --seeds 1..20 --no-shrink
    expect_run "power losses at a log line find a window of 1 ms within 20 seeds" 1 linearizable
    [ "$1" = check-all ] || return 0
    run hunt crashes.lua --target ./window.lua --seeds 1..200 --no-shrink --set aimed=false --json
    expect_run "200 seeds of power losses at random times do not" 0 '"it replaces its log": [1-9][0-9]{2}'
}

can "third-party programs in simulated time" 'local|programs' || finish
world=sim
check_failures
check_moments
check_assertions
if can "assertions about the disk" fuse; then check_assertions_about_the_disk; fi
check_no_output_is_lost
check_terms
check_digests
if can "a window of 1 ms" fuse; then check_window "${1:-check}"; fi
can "the local world" 'network|libpcap' || finish
world=local
try 'echo "panic: a"'
expect_run "a panic is invalid" 1 'why +logs: panic: a'
check_moments
check_assertions
check_no_output_is_lost
check_digests
finish
