/* The text of the step `rules` of harrow target check. */
#include "harness/cli/target/rule_advice.h"

#include "base/cluster/members.h"

#define DURABLE_FIELDS (STATE_BIT(DURABLE_TERM) | STATE_BIT(DURABLE_VOTE) | STATE_BIT(DURABLE_LAST))
#define DURABLE_RULES (1u << RULE_MONOTONIC_TERM | 1u << RULE_ONE_VOTE | 1u << RULE_COMMITTED_SURVIVE)
#define FIELD_RULES (~(1u << RULE_QUORUM_READ)) /* those that depend on what the nodes report */

uint32_t rules_active(uint32_t named, uint32_t given) {
    uint32_t active = 0;
    EACH_PLACE(rule, named & FIELD_RULES)
        if (!log_rule_lacks(rule, given)) active |= 1u << rule;
    return active;
}

static void append_rules(struct buffer *out, uint32_t rules) {
    EACH_PLACE(rule, rules) buffer_printf(out, "%s%s", log_rules[rule].name, rules >> rule > 1 ? ", " : "");
}

/* Lists the missing fields, the fewest first, each with the rules that it would add to those before it. */
static void append_next_fields(struct buffer *out, uint32_t named, uint32_t given) {
    for (uint32_t left; (left = named & FIELD_RULES & ~rules_active(named, given));) {
        uint32_t fewest = UINT32_MAX;
        EACH_PLACE(rule, left)
            if (mask_count(log_rule_lacks(rule, given)) < mask_count(fewest)) fewest = log_rule_lacks(rule, given);
        buffer_printf(out, "\nreport");
        EACH_PLACE(field, fewest)
            buffer_printf(out, " `%s`%s", state_field_names[field], fewest >> field > 1 ? " and" : "");
        buffer_printf(out, " to add ");
        given |= fewest;
        append_rules(out, rules_active(left, given));
    }
}

char *rule_advice(uint32_t named, uint32_t given) {
    struct buffer out = {};
    uint32_t active = rules_active(named, given), unnamed = rules_active(log_rules_named("raft") & ~named, given);
    buffer_printf(&out, active  ? "harrow checks "
                        : named ? "the nodes report too little for any rule"
                                : "the file names no rules of a replicated log (docs/reference/log-rules.md)");
    append_rules(&out, active);
    append_next_fields(&out, named, given);
    if (active & DURABLE_RULES && named & ~EXACT_TERMS_RULES && !(given & DURABLE_FIELDS))
        buffer_printf(&out, "\nreport `durable` to check what a node remembers after a restart");
    if (unnamed && !(named & ~EXACT_TERMS_RULES)) {
        buffer_printf(&out, "\nfor Raft, write rules = \"raft\" to add ");
        append_rules(&out, unnamed);
    }
    return (char *)out.data;
}
