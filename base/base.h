/* The lowest layer, which all others use: errors, byte strings, arenas, seeded random streams, fixed-point arithmetic,
 * an event heap, hashing, an integer map, and the interface of disks.
 *
 * Nothing here knows about replication, the time of day, threads or files. The same calls give the same results with
 * every compiler and processor, so no result depends on floating point or on an address.
 *
 * Names end in their unit: _ns is nanoseconds, _ppm is parts per million, _bytes and size are bytes. */
#pragma once

#include <assert.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define NS_PER_US UINT64_C(1000)
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S UINT64_C(1000000000)
#define PPM UINT64_C(1000000)

#define PRINTF_LIKE(format_at, args_at) __attribute__((format(printf, format_at, args_at)))
/* For the path of a message through the simulator, where they save over 5 % of the instructions together. */
#define ALWAYS_INLINE inline __attribute__((always_inline))
#define NEVER_INLINE __attribute__((noinline))

__extension__ typedef unsigned __int128 u128;

static inline double ns_to_seconds(uint64_t ns) {
    return (double)ns / 1e9;
}

struct error {
    char text[1024]; /* what is wrong, where, what to do; empty when there was no error */
};

/* Formats into e (which may be NULL) and returns -1, so that a function can `return error_set(e, ...)`. */
int error_set(struct error *e, const char *format, ...) PRINTF_LIKE(2, 3);

/* Like malloc, calloc and realloc, but they call out_of_memory instead of returning NULL. Release with free(). */
void *xmalloc(size_t size);
void *xmalloc_large(size_t size); /* asks for huge pages if the size is several megabytes */
void *xcalloc(size_t count, size_t size);
void *xrealloc(void *old, size_t size);
char *xstrdup(const char *text);
char *xformat(const char *format, ...) PRINTF_LIKE(1, 2); /* the caller frees the string */
char *xvformat(const char *format, va_list args);
/* An array doubles until it has ARRAY_LARGE_BYTES. Then it grows by an eighth, so that little of a limited address
 * space is unused. That is cheap, because realloc moves the pages of such an array without copying them. */
#define ARRAY_LARGE_BYTES ((size_t)32 << 20)
#define ARRAY_GROWN(capacity, item_size)                                                                               \
    ((capacity) * (item_size) < ARRAY_LARGE_BYTES ? 2 * (capacity) : (capacity) + (capacity) / 8 + 1)
/* Makes room for one more item in a growing array. `capacity` is the variable that holds its allocated length. */
#define ARRAY_ROOM(items, count, capacity)                                                                             \
    do {                                                                                                               \
        if ((count) == (capacity)) {                                                                                   \
            (capacity) = (capacity) ? ARRAY_GROWN(capacity, sizeof *(items)) : 16;                                     \
            assert((capacity) > (count));                                                                              \
            (items) = xrealloc((items), (capacity) * sizeof *(items));                                                 \
        }                                                                                                              \
    } while (0)
/* Like ARRAY_ROOM, for a queue that starts at `first`. Moves the items to the front once half of the array is free,
 * because under steady load the queue is never empty. */
#define QUEUE_ROOM(items, first, count, capacity)                                                                      \
    do {                                                                                                               \
        if (2 * (first) >= (count)) {                                                                                  \
            (count) -= (first);                                                                                        \
            if (count) memmove((items), (items) + (first), (size_t)(count) * sizeof *(items));                         \
            (first) = 0;                                                                                               \
        }                                                                                                              \
        ARRAY_ROOM(items, count, capacity);                                                                            \
    } while (0)
/* Prints a message and calls memory_exhausted, which is abort() by default. */
_Noreturn void out_of_memory(size_t size);
extern void (*memory_exhausted)(void);

/* A bump allocator for many small allocations with the same lifetime. arena_reset keeps the blocks for reuse. */
struct arena_block;
struct arena {
    struct arena_block *first, *current;
    size_t block_size; /* 0 means 64 KiB */
    size_t held_bytes; /* the size of all blocks, used or not */
};
void *arena_alloc(struct arena *a, size_t size); /* aligned to 16, not cleared */
void *arena_copy(struct arena *a, const void *data, size_t size);
void arena_reset(struct arena *a);
void arena_free(struct arena *a);

/* Comparators for qsort. An item is a number, or a struct that begins with one. */
int order_u32(const void *a, const void *b);
int order_u64(const void *a, const void *b);
int order_double(const void *a, const void *b);
int order_strings(const void *a, const void *b); /* the same for a char * */

/* Declares `index` as the first number below `to`, starting at `from`, for which the expression `is_before` is false,
 * or as `to` if there is none. The expression uses `index`, and must be true only for a prefix of the range. */
#define BISECT(type, index, from, to, is_before)                                                                       \
    type index = (from);                                                                                               \
    for (type low_ = index, high_ = (to); (index = low_ + (high_ - low_) / 2) < high_;)                                \
        if (is_before)                                                                                                 \
            low_ = index + 1;                                                                                          \
        else                                                                                                           \
            high_ = index

struct bytes { /* does not own the data */
    const uint8_t *data;
    size_t size;
};
static inline struct bytes bytes_of(const void *data, size_t size) {
    return (struct bytes){(const uint8_t *)data, size};
}
static inline struct bytes bytes_str(const char *text) {
    return bytes_of(text, strlen(text));
}
static inline bool bytes_equal(struct bytes a, struct bytes b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/* A growing byte buffer; zero-initialise, buffer_free at the end. */
struct buffer {
    uint8_t *data;
    size_t size, capacity;
};
void buffer_grow(struct buffer *b, size_t more);
static inline void buffer_reserve(struct buffer *b, size_t more) {
    if (more > b->capacity - b->size) buffer_grow(b, more);
}
void buffer_append(struct buffer *b, const void *data, size_t size);
void buffer_printf(struct buffer *b, const char *format, ...) PRINTF_LIKE(2, 3);
void buffer_seconds(struct buffer *b, const char *before, uint64_t ns); /* exact, without trailing zeros: "1.25" */
char *buffer_text(struct buffer *b); /* NUL-terminated; valid until the buffer changes */
void buffer_free(struct buffer *b);
static inline const char *plural(uint64_t count) { /* the suffix for a noun that follows this count */
    return count == 1 ? "" : "s";
}

/* Appends to the string in an array of `size` bytes, and cuts what does not fit. */
void string_append(char *text, size_t size, const char *format, ...) PRINTF_LIKE(3, 4);
/* Returns the size of the first UTF-8 sequence (RFC 3629), or 0 if it is invalid, overlong or a surrogate. */
size_t utf8_size(struct bytes text);
/* Replaces by '?' each byte of a control character, and each that is not valid UTF-8. The second keeps newlines. */
void make_printable(char *text);
void make_lines_printable(char *text);
/* Returns the size of the longest prefix that has at most size_max bytes and cuts no character, for "%.*s". */
int utf8_prefix(const char *text, size_t size_max);
void utf8_put(struct buffer *out, uint32_t code);
#define BASE64_SIZE(size) (((size) + 2) / 3 * 4)
extern const char base64_alphabet[65];
void base64_encode(struct bytes in, char *out); /* RFC 4648: writes BASE64_SIZE characters, and no NUL */
/* Suggests a name for a misspelt one: a name that differs in few letters or begins with it. Returns NULL if none
 * does. */
const char *nearest_name(const char *typed, const char *const *names, size_t count);
/* Sets an error such as: there is no target "rafft"; did you mean raft? `harrow targets` lists them
 * `kind` is "target" here, and `nearest` may be NULL. Returns -1. */
int error_no_such(struct error *e, const char *kind, const char *typed, const char *nearest);

/* Little-endian writer into memory the caller owns. After an overflow nothing more is written and `failed` stays
 * set. */
struct writer {
    uint8_t *data;
    size_t size, capacity;
    bool failed;
};
/* The counterpart of `struct writer`. Past the end, every read returns zero and `failed` stays set. */
struct reader {
    const uint8_t *data;
    size_t size, offset;
    bool failed;
};

static inline uint8_t *writer_claim(struct writer *w, size_t size) {
    if (w->failed || size > w->capacity - w->size) {
        w->failed = true;
        return nullptr;
    }
    uint8_t *at = w->data + w->size;
    w->size += size;
    if (size && !at) __builtin_unreachable(); /* lets the compiler drop the callers' tests for NULL */
    return at;
}
static inline const uint8_t *reader_take(struct reader *r, size_t size) {
    if (r->failed || size > r->size - r->offset) {
        r->failed = true;
        return nullptr;
    }
    const uint8_t *at = r->data + r->offset;
    r->offset += size;
    if (size && !at) __builtin_unreachable();
    return at;
}
/* harrow builds only for little-endian machines, so the wire order is the memory order. */
static inline void write_u8(struct writer *w, uint8_t v) {
    uint8_t *at = writer_claim(w, 1);
    if (at) *at = v;
}
static inline void write_u16(struct writer *w, uint16_t v) {
    uint8_t *at = writer_claim(w, 2);
    if (at) memcpy(at, &v, 2);
}
static inline void write_u32(struct writer *w, uint32_t v) {
    uint8_t *at = writer_claim(w, 4);
    if (at) memcpy(at, &v, 4);
}
static inline void write_u64(struct writer *w, uint64_t v) {
    uint8_t *at = writer_claim(w, 8);
    if (at) memcpy(at, &v, 8);
}
static inline void write_bytes(struct writer *w, struct bytes b) { /* u32 length, then the bytes */
    write_u32(w, (uint32_t)b.size);
    uint8_t *at = writer_claim(w, b.size);
    if (at && b.size) memcpy(at, b.data, b.size);
}
static inline uint8_t read_u8(struct reader *r) {
    const uint8_t *at = reader_take(r, 1);
    return at ? *at : 0;
}
static inline uint16_t read_u16(struct reader *r) {
    uint16_t v = 0;
    const uint8_t *at = reader_take(r, 2);
    if (at) memcpy(&v, at, 2);
    return v;
}
static inline uint32_t read_u32(struct reader *r) {
    uint32_t v = 0;
    const uint8_t *at = reader_take(r, 4);
    if (at) memcpy(&v, at, 4);
    return v;
}
static inline uint64_t read_u64(struct reader *r) {
    uint64_t v = 0;
    const uint8_t *at = reader_take(r, 8);
    if (at) memcpy(&v, at, 8);
    return v;
}
static inline struct bytes read_bytes(struct reader *r) { /* points into the reader's memory */
    uint32_t size = read_u32(r);
    const uint8_t *at = reader_take(r, size);
    return at ? bytes_of(at, size) : bytes_of(nullptr, 0);
}

uint64_t hash_bytes(struct bytes b, uint64_t seed);
static inline uint64_t hash_u64(uint64_t x) { /* the finalizer of SplitMix64 (Steele et al., OOPSLA 2014) */
    x += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}
static inline uint64_t hash_mix(uint64_t h, uint64_t x) { /* a rolling hash; the order of the words matters */
    return hash_u64(h ^ hash_u64(x)) + h;
}

/* An open-addressing map from uint64_t to uint64_t. It has no iteration, so that hash order cannot affect a run. */
struct map64 {
    struct {
        uint64_t key, value;
    } *slots;
    uint8_t *used;
    size_t count, capacity; /* capacity is zero or a power of two */
};
uint64_t *map64_get(const struct map64 *m, uint64_t key);           /* NULL when absent; valid until the next put */
uint64_t *map64_put(struct map64 *m, uint64_t key, bool *inserted); /* returns the value, zero if it is new */
void map64_clear(struct map64 *m);                                  /* keeps the memory */
/* The peak memory while `more` new keys are inserted. A growing map holds both the old table and the new one. */
uint64_t map64_bytes(const struct map64 *m, uint64_t more);
void map64_free(struct map64 *m);

/* Histograms in the style of HdrHistogram (Tene). Each value below 2^(part_bits + 1) has its own bucket, and each power
 * of two above that has 2^part_bits buckets. */
uint32_t histogram_bucket(uint64_t value, uint32_t part_bits);
uint64_t histogram_bucket_max(uint32_t bucket, uint32_t part_bits); /* the greatest value in it */

#define HISTOGRAM_PART_BITS 10u /* the relative error is below 0.1 % */
struct histogram {              /* zero-initialise; too large for the stack */
    uint64_t count, max;
    uint64_t buckets[(64u - HISTOGRAM_PART_BITS + 1) << HISTOGRAM_PART_BITS];
};
void histogram_add(struct histogram *h, uint64_t value);
/* Returns the value of rank ceil(count * permille / 1000), or 0 if the histogram is empty. */
uint64_t histogram_quantile(const struct histogram *h, uint64_t permille);

struct prng {
    uint64_t s[4];
};
/* Seeds a xoshiro256** generator (Blackman and Vigna 2018). The streams of one seed are independent: a draw from one
 * does not affect the others. */
void prng_seed(struct prng *p, uint64_t seed, uint64_t stream);
static inline uint64_t prng_next(struct prng *p) {
    uint64_t *s = p->s, x = s[1] * 5;
    uint64_t result = ((x << 7) | (x >> 57)) * 9, t = s[1] << 17;
    s[2] ^= s[0];
    s[3] ^= s[1];
    s[1] ^= s[2];
    s[0] ^= s[3];
    s[2] ^= t;
    s[3] = (s[3] << 45) | (s[3] >> 19);
    return result;
}
uint64_t prng_below(struct prng *p, uint64_t bound);                /* uniform in [0, bound); bound > 0 */
uint64_t prng_between(struct prng *p, uint64_t low, uint64_t high); /* uniform in [low, high] */
bool prng_chance(struct prng *p, uint32_t ppm);                     /* true with probability ppm / 1e6 */
uint64_t prng_exponential(struct prng *p, uint64_t mean);           /* fixed point; capped at 32 times the mean */

/* Fixed point with 32 fractional bits, exact to about 2^-30: log2 of x > 0, and 2^x. */
int64_t fixed_log2(uint64_t x_q32);
uint64_t fixed_exp2(int64_t x_q32);

/* Ranks 0..n-1 with weight 1 / (rank + 1)^exponent; exponent in thousandths (990 is the usual 0.99). */
struct zipf {
    uint64_t *cumulative; /* owned */
    uint32_t n;
};
void zipf_init(struct zipf *z, uint32_t n, uint32_t exponent_permille);
uint32_t zipf_draw(const struct zipf *z, struct prng *p);
void zipf_free(struct zipf *z);

struct heap_item {
    uint64_t time_ns;
    uint64_t sequence; /* unique: makes the order total */
    uint64_t payload;  /* chosen by the caller */
};
enum { HEAP_FRONT_MAX = 40 };
struct heap { /* ordered by (time, sequence); zero-initialise, heap_free at the end */
    size_t count;
    size_t front_count, capacity;
    struct heap_item front[HEAP_FRONT_MAX]; /* earlier than all of `items`; sorted, the earliest last */
    struct heap_item *items;                /* the others */
    bool hole;                              /* the last pop from `items` left its first place empty */
};
void heap_place(struct heap *h, uint64_t time_ns, uint64_t sequence, uint64_t payload); /* private to heap_push */
static inline void heap_push(struct heap *h, struct heap_item item) {
    heap_place(h, item.time_ns, item.sequence, item.payload); /* passed in registers; copying the struct is slower */
}
void heap_close_hole(struct heap *h);                     /* private to heap_pop and heap_top */
static inline struct heap_item heap_pop(struct heap *h) { /* h->count > 0 */
    assert(h->count > 0);
    if (h->front_count) {
        h->count--;
        return h->front[--h->front_count];
    }
    if (h->hole) heap_close_hole(h);
    h->count--;
    h->hole = true;
    return h->items[0];
}
static inline const struct heap_item *heap_top(struct heap *h) { /* NULL if empty; valid until the next call */
    if (h->front_count) return &h->front[h->front_count - 1];
    if (h->hole) heap_close_hole(h);
    return h->count ? &h->items[0] : nullptr;
}
void heap_clear(struct heap *h); /* keeps its memory */
void heap_free(struct heap *h);

/* A flat directory of files, with only the calls that a write-ahead log needs. The simulator implements it with a
 * faulty disk, and the node process with real files. Writes are visible at once, and durable after a sync of that file.
 * Creating, renaming and removing a file are durable after sync_dir. Calls return 0 or a negative errno. */
#define DISK_NAME_MAX 63
struct disk {
    const struct disk_ops *ops;
};
struct disk_ops {
    int (*open)(struct disk *d, const char *name, bool create, uint32_t *file); /* a handle that lasts until close */
    int (*close)(struct disk *d, uint32_t file);
    int (*size)(struct disk *d, uint32_t file, uint64_t *size);
    /* Reads exactly size bytes at offset; -EIO past the end or on a latent error. */
    int (*read)(struct disk *d, uint32_t file, uint64_t offset, void *data, size_t size);
    int (*write)(struct disk *d, uint32_t file, uint64_t offset, const void *data, size_t size);
    int (*truncate)(struct disk *d, uint32_t file, uint64_t size);
    /* Starts to make the file durable, and also its name if the file is new. The driver reports completion with the
     * same cookie, exactly once unless the node dies first, and never before this call returns. */
    int (*sync)(struct disk *d, uint32_t file, uint64_t cookie);
    int (*sync_now)(struct disk *d, uint32_t file); /* a blocking sync, for recovery only */
    int (*remove)(struct disk *d, const char *name);
    int (*sync_dir)(struct disk *d); /* blocks; cheap in the simulator */
    /* Lists the names in bytewise order. Returns their number, or a negative errno. */
    int (*list)(struct disk *d, char names[][DISK_NAME_MAX + 1], size_t names_max);
};
