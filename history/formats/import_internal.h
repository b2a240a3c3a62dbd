/* What the readers of all formats share. An import has three stages:
 * - `struct text` reads the file in pieces.
 * - The reader of the format parses one event into a `struct line`. The common fields are decoded, and the others are
 *   kept as raw text. Typical JSON lines take a fast path. With a field map, `struct rewriter` first renames
 *   the fields.
 * - `struct events` turns the events into a history, and checks each against the earlier events of its process. */
#pragma once

#include <sys/types.h>

#include "history/formats/import.h"
#include "history/formats/origin.h"
#include "history/syntax_internal.h"

#define TEXT_SLACK_BYTES ((size_t)16)  /* readable bytes after the end of a file's text; none for a text in memory */
#define TEXT_LOOK_BYTES ((size_t)4096) /* how much is examined to detect the format */
/* Large enough to save system calls, small enough for the processor's cache. */
#define TEXT_PIECE_BYTES ((size_t)256 << 10)

/* A stream of bytes: a file, or a decompressor or decoder on top of another source. */
struct source;
struct source *source_of_file(int fd, FILE *copy, const char *name); /* `copy` may be NULL */

/* A file that is read in pieces. The bytes from `at` to `end` are read but not consumed; text_more may move them. */
struct text {
    const uint8_t *at, *end;
    size_t slack;             /* readable bytes after `end` */
    const uint8_t *lines_end; /* the end of the last complete line; NULL if not yet searched */
    bool whole;               /* nothing comes after end */
    const char *name;
    struct history_file *file;       /* NULL for a text in memory */
    struct history_file *files;      /* the first of several files, or NULL if there is only one */
    uint64_t lines_before;           /* in the earlier files */
    uint64_t title_lines;            /* lines before `at` that the readers never see */
    struct source *source;           /* NULL: all of it is in memory */
    uint64_t size_bytes, read_bytes; /* the file's size (0 if unknown), and how much of it was read */
    struct buffer buffer;
};

struct text text_in_memory(struct bytes text, const char *name);
[[nodiscard]] int text_start(struct text *t,
                             struct error *e); /* reads the first piece, unpacks and decodes if need be */
void text_free(struct text *t);
/* Reads more text. Returns 1, 0 at the end of the file, or -1 with e set. */
[[nodiscard]] int text_more(struct text *t, struct error *e);
/* Reads the next line without its newline; *ended says whether it had one. Returns like text_more. */
[[nodiscard]] int text_line(struct text *t, struct bytes *line, bool *ended, struct error *e);
bool text_is_blank(struct bytes text);
uint64_t text_newlines(const uint8_t *from, const uint8_t *to);
/* Recognises the comments of all formats: "# recorded by hand" or a Markdown fence, but not "#jepsen.history.Op{". */
bool text_begins_comment(const uint8_t *at, const uint8_t *end);
bool text_is_event(struct bytes line); /* 3 :invoke :write 4, as in Jepsen's history.txt */
/* Reserves room for operations and lists, extrapolating from the first piece to the size of the file. */
void text_reserve(const struct text *t, struct history *h);

/* Moves on to the next file of the history, after `lines` lines in all. Returns like text_more. */
[[nodiscard]] int text_next_file(struct text *t, uint64_t lines, struct error *e);
[[nodiscard]] int text_error(const struct text *t, uint64_t line, const char *why,
                             struct error *e); /* adds the file and the line */
void text_skip_title(struct text *t);
/* Adds caveats on what was ignored at the beginning and the end of this file. */
void text_note_ignored(const struct text *t, bool is_cut_short, struct history *h);

/* Detects the format, and calls its reader. */
[[nodiscard]] int import_text(struct text *t, const struct import_options *o, struct history *h,
                              struct import_result *result, struct error *e);
/* The readers of JSON lines and of all other formats. They clear h, and fill `result` except for its format. */
[[nodiscard]] int jsonl_read(struct text *t, const struct import_options *o, struct history *h,
                             struct import_result *result, struct error *e);
[[nodiscard]] int edn_read(struct text *t, const struct import_options *o, struct history *h,
                           struct import_result *result, struct error *e);
[[nodiscard]] int etcd_report_read(const char *folder, struct history *h, struct import_result *result,
                                   struct error *e);

enum event_type { EVENT_INVOKE, EVENT_OK, EVENT_FAIL, EVENT_INFO };

struct event { /* of a client; borrows its texts */
    enum event_type type;
    uint32_t process;
    struct bytes f, key; /* key.data is NULL without one */
    struct value value;
    uint64_t time_ns, intended_ns; /* intended_ns, node and final_phase: of an invocation */
    uint8_t node;
    bool final_phase;
    bool has_value, has_result; /* it has these fields, even if they are null */
};

/* How a file's times are used. With EVENTS_TIMES they must not decrease, and equal times are concurrent. With
 * EVENTS_ORDER the order of the events decides, and a time that does not increase becomes the previous one plus 1
 * ns. */
enum events_clock { EVENTS_TIMES, EVENTS_ORDER };

struct process_state {
    uint32_t op;
    uint32_t continues_as; /* its number since its last info, or 0 */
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

struct events {
    struct edn_kinds *kinds; /* of a file in EDN (syntax_internal.h); NULL: it is in JSON */
    struct json json;        /* the scanner; json.why holds the error */
    struct value_builder values;
    struct history *h;
    uint64_t line;             /* the current event's line: for messages, and as its time if the file has none */
    uint32_t record;           /* the current event's text, as in struct op_origin */
    bool says_absent;          /* of the current event, as in struct op_origin */
    bool rewrites;             /* whether the next record must go to the rewriter */
    struct rewriter *rewriter; /* may be NULL */
    enum events_clock clock;
    bool has_index;
    bool index_ahead; /* a later event seems to have an index, so a time may decrease before it */

    struct process_state *dense; /* by process number, below a limit; a number above it has an index into `rest` */
    uint32_t dense_count, rest_count, rest_capacity;
    struct process_state *rest;
    struct map64 rest_of;
    struct map64 faults; /* number in the file -> index in the history */
    uint32_t stopping;   /* 1 + the fault whose stop was just invoked, or 0 */

    struct map64 named;       /* processes that are names: intern id -> number */
    uint32_t added_processes; /* processes without a number in the file; at first they count down from UINT32_MAX */
    struct buffer aliases;    /* for each of them, a struct client_alias */
    uint32_t nameless;        /* the process of the last operation for which the file names none */
    bool nameless_is_open;
    uint32_t unfinished;          /* operations whose outcome is unknown because they have no end */
    uint32_t unseen;              /* operations that completed without an invocation */
    bool marked_untimed;          /* an invocation said that the times are only positions */
    bool unseen_ended;            /* at least one of those was not info */
    uint8_t takes_argument[256];  /* by custom function: 0 not known yet, 1 yes, 2 no */
    struct buffer changed_values; /* uint32_t: operations that ended with another value than they were invoked with */
    struct buffer records;        /* operations with a start and an end, until records_import */

    uint32_t client_fields;      /* a bit for each enum field that an event of a client had */
    struct map64 ignored;        /* hashes of the names of the fields that were ignored */
    struct buffer ignored_names; /* the first of them, for the caveat */

    struct memo_slot texts[EVENTS_TEXT_SLOTS], functions[EVENTS_FUNCTION_SLOTS];

    enum { TIMES_UNDECIDED, TIMES_GIVEN, TIMES_SCALED, TIMES_ABSENT } times;
    uint64_t unit_ns, rest_ns; /* TIMES_SCALED: the file's unit of time, and the current time's remainder */
    enum { KEYS_UNDECIDED, KEYS_STRINGS, KEYS_NUMBERS, KEYS_MIXED } keys;
    struct map64 key_is_number;       /* KEYS_MIXED: intern id -> 1 or 0, for those that could be taken for a number */
    uint64_t time_ns, time_line;      /* the last event's */
    uint64_t written_ns;              /* EVENTS_ORDER: the last time as the file has it */
    uint64_t completion_ns;           /* the time of the last completion */
    uint32_t completion_process;      /* its process */
    bool completed, completed_by_two; /* there was a completion; another process had one at that time */
    uint64_t order_lost;              /* as in struct import_result */
};

/* Clears the history. */
void events_start(struct events *ev, struct history *h, const struct import_options *o, enum events_clock clock);
void events_free(struct events *ev);

/* Rewrites records with a field map (rewriter.c). `import` gets the rewritten text in the scanner of `ev`. */
typedef bool record_importer(void *importer);
/* Returns NULL if the options need no rewriter. */
struct rewriter *rewriter_new(struct events *ev, const struct import_options *o, record_importer *import,
                              void *importer);
bool rewriter_take(struct rewriter *w, struct events *ev, struct bytes raw);
/* Call it after the last record. w may be NULL, here and below. */
[[nodiscard]] int rewriter_finish(struct rewriter *w, struct events *ev, const struct text *t, struct error *e);
void rewriter_end_list(struct rewriter *w); /* call it after each file */
void rewriter_free(struct rewriter *w);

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

/* Whether the value of a fail or an info is the argument that the invocation lacked. */
bool events_is_late_argument(const struct history *h, uint16_t f, struct value v);

/* Returns the result that a completion carries. pool_count is the size of the pool before the event was parsed. */
static inline struct value events_result(struct events *ev, const struct event *event, uint32_t op,
                                         uint32_t pool_count) {
    struct history *h = ev->h;
    uint16_t f = h->f[op];
    bool ok = event->type == EVENT_OK;
    if (ok && operation_answers(f) && (f < OP_CUSTOM || !events_takes_argument_cached(ev, f))) return event->value;
    bool same = event->value.kind == VALUE_NIL || history_value_equal(h, event->value, h->argument[op]);
    if (ok && !same) buffer_append(&ev->changed_values, &op, sizeof op);
    if (!ok && !same && h->argument[op].kind == VALUE_NIL && events_is_late_argument(h, f, event->value)) {
        h->argument[op] = event->value;
        return VALUE_OF_NIL;
    }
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
/* Sets *f to the function of the operation that this process has open, if there is one. */
bool events_open_function(struct events *ev, uint32_t process, struct bytes *f);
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
/* Gives the added processes their final numbers, after those that are numbers in the file. */
void events_number_processes(struct events *ev);
void resolve_absent_keys(struct history *h); /* applies the rule absent= */
void resolve_maelstrom_absence(struct history *h);
bool value_is_word_of(const struct history *h, struct value v, const struct field_rule *rule);
void report_unmatched_words(struct history *h); /* before resolve_absent_keys, which removes words */
/* Decides whether the ok values of these operations, which differ from the invoked ones, are arguments or replies. */
void resolve_changed_values(struct history *h, const uint32_t *ops, size_t count);
bool events_is_transaction(const struct history *h, struct value v);               /* [[:append 1 2] [:r 1 nil]] */
bool events_is_boolean(const struct history *h, struct value v, const char *word); /* "true" or "false" */

/* Starts or stops a fault if the event has a name such as start-partition or kill. Returns whether it has. */
bool events_jepsen_fault(struct events *ev, const struct event *event, uint32_t detail);
bool events_fault_start(struct events *ev, uint64_t number, struct fault_record record);
bool events_fault_stop(struct events *ev, uint64_t number, uint64_t now_ns, uint64_t affected, uint64_t offered);

/* "n1" is node 0. Names of another form give NODE_NONE. */
uint8_t events_node(struct bytes name);
extern const char *const events_type_names[4];

enum field {
    FIELD_PROCESS,
    FIELD_TYPE,
    FIELD_F,
    FIELD_KEY,
    FIELD_VALUE,
    FIELD_TIME,
    FIELD_RAW, /* from here on: kept as raw JSON */
    FIELD_NODE = FIELD_RAW,
    FIELD_ERROR,
    FIELD_INTENDED,
    FIELD_FINAL,
    FIELD_EXTRA_READ,
    FIELD_RESULT,
    FIELD_UNTIMED,
    FIELD_EXACT_JSON,
    FIELD_NAME,
    FIELD_FAULT,
    FIELD_COLOUR,
    FIELD_AFFECTED,
    FIELD_OFFERED,
    FIELD_ROLE,
    FIELD_TERM,
    FIELD_AFTER,
    FIELD_START,
    FIELD_END,
    FIELD_COUNT,
    FIELD_INDEX = FIELD_COUNT, /* of EDN */
};

struct line {
    struct event event;
    uint32_t seen; /* a bit for each enum field */
    bool nemesis, key_is_number;
    struct bytes
        raw[FIELD_COUNT + 1]; /* EDN: all fields. JSON: the value, and from FIELD_RAW on; the last takes ignored ones */
    char key_digits[24];
};

static inline void line_start(struct line *l) {
    l->event.type = EVENT_INVOKE;
    l->event.key.data = nullptr;
    l->event.value = VALUE_OF_NIL;
    l->seen = 0;
    l->nemesis = l->key_is_number = false;
}

static inline bool line_has(const struct line *l, uint32_t field) {
    return l->seen >> field & 1;
}

static inline void line_put(struct line *l, uint32_t field, struct bytes raw) {
    l->raw[field] = raw;
    l->seen |= 1u << field;
}

extern const struct bytes line_field_names[FIELD_COUNT + 1];
enum field line_field_named(struct bytes name); /* FIELD_COUNT for "index", and for a field that is ignored */
/* The same, and notes that the file has the field. */
enum field line_field_of(struct events *ev, struct bytes name);
void line_name_ignored_fields(struct events *ev); /* adds a caveat, after the last event */
/* Fails with a message that the field is missing, and how to name another. */
bool line_lacks(struct events *ev, enum field field);
bool line_refuse_type(struct events *ev, struct bytes word); /* the same for an unknown type */

/* Whether the line is a whole operation (records.c). Beside invocations or a time, "start" means something else. */
static inline bool line_is_record(const struct events *ev, const struct line *l) {
    return line_has(l, FIELD_START) && !line_has(l, FIELD_TIME) && l->event.type != EVENT_INVOKE && !events_began(ev);
}
/* Before any invocation, an info may be a note, or an operation in a file that has only completions. `has_data`: its
 * value is a number or a list. */
bool line_looks_like_operation(const struct line *l, struct bytes f, bool has_data);
bool records_add(struct events *ev, const struct line *l);
[[nodiscard]] int records_import(struct events *ev, const struct text *t,
                                 struct error *e); /* call it before events_finish */

/* Points the scanner at a field, whose syntax is already checked. Returns false if it is absent or null. */
bool line_at(struct events *ev, const struct line *l, uint32_t field);
bool line_number(struct events *ev, const struct line *l, uint32_t field, uint64_t *out);    /* leaves *out if absent */
bool line_name(struct events *ev, const struct line *l, uint32_t field, struct bytes *out);  /* data NULL: none */
bool line_value(struct events *ev, const struct line *l, uint32_t field, struct value *out); /* nil: none */
/* Interns the field: the contents of a string, or the raw text of any other value. NO_STRING if it is absent. */
bool line_text(struct events *ev, const struct line *l, uint32_t field, uint32_t *out);

/* Adds the line's event to the history. pool_count is the size of the history's pool before the line was parsed. */
bool line_record(struct events *ev, struct line *l, uint32_t pool_count);
/* Imports one of harrow's lines about faults and nodes. Sets *known to false for any other line. */
bool line_nemesis(struct events *ev, const struct line *l, uint32_t text, bool *known);
bool line_import_json(struct events *ev, struct line *l, uint32_t pool_count); /* imports a JSON line of any kind */

/* The fast path (jsonl_fast_path.c). A joint is the text between two values of a line, such as `, "time": `, or the
 * end of the line. */
#define JOINT_BYTES_MAX 16u
enum { JOINT_OTHER = FIELD_COUNT, JOINT_END };
struct joint {
    uint64_t low, high, low_mask, high_mask; /* its bytes in little-endian order, and masks for its length */
    uint32_t size, field;                    /* field is an enum field, JOINT_OTHER (an ignored field) or JOINT_END */
};

/* Lines of one event type usually have the same fields in the same order. So the reader remembers the joints of the
 * last line: one shape up to the field "type", and one for the rest of each type. */
#define SHAPE_JOINTS_MAX 12u
struct shape {
    struct joint joints[SHAPE_JOINTS_MAX];
    uint32_t count, seen; /* seen: as in struct line */
    bool too_long;
};
struct fast_path {
    struct shape begin, rest[4];
};
void jsonl_fast_path_start(struct fast_path *u);

/* Reads a typical line: each key once and in any order, short numbers, strings without escapes, and optional spaces
 * after colons and commas. There must be a newline at or after `at`, followed by JSONL_READ_AHEAD_BYTES readable bytes.
 * Fills `l` as the strict parser would, and returns the start of the next line. Returns NULL for any other line, which
 * is left to the strict parser. */
#define JSONL_READ_AHEAD_BYTES 16u
const uint8_t *jsonl_fast_path_read(struct fast_path *u, struct events *ev, const uint8_t *at, struct line *l);

struct edn_expected { /* the field that the previous event had at this place */
    struct bytes name;
    uint32_t field;
};

#define EDN_FIELDS (FIELD_INDEX + 1u) /* stands for some other */

/* The state of an EDN import. The reader parses each map or line into `line`, and edn_understand records it. */
struct edn_importer {
    struct events events;
    struct edn_kinds kinds;
    struct line line;                             /* the event at hand */
    struct edn_expected expected[EDN_FIELDS + 1]; /* by the field before it; the last: at the beginning */
    enum history_format format;
    bool keyed;                       /* the file says that all values are [key value] */
    uint64_t index_first, index_next; /* the first :index, and the least one of the next event */
    bool index_gaps;                  /* some indexes in that range were missing */
};
bool edn_understand(struct edn_importer *in); /* adds `line` to the history */

/* Reads one event per line (porcupine.c). */
[[nodiscard]] int edn_read_lines(struct edn_importer *in, struct text *t, struct import_result *result,
                                 struct error *e);
