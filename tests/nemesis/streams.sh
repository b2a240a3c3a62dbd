#!/usr/bin/env bash
# HTTP faults, connections that close and unreachable hosts, as a program inside a node sees them.
# Tier: check sim
# Tier: ci real-time local
# Tier: nightly sim shrink
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/program.bash
. "$here/../program.bash"
world=${1:-sim}
can "faults of streams" "${world/sim/programs}" || finish

cp "$here/streams.py" .
cat >app.lua <<'END'
local function app(mode) return { "python3", "-uS", "./streams.py", mode } end
return { doc = "a test", tests = { "true" }, services = {
  server = { command = app "serve", ready = 80 }, far = { command = { "sleep", "100000" } },
  asker = { command = app "ask", ready = 80, after = { "server", "far" } } } }
END
cat >s.lua <<'END'
local function of(options) options.from, options.to = "asker", "server" return options end
local lasts = param("lasts", 5)
local faults = {
  network.http_error(of { method = "post", path = "/before*", status = 503 }),
  network.http_error(of { path = "/after*", after = true }),
  network.http_error(of { method = "LIST", path = "/list", status = 502 }),
  network.http_error(of { path = "/half", p = 0.5 }),
  network.http_abort(of { path = "/abort" }),
  network.http_abort(of { path = "/abort-after", after = true }),
  network.http_delay(of { path = "/slow", by = 0.5 }),
  network.http_delay(of { path = "/slow-after", by = 0.5, after = true }),
  network.http_delay(of { path = "/after/slow", by = 0.5, after = true }),
  network.http_error(of { port = 82 }),
  network.close_after { from = "server", port = 81, bytes = 2000 },
  network.unreachable { between = { "asker", "far" } },
  network.http_error(of { path = "/go" }),
}
if param("lossy", false) then faults[#faults + 1] = network.loss { p = 0.1 } end
return { time = lasts + 1, workload = tests {},
  nemesis = every { min = 0.1, max = 0.1, times = 1, duration = lasts, fault = all_of(table.unpack(faults)) } }
END

try() {
    rm -rf store
    run run s.lua --target ./app.lua --world "$world" --seed 1 --no-report "$@"
}
expect_logged() { expect_said "$world: $1" 0 "${@:2}"; }
expect_statuses() {
    expect_logged "an error comes before the effect$1" '^/before\?a=/b 503 effects 0' '^/before/large 503 effects 0' \
        '^/before/pooled 503 effects 0' '^pieces 503'
    expect_logged "or after it$1" '^/after 500 effects 1' '^/after/large 500 effects 1' '^/after/continue 500 effects 1'
    expect_logged "any word is a method$1" '^/list 502 effects 0' '^/after/list 500 effects 1'
    expect_logged "only the final answer counts, wherever segments end$1" '^hints alone (103 )?500$' \
        '^hints joined 500$' '^hints split (103 )?500$' '^hints straddling (103 )?500$'
}

for lasts in 5 30 120; do # a slow machine needs longer
    try --set lasts=$lasts
    if grep -qs '^done' store/s-*/asker/log && grep -qs '^/after/slow 500' store/s-*/asker/log; then break; fi
done
expect_says "$world: each kind has evidence" "$out" 'faults +valid'
expect_says "$world: the result names what passed unchanged" "$(tr '\n' ' ' <out.txt)" \
    'no HTTP request arrived.*let pipelined|let pipelined.*no HTTP request arrived'
capture cat store/s-*/asker/log
expect_statuses ""
expect_logged "so does an abort" '^/abort ECONNRESET effects 0' '^/abort-after ECONNRESET effects 1'
expect_logged "other traffic passes" '^/before/get 200 effects 1' '^/other 200 effects 1' '^pipelined 2' '^HTTP/2 True'
expect "$world: about half of 40 requests fail" between "$(awk '/^half/ {print $2}' out.txt)" 5 35
expect_logged "a connection closes after exactly its bytes" '^closed after 2000$'
expect_logged "a host is unreachable" '^far EHOSTUNREACH'
expect_same "$world: three requests are delayed" 3 "$(awk '$3 == "took" && $4 >= 0.5' out.txt | wc -l)"
[ "$world" = sim ] || finish

expect_logged "earlier interim answers arrive" '^hints alone 103' '^hints split 103' '^hints straddling 103'
expect_logged "a delay holds up only its request" '^/slow meanwhile 0' '^/slow 200 took 0.5' \
    '^/slow-after meanwhile 1' '^/after/slow 500 took 0.5' '^healed'
run replay last
expect_said "the run replays" 0 'the same as in the stored run'
try --set lossy=true --set lasts=40
capture cat store/s-*/asker/log
expect_statuses ", also if packets are lost"

cat >fails.lua <<'END'
return { time = 2, workload = tests {}, nemesis = { every { max = 0.1, fault = network.delay {} },
  every { max = 0.1, duration = 1,
    fault = network.http_error { from = "asker", method = "POST", path = "/g?", after = true } } } }
END
if [ "${2-}" = shrink ]; then
    sed 's|app "ask",|& logs = { failures = { "/before/pooled" } },|' app.lua >strict.lua
    shrink_into small.lua hunt fails.lua --target ./strict.lua --seeds 1 -j 1 --no-report --no-coverage
    expect_status "a hunt finds the effect of a fault" 1
    expect_says "shrinking keeps the fault with its fields" "$(cat small.lua)" \
        '^    \{ network.http_error .*path = "/g\?".*status = 500'
fi

sed 's|of { port = 82 }|of { port = 83 }|; s|path = "/half"|port = 81, path = "/none"|' s.lua >missed.lua
run run missed.lua --target ./app.lua --seed 1 --no-report
expect_said "a fault says what it has missed" 0 'all traffic went to other ports' 'no request matched the method'

refused() {
    echo "return { workload = register {}, nemesis = every { fault = network.$2 } }" >bad.lua
    expect_refused "$2 is refused" "$1" run bad.lua
}
refused 'needs faults of HTTP and TCP streams' 'http_error {}'
refused 'needs faults of HTTP and TCP streams' 'unreachable {}'
refused 'status must be from 200 to 599, not 50' 'http_error { status = 50 }'
refused 'nodes excludes from and to' 'http_abort { nodes = 1, to = 2 }'
refused 'path must begin with /' 'http_abort { path = "orders" }'
finish
