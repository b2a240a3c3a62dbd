/* Rewrites the text of one record with harrow's names for its fields and its type. */
#include "history/formats/rewriter_internal.h"

/* For a time or a duration, two paths are its seconds and its nanoseconds, as Rust and Java write them. */
static struct record_text join_time(struct rewriter *w, const struct field_rule *rule) {
    size_t size = strcspn(rule->source, "+");
    struct record_text parts[] = {record_fields_find(&w->fields, bytes_of(rule->source, size)),
                                  record_fields_find(&w->fields, bytes_str(rule->source + size + 1))};
    long double numbers[2];
    for (size_t i = 0; i < 2; i++)
        if (!record_time(parts[i], &numbers[i])) return parts[i]; /* it is missing, or the reader refuses it */
    struct buffer *out = &w->parts[rule->role];
    out->size = 0;
    buffer_printf(out, "%.0Lf", numbers[0] * NS_PER_S + numbers[1]);
    return (struct record_text){bytes_of(out->data, out->size), w->edn};
}

/* Finds a path. Several paths give a list, or for a key or a process one string. A part that is absent is null. */
static struct record_text find_source(struct rewriter *w, const struct field_rule *rule) {
    if (!strchr(rule->source, '+')) return record_fields_find(&w->fields, bytes_str(rule->source));
    if (rule->role == RULE_TIME || rule->role == RULE_START || rule->role == RULE_END || rule->role == RULE_DURATION)
        return join_time(w, rule);
    struct buffer *out = &w->parts[rule->role];
    bool is_name = rule->role == RULE_KEY || rule->role == RULE_PROCESS, any = false;
    out->size = 0;
    for (const char *at = rule->source; *at; at += strspn(at, "+")) {
        struct record_text part = record_fields_find(&w->fields, bytes_of(at, strcspn(at, "+")));
        struct bytes text = is_name ? record_word(part) : part.raw.data ? part.raw : bytes_str(w->edn ? "nil" : "null");
        buffer_printf(out, "%s", out->size ? (is_name ? "/" : ",") : (is_name ? "\"" : "["));
        buffer_append(out, text.data, text.size);
        any |= part.raw.data != nullptr;
        at += strcspn(at, "+");
    }
    buffer_printf(out, "%s", is_name ? "\"" : "]");
    return (struct record_text){bytes_of(any ? out->data : nullptr, out->size), w->edn};
}

/* Sets *out to the first value that the rules for this operation give. Returns whether there is such a rule. */
static bool apply_rules(struct rewriter *w, enum field_role role, struct bytes operation, struct record_text *out) {
    bool has_rule = false;
    for (uint32_t i = 0; i < w->map->count; i++) {
        const struct field_rule *rule = &w->map->rules[i];
        if (rule->role != role || !field_name_is(operation, rule->operation)) continue;
        has_rule = w->applied[i] = true;
        if (!field_rule_is_path(rule) || (w->matched[i] && record_kind(*out) != RECORD_NULL)) continue;
        struct record_text found = find_source(w, rule);
        w->matched[i] |= found.raw.data != nullptr;
        if (found.raw.data && record_kind(*out) == RECORD_NULL) *out = found;
    }
    return has_rule;
}

struct rewriting {
    struct rewriter *w;
    struct bytes operation;
    struct record_text values[RULE_ORDER];
    bool is_mapped[RULE_ORDER];
    const uint8_t *variants[RULE_F + 1]; /* the objects whose only names gave the type and the operation */
    bool says_absent;
};

static void look_up(struct rewriting *r, enum field_role role) {
    r->values[role] = (struct record_text){.edn = r->w->edn};
    r->is_mapped[role] = apply_rules(r->w, role, r->operation, &r->values[role]) ||
                         apply_rules(r->w, role, bytes_str(""), &r->values[role]);
}

static struct record_text value_of(const struct rewriting *r, enum field_role role) {
    const struct record_fields *fields = &r->w->fields;
    if (r->is_mapped[role]) return r->values[role];
    for (size_t i = 0; (role == RULE_START || role == RULE_END) && i < fields->count; i++) /* in any spelling */
        if (line_field_named(fields->all[i].name) == (role == RULE_START ? FIELD_START : FIELD_END))
            return fields->all[i].part;
    return record_fields_find(fields, bytes_str(field_role_names[role]));
}

/* Where a word is needed, an object with one field stands for the name of that: Rust writes {"Ok": 82}. */
static void take_variant(struct rewriting *r, enum field_role role) {
    struct record_text object = value_of(r, role);
    struct bytes name = record_variant(object);
    struct buffer *text = &r->w->parts[role];
    if (!name.data) return;
    text->size = 0;
    buffer_printf(text, "\"%.*s\"", (int)name.size, (const char *)name.data);
    r->variants[role] = object.raw.data;
    r->values[role].raw = bytes_of(text->data, text->size);
    r->is_mapped[role] = r->w->has_variants = true;
}

/* A completion without a name has that of its invocation. Returns where the last name of the process is kept. */
static uint64_t *name_operation(struct rewriting *r) {
    take_variant(r, RULE_F);
    struct record_text f = value_of(r, RULE_F);
    bool fresh;
    uint64_t *last = map64_put(&r->w->invoked, hash_bytes(record_word(value_of(r, RULE_PROCESS)), 0), &fresh);
    if (fresh) *last = NO_STRING;
    bool inherits = record_kind(f) == RECORD_NULL && *last != NO_STRING;
    r->operation = inherits ? history_text_bytes(r->w->h, (uint32_t)*last) : record_word(f);
    return last;
}

/* A rule may have a word with the file's escapes, or without them. */
static enum field_role meaning_of(struct rewriter *w, const char *name, struct record_text field, bool with_wildcards) {
    struct bytes word = record_word(field), decoded;
    bool *matched = w->h->origin->word_matched;
    if (memchr(word.data, '\\', word.size) && field_map_word(w->map, name, word, false, matched) == FIELD_ROLES) {
        json_start(&w->decoder, field.raw);
        if ((w->edn ? edn_name : json_string_token)(&w->decoder, &decoded)) word = decoded;
    }
    return field_map_word(w->map, name, word, with_wildcards, matched);
}

/* harrow's own words keep their meaning, unless a rule names them. */
static enum field_role type_of(struct rewriter *w, const char *name, struct record_text field) {
    enum event_type own;
    bool is_own = events_type(record_word(field), &own);
    enum field_role role = meaning_of(w, name, field, !is_own);
    return role == FIELD_ROLES && is_own ? (enum field_role)(RULE_INVOKE + (int)own) : role;
}

#define UNEXPLAINED_MAX 4u /* these two keep the result short */
#define UNEXPLAINED_BYTES_MAX 60u

static void note_unexplained(struct rewriter *w, struct record_text outcome) {
    struct buffer text = {};
    bool fresh = false;
    if (w->unexplained.count < UNEXPLAINED_MAX) map64_put(&w->unexplained, hash_bytes(outcome.raw, 0), &fresh);
    if (!fresh) return;
    text_excerpt(outcome.raw, UNEXPLAINED_BYTES_MAX, &text);
    history_caveat(w->h, "the outcome %s counts as ok, since no --field names it", buffer_text(&text));
    buffer_free(&text);
}

/* Returns what the fields of the rules outcome= say. A certain failure overrides an unknown outcome. */
static enum field_role outcome_of(const struct rewriting *r) {
    const struct field_map *m = r->w->map;
    enum field_role worst = RULE_OK;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (rule->role != RULE_OUTCOME || !field_rule_is_path(rule)) continue;
        if (*rule->operation && !field_name_is(r->operation, rule->operation)) continue;
        struct record_text field = record_fields_find(&r->w->fields, bytes_str(rule->source));
        if (record_variant(field).data && meaning_of(r->w, "outcome", field, false) == FIELD_ROLES)
            field.raw = record_variant(field);
        struct bytes word = record_word(field);
        if (record_kind(field) == RECORD_NULL || !word.size) continue;

        bool is_false = field_name_is(word, "false"), is_boolean = is_false || field_name_is(word, "true");
        enum field_role said = is_boolean ? meaning_of(r->w, "outcome", field, false) : type_of(r->w, "outcome", field);
        if (said == FIELD_ROLES && is_false) said = RULE_FAIL;
        if (said == FIELD_ROLES && !is_boolean) note_unexplained(r->w, field);
        if (said == RULE_ABSENT) return said;
        if (worst != RULE_FAIL && (said == RULE_FAIL || said == RULE_INFO)) worst = said;
    }
    return worst;
}

/* Returns what rules such as error.info=timeout say, or FIELD_ROLES. Of several meanings, the last in enum field_role
 * wins. A flag or a value that means "absent" leaves the type alone, since a read that timed out may have it, too. */
static enum field_role meaning_of_other_fields(struct rewriting *r) {
    const struct field_map *m = r->w->map;
    enum field_role meaning = FIELD_ROLES;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (!field_rule_has_own_field(rule) && (rule->role != RULE_ABSENT || *rule->operation)) continue;
        const char *name = *rule->operation ? rule->operation : "error";
        int role = history_name_index(bytes_str(name), field_role_names, RULE_FOUND);
        struct record_text field =
            role < 0 ? record_fields_find(&r->w->fields, bytes_str(name)) : value_of(r, (enum field_role)role);
        struct bytes word = record_word(field);
        r->w->matched[rule - m->rules] |= field.raw.data != nullptr;

        bool is_set = record_kind(field) != RECORD_NULL && word.size && !field_name_is(word, "false");
        enum field_role said = meaning_of(r->w, name, field, is_set);
        if (said == RULE_ABSENT && (field_word_is_flag(word) || field.raw.data == value_of(r, RULE_VALUE).raw.data ||
                                    field.raw.data == value_of(r, RULE_RESULT).raw.data))
            r->says_absent = true;
        else if (said != FIELD_ROLES && (meaning == FIELD_ROLES || said > meaning))
            meaning = said;
    }
    return meaning;
}

/* Returns the type, RULE_SKIP, or FIELD_ROLES if it is unknown. An operation that found no key has failed;
 * resolve_absent_keys corrects that for reads. */
static enum field_role set_type(struct rewriting *r) {
    static const char *const texts[] = {"\"invoke\"", "\"ok\"", "\"fail\"", "\"info\""};
    take_variant(r, RULE_TYPE);
    enum field_role stated = type_of(r->w, "type", value_of(r, RULE_TYPE)), type = meaning_of_other_fields(r);
    if (stated == RULE_SKIP || type == RULE_SKIP) return RULE_SKIP;
    if (type == FIELD_ROLES || stated == RULE_INVOKE || stated == RULE_ABSENT) type = stated;
    if (type == RULE_OK) type = outcome_of(r);
    if (type == FIELD_ROLES) return type;
    if (type != RULE_OK && (type != stated || type == RULE_ABSENT)) { /* then its result says no more than that */
        r->values[RULE_RESULT].raw.data = nullptr;
        r->is_mapped[RULE_RESULT] = true;
    }

    r->says_absent = type == RULE_ABSENT || (type == RULE_OK && r->says_absent);
    if (type == RULE_ABSENT) type = RULE_FAIL;
    r->values[RULE_TYPE].raw = bytes_str(texts[type - RULE_INVOKE]);
    r->is_mapped[RULE_TYPE] = true;
    r->w->has_invocations |= type == RULE_INVOKE;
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
    buffer_printf(text, "\"of invocation %u\"", w->nameless);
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

/* Copies the fields that no rule has taken or replaced. Of a field that is used only in part, the other parts come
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
    is_replaced |= r->is_mapped[RULE_START] && part.raw.data == r->values[RULE_START].raw.data;
    is_replaced |= r->is_mapped[RULE_END] && part.raw.data == r->values[RULE_END].raw.data;

    /* A rule may read these for another purpose, as in key=value.id, and they still count as themselves. */
    bool stays = field_name_is(path, "value") || field_name_is(path, "type") || field_name_is(path, "error") ||
                 field_name_is(path, "process");
    bool is_taken = field_map_uses(w->map, r->operation, path, true) ||
                    (field_map_explains(w->map, path) && line_field_named(path) == FIELD_COUNT);
    bool is_variant = part.raw.data == r->variants[RULE_TYPE] || part.raw.data == r->variants[RULE_F];
    bool is_entered = is_variant || (!is_taken && field_map_uses(w->map, r->operation, path, false));
    if (!is_replaced && (stays || (!is_taken && !is_entered)))
        write_field(w, path, part.raw);
    else if (is_entered)
        record_each(part, copy_unused, r);
    w->path.size = outer;
    return true;
}

/* Computes the end from the start, or else the start from the end or the time. Rounding only makes the operation
 * longer. */
static void apply_duration(struct rewriting *r) {
    long double time, duration;
    bool has_start = record_time(value_of(r, RULE_START), &time);
    enum field_role known = has_start ? RULE_START : RULE_END, other = has_start ? RULE_END : RULE_START;
    bool takes_time = !has_start && !r->is_mapped[RULE_END] && !value_of(r, RULE_END).raw.data;
    if (!record_time(r->values[RULE_DURATION], &duration) || (takes_time && r->w->has_invocations)) return;
    r->values[known] = value_of(r, takes_time ? RULE_TIME : known);
    if (!record_time(r->values[known], &time)) return;
    r->w->h->origin->time_is_end |= takes_time;
    r->w->has_durations = true;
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
    r->values[other] = (struct record_text){bytes_of(text->data, text->size), r->w->edn};
    r->is_mapped[known] = r->is_mapped[other] = true;
}

bool rewrite_record(struct rewriter *w, struct record_text record, struct waiting_record *out) {
    struct rewriting r = {w, bytes_str("")};
    record_split(record, &w->fields);
    look_up(&r, RULE_F);
    look_up(&r, RULE_PROCESS);
    uint64_t *last_name = name_operation(&r);
    for (enum field_role role = 0; role < RULE_EVENTS; role++)
        if (role != RULE_F) look_up(&r, role);
    enum field_role type = set_type(&r);
    if (type == RULE_SKIP) return false;
    *last_name = history_intern_bytes(w->h, r.operation);
    if (w->sorts && record_kind(value_of(&r, RULE_PROCESS)) == RECORD_NULL) number_nameless(&r, type);
    r.is_mapped[RULE_START] &= !field_map_says(w->map, RULE_START, "end");
    for (enum field_role role = RULE_FOUND; role <= RULE_TOTAL; role++) {
        if (!r.values[role].raw.data) continue;
        r.values[RULE_RESULT] = r.values[role];
        r.is_mapped[RULE_RESULT] = true;
    }
    if (r.values[RULE_DURATION].raw.data) apply_duration(&r);
    if (r.values[RULE_START].raw.data) { /* a whole operation has no time */
        r.values[RULE_TIME].raw.data = nullptr;
        r.is_mapped[RULE_TIME] = true;
    }

    buffer_append(&w->texts, "{", 1);
    for (enum field_role role = 0; role < RULE_FOUND; role++)
        if (r.is_mapped[role] && r.values[role].raw.data)
            write_field(w, bytes_str(field_role_names[role]), r.values[role].raw);
    for (size_t i = 0; i < w->fields.count; i++) copy_unused(&r, w->fields.all[i].name, w->fields.all[i].part);
    buffer_append(&w->texts, "}", 1);
    if (w->sorts) record_time(value_of(&r, RULE_TIME), &out->time);
    out->says_absent = r.says_absent;
    return true;
}
