#!/usr/bin/env bash
# harrow kv is served by a node whose answers come after the client has begun its next try.
# Tier: ci real-time
# shellcheck disable=SC2317 # `await` and the trap call the functions
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

if ! command -v python3 >/dev/null; then
    skip "late answers: python3 is not installed"
    finish
fi

# Forwards the connections of one port to another, and delays all that comes back.
cat >relay.py <<'END'
import asyncio, sys

async def forward(reader, writer, delay):
    loop = asyncio.get_running_loop()
    while data := await reader.read(65536):
        loop.call_later(delay, lambda data=data: writer.is_closing() or writer.write(data))
    loop.call_later(delay, writer.close)

async def serve(reader, writer):
    node_reader, node_writer = await asyncio.open_connection("127.0.0.1", int(sys.argv[2]))
    await asyncio.gather(forward(reader, node_writer, 0), forward(node_reader, writer, float(sys.argv[3])),
                         return_exceptions=True)

async def main():
    server = await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]))
    print("ready", flush=True)
    await server.serve_forever()

asyncio.run(main())
END

pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; wait "${pids[@]}" || true; rm -rf "$temporary"' EXIT
start() { # protocol, delay in seconds
    reserve_ports 3
    direct=$(addresses "${ports[1]}") slow=$(addresses "${ports[2]}")
    "$harrow" node --id 1 --peers "$(addresses "${ports[0]}")" --clients "$direct" --protocol "$1" --data "$1" \
        2>"$1.log" &
    pids+=($!)
    python3 relay.py "${ports[2]}" "${ports[1]}" "$2" >"relay-$1.log" 2>&1 &
    pids+=($!)
    await grep ready "relay-$1.log"
    await "$harrow" kv put first 1 --nodes "$direct"
}

for protocol in pbft raft; do
    start $protocol 1.2
    run kv add counter 1 --nodes "$slow" --timeout 30
    expect_status "$protocol: a write gets its session and its result" 0
    run kv get counter --nodes "$slow" --timeout 30
    expect_said "$protocol: a read gets its result, and the write was applied once" 0 '^1$'
done

run kv lease grant 600 --nodes "$direct" --json
"$harrow" kv lease keep-alive "$(field lease <<<"$out")" --nodes "$slow" --timeout 30 >renewed.txt 2>&1 &
pids+=($!)
await grep . renewed.txt
expect_says "a lease is renewed" "$(cat renewed.txt)" keepalived

start multipaxos 2.1
run kv bench --clients 1 --seconds 7 --nodes "$slow"
expect_status "the benchmark waits longer after a try without an answer" 0
finish
