/* The check of transactions: its steps, and the verdict.
 *
 * A transaction may end ok with an answer that lacks some of its steps. Their fate is unknown, so the transaction
 * counts as info, and the history cannot be valid. */
#include "checkers/transactions/internal.h"

static bool asks_for_read(const struct history *h, struct value steps) {
    for (uint32_t i = 0; i < list_size(steps); i++)
        if (*step_name(h, h->pool[steps.first + i]) == 'r') return true;
    return false;
}

static bool lacks_steps(const struct history *h, uint32_t op) {
    if (h->f[op] != OP_TXN || h->status[op] != OP_OK || h->argument[op].kind != VALUE_LIST) return false;
    if (h->result[op].kind == VALUE_LIST) return h->result[op].size < h->argument[op].size;
    return asks_for_read(h, h->argument[op]);
}

uint32_t unanswered_find(const struct history *h, struct history *judged) {
    uint32_t first = 0;
    *judged = *h;
    while (first < h->count && !lacks_steps(h, first)) first++;
    if (first == h->count) return NONE;
    *judged = with_own_statuses(h);
    for (uint32_t op = first; op < h->count; op++)
        if (lacks_steps(h, op)) judged->status[op] = OP_INFO;
    return first;
}

void unanswered_report(const struct history *h, struct history *judged, uint32_t op, struct check_result *out) {
    if (op == NONE) return;
    free(judged->status);
    if (out->verdict == VERDICT_INVALID) return;
    result_blame(out, op, "operation %u asked for %u step%s, but its answer has %u", op, h->argument[op].size,
                 plural(h->argument[op].size), list_size(h->result[op]));
}

void check_transactions_answered(const struct history *h, const struct evidence *e, const struct check_options *o,
                                 struct check_result *out) {
    struct history judged;
    uint32_t unanswered = unanswered_find(h, &judged);
    check_with_evidence(&judged, e, o, out);
    unanswered_report(h, &judged, unanswered, out);
}

/* Records pairs of transactions that read and overwrote the same version. */
static void lost_updates(struct tables *t, struct findings *f) {
    struct updater {
        uint32_t txn, micro;
    } *first = memory_nones(&t->memory, t->versions, sizeof *first);
    for (uint32_t txn = 0; txn < t->count && first; txn++) {
        if (t->status[txn] != OP_OK) continue;
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++) {
            const struct micro *m = &t->micros[i];
            if (!m->rmw || m->version == VERSION_NONE) continue;
            if (first[m->version].txn == NONE) {
                first[m->version] = (struct updater){txn, i};
            } else if (first[m->version].txn != txn) {
                findings_note(f, LOST_UPDATE, first[m->version].txn, txn, i, VALUE_OF_NIL);
            }
        }
    }
}

/* Prints the names of the anomalies in a mask. */
static void print_anomalies(uint32_t anomalies, struct buffer *out) {
    for (uint32_t left = anomalies; left; left &= left - 1) {
        if (left != anomalies) buffer_printf(out, ", ");
        anomaly_print((uint32_t)__builtin_ctz(left), out);
    }
}

/* Sets an invalid result. Only the `forbidden` anomalies are its reasons, and `conclusion` follows from them. */
static void refute(const struct tables *t, const struct findings *f, uint32_t forbidden, const char *name,
                   const char *conclusion, struct check_result *out) {
    struct buffer line = {};
    print_anomalies(forbidden, &line);
    buffer_printf(&line, ": %s", conclusion);
    if (f->seen & ~forbidden) buffer_printf(&line, "; also found, but not a reason against %s: ", name);
    print_anomalies(f->seen & ~forbidden, &line);
    result_set(out, VERDICT_INVALID, "%s", buffer_text(&line));
    anomaly_name_worst(forbidden, out);
    findings_explain(t, f, forbidden, out);
    buffer_free(&line);
}

void tables_unknown(const struct tables *t, struct check_result *out) {
    if (t->unfit)
        result_blame(out, t->unfit_op, "operation %u %s", t->unfit_op, t->unfit);
    else
        result_set_budget_spent(t->budget, out);
}

static void set_invalid(const struct tables *t, const struct findings *f, uint32_t model, uint32_t ruled_out,
                        struct check_result *out) {
    struct buffer bounds = {};
    for (uint32_t a = 0; a < ANOMALIES_END; a++)
        if ((f->seen >> a & 1) && (consistency_ruled_out(1u << a, t->workload) >> model & 1))
            out->violations |= 1u << a;
    consistency_bounds(consistency_ruled_out(out->violations, t->workload), ruled_out, &bounds);
    refute(t, f, out->violations, consistency_name(model), buffer_text(&bounds), out);
    buffer_free(&bounds);
}

/* Every order was tried, so no single cycle is to blame: it takes all transactions. */
static void set_no_order(const struct tables *t, const char *name, struct check_result *out) {
    uint32_t *ops = xmalloc(((size_t)t->count + 1) * sizeof *ops), count = 0;
    struct buffer text = {};
    for (uint32_t txn = 0; txn < t->count; txn++)
        if (t->happened[txn]) ops[count++] = txn;
    result_mark_table(out, &text);
    buffer_printf(&text, "No order of the %u transactions explains all their reads:\n", count);
    check_print_ops(t->h, ops, count, &text);
    result_set(out, VERDICT_INVALID,
               "not %s: no order of the transactions explains all their reads (all orders were tried)", name);
    result_cause(out, CAUSE_NO_SERIAL_ORDER, "");
    result_ops(out, ops, count);
    result_explain(out, &text);
    free(ops);
}

static void set_valid(const struct tables *t, const struct findings *f, const char *name, uint32_t ruled_out,
                      struct check_result *out) {
    struct buffer more = {};
    uint32_t happened = 0;
    for (uint32_t txn = 0; txn < t->count; txn++) happened += t->happened[txn];
    if (ruled_out) {
        buffer_printf(&more, "; but ");
        print_anomalies(f->seen, &more);
        buffer_printf(&more, ": ");
        consistency_bounds(ruled_out, ruled_out, &more);
    }
    result_set_valid(out, all_successes(t->h), "%s: %u transaction%s, %u key%s%s", name, happened, plural(happened),
                     t->keys, plural(t->keys), buffer_text(&more));
    buffer_free(&more);
}

/* Nothing that the model forbids was found. Does the model hold? (Two reads of a list that contradict each other leave
 * no order of its versions, but read uncommitted, which alone allows them, does not ask for one.) */
static enum decision certify(struct tables *t, const struct graph *g, struct findings *f, uint32_t model,
                             bool guessed) {
    bool lists = t->workload == TRANSACTIONS_LIST_APPEND, cycles = f->seen >> CYCLES_FIRST != 0;
    enum order order = consistency_order(model);
    if (consistency_needs_serial(model)) return lists ? DECIDED_VALID : certify_serial(t, g, order, f);
    if (!consistency_needs_snapshots(model) || (lists && (!guessed || !cycles))) return DECIDED_VALID;
    return lists ? order_unread_appends(g, order) : certify_snapshots(t, g, order);
}

static void conclude(struct tables *t, const struct graph *g, struct findings *f, const char *name, bool guessed,
                     struct check_result *out) {
    uint32_t model = consistency_find(name);
    uint32_t ruled_out = consistency_ruled_out(f->seen, t->workload);
    if (ruled_out >> model & 1) {
        set_invalid(t, f, model, ruled_out, out);
        return;
    }
    enum decision d = t->budget->state == BUDGET_LEFT ? certify(t, g, f, model, guessed) : UNDECIDED;
    if (d == DECIDED_INVALID && f->seen) ruled_out = consistency_ruled_out(f->seen, t->workload);
    if (d == DECIDED_INVALID && ruled_out >> model & 1) {
        set_invalid(t, f, model, ruled_out, out);
    } else if (t->budget->state != BUDGET_LEFT) {
        tables_unknown(t, out);
    } else if (d == DECIDED_VALID) {
        set_valid(t, f, name, ruled_out, out);
        if (!(consistency_ruled_out(1u << G0, t->workload) >> model & 1))
            result_note(out, NOTE_WEAKER_CHECK,
                        "registers cannot show G0, so harrow checked only that each value read was written");
    } else if (d == DECIDED_INVALID) {
        set_no_order(t, name, out);
    } else {
        result_set(
            out, VERDICT_UNKNOWN,
            "no violation of %s was found, but neither was an order of the versions that proves the history valid",
            name);
    }
}

void findings_refute(const struct tables *t, const struct findings *f, uint32_t forbidden, const char *name,
                     struct check_result *out) {
    refute(t, f, forbidden, name, show("not %s", name).text, out);
    out->violations = forbidden;
}

static void conclude_other(struct tables *t, const struct graph *g, struct findings *f, const struct other_model *m,
                           bool guessed, struct check_result *out) {
    if (f->seen & m->forbidden) {
        findings_refute(t, f, f->seen & m->forbidden, m->name, out);
    } else if (t->budget->state == BUDGET_LEFT && m->atomicity && fractured_read_find(t, m->atomicity, out)) {
        result_set(out, VERDICT_INVALID, "fractured-read: not %s", m->name);
    } else if (t->budget->state != BUDGET_LEFT) {
        tables_unknown(t, out);
    } else if (!m->stronger) {
        set_valid(t, f, m->name, consistency_ruled_out(f->seen, t->workload), out);
    } else {
        struct check_result proof = {};
        conclude(t, g, f, m->stronger, guessed, &proof);
        if (proof.verdict == VERDICT_VALID) {
            result_set_valid(out, all_successes(t->h), "%s follows from %s", m->name, proof.detail);
        } else {
            result_set(out, VERDICT_UNKNOWN,
                       "no violation of %s was found, but harrow can prove it only through %s (%s)", m->name,
                       m->stronger, proof.detail);
        }
        check_result_free(&proof);
    }
}

/* By the graph of dependencies. */
static void judge_by_graph(struct tables *t, struct findings *f, const char *name, bool guessed, bool done,
                           struct pairs *updates, struct check_result *out) {
    const struct other_model *other = other_model_find(name);
    uint32_t model = consistency_find(!other ? name : other->stronger ? other->stronger : "read-committed");
    bool snapshots = consistency_needs_serial(model) || consistency_needs_snapshots(model);
    enum order order = consistency_order(model);
    struct graph g = {};
    if (done && t->workload == TRANSACTIONS_RW_REGISTER) done = rw_register_order(t, order, snapshots, updates);
    pairs_free(updates);
    if (done && graph_make(&g, t)) {
        cycles_find(&g, order, f);
        if (f->seen) lost_updates(t, f);
    }
    if (other)
        conclude_other(t, &g, f, other, guessed, out);
    else
        conclude(t, &g, f, name, guessed, out);
    memory_free(&g.memory);
}

static void judge_causal(const struct tables *t, const struct findings *f, const char *name, struct check_result *out) {
    if (f->seen) {
        findings_refute(t, f, f->seen, name, out);
    } else if (t->budget->state != BUDGET_LEFT) {
        tables_unknown(t, out);
    } else {
        causal_judge(t, (enum causal_kind)causal_find(name), out);
    }
}

static void judge_tables(struct tables *t, const char *name, struct check_result *out) {
    bool lists = t->workload == TRANSACTIONS_LIST_APPEND, guessed = true;
    struct findings f = {};
    struct pairs updates = {.budget = t->budget};
    bool done = lists ? list_append_order(t, &f, &guessed) : rw_register_reads(t, &f, &updates);
    if (done && !f.seen && witness_find(t, ORDER_REALTIME) == DECIDED_VALID) {
        set_valid(t, &f, name, 0, out);
    } else if (causal_find(name) != CAUSAL_KINDS) {
        judge_causal(t, &f, name, out);
    } else {
        judge_by_graph(t, &f, name, guessed, done, &updates, out);
    }
    pairs_free(&updates);
    findings_free(&f);
}

struct question {
    enum transactions_workload workload;
    const char *consistency;
    bool search; /* values may repeat, and the model is sequential */
};

static const char values_repeat[] = "a value is written to a key twice";

static void judge_transactions(const void *what, const struct history *h, const struct check_options *o,
                               struct check_result *out) {
    const struct question *question = what;
    const char *name = consistency_canonical(question->consistency);
    bool lists = question->workload == TRANSACTIONS_LIST_APPEND;
    result_start(out, lists ? "list-append" : "rw-register");
    out->consistency = name;
    if (!name) {
        result_set(out, VERDICT_UNKNOWN, "there is no consistency model \"%s\"", question->consistency);
        return;
    }
    if (lists && causal_find(name) != CAUSAL_KINDS) {
        result_set(out, VERDICT_UNKNOWN, "%s can be checked only for registers, not for lists", name);
        return;
    }
    if (!history_trusted(h, out)) return;
    struct budget budget = budget_of(o);
    struct tables t;
    if (!tables_read(&t, h, question->workload, !question->search, &budget)) {
        tables_unknown(&t, out);
        if (t.repeats && !lists) out->reason = values_repeat;
    } else if (history_has_success(h, out)) {
        if (question->search)
            sequential_judge(&t, out);
        else
            judge_tables(&t, name, out);
    }
    tables_free(&t);
}

void check_plain_registers(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_model(has_function(h, OP_DELETE) ? "kv" : "cas-register", h, o, out);
}

void check_transactions(const struct history *h, enum transactions_workload workload, const char *consistency,
                        const struct check_options *o, struct check_result *out) {
    struct question question = {workload, consistency ? consistency : "strict-serializable"};
    const struct evidence e = {.check = judge_transactions, .what = &question, .words = KEEP_DETAIL};
    check_transactions_answered(h, &e, o, out);
    if (out->verdict != VERDICT_VALID && out->reason != values_repeat) return;
    uint32_t model = consistency_find(consistency_canonical(question.consistency));
    bool is_linearizable = model == consistency_find("strict-serializable") && !has_function(h, OP_TXN);
    if (out->verdict == VERDICT_VALID) result_review_refusals(h, !is_linearizable, o, out);
    if (out->reason != values_repeat) return;
    if (model == consistency_find("sequential")) {
        question.search = true;
        check_result_free(out);
        check_transactions_answered(h, &e, o, out);
        if (out->verdict == VERDICT_VALID) result_review_refusals(h, true, o, out);
    } else if (is_linearizable) {
        check_result_free(out);
        check_plain_registers(h, o, out);
    } else {
        result_caveat(out, "with repeated values, use --consistency sequential or %s",
                      has_function(h, OP_TXN) ? "--model multi-register" : "strict-serializable");
    }
}

static uint32_t model_of_result(const struct check_result *r) {
    const char *name = consistency_canonical(r->consistency ? r->consistency : "strict-serializable");
    return name ? consistency_find(name) : NONE;
}

/* Elements are unique, so a later transaction can explain only an element that nobody has appended yet. A model with
 * real-time order forbids even that. But read uncommitted allows a later read that contradicts the order of a list,
 * and harrow then no longer finds the violations that rest on that order. */
bool list_append_violation_lasts(const struct check_result *invalid) {
    uint32_t model = model_of_result(invalid);
    if (model != NONE && !(consistency_ruled_out(1u << INCOMPATIBLE_ORDER, TRANSACTIONS_LIST_APPEND) >> model & 1))
        return false;
    return !(invalid->violations >> GARBAGE_READ & 1) || (model != NONE && consistency_order(model) == ORDER_REALTIME);
}

/* In the sequential model, values may repeat. So a later write or delete may explain any read. */
bool rw_register_violation_lasts(const struct check_result *invalid) {
    return model_of_result(invalid) != consistency_find("sequential") && list_append_violation_lasts(invalid);
}
