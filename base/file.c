/* Reads and writes whole files, and creates, copies, measures and removes whole folders. */
#include "base/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <ftw.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_BYTES 65536
#define OPEN_FOLDERS_MAX 16

int file_read(const char *path, size_t bytes_max, struct buffer *out) {
    FILE *in = fopen(path, "re");
    if (!in) return -1;
    char block[4096];
    for (size_t total = 0, size; total <= bytes_max && (size = fread(block, 1, sizeof block, in)) > 0; total += size)
        buffer_append(out, block, size);
    buffer_append(out, "", 1);
    out->size--;
    return file_close(in);
}

char *file_read_text(const char *path) {
    struct buffer text = {};
    file_read(path, BLOCK_BYTES, &text);
    return text.data ? (char *)text.data : xstrdup("");
}

int file_write(const char *path, struct bytes content) {
    FILE *out = fopen(path, "we");
    bool cut = out && content.size && fwrite(content.data, 1, content.size, out) != content.size;
    return file_close(out) || cut ? -1 : 0;
}

int file_hash(const char *path, uint64_t *hash) {
    struct stat st;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return -1;
    size_t size = fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;
    void *content = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    errno = EINVAL;
    if (content == MAP_FAILED) return -1;
    *hash = hash_bytes(bytes_of(content, size), 0);
    return munmap(content, size);
}

int file_close(FILE *file) {
    if (!file) return -1;
    bool failed = ferror(file);
    return fclose(file) || failed ? -1 : 0;
}

int proc_file_write(const char *path, const char *text) {
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return -1;
    ssize_t wrote = write(fd, text, strlen(text));
    int error = errno;
    close(fd);
    errno = error;
    return wrote == (ssize_t)strlen(text) ? 0 : -1;
}

int user_namespace_map(uid_t uid, gid_t gid, unsigned inner) {
    char uids[64], gids[64];
    snprintf(uids, sizeof uids, "%u %u 1", inner, uid);
    snprintf(gids, sizeof gids, "%u %u 1", inner, gid);
    if (proc_file_write("/proc/self/setgroups", "deny") || proc_file_write("/proc/self/uid_map", uids)) return -1;
    return proc_file_write("/proc/self/gid_map", gids);
}

char *cache_path(const char *part, struct error *e) {
    const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    if (cache && *cache == '/') return xformat("%s/harrow/%s", cache, part);
    if (home && *home == '/') return xformat("%s/.cache/harrow/%s", home, part);
    error_set(e, "there is no directory for the cache of %s; set HOME or XDG_CACHE_HOME", part);
    return nullptr;
}

const char *temporary_folder(void) {
    const char *path = getenv("TMPDIR");
    return path && *path ? path : "/tmp";
}

bool is_folder(const char *path) {
    struct stat info;
    return stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

bool folder_has(const char *folder, const char *name) {
    char *path = xformat("%s/%s", folder, name);
    bool found = access(path, F_OK) == 0;
    free(path);
    return found;
}

int folder_make_parents(char *path) {
    for (char *at = strchr(path + 1, '/'); at; at = strchr(at + 1, '/')) {
        *at = 0;
        int failed = mkdir(path, 0755) && errno != EEXIST;
        *at = '/';
        if (failed) return -1;
    }
    return 0;
}

/* Skips the blocks that lie in a hole. File systems differ in where they have holes, so the checksum ignores zeros. */
static int copy_contents(int in, int out, uint64_t *checksum) {
    static uint8_t zeros[BLOCK_BYTES];
    uint8_t block[BLOCK_BYTES];
    off_t end = lseek(in, 0, SEEK_END);
    if (end < 0 || (out >= 0 && ftruncate(out, end))) return -1;
    *checksum = hash_mix(*checksum, (uint64_t)end);
    for (off_t at = 0; (at = lseek(in, at, SEEK_DATA)) >= 0; at += BLOCK_BYTES) {
        at -= at % BLOCK_BYTES;
        ssize_t size = pread(in, block, sizeof block, at);
        if (size <= 0) return (int)size;
        if (memcmp(block, zeros, (size_t)size) != 0)
            *checksum = hash_bytes(bytes_of(block, (size_t)size), hash_mix(*checksum, (uint64_t)at));
        errno = ENOSPC; /* the reason for a short write */
        if (out >= 0 && pwrite(out, block, (size_t)size, at) != size) return -1;
    }
    return errno == ENXIO ? 0 : -1;
}

static int copy_file(const char *from, const char *to, uint64_t *checksum) {
    int in = open(from, O_RDONLY | O_CLOEXEC);
    if (in < 0) return -1;
    int out = to ? open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    int failed = (to && out < 0) || copy_contents(in, out, checksum), error = errno;
    close(in);
    if (out >= 0) close(out);
    errno = error;
    return failed ? -1 : 0;
}

static int copy_link(const char *from, const char *to, uint64_t *checksum) {
    char target[PATH_MAX] = "";
    if (readlink(from, target, sizeof target - 1) < 0) return -1;
    *checksum = hash_bytes(bytes_str(target), *checksum);
    return to ? symlink(target, to) : 0;
}

static int copy_entries(const char *from, const char *to, uint64_t *checksum);

static int copy_entry(const char *from, const char *to, uint64_t *checksum) {
    struct stat st;
    if (lstat(from, &st)) return -1;
    if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode)) return 0;
    *checksum = hash_bytes(bytes_str(strrchr(from, '/')), hash_mix(*checksum, st.st_mode));
    if (to) rmdir(to); /* an empty folder gives way */
    if (S_ISLNK(st.st_mode)) return copy_link(from, to, checksum);
    if (S_ISREG(st.st_mode) && copy_file(from, to, checksum)) return -1;
    if (S_ISDIR(st.st_mode) && ((to && mkdir(to, 0700)) || copy_entries(from, to, checksum))) return -1;
    return to && (chown(to, st.st_uid, st.st_gid) || chmod(to, st.st_mode & 07777)) ? -1 : 0;
}

static int is_entry(const struct dirent *entry) {
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int order_names(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int copy_entries(const char *from, const char *to, uint64_t *checksum) {
    struct dirent **entries;
    int count = scandir(from, &entries, is_entry, order_names), failed = 0;
    if (count < 0) return -1;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        char *source = xformat("%s/%s", from, name), *copy = to ? xformat("%s/%s", to, name) : nullptr;
        if (!failed) failed = copy_entry(source, copy, checksum);
        free(source);
        free(copy);
        free(entries[i]);
    }
    free(entries);
    return failed;
}

int folder_copy(const char *from, const char *to, uint64_t *checksum) {
    *checksum = 0;
    return copy_entries(from, to, checksum);
}

uint64_t folder_bytes(const char *path) {
    uint64_t bytes = 0;
    FTS *tree = fts_open((char *[]){(char *)(uintptr_t)path, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, nullptr);
    for (const FTSENT *entry; tree && (entry = fts_read(tree));)
        if (entry->fts_info == FTS_F) bytes += (uint64_t)entry->fts_statp->st_blocks * 512;
    if (tree) fts_close(tree);
    return bytes;
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *place) {
    return remove(path);
}

int folder_remove(const char *path) {
    return nftw(path, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

static int remove_entry_below(const char *path, const struct stat *st, int kind, struct FTW *at) {
    return at->level ? remove_entry(path, st, kind, at) : 0;
}

int folder_empty(const char *path) {
    return nftw(path, remove_entry_below, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

int parse_size(const char *text, uint64_t *bytes) {
    static const char units[] = "KMGT";
    const char *at = text + strspn(text, "0123456789");
    uint64_t count = at == text ? 0 : strtoull(text, nullptr, 10);
    if (count == 0 || count > UINT32_MAX || !*at) return -1;
    const char *unit = strchr(units, *at >= 'a' ? *at - 'a' + 'A' : *at);
    if (!unit || (at[1] && strcmp(at + 1, "B") != 0 && strcmp(at + 1, "iB") != 0)) return -1;
    *bytes = count << (10 * (unit - units + 1));
    return *bytes >> (10 * (unit - units + 1)) == count ? 0 : -1;
}
