/*
 * Applies a power loss to the bytes of one file. It rolls the file back to its durable state, and then redoes the
 * changes that survive. A sector gets its writes in order (nemesis/disk_faults.h). model.c explains the rules.
 */
#include <stdlib.h>

#include "nemesis/filesystem/internal.h"

/* One time in three, the members of a group share one fate. If they were always independent, it would hardly ever
 * happen that all of many writes are lost, although that is what real disks do most often. The probabilities for each
 * single write stay the same. */
struct disk_crash draw_shared_fate(struct prng *p, struct disk_crash chances) {
    if (prng_below(p, 3)) return chances;
    enum disk_fate fate = disk_draw_fate(p, chances);
    chances.keep_ppm = fate == DISK_KEPT ? PPM : 0;
    chances.tear_ppm = fate == DISK_TORN ? PPM : 0;
    return chances;
}

uint64_t data_draw_fates(struct filesystem *f, struct node *n, struct disk_crash chances) {
    if (n->has_fates || n->changes_count == 0) return 0;
    n->has_fates = true;
    data_settle_committed(f, n);
    chances = draw_shared_fate(&f->prng, chances);
    uint64_t end = 0;
    for (size_t i = 0; i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        if (c->settled != SETTLED_NOT) continue;
        c->fate = disk_draw_fate(&f->prng, chances);
        c->head_fate = c->is_new ? disk_draw_fate(&f->prng, chances) : DISK_DROPPED;
        bool reaches_journal = c->resize ? c->fate == DISK_KEPT : c->is_new && c->fate != DISK_DROPPED;
        if (reaches_journal && has_journal(f)) end = c->sequence + 1;
    }
    return end;
}

struct rollback {
    struct filesystem *filesystem;
    struct node *node;
    struct map64 newest;  /* see struct disk_write */
    struct map64 missing; /* the pages that have no block on the disk */
    uint64_t reach;       /* while undoing: the end of what the newer surviving changes touch */
    uint64_t zeros_from;  /* while redoing: the first appended byte that is lost */
    uint64_t length;      /* while redoing: the length that the disk has */
};

static struct disk_write write_of(struct rollback *r, const struct change *c) {
    return (struct disk_write){&r->newest, (uint64_t)(c - r->node->changes), c->offset, c->size};
}

static bool is_missing(const struct rollback *r, uint64_t offset) {
    return map64_get(&r->missing, offset / PAGE_BYTES);
}

/* Linux writes whole pages, so only a tear separates the sectors of one. POSIX does not promise that. */
static bool store_sectors(struct rollback *r, struct disk_write w, enum disk_fate fate) {
    if (fate == DISK_KEPT && w.size && has_journal(r->filesystem)) {
        w.size = page_end(w.offset + w.size) - w.offset / PAGE_BYTES * PAGE_BYTES;
        w.offset = w.offset / PAGE_BYTES * PAGE_BYTES;
    }
    return disk_draw_sectors(w, fate, &r->filesystem->prng);
}

/* ext4 puts the length in the journal when a writeback begins. When one ends on btrfs, it stores the length that the
 * file has by then (btrfs_inode_safe_disk_i_size_write), which may include later appends. */
static bool gets_length_without_data(const struct rollback *r, const struct change *c) {
    struct filesystem *f = r->filesystem;
    if (model_of(f)->stores_length_before_data)
        return (c->written_by && c->written_by <= f->committed) || (c->fate == DISK_TORN && prng_next(&f->prng) >> 63);

    const struct change *before = c > r->node->changes ? c - 1 : nullptr;
    bool follows_writeback = before && !before->resize && before->settled == SETTLED_NOT && before->sets_length;
    return model_of(f)->never_overwrites && follows_writeback && c->sequence < f->committed &&
           c->head_fate == DISK_KEPT;
}

/* If an append begins in a page that the disk has, ext4 puts the length up to the end of that page in the journal. */
static uint64_t length_in_journal(const struct rollback *r, const struct change *c) {
    const struct filesystem *f = r->filesystem;
    uint64_t end = page_end(c->old_size);
    bool is_logged = model_of(f)->stores_length_before_data && c->sequence < f->committed &&
                     c->new_size > c->old_size && c->offset < end && c->new_pages_from >= end &&
                     !is_missing(r, c->offset);
    return is_logged ? smaller_of(c->new_size, end) : 0;
}

/* New data that is torn keeps some of its first pages. The head of an append, in a page that already has a block, can
 * also be stored in place. That shows only if something else gives the file the length for it. */
static void store_new_data(struct rollback *r, struct change *c) {
    const struct filesystem *f = r->filesystem;
    struct prng *p = &r->filesystem->prng;
    struct disk_write w = write_of(r, c);
    uint64_t first = c->offset / PAGE_BYTES, end = page_end(c->offset + c->size) / PAGE_BYTES;
    uint64_t stored_end = c->fate == DISK_KEPT ? end : c->fate == DISK_TORN ? prng_between(p, first, end - 1) : first;
    if (stored_end < end) w.size = stored_end == first ? 0 : stored_end * PAGE_BYTES - c->offset;
    store_sectors(r, w, DISK_KEPT);

    bool grows = c->settled == SETTLED_NOT && gets_length_without_data(r, c);
    c->grows_to = grows ? c->offset + c->size : length_in_journal(r, c);
    if (w.size == 0) c->fate = grows ? DISK_TORN : DISK_DROPPED;

    bool has_head = !model_of(f)->never_overwrites && c->offset < c->new_pages_from && !is_missing(r, c->offset);
    if (w.size == 0 && has_head && c->settled == SETTLED_NOT) {
        w.size = smaller_of(c->size, page_end(c->offset + 1) - c->offset);
        store_sectors(r, w, c->head_fate);
    }
    for (uint64_t page = larger_of(stored_end, c->new_pages_from / PAGE_BYTES); !grows && page < end; page++)
        map64_put(&r->missing, page, nullptr);
}

/* A writeback may cover only some pages of a write. So half of the tears keep the pages on one side of a boundary.
 * Returns whether this one did. */
static bool tear_between_pages(struct rollback *r, struct disk_write w) {
    struct prng *p = &r->filesystem->prng;
    uint64_t end = w.offset + w.size, first = w.offset / PAGE_BYTES, last = (end - 1) / PAGE_BYTES;
    if (!has_journal(r->filesystem) || first == last || prng_next(p) >> 63) return false;

    uint64_t cut = prng_between(p, first + 1, last) * PAGE_BYTES;
    bool keeps_start = prng_next(p) >> 63;
    w.size = keeps_start ? cut - w.offset : end - cut;
    w.offset = keeps_start ? w.offset : cut;
    store_sectors(r, w, DISK_KEPT);
    return true;
}

/* Unless a sync has saved it, an overwrite is lost with the new page that it is in. */
static void store_overwrite(struct rollback *r, struct change *c, bool follows_write) {
    struct disk_write w = write_of(r, c);
    /* A page enters the log late, so it may have been changed before the ordinary writes that it overlaps. */
    struct disk_write any = {&r->newest, 0, c->offset, c->size};
    if (c->mapped && follows_write && disk_final_fate(any, DISK_DROPPED) != DISK_DROPPED) c->fate = DISK_KEPT;
    for (uint64_t at = c->offset; c->settled == SETTLED_NOT && at < c->offset + w.size; at = page_end(at + 1))
        if (is_missing(r, at)) w.size = at - c->offset;
    if (w.size == 0) c->fate = DISK_DROPPED;
    bool is_direct = c->written_by && !c->in_background; /* it does not pass through a page */
    if (c->fate == DISK_TORN && !is_direct && tear_between_pages(r, w)) return;
    bool grows = is_direct ? disk_draw_sectors(w, c->fate, &r->filesystem->prng) : store_sectors(r, w, c->fate);
    if (grows && !has_journal(r->filesystem)) c->grows_to = c->offset + c->size;
}

/* Without a journal, a length is stored together with the data. With one, an overwrite says nothing about it. */
static bool sets_length(const struct rollback *r, const struct change *c) {
    return c->fate != DISK_DROPPED && !c->hole &&
           (c->is_new || c->settled == SETTLED_KEPT || !has_journal(r->filesystem));
}

/* If a file's end moves within a page, the rest of that page is zeroed, and the commit waits for the page. XFS does
 * this only when it grows a file (xfs_setattr_size). ext4 does it also for a truncation, and for a write that leaves a
 * gap (__ext4_block_zero_page_range). */
static bool stores_last_page(const struct rollback *r, const struct change *c) {
    const struct model *m = model_of(r->filesystem);
    uint64_t end = smaller_of(c->old_size, c->new_size);
    bool is_zeroed =
        m->writes_back_at_resize ? c->resize && c->new_size > c->old_size : c->resize || c->offset > c->old_size;
    return is_zeroed && has_journal(r->filesystem) && !m->never_overwrites && end % PAGE_BYTES &&
           c->sequence < r->filesystem->committed && !is_missing(r, end);
}

/* Decides which sectors have which writes. New data survives in order, so the newest that does saves all before it. */
static void choose_sectors(struct rollback *r) {
    struct node *n = r->node;
    bool newer_survives = false;
    for (size_t i = n->changes_count; i-- > 0;) {
        struct change *c = &n->changes[i];
        if (c->settled != SETTLED_NOT) {
            c->fate = c->settled == SETTLED_KEPT ? DISK_KEPT : DISK_DROPPED;
        } else if (c->is_new) {
            if (newer_survives) c->fate = DISK_KEPT;
            newer_survives = c->fate != DISK_DROPPED;
        }
    }

    bool follows_write = false; /* an unsynced ordinary write has reached the disk */
    for (size_t i = 0; i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        if (stores_last_page(r, c)) {
            struct disk_write last = {&r->newest, i, smaller_of(c->old_size, c->new_size) - 1, 1};
            store_sectors(r, last, DISK_KEPT);
        }
        if (c->resize) continue;
        if (c->is_new)
            store_new_data(r, c);
        else
            store_overwrite(r, c, follows_write);
        c->sets_length = sets_length(r, c);
        follows_write |= !c->mapped && c->settled == SETTLED_NOT && c->fate != DISK_DROPPED;
    }
}

/* Also settles the change's fate. A change of length survives if a newer one does, or a newer write that needs it. */
static int undo_change(struct rollback *r, struct change *c) {
    struct node *n = r->node;
    struct disk_write w = write_of(r, c);
    int error = 0;
    if (c->resize) {
        if (smaller_of(c->old_size, c->new_size) < r->reach) c->fate = DISK_KEPT;
        if (c->fate == DISK_KEPT) r->reach = UINT64_MAX;
        if (c->fate == DISK_KEPT && c->new_size < c->old_size && c->new_size % DISK_SECTOR_BYTES &&
            !has_journal(r->filesystem)) { /* zeroing the rest of the last sector stores that sector */
            uint64_t *newest = map64_put(w.newest, c->new_size / DISK_SECTOR_BYTES, nullptr);
            *newest = larger_of(*newest, w.number);
        }
    } else if ((c->fate = disk_final_fate(w, c->fate)) != DISK_DROPPED) {
        if (c->sets_length) r->reach = larger_of(r->reach, ((c->offset + c->size - 1) | (DISK_SECTOR_BYTES - 1)) + 1);
        c->after = c->hole ? nullptr : xcalloc(1, (size_t)c->size);
        if (c->after) error = pread_all(n->data, c->after, (size_t)c->size, c->offset, &(size_t){});
    }
    if (!error && c->new_size != c->old_size) error = resize_fd(n->data, c->old_size);
    return error ? error : restore_old_bytes(n, c);
}

static int redo_change(struct rollback *r, const struct change *c) {
    int fd = r->node->data, error = 0;
    if (c->resize) {
        if (c->fate != DISK_KEPT) return 0;
        r->length = c->new_size;
        if (c->new_size <= r->zeros_from) r->zeros_from = UINT64_MAX;
        return resize_fd(fd, c->new_size);
    }

    uint64_t stored_until = c->offset; /* without a gap */
    for (uint64_t at = c->offset, size = 0; !error && (size = disk_next_stored(write_of(r, c), &at)); at += size) {
        error = c->hole ? punch_fd(fd, size, at) : pwrite_all(fd, c->after + (at - c->offset), (size_t)size, at);
        if (c->sets_length) r->length = larger_of(r->length, at + size);
        if (at == stored_until) stored_until += size;
    }
    if (c->offset >= c->old_size && stored_until < c->new_size) r->zeros_from = smaller_of(r->zeros_from, stored_until);
    r->length = larger_of(r->length, c->grows_to);
    return error;
}

/* When btrfs logs only the name of a file that has become shorter, it cuts the old data to the new length, unless that
 * is 0 (get_inode_size_to_log). */
static uint64_t cut_to_logged_length(const struct rollback *r) {
    const struct node *n = r->node;
    uint64_t length = 0;
    bool cuts = false;
    for (size_t i = 0; i < n->changes_count && n->changes[i].sequence < n->name_logged_at; i++) {
        if (n->changes[i].resize) cuts = n->changes[i].fate != DISK_KEPT;
        length = n->changes[i].new_size;
    }
    return cuts && length ? smaller_of(length, r->length) : r->length;
}

/* Call it right after the redo. */
static void count_loss(const struct rollback *r, struct change *c, struct file_loss *loss) {
    struct filesystem *f = r->filesystem;
    const struct node *n = r->node;
    if (c->is_remainder) return;
    if (!c->resize && c->offset >= r->length) c->fate = DISK_DROPPED; /* its sectors are beyond the end */
    if (c->settled == SETTLED_NOT && !c->resize) disk_count_fate(&f->counters, c->fate);
    if (c->fate == DISK_KEPT) return;
    loss->writes_torn += !c->resize && c->fate == DISK_TORN;
    loss->writes_lost += !c->resize && c->fate == DISK_DROPPED;
    enum loss_reason reason = c->settled == SETTLED_LOST           ? LOSS_SYNC_FAILED
                              : sync_covers(&n->last_sync.sync, c) ? n->last_sync.reason
                                                                   : LOSS_NOT_SYNCED;
    if (reason > loss->data_reason) loss->data_reason = reason;
}

int data_power_loss(struct filesystem *f, struct node *n, struct file_loss *loss) {
    if (n->changes_count == 0) return 0;
    assert(n->has_fates);
    data_settle_committed(f, n);
    struct rollback r = {f, n, .zeros_from = UINT64_MAX};
    int error = node_open_data(n);
    choose_sectors(&r);
    for (size_t i = n->changes_count; i-- > 0 && !error;) error = undo_change(&r, &n->changes[i]);

    if (!error) error = get_file_size(n, &r.length);
    for (size_t i = 0; i < n->changes_count && !error; i++) {
        error = redo_change(&r, &n->changes[i]);
        count_loss(&r, &n->changes[i], loss);
    }
    r.length = cut_to_logged_length(&r);
    if (!error) error = resize_fd(n->data, r.length);
    loss->size_after = r.length;
    loss->has_zeros = r.zeros_from < r.length;

    map64_free(&r.newest);
    map64_free(&r.missing);
    data_discard_log(n);
    return error;
}
