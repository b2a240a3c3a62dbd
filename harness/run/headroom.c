/* Keeps a long run within the memory and the disk space that it has.
 *
 * After the main phase, the checks and the report need more of both. This file estimates how much from the size of the
 * history, and ends the main phase when no more than that is left. The run is then judged like an interrupted one.
 * Until then this file only measures, so a run that fits is the same under any limit. */
#include "harness/run/internal.h"

#include <linux/magic.h>
#include <sys/param.h>
#include <sys/vfs.h>

#include "base/clock.h"
#include "base/resources.h"

#define MB UINT64_C(1000000)
#define MEASURE_WALL_NS (100 * NS_PER_MS)
#define MEASURE_OFTEN_NS (10 * NS_PER_MS)        /* once a few steps could use up a supply */
#define FORECAST_FROM_BYTES MB                   /* of history; with less, what any history holds distorts the rate */
#define CHECK_MEMORY_DEFAULT (UINT64_C(2) << 30) /* see check_options */

/* These sizes in bytes are measured, and rounded up. tests/harness/run/headroom.sh tests them under small limits. */
enum {
    MEMORY_PER_REQUEST = 80,      /* for the checks */
    MEMORY_PER_ELEMENT = 32,      /* for the checks of transactions and lists */
    MEMORY_PER_MEASURED_OP = 124, /* for latencies, in a check or in the report */
    MEMORY_PER_SHOWN_OP = 450,
    DISK_PER_TRY = 48,
    DISK_PER_REQUEST = 16,  /* in the facts */
    DISK_PER_JSON_OP = 200, /* without its texts, which history.jsonl has up to twice */
    DISK_PER_SHOWN_OP = 50,
};
#define UNSENT_ENTRIES (UNSENT_SPAN_NS / NS_PER_MS) /* a record of unsent requests counts like so many operations */
#define SHOWN_OPS_MAX 110000u                       /* in the report's timeline */
#define MEMORY_MIN (16 * MB)
#define MEMORY_STEP_MAX (64 * MB) /* by how much arrays and simulated disks may grow between two measurements */
#define SMALL_RUN_BYTES (32 * MB) /* for a run that needs less, the estimates are too rough */
#define SMALL_RUN_MEMORY (6 * MB) /* what such a run keeps free instead; it can get a verdict on a full disk */
#define DISK_STEP_MAX (100 * MB)  /* by how much the need for disk space may grow between two measurements */
#define REPORT_DISK_MIN (2 * MB)
#define DATABASE_LOG_MAX (70 * MB) /* rows that are in the log of the run database, and have yet to be copied */

enum { NEEDS_MAX = 4 };
#define UNBOUNDED UINT64_MAX

struct supply { /* of memory or of disk space, in bytes */
    const char *name, *limit;
    uint64_t left;
    bool counts_files; /* as in struct memory_left */
    uint64_t held;     /* what the recorded operations take already */

    /* What the rest of the run needs if the main phase ends now. Each part grows with the run, up to its bound. */
    uint64_t fixed_need;
    uint64_t small_need; /* replaces all parts while the run is small */
    struct need {
        uint64_t bytes, bound;
    } needs[NEEDS_MAX];
};

static uint64_t excess(uint64_t bytes, uint64_t over) {
    return bytes > over ? bytes - over : 0;
}

static bool writes_report(const struct runner *r) {
    return r->options->rundb && r->options->report;
}

static struct need timeline_need(const struct runner *r, uint64_t op_bytes) {
    return (struct need){r->history->count * op_bytes, writes_report(r) ? SHOWN_OPS_MAX * op_bytes : 0};
}

static bool measures_latencies(const struct scenario_check *k) {
    return k->kind == CHECK_SERVICE && service_has(&k->service, TRAIT_OF_PERFORMANCE);
}

/* The checks and the report come one after the other, so the largest of them counts. */
static uint64_t memory_to_finish(const struct runner *r, uint64_t world_bytes) {
    const struct history *h = r->history;
    uint64_t requests = r->seen.requests.count;
    uint64_t most = MAX(requests * MEMORY_PER_REQUEST, (uint64_t)h->pool_count * MEMORY_PER_ELEMENT);
    uint64_t latencies = (h->count + h->unsent_count * UNSENT_ENTRIES) * MEMORY_PER_MEASURED_OP;
    for (size_t i = 0; i < r->scenario->checks_count; i++)
        if (measures_latencies(&r->scenario->checks[i])) most = MAX(most, latencies);

    uint64_t freed = requests * sizeof(struct request); /* see runner_free_for_report */
    if (r->target->runs_in_process && !r->world->real_time) freed += world_bytes;
    return MAX(most, excess(latencies, freed));
}

static struct supply memory_supply(struct runner *r) {
    struct memory_left left = resources_memory_left("");
    uint64_t held = history_bytes(r->history) + r->seen.requests.count * sizeof(struct request);
    if (!r->headroom->memory.is_taken) r->headroom->first_data_bytes = left.data_bytes;

    /* The world has the rest. It can grow in large steps: the invariants of some protocols have tables that double. */
    uint64_t world = excess(left.data_bytes, r->headroom->first_data_bytes + held + held / 8);
    return (struct supply){
        .name = "memory",
        .limit = left.limit,
        .left = left.bytes,
        .counts_files = left.counts_files,
        .held = held,
        .fixed_need = MEMORY_MIN + excess(world / 2, MIN(held, MEMORY_STEP_MAX)),
        .small_need = SMALL_RUN_MEMORY,
        .needs = {{memory_to_finish(r, world), UNBOUNDED},
                  {held, MEMORY_STEP_MAX},
                  timeline_need(r, MEMORY_PER_SHOWN_OP)},
    };
}

/* Rows pass through the log of the database, so the last ones need their space twice. The report includes a copy of
 * the run's rows, and the history as JSON. */
static struct supply disk_supply(const struct runner *r, const struct statfs *fs) {
    const struct history *h = r->history;
    struct op_size op = rundb_op_size(r->options->rundb);
    uint64_t stored = r->record->stored_ops * op.row_bytes;
    uint64_t all = h->count * op.row_bytes + (uint64_t)h->tries_count * DISK_PER_TRY;
    uint64_t files = r->seen.requests.count * DISK_PER_REQUEST;
    if (writes_report(r)) files += all + h->count * (DISK_PER_JSON_OP + 2 * op.text_bytes);
    return (struct supply){
        .name = "disk space",
        .limit = "the file system of the run database",
        .left = fs->f_bavail * (uint64_t)fs->f_bsize,
        .held = stored,
        .fixed_need = writes_report(r) ? REPORT_DISK_MIN : 0,
        .needs = {{files + 2 * (all - stored), UNBOUNDED},
                  {stored, DATABASE_LOG_MAX},
                  timeline_need(r, DISK_PER_SHOWN_OP)},
    };
}

/* Returns what the rest of the run needs if the main phase lasts `factor` times as long as it has so far. */
static double need_after(const struct supply *s, double factor) {
    double bytes = (double)s->fixed_need;
    for (const struct need *n = s->needs; n < s->needs + NEEDS_MAX; n++)
        bytes += MIN((double)n->bytes * factor, (double)n->bound);
    return bytes;
}

/* Returns the second of the run at which the supply will be too small, or `time_s` if it lasts that long. Simulated
 * disks, the nodes and other programs take some of it, too. Much of that does not grow for long, so it counts only
 * beyond a quarter of the first supply. */
static uint64_t forecast_end_s(const struct supply *s, const struct first_measurement *first, double now_s,
                               uint64_t time_s) {
    double others = (double)first->left - (double)s->left - ((double)s->held - (double)first->held);
    double rate = ((double)s->held + MAX(0, others - (double)first->left / 4)) / now_s;
    BISECT(uint64_t, end_s, (uint64_t)now_s, time_s,
           rate *((double)end_s - now_s) + need_after(s, (double)end_s / now_s) < (double)s->left);
    return end_s;
}

static void watch_supply(struct runner *r, const struct supply *s, struct first_measurement *first) {
    if (!first->is_taken) *first = (struct first_measurement){s->left, s->held, .is_taken = true};
    uint64_t need = (uint64_t)need_after(s, 1);
    if (excess(first->left, s->left) + need < SMALL_RUN_BYTES) need = s->small_need;
    if (s->left < need) {
        snprintf(r->shortage, sizeof r->shortage,
                 "%s was running out: %lu MB were left (%s), and finishing the run needs about %lu MB", s->name,
                 s->left / MB, s->limit, need / MB + 1);
        r->interrupted_ns = now_ns(r);
        r->halt = HALT_DONE;
        return;
    }

    if (r->options->ends_by_itself) return;
    if (first->has_warned || !r->record->info.run || history_bytes(r->history) < FORECAST_FROM_BYTES) return;
    double now_s = ns_to_seconds(now_ns(r));
    uint64_t time_s = r->time_ns / NS_PER_S, end_s = forecast_end_s(s, first, now_s, time_s);
    if (end_s >= time_s || need_after(s, (double)time_s / now_s) < SMALL_RUN_BYTES) return;
    first->has_warned = true;
    fflush(stdout);
    fprintf(stderr,
            "warning: %lu MB of %s are left (%s); at this rate, that lasts for about %lu of the run's %lu s. "
            "harrow will then end the run and check what it has recorded\n",
            s->left / MB, s->name, s->limit, end_s, time_s);
}

static bool read_file_system(const struct runner *r, struct statfs *fs) {
    return r->record->info.run && statfs(rundb_folder(r->options->rundb), fs) == 0 && fs->f_blocks;
}

void headroom_watch(struct runner *r) {
    struct headroom *x = r->headroom;
    if (r->main_end_ns || r->halt != HALT_NONE || now_ns(r) >= r->time_ns) return;
    uint64_t wall_ns = clock_ns(CLOCK_MONOTONIC_COARSE);
    if (wall_ns < x->wall_next_ns) return;
    /* Most runs of a hunt are over before they are first measured. A stored run can afford to measure at once. */
    if (!r->record->info.run && wall_ns < r->wall_start_ns + MEASURE_WALL_NS) return;
    x->wall_next_ns = wall_ns + MEASURE_WALL_NS;

    struct supply memory = memory_supply(r);
    uint64_t step = x->memory.is_taken ? excess(x->last_memory_left, memory.left) : memory.left;
    if (memory.left < (uint64_t)need_after(&memory, 1) + 8 * MIN(step, MEMORY_STEP_MAX))
        x->wall_next_ns = wall_ns + MEASURE_OFTEN_NS;
    if (memory.left < MEMORY_MIN) x->wall_next_ns = wall_ns; /* a fast machine uses up so little in milliseconds */
    x->last_memory_left = memory.left;

    struct statfs fs;
    if (read_file_system(r, &fs)) {
        struct supply disk = disk_supply(r, &fs);
        watch_supply(r, &disk, &x->disk);
        if (disk.left < (uint64_t)need_after(&disk, 1) + DISK_STEP_MAX)
            x->wall_next_ns = MIN(x->wall_next_ns, wall_ns + MEASURE_OFTEN_NS);
        if (fs.f_type == TMPFS_MAGIC && memory.counts_files) memory.needs[NEEDS_MAX - 1] = disk.needs[0];
    }
    if (r->halt == HALT_NONE) watch_supply(r, &memory, &x->memory);
}

/* A search that reaches this limit is undecided, which is better than no verdict. It may exceed the limit a little. */
uint64_t headroom_for_checks(const struct runner *r) {
    if (!r->headroom->wall_next_ns) return 0; /* a hunt makes thousands of such short runs */
    uint64_t bytes = resources_memory_left("").bytes / 8 * 7;
    return bytes < CHECK_MEMORY_DEFAULT ? MAX(bytes, 1) : 0;
}
