/* The tables `network`, `cluster` and `client` of a scenario, and their defaults. */
#include "harness/script/loader/loader.h"

#include <math.h>

#define TIMEOUT_MAX_S 3600.0
#define LINUX_WRITEBACK_NS (30 * NS_PER_S) /* the default of vm.dirty_expire_centisecs */

const struct setting_row script_settings[SETTINGS_COUNT] = {
#define SETTING(constant, name, outer, settable) {name, outer, settable},
#include "harness/script/settings.def"
};

const char *const topology_names[TOPOLOGIES] = {"", "grid", "line", "total", "tree", "tree2", "tree3", "tree4"};

/* In seconds, from `harrow bench costs`; docs/costs.md names the machine. */
const double measured_costs[COSTS] = {[COST_MESSAGE] = 7.2e-6, [COST_BYTE] = 2.1e-9,  [COST_SYNC] = 190e-6,
                                      [COST_READ] = 2.9e-6,    [COST_WRITE] = 6.3e-6, [COST_APPLY] = 3.4e-6};

/* Hashes the value on top. nil and false give 0, and all tables have the same hash. */
static uint64_t value_hash(lua_State *L) {
    if (!lua_toboolean(L, -1)) return 0;
    if (lua_type(L, -1) == LUA_TSTRING) return hash_bytes(bytes_str(lua_tostring(L, -1)), 0) | 1;
    double number = lua_tonumber(L, -1);
    return hash_bytes(bytes_of(&number, sizeof number), 0) | 1;
}

static void hash_given_settings(lua_State *L, int table) {
    int top = lua_gettop(L);
    for (size_t i = 0; i < SETTINGS_COUNT; i++, lua_settop(L, top)) {
        const struct setting_row *row = &script_settings[i];
        if (row->outer && lua_getfield(L, table, row->outer) != LUA_TTABLE) continue;
        lua_getfield(L, row->outer ? -1 : table, row->name);
        script_of(L)->scenario.settings[i] = value_hash(L);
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
    w->sync_given = true;
    w->sync_min_ns = fields_list_seconds(f, "sync", at, 1);
    w->sync_max_ns = fields_list_seconds(f, "sync", at, 2);
    if (w->sync_min_ns > w->sync_max_ns) fields_fail(f, "sync", "sync: the first number is greater than the second");
    lua_pop(f->L, 1);
}

/* Reads `writeback`, which is a number of seconds, true or false. */
static void read_writeback(struct fields *f, struct world_config *w) {
    if (!fields_any(f, "writeback")) return;
    double seconds = lua_type(f->L, -1) == LUA_TNUMBER ? lua_tonumber(f->L, -1) : 0;
    if (lua_isboolean(f->L, -1))
        w->writeback_ns = lua_toboolean(f->L, -1) ? LINUX_WRITEBACK_NS : 0;
    else if (seconds >= 0.1 && seconds <= TIMEOUT_MAX_S)
        w->writeback_ns = (uint64_t)(seconds * 1e3 + 0.5) * NS_PER_MS;
    else
        fields_fail(f, "writeback", "writeback must be true, false, or from 0.1 to 3600 seconds, not %s",
                    describe_value(f->L, -1));
    lua_pop(f->L, 1);
}

/* Reads `leader`, which is a node's number, a region's name or "any", and returns the mask of those nodes. */
static uint32_t read_leader(struct fields *f, const struct world_config *w) {
    int64_t node = 0;
    const char *region = "any";
    if (!fields_any(f, "leader")) return 0;
    bool number = lua_type(f->L, -1) == LUA_TNUMBER;
    lua_pop(f->L, 1);
    f->known_count--;
    if (number) {
        fields_integer(f, "leader", 1, w->nodes, &node);
        return UINT32_C(1) << (node - 1);
    }
    fields_string(f, "leader", &region);
    uint32_t mask = regions_nodes(&w->regions, w->nodes, region);
    if (!mask && strcmp(region, "any") != 0) {
        fields_fail(f, "leader",
                    "leader: there is no region '%s' with a node; use a region, the number of a node, or \"any\"",
                    region);
    }
    return mask;
}

/* Reads the preset, and then the costs that replace its values. */
static void read_costs(struct fields *f, struct world_config *w) {
    static_assert(SETTING_APPLY_COST - SETTING_MESSAGE_COST == COSTS - 1, "each cost has a setting");
    static const char *const presets[] = {"none", "measured"};
    size_t preset = 0;
    fields_choice(f, "costs", presets, 2, &preset);
    for (size_t i = 0; i < COSTS; i++) {
        const char *name = script_settings[SETTING_MESSAGE_COST + i].name;
        double seconds = preset ? measured_costs[i] : 0, most = i == COST_BYTE ? 1e-4 : 0.5;
        if (fields_number(f, name, 0, HUGE_VAL, &seconds) && seconds > most)
            fields_fail(f, name, "%s = %g means %g seconds, but it can be at most %g; a microsecond is 1e-6", name,
                        seconds, seconds, most);
        w->costs_ps[i] = (uint64_t)(seconds * 1e12 + 0.5);
    }
}

static void read_cluster(struct fields *outer, struct world_config *w) {
    if (!fields_table(outer, "cluster")) return;
    struct fields f = fields_within(outer, "cluster", "cluster");
    size_t mode = w->reads, topology;
    fields_choice(&f, "reads", read_mode_names, 4, &mode);
    w->timeouts_given = fields_seconds(&f, "election_timeout", 0.001, TIMEOUT_MAX_S, &w->election_timeout_ns);
    w->timeouts_given |= fields_seconds(&f, "heartbeat", 0.0001, TIMEOUT_MAX_S, &w->heartbeat_ns);
    fields_count(&f, "clock_drift_ppm", 0, 500000, &w->clock_drift_ppm_max);
    fields_count(&f, "snapshot_entries", 1, 1000000000, &w->snapshot_entries);
    w->message_bytes_given = fields_count(&f, "message_bytes", 512, 16384, &w->message_bytes);
    if (fields_count(&f, "log_entries", 256, 8192, &w->log_entries) && (w->log_entries & (w->log_entries - 1)))
        fields_fail(&f, "log_entries", "log_entries must be a power of two, such as 256 or 1024");
    read_sync_time(&f, w);
    read_costs(&f, w);
    read_writeback(&f, w);
    fields_boolean(&f, "folder_sync", &w->folder_sync);
    fields_count(&f, "processors", 1, 64, &w->processors);
    if (fields_choice(&f, "topology", topology_names + 1, TOPOLOGIES - 1, &topology))
        w->topology = (enum topology)(topology + 1);
    script_of(f.L)->scenario.leader_nodes = read_leader(&f, w);
    fields_end(&f);
    if (w->heartbeat_ns >= w->election_timeout_ns) {
        fields_fail(&f, "heartbeat",
                    "the heartbeat must be shorter than the election timeout; a fifth of it is a good value");
    }
    w->reads = (enum read_mode)mode;
    lua_pop(f.L, 1);
}

static void read_client(struct fields *outer, struct world_config *w) {
    if (!fields_table(outer, "client")) return;
    struct fields f = fields_within(outer, "client", "client");
    fields_seconds(&f, "timeout", 0.001, TIMEOUT_MAX_S, &w->op_timeout_ns);
    bool has_try = fields_seconds(&f, "try_timeout", 0.001, TIMEOUT_MAX_S, &w->try_timeout_ns);
    fields_boolean(&f, "traceparent", &w->traceparent);
    if (fields_any(&f, "pinned")) {
        w->clients_stay_on_side = lua_type(f.L, -1) == LUA_TSTRING && strcmp(lua_tostring(f.L, -1), "side") == 0;
        if (!w->clients_stay_on_side && !lua_isboolean(f.L, -1))
            fields_fail(&f, "pinned", "pinned must be true, false or \"side\", not %s", describe_value(f.L, -1));
        w->clients_pinned = !w->clients_stay_on_side && lua_toboolean(f.L, -1);
        lua_pop(f.L, 1);
    }
    fields_end(&f);
    if (w->try_timeout_ns > w->op_timeout_ns) {
        if (has_try) fields_fail(&f, "try_timeout", "try_timeout is longer than the timeout of the whole operation");
        w->try_timeout_ns = w->op_timeout_ns;
    }
    lua_pop(f.L, 1);
}

static void read_bandwidth(struct fields *f, struct world_config *w) {
    double rate = 0;
    if (fields_number(f, "bandwidth", 0, 1e12, &rate) && rate > 0 && rate < 10000)
        fields_fail(f, "bandwidth",
                    "bandwidth = %g means bytes per second, and must be at least 10000; for %g Mbit/s, write %g", rate,
                    rate, rate * 125000);
    w->bandwidth = (uint64_t)rate;
}

static void read_network(struct fields *outer, struct world_config *w) {
    if (!fields_table(outer, "network")) return;
    struct fields f = fields_within(outer, "network", "network");
    bool has_jitter = fields_seconds(&f, "jitter", 0, TIMEOUT_MAX_S, &w->jitter_ns);
    w->network_given = fields_seconds(&f, "latency", 0, TIMEOUT_MAX_S, &w->latency_ns) || has_jitter;
    read_bandwidth(&f, w);
    if (fields_table(&f, "regions")) {
        regions_read(&f, w);
        lua_pop(f.L, 1);
    }
    fields_end(&f);
    if (!has_jitter && w->jitter_ns > w->latency_ns) w->jitter_ns = w->latency_ns;
    lua_pop(f.L, 1);
}

/* Refuses a latency that was obviously meant in milliseconds. The check "settings" reports milder cases after the
 * run. */
static void refuse_latency_in_ms(const struct fields *outer, const struct world_config *w) {
    if (w->regions.count || w->latency_ns < NS_PER_S || 2 * w->latency_ns <= w->op_timeout_ns + 2 * w->jitter_ns)
        return;
    struct fields f = fields_within(outer, "network", "network");
    double time = ns_to_seconds(w->latency_ns);
    fields_fail(&f, "latency",
                "latency = %g means %g seconds, so every request would time out; for %g milliseconds, write %g", time,
                time, time, time / 1000);
}

/* The defaults model a local network with half a millisecond one way, and the sync times of a small SSD. */
static const struct world_config default_world = {.target = "raft",
                                                  .mutant = "",
                                                  .nodes = 5,
                                                  .clients = 10,
                                                  .invariants = true,
                                                  .reads = READ_INDEX,
                                                  .op_timeout_ns = 5 * NS_PER_S,
                                                  .try_timeout_ns = NS_PER_S,
                                                  .election_timeout_ns = 300 * NS_PER_MS,
                                                  .heartbeat_ns = 50 * NS_PER_MS,
                                                  .clock_drift_ppm_max = 50000,
                                                  .snapshot_entries = 500,
                                                  .message_bytes = 16384,
                                                  .latency_ns = 500 * NS_PER_US,
                                                  .jitter_ns = 200 * NS_PER_US,
                                                  .sync_min_ns = 200 * NS_PER_US,
                                                  .sync_max_ns = 2 * NS_PER_MS};

const struct world_config *script_default_world(void) {
    return &default_world;
}

void world_settings_read(struct fields *scenario, struct world_config *w) {
    read_network(scenario, w); /* first, because cluster.leader may name a region */
    read_cluster(scenario, w);
    read_client(scenario, w);
    refuse_latency_in_ms(scenario, w);
    hash_given_settings(scenario->L, scenario->table);
}
