/* Checkers take a history and return a verdict. With history/ and base/ they form a library that knows nothing of
 * worlds, targets or faults. A checker never crashes or guesses. It tests its deadline and memory cap in its innermost
 * loop, and returns "unknown" if it reaches either.
 *
 * A checker first tries a method that is exact and nearly linear for typical histories. It searches only if that method
 * does not apply. Both "valid" and "invalid" need a proof. The arguments are beside the code, and start in these files:
 *
 * linearizability/internal.h   registers, lists, counters and custom models; search.c has the shortcuts of the search
 * collections/internal.h       queues, stacks and sets
 * coordination/coordination.h  locks, leases and task queues
 * transactions/internal.h      isolation levels, and causal and sequential consistency
 * streams/streams.h            watches, revisions and logs
 * explanations/explanations.h  how a counterexample is reduced to a few operations
 * readings/readings.h          files that can be interpreted in several ways
 *
 * Linearizability is checked for each key separately (Herlihy and Wing's locality theorem, 1990, section 3.1), with the
 * search of Wing and Gong (1993) as improved by Lowe (2017). A model is a sequential specification of one key. It
 * translates each operation into a guard on the state and an effect.
 *
 * All checks read a history in the same way:
 * - An ok operation took effect at one instant between its invocation and its completion. Only the results of reads and
 *   the outcome of a cas are checked. A missing key reads as NIL (in a counter also 0, in a list also []).
 * - A failed operation did not happen. But if a failed cas returns an integer or a string other than the expected
 *   value, it counts as a read of what it returned.
 * - An info or pending operation took effect at one instant after its invocation, or never.
 * - If one operation ends in the nanosecond in which another begins, the two are concurrent, unless only one process
 *   acted in that nanosecond.
 * The verdict on a malformed history (time runs backwards, an operation ends before it begins) is unknown.
 *
 * A check that finds no violation says "valid" and counts what it judged, even if that is nothing. So it can also judge
 * the parts of a history in the search for a counterexample. checker_check then applies result_require_evidence. */
#pragma once

#include "base/builtin_checks.h"
#include "base/causes.h"
#include "base/notes.h"
#include "checkers/model_options.h"
#include "history/diagnosis.h"
#include "history/formats/import.h"
#include "history/history.h"

enum verdict { VERDICT_VALID, VERDICT_UNKNOWN, VERDICT_INVALID }; /* from best to worst */

/* An order of operations that the model allows. Zero-initialise it, and free it with found_order_free. */
struct found_order {
    uint32_t *ops, *objects; /* objects[i] is the number of the object that ops[i] acts on */
    uint32_t count, objects_count;
};
void found_order_merge(struct found_order *f, const struct history *h); /* merges the orders of all objects */
void found_order_free(struct found_order *f);

struct check_options {         /* pass NULL for all defaults */
    uint64_t deadline_ms;      /* wall time for this check; 0 means 60,000 */
    uint64_t memory_bytes_max; /* not counting the history; 0 means 2 GiB */
    const char *consistency;   /* the model for transactions; NULL means strict serializability */
    const char *settings;      /* the options of the model, such as ":permits=3" (model_options.h); may be NULL */
    bool verdict_only;         /* no counterexample: explanation, ops and picture may be missing */
    /* The value of a register before its first write; default NIL. Until then, a read may return either. */
    struct value initial;
    bool unread_is_valid;      /* if no read follows the last changes, add a remark instead of returning "unknown" */
    bool guess_time_unit;      /* the history is from a file, whose times may not be nanoseconds */
    struct found_order *order; /* if not NULL, check_steps appends the order that it finds for each object */
    bool needs_reads;          /* result_require_reads does more than add a remark */
    bool stale_refusals;       /* a cas may be refused because of an earlier value, as a stale read returns one */
};

/* A picture is a counterexample as data, for reports and for users of the library. It owns all its memory. Operations
 * are identified by their numbers in the history. */
struct picture_step { /* text: the state after the operation, or why it cannot come next */
    uint32_t op;
    char *text;
};
struct picture_order {                 /* a longest valid order of some of the operations */
    struct picture_step *steps, *left; /* the ordered operations, and the remaining ones */
    uint32_t steps_count, left_count;
};
struct picture_edge { /* an edge of a cycle of transactions */
    uint32_t from, to;
    char kind[12]; /* "ww", "wr", "rw", "process", "realtime" */
    char *text;    /* why `from` comes before `to` */
};
struct picture {
    char *initial; /* the initial state; NULL if there are no orders to show */
    struct picture_order *orders;
    uint32_t orders_count;
    bool orders_cut; /* the search stopped early, so there may be more or longer orders */
    struct picture_edge *edges;
    uint32_t edges_count;
    uint32_t *transactions; /* the operations that the texts call T1, T2, ... */
    uint32_t transactions_count;
    char *conclusion; /* what is wrong with them, if the edges do not say all; may be NULL */
};
void picture_free(struct picture *p); /* p may be NULL */

struct left_out { /* things that a check could not judge; it owns both texts */
    uint64_t count;
    char *what, *why;
};
struct judged { /* the evidence for a valid verdict: what a check has examined */
    uint64_t count;
    const char *what; /* a constant plural noun, such as "reads" */
};
#define JUDGED(count, what) ((struct judged){count, what})
struct measurement {        /* what a check compared with its limit */
    const char *unit;       /* a constant, such as "seconds"; NULL if the check measures nothing */
    double least, greatest; /* the true value lies between them; `greatest` may be infinite */
    double limit;
    bool is_minimum; /* the limit is the lowest value that is allowed, not the highest */
};
struct percentile_limit {           /* one limit of a check of latency */
    double percent, seconds, limit; /* `seconds` is what the clients got */
    bool at_least;                  /* or more, since some got no answer */
    bool too_few_clients;           /* more clients would have made it much lower */
    enum verdict verdict;
    char operation[32], region[32], period[64]; /* what it applies to; "" means all */
};
struct exercise { /* a part of a test that needs evidence of its own, such as a kind of fault or an expectation */
    char *name;   /* the same for every seed of a scenario; owned */
    bool done;
};

/* What a failed liveness check waited for, where its name does not say so. Stored runs have these numbers. */
enum awaited : uint8_t {
    AWAITED_UNSPECIFIED,
    AWAITED_REQUEST, /* of any kind */
    AWAITED_READ,
    AWAITED_WRITE,
    AWAITED_CLIENT,       /* progress of the client of the offending operations */
    AWAITED_EQUAL_STATES, /* replicas differ, which is a wrong value and not an outage */
    AWAITED_PROBE,        /* a request that harrow repeated after the faults */
    AWAITED_KINDS
};

struct check_result { /* every check initialises this itself */
    char *name;       /* "linearizable", "append", ...; owned */
    enum verdict verdict;
    bool weakened;      /* `detail` says that something was skipped, excused or relaxed, so brief output shows it */
    char *detail;       /* the reason in one line; owned */
    char *caveats;      /* the end of `detail` that result_caveat added; may be NULL; owned */
    struct notes notes; /* the caveats that result_note added */
    const char *reason; /* for an unknown verdict: a constant phrase by which runs are grouped; may be NULL */
    char *explanation;  /* several lines of text; may be NULL; owned */
    /* The offending operations in order of invocation; owned. For an invalid verdict they are a minimal counterexample:
     * removing any one of them, with the reads that depend on it, makes them valid. If maybe_fewer is set,
     * minimality was not proved. */
    uint32_t *ops;
    uint32_t ops_count;
    bool maybe_fewer;
    char cause[CAUSE_BYTES];   /* for an invalid verdict: the id of its cause, after the slash; may be "" */
    char crash[CAUSE_BYTES];   /* for a crash: an id with its check, which other checks may share; else "" */
    char place[CAUSE_BYTES];   /* the name of that crash, with its line numbers; not stored */
    uint32_t violations;       /* for an invalid verdict: a bit for each kind of violation, the worst lowest */
    struct picture *picture;   /* for an invalid verdict; may be NULL; owned */
    uint64_t judged;           /* the evidence for a valid verdict */
    const char *judged_what;   /* a constant plural noun, such as "reads"; NULL if the check has not counted */
    bool is_note;              /* it informs, and claims nothing about the system, so it needs no evidence */
    bool is_custom;            /* it is a function of the scenario, whose name may be that of a built-in check */
    struct left_out *left_out; /* owned */
    uint32_t left_out_count;
    const char *consistency; /* a constant: the consistency model of a check of transactions; else NULL */
    bool has_period;         /* see result_period */
    uint64_t from_ns, to_ns;
    uint32_t nodes; /* mask of the nodes that the result is about */
    /* For a violation on a target with services: the nodes of the service in which it lies, or else those of the
     * services through which it was seen. */
    uint32_t lies_in, seen_through;
    struct measurement measured;
    struct percentile_limit *limits; /* owned */
    uint32_t limits_count;
    enum awaited awaited;
    uint64_t served_ns; /* with AWAITED_PROBE: when the workload last had such a request served, or 0 */
    char part[64];      /* the group or service that failed a liveness check, if there are several; or "" */
    /* If the period is a window after a disturbance: when that began, and when it and its backlog had ended. */
    uint64_t disturbed_ns, quiet_ns;
    struct diagnosis diagnosis; /* only for an invalid verdict */
    bool not_exercised; /* the verdict is unknown only because the run did not test this; else it is undecided */
    bool lacks_input; /* with not_exercised: the run gave the check nothing to judge, and another check may know why */
    bool stopped;     /* it ended early, because another check had found a violation; if invalid, it was explaining */
    struct exercise *exercises; /* owned; without any, the check as a whole is its only part */
    uint32_t exercises_count;
    char rule[64];       /* the name of the invariant that is broken, or "" */
    uint32_t table_line; /* the line of `explanation`, from 1, that introduces the offending operations; or 0 */
};
void check_result_free(struct check_result *r);
static inline enum builtin builtin_of(const struct check_result *c) { /* BUILTIN_NONE for a model */
    return c->is_custom || !c->name ? BUILTIN_NONE : builtin_find(c->name);
}
static inline bool check_has(const struct check_result *c, uint32_t traits) { /* any of them, in its row */
    return builtin_checks[builtin_of(c)].traits & traits;
}
/* Records whether the run has exercised a part of the test. The name is copied. If it repeats, one `done` suffices. */
void result_exercise(struct check_result *out, const char *name, bool done);
/* Sets table_line to the next line of this text, which will be the explanation. */
void result_mark_table(struct check_result *out, const struct buffer *text);
/* Records when a violation took place, if no operations show that. For a moment, both times are the same. */
void result_period(struct check_result *out, uint64_t from_ns, uint64_t to_ns);
/* A check starts as undecided, and only this function makes it valid. The count may be 0 for a part of a history. */
void result_pass(struct check_result *out, struct judged evidence);
/* Records what the check judged, in place of an earlier count. `what` is a constant plural noun. */
void result_judged(struct check_result *out, uint64_t count, const char *what);
/* Records what the check could not judge, and adds the clause "left out: COUNT WHAT (WHY)" to the reason. `what` is a
 * phrase whose first word is a plural noun in "s", which is dropped for a count of 1. Both texts are copied. Does
 * nothing if the count is 0. Call it once for each pair of texts. */
void result_left_out(struct check_result *out, uint64_t count, const char *what, const char *why);
/* No verdict without evidence: turns a valid result that judged nothing into an unknown one. Apply it to
 * the verdict on a whole history or run, never to that on a part. */
void result_require_evidence(struct check_result *out);
/* For a built-in check that counted all successful operations: remarks if they only changed the state, as writes and
 * enqueues do. With needs_reads, it then judged nothing. Call it before result_require_evidence. */
void result_require_reads(const struct history *h, const struct check_options *o, struct check_result *out);
/* Built-in models know no VALUE_JSON. If `h` has one, starts an unknown result that says so, and returns true. */
bool result_refuse_json(const struct history *h, const char *name, struct check_result *out);
#define NOTHING_CHECKED "nothing could be checked" /* the reason of a result that this rule made unknown */
/* Adds a clause to the reason: what the check dropped, guessed or ignored. It may be called before or after the verdict
 * is set. A clause that is repeated appears once. */
void result_caveat(struct check_result *out, const char *format, ...) PRINTF_LIKE(2, 3);
/* The same, for a clause that suites and hunts must show, too. */
void result_note(struct check_result *out, enum note_kind kind, const char *format, ...) PRINTF_LIKE(3, 4);
/* Names the kind of violation. Hunts group failures by it, and shrinking keeps it. So the detail, which is "" for most
 * kinds, must not contain keys, values, nodes or times. */
void result_cause(struct check_result *out, enum cause_kind kind, const char *detail);
/* Returns whether a part of a history has the worst violation of the whole, and none that the whole lacks. */
bool violations_alike(uint32_t of_whole, uint32_t of_part);
const char *verdict_name(enum verdict v);
enum verdict verdict_merge(enum verdict a, enum verdict b);

/* Sequential models by name: "register" (read, write), "cas-register" (and cas), "kv" (read, write, cas, delete, add,
 * append over one key each: the bundled store), "counter", "list". */
struct model;
const struct model *model_find(const char *name);
const struct model *const *models_all(size_t *count);
const char *model_name(const struct model *m);

/* An unknown result names the key and the exhausted limit, or the operation that the model does not know. An invalid
 * result names a few operations that form a violation. Finding them may take up to 10 s more, but ends at most 100 ms
 * after the deadline. Small keys are checked first, and a hard key cannot use up the time of the others. */
void check_linearizable(const struct history *h, const struct model *m, const struct check_options *o,
                        struct check_result *out);

/* Like check_linearizable, for the model with this name and the initial value in the options. */
void check_model(const char *name, const struct history *h, const struct check_options *o, struct check_result *out);

/* A custom model: a sequential object defined by a deterministic step function. The model numbers its states, and equal
 * states must have equal numbers. Steps are cached, so `step` is called once for each state and distinct operation
 * (function, key, argument, result, whether the outcome is known, and the process if by_process is set). The model sees
 * ok operations, info and pending ones (whose result is unknown), and each failed cas that returned a value, which
 * counts as a read. */
enum step_answer {
    STEP_REFUSED, /* the operation cannot have this result in this state */
    STEP_TAKEN,   /* *next is the state after it */
    STEP_FAILED,  /* the model failed and set e; the verdict is unknown */
};
struct step_model {
    const char *name;
    void *context; /* passed to the functions below */
    bool by_process;
    uint32_t initial_state; /* of every object */
    /* May be NULL. Called once, first. Sets another initial state and returns 0, or -1. The model must keep its steps
     * and states within the two limits. */
    int (*initial)(void *context, uint64_t deadline_ns, uint64_t memory_bytes_max, uint32_t *state, struct error *e);
    enum step_answer (*step)(void *context, uint32_t state, const struct history *h, uint32_t op, uint32_t *next,
                             struct error *e);
    /* Sets the number of the object that an operation of any status acts on, and returns 0, or -1. If this is NULL,
     * each key is an object. */
    int (*partition)(void *context, const struct history *h, uint32_t op, uint32_t *number, struct error *e);
    void (*describe)(void *context, const struct history *h, uint32_t op, struct buffer *out); /* may be NULL */
    void (*print_state)(void *context, uint32_t state, struct buffer *out);
    /* Prints why a step was refused, as a clause: "would return 2, not 1". May be NULL. */
    void (*print_refusal)(void *context, uint32_t state, const struct history *h, uint32_t op, struct buffer *out);
    uint64_t (*memory_bytes)(void *context); /* memory used by states; counts towards the memory cap */
};
/* Checks linearizability against a custom model. Exact, but slower than the built-in models. An invalid result names
 * the first operation after whose completion no valid order exists, and the operations that were open then. */
void check_steps(const struct history *h, const struct step_model *m, const struct check_options *o,
                 struct check_result *out);

/* Registers that transactions read and write together: check_steps with knossos' multi-register. */
void check_multi_register(const struct history *h, const struct check_options *o, struct check_result *out);

/* One function for several checks. It gets the name of the row. */
typedef void named_check(const char *name, const struct history *h, const struct check_options *o,
                         struct check_result *out);

#define CHECKERS_MAX 64u
/* A row of the registry of checks. */
struct checker {
    const char *name, *doc;
    const char *also;                      /* aliases, separated by spaces; may be NULL */
    const char *functions;                 /* the operations that it knows, separated by spaces */
    bool takes_initial;                    /* it uses check_options.initial */
    bool takes_consistency;                /* it uses check_options.consistency */
    bool (*fits)(const struct history *h); /* for checker_guess: do the values suit this check? May be NULL */
    bool by_name_only;                     /* checker_guess never returns it */
    bool depends_on_time;                  /* a slow machine can make it fail */
    bool measures_time;                    /* it compares times with timeouts, so their unit matters */
    bool needs_releases;                   /* it relies on clients to release a lock before its lease ends */
    /* Whether an invalid result on the beginning of a history rules out a valid one on the whole, however the pending
     * operations end and whatever follows. NULL if later operations can repair any violation, as for a lost element. */
    bool (*violation_lasts)(const struct check_result *invalid);
    bool needs_all_keys; /* but it lasts only if no further key appears */
    const struct model_option *options[MODEL_OPTIONS_MAX];
    /* A row has one of these two, or neither for a built-in model of linearizability. */
    void (*check)(const struct history *h, const struct check_options *o, struct check_result *out);
    named_check *check_named;
};
void checker_check(const struct checker *c, const struct history *h, const struct check_options *o,
                   struct check_result *out);
bool is_word_of(const char *words, const char *word); /* the words are separated by spaces */
const struct checker *checkers_all(size_t *count);
const struct checker *checker_find(const char *model); /* by name or alias, which options may follow; or NULL */
/* Returns whether the check knows all operations of h, and `fits` accepts it. */
bool checker_understands(const struct checker *c, const struct history *h);
/* Returns the first checker that understands the history, or NULL. With `consistency`, only checkers that take a
 * consistency model are considered. */
const struct checker *checker_guess(const struct history *h, bool consistency);
const struct model *model_for(const struct history *h); /* the same among the built-in models */

/* Checks a history for which the user named no check. Runs `first`, which checker_guess chose, and turns an invalid
 * verdict into unknown if another plausible check accepts the history, or cannot decide it within the limits. */
void check_chosen(const struct checker *first, const struct history *h, const struct check_options *o,
                  struct check_result *out);

/* Finds a valid order for a history that the check accepts. Returns false and sets e if it finds none. */
[[nodiscard]] bool find_order(const struct checker *c, const struct history *h, const struct check_options *o,
                              struct found_order *f, struct error *e);

/* Access to the library's handles (harrow-check.h). harrow needs it to load histories from the run database, and to
 * wrap the results of checks that are not in the library. library_result takes over the memory that `r` owns. */
struct harrow_history;
struct harrow_result;
struct history *library_history(struct harrow_history *h);
struct harrow_result *library_result(const struct check_result *r);
/* Like harrow_check, but without a look at other readings of the file. With `choose`, it guesses the check, and is
 * unknown if another would fit as well (check_chosen). */
struct harrow_options;
struct harrow_result *library_check(struct harrow_history *h, const char *check, bool choose,
                                    const struct harrow_options *o);
/* How a caller of library_check has prepared and checked a history. `adapt` may be NULL. */
struct library_steps {
    void *context;
    int (*adapt)(void *context, struct harrow_history *h, struct error *e);
    struct harrow_result *(*check)(void *context, struct harrow_history *h, uint64_t deadline_ms); /* may return NULL */
};
/* Takes the same steps for the other readings of the file (readings/readings.h), within the time that is left. */
void library_review(struct harrow_history *h, const struct library_steps *steps, uint64_t deadline_ms,
                    struct harrow_result *r);
uint64_t library_now_ns(void);                                          /* on the clock of deadlines */
uint64_t library_time_left_ms(uint64_t deadline_ms, uint64_t start_ns); /* at least 1 */
struct remedies;
const struct remedies *library_remedies(const struct harrow_result *r);
/* The following imports keep the text of each record (history/formats/origin.h). */
void library_keep_records(struct harrow_history *h);
void library_set_purpose(struct harrow_history *h, enum import_purpose purpose); /* of the following imports */
struct history_file *library_file(const struct harrow_history *h); /* of the last import, even a failed one; or NULL */
/* Like harrow_history_import_file. It takes over the file. */
int library_import(struct harrow_history *h, struct history_file *file, const char *format_name);
/* find_order for a handle. If it returns false, harrow_history_error has the reason. */
bool library_order(struct harrow_history *h, const char *check, const struct harrow_options *o, struct found_order *f);
const struct check_result *library_result_inside(const struct harrow_result *r);

/* check_append and check_counter need keys that only their own operations use. They are unknown if no read follows an
 * acknowledged change, since its loss would go unnoticed, unless unread_is_valid is set. */

/* Checks lists of unique integers under append and read. Every read is a prefix of the final order. No acknowledged
 * element is lost, no element appears twice, and no failed append appears. A read sees every append that was
 * acknowledged before it began. Exact: valid if and only if linearizable. */
void check_append(const struct history *h, const struct check_options *o, struct check_result *out);
/* Checks counters under add and read. Each read lies between the sum of the adds that certainly precede it and the sum
 * of those that may. A later read never loses an acknowledged add. The final read is exact except for info operations,
 * so no add was applied twice. This is necessary, but not sufficient, for linearizability. */
void check_counter(const struct history *h, const struct check_options *o, struct check_result *out);

/* Prints operations in order as aligned lines (time, process, node, f, key, argument, result, status). */
void check_print_ops(const struct history *h, const uint32_t *ops, uint32_t count, struct buffer *out);
