/* Makes the commands that repeat a comparison without a doubt about its result. reports/compare/doubt.lua decides which
 * of them the user sees. A command is left out if the scenario refuses its settings, or a target overrides them. */
#include "harness/search/compare/comparison.h"

#include <math.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/json.h"
#include "reports/reports.h"

#define OPEN_RATE_MAX 200 /* for a closed loop that is opened; it resolves an outage to 10 ms */
#define HEADROOM 1.25     /* of clients over the estimate, since their number changes the run */

struct remedy {
    const struct compare *k;
    struct run_options options;
    struct script_set sets[2 * SETS_MAX];
    bool has_changes, is_impossible;
};

static void begin(struct remedy *r, const struct compare *k) {
    *r = (struct remedy){k, k->common};
    r->options.sets = memcpy(r->sets, k->sets, sizeof r->sets);
}

static void unset(struct remedy *r, const char *key) {
    sets_remove(r->sets, &r->options.sets_count, key);
    for (uint32_t i = 0; i < r->k->sides_count; i++) r->is_impossible |= side_sets_itself(&r->k->sides[i], key);
}

static void set(struct remedy *r, const char *key, const char *value) {
    unset(r, key);
    r->has_changes = true;
    r->is_impossible |= r->options.sets_count >= SETS_MAX;
    if (!r->is_impossible) r->sets[r->options.sets_count++] = (struct script_set){key, value};
}

static void set_number(struct remedy *r, const char *key, double value) {
    set(r, key, text_printf("%g", value));
}

static bool works(const struct remedy *r) {
    struct script_set sets[2 * SETS_MAX];
    struct run_options o = r->options;
    if (!r->has_changes || r->is_impossible) return false;
    o.sets = memcpy(sets, r->sets, sizeof sets);
    route_settings(&o, sets, false);
    return scenario_check(&o, nullptr, &(struct error){""}) == 0;
}

static json_t *command_json(const struct remedy *r, const char *more) {
    char *command = compare_command_with(r->k, r->options);
    json_t *text = json_text(text_printf("%s%s", command, more));
    free(command);
    return text;
}

static double to_one_digit(double value, double (*rounding)(double)) {
    double step = pow(10, floor(log10(value)));
    return rounding(value / step) * step;
}

struct evidence { /* of all runs */
    bool too_few, limits_surge, timeouts, closed_loop, some_retry, all_retry;
    double clients_needed, least_throughput;
};

static struct evidence collect_evidence(const struct compare *k, const json_t *targets) {
    struct evidence v = {.least_throughput = INFINITY, .all_retry = true};
    for (const struct shared_result *r = k->results; r < k->results + compare_runs_count(k); r++) {
        v.closed_loop |= r->measured.closed_loop;
        v.clients_needed = fmax(v.clients_needed, r->measured.clients_to_compare);
        v.least_throughput = fmin(v.least_throughput, r->measured.values[MEASURE_THROUGHPUT]);
    }

    for (uint32_t i = 0; i < k->sides_count; i++) {
        const json_t *cells = json_object_get(json_array_get(targets, i), "table");
        bool waits_long = k->results[i].measured.client_timeout_ns > neutral_timeout_ns(k->comparison.threshold);
        v.some_retry |= target_of(k->sides[i].target)->retries;
        v.all_retry &= target_of(k->sides[i].target)->retries;
        for (size_t n = 0; n < json_array_size(cells); n++) {
            const char *marks = json_text_at(json_array_get(cells, n), "marks");
            const char *kind = json_text_at(json_array_get(cells, n), "kind");
            v.limits_surge |=
                strcmp(kind, "surge") == 0 && strchr(marks, '~') && k->results[i].measured.clients < FULL_LOAD_CLIENTS;
            v.too_few |= strchr(marks, '~') != nullptr;
            v.timeouts |= strcmp(kind, "fault") == 0 && strchr(marks, '^') && waits_long;
        }
    }
    return v;
}

/* If a run cannot have that many clients, a lower rate needs fewer. */
static void set_clients(struct remedy *r, double needed, double rate) {
    needed *= HEADROOM;
    set_number(r, "clients", fmin(to_one_digit(needed, ceil), SCENARIO_CLIENTS_MAX));
    if (needed <= SCENARIO_CLIENTS_MAX) return;
    r->is_impossible |= rate <= 0;
    set_number(r, "rate", to_one_digit(rate * SCENARIO_CLIENTS_MAX / needed, floor));
}

static double rate_of(const struct scenario *s) {
    json_t *parameters = json_loads(s->options_json, 0, nullptr);
    double rate = json_number_at(parameters, "rate");
    json_decref(parameters);
    return rate;
}

static json_t *with_neutral_clients(const struct compare *k, const struct scenario *s, const json_t *targets) {
    struct remedy r;
    struct evidence v = collect_evidence(k, targets);
    begin(&r, k);
    if (v.closed_loop) {
        double rate = to_one_digit(fmax(1, fmin(v.least_throughput, OPEN_RATE_MAX)), floor);
        set_number(&r, "rate", rate);
        set_clients(&r, fmax(s->world.clients, rate * ns_to_seconds(s->world.op_timeout_ns)), rate);
    } else if (v.limits_surge) {
        set_number(&r, "clients", FULL_LOAD_CLIENTS);
    } else if (v.too_few && (s->nemeses || !s->surges.count)) {
        set_clients(&r, v.clients_needed, rate_of(s));
    }

    if (v.timeouts) {
        double seconds = ns_to_seconds(neutral_timeout_ns(k->comparison.threshold));
        if (!v.all_retry) unset(&r, "timeout");
        set_number(&r, v.some_retry ? "try_timeout" : "timeout", seconds);
    }
    return works(&r) ? command_json(&r, "") : nullptr;
}

/* A closed loop reaches the capacity of any target, whereas a range of rates would have to be guessed. The sweep
 * chooses the length of its runs, unless there are faults. */
static json_t *with_full_load(const struct compare *k, const struct scenario *s) {
    struct remedy r;
    if (!s->workload_config || s->nemeses || s->surges.count || k->worlds) return nullptr;
    begin(&r, k);
    r.options.time_ns = r.options.warmup_ns = 0;
    unset(&r, "time");
    set(&r, "rate", "0");
    if (s->workload_config->think_ns) set(&r, "think", "0");
    set_number(&r, "clients", FULL_LOAD_CLIENTS);
    if (!works(&r)) return nullptr;
    unset(&r, "clients");
    return command_json(&r, text_printf(" --sweep clients=%d,%d", FULL_LOAD_CLIENTS / 10, FULL_LOAD_CLIENTS));
}

/* Chooses the region of the leader in the run with the lowest median latency. Faults would move the leader again. */
static json_t *with_fixed_leader(const struct compare *k, const struct scenario *s) {
    const struct measured *best = nullptr;
    bool varies = false;
    for (uint32_t i = 0; i < compare_runs_count(k); i++) {
        const struct measured *m = &k->results[i].measured;
        if (!*m->leader_region || !target_of(k->sides[i % k->sides_count].target)->transfers) continue;
        varies |= best && strcmp(best->leader_region, m->leader_region) != 0;
        if (!best || m->latencies[0].p50_ns < best->latencies[0].p50_ns) best = m;
    }
    if (!varies || s->leader_nodes || s->nemeses) return nullptr;

    struct remedy r;
    begin(&r, k);
    set(&r, "leader", best->leader_region);
    return works(&r) ? command_json(&r, "") : nullptr;
}

static bool has_unfair_runs(const struct compare *k) {
    for (const struct shared_result *r = k->results; r < k->results + compare_runs_count(k); r++)
        if (!r->report.measured || (r->report.verdict != VERDICT_VALID && !r->report.only_speed)) return true;
    return false;
}

json_t *remedies_json(const struct compare *k, const json_t *targets) {
    struct script *script;
    if (k->sweep || !compare_runs_count(k) || has_unfair_runs(k) ||
        scenario_check(&k->sides[0].options, &script, &(struct error){""}))
        return json_object();
    const struct scenario *s = script_scenario(script);
    json_t *all = json_pack("{s:o*, s:o*, s:o*}", "clients", with_neutral_clients(k, s, targets), "capacity",
                            with_full_load(k, s), "leader", with_fixed_leader(k, s));
    script_free(script);
    return all;
}
