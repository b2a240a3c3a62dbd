/* The table of the kinds of cause, and the texts that follow from an id. */
#include "base/causes.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

const struct cause_row cause_rows[CAUSE_KINDS] = {
#define CAUSE(constant, ...) {__VA_ARGS__},
#include "base/causes.def"
};

void format_cause(char *text, size_t size, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *whole = xvformat(format, arguments);
    va_end(arguments);

    if ((size_t)snprintf(text, size, "%s", whole) >= size) {
        size_t kept = size - sizeof " ... #12345678";
        snprintf(text + kept, size - kept, " ... #%08x", (uint32_t)hash_bytes(bytes_str(whole), 0));
    }
    free(whole);
}

struct cause_text cause_kind_wording(enum cause_kind kind, const char *detail) {
    struct cause_text out = {""};
    const char *wording = cause_rows[kind].wording, *gap = strstr(wording, "%s");
    if (strncmp(wording, "a %s", 4) == 0 && *detail && strchr("aeiou", *detail))
        string_append(out.text, sizeof out.text, "an %s%s", detail, gap + 2);
    else if (gap)
        string_append(out.text, sizeof out.text, "%.*s%s%s", (int)(gap - wording), wording, detail, gap + 2);
    else
        string_append(out.text, sizeof out.text, "%s", wording);
    return out;
}

struct parsed_id {
    const char *slash, *end; /* of "CHECK/KIND"; NULL if the text is not an id */
    enum cause_kind kind;
};

/* The name of a user's check may have slashes too, so this looks for the first one that a kind follows. */
static struct parsed_id parse(const char *id) {
    for (const char *slash = strchr(id, '/'); slash; slash = strchr(slash + 1, '/')) {
        size_t size = strcspn(slash + 1, ":");
        for (enum cause_kind kind = 0; kind < CAUSE_KINDS; kind++)
            if (strlen(cause_rows[kind].id) == size && memcmp(cause_rows[kind].id, slash + 1, size) == 0)
                return (struct parsed_id){slash, slash + 1 + size, kind};
    }
    return (struct parsed_id){0};
}

const char *cause_title(const char *id) {
    struct parsed_id p = parse(id);
    return p.slash ? cause_rows[p.kind].title : NULL;
}

struct cause_text cause_wording(const char *id) {
    struct parsed_id p = parse(id);
    struct cause_text out, kind = {""};
    if (p.slash) kind = cause_kind_wording(p.kind, p.end + strnlen(p.end, strlen(": ")));
    int before = (int)(p.slash ? (size_t)(p.slash - id) : strlen(id));
    format_cause(out.text, WORDING_BYTES, "%.*s%s%s", before, id, *kind.text ? ": " : "", kind.text);
    return out;
}

struct cause_text cause_label(const char *id) {
    struct cause_text out = {""};
    const char *title = cause_title(id);
    string_append(out.text, sizeof out.text, "%s", id);
    if (title) string_append(out.text, sizeof out.text, " (%s)", title);
    return out;
}

bool cause_is(const char *id, const char *stored) {
    return strcmp(id, stored) == 0 || strcmp(cause_wording(id).text, stored) == 0;
}

bool cause_is_named_in(const char *id, const char *text) {
    struct parsed_id p = parse(id);
    const char *check = p.slash;
    while (check && check > id && check[-1] != ' ') check--;
    return check && memmem(text, strlen(text), check, (size_t)(p.end - check));
}
