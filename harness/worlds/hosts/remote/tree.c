/* Sends a folder as pieces. A piece has a kind, a mode, a number, a relative path and data. */
#include "harness/worlds/hosts/remote/remote_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DATA_BYTES (28u << 10)

struct piece {
    enum { PIECE_FOLDER, PIECE_FILE, PIECE_DATA, PIECE_LINK } kind;
    uint32_t mode;
    uint64_t number; /* the size of a file, or the offset of data */
    struct bytes path, data;
};

struct sender {
    void (*send)(void *ctx, struct bytes piece);
    void *ctx;
};

static int send_piece(struct sender s, struct piece p) {
    uint8_t bytes[DATA_BYTES + PATH_MAX + 32];
    struct writer w = {bytes, 0, sizeof bytes};
    write_u8(&w, (uint8_t)p.kind);
    write_u32(&w, p.mode);
    write_u64(&w, p.number);
    write_bytes(&w, p.path);
    write_bytes(&w, p.data);
    if (w.failed) return errno = ENAMETOOLONG, -1;
    s.send(s.ctx, bytes_of(bytes, w.size));
    return 0;
}

/* Leaves out blocks of zeros, of which preallocated files mostly consist. */
static int send_contents(struct sender s, const char *path, struct piece p) {
    uint8_t block[DATA_BYTES];
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return -1;
    ssize_t size = send_piece(s, p);
    p.kind = PIECE_DATA;
    for (p.number = 0; size >= 0 && (size = read(fd, block, sizeof block)) > 0; p.number += p.data.size) {
        p.data = bytes_of(block, (size_t)size);
        if (block[0] || memcmp(block, block + 1, p.data.size - 1) != 0) size = send_piece(s, p);
    }
    close(fd);
    return (int)size;
}

static int send_entry(struct sender s, const FTSENT *entry, const char *relative) {
    char target[PATH_MAX];
    if (entry->fts_errno) return errno = entry->fts_errno, -1;
    struct piece p = {PIECE_FOLDER, entry->fts_statp->st_mode, (uint64_t)entry->fts_statp->st_size,
                      bytes_str(relative)};
    if (entry->fts_info == FTS_D) return send_piece(s, p);
    p.kind = PIECE_FILE;
    if (entry->fts_info == FTS_F) return send_contents(s, entry->fts_path, p);
    if (!S_ISLNK(p.mode)) return 0;
    ssize_t size = readlink(entry->fts_path, target, sizeof target);
    p.kind = PIECE_LINK;
    p.data = bytes_of(target, (size_t)size);
    return size < 0 ? -1 : send_piece(s, p);
}

int tree_read(const char *folder, const char *pattern, void (*send)(void *ctx, struct bytes piece), void *ctx,
              struct error *e) {
    FTS *tree = fts_open((char *[]){(char *)(uintptr_t)folder, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR, nullptr);
    int failed = tree ? 0 : error_set(e, "cannot read %s: %s", folder, strerror(errno));
    for (FTSENT *entry; !failed && (entry = fts_read(tree));) {
        if (entry->fts_level == 1 && fnmatch(pattern, entry->fts_name, 0) != 0)
            fts_set(tree, entry, FTS_SKIP);
        else if ((entry->fts_level || entry->fts_errno) &&
                 send_entry((struct sender){send, ctx}, entry, entry->fts_path + strlen(folder) + 1))
            failed = error_set(e, "cannot read %s: %s", entry->fts_path, strerror(errno));
    }
    if (tree) fts_close(tree);
    return failed;
}

/* Opens the folder that holds `*path`, and moves that to its last name. */
static int open_parent(const struct tree_writer *w, char **path) {
    int folder = open(w->folder, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    for (const char *pattern = w->pattern; folder >= 0; pattern = "*") {
        char *name = *path, *slash = strchr(name, '/');
        if (slash) *slash = 0;
        bool allowed = *name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && fnmatch(pattern, name, 0) == 0;
        if (allowed && !slash) break;
        errno = EPERM;
        int below = allowed ? openat(folder, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
        close(folder);
        folder = below;
        if (slash) *slash = '/', *path = slash + 1;
    }
    return folder;
}

static int write_file(struct tree_writer *w, int folder, const char *name, const struct piece *p) {
    bool begins = p->kind == PIECE_FILE;
    if (begins && w->replace) unlinkat(folder, name, 0);
    if (!begins && w->skips) return 0;
    int fd =
        openat(folder, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | (begins ? O_CREAT | O_EXCL : 0), 0600);
    w->skips = fd < 0 && errno == EEXIST && !w->replace;
    if (fd < 0) return w->skips ? 0 : -1;
    errno = ENOSPC; /* the reason for a short write */
    bool failed = begins ? fchmod(fd, (p->mode & 0777) | S_IWUSR) || ftruncate(fd, (off_t)p->number)
                         : pwrite(fd, p->data.data, p->data.size, (off_t)p->number) != (ssize_t)p->data.size;
    failed = failed || (w->sync && fsync(fd));
    close(fd);
    return failed ? -1 : 0;
}

static int write_entry(struct tree_writer *w, int folder, const char *name, const struct piece *p) {
    if (p->kind == PIECE_FILE || p->kind == PIECE_DATA) return write_file(w, folder, name, p);
    if (p->kind == PIECE_FOLDER) return mkdirat(folder, name, (p->mode & 0777) | S_IRWXU) && errno != EEXIST ? -1 : 0;
    if (p->kind != PIECE_LINK || !w->links) return errno = EPERM, -1;
    char *target = xformat("%.*s", (int)p->data.size, p->data.data);
    int failed = symlinkat(target, folder, name) && (errno != EEXIST || w->replace) ? -1 : 0;
    free(target);
    return failed;
}

int tree_write(struct tree_writer *w, struct bytes piece, struct error *e) {
    struct reader r = {piece.data, piece.size};
    struct piece p = {read_u8(&r)};
    p.mode = read_u32(&r);
    p.number = read_u64(&r);
    p.path = read_bytes(&r);
    p.data = read_bytes(&r);
    if (r.failed) return error_set(e, "a file for %s arrived damaged", w->folder);
    char *path = xformat("%.*s", (int)p.path.size, p.path.data), *name = path;
    int folder = open_parent(w, &name), failed = folder < 0 ? -1 : write_entry(w, folder, name, &p);
    make_printable(path);
    if (failed) error_set(e, "cannot write %s/%s: %s", w->folder, path, strerror(errno));
    if (folder >= 0) close(folder);
    free(path);
    return failed;
}
