/*
 * The journal: its timer, its commits, and which syncs need one. A commit makes all older changes of names durable. It
 * also moves the marks in struct filesystem, from which data_log.c sees which changes of a file it has saved.
 */
#include "nemesis/filesystem/internal.h"

/* ext4 rounds its timer up to a whole second, and btrfs polls. */
constexpr uint64_t TIMER_SLACK_NS = NS_PER_S;
/* The first two commits after a writeback has begun in the background can overtake it, if they come within this time.
 * That is our estimate for a busy disk. On a loop device, all three file systems lose this race at times. */
constexpr uint64_t WRITEBACK_NS = 5 * NS_PER_MS;

void filesystem_set_clock(struct filesystem *f, uint64_t (*now_ns)(const void *ctx), const void *ctx) {
    f->now_ns = now_ns;
    f->clock_ctx = ctx;
}

uint64_t journal_now_ns(const struct filesystem *f) {
    return f->now_ns ? f->now_ns(f->clock_ctx) : 0;
}

static void start_timer(struct filesystem *f) {
    if (!f->commit_due_ns) f->commit_due_ns = journal_now_ns(f) + model_of(f)->commit_s * NS_PER_S + TIMER_SLACK_NS;
}

/* Like all static functions below, it needs the lock `names`. */
static void commit(struct filesystem *f, uint64_t end) {
    f->completed = larger_of(f->completed, f->previous_commit);
    f->committed_writeback = larger_of(f->committed_writeback, smaller_of(f->completed, end));
    if (end <= f->committed) return;
    f->previous_commit = f->committed;
    f->committed = end;
    f->commit_due_ns = 0;
    if (end < f->sequence || f->completion_due_ns) start_timer(f);
    for (size_t i = 0; i < f->name_changes_count; i++) f->name_changes[i].durable = f->name_changes[i].sequence < end;
    names_drop_durable(f);
}

/* Nothing has changed since the last call, so it makes no difference that a timer fires late. */
void journal_run_timers(struct filesystem *f) {
    if (!has_journal(f) || filesystem_is_off(f)) return;
    uint64_t now_ns = journal_now_ns(f);
    pthread_mutex_lock(&f->names);
    bool commits = f->commit_due_ns && now_ns >= f->commit_due_ns;
    if (commits || now_ns >= f->completion_due_ns) {
        f->completed = f->sequence;
        f->completion_due_ns = 0;
    }
    if (commits) {
        commit(f, f->sequence);
        f->commit_due_ns = 0;
    }
    pthread_mutex_unlock(&f->names);
}

void journal_begin_change(struct filesystem *f) {
    journal_run_timers(f);
    start_timer(f);
}

void journal_note_writeback(struct filesystem *f) {
    f->completion_due_ns = journal_now_ns(f) + WRITEBACK_NS;
}

static bool names_need_commit(const struct filesystem *f, const struct node *n, const struct disk_sync *s) {
    const struct model *m = model_of(f);
    if (n->folder && m->folder_sync_always_commits) return true;
    if (s->data_only) return m->fdatasync_ignores_renames ? n->is_new : n->relinked_at > f->committed;
    return n->names_changed_at > f->committed;
}

void journal_complete_sync(struct filesystem *f, const struct node *n, const struct disk_sync *s, bool has_new_data) {
    enum sync_rule rule = model_of(f)->sync;
    pthread_mutex_lock(&f->names);
    f->flushed = larger_of(f->flushed, s->end);
    bool commits = !n;
    if (n && rule == SYNC_COMMITS) commits = has_new_data || names_need_commit(f, n, s);
    if (n && rule == SYNC_LOGS_OWN) commits = !partial_sync_log(f, n, s->end, has_new_data);
    if (n && rule == SYNC_FOLDER_ONLY && n->folder) partial_sync_folder(f, n, s->end);
    if (commits) commit(f, s->end);
    pthread_mutex_unlock(&f->names);
}

/* The oldest change of a name survives with the probability `keep`, and the newest at least with its square. */
uint64_t journal_draw_early_commit(struct filesystem *f, struct disk_crash chances) {
    if (!prng_chance(&f->prng, chances.keep_ppm)) return 0;
    if (f->name_changes_count == 0 || prng_chance(&f->prng, chances.keep_ppm)) return f->sequence;
    return f->name_changes[prng_below(&f->prng, f->name_changes_count)].sequence + 1;
}

void journal_commit_early(struct filesystem *f, uint64_t end) {
    commit(f, end);
}

void journal_reset(struct filesystem *f) {
    map64_clear(&f->logged);
    f->committed = f->sequence;
    f->commit_due_ns = f->completion_due_ns = 0;
}
