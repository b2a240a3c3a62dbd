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

static const struct entry *find_path(const struct listing *l, const char *path) {
    struct entry key = {(char *)(uintptr_t)path};
    return l->count ? bsearch(&key, l->entries, l->count, sizeof key, compare_entries) : nullptr;
}

/* Returns a name that the file has in `other`, and does not have in `own`; or NULL. */
static char *find_other_name(const struct entry *e, const struct listing *own, const struct listing *other) {
    for (size_t i = 0; i < other->count; i++) {
        if (other->entries[i].number != e->number) continue;
        const struct entry *same = find_path(own, other->entries[i].path);
        if (!same || same->number != e->number) return xstrdup(other->entries[i].path);
    }
    return nullptr;
}

/* The paths that begin with this one follow it in the listing. */
static bool was_synced(struct filesystem *f, const struct listing *l, const struct entry *e) {
    size_t size = strlen(e->path);
    bool found = false;
    for (const struct entry *in = e; !found && in < l->entries + l->count && strncmp(in->path, e->path, size) == 0;
         in++) {
        struct node *n = in == e || in->path[size] == '/' ? node_hold_by_number(f, in->number) : nullptr;
        found = n && n->was_synced;
        node_drop(f, n);
    }
    return found;
}

/* The entry of `own` is not in `other`, or is another file there. */
static void explain_name(struct filesystem *f, const struct entry *e, const struct listing *own,
                         const struct listing *other, struct file_loss *loss) {
    const char *slash = strrchr(e->path, '/');
    char *folder = slash ? xformat("%.*s", (int)(slash - e->path), e->path) : nullptr;
    loss->follows_folder = folder && !find_path(other, folder);
    free(folder);
    loss->other_path = find_other_name(e, own, other);
    struct node *n = node_hold_by_number(f, e->number);
    if (n) loss->name_reason = n->name_reason;
    loss->is_folder = n && n->folder;
    node_drop(f, n);
}

struct listings {
    struct listing before, after; /* the rollback of names */
};

/* Rolls back the data at one path, which has the entries `before` and `after`. One may be NULL. */
static int roll_back_path(struct filesystem *f, const struct listings *l, const struct entry *before,
                          const struct entry *after) {
    struct file_loss loss = {.size_before = before ? before->size : 0, .size_after = after ? after->size : 0};
    loss.name = !after                            ? FILE_GONE
                : !before                         ? FILE_BACK
                : before->number != after->number ? FILE_REPLACED
                                                  : FILE_STAYED;
    struct node *n = after ? node_hold_by_number(f, after->number) : nullptr;
    int error = n ? data_power_loss(f, n, &loss) : 0;
    node_drop(f, n);
    if (loss.name == FILE_STAYED && !loss.writes_lost && !loss.writes_torn && loss.size_before == loss.size_after)
        return error;

    if (!before) explain_name(f, after, &l->after, &l->before, &loss);
    if (before && loss.name != FILE_STAYED) explain_name(f, before, &l->before, &l->after, &loss);
    loss.was_synced = !after && !loss.other_path && was_synced(f, &l->before, before);
    loss.path = xstrdup(after ? after->path : before->path);
    ARRAY_ROOM(f->losses, f->losses_count, f->losses_capacity);
    f->losses[f->losses_count++] = loss;
    return error;
}

/* Decides what survives by chance. The journal survives at least as far as the surviving data needs it. */
static void draw_fates(struct filesystem *f, const struct listing *files, struct disk_crash chances) {
    chances = draw_shared_fate(&f->prng, chances);
    uint64_t end = journal_draw_early_commit(f, chances);
    for (size_t i = 0; i < files->count; i++) {
        struct node *n = node_hold_by_number(f, files->entries[i].number);
        if (n) end = larger_of(end, data_draw_fates(f, n, chances));
        node_drop(f, n);
    }
    for (size_t i = 0; i < f->name_changes_count; i++) {
        const struct name_change *c = &f->name_changes[i];
        if (c->trash) end = larger_of(end, data_draw_fates(f, name_change_removes(c), chances));
    }
    journal_commit_early(f, end);
}

static int roll_back(struct filesystem *f, struct disk_crash chances) {
    struct listings l = {};
    int error = list_files(f, &l.before);
    if (!error) draw_fates(f, &l.before, chances);
    if (!error) error = names_undo_all(f);
    if (!error) error = list_files(f, &l.after);
    for (size_t b = 0, a = 0; !error && (b < l.before.count || a < l.after.count);) {
        int order = b == l.before.count  ? 1
                    : a == l.after.count ? -1
                                         : compare_entries(&l.before.entries[b], &l.after.entries[a]);
        error = roll_back_path(f, &l, order <= 0 ? &l.before.entries[b] : nullptr,
                               order >= 0 ? &l.after.entries[a] : nullptr);
        b += order <= 0;
        a += order >= 0;
    }
    free_listing(&l.before);
    free_listing(&l.after);
    return error;
}

void losses_clear(struct filesystem *f) {
    for (; f->losses_count; f->losses_count--) {
        free(f->losses[f->losses_count - 1].path);
        free(f->losses[f->losses_count - 1].other_path);
    }
}

const struct file_loss *filesystem_losses(const struct filesystem *f, size_t *count) {
    *count = f->losses_count;
    return f->losses;
}

void filesystem_power_off(struct filesystem *f) {
    journal_run_timers(f);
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
    journal_reset(f);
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
