/* Private to harness/script: the state of a script. Each subdirectory has its own header, and uses only the
 * subdirectories above it in this list:
 *
 *   sandbox/   a deterministic Lua state with limits, and the conversion of Lua values
 *   checks/    checks and models that users write in Lua
 *   runtime/   nemeses and generators during a run
 *   loader/    turns the table that a scenario returns into struct scenario
 *   draw/      draws the scenario of a hunt, or the faults of anything {}
 *   experiments/  translates the files of Chaos Mesh and Litmus
 *
 * script.c connects these parts. It loads a scenario file and the Lua library. */
#pragma once

#include "harness/script/nemesis_log.h"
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
enum script_stream {
    STREAM_LOAD = 0x5c00000000,
    STREAM_GENERATOR,
    STREAM_FINAL,
    STREAM_CHECK,
    STREAM_BETWEEN,
    STREAM_FAULTS
};
#define STREAM_NEMESIS UINT64_C(0x5d00000000)

struct script_place {
    const char *file;
    int line;      /* 0 if unknown */
    bool required; /* the file is not the scenario itself */
};

struct nemesis {
    lua_State *co;
    int co_ref; /* registry reference that keeps co alive; LUA_NOREF after the nemesis has ended */
    struct prng prng;
    uint32_t number; /* counts all coroutines of the run, whereas slots are used again */
    uint32_t listed; /* its index in the scenario's list, or that of its ancestor; beyond the list for harrow's own */
    uint32_t start;  /* the number of the cluster:start whose fault it is carrying out, or 0 */
    bool started, sleeping;
    uint64_t wake_ns;
    uint64_t resumed_ns; /* when the nemesis was last resumed */
    uint64_t counted_ns; /* when the count of resumes began */
    uint32_t resumes;    /* how often the nemesis was resumed since then */
    struct awaited_moment moment;
    uint32_t ticket;      /* of the two wake-ups of an await with a timeout, or 0; see core_await */
    bool is_own;          /* the user wrote its function */
    uint32_t decided;     /* its calls of expect() that held or failed in the run */
    bool repeats;         /* it is in a further round of a loop with such a call */
    uint64_t kinds;       /* a bit for the name of each fault that it has started; names may share one */
    uint32_t repetitions; /* how many of its faults had the name of an earlier one */
    bool repeats_faults;  /* it has been in a loop with such faults */

    struct script_place origin, fault_origin; /* where the user created it, and the fault of `start`; see origins.c */
};

struct lua_generator {
    struct generator base; /* must be first */
    struct script *script;
    struct prng prng;
    int driver;     /* registry reference of the table that gen.driver returned */
    bool announced; /* peek has announced an operation for due_ns, and no event has happened since */
    uint64_t due_ns;
};

struct declaration {   /* what a fault or a nemesis says about itself when it is built */
    uint32_t needs;    /* mask of capabilities */
    bool has_own_code; /* it runs a function of the scenario, which may need anything */
    bool has_parts;    /* it is meant to start faults, even if their kinds are unknown */
    bool only_reacts;  /* it reacts to the cluster, and may rightly do nothing */
    bool has_timeline; /* it starts faults at fixed times */
};

#define SPARES_DEFAULT 4u
static inline uint32_t spares_by_default(uint32_t nodes) {
    uint32_t room = nodes < MEMBERS_MAX ? MEMBERS_MAX - nodes : 0;
    return room < SPARES_DEFAULT ? room : SPARES_DEFAULT;
}

struct needs {
    uint32_t built; /* of all faults and nemeses that were built during loading, even if they are never used */
    struct declaration listed; /* of those in the field `nemesis` */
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
    const char *extended;                  /* the name of the extended scenario while that is running, or NULL */
    bool *sets_used;                       /* for each element of options->sets, whether the scenario used it */
    const char *overrides[SETTINGS_COUNT]; /* the values that --set has put into the scenario's table, or NULL */
    json_t *params;                        /* the names and values that the scenario declared with param() */
    json_t *own_params;                    /* those from before anything {} drew its faults, or NULL */
    bool uses_anything;                    /* the scenario has called anything {} or drawn_faults {} */
    struct needs needs;                    /* collects scenario.needs while the text is compiled and run */
    uint32_t probes;                       /* how many its steps have */
    bool may_expect;                       /* see source_may_expect */
    uint32_t nil_options;                  /* see source_nil_options */
    bool wants_lines;                      /* an error is about a field, whose line only base/lua/lines.h can find */
    bool finds_lines;                      /* this load repeats one that wanted lines */
    struct prng prng, between_prng;
    uint64_t decision;        /* a hash of the names of the decisions that the generator is making; see streams.c */
    struct between *betweens; /* the results of between() */
    size_t betweens_count, betweens_capacity;
};

struct script_workload {
    bool is_lua;
    struct workload_config config;    /* of a workload in C */
    struct lua_generator main, final; /* of a workload in Lua */
    struct map64 step_ends;           /* by client: the history's pool_count when its recipe sent its latest step */
    const char *checks[WORKLOAD_CHECKS_MAX]; /* the default checks of a workload in Lua; unused entries are NULL */
    struct generator *listed;                /* generates the field `operations`, or NULL */
    const struct gen_context *context;       /* during a call of the generator `main`; else NULL */
    uint32_t schedules;                      /* how many gen.rate has begun */
    double rate, keys; /* of a workload in C or of the library; negative if it has no such option */
};

struct script_nemeses {
    uint32_t tickets;  /* how many nemeses have got one */
    int functions_ref; /* registry reference of the scenario's list of nemesis functions */
    struct nemesis slots[NEMESES_MAX];
    uint32_t count, started;
    struct nemesis *running; /* or NULL */
    bool stopped, reseeded;
    bool looks_ahead; /* see lookahead.c */
    struct unprepared_need unprepared;
    uint32_t asked;   /* the capabilities that the nemeses have asked for */
    uint32_t spares;  /* the spare slots that they have selected */
    uint32_t refused; /* for script_refused_needs */
    struct notes notes;
    int64_t parts_waiting; /* how many parts of staggered faults wait for their turn */
};

struct script_log {
    struct nemesis_log all;
    struct declaration *declared; /* for each listed nemesis */
    struct map64 waits;           /* by coroutine and place: `repetitions` and `decided` at its first wait there */
    struct map64 starts; /* by nemesis.start: whether a part that is not slight has begun; no entry before any part */
    json_t *kinds;       /* for the name of each fault that the scenario has built: whether it has used such a fault */
    size_t faults_capacity, steps_capacity, expectations_capacity, failures_capacity, fallbacks_capacity;
    bool complete;
};

struct script_prints {
    uint32_t count, early_count;
    struct bytes early[EARLY_PRINTS_MAX]; /* lines that were printed before the history existed */
};

struct script {
    lua_State *L;
    const char *name;       /* the file name in harrow's messages */
    const char *chunk;      /* "@name", Lua's name of the source */
    const char *error_name; /* what errors call the scenario */
    bool built_in;          /* the user has no file to open, so errors name no line of it */
    const char *short_name; /* the file name in Lua's messages, which shorten long names */
    char raised_file[256];  /* the file that the latest error names, which need not be the one that is running */
    struct bytes text;      /* valid only while loading */
    struct arena arena;     /* holds the strings of the scenario */
    uint64_t seed;
    struct prng *random;              /* the stream that random numbers currently come from */
    struct script_place value_origin; /* of the operation that C code is reading, for errors; script_enter resets it */
    bool loaded;
    const char *translation; /* the scenario in Lua if its file is an experiment, or else NULL */
    struct scenario scenario;

    struct script_limits limits;
    struct script_loading load;
    struct script_workload workload;
    struct script_nemeses nemeses;
    struct script_log log;
    struct script_prints prints;

    struct script_cluster *cluster; /* NULL before script_start, like its world and its history */
    struct world *world;
    struct history *history;

    int checks_ref;                         /* registry reference of the list of check functions and models */
    const struct history *checked_history;  /* set while a Lua check runs */
    uint32_t *checked_ops, checked_count;   /* those of its operations that the check sees: all but the extra reads */
    struct check_result *check_result;      /* of that check */
    bool check_saw_op, check_named_nothing; /* it got an operation; a filter named a function or key that none has */
    struct prng check_prng;
};

static inline struct script *script_of(lua_State *L) {
    return *(struct script **)lua_getextraspace(L);
}

/* Whether this source, as lua_getinfo gives it, is the scenario or a file that it requires. C functions count, too. */
static inline bool script_owns_source(const struct script *s, const char *source) {
    return *source == '=' || strcmp(source, s->chunk) == 0;
}

/* Creates a script and calls `body` in protected mode to read its text. Returns NULL with e set if that fails. */
struct script *script_load_with(const char *name, struct bytes text, const struct script_options *o, lua_CFunction body,
                                struct error *e);
/* Runs the script's text and pushes its first result. If the text returns nothing, pushes nil and returns false. */
bool script_run_file(lua_State *L);

struct pod_options;
/* Sets `pod`, `is_bare` and `containers` in the table on top, which describes a service. */
void script_describe_pod(lua_State *L, const struct pod_options *pod);

void modules_push(lua_State *L, const char *file); /* pushes the table of a module, and loads it on first use */
void modules_push_field(lua_State *L, const char *file, const char *field); /* pushes only this field of the table */
/* Checks and compiles the text of a scenario, and pushes its function. */
void modules_compile(lua_State *L, struct bytes text);
