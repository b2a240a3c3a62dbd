/* What harrow keeps of an execution's output: a part of tests.log, its last lines, and the tests that failed. */
#include "harness/worlds/cluster/target_file/test_commands/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/extensions.h"
#include "base/secrets.h"
#include "harness/worlds/cluster/target_file/test_commands/reports/reports.h"

#define LAST_LINES_BYTES 8192u       /* in the facts, and in a log that is full */
#define LOG_BYTES_MAX (32u << 20)    /* of tests.log; afterwards, it gets only the last lines of failures */
#define REPORT_BYTES_MAX (32u << 20) /* of a JUnit file */

struct output {
    char *text; /* the end of it, and a NUL */
    size_t size;
    uint64_t left_out_bytes; /* before that */
};

static struct output read_output(const char *path, size_t bytes_max) {
    struct stat st = {};
    stat(path, &st);
    struct output out = {xmalloc(MIN((size_t)st.st_size, bytes_max) + 1)};
    out.size = read_log_tail(path, 0, out.text, MIN((size_t)st.st_size, bytes_max));
    out.left_out_bytes = (uint64_t)st.st_size - out.size;
    out.text[out.size] = 0;
    return out;
}

/* Removes colours and control characters, but keeps the lines. */
static void make_plain(struct output *o) {
    char *plain = report_text(bytes_of(o->text, o->size));
    free(o->text);
    o->text = plain;
    o->size = strlen(plain);
    for (char *tab = plain; (tab = strchr(tab, '\t'));) *tab = ' ';
    make_lines_printable(plain);
}

static void append_to_log(struct cluster *c, const struct test_slot *slot, const char *path) {
    const struct test_execution *x = &slot->execution;
    bool is_full = tests_of(c)->logged_bytes >= LOG_BYTES_MAX;
    struct output o = read_output(path, !is_full ? TEST_OUTPUT_BYTES_MAX : test_passed(x) ? 0 : LAST_LINES_BYTES);
    tests_of(c)->logged_bytes += o.size;
    if (o.left_out_bytes) world_note(&c->world, is_full ? NOTE_TESTS_LOG_FULL : NOTE_TEST_OUTPUT_CUT);

    FILE *log =
        c->config.output.folder ? fopen(tests_text(c, "%s/" TESTS_LOG_FILE, c->config.output.folder), "ae") : nullptr;
    if (log) {
        fprintf(log, "==> %s", slot->command->name);
        if (x->node != NODE_NONE) fprintf(log, " on %s", node_name(x->node).text);
        if (x->phase == TESTS_BEFORE)
            fputs(", before time 0", log);
        else
            fprintf(log, ", from %.3f to %.3f s", ns_to_seconds(x->start_ns), ns_to_seconds(x->end_ns));
        fprintf(log, ": %s\n", test_describe_end(c, slot));
        if (o.left_out_bytes) fprintf(log, "harrow: the first %lu bytes are left out\n", o.left_out_bytes);
        if (fwrite(o.text, 1, o.size, log) == o.size) fputc('\n', log);
    }
    if (c->config.output.folder && file_close(log)) machine_check(&c->machine, c->config.output.folder, errno);
    free(o.text);
}

struct reading { /* of the reports of one execution */
    struct cluster *c;
    const struct test_slot *slot;
    struct failed_tests failed;
    struct map64 files;      /* those that were read, since several patterns may match one */
    struct error unreadable; /* the first report that harrow could not read, and why; or "" */
};

/* `test` is "" if the command names none. */
static void add_failure(struct cluster *c, const char *test, const char *message, enum test_failure_kind kind) {
    struct test_events *events = &c->world.activity.tests;
    struct history *h = c->world.caller.history;
    ARRAY_ROOM(events->failures, events->failures_count, tests_of(c)->failures_capacity);
    events->failures[events->failures_count++] =
        (struct test_failure){(uint32_t)events->count, *test ? history_intern(h, test) : NO_STRING,
                              history_intern(h, message), (uint8_t)kind};
}

static void give_up_on(struct reading *r, const char *report, const char *why) {
    if (!*r->unreadable.text) error_set(&r->unreadable, "harrow cannot read %s: %s", report, why);
    secrets_hide(r->unreadable.text, strlen(r->unreadable.text));
    make_printable(r->unreadable.text);
}

/* A file from an earlier execution says nothing about this one. */
static bool is_written_since(struct stat st, struct timespec since) {
    return st.st_ctim.tv_sec != since.tv_sec ? st.st_ctim.tv_sec > since.tv_sec : st.st_ctim.tv_nsec >= since.tv_nsec;
}

static void read_report(struct reading *r, const char *path, const char *name) {
    struct stat st;
    bool is_new;
    if (stat(path, &st) || !S_ISREG(st.st_mode) || !is_written_since(st, r->slot->real_start)) return;
    map64_put(&r->files, hash_mix(st.st_dev, st.st_ino), &is_new);
    if (!is_new) return;

    struct buffer xml = {};
    struct error e;
    if (file_read(path, REPORT_BYTES_MAX, &xml))
        give_up_on(r, name, strerror(errno));
    else if (xml.size > REPORT_BYTES_MAX)
        give_up_on(r, name, "it has more than 32 MiB");
    else if (failed_tests_read_junit(&r->failed, bytes_of(xml.data, xml.size), &e))
        give_up_on(r, name, e.text);
    buffer_free(&xml);
}

/* Reads the JUnit files that match a pattern in an open folder, which it closes. */
static void read_reports(struct reading *r, int folder, const char *pattern) {
    if (folder < 0) {
        give_up_on(r, pattern, "the command's directory is not accessible");
        return;
    }

    glob_t found = {};
    char *whole = xformat("/proc/self/fd/%d/%s", folder, pattern);
    glob(whole, 0, nullptr, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        read_report(r, found.gl_pathv[i], found.gl_pathv[i] + strlen(whole) - strlen(pattern));
    globfree(&found);
    free(whole);
    close(folder);
}

/* `pattern` is as the command would see it. A slow disk makes harrow itself wait, so it reads from one only if the
 * verdict depends on it, and if the wait is short enough to start a command. */
static void read_own_reports(struct reading *r, const char *pattern) {
    const struct host *h = r->c->host;
    uint8_t node = slot_of_pod(r->c->world.slots, r->slot->execution.node);
    const char *directory = r->slot->command->directory;
    if (!directory) directory = node == NODE_NONE ? "/tmp" : h->node[node].containers[0]->directory;
    uint64_t delay_ns = node != NODE_NONE && h->real_time ? faults_on_node(&r->c->faults, node).disk.io_delay_ns : 0;
    if (delay_ns >= NS_PER_S || (delay_ns && !r->c->world.activity.tests.has_allowed)) {
        give_up_on(r, pattern, "a fault slows down its disk; let the command write it to $ANTITHESIS_OUTPUT_DIR");
        return;
    }
    struct confinement *place = h->confinement[node == NODE_NONE ? h->layout.size : node];
    read_reports(r, confinement_open_folder(place, *pattern == '/' ? "/." : directory), pattern);
}

/* Returns the file in a word such as report.xml or --junitxml=report.xml, or NULL. */
static const char *named_report(const char *word) {
    const char *value = strrchr(word, '=');
    return has_extension(bytes_str(word), ".xml") ? (value ? value + 1 : word) : nullptr;
}

static void read_all_reports(struct reading *r) {
    const struct test_command *command = r->slot->command;
    if (command->field->reports) read_own_reports(r, command->field->reports);
    for (const char *const *word = command->argv; *word; word++)
        if (named_report(*word)) read_own_reports(r, named_report(*word));
    read_reports(r, open(r->slot->folder, O_PATH | O_CLOEXEC), "*.xml");
}

static void read_printed_failures(struct reading *r, const struct output *o) {
    struct failed_tests *failed = &r->failed;
    bool has_report = failed->count;
    if (o->left_out_bytes && !has_report)
        give_up_on(r, "the whole output", "it has more than 1 MiB; let the command print less, or write a JUnit file");
    char *text = report_text(bytes_of(o->text, o->size));
    failed_tests_read_output(failed, text);
    free(text);
    const struct test_execution *x = &r->slot->execution;
    if (!r->slot->command->field->reports || has_report || x->phase == TESTS_BEFORE || x->end != TEST_EXITED) return;

    world_note(&r->c->world, NOTE_UNREAD_REPORT);
    if (!failed->count)
        give_up_on(r, r->slot->command->field->reports, "the command wrote no such file with a failure");
}

/* A script's last line may be the heading of a step. Only its status then tells failures apart. */
static void add_whole_command(struct cluster *c, const struct test_slot *slot, struct output *o) {
    make_plain(o);
    size_t end = o->size;
    while (end && strchr(" \n", o->text[end - 1])) end--;
    const char *newline = memrchr(o->text, '\n', end), *last_line = newline ? newline + 1 : o->text;
    const char *headline = crashes_headline(c, bytes_of(o->text, o->size));
    char *message =
        as_one_line(xformat("%s%s%s", test_describe_end(c, slot), end ? ": " : "", *headline ? headline : last_line),
                    FAILURE_MESSAGE_BYTES_MAX);
    add_failure(c, "", message, *headline ? TEST_HAS_REASON : TEST_MAY_LACK_REASON);
    free(message);
}

/* A suite that has passed may have repeated a test, and then its JUnit file has the failed attempts. Of a suite that
 * harrow had to kill, only the failures that it had finished writing count. */
static void find_failures(struct cluster *c, const struct test_slot *slot, const char *output_path) {
    struct reading r = {c, slot};
    bool has_passed = test_passed(&slot->execution), was_killed = slot->execution.end != TEST_EXITED;
    struct output o = has_passed ? (struct output){} : read_output(output_path, TEST_OUTPUT_BYTES_MAX);
    read_all_reports(&r);
    if (!has_passed) read_printed_failures(&r, &o);

    size_t before = c->world.activity.tests.failures_count;
    for (size_t i = 0; i < r.failed.count; i++) {
        const struct failed_test *t = &r.failed.list[i];
        if (!*t->message && (was_killed || (o.left_out_bytes && *r.unreadable.text))) continue; /* it may be cut */
        if (was_killed && strcmp(t->test, REST_OF_SUITE) == 0) continue;
        enum test_failure_kind kind = *t->message && !t->may_be_log ? TEST_HAS_REASON : TEST_MAY_LACK_REASON;
        add_failure(c, t->test, *t->message ? t->message : "no message", t->is_entry ? TEST_LOG_ENTRY : kind);
    }
    bool has_failed = !has_passed && !was_killed;
    if (*r.unreadable.text && has_passed)
        world_note_printf(&c->world, NOTE_UNREADABLE_REPORT, "a test command passed, but %s", r.unreadable.text);
    else if (*r.unreadable.text && has_failed)
        add_failure(c, "", r.unreadable.text, TEST_REPORT_UNREADABLE);
    else if (has_failed && c->world.activity.tests.failures_count == before)
        add_whole_command(c, slot, &o);

    failed_tests_free(&r.failed);
    map64_free(&r.files);
    free(o.text);
}

/* Before the faults, learns which tests the command skips. Afterwards, looks for another one. That counts only if fewer
 * tests have passed, because the name of a test that is always skipped may vary. */
static void find_new_skip(struct cluster *c, struct test_slot *slot, const char *output_path) {
    struct test_command *command = slot->command;
    struct skipped_tests found = {};
    struct reading r = {c, slot, .failed.skipped = &found};
    struct output o = read_output(output_path, TEST_OUTPUT_BYTES_MAX);
    make_plain(&o);
    read_all_reports(&r);
    skipped_tests_read_output(&found, o.text);

    bool precedes_faults = !c->world.caller.history->faults_count, is_new;
    if (precedes_faults) {
        command->tests_passed = found.passed;
        map64_clear(&command->skipped_tests);
    }
    char *rest = buffer_text(&found.names);
    for (const char *name; *rest && !slot->execution.skipped && (name = strsep(&rest, "\n"));) {
        uint64_t hash = hash_bytes(bytes_str(name), 0);
        if (precedes_faults)
            map64_put(&command->skipped_tests, hash, &is_new);
        else if (found.passed < command->tests_passed && !map64_get(&command->skipped_tests, hash))
            slot->execution.skipped = tests_text(c, "%s", name);
    }

    buffer_free(&found.names);
    failed_tests_free(&r.failed);
    map64_free(&r.files);
    free(o.text);
}

void test_keep_output(struct cluster *c, struct test_slot *slot) {
    struct test_execution *x = &slot->execution;
    const char *path = tests_text(c, "%s/output", slot->folder);
    if (x->output == NO_STRING && (!test_passed(x) || x->broken != NO_STRING)) {
        struct output o = read_output(path, LAST_LINES_BYTES);
        make_plain(&o);
        x->output = history_intern(c->world.caller.history, o.text);
        free(o.text);
    }
    bool may_be_disturbed = slot->command->kind == TEST_SUITE && c->world.caller.history->faults_count;
    bool has_hung = x->end == TEST_TIMED_OUT || (x->end == TEST_KILLED && slot->command->outlasted && !slot->lost_node);
    if (x->end == TEST_EXITED ? x->status || may_be_disturbed : has_hung && may_be_disturbed)
        find_failures(c, slot, path);
    if (test_passed(x)) find_new_skip(c, slot, path);
    append_to_log(c, slot, path);
    unlink(path);
}
