/* Questions about operations that end ok, but may have had no effect. */
#include <stdio.h>

#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

#define OUTCOME_WORDS_MAX 4u

/* What a field says in the completions that are ok. */
struct outcomes {
    struct bytes words[OUTCOME_WORDS_MAX + 1];
    uint32_t words_count; /* more than OUTCOME_WORDS_MAX: too many for an outcome */
    uint32_t first;       /* the first operation that has the field */
    bool is_boolean, only_in_cas;
};

static struct outcomes outcomes_of(struct inquiry *q, const struct history *h, const char *path, bool of_cas) {
    struct outcomes o = {.first = NONE, .only_in_cas = true};
    for (uint32_t op = 0; op < h->count && o.words_count <= OUTCOME_WORDS_MAX && !budget_spent(&q->budget); op++) {
        if (h->status[op] != OP_OK || (of_cas && h->f[op] != OP_CAS)) continue;
        struct record_text field = field_at(h, h->origin->ops[op].end_record, path);
        struct bytes word = record_word(field);
        if (record_kind(field) != RECORD_SCALAR || !word.size) continue;
        uint32_t i = 0;
        while (i < o.words_count && !bytes_equal(o.words[i], word)) i++;
        if (i == o.words_count) o.words[o.words_count++] = word;
        if (o.first == NONE) o.first = op;
        o.is_boolean |= field_name_is(word, "true") || field_name_is(word, "false");
        o.only_in_cas &= h->f[op] == OP_CAS;
    }
    return o;
}

static bool can_be_refused(uint16_t f) {
    return f == OP_CAS || f >= OP_CUSTOM;
}

/* Whether the file already shows how such an operation looks when it has no effect. For one that the system can refuse,
 * a failure with another error, such as a lost connection, does not show that. */
static bool records_failures(const struct history *h, uint16_t f) {
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_FAIL) continue;
        if (!can_be_refused(f) || (h->f[op] == f && (h->error[op] == NO_STRING || h->error_kind[op] != ERROR_OTHER)))
            return true;
    }
    return false;
}

static void offer_words(struct question *question, const struct history *h, const char *path,
                        const struct outcomes *o) {
    struct phrase f = name_in_file(h, o->first);
    for (uint32_t i = 0; i < o->words_count; i++) {
        struct phrase word = show("%.*s", (int)o->words[i].size, (const char *)o->words[i].data);
        if (o->words[i].size > 100 || strpbrk(word.text, ",\n") || is_word_of("true ok OK", word.text)) continue;
        if (o->words_count == 1 && strcmp(word.text, "1") == 0) continue;
        question_offer(question, xformat("a %s did not swap when its \"%s\" is %s", f.text, path, word.text),
                       xformat("%s.outcome=%s\noutcome.fail=%s\n", f.text, path, word.text));
    }
}

/* A cas that ends ok may have answered 0, a word such as "conflict", or the value that it found. */
void ask_about_cas_answers(struct inquiry *q) {
    uint32_t first = NONE, zeros = 0, ones = 0, others = 0;
    for (uint32_t op = q->h->count; op-- > 0;) {
        struct value v = q->h->result[op];
        if (q->h->f[op] != OP_CAS || q->h->status[op] != OP_OK || v.kind == VALUE_NIL) continue;
        if (history_value_is(q->h, v, "true") || history_value_equal(q->h, v, q->h->argument[op])) continue;
        first = op;
        *(v.kind != VALUE_INT || (uint64_t)v.integer > 1 ? &others : v.integer ? &ones : &zeros) += 1;
    }
    bool is_flag = zeros && !others;
    if (first == NONE || field_map_says(&q->h->origin->fields, RULE_OUTCOME, FIELD_NONE) ||
        inquiry_has_rule(q, RULE_FOUND) || records_failures(q->h, OP_CAS))
        return;
    const struct history *h = is_flag || q->verdict != VERDICT_VALID ? inquiry_records(q) : nullptr;
    if (!h || h->origin->ops[first].end_record == NO_STRING) return;

    const struct op_origin *o = &h->origin->ops[first];
    if (field_map_says(&h->origin->fields, RULE_OUTCOME, source_of_result(h, first))) return;
    struct question *question = question_ask(q, is_flag ? DOUBT_IF_REVERSED : DOUBT_IF_CURED,
                                             xformat("the cas in line %u ends ok with the answer %.100s", o->end_line,
                                                     show_value(h, h->result[first]).text));
    question_confirm(question, "each cas that ends ok has swapped", "outcome=none\n");
    struct paths p = {.count = 1};
    snprintf(p.all[0], sizeof *p.all, "%.119s", source_of_result(h, first));
    if (h->result[first].kind == VALUE_LIST) paths_collect(&p, h, o->end_record, PATHS_INSIDE | PATHS_SCALAR);
    for (uint32_t i = 0; i < p.count; i++) {
        struct outcomes words = outcomes_of(q, h, p.all[i], true);
        if (words.first == NONE || (i > 0 && strncmp(p.all[i], p.all[0], strlen(p.all[0])) != 0)) continue;
        if (words.words_count <= OUTCOME_WORDS_MAX && (q->verdict != VERDICT_VALID || ones))
            offer_words(question, h, p.all[i], &words);
        if (q->verdict != VERDICT_VALID && !words.is_boolean)
            question_offer(question, xformat("\"%s\" is the value that the cas found", p.all[i]),
                           xformat("%s.found=%s\n", name_in_file(h, first).text, p.all[i]));
    }
}

/* A failed cas with a result counts as a read of it. But if all have the same one, it may just say that they failed. */
void ask_about_refusals(struct inquiry *q) {
    const struct history *h = q->h;
    uint32_t first = NONE;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] != OP_CAS || h->status[op] != OP_FAIL || h->result[op].kind == VALUE_NIL) continue;
        if (first == NONE) first = op;
        if (!history_value_equal(h, h->result[op], h->result[first])) return;
    }
    if (first == NONE || h->origin->known_tool || inquiry_has_rule(q, RULE_FOUND) || !(h = inquiry_records(q))) return;
    struct phrase f = name_in_file(h, first);
    struct question *question =
        question_ask(q, DOUBT_IF_CURED,
                     xformat("the failed cas in line %u has the result %.100s", h->origin->ops[first].end_line,
                             show_value(h, h->result[first]).text));
    question_confirm(question, "that is the value which it found",
                     show("%s.found=%s\n", f.text, source_of_result(h, first)).text);
    question_offer(question, xstrdup("that is not the value which it found"), xformat("%s.result=none\n", f.text));
}

/* How a field is spread over the operations that end ok. A read that returned a value has succeeded, whatever else it
 * says, so only the others can be suspects. */
struct flags {
    uint32_t all, trues, falses, successes, empties; /* empty: absent, null, "" or false */
    struct bytes success;                            /* a word such as "OK" that it has; data is NULL if none */
    uint32_t first_false, first_other; /* suspects with false, and with any word but that; NONE if there is none */
    bool in_changes, has_numbers;
};

static struct flags flags_of(struct inquiry *q, const struct history *h, const char *path) {
    struct flags s = {.first_false = NONE, .first_other = NONE};
    for (uint32_t op = 0; op < h->count && !budget_spent(&q->budget); op++) {
        if (h->status[op] != OP_OK) continue;
        struct record_text field = field_at(h, h->origin->ops[op].end_record, path);
        struct bytes word = record_word(field);
        bool is_false = field_name_is(word, "false"), is_absent = record_kind(field) == RECORD_NULL || !word.size;
        bool is_success = field_name_is(word, "ok") || field_name_is(word, "success") || field_name_is(word, "200");
        bool is_suspect = h->f[op] != OP_READ || h->result[op].kind == VALUE_NIL;
        s.all++;
        s.trues += field_name_is(word, "true");
        s.falses += is_false;
        s.empties += is_false || is_absent;
        s.in_changes |= !is_absent && h->f[op] != OP_READ;
        s.has_numbers |= !is_absent && word.data[0] >= '0' && word.data[0] <= '9';
        s.successes += is_success;
        if (is_success) s.success = word;
        uint32_t *first = is_false ? &s.first_false : &s.first_other;
        if (is_suspect && !is_absent && !is_success && (*first == NONE || h->f[*first] == OP_READ)) *first = op;
    }
    return s;
}

#define OUTCOME_QUESTIONS_MAX 4u

struct suspects {
    struct question *last;
    const char *path; /* of the last question; each field has its own, since several may apply at once */
    uint32_t count;
};

/* Returns the question whether this field shows that the operation had no effect. */
static struct question *outcome_question(struct inquiry *q, struct suspects *all, uint32_t op, const char *path,
                                         bool may_doubt) {
    if (all->last && (all->path == path || all->count == OUTCOME_QUESTIONS_MAX)) return all->last;
    bool doubts = may_doubt && !q->h->origin->known_tool && !records_failures(q->h, q->h->f[op]);
    all->last = question_ask(q, doubts ? DOUBT_IF_CURED : DOUBT_NEVER,
                             xformat("line %u ends ok, but also has \"%s\"", q->h->origin->ops[op].end_line, path));
    all->path = path;
    all->count++;
    question_confirm(all->last, "each operation that ends ok took effect", "outcome=none\n");
    return all->last;
}

/* A field may be the outcome if it is mostly true and sometimes false, if it mostly says "OK" and sometimes something
 * else, if it is mostly empty, or if only a cas has it. `scope` is "", or the name of an operation and a dot. */
static void offer_outcome(struct inquiry *q, struct suspects *all, const struct history *h, const char *scope,
                          const char *path) {
    struct flags s = flags_of(q, h, path);
    uint32_t op = s.first_false;
    if (op != NONE && (s.trues >= s.falses || can_be_refused(h->f[op]) || *scope))
        question_offer(outcome_question(q, all, op, path, s.in_changes),
                       xformat("an operation had no effect when its \"%s\" is false", path),
                       xformat("%soutcome=%s\n", scope, path));

    op = s.first_other;
    if (op == NONE || *scope) return;
    struct outcomes o = outcomes_of(q, h, path, false);
    bool is_error = strcmp(path, field_map_source(&h->origin->fields, RULE_ERROR)) == 0;
    if (2 * s.successes >= s.all - s.empties && s.successes) {
        struct phrase word = show("%.*s", (int)s.success.size, (const char *)s.success.data);
        question_offer(outcome_question(q, all, op, path, true),
                       xformat("an operation may have failed unless its \"%s\" is %s", path, word.text),
                       xformat("outcome=%s\noutcome.ok=%s\noutcome.info=*\n", path, word.text));
    } else if (o.first != NONE && o.only_in_cas && !s.falses && !s.trues) {
        struct question *question = outcome_question(q, all, op, path, true);
        if (o.words_count <= OUTCOME_WORDS_MAX) offer_words(question, h, path, &o);
        question_offer(question, xformat("\"%s\" is the value that the cas found", path),
                       xformat("%s.found=%s\n", name_in_file(h, op).text, path));
    } else if (is_error || (2 * s.empties > s.all && !s.has_numbers && !(o.only_in_cas && s.falses))) {
        /* That is as likely "retried" as "timed_out", so a file whose own type says ok is believed. */
        question_offer(outcome_question(q, all, op, path, is_error || inquiry_has_rule(q, RULE_OK)),
                       xformat("an operation may have failed when its \"%s\" is set", path),
                       xformat("outcome=%s\noutcome.ok=false\noutcome.info=true,*\n", path));
    }
}

void ask_for_outcomes(struct inquiry *q) {
    bool has_errors = false;
    uint32_t declined = NONE; /* a change other than a cas that answered false */
    for (uint32_t op = 0; op < q->h->count; op++) {
        if (q->h->status[op] != OP_OK) continue;
        has_errors |= *history_text(q->h, q->h->error[op]) != 0;
        bool is_plain_change = !operation_answers(q->h->f[op]) && q->h->f[op] != OP_CAS;
        if (is_plain_change && declined == NONE && history_value_is(q->h, q->h->result[op], "false")) declined = op;
    }
    if (field_map_says(&q->h->origin->fields, RULE_OUTCOME, FIELD_NONE) || inquiry_knows_outcome(q)) return;
    const char *error = field_map_source(&q->h->origin->fields, RULE_ERROR);
    has_errors &= !field_map_says(&q->h->origin->fields, RULE_OUTCOME, error);
    if (!q->h->origin->ignores_fields && !has_errors && declined == NONE) return;
    bool may_doubt = false, seen[OP_CUSTOM + 256] = {false};
    for (uint32_t op = 0; op < q->h->count && !q->h->origin->known_tool && !may_doubt; op++) {
        may_doubt = !seen[q->h->f[op]] && !records_failures(q->h, q->h->f[op]);
        seen[q->h->f[op]] = true;
    }
    const struct history *h = may_doubt || q->h->count <= REMARK_OPS_MAX ? inquiry_records(q) : nullptr;
    if (!h) return;

    struct suspects all = {};
    struct paths p = {};
    if (declined != NONE)
        offer_outcome(q, &all, h, show("%s.", name_in_file(h, declined).text).text, source_of_result(h, declined));
    if (has_errors) snprintf(p.all[p.count++], sizeof *p.all, "%.119s", error);
    for (uint32_t op = 0; op < h->count && !budget_spent(&q->budget); op++)
        if (h->status[op] == OP_OK) paths_collect(&p, h, h->origin->ops[op].end_record, PATHS_UNUSED | PATHS_SCALAR);
    for (uint32_t i = 0; i < p.count; i++) offer_outcome(q, &all, h, "", p.all[i]);
}
