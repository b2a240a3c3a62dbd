/* harrow replay --node: replays the recording of one node and prints the result. */
#include "harness/cli/replay/replay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "targets/node/record.h"

static int map_file(const char *path, struct bytes *out, struct error *e) {
    struct stat s;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return error_set(e, "cannot read the recording %s: %s", path, strerror(errno));
    void *at = MAP_FAILED;
    if (fstat(fd, &s) == 0 && S_ISREG(s.st_mode) && s.st_size > 0)
        at = mmap(NULL, (size_t)s.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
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

static void print_report(FILE *out, const struct replay_report *r) {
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

static void print_report_json(const struct cli *c, const struct replay_report *r) {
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
    char *path = realpath(recording, NULL), *run = NULL;
    for (int i = 0; path && i < 3 && (run = strrchr(path, '/')); i++) *run++ = 0;
    struct error ignored;
    struct run_info info = {0};
    struct rundb *s = run && *path ? rundb_open(path, true, &ignored) : NULL;
    bool other = s && rundb_find(s, run, &info, &ignored) == 0 && !run_is_of_this_build(&info);
    if (other) print_other_build(out, &info);
    run_info_free(&info);
    rundb_close(s);
    free(path);
    return other;
}

int command_replay_node(struct cli *c) {
    struct error e = {{0}};
    struct bytes file;
    struct replay_report report;
    const char *path = c->given[OPTION_TRACE];
    if (c->arguments_count) return cli_usage(c, "name either a run or, with --node, a recording, but not both");
    if (map_file(c->given[OPTION_NODE], &file, &e)) return cli_fail(EXIT_USAGE, c, &e);
    FILE *trace = path ? fopen(path, "w") : NULL;
    int status = EXIT_USAGE;
    if (path && !trace) {
        cli_usage(c, "cannot write the trace %s: %s", path, strerror(errno));
    } else if (recording_replay(file, trace ? write_trace_line : NULL, trace, &report, &e)) {
        cli_fail(status, c, &e);
    } else {
        print_report(cli_out(c), &report);
        bool other_build = report_other_build(cli_out(c), c->given[OPTION_NODE]);
        if (report.differs)
            fprintf(cli_out(c), "note     only the build of harrow that made a recording must repeat it exactly\n");
        if (c->json) print_report_json(c, &report);
        status = report.differs || report.broken ? EXIT_INVALID : EXIT_VALID;
        if (report.differs && other_build && !report.broken) status = EXIT_UNKNOWN;
    }
    bool failed = trace && ferror(trace);
    if (trace && (fclose(trace) || failed))
        fprintf(stderr, "harrow replay: the trace %s is incomplete, because writing to it failed\n", path);
    munmap((void *)(uintptr_t)file.data, file.size);
    return status;
}
