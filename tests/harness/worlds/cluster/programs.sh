#!/usr/bin/env bash
# Nodes with several programs, in both worlds: their order of start, logs, restarts and faults.
# With the argument `check`, it only kills a program in each world.
# Tier: check
# Tier: nightly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "several programs" 'local|programs' || finish

# An orphan in a session of its own holds the port, so a program can start again only if its orphan was killed.
cat >program.py <<'END'
import _signal, _socket, os, sys, time
address, port, exits = sys.argv[1], int(sys.argv[2]), sys.argv[3] == "exits"
def say(text): os.write(1, text.encode() + b"\n")
say("start, first listens: %s" % (_socket.socket().connect_ex((address, 7001)) == 0))
_signal.signal(_signal.SIGTERM, lambda *_: (say("terminated"), os._exit(0)))
time.sleep(0.2)
def listen(port):
    server = _socket.socket()
    server.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
    server.bind((address, port))
    server.listen(1000)
    return server
before = time.monotonic()
orders = listen(port + 10)
if os.fork() == 0:
    os.setsid()
    if os.fork(): os._exit(0)
    server = listen(port)
    while True:
        time.sleep(0.1)
        before, last = time.monotonic(), before
        if before - last > 0.7: say("was paused")
if exits and not os.path.exists("exited"):
    open("exited", "w").close()
    orders._accept()
    sys.exit("giving up")
time.sleep(1000)
END
cat >pair.lua <<'END'
local function listens(node, port) return tcp.connect(node.address, port) ~= nil end
return {
  doc = "two programs",
  settings = { second = { "stays", "exits" }, name = "second" },
  node = function(cluster, node)
    local function argv(...) return { "python3", "-S", cluster.here .. "/program.py", node.address, ... } end
    return { programs = {
      { name = "first", argv = argv(7001, "stays"), ready = function() return listens(node, 7001) end },
      { name = cluster.settings.name, argv = argv(7002, cluster.settings.second) },
    } }
  end,
  ready = function(_, node) return listens(node, 7002) end,
  open = function(_, node) listens(node, 7012) return true end,
  operations = { read = function() return ok(nil) end },
}
END
scenario() { # FILE SECONDS NEMESIS
    cat >"$1" <<END
return { nodes = 1, time = $2, min_ops = 1,
  workload = register { clients = 1, rate = 20, mix = { read = 1 } },
  nemesis = function(cluster) $3 end, checks = { linearizable() } }
END
}
scenario faults.lua 5.5 'local second = { program = "second" }
  cluster:during(process.pause(1, second), 1) sleep(2) cluster:during(process.terminate(1, second), 2)'
scenario kill.lua 1 'cluster:during(process.kill(1, { program = "first" }), 0.1)'
scenario whole.lua 1 'cluster:during(process.kill(1), 0.1)'
scenario power.lua 1 'cluster:during(disk.power_loss(1), 0.1)'
scenario calm.lua 1 ''
scenario typo.lua 1 'cluster:kill(1, { program = "third" })'

run_pair() { # SCENARIO ARGUMENTS...
    rm -rf store
    run run "$@" --seed 1 --out store --no-report
}
lines() { find store -name "$1.log" -exec cat {} + | grep -c "$2" || true; } # PROGRAM PATTERN
starts() { echo "$status: $(lines first ^start) and $(lines second '^start, first listens: True')"; }

for world in sim local; do
    run_pair kill.lua --target ./pair.lua --world $world
    expect_says "$world: a kill restarts only its program" "$(starts) $out $err" '^0: 2 and 1 '
    [ "${1:-}" = check-all ] || continue
    run_pair faults.lua --target ./pair.lua --world $world
    expect_says "$world: terminate restarts only its program" "$(starts) $out $err" '^0: 1 and 2 '
    expect "$world: only that program gets SIGTERM" [ "$(lines first terminated) $(lines second terminated)" = "0 1" ]
    expect "$world: a pause reaches the program's orphan" [ "$(lines second paused)" -ge 1 ]
    [ $world = local ] || expect "$world: and not the other program" [ "$(lines first paused)" = 0 ]
    run_pair whole.lua --target ./pair.lua --world $world
    expect_says "$world: after a kill of the node, both start in their order" "$(starts) $out $err" '^0: 2 and 2 '
    run_pair calm.lua --target ./pair.lua:second=exits --world $world
    expect_says "$world: a program that exits is restarted alone" "$(starts)" '^1: 1 and 2$'
    expect_says "$world: and the verdict names it" "$(tr -s ' \n' ' ' <<<"$out")" \
        'second exited by itself.*n1/second.log: .*giving up'
done
[ "${1:-}" = check-all ] || finish
if can "a power loss of several programs" fuse; then
    run_pair power.lua --target ./pair.lua
    expect_says "a power loss hits all programs" "$(starts) $out $err" ': 2 and 2 '
fi

expect_refused "a fault on an unknown program" "no node has a program 'third'" run typo.lua --target ./pair.lua
expect_refused "a program of a bundled target" "have no named programs" run typo.lua --target raft
expect_refused "two programs of one name" "two programs have the name 'first'" \
    run calm.lua --target ./pair.lua:name=first
expect_refused "a name that is a path" "each program needs a name of" run calm.lua --target ./pair.lua:name=../x
finish
