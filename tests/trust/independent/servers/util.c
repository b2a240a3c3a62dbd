/* Clocks, logging, byte buffers and checksummed records. */
#define _GNU_SOURCE
#include "util.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { RECORD_MARK = 0xA5, RECORD_HEADER = 13 };

static Time read_clock(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000 * MS + time.tv_nsec;
}

Time now(void) {
    return read_clock(CLOCK_MONOTONIC);
}

Time wall_time(void) {
    return read_clock(CLOCK_REALTIME);
}

static void print_line(const char *prefix, const char *format, va_list arguments) {
    char text[2048];
    vsnprintf(text, sizeof text, format, arguments);
    fprintf(stderr, "%s%s\n", prefix, text);
}

void say(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    print_line("", format, arguments);
    va_end(arguments);
}

void die(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    print_line("FATAL ", format, arguments);
    va_end(arguments);
    exit(1);
}

void *reallocate(void *memory, size_t size) {
    memory = realloc(memory, size);
    if (!memory) die("out of memory");
    return memory;
}

uint32_t crc32(const void *data, size_t size) {
    static uint32_t table[256];
    if (!table[1]) {
        for (uint32_t i = 0; i < 256; i++) {
            uint32_t value = i;
            for (int bit = 0; bit < 8; bit++) value = (value >> 1) ^ (value & 1 ? 0xEDB88320u : 0);
            table[i] = value;
        }
    }
    const uint8_t *bytes = data;
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < size; i++) crc = table[(crc ^ bytes[i]) & 0xFF] ^ (crc >> 8);
    return ~crc;
}

void put(Buffer *buffer, const void *data, size_t size) {
    if (size == 0) return;
    if (buffer->size + size > buffer->capacity) {
        buffer->capacity = MAX(2 * buffer->capacity, buffer->size + size);
        buffer->data = reallocate(buffer->data, buffer->capacity);
    }
    memcpy(buffer->data + buffer->size, data, size);
    buffer->size += size;
}

void put_number(Buffer *buffer, uint64_t number) {
    put(buffer, &number, sizeof number);
}

void put_slice(Buffer *buffer, Slice slice) {
    put_number(buffer, slice.size);
    put(buffer, slice.data, slice.size);
}

void put_text(Buffer *buffer, const char *format, ...) {
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    put(buffer, text, strlen(text));
}

void drop_front(Buffer *buffer, size_t size) {
    if (size == 0) return;
    buffer->size -= size;
    memmove(buffer->data, buffer->data + size, buffer->size);
}

void release(Buffer *buffer) {
    free(buffer->data);
    *buffer = (Buffer){0};
}

Slice view(const Buffer *buffer) {
    return (Slice){buffer->data, buffer->size};
}

bool same(Slice a, Slice b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

bool is_word(Slice slice, const char *word) {
    return same(slice, (Slice){(const uint8_t *)word, strlen(word)});
}

static Slice take(Slice *slice, size_t size) {
    if (size > slice->size) die("a record with a good checksum is malformed");
    Slice front = {slice->data, size};
    slice->data += size;
    slice->size -= size;
    return front;
}

uint64_t take_number(Slice *slice) {
    uint64_t number;
    memcpy(&number, take(slice, sizeof number).data, sizeof number);
    return number;
}

Slice take_slice(Slice *slice) {
    return take(slice, take_number(slice));
}

Slice take_field(Slice *slice) {
    size_t size = 0;
    while (size < slice->size && slice->data[size] != '\t') size++;
    Slice field = take(slice, size);
    if (slice->size > 0) take(slice, 1);
    return field;
}

void put_record(Buffer *buffer, Slice body) {
    uint8_t mark = RECORD_MARK;
    uint32_t header[3] = {(uint32_t)body.size, crc32(body.data, body.size), 0};
    header[2] = crc32(header, 2 * sizeof header[0]);
    put(buffer, &mark, 1);
    put(buffer, header, sizeof header);
    put(buffer, body.data, body.size);
    put(buffer, &mark, 1);
}

RecordStatus parse_record(Slice input, Slice *body, size_t *extent) {
    uint32_t header[3];
    *extent = RECORD_HEADER;
    if (input.size < RECORD_HEADER) return RECORD_SHORT;
    memcpy(header, input.data + 1, sizeof header);
    if (input.data[0] != RECORD_MARK || header[2] != crc32(header, 2 * sizeof header[0])) return RECORD_BAD;
    *extent = RECORD_HEADER + (size_t)header[0] + 1;
    if (input.size < *extent) return RECORD_SHORT;
    *body = (Slice){input.data + RECORD_HEADER, header[0]};
    bool intact = input.data[*extent - 1] == RECORD_MARK && crc32(body->data, body->size) == header[1];
    return intact ? RECORD_OK : RECORD_BAD;
}
