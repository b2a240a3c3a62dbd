/* What the checks of transactions share. A history passes through these steps:
 * - read_tables.c builds flat tables of transactions, micro-operations, keys and versions.
 * - list_append.c or rw_register.c finds the version that each read saw, the order of versions, and the anomalies that
 *   are not cycles.
 * - witness.c tries to find a serial order quickly.
 * - dependency_graph.c builds the dependency graph, cycles.c finds its cycles, and names.c names them.
 * - certify.c confirms a graph without cycles, and explain_anomaly.c explains an anomaly.
 * Causal consistency has causal.c, atomic visibility has atomic_reads.c, and sequential.c searches for an order if
 * values repeat. */
#pragma once

#include "checkers/elements.h"
#include "checkers/explanations/explanations.h"
#include "checkers/transactions/transactions.h"

/* Copies h to `judged`, but an ok transaction whose result lacks some steps becomes info. Returns the first such
 * transaction, or NONE. unanswered_report then frees the copy, and makes the verdict unknown unless it is invalid. */
uint32_t unanswered_find(const struct history *h, struct history *judged);
void unanswered_report(const struct history *h, struct history *judged, uint32_t op, struct check_result *out);
/* Calls unanswered_find, check_with_evidence and unanswered_report. */
void check_transactions_answered(const struct history *h, const struct evidence *e, const struct check_options *o,
                                 struct check_result *out);

#define TRANSACTIONS_MAX (UINT32_C(1) << 26) /* a node of the graph has 28 bits, and a transaction may take two */
#define VERSION_NONE ((UINT32_C(1) << 28) - 1)

enum micro_kind { MICRO_READ, MICRO_WRITE };

struct micro {
    uint32_t key; /* dense */
    uint32_t kind : 1;
    uint32_t known : 1;    /* a read of an ok transaction, with its result */
    uint32_t external : 1; /* a read of another transaction's write; it creates dependencies */
    uint32_t rmw : 1;      /* an external read, and the transaction overwrites what it saw */
    uint32_t version : 28; /* the version that it wrote or read, or VERSION_NONE */
    struct value value;    /* written, or seen */
};

static inline bool is_dependency(const struct micro *m) {
    return m->external && m->version != VERSION_NONE;
}

enum order { ORDER_DATA, ORDER_PROCESS, ORDER_REALTIME, ORDERS };

/* Versions: first the initial one of each key (its number is the key's), then one for each write. */
struct pairs;
struct tables {
    const struct history *h;
    struct budget *budget;
    enum transactions_workload workload;
    struct memory memory; /* for everything except the order of versions */
    const char *unfit;    /* why the history cannot be judged, or NULL; unfit_op is the cause */
    uint32_t unfit_op;
    bool repeats; /* it is unfit because a value is written twice */

    uint32_t count;         /* transactions; each has the number of its operation */
    enum op_status *status; /* never pending */
    uint8_t *happened;      /* it was ok, or it was info and one of its writes was read */
    uint32_t *first;        /* micro-operations of t: first[t] .. first[t + 1] */
    struct micro *micros;
    uint32_t *after;           /* the first transaction that was invoked after t had ended; count: none */
    uint32_t *next_in_process; /* NONE */

    uint32_t keys;
    struct element_table key_table;

    uint32_t versions;
    uint32_t *writer;              /* transaction; NONE for an initial version */
    uint32_t *written;             /* micro-operation */
    uint32_t *own_before;          /* the writer's previous write to this key, or VERSION_NONE */
    uint8_t *last_of_writer;       /* the writer's last write to this key */
    uint32_t *slots, *slots_first; /* of key k: an open-addressed table of its versions, slots_first[k] .. [k + 1] */

    /* The direct successors of version v start at next[next_first[v]]. An entry holds a version, and the order that it
     * was derived from (enum order << ORDER_SHIFT). */
    uint32_t *next_first, *next;
    struct memory next_memory;
    /* Set if part of the order was inferred by assuming a model. A cycle through that part refutes only that model:
     * strong snapshot isolation for late reads, serializability for infer_versions. */
    bool from_late_reads, from_serial;
    enum order from_serial_order;
};
#define ORDER_SHIFT 28
#define NEXT_VERSION(entry) ((entry) & ((UINT32_C(1) << ORDER_SHIFT) - 1))

/* Builds the tables, with versions only if `unique` (no value is written to a key twice). Returns false if the history
 * is unfit or the budget runs out. */
bool tables_read(struct tables *t, const struct history *h, enum transactions_workload w, bool unique,
                 struct budget *b);
/* Element i of a read of Jepsen's bank is [account, balance], or only the balance of account i. The balance may be a
 * number as text. Returns false if it is neither. */
bool account_in(const struct history *h, struct value read, uint32_t i, struct value *account, struct value *balance);
/* Sets an unknown result that says why tables_read or an ordering step failed. */
void tables_unknown(const struct tables *t, struct check_result *out);
void tables_free(struct tables *t);
/* The version of a key with this value; VERSION_NONE if nobody wrote it. */
uint32_t tables_find(const struct tables *t, uint32_t key, struct value v);
/* Fills `next` from the pairs, if the budget allows it. */
void tables_order(struct tables *t, const struct pairs *p);
/* Records that a version was read, so its writer happened even if it ended info. */
void tables_observe(struct tables *t, uint32_t version);
static inline bool tables_committed(const struct tables *t, uint32_t version) {
    return t->writer[version] != NONE && t->happened[t->writer[version]];
}

enum anomaly {
    DUPLICATE_ELEMENTS,
    GARBAGE_READ,
    TORN_WRITES,
    G1A,
    DIRTY_UPDATE,
    G1B,
    INCOMPATIBLE_ORDER,
    FUTURE_READ,
    INTERNAL,
    LOST_UPDATE,
    CYCLES_FIRST,
    G0 = CYCLES_FIRST,
    G1C,
    G_SINGLE,
    G_NONADJACENT,
    G2_ITEM,
    CYCLES_END,
    /* Then the same with -process and with -realtime. */
    ANOMALIES_END = CYCLES_FIRST + ORDERS * (CYCLES_END - CYCLES_FIRST)
};
#define CYCLE_KINDS (CYCLES_END - CYCLES_FIRST)

void anomaly_print(uint32_t anomaly, struct buffer *out);
/* `seen` has a bit for each anomaly. The name omits "-process" and "-realtime": one bug shows with and without. */
void anomaly_name_worst(uint32_t seen, struct check_result *out);
/* Returns the index, as in consistency_name, of a model that is defined by dependencies, or NONE. "sequential" gives
 * "strong-session-serializable". */
uint32_t consistency_find(const char *name);
enum order consistency_order(uint32_t model); /* the order that the model adds to data dependencies */
uint32_t consistency_ruled_out(uint32_t anomalies,
                               enum transactions_workload w); /* maps a mask of anomalies to a mask of models */
/* Prints "not X; at most Y": the weakest models in `refuted`, and the strongest that are not in `ruled_out`. */
void consistency_bounds(uint32_t refuted, uint32_t ruled_out, struct buffer *out);
bool consistency_needs_serial(uint32_t model);    /* it forbids all cycles */
bool consistency_needs_snapshots(uint32_t model); /* it allows only cycles with two adjacent rw edges */

/* Returns the name that consistency_name has for a name or alias, or NULL. Ignores case and a leading colon. */
const char *consistency_canonical(const char *name);

enum atomicity { ATOMIC_NONE, ATOMIC_LATER_READS, ATOMIC_ALL_READS }; /* which reads must see all of a transaction */
/* A model of Elle's that is not defined by the kinds of cycles that harrow can rule out. */
struct other_model {
    const char *name, *doc;
    uint32_t forbidden; /* a mask of anomalies */
    enum atomicity atomicity;
    const char *stronger; /* the model that proves it; NULL if the two fields above define it exactly */
};
const struct other_model *other_model_find(const char *name); /* NULL for all other names */
/* If it finds one, fills the result except for verdict and detail. The history must be read-committed. */
bool fractured_read_find(struct tables *t, enum atomicity atomicity, struct check_result *out);

/* Decides sequential consistency for tables of registers without versions, and fills the whole result. */
void sequential_judge(struct tables *t, struct check_result *out);
/* Checks that operations outside transactions are linearizable; their values may repeat. */
void check_plain_registers(const struct history *h, const struct check_options *o, struct check_result *out);

struct finding {
    uint64_t count;
    uint32_t txns[2]; /* of an anomaly that is not a cycle; unused ones are NONE */
    uint32_t micro;   /* the micro-operation that shows it, or NONE */
    struct value value;
    uint32_t *cycle; /* transactions: cycle[i] before cycle[i + 1], the last before the first; owned */
    uint8_t *kinds;  /* of the edge from cycle[i]: enum edge_kind; owned */
    uint32_t length;
};
struct findings {
    struct finding of[32];
    uint32_t seen; /* bits of anomalies */
};
void findings_note(struct findings *f, uint32_t anomaly, uint32_t txn, uint32_t other, uint32_t micro, struct value v);
void findings_free(struct findings *f);
/* Sets an invalid result for the model with this name, and explains the most serious of the `forbidden` anomalies. */
void findings_refute(const struct tables *t, const struct findings *f, uint32_t forbidden, const char *name,
                     struct check_result *out);

struct pair { /* version `from` precedes `to`; `to` is encoded like an entry of tables.next */
    uint32_t from, to;
};
struct pairs {
    struct pair *of;
    uint32_t count, capacity;
    struct budget *budget;
};
/* If memory runs out, adds nothing and marks the budget as spent. */
void pairs_add(struct pairs *p, uint32_t from, uint32_t to, enum order order);
void pairs_free(struct pairs *p);

/* These set `version` and `external` of the micro-operations, record anomalies, and fill tables.next. They return false
 * if the budget runs out. list_append_order sets *guessed if the order of some versions is not determined.
 * rw_register_reads fills `pairs`, which the caller frees, with the orders that the reads show directly.
 * rw_register_order adds those that follow from `order` and, with `snapshots`, from late reads. */
bool list_append_order(struct tables *t, struct findings *f, bool *guessed);
bool rw_register_reads(struct tables *t, struct findings *f, struct pairs *pairs);
bool rw_register_order(struct tables *t, enum order order, bool snapshots, struct pairs *pairs);

/* EDGE_PASS leaves a helper node, and does not count as a step of a cycle. */
enum edge_kind { EDGE_WW, EDGE_WR, EDGE_RW, EDGE_PASS, EDGE_PROCESS, EDGE_REALTIME };

/* The first `count` nodes are the transactions. Node count + i stands for all transactions from i on, so that real-time
 * order needs two edges per transaction instead of n^2 in all. Nodes from 2 * count on are hubs: versions with many
 * readers and many successors. Real-time and process edges are computed, not stored. */
struct graph {
    const struct tables *t;
    uint32_t nodes;
    uint32_t hubs;   /* 2 * count */
    uint32_t *first; /* edges of transaction i: first[i] .. first[i + 1]; of hub i: first[count + i] .. */
    uint32_t *edges; /* node | kind << 28 | order << 30 */
    struct memory memory;
};
#define EDGE_NODE(e) ((e) & ((UINT32_C(1) << 28) - 1))
#define EDGE_KIND(e) ((e) >> 28 & 3)
#define EDGE_ORDER(e) ((e) >> 30)
#define EDGE(node, kind, order) ((node) | (uint32_t)(kind) << 28 | (uint32_t)(order) << 30)

/* Returns false if the graph is too large or the budget runs out. The caller frees g->memory. */
bool graph_make(struct graph *g, const struct tables *t);

/* A subgraph. */
struct view {
    const struct graph *g;
    uint32_t kinds;   /* bits of WW, WR, RW */
    enum order order; /* edges of this order and those below */
    /* Splits each transaction into a start (its own node) and a later commit (nodes + t). rw edges lead from start to
     * commit, and all others from commit to start. The cycles of this graph are those without two adjacent rw edges,
     * which are what snapshot isolation forbids (Cerone and Gotsman, J. ACM 2018). */
    bool snapshots;
    const uint32_t *component; /* if not NULL: by node, and only edges within one component count */
};
#define KINDS_ALL (1u << EDGE_WW | 1u << EDGE_WR | 1u << EDGE_RW)

struct step {
    uint32_t node; /* NONE: no more */
    uint8_t kind, order;
};
static inline uint32_t view_nodes(const struct view *w) {
    return w->g->nodes + (w->snapshots ? w->g->t->count : 0);
}
/* The node at which edges to later transactions start. */
static inline uint32_t view_source(const struct view *w, uint32_t txn) {
    return w->snapshots ? w->g->nodes + txn : txn;
}
/* Iterates over the edges that leave a node. *at starts at 0. */
struct step view_step(const struct view *w, uint32_t node, uint32_t *at);

/* Strongly connected components of the part of a view that can be reached from the roots (NULL: all). Tarjan, SIAM J.
 * Comput. 1972, without recursion. */
struct components {
    uint32_t *of;       /* by node: its component (from 1) if that has several transactions, else 0 */
    uint32_t *position; /* by node: order in which components ended; the reverse of it is topological */
    uint32_t *index, *stack, *frames, *at;
    uint32_t count;
    struct memory memory;
};
/* Set `few` if components_find will get roots from which no other node can be reached. */
bool components_allocate(struct components *c, const struct view *w, bool few, struct budget *b);
bool components_find(struct components *c, const struct view *w, const uint32_t *roots, uint32_t roots_count,
                     struct budget *b);

/* Adds the order of versions that holds in any serial order: if one transaction precedes another, so do its versions.
 * The graph must have no cycle. Returns the number of pairs added to t->next. The search is bounded, so it may miss
 * some. */
uint32_t infer_versions(struct tables *t, const struct graph *g, enum order order);

/* Finds and names the cycles under this order. Returns false if the budget ran out before all were found. */
bool cycles_find(const struct graph *g, enum order order, struct findings *f);

/* These search for an order of versions under which the model holds. The graph must have no forbidden cycle, and the
 * history no other anomaly. A contradiction found by inference is recorded in f. */
enum decision certify_snapshots(struct tables *t, const struct graph *g, enum order order);
enum decision certify_serial(struct tables *t, const struct graph *g, enum order order, struct findings *f);
/* certify_snapshots for lists. Exact; UNDECIDED only if the budget is spent. */
enum decision order_unread_appends(const struct graph *g, enum order order);
/* Searches for a serial order of all transactions that respects `order`. The history must have no recorded anomaly. For
 * registers, a known order of versions helps but is not needed. */
enum decision witness_find(const struct tables *t, enum order order);
bool transaction_writes(const struct tables *t, uint32_t txn, uint32_t key);

enum causal_kind { CAUSAL, CAUSAL_MEMORY, CAUSAL_CONVERGENCE, CAUSAL_KINDS };
uint32_t causal_find(const char *name); /* CAUSAL_KINDS if the name is not a causal model */
const char *causal_kind_name(enum causal_kind kind);
/* Fills the whole result. Call it after rw_register_reads has found no anomaly. */
void causal_judge(const struct tables *t, enum causal_kind kind, struct check_result *out);

struct phrase show_table_key(const struct tables *t, uint32_t key);
/* `T1 = operation 5 of client 2: r x 1, w y 2`, a line for each. Also records the names in the picture. */
void transactions_name(const struct tables *t, const uint32_t *txns, uint32_t count, struct buffer *out,
                       struct check_result *result);
/* Explains the most serious anomaly in the mask. */
void findings_explain(const struct tables *t, const struct findings *f, uint32_t anomalies, struct check_result *out);
