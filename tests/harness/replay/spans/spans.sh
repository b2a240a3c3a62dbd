#!/usr/bin/env bash
# harrow replay --perfetto and --otlp, and the setting traceparent. With the argument check-all, OpenTelemetry's
# protobuf definitions and the importer of Chrome's DevTools read the files, if NODE_PATH has them:
#     npm install @opentelemetry/otlp-transformer@0.208.0 @paulirish/trace_engine@0.0.65
# Tier: check
# Tier: nightly includes-lower check-all
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tests/program.bash
. "$here/../../../program.bash"

cat >slow.lua <<'END'
return { time = 3, settle = 1, min_ops = 1, workload = register { keys = 1, clients = 2, rate = 20 },
  nemesis = every { min = 1, max = 1, duration = 1, fault = function(cluster)
    cluster:await_leader()
    return network.slow_link { by = 0.1, bytes_per_s = 20000 }
  end } }
END
run run slow.lua --seed 1 --no-report
run replay last --otlp otlp.json --perfetto trace.json
count=$(sed -n 's/^otlp .*(\([0-9]*\) spans)$/\1/p' <<<"$out")
expect "spans form trees, and slices do not overlap" python3 "$here/spans.py" structure otlp.json trace.json
expect "a slow follower syncs after the commit" python3 "$here/spans.py" slow_follower otlp.json
expect "a collector gets the spans, or its failure is reported" python3 "$here/spans.py" collector otlp.json "$harrow"
run replay last --perfetto missing/trace.json
expect_says "a file that cannot be written is reported" "$err" "cannot write missing/trace.json"

echo 'return { time = 1, settle = 1, min_ops = 1, workload = register { clients = 4, rate = 200 } }' >busy.lua
run run busy.lua --seed 1 --no-report --out busy
run replay last --out busy --otlp busy.json
expect_said "a document that is too long for a collector gets a note" 0 'over 1 MiB.*\.jsonl'
run replay last --out busy --otlp busy.jsonl
expect "a .jsonl file has the same spans in lines of up to 1 MiB" python3 "$here/spans.py" lines busy.json busy.jsonl

read_with() { # package, format, file
    if node -e "require.resolve('$1/package.json')" 2>/dev/null; then
        expect "$1 reads $3" node "$here/importers.js" "$2" "$3" "$count"
    else
        skip "$1 reads $3: the package is not installed"
    fi
}
if [ "${1:-}" = check-all ]; then
    read_with @opentelemetry/otlp-transformer otlp otlp.json
    read_with @paulirish/trace_engine perfetto trace.json
fi

# The server refuses every third request, so that operations have several tries.
cat >echo.lua <<'END'
local server = [[
import http.server, itertools, socketserver, sys
numbers = itertools.count()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/key": print("traceparent", self.headers["traceparent"], file=sys.stderr, flush=True)
        self.send_response(200 if self.path == "/" or next(numbers) % 3 else 503)
        self.end_headers()
socketserver.TCPServer(("0.0.0.0", 8000), Handler).serve_forever()
]]
local function ask(c) return c:get("/key") == 200 and ok() or retry("busy") end
return {
  doc = "prints headers",
  node = function() return { argv = { "/usr/bin/python3", "-c", server } } end,
  ready = function(_, node) return http.connect("http://" .. node.address .. ":8000"):get("/") == 200 end,
  open = function(_, node) return http.connect("http://" .. node.address .. ":8000") end,
  operations = { read = ask, write = ask, cas = ask },
}
END
echo 'return { nodes = 1, time = 1, settle = 1, min_ops = 1,
  workload = register { keys = 1, clients = 1, rate = 10, mix = { read = 1 } } }' >few.lua
can "the header traceparent" 'local|programs' || finish
run run few.lua --target ./echo.lua --seed 1 --set traceparent=true --no-report --out http
expect_status "a run that sends traceparent is valid" 0
run replay last --out http --otlp http.json
grep -rh 'traceparent 00' http >headers.txt || true # probes are no operations, and have no header
expect "each try sends the ids of its span" python3 "$here/spans.py" traceparent http.json headers.txt
finish
