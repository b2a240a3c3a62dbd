/* Turns what a runner says about a failure into its message; see reports.h. */
#include "harness/worlds/cluster/target_file/test_commands/reports/internal.h"

#include <ctype.h>
#include <errno.h>
#include <iconv.h>
#include <stdlib.h>

#include "base/secrets.h"

#define TEST_BYTES_MAX 200

struct line line_from(const char *at) {
    size_t indent = strspn(at, " "), size = strcspn(at + indent, "\n");
    const char *text = at + indent, *next = text + size + (text[size] != 0);
    while (size && text[size - 1] == ' ') size--;
    return (struct line){text, next, (int)indent, (int)size};
}

bool line_begins(struct line l, const char *prefix) {
    return strncmp(l.text, prefix, strlen(prefix)) == 0;
}

const char *line_find(struct line l, const char *part) {
    return memmem(l.text, (size_t)l.size, part, strlen(part));
}

bool has_utf_16_mark(struct bytes raw) {
    return raw.size >= 2 && (memcmp(raw.data, "\xff\xfe", 2) == 0 || memcmp(raw.data, "\xfe\xff", 2) == 0);
}

/* Skips unpaired surrogates. Returns false if this system cannot convert the text. */
static bool decode_utf_16(struct bytes raw, struct buffer *out) {
    iconv_t charset = iconv_open("UTF-8", raw.data[0] == 0xff ? "UTF-16LE" : "UTF-16BE");
    if (charset == (iconv_t)-1) return false;
    size_t left = raw.size - 2, room = 2 * raw.size;
    buffer_reserve(out, room);
    char *from = (char *)raw.data + 2, *to = (char *)out->data;
    for (; iconv(charset, &from, &left, &to, &room) == (size_t)-1 && errno == EILSEQ; left -= 2) from += 2;
    out->size = 2 * raw.size - room;
    iconv_close(charset);
    return true;
}

/* Returns the size of the colour code at the start of the text, or 0. XML cannot hold the escape character, so each
 * runner writes something else in its place, or else a file that is not well-formed. */
static size_t colour_size(const char *text) {
    static const char *const escapes[] = {"\x1b[",     "&#27;[", "&#x1b;[", "&amp;#27;[",
                                          "&amp#27;[", "#x1b[",  "\\x1b[",  "\uFFFD["};
    if (!strchr("\x1b&#\\\xef", *text)) return 0;
    for (size_t i = 0; i < sizeof escapes / sizeof *escapes; i++) {
        size_t size = strlen(escapes[i]);
        if (strncasecmp(text, escapes[i], size) != 0) continue;
        size += strspn(text + size, "0123456789;:?");
        return isalpha((uint8_t)text[size]) ? size + 1 : 0;
    }
    return 0;
}

char *report_text(struct bytes raw) {
    struct buffer all = {};
    size_t mark = raw.size >= 3 && memcmp(raw.data, "\uFEFF", 3) == 0 ? 3 : 0;
    bool is_decoded = has_utf_16_mark(raw) && decode_utf_16(raw, &all);
    if (!is_decoded && raw.size) buffer_append(&all, raw.data + mark, raw.size - mark);

    char *text = buffer_text(&all), *to = text;
    char line_end = memchr(text, '\n', all.size) ? '\n' : '\r';
    for (const char *from = text; from < text + all.size;) {
        size_t colour = colour_size(from);
        bool is_control = (uint8_t)*from < ' ' && *from != '\n' && *from != '\t';
        if (!colour && (*from != '\r' || from[1] != '\n'))
            *to++ = (char)(*from == line_end ? '\n' : is_control ? ' ' : *from);
        from += colour ? colour : 1;
    }
    *to = 0;
    return text;
}

char *as_one_line(char *text, size_t bytes_max) {
    struct buffer line = {};
    char *rest = text;
    secrets_hide(text, strlen(text)); /* it may come from a report, which is in no log */
    for (const char *word; line.size < bytes_max && (word = strsep(&rest, " \t\r\n"));)
        if (*word) buffer_printf(&line, "%s%s", line.size ? " " : "", word);
    free(text);

    char *kept = buffer_text(&line);
    make_printable(kept);
    char *space = strlen(kept) > bytes_max ? memrchr(kept, ' ', bytes_max + 1) : nullptr;
    bool keeps_enough = space && (size_t)(space - kept) > bytes_max / 2; /* a huge word must be cut after all */
    *(keeps_enough ? space : kept + utf8_prefix(kept, bytes_max)) = 0;
    return kept;
}

/* pytest explains each value of an assertion by the code that gave it: "+  where 1000 = total(timeout=1)". */
static bool is_pytest_explanation(struct line l) {
    if (!line_begins(l, "+  ")) return false;
    l = line_from(l.text + 1);
    return line_begins(l, "where ") || line_begins(l, "and ");
}

/* Test::More names the test and its place, and counts the failures. */
static bool is_perl_remark(struct line l, bool follows_name) {
    return line_begins(l, "Failed test '") || line_begins(l, "Failed test at ") || line_begins(l, "Looks like you") ||
           line_begins(l, "Tests were run but no plan") || (follows_name && line_begins(l, "at "));
}

/* Bats begins with a stack in parentheses, and "`the code' failed with status 7". Returns what follows the code. */
static const char *after_bats_code(const char *text) {
    struct line l = line_from(text);
    if (!line_begins(l, "(in test file ") && !line_begins(l, "(from function `")) return text;
    while (*l.text && (!l.size || l.text[l.size - 1] != ')')) l = line_from(l.next);
    l = line_from(l.next);
    if (*l.text != '`') return l.text;

    const char *quote = memrchr(l.text, '\'', (size_t)l.size);
    return quote && strncmp(quote, "' failed ", strlen("' failed ")) == 0 ? quote + 1 : l.next;
}

static char *reason_in(const char *text) {
    struct buffer reason = {};
    bool follows_name = false;
    EACH_LINE(l, after_bats_code(text)) {
        /* Node.js goes on with the code of an assertion that has no message. */
        if (line_begins(l, "The expression evaluated to a falsy value")) break;
        if (!is_pytest_explanation(l) && !is_perl_remark(l, follows_name))
            buffer_printf(&reason, "%.*s\n", l.size, l.text);
        follows_name = line_begins(l, "Failed test '");
    }
    return buffer_text(&reason);
}

/* A comparison prints nothing, so the output that Bats shows below it comes from other commands, or from teardown. */
static bool is_bats_comparison(const char *text) {
    const char *code = strstr(text, "`[");
    return code && code < after_bats_code(text);
}

struct failed_test *failed_tests_add(struct failed_tests *all, const char *test, const char *text) {
    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count] = (struct failed_test){as_one_line(xstrdup(test), TEST_BYTES_MAX),
                                                 as_one_line(reason_in(text), FAILURE_MESSAGE_BYTES_MAX)};
    all->list[all->count].may_be_log = *all->list[all->count].message && is_bats_comparison(text);
    return &all->list[all->count++];
}

struct failed_test *failed_tests_add_line(struct failed_tests *all, const char *test, struct line l) {
    char *text = xformat("%.*s", l.size, l.text);
    struct failed_test *added = failed_tests_add(all, test, text);
    free(text);
    return added;
}

void failed_tests_remove(struct failed_tests *all, size_t at) {
    free(all->list[at].test);
    free(all->list[at].message);
    memmove(&all->list[at], &all->list[at + 1], (--all->count - at) * sizeof *all->list);
}

void failed_tests_free(struct failed_tests *all) {
    while (all->count) failed_tests_remove(all, all->count - 1);
    free(all->list);
    *all = (struct failed_tests){};
}
