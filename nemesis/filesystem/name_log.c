/*
 * The undo log of names. A removed or replaced file is moved to a hidden trash folder, so that it can be restored. It
 * is really removed once the change is durable.
 *
 * Name changes survive in order, as on ext4 and XFS, which write them to one journal: a sync of a folder makes its
 * changes and all older ones durable. So does the sync of a file or folder that got or lost a name. A power loss keeps
 * a prefix of the others.
 * With the setting folder_sync, a sync of a folder covers only that folder, and the sync of a file no name at all.
 * Pillai et al., All File Systems Are Not Created Equal, OSDI 2014, compare file systems.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

struct trash_path {
    char text[24];
};
static struct trash_path trash_path(uint64_t number) {
    struct trash_path p;
    snprintf(p.text, sizeof p.text, "%llu", (unsigned long long)number);
    return p;
}

static void adjust_trashed_count(struct filesystem *f, struct node *n, int by) {
    pthread_mutex_lock(&f->table);
    n->trashed += (uint32_t)by;
    pthread_mutex_unlock(&f->table);
}

static void record_name_change(struct filesystem *f, struct name_change c) {
    ARRAY_ROOM(f->name_changes, f->name_changes_count, f->name_changes_capacity);
    c.sequence = f->sequence++;
    c.name = xstrdup(c.name);
    if (c.to) c.to = xstrdup(c.to);
    for (size_t i = 0; i < 4; i++) node_hold(f, c.nodes[i]);
    f->name_changes[f->name_changes_count++] = c;
}

/* Frees the record, and permanently removes its file in the trash. */
static void free_name_change(struct filesystem *f, struct name_change *c) {
    struct node *gone = c->kind == NAME_RENAME ? c->replaced : c->child;
    if (c->trash) {
        unlinkat(f->trash, trash_path(c->trash).text, gone->folder ? AT_REMOVEDIR : 0);
        adjust_trashed_count(f, gone, -1);
    }
    for (size_t i = 0; i < 4; i++) node_drop(f, c->nodes[i]);
    free(c->name);
    free(c->to);
}

static int create_entry(struct node *folder, const char *name, const struct new_entry *m) {
    int at = folder->fd;
    switch (m->kind) {
    case MAKE_FOLDER: return mkdirat(at, name, m->mode) ? errno : 0;
    case MAKE_SYMLINK: return symlinkat(m->target, at, name) ? errno : 0;
    case MAKE_FILE: return mknodat(at, name, m->mode, m->device) ? errno : 0;
    case MAKE_LINK: break;
    }
    return linkat(AT_FDCWD, node_path(m->of).text, at, name, AT_SYMLINK_FOLLOW) ? errno : 0;
}

int names_add(struct filesystem *f, struct node *folder, const char *name, const struct new_entry *m,
              struct node **out) {
    pthread_mutex_lock(&f->names);
    int error = filesystem_record_error(f, create_entry(folder, name, m));
    if (!error) {
        /* Apply the caller's mode and owner in place of our umask and identity. */
        if ((m->kind == MAKE_FILE || m->kind == MAKE_FOLDER) && fchmodat(folder->fd, name, m->mode & 07777, 0))
            errno = 0; /* the backing file system may not support modes */
        if (m->kind != MAKE_LINK && (m->uid != geteuid() || m->gid != getegid()) &&
            fchownat(folder->fd, name, m->uid, m->gid, AT_SYMLINK_NOFOLLOW))
            errno = 0; /* without permission to change the owner, the file stays ours */
        error = node_lookup(f, folder, name, out);
    }
    if (!error && m->kind != MAKE_LINK) space_set_reserved(f, (*out)->number, 0); /* inode numbers are reused */
    struct name_change c = {NAME_CREATE, .folder = folder, .child = *out, .name = (char *)(uintptr_t)name};
    if (!error) record_name_change(f, c);
    pthread_mutex_unlock(&f->names);
    return error;
}

static bool folder_is_empty(const struct node *folder) {
    DIR *d = opendir(node_path(folder).text);
    int entries = 0;
    for (const struct dirent *e; d && (e = readdir(d));)
        entries += strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0;
    if (d) closedir(d);
    return entries == 0;
}

/* Moves an entry to the trash, and sets *trash to its number there. */
static int move_to_trash(struct filesystem *f, struct node *folder, const char *name, struct node *n, uint64_t *trash) {
    *trash = ++f->trash_next;
    if (n->folder && !folder_is_empty(n)) return ENOTEMPTY;
    if (renameat(folder->fd, name, f->trash, trash_path(*trash).text)) return errno;
    adjust_trashed_count(f, n, 1);
    return 0;
}

int names_remove(struct filesystem *f, struct node *folder, const char *name, bool is_folder) {
    struct name_change c = {.kind = NAME_REMOVE, .folder = folder, .name = (char *)(uintptr_t)name};
    pthread_mutex_lock(&f->names);
    int error = node_lookup(f, folder, name, &c.child);
    if (!error) {
        error = is_folder != c.child->folder ? (is_folder ? ENOTDIR : EISDIR)
                                             : move_to_trash(f, folder, name, c.child, &c.trash);
        if (!error) record_name_change(f, c);
        node_forget(f, c.child, 1);
    }
    pthread_mutex_unlock(&f->names);
    return error;
}

static int rename_locked(struct filesystem *f, struct name_change *c, unsigned flags) {
    bool exchange = flags == RENAME_EXCHANGE;
    if (c->replaced == c->child && c->replaced) return 0; /* POSIX: do nothing if both names are one file */
    if (c->replaced && flags == RENAME_NOREPLACE) return EEXIST;
    if (exchange && !c->replaced) return ENOENT;
    if (c->replaced && !exchange) {
        if (c->replaced->folder != c->child->folder) return c->child->folder ? ENOTDIR : EISDIR;
        int error = move_to_trash(f, c->to_folder, c->to, c->replaced, &c->trash);
        if (error) return error;
    }
    if (renameat2(c->folder->fd, c->name, c->to_folder->fd, c->to, exchange ? RENAME_EXCHANGE : 0)) {
        int error = errno;
        if (c->trash) {
            renameat(f->trash, trash_path(c->trash).text, c->to_folder->fd, c->to);
            adjust_trashed_count(f, c->replaced, -1);
        }
        return error;
    }
    c->kind = exchange ? NAME_EXCHANGE : NAME_RENAME;
    record_name_change(f, *c);
    return 0;
}

int names_rename(struct filesystem *f, struct node *folder, const char *name, struct node *to_folder, const char *to,
                 unsigned flags) {
    struct name_change c = {
        .folder = folder, .to_folder = to_folder, .name = (char *)(uintptr_t)name, .to = (char *)(uintptr_t)to};
    if (flags != 0 && flags != RENAME_NOREPLACE && flags != RENAME_EXCHANGE) return EINVAL;
    pthread_mutex_lock(&f->names);
    int error = node_lookup(f, folder, name, &c.child);
    if (!error) {
        error = node_lookup(f, to_folder, to, &c.replaced);
        if (error == ENOENT) error = 0;
        if (!error) error = rename_locked(f, &c, flags);
        if (c.replaced) node_forget(f, c.replaced, 1);
        node_forget(f, c.child, 1);
    }
    pthread_mutex_unlock(&f->names);
    return error;
}

static bool sync_covers(const struct name_change *c, const struct node *synced) {
    return !synced || c->folder == synced || c->to_folder == synced || c->child == synced || c->replaced == synced;
}

/* Marks the changes that a sync covers, and all older ones. */
static void mark_in_order(struct filesystem *f, const struct node *synced, uint64_t end) {
    bool durable = false;
    for (size_t i = f->name_changes_count; i-- > 0;) {
        struct name_change *c = &f->name_changes[i];
        c->durable = durable = durable || (c->sequence < end && sync_covers(c, synced));
    }
}

static bool is_synced_now(const struct filesystem *f, const struct node *n) {
    return n && n->names_synced_by == f->name_syncs;
}

/* Marks the changes of one folder, and the older ones that could not be undone without them: those of the other folder
 * of a rename, and those that emptied a removed folder. Moving a folder to another one marks all older changes. */
static void mark_folder(struct filesystem *f, struct node *folder, uint64_t end) {
    bool all = false;
    folder->names_synced_by = ++f->name_syncs;
    for (size_t i = f->name_changes_count; i-- > 0;) {
        struct name_change *c = &f->name_changes[i];
        c->durable = c->sequence < end && (all || is_synced_now(f, c->folder) || is_synced_now(f, c->to_folder));
        if (!c->durable) continue;
        c->folder->names_synced_by = f->name_syncs;
        if (c->trash) (c->kind == NAME_RENAME ? c->replaced : c->child)->names_synced_by = f->name_syncs;
        if (!c->to_folder || c->to_folder == c->folder) continue;
        c->to_folder->names_synced_by = f->name_syncs;
        all |= c->child->folder || (c->replaced && c->replaced->folder);
    }
}

static void drop_durable_changes(struct filesystem *f) {
    size_t left = 0;
    for (size_t i = 0; i < f->name_changes_count; i++) {
        if (f->name_changes[i].durable)
            free_name_change(f, &f->name_changes[i]);
        else
            f->name_changes[left++] = f->name_changes[i];
    }
    f->name_changes_count = left;
}

void names_complete_sync(struct filesystem *f, struct node *n, uint64_t end) {
    pthread_mutex_lock(&f->names);
    if (!n || !f->settings.folder_sync)
        mark_in_order(f, n, end);
    else if (n->folder)
        mark_folder(f, n, end);
    drop_durable_changes(f);
    pthread_mutex_unlock(&f->names);
}

void names_discard_log(struct filesystem *f) {
    for (size_t i = 0; i < f->name_changes_count; i++) free_name_change(f, &f->name_changes[i]);
    f->name_changes_count = 0;
}

static int undo_name_change(struct filesystem *f, struct name_change *c) {
    switch (c->kind) {
    case NAME_CREATE: /* a folder goes to the trash, because it may have durable entries */
        if (!c->child->folder) return unlinkat(c->folder->fd, c->name, 0) ? errno : 0;
        return renameat(c->folder->fd, c->name, f->trash, trash_path(++f->trash_next).text) ? errno : 0;
    case NAME_REMOVE: return renameat(f->trash, trash_path(c->trash).text, c->folder->fd, c->name) ? errno : 0;
    case NAME_EXCHANGE: return renameat2(c->folder->fd, c->name, c->to_folder->fd, c->to, RENAME_EXCHANGE) ? errno : 0;
    case NAME_RENAME:
        if (renameat(c->to_folder->fd, c->to, c->folder->fd, c->name)) return errno;
        return c->trash && renameat(f->trash, trash_path(c->trash).text, c->to_folder->fd, c->to) ? errno : 0;
    }
    return 0;
}

int names_power_loss(struct filesystem *f, struct disk_crash fate) {
    int error = 0;
    size_t kept = 0;
    while (kept < f->name_changes_count && prng_below(&f->prng, PPM) < fate.keep_ppm) kept++;
    for (size_t i = f->name_changes_count; i-- > kept && !error;) {
        struct name_change *c = &f->name_changes[i];
        error = undo_name_change(f, c);
        if (error || !c->trash) continue;
        adjust_trashed_count(f, c->kind == NAME_RENAME ? c->replaced : c->child, -1);
        c->trash = 0; /* the undo moved the file out of the trash */
    }
    names_discard_log(f);
    return error;
}
