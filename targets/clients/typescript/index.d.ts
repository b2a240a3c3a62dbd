export { Decimal, parse, stringify } from "./json.js";
export type Request<Value = any> = {
    /**
     * The name of the operation.
     */
    f: string;
    key: string;
    /**
     * The argument: [expected, new] for cas, the steps for txn.
     */
    value: Value;
    /**
     * The node to ask.
     */
    node: number;
    /**
     * Of that node.
     */
    address: string;
    /**
     * The seconds that are left. Give your driver a little less.
     */
    timeout: number;
    /**
     * From 1, or 0 for a call of harrow itself, such as "ready".
     */
    client: number;
};
export type Outcome = {
    type: "ok" | "fail" | "retry" | "info";
    value?: unknown;
    error?: string;
    node?: number | string;
};
export type Handler = (request: Request) => Outcome | Promise<Outcome>;
export type Operation = {
    index: number;
    process: number;
    node: number | null;
    f: string;
    key: string;
    argument: any;
    result: any;
    status: "ok" | "fail" | "info" | "pending";
    error: string | null;
    intended: number | null;
    invoked: number;
    completed: number | null;
    final: boolean;
};
export type Verdict = {
    verdict: "valid" | "invalid" | "unknown";
    /**
     * A few words that are the same for each failure of this kind, such as "lost update".
     */
    cause?: string;
    message?: string;
    /**
     * The indexes of the operations that the report highlights.
     */
    operations?: number[];
};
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
export declare function ok(value?: unknown, node?: number | string): Outcome;
/**
 * The operation did not take effect, and never will.
 * @param {unknown} reason An error or a string.
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export declare function fail(reason: unknown, node?: number | string): Outcome;
/**
 * The operation did not take effect, as when nothing was sent. harrow may try it again, also on another node.
 * @param {unknown} reason
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export declare function retry(reason: unknown, node?: number | string): Outcome;
/**
 * The operation may have taken effect, or may still do so. If in doubt, return this.
 * @param {unknown} reason
 * @param {number | string} [node]
 * @returns {Outcome}
 */
export declare function unknown(reason: unknown, node?: number | string): Outcome;
/**
 * Calls the function for each request, without waiting for earlier ones. Ends the program when the run is over.
 * An exception that a function does not handle is an unknown outcome. A failed assertion or a runtime error, such as
 * a TypeError, also fails the run.
 * @param {Record<string, Handler>} handlers
 * @returns {Promise<void>}
 */
export declare function serve(handlers: Record<string, Handler>): Promise<void>;
/**
 * Passes the history to `judge`, and gives its verdict to harrow. What `judge` prints goes to standard error.
 * @param {(history: Operation[]) => Verdict | Promise<Verdict>} judge
 * @returns {Promise<void>}
 */
export declare function check(judge: (history: Operation[]) => Verdict | Promise<Verdict>): Promise<void>;
