/* The table of the kinds of cause, and the texts that follow from an id. */
#include "base/causes.h"

#include <ctype.h>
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

/* Returns the size of a line number such as ":63" at this point of the text, or 0. It follows the name of a file. */
static size_t line_number_size(const char *text, const char *at) {
    if (at == text || at[-1] == ' ' || *at != ':' || !isdigit((unsigned char)at[1])) return 0;
    size_t size = 1 + strspn(at + 1, "0123456789");
    return strchr(":, ", at[size]) ? size : 0;
}

static size_t address_size(const char *at) {
    static const char start[] = "+0x";
    return strncmp(at, start, strlen(start)) ? 0 : strlen(start) + strspn(at + strlen(start), "0123456789abcdef");
}

char *without_positions(const char *text, bool drops_addresses) {
    char *copy = xstrdup(text), *to = copy;
    for (const char *at = text; *at;) {
        size_t dropped = line_number_size(text, at) + (drops_addresses ? address_size(at) : 0);
        if (!dropped) *to++ = *at;
        at += dropped ? dropped : 1;
    }
    *to = 0;
    return copy;
}

bool has_line_and_message(const char *text) {
    const char *at = text;
    while (*at && !line_number_size(text, at)) at++;
    const char *separator = strstr(at, ": ");
    return separator && separator[2];
}

/* Ids never change between releases. A long detail has always been cut as if its kind's wording stood before it. */
constexpr size_t KIND_AND_DETAIL_BYTES = 232;
constexpr size_t CHECK_KIND_AND_DETAIL_BYTES = 256;

static int size_before_detail(enum cause_kind kind) {
    return cause_rows[kind].wording ? (int)strcspn(cause_rows[kind].wording, "%") : 0;
}

size_t cause_detail_bytes(enum cause_kind kind) {
    return KIND_AND_DETAIL_BYTES - (size_t)size_before_detail(kind);
}

void format_crash(char id[CAUSE_BYTES], const char *check, enum cause_kind kind, const char *place) {
    char whole[CHECK_KIND_AND_DETAIL_BYTES], *lasting = without_positions(place, true);
    int size = size_before_detail(kind);
    format_cause(whole, sizeof whole, "%s: %.*s%s", check, size, size ? cause_rows[kind].wording : "", lasting);
    const char *detail = whole + strnlen(whole, strlen(check) + strlen(": ") + (size_t)size);
    format_cause(id, CAUSE_BYTES, "%s/%s: %s", check, cause_rows[kind].id, detail);
    free(lasting);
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
    return (struct parsed_id){};
}

const char *cause_title(const char *id) {
    struct parsed_id p = parse(id);
    if (!p.slash) return nullptr;
    return p.kind == CAUSE_VIOLATION && *cause_detail(id) ? cause_detail(id) : cause_rows[p.kind].title;
}

const char *cause_detail(const char *id) {
    struct parsed_id p = parse(id);
    return p.slash ? p.end + strnlen(p.end, strlen(": ")) : "";
}

struct cause_text cause_label(const char *id) {
    struct cause_text out = {""};
    const char *title = cause_title(id);
    string_append(out.text, sizeof out.text, "%s", id);
    if (title && title != cause_detail(id)) string_append(out.text, sizeof out.text, " (%s)", title);
    return out;
}

bool cause_matches(const char *id, const char *wanted) {
    size_t size = strlen(wanted);
    if (strncmp(id, wanted, size) != 0) return false;
    if (!id[size]) return true;

    struct parsed_id p = parse(wanted);
    bool names_request = p.kind == CAUSE_NODE_UNAVAILABLE || p.kind == CAUSE_CLUSTER_UNAVAILABLE;
    if (!p.slash || !(names_request || p.kind == CAUSE_FAILED_FINAL_READS) || id[size] != ':') return false;
    return !*p.end || (names_request && !strchr(cause_detail(wanted), ':')); /* an answer may have a colon, too */
}

bool cause_is_named_in(const char *id, const char *text) {
    struct parsed_id p = parse(id);
    const char *check = p.slash;
    while (check && check > id && check[-1] != ' ') check--;
    return check && memmem(text, strlen(text), check, (size_t)(p.end - check));
}
