/* Extracts the archives of an image with libarchive. Each entry is created in a folder that Linux has resolved within
 * the root, and replaces what has its name. So no link and no name can lead a write outside.
 *
 * Owners, set-id bits, extended attributes, devices and FIFOs are left out, so that all users get the same files. */
#include "targets/image/internal.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/openat2.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/file.h"

#define WHITEOUT ".wh."                /* before a name: remove that entry */
#define OPAQUE_WHITEOUT ".wh..wh..opq" /* remove all that earlier layers have in this folder */
#define ENTRY_BYTES 4096u              /* what an entry costs besides its contents */
#define READ_BYTES 65536

int open_below(int root, const char *path, int flags) {
    struct open_how how = {.flags = (unsigned)(flags | O_CLOEXEC), .resolve = RESOLVE_IN_ROOT};
    for (;;) {
        int fd = (int)syscall(SYS_openat2, root, path, &how, sizeof how);
        if (fd >= 0 || errno != EAGAIN) return fd; /* any rename on the machine can disturb a .. */
    }
}

int open_parent(int root, const char *path) {
    char *copy = xstrdup(path), *parent = dirname(copy);
    int fd = open_below(root, parent, O_PATH | O_DIRECTORY);
    int above = fd < 0 && errno == ENOENT ? open_parent(root, parent) : -1;
    if (above >= 0) {
        const char *slash = strrchr(parent, '/'), *name = slash ? slash + 1 : parent;
        if (mkdirat(above, name, 0755) == 0 && fchmodat(above, name, 0755, 0) == 0)
            fd = open_below(root, parent, O_PATH | O_DIRECTORY);
        close(above);
    }
    free(copy);
    return fd;
}

static bool is_plain_name(const char *name) {
    return *name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, "/") != 0;
}

static int remove_entry(int folder, const char *name) {
    char *path = xformat("/proc/self/fd/%d/%s", folder, name);
    int failed = (strcmp(name, ".") == 0 ? folder_empty(path) : folder_remove(path)) && errno != ENOENT;
    free(path);
    return failed ? -1 : 0;
}

static int apply_whiteout(int folder, const char *name) {
    if (strcmp(name, OPAQUE_WHITEOUT) == 0) return remove_entry(folder, ".");
    return is_plain_name(name + strlen(WHITEOUT)) ? remove_entry(folder, name + strlen(WHITEOUT)) : 0;
}

static int make_hard_link(int root, const char *existing, int folder, const char *name) {
    char *copy = xstrdup(existing);
    int parent = open_parent(root, existing), failed = parent < 0 || linkat(parent, basename(copy), folder, name, 0);
    if (parent >= 0) close(parent);
    free(copy);
    return failed ? -1 : 0;
}

static int make_file(struct archive *a, struct archive_entry *entry, int folder, const char *name) {
    int fd = openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return -1;
    int failed = archive_read_data_into_fd(a, fd) != ARCHIVE_OK || ftruncate(fd, archive_entry_size(entry)) ||
                 fchmod(fd, (archive_entry_perm(entry) & 0777) | S_IRUSR);
    close(fd);
    return failed ? -1 : 0;
}

static int make_entry(struct archive *a, struct archive_entry *entry, int root, int folder, const char *name) {
    struct stat st;
    mode_t type = archive_entry_filetype(entry);
    bool merges = type == AE_IFDIR && fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode);
    if (!merges && remove_entry(folder, name)) return -1;
    if (archive_entry_hardlink(entry)) return make_hard_link(root, archive_entry_hardlink(entry), folder, name);
    if (type == AE_IFDIR) {
        if (!merges && mkdirat(folder, name, 0700)) return -1;
        return fchmodat(folder, name, (archive_entry_perm(entry) & 01777) | S_IRWXU, 0);
    }
    if (type != AE_IFREG && type != AE_IFLNK) return 0;
    const char *target = archive_entry_symlink(entry);
    if (type == AE_IFREG ? make_file(a, entry, folder, name) : symlinkat(target ? target : "", folder, name)) return -1;
    const struct timespec time = {archive_entry_mtime(entry)};
    return utimensat(folder, name, (const struct timespec[]){time, time}, AT_SYMLINK_NOFOLLOW);
}

/* Handles either a whiteout or any other entry, and skips the other kind. */
static int extract_entry(struct archive *a, struct archive_entry *entry, int root, bool whiteouts, struct error *e) {
    const char *path = archive_entry_pathname(entry);
    if (!path) return error_set(e, "it has a file without a name");
    char *copy = xstrdup(path), *name = basename(copy);
    bool is_wanted = is_plain_name(name) && (strncmp(name, WHITEOUT, strlen(WHITEOUT)) == 0) == whiteouts;
    int folder = is_wanted ? open_parent(root, path) : -1, failed = is_wanted && folder < 0;
    if (folder >= 0) failed = whiteouts ? apply_whiteout(folder, name) : make_entry(a, entry, root, folder, name);
    if (failed && whiteouts && errno == ENOTDIR) failed = 0; /* this layer replaces a file with a folder */
    if (failed)
        error_set(e, "cannot extract %.300s: %s", path, archive_errno(a) ? archive_error_string(a) : strerror(errno));
    if (folder >= 0) close(folder);
    free(copy);
    return failed ? -1 : 0;
}

static int take_room(struct archive_entry *entry, uint64_t *room, struct error *e) {
    uint64_t bytes = (uint64_t)archive_entry_size(entry);
    if (bytes > *room || *room - bytes < ENTRY_BYTES)
        return error_set(e, "it is too large; " IMAGE_LIMIT_VARIABLE " is the limit, by default " IMAGE_LIMIT_DEFAULT);
    *room -= bytes + ENTRY_BYTES;
    return 0;
}

static void count_losses(struct archive_entry *entry, struct extraction *x) {
    mode_t type = archive_entry_filetype(entry);
    const char *path = archive_entry_pathname(entry);
    if (!path || strstr(path, WHITEOUT) || archive_entry_hardlink(entry)) return;
    x->special_files += type != AE_IFREG && type != AE_IFDIR && type != AE_IFLNK;
    x->owners += archive_entry_uid(entry) || archive_entry_gid(entry);
    x->set_ids += (archive_entry_perm(entry) & (S_ISUID | S_ISGID)) != 0;
    x->attributes += archive_entry_xattr_count(entry) > 0;
}

static struct archive *new_reader(void) {
    struct archive *a = archive_read_new();
    archive_read_support_filter_gzip(a);
    archive_read_support_filter_zstd(a);
    archive_read_support_filter_xz(a);
    archive_read_support_filter_bzip2(a);
    archive_read_support_format_tar(a);
    return a;
}

static int archive_error(struct archive *a, struct error *e) {
    return error_set(e, "it is not a whole tar archive: %s", archive_errno(a) ? archive_error_string(a) : "");
}

static size_t read_piece(void *to, size_t size, void *archive) {
    ssize_t got = archive_read_data(archive, to, size);
    return got < 0 ? SIZE_MAX : (size_t)got;
}

json_t *archive_read_indexes(int fd, struct error *e) {
    struct archive *a = new_reader();
    struct archive_entry *entry;
    json_t *found = json_object();
    int status = archive_read_open_fd(a, fd, READ_BYTES);
    while (status == ARCHIVE_OK || status == ARCHIVE_WARN) {
        if ((status = archive_read_next_header(a, &entry)) != ARCHIVE_OK || !archive_entry_pathname(entry)) continue;
        char *path = path_normalize(archive_entry_pathname(entry));
        bool is_index = strcmp(path, "/index.json") == 0 || strcmp(path, "/manifest.json") == 0;
        if (is_index && archive_entry_size(entry) <= IMAGE_JSON_BYTES_MAX)
            json_object_set_new(found, path + 1, json_load_callback(read_piece, a, 0, nullptr));
        free(path);
    }
    if (status != ARCHIVE_EOF) {
        archive_error(a, e);
        json_decref(found);
        found = nullptr;
    }
    archive_read_free(a);
    return found;
}

static int extract_all(int fd, int root, bool whiteouts, struct extraction *x, struct error *e) {
    struct archive *a = new_reader();
    struct archive_entry *entry;
    lseek(fd, 0, SEEK_SET);
    int status = archive_read_open_fd(a, fd, READ_BYTES), failed = 0;
    /* A name that is not in the locale's encoding is a warning, and keeps its bytes. */
    while (!failed && (status == ARCHIVE_OK || status == ARCHIVE_WARN)) {
        status = archive_read_next_header(a, &entry);
        if (status != ARCHIVE_OK && status != ARCHIVE_WARN) break;
        archive_clear_error(a);
        count_losses(entry, x);
        failed = take_room(entry, &x->room, e) || extract_entry(a, entry, root, whiteouts, e);
    }
    if (!failed && status != ARCHIVE_EOF) failed = archive_error(a, e);
    archive_read_free(a);
    return failed ? -1 : 0;
}

/* Whiteouts go first, because they may stand anywhere in a layer, and must not remove its own files. */
int archive_extract(int fd, int root, enum archive_kind kind, struct extraction *x, struct error *e) {
    if (kind == ARCHIVE_LAYER && extract_all(fd, root, true, &(struct extraction){x->room}, e)) return -1;
    return extract_all(fd, root, false, x, e);
}
