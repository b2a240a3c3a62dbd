/* The frame of the checks of patterns: that of each key by itself, with an account of what was judged. */
#include "checkers/transactions/patterns_internal.h"

#include <inttypes.h>

struct buffer *pattern_wrong(struct pattern *p, const uint32_t *ops, uint32_t count) {
    struct finding *f = &p->k.finding;
    for (uint32_t i = 0; i < count; i++) finding_op(f, ops[i]);
    if (p->key != NO_STRING) buffer_printf(&f->line, "%s: ", show_key(p->k.h, p->key).text);
    return &f->line;
}

void pattern_unfit(struct pattern *p, uint32_t op, const char *does) {
    if (p->k.unknown.size) return;
    p->unfit_op = op;
    buffer_printf(&p->k.unknown, "operation %u %s", op, does);
}

static void judge_key(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct pattern *p = (struct pattern *)k;
    p->key = k->h->key[ops[0]];
    p->kind->judge(p, ops, count);
}

static void conclude(struct pattern *p, const struct check_options *o, struct check_result *out) {
    result_judged(out, p->judged, p->kind->evidence);
    result_left_out_quietly(out, p->unread_count, "adds", NEVER_READ);
    result_set_read(out, o, &p->unread, "%s: %" PRIu64 " %s%s", p->kind->holds, p->judged, p->kind->unit,
                    plural(p->judged));
}

static void judge_history(const void *what, const struct history *h, const struct check_options *o,
                          struct check_result *out) {
    struct pattern p = {.kind = what, .unfit_op = NONE};
    if (!key_check_start(&p.k, p.kind->name, p.kind->functions, h, o, out)) return;
    if (key_check_all(&p.k, judge_key, out))
        conclude(&p, o, out);
    else if (out->verdict == VERDICT_UNKNOWN && p.k.budget.state == BUDGET_LEFT && p.unfit_op != NONE)
        result_ops(out, &p.unfit_op, 1);
    buffer_free(&p.unread);
}

void pattern_check(const struct pattern_kind *kind, const struct history *h, const struct check_options *o,
                   struct check_result *out) {
    const struct evidence e = {.check = judge_history, .what = kind, .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}
