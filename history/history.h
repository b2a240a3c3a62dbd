/* A history records what happened in a run. In memory it is a table of columns. rundb/rundb.h saves it in the run
 * database, and import.h reads and writes JSON lines and other formats.
 *
 * An operation is one call by one logical process. It is invoked once and completed at most once. `ok` certainly
 * happened, `fail` certainly did not, and `info` is unknown (every timeout is info). After an info, the client
 * continues under a new process number.
 *
 * A history also holds the faults, role changes and log lines. All times are nanoseconds since the start of the run. */
#pragma once

#include "base/cluster/cluster.h"
#include "base/cluster/error_kind.h"
#include "base/cluster/operations.h"

enum op_status : uint8_t { OP_PENDING, OP_OK, OP_FAIL, OP_INFO }; /* pending is checked like info */

extern const char *const history_status_names[4]; /* by enum op_status */

enum value_kind { VALUE_NIL, VALUE_INT, VALUE_STRING, VALUE_LIST, VALUE_JSON };

/* A value of an operation: 16 bytes; strings are interned, lists are spans of the history's value pool and nest.
 * A CAS argument is a list of two. Within one history equal strings have equal ids.
 *
 * VALUE_JSON is the interned text of a value that has a boolean, an object or another number anywhere in it. It is
 * always a whole argument or result, and never an element of a list. */
struct value {
    uint32_t kind; /* enum value_kind */
    uint32_t size; /* LIST: elements */
    union {
        int64_t integer;
        uint32_t string; /* STRING and JSON: intern id */
        uint32_t first;  /* LIST: index of the first element in history.pool */
    };
};
#define VALUE_OF_NIL ((struct value){.kind = VALUE_NIL, .integer = 0})
#define VALUE_OF_INT(i) ((struct value){.kind = VALUE_INT, .integer = (i)})
static inline bool value_is_scalar(struct value v) {
    return v.kind == VALUE_INT || v.kind == VALUE_STRING;
}

#define NO_STRING UINT32_MAX
#define FUNCTION_NONE UINT16_MAX
#define VALUE_DEPTH_MAX 64u /* limits nesting, so that recursion over a value needs little stack */

/* Maps texts to dense ids, in order of first use. A text may contain any bytes, including NUL. */
struct strings {
    struct bytes *texts; /* by id; NUL-terminated, stored in the arena */
    uint32_t count, capacity;
    struct map64 by_hash;
    struct arena arena;
};

#define FAULT_ENDPOINTS_MAX 30 /* the nodes, and then the clients of each region */
struct fault_record {
    uint32_t name;             /* intern id, e.g. "partition halves" */
    uint32_t detail;           /* intern id, e.g. "n1 n2 | n3 n4 n5"; NO_STRING if none */
    uint32_t colour;           /* intern id of "#rrggbb" */
    uint64_t start_ns, end_ns; /* end_ns UINT64_MAX while it lasts */
    uint64_t affected;         /* its measured effect: frames dropped or changed, processes killed, ... */
    uint64_t offered;          /* how many it could have affected; a fault is idle even if this is 0 too */
    /* The rest is empty in imported histories, in runs of earlier releases, and unless history.keeps_tries. */
    uint32_t nodes;                      /* mask of the nodes that it hit */
    uint32_t links[FAULT_ENDPOINTS_MAX]; /* for each sender, the mask of the receivers */
    char parameters[128];                /* e.g. "delay 0.3 s, jitter 0.01 s" */
    bool cuts;                           /* it drops all traffic on its links */
    bool is_left_out;                    /* it was recorded, but not injected */
    uint32_t line;                       /* of the scenario that started or created it, or 0; in memory only */
};
/* Returns the size of a fault's name without the " #3" by which a timeline tells its faults apart. */
size_t fault_name_size(const char *name);

enum sample_kind : uint8_t {
    SAMPLE_ROLE,
    SAMPLE_NODE_DOWN,
    SAMPLE_NODE_UP,
    SAMPLE_LOG,
    /* The next two occur only in real time. Their text is a JSON object. */
    SAMPLE_LATE,    /* harrow was late in this window: late_ns (the maximum), dropped (lost frames) */
    SAMPLE_LINK,    /* counters of a link from `node`, named as in the report: to, offered, delivered, ... */
    SAMPLE_APPLIED, /* in all worlds; text is a JSON list of each node's applied index, or null */
    SAMPLE_LOSS,    /* a power loss changed a file of `node`; text is a JSON object: file, what, writes_lost, ... */
    SAMPLE_FINDING, /* of the simulated kernel; text is a JSON object: kind, program, what, node, time, count */
    SAMPLE_MEMBERS, /* this and the next: see history/member_samples.h */
    SAMPLE_CHANGE,
    SAMPLE_NO_ANSWER, /* a polled node has stopped answering; its role is unknown until its next SAMPLE_ROLE */
    SAMPLE_KINDS
};
/* What the simulated kernel could not do, the least grave first. */
enum finding_kind {
    FINDING_DELAYED,        /* harrow skipped time for a thread that may have been working */
    FINDING_UNSUPPORTED,    /* a call failed in a way that Linux allows */
    FINDING_NOT_REPEATABLE, /* real time or real randomness may have reached a program */
    FINDING_STANDSTILL,     /* simulated time no longer advances, which ends the run */
    FINDING_WRONG_ANSWER,   /* a program may have seen what Linux never does */
    FINDING_KINDS
};
extern const char *const history_finding_names[FINDING_KINDS];
extern const char *const history_sample_names[SAMPLE_KINDS], *const history_role_names[ROLES];
#define LATE_WINDOW_NS (100 * NS_PER_MS) /* the time that one SAMPLE_LATE covers */
struct sample {                          /* an observation, mostly about a node */
    uint64_t time_ns;
    enum sample_kind kind;
    uint8_t node;
    enum role role;
    uint64_t term;
    uint32_t text; /* intern id or NO_STRING */
};

enum try_outcome : uint8_t {
    TRY_ANSWERED, /* the node gave the operation's result */
    TRY_SESSION,  /* the node opened the session that the operation needs */
    TRY_REFUSED,  /* it had no effect: the node does not lead, is busy, or gave an error */
    TRY_TIMEOUT,  /* the client stopped waiting */
    TRY_UNKNOWN,  /* the connection broke, or the node does not know the outcome */
    TRY_OUTCOMES
};
extern const char *const history_try_names[TRY_OUTCOMES];
struct try_record { /* one request of an operation to one node */
    uint64_t start_ns, end_ns;
    uint32_t op;
    uint8_t node;
    enum try_outcome outcome;
};
enum latency_part { PART_NETWORK, PART_DISK, PART_QUEUE, PART_LEADER, PART_CPU, PART_CLIENT, LATENCY_PARTS };
extern const char *const history_part_names[LATENCY_PARTS];
#define SLOWEST_PARTS_KEPT 200u
struct try_parts { /* of the latency of an operation, up to an answered try */
    uint64_t ns[LATENCY_PARTS];
    uint32_t op;
};

/* Requests of one origin that became due within UNSENT_SPAN_NS, but never got a client. They are not operations: the
 * workload was never asked what they should do, so they have no kind. */
#define UNSENT_SPAN_NS (10 * NS_PER_MS)
struct unsent_requests {
    uint64_t first_ns, last_ns; /* when the first and the last were due */
    uint64_t waited_ns;         /* the timeout after which each was dropped; 0 if the main phase ended first */
    uint32_t count;
    uint32_t client; /* a client of the origin, which gives its region */
};

enum loop_kind {
    LOOP_OPEN = 1,   /* a schedule said when operations were due, whatever the system did */
    LOOP_CLOSED = 2, /* operations became due only when a client was free, so their latencies hide stalls */
};

struct moment_count { /* how often the run reached a situation that tests should cover */
    const char *text;
    uint64_t count;
};

struct client_alias {  /* what a file calls a process to which the import gave a new number */
    struct value name; /* nil if the file names no client */
    uint32_t session;  /* from 1; the next begins after each unknown outcome */
    uint32_t line;     /* where it first occurs */
};

/* Columns, indexed by operation number in order of invocation (invoke_ns never falls). */
struct history {
    uint32_t count, capacity;
    uint32_t *process;
    uint8_t *node; /* the node that answered, or else the last one asked; NODE_NONE if that is unknown */
    uint16_t *f;   /* enum op_function, or OP_CUSTOM + n (name: custom[n]) */
    enum op_status *status;
    uint32_t *key; /* intern id, or NO_STRING */
    struct value *argument, *result;
    uint64_t *intended_ns;             /* the scheduled start in an open loop; otherwise invoke_ns */
    uint64_t *invoke_ns, *complete_ns; /* complete_ns UINT64_MAX while pending; info: when the client gave up */
    uint32_t *error;                   /* intern id of an error text, or NO_STRING */
    enum error_kind *error_kind;
    uint8_t *final_phase;     /* 1: issued after all faults were healed (final reads) */
    uint8_t *extra;           /* 1: a read that harrow added to test a node; it counts in no metric */
    bool untimed;             /* the file had no times, so these give only the order of events */
    bool open_loop;           /* the stored run had a rate; used only if `loops` is 0 */
    uint32_t clients;         /* of the run, for client_name; 0 in imports and runs of earlier releases */
    struct value *overridden; /* NULL, or of an import: the argument that the ok value replaced, or nil */
    struct origin *origin;    /* NULL, or of an import from JSON, EDN or a log (origin.h) */
    uint64_t file_unit_ns;    /* the unit that was guessed for times with fractions; otherwise 0 */
    void *columns;            /* one allocation for all columns */

    struct client_alias *aliases; /* of the processes from first_alias on */
    uint32_t first_alias, aliases_count;

    struct value *pool; /* list elements */
    uint32_t pool_count, pool_capacity;
    uint32_t pool_shared;    /* no element before this one is discarded; those of lists_read are there */
    struct map64 lists_read; /* the last long list read from each key */
    struct strings strings;  /* keys, string values, errors, names */
    uint32_t custom[256];    /* intern ids of custom functions */
    uint32_t custom_count;
    bool has_json; /* false if no value is a VALUE_JSON */

    struct fault_record *faults;
    uint32_t faults_count, faults_capacity;
    struct sample *samples;
    uint32_t samples_count, samples_capacity;
    struct try_record *tries; /* in the order of their ends; imported histories and old runs have none */
    uint32_t tries_count, tries_capacity;
    uint32_t callees[NODES_MAX]; /* the nodes to which each has connected; all 0 if the world does not see that */
    struct try_parts *parts;     /* only if the world knows them; an operation of several steps has one for each */
    uint64_t parts_floor_ns, first_parts_ns; /* see history_add_parts */
    uint32_t parts_count, parts_capacity;
    struct unsent_requests *unsent; /* in no particular order */
    uint32_t unsent_count, unsent_capacity;
    uint8_t loops; /* mask of enum loop_kind; 0 in imports and runs of earlier releases, which lack `unsent`, too */
    bool faults_revised; /* faults have changed after their end, so they must be stored again */
    bool keeps_tries;    /* false in hunts, which need none */
    enum { PARTS_OF_NONE, PARTS_OF_SLOWEST, PARTS_OF_ALL } keeps_parts;
    struct moment_count *moments; /* in memory only */
    uint32_t moments_count, moments_capacity;
    struct map64 moment_of_text; /* the index in `moments` for the id of each text */
    char *caveats;               /* see history_caveat; NULL if there are none */
};

/* Whether the operation belongs to the load of the main phase, which is all that metrics cover. */
static inline bool history_is_load(const struct history *h, uint32_t op) {
    return !h->final_phase[op] && !h->extra[op];
}

/* Names a process for a person. A run numbers its clients from 1, as its scenario does: "3" is the first session of
 * client 3, and "3.2" is its second. Each process thus has its own name. An imported history has the names of
 * its file: "bob", "bob (session 2)", or "of line 7" if the file has none. */
struct client_label {
    char text[72];
};
struct client_label client_name(const struct history *h, uint32_t process);
static inline struct client_label client_of_op(const struct history *h, uint32_t op) {
    return client_name(h, h->process[op]);
}

/* Records what a reader dropped, guessed or took from elsewhere, as a clause. The library adds it to the reason of
 * every verdict on this history. */
void history_caveat(struct history *h, const char *format, ...) PRINTF_LIKE(2, 3);
/* Appends "; clause" to a text on the heap, which may be NULL, unless the text has the clause already. */
void caveat_append(char **text, const char *clause);

int history_name_index(struct bytes name, const char *const *names, size_t count); /* -1 if not found */
int text_order(struct bytes a, struct bytes b);                                    /* like strcmp */
bool text_begins_with(struct bytes text, struct bytes prefix);
/* Appends the text as one line without control characters. If it is longer than the limit, it ends in "...". */
void text_excerpt(struct bytes text, size_t most_bytes, struct buffer *out);

struct history *history_new(void);
void history_free(struct history *h);
/* Empties the history but keeps its memory, so that a hunt can reuse it. All ids of strings and custom functions become
 * invalid. */
void history_clear(struct history *h);
/* Allocates the columns for a total of `ops` operations. */
void history_reserve(struct history *h, uint32_t ops);
uint64_t history_reserve_bytes(uint32_t ops);                    /* the memory that history_reserve needs */
uint64_t history_bytes(const struct history *h);                 /* the memory in use, without spare capacity */
void history_reserve_values(struct history *h, uint32_t values); /* reserves room for list elements */

uint32_t history_intern(struct history *h, const char *text);
uint32_t history_intern_bytes(struct history *h, struct bytes text);
const char *history_text(const struct history *h, uint32_t id); /* "" for NO_STRING; valid until clear or free */
struct bytes history_text_bytes(const struct history *h, uint32_t id);
uint32_t history_find_string(const struct history *h, const char *text); /* NO_STRING if absent; linear time */
bool history_value_is(const struct history *h, struct value v, const char *text);
/* For places where only a number makes sense: reads an integer, also one that is written as a string, such as "12". */
bool history_text_integer(const struct history *h, uint32_t id, int64_t *out);
static inline bool history_integer(const struct history *h, struct value v, int64_t *out) {
    if (v.kind == VALUE_INT) *out = v.integer;
    return v.kind == VALUE_INT || (v.kind == VALUE_STRING && history_text_integer(h, v.string, out));
}
struct value history_field(const struct history *h, struct value map, const char *name);    /* NIL if it has none */
struct value history_list(struct history *h, const struct value *elements, uint32_t count); /* copies into the pool */
struct value history_json(struct history *h, struct bytes text); /* the text must be valid, compact JSON */
struct value history_pair(struct history *h, struct value a, struct value b);
/* Returns the elements of `v` to the pool, as far as they are its latest ones and were added since pool_count was
 * `from`. Nothing else may refer to those, except later reads that share them; these keep their elements. */
void history_list_discard(struct history *h, struct value v, uint32_t from);
/* Reads of a growing list share their elements; otherwise memory and files would grow quadratically. In these calls,
 * `list` and `rest` must be the latest result of history_list, and must not be used afterwards.
 *
 * - history_list_share returns an equal list that shares its prefix with the previous read of the key.
 * - history_list_after returns the first `count` elements of `before`, followed by `rest`.
 * - history_list_read prepends to *list the first `count` elements of the key's last read that had at least LIST_LONG
 *   elements. It returns false if that read has fewer than `count`. */
#define LIST_LONG 16u
struct value history_list_share(struct history *h, uint32_t key, struct value list);
struct value history_list_after(struct history *h, struct value before, uint32_t count, struct value rest);
bool history_list_read(struct history *h, uint32_t key, uint32_t count, struct value *list);
uint32_t history_list_common(const struct history *h, struct value a, struct value b); /* length of the common prefix */
bool history_value_equal(const struct history *h, struct value a, struct value b);     /* deep */
int history_value_order(const struct history *h, struct value a, struct value b);      /* like strcmp */
void history_value_print(const struct history *h, struct value v, struct buffer *out); /* as JSON */
[[nodiscard]] int history_value_parse(struct history *h, struct bytes json, struct value *out,
                                      struct error *e); /* from JSON */
const char *history_function_name(const struct history *h, uint16_t f);
/* Returns what is wrong with the argument, such as "needs a value that is a whole number", or NULL if it is valid. */
const char *history_argument_wrong(uint16_t f, struct value argument);
/* Returns the id of a function, and adds it as a custom function if needed. FUNCTION_NONE if there are 256 already. */
uint16_t history_function(struct history *h, const char *name);

/* Records an invocation; returns the operation's number. intended_ns <= now_ns. */
uint32_t history_invoke(struct history *h, uint64_t now_ns, uint64_t intended_ns, uint32_t process, uint8_t node,
                        uint16_t f, uint32_t key, struct value argument);
/* Overwrites operation `at`. The two histories must share their strings and lists. */
void history_copy_op(struct history *to, uint32_t at, const struct history *from, uint32_t op);
/* Records a completion; status is OK, FAIL or INFO. The result matters only with OK, with two exceptions: the value
 * that a failed cas saw, and the partial result of an operation on a log. The error gets its kind from
 * history_error_kind; a caller that knows the kind overwrites it. */
void history_complete(struct history *h, uint32_t op, uint64_t now_ns, enum op_status status, struct value result,
                      uint32_t error);
uint32_t history_fault_start(struct history *h, uint64_t now_ns, const char *name, const char *detail,
                             const char *colour);
uint32_t history_fault_add(struct history *h, struct fault_record fault); /* for importers */
void history_fault_end(struct history *h, uint32_t fault, uint64_t now_ns, uint64_t affected, uint64_t offered);
void history_sample(struct history *h, struct sample s);
void history_add_try(struct history *h, struct try_record t); /* ignores tries of probes, which are no operations */
/* Likewise. `p` covers the answered tries; this adds the rest of the operation's time until now_ns. */
void history_add_parts(struct history *h, struct try_parts p, uint64_t now_ns);
uint8_t history_asked_node(const struct history *h, uint32_t op); /* its node, or else the last that harrow chose */
uint64_t parts_sum_ns(const struct try_parts *p);
void history_add_unsent(struct history *h, struct unsent_requests u);
#define APPLIED_UNKNOWN UINT64_MAX
void history_add_applied(struct history *h, uint64_t time_ns, const uint64_t *applied, uint32_t nodes);
/* Parses a SAMPLE_APPLIED into applied[], padded to `capacity` with APPLIED_UNKNOWN. Returns the number of nodes. */
uint32_t history_sample_applied(const struct history *h, const struct sample *s, uint64_t *applied, uint32_t capacity);
void history_moment(struct history *h, const char *text, uint64_t count); /* count 0 only registers it */

/* Returns the kind of an error whose text comes from a user: a target file, a recipe or a history file. This is the
 * only place that knows the documented words, such as "mismatch". */
enum error_kind history_error_kind(const struct history *h, uint16_t f, struct value argument, enum op_status status,
                                   const char *reason);
/* Whether the operation got its result. A comparison that does not match ends as `fail`, but is answered. */
bool history_answered(const struct history *h, uint32_t op);
/* Returns when the start of a run is over: the cluster has answered, and the clients have caught up with what was due
 * until then. The next fault ends the start early. It lasts at most a quarter of the main phase. */
uint64_t history_start_ns(const struct history *h, uint64_t main_ns);
uint64_t history_start_limit_ns(const struct history *h, uint64_t main_ns); /* a later first answer ends an outage */

/* Latency quantiles of the ok operations of function f (of all with FUNCTION_NONE), to 3 significant digits. Latency
 * counts from intended_ns, which must be at least from_ns. */
struct quantiles {
    uint64_t count, p50_ns, p90_ns, p99_ns, p999_ns, max_ns, mean_ns;
};
struct quantiles history_latency(const struct history *h, uint16_t f, uint64_t from_ns);
