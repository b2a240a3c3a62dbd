/* Makes the comparisons that one command line asks for: one for each point of its sweeps, or else a single one. The
 * values of a sweep are a list of words, numbers and ranges: A..B, A..B:STEP or A..B:xFACTOR. */
#include "harness/search/compare/comparison.h"

#include <math.h>
#include <stdlib.h>

#include "base/json.h"
#include "reports/reports.h"

#define STEPS_USUAL 10        /* at most, of a linear range without a step */
#define DECADES_FROM 20       /* the ratio of the ends from which a range goes 1, 2, 5, 10, ... */
#define NUMBER_MAX 1e12       /* whole numbers up to here are printed exactly */
#define NUMBER_FORMAT "%.13g" /* also rounds away the errors of adding steps such as 0.1 */
#define PRESET "measured"
#define OPS_MEASURED 3000     /* in each run; a p99 then rests on 30 operations */
#define OPS_WARMING 6         /* of each client */
#define PATIENCE_MIN_S 0.02   /* see patience_s */
#define PROCESS_SECONDS_MIN 5 /* measured of nodes that are processes, whose speed varies more */
#define START_SHARE_MAX 0.65  /* of a run; the warm-up takes up to a fifth, and the rest is measured */
#define FITTED_SETS_MAX 4u    /* that fit_point adds */

static bool parse_decimal(const char *text, double *out) {
    char *end;
    *out = strtod(text, &end);
    bool in_range = *out == 0 || (fabs(*out) <= NUMBER_MAX && fabs(*out) >= 1 / NUMBER_MAX);
    return *text && !*end && !text[strspn(text, "0123456789.eE+-")] && in_range;
}

/* Returns false if there is no room. A value that is there already is left out. */
static bool add_value(struct sweep_axis *a, struct arena *memory, const char *text) {
    double number;
    bool numeric = parse_decimal(text, &number);
    for (uint32_t i = 0; i < a->count; i++)
        if (strcmp(a->values[i], text) == 0 || (numeric && a->numbers[i] == number)) return true;
    if (a->count == SWEEP_VALUES_MAX) return false;
    a->numeric &= numeric;
    a->numbers[a->count] = numeric ? number : NAN;
    a->values[a->count++] = arena_copy(memory, text, strlen(text) + 1);
    return true;
}

/* Returns the smallest 1, 2 or 5 times a power of ten that is at least `least`. */
static double round_up(double least) {
    double decade = pow(10, floor(log10(least))), digit = least / decade * (1 - 1e-9);
    return decade * (digit <= 1 ? 1 : digit <= 2 ? 2 : digit <= 5 ? 5 : 10);
}

struct range {
    double from, to;
    double step, factor; /* at most one is not 0 */
    bool whole;          /* all values are whole numbers */
};

/* Returns the value at `index`, which follows `last`. */
static double next_value(const struct range *r, double last, uint32_t index) {
    if (r->step > 0) return r->from + index * r->step;
    if (r->factor > 0) {
        double exact = last * r->factor, unit = pow(10, floor(log10(exact - last)) - 1);
        return r->whole ? fmax(last + 1, round(exact)) : round(exact / unit) * unit;
    }
    if (r->from > 0 && r->to / r->from >= DECADES_FROM) return round_up(last * 1.01);
    double step = round_up((r->to - r->from) / STEPS_USUAL);
    if (r->whole) step = r->to - r->from <= MEMBERS_MAX ? 1 : step;
    return (floor(last / step + 1e-6) + 1) * step;
}

static int parse_range(char *text, struct range *r, struct error *e) {
    char *step = text, *to = strstr(strsep(&step, ":"), "..");
    if (to) *to = 0;
    if (!to || !parse_decimal(text, &r->from) || !parse_decimal(to + 2, &r->to))
        return error_set(e, "a range needs two numbers without units, as in 100..5000 or 0.001..0.1");
    if (r->from >= r->to) return error_set(e, "a range must go up, as in 100..5000");
    if (step && *step == 'x' && (!parse_decimal(step + 1, &r->factor) || r->factor < 1.01 || r->from <= 0))
        return error_set(e, "a factor must be at least 1.01, and its range must start above 0, as in 1..64:x2");
    if (step && *step != 'x' && (!parse_decimal(step, &r->step) || r->step <= 0))
        return error_set(e, "a step must be a number above 0, as in 3..9:2, or a factor, as in 1..64:x2");
    bool is_share = r->from == 0 && r->to == 1;
    r->whole = !is_share && !strchr(text, '.') && !strchr(to + 2, '.') && r->from == floor(r->from);
    return 0;
}

/* A range with a step or factor stops before it passes its end. Any other range includes its end. */
static bool add_range(struct sweep_axis *a, struct arena *memory, const struct range *r) {
    double value = r->from, end = r->to + (r->to - r->from) * 1e-9;
    for (uint32_t index = 1; value <= end; index++) {
        char text[32];
        snprintf(text, sizeof text, NUMBER_FORMAT, fabs(value) < 1 / NUMBER_MAX ? 0 : value);
        if (index > SWEEP_VALUES_MAX || !add_value(a, memory, text)) return false;
        double next = next_value(r, value, index);
        value = r->step == 0 && r->factor == 0 && value < r->to && next > r->to ? r->to : next;
    }
    return true;
}

static void sort_values(struct sweep_axis *a) {
    struct sweep_axis given = *a;
    for (uint32_t i = 0; i < a->count; i++) {
        uint32_t rank = a->numeric ? 0 : i;
        for (uint32_t k = 0; a->numeric && k < a->count; k++) rank += given.numbers[k] < given.numbers[i];
        a->values[rank] = given.values[i];
        a->numbers[rank] = a->numeric ? given.numbers[i] : i;
    }
}

static int parse_values(char *rest, struct sweep_axis *a, struct arena *memory, struct error *e) {
    for (char *item; (item = strsep(&rest, ","));) {
        struct range r = {};
        bool is_range = strstr(item, "..");
        if (!*item) return error_set(e, "a value is empty");
        if (is_range && parse_range(item, &r, e)) return -1;
        if (!(is_range ? add_range(a, memory, &r) : add_value(a, memory, item)))
            return error_set(e, "there are more than %u values; use a larger step", SWEEP_VALUES_MAX);
    }
    return a->count < 2 ? error_set(e, "a sweep needs at least two values; for one value, use --set") : 0;
}

static int parse_axis(const char *text, struct sweep_axis *a, struct arena *memory, struct error *e) {
    char *values = arena_copy(memory, text, strlen(text) + 1);
    struct error cause;
    *a = (struct sweep_axis){.name = strsep(&values, "="), .numeric = true};
    if (!values || !*a->name)
        return error_set(e, "--sweep %s: write NAME=VALUES, as in rate=100..100000 or nodes=3,5,7", text);
    if (parse_values(values, a, memory, &cause)) return error_set(e, "--sweep %.200s: %.300s", text, cause.text);
    a->is_load = a->numeric && (strcmp(a->name, "rate") == 0 || strcmp(a->name, "clients") == 0);
    sort_values(a);
    return 0;
}

struct fitting {
    struct run_request *request; /* gets the settings that harrow chooses */
    const struct run_options *options;
    const struct scenario *scenario;
    struct arena *memory;
    struct choices *choices;
    bool in_process;    /* all targets are bundled protocols in the simulator */
    json_t *parameters; /* of the scenario, with those of its workload */
};

static bool is_set(const struct fitting *f, const char *key) {
    return sets_find(f->options->sets, f->options->sets_count, key);
}

/* --set would change the scenario's own parameter of this name instead of the field. */
static bool is_declared(const struct fitting *f, const char *key) {
    return json_object_get(f->parameters, key);
}

static void set_number(struct fitting *f, const char *key, double value) {
    char text[32];
    int size = snprintf(text, sizeof text, "%.9g", value);
    f->request->sets[f->request->sets_count++] =
        (struct script_set){key, arena_copy(f->memory, text, (size_t)size + 1)};
}

/* Returns false, and sets nothing, if the scenario refuses the value. For example, `jobs` needs a rate. */
static bool try_number(struct fitting *f, const char *key, double value) {
    struct script_set sets[2 * SETS_MAX + 1];
    struct run_options o = *f->options;
    struct error refusal;
    set_number(f, key, value);
    o.sets = memcpy(sets, o.sets, o.sets_count * sizeof *sets);
    sets[o.sets_count++] = f->request->sets[f->request->sets_count - 1];
    if (scenario_check(&o, nullptr, &refusal) == 0) return true;
    f->request->sets_count--;
    return false;
}

static uint64_t whole_ms_as_ns(double seconds) {
    return (uint64_t)round(seconds * 1000) * NS_PER_MS;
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
    if (world_is_real_time(f->options->world)) return;
    if (is_load && f->in_process && !given && !any) {
        f->request->sets[f->request->sets_count++] = (struct script_set){"costs", PRESET};
        f->choices->preset = true;
    } else if (!any) {
        f->choices->free_steps = true;
    }
}

/* Returns the number of clients. By Little's law, they keep up until the latency is ten times `patience`. A fault can
 * hold each request until its timeout. */
static double fit_clients(struct fitting *f, double rate, double patience) {
    const struct scenario *s = f->scenario;
    const struct workload_config *w = s->workload_config;
    double most = w && w->own_keys ? fmin(FULL_LOAD_CLIENTS, WORKLOAD_KEYS_MAX / w->keys) : FULL_LOAD_CLIENTS;
    double latency = fmax(10 * patience, s->nemeses ? (double)s->world.op_timeout_ns / 1e9 : 0);
    double clients = fmin(ceil(rate * latency), most);
    if (is_set(f, "clients") || clients <= s->world.clients || !try_number(f, "clients", clients))
        return s->world.clients;
    record(&f->choices->clients, clients);
    return clients;
}

/* The clients start after the first election. Otherwise a high rate would spend the run on the backlog of its start.
 * The warm-up gives each client time to find the leader and to open a session. A workload in Lua cannot start later,
 * so its warm-up also covers the election and that backlog. */
static void fit_time(struct fitting *f, double rate, double clients, double patience) {
    const struct scenario *s = f->scenario;
    double time = (double)(f->options->time_ns ? f->options->time_ns : s->time_ns) / 1e9;
    double start = s->workload_config ? (double)s->workload_config->start_ns / 1e9 : 0;
    double election = round(4 * (double)s->world.election_timeout_ns / 1e6) / 1000;
    double warmup = fmax(5 * patience, OPS_WARMING * (rate > 0 ? fmin(clients / rate, 10 * patience) : 4 * patience));
    bool shorten = !s->nemeses && !f->options->time_ns && !is_set(f, "time") && !f->options->warmup_ns;
    if (!s->workload_config) warmup += 2 * election;
    if (!shorten) warmup = fmin(warmup, time / 5);
    if (s->workload_config && start == 0 && !is_set(f, "start") && !is_declared(f, "start")) {
        start = election;
        /* The later start must not cost a run the operations that its verdict needs. */
        double least = fmax(start / START_SHARE_MAX, rate > 0 ? start + 2.0 * s->min_ops / rate : 0);
        if (!shorten && time < least) {
            record(&f->choices->too_short, ceil(least));
            return;
        }
        set_number(f, "start", start);
        record(&f->choices->start, start);
    }
    if (s->nemeses) return; /* the default warm-up ends at the first fault, which a fixed one could hide */
    if (f->options->warmup_ns || (!shorten && start + warmup >= time)) return;
    f->request->options.warmup_ns = whole_ms_as_ns(start + warmup);
    if (shorten) {
        double wanted = fmax(OPS_MEASURED, 2.0 * s->min_ops) / (rate > 0 ? rate : clients / patience);
        double least = fmax((rate > 0 ? 10 : 50) * patience, f->in_process ? 0 : PROCESS_SECONDS_MIN);
        double most = f->in_process && rate > 0 ? fmax(time, fmin(3600, 2.0 * s->min_ops / rate)) : time;
        time = start + warmup + fmax(least, fmin(wanted, most));
        f->request->options.time_ns = whole_ms_as_ns(time);
    }
    record(&f->choices->measured, time - start - warmup);
}

/* Fits the scenario to one point, by adding to k->request. A scenario's clients and length suit its own rate, but not a
 * rate that is a thousand times as high. harrow chooses only what the user has not set, and says what it chose. */
static int fit_point(struct compare *k, const struct sweep_axis *axis, struct arena *memory, struct choices *choices,
                     struct error *e) {
    struct script *script;
    struct script_set sets[2 * SETS_MAX];
    struct run_options common = k->common;
    common.sets = memcpy(sets, k->sets, sizeof sets);
    route_settings(&common, sets, false);
    if (scenario_check(&common, &script, e)) return -1;
    struct fitting f = {&k->request, &common, script_scenario(script), memory, choices, !k->batch->real_time};
    for (uint32_t i = 0; i < k->sides_count; i++) f.in_process &= target_of(k->sides[i].target)->runs_in_process;
    f.parameters = json_loads(f.scenario->options_json, 0, nullptr);
    fit_costs(&f, axis->is_load);

    /* Clients in Lua can have roles. So only a sweep of the load changes them, and only for the library's workloads. */
    bool adaptable = f.scenario->workload_config || (f.scenario->workload_source && axis->is_load);
    double rate = json_number_at(f.parameters, "rate");
    /* A closed loop that the scenario itself has chosen limits its own load, so it stays as it is. */
    if (adaptable && (rate > 0 || is_set(&f, "rate"))) {
        double patience = patience_s(&f.scenario->world);
        if (strcmp(axis->name, "clients") == 0 && !is_set(&f, "rate") && !f.scenario->nemeses &&
            try_number(&f, "rate", 0)) {
            rate = 0;
            choices->closed_loop = true;
        }
        fit_time(&f, rate, fit_clients(&f, rate, patience), patience);
        uint64_t time_ns = k->request.options.time_ns ? k->request.options.time_ns : f.scenario->time_ns;
        choices->operations += rate * fmax(0, (double)time_ns / 1e9 - choices->start.high);
    }
    json_decref(f.parameters);
    script_free(script);
    return 0;
}

static void print_chosen(struct buffer *out, const char *before, struct chosen c, const char *after) {
    if (c.high == 0) return;
    buffer_printf(out, "%s%.4g", before, c.low);
    if (c.high - c.low > c.high / 1000) buffer_printf(out, " to %.4g", c.high);
    buffer_printf(out, "%s\n", after);
}

static char *choices_text(const struct choices *c) {
    struct buffer out = {};
    if (c->preset)
        buffer_printf(&out, "Each node has one CPU with the preset costs=" PRESET ", which was measured with "
                            "harrow node. To change it, use --set costs=none or a cost such as message_cost.\n");
    if (c->free_steps)
        buffer_printf(&out, "CPU time is not simulated, so no node runs out of it. For bundled protocols, --set "
                            "costs=" PRESET " gives each node a CPU.\n");
    if (c->closed_loop)
        buffer_printf(&out, "Each client starts an operation as soon as its last one has ended (--set rate).\n");
    print_chosen(&out, "To keep up with the rate, the sweep uses more clients than the scenario: ", c->clients,
                 ". --set clients=N fixes their number.");
    print_chosen(&out, "The clients start after ", c->start, " s, so that the first election is over (--set start).");
    if (c->too_short.high > 0)
        buffer_printf(&out,
                      "The runs are too short to start the clients after the first election, so its backlog can raise "
                      "the latencies. Use --time %g or more.\n",
                      c->too_short.high);
    print_chosen(&out, "After a warm-up, each run measures ", c->measured, " s (--time, --warmup).");
    buffer_append(&out, "", 1);
    return (char *)out.data;
}

static uint32_t sweep_panels(const struct sweep *w) {
    return w->axes_count == 2 ? w->axes[1].count : 1;
}

static int parse_axes(struct grid *s, struct error *e) {
    struct sweep *w = &s->sweep;
    const struct run_request *r = &s->batch.request;
    if (s->sweeps_count && s->worlds) return error_set(e, "a sweep runs in one world; leave out --sweep or --worlds");
    if (s->sweeps_count > SWEEP_AXES_MAX) return error_set(e, "--sweep can be given at most twice");
    for (; w->axes_count < s->sweeps_count; w->axes_count++) {
        struct sweep_axis *a = &w->axes[w->axes_count];
        if (parse_axis(s->sweeps[w->axes_count], a, &s->memory, e)) return -1;
        if (sets_find(r->sets, r->sets_count, a->name) || (a > w->axes && strcmp(a->name, w->axes[0].name) == 0) ||
            (r->options.time_ns && strcmp(a->name, "time") == 0))
            return error_set(e, "--sweep %s: another option sets this parameter, too; leave one out", a->name);
    }
    if (w->axes_count == 2 && w->axes[1].is_load && !w->axes[0].is_load) {
        struct sweep_axis load = w->axes[1];
        w->axes[1] = w->axes[0];
        w->axes[0] = load;
    }
    if (sweep_panels(w) > SWEEP_PANELS_MAX)
        return error_set(e,
                         "--sweep %s: each value of the second parameter has its own plots, so it can have at most %u",
                         w->axes[1].name, SWEEP_PANELS_MAX);
    if (w->axes_count && r->sets_count + SWEEP_AXES_MAX + FITTED_SETS_MAX > SETS_MAX)
        return error_set(e, "a sweep takes at most %u --set options", SETS_MAX - SWEEP_AXES_MAX - FITTED_SETS_MAX);
    w->points_count = w->axes_count ? w->axes[0].count * sweep_panels(w) : 1;
    return 0;
}

/* A target's own setting, as in raft:nodes=3, would win over the sweep and give a flat curve. */
static int check_not_overridden(const struct compare *k, struct script_set swept, struct error *e) {
    for (const struct target_runs *t = k->sides; t < k->sides + k->sides_count; t++) {
        const char *value = sets_find(t->sets, t->options.sets_count, swept.key); /* NULL: it went to the target */
        char *own = xformat(":%s=", swept.key);
        bool overridden = value ? value != swept.value : strstr(t->plain_name, own) != nullptr;
        free(own);
        if (overridden) return error_set(e, "the target %s sets this parameter, too; leave one out", t->name);
    }
    return 0;
}

/* Returns the value that a point has on an axis. */
static const char *grid_value(const struct grid *s, uint32_t point, uint32_t axis) {
    const struct sweep_axis *axes = s->sweep.axes;
    return axes[axis].values[axis ? point / axes[0].count : point % axes[0].count];
}

/* Prepares a point twice: first to see the scenario with the point's values, then with the settings that fit them. */
static int prepare_point(struct grid *s, uint32_t index, struct error *e) {
    const struct sweep *w = &s->sweep;
    struct compare *k = &s->points[index];
    struct script_set *swept = k->request.sets + s->batch.request.sets_count;
    struct error cause;
    *k = (struct compare){&s->batch, &s->source, s->batch.request, s->names, w->axes_count ? w : nullptr, s->worlds};
    if (w->axes_count == 0) return compare_prepare(k, e);
    for (uint32_t a = 0; a < w->axes_count; a++)
        k->request.sets[k->request.sets_count++] = (struct script_set){w->axes[a].name, grid_value(s, index, a)};
    int failed = compare_prepare(k, &cause);
    for (uint32_t a = 0; a < w->axes_count && !failed; a++) failed = check_not_overridden(k, swept[a], &cause);
    if (!failed) failed = fit_point(k, w->axes, &s->memory, &s->choices, &cause);
    if (!failed) {
        compare_free(k);
        *k = (struct compare){k->batch, k->source, k->request, k->names, w};
        failed = compare_prepare(k, &cause);
    }
    if (!failed) return 0;

    for (uint32_t a = 0; a < w->axes_count; a++)
        script_quote_sets(&(struct script_set){swept[a].key, .prefix = "--sweep "}, 1, &cause);
    if (w->axes_count == 1) return error_set(e, "with %s=%s: %s", swept->key, swept->value, cause.text);
    return error_set(e, "with %s=%s and %s=%s: %s", swept->key, swept->value, swept[1].key, swept[1].value, cause.text);
}

static char *repeating_command(struct grid *s) {
    const struct compare *first = s->points;
    struct run_options o = source_options(&s->source, &s->batch.request);
    struct buffer out = {};
    o.seed = first->seeds.first;
    char *plain = compare_command(o, s->names, first->seeds.last);
    buffer_printf(&out, "%s", plain);
    for (size_t i = 0; i < s->sweeps_count; i++) run_add_option(&out, "--sweep", s->sweeps[i]);
    buffer_append(&out, "", 1);
    free(plain);
    return (char *)out.data;
}

/*| @term sweeps [commands/measuring]
 *| The values, plots and automatic settings of a [sweep](comparisons.md#sweeps).
 *|
 *| `--sweep NAME=VALUES` accepts these forms:
 *|
 *| - `3,5,7`, `index,lease`: a list of 2 to 40 values, which can contain ranges.
 *| - `100..100000`: 100, 200, 500, 1000 and so on, if the end is at least 20 times the start.
 *| - `3..9`, `0..1`: about ten equal steps, for a narrower range. Integer ends give integer steps, except for `0..1`.
 *| - `10000..30000:2000`, `1..64:x2`: an explicit step, or a factor.
 *|
 *| In the plots, a line is the median over the seeds, and the band around it is a confidence interval for that median.
 *| To vary two parameters, give `--sweep` twice. The second parameter can have up to 12 values, each of which gets its
 *| own plots. `compare.csv` has the columns `scenario, world`, then the parameters, and then `target, metric,
 *| operation, region, unit, median, low, high, runs, not_valid, overloaded, fault`.
 *|
 *| A sweep adjusts the settings below. It never changes a value that you give with `--set`, or a generator that you
 *| wrote yourself.
 *|
 *| - A sweep of `rate` or `clients` sets `costs=measured`. Without it, a simulated node never saturates.
 *| - A sweep of `clients` without faults uses a closed loop: each client sends its next request as soon as the previous
 *|   one ends.
 *| - Any sweep with a [single-key workload](workloads.md#single-keys) sets the number of clients (up to 800) and their
 *|   start time. Without faults, it also sets the warm-up and the length of the run.
 *| - A sweep of `rate` or `clients` does the same for another built-in workload that has a rate. But it lengthens the
 *|   warm-up instead of starting the clients later. */
int grid_prepare(struct grid *s, struct error *e) {
    if (parse_axes(s, e) || s->batch.load_source(&s->source, s->scenario, e)) return -1;
    s->points = xcalloc(s->sweep.points_count, sizeof *s->points);
    for (uint32_t i = 0; i < s->sweep.points_count; i++) {
        if (prepare_point(s, i, e)) return -1;
        uint64_t runs = (uint64_t)s->sweep.points_count * compare_runs_count(s->points);
        if (runs > RUNS_MAX)
            return error_set(e,
                             "this sweep needs %lu runs, and at most %u are allowed; use fewer values, --seeds or "
                             "--targets",
                             runs, RUNS_MAX);
    }
    s->sweep.command = keep_text(&s->memory, repeating_command(s));
    s->sweep.method = keep_text(&s->memory, choices_text(&s->choices));
    const struct compare *k = s->points;
    if (s->batch.shard) s->batch.shard->group = k->sides_count; /* all targets run a seed on the same machine */
    for (uint32_t i = 0; i < k->sides_count; i++) shard_add_input(s->batch.shard, &k->sides[i].options);
    return shard_open(s->batch.shard, s->batch.out, e);
}

void grid_free(struct grid *s) {
    for (uint32_t i = 0; s->points && i < s->sweep.points_count; i++) compare_free(&s->points[i]);
    scenario_source_free(&s->source);
    arena_free(&s->memory);
    free(s->points);
    json_decref(s->batch.notes);
}

json_t *grid_parameters_json(const struct grid *s, uint32_t point) {
    json_t *o = json_object();
    for (uint32_t a = 0; a < s->sweep.axes_count; a++) {
        const char *value = grid_value(s, point, a);
        json_object_set_new(o, s->sweep.axes[a].name,
                            s->sweep.axes[a].numeric ? json_real(strtod(value, nullptr)) : json_text(value));
    }
    return o;
}

static json_t *point_json(const struct grid *s, uint32_t point, bool with_details) {
    json_t *o = json_pack("{s:o}", "parameters", grid_parameters_json(s, point)), *values = json_array();
    json_object_update_new(o, compare_json(&s->points[point], with_details));
    for (uint32_t a = 0; a < s->sweep.axes_count; a++)
        json_array_append_new(values, result_text(grid_value(s, point, a)));
    json_object_set_new(json_object_get(o, UNPRINTED), "values", values);
    return o;
}

static json_t *figures_json(const struct grid *s) {
    uint32_t count;
    struct comparison *all = xcalloc(s->sweep.points_count, sizeof *all);
    for (uint32_t i = 0; i < s->sweep.points_count; i++) all[i] = s->points[i].comparison;
    struct compare_row *rows = compare_rows(all, s->sweep.points_count, &count);
    json_t *figures = json_array();
    for (uint32_t i = 0; i < count; i++) {
        json_t *figure = figure_json(&rows[i]);
        json_object_set_new(figure, "label", result_text(compare_row_label(&rows[i])));
        json_object_set_new(figure, "more_is_better", json_boolean(rows[i].more_is_better));
        json_array_append_new(figures, figure);
    }
    free(rows);
    free(all);
    return figures;
}

static json_t *with_notes(const struct grid *s, json_t *root) {
    json_t *all = json_deep_copy(s->batch.notes);
    for (uint32_t point = 0; point < s->sweep.points_count; point++) {
        const char *suffix = "";
        for (uint32_t a = 0; a < s->sweep.axes_count; a++)
            suffix = text_printf("%s %s%s=%s", suffix, a ? "" : "at ", s->sweep.axes[a].name, grid_value(s, point, a));
        compare_add_notes(&s->points[point], suffix, &all);
    }
    note_counts_report(all, root);
    json_decref(all);
    return root;
}

/*| @term sweep-json [json/results]
 *| The result of `harrow compare --sweep`.
 *| @option scenario string -- the name of the scenario
 *| @option sweep string[] -- the names of the parameters
 *| @option all_valid boolean -- true if every run is valid
 *| @option interrupted boolean -- true if a signal ended the sweep
 *| @option again string -- the command that repeats the sweep
 *| @option method string -- how the sweep was measured, in sentences
 *| @option curves object[] -- for a sweep of the load: the curve of each target, with its `limit`
 *| @option knees object[] -- the curves that have a [knee](comparisons.md#sweeps)
 *| @option points object[] -- each point has its `parameters` and a comparison, as in `compare-json`. `slow` marks a
 *|   run whose only failure is a missed performance limit
 *| @option notes object[] -- the notes of all runs, each once, as in `notes-json`
 *| @option shards object = absent -- the [problems that a merge found](hunts.md#shards)
 *| @option version string -- the release of harrow */
json_t *grid_json(const struct grid *s, bool with_details) {
    const struct sweep *w = &s->sweep;
    if (w->axes_count == 0) return with_notes(s, compare_json(s->points, with_details));
    json_t *names = json_array(), *points = json_array(), *knees = json_array(), *curves = json_array();
    for (uint32_t a = 0; a < w->axes_count; a++) json_array_append_new(names, result_text(w->axes[a].name));
    for (uint32_t i = 0; i < w->points_count; i++) json_array_append_new(points, point_json(s, i, with_details));
    for (uint32_t first = 0; w->axes[0].is_load && first < w->points_count; first += w->axes[0].count)
        for (uint32_t t = 0; t < s->points->sides_count; t++) json_array_append_new(curves, curve_json(s, first, t));
    for (size_t i = 0; i < json_array_size(curves); i++)
        if (json_true_at(json_array_get(curves, i), "has_knee")) json_array_append(knees, json_array_get(curves, i));

    json_t *o = json_pack("{s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o, s:o}", "scenario", json_text(s->source.name),
                          "sweep", names, "all_valid", !compares_not_valid(s->points, w->points_count), "interrupted",
                          (int)interrupt_count, "again", json_text(w->command), "method", json_text(w->method), "knees",
                          knees, "curves", curves, "points", points);
    double confidence = median_confidence(s->points->seeds_count, &(uint32_t){});
    return with_unprinted(with_notes(s, o),
                          json_pack("{s:o, s:f}", "figures", figures_json(s), "confidence", confidence));
}
