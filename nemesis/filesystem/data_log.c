/*
 * The undo log of one file's bytes. Each change records what it replaced, so that a power loss can roll back to the
 * durable state and then redo the changes that survive (data_loss.c).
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

#define PIECE_BYTES 65536u                /* the most that visit_data reads at once */
constexpr uint64_t REWRITE_NS = NS_PER_S; /* see resize_locked */

int pread_all(int fd, void *data, size_t size, uint64_t offset, size_t *got) {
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

int resize_fd(int fd, uint64_t size) {
    return ftruncate(fd, (off_t)size) ? errno : 0;
}

int punch_fd(int fd, uint64_t size, uint64_t offset) {
    return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size) ? errno : 0;
}

int get_file_size(struct node *n, uint64_t *size) {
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

int restore_old_bytes(struct node *n, const struct change *c) {
    int error = 0;
    for (const struct old_bytes *e = c->before; e && !error; e = e->next)
        error = pwrite_all(n->data, e->data, e->size, e->offset);
    return error;
}

static void change_free(struct change *c) {
    for (struct old_bytes *e; (e = c->before); free(e)) c->before = e->next;
    free(c->after);
}

/* `is_written` says that it does not wait in the page cache. */
static void change_add(struct filesystem *f, struct node *n, struct change *c, bool is_written) {
    if (is_written) data_settle_committed(f, n); /* such a file may never be synced, and its log must not grow */
    ARRAY_ROOM(n->changes, n->changes_count, n->changes_capacity);
    c->sequence = f->sequence++;
    c->written_by = is_written && has_journal(f) ? c->sequence + 1 : 0;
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

/* Returns the offset of the first page of [offset, end) that has no block, or UINT64_MAX. The backing file has a hole
 * wherever nothing was written, even if the space is reserved. */
static uint64_t first_new_page(const struct node *n, uint64_t offset, uint64_t end, uint64_t file_size) {
    for (uint64_t at = offset / PAGE_BYTES * PAGE_BYTES; at < end; at += PAGE_BYTES)
        if (at >= file_size || lseek(n->data, (off_t)at, SEEK_DATA) != (off_t)at) return at;
    return UINT64_MAX;
}

/* Writes the part [from, end) of a request to the backing file, and logs it with the members that c already has. */
static int write_part(struct filesystem *f, struct node *n, const struct write_request *w, uint64_t from, uint64_t end,
                      struct change c) {
    if (from == end) return 0;
    c.offset = from;
    c.size = end - from;
    c.new_size = larger_of(c.old_size, end);
    const uint8_t *data = (const uint8_t *)w->data + (from - w->offset);
    int error = save_old_bytes(n, &c, smaller_of(end, c.old_size));
    if (!error) error = filesystem_record_error(f, pwrite_all(n->data, data, (size_t)c.size, from));
    if (!error) {
        c.in_background = !w->direct && !w->mapped && n->rewritten_until_ns > journal_now_ns(f);
        if (c.in_background) journal_note_writeback(f);
        change_add(f, n, &c, w->direct || c.in_background);
        return 0;
    }
    /* Roll back the failed write. */
    restore_old_bytes(n, &c);
    if (c.new_size > c.old_size) resize_fd(n->data, c.old_size);
    change_free(&c);
    return error;
}

/* Writes to the backing file. For an append, sets w->offset. If only a part fits, lowers w->size, as in write(2). */
static int write_locked(struct filesystem *f, struct node *n, struct write_request *w) {
    struct change c = {.writer = w->writer, .mapped = w->mapped, .new_pages_from = UINT64_MAX};
    int error = get_file_size(n, &c.old_size);
    if (error) return error;
    if (w->append) w->offset = c.old_size;
    uint64_t lacking = w->mapped ? 0 : space_lacking(f, n, w->offset, w->offset + w->size);
    if (lacking && (lacking == w->size || w->direct)) return ENOSPC;
    w->size -= lacking;

    /* A write can begin as an overwrite, and go on as new data from some page on. */
    uint64_t end = w->offset + w->size, new_from = model_of(f)->never_overwrites ? w->offset : end;
    if (has_journal(f) && new_from == end) {
        c.new_pages_from = first_new_page(n, w->offset, end, c.old_size);
        uint64_t first_new = smaller_of(c.new_pages_from, c.old_size);
        if (first_new < end) new_from = larger_of(w->offset, first_new / PAGE_BYTES * PAGE_BYTES);
    }
    error = write_part(f, n, w, w->offset, new_from, c);
    c.is_new = true;
    return error ? error : write_part(f, n, w, new_from, end, c);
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
    journal_begin_change(f);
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

/* Zeroes [offset, end) with one change for each run of data, which gets the members that c already has. */
static int punch_hole(struct filesystem *f, struct node *n, uint64_t offset, uint64_t end, struct change c) {
    copy_range(n, offset, end, nullptr, nullptr);
    c.hole = true;
    c.new_size = c.old_size;
    c.new_pages_from = UINT64_MAX;
    int error = 0;
    for (c.offset = offset; !error && (c.size = next_data(n->data, &c.offset, smaller_of(end, c.old_size)));) {
        c.before = nullptr;
        error = save_old_bytes(n, &c, c.offset + c.size);
        if (!error) error = punch_fd(n->data, c.size, c.offset);
        if (error)
            change_free(&c);
        else
            change_add(f, n, &c, !c.is_remainder);
        c.offset += c.size;
    }
    return error;
}

static void write_back_appends(struct filesystem *f, struct node *n) {
    for (size_t i = 0; i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        if (c->new_size <= c->old_size) continue;
        if (!c->written_by || c->in_background) c->written_by = f->sequence + 1; /* with the change that follows */
        c->in_background = false;
    }
}

void data_write_back(struct filesystem *f, struct node *n) {
    pthread_mutex_lock(&n->lock);
    bool needs_blocks = model_of(f)->never_overwrites;
    for (size_t i = 0; i < n->changes_count; i++)
        needs_blocks |= !n->changes[i].written_by && n->changes[i].is_new && n->changes[i].new_pages_from != UINT64_MAX;
    for (size_t i = 0; needs_blocks && i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        if (c->written_by) continue;
        c->written_by = f->sequence + 1; /* with the change that follows */
        c->in_background = true;
        journal_note_writeback(f);
    }
    pthread_mutex_unlock(&n->lock);
}

/* All three file systems write back a file when it is closed after a truncation to 0 (ext4_release_file,
 * xfs_file_release, btrfs_release_file). FUSE reports a close in the background, at a time that would differ between
 * runs. So we write back each write that follows within a second, unless the file is opened again first. */
static int resize_locked(struct filesystem *f, struct node *n, uint64_t size) {
    struct change c = {.resize = true, .offset = size, .new_size = size};
    int error = get_file_size(n, &c.old_size);
    if (!error && size <= c.old_size) space_set_reserved(f, n->number, smaller_of(size, space_reserved(f, n->number)));
    const struct model *m = model_of(f);
    bool is_rewritten = size == 0 && has_journal(f) && (c.old_size > 0 || m->counts_empty_truncation);
    if (!error && is_rewritten) n->rewritten_until_ns = journal_now_ns(f) + REWRITE_NS;
    /* Setting the present length puts it in the journal, which matters if the disk has another one. */
    if (error || (size == c.old_size && (n->changes_count == 0 || !has_journal(f)))) return error;

    if (m->writes_back_at_resize) write_back_appends(f, n);
    if (size < c.old_size && has_journal(f) && !m->never_overwrites)
        error = punch_hole(f, n, size, page_end(size), (struct change){.is_remainder = true, .old_size = c.old_size});
    if (!error) error = save_old_bytes(n, &c, c.old_size);
    if (!error) error = resize_fd(n->data, size);
    if (error) {
        change_free(&c);
        return error;
    }
    change_add(f, n, &c, true);
    copy_range(n, smaller_of(size, c.old_size), UINT64_MAX, nullptr, nullptr);
    return 0;
}

int data_resize(struct filesystem *f, struct node *n, uint64_t size) {
    journal_begin_change(f);
    pthread_mutex_lock(&n->lock);
    int error = resize_locked(f, n, size);
    pthread_mutex_unlock(&n->lock);
    return error;
}

/* A reservation is only noted: real space would cost more than many a run. */
int data_allocate(struct filesystem *f, struct node *n, int mode, uint64_t offset, uint64_t size) {
    if (mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) return EOPNOTSUPP;
    bool reserves = !(mode & FALLOC_FL_PUNCH_HOLE);
    uint64_t old_size = 0, end = offset + size;
    journal_begin_change(f);
    if (model_of(f)->never_overwrites) data_write_back(f, n); /* btrfs_fallocate */
    pthread_mutex_lock(&n->lock);
    int error = get_file_size(n, &old_size);
    if (!error && reserves && space_lacking(f, n, offset, end)) error = ENOSPC;
    if (!error && mode & ~FALLOC_FL_KEEP_SIZE)
        error = punch_hole(f, n, offset, end, (struct change){.is_new = has_journal(f), .old_size = old_size});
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
    *to = page_end(high);
}

static void drop_oldest_changes(struct node *n, size_t count) {
    for (size_t i = 0; i < count; i++) change_free(&n->changes[i]);
    n->changes_count -= count;
    if (n->changes_count == 0 || count == 0) return;
    memmove(n->changes, n->changes + count, n->changes_count * sizeof *n->changes);
}

static void drop_durable_changes(struct node *n) {
    size_t durable = 0;
    while (durable < n->changes_count && n->changes[durable].settled == SETTLED_KEPT) durable++;
    drop_oldest_changes(n, durable);
}

/* A commit does not visit the files, which would make each sync slow. Each file catches up when it needs to. A change
 * that was written back is durable after a commit. An overwrite needs only a flush, unless its page may be new. */
void data_settle_committed(struct filesystem *f, struct node *n) {
    uint64_t committed = f->committed, flushed = larger_of(f->flushed, committed), writeback = f->committed_writeback;
    if (n->settled_at == committed + flushed + writeback) return; /* they only grow */
    n->settled_at = committed + flushed + writeback;
    bool needs_commit = false;
    for (size_t i = 0; i < n->changes_count; i++) {
        struct change *c = &n->changes[i];
        if (c->settled != SETTLED_NOT) continue;
        bool is_in_journal = c->resize || c->is_new;
        uint64_t saved_until = c->in_background ? writeback : is_in_journal || needs_commit ? committed : flushed;
        if (c->written_by && c->written_by <= saved_until)
            c->settled = SETTLED_KEPT;
        else
            needs_commit |= is_in_journal;
    }
    drop_durable_changes(n);
}

bool sync_covers(const struct disk_sync *s, const struct change *c) {
    return c->sequence < s->end && (c->resize || (c->offset < s->to && c->offset + c->size > s->from));
}

bool data_complete_sync(struct filesystem *f, struct node *n, const struct disk_sync *s, uint64_t failure) {
    pthread_mutex_lock(&n->lock);
    data_settle_committed(f, n);
    bool has_new_data = false;
    struct prng losses; /* the file has its own, because a sync of the disk visits the files in any order */
    if (failure) prng_seed(&losses, failure, n->changes_count);
    for (size_t i = 0; i < n->changes_count && n->changes[i].sequence < s->end; i++) {
        struct change *c = &n->changes[i];
        if (c->settled != SETTLED_NOT || !sync_covers(s, c)) continue;
        bool lost = failure && prng_chance(&losses, LOST_BY_FAILED_SYNC_PPM);
        c->settled = lost ? SETTLED_LOST : SETTLED_KEPT;
        has_new_data |= c->resize || c->is_new;
        if (failure && !c->resize && !c->is_remainder)
            filesystem_count(f, lost ? &f->counters.writes_dropped : &f->counters.writes_kept, 1);
    }
    drop_durable_changes(n);
    pthread_mutex_unlock(&n->lock);
    return has_new_data;
}

void data_discard_log(struct node *n) {
    drop_oldest_changes(n, n->changes_count);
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
