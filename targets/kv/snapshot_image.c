/* An image gives the bytes of a snapshot on demand. It has a copy of the table's tree, and encodes only the rows that
 * are read. Rows differ in size, so a read leaves marks on its way, and a later one starts at the nearest mark. In
 * whatever order a faulty replica asks for the chunks, only one read walks over the whole table. */
#include "targets/kv/internal.h"

#include <stdlib.h>

enum { MARK_DISTANCE_BYTES = 4096 };

struct mark {
    uint64_t offset; /* of the row with this key */
    struct bytes key;
};

struct kv_image {
    struct buffer head, tail; /* what comes before and after the rows */
    struct tree entries;
    bool detailed;
    uint64_t size;
    struct mark *marks; /* ascending */
    size_t marks_count, marks_capacity;

    /* The present read. */
    uint64_t from, to;
    struct mark at;
    struct buffer row, out;
};

static void add_mark(struct kv_image *image, struct mark mark) {
    ARRAY_ROOM(image->marks, image->marks_count, image->marks_capacity);
    image->marks[image->marks_count++] = mark;
}

struct kv_image *kv_image_new(const struct kv *kv, struct bytes prefix) {
    struct kv_image *image = xcalloc(1, sizeof *image);
    buffer_append(&image->head, prefix.data, prefix.size);
    kv_put_snapshot_head(kv, &image->head);
    kv_put_snapshot_tail(kv, &image->tail);
    image->entries = tree_copy(&kv->table.entries);
    image->detailed = kv->detailed;

    uint64_t left_out = kv->detailed ? 0 : kv->table.count * KV_ROW_DETAILS_BYTES;
    image->size = image->head.size + kv->table.rows_bytes - left_out + image->tail.size;
    add_mark(image, (struct mark){.offset = image->head.size});
    return image;
}

void kv_image_free(struct kv_image *image) {
    if (!image) return;
    tree_clear(&image->entries);
    buffer_free(&image->head);
    buffer_free(&image->tail);
    buffer_free(&image->row);
    buffer_free(&image->out);
    free(image->marks);
    free(image);
}

uint64_t kv_image_size(const struct kv_image *image) {
    return image->size;
}

/* Outputs what the present read wants of a piece that begins at this offset. */
static void output(struct kv_image *image, const struct buffer *piece, uint64_t offset) {
    uint64_t from = offset > image->from ? offset : image->from;
    uint64_t to = offset + piece->size < image->to ? offset + piece->size : image->to;
    if (from < to) buffer_append(&image->out, piece->data + (from - offset), to - from);
}

static bool output_row(void *ctx, struct bytes key, struct bytes stored) {
    struct kv_image *image = ctx;
    image->at = (struct mark){image->at.offset + image->row.size, key};
    if (image->at.offset >= image->marks[image->marks_count - 1].offset + MARK_DISTANCE_BYTES)
        add_mark(image, image->at);
    image->row.size = 0;
    kv_put_snapshot_row(&(struct kv_row_writer){&image->row, image->detailed}, key, stored);
    output(image, &image->row, image->at.offset);
    return image->at.offset + image->row.size < image->to;
}

struct bytes kv_image_read(struct kv_image *image, uint64_t offset, size_t size) {
    assert(offset <= image->size && size <= image->size - offset);
    image->from = offset;
    image->to = offset + size;
    image->out.size = image->row.size = 0;
    BISECT(size_t, later, 1, image->marks_count, image->marks[later].offset <= offset);
    image->at = image->marks[later - 1];

    output(image, &image->head, 0);
    tree_walk(&image->entries, image->at.key, output_row, image);
    output(image, &image->tail, image->size - image->tail.size);
    assert(image->out.size == size);
    return bytes_of(image->out.data, size);
}
