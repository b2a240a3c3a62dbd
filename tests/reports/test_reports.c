/* Reports: the page of a run (complete, well-formed, harmless, bounded), its plots with gnuplot present, missing,
 * failing and hanging, JUnit XML, and the plot for a terminal. */
/* Tier: check */
#include <poll.h>

#include "base/file.h"
#include "tests/reports/fixture.h"
#include "tests/support.h"

static bool have_gnuplot(void) {
    return system("gnuplot --version >/dev/null 2>&1") == 0;
}

static bool is_void(const char *name, size_t size) {
    static const char *const voids[] = {"meta", "input", "br", "link", "img", "hr"};
    for (size_t i = 0; i < sizeof voids / sizeof *voids; i++)
        if (strlen(voids[i]) == size && memcmp(voids[i], name, size) == 0) return true;
    return false;
}

/* The end of a tag that starts at `at`, past quoted attributes; NULL when there is none. */
static const char *tag_end(const char *at) {
    for (char quote = 0; *at; at++) {
        if (quote ? *at == quote : (*at == '"' || *at == '\''))
            quote = quote ? 0 : *at;
        else if (!quote && *at == '<')
            return nullptr;
        else if (!quote && *at == '>')
            return at;
    }
    return nullptr;
}

/* Every tag is closed in order, no stray < or >, every & begins an entity. Good for HTML without optional end tags, and
 * for XML. */
static void assert_balanced(const char *text, bool html) {
    struct bytes open[64];
    size_t depth = 0;
    for (const char *at = text; *at; at++) {
        struct bytes inside = depth ? open[depth - 1] : bytes_of("", 0);
        bool raw = html && (bytes_equal(inside, bytes_of("script", 6)) || bytes_equal(inside, bytes_of("style", 5)));
        if (raw && !(at = strstr(at, "</"))) break;
        if (*at == '&' && at[1 + strspn(at + 1, "#abcdefghijklmnopqrstuvwxyz0123456789")] != ';')
            fail_msg("stray &: %.60s", at);
        if (*at == '>') fail_msg("stray >: %.60s", at - 20);
        if (*at != '<') continue;
        if (at[1] == '!' || at[1] == '?') {
            at = strchr(at, '>');
            continue;
        }
        const char *name = at + 1 + (at[1] == '/'), *end = tag_end(at + 1);
        size_t size = 0; /* not strcspn, for which the sanitizer reads the whole page each time */
        while (name[size] > ' ' && name[size] != '/' && name[size] != '>') size++;
        if (!end || size == 0) fail_msg("stray <: %.60s", at);
        if (at[1] == '/') {
            if (depth == 0 || !bytes_equal(inside, bytes_of(name, size)))
                fail_msg("closes what is not open: %.60s", at);
            depth--;
        } else if (end[-1] != '/' && !(html && is_void(name, size))) {
            assert_true(depth < 64);
            open[depth++] = bytes_of(name, size);
        }
        at = end;
    }
    if (depth) fail_msg("never closed: %.40s", (const char *)open[depth - 1].data);
}

static void assert_clean_utf8(const char *text) {
    for (const unsigned char *p = (const unsigned char *)text; *p;) {
        size_t size = *p < 0x80 ? 1 : *p < 0xE0 ? 2 : *p < 0xF0 ? 3 : 4;
        if (*p < 0x20 && *p != '\n' && *p != '\t') fail_msg("a control character: %.40s", (const char *)p);
        if ((*p >= 0x7F && *p < 0xC2) || *p > 0xF4) fail_msg("not UTF-8: %.40s", (const char *)p);
        for (size_t i = 1; i < size; i++) assert_int_equal(p[i] & 0xC0, 0x80);
        p += size;
    }
}

static void the_page_of_a_failing_run_says_what_happened(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 3000);
    report(f);
    assert_balanced(f->page, true);
    assert_clean_utf8(f->page);
    static const char *const said[] = {"<h1>",
                                       "Expected: each operation sees what was acknowledged before it",
                                       "class=\"lead\">key k1: no order explains it",
                                       "harrow replay split-20261123-a1b2",
                                       "8675309",
                                       "raft/forgets-its-vote",
                                       "Cuts the cluster in halves.",
                                       "abcdef0123456789",
                                       "1,234,567",
                                       "first this\nthen that",
                                       "key k1: no order explains it",
                                       "one fault was idle",
                                       "partition halves",
                                       "kill leader",
                                       "4,711 of 9,000",
                                       "failed: no reason given (",
                                       "with an unknown outcome: timed out (",
                                       "n1 n2 | n3 n4 n5",
                                       "<dd>partition halves: n1 n2 | n3 n4 n5; kill leader: n3<",
                                       "term 42",
                                       "stepping down from term 42",
                                       "eu: n1 n3, 6 clients",
                                       "rate",
                                       "200"};
    for (size_t i = 0; i < sizeof said / sizeof *said; i++)
        if (!has(f->page, said[i])) fail_msg("the page does not say: %s", said[i]);
    struct buffer text = {};
    for (uint32_t i = 0; i < 6; i++) {
        text.size = 0;
        op_print_briefly(f->h, f->ops[i], &text);
        buffer_append(&text, "", 1);
        char *mark = xformat("data-op=\"%u\"", f->ops[i]), *bar = xformat("\"op\":%u,", f->ops[i]);
        assert_int_equal(times(strstr(f->page, "operations as a table"), mark), 1);
        assert_true(strstr(f->page, mark) < strstr(f->page, "operations as a table")); /* and among the events */
        assert_int_equal(times(f->page, bar), 1);
        assert_true(strstr(f->page, bar) < strstr(f->page, mark)); /* the picture comes first */
        free(bar);
        if (!has(f->page, (char *)text.data)) fail_msg("the page does not show: %s", (char *)text.data);
        free(mark);
    }
    buffer_free(&text);
    assert_true(strstr(f->page, "harrow replay") < strstr(f->page, "first this"));
}

static void a_valid_run_is_green_and_names_no_failure(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    f->run.verdict = "valid";
    f->run.detail = "";
    f->in.checks_count = 1;
    report(f);
    assert_true(has(f->page, "<header class=\"valid\">"));
    assert_true(has(f->page, "Every check passed"));
    assert_false(has(f->page, "Expected: "));
    assert_true(has(f->page, "\"marks\":[]"));
}

static void operations_far_apart_are_marked_one_by_one(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    report(f);
    assert_int_equal(timeline_count(f, "marks"), 1);
    for (uint32_t i = 0; i < 6; i++) f->ops[i] = i * 199;
    report(f);
    assert_int_equal(timeline_count(f, "marks"), 6);
}

static void an_unknown_run_never_looks_valid(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    f->run.verdict = "unknown";
    f->run.detail = "faults: one fault was idle";
    f->checks[1].verdict = VERDICT_UNKNOWN;
    report(f);
    assert_true(has(f->page, "<header class=\"unknown\">"));
    assert_true(has(f->page, "What is undecided"));
    assert_false(has(f->page, "<header class=\"valid\">"));
    f->run.verdict = nullptr; /* a run that was cut off */
    report(f);
    assert_true(has(f->page, "<header class=\"unknown\">"));
}

static void the_page_shows_the_members_and_no_removed_node_as_down(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    report(f);
    assert_false(has(f->page, "data-panel=\"members\""));
    assert_true(has(timeline_bars(f, "nodes"), "n3 25 59"));
    history_add_members(f->h, 26 * NS_PER_S, &(struct members){.voters = 0x07, .learners = 0x40});
    history_add_members(f->h, 30 * NS_PER_S, &(struct members){.voters = 0x43, .outgoing = 0x07});
    history_add_members(f->h, 31 * NS_PER_S, &(struct members){.voters = 0x43});
    const char *change = "{\"what\":\"<b>\",\"start\":40,\"time\":42,\"outcome\":\"given up\",\"reason\":\"<i>\"}";
    history_sample(f->h, (struct sample){.time_ns = 42 * NS_PER_S,
                                         .kind = SAMPLE_CHANGE,
                                         .node = NODE_NONE,
                                         .text = history_intern(f->h, change)});
    report(f);
    assert_true(has(timeline_bars(f, "members"), "n7 26 30 learner\n"));
    assert_true(has(timeline_bars(f, "members"), "n3 30 31 outgoing\n"));
    assert_true(has(timeline_bars(f, "nodes"), "n3 25 31 down\n"));
    assert_true(has(f->page, "1 change: 1 given up"));
    assert_true(has(timeline_bars(f, "members"), "changes 40 42 <b>: given up\n"));
    assert_true(has(f->page, "\\u003cb>: given up"));
    assert_true(has(f->page, "<td>&lt;i&gt;</td>"));
    assert_false(has(timeline_bars(f, "nodes"), "n6") || has(timeline_bars(f, "members"), "n6"));
}

static void the_page_loads_nothing(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 3000);
    report(f);
    static const char *const loads[] = {"http://", "https://", "src=", "@import", "<link", "<iframe", "fetch("};
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++)
        if (has(f->page, loads[i])) fail_msg("the page may load something: %s", loads[i]);
    assert_int_equal(times(f->page, "url("), times(f->page, "url(#"));
    assert_true(has(f->page, "default-src &#39;none&#39;"));
}

static void hostile_text_stays_text(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    struct history *h = f->h;
    uint64_t now = 61 * NS_PER_S;
    uint32_t bad = history_intern(h, HOSTILE);
    struct value value = {.kind = VALUE_STRING, .string = bad};
    uint32_t op = history_invoke(h, now, now, 3, 1, history_function(h, HOSTILE), bad, value);
    history_complete(h, op, now + NS_PER_MS, OP_OK, value, bad);
    op = history_invoke(h, now, now, 4, 1, OP_WRITE, history_intern_bytes(h, bytes_of("a\0<b", 4)), value);
    history_complete(h, op, now + NS_PER_MS, OP_INFO, VALUE_OF_NIL, bad);
    uint32_t fault = history_fault_start(h, now, HOSTILE, HOSTILE, "red\"><script>alert(1)</script>");
    history_fault_end(h, fault, now + NS_PER_S, 0, 0);
    history_sample(h, (struct sample){.time_ns = now, .kind = SAMPLE_LOG, .node = 200, .text = bad});
    f->ops[0] = op - 1;
    f->ops[1] = op;
    f->ops[2] = UINT32_MAX; /* names no operation */
    f->checks[1] = (struct check_result){.name = HOSTILE,
                                         .verdict = VERDICT_INVALID,
                                         .detail = HOSTILE,
                                         .explanation = HOSTILE,
                                         .ops = f->ops,
                                         .ops_count = 3};
    f->run = (struct run_info){.run = HOSTILE,
                               .scenario = HOSTILE,
                               .scenario_path = HOSTILE,
                               .scenario_text = "doc = \"" HOSTILE,
                               .target = HOSTILE,
                               .world = HOSTILE,
                               .mutant = HOSTILE,
                               .options_json = "{\"<b>\": \"<script>alert(1)</script>\", \"l\": [1, \"<i>\"]}",
                               .verdict = HOSTILE,
                               .detail = HOSTILE,
                               .started_at = HOSTILE};
    f->in.doc = f->in.replay_command = HOSTILE;
    report(f);
    assert_balanced(f->page, true);
    assert_clean_utf8(f->page);
    assert_false(has(f->page, "<script>alert"));
    assert_int_equal(times(f->page, "</script>"), 3); /* the picture, the timeline and the program */
    assert_int_equal(timeline_count(f, "ops"), 1002);
    assert_false(has(f->page, "\xe2\x80\xae"));
    assert_true(has(f->page, "&lt;script&gt;alert(1)&lt;/script&gt;&quot;&#39;&amp;`touch owned`"));
    assert_true(has(f->page, "<header class=\"unknown\">"));
    static const char *const scripts[] = {"latency.gp", "throughput.gp", "quantiles.gp"};
    for (size_t i = 0; i < 3; i++) {
        char *script = folder_text(f, scripts[i]);
        assert_non_null(script);
        assert_false(has(script, "touch owned`"));
        assert_false(has(script, "alert(1)"));
        assert_clean_utf8(script);
        free(script);
    }
}

static void a_run_without_anything_still_gets_a_page(void **state) {
    struct fixture *f = *state;
    f->in = (struct report_input){.run = &f->run, .history = f->h, .folder = f->folder};
    report(f);
    assert_balanced(f->page, true);
    assert_true(has(f->page, "No check was run"));
    assert_true(has(f->page, "nothing to plot"));
    uint32_t op = history_invoke(f->h, 0, 0, 0, 0, OP_READ, NO_STRING, VALUE_OF_NIL); /* and one that never came back */
    f->checks[0] = (struct check_result){.verdict = VERDICT_UNKNOWN, .ops = &op, .ops_count = 1};
    f->in.checks = f->checks;
    f->in.checks_count = 1;
    report(f);
    assert_balanced(f->page, true);
    assert_true(has(f->page, "data-op=\"0\""));
}

static void a_big_run_gives_a_small_page_that_says_what_it_leaves_out(void **state) {
    skip_if_brief();
    struct fixture *f = *state;
    ordinary_run(f, 200000);
    uint32_t *ops = xcalloc(100000, sizeof *ops);
    for (uint32_t i = 0; i < 100000; i++) ops[i] = i;
    f->checks[1].ops = ops;
    f->checks[1].ops_count = 100000;
    for (uint32_t i = 0; i < 3000; i++) {
        char name[32];
        snprintf(name, sizeof name, "fault %u", i % 100);
        uint32_t fault = history_fault_start(f->h, i * (NS_PER_S / 60), name, "x", i % 2 ? "#111111" : "#222222");
        history_fault_end(f->h, fault, (i + 1) * (NS_PER_S / 60), 1, 1);
    }
    for (uint32_t i = 0; i < 100000; i++)
        history_sample(f->h, (struct sample){.time_ns = 30 * NS_PER_S + i * NS_PER_US,
                                             .kind = i % 2 ? SAMPLE_LOG : SAMPLE_ROLE,
                                             .node = (uint8_t)(i % 256),
                                             .role = (uint8_t)(i / 2 % 3),
                                             .term = i,
                                             .text = i % 2 ? 0 : NO_STRING});
    report(f);
    free(ops);
    assert_true(strlen(f->page) < PAGE_BYTES_MAX);
    assert_balanced(f->page, true);
    assert_true(has(f->page, "and 99,700 more operations"));
    assert_true(has(f->page, "The first 60 of 100,000 operations are drawn."));
    assert_true(has(f->page, "and 62 more kinds"));
    assert_true(has(f->page, "more nodes"));
    assert_true(has(f->page, "This page has 110,500 of 200,000 operations")); /* with 500 offending ones */
}

/* The bars of the lane chart keep the order of starts and ends, which is all a violation is about. */
static void lanes_keep_the_order_of_starts_and_ends(void **state) {
    struct fixture *f = *state;
    struct prng p;
    prng_seed(&p, 5, 5);
    uint64_t now = NS_PER_S;
    uint32_t ops[40];
    double x[80];
    uint64_t ns[80];
    for (uint32_t i = 0; i < 40; i++) {
        now += prng_below(&p, 3) * prng_exponential(&p, i % 7 ? NS_PER_MS : 20 * NS_PER_S);
        ops[i] = history_invoke(f->h, now, now, i, 0, OP_WRITE, NO_STRING, VALUE_OF_INT(i));
        history_complete(f->h, ops[i], now + prng_below(&p, 3) * NS_PER_MS, OP_OK, VALUE_OF_NIL, NO_STRING);
    }
    struct check_result r = {.name = "register", .verdict = VERDICT_INVALID, .ops = ops, .ops_count = 40};
    snprintf(f->path, sizeof f->path, "%s/check.html", f->folder);
    assert_int_equal(report_counterexample(f->path, "history", f->h, &r, &f->error), 0);
    f->page = file_text(f->path);
    assert_balanced(f->page, true);
    json_t *picture = page_data(f, "<canvas"), *lanes = json_object_get(picture, "lanes");
    assert_int_equal(json_array_size(lanes), 40);
    for (uint32_t i = 0; i < 40; i++) {
        const json_t *bar = json_array_get(json_object_get(json_array_get(lanes, i), "bars"), 0);
        x[2 * i] = json_number_at(bar, "start");
        x[2 * i + 1] = json_number_at(bar, "stop");
        ns[2 * i] = f->h->invoke_ns[json_integer_at(bar, "op")];
        ns[2 * i + 1] = f->h->complete_ns[json_integer_at(bar, "op")];
    }
    for (size_t a = 0; a < 80; a++)
        for (size_t b = 0; b < 80; b++)
            if (ns[a] < ns[b]) assert_true(x[a] < x[b]);
    json_decref(picture);
}

static void an_outage_is_shown_with_its_time_and_the_latest_fault(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    f->checks[1] = (struct check_result){.name = "available",
                                         .verdict = VERDICT_INVALID,
                                         .detail = "the cluster served no write from 1 s to 2 s; limit 3 s"};
    result_period(&f->checks[1], 30 * NS_PER_S, 34500 * NS_PER_MS);
    report(f);
    assert_true(has(f->page, "<dd>30.000 s to 34.500 s</dd>"));
    assert_true(has(f->page, "faults at that time</dt><dd>none<"));
    assert_true(has(f->page, "latest fault</dt><dd>partition halves"));
    assert_true(has(f->page, "\"name\":\"violation\"") && has(f->page, "Time is to scale."));
}

static void check_page(struct fixture *f, const char *model) {
    struct check_result r;
    checker_check(checker_find(model), f->h, nullptr, &r);
    assert_int_equal(r.verdict, VERDICT_INVALID);
    snprintf(f->path, sizeof f->path, "%s/check.html", f->folder);
    assert_int_equal(report_counterexample(f->path, "history", f->h, &r, &f->error), 0);
    free(f->page);
    f->page = file_text(f->path);
    check_result_free(&r);
}

/* Each operation has a client of its own, and begins after the one before has ended. */
static void next_op(struct fixture *f, uint16_t function, const char *json) {
    struct value v;
    uint64_t now = (f->h->count + 1) * NS_PER_S;
    assert_int_equal(history_value_parse(f->h, bytes_str(json), &v, &f->error), 0);
    uint32_t op = history_invoke(f->h, now, now, f->h->count, 0, function, history_intern(f->h, "k"),
                                 function == OP_READ ? VALUE_OF_NIL : v);
    history_complete(f->h, op, now + NS_PER_MS, OP_OK, function == OP_READ ? v : VALUE_OF_NIL, NO_STRING);
}

static void assert_bar(struct fixture *f, size_t lane, const char *colour, const char *text) {
    json_t *picture = page_data(f, "<canvas"), *lanes = json_object_get(picture, "lanes");
    const json_t *bar = json_array_get(json_object_get(json_array_get(lanes, lane), "bars"), 0);
    assert_string_equal(json_text_at(bar, "text"), text);
    assert_string_equal(json_text_at(bar, "colour"), colour);
    json_decref(picture);
}

static void the_picture_shows_the_lost_append_that_the_sentence_names(void **state) {
    struct fixture *f = *state;
    for (int i = 1; i <= 12; i++) next_op(f, OP_APPEND, text_printf("%d", i));
    next_op(f, OP_READ, "[4,5,6,7,8,9,10,11,12]");
    check_page(f, "append");
    assert_true(has(f->page, "append 1 by client 0 was acknowledged, but is missing from a read by client 12"));
    assert_bar(f, 0, "ok", "append k 1 — missing later");
    assert_bar(f, 1, "bad", "read k → [4,5,6,7,8,9,10,11,12] — lacks 1");
    assert_true(has(f->page, "Not drawn: 9 operations that only added what was read."));
}

static void the_picture_names_the_element_that_a_set_lost(void **state) {
    struct fixture *f = *state;
    next_op(f, OP_ADD, "1");
    next_op(f, OP_ADD, "11");
    next_op(f, OP_READ, "[11]");
    check_page(f, "set");
    assert_bar(f, 0, "ok", "add k 1 — missing later");
    assert_bar(f, 2, "bad", "read k → [11] — lacks 1");
}

static void a_failure_of_transactions_names_the_key_the_clients_and_the_values(void **state) {
    struct fixture *f = *state;
    for (int i = 1; i <= 3; i++) next_op(f, OP_APPEND, text_printf("%d", i));
    next_op(f, OP_READ, "[1,2]");
    next_op(f, OP_READ, "[1,3,2]");
    check_page(f, "list-append");
    assert_true(
        has(f->page, "Key k: T1 read 2 as element 2 of the list, but T2 read 3 there (T1: client 3, T2: client 4)"));
    assert_true(has(f->page, "In technical terms: incompatible-order"));
}

static void every_model_has_a_promise_in_words(void **state) {
    struct fixture *f = *state;
    size_t count;
    const struct checker *all = checkers_all(&count);
    snprintf(f->path, sizeof f->path, "%s/check.html", f->folder);
    for (size_t i = 0; i < count; i++) {
        const struct check_result r = {.name = (char *)all[i].name};
        assert_int_equal(report_counterexample(f->path, "history", f->h, &r, &f->error), 0);
        free(f->page);
        f->page = file_text(f->path);
        if (has(f->page, "The promise holds: the check")) fail_msg("%s has none", r.name);
    }
}

static void notes_are_shown_and_a_damaged_explanation_costs_only_its_section(void **state) {
    static const char *const damaged[] = {"[1]", "{\"visible\":\"x\",\"certain\":[]}", "{\"steps\":[1,{\"node\":1}]}",
                                          "{\"contrast\":{},\"findings\":[{},2],\"curve\":[{}],\"lines\":[3]}"};
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    assert_int_equal(file_write(text_printf("%s/notes.json", f->folder), bytes_str("[\"no <client> stayed\"]")), 0);
    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++) {
        assert_int_equal(file_write(text_printf("%s/" EXPLANATION_FILE, f->folder), bytes_str(damaged[i])), 0);
        report(f);
        assert_true(has(f->page, "no &lt;client&gt; stayed") && has(f->page, "Expected: "));
    }
}

static void gnuplot_draws_all_three_plots(void **state) {
    struct fixture *f = *state;
    if (!have_gnuplot()) skip_because("gnuplot is not installed");
    ordinary_run(f, 3000);
    report(f);
    assert_string_equal(f->warning.text, "");
    assert_false(has(f->page, "plots are missing"));
    static const char *const files[] = {"latency.gp",     "latency.dat",   "latency.svg",  "throughput.gp",
                                        "throughput.svg", "quantiles.dat", "quantiles.svg"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char *text = folder_text(f, files[i]);
        assert_non_null(text);
        free(text);
        assert_true(has(f->page, files[i]));
    }
}

/* An outage leaves bins without latencies; written as empty lines they shifted every later block of the data. */
static void an_outage_does_not_shift_the_blocks_of_the_data(void **state) {
    struct fixture *f = *state;
    if (!have_gnuplot()) skip_because("gnuplot is not installed");
    ordinary_run(f, 1000);
    for (uint32_t i = 0; i < 3; i++) {
        uint64_t now = (70 + 50 * (uint64_t)i) * NS_PER_S;
        uint32_t op = history_invoke(f->h, now, now, 1, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
        history_complete(f->h, op, now + NS_PER_MS, i == 1 ? OP_INFO : OP_OK, VALUE_OF_NIL, NO_STRING);
    }
    report(f);
    assert_string_equal(f->warning.text, "");
    char *data = folder_text(f, "latency.dat");
    assert_true(has(data, " NaN NaN\n"));
    assert_int_equal(times(data, "\n\n\n"), 4); /* ok, quantiles, fail, info */
    free(data);
}

static char *fake_gnuplot(struct fixture *f, const char *script) {
    char *folder = xformat("%s/bin", f->folder), *path = xformat("%s/gnuplot", folder);
    mkdir(folder, 0755);
    if (script) {
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fprintf(file, "#!/bin/sh\n%s\n", script);
        fclose(file);
        chmod(path, 0755);
    }
    setenv("PATH", folder, 1);
    free(path);
    return folder;
}

static void a_missing_gnuplot_costs_the_plots_only(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    char *stale = xformat("%s/throughput.svg", f->folder);
    struct buffer old = {};
    buffer_printf(&old, "<svg><g id=\"gnuplot_canvas\">OLD PLOT</g></svg>");
    assert_int_equal(file_replace(stale, &old, nullptr), 0);
    char *folder = fake_gnuplot(f, nullptr);
    report(f);
    assert_true(has(f->warning.text, "gnuplot is not installed"));
    assert_int_equal(access(stale, F_OK), -1);
    assert_true(has(f->page, "plots are missing: gnuplot is not installed"));
    assert_false(has(f->page, "OLD PLOT"));
    assert_true(has(f->page, "partition halves"));
    assert_balanced(f->page, true);
    buffer_free(&old);
    free(stale);
    free(folder);
}

static void a_failing_gnuplot_is_quoted(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    char *folder = fake_gnuplot(f, "echo '\"x.gp\" line 3: no such <thing>' >&2; exit 1");
    report(f);
    assert_true(has(f->warning.text, "line 3: no such <thing>"));
    assert_true(has(f->page, "line 3: no such &lt;thing&gt;"));
    free(folder);
    folder = fake_gnuplot(f, "exit 0"); /* says it went well, and left nothing */
    report(f);
    assert_true(has(f->warning.text, "no usable"));
    free(folder);
    folder = fake_gnuplot(f, ": >throughput.svg; : >latency.svg; exit 1"); /* stops at the second plot */
    report(f);
    assert_true(has(f->warning.text, "latency.gp"));
    free(folder);
}

static void a_hanging_gnuplot_is_killed_with_its_children(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    char *folder = fake_gnuplot(f, "echo called >>calls; /bin/sleep 300 & wait"), byte;
    f->in.plot_timeout_ms = 500;
    int alive[2]; /* whoever lives holds the other end */
    assert_int_equal(pipe(alive), 0);
    report(f);
    close(alive[1]);
    assert_true(has(f->warning.text, "was killed"));
    struct pollfd end = {.fd = alive[0], .events = POLLIN};
    assert_int_equal(poll(&end, 1, 60000), 1);
    assert_int_equal(read(alive[0], &byte, 1), 0);
    close(alive[0]);
    char *calls = folder_text(f, "calls");             /* none when it was killed before it began */
    if (calls) assert_string_equal(calls, "called\n"); /* one timeout, not one for each plot */
    free(calls);
    free(folder);
}

static void a_folder_that_cannot_be_written_is_an_error_that_names_it(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    char *absent = xformat("%s/absent", f->folder);
    f->in.folder = absent;
    assert_int_equal(report_html(&f->in, f->path, sizeof f->path, &f->warning, &f->error), -1);
    assert_true(has(f->error.text, absent));
    assert_true(has(f->error.text, "No such file"));
    free(absent);
    char small[8];
    f->in.folder = f->folder;
    assert_int_equal(report_html(&f->in, small, sizeof small, nullptr, &f->error), -1);
    assert_true(has(f->error.text, "too long"));
}

static void a_page_that_cannot_be_put_in_place_leaves_nothing_behind(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 100);
    char *folder = fake_gnuplot(f, nullptr), *taken = xformat("%s/report.html", f->folder);
    assert_int_equal(mkdir(taken, 0755), 0);
    assert_int_equal(report_html(&f->in, f->path, sizeof f->path, &f->warning, &f->error), -1);
    assert_true(has(f->error.text, taken));
    char *beside = xformat("%s.%ld.tmp", taken, (long)getpid());
    assert_int_equal(access(beside, F_OK), -1);
    free(beside);
    free(taken);
    free(folder);
}

static void junit_counts_failures_and_errors_and_is_well_formed(void **state) {
    struct fixture *f = *state;
    json_t *split = test_case_json("split.lua", "split", 1.5, CASE_FAILED, "stale read\nof k1\nharrow replay split-1");
    json_t *hostile = test_case_json(HOSTILE, HOSTILE "\xef\xbf\xbf", 0, CASE_FAILED, HOSTILE "]]>");
    json_array_append_new(json_object_get(split, "reports"), json_string("split-1/report.html"));
    json_array_append_new(json_object_get(hostile, "reports"), json_string_nocheck(HOSTILE));
    json_t *cases = json_pack("[ooooo]", test_case_json("calm.lua", "calm", 0.25, CASE_PASSED, nullptr), split,
                              test_case_json("slow.lua", "slow", 2, CASE_ERROR, "budget spent"), hostile,
                              test_case_json("", "", 0, CASE_ERROR, nullptr));
    char *path = xformat("%s/junit.xml", f->folder);
    assert_int_equal(report_junit(path, cases, nullptr, &f->error), 0);
    f->page = file_text(path);
    assert_balanced(f->page, false);
    assert_clean_utf8(f->page);
    assert_true(has(f->page, "<testsuite name=\"harrow\" tests=\"5\" failures=\"2\" errors=\"2\" time=\"3.750\""));
    assert_int_equal(times(f->page, "<testcase "), 5);
    assert_int_equal(times(f->page, "<failure "), 2);
    assert_int_equal(times(f->page, "<error "), 2);
    assert_true(has(f->page, "message=\"stale read\">stale read\nof k1\nharrow replay split-1</failure>"));
    assert_false(has(f->page, "<script"));
    assert_false(has(f->page, "]]>"));
    assert_false(has(f->page, "\xef\xbf\xbf"));
    if (system("command -v xmllint >/dev/null") == 0) {
        char *command = xformat("xmllint --noout '%s'", path);
        assert_int_equal(system(command), 0);
        free(command);
    }
    char *nowhere = xformat("%s/absent/junit.xml", f->folder);
    assert_int_equal(report_junit(nowhere, cases, nullptr, &f->error), -1);
    assert_true(has(f->error.text, nowhere));
    json_decref(cases);
    free(nowhere);
    free(path);
}

static char *terminal(const struct history *h) {
    struct buffer out = {};
    report_terminal_plot(h, 0, &out);
    buffer_append(&out, "", 1);
    char *text = (char *)out.data;
    size_t lines = 0, columns = 0;
    for (const char *at = text; *at; at++) {
        columns = *at == '\n' ? 0 : columns + ((*at & 0xC0) != 0x80);
        lines += *at == '\n';
        assert_true(columns <= 78);
    }
    assert_true(lines <= 14);
    assert_clean_utf8(text);
    return text;
}

static void the_terminal_plot_is_small_and_marks_the_faults(void **state) {
    struct fixture *f = *state;
    char *text = terminal(f->h);
    assert_true(has(text, "nothing to plot"));
    free(text);
    ordinary_run(f, 3000);
    text = terminal(f->h);
    assert_true(has(text, "A partition halves"));
    assert_true(has(text, "B kill leader"));
    assert_true(has(text, "AAA"));
    assert_true(has(text, "*"));
    assert_true(has(text, "\u2588"));
    free(text);
    for (uint32_t i = 0; i < 60; i++) {
        char *name = xformat("%u" HOSTILE, i);
        history_fault_end(f->h, history_fault_start(f->h, i * NS_PER_S, name, nullptr, nullptr), (i + 1) * NS_PER_S, 0,
                          0);
        free(name);
    }
    free(terminal(f->h));
    history_clear(f->h); /* one operation, at once, at time zero */
    uint32_t op = history_invoke(f->h, 0, 0, 0, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
    history_complete(f->h, op, 0, OP_OK, VALUE_OF_NIL, NO_STRING);
    free(terminal(f->h));
}

static void bins_count_every_completed_operation_once(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 3000);
    history_invoke(f->h, 60 * NS_PER_S, 60 * NS_PER_S, 99, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
    struct series s;
    uint64_t end_ns = history_end_ns(f->h), counts[4] = {}, binned[4] = {};
    series_make(&s, f->h, (struct span){0, end_ns}, nice_step(end_ns, 240));
    assert_true(s.bins_count <= 240);
    for (uint32_t i = 0; i < f->h->count; i++) counts[f->h->status[i]]++;
    for (uint32_t i = 0; i < s.bins_count; i++) {
        binned[OP_OK] += s.bins[i].ok;
        binned[OP_FAIL] += s.bins[i].fail;
        binned[OP_INFO] += s.bins[i].info;
    }
    assert_int_equal(counts[OP_PENDING], 1);
    assert_int_equal(s.points_count, f->h->count - 1);
    for (size_t i = OP_OK; i <= OP_INFO; i++) assert_int_equal(binned[i], counts[i]);
    series_free(&s);
}

static void thinning_keeps_the_extremes_of_every_bin(void **state) {
    enum { BINS = 50, EACH = 1000 };
    struct point *points = xcalloc(BINS * EACH, sizeof *points);
    for (uint32_t i = 0; i < BINS * EACH; i++)
        points[i] = (struct point){.bin = i / EACH, .latency_ns = (i / EACH) * 10000 + i % EACH};
    size_t kept = points_thin(points, BINS * EACH, 1000);
    assert_true(kept <= 1000 && kept > 900);
    for (size_t i = 0; i < kept; i++) {
        bool first = i == 0 || points[i - 1].bin != points[i].bin;
        bool last = i == kept - 1 || points[i + 1].bin != points[i].bin;
        if (first) assert_int_equal(points[i].latency_ns, points[i].bin * 10000);
        if (last) assert_int_equal(points[i].latency_ns, points[i].bin * 10000 + EACH - 1);
        if (!first) assert_true(points[i - 1].latency_ns < points[i].latency_ns);
    }
    assert_int_equal(points_thin(points, kept, kept), kept);
    free(points);
}

static void steps_are_one_two_or_five_times_a_power_of_ten(void **state) {
    assert_int_equal(nice_step(60 * NS_PER_S, 10), 10 * NS_PER_S);
    assert_int_equal(nice_step(100, 10), 10);
    assert_int_equal(nice_step(101, 10), 20);
    assert_int_equal(nice_step(1, 10), 1);
    assert_int_equal(nice_step(0, 10), 1);
    assert_true(nice_step(UINT64_MAX, 1) == UINT64_MAX);
    for (uint64_t span = 1; span < UINT64_MAX / 3; span = span * 3 + 1) {
        assert_true(nice_step(span, 7) >= span / 7);
        assert_true(nice_step(span, 7) / 3 < span / 7 + 1);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        with_fixture(the_page_of_a_failing_run_says_what_happened),
        with_fixture(a_valid_run_is_green_and_names_no_failure),
        with_fixture(operations_far_apart_are_marked_one_by_one),
        with_fixture(an_unknown_run_never_looks_valid),
        with_fixture(the_page_shows_the_members_and_no_removed_node_as_down),
        with_fixture(the_page_loads_nothing),
        with_fixture(hostile_text_stays_text),
        with_fixture(a_run_without_anything_still_gets_a_page),
        with_fixture(a_big_run_gives_a_small_page_that_says_what_it_leaves_out),
        with_fixture(lanes_keep_the_order_of_starts_and_ends),
        with_fixture(an_outage_is_shown_with_its_time_and_the_latest_fault),
        with_fixture(the_picture_shows_the_lost_append_that_the_sentence_names),
        with_fixture(the_picture_names_the_element_that_a_set_lost),
        with_fixture(a_failure_of_transactions_names_the_key_the_clients_and_the_values),
        with_fixture(every_model_has_a_promise_in_words),
        with_fixture(notes_are_shown_and_a_damaged_explanation_costs_only_its_section),
        with_fixture(gnuplot_draws_all_three_plots),
        with_fixture(an_outage_does_not_shift_the_blocks_of_the_data),
        with_fixture(a_missing_gnuplot_costs_the_plots_only),
        with_fixture(a_failing_gnuplot_is_quoted),
        with_fixture(a_hanging_gnuplot_is_killed_with_its_children),
        with_fixture(a_folder_that_cannot_be_written_is_an_error_that_names_it),
        with_fixture(a_page_that_cannot_be_put_in_place_leaves_nothing_behind),
        with_fixture(junit_counts_failures_and_errors_and_is_well_formed),
        with_fixture(the_terminal_plot_is_small_and_marks_the_faults),
        with_fixture(bins_count_every_completed_operation_once),
        cmocka_unit_test(thinning_keeps_the_extremes_of_every_bin),
        cmocka_unit_test(steps_are_one_two_or_five_times_a_power_of_ten),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
