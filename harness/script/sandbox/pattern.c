/* Charges Lua's pattern functions to the instruction budget. Lua's matcher backtracks and cannot be interrupted, and
 * its time can grow with a power of the subject's length. So a dry run first takes the same steps and counts them.
 * Malformed patterns are left for Lua to report. */
#include "harness/script/sandbox/sandbox.h"

#include <ctype.h>

#define CAPTURES_MAX 32 /* this and MATCH_DEPTH_MAX are the limits of Lua's own matcher */
#define MATCH_DEPTH_MAX 200
#define STEPS_PER_CHARGE 1024

struct match_dry_run {
    lua_State *L;
    const char *subject, *subject_end, *pattern_end; /* both ends point to a NUL */
    size_t steps;
    uint32_t depth, captures_count;
    struct {
        const char *start, *end; /* start is NULL for a position capture; end is NULL while the capture is open */
    } captures[CAPTURES_MAX];
};

static const char *match_pattern(struct match_dry_run *d, const char *s, const char *p);

static void count_step(struct match_dry_run *d) {
    if (++d->steps % STEPS_PER_CHARGE == 0) script_charge(d->L, STEPS_PER_CHARGE);
}

/* Returns the end of the character or class at p. For a malformed item, the result is past the end of the pattern. */
static const char *pattern_item_end(const struct match_dry_run *d, const char *p) {
    if (*p == '%') return p + 2;
    if (*p != '[') return p + 1;
    p += p[1] == '^' ? 2 : 1;
    do { /* a ] at the start of a set is a literal character */
        if (p >= d->pattern_end) return d->pattern_end + 1;
        p += *p == '%' ? 2 : 1;
    } while (p >= d->pattern_end || *p != ']');
    return p + 1;
}

static bool is_in_char_class(char c, char class) {
    static const char letters[] = "acdglpsuwx";
    static int (*const tests[])(int) = {isalpha, iscntrl, isdigit, isgraph, islower,
                                        ispunct, isspace, isupper, isalnum, isxdigit};
    const char *letter = memchr(letters, tolower((unsigned char)class), sizeof letters - 1);
    if (!letter) return class == c;
    return !tests[letter - letters]((unsigned char)c) == !!isupper((unsigned char)class);
}

/* Whether c is in the set that starts with [ at p and ends just before `end`. */
static bool is_in_char_set(struct match_dry_run *d, char c, const char *p, const char *end) {
    bool inverted = p[1] == '^', in = false;
    for (p += 1 + inverted; p < end - 1 && !in; p++) {
        count_step(d);
        if (*p == '%') {
            in = is_in_char_class(c, *++p);
        } else if (p[1] == '-' && p + 2 < end - 1) {
            in = (unsigned char)p[0] <= (unsigned char)c && (unsigned char)c <= (unsigned char)p[2];
            p += 2;
        } else {
            in = *p == c;
        }
    }
    return in != inverted;
}

static bool matches_one_char(struct match_dry_run *d, const char *s, const char *p, const char *end) {
    count_step(d);
    if (s == d->subject_end) return false;
    switch (*p) {
    case '.': return true;
    case '%': return is_in_char_class(*s, p[1]);
    case '[': return is_in_char_set(d, *s, p, end);
    default: return *p == *s;
    }
}

/* Matches a greedy repetition (* or +), and tries the longest match first. */
static const char *match_longest(struct match_dry_run *d, const char *s, const char *p, const char *end) {
    const char *at = s, *result;
    while (matches_one_char(d, at, p, end)) at++;
    while (!(result = match_pattern(d, at, end + 1)) && at > s) at--;
    return result;
}

static const char *match_shortest(struct match_dry_run *d, const char *s, const char *p, const char *end) {
    const char *result;
    while (!(result = match_pattern(d, s, end + 1)) && matches_one_char(d, s, p, end)) s++;
    return result;
}

/* Matches one item with its repetition, and advances *p past all of the pattern that this consumed. */
static const char *match_item(struct match_dry_run *d, const char *s, const char **p) {
    const char *item = *p, *end = pattern_item_end(d, item), *result = nullptr;
    if (end > d->pattern_end) return nullptr;
    bool once = matches_one_char(d, s, item, end);
    switch (*end) {
    case '?':
        *p = end + 1;
        if (!once || !(result = match_pattern(d, s + 1, end + 1))) return s;
        break;
    case '+': result = once ? match_longest(d, s + 1, item, end) : nullptr; break;
    case '*': result = match_longest(d, s, item, end); break;
    case '-': result = match_shortest(d, s, item, end); break;
    default: *p = end; return once ? s + 1 : nullptr;
    }
    *p = d->pattern_end;
    return result;
}

static const char *match_balanced(struct match_dry_run *d, const char *s, char open, char close) {
    if (s == d->subject_end || *s != open) return nullptr;
    for (size_t depth = 1; ++s < d->subject_end;) {
        count_step(d);
        if (*s == close && --depth == 0) return s + 1;
        if (*s == open && open != close) depth++;
    }
    return nullptr;
}

/* Matches %f[set]: the position between a character outside the set and a character in the set. */
static const char *match_frontier(struct match_dry_run *d, const char *s, const char **p) {
    const char *set = *p + 2, *end = pattern_item_end(d, set);
    if (*set != '[' || end > d->pattern_end) return nullptr;
    *p = end;
    return !is_in_char_set(d, s == d->subject ? 0 : s[-1], set, end) && is_in_char_set(d, *s, set, end) ? s : nullptr;
}

static const char *match_capture_start(struct match_dry_run *d, const char *s, const char *p) {
    if (d->captures_count == CAPTURES_MAX) return nullptr;
    bool position = *p == ')';
    d->captures[d->captures_count].start = position ? nullptr : s;
    d->captures[d->captures_count++].end = position ? s : nullptr;
    const char *result = match_pattern(d, s, p + position);
    if (!result) d->captures_count--;
    return result;
}

static const char *match_capture_end(struct match_dry_run *d, const char *s, const char *p) {
    uint32_t i = d->captures_count;
    while (i > 0 && d->captures[i - 1].end) i--;
    if (i == 0) return nullptr;
    d->captures[i - 1].end = s;
    const char *result = match_pattern(d, s, p);
    if (!result) d->captures[i - 1].end = nullptr;
    return result;
}

/* Matches a back reference, such as %1. */
static const char *match_back_reference(struct match_dry_run *d, const char *s, uint32_t i) {
    if (i >= d->captures_count || !d->captures[i].start || !d->captures[i].end) return nullptr;
    for (const char *at = d->captures[i].start; at < d->captures[i].end; at++, s++) {
        count_step(d);
        if (s == d->subject_end || *s != *at) return nullptr;
    }
    return s;
}

/* Matches the pattern from p against the subject from s. Returns the end of the match, or NULL. */
static const char *match_pattern(struct match_dry_run *d, const char *s, const char *p) {
    if (d->depth == MATCH_DEPTH_MAX) return nullptr;
    d->depth++;
    while (s && p < d->pattern_end) {
        char next = *p == '%' ? p[1] : 0;
        count_step(d);
        if (*p == '(' || *p == ')') {
            s = *p == '(' ? match_capture_start(d, s, p + 1) : match_capture_end(d, s, p + 1);
            break;
        }
        if (*p == '$' && p + 1 == d->pattern_end) {
            s = s == d->subject_end ? s : nullptr;
            break;
        }
        if (next == 'b') {
            s = p + 4 <= d->pattern_end ? match_balanced(d, s, p[2], p[3]) : nullptr;
            p += 4;
        } else if (next == 'f') {
            s = match_frontier(d, s, &p);
        } else if (isdigit((unsigned char)next)) {
            s = match_back_reference(d, s, (uint32_t)(next - '1'));
            p += 2;
        } else {
            s = match_item(d, s, &p);
        }
    }
    d->depth--;
    return s;
}

int pattern_call(lua_State *L) {
    size_t subject_size, pattern_size;
    const char *name = lua_tostring(L, lua_upvalueindex(2)), *last = nullptr;
    struct match_dry_run d = {.L = L, .subject = luaL_checklstring(L, 1, &subject_size)};
    const char *pattern = luaL_checklstring(L, 2, &pattern_size);
    d.subject_end = d.subject + subject_size;
    d.pattern_end = pattern + pattern_size;
    bool is_gmatch = strcmp(name, "gmatch") == 0, is_gsub = strcmp(name, "gsub") == 0;
    bool anchored = *pattern == '^' && !is_gmatch;
    lua_Integer size = (lua_Integer)subject_size, from = is_gsub ? 1 : luaL_optinteger(L, 3, 1);
    if (from < 0) from = from < -size ? 1 : from + size + 1;
    if (strcmp(name, "find") == 0 && lua_toboolean(L, 4)) { /* a plain search, which needs no dry run */
        script_charge(L, (subject_size + pattern_size) / 16);
        from = size + 2;
    }
    for (const char *s = d.subject + (from > 0 ? from - 1 : 0); from <= size + 1 && s <= d.subject_end;) {
        d.captures_count = 0;
        const char *end = match_pattern(&d, s, pattern + anchored);
        if (anchored || (end && !is_gmatch && !is_gsub)) break;
        s = end && end != last ? end : s + 1;
        if (end) last = end;
    }
    script_charge(L, d.steps % STEPS_PER_CHARGE);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}
