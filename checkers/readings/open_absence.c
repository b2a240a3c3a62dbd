/* The question whether a file has its own way to say that a read found no such key: a value such as 0, or a flag. */
#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

/* Returns the first read of a value that nobody wrote, or NONE if there is none or there are several such values. */
static uint32_t read_of_unwritten(const struct history *h) {
    struct map64 written = {};
    uint32_t first = NONE;
    bool is_unique = true;
    collect_written(h, &written);
    for (uint32_t op = 0; op < h->count && h->overridden; op++) /* another question asks whether these were written */
        if (value_is_scalar(h->overridden[op])) map64_put(&written, value_hash(h->overridden[op]), nullptr);
    for (uint32_t op = 0; op < h->count && is_unique; op++) {
        struct value v = h->result[op];
        if (!is_ok_read(h, op) || !value_is_scalar(v) || map64_get(&written, value_hash(v))) continue;
        if (first == NONE) first = op;
        is_unique = history_value_equal(h, v, h->result[first]);
    }
    map64_free(&written);
    return is_unique ? first : NONE;
}

/* Whether some reads have this word in the field, and all of these returned one value. */
static bool marks_one_value(const struct history *h, const char *path, const char *word) {
    uint32_t first = NONE;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        if (!is_ok_read(h, op) || !field_name_is(record_word(field_at(h, h->origin->ops[op].end_record, path)), word))
            continue;
        if (first == NONE) first = op;
        if (!history_value_equal(h, h->result[op], h->result[first])) return false;
    }
    return first != NONE;
}

static void offer_flags(struct question *question, const struct history *h) {
    struct paths p = {};
    for (uint32_t op = 0; op < sample_size(h); op++)
        if (is_ok_read(h, op)) paths_collect(&p, h, h->origin->ops[op].end_record, PATHS_UNUSED | PATHS_SCALAR);
    for (uint32_t i = 0; i < 2 * p.count; i++) {
        const char *path = p.all[i / 2], *word = i % 2 ? "true" : "false";
        if (marks_one_value(h, path, word))
            question_offer(question, xformat("a read found no such key when its \"%s\" is %s", path, word),
                           xformat("%s.absent=%s\n", path, word));
    }
}

/* Without deletes, this is the question of the initial value. choose.c asks that, but cannot combine its answer with
 * other readings. */
void ask_about_absent_keys(struct inquiry *q) {
    const struct history *h = q->h;
    bool has_deletes = false, has_writes = false;
    if (h->origin->has_columns || field_map_says(&h->origin->fields, RULE_ABSENT, "null")) return;
    for (uint32_t op = 0; op < h->count; op++) {
        if (is_ok_read(h, op) && h->result[op].kind == VALUE_NIL) return;
        bool is_blank_write = h->f[op] == OP_WRITE && h->status[op] == OP_PENDING && h->argument[op].kind == VALUE_NIL;
        if (is_blank_write) return; /* it may have written any value; see ask_for_unfinished_values */
        has_deletes |= h->f[op] == OP_DELETE;
        has_writes |= h->f[op] == OP_WRITE;
    }
    if (!has_deletes && !(has_writes && inquiry_is_open(q))) return;
    uint32_t read = read_of_unwritten(h);
    if (read == NONE && !has_deletes) return; /* otherwise a flag and a made-up key would excuse any stale read */
    const struct history *records =
        h->origin->ignores_fields && !inquiry_knows_outcome(q) ? inquiry_records(q) : nullptr;
    if (read == NONE && !records) return;

    struct question *question = question_ask(q, DOUBT_IF_CURED, xstrdup("no read returns null"));
    question_confirm(question, "only null means that there is no such key", "absent=null\n");
    if (records) offer_flags(question, records);
    if (read == NONE) return;
    struct value v = h->result[read];
    struct phrase word = v.kind == VALUE_INT ? show_value(h, v) : show("%s", history_text(h, v.string));
    if (strcmp(word.text, show_pattern(word.text).text) == 0)
        question_offer(question, xformat("%s means that there is no such key", show_value(h, v).text),
                       xformat("absent=%s\n", word.text));
}
