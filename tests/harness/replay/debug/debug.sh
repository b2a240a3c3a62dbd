#!/usr/bin/env bash
# harrow replay stops at a moment, and hands a node to gdb, a core file or a shell. gdb never asks a debuginfod server.
#
# Tier: ci
# Tier: ci moments
# shellcheck disable=SC2016 # gdb and the shells under test expand these
# shellcheck source=tests/program.bash
servers=$(cd "$(dirname "${BASH_SOURCE[0]}")/servers" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

unset DEBUGINFOD_URLS
if ! command -v gdb >/dev/null; then
    skip "stopping a replay: gdb is not installed"
    finish
fi

ask_gdb() { # moment, node, gdb's commands...
    run replay last --until "$1" --debug "$2" --debugger "gdb -nx -batch $(printf -- "-ex '%s' " "${@:3}")"
}

# Types Ctrl-C at gdb's prompt on a terminal, and then a command.
check_ctrl_c() { # what, options...
    out=$(python3 - "$harrow" replay last --debugger 'gdb -nx' "${@:2}" <<'END'
import os, pty, signal, sys
signal.alarm(120)
pid, terminal = pty.fork()
if pid == 0:
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    os.execve(sys.argv[1], sys.argv[1:], dict(os.environ, TERM="dumb", LINES="1000"))
for keys in [b"set height 0\n"] + [b"\x03"] * 4 + [b"print 6 * 7\n", b"set confirm off\n", b"quit 7\n"]:
    seen = b""
    while b"(gdb) " not in seen:
        seen += os.read(terminal, 4096)
    print(seen.decode())
    os.write(terminal, keys)
try:
    while os.read(terminal, 4096):
        pass
except OSError:
    print("exit", os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
END
    ) || true
    expect_says "$1: Ctrl-C ends neither gdb nor harrow, which exits like gdb" "${out//$'\n'/}" 'Quit.* = 42.*exit 7$'
}

# shellcheck disable=SC2317 # expect calls it
nothing_runs_here() { ! find /proc/[0-9]*/exe -maxdepth 0 -lname "$PWD/*" 2>/dev/null | grep .; }

gdb_could_attach() {
    [[ $err == *'ptrace: Operation not permitted'* ]] || return 0
    skip "debugging a bundled protocol: gdb may not attach here"
    return 1
}

check_bundled_protocol() {
    run run calm --seed 1 --time 1 --no-report
    expect_refused "a valid run has no failure to stop at" 'name a moment' replay last --debug n1
    expect_refused "an unknown node is refused" "no node 'n9'" replay last --until 0.1 --debug n9
    expect_refused "so is an unknown moment" 'takes seconds' replay last --until op:x --debug n1
    expect_refused "and a debugger that is missing" "no program 'nodb'" replay last --until 1 --debug n1 --debugger nodb
    expect_refused "and --until alone" 'one of --debug' replay last --until 1
    expect_refused "a moment that never comes is an error" 'before the moment' replay last --until 999 --debug n1
    local look=('bt 1' 'print ev->kind' 'print ((struct raft *)state)->role')
    ask_gdb 'log:is leader of term' auto "${look[@]}" 'set $r = (struct raft *)state' finish 'print $r->role'
    gdb_could_attach || return 0
    expect_says "gdb stops before the step that makes a leader, and can take it" "${out//$'\n'/ }" \
        '#0 +step .*= EVENT_.*= ROLE_CANDIDATE .*= ROLE_LEADER '
    run replay last --until 0.2 --debug n1 --debugger 'ls -d /proc/$HARROW_PROCESS'
    expect_status "another debugger gets the id of a process" 0
    expect "that process ends with the debugger" [ ! -e "${out##*$'\n'}" ]
}

check_moments_of_protocol() {
    local first
    run run packet-storm --mutant raft/truncate-always --seed 1 --no-report
    run replay last
    first=$(grep -nE '^ *[0-9.]+  n[0-9]+ (gets|is woken|finishes)' store/*/trace.txt | tail -n 1 | cut -d: -f1)
    ask_gdb failure auto 'bt 1'
    gdb_could_attach || return 0
    expect_says "by default, it stops before the step that breaks an invariant" "${out//$'\n'/ }" \
        "step of line $first .*#0 +step "
    rm -r store
    run run calm --seed 1 --time 1 --no-report
    run replay last --until op:3 --core n2
    expect_says "the core file of a bundled protocol has the step" \
        "$(gdb -nx -batch -iex 'set debuginfod enabled off' -ex bt "$harrow" store/*/n2.core 2>&1)" ' step \('
    sqlite3 store/harrow.db 'UPDATE runs SET seed = 2'
    run replay last --until op:3 --core n2
    expect_says "a replay that differs from the stored run says so" "$err" 'this is not the stored run'
    check_ctrl_c "a bundled protocol" --until 0.2 --debug n1
}

ticks_at() { # node, time: how many ticks the stored run had logged by then
    awk -v node="$1" -v time="$2" '$2 == node && $1 + 0 < time {last = $4 + 0} END {print last}' store/*/logs.txt
}

check_server() { # user
    local first
    run run short.lua --target ./ticker.lua --no-report
    ask_gdb 0.73 n2 'thread apply all bt' 'print ticks'
    first=$out
    expect_says "$1: the backtrace at a time has both threads, and the state of then" "${out//$'\n'/ }" \
        'stopped  at 0.730000 s.* in count .* in main .*\$1 = '"$(ticks_at n2 0.73)$"
    ask_gdb 0.73 n2 'thread apply all bt' 'print ticks'
    expect "$1: a second backtrace is the same" [ "$status $out" = "0 $first" ]
    expect_none "$1: the run is the stored one" "$(grep 'stored run' <<<"$err")"
    echo 'cat n1/ticks n2/ticks; exit 3' >commands
    status=0 out=$(SHELL=/bin/sh "$harrow" replay last --until 0.53 --shell <commands) || status=$?
    expect_says "$1: a shell sees the disks of that time" "$status ${out//$'\n'/ }" \
        "^3 .* $(ticks_at n1 0.53) $(ticks_at n2 0.53)$"
    expect "$1: nothing is left running" nothing_runs_here
}

check_moments_of_server() {
    run run short.lua --target ./ticker.lua --no-report
    ask_gdb 'log:tick 4.' n2 bt 'print own_ticks'
    expect_says "at a log line, gdb shows the thread that prints it" "${out//$'\n'/ }" 'announce \(tick=4\).*\$1 = 4$'
    run replay last --until op:5 --core auto
    expect_says "an operation is a moment" "$status ${out//$'\n'/ }" '^0 .*when operation 5 ends.*core '
    run replay last --until 0.33 --core n2:ticker
    expect_says "a core file outlives the replay" \
        "$(gdb -nx -batch -iex 'set debuginfod enabled off' -ex 'print ticks' ticker store/*/n2.core 2>&1)" \
        "= $(ticks_at n2 0.33)$"
    expect_refused "a process that does not exist is an error" 'no such process' replay last --until 0.3 --core n2:77
    expect_refused "so is a line that never comes" 'before the moment' replay last --until log:tock --core n2
    check_ctrl_c "a server" --until 0.2 --debug n1
    cp "$(command -v sleep)" .
    echo 'touch "$1"; exec ./sleep 1000' >waits.sh
    "$harrow" replay last --until 0.2 --debug n1 --debugger "sh waits.sh $PWD/waiting" >/dev/null &
    await test -e waiting
    kill $!
    wait $! || true
    expect "SIGTERM ends the debugger and the nodes" nothing_runs_here
}

mkdir bundled server
cd bundled
if [ "${1:-}" = moments ]; then check_moments_of_protocol; else check_bundled_protocol; fi
can "debugging a server" 'local|programs' || finish
cd ../server
cc -g -O0 -pthread -o ticker "$servers/ticker.c"
cat >ticker.lua <<'END'
return { doc = "a test", ready = function() return true end, open = function() return {} end,
  node = function(cluster) return { argv = { cluster.here .. "/ticker" } } end,
  operations = { add = function(_, _, amount) return ok(amount) end, read = function() return fail("no") end } }
END
echo 'return { nodes = 2, time = 1, settle = 1, min_ops = 1,
  workload = counter { clients = 1, rate = 20, mix = { read = 0, add = 1 } } }' >short.lua
if [ "${1:-}" != moments ]; then
    check_server "this user"
    finish
fi
check_moments_of_server
as_nobody=(setpriv --reuid=65534 --regid=65534 --clear-groups)
if [ "$(id -u)" -eq 0 ] && "${as_nobody[@]}" unshare -Urm true 2>/dev/null; then
    rm -r store
    cp "$harrow" harrow
    chmod a+rwx . ..
    printf '#!/bin/sh\nHOME=$PWD exec %s ./harrow "$@"\n' "${as_nobody[*]}" >as-nobody
    chmod +x as-nobody
    harrow=./as-nobody check_server "an ordinary user"
fi
finish
