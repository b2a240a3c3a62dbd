/* Counts the blocks and source lines of a program by package, file and function, and writes them as LCOV.
 *
 * A line is reached if any block with it was, so a function that ran only where it was inlined has reached lines. */
#include "harness/coverage/internal.h"

#include <stdlib.h>

enum level { OF_PROGRAM, OF_PACKAGE, OF_FILE, OF_FUNCTION, LEVELS };

struct part {
    enum level level;
    struct function first; /* its function with the lowest line */
    json_int_t blocks, reached, lines, lines_reached;
    struct buffer lcov_functions; /* of a file */
    unsigned functions, functions_reached;
};

struct counter {
    const struct listing *listing;
    struct part *parts;
    size_t count, capacity;
    struct map64 indices;       /* of the parts, by their level and names */
    struct map64 reached_lines; /* by line_key */
    struct map64 counted;       /* pairs of a part and a line */
};

static uint64_t line_key(struct source_line l) {
    return (uint64_t)l.file << 32 | l.line;
}

/* The pieces and instances of a function have the same name and file, so they are one part. */
static struct part *part_of(struct counter *c, enum level level, struct function f) {
    const uint64_t names[LEVELS] = {0, f.package, f.file, (uint64_t)f.name << 32 | f.file};
    bool is_new;
    uint64_t *index = map64_put(&c->indices, hash_mix(hash_u64(level), names[level]), &is_new);
    if (is_new) {
        ARRAY_ROOM(c->parts, c->count, c->capacity);
        c->parts[ *index = c->count++] = (struct part){level, f};
    }
    struct part *part = &c->parts[*index];
    if (f.line < part->first.line) part->first = f;
    return part;
}

/* An inlined line counts for the file that it is from, and not for the package that it is inlined into. */
static void count_line(struct counter *c, struct function f, struct source_line line) {
    bool is_inlined = line.file != f.file, is_new;
    f.file = line.file;
    for (enum level level = OF_PROGRAM; level < LEVELS; level++) {
        if (is_inlined && (level == OF_PACKAGE || level == OF_FUNCTION)) continue;
        struct part *part = part_of(c, level, f);
        map64_put(&c->counted, hash_mix(hash_u64((uint64_t)(part - c->parts)), line_key(line)), &is_new);
        part->lines += is_new;
        part->lines_reached += is_new && map64_get(&c->reached_lines, line_key(line));
    }
}

static void count_blocks(struct counter *c, const struct covered_program *p, uint64_t last_seed) {
    const struct block *blocks = ITEMS_OF(block, p->listing.blocks);
    const struct source_line *lines = ITEMS_OF(source_line, p->listing.lines);
    size_t count = COUNT_IN(block, p->listing.blocks);
    for (size_t i = 0, first = 0; i < count; first += blocks[i++].lines)
        for (size_t j = 0; j < blocks[i].lines && p->first_seeds[i] <= last_seed; j++)
            map64_put(&c->reached_lines, line_key(lines[first + j]), NULL);
    for (size_t i = 0, first = 0; i < count; first += blocks[i++].lines) {
        struct function f = ITEMS_OF(function, p->listing.functions)[blocks[i].function];
        for (enum level level = OF_PROGRAM; level < LEVELS; level++) {
            struct part *part = part_of(c, level, f);
            part->blocks++;
            part->reached += p->first_seeds[i] <= last_seed;
        }
        for (size_t j = 0; j < blocks[i].lines; j++) count_line(c, f, lines[first + j]);
    }
}

static void add_lcov_functions(struct counter *c) {
    for (size_t i = 0; i < c->count; i++) {
        const struct part *f = &c->parts[i];
        if (f->level != OF_FUNCTION || !f->first.line) continue;
        bool has_run = f->reached || (f->lines && f->lines_reached == f->lines);
        struct part *file = part_of(c, OF_FILE, f->first);
        const char *name = listing_text(c->listing, f->first.name);
        buffer_printf(&file->lcov_functions, "FN:%u,%s\nFNDA:%d,%s\n", f->first.line, name, has_run, name);
        file->functions++;
        file->functions_reached += has_run;
    }
}

static void write_lcov(struct counter *c, struct buffer *out) {
    size_t count = COUNT_IN(source_line, c->listing->lines);
    uint64_t *keys = xcalloc(count + 1, sizeof *keys);
    for (size_t i = 0; i < count; i++) keys[i] = line_key(ITEMS_OF(source_line, c->listing->lines)[i]);
    qsort(keys, count, sizeof *keys, order_u64);
    add_lcov_functions(c);
    for (size_t i = 0; i < count;) {
        uint32_t name = (uint32_t)(keys[i] >> 32);
        const struct part *file = part_of(c, OF_FILE, (struct function){.file = name, .line = UINT32_MAX});
        buffer_printf(out, "TN:\nSF:%s\n", listing_text(c->listing, name));
        buffer_append(out, file->lcov_functions.data, file->lcov_functions.size);
        buffer_printf(out, "FNF:%u\nFNH:%u\n", file->functions, file->functions_reached);
        for (; i < count && keys[i] >> 32 == name; i++)
            if (keys[i] != keys[i + 1])
                buffer_printf(out, "DA:%u,%d\n", (uint32_t)keys[i], map64_get(&c->reached_lines, keys[i]) != NULL);
        buffer_printf(out, "LF:%lld\nLH:%lld\nend_of_record\n", file->lines, file->lines_reached);
    }
    free(keys);
}

static json_t *part_json(const struct part *part, const char *name) {
    return json_pack("{s:o, s:I, s:I, s:I, s:I}", "name", json_text(name), "blocks", part->blocks, "reached",
                     part->reached, "lines", part->lines, "lines_reached", part->lines_reached);
}

static void list_part(const struct covered_program *p, const struct part *part, json_t *summary) {
    static const char *const lists[LEVELS] = {NULL, "packages", "files", "functions"};
    const uint32_t names[LEVELS] = {0, part->first.package, part->first.file, part->first.name};
    if (!names[part->level]) return;
    json_t *item = part_json(part, listing_text(&p->listing, names[part->level]));
    json_object_set_new(item, "program", json_text(p->name));
    if (part->level == OF_FUNCTION && part->first.line) {
        json_object_set_new(item, "file", json_text(listing_text(&p->listing, part->first.file)));
        json_object_set_new(item, "line", json_integer(part->first.line));
    }
    json_array_append_new(json_object_get(summary, lists[part->level]), item);
}

json_t *count_parts(const struct covered_program *p, uint64_t last_seed, json_t *summary, struct buffer *lcov) {
    struct counter c = {&p->listing};
    part_of(&c, OF_PROGRAM, (struct function){0});
    count_blocks(&c, p, last_seed);
    write_lcov(&c, lcov);
    json_t *whole = part_json(&c.parts[0], p->name);
    for (size_t i = 0; i < c.count; i++) {
        list_part(p, &c.parts[i], summary);
        buffer_free(&c.parts[i].lcov_functions);
    }
    free(c.parts);
    map64_free(&c.indices);
    map64_free(&c.reached_lines);
    map64_free(&c.counted);
    return whole;
}
