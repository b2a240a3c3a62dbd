/* What a file can leave open, and the other readings of each such point. The files open_*.c have the questions about
 * times, values, keys and outcomes, and this one has what they share.
 *
 * A reading need not be likely. One that contradicts the file fails to import, and is passed over. But a field that is
 * merely extra must not take a verdict away, so each function asks for some sign that the field could be what is
 * missing. */
#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

struct question *question_ask(struct inquiry *q, enum doubt doubt, char *text) {
    assert(q->count < QUESTIONS_MAX);
    q->questions[q->count] = (struct question){.text = text, .doubt = doubt};
    return &q->questions[q->count++];
}

void question_offer(struct question *question, char *condition, char *rules) {
    if (question->others_count < READINGS_MAX) {
        question->others[question->others_count++] = (struct reading){condition, rules};
        return;
    }
    free(condition);
    free(rules);
}

void question_confirm(struct question *question, const char *condition, const char *rules) {
    question->first = (struct reading){xstrdup(condition), xstrdup(rules)};
}

bool inquiry_has_rule(const struct inquiry *q, enum field_role role) {
    return field_map_has(&q->h->origin->fields, role);
}

bool inquiry_is_open(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++)
        if (q->questions[i].doubt != DOUBT_NEVER && q->questions[i].others_count) return true;
    return false;
}

bool inquiry_knows_outcome(const struct inquiry *q) {
    const struct origin *o = q->h->origin;
    bool is_named = inquiry_has_rule(q, RULE_OUTCOME) || origin_has_word(o, RULE_FAIL) || origin_has_word(o, RULE_INFO);
    return is_named && q->h->count > REMARK_OPS_MAX;
}

uint32_t sample_size(const struct history *h) {
    return h->count < SAMPLE_OPS ? h->count : SAMPLE_OPS;
}

struct phrase name_in_file(const struct history *h, uint32_t op) {
    struct bytes name = function_in_file(h, op);
    return show("%.*s", (int)(name.size < 40 ? name.size : 40), (const char *)name.data);
}

#define PATTERN_BYTES_MAX 120u /* fits in a rule */

/* A comma would end the word, and a control character cannot be printed. */
struct phrase show_pattern(const char *text) {
    size_t size = strnlen(text, PATTERN_BYTES_MAX);
    while (size && (text[size] & 0xc0) == 0x80) size--; /* a character stays whole */
    struct phrase pattern = show("%.*s%s", (int)size, text, text[size] ? "*" : "");
    for (char *c = pattern.text; *c; c++)
        if (*c == ',' || (uint8_t)*c < ' ' || *c == 0x7f) *c = '*';
    return pattern;
}

uint32_t count_field_values(const struct history *h, const char *path) {
    struct map64 seen = {};
    bool everywhere = true;
    for (uint32_t op = 0; op < sample_size(h) && everywhere; op++) {
        struct record_text field = field_at(h, h->origin->ops[op].record, path);
        everywhere = record_kind(field) == RECORD_SCALAR;
        if (everywhere) map64_put(&seen, hash_bytes(field.raw, 0), nullptr);
    }
    uint32_t count = everywhere ? (uint32_t)seen.count : 0;
    map64_free(&seen);
    return count;
}

void ask_questions(struct inquiry *q) {
    ask_for_starts(q);
    ask_for_order(q);
    ask_for_values(q);
    ask_about_changed_values(q);
    ask_about_cas_answers(q);
    if (q->verdict == VERDICT_VALID) return;

    /* For these, only a reading that makes the history valid means anything. Nearly any field would make a valid
     * history invalid as its key. */
    ask_about_wrappers(q);
    ask_about_amounts(q);
    ask_about_refusals(q);
    ask_for_unfinished_values(q);
    ask_about_durations(q);
    ask_for_keys(q);
    ask_for_outcomes(q);
    ask_about_absent_keys(q); /* last, since it depends on the others */
}
