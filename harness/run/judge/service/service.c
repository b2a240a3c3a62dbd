/* What the checks of service share: their table, their default limits and their results, and the periods of a run. A
 * period lasts between two starts or ends of faults, and says which nodes can work together. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>

#include "history/member_samples.h"

#define FAILOVER_DEFAULT_NS (5 * NS_PER_S) /* used if the target file does not set `failover` */

static const struct {
    service_function *judge;
    const char *anomaly;
} kinds[SERVICE_KINDS] = {
    [SERVICE_NEW_LEADER] = {judge_new_leader, "no new leader was elected in time"},
    [SERVICE_STABLE_LEADER] = {judge_stable_leader, "the leader changed without need"},
    [SERVICE_MAJORITY_SERVES] = {judge_majority_serves, "a healthy majority did not serve"},
    [SERVICE_MINORITY_REFUSES] = {judge_minority_refuses, "a minority acknowledged a write"},
    [SERVICE_LAG] = {judge_lag, "a replica lagged too far behind"},
    [SERVICE_CATCHES_UP] = {judge_catches_up, "a replica did not catch up in time"},
    [SERVICE_LATENCY] = {judge_latency, "operations took too long"},
    [SERVICE_THROUGHPUT] = {judge_throughput, "the throughput was too low"},
    [SERVICE_SUCCESS] = {judge_success, "too many operations failed"},
    [SERVICE_MESSAGES] = {judge_messages, "the nodes sent too many messages"},
};

void service_result(struct check_result *out, enum verdict verdict, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    free(out->detail);
    out->detail = xvformat(format, arguments);
    va_end(arguments);
    out->verdict = verdict;
    out->reason = verdict == VERDICT_UNKNOWN ? "nothing could be checked" : NULL;
}

void service_name_operation(struct check_result *out, uint32_t op) {
    out->ops = xmalloc(sizeof *out->ops);
    out->ops[0] = op;
    out->ops_count = 1;
}

void service_judge(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    struct service_check limited = *k;
    *out = (struct check_result){.name = xstrdup(service_name(k->kind))};
    if (k->optional && !s->failover_ns) {
        service_result(out, VERDICT_VALID, "not checked: it is optional, and the target file has no `failover`");
        return;
    }
    if (s->several_leaders && (k->kind == SERVICE_NEW_LEADER || k->kind == SERVICE_STABLE_LEADER)) {
        service_result(out, k->optional ? VERDICT_VALID : VERDICT_UNKNOWN,
                       "not checked: the target has several leaders");
        return;
    }
    if (!k->limit_ns) {
        limited.limit_ns = s->failover_ns ? s->failover_ns : FAILOVER_DEFAULT_NS;
        if (k->kind == SERVICE_MAJORITY_SERVES) limited.limit_ns += s->retry_ns;
    }
    kinds[k->kind].judge(s, &limited, out);
    if (out->verdict == VERDICT_INVALID) result_anomaly(out, "%s", kinds[k->kind].anomaly);
}

/* Returns the mask of the endpoints that have a link to or from the node in `links`. */
static uint32_t linked_peers(const uint32_t *links, uint32_t endpoints, uint32_t node) {
    uint32_t peers = links[node];
    for (uint32_t i = 0; i < endpoints; i++) peers |= (links[i] >> node & 1) << i;
    return peers & ~(1u << node);
}

/* Returns the union of all majorities that consist of `chosen` and some candidates, and contain no faulty link. */
static uint32_t healthy_majorities(const struct period *p, uint32_t chosen, uint32_t candidates) {
    uint32_t found = 0;
    if (is_majority(p, chosen)) return chosen | candidates;
    while (is_majority(p, chosen | candidates) && (chosen | candidates) & ~found) {
        uint32_t node = (uint32_t)__builtin_ctz(candidates);
        candidates &= candidates - 1;
        found |= healthy_majorities(p, chosen | 1u << node, candidates & ~p->bad_links[node]);
    }
    return found;
}

static uint64_t end_of_effect_ns(const struct service_record *s, uint32_t fault) {
    uint64_t end_ns = s->history->faults[fault].end_ns;
    return end_ns == UINT64_MAX ? end_ns : end_ns + s->scopes[fault].lingers_ns;
}

static void analyze_period(const struct service_record *s, struct period *p) {
    uint32_t all = (1u << s->nodes) - 1, clients = ((1u << s->endpoints) - 1) & ~all;
    uint32_t bad[ENDPOINTS_MAX] = {0}, cut[ENDPOINTS_MAX] = {0};
    for (uint32_t i = 0; i < s->history->faults_count && s->history->faults[i].start_ns <= p->from_ns; i++) {
        const struct fault_scope *scope = &s->scopes[i];
        if (end_of_effect_ns(s, i) <= p->from_ns) continue;
        p->faulty = true;
        p->disturbed |= scope->nodes;
        if (scope->changes_members) p->changing |= scope->nodes;
        if (scope->pauses) p->unreachable |= scope->nodes;
        for (uint32_t from = 0; from < s->endpoints; from++) {
            bad[from] |= scope->links[from];
            if (scope->cuts) cut[from] |= scope->links[from];
        }
    }
    uint32_t present = p->members | p->changing;
    p->lost = p->unreachable | (all & ~present);
    for (uint32_t i = 0; i < s->nodes; i++) {
        uint32_t bad_peers = linked_peers(bad, s->endpoints, i);
        p->bad_links[i] = bad_peers & all;
        if ((bad_peers & clients) == clients) p->disturbed |= 1u << i;
        if ((linked_peers(cut, s->endpoints, i) & clients) == clients) p->unreachable |= 1u << i;
        if (!may_be_majority(p, all & ~linked_peers(cut, s->nodes, i))) p->lost |= 1u << i;
    }
    EACH_PLACE(node, all & ~present) cut[node] = all; /* it does not connect two sides */
    sides_of(s->nodes, cut, p->sides);
    p->healthy = healthy_majorities(p, 0, p->voters & ~p->disturbed);
}

struct period *periods_of(const struct service_record *s, uint64_t end_ns, size_t *count) {
    const struct history *h = s->history;
    size_t times_count = 0;
    uint64_t *times = xmalloc((2 * (size_t)h->faults_count + h->samples_count + 2) * sizeof *times);
    times[times_count++] = 0;
    times[times_count++] = end_ns;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        times[times_count++] = h->faults[i].start_ns;
        times[times_count++] = end_of_effect_ns(s, i);
    }
    for (uint32_t i = 0; i < h->samples_count; i++)
        if (h->samples[i].kind == SAMPLE_MEMBERS) times[times_count++] = h->samples[i].time_ns;
    qsort(times, times_count, sizeof *times, order_u64);
    struct period *periods = xcalloc(times_count, sizeof *periods);
    struct members members = {0}; /* until the first sample, all nodes are voters */
    uint32_t sample = 0;
    *count = 0;
    for (size_t i = 0; times[i] < end_ns; i++) {
        if (times[i] == times[i + 1]) continue;
        struct period *p = &periods[(*count)++];
        p->from_ns = times[i];
        p->to_ns = times[i + 1];
        for (; sample < h->samples_count; sample++) {
            if (h->samples[sample].kind == SAMPLE_MEMBERS && h->samples[sample].time_ns > p->from_ns) break;
            history_sample_members(h, &h->samples[sample], &members);
        }
        p->members = members.voters ? members_all(&members) : first_nodes(s->nodes);
        p->voters = members.voters ? members_voting(&members) : first_nodes(s->nodes);
        analyze_period(s, p);
    }
    free(times);
    return periods;
}
