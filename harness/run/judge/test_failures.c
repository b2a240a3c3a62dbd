/* Groups and prints the tests that failed during faults; see the header. */
#include "harness/run/judge/test_failures.h"

#include <ctype.h>
#include <stdlib.h>

#define HEAD_BYTES_MAX 100 /* of a message; later parts mostly have values that differ */
#define PRINTED_MAX 15u    /* from each end of the list */

const struct test_failure *failures_of(const struct facts *f, const struct test_execution *x,
                                       const struct test_failure **end) {
    const struct test_events *t = &f->tests.events;
    size_t execution = (size_t)(x - t->list);
    *end = nullptr;
    if (!t->failures_count) return nullptr;
    BISECT(size_t, first, 0, t->failures_count, t->failures[first].execution < execution);
    BISECT(size_t, last, first, t->failures_count, t->failures[last].execution == execution);
    *end = t->failures + last;
    return t->failures + first;
}

bool failure_is_allowed(const struct facts *f, const struct test_failure *failure) {
    const struct test_events *t = &f->tests.events;
    const char *test = history_text(f->history, failure->test), *message = history_text(f->history, failure->message);
    if (failure->kind == TEST_REPORT_UNREADABLE) return false;
    for (size_t i = 0; i < t->allowed_count; i++)
        if (t->allowed[i] && (strcasestr(message, t->allowed[i]) || strcmp(test, t->allowed[i]) == 0)) return true;
    return false;
}

/* Returns the part of a message that a group shows. It is a substring, so it also works as an item of
 * `allowed_failures`. It leaves out what varies between equal failures: memory addresses, pytest's "+ where" details,
 * and the prefix "AssertionError: ", which pytest adds only sometimes. */
static char *head_of(const char *message) {
    static const char *const ends[] = {" 0x", " + where "};
    if (strstr(message, "AssertionError: assert ") == message) message += strlen("AssertionError: ");
    int size = (int)strnlen(message, HEAD_BYTES_MAX);
    const char *space = message[size] ? memrchr(message, ' ', (size_t)size + 1) : nullptr;
    bool keeps_enough = space && space - message > HEAD_BYTES_MAX / 4;
    size = keeps_enough ? (int)(space - message) : size + (int)strcspn(message + size, " "); /* no word is cut */
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        const char *end = strstr(message, ends[i]);
        if (end && end > message && end - message < size) size = (int)(end - message);
    }
    while (size > 1 && message[size - 1] == ' ') size--;
    return xformat("%.*s", size, message);
}

static bool ends_with(const char *text, size_t size, const char *end) {
    return size >= strlen(end) && strncmp(text + size - strlen(end), end, strlen(end)) == 0;
}

/* For example "KeyError", "java.io.IOException" or "httpx.ReadTimeout". `name` is the part after the last dot. */
static bool is_type(const char *name, size_t size, bool is_qualified) {
    return isupper((unsigned char)*name) &&
           (is_qualified || ends_with(name, size, "Error") || ends_with(name, size, "Exception"));
}

/* Of these types, only the message says what went wrong: "Error: refused" differs from "Error: paid twice". */
static bool is_general_type(const char *name, size_t size) {
    static const char *const names[] = {"Error", "Exception", "RuntimeError", "RuntimeException", "Failed"};
    static const char *const parts[] = {"Assert", "Comparison", "Expect", "Failure"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (size == strlen(names[i]) && ends_with(name, size, names[i])) return true;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (memmem(name, size, parts[i], strlen(parts[i]))) return true;
    return false;
}

/* Returns the size of the part by which a message is grouped. That ends with the type of its exception, as in
 * "exit status 1: KeyError: 7". A message without a type, or with a general one, counts as a whole. */
static size_t grouped_size(const char *message) {
    for (const char *word = message, *end; *word; word = end + (*end != 0)) {
        const char *name = word;
        for (end = word; isalnum((unsigned char)*end) || *end == '_' || *end == '.' || *end == '$'; end++)
            if (*end == '.') name = end + 1;
        bool begins_part = word == message || word[-1] == '"' || (word - message > 1 && word[-2] == ':');
        if (!begins_part || (*end && *end != ':') || !is_type(name, (size_t)(end - name), name > word)) continue;
        return is_general_type(name, (size_t)(end - name)) ? strlen(message) : (size_t)(end - message);
    }
    return strlen(message);
}

static bool ends_word(const char *text, size_t at) {
    return !text[at] || text[at] == ' ';
}

/* Cuts the message of a group to the words with which the other one begins, too. The first `kept` bytes are equal. */
static void keep_common_words(char *message, const char *other, size_t kept) {
    size_t size = kept, least = kept;
    for (;; size++) {
        if (ends_word(message, size) && ends_word(other, size)) kept = size;
        if (!message[size] || message[size] != other[size]) break;
    }
    message[kept == least + 1 ? least : kept] = 0; /* the type alone needs no colon */
}

void failure_groups_add(struct failure_groups *all, const char *test, const char *message, uint64_t count,
                        bool is_allowed, bool is_suggested) {
    bool is_new;
    size_t size = grouped_size(message);
    uint64_t key = hash_bytes(bytes_of(message, size), hash_bytes(bytes_str(test), is_allowed));
    uint64_t *index = map64_put(&all->indices, key, &is_new);
    if (is_new) {
        *index = all->count;
        ARRAY_ROOM(all->list, all->count, all->capacity);
        all->list[all->count++] = (struct failure_group){xstrdup(test), xstrdup(message), 0, is_allowed, true};
    }
    keep_common_words(all->list[*index].message, message, size);
    all->list[*index].is_suggested &= is_suggested;
    all->list[*index].count += count;
}

static int order_groups(const void *left, const void *right) {
    const struct failure_group *a = left, *b = right;
    if (a->is_allowed != b->is_allowed) return a->is_allowed - b->is_allowed;
    if (a->count != b->count) return order_u64(&b->count, &a->count);
    return strcmp(a->test, b->test) ? strcmp(a->test, b->test) : strcmp(a->message, b->message);
}

void failure_groups_sort(struct failure_groups *all) {
    if (all->count) qsort(all->list, all->count, sizeof *all->list, order_groups);
    map64_free(&all->indices);
    all->indices = (struct map64){};
}

struct failure_groups failure_groups_of(const struct facts *f) {
    const struct test_events *t = &f->tests.events;
    struct failure_groups all = {.has_list = t->has_allowed, .is_compose = t->is_compose};
    for (size_t i = 0; i < t->failures_count; i++) {
        const struct test_failure *failure = &t->failures[i];
        if (failure->execution >= t->count || !test_is_disturbed(f, &t->list[failure->execution])) continue;
        uint32_t test = failure->test != NO_STRING ? failure->test : t->list[failure->execution].name;
        const char *message = history_text(f->history, failure->message);
        char *head = failure->kind == TEST_REPORT_UNREADABLE ? xstrdup(message) : head_of(message);
        /* A single word, such as "Failed" or "AssertionError", may be a part of every message. */
        bool is_suggested = !t->has_allowed && failure->kind == TEST_HAS_REASON && strchr(head, ' ');
        failure_groups_add(&all, history_text(f->history, test), head, 1, failure_is_allowed(f, failure), is_suggested);
        free(head);
    }
    failure_groups_sort(&all);
    return all;
}

/* YAML and Lua agree on these escapes. Compose would take a single dollar sign for a variable. */
static void print_quoted(const char *text, bool is_compose, struct buffer *out) {
    buffer_printf(out, "\"");
    for (; *text; text++)
        buffer_printf(out, "%s%c", strchr("\"\\", *text) ? "\\" : *text == '$' && is_compose ? "$" : "", *text);
    buffer_printf(out, "\"");
}

static bool is_printed(const struct failure_groups *all, size_t i) {
    return i < PRINTED_MAX || i + PRINTED_MAX >= all->count;
}

static bool repeats_a_message(const struct failure_groups *all, size_t i) {
    for (size_t j = 0; j < i; j++)
        if (is_printed(all, j) && all->list[j].is_suggested && strcmp(all->list[j].message, all->list[i].message) == 0)
            return true;
    return false;
}

size_t failure_groups_suggest(const struct failure_groups *all, struct buffer *out) {
    buffer_printf(out, "allowed_failures%s", all->is_compose ? ": [" : " = { ");
    size_t items = 0, left_out = 0;
    for (size_t i = 0; i < all->count; i++) {
        left_out += is_printed(all, i) && !all->list[i].is_suggested;
        if (!is_printed(all, i) || !all->list[i].is_suggested || repeats_a_message(all, i)) continue;
        buffer_printf(out, "%s", items++ ? ", " : "");
        print_quoted(all->list[i].message, all->is_compose, out);
    }
    buffer_printf(out, "%s", all->is_compose ? "]" : items ? " }," : "},");
    return left_out;
}

static void print_line_to_add(const struct failure_groups *all, struct buffer *out) {
    buffer_printf(out,
                  "harrow cannot tell which of these are bugs. Add this line %s, and keep only the failures\n"
                  "that faults may cause. Any other failure is then invalid:\n  ",
                  all->is_compose ? "under x-harrow" : "to the target file");
    size_t left_out = failure_groups_suggest(all, out);
    buffer_printf(out, "\n");
    if (left_out)
        buffer_printf(out,
                      "The line leaves out %zu message%s that any failure might have. Add only a part that names the\n"
                      "reason, or let the tests report one (harrow help test-output).\n",
                      left_out, plural(left_out));
}

/* A rare failure is more likely a bug than a frequent one, so a long list loses its middle. */
void failure_groups_print(const struct failure_groups *all, const char *unit, struct buffer *out) {
    if (!all->count) return;
    buffer_printf(out, "These tests failed during faults:\n");
    for (size_t i = 0; i < all->count; i++) {
        const struct failure_group *g = &all->list[i];
        if (i == PRINTED_MAX && all->count > 2 * PRINTED_MAX)
            buffer_printf(out, "  and %zu more group%s, which --json lists\n", all->count - 2 * PRINTED_MAX,
                          plural(all->count - 2 * PRINTED_MAX));
        if (!is_printed(all, i)) continue;
        buffer_printf(out, "  %3lu %s%-1s  %s%s: %s\n", g->count, unit, plural(g->count),
                      g->is_allowed   ? "allowed      "
                      : all->has_list ? "NOT ALLOWED  "
                                      : "",
                      g->test, g->message);
    }
    if (!all->has_list) print_line_to_add(all, out);
}

void failure_groups_free(struct failure_groups *all) {
    for (size_t i = 0; i < all->count; i++) {
        free(all->list[i].test);
        free(all->list[i].message);
    }
    free(all->list);
    map64_free(&all->indices);
    *all = (struct failure_groups){};
}
