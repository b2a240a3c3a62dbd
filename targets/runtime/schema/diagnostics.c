/* Reports errors and warnings about the tables of a target file, each with its file name and line. */
#include "targets/runtime/internal.h"

#include <stdio.h>

#define WARNINGS_MAX 64 /* a status() can cause one for each role that it makes up */

/* A process loads a file several times, and its threads call the functions again and again. So the warnings belong to
 * the process, which prints each one once. */
static pthread_mutex_t warnings_lock = PTHREAD_MUTEX_INITIALIZER;
static struct warning {
    uint64_t file, hash;
    char *text; /* with its place */
} warnings[WARNINGS_MAX];
static size_t warnings_count;
static struct warning refusal; /* the first one; no later run with that file gets a verdict */

/* The caller holds the lock. */
static bool takes_warning(uint64_t hash) {
    for (size_t i = 0; i < warnings_count; i++)
        if (warnings[i].hash == hash) return false;
    return warnings_count < WARNINGS_MAX;
}

static bool is_old_warning(const struct third_party_target *t, const char *text) {
    pthread_mutex_lock(&warnings_lock);
    bool is_old = !takes_warning(hash_bytes(bytes_str(text), t->hash));
    pthread_mutex_unlock(&warnings_lock);
    return is_old;
}

void target_warn(lua_State *L, const char *place, const char *text) {
    uint64_t file = state_of(L)->target->hash, hash = hash_bytes(bytes_str(text), file);
    pthread_mutex_lock(&warnings_lock);
    if (takes_warning(hash)) {
        if (warnings_count == WARNINGS_MAX - 1) text = "the target file has more warnings, which harrow does not show";
        warnings[warnings_count++] = (struct warning){file, hash, xformat("%s%s", place, text)};
        fprintf(stderr, "%swarning: %s\n", place, text);
    }
    pthread_mutex_unlock(&warnings_lock);
}

const char *third_party_warning(const struct third_party_target *t, size_t number) {
    const char *text = nullptr;
    pthread_mutex_lock(&warnings_lock);
    for (size_t i = 0; t && i < warnings_count && !text; i++)
        if (warnings[i].file == t->hash && number-- == 0) text = warnings[i].text;
    pthread_mutex_unlock(&warnings_lock);
    return text;
}

void target_refuse(lua_State *L, const char *text) {
    pthread_mutex_lock(&warnings_lock);
    if (!refusal.text) refusal = (struct warning){state_of(L)->target->hash, .text = xstrdup(text)};
    pthread_mutex_unlock(&warnings_lock);
}

const char *third_party_refusal(const struct third_party_target *t) {
    pthread_mutex_lock(&warnings_lock);
    const char *text = t && refusal.file == t->hash ? refusal.text : nullptr;
    pthread_mutex_unlock(&warnings_lock);
    return text;
}

void report_at(lua_State *L, const char *place, const char *text, bool fatal) {
    if (!fatal) {
        target_warn(L, place, text);
        return;
    }
    lua_pushfstring(L, "%s%s", place, text);
    lua_error(L);
}

/* The reader's context is the name of the function that returned the table, or NULL for the file's own table. */
void report_in_file(const struct schema_reader *r, const char *field, const char *text, bool fatal) {
    const struct third_party_target *t = state_of(r->L)->target;
    const char *function = r->context;
    int line = function ? definition_line(t->fields, function) : 0;
    if (function) text = lua_pushfstring(r->L, "%s: %s", function, text);
    if (!fatal && is_old_warning(t, text)) return; /* saves the search for its line */

    struct schema_path root = {.name = function};
    report_at(r->L,
              line ? lua_pushfstring(r->L, "%s:%d: ", t->file_name, line)
                   : field_place(r, function ? &root : nullptr, field),
              text, fatal);
}

static void report_at_caller(const struct schema_reader *r, const char *field, const char *text, bool fatal) {
    luaL_where(r->L, 1);
    report_at(r->L, lua_tostring(r->L, -1), text, fatal);
}

struct schema_reader result_reader(lua_State *L, const char *function) {
    arena_reset(&state_of(L)->scratch);
    return (struct schema_reader){L, &state_of(L)->scratch, report_in_file, .context = function, .name = "the result"};
}

struct schema_reader argument_reader(lua_State *L, const char *what) {
    arena_reset(&state_of(L)->scratch);
    return (struct schema_reader){L, &state_of(L)->scratch, report_at_caller, .what = what, .name = "the argument"};
}
