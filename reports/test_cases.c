/* Writes the test cases of a suite or a hunt for CI servers: as JUnit XML, as Markdown, and as the workflow commands
 * that GitHub turns into annotations. Jenkins and GitLab show the files that [[ATTACHMENT|...]] names. */
#include "reports/internal.h"

#include <errno.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/json.h"
#include "reports/console.h"
#include "reports/render.h"

#define SHOWN_MAX 25u /* of each result */

static const char *const words[] = {
    [CASE_PASSED] = "passed", [CASE_FAILED] = "failed", [CASE_ERROR] = "not completed", [CASE_SKIPPED] = "unknown"};

json_t *test_case_json(const char *file, const char *name, double seconds, enum case_result result,
                       const char *detail) {
    return json_pack("{s:o, s:o, s:f, s:i, s:o, s:[]}", "file", json_string_nocheck(file), "name",
                     json_string_nocheck(name), "seconds", seconds, "result", (int)result, "detail",
                     json_string_nocheck(text_or(detail, "")), "reports");
}

const char *note_line(const json_t *note) {
    return json_text_at(json_object_get(note, UNPRINTED), "line");
}

static const char *note_lines(const json_t *notes) {
    struct buffer out = {};
    for (size_t i = 0; i < json_array_size(notes); i++)
        buffer_printf(&out, "note: %s\n", note_line(json_array_get(notes, i)));
    return text_finish(&out);
}

static enum case_result result_of(const json_t *test_case) {
    return (enum case_result)json_integer_at(test_case, "result");
}

static size_t count_cases(const json_t *cases, enum case_result result) {
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(cases); i++) count += result_of(json_array_get(cases, i)) == result;
    return count;
}

static const char *xml(const char *text) {
    return html_clip(bytes_str(text), SIZE_MAX);
}

/* Only harrow may name an attachment: the server publishes that file. */
static const char *without_attachments(const char *text) {
    struct buffer out = {};
    for (const char *at = text; *at; at++)
        buffer_printf(&out, "%s%c", at > text && strncmp(at - 1, "[[ATTACHMENT|", 13) == 0 ? " " : "", *at);
    return text_finish(&out);
}

static void add_junit_case(struct buffer *out, const json_t *c) {
    static const char *const elements[] = {
        [CASE_FAILED] = "failure", [CASE_ERROR] = "error", [CASE_SKIPPED] = "skipped"};
    static const char *const types[] = {
        [CASE_FAILED] = " type=\"invalid\"", [CASE_ERROR] = " type=\"unknown\"", [CASE_SKIPPED] = ""};
    const char *detail = without_attachments(json_text_at(c, "detail")), *element = elements[result_of(c)];
    buffer_printf(out, "    <testcase classname=\"harrow\" name=\"%s\" file=\"%s\" time=\"%.3f\">\n",
                  xml(json_text_at(c, "name")), xml(json_text_at(c, "file")), json_number_at(c, "seconds"));
    if (element)
        buffer_printf(out, "      <%s%s message=\"%s\">%s</%s>\n", element, types[result_of(c)],
                      html_clip(bytes_of(detail, strcspn(detail, "\n")), SIZE_MAX), xml(detail), element);
    if (*detail) {
        buffer_printf(out, "      <system-out>%s", xml(detail));
        const json_t *reports = json_object_get(c, "reports");
        for (size_t i = 0; i < json_array_size(reports); i++)
            buffer_printf(out, "[[ATTACHMENT|%s]]\n", xml(json_string_value(json_array_get(reports, i))));
        buffer_printf(out, "</system-out>\n");
    }
    buffer_printf(out, "    </testcase>\n");
}

/*| @term junit-files [commands/suites]
 *| The test cases in the JUnit file of a suite.
 *|
 *| `--junit FILE` writes one test case per seed. The file is always up to date, even after `kill -9`. An unknown run is
 *| reported as skipped if it [counts towards `--max-unknown`](hunts.md#when-a-scenario-passes), and otherwise as
 *| passed.
 *|
 *| An extra test case, `SCENARIO exercised`, says how many seeds exercised each check. If some check was never
 *| exercised, this test case is reported as an error, or as skipped if you pass `--max-unknown`.
 *|
 *| The [notes](runs.md#notes) are in the `system-out` element of the test suite. */
int report_junit(const char *path, const json_t *cases, const json_t *notes, struct error *e) {
    size_t count = json_array_size(cases);
    double time = 0;
    for (size_t i = 0; i < count; i++) time += json_number_at(json_array_get(cases, i), "seconds");
    struct buffer out = {};
    const char *totals = text_printf("name=\"harrow\" tests=\"%zu\" failures=\"%zu\" errors=\"%zu\" time=\"%.3f\"",
                                     count, count_cases(cases, CASE_FAILED), count_cases(cases, CASE_ERROR), time);
    buffer_printf(&out,
                  "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites %s>\n  <testsuite %s skipped=\"%zu\">\n"
                  "    <properties><property name=\"harrow.version\" value=\"%s\"/></properties>\n",
                  totals, totals, count_cases(cases, CASE_SKIPPED), HARROW_VERSION);
    for (size_t i = 0; i < count; i++) add_junit_case(&out, json_array_get(cases, i));
    if (json_array_size(notes))
        buffer_printf(&out, "    <system-out>%s</system-out>\n", xml(without_attachments(note_lines(notes))));
    buffer_printf(&out, "  </testsuite>\n</testsuites>\n");
    int result = file_replace(path, &out, e);
    buffer_free(&out);
    texts_free();
    return result;
}

static void summarize_cases(FILE *out, const json_t *cases, enum case_result r) {
    size_t i, count = 0;
    const json_t *c;
    json_array_foreach(cases, i, c) {
        bool is_due = r == CASE_PASSED ? json_true_at(c, "notable") : !json_true_at(c, "in_table");
        if (result_of(c) == r && is_due && count++ < SHOWN_MAX)
            fprintf(out, "<p><b>%s</b>: %s</p>\n\n<pre>%s</pre>\n\n", html(json_text_at(c, "name")), words[r],
                    html(json_text_at(c, "detail")));
    }
    if (count > SHOWN_MAX) fprintf(out, "And %zu more: %s.\n\n", count - SHOWN_MAX, words[r]);
}

int report_summary(const char *path, const json_t *cases, const json_t *notes, const json_t *tests, struct error *e) {
    FILE *out = fopen(path, "a");
    if (!out) return error_set(e, "cannot write %s: %s", path, strerror(errno));
    fprintf(out, "### harrow %s", HARROW_VERSION);
    for (enum case_result r = CASE_PASSED; r < CASE_RESULTS; r++)
        fprintf(out, "%s %zu %s", r ? "," : ":", count_cases(cases, r), words[r]);
    fputs("\n\n", out);
    if (tests) fputs(render_text("summary.problems", tests), out);
    for (enum case_result r = CASE_FAILED; r < CASE_RESULTS; r++) summarize_cases(out, cases, r);
    if (json_array_size(notes)) fprintf(out, "<pre>%s</pre>\n\n", html(note_lines(notes)));
    if (tests) fputs(render_text("summary.rest", tests), out);
    summarize_cases(out, cases, CASE_PASSED);
    texts_free();
    return file_close(out) ? error_set(e, "cannot write %s: %s", path, strerror(errno)) : 0;
}

static const char *encoded(const char *text, const char *special) {
    struct buffer out = {};
    for (; *text; text++) buffer_printf(&out, strchr(special, *text) ? "%%%02X" : "%c", *text);
    return text_finish(&out);
}

void report_annotations(FILE *out, const json_t *cases, const json_t *notes) {
    size_t i, shown[CASE_RESULTS] = {};
    const json_t *c;
    json_array_foreach(cases, i, c) {
        if (result_of(c) == CASE_PASSED || shown[result_of(c)]++ >= SHOWN_MAX) continue;
        const char *file = json_text_at(c, "file"), *detail = json_text_at(c, "detail");
        const char *place = strstr(detail, text_printf("%s:", file));
        long line = place && *file ? strtol(place + strlen(file) + 1, nullptr, 10) : 0;
        fprintf(out, "%s%s file=%s,line=%ld,title=%s::%s\n", console_control("::"),
                result_of(c) == CASE_SKIPPED ? "warning" : "error", encoded(file, "%\r\n:,"), line > 0 ? line : 1,
                encoded(json_text_at(c, "name"), "%\r\n:,"), encoded(detail, "%\r\n"));
    }
    json_array_foreach(notes, i, c) fprintf(out, "%s%s title=%s::%s\n", console_control("::"),
                                            strcmp(json_text_at(c, "weight"), "limit") ? "notice" : "warning",
                                            json_text_at(c, "id"), encoded(note_line(c), "%\r\n"));
    texts_free();
}
