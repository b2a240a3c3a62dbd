/* What the service-level checks share: their table, their default limits and their results. */
#include "harness/run/judge/service/internal.h"

#define AVAILABLE_WITHIN_DEFAULT_NS (5 * NS_PER_S)

static const struct {
    service_function *judge;
    enum cause_kind cause;
} kinds[SERVICE_KINDS] = {
#define SERVICE_CHECK(constant, name, cause, ...) {judge_##name, CAUSE_##cause},
#include "base/builtin_checks.def"
};

void times_add(struct times *t, uint64_t time_ns) {
    ARRAY_ROOM(t->ns, t->count, t->capacity);
    size_t at = t->count++;
    for (; at && t->ns[at - 1] > time_ns; at--) t->ns[at] = t->ns[at - 1]; /* at most one step for each client */
    t->ns[at] = time_ns;
}

uint64_t times_next(const struct times *t, uint64_t time_ns) {
    size_t at = first_at_or_after(t->ns, t->count, time_ns);
    return at < t->count ? t->ns[at] : UINT64_MAX;
}

uint64_t times_last(const struct times *t, uint64_t time_ns) {
    size_t after = first_at_or_after(t->ns, t->count, time_ns + 1);
    return after ? t->ns[after - 1] : 0;
}

void service_describe(struct check_result *out, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    free(out->detail);
    out->detail = xvformat(format, arguments);
    va_end(arguments);
}

void service_not_exercised(struct check_result *out, const char *format, ...) {
    if (out->verdict != VERDICT_VALID && out->detail) return;
    va_list arguments;
    va_start(arguments, format);
    free(out->detail);
    out->detail = xvformat(format, arguments);
    va_end(arguments);
    out->verdict = VERDICT_UNKNOWN;
    out->reason = NOTHING_CHECKED;
    out->not_exercised = true;
}

void service_cannot_check(struct check_result *out, const char *why) {
    service_describe(out, "%s", why);
    out->verdict = VERDICT_UNKNOWN;
    out->reason = NOTHING_CHECKED;
}

void service_skip(struct check_result *out, const char *why) {
    struct check_result note = as_weakened(check_note(out->name, "not checked: %s", why));
    check_result_free(out);
    *out = note;
}

void explain_range(const struct facts *f, uint64_t from_ns, uint64_t to_ns, const char *why, struct check_result *out) {
    if (out->verdict != VERDICT_UNKNOWN) return;
    uint64_t late_ns = lateness_between(&f->late, from_ns, to_ns);
    if (late_ns)
        result_caveat(out,
                      "%s for %.1f s, and the limit may be met without those delays; %s, fewer nodes or a lower rate",
                      f->late.cause, ns_to_seconds(late_ns), f->late.cure);
    else if (why)
        result_caveat(out, "%s", why);
    if (late_ns || !out->reason)
        out->reason =
            late_ns ? "harrow, the machine or a setting may be to blame" : "a limit is within the measured range";
}

void report_unknown_nodes(const struct service_check *k, size_t count, struct check_result *out) {
    static const char why[] = "harrow cannot tell which node answered; name it with answered_by(node) in the target "
                              "file, or with \"node\" in the answers of a client program";
    if (count && out->verdict == VERDICT_UNKNOWN) {
        if (k->optional)
            service_skip(out, why);
        else
            service_cannot_check(out, show("not checked: %s", why).text);
    }
    result_left_out(out, count, "requests", "the node that answered is unknown");
}

void service_name_operation(struct check_result *out, uint32_t op) {
    out->ops = xmalloc(sizeof *out->ops);
    out->ops[0] = op;
    out->ops_count = 1;
}

/* The longest wait is at least the highest lower bound, and at most the highest upper bound. These may belong to
 * different waits: with waits of 1 to 5 s and of 2 to 3 s, the longest lasted 2 to 5 s. */
void longest_wait_add(struct longest_wait *l, struct owed_wait w) {
    assert(w.ns.least <= w.ns.greatest);
    if (w.ns.least > l->certain.ns.least) l->certain = w;
    if (w.ns.greatest > l->possible.ns.greatest) l->possible = w;
}

static struct range range_of(const struct longest_wait *l) {
    return (struct range){l->certain.ns.least, l->possible.ns.greatest};
}

struct phrase show_longest_wait(const struct longest_wait *l) {
    return show_time_range(range_of(l));
}

const struct owed_wait *decide_wait(const struct longest_wait *l, uint64_t limit_ns, struct judged evidence,
                                    struct check_result *out) {
    result_decide(out, time_measurement(range_of(l), limit_ns), evidence);
    const struct owed_wait *w = out->verdict == VERDICT_INVALID ? &l->certain : &l->possible;
    if (out->verdict == VERDICT_VALID) return w;
    result_period(out, w->from_ns, w->to_ns);
    out->nodes = w->nodes;
    return w;
}

static struct service_check with_limit(const struct facts *f, const struct subject *subject, struct service_check k) {
    if (k.limit_ns) return k;
    k.limit_ns = k.kind == SERVICE_AVAILABLE ? AVAILABLE_WITHIN_DEFAULT_NS : failover_of(f, subject);
    if (k.kind == SERVICE_MAJORITY_SERVES) k.limit_ns += f->service.retry_ns;
    return k;
}

struct owed_time service_owed_between(const struct facts *f, const struct service_check *k, uint8_t group,
                                      uint64_t from_ns, uint64_t to_ns) {
    struct subject subject = f->application.count ? subject_of(f, k, nullptr) : subject_of_group(f, k, group);
    if (why_unsuited(f, &subject, k)) return (struct owed_time){};
    struct service_check limited = with_limit(f, &subject, *k);
    struct timeline t = timeline_of(f, &subject, limited.limit_ns);
    struct owed owed = owed_of(&t, &limited);
    struct owed_time out = {limited.limit_ns, owed_time_ns(&owed, (struct interval){from_ns, to_ns}),
                            owed_time_ns(&owed, (struct interval){to_ns, to_ns + 1}) > 0};
    free(owed.intervals);
    free(t.periods);
    return out;
}

struct check_result judge_subject(const struct facts *f, const struct service_check *k, const struct subject *subject) {
    struct check_result out = {.name = xstrdup(service_name(k->kind)), .verdict = VERDICT_UNKNOWN};
    const char *unsuited = why_unsuited(f, subject, k);
    if (unsuited) {
        service_skip(&out, unsuited);
        return out;
    }

    struct service_check limited = with_limit(f, subject, *k);
    struct timeline t = timeline_of(f, subject, limited.limit_ns);
    kinds[k->kind].judge(&t, &limited, &out);
    free(t.periods);
    review_failover(f, subject, k, &out);
    if (out.verdict != VERDICT_UNKNOWN) out.reason = nullptr;
    if (out.verdict == VERDICT_INVALID) result_cause(&out, kinds[k->kind].cause, "");
    return out;
}

bool judges_replicas(const struct service_check *k) {
    return service_has(k, TRAIT_OF_LEADERS | TRAIT_OF_INDICES);
}

bool was_led(const struct service_facts *f, uint32_t nodes) {
    for (size_t i = 0; i < f->roles_count; i++)
        if (has_node(nodes, f->roles[i].node) && f->roles[i].role == ROLE_LEADER) return true;
    return false;
}

/* Ranks the result of one service or group. A valid part outranks one that was not exercised, because a scenario
 * usually aims its faults at one part, so that only this one has an election. With needs_each, it is the other way
 * round. */
static int weight(const struct parts *p, const struct check_result *c) {
    if (c->verdict == VERDICT_INVALID) return 5;
    if (c->verdict == VERDICT_UNKNOWN) return !c->not_exercised ? 4 : p->needs_each ? 3 : 1;
    return c->measured.unit ? 2 : 0; /* or else it was skipped */
}

void parts_add(struct parts *p, const char *name, struct check_result result) {
    p->weakened |= result.weakened || result.caveats;
    buffer_printf(&p->details, "%s%s: %s", p->details.size ? "; " : "", name, result.detail);
    if (p->names_failure) {
        char *named = xformat("%s: %s", name, result.detail);
        free(result.detail);
        result.detail = named;
        snprintf(result.part, sizeof result.part, "%s", name);
    }
    bool replaces = !p->decides.name || weight(p, &result) > weight(p, &p->decides);
    notes_extend(replaces ? &result.notes : &p->decides.notes, replaces ? &p->decides.notes : &result.notes);
    check_result_free(replaces ? &p->decides : &result);
    if (replaces) p->decides = result;
}

void parts_skip(struct parts *p, const char *name, const char *why) {
    buffer_printf(&p->details, "%s%s: not checked: %s", p->details.size ? "; " : "", name, why);
    p->weakened = true;
}

struct check_result parts_result(struct parts *p, const struct service_check *k, const char *why_none) {
    struct check_result out = p->decides;
    const char *name = service_name(k->kind);
    if (!out.name) {
        out = as_weakened(check_note(name, "not checked: %s", why_none));
        if (!k->optional) out.verdict = VERDICT_UNKNOWN;
    }
    if (p->details.size && out.verdict != VERDICT_INVALID) {
        service_describe(&out, "%s", (char *)p->details.data);
        free(out.caveats); /* they are no longer the end of the detail */
        out.caveats = nullptr;
    }
    buffer_free(&p->details);
    out.weakened |= p->weakened;
    return out;
}
