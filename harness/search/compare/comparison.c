/* Turns each name in --targets into the options of its runs, runs comparisons in one batch, and gives their results
 * as JSON. Each worker writes the figures of its runs to shared memory. */
#include "harness/search/compare/comparison.h"

#include <math.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "reports/progress.h"
#include "reports/reports.h"
#include "targets/node/catalogue.h"

const char *keep_text(struct arena *memory, char *text) {
    const char *kept = arena_copy(memory, text, strlen(text) + 1);
    free(text);
    return kept;
}

static int refuse_target(const char *name, struct error *e) {
    return strchr(name, '/') ? error_no_such(e, "mutant", name, mutant_nearest(name)) : target_refuse_name(name, e);
}

static int add_side(struct compare *k, const char *name, enum world_kind world, struct error *e) {
    if (k->sides_count == COMPARE_TARGETS_MAX)
        return error_set(e, "--targets takes at most %u targets%s", COMPARE_TARGETS_MAX / (k->worlds ? 2 : 1),
                         k->worlds ? " in two worlds" : "");
    struct target_runs *s = &k->sides[k->sides_count++];
    char *settings = arena_copy(&k->memory, name, strlen(name) + 1);
    const char *base = strsep(&settings, ":");
    const struct mutant *mutant = mutant_find(base);
    bool is_bundled = mutant || protocol_find(base);
    s->plain_name = name;
    s->name = k->worlds ? keep_text(&k->memory, xformat("%s@%s", name, world_names[world])) : name;
    s->target =
        mutant ? keep_text(&k->memory, xformat("%s%s", protocol_of_mutant(base)->name, name + strlen(base))) : name;
    s->mutant = mutant ? mutant->id : "";
    if (!is_bundled && strchr(name, '/') && !strcasestr(name, ".lua") && access(name, F_OK) != 0)
        return refuse_target(name, e);
    struct run_request one = k->request;
    one.options.target = target_named(s->target);
    one.options.mutant = s->mutant;
    s->options = source_options(k->source, &one);
    if (k->source->seed_known && !k->batch->has_seeds) k->seeds = (struct seed_range){s->options.seed, s->options.seed};
    s->options.seed = k->seeds.first;
    k->common = s->options;
    k->common.sets = memcpy(k->sets, s->options.sets, s->options.sets_count * sizeof *k->sets);
    s->options.sets = memcpy(s->sets, k->sets, sizeof k->sets);

    s->options.world = world;
    s->options.target = target_of(s->target);
    route_settings(&s->options, s->sets, false);
    for (uint32_t a = 0; k->sweep && a < k->sweep->axes_count; a++) {
        const struct sweep_axis *axis = &k->sweep->axes[a];
        for (uint32_t i = 0; i < axis->count; i++)
            route_swept(&s->options, s->sets, (struct script_set){axis->name, axis->values[i]});
    }
    s->target = s->options.target->spec;
    k->common.target = s->options.target = target_for_mutant(s->options.target, s->mutant);

    if (k->worlds && !world_is_real_time(world)) memset(&s->options.hosts, 0, sizeof s->options.hosts);
    if (!target_exists(s->target)) return refuse_target(name, e);
    return scenario_check(&s->options, nullptr, e) || prepare_process(&s->options, e) ? -1 : 0;
}

static int parse_worlds(struct compare *k, enum world_kind worlds[2], struct error *e) {
    char *second = arena_copy(&k->memory, k->worlds, strlen(k->worlds) + 1);
    worlds[0] = world_named(strsep(&second, ","));
    worlds[1] = second ? world_named(second) : WORLD_KINDS;
    if (worlds[0] != WORLD_KINDS && worlds[1] != WORLD_KINDS && worlds[0] != worlds[1]) return 0;
    return error_set(e, "--worlds takes two different worlds, as in --worlds sim,local");
}

static int add_sides(struct compare *k, struct error *e) {
    struct target_list list;
    enum world_kind worlds[2] = {k->request.options.world};
    if (k->worlds && parse_worlds(k, worlds, e)) return -1;
    if (target_list_parse(k->names, &k->memory, &list, e)) return -1;
    for (size_t i = 0; i < list.count; i++) {
        if (add_side(k, list.names[i], worlds[0], e)) return -1;
        if (k->worlds && add_side(k, list.names[i], worlds[1], e)) return -1;
    }
    if (k->sides_count < 2 && !k->sweep)
        return error_set(e, "--targets needs at least two targets to compare, such as --targets raft,%s",
                         strcmp(k->sides[0].name, "epaxos") == 0 ? "multipaxos" : "epaxos");
    return 0;
}

static int read_scenario(struct compare *k, struct error *e) {
    const struct run_options *o = &k->sides[0].options;
    struct script *s;
    if (scenario_check(o, &s, e)) return -1;
    const char *doc = script_scenario(s)->doc;
    uint64_t time_ns = o->time_ns ? o->time_ns : script_scenario(s)->time_ns;
    k->comparison.doc = keep_text(&k->memory, xstrdup(doc ? doc : ""));
    script_free(s);
    if (o->warmup_ns < time_ns) return 0;
    return error_set(e,
                     "--warmup %.3g leaves nothing to measure, because the main phase lasts only %.3g s; shorten it, "
                     "or set a longer --time",
                     (double)o->warmup_ns / 1e9, (double)time_ns / 1e9);
}

static int check_thresholds(const struct compare *k, struct error *e) {
    uint64_t first_ns = 0;
    for (uint32_t i = 0; i < k->sides_count; i++) {
        struct script *s;
        if (scenario_check(&k->sides[i].options, &s, e)) return -1;
        uint64_t ns = script_scenario(s)->world.late_after_ns;
        script_free(s);
        if (i == 0) first_ns = ns;
        if (ns != first_ns)
            return error_set(e,
                             "%s and %s differ in late_after; give all targets the same with --set late_after=SECONDS",
                             k->sides[0].name, k->sides[i].name);
    }
    return 0;
}

int compare_prepare(struct compare *k, struct error *e) {
    k->seeds = k->batch->has_seeds ? k->batch->seeds : (struct seed_range){1, 5};
    if (add_sides(k, e) || compare_make_fair(k, e) || read_scenario(k, e) || check_thresholds(k, e)) return -1;
    uint64_t count = k->seeds.last - k->seeds.first;
    if (count >= RUNS_MAX / k->sides_count)
        return error_set(e, "too many --seeds: at most %u runs are allowed, which is %u seeds for %u targets", RUNS_MAX,
                         RUNS_MAX / k->sides_count, k->sides_count);
    k->seeds_count = (uint32_t)count + 1;
    return 0;
}

void compare_free(struct compare *k) {
    if (k->results) munmap(k->results, compare_runs_count(k) * sizeof *k->results);
    arena_free(&k->memory);
}

struct work {
    struct compare *all;
    uint64_t due; /* the runs that belong to this shard */
};

/* Returns the comparison that an index of the pool belongs to, and makes the index one of its results. */
static struct compare *locate(const struct work *w, uint64_t *index) {
    struct compare *k = w->all;
    while (*index >= compare_runs_count(k)) *index -= compare_runs_count(k++);
    return k;
}

static void run_target(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    struct compare *k = locate(ctx, &index);
    struct run_options o = k->sides[index % k->sides_count].options;
    o.seed = k->seeds.first + index / k->sides_count;
    o.report = world_is_real_time(o.world);
    o.tolerates_slowness = k->sweep != nullptr;
    worker_measure(k->batch->store, &o, interrupted, out, &k->results[index].measured);
    if (k->batch->shard) k->batch->shard->detail = measured_to_json(&k->results[index].measured);
}

static bool restore_run(void *ctx, const struct pool_report *r, const json_t *detail) {
    uint64_t index = r->index;
    struct compare *k = locate(ctx, &index);
    return !r->measured || measured_from_json(detail, &k->results[index].measured);
}

static void on_report(void *ctx, const struct pool_report *r) {
    uint64_t index = r->index;
    struct compare *k = locate(ctx, &index);
    k->results[index].report = *r;
    k->results[index].reported = true;
}

static void show_progress(void *ctx) {
    const struct work *w = ctx;
    const struct run_batch *b = w->all->batch;
    progress_show("%lu of %lu runs, %.0f s left", b->totals.done, w->due, batch_seconds_left(b, w->due));
}

void compare_add_notes(const struct compare *k, const char *suffix, json_t **all) {
    for (uint32_t side = 0; k->results && side < k->sides_count; side++) {
        json_t *own = nullptr;
        for (uint32_t n = 0; n < k->seeds_count; n++)
            note_counts_add_run(&own, &k->results[n * k->sides_count + side].report, k->seeds.first + n);
        note_counts_merge(all, own, text_printf("%s%s", k->sides[side].name, suffix));
        json_decref(own);
    }
}

static void add_run(struct compare *k, uint32_t side, uint32_t number, struct compared_run *run) {
    struct compared_target *t = &k->targets[side];
    struct shared_result *result = &k->results[number * k->sides_count + side];
    struct pool_report *r = &result->report;
    struct run_options o = k->sides[side].options;
    o.seed = k->seeds.first + number;
    run->seed = o.seed;
    run->replay = keep_text(&k->memory, run_replay_command(&o));
    run->why = result->reported ? r->why : "the run did not finish";
    run->done = result->reported && !r->refused && !r->crashed;
    run->interrupted = !result->reported && interrupt_count;
    run->verdict = run->done ? r->verdict : VERDICT_UNKNOWN;
    run->measured = &result->measured;
    /* The scenario's limits on speed are for its own parameters. Too few operations are excused only by overload. */
    run->slow = k->sweep && run->done && r->only_speed &&
                (result->measured.overloaded || builtin_find(r->check) != BUILTIN_LOAD);
    if (k->sweep && !run->slow && r->verdict == VERDICT_INVALID && *r->undecided) {
        size_t used = strlen(r->why); /* the reason may be a limit on speed, which alone would be excused */
        snprintf(r->why + used, sizeof r->why - used, "; also unknown: %s", r->undecided);
    }
    if (result->elsewhere) return;
    if (!run->done)
        t->broken++;
    else if (run->slow)
        t->slow++;
    else if (run->verdict == VERDICT_VALID)
        t->valid++;
    else if (run->verdict == VERDICT_INVALID)
        t->invalid++;
    else
        t->unknown++;
}

/* The other values of a sweep can send a value to the target that --set alone would give to the scenario. So the
 * command for one point writes such a value after each target's name. */
static char *point_command(const struct compare *k) {
    struct run_options o = k->common;
    struct script_set sets[2 * SETS_MAX];
    struct buffer own = {}, names = {};
    o.sets = sets;
    o.sets_count = 0;
    for (const struct script_set *set = k->sets; set < k->sets + k->common.sets_count; set++) {
        bool is_swept = false, has_moved = false;
        for (uint32_t a = 0; a < k->sweep->axes_count; a++) is_swept |= strcmp(k->sweep->axes[a].name, set->key) == 0;
        for (const struct target_runs *t = k->sides; t < k->sides + k->sides_count; t++)
            has_moved |= !sets_find(t->sets, t->options.sets_count, set->key) &&
                         target_spec_sets(target_of(t->target), set->key);
        if (is_swept && has_moved)
            buffer_printf(&own, ":%s=%s", set->key, set->value);
        else
            sets[o.sets_count++] = *set;
    }

    buffer_append(&own, "", 1);
    for (uint32_t i = 0; i < k->sides_count; i++)
        buffer_printf(&names, "%s%s%s", i ? "," : "", k->sides[i].name, (char *)own.data);
    buffer_append(&names, "", 1);
    char *command = compare_command(o, (char *)names.data, k->seeds.last);
    buffer_free(&own);
    buffer_free(&names);
    return command;
}

char *compare_command_with(const struct compare *k, struct run_options o) {
    if (!k->worlds) return compare_command(o, k->names, k->seeds.last);
    o.world = WORLD_SIM; /* the default, which the command leaves out */
    char *plain = compare_command(o, k->names, k->seeds.last), *command = xformat("%s --worlds %s", plain, k->worlds);
    free(plain);
    return command;
}

static char *repeating_command(const struct compare *k) {
    /* Only a sweep accepts a single target. */
    if (k->sweep) return k->sides_count > 1 ? point_command(k) : xstrdup(k->sweep->command);
    return compare_command_with(k, k->common);
}

/* A run that did not end has no threshold, and no metrics to switch. */
static struct threshold share_threshold(const struct compare *k) {
    struct threshold shared = {};
    for (uint32_t i = 0; i < compare_runs_count(k); i++)
        shared = threshold_of_both(shared, k->results[i].measured.threshold);
    for (uint32_t i = 0; i < compare_runs_count(k); i++) measure_select_threshold(&k->results[i].measured, shared);
    return shared;
}

static void build_comparison(struct compare *k) {
    for (uint32_t i = 0; i < k->sides_count; i++) {
        struct compared_run *runs = arena_alloc(&k->memory, k->seeds_count * sizeof *runs);
        k->targets[i] = (struct compared_target){.name = k->sides[i].name,
                                                 .plain_name = k->sides[i].plain_name,
                                                 .world = world_names[k->sides[i].options.world],
                                                 .runs = runs,
                                                 .runs_count = k->seeds_count};
        for (uint32_t n = 0; n < k->seeds_count; n++) add_run(k, i, n, &runs[n]);
    }
    k->comparison = (struct comparison){.scenario = k->source->name,
                                        .doc = k->comparison.doc,
                                        .world = k->worlds ? k->worlds : world_names[k->common.world],
                                        .command = keep_text(&k->memory, repeating_command(k)),
                                        .targets = k->targets,
                                        .targets_count = k->sides_count,
                                        .threshold = share_threshold(k)};
}

int compares_run(struct compare *all, size_t count, struct error *e) {
    struct work w = {all};
    struct pool p = {
        .work = run_target, .on_report = on_report, .on_tick = show_progress, .restore = restore_run, .ctx = &w};
    for (struct compare *k = all; k < all + count; k++) {
        k->results = shared_calloc(compare_runs_count(k) * sizeof *k->results);
        for (uint32_t n = 0; n < compare_runs_count(k); n++) {
            if (shard_owns(k->batch->shard, p.count++))
                w.due++;
            else
                k->results[n].elsewhere = true;
        }
    }
    if (batch_run(all->batch, p, e)) return -1;
    for (size_t i = 0; i < count; i++) build_comparison(&all[i]);
    return 0;
}

uint32_t compares_not_valid(const struct compare *all, size_t count) {
    uint32_t runs = 0;
    for (const struct compare *k = all; k < all + count; k++)
        for (const struct compared_target *t = k->targets; t < k->targets + k->sides_count; t++)
            runs += t->invalid + t->unknown + t->broken;
    return runs;
}

int compares_status(const struct compare *all, size_t count) {
    const struct run_batch *b = all->batch;
    uint32_t lost = 0; /* runs that the merged shards have not recorded */
    if (interrupt_count) return EXIT_UNKNOWN;
    for (const struct compare *k = all; b->shard && k < all + count; k++)
        for (uint32_t i = 0; i < compare_runs_count(k); i++)
            lost += !k->results[i].reported && !k->results[i].elsewhere;
    if (!b->totals.crashed && !b->totals.refused && compares_not_valid(all, count) > lost) return EXIT_INVALID;
    return batch_status(b, lost || *shard_gaps(b->shard) ? VERDICT_UNKNOWN : VERDICT_VALID);
}

json_t *with_unprinted(json_t *object, json_t *unprinted) {
    json_object_set_new_nocheck(object, UNPRINTED, unprinted);
    return object;
}

bool target_is_overloaded(const struct compared_target *t) {
    uint32_t done = 0, overloaded = 0;
    for (uint32_t i = 0; i < t->runs_count; i++) {
        done += t->runs[i].done;
        overloaded += t->runs[i].done && t->runs[i].measured->overloaded;
    }
    return overloaded && 2 * overloaded >= done;
}

json_t *figure_json(const struct compare_row *row) {
    return json_pack("{s:s, s:o, s:o, s:o*, s:s}", "metric", row->metric, "operation",
                     result_text(*row->operation ? row->operation : nullptr), "region",
                     result_text(*row->region ? row->region : nullptr), "fault",
                     *row->fault ? json_text(row->fault) : nullptr, "unit", row->unit);
}

static json_t *numbers_json(const double *numbers, size_t count) {
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) json_array_append_new(array, json_real(numbers[i]));
    return array;
}

static json_t *spread_json(const struct compare_row *row, const struct compared_target *t) {
    struct spread s = compare_spread(row, t);
    json_t *o = figure_json(row);
    json_object_set_new(o, "runs", json_integer(s.count));
    if (s.count)
        json_object_update_new(o, json_pack("{s:f, s:f, s:f, s:f, s:f}", "median", s.median, "min", s.min, "q1", s.q1,
                                            "q3", s.q3, "max", s.max));
    else
        json_object_update_new(o, json_pack("{s:n, s:n, s:n, s:n, s:n}", "median", "min", "q1", "q3", "max"));
    const char *marks = compare_marks(row, t);
    if (*marks) json_object_set_new(o, "marks", json_string(marks));
    double *values = compare_values(row, t, &s.count);
    json_t *more = json_pack("{s:o, s:b, s:o, s:o*, s:o*}", "label", result_text(compare_row_label(row)),
                             "more_is_better", row->more_is_better, "values", numbers_json(values, s.count), "low",
                             json_real(s.low), "high", json_real(s.high));
    free(values);
    return with_unprinted(o, more);
}

static json_t *time_json(uint64_t ns) {
    return ns == MEASURE_NEVER ? json_null() : json_real((double)ns / 1e6);
}

static json_t *faults_json(const struct measured *m) {
    json_t *array = json_array();
    for (uint32_t i = 0; i < m->faults_count; i++) {
        const struct fault_time *f = &m->faults[i];
        json_array_append_new(array, json_pack("{s:o, s:f, s:f, s:o, s:o, s:b}", "name", json_text(f->name), "start_ms",
                                               (double)f->start_ns / 1e6, "end_ms", (double)f->end_ns / 1e6,
                                               "failover_ms", time_json(f->failover_ns), "recovery_ms",
                                               time_json(f->recovery_ns), "moved", f->moved));
    }
    return array;
}

static json_t *parts_json(const struct measured *m) {
    static const char *const names[PARTS_BANDS] = {
        [BAND_P50] = "p50", [BAND_P99] = "p99", [BAND_WRITE_P50] = "write", [BAND_READ_P50] = "read"};
    json_t *bands = json_object();
    for (enum parts_band band = BAND_P50; band < PARTS_BANDS; band++) {
        if (isnan(m->parts_ms[band][0])) continue;
        json_t *parts = json_object();
        for (size_t part = 0; part < LATENCY_PARTS; part++)
            json_object_set_new(parts, history_part_names[part], json_real(m->parts_ms[band][part]));
        json_object_set_new(bands, names[band], parts);
    }
    return bands;
}

static json_t *around_json(const struct measured *m) {
    json_t *kinds = json_object();
    for (const struct around_faults *a = m->around; a < m->around + m->around_count; a++) {
        json_t *bins = json_array(), *name = json_text(a->name);
        for (uint32_t i = 0; i < AROUND_BINS; i++) {
            if (!a->faults[i]) continue;
            json_array_append_new(bins,
                                  json_pack("[I, I, i, I, I, I]", (json_int_t)around_bin_at(i).from_ms,
                                            (json_int_t)around_bin_at(i).to_ms, a->faults[i], (json_int_t)a->answers[i],
                                            (json_int_t)a->requests[i], (json_int_t)a->latency_us[i]));
        }
        json_object_set_new(kinds, json_string_value(name), bins);
        json_decref(name);
    }
    return kinds;
}

/* Leaves out a shorter last bin, whose rate would vary more than the others. */
static json_t *rates_json(const struct measured *m) {
    json_t *rates = json_array();
    for (uint32_t bin = 0; bin < m->bins_count && (bin + 1) * m->bin_ns <= m->main_ns; bin++)
        json_array_append_new(rates, json_real(m->bins[bin] * 1e9 / (double)m->bin_ns));
    return rates;
}

/* Without `rows`, it leaves out the figures and rates, which take most of the memory. */
static json_t *run_json(const struct compared_run *run, const struct pool_report *r, const struct compare_row *rows,
                        uint32_t count) {
    const struct measured *m = run->measured;
    json_t *o = json_pack("{s:I, s:s, s:o, s:o}", "seed", (json_int_t)run->seed, "verdict",
                          run->done ? verdict_name(run->verdict) : "none", "why", result_text(run->why), "replay",
                          result_text(run->replay));
    if (!run->done) return with_unprinted(o, json_pack("{s:b}", "interrupted", run->interrupted));
    json_object_set_new(o, "overloaded", json_boolean(m->overloaded));
    json_object_set_new(o, "closed_loop", json_boolean(m->closed_loop));
    if (m->clients_to_compare) json_object_set_new(o, "clients_needed", json_integer(m->clients_to_compare));
    if (*m->leader_region) json_object_set_new(o, "leader_region", json_text(m->leader_region));
    if (run->slow) json_object_set_new(o, "slow", json_true());
    json_t *figures = json_array(), *settings = json_object();
    for (uint32_t i = 0; rows && i < count; i++) {
        double value = compare_value(&rows[i], m);
        if (isnan(value)) continue;
        json_t *figure = figure_json(&rows[i]);
        json_object_set_new(figure, "value", json_real(value));
        json_array_append_new(figures, figure);
    }
    for (size_t i = 0; i < COMPARED_SETTINGS; i++)
        if (*m->settings[i]) json_object_set_new(settings, compared_setting_names[i], json_text(m->settings[i]));
    json_object_set_new(o, "trace_hash", json_sprintf("%016lx", r->trace_hash));
    if (*r->run) json_object_set_new(o, "run", json_text(r->run));
    json_object_set_new(o, "committed", json_integer((json_int_t)m->committed));
    json_object_set_new(o, "warmup_seconds", json_real((double)m->warmup_ns / 1e9));
    json_object_set_new(o, "main_seconds", json_real((double)m->main_ns / 1e9));
    json_object_set_new(o, "settings", settings);
    json_object_set_new(o, "figures", figures);
    json_object_set_new(o, "faults", faults_json(m));
    json_object_set_new(o, "parts_ms", parts_json(m));
    return with_unprinted(o, json_pack("{s:b, s:b, s:f, s:o, s:b, s:I, s:o*, s:o*, s:f}", "only_speed", r->only_speed,
                                       "has_roles", m->has_roles, "late_after_ms", (double)m->threshold.ns / 1e6,
                                       "remark", json_text(m->remark), "third_party", m->third_party, "schedule_hash",
                                       (json_int_t)m->schedule_hash, "around", rows ? around_json(m) : nullptr, "rates",
                                       rows ? rates_json(m) : nullptr, "bin_seconds", (double)m->bin_ns / 1e9));
}

static json_t *latencies_json(const struct compared_target *t) {
    uint64_t sums[LATENCY_BUCKETS] = {}, all = 0, so_far = 0;
    for (const struct compared_run *run = t->runs; run < t->runs + t->runs_count; run++) {
        for (uint32_t b = 0; run->done && b < LATENCY_BUCKETS; b++) {
            sums[b] += run->measured->buckets[b];
            all += run->measured->buckets[b];
        }
    }
    json_t *points = json_array();
    for (uint32_t b = 0; b < LATENCY_BUCKETS; b++) {
        so_far += sums[b];
        if (sums[b] == 0 && (b + 1 == LATENCY_BUCKETS || sums[b + 1] == 0)) continue; /* a step starts one earlier */
        double ms = (double)MAX(latency_bucket_us(b), 1) / 1000;
        json_array_append_new(points, json_pack("[f, f]", ms, 100 * (double)so_far / (double)all));
    }
    return points;
}

static json_t *opening_command(const struct compare *k, const char *stored_run) {
    struct buffer command = {};
    buffer_printf(&command, "harrow report %s", stored_run);
    run_add_option(&command, "--out", k->batch->store);
    buffer_append(&command, "", 1);
    json_t *text = json_text((char *)command.data);
    buffer_free(&command);
    return text;
}

static json_t *target_json(const struct compare *k, uint32_t number, const struct compare_row *rows, uint32_t count,
                           bool with_details) {
    const struct compared_target *t = &k->comparison.targets[number];
    const struct target_runs *s = &k->sides[number];
    json_t *figures = json_array(), *runs = json_array(), *column = json_object(), *by_node = json_object();
    for (uint32_t i = 0; i < count; i++) json_array_append_new(figures, spread_json(&rows[i], t));
    for (uint32_t i = 0; i < t->runs_count; i++) {
        const struct shared_result *r = &k->results[i * k->sides_count + number];
        if (r->elsewhere) continue;
        if (t->runs[i].done) column_add_run(column, &r->measured);
        if (t->runs[i].done) column_add_by_node(by_node, &r->measured);
        json_t *run = run_json(&t->runs[i], &r->report, with_details ? rows : nullptr, count);
        if (*r->report.run) json_object_set_new(run, "open", opening_command(k, r->report.run));
        json_array_append_new(runs, run);
    }
    json_t *o = json_pack("{s:o, s:s, s:o, s:o, s:{s:i, s:i, s:i, s:i, s:o*}, s:o, s:o, s:o}", "name",
                          result_text(t->name), "world", t->world, "target", json_text(s->target), "mutant",
                          json_text_or_null(s->mutant), "verdicts", "valid", t->valid, "invalid", t->invalid, "unknown",
                          t->unknown, "none", t->broken, "slow", t->slow ? json_integer(t->slow) : nullptr, "table",
                          column_finish(column), "figures", figures, "runs", runs);
    json_object_set_new(o, "by_node", column_finish(by_node));
    return with_unprinted(o, json_pack("{s:b, s:i, s:b, s:b, s:o*}", "simulated_time",
                                       !world_is_real_time(s->options.world), "not_valid", compare_not_valid(t),
                                       "overloaded", target_is_overloaded(t), "has_full_load",
                                       t->runs->measured->clients >= FULL_LOAD_CLIENTS, "latencies",
                                       k->sweep ? nullptr : latencies_json(t)));
}

/*| @term compare-json [json/results]
 *| The result of `harrow compare`; with `--sweep`, see `sweep-json`.
 *| @option scenario string -- the name of the scenario
 *| @option world string -- the world of the runs
 *| @option seeds integer[] -- the first and the last seed
 *| @option all_valid boolean -- true if every run is valid
 *| @option interrupted boolean -- true if a signal ended the comparison
 *| @option late_after_ms milliseconds -- the [deadline](comparisons.md#late-answers) of all targets and regions
 *| @option late_after_source string -- `"set"`, the scenario's `"limit"`, `"measured"`, or `"guessed"` if too few
 *|   answers preceded the first fault or surge
 *| @option again string -- the command that repeats the comparison
 *| @option conclusions string[] -- a sentence for each [winner](comparisons.md#winners), the footnotes, and the advice
 *| @option agreement object = absent -- with `--worlds`: the compared medians (`cells`), how many are `agreeing`, the
 *|   number of `differing_pairs` of targets, and the pairs that the worlds rank differently (`reversals`)
 *| @option targets object[] -- each target's verdicts, its columns `table` and `by_node` (see `table-json`), its
 *|   `figures` (the metrics of whole runs, with quartiles and `marks`), and its `runs`. Each run has `figures`,
 *|   `settings`, `faults`, `closed_loop`, and the command `replay` that runs its seed again. A run with too few clients
 *|   also has `clients_needed`. If no run of a target has a metric, its `median`, `min`, `q1`, `q3` and `max` are
 *|   `null`. With regions, a run's `leader_region` is the one that led longest
 *| @option notes object[] = absent -- the notes of all runs, as in `notes-json`; a sweep has them for all its points
 *| @option shards object = absent -- the [problems that a merge found](hunts.md#shards)
 *| @option version string -- the release of harrow */
json_t *compare_json(const struct compare *k, bool with_details) {
    const struct comparison *c = &k->comparison;
    uint32_t count;
    struct compare_row *rows = compare_rows(c, 1, &count);
    json_t *targets = json_array();
    for (uint32_t i = 0; i < k->sides_count; i++)
        json_array_append_new(targets, target_json(k, i, rows, count, with_details));
    free(rows);
    json_t *o =
        json_pack("{s:o, s:s, s:[I, I], s:b, s:b, s:o, s:n, s:o*, s:o}", "scenario", result_text(c->scenario), "world",
                  c->world, "seeds", (json_int_t)k->seeds.first, (json_int_t)k->seeds.last, "all_valid",
                  !compares_not_valid(k, 1), "interrupted", (int)interrupt_count, "again", json_text(c->command),
                  "conclusions", "agreement", k->worlds ? agreement_json(c) : nullptr, "targets", targets);
    json_object_set_new(o, "late_after_ms", json_real((double)c->threshold.ns / 1e6));
    json_object_set_new(o, "late_after_source", json_string(threshold_source_names[c->threshold.source]));
    with_unprinted(o,
                   json_pack("{s:o, s:b, s:i, s:o}", "doc", result_text(c->doc), "simulated_time", !k->batch->real_time,
                             "seeds_count", c->targets->runs_count, "remedies", remedies_json(k, targets)));
    json_object_set_new(o, "conclusions", render_list("compare.result.conclusions", o));
    texts_free();
    return o;
}
