/* Checks of transactions, which read and write several keys at once.
 *
 * A transaction is an operation with f "txn", whose argument and result are lists of micro-operations [f, key, value]:
 * ["append", key, element], ["r", key, the value read or nil] and ["w", key, value]. A plain read, write or append is a
 * transaction with one micro-operation, and a cas is a read and a write. The result of an ok transaction has the values
 * that it read. A failed one did not happen, but a failed cas that returns the value that it found has read that value.
 * An info or pending one happened if an ok transaction read a value that only it wrote; otherwise it is ignored. Keys
 * and written values are integers or strings, and no value is written to a key twice.
 *
 * The two workloads of Elle (Kingsbury and Alvaro, VLDB 2020) are checked with Adya's dependency graph (PhD thesis, MIT
 * 1999). T1 precedes T2 if T2 overwrote what T1 wrote (ww), read it (wr), or overwrote what T1 read (rw). Process order
 * and real-time order add further edges. Each kind of cycle is an anomaly that rules out some consistency models. If a
 * cycle needs one of the further edges, its name has a suffix: G1c-process, G-single-item-realtime.
 *
 * G0                  a cycle of only ww edges
 * G1a                 a read of a value that was rolled back
 * G1b                 a read of a value that its own writer later overwrote
 * G1c                 a cycle of ww and wr edges
 * G-single-item       a cycle with one rw edge; lost-update if two transactions read and overwrite the same version
 * G-nonadjacent-item  a cycle with several rw edges, no two of them adjacent
 * G2-item             a cycle with two adjacent rw edges
 * future-read         a transaction reads a value that it writes only later
 * internal            a transaction does not see what it read or wrote earlier
 * dirty-update        a committed write builds on one that was rolled back
 * duplicate-elements  a list has an element twice
 * incompatible-order  two reads of a list disagree on its order
 * garbage-read        a read of a value that was never written
 * torn-writes         a list has an append, but lacks an earlier one of the same transaction */
#pragma once

#include "checkers/checkers.h"

enum transactions_workload {
    TRANSACTIONS_LIST_APPEND,
    TRANSACTIONS_RW_REGISTER,
    TRANSACTIONS_BALANCES /* only for the bank */
};

/* Return the name and a one-line description of consistency model i, or NULL past the last. The models that are defined
 * by dependencies come first, from "read-uncommitted" to "strict-serializable". Then follow "sequential" (the same as
 * strong-session-serializable) and, for registers only, "causal", "causal-memory" and "causal-convergence". The rest
 * are Elle's other models. consistency_known also accepts aliases. */
const char *consistency_name(size_t i);
const char *consistency_doc(size_t i);
bool consistency_known(const char *name);
bool consistency_forbids_read_skew(const char *name); /* and long forks, as snapshot isolation does */
bool consistency_forbids_write_skew(const char *name);

/* Checks the history against a consistency model (NULL means "strict-serializable"). The result is named after the
 * workload.
 *
 * If it is invalid, `detail` starts with the forbidden anomalies and what they rule out, `explanation` describes the
 * shortest cycle found, and `ops` has its transactions. Valid means that an order of versions was found under which the
 * model holds. For lists, the reads give that order in linear time; only snapshot isolation needs a search, among the
 * unread appends. For registers, part of the order is guessed, and the verdict is unknown if no guess can be confirmed.
 * The three causal models are decided exactly with the patterns of Bouajjani et al. (POPL 2017), in O(n * processes);
 * causal-memory repeats this for each process. If values of registers repeat, a search decides sequential consistency,
 * and for plain operations linearizability. */
void check_transactions(const struct history *h, enum transactions_workload workload, const char *consistency,
                        const struct check_options *o, struct check_result *out);

/* As struct checker defines it, for the results of check_transactions. */
bool rw_register_violation_lasts(const struct check_result *invalid);
bool list_append_violation_lasts(const struct check_result *invalid);

/* Checks transfers between accounts, which are registers of integers. Every transaction that reads all accounts must
 * see the same total, and no balance may be negative. Unknown if fewer than two read all accounts, or none if the total
 * is given. Linear. */
extern const struct model_option total_option;
void check_bank(const struct history *h, const struct check_options *o, struct check_result *out);
/* Recognises Jepsen's format of transfers and reads of all balances, which check_bank also accepts. */
bool is_bank_of_balances(const struct history *h);

/* Each register is written once. Of two transactions that read the same keys, one must see every write that the other
 * sees. Otherwise they form a long fork, which parallel snapshot isolation allows. O(n log n). Unknown unless two
 * transactions read at least two keys in common. */
void check_long_fork(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks the four session guarantees (Terry et al., PDIS 1994) for each key, with each process as a session. There must
 * be an order of the key's versions in which no process goes back, in its reads (monotonic reads, read your writes) or
 * its writes (monotonic writes, writes follow reads). Exact for the four together, and linear. An invalid result names
 * the guarantees in the shortest contradiction. For guarantees across keys, use the strong-session models. */
void check_sessions(const struct history *h, enum transactions_workload workload, const struct check_options *o,
                    struct check_result *out);

/* Checks a pattern of weak isolation. Each is_* function returns whether a history has the shape of one.
 *
 * write-skew: `insert` of [key, [id, null]] or [key, [null, id]] adds a row to one of two tables, if neither has a row
 * for the key. At most one insert per key may succeed (Adya's G2). The key may instead be the operation's key.
 * monotonic: `add` inserts a value greater than all others, with the database's timestamp, and returns [value, time,
 * ...]. `read` returns all such rows. Within a read, values must grow with time. The last read must have every row that
 * an add or a read returned before it began.
 * sequential-writes: `write` k inserts several rows in order. `read` reads them in reverse order, and returns [k, [row
 * or null, ...]]. Once it has found a row, it must find all the remaining ones.
 * causal-reverse: `write` inserts a value, and `read` returns all values. A read that sees a write must see every write
 * that completed before that write began, and must not see a value that was never written. */
named_check check_pattern;
bool is_write_skew(const struct history *h);
bool is_monotonic(const struct history *h);
bool has_monotonic_maps(const struct history *h); /* the rows are maps with :val and :sts, as in Jepsen's test */
bool is_sequential_writes(const struct history *h);
bool is_causal_reverse(const struct history *h);
