/*
 * The journal of a hunt's coverage: a file of records, each with a checksum. A record is a listing, or a run as JSON:
 *
 *   {"seed":7, "programs":[{"id":-123, "name":"etcd", "reached":[0,5]}], "remarks":{KEY:TEXT}}
 *
 * Each process reads the records into its own memory. A worker may be killed at any time: its lock then ends, and the
 * next record replaces one that it has cut.
 */
#include "harness/coverage/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

struct record_header {
    uint64_t kind, size, hash;
};

static void read_listing(struct code_coverage *c, struct bytes content, uint64_t id) {
    struct covered_program **at = &c->programs;
    while (*at && (*at)->id < id) at = &(*at)->next;
    if (*at && (*at)->id == id) return;
    struct covered_program *p = xmalloc(sizeof *p);
    *p = (struct covered_program){*at, id, .first_seed = NO_SEED};
    listing_load(&p->listing, content);
    size_t size = COUNT_IN(block, p->listing.blocks) * sizeof *p->first_seeds;
    p->first_seeds = memset(xmalloc(size + 1), 0xff, size);
    *at = p;
}

static void read_reached_blocks(struct code_coverage *c, const json_t *used, uint64_t seed) {
    struct covered_program *p = c->programs;
    while (p && p->id != (uint64_t)json_integer_at(used, "id")) p = p->next;
    const json_t *reached = json_object_get(used, "reached");
    if (!p) return;
    if (seed < p->first_seed) {
        free(p->name);
        p->name = xstrdup(json_text_at(used, "name"));
        p->first_seed = seed;
    }
    for (size_t i = 0; i < json_array_size(reached); i++) {
        size_t block = (size_t)json_integer_value(json_array_get(reached, i));
        if (block < COUNT_IN(block, p->listing.blocks) && seed < p->first_seeds[block]) p->first_seeds[block] = seed;
    }
}

static void read_run(struct code_coverage *c, struct bytes content) {
    json_t *run = json_loadb((const char *)content.data, content.size, 0, nullptr);
    const json_t *programs = json_object_get(run, "programs");
    json_int_t seed = json_integer_at(run, "seed");
    if (!run) return;
    ARRAY_ROOM(c->seeds, c->seeds_count, c->seeds_capacity);
    c->seeds[c->seeds_count++] = (uint64_t)seed;
    for (size_t i = 0; i < json_array_size(programs); i++)
        read_reached_blocks(c, json_array_get(programs, i), (uint64_t)seed);
    const char *key;
    json_t *text;
    json_object_foreach(json_object_get(run, "remarks"), key, text) {
        const json_t *known = json_object_get(c->remarks, key);
        if (!known || seed < json_integer_at(known, "seed"))
            json_object_set_new(c->remarks, key, json_pack("{s:I, s:O}", "seed", seed, "text", text));
    }
    json_decref(run);
}

/* Reads from `at` to the first record that is cut or damaged, and returns where that begins. */
static off_t read_records(struct code_coverage *c, int fd, off_t at) {
    struct record_header h;
    off_t end = lseek(fd, 0, SEEK_END);
    while (pread(fd, &h, sizeof h, at) == sizeof h && h.size <= (uint64_t)(end - at)) {
        uint8_t *data = xmalloc(h.size + 1);
        struct bytes content = bytes_of(data, h.size);
        bool is_whole =
            pread(fd, data, h.size, at + (off_t)sizeof h) == (ssize_t)h.size && hash_bytes(content, h.kind) == h.hash;
        if (is_whole && h.kind == RECORD_LISTING) read_listing(c, content, h.hash);
        if (is_whole && h.kind == RECORD_RUN) read_run(c, content);
        free(data);
        if (!is_whole) break;
        at += (off_t)(sizeof h + h.size);
    }
    return at;
}

void journal_lock(struct code_coverage *c) {
    while (fcntl(c->journal, F_SETLKW, &(struct flock){.l_type = F_WRLCK}) && errno == EINTR) {
    }
    c->journal_read = read_records(c, c->journal, c->journal_read);
}

void journal_unlock(const struct code_coverage *c) {
    fcntl(c->journal, F_SETLK, &(struct flock){.l_type = F_UNLCK});
}

/* If the write fails, the summary says that runs are missing. */
void journal_append(struct code_coverage *c, enum record_kind kind, struct bytes content) {
    struct record_header h = {kind, content.size, hash_bytes(content, kind)};
    if (ftruncate(c->journal, c->journal_read) == 0 && pwrite(c->journal, &h, sizeof h, c->journal_read) == sizeof h &&
        pwrite(c->journal, content.data, content.size, c->journal_read + (off_t)sizeof h) > 0)
        c->journal_read = read_records(c, c->journal, c->journal_read);
}

struct code_coverage *code_coverage_open(const struct own_code *own, const char *command, const char *path,
                                         struct error *e) {
    static const struct own_code defaults;
    int fd = path ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0666) : memfd_create(COVERAGE_JOURNAL, MFD_CLOEXEC);
    if (fd < 0) {
        error_set(e, "cannot write %s: %s; --no-coverage does without it", path ? path : COVERAGE_JOURNAL,
                  strerror(errno));
        return nullptr;
    }
    struct code_coverage *c = xmalloc(sizeof *c);
    *c = (struct code_coverage){own ? own : &defaults, command, fd, .remarks = json_object()};
    return c;
}

void code_coverage_merge(struct code_coverage *c, const char *path) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    read_records(c, fd, 0);
    close(fd);
}

void code_coverage_free(struct code_coverage *c) {
    if (!c) return;
    for (struct covered_program *p; (p = c->programs); free(p)) {
        c->programs = p->next;
        listing_free(&p->listing);
        free(p->first_seeds);
        free(p->name);
    }
    close(c->journal);
    free(c->seeds);
    json_decref(c->remarks);
    free(c);
}
