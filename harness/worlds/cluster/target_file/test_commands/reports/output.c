/* Reads the failures in a command's output: TAP, the output of Go, and early ends. */
#include "harness/worlds/cluster/target_file/test_commands/reports/internal.h"

#include <ctype.h>
#include <stdlib.h>

struct tap {
    struct failed_tests *all;
    int failed_indent;     /* of the latest failure, until its group has ended; otherwise -1 */
    long planned, number;  /* the tests of the outermost level: how many were announced, and the latest one */
    bool awaits_plan;      /* the stream has begun, and its plan will come last */
    struct line other;     /* the last line since the latest test that is not TAP, such as Perl's last words */
    struct line exception; /* the last comment since then that has an exception of JavaScript */
};

static bool begins_with_word(struct line l, const char *word) {
    size_t size = strlen(word);
    return line_begins(l, word) && (l.size == (int)size || l.text[size] == ' ');
}

/* Appends a value of YAML, which is on the rest of the line or on the deeper lines below it. */
static void append_value(struct line key, struct buffer *out) {
    int start = (int)strcspn(key.text, ":") + 1;
    while (start < key.size && key.text[start] == ' ') start++;
    bool is_quoted =
        key.size - start >= 2 && strchr("'\"", key.text[start]) && key.text[key.size - 1] == key.text[start];
    if (start < key.size && !strchr("|>", key.text[start]))
        buffer_printf(out, "%.*s", key.size - start - 2 * is_quoted, key.text + start + is_quoted);
    for (struct line l = line_from(key.next); *l.text && (l.indent > key.indent || !l.size); l = line_from(l.next))
        buffer_printf(out, "\n%.*s", l.size, l.text);
}

/* After a test's line comes a block of YAML, as from Node.js, or comments, as from Bats and Perl. Returns the last
 * line that it has read. */
static struct line append_diagnosis(const struct tap *t, struct line test, struct buffer *out) {
    struct line l = line_from(test.next);
    if (!begins_with_word(l, "---")) {
        for (; (*l.text == '#' || *l.text == '\n') && !line_begins(l, "# Subtest:"); l = line_from(l.next))
            if (l.size) buffer_printf(out, "%.*s\n", l.size - 1, l.text + 1);
        return test;
    }

    int indent = l.indent;
    bool is_process = false; /* Node.js only says "test failed" of a file that has crashed, after its output */
    for (l = line_from(l.next); *l.text && (l.indent >= indent || !l.size); l = line_from(l.next)) {
        if (l.indent != indent) continue;
        if (begins_with_word(l, "...")) break;
        test = l;
        is_process |= begins_with_word(l, "exitCode:");
        if (!out->size && (begins_with_word(l, "error:") || begins_with_word(l, "message:"))) append_value(l, out);
    }
    if (is_process) {
        out->size = 0;
        buffer_printf(out, "%.*s", t->exception.size, t->exception.text);
    }
    return test;
}

static bool only_counts_subtests(const char *message) {
    message += strspn(message, "0123456789");
    return !*message || strcmp(message, " subtest failed") == 0 || strcmp(message, " subtests failed") == 0;
}

/* A group of tests follows its members, with less indentation. It fails with them, but may have its own error too. */
static struct line read_failure(struct tap *t, struct line l) {
    char *line = xformat("%.*s", l.size, l.text), *name = line + strlen("not ok");
    name += strspn(name, " 0123456789");
    name += strspn(name, "- ");
    for (char *escape; (escape = strstr(name, "\\#"));) memmove(escape, escape + 1, strlen(escape));

    struct buffer text = {};
    struct line last = append_diagnosis(t, l, &text);
    const char *message = failed_tests_add(t->all, name, buffer_text(&text))->message;
    if (l.indent < t->failed_indent && only_counts_subtests(message)) failed_tests_remove(t->all, t->all->count - 1);
    t->failed_indent = l.indent;
    buffer_free(&text);
    free(line);
    return last;
}

static bool is_expected_to_fail(struct line l) {
    const char *comment = line_find(l, " #");
    if (!comment) return false;
    comment += 2 + strspn(comment + 2, " ");
    return strncasecmp(comment, "todo", 4) == 0 || strncasecmp(comment, "skip", 4) == 0;
}

/* Returns the last line that it has read. */
static struct line read_test(struct tap *t, struct line l) {
    bool is_ok = *l.text == 'o';
    if (!l.indent) {
        struct line rest = line_from(l.text + strlen(is_ok ? "ok" : "not ok"));
        t->number = isdigit((uint8_t)*rest.text) ? strtol(rest.text, nullptr, 10) : t->number + 1;
        if (t->number == t->planned) t->number = t->planned = 0;
    }

    if (!is_ok && !is_expected_to_fail(l))
        l = read_failure(t, l);
    else if (l.indent < t->failed_indent)
        t->failed_indent = -1;
    t->other = t->exception = line_from("");
    return l;
}

/* The output may have several streams, one after another. */
static void end_stream(struct tap *t, bool is_early) {
    if (is_early || t->planned || t->awaits_plan)
        failed_tests_add_line(t->all, REST_OF_SUITE, t->other)->may_be_log = true;
    *t = (struct tap){t->all, -1, .other = line_from(""), .exception = line_from("")};
}

/* A plan such as "1..5" comes before the first test, or after the last. */
static void read_plan(struct tap *t, struct line l) {
    char *end;
    long count = strtol(l.text + strlen("1.."), &end, 10);
    if (*end && !strchr(" \n", *end)) return;
    bool is_last = t->number && !t->planned;
    t->awaits_plan = false;
    end_stream(t, false);
    t->planned = is_last ? 0 : count;
}

static bool is_exception(struct line comment) {
    size_t size = strcspn(comment.text, " :\n");
    return !comment.indent && size >= 5 && strncmp(comment.text + size - 5, "Error", 5) == 0;
}

static void read_tap(struct failed_tests *all, const char *output) {
    struct tap t = {all};
    end_stream(&t, false);
    EACH_LINE(l, output) {
        if (begins_with_word(l, "ok") || begins_with_word(l, "not ok")) {
            l = read_test(&t, l);
        } else if (line_begins(l, "Bail out!")) {
            t.other = line_from(l.text + strlen("Bail out!"));
            end_stream(&t, true);
        } else if (l.indent || !l.size) {
            continue;
        } else if (line_begins(l, "TAP version ")) {
            end_stream(&t, false);
            t.awaits_plan = true;
        } else if (line_begins(l, "1..")) {
            read_plan(&t, l);
        } else if (line_begins(l, "# Looks like your test exited with ")) {
            end_stream(&t, true);
        } else if (line_begins(l, "# Tests were run but no plan ")) {
            t.awaits_plan = true;
        } else if (line_begins(l, "# ") && is_exception(line_from(l.text + 2))) {
            t.exception = line_from(l.text + 2);
        } else if (*l.text != '#') {
            t.other = l;
        }
    }
    end_stream(&t, false);
}

/* These runners leave the failure out of their reports. */
void read_early_ends(struct failed_tests *all, const char *output) {
    static const struct {
        const char *start, *before_reason, *after_reason;
    } ends[] = {
        {"!", " _pytest.outcomes.Exit: ", " !"},
        {"[ERROR] ", "SurefireBooterForkException: ", ". VM crash"},          /* Surefire */
        {"# Error: ", "This activity created the error \"", "\" and would "}, /* Node.js, after the end of a test */
        {"Error: ", "This activity created the error \"", "\" and would "},   /* the same in its JUnit file */
    };
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        EACH_LINE(l, output) {
            const char *found = line_begins(l, ends[i].start) ? line_find(l, ends[i].before_reason) : nullptr;
            if (!found) continue;
            struct line reason = line_from(found + strlen(ends[i].before_reason));
            const char *end = line_find(reason, ends[i].after_reason);
            if (end) reason.size = (int)(end - reason.text);
            failed_tests_add_line(all, REST_OF_SUITE, reason);
        }
    }
}

/* A JUnit file has the class or the package before the name. */
static bool is_same_test(const struct failed_test *reported, const struct failed_test *printed) {
    size_t size = strlen(reported->test), suffix = strlen(printed->test);
    if (size < suffix || strcmp(reported->test + size - suffix, printed->test) != 0) return false;
    if (strcmp(printed->test, REST_OF_SUITE) == 0) return strcmp(reported->message, printed->message) == 0;
    return !suffix || size == suffix || reported->test[size - suffix - 1] == '.';
}

void failed_tests_read_output(struct failed_tests *all, const char *output) {
    size_t reported = all->count;
    read_tap(all, output);
    go_read_output(all, output);
    read_early_ends(all, output);

    for (size_t i = all->count; i-- > reported;) {
        size_t same = 0;
        while (same < reported && !is_same_test(&all->list[same], &all->list[i])) same++;
        if (same < reported) failed_tests_remove(all, i);
    }
}
