/* Finds the fields of a record that the import did not use, as paths such as "meta.shard". */
#include <stdio.h>

#include "checkers/readings/internal.h"

#define PATH_DEPTH_MAX 3u
#define BEYOND_TUPLE "3" /* a list with an element at this index is data, and not a tuple of fields */

struct record_text field_at(const struct history *h, uint32_t record, const char *path) {
    return record_find(origin_record(h, record), bytes_str(path));
}

static struct record_text field_of_role(const struct history *h, uint32_t record, enum field_role role) {
    const struct field_map *m = &h->origin->fields;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++)
        if (rule->role == role && field_at(h, record, rule->source).raw.data) return field_at(h, record, rule->source);
    return field_at(h, record, field_role_names[role]);
}

static struct bytes function_of(const struct history *h, uint32_t record) {
    struct record_text f = field_of_role(h, record, RULE_F);
    struct bytes variant = record_variant(f);
    return variant.data ? variant : record_word(f);
}

struct bytes function_in_file(const struct history *h, uint32_t op) {
    uint32_t record = h->origin->ops[op].record;
    return record == NO_STRING ? bytes_str(history_function_name(h, h->f[op])) : function_of(h, record);
}

const char *source_of_argument(const struct history *h, uint32_t op) {
    const struct field_map *m = &h->origin->fields;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++)
        if (rule->role == RULE_VALUE && field_at(h, h->origin->ops[op].record, rule->source).raw.data)
            return rule->source;
    return "value";
}

const char *source_of_result(const struct history *h, uint32_t op) {
    const struct op_origin *o = &h->origin->ops[op];
    const struct field_map *m = &h->origin->fields;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (rule->role != (o->has_result ? RULE_RESULT : RULE_VALUE) || !field_rule_is_path(rule)) continue;
        if (o->end_record == NO_STRING ? !*rule->operation
                                       : field_at(h, o->end_record, rule->source).raw.data != nullptr)
            return rule->source;
    }
    return o->has_result ? "result" : "value";
}

static bool is_among(struct bytes name, const char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (name.size && (name.data[0] | 0x20) == names[i][0] && field_name_is(name, names[i])) return true;
    return false;
}

static bool is_used(const struct history *h, struct bytes function, struct bytes path) {
    static const char *const own[] = {"process", "type",  "f",        "key",   "value",  "result",  "time",      "node",
                                      "error",   "index", "intended", "final", "final?", "untimed", "extra_read"};
    static const char *const times[] = {"start", "end", "start_time", "end_time", "startTime", "endTime"};
    return is_among(path, own, sizeof own / sizeof *own) || field_map_uses(&h->origin->fields, function, path, true) ||
           field_map_explains(&h->origin->fields, path) ||
           (h->origin->whole_records && is_among(path, times, sizeof times / sizeof *times));
}

struct walk {
    struct paths *paths;
    const struct history *h;
    struct bytes function;
    enum path_kinds kinds;
    const char *outer; /* the path so far */
    uint32_t depth, record;
};

static void add_path(struct paths *p, const char *path) {
    for (uint32_t i = 0; i < p->count; i++)
        if (strcmp(p->all[i], path) == 0) return;
    if (p->count < PATHS_MAX) snprintf(p->all[p->count++], sizeof *p->all, "%s", path);
}

static bool visit_field(void *context, struct bytes name, struct record_text part) {
    const struct walk *w = context;
    char path[sizeof *w->paths->all];
    size_t outer = w->depth ? strlen(w->outer) + 1 : 0;
    if (outer + name.size >= sizeof path || !name.size) return true;
    memcpy(path, w->outer, outer);
    if (outer) path[outer - 1] = '.';
    memcpy(path + outer, name.data, name.size);
    path[outer + name.size] = 0;
    if (strpbrk(path, ",+\n\\")) return true; /* no rule could name it */

    struct walk inner = {w->paths, w->h, w->function, w->kinds, path, w->depth + 1, w->record};
    enum record_kind kind = record_kind(part);
    const struct field_map *m = &w->h->origin->fields;
    if (kind == RECORD_OBJECT && part.raw.data == field_of_role(w->h, w->record, RULE_F).raw.data)
        return visit_field(&inner, bytes_str("*"), record_find(part, bytes_str("*"))); /* one path for all variants */
    if (is_used(w->h, w->function, bytes_str(path))) {
        bool is_data = w->depth == 0 && (field_name_is(name, "value") || field_name_is(name, "result"));
        bool is_taken = field_map_uses(m, w->function, bytes_str(path), true);
        bool is_used_in_part =
            (kind == RECORD_OBJECT && part.raw.data == field_of_role(w->h, w->record, RULE_TYPE).raw.data) ||
            (!is_taken && field_map_uses(m, w->function, bytes_str(path), false));
        if (w->kinds & PATHS_INSIDE && (is_data || is_taken))
            inner.kinds |= PATHS_UNUSED;
        else if (!is_used_in_part)
            return true;
    } else if (w->kinds & PATHS_UNUSED &&
               (kind == RECORD_SCALAR || (kind != RECORD_OBJECT && !(w->kinds & PATHS_SCALAR)))) {
        add_path(w->paths, path);
    }
    bool is_tuple = kind == RECORD_LIST && !record_find(part, bytes_str(BEYOND_TUPLE)).raw.data;
    if (inner.depth < PATH_DEPTH_MAX && (kind == RECORD_OBJECT || is_tuple)) record_each(part, visit_field, &inner);
    return true;
}

void paths_collect(struct paths *p, const struct history *h, uint32_t record, enum path_kinds kinds) {
    if (record == NO_STRING) return;
    struct walk w = {p, h, function_of(h, record), kinds, "", 0, record};
    record_each(origin_record(h, record), visit_field, &w);
}
