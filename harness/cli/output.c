/* Prints what all commands share: errors, verdicts, JSON, and the header and the result of a run. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "reports/console.h"

int cli_fail(int status, const struct cli *c, const struct error *e) {
    const char *name = c && c->command ? c->command->name : NULL;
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

void print_sets(FILE *out, const struct script_set *sets, size_t count) {
    for (size_t i = 0; i < count; i++) fprintf(out, "%s%s=%s", i ? " " : ", with ", sets[i].key, sets[i].value);
}

void print_header(FILE *out, const struct run_options *o) {
    fprintf(out, "%s on %s%s%s in the %s world", o->scenario_name, o->target, *o->mutant ? " with mutant " : "",
            o->mutant, o->world);
    print_sets(out, o->sets, o->sets_count);
    fputc('\n', out);
}

void print_indented(FILE *out, const char *text, const char *indent) {
    while (text && *text) {
        size_t size = strcspn(text, "\n");
        fprintf(out, "%s%.*s\n", indent, (int)size, text);
        text += size + (text[size] == '\n');
    }
}

/* Completes the current line with a text. Further lines of the text are indented, so that they cannot be mistaken for
 * harrow's own output. */
static void finish_line(FILE *out, const char *text) {
    size_t size = strcspn(text, "\n");
    fprintf(out, "%.*s\n", (int)size, text);
    print_indented(out, text + size + (text[size] == '\n'), "         ");
}

void print_checks(FILE *out, const struct check_result *checks, size_t count) {
    int width = 0;
    for (size_t i = 0; i < count; i++) {
        int size = (int)strlen(checks[i].name);
        if (size > width) width = size;
    }
    for (size_t i = 0; i < count; i++) {
        const struct check_result *c = &checks[i];
        int pad = 7 - (int)strlen(verdict_name(c->verdict));
        fprintf(out, "  %-*s  %s%*s  ", width, c->name, cli_verdict_text(c->verdict, out), pad > 0 ? pad : 0, "");
        finish_line(out, c->detail);
    }
}

static void print_explanations(FILE *out, const struct run_result *r) {
    for (size_t i = 0; i < r->checks_count; i++) {
        const struct check_result *c = &r->checks[i];
        if (c->verdict != VERDICT_INVALID || !c->explanation || !*c->explanation) continue;
        fprintf(out, "\n%s:\n", c->name);
        print_indented(out, c->explanation, "    ");
    }
}

void print_failures(FILE *out, const struct failures *f, enum op_status status, uint64_t total) {
    if (total == 0) return;
    struct buffer text = {0};
    failures_print(f, status, total, &text);
    fprintf(out, "    %s: %s\n", status == OP_FAIL ? "failed" : "unknown outcome", (const char *)text.data);
    buffer_free(&text);
}

void print_lost_files(FILE *out, const json_t *files, size_t limit) {
    size_t count = json_array_size(files);
    for (size_t i = 0; i < count && i < limit; i++) {
        const json_t *f = json_array_get(files, i);
        fprintf(out, "    power loss of %s at %.3f s: %s %s\n", json_text_at(f, "node"), json_number_at(f, "time"),
                json_text_at(f, "file"), json_text_at(f, "what"));
    }
    if (count > limit) fprintf(out, "    and %zu more; `harrow show` lists them\n", count - limit);
}

void print_result(FILE *out, const struct run_result *r, const struct run_options *o, bool brief) {
    bool simulated = !world_is_real_time(o->world);
    if (!brief) {
        fprintf(
            out,
            "%lu operation%s ok, %lu failed, %lu with unknown outcome; %lu fault%s; ran for %.1f %sseconds in %.2f s\n",
            r->ops_ok, plural(r->ops_ok), r->ops_fail, r->ops_info, r->faults, plural(r->faults), r->virtual_seconds,
            simulated ? "simulated " : "", r->wall_seconds);
        print_failures(out, &r->failures, OP_FAIL, r->ops_fail);
        print_failures(out, &r->failures, OP_INFO, r->ops_info);
        if (r->messages.clients)
            fprintf(out, "    messages: %lu of clients, %lu between servers (%.2f per operation)\n",
                    r->messages.clients, r->messages.servers, run_per_operation(r, r->messages.servers));
        report_changes(out, r->changes, 3);
        print_lost_files(out, r->lost_files, 5);
        findings_print(out, r->findings);
        print_checks(out, r->checks, r->checks_count);
        print_explanations(out, r);
        fputc('\n', out);
    }
    run_result_print_warnings(r, out);
    fprintf(out, "verdict  %s\n", cli_verdict_text(r->verdict, out));
    fputs("why      ", out);
    finish_line(out, r->why);
    if (*r->report_path) fprintf(out, "report   %s\n", r->report_path);
    char *replay = run_replay_command(o);
    fprintf(out, "replay   %s%s\n", replay, simulated ? "" : "  # in real time, so the run will differ");
    free(replay);
}

void print_result_json(const struct run_result *r, const struct run_options *o, const struct repeats *repeats) {
    struct buffer json = {0};
    run_result_json(r, o, &json);
    json_t *root = json_loadb((const char *)json.data, json.size, JSON_ALLOW_NUL, NULL);
    if (repeats) json_object_set_new(root, "repeats", repeats_json(repeats));
    char *text = shorten_json_numbers(json_dumps(root, JSON_INDENT(2)));
    puts(text);
    free(text);
    json_decref(root);
    buffer_free(&json);
}
