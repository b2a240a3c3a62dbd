/* harrow bench hunt: measures how fast the default hunt finds each planted bug, and how far the failure shrinks.
 * bench_known.c then hunts for the known bugs of real systems. */
#include "harness/cli/bench/bench.h"

#include <stdlib.h>

#include "targets/node/catalogue.h"

#define SEED_SPACING UINT64_C(100000000) /* the first seed of repetition N is N * SEED_SPACING */
#define REPETITIONS_MAX 1000u

/* Returns the median of one field over the objects that have it, or 0 if none has it. */
static double median_of_field(const json_t *objects, const char *field) {
    size_t count = 0;
    double *values = xcalloc(json_array_size(objects) + 1, sizeof *values);
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *value = json_object_get(json_array_get(objects, i), field);
        if (value) values[count++] = json_number_value(value);
    }
    qsort(values, count, sizeof *values, order_double);
    double middle = values[count / 2];
    free(values);
    return middle;
}

static const struct {
    const char *key;
    int decimals;
} figures[] = {{"seeds", 0}, {"seconds", 2}, {"faults", 0}, {"operations", 0}, {"shrink_seconds", 2}};

/* Prints the medians and adds them to `summary`. Returns `summary`. */
static json_t *add_medians(const struct cli *c, json_t *summary, const json_t *objects) {
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++) {
        bool known = i < 2 || median_of_field(objects, "shrink_seconds") > 0;
        double value = median_of_field(objects, figures[i].key);
        if (known) json_object_set_new(summary, figures[i].key, json_real(value));
        if (known) fprintf(cli_out(c), " %10.*f", figures[i].decimals, value);
    }
    fputc('\n', cli_out(c));
    fflush(cli_out(c));
    return summary;
}

/* Adds a repetition. Returns an exit status. */
static int find_and_shrink_bug(const struct cli *c, struct run_options o, json_t *repetitions, struct error *e) {
    struct found f;
    struct shrunk small;
    if (cli_find_failure(c, &o, cli_number(c, OPTION_FOR, 300 * NS_PER_S), &f, e))
        return f.first.refused ? EXIT_USAGE : EXIT_INTERNAL;
    json_t *r = json_pack("{s:b, s:I, s:I, s:f, s:o}", "found", f.caught, "first_seed", (json_int_t)o.seed, "seeds",
                          (json_int_t)(f.caught ? f.first.index + 1 : f.seeds_run), "seconds", f.wall_seconds, "by",
                          json_text_or_null(f.by));
    json_array_append_new(repetitions, r);
    if (!f.caught || c->given[OPTION_NO_SHRINK]) return EXIT_VALID;
    o.seed += f.first.index;
    if (shrink(&o, &(struct shrink_options){.jobs = cli_jobs(c)}, &small, e)) return EXIT_INTERNAL;
    json_object_set_new(r, "faults", json_integer((json_int_t)small.faults));
    json_object_set_new(r, "operations", json_integer((json_int_t)small.ops));
    json_object_set_new(r, "shrink_seconds", json_real(small.wall_seconds));
    json_object_set_new(r, "shrink_runs", json_integer((json_int_t)small.runs));
    json_object_set_new(r, "stopped_early", json_boolean(small.stopped_early));
    json_object_set_new(r, "undecided", json_text_or_null(small.undecided));
    json_object_set_new(r, "scenario", json_text((char *)small.text.data));
    buffer_free(&small.text);
    return EXIT_VALID;
}

static int hunt_mutant(const struct cli *c, struct run_options o, struct seed_range range, json_t *rows,
                       struct error *e) {
    json_t *repetitions = json_array();
    int found = 0, status = EXIT_VALID;
    for (uint64_t n = range.first; n <= range.last && !status && !interrupt_count; n++) {
        o.seed = n * SEED_SPACING;
        status = find_and_shrink_bug(c, o, repetitions, e);
        found += json_true_at(json_array_get(repetitions, n - range.first), "found");
    }
    if (status == EXIT_USAGE) {
        json_decref(repetitions);
        return status;
    }
    if (json_array_size(rows) == 0)
        fprintf(cli_out(c), "%-34s %8s %10s %10s %10s %10s %10s\n", "medians", "found", "seeds", "seconds", "faults",
                "operations", "shrunk in");
    fprintf(cli_out(c), "%-34s %2d of %2zu", o.mutant, found, json_array_size(repetitions));
    json_array_append_new(
        rows, add_medians(c, json_pack("{s:s, s:i, s:o}", "id", o.mutant, "found", found, "repetitions", repetitions),
                          repetitions));
    return status;
}

static bool is_selected(const struct cli *c, const struct mutant *m) {
    /* A bug of the node process takes minutes to shrink, and not every machine can run it. */
    const struct target *t = target_for_mutant(target_of(protocol_of_mutant(m->id)->name), m->id);
    if (!t->runs_in_process && c->arguments_count == 1) return false;
    if (c->arguments_count > 1 || !c->given[OPTION_TARGET]) return cli_names_mutant(c, 1, m);
    return strcmp(protocol_of_mutant(m->id)->name, bench_target_name(c)) == 0;
}

/* Adds the key "mutants" and the medians to `result`. Returns an exit status. */
static int bench_planted_bugs(struct cli *c, json_t *result) {
    struct error e = {};
    struct source source;
    struct seed_range range = c->given[OPTION_SEEDS] ? c->seeds : (struct seed_range){1, 20};
    if (range.last > REPETITIONS_MAX)
        return cli_usage(c, "--seeds selects the repetitions of this benchmark, as in 1..20; the limit is %u",
                         REPETITIONS_MAX);
    if (cli_check_mutants(c, 1, &e) || cli_source_load(&source, "anything", &e)) return cli_fail(EXIT_USAGE, c, &e);
    json_t *rows = json_array();
    int status = EXIT_VALID;
    for (size_t i = 0; mutant_at(i) && !status && !interrupt_count; i++) {
        c->given[OPTION_MUTANT] = mutant_at(i)->id;
        if (!is_selected(c, mutant_at(i))) continue;
        struct run_options o = cli_source_options(&source, c, nullptr);
        status = target_load(o.target, &e) ? hunt_mutant(c, o, range, rows, &e) : EXIT_USAGE;
    }
    c->given[OPTION_MUTANT] = nullptr;
    json_object_set_new(result, "mutants", rows);
    scenario_source_free(&source);
    if (status) return cli_fail(status, c, &e);
    fprintf(cli_out(c), "%-43s", "all");
    add_medians(c, result, rows);
    return EXIT_VALID;
}

int bench_hunt(struct cli *c) {
    struct error e = {};
    const struct target *t = c->given[OPTION_TARGET] ? target_get(bench_target_name(c), &e) : nullptr;
    if (c->given[OPTION_TARGET] && !t) return cli_fail(EXIT_USAGE, c, &e);
    if (c->given[OPTION_BUGS] && (!t || t->runs_in_process))
        return cli_usage(c, "--bugs needs the --target that has these bugs, such as a target file");
    bool planted = !t || t->runs_in_process, real = t ? !planted : c->arguments_count == 1;
    if (!planted && c->arguments_count > 2) return cli_usage(c, "the hunt of a real system takes at most one scenario");
    json_t *result = json_object(), *systems = json_array();
    int status = planted ? bench_planted_bugs(c, result) : EXIT_VALID;
    const char *scenario = c->arguments_count > 1 ? c->arguments[1] : "anything";
    if (real && !status && (c->given[OPTION_BUGS] ? bench_listed_bugs : bench_known_bugs)(c, scenario, systems, &e))
        status = cli_fail(EXIT_USAGE, c, &e);
    json_object_set_new(result, "systems", systems);
    if (status == EXIT_USAGE)
        json_decref(result);
    else
        bench_print_figures(c, "hunt", result);
    return status ? status : interrupt_count ? EXIT_UNKNOWN : EXIT_VALID;
}
