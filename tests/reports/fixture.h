/* A made-up run and its page, for the tests of reports. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/json.h"
#include "history/member_samples.h"
#include "reports/run/run.h"
#include "tests/support.h"

#define HOSTILE "<script>alert(1)</script>\"'&`touch owned`\x01\x1b[2J\xff\xe2\x80\xae"
#define PAGE_BYTES_MAX 10000000u

struct fixture {
    char folder[256], path[512];
    char *environment_path; /* as it was */
    struct history *h;
    struct run_info run;
    struct check_result checks[3];
    struct report_input in;
    uint32_t ops[6];
    struct error warning, error;
    char *page;
};

static inline int setup(void **state) {
    struct fixture *f = xcalloc(1, sizeof *f);
    snprintf(f->folder, sizeof f->folder, "%s/harrow-reports-XXXXXX", text_or(getenv("TMPDIR"), "/tmp"));
    assert_non_null(mkdtemp(f->folder));
    f->environment_path = xstrdup(text_or(getenv("PATH"), ""));
    f->h = history_new();
    *state = f;
    return 0;
}

static inline int teardown(void **state) {
    struct fixture *f = *state;
    setenv("PATH", f->environment_path, 1);
    folder_remove(f->folder);
    history_free(f->h);
    free(f->environment_path);
    free(f->page);
    free(f);
    return 0;
}

static inline char *file_text(const char *path) {
    FILE *file = fopen(path, "r");
    if (!file) return nullptr;
    struct buffer text = {};
    char block[65536];
    for (size_t n; (n = fread(block, 1, sizeof block, file)) > 0;) buffer_append(&text, block, n);
    fclose(file);
    buffer_append(&text, "", 1);
    return (char *)text.data;
}

static inline char *folder_text(const struct fixture *f, const char *name) {
    char *path = xformat("%s/%s", f->folder, name), *text = file_text(path);
    free(path);
    return text;
}

static inline bool has(const char *text, const char *part) {
    return strstr(text, part) != nullptr;
}

static inline size_t times(const char *text, const char *part) {
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, part)); at += strlen(part)) count++;
    return count;
}

/* Ten clients, reads and writes in turn, ok apart from a stretch of timeouts; two faults, three leaders, two log
 * lines. */
static inline void ordinary_run(struct fixture *f, uint32_t count) {
    struct history *h = f->h;
    uint32_t keys[3] = {history_intern(h, "k1"), history_intern(h, "k2"), history_intern(h, "k3")};
    uint32_t late = history_intern(h, "timed out");
    uint64_t gap = 60 * NS_PER_S / count;
    struct prng p;
    prng_seed(&p, 1, 1);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t now = i * gap, took = NS_PER_MS + prng_exponential(&p, 3 * NS_PER_MS);
        bool faulty = now > 20 * NS_PER_S && now < 30 * NS_PER_S;
        uint16_t function = i % 2 ? OP_READ : OP_WRITE;
        struct value argument = i % 2 ? VALUE_OF_NIL : VALUE_OF_INT(i);
        uint32_t op = history_invoke(h, now, now, i % 10, (uint8_t)(i % 5), function, keys[i % 3], argument);
        if (faulty && i % 4 == 0)
            history_complete(h, op, now + NS_PER_S, OP_INFO, VALUE_OF_NIL, late);
        else if (faulty && i % 4 == 2)
            history_complete(h, op, now + took, OP_FAIL, VALUE_OF_NIL, NO_STRING);
        else
            history_complete(h, op, now + took, OP_OK, i % 2 ? VALUE_OF_INT(i - 1) : VALUE_OF_NIL, NO_STRING);
    }
    uint32_t cut = history_fault_start(h, 20 * NS_PER_S, "partition halves", "n1 n2 | n3 n4 n5", "#cc3344");
    uint32_t kill_fault = history_fault_start(h, 25 * NS_PER_S, "kill leader", "n3", "#cc9900");
    history_fault_end(h, cut, 30 * NS_PER_S, 4711, 9000);
    history_fault_end(h, kill_fault, 28 * NS_PER_S, 1, 1);
    for (uint8_t node = 0; node < 3; node++)
        history_sample(h, (struct sample){.time_ns = (1 + 10 * (uint64_t)node) * NS_PER_S,
                                          .kind = SAMPLE_ROLE,
                                          .node = node,
                                          .role = ROLE_LEADER,
                                          .term = 40 + node,
                                          .text = NO_STRING});
    history_sample(h,
                   (struct sample){.time_ns = 25 * NS_PER_S, .kind = SAMPLE_NODE_DOWN, .node = 2, .text = NO_STRING});
    for (uint64_t s = 24; s < 26; s++)
        history_sample(h, (struct sample){.time_ns = s * NS_PER_S,
                                          .kind = SAMPLE_LOG,
                                          .node = 2,
                                          .text = history_intern(h, "stepping down from term 42")});
    f->run = (struct run_info){
        .run = "split-20261123-a1b2",
        .scenario = "split",
        .scenario_path = "scenarios/split.lua",
        .scenario_text = "-- x\nreturn {\n  nodes = 5,\n}\n",
        .target = "raft",
        .world = "sim",
        .mutant = "raft/forgets-its-vote",
        .seed = 8675309,
        .options_json = "{\"exact_roles\":true,\"exact_terms\":true,"
                        "\"rate\":200,\"bold\":true,\"regions\":[{\"name\":\"eu\",\"nodes\":[1,3],\"clients\":6}]}",
        .verdict = "invalid",
        .detail = "a read went back in time",
        .started_at = "2026-11-23T06:30:01Z",
        .wall_seconds = 0.5,
        .virtual_seconds = 61,
        .events = 1234567,
        .trace_hash = 0xabcdef0123456789,
    };
    f->checks[0] = (struct check_result){.name = "load", .verdict = VERDICT_VALID, .detail = "enough was done"};
    f->checks[1] = (struct check_result){.name = "linearizable",
                                         .verdict = VERDICT_INVALID,
                                         .detail = "key k1: no order explains it",
                                         .explanation = "first this\nthen that",
                                         .ops = f->ops};
    f->checks[2] = (struct check_result){.name = "faults", .verdict = VERDICT_UNKNOWN, .detail = "one fault was idle"};
    for (uint32_t i = 0; i < 6 && count > 600; i++) f->ops[f->checks[1].ops_count++] = count * 2 / 5 + 3 * i;
    f->in = (struct report_input){.run = &f->run,
                                  .history = h,
                                  .checks = f->checks,
                                  .checks_count = 3,
                                  .nodes = 5,
                                  .doc = "Cuts the cluster in halves.",
                                  .replay_command = "harrow replay split-20261123-a1b2",
                                  .folder = f->folder};
}

static inline void report(struct fixture *f) {
    int result = report_html(&f->in, f->path, sizeof f->path, &f->warning, &f->error);
    if (result != 0) fail_msg("report_html: %s", f->error.text);
    free(f->page);
    f->page = file_text(f->path);
    assert_non_null(f->page);
}

/* Returns the JSON in the first script element after `mark`. */
static inline json_t *page_data(const struct fixture *f, const char *mark) {
    assert_true(has(f->page, mark));
    json_t *data = json_loads(strchr(strstr(f->page, mark), '{'), JSON_DISABLE_EOF_CHECK, nullptr);
    assert_non_null(data);
    return data;
}

/* The length of an array in the data of the timeline. */
static inline size_t timeline_count(const struct fixture *f, const char *name) {
    json_t *data = page_data(f, "id=\"timeline-data\"");
    assert_true(json_is_array(json_object_get(data, name)));
    size_t count = json_array_size(json_object_get(data, name));
    json_decref(data);
    return count;
}

/* The bars of a panel of the timeline, a line for each: "n3 21 25 leader, term 42". The text is temporary. */
static inline const char *timeline_bars(const struct fixture *f, const char *panel) {
    json_t *data = page_data(f, "id=\"timeline-data\""), *lane, *bar;
    struct buffer text = {};
    size_t i, k;
    json_array_foreach(json_object_get(json_object_get(data, "lanes"), panel), i, lane) {
        json_array_foreach(json_object_get(lane, "bars"), k, bar) {
            buffer_printf(&text, "%s %g %g %s\n", json_text_at(lane, "name"), json_number_at(bar, "start"),
                          json_number_at(bar, "stop"), json_text_at(bar, "text"));
        }
    }
    json_decref(data);
    return text_finish(&text);
}

#define with_fixture(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
