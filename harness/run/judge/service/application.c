/* Applies a service-level check to a target, which may have services. A check of leaders or replicas then judges each
 * service by itself, and the others judge what the clients get.
 *
 * A target file says in which order services start, but not which ones talk to each other. So a service owes something
 * only while all that it may use can work. Otherwise a correct application would be blamed for its database. Only the
 * service's own field `needs` can say that it uses less. */
#include "harness/run/judge/service/internal.h"

#include "harness/run/judge/results.h"

/* Whether the check "judges" the service. One-shot services are left out. A "serving service" is one that clients
 * talk to.
 *
 * - `available` and `majority_serves` judge the serving services together.
 * - `new_leader`, `stable_leader`, `lag` and `catches_up` judge the one in `service`. By default, they judge each
 *   service in turn that has several nodes and has `status` or `leader`.
 * - `minority_refuses` judges the one in `service`, which is required. */
static bool is_selected(const struct service *s, const struct service_check *k) {
    if (k->service) return strcmp(s->name, k->service) == 0;
    return !s->once && (judges_replicas(k) ? s->has_leader && mask_count(s->nodes) > 1 : s->serves);
}

static int check_selected(const struct service *s, const struct service_check *k, struct error *e) {
    if (s->once) return error_set(e, "%s has ended before the run begins; name another service", s->name);
    if (judges_replicas(k) && !s->has_leader)
        return error_set(e, "the service %s has neither `status` nor `leader`; add one to the target file", s->name);
    if (k->quorum <= mask_count(s->nodes)) return 0;
    return error_set(e, "quorum is %u, but the service %s has only %u", k->quorum, s->name, mask_count(s->nodes));
}

int service_check_fits(const struct services *all, const struct service_check *k, struct error *e) {
    if (!all->count)
        return k->service || k->quorum ? error_set(e, "`service` and `quorum` need a target with `services`") : 0;

    char names[NODES_MAX * (SERVICE_NAME_BYTES + 2)] = "";
    bool selects = false;
    EACH_SERVICE(s, all) {
        if (!s->once) string_append(names, sizeof names, "%s%s", *names ? ", " : "", s->name);
        if (is_selected(s, k) && check_selected(s, k, e)) return -1;
        selects |= is_selected(s, k);
    }
    if (k->service) return selects ? 0 : error_set(e, "there is no service '%s'; the target has %s", k->service, names);
    if (k->optional) return 0;

    if (k->kind == SERVICE_MINORITY_REFUSES)
        return error_set(e,
                         "each service has its own majority; name the one that every write needs with service = NAME "
                         "(the target has %s)",
                         names);
    if (k->kind == SERVICE_MESSAGES)
        return error_set(e, "harrow counts only the messages of node programs; remove this check");
    if (selects || !judges_replicas(k)) return 0;
    return error_set(e, "no service has several nodes, and `status` or `leader`; add one, or remove this check");
}

/* Returns the nodes that the service cannot use: those that start only after it. A shipped target uses no others. */
static uint32_t unused_nodes(const struct services *all, const struct service *service) {
    uint32_t dependents = service->nodes;
    EACH_SERVICE(s, all)
        if (service->is_shipped || s->needs & dependents) dependents |= s->nodes;
    return dependents & ~service->nodes;
}

/* The judged services may "use" other services. For `available` and `majority_serves`, these are all others, and for
 * `minority_refuses` none. For the checks of leaders and indices, they are all that do not start `after` the judged
 * service, even indirectly; but a shipped target uses none.
 *
 * The exception is a service that the `needs` of all judged services leave out, even indirectly. It is not used, and
 * `available` ignores a fault that has only such nodes, and links with such a node at one end.
 *
 * A "majority" is then a set of nodes that includes enough nodes of each of these services:
 *
 * - It includes more than half of a judged service, or `quorum` nodes if the check has that option. With `during`,
 *   `quorum` defaults to 1.
 * - It includes more than half of a used service that promises `failover`, and all nodes of any other used service.
 *
 * For example, an application on three nodes uses three nodes of etcd, and a database on two nodes that promises no
 * `failover`. It owes service while two of its own nodes, two of etcd and both of the database are healthy.
 *
 * The default limits add the failover time of the used services to that of the judged ones, because an application
 * may begin its own failover only when etcd has a leader again. The description below has the exact rule. */
struct subject subject_of(const struct facts *f, const struct service_check *k, const struct service *service) {
    const struct services *all = &f->application;
    if (!all->count) return subject_of_group(f, k, 0);

    struct subject out = {service ? service->nodes : services_serving_nodes(all)};
    uint32_t unused = !service ? 0 : k->kind == SERVICE_MINORITY_REFUSES ? ~service->nodes : unused_nodes(all, service);
    out.unneeded = first_nodes(f->nodes) & ~out.nodes;
    EACH_SERVICE(s, all)
        if (s->nodes & out.nodes) out.unneeded &= s->unneeded;
    unused |= out.unneeded;

    uint64_t others_ns = 0;
    bool promises = true;
    EACH_SERVICE(s, all) {
        if (s->once || s->is_suite || s->nodes & unused) continue;
        uint64_t failover_ns = f->service.failover_of_node_ns[__builtin_ctz(s->nodes)];
        uint32_t size = majority_quorum(s->nodes).size;
        if (s->nodes & out.nodes) {
            size = k->quorum ? k->quorum : k->during ? 1 : size;
            out.failover_ns = MAX(out.failover_ns, failover_ns);
            promises &= failover_ns > 0;
        } else {
            if (!failover_ns) size = mask_count(s->nodes); /* nothing would replace a lost primary */
            others_ns = MAX(others_ns, failover_ns);
        }
        out.quorums.list[out.quorums.count++] = (struct quorum){s->nodes, size};
    }
    out.failover_ns = promises ? out.failover_ns + others_ns : 0;
    return out;
}

static struct check_result judge_each_service(const struct facts *f, const struct service_check *k) {
    struct parts parts = {};
    EACH_SERVICE(s, &f->application) {
        if (!is_selected(s, k)) continue;
        /* `status` need not tell roles, so only the run shows whether a service has one leader. */
        bool has_one_leader = !(f->service.with_several_leaders & s->nodes) && was_led(&f->service, s->nodes);
        if (service_has(k, TRAIT_OF_LEADERS) && !k->service && !has_one_leader) {
            parts_skip(&parts, s->name, "it has several leaders, or never reported one");
            continue;
        }

        struct subject subject = subject_of(f, k, s);
        struct check_result result = judge_subject(f, k, &subject);
        result.lies_in = s->nodes;
        parts_add(&parts, s->name, result);
    }
    return parts_result(&parts, k, "no service has several nodes, and `status` or `leader`");
}

/*| @term checks-of-services [checks/check-details]
 *| How the checks apply to a [target with services](checks.md#targets-with-services).
 *|
 *| `available` and `majority_serves` always check the services that clients talk to, whereas `recovers` checks all
 *| services. One-shot services are left out.
 *|
 *| harrow regards a dependency as down as soon as one of its nodes is unhealthy. But a dependency that declares a
 *| `failover` time, as etcd does, counts as up while a majority of its nodes is healthy. So an application must keep
 *| working while one of three etcd nodes is down.
 *|
 *| The failover time that sets the default limits is a sum of two parts. The first is the longest `failover` of the
 *| judged services, provided that each has one. The second is the longest `failover` of the services that they may
 *| use.
 *|
 *| A check of several services gets the worst of their verdicts. It is exercised if it was exercised for any of
 *| them. Without `service`, the checks of leaders leave out a service that has several leaders or never reported a
 *| leader, and say so. harrow refuses `messages` at the start. It also refuses a check that has no service to judge,
 *| unless that check is `optional`.
 *|
 *| `recovers` waits for each service as if it were a cluster of its own. A service needs a leader if one of its
 *| nodes has led during the run. If several services do not recover, harrow blames the one that starts first,
 *| because the others may only be waiting for it. The result lists the others, too.
 *|
 *| `may_exit`, a [restart policy](applications.md#exits-and-restarts) and `rules` apply only to their own service. Each
 *| exit of a service counts towards a crash loop, unless it is allowed and has status 0. harrow watches a restarted
 *| service for at least 5 s.
 *|
 *| Faults may destroy or wipe fewer than half of the nodes of each service, so they never wipe the only database. A
 *| node gets extra reads while it is cut off from at least half of the nodes of any service.
 *|
 *| A failure lies *in* a service if harrow saw it on a node. That covers exits, log lines, assertions, broken log
 *| rules, nodes that do not recover, and the checks of leaders and indices. A failure that clients or test commands
 *| saw is *seen through* the serving services.
 *|
 *| The keys `service` and `seen_through` appear in the result of `harrow run --json`, in each invalid check, and in
 *| the `failures` of a hunt. A failed expectation names no service. The result of a run also has a list `services`,
 *| whose entries have `name`, `nodes`, `after`, `serves` and `once`.
 *|
 *| A hunt counts the same crash on `app-1` and `app-2` as one cause, but the same crash in another service as a
 *| second one.
 *|
 *| harrow refers to nodes by name, as in the file `app-2/log` or in `harrow replay --debug app-2`. Only exported
 *| histories and the run database number the nodes, in the order of `services`. */
void service_judge(const struct facts *f, const struct service_check *k, struct check_result *out) {
    const struct service *named = k->service ? service_named(&f->application, k->service) : nullptr;
    if (!f->application.count) {
        *out = judge_groups(f, k);
    } else if (judges_replicas(k)) {
        *out = judge_each_service(f, k);
    } else if (k->kind == SERVICE_MINORITY_REFUSES && !named) {
        const char *name = service_name(k->kind);
        *out = as_weakened(check_note(name, "not checked: it is optional, and has no `service`"));
    } else {
        struct subject subject = subject_of(f, k, named);
        *out = judge_subject(f, k, &subject);
    }
}
