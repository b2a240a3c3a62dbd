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

static const char *sort_text(const json_t *item) {
    return json_is_string(item) ? json_string_value(item)
                                : json_text_at(item, json_object_get(item, "seed") ? "text" : "name");
}

/* Parts are sorted by what is unreached, kinds of log lines by their first seed, and then all by their text. */
static int order_items(const void *a, const void *b) {
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    json_int_t later = json_integer_at(y, "unreached") - json_integer_at(x, "unreached");
    if (!later) later = json_integer_at(x, "seed") - json_integer_at(y, "seed");
    return later ? (later > 0 ? 1 : -1) : strcmp(sort_text(x), sort_text(y));
}

static void sort_array(json_t *array) {
    size_t count = json_array_size(array);
    json_t **items = xcalloc(count + 1, sizeof *items);
    for (size_t i = 0; i < count; i++) items[i] = json_incref(json_array_get(array, i));
    qsort(items, count, sizeof *items, order_items);
    for (size_t i = 0; i < count; i++) json_array_set_new(array, i, items[i]);
    free(items);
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
        ++*map64_put(&s->new_blocks, p->first_seeds[i], nullptr);
    if (!p->listing.lines.size)
        add_note(s, "%s has no source lines, so LCOV lacks it; install its debug files, or build it with -g", p->name);
    if (header->incomplete)
        add_note(s, "%u function%s of %s may lack blocks: harrow cannot prove that all bytes are instructions",
                 header->incomplete, plural(header->incomplete), p->name);
}

/* Returns the kinds of log lines. */
static json_t *add_remarks(struct summary *s) {
    const char *key;
    json_t *remark, *log_kinds = json_array();
    json_object_foreach(s->coverage->remarks, key, remark) {
        uint64_t seed = (uint64_t)json_integer_at(remark, "seed");
        if (seed > s->last_seed) continue;
        long kind = strtol(key, nullptr, 10);
        s->needs_log_lines |= kind == REMARK_NO_BLOCKS;
        if (kind == REMARK_LOG_LINE) {
            ++*map64_put(&s->new_kinds, seed, nullptr);
            json_array_append(log_kinds, remark);
        } else {
            json_array_append(json_object_get(s->json, kind == REMARK_LEFT_OUT ? "left_out" : "notes"),
                              json_object_get(remark, "text"));
        }
    }
    sort_array(log_kinds);
    return log_kinds;
}

/* A pattern that matches nothing is probably a mistake. Without source lines, those for files cannot match. */
static void check_patterns(const struct summary *s, char *const *patterns, size_t count, bool of_libraries) {
    for (size_t i = 0; i < count && (of_libraries || json_integer_at(s->json, "lines")); i++) {
        bool is_used = false;
        for (const struct covered_program *p = s->coverage->programs; p; p = p->next)
            if (p->first_seed <= s->last_seed)
                is_used |= of_libraries ? fnmatch(patterns[i], p->name, FNM_EXTMATCH) == 0
                                        : listing_has_text(&p->listing, patterns[i]);
        if (!is_used)
            add_note(s, "%s %s",
                     of_libraries ? "no run has loaded a library that is named"
                                  : "no package, source file or function matches",
                     patterns[i]);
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

static json_t *log_lines_json(const struct summary *s, json_t *kinds) {
    return json_pack("{s:b, s:I, s:o, s:o}", "stand_in", s->needs_log_lines || !json_integer_at(s->json, "blocks"),
                     "kinds", (json_int_t)json_array_size(kinds), "growth", growth_json(s, &s->new_kinds), "examples",
                     kinds);
}

/*| @term coverage-json [json/results]
 *| The value of `coverage` in the result of a hunt.
 *|
 *| It has `blocks`, `reached`, `lines`, `lines_reached` and `unreached`, in total and for up to 50 `programs`,
 *| `packages`, `files` and `functions`. `unreached` counts lines, or blocks if lines are not available. It also has
 *| these keys:
 *|
 *| - `json`, `lcov`: the paths of the file with the full lists, and of the LCOV file.
 *| - `growth`: how coverage rose during the hunt (`curve`), and whether it was still [`growing`](hunts.md#coverage) at
 *|   the end (null with fewer than 4 runs).
 *| - `log_lines`: the distinct log messages: their number (`kinds`), `examples`, and `stand_in`, which is true if they
 *|   replace code coverage that harrow could not measure.
 *| - `notes`, `left_out`: what harrow could not measure, and the programs that do not count. */
json_t *code_coverage_summary(struct code_coverage *c, uint64_t last_seed, uint64_t runs, struct buffer *lcov) {
    static const char *const lists[] = {"notes", "left_out", "programs", "packages", "files", "functions"};
    struct summary s = {c, last_seed, .json = json_object()};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) json_object_set_new(s.json, lists[i], json_array());
    journal_lock(c);
    journal_unlock(c);
    count_runs(&s, runs);
    count_parts(c->programs, last_seed, s.json, lcov);
    for (const struct covered_program *p = c->programs; p; p = p->next)
        if (p->first_seed <= last_seed) add_program(&s, p);
    json_t *log_kinds = add_remarks(&s);
    check_patterns(&s, c->own->libraries, c->own->libraries_count, true);
    check_patterns(&s, c->own->include, c->own->include_count, false);
    check_patterns(&s, c->own->exclude, c->own->exclude_count, false);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) sort_array(json_object_get(s.json, lists[i]));
    json_object_set_new(s.json, "growth", growth_json(&s, &s.new_blocks));
    json_object_set_new(s.json, "log_lines", log_lines_json(&s, log_kinds));
    map64_free(&s.new_blocks);
    map64_free(&s.new_kinds);
    return s.json;
}
