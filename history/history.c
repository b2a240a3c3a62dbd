/* The in-memory history: columns that grow and never shrink, an intern table whose texts live in an arena,
 * and a pool for list elements. Recording an operation is a handful of stores; clearing keeps every block of memory.
 *
 * Broken contracts (an operation completed twice, time that runs backwards) are asserted here; histories that come from
 * outside are checked by their readers (jsonl.c, rundb/read.c) before they get this far. */
#include "history/history.h"

#include <ctype.h>

#include "history/formats/origin.h"
#include "history/syntax_internal.h"

#define CAPACITY_FIRST 1024u
#define ROOM UINT32_MAX /* the kind of an element of the pool that is still free: the list before it may take it */

const char *const history_status_names[4] = {"pending", "ok", "fail", "info"};
const char *const history_sample_names[SAMPLE_KINDS] = {"role",    "node-down", "node-up", "log",
                                                        "late",    "link",      "applied", "loss",
                                                        "finding", "members",   "change",  "no-answer"};
const char *const history_finding_names[FINDING_KINDS] = {"delayed", "unsupported", "not repeatable", "standstill",
                                                          "wrong answer"};
const char *const history_try_names[TRY_OUTCOMES] = {"answered", "session", "refused", "timeout", "unknown"};
const char *const history_role_names[ROLES] = {"follower", "candidate", "leader", "peer"};

int history_name_index(struct bytes name, const char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(name, bytes_str(names[i]))) return (int)i;
    return -1;
}

static uint32_t grown(uint32_t capacity, size_t element_bytes) {
    assert(capacity < UINT32_MAX);
    uint64_t wanted = capacity ? ARRAY_GROWN((uint64_t)capacity, element_bytes) : CAPACITY_FIRST;
    return wanted < UINT32_MAX ? (uint32_t)wanted : UINT32_MAX;
}

/* The columns of the operations share one block, because the small ones would not fill large pages. Those with the
 * largest elements come first, so that each is aligned. */
#define EACH_COLUMN(X)                                                                                                 \
    (X(argument), X(result), X(intended_ns), X(invoke_ns), X(complete_ns), X(process), X(key), X(error), X(f),         \
     X(node), X(status), X(error_kind), X(final_phase), X(extra))
#define COLUMNS 14u

struct block {
    uint8_t *at;
    uint32_t count, capacity;
};

static void *moved(struct block *to, const void *old, size_t element) {
    uint8_t *at = to->at;
    if (to->count) memcpy(at, old, to->count * element);
    to->at += to->capacity * element;
    return at;
}

void history_reserve(struct history *h, uint32_t ops) {
    if (ops <= h->capacity) return;
    void *columns = xmalloc_large(history_reserve_bytes(ops));
    struct block b = {.at = columns, .count = h->count, .capacity = ops};
#define MOVE(column) (h->column = moved(&b, h->column, sizeof *h->column))
    EACH_COLUMN(MOVE);
    free(h->columns);
    h->columns = columns;
    h->capacity = ops;
}

/* Grows the block in place, so that a long run never holds two copies of its operations. */
static void ops_grow(struct history *h) {
    uint32_t capacity = grown(h->capacity, history_reserve_bytes(1));
    uint8_t *block = xrealloc(h->columns, history_reserve_bytes(capacity));
    size_t starts[COLUMNS + 1] = {}, n = 0; /* of each column, in a block for one operation */
#define PLACE(column)                                                                                                  \
    (h->column = (void *)(block + starts[n] * capacity), starts[n + 1] = starts[n] + sizeof *h->column, n++)
    EACH_COLUMN(PLACE);
    assert(n == COLUMNS);

    /* The last column moves first, since each moves into the old place of later ones. */
    while (--n)
        memmove(block + starts[n] * capacity, block + starts[n] * h->capacity, (starts[n + 1] - starts[n]) * h->count);
    h->columns = block;
    h->capacity = capacity;
}

void history_reserve_values(struct history *h, uint32_t values) {
    if (values <= h->pool_capacity) return;
    struct value *pool = xmalloc_large(values * sizeof *pool);
    if (h->pool_count) memcpy(pool, h->pool, h->pool_count * sizeof *pool);
    free(h->pool);
    h->pool = pool;
    h->pool_capacity = values;
}

uint64_t history_reserve_bytes(uint32_t ops) {
    const struct history *h = nullptr; /* only asked for the sizes of its elements */
    uint64_t each = 0;
#define ADD_SIZE(column) (each += sizeof *h->column)
    EACH_COLUMN(ADD_SIZE);
    return ops * each;
}

uint64_t history_bytes(const struct history *h) {
    const struct strings *s = &h->strings;
    return history_reserve_bytes(h->count) + h->pool_count * sizeof *h->pool + h->tries_count * sizeof *h->tries +
           h->parts_count * sizeof *h->parts + h->faults_count * sizeof *h->faults +
           h->samples_count * sizeof *h->samples + h->unsent_count * sizeof *h->unsent + s->count * sizeof *s->texts +
           map64_bytes(&s->by_hash, 0) + s->arena.held_bytes;
}

void history_copy_op(struct history *to, uint32_t at, const struct history *from, uint32_t op) {
#define COPY(column) (to->column[at] = from->column[op])
    EACH_COLUMN(COPY);
}

struct history *history_new(void) {
    return xcalloc(1, sizeof(struct history));
}

void text_excerpt(struct bytes text, size_t most_bytes, struct buffer *out) {
    size_t size = text.size < most_bytes ? text.size : most_bytes;
    while (size && size < text.size && (text.data[size] & 0xc0) == 0x80) size--; /* a character stays whole */
    for (const uint8_t *c = text.data; size && c < text.data + size; c++)
        buffer_append(out, *c < ' ' || *c == 0x7f ? (const uint8_t *)" " : c, 1);
    if (size < text.size) buffer_printf(out, "...");
}

void caveat_append(char **text, const char *clause) {
    if (!clause || !*clause || (*text && strstr(*text, clause))) return;
    char *longer = *text ? xformat("%s; %s", *text, clause) : xstrdup(clause);
    free(*text);
    *text = longer;
}

void history_caveat(struct history *h, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *clause = xvformat(format, args);
    va_end(args);
    caveat_append(&h->caveats, clause);
    free(clause);
}

void history_forget_origin(struct history *h) {
    if (h->origin) free(h->origin->ops);
    free(h->origin);
    free(h->aliases);
    h->origin = nullptr;
    h->aliases = nullptr;
    h->aliases_count = 0;
}

void history_free(struct history *h) {
    if (!h) return;
    history_forget_origin(h);
    free(h->caveats);
    void *const owned[] = {h->columns, h->overridden, h->pool,  h->strings.texts, h->faults,
                           h->samples, h->moments,    h->tries, h->parts,         h->unsent};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++) free(owned[i]);
    map64_free(&h->lists_read);
    map64_free(&h->moment_of_text);
    map64_free(&h->strings.by_hash);
    arena_free(&h->strings.arena);
    free(h);
}

void history_clear(struct history *h) {
    free(h->caveats);
    h->caveats = nullptr;
    free(h->overridden);
    h->overridden = nullptr;
    history_forget_origin(h);
    h->count = h->pool_count = h->custom_count = h->faults_count = h->samples_count = h->moments_count = 0;
    h->pool_shared = h->tries_count = h->parts_count = h->unsent_count = h->loops = 0;
    h->parts_floor_ns = h->first_parts_ns = 0;
    h->untimed = h->open_loop = h->faults_revised = h->has_json = false;
    h->file_unit_ns = h->clients = 0;
    memset(h->callees, 0, sizeof h->callees);
    if (h->lists_read.count) map64_clear(&h->lists_read);
    if (h->moment_of_text.count) map64_clear(&h->moment_of_text);
    if (h->strings.count == 0) return;
    h->strings.count = 0;
    map64_clear(&h->strings.by_hash);
    arena_reset(&h->strings.arena);
}

#define ALIAS_BYTES_MAX 48u /* leaves room for the session */

static struct client_label alias_name(const struct history *h, const struct client_alias *alias) {
    struct client_label name;
    struct buffer text = {};
    if (alias->name.kind == VALUE_NIL) buffer_printf(&text, "of line %u", alias->line);
    if (alias->name.kind == VALUE_INT) buffer_printf(&text, "%lld", (long long)alias->name.integer);
    if (alias->name.kind == VALUE_STRING)
        text_excerpt(history_text_bytes(h, alias->name.string), ALIAS_BYTES_MAX, &text);
    if (alias->session > 1) buffer_printf(&text, " (session %u)", alias->session);
    snprintf(name.text, sizeof name.text, "%s", buffer_text(&text));
    buffer_free(&text);
    return name;
}

struct client_label client_name(const struct history *h, uint32_t process) {
    if (process - h->first_alias < h->aliases_count) return alias_name(h, &h->aliases[process - h->first_alias]);
    struct client_label name;
    if (h->clients && process >= h->clients)
        snprintf(name.text, sizeof name.text, "%u.%lu", process % h->clients + 1, process / h->clients + 1ul);
    else
        snprintf(name.text, sizeof name.text, "%u", h->clients ? process + 1 : process);
    return name;
}

static uint32_t strings_add(struct strings *s, struct bytes text) {
    ARRAY_ROOM(s->texts, s->count, s->capacity);
    uint8_t *copy = arena_alloc(&s->arena, text.size + 1);
    if (text.size) memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    s->texts[s->count] = bytes_of(copy, text.size);
    return s->count++;
}

uint32_t history_intern_bytes(struct history *h, struct bytes text) {
    struct strings *s = &h->strings;
    assert(text.size < UINT32_MAX);
    /* Two texts of one hash: the second lives under the hash of the hash, and so on. */
    for (uint64_t hash = hash_bytes(text, 0);; hash = hash_u64(hash)) {
        bool inserted = false;
        uint64_t *id = map64_put(&s->by_hash, hash, &inserted);
        if (inserted) {
            *id = strings_add(s, text);
            return (uint32_t)*id;
        }
        if (bytes_equal(text, s->texts[*id])) return (uint32_t)*id;
    }
}

uint32_t history_intern(struct history *h, const char *text) {
    return history_intern_bytes(h, bytes_str(text));
}

const char *history_text(const struct history *h, uint32_t id) {
    return (const char *)history_text_bytes(h, id).data;
}

struct bytes history_text_bytes(const struct history *h, uint32_t id) {
    if (id == NO_STRING) return bytes_of("", 0);
    assert(id < h->strings.count);
    return h->strings.texts[id];
}

uint32_t history_find_string(const struct history *h, const char *text) {
    for (uint32_t id = 0; id < h->strings.count; id++)
        if (bytes_equal(h->strings.texts[id], bytes_str(text))) return id;
    return NO_STRING;
}

bool history_value_is(const struct history *h, struct value v, const char *text) {
    return v.kind == VALUE_STRING && bytes_equal(history_text_bytes(h, v.string), bytes_str(text));
}

bool history_text_integer(const struct history *h, uint32_t id, int64_t *out) {
    struct decimal d;
    return decimal_of(history_text_bytes(h, id), &d) && decimal_integer(&d, out);
}

static uint32_t depth_of(const struct history *h, const struct value *elements, uint32_t count) {
    uint32_t deepest = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (elements[i].kind != VALUE_LIST || elements[i].size == 0) continue;
        assert(elements[i].first + elements[i].size <= h->pool_count);
        uint32_t depth = depth_of(h, h->pool + elements[i].first, elements[i].size);
        if (depth > deepest) deepest = depth;
    }
    return deepest + 1;
}

static void pool_grow(struct history *h, uint32_t count) {
    assert(count < UINT32_MAX - h->pool_count);
    if (h->pool_capacity - h->pool_count >= count) return;
    while (h->pool_capacity - h->pool_count < count) h->pool_capacity = grown(h->pool_capacity, sizeof *h->pool);
    h->pool = xrealloc(h->pool, h->pool_capacity * sizeof *h->pool);
}

struct value history_list(struct history *h, const struct value *elements, uint32_t count) {
    if (count == 0) return (struct value){.kind = VALUE_LIST, .size = 0, .first = 0};
    assert(depth_of(h, elements, count) <= VALUE_DEPTH_MAX);
    bool inside = h->pool && elements >= h->pool && elements < h->pool + h->pool_count;
    size_t offset = inside ? (size_t)(elements - h->pool) : 0;
    pool_grow(h, count);
    if (inside) elements = h->pool + offset;
    struct value list = {.kind = VALUE_LIST, .size = count, .first = h->pool_count};
    memcpy(h->pool + h->pool_count, elements, count * sizeof *elements);
    h->pool_count += count;
    return list;
}

/* A list is added after the lists in it, so this takes them back in reverse order. */
void history_list_discard(struct history *h, struct value v, uint32_t from) {
    if (v.kind != VALUE_LIST || v.first < from || v.first < h->pool_shared || v.first + v.size != h->pool_count) return;
    h->pool_count = v.first;
    for (uint32_t i = v.size; i-- > 0;) history_list_discard(h, h->pool[v.first + i], from);
}

struct value history_field(const struct history *h, struct value map, const char *name) {
    for (uint32_t i = 0; map.kind == VALUE_LIST && i < map.size; i++) {
        struct value pair = h->pool[map.first + i];
        if (pair.kind == VALUE_LIST && pair.size == 2 && history_value_is(h, h->pool[pair.first], name))
            return h->pool[pair.first + 1];
    }
    return VALUE_OF_NIL;
}

struct value history_json(struct history *h, struct bytes text) {
    h->has_json = true;
    return (struct value){.kind = VALUE_JSON, .string = history_intern_bytes(h, text)};
}

struct value history_pair(struct history *h, struct value a, struct value b) {
    return history_list(h, (const struct value[]){a, b}, 2);
}

bool history_value_equal(const struct history *h, struct value a, struct value b) {
    if (a.kind != b.kind) return false;
    switch ((enum value_kind)a.kind) {
    case VALUE_NIL: return true;
    case VALUE_INT: return a.integer == b.integer;
    case VALUE_JSON:
    case VALUE_STRING: return a.string == b.string;
    case VALUE_LIST: break;
    }
    if (a.size != b.size) return false;
    if (a.size == 0 || a.first == b.first) return true;
    for (uint32_t i = 0; i < a.size; i++)
        if (!history_value_equal(h, h->pool[a.first + i], h->pool[b.first + i])) return false;
    return true;
}

int text_order(struct bytes a, struct bytes b) {
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common ? memcmp(a.data, b.data, common) : 0;
    return order ? order : (a.size > b.size) - (a.size < b.size);
}

bool text_begins_with(struct bytes text, struct bytes prefix) {
    return text.size >= prefix.size && bytes_equal(bytes_of(text.data, prefix.size), prefix);
}

int history_value_order(const struct history *h, struct value a, struct value b) {
    if (a.kind != b.kind) return a.kind < b.kind ? -1 : 1;
    if (a.kind == VALUE_NIL) return 0;
    if (a.kind == VALUE_INT) return a.integer < b.integer ? -1 : a.integer > b.integer;
    if (a.kind != VALUE_LIST) return text_order(history_text_bytes(h, a.string), history_text_bytes(h, b.string));
    for (uint32_t i = 0; i < a.size && i < b.size; i++) {
        int order = history_value_order(h, h->pool[a.first + i], h->pool[b.first + i]);
        if (order) return order;
    }
    return a.size < b.size ? -1 : a.size > b.size;
}

/* How many elements from `a` on equal those from `b` on. Most do: eight at once are compared as bytes. */
static uint32_t equal_elements(const struct history *h, uint32_t a, uint32_t b, uint32_t count) {
    const struct value *x = h->pool + a, *y = h->pool + b;
    uint32_t i = 0;
    while (count - i >= 8 && memcmp(x + i, y + i, 8 * sizeof *x) == 0) i += 8;
    while (i < count && history_value_equal(h, x[i], y[i])) i++;
    return i;
}

uint32_t history_list_common(const struct history *h, struct value a, struct value b) {
    uint32_t size = a.size < b.size ? a.size : b.size;
    return a.first == b.first ? size : equal_elements(h, a.first, b.first, size);
}

/* Whether the elements from `from` on already stand at `at`, or have room there. Elements never change once they are
 * written, so it does not matter which list they were written for. */
static bool placed(struct history *h, uint32_t at, uint32_t from, uint32_t count) {
    uint32_t most = from - at < count ? from - at : count, i = equal_elements(h, at, from, most);
    for (; i < most && h->pool[at + i].kind == ROOM; i++) h->pool[at + i] = h->pool[from + i];
    return i == count;
}

/* A list that has outgrown its room is copied and gets as much room again, so that a list of n elements that grew one
 * by one has cost a few times n. */
struct value history_list_after(struct history *h, struct value before, uint32_t count, struct value rest) {
    uint32_t from = rest.size ? rest.first : h->pool_count, size = count + rest.size;
    assert(count <= before.size && from + rest.size == h->pool_count);
    if (size && placed(h, before.first + count, from, rest.size)) {
        h->pool_count = from;
        return (struct value){.kind = VALUE_LIST, .size = size, .first = before.first};
    }
    pool_grow(h, count + size);
    if (count) {
        memmove(h->pool + from + count, h->pool + from, rest.size * sizeof *h->pool);
        memcpy(h->pool + from, h->pool + before.first, count * sizeof *h->pool);
    }
    h->pool_count = from + size;
    struct value list = {.kind = VALUE_LIST, .size = size, .first = from};
    if (size < LIST_LONG || history_list_common(h, before, list) < before.size) return list;
    for (uint32_t i = 0; i < size; i++) h->pool[h->pool_count++] = (struct value){.kind = ROOM};
    return list;
}

static struct value last_read(const struct history *h, uint32_t key) {
    const uint64_t *found = map64_get(&h->lists_read, key); /* its size and where it begins */
    if (!found) return (struct value){.kind = VALUE_LIST, .size = 0, .first = 0};
    return (struct value){.kind = VALUE_LIST, .size = (uint32_t)(*found >> 32), .first = (uint32_t)*found};
}

static void remember_read(struct history *h, uint32_t key, struct value list) {
    bool fresh;
    if (list.size < LIST_LONG) return;
    *map64_put(&h->lists_read, key, &fresh) = (uint64_t)list.size << 32 | list.first;
    h->pool_shared = h->pool_count;
}

struct value history_list_share(struct history *h, uint32_t key, struct value list) {
    if (list.size < LIST_LONG) return list;
    list = history_list_after(h, last_read(h, key), 0, list);
    remember_read(h, key, list);
    return list;
}

bool history_list_read(struct history *h, uint32_t key, uint32_t count, struct value *list) {
    struct value last = count ? last_read(h, key) : VALUE_OF_NIL;
    if (count > last.size) return false;
    if (count) *list = history_list_after(h, last, count, *list);
    remember_read(h, key, *list);
    return true;
}

const char *history_function_name(const struct history *h, uint16_t f) {
    if (f < OP_CUSTOM) return known_operations[f].name;
    assert((uint32_t)(f - OP_CUSTOM) < h->custom_count);
    return history_text(h, h->custom[f - OP_CUSTOM]);
}

uint16_t history_function(struct history *h, const char *name) {
    for (uint16_t f = 0; f < OP_CUSTOM; f++)
        if (strcmp(known_operations[f].name, name) == 0) return f;
    uint32_t id = history_intern(h, name);
    for (uint32_t i = 0; i < h->custom_count; i++)
        if (h->custom[i] == id) return (uint16_t)(OP_CUSTOM + i);
    if (h->custom_count == sizeof h->custom / sizeof *h->custom) return FUNCTION_NONE;
    h->custom[h->custom_count] = id;
    return (uint16_t)(OP_CUSTOM + h->custom_count++);
}

const char *history_argument_wrong(uint16_t f, struct value argument) {
    switch (f < OP_CUSTOM ? (enum argument_kind)known_operations[f].argument : ARGUMENT_NONE) {
    case ARGUMENT_NONE: break;
    case ARGUMENT_VALUE: return argument.kind == VALUE_NIL ? "needs a value" : nullptr;
    case ARGUMENT_PAIR:
        return argument.kind != VALUE_LIST || argument.size != 2 ? "needs a pair { expected, new } as its value"
                                                                 : nullptr;
    case ARGUMENT_INTEGER: return argument.kind != VALUE_INT ? "needs a whole number as its value" : nullptr;
    case ARGUMENT_OPERATIONS: return argument.kind != VALUE_LIST ? "needs a list of operations as its value" : nullptr;
    }
    return nullptr;
}

uint32_t history_invoke(struct history *h, uint64_t now_ns, uint64_t intended_ns, uint32_t process, uint8_t node,
                        uint16_t f, uint32_t key, struct value argument) {
    assert(intended_ns <= now_ns);
    assert(h->count == 0 || h->invoke_ns[h->count - 1] <= now_ns);
    assert(f < OP_CUSTOM + h->custom_count);
    assert(key == NO_STRING || key < h->strings.count);
    if (h->count == h->capacity) ops_grow(h);
    uint32_t op = h->count++;
    h->process[op] = process;
    h->node[op] = node;
    h->f[op] = f;
    h->status[op] = OP_PENDING;
    h->key[op] = key;
    h->argument[op] = argument;
    h->result[op] = VALUE_OF_NIL;
    h->intended_ns[op] = intended_ns;
    h->invoke_ns[op] = now_ns;
    h->complete_ns[op] = UINT64_MAX;
    h->error[op] = NO_STRING;
    h->error_kind[op] = ERROR_OTHER;
    h->final_phase[op] = h->extra[op] = 0;
    return op;
}

void history_complete(struct history *h, uint32_t op, uint64_t now_ns, enum op_status status, struct value result,
                      uint32_t error) {
    assert(op < h->count && h->status[op] == OP_PENDING && status != OP_PENDING);
    assert(now_ns >= h->invoke_ns[op] && now_ns != UINT64_MAX);
    assert(error == NO_STRING || error < h->strings.count);
    h->status[op] = (uint8_t)status;
    h->result[op] = result;
    h->complete_ns[op] = now_ns;
    h->error[op] = error;
    if (error != NO_STRING)
        h->error_kind[op] = (uint8_t)history_error_kind(h, h->f[op], h->argument[op], status, history_text(h, error));
}

uint32_t history_fault_add(struct history *h, struct fault_record fault) {
    ARRAY_ROOM(h->faults, h->faults_count, h->faults_capacity);
    h->faults[h->faults_count] = fault;
    return h->faults_count++;
}

uint32_t history_fault_start(struct history *h, uint64_t now_ns, const char *name, const char *detail,
                             const char *colour) {
    return history_fault_add(h, (struct fault_record){
                                    .name = history_intern(h, name),
                                    .detail = detail ? history_intern(h, detail) : NO_STRING,
                                    .colour = colour ? history_intern(h, colour) : NO_STRING,
                                    .start_ns = now_ns,
                                    .end_ns = UINT64_MAX,
                                });
}

void history_fault_end(struct history *h, uint32_t fault, uint64_t now_ns, uint64_t affected, uint64_t offered) {
    assert(fault < h->faults_count);
    struct fault_record *record = &h->faults[fault];
    assert(record->end_ns == UINT64_MAX && now_ns >= record->start_ns);
    record->end_ns = now_ns;
    record->affected = affected;
    record->offered = offered;
}

void history_moment(struct history *h, const char *text, uint64_t count) {
    bool is_new;
    uint32_t id = history_intern(h, text);
    uint64_t *index = map64_put(&h->moment_of_text, id, &is_new);
    if (is_new) {
        *index = h->moments_count;
        ARRAY_ROOM(h->moments, h->moments_count, h->moments_capacity);
        h->moments[h->moments_count++] = (struct moment_count){.text = history_text(h, id)};
    }
    h->moments[*index].count += count;
}

void history_sample(struct history *h, struct sample s) {
    assert(s.kind < SAMPLE_KINDS && s.role < ROLES);
    assert(s.text == NO_STRING || s.text < h->strings.count);
    ARRAY_ROOM(h->samples, h->samples_count, h->samples_capacity);
    h->samples[h->samples_count++] = s;
}

void history_add_applied(struct history *h, uint64_t time_ns, const uint64_t *applied, uint32_t nodes) {
    struct buffer text = {};
    for (uint32_t i = 0; i < nodes; i++) {
        if (applied[i] == APPLIED_UNKNOWN)
            buffer_printf(&text, "%snull", i ? "," : "[");
        else
            buffer_printf(&text, "%s%lu", i ? "," : "[", applied[i]);
    }
    buffer_append(&text, "]", 1);
    uint32_t id = history_intern_bytes(h, bytes_of(text.data, text.size));
    history_sample(h, (struct sample){.time_ns = time_ns, .kind = SAMPLE_APPLIED, .node = NODE_NONE, .text = id});
    buffer_free(&text);
}

uint32_t history_sample_applied(const struct history *h, const struct sample *s, uint64_t *applied, uint32_t capacity) {
    const char *separator = strchr(history_text(h, s->text), '[');
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < capacity; i++) {
        applied[i] =
            separator && isdigit((uint8_t)separator[1]) ? strtoull(separator + 1, nullptr, 10) : APPLIED_UNKNOWN;
        nodes += separator != nullptr;
        if (separator) separator = strchr(separator + 1, ',');
    }
    return nodes;
}

size_t fault_name_size(const char *name) {
    const char *mark = strrchr(name, '#');
    bool is_numbered = mark && mark > name && mark[-1] == ' ' && mark[1] && !mark[1 + strspn(mark + 1, "0123456789")];
    return is_numbered ? (size_t)(mark - 1 - name) : strlen(name);
}
