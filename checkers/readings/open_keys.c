/* The question whether an ignored field, or a part of the values, is the key. */
#include <stdio.h>

#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

/* Returns the path of the only other part of the object or pair that holds this one, or "". */
static struct phrase sibling_of(const struct paths *parts, const char *path) {
    const char *dot = strrchr(path, '.'), *other = nullptr;
    for (uint32_t i = 0; dot && i < parts->count; i++) {
        size_t size = (size_t)(dot - path) + 1;
        if (strncmp(parts->all[i], path, size) != 0 || strchr(parts->all[i] + size, '.') ||
            strcmp(parts->all[i], path) == 0)
            continue;
        if (other) return show("%s", "");
        other = parts->all[i];
    }
    return show("%s", other ? other : "");
}

/* A key is in every invocation, and some operations share one. */
void ask_for_keys(struct inquiry *q) {
    const struct origin *origin = q->h->origin;
    bool has_keys = false, has_lists = false;
    for (uint32_t op = 0; op < q->h->count; op++) {
        has_keys |= q->h->key[op] != NO_STRING || q->h->f[op] == OP_TXN;
        has_lists |= q->h->f[op] != OP_CAS && q->h->argument[op].kind == VALUE_LIST;
    }
    enum doubt doubt = has_keys || origin->known_tool ? DOUBT_NEVER : DOUBT_IF_CURED;
    bool looks_inside = has_lists && !has_keys;
    if (inquiry_has_rule(q, RULE_KEY) || (!origin->ignores_fields && !looks_inside)) return;
    const struct history *h = doubt || q->h->count <= REMARK_OPS_MAX ? inquiry_records(q) : nullptr;
    if (!h) return;

    struct question *question = question_ask(
        q, doubt,
        xformat(has_keys ? "line %u may have a key of two parts" : "line %u has no \"key\"", origin->ops[0].line));
    struct paths p = {}, inside = {};
    question_confirm(question, "all operations are on one object", "key=none\n");
    paths_collect(&p, h, h->origin->ops[0].record, PATHS_UNUSED | PATHS_SCALAR | (looks_inside ? PATHS_INSIDE : 0));
    for (uint32_t op = 0; looks_inside && op < sample_size(h); op++)
        if (h->f[op] != OP_CAS) paths_collect(&inside, h, h->origin->ops[op].record, PATHS_INSIDE);
    for (uint32_t i = 0; i < p.count; i++) {
        uint32_t values = count_field_values(h, p.all[i]);
        if (values < 2 || values == sample_size(h)) continue;
        struct phrase other = sibling_of(&inside, p.all[i]);
        if (*other.text && !inquiry_has_rule(q, RULE_VALUE))
            question_offer(question, xformat("\"%s\" is the key, and \"%s\" the value", p.all[i], other.text),
                           xformat("key=%s\nvalue=%s\n", p.all[i], other.text));
        else
            question_offer(question, xformat("\"%s\" is %s key", p.all[i], has_keys ? "a part of the" : "the"),
                           xformat("key=%s%s\n", p.all[i], has_keys ? "+key" : ""));
    }
}
