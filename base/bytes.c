/* The growing byte buffer. Its capacity doubles, so appending takes amortized linear time. buffer_printf adds a NUL
 * that `size` does not count, so the buffer can be used as a string. */
#include "base/base.h"

#include <stdio.h>
#include <stdlib.h>

/* The readers and writers of base.h copy words in memory order. */
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "harrow runs on little-endian machines only");

#define BUFFER_BYTES_MIN ((size_t)64)

void buffer_grow(struct buffer *b, size_t more) {
    assert(more <= SIZE_MAX / 4 && b->size <= SIZE_MAX / 4);
    size_t capacity = b->capacity * 2;
    if (capacity < BUFFER_BYTES_MIN) capacity = BUFFER_BYTES_MIN;
    if (capacity < b->size + more) capacity = b->size + more;
    b->data = xrealloc(b->data, capacity);
    b->capacity = capacity;
}

void buffer_append(struct buffer *b, const void *data, size_t size) {
    if (size == 0) return;
    buffer_reserve(b, size);
    memcpy(b->data + b->size, data, size);
    b->size += size;
}

char *buffer_text(struct buffer *b) {
    buffer_reserve(b, 1);
    b->data[b->size] = 0;
    return (char *)b->data;
}

void buffer_printf(struct buffer *b, const char *format, ...) {
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    buffer_reserve(b, BUFFER_BYTES_MIN);
    size_t room = b->capacity - b->size;
    int length = vsnprintf((char *)b->data + b->size, room, format, args);
    va_end(args);
    assert(length >= 0);
    if ((size_t)length >= room) {
        buffer_reserve(b, (size_t)length + 1);
        vsnprintf((char *)b->data + b->size, (size_t)length + 1, format, again);
    }
    va_end(again);
    b->size += (size_t)length;
}

void buffer_free(struct buffer *b) {
    free(b->data);
    *b = (struct buffer){};
}
