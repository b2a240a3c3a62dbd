/* The budget of a check: wall time and memory. The clock is read once in 256 steps of an inner loop, and it is the
 * coarse one: that keeps the price of a step far below a nanosecond, and the overshoot at some milliseconds. */
#include "checkers/internal.h"

#include "base/clock.h"
#include "checkers/work_clock.h"

/* Far ahead of the real clock, so that code that compares a deadline with real time never reaches it. */
#define WORK_CLOCK_START_NS (UINT64_C(1) << 62)
#define WORK_TICK_NS (25 * NS_PER_US) /* about what BUDGET_WORK_MAX takes */

static thread_local uint64_t work_clock_ns; /* 0: real time counts */
static thread_local uint64_t work_tick_ns;  /* 0 unless the work clock runs */

void checks_use_work_clock(bool on) {
    work_clock_ns = on ? WORK_CLOCK_START_NS : 0;
    work_tick_ns = on ? WORK_TICK_NS : 0;
}

uint64_t checks_work_done_ns(void) {
    return work_clock_ns - WORK_CLOCK_START_NS;
}

void checks_stop_clock(void) {
    work_clock_ns = WORK_CLOCK_START_NS;
    work_tick_ns = 0;
}

struct work_clock checks_save_clock(void) {
    return (struct work_clock){work_clock_ns, work_tick_ns};
}

void checks_restore_clock(struct work_clock saved) {
    work_clock_ns = saved.now_ns;
    work_tick_ns = saved.tick_ns;
}

#define AFTER_INTERRUPT_NS NS_PER_S

static thread_local struct watch {
    const volatile sig_atomic_t *interrupts;
    uint64_t deadline_ns; /* of the real clock; 0 until an interrupt is seen */
    bool expired;
} watch;

void checks_watch_interrupts(const volatile sig_atomic_t *interrupts) {
    watch = (struct watch){.interrupts = interrupts};
}

bool checks_end_watch(void) {
    bool expired = watch.expired;
    watch = (struct watch){};
    return expired;
}

static bool is_interrupted(void) {
    if (!watch.interrupts || !*watch.interrupts) return false;
    uint64_t real_ns = clock_ns(CLOCK_MONOTONIC_COARSE);
    if (watch.deadline_ns == 0) watch.deadline_ns = real_ns + AFTER_INTERRUPT_NS;
    watch.expired = real_ns >= watch.deadline_ns;
    return watch.expired;
}

static thread_local struct allowance {
    bool applies;
    uint64_t ticks, ticks_max;
} allowance;

void checks_allow_work(uint64_t work_ns) {
    allowance = (struct allowance){.applies = true, .ticks_max = work_ns / WORK_TICK_NS};
}

static bool exceeds_allowance(void) {
    return allowance.applies && allowance.ticks > allowance.ticks_max;
}

bool checks_end_allowance(void) {
    bool exceeded = exceeds_allowance();
    allowance = (struct allowance){};
    return exceeded;
}

static bool must_stop(void) {
    return exceeds_allowance() || is_interrupted();
}

static uint64_t now_ns(clockid_t clock) {
    return work_clock_ns ? work_clock_ns : clock_ns(clock);
}

uint64_t budget_now_ns(void) {
    return now_ns(CLOCK_MONOTONIC_COARSE);
}

struct budget budget_of(const struct check_options *o) {
    uint64_t deadline_ms = o && o->deadline_ms ? o->deadline_ms : DEADLINE_MS_DEFAULT;
    uint64_t now = now_ns(CLOCK_MONOTONIC);
    uint64_t room_ms = (UINT64_MAX - now) / NS_PER_MS;
    return (struct budget){
        .start_ns = now,
        .deadline_ns = now + (deadline_ms < room_ms ? deadline_ms : room_ms) * NS_PER_MS,
        .memory_bytes_max = o && o->memory_bytes_max ? o->memory_bytes_max : MEMORY_BYTES_MAX_DEFAULT,
    };
}

struct budget budget_share(const struct budget *whole, uint64_t limit_ns) {
    struct budget share = *whole;
    share.start_ns = budget_now_ns();
    share.state = share.start_ns < whole->deadline_ns && !must_stop() ? BUDGET_LEFT : BUDGET_TIME_SPENT;
    share.ticks = 0;
    if (share.state == BUDGET_LEFT && limit_ns < share.deadline_ns - share.start_ns)
        share.deadline_ns = share.start_ns + limit_ns;
    return share;
}

struct budget budget_part(const struct budget *whole, uint32_t parts) {
    struct budget part = budget_share(whole, UINT64_MAX);
    if (part.state == BUDGET_LEFT) part.deadline_ns = part.start_ns + (part.deadline_ns - part.start_ns) / parts;
    return part;
}

#define EXPLAIN_NS_MAX (10 * NS_PER_S)
#define GRACE_NS_MIN (25 * NS_PER_MS)
#define GRACE_NS_MAX (100 * NS_PER_MS)
#define GRACE_SHARE 20

struct budget budget_to_explain(const struct budget *whole) {
    struct budget b = *whole;
    uint64_t most = now_ns(CLOCK_MONOTONIC) + EXPLAIN_NS_MAX,
             grace_ns = (whole->deadline_ns - whole->start_ns) / GRACE_SHARE;
    if (grace_ns < GRACE_NS_MIN) grace_ns = GRACE_NS_MIN;
    if (grace_ns > GRACE_NS_MAX) grace_ns = GRACE_NS_MAX;
    b.deadline_ns = b.deadline_ns < most ? b.deadline_ns + grace_ns : most;
    b.state = BUDGET_LEFT;
    return b;
}

struct check_options budget_left_as_options(const struct budget *b, const struct check_options *o) {
    struct check_options left = o ? *o : (struct check_options){};
    uint64_t now = now_ns(CLOCK_MONOTONIC);
    left.deadline_ms = (b->deadline_ns > now ? b->deadline_ns - now : 0) / NS_PER_MS + 1;
    left.memory_bytes_max = b->memory_bytes_max - b->memory_bytes;
    return left;
}

bool budget_spent_now(struct budget *b) {
    work_clock_ns += work_tick_ns;
    allowance.ticks++;
    if (b->state == BUDGET_LEFT && (budget_now_ns() >= b->deadline_ns || must_stop())) b->state = BUDGET_TIME_SPENT;
    return b->state != BUDGET_LEFT;
}

bool budget_claim(struct budget *b, uint64_t bytes) {
    if (bytes > b->memory_bytes_max - b->memory_bytes) {
        if (b->state == BUDGET_LEFT) b->state = BUDGET_MEMORY_SPENT;
        return false;
    }
    b->memory_bytes += bytes;
    return true;
}

bool budget_claim_up_to(struct budget *b, uint64_t *claimed, uint64_t bytes) {
    if (bytes <= *claimed) return true;
    if (!budget_claim(b, bytes - *claimed)) return false;
    *claimed = bytes;
    return true;
}

bool budget_grow(struct budget *b, void **items, uint32_t *capacity, size_t size) {
    uint32_t wanted = *capacity ? *capacity * 2 : 256;
    if (wanted < *capacity || !budget_claim(b, (wanted - *capacity) * size)) return false;
    *items = xrealloc(*items, wanted * size);
    *capacity = wanted;
    return true;
}

void budget_release(struct budget *b, uint64_t bytes) {
    assert(bytes <= b->memory_bytes);
    b->memory_bytes -= bytes;
}

bool memory_claim(struct memory *m, uint64_t bytes) {
    if (m->budget && !budget_claim(m->budget, bytes)) return false;
    m->claimed_bytes += bytes;
    return true;
}

static void *memory_keep(struct memory *m, void *block) {
    ARRAY_ROOM(m->blocks, m->count, m->capacity);
    return m->blocks[m->count++] = block;
}

void *memory_take(struct memory *m, uint64_t count, size_t size) {
    return memory_claim(m, (count + 1) * size) ? memory_keep(m, xmalloc_large((count + 1) * size)) : nullptr;
}

void *memory_zeros(struct memory *m, uint64_t count, size_t size) {
    return memory_claim(m, (count + 1) * size) ? memory_keep(m, xcalloc(count + 1, size)) : nullptr;
}

void *memory_nones(struct memory *m, uint64_t count, size_t size) {
    void *block = memory_take(m, count, size);
    return block ? memset(block, 0xff, (count + 1) * size) : nullptr;
}

uint32_t *memory_indexes(struct memory *m, uint32_t count) {
    uint32_t *indexes = memory_take(m, count, sizeof *indexes);
    for (uint32_t i = 0; indexes && i < count; i++) indexes[i] = i;
    return indexes;
}

void memory_free(struct memory *m) {
    for (uint32_t i = 0; i < m->count; i++) free(m->blocks[i]);
    free(m->blocks);
    if (m->budget) budget_release(m->budget, m->claimed_bytes);
    *m = (struct memory){.budget = m->budget};
}

uint64_t strings_bytes(const struct history *h) {
    const struct strings *s = &h->strings;
    return s->arena.held_bytes + map64_bytes(&s->by_hash, 1) + 2 * (uint64_t)s->capacity * sizeof *s->texts;
}

void result_set_budget_spent(const struct budget *b, struct check_result *out) {
    result_set(out, VERDICT_UNKNOWN, "the %s limit was reached", b->state == BUDGET_MEMORY_SPENT ? "memory" : "time");
}
