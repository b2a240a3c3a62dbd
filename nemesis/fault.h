/*
 * Describes faults, in the same way for every world. A fault is data: its kind, where it applies, and how strong it is.
 * A world starts it, combines it with the other active faults, ends it, and reports evidence of what it really did. The
 * Lua library in this directory (partition.lua, process.lua, ...) builds these descriptions.
 *
 * Endpoints are numbered from 0: first the nodes, then one endpoint for the clients of each region (or one for all
 * clients if there are no regions). In a mask, bit i stands for endpoint i.
 */
#pragma once

#include "base/cluster/cluster.h"
#include "base/cluster/node_names.h"

#define FAULT_FILTER_MAX 256
#define WALL_OFFSET_S_MAX 1000000000 /* 31 years, like any time of a scenario; also for several faults together */
#define FAULT_FILE_MAX 128
#define MESSAGE_NAME_MAX 32
/* A node runs either one program without a name, number 0, or named programs, which are numbered from 1. */
#define PROGRAMS_MAX 9
#define PROGRAM_NAME_MAX 32
#define FAULT_SETTINGS_MAX 256
#define FAULT_NAMES_MAX 256
#define TASK_ARGUMENTS_BYTES_MAX 500 /* of their JSON text, for which every struct fault_spec has room */
#define DYNAMIC_TTL_S 1u             /* of DNS answers if names may change: a correct program may keep one this long */
#define DISK_HANG_NS (3600 * NS_PER_S)    /* this delay of a disk, or a longer one, lasts until its fault ends */
#define ALL_PROGRAMS UINT32_MAX           /* as a mask */
#define LINK_ENDS_MAX (ENDPOINTS_MAX + 2) /* a host of real processes also has an observer and a kubelet */

enum fault_kind : uint8_t {
#define FAULT_KIND(constant, ...) FAULT_##constant,
#include "nemesis/faults.def"
    FAULT_KINDS,
};
enum kind_trait {
    KIND_STOPS = 1,     /* it has SEVERITY_STOPS, whatever its fields say */
    KIND_KILLS = 2,     /* the world kills its nodes when it begins, and starts them when it ends */
    KIND_BYZANTINE = 4, /* its nodes never count as correct again */
};

/* The capabilities that a fault can need: one bit for each kind, and the following ones for some of its fields.
 * harness/worlds/capabilities.c says what provides them. Stored runs contain the bits of the kinds. A new kind shifts
 * the following bits, so these must never be stored. */

/* Link faults can use filters. */
#define FAULT_LINK_FILTERS (UINT32_C(1) << FAULT_KINDS)
/* The world supports the disk faults that need harrow's own file system, for which intercepting syncs is not enough. */
#define FAULT_WHOLE_DISKS (UINT32_C(2) << FAULT_KINDS)
/* The world can observe a protocol's messages, so faults can be aimed at them. */
#define FAULT_AIMED (UINT32_C(4) << FAULT_KINDS)
/* The same for named events ("moments"): points in the code of a protocol, or lines in the log of a node. */
#define FAULT_MOMENTS (UINT32_C(8) << FAULT_KINDS)
/* Nodes are processes, so they can restart with other settings of the target, such as another program. */
#define FAULT_SETTINGS (UINT32_C(16) << FAULT_KINDS)
/* The target can form a new cluster from the backup image of one node. */
#define FAULT_NEW_CLUSTER (UINT32_C(32) << FAULT_KINDS)
/* Messages can be corrupted, which a node program could not notice. */
#define FAULT_CORRUPTION (UINT32_C(64) << FAULT_KINDS)
/* All TCP segments pass one place, where nemesis/streams can act on them. */
#define FAULT_STREAMS (UINT32_C(128) << FAULT_KINDS)
/* The capabilities that real processes lose on a machine without FUSE. */
#define FAULT_FUSE (UINT32_C(1) << FAULT_POWER | FAULT_WHOLE_DISKS | FAULT_DISK_FILES | FAULT_CALL_DELAYS)
/* A kill can take a node's names away, or give it a new address. */
#define FAULT_DROPS_NAMES (UINT32_C(256) << FAULT_KINDS)
#define FAULT_MOVES (UINT32_C(512) << FAULT_KINDS)
/* A twin can falsify the results that it sends to clients. */
#define FAULT_LIES (UINT32_C(1024) << FAULT_KINDS)
/* A disk fault can hit only some files. */
#define FAULT_DISK_FILES (UINT32_C(2048) << FAULT_KINDS)
/* Reads and writes themselves can wait, and not only syncs. */
#define FAULT_CALL_DELAYS (UINT32_C(4096) << FAULT_KINDS)
/* A fault can strike at a step of a real process's I/O (io_steps.h). */
#define FAULT_IO_STEPS (UINT32_C(8192) << FAULT_KINDS)
#define FAULT_CAPABILITIES_END (UINT64_C(16384) << FAULT_KINDS)
static_assert(FAULT_CAPABILITIES_END <= UINT64_C(1) << 32, "the needs of a fault are a mask of 32 bits");
/* The capabilities for which a run needs dynamic names; see base/cluster/host_names.h. */
#define FAULT_DYNAMIC_NAMES (UINT32_C(1) << FAULT_DNS | FAULT_DROPS_NAMES | FAULT_MOVES)

/* The C type of a field, for each unit in faults.def. */
#define FAULT_TYPE_SWITCH bool
#define FAULT_TYPE_SHARE uint32_t   /* parts per million; scripts give a number from 0 to 1 */
#define FAULT_TYPE_SECONDS uint64_t /* nanoseconds */
#define FAULT_TYPE_OFFSET int64_t   /* nanoseconds */
#define FAULT_TYPE_COUNT uint32_t
#define FAULT_TYPE_DRIFT int32_t
#define FAULT_TYPE_BYTES uint64_t
#define FAULT_TYPE_NODES uint32_t  /* a mask; scripts give a list */
#define FAULT_TYPE_MOMENT uint64_t /* when the fault began, on the network's clock; scripts give true */
#define FAULT_TYPE_TEXT char       /* the first character of an array */

/* These structs hold the parameters of the kinds of faults. A condition whose fields are all zero
 * is healthy. faults.def describes each field. */
struct link_condition {
#define LINK_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct stream_condition {
#define STREAM_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
static inline bool is_http_fault(const struct stream_condition *c) {
    return c->status || c->aborts || c->delay_ns;
}
struct clock_condition {
#define CLOCK_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct disk_condition {
#define DISK_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct kill_condition {
#define KILL_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct preempt_condition {
#define PREEMPT_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct change_condition {
#define CHANGE_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct dns_condition {
#define DNS_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct twin_condition {
#define TWIN_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct lie_condition {
#define LIE_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
struct disk_crash { /* the effect of a power loss; an unsynced write that is neither kept nor torn is dropped */
#define CRASH_FIELD(member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
};
static inline bool disk_crash_damages(const struct disk_crash *c) {
    return c->flip || c->truncate_bytes;
}

struct fault_spec {
    enum fault_kind kind;
    uint32_t nodes;                /* mask of the affected nodes; unused for LINK and MEMBERS */
    uint32_t links[LINK_ENDS_MAX]; /* LINK: mask of receivers per sender */
    struct link_condition link;
    struct stream_condition stream; /* LINK */
#define AIM_FIELD(kinds, member, unit, ...) FAULT_TYPE_##unit member;
#define TEXT_FIELD(kinds, member, size, ...) char member[size];
#define NODE_FIELD(kind, member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
    struct kill_condition kill;
    struct clock_condition clock;
    struct disk_condition disk;
    struct disk_crash crash; /* POWER */
    struct preempt_condition preempt;
    struct dns_condition dns;
    struct twin_condition twin;
    struct lie_condition lie;
    struct change_condition change; /* MEMBERS: carried out by harness/worlds/members/, not by a world */
};

static inline bool fault_has_filter(const struct fault_spec *spec) {
    return spec->filter[0] || spec->from_opener;
}

static inline bool fault_names_files(const struct fault_spec *spec) {
    return spec->kind == FAULT_DISK && spec->file[0];
}

/* Adds the links of the probes that the fault hits. Only a host knows which endpoint its kubelet has. */
void fault_add_probe_links(struct fault_spec *spec, uint32_t kubelet);

/* The next two structs hold a FAULT_KIND row and a field row of faults.def. */
struct fault_kind_row {
    const char *name, *colour;
    uint32_t traits;
};
struct fault_field {
    uint32_t kinds, needs; /* masks of the kinds that have the field, and of the capabilities that it needs */
    enum {
        FAULT_SWITCH,
        FAULT_SHARE,
        FAULT_SECONDS,
        FAULT_OFFSET,
        FAULT_COUNT,
        FAULT_DRIFT,
        FAULT_BYTES,
        FAULT_NODES,
        FAULT_MOMENT,
        FAULT_TEXT
    } unit;
    const char *name;
    size_t offset, size; /* the field's position and size in struct fault_spec */
    double low, high;    /* for a text, `high` is the size of its array */
    bool aims;           /* the field says what the fault is aimed at, and not how strong it is */
};
extern const struct fault_kind_row fault_kinds[FAULT_KINDS];
extern const struct fault_field fault_fields[];
extern const size_t fault_fields_count;
#define EACH_FAULT_FIELD(row)                                                                                          \
    for (const struct fault_field *row = fault_fields; row < fault_fields + fault_fields_count; row++)
/* Returns 0 if the field is not set, or does not belong to this kind of fault. */
int64_t fault_field_get(const struct fault_field *row, const struct fault_spec *spec);
void fault_field_set(const struct fault_field *row, struct fault_spec *spec, int64_t value);
/* Appends the fields that are set, as in "delay 0.3 s, message vote". */
void fault_parameters_print(const struct fault_spec *spec, struct buffer *out);
static inline bool kind_has(enum fault_kind kind, uint32_t traits) { /* any of them */
    return fault_kinds[kind].traits & traits;
}
int fault_kind_find(const char *name); /* returns the kind with this name, or -1 */
/* Returns the capability mask that a world needs for this fault. */
uint32_t fault_needs(const struct fault_spec *spec);

enum fault_severity {                      /* what a fault means for the liveness of a correct system */
                      SEVERITY_HINDERS,    /* its nodes or links work badly */
                      SEVERITY_STOPS,      /* it kills or pauses programs, cuts links, or changes the members */
                      SEVERITY_WALL_CLOCK, /* only wall clocks are wrong */
                      SEVERITY_SLIGHT,     /* it only delays messages or shifts wall clocks, by at most 10 ms */
};

struct fault_scope {               /* the nodes and links that a fault affects */
    uint32_t nodes;                /* mask of the affected nodes */
    uint32_t links[ENDPOINTS_MAX]; /* for each sender, the mask of the affected receivers */
    uint64_t lingers_ns;           /* how long after its end the messages or disk operations that it delayed may last */
    uint64_t disk_delay_ns;        /* by how much it delays a disk operation; 0 if that hangs until the fault ends */
    bool queues;                   /* the links have a rate limit */
    bool pauses;                   /* the nodes do not run */
    bool crashes;                  /* all their processes are dead from its start to its end */
    bool destroys;                 /* the nodes never run again, or never count as correct again */
    bool cuts;                     /* the links drop or hold all traffic */
    bool changes_members;          /* the nodes join, leave or get another role */
    /* It is a further part or repetition of a fault that the scenario started once. The first part that is not slight
     * never has this flag, so a count of the records that are not slight includes the fault. */
    bool continues;
    enum fault_severity severity;
    enum fault_kind kind;
    bool filters; /* it applies only to some of the packets on its links, or to some files */
};
struct fault_scope fault_scope_of(const struct fault_spec *spec);
/* Sets sides[n] to the mask of the nodes that node n reaches and that reach n, directly or through other nodes.
 * cut[n] is the mask of the nodes that receive nothing from n. */
void sides_of(uint32_t nodes, const uint32_t *cut, uint32_t sides[NODES_MAX]);

struct node_names { /* a set of nodes as text, such as "n1 n2 n5" */
    char text[NODE_LABEL_BYTES * NODES_MAX];
};
struct node_names node_names_of(uint32_t mask);

/*
 * What a fault really did, as the world measured it.
 *   kind         offered                      affected
 *   LINK         frames on its links          those that it dropped, delayed, duplicated or changed
 *   KILL, POWER  processes to kill; starts    those seen dead; starts that failed (lost writes do not count)
 *   PAUSE, SLOW  inputs                       those that had to wait
 *   CLOCK        clock readings               those that were wrong
 *   DISK         calls                        those that it disturbed
 *   PREEMPT      calls and breakpoints        those at which a thread was held
 *   MEMBERS      1                            1 if the members changed
 *   UPKEEP       tasks                        those that succeeded, or during which their node went down
 *   DNS          queries for its names        those that got another answer, or none
 *   TWIN         frames to the twin's peers   the same
 *   LIE          messages that it is about    those that it changed, repeated or withheld
 * A kill also counts its moves, and the queries that missed a name because of it.
 */
struct fault_evidence {
    uint64_t affected, offered;
};

/* Combine the conditions of two active faults, as faults.def specifies. */
struct link_condition link_condition_add(struct link_condition a, struct link_condition b);
struct disk_condition disk_condition_add(struct disk_condition a, struct disk_condition b);
int disk_condition_errno(const struct disk_condition *c);             /* of the calls that it makes fail */
void link_condition_begin(struct link_condition *c, uint64_t now_ns); /* sets c's nonzero MOMENT fields to now_ns */

struct node_condition { /* the combined effect of the active faults on one node; all zero if none */
    bool down, paused;
    const char *program;      /* for fault_ops.apply: the program that the fault names, or NULL */
    uint32_t paused_programs; /* for a host: mask of the programs that are paused, even if the node is not */
    uint8_t program_slow_percent[PROGRAMS_MAX]; /* for a host: if not 0, it replaces slow_percent for that program */
    int64_t program_offset_ns[PROGRAMS_MAX];    /* for a host: what that program adds to clock.wall_offset_ns */
#define NODE_FIELD(kind, member, name, unit, ...) FAULT_TYPE_##unit member;
#include "nemesis/faults.def"
    struct clock_condition clock;
    struct disk_condition disk; /* without the faults that name files */
    struct preempt_condition preempt;
};
void node_condition_add(struct node_condition *c, const struct fault_spec *spec);

/* What happens to one frame: `copies` is 0 (lost), 1 or 2. Each copy has its own delay, and may be reordered or changed
 * in flight. The simulated network and the local world's switch both use frame_decide. */
struct frame_fate {
    uint8_t copies;
    bool reordered, late, corrupted, damaged;
    uint64_t delay_ns[2]; /* includes base_ns and jitter; never negative */
};
struct frame_fate frame_decide(const struct link_condition *c, uint64_t base_ns, struct prng *p);
/* Returns a random delay for one frame, from latency and jitter only. */
static inline uint64_t frame_delay(const struct link_condition *c, uint64_t base_ns, struct prng *p) {
    uint64_t middle = base_ns + c->delay_ns;
    if (c->jitter_ns == 0) return middle;
    uint64_t drawn = middle + prng_below(p, 2 * c->jitter_ns + 1);
    return drawn > c->jitter_ns ? drawn - c->jitter_ns : 0;
}

struct link_queue {           /* of one direction of a link, in every world */
    uint64_t last_arrival_ns; /* of the latest frame that keeps its place */
    uint64_t free_at_ns;      /* when the rate limit will have sent all frames */
};
/* Adds the wait for a rate limit to a frame's delays, or drops the frame if the queue is full. Returns whether it did
 * either. The queue holds what the link sends in a second, but at least 32 KiB. A rate of 0 is no limit. */
bool link_queue_limit(struct link_queue *q, uint64_t rate_bytes_per_s, uint64_t now_ns, size_t size,
                      struct frame_fate *fate);
/* Returns when a frame that is sent now arrives. Unless it is reordered, it does not overtake another one. */
static inline uint64_t link_queue_order(struct link_queue *q, uint64_t now_ns, const struct frame_fate *fate) {
    uint64_t arrival_ns = now_ns + fate->delay_ns[0];
    if (!fate->copies || fate->reordered) return arrival_ns;
    return q->last_arrival_ns = arrival_ns > q->last_arrival_ns ? arrival_ns : q->last_arrival_ns;
}

/* Returns whether this condition, rather than the link's normal latency or another fault, affected the frame. `late`
 * means that a rate limit delayed or dropped the frame. If two faults could have dropped a frame, both count it. */
bool frame_affected(const struct link_condition *c, const struct frame_fate *fate, bool late);
