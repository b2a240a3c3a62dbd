/* HdrHistogram's interval log (format 1.3, encoding V2), for nanoseconds with three significant digits. The layout
 * follows HistogramLogWriter and AbstractHistogram of the Java library; Debian has none for C. */
#include <stdlib.h>
#include <zlib.h>

#include "reports/internal.h"

#define COOKIE 0x1c849313u
#define COOKIE_COMPRESSED 0x1c849314u
#define DIGITS 3u
#define PART_BITS 10u                  /* with these, harrow's buckets are those of three digits */
#define HIGHEST_NS (UINT64_C(1) << 50) /* thirteen days */
#define ONE_AS_DOUBLE UINT64_C(0x3ff0000000000000)

static void put_big_endian(struct buffer *out, uint64_t value, size_t size) {
    while (size-- > 0) buffer_append(out, &(uint8_t){(uint8_t)(value >> 8 * size)}, 1);
}

static void put_leb128(struct buffer *out, uint64_t value) {
    for (; value >= 0x80; value >>= 7) put_big_endian(out, value | 0x80, 1);
    put_big_endian(out, value, 1);
}

/* In zigzag coding: an even number is a count, and an odd one stands for a run of empty buckets. */
static void put_counts(struct buffer *out, const uint64_t *sorted, size_t count) {
    for (size_t first = 0, end = 0, next_bucket = 0; first < count; first = end) {
        uint32_t bucket = histogram_bucket(sorted[first], PART_BITS);
        while (end < count && histogram_bucket(sorted[end], PART_BITS) == bucket) end++;
        if (bucket > next_bucket) put_leb128(out, 2 * (bucket - next_bucket) - 1);
        put_leb128(out, 2 * (end - first));
        next_bucket = bucket + 1;
    }
}

void hdr_print_header(struct buffer *out, int64_t start_s) {
    buffer_printf(out,
                  "#[Written by harrow %s; values are nanoseconds]\n#[Histogram log format version 1.3]\n"
                  "#[StartTime: %ld.000 (seconds since epoch)]\n"
                  "\"StartTimestamp\",\"Interval_Length\",\"Interval_Max\",\"Interval_Compressed_Histogram\"\n",
                  HARROW_VERSION, start_s);
}

void hdr_print_interval(struct buffer *out, const char *tag, struct span when, const uint64_t *sorted, size_t count) {
    struct buffer counts = {}, plain = {}, packed = {};
    put_counts(&counts, sorted, count);
    const uint64_t header[] = {COOKIE, counts.size, 0, DIGITS, 1, HIGHEST_NS, ONE_AS_DOUBLE};
    for (size_t i = 0; i < sizeof header / sizeof *header; i++) put_big_endian(&plain, header[i], i < 4 ? 4 : 8);
    buffer_append(&plain, counts.data, counts.size);
    uLongf size = compressBound(plain.size);
    uint8_t *deflated = xmalloc(size);
    if (compress(deflated, &size, plain.data, plain.size) != Z_OK) out_of_memory(size);
    put_big_endian(&packed, COOKIE_COMPRESSED, 4);
    put_big_endian(&packed, size, 4);
    buffer_append(&packed, deflated, size);
    if (*tag) buffer_printf(out, "Tag=");
    for (const char *at = tag; *at; at++) buffer_printf(out, "%c", *at == ',' || (uint8_t)*at <= ' ' ? '_' : *at);
    buffer_printf(out, "%s%.3f,%.3f,%.3f,", *tag ? "," : "", ns_to_seconds(when.start_ns),
                  ns_to_seconds(when.end_ns - when.start_ns), (double)sorted[count - 1] / 1e6);
    buffer_reserve(out, BASE64_SIZE(packed.size));
    base64_encode(bytes_of(packed.data, packed.size), (char *)out->data + out->size);
    out->size += BASE64_SIZE(packed.size);
    buffer_printf(out, "\n");
    free(deflated);
    buffer_free(&counts);
    buffer_free(&plain);
    buffer_free(&packed);
}
