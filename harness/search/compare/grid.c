/* Makes the comparisons that one command line asks for: one for each point of its sweeps, or else a single one. */
#include "harness/search/compare/internal.h"

#include <stdlib.h>

#include "targets/node/catalogue.h"

#define FITTED_SETS_MAX 4u /* that fit_point adds */

static int parse_axes(struct grid *s, struct error *e) {
    struct sweep *w = &s->sweep;
    const struct cli *c = &s->cli;
    if (c->sweeps_count > SWEEP_AXES_MAX) return error_set(e, "--sweep can be given at most twice");
    for (; w->axes_count < c->sweeps_count; w->axes_count++) {
        struct sweep_axis *a = &w->axes[w->axes_count];
        if (axis_parse(c->sweeps[w->axes_count], a, &s->memory, e)) return -1;
        if (sets_have(c->sets, c->sets_count, a->name) || (a > w->axes && strcmp(a->name, w->axes[0].name) == 0) ||
            (c->given[OPTION_TIME] && strcmp(a->name, "time") == 0))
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
    if (w->axes_count && c->sets_count + SWEEP_AXES_MAX + FITTED_SETS_MAX > SETS_MAX)
        return error_set(e, "a sweep takes at most %u --set options", SETS_MAX - SWEEP_AXES_MAX - FITTED_SETS_MAX);
    w->points_count = w->axes_count ? w->axes[0].count * sweep_panels(w) : 1;
    return 0;
}

/* A target's own setting, as in raft:nodes=3, would win over the sweep and give a flat curve. */
static int check_not_overridden(const struct compare *k, struct script_set swept, struct error *e) {
    for (const struct target_runs *t = k->sides; t < k->sides + k->sides_count; t++)
        for (size_t i = 0; i < t->options.sets_count; i++)
            if (strcmp(t->sets[i].key, swept.key) == 0 && t->sets[i].value != swept.value)
                return error_set(e, "the target %s sets this parameter, too; leave one out", t->name);
    return 0;
}

/* Prepares a point twice: first to see the scenario with the point's values, then with the settings that fit them. */
static int prepare_point(struct grid *s, uint32_t index, struct error *e) {
    const struct sweep *w = &s->sweep;
    struct cli *c = arena_copy(&s->memory, &s->cli, sizeof s->cli);
    struct script_set *swept = c->sets + c->sets_count;
    struct compare *k = s->points[index] = xcalloc(1, sizeof *k);
    struct error cause;
    if (w->axes_count == 0) return compare_prepare(k, c, &s->source, e);
    for (uint32_t a = 0; a < w->axes_count; a++)
        c->sets[c->sets_count++] = (struct script_set){w->axes[a].name, grid_value(s, index, a)};
    int failed = compare_prepare(k, c, &s->source, &cause);
    for (uint32_t a = 0; a < w->axes_count && !failed; a++) failed = check_not_overridden(k, swept[a], &cause);
    if (!failed) failed = fit_point(k, w->axes, &s->memory, &s->choices, &cause);
    if (!failed) {
        compare_free(k);
        k = s->points[index] = xcalloc(1, sizeof *k);
        failed = compare_prepare(k, c, &s->source, &cause);
    }
    if (!failed) return 0;
    if (w->axes_count == 1) return error_set(e, "with %s=%s: %s", swept->key, swept->value, cause.text);
    return error_set(e, "with %s=%s and %s=%s: %s", swept->key, swept->value, swept[1].key, swept[1].value, cause.text);
}

static char *repeating_command(struct grid *s) {
    const struct compare *first = s->points[0];
    struct run_options o = cli_source_options(&s->source, &s->cli);
    struct buffer out = {0};
    o.seed = first->seeds.first;
    o.warmup_ns = s->cli.number[OPTION_WARMUP];
    char *plain = run_compare_command(&o, s->cli.given[OPTION_TARGETS], first->seeds.last);
    buffer_printf(&out, "%s", plain);
    for (size_t i = 0; i < s->cli.sweeps_count; i++) run_add_option(&out, "--sweep", s->cli.sweeps[i]);
    buffer_append(&out, "", 1);
    free(plain);
    return (char *)out.data;
}

int grid_prepare(struct grid *s, const struct cli *given, struct error *e) {
    struct cli *c = &s->cli;
    *s = (struct grid){.cli = *given};
    if (!c->given[OPTION_TARGETS]) c->given[OPTION_TARGETS] = cli_text(c, OPTION_TARGET, protocol_names());
    if (parse_axes(s, e) || cli_source_load(&s->source, c->arguments[0], e)) return -1;
    s->points = xcalloc(s->sweep.points_count, sizeof(struct compare *));
    for (uint32_t i = 0; i < s->sweep.points_count; i++) {
        if (prepare_point(s, i, e)) return -1;
        uint64_t runs = (uint64_t)s->sweep.points_count * compare_runs_count(s->points[0]);
        if (runs > RUNS_MAX)
            return error_set(e,
                             "this sweep needs %lu runs, and at most %u are allowed; use fewer values, --seeds or "
                             "--targets",
                             runs, RUNS_MAX);
    }
    s->sweep.command = s->command = repeating_command(s);
    s->sweep.method = s->method = choices_text(&s->choices);
    s->sweep.points = s->comparisons = xcalloc(s->sweep.points_count, sizeof *s->comparisons);
    return 0;
}

int grid_run(struct grid *s, struct error *e) {
    if (compares_run(s->points, s->sweep.points_count, e)) return -1;
    for (uint32_t i = 0; i < s->sweep.points_count; i++) s->comparisons[i] = s->points[i]->comparison;
    return 0;
}

void grid_free(struct grid *s) {
    for (uint32_t i = 0; s->points && i < s->sweep.points_count && s->points[i]; i++) compare_free(s->points[i]);
    cli_source_free(&s->source);
    arena_free(&s->memory);
    free(s->points);
    free(s->comparisons);
    free(s->command);
    free(s->method);
}
