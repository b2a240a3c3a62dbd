/* Says in which service of the target a violation lies. A check that has caught a node itself sets `lies_in`. Any other
 * has only the clients' view, and the bug may be in any service behind the one that answered them. */
#include "harness/run/judge/judge.h"

#define SERVICES_NAMED_MAX 2u /* more would leave a cause no room for its detail */

void locate_violation(const struct facts *f, struct check_result *c) {
    bool is_violation = c->verdict == VERDICT_INVALID;
    const struct service *s =
        c->lies_in ? service_of_node(&f->application, (uint32_t)__builtin_ctz(c->lies_in)) : nullptr;
    c->lies_in = is_violation && s ? s->nodes : 0;
    c->seen_through = is_violation && !s ? services_serving_nodes(&f->application) : 0;
}

/* This is a part of the id of a cause, so its words never change. */
struct phrase location_prefix(const struct check_result *c) {
    struct phrase names = {""};
    uint32_t count = 0;
    for (uint32_t rest = c->lies_in | c->seen_through, node; rest; rest &= ~node_siblings(node)) {
        node = (uint32_t)__builtin_ctz(rest);
        string_append(names.text, sizeof names.text, "%s%s", count++ ? " or " : "", node_service_name(node));
    }
    if (count > SERVICES_NAMED_MAX) return show("seen through one of %u services: ", count);
    return *names.text ? show("%s %s: ", c->lies_in ? "in" : "seen through", names.text) : names;
}
