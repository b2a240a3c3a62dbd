/* Connects a hunt with harness/coverage: opens its journal, and saves the result. */
#include "harness/search/hunt/hunt.h"

#include "base/file.h"
#include "harness/coverage/coverage.h"
#include "reports/reports.h"

#define LISTED_MAX 50u   /* items of each list in the hunt's own result; the saved JSON has all */
#define FEW_PACKAGES 20u /* a program with more than these probably has dependencies among them */

static bool is_measured(const struct target *t, uint32_t service) {
    return !(t->services.list[service].nodes & services_third_party_code(&t->services));
}

static bool selects_code(const struct target *t) {
    const struct own_code *c = third_party_own_code(t->file);
    return c->programs_count || c->libraries_count || c->include_count || c->exclude_count;
}

/* Returns the target or service whose field `coverage` applies. Its patterns select among the code of all nodes, so
 * those of a service can apply only if no other service is measured. */
static const struct target *selecting_target(const struct target *t) {
    const struct target *only = t;
    for (uint32_t i = 0; i < t->services.count; i++) {
        if (!is_measured(t, i)) continue;
        if (only != t || selects_code(t)) return t;
        only = &t->of_service[i];
    }
    return only;
}

static void add_service_notes(const struct target *t, json_t *notes) {
    struct buffer left_out = {}, stock = {};
    for (uint32_t i = 0; i < t->services.count; i++) {
        const struct target *own = &t->of_service[i];
        if (t->services.list[i].is_suite) continue;
        if (t->services.list[i].is_stock)
            buffer_printf(&stock, "%s%s", stock.size ? ", " : "", own->title);
        else if (!is_measured(t, i))
            buffer_printf(&left_out, "%s%s",
                          left_out.size ? ", " : "shipped dependencies are not measured: ", own->title);
        else if (selects_code(own) && selecting_target(t) != own)
            json_array_append_new(
                notes,
                json_sprintf("the `coverage` of %s is ignored; only that at the top of the file applies", own->title));
    }
    if (left_out.size) json_array_append_new(notes, json_text((const char *)left_out.data));
    if (stock.size)
        json_array_append_new(notes, json_sprintf("stock images are not measured (%s); to measure one, set its `stock` "
                                                  "to false",
                                                  buffer_text(&stock)));
    buffer_free(&left_out);
    buffer_free(&stock);
}

/*| @term code-coverage [commands/hunting]
 *| Which code a hunt's [coverage](hunts.md#coverage) includes, and how harrow measures it.
 *|
 *| harrow counts the basic blocks that the runs reach. What it can measure depends on the program:
 *|
 *| - Go 1.18 and later: all code except for cgo. Function names and source lines are always available, even if the
 *|   program is stripped.
 *| - C, C++ and Rust: all code, even if the program is stripped. Function names and source lines come from its symbols
 *|   and DWARF, or from a debug file, as in Debian's `-dbgsym` packages.
 *| - Java, Erlang, scripts, older Go, and any program in real time: no code. harrow counts distinct log messages
 *|   instead, which show progress but not what was missed.
 *|
 *| If the last quarter of the runs still contributed at least 1 % of the coverage, harrow reports it as growing: a
 *| longer hunt would probably reach more code. Coverage does not depend on `--jobs` or on shards. Without
 *| `--keep-going`, only the runs up to the first failure count.
 *|
 *| harrow measures the nodes' programs and their child processes. It leaves out language runtimes, shells, shared
 *| libraries and tools from `/usr/bin`. If your [services](applications.md#services) depend on a target that comes with
 *| harrow, such as etcd, that target is left out too, and so is a service with `stock = true`. The hunt says so. To
 *| choose the measured code yourself, set `coverage` in the target file.
 *|
 *| The [fields of `coverage`](target-file.md#settings-and-maintenance-for-hunts) are lists of bash patterns, in which
 *| `*` also matches `/`. `include` and `exclude` match packages, source files and functions. A package is an import
 *| path in Go, a crate in Rust, and a source directory in C and C++. If the program has source line information, harrow
 *| warns about an `include` or `exclude` pattern that matches nothing.
 *|
 *| harrow measures with breakpoints. A program can notice them, for example if it checksums its own code. When a hunt
 *| sees a new kind of failure or undecided result, it therefore repeats the run without breakpoints, and uses the
 *| second result. If the failure disappears in the second run, the seed counts as unknown, and you should hunt with
 *| `--no-coverage`. Also use that option if your system's runs do not replay exactly.
 *|
 *| `genhtml` from LCOV 1 or 2 reads the LCOV file. A line's count is 1 if any run reached it, and otherwise 0. For
 *| optimized C and C++, the file may omit a few functions, and list artificial ones named `(code from line N)`. harrow
 *| makes these adjustments because LCOV 2 would otherwise reject the counts of inlined code. */
int hunt_code_open(struct hunt *h, struct error *e) {
    const struct target *t = h->options.target, *selecting = selecting_target(t);
    const struct shard *s = h->batch.shard;
    if (!h->with_code_coverage || !t->third_party) return 0;
    if (t->services.count && services_third_party_code(&t->services) == first_nodes(services_size(&t->services))) {
        note_counts_add(&h->batch.notes, NOTE_STOCK_IMAGES, nullptr);
        return 0;
    }

    char *path = shard_is_part(s) ? xformat("%s/" COVERAGE_JOURNAL, s->folder) : nullptr;
    h->code = code_coverage_open(t->file ? third_party_own_code(selecting->file) : nullptr, t->program, path, e);
    free(path);
    for (size_t i = 0; h->code && s && i < s->merged_count; i++) {
        path = xformat("%.*s" COVERAGE_JOURNAL, (int)(basename(s->merged[i]) - s->merged[i]), s->merged[i]);
        code_coverage_merge(h->code, path);
        free(path);
    }
    return h->code ? 0 : -1;
}

/* Other workers may have finished seeds above the failure that ended the hunt. Those do not count. */
static json_t *summarize(const struct hunt *h, struct buffer *lcov) {
    const struct run_batch *b = &h->batch;
    if (h->keep_going || !h->failures) return code_coverage_summary(h->code, b->seeds.last, b->totals.done, lcov);
    uint64_t runs = 0;
    for (uint64_t index = 0; index <= h->failures->index; index++) runs += shard_owns(b->shard, index);
    return code_coverage_summary(h->code, b->seeds.first + h->failures->index, runs, lcov);
}

static void shorten(json_t *list) {
    while (json_array_size(list) > LISTED_MAX) json_array_remove(list, json_array_size(list) - 1);
}

/* Sets the member `kind` of the summary to the path of that file, or to null if it is not wanted. */
static const char *name_file(json_t *summary, const char *kind, bool is_wanted, char *path) {
    json_object_set_new(summary, kind, is_wanted ? json_text(path) : json_null());
    if (!is_wanted) remove(path); /* it would be taken for a result of this hunt */
    folder_make_parents(path);
    return is_wanted ? path : nullptr;
}

static int save(const struct hunt *h, json_t *summary, const struct buffer *lcov, struct error *e) {
    const struct target *t = h->options.target;
    const char *target = t->file ? third_party_name(t->file) : basename(t->name);
    const char *stem = text_printf("%s/coverage/%s", h->batch.store, target);
    char *json = xformat("%s.json", stem), *info = xformat("%s.info", stem);
    char *text = json_dumps(summary, JSON_COMPACT);
    int failed =
        file_replace(name_file(summary, "json", true, json), &(struct buffer){(uint8_t *)text, strlen(text)}, e) ||
        (name_file(summary, "lcov", lcov->size, info) && file_replace(info, lcov, e));
    free(text);
    free(json);
    free(info);
    return failed;
}

json_t *hunt_code_result(const struct hunt *h) {
    static const char *const files[] = {"json", "lcov"}, *const lists[] = {"packages", "files", "functions"};
    struct buffer lcov = {};
    struct error e;
    if (!h->code) return json_null();
    json_t *summary = summarize(h, &lcov), *notes = json_object_get(summary, "notes");
    if (h->batch.real_time) json_array_append_new(notes, json_string("harrow counts blocks only in simulated time"));
    const struct target *t = h->options.target;
    add_service_notes(t, notes);
    if (t->file && !selects_code(selecting_target(t)) &&
        json_array_size(json_object_get(summary, "packages")) > FEW_PACKAGES)
        json_array_append_new(notes,
                              json_string("dependencies count, too; to measure only your own packages, list them "
                                          "in the target's `coverage.include` (harrow help code-coverage)"));
    if (save(h, summary, &lcov, &e)) {
        json_array_append_new(notes, json_text(e.text));
        for (size_t i = 0; i < sizeof files / sizeof *files; i++) json_object_set_new(summary, files[i], json_null());
    }
    buffer_free(&lcov);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) shorten(json_object_get(summary, lists[i]));
    shorten(json_object_get(json_object_get(summary, "log_lines"), "examples"));
    return summary;
}
