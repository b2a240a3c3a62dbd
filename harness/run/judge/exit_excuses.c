/* Decides what excuses an exit or a reported failure. docs/internals/check-definitions.md defines the terms. */
#include "harness/run/judge/facts.h"
#include "harness/run/judge/slight.h"

#define NOTICE_NS (5 * NS_PER_S) /* a node may take this long to notice a fault that has ended, and to shut down */

bool node_may_exit(const struct facts *f, uint32_t node) {
    const struct service *s = service_of_node(&f->application, node);
    return s ? s->may_exit : f->exits.may_exit;
}

bool was_delivered(const struct facts *f, enum delivery_kind kind, uint8_t node, uint64_t after_ns) {
    for (size_t i = 0; i < f->exits.deliveries_count; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (d->kind == kind && d->node == node && d->last_ns > after_ns) return true;
    }
    return false;
}

static bool lost_power(const struct facts *f, uint8_t node, uint64_t from_ns, uint64_t to_ns) {
    for (size_t i = 0; i < f->exits.deliveries_count; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (d->kind == DELIVERY_POWER_LOSS && d->node == node && from_ns <= d->first_ns && d->first_ns <= to_ns)
            return true;
    }
    return false;
}

struct incident { /* an exit or a failure */
    uint64_t time_ns;
    uint8_t node;
    enum failure_subject subject;
    struct node_phase phase;
};

static bool is_cause(const struct facts *f, const struct delivery *d, struct incident x) {
    if (d->first_ns > x.time_ns || (d->node != x.node && d->kind != DELIVERY_WRONG_CLOCK)) return false;
    uint64_t end_ns = f->history->faults[d->fault].end_ns;
    uint64_t after_ns = NOTICE_NS + (d->kind == DELIVERY_STALL ? d->amount_ns : 0);
    bool recent = x.time_ns <= end_ns || x.time_ns - end_ns <= after_ns, any = x.subject == SUBJECT_OTHER;
    switch ((enum delivery_kind)d->kind) {
    case DELIVERY_WRITE_ERROR:
    case DELIVERY_READ_ERROR: return recent || x.phase.starting;
    case DELIVERY_BAD_DATA: return true;
    case DELIVERY_FALSE_SYNC: return lost_power(f, x.node, d->first_ns, x.time_ns);
    case DELIVERY_STALL: return any && recent && d->amount_ns > SLIGHT_STALL_NS;
    case DELIVERY_WRONG_CLOCK: return any && recent && d->amount_ns > SLIGHT_SKEW_NS;
    case DELIVERY_KILL:
    case DELIVERY_POWER_LOSS: return any && x.phase.starting;
    default: return false;
    }
}

/* Returns the name of the fault that delivered the latest cause, or NULL. */
static const char *find_cause(const struct facts *f, struct incident x) {
    const struct delivery *latest = NULL;
    for (size_t i = 0; i < f->exits.deliveries_count && x.subject != SUBJECT_MEMORY; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (is_cause(f, d, x) && (!latest || d->first_ns >= latest->first_ns)) latest = d;
    }
    return latest ? history_text(f->history, f->history->faults[latest->fault].name) : NULL;
}

static const char *find_cause_or_allowance(const struct facts *f, struct incident x) {
    const char *cause = find_cause(f, x);
    if (cause || x.subject == SUBJECT_MEMORY) return cause;
    const char *declared = f->application.count ? "may_exit or a restart policy" : "may_exit";
    /* harrow has asked the node to stop, which is no reason for a runtime error. */
    if (x.subject != SUBJECT_RUNTIME && (x.phase.leaving || x.phase.stopping))
        return x.phase.leaving ? "its removal" : "SIGTERM";
    return node_may_exit(f, x.node) ? declared : NULL;
}

static bool may_exit_joining(const struct facts *f, const struct node_exit *x) {
    return f->exits.may_exit_joining && x->phase.joining && !x->signal && x->subject != SUBJECT_MEMORY;
}

bool exit_is_routine(const struct facts *f, const struct node_exit *x) {
    if (x->subject == SUBJECT_MEMORY || x->subject == SUBJECT_RUNTIME || x->failed_assertion) return false;
    if (x->signal) return x->signal == SIGTERM && x->phase.stopping;
    return x->phase.stopping || x->phase.leaving || may_exit_joining(f, x);
}

const char *exit_excuse(const struct facts *f, const struct node_exit *x) {
    if (x->failed_assertion) return "failed assertion"; /* the check "invariants" reports these */
    if (may_exit_joining(f, x)) return "may_exit_joining";
    /* A program may let a child try something that can crash. */
    if (x->place.is_expected && (x->of_child || x->subject != SUBJECT_MEMORY)) return "may_crash";
    return find_cause_or_allowance(f, (struct incident){x->time_ns, x->node, x->subject, x->phase});
}

/* Some systems assert that their disk never fails. Any other assertion is about the system's own state, which must
 * survive all faults. */
const char *failure_excuse(const struct facts *f, const struct node_failure *failure) {
    struct incident x = {failure->time_ns, failure->node, failure->subject, failure->phase};
    if (failure->kind == FAILURE_ASSERTION && x.subject != SUBJECT_IO) return NULL;
    if (failure->place.is_expected && x.subject != SUBJECT_MEMORY) return "may_crash";
    return failure->kind == FAILURE_PANIC ? find_cause_or_allowance(f, x) : find_cause(f, x);
}

bool has_unexcused_crash(const struct facts *f) {
    const struct exit_facts *e = &f->exits;
    for (size_t i = 0; i < e->exits_count; i++)
        if (e->exits[i].place.headline && !exit_excuse(f, &e->exits[i])) return true;
    for (size_t i = 0; i < e->failures_count && e->looks_inside; i++)
        if (e->failures[i].place.headline && !failure_excuse(f, &e->failures[i])) return true;
    return false;
}
