/* Compares the names of failures with the entries of `known`, whatever the line numbers in them. */
#include "base/cluster/known_causes.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/causes.h"

/* The line number of an entry may be out of date, so "log.c:63 in append: bad index" also matches line 64. But
 * "log.c:63" and "server+0x1a2b: SIGSEGV" must match exactly. Without positions, they would hide other crashes. */
static bool entry_matches(const char *entry, const char *name) {
    if (strstr(name, entry)) return true;
    if (!has_line_and_message(entry)) return false;
    char *short_entry = without_positions(entry, false), *short_name = without_positions(name, false);
    bool matches = strstr(short_name, short_entry);
    free(short_entry);
    free(short_name);
    return matches;
}

/* A label is an id with its title, as harrow prints it. */
static bool label_matches(const char *entry, const char *id) {
    for (const char *title = entry; *id && (title = strstr(title, " (")); title++) {
        char wanted[CAUSE_BYTES];
        snprintf(wanted, sizeof wanted, "%.*s", (int)(title - entry), entry);
        if (cause_matches(id, wanted)) return true;
    }
    return false;
}

/* An entry matches an id only if it has the whole "CHECK/KIND". Otherwise "set/lost-element" would hide a failure of
 * `g-set`, and "stale" would hide several kinds. */
uint64_t known_causes_matching(const struct known_causes *known, const char *id, const char *place, uint32_t location) {
    uint64_t mask = 0;
    for (size_t i = 0; i < known->count && i < KNOWN_CAUSES_MAX; i++) {
        const struct known_cause *k = &known->items[i];
        if (!k->text || (k->nodes && k->nodes != location)) continue;
        bool has_id = (cause_is_named_in(id, k->text) && entry_matches(k->text, id)) || label_matches(k->text, id);
        if (has_id || entry_matches(k->text, cause_detail(id)) || entry_matches(k->text, place))
            mask |= UINT64_C(1) << i;
    }
    return mask;
}
