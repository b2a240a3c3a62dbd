/* Reads the text of a history in pieces (import_internal.h). Its source is a file, or a stage that unpacks another
 * source with zlib, or converts it to UTF-8 with iconv. */
#include "history/formats/import_internal.h"

#include <ctype.h>
#include <iconv.h>
#include <unistd.h>
#include <zlib.h>

#define INPUT_BYTES ((size_t)64 << 10)

struct source {
    ssize_t (*read)(struct source *s, uint8_t *to, size_t size_bytes, struct error *e);
    const char *name;
    int fd;
    FILE *copy;           /* gets all that is read from fd; may be NULL */
    struct source *below; /* NULL: a file, or memory that is whole */
    struct buffer in;     /* of what is below; the first `used` bytes are done with */
    size_t used;
    bool ended, in_member; /* nothing comes after `in`; within a member of a gzip file */
    z_stream unpacker;
    iconv_t charset;
};

/* Returns 0 at the end, or -1 with e set. */
static ssize_t source_read(struct source *s, uint8_t *to, size_t size_bytes, struct error *e) {
    return s ? s->read(s, to, size_bytes, e) : 0;
}

static ssize_t read_file(struct source *s, uint8_t *to, size_t size_bytes, struct error *e) {
    ssize_t n;
    do n = read(s->fd, to, size_bytes);
    while (n < 0 && errno == EINTR);
    if (n > 0 && s->copy && fwrite(to, 1, (size_t)n, s->copy) != (size_t)n) s->copy = nullptr; /* it keeps the error */
    return n < 0 ? error_set(e, "cannot read %s: %s", s->name, strerror(errno)) : n;
}

struct source *source_of_file(int fd, FILE *copy, const char *name) {
    struct source *s = xcalloc(1, sizeof *s);
    *s = (struct source){.read = read_file, .fd = fd, .copy = copy, .name = name};
    return s;
}

static int refill(struct source *s, struct error *e) {
    size_t left = s->in.size - s->used;
    if (s->ended) return 0;
    if (left) memmove(s->in.data, s->in.data + s->used, left);
    s->in.size = left;
    s->used = 0;
    buffer_reserve(&s->in, INPUT_BYTES);
    ssize_t n = source_read(s->below, s->in.data + left, INPUT_BYTES, e);
    if (n < 0) return -1;
    s->in.size += (size_t)n;
    s->ended = n == 0;
    return 0;
}

/* A file may have several members, as `cat a.gz b.gz` makes it. */
static ssize_t read_unpacked(struct source *s, uint8_t *to, size_t size_bytes, struct error *e) {
    z_stream *z = &s->unpacker;
    z->next_out = to;
    z->avail_out = size_bytes < UINT32_MAX ? (uInt)size_bytes : UINT32_MAX;
    uInt room = z->avail_out;
    while (z->avail_out == room) {
        if (s->used == s->in.size && refill(s, e)) return -1;
        if (s->used == s->in.size)
            return s->in_member ? error_set(e, "%s is incomplete: the end of the gzip data is missing", s->name) : 0;
        z->next_in = s->in.data + s->used;
        z->avail_in = (uInt)(s->in.size - s->used);
        int rc = inflate(z, Z_NO_FLUSH);
        s->used = s->in.size - z->avail_in;
        s->in_member = rc != Z_STREAM_END;
        if (rc == Z_STREAM_END) inflateReset(z);
        if (rc != Z_OK && rc != Z_STREAM_END && rc != Z_BUF_ERROR)
            return error_set(e, "cannot unpack %s: %s", s->name, z->msg ? z->msg : "the gzip data is damaged");
    }
    return (ssize_t)(room - z->avail_out);
}

static ssize_t read_converted(struct source *s, uint8_t *to, size_t size_bytes, struct error *e) {
    char *out = (char *)to;
    size_t room = size_bytes;
    while (room == size_bytes) {
        if (s->in.size - s->used < 4 && refill(s, e)) return -1; /* the longest character */
        size_t left = s->in.size - s->used;
        if (left == 0) return 0;
        char *in = (char *)s->in.data + s->used;
        bool stopped = iconv(s->charset, &in, &left, &out, &room) == (size_t)-1 && errno != E2BIG;
        s->used = s->in.size - left;
        if (stopped && room == size_bytes && (errno != EINVAL || s->ended))
            return error_set(e, "%s looks like UTF-16, but is not valid; save it as UTF-8", s->name);
    }
    return (ssize_t)(size_bytes - room);
}

/* UTF-16 has a byte order mark, or its first characters, which are ASCII in a history, have a zero beside them. */
static const char *encoding_of(struct bytes begin) {
    static const struct {
        const char *mark;
        size_t size;
        const char *encoding;
    } marks[] = {{"\xff\xfe\0\0", 4, "UTF-32"},
                 {"\0\0\xfe\xff", 4, "UTF-32"},
                 {"\xff\xfe", 2, "UTF-16"},
                 {"\xfe\xff", 2, "UTF-16"}};
    const uint8_t *at = begin.data;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        if (begin.size >= marks[i].size && memcmp(at, marks[i].mark, marks[i].size) == 0) return marks[i].encoding;
    if (begin.size < 4) return nullptr;
    if (at[0] && !at[1] && at[2] && !at[3]) return "UTF-16LE";
    return !at[0] && at[1] && !at[2] && at[3] ? "UTF-16BE" : nullptr;
}

static int refuse_other(struct bytes begin, const char *name, struct error *e) {
    static const struct {
        const char *magic, *what;
    } others[] = {
        {"\x28\xb5\x2f\xfd", "is compressed with zstd: unpack it first"},
        {"\xfd"
         "7zXZ",
         "is compressed with xz: unpack it first"},
        {"BZh", "is compressed with bzip2: unpack it first"},
        {"PK\x03\x04", "is a zip archive: unpack it first"},
        {"SQLite format 3", "is a database; to read a run from a run database, name the run and add --out DIR"},
        {"JEPSEN", "is in Jepsen's binary format, which harrow cannot read. Use the history.edn of the run. An aborted "
                   "run has none: name an older run, or write it in the REPL of the test with "
                   "(jepsen.store/write-history! (jepsen.store/test \"DIR\"))"},
    };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (text_begins_with(begin, bytes_str(others[i].magic))) return error_set(e, "%s %s", name, others[i].what);
    return 0;
}

/* If `begin` shows compression or another encoding, sets *out to a decoder that owns `below`. Otherwise leaves *out. */
static int source_decode(struct source *below, struct bytes begin, const char *name, struct source **out,
                         struct error *e) {
    bool packed = begin.size >= 2 && memcmp(begin.data, "\x1f\x8b", 2) == 0;
    const char *encoding = packed ? nullptr : encoding_of(begin);
    if (!packed && !encoding) return refuse_other(begin, name, e);
    struct source *s = xcalloc(1, sizeof *s);
    *s = (struct source){.name = name, .below = below, .ended = !below, .in_member = packed, .fd = -1};
    *out = s;
    buffer_append(&s->in, begin.data, begin.size);
    s->read = packed ? read_unpacked : read_converted;
    if (packed && inflateInit2(&s->unpacker, 16 + MAX_WBITS) != Z_OK) return error_set(e, "cannot initialize zlib");
    if (encoding) s->charset = iconv_open("UTF-8", encoding);
    if (!encoding || s->charset != (iconv_t)-1) return 0;
    s->charset = nullptr;
    return error_set(e, "%s is encoded in %s, which this system cannot convert; save it as UTF-8", name, encoding);
}

static void source_free(struct source *s) {
    if (!s) return;
    source_free(s->below);
    if (s->read == read_unpacked) inflateEnd(&s->unpacker);
    if (s->charset) iconv_close(s->charset);
    buffer_free(&s->in);
    free(s);
}

#define RESERVE_FILE_BYTES_MIN ((uint64_t)16 << 20)
#define RESERVE_LOOK_BYTES_MIN ((uint64_t)16 << 10)

struct text text_in_memory(struct bytes text, const char *name) {
    static const uint8_t nothing[1];
    const uint8_t *data = text.size ? text.data : nothing;
    return (struct text){.at = data, .end = data + text.size, .whole = true, .name = name};
}

int text_more(struct text *t, struct error *e) {
    if (t->whole) return 0;
    size_t left = (size_t)(t->end - t->at);
    struct buffer *b = &t->buffer;
    if (left) memmove(b->data, t->at, left);
    b->size = left;
    /* Half of it free: what is read twice, because its end was missing, is then read twice in all. */
    if (left + t->slack >= b->capacity / 2) buffer_reserve(b, b->capacity + TEXT_PIECE_BYTES);
    ssize_t more;
    do { /* a pipe delivers little at a time, and a huge record must not be parsed again for each piece */
        more = source_read(t->source, b->data + b->size, b->capacity - t->slack - b->size, e);
        if (more > 0) b->size += (size_t)more;
    } while (more > 0 && left > TEXT_PIECE_BYTES && b->size < left + left / 2);
    t->whole = more == 0;
    t->read_bytes += b->size - left;
    memset(b->data + b->size, 0, t->slack);
    t->at = b->data;
    t->end = b->data + b->size;
    t->lines_end = nullptr;
    return more < 0 ? -1 : b->size > left;
}

int text_start(struct text *t, struct error *e) {
    for (;;) {                                                          /* a packed file may be encoded, too */
        while (!t->whole && (size_t)(t->end - t->at) < TEXT_LOOK_BYTES) /* a pipe may deliver less at a time */
            if (text_more(t, e) < 0) return -1;
        struct bytes begin = bytes_of(t->at, (size_t)(t->end - t->at));
        struct source *decoded = nullptr;
        int rc = source_decode(t->source, begin, t->name, &decoded, e);
        if (!decoded) {
            if (rc) return -1;
            break;
        }
        *t = (struct text){.name = t->name,
                           .files = t->files,
                           .file = t->file,
                           .lines_before = t->lines_before,
                           .slack = TEXT_SLACK_BYTES,
                           .source = decoded,
                           .buffer = t->buffer};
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
        const uint8_t *newline = size > looked_at ? memchr(t->at + looked_at, '\n', size - looked_at) : nullptr;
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
