/*
 * The undo log of names. A removed or replaced file is moved to a hidden trash folder, so that it can be restored. It
 * is really removed once the change is durable, which journal.c and partial_syncs.c decide.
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
    for (size_t i = 0; i < 4; i++) {
        node_hold(f, c.nodes[i]);
        if (c.nodes[i]) c.nodes[i]->names_changed_at = c.sequence + 1;
        if (c.nodes[i] && (c.kind != NAME_EXCHANGE || c.nodes[i]->folder)) c.nodes[i]->relinked_at = c.sequence + 1;
    }
    f->name_changes[f->name_changes_count++] = c;
}

void names_empty_trash_of(struct filesystem *f, struct name_change *c) {
    if (!c->trash) return;
    struct node *gone = name_change_removes(c);
    unlinkat(f->trash, trash_path(c->trash).text, gone->folder ? AT_REMOVEDIR : 0);
    adjust_trashed_count(f, gone, -1);
    c->trash = 0;
}

static void free_name_change(struct filesystem *f, struct name_change *c) {
    if (c->kind == NAME_CREATE && c->durable) c->child->is_new = false;
    names_empty_trash_of(f, c);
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
    journal_begin_change(f);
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
    if (!error && m->kind != MAKE_LINK) {
        (*out)->is_new = true;
        (*out)->created_at = f->sequence + 1;
        space_set_reserved(f, (*out)->number, 0); /* inode numbers are reused */
    }
    struct name_change c = {NAME_CREATE, .folder = folder, .child = *out, .name = (char *)(uintptr_t)name};
    c.is_in_log = m->kind == MAKE_LINK && partial_sync_has_logged(f, m->of);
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
    journal_begin_change(f);
    pthread_mutex_lock(&f->names);
    int error = node_lookup(f, folder, name, &c.child);
    if (!error) {
        error = is_folder != c.child->folder ? (is_folder ? ENOTDIR : EISDIR)
                                             : move_to_trash(f, folder, name, c.child, &c.trash);
        c.unlogs_name = !error && partial_sync_has_new_name(f, c.child);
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
    partial_sync_note_rename(f, c);
    if (c->trash && model_of(f)->writes_back_at_rename) data_write_back(f, c->child);
    record_name_change(f, *c);
    return 0;
}

int names_rename(struct filesystem *f, struct node *folder, const char *name, struct node *to_folder, const char *to,
                 unsigned flags) {
    struct name_change c = {
        .folder = folder, .to_folder = to_folder, .name = (char *)(uintptr_t)name, .to = (char *)(uintptr_t)to};
    if (flags != 0 && flags != RENAME_NOREPLACE && flags != RENAME_EXCHANGE) return EINVAL;
    journal_begin_change(f);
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

/* Replaces a durable rename by its part that is not, which is the removal of one name. */
static void keep_leftover(struct filesystem *f, struct name_change *c) {
    bool is_source = c->leftover == LEFTOVER_SOURCE;
    struct name_change removal = {NAME_REMOVE, .needs_commit = is_source && c->needs_commit, .sequence = c->sequence};
    removal.folder = is_source ? c->folder : c->to_folder;
    removal.child = is_source ? c->child : c->replaced;
    removal.name = xstrdup(is_source ? c->name : c->to);
    for (size_t i = 0; i < 4; i++) node_hold(f, removal.nodes[i]);
    if (!is_source) {
        removal.trash = c->trash;
        c->trash = 0;
    } else if (linkat(AT_FDCWD, node_path(c->child).text, f->trash, trash_path(++f->trash_next).text,
                      AT_SYMLINK_FOLLOW) == 0) {
        removal.trash = f->trash_next;
        adjust_trashed_count(f, c->child, 1);
    }
    free_name_change(f, c);
    *c = removal;
}

/* Replaces a durable exchange by its part that is not, which is the rename of one file. */
static void keep_half_of_exchange(struct filesystem *f, struct name_change *c) {
    struct name_change half = {NAME_RENAME, .needs_commit = c->needs_commit, .sequence = c->sequence};
    bool is_source = c->leftover == LEFTOVER_SOURCE;
    half.folder = is_source ? c->folder : c->to_folder;
    half.to_folder = is_source ? c->to_folder : c->folder;
    half.child = is_source ? c->child : c->replaced;
    half.name = is_source ? c->name : c->to;
    half.to = is_source ? c->to : c->name;
    node_drop(f, is_source ? c->replaced : c->child);
    *c = half;
}

void names_drop_durable(struct filesystem *f) {
    size_t left = 0;
    for (size_t i = 0; i < f->name_changes_count; i++) {
        struct name_change *c = &f->name_changes[i];
        if (c->leftover) (c->kind == NAME_EXCHANGE ? keep_half_of_exchange : keep_leftover)(f, c);
        if (c->durable)
            free_name_change(f, c);
        else
            f->name_changes[left++] = *c;
    }
    f->name_changes_count = left;
}

void names_discard_log(struct filesystem *f) {
    for (size_t i = 0; i < f->name_changes_count; i++) free_name_change(f, &f->name_changes[i]);
    f->name_changes_count = 0;
}

static ino_t number_at(const struct node *folder, const char *name) { /* returns 0 if there is no such entry */
    struct stat st;
    return fstatat(folder->fd, name, &st, AT_SYMLINK_NOFOLLOW) ? 0 : st.st_ino;
}

/* Moves a file to an entry, and returns 0 or an errno value. If the entry is taken or there is none, parks the file in
 * the trash. */
static int move_or_park(struct filesystem *f, struct node *n, int from, const char *name, const struct node *folder,
                        const char *to) {
    bool parks = !folder || number_at(folder, to);
    n->parked_at = parks ? ++f->trash_next : 0;
    int failed =
        parks ? renameat(from, name, f->trash, trash_path(n->parked_at).text) : renameat(from, name, folder->fd, to);
    return failed ? errno : 0;
}

/* A newer change may be durable, and have taken a name that a file had for a while (see partial_syncs.c). That file is
 * parked until the undo of an older change gives it a name. A folder whose creation is undone is parked for good, since
 * it may have durable entries. */
static int undo_name_change(struct filesystem *f, const struct name_change *c) {
    if (c->kind == NAME_EXCHANGE)
        return renameat2(c->folder->fd, c->name, c->to_folder->fd, c->to, RENAME_EXCHANGE) ? errno : 0;

    const struct node *folder = name_change_folder(c), *source = c->kind == NAME_RENAME ? c->folder : nullptr;
    const char *name = name_change_name(c);
    int error = 0;
    if (c->kind != NAME_REMOVE && number_at(folder, name) == c->child->number)
        error = move_or_park(f, c->child, folder->fd, name, source, c->name);
    else if (source && c->child->parked_at)
        error = move_or_park(f, c->child, f->trash, trash_path(c->child->parked_at).text, source, c->name);
    if (error || !c->trash) return error;
    return move_or_park(f, name_change_removes(c), f->trash, trash_path(c->trash).text, folder, name);
}

/* A change is not durable because of what became of the last sync that should have saved it. */
static void note_reason(const struct filesystem *f, const struct name_change *c) {
    const struct model *m = model_of(f);
    for (size_t i = 0; i < 4; i++) {
        const struct node *n = c->nodes[i];
        if (!n || c->sequence >= n->last_sync.sync.end) continue;
        bool ignores_name = n->last_sync.sync.data_only && m->fdatasync_ignores_renames && !n->is_new;
        bool would_save = n == c->folder || n == c->to_folder || (has_journal(f) && !ignores_name);
        if (would_save && n->last_sync.reason > c->child->name_reason) c->child->name_reason = n->last_sync.reason;
    }
}

int names_undo_all(struct filesystem *f) {
    int error = 0;
    for (size_t i = f->name_changes_count; i-- > 0 && !error;) {
        note_reason(f, &f->name_changes[i]);
        error = undo_name_change(f, &f->name_changes[i]);
    }
    return error;
}
