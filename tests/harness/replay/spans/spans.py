"""Checks exported spans: `spans.py CHECK FILE...` raises an error if the check fails."""
import collections
import http.server
import json
import re
import subprocess
import sys
import threading


def spans_of(request):
    return [dict(span, start=int(span["startTimeUnixNano"]), end=int(span["endTimeUnixNano"]),
                 what=span["attributes"][0]["value"]["stringValue"])
            for resource in request["resourceSpans"] for span in resource["scopeSpans"][0]["spans"]]


def load(path):
    return spans_of(json.load(open(path)))


def structure(otlp, perfetto):
    spans = load(otlp)
    ids = {(s["traceId"], s["spanId"]) for s in spans}
    assert len(ids) == len(spans)
    assert {s["what"] for s in spans} == {"operation", "try", "message", "sync", "commit", "apply", "fault"}
    for s in spans:
        assert re.fullmatch("[0-9a-f]{32} [0-9a-f]{16}", s["traceId"] + " " + s["spanId"]) and s["start"] <= s["end"], s
        assert s["what"] in ("operation", "fault") or (s["traceId"], s["parentSpanId"]) in ids, s
    slices = [e for e in json.load(open(perfetto))["traceEvents"] if e["ph"] == "X"]
    assert len(slices) == len(spans)
    free = collections.defaultdict(float)
    for e in slices:
        assert e["ts"] >= free[e["tid"]], e
        free[e["tid"]] = e["ts"] + e["dur"]


def lines(document, jsonl):
    batches = open(jsonl, "rb").readlines()
    assert len(batches) > 1 and max(map(len, batches)) <= 1 << 20
    spans = [span for batch in batches for span in spans_of(json.loads(batch))]
    assert sorted(map(str, spans)) == sorted(map(str, load(document)))


def slow_follower(otlp):
    spans = load(otlp)
    commits = {s["traceId"]: s["end"] for s in spans if s["what"] == "commit"}
    assert any(s["what"] == "sync" and s["end"] > commits.get(s["traceId"], s["end"]) + 9e7 for s in spans)


def traceparent(otlp, log):
    tries = {f"00-{s['traceId']}-{s['spanId']}-01" for s in load(otlp) if s["what"] == "try"}
    sent = set(re.findall("traceparent (.*)$", open(log).read(), re.M))
    assert sent and sent == tries, (len(sent), len(tries))


def collector(otlp, harrow):
    received = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            assert self.headers["Content-Type"] == "application/json"
            if self.path == "/v1/traces":
                received.extend(spans_of(request))
            self.send_response(404 if self.path == "/missing" else 200)
            self.end_headers()
            self.wfile.write(b'{"partialSuccess": {"rejectedSpans": "%d"}}' % (self.path == "/full"))

    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    for path, error in ("", ""), ("/missing", "HTTP status 404"), ("/full", "rejects some spans"):
        url = f"http://127.0.0.1:{server.server_port}{path}"
        done = subprocess.run([harrow, "replay", "last", "--otlp", url], capture_output=True, text=True)
        assert (done.returncode > 2) == bool(error) and error in done.stderr, done
    assert received == load(otlp)


globals()[sys.argv[1]](*sys.argv[2:])
