/* Decides which optional checks suit a target, and with which time.
 *
 * A target file with `failover` gets all of them. One that declares only a `shape` has still promised that a quorum
 * serves and that a minority does not, so it gets the three checks of that. It has named no time, so harrow allows a
 * generous one. A guessed shape promises nothing.
 *
 * No run suggests a time to declare, since its faults may be only those that the system notices at once. That is left
 * to `harrow target check`. */
#include "harness/run/judge/service/internal.h"

#include "base/cluster/failover.h"

#define FIXED_PRIMARY "only %s ever led: if nothing replaces it, add `required = { %d }` to the target file's `shape`"

static bool is_about_failover(const struct service_check *k) {
    return k->kind == SERVICE_NEW_LEADER || k->kind == SERVICE_MAJORITY_SERVES;
}

bool service_rests_on_assumed_failover(const struct service_check *k) {
    return k->optional && !k->limit_ns && is_about_failover(k);
}

uint64_t failover_of(const struct facts *f, const struct subject *subject) {
    return subject->failover_ns ? subject->failover_ns : MAX(FAILOVER_DEFAULT_NS, f->service.assumed_failover_ns);
}

/* Whether the others can serve without any one node. */
static bool can_lose_any_node(const struct facts *f, const struct subject *subject) {
    return !quorums_indispensable(&subject->quorums, first_nodes(f->nodes));
}

static bool can_have_minority(const struct facts *f, const struct subject *subject) {
    struct period all = {subject, .voters = first_nodes(f->nodes)};
    EACH_PLACE(node, all.voters)
        if (is_minority(&all, 1u << node)) return true;
    return false;
}

const char *why_unsuited(const struct facts *f, const struct subject *subject, const struct service_check *k) {
    if (!k->optional || subject->failover_ns) return nullptr;
    if (k->kind == SERVICE_MINORITY_REFUSES && f->service.declared.count)
        return can_have_minority(f, subject) ? nullptr : "each node is a quorum by itself";

    if (!is_about_failover(k) || !f->service.assumed_failover_ns)
        return "it is optional, and the target file has no `failover`";
    if (k->kind == SERVICE_NEW_LEADER && !can_lose_any_node(f, subject)) return "nothing replaces the leader";
    return nullptr;
}

static uint32_t nodes_that_led(const struct facts *f, const struct subject *subject) {
    uint32_t nodes = 0;
    EACH_PLACE(node, subject->nodes & first_nodes(f->nodes))
        nodes |= (uint32_t)was_led(&f->service, 1u << node) << node;
    return nodes;
}

void review_failover(const struct facts *f, const struct subject *subject, const struct service_check *k,
                     struct check_result *out) {
    if (!k->optional || !is_about_failover(k) || out->is_note) return;
    if (!can_lose_any_node(f, subject)) { /* a scenario for all targets may hit only the node that this one needs */
        if (out->not_exercised && !subject->failover_ns)
            service_skip(out, "the shape needs a node that nothing replaces");
        return;
    }

    uint32_t leaders = nodes_that_led(f, subject);
    if (subject->failover_ns) {
        if (out->verdict == VERDICT_INVALID && mask_count(leaders) == 1 && f->service.declared.count)
            result_caveat(out, FIXED_PRIMARY, node_names_of(leaders).text, __builtin_ctz(leaders) + 1);
    } else if (out->verdict != VERDICT_VALID && mask_count(leaders) == 1) {
        result_caveat(out, FIXED_PRIMARY "; otherwise declare `failover`", node_names_of(leaders).text,
                      __builtin_ctz(leaders) + 1);
    } else if (out->verdict == VERDICT_INVALID) {
        result_caveat(out, "if the system needs longer, declare `failover` in the target file");
    }
}
