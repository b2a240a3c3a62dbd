/* The checks of what the clients get: majority_serves, minority_refuses, the part of `available` that treats reads and
 * writes separately, and messages. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>

#include "base/clock.h"

/* A gap in service counts as an outage only if clients sent this many requests during it. A broken connection can
 * lose one or two requests, and if their class is rare, no later request shows that the system was available. */
#define OUTAGE_ATTEMPTS_MIN 3u
#define ANY_NODE UINT32_MAX
#define ANY_CLASS REQUEST_OTHER /* in a search, this matches reads and writes too */

static const char *const class_names[] = {[REQUEST_READ] = "read", [REQUEST_WRITE] = "write", [ANY_CLASS] = "request"};

struct outage_search { /* a search for outages of one class of requests */
    uint64_t within_ns;
    uint8_t class;
    uint32_t asked,
        serving;      /* only requests to `asked` nodes and answers from `serving` nodes count, or all if ANY_NODE */
    bool pessimistic; /* an unknown node was asked, but did not serve; by default, it is the other way round */
    bool redirected;  /* a request also counts if its client turned from an `asked` node to another one, in vain */
    bool first_only;  /* only the wait for the first answer is limited */
    uint32_t allowed; /* this many outages are tolerated */

    uint32_t outages, served;
    uint64_t from_ns, to_ns; /* the start and end of the first outage that is not tolerated */
    uint32_t op;             /* the operation of the first request in that outage */
};

/* Returns the index of the first request that was sent at time_ns or later. */
static size_t first_request_from(const struct service_record *s, uint64_t time_ns) {
    BISECT(size_t, at, 0, s->requests_count, s->requests[at].sent_ns < time_ns);
    return at;
}

static bool matches_class(const struct service_record *s, const struct outage_search *w, const struct request *r) {
    return (w->class == ANY_CLASS || r->class == w->class) && !is_extra_read(s, r);
}

static bool was_asked(const struct outage_search *w, const struct request *r) {
    return r->first_node == NODE_NONE ? w->pessimistic || w->asked == ANY_NODE : has_node(w->asked, r->first_node);
}

static bool was_served(const struct outage_search *w, const struct request *r) {
    return r->served && (r->last_node == NODE_NONE ? !w->pessimistic : has_node(w->serving, r->last_node));
}

/* Returns the sorted times before to_ns at which the requests [first, last) were served, followed by to_ns. */
static uint64_t *service_times(const struct service_record *s, const struct outage_search *w, size_t first, size_t last,
                               uint64_t to_ns, size_t *count) {
    uint64_t *times = xmalloc((last - first + 1) * sizeof *times);
    *count = 0;
    for (const struct request *r = s->requests + first; r < s->requests + last; r++)
        if (matches_class(s, w, r) && was_served(w, r) && r->ended_ns < to_ns) times[(*count)++] = r->ended_ns;
    qsort(times, *count, sizeof *times, order_u64);
    times[*count] = to_ns;
    return times;
}

/* Counts outages. Each lasts from the first attempt after an answer to the next answer or the last attempt's end. */
static void search_period(const struct service_record *s, struct outage_search *w, uint64_t from_ns, uint64_t to_ns) {
    size_t next = first_request_from(s, from_ns), last = first_request_from(s, to_ns), count;
    uint64_t *times = service_times(s, w, next, last, to_ns, &count);
    w->served += count > 0;
    for (size_t i = 0; i <= (w->first_only ? 0 : count); i++) {
        const struct request *first = NULL;
        uint64_t until_ns = 0;
        uint32_t attempts = 0;
        for (; next < last && s->requests[next].sent_ns < times[i]; next++) {
            const struct request *r = &s->requests[next];
            if (!matches_class(s, w, r) || !was_asked(w, r)) continue;
            if (attempts++ == 0) first = r;
            if (r->served && r->sent_ns - first->sent_ns > w->within_ns) continue; /* a late success proves no outage */
            if (r->ended_ns > until_ns) until_ns = r->ended_ns < times[i] ? r->ended_ns : times[i];
        }
        if (attempts < OUTAGE_ATTEMPTS_MIN || until_ns - first->sent_ns <= w->within_ns || w->outages++ != w->allowed)
            continue;
        w->from_ns = first->sent_ns;
        w->to_ns = until_ns;
        w->op = first->op;
    }
    free(times);
}

static void report_outage(const struct outage_search *w, const char *who, struct check_result *out) {
    service_result(
        out, VERDICT_INVALID, "%s served no %s from %.3f s to %.3f s, although clients tried; the limit is %.14g s",
        who, class_names[w->class], ns_to_seconds(w->from_ns), ns_to_seconds(w->to_ns), ns_to_seconds(w->within_ns));
    result_period(out, w->from_ns, w->to_ns);
    service_name_operation(out, w->op);
}

void service_judge_reads_and_writes(const struct service_record *s, uint64_t within_ns, bool during, uint32_t misses,
                                    struct check_result *available) {
    size_t count;
    struct period *periods = periods_of(s, s->end_ns, &count);
    for (uint8_t class = REQUEST_READ; class <= REQUEST_WRITE && available->verdict != VERDICT_INVALID; class ++) {
        struct outage_search w = {within_ns, class, ANY_NODE, ANY_NODE, .first_only = !during, .allowed = misses};
        if (during) search_period(s, &w, 0, s->end_ns);
        for (size_t i = 0; i < count && !during; i++)
            if (!periods[i].faulty) search_period(s, &w, periods[i].from_ns, periods[i].to_ns);
        if (w.outages > misses)
            report_outage(&w, during ? "the cluster" : "while no fault was active, the cluster", available);
    }
    free(periods);
}

static bool has_request_of_class(const struct service_record *s, uint8_t class) {
    for (size_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].class == class) return true;
    return false;
}

/* Reports the requests whose node is unknown. If the verdict depends on them, there is none. */
static void report_unknown_nodes(const struct service_check *k, size_t count, bool decisive, struct check_result *out) {
    if (decisive) {
        service_result(out, k->optional ? VERDICT_VALID : VERDICT_UNKNOWN,
                       "not checked: harrow cannot tell which node answered; name it with answered_by(node) in the "
                       "target file, or with \"node\" in the answers of a client program");
        if (k->optional) result_judged(out, 0, NULL);
    }
    result_left_out(out, count, "requests", "the node that answered is unknown");
}

static size_t count_unknown_nodes(const struct service_record *s, const struct period *p) {
    size_t count = 0, last = first_request_from(s, p->to_ns);
    for (size_t i = first_request_from(s, p->from_ns); i < last; i++)
        count += s->requests[i].ended_ns != UINT64_MAX && s->requests[i].last_node == NODE_NONE &&
                 !is_extra_read(s, &s->requests[i]);
    return count;
}

static bool is_served_from_outside(const struct service_record *s, const struct period *p, uint32_t side) {
    for (size_t i = first_request_from(s, p->from_ns), last = first_request_from(s, p->to_ns); i < last; i++) {
        const struct request *r = &s->requests[i];
        if (r->class == REQUEST_WRITE && r->ok && r->ended_ns < p->to_ns && has_node(~side, r->last_node)) return true;
    }
    return false;
}

void judge_majority_serves(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    static const uint8_t classes[] = {ANY_CLASS, REQUEST_WRITE, REQUEST_READ};
    size_t count;
    struct period *periods = periods_of(s, s->end_ns, &count);
    uint8_t required_class =
        has_request_of_class(s, REQUEST_WRITE) ? REQUEST_WRITE : ANY_CLASS; /* reads may need no quorum */
    uint32_t eligible_periods = 0, served = 0;
    size_t unknown = 0;
    bool doubtful = false, bypassed = false;
    struct outage_search elsewhere = {0}; /* the first outage in which the clients asked other nodes */
    for (const struct period *p = periods; p < periods + count && out->verdict != VERDICT_INVALID; p++) {
        if (!p->faulty || !p->healthy) continue;
        eligible_periods++;
        unknown += count_unknown_nodes(s, p);
        uint32_t side = p->sides[__builtin_ctz(p->healthy)];
        bypassed |= is_served_from_outside(s, p, side);
        for (size_t i = 0; i < sizeof classes && out->verdict != VERDICT_INVALID; i++) {
            struct outage_search w = {k->limit_ns, classes[i], p->healthy, side};
            struct outage_search worst = w, redirected = w;
            worst.pessimistic = worst.redirected = redirected.redirected = true;
            search_period(s, &w, p->from_ns, p->to_ns);
            search_period(s, &redirected, p->from_ns, p->to_ns);
            if (!elsewhere.outages) elsewhere = redirected;
            if (unknown) search_period(s, &worst, p->from_ns, p->to_ns);
            doubtful |= worst.outages > 0;
            served += (unknown ? worst.served : w.served) && w.class == required_class;
            if (!w.outages) continue;
            char *who = xformat("the healthy majority (%s)", node_names_of(p->healthy).text);
            report_outage(&w, who, out);
            free(who);
        }
    }
    free(periods);
    result_judged(out, out->verdict == VERDICT_INVALID ? eligible_periods : served, "periods");
    if (out->verdict == VERDICT_INVALID) return;
    if (eligible_periods == 0) {
        service_result(out, VERDICT_UNKNOWN, "no fault left a healthy majority; use more nodes, or faults on fewer");
    } else if (elsewhere.outages) {
        service_result(out, VERDICT_UNKNOWN,
                       "no %s was served from %.3f s to %.3f s, but the target's clients did not ask the healthy "
                       "majority (%s); they turned to another node, such as a lost primary",
                       class_names[elsewhere.class], ns_to_seconds(elsewhere.from_ns), ns_to_seconds(elsewhere.to_ns),
                       node_names_of(elsewhere.asked).text);
    } else if (served == 0 && bypassed) {
        service_result(
            out, VERDICT_UNKNOWN,
            "the majority served no write during a fault; the clients wrote to a node that was cut off from it");
    } else if (served == 0) {
        service_result(out, VERDICT_UNKNOWN,
                       "the majority served no %s during a fault, but got too few or had less than %.14g s; use longer "
                       "faults, or client = { pinned = \"side\" }",
                       class_names[required_class], ns_to_seconds(k->limit_ns));
    } else {
        service_result(out, VERDICT_VALID,
                       "the majority served %ss in %u of %u period%s, and no outage exceeded %.14g s",
                       class_names[required_class], served, eligible_periods, plural(eligible_periods),
                       ns_to_seconds(k->limit_ns));
    }
    report_unknown_nodes(k, unknown, unknown && !elsewhere.outages && (doubtful || served == 0), out);
}

/* Returns whether the node stays on the same minority side from period p until until_ns. If the sides change, a write
 * can legally reach a majority, one node at a time. */
static bool stays_in_minority(const struct period *p, const struct period *end, uint8_t node, uint64_t until_ns) {
    if (!has_node(p->members, node)) return false;
    for (uint32_t side = p->sides[node]; p < end && p->sides[node] == side && !may_be_majority(p, side); p++)
        if (until_ns < p->to_ns) return true;
    return false;
}

static bool any_stays_in_minority(const struct period *p, const struct period *end, uint64_t until_ns) {
    for (uint8_t node = 0; node < NODES_MAX; node++)
        if (stays_in_minority(p, end, node, until_ns)) return true;
    return false;
}

void judge_minority_refuses(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    const struct history *h = s->history;
    size_t count, asked = 0, lost = 0, unknown = 0, unknown_ok = 0;
    uint32_t sample = 0, down = 0;
    struct period *periods = periods_of(s, s->end_ns, &count);
    const struct period *p = periods, *end = periods + count;
    for (const struct request *r = s->requests; r < s->requests + s->requests_count && r->sent_ns < s->end_ns; r++) {
        if (r->class != REQUEST_WRITE) continue;
        while (p->to_ns <= r->sent_ns) p++;
        for (; sample < h->samples_count; sample++) {
            const struct sample *at = &h->samples[sample];
            if (at->kind != SAMPLE_NODE_DOWN && at->kind != SAMPLE_NODE_UP) continue;
            if (at->time_ns > r->sent_ns) break;
            down = at->kind == SAMPLE_NODE_DOWN ? down | 1u << at->node : down & ~(1u << at->node);
        }
        if (stays_in_minority(p, end, r->first_node, r->sent_ns))
            ++*(has_node(p->unreachable | down, r->first_node) ? &lost : &asked);
        if (r->last_node == NODE_NONE && any_stays_in_minority(p, end, r->sent_ns)) {
            unknown++;
            unknown_ok += r->ok && any_stays_in_minority(p, end, r->ended_ns);
        }
        if (!r->ok || !stays_in_minority(p, end, r->last_node, r->ended_ns)) continue;
        service_result(out, VERDICT_INVALID, "n%u acknowledged a write at %.3f s, while its side (%s) was a minority",
                       r->last_node + 1u, ns_to_seconds(r->ended_ns), node_names_of(p->sides[r->last_node]).text);
        service_name_operation(out, r->op);
        break;
    }
    free(periods);
    result_judged(out, asked, "writes");
    if (out->verdict == VERDICT_INVALID) return;
    if (asked == 0 && lost) {
        service_result(out, VERDICT_UNKNOWN, "no write arrived at a minority; cut nodes off only from other nodes");
    } else if (asked == 0) {
        service_result(out, VERDICT_UNKNOWN,
                       "no write was sent to a minority; cut some nodes off, and keep clients there with client = { "
                       "pinned = \"side\" }, or cut off the node that the target's clients choose");
    } else {
        service_result(out, VERDICT_VALID, "a minority was asked for %zu write%s and acknowledged none", asked,
                       plural(asked));
    }
    result_left_out(out, lost, "writes", "the node was down, paused or cut off from the clients");
    report_unknown_nodes(k, unknown, unknown_ok || (unknown && asked == 0), out);
}

/* Whether the node is in a minority that clients can still reach. */
static bool is_cut_off(const struct period *p, uint8_t node) {
    return has_node(p->members & ~p->unreachable, node) && !may_be_majority(p, p->sides[node]);
}

/* Clients take a while to leave a node, so only the second half of the time counts. An unknown node may be this one. */
static bool client_stayed(const struct service_record *s, uint8_t node, uint64_t from_ns, uint64_t to_ns) {
    for (const struct request *r = s->requests; r < s->requests + s->requests_count && r->sent_ns < to_ns; r++)
        if (r->ended_ns >= (from_ns + to_ns) / 2 && (r->last_node == node || r->last_node == NODE_NONE)) return true;
    return false;
}

bool clients_left_minorities(const struct service_record *s) {
    size_t count;
    struct period *periods = periods_of(s, s->end_ns, &count);
    bool was_cut = false, stayed = false;
    for (uint8_t node = 0; node < s->nodes; node++) {
        for (size_t i = 0; i < count && !stayed; i++) {
            if (!is_cut_off(&periods[i], node)) continue;
            uint64_t from_ns = periods[i].from_ns;
            while (i + 1 < count && is_cut_off(&periods[i + 1], node)) i++;
            was_cut = true;
            stayed = client_stayed(s, node, from_ns, periods[i].to_ns);
        }
    }
    free(periods);
    return was_cut && !stayed;
}

void judge_messages(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    uint32_t ops = 0;
    for (uint32_t op = 0; op < s->history->count; op++) ops += !s->history->extra[op];
    if (!s->messages.clients) {
        service_result(out, VERDICT_UNKNOWN, "harrow counts only the messages of node programs");
    } else if (ops == 0) {
        service_result(out, VERDICT_UNKNOWN, "no operation ran");
    } else {
        double per_op = (double)s->messages.servers / ops;
        service_result(out, per_op > k->per_op ? VERDICT_INVALID : VERDICT_VALID,
                       "%.2f messages between servers per operation (%lu for %u); the limit is %.14g", per_op,
                       s->messages.servers, ops, k->per_op);
    }
    result_judged(out, s->messages.clients ? ops : 0, "operations");
}
