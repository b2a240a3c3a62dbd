/* Facts: the scenario's checks, the target, the settings and the machine. Texts appear only in messages. */
#pragma once

#include "base/cluster/known_causes.h"
#include "harness/script/script.h"

struct target_facts {
    const char *name, *title, *settings; /* the last lists what --target NAME:SETTING=VALUE can set */
    bool bundled;                        /* it takes the scenario's timeouts as they are */
    bool takes_timeouts;                 /* its target file passes them on */
    bool known_store;                    /* it cannot be set up wrongly */
    bool has_file;
    struct known_causes known;

    /* What it promises with its settings, at this size. Zero is the strongest promise. */
    bool stale_reads;
    bool session_order;       /* stale reads keep the order of their session */
    const char *transactions; /* a consistency model, or NULL for strict serializability */
    bool reads_weakened;      /* by a setting */
    bool transactions_weakened;
    bool owes_only_promises; /* harrow has generated the checks, so no user has asked for more */
};

struct unapplied_setting { /* a setting of the scenario that this world or target does not apply */
    const char *name, *why;
    bool asked;     /* --set has changed it, by name or through a parameter */
    bool of_target; /* the target's own configuration decides it */
};

struct settings_facts {
    struct unapplied_setting *unapplied;
    size_t unapplied_count;
    const char *error;  /* why the target file could not say which timeouts it applies, or NULL */
    bool pinned_by_set; /* --set has pinned the clients of a written scenario */
    uint64_t election_timeout_ns, heartbeat_ns, latency_ns, jitter_ns, sync_ns, sync_max_ns;
    uint64_t bandwidth, message_bytes; /* in bytes per second, 0 if unlimited; the size of the largest message */
};

struct machine_facts {
    bool real_time;
    uint64_t late_windows, late_worst_ns; /* how often and by how much harrow was late */
    uint64_t starved_windows;             /* how often a node waited for a processor */
    const char *problem;                  /* such as a full disk, or NULL */
    bool lost_output;                     /* because of it, a log lacks lines */
    const char *hosts;                    /* describes the hosts of a run on several machines, or is NULL */
    const char *host_problem;             /* names one that was lost or late, or is NULL */
    const char *late_pod;                 /* describes the first new pod that had to wait for the old one, or is NULL */
    uint64_t late_pod_ns;
};

struct failed_calls { /* a period in which the simulated kernel refused one kind of call that it does not support */
    const char *call, *program;
    uint64_t first_ns, last_ns;
    uint32_t error;     /* the errno value */
    uint8_t node;       /* NODE_NONE for the programs of clients */
    bool ended_process; /* at last_ns, the process ended before the thread had done anything but print */
};

struct first_finding { /* of one kind, by the simulated kernel */
    const char *text;  /* NULL if there is none */
    uint64_t time_ns;
};

struct mistake_facts {      /* how a node program broke Maelstrom's protocol, which has ended the run */
    const char *text;       /* NULL if none did */
    const char *last_lines; /* the end of the node's log, or NULL */
    bool certain;           /* false if the program has only exceeded a limit of harrow */
};

struct early_violation { /* a permanent one, which harrow found while the run went on */
    const char *detail;  /* NULL if there is none */
    const char *cause;
    uint32_t check; /* an index of setup_facts.checks */
    uint64_t found_ns;
    const char *anomaly; /* 0.6.0 has stored this wording instead of `cause`; only the loader reads it */
};

struct store_facts {            /* what the limits of the bundled store have done in the simulator */
    const char *limits_reached; /* lists the lowered limits that had an effect, or is NULL */
    bool refused;               /* an operation, at a lowered limit */
    bool expired_sessions;      /* at a lowered limit */
    bool compacted;             /* by itself, at any limit */
};

struct setup_facts {
    struct scenario_check *checks;
    size_t checks_count;
    /* A check or model in Lua may read any variable that the scenario has set during the run, so it cannot be repeated.
     * Stored facts have an item for each check, which is the result if the check is in Lua, and otherwise empty. */
    struct check_result *lua_results;
    size_t lua_results_count;

    uint64_t time_ns;                       /* the planned length of the main phase */
    uint64_t scenario_time_ns;              /* the length that --time has replaced, or else the same */
    uint64_t interrupted_ns;                /* when the run ended early, or 0 */
    const char *shortage;                   /* says why, unless the user or --fail-fast ended it; or is NULL */
    bool serves_without_faults;             /* the run served nothing, but its seed does if the faults are left out */
    bool early_faults;                      /* time 0 did not wait for the nodes to be ready */
    bool lists_operations;                  /* the scenario has the field `operations`, as a shrunk one does */
    uint32_t list_elements_max;             /* in a list or set of the bundled store */
    uint64_t after_main_ns;                 /* how long the run went on after the main phase */
    uint64_t busy_after_main_ns[NODES_MAX]; /* how long each simulated processor worked in that time */

    struct target_facts target;
    struct settings_facts settings;
    struct machine_facts machine;
    struct store_facts store;
    struct first_finding findings[FINDING_KINDS];
    struct failed_calls *failed_calls;
    size_t failed_calls_count;
    struct mistake_facts mistake;
    struct early_violation early;
};
