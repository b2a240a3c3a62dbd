/* What the clients of a minority get: the minority_refuses check, and whether any client stayed there. */
#include "harness/run/judge/service/internal.h"

/* Returns the nodes that are dead or paused in all of this time. They cannot take part in a write. */
uint32_t halted_nodes(const struct timeline *t, uint64_t from_ns, uint64_t to_ns) {
    uint32_t nodes = UINT32_MAX;
    for (const struct period *p = period_at(t, from_ns); nodes && p < t->end && p->from_ns <= to_ns; p++)
        nodes &= p->dead | p->blocked.nodes;
    return nodes;
}

/* Returns the members that stay on the same side between two times of the main phase, if that side is a minority
 * without its halted nodes. If the sides change, a write can legally reach a majority, one node at a time. For example,
 * n1 of five nodes is first with n2 and then with n3. It is always in a minority, but three nodes have its write. For
 * the same reason, a node counts if it runs for a part of the time. */
uint32_t lasting_minorities(const struct timeline *t, uint64_t from_ns, uint64_t to_ns) {
    const struct period *first = period_at(t, from_ns);
    uint32_t nodes = to_ns < t->facts->end_ns ? first->members : 0, running = ~halted_nodes(t, from_ns, to_ns);
    for (const struct period *p = first; nodes && p < t->end && p->from_ns <= to_ns; p++) {
        nodes &= p->members;
        EACH_PLACE(node, nodes)
            if (p->sides[node] != first->sides[node] || !is_minority(p, p->sides[node] & running))
                nodes &= ~(1u << node);
    }
    return nodes;
}

static bool can_arrive(const struct period *p, uint8_t node, uint32_t endpoint) {
    return !has_node(p->blocked.nodes, node) && !(p->blocked.links[node] >> endpoint & 1);
}

struct minority_writes {
    struct range acknowledged;
    const struct request *first; /* of those that a minority certainly acknowledged */
    size_t asked, lost, unknown;
    size_t elsewhere; /* first sent to a node outside the minorities */
};

/* A broker's own operations have no class, because harrow cannot make up a probe for them. But these are writes. */
static bool is_write(const struct history *h, const struct request *r) {
    if (r->class != REQUEST_OTHER || r->op >= h->count) return r->class == REQUEST_WRITE;
    const char *name = history_function_name(h, h->f[r->op]);
    return strcmp(name, "enqueue") == 0 || strcmp(name, "send") == 0 || strcmp(name, "send-all") == 0;
}

static struct minority_writes count_writes(const struct timeline *t) {
    const struct service_facts *s = &t->facts->service;
    struct minority_writes n = {};
    struct roles roles = {};
    struct request_cursor cursor = {};
    for (const struct request *r; (r = next_sent_request(s, &cursor));) {
        if (!is_write(t->facts->history, r) || !is_for_subject(t->subject, r)) continue;
        uint32_t minorities = lasting_minorities(t, r->sent_ns, r->sent_ns);
        if (!minorities) continue;

        roles_advance(&roles, t->facts, r->sent_ns);
        if (has_node(minorities, r->first_node)) {
            bool arrives = !has_node(roles.with[ROLE_DOWN], r->first_node) &&
                           can_arrive(period_at(t, r->sent_ns), r->first_node, r->endpoint);
            ++*(arrives ? &n.asked : &n.lost);
        } else {
            n.elsewhere += r->first_node != NODE_NONE;
        }
        n.unknown += r->last_node == NODE_NONE && r->ended_ns != UINT64_MAX;

        uint32_t must_refuse = r->ok ? lasting_minorities(t, r->sent_ns, r->ended_ns) : 0;
        uint32_t candidates = r->last_node == NODE_NONE ? period_at(t, r->sent_ns)->members : 1u << r->last_node;
        if (!(must_refuse & candidates)) continue;
        n.acknowledged.greatest++;
        if (r->last_node != NODE_NONE && n.acknowledged.least++ == 0) n.first = r;
    }
    return n;
}

/* Pinning does not bind a driver that chooses the node itself. Only the author of a scenario can find out which node
 * that is, so a generated scenario does without the check. */
static void report_avoided_minority(const struct facts *f, size_t writes, struct check_result *out) {
    char *why = xformat("no write was sent to a minority: the clients are pinned, but their %zu write%s went to other "
                        "nodes, as happens if a driver chooses the node",
                        writes, plural(writes));
    if (f->nemeses.drawn)
        service_skip(out, why);
    else
        service_not_exercised(out, "%s; cut off the node that it chooses", why);
    free(why);
}

/* A member must not acknowledge a write if it was on the same minority side from the request until the answer. Nodes
 * that were dead or paused for all of that time belong to no side. The check counts such writes in the main phase.
 * Writes that an unknown node answered count only towards the upper bound.
 *
 * The check is exercised if a write of the main phase was first sent to a member of a minority. That member must
 * have been running, not paused, and not cut off from the client. A write that never arrives cannot show what the
 * node would have answered. In a generated scenario, the check is skipped if pinned clients sent all their writes to
 * other nodes. */
void judge_minority_refuses(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    struct minority_writes n = count_writes(t);
    assert((n.first != nullptr) == (n.acknowledged.least > 0));
    result_decide(out, count_measurement(n.acknowledged, 0, "writes"), JUDGED(n.asked, "writes"));
    if (n.first) {
        const struct request *r = n.first;
        uint32_t side = period_at(t, r->sent_ns)->sides[r->last_node];
        uint32_t halted = side & halted_nodes(t, r->sent_ns, r->ended_ns);
        service_describe(out, "%s acknowledged a write at %.3f s, while its side (%s) %s%s",
                         node_name(r->last_node).text, ns_to_seconds(r->ended_ns), node_names_of(side & ~halted).text,
                         k->service ? "had no majority of " : "was a minority", k->service ? k->service : "");
        if (halted) detail_append(out, "; %s did not run", node_names_of(halted).text);
        service_name_operation(out, r->op);
        result_period(out, r->sent_ns, r->ended_ns);
        out->nodes = 1u << r->last_node;
        return;
    }

    service_describe(out, "a minority was asked for %zu write%s and acknowledged none", n.asked, plural(n.asked));
    if (n.asked == 0 && n.lost)
        service_not_exercised(out, "no write arrived at a minority; cut nodes off only from other nodes");
    if (n.asked == 0 && !n.lost && !n.unknown && n.elsewhere && t->facts->service.pinned) {
        report_avoided_minority(t->facts, n.elsewhere, out);
        return;
    }
    if (n.asked == 0)
        service_not_exercised(
            out, "no write was sent to a minority; cut some nodes off, and keep clients there with client = { "
                 "pinned = \"side\" }, or cut off the node that the target's clients choose");
    report_unknown_nodes(k, n.unknown, out);
    result_left_out(out, n.lost, "writes", "the node was down, paused or cut off from the clients");
}

/* Whether the node is in a minority that clients can still reach. */
static bool is_cut_off(const struct facts *f, const struct period *p, uint8_t node) {
    if (p->from_ns >= f->end_ns || !has_node(p->members & p->subject->nodes & ~p->changing, node) ||
        !is_minority(p, p->sides[node]))
        return false;
    for (uint32_t endpoint = f->nodes; endpoint < f->endpoints; endpoint++)
        if (can_arrive(p, node, endpoint)) return true;
    return false;
}

/* Clients take a while to leave a node, so only the second half of the time counts. An unknown node may be this one. */
static bool client_stayed(const struct service_facts *s, uint8_t node, uint64_t from_ns, uint64_t to_ns) {
    for (const struct request *r = s->requests; r < s->requests + s->requests_count && r->sent_ns < to_ns; r++)
        if (r->ended_ns >= (from_ns + to_ns) / 2 && (r->last_node == node || r->last_node == NODE_NONE)) return true;
    return false;
}

bool clients_left_minorities(const struct facts *f) {
    struct subject subject = subject_of(f, &(struct service_check){SERVICE_MINORITY_REFUSES}, nullptr);
    struct timeline t = timeline_of(f, &subject, 0);
    bool was_cut = false, stayed = false;
    for (uint8_t node = 0; node < f->nodes; node++) {
        for (const struct period *p = t.periods; p < t.end && !stayed; p++) {
            if (!is_cut_off(f, p, node)) continue;
            uint64_t from_ns = p->from_ns;
            while (p + 1 < t.end && is_cut_off(f, p + 1, node)) p++;
            was_cut = true;
            stayed = client_stayed(&f->service, node, from_ns, p->to_ns);
        }
    }
    free(t.periods);
    return was_cut && !stayed;
}
