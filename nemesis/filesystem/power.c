/*
 * Applies a power loss, and lists the files that it changed. It ends the FUSE session, rolls back the logs and mounts
 * again, so that neither the kernel's caches nor a surviving process can still see lost data.
 *
 * Files get their fate in order of their paths. The table of nodes would not do: its order, and whether it still has a
 * deleted file, depend on when Linux forgets files.
 *
 * While the power is off, we may also save a backup image of the disk, or restore it. The image is a folder next to
 * the backing folder.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "nemesis/filesystem/internal.h"

static int compare_names(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

int walk_folder(char *folder, int (*visit)(void *ctx, const FTSENT *entry, const char *below), void *ctx) {
    FTS *tree = fts_open((char *[]){folder, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR, compare_names);
    if (!tree) return errno;
    int error = 0;
    for (FTSENT *entry; !error && (entry = fts_read(tree));) {
        if (entry->fts_level == 1 && strcmp(entry->fts_name, TRASH_NAME) == 0)
            fts_set(tree, entry, FTS_SKIP);
        else if (entry->fts_level > 0)
            error = visit(ctx, entry, entry->fts_path + strlen(folder));
    }
    fts_close(tree);
    return error;
}

static int remove_entry(void *ctx, const FTSENT *entry, const char *below) {
    return entry->fts_info != FTS_D && remove(entry->fts_path) ? errno : 0;
}

static int empty_folder(char *folder) { /* keeps the trash folder; returns 0 or an errno value */
    return walk_folder(folder, remove_entry, nullptr);
}

static int copy_piece(void *fd, struct bytes data, uint64_t offset) {
    return pwrite_all(*(int *)fd, data.data, data.size, offset);
}

static int copy_file(const char *from, const char *to, mode_t mode, off_t size) {
    int in = open(from, O_RDONLY | O_CLOEXEC), out = open(to, O_WRONLY | O_CREAT | O_CLOEXEC, mode);
    int error = in < 0 || out < 0 || ftruncate(out, size) ? errno : visit_data(in, 0, (uint64_t)size, copy_piece, &out);
    if (in >= 0) close(in);
    if (out >= 0) close(out);
    return error;
}

static int copy_entry(void *folder, const FTSENT *entry, const char *below) {
    char *to = xformat("%s%s", (char *)folder, below), link[4096] = "";
    mode_t mode = entry->fts_statp->st_mode & 07777;
    int error = entry->fts_info == FTS_F ? copy_file(entry->fts_path, to, mode, entry->fts_statp->st_size) : 0;
    if (entry->fts_info == FTS_D && mkdir(to, mode)) error = errno;
    if (entry->fts_info == FTS_SL && (readlink(entry->fts_path, link, sizeof link - 1) < 0 || symlink(link, to)))
        error = errno;
    free(to);
    return error;
}

static int replace_folder(char *folder, char *by) {
    int error = mkdir(folder, 0755) && errno != EEXIST ? errno : empty_folder(folder);
    return error ? error : walk_folder(by, copy_entry, folder);
}

int filesystem_copy_image(struct filesystem *f, const struct filesystem *from, struct error *e) {
    char *image = xformat("%s.image", f->backing), *source = xformat("%s.image", from->backing);
    int error = access(source, F_OK) ? errno : f == from ? 0 : replace_folder(image, source);
    if (error) error_set(e, "cannot copy the backup image %s: %s", source, strerror(error));
    free(image);
    free(source);
    return error ? -1 : 0;
}

int filesystem_copy(struct filesystem *f, struct filesystem *from, struct error *e) {
    /* On a slow disk, this would block. The copy then lacks unsynced mapped pages, as after a power loss. */
    if (!delays_some_writes(from)) mapped_store_all(from);
    int error = replace_folder(f->backing, from->backing);
    return error ? error_set(e, "cannot copy the disk %s: %s", from->backing, strerror(error)) : 0;
}

/* Backs up the disk or restores it, as `fate` requests. Returns 0 or an errno value. */
static int change_while_off(struct filesystem *f, struct disk_crash fate) {
    char *image = xformat("%s.image", f->backing);
    int error = fate.backup ? replace_folder(image, f->backing) : 0;
    if (!error && (fate.restore || fate.restore_from)) {
        map64_clear(&f->reserved);
        error = replace_folder(f->backing, image);
    }
    free(image);
    return error;
}

struct listing {
    struct entry {
        char *path;
        ino_t number;
        uint64_t size;
    } *entries;
    size_t count, capacity;
};

static int add_entry(void *ctx, const FTSENT *entry, const char *below) {
    struct listing *l = ctx;
    if (entry->fts_info == FTS_DP || entry->fts_info == FTS_NS) return 0;
    uint64_t size = entry->fts_info == FTS_F ? (uint64_t)entry->fts_statp->st_size : 0;
    ARRAY_ROOM(l->entries, l->count, l->capacity);
    l->entries[l->count++] = (struct entry){xstrdup(below + 1), entry->fts_statp->st_ino, size};
    return 0;
}

static int compare_entries(const void *a, const void *b) {
    return strcmp(((const struct entry *)a)->path, ((const struct entry *)b)->path);
}

static int list_files(struct filesystem *f, struct listing *l) {
    int error = walk_folder(f->backing, add_entry, l);
    if (l->count) qsort(l->entries, l->count, sizeof *l->entries, compare_entries);
    return error;
}

static void free_listing(struct listing *l) {
    for (size_t i = 0; i < l->count; i++) free(l->entries[i].path);
    free(l->entries);
}

/* Rolls back the data at one path, which leads to `before` and `after` the rollback of names. One may be NULL. */
static int roll_back_path(struct filesystem *f, const struct entry *before, const struct entry *after,
                          struct disk_crash fate) {
    struct file_loss loss = {.size_before = before ? before->size : 0, .size_after = after ? after->size : 0};
    loss.name = !after                            ? FILE_GONE
                : !before                         ? FILE_BACK
                : before->number != after->number ? FILE_REPLACED
                                                  : FILE_STAYED;
    struct node *n = after ? node_hold_by_number(f, after->number) : nullptr;
    int error = n ? data_power_loss(f, n, fate, &loss) : 0;
    node_drop(f, n);
    if (loss.name == FILE_STAYED && !loss.writes_lost && !loss.writes_torn && loss.size_before == loss.size_after)
        return error;
    loss.path = xstrdup(after ? after->path : before->path);
    ARRAY_ROOM(f->losses, f->losses_count, f->losses_capacity);
    f->losses[f->losses_count++] = loss;
    return error;
}

static int roll_back(struct filesystem *f, struct disk_crash fate) {
    struct listing before = {}, after = {};
    int error = list_files(f, &before);
    if (!error) error = names_power_loss(f, fate);
    if (!error) error = list_files(f, &after);
    for (size_t b = 0, a = 0; !error && (b < before.count || a < after.count);) {
        int order = b == before.count  ? 1
                    : a == after.count ? -1
                                       : compare_entries(&before.entries[b], &after.entries[a]);
        error = roll_back_path(f, order <= 0 ? &before.entries[b] : nullptr, order >= 0 ? &after.entries[a] : nullptr,
                               fate);
        b += order <= 0;
        a += order >= 0;
    }
    free_listing(&before);
    free_listing(&after);
    return error;
}

void losses_clear(struct filesystem *f) {
    while (f->losses_count) free(f->losses[--f->losses_count].path);
}

const struct file_loss *filesystem_losses(const struct filesystem *f, size_t *count) {
    *count = f->losses_count;
    return f->losses;
}

void filesystem_power_off(struct filesystem *f) {
    pthread_mutex_lock(&f->state);
    f->stopping = true;
    pthread_cond_broadcast(&f->woken);
    pthread_mutex_unlock(&f->state);
}

bool filesystem_is_off(struct filesystem *f) {
    pthread_mutex_lock(&f->state);
    bool off = f->stopping;
    pthread_mutex_unlock(&f->state);
    return off;
}

/* Forgets all nodes and their unsynced changes. The session must be closed. */
static void forget_state(struct filesystem *f) {
    names_discard_log(f);
    nodes_free(f);
    folder_empty(f->trash_path);
}

int filesystem_power_loss(struct filesystem *f, struct disk_crash fate, struct error *e) {
    filesystem_power_off(f);
    mapped_store_all(f);
    session_close(f);
    losses_clear(f);
    int error = roll_back(f, fate);
    forget_state(f);
    if (!error) error = change_while_off(f, fate);
    if (!error) error = node_open_root(f);
    if (!error) return session_open(f, e);
    return error_set(e, "%s: cannot discard the writes that the power loss did not keep: %s", f->backing,
                     strerror(error));
}

int filesystem_erase(struct filesystem *f, struct error *e) {
    session_close(f);
    forget_state(f);
    int error = empty_folder(f->backing);
    if (!error) error = node_open_root(f);
    return error ? error_set(e, "cannot erase the disk %s: %s", f->backing, strerror(error)) : session_open(f, e);
}
