/* harrow mutants: lists the planted bugs. With --hunt, it hunts for each bug twice, with and without invariants. The
 * lowest failing seed is the same on every machine, but the times are not, so the table names the date and machine. */
#include "harness/cli/cli.h"

#include <time.h>

#include "harness/search/hunt/hunt.h"
#include "targets/node/catalogue.h"

#define HUNT_DEFAULT_NS (60 * NS_PER_S)

static uint64_t failing_seed(const struct found *f) {
    return 1 + f->first.index;
}

int cli_find_failure(const struct cli *c, const struct run_options *o, uint64_t for_ns, struct found *out,
                     struct error *e) {
    struct hunt h = {{.seeds = {o->seed, SEED_MAX},
                      .store = cli_rundb_path(c),
                      .jobs = cli_jobs(c),
                      .for_ns = for_ns,
                      .quiet = true},
                     *o};
    int failed = hunt_run(&h, e);
    *out =
        (struct found){.caught = h.failed > 0, .seeds_run = h.batch.totals.done, .wall_seconds = h.batch.wall_seconds};
    if (out->caught) out->first = h.failures[0];
    hunt_free(&h);
    if (failed || !out->caught) return failed;
    snprintf(out->by, sizeof out->by, "%s", *out->first.invariant ? out->first.invariant : out->first.check);
    if (!out->first.crashed && !out->first.refused) return 0;
    return error_set(e, "%s, seed %lu: %s", o->mutant, o->seed + out->first.index, out->first.why);
}

static int hunt_mutant(struct cli *c, const struct mutant *m, bool without_invariants, struct found *out,
                       struct error *e) {
    struct source source;
    struct cli one = *c;
    one.given[OPTION_MUTANT] = m->id;
    if (cli_source_load(&source, m->scenario, e)) return -1;
    struct run_options o = cli_source_options(&source, &one);
    o.seed = 1;
    o.invariants = !without_invariants;
    int failed = cli_find_failure(c, &o, cli_number(c, OPTION_FOR, HUNT_DEFAULT_NS), out, e);
    scenario_source_free(&source);
    return failed;
}

static json_t *hunt_result_json(const struct found *f) {
    return json_pack("{s:o, s:I, s:f, s:o, s:o}", "seed",
                     f->caught ? json_integer((json_int_t)failing_seed(f)) : json_null(), "seeds_run",
                     (json_int_t)f->seeds_run, "wall_seconds", f->wall_seconds, "by", json_text_or_null(f->by), "why",
                     json_text_or_null(f->first.why));
}

static json_t *mutant_json(const struct mutant *m) {
    return json_pack("{s:s, s:s, s:s, s:s, s:b, s:s, s:s}", "id", m->id, "zoo", m->catalogue_id, "protocol",
                     protocol_of_mutant(m->id)->name, "scenario", m->scenario, "client_visible", m->client_visible,
                     "doc", m->doc, "source", m->source);
}

static void format_hunt_result(const struct found *f, char *out, size_t size) {
    if (f->caught)
        snprintf(out, size, "seed %lu, %.1f s: %s", failing_seed(f), f->wall_seconds, f->by);
    else
        snprintf(out, size, "not found in %lu seeds, %.0f s", f->seeds_run, f->wall_seconds);
}

static void print_heading(const struct cli *c, const char *date, const char *machine, uint64_t for_ns) {
    FILE *out = cli_out(c);
    if (c->given[OPTION_HUNT]) {
        fprintf(out, "%s, %s, %u workers, at most %.0f s per mutant and column\n", date, machine, cli_jobs(c),
                (double)for_ns / 1e9);
        fprintf(out,
                c->given[OPTION_MARKDOWN]
                    ? "\n| row | mutant | scenario | with invariants | without |\n|---|---|---|---|---|\n"
                    : "%-4s %-34s %-18s %-50s %s\n",
                "zoo", "id", "scenario", "with invariants", "without");
    } else if (c->given[OPTION_MARKDOWN]) {
        printf("| row | mutant | what it does | source |\n|---|---|---|---|\n");
    } else if (!c->json) {
        printf("%-34s %-4s %-18s %-8s %s\n", "id", "zoo", "scenario", "clients", "what it does");
    }
}

static void print_list_row(const struct cli *c, const struct mutant *m) {
    if (c->given[OPTION_MARKDOWN])
        printf("| %s | `%s` | %s | %s |\n", m->catalogue_id, m->id, m->doc, m->source);
    else if (!c->json)
        printf("%-34s %-4s %-18s %-8s %s\n", m->id, m->catalogue_id, m->scenario, m->client_visible ? "visible" : "-",
               m->doc);
}

static void print_hunt_row(const struct cli *c, const struct mutant *m, const struct found *with,
                           const struct found *without) {
    char a[160], b[160];
    FILE *out = cli_out(c);
    format_hunt_result(with, a, sizeof a);
    format_hunt_result(without, b, sizeof b);
    fprintf(out, c->given[OPTION_MARKDOWN] ? "| %s | `%s` | `%s` | %s | %s |\n" : "%-4s %-34s %-18s %-50s %s\n",
            m->catalogue_id, m->id, m->scenario, a, b);
    fflush(out);
}

/* Returns whether the argument selects the mutant. An argument is a mutant's id, a protocol, or "store". */
static bool argument_matches(const char *argument, const struct mutant *m) {
    return mutant_is_of(m, argument) || strcmp(argument, m->id) == 0;
}

bool cli_names_mutant(const struct cli *c, size_t first, const struct mutant *m) {
    for (size_t i = first; i < c->arguments_count; i++)
        if (argument_matches(c->arguments[i], m)) return true;
    return c->arguments_count == first;
}

int cli_check_mutants(const struct cli *c, size_t first, struct error *e) {
    for (size_t i = first; i < c->arguments_count; i++) {
        size_t k = 0;
        while (mutant_at(k) && !argument_matches(c->arguments[i], mutant_at(k))) k++;
        if (!mutant_at(k))
            return error_set(e,
                             "\"%s\" is neither a mutant nor a protocol that has mutants; `harrow mutants` lists them",
                             c->arguments[i]);
    }
    return 0;
}

static int check_arguments(const struct cli *c, struct error *e) {
    if (cli_check_mutants(c, 0, e)) return -1;
    if (c->given[OPTION_MARKDOWN] && c->json) return error_set(e, "--markdown and --json cannot be combined");
    if (c->given[OPTION_FOR] && !c->given[OPTION_HUNT])
        return error_set(e, "--for can only be used with --hunt, whose time it limits");
    return 0;
}

static void list_mutants(struct cli *c) {
    json_t *array = json_array();
    print_heading(c, "", "", 0);
    const struct mutant *m;
    for (size_t i = 0; (m = mutant_at(i)); i++) {
        if (!cli_names_mutant(c, 0, m)) continue;
        json_array_append_new(array, mutant_json(m));
        print_list_row(c, m);
    }
    cli_print_json(c, array);
}

/* Hunts each selected mutant with and without invariants. Returns EXIT_VALID if every bug was found at least once. */
static int hunt_all_mutants(struct cli *c) {
    struct error e = {{0}};
    struct progress_line line = progress_line_start(c->quiet);
    char machine[256], date[16];
    uint64_t for_ns = cli_number(c, OPTION_FOR, HUNT_DEFAULT_NS);
    int status = EXIT_VALID;
    json_t *array = json_array();
    cli_machine(machine, sizeof machine);
    strftime(date, sizeof date, "%Y-%m-%d", gmtime(&(time_t){time(NULL)}));
    print_heading(c, date, machine, for_ns);
    catch_interrupts();
    const struct mutant *m;
    for (size_t i = 0; (m = mutant_at(i)) && !interrupt_count; i++) {
        struct found with, without;
        if (!cli_names_mutant(c, 0, m)) continue;
        progress_line_text(&line, "%s on %s", m->id, m->scenario);
        if (hunt_mutant(c, m, false, &with, &e) || hunt_mutant(c, m, true, &without, &e)) {
            progress_line_clear(&line);
            json_decref(array);
            return cli_fail(EXIT_INTERNAL, c, &e);
        }
        progress_line_clear(&line);
        if (interrupt_count) break;
        if (!with.caught && !without.caught) status = EXIT_INVALID;
        print_hunt_row(c, m, &with, &without);
        json_t *row = mutant_json(m);
        json_object_set_new(row, "with_invariants", hunt_result_json(&with));
        json_object_set_new(row, "without_invariants", hunt_result_json(&without));
        json_array_append_new(array, row);
    }
    json_t *root = json_pack("{s:s, s:o, s:s, s:I, s:f, s:b, s:o}", "date", date, "machine", json_text(machine),
                             "version", HARROW_VERSION, "jobs", (json_int_t)cli_jobs(c), "seconds_each",
                             (double)for_ns / 1e9, "interrupted", interrupt_count != 0, "mutants", array);
    cli_print_json(c, root);
    return interrupt_count ? EXIT_UNKNOWN : status;
}

int command_mutants(struct cli *c) {
    struct error e = {{0}};
    if (check_arguments(c, &e)) return cli_fail(EXIT_USAGE, c, &e);
    if (c->given[OPTION_HUNT]) return hunt_all_mutants(c);
    list_mutants(c);
    return EXIT_VALID;
}
