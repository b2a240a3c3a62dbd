// Reads exported spans with other people's code: `importers.js otlp|perfetto FILE COUNT`.
const assert = require("assert");
const [format, file, count] = process.argv.slice(2);
const json = JSON.parse(require("fs").readFileSync(file));

// OTLP/JSON differs from protobuf's JSON in its ids, which are hexadecimal. A field that the definitions lack is
// dropped on the way through the wire format, which the comparison finds.
function otlp() {
  const root = require("@opentelemetry/otlp-transformer/build/src/generated/root.js");
  const Request = root.opentelemetry.proto.collector.trace.v1.ExportTraceServiceRequest;
  const spans = json.resourceSpans.flatMap((resource) => resource.scopeSpans[0].spans);
  for (const span of spans)
    for (const id of ["traceId", "spanId", "parentSpanId"])
      if (span[id]) span[id] = Buffer.from(span[id], "hex").toString("base64");
  const decoded = Request.decode(Request.encode(Request.fromObject(json)).finish());
  assert.deepStrictEqual(Request.toObject(decoded, { longs: String, bytes: String }), json);
  assert.strictEqual(spans.length, Number(count));
}

async function perfetto() {
  await import(require.resolve("@paulirish/trace_engine/analyze-trace.mjs")); // defines what a browser would
  const { TraceModel } = await import(require.resolve("@paulirish/trace_engine/models/trace/trace.js"));
  const model = TraceModel.Model.createWithAllHandlers();
  await model.parse(json.traceEvents);
  const { data } = model.parsedTrace();
  const threads = [...data.Renderer.processes.values()].flatMap((process) => [...process.threads.values()]);
  assert.strictEqual(threads.flatMap((thread) => thread.entries).filter((e) => e.ph === "X").length, Number(count));
}

({ otlp, perfetto })[format]();
