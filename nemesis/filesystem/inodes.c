/*
 * The table of nodes: one for each file that the kernel has looked up, indexed by its inode number in the backing
 * folder. That number cannot be reused meanwhile, because the node holds an O_PATH descriptor of the file.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

struct proc_path node_path(const struct node *n) {
    struct proc_path p;
    snprintf(p.text, sizeof p.text, "/proc/self/fd/%d", n->fd);
    return p;
}

static struct node *node_new(struct filesystem *f, int fd, const struct stat *st) {
    struct node *n = xcalloc(1, sizeof *n);
    *n = (struct node){.id = ++f->next_id, .number = st->st_ino, .fd = fd, .data = -1, .next = f->nodes};
    n->folder = S_ISDIR(st->st_mode);
    pthread_mutex_init(&n->lock, nullptr);
    if (f->nodes) f->nodes->previous = n;
    f->nodes = n;
    *map64_put(&f->by_number, st->st_ino, nullptr) = (uintptr_t)n;
    return n;
}

static void node_free(struct filesystem *f, struct node *n) {
    data_discard_log(n);
    *map64_put(&f->by_number, n->number, nullptr) = 0;
    *(n->previous ? &n->previous->next : &f->nodes) = n->next;
    if (n->next) n->next->previous = n->previous;
    if (n->data >= 0) close(n->data);
    close(n->fd);
    while (n->pages_count) free(n->pages[--n->pages_count].data);
    free(n->pages);
    free(n->changes);
    free(n);
}

/* Needs the lock `table`. Uncommitted changes keep a node alive, unless its file is deleted and cannot be restored.
 * Otherwise, what a power loss does would depend on when Linux forgets files. */
static void free_if_unused(struct filesystem *f, struct node *n) {
    struct stat st;
    if (n == f->root || n->lookups || n->references || n->opens) return;
    bool deleted = fstat(n->fd, &st) == 0 && st.st_nlink == 0;
    if (deleted || (n->changes_count + n->pages_count == 0 && n->names_changed_at <= f->committed)) node_free(f, n);
}

int node_open_root(struct filesystem *f) {
    struct stat st;
    int fd = open(f->backing, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno;
    fstat(fd, &st);
    f->device = st.st_dev;
    f->root = node_new(f, fd, &st);
    return 0;
}

/* Finds or creates the node of a descriptor, which it takes over. */
static int node_adopt(struct filesystem *f, int fd, struct node **out) {
    struct stat st;
    int error = fstat(fd, &st) ? errno : st.st_dev != f->device ? EXDEV : 0;
    if (error) {
        close(fd);
        return error;
    }
    pthread_mutex_lock(&f->table);
    uint64_t *known = map64_get(&f->by_number, st.st_ino);
    if (known && *known) {
        close(fd);
        *out = (struct node *)(uintptr_t)*known;
    } else {
        *out = node_new(f, fd, &st);
    }
    (*out)->lookups++;
    pthread_mutex_unlock(&f->table);
    return 0;
}

int node_lookup(struct filesystem *f, struct node *folder, const char *name, struct node **out) {
    if (folder == f->root && strcmp(name, TRASH_NAME) == 0) return ENOENT;
    int fd = openat(folder->fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? errno : node_adopt(f, fd, out);
}

int node_create_unnamed(struct filesystem *f, struct node *folder, const struct new_entry *m, struct node **out) {
    int fd = openat(folder->fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) return filesystem_record_error(f, errno);
    if (fchown(fd, m->uid, m->gid)) errno = 0; /* without permission to change the owner, the file stays ours */
    fchmod(fd, m->mode & 07777);
    int error = node_adopt(f, fd, out);
    if (!error) space_set_reserved(f, (*out)->number, 0); /* a deleted file may have had this number */
    return error;
}

fuse_ino_t node_number(const struct filesystem *f, const struct node *n) {
    return n == f->root ? FUSE_ROOT_ID : (fuse_ino_t)(uintptr_t)n;
}

void node_forget(struct filesystem *f, struct node *n, uint64_t lookups) {
    pthread_mutex_lock(&f->table);
    n->lookups = n->lookups > lookups ? n->lookups - lookups : 0;
    free_if_unused(f, n);
    pthread_mutex_unlock(&f->table);
}

void node_hold(struct filesystem *f, struct node *n) {
    if (!n) return;
    pthread_mutex_lock(&f->table);
    n->references++;
    pthread_mutex_unlock(&f->table);
}

struct node *node_hold_by_number(struct filesystem *f, ino_t number) {
    pthread_mutex_lock(&f->table);
    const uint64_t *known = map64_get(&f->by_number, number);
    struct node *n = known ? (struct node *)(uintptr_t)*known : nullptr;
    if (n) n->references++;
    pthread_mutex_unlock(&f->table);
    return n;
}

void node_drop(struct filesystem *f, struct node *n) {
    if (!n) return;
    pthread_mutex_lock(&f->table);
    assert(n->references > 0);
    n->references--;
    free_if_unused(f, n);
    pthread_mutex_unlock(&f->table);
}

int node_stat(struct filesystem *f, struct node *n, struct stat *st) {
    if (fstat(n->fd, st)) return errno;
    pthread_mutex_lock(&f->table);
    st->st_nlink = n->folder && n->trashed ? 0 : st->st_nlink - (nlink_t)smaller_of(n->trashed, st->st_nlink);
    pthread_mutex_unlock(&f->table);
    st->st_blocks = (blkcnt_t)larger_of((uint64_t)st->st_blocks, page_end(space_reserved(f, n->number)) / S_BLKSIZE);
    return 0;
}

int node_open_data(struct node *n) {
    if (n->data >= 0) return 0;
    struct proc_path path = node_path(n);
    n->data = open(path.text, O_RDWR | O_CLOEXEC);
    if (n->data < 0 && (errno == EACCES || errno == EPERM || errno == EROFS))
        n->data = open(path.text, O_RDONLY | O_CLOEXEC);
    return n->data < 0 ? errno : 0;
}

void node_drop_cache(struct filesystem *f, const struct node *n) {
    fuse_lowlevel_notify_inval_inode(f->session, node_number(f, n), 0, 0);
}

void nodes_visit(struct filesystem *f, void (*visit)(struct filesystem *f, struct node *n, void *ctx), void *ctx) {
    struct node **held = nullptr;
    size_t count = 0, capacity = 0;
    pthread_mutex_lock(&f->table);
    for (struct node *n = f->nodes; n; n = n->next) {
        ARRAY_ROOM(held, count, capacity);
        n->references++;
        held[count++] = n;
    }
    pthread_mutex_unlock(&f->table);
    for (size_t i = 0; i < count; i++) {
        visit(f, held[i], ctx);
        node_drop(f, held[i]);
    }
    free((void *)held);
}

void nodes_free(struct filesystem *f) {
    while (f->nodes) node_free(f, f->nodes);
    f->root = nullptr;
    map64_free(&f->by_number);
    while (f->handles) {
        struct folder_handle *h = f->handles;
        f->handles = h->next;
        closedir(h->stream);
        free(h);
    }
}
