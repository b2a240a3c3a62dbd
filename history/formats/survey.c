/* Collects the fields of a file and their values (survey.h). */
#include "history/formats/survey.h"

#include <ctype.h>

#include "history/formats/import_internal.h"

#define DEPTH_MAX 5u
#define TEXT_BYTES_MAX 100u /* of a name or a sample */

struct walk {
    struct survey *survey;
    struct buffer path;
    uint32_t depth;
    struct surveyed_field *list; /* whose elements are being visited */
};

static struct surveyed_field *field_of(struct survey *s, const char *path) {
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->fields[i].path, path) == 0) return &s->fields[i];
    s->has_more_fields = s->count == SURVEY_FIELDS_MAX;
    if (s->has_more_fields) return nullptr;
    int role = history_name_index(line_field_names[line_field_named(bytes_str(path))], field_role_names, RULE_FOUND);
    s->fields[s->count] = (struct surveyed_field){xstrdup(path), role < 0 ? FIELD_ROLES : (enum field_role)role};
    return &s->fields[s->count++];
}

/* Texts with spaces count as equal if only their digits differ, so that one frequent error cannot hide the others. */
static uint64_t hash_sample(struct bytes text) {
    if (!memchr(text.data, ' ', text.size)) return hash_bytes(text, 0);
    uint64_t hash = 0;
    for (size_t i = 0; i < text.size; i++)
        if (!isdigit(text.data[i])) hash = hash_u64(hash + text.data[i]);
    return hash;
}

static void add_sample(struct surveyed_field *field, struct bytes text) {
    if (field->has_more_values) return;
    uint64_t hash = hash_sample(text);
    for (uint32_t i = 0; i < field->samples_count; i++)
        if (field->hashes[i] == hash) return;
    field->has_more_values = field->samples_count == SURVEY_SAMPLES_MAX;
    if (field->has_more_values) return;
    struct buffer sample = {};
    text_excerpt(text, TEXT_BYTES_MAX, &sample);
    field->hashes[field->samples_count] = hash;
    field->samples[field->samples_count++] = buffer_text(&sample);
}

static record_visitor visit_field;

static bool visit_element(void *context, struct bytes name, struct record_text part) {
    struct walk *w = context;
    struct surveyed_field *list = w->list;
    if (record_kind(part) != RECORD_OBJECT) return false;
    if (list->objects++ < SURVEY_RECORDS_MAX) visit_field(w, bytes_str("*"), part);
    w->list = list;
    return true;
}

static bool visit_field(void *context, struct bytes name, struct record_text part) {
    struct walk *w = context;
    size_t outer = w->path.size;
    if (outer) buffer_append(&w->path, ".", 1);
    text_excerpt(name, TEXT_BYTES_MAX, &w->path);
    bool may_enter = ++w->depth < DEPTH_MAX;

    struct surveyed_field *field;
    if (may_enter && record_kind(part) == RECORD_OBJECT && record_find(part, bytes_str("*")).raw.data) {
        record_each(part, visit_field, w);
    } else if ((field = field_of(w->survey, buffer_text(&w->path)))) {
        uint32_t objects = field->objects;
        field->count++;
        w->list = field;
        if (may_enter && record_kind(part) == RECORD_LIST) record_each(part, visit_element, w);
        add_sample(field, field->objects > objects ? bytes_str("[{...}]") : part.raw);
    }
    w->depth--;
    w->path.size = outer;
    return true;
}

static bool visit_record(void *context, struct bytes name, struct record_text record) {
    struct walk *w = context;
    enum event_type type;
    w->survey->has_unknown_types |= !events_type(record_word(record_find(record, bytes_str("type"))), &type);
    record_each(record, visit_field, w);
    return ++w->survey->records < SURVEY_RECORDS_MAX;
}

struct survey *survey_file(struct history_file *f, enum history_format format, const struct field_map *rules) {
    struct walk w = {xcalloc(1, sizeof *w.survey)};
    struct history *unused = history_new();
    const struct import_options o = {format, rules, .visit = visit_record, .context = &w};
    int rc = history_file_import(f, &o, unused, nullptr, &(struct error){""});
    history_free(unused);
    buffer_free(&w.path);
    if (w.survey->count && (rc == 0 || w.survey->records == SURVEY_RECORDS_MAX)) return w.survey;
    survey_free(w.survey);
    return nullptr;
}

void survey_free(struct survey *s) {
    for (uint32_t i = 0; s && i < s->count; i++) {
        free(s->fields[i].path);
        for (uint32_t k = 0; k < s->fields[i].samples_count; k++) free(s->fields[i].samples[k]);
    }
    free(s);
}
