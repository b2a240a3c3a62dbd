/* The verbs for the cluster itself: harrow kv status prints the state of each node, transfer moves the leadership, and
 * member lists, adds, promotes and removes members. */
#include "harness/cli/kv/kv_internal.h"

#include "base/clock.h"
#include "history/history.h"
#include "targets/node/errand.h"
#include "targets/node/node.h"

enum { STATUS_TIMEOUT_NS = 1000000000 };
enum { TICK_MS = 10 };

struct node_status {
    bool answered;
    struct wire_status status;
    char why[400];
};

static void ask_status(struct kv_cluster *k, uint32_t node, struct node_status *out) {
    out->answered = kv_ask(k, node, WIRE_ASK, bytes_of(nullptr, 0), WIRE_STATUS, STATUS_TIMEOUT_NS, &k->reply) == 0 &&
                    wire_status_decode(bytes_of(k->reply.data, k->reply.size), &out->status);
    snprintf(out->why, sizeof out->why, "%s", *k->why ? k->why : "cannot decode the node's answer");
}

static const char *role_name(uint8_t role) {
    return role < ROLES ? history_role_names[role] : "unknown";
}

static json_t *status_json(const struct kv_node *n, uint32_t number, const struct node_status *s, uint64_t lag) {
    const struct wire_status *w = &s->status;
    if (!s->answered)
        return json_pack("{s:I, s:s, s:b, s:s}", "node", (json_int_t)number, "address", n->name, "up", 0, "why",
                         s->why);
    json_t *hash = json_sprintf("%016lx", w->state_hash);
    json_t *leader = w->leader == NODE_NONE ? json_null() : json_integer(w->leader + 1);
    return json_pack("{s:I, s:s, s:b, s:s, s:I, s:o, s:I, s:I, s:I, s:I, s:o, s:b, s:s}", "node", (json_int_t)number,
                     "address", n->name, "up", 1, "role", role_name(w->role), "term", (json_int_t)w->term, "leader",
                     leader, "commit", (json_int_t)w->commit_index, "applied", (json_int_t)w->applied_index, "last",
                     (json_int_t)w->last_index, "lag", (json_int_t)lag, "state_hash", hash, "serving", w->serving != 0,
                     "reason", w->reason);
}

static void print_status_line(const struct kv_node *n, uint32_t number, const struct node_status *s, uint64_t lag) {
    const struct wire_status *w = &s->status;
    char leader[8] = "-";
    if (!s->answered) {
        printf("n%-4u %-22s down       %s\n", number, n->name, s->why);
        return;
    }
    if (w->leader != NODE_NONE) snprintf(leader, sizeof leader, "n%u", w->leader + 1u);
    printf("n%-4u %-22s %-10s %6lu  %-6s %10lu %10lu %6lu  %s\n", number, n->name, role_name(w->role), w->term, leader,
           w->commit_index, w->applied_index, lag,
           !w->serving     ? w->reason
           : w->recovering ? "recovering its state from the others"
                           : "serving");
}

/* Asks the given nodes, and the members that they tell of. `seen` is indexed by route. */
static void ask_all(struct kv_cluster *k, struct node_status seen[KV_ROUTES_MAX]) {
    uint32_t routes[KV_ROUTES_MAX];
    uint64_t asked = 0;
    for (;;) { /* Each answer may change the list. */
        uint32_t count = kv_routes_list(&k->routes, routes), i = 0;
        while (i < count && asked >> routes[i] & 1) i++;
        if (i == count) return;
        asked |= UINT64_C(1) << routes[i];
        ask_status(k, routes[i], &seen[routes[i]]);
    }
}

/* Returns the number of the node on a route, or 0 for an address that is down and belongs to no member. */
static uint32_t number_on_route(const struct kv_cluster *k, uint32_t route, const struct node_status *s) {
    if (s->answered) return s->status.node + 1u;
    for (uint8_t place = 0; place < NODES_MAX; place++)
        if (kv_route_to(&k->routes, place) == route) return place + 1u;
    return 0;
}

int kv_show_status(const struct kv_options *c, struct kv_cluster *k) {
    struct node_status seen[KV_ROUTES_MAX] = {};
    uint32_t routes[KV_ROUTES_MAX];
    uint64_t commit = 0;
    bool all = true;
    ask_all(k, seen);
    for (const struct node_status *s = seen; s < seen + KV_ROUTES_MAX; s++)
        if (s->answered && s->status.commit_index > commit) commit = s->status.commit_index;
    json_t *list = json_array();
    if (!c->json) printf("node  %-22s role         term  leader     commit    applied    lag\n", "address");
    for (uint32_t i = 0, count = kv_routes_list(&k->routes, routes); i < count; i++) {
        const struct node_status *s = &seen[routes[i]];
        uint32_t number = number_on_route(k, routes[i], s);
        uint64_t lag = s->answered ? commit - s->status.applied_index : 0;
        if (!number) continue;
        all &= s->answered && s->status.serving;
        if (c->json)
            json_array_append_new(list, status_json(&k->nodes[routes[i]], number, s, lag));
        else
            print_status_line(&k->nodes[routes[i]], number, s, lag);
    }
    kv_print_json(c, list);
    return all ? EXIT_VALID : EXIT_INVALID;
}

/* Returns the route to the leader with the highest term, or -1. Sets *leaderless if the protocol has no leaders. */
static int find_leader(struct kv_cluster *k, struct node_status *out, bool *leaderless) {
    struct node_status seen[KV_ROUTES_MAX] = {};
    int leader = -1;
    ask_all(k, seen);
    for (const struct node_status *s = seen; s < seen + KV_ROUTES_MAX; s++) {
        if (s->answered && s->status.role == ROLE_PEER) *leaderless = true;
        if (!s->answered || s->status.role != ROLE_LEADER || (leader >= 0 && s->status.term < out->status.term))
            continue;
        leader = (int)(s - seen);
        *out = *s;
    }
    return leader;
}

static int refuse_transfer(const struct kv_options *c, const char *why) {
    if (c->json) kv_print_json(c, json_pack("{s:b, s:I}", "transferred", 0, "leader", (json_int_t)0));
    fprintf(stderr, "harrow kv: the protocol of these nodes %s, so transfer does not apply\n", why);
    return EXIT_INVALID;
}

int kv_transfer(const struct kv_options *c, struct kv_cluster *k) {
    uint8_t to;
    if (kv_parse_node(c->arguments[1], &to)) return EXIT_USAGE;
    struct node_status s = {};
    int leader = -1;
    while (monotonic_ns() < k->deadline_ns) {
        bool leaderless = false;
        int route = find_leader(k, &s, &leaderless);
        if (leaderless) return refuse_transfer(c, "has no leader");
        if (k->routes.equal_replies) return refuse_transfer(c, "does not let a leader choose its successor");
        if (k->routes.index && !(k->routes.members.voters >> to & 1))
            return kv_usage("n%u is not a voter; see harrow kv member list", to + 1u);
        if (kv_route_to(&k->routes, to) == KV_NO_ROUTE)
            return kv_usage("\"%s\" is not a node: use a number from 1 to %u, the number of nodes in --nodes",
                            c->arguments[1], k->routes.given_count);
        leader = route < 0 ? -1 : s.status.node;
        if (leader == to) break;
        if (route >= 0)
            kv_ask(k, (uint32_t)route, WIRE_TRANSFER, bytes_of(&to, 1), WIRE_TYPES, STATUS_TIMEOUT_NS, &k->reply);
        kv_pause(k, monotonic_ns() + 100 * NS_PER_MS);
    }
    bool done = leader == to;
    if (c->json)
        kv_print_json(c, json_pack("{s:b, s:I}", "transferred", done, "leader", (json_int_t)leader + 1));
    else if (done)
        printf("n%u is the leader in term %lu\n", to + 1u, s.status.term);
    if (!done)
        fprintf(stderr,
                "harrow kv: n%u did not become leader in time; check that it runs and has received the whole log\n",
                to + 1u);
    return done ? EXIT_VALID : EXIT_UNKNOWN;
}

static void on_tick(uv_timer_t *timer) {
    uv_stop(timer->loop);
}

static void run_errand(struct kv_cluster *k, struct errand *e) {
    e->hub = &k->hub;
    e->seeds_count = k->routes.given_count;
    memcpy(e->seeds, k->routes.given, sizeof e->seeds);
    uv_timer_start(&k->timer, on_tick, TICK_MS, TICK_MS);
    while (e->outcome == ERRAND_PENDING && monotonic_ns() < k->deadline_ns) {
        errand_tick(e);
        uv_run(&k->loop, UV_RUN_DEFAULT);
    }
    uv_timer_stop(&k->timer);
    errand_close(e);
}

static void print_members(const struct kv_options *c, const struct errand *e) {
    const struct members *m = &e->view.members;
    if (c->json) {
        kv_print_json(c, json_pack("{s:o}", "members", members_json(m, e->leader)));
        return;
    }
    printf("node  %-9s %-22s %-22s incarnation\n", "status", "peer address", "client address");
    EACH_PLACE(place, members_all(m)) {
        struct sockaddr_in peer = member_peer_address(&m->id[place]), client = member_client_address(&m->id[place]);
        char peer_text[ADDRESS_TEXT_MAX], client_text[ADDRESS_TEXT_MAX];
        printf("n%-4u %-9s %-22s %-22s %u%s\n", place + 1, member_status(m, place), address_text(&peer, peer_text),
               address_text(&client, client_text), m->id[place].incarnation, place == e->leader ? " (leader)" : "");
    }
}

static int report_failure(const struct kv_options *c, const struct errand *e) {
    bool maybe = errand_may_have_begun(e);
    const char *what = maybe ? "the change may or may not have happened" : "nothing was changed";
    if (e->outcome != ERRAND_PENDING) {
        const char *status = e->outcome == ERRAND_REFUSED ? "refused" : "given up";
        kv_print_json(c, json_pack("{s:s, s:o?}", "status", status, "why", json_string(e->why)));
        fprintf(stderr, "harrow kv: %s: %s\n", status, e->why);
        return EXIT_INVALID;
    }
    const char *why = e->asked ? "it has not committed yet; see harrow kv member list" : e->why;
    kv_print_json(c, json_pack("{s:s, s:b, s:o?}", "status", "unknown", "ambiguous", maybe, "why", json_string(why)));
    fprintf(stderr, "harrow kv: no answer in time: %s (%s)\n", what, why);
    return EXIT_UNKNOWN;
}

static int parse_errand(const struct kv_options *c, struct errand *e) {
    static const char *const verbs[] = {
        [ERRAND_LIST] = "list", [ERRAND_ADD] = "add", [ERRAND_REMOVE] = "remove", [ERRAND_PROMOTE] = "promote"};
    const char *argument = c->arguments_count > 2 ? c->arguments[2] : nullptr;
    struct sockaddr_in addresses[NODES_MAX];
    struct error why;
    while (e->kind < ERRAND_PROMOTE && strcmp(c->arguments[1], verbs[e->kind]) != 0) e->kind++;
    if (strcmp(c->arguments[1], verbs[e->kind]) != 0 || !argument != (e->kind == ERRAND_LIST))
        return kv_usage("usage: harrow kv member" KV_MEMBER_USAGE);
    e->as_learner = c->learner;
    if (c->learner && e->kind != ERRAND_ADD) return kv_usage("--learner applies only to member add");
    if (e->kind == ERRAND_LIST) return 0;
    if (e->kind != ERRAND_ADD) return kv_parse_node(argument, &e->place);
    int count = kv_addresses("nodes", argument, addresses, &why);
    if (count != 1) return kv_usage("%s", count < 0 ? why.text : "member add takes the address of one node");
    e->newcomer = addresses[0];
    return 0;
}

int kv_member(const struct kv_options *c, struct kv_cluster *k) {
    struct errand e = {.kind = ERRAND_LIST};
    int status = parse_errand(c, &e);
    if (status) return status;
    run_errand(k, &e);
    if (e.outcome != ERRAND_DONE) return report_failure(c, &e);
    if (e.kind == ERRAND_LIST)
        print_members(c, &e);
    else if (c->json)
        kv_print_json(c, json_pack("{s:s, s:i}", "status", "ok", "node", e.place + 1));
    else
        printf("n%u is %s\n", e.place + 1u, e.change.remove ? "removed" : e.change.voters ? "a voter" : "a learner");
    return EXIT_VALID;
}
