/* harrow kv member: lists, adds, promotes and removes the members of a cluster. */
#include "harness/cli/kv/kv_internal.h"

#include "base/clock.h"
#include "targets/node/errand.h"
#include "targets/node/node.h"

enum { TICK_MS = 10 };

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
    const char *argument = c->arguments_count > 2 ? c->arguments[2] : NULL;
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
