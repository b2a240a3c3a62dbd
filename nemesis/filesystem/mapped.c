/*
 * Pages that programs changed through mmap. Linux sends them when it likes: after a real timeout, when memory is short,
 * or when anybody on the machine calls sync. If they entered the undo log at that moment, real time would decide what a
 * power loss does. So they wait here, as if they were still in the page cache, and enter the log in order of offset
 * when a sync, a writeback or a power loss needs them. Reads see them, and ordinary writes update them.
 */
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

/* Returns the index of the first page that ends after `offset`. */
static size_t find_page(const struct node *n, uint64_t offset) {
    BISECT(size_t, at, 0, n->pages_count, n->pages[at].offset + PAGE_BYTES <= offset);
    return at;
}

/* Copies the part of [from, to) that the pages hold to `out`, or else overwrites it with `in`, or else with zeros. */
static void copy_range(const struct node *n, uint64_t from, uint64_t to, const uint8_t *in, uint8_t *out) {
    for (size_t i = find_page(n, from); i < n->pages_count && n->pages[i].offset < to; i++) {
        const struct page *p = &n->pages[i];
        uint64_t start = p->offset > from ? p->offset : from;
        size_t size = (size_t)(smaller_of(p->offset + PAGE_BYTES, to) - start);
        uint8_t *held = p->data + (start - p->offset);
        if (out)
            memcpy(out + (start - from), held, size);
        else if (in)
            memcpy(held, in + (start - from), size);
        else
            memset(held, 0, size);
    }
}

void mapped_update(struct node *n, uint64_t from, uint64_t to, const void *data) {
    copy_range(n, from, to, data, NULL);
}

ssize_t mapped_read(struct node *n, void *data, size_t size, uint64_t offset) {
    pthread_mutex_lock(&n->lock);
    ssize_t got = pread(n->data, data, size, (off_t)offset);
    if (got > 0) copy_range(n, offset, offset + (uint64_t)got, NULL, data);
    pthread_mutex_unlock(&n->lock);
    return got;
}

void mapped_write(struct node *n, const void *data, size_t size, uint64_t offset) {
    assert(offset % PAGE_BYTES == 0);
    pthread_mutex_lock(&n->lock);
    for (uint64_t at = offset; at < offset + size; at += PAGE_BYTES) {
        size_t i = find_page(n, at);
        if (i < n->pages_count && n->pages[i].offset == at) continue;
        ARRAY_ROOM(n->pages, n->pages_count, n->pages_capacity);
        memmove(n->pages + i + 1, n->pages + i, (n->pages_count++ - i) * sizeof *n->pages);
        n->pages[i] = (struct page){at, xcalloc(1, PAGE_BYTES)};
    }
    mapped_update(n, offset, offset + size, data);
    pthread_mutex_unlock(&n->lock);
}

size_t mapped_store(struct filesystem *f, struct node *n, uint64_t from, uint64_t to) {
    pthread_mutex_lock(&n->lock);
    size_t first = find_page(n, from), end = first, stored = 0;
    for (; end < n->pages_count && n->pages[end].offset < to; end++) {
        stored += data_write_page(f, n, &n->pages[end]);
        free(n->pages[end].data);
    }
    if (end > first) memmove(n->pages + first, n->pages + end, (n->pages_count - end) * sizeof *n->pages);
    n->pages_count -= end - first;
    pthread_mutex_unlock(&n->lock);
    filesystem_count(f, &f->counters.writes, stored);
    return stored;
}

/* Invalidating a file is the only way to make Linux send its changed pages and wait until they have arrived. */
static void fetch_and_store(struct filesystem *f, struct node *n, void *stored) {
    if (n->may_be_mapped) node_drop_cache(f, n);
    *(size_t *)stored += mapped_store(f, n, 0, UINT64_MAX);
}

size_t mapped_store_all(struct filesystem *f) {
    size_t stored = 0;
    nodes_visit(f, fetch_and_store, &stored);
    return stored;
}
