/* Decides which node a client asks next; see struct kv_routes. */
#include "harness/cli/kv/kv.h"

static bool same_address(const struct sockaddr_in *a, const struct sockaddr_in *b) {
    return a->sin_addr.s_addr == b->sin_addr.s_addr && a->sin_port == b->sin_port;
}

void kv_routes_learn(struct kv_routes *r, struct bytes hello) {
    struct wire_members said;
    if (!wire_members_decode(hello, &said) || !said.members.voters || said.index == 0) return;
    if (said.index < r->index) return;
    r->index = said.index;
    r->members = said.members;
    EACH_PLACE(place, members_all(&r->members)) r->of_member[place] = member_client_address(&r->members.id[place]);
}

struct sockaddr_in kv_route_address(const struct kv_routes *r, uint32_t route) {
    return route < NODES_MAX ? r->given[route] : r->of_member[route - NODES_MAX];
}

uint32_t kv_route_to(const struct kv_routes *r, uint8_t place) {
    if (!r->index) return place < r->given_count ? place : KV_NO_ROUTE;
    if (place >= NODES_MAX || !(members_all(&r->members) >> place & 1)) return KV_NO_ROUTE;
    for (uint32_t route = 0; route < r->given_count; route++)
        if (same_address(&r->given[route], &r->of_member[place])) return route;
    return NODES_MAX + (uint32_t)place;
}

uint32_t kv_routes_list(const struct kv_routes *r, uint32_t out[KV_ROUTES_MAX]) {
    uint32_t count = 0, listed = 0;
    EACH_PLACE(place, members_all(&r->members)) {
        out[count] = kv_route_to(r, (uint8_t)place);
        listed |= 1u << out[count++];
    }
    for (uint32_t route = 0; route < r->given_count; route++)
        if (!(listed >> route & 1)) out[count++] = route;
    return count;
}

uint32_t kv_route_after(const struct kv_routes *r, uint32_t route, uint32_t *turn) {
    uint32_t all[KV_ROUTES_MAX], count = kv_routes_list(r, all);
    if (!r->index) return (route + 1) % r->given_count;
    if (all[*turn % count] == route) ++*turn;
    return all[(*turn)++ % count];
}
