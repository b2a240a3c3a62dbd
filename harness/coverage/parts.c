/* Counts the blocks and source lines by program, package, file and function.
 *
 * A line is reached if any block with it was: also where its function is inlined, or in another program. */
#include "harness/coverage/internal.h"

#include <stdlib.h>

enum level { OF_ALL, OF_PROGRAM, OF_PACKAGE, OF_FILE, OF_FUNCTION, LEVELS };

struct part {
    enum level level;
    struct function first;                 /* its function with the lowest line */
    const struct covered_program *program; /* the first that has it */
    json_int_t blocks, reached, lines, lines_reached;
    struct buffer lcov_functions; /* of a file */
};

struct counter {
    const struct covered_program *program; /* that is being counted */
    struct listing names;                  /* has the texts of all programs, so that they share their parts */
    struct buffer line_keys;
    struct part *parts;
    size_t count, capacity;
    struct map64 indices;       /* of the parts, by their level and names */
    struct map64 reached_lines; /* by line_key */
    struct map64 counted;       /* pairs of a part and a line */
};

static uint64_t line_key(struct source_line l) {
    return (uint64_t)l.file << 32 | l.line;
}

static uint32_t shared_text(struct counter *c, uint32_t text) {
    return listing_add_text(&c->names, listing_text(&c->program->listing, text));
}

/* The pieces and copies of a function have the same name and file, so they are one part. */
static struct part *part_of(struct counter *c, enum level level, struct function f) {
    const uint64_t id = c->program ? c->program->id : 0;
    const uint64_t names[LEVELS] = {0, id, f.package, f.file, ((uint64_t)f.name << 32) ^ (f.file ? f.file : id)};
    bool is_new;
    uint64_t *index = map64_put(&c->indices, hash_mix(hash_u64(level), names[level]), &is_new);
    if (is_new) {
        ARRAY_ROOM(c->parts, c->count, c->capacity);
        c->parts[ *index = c->count++] = (struct part){level, f, c->program};
    }
    struct part *part = &c->parts[*index];
    if (f.line < part->first.line) part->first = f;
    return part;
}

/* An inlined line counts for the file that it is from, and not for the package that it is inlined into. */
static void count_line(struct counter *c, struct function f, struct source_line line) {
    bool is_inlined = line.file != f.file, is_new;
    f.file = line.file;
    for (enum level level = OF_ALL; level < LEVELS; level++) {
        if (is_inlined && (level == OF_PACKAGE || level == OF_FUNCTION)) continue;
        struct part *part = part_of(c, level, f);
        map64_put(&c->counted, hash_mix(hash_u64((uint64_t)(part - c->parts)), line_key(line)), &is_new);
        part->lines += is_new;
        part->lines_reached += is_new && map64_get(&c->reached_lines, line_key(line));
    }
}

/* Must be called for all programs before any is counted. */
static void note_lines(struct counter *c, uint64_t last_seed) {
    const struct listing *l = &c->program->listing;
    const struct source_line *line = ITEMS_OF(source_line, l->lines);
    for (size_t i = 0; i < COUNT_IN(block, l->blocks); i++)
        for (size_t j = 0; j < ITEMS_OF(block, l->blocks)[i].lines; j++, line++) {
            uint64_t key = line_key((struct source_line){shared_text(c, line->file), line->line});
            buffer_append(&c->line_keys, &key, sizeof key);
            if (c->program->first_seeds[i] <= last_seed) map64_put(&c->reached_lines, key, nullptr);
        }
}

static void count_blocks(struct counter *c, uint64_t last_seed) {
    const struct listing *l = &c->program->listing;
    const struct source_line *line = ITEMS_OF(source_line, l->lines);
    for (size_t i = 0; i < COUNT_IN(block, l->blocks); i++) {
        struct block b = ITEMS_OF(block, l->blocks)[i];
        struct function f = ITEMS_OF(function, l->functions)[b.function];
        f = (struct function){shared_text(c, f.name), shared_text(c, f.package), shared_text(c, f.file), f.line};
        for (enum level level = OF_ALL; level < LEVELS; level++) {
            struct part *part = part_of(c, level, f);
            part->blocks++;
            part->reached += c->program->first_seeds[i] <= last_seed;
        }
        for (; b.lines--; line++) count_line(c, f, (struct source_line){shared_text(c, line->file), line->line});
    }
}

static void add_lcov_functions(struct counter *c) {
    for (size_t i = 0; i < c->count; i++) {
        const struct part *f = &c->parts[i];
        if (f->level != OF_FUNCTION || !f->first.line) continue;
        bool has_run = f->reached || (f->lines && f->lines_reached == f->lines);
        struct part *file = part_of(c, OF_FILE, f->first);
        struct lcov_function entry = {listing_text(&c->names, f->first.name), f->first.line, has_run};
        buffer_append(&file->lcov_functions, &entry, sizeof entry);
    }
}

static void write_lcov(struct counter *c, struct buffer *out) {
    size_t count = c->line_keys.size / sizeof(uint64_t);
    buffer_append(&c->line_keys, &(uint64_t){}, sizeof(uint64_t)); /* differs from the last key */
    uint64_t *keys = (uint64_t *)(void *)c->line_keys.data;
    qsort(keys, count, sizeof *keys, order_u64);
    add_lcov_functions(c);
    for (size_t i = 0; i < count;) {
        uint32_t name = (uint32_t)(keys[i] >> 32);
        struct part *file = part_of(c, OF_FILE, (struct function){.file = name, .line = UINT32_MAX});
        struct buffer lines = {};
        for (; i < count && keys[i] >> 32 == name; i++) {
            struct lcov_line line = {(uint32_t)keys[i], map64_get(&c->reached_lines, keys[i]) != nullptr};
            if (keys[i] != keys[i + 1]) buffer_append(&lines, &line, sizeof line);
        }
        lcov_write_file(out, listing_text(&c->names, name), &file->lcov_functions, &lines);
        buffer_free(&lines);
    }
}

static void list_part(const struct counter *c, const struct part *part, json_t *summary) {
    static const char *const lists[LEVELS] = {nullptr, "programs", "packages", "files", "functions"};
    const uint32_t texts[LEVELS] = {0, 0, part->first.package, part->first.file, part->first.name};
    const char *name = part->level == OF_PROGRAM ? part->program->name : listing_text(&c->names, texts[part->level]);
    if (part->level != OF_ALL && !*name) return;
    json_t *item = part->level == OF_ALL ? summary : json_pack("{s:o}", "name", json_text(name));
    json_int_t unreached = part->lines ? part->lines - part->lines_reached : part->blocks - part->reached;
    json_object_update_new(item, json_pack("{s:I, s:I, s:I, s:I, s:I}", "blocks", part->blocks, "reached",
                                           part->reached, "lines", part->lines, "lines_reached", part->lines_reached,
                                           "unreached", unreached));
    if (part->level > OF_PROGRAM) json_object_set_new(item, "program", json_text(part->program->name));
    if (part->level == OF_FUNCTION && part->first.line) {
        json_object_set_new(item, "file", json_text(listing_text(&c->names, part->first.file)));
        json_object_set_new(item, "line", json_integer(part->first.line));
    }
    if (item != summary) json_array_append_new(json_object_get(summary, lists[part->level]), item);
}

void count_parts(const struct covered_program *programs, uint64_t last_seed, json_t *summary, struct buffer *lcov) {
    struct counter c = {};
    listing_add_text(&c.names, "");
    part_of(&c, OF_ALL, (struct function){});
    for (c.program = programs; c.program; c.program = c.program->next)
        if (c.program->first_seed <= last_seed) note_lines(&c, last_seed);
    for (c.program = programs; c.program; c.program = c.program->next)
        if (c.program->first_seed <= last_seed) count_blocks(&c, last_seed);
    write_lcov(&c, lcov);
    for (size_t i = 0; i < c.count; i++) {
        list_part(&c, &c.parts[i], summary);
        buffer_free(&c.parts[i].lcov_functions);
    }
    free(c.parts);
    listing_free(&c.names);
    buffer_free(&c.line_keys);
    map64_free(&c.indices);
    map64_free(&c.reached_lines);
    map64_free(&c.counted);
}
