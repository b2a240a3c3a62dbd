/* The text of a file in pieces (import_internal.h). */

#include "history/import_internal.h"

#include <ctype.h>

#define RESERVE_FILE_BYTES_MIN ((uint64_t)16 << 20)
#define RESERVE_LOOK_BYTES_MIN ((uint64_t)16 << 10)

int text_more(struct text *t, struct error *e) {
    if (t->whole) return 0;
    size_t left = (size_t)(t->end - t->at);
    struct buffer *b = &t->buffer;
    if (left) memmove(b->data, t->at, left);
    b->size = left;
    /* Half of it free: what is read twice, because its end was missing, is then read twice in all. */
    if (left + t->slack >= b->capacity / 2) buffer_reserve(b, b->capacity + TEXT_PIECE_BYTES);
    ssize_t more = source_read(t->source, b->data + left, b->capacity - t->slack - left, e);
    t->whole = more == 0;
    if (more > 0) b->size += (size_t)more;
    if (more > 0) t->read_bytes += (uint64_t)more;
    memset(b->data + b->size, 0, t->slack);
    t->at = b->data;
    t->end = b->data + b->size;
    t->lines_end = NULL;
    return more > 0 ? 1 : (int)more;
}

int text_start(struct text *t, struct error *e) {
    for (;;) {                                                          /* a packed file may be encoded, too */
        while (!t->whole && (size_t)(t->end - t->at) < TEXT_LOOK_BYTES) /* a pipe may deliver less at a time */
            if (text_more(t, e) < 0) return -1;
        struct bytes begin = bytes_of(t->at, (size_t)(t->end - t->at));
        struct source *decoded = NULL;
        int rc = source_decode(t->source, begin, t->name, &decoded, e);
        if (!decoded) {
            if (rc) return -1;
            break;
        }
        *t = (struct text){.name = t->name, .slack = TEXT_SLACK_BYTES, .source = decoded, .buffer = t->buffer};
        buffer_reserve(&t->buffer, TEXT_PIECE_BYTES);
        t->at = t->end = t->buffer.data;
        if (rc) return -1;
    }
    if (t->end - t->at >= 3 && memcmp(t->at, "\xef\xbb\xbf", 3) == 0) t->at += 3; /* a byte order mark */
    return 0;
}

void text_free(struct text *t) {
    source_free(t->source);
    buffer_free(&t->buffer);
}

int text_line(struct text *t, struct bytes *line, bool *ended, struct error *e) {
    size_t looked_at = 0;
    for (;;) {
        size_t size = (size_t)(t->end - t->at);
        const uint8_t *newline = size > looked_at ? memchr(t->at + looked_at, '\n', size - looked_at) : NULL;
        looked_at = size;
        int more = newline ? 0 : text_more(t, e);
        if (more < 0) return -1;
        if (more > 0) continue;
        if (!newline && t->at == t->end) return 0;
        const uint8_t *end = newline ? newline : t->end;
        *line = bytes_of(t->at, (size_t)(end - t->at));
        *ended = newline;
        t->at = newline ? newline + 1 : end;
        return 1;
    }
}

bool text_is_blank(struct bytes text) {
    for (size_t i = 0; i < text.size; i++)
        if (!memchr(" \t\r\n", text.data[i], 4)) return false;
    return true;
}

uint64_t text_newlines(const uint8_t *from, const uint8_t *to) {
    uint64_t count = 0;
    while (from < to && (from = memchr(from, '\n', (size_t)(to - from)))) count++, from++;
    return count;
}

/* Three backticks or tildes, and at most the name of a language. */
static bool is_fence(const uint8_t *at, const uint8_t *end) {
    if (end - at < 3 || at[1] != at[0] || at[2] != at[0]) return false;
    while (at < end && (*at == '`' || *at == '~' || *at == ' ' || *at == '\r' || isalpha(*at))) at++;
    return at == end || *at == '\n';
}

bool text_begins_comment(const uint8_t *at, const uint8_t *end) {
    if (at < end && *at == ';') return true;
    if (at < end && (*at == '`' || *at == '~')) return is_fence(at, end);
    return end - at >= 2 && ((*at == '#' && (at[1] <= ' ' || at[1] == '#')) || (*at == '/' && at[1] == '/'));
}

/* Of what came so many times in the first part, and a little more; but not so much that a file which only begins so
 * would ask for many times its own size. */
static uint32_t expected_in_all(const struct text *t, uint64_t part_bytes, uint32_t count) {
    uint64_t estimate = count * (t->size_bytes / 1024) / (part_bytes / 1024), most = t->size_bytes / 4;
    estimate += estimate / 16;
    if (most > UINT32_MAX / 2) most = UINT32_MAX / 2;
    return (uint32_t)(estimate < most ? estimate : most);
}

void text_reserve(const struct text *t, struct history *h) {
    uint64_t done = t->read_bytes - (uint64_t)(t->end - t->at);
    if (t->size_bytes < RESERVE_FILE_BYTES_MIN || done < RESERVE_LOOK_BYTES_MIN) return;
    history_reserve(h, expected_in_all(t, done, h->count));
    history_reserve_values(h, expected_in_all(t, done, h->pool_count));
}
