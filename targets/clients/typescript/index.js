// Client programs and check programs for harrow. A client program passes one function for each operation to serve().
// A check program passes one function to check().
//
// A value is any JSON. An integer arrives as a number, or as a bigint if a number cannot hold it exactly. Any other
// number arrives as a Decimal. parse() and stringify() keep all three exact.
//
// This is JavaScript with types in comments, so that Node.js runs it without a compiler. tsc generates index.d.ts.
import { fstatSync } from "node:fs";
import { Socket } from "node:net";
import process from "node:process";
import { inspect } from "node:util";
import { parse, stringify } from "./json.js";

export { Decimal, parse, stringify } from "./json.js";

/**
 * @template [Value=any]
 * @typedef {object} Request
 * @property {string} f The name of the operation.
 * @property {string} key
 * @property {Value} value The argument: [expected, new] for cas, the steps for txn.
 * @property {number} node The node to ask.
 * @property {string} address Of that node.
 * @property {number} timeout The seconds that are left. Give your driver a little less.
 * @property {number} client From 1, or 0 for a call of harrow itself, such as "ready".
 */

/**
 * What ok(), fail(), retry() and unknown() return. Their `node` is the id or address of the node that answered.
 * @typedef {{type: "ok" | "fail" | "retry" | "info", value?: unknown, error?: string, node?: number | string}} Outcome
 */

/** @typedef {(request: Request) => Outcome | Promise<Outcome>} Handler */

/**
 * An operation of a history. `harrow help HistoryOp` describes the fields. Times are in seconds.
 * @typedef {object} Operation
 * @property {number} index
 * @property {number} process
 * @property {number | null} node
 * @property {string} f
 * @property {string} key
 * @property {any} argument
 * @property {any} result
 * @property {"ok" | "fail" | "info" | "pending"} status
 * @property {string | null} error
 * @property {number | null} intended
 * @property {number} invoked
 * @property {number | null} completed
 * @property {boolean} final
 */

/**
 * @typedef {object} Verdict
 * @property {"valid" | "invalid" | "unknown"} verdict
 * @property {string} [cause] A few words that are the same for each failure of this kind, such as "lost update".
 * @property {string} [message]
 * @property {number[]} [operations] The indexes of the operations that the report highlights.
 */

/**
 * The operation took effect.
 * @param {unknown} [value]
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export function ok(value, node) {
  return { type: "ok", value, node };
}

/**
 * The operation did not take effect, and never will.
 * @param {unknown} reason An error or a string.
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export function fail(reason, node) {
  return { type: "fail", error: oneLine(reason), node };
}

/**
 * The operation did not take effect, as when nothing was sent. harrow may try it again, also on another node.
 * @param {unknown} reason
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export function retry(reason, node) {
  return { type: "retry", error: oneLine(reason), node };
}

/**
 * The operation may have taken effect, or may still do so. If in doubt, return this.
 * @param {unknown} reason
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export function unknown(reason, node) {
  return { type: "info", error: oneLine(reason), node };
}

/**
 * Calls the function for each request, without waiting for earlier ones. Ends the program when the run is over.
 * An exception that a function does not handle is an unknown outcome. A failed assertion or a runtime error, such as
 * a TypeError, also fails the run.
 * @param {Record<string, Handler>} handlers
 * @returns {Promise<void>}
 */
export async function serve(handlers) {
  if (!fstatSync(0).isSocket()) {
    throw new Error("harrow must start this program, from a target file whose `client` returns shared = true");
  }
  const channel = new Socket({ fd: 0, readable: true, writable: true }); // for both requests and answers
  channel.write(stringify({ type: "ready" }) + "\n");
  for await (const line of lines(channel)) {
    answer(handlers, parse(line)).then((text) => channel.write(text + "\n"));
  }
  process.exit(0); // a driver's connections would keep the program alive
}

/**
 * Passes the history to `judge`, and gives its verdict to harrow. What `judge` prints goes to standard error.
 * @param {(history: Operation[]) => Verdict | Promise<Verdict>} judge
 * @returns {Promise<void>}
 */
export async function check(judge) {
  const history = [];
  for await (const line of lines(process.stdin)) {
    const operation = parse(line);
    for (const name of ["intended", "invoked", "completed"]) {
      if (operation[name] !== null) operation[name] = Number(String(operation[name]));
    }
    history.push(operation);
  }

  const write = process.stdout.write.bind(process.stdout);
  process.stdout.write = process.stderr.write.bind(process.stderr);
  write(stringify(await judge(history)) + "\n");
}

/**
 * @param {Record<string, Handler>} handlers
 * @param {Request & {id: number}} fields
 */
async function answer(handlers, { id, ...request }) {
  if (!Object.hasOwn(handlers, request.f)) {
    return stringify({ id, ...fail(`no function for '${request.f}'`), unsupported: true });
  }
  try {
    const outcome = await handlers[request.f]({ ...request, timeout: Number(String(request.timeout)) });
    if (!outcome || !["ok", "fail", "retry", "info"].includes(outcome.type)) {
      throw new TypeError(`the function for '${request.f}' must return ok(), fail(), retry() or unknown()`);
    }
    return stringify({ id, ...outcome });
  } catch (error) {
    const stack = inspect(error).toWellFormed();
    console.error(stack);
    return stringify({ id, ...unknown(error), exception: true, stack });
  }
}

/** @param {unknown} reason */
function oneLine(reason) {
  return String(reason)
    .trim()
    .replace(/\s+/g, " ")
    .replace(/\p{Surrogate}/gu, "?");
}

/**
 * The module readline would also end a line at U+2028, which a JSON string may contain.
 * @param {any} stream
 */
async function* lines(stream) {
  let start = "";
  for await (const chunk of stream.setEncoding("utf8")) {
    const parts = String(chunk).split("\n");
    parts[0] = start + parts[0];
    start = parts.pop() || "";
    yield* parts;
  }
}
