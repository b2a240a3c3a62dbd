/* Groups and prints the tests that failed during faults; see the header. */
#include "harness/run/judge/test_failures.h"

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

/* Returns the part of a message by which failures are grouped. It is a substring, so it also works as an item of
 * `allowed_failures`. It leaves out what varies between equal failures: memory addresses, pytest's "+ where" details,
 * and the prefix "AssertionError: ", which pytest adds only sometimes. */
static char *head_of(const char *message) {
    static const char *const ends[] = {" 0x", " + where "};
    if (strstr(message, "AssertionError: assert ") == message) message += strlen("AssertionError: ");
    int size = utf8_prefix(message, HEAD_BYTES_MAX);
    const char *space = message[size] ? memrchr(message, ' ', (size_t)size + 1) : nullptr;
    if (space && space - message > HEAD_BYTES_MAX / 4) size = (int)(space - message);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        const char *end = strstr(message, ends[i]);
        if (end && end > message && end - message < size) size = (int)(end - message);
    }
    while (size > 1 && message[size - 1] == ' ') size--;
    return xformat("%.*s", size, message);
}

void failure_groups_add(struct failure_groups *all, const char *test, const char *message, uint64_t count,
                        bool is_allowed, bool is_suggested) {
    bool is_new;
    uint64_t key = hash_bytes(bytes_str(message), hash_bytes(bytes_str(test), is_allowed));
    uint64_t *index = map64_put(&all->indices, key, &is_new);
    if (is_new) {
        *index = all->count;
        ARRAY_ROOM(all->list, all->count, all->capacity);
        all->list[all->count++] = (struct failure_group){xstrdup(test), xstrdup(message), 0, is_allowed, true};
    }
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

static void print_line_to_add(const struct failure_groups *all, struct buffer *out) {
    buffer_printf(out,
                  "harrow cannot tell which of these are bugs. Add this line %s, keep only what faults may cause,\n"
                  "and any other failure will be invalid:\n  allowed_failures%s",
                  all->is_compose ? "under x-harrow" : "to the target file", all->is_compose ? ": [" : " = { ");
    size_t items = 0, left_out = 0;
    for (size_t i = 0; i < all->count; i++) {
        left_out += is_printed(all, i) && !all->list[i].is_suggested;
        if (!is_printed(all, i) || !all->list[i].is_suggested || repeats_a_message(all, i)) continue;
        buffer_printf(out, "%s", items++ ? ", " : "");
        print_quoted(all->list[i].message, all->is_compose, out);
    }
    buffer_printf(out, "%s\n", all->is_compose ? "]" : items ? " }," : "},");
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
