#!/usr/bin/env bash
# A Go program, which reads and writes without harrow, sees the same errors of TCP as on Linux. With the argument
# "local", the cases run on Linux's TCP, which shows on an idle machine that their expectations are right.
# A goroutine that polls the clock leaves the others about as much time as on Linux.
# Tier: nightly
# shellcheck source=tests/program.bash
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
world=${1:-sim}

can "errors in Go" 'local|programs' || finish
command -v go >/dev/null || { skip "errors in Go: it is not installed" && finish; }
GOCACHE=$PWD/cache CGO_ENABLED=0 go build -o errors "$here/servers/errors.go"

# sees WHAT PEER STEPS PATTERN: the link between the nodes is cut from second 1 on.
sees() {
    cat >errors.lua <<END
return { doc = "a test", ready = function() return true end, open = function() return true end,
  node = function(cluster, node)
    return { argv = { cluster.here .. "/errors", tostring(node.id), cluster.nodes[2].address, "$2", "${3// /\", \"}" } }
  end,
  operations = { read = function() return ok(nil) end } }
END
    rm -rf store
    run run "$here/tcp/servers/fault.lua" --target ./errors.lua --world "$world" --seed 1 --time 3.5 --set fault=cut \
        --set lasts=2.5 --no-report
    expect_says "$1" "$(cat store/*/n1/log)" "^$4\$"
}

sees "a read reports a reset once" reset "read write=1 read intercepted" "ECONNRESET EPIPE end false"
sees "a write reports a reset once" reset "sleep=500 write=1 write=1 read intercepted" "ECONNRESET EPIPE end false"
sees "so does a write of several buffers" reset "sleep=500 writev writev" "ECONNRESET EPIPE"
sees "so does a write that waits" reset "write=20000000 write=1 intercepted" "ECONNRESET EPIPE false"
sees "a reset is no ordinary end after a shutdown" reset "shut read read" "ECONNRESET end"
sees "the first write to a closed peer succeeds" close "read write=1 sleep=100 read write=1 intercepted" \
    "end ok end EPIPE false"
sees "a read reports a timeout" stay "timeout=500 sleep=1400 write=1 read write=1 read" "ok ETIMEDOUT EPIPE end"
sees "a write reports a timeout" stay "timeout=500 sleep=1400 write=20000000 write=1" "ETIMEDOUT EPIPE"

sees "to itself: a read reports a reset" own-reset "read write=1 read" "ECONNRESET EPIPE end"
sees "to itself: a write reports a reset" own-reset "sleep=500 write=1 write=1 read" "ECONNRESET EPIPE end"
sees "to itself: a close with unread data resets" own-close "write=1 sleep=500 write=1 write=1" "ok ECONNRESET EPIPE"
sees "to itself: the first write to a closed end succeeds" own-close "read write=1 sleep=100 write=1 intercepted" \
    "end ok EPIPE false"
sees "to itself: also when its writes are intercepted" own-close "buffer=8192 read write=1 sleep=100 write=1" \
    "end ok EPIPE"

sees "during a cut, a socket takes less than 100 KB" stay "sleep=1400 fill=1000 intercepted" "[4-9][0-9] false"
sees "of large writes, less than 300 KB" stay "sleep=1400 fill=1000000" "([4-9]|[12][0-9])[0-9]"
sees "with SO_SNDBUF, only that much" stay "buffer=8192 sleep=1400 fill=1000" "[0-9]"
[ "$world" = local ] || sees "for which harrow intercepts the writes" stay "buffer=8192 intercepted" true

# On one CPU, the runtime preempts a goroutine after 10 ms, and looks for such a one every 10 ms at the latest.
[ "$world" = sim ] || finish
GOCACHE=$PWD/cache CGO_ENABLED=0 go build -o polls "$here/servers/polls.go"
sed -i 's|cluster.here .. "/errors"|cluster.here .. "/polls"|' errors.lua
echo 'return { nodes = 2, time = 1, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } } }' >calm.lua
rm -rf store
run run calm.lua --target ./errors.lua --seed 1 --no-report
expect "a goroutine that polls the clock does not starve another" between "$(cat store/*/n1/log)" 1 30
expect_says "the result names the loop, and the way out" "$out" 'loops without waiting.*processors=4'
finish
