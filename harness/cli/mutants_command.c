/* harrow mutants: lists the planted bugs. With --hunt, it hunts for each bug twice, with and without invariants. The
 * lowest failing seed is the same on every machine, but the times are not, so the table names the date and machine. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <time.h>

#include "harness/kernel/kernel.h"
#include "harness/search/hunt/hunt.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/filesystem/filesystem.h"
#include "targets/node/catalogue.h"

#define HUNT_DEFAULT_NS (60 * NS_PER_S)
#define HUNT_ROW "%-4s %-34s %-18s %-50s %s\n"

int cli_find_failure(const struct cli *c, const struct run_options *o, uint64_t for_ns, struct found *out,
                     struct error *e) {
    struct hunt h = {{.seeds = {o->seed, SEED_MAX}, .store = cli_rundb_path(c), .jobs = cli_jobs(c), .for_ns = for_ns},
                     *o};
    int failed = prepare_process(o, e) ? -1 : hunt_run(&h, e);
    *out =
        (struct found){.caught = h.failed > 0, .seeds_run = h.batch.totals.done, .wall_seconds = h.batch.wall_seconds};
    if (out->caught) out->first = h.failures[0];
    hunt_free(&h);
    if (failed || !out->caught) return failed;
    snprintf(out->by, sizeof out->by, "%s", *out->first.invariant ? out->first.invariant : out->first.check);
    if (!out->first.crashed && !out->first.refused) return 0;
    return error_set(e, "%s, seed %lu: %s", o->mutant, o->seed + out->first.index, out->first.why);
}

/* Returns the result of a hunt from seed 1 on, or NULL after an error. */
static json_t *hunt_mutant(const struct cli *c, const struct mutant *m, bool with_invariants, struct error *e) {
    struct source source;
    struct found f;
    struct run_request request = cli_request(c);
    request.options.mutant = m->id;
    request.options.invariants = with_invariants;
    if (cli_source_load(&source, m->scenario, e)) return nullptr;
    struct run_options o = source_options(&source, &request);
    o.seed = 1;
    assert(o.sets_count == 0); /* the command has no --set */
    o.sets = &(const struct script_set){"folder_sync", "true"};
    o.sets_count = m->needs_folder_sync;
    int failed = cli_find_failure(c, &o, cli_number(c, OPTION_FOR, HUNT_DEFAULT_NS), &f, e);
    scenario_source_free(&source);
    if (failed) return nullptr;
    return json_pack("{s:o, s:I, s:f, s:o, s:o}", "seed",
                     f.caught ? json_integer((json_int_t)(1 + f.first.index)) : json_null(), "seeds_run",
                     (json_int_t)f.seeds_run, "wall_seconds", f.wall_seconds, "by", json_text_or_null(f.by), "why",
                     json_text_or_null(f.first.why));
}

static json_t *mutant_json(const struct mutant *m) {
    return json_pack("{s:s, s:s, s:s, s:s?, s:b, s:s, s:s}", "id", m->id, "catalogue_id", m->catalogue_id, "protocol",
                     protocol_of_mutant(m->id)->name, "scenario", m->scenario, "client_visible", m->client_visible,
                     "doc", m->doc, "source", m->source);
}

static char *hunt_text(const json_t *hunt) {
    json_int_t seed = json_integer_at(hunt, "seed");
    double seconds = json_number_at(hunt, "wall_seconds");
    return seed ? xformat("seed %lld, %.1f s: %s", seed, seconds, json_text_at(hunt, "by"))
                : xformat("not found in %lld seeds, %.0f s", json_integer_at(hunt, "seeds_run"), seconds);
}

static void print_hunt_row(const struct cli *c, const json_t *row) {
    char *with = hunt_text(json_object_get(row, "with_invariants"));
    char *without = hunt_text(json_object_get(row, "without_invariants"));
    fprintf(cli_out(c), c->given[OPTION_MARKDOWN] ? "| %s | `%s` | `%s` | %s | %s |\n" : HUNT_ROW,
            json_text_at(row, "catalogue_id"), json_text_at(row, "id"), json_text_at(row, "scenario"), with, without);
    fflush(cli_out(c));
    free(with);
    free(without);
}

static void print_hunt_heading(const struct cli *c, const json_t *root) {
    fprintf(cli_out(c), "%s, %s, %lld workers, at most %.0f s per mutant and column\n", json_text_at(root, "date"),
            json_text_at(root, "machine"), json_integer_at(root, "jobs"), json_number_at(root, "seconds_each"));
    if (c->given[OPTION_MARKDOWN])
        printf("\n| row | mutant | scenario | with invariants | without |\n|---|---|---|---|---|\n");
    else
        fprintf(cli_out(c), HUNT_ROW, "no.", "id", "scenario", "with invariants", "without");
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

static int list_mutants(const struct cli *c) {
    json_t *rows = json_array();
    for (size_t i = 0; mutant_at(i); i++)
        if (cli_names_mutant(c, 0, mutant_at(i))) json_array_append_new(rows, mutant_json(mutant_at(i)));
    if (c->given[OPTION_MARKDOWN]) return cli_print(c, "results.mutants_in_markdown", rows);
    return cli_print(c, cli_is_brief(c) && !c->arguments_count ? "results.mutants_by_prefix" : "results.mutants", rows);
}

/* Returns true, and says why, if no scenario shows the bug, or it is one of the node process and this machine cannot
 * simulate that. */
static bool must_leave_out(const struct mutant *m) {
    struct error e;
    if (!m->scenario) {
        fprintf(stderr, "harrow mutants: %s is left out: no known scenario shows it\n", m->id);
        return true;
    }
    if (target_for_mutant(target_of(protocol_of_mutant(m->id)->name), m->id)->runs_in_process) return false;
    const char *why = kernel_check_cpu(&e) || namespaces_enter(&e) ? e.text : filesystem_unavailable();
    if (why) fprintf(stderr, "harrow mutants: %s is left out: %s\n", m->id, why);
    return why != nullptr;
}

/* Adds a row for each selected mutant. Returns EXIT_VALID if every bug was found at least once. */
static int hunt_each_mutant(const struct cli *c, json_t *rows) {
    struct error e = {};
    int status = EXIT_VALID;
    const struct mutant *m;
    for (size_t i = 0; (m = mutant_at(i)) && !interrupt_count; i++) {
        if (!cli_names_mutant(c, 0, m) || must_leave_out(m)) continue;
        json_t *with = hunt_mutant(c, m, true, &e), *without = with ? hunt_mutant(c, m, false, &e) : nullptr;
        json_t *row = mutant_json(m);
        json_object_set_new(row, "with_invariants", with);
        json_object_set_new(row, "without_invariants", without);
        if (!without || interrupt_count) {
            json_decref(row);
            return without ? EXIT_UNKNOWN : cli_fail(EXIT_INTERNAL, c, &e);
        }
        if (!json_integer_at(with, "seed") && !json_integer_at(without, "seed")) status = EXIT_INVALID;
        print_hunt_row(c, row);
        json_array_append_new(rows, row);
    }
    return interrupt_count || !json_array_size(rows) ? EXIT_UNKNOWN : status;
}

static int hunt_mutants(const struct cli *c) {
    char machine[256], date[16];
    cli_machine(machine, sizeof machine);
    strftime(date, sizeof date, "%Y-%m-%d", gmtime(&(time_t){time(nullptr)}));
    json_t *root = json_pack("{s:s, s:o, s:s, s:i, s:f, s:b, s:[]}", "date", date, "machine", json_text(machine),
                             "version", HARROW_VERSION, "jobs", cli_jobs(c), "seconds_each",
                             (double)cli_number(c, OPTION_FOR, HUNT_DEFAULT_NS) / 1e9, "interrupted", false, "mutants");
    print_hunt_heading(c, root);
    catch_interrupts();
    int status = hunt_each_mutant(c, json_object_get(root, "mutants"));
    json_object_set_new(root, "interrupted", json_boolean(interrupt_count));
    if (status != EXIT_INTERNAL && c->json) result_print_json(root);
    json_decref(root);
    return status;
}

int command_mutants(struct cli *c) {
    struct error e = {};
    if (cli_check_mutants(c, 0, &e)) return cli_fail(EXIT_USAGE, c, &e);
    if (c->given[OPTION_MARKDOWN] && c->json) return cli_usage(c, "--markdown and --json cannot be combined");
    if (c->given[OPTION_FOR] && !c->given[OPTION_HUNT])
        return cli_usage(c, "--for can only be used with --hunt, whose time it limits");
    return c->given[OPTION_HUNT] ? hunt_mutants(c) : list_mutants(c);
}
