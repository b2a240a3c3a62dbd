/*
 * Makes changes durable. A sync notes at its beginning which changes it covers, and makes only those durable at its
 * end. A writeback does the same for changes that have reached a certain age.
 */
#include <errno.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "base/clock.h"
#include "nemesis/filesystem/internal.h"

/* Call it after the sync has stored its mapped pages. Their write errors show as an error of the sync. */
static void begin_sync(struct filesystem *f, const struct node *n, struct disk_sync *s, size_t pages) {
    journal_run_timers(f);
    pthread_mutex_lock(&f->state);
    const struct disk_condition now = file_condition_locked(f, n, s->caller), *c = &now;
    s->end = f->sequence;
    s->duration_ns = c->sync_stall_ns;
    if (f->settings.sync_max_ns)
        s->duration_ns += prng_between(&f->prng, f->settings.sync_min_ns, f->settings.sync_max_ns);
    s->error_ppm = pages && c->write_error_ppm > c->sync_error_ppm ? c->write_error_ppm : c->sync_error_ppm;
    s->error = disk_condition_errno(c);
    s->lie_ppm = c->sync_lie_ppm;
    f->counters.syncs++;
    if (c->sync_stall_ns) disk_count_delay(&f->counters, monotonic_ns(), s->duration_ns);
    pthread_mutex_unlock(&f->state);
    file_count(f, n, s->caller, (struct fault_evidence){c->sync_stall_ns != 0, 1});
}

struct disk_sync filesystem_begin_sync(struct filesystem *f) {
    struct disk_sync s = {.scope = SYNC_DISK, .to = UINT64_MAX};
    begin_sync(f, nullptr, &s, mapped_store_all(f));
    return s;
}

void filesystem_capture_sync(struct filesystem *f, struct disk_sync *s) {
    pthread_mutex_lock(&f->state);
    f->capture = s;
    pthread_mutex_unlock(&f->state);
}

static void note_last_sync(struct node *n, const struct disk_sync *s, enum loss_reason reason) {
    if (!n) return;
    pthread_mutex_lock(&n->lock);
    n->last_sync.sync = *s;
    n->last_sync.reason = reason;
    n->was_synced |= reason == LOSS_NOT_SYNCED;
    pthread_mutex_unlock(&n->lock);
}

bool sync_begin_file(struct filesystem *f, struct node *n, pid_t thread, bool data_only, struct disk_sync *s) {
    *s = (struct disk_sync){SYNC_FILE, n->number, .to = UINT64_MAX, .data_only = data_only, .caller = thread};
    pthread_mutex_lock(&f->state);
    struct disk_sync *capture = f->capture;
    bool first = capture && capture->scope == SYNC_NOTHING;
    if (first) s->from = capture->from, s->to = capture->to;
    pthread_mutex_unlock(&f->state);
    data_claim_writes(n, thread, &s->from, &s->to);
    begin_sync(f, n, s, mapped_store(f, n, s->from, s->to));
    note_last_sync(n, s, LOSS_SYNC_RUNNING);
    if (!capture) return false;
    pthread_mutex_lock(&f->state);
    if (!first) { /* one call syncs several times, such as an msync of two files */
        if (capture->scope == SYNC_DISK || capture->file != s->file) s->scope = SYNC_DISK;
        s->from = 0;
        s->to = UINT64_MAX;
    }
    *capture = *s;
    pthread_mutex_unlock(&f->state);
    return true;
}

struct completion {
    const struct disk_sync *sync;
    uint64_t failure; /* as for data_complete_sync */
};

static void complete_data(struct filesystem *f, struct node *n, void *ctx) {
    const struct completion *c = ctx;
    data_complete_sync(f, n, c->sync, c->failure);
}

/* n is NULL for a sync of the disk. */
static void complete_sync(struct filesystem *f, struct node *n, const struct disk_sync *s, uint64_t failure) {
    bool has_new_data = n && data_complete_sync(f, n, s, failure);
    if (!n) nodes_visit(f, complete_data, &(struct completion){s, failure});
    if (!failure) journal_complete_sync(f, n, s, has_new_data);
}

static struct node *hold_file_of(struct filesystem *f, const struct disk_sync *s) { /* may return NULL */
    return s->scope == SYNC_FILE ? node_hold_by_number(f, s->file) : nullptr;
}

bool filesystem_sync_hangs(struct filesystem *f, const struct disk_sync *s) {
    struct node *n = hold_file_of(f, s);
    bool hangs = file_condition(f, n, s->caller).sync_stall_ns >= DISK_HANG_NS;
    node_drop(f, n);
    return hangs;
}

int filesystem_end_sync(struct filesystem *f, const struct disk_sync *s) {
    if (s->scope == SYNC_NOTHING) return 0;
    bool failed = filesystem_fault_occurs(f, s->error_ppm, &f->counters.sync_errors);
    bool lies = !failed && filesystem_fault_occurs(f, s->lie_ppm, &f->counters.syncs_lied);
    struct node *n = hold_file_of(f, s);
    file_count(f, failed || lies ? n : nullptr, s->caller, (struct fault_evidence){.affected = 1});

    pthread_mutex_lock(&f->state);
    bool off = f->stopping;
    uint64_t failure = failed ? prng_next(&f->prng) | 1 : 0;
    pthread_mutex_unlock(&f->state);
    if (!off) note_last_sync(n, s, failed ? LOSS_SYNC_FAILED : lies ? LOSS_SYNC_LIED : LOSS_NOT_SYNCED);
    /* A file without a node has no unsynced changes, or was deleted. */
    if (!off && !lies && (n || s->scope == SYNC_DISK)) complete_sync(f, n, s, failure);
    node_drop(f, n);
    return lies ? 0 : off ? EIO : failed ? s->error : 0;
}

bool filesystem_holds(const char *path) {
    struct statfs st;
    return statfs(path, &st) == 0 && st.f_type == FUSE_SUPER_MAGIC;
}

void filesystem_writeback_tick(struct filesystem *f) {
    journal_run_timers(f);
    /* On a slow disk, fetching the mapped pages would block the caller. */
    if (!delays_some_writes(f)) mapped_store_all(f);
    uint64_t *oldest = &f->tick_sequences[f->ticks++ % WRITEBACK_TICKS];
    if (*oldest) complete_sync(f, nullptr, &(struct disk_sync){SYNC_DISK, .to = UINT64_MAX, .end = *oldest}, 0);
    *oldest = f->sequence;
}
