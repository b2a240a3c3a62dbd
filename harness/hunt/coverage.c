/* In how many runs of a hunt each moment happened: a hash table in shared memory, without locks, since a worker may die
 * at any time. */
#include "harness/hunt/hunt.h"

#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>

enum { ROWS = 1024, TEXT_BYTES_MAX = 200 };

struct coverage {
    struct row {
        _Atomic uint64_t hash, runs;
        char text[TEXT_BYTES_MAX];
    } rows[ROWS];
};

static void count(struct coverage *c, struct bytes text, bool happened) {
    uint64_t hash = hash_bytes(text, 0) | 1;
    for (uint32_t i = 0; i < ROWS; i++) {
        struct row *r = &c->rows[(hash / 2 + i) % ROWS];
        uint64_t found = r->hash;
        if (!found && atomic_compare_exchange_strong(&r->hash, &found, hash))
            snprintf(r->text, sizeof r->text, "%.*s", (int)text.size, text.data);
        else if (found != hash)
            continue;
        if (happened) r->runs++;
        return;
    }
}

/* A call that no run reaches can be found only in the text. */
static void find_marks(struct coverage *c, struct bytes file) {
    static const char name[] = "sometimes";
    const uint8_t *at = file.data, *end = file.data + file.size;
    while ((at = memmem(at, (size_t)(end - at), name, strlen(name)))) {
        const uint8_t *line = memrchr(file.data, '\n', (size_t)(at - file.data));
        if (!line) line = file.data;
        bool comment = memmem(line, (size_t)(at - line), "--", 2);
        for (at += strlen(name); at < end && (*at == '(' || *at == ' ');) at++;
        const uint8_t *close =
            at < end && (*at == '"' || *at == '\'') ? memchr(at + 1, *at, (size_t)(end - at - 1)) : NULL;
        if (!comment && close && close + 1 < end && strchr(",)\r\n", close[1]) &&
            !memchr(at, '\\', (size_t)(close - at)))
            count(c, bytes_of(at + 1, (size_t)(close - at - 1)), false);
    }
}

struct coverage *coverage_new(const struct run_options *o) {
    struct coverage *c = mmap(NULL, sizeof *c, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (c == MAP_FAILED) out_of_memory(sizeof *c);
    find_marks(c, o->scenario_text);
    if (o->adapter) find_marks(c, *o->adapter);
    return c;
}

void coverage_free(struct coverage *c) {
    if (c) munmap(c, sizeof *c);
}

void coverage_add(struct coverage *c, const struct history *h) {
    for (uint32_t i = 0; i < h->moments_count; i++) count(c, bytes_str(h->moments[i].text), h->moments[i].count);
}

json_t *coverage_json(const struct coverage *c) {
    json_t *all = json_object();
    for (const struct row *r = c->rows; r < c->rows + ROWS; r++)
        if (r->text[0]) json_object_set_new(all, r->text, json_integer((json_int_t)r->runs));
    return all;
}
