/* The regions of a scenario: network = { regions = { names, placement, clients, rtt } }. */
#include "harness/script/loader/loader.h"

#include <ctype.h>

static void read_region_names(struct fields *f, struct regions *r) {
    lua_State *L = f->L;
    if (!fields_table(f, "names")) fields_fail(f, "names", "names is missing; it is the list of region names");
    size_t count = lua_rawlen(L, -1);
    if (count < 1 || count > REGIONS_MAX) fields_fail(f, "names", "names must list 1 to %d regions", REGIONS_MAX);
    for (r->count = 0; r->count < count; r->count++) {
        lua_rawgeti(L, -1, r->count + 1);
        const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
        size_t size = strlen(name);
        bool valid = size > 0 && size < REGION_NAME_MAX && strcmp(name, "any") != 0;
        for (size_t i = 0; i < size; i++) valid = valid && (isalnum((unsigned char)name[i]) || strchr("-_", name[i]));
        for (uint32_t i = 0; i < r->count; i++) valid = valid && strcmp(r->name[i], name) != 0;
        if (!valid) {
            fields_fail(
                f, "names",
                "names: %s cannot be the name of a region; names are unique and consist of letters, digits, - and _",
                text_of(L, -1));
        }
        memcpy(r->name[r->count], name, size + 1);
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
}

/* Pops the name of a region, or its number from 1, and returns its index. */
static uint8_t pop_region(const struct fields *f, const char *field, const struct regions *r) {
    lua_State *L = f->L;
    lua_Integer number = lua_type(L, -1) == LUA_TNUMBER ? lua_tointeger(L, -1) : 0;
    for (uint32_t i = 0; i < r->count && lua_type(L, -1) == LUA_TSTRING; i++)
        if (strcmp(r->name[i], lua_tostring(L, -1)) == 0) number = (lua_Integer)i + 1;
    if (number < 1 || number > r->count) fields_fail(f, field, "%s: there is no region %s", field, text_of(L, -1));
    lua_pop(L, 1);
    return (uint8_t)(number - 1);
}

/* Spare places that the list leaves out repeat the regions of the first nodes. */
static void read_placement(struct fields *f, struct regions *r, uint32_t nodes, uint32_t places) {
    lua_State *L = f->L;
    if (!fields_table(f, "placement"))
        fields_fail(f, "placement", "placement is missing; it lists the region of each node");
    size_t listed = lua_rawlen(L, -1);
    if (listed < nodes || listed > places) {
        fields_fail(f, "placement", "placement must list one region for each of the %u nodes, but it has %llu", nodes,
                    (unsigned long long)listed);
    }
    for (uint32_t i = 0; i < places; i++) {
        lua_rawgeti(L, -1, (i < listed ? i : i % nodes) + 1);
        r->of_node[i] = pop_region(f, "placement", r);
    }
    lua_pop(L, 1);
}

/* Reads the table on top, which maps the names of regions to numbers of clients. */
static void read_client_counts(struct fields *outer, struct regions *r, uint32_t clients) {
    struct fields f = fields_within(outer, NULL, "network.regions.clients");
    f.outer = "network";
    int64_t sum = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        r->clients[i] = 0;
        fields_count(&f, r->name[i], 0, clients, &r->clients[i]);
        sum += r->clients[i];
    }
    fields_end(&f);
    if (sum != clients)
        fields_fail(outer, "clients", "clients: the scenario has %u clients, but the regions have %lld in total",
                    clients, (long long)sum);
}

static void read_client_placement(struct fields *f, struct regions *r, uint32_t clients) {
    for (uint32_t i = 0; i < r->count; i++) r->clients[i] = clients / r->count + (i < clients % r->count);
    if (!fields_any(f, "clients")) return;
    if (lua_istable(f->L, -1)) {
        read_client_counts(f, r, clients);
        lua_pop(f->L, 1);
        return;
    }
    uint8_t all = pop_region(f, "clients", r);
    for (uint32_t i = 0; i < r->count; i++) r->clients[i] = i == all ? clients : 0;
}

static void read_rtt(struct fields *f, struct regions *r) {
    lua_State *L = f->L;
    if (!fields_table(f, "rtt")) {
        fields_fail(f, "rtt",
                    "rtt is missing; it has one row per region, with the round-trip time in seconds to each region");
    }
    int at = lua_gettop(L);
    if (lua_rawlen(L, at) != r->count) fields_fail(f, "rtt", "rtt needs one row for each of the %u regions", r->count);
    for (uint32_t from = 0; from < r->count; from++) {
        lua_rawgeti(L, at, from + 1);
        if (!lua_istable(L, -1) || lua_rawlen(L, -1) != r->count) {
            fields_fail(f, "rtt", "rtt: row %u must have %u numbers", from + 1, r->count);
        }
        for (uint32_t to = 0; to < r->count; to++)
            r->one_way_ns[from][to] = fields_list_seconds(f, "rtt", lua_gettop(L), to + 1) / 2;
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
}

void regions_read(struct fields *network, struct world_config *w) {
    struct fields f = fields_within(network, NULL, "network.regions");
    f.outer = "network"; /* errors report the line of `network` */
    read_region_names(&f, &w->regions);
    if (w->nodes + w->regions.count > ENDPOINTS_MAX)
        fields_fail(&f, "names", "names: a run has at most %d nodes and regions in all, not %u nodes and %u regions",
                    ENDPOINTS_MAX, w->nodes, w->regions.count);
    read_placement(&f, &w->regions, w->nodes - w->spares, w->nodes);
    read_client_placement(&f, &w->regions, w->clients);
    read_rtt(&f, &w->regions);
    fields_end(&f);
}
