/* The cache of prepared disks. An entry is a folder, named after the hash of what `prepare` returned. It holds:
 *   disk/        the image
 *   program.txt  each file that the commands executed or read, with its hash (harness/worlds/hosts/programs.h)
 *   findings     what the simulation could not do for them, as one line of JSON each
 *   stamp        harrow's build and the image's checksum; written last
 * Nothing is synced: an entry that a crash or an interrupt has left incomplete does not match its stamp.
 * The file ENTRY.lock is locked while a run uses the entry. Its modification time is that of the last use. */
#include "harness/worlds/cluster/prepare.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/version.h"

#define STAMP_BYTES_MAX 256
#define CACHE_BYTES_DEFAULT (UINT64_C(2) << 30) /* a node of an SQL database takes about 100 MB */
#define LIMIT_VARIABLE "HARROW_CACHE_LIMIT"
#define KEY_DIGITS 16

static int cache_error(const struct image *i, struct error *e) {
    return error_set(e, "cannot use the cache of prepared disks at %s: %s; XDG_CACHE_HOME can name another folder",
                     i->entry, strerror(errno));
}

static FILE *open_part(const struct image *i, const char *name, const char *mode) {
    char *path = xformat("%s/%s", i->entry, name);
    FILE *file = fopen(path, mode);
    free(path);
    return file;
}

static int read_limit(uint64_t *bytes, struct error *e) {
    const char *given = getenv(LIMIT_VARIABLE);
    *bytes = CACHE_BYTES_DEFAULT;
    if (!given || parse_size(given, bytes) == 0) return 0;
    return error_set(e, LIMIT_VARIABLE " must be a size such as 20G, not \"%s\"", given);
}

/* Returns the locked descriptor, or -1. Whoever removes an entry also removes its lock file, so a lock on a file that
 * has no name any more counts for nothing. */
static int lock_file(const char *path, int flags, int how) {
    for (;;) {
        struct stat st;
        int fd = open(path, O_RDWR | O_CLOEXEC | flags, 0644);
        if (fd < 0) return -1;
        bool failed = flock(fd, how) || fstat(fd, &st);
        if (!failed && st.st_nlink) return fd;
        close(fd);
        if (failed) return -1;
    }
}

static void unlock_file(int fd) {
    flock(fd, LOCK_UN); /* a child that was forked meanwhile may share the descriptor */
    close(fd);
}

int image_open(struct image *i, uint64_t key, struct error *e) {
    const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    bool given = cache && *cache == '/';
    if (!given && !(home && *home == '/'))
        return error_set(e, "there is no folder for the cache of prepared disks; set HOME or XDG_CACHE_HOME");
    if (read_limit(&(uint64_t){0}, e)) return -1;
    i->key = key;
    i->entry = xformat("%s%s/harrow/disks/%016lx", given ? cache : home, given ? "" : "/.cache", key);
    char *path = xformat("%s.lock", i->entry);
    i->lock = folder_make_parents(path) ? -1 : lock_file(path, O_CREAT, LOCK_EX);
    free(path);
    return i->lock < 0 || futimens(i->lock, NULL) ? cache_error(i, e) : 0;
}

static int copy_disk(const struct image *i, const char *to, uint64_t *checksum) {
    char *from = xformat("%s/disk", i->entry);
    int failed = folder_copy(from, to, checksum);
    free(from);
    return failed;
}

static void format_stamp(const struct image *i, uint64_t source, char out[STAMP_BYTES_MAX]) {
    snprintf(out, STAMP_BYTES_MAX, "%016lx from %016lx by %s\n", i->checksum, source, harrow_build);
}

bool image_is_current(struct image *i, uint64_t source) {
    char found[STAMP_BYTES_MAX] = "", expected[STAMP_BYTES_MAX], changed[PATH_MAX];
    FILE *in = open_part(i, "stamp", "re");
    bool stamped = in && fgets(found, sizeof found, in);
    if (in) fclose(in);
    if (!stamped || copy_disk(i, NULL, &i->checksum)) return false;
    format_stamp(i, source, expected);
    return strcmp(found, expected) == 0 && !programs_changed(i->entry, changed);
}

int image_clear(struct image *i, struct error *e) {
    i->is_new = true;
    return (folder_remove(i->entry) && errno != ENOENT) || mkdir(i->entry, 0700) ? cache_error(i, e) : 0;
}

int image_save(struct image *i, const char *disk, const struct history *h, struct error *e) {
    char *to = xformat("%s/disk", i->entry);
    FILE *out = mkdir(to, 0755) || folder_copy(disk, to, &i->checksum) ? NULL : open_part(i, "findings", "we");
    free(to);
    for (uint32_t n = 0; out && n < h->samples_count; n++)
        if (h->samples[n].kind == SAMPLE_FINDING) fprintf(out, "%s\n", history_text(h, h->samples[n].text));
    return !out || fclose(out) ? cache_error(i, e) : 0;
}

int image_stamp(const struct image *i, uint64_t source, struct error *e) {
    char stamp[STAMP_BYTES_MAX];
    format_stamp(i, source, stamp);
    FILE *out = open_part(i, "stamp", "we");
    if (out) fputs(stamp, out);
    return !out || fclose(out) ? cache_error(i, e) : 0;
}

int image_copy(const struct image *i, const char *disk, struct error *e) {
    uint64_t checksum;
    if (copy_disk(i, disk, &checksum))
        return error_set(e, "cannot copy the prepared disk %s to %s: %s", i->entry, disk, strerror(errno));
    return checksum == i->checksum ? 0 : error_set(e, "the prepared disk %s changed while it was copied", i->entry);
}

static void report_findings(const struct image *i, const struct world *w, uint8_t node) {
    char *line = NULL;
    size_t size = 0;
    FILE *in = open_part(i, "findings", "re");
    while (in && getline(&line, &size, in) > 0)
        world_sample(w, (struct sample){.kind = SAMPLE_FINDING, .node = node}, line);
    if (in) fclose(in);
    free(line);
}

int images_install(const struct image images[RUN_NODES_MAX], const struct host *h, struct error *e) {
    for (uint8_t node = 0; node < h->layout.size; node++) {
        if (!images[node].entry) continue;
        if (image_copy(&images[node], disk_of(h, node), e)) return -1;
        report_findings(&images[node], h->user.world, node);
    }
    return 0;
}

struct cache_entry {
    uint64_t used_ns, bytes;
    char *path;
};

/* Returns false if a run uses the entry. */
static bool remove_entry(const char *entry) {
    char *path = xformat("%s.lock", entry);
    int lock = lock_file(path, 0, LOCK_EX | LOCK_NB);
    bool removed = lock >= 0 && (folder_remove(entry) == 0 || errno == ENOENT) && unlink(path) == 0;
    if (lock >= 0) unlock_file(lock);
    free(path);
    return removed;
}

/* Removes the entries that were used least recently, until the cache with this image is within its limit. */
static void trim_cache(const struct image *image) {
    struct cache_entry *all = NULL;
    size_t count = 0, capacity = 0;
    uint64_t limit, total = 0;
    char *folder = xformat("%.*s", (int)strlen(image->entry) - KEY_DIGITS, image->entry);
    DIR *listing = read_limit(&limit, &(struct error){""}) ? NULL : opendir(folder);
    for (const struct dirent *file; listing && (file = readdir(listing));) {
        struct stat st;
        if (strspn(file->d_name, "0123456789abcdef") != KEY_DIGITS || strcmp(file->d_name + KEY_DIGITS, ".lock") != 0 ||
            fstatat(dirfd(listing), file->d_name, &st, 0))
            continue;
        char *path = xformat("%s%.*s", folder, KEY_DIGITS, file->d_name);
        uint64_t used_ns = (uint64_t)st.st_mtim.tv_sec * NS_PER_S + (uint64_t)st.st_mtim.tv_nsec;
        ARRAY_ROOM(all, count, capacity);
        all[count] = (struct cache_entry){used_ns, folder_bytes(path), path};
        total += all[count++].bytes;
    }
    if (count) qsort(all, count, sizeof *all, order_u64);
    for (size_t i = 0; i < count; i++) {
        if (total > limit && remove_entry(all[i].path)) total -= all[i].bytes;
        free(all[i].path);
    }
    if (listing) closedir(listing);
    free(all);
    free(folder);
}

void images_close(struct image images[RUN_NODES_MAX]) {
    const struct image *made = images;
    while (made < images + RUN_NODES_MAX && !made->is_new) made++;
    if (made < images + RUN_NODES_MAX) trim_cache(made); /* first, so that the locks protect this run's images */
    for (struct image *i = images; i < images + RUN_NODES_MAX; i++) {
        if (i->entry && i->lock >= 0) unlock_file(i->lock);
        free(i->entry);
    }
}
