/* Reads the field `logs` of a target file, and matches lines against its patterns. */
#include "targets/runtime/internal.h"

#include <lualib.h>
#include <stdlib.h>

static const char *const default_failures[] = {
    "^panic: ",                     /* Go */
    "^fatal error: ",               /* Go's runtime */
    "^WARNING: DATA RACE",          /* Go's race detector */
    "^thread '.*panicked at ",      /* Rust */
    "^==%d+== ?%u+: %a+Sanitizer",  /* AddressSanitizer and its relatives */
    "^WARNING: ThreadSanitizer: ",  /* which prints no process id */
    "^%S+:%d+:%d+: runtime error:", /* UndefinedBehaviorSanitizer */
};

/* Lua notices a malformed pattern only when a line matches up to the mistake, which may be never. */
static bool is_well_formed(const char *p) {
    int depth = 0;
    for (bool in_set = false; *p || in_set; p++) {
        if (!*p || (*p == '%' && !p[1])) return false;
        if (*p == '%') {
            size_t size = !in_set && p[1] == 'b' ? 3 : 1;
            if (strlen(p + 1) < size) return false;
            p += size;
        } else if (in_set) {
            in_set = *p != ']';
        } else if (*p == '[') {
            in_set = true;
            p += p[1] == '^';
            p += p[1] == ']'; /* the first character of a set stands for itself */
        } else if ((depth += (*p == '(') - (*p == ')')) < 0) {
            return false;
        }
    }
    return depth == 0;
}

static struct log_pattern *add_pattern(lua_State *L, struct log_patterns *all, const char *pattern) {
    if (all->count == LOG_PATTERNS_MAX) raise_field_error(L, "logs", "'%s' has too many patterns", NULL);
    if (!*pattern || !is_well_formed(pattern))
        raise_field_error(L, "logs", "%s: \"%s\" is not a Lua pattern; write %% before ( ) [ and %%", pattern);
    all->items[all->count] = (struct log_pattern){.kind = LOG_DEFAULT_FAILURE, .pattern = xstrdup(pattern)};
    return &all->items[all->count++];
}

_Noreturn static void raise_wrong_form(lua_State *L) {
    raise_field_error(L, "logs",
                      "'%s' must look like { failures = { PATTERN }, moments = { NAME = PATTERN }, defaults = false }",
                      "");
}

static void read_patterns(lua_State *L, struct log_patterns *all, const char *field, bool named) {
    int type = lua_getfield(L, -1, field);
    if (type != LUA_TNIL && type != LUA_TTABLE) raise_wrong_form(L);
    if (type == LUA_TTABLE) {
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
            if (lua_type(L, -2) != (named ? LUA_TSTRING : LUA_TNUMBER) || lua_type(L, -1) != LUA_TSTRING)
                raise_wrong_form(L);
            struct log_pattern *p = add_pattern(L, all, lua_tostring(L, -1));
            p->kind = named ? LOG_MOMENT : LOG_FAILURE;
            if (named) p->moment = xstrdup(lua_tostring(L, -2));
        }
    }
    lua_pop(L, 1);
}

static int compare_moments(const void *a, const void *b) {
    return strcmp(((const struct log_pattern *)a)->moment, ((const struct log_pattern *)b)->moment);
}

void logs_read(lua_State *L, struct third_party_target *t) {
    struct log_patterns *all = &t->logs;
    int top = lua_gettop(L);
    if (lua_getfield(L, -1, "logs") == LUA_TNIL) lua_newtable(L);
    bool defaults = true;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
        if (strcmp(key, "defaults") == 0 && lua_isboolean(L, -1))
            defaults = lua_toboolean(L, -1);
        else if (strcmp(key, "failures") != 0 && strcmp(key, "moments") != 0)
            raise_wrong_form(L);
    }
    for (size_t i = 0; defaults && i < sizeof default_failures / sizeof *default_failures; i++)
        add_pattern(L, all, default_failures[i]);
    read_patterns(L, all, "failures", false);
    uint32_t first = all->count;
    read_patterns(L, all, "moments", true);
    qsort(all->items + first, all->count - first, sizeof *all->items, compare_moments);
    lua_settop(L, top);
}

void log_patterns_free(struct third_party_target *t) {
    for (uint32_t i = 0; i < t->logs.count; i++) {
        free(t->logs.items[i].pattern);
        free(t->logs.items[i].moment);
    }
}

const struct log_patterns *third_party_log_patterns(const struct third_party_target *t) {
    static struct log_patterns defaults;
    for (; !t && defaults.count < sizeof default_failures / sizeof *default_failures; defaults.count++)
        defaults.items[defaults.count].pattern = xstrdup(default_failures[defaults.count]);
    return t ? &t->logs : &defaults;
}

size_t third_party_log_moments(const struct third_party_target *t, const char *names[LOG_PATTERNS_MAX]) {
    size_t count = 0;
    for (uint32_t i = 0; i < t->logs.count; i++)
        if (t->logs.items[i].moment) names[count++] = t->logs.items[i].moment;
    return count;
}

struct log_matcher {
    lua_State *L; /* holds only string.find, at index 1; no code of the target file runs in it */
    const struct log_patterns *patterns;
};

struct log_matcher *log_matcher_new(const struct third_party_target *t, struct error *e) {
    lua_State *L = luaL_newstate();
    if (!L) {
        error_set(e, "not enough memory for a Lua state");
        return NULL;
    }
    luaL_requiref(L, LUA_STRLIBNAME, luaopen_string, false);
    lua_getfield(L, 1, "find");
    lua_replace(L, 1);
    struct log_matcher *m = xmalloc(sizeof *m);
    *m = (struct log_matcher){L, third_party_log_patterns(t)};
    return m;
}

void log_matcher_free(struct log_matcher *m) {
    if (m) lua_close(m->L);
    free(m);
}

int log_matcher_match(struct log_matcher *m, struct bytes line, uint64_t *matches, struct error *e) {
    lua_State *L = m->L;
    *matches = 0;
    lua_settop(L, 1);
    lua_pushlstring(L, (const char *)line.data, line.size);
    for (uint32_t i = 0; i < m->patterns->count; i++, lua_pop(L, 1)) {
        const char *pattern = m->patterns->items[i].pattern;
        lua_pushvalue(L, 1);
        lua_pushvalue(L, 2);
        lua_pushstring(L, pattern);
        if (lua_pcall(L, 2, 1, 0) != LUA_OK)
            return error_set(e, "the pattern \"%s\" of the target file is wrong: %s", pattern, lua_tostring(L, -1));
        if (lua_toboolean(L, -1)) *matches |= UINT64_C(1) << i;
    }
    return 0;
}
