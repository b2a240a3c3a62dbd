/* Collects the coverage of one run in a worker, and adds it to the journal. */
#include "harness/coverage/internal.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define LOG_KINDS_MAX 2000u        /* of one run; a program may log text that looks different each time */
#define DIFFERENCE_KEY "0 differs" /* of a note, and the same for all seeds */
#define NOT_SET "harrow could not set the breakpoints of %s in some runs"
#define EXAMPLE_BYTES_MAX 200 /* of a kind of log line */

void code_coverage_begin_run(struct code_coverage *c, uint64_t seed) {
    journal_lock(c);
    journal_unlock(c);
    c->seed = seed;
    c->run_remarks = json_object();
}

/* Frees `text`. */
static void add_remark(struct code_coverage *c, enum remark remark, char *text) {
    char key[32];
    snprintf(key, sizeof key, "%d %lx", remark, hash_bytes(bytes_str(text), 0));
    json_object_set_new(c->run_remarks, key, json_text(text));
    free(text);
}

bool code_coverage_has_breakpoints(const struct code_coverage *c) {
    const struct covered_program *p = c->programs;
    while (p && !(p->watched.states && p->watched.count)) p = p->next;
    return p;
}

void code_coverage_note_difference(struct code_coverage *c, const char *verdict) {
    json_object_set_new(c->run_remarks, DIFFERENCE_KEY,
                        json_sprintf("seed %lu was %s with breakpoints and ran differently without them; "
                                     "the system notices breakpoints or is not deterministic: use --no-coverage",
                                     c->seed, verdict));
}

void code_coverage_add_log_line(void *coverage, const struct log_line *line) {
    struct code_coverage *c = coverage;
    char key[32], example[EXAMPLE_BYTES_MAX];
    if (line->node == NODE_NONE || strcmp(line->program, LOG_OF_HARROW) == 0) return;
    snprintf(key, sizeof key, "%d %lx", REMARK_LOG_LINE, log_pattern(line));
    if (json_object_get(c->run_remarks, key)) return;
    snprintf(example, sizeof example, "%s", line->text);
    if (json_object_size(c->run_remarks) < LOG_KINDS_MAX)
        json_object_set_new(c->run_remarks, key, json_text(example));
    else
        add_remark(c, REMARK_NOTE, xformat("only %u kinds of log lines count in each run", LOG_KINDS_MAX));
}

static struct covered_program *program_with_hash(const struct code_coverage *c, uint64_t file_hash) {
    struct covered_program *p = c->programs;
    while (p && p->listing.header.file_hash != file_hash) p = p->next;
    return p;
}

/* The first worker makes the listing, and the others wait for it. Returns NULL if the journal cannot be written. */
static struct covered_program *load_program(struct code_coverage *c, int fd, const char *path) {
    struct listing l = {};
    struct buffer stored = {};
    uint8_t part[1 << 14];
    for (ssize_t at = 0, got; (got = pread(fd, part, sizeof part, at)) > 0; at += got)
        l.header.file_hash = hash_bytes(bytes_of(part, (size_t)got), l.header.file_hash);
    journal_lock(c);
    if (!program_with_hash(c, l.header.file_hash)) {
        listing_make(&l, fd, path, c->own);
        listing_store(&l, &stored);
        journal_append(c, RECORD_LISTING, bytes_of(stored.data, stored.size));
    }
    journal_unlock(c);
    buffer_free(&stored);
    listing_free(&l);
    return program_with_hash(c, l.header.file_hash);
}

static bool is_same_file(const struct stat *a, const struct stat *b) {
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static void begin_watching(const struct code_coverage *c, struct covered_program *p, const char *name) {
    size_t count = COUNT_IN(block, p->listing.blocks);
    p->name_in_run = xstrdup(name);
    p->watched = (struct watched_code){ITEMS_OF(block, p->listing.blocks), count, xmalloc(count + 1)};
    for (size_t i = 0; i < count; i++) p->watched.states[i] = p->first_seeds[i] < c->seed ? BLOCK_KNOWN : BLOCK_WATCHED;
}

struct watched_code *code_coverage_watch(struct code_coverage *c, const struct code_file *file, bool *is_new) {
    char link[32], path[PATH_MAX] = "";
    struct stat status;
    snprintf(link, sizeof link, "/proc/self/fd/%d", file->fd);
    if (readlink(link, path, sizeof path - 1) < 0 || fstat(file->fd, &status)) return nullptr;
    enum file_kind kind = classify_file(c, file, path);
    /* Linux shortens the name of a process, but it is the better name of a program that was run through a link. */
    bool is_link = file->role != CODE_OF_LIBRARY && strncmp(basename(path), file->process, strlen(file->process)) != 0;
    const char *name = is_link && kind == FILE_OWN ? file->process : basename(path);
    if (kind == FILE_INTERPRETER)
        add_remark(c, REMARK_NO_BLOCKS, xformat("breakpoints cannot see the code that %s runs", name));
    if (kind == FILE_OTHER_PROGRAM) add_remark(c, REMARK_LEFT_OUT, xstrdup(name));
    if (kind != FILE_OWN) return nullptr;
    struct covered_program *p = c->programs;
    while (p && !is_same_file(&p->file, &status)) p = p->next;
    *is_new = !p;
    if (!p && !(p = load_program(c, file->fd, path))) {
        add_remark(c, REMARK_NO_BLOCKS, xformat(NOT_SET, name));
        return nullptr;
    }
    p->file = status;
    if (!p->watched.states) begin_watching(c, p, name);
    return &p->watched;
}

static json_t *end_watching(struct code_coverage *c, struct covered_program *p) {
    json_t *reached = json_array();
    for (size_t i = 0; i < p->watched.count; i++)
        if (p->watched.states[i] == BLOCK_REACHED) json_array_append_new(reached, json_integer((json_int_t)i));
    if (p->watched.failed) add_remark(c, REMARK_NO_BLOCKS, xformat(NOT_SET, p->name_in_run));
    json_t *used =
        json_pack("{s:I, s:o, s:o}", "id", (json_int_t)p->id, "name", json_text(p->name_in_run), "reached", reached);
    free(p->name_in_run);
    free(p->watched.states);
    p->watched.states = nullptr;
    return used;
}

void code_coverage_end_run(struct code_coverage *c, bool counts) {
    json_t *programs = json_array();
    for (struct covered_program *p = c->programs; p; p = p->next)
        if (p->watched.states) json_array_append_new(programs, end_watching(c, p));
    const char *key;
    const json_t *known;
    json_object_foreach(c->remarks, key, known) {
        if ((uint64_t)json_integer_at(known, "seed") < c->seed) json_object_del(c->run_remarks, key);
    }
    json_t *run =
        json_pack("{s:I, s:o, s:o}", "seed", (json_int_t)c->seed, "programs", programs, "remarks", c->run_remarks);
    char *text = json_dumps(run, JSON_COMPACT);
    journal_lock(c);
    if (counts) journal_append(c, RECORD_RUN, bytes_str(text));
    journal_unlock(c);
    free(text);
    json_decref(run);
}
