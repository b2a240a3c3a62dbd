/* Helpers that every part of the store uses: clocks, logging, byte buffers and checksummed records. */
#ifndef UTIL_H
#define UTIL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PRINTF_LIKE(text, first) __attribute__((format(printf, text, first)))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))

typedef int64_t Time; /* in nanoseconds */
#define MS INT64_C(1000000)

Time now(void); /* the monotonic clock */
Time wall_time(void);

PRINTF_LIKE(1, 2) void say(const char *format, ...);
PRINTF_LIKE(1, 2) _Noreturn void die(const char *format, ...);
void *reallocate(void *memory, size_t size);
uint32_t crc32(const void *data, size_t size);

typedef struct {
    uint8_t *data;
    size_t size, capacity;
} Buffer;

/* Bytes that somebody else owns. The take functions consume them from the front. */
typedef struct {
    const uint8_t *data;
    size_t size;
} Slice;

void put(Buffer *buffer, const void *data, size_t size);
void put_number(Buffer *buffer, uint64_t number);
void put_slice(Buffer *buffer, Slice slice); /* with its length */
PRINTF_LIKE(2, 3) void put_text(Buffer *buffer, const char *format, ...);
void drop_front(Buffer *buffer, size_t size);
void release(Buffer *buffer);

Slice view(const Buffer *buffer);
bool same(Slice a, Slice b);
bool is_word(Slice slice, const char *word);
uint64_t take_number(Slice *slice);
Slice take_slice(Slice *slice);
Slice take_field(Slice *slice); /* up to the next tab */

/* Files and peer connections hold records: a mark, the length, two checksums, the body, and the mark again. */
typedef enum { RECORD_OK, RECORD_SHORT, RECORD_BAD } RecordStatus;

void put_record(Buffer *buffer, Slice body);
/* Sets `extent` to the number of bytes that are known to belong to the record, even if the record is bad. */
RecordStatus parse_record(Slice input, Slice *body, size_t *extent);

#endif
