/* Runs a scenario in a worker, fills in its report, and measures its figures for comparisons and baselines. */
#include "harness/search/internal.h"

#include <math.h>
#include <sys/param.h>

#include "harness/run/judge/judge.h"
#include "harness/search/note_counts.h"
#include "harness/search/properties.h"

#define VIOLATIONS_BYTES_MAX 1400u /* of pool_report.findings */
#define REASON_BYTES_MAX 160u      /* of each further violation; its stored run has the rest */

/* A worker reuses the runner and the run database for all its runs. */
static struct runner *runner;
static struct rundb *rundb;
static struct run_result last_result;

void worker_reset(void) {
    runner = nullptr;
    rundb = nullptr;
}

const volatile sig_atomic_t *repetition_interrupts(const struct run_options *o) {
    return o->target->runs_in_process ? nullptr : &interrupt_count;
}

struct run_options options_to_repeat(struct run_options o, const struct run_result *r) {
    if (o.fail_fast && r->main_ns && r->main_ns < r->time_ns && !*r->invariant) o.time_ns = r->main_ns;
    o.fail_fast = false;
    o.revealed = r->revealed;
    return o;
}

/* Returns the violations besides the one that decides. If there are many, their reasons make room for their causes. */
static json_t *further_violations(const struct run_result *r, bool *is_cut) {
    json_t *all = json_array(), *seen = json_object();
    for (size_t i = 0; r->verdict == VERDICT_INVALID && i + r->known.checks < r->checks_count; i++) {
        const struct check_result *c = &r->checks[i];
        char cause[CAUSE_BYTES], why[REASON_BYTES_MAX] = "";
        if (c->verdict != VERDICT_INVALID) continue;
        cause_of_check(c, cause);
        if (strcmp(cause, r->cause) == 0 || json_object_get(seen, cause)) continue;
        json_object_set_new_nocheck(seen, cause, json_true());
        string_append(why, sizeof why, "%s%s: %s", location_prefix(c).text, c->name, c->detail);
        mark_if_cut(why, sizeof why);
        json_array_append_new(all, json_pack("{s:o, s:o, s:o}", "check", json_text(c->name), "cause", json_text(cause),
                                             "why", json_text(why)));
    }
    json_decref(seen);

    for (size_t i = json_array_size(all); i-- > 0 && json_dumpb(all, nullptr, 0, JSON_COMPACT) > VIOLATIONS_BYTES_MAX;)
        json_object_del(json_array_get(all, i), "why");
    for (*is_cut = false; json_dumpb(all, nullptr, 0, JSON_COMPACT) > VIOLATIONS_BYTES_MAX; *is_cut = true)
        json_array_remove(all, json_array_size(all) - 1);
    return all;
}

bool report_violation(const struct pool_report *r, size_t number, struct pool_report *out) {
    *out = *r;
    json_t *item, *packed = number && *r->findings ? json_loads(r->findings, 0, nullptr) : nullptr;
    size_t i;
    json_array_foreach(packed, i, item) {
        if (!json_is_object(item) || --number) continue;
        snprintf(out->check, sizeof out->check, "%s", json_text_at(item, "check"));
        snprintf(out->cause, sizeof out->cause, "%s", json_text_at(item, "cause"));
        snprintf(out->why, sizeof out->why, "%s", json_text_at(item, json_object_get(item, "why") ? "why" : "cause"));
        break;
    }
    json_decref(packed);
    return number == 0;
}

/* Packs into the report the simulated kernel's findings as arrays, then the further violations as objects, and then
 * the notes. */
static void findings_pack(const struct run_result *r, struct pool_report *out) {
    const size_t room = sizeof out->findings - 1;
    bool has_more;
    json_t *packed = json_array(), *violations = further_violations(r, &has_more);
    if (has_more) json_array_append_new(violations, json_integer(NOTE_MORE_VIOLATIONS));
    size_t kernel_room = room - notes_bytes_min(&r->notes) - json_dumpb(violations, nullptr, 0, JSON_COMPACT);
    for (int kind = FINDING_KINDS - 1; kind >= 0; kind--) { /* the gravest first, in case not all of them fit */
        for (size_t i = 0; i < json_array_size(r->findings); i++) {
            const json_t *f = json_array_get(r->findings, i);
            json_t *name = json_object_get(f, "kind");
            if (strcmp(json_string_value(name), history_finding_names[kind]) == 0)
                json_array_append_new(
                    packed, json_pack("[O, O, O]", name, json_object_get(f, "program"), json_object_get(f, "what")));
        }
    }
    for (size_t kept = json_array_size(packed); json_dumpb(packed, nullptr, 0, JSON_COMPACT) > kernel_room;) {
        json_array_remove(packed, kept);
        json_array_set_new(packed, --kept,
                           json_pack("[s, s, s]", history_finding_names[FINDING_UNSUPPORTED], "some programs",
                                     "more findings than fit here; run a seed to see all of them"));
    }
    json_array_extend(packed, violations);
    json_decref(violations);
    notes_pack(&r->notes, packed, room);
    if (json_array_size(packed))
        out->findings[json_dumpb(packed, out->findings, sizeof out->findings, JSON_COMPACT)] = 0;
    json_decref(packed);
}

static json_t *find_or_add(json_t *all, const json_t *packed) {
    static const char *const keys[] = {"kind", "program", "what"};
    json_t *known;
    size_t i, same;
    json_array_foreach(all, i, known) {
        for (same = 0; same < 3 && json_equal(json_object_get(known, keys[same]), json_array_get(packed, same));)
            same++;
        if (same == 3) return known;
    }
    known = json_object();
    for (i = 0; i < 3; i++) json_object_set(known, keys[i], json_array_get(packed, i));
    json_array_append_new(all, known);
    return known;
}

void findings_collect(json_t **all, const struct pool_report *r, uint64_t seed) {
    json_t *packed = *r->findings ? json_loads(r->findings, 0, nullptr) : nullptr;
    if (!*all) *all = json_array();
    for (size_t i = 0; json_is_array(json_array_get(packed, i)); i++) {
        json_t *known = find_or_add(*all, json_array_get(packed, i));
        json_int_t seeds = json_integer_at(known, "seeds");
        if (!seeds || (json_int_t)seed < json_integer_at(known, "seed"))
            json_object_set_new(known, "seed", json_integer((json_int_t)seed));
        json_object_set_new(known, "seeds", json_integer(seeds + 1));
    }
    json_decref(packed);
}

static void record_unknown_checks(const struct run_result *r, struct pool_report *out) {
    const struct check_result *first = nullptr;
    for (const struct check_result *c = r->checks; c < r->checks + r->checks_count; c++) {
        if (c->verdict != VERDICT_UNKNOWN || c->stopped) continue; /* without the violation, it would go on */
        if (!first || (first->not_exercised && !c->not_exercised)) first = c;
        out->unknown_checks |= UINT64_C(1) << hash_bytes(bytes_str(c->name), 0) % 63;
    }
    out->only_untested = r->verdict == VERDICT_UNKNOWN && first && first->not_exercised;
    if (first)
        snprintf(out->undecided, sizeof out->undecided, "%s%s%s", first->name, first->reason ? ": " : "",
                 first->reason ? first->reason : "");
}

bool fails_alike(const struct run_result *a, const struct run_result *b) {
    if (a->verdict != VERDICT_INVALID || b->verdict != VERDICT_INVALID) return false;
    return strcmp(a->cause, b->cause) == 0 || (run_has_stopped_check(a) && run_has_violation(b, a->cause)) ||
           (run_has_stopped_check(b) && run_has_violation(a, b->cause));
}

static void keep_result(const struct run_result *r) {
    run_result_free(&last_result);
    last_result = *r;
}

const struct run_result *worker_last_result(void) {
    return &last_result;
}

const struct history *worker_last_history(void) {
    return runner_history(runner);
}

const struct fault_kinds *worker_last_fault_kinds(void) {
    return runner_fault_kinds(runner);
}

void worker_describe(const struct run_result *r, struct pool_report *out) {
    const struct check_result *deciding = run_deciding_check(r);
    out->verdict = r->verdict;
    out->asked_needs = r->asked_needs;
    out->only_speed = r->only_speed;
    out->ops_ok = r->ops_ok;
    out->faults = r->faults;
    out->ops = r->ops_ok + r->ops_fail + r->ops_info;
    snprintf(out->cause, sizeof out->cause, "%s", r->cause);
    snprintf(out->invariant, sizeof out->invariant, "%s", r->invariant);
    record_unknown_checks(r, out);
    out->is_over_budget = r->is_over_budget;
    if (json_array_size(r->findings) || r->notes.count || r->verdict == VERDICT_INVALID) findings_pack(r, out);
    out->lies_in = deciding ? deciding->lies_in : 0;
    out->seen_through = deciding ? deciding->seen_through : 0;
    out->events = r->events;
    out->trace_hash = r->trace_hash;
    out->end_ns = (uint64_t)(r->virtual_seconds * 1e9);
    out->wall_seconds = r->wall_seconds;
    snprintf(out->check, sizeof out->check, "%s", deciding ? deciding->name : "");
    snprintf(out->why, sizeof out->why, "%s", r->why);
    snprintf(out->workload, sizeof out->workload, "%s", r->workload);
    snprintf(out->run, sizeof out->run, "%s", r->run_id);
}

const struct history *worker_run(const char *rundb_path, const struct run_options *options, uint64_t seed,
                                 const volatile sig_atomic_t *interrupted, struct pool_report *out,
                                 struct run_result *result) {
    struct error e = {};
    struct run_result own;
    struct run_options o = *options;
    o.seed = seed;
    bool stored = o.report || world_is_real_time(o.world);
    o.output.skip_hash = !result && o.target->runs_in_process && !stored;
    o.observers.interrupts = interrupted;
    o.observers.shows_slow_start = false;
    if (!runner) runner = runner_new();
    if (!rundb && stored) rundb = rundb_open(rundb_path, false, &e); /* if this fails, the runner reports it */
    o.rundb = stored ? rundb : nullptr;
    o.progress = pool_heartbeat;
    struct run_result *r = result ? result : &own;
    int status = runner_run(runner, &o, r, &e);
    out->interrupted = interrupted && *interrupted && (status || r->verdict == VERDICT_UNKNOWN);
    out->failed_start = r->failed_start;
    if (status) {
        out->refused = status == EXIT_USAGE;
        out->refused_needs = r->refused_needs;
        out->crashed = !out->refused;
        out->verdict = VERDICT_UNKNOWN;
        snprintf(out->check, sizeof out->check, "%s", out->refused ? "scenario" : "internal-error");
        snprintf(out->why, sizeof out->why, "%.*s", (int)sizeof out->why - 1, e.text);
        snprintf(out->cause, sizeof out->cause, "%s", r->cause);
        out->known = r->known.entries;
        return nullptr;
    }
    worker_describe(r, out);
    if (!result) keep_result(&own);
    return runner_history(runner);
}

void worker_store_for_notes(struct tally *claimed, const char *rundb_path, struct run_options o,
                            const volatile sig_atomic_t *interrupted, struct pool_report *r) {
    if (*interrupted || !notes_claim_run(claimed, &last_result) || *r->run) return;
    struct pool_report stored = {};
    o.report = true;
    if (worker_run(rundb_path, &o, o.seed, interrupted, &stored, nullptr) && !*interrupted)
        memcpy(r->run, stored.run, sizeof r->run);
}

static double quorum_round_trip_ms(const struct regions *all, uint32_t from, uint32_t nodes) {
    uint64_t round_trips_ns[NODES_MAX] = {};
    for (uint32_t i = 0; i < nodes; i++)
        round_trips_ns[i] = all->one_way_ns[from][all->of_node[i]] + all->one_way_ns[all->of_node[i]][from];
    qsort(round_trips_ns, nodes, sizeof *round_trips_ns, order_u64);
    uint64_t majority_ns = round_trips_ns[quorum_size(nodes, 0) - 1];
    return (double)majority_ns / 1e6;
}

static void get_figures(const struct run_result *r, const struct history *h, const struct run_options *o,
                        struct measured *out) {
    const char *names[REGIONS_MAX];
    bool pinned = r->world.clients_pinned || r->world.clients_stay_on_side;
    uint8_t *region_of_client = xmalloc(r->clients);
    for (uint32_t i = 0; i < r->regions.count; i++) names[i] = r->regions.name[i];
    for (uint32_t i = 0; i < r->clients; i++) region_of_client[i] = (uint8_t)regions_of_process(&r->regions, i);
    struct span surges[SURGES_MAX];
    for (uint32_t i = 0; i < r->surges.count; i++)
        surges[i] = (struct span){r->surges.items[i].from_ns, r->surges.items[i].to_ns};

    measure_run(&(struct measure_input){.history = h,
                                        .warmup_ns = r->warmup_ns,
                                        .warmup_is_start = !o->warmup_ns,
                                        .busiest_ns = r->busiest.busy_ns,
                                        .busiest_messages = r->busiest.messages,
                                        .busiest_disk_ns = r->busiest.disk_ns,
                                        .busiest_link_ns = r->busiest.link_ns,
                                        .main_ns = r->main_ns,
                                        .clients = r->clients,
                                        .nodes = r->world.nodes - r->world.spares,
                                        .pinned_nodes = pinned ? r->world.nodes : 0,
                                        .region_of_client = r->regions.count ? region_of_client : nullptr,
                                        .region_of_node = r->regions.of_node,
                                        .region_names = names,
                                        .regions_count = r->regions.count,
                                        .late_after_ns = r->world.late_after_ns,
                                        .limit_ns = o->deadline_ns ? o->deadline_ns : r->latency_limit_ns,
                                        .spares = r->world.spares,
                                        .surges = surges,
                                        .surges_count = r->surges.count,
                                        .messages = r->counters.messages,
                                        .message_bytes = r->counters.message_bytes,
                                        .syncs = r->counters.syncs,
                                        .fast_commits = r->counters.fast_commits,
                                        .slow_commits = r->counters.slow_commits,
                                        .cpu_ns = r->counters.cpu_ns},
                out);
    free(region_of_client);
    out->limits_count = limits_of_checks(r->checks, r->checks_count, out->limits);
    for (uint32_t i = 0; i < out->regions_count; i++)
        out->regions[i].quorum_ms = quorum_round_trip_ms(&r->regions, i, r->world.nodes - r->world.spares);
}

static void set_seconds(struct measured *m, enum compared_setting which, double seconds) {
    snprintf(m->settings[which], MEASURE_NAME_BYTES, seconds > 0 ? "%g s" : "its own", seconds);
}

static void set_milliseconds(struct measured *m, enum compared_setting which, uint64_t min_ns, uint64_t max_ns) {
    snprintf(m->settings[which], MEASURE_NAME_BYTES, min_ns < max_ns ? "%g to %g ms" : "%g ms", (double)min_ns / 1e6,
             (double)max_ns / 1e6);
}

static const char *meaning_of_leader(const struct target *t, const struct measured *m) {
    if (t->several_leaders) return "that of a random shard";
    if (isnan(m->values[MEASURE_LEADERS])) return "a random node";
    return t->protocol && t->protocol->leader_title ? t->protocol->leader_title : "the elected node";
}

/* The times count from the first operation, because real programs take different times to start. The seed fixes an open
 * loop, so its first interval identifies it, whichever requests are dropped later. Of a closed loop, only the first
 * half counts, because the last operations may never be sent. */
static uint64_t hash_schedule(const struct history *h, uint64_t main_ns) {
    uint64_t hash = 0, first_ns = UINT64_MAX, interval_ns = UINT64_MAX;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!history_is_load(h, op)) continue;
        if (first_ns == UINT64_MAX) first_ns = h->intended_ns[op];
        uint64_t due_ns = h->intended_ns[op] - first_ns;
        if (due_ns < main_ns / 2) hash += hash_u64(due_ns);
        if (due_ns && due_ns < interval_ns) interval_ns = due_ns;
    }
    return h->loops == LOOP_OPEN ? hash_u64(interval_ns) : hash;
}

/* The settings that the target ran with. A third-party system may ignore those of the scenario. */
static void get_settings(const struct run_result *r, const struct target *t, bool real_time, struct measured *m) {
    const struct world_config *w = &r->world;
    double timeouts[2];
    struct error e;
    if (target_timeouts(t, w->election_timeout_ns, w->heartbeat_ns, w->timeouts_given, timeouts, &e))
        fprintf(stderr, "warning: %s\n", e.text);
    set_seconds(m, COMPARED_ELECTION_TIMEOUT, timeouts[0]);
    set_seconds(m, COMPARED_HEARTBEAT, timeouts[1]);
    m->client_timeout_ns = t->retries ? w->try_timeout_ns : w->op_timeout_ns;
    set_seconds(m, COMPARED_CLIENT_TIMEOUT, (double)m->client_timeout_ns / 1e9);
    snprintf(m->settings[COMPARED_NODES], MEASURE_NAME_BYTES, "%u", r->nodes);
    snprintf(m->settings[COMPARED_CLIENTS], MEASURE_NAME_BYTES, "%u", r->clients);
    snprintf(m->settings[COMPARED_LEADER], MEASURE_NAME_BYTES, "%s", meaning_of_leader(t, m));
    if (!real_time || w->sync_given) set_milliseconds(m, COMPARED_SYNC, w->sync_min_ns, w->sync_max_ns);
    if (!w->regions.count && (!real_time || w->network_given))
        set_milliseconds(m, COMPARED_LINKS, w->latency_ns, w->latency_ns);
    if (t->read_modes) /* a protocol that lacks the mode reads through its log */
        snprintf(m->settings[COMPARED_READS], MEASURE_NAME_BYTES, "%s",
                 read_mode_names[t->read_modes >> w->reads & 1 ? w->reads : READ_LOG]);
    if (t->protocol && t->protocol->remark) snprintf(m->remark, sizeof m->remark, "%s", t->protocol->remark);
    m->third_party = t->third_party;
}

/* A node counts as the leader until the next one is elected. */
static void get_leader_region(const struct regions *regions, const struct history *h, struct measured *m) {
    uint64_t led_ns[REGIONS_MAX] = {}, until_ns = m->main_ns, longest_ns = 0;
    for (uint32_t i = h->samples_count; i-- > 0 && until_ns > m->warmup_ns;) {
        const struct sample *s = &h->samples[i];
        if (s->kind != SAMPLE_ROLE || s->role != ROLE_LEADER || s->time_ns >= until_ns) continue;
        led_ns[regions->of_node[s->node]] += until_ns - MAX(s->time_ns, m->warmup_ns);
        until_ns = s->time_ns;
    }
    for (uint32_t i = 0; i < regions->count; i++) {
        if (led_ns[i] <= longest_ns) continue;
        longest_ns = led_ns[i];
        snprintf(m->leader_region, sizeof m->leader_region, "%s", regions->name[i]);
    }
}

void worker_measure(const char *rundb_path, const struct run_options *options, const volatile sig_atomic_t *interrupted,
                    struct pool_report *out, struct measured *m) {
    struct run_result result;
    struct run_options o = *options;
    o.measured = true;
    const struct history *h = worker_run(rundb_path, &o, o.seed, interrupted, out, &result);
    if (!h) return;
    get_figures(&result, h, &o, m);
    get_settings(&result, target_of(result.world.target), world_is_real_time(o.world), m);
    if (!target_of(result.world.target)->several_leaders) get_leader_region(&result.regions, h, m);
    m->schedule_hash = hash_schedule(h, result.main_ns);
    out->measured = true;
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        struct compare_row row = compare_key_figure(i);
        out->figures[i] = compare_value(&row, m);
    }
    keep_result(&result);
}
