/* Reports the rules of --field whose word the file does not have. Such a rule is often misspelt, and its user would
 * believe that it had settled something. */
#include "history/formats/import_internal.h"

static bool any_is_word(const struct history *h, const struct value *values, uint32_t count,
                        const struct field_rule *rule) {
    for (uint32_t i = 0; i < count; i++)
        if (value_is_word_of(h, values[i], rule)) return true;
    return false;
}

/* absent=-1 may also mean a value. Any operation counts, since it may yet be renamed to a read. absent=null only says
 * that the file has no word of its own. */
static bool matches_value(const struct history *h, const struct field_rule *rule) {
    if (rule->role != RULE_ABSENT || *rule->operation) return false;
    return strcasecmp(rule->source, "null") == 0 || any_is_word(h, h->result, h->count, rule) ||
           any_is_word(h, h->argument, h->count, rule) || any_is_word(h, h->pool, h->pool_count, rule);
}

void report_unmatched_words(struct history *h) {
    struct origin *o = h->origin;
    for (uint32_t i = 0; i < o->fields.count; i++) {
        const struct field_rule *rule = &o->fields.rules[i];
        if (rule->role < RULE_INVOKE || o->word_matched[i] || (o->word_matched[i] = matches_value(h, rule))) continue;
        history_caveat(h, "--field %s%s%s=%s matches nothing", rule->operation, *rule->operation ? "." : "",
                       field_role_names[rule->role], rule->source);
        if (!strchr(rule->source, '*')) history_caveat(h, "without a *, a rule must match the whole text");
    }
}

bool origin_has_word(const struct origin *o, enum field_role meaning) {
    for (uint32_t i = 0; i < o->fields.count; i++)
        if (o->fields.rules[i].role == meaning && o->word_matched[i]) return true;
    return false;
}
