/* Sums up the journal as JSON. Everything is sorted, since the order of the records depends on the workers. */
#include "harness/coverage/internal.h"

#include <fnmatch.h>
#include <stdlib.h>

#define RECENT_PART 4     /* growth is judged by the last quarter of the runs */
#define GROWING_PERCENT 1 /* of all that was reached */

struct summary {
    struct code_coverage *coverage;
    uint64_t last_seed;
    size_t runs; /* the first so many of the coverage's seeds count */
    json_t *json;
    struct map64 new_blocks, new_kinds; /* how many each seed has reached first */
    bool needs_log_lines;
};

static void sort_array(json_t *array, int (*order)(const void *, const void *)) {
    size_t count = json_array_size(array);
    json_t **items = xcalloc(count + 1, sizeof *items);
    for (size_t i = 0; i < count; i++) items[i] = json_incref(json_array_get(array, i));
    qsort(items, count, sizeof *items, order);
    for (size_t i = 0; i < count; i++) json_array_set_new(array, i, items[i]);
    free(items);
}

static int order_texts(const void *a, const void *b) {
    return strcmp(json_string_value(*(json_t *const *)a), json_string_value(*(json_t *const *)b));
}

static json_int_t unreached_size(const json_t *part) {
    json_int_t lines = json_integer_at(part, "lines");
    return lines ? lines - json_integer_at(part, "lines_reached")
                 : json_integer_at(part, "blocks") - json_integer_at(part, "reached");
}

static int order_parts(const void *a, const void *b) {
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    json_int_t larger = unreached_size(y) - unreached_size(x);
    return larger ? (larger > 0 ? 1 : -1) : strcmp(json_text_at(x, "name"), json_text_at(y, "name"));
}

static int order_kinds(const void *a, const void *b) {
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    json_int_t later = json_integer_at(x, "seed") - json_integer_at(y, "seed");
    return later ? (later > 0 ? 1 : -1) : strcmp(json_text_at(x, "text"), json_text_at(y, "text"));
}

static PRINTF_LIKE(2, 3) void add_note(const struct summary *s, const char *format, ...) {
    va_list args;
    va_start(args, format);
    json_array_append_new(json_object_get(s->json, "notes"), json_vsprintf(format, args));
    va_end(args);
}

static void count_runs(struct summary *s, uint64_t expected) {
    struct code_coverage *c = s->coverage;
    if (c->seeds) qsort(c->seeds, c->seeds_count, sizeof *c->seeds, order_u64);
    for (size_t i = 0; i < c->seeds_count && c->seeds[i] <= s->last_seed; i++)
        if (!s->runs || c->seeds[i] != c->seeds[s->runs - 1]) c->seeds[s->runs++] = c->seeds[i];
    json_object_set_new(s->json, "runs", json_integer((json_int_t)s->runs));
    if (s->runs < expected)
        add_note(s, "the coverage of %lu of the %lu runs is not known", expected - s->runs, expected);
}

static void add_program(struct summary *s, const struct covered_program *p) {
    const struct listing_header *header = &p->listing.header;
    if (header->why) {
        add_note(s, "%s has no blocks: %s", p->name, listing_text(&p->listing, header->why));
        s->needs_log_lines = true;
        return;
    }
    for (size_t i = 0; i < COUNT_IN(block, p->listing.blocks); i++)
        ++*map64_put(&s->new_blocks, p->first_seeds[i], NULL);
    if (!p->listing.lines.size)
        add_note(s, "%s has no source lines, so LCOV lacks it; install its debug files, or build it with -g", p->name);
    if (header->incomplete)
        add_note(s, "%u function%s of %s may lack blocks: harrow cannot prove that all bytes are instructions",
                 header->incomplete, plural(header->incomplete), p->name);
}

static void add_remarks(struct summary *s) {
    const char *key;
    const json_t *remark;
    json_object_foreach(s->coverage->remarks, key, remark) {
        const char *name = json_text_at(remark, "text");
        uint64_t seed = (uint64_t)json_integer_at(remark, "seed");
        if (seed > s->last_seed) continue;
        long kind = strtol(key, NULL, 10);
        if (kind == REMARK_LEFT_OUT) json_array_append_new(json_object_get(s->json, "left_out"), json_string(name));
        if (kind == REMARK_INTERPRETER) add_note(s, "breakpoints cannot see the code that %s runs", name);
        if (kind == REMARK_FAILED) add_note(s, "harrow could not set the breakpoints of %s in some runs", name);
        if (kind == REMARK_TOO_MANY_KINDS) add_note(s, "only %u kinds of log lines count in each run", LOG_KINDS_MAX);
        if (kind == REMARK_RUN_DIFFERS)
            add_note(s,
                     "seed %lu was %s with breakpoints and ran differently without them, so that run counts; the "
                     "system notices breakpoints or is not deterministic: use --no-coverage",
                     seed, name);
        s->needs_log_lines |= kind == REMARK_INTERPRETER || kind == REMARK_FAILED;
    }
}

/* A pattern that matches nothing is probably a mistake. */
static void check_libraries(const struct summary *s, char *const *patterns, size_t count) {
    const json_t *programs = json_object_get(s->json, "programs");
    for (size_t i = 0; i < count; i++) {
        bool is_used = false;
        for (size_t j = 0; j < json_array_size(programs); j++)
            is_used |= fnmatch(patterns[i], json_text_at(json_array_get(programs, j), "name"), FNM_EXTMATCH) == 0;
        if (!is_used) add_note(s, "no run has loaded a library with blocks that is named %s", patterns[i]);
    }
}

static void check_patterns(const struct summary *s, const struct own_code *own) {
    for (size_t i = 0; i < own->include_count + own->exclude_count && json_integer_at(s->json, "blocks"); i++) {
        bool is_used = false;
        for (const struct covered_program *p = s->coverage->programs; p; p = p->next)
            is_used |=
                p->first_seed <= s->last_seed && i < p->listing.used_patterns.size && p->listing.used_patterns.data[i];
        if (!is_used)
            add_note(s, "no package, source file or function matches %s",
                     i < own->include_count ? own->include[i] : own->exclude[i - own->include_count]);
    }
}

static json_t *growth_json(const struct summary *s, const struct map64 *new_by_seed) {
    json_t *curve = json_array();
    json_int_t total = 0, recent = 0, recent_runs = (json_int_t)(s->runs / RECENT_PART);
    for (size_t i = 0; i < s->runs; i++) {
        const uint64_t *added = map64_get(new_by_seed, s->coverage->seeds[i]);
        if (!added) continue;
        total += (json_int_t)*added;
        if ((json_int_t)(s->runs - i) <= recent_runs) recent += (json_int_t)*added;
        json_array_append_new(curve, json_pack("{s:I, s:I, s:I}", "runs", (json_int_t)i + 1, "seed",
                                               (json_int_t)s->coverage->seeds[i], "reached", total));
    }
    json_t *growing = recent_runs ? json_boolean(recent && 100 * recent >= GROWING_PERCENT * total) : json_null();
    return json_pack("{s:o, s:I, s:I, s:o}", "growing", growing, "recent_runs", recent_runs, "recent_new", recent,
                     "curve", curve);
}

static json_t *log_lines_json(struct summary *s) {
    const char *key;
    json_t *kind, *kinds = json_array();
    json_object_foreach(s->coverage->log_kinds, key, kind) {
        uint64_t seed = (uint64_t)json_integer_at(kind, "seed");
        if (seed > s->last_seed) continue;
        ++*map64_put(&s->new_kinds, seed, NULL);
        json_array_append(kinds, kind);
    }
    sort_array(kinds, order_kinds);
    return json_pack("{s:b, s:I, s:o, s:o}", "stand_in", s->needs_log_lines || !json_integer_at(s->json, "blocks"),
                     "kinds", (json_int_t)json_array_size(kinds), "growth", growth_json(s, &s->new_kinds), "examples",
                     kinds);
}

json_t *code_coverage_summary(struct code_coverage *c, uint64_t last_seed, uint64_t runs, struct buffer *lcov) {
    static const char *const lists[] = {"programs", "packages", "files", "functions"};
    struct summary s = {c, last_seed};
    s.json = json_pack("{s:[], s:[]}", "notes", "left_out");
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) json_object_set_new(s.json, lists[i], json_array());
    journal_lock(c);
    journal_unlock(c);
    count_runs(&s, runs);
    count_parts(c->programs, last_seed, s.json, lcov);
    for (const struct covered_program *p = c->programs; p; p = p->next)
        if (p->first_seed <= last_seed) add_program(&s, p);
    add_remarks(&s);
    check_libraries(&s, c->own->libraries, c->own->libraries_count);
    check_patterns(&s, c->own);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        sort_array(json_object_get(s.json, lists[i]), order_parts);
    sort_array(json_object_get(s.json, "notes"), order_texts);
    sort_array(json_object_get(s.json, "left_out"), order_texts);
    json_object_set_new(s.json, "growth", growth_json(&s, &s.new_blocks));
    json_object_set_new(s.json, "log_lines", log_lines_json(&s));
    map64_free(&s.new_blocks);
    map64_free(&s.new_kinds);
    return s.json;
}
