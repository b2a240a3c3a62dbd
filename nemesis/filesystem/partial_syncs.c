/*
 * Syncs that save only some changes of names: those of btrfs, and those of a folder under `folder_sync`. They mark
 * what they save, together with the older changes that this depends on. All functions need the lock `names`.
 *
 * btrfs does not commit for a sync. It adds the file or folder to a log, and replays that after a power loss. The names
 * of functions in the comments are those in Linux's fs/btrfs/tree-log.c.
 */
#include "nemesis/filesystem/internal.h"

#define EACH_CHANGE_BEFORE(c, f, end)                                                                                  \
    for (struct name_change *c = (f)->name_changes;                                                                    \
         c && c < (f)->name_changes + (f)->name_changes_count && c->sequence < (end); c++)

static bool is_in_folder(const struct name_change *c, const struct node *folder) {
    return c->folder == folder || c->to_folder == folder;
}

static bool moves(const struct name_change *c, const struct node *n) { /* it gives the node a name, or takes one */
    return c->child == n || (c->kind == NAME_EXCHANGE && c->replaced == n);
}

static void note_logged(struct filesystem *f, const struct node *n, uint64_t end) {
    uint64_t *logged = map64_put(&f->logged, n->number, nullptr);
    *logged = larger_of(*logged, end);
}

static uint64_t logged_at(const struct filesystem *f, const struct node *n) {
    const uint64_t *end = map64_get(&f->logged, n->number);
    return end ? *end : 0;
}

bool partial_sync_has_logged(const struct filesystem *f, const struct node *n) {
    return logged_at(f, n) > f->committed;
}

bool partial_sync_has_new_name(const struct filesystem *f, const struct node *n) {
    return !n->folder && n->names_changed_at > f->committed &&
           (partial_sync_has_logged(f, n) || n->name_logged_at >= n->names_changed_at);
}

/* btrfs logs a rename at once if it has logged the file or its folder (btrfs_log_new_name). With an old file, it then
 * logs that folder, too. */
void partial_sync_note_rename(struct filesystem *f, struct name_change *c) {
    bool has_folder = partial_sync_has_logged(f, c->folder);
    c->is_in_log = has_folder || partial_sync_has_logged(f, c->child);
    c->logs_folder = c->is_in_log && !has_folder && c->child->created_at <= f->committed && !c->child->folder;
    if (c->logs_folder) note_logged(f, c->folder, f->sequence);
    if (c->kind == NAME_EXCHANGE)
        c->is_in_log |= partial_sync_has_logged(f, c->replaced) || partial_sync_has_logged(f, c->to_folder);
    c->unlogs_name = c->trash && partial_sync_has_new_name(f, c->replaced);
    c->needs_commit = !c->is_in_log && c->folder != c->to_folder;
}

/* A map says what the durable changes have done to a name. Two impossible names stand for all names of a file, and for
 * all names in a folder. */
static const char OWN_NAMES[] = "", ALL_NAMES[] = "/";
enum name_state { UNTOUCHED, TAKEN, FREED };

static uint64_t key_of(const struct node *n, const char *name) {
    return hash_bytes(bytes_str(name), n->id);
}

static bool is_taken(const struct map64 *saved, const struct node *n, const char *name) {
    const uint64_t *state = n ? map64_get(saved, key_of(n, name)) : nullptr;
    return state && *state == TAKEN;
}

/* The changes are visited from the newest to the oldest, so the first state of a name stays. */
static void note_name(struct map64 *saved, const struct node *n, const char *name, enum name_state new_state) {
    uint64_t *state = n ? map64_put(saved, key_of(n, name), nullptr) : nullptr;
    if (state && *state == UNTOUCHED) *state = new_state;
}

/* Returns whether the change takes a name from a file that has had it since it was last durable. */
static bool takes_durable_name(const struct filesystem *f, const struct name_change *c) {
    EACH_CHANGE_BEFORE(older, f, c->sequence)
        if (older->child == c->child && older->kind != NAME_REMOVE && name_change_folder(older) == c->folder &&
            strcmp(name_change_name(older), c->name) == 0)
            return false;
    return c->kind != NAME_CREATE;
}

static bool was_exchanged(const struct filesystem *f, const struct node *n) {
    EACH_CHANGE_BEFORE(c, f, UINT64_MAX)
        if (c->kind == NAME_EXCHANGE && moves(c, n)) return true;
    return false;
}

/* Returns whether a newer durable change has taken a name that the undo of this one needs. After "rename a b; create
 * a", the new a must not destroy the old one. A name that a file had only for a while does not count, unless the file
 * is needed to undo an exchange. */
static bool is_in_conflict(const struct filesystem *f, const struct map64 *saved, const struct name_change *c) {
    return is_taken(saved, c->folder, c->name) && (takes_durable_name(f, c) || was_exchanged(f, c->child));
}

/* If one file of an exchange has moved on, the log has no reason to have the other. */
static enum name_leftover leftover_of_exchange(const struct filesystem *f, const struct map64 *saved,
                                               const struct name_change *c) {
    if (c->is_in_log || partial_sync_has_logged(f, c->folder) || partial_sync_has_logged(f, c->to_folder))
        return LEFTOVER_NONE;
    bool has_source = is_taken(saved, c->child, OWN_NAMES), has_replaced = is_taken(saved, c->replaced, OWN_NAMES);
    if (has_source == has_replaced || partial_sync_has_logged(f, has_source ? c->replaced : c->child))
        return LEFTOVER_NONE;
    const uint64_t *state = map64_get(saved, has_source ? key_of(c->to_folder, c->to) : key_of(c->folder, c->name));
    return !state || *state != FREED ? LEFTOVER_NONE : has_source ? LEFTOVER_REPLACED : LEFTOVER_SOURCE;
}

/* The log removes a name only if it has that folder or that file. So a file that was moved can keep its old name as
 * well, and a file that was replaced can come back if its name is free again. */
static enum name_leftover leftover_of(const struct filesystem *f, const struct map64 *saved,
                                      const struct name_change *c) {
    if (model_of(f)->sync != SYNC_LOGS_OWN || !c->to_folder || c->child->folder) return LEFTOVER_NONE;
    if (c->kind == NAME_EXCHANGE) return c->replaced->folder ? LEFTOVER_NONE : leftover_of_exchange(f, saved, c);
    if (partial_sync_has_logged(f, c->to_folder) && !partial_sync_has_logged(f, c->folder) &&
        !partial_sync_has_logged(f, c->child))
        return LEFTOVER_SOURCE;
    return c->trash && logged_at(f, c->to_folder) <= c->sequence ? LEFTOVER_REPLACED : LEFTOVER_NONE;
}

/* btrfs also logs the new folders that lead to a name, unless a newer change replaced that (log_all_new_ancestors). */
static void add_new_parent(const struct filesystem *f, struct map64 *saved, const struct node *parent,
                           const char *name) {
    if (model_of(f)->sync == SYNC_LOGS_OWN && parent->is_new && !map64_get(saved, key_of(parent, name)))
        note_name(saved, parent, OWN_NAMES, TAKEN);
}

/* Adds what a durable change depends on: the older names of its files, and whatever emptied a removed folder. The
 * sync of one file of an exchange does not save the folders of the other. */
static void add_dependencies(const struct filesystem *f, struct map64 *saved, const struct name_change *c) {
    bool is_exchange = c->kind == NAME_EXCHANGE, has_both = !is_exchange || c->is_in_log;
    if (c->kind != NAME_REMOVE && (has_both || !partial_sync_has_logged(f, c->replaced)))
        add_new_parent(f, saved, name_change_folder(c), name_change_name(c));
    if (is_exchange && (has_both || !partial_sync_has_logged(f, c->child)))
        add_new_parent(f, saved, c->folder, c->name);
    note_name(saved, c->to_folder, c->to, TAKEN);
    if (c->leftover != LEFTOVER_SOURCE) {
        note_name(saved, c->folder, c->name, c->kind == NAME_CREATE || c->kind == NAME_EXCHANGE ? TAKEN : FREED);
        note_name(saved, c->child, OWN_NAMES, TAKEN);
    }
    if (c->leftover != LEFTOVER_REPLACED) note_name(saved, c->replaced, OWN_NAMES, TAKEN);
    if (c->trash) note_name(saved, name_change_removes(c), ALL_NAMES, TAKEN);
}

/* Marks the older changes that the marked ones depend on, so that all others can still be undone. If a folder moves to
 * another one, these are all, since undoing an older move could make a cycle. Stops at a conflict, and returns it. */
static const struct name_change *mark_until_conflict(struct filesystem *f) {
    struct map64 saved = {};
    const struct name_change *conflict = nullptr;
    bool all = false;
    for (size_t i = f->name_changes_count; !conflict && i-- > 0;) {
        struct name_change *c = &f->name_changes[i];
        bool is_needed_whole =
            all || is_taken(&saved, c->folder, ALL_NAMES) || is_taken(&saved, c->to_folder, ALL_NAMES);
        c->durable |= is_needed_whole || is_taken(&saved, c->child, OWN_NAMES) ||
                      (c->kind == NAME_EXCHANGE && is_taken(&saved, c->replaced, OWN_NAMES));
        if (!c->durable) {
            if (is_in_conflict(f, &saved, c)) conflict = c;
            continue;
        }
        c->leftover = is_needed_whole ? LEFTOVER_NONE : leftover_of(f, &saved, c);
        add_dependencies(f, &saved, c);
        bool moves_folder = c->child->folder || (c->replaced && c->replaced->folder);
        all |= c->to_folder && c->to_folder != c->folder && moves_folder;
    }
    map64_free(&saved);
    return conflict;
}

/* A file that is in conflict is saved with its present names (log_conflicting_inodes). */
static void mark_dependencies(struct filesystem *f, uint64_t end) {
    for (const struct name_change *conflict; (conflict = mark_until_conflict(f));)
        EACH_CHANGE_BEFORE(c, f, end) c->durable |= c->child == conflict->child;
}

void partial_sync_folder(struct filesystem *f, const struct node *folder, uint64_t end) {
    EACH_CHANGE_BEFORE(c, f, end) c->durable = is_in_folder(c, folder);
    mark_dependencies(f, end);
    names_drop_durable(f);
}

/* Logs the names in a folder, and in the folders that have come into it (log_new_dir_dentries). Returns false if the
 * log cannot have the folder, because something has moved out of it (btrfs_record_unlink_dir). */
static bool log_folder(struct filesystem *f, const struct node *folder, uint64_t end) {
    bool can_log = true;
    note_logged(f, folder, end);
    EACH_CHANGE_BEFORE(c, f, end) {
        c->durable |= moves(c, folder);
        if (!is_in_folder(c, folder)) continue;
        can_log &= !((c->folder == folder || c->kind == NAME_EXCHANGE) && c->needs_commit);
        if (!c->child->folder && !partial_sync_has_logged(f, c->child)) c->child->name_logged_at = end;
        if (c->durable) continue;
        c->durable = true;
        if (c->child->folder && c->kind != NAME_REMOVE) can_log &= log_folder(f, c->child, end);
    }
    return can_log;
}

bool partial_sync_log(struct filesystem *f, const struct node *n, uint64_t end, bool has_new_data) {
    if (!has_new_data && n->names_changed_at <= larger_of(f->committed, logged_at(f, n))) return true;
    note_logged(f, n, end);
    bool can_log = !n->folder || log_folder(f, n, end);
    EACH_CHANGE_BEFORE(c, f, end) {
        if (!moves(c, n) || n->is_new || c->kind == NAME_CREATE) continue;
        bool logs_parent = !c->is_in_log && !(n->folder && c->folder == c->to_folder); /* btrfs_log_all_parents */
        if (logs_parent) can_log &= log_folder(f, c->child == n ? c->folder : c->to_folder, end);
        break;
    }
    EACH_CHANGE_BEFORE(c, f, end)
        if (c->logs_folder) can_log &= log_folder(f, c->folder, c->sequence + 1);
    if (!can_log) return false;

    EACH_CHANGE_BEFORE(c, f, end) {
        if (c->is_in_log) c->child->name_logged_at = larger_of(c->child->name_logged_at, c->sequence);
        c->durable |= moves(c, n) || c->is_in_log;
        if (c->unlogs_name) names_empty_trash_of(f, c); /* even if a rename that replaced it is lost */
    }
    mark_dependencies(f, end);
    EACH_CHANGE_BEFORE(c, f, end)
        if (c->durable && c->leftover != LEFTOVER_SOURCE) note_logged(f, c->child, end);
    names_drop_durable(f);
    return true;
}
