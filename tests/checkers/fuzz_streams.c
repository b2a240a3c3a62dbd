/* Watches and logs that no system would produce: the histories of the benchmark, of which some bytes choose the shape,
 * with values replaced at random. Whatever they are, the checks must come to a verdict within their limits. */
/* Runs in CI: 200, since the histories are large. */
#include <sanitizer/allocator_interface.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "checkers/streams/streams.h"
#include "harness/cli/bench/histories.h"

/* Beside the deadline. Sanitizers make all of it slower, and a deadline that is near leaves 25 ms to explain. */
#define LATE_NS_MAX (300 * NS_PER_MS)
#define OPS_LARGE 100000u

static size_t allocated_bytes, allocated_bytes_max;

/* A block that is freed right after another was allocated is realloc's: it does not count twice. */
static void note_malloc(const volatile void *memory, size_t size) {
    if (allocated_bytes > allocated_bytes_max) allocated_bytes_max = allocated_bytes;
    allocated_bytes += size;
}

static void note_free(const volatile void *memory) {
    if (memory) allocated_bytes -= __sanitizer_get_allocated_size(memory);
}

static struct bench_shape decode(struct reader *in) {
    static const uint32_t often[] = {0, 10000, 500000, 1000000};
    struct bench_shape s = {.clients = 1 + read_u8(in) % 20u};
    s.info_ppm = often[read_u8(in) % 4];
    uint8_t size = read_u8(in);
    s.ops = size == 201 ? OPS_LARGE : 10u << size % 8;
    s.keys = read_u8(in) % 4 ? 1 + read_u8(in) % 10u : s.ops;
    s.stale = read_u8(in) % 2;
    return s;
}

/* Another value of the history, but for lists that lie behind: they could hold this one. */
static struct value other_value(struct history *h, struct prng *p, uint32_t at) {
    switch (prng_below(p, 5)) {
    case 0: return VALUE_OF_NIL;
    case 1: return VALUE_OF_INT((int64_t)prng_next(p));
    case 2: return VALUE_OF_INT((int64_t)prng_below(p, 20));
    case 3: return (struct value){.kind = VALUE_STRING, .string = (uint32_t)prng_below(p, h->strings.count)};
    default: return h->pool[prng_below(p, at + 1)];
    }
}

static void spoil(struct history *h, struct prng *p, uint32_t changes) {
    for (uint32_t i = 0; i < changes && h->pool_count; i++) {
        uint32_t op = (uint32_t)prng_below(p, h->count), at = (uint32_t)prng_below(p, h->pool_count);
        uint64_t what = prng_below(p, 8);
        if (what == 0) h->argument[op] = other_value(h, p, h->pool_count - 1);
        if (what == 1 && h->status[op] == OP_OK) h->result[op] = other_value(h, p, h->pool_count - 1);
        if (what == 2) h->f[op] = h->f[prng_below(p, h->count)];
        if (what == 3) h->status[op] = OP_FAIL;
        if (what > 3) h->pool[at] = other_value(h, p, at);
    }
}

static void judge(const struct history *h, bool logs, const struct check_options *o) {
    struct check_result r;
    size_t before = allocated_bytes_max = allocated_bytes;
    uint64_t start_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    (logs ? check_log : check_watch)(h, o, &r);
    uint64_t took_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns;
    note_malloc(nullptr, 0);
    size_t bytes = allocated_bytes_max - before;
    if (getenv("FUZZ_VERBOSE"))
        fprintf(stderr, "%s %6u operations: %s, %4llu of %4llu ms, %6.2f of %3llu MiB: %.150s\n", r.name, h->count,
                verdict_name(r.verdict), (unsigned long long)(took_ns / NS_PER_MS), (unsigned long long)o->deadline_ms,
                (double)bytes / (1 << 20), (unsigned long long)(o->memory_bytes_max >> 20), r.detail);
    assert(r.detail && !strchr(r.detail, '\n') && (r.verdict != VERDICT_INVALID || r.ops_count > 0));
    for (uint32_t i = 0; i < r.ops_count; i++) assert(r.ops[i] < h->count && (i == 0 || r.ops[i - 1] < r.ops[i]));
    assert(took_ns <= o->deadline_ms * NS_PER_MS + LATE_NS_MAX);
    assert(bytes <= o->memory_bytes_max / 10 * 11);
    check_result_free(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static bool started;
    if (!started && !__sanitizer_install_malloc_and_free_hooks(note_malloc, note_free)) abort();
    started = true;
    struct reader in = {.data = data, .size = size};
    bool logs = read_u8(&in) % 2;
    struct check_options o = {.deadline_ms = 10u << read_u8(&in) % 4};
    o.memory_bytes_max = UINT64_C(1) << 20 << read_u8(&in) % 8;
    uint8_t changes = read_u8(&in);
    struct bench_shape shape = decode(&in);
    struct prng p;
    prng_seed(&p, read_u64(&in), 3);
    struct history *h = (logs ? bench_logs : bench_watches)(&shape, prng_next(&p));
    spoil(h, &p, changes % 2 ? 0 : changes / 32);
    judge(h, logs, &o);
    history_free(h);
    return 0;
}
