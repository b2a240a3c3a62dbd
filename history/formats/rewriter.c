/* Applies a field map. Each record is rewritten as text (field_rewrite.c), and then goes to
 * the ordinary reader of its format. With the rule order=time, the records wait until all of them can be sorted.
 *
 * This path is several times slower than reading a file as it is. It is also taken if the caller wants the text of
 * each record. */
#include "history/formats/rewriter_internal.h"

struct rewriter *rewriter_new(struct events *ev, const struct import_options *o, record_importer *import,
                              void *importer) {
    const struct field_map *map = &ev->h->origin->fields;
    ev->rewrites = map->count || o->keeps_records || o->visit;
    if (!ev->rewrites) return nullptr;
    struct rewriter *w = xmalloc(sizeof *w);
    *w = (struct rewriter){
        map, ev->kinds != nullptr, o->keeps_records, field_map_says(map, RULE_ORDER, "time"), import, importer, o};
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
    map64_free(&w->unexplained);
    json_free(&w->decoder);
    free(w->fields.all);
    free(w);
}

static bool import_rewritten(struct rewriter *w, struct events *ev, const struct waiting_record *r) {
    struct json *j = &ev->json;
    const uint8_t *at = j->at, *end = j->end;
    ev->line = r->line;
    ev->record = r->original;
    ev->says_absent = r->says_absent;
    json_start(j, bytes_of(w->texts.data + r->offset, r->size));
    bool ok = w->import(w->importer);
    j->at = at;
    j->end = end;
    j->ran_out = false;
    return ok;
}

static bool skip_record(struct rewriter *w, const struct events *ev) {
    if (w->skipped++ == 0) w->first_skipped_line = ev->line;
    return true;
}

static bool take_record(struct rewriter *w, struct events *ev, struct record_text record) {
    struct bytes raw = record.raw;
    if (record_kind(record) != RECORD_OBJECT)
        return json_fail(&ev->json, "an event must be %s", w->edn ? "a map" : "a JSON object");
    if (w->options->visit) return w->options->visit(w->options->context, bytes_str(""), record);
    struct waiting_record r = {.line = ev->line, .offset = w->texts.size};
    r.original = w->keeps_records ? history_intern_bytes(ev->h, raw) : NO_STRING;
    if (!w->map->count)
        buffer_append(&w->texts, raw.data, raw.size);
    else if (!rewrite_record(w, record, &r))
        return skip_record(w, ev);
    r.size = w->texts.size - r.offset;
    if (!w->sorts) {
        w->texts.size = 0;
        return import_rewritten(w, ev, &r);
    }

    buffer_append(&w->waiting, &r, sizeof r);
    return true;
}

void rewriter_end_list(struct rewriter *w) {
    if (w) w->nameless_is_open = false;
}

struct list_walk {
    struct rewriter *w;
    struct events *ev;
    const uint8_t *counted; /* ev->line is the line of this byte */
    bool found, failed;
};

static bool take_element(void *context, struct bytes name, struct record_text record) {
    struct list_walk *walk = context;
    walk->ev->line += text_newlines(walk->counted, record.raw.data);
    walk->counted = record.raw.data;
    walk->failed = !take_record(walk->w, walk->ev, record);
    return !walk->failed;
}

static bool take_list(void *context, struct bytes name, struct record_text list) {
    struct list_walk *walk = context;
    walk->found |= record_kind(list) >= RECORD_LIST;
    record_each(list, take_element, walk);
    rewriter_end_list(walk->w);
    return !walk->failed;
}

/* Takes the records of all lists that the rules events= name in this object. */
static bool take_lists(struct rewriter *w, struct events *ev, struct record_text object) {
    uint64_t line = ev->line;
    bool found = false;
    for (uint32_t i = 0; i < w->map->count; i++) {
        if (w->map->rules[i].role != RULE_EVENTS) continue;
        struct list_walk walk = {w, ev, object.raw.data};
        record_find_all(object, bytes_str(w->map->rules[i].source), take_list, &walk);
        if (walk.failed) {
            ev->json.at = object.raw.data; /* the readers add the lines up to here */
            return false;
        }
        w->matched[i] |= walk.found;
        found |= walk.found;
        ev->line = line;
    }
    return found || skip_record(w, ev);
}

#define TRIAL_RECORDS 1000u /* enough to show that the fields exist, and that they hold no variants */

/* Rules such as key=key and outcome=none only settle questions, so the rest of the file can take the fast path. */
static bool changes_nothing(const struct rewriter *w) {
    for (const struct field_rule *rule = w->map->rules; rule < w->map->rules + w->map->count; rule++) {
        bool is_own_name = rule->role <= RULE_TIME && strcmp(rule->source, field_role_names[rule->role]) == 0;
        bool is_choice = rule->role >= RULE_FOUND && rule->role < RULE_INVOKE && !field_rule_is_path(rule);
        if (*rule->operation || !(is_choice || (is_own_name && w->matched[rule - w->map->rules]))) return false;
    }
    return !w->sorts && !w->keeps_records && !w->has_variants && !w->options->visit;
}

bool rewriter_take(struct rewriter *w, struct events *ev, struct bytes raw) {
    struct record_text record = {raw, w->edn};
    if (++w->records == TRIAL_RECORDS && changes_nothing(w)) ev->rewrites = false;
    return field_map_names(w->map, RULE_EVENTS) ? take_lists(w, ev, record) : take_record(w, ev, record);
}

/* Equal times keep the order of the file. */
static int compare_waiting(const void *a, const void *b) {
    const struct waiting_record *x = a, *y = b;
    if (x->time != y->time) return x->time < y->time ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

/* Says what the rules have left out or assumed. */
static void add_caveats(const struct rewriter *w) {
    if (w->skipped)
        history_caveat(w->h, "skipped %llu record%s, first in line %llu", (unsigned long long)w->skipped,
                       plural(w->skipped), (unsigned long long)w->first_skipped_line);
    if (w->h->origin->time_is_end) history_caveat(w->h, "the time of a record was taken for its end");
    for (const struct field_rule *rule = w->map->rules; rule < w->map->rules + w->map->count; rule++) {
        if (field_rule_has_own_field(rule) && !w->matched[rule - w->map->rules])
            history_caveat(w->h, "no event has the field \"%s\"", rule->operation);
        if (!field_rule_is_path(rule)) continue;
        if (rule->role == RULE_EVENTS) history_caveat(w->h, "the fields around the list of events were ignored");
        if (rule->role == RULE_DURATION && !w->has_durations)
            history_caveat(w->h, "the duration was ignored, since it needs a number, a time and no invocations");
        else if (rule->role == RULE_DURATION && rule->factor == 1)
            history_caveat(w->h, "without a factor, the duration has the unit of the times (nanoseconds for dates)");
    }
}

int rewriter_finish(struct rewriter *w, struct events *ev, const struct text *t, struct error *e) {
    if (!w || w->options->visit) return 0;
    const char *name = t->name;
    struct waiting_record *all = (void *)w->waiting.data;
    size_t count = w->waiting.size / sizeof *all;
    if (count) qsort(all, count, sizeof *all, compare_waiting);
    for (size_t i = 0; i < count; i++)
        if (!import_rewritten(w, ev, &all[i])) return text_error(t, all[i].line, ev->json.why.text, e);
    add_caveats(w);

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
