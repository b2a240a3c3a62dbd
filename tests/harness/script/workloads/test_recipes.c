/* Recipes, as docs/reference/workloads.md describes them. The answers of steps are tested on the bundled store in the
 * simulator. Refused and unanswered transactions are tested in the fake world. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/harness/run/run_bench.h"
#include "tests/harness/script/script_support.h"
#include "tests/support.h"

static struct runner *r;

/* Runs the text of a scenario; the history stays with the runner. */
static int run_text(const char *text, struct error *e) {
    struct run_options o = {.scenario_name = "x.lua",
                            .scenario_text = bytes_str(text),
                            .target = target_of("raft"),
                            .world = WORLD_SIM,
                            .mutant = ""};
    struct run_result result;
    int status = runner_run(r, &o, &result, e);
    if (status == 0) run_result_free(&result);
    return status;
}

static void must_run(const char *text) {
    struct error e;
    if (run_text(text, &e)) fail_msg("%s\nfor: %s", e.text, text);
}

/* Runs a scenario with two clients, one of which executes the operation "go" this many times. */
static void run_recipe(const char *recipe, unsigned times) {
    char *text =
        xformat("return { time = 60, workload = generator { clients = 2, recipes = { go = function(store, op)\n"
                "%s\nend }, gen.limit(%u, gen.repeated { f = 'go', key = 'k', client = 1 }) } }",
                recipe, times);
    must_run(text);
    free(text);
}

/* Describes the outcome of an operation, such as "ok 5" or "fail not held". */
static const char *outcome_of(uint32_t op) {
    static char text[400];
    const struct history *h = r->history;
    struct buffer value = {};
    assert_true(op < h->count);
    history_value_print(h, h->result[op], &value);
    bool failed = h->status[op] == OP_FAIL || h->status[op] == OP_INFO;
    snprintf(text, sizeof text, "%s %.*s", history_status_names[h->status[op]],
             failed ? (int)strlen(history_text(h, h->error[op])) : (int)value.size,
             failed ? history_text(h, h->error[op]) : (const char *)value.data);
    buffer_free(&value);
    return text;
}

static void expect_outcome(const char *recipe, const char *end) {
    run_recipe(recipe, 1);
    if (strcmp(outcome_of(0), end) != 0)
        fail_msg("expected: %s\n     got: %s\n     for: %s", end, outcome_of(0), recipe);
}

static void steps_answer_as_documented(void **state) {
    static const char *const cases[][2] = {
        {"store:txn { { 'write', 'a', 5 } } return store:txn { { 'read', 'a' } }[1]", "ok 5"},
        {"return store:txn { { 'add', 'a', 5 }, { 'add', 'a', 2 }, { 'read', 'a' } }[3]", "ok 7"},
        {"return store:txn { { 'append', 'a', 5 }, { 'append', 'a', 2 }, { 'read', 'a' } }[3]", "ok [5,2]"},
        {"return store:txn { { 'write', 'a', 5 }, { 'delete', 'a' }, { 'read', 'a' } }[3]", "ok null"},
        {"return store:txn { { 'cas', 'a', { nil, 5 } }, { 'read', 'a' } }[2]", "ok 5"},
        {"return store:txn { { 'cas', 'a', { 4, 5 } } } == nil and 1 or 0", "ok 1"},
        {"return store:txn { { 'write', 'a', 5 }, { 'cas', 'a', { 5, 6 } }, { 'read', 'a' } }[3]", "ok 6"},
        {"return store:txn { { 'compare', 'a', { 0, 'version =' } }, { 'revision' } }[2]", "ok 0"},
        {"return store:txn { { 'revision' }, { 'write', 'a', 5 } }[1]", "ok 1"},
        {"return store:txn { { 'write', 'a', 'x' }, { 'compare', 'a', 'x' }, { 'revision' } }[3]", "ok 1"},
        {"return store:txn { { 'compare', 'a', { 0, 'version >' } }, { 'else' }, { 'write', 'a', 1 } }[2]", "ok 1"},
        {"return store:txn { { 'compare', 'a', { 0, 'version =' } }, { 'else' }, { 'write', 'a', 1 } }[2]", "ok null"},
        {"store:txn { { 'write', 'a/2', 5 } } store:txn { { 'write', 'a/1', 6 } } store:txn { { 'write', 'b', 7 } }\n"
         "return store:txn { { 'range', 'a/' } }[1]",
         "ok [[\"a/1\",6,2,2,1],[\"a/2\",5,1,1,1]]"},
        {"store:txn { { 'revision' } } store:txn { { 'write', 'a', 5 } } store:txn { { 'delete', 'a' } }\n"
         "return store:txn { { 'changes', '', 1 } }[1]",
         "ok [2,[[1,\"a\",5],[2,\"a\",null]]]"},
        {"store:txn { { 'revision' } } store:txn { { 'write', 'a', 5 } } store:txn { { 'compact', '', 1 } }\n"
         "return store:txn { { 'changes', '', 1 } }[1]",
         "ok [\"compacted\",1]"},
        {"return store:txn { { 'grant', 'l', 5000 } }[1]", "ok 5000"},
        {"store:txn { { 'grant', 'l', 5000 } } store:txn { { 'grant', 'l', 5000 } }", "info the lease exists already"},
        {"store:txn { { 'grant', 'l', 5000 } } return store:txn { { 'keepalive', 'l' } }[1]", "ok 5000"},
        {"return store:txn { { 'keepalive', 'l' } }[1]", "ok 0"},
        {"return store:txn { { 'revoke', 'l' } }[1]", "ok 0"},
        {"store:txn { { 'grant', 'l', 5000 } } store:txn { { 'write', 'a', 5 }, { 'attach', 'a', 'l' } }\n"
         "store:txn { { 'revoke', 'l' } } return store:txn { { 'read', 'a' } }[1]",
         "ok null"},
    };
    r = runner_new();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) expect_outcome(cases[i][0], cases[i][1]);
    runner_free(r);
}

static void a_comparison_that_does_not_hold_leaves_everything_as_it_was(void **state) {
    r = runner_new();
    expect_outcome("store:txn { { 'write', 'a', 5 } }\n"
                   "local answers = store:txn { { 'write', 'a', 6 }, { 'compare', 'a', 5 } }\n"
                   "return { answers == nil and 1 or 0, store:txn { { 'read', 'a' } }[1] }",
                   "ok [1,5]");
    runner_free(r);
}

/* How the target answers the transactions of the test: a letter for each. The last one answers all that follow. */
static const char *answers;

static struct fake_answer from_letters(struct fake *f, const struct history *h, uint32_t op) {
    char letter = answers[f->submits < strlen(answers) ? f->submits : strlen(answers) - 1];
    struct fake_answer a = {letter == '+' ? OP_OK : letter == '?' ? OP_INFO : OP_FAIL, 10 * NS_PER_MS};
    if (letter != '+') a.error = "no quorum";
    if (letter == '=') a.error_kind = ERROR_MISMATCH; /* with the same text: only the kind may decide */
    return a;
}

static void set_letters(struct fake *f) {
    f->answer = from_letters;
}

static void a_refused_or_unanswered_transaction_decides_the_outcome(void **state) {
    static const struct {
        const char *answers, *recipe, *end;
    } cases[] = {
        {"++", "store:txn { { 'write', 'a', 1 } } store:txn { { 'write', 'b', 1 } } return 3", "ok 3"},
        {"?", "store:txn { { 'read', 'a' } } return 3", "info no quorum"},
        {"-", "store:txn { { 'write', 'a', 1 } } return 3", "fail no quorum"},
        {"+-", "store:txn { { 'read', 'a' } } store:txn { { 'write', 'a', 1 } } return 3", "fail no quorum"},
        {"+-", "store:txn { { 'past', 'a', 1 } } store:txn { { 'write', 'a', 1 } } return 3", "fail no quorum"},
        {"+-", "store:txn { { 'write', 'a', 1 } } store:txn { { 'read', 'a' } } return 3", "info no quorum"},
        {"+?", "store:txn { { 'write', 'a', 1 } } store:txn { { 'read', 'a' } } return 3", "info no quorum"},
        {"=-", "store:txn { { 'write', 'a', 1 } } store:txn { { 'read', 'a' } } return 3", "fail no quorum"},
        {"=", "return store:txn { { 'write', 'a', 1 } } and 1 or 2", "ok 2"},
        {"+", "store:txn { { 'read', 'a' } } store:fail('not held')", "fail not held"},
        {"+", "return pcall(store.txn, store, { { 'write', 'a', 1 } }) and 1 or 2", "ok 1"},
    };
    fake_set_up_with(set_letters);
    r = runner_new_with_maker(&fakes);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        answers = cases[i].answers;
        expect_outcome(cases[i].recipe, cases[i].end);
    }
    runner_free(r);
    fake_set_up_with(nullptr);
}

static void the_history_has_the_operation_from_its_invocation_to_its_end(void **state) {
    r = runner_new_with_maker(&fakes);
    run_recipe("local began = store.now\n"
               "store:txn { { 'write', 'a', 1 } } store:sleep(2) store:txn { { 'write', 'b', 1 } }\n"
               "return math.floor(1000 * (store.now - began) + 0.5)",
               3);
    const struct history *h = r->history;
    assert_int_equal(h->count, 3);
    assert_int_equal(fake_of(r->world)->submits, 6);
    for (uint32_t op = 0; op < 3; op++) {
        assert_string_equal(history_function_name(h, h->f[op]), "go");
        assert_string_equal(outcome_of(op), "ok 2020");
        assert_int_equal(h->complete_ns[op] - h->invoke_ns[op], 2020 * NS_PER_MS);
        if (op) assert_true(h->invoke_ns[op] >= h->complete_ns[op - 1]);
    }
    runner_free(r);
}

static void an_operation_continues_after_the_main_phase(void **state) {
    r = runner_new_with_maker(&fakes);
    const char *text =
        "return { time = 1, workload = generator {\n"
        "  recipes = { go = function(store) store:sleep(1.5) return store:txn { { 'read', 'a' } } end },\n"
        "  gen.once { f = 'go' } } }";
    must_run(text);
    assert_int_equal(r->history->status[0], OP_OK);
    assert_int_equal(r->history->complete_ns[0], 1510 * NS_PER_MS);
    runner_free(r);
}

/* An operation with an unknown outcome ends the process; the client's next one remembers nothing. */
static void memory_lasts_as_long_as_the_process(void **state) {
    static const char *const ends[] = {"ok [0,1]", "ok [0,2]", "info no quorum", "ok [2,1]", "ok [2,2]"};
    answers = "++?+";
    fake_set_up_with(set_letters);
    r = runner_new_with_maker(&fakes);
    run_recipe("store.memory.n = (store.memory.n or 0) + 1 store:txn { { 'write', 'a', 1 } }\n"
               "return { store.process, store.memory.n }",
               5);
    for (uint32_t op = 0; op < 5; op++) assert_string_equal(outcome_of(op), ends[op]);
    assert_int_equal(r->history->process[3], 2);
    runner_free(r);
    fake_set_up_with(nullptr);
}

/* A plain read would return nil, which a check of leases cannot use. */
static void a_final_read_is_repeated_with_its_recipe(void **state) {
    r = runner_new();
    must_run("local tries = 0\n"
             "local function read(store, op)\n"
             "  tries = tries + 1\n"
             "  store:txn { { 'read', op.key } }\n"
             "  if tries < 3 then store:fail('not yet') end\n"
             "  return op.key .. tries\n"
             "end\n"
             "return { time = 1, checks = {}, workload = generator { recipes = { read = read },\n"
             "  final = gen.once { f = 'read', key = 'k' }, gen.once { f = 'write', key = 'j', value = 1 } } }");
    assert_int_equal(r->history->count, 8); /* the last four ask the other nodes */
    assert_true(!r->history->extra[3] && r->history->extra[4]);
    assert_string_equal(outcome_of(2), "fail not yet");
    assert_string_equal(outcome_of(3), "ok \"k3\"");
    runner_free(r);
}

static void memory_is_there_in_the_final_phase(void **state) {
    r = runner_new_with_maker(&fakes);
    const char *text =
        "local function go(store) store.memory.n = (store.memory.n or 0) + 1 return store.memory.n end\n"
        "return { workload = generator { clients = 1, recipes = { go = go }, final = gen.once { f = 'go' },\n"
        "  gen.limit(3, gen.repeated { f = 'go' }) } }";
    must_run(text);
    assert_int_equal(r->history->count, 4);
    assert_string_equal(outcome_of(3), "ok 4");
    runner_free(r);
}

static void a_generator_learns_what_the_recipe_returned(void **state) {
    r = runner_new_with_maker(&fakes);
    const char *text = "return { workload = generator { clients = 1, checks = { 'register' },\n"
                       "  recipes = { go = function(store, op) return op.value + 1 end },\n"
                       "  gen.react(function(event)\n"
                       "    if not event then return { f = 'go', value = 1 } end\n"
                       "    if event.value < 4 then return { f = 'go', value = event.value } end\n"
                       "  end) } }";
    must_run(text);
    assert_int_equal(r->history->count, 3);
    assert_string_equal(outcome_of(2), "ok 4");
    runner_free(r);
}

/* The recipe begins in line 3. */
static void expect_mistake(const char *recipe, const char *message) {
    struct error e = {""};
    char *text = xformat("return { workload = generator {\n recipes = { go = function(store, op)\n%s\nend },\n"
                         "  gen.once { f = 'go' } } }",
                         recipe);
    assert_int_equal(run_text(text, &e), 254);
    expect_message(e.text, message, recipe);
    free(text);
}

static void a_mistake_in_a_recipe_ends_the_run_and_names_its_line(void **state) {
    static const char *const cases[][2] = {
        {"return nothing.x", "x.lua:3: undeclared global 'nothing'..."},
        {"return store:txn { { 'read', 'a' } }[7].x", "x.lua:3: attempt to index a nil value (field 'integer index')"},
        {"store:txm {}", "x.lua:3: attempt to call a nil value (method 'txm')"},
        {"store.txn { { 'read', 'a' } }",
         "x.lua:3: store:txn expects a list of steps, as in store:txn { { \"read\", \"x\" } }, not a nil"},
        {"store:txn { { 'read', 'a' } } error('oops')", "x.lua:3: oops"},
        {"store:sleep(-1)", "x.lua:3: store:sleep: -1 seconds are out of range"},
        {"sleep(1)", "x.lua:3: sleep can only be called while a nemesis runs"},
        {"store:txn { { 'read', 'a' } } while true do end",
         "x.lua:3: executed more than 50000000 instructions without a pause; is this an endless loop?"},
        {"coroutine.yield()", "x.lua: coroutine.yield cannot pause a recipe; use store:sleep(seconds)"},
        {"return print", "x.lua: a recipe: a function cannot be a value..."},
    };
    r = runner_new_with_maker(&fakes);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) expect_mistake(cases[i][0], cases[i][1]);
    runner_free(r);
}

static void a_step_that_the_store_cannot_carry_out_is_a_mistake_in_the_scenario(void **state) {
    static const char *const cases[][2] = {
        {"{ 'grnat', 'l', 5000 }", "1, 'grnat': the store has no such step; did you mean 'grant'?"},
        {"{ 'read', 'a' }, { 'lock', 'a' }", "2, 'lock': the store has no such step"},
        {"'read'", "1: a step is a list { f, key, value }"},
        {"{ 'read' }", "1, 'read': it needs a key"},
        {"{ 'grant', 'l' }", "1, 'grant': it needs a number of milliseconds above 0"},
        {"{ 'compare', 'a', { 0, 'versoin =' } }",
         "1, 'compare': it needs a value, or a list of a value and a comparison such as \"version =\""},
        {"{ 'compare', 'a', { 1, 'value <' } }", "1, 'compare': values have no order; compare them with = or !="},
        {"{ 'compare', 'a', { 1, 'value >' } }", "1, 'compare': values have no order; compare them with = or !="},
        {"{ 'compare', 'a', { 'x', 'version >' } }", "1, 'compare': it needs a whole number to compare with"},
        {"{ 'revision' }, { 'revoke', 'l' }", "2, 'revoke': it must be the only step of its transaction"},
        {"{ 'write', 'a' }", "1, 'write': needs a value"},
    };
    r = runner_new();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char *recipe = xformat("store:txn { %s }", cases[i][0]);
        char *message = xformat("x.lua:3: store:txn: wrong step %s", cases[i][1]);
        expect_mistake(recipe, message);
        free(recipe);
        free(message);
    }
    expect_outcome("local answers, reason = store:try { { 'lock', 'a' } } return reason",
                   "ok \"wrong step 1, 'lock': the store has no such step\"");
    runner_free(r);
}

static void recipes_that_never_wait_end_the_run(void **state) {
    skip_if_brief();
    struct error e = {""};
    r = runner_new();
    const char *text = "return { workload = generator { recipes = { go = function(store) store:fail('no') end },\n"
                       "  gen.repeated { f = 'go' } } }";
    assert_int_equal(run_text(text, &e), 254);
    assert_string_equal(e.text, "x.lua: time does not advance after 0.000 s, because an endless loop never waits; "
                                "let it sleep");
    runner_free(r);
}

static void a_generator_with_wrong_recipes_or_checks_is_refused(void **state) {
    static const char *const cases[][2] = {
        {"recipes = 3", "recipes must be a table, as in recipes = { acquire = acquire }, not a number"},
        {"recipes = { function() end }",
         "a recipe needs the name of its operation, as in recipes = { acquire = acquire }"},
        {"recipes = { go = 3 }", "the recipe of 'go' must be a function(store, op), not a number"},
        {"checks = 'leases'", "checks must be a list of names, as in checks = { \"leases\" }"},
        {"checks = {}", "checks must be a list of names, as in checks = { \"leases\" }"},
        {"checks = { linearizable() }", "checks: expected the name of a check, such as \"leases\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char *text = xformat("\nreturn { workload = generator { %s, { f = 'go' } } }", cases[i][0]);
        char *message = xformat("test.lua:2: generator: %s", cases[i][1]);
        expect_error(text, message);
        free(text);
        free(message);
    }
    expect_error("\nreturn { workload = generator { checks = { 'leses' }, { f = 'go' } } }",
                 "test.lua:2: check: there is no check 'leses'; did you mean 'leases'?");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steps_answer_as_documented),
        cmocka_unit_test(a_comparison_that_does_not_hold_leaves_everything_as_it_was),
        cmocka_unit_test(a_refused_or_unanswered_transaction_decides_the_outcome),
        cmocka_unit_test(the_history_has_the_operation_from_its_invocation_to_its_end),
        cmocka_unit_test(an_operation_continues_after_the_main_phase),
        cmocka_unit_test(memory_lasts_as_long_as_the_process),
        cmocka_unit_test(a_final_read_is_repeated_with_its_recipe),
        cmocka_unit_test(memory_is_there_in_the_final_phase),
        cmocka_unit_test(a_generator_learns_what_the_recipe_returned),
        cmocka_unit_test(a_mistake_in_a_recipe_ends_the_run_and_names_its_line),
        cmocka_unit_test(a_step_that_the_store_cannot_carry_out_is_a_mistake_in_the_scenario),
        cmocka_unit_test(recipes_that_never_wait_end_the_run),
        cmocka_unit_test(a_generator_with_wrong_recipes_or_checks_is_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
