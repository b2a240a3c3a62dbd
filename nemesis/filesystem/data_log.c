/*
 * The undo log of one file's bytes. Each change records what it replaced, so that a power loss can roll back to the
 * durable state and then redo the changes that survive. A sector gets its writes in order (nemesis/disk.h).
 *
 * A synced change is dropped from the log, unless an older change is unsynced or lost: to undo the older change, we
 * must first undo all newer ones. Modes, owners and times are not logged: they are durable at once.
 *
 * Linux sends the pages that programs changed through mmap when it likes: after a real timeout, when memory is short,
 * or when anybody on the machine calls sync. If they entered the undo log at that moment, real time would decide what a
 * power loss does. So they wait here, as if they were still in the page cache, and enter the log in order of offset
 * when a sync, a writeback or a power loss needs them. Reads see them, and ordinary writes update them.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

#define PIECE_BYTES 65536u /* the most that visit_data reads at once */

static int pread_all(int fd, void *data, size_t size, uint64_t offset, size_t *got) {
    for (*got = 0; *got < size;) {
        ssize_t n = pread(fd, (uint8_t *)data + *got, size - *got, (off_t)(offset + *got));
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno;
        if (n == 0) return 0;
        *got += (size_t)n;
    }
    return 0;
}

int pwrite_all(int fd, const void *data, size_t size, uint64_t offset) {
    for (size_t done = 0; done < size;) {
        ssize_t n = pwrite(fd, (const uint8_t *)data + done, size - done, (off_t)(offset + done));
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno;
        done += (size_t)n;
    }
    return 0;
}

static int resize_fd(int fd, uint64_t size) {
    return ftruncate(fd, (off_t)size) ? errno : 0;
}

static int punch_fd(int fd, uint64_t size, uint64_t offset) {
    return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size) ? errno : 0;
}

static int get_file_size(struct node *n, uint64_t *size) {
    struct stat st;
    int error = node_open_data(n);
    if (!error && fstat(n->data, &st)) error = errno;
    if (!error) *size = (uint64_t)st.st_size;
    return error;
}

/* Advances *at to the next data before `end`, and returns its size, or 0 if only a hole is left. */
static uint64_t next_data(int fd, uint64_t *at, uint64_t end) {
    off_t data = lseek(fd, (off_t)*at, SEEK_DATA);
    if (data < 0 && errno == ENXIO) return 0;
    if (data >= 0) *at = (uint64_t)data;
    return *at < end ? smaller_of((uint64_t)lseek(fd, (off_t)*at, SEEK_HOLE), end) - *at : 0; /* all data on failure */
}

int visit_data(int fd, uint64_t from, uint64_t end, int (*visit)(void *ctx, struct bytes data, uint64_t offset),
               void *ctx) {
    uint8_t *piece = xmalloc(PIECE_BYTES);
    int error = 0;
    for (uint64_t left = 0, size; !error && (left || (left = next_data(fd, &from, end))); from += size, left -= size) {
        size_t got;
        size = smaller_of(left, PIECE_BYTES);
        error = pread_all(fd, piece, (size_t)size, from, &got);
        if (!error) error = visit(ctx, bytes_of(piece, got), from);
    }
    free(piece);
    return error;
}

static struct old_bytes *add_old_bytes(struct change *c, size_t size, uint64_t offset) {
    struct old_bytes *e = xmalloc(sizeof *e + size);
    *e = (struct old_bytes){c->before, offset, size};
    return c->before = e;
}

static int save_piece(void *change, struct bytes data, uint64_t offset) {
    memcpy(add_old_bytes(change, data.size, offset)->data, data.data, data.size);
    return 0;
}

/* Saves the bytes that the change is about to replace. Undoing a truncation recreates its holes. */
static int save_old_bytes(struct node *n, struct change *c, uint64_t end) {
    if (c->offset >= end) return 0;
    if (c->resize) return visit_data(n->data, c->offset, end, save_piece, c);
    struct old_bytes *e = add_old_bytes(c, (size_t)(end - c->offset), c->offset);
    return pread_all(n->data, e->data, e->size, e->offset, &e->size);
}

static int restore_old_bytes(struct node *n, const struct change *c) {
    int error = 0;
    for (const struct old_bytes *e = c->before; e && !error; e = e->next)
        error = pwrite_all(n->data, e->data, e->size, e->offset);
    return error;
}

static void change_free(struct change *c) {
    for (struct old_bytes *e; (e = c->before); free(e)) c->before = e->next;
    free(c->after);
}

static void change_add(struct filesystem *f, struct node *n, struct change *c) {
    ARRAY_ROOM(n->changes, n->changes_count, n->changes_capacity);
    c->sequence = f->sequence++;
    n->changes[n->changes_count++] = *c;
}

/* Returns how many bytes the disk lacks for the part of [from, end) that is neither reserved nor written yet. */
static uint64_t space_lacking(struct filesystem *f, struct node *n, uint64_t from, uint64_t end) {
    uint64_t capacity_bytes = file_condition(f, n, ANY_CALLER).capacity_bytes;
    if (!capacity_bytes) return 0;
    from = larger_of(from, space_reserved(f, n->number));
    off_t hole = lseek(n->data, (off_t)from, SEEK_HOLE);
    if (hole > 0) from = (uint64_t)hole;
    return end > from ? end - from - smaller_of(end - from, space_left(f, capacity_bytes)) : 0;
}

/* Writes to the backing file. For an append, sets w->offset. If only a part fits, lowers w->size, as in write(2). */
static int write_locked(struct filesystem *f, struct node *n, struct write_request *w) {
    uint64_t old_size = 0;
    int error = get_file_size(n, &old_size);
    if (error) return error;
    if (w->append) w->offset = old_size;
    uint64_t lacking = w->mapped ? 0 : space_lacking(f, n, w->offset, w->offset + w->size);
    if (lacking && (lacking == w->size || w->direct)) return ENOSPC;
    w->size -= lacking;

    uint64_t offset = w->offset, size = w->size, end = offset + size, more = end > old_size ? end - old_size : 0;
    struct change c = {.offset = offset, .size = size, .old_size = old_size, .new_size = old_size + more};
    c.writer = w->writer;
    c.mapped = w->mapped;
    error = save_old_bytes(n, &c, smaller_of(end, old_size));
    if (!error) error = filesystem_record_error(f, pwrite_all(n->data, w->data, w->size, offset));
    if (!error) {
        change_add(f, n, &c);
        return 0;
    }
    /* Roll back the failed write. */
    restore_old_bytes(n, &c);
    if (more) resize_fd(n->data, old_size);
    change_free(&c);
    return error;
}

/* Returns the index of the first page that ends after `offset`. */
static size_t find_page(const struct node *n, uint64_t offset) {
    BISECT(size_t, at, 0, n->pages_count, n->pages[at].offset + PAGE_BYTES <= offset);
    return at;
}

/* Copies the part of [from, to) that the pages hold to `out`, or else overwrites it with `in`, or else with zeros. */
static void copy_range(const struct node *n, uint64_t from, uint64_t to, const uint8_t *in, uint8_t *out) {
    for (size_t i = find_page(n, from); i < n->pages_count && n->pages[i].offset < to; i++) {
        const struct page *p = &n->pages[i];
        uint64_t start = larger_of(p->offset, from);
        size_t size = (size_t)(smaller_of(p->offset + PAGE_BYTES, to) - start);
        uint8_t *held = p->data + (start - p->offset);
        if (out)
            memcpy(out + (start - from), held, size);
        else if (in)
            memcpy(held, in + (start - from), size);
        else
            memset(held, 0, size);
    }
}

int data_write(struct filesystem *f, struct node *n, struct write_request *w) {
    if (w->size == 0) return 0;
    pthread_mutex_lock(&n->lock);
    int error = write_locked(f, n, w);
    if (!error) copy_range(n, w->offset, w->offset + w->size, w->data, nullptr);
    pthread_mutex_unlock(&n->lock);
    return error;
}

/* Writes a page, up to the end of the file. Returns whether that changed the file. Needs n->lock. */
static bool data_write_page(struct filesystem *f, struct node *n, const struct page *p) {
    uint8_t old[PAGE_BYTES];
    struct write_request w = {.data = p->data, .offset = p->offset, .mapped = true};
    int error = node_open_data(n);
    if (!error) error = pread_all(n->data, old, sizeof old, p->offset, &w.size);
    if (!error && memcmp(old, p->data, w.size) == 0) return false;
    if (!error) error = write_locked(f, n, &w);
    if (error) filesystem_record_error(f, EIO); /* the program cannot be told, so the run must not blame it */
    return !error;
}

static int resize_locked(struct filesystem *f, struct node *n, uint64_t size) {
    uint64_t old_size = 0;
    int error = get_file_size(n, &old_size);
    if (!error && size <= old_size) space_set_reserved(f, n->number, smaller_of(size, space_reserved(f, n->number)));
    if (error || size == old_size) return error;
    struct change c = {.resize = true, .offset = size, .old_size = old_size, .new_size = size};
    error = save_old_bytes(n, &c, old_size);
    if (!error) error = resize_fd(n->data, size);
    if (error) {
        change_free(&c);
        return error;
    }
    change_add(f, n, &c);
    copy_range(n, smaller_of(size, old_size), UINT64_MAX, nullptr, nullptr);
    return 0;
}

int data_resize(struct filesystem *f, struct node *n, uint64_t size) {
    pthread_mutex_lock(&n->lock);
    int error = resize_locked(f, n, size);
    pthread_mutex_unlock(&n->lock);
    return error;
}

/* Zeroes [offset, end) in a file of the given size, with one change for each run of data. Needs n->lock. */
static int punch_hole(struct filesystem *f, struct node *n, uint64_t offset, uint64_t end, uint64_t size) {
    copy_range(n, offset, end, nullptr, nullptr);
    int error = 0;
    for (uint64_t length; !error && (length = next_data(n->data, &offset, smaller_of(end, size))); offset += length) {
        struct change c = {.hole = true, .offset = offset, .size = length, .old_size = size, .new_size = size};
        error = save_old_bytes(n, &c, offset + length);
        if (!error) error = punch_fd(n->data, length, offset);
        if (error)
            change_free(&c);
        else
            change_add(f, n, &c);
    }
    return error;
}

/* A reservation is only noted: real space would cost more than many a run. */
int data_allocate(struct filesystem *f, struct node *n, int mode, uint64_t offset, uint64_t size) {
    if (mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) return EOPNOTSUPP;
    bool reserves = !(mode & FALLOC_FL_PUNCH_HOLE);
    uint64_t old_size = 0, end = offset + size;
    pthread_mutex_lock(&n->lock);
    int error = get_file_size(n, &old_size);
    if (!error && reserves && space_lacking(f, n, offset, end)) error = ENOSPC;
    if (!error && mode & ~FALLOC_FL_KEEP_SIZE) error = punch_hole(f, n, offset, end, old_size);
    if (!error && !(mode & FALLOC_FL_KEEP_SIZE) && end > old_size) error = resize_locked(f, n, end);
    if (!error && reserves) space_set_reserved(f, n->number, larger_of(end, space_reserved(f, n->number)));
    pthread_mutex_unlock(&n->lock);
    return error;
}

void data_claim_writes(struct node *n, pid_t thread, uint64_t *from, uint64_t *to) {
    uint64_t low = UINT64_MAX, high = 0;
    pthread_mutex_lock(&n->lock);
    for (size_t i = 0; thread && i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        if (c->writer != thread) continue;
        c->writer = 0;
        low = smaller_of(low, c->offset);
        high = larger_of(high, c->offset + c->size);
    }
    pthread_mutex_unlock(&n->lock);
    if (high == 0) return;
    *from = low / PAGE_BYTES * PAGE_BYTES;
    *to = (high + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

static void drop_oldest_changes(struct node *n, size_t count) {
    for (size_t i = 0; i < count; i++) change_free(&n->changes[i]);
    n->changes_count -= count;
    if (n->changes_count == 0 || count == 0) return;
    memmove(n->changes, n->changes + count, n->changes_count * sizeof *n->changes);
}

void data_complete_sync(struct filesystem *f, struct node *n, const struct disk_sync *s, uint64_t failure) {
    pthread_mutex_lock(&n->lock);
    size_t durable = 0;
    struct prng losses; /* the file has its own, because a sync of the disk visits the files in any order */
    if (failure) prng_seed(&losses, failure, n->changes_count);
    for (size_t i = 0; i < n->changes_count && n->changes[i].sequence < s->end; i++) {
        struct change *c = &n->changes[i];
        bool covered = c->resize || (c->offset < s->to && c->offset + c->size > s->from);
        if (c->settled != SETTLED_NOT || !covered) continue;
        bool lost = failure && prng_chance(&losses, LOST_BY_FAILED_SYNC_PPM);
        c->settled = lost ? SETTLED_LOST : SETTLED_KEPT;
        if (failure && !c->resize)
            filesystem_count(f, lost ? &f->counters.writes_dropped : &f->counters.writes_kept, 1);
    }
    while (durable < n->changes_count && n->changes[durable].settled == SETTLED_KEPT) durable++;
    drop_oldest_changes(n, durable);
    pthread_mutex_unlock(&n->lock);
}

void data_discard_log(struct node *n) {
    drop_oldest_changes(n, n->changes_count);
}

static void draw_fates(struct filesystem *f, struct node *n, struct disk_crash chances, struct map64 *newest) {
    bool written = false; /* an unsynced ordinary write reached the disk */
    for (size_t i = 0; i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        c->fate = c->settled == SETTLED_KEPT ? DISK_KEPT : DISK_DROPPED;
        if (c->settled == SETTLED_NOT) c->fate = disk_draw_fate(&f->prng, chances);
        if (c->resize) continue;
        /* A page enters the log late, so it may have been changed before the ordinary writes that it overlaps. */
        struct disk_write any = {newest, 0, c->offset, c->size};
        if (c->mapped && written && disk_final_fate(any, DISK_DROPPED) != DISK_DROPPED) c->fate = DISK_KEPT;
        c->grows = disk_draw_sectors((struct disk_write){newest, i, c->offset, c->size}, c->fate, &f->prng);
        written |= !c->mapped && c->settled == SETTLED_NOT && c->fate != DISK_DROPPED;
    }
}

/* Also settles the change's fate. As in a journal, a change of length survives if a newer one does, or a newer write to
 * the sectors that it removed or added. *reach is the end of what the newer surviving changes touch. */
static int undo_change(struct node *n, struct change *c, struct disk_write w, uint64_t *reach) {
    int error = 0;
    if (c->resize) {
        if (smaller_of(c->old_size, c->new_size) < *reach) c->fate = DISK_KEPT;
        if (c->fate == DISK_KEPT) *reach = UINT64_MAX;
        if (c->fate == DISK_KEPT && c->new_size < c->old_size && c->new_size % DISK_SECTOR_BYTES) {
            /* Zeroing the rest of the last sector stores that sector. */
            uint64_t *newest = map64_put(w.newest, c->new_size / DISK_SECTOR_BYTES, nullptr);
            *newest = larger_of(*newest, w.number);
        }
    } else if ((c->fate = disk_final_fate(w, c->fate)) != DISK_DROPPED) {
        *reach = larger_of(*reach, ((c->offset + c->size - 1) | (DISK_SECTOR_BYTES - 1)) + 1);
        c->after = c->hole ? nullptr : xcalloc(1, (size_t)c->size);
        if (c->after) error = pread_all(n->data, c->after, (size_t)c->size, c->offset, &(size_t){});
    }
    if (!error && c->new_size != c->old_size) error = resize_fd(n->data, c->old_size);
    return error ? error : restore_old_bytes(n, c);
}

static int redo_change(struct node *n, const struct change *c, struct disk_write w) {
    if (c->resize) return c->fate == DISK_KEPT ? resize_fd(n->data, c->new_size) : 0;
    uint64_t size = 0;
    int error = 0;
    for (uint64_t at = c->offset; !error && (size = disk_next_stored(w, &at)); at += size)
        error =
            c->hole ? punch_fd(n->data, size, at) : pwrite_all(n->data, c->after + (at - c->offset), (size_t)size, at);
    if (error || !c->grows || (error = get_file_size(n, &size))) return error;
    return resize_fd(n->data, larger_of(size, c->offset + c->size));
}

int data_power_loss(struct filesystem *f, struct node *n, struct disk_crash fate, struct file_loss *loss) {
    if (n->changes_count == 0) return 0;
    struct map64 newest = {};
    uint64_t reach = 0;
    int error = node_open_data(n);
    draw_fates(f, n, fate, &newest);
    for (size_t i = n->changes_count; i-- > 0 && !error;) {
        struct change *c = &n->changes[i];
        error = undo_change(n, c, (struct disk_write){&newest, i, c->offset, c->size}, &reach);
    }
    for (size_t i = 0; i < n->changes_count && !error; i++) {
        const struct change *c = &n->changes[i];
        error = redo_change(n, c, (struct disk_write){&newest, i, c->offset, c->size});
        if (c->resize) continue;
        if (c->settled == SETTLED_NOT) disk_count_fate(&f->counters, c->fate);
        loss->writes_torn += c->fate == DISK_TORN;
        loss->writes_lost += c->fate == DISK_DROPPED;
    }
    map64_free(&newest);
    data_discard_log(n);
    return error ? error : get_file_size(n, &loss->size_after);
}

ssize_t mapped_read(struct node *n, void *data, size_t size, uint64_t offset) {
    pthread_mutex_lock(&n->lock);
    ssize_t got = pread(n->data, data, size, (off_t)offset);
    if (got > 0) copy_range(n, offset, offset + (uint64_t)got, nullptr, data);
    pthread_mutex_unlock(&n->lock);
    return got;
}

void mapped_write(struct node *n, const void *data, size_t size, uint64_t offset) {
    assert(offset % PAGE_BYTES == 0);
    pthread_mutex_lock(&n->lock);
    for (uint64_t at = offset; at < offset + size; at += PAGE_BYTES) {
        size_t i = find_page(n, at);
        if (i < n->pages_count && n->pages[i].offset == at) continue;
        ARRAY_ROOM(n->pages, n->pages_count, n->pages_capacity);
        memmove(n->pages + i + 1, n->pages + i, (n->pages_count++ - i) * sizeof *n->pages);
        n->pages[i] = (struct page){at, xcalloc(1, PAGE_BYTES)};
    }
    copy_range(n, offset, offset + size, data, nullptr);
    pthread_mutex_unlock(&n->lock);
}

size_t mapped_store(struct filesystem *f, struct node *n, uint64_t from, uint64_t to) {
    pthread_mutex_lock(&n->lock);
    size_t first = find_page(n, from), end = first, stored = 0;
    for (; end < n->pages_count && n->pages[end].offset < to; end++) {
        stored += data_write_page(f, n, &n->pages[end]);
        free(n->pages[end].data);
    }
    if (end > first) memmove(n->pages + first, n->pages + end, (n->pages_count - end) * sizeof *n->pages);
    n->pages_count -= end - first;
    pthread_mutex_unlock(&n->lock);
    filesystem_count(f, &f->counters.writes, stored);
    return stored;
}

/* Invalidating a file is the only way to make Linux send its changed pages and wait until they have arrived. */
size_t mapped_fetch(struct filesystem *f, struct node *n) {
    if (n->may_be_mapped) node_drop_cache(f, n);
    return mapped_store(f, n, 0, UINT64_MAX);
}

static void fetch_and_store(struct filesystem *f, struct node *n, void *stored) {
    *(size_t *)stored += mapped_fetch(f, n);
}

size_t mapped_store_all(struct filesystem *f) {
    size_t stored = 0;
    nodes_visit(f, fetch_and_store, &stored);
    return stored;
}
