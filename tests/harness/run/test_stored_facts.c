/* Stored facts: they give the results that the run had, changes that must not matter leave an invalid run invalid, and
 * a damaged file is refused. The runs of third-party systems come from tests/samples/facts.tar.gz. */
/* Tier: ci */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "harness/run/facts/collect.h"
#include "harness/run/facts/store.h"
#include "harness/run/judge/judge.h"
#include "tests/support.h"

static char folder[64];
static struct rundb *store;
static struct run_info *runs; /* the new ones come first, in reverse order */
static size_t runs_count;

#define KILL "nemesis = function(c) sleep(2) c:during(process.kill('leader'), 3) end, "
#define CUT "nemesis = function(c) sleep(2) c:during(partition.one('leader'), 4) end, "
static const struct {
    enum verdict verdict;
    const char *fields, *mutant;
    bool invariants;
} cases[] = {
    {VERDICT_VALID,
     CUT "checks = { linearizable(), new_leader {}, majority_serves {}, available { within = 5 }, "
         "latency { p50 = 2, p90 = 5 }, throughput { at_least = 1 }, catches_up {} }",
     "", true},
    {VERDICT_UNKNOWN, "checks = { new_leader {} }, cluster = { snapshot_entries = 20000 }", ""},
    {VERDICT_UNKNOWN, "cluster = { election_timeout = 300 }", ""},
    {VERDICT_UNKNOWN, "nemesis = function(c) sleep(100) c:during(process.kill(1), 1) end", ""},
    {VERDICT_INVALID, KILL "checks = { new_leader { within = 0.05 } }", ""},
    {VERDICT_INVALID, KILL "checks = { available { within = 0.05, during = true } }", ""},
    {VERDICT_INVALID, CUT "checks = { majority_serves { within = 1 } }", "raft/election-livelock"},
    {VERDICT_INVALID, CUT "cluster = { reads = 'local' }", ""},
    {VERDICT_INVALID, "nemesis = network.delay { by = 0.02, jitter = 0.02 }", "raft/truncate-always", true},
    {VERDICT_INVALID, KILL, "raft/no-writes-after-failover"},
    {VERDICT_INVALID, "checks = { latency { p50 = 0.0001 } }", ""},
    {VERDICT_INVALID,
     "nemesis = function() seen = true end, "
     "checks = { check('own', function() return not seen, 'seen', { 3 } end) }",
     ""},
};
#define CASES (sizeof cases / sizeof *cases)
static struct run_result results[CASES];

static int make_store(void **state) {
    struct error e;
    char command[160];
    snprintf(folder, sizeof folder, "/tmp/harrow-facts-XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(command, sizeof command, "tar -xzf tests/samples/facts.tar.gz --strip-components=1 -C %s", folder);
    assert_int_equal(system(command), 0);
    assert_non_null(store = rundb_open(folder, false, &e));
    for (size_t i = 0; i < CASES; i++) {
        char *text = xformat("local seen return { nodes = 3, time = 10, min_ops = 1, "
                             "workload = register { rate = 100, keys = 1 }, %s }",
                             cases[i].fields);
        struct run_options o = {"case.lua",      bytes_str(text), .target = target_of("raft"),
                                cases[i].mutant, .seed = 1,       .invariants = cases[i].invariants,
                                .rundb = store};
        if (run_once(&o, &results[i], &e)) fail_msg("%s", e.text);
        if (results[i].verdict != cases[i].verdict) fail_msg("%s: %s", text, results[i].why);
        free(text);
    }
    return rundb_list(store, &runs, &runs_count, &e);
}

static int remove_store(void **state) {
    for (size_t i = 0; i < CASES; i++) run_result_free(&results[i]);
    run_infos_free(runs, runs_count);
    rundb_close(store);
    return folder_remove(folder);
}

struct loaded {
    struct history *h;
    struct facts f;
    char path[256];
};

static struct loaded load(const char *run) {
    struct loaded l = {history_new()};
    struct error e;
    snprintf(l.path, sizeof l.path, "%s/%s/" FACTS_FILE, folder, run);
    if (rundb_load(store, run, l.h, &e) || facts_load(l.path, l.h, &l.f, &e)) fail_msg("%s", e.text);
    return l;
}

static void unload(struct loaded *l) {
    facts_free(&l->f);
    history_free(l->h);
}

static struct run_result judge(const struct loaded *l) {
    struct check_list c = judge_facts(&(struct judge){&l->f});
    struct run_result out = {.checks = checks_results(&c), .checks_count = c.count};
    for (size_t i = 0; i < c.count; i++) out.verdict = verdict_merge(out.verdict, out.checks[i].verdict);
    free(c.items);
    return out;
}

static void assert_same_checks(const struct run_result *a, const struct run_result *b) {
    assert_int_equal(a->checks_count, b->checks_count);
    for (size_t i = 0; i < a->checks_count; i++) {
        json_t *x = fields_to_json(check_result_fields, &a->checks[i], nullptr);
        json_t *y = fields_to_json(check_result_fields, &b->checks[i], nullptr);
        if (!json_equal(x, y)) fail_msg("%s\n%s", json_dumps(x, 0), json_dumps(y, 0));
        json_decref(x);
        json_decref(y);
    }
}

static void stored_facts_and_rows_give_the_results_of_the_run(void **state) {
    for (size_t i = 0; i < CASES; i++) {
        struct loaded l = load(results[i].run_id);
        struct run_result again = judge(&l), stored = {};
        struct check_row *rows;
        assert_same_checks(&results[i], &again);
        assert_int_equal(rundb_checks(store, results[i].run_id, &rows, &stored.checks_count, nullptr), 0);
        stored.checks = run_checks_of_rows(rows, stored.checks_count);
        assert_same_checks(&results[i], &stored);
        check_rows_free(rows, stored.checks_count);
        run_result_free(&stored);
        run_result_free(&again);
        unload(&l);
    }
}

static void the_runs_of_the_sample_keep_their_verdicts(void **state) {
    assert_true(runs_count > CASES);
    for (size_t i = CASES; i < runs_count; i++) {
        struct loaded l = load(runs[i].run);
        struct run_result again = judge(&l);
        assert_string_equal(verdict_name(again.verdict), runs[i].verdict);
        run_result_free(&again);
        unload(&l);
    }
}

typedef void item_change(struct loaded *l, const struct field *f, char *item, size_t index, uint32_t parameter);

static void change_items(struct loaded *l, const struct field *fields, void *object, item_change *change,
                         uint32_t parameter) {
    for (const struct field *f = fields; f->name; f++) {
        size_t count;
        char *item = field_items(f, object, l->h, &count);
        for (size_t i = 0; i < count; i++, item += f->size) {
            if (f->kind == AS_OBJECT) change_items(l, f->fields, item, change, parameter);
            change(l, f, item, i, parameter);
        }
    }
}

/* Each check of each stored run that was invalid must stay so after each variant of the change. */
static void assert_stays_invalid(void (*change)(struct loaded *l, uint32_t variant), uint32_t variants) {
    for (size_t i = 0; i < runs_count * variants; i++) {
        const struct run_info *run = &runs[i / variants];
        if (strcmp(run->verdict, "invalid") != 0) continue;
        struct loaded l = load(run->run);
        struct run_result before = judge(&l);
        change(&l, (uint32_t)(i % variants));
        struct run_result after = judge(&l);
        assert_int_equal(before.verdict, VERDICT_INVALID);
        for (const struct check_result *b = before.checks; b < before.checks + before.checks_count; b++) {
            bool kept = b->verdict != VERDICT_INVALID;
            for (const struct check_result *a = after.checks; a < after.checks + after.checks_count; a++)
                kept |= a->verdict == VERDICT_INVALID && strcmp(a->name, b->name) == 0;
            if (!kept) fail_msg("%s: variant %zu hides %s: %s", run->target, i % variants, b->name, b->detail);
        }
        run_result_free(&before);
        run_result_free(&after);
        unload(&l);
    }
}

static const char *const wordings[] = {"x", "cas mismatch", TARGET_FILE_ERROR "x.lua",
                                       "empty: timeout; I/O error; clock"};

static void reword_item(struct loaded *l, const struct field *f, char *item, size_t index, uint32_t variant) {
    if (!is_word_of("error text line message violation", f->name)) return;
    if (f->kind == AS_TEXT && *item) snprintf(item, f->size, "%s", wordings[variant]);
    if (f->kind == AS_STRING && *(char **)item) *(const char **)item = wordings[variant];
    if (f->kind == AS_INTERNED && *(uint32_t *)item != NO_STRING)
        *(uint32_t *)item = history_intern(l->h, wordings[variant]);
}

static void reword(struct loaded *l, uint32_t variant) {
    for (uint32_t op = 0; op < l->h->count; op++)
        if (l->h->error[op] != NO_STRING) l->h->error[op] = history_intern(l->h, wordings[variant]);
    change_items(l, facts_fields, &l->f, reword_item, variant);
}

static void reworded_errors_hide_no_violation(void **state) {
    assert_stays_invalid(reword, sizeof wordings / sizeof *wordings);
}

/* The following functions exchange n1 and another node. */
static void swap_node(uint8_t *node, uint32_t other) {
    if (*node == 0 || *node == other) *node ^= (uint8_t)other;
}

static void swap_bytes(void *a, void *b, size_t size) {
    for (char *x = a, *y = b; size > 0; size--) {
        char kept = *x;
        *x++ = *y;
        *y++ = kept;
    }
}

static void swap_in_item(struct loaded *l, const struct field *f, char *item, size_t index, uint32_t other) {
    uint8_t *low = (uint8_t *)item;
    if (f->kind == AS_NODE) swap_node(low, other);
    if (f->kind == AS_NODES && (*low ^ *low >> other) & 1) *low ^= (uint8_t)(1 | 1 << other);
    if (f->by_node && index == other) swap_bytes(item, item - other * f->size, f->size);
}

static void swap_nodes(struct loaded *l, uint32_t variant) {
    struct history *h = l->h;
    uint32_t other = variant + 1;
    assert_true(other < l->f.nodes);
    for (uint32_t op = 0; op < h->count; op++) swap_node(&h->node[op], other);
    for (uint32_t i = 0; i < h->tries_count; i++) swap_node(&h->tries[i].node, other);
    for (uint32_t i = 0; i < h->samples_count; i++) {
        swap_node(&h->samples[i].node, other);
        if (h->samples[i].kind != SAMPLE_APPLIED) continue;
        uint64_t applied[NODES_MAX];
        uint32_t nodes = history_sample_applied(h, &h->samples[i], applied, NODES_MAX);
        swap_bytes(&applied[0], &applied[other], sizeof *applied);
        history_add_applied(h, h->samples[i].time_ns, applied, nodes);
        h->samples[i] = h->samples[--h->samples_count];
    }
    change_items(l, facts_fields, &l->f, swap_in_item, other);
}

static void renumbered_nodes_hide_no_violation(void **state) {
    assert_stays_invalid(swap_nodes, 2);
}

static void *with_item(struct loaded *l, const void *items, size_t count, size_t at, const void *item, size_t size) {
    char *out = arena_alloc(&l->f.arena, (count + 1) * size);
    memcpy(out, items, count * size);
    memmove(out + (at + 1) * size, out + at * size, (count - at) * size);
    memcpy(out + at * size, item, size);
    return out;
}

static void shift_fault(struct loaded *l, const struct field *f, char *item, size_t index, uint32_t at) {
    if (f->kind == AS_FAULT && *(uint32_t *)item >= at && *(uint32_t *)item != UINT32_MAX) ++*(uint32_t *)item;
}

/* Skews the clock of a node by 10 ms, or delays its messages by as much. */
static void add_slight_fault(struct loaded *l, uint8_t node, bool of_clock, uint64_t start_ns, uint64_t end_ns) {
    struct history *h = l->h;
    struct facts *f = &l->f;
    uint32_t at = 0;
    while (at < h->faults_count && h->faults[at].start_ns <= start_ns) at++;
    change_items(l, facts_fields, f, shift_fault, at);

    struct fault_scope scope = {.nodes = (uint32_t)of_clock << node, .severity = SEVERITY_SLIGHT};
    struct delivery skew = {start_ns, end_ns, 10 * NS_PER_MS, at, node, DELIVERY_WRONG_CLOCK};
    if (of_clock) {
        f->exits.deliveries = with_item(l, f->exits.deliveries, f->exits.deliveries_count++, 0, &skew, sizeof skew);
    } else {
        scope.links[node] = first_nodes(f->nodes) & ~(1u << node);
        scope.lingers_ns = 10 * NS_PER_MS;
    }
    f->scopes = with_item(l, f->scopes, h->faults_count, at, &scope, sizeof scope);
    f->nemeses.skipped = with_item(l, f->nemeses.skipped, f->nemeses.skipped_count++, at, &(bool){false}, sizeof(bool));

    uint32_t added = history_fault_start(h, start_ns, "slight", "", FAULT_COLOUR_DEFAULT);
    history_fault_end(h, added, end_ns, 1, 1);
    for (; added > at; added--) swap_bytes(&h->faults[added], &h->faults[added - 1], sizeof *h->faults);
}

static void add_slight_faults(struct loaded *l, uint32_t variant) {
    uint64_t parts = variant < 6 ? 1 : 40, length_ns = l->f.end_ns / parts;
    for (uint64_t i = 0; i < parts; i += 2)
        add_slight_fault(l, (uint8_t)(variant % 3), variant % 2, i * length_ns, (i + 1) * length_ns);
}

static void slight_faults_hide_no_violation(void **state) {
    skip_if_brief();
    assert_stays_invalid(add_slight_faults, 12);
}

/* Returns the verdict of a check, after it has made sure that the list begins with this outside cause, if any. */
static enum verdict verdict_of(const struct loaded *l, const char *check, const char *cause) {
    struct run_result r = judge(l);
    enum verdict verdict = VERDICT_VALID;
    if (cause) assert_string_equal(r.checks[0].name, cause);
    for (size_t i = 0; i < r.checks_count; i++)
        if (strcmp(r.checks[i].name, check) == 0) verdict = r.checks[i].verdict;
    run_result_free(&r);
    return verdict;
}

static struct loaded load_failure_of(const char *check) {
    size_t i = 0;
    while (i < CASES &&
           (results[i].verdict != VERDICT_INVALID || strcmp(run_deciding_check(&results[i])->name, check) != 0))
        i++;
    assert_true(i < CASES);
    return load(results[i].run_id);
}

static void a_long_delay_excuses_only_a_recovery_that_it_reaches(void **state) {
    struct loaded l = load_failure_of("recovers");
    l.f.recovery.limit_ns = 2 * NS_PER_S;
    add_slight_fault(&l, 2, false, 0, NS_PER_S);
    l.f.scopes[0].lingers_ns = l.f.recovery.healed_ns - NS_PER_S;
    assert_int_equal(verdict_of(&l, "recovers", nullptr), VERDICT_INVALID);
    l.f.scopes[0].lingers_ns += 100 * NS_PER_S;
    assert_int_equal(verdict_of(&l, "recovers", "settings"), VERDICT_UNKNOWN);
    unload(&l);
}

static void an_interrupt_excuses_totals_but_no_outage(void **state) {
    static const char *const checks[] = {"latency", "new_leader", "available", "majority_serves"};
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        struct loaded l = load_failure_of(checks[i]);
        l.f.setup.interrupted_ns = l.f.end_ns;
        assert_int_equal(verdict_of(&l, checks[i], "complete"), i ? VERDICT_INVALID : VERDICT_UNKNOWN);
        unload(&l);
    }
}

static void failed_requests_excuse_no_earlier_outage_and_no_invariant(void **state) {
    for (int full = 0; full < 2; full++) {
        uint8_t kind = full ? ERROR_LIST_FULL : ERROR_TARGET_FILE;
        const char *cause = full ? "limit" : "target";
        struct loaded l = load_failure_of("available"), broken = load_failure_of("invariants");
        l.h->error_kind[l.h->count - 1] = kind;
        assert_int_equal(verdict_of(&l, "available", cause), VERDICT_INVALID);
        l.h->error_kind[0] = broken.h->error_kind[0] = kind;
        assert_int_equal(verdict_of(&l, "available", cause), VERDICT_UNKNOWN);
        assert_int_equal(verdict_of(&broken, "invariants", cause), VERDICT_INVALID);
        unload(&l);
        unload(&broken);
    }
}

static void assert_refused(const struct loaded *l, const char *why) {
    struct facts f;
    struct error e;
    assert_int_equal(facts_load(l->path, l->h, &f, &e), -1);
    if (!strstr(e.text, why)) fail_msg("%s", e.text);
}

static void a_damaged_file_is_refused(void **state) {
    struct loaded l = load(results[0].run_id);
    struct buffer file = {};
    assert_int_equal(file_read(l.path, SIZE_MAX, &file), 0);
    assert_true(file.size < 4000 + 16 * l.f.service.requests_count);
    string_append(l.path, sizeof l.path, ".copy");
    for (size_t back = 1; back < file.size - 20; back = back * 3 / 2 + 1) {
        assert_int_equal(file_write(l.path, bytes_of(file.data, file.size - back)), 0);
        assert_refused(&l, "is damaged");
        file.data[file.size - back] ^= 0xff;
        assert_int_equal(file_write(l.path, bytes_of(file.data, file.size)), 0);
        assert_refused(&l, "is damaged");
        file.data[file.size - back] ^= 0xff;
    }

    assert_int_equal(file_write(l.path, bytes_str("{\"format\":999}")), 0);
    assert_refused(&l, "has format 999");
    l.f.service.requests[0].first_node = NODES_MAX;
    assert_int_equal(facts_store(&l.f, l.path, nullptr), 0);
    assert_refused(&l, "\"requests\" has an impossible value");
    l.h->count--;
    assert_refused(&l, "another history");
    buffer_free(&file);
    unload(&l);
}

/* Marks the bytes that a table covers. A gap that alignment does not explain is a field without a row. */
static void assert_complete(const char *name, const struct field *fields, size_t from, size_t size) {
    uint8_t *covered = xcalloc(size + 1, 1); /* by the greatest possible alignment of the field */
    covered[size] = 8;
    for (const struct field *f = fields; f->name; f++) {
        size_t item = f->shape > SHAPE_ARRAY ? sizeof(void *) : f->size;
        memset(covered + f->offset, item < 8 ? (int)item : 8, f->shape == SHAPE_ARRAY ? f->count * item : item);
        memset(covered + f->count_offset, (int)f->count_size, f->count_size);
        if (f->kind == AS_OBJECT) assert_complete(f->name, f->fields, 0, f->size);
    }
    if (fields == check_result_fields) { /* the stored caveats and notes.json have the texts of the notes */
        memset(covered + offsetof(struct check_result, picture), 8, sizeof(uintptr_t));
        memset(covered + offsetof(struct check_result, notes), 8, sizeof(struct notes));
        memset(covered + offsetof(struct check_result, place), 1, CAUSE_BYTES); /* only built-in checks have one */
    }
    if (strcmp(name, "checks") == 0 && size == sizeof(struct scenario_check)) /* stored facts must name no program */
        memset(covered + offsetof(struct scenario_check, program), 8, sizeof(struct check_program));
    for (size_t at = from, gap = 0; at <= size; at++) {
        if (covered[at] && gap >= covered[at]) fail_msg("the table of %s lacks a field before byte %zu", name, at);
        gap = covered[at] ? 0 : gap + 1;
    }
    free(covered);
}

static void the_tables_have_no_gaps(void **state) {
    assert_complete("facts", facts_fields, offsetof(struct facts, scopes), offsetof(struct facts, arena));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stored_facts_and_rows_give_the_results_of_the_run),
        cmocka_unit_test(the_runs_of_the_sample_keep_their_verdicts),
        cmocka_unit_test(reworded_errors_hide_no_violation),
        cmocka_unit_test(renumbered_nodes_hide_no_violation),
        cmocka_unit_test(slight_faults_hide_no_violation),
        cmocka_unit_test(a_long_delay_excuses_only_a_recovery_that_it_reaches),
        cmocka_unit_test(an_interrupt_excuses_totals_but_no_outage),
        cmocka_unit_test(failed_requests_excuse_no_earlier_outage_and_no_invariant),
        cmocka_unit_test(a_damaged_file_is_refused),
        cmocka_unit_test(the_tables_have_no_gaps),
    };
    return cmocka_run_group_tests(tests, make_store, remove_store);
}
