/* Turns events into operations and faults. A process has at most one open operation. Events that contradict each
 * other are refused with the lines of both. Faults are also recognized by the names that Jepsen's nemeses give their
 * events.
 *
 * This is the inner loop of an import: the state of a process is an index away, and texts of up to eight bytes are
 * found again without hashing a string. */
#include "history/formats/import_internal.h"

#define PROCESSES_DENSE_MAX (UINT32_C(1) << 20) /* 16 MiB of states */
#define PROCESSES_DENSE_FIRST 256u

const char *const events_type_names[4] = {"invoke", "ok", "fail", "info"};

void events_start(struct events *ev, struct history *h, const struct import_options *o, enum events_clock clock) {
    memset(ev, 0, sizeof *ev);
    ev->values.h = ev->h = h;
    ev->record = NO_STRING;
    history_clear(h);

    h->origin = xcalloc(1, sizeof *h->origin);
    h->origin->purpose = o->purpose;
    ev->values.is_exact = o->purpose != IMPORT_FOR_MODELS;
    if (o->fields) h->origin->fields = *o->fields;
    const struct field_map *m = &h->origin->fields;
    ev->clock = !field_map_has(m, RULE_ORDER)           ? clock
                : field_map_says(m, RULE_ORDER, "time") ? EVENTS_TIMES
                                                        : EVENTS_ORDER;
}

void events_free(struct events *ev) {
    rewriter_free(ev->rewriter);
    json_free(&ev->json);
    free(ev->values.stack);
    free(ev->dense);
    free(ev->rest);
    map64_free(&ev->rest_of);
    map64_free(&ev->faults);
    map64_free(&ev->named);
    map64_free(&ev->key_is_number);
    buffer_free(&ev->changed_values);
    buffer_free(&ev->aliases);
    buffer_free(&ev->records);
    map64_free(&ev->ignored);
    buffer_free(&ev->ignored_names);
}

uint8_t events_node(struct bytes name) {
    uint32_t number = 0;
    if (name.size < 2 || name.size > 4 || name.data[0] != 'n' || name.data[1] == '0') return NODE_NONE;
    for (size_t i = 1; i < name.size; i++) {
        if (name.data[i] < '0' || name.data[i] > '9') return NODE_NONE;
        number = number * 10 + (uint32_t)(name.data[i] - '0');
    }
    return number <= NODE_NONE ? (uint8_t)(number - 1) : NODE_NONE;
}

/* A text of up to eight bytes as a word; different texts of one size are different words. */
static inline uint64_t word_of(struct bytes text) {
    uint32_t low, high;
    if (text.size >= 4) {
        memcpy(&low, text.data, 4);
        memcpy(&high, text.data + text.size - 4, 4);
        return (uint64_t)high << 32 | low;
    }
    if (text.size == 0) return 0;
    return (uint64_t)text.data[0] << 16 | (uint64_t)text.data[text.size / 2] << 8 | text.data[text.size - 1];
}

/* count: a power of two. With this shift, the names of the usual functions keep apart. */
static inline struct memo_slot *memo_slot(struct memo_slot *slots, size_t count, struct bytes text) {
    return &slots[word_of(text) * UINT64_C(0x9e3779b97f4a7c15) >> 36 & (count - 1)];
}

static inline bool memo_fits(struct bytes text) {
    return text.size > 0 && text.size <= sizeof(uint64_t);
}

static inline bool memo_holds(const struct memo_slot *slot, struct bytes text) {
    return slot->size == text.size && slot->word == word_of(text);
}

static void memo_put(struct memo_slot *slot, struct bytes text, uint32_t id) {
    *slot = (struct memo_slot){.word = word_of(text), .size = (uint32_t)text.size, .id = id};
}

static inline __attribute__((always_inline)) uint32_t intern(struct events *ev, struct bytes text) {
    if (!memo_fits(text)) return history_intern_bytes(ev->h, text);
    struct memo_slot *slot = memo_slot(ev->texts, EVENTS_TEXT_SLOTS, text);
    if (!memo_holds(slot, text)) memo_put(slot, text, history_intern_bytes(ev->h, text));
    return slot->id;
}

uint32_t events_intern(struct events *ev, struct bytes text) {
    return intern(ev, text);
}

/* ":read" is "read", and so is "::read", a keyword of Clojure with a namespace. */
static struct bytes without_colons(struct bytes text) {
    while (text.size && text.data[0] == ':') text = bytes_of(text.data + 1, text.size - 1);
    return text;
}

static bool is_word(struct bytes text, const char *word) {
    text = without_colons(text);
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

bool events_type(struct bytes name, enum event_type *out) {
    int i = bytes_equal(name, bytes_str("ok"))       ? EVENT_OK
            : bytes_equal(name, bytes_str("invoke")) ? EVENT_INVOKE
                                                     : history_name_index(name, events_type_names, 4);
    if (i < 0)
        for (i = 0; i < 4 && !is_word(name, events_type_names[i]);) i++;
    *out = (enum event_type)i;
    return i < 4;
}

static __attribute__((noinline)) bool function_named(struct events *ev, struct bytes name, uint16_t *out) {
    name = without_colons(name);
    for (uint16_t f = 0; f < OP_CUSTOM; f++) {
        *out = f;
        if (is_word(name, history_function_name(ev->h, f))) return true;
    }
    if (name.size == 0 || memchr(name.data, 0, name.size)) return json_fail(&ev->json, "f must be a name");
    *out = history_function(ev->h, history_text(ev->h, history_intern_bytes(ev->h, name)));
    return *out != FUNCTION_NONE ? true : json_fail(&ev->json, "more than 256 different operations");
}

static inline bool function_of(struct events *ev, struct bytes name, uint16_t *out) {
    if (!memo_fits(name)) return function_named(ev, name, out);
    struct memo_slot *slot = memo_slot(ev->functions, EVENTS_FUNCTION_SLOTS, name);
    if (!memo_holds(slot, name)) {
        if (!function_named(ev, name, out)) return false;
        memo_put(slot, name, *out);
    }
    *out = (uint16_t)slot->id;
    return true;
}

static inline bool function_is(struct events *ev, uint16_t f, struct bytes name) {
    if (!memo_fits(name) && bytes_equal(name, bytes_str(history_function_name(ev->h, f)))) return true;
    uint16_t named;
    return function_of(ev, name, &named) && named == f;
}

bool events_takes_argument(const struct history *h, uint16_t f) {
    static const char *const names[] = {"enqueue", "push", "insert", "broadcast", "transfer"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(history_function_name(h, f), names[i]) == 0) return true;
    return false;
}

bool events_is_late_argument(const struct history *h, uint16_t f, struct value v) {
    if (f == OP_CAS) return v.kind == VALUE_LIST;
    return f >= OP_CUSTOM ? events_takes_argument(h, f) : !operation_answers(f) && f != OP_DELETE;
}

static struct process_state *new_state_of(struct events *ev, uint32_t process) {
    if (process < PROCESSES_DENSE_MAX) {
        uint32_t old = ev->dense_count, count = old ? old : PROCESSES_DENSE_FIRST;
        while (count <= process) count *= 2;
        ev->dense = xrealloc(ev->dense, count * sizeof *ev->dense);
        memset(ev->dense + old, 0, (count - old) * sizeof *ev->dense);
        ev->dense_count = count;
        return &ev->dense[process];
    }
    bool fresh = false;
    uint64_t *index = map64_put(&ev->rest_of, process, &fresh);
    if (fresh) {
        ARRAY_ROOM(ev->rest, ev->rest_count, ev->rest_capacity);
        ev->rest[ev->rest_count] = (struct process_state){};
        *index = ev->rest_count++;
    }
    return &ev->rest[*index];
}

/* Valid until the next call. */
static inline struct process_state *state_of(struct events *ev, uint32_t process) {
    return process < ev->dense_count ? &ev->dense[process] : new_state_of(ev, process);
}

static struct client_alias alias_of(const struct events *ev, uint32_t process) {
    if (process <= UINT32_MAX - ev->added_processes) return (struct client_alias){VALUE_OF_INT(process), 1};
    return ((const struct client_alias *)(const void *)ev->aliases.data)[UINT32_MAX - process];
}

static uint32_t line_of(const struct events *ev) {
    return ev->line < UINT32_MAX ? (uint32_t)ev->line : UINT32_MAX;
}

static uint32_t add_process(struct events *ev, struct value name, uint32_t session) {
    struct client_alias alias = {name, session, line_of(ev)};
    buffer_append(&ev->aliases, &alias, sizeof alias);
    return UINT32_MAX - ev->added_processes++;
}

/* As it stands in the file. */
static const char *process_text(const struct events *ev, uint32_t process, char number[static 16]) {
    struct value name = alias_of(ev, process).name;
    if (name.kind == VALUE_NIL) return "without a name";
    if (name.kind == VALUE_STRING) return history_text(ev->h, name.string);
    snprintf(number, 16, "%u", process);
    return number;
}

bool events_named_process(struct events *ev, struct bytes name, uint32_t *out) {
    uint64_t number = 0;
    size_t digits = 0;
    while (digits < name.size && digits < 10 && name.data[digits] >= '0' && name.data[digits] <= '9')
        number = number * 10 + (uint64_t)(name.data[digits++] - '0');
    bool fresh = digits == 0 || digits < name.size || number > UINT32_MAX;
    *out = (uint32_t)number;
    if (!fresh) return true;
    if (name.size == 0) return json_fail(&ev->json, "process must be a number or a name");
    uint32_t id = history_intern_bytes(ev->h, name);
    uint64_t *named = map64_put(&ev->named, id, &fresh);
    if (fresh) *named = add_process(ev, (struct value){.kind = VALUE_STRING, .string = id}, 1);
    *out = (uint32_t)*named;
    return true;
}

/* Returns whether an operation may stay open for ever although its client goes on, and counts it if so. */
static bool leave_unfinished(struct events *ev) {
    bool is_allowed = field_map_has(&ev->h->origin->fields, RULE_UNFINISHED) && !ev->h->origin->whole_records;
    ev->unfinished += is_allowed;
    return is_allowed;
}

bool events_nameless_process(struct events *ev, enum event_type type, uint32_t *out) {
    if (type == EVENT_INVOKE && ev->nameless_is_open && !leave_unfinished(ev))
        return json_fail(&ev->json,
                         "this event has no process, and the operation in line %llu, which also has none, is still "
                         "open; name the field of the client with --field process=NAME",
                         (unsigned long long)state_of(ev, ev->nameless)->line);
    if (type == EVENT_INVOKE || !ev->nameless_is_open) ev->nameless = add_process(ev, VALUE_OF_NIL, 1);
    ev->nameless_is_open = type == EVENT_INVOKE;
    *out = ev->nameless;
    return true;
}

bool events_is_open(struct events *ev, uint32_t process) {
    return state_of(ev, process)->doing == PROCESS_OPEN;
}

bool events_open_function(struct events *ev, uint32_t process, struct bytes *f) {
    if (!events_is_open(ev, process)) return false;
    *f = bytes_str(history_function_name(ev->h, ev->h->f[state_of(ev, process)->op]));
    return true;
}

static bool time_in_order(struct events *ev, bool given, uint64_t *time_ns) {
    bool first = ev->times == TIMES_UNDECIDED;
    if (ev->times != TIMES_SCALED) ev->times = TIMES_GIVEN;
    if (!first && ev->time_ns >= UINT64_MAX - 2) return json_fail(&ev->json, "the time is too large");
    uint64_t least_ns = first ? 0 : ev->time_ns + 1;
    if (given && *time_ns < ev->written_ns && !ev->h->origin->disorder_line) ev->h->origin->disorder_line = line_of(ev);
    if (given) ev->written_ns = *time_ns;
    if (!given || *time_ns < least_ns) *time_ns = least_ns;
    if (*time_ns == UINT64_MAX) return json_fail(&ev->json, "the time is too large");
    ev->time_ns = *time_ns;
    return true;
}

uint64_t events_unit_ns(const struct decimal *d) {
    uint64_t whole = decimal_times(d, 1), unit_ns = NS_PER_S;
    for (uint64_t most = UINT64_C(100000000000); whole > most && unit_ns > 1; most *= 1000) unit_ns /= 1000;
    return unit_ns;
}

/* What was taken for nanoseconds so far. */
static void scale_times(struct events *ev) {
    struct history *h = ev->h;
    uint64_t unit_ns = ev->unit_ns;
    for (uint32_t op = 0; op < h->count; op++) {
        h->invoke_ns[op] *= unit_ns;
        h->intended_ns[op] *= unit_ns;
        if (h->complete_ns[op] != UINT64_MAX) h->complete_ns[op] *= unit_ns;
    }
    for (uint32_t i = 0; i < h->samples_count; i++) h->samples[i].time_ns *= unit_ns;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        h->faults[i].start_ns *= unit_ns;
        if (h->faults[i].end_ns != UINT64_MAX) h->faults[i].end_ns *= unit_ns;
    }
    ev->time_ns *= unit_ns;
    ev->written_ns *= unit_ns;
    ev->completion_ns *= unit_ns;
}

bool events_decimal_time(struct events *ev, const struct decimal *d, uint64_t *out) {
    if (ev->times != TIMES_SCALED && ev->times != TIMES_ABSENT) {
        ev->h->file_unit_ns = ev->unit_ns = events_unit_ns(d);
        if (ev->time_ns > UINT64_MAX / ev->unit_ns)
            return json_fail(&ev->json, "this time has a fraction, but earlier times are in nanoseconds");
        scale_times(ev);
        ev->times = TIMES_SCALED;
    }
    uint64_t unit_ns = ev->unit_ns ? ev->unit_ns : 1, time_ns = decimal_times(d, unit_ns);
    *out = time_ns / unit_ns;
    ev->rest_ns = time_ns % unit_ns;
    return true;
}

bool events_other_time(struct events *ev, bool given, uint64_t *time_ns) {
    ev->h->untimed = !given && (ev->h->untimed || ev->times == TIMES_UNDECIDED);
    if (ev->times == TIMES_SCALED && given) {
        bool fits = *time_ns <= (UINT64_MAX - ev->rest_ns) / ev->unit_ns;
        *time_ns = fits ? *time_ns * ev->unit_ns + ev->rest_ns : UINT64_MAX;
        ev->rest_ns = 0;
    }
    if (ev->index_ahead && given && *time_ns < ev->time_ns) ev->clock = EVENTS_ORDER;
    if (ev->clock == EVENTS_ORDER) return time_in_order(ev, given, time_ns);
    if (ev->times == TIMES_UNDECIDED) ev->times = given ? TIMES_GIVEN : TIMES_ABSENT;
    if (given != (ev->times != TIMES_ABSENT))
        return json_fail(&ev->json,
                         given ? "this event has a time, but earlier events have none; give all events a time, or none"
                               : "\"time\" is missing, but earlier events have one; give all events a time, or none");
    if (!given) *time_ns = ev->time_ns + 1;
    if (*time_ns == UINT64_MAX) return json_fail(&ev->json, "\"time\" is too large");
    if (*time_ns < ev->time_ns)
        return json_fail(&ev->json,
                         "time decreases to %llu, after %llu in line %llu; use --field order=time if all clients had "
                         "one clock, or --field order=line if the lines are in the order of the events",
                         (unsigned long long)*time_ns, (unsigned long long)ev->time_ns,
                         (unsigned long long)ev->time_line);
    ev->time_ns = *time_ns;
    ev->time_line = ev->line;
    return true;
}

bool events_is_integer(struct bytes text) {
    bool negative = text.size && text.data[0] == '-';
    for (size_t i = negative; i < text.size; i++)
        if (text.data[i] < '0' || text.data[i] > '9') return false;
    return text.size > negative;
}

static bool claim_key(struct events *ev, uint32_t id, bool is_number) {
    bool fresh = false;
    if (!events_is_integer(history_text_bytes(ev->h, id))) return true;
    uint64_t *was_number = map64_put(&ev->key_is_number, id, &fresh);
    if (fresh) *was_number = is_number;
    if (*was_number == is_number) return true;
    return json_fail(&ev->json, "the key %s is %s here, but %s earlier; use the same type everywhere",
                     history_text(ev->h, id), is_number ? "a number" : "a string", is_number ? "a string" : "a number");
}

bool events_other_key_kind(struct events *ev, struct bytes key, bool is_number) {
    const struct history *h = ev->h;
    if (ev->keys == KEYS_UNDECIDED) {
        ev->keys = is_number ? KEYS_NUMBERS : KEYS_STRINGS;
        return true;
    }
    if (ev->keys != KEYS_MIXED) {
        for (uint32_t op = 0; op < h->count; op++)
            if (h->key[op] != NO_STRING && !claim_key(ev, h->key[op], ev->keys == KEYS_NUMBERS)) return false;
        ev->keys = KEYS_MIXED;
    }
    return claim_key(ev, events_intern(ev, key), is_number);
}

/* Infos at the beginning that completed nothing were taken for operations, as there might have been nothing but
 * completions. Now there is an invocation: they were notes. */
static bool forget_unseen(struct events *ev) {
    if (ev->unseen_ended)
        return json_fail(&ev->json,
                         "earlier operations ended without an invocation; is the beginning of the file missing?");
    ev->h->count = ev->unseen = 0;
    if (ev->dense_count) memset(ev->dense, 0, ev->dense_count * sizeof *ev->dense);
    return true;
}

/* An operation with an unknown outcome may go on for ever, so its process continues as another, as in Jepsen. */
static NEVER_INLINE bool begin_session(struct events *ev, uint32_t process, struct process_state *state) {
    char number[16];
    if (state->doing == PROCESS_OPEN && !leave_unfinished(ev))
        return json_fail(&ev->json, "client %s starts an operation before its operation of line %llu has ended; %s",
                         process_text(ev, process, number), (unsigned long long)state->line,
                         ev->h->origin->whole_records
                             ? "if the operations of a client can overlap, use --field process=none"
                             : "if it gave up, as after a timeout, use --field unfinished=info");
    struct client_alias last = alias_of(ev, state->continues_as ? state->continues_as : process);
    state->continues_as = add_process(ev, last.name, last.session + 1);
    return true;
}

bool events_invoke(struct events *ev, const struct event *event, uint32_t *op) {
    struct history *h = ev->h;
    uint16_t f;
    if (ev->unseen && !forget_unseen(ev)) return false;
    struct process_state *state = state_of(ev, event->process);
    if (state->doing != PROCESS_IDLE && !begin_session(ev, event->process, state)) return false;
    if (!function_of(ev, event->f, &f)) return false;
    if (event->intended_ns > event->time_ns) return json_fail(&ev->json, "\"intended\" is later than \"time\"");
    if (h->count == UINT32_MAX - 1) return json_fail(&ev->json, "more than 4294967294 operations");
    uint32_t key = event->key.data ? intern(ev, event->key) : NO_STRING;
    uint32_t process = state->continues_as ? state->continues_as : event->process;
    *op = history_invoke(h, event->time_ns, event->intended_ns, process, event->node, f, key, event->value);
    h->final_phase[*op] = event->final_phase;
    ARRAY_ROOM(h->origin->ops, *op, h->origin->capacity);
    h->origin->ops[*op] = (struct op_origin){
        .line = line_of(ev), .record = ev->record, .end_record = NO_STRING, .has_argument = event->has_value};
    *state =
        (struct process_state){.op = *op, .continues_as = state->continues_as, .doing = PROCESS_OPEN, .line = ev->line};
    bool other = ev->completed && ev->completion_ns == event->time_ns;
    if (other && (ev->completed_by_two || ev->completion_process != event->process)) ev->order_lost++;
    return true;
}

/* An operation that ended without an invocation may have begun at any time, so it gets time 0 and a process of its own.
 * The rule start=end gives the other extreme. */
static bool invoke_unseen(struct events *ev, struct event *event, uint32_t *op) {
    uint32_t unseen = ev->unseen;
    bool is_instant = field_map_says(&ev->h->origin->fields, RULE_START, "end");
    if (!is_instant) event->process = add_process(ev, alias_of(ev, event->process).name, 1);
    struct event begin = *event;
    begin.type = EVENT_INVOKE;
    begin.node = NODE_NONE;
    begin.final_phase = false;
    begin.time_ns = begin.intended_ns = is_instant ? event->time_ns : 0;
    ev->unseen = 0; /* it is no invocation that was seen */
    if (!events_invoke(ev, &begin, op)) return false;
    ev->unseen = unseen + 1;
    ev->unseen_ended |= event->type != EVENT_INFO;
    return true;
}

bool events_match(struct events *ev, struct event *event, uint32_t *op) {
    const struct history *h = ev->h;
    char number[16];
    if (!events_began(ev)) return invoke_unseen(ev, event, op);
    const struct process_state *state = state_of(ev, event->process);
    if (state->doing == PROCESS_RETIRED)
        return json_fail(&ev->json, "client %s ends an operation that already ended with the info event in line %llu",
                         process_text(ev, event->process, number), (unsigned long long)state->line);
    if (state->doing != PROCESS_OPEN)
        return json_fail(&ev->json,
                         "client %s has no open operation that this %s could end; the invoke event is missing",
                         process_text(ev, event->process, number), events_type_names[event->type]);
    *op = state->op;
    unsigned long long line = state->line;
    if (!function_is(ev, h->f[*op], event->f))
        return json_fail(&ev->json, "client %s ends \"%.*s\", but invoked \"%.100s\" in line %llu",
                         process_text(ev, event->process, number), (int)(event->f.size < 100 ? event->f.size : 100),
                         (const char *)event->f.data, history_function_name(h, h->f[*op]), line);
    if (event->key.data && intern(ev, event->key) != h->key[*op])
        return json_fail(&ev->json,
                         "client %s ends an operation with a key that differs from the one it invoked in line %llu",
                         process_text(ev, event->process, number), line);
    return true;
}

void events_complete(struct events *ev, const struct event *event, uint32_t op, struct value result, uint32_t error) {
    static const enum op_status statuses[] = {[EVENT_OK] = OP_OK, [EVENT_FAIL] = OP_FAIL, [EVENT_INFO] = OP_INFO};
    struct process_state *state = state_of(ev, event->process);
    history_complete(ev->h, op, event->time_ns, statuses[event->type], result, error);
    struct op_origin *origin = &ev->h->origin->ops[op];
    origin->end_line = line_of(ev);
    origin->end_record = ev->record;
    origin->status = (uint8_t)statuses[event->type];
    origin->has_value = event->has_value;
    origin->has_result = event->has_result;
    origin->says_absent = ev->says_absent;
    state->doing = event->type == EVENT_INFO ? PROCESS_RETIRED : PROCESS_IDLE;
    state->line = ev->line;
    bool tie = ev->completed && ev->completion_ns == event->time_ns;
    ev->completed_by_two = tie && (ev->completed_by_two || ev->completion_process != event->process);
    ev->completed = true;
    ev->completion_ns = event->time_ns;
    ev->completion_process = event->process;
}

bool events_fault_start(struct events *ev, uint64_t number, struct fault_record record) {
    bool fresh = false;
    uint64_t *index = map64_put(&ev->faults, number, &fresh);
    if (!fresh) return json_fail(&ev->json, "fault %llu starts twice", (unsigned long long)number);
    *index = ev->h->faults_count;
    if (record.name == NO_STRING) return json_fail(&ev->json, "fault %llu has no name", (unsigned long long)number);
    history_fault_add(ev->h, record);
    return true;
}

bool events_fault_stop(struct events *ev, uint64_t number, uint64_t now_ns, uint64_t affected, uint64_t offered) {
    const uint64_t *index = map64_get(&ev->faults, number);
    if (!index) return json_fail(&ev->json, "fault %llu ends, but never started", (unsigned long long)number);
    if (ev->h->faults[*index].end_ns != UINT64_MAX)
        return json_fail(&ev->json, "fault %llu ends twice", (unsigned long long)number);
    history_fault_end(ev->h, (uint32_t)*index, now_ns, affected, offered);
    return true;
}

static bool begins(struct bytes text, const char *with, struct bytes *rest) {
    size_t size = strlen(with);
    if (!text_begins_with(text, bytes_str(with))) return false;
    *rest = bytes_of(text.data + size, text.size - size);
    return true;
}

/* Which fault an event of Jepsen's nemesis starts or stops: start and stop, start-partition and stop-partition, kill
 * and start, pause and resume. Empty if none. */
static struct bytes fault_named(const struct history *h, struct bytes f, bool *starts) {
    struct bytes rest;
    *starts = true;
    if (begins(f, "start-", &rest)) return rest;
    if (bytes_equal(f, bytes_str("kill")) || bytes_equal(f, bytes_str("pause"))) return f;
    bool start = bytes_equal(f, bytes_str("start"));
    *starts = false;
    if (begins(f, "stop-", &rest)) return rest;
    if (bytes_equal(f, bytes_str("resume"))) return bytes_str("pause");
    for (uint32_t i = h->faults_count; start && i-- > 0;)
        if (strcmp(history_text(h, h->faults[i].name), "kill") == 0 && h->faults[i].end_ns == UINT64_MAX)
            return bytes_str("kill");
    *starts = start;
    if (start || bytes_equal(f, bytes_str("stop"))) return bytes_str("nemesis");
    return bytes_of(nullptr, 0);
}

/* Jepsen writes each action of a nemesis down twice, when it is asked for and when it is done. A fault lasts from the
 * first word of its start to the last of its stop, and has the detail that was said last. */
bool events_jepsen_fault(struct events *ev, const struct event *event, uint32_t detail) {
    struct history *h = ev->h;
    uint64_t time_ns = event->time_ns;
    bool starts;
    struct bytes f = event->f;
    begins(f, ":", &f);
    struct bytes name = fault_named(h, f, &starts);
    if (!name.size) return false;
    uint32_t last = h->faults_count;
    while (last > 0 && !bytes_equal(history_text_bytes(h, h->faults[last - 1].name), name)) last--;
    struct fault_record *fault = last > 0 ? &h->faults[last - 1] : nullptr;
    bool open = fault && fault->end_ns == UINT64_MAX;
    if (!starts) {
        if (open || (fault && ev->stopping == last)) fault->end_ns = time_ns;
        ev->stopping = open ? last : 0;
    } else if (!open) {
        history_fault_add(h, (struct fault_record){.name = history_intern_bytes(h, name),
                                                   .detail = detail,
                                                   .colour = NO_STRING,
                                                   .start_ns = time_ns,
                                                   .end_ns = UINT64_MAX});
    } else if (detail != NO_STRING) {
        fault->detail = detail;
    }
    return true;
}
