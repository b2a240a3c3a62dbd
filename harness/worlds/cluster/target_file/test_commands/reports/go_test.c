/* Reads the output of `go test`, also with -v or -json, and the summary that gotestsum prints.
 *
 * A test's log has an entry for each call of t.Error, t.Fatal or t.Log, and these look alike. With -v, the entries
 * follow a line such as "=== RUN TestPay". Otherwise, they follow the result, one level deeper:
 *
 *     --- FAIL: TestOrder (0.00s)
 *         --- FAIL: TestOrder/pay (0.00s)
 *             pay_test.go:15: connection refused
 *         pay_test.go:16: charged twice
 *     FAIL
 *
 * The test program prints the last line. If it is missing, the program has ended early. */
#include "harness/worlds/cluster/target_file/test_commands/reports/internal.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/json.h"

#define LEVEL 4        /* the spaces of one level of indentation */
#define ENTRY_END "\f" /* report_text has removed such characters */

struct go_test {
    char *name;
    struct buffer log;
    int indent;         /* of its result, until a line with "===" names it again */
    bool is_summarized; /* by gotestsum, so all lines up to the next test are its own */
    bool has_failed, has_result;
};

struct go_package {
    struct failed_tests *all;
    struct go_test *tests;
    size_t count, capacity;
    size_t current;     /* 1 + the index of the test that writes, or 0 */
    struct buffer rest; /* the lines of no test since the latest line about one */
    bool has_ended, has_failed;
};

/* Returns what follows the place in a line such as "pay_test.go:15: refused", or NULL. */
static const char *after_place(struct line l) {
    const char *at = line_find(l, ".go:");
    if (!at || at > l.text + strcspn(l.text, " \t")) return nullptr;
    at += strlen(".go:");
    at += strspn(at, "0123456789:");
    return at[-1] == ':' ? at : nullptr;
}

static bool is_crash(struct line l) {
    return !l.indent && (line_begins(l, "panic: ") || line_begins(l, "fatal error: "));
}

static bool is_runners_line(struct line l) {
    return line_begins(l, "=== ") || line_begins(l, "--- FAIL: ") || line_begins(l, "FAIL\t") ||
           (!l.indent && line_begins(l, "exit status "));
}

/* testify puts labels such as "\tError Trace:\t" before the parts of an entry. Two parts have no reason. */
static bool is_in_testify_place(struct line l, bool was_in_place) {
    if (*l.text != '\t') return false;
    return line_begins(l, "\tError Trace:") || line_begins(l, "\tTest: ") || (was_in_place && l.text[1] == ' ');
}

/* Any entry may be the error, so each is a failure. Otherwise, an allowed one would hide the others. */
static void add_entries(struct failed_tests *all, const char *test, char *entries, size_t count) {
    for (const char *entry; (entry = strsep(&entries, ENTRY_END));) {
        struct failed_test *added = failed_tests_add(all, test, entry);
        added->may_be_log = count != 1;
        added->is_entry = count > 1;
    }
}

void go_read_log(struct failed_tests *all, const char *test, const char *log, bool has_result) {
    struct buffer entries = {};
    struct line printed = line_from(""), l = line_from(log);
    size_t count = 0;
    for (bool is_in_place = false; *l.text && !is_crash(l); l = line_from(l.next)) {
        is_in_place = is_in_testify_place(l, is_in_place);
        if (!l.size || is_in_place || is_runners_line(l)) continue;
        const char *entry = after_place(l);
        bool is_indented = l.indent;
        if (entry) {
            if (count++) buffer_printf(&entries, ENTRY_END);
            l = line_from(entry);
        }
        if (entry || is_indented) buffer_printf(&entries, "%.*s\n", l.size, l.text);
        if (!is_indented) printed = l;
    }

    /* A test without a result has failed because its process ended, whatever it had logged before. */
    bool has_crashed = *l.text, has_exited = !has_result && !has_crashed && printed.size;
    if (has_exited) {
        failed_tests_add_line(all, test, printed)->may_be_log = true;
    } else if (!has_crashed || (has_result && count)) {
        add_entries(all, test, buffer_text(&entries), count);
    }
    if (has_crashed) failed_tests_add_line(all, test, l);
    buffer_free(&entries);
}

void go_remove_silent_parents(struct failed_tests *all, size_t first) {
    for (size_t i = all->count; i-- > first;) {
        const char *name = all->list[i].test;
        size_t size = strlen(name);
        bool is_parent = false;
        for (size_t j = first; j < all->count && !*all->list[i].message && all->list[i].may_be_log && !is_parent; j++)
            is_parent = strncmp(all->list[j].test, name, size) == 0 && all->list[j].test[size] == '/';
        if (is_parent) failed_tests_remove(all, i);
    }
}

static void end_package(struct go_package *p, bool is_early) {
    size_t first = p->all->count;
    const char *rest = buffer_text(&p->rest);
    /* A test that panics gets its result, and then the panic follows. */
    if (is_early && p->current && p->tests[p->current - 1].has_failed && strstr(rest, " [recovered")) {
        buffer_printf(&p->tests[p->current - 1].log, "%s", rest);
        is_early = false;
    }
    for (size_t i = 0; i < p->count; i++) {
        struct go_test *t = &p->tests[i];
        if (t->has_failed) go_read_log(p->all, t->name, buffer_text(&t->log), t->has_result);
        buffer_free(&t->log);
        free(t->name);
    }
    go_remove_silent_parents(p->all, first);
    if (is_early) go_read_log(p->all, REST_OF_SUITE, rest, false);

    buffer_free(&p->rest);
    free(p->tests);
    *p = (struct go_package){p->all};
}

/* Makes the test whose name begins the text the current one. With -count, several tests have one name. */
static struct go_test *select_test(struct go_package *p, const char *text, bool is_new) {
    char *name = xformat("%.*s", (int)strcspn(text, " \n"), text);
    p->current = is_new ? 0 : p->count;
    while (p->current && strcmp(p->tests[p->current - 1].name, name) != 0) p->current--;
    if (p->current && !p->tests[p->current - 1].has_result) {
        free(name);
    } else {
        ARRAY_ROOM(p->tests, p->count, p->capacity);
        p->tests[p->count++] = (struct go_test){name};
        p->current = p->count;
    }
    p->rest.size = 0;
    p->has_ended = false;
    return &p->tests[p->current - 1];
}

/* Reads "=== FAIL: shop TestPay (0.00s)". The time is "unknown" for a test without a result, and the name is missing
 * for the package itself. */
static void read_summary_line(struct go_package *p, struct line l) {
    const char *package = l.text + strlen("=== FAIL: "), *name = package + strcspn(package, " \n");
    name += *name == ' ';
    struct go_test *t = select_test(p, *name == ' ' ? "TestMain" : name, true);
    t->is_summarized = t->has_failed = true;
    t->has_result = *name != ' ' && !line_find(l, " (unknown)");
}

/* Returns false unless the line begins the part of a test. */
static bool read_heading(struct go_package *p, struct line l) {
    bool is_result = line_begins(l, "--- FAIL: ") || line_begins(l, "--- PASS: ") || line_begins(l, "--- SKIP: ");
    bool is_summarized = p->current && p->tests[p->current - 1].is_summarized;
    if (is_result && line_find(l, "s)") && !is_summarized) {
        struct go_test *t = select_test(p, l.text + strlen("--- FAIL: "), false);
        t->has_result = true;
        t->has_failed = line_begins(l, "--- FAIL");
        t->indent = l.indent;
    } else if (line_begins(l, "=== RUN   ") || line_begins(l, "=== CONT  ") || line_begins(l, "=== NAME  ")) {
        select_test(p, l.text + strlen("=== RUN   "), line_begins(l, "=== RUN"));
    } else if (line_begins(l, "=== FAIL: ") && l.text[l.size - 1] == ')') {
        read_summary_line(p, l);
    } else if (is_summarized && line_begins(l, "=== Errors")) {
        struct go_test *t = select_test(p, "build", true);
        t->is_summarized = t->has_failed = true;
    } else {
        return false;
    }
    return true;
}

static bool is_whole_line(struct line l, const char *text) {
    return !l.indent && l.size == (int)strlen(text) && line_begins(l, text);
}

static void read_line(struct go_package *p, struct line l) {
    if (read_heading(p, l)) return;
    bool is_summarized = p->current && p->tests[p->current - 1].is_summarized;
    if (line_begins(l, "DONE ") && line_find(l, " test")) { /* gotestsum's last line */
        end_package(p, false);
    } else if (is_summarized) {
        buffer_printf(&p->tests[p->current - 1].log, "%*s%.*s\n", l.indent, "", l.size, l.text);
    } else if (!l.indent && line_begins(l, "FAIL\t") && strchr("s]", l.text[l.size - 1])) {
        end_package(p, !p->has_failed);
    } else if (line_begins(l, "ok  \t")) {
        end_package(p, false);
    } else if (is_whole_line(l, "FAIL") || is_whole_line(l, "PASS")) {
        p->has_ended = true;
        p->has_failed = *l.text == 'F';
    } else if (l.indent >= LEVEL && p->current) {
        while (p->current > 1 && l.indent < p->tests[p->current - 1].indent + LEVEL) p->current--;
        buffer_printf(&p->tests[p->current - 1].log, " %.*s\n", l.size, l.text);
    } else {
        buffer_printf(&p->rest, "%*s%.*s\n", l.indent, "", l.size, l.text);
    }
}

static void read_text(struct failed_tests *all, const char *text) {
    struct go_package p = {all};
    EACH_LINE(l, text) read_line(&p, l);
    end_package(&p, p.count && !p.has_ended);
}

struct go_stream { /* the events of one package, as the text that -v would have printed */
    char *package, *test;
    struct buffer text;
};

static void append_event(struct go_stream *s, const json_t *event) {
    const char *test = json_text_at(event, "Test"), *output = json_text_at(event, "Output");
    struct line l = line_from(output);
    bool is_in_line = s->text.size && s->text.data[s->text.size - 1] != '\n';
    if (*test && strcmp(test, s->test) != 0 && l.indent && !line_begins(l, "--- ") && !is_in_line)
        buffer_printf(&s->text, "=== NAME  %s\n", test);
    buffer_printf(&s->text, "%s", output);
    free(s->test);
    s->test = xstrdup(test);
}

/* With -json, the events of several packages may be mixed. Errors of the compiler may come between them as text. */
void go_read_output(struct failed_tests *all, const char *output) {
    struct go_stream *streams = nullptr;
    size_t count = 0, capacity = 0;
    EACH_LINE(l, output) {
        bool is_event = line_begins(l, "{\"") && line_find(l, "\"Action\":");
        json_t *event = is_event ? json_loadb(l.text, (size_t)l.size, 0, nullptr) : nullptr;
        const char *package = json_text_at(event, "Package");
        size_t i = 0;
        while (i < count && strcmp(streams[i].package, package) != 0) i++;
        if (i == count) {
            ARRAY_ROOM(streams, count, capacity);
            streams[count++] = (struct go_stream){xstrdup(package), xstrdup("")};
        }
        if (!event)
            buffer_printf(&streams[i].text, "%*s%.*s\n", l.indent, "", l.size, l.text);
        else if (*json_text_at(event, "Output"))
            append_event(&streams[i], event);
        json_decref(event);
    }

    for (size_t i = 0; i < count; i++) {
        char *text = report_text(bytes_of(streams[i].text.data, streams[i].text.size)); /* JSON hid the colours */
        read_text(all, text);
        free(text);
        buffer_free(&streams[i].text);
        free(streams[i].package);
        free(streams[i].test);
    }
    free(streams);
}
