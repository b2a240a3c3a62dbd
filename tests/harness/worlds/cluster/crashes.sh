#!/usr/bin/env bash
# Each crash of a node is seen, and named by its place. And what harrow spares itself once a node has crashed.
# Tier: nightly real-time
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "crashes of third-party programs" 'local|programs' || finish
cc -g -O1 -rdynamic -pthread -o crashes "$servers/crashes.c"
line_of() { grep -n "line: $1" "$servers/crashes.c" | cut -d: -f1; }

# The store lives in the Lua state of its only client. Its nodes run the shell commands, and then sleep.
prepare() { # commands, more fields of the target, more fields of the scenario
    printf 'here=%s\n%s\nexec sleep 1000\n' "$PWD" "$1" >node.sh
    cat >store.lua <<END
return { doc = "a test", ready = function() return true end, open = function() return {} end,
  node = function(cluster, node) return { argv = { "sh", cluster.here .. "/node.sh", node.id } } end,
  operations = { read = function() return ok(nil) end }, ${2:-} }
END
    echo "return { nodes = 1, time = 1, min_ops = 1, checks = {},
      workload = register { keys = 1, clients = 1, rate = 10, mix = { read = 1 } }, ${3:-} }" >s.lua
}
go() { run run s.lua --target ./store.lua --world "$world" --seed 1 --no-report --json "$@"; }
try() { prepare "$@" && go; }
crash() { try "exec \$here/crashes $1" "${2:-}"; } # arguments of the program, more fields of the target
cause() { jq -r '.cause_id // .verdict' out.txt; }
expect_cause() { expect_same "$world: $1" "$(cause)" "$2"; }
expect_no_crash() { expect_same "$world: $1" "$(jq -c '[.checks[] | select(.verdict == "invalid")]' out.txt)" '[]'; }
crashed=exits/crash: logged=logs/logged-failure:
assertion="$crashed crashes.c: assertion strcmp(how, \"assert\") != 0"
store="$crashed crashes.c in store_entry, from append_entry: SIGSEGV"
vote="$crashed crashes.c in count_vote, from work: SIGSEGV"

check_stacks() {
    local arguments
    for arguments in 'main append' 'thread append raises' 'main append aborts' 'thread append exits' \
        'zombie append' 'awaited append exits'; do
        crash "$arguments"
        expect_cause "the top frames name a crash: $arguments" "$store"
    done
    expect_says "the result has the line, which the cause leaves out" "$(cat out.txt)" "crashes.c:$(line_of store)"
    expect_same_again "a stored run has the same crashes"
    crash 'main vote'
    expect_cause "another place is another cause" "$vote"
    crash 'main abort'
    expect_says "abort's caller names it" "$(cause)" "^$crashed crashes.c in work, from main: SIGABRT"
    try "\$here/crashes main vote; exit"
    expect_cause "a shell only passes a crash on" "$vote"
    expect_none "so that is one crash" "$(grep 'different crashes' err.txt || true)"
    crash 'thread append recovers'
    expect_no_crash "a signal from which the program recovers is no crash"

    prepare "[ \$1 = 1 ] && exec \$here/crashes main vote; sleep 0.2; exec \$here/crashes polled assert" '' 'nodes = 3,'
    go
    expect_cause "the first of two crashes is the cause" "$vote"
    expect_said "the result shows both" 1 'had 2 different crashes' 'count_vote.*1 time on n1' \
        'assertion.*2 times on n2 n3'
    crash 'zombie vote' 'may_crash = { "in count_vote" },'
    expect_run "a target may expect the crash of a child" 0 'exits +valid .*\(may_crash\)'
    crash 'zombie append' 'may_crash = { "in count_vote" },'
    expect_cause "which excuses no other" "$store"
    crash 'main vote' 'may_crash = { "in count_vote" },'
    expect_cause "nor a memory fault of the node's own process" "$vote"
    try '' 'may_crash = { "[a" },'
    expect_run "a malformed pattern is refused" 254 'store.lua:3: .*"\[a" is not a Lua pattern'
    try '' 'may_crash = true,'
    expect_run "so is anything but a list" 254 'store.lua:3: .*may_crash'
}

# shellcheck disable=SC2016 # the node's shell expands the variables
check_children() {
    crash 'main assert'
    expect_cause "an assertion names a crash" "$assertion"
    crash 'zombie assert'
    expect_cause "also that of a child for which nobody waits" "$assertion"
    crash 'polled assert'
    expect_cause "and of one for which its parent polls" "$assertion"
    try "[ \$1 = b ] && exec \$here/crashes polled assert" 'node = function(cluster)
        local function program(name) return { name = name, argv = { "sh", cluster.here .. "/node.sh", name } } end
        return { programs = { program "a", program "b" } } end,'
    expect_run "it belongs to one of the node's programs" 1 'explains 1 exit; .*child process \(crashes\) of b died'
    echo "[ $world = sim ] || sleep 0.5; kill -ABRT \$\$" >abort.sh # in real time, it lives until harrow looks
    try '' 'started = function(cluster, node)
        local command = "sh " .. cluster.here .. "/abort.sh; [ $? = 134 ]"
        assert(process.run({ "sh", "-c", command }, { node = node, timeout = 5 }) == 0) end,'
    expect_no_crash "a command of the target file is no part of the node"
    crash 'polled kill'
    expect_no_crash "a child that is killed has not crashed"
}

# Each file has a report as its runtime prints it, and the cause in its first line: "CHECK: KIND IN WORDS: PLACE".
check_reports() {
    local file place
    for file in "$servers"/reports/*.txt; do
        tail -n +2 "$file" >report.txt
        place=$(head -n 1 "$file" | cut -d : -f 3-)
        if [[ $(head -n 1 "$file") == exits* ]]; then
            try "sleep 0.1; cat \$here/report.txt; exit 2" 'stays_down = true,' 'settle = 1,'
            expect_cause "the report of ${file##*/}" "$crashed$place"
        else
            try "cat \$here/report.txt"
            expect_cause "the report of ${file##*/}" "$logged$place"
        fi
    done
}

check_long_causes() {
    local long first
    fails_assertion() { try "sleep 0.2; echo \"a: log.c:7: f: Assertion '$1' failed.\"; kill -ABRT \$\$"; }
    long=$(printf 'entry->term && %.0s' {1..10})
    fails_assertion "${long}voted"
    expect_cause "a long cause is kept whole" "$crashed log.c: assertion ${long}voted"
    fails_assertion "$long${long}voted"
    first=$(cause)
    expect_says "one that is too long ends with a hash" "$first" "^$crashed log.c: .* \.\.\. #[0-9a-f]{8}$"
    go
    expect_cause "which is the same in each run" "$first"
    fails_assertion "$long${long}synced"
    expect "and tells crashes apart that differ after the cut" test "$(cause)" != "$first"
}

check_threads() {
    cat >threads.py <<'END'
import os, threading, time
def apply(): {}[os.urandom(8).hex()]
def elect(): assert False, "term %d" % os.getpid()
for work in apply, elect:
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
time.sleep(1000)
END
    try "exec python3 -S \$here/threads.py" 'digest = function(_, node) return node.id end,' 'nodes = 2, settle = 70,'
    expect_cause "an uncaught exception comes before its effects" "$logged threads.py in apply: KeyError"
    expect_said "so does the next, and harrow does not wait" 1 'threads.py:3 in elect: AssertionError \(2 times' \
        'recovers +unknown .*invalid anyway' '^note .*did not wait'
    try "exec python3 -S \$here/threads.py" 'may_crash = { "KeyError", "in elect" },'
    expect_run "a target may expect exceptions" 0 'logs +valid .*may_crash explains'
    sed 's/^def apply.*/def apply(): raise BrokenPipeError/; s/apply, elect/[apply]/' threads.py >main.py
    try "exec python3 -S \$here/main.py"
    expect_run "a thread may end with its connection" 0 'logs +valid .*BrokenPipeError, which a lost connection'
    sed 's/^time.sleep.*/time.sleep(0.2); [][1]/' threads.py >main.py
    try "exec python3 -S \$here/main.py" 'may_crash = { "KeyError", "in elect" },'
    expect_cause "which excuse no exit just after them" "$crashed main.py in <module>: IndexError"
    sed 's/^time.sleep.*/time.sleep(0.2); os.abort()/' threads.py >main.py
    try "exec python3 -S \$here/main.py" 'may_crash = { "KeyError", "in elect" },'
    expect_says "$world: nor an abort" "$(cause)" "^$crashed .*SIGABRT"
    try "python3 -S -c 'import traceback
try: 1 / 0
except Exception: traceback.print_exc()'"
    expect_no_crash "an exception that was caught is no failure"
}

exits() { jq -r '.checks[] | select(.name == "exits").detail' out.txt | grep -Eom 1 '[0-9]+ exits' | cut -d' ' -f1; }
check_crash_loops() {
    local kill='settle = 70, nemesis = function(c) sleep(0.5) c:during(process.kill(1), 0.1) end,'
    local ready='ready = function(_, node)
        return process.run({ "test", "-e", "/tmp/ready" }, { node = node }) == 0 end,'
    local start="rm -f /tmp/ready; [ -e old ] || date +%s >old; age=\$((\$(date +%s) - \$(cat old)))"
    try "$start; if [ -e again ]; then echo 'bad log'; exit 1; fi; touch again /tmp/ready" "$ready" "$kill"
    expect_cause "a node that never starts again stays down" 'recovers/failed-restart: bad log'
    expect "harrow tries less and less often" between "$(exits)" 8 20
    expect_said "and says so" 1 '^note .*failed to start three times'
    try "$start; if [ -e again ] && [ \$age -lt 65 ]; then echo locked; exit 1; fi; touch again /tmp/ready" \
        "$ready" "$kill"
    expect_no_crash "a node that can start again just within the limit recovers"
    try "$start; [ -e again ] || { touch again /tmp/ready; sleep 2; }; echo 'bad log'; exit 1" "$ready" \
        'time = 3, settle = 70,'
    expect_cause "a crash without an excuse is the cause of a crash loop" "$crashed bad log"
    expect "which harrow soon ends" between "$(exits)" 3 7
}

# Each of the two kills leads to a crash of its own.
check_shrinking() {
    prepare "[ -e old ] && exec \$here/crashes main \$(echo append vote | cut -d' ' -f\$1); touch old" '' \
        'nodes = 2, time = 3, nemesis = { function(c) sleep(0.5) c:during(process.kill(2), 0.1) end,
           function(c) sleep(1) c:during(process.kill(1), 0.1) end },'
    run hunt s.lua --target ./store.lua --seeds 1 --no-report
    expect_said "shrinking keeps to the first crash" 1 'cause: .*count_vote' 'process.kill\(2\)'
    expect_none "and drops the other" "$(grep -F 'process.kill(1)' out.txt || true)"
}

check_start() {
    local never='ready = function() return false, "no leader" end, start_limit = 2,'
    try "[ \$1 = 2 ] && echo 'ERROR: no such peer'" "$never" 'nodes = 3,'
    expect_run "a failed start shows the first error of any node" 254 'n1 still does not.*on n2: ERROR: no such peer'
    printf '%b\n' '[main] INFO no error so far' '\terrors.tolerance = none' 'WARN failed to connect, retrying' \
        '{"msg":"cannot resume","level":"info"}' '{"s":"I",  "msg":"failed"}' 'ts=1 level=debug error=nil' \
        'I0105 10:00:00 failed' '10:00:00 W | raft: failed' '10:00 [Note] error log' '10:00\tinfo\tfailed' >harmless.txt
    local line
    for line in 'E0105 10:00:00 no peer' 'ts=1 level=error msg=INFO' 'failed to send INFO' 'cannot open the log'; do
        try "cat \$here/harmless.txt; echo '$line'" "$never"
        expect_run "a line's own level decides: $line" 254 "first error of any node was on n1: $line"
    done
    try "[ \$1 = 3 ] && exec \$here/crashes main assert" "$never" 'nodes = 3,'
    expect_run "or the first exit" 254 'did not start: n3 died of signal 6.*Assertion'
    run hunt s.lua --target ./store.lua --seeds 1 --no-report
    expect_says "a hunt says that this crash came before the run" "$out$err" 'found +seed 1: .*cluster did not start'
}

check_rust() {
    rustc --version >/dev/null 2>&1 || { skip "crashes of Rust: rustc is not installed" && return; }
    echo 'struct Log; impl Log { fn append(&self) { unsafe { (8 as *mut u8).write_volatile(1) } } }
        fn main() { std::thread::sleep(std::time::Duration::from_millis(300)); Log.append() }' >kv.rs
    rustc -Cdebug-assertions=off kv.rs
    try "exec \$here/kv"
    expect_says "$world: a function of Rust is named without debug information" "$(cause)" 'kv::Log::append'
}

world=sim
check_stacks
check_rust
check_children
check_reports
check_long_causes
if command -v python3 >/dev/null; then check_threads; else skip "exceptions of Python: python3 is not installed"; fi
check_crash_loops
check_shrinking
check_start
can "the local world" 'network|libpcap' || finish
world=local
check_children
crash 'thread append raises'
expect_says "local: a stack that the program prints names it" "$(cause)" "^$crashed append_entry, from work: SIGSEGV"
crash 'zombie append'
expect_run "without one, the result says what is missing" 1 'died of signal 11.*only in simulated time'
finish
