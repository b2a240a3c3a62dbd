/* Keeps the faults of the file system, and finds those that hit a file.
 *
 * A fault that names files is matched in each call, against the name that the file has then. So it follows renames, and
 * needs no state for each file. Without such a fault, no call looks at a name. */
#include <fnmatch.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

void filesystem_add_view(struct filesystem *f, const char *source, const char *target) {
    assert(*source != '/' && *target == '/');
    pthread_mutex_lock(&f->state);
    bool is_known = false;
    for (size_t i = 0; i < f->views_count; i++)
        is_known |= strcmp(f->views[i].source, source) == 0 && strcmp(f->views[i].target, target + 1) == 0;
    if (!is_known) {
        ARRAY_ROOM(f->views, f->views_count, f->views_capacity);
        f->views[f->views_count++] = (struct file_view){xstrdup(source), xstrdup(target + 1)};
    }
    pthread_mutex_unlock(&f->state);
}

/* Linux reuses the number of a namespace that is gone, so the latest name for a number counts. */
void filesystem_add_container(struct filesystem *f, const char *name, ino_t uts_namespace) {
    pthread_mutex_lock(&f->state);
    size_t i = 0;
    while (i < f->containers_count && f->containers[i].uts_namespace != uts_namespace) i++;
    if (i < f->containers_count) {
        free(f->containers[i].name);
    } else {
        ARRAY_ROOM(f->containers, f->containers_count, f->containers_capacity);
        f->containers_count++;
    }
    f->containers[i] = (struct known_container){xstrdup(name), uts_namespace};
    pthread_mutex_unlock(&f->state);
}

/* Returns the name of a thread's container, or NULL if that is not known. */
static const char *container_of_thread(const struct filesystem *f, pid_t thread) {
    char path[40];
    struct stat st;
    snprintf(path, sizeof path, "/proc/%d/ns/uts", (int)thread);
    if (thread == ANY_CALLER || stat(path, &st)) return nullptr;
    for (size_t i = 0; i < f->containers_count; i++)
        if (f->containers[i].uts_namespace == st.st_ino) return f->containers[i].name;
    return nullptr;
}

/* Returns whether the pattern begins with /NAME:/, and the thread is in another container than NAME. */
static bool names_other_container(const struct filesystem *f, const char *pattern, pid_t thread) {
    size_t colon = *pattern == '/' ? strcspn(pattern + 1, "/") : 0;
    const char *own = colon && pattern[colon] == ':' ? container_of_thread(f, thread) : nullptr;
    if (!own) return false;
    char named[FAULT_FILE_MAX];
    snprintf(named, sizeof named, "%.*s", (int)colon - 1, pattern + 1);
    return fnmatch(named, own, 0) != 0;
}

bool path_matches(const struct filesystem *f, const char *pattern, const char *path) {
    bool is_mounted = false;
    for (size_t i = 0; *pattern == '/' && i < f->views_count; i++) {
        const struct file_view *v = &f->views[i];
        size_t size = strlen(v->source);
        if (strncmp(path, v->source, size) != 0 || (path[size] && path[size] != '/')) continue;
        is_mounted = true;
        char *seen = xformat("%s%s", v->target, path + size);
        bool matches = disk_file_matches(pattern, seen);
        free(seen);
        if (matches) return true;
    }
    return !is_mounted && disk_file_matches(pattern, path);
}

/* Returns the path of a file below the backing folder, or NULL if no rule can hit it. `text` gets the characters. */
static const char *path_for_rules(const struct filesystem *f, const struct node *n, char text[PATH_MAX]) {
    if (!f->has_active_rules || !n || n->folder) return nullptr;
    ssize_t root_size = readlink(node_path(f->root).text, text, PATH_MAX - 1);
    ssize_t size = readlink(node_path(n).text, text, PATH_MAX - 1);
    if (root_size < 0 || size <= root_size) return nullptr;
    text[size] = 0;
    return text + root_size + 1;
}

static bool rule_hits(const struct filesystem *f, const struct file_rule *r, const char *path, pid_t caller) {
    return r->is_active && path_matches(f, r->pattern, path) && !names_other_container(f, r->pattern, caller);
}

struct disk_condition file_condition_locked(const struct filesystem *f, const struct node *n, pid_t caller) {
    char text[PATH_MAX];
    const char *path = path_for_rules(f, n, text);
    struct disk_condition c = f->condition;
    for (size_t i = 0; path && i < f->rules_count; i++)
        if (rule_hits(f, &f->rules[i], path, caller)) c = disk_condition_add(c, f->rules[i].condition);

    if (f->defers_hangs && larger_of(read_delay_of(&c), write_delay_of(&c)) >= DISK_HANG_NS) {
        c.read_delay_ns = c.write_delay_ns = 0;
        c.io_delay_ns = 1; /* any delay keeps reads from filling the cache again */
    }
    return c;
}

struct disk_condition file_condition(struct filesystem *f, const struct node *n, pid_t caller) {
    pthread_mutex_lock(&f->state);
    struct disk_condition c = file_condition_locked(f, n, caller);
    pthread_mutex_unlock(&f->state);
    return c;
}

struct disk_condition filesystem_condition_now(struct filesystem *f) {
    return file_condition(f, nullptr, ANY_CALLER);
}

void file_count(struct filesystem *f, const struct node *n, pid_t caller, struct fault_evidence more) {
    if (!f->has_active_rules) return;
    char text[PATH_MAX];
    pthread_mutex_lock(&f->state);
    const char *path = path_for_rules(f, n, text);
    for (size_t i = 0; path && i < f->rules_count; i++) {
        struct file_rule *r = &f->rules[i];
        if (!rule_hits(f, r, path, caller)) continue;
        r->evidence.affected += more.affected;
        r->evidence.offered += more.offered;
    }
    pthread_mutex_unlock(&f->state);
}

static struct file_rule *rule_of(struct filesystem *f, const char *pattern) {
    for (size_t i = 0; i < f->rules_count; i++)
        if (strcmp(f->rules[i].pattern, pattern) == 0) return &f->rules[i];
    ARRAY_ROOM(f->rules, f->rules_count, f->rules_capacity);
    f->rules[f->rules_count] = (struct file_rule){xstrdup(pattern)};
    return &f->rules[f->rules_count++];
}

struct fault_evidence filesystem_file_evidence(struct filesystem *f, const char *pattern) {
    pthread_mutex_lock(&f->state);
    struct fault_evidence evidence = rule_of(f, pattern)->evidence;
    pthread_mutex_unlock(&f->state);
    return evidence;
}

/* Returns what a file would get that all rules match. Needs the lock `state`. */
static struct disk_condition worst_condition_locked(const struct filesystem *f) {
    return disk_condition_add(f->condition, f->of_some_files);
}

static struct disk_condition worst_condition(struct filesystem *f) {
    pthread_mutex_lock(&f->state);
    struct disk_condition c = worst_condition_locked(f);
    pthread_mutex_unlock(&f->state);
    return c;
}

bool filesystem_has_read_faults(struct filesystem *f) {
    struct disk_condition c = worst_condition(f);
    return reads_are_faulty(&c);
}

bool delays_some_writes(struct filesystem *f) {
    struct disk_condition c = worst_condition(f);
    return write_delay_of(&c) > 0;
}

static void drop_cache(struct filesystem *f, struct node *n, void *only_if_read) {
    if (!n->folder && (atomic_exchange(&n->was_read, false) || !*(bool *)only_if_read)) node_drop_cache(f, n);
}

void filesystem_expire_reads(struct filesystem *f) {
    nodes_visit(f, drop_cache, &(bool){true});
}

static bool locks_pages(const struct disk_condition *c) {
    return larger_of(read_delay_of(c), write_delay_of(c)) >= DISK_HANG_NS;
}

/* Releases the lock `state`, under which the faults have just changed from `before`.
 *
 * A request that hangs keeps its page locked, and dropping the cache waits for that lock. Only the caller can end the
 * hang, so that would be a deadlock. The cache is therefore dropped before a hang begins and after it has ended. */
static void finish_change(struct filesystem *f, struct disk_condition before) {
    struct disk_condition after = worst_condition_locked(f);
    bool still_hangs = locks_pages(&before) && locks_pages(&after);
    bool drops = f->defers_hangs = !still_hangs && (reads_are_faulty(&before) || reads_are_faulty(&after));
    pthread_mutex_unlock(&f->state);
    if (!drops) return;

    nodes_visit(f, drop_cache, &(bool){false});
    pthread_mutex_lock(&f->state);
    f->defers_hangs = false;
    pthread_mutex_unlock(&f->state);
}

void filesystem_condition(struct filesystem *f, const struct disk_condition *c) {
    pthread_mutex_lock(&f->state);
    struct disk_condition before = worst_condition_locked(f);
    f->condition = *c;
    finish_change(f, before);
}

void filesystem_set_file_faults(struct filesystem *f, const struct file_fault *faults, size_t count) {
    if (!count && !f->has_active_rules) return;
    pthread_mutex_lock(&f->state);
    struct disk_condition before = worst_condition_locked(f);
    f->has_active_rules = count > 0;
    f->of_some_files = (struct disk_condition){};
    for (size_t i = 0; i < f->rules_count; i++) f->rules[i].is_active = false;
    for (size_t i = 0; i < count; i++) {
        struct file_rule *r = rule_of(f, faults[i].pattern);
        r->condition = r->is_active ? disk_condition_add(r->condition, faults[i].condition) : faults[i].condition;
        r->is_active = true;
        f->of_some_files = disk_condition_add(f->of_some_files, faults[i].condition);
    }
    finish_change(f, before);
}

void conditions_free(struct filesystem *f) {
    for (size_t i = 0; i < f->rules_count; i++) free(f->rules[i].pattern);
    for (size_t i = 0; i < f->views_count; i++) {
        free(f->views[i].source);
        free(f->views[i].target);
    }
    for (size_t i = 0; i < f->containers_count; i++) free(f->containers[i].name);
    free(f->containers);
    free(f->rules);
    free(f->views);
}
