/* Reads the tables `network`, `cluster` and `client` of a scenario, as the rows of settings.def describe them. */
#include "harness/script/loader/loader.h"

#include <ctype.h>
#include <math.h>

#define LINUX_WRITEBACK_NS (30 * NS_PER_S) /* the default of vm.dirty_expire_centisecs */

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

static const char *region_hint(lua_State *L, const struct regions *r, const char *typed) {
    const char *names[REGIONS_MAX] = {};
    for (uint32_t i = 0; i < r->count; i++) {
        if (strcmp(r->name[i], typed) == 0) return "";
        names[i] = r->name[i];
    }
    return did_you_mean(L, typed, names, r->count);
}

/* Pops the name of a region, or its number from 1, and returns its index. */
static uint8_t pop_region(const struct fields *f, const char *field, const struct regions *r) {
    lua_State *L = f->L;
    lua_Integer number = lua_type(L, -1) == LUA_TNUMBER ? lua_tointeger(L, -1) : 0;
    for (uint32_t i = 0; i < r->count && lua_type(L, -1) == LUA_TSTRING; i++)
        if (strcmp(r->name[i], lua_tostring(L, -1)) == 0) number = (lua_Integer)i + 1;
    if (number < 1 || number > r->count) {
        const char *typed = text_of(L, -1);
        fields_fail(f, field, "%s: there is no region %s%s", field, typed, region_hint(L, r, typed));
    }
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
    struct fields f = fields_within(outer, "network.regions.clients");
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
        r->weighted = true;
        lua_pop(f->L, 1);
        return;
    }
    uint8_t all = pop_region(f, "clients", r);
    for (uint32_t i = 0; i < r->count; i++) r->clients[i] = i == all ? clients : 0;
    r->weighted = true;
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
        const char *name = lua_pushfstring(L, "rtt: row %d", (int)from + 1);
        for (uint32_t to = 0; to < r->count; to++)
            r->one_way_ns[from][to] = fields_list_seconds(f, "rtt", name, at + 1, to + 1) / 2;
        lua_pop(L, 2);
    }
    lua_pop(L, 1);
}

/*| @type Regions [scenarios/regions]
 *| Where the nodes and clients are, and how far apart.
 *|
 *| The number of nodes plus the number of regions can be at most 30.
 *|
 *| The output of `harrow run --json` has a list `regions`, with objects such as
 *| `{"name":"eu","nodes":[1,2],"clients":6,"rtt_ms":[1.0,80.0]}`.
 *| @option names string[] = required -- the names of the regions, made of letters, digits, `-` and `_`
 *| @option placement (string|integer)[] = required -- the region of each node, by name or by number from 1. If
 *|   the list omits the spare slots, the first spare is in the region of node 1, and so on
 *| @option clients table<string, integer>|string|integer = spread evenly -- the number of clients in each region, or
 *|   the one region that has all clients
 *| @option rtt seconds[][] = required -- the round-trip times, with one row and one column for each region */

/* The numbers of nodes and clients must already be set. */
static void read_regions(struct fields *network, struct world_config *w) {
    if (!fields_table(network, "regions")) return;
    struct fields f = fields_within(network, "network.regions");
    read_region_names(&f, &w->regions);
    if (w->nodes + w->regions.count > ENDPOINTS_MAX)
        fields_fail(&f, "names", "names: a run has at most %d nodes and regions in all, not %u nodes and %u regions",
                    ENDPOINTS_MAX, w->nodes, w->regions.count);
    read_placement(&f, &w->regions, w->nodes - w->spares, w->nodes);
    read_client_placement(&f, &w->regions, w->clients);
    read_rtt(&f, &w->regions);
    fields_end(&f);
    lua_pop(f.L, 1);
}

/* Hashes the value on top. nil and false give 0, and all tables have the same hash. */
static uint64_t value_hash(lua_State *L) {
    if (!lua_toboolean(L, -1)) return 0;
    if (lua_type(L, -1) == LUA_TSTRING) return hash_bytes(bytes_str(lua_tostring(L, -1)), 0) | 1;
    double number = lua_tonumber(L, -1);
    return hash_bytes(bytes_of(&number, sizeof number), 0) | 1;
}

static void hash_given_settings(lua_State *L, int table) {
    int top = lua_gettop(L);
    EACH_SETTING(row) {
        if (!row->table || lua_getfield(L, table, row->table) == LUA_TTABLE) {
            lua_getfield(L, row->table ? -1 : table, row->name);
            script_of(L)->scenario.settings[row->id] = value_hash(L);
        }
        lua_settop(L, top);
    }
}

static void read_sync_time(struct fields *f, struct world_config *w) {
    if (!fields_any(f, "sync")) return;
    if (lua_type(f->L, -1) == LUA_TNUMBER) { /* one number is both minimum and maximum */
        lua_createtable(f->L, 2, 0);
        for (lua_Integer i = 1; i <= 2; i++) {
            lua_pushvalue(f->L, -2);
            lua_rawseti(f->L, -2, i);
        }
        lua_replace(f->L, -2);
    }
    int at = lua_gettop(f->L);
    if (!lua_istable(f->L, at) || lua_rawlen(f->L, at) != 2) {
        fields_fail(f, "sync", "sync must be a number of seconds, or a range { minimum, maximum }");
    }
    w->sync_min_ns = fields_list_seconds(f, "sync", "sync", at, 1);
    w->sync_max_ns = fields_list_seconds(f, "sync", "sync", at, 2);
    if (w->sync_min_ns > w->sync_max_ns) fields_fail(f, "sync", "sync: the first number is greater than the second");
    lua_pop(f->L, 1);
}

/* Reads `writeback`, which is a number of seconds, true or false. */
static void read_writeback(struct fields *f, const struct setting_row *row, struct world_config *w) {
    if (!fields_any(f, "writeback")) return;
    double seconds = lua_type(f->L, -1) == LUA_TNUMBER ? lua_tonumber(f->L, -1) : 0;
    if (lua_isboolean(f->L, -1))
        w->writeback_ns = lua_toboolean(f->L, -1) ? LINUX_WRITEBACK_NS : 0;
    else if (seconds >= row->low && seconds <= row->high)
        w->writeback_ns = (uint64_t)(seconds * 1e3 + 0.5) * NS_PER_MS;
    else
        fields_fail(f, "writeback", "writeback must be true, false, or from %g to %g seconds, not %s", row->low,
                    row->high, describe_value(f->L, -1));
    lua_pop(f->L, 1);
}

/* Reads `leader`, which is a node's number, a region's name or "any", and returns the mask of those nodes. */
static uint32_t read_leader(struct fields *f, const struct world_config *w) {
    int64_t node = 0;
    const char *region = "any";
    if (fields_type(f, "leader") == LUA_TNUMBER) {
        fields_integer(f, "leader", 1, w->nodes, &node);
        return UINT32_C(1) << (node - 1);
    }
    fields_string(f, "leader", &region);
    uint32_t mask = regions_nodes(&w->regions, w->nodes, region);
    if (!mask && strcmp(region, "any") != 0) {
        fields_fail(f, "leader",
                    "leader: there is no region '%s' with a node; use a region, the number of a node, or \"any\"%s",
                    region, region_hint(f->L, &w->regions, region));
    }
    return mask;
}

static void read_preset(struct fields *f, struct world_config *w) {
    static const char *const presets[] = {"none", "measured"};
    size_t preset = 0;
    fields_choice(f, "costs", presets, 2, &preset);
    for (size_t i = 0; i < COSTS && preset; i++) w->costs_ps[i] = (uint64_t)(measured_costs[i] * 1e12 + 0.5);
}

static void read_cost(struct fields *f, const struct setting_row *row, struct world_config *w) {
    double seconds;
    if (!fields_number(f, row->name, row->low, HUGE_VAL, &seconds)) return;
    if (seconds > row->high)
        fields_fail(f, row->name, "%s = %g means %g seconds, but it can be at most %g; a microsecond is 1e-6",
                    row->name, seconds, seconds, row->high);
    setting_set(row, w, (uint64_t)(seconds * 1e12 + 0.5));
}

static void read_pinned(struct fields *f, struct world_config *w) {
    if (!fields_any(f, "pinned")) return;
    w->clients_stay_on_side = lua_type(f->L, -1) == LUA_TSTRING && strcmp(lua_tostring(f->L, -1), "side") == 0;
    if (!w->clients_stay_on_side && !lua_isboolean(f->L, -1))
        fields_fail(f, "pinned", "pinned must be true, false or \"side\", not %s", describe_value(f->L, -1));
    w->clients_pinned = !w->clients_stay_on_side && lua_toboolean(f->L, -1);
    lua_pop(f->L, 1);
}

static void read_bandwidth(struct fields *f, const struct setting_row *row, struct world_config *w) {
    double rate = 0;
    if (fields_number(f, "bandwidth", 0, row->high, &rate) && rate > 0 && rate < row->low)
        fields_fail(f, "bandwidth",
                    "bandwidth = %g means bytes per second, and must be at least %g; for %g Mbit/s, write %g", rate,
                    row->low, rate, rate * 125000);
    w->bandwidth = (uint64_t)rate;
}

static void read_setting(struct fields *f, const struct setting_row *row, struct world_config *w) {
    void *member = (char *)w + row->offset;
    uint32_t low = (uint32_t)row->low;
    size_t choice;
    switch (row->form) {
    case FORM_SWITCH: fields_boolean(f, row->name, member); break;
    case FORM_COUNT: fields_count(f, row->name, low, (uint32_t)row->high, member); break;
    case FORM_CHOICE:
        if (fields_choice(f, row->name, row->choices + low, (size_t)row->high - low + 1, &choice))
            setting_set(row, w, low + choice);
        break;
    case FORM_SECONDS: fields_seconds(f, row->name, row->low, row->high, member); break;
    case FORM_COST: read_cost(f, row, w); break;
    case FORM_SYNC: read_sync_time(f, w); break;
    case FORM_WRITEBACK: read_writeback(f, row, w); break;
    case FORM_PINNED: read_pinned(f, w); break;
    case FORM_BANDWIDTH: read_bandwidth(f, row, w); break;
    case FORM_LEADER: script_of(f->L)->scenario.leader_nodes = read_leader(f, w); break;
    case FORM_PRESET: read_preset(f, w); break;
    case FORM_REGIONS: read_regions(f, w); break;
    case FORM_OWN: break;
    }
}

/* Reads one table of settings, if the scenario has it. Leaves it or nil on the stack, for later errors. */
static struct fields read_table(struct fields *scenario, const char *table, struct world_config *w) {
    bool present = fields_table(scenario, table);
    if (!present) lua_pushnil(scenario->L);
    struct fields f = fields_within(scenario, table);
    if (!present) return f;
    EACH_SETTING(row)
        if (setting_is_in(row, table)) read_setting(&f, row, w);
    fields_end(&f);
    return f;
}

/* Refuses a latency that was obviously meant in milliseconds. The check "settings" reports milder cases after the
 * run. */
static void refuse_latency_in_ms(const struct fields *network, const struct world_config *w) {
    if (w->regions.count || w->latency_ns < NS_PER_S || 2 * w->latency_ns <= w->op_timeout_ns + 2 * w->jitter_ns)
        return;
    double time = ns_to_seconds(w->latency_ns);
    fields_fail(network, "latency",
                "latency = %g means %g seconds, so every request would time out; for %g milliseconds, write %g", time,
                time, time, time / 1000);
}

/*| @field Scenario.cluster ClusterSettings [scenarios/scenario-settings]
 *| The [settings of the nodes](scenarios.md#cluster-settings).
 *| @example cluster = { reads = "lease", election_timeout = 0.5 }
 *|
 *| @field Scenario.client ClientSettings
 *| The [settings of the clients](scenarios.md#client-settings).
 *| @example client = { timeout = 2 }
 *|
 *| @field Scenario.network NetworkSettings
 *| The [settings of the network](scenarios.md#network-settings).
 *| @example network = { latency = 0.01, jitter = 0.002 }
 *|
 *| @type ClusterSettings [scenarios/cluster-settings]
 *| The table `cluster` of a scenario.
 *|
 *| @type ClientSettings [scenarios/client-settings]
 *| The table `client` of a scenario.
 *|
 *| @type NetworkSettings [scenarios/network-settings]
 *| The table `network` of a scenario. */
void world_settings_read(struct fields *scenario, struct world_config *w) {
    const uint64_t *given = script_of(scenario->L)->scenario.settings;
    struct fields network = read_table(scenario, "network", w); /* first, because cluster.leader may name a region */
    struct fields cluster = read_table(scenario, "cluster", w);
    struct fields client = read_table(scenario, "client", w);
    hash_given_settings(scenario->L, scenario->table);
    w->network_given = given[SETTING_LATENCY] || given[SETTING_JITTER];
    w->timeouts_given = given[SETTING_ELECTION_TIMEOUT] || given[SETTING_HEARTBEAT];
    w->sync_given = given[SETTING_SYNC];
    w->message_bytes_given = given[SETTING_MESSAGE_BYTES];

    if (!given[SETTING_JITTER] && w->jitter_ns > w->latency_ns) w->jitter_ns = w->latency_ns;
    if (!given[SETTING_TRY_TIMEOUT] && w->try_timeout_ns > w->op_timeout_ns) w->try_timeout_ns = w->op_timeout_ns;
    if (w->log_entries & (w->log_entries - 1))
        fields_fail(&cluster, "log_entries", "log_entries must be a power of two, such as 256 or 1024");
    if (w->heartbeat_ns >= w->election_timeout_ns)
        fields_fail(&cluster, "heartbeat",
                    "the heartbeat must be shorter than the election timeout; a fifth of it is a good value");
    if (w->try_timeout_ns > w->op_timeout_ns)
        fields_fail(&client, "try_timeout", "try_timeout is longer than the timeout of the whole operation");
    refuse_latency_in_ms(&network, w);
    lua_pop(scenario->L, 3);
}
