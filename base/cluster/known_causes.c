/* Compares the names of failures with the entries of `known`, whatever the line numbers in them. */
#include "base/cluster/known_causes.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/causes.h"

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

static char *copy_without(const char *text, bool drops_addresses) {
    char *copy = xstrdup(text), *to = copy;
    for (const char *at = text; *at;) {
        size_t dropped = line_number_size(text, at) + (drops_addresses ? address_size(at) : 0);
        if (!dropped) *to++ = *at;
        at += dropped ? dropped : 1;
    }
    *to = 0;
    return copy;
}

char *without_positions(const char *name) {
    return copy_without(name, true);
}

/* Whether a message follows the first line number. */
static bool has_line_and_message(const char *text) {
    const char *at = text;
    while (*at && !line_number_size(text, at)) at++;
    const char *separator = strstr(at, ": ");
    return separator && separator[2];
}

/* The line number of an entry may be out of date, so "log.c:63 in append: bad index" also matches line 64. But
 * "log.c:63" and "server+0x1a2b: SIGSEGV" must match exactly. Without positions, they would hide other crashes. */
static bool entry_matches(const char *entry, const char *name) {
    if (strstr(name, entry)) return true;
    if (!has_line_and_message(entry)) return false;
    char *short_entry = copy_without(entry, false), *short_name = copy_without(name, false);
    bool matches = strstr(short_name, short_entry);
    free(short_entry);
    free(short_name);
    return matches;
}

/* An entry matches an id only if it has the whole "CHECK/KIND". Otherwise "set/lost-element" would hide a failure of
 * `g-set`, and an entry such as "stale" would hide more than it did before there were ids. */
uint64_t known_causes_matching(const struct known_causes *known, const char *id, const char *name, uint32_t location) {
    uint64_t mask = 0;
    for (size_t i = 0; i < known->count && i < KNOWN_CAUSES_MAX; i++) {
        const struct known_cause *k = &known->items[i];
        if (!k->text || (k->nodes && k->nodes != location)) continue;
        bool has_id = cause_is_named_in(id, k->text) && entry_matches(k->text, id);
        has_id |=
            *id && strncmp(k->text, id, strlen(id)) == 0 && strncmp(k->text + strlen(id), " (", 2) == 0; /* a label */
        if (has_id || entry_matches(k->text, cause_wording(id).text) || entry_matches(k->text, name))
            mask |= UINT64_C(1) << i;
    }
    return mask;
}
