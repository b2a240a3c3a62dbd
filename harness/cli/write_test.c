/* The option --write of hunt and shrink: saves a shrunk failure as a regression test, and says how good that is. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "harness/run/drive/conceal.h"
#include "harness/run/result/verdict.h"

static void show_progress(uint64_t runs, double share_of_budget) {
    progress_show("trying forms of the test on fresh seeds: %lu run%s, %.0f %% of the budget", runs, plural(runs),
                  100 * share_of_budget);
}

static void print_forms(FILE *out, const json_t *forms) {
    const json_t *form;
    size_t i;
    json_array_foreach(forms, i, form) {
        fprintf(out, "    %lld of %lld seeds failed, with %lld events each: %s\n", json_integer_at(form, "failed"),
                json_integer_at(form, "tried"), json_integer_at(form, "events"), json_text_at(form, "form"));
    }
}

static void print_test(const struct cli *c, const struct regression_test *t, double seconds) {
    FILE *out = cli_out(c);
    const struct regression *r = &t->facts;
    if (c->verbose) print_forms(out, t->forms);
    fprintf(out, "test     %s, chosen with %lu run%s in %.1f s\n", t->form, t->runs, plural(t->runs), seconds);
    if (r->tried)
        fprintf(out, "rate     this cause fails %u of %u fresh seeds; the test runs %u\n", r->failed, r->tried,
                r->seeds);
    if (!r->is_weak) return;

    fprintf(out, "weak     this test may pass although the bug is still there, so a pass is unknown; %s\n",
            t->stopped_early ? "harrow had to stop before it had measured enough"
                             : "too few other seeds were tried, or failed. `harrow shrink --runs N` tries more");
}

/* harrow wrote the file that it replaces, but the user may have edited it since. */
static int keep_former_test(const struct cli *c, const char *path, const struct buffer *text, struct error *e) {
    struct stat status;
    if (stat(path, &status) || !S_ISREG(status.st_mode)) return 0;

    struct buffer former = {};
    bool differs = file_read(path, SIZE_MAX - 1, &former) == 0 && former.size &&
                   !bytes_equal(bytes_of(former.data, former.size), bytes_of(text->data, text->size));
    char *copy = xformat("%s~", path);
    int failed = differs ? file_replace(copy, &former, e) : 0;
    if (differs && !failed) fprintf(cli_out(c), "kept     the former test as %s\n", copy);
    free(copy);
    buffer_free(&former);
    return failed;
}

int cli_write_test(const struct cli *c, const struct shrunk *s, uint64_t deadline_wall_ns, json_t **out, uint64_t *seed,
                   struct error *e) {
    const struct regression_options how = {c->given[OPTION_WRITE], cli_jobs(c), c->number[OPTION_RUNS],
                                           deadline_wall_ns, show_progress};
    uint64_t start_ns = monotonic_ns();
    if (!c->quiet && !interrupt_count)
        fprintf(cli_out(c), "writing  a test that fails with other seeds, too; this takes at most %s, or until ^C\n",
                regression_budget_text(s, how.runs_max));
    fflush(cli_out(c));

    struct regression_test t = regression_test_make(s, &how);
    const struct regression *r = &t.facts;
    print_test(c, &t, ns_to_seconds(monotonic_ns() - start_ns));
    struct buffer text = {};
    run_conceal_scenario(&s->options, bytes_of(t.text.data, t.text.size), &text);
    int failed = keep_former_test(c, how.path, &text, e) ? -1 : file_replace(how.path, &text, e);
    buffer_free(&text);
    *seed = t.seed;
    *out = json_pack("{s:o, s:I, s:I, s:I, s:b, s:s, s:I, s:o}", "check", json_text(r->check), "failed",
                     (json_int_t)r->failed, "tried", (json_int_t)r->tried, "seeds", (json_int_t)r->seeds, "weak",
                     r->is_weak, "form", t.form, "runs", (json_int_t)t.runs, "forms", t.forms);
    json_add_cause(*out, r->cause);
    buffer_free(&t.text);
    return failed;
}
