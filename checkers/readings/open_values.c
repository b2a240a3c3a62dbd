/* Questions about arguments and results. */
#include <ctype.h>
#include <stdio.h>

#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

void ask_about_changed_values(struct inquiry *q) {
    const struct origin *origin = q->h->origin;
    if (!origin->changed_line) return;
    const char *const conditions[] = {"the ok value is what was really written", "the ok value is the system's reply"};
    const char *const rules[] = {"completion=argument\n", "completion=reply\n"};
    bool is_reply = origin->changed_is_reply;
    /* Jepsen's meaning stands if it works, and so do totals, since they are checked. */
    bool is_trusted = origin->known_tool && !is_reply;
    for (uint32_t op = 0; op < q->h->count && is_reply; op++)
        is_trusted |= origin->ops[op].end_line == origin->changed_line && q->h->f[op] == OP_ADD;
    struct question *question =
        question_ask(q, is_trusted ? DOUBT_IF_CURED : DOUBT_IF_REVERSED,
                     xformat("the \"value\" of line %u differs from that of its invocation", origin->changed_line));
    question_confirm(question, conditions[is_reply], rules[is_reply]);
    question_offer(question, xstrdup(conditions[!is_reply]), xstrdup(rules[!is_reply]));
}

static bool needs_argument(const struct history *h, uint16_t f) {
    if (f >= OP_CUSTOM) return is_word_of("enqueue push insert broadcast transfer", history_function_name(h, f));
    return f != OP_READ && known_operations[f].argument != ARGUMENT_NONE;
}

static bool needs_result(const struct history *h, uint16_t f) {
    return f == OP_READ || is_word_of("dequeue pop drain delete-min generate", history_function_name(h, f));
}

/* What the operations of one function have. */
struct usage {
    uint32_t first, first_ok; /* NONE if there is none */
    bool invoked_with_value, has_argument, has_answer, has_result, has_pair;
    bool may_matter; /* not all of them have failed */
};

static bool has_scoped_rule(const struct history *h, uint32_t op) {
    const struct field_map *m = &h->origin->fields;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++)
        if (rule->role == RULE_VALUE && field_name_is(function_in_file(h, op), rule->operation)) return true;
    return false;
}

struct words {
    struct map64 written, matched; /* hashes of scalars */
    bool is_test;
    size_t longest; /* of the matched ones */
};

static bool visit_words(void *context, struct bytes name, struct record_text part) {
    struct words *w = context;
    uint64_t hash = hash_bytes(record_word(part), 0);
    if (record_kind(part) != RECORD_SCALAR)
        record_each(part, visit_words, w);
    else if (!w->is_test || map64_get(&w->written, hash))
        map64_put(w->is_test ? &w->matched : &w->written, hash, nullptr);
    if (w->is_test && map64_get(&w->matched, hash) && record_word(part).size > w->longest)
        w->longest = record_word(part).size;
    return true;
}

/* Returns how many different values of the field, in the operations of function f, also occur on the other side: in
 * the arguments if f is a read, and otherwise in the results. If that side lacks its values too, any of its unused
 * fields counts. A lone digit in a field that both sides have, such as "retries", is taken for chance. */
static uint32_t count_shared_values(const struct history *h, uint16_t f, const char *path) {
    struct words w = {};
    struct buffer text = {};
    bool is_result = needs_result(h, f), is_common = false;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        const struct op_origin *o = &h->origin->ops[op];
        struct value v = is_result ? h->argument[op] : h->result[op];
        if (needs_result(h, h->f[op]) == is_result) continue;
        text.size = 0;
        history_value_print(h, v, &text);
        visit_words(&w, bytes_str(""), (struct record_text){bytes_of(text.data, text.size)});
        is_common |= field_at(h, o->end_record, path).raw.data != nullptr;

        struct paths p = {};
        uint32_t record = is_result ? o->record : o->end_record;
        bool may_lack = is_result ? needs_argument(h, h->f[op]) : !o->has_value || h->origin->ignores_fields;
        if (v.kind == VALUE_NIL && may_lack && op < SAMPLE_OPS / 10) paths_collect(&p, h, record, PATHS_UNUSED);
        for (uint32_t i = 0; i < p.count; i++) visit_words(&w, bytes_str(""), field_at(h, record, p.all[i]));
    }
    w.is_test = true;
    for (uint32_t op = 0; op < sample_size(h); op++) {
        const struct op_origin *o = &h->origin->ops[op];
        if (h->f[op] == f) visit_words(&w, bytes_str(""), field_at(h, is_result ? o->end_record : o->record, path));
    }
    uint32_t count = w.matched.count == 1 && is_common && w.longest == 1 ? 0 : (uint32_t)w.matched.count;
    map64_free(&w.written);
    map64_free(&w.matched);
    buffer_free(&text);
    return count;
}

/* Sorts the fields by how evidently they hold the values of function f. Returns how many do so at all. */
static uint32_t rank_values(struct paths *p, const struct history *h, uint16_t f) {
    uint32_t scores[PATHS_MAX], evident = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        char path[sizeof *p->all];
        uint32_t score = count_shared_values(h, f, p->all[i]), at = i;
        memcpy(path, p->all[i], sizeof path);
        for (; at > 0 && scores[at - 1] < score; at--) {
            scores[at] = scores[at - 1];
            memcpy(p->all[at], p->all[at - 1], sizeof path);
        }
        scores[at] = score;
        memcpy(p->all[at], path, sizeof path);
        evident += score > 0;
    }
    return evident;
}

/* Offers the unused fields of this kind of operation as its value. Returns whether one evidently holds values. */
static bool offer_values(struct question *question, const struct history *h, uint32_t op) {
    struct paths p = {};
    struct phrase f = name_in_file(h, op);
    bool is_result = needs_result(h, h->f[op]);
    for (uint32_t i = op; i < h->count && i - op < SAMPLE_OPS; i++)
        if (h->f[i] == h->f[op] && h->status[i] == h->status[op])
            paths_collect(&p, h, is_result ? h->origin->ops[i].end_record : h->origin->ops[i].record, PATHS_UNUSED);
    uint32_t evident = rank_values(&p, h, h->f[op]);
    for (uint32_t i = 0; i < (evident && is_result ? evident : p.count); i++) {
        if (h->f[op] == OP_CAS && record_kind(field_at(h, h->origin->ops[op].record, p.all[i])) != RECORD_LIST)
            continue;
        question_offer(question,
                       xformat("\"%s\" holds the %s of %s", p.all[i], is_result ? "result" : "argument", f.text),
                       xformat("%s.value=%s\n", f.text, p.all[i]));
    }
    return evident > 0;
}

/* Offers the numbers that only the invocations of increments have. Returns whether there is one. */
static bool offer_amounts(struct question *question, const struct history *h, uint32_t op) {
    struct paths p = {};
    struct phrase f = name_in_file(h, op);
    paths_collect(&p, h, h->origin->ops[op].record, PATHS_UNUSED | PATHS_SCALAR);
    for (uint32_t i = 0; i < p.count; i++) {
        bool fits = true, is_lacking = false;
        for (uint32_t other = 0; other < sample_size(h) && fits; other++) {
            struct record_text field = field_at(h, h->origin->ops[other].record, p.all[i]);
            struct bytes word = record_word(field);
            bool is_number = word.size && (isdigit(word.data[0]) || word.data[0] == '-');
            fits = is_number == (h->f[other] == OP_ADD);
            is_lacking |= !is_number;
        }
        if (fits && is_lacking)
            question_offer(question, xformat("\"%s\" is the amount of %s", p.all[i], f.text),
                           xformat("%s.value=%s\n", f.text, p.all[i]));
    }
    return question->others_count > 0;
}

#define PAIR_FIELDS_MAX 3u

/* A cas may have its two values in two fields. Most files have the expected one first. */
static void offer_pairs(struct question *question, const struct history *h, uint32_t op) {
    struct paths p = {};
    uint32_t record = h->origin->ops[op].record;
    const char *value = source_of_argument(h, op);
    if (record_kind(field_at(h, record, value)) == RECORD_SCALAR)
        snprintf(p.all[p.count++], sizeof *p.all, "%.119s", value);
    struct paths all = {};
    paths_collect(&all, h, record, PATHS_UNUSED | PATHS_INSIDE);
    for (uint32_t i = 0; i < all.count && p.count < PATHS_MAX; i++)
        if (record_kind(field_at(h, record, all.all[i])) != RECORD_LIST)
            memcpy(p.all[p.count++], all.all[i], sizeof *p.all);
    rank_values(&p, h, OP_CAS);
    for (uint32_t second = 1; second < p.count && second < PAIR_FIELDS_MAX; second++) {
        for (uint32_t i = 0; i < 2 * second; i++) {
            const char *a = p.all[i / 2], *b = p.all[second];
            bool is_in_order = (field_at(h, record, a).raw.data < field_at(h, record, b).raw.data) == (i % 2 == 0);
            const char *expected = is_in_order ? a : b, *written = is_in_order ? b : a;
            question_offer(question, xformat("a cas expects \"%s\" and writes \"%s\"", expected, written),
                           xformat("%s.value=%s+%s\n", name_in_file(h, op).text, expected, written));
        }
    }
}

/* An object of two fields becomes a pair of pairs, too. */
static bool may_be_object(const struct history *h, struct value pair) {
    const struct value *parts = &h->pool[pair.first];
    return is_pair(parts[0]) && is_pair(parts[1]) && h->pool[parts[0].first].kind == VALUE_STRING;
}

/* Returns how much it matters that the operations of this function lack a value, or DOUBT_NEVER if they do not. */
static enum doubt doubt_of_value(const struct history *h, uint16_t f, const struct usage *u, bool any_value) {
    if (f == OP_CAS && !u->has_pair) return DOUBT_ALWAYS;
    if (needs_argument(h, f) && !u->invoked_with_value) return u->has_argument ? DOUBT_IF_CURED : DOUBT_ALWAYS;
    if (needs_result(h, f))
        return u->first_ok == NONE || u->has_result ? DOUBT_NEVER : u->has_answer ? DOUBT_IF_CURED : DOUBT_IF_REVERSED;
    bool is_unknown = f >= OP_CUSTOM && !is_word_of("acquire release", history_function_name(h, f));
    return is_unknown && !any_value ? DOUBT_IF_REVERSED : DOUBT_NEVER;
}

#define VALUE_QUESTIONS_MAX 3u

/* Many programs leave out a field that is null. So a value is missing only if no operation of its kind has one. */
void ask_for_values(struct inquiry *q) {
    const struct history *h = q->h;
    struct usage usage[OP_CUSTOM + 256];
    bool any_value = false;
    for (size_t f = 0; f < OP_CUSTOM + h->custom_count; f++) usage[f] = (struct usage){NONE, NONE};
    for (uint32_t op = 0; op < h->count; op++) {
        const struct op_origin *o = &h->origin->ops[op];
        struct usage *u = &usage[h->f[op]];
        if (u->first == NONE) u->first = op;
        if (u->first_ok == NONE && h->status[op] == OP_OK) u->first_ok = op;
        u->invoked_with_value |= o->has_argument && !o->got_default_amount;
        u->has_argument |= h->argument[op].kind != VALUE_NIL;
        u->has_pair |= is_pair(h->argument[op]) && !may_be_object(h, h->argument[op]);
        u->may_matter |= h->status[op] != OP_FAIL;
        u->has_answer |= h->status[op] == OP_OK && (o->has_value || o->has_result);
        u->has_result |= h->result[op].kind != VALUE_NIL;
        any_value |= o->has_argument || o->has_value || o->has_result;
    }

    uint32_t asked = 0;
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count && asked < VALUE_QUESTIONS_MAX; f++) {
        const struct usage *u = &usage[f];
        enum doubt doubt = u->may_matter ? doubt_of_value(h, f, u, any_value) : DOUBT_NEVER;
        if (doubt == DOUBT_NEVER || (doubt < DOUBT_ALWAYS && !h->origin->ignores_fields)) continue;
        if (doubt == DOUBT_IF_CURED && q->verdict == VERDICT_VALID && !needs_result(h, f) && f != OP_ADD) continue;
        const struct history *records = inquiry_records(q);
        bool is_result = needs_result(h, f);
        uint32_t op = u->first_ok != NONE ? u->first_ok : u->first;
        if (!records && doubt >= DOUBT_IF_REVERSED) {
            question_ask(
                q, doubt,
                xformat("the %s in line %u has no \"value\"", show_function(h, op).text, h->origin->ops[op].line));
            return;
        }
        if (!records || has_scoped_rule(records, op)) continue;

        const struct op_origin *o = &records->origin->ops[op];
        bool is_object = record_kind(field_at(records, o->record, source_of_argument(records, op))) == RECORD_OBJECT;
        if (f == OP_CAS && is_pair(h->argument[op]) && !is_object) continue;
        struct phrase name = name_in_file(records, op);
        struct question *question =
            question_ask(q, doubt,
                         xformat("the %s in line %u has no %s", name.text, is_result ? o->end_line : o->line,
                                 f == OP_CAS                  ? "\"value\" of the form [expected, new]"
                                 : is_result && u->has_answer ? "\"value\" but null"
                                                              : "\"value\""));
        asked++;
        if (o->got_default_amount && offer_amounts(question, records, op)) question->doubt = DOUBT_IF_REVERSED;
        bool is_evident = !question->others_count && offer_values(question, records, op);
        if (f == OP_CAS) offer_pairs(question, records, op);
        if (doubt < DOUBT_ALWAYS)
            question_confirm(question, show("%s has no other value", name.text).text,
                             show("%s.value=%s\n", name.text,
                                  o->has_value ? field_map_source(&h->origin->fields, RULE_VALUE) : FIELD_NONE)
                                 .text);
        if (is_result && u->has_answer && usage[OP_ADD].first == NONE) question->doubt = DOUBT_NEVER;
        if (is_result && is_evident) question->doubt = DOUBT_ALWAYS;
    }
}

/* A write that never ended, in a file in which values come with the completions. */
void ask_for_unfinished_values(struct inquiry *q) {
    const struct history *h = q->h;
    bool comes_late = false;
    uint32_t blank = NONE;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!needs_argument(h, h->f[op]) || h->status[op] == OP_FAIL) continue;
        const struct op_origin *o = &h->origin->ops[op];
        comes_late |= o->got_argument_late;
        bool is_blank =
            h->argument[op].kind == VALUE_NIL && (h->status[op] != OP_OK || (!o->has_argument && !o->has_value));
        if (is_blank && blank == NONE) blank = op;
    }
    if (blank == NONE || (h->origin->ops[blank].has_argument && !comes_late)) return;
    struct question *question =
        question_ask(q, DOUBT_IF_CURED,
                     xformat("the %s in line %u has no \"value\"; record it in the invocation, or supply it with --map",
                             show_function(h, blank).text, h->origin->ops[blank].line));
    question_offer(question, xstrdup("it wrote what no other operation did"), xstrdup(""));
    question->others[0].forgives_unwritten = true;
}

static bool contains(const struct history *h, struct value whole, const struct map64 *values) {
    if (value_is_scalar(whole)) return map64_get(values, value_hash(whole)) != nullptr;
    for (uint32_t i = 0; i < list_size(whole); i++)
        if (contains(h, h->pool[whole.first + i], values)) return true;
    return false;
}

/* In a register, reads return what was written. If all writes have single values and all reads have those values inside
 * something larger, or the other way round, then the larger one is a wrapper. */
void ask_about_wrappers(struct inquiry *q) {
    const struct history *h = q->h;
    uint32_t first[2][2] = {{NONE, NONE}, {NONE, NONE}}; /* by "is a read" and "is a list" */
    struct map64 scalars = {};
    bool is_register = true;
    for (uint32_t op = h->count; op-- > 0 && is_register;) {
        bool is_read = h->f[op] == OP_READ;
        struct value v = is_read ? h->result[op] : h->argument[op];
        is_register = h->f[op] <= OP_CAS || h->f[op] == OP_DELETE;
        if (v.kind == VALUE_NIL || (!is_read && h->f[op] != OP_WRITE)) continue;
        first[is_read][v.kind == VALUE_LIST] = op;
        if (value_is_scalar(v)) map64_put(&scalars, value_hash(v), nullptr);
    }
    bool in_reads = first[1][1] != NONE, is_wrapped = false;
    uint32_t op = first[in_reads][1];
    if (is_register && op != NONE && first[in_reads][0] == NONE && first[!in_reads][1] == NONE)
        for (uint32_t i = op; i < h->count && !is_wrapped; i++)
            is_wrapped = h->f[i] == h->f[op] && contains(h, in_reads ? h->result[i] : h->argument[i], &scalars);
    map64_free(&scalars);
    const struct history *records = is_wrapped ? inquiry_records(q) : nullptr;
    if (!records || has_scoped_rule(records, op)) return;

    const struct op_origin *o = &records->origin->ops[op];
    struct phrase f = name_in_file(records, op);
    struct paths p = {};
    paths_collect(&p, records, in_reads ? o->end_record : o->record, PATHS_INSIDE | PATHS_SCALAR);
    bool is_certain = q->verdict == VERDICT_INVALID &&
                      (!in_reads || list_size(h->result[op]) == 0 || h->pool[h->result[op].first].kind == VALUE_LIST);
    struct question *question =
        question_ask(q, is_certain ? DOUBT_ALWAYS : DOUBT_IF_CURED,
                     xformat("the %s in line %u has a list or an object where the %s have single values", f.text,
                             in_reads ? o->end_line : o->line, in_reads ? "writes" : "reads"));
    for (uint32_t i = 0; i < p.count; i++)
        question_offer(question, xformat("\"%s\" holds the value of %s", p.all[i], f.text),
                       xformat("%s.value=%s\n%s", f.text, p.all[i],
                               in_reads && o->has_result ? show("%s.result=%s\n", f.text, p.all[i]).text : ""));
}

/* The one value of a whole record may be what the increment returned. */
void ask_about_amounts(struct inquiry *q) {
    const struct history *h = q->h;
    for (uint32_t op = 0; op < h->count && (h->origin->whole_records || h->origin->lacks_starts); op++) {
        if (h->f[op] != OP_ADD || h->argument[op].kind != VALUE_INT || !h->origin->ops[op].has_value) continue;
        const struct history *records =
            h->origin->ops[op].has_result && !field_map_says(&h->origin->fields, RULE_TOTAL, "value")
                ? nullptr
                : inquiry_records(q);
        if (!records || has_scoped_rule(records, op)) return;
        struct phrase f = name_in_file(records, op);
        struct question *question = question_ask(
            q, DOUBT_IF_CURED, xformat("the %s in line %u has only one \"value\"", f.text, h->origin->ops[op].line));
        const char *value = source_of_argument(records, op);
        question_confirm(question, "that is the amount", show("%s.value=%s\n", f.text, value).text);
        question_offer(question, xstrdup("that is the total which it returned"),
                       xformat("%s.total=%s\n%s.value=none\n", f.text, value, f.text));
        return;
    }
}
