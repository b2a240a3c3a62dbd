/* Reads the fields `logs` and `may_crash` of a target file, and matches lines against the patterns of `logs`. */
#include "targets/runtime/internal.h"

#include <lualib.h>
#include <stdlib.h>

/* A report may begin in the middle of another thread's line, or after the prefix of a wrapper. So only the patterns
 * that could occur in a harmless sentence must begin the line. */
static const char *const default_failures[] = {
    "^panic: ",                                /* Go */
    "^fatal error: ",                          /* Go's runtime */
    "fatal error: concurrent map ",            /* which also notices some races */
    "WARNING: DATA RACE",                      /* Go's race detector */
    "^thread '.*panicked at ",                 /* Rust */
    "^Exception in thread ",                   /* Python and Java */
    "^Exception ignored in thread started by", /* Python's module _thread */
    "^Process %S+%-[%d:]+:$",                  /* its module multiprocessing */
    "==%d+== ?%u+: %a+Sanitizer",              /* AddressSanitizer and its relatives */
    "WARNING: ThreadSanitizer: ",              /* which prints no process id */
    "%D:%d+:%d+: runtime error:",              /* UndefinedBehaviorSanitizer */

    /* An event loop logs an exception and goes on, but the work that it has ended stays undone. */
    "^Exception occurred during processing of request from",       /* Python's socketserver */
    "http2?: panic serving ",                                      /* Go's net/http */
    "Exception in callback ",                                      /* asyncio and Tornado */
    "Task exception was never retrieved",                          /* asyncio */
    "Unhandled exception in client_connected_cb",                  /* its stream servers */
    "Fatal error: protocol.",                                      /* its protocols */
    "event was fired, and it reached at the tail of the pipeline", /* Netty's handlers */
    "A task raised an exception",                                  /* its event loops */
    "UnhandledPromiseRejectionWarning: %a*Error",                  /* Node.js, if it only warns of these */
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

struct logs {                     /* the field `logs`, while it is being read */
    struct log_patterns patterns; /* first, since the rows without a member get the whole struct */
    struct third_party_text *moments, *change_moments;
    size_t moments_count, change_moments_count;
};

static void add_pattern(const struct schema_reader *r, struct log_patterns *all, struct log_pattern p) {
    if (all->count == LOG_PATTERNS_MAX) schema_fail(r, nullptr, "there are more than %u patterns", LOG_PATTERNS_MAX);
    if (!*p.pattern || !is_well_formed(p.pattern))
        schema_fail(r, nullptr, "\"%s\" is not a Lua pattern; write %% before ( ) [ and %%", p.pattern);
    all->items[all->count++] = p;
}

/* The list may have gaps, so that a pattern can depend on a condition. */
static void read_failures(const struct schema_reader *r, void *all) {
    static const struct schema_field pattern = {.type = SCHEMA_STRING, SCHEMA_AT(struct log_pattern, pattern)};
    for (lua_pushnil(r->L); lua_next(r->L, -2); lua_pop(r->L, 1)) {
        struct log_pattern p = {LOG_FAILURE};
        if (lua_type(r->L, -2) != LUA_TNUMBER) schema_fail(r, r->field, "%s must be a list of patterns", r->field);
        schema_read_value(r, &pattern, &p);
        add_pattern(r, all, p);
    }
}

void may_crash_read(const struct schema_reader *outer, void *patterns) {
    struct schema_reader r = *outer;
    r.what = r.outer = "may_crash";
    read_failures(&r, patterns);
}

static void read_defaults(const struct schema_reader *r, void *all) {
    if (!lua_toboolean(r->L, -1)) ((struct log_patterns *)all)->count = 0;
}

/*| @type LogPatterns [target-files/target-internals]
 *| Lua patterns that harrow looks for in each line of the nodes' output.
 *|
 *| The default patterns find these failures:
 *|
 *| - At the start of a line: panics in Go and Rust, Go's fatal errors, and uncaught exceptions in Python and Java
 *|   threads and in children of Python's `multiprocessing`.
 *| - Anywhere in a line: reports of Go's race detector and of sanitizers, and exceptions that an event loop logs and
 *|   swallows. These are the exceptions of asyncio's callbacks, tasks and protocols, of Netty's handlers and tasks,
 *|   and rejected promises in Node.js.
 *| - In the handler of a request: an exception in Python's `socketserver` or `http.server`, and a panic in Go's
 *|   `net/http`.
 *|
 *| An exception in a thread, task or handler is no failure if it only reports a lost connection, such as
 *| `ConnectionResetError`. In a handler of `socketserver`, that includes the errors of parsing a request that was cut
 *| short, such as `JSONDecodeError` and `EOFError`. A runtime error, such as `IndexError`, is always a failure.
 *|
 *| A fault that waits for a pattern in `moments` begins when harrow sees the matching line, so it comes late if the
 *| program buffers its log. In simulated time, harrow sees the line before the program returns from its next
 *| blocking call, such as `fsync`. In real time, harrow reads the log every 0.5 ms.
 *|
 *| - A target file can have 63 patterns besides the default ones.
 *| - harrow matches each line both with and without its colour codes.
 *| - If the output does not end in a newline, harrow matches its last line only when the program restarts or the run
 *|   ends.
 *| - In a line of over 4,096 bytes, harrow can miss a match that is longer than 2,048 bytes or lies beyond the first
 *|   MiB.
 *| @option failures string[] -- patterns for lines that make the run invalid
 *| @option defaults boolean = true -- also treats panics, uncaught exceptions and sanitizer reports as failures
 *| @option moments table<string, string> -- patterns for events that can trigger a fault, by the name of the event
 *| @option change_moments table<string, string> -- like `moments`, for events that occur only during a membership
 *|   change. Hunts wait for them only in runs that change the membership */
static const struct schema_field logs_fields[] = {
    {"defaults", SCHEMA_BOOLEAN, .read = read_defaults},
    {"failures", SCHEMA_TABLE, .read = read_failures},
    {"moments", SCHEMA_MAP, SCHEMA_COUNTED_ITEMS(struct logs, moments), .item = &text_item},
    {"change_moments", SCHEMA_MAP, SCHEMA_COUNTED_ITEMS(struct logs, change_moments), .item = &text_item},
    {},
};

void logs_read(const struct schema_reader *outer, void *patterns) {
    struct schema_reader r = *outer;
    struct logs logs = {*third_party_log_patterns(nullptr)};
    r.what = r.outer = "logs";
    schema_read(&r, logs_fields, &logs);
    for (size_t i = 0; i < logs.moments_count; i++) {
        const struct third_party_text *m = &logs.moments[i];
        add_pattern(&r, &logs.patterns, (struct log_pattern){LOG_MOMENT, (const char *)m->text.data, m->name});
    }
    for (size_t i = 0; i < logs.change_moments_count; i++) {
        const struct third_party_text *m = &logs.change_moments[i];
        for (size_t other = 0; other < logs.moments_count; other++)
            if (strcmp(logs.moments[other].name, m->name) == 0)
                schema_fail(&r, nullptr, "\"%s\" is in both moments and change_moments; remove one", m->name);
        add_pattern(&r, &logs.patterns,
                    (struct log_pattern){LOG_MOMENT, (const char *)m->text.data, m->name, .of_change = true});
    }
    *(struct log_patterns *)patterns = logs.patterns;
}

const struct log_patterns *third_party_log_patterns(const struct third_party_target *t) {
    static const struct log_patterns defaults = {{{LOG_DEFAULT_FAILURE, ""}}, 1};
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
        return nullptr;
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

/* Returns whether a pattern applies to a window of a line, given its anchors. */
static bool applies(const char *pattern, bool is_first, bool is_last) {
    if (is_first && is_last) return true;
    if (*pattern == '^') return is_first;
    while (pattern[0] && pattern[1]) pattern += *pattern == '%' ? 2 : 1;
    return is_last || *pattern != '$';
}

/* Searches the window at index 2 of the stack. Returns 1 for a match, 0 for none, and -1 for an error. */
static int search_window(lua_State *L, const char *pattern, bool is_first, bool is_last, struct error *e) {
    if (!applies(pattern, is_first, is_last)) return 0;
    lua_pushvalue(L, 1);
    lua_pushvalue(L, 2);
    lua_pushstring(L, pattern);
    if (lua_pcall(L, 2, 1, 0) != LUA_OK)
        return error_set(e, "the pattern \"%s\" of the target file is wrong: %s", pattern, lua_tostring(L, -1));
    int found = lua_toboolean(L, -1);
    lua_pop(L, 1);
    return found;
}

/* The windows of a long line overlap by half. */
int log_matcher_match(struct log_matcher *m, struct bytes line, uint64_t *matches, struct error *e) {
    lua_State *L = m->L;
    *matches = 0;
    bool is_last = false;
    for (size_t at = 0; !is_last; at += LOG_WINDOW_BYTES / 2) {
        is_last = line.size - at <= LOG_WINDOW_BYTES;
        lua_settop(L, 1);
        lua_pushlstring(L, (const char *)line.data + at, is_last ? line.size - at : LOG_WINDOW_BYTES);
        for (uint32_t i = 0; i < m->patterns->count; i++) {
            const struct log_pattern *p = &m->patterns->items[i];
            bool is_default = p->kind == LOG_DEFAULT_FAILURE;
            size_t count = is_default ? sizeof default_failures / sizeof *default_failures : 1;
            int found = 0;
            for (size_t k = 0; k < count && !found; k++)
                found = search_window(L, is_default ? default_failures[k] : p->pattern, at == 0, is_last, e);
            if (found < 0) return -1;
            *matches |= (uint64_t)found << i;
        }
    }
    return 0;
}
