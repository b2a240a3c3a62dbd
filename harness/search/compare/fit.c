/* Fits a scenario to one point of a sweep. A scenario's clients and length suit its own rate, but not a rate that is a
 * thousand times as high. harrow chooses only what the user has not set, and says what it chose. */
#include "harness/search/compare/internal.h"

#include <math.h>
#include <stdlib.h>

#define PRESET "measured"
#define OPS_MEASURED 3000      /* in each run; a p99 then rests on 30 operations */
#define OPS_WARMING 6          /* of each client */
#define PATIENCE_MIN_S 0.02    /* see patience_s */
#define FITTED_CLIENTS_MAX 800 /* the bundled store has 1,024 sessions, and a client that times out takes a new one */
#define PROCESS_SECONDS_MIN 5  /* measured of nodes that are processes, whose speed varies more */

struct fitting {
    struct cli *c;
    const struct run_options *options;
    const struct scenario *scenario;
    struct arena *memory;
    struct choices *choices;
    bool in_process; /* all targets are bundled protocols in the simulator */
};

bool sets_have(const struct script_set *sets, size_t count, const char *key) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(sets[i].key, key) == 0) return true;
    return false;
}

static bool is_set(const struct fitting *f, const char *key) {
    return sets_have(f->options->sets, f->options->sets_count, key);
}

/* --set would change the scenario's own parameter of this name instead of the field. */
static bool is_declared(const struct fitting *f, const char *key) {
    json_t *parameters = json_loads(f->scenario->options_json, 0, NULL);
    bool found = json_object_get(parameters, key);
    json_decref(parameters);
    return found;
}

static void set_number(struct fitting *f, const char *key, double value) {
    char text[32];
    int size = snprintf(text, sizeof text, "%.9g", value);
    f->c->sets[f->c->sets_count++] = (struct script_set){key, arena_copy(f->memory, text, (size_t)size + 1)};
}

static void set_seconds(struct cli *c, enum option option, double seconds) {
    c->given[option] = "";
    c->number[option] = (uint64_t)round(seconds * 1000) * NS_PER_MS;
}

static void record(struct chosen *c, double value) {
    c->low = c->high > 0 ? fmin(c->low, value) : value;
    c->high = fmax(c->high, value);
}

/* Returns a latency that a target exceeds only when it queues: four round trips and four syncs. */
static double patience_s(const struct world_config *w) {
    uint64_t one_way_ns = w->latency_ns;
    for (uint32_t from = 0; from < w->regions.count; from++)
        for (uint32_t to = 0; to < w->regions.count; to++)
            if (w->regions.one_way_ns[from][to] > one_way_ns) one_way_ns = w->regions.one_way_ns[from][to];
    return fmax(PATIENCE_MIN_S, (double)(8 * (one_way_ns + w->jitter_ns) + 4 * w->sync_max_ns) / 1e9);
}

static void fit_costs(struct fitting *f, bool is_load) {
    bool given = f->scenario->settings[SETTING_COSTS] || is_declared(f, "costs");
    bool any = world_has_costs(&f->scenario->world);
    if (cli_real_time(f->c)) return;
    if (is_load && f->in_process && !given && !any) {
        f->c->sets[f->c->sets_count++] = (struct script_set){"costs", PRESET};
        f->choices->preset = true;
    } else if (!any) {
        f->choices->free_steps = true;
    }
}

/* Returns the number of clients. By Little's law, they keep up until the latency is ten times `patience`. */
static double fit_clients(struct fitting *f, double rate, double patience) {
    const struct workload_config *w = f->scenario->workload_config;
    double most = w->own_keys ? fmin(FITTED_CLIENTS_MAX, WORKLOAD_KEYS_MAX / w->keys) : FITTED_CLIENTS_MAX;
    double clients = fmin(ceil(10 * rate * patience), most);
    if (is_set(f, "clients") || clients <= w->clients) return w->clients;
    set_number(f, "clients", clients);
    record(&f->choices->clients, clients);
    return clients;
}

/* The clients start after the first election. Otherwise a high rate would spend the run on the backlog of its start.
 * The warm-up gives each client time to find the leader and to open a session. */
static void fit_time(struct fitting *f, double rate, double clients, double patience) {
    const struct scenario *s = f->scenario;
    double time = (double)(f->options->time_ns ? f->options->time_ns : s->time_ns) / 1e9;
    double start = (double)s->workload_config->start_ns / 1e9;
    double warmup = fmax(5 * patience, OPS_WARMING * (rate > 0 ? fmin(clients / rate, 10 * patience) : 4 * patience));
    bool shorten = !s->nemeses && !f->options->time_ns && !is_set(f, "time") && !f->c->given[OPTION_WARMUP];
    if (!shorten) warmup = fmin(warmup, time / 5);
    if (start == 0 && !is_set(f, "start") && !is_declared(f, "start")) {
        start = round(4 * (double)s->world.election_timeout_ns / 1e6) / 1000;
        if (!shorten && start + warmup > time / 2) return;
        set_number(f, "start", start);
        record(&f->choices->start, start);
    }
    if (f->c->given[OPTION_WARMUP] || (!shorten && start + warmup >= time)) return;
    set_seconds(f->c, OPTION_WARMUP, start + warmup);
    if (shorten) {
        double wanted = fmax(OPS_MEASURED, 2.0 * s->min_ops) / (rate > 0 ? rate : clients / patience);
        double least = fmax((rate > 0 ? 10 : 50) * patience, f->in_process ? 0 : PROCESS_SECONDS_MIN);
        double most = f->in_process && rate > 0 ? fmax(time, fmin(3600, 2.0 * s->min_ops / rate)) : time;
        time = start + warmup + fmax(least, fmin(wanted, most));
        set_seconds(f->c, OPTION_TIME, time);
    }
    record(&f->choices->measured, time - start - warmup);
}

int fit_point(const struct compare *k, const struct sweep_axis *axis, struct arena *memory, struct choices *choices,
              struct error *e) {
    struct script *script;
    if (cli_source_check(&k->common, &script, e)) return -1;
    struct fitting f = {k->c, &k->common, script_scenario(script), memory, choices, !cli_real_time(k->c)};
    for (uint32_t i = 0; i < k->sides_count; i++) f.in_process &= target_of(k->sides[i].target)->runs_in_process;
    fit_costs(&f, axis->is_load);
    const struct workload_config *w = f.scenario->workload_config;
    /* A closed loop that the scenario itself has chosen limits its own load, so it stays as it is. */
    if (w && (w->rate_hz_milli || is_set(&f, "rate"))) {
        double rate = w->rate_hz_milli / 1000.0, patience = patience_s(&f.scenario->world);
        if (strcmp(axis->name, "clients") == 0 && !is_set(&f, "rate") && !f.scenario->nemeses) {
            set_number(&f, "rate", rate = 0);
            choices->closed_loop = true;
        }
        fit_time(&f, rate, fit_clients(&f, rate, patience), patience);
        double time = (double)cli_number(k->c, OPTION_TIME, f.scenario->time_ns) / 1e9;
        choices->operations += rate * fmax(0, time - choices->start.high);
    }
    script_free(script);
    return 0;
}

static void print_chosen(struct buffer *out, const char *before, struct chosen c, const char *after) {
    if (c.high == 0) return;
    buffer_printf(out, "%s%.4g", before, c.low);
    if (c.high - c.low > c.high / 1000) buffer_printf(out, " to %.4g", c.high);
    buffer_printf(out, "%s\n", after);
}

char *choices_text(const struct choices *c) {
    struct buffer out = {0};
    if (c->preset)
        buffer_printf(&out, "Each node has one processor with the preset costs=" PRESET ", which was measured with "
                            "harrow node. To change it, use --set costs=none or a cost such as message_cost.\n");
    if (c->free_steps)
        buffer_printf(&out, "Processor time is not simulated, so no node runs out of it. For bundled protocols, --set "
                            "costs=" PRESET " gives each node a processor.\n");
    if (c->closed_loop)
        buffer_printf(&out, "Each client starts an operation as soon as its last one has ended (--set rate).\n");
    print_chosen(&out, "Where the scenario has too few clients for the rate, there are ", c->clients,
                 " (--set clients).");
    print_chosen(&out, "The clients start after ", c->start, " s, so that the first election is over (--set start).");
    print_chosen(&out, "After a warm-up, each run measures ", c->measured, " s (--time, --warmup).");
    buffer_append(&out, "", 1);
    return (char *)out.data;
}
