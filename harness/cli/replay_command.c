/* harrow replay: repeats a stored run with a trace, and exports it or stops it. With --node, replays the
 * recording of one node. */
#include "harness/cli/cli.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/extensions.h"
#include "base/file.h"
#include "base/secrets.h"
#include "harness/replay/spans/spans.h"
#include "targets/node/record.h"

void print_why_unknown(FILE *out, const struct run_info *info) {
    if (cli_parse_verdict(info->verdict) != VERDICT_UNKNOWN || !*info->detail) return;
    fprintf(out, "verdict  unknown\nwhy      %s\n", info->detail);
    fprintf(out, "next     harrow show %s --verbose  # all checks; for remedies, see guides/troubleshooting.md\n",
            info->run);
}

/* Prints that the run cannot be replayed, and what to do instead. */
static int refuse_real_time(struct cli *c, struct replay *r) {
    struct run_options *o = &r->options;
    print_why_unknown(stderr, &r->info);
    int status = cli_usage(c,
                           "%s ran in the local world, where runs depend on real time and cannot be replayed; you can "
                           "do the following instead",
                           r->info.run);
    bool recordable = target_of(o->target->spec)->transparent;
    o->output.record = recordable;
    char *again = run_replay_command(o), *simulated = nullptr;
    fprintf(stderr, "run the scenario with the same faults again%s:\n  %s\n",
            recordable ? ", and record its nodes" : "", again);
    if (recordable) {
        o->world = WORLD_SIM;
        o->output.record = o->output.pcap = false;
        o->hosts = (struct hosts_options){};
        simulated = run_replay_command(o);
        fprintf(stderr, "run the scenario on simulated nodes, where every run can be replayed:\n  %s\n", simulated);
    }
    char *pattern = xformat("%s/n*/recording-*", r->folder);
    glob_t found = {};
    if (glob(pattern, 0, nullptr, &found) == 0) {
        fprintf(stderr, "replay a single node from its recording:\n");
        for (size_t i = 0; i < found.gl_pathc; i++) fprintf(stderr, "  harrow replay --node %s\n", found.gl_pathv[i]);
    }
    globfree(&found);
    free(pattern);
    free(again);
    free(simulated);
    return status;
}

static int repeat_simulated(struct cli *c, struct replay *r, repeat_function *repeat) {
    struct error e = {};
    print_other_build(cli_out(c), &r->info);
    if (c->given[OPTION_CAUSE] && replay_choose_cause(r, c->given[OPTION_CAUSE], &e))
        return cli_fail(EXIT_USAGE, c, &e);
    r->has_other_target = c->given[OPTION_TARGET];
    if (r->has_other_target) r->options.target = target_of(c->given[OPTION_TARGET]);
    if (replay_restore_target(r, &e) || prepare_process(&r->options, &e)) return cli_fail(EXIT_USAGE, c, &e);
    catch_interrupts();
    return repeat(c, r);
}

static int with_stored_run(struct cli *c, repeat_function *repeat, repeat_function *in_real_time) {
    struct error e = {};
    struct replay r;
    int status = replay_open(&r, cli_rundb_path(c), c->arguments[0], &e) ? cli_fail(EXIT_USAGE, c, &e)
                 : world_is_real_time(r.options.world)                   ? in_real_time(c, &r)
                                                                         : repeat_simulated(c, &r, repeat);
    replay_close(&r);
    return status;
}

int cli_repeat_run(struct cli *c, repeat_function *repeat) {
    return with_stored_run(c, repeat, refuse_real_time);
}

static bool wants_pcap(const struct cli *c) {
    return c->given[OPTION_PCAP] || c->given[OPTION_PCAP_SNAP];
}

static bool wants_spans(const struct cli *c) {
    return c->given[OPTION_PERFETTO] || c->given[OPTION_OTLP];
}

static bool is_url(const char *text) {
    return strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0;
}

static int check_otlp(const struct cli *c, struct error *e) {
    const char *otlp = c->given[OPTION_OTLP];
    if (!otlp || !strstr(otlp, "://") || is_url(otlp)) return 0;
    return error_set(e, "--otlp takes a file, or a URL that begins with http:// or https://, not %s", otlp);
}

static void write_otlp_file(const struct spans *s, const char *path, FILE *out) {
    bool as_lines = has_extension(bytes_str(path), ".jsonl");
    (as_lines ? otlp_write_lines : otlp_write)(s, out);
    if (!as_lines && !interrupt_count && ftello(out) > OTLP_LINE_BYTES_MAX)
        fprintf(stderr, "note     %s is one line of over 1 MiB; for a collector to read it, end its name in .jsonl\n",
                path);
}

static int write_spans(const struct cli *c, const struct spans *s, uint32_t option, struct error *e) {
    const char *to = c->given[option];
    double bytes = (double)s->count * (option == OPTION_OTLP ? OTLP_SPAN_BYTES : PERFETTO_SPAN_BYTES);
    if (!to || interrupt_count) return 0;
    fflush(cli_out(c));
    if (bytes > LARGE_FILE_BYTES)
        fprintf(stderr, "note     the %u spans for %s will take about %.1f GB; ^C stops it\n", s->count, to,
                bytes / 1e9);
    if (option == OPTION_OTLP && is_url(to)) {
        if (otlp_send(s, to, e)) return -1;
    } else {
        FILE *out = fopen(to, "we");
        if (!out) return error_set(e, "cannot write %s: %s", to, strerror(errno));
        if (option == OPTION_OTLP)
            write_otlp_file(s, to, out);
        else
            perfetto_write(s, out);
        if (result_close(out, to, !interrupt_count, e)) return -1;
    }
    if (interrupt_count) return 0;
    fprintf(cli_out(c), "%-8s %s (%u span%s%s)\n", option == OPTION_OTLP ? "otlp" : "perfetto", to, s->count,
            plural(s->count), s->history->count && !s->history->tries_count ? "; the run has recorded no tries" : "");
    return 0;
}

/* Returns the command's exit status, which is `status` if all goes well. */
static int export_spans(const struct cli *c, const struct replay *r, const struct history *h, const struct graph *g,
                        int status) {
    struct error e = {};
    struct spans s = {};
    if (!interrupt_count) spans_collect(&s, &r->info, h, g);
    int failed = write_spans(c, &s, OPTION_PERFETTO, &e) || write_spans(c, &s, OPTION_OTLP, &e);
    spans_free(&s);
    if (failed) return cli_fail(EXIT_USAGE, c, &e);
    if (interrupt_count) fprintf(cli_out(c), "interrupted before the spans were exported\n");
    return interrupt_count && status == EXIT_VALID ? EXIT_UNKNOWN : status;
}

/* A run in real time cannot be repeated, but what it has recorded can be exported as spans. */
static int export_real_time(struct cli *c, struct replay *r) {
    if (!wants_spans(c) || wants_pcap(c) || c->given[OPTION_TRACE]) return refuse_real_time(c, r);
    struct error e = {};
    struct history *h = history_new();
    struct graph *empty = graph_new(0, UINT64_MAX);
    catch_interrupts();
    int status = replay_load_history(r, h, &e) || check_otlp(c, &e) ? cli_fail(EXIT_USAGE, c, &e)
                                                                    : export_spans(c, r, h, empty, EXIT_VALID);
    graph_free(empty);
    history_free(h);
    return status;
}

/* The folder keeps its trace, because the search for a difference between two runs starts from it. */
static int copy_trace(const char *from, FILE *to, const char *name, struct error *e) {
    char block[65536];
    FILE *in = fopen(from, "re");
    for (size_t size; in && (size = fread(block, 1, sizeof block, in));)
        if (fwrite(block, 1, size, to) != size) break;
    int failed = file_close(in) ? error_set(e, "cannot read %s: %s", from, strerror(errno)) : 0;
    return result_close(to, name, !failed, e) || failed;
}

/* Runs, and prints the result. Returns 0 if the run has a verdict, or else an exit status with e set. */
static int run_and_print(const struct cli *c, struct replay *r, struct runner *runner, struct graph *g,
                         struct run_result *result, struct error *e) {
    FILE *out = cli_out(c);
    const char *wanted = c->given[OPTION_TRACE];
    const char *instead = access(r->folder, W_OK) == 0 ? nullptr : wanted;
    FILE *copy = wanted && !instead ? fopen(wanted, "we") : nullptr;
    if (wanted && !instead && !copy) {
        error_set(e, "cannot write the trace %s: %s", wanted, strerror(errno));
        return EXIT_USAGE;
    }
    fprintf(out, "seed %lu\n", r->options.seed);
    if (!c->quiet) print_header(out, &r->options);
    int status = replay_run(r, runner, g, instead, result, e);
    struct error why;
    bool written = r->traced.outcome == TRACE_WRITTEN;
    if (copy && !written) (void)result_close(copy, wanted, false, nullptr);
    if (copy && written && copy_trace(r->trace, copy, wanted, &why)) {
        cli_fail(EXIT_USAGE, c, &why);
        written = false;
    }
    if (wanted && !written) r->traced = (struct traced){TRACE_FAILED};
    if (status == 0) print_result(c, result, &r->options, c->quiet);
    if (r->traced.lines) fprintf(out, "trace    %s (%lu lines)\n", wanted ? wanted : r->trace, r->traced.lines);
    bool has_disks = r->options.output.disks_folder && written && !instead && status == 0;
    if (has_disks && secrets_exist() && !r->options.keep_disks)
        fprintf(out, "disks    not saved, because they may hold secrets; add --keep-disks, or look with --shell\n");
    else if (has_disks)
        fprintf(out, "disks    %s/*/disk\n", r->folder);
    return status;
}

static int replay_to_end(struct cli *c, struct replay *r) {
    print_followed_cause(c, r->checks, r->checks_count, r->options.cause, nullptr);
    struct error e = {};
    if (check_otlp(c, &e)) return cli_fail(EXIT_USAGE, c, &e);
    struct run_options *o = &r->options;
    struct run_result result = {};
    struct runner *runner = runner_new();
    struct graph *g = wants_spans(c) ? graph_new(0, UINT64_MAX) : nullptr;
    o->observers.interrupts = g ? &interrupt_at_once : &interrupt_count;
    if (!o->target->runs_in_process) o->output.disks_folder = r->folder;
    o->keep_disks = c->given[OPTION_KEEP_DISKS];
    if (g) o->keeps_tries = true;
    if (wants_pcap(c)) {
        o->output.pcap = true;
        o->output.pcap_folder = r->folder;
        o->output.pcap_snap_bytes = (uint32_t)c->number[OPTION_PCAP_SNAP];
    }
    int status = run_and_print(c, r, runner, g, &result, &e);
    if (status) {
        cli_fail(status, c, &e);
    } else {
        const struct history *h = runner_history(runner);
        bool differs = !interrupt_count && replay_differs(cli_out(c), r, &result, h);
        status = differs ? EXIT_INTERNAL : verdict_status(result.verdict);
        if (c->json) print_result_json(&result, o, nullptr);
        /* The trace is closed last. If it has no room, neither have the captures and the disks beside it. */
        bool has_room = r->traced.outcome != TRACE_FAILED;
        if (wants_pcap(c) && has_room) fprintf(cli_out(c), "pcap     %s/*.pcap\n", r->folder);
        if (!has_room && status != EXIT_INVALID && !differs) status = EXIT_USAGE;
        if (g) status = export_spans(c, r, h, g, status);
    }
    if (g) graph_free(g);
    run_result_free(&result);
    runner_free(runner);
    return status;
}

static const char *after_prefix(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : nullptr;
}

static int parse_until(const char *text, struct until *m, struct error *e) {
    const char *number, *end = "";
    if (!text || strcmp(text, "failure") == 0) return m->kind = AT_FAILURE, 0;
    if (parse_seconds(text, &m->number) == 0) return m->kind = AT_TIME, 0;
    if ((m->text = after_prefix(text, "log:")) && *m->text) return m->kind = AT_TEXT, 0;
    if ((number = after_prefix(text, "op:")))
        m->kind = AT_COMPLETION;
    else if ((number = after_prefix(text, "invoke:")))
        m->kind = AT_INVOCATION;
    else if ((number = after_prefix(text, "line:")))
        m->kind = AT_LINE;
    if (number && parse_u64(number, UINT32_MAX, &m->number, &end) == 0 && !*end) return 0;
    return error_set(e, "--until takes seconds above 0, op:N, invoke:N, log:TEXT, line:N or failure, not '%s'", text);
}

static int parse_node(struct debug_options *s, const char *text, uint32_t nodes, struct error *e) {
    struct bytes name = bytes_of(text, strcspn(text, ":"));
    s->until.node = node_named(name);
    s->process = text + name.size + (text[name.size] == ':');
    if (s->until.node < nodes || bytes_equal(name, bytes_str("auto"))) return 0;
    if (*node_service_name(0))
        return error_set(e, "there is no node '%s'; name one of %s, or auto", text,
                         node_names_of(first_nodes(nodes)).text);
    return error_set(e, "there is no node '%s'; name one of n1 to n%u, or auto", text, nodes);
}

static int read_debug_options(const struct cli *c, struct debug_options *s, const struct run_options *o,
                              struct error *e) {
    const char *const *given = c->given, *node = given[OPTION_DEBUG] ? given[OPTION_DEBUG] : given[OPTION_CORE];
    const option_mask own = OPTION_BIT(OPTION_UNTIL) | OPTION_BIT(OPTION_DEBUG) | OPTION_BIT(OPTION_DEBUGGER) |
                            OPTION_BIT(OPTION_CORE) | OPTION_BIT(OPTION_SHELL) | OPTION_BIT(OPTION_OUT) |
                            OPTION_BIT(OPTION_QUIET) | OPTION_BIT(OPTION_CAUSE) | OPTION_BIT(OPTION_TARGET);
    bool is_bundled = o->target->runs_in_process;
    if (!!given[OPTION_DEBUG] + !!given[OPTION_CORE] + !!given[OPTION_SHELL] != 1)
        return error_set(e, "say what to do at the stop with one of --debug NODE, --core NODE and --shell");
    for (uint32_t i = 0; i < OPTIONS_COUNT; i++)
        if (given[i] && !(own & OPTION_BIT(i)))
            return error_set(e, "a replay that stops has no result to print or export; do that in another replay");
    if (given[OPTION_DEBUGGER] && !given[OPTION_DEBUG]) return error_set(e, "--debugger needs --debug NODE");
    struct script *script = run_load_script(o, e);
    if (!script) return -1;
    uint32_t nodes = script_scenario(script)->world.nodes;
    script_free(script);
    if (parse_node(s, node ? node : "auto", nodes, e) || parse_until(given[OPTION_UNTIL], &s->until, e)) return -1;
    if (is_bundled && (given[OPTION_SHELL] || *s->process))
        return error_set(e, "the nodes of %s have no processes and no directories; use --debug with a node",
                         o->target->spec);
    if (!is_bundled && s->until.kind == AT_LINE)
        return error_set(
            e, "line:N works only for bundled protocols without processes; name the time of that line instead");
    if (!is_bundled && node && s->until.node == NODE_NONE && (s->until.kind == AT_TIME || s->until.kind == AT_FAILURE))
        return error_set(e, "for real processes, auto needs an operation or a log line; name a node, such as %s",
                         node_name(0).text);
    s->debugger = given[OPTION_DEBUGGER] ? given[OPTION_DEBUGGER] + strspn(given[OPTION_DEBUGGER], " ") : "gdb";
    s->action = given[OPTION_DEBUG] ? DEBUG_WITH_DEBUGGER : given[OPTION_CORE] ? DEBUG_WITH_CORE : DEBUG_WITH_SHELL;
    return 0;
}

static int replay_to_stop(struct cli *c, struct replay *r) {
    print_followed_cause(c, r->checks, r->checks_count, r->options.cause, nullptr);
    struct error e = {};
    struct debug_options how = {};
    r->options.observers.interrupts = &interrupt_count;
    int status = read_debug_options(c, &how, &r->options, &e) ? -1 : replay_debug(r, &how, &e);
    fflush(stdout);
    return status < 0 ? cli_fail(EXIT_USAGE, c, &e) : status;
}

static int map_file(const char *path, struct bytes *out, struct error *e) {
    struct stat s;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return error_set(e, "cannot read the recording %s: %s", path, strerror(errno));
    void *at = MAP_FAILED;
    if (fstat(fd, &s) == 0 && S_ISREG(s.st_mode) && s.st_size > 0)
        at = mmap(nullptr, (size_t)s.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    if (at == MAP_FAILED)
        return error_set(e, "%s is not a recording of a node: it is empty or not a regular file", path);
    *out = bytes_of(at, (size_t)s.st_size);
    return 0;
}

static void write_trace_line(void *ctx, const char *line) {
    fprintf(ctx, "%s\n", line);
}

static double elapsed_s(const struct replay_report *r, uint64_t at_ns) {
    return (double)(at_ns - r->first_ns) / 1e9;
}

static void print_recording(FILE *out, const struct replay_report *r) {
    const struct probe *p = &r->probe;
    fprintf(out, "node     n%u of %u, %s%s%s\n", r->self + 1u, r->nodes, r->protocol, *r->mutant ? " with mutant " : "",
            r->mutant);
    fprintf(out, "inputs   %lu in %.3f s; the node started %lu time%s\n", r->inputs, elapsed_s(r, r->last_ns),
            r->starts, plural(r->starts));
    fprintf(out, "at end   %s%s, term %lu, commit index %lu, applied index %lu\n", history_role_names[p->role],
            r->running ? "" : " (stopped)", p->term, p->commit_index, p->applied_index);
    if (*r->stopped) fprintf(out, "stopped  %s\n", r->stopped);
    if (r->cut)
        fprintf(out,
                "cut      the recording stops at offset %lu without an end record: the node was killed or is still "
                "running\n",
                r->cut_offset);
    if (r->broken)
        fprintf(out, "broken   the invariant \"%s\" was violated after input %lu, at %.6f s\n", r->broken,
                r->broken_input, elapsed_s(r, r->broken_ns));
    if (r->differs)
        fprintf(out, "differs  at input %lu, %.6f s: %s\n", r->differs_input, elapsed_s(r, r->differs_ns),
                r->differs_what);
    fprintf(out, "state    %016lx, %s\n", r->state_hash,
            r->differs ? "differs from the recording" : "same as in the recording");
}

static void print_recording_json(const struct cli *c, const struct replay_report *r) {
    const struct probe *p = &r->probe;
    json_t *hash = json_sprintf("%016lx", r->state_hash);
    json_t *root = json_pack("{s:I, s:I, s:s, s:s, s:I, s:I, s:f, s:s, s:b, s:I, s:I, s:I, s:o, s:b, s:b}", "node",
                             (json_int_t)r->self + 1, "nodes", (json_int_t)r->nodes, "protocol", r->protocol, "mutant",
                             r->mutant, "inputs", (json_int_t)r->inputs, "starts", (json_int_t)r->starts, "seconds",
                             elapsed_s(r, r->last_ns), "role", history_role_names[p->role], "running", r->running,
                             "term", (json_int_t)p->term, "commit", (json_int_t)p->commit_index, "applied",
                             (json_int_t)p->applied_index, "state_hash", hash, "same", !r->differs, "cut", r->cut);
    if (r->cut) json_object_set_new(root, "cut_offset", json_integer((json_int_t)r->cut_offset));
    if (*r->stopped) json_object_set_new(root, "stopped", json_string(r->stopped));
    if (r->broken) json_object_set_new(root, "broken", json_string(r->broken));
    if (r->differs) {
        json_object_set_new(root, "differs_input", json_integer((json_int_t)r->differs_input));
        json_object_set_new(root, "differs", json_string(r->differs_what));
    }
    cli_print_json(c, root);
}

/* If another build of harrow made the recording, prints that build and returns true. A recording does not name its
 * build, so this looks up the run in whose folder (DIR/RUN/NODE/) the recording lies. */
static bool report_other_build(FILE *out, const char *recording) {
    char *path = realpath(recording, nullptr), *run = nullptr;
    for (int i = 0; path && i < 3 && (run = strrchr(path, '/')); i++) *run++ = 0;
    struct error ignored;
    struct run_info info = {};
    struct rundb *s = run && *path ? rundb_open(path, true, &ignored) : nullptr;
    bool other = s && rundb_find(s, run, &info, &ignored) == 0 && !run_is_of_this_build(&info);
    if (other) print_other_build(out, &info);
    run_info_free(&info);
    rundb_close(s);
    free(path);
    return other;
}

static int replay_node(struct cli *c) {
    struct error e = {};
    struct bytes file;
    struct replay_report report;
    const char *path = c->given[OPTION_TRACE];
    if (c->arguments_count) return cli_usage(c, "name either a run or, with --node, a recording, but not both");
    if (c->given[OPTION_TARGET] || c->given[OPTION_CAUSE])
        return cli_usage(c, "--target and --cause are for a stored run, and not for the recording of --node");
    if (map_file(c->given[OPTION_NODE], &file, &e)) return cli_fail(EXIT_USAGE, c, &e);
    FILE *trace = path ? fopen(path, "w") : nullptr;
    int status = EXIT_USAGE;
    if (path && !trace) {
        cli_usage(c, "cannot write the trace %s: %s", path, strerror(errno));
    } else if (recording_replay(file, trace ? write_trace_line : nullptr, trace, &report, &e)) {
        cli_fail(status, c, &e);
    } else {
        print_recording(cli_out(c), &report);
        bool other_build = report_other_build(cli_out(c), c->given[OPTION_NODE]);
        if (report.differs)
            fprintf(cli_out(c), "note     only the build of harrow that made a recording must repeat it exactly\n");
        if (c->json) print_recording_json(c, &report);
        status = report.differs || report.broken ? EXIT_INVALID : EXIT_VALID;
        if (report.differs && other_build && !report.broken) status = EXIT_UNKNOWN;
    }
    if (trace && result_close(trace, path, true, &e))
        status = cli_fail(status == EXIT_INVALID ? status : EXIT_USAGE, c, &e);
    munmap((void *)(uintptr_t)file.data, file.size);
    return status;
}

int command_replay(struct cli *c) {
    if (c->given[OPTION_NODE]) return replay_node(c);
    if (c->arguments_count == 0) return cli_usage(c, "name a run or use --node FILE; see `harrow help replay`");
    bool stops = c->given[OPTION_UNTIL] || c->given[OPTION_DEBUG] || c->given[OPTION_DEBUGGER] ||
                 c->given[OPTION_CORE] || c->given[OPTION_SHELL];
    return stops ? cli_repeat_run(c, replay_to_stop) : with_stored_run(c, replay_to_end, export_real_time);
}
