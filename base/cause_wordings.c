/* Gives the causes that 0.6.0 has stored their ids (causes.h). Such a cause is "LOCATION: CHECK: WORDING", where the
 * location is optional, and the kind `failed` has no wording. */
#include <stdlib.h>

#include "base/causes.h"

/* The wording of these kinds is little more than their detail, so only the check tells them from others. A test that
 * neither "fails" nor "hangs" has broken an assertion. */
static const struct {
    const char *check;
    enum cause_kind kind;
} kinds_of_checks[] = {{"invariants", CAUSE_INVARIANT}, {"protocol", CAUSE_PROTOCOL_ERROR},
                       {"assertions", CAUSE_ASSERTION}, {"tests", CAUSE_FAILED_TEST},
                       {"tests", CAUSE_HUNG_TEST},      {"tests", CAUSE_ASSERTION}};

/* Returns the text in place of "%s", which the caller frees; or NULL if the kind has another wording. */
static char *match(enum cause_kind kind, const char *text) {
    const char *wording = cause_rows[kind].wording, *gap = strstr(wording, "%s");
    if (!gap) return strcmp(wording, text) == 0 ? xstrdup("") : nullptr;

    size_t before = (size_t)(gap - wording), after = strlen(gap + 2), size = strlen(text);
    if (strncmp(wording, "a %s", 4) == 0 && strncmp(text, "an ", 3) == 0)
        before++;
    else if (strncmp(wording, text, before) != 0)
        return nullptr;
    if (size <= before + after || strcmp(text + size - after, gap + 2) != 0) return nullptr;
    return xformat("%.*s", (int)(size - before - after), text + before);
}

static char *find_kind(struct bytes check, const char *text, enum cause_kind *kind) {
    char *detail = nullptr;
    for (*kind = 0; *kind < CAUSE_KINDS; ++*kind) {
        const char *wording = cause_rows[*kind].wording;
        if (wording && *wording != '%' && (detail = match(*kind, text))) return detail;
    }
    for (size_t i = 0; i < sizeof kinds_of_checks / sizeof *kinds_of_checks && !detail; i++)
        if (bytes_equal(check, bytes_str(kinds_of_checks[i].check)))
            detail = match(*kind = kinds_of_checks[i].kind, text);
    return detail;
}

struct cause_text cause_of_wording(const char *stored) {
    struct cause_text id = {""};
    const char *check = stored, *end = strchrnul(stored, ':');
    if (*end && end[1] == ' ' && (strncmp(stored, "in ", 3) == 0 || strncmp(stored, "seen through ", 13) == 0))
        end = strchrnul(check = end + 2, ':');

    enum cause_kind kind = CAUSE_FAILED;
    const char *wording = end + strnlen(end, strlen(": "));
    bool is_id = cause_title(stored) && memchr(check, '/', (size_t)(end - check));
    char *detail = is_id ? nullptr : find_kind(bytes_of(check, (size_t)(end - check)), wording, &kind);
    if (!detail) {
        format_cause(id.text, CAUSE_BYTES, "%s", stored);
        return id;
    }

    bool has_place =
        kind == CAUSE_CRASH || kind == CAUSE_LOGGED_FAILURE || kind == CAUSE_CLIENT_CRASH || kind == CAUSE_STAYS_DOWN;
    char *lasting = has_place ? without_positions(detail, true) : xstrdup(detail);
    format_cause(id.text, CAUSE_BYTES, "%.*s/%s%s%s", (int)(end - stored), stored, cause_rows[kind].id,
                 *lasting ? ": " : "", lasting);
    free(lasting);
    free(detail);
    return id;
}
