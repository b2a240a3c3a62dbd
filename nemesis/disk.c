/*
 * The simulated disk. Its model of unsynced data:
 *
 * - Writes reach the page cache at once, and the disk later in any order. So a power loss keeps, drops or tears each
 *   unsynced write at random: it may keep a later one and drop an earlier one in another sector.
 * - Sectors are written atomically, with all older writes to them: a torn write leaves any subset of its sectors. The
 *   file's length is stored separately, so it may grow without the data; the gap then reads as zeros.
 * - Creating or removing a file is durable only after a sync of the directory (or of the new file). A power loss keeps
 *   or drops each of these changes independently, whereas filesystem/name_log.c keeps them in order.
 * - A failed sync marks the pages that it could not write as clean (Rebello et al., ATC'20): the cache still has them,
 *   and no later sync writes them. The sync chooses which writes are lost; they disappear at the next power loss.
 *
 * Each file has its cached bytes (`visible`), its bytes on disk (`durable`), and the list of changes between them.
 * Most files only grow. Their bytes on disk are a prefix of the cached ones and the unsynced writes are the rest, so
 * they need only `visible`. After any other change, a file needs both until a sync has made them equal again.
 */
#include "nemesis/disk.h"

#include <errno.h>
#include <stdlib.h>

#define SIM_FILE_BYTES_MAX (UINT64_C(1) << 30) /* a stray offset must not exhaust the machine's memory */
#define HANDLE_INDEX_BITS 10 /* limits the open files; the other bits of a handle are its generation */

#define REMOVED_BYTES_KEPT ((size_t)1 << 20) /* for a power loss that was not expected */
#define SPARE_BYTES_MAX ((size_t)256 << 10)  /* a larger buffer is freed when it is not in use */

enum change_kind { CHANGE_WRITE, CHANGE_TRUNCATE };
struct change { /* an unsynced change of a file */
    enum change_kind kind;
    uint64_t offset, size; /* for CHANGE_TRUNCATE, offset is the new length */
    size_t data_at;        /* the offset of its data in the inode's `pending` */
    enum disk_fate fate;   /* this and `grows` are drawn in a power loss */
    bool grows;
};

struct inode {
    char name[DISK_NAME_MAX + 1]; /* there are no renames or links */
    struct buffer visible;
    bool has_copies;                /* whether the next two are in use; see make_copies() */
    struct buffer durable, pending; /* `pending` has the bytes of the unsynced writes */
    bool has_lost_writes;           /* after a failed sync, the disk may differ from the cache for good */
    bool is_discarded;              /* it is removed, and `visible` has only its size; see discard_contents() */
    struct change *changes;
    size_t changes_count, changes_capacity;
    uint64_t changes_settled; /* the number of changes before changes[0], since the file was created */
    bool used;                /* as of the last mark_used_inodes() */
};

struct directory {
    uint32_t *inodes; /* sorted by name */
    size_t count, capacity;
};

struct name_change { /* an unsynced change of the directory */
    bool created;    /* true if the name was created, false if it was removed */
    uint32_t inode;
};

struct sync_request {
    uint32_t file, inode;
    uint64_t cookie;
    uint64_t changes_end; /* the sync covers the file's creation, and the file's changes before this index */
};

struct sim_disk_state {
    struct inode *inodes;
    size_t inodes_count, inodes_capacity;
    size_t named_below; /* if not 0: the inodes below it have names, and the marks of all others are current */
    struct directory visible, durable;
    struct name_change *name_changes;
    size_t name_changes_count, name_changes_capacity;
    size_t removals_below; /* all name changes below it are removals */
    size_t removed_bytes;  /* of the files that were removed since the last sync of the directory */
    struct sync_request *syncs;
    size_t syncs_count, syncs_capacity;
    uint32_t *handles; /* for each handle index, its inode + 1, or 0 if the handle is closed */
    size_t handles_count, handles_capacity;
    struct buffer image; /* the backup image: name, size and bytes of each file */
    uint32_t generation; /* incremented at each crash, which invalidates older handles */
};

static bool mark_inode(struct sim_disk_state *s, uint32_t inode) { /* returns whether it had no mark */
    bool was_used = s->inodes[inode].used;
    s->inodes[inode].used = true;
    return !was_used;
}

/* Marks each inode that a name, a name change, a handle or a sync refers to. Returns whether one has only a handle or a
 * sync left. */
static bool mark_used_inodes(struct sim_disk_state *s) {
    for (size_t i = 0; i < s->inodes_count; i++) s->inodes[i].used = false;
    for (size_t i = 0; i < s->visible.count; i++) s->inodes[s->visible.inodes[i]].used = true;
    for (size_t i = 0; i < s->durable.count; i++) s->inodes[s->durable.inodes[i]].used = true;
    for (size_t i = 0; i < s->name_changes_count; i++) s->inodes[s->name_changes[i].inode].used = true;

    bool has_nameless = false;
    for (size_t i = 0; i < s->syncs_count; i++) has_nameless |= mark_inode(s, s->syncs[i].inode);
    for (size_t i = 0; i < s->handles_count; i++)
        if (s->handles[i]) has_nameless |= mark_inode(s, s->handles[i] - 1);
    return has_nameless;
}

/* Call when a removal leaves the list of name changes, or the directory is replaced. Only that frees a named inode. */
static void restart_searches(struct sim_disk_state *s) {
    s->named_below = s->removals_below = 0;
}

static void contents_clear(struct buffer *b) {
    if (b->capacity > SPARE_BYTES_MAX) buffer_free(b);
    b->size = 0;
}

static void drop_copies(struct inode *inode) {
    contents_clear(&inode->durable);
    contents_clear(&inode->pending);
    inode->has_copies = inode->has_lost_writes = false;
}

static void inode_clear(struct inode *inode) {
    contents_clear(&inode->visible);
    drop_copies(inode);
    inode->is_discarded = false;
    inode->changes_count = 0;
    inode->changes_settled = 0;
}

/* Returns the lowest free inode. A log removes thousands of files without a sync of the directory, and their inodes
 * stay in use, so the search continues where the last one ended. */
static uint32_t inode_new(struct sim_disk_state *s, const char *name) {
    uint32_t at = (uint32_t)s->named_below;
    bool has_nameless = at == 0 && mark_used_inodes(s);
    for (size_t i = 0; at == 0 && i < s->inodes_count; i++)
        if (!s->inodes[i].used) inode_clear(&s->inodes[i]); /* which frees the large ones */
    while (at < s->inodes_count && s->inodes[at].used) at++;
    if (at == s->inodes_count) {
        ARRAY_ROOM(s->inodes, s->inodes_count, s->inodes_capacity);
        s->inodes[s->inodes_count++] = (struct inode){};
    }
    inode_clear(&s->inodes[at]);
    strcpy(s->inodes[at].name, name);
    s->named_below = has_nameless ? 0 : at + 1;
    return at;
}

static void contents_resize(struct buffer *b, uint64_t size) {
    if (size > b->size) {
        buffer_reserve(b, (size_t)size - b->size);
        memset(b->data + b->size, 0, (size_t)size - b->size);
    }
    b->size = (size_t)size;
}

static void contents_write(struct buffer *b, uint64_t offset, const void *data, size_t size) {
    if (size == 0) return;
    if (offset == b->size) {
        buffer_append(b, data, size);
        return;
    }
    if (offset + size > b->size) contents_resize(b, offset + size);
    memcpy(b->data + offset, data, size);
}

/* Fills `durable` and `pending`. Call before anything but an append or a successful sync changes the file. */
static void make_copies(struct inode *inode) {
    if (inode->has_copies) return;
    inode->has_copies = true;
    inode->durable.size = inode->pending.size = 0;
    size_t synced = inode->changes_count ? (size_t)inode->changes[0].offset : inode->visible.size;
    buffer_append(&inode->durable, inode->visible.data, synced);
    for (size_t i = 0; i < inode->changes_count; i++) {
        struct change *c = &inode->changes[i];
        c->data_at = inode->pending.size;
        assert(c->kind == CHANGE_WRITE && c->offset == synced + c->data_at);
        if (c->size) buffer_append(&inode->pending, inode->visible.data + c->offset, (size_t)c->size);
    }
}

static void change_add(struct inode *inode, struct change change) {
    ARRAY_ROOM(inode->changes, inode->changes_count, inode->changes_capacity);
    inode->changes[inode->changes_count++] = change;
}

static void change_apply(struct inode *inode, const struct change *c) {
    if (c->kind == CHANGE_TRUNCATE)
        contents_resize(&inode->durable, c->offset);
    else if (c->size)
        contents_write(&inode->durable, c->offset, inode->pending.data + c->data_at, (size_t)c->size);
}

/* Drops the first `count` changes, which are now durable or lost. */
static void changes_drop(struct inode *inode, size_t count) {
    inode->changes_settled += count;
    inode->changes_count -= count;
    if (inode->changes_count == 0) {
        inode->pending.size = 0;
        return;
    }
    memmove(inode->changes, inode->changes + count, inode->changes_count * sizeof *inode->changes);
    size_t shift = inode->changes[0].data_at;
    if (shift == 0) return;
    inode->pending.size -= shift;
    memmove(inode->pending.data, inode->pending.data + shift, inode->pending.size);
    for (size_t i = 0; i < inode->changes_count; i++) inode->changes[i].data_at -= shift;
}

/* Returns the index of the name, or the index at which to insert it. */
static size_t directory_find(const struct sim_disk_state *s, const struct directory *d, const char *name, bool *found) {
    BISECT(size_t, at, 0, d->count, strcmp(s->inodes[d->inodes[at]].name, name) < 0);
    *found = at < d->count && strcmp(s->inodes[d->inodes[at]].name, name) == 0;
    return at;
}

static void directory_remove(struct directory *d, size_t at) {
    d->count--;
    memmove(&d->inodes[at], &d->inodes[at + 1], (d->count - at) * sizeof *d->inodes);
}

static void directory_insert(struct directory *d, size_t at, uint32_t inode) {
    ARRAY_ROOM(d->inodes, d->count, d->capacity);
    memmove(&d->inodes[at + 1], &d->inodes[at], (d->count - at) * sizeof *d->inodes);
    d->count++;
    d->inodes[at] = inode;
}

static void name_change_add(struct sim_disk_state *s, bool created, uint32_t inode) {
    ARRAY_ROOM(s->name_changes, s->name_changes_count, s->name_changes_capacity);
    s->name_changes[s->name_changes_count++] = (struct name_change){created, inode};
}

static void name_change_apply(struct sim_disk_state *s, const struct name_change *c) {
    bool found;
    size_t at = directory_find(s, &s->durable, s->inodes[c->inode].name, &found);
    if (c->created && found) {
        s->durable.inodes[at] = c->inode;
    } else if (c->created) {
        directory_insert(&s->durable, at, c->inode);
    } else {
        if (found && s->durable.inodes[at] == c->inode) directory_remove(&s->durable, at);
        restart_searches(s);
    }
}

/* Makes the creation of a file's name durable, and with it every earlier change of that same name. */
static void make_name_durable(struct sim_disk_state *s, uint32_t inode) {
    size_t end = s->name_changes_count;
    while (s->removals_below < end && !s->name_changes[s->removals_below].created) s->removals_below++;
    size_t first = s->removals_below;
    while (end > first && !(s->name_changes[end - 1].created && s->name_changes[end - 1].inode == inode)) end--;
    if (end == first) return;
    const char *name = s->inodes[inode].name;

    /* A removal that precedes all creations is that of a durable name. */
    bool is_durable;
    directory_find(s, &s->durable, name, &is_durable);
    size_t left = is_durable ? 0 : first;
    for (size_t i = left; i < s->name_changes_count; i++) {
        const struct name_change *c = &s->name_changes[i];
        if (i < end && strcmp(s->inodes[c->inode].name, name) == 0)
            name_change_apply(s, c);
        else
            s->name_changes[left++] = *c;
    }
    s->name_changes_count = left;
}

static struct sim_disk_state *state_of(struct disk *d) {
    return ((struct sim_disk *)d)->state;
}

static int handle_new(struct sim_disk_state *s, uint32_t inode, uint32_t *file) {
    size_t at = 0;
    while (at < s->handles_count && s->handles[at]) at++;
    if (at >> HANDLE_INDEX_BITS) return -EMFILE;
    if (at == s->handles_count) {
        ARRAY_ROOM(s->handles, s->handles_count, s->handles_capacity);
        s->handles_count++;
    }
    s->handles[at] = inode + 1;
    *file = s->generation << HANDLE_INDEX_BITS | (uint32_t)at;
    return 0;
}

/* Returns the inode of a handle, or NULL if the handle is closed or older than the last crash. */
static struct inode *handle_inode(const struct sim_disk_state *s, uint32_t file) {
    size_t at = file & ((1U << HANDLE_INDEX_BITS) - 1);
    uint32_t generation = s->generation << HANDLE_INDEX_BITS >> HANDLE_INDEX_BITS;
    if (file >> HANDLE_INDEX_BITS != generation || at >= s->handles_count || !s->handles[at]) return nullptr;
    return &s->inodes[s->handles[at] - 1];
}

static bool name_valid(const char *name) {
    size_t length = strnlen(name, DISK_NAME_MAX + 1);
    return length > 0 && length <= DISK_NAME_MAX && !strchr(name, '/');
}

/* Like prng_chance, but draws no random number for 0, so that inactive faults do not change a run. */
static bool fault_occurs(struct sim_disk *d, uint32_t ppm, uint64_t *counter) {
    bool occurs = ppm && prng_chance(d->prng, ppm);
    *counter += occurs;
    return occurs;
}

static int disk_open(struct disk *d, const char *name, bool create, uint32_t *file) {
    struct sim_disk_state *s = state_of(d);
    if (!name_valid(name)) return -EINVAL;
    bool found;
    size_t at = directory_find(s, &s->visible, name, &found);
    if (found) return handle_new(s, s->visible.inodes[at], file);
    if (!create) return -ENOENT;
    uint32_t inode = inode_new(s, name);
    int error = handle_new(s, inode, file);
    if (error) return error;
    directory_insert(&s->visible, at, inode);
    name_change_add(s, true, inode);
    return 0;
}

static int disk_close(struct disk *d, uint32_t file) {
    struct sim_disk_state *s = state_of(d);
    if (!handle_inode(s, file)) return -EBADF;
    s->handles[file & ((1U << HANDLE_INDEX_BITS) - 1)] = 0;
    return 0;
}

static int disk_size(struct disk *d, uint32_t file, uint64_t *size) {
    const struct inode *inode = handle_inode(state_of(d), file);
    if (!inode) return -EBADF;
    *size = inode->visible.size;
    return 0;
}

static bool count_if(bool occurred, uint64_t *counter) {
    *counter += occurred;
    return occurred;
}

static int disk_read(struct disk *disk, uint32_t file, uint64_t offset, void *data, size_t size) {
    struct sim_disk *d = (struct sim_disk *)disk;
    struct inode *inode = handle_inode(d->state, file);
    if (!inode) return -EBADF;
    if (offset > inode->visible.size || size > inode->visible.size - offset) return -EIO;
    d->counters.reads++;
    if (fault_occurs(d, d->condition.read_error_ppm, &d->counters.read_errors))
        return -disk_condition_errno(&d->condition);
    if (size) memcpy(data, inode->visible.data + offset, size);
    if (size && fault_occurs(d, d->condition.read_rot_ppm, &d->counters.bits_rotted)) {
        uint64_t bit = prng_below(d->prng, (uint64_t)size * 8);
        ((uint8_t *)data)[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    return 0;
}

/* Returns 0 if the file may grow to `size`, or a negative errno value. */
static int check_space(struct sim_disk *d, const struct inode *inode, uint64_t size) {
    struct sim_disk_state *s = d->state;
    if (size > SIM_FILE_BYTES_MAX) return -EFBIG;
    if (size <= inode->visible.size || d->condition.capacity_bytes == 0) return 0;
    uint64_t used = size - inode->visible.size;
    mark_used_inodes(s);
    for (uint32_t i = 0; i < s->inodes_count; i++) used += s->inodes[i].used ? s->inodes[i].visible.size : 0;
    return used > d->condition.capacity_bytes ? -ENOSPC : 0;
}

static int disk_write(struct disk *disk, uint32_t file, uint64_t offset, const void *data, size_t size) {
    struct sim_disk *d = (struct sim_disk *)disk;
    struct inode *inode = handle_inode(d->state, file);
    if (!inode) return -EBADF;
    if (count_if(prng_chance(d->prng, d->condition.write_error_ppm), &d->counters.write_errors))
        return -disk_condition_errno(&d->condition);
    if (offset > SIM_FILE_BYTES_MAX || size > SIM_FILE_BYTES_MAX) return -EFBIG;
    int error = size ? check_space(d, inode, offset + size) : 0;
    if (count_if(error != 0, &d->counters.write_errors)) return error;
    d->counters.writes++;
    if (offset != inode->visible.size) make_copies(inode);
    change_add(inode, (struct change){CHANGE_WRITE, offset, size, inode->pending.size});
    if (inode->has_copies) buffer_append(&inode->pending, data, size);
    contents_write(&inode->visible, offset, data, size);
    return 0;
}

static int disk_truncate(struct disk *disk, uint32_t file, uint64_t size) {
    struct sim_disk *d = (struct sim_disk *)disk;
    struct inode *inode = handle_inode(d->state, file);
    if (!inode) return -EBADF;
    int error = check_space(d, inode, size);
    if (error) return error;
    make_copies(inode);
    change_add(inode, (struct change){CHANGE_TRUNCATE, size, 0, inode->pending.size});
    contents_resize(&inode->visible, size);
    return 0;
}

static struct sync_request sync_request(const struct sim_disk *d, uint32_t file, uint64_t cookie,
                                        const struct inode *inode) {
    uint32_t at = (uint32_t)(inode - d->state->inodes);
    return (struct sync_request){file, at, cookie, inode->changes_settled + inode->changes_count};
}

static int sync_finish(struct sim_disk *d, const struct sync_request *r) {
    struct inode *inode = &d->state->inodes[r->inode];
    size_t covered = r->changes_end > inode->changes_settled ? (size_t)(r->changes_end - inode->changes_settled) : 0;
    d->counters.syncs++;
    bool failed = count_if(prng_chance(d->prng, d->condition.sync_error_ppm), &d->counters.sync_errors);
    if (!failed && fault_occurs(d, d->condition.sync_lie_ppm, &d->counters.syncs_lied)) return 0;
    if (failed) make_copies(inode);
    for (size_t i = 0; i < covered && inode->has_copies; i++) {
        bool lost = failed && prng_chance(d->prng, LOST_BY_FAILED_SYNC_PPM);
        if (!lost) change_apply(inode, &inode->changes[i]);
        if (failed && inode->changes[i].kind == CHANGE_WRITE)
            disk_count_fate(&d->counters, lost ? DISK_DROPPED : DISK_KEPT);
    }
    if (covered) changes_drop(inode, covered);
    inode->has_lost_writes |= failed;
    if (failed) return -disk_condition_errno(&d->condition);
    if (inode->has_copies && !inode->changes_count && !inode->has_lost_writes) drop_copies(inode);
    make_name_durable(d->state, r->inode);
    return 0;
}

static int disk_sync(struct disk *disk, uint32_t file, uint64_t cookie) {
    struct sim_disk *d = (struct sim_disk *)disk;
    struct sim_disk_state *s = d->state;
    const struct inode *inode = handle_inode(s, file);
    if (!inode) return -EBADF;
    ARRAY_ROOM(s->syncs, s->syncs_count, s->syncs_capacity);
    s->syncs[s->syncs_count++] = sync_request(d, file, cookie, inode);
    d->on_sync(d->ctx, file, cookie);
    return 0;
}

int sim_disk_sync_done(struct sim_disk *d, uint32_t file, uint64_t cookie) {
    struct sim_disk_state *s = d->state;
    size_t at = 0;
    while (at < s->syncs_count && (s->syncs[at].file != file || s->syncs[at].cookie != cookie)) at++;
    if (at == s->syncs_count) return -ECANCELED;
    struct sync_request request = s->syncs[at];
    for (s->syncs_count--; at < s->syncs_count; at++) s->syncs[at] = s->syncs[at + 1];
    return sync_finish(d, &request);
}

static int disk_sync_now(struct disk *disk, uint32_t file) {
    struct sim_disk *d = (struct sim_disk *)disk;
    const struct inode *inode = handle_inode(d->state, file);
    if (!inode) return -EBADF;
    struct sync_request now = sync_request(d, file, 0, inode);
    return sync_finish(d, &now);
}

/* Until the directory is synced, a power loss can bring a removed file back. A node that never restarts never syncs it,
 * so its disk would keep all that it has ever written. That is needless if the run has no power loss. */
static void discard_contents(struct sim_disk_state *s, uint32_t at) {
    for (size_t i = 0; i < s->handles_count; i++)
        if (s->handles[i] == at + 1) return;
    struct inode *inode = &s->inodes[at];
    if (inode->changes_count) return;
    s->removed_bytes += inode->visible.size;
    if (s->removed_bytes <= REMOVED_BYTES_KEPT) return;

    size_t size = inode->visible.size; /* it still takes space on a disk with a capacity */
    buffer_free(&inode->visible);
    buffer_free(&inode->durable);
    drop_copies(inode);
    inode->visible.size = size;
    inode->is_discarded = true;
}

static int disk_remove(struct disk *d, const char *name) {
    struct sim_disk_state *s = state_of(d);
    if (!name_valid(name)) return -EINVAL;
    bool found;
    size_t at = directory_find(s, &s->visible, name, &found);
    if (!found) return -ENOENT;
    name_change_add(s, false, s->visible.inodes[at]);
    if (((struct sim_disk *)d)->expects_no_power_loss) discard_contents(s, s->visible.inodes[at]);
    directory_remove(&s->visible, at);
    return 0;
}

static int disk_sync_dir(struct disk *disk) {
    struct sim_disk *d = (struct sim_disk *)disk;
    struct sim_disk_state *s = d->state;
    d->counters.syncs++;
    bool failed = count_if(prng_chance(d->prng, d->condition.sync_error_ppm), &d->counters.sync_errors);
    if (failed) return -disk_condition_errno(&d->condition); /* the changes stay unsynced */
    if (fault_occurs(d, d->condition.sync_lie_ppm, &d->counters.syncs_lied)) return 0;
    for (size_t i = 0; i < s->name_changes_count; i++) name_change_apply(s, &s->name_changes[i]);
    s->name_changes_count = s->removed_bytes = 0;
    return 0;
}

static int disk_list(struct disk *d, char names[][DISK_NAME_MAX + 1], size_t names_max) {
    const struct sim_disk_state *s = state_of(d);
    const struct directory *visible = &s->visible;
    for (size_t i = 0; i < visible->count && i < names_max; i++) strcpy(names[i], s->inodes[visible->inodes[i]].name);
    return (int)visible->count;
}

void sim_disk_process_crash(struct sim_disk *d) {
    d->state->handles_count = d->state->syncs_count = 0;
    d->state->generation++;
}

static void keep_or_drop_changes(struct sim_disk *d, struct inode *inode, struct disk_crash chances) {
    struct map64 newest = {};
    make_copies(inode);
    for (size_t i = 0; i < inode->changes_count; i++) {
        struct change *c = &inode->changes[i];
        c->fate = disk_draw_fate(d->prng, chances);
        if (c->kind == CHANGE_WRITE)
            c->grows = disk_draw_sectors((struct disk_write){&newest, i, c->offset, c->size}, c->fate, d->prng);
    }
    for (size_t i = 0; i < inode->changes_count; i++) {
        const struct change *c = &inode->changes[i];
        struct disk_write w = {&newest, i, c->offset, c->size};
        if (c->kind == CHANGE_TRUNCATE && c->fate == DISK_KEPT) change_apply(inode, c);
        if (c->kind == CHANGE_WRITE) disk_count_fate(&d->counters, disk_final_fate(w, c->fate));
        for (uint64_t at = c->offset, size; (size = disk_next_stored(w, &at)); at += size)
            contents_write(&inode->durable, at, inode->pending.data + c->data_at + (at - c->offset), (size_t)size);
        if (c->grows && c->offset + c->size > inode->durable.size)
            contents_resize(&inode->durable, c->offset + c->size);
    }
    map64_free(&newest);
    changes_drop(inode, inode->changes_count);

    inode->visible.size = 0;
    buffer_append(&inode->visible, inode->durable.data, inode->durable.size);
    drop_copies(inode);
}

static void keep_or_drop_name_changes(struct sim_disk *d, struct disk_crash chances) {
    struct sim_disk_state *s = d->state;
    for (const struct name_change *c = s->name_changes; c && c < s->name_changes + s->name_changes_count; c++)
        if (disk_draw_fate(d->prng, chances) == DISK_KEPT || s->inodes[c->inode].is_discarded) name_change_apply(s, c);
    s->name_changes_count = s->removed_bytes = 0;
}

/* Images and flipped bits come after a power loss, when the cache equals the disk. */
static void save_image(struct sim_disk_state *s) {
    s->image.size = 0;
    for (size_t i = 0; i < s->durable.count; i++) {
        const struct inode *inode = &s->inodes[s->durable.inodes[i]];
        const struct buffer *file = &inode->visible;
        buffer_append(&s->image, inode->name, sizeof inode->name);
        buffer_append(&s->image, &(uint32_t){(uint32_t)file->size}, sizeof(uint32_t));
        buffer_append(&s->image, file->data, file->size);
    }
}

static void append_durable_file(struct sim_disk_state *s, const char *name, struct bytes file) {
    uint32_t inode = inode_new(s, name);
    buffer_append(&s->inodes[inode].visible, file.data, file.size);
    directory_insert(&s->visible, s->visible.count, inode);
    directory_insert(&s->durable, s->durable.count, inode);
}

static void restore_image(struct sim_disk_state *s) {
    s->visible.count = s->durable.count = 0;
    for (struct reader r = {.data = s->image.data, .size = s->image.size}; r.offset < r.size;) {
        const char *name = (const char *)reader_take(&r, DISK_NAME_MAX + 1);
        append_durable_file(s, name, read_bytes(&r));
    }
}

void sim_disk_copy(struct sim_disk *d, const struct sim_disk *from) {
    assert(d->state->visible.count == 0);
    for (size_t i = 0; i < from->state->visible.count; i++) {
        const struct inode *inode = &from->state->inodes[from->state->visible.inodes[i]];
        append_durable_file(d->state, inode->name, bytes_of(inode->visible.data, inode->visible.size));
    }
}

bool sim_disk_copy_image(struct sim_disk *d, const struct sim_disk *from) {
    const struct buffer *image = &from->state->image;
    if (d == from || !image->size) return image->size > 0;
    d->state->image.size = 0;
    buffer_append(&d->state->image, image->data, image->size);
    return true;
}

bool sim_disk_damage(struct sim_disk *d, struct disk_crash how, const char *pattern) {
    struct inode *chosen = nullptr;
    size_t offset = 0;
    uint64_t seen = 0;
    for (size_t i = 0; i < d->state->durable.count; i++) {
        struct inode *inode = &d->state->inodes[d->state->durable.inodes[i]];
        if (!disk_file_matches(pattern, inode->name)) continue;
        size_t at = disk_choose_byte(bytes_of(inode->visible.data, inode->visible.size), &seen, d->prng);
        if (at == SIZE_MAX) continue;
        chosen = inode;
        offset = at;
    }
    if (!chosen) return false;

    struct buffer *file = &chosen->visible;
    if (how.flip) {
        file->data[offset] ^= (uint8_t)(1u << prng_below(d->prng, 8));
    } else {
        size_t end = disk_data_size(bytes_of(file->data, file->size));
        file->size = end > how.truncate_bytes ? end - how.truncate_bytes : 0;
    }
    d->counters.files_damaged++;
    return true;
}

void sim_disk_power_loss(struct sim_disk *d, struct disk_crash fate) {
    struct sim_disk_state *s = d->state;
    sim_disk_process_crash(d);
    keep_or_drop_name_changes(d, fate);
    restart_searches(s);
    mark_used_inodes(s);
    for (uint32_t i = 0; i < s->inodes_count; i++) {
        struct inode *inode = &s->inodes[i];
        if (inode->used && (inode->has_copies || inode->changes_count)) keep_or_drop_changes(d, inode, fate);
    }
    s->visible.count = 0;
    for (size_t i = 0; i < s->durable.count; i++) directory_insert(&s->visible, i, s->durable.inodes[i]);
    if (fate.backup) save_image(s);
    if (fate.restore || fate.restore_from) restore_image(s);
}

uint64_t sim_disk_unsynced(const struct sim_disk *d) {
    uint64_t count = d->state->name_changes_count;
    mark_used_inodes(d->state);
    for (uint32_t i = 0; i < d->state->inodes_count; i++)
        if (d->state->inodes[i].used) count += d->state->inodes[i].changes_count;
    return count;
}

static const struct disk_ops sim_disk_ops = {disk_open,   disk_close,    disk_size, disk_read,
                                             disk_write,  disk_truncate, disk_sync, disk_sync_now,
                                             disk_remove, disk_sync_dir, disk_list};

void sim_disk_init(struct sim_disk *d, struct prng *prng, void (*on_sync)(void *, uint32_t, uint64_t), void *ctx) {
    *d = (struct sim_disk){.base.ops = &sim_disk_ops, .prng = prng, .on_sync = on_sync, .ctx = ctx};
    d->state = xcalloc(1, sizeof *d->state);
}

/* The next run reuses the buffers of a few files. If all stayed, each would grow to its largest size in any run. */
enum { INODES_KEPT = 128 };

static void free_inodes_from(struct sim_disk_state *s, size_t first) {
    while (s->inodes_count > first) {
        struct inode *inode = &s->inodes[--s->inodes_count];
        buffer_free(&inode->visible);
        buffer_free(&inode->durable);
        buffer_free(&inode->pending);
        free(inode->changes);
    }
}

void sim_disk_clear(struct sim_disk *d) {
    struct sim_disk_state *s = d->state;
    s->image.size = 0;
    free_inodes_from(s, INODES_KEPT);
    for (size_t i = 0; i < s->inodes_count; i++) inode_clear(&s->inodes[i]);
    s->visible.count = s->durable.count = 0;
    s->name_changes_count = s->removed_bytes = s->syncs_count = s->handles_count = 0;
    restart_searches(s);
    s->generation = 0; /* each run must get the same handles */
    d->condition = (struct disk_condition){};
    d->counters = (struct disk_counters){};
}

void sim_disk_wipe(struct sim_disk *d) {
    sim_disk_process_crash(d);
    d->state->visible.count = d->state->durable.count = 0;
    d->state->name_changes_count = d->state->removed_bytes = 0;
    restart_searches(d->state);
}

void sim_disk_free(struct sim_disk *d) {
    struct sim_disk_state *s = d->state;
    free_inodes_from(s, 0);
    free(s->inodes);
    free(s->visible.inodes);
    free(s->durable.inodes);
    free(s->name_changes);
    free(s->syncs);
    free(s->handles);
    buffer_free(&s->image);
    free(s);
    d->state = nullptr;
}
