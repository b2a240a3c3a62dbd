/* The table of capabilities; see the header. */
#include "harness/worlds/capabilities.h"

#include "checkers/transactions/transactions.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/filesystem/filesystem.h"
#include "nemesis/process/process.h"
#include "targets/target.h"

#define SIMULATOR (1u << BACKEND_SIMULATOR)
#define KERNEL (1u << BACKEND_KERNEL)
#define LOCAL (1u << BACKEND_LOCAL)
#define HOSTS (1u << BACKEND_HOSTS)
#define ONE_MACHINE (SIMULATOR | KERNEL | LOCAL)
#define PROCESSES (KERNEL | LOCAL | HOSTS)
#define ANYWHERE (ONE_MACHINE | HOSTS)

static const char *lacks_membership(const struct target *t, enum backend b) {
    return t->changes_members ? nullptr : t->why_fixed;
}

static const char *lacks_upkeep(const struct target *t, enum backend b) {
    return target_task(t, 0) ? nullptr : "use a target file with the field `upkeep`";
}

static const char *lacks_file(const struct target *t, enum backend b) {
    return t->file ? nullptr : "name a target file or a Compose file with --target";
}

static const char *lacks_movable_nodes(const struct target *t, enum backend b) {
    return t->movable ? nullptr
                      : "use nodes without fixed addresses in a Compose file, or a target file with `uses_names`";
}

static const char *lacks_twins(const struct target *t, enum backend b) {
    return t->services.count ? "use a target without services" : nullptr;
}

static const char *lacks_lies(const struct target *t, enum backend b) {
    return t->protocol ? nullptr : "use a bundled protocol, or leave out `lies`";
}

static const char *lacks_layouts(const struct target *t, enum backend b) {
    return t->protocol && t->protocol->lay_out ? nullptr : "use a bundled protocol, or process.twin";
}

static const char *lacks_packets(const struct target *t, enum backend b) {
    return t->routed ? "the messages of a node program are not packets; aim a fault with `message`" : nullptr;
}

static const char *lacks_checksums(const struct target *t, enum backend b) {
    return t->routed ? "the messages of a node program have no checksums; remove network.corrupt and network.storm"
                     : nullptr;
}

static const char *lacks_message_names(const struct target *t, enum backend b) {
    return b == BACKEND_SIMULATOR || t->routed ? nullptr : "use a bundled protocol in the simulator, or a node program";
}

static const char *lacks_moments(const struct target *t, enum backend b) {
    if (b == BACKEND_SIMULATOR || target_moments(t, (const char *[LOG_PATTERNS_MAX]){})) return nullptr;
    return "use a step of I/O such as \"after sync\", logs.moments in the target file, or the simulator";
}

static const char *lacks_restore(const struct target *t, enum backend b) {
    return t->restores ? nullptr : "use a target file with `restore`, or a protocol with a leader and a log on disk";
}

static const char *lacks_order(const struct target *t, enum backend b) {
    return t->partial_order ? "it orders only changes that conflict; use another target, such as raft" : nullptr;
}

static const char *lacks_maelstrom(const struct target *t, enum backend b) {
    return t->maelstrom_workloads ? nullptr : "give one, as in --target ./node.py";
}

static const char *lacks_early_faults(const struct target *t, enum backend b) {
    if (t->routed) return "a node program must first answer `init`; remove wait_for_ready = false";
    bool has_setup = t->file && third_party_has(t->file, TARGET_SETUP);
    return has_setup ? "its `setup` must run undisturbed; remove wait_for_ready = false" : nullptr;
}

/* A hunt chooses the workload without regard to the number of nodes, so the promise must hold for all of them. */
static bool promises_at_all_sizes(const struct target *t, bool (*forbids)(const char *model)) {
    uint32_t sizes = third_party_sizes(t->file);
    for (uint32_t size = 1; size <= MEMBERS_MAX; size++) {
        const char *model = target_promises(t, size)->transactions;
        if (*model && (!sizes || sizes >> size & 1) && !forbids(model)) return false;
    }
    return true;
}

static const char *lacks_snapshots(const struct target *t, enum backend b) {
    return promises_at_all_sizes(t, consistency_forbids_read_skew) ? nullptr : "its `promises` allow read skew";
}

static const char *lacks_serializability(const struct target *t, enum backend b) {
    return promises_at_all_sizes(t, consistency_forbids_write_skew) ? nullptr : "its `promises` allow write skew";
}

/* Without namespaces, a disk would be mounted on the machine itself. */
static const char *lacks_fuse(enum backend b) {
    if (b == BACKEND_SIMULATOR) return nullptr;
    return namespaces_skipped() ? namespaces_skipped() : filesystem_unavailable();
}

/* Without namespaces, harrow cannot tell which processes belong to a node, and would miss the clocks of some. */
static const char *lacks_clock_patch(enum backend b) {
    if (namespaces_skipped()) return namespaces_skipped();
    return backend_is_real_time(b) ? process_clock_unavailable() : nullptr;
}

/* Either FUSE or the interception of system calls can delay a sync. */
static const char *lacks_syncs(enum backend b) {
    return backend_is_real_time(b) && lacks_fuse(b) ? process_syncs_unavailable() : nullptr;
}

/* In real time, the disks and the switch see the steps. */
static const char *lacks_step_watch(enum backend b) {
    return backend_is_real_time(b) ? lacks_fuse(b) : nullptr;
}

const struct capability capabilities[] = {
    {CAPABILITY(MAELSTROM), "a node program", "maelstrom", ANYWHERE, lacks_maelstrom},
    {CAPABILITY(ORDER), "ranges, revisions or leases", nullptr, ANYWHERE, lacks_order},
    {CAPABILITY(TEST_COMMANDS), "test commands", nullptr, KERNEL | LOCAL, lacks_file},
    {CAPABILITY(ROUTES), "the `routes` of its target", nullptr, KERNEL | LOCAL},
    {CAPABILITY(EARLY_FAULTS), "faults before the nodes are ready", nullptr, ANYWHERE, lacks_early_faults},
    {1u << FAULT_LINK, "link faults", nullptr, ANYWHERE},
    {1u << FAULT_KILL, "kills", nullptr, ANYWHERE},
    {1u << FAULT_PAUSE, "pauses", nullptr, ANYWHERE},
    {1u << FAULT_SLOW, "slow nodes", nullptr, ANYWHERE},
    {1u << FAULT_CLOCK, "clock faults", nullptr, ANYWHERE, .machine_lacks = lacks_clock_patch},
    {1u << FAULT_POWER, "power losses", nullptr, ANYWHERE, .machine_lacks = lacks_fuse},
    {FAULT_WHOLE_DISKS, "full, slow or failing disks", nullptr, ANYWHERE, .machine_lacks = lacks_fuse},
    {FAULT_DISK_FILES, "disk faults of some files", "file_faults", KERNEL | LOCAL, .machine_lacks = lacks_fuse},
    {FAULT_CALL_DELAYS, "delays of reads or writes alone", "call_delays", LOCAL | HOSTS, .machine_lacks = lacks_fuse},
    {1u << FAULT_DISK, "disk faults", nullptr, ANYWHERE, .machine_lacks = lacks_syncs},
    {1u << FAULT_PREEMPT, "preemption of threads", "preempt", KERNEL},
    {1u << FAULT_MEMBERS, "membership changes", "membership", ANYWHERE, lacks_membership},
    {1u << FAULT_UPKEEP, "upkeep", "upkeep", PROCESSES, lacks_upkeep},
    {1u << FAULT_DNS, "faults of name lookups", "dns_faults", KERNEL | LOCAL, lacks_file},
    {FAULT_DROPS_NAMES, "names that vanish with their node", nullptr, KERNEL | LOCAL, lacks_file},
    {FAULT_MOVES, "new addresses", "new_address", KERNEL | LOCAL, lacks_movable_nodes},
    {1u << FAULT_TWIN, "twins", "twins", ONE_MACHINE, lacks_twins},
    {FAULT_LIES, "twins that lie", "lies", SIMULATOR, lacks_lies},
    {1u << FAULT_LIE, "nodes that lie", "liars", SIMULATOR, lacks_layouts},
    {FAULT_LINK_FILTERS, "link filters", nullptr, PROCESSES, lacks_packets},
    /* Across hosts, a switch sees only one direction of a connection. */
    {FAULT_STREAMS, "faults of HTTP and TCP streams", "stream_faults", KERNEL | LOCAL, lacks_packets},
    {FAULT_CORRUPTION, "corrupted messages", nullptr, ANYWHERE, lacks_checksums},
    {FAULT_AIMED, "faults aimed at messages", nullptr, ANYWHERE, lacks_message_names},
    {FAULT_MOMENTS, "faults aimed at moments", nullptr, ANYWHERE, lacks_moments},
    {FAULT_IO_STEPS, "faults aimed at steps of I/O", "io_steps", KERNEL | LOCAL, .machine_lacks = lacks_step_watch},
    {FAULT_SETTINGS, "restarts with another build or other settings", nullptr, PROCESSES},
    {FAULT_NEW_CLUSTER, "restores into a new cluster", "restore", ONE_MACHINE, lacks_restore},
#define OPERATION(constant, recorded, name, ...)                                                                       \
    {CAPABILITY_OPERATIONS(1u << OP_##constant), "the operation `" name "`", nullptr, ANYWHERE, .operation = name},
#include "base/cluster/operations.def"
#undef OPERATION
#define STEP(constant, name)                                                                                           \
    {CAPABILITY_STEPS(STEP_BIT(constant)), "the step `" name "` of `txn`", "txn:" name, ANYWHERE,                      \
     .step = STEP_BIT(constant)},
#include "base/cluster/steps.def"
#undef STEP
    {CAPABILITY(SNAPSHOTS), "at least snapshot isolation", "snapshot_isolation", ANYWHERE, lacks_snapshots},
    {CAPABILITY(SERIALIZABLE), "serializable transactions", "serializable", ANYWHERE, lacks_serializability},
    {},
};

enum backend backend_of(const struct target *t, enum world_kind world, const struct hosts_options *hosts) {
    if (world_is_real_time(world)) return hosts->names ? BACKEND_HOSTS : BACKEND_LOCAL;
    return t->runs_in_process ? BACKEND_SIMULATOR : BACKEND_KERNEL;
}

/* Returns NULL if the target provides it, and otherwise what to do. */
static const char *target_lacks(const struct capability *row, const struct target *t, enum backend b) {
    if (row->operation && !t->known_store && !target_has_operation(t, row->operation)) return "use another workload";
    if (row->step & ~t->steps) return "use another workload, or implement the step and list it in `steps`";
    return row->target_lacks ? row->target_lacks(t, b) : nullptr;
}

capability_mask capabilities_lacking(const struct target *t, enum backend b, capability_mask among) {
    capability_mask lacking = 0;
    EACH_CAPABILITY(row)
        if (row->bit & among && (!(row->backends >> b & 1) || target_lacks(row, t, b))) lacking |= row->bit;
    return lacking;
}

uint32_t capabilities_offered(const struct target *t, enum backend b) {
    capability_mask of_faults = FAULT_CAPABILITIES_END - 1;
    return (uint32_t)(of_faults & ~capabilities_lacking(t, b, of_faults));
}

uint32_t capabilities_machine_lacks(enum backend b, uint32_t among) {
    uint32_t lacking = 0;
    EACH_CAPABILITY(row)
        if (row->bit & among && row->machine_lacks && row->machine_lacks(b)) lacking |= (uint32_t)row->bit;
    return lacking;
}

const struct capability *capability_first(capability_mask mask) {
    EACH_CAPABILITY(row)
        if (row->bit & mask) return row;
    return nullptr;
}

const struct capability *capability_of_feature(const char *feature) {
    EACH_CAPABILITY(row)
        if (row->feature && strcmp(row->feature, feature) == 0) return row;
    return nullptr;
}

/* Returns how to get from this backend to one of the others. */
static const char *way_to_backends(uint32_t others, enum backend b, const struct target *t) {
    if (b == BACKEND_HOSTS && others & LOCAL) return "remove --hosts";
    if (others == SIMULATOR) return "use --world sim, without process=true";
    if (others == KERNEL && !t->runs_in_process) return "use --world sim";
    if (others == KERNEL) return "add :process=true to the target, in simulated time";
    return "add :process=true to the target, or use --world local";
}

int capability_refuse(const char *subject, capability_mask missing, const struct target *t, enum backend b,
                      struct error *e) {
    static const char *const backend_names[BACKENDS] = {"the simulator", "the simulated kernel", "the local world",
                                                        "a run across hosts"};
    const struct capability *row = capability_first(missing);
    const char *lacker = t->name, *advice = target_lacks(row, t, b);
    if (!advice && !(row->backends >> b & 1)) {
        lacker = backend_names[b];
        advice = way_to_backends(row->backends, b, t);
    } else if (!advice && b == BACKEND_HOSTS) {
        lacker = "a host";
        advice = "`harrow doctor --hosts` names the host and the fix";
    } else if (!advice) {
        lacker = "this machine";
        advice = row->machine_lacks ? row->machine_lacks(b) : nullptr;
    }
    return error_set(e, "%s needs %s, which %s lacks: %s", subject, row->name, lacker,
                     advice ? advice : "see `harrow doctor`");
}
