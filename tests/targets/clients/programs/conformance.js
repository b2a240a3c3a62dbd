// The functions that mock.py calls.
import process from "node:process";
import { check, fail, ok, retry, serve, unknown } from "./harrow/index.js";

/** @type {(value?: unknown) => void} */
let release;
const released = new Promise((resolve) => (release = resolve));

if (process.argv[2] === "check") {
  check((history) => {
    console.log("chatter");
    if (history.length === 0) return { verdict: "valid" };
    const [first, second] = history;
    if (first.node !== 2 || first.invoked !== 1.000000001 || second.completed !== null || !second.final) {
      return { verdict: "unknown" };
    }
    const message = `${first.f} ${first.argument} ${second.error}`;
    return { verdict: "invalid", cause: "lost update", message, operations: [second.index] };
  });
} else {
  serve({
    fields: (r) => ok([r.f, r.key, r.node, r.address, r.client, r.timeout === 1000.5]),
    ok: () => ok(undefined, 1),
    fail: () => fail("mismatch", "10.0.0.1"),
    retry: () => retry("refused"),
    unknown: () => unknown("lost"),
    throw: () => Promise.reject(new Error("first\nsecond")),
    nothing: (r) => r.value,
    nan: () => ok(NaN),
    chatter: () => ok(console.log("chatter on standard output")),
    echo: (r) => ok(r.value),
    increment: (r) => ok(r.value + 1n),
    wait: (r) => released.then(() => ok(r.value)),
    release: () => ok(release()),
    hang: () => new Promise(() => setInterval(() => {}, 1000)),
  });
}
