/* Creates and frees the file system, and keeps its condition, its counters and the count of used space. */
#include "nemesis/filesystem/filesystem.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

bool filesystem_fault_occurs(struct filesystem *f, uint32_t ppm, uint64_t *counter) {
    if (ppm == 0) return false;
    pthread_mutex_lock(&f->state);
    bool occurs = prng_chance(&f->prng, ppm);
    if (occurs && counter) ++*counter;
    pthread_mutex_unlock(&f->state);
    return occurs;
}

struct disk_condition filesystem_condition_now(struct filesystem *f) {
    pthread_mutex_lock(&f->state);
    struct disk_condition c = f->condition;
    pthread_mutex_unlock(&f->state);
    return c;
}

void filesystem_count(struct filesystem *f, uint64_t *counter, uint64_t by) {
    pthread_mutex_lock(&f->state);
    *counter += by;
    pthread_mutex_unlock(&f->state);
}

int filesystem_record_error(struct filesystem *f, int error) {
    int none = 0;
    if (error == ENOSPC || error == EDQUOT || error == EROFS || error == EIO)
        atomic_compare_exchange_strong(&f->host_error, &none, error);
    return error;
}

int filesystem_host_error(struct filesystem *f) {
    return f->host_error;
}

int filesystem_reserve(struct filesystem *f, uint64_t more) {
    if (more == 0) return 0;
    pthread_mutex_lock(&f->state);
    uint64_t capacity = f->condition.capacity_bytes;
    int error = capacity && f->used_bytes + more > capacity ? ENOSPC : 0;
    if (!error) f->used_bytes += more;
    pthread_mutex_unlock(&f->state);
    return error;
}

void filesystem_unreserve(struct filesystem *f, uint64_t less) {
    pthread_mutex_lock(&f->state);
    f->used_bytes -= less < f->used_bytes ? less : f->used_bytes;
    pthread_mutex_unlock(&f->state);
}

static void drop_cache(struct filesystem *f, struct node *n, void *only_if_read) {
    if (!n->folder && (atomic_exchange(&n->was_read, false) || !*(bool *)only_if_read)) node_drop_cache(f, n);
}

void filesystem_expire_reads(struct filesystem *f) {
    nodes_visit(f, drop_cache, &(bool){true});
}

void filesystem_condition(struct filesystem *f, const struct disk_condition *c) {
    pthread_mutex_lock(&f->state);
    bool drop = reads_are_faulty(c) || reads_are_faulty(&f->condition);
    f->condition = *c;
    pthread_mutex_unlock(&f->state);
    if (drop) nodes_visit(f, drop_cache, &(bool){false});
}

void filesystem_configure(struct filesystem *f, struct filesystem_settings s) {
    assert(s.sync_min_ns <= s.sync_max_ns && !(s.simulated && s.sync_max_ns));
    pthread_mutex_lock(&f->state);
    f->settings = s;
    pthread_mutex_unlock(&f->state);
}

void filesystem_counters(struct filesystem *f, struct disk_counters *out) {
    pthread_mutex_lock(&f->state);
    *out = f->counters;
    pthread_mutex_unlock(&f->state);
}

static void count_unsynced(struct filesystem *f, struct node *n, void *count) {
    pthread_mutex_lock(&n->lock);
    for (size_t i = 0; i < n->changes_count; i++) *(uint64_t *)count += n->changes[i].settled == SETTLED_NOT;
    pthread_mutex_unlock(&n->lock);
}

uint64_t filesystem_unsynced(struct filesystem *f) {
    pthread_mutex_lock(&f->names);
    uint64_t count = f->name_changes_count;
    pthread_mutex_unlock(&f->names);
    mapped_store_all(f);
    nodes_visit(f, count_unsynced, &count);
    return count;
}

bool filesystem_used(struct filesystem *f) {
    struct disk_counters d;
    filesystem_counters(f, &d);
    return d.writes > 0 || filesystem_unsynced(f) > 0;
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *at) {
    return at->level == 0 ? 0 : remove(path);
}

void trash_empty(struct filesystem *f) {
    char *path = xformat("%s/%s", f->backing, TRASH_NAME);
    nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    free(path);
}

/* Creates and opens the trash folder. Deletes any files that a killed harrow process left in it. */
static int open_trash(struct filesystem *f) {
    char *path = xformat("%s/%s", f->backing, TRASH_NAME);
    int error = mkdir(path, 0700) && errno != EEXIST ? errno : 0;
    if (!error) trash_empty(f);
    if (!error) f->trash = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (!error && f->trash < 0) error = errno;
    free(path);
    return error;
}

static void remove_trash(struct filesystem *f) {
    if (f->trash < 0) return;
    char *path = xformat("%s/%s", f->backing, TRASH_NAME);
    close(f->trash);
    rmdir(path);
    free(path);
}

static _Thread_local uint64_t measured_bytes;
static int add_file_size(const char *path, const struct stat *st, int kind, struct FTW *at) {
    if (S_ISREG(st->st_mode)) measured_bytes += (uint64_t)st->st_size / st->st_nlink;
    return 0;
}
uint64_t total_file_bytes(const struct filesystem *f) {
    measured_bytes = 0;
    nftw(f->backing, add_file_size, 16, FTW_PHYS | FTW_MOUNT);
    return measured_bytes;
}

/* Raises the limit to its maximum, because we hold a descriptor for each file that the kernel has looked up. */
static void raise_descriptor_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur == limit.rlim_max) return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

static void free_filesystem_state(struct filesystem *f) {
    names_discard_log(f);
    nodes_free(f);
    remove_trash(f);
    losses_clear(f);
    free(f->losses);
    free(f->name_changes);
    free(f->mountpoint);
    free(f->backing);
    pthread_cond_destroy(&f->woken);
    pthread_mutex_destroy(&f->state);
    pthread_mutex_destroy(&f->table);
    pthread_mutex_destroy(&f->names);
    free(f);
}

struct filesystem *filesystem_mount(const char *mountpoint, const char *backing, uint64_t seed, struct error *e) {
    struct filesystem *f = xcalloc(1, sizeof *f);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&f->woken, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&f->state, NULL);
    pthread_mutex_init(&f->table, NULL);
    pthread_mutex_init(&f->names, NULL);
    prng_seed(&f->prng, seed, 0);
    f->trash = -1;
    f->mountpoint = realpath(mountpoint, NULL);
    f->backing = realpath(backing, NULL);
    struct statfs st;
    int error = f->mountpoint && f->backing ? 0 : errno;
    raise_descriptor_limit();
    if (!error && statfs(f->backing, &st)) error = errno;
    if (!error) error = open_trash(f);
    if (!error) error = node_open_root(f);
    if (error) {
        error_set(e, "%s over %s: %s; both must be folders, the second one writable", mountpoint, backing,
                  strerror(error));
        free_filesystem_state(f);
        return NULL;
    }
    f->volatile_backing = st.f_type == TMPFS_MAGIC;
    if (session_open(f, e) == 0) return f;
    free_filesystem_state(f);
    return NULL;
}

void filesystem_free(struct filesystem *f) {
    if (!f) return;
    session_close(f);
    free_filesystem_state(f);
}
