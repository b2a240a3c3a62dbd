/* libharrow-check checks histories of concurrent and replicated systems: linearizability of registers, stores, lists
 * and counters, transactions as in Elle, and more (harrow_check_name lists the checks).
 *
 *     harrow_history *h = harrow_history_new();
 *     if (harrow_history_import_file(h, "history.jsonl", NULL) == 0) {
 *         harrow_result *r = harrow_check(h, "register", NULL);
 *         if (r) puts(harrow_result_detail(r));
 *         harrow_result_free(r);
 *     }
 *     harrow_history_free(h);
 *
 * A verdict is exact or unknown, never a guess. Checks test the deadline and the memory cap in their innermost loops.
 * Handles are opaque. Returned strings are UTF-8 and live as long as their handle. Different threads may use different
 * histories at the same time. The library ends the process only if malloc fails. See libharrow-check(3). */
#ifndef HARROW_CHECK_H
#define HARROW_CHECK_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define HARROW_API __attribute__((visibility("default")))
#else
#define HARROW_API
#endif

typedef struct harrow_history harrow_history;
typedef struct harrow_result harrow_result;

#define HARROW_CHECK_VERSION_MAJOR 0
#define HARROW_CHECK_VERSION_MINOR 8
#define HARROW_CHECK_VERSION_PATCH 0

/* Version 1.2.3 has the number 10203, which works in #if, and the string "1.2.3". */
#define HARROW_CHECK_VERSION_NUMBER                                                                                    \
    (HARROW_CHECK_VERSION_MAJOR * 10000 + HARROW_CHECK_VERSION_MINOR * 100 + HARROW_CHECK_VERSION_PATCH)
#define HARROW_CHECK_VERSION                                                                                           \
    HARROW_DOTTED_(HARROW_CHECK_VERSION_MAJOR, HARROW_CHECK_VERSION_MINOR, HARROW_CHECK_VERSION_PATCH)
#define HARROW_DOTTED_(major, minor, patch) HARROW_QUOTED_(major) "." HARROW_QUOTED_(minor) "." HARROW_QUOTED_(patch)
#define HARROW_QUOTED_(number) #number

HARROW_API const char *harrow_check_version(void); /* of the library loaded at run time */

HARROW_API harrow_history *harrow_history_new(void);
HARROW_API void harrow_history_free(harrow_history *h); /* h may be NULL, here and in harrow_result_free */

/* Returns the message of the last failed call on this history, such as "history.jsonl:7: ...", or "" if none failed. */
HARROW_API const char *harrow_history_error(const harrow_history *h);

/* These replace the history with the contents of a file or of a buffer. The format is "jsonl", "edn", "jepsen-txt",
 * "porcupine-etcd" or "porcupine-kv"; NULL detects it. They return 0, or -1 with an error and an empty history. */
HARROW_API int harrow_history_import_file(harrow_history *h, const char *path, const char *format);
HARROW_API int harrow_history_import(harrow_history *h, const void *data, size_t size_bytes, const char *format);

/* Says what the files of the following imports call one of harrow's fields, as `harrow check --field` does: "value=v".
 * NULL forgets all such rules. Returns 0, or -1 with an error. */
HARROW_API int harrow_history_field(harrow_history *h, const char *rule);

/* These describe the last import: its format ("" if there was none); whether the last event was truncated and dropped;
 * and how many operations count as concurrent because their times are equal, although the lines order them. */
HARROW_API const char *harrow_history_format(const harrow_history *h);
HARROW_API int harrow_history_cut_short(const harrow_history *h);
HARROW_API uint64_t harrow_history_order_lost(const harrow_history *h);

/* Records an invocation by a process, and returns the operation's number (from 0), or -1 with an error. Times must
 * not decrease. A process may have one open operation at a time, and none after an "info".
 *   function  "read", "write", "cas", "append", "add", "delete", "txn", or any name that a check understands
 *   key       the object that it acts on; NULL if there is only one
 *   argument  as JSON: integers, strings, null and lists of these; NULL means null; of a cas: "[expected, new]" */
HARROW_API int64_t harrow_history_invoke(harrow_history *h, uint64_t time_ns, uint32_t process, const char *function,
                                         const char *key, const char *argument);
/* Records a completion, and returns 0 or -1. The status is "ok" (it happened), "fail" (it did not) or "info" (unknown,
 * as after a timeout). An operation that never completes counts as info. `result` is what a read returned, as JSON, or
 * NULL if there is none. */
HARROW_API int harrow_history_complete(harrow_history *h, uint64_t time_ns, int64_t operation, const char *status,
                                       const char *result);
HARROW_API uint32_t harrow_history_count(const harrow_history *h); /* the number of operations */

typedef enum harrow_verdict { HARROW_VALID, HARROW_UNKNOWN, HARROW_INVALID } harrow_verdict;

typedef struct harrow_options {
    size_t size;               /* sizeof(harrow_options), so that later versions can add fields */
    uint64_t deadline_ms;      /* 0: 60,000 */
    uint64_t memory_bytes_max; /* not counting the history; 0: 2 GiB */
    const char *consistency;   /* for list-append, rw-register; NULL: "strict-serializable" */
    int verdict_only;          /* if not 0, skip the counterexample, which can take longer than the verdict */
    const char *initial;       /* a register's value before its first write, as JSON; NULL: null */
} harrow_options;

/* These return the name, the aliases, the description and the operations of check i (from 0), or NULL past the last
 * check. Aliases and operations are separated by spaces. */
HARROW_API const char *harrow_check_name(size_t i);
HARROW_API const char *harrow_check_also(size_t i);
HARROW_API const char *harrow_check_doc(size_t i);
HARROW_API const char *harrow_check_functions(size_t i);

/* Returns the default check: the simplest one that understands the whole history, or NULL. If the options name a
 * consistency model, only checks that take one are considered. */
HARROW_API const char *harrow_check_guess(const harrow_history *h, const harrow_options *options);
HARROW_API int harrow_check_understands(const harrow_history *h, size_t i); /* 1 if check i fits the history */

/* Checks the history. `check` may be NULL for harrow_check_guess, and `options` NULL for the defaults. Options of a
 * model follow its name: "semaphore:permits=3". Returns NULL with an error if there is no such check, or if the options
 * do not apply to it. If an imported file can be read in several ways, the check imports it again for each, and the
 * verdict is unknown unless they agree. So the file must not change until then. */
HARROW_API harrow_result *harrow_check(harrow_history *h, const char *check, const harrow_options *options);

HARROW_API harrow_verdict harrow_result_verdict(const harrow_result *r);
HARROW_API const char *harrow_result_check(const harrow_result *r);       /* such as "linearizable" */
HARROW_API const char *harrow_result_detail(const harrow_result *r);      /* the reason, in one line */
HARROW_API const char *harrow_result_explanation(const harrow_result *r); /* many lines, or "" */
/* A check that judged nothing is not valid, except with a remark for a history of changes alone.
 * Sets *count to the number of things that the check judged, and returns
 * what they are, such as "successful reads". Returns NULL if it stopped before it had counted, as at a violation. */
HARROW_API const char *harrow_result_judged(const harrow_result *r, uint64_t *count);
/* Returns kind i (from 0) of the things that the check could not judge, or NULL past the last one. Sets their number
 * and the reason. The output pointers may be NULL, here and above. */
HARROW_API const char *harrow_result_left_out(const harrow_result *r, size_t i, uint64_t *count, const char **why);
/* Sets *operations to the numbers of the offending operations in ascending order, and returns their count. */
HARROW_API size_t harrow_result_operations(const harrow_result *r, const uint32_t **operations);
/* Not 0 if time ran out before the offending operations were proved minimal. */
HARROW_API int harrow_result_maybe_fewer(const harrow_result *r);
HARROW_API const char *harrow_verdict_name(harrow_verdict verdict); /* "valid", "unknown", "invalid" */
HARROW_API void harrow_result_free(harrow_result *r);

/* Describes an operation, such as "read x -> 3". NULL if there is no such operation. Valid until the next call. */
HARROW_API const char *harrow_history_describe(harrow_history *h, uint32_t operation);

/* The longest valid orders of some of the offending operations. These return the number of orders (0 if the check has
 * no sequential model, as for transactions), the length of order i, its operation k (from 0), and a description of the
 * state after its first k operations. Past the end they return UINT32_MAX or NULL. */
HARROW_API size_t harrow_result_orders(const harrow_result *r);
HARROW_API size_t harrow_result_order_length(const harrow_result *r, size_t i);
HARROW_API uint32_t harrow_result_order_operation(const harrow_result *r, size_t i, size_t k);
HARROW_API const char *harrow_result_order_state(const harrow_result *r, size_t i, size_t k);
/* Sets *operation to the kth operation that is not in order i, and returns why it cannot come next. NULL past the last
 * one. */
HARROW_API const char *harrow_result_left_over(const harrow_result *r, size_t i, size_t k, uint32_t *operation);

/* Returns why `from` comes before `to` in edge i of a cycle of transactions, or NULL past the last edge. The kind is
 * "ww", "wr", "rw", "process" or "realtime". The output pointers may be NULL. */
HARROW_API const char *harrow_result_edge(const harrow_result *r, size_t i, uint32_t *from, uint32_t *to,
                                          const char **kind);

#ifdef __cplusplus
}
#endif

#endif
