#!/usr/bin/env bash
# A wrong clock, a kill or SIGTERM excuses a deliberate exit, but no runtime error or failed assertion of any
# language. An exception that an event loop swallows is a crash, too.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "runtime errors of third-party programs" 'local|programs' || finish
cat >store.lua <<'END'
return { doc = "a test", open = function() return {} end, operations = { read = function() return ok(nil) end },
  ready = function() return os.clock() < 1 or os.clock() > 2 end,
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh", cluster.here } } end }
END
try() { # FAULT, COMMANDS OF THE NODE
    printf '%s\nexec sleep 1000\n' "$2" >node.sh
    echo "return { nodes = 1, time = 3, min_ops = 1, nemesis = function(c) sleep(1) c:during($1, 0.2) end,
      workload = register { keys = 1, clients = 1, rate = 5, mix = { read = 1 } } }" >s.lua
    run run s.lua --target ./store.lua --seed 1 --no-report
}
python='Traceback (most recent call last):\n  File "a.py", line 1, in f\n    f()\n'
java='Exception in thread "main" java.lang.' rust="thread 'main' panicked at src/a.rs:1:2:\n"
node='\n    at f (/a.js:1:2)\n\nNode.js v18.1.0' print="cat \$1/report.txt"

while IFS='|' read -r check verdict ending report; do
    printf '%b\n' "$report" >report.txt
    try 'clock.skew(1)' "[ -e old ] || { : >old; sleep 1.5; $print; $ending; }"
    expect_says "with a wrong clock, $check is $verdict after '$ending': $report" "$out" "^  $check +$verdict "
done <<END
exits|invalid|exit 1|${python}IndexError: list index out of range
exits|valid|exit 0|${python}IndexError: list index out of range
exits|valid|exit 1|${python}KeyError: 7\nthe clock is wrong
exits|valid|exit 1|${python}Exception: no lease after a KeyError
logs|invalid|:|Exception in thread Thread-1:\n${python}KeyError: 7
logs|valid|:|Exception in thread Thread-1:\n${python}TimeoutError
exits|invalid|exit 2|panic: runtime error: integer divide by zero
logs|invalid|exit 2|panic: interface conversion: interface {} is nil, not int
exits|valid|exit 2|panic: the clock is out of range
exits|invalid|exit 1|${java}RuntimeException\n\tat A.f(A.java:1)\nCaused by: java.lang.NullPointerException
exits|valid|exit 1|${java}IllegalStateException: the clock went back
exits|invalid|kill -ABRT \$\$|${rust}index out of bounds: the len is 0 but the index is 0
logs|invalid|:|${rust}called \`Option::unwrap()\` on a \`None\` value
exits|valid|exit 101|${rust}the clock went back
exits|invalid|exit 1|TypeError: Cannot read properties of null (reading 'term')$node
exits|valid|exit 1|TypeError: fetch failed$node
exits|invalid|kill -ABRT \$\$|store: log.c:41: append: Assertion \`term == 2' failed.
exits|invalid|exit 1|${python}AssertionError: two leaders
exits|invalid|exit 1|${java}AssertionError\n\tat A.f(A.java:1)
exits|invalid|exit 1|${java}IllegalStateException: gap\n\tat a.Checks.assertTrue(Checks.java:1)\n\tat a.A.f(A.java:1)
exits|invalid|exit 101|${rust}assertion \`left == right\` failed
exits|invalid|exit 101|${rust}internal error: entered unreachable code
exits|invalid|exit 2|panic: assertion failed: two leaders
exits|invalid|exit 1|AssertionError [ERR_ASSERTION]: two leaders$node
exits|invalid|kill -FPE \$\$|
END

# An event loop logs an exception, and goes on. Any exception is a crash, unless it only reports a lost connection.
task='ERROR:asyncio:Task exception was never retrieved\nfuture: <Task finished name=Task-2>\n'
netty='WARN An exceptionCaught() event was fired, and it reached at the tail of the pipeline.\n'
frames='\n\tat java.base/java.util.List.get(List.java:9)\n\tat org.example.Log.entry(Log.java:7)'
handler="Exception occurred during processing of request from ('10.0.0.2', 4)\n"
rejected='(node:7) UnhandledPromiseRejectionWarning: '
while IFS='|' read -r expected report; do
    printf '%b\n' "$report" >report.txt
    try 'process.pause(1)' "sleep 2.5; $print"
    expect_says "logs is $expected after: $report" "$out" "^  logs +$expected"
done <<END
invalid .*a.py:1 in f: KeyError|Exception in callback f()\nhandle: <Handle f()>\n${python}KeyError: 7
invalid .*a.py:1 in f: ValueError|$task${python}ValueError: no such term
invalid .*a.py:1 in f: TypeError|Fatal error: protocol.data_received() call failed.\n${python}TypeError: x
valid|$task${python}ConnectionResetError: [Errno 104] Connection reset by peer
valid|$task${python}asyncio.exceptions.IncompleteReadError: 0 bytes read on a total of 4 expected bytes
valid|$task${python}OSError: [Errno 113] Connect call failed ('10.0.0.2', 80)
invalid .*Log.java:7 in entry: java.lang.IllegalStateException|${netty}java.lang.IllegalStateException: gap$frames
valid|${netty}java.io.IOException: Connection reset by peer$frames
invalid .*a.js:3 in vote: TypeError|${rejected}TypeError: x is undefined\n    at vote (/srv/a.js:3:9)
invalid .*a.py:1 in f: AssertionError|$handler${python}AssertionError: bad index
invalid .*a.py:1 in f: KeyError|$handler${python}KeyError: 7
valid|$handler${python}EOFError
invalid .*index out of range|2027/01/01 http: panic serving 10.0.0.2:4: runtime error: index out of range [1]
valid|${rejected}Error: read ECONNRESET\n    at TCP.onStreamRead (node:internal/stream_base_commons:217:20)
END

for row in 'invalid ZeroDivisionError' 'valid FileExistsError'; do
    printf '%b\n' "$python${row#* }" >report.txt
    try 'process.kill(1)' "if [ -e lock ]; then rm lock; $print; exit 1; fi; : >lock"
    expect_says "after a kill: $row" "$out" "^  exits +${row% *} "
    first=$status
    run check last
    expect_status "also in the stored run" "$first"
done
printf '%b\n' "${python}KeyError: 7" >report.txt
try 'process.terminate(1)' "trap '$print; exit 1' TERM; sleep 1000 & wait"
expect_says "SIGTERM allows no runtime error" "$out" '^  exits +invalid .*KeyError'
finish
