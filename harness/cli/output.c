/* Prints what all commands share: errors, verdicts, JSON, and the header and the result of a run. */
#include "harness/cli/cli.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/program_output.h"
#include "harness/run/judge/judge.h"
#include "harness/run/result/services.h"
#include "reports/console.h"
#include "reports/render.h"

#define EXPLANATION_LINES 9u /* what is left of a screen beside the result of a run */
#define LABEL "         "    /* as wide as "verdict  " */

int cli_fail(int status, const struct cli *c, const struct error *e) {
    const char *name = c && c->command ? c->command->name : nullptr;
    fprintf(stderr, "harrow%s%s: %s%s\n", name ? " " : "", name ? name : "",
            status == EXIT_INTERNAL ? "internal error: " : "", e->text);
    return status;
}

int cli_usage(const struct cli *c, const char *format, ...) {
    struct error e;
    va_list args;
    va_start(args, format);
    vsnprintf(e.text, sizeof e.text, format, args);
    va_end(args);
    return cli_fail(EXIT_USAGE, c, &e);
}

int cli_write_failed(int status, const struct cli *c, const struct error *e) {
    fprintf(stderr, "harrow %s: %s\n", c->command->name, e->text);
    return status == EXIT_INVALID ? status : EXIT_INTERNAL;
}

FILE *cli_out(const struct cli *c) {
    return c->json || c->given[OPTION_CSV] ? stderr : stdout;
}

const char *cli_verdict_text(enum verdict v, FILE *out) {
    static const char *const coloured[] = {
        [VERDICT_VALID] = "\033[1;32mvalid\033[0m",
        [VERDICT_UNKNOWN] = "\033[1;33munknown\033[0m",
        [VERDICT_INVALID] = "\033[1;31minvalid\033[0m",
    };
    const char *no_color = getenv("NO_COLOR");
    bool plain = !console_is_terminal(out) || (no_color && *no_color);
    return plain ? verdict_name(v) : console_control(coloured[v]);
}

enum verdict cli_parse_verdict(const char *name) {
    if (strcmp(name, verdict_name(VERDICT_VALID)) == 0) return VERDICT_VALID;
    return strcmp(name, verdict_name(VERDICT_INVALID)) == 0 ? VERDICT_INVALID : VERDICT_UNKNOWN;
}

void cli_print_json(const struct cli *c, json_t *root) {
    if (c->shard && c->shard->summary) json_object_set(root, "shards", c->shard->summary);
    if (c->json) result_print_json(root);
    json_decref(root);
}

bool cli_is_brief(const struct cli *c) {
    return !c->verbose && console_is_terminal(cli_out(c));
}

/* Nobody can add --verbose to a job of CI that has ended, and its reports may be gone. So its log gets everything. */
bool cli_cuts_results(const struct cli *c) {
    const char *ci = getenv("CI");
    return cli_is_brief(c) || (!c->verbose && !(ci && *ci));
}

bool cli_print_text(const struct cli *c, const char *printer, json_t *result) {
    FILE *out = cli_out(c);
    json_t *columns = screen_columns(out) == SIZE_MAX ? nullptr : json_integer((json_int_t)screen_columns(out));
    json_t *call = json_pack("{s:s+, s:O, s:b, s:b, s:o*}", "printer", "harness.cli.", printer, "result", result,
                             "brief", cli_is_brief(c), "verbose", c->verbose, "columns", columns);
    const char *text = render_text("terminal.print", call);
    bool has_text = *text;
    print_indented(out, text, "");
    json_decref(call);
    return has_text;
}

int cli_print(const struct cli *c, const char *printer, json_t *result) {
    if (!c->json) cli_print_text(c, printer, result);
    cli_print_json(c, result);
    return EXIT_VALID;
}

void print_sets(FILE *out, const struct script_set *sets, size_t count, uint64_t time_ns) {
    for (size_t i = 0; i < count; i++) {
        fprintf(out, "%s%s=", i ? " " : ", with ", sets[i].key);
        if (time_ns && strcmp(sets[i].key, "time") == 0)
            fprintf(out, "%.10g (from --time)", ns_to_seconds(time_ns));
        else
            fputs(sets[i].value, out);
    }
}

void print_header(FILE *out, const struct run_options *o) {
    const char *name = strcmp(o->scenario_name, "harness/hunt/anything.lua") ? o->scenario_name : "generated scenarios";
    char *text;
    size_t size;
    FILE *line = open_memstream(&text, &size);
    if (!line) return;
    fprintf(line, "%s on %s%s%s in the %s world", name, o->target->spec, *o->mutant ? " with mutant " : "", o->mutant,
            world_names[o->world]);
    print_sets(line, o->sets, o->sets_count, o->time_ns);
    fclose(line);
    print_indented(out, text, "");
    free(text);
}

void print_indented(FILE *out, const char *text, const char *indent) {
    print_lines(out, text, (struct excerpt){indent, SIZE_MAX});
}

void print_excerpt(const struct cli *c, const char *text, const char *indent, size_t lines) {
    print_lines(cli_out(c), text, (struct excerpt){indent, cli_is_brief(c) ? lines : SIZE_MAX});
}

void print_counterexample(const struct cli *c, const struct check_result *r, const char *indent, size_t lines) {
    print_lines(cli_out(c), r->explanation,
                (struct excerpt){indent, cli_is_brief(c) ? lines : SIZE_MAX, .table_line = r->table_line});
}

/* Completes a line that is filled up to `column` with a text. Further lines of the text are indented, so that they
 * cannot be mistaken for harrow's own output. */
static void finish_line(FILE *out, const char *text, size_t column, bool always_wraps) {
    size_t size = strcspn(text, "\n");
    print_wrapped(out, text, size, column, always_wraps);
    print_indented(out, text + size + (text[size] == '\n'), LABEL);
}

/* Returns the column at which the detail follows. */
static size_t print_check_name(FILE *out, const struct check_result *k, int width) {
    int pad = k->verdict == VERDICT_VALID ? 2 : 0; /* a width in the format would count the colours */
    fprintf(out, "  %-*s  %s%*s  ", width, k->name, cli_verdict_text(k->verdict, out), pad, "");
    return (size_t)width + strlen("    invalid  ");
}

static int longest_name(const struct check_result *checks, size_t count) {
    int width = 0;
    for (size_t i = 0; i < count; i++) width = MAX(width, (int)strlen(checks[i].name));
    return width;
}

void print_explanations(const struct cli *c, const struct check_result *checks, size_t count, bool cuts) {
    for (const struct check_result *k = checks; k < checks + count; k++) {
        bool has_output = k->is_custom || check_has(k, TRAIT_SHOWS_OUTPUT);
        if ((k->verdict != VERDICT_INVALID && !has_output) || !k->explanation || !*k->explanation) continue;
        struct excerpt x = {"    ", SIZE_MAX};
        if (cuts && k->verdict != VERDICT_VALID) x = (struct excerpt){"    ", EXPLANATION_LINES, true, k->table_line};
        fprintf(cli_out(c), "\n%s:\n", k->name);
        print_lines(cli_out(c), k->explanation, x);
    }
}

void print_checks(const struct cli *c, const struct check_result *checks, size_t count, enum shown_checks shown) {
    FILE *out = cli_out(c);
    int width = longest_name(checks, count);
    for (const struct check_result *k = checks; k < checks + count; k++) {
        if (shown == SHOW_NOT_VALID && k->verdict == VERDICT_VALID) continue;
        finish_line(out, k->detail, print_check_name(out, k, width), false);
    }
    print_explanations(c, checks, count, cli_is_brief(c));
}

static bool have_same_outage(const struct check_result *a, const struct check_result *b) {
    struct outage x, y;
    return outage_of(a, &x) && outage_of(b, &y) && x.wait.start_ns == y.wait.start_ns && strcmp(a->part, b->part) == 0;
}

/* A cycle of transactions, and what a user's check has printed, say more than the table of their operations. */
static bool story_replaces_explanation(const struct failure_story *story, const struct check_result *k) {
    bool has_own_words = check_has(k, TRAIT_SHOWS_OUTPUT) || (k->is_custom && k->table_line);
    return story->lists_requests && !has_own_words && !(k->picture && k->picture->edges_count);
}

/* A run that is not valid has its answer in `why`, so the deciding check does not repeat it, and the valid checks are
 * only named. Each check measures another part of an outage, so only the deciding one describes it. */
static void print_main_checks(const struct cli *c, const struct run_result *r) {
    FILE *out = cli_out(c);
    bool is_valid = r->verdict == VERDICT_VALID;
    int width = longest_name(r->checks, r->checks_count);
    struct buffer names = {};
    for (const struct check_result *k = r->checks; k < r->checks + r->checks_count; k++) {
        bool has_row = is_valid ? !cli_is_brief(c) || k->caveats || k->weakened : k->verdict != VERDICT_VALID;
        if (!has_row) {
            buffer_printf(&names, "%s%s", names.size ? ", " : "", k->name);
            continue;
        }
        const char *detail = k->detail;
        if (!is_valid && k == run_deciding_check(r))
            detail = "see `why` below; --verbose prints all details";
        else if (!is_valid && have_same_outage(k, run_deciding_check(r)))
            detail = "the same outage";
        finish_line(out, detail, print_check_name(out, k, width), true);
    }

    if (names.size) {
        fputs("  valid: ", out);
        print_wrapped(out, (const char *)names.data, names.size, strlen("  valid: "), true);
    }
    buffer_free(&names);
    for (const struct check_result *k = r->checks; k < r->checks + r->checks_count; k++)
        if (k != run_deciding_check(r) || !story_replaces_explanation(&r->story, k)) print_explanations(c, k, 1, true);
}

static void print_run_checks(const struct cli *c, const struct run_result *r) {
    struct run_result shown = *r;
    shown.checks = xcalloc(r->checks_count + 1, sizeof *r->checks);
    shown.checks_count = 0;
    for (const struct check_result *k = r->checks; k < r->checks + r->checks_count; k++)
        if (c->verbose || !run_has_skipped(r, k)) shown.checks[shown.checks_count++] = *k;

    size_t skipped = r->checks_count - shown.checks_count;
    if (skipped)
        fprintf(cli_out(c), "the run stopped at the violation, so %zu other check%s skipped\n", skipped,
                skipped == 1 ? " was" : "s were");
    if (cli_cuts_results(c))
        print_main_checks(c, &shown);
    else
        print_checks(c, shown.checks, shown.checks_count, SHOW_ALL);
    free(shown.checks);
}

void print_failures(FILE *out, const struct failures *f, enum op_status status, uint64_t total) {
    if (total == 0) return;
    struct buffer text = {};
    failures_explain(f, status, total, &text);
    print_fitted(out, "    %s: %s\n", status == OP_FAIL ? "failed" : "unknown outcome", (const char *)text.data);
    buffer_free(&text);
}

void print_lost_files(FILE *out, const json_t *files, size_t limit) {
    size_t count = json_array_size(files);
    for (size_t i = 0; i < count && i < limit; i++) {
        const json_t *f = json_array_get(files, i);
        print_fitted(out, "    power loss of %s at %.3f s: %s %s\n", json_text_at(f, "node"), json_number_at(f, "time"),
                     json_text_at(f, "file"), json_text_at(f, "what"));
    }
    if (count > limit) fprintf(out, "    and %zu more; `harrow show` lists them\n", count - limit);
}

void findings_print(FILE *out, const json_t *findings) {
    struct buffer text = {};
    findings_describe(findings, &text);
    print_indented(out, (const char *)text.data, "");
    buffer_free(&text);
}

void note_counts_print(FILE *out, const json_t *result, const char *prefix) {
    const json_t *note;
    size_t i;
    json_array_foreach(json_object_get(result, "notes"), i, note) print_fitted(out, "%s%s\n", prefix, note_line(note));
}

void print_why(const struct cli *c, const char *label, const struct check_result *deciding, const char *why,
               const struct failure_story *story) {
    char cause[CAUSE_BYTES] = "";
    if (deciding) cause_of_check(deciding, cause);
    const char *title = story->title ? story->title : cause_title(cause);
    struct buffer text = {};
    if (title) buffer_printf(&text, "%c%s: ", toupper((unsigned char)*title), title + 1);
    if (deciding && story->reason && cli_cuts_results(c))
        buffer_printf(&text, "%s%s: %s", location_prefix(deciding).text, deciding->name, story->reason);
    else
        buffer_printf(&text, "%s", why);

    FILE *out = cli_out(c);
    fputs(label, out);
    finish_line(out, (const char *)text.data, strlen(label), false);
    print_lines(out, story->sentences, (struct excerpt){text_printf("%*s", (int)strlen(label), ""), SIZE_MAX, true});
    buffer_free(&text);
}

/* Failed operations and lost writes are normal under faults. So on a terminal, a valid run shows only what limits its
 * verdict. The JSON, the report and --verbose have the rest. */
static void print_run_details(const struct cli *c, const struct run_result *r) {
    FILE *out = cli_out(c);
    bool calm = cli_is_brief(c) && r->verdict == VERDICT_VALID;
    if (!calm || (r->failures.count && r->failures.items[0].is_expected))
        print_failures(out, &r->failures, OP_FAIL, r->ops_fail);
    if (!calm) print_failures(out, &r->failures, OP_INFO, r->ops_info);
    if (r->messages.clients)
        print_fitted(out, "    messages: %lu of clients, %lu between servers (%.2f per operation)\n",
                     r->messages.clients, r->messages.servers, run_per_operation(r, r->messages.servers));
    if (!calm) {
        report_changes(out, r->changes, 3);
        print_lost_files(out, r->lost_files, 5);
    }
    if (!calm || findings_first(r->findings, FINDING_WRONG_ANSWER)) findings_print(out, r->findings);

    print_run_checks(c, r);
    if (r->outages && !cli_cuts_results(c)) print_fitted(out, "\n%s", r->outages);
}

void print_notes(const struct cli *c, const struct run_result *r, bool after_checks) {
    FILE *out = cli_out(c);
    bool has_whole_checks = after_checks && (r->verdict == VERDICT_VALID || !cli_cuts_results(c));
    for (size_t i = 0; i < r->notes.count; i++) {
        const char *note = r->notes.items[i].text;
        if (r->notes.items[i].is_in_check && has_whole_checks) continue;
        fputs("note     ", out);
        print_wrapped(out, note, strlen(note), strlen(LABEL), cli_cuts_results(c));
    }
}

void print_result(const struct cli *c, const struct run_result *r, const struct run_options *o, bool only_verdict) {
    FILE *out = cli_out(c);
    bool simulated = !world_is_real_time(o->world);
    if (!only_verdict) {
        print_fitted(
            out,
            "%lu operation%s ok, %lu failed, %lu with unknown outcome; %lu fault%s; ran for %.1f %sseconds in %.2f s\n",
            r->ops_ok, plural(r->ops_ok), r->ops_fail, r->ops_info, r->faults, plural(r->faults), r->virtual_seconds,
            simulated ? "simulated " : "", r->wall_seconds);
        print_run_details(c, r);
        fputc('\n', out);
        for (size_t i = 0; i < json_array_size(r->programs); i++)
            fprintf(out, "program  %s\n", program_text(json_array_get(r->programs, i)).text);
        cpu_print(out, r->cpu, 0);
    }
    print_notes(c, r, !only_verdict);
    fprintf(out, "verdict  %s\n", cli_verdict_text(r->verdict, out));
    print_why(c, "why      ", run_deciding_check(r), r->why, &r->story);
    if (*r->report_path) fprintf(out, "report   %s\n", r->report_path);
    char *replay = run_replay_command(o);
    fprintf(out, "replay   %s%s\n", replay, simulated ? "" : "  # in real time, so the run will differ");
    free(replay);
}

void print_result_json(const struct run_result *r, const struct run_options *o, const struct repeats *repeats) {
    struct buffer json = {};
    run_result_json(r, o, &json);
    json_t *root = json_loadb((const char *)json.data, json.size, JSON_ALLOW_NUL, nullptr);
    if (repeats) json_object_set_new(root, "repeats", repeats_json(repeats));
    char *text = shorten_json_numbers(json_dumps(root, JSON_INDENT(2)));
    puts(text);
    free(text);
    json_decref(root);
    buffer_free(&json);
}
