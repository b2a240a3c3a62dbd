/* Applies a service-level check to each group of a target's shape. */
#include "harness/run/judge/service/internal.h"

#include "harness/run/judge/results.h"

static bool is_of_outages(const struct service_check *k) {
    return service_has(k, TRAIT_OF_OUTAGES);
}

/* Returns the mask of the groups that requests went to. */
static uint32_t groups_with_requests(const struct service_facts *s) {
    uint32_t groups = 0;
    for (size_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].group && s->requests[i].group <= SHAPE_GROUPS_MAX)
            groups |= 1u << (s->requests[i].group - 1);
    return groups;
}

/* With a shape, a "majority" in the definition of a check is a set of nodes with these quorums:
 *
 * - `new_leader` and `stable_leader` judge each group with one leader, and `lag` and `catches_up` judge each group.
 *   A majority has that group's quorum.
 * - `available` and `majority_serves` judge the requests for each group's keys. A majority has that group's quorum,
 *   the quorum of each group without requests, and a node that clients connect to. That node needs no vote.
 * - `minority_refuses` judges the writes to each group's keys. A majority has that group's quorum.
 *
 * Without `group_of`, or if some request has no single group, all requests are also judged together. A majority then
 * needs the quorums of all groups. For `minority_refuses`, it needs only one of them.
 *
 * Both choices favor the system where harrow does not know what a request needs. For example, a side has the quorum
 * of shard A but not that of shard B. It may refuse a write, which may be for B, and it may accept one, which may be
 * for A. */
struct subject subject_of_group(const struct facts *f, const struct service_check *k, uint8_t group) {
    struct subject out = {UINT32_MAX, .failover_ns = f->service.failover_ns};
    if (f->service.byzantine_quorum && k->kind != SERVICE_MINORITY_REFUSES) /* a faulty node may help, but need not */
        out.quorums.list[out.quorums.count++] =
            (struct quorum){f->service.correct_nodes & first_nodes(f->nodes), f->service.byzantine_quorum};
    if (!f->service.evidence.slots) return out;
    struct shape shape = shape_complete(&f->service.declared, &f->service.evidence);
    const struct shape_group *own = &shape.groups[group ? group - 1 : 0];
    out.leaders = own->leaders;

    /* If all nodes are alike, a majority is one of the current voters. */
    const struct shape_evidence *e = &f->service.evidence;
    if (shape.count == 1 && own->nodes == e->slots && !own->voters && !own->quorum && !own->required &&
        (e->is_one_cluster || e->asked == e->slots))
        return out;

    /* A group without keys may be a tier that all requests use. */
    uint32_t needed = group ? 1u << (group - 1) : first_nodes(shape.count);
    if (group && is_of_outages(k)) needed |= first_nodes(shape.count) & ~groups_with_requests(&f->service);
    EACH_PLACE(i, needed) out.quorums.list[out.quorums.count++] = group_quorum(&shape.groups[i]);
    out.one_suffices = k->kind == SERVICE_MINORITY_REFUSES;
    out.group = shape.has_keys ? group : 0;

    if (judges_replicas(k)) {
        out.nodes = own->nodes;
        out.non_voters = own->nodes & ~group_voters(own);
    }
    if (is_of_outages(k)) out.quorums.list[out.quorums.count++] = (struct quorum){e->asked, 1};
    return out;
}

bool lacks_group_of(const struct facts *f) {
    const struct shape_evidence *e = &f->service.evidence;
    const struct shape *declared = &f->service.declared;
    if (declared->has_keys || f->application.count) return false;
    EACH_PLACE(node, e->asked & e->slots) {
        const struct shape_group *g = group_of_node(declared, node);
        if (e->kinds[node] & e->asked & ~(declared->count > 1 && g ? g->nodes : e->named[node])) return true;
    }
    return false;
}

static void add_group(const struct facts *f, const struct service_check *k, const struct shape_group *g, uint8_t number,
                      struct parts *parts) {
    struct phrase name = show("group %s (%s)", g->name, node_names_of(g->nodes).text);
    bool has_leader = g->leaders ? g->leaders == LEADERS_ONE : was_led(&f->service, g->nodes);
    if (service_has(k, TRAIT_OF_LEADERS) && !has_leader) {
        parts_skip(parts, name.text, "it has several leaders, or none");
        return;
    }
    struct subject subject = subject_of_group(f, k, number);
    struct check_result result = judge_subject(f, k, &subject);
    if (!result.nodes && result.verdict == VERDICT_INVALID) result.nodes = g->nodes;
    parts_add(parts, name.text, result);
}

static struct check_result judge_each_group(const struct facts *f, const struct service_check *k,
                                            const struct shape *shape) {
    struct parts parts = {.names_failure = true, .needs_each = is_of_outages(k)};
    uint32_t groups = judges_replicas(k) ? first_nodes(shape->count) : groups_with_requests(&f->service);
    EACH_PLACE(i, groups & first_nodes(shape->count)) add_group(f, k, &shape->groups[i], (uint8_t)(i + 1), &parts);

    bool has_others = !groups;
    for (size_t i = 0; i < f->service.requests_count && !judges_replicas(k); i++)
        has_others |= !f->service.requests[i].group;
    if (has_others) {
        struct subject all = subject_of_group(f, k, 0);
        parts_add(&parts, "all groups", judge_subject(f, k, &all));
    }
    return parts_result(&parts, k, "no group has one leader");
}

/* Each service-level check judges the groups one by one, and gets the worst verdict. `available` and
 * `majority_serves` must be exercised for each group, and the others for any group. The measurement is that of the
 * first group with this verdict. With `group_of`, only the writes to a group's keys count as its writes.
 *
 * If the groups were judged together, the answers of one shard would end the waits for another that is stuck. */
struct check_result judge_groups(const struct facts *f, const struct service_check *k) {
    bool is_of_requests = is_of_outages(k) || k->kind == SERVICE_MINORITY_REFUSES;
    if (f->service.evidence.slots) {
        struct shape shape = shape_complete(&f->service.declared, &f->service.evidence);
        if (shape.count > 1 && (judges_replicas(k) || (is_of_requests && shape.has_keys)))
            return judge_each_group(f, k, &shape);
    }

    struct subject all = subject_of_group(f, k, 0);
    struct check_result out = judge_subject(f, k, &all);
    if (is_of_requests && out.measured.unit && lacks_group_of(f))
        result_note(&out, NOTE_GUESSED_SHAPE, "all keys were judged together; " DECLARE_GROUP_OF);
    else if (is_of_requests && k->kind != SERVICE_AVAILABLE && out.verdict == VERDICT_INVALID &&
             f->setup.target.has_file && !f->service.declared.count)
        result_note(&out, NOTE_GUESSED_SHAPE,
                    "harrow guessed that a quorum is a majority; declare the target file's `shape`");
    return out;
}
