/* Private to harness/script: the state of a script. Each subdirectory has its own header, and uses only the
 * subdirectories above it in this list:
 *
 *   sandbox/   a deterministic Lua state with limits, and the conversion of Lua values
 *   checks/    checks and models that users write in Lua
 *   runtime/   nemeses and generators during a run
 *   loader/    turns the table that a scenario returns into struct scenario
 *
 * script.c connects these parts. It loads a scenario file and the Lua library. */
#pragma once

#include "harness/script/nemesis_state.h"
#include "harness/script/script.h"

#include <jansson.h>
#include <lauxlib.h>
#include <lua.h>
#include <stdio.h>
#include <stdlib.h>

#include "harness/worlds/members/membership.h"

#define NEMESES_MAX 256u /* limit on nemeses that run at once, including those from spawn() */
#define EARLY_PRINTS_MAX 100u
#define WORKLOAD_CHECKS_MAX 4u

/* Independent streams of random numbers. A nemesis adds its number to STREAM_NEMESIS. */
enum script_stream { STREAM_LOAD = 0x5c00000000, STREAM_GENERATOR, STREAM_FINAL, STREAM_CHECK, STREAM_BETWEEN };
#define STREAM_NEMESIS UINT64_C(0x5d00000000)

struct nemesis {
    lua_State *co;
    int co_ref; /* registry reference that keeps co alive; LUA_NOREF after the nemesis has ended */
    struct prng prng;
    bool started, sleeping;
    uint64_t resumed_ns; /* when the nemesis was last resumed */
    uint32_t resumes;    /* how often the nemesis was resumed without time advancing */
    struct awaited_moment moment;
};

struct lua_generator {
    struct generator base; /* must be first */
    struct script *script;
    struct prng prng;
    int driver;     /* registry reference of the table that gen.driver returned */
    bool announced; /* peek has announced an operation for due_ns, and no event has happened since */
    uint64_t due_ns;
};

/* Masks of capabilities (nemesis/fault.h). A fault that the text names is possible. It is certain if it is named in the
 * table that the scenario returns, and that table has no condition and no index. */
struct needs {
    uint32_t possible, certain;
};

struct script_limits { /* what the sandbox enforces */
    struct allocator *allocator;
    size_t memory_max;
    bool memory_refused, string_refused;
    bool restored; /* the Lua state came from the allocator's snapshot */
    uint64_t instructions_max;
    int64_t budget; /* instructions left in this call */
    bool exhausted;
    char exhausted_text[160];
    uint64_t deadline_ns; /* calls are aborted after this time of the monotonic clock; 0 means no deadline */
    /* A shipped scenario without --set has no endless loop, so its instructions are not counted. Counting would cost
     * a third more processor instructions in a scenario with a Lua workload. */
    bool shipped;
};

struct script_loading {                    /* what loading takes and collects */
    const struct script_options *options;  /* valid only while loading */
    bool *sets_used;                       /* for each element of options->sets, whether the scenario used it */
    const char *overrides[SETTINGS_COUNT]; /* the values that --set has put into the scenario's table, or NULL */
    json_t *params;                        /* the names and values that the scenario declared with param() */
    struct needs needs;                    /* collects scenario.needs while the text is compiled and run */
    struct prng prng, between_prng;
    struct between *betweens; /* the results of between() */
    size_t betweens_count, betweens_capacity;
};

struct script_workload {
    bool is_lua;
    struct workload_config config;           /* of a workload in C */
    struct lua_generator main, final;        /* of a workload in Lua */
    const char *checks[WORKLOAD_CHECKS_MAX]; /* the default checks of a workload in Lua; unused entries are NULL */
    struct generator *listed;                /* generates the field `operations`, or NULL */
    const struct gen_context *context;       /* during a call of the generator `main`; else NULL */
    uint32_t schedules;                      /* how many gen.rate has begun */
    double rate, keys; /* of a workload in C or of the library; negative if it has no such option */
};

struct script_nemeses {
    int functions_ref; /* registry reference of the scenario's list of nemesis functions */
    struct nemesis slots[NEMESES_MAX];
    uint32_t count, started;
    struct nemesis *running; /* or NULL */
    bool stopped, reseeded;
    struct script_expectations expectations;
    json_t *warnings;       /* for script_warning */
    json_t *pending_events; /* a set: the names of the timeline events that have not begun yet */
    int64_t parts_waiting;  /* how many parts of staggered faults wait for their turn */
};

struct script_prints {
    uint32_t count, early_count;
    struct bytes early[EARLY_PRINTS_MAX]; /* lines that were printed before the history existed */
};

struct script {
    lua_State *L;
    const char *name;       /* the file name in harrow's messages */
    const char *chunk;      /* "@name", Lua's name of the source */
    const char *short_name; /* the file name in Lua's messages, which shorten long names */
    struct bytes text;      /* valid only while loading */
    struct arena arena;     /* holds the strings of the scenario */
    uint64_t seed;
    struct prng *random; /* the stream that random numbers currently come from */
    bool loaded;
    struct scenario scenario;

    struct script_limits limits;
    struct script_loading load;
    struct script_workload workload;
    struct script_nemeses nemeses;
    struct script_prints prints;

    struct script_cluster *cluster; /* NULL before script_start, like its world and its history */
    struct world *world;
    struct history *history;

    int checks_ref;                        /* registry reference of the list of check functions and models */
    const struct history *checked_history; /* set while a Lua check runs */
    uint32_t *checked_ops, checked_count;  /* those of its operations that the check sees: all but the extra reads */
    struct check_result *check_result;     /* of that check */
    struct prng check_prng;
};

static inline struct script *script_of(lua_State *L) {
    return *(struct script **)lua_getextraspace(L);
}

/* Creates a script and calls `body` in protected mode to read its text. Returns NULL with e set if that fails. */
struct script *script_load_with(const char *name, struct bytes text, const struct script_options *o, lua_CFunction body,
                                struct error *e);
/* Runs the script's text and pushes its first result. If the text returns nothing, pushes nil and returns false. */
bool script_run_file(lua_State *L);

void modules_push(lua_State *L, const char *file); /* pushes the table of a module, and loads it on first use */
void modules_push_field(lua_State *L, const char *file, const char *field); /* pushes only this field of the table */
/* Checks and compiles the text of a scenario, and pushes its function. */
void modules_compile(lua_State *L, struct bytes text);
