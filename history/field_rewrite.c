/* Applies a field map. Each record is rewritten as text, with harrow's names for its fields and types, and then goes to
 * the ordinary reader of its format. With the rule order=time, the records wait until all of them can be sorted.
 *
 * This path is several times slower than reading a file as it is. It is also taken if the caller wants the text of
 * each record. */
#include "history/import_internal.h"

struct waiting_record {
    long double time;
    uint64_t line;
    size_t offset, size; /* in `texts` */
    uint32_t original;
};

struct rewriter {
    const struct field_map *map;
    bool edn, keeps_records, sorts;
    record_importer *import;
    void *importer;
    bool matched[FIELD_RULES_MAX];   /* some record had this rule's field */
    bool applied[FIELD_RULES_MAX];   /* some record was of this rule's operation */
    struct buffer texts, waiting;    /* rewritten records; struct waiting_record */
    struct buffer parts[RULE_ORDER]; /* for the values that "+" puts together */
    struct buffer path;
    struct history *h;
    struct map64 invoked; /* by the hash of a process: the name of its last operation, as an intern id */
    uint32_t nameless;    /* the last number for an operation without a process */
    bool nameless_is_open;
};

struct rewriter *rewriter_new(struct events *ev, const struct import_options *o, record_importer *import,
                              void *importer) {
    const struct field_map *map = &ev->h->origin->fields;
    if (map->count == 0 && !o->keeps_records) return NULL;
    struct rewriter *w = xmalloc(sizeof *w);
    *w = (struct rewriter){map,    ev->kinds != NULL, o->keeps_records, field_map_says(map, RULE_ORDER, "time"),
                           import, importer};
    w->h = ev->h;
    buffer_reserve(&w->path, 1); /* a name may be empty */
    return w;
}

void rewriter_free(struct rewriter *w) {
    if (!w) return;
    for (size_t i = 0; i < RULE_ORDER; i++) buffer_free(&w->parts[i]);
    buffer_free(&w->texts);
    buffer_free(&w->waiting);
    buffer_free(&w->path);
    map64_free(&w->invoked);
    free(w);
}

/* Finds a path. Several paths give a list, or for a key one string. A part that is absent is null. */
static struct record_text find_source(struct rewriter *w, struct record_text record, const struct field_rule *rule) {
    if (!strchr(rule->source, '+')) return record_find(record, bytes_str(rule->source));
    struct buffer *out = &w->parts[rule->role];
    bool is_key = rule->role == RULE_KEY, any = false;
    out->size = 0;
    for (const char *at = rule->source; *at; at += strspn(at, "+")) {
        struct record_text part = record_find(record, bytes_of(at, strcspn(at, "+")));
        struct bytes text = is_key ? record_word(part) : part.raw.data ? part.raw : bytes_str(w->edn ? "nil" : "null");
        buffer_printf(out, "%s", out->size ? (is_key ? "/" : ",") : (is_key ? "\"" : "["));
        buffer_append(out, text.data, text.size);
        any |= part.raw.data != NULL;
        at += strcspn(at, "+");
    }
    buffer_printf(out, "%s", is_key ? "\"" : "]");
    return (struct record_text){bytes_of(any ? out->data : NULL, out->size), w->edn};
}

/* Sets *out to the first value that the rules for this operation give. Returns whether there is such a rule. */
static bool apply_rules(struct rewriter *w, struct record_text record, enum field_role role, struct bytes operation,
                        struct record_text *out) {
    bool has_rule = false;
    for (uint32_t i = 0; i < w->map->count; i++) {
        const struct field_rule *rule = &w->map->rules[i];
        if (rule->role != role || !field_name_is(operation, rule->operation)) continue;
        has_rule = w->applied[i] = true;
        if (!field_rule_is_path(rule) || (w->matched[i] && record_kind(*out) != RECORD_NULL)) continue;
        struct record_text found = find_source(w, record, rule);
        w->matched[i] |= found.raw.data != NULL;
        if (found.raw.data && record_kind(*out) == RECORD_NULL) *out = found;
    }
    return has_rule;
}

struct rewriting {
    struct rewriter *w;
    struct bytes operation;
    struct record_text values[RULE_ORDER];
    bool is_mapped[RULE_ORDER];
};

static void look_up(struct rewriting *r, struct record_text record, enum field_role role) {
    r->values[role] = (struct record_text){.edn = record.edn};
    r->is_mapped[role] = apply_rules(r->w, record, role, r->operation, &r->values[role]) ||
                         apply_rules(r->w, record, role, bytes_str(""), &r->values[role]);
}

static struct record_text value_of(const struct rewriting *r, struct record_text record, enum field_role role) {
    return r->is_mapped[role] ? r->values[role] : record_find(record, bytes_str(field_role_names[role]));
}

struct variant {
    struct buffer *name;
    uint32_t fields;
};

static bool note_variant(void *context, struct bytes name, struct record_text part) {
    struct variant *v = context;
    if (v->fields++ == 0) buffer_printf(v->name, "\"%.*s\"", (int)name.size, (const char *)name.data);
    return true;
}

/* Where a word is needed, an object with one field stands for the name of that: Rust writes {"Ok": 82}. */
static void take_variant(struct rewriting *r, struct record_text record, enum field_role role) {
    struct variant v = {&r->w->parts[role]};
    if (record_kind(value_of(r, record, role)) != RECORD_OBJECT) return;
    v.name->size = 0;
    record_each(value_of(r, record, role), note_variant, &v);
    if (v.fields != 1) return;
    r->values[role].raw = bytes_of(v.name->data, v.name->size);
    r->is_mapped[role] = true;
}

/* A completion without a name has that of its invocation. */
static void name_operation(struct rewriting *r, struct record_text record) {
    take_variant(r, record, RULE_F);
    struct record_text f = value_of(r, record, RULE_F);
    bool fresh;
    uint64_t *last = map64_put(&r->w->invoked, hash_bytes(record_word(value_of(r, record, RULE_PROCESS)), 0), &fresh);
    if (fresh || record_kind(f) != RECORD_NULL) *last = history_intern_bytes(r->w->h, record_word(f));
    r->operation = history_text_bytes(r->w->h, (uint32_t)*last);
}

/* harrow's own words keep their meaning, unless a rule names them. */
static enum field_role type_of(const struct field_map *m, enum field_role field, struct bytes word) {
    enum event_type own;
    bool is_own = events_type(word, &own);
    enum field_role role = field_map_word(m, field, word, !is_own);
    return role == FIELD_ROLES && is_own ? (enum field_role)(RULE_INVOKE + (int)own) : role;
}

/* Returns what the fields of the rules outcome= say. A certain failure overrides an unknown outcome. */
static enum field_role outcome_of(const struct rewriting *r, struct record_text record) {
    const struct field_map *m = r->w->map;
    enum field_role worst = RULE_OK;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count && worst != RULE_FAIL; rule++) {
        if (rule->role != RULE_OUTCOME || !field_rule_is_path(rule)) continue;
        if (*rule->operation && !field_name_is(r->operation, rule->operation)) continue;
        struct record_text field = record_find(record, bytes_str(rule->source));
        struct bytes word = record_word(field);
        if (record_kind(field) == RECORD_NULL || !word.size) continue;

        bool is_false = field_name_is(word, "false"), is_boolean = is_false || field_name_is(word, "true");
        enum field_role said =
            is_boolean ? field_map_word(m, RULE_OUTCOME, word, false) : type_of(m, RULE_OUTCOME, word);
        if (said == FIELD_ROLES && is_false) said = RULE_FAIL;
        if (said == RULE_FAIL || said == RULE_INFO) worst = said;
    }
    return worst;
}

/* Returns the type, or FIELD_ROLES if it is unknown. */
static enum field_role set_type(struct rewriting *r, struct record_text record) {
    static const char *const texts[] = {"\"invoke\"", "\"ok\"", "\"fail\"", "\"info\""};
    take_variant(r, record, RULE_TYPE);
    enum field_role type = type_of(r->w->map, RULE_TYPE, record_word(value_of(r, record, RULE_TYPE)));
    if (type == RULE_OK && (type = outcome_of(r, record)) != RULE_OK) { /* then its result says no more than that */
        r->values[RULE_RESULT].raw.data = NULL;
        r->is_mapped[RULE_RESULT] = true;
    }
    if (type == FIELD_ROLES) return type;
    r->values[RULE_TYPE].raw = bytes_str(texts[type - RULE_INVOKE]);
    r->is_mapped[RULE_TYPE] = true;
    return type;
}

/* Without processes, a completion belongs to the invocation in the line before it. Sorting must not part them. */
static void number_nameless(struct rewriting *r, enum field_role type) {
    struct rewriter *w = r->w;
    struct buffer *text = &w->parts[RULE_PROCESS];
    if (type != RULE_INVOKE && !w->nameless_is_open) return;
    w->nameless += type == RULE_INVOKE && !w->nameless_is_open;
    w->nameless_is_open = type == RULE_INVOKE;
    text->size = 0;
    buffer_printf(text, "%u", w->nameless);
    r->values[RULE_PROCESS].raw = bytes_of(text->data, text->size);
    r->is_mapped[RULE_PROCESS] = true;
}

static void write_field(struct rewriter *w, struct bytes name, struct bytes value) {
    buffer_append(&w->texts, w->edn ? ":" : "\"", 1);
    buffer_append(&w->texts, name.data, name.size);
    buffer_append(&w->texts, w->edn ? "  " : "\":", 2);
    buffer_append(&w->texts, value.data, value.size);
    buffer_append(&w->texts, ",", 1);
}

/* Copies the fields that no rule has taken or replaced. Of an object that a rule reaches into, the other fields come
 * under their paths, so that the result can name them as ignored. */
static bool copy_unused(void *context, struct bytes name, struct record_text part) {
    struct rewriting *r = context;
    struct rewriter *w = r->w;
    size_t outer = w->path.size;
    if (outer) buffer_append(&w->path, ".", 1);
    buffer_append(&w->path, name.data, name.size);
    struct bytes path = bytes_of(w->path.data, w->path.size);
    bool is_replaced = w->sorts && field_name_is(path, "index");
    for (size_t role = 0; role < RULE_FOUND; role++)
        is_replaced |= r->is_mapped[role] && field_name_is(path, field_role_names[role]);

    /* A rule may read these for another purpose, as in key=value.id, and they still count as themselves. */
    bool stays = field_name_is(path, "value") || field_name_is(path, "type") || field_name_is(path, "error") ||
                 field_name_is(path, "process");
    bool is_taken = !stays && field_map_uses(w->map, r->operation, path, true);
    if (!is_replaced && !is_taken) {
        if (!stays && record_kind(part) == RECORD_OBJECT && field_map_uses(w->map, r->operation, path, false))
            record_each(part, copy_unused, r);
        else if (stays || !field_map_uses(w->map, r->operation, path, false))
            write_field(w, path, part.raw);
    }
    w->path.size = outer;
    return true;
}

/* Computes the end from the start, or else the start from the end. Rounding only makes the operation longer. */
static void apply_duration(struct rewriting *r, struct record_text record) {
    long double time, duration;
    bool has_start = record_time(value_of(r, record, RULE_START), &time);
    enum field_role known = has_start ? RULE_START : RULE_END, other = has_start ? RULE_END : RULE_START;
    r->values[known] = value_of(r, record, known);
    if (!record_time(r->values[known], &time) || !record_time(r->values[RULE_DURATION], &duration)) return;
    const struct field_rule *rule = r->w->map->rules;
    while (rule->role != RULE_DURATION) rule++;
    duration *= rule->factor;

    struct decimal d;
    struct buffer *text = &r->w->parts[other];
    struct bytes word = record_word(r->values[known]);
    bool has_fraction = decimal_of(word, &d) && (d.exponent < 0 || memchr(word.data, '.', word.size));
    if (!has_fraction && duration < 1e18L && duration > (long double)(uint64_t)duration)
        duration = (long double)((uint64_t)duration + 1);
    time = has_start ? time + duration : time > duration ? time - duration : 0;
    text->size = 0;
    if (has_fraction && time < 1e18L) /* printf would use the decimal mark of the locale */
        buffer_printf(text, "%llu.%09llu", (unsigned long long)time,
                      (unsigned long long)((time - (long double)(uint64_t)time) * NS_PER_S));
    else
        buffer_printf(text, "%.0Lf", time);
    r->values[other] = (struct record_text){bytes_of(text->data, text->size), record.edn};
    r->is_mapped[known] = r->is_mapped[other] = true;
}

/* Appends the record to w->texts. Returns its time. */
static struct record_text rewrite(struct rewriter *w, struct record_text record) {
    struct rewriting r = {w, bytes_str("")};
    look_up(&r, record, RULE_F);
    look_up(&r, record, RULE_PROCESS);
    name_operation(&r, record);
    for (enum field_role role = 0; role < RULE_ORDER; role++)
        if (role != RULE_F) look_up(&r, record, role);
    enum field_role type = set_type(&r, record);
    if (w->sorts && record_kind(value_of(&r, record, RULE_PROCESS)) == RECORD_NULL) number_nameless(&r, type);
    r.is_mapped[RULE_START] &= !field_map_says(w->map, RULE_START, "end");
    for (enum field_role role = RULE_FOUND; role <= RULE_TOTAL; role++) {
        if (!r.values[role].raw.data) continue;
        r.values[RULE_RESULT] = r.values[role];
        r.is_mapped[RULE_RESULT] = true;
    }
    if (r.values[RULE_DURATION].raw.data) apply_duration(&r, record);
    if (r.values[RULE_START].raw.data) { /* a whole operation has no time */
        r.values[RULE_TIME].raw.data = NULL;
        r.is_mapped[RULE_TIME] = true;
    }

    buffer_append(&w->texts, "{", 1);
    for (enum field_role role = 0; role < RULE_FOUND; role++)
        if (r.is_mapped[role] && r.values[role].raw.data)
            write_field(w, bytes_str(field_role_names[role]), r.values[role].raw);
    record_each(record, copy_unused, &r);
    buffer_append(&w->texts, "}", 1);
    return value_of(&r, record, RULE_TIME);
}

static bool import_rewritten(struct rewriter *w, struct events *ev, const struct waiting_record *r) {
    struct json *j = &ev->json;
    const uint8_t *at = j->at, *end = j->end;
    ev->line = r->line;
    ev->record = r->original;
    json_start(j, bytes_of(w->texts.data + r->offset, r->size));
    bool ok = w->import(w->importer);
    j->at = at;
    j->end = end;
    j->ran_out = false;
    return ok;
}

bool rewriter_take(struct rewriter *w, struct events *ev, struct bytes raw) {
    struct record_text record = {raw, w->edn};
    if (record_kind(record) != RECORD_OBJECT)
        return json_fail(&ev->json, "an event must be %s", w->edn ? "a map" : "a JSON object");
    struct waiting_record r = {.line = ev->line, .offset = w->texts.size};
    r.original = w->keeps_records ? history_intern_bytes(ev->h, raw) : NO_STRING;
    struct record_text time = {0};
    if (w->map->count)
        time = rewrite(w, record);
    else
        buffer_append(&w->texts, raw.data, raw.size);
    r.size = w->texts.size - r.offset;
    if (!w->sorts) {
        w->texts.size = 0;
        return import_rewritten(w, ev, &r);
    }

    record_time(time, &r.time);
    buffer_append(&w->waiting, &r, sizeof r);
    return true;
}

/* Equal times keep the order of the file. */
static int compare_waiting(const void *a, const void *b) {
    const struct waiting_record *x = a, *y = b;
    if (x->time != y->time) return x->time < y->time ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

int rewriter_finish(struct rewriter *w, struct events *ev, const char *name, struct error *e) {
    if (!w) return 0;
    struct waiting_record *all = (void *)w->waiting.data;
    size_t count = w->waiting.size / sizeof *all;
    if (count) qsort(all, count, sizeof *all, compare_waiting);
    for (size_t i = 0; i < count; i++)
        if (!import_rewritten(w, ev, &all[i]))
            return error_set(e, "%s:%llu: %s", name, (unsigned long long)all[i].line, ev->json.why.text);

    /* An alternative may be absent from this file, but a role without any field is probably misspelt. */
    for (const struct field_rule *rule = w->map->rules; rule < w->map->rules + w->map->count; rule++) {
        if (*rule->operation && rule->role < RULE_ORDER && !w->applied[rule - w->map->rules])
            return error_set(e,
                             "%s: no operation is called %s, as --field %s.%s expects; use the name that the file has",
                             name, rule->operation, rule->operation, field_role_names[rule->role]);
        bool found = !field_rule_is_path(rule) || rule->role == RULE_ERROR || rule->role == RULE_OUTCOME;
        for (uint32_t i = 0; i < w->map->count; i++) found |= w->matched[i] && w->map->rules[i].role == rule->role;
        if (!found)
            return error_set(e, "%s: no %s has the field \"%s\", which --field names for %s", name,
                             *rule->operation ? rule->operation : "event", rule->source, field_role_names[rule->role]);
        if (field_rule_is_path(rule) && !w->matched[rule - w->map->rules])
            history_caveat(ev->h, "no %s has the field \"%s\"", *rule->operation ? rule->operation : "event",
                           rule->source);
    }
    return 0;
}
