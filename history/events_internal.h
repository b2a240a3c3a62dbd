/* Turns the events of all formats into a history, and checks each against the earlier events of its process. The
 * formats differ only in how they parse a line. */
#pragma once

#include "history/decimal_internal.h"
#include "history/json_internal.h"

enum event_type { EVENT_INVOKE, EVENT_OK, EVENT_FAIL, EVENT_INFO };

struct event { /* of a client; borrows its texts */
    enum event_type type;
    uint32_t process;
    struct bytes f, key; /* key.data is NULL without one */
    struct value value;
    uint64_t time_ns, intended_ns; /* intended_ns, node and final_phase: of an invocation */
    uint8_t node;
    bool final_phase;
};

/* How a file's times are used. With EVENTS_TIMES they must not decrease, and equal times are concurrent. With
 * EVENTS_ORDER the order of the events decides, and a time that does not increase becomes the previous one plus 1
 * ns. */
enum events_clock { EVENTS_TIMES, EVENTS_ORDER };

struct process_state {
    uint32_t op;
    enum { PROCESS_IDLE, PROCESS_OPEN, PROCESS_RETIRED } doing;
    uint64_t line; /* where `op` was invoked, or ended */
};

/* Caches the id of a short text, since most keys and functions occur many times. */
#define EVENTS_TEXT_SLOTS 4096u
#define EVENTS_FUNCTION_SLOTS 128u
struct memo_slot {
    uint64_t word;
    uint32_t size, id; /* size 0: free */
};

struct edn_kinds;
struct events {
    struct edn_kinds *kinds; /* of a file in EDN (edn_internal.h); NULL: it is in JSON */
    struct json json;        /* the scanner; json.why holds the error */
    struct history *h;
    uint64_t line; /* the current event's line: for messages, and as its time if the file has none */
    enum events_clock clock;

    struct process_state *dense; /* by process number, below a limit; a number above it has an index into `rest` */
    uint32_t dense_count, rest_count, rest_capacity;
    struct process_state *rest;
    struct map64 rest_of;
    struct map64 faults; /* number in the file -> index in the history */
    uint32_t stopping;   /* 1 + the fault whose stop was just invoked, or 0 */

    struct map64 named;           /* processes that are names: intern id -> number */
    uint32_t added_processes;     /* processes without a number in the file; at first they count down from UINT32_MAX */
    uint32_t process_next;        /* the next number for events without a process */
    uint32_t nameless;            /* the open operation's process among those, or UINT32_MAX */
    uint32_t unseen;              /* operations that completed without an invocation */
    bool unseen_ended;            /* at least one of those was not info */
    uint8_t takes_argument[256];  /* by custom function: 0 not known yet, 1 yes, 2 no */
    struct buffer changed_values; /* uint32_t: operations that ended with another value than they were invoked with */

    struct memo_slot texts[EVENTS_TEXT_SLOTS], functions[EVENTS_FUNCTION_SLOTS];

    enum { TIMES_UNDECIDED, TIMES_GIVEN, TIMES_SCALED, TIMES_ABSENT } times;
    uint64_t unit_ns, rest_ns; /* TIMES_SCALED: the file's unit of time, and the current time's remainder */
    enum { KEYS_UNDECIDED, KEYS_STRINGS, KEYS_NUMBERS, KEYS_MIXED } keys;
    struct map64 key_is_number;       /* KEYS_MIXED: intern id -> 1 or 0, for those that could be taken for a number */
    uint64_t time_ns, time_line;      /* the last event's */
    uint64_t completion_ns;           /* the time of the last completion */
    uint32_t completion_process;      /* its process */
    bool completed, completed_by_two; /* there was a completion; another process had one at that time */
    uint64_t order_lost;              /* as in struct import_result */
};

/* Clears the history. */
void events_start(struct events *ev, struct history *h, enum events_clock clock);
void events_free(struct events *ev);

bool events_other_time(struct events *ev, bool given, uint64_t *time_ns); /* private to events_time */
/* Checks the current event's time, *time_ns. If it is not `given`, assigns one. */
static inline bool events_time(struct events *ev, bool given, uint64_t *time_ns) {
    bool ordinary = given && ev->times == TIMES_GIVEN && ev->clock == EVENTS_TIMES;
    if (!ordinary || *time_ns < ev->time_ns || *time_ns == UINT64_MAX) return events_other_time(ev, given, time_ns);
    ev->time_ns = *time_ns;
    ev->time_line = ev->line;
    return true;
}

/* Returns whether the ok value of this custom function is its argument, as in knossos and Jepsen, rather than a
 * result. */
bool events_takes_argument(const struct history *h, uint16_t f);

static inline bool events_takes_argument_cached(struct events *ev, uint16_t f) {
    uint8_t *known = &ev->takes_argument[f - OP_CUSTOM];
    if (*known == 0) *known = events_takes_argument(ev->h, f) ? 1 : 2;
    return *known == 1;
}

/* Recognises a Kafka client's result, [[:send :x [0 1]] [:poll {...}]], which failed and info operations can have
 * too. */
bool events_is_log_answer(const struct history *h, struct value v);

/* Returns the result that a completion carries. pool_count is the size of the pool before the event was parsed. */
static inline struct value events_result(struct events *ev, const struct event *event, uint32_t op,
                                         uint32_t pool_count) {
    struct history *h = ev->h;
    uint16_t f = h->f[op];
    bool ok = event->type == EVENT_OK;
    if (ok && operation_answers(f) && (f < OP_CUSTOM || !events_takes_argument_cached(ev, f))) return event->value;
    bool same = event->value.kind == VALUE_NIL || history_value_equal(h, event->value, h->argument[op]);
    if (ok && !same) buffer_append(&ev->changed_values, &op, sizeof op);
    if (ok && (!same || f >= OP_CUSTOM)) return event->value;
    if (!same && events_is_log_answer(h, event->value)) return event->value;
    if (!ev->unseen) h->pool_count = pool_count; /* drops the copy of the argument */
    return VALUE_OF_NIL;
}

bool events_other_key_kind(struct events *ev, struct bytes key, bool is_number); /* private to events_key_kind */
/* The number 1 and the text "1" cannot both be keys: harrow would take them for one. */
static inline bool events_key_kind(struct events *ev, struct bytes key, bool is_number) {
    return ev->keys == (is_number ? KEYS_NUMBERS : KEYS_STRINGS) || events_other_key_kind(ev, key, is_number);
}

/* Handles a time with a fraction, which cannot be nanoseconds. Sets *out to its whole units, for events_time. */
bool events_decimal_time(struct events *ev, const struct decimal *d, uint64_t *out);
uint64_t events_unit_ns(const struct decimal *d); /* seconds, or the unit that makes it a recent Unix time */
uint32_t events_intern(struct events *ev, struct bytes text);

bool events_is_integer(struct bytes text); /* -12 */
/* INVOKE, ok, :fail: in any case, with a colon or without. */
bool events_type(struct bytes name, enum event_type *out);
/* Numbers a process that is given as text: "7" is 7, and "client-a" gets a number that no other name has. */
bool events_named_process(struct events *ev, struct bytes name, uint32_t *out);
/* Chooses the process of an event that has none. A completion belongs to the preceding invocation without a process. */
bool events_nameless_process(struct events *ev, enum event_type type, uint32_t *out);
bool events_is_open(struct events *ev, uint32_t process);
/* Whether an invocation was seen. From then on, an info of a process that has nothing open is a remark. */
static inline bool events_began(const struct events *ev) {
    return ev->h->count > ev->unseen;
}

bool events_invoke(struct events *ev, const struct event *event, uint32_t *op);
/* Finds the operation that a completion ends, for events_complete. In a file of only completions, each event gets a new
 * process and an operation that may have begun at any time. */
bool events_match(struct events *ev, struct event *event, uint32_t *op);
void events_complete(struct events *ev, const struct event *event, uint32_t op, struct value result, uint32_t error);
/* Call this after the last event. It splits [key value] pairs into key and value, and fills in arguments that only the
 * completion had. With `keyed`, all values are such pairs; otherwise that is detected. */
bool events_finish(struct events *ev, bool keyed);
void resolve_changed_values(struct history *h, const uint32_t *ops, size_t count); /* called by events_finish */
bool events_is_transaction(const struct history *h, struct value v);               /* [[:append 1 2] [:r 1 nil]] */

/* Starts or stops a fault if the event has a name such as start-partition or kill. Returns whether it has. */
bool events_jepsen_fault(struct events *ev, const struct event *event, uint32_t detail);
bool events_fault_start(struct events *ev, uint64_t number, struct fault_record record);
bool events_fault_stop(struct events *ev, uint64_t number, uint64_t now_ns, uint64_t affected, uint64_t offered);

/* "n1" is node 0. Names of another form give NODE_NONE. */
uint8_t events_node(struct bytes name);
extern const char *const events_type_names[4];
