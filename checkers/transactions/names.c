/* Anomalies and consistency models by name, and which anomaly rules out which model: after Adya (1999), and as in Elle,
 * whose namespace elle.consistency-model names the source of each (implied-anomalies, direct-proscribed-anomalies).
 *
 * - Elements that are there twice are in no history at all, whatever the model. Elle has no names for values that
 *   nobody wrote, and for elements without those that their writer appended before; here they count likewise.
 * - Reads without a common order, and writes on top of what was rolled back, are taken for dirty reads; a read of what
 *   the transaction itself writes only later, for a G1c.
 * - `internal` is the axiom INT of Cerone, Bernardi and Gotsman (CONCUR 2015), which read atomic and all above it keep.
 *   Repeatable read is not above it.
 * - There are no predicates here, so a cycle that breaks serializability breaks repeatable read as well.
 * - Snapshot isolation is the generalized one, which may read from an old snapshot; the strong one may not. */
#include "checkers/transactions/internal.h"

#include <strings.h>

/*| @term duplicate-elements [checks/anomalies]
 *| A list contains an element twice. It violates read-uncommitted, and all stronger models. */

/*| @term garbage-read [checks/anomalies]
 *| A read returned a value that nobody wrote. It violates read-uncommitted, and all stronger models. */

/*| @term torn-writes [checks/anomalies]
 *| A transaction appended two elements to a list, and a read returned the second without the first. It violates
 *| read-uncommitted, and all stronger models. */

/*| @term G0 [checks/anomalies]
 *| A cycle of ww edges. It violates read-uncommitted for lists, and read-committed for registers, and all stronger
 *| models. */

/*| @term G1a [checks/anomalies]
 *| A read of a failed write. It violates read-committed, and all stronger models. */

/*| @term G1b [checks/anomalies]
 *| A read of a value that its writer overwrote in the same transaction. It violates read-committed, and all stronger
 *| models. */

/*| @term G1c [checks/anomalies]
 *| A cycle of ww and wr edges. It violates read-committed, and all stronger models. */

/*| @term dirty-update [checks/anomalies]
 *| A write builds on a failed write. It violates read-committed, and all stronger models. */

/*| @term incompatible-order [checks/anomalies]
 *| A list was read twice, and neither result is a prefix of the other. It violates read-committed, and all stronger
 *| models. */

/*| @term future-read [checks/anomalies]
 *| A transaction read a value that it wrote only later. It violates read-committed, and all stronger models. */

/*| @term internal [checks/anomalies]
 *| A read contradicts what the same transaction had read or written before. It violates snapshot-isolation, and all
 *| stronger models. */

/*| @term lost-update [checks/anomalies]
 *| Two transactions read the same version, and both overwrote it. It violates repeatable-read and snapshot-isolation,
 *| and all stronger models. */

/*| @term G-single-item [checks/anomalies]
 *| A cycle with one rw edge. It violates repeatable-read and snapshot-isolation, and all stronger models. */

/*| @term G-nonadjacent-item [checks/anomalies]
 *| A cycle with several rw edges, no two of which are adjacent. It violates repeatable-read and snapshot-isolation, and
 *| all stronger models. */

/*| @term G2-item [checks/anomalies]
 *| A cycle with two adjacent rw edges. It violates repeatable-read and serializable, and all stronger models. */

/*| @term fractured-read [checks/anomalies]
 *| A transaction saw some writes of another transaction, but not all of them. It violates read-atomic. */

static const struct rule_text anomaly_texts[CYCLES_END] = {
    [DUPLICATE_ELEMENTS] = {"duplicate-elements", CAUSE_TXN_DUPLICATE},
    [GARBAGE_READ] = {"garbage-read", CAUSE_TXN_GARBAGE},
    [TORN_WRITES] = {"torn-writes", CAUSE_TORN_WRITES},
    [G1A] = {"G1a", CAUSE_G1A},
    [DIRTY_UPDATE] = {"dirty-update", CAUSE_DIRTY_UPDATE},
    [G1B] = {"G1b", CAUSE_G1B},
    [INCOMPATIBLE_ORDER] = {"incompatible-order", CAUSE_INCOMPATIBLE_ORDER},
    [FUTURE_READ] = {"future-read", CAUSE_FUTURE_READ},
    [INTERNAL] = {"internal", CAUSE_INTERNAL},
    [LOST_UPDATE] = {"lost-update", CAUSE_LOST_UPDATE},
    [G0] = {"G0", CAUSE_G0},
    [G1C] = {"G1c", CAUSE_G1C},
    [G_SINGLE] = {"G-single-item", CAUSE_G_SINGLE},
    [G_NONADJACENT] = {"G-nonadjacent-item", CAUSE_G_NONADJACENT},
    [G2_ITEM] = {"G2-item", CAUSE_G2_ITEM},
};

static uint32_t order_of(uint32_t anomaly) {
    return anomaly < CYCLES_FIRST ? 0 : (anomaly - CYCLES_FIRST) / CYCLE_KINDS;
}

void anomaly_print(uint32_t anomaly, struct buffer *out) {
    static const char *const orders[ORDERS] = {"", "-process", "-realtime"};
    buffer_printf(out, "%s%s", anomaly_texts[anomaly - order_of(anomaly) * CYCLE_KINDS].name,
                  orders[order_of(anomaly)]);
}

void anomaly_name_worst(uint32_t seen, struct check_result *out) {
    if (!seen) return;
    uint32_t worst = (uint32_t)__builtin_ctz(seen);
    result_cause(out, anomaly_texts[worst - order_of(worst) * CYCLE_KINDS].cause, "");
}

/* What a model forbids beside garbage. */
enum strictness { FORBIDS_G0, FORBIDS_G1, FORBIDS_NONADJACENT, FORBIDS_G2 };

static const struct {
    const char *name, *doc;
    uint8_t strictness, order; /* of the first MODELS, which dependencies tell apart */
} models[] = {
    {"read-uncommitted", "no cycle of ww dependencies (G0); only lists can show such a cycle", FORBIDS_G0, ORDER_DATA},
    {"strong-session-read-uncommitted", "read-uncommitted, and the transactions of each client keep their order",
     FORBIDS_G0, ORDER_PROCESS},
    {"strong-read-uncommitted", "read-uncommitted, and transactions keep their real-time order", FORBIDS_G0,
     ORDER_REALTIME},
    {"read-committed", "no read of a failed or intermediate write, and no cycle of ww and wr dependencies", FORBIDS_G1,
     ORDER_DATA},
    {"strong-session-read-committed", "read-committed, and the transactions of each client keep their order",
     FORBIDS_G1, ORDER_PROCESS},
    {"strong-read-committed", "read-committed, and transactions keep their real-time order", FORBIDS_G1,
     ORDER_REALTIME},
    {"repeatable-read", "a value that was read does not change; equals serializable, as harrow has no predicate reads",
     FORBIDS_G2, ORDER_DATA},
    {"snapshot-isolation", "each transaction reads from one snapshot, and no two overwrite the same version",
     FORBIDS_NONADJACENT, ORDER_DATA},
    {"strong-session-snapshot-isolation",
     "snapshot-isolation, and a snapshot includes all earlier transactions of its client", FORBIDS_NONADJACENT,
     ORDER_PROCESS},
    {"strong-snapshot-isolation",
     "snapshot-isolation, and a snapshot includes all transactions that have already ended", FORBIDS_NONADJACENT,
     ORDER_REALTIME},
    {"serializable", "transactions appear to run one at a time, in some order", FORBIDS_G2, ORDER_DATA},
    {"strong-session-serializable", "serializable, and the transactions of each client keep their order", FORBIDS_G2,
     ORDER_PROCESS},
    {"strict-serializable", "serializable, and transactions keep their real-time order; the default", FORBIDS_G2,
     ORDER_REALTIME},
    {"sequential", "the usual name of strong-session-serializable for single operations", 0, 0},
    {"causal", "for registers: a client that sees a write also sees the writes that it depends on", 0, 0},
    {"causal-memory", "causal, and for each client, one order of the writes explains all its reads", 0, 0},
    {"causal-convergence", "causal, and one order of the writes explains the reads of all clients", 0, 0},
};
#define NAMES (sizeof models / sizeof *models)
#define MODELS 13u
#define REPEATABLE_READ 6u

#define GARBAGE (1u << DUPLICATE_ELEMENTS | 1u << GARBAGE_READ | 1u << TORN_WRITES)
#define G1 (((1u << INTERNAL) - 1) | 1u << G0 | 1u << G1C)
#define ATOMIC (G1 | 1u << INTERNAL)
#define LOST (1u << LOST_UPDATE)
#define SINGLE (LOST | 1u << G_SINGLE)
#define SNAPSHOTS "snapshot-isolation"

static const struct other_model others[] = {
    {"monotonic-atomic-view", "read-committed, and after one write of a transaction, reads see all its writes", G1,
     ATOMIC_LATER_READS},
    {"read-atomic", "read-committed, reads repeat, and a transaction sees all writes of another or none", ATOMIC,
     ATOMIC_ALL_READS},
    {"cursor-stability", "read-committed without lost updates; may be unknown", G1 | LOST, ATOMIC_NONE, SNAPSHOTS},
    {"monotonic-view", "later reads also see what the earlier reads depend on; may be unknown", G1, ATOMIC_LATER_READS,
     SNAPSHOTS},
    {"monotonic-snapshot-read", "each read has a snapshot, which never goes back; may be unknown", G1, ATOMIC_NONE,
     SNAPSHOTS},
    {"consistent-view", "read-committed, and no cycle with one rw dependency; may be unknown", G1 | SINGLE,
     ATOMIC_ALL_READS, SNAPSHOTS},
    {"forward-consistent-view", "consistent-view, and no transaction reads before its start; may be unknown",
     G1 | SINGLE, ATOMIC_ALL_READS, SNAPSHOTS},
    {"update-serializable", "each reader is serializable with all writers; may be unknown", G1 | SINGLE,
     ATOMIC_ALL_READS, "serializable"},
    {"update-atomic", "read-atomic without lost updates; may be unknown", ATOMIC | LOST, ATOMIC_ALL_READS, SNAPSHOTS},
    {"causal-cerone", "read-atomic, and what a transaction sees is transitive; may be unknown", ATOMIC,
     ATOMIC_ALL_READS, SNAPSHOTS},
    {"prefix", "each transaction sees a prefix of one order of all transactions; may be unknown", ATOMIC,
     ATOMIC_ALL_READS, SNAPSHOTS},
    {"parallel-snapshot-isolation", "snapshot-isolation that allows long forks; may be unknown", ATOMIC | SINGLE,
     ATOMIC_ALL_READS, SNAPSHOTS},
#define SESSION(name) {name, "a session guarantee (see the check sessions); may be unknown", GARBAGE, 0, "sequential"}
    SESSION("PRAM"),
    SESSION("read-your-writes"),
    SESSION("monotonic-reads"),
    SESSION("monotonic-writes"),
    SESSION("writes-follow-reads"),
};
#define OTHERS (sizeof others / sizeof *others)

static const char *const aliases[][2] = {
    {"linearizable", "strict-serializable"},
    {"strong-serializable", "strict-serializable"},
    {"session-serializable", "strong-session-serializable"},
    {"conflict-serializable", "serializable"},
    {"view-serializable", "serializable"},
    {"1SR", "serializable"},
    {"PL-1", "read-uncommitted"},
    {"strong-session-PL-1", "strong-session-read-uncommitted"},
    {"strong-PL-1", "strong-read-uncommitted"},
    {"PL-2", "read-committed"},
    {"strong-session-PL-2", "strong-session-read-committed"},
    {"strong-PL-2", "strong-read-committed"},
    {"PL-CS", "cursor-stability"},
    {"PL-2L", "monotonic-view"},
    {"PL-MSR", "monotonic-snapshot-read"},
    {"PL-2+", "consistent-view"},
    {"PL-FCV", "forward-consistent-view"},
    {"PL-SI", "snapshot-isolation"},
    {"PL-2.99", "repeatable-read"},
    {"PL-3U", "update-serializable"},
    {"PL-3", "serializable"},
    {"PL-SS", "strict-serializable"},
};

const char *consistency_name(size_t i) {
    return i < NAMES ? models[i].name : i < NAMES + OTHERS ? others[i - NAMES].name : nullptr;
}

const char *consistency_doc(size_t i) {
    return i < NAMES ? models[i].doc : i < NAMES + OTHERS ? others[i - NAMES].doc : nullptr;
}

const char *consistency_canonical(const char *name) {
    name += *name == ':';
    for (size_t i = 0; i < sizeof aliases / sizeof *aliases; i++)
        if (strcasecmp(aliases[i][0], name) == 0) return aliases[i][1];
    size_t i = 0;
    while (consistency_name(i) && strcasecmp(consistency_name(i), name) != 0) i++;
    return consistency_name(i);
}

bool consistency_known(const char *name) {
    return consistency_canonical(name) != nullptr;
}

static uint32_t strictness_of(const char *name) {
    const char *canonical = consistency_canonical(name);
    uint32_t model = canonical ? consistency_find(canonical) : NONE;
    return model == NONE ? FORBIDS_G0 : models[model].strictness;
}

bool consistency_forbids_read_skew(const char *name) {
    return strictness_of(name) >= FORBIDS_NONADJACENT;
}

bool consistency_forbids_write_skew(const char *name) {
    return strictness_of(name) == FORBIDS_G2;
}

/*| @term consistency [checks/model-options]
 *| The [consistency model](models.md#transactions) for transactions. On the command line, `--consistency` sets it, too.
 *|
 *| `--consistency` accepts all of Elle's names, and Adya's levels such as `PL-2+`. Some of these names are synonyms:
 *|
 *| - `linearizable`, `strong-serializable`: the same as `strict-serializable`.
 *| - `session-serializable`: the same as `strong-session-serializable`.
 *| - `conflict-serializable`, `view-serializable`, `1SR`: the same as `serializable`.
 *|
 *| Each of the following models is invalid with any violation of read-committed. harrow checks two of them exactly, so
 *| they are valid if it finds nothing:
 *|
 *| - `monotonic-atomic-view` is also invalid with a `fractured-read` in which a transaction first sees a write, and
 *|   then misses one.
 *| - `read-atomic` is also invalid with `fractured-read` or `internal`.
 *|
 *| For the others, harrow cannot always reach a verdict. They are invalid with the anomalies below, and valid if the
 *| history satisfies snapshot isolation, which is stronger. If neither is the case, the verdict is unknown.
 *|
 *| - `monotonic-snapshot-read`: no further anomaly.
 *| - `monotonic-view`: what violates monotonic-atomic-view.
 *| - `cursor-stability`: `lost-update`.
 *| - `causal-cerone` and `prefix`: what violates read-atomic.
 *| - `update-atomic`: what violates read-atomic, and `lost-update`.
 *| - `parallel-snapshot-isolation`: what violates update-atomic, and `G-single-item`.
 *| - `consistent-view` and `forward-consistent-view`: `fractured-read`, `lost-update` and `G-single-item`.
 *| - `update-serializable`: what violates consistent-view. This model is valid only if the history is serializable.
 *|
 *| To test session guarantees, use the [`sessions`](models.md#bank-forks-sessions) model. You can also pass `PRAM` or
 *| `read-your-writes` to `--consistency`, but harrow then reports most violations as unknown. */

const struct other_model *other_model_find(const char *name) {
    for (size_t i = 0; i < OTHERS; i++)
        if (strcmp(others[i].name, name) == 0) return &others[i];
    return nullptr;
}

uint32_t consistency_find(const char *name) {
    if (strcmp(name, "sequential") == 0) name = "strong-session-serializable";
    for (uint32_t m = 0; m < MODELS; m++)
        if (strcmp(models[m].name, name) == 0) return m;
    return NONE;
}

const char *causal_kind_name(enum causal_kind kind) {
    return models[NAMES - CAUSAL_KINDS + kind].name;
}

uint32_t causal_find(const char *name) {
    uint32_t kind = 0;
    while (kind < CAUSAL_KINDS && strcmp(causal_kind_name((enum causal_kind)kind), name) != 0) kind++;
    return kind;
}

enum order consistency_order(uint32_t model) {
    return (enum order)models[model].order;
}

bool consistency_needs_serial(uint32_t model) {
    return models[model].strictness == FORBIDS_G2;
}

bool consistency_needs_snapshots(uint32_t model) {
    return models[model].strictness == FORBIDS_NONADJACENT;
}

/* The order of registers' versions is inferred under the premise that no one reads what comes later; so a cycle of
 * writes alone says as much as a G1c there. */
static bool forbids(uint32_t model, uint32_t anomaly, enum transactions_workload w) {
    uint32_t strictness = models[model].strictness;
    if (anomaly <= TORN_WRITES) return true;
    if (anomaly == INTERNAL) return strictness > FORBIDS_G1 && model != REPEATABLE_READ;
    if (anomaly == LOST_UPDATE) return strictness > FORBIDS_G1;
    if (anomaly < CYCLES_FIRST) return strictness >= FORBIDS_G1;
    uint32_t order = (anomaly - CYCLES_FIRST) / CYCLE_KINDS;
    if (order > models[model].order) return false;
    switch (anomaly - order * CYCLE_KINDS) {
    case G0: return strictness >= (w == TRANSACTIONS_RW_REGISTER ? FORBIDS_G1 : FORBIDS_G0);
    case G1C: return strictness >= FORBIDS_G1;
    case G2_ITEM: return strictness == FORBIDS_G2;
    default: return strictness > FORBIDS_G1;
    }
}

uint32_t consistency_ruled_out(uint32_t anomalies, enum transactions_workload w) {
    uint32_t out = 0;
    for (uint32_t m = 0; m < MODELS; m++)
        for (uint32_t a = 0; a < ANOMALIES_END; a++)
            if (anomalies >> a & 1 && forbids(m, a, w)) out |= 1u << m;
    return out;
}

/* Whatever satisfies a satisfies b. */
static bool implies(uint32_t a, uint32_t b) {
    if (a == b) return true;
    if (models[a].order < models[b].order) return false;
    if (b == REPEATABLE_READ) return models[a].strictness == FORBIDS_G2;
    if (a == REPEATABLE_READ) return models[b].strictness <= FORBIDS_G1;
    return models[a].strictness >= models[b].strictness;
}

/* Of a set of models, those that imply no other of it (weakest), or that no other of it implies. */
static void print_bound(uint32_t set, bool weakest, struct buffer *out) {
    const char *separator = "";
    for (uint32_t m = 0; m < MODELS; m++) {
        bool bound = set >> m & 1;
        for (uint32_t o = 0; o < MODELS; o++)
            if (o != m && set >> o & 1 && (weakest ? implies(m, o) : implies(o, m))) bound = false;
        if (!bound) continue;
        buffer_printf(out, "%s%s", separator, models[m].name);
        separator = weakest ? ", not " : " or ";
    }
}

void consistency_bounds(uint32_t refuted, uint32_t ruled_out, struct buffer *out) {
    uint32_t all = (1u << MODELS) - 1;
    buffer_printf(out, "not ");
    print_bound(refuted, true, out);
    if (ruled_out == all) return;
    buffer_printf(out, "; at most ");
    print_bound(all & ~ruled_out, false, out);
}

void findings_note(struct findings *f, uint32_t anomaly, uint32_t txn, uint32_t other, uint32_t micro, struct value v) {
    struct finding *n = &f->of[anomaly];
    f->seen |= 1u << anomaly;
    if (n->count++) return;
    n->txns[0] = txn;
    n->txns[1] = other;
    n->micro = micro;
    n->value = v;
}

void findings_free(struct findings *f) {
    for (uint32_t a = 0; a < ANOMALIES_END; a++) {
        free(f->of[a].cycle);
        free(f->of[a].kinds);
    }
    *f = (struct findings){};
}
