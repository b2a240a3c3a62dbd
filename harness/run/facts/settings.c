/* Collects facts: the scenario's settings, and those of them that this world or target does not apply. */
#include "harness/run/facts/collect.h"

#include "targets/node/replica.h"

/* A node process rounds times up to whole milliseconds. Above this time, the error is less than a tenth. */
#define ROUNDING_HARMLESS_NS (10 * NS_PER_MS)

static const char own_configuration[] = "a third-party system has its own configuration";

/* Whether the run is in the simulator of the bundled protocols, and so has no processes. */
static bool in_simulator(const struct runner *r) {
    return r->target->runs_in_process && !r->world->real_time;
}

static const char *why_time_rounded(const struct runner *r, uint64_t ns) {
    bool rounded = !in_simulator(r) && ns < ROUNDING_HARMLESS_NS && ns % NS_PER_MS != 0;
    return rounded ? "a node process rounds times up to whole milliseconds" : nullptr;
}

static const char *why_timeout_changed(const struct runner *r, uint64_t ns, const char *reason_of_file) {
    if (r->target->takes_settings) return why_time_rounded(r, ns);
    if (!r->target->takes_timeouts) return own_configuration;
    return *reason_of_file ? reason_of_file : nullptr;
}

static const char *why_read_mode_ignored(const struct target *t, enum read_mode mode) {
    if (t->promises.session_order) return mode == READ_LOCAL ? nullptr : "the target's setting makes reads local";
    return t->read_modes >> mode & 1 ? nullptr : "the protocol has no such reads, and reads through its log";
}

static const char *why_snapshot_entries_capped(const struct world_config *w, bool simulator) {
    static_assert(REPLICA_SNAPSHOT_ENTRIES_MAX == 16384, "the message names the limit");
    if (simulator && w->log_entries && w->snapshot_entries > w->log_entries / 4)
        return "it can be at most a quarter of log_entries";
    return w->snapshot_entries > REPLICA_SNAPSHOT_ENTRIES_MAX ? "it can be at most 16384" : nullptr;
}

static bool has_peers(const struct history *h) { /* the role of the nodes of a leaderless protocol */
    for (uint32_t i = 0; i < h->samples_count; i++)
        if (h->samples[i].kind == SAMPLE_ROLE && h->samples[i].role == ROLE_PEER) return true;
    return false;
}

/* The next two functions return NULL if the setting is applied. */
static const char *why_out_of_scope(const struct runner *r, enum setting_scope scope) {
    bool simulator = in_simulator(r);
    const char *only_simulator = simulator ? nullptr : "only for bundled protocols in the simulator";
    switch (scope) {
    case SCOPE_BUNDLED: return r->target->takes_settings ? nullptr : own_configuration;
    case SCOPE_SIMULATOR: return only_simulator;
    case SCOPE_COSTS: return world_has_costs(&r->scenario->world) ? only_simulator : nullptr;
    case SCOPE_FUSE:
        if (simulator) return "the simulator of the bundled protocols has its own disks";
        return r->world->capabilities & FAULT_WHOLE_DISKS ? nullptr : "it needs FUSE; see `harrow doctor`";
    case SCOPE_KERNEL: return simulator || r->world->real_time ? "only for real processes in simulated time" : nullptr;
    case SCOPE_NODE_PROGRAMS: return r->target->maelstrom_workloads ? nullptr : "only for node programs";
    case SCOPE_EVERYWHERE:
    case SCOPE_VARIES: break;
    }
    return nullptr;
}

static const char *why_not_applied(const struct runner *r, enum setting_id id,
                                   const struct third_party_changed_timeouts *changed) {
    const struct scenario *s = r->scenario;
    const struct world_config *w = &s->world;
    const struct target *t = r->target;
    const char *out_of_scope = why_out_of_scope(r, script_settings[id].scope);
    const char *no_latency = in_simulator(r) && w->latency_ns == 0 && w->regions.count == 0
                                 ? "the simulator needs a latency above 0, and uses its default network"
                                 : nullptr;
    if (out_of_scope) return out_of_scope;
    switch (id) {
    case SETTING_TIME: return r->time_ns == s->time_ns ? nullptr : "--time replaces it";
    case SETTING_EARLY_STOP: return s->early_stop && !t->file ? "only for target files" : nullptr;
    case SETTING_READS: return why_read_mode_ignored(t, w->reads);
    case SETTING_LEADER:
        if (!s->leader_nodes || t->transfers) return nullptr;
        if (t->third_party) return "the target file has no transfer";
        return has_peers(r->history) ? "the protocol has no leader" : "the protocol cannot transfer leadership";
    case SETTING_FILESYSTEM: return w->folder_sync ? "folder_sync replaces it" : why_out_of_scope(r, SCOPE_FUSE);
    case SETTING_SYNC: return r->world->real_time ? why_out_of_scope(r, SCOPE_FUSE) : nullptr;
    case SETTING_ELECTION_TIMEOUT: return why_timeout_changed(r, w->election_timeout_ns, changed->election_timeout);
    case SETTING_HEARTBEAT: return why_timeout_changed(r, w->heartbeat_ns, changed->heartbeat);
    case SETTING_SNAPSHOT_ENTRIES: return why_snapshot_entries_capped(w, in_simulator(r));
    case SETTING_TRY_TIMEOUT:
        return t->retries ? nullptr : "a client of a third-party system waits for its node until the timeout";
    case SETTING_TRACEPARENT:
        return !t->third_party && w->traceparent ? "clients of the bundled protocols do not use HTTP" : nullptr;
    case SETTING_LATENCY: return w->regions.count ? "the regions have their own latencies" : no_latency;
    case SETTING_JITTER: return w->jitter_ns ? no_latency : nullptr;
    default: assert(script_settings[id].scope != SCOPE_VARIES);
    }
    return nullptr;
}

static bool is_set_by_name(const struct run_options *o, enum setting_id id) {
    for (size_t i = 0; i < o->sets_count; i++)
        if (strcmp(o->sets[i].key, script_settings[id].name) == 0) return true;
    return false;
}

/* Returns the scenario as it is without --set, which may have changed settings through a parameter; or NULL. */
static struct script *load_without_sets(const struct runner *r) {
    struct run_options plain = *r->options;
    plain.sets_count = 0;
    return r->options->sets_count && !r->scenario->drawn ? run_load_script(&plain, nullptr) : nullptr;
}

static void collect_unapplied(const struct runner *r, const struct third_party_changed_timeouts *changed,
                              struct facts *f) {
    struct settings_facts *s = &f->setup.settings;
    struct script *plain = nullptr;
    s->unapplied = arena_alloc(&f->arena, (SETTINGS_COUNT + 1) * sizeof *s->unapplied);
    for (enum setting_id id = 0; id < SETTINGS_COUNT; id++) {
        /* --time normally replaces the scenario's time, so that is reported only if --set time was also given. */
        bool given = r->scenario->settings[id] && (id != SETTING_TIME || is_set_by_name(r->options, id));
        const char *why = given ? why_not_applied(r, id, changed) : nullptr;
        if (!why) continue;
        if (s->unapplied_count == 0) plain = load_without_sets(r);
        bool differs = plain && script_scenario(plain)->settings[id] != r->scenario->settings[id];
        s->unapplied[s->unapplied_count++] =
            (struct unapplied_setting){.name = script_settings[id].name,
                                       .why = arena_copy(&f->arena, why, strlen(why) + 1),
                                       .asked = differs || is_set_by_name(r->options, id),
                                       .of_target = why == own_configuration};
    }
    script_free(plain);

    /* An unused rate does not count as asked for, since a shrunk scenario keeps the original run's --set rate. */
    if (r->scenario->rate_unused)
        s->unapplied[s->unapplied_count++] = (struct unapplied_setting){"rate", "the scenario lists its operations"};
}

void collect_settings(const struct runner *r, struct facts *f) {
    const struct world_config *w = &r->scenario->world;
    bool pinned = w->clients_pinned || w->clients_stay_on_side;
    f->setup.settings = (struct settings_facts){
        .pinned_by_set = pinned && is_set_by_name(r->options, SETTING_PINNED) && !r->scenario->drawn,
        .election_timeout_ns = w->election_timeout_ns,
        .heartbeat_ns = w->heartbeat_ns,
        .latency_ns = w->latency_ns,
        .jitter_ns = w->jitter_ns,
        .sync_ns = w->sync_min_ns,
        .sync_max_ns = w->sync_max_ns,
        .bandwidth = w->bandwidth,
        .message_bytes = w->message_bytes,
    };

    struct third_party_changed_timeouts changed = {};
    struct error e;
    if (r->target->takes_timeouts && w->timeouts_given &&
        third_party_changed_timeouts(r->target->file, r->target->spec, w->election_timeout_ns, w->heartbeat_ns,
                                     &changed, &e))
        f->setup.settings.error = arena_copy(&f->arena, e.text, strlen(e.text) + 1);
    else
        collect_unapplied(r, &changed, f);
}
