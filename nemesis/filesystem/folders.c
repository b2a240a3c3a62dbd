/* Answers the FUSE requests that list a folder. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

static struct folder_handle *folder_handle_of(const struct fuse_file_info *file) {
    return (struct folder_handle *)(uintptr_t)file->fh;
}

static void folder_handle_close(struct filesystem *f, struct folder_handle *h) {
    pthread_mutex_lock(&f->table);
    *(h->previous ? &h->previous->next : &f->handles) = h->next;
    if (h->next) h->next->previous = h->previous;
    pthread_mutex_unlock(&f->table);
    closedir(h->stream);
    free(h);
}

void on_opendir(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    int fd = openat(node_of(f, number)->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = fd < 0 ? NULL : fdopendir(fd);
    if (!stream) {
        fuse_reply_err(request, errno);
        if (fd >= 0) close(fd);
        return;
    }
    struct folder_handle *h = xcalloc(1, sizeof *h);
    h->stream = stream;
    pthread_mutex_lock(&f->table);
    h->next = f->handles;
    if (f->handles) f->handles->previous = h;
    f->handles = h;
    pthread_mutex_unlock(&f->table);
    file->fh = (uintptr_t)h;
    if (fuse_reply_open(request, file) == -ENOENT) folder_handle_close(f, h);
}

void on_readdir(fuse_req_t request, fuse_ino_t number, size_t size, off_t offset, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct folder_handle *h = folder_handle_of(file);
    bool at_root = node_of(f, number) == f->root;
    char *answer = xmalloc(size);
    size_t used = 0;
    if (offset == 0)
        rewinddir(h->stream); /* seekdir would show a stale listing */
    else if (offset != telldir(h->stream))
        seekdir(h->stream, offset);
    errno = 0;
    for (;;) {
        long before = telldir(h->stream);
        struct dirent *e = readdir(h->stream);
        if (!e) break;
        if (at_root && strcmp(e->d_name, TRASH_NAME) == 0) continue;
        struct stat st = {.st_ino = e->d_ino, .st_mode = (mode_t)DTTOIF(e->d_type)};
        size_t need = fuse_add_direntry(request, answer + used, size - used, e->d_name, &st, e->d_off);
        if (need > size - used) {
            seekdir(h->stream, before);
            break;
        }
        used += need;
    }
    if (errno && used == 0)
        fuse_reply_err(request, errno);
    else
        fuse_reply_buf(request, answer, used);
    free(answer);
}

void on_releasedir(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    folder_handle_close(filesystem_of(request), folder_handle_of(file));
    fuse_reply_err(request, 0);
}
