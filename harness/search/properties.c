/* Counts the outcomes of checks and the effects of faults over many seeds; see the header. */
#include "harness/search/properties.h"

#include <sys/param.h>

#include "harness/replay/replay.h"
#include "harness/run/result/verdict.h"
#include "harness/search/note_counts.h"
#include "reports/render.h"

#define COUNTS_BYTES (1u << 20) /* for over 10,000 names */

/* The groups of the tally. The first ones are the outcomes of a check, from the best to the worst. */
enum group : uint32_t {
    HELD,
    STOPPED,
    NOT_EXERCISED,
    UNDECIDED,
    KNOWN,
    FAILED,  /* is not counted here, but from the reports */
    SILENT,  /* the runs that have listed a check that may also pass without being listed */
    RUNS,    /* has the name "" */
    FAULTS,  /* `tried` is how many started, and `happened` how many took effect */
    REASONS, /* a name is a kind of fault, a newline, and why it had no effect */
    GROUPS
};
static const char *const outcome_keys[FAILED] = {"held", "stopped", "not_exercised", "undecided", "known"};
static const char *const group_keys[] = {"causes", "undecided_reasons", "not_exercised_reasons"};

struct properties properties_new(bool tolerates_known) {
    return (struct properties){tally_new(COUNTS_BYTES), tolerates_known, json_object(), json_object(),
                               json_object(),           json_object(),   json_object()};
}

void properties_free(struct properties *p) {
    tally_free(p->counts);
    json_t *const owned[] = {p->failed, p->expected, p->causes, p->undecided, p->not_exercised};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++) json_decref(owned[i]);
}

struct counting {
    struct tally *counts;
    uint64_t seed;
    json_t *log;
};

/* A reason has numbers and nodes, so each seed may have another. Only that of the lowest seed is needed. */
static bool is_first_reason(struct counting c, const char *name) {
    char *kind = xformat("%.*s", (int)(strrchr(name, '\n') - name), name);
    bool is_first = tally_is_lowest(c.counts, FAULTS, kind, c.seed);
    free(kind);
    return is_first && tally_is_lowest(c.counts, REASONS, name, c.seed);
}

static void count(struct counting c, enum group group, const char *name, uint64_t tried, uint64_t happened) {
    if (c.log)
        json_array_append_new(
            c.log, json_pack("[i, o, I, I]", (int)group, json_text(name), (json_int_t)tried, (json_int_t)happened));
    if (group != REASONS || is_first_reason(c, name)) tally_add(c.counts, group, name, tried, happened);
}

static enum group outcome_of(const struct properties *p, const struct run_result *r, const struct check_result *c) {
    if (c->verdict == VERDICT_VALID) return HELD;
    if (c->verdict == VERDICT_UNKNOWN)
        return c->stopped || run_has_skipped(r, c) ? STOPPED : c->not_exercised ? NOT_EXERCISED : UNDECIDED;
    bool is_known = c >= r->checks + r->checks_count - r->known.checks;
    return is_known && (p->tolerates_known || c != run_deciding_check(r)) ? KNOWN : FAILED;
}

/* A note claims nothing about the system, so it is no property. */
static bool is_property(const struct check_result *c) {
    return !c->is_note || c->verdict != VERDICT_VALID;
}

/* A scenario may list a check several times, and a check may have several violations. The worst result counts. */
static void count_check(const struct properties *p, struct counting to, const struct run_result *r,
                        const struct check_result *c) {
    enum group worst = HELD;
    for (const struct check_result *same = r->checks; same < r->checks + r->checks_count; same++) {
        if (!is_property(same) || strcmp(same->name, c->name) != 0) continue;
        if (same < c) return; /* it has been counted */
        worst = MAX(worst, outcome_of(p, r, same));
    }
    if (worst != FAILED) count(to, worst, c->name, 1, 0);
    if (check_has(c, TRAIT_SILENT)) count(to, SILENT, c->name, 1, 0);
}

void properties_count_last_run(const struct properties *p, uint64_t seed, json_t *log) {
    struct counting to = {p->counts, seed, log};
    const struct run_result *r = worker_last_result();
    count(to, RUNS, "", 1, 0);
    for (size_t i = 0; i < r->checks_count; i++)
        if (is_property(&r->checks[i])) count_check(p, to, r, &r->checks[i]);

    const struct fault_kinds *kinds = worker_last_fault_kinds();
    for (size_t i = 0; i < kinds->count; i++) {
        const struct fault_count *kind = &kinds->list[i];
        count(to, FAULTS, kind->name, kind->started, kind->took_effect);
        if (!kind->why || !*kind->why) continue;
        char *name = xformat("%s\n%.*s", kind->name, (int)strcspn(kind->why, "\n"), kind->why);
        count(to, REASONS, name, 1, 0);
        free(name);
    }
}

void properties_restore(const struct properties *p, uint64_t seed, const json_t *log) {
    for (size_t i = 0; i < json_array_size(log); i++) {
        json_int_t group, tried, happened;
        const char *name;
        bool is_sound = json_unpack(json_array_get(log, i), "[I, s, I, I]", &group, &name, &tried, &happened) == 0 &&
                        group >= 0 && group < GROUPS && (group != REASONS || strchr(name, '\n'));
        if (is_sound)
            count((struct counting){p->counts, seed}, (enum group)group, name, (uint64_t)tried, (uint64_t)happened);
    }
}

json_t *seed_groups_add(json_t *groups, const char *name, const struct pool_report *r, uint64_t seed) {
    json_t *key = json_text(name);
    name = json_string_value(key);
    if (!json_object_get(groups, name)) json_object_set_new(groups, name, json_object());
    json_t *group = json_object_get(groups, name);
    json_int_t seeds = json_integer_at(group, "count") + 1;
    if (seeds == 1 || (json_int_t)seed < json_integer_at(group, "seed"))
        json_object_update_new(group, json_pack("{s:I, s:o}", "seed", (json_int_t)seed, "why", json_text(r->why)));
    json_object_set_new(group, "count", json_integer(seeds));
    json_decref(key);
    return group;
}

static bool group_sorts_before(const json_t *group, const json_t *other) {
    json_int_t more = json_integer_at(group, "count") - json_integer_at(other, "count");
    return more ? more > 0 : json_integer_at(group, "seed") < json_integer_at(other, "seed");
}

json_t *seed_groups_sorted(json_t *groups) {
    json_t *sorted = json_object(), *rest = json_deep_copy(groups), *group;
    while (json_object_size(rest)) {
        const char *name, *first = nullptr;
        json_object_foreach(rest, name, group) {
            if (!first || group_sorts_before(group, json_object_get(rest, first))) first = name;
        }
        json_object_set(sorted, first, json_object_get(rest, first));
        json_object_del(rest, first);
    }
    json_decref(rest);
    return sorted;
}

/* If the lowest seed has no stored run, that of another seed stands for the group. */
static void add_to_check(json_t *groups, const char *name, const struct pool_report *r, uint64_t seed) {
    json_t *group = seed_groups_add(groups, name, r, seed);
    bool is_lowest = (uint64_t)json_integer_at(group, "seed") == seed;
    if (is_lowest) json_object_set_new(group, "check", json_text(r->check));
    if (!json_string_at(group, "run") || (is_lowest && *r->run))
        json_object_set_new(group, "run", json_text_or_null(r->run));
}

/* Adds one to each check that the run has violated, however many violations that check has. */
static void count_violated_checks(json_t *counts, const struct pool_report *r) {
    json_t *next = json_object();
    struct pool_report v;
    for (size_t i = 0; report_violation(r, i, &v); i++) {
        json_t *check = json_text(v.check);
        json_object_set_new(next, json_string_value(check),
                            json_integer(json_integer_at(counts, json_string_value(check)) + 1));
        json_decref(check);
    }
    json_object_update_new(counts, next);
}

void properties_add_report(struct properties *p, const struct pool_report *r, uint64_t seed) {
    if (pool_failed(r)) {
        struct pool_report v;
        for (size_t i = 0; report_violation(r, i, &v); i++) add_to_check(p->causes, report_cause(&v), &v, seed);
        count_violated_checks(p->failed, r);
    } else if (r->verdict == VERDICT_UNKNOWN) {
        add_to_check(r->only_untested ? p->not_exercised : p->undecided, r->undecided, r, seed);
    }
}

void properties_add_expected(struct properties *p, const struct pool_report *r) {
    count_violated_checks(p->expected, r);
}

void properties_note_if_full(const struct properties *p, json_t **notes) {
    if (p->counts && tally_is_full(p->counts))
        note_counts_add(notes, NOTE_TOO_MANY_NAMES,
                        "the runs have too many different checks and faults, so some were not counted; give them the "
                        "same names in all seeds");
}

/* Returns the row of this name, and creates it with the counts `keys` at 0 if it is new. */
static json_t *row_of(json_t *rows, const char *name, const char *const *keys) {
    json_t *text = json_text(name), *row = json_object_get(rows, json_string_value(text));
    if (!row) {
        json_object_set_new(rows, json_string_value(text), row = json_object());
        for (; *keys; keys++) json_object_set_new(row, *keys, json_integer(0));
    }
    json_decref(text);
    return row;
}

static void add_to(json_t *row, const char *key, uint64_t amount) {
    json_object_set_new(row, key, json_integer(json_integer_at(row, key) + (json_int_t)amount));
}

static json_t *check_row(json_t *checks, const char *name) {
    static const char *const keys[] = {"failed",        "expected", "known", "undecided",
                                       "not_exercised", "stopped",  "held",  nullptr};
    return row_of(checks, name, keys);
}

static void add_failures(json_t *checks, const char *key, json_t *counts) {
    const char *name;
    json_t *seeds;
    json_object_foreach(counts, name, seeds) add_to(check_row(checks, name), key, (uint64_t)json_integer_value(seeds));
}

/* A run need not list a silent check that it has passed. Whether such a check applies shows only once a run lists it,
 * except that `exits` applies to all processes. */
static void add_silent_passes(const struct properties *p, const struct run_options *o, json_t *checks) {
    const char *exits = builtin_checks[BUILTIN_EXITS].name;
    size_t size;
    struct tally_row *all = tally_rows(p->counts, RUNS, &size), *silent = tally_rows(p->counts, SILENT, &size);
    uint64_t runs = all ? all->tried : 0;
    for (size_t i = 0; i < size; i++) /* a worker that is under way may have counted only a part of its run */
        add_to(check_row(checks, silent[i].name), "held", runs - MIN(runs, silent[i].tried));
    if (runs && !json_object_get(checks, exits) && (!o->target->runs_in_process || world_is_real_time(o->world)))
        add_to(check_row(checks, exits), "held", runs);
    free(silent);
    free(all);
}

static json_t *checks_json(const struct properties *p, const struct run_options *o) {
    json_t *checks = json_object();
    size_t size;
    for (enum group outcome = HELD; outcome < FAILED; outcome++) {
        struct tally_row *rows = tally_rows(p->counts, outcome, &size);
        for (size_t i = 0; i < size; i++) add_to(check_row(checks, rows[i].name), outcome_keys[outcome], rows[i].tried);
        free(rows);
    }
    add_failures(checks, "failed", p->failed);
    add_failures(checks, "expected", p->expected);
    add_silent_passes(p, o, checks);
    return checks;
}

static const char *first_reason(const struct tally_row *kind, const struct tally_row *reasons, size_t count) {
    size_t size = strlen(kind->name);
    for (size_t i = 0; i < count; i++) {
        const char *name = reasons[i].name;
        if (reasons[i].lowest == kind->lowest && strncmp(name, kind->name, size) == 0 && name[size] == '\n')
            return name + size + 1;
    }
    return nullptr;
}

static json_t *fault_kinds_json(const struct properties *p) {
    json_t *all = json_object();
    size_t size, reasons_count;
    struct tally_row *kinds = tally_rows(p->counts, FAULTS, &size);
    struct tally_row *reasons = tally_rows(p->counts, REASONS, &reasons_count);
    for (size_t i = 0; i < size; i++) {
        json_t *row = row_of(all, kinds[i].name, (const char *[]){"started", "took_effect", nullptr});
        add_to(row, "started", kinds[i].tried);
        add_to(row, "took_effect", kinds[i].happened);
        const char *why = kinds[i].happened ? nullptr : first_reason(&kinds[i], reasons, reasons_count);
        if (why)
            json_object_update_new(row,
                                   json_pack("{s:o, s:I}", "why", json_text(why), "seed", (json_int_t)kinds[i].lowest));
    }
    free(reasons);
    free(kinds);
    return all;
}

static json_t *stored_json(const char *store, const char *run) {
    struct buffer command = {};
    char *report = store_report_path(store, run);
    buffer_printf(&command, "harrow");
    run_add_option(&command, "show", run);
    run_add_option(&command, "--out", store);
    json_t *stored = json_pack("{s:o, s:o}", "show", result_text(buffer_text(&command)), "report", result_text(report));
    buffer_free(&command);
    free(report);
    return stored;
}

/*| @term properties-json [json/results]
 *| The keys of a hunt, and of each test of a suite, from which harrow makes the [table](hunts.md#the-table).
 *| @option checks object -- for the name of each check, the number of seeds in which it `failed`, `held`, was
 *|   `undecided` or `not_exercised`, failed as `expected`, had a `known` cause, or was `stopped` by another failure
 *| @option fault_kinds object -- for the name of each kind of fault, how many `started` and `took_effect`. If none took
 *|   effect, it may have the reason `why`, which is that of the run with this `seed`
 *| @option causes object -- for the id of each [cause](hunts.md#causes), its `id`, `title`, `check` and `count` of
 *|   seeds. It also has the lowest `seed` with its `why` and its `replay` command, and a stored `run` or null
 *| @option undecided_reasons object -- the same for the reasons of undecided runs, without `id` and `title`
 *| @option not_exercised_reasons object -- the same for the runs that did not exercise a check */
void properties_add_json(const struct properties *p, const struct run_options *o, const char *store, json_t *result) {
    json_object_set_new(result, "checks", p->counts ? checks_json(p, o) : json_object());
    json_object_set_new(result, "fault_kinds", p->counts ? fault_kinds_json(p) : json_object());

    json_t *stored = json_object(), *causes = p->causes ? causes_with_titles(p->causes) : nullptr;
    json_t *const all[] = {causes, p->undecided, p->not_exercised};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        json_t *groups = seed_groups_sorted(all[i]), *group;
        const char *name;
        json_object_foreach(groups, name, group) {
            const char *run = json_string_at(group, "run");
            json_object_set_new(group, "replay", replay_command_json(o, (uint64_t)json_integer_at(group, "seed")));
            if (run) json_object_set_new(stored, run, stored_json(store, run));
        }
        json_object_set_new(result, group_keys[i], groups);
    }
    json_object_set_new(json_object_get(result, UNPRINTED), "stored", stored);
    json_decref(causes);
}

void properties_copy_json(const json_t *result, json_t *row) {
    json_object_set(row, "checks", json_object_get(result, "checks"));
    json_object_set(row, "fault_kinds", json_object_get(result, "fault_kinds"));
    for (size_t i = 0; i < sizeof group_keys / sizeof *group_keys; i++) {
        json_t *groups = json_deep_copy(json_object_get(result, group_keys[i])), *group;
        const char *name;
        json_object_foreach(groups, name, group) { /* a file's name may have any bytes, but the journal is UTF-8 */
            json_object_set_new(group, "replay", json_text(json_text_at(group, "replay")));
        }
        json_object_set_new(row, group_keys[i], groups);
    }
}
