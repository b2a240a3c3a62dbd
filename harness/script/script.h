/* script: scenarios in Lua. Loads a scenario file into a sandboxed, deterministic Lua state, provides its plain data as
 * struct scenario, and runs its code: nemeses, generators and checks.
 *
 * The sandbox has no io, os, package or debug, and cannot load bytecode. math.random, pairs, next and table.sort are
 * deterministic, and addresses cannot be printed. Instructions and memory are limited. Errors name file and line. */
#pragma once

#include <signal.h>

#include "base/json.h"
#include "base/notes.h"
#include "checkers/checkers.h"
#include "harness/script/workloads/generator.h"
#include "harness/worlds/capabilities.h"
#include "harness/worlds/settings.h"

/* The longest main phase, whether the scenario, --set or --time gives it. Times in nanoseconds stay exact in a double
 * for nine times as long. */
#define RUN_MAX_S 1000000u

struct membership;
struct nemesis_log;
struct script;
struct target;
struct third_party_outline;

struct script_set { /* --set K=V */
    const char *key, *value;
    const char *prefix; /* for errors: "raft:" if the user wrote raft:K=V, and otherwise NULL */
};

/* Messages write each value as "--set KEY". This changes those that have a prefix to the form that the user wrote. */
void script_quote_sets(const struct script_set *sets, size_t count, struct error *e);

struct unknown_key {
    const char *name;
    bool has_suggestion; /* the error names a similar parameter, instead of listing all */
};

struct script_options {
    uint64_t seed;
    const struct script_set *sets;
    size_t sets_count;
    uint64_t instructions_max; /* limit for each entry into Lua; 0 means 50 million */
    size_t memory_bytes_max;   /* limit of Lua's memory; 0 means 256 MiB */
    /* Returns whether the target supports `what`: an operation, or "order" (a total order of all changes). If this
     * pointer is NULL, the target supports everything. */
    bool (*supports)(const void *target, const char *what);
    /* Describes each of `size` nodes, or returns false if the target cannot have that many. If this pointer is NULL,
     * the nodes have no kinds and no named programs. */
    bool (*outline)(const void *target, uint32_t size, struct third_party_outline *out);
    /* Returns the target with these settings (":NAME=VALUE:NAME=VALUE"), or NULL with e set. From then on, the two
     * functions above describe that target. If this pointer is NULL, the target accepts any settings. */
    const struct target *(*use_settings)(const void *target, const char *settings, struct error *e);
    const void *target;
    const struct target *given_target; /* as the command line names it; may be NULL */
    const char *const *moments;        /* the names of the target's moments; an element may be NULL */
    size_t moments_count;
    const char *const *messages; /* likewise, those of the messages at which a fault can be aimed */
    size_t messages_count;
    /* If the scenario is refused because it lacks a key of `sets`, that key is stored here. May be NULL. */
    struct unknown_key *unknown_key;
    /* Gets a copy of scenario.lacked_setting, even if the scenario does not load. The caller frees it. May be NULL. */
    char **lacked_setting;
    uint32_t name_capabilities; /* those that the world has if it knows before the run that they are needed */
    bool prepares_disks;        /* the world must know before the run whether there will be disk faults */
    bool saves_without_disks;   /* it need not, but then it can free removed files */
    uint64_t time_ns;           /* replaces the scenario's time, unless it is 0 */
    uint32_t revealed;          /* capabilities to prepare besides the declared ones; see script_unprepared_need */
    bool only_printed;          /* the scenario will not run, so the target need not support its workload */
    const json_t *generated;    /* scenario.generated of an earlier load with the same text and options; may be NULL */
};

enum service_when { WHEN_ALWAYS, WHEN_BEFORE, WHEN_DURING, WHEN_AFTER, WHEN_COUNT };

#define LATENCY_LIMITS_MAX 8u
struct latency_limit {
    double percent;
    uint64_t ns;
};

struct service_check { /* a check of how the cluster serves under faults (docs/reference/checks.md) */
    enum service_kind kind;
    bool optional;      /* skip the check if the target promises no failover time */
    uint64_t limit_ns;  /* `within`, or the highest limit of LATENCY; 0 derives it from the target's failover time */
    uint32_t most;      /* the upper limit: elections for STABLE_LEADER, log entries for LAG */
    uint32_t per_fault; /* STABLE_LEADER allows this many more elections for each fault */
    uint64_t quiet_ns;  /* STABLE_LEADER counts only elections after so long a time without a fault; 0: all */
    double least;       /* the lower limit: operations a second for THROUGHPUT, and otherwise a fraction */
    double per_op;      /* the upper limit for MESSAGES */
    enum service_when when;
    uint64_t from_ns, to_ns;                              /* a window of time; to_ns is 0 if it has no end */
    struct latency_limit percentiles[LATENCY_LIMITS_MAX]; /* for LATENCY, in ascending order */
    uint32_t percentiles_count;
    const char *operation, *region; /* for LATENCY; NULL means all */
    bool during;                    /* for AVAILABLE: the limit also applies during faults */
    uint32_t misses;                /* for AVAILABLE: how often the limit may be exceeded */
    const char *service;            /* the one service of the target that is judged, or NULL */
    uint32_t quorum;                /* how many of its nodes a judged service needs; 0 means a majority */
};
static inline const char *service_name(enum service_kind kind) {
    return builtin_checks[kind].name;
}
static inline bool service_has(const struct service_check *k, uint32_t traits) { /* any of them */
    return builtin_checks[k->kind].traits & traits;
}

#define CHECK_PROGRAM_TIMEOUT_NS (60 * NS_PER_S)
struct check_program { /* the facts of a run omit it, so judging them again cannot execute it */
    const char *const *argv;
    const char *directory; /* in which it runs */
    uint64_t timeout_ns;
};

struct scenario_check {
    enum { CHECK_LINEARIZABLE, CHECK_LUA, CHECK_MODEL, CHECK_NAMED, CHECK_SERVICE } kind;
    const char *name;
    const char *model;       /* the model's name, or "" to detect it; for CHECK_NAMED, with its options */
    const char *consistency; /* for CHECK_NAMED: the consistency model, or NULL for the default */
    bool of_service;         /* for CHECK_LUA: it checks availability, not safety */
    int lua_index;           /* for CHECK_LUA and CHECK_MODEL: the argument of script_check or script_check_model */
    struct service_check service;
    struct check_program program; /* a CHECK_LUA with an argv runs this in place of a function */
};
static inline bool is_custom_check(const struct scenario_check *k) {
    return k->kind == CHECK_LUA && !k->of_service;
}

struct expectation { /* a case in which the scenario is known to fail; omitted fields are "" */
    const char *mutant, *target, *check;
};

struct regression {            /* the field `regression` */
    const char *cause, *check; /* both are NULL if the scenario is not a regression test */
    uint32_t failed, tried;    /* seeds, when the test was written */
    uint32_t seeds;            /* how many the test must run */
    bool is_weak;
    bool is_inconclusive; /* a suite calls it unknown if no seed fails */
};

#define TARGET_SETTINGS_MAX 32
struct target_settings { /* the field `settings`, sorted by name */
    bool given;
    uint32_t count;
    struct script_set items[TARGET_SETTINGS_MAX];
};

struct extension { /* the field `extends` */
    const char
        *name; /* a path that starts at the scenario's directory, or a shipped scenario; NULL without the field */
    bool has_seed;
    uint64_t seed; /* for the calls of between() in that scenario */
};
/* A scenario's text has a copy of the scenario that it extends under this name; see base/lua/bundle.h. */
#define EXTENDED_FILE "(extended scenario)"

struct scenario { /* the plain data of a scenario; the script owns it */
    const char *name, *doc;
    const char *operation;       /* the field `needs`: an operation that only some target files have; or NULL */
    uint64_t time_ns;            /* length of the main phase */
    uint64_t settle_ns;          /* longest wait between healing and the final reads; default 10 s */
    uint32_t min_ops;            /* with fewer ok operations, the verdict is unknown; default 500 */
    struct world_config world;   /* mutant, seed and invariants are filled in by the run */
    const struct target *target; /* with the settings below; NULL without script_options.use_settings */
    struct target_settings target_settings;
    uint32_t leader_nodes;      /* mask of the nodes on which the leader should be; 0 means any node */
    uint32_t needs;             /* mask of the capabilities (nemesis/fault.h) to prepare for; it may have too many */
    uint32_t certain_needs;     /* those that the nemeses have declared: without them, a run is refused at its start */
    capability_mask features;   /* the capabilities without which its workload is no test, such as steps of `txn` */
    bool has_own_nemesis;       /* a nemesis runs a function of the scenario, which declares nothing */
    uint32_t open_needs;        /* those that the run lacks, but would get by starting again */
    bool has_revealed_spares;   /* it has spare slots only because an earlier attempt lacked them */
    const char *lacked_setting; /* the first one that it names and its target lacks, or NULL */
    struct scenario_check *checks;
    size_t checks_count;
    const char *check_directory; /* the absolute path in which check programs run; NULL if it has none */
    struct expectation *expectations;
    size_t expectations_count;
    struct regression regression;
    struct extension extends;
    const char *options_json;                 /* the values of all parameters, for the report */
    struct generator *workload, *final_reads; /* final_reads may be NULL */
    struct generator *last_calls;             /* makes them; may be `workload`, or NULL */
    struct surges surges;                     /* of the workload's rate */
    uint32_t nemeses;                         /* number of nemeses at the start of the run */
    const char *workload_source; /* the Lua call that creates the workload, if it is from the library; else NULL */
    const struct workload_config *workload_config; /* NULL unless the workload runs in C */
    bool own_recipes, own_checks;                  /* whether the scenario gives its own recipes, its own checks */
    const char *drawn;                             /* the text that was passed to drawn(), or NULL */
    const char *drawn_faults;                      /* the text that anything {} has drawn, or NULL */
    uint32_t optional_nemeses;                     /* how many of the last nemeses come from anything {} */
    json_t *generated;                             /* see loader/generated.c; NULL if nothing was generated */
    const char *choices_json;                      /* the choices of drawn() and anything {}, or NULL */
    bool ordered;                      /* the workload needs a total order of changes: ranges, revisions, leases */
    bool omits_cas;                    /* its workload has the default mix, but the target has no cas */
    bool lists_operations;             /* it has the field `operations`, as a shrunk scenario does */
    bool calls_between;                /* while it loads, with the seed of the run */
    bool early_stop;                   /* see run/early_stop.c */
    bool rate_unused;                  /* --set gave a rate, but the scenario lists its operations */
    uint64_t settings[SETTINGS_COUNT]; /* a hash of each setting's value; 0 if the scenario omits the setting */
};

/* Returns the highest limit of its latency checks, or 0. It is the default deadline of the metrics. */
static inline uint64_t scenario_latency_limit_ns(const struct scenario *s) {
    uint64_t ns = 0;
    for (const struct scenario_check *k = s->checks; k && k < s->checks + s->checks_count; k++)
        if (k->kind == CHECK_SERVICE && k->service.kind == SERVICE_LATENCY && k->service.limit_ns > ns)
            ns = k->service.limit_ns;
    return ns;
}

static inline bool scenario_needs_program(const struct scenario *s) {
    return s->operation && strcmp(s->operation, "maelstrom") == 0;
}

/* Loads a scenario. Messages call the file `name`. On failure, returns NULL with e set to "NAME:LINE: what". */
struct script *script_load(const char *name, struct bytes text, const struct script_options *o, struct error *e);
void script_free(struct script *s);
const struct scenario *script_scenario(const struct script *s);

struct awaited_moment { /* the moment of the target that a nemesis awaits, or that has just woken it */
    const char *name;   /* NULL if there is none */
    uint8_t node;
    uint64_t since_ns;
};

struct fault_request {
    struct fault_spec spec;
    const char *name, *detail, *colour; /* for the history */
    struct awaited_moment moment;
    bool continues; /* as in struct fault_scope */
    /* It keeps some nodes of the active fault `predecessor` stopped, which is about to end for the others. */
    bool takes_over;
    uint32_t predecessor;
    uint32_t line; /* as in struct fault_record */
};
#define FAULT_COLOUR_DEFAULT "#888888"

/* The cluster as the nemeses see it; the run provides it. Nemeses read the world and wait in it, but they change it
 * only through these functions. A fault is named by its index in the history. */
struct script_cluster {
    struct world *world;
    struct history *history;
    struct membership *membership; /* NULL if the run has neither spare places nor changes of the members */
    struct fault_scope *scopes;    /* one for each fault of the history */
    bool skips_changes;            /* the run may record a change of the members without making it */
    bool is_over;                  /* a nemesis has asked for the end of the main phase */
    bool is_idle;                  /* a nemesis has asked that the workload starts no operations for now */
    uint32_t episode;              /* how many episodes have begun; see nemesis/episodes.lua */
    uint32_t nemesis;              /* the index in the scenario's list of the one that is running, or of its ancestor */
    int (*begin)(struct script_cluster *c, struct fault_request request, uint32_t *fault, struct error *e);
    /* Returns false if the fault is not active. Otherwise sets how often it had an effect. */
    bool (*end)(struct script_cluster *c, uint32_t fault, uint64_t *affected);
    /* Asks for node `to` to become leader, and returns whether the request was made. */
    bool (*transfer)(struct script_cluster *c, uint8_t to, bool is_fault, struct awaited_moment moment);
    /* Returns -1 unless the run has these capabilities. The error begins with `subject`. NULL: it has them all. */
    int (*require)(struct script_cluster *c, uint32_t needs, const char *subject, struct error *e);
    /* Whether the system survives if these nodes are destroyed, too. NULL: it always does. */
    bool (*survives)(struct script_cluster *c, uint32_t lost);
};

/* Starts the nemeses. The wake-ups that they request from the world have SCRIPT_TAG set in their tag. The caller passes
 * those tags to script_wake. */
#define SCRIPT_TAG (UINT64_C(1) << 63)
[[nodiscard]] int script_start(struct script *s, struct script_cluster *cluster, struct error *e);
[[nodiscard]] int script_wake(struct script *s, uint64_t tag, struct error *e);
bool script_has_nemeses_left(const struct script *s); /* one of the scenario, or its offspring, has not returned */
void script_stop(struct script *s);                   /* stops all nemeses; the caller ends their faults */
/* Returns what the stopped nemeses have done, and what they had left to do. */
const struct nemesis_log *script_nemesis_log(struct script *s);
struct fallback;
void script_note_fallback(struct script *s, struct fallback fallback); /* adds to that log, and copies the text */

#define NEEDS_MEMBERS (UINT32_C(1) << FAULT_MEMBERS)
#define NEEDS_TWINS (UINT32_C(1) << FAULT_TWIN)
#define NEEDS_DISKS (UINT32_C(1) << FAULT_POWER | UINT32_C(1) << FAULT_DISK)
#define NEEDS_NAMES (UINT32_C(1) << FAULT_DNS) /* stands for all of FAULT_DYNAMIC_NAMES; stored runs have this bit */
uint32_t twins_by_default(const struct target *t, uint32_t founders); /* `t` may be NULL */
struct unprepared_need { /* a nemesis has failed because it needs something from scenario.open_needs */
    uint32_t needs;      /* one of the four above, NEEDS_POD_SLOTS, or 0 if none has */
    bool is_guess;       /* it has asked for no change, but the cluster was too small for it */
    struct error note;   /* for the result of the next attempt, with the line and the field to add */
};
const struct unprepared_need *script_unprepared_need(const struct script *s);
bool script_may_reveal_needs(const struct script *s);  /* whether a run of it could have such a need */
uint32_t script_asked_needs(const struct script *s);   /* the capabilities that the nemeses have asked for so far */
uint32_t script_named_spares(const struct script *s);  /* the spare slots that they have selected so far */
uint32_t script_refused_needs(const struct script *s); /* the capabilities that the last refused fault needed, or 0 */

/* Makes nemeses and workload use this seed from now on, and delays the events of timelines by a random time. */
void script_reseed(struct script *s, uint64_t seed);
const struct notes *script_notes(const struct script *s);
/* Returns the scenario's text with the results of drawn(), between() and anything {}, or NULL if it calls
 * between() in a loop or in a required file. `text` is the content of its file. The caller frees the result. */
char *script_drawn_text(const struct script *s, struct bytes text);
/* Returns whether the drawn text already reflects this --set, so that a rerun of the text must omit it. */
bool script_uses_up(const struct script *s, const char *parameter);
bool script_has_parameter(const struct script *s, const char *name); /* whether it has declared it with param() */
/* Runs the Lua check of that index on the finished history. */
void script_check(struct script *s, int lua_index, const struct history *h, struct check_result *out);
/* Runs a check program on the finished history. If it gives no proper answer, the verdict is unknown. `interrupts` may
 * be NULL. */
void script_check_program(const char *name, const struct check_program *p, const struct history *h,
                          const volatile sig_atomic_t *interrupts, struct check_result *out);

/* Loads a file that returns a model for the linearizability search, or a check function (docs/reference/checks.md). Its
 * index is 0. Only a function is listed among the scenario's checks. Returns NULL with e set if loading fails. */
struct script *script_load_model(const char *name, struct bytes text, struct error *e);
/* Checks linearizability with the model of that index. If the model fails or hits a limit, the verdict is unknown. */
void script_check_model(struct script *s, int lua_index, const struct history *h, const struct check_options *o,
                        struct check_result *out);

/* Passes each operation through the function that this file returns, which may change or drop it. After -1, h may only
 * be cleared or freed. */
[[nodiscard]] int script_map_history(const char *name, struct bytes text, struct history *h, struct error *e);

/* Finds a scenario by its path, or a shipped one by its name ("leader-kill" or "scenarios/leader-kill.lua"). The caller
 * frees *name and *text. */
[[nodiscard]] int script_find(const char *argument, char **name, struct bytes *text, struct error *e);
/* The same for the scenario that the file at `path` extends by this name. */
[[nodiscard]] int script_find_extended(const char *path, const char *name, struct buffer *text, struct error *e);
bool script_is_experiment(const char *path); /* whether it is a YAML file for Chaos Mesh or Litmus */
/* Returns the argument for which script_find finds this scenario again. The caller frees it. */
char *script_argument(const char *name, struct bytes text);

struct leadership {                /* a time in which a node reported that it was the leader */
    uint64_t from_ns, to_ns, term; /* to_ns is UINT64_MAX if it led to the end */
    uint8_t node;
};
/* Lists the leaderships, sorted by from_ns, and returns their number. `all` needs an item for each sample. */
size_t leaderships_of(const struct history *h, struct leadership *all);
