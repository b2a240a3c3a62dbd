/* Traces runs, and finds the first line in which two traces, logs or histories differ. */
#include "harness/replay/replay.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <unistd.h>

#include "base/file.h"
#include "harness/worlds/hosts/simulated/simulated.h"
#include "history/formats/import.h"

#define TRACE_SAMPLE_BYTES 2e6 /* the final size is estimated once the trace is this large */
#define LINES_BEFORE 4u
#define LINES_AFTER 3u /* of each side, including the first that differs */
#define LINE_SHOWN_BYTES 200u
#define SEARCH_RUNS 3u

struct trace {
    FILE *out;
    const struct run_options *caller; /* whose own callbacks get the trace, too */
    uint64_t lines;
    bool announced;
};

/* Warns once if the trace will be large. */
static void on_progress(void *ctx, double fraction, const struct history *h) {
    struct trace *t = ctx;
    if (t->caller->progress) t->caller->progress(t->caller->progress_ctx, fraction, h);
    if (!t->out) return;
    double written = (double)ftello(t->out);
    if (t->announced || written < TRACE_SAMPLE_BYTES || fraction <= 0 || written / fraction < LARGE_FILE_BYTES) return;
    t->announced = true;
    fprintf(stderr, "note     the whole trace will take about %.1f GB, unless the run ends early; ^C stops it\n",
            written / fraction / 1e9);
}

static void write_trace_line(void *ctx, const char *line) {
    struct trace *t = ctx;
    if (t->out) {
        t->lines++;
        fputs(line, t->out);
        fputc('\n', t->out);
    }
    if (t->caller->observers.trace) t->caller->observers.trace(t->caller->observers.trace_ctx, line);
}

static void pass_trace_note(void *ctx, const struct trace_note *note) {
    const struct trace *t = ctx;
    t->caller->observers.note(t->caller->observers.trace_ctx, note);
}

/* The folder of a run without a report may not exist. If it cannot be created, errno says why. */
static FILE *open_trace(const char *path) {
    char *copy = xstrdup(path);
    FILE *out = folder_make_parents(copy) ? nullptr : fopen(path, "we");
    free(copy);
    return out;
}

int run_traced(struct runner *r, const struct run_options *o, const char *path, struct traced *traced,
               struct run_result *out, struct error *e) {
    struct trace t = {.out = open_trace(path), .caller = o};
    *traced = (struct traced){!t.out && (errno == EROFS || errno == EACCES) ? TRACE_READ_ONLY : TRACE_FAILED};
    if (!t.out) fprintf(stderr, "harrow: cannot write the trace %s: %s\n", path, strerror(errno));
    struct run_options own = *o;
    own.observers.trace = write_trace_line;
    if (o->observers.note) own.observers.note = pass_trace_note;
    own.progress = on_progress;
    own.observers.trace_ctx = own.progress_ctx = &t;
    int status = runner_run(r, &own, out, e);
    struct error why;
    if (t.out && result_close(t.out, path, true, &why))
        fprintf(stderr, "harrow: %s\n", why.text);
    else if (t.out)
        *traced = (struct traced){TRACE_WRITTEN, t.lines};
    return status;
}

struct line {
    char *text;
    size_t capacity;
    ssize_t size; /* -1 at the end of the file */
};

static bool read_line(FILE *in, struct line *l) {
    return (l->size = getline(&l->text, &l->capacity, in)) >= 0;
}

/* Appends a line. Of a long one, it shows the part around `column`. */
static void show_line(struct buffer *out, char mark, const struct line *l, size_t column) {
    size_t from = column < LINE_SHOWN_BYTES * 3 / 4 ? 0 : column - LINE_SHOWN_BYTES / 2;
    size_t size = (size_t)l->size - (l->text[l->size - 1] == '\n') - from;
    buffer_printf(out, "  %c %s%.*s%s\n", mark, from ? "..." : "",
                  (int)(size < LINE_SHOWN_BYTES ? size : LINE_SHOWN_BYTES), l->text + from,
                  size > LINE_SHOWN_BYTES ? "..." : "");
}

static void show_rest(struct buffer *out, char mark, FILE *in, struct line *l, size_t column) {
    if (l->size < 0) buffer_printf(out, "  %c (the end)\n", mark);
    for (uint32_t i = 0; i < LINES_AFTER && l->size >= 0; i++, read_line(in, l))
        show_line(out, mark, l, i ? 0 : column);
}

/* Describes where two files differ, and closes them. Returns NULL if they are equal, or if one is missing. */
static char *first_difference(FILE *a, FILE *b, const char *name_a, const char *name_b) {
    struct line ring[LINES_BEFORE + 1] = {}, other = {}, *one = ring;
    struct buffer out = {};
    size_t equal = 0, column = 0;
    for (; a && b; one = &ring[++equal % (LINES_BEFORE + 1)]) {
        read_line(a, one);
        read_line(b, &other);
        if (one->size != other.size || one->size < 0 || memcmp(one->text, other.text, (size_t)other.size)) break;
    }
    if (a && b && (one->size >= 0 || other.size >= 0)) {
        while ((ssize_t)column < one->size && (ssize_t)column < other.size && one->text[column] == other.text[column])
            column++;
        buffer_printf(&out, "first difference between %s (-) and %s (+), in line %zu:\n", name_a, name_b, equal + 1);
        for (size_t i = equal < LINES_BEFORE ? 0 : equal - LINES_BEFORE; i < equal; i++)
            show_line(&out, ' ', &ring[i % (LINES_BEFORE + 1)], 0);
        show_rest(&out, '-', a, one, column);
        show_rest(&out, '+', b, &other, column);
    }
    for (size_t i = 0; i <= LINES_BEFORE; i++) free(ring[i].text);
    free(other.text);
    if (a) fclose(a);
    if (b) fclose(b);
    return (char *)out.data;
}

struct path {
    char text[4200];
};

static struct path path_in(const char *folder, const char *name) {
    struct path p;
    snprintf(p.text, sizeof p.text, "%s/%s", folder, name);
    return p;
}

static char *compare_files(const char *folder, const char *a, const char *b) {
    return first_difference(fopen(path_in(folder, a).text, "re"), fopen(path_in(folder, b).text, "re"), a, b);
}

/* Runs without storing anything but the trace. Returns false if the run or the trace failed, or after an interrupt. */
static bool trace_again(const struct run_options *options, const char *path, uint64_t *hash) {
    struct run_options o = *options;
    struct run_result result;
    struct error e = {};
    struct runner *r = runner_new();
    o.rundb = nullptr;
    o.output.disks_folder = nullptr;
    o.observers.interrupts = &interrupt_at_once;
    struct traced traced;
    int status = run_traced(r, &o, path, &traced, &result, &e);
    bool complete = !status && !interrupt_count && traced.outcome != TRACE_FAILED;
    if (status) fprintf(stderr, "harrow: cannot repeat the run: %s\n", e.text);
    if (complete) *hash = result.trace_hash;
    run_result_free(&result);
    runner_free(r);
    return complete;
}

/* A run that differs only in what the nodes print does not end the search, since a later one may differ in more. */
struct repeats repeat_run(const struct run_options *o, const char *folder, uint64_t hash, uint64_t runs) {
    static const char next[] = "trace-next.txt";
    struct repeats r = {1, hash, hash, nullptr};
    while (r.runs < runs && r.last_hash == hash && !interrupt_count &&
           trace_again(o, path_in(folder, next).text, &r.last_hash)) {
        r.runs++;
        if (r.difference && r.last_hash == hash) continue;
        free(r.difference);
        rename(path_in(folder, next).text, path_in(folder, OTHER_TRACE_FILE).text);
        r.difference = compare_files(folder, TRACE_FILE, OTHER_TRACE_FILE);
    }
    unlink(path_in(folder, next).text);
    if (!r.difference) unlink(path_in(folder, OTHER_TRACE_FILE).text);
    return r;
}

void repeats_print(FILE *out, const struct repeats *r) {
    if (r->last_hash != r->first_hash)
        fprintf(out, "repeats  NO: traced run %lu has the hash %016lx, the first has %016lx\n", r->runs, r->last_hash,
                r->first_hash);
    else if (r->runs < 2)
        fprintf(out, "repeats  not known, because no second run was completed\n");
    else
        fprintf(out, "repeats  %lu traced runs have the hash %016lx%s\n", r->runs, r->first_hash,
                r->difference ? ", but their traces differ" : " and the same trace");
    if (r->difference) fputs(r->difference, out);
}

json_t *repeats_json(const struct repeats *r) {
    return json_pack("{s:I, s:b, s:o}", "runs", (json_int_t)r->runs, "same_hash", r->first_hash == r->last_hash,
                     "difference", json_text_or_null(r->difference));
}

static void search_difference(FILE *out, const struct run_options *o, const char *folder, uint64_t hash) {
    fflush(out);
    struct repeats r = repeat_run(o, folder, hash, SEARCH_RUNS);
    repeats_print(out, &r);
    if (!r.difference && r.runs == SEARCH_RUNS) {
        char *command = run_replay_command(o);
        fprintf(out, "note     the cause is rare or has gone; to try more runs: %s --repeat 20\n", command);
        free(command);
    }
    free(r.difference);
}

void repeat_to_find_difference(FILE *out, const struct run_options *o, const char *folder) {
    struct path temporary = path_in(temporary_folder(), "harrow-XXXXXX");
    const char *used = folder ? folder : mkdtemp(temporary.text);
    uint64_t hash;
    fflush(out);
    if (used && trace_again(o, path_in(used, TRACE_FILE).text, &hash)) search_difference(out, o, used, hash);
    if (used && !folder) folder_remove(used);
}

static FILE *export_history(const struct history *h) {
    struct error ignored; /* the history is then not compared */
    FILE *file = tmpfile();
    if (file && history_export_short(h, nullptr, file, &ignored) == 0 && fseek(file, 0, SEEK_SET) == 0) return file;
    if (file) fclose(file);
    return nullptr;
}

static bool print_and_free(FILE *out, char *text) {
    bool printed = text && fputs(text, out) >= 0;
    free(text);
    return printed;
}

static int is_replayed_log(const struct dirent *file) {
    return fnmatch("*log" SIMULATED_REPLAY_SUFFIX, file->d_name, 0) == 0;
}

/* Compares the node's log, and that of each of its programs, with the replay's. */
static void compare_logs(FILE *out, const char *folder, uint32_t node) {
    struct dirent **files = nullptr;
    char *own = xformat("%s/%s", folder, node_name(node).text);
    for (int i = 0, count = scandir(own, &files, is_replayed_log, alphasort); i < count; i++) {
        char *replayed = xformat("%s/%s", node_name(node).text, files[i]->d_name);
        char *log = xformat("%.*s", (int)(strlen(replayed) - strlen(SIMULATED_REPLAY_SUFFIX)), replayed);
        print_and_free(out, compare_files(folder, log, replayed));
        free(log);
        free(replayed);
        free(files[i]);
    }
    free(files);
    free(own);
}

void print_replay_difference(FILE *out, const struct run_options *o, const char *folder, const struct history *stored,
                             const struct history *replayed, uint64_t replayed_hash) {
    if (print_and_free(out, compare_files(folder, TRACE_FILE, OTHER_TRACE_FILE))) return;
    print_and_free(
        out, first_difference(export_history(stored), export_history(replayed), "the stored history", "the replay's"));
    for (uint32_t node = 0; node < NODES_MAX; node++) compare_logs(out, folder, node);
    search_difference(out, o, folder, replayed_hash);
}
