/* A target: a system under test, with its settings. It is a bundled protocol, a Lua file that describes a third-party
 * system, or a node program. Code outside of targets/ asks what a target can do, not which of these it is. */
#pragma once

#include "base/cluster/steps.h"
#include "base/json.h"
#include "targets/node/catalogue.h"
#include "targets/protocols/moments.h"
#include "targets/runtime/target_file.h"

enum target_driver { DRIVER_BUNDLED, DRIVER_TARGET_FILE, DRIVER_NODE_PROGRAM }; /* see harness/worlds/cluster */

struct target {
    char *spec;          /* as the user named it: "raft", "etcd:reads=serializable", "./store.lua" */
    char *name;          /* without the settings */
    struct bytes text;   /* of its file; empty if it has none */
    char *copy;          /* the path from which that was read instead, see target_use_file; or NULL */
    char *settings;      /* the names of its own settings, separated by commas */
    const char *title;   /* for messages: its name, or its variant if it has one */
    const char *program; /* what each machine must have installed to run a node; NULL or "" if that is not known */
    char *image;         /* the name of the container image in which its nodes run, or NULL */
    const char *folder;  /* that of its file, if it has_own_folder; otherwise NULL */

    struct services services;
    const struct host_names *names; /* of their nodes; NULL without services */
    struct target *of_service;      /* describes each of them as a target of its own; see target_of_node */

    /* How its nodes run. */
    bool runs_in_process;   /* harrow can simulate its nodes without processes, which is cheap and always repeatable */
    bool third_party;       /* harrow did not write its nodes, so it watches their logs and files */
    bool routed;            /* harrow carries its messages: it sees and counts each one, and cannot corrupt any */
    bool takes_settings;    /* the scenario's settings, such as election_timeout, reach its nodes */
    bool takes_timeouts;    /* its file takes election_timeout and heartbeat, if the scenario sets one of them */
    bool has_data_folder;   /* a node finds an empty folder `data` in its own */
    bool has_prepare;       /* its nodes need the files that `prepare` makes */
    bool has_own_folder;    /* its file is on disk, and may have programs beside it */
    bool runs_as_nobody;    /* its programs refuse to run as root */
    bool may_exit;          /* a node that exits by itself is no failure */
    bool stays_down;        /* and is not restarted */
    bool waits_for_restart; /* a node needs one after a failed write */
    bool may_exit_joining;  /* a new node may exit until the cluster has accepted it */
    uint64_t compute_limit_ns; /* the processor time for which simulated time may stand still; 0: the default */
    bool starts_slowly;        /* it declares `slow_start` */
    uint64_t start_limit_ns;   /* the time in which its nodes must first be ready; 0: that of its driver */

    /* What harrow can see of them. */
    bool transparent; /* nodes report each change of their role and index, and check their own assertions */
    bool assertions;  /* its programs get the variables of the Antithesis SDKs */
    bool has_digest;  /* its file can describe the state of a node */

    /* What its clients can ask for, and how. */
    bool known_store;         /* harrow knows its data model: any key works, and every known operation must succeed */
    bool maelstrom_workloads; /* it serves one of Maelstrom's workloads, most of which need no leader or majority */
    bool partial_order;       /* it orders only conflicting commands */
    bool retries;             /* a client tries another node after try_timeout; otherwise it waits until the timeout */
    bool reads_elsewhere;     /* one node serves its reads, and another its writes */
    bool has_client_program;  /* each client has a program, which must be started */
    bool assumes_steps;       /* its file has `txn` without `steps`, so only a trial shows which of them work */
    uint32_t steps;           /* mask of the steps that its `txn` may have */
    uint32_t read_modes;      /* mask of the values of the setting `reads` that it implements */

    /* What its cluster can do, and promises. */
    bool transfers;        /* its leader can hand over to another node */
    bool changes_members;  /* nodes can join and leave its running cluster */
    const char *why_fixed; /* why they cannot, unless changes_members */
    bool restores;         /* its nodes can form a new cluster from the backup of one of them */
    bool forgets;          /* a crash loses a node's state, so only a minority may be down or recovering */
    bool several_leaders;  /* it has shards, each with its own leader */
    bool uses_names;       /* some of its nodes are found by name, and not by address */
    uint32_t movable;      /* mask of those of them that have no fixed address */
    bool checksums;        /* it detects corrupted messages by itself */
    uint64_t failover_ns;  /* the time in which it promises to replace a leader; 0: no promise, or takes_settings */
    uint64_t recovery_ns;  /* the time in which it recovers after the faults, and the default of `settle`; or 0 */
    struct third_party_promises promises, default_promises; /* of one node: with these settings, and without any */
    struct third_party_promises *promises_by_size;          /* see target_promises; may be NULL */

    const char *repaired_files; /* the pattern of the files that a hunt may damage; NULL: all */

    enum target_driver driver; /* the members below are only for that driver */

    /* For DRIVER_BUNDLED. */
    const struct protocol *protocol; /* its step function, invariants and planted bugs */
    char variant[VARIANT_TEXT_MAX];  /* the protocol's name and settings, without `bin` and `process` */
    char bin[1024];                  /* the build of harrow whose `harrow node` runs the protocol; "": this one */

    /* For DRIVER_TARGET_FILE. */
    struct third_party_target *file;
    struct install *install;

    /* For DRIVER_NODE_PROGRAM: each node is one process that speaks Maelstrom's protocol. */
    char **argv, **env;    /* of that process: an absolute path and the setting `args`; the other settings */
    bool counts_from_0;    /* the setting first_id=0: in messages, the last node is called n0 */
    bool instant_clients;  /* the setting client_latency=0: `latency` and `jitter` spare the messages of clients */
    bool idle_links_ok;    /* the setting idle_links=ok: faults of links count, even if the nodes use only services */
    char leader_sends[64]; /* the type of message by which harrow knows the leader */

    bool is_stand_in; /* see target_named */
    const struct target *next;
};

/* Returns the description of the node's service, or `t` if that has no services. */
static inline const struct target *target_of_node(const struct target *t, uint32_t node) {
    const struct service *s = service_of_node(&t->services, node);
    return s ? &t->of_service[s - t->services.list] : t;
}

/* Returns what a cluster of this many founders promises. `log_rules` does not depend on that. */
static inline const struct third_party_promises *target_promises(const struct target *t, uint32_t size) {
    return t->promises_by_size && size ? &t->promises_by_size[size - 1] : &t->promises;
}

static inline uint32_t target_byzantine_max(const struct target *t, uint32_t size) { /* how many it tolerates */
    return t->protocol ? byzantine_max(t->protocol, size) : target_promises(t, size)->byzantine;
}

/* Loads the target at the first call, and keeps it until the process ends. NULL with e set: there is no such target, or
 * its file or a setting is wrong. */
const struct target *target_get(const char *spec, struct error *e);
/* Returns a stand-in that has only its `spec`, and no feature. It reads no file, and lasts until the process ends. */
const struct target *target_named(const char *spec);
/* Loads a stand-in as target_get does. Returns any other target as it is. */
const struct target *target_load(const struct target *t, struct error *e);
/* Returns the loaded target, or else a stand-in. For use before the error of target_load is reported. */
const struct target *target_of(const char *spec);
const struct target *target_for_mutant(const struct target *t,
                                       const char *mutant); /* adds the settings that it needs */
bool target_exists(const char *spec); /* it names a bundled or shipped target, or a file that may be one */
[[nodiscard]] int target_refuse_name(const char *name,
                                     struct error *e); /* for one that does not exist; suggests a similar name */
/* Returns whether the target declares this setting. A node program declares none. */
bool target_has_setting(const struct target *t, const char *name);
/* Returns whether the target's spec gives a value to this setting. */
bool target_spec_sets(const struct target *t, const char *name);
/* Returns whether two specs have the same name and the same values, in any order. */
bool target_specs_equal(const char *a, const char *b);
/* From now on, the file of this target, with any settings, is the one at `path`, if that can be loaded. Fails
 * only if it refers to secrets, and cannot be loaded with those that the target has now. */
[[nodiscard]] int target_use_file(const char *spec, const char *path, struct error *e);
/* Returns the spec by which another command finds the target: it names the copy if the file itself is gone. */
const char *target_reachable_spec(const char *spec);

#define MOMENT_ANSWERS "it answers a client" /* the moments of each node program */
#define MOMENT_SENDS "it sends a message"    /* to a node or a service */
/* Stores the moments of a target file or a node program, and returns their number, at most LOG_PATTERNS_MAX. */
size_t target_moments(const struct target *t, const char **names);
/* The same, but with the moments of the target's own code if it runs in process. Unused names are NULL. */
size_t target_all_moments(const struct target *t, bool in_process, const char *names[MOMENTS_MAX]);
bool target_is_change_moment(const struct target *t, const char *name); /* it occurs only while the members change */

/* Returns the message_names of its protocol if it runs_in_process, or NULL. */
const char *const *target_message_names(const struct target *t);
/* As protocol_message_kind in targets/node/catalogue.h; NULL if the target's nodes cannot lie. */
struct message_layout;
const char *target_message_kind(const struct target *t, uint8_t kind, struct message_layout *out);

bool target_has_size(const struct target *t, uint32_t founders); /* its `sizes`, kinds or services allow it */
/* See third_party_outline. It leaves `out` unchanged if the target has no kinds of nodes and no named programs. */
bool target_outline(const struct target *t, uint32_t size, struct third_party_outline *out);
/* Calls `visit` with each program that the target's commands run, by its name or path, and with the absolute path of
 * each file that they name. `size` is the number of nodes. */
typedef void target_file_visitor(void *ctx, const char *name);
void target_each_file(const struct target *t, uint32_t size, target_file_visitor *visit, void *ctx);
const char *target_missing(const struct target *t); /* NULL if it is installed here, or else how to install it */
/* Returns the program that its nodes run on this machine, as program_describe does, or their image with its digest as
 * the version. It is a new reference, or NULL if the target names neither. */
json_t *target_program(const struct target *t);
[[nodiscard]] int target_image(const struct target *t, const struct container_image **out,
                               struct error *e);        /* *out may be NULL */
[[nodiscard]] int targets_load_images(struct error *e); /* of all targets that are loaded */
/* Returns -1 unless a target file describes it. The error says what it is instead. */
[[nodiscard]] int target_need_file(const struct target *t, struct error *e);
/* Stores the election timeout and the heartbeat that it runs with, or 0 for an unknown value of its own. `given` says
 * whether the scenario has set them. */
[[nodiscard]] int target_timeouts(const struct target *t, uint64_t election_timeout_ns, uint64_t heartbeat_ns,
                                  bool given, double seconds[2], struct error *e);

/* Calls `visit` with each setting that a hunt may draw and that the spec does not fix. `values` lacks the default. */
typedef void target_setting_visitor(void *ctx, const char *name, const char *const *values, size_t count);
void target_each_varied_setting(const struct target *t, target_setting_visitor *visit, void *ctx);
const char *target_task(const struct target *t, size_t i); /* of its upkeep, by name; NULL after the last */

bool target_has_operation(const struct target *t, const char *name); /* of its file; see also known_store */
bool target_names_leader(const struct target *t);                    /* false if its file cannot tell who leads */
/* Answers supports() in a scenario, for the features that harness/worlds/capabilities.c does not have. */
bool target_supports(const struct target *t, const char *feature);
