/* Walks through the text of a record (record_text.h). */
#include "history/formats/record_text.h"

#include "history/syntax_internal.h"

/* Skips the tags of EDN, as in #jepsen.history.Op{...} and #{1 2}. */
static struct bytes without_tag(struct record_text r) {
    const uint8_t *at = r.raw.data, *end = at + r.raw.size;
    while (r.edn && at < end && *at == '#') {
        do at++;
        while (at < end && !edn_is_delimiter(*at));
        while (at < end && *at <= ' ') at++;
    }
    return bytes_of(at, (size_t)(end - at));
}

enum record_kind record_kind(struct record_text r) {
    if (!r.raw.data || bytes_equal(r.raw, bytes_str(r.edn ? "nil" : "null"))) return RECORD_NULL;
    if (text_begins_with(r.raw, bytes_str("#{"))) return RECORD_LIST;
    struct bytes text = without_tag(r);
    uint8_t first = text.size ? text.data[0] : 0;
    return first == '{' ? RECORD_OBJECT : first == '[' || first == '(' ? RECORD_LIST : RECORD_SCALAR;
}

struct bytes record_word(struct record_text r) {
    if (record_kind(r) == RECORD_NULL) return bytes_str("null");
    struct bytes text = without_tag(r);
    if (text.size >= 2 && text.data[0] == '"') text = bytes_of(text.data + 1, text.size - 2);
    return text.size && text.data[0] == ':' ? bytes_of(text.data + 1, text.size - 1) : text;
}

bool record_time(struct record_text r, long double *out) {
    struct decimal d = {};
    if (!decimal_date(record_word(r), &d.digits) && (!decimal_of(record_word(r), &d) || d.negative)) return false;
    uint64_t whole = decimal_times(&d, 1), billionths = decimal_times(&d, NS_PER_S);
    *out = (long double)whole + (billionths == UINT64_MAX ? 0 : (long double)(billionths % NS_PER_S) / NS_PER_S);
    return true;
}

static bool next_part(struct json *j, struct record_text *part) {
    if (part->edn) return edn_space(j) && j->at < j->end && edn_skip(j, &part->raw);
    if (!json_take(j, ',')) json_take(j, ':');
    json_space(j);
    return j->at < j->end && json_skip(j, &part->raw);
}

void record_each(struct record_text r, record_visitor *visit, void *context) {
    enum record_kind kind = record_kind(r);
    if (kind < RECORD_LIST) return;
    struct bytes text = without_tag(r);
    struct record_text name = r, part = r;
    struct json j = {};
    json_start(&j, text);
    j.at++;

    /* The closing bracket stays in the text, since a scanner cannot tell that a number at its end is complete. */
    for (uint32_t i = 0; (kind == RECORD_LIST || next_part(&j, &name)) && next_part(&j, &part); i++) {
        char number[12] = "";
        if (kind == RECORD_LIST) snprintf(number, sizeof number, "%u", i);
        if (!visit(context, kind == RECORD_LIST ? bytes_str(number) : record_word(name), part)) break;
    }
    json_free(&j);
}

struct search {
    struct bytes path;
    record_visitor *visit;
    void *context;
    bool goes_on;
};

static struct search search_for(struct bytes path, record_visitor *visit, void *context) {
    if (path.size && path.data[0] == ':') path = bytes_of(path.data + 1, path.size - 1);
    return (struct search){path, visit, context, true};
}

/* A name may itself contain dots. */
static bool try_part(void *context, struct bytes name, struct record_text part) {
    struct search *s = context;
    if (s->path.size && s->path.data[0] == '*') name = bytes_str("*");
    if (name.size > s->path.size || (name.size < s->path.size && s->path.data[name.size] != '.')) return true;
    if (strncasecmp((const char *)name.data, (const char *)s->path.data, name.size) != 0) return true;
    if (name.size == s->path.size) return s->goes_on = s->visit(s->context, name, part);

    struct search inner =
        search_for(bytes_of(s->path.data + name.size + 1, s->path.size - name.size - 1), s->visit, s->context);
    record_each(part, try_part, &inner);
    return s->goes_on = inner.goes_on;
}

void record_find_all(struct record_text r, struct bytes path, record_visitor *visit, void *context) {
    struct search s = search_for(path, visit, context);
    record_each(r, try_part, &s);
}

static bool keep_first(void *found, struct bytes name, struct record_text part) {
    *(struct record_text *)found = part;
    return false;
}

struct record_text record_find(struct record_text r, struct bytes path) {
    struct record_text found = {.edn = r.edn};
    record_find_all(r, path, keep_first, &found);
    return found;
}

static bool add_field(void *context, struct bytes name, struct record_text part) {
    struct record_fields *fields = context;
    ARRAY_ROOM(fields->all, fields->count, fields->capacity);
    fields->all[fields->count++] = (struct record_field){name, part};
    return true;
}

void record_split(struct record_text object, struct record_fields *out) {
    out->count = 0;
    out->edn = object.edn;
    if (record_kind(object) == RECORD_OBJECT) record_each(object, add_field, out);
}

struct record_text record_fields_find(const struct record_fields *fields, struct bytes path) {
    struct record_text found = {.edn = fields->edn};
    struct search s = search_for(path, keep_first, &found);
    for (size_t i = 0; i < fields->count && s.goes_on; i++) try_part(&s, fields->all[i].name, fields->all[i].part);
    return found;
}

struct bytes record_variant(struct record_text r) {
    struct record_fields fields = {};
    record_split(r, &fields);
    struct bytes name = fields.count == 1 ? fields.all[0].name : bytes_of(nullptr, 0);
    free(fields.all);
    return name;
}
