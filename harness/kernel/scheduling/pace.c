/*
 * Makes time pass for threads that do not wait. Simulated time advances only when all threads wait, so a loop that
 * polls for a packet would otherwise keep that packet from ever arriving.
 *
 * Each system call therefore has a small cost. Two shortcuts keep a run affordable when a thread never waits: skip_ns
 * and call_cost_ns. They only make a thread slower, as a busy Linux could, so they cannot cause a safety violation in a
 * correct program. But they can make it miss a time limit, so they report their delays.
 */
#include "harness/kernel/scheduling/scheduling.h"

#define CALL_MIN_NS 500
#define CALL_MAX_NS 1500
#define FREE_SIGACTIONS 1000u /* in a row; programs set up every signal when they start */

#define FREE_POLLS 10000u /* fruitless calls, after which a thread that has never waited is taken to be polling */
#define POLLING_SHARE 8   /* it then skips this fraction of the time since anything happened */
#define SKIP_MAX_NS (5 * NS_PER_MS)
#define REPORTED_NS_MIN NS_PER_MS /* Linux delays a thread by less than this, too */

#define FREE_CALLS 500000u   /* of a node without a break, after which its calls are slowed down */
#define FREE_REPEATS 5000u   /* the same for the calls of a thread in a loop */
#define BLOCK_BYTES_MIN 512u /* the block of dd */
#define SLOW_CALL_NS (50 * NS_PER_US)
#define BREAK_NS (200 * NS_PER_US)

void pace_note_fruitless(struct thread *t) {
    t->schedule->pace.was_fruitless = true;
    t->schedule->pace.repeats = 0; /* a loop that polls skips time instead */
    t->schedule->pace.fruitless_calls += t->schedule->pace.fruitless_calls < FREE_POLLS;
}

bool pace_is_polling(const struct thread *t) {
    return t->schedule->pace.fruitless_calls == FREE_POLLS;
}

/* Something has happened, so the next skips are short again. A thread that only ever polls was waiting for this, and
 * has lost nothing by skipping. One that can also block would have blocked if it were idle, so its skips still
 * count. */
static void end_skipping(struct thread *t) {
    t->schedule->pace.idle_from_ns = t->k->now_ns;
    t->schedule->pace.seen_events = host_of(t)->events;
    if (!t->schedule->pace.can_block) t->schedule->pace.skipped = (struct delay){};
}

static void report_skipped(struct thread *t) {
    if (t->schedule->pace.skipped.sum_ns < REPORTED_NS_MIN) return;
    report_delay(t, t->schedule->pace.skipped, "it polled without waiting");
    t->schedule->pace.skipped = (struct delay){};
}

/* The thread has made progress. Had an event caused that, end_skipping would have discarded the skipped time. So the
 * thread may have been working during the skips that remain, and they count as a delay. Its work is also an event
 * for the host's other threads, which may be polling for the result. */
void pace_note_work(struct thread *t) {
    host_of(t)->events++;
    report_skipped(t);
    end_skipping(t);
}

void pace_note_skip(struct thread *t, uint64_t skip_ns) {
    struct delay *d = &t->schedule->pace.skipped;
    if (!d->sum_ns) d->from_ns = t->k->now_ns;
    d->sum_ns += skip_ns;
    if (skip_ns > d->longest_ns) d->longest_ns = skip_ns;
}

void pace_note_wait(struct thread *t) {
    report_skipped(t);
    end_skipping(t);
    t->schedule->pace.skipped = (struct delay){};
    t->schedule->pace.waits_from_ns = t->k->now_ns;
}

static bool hold_until(struct thread *t, enum wait_kind wait, struct deadline deadline) {
    t->deadline = deadline;
    thread_wait(t, wait);
    return true;
}

/* A copy repeats its calls and their arguments, but gets on with its data. */
static bool moves_blocks(const struct thread *t) {
    switch (t->call) {
    case CALL_read:
    case CALL_write:
    case CALL_recvfrom:
    case CALL_sendto: return t->args[2] >= BLOCK_BYTES_MIN;
    case CALL_readv:
    case CALL_writev:
    case CALL_recvmsg:
    case CALL_sendmsg:
    case CALL_sendfile:
    case CALL_splice:
    case CALL_copy_file_range: return true;
    default: return false;
    }
}

/* Whether the thread has long made only the same few calls, with the same arguments. A program's start makes tens of
 * thousands of calls, too, but keeps naming new files and sizes. */
static bool repeats_its_calls(struct thread *t) {
    struct pace *p = &t->schedule->pace;
    if (moves_blocks(t)) p->repeats = 0;
    uint64_t hash = hash_mix(hash_mix(hash_mix(t->call, t->args[0]), t->args[1]), t->args[2]);
    for (size_t i = 0; i < RECENT_CALLS; i++)
        if (p->recent_calls[i] == hash) return ++p->repeats > FREE_REPEATS;
    p->recent_calls[p->new_calls++ % RECENT_CALLS] = hash;
    p->repeats = 0;
    return false;
}

/* The cost varies with the seed, so that seeds interleave busy threads differently. A loop whose calls succeed, such
 * as one that writes without end, is not polling and never skips. After a while, a higher cost lets it get
 * through a simulated second in 20,000 calls instead of a million. That slows down real work, so it is always
 * reported. */
static uint64_t call_cost_ns(struct thread *t) {
    struct host_state *h = host_of(t);
    if (t->k->now_ns > h->last_call_ns + BREAK_NS) h->calls_in_a_row = 0;
    h->last_call_ns = t->k->now_ns;
    bool loops = repeats_its_calls(t);
    if (++h->calls_in_a_row <= (loops ? FREE_REPEATS : FREE_CALLS))
        return prng_between(&h->cost_prng, CALL_MIN_NS, CALL_MAX_NS);
    report_delay(t, (struct delay){t->k->now_ns, SLOW_CALL_NS, SLOW_CALL_NS}, "it made calls without a break");
    return SLOW_CALL_NS;
}

/* Returns how much time a polling thread skips before its next call.
 *
 * Any event of the host ends the skip at once (WAIT_POLLING), so a thread that polls for input gets it on time. But
 * the loop may also watch the clock for a deadline that we cannot see. So a skip is only a fraction of the time
 * since the last event. For example, a loop that gives up after 8 ms is at most 1 ms late. The skips grow
 * geometrically up to SKIP_MAX_NS, and an idle second then takes 200 of them. */
static uint64_t skip_ns(struct thread *t) {
    assert(t->schedule->pace.idle_from_ns <= t->k->now_ns);
    uint64_t share_ns = (t->k->now_ns - t->schedule->pace.idle_from_ns) / POLLING_SHARE;
    bool skips = t->schedule->pace.was_fruitless && pace_is_polling(t);
    t->schedule->pace.was_fruitless = false;
    return !skips ? 0 : share_ns < SKIP_MAX_NS ? share_ns : SKIP_MAX_NS;
}

/* A call is charged once, before its handler first runs. If the thread is held here, the handler has not seen the
 * call yet. So after the hold, `wake` and the deadline are reset, and the handler treats the call as new. */
bool pace_before_call(struct thread *t) {
    bool is_repeated = t->wake;
    t->schedule->pace.sigactions = t->call == CALL_rt_sigaction ? t->schedule->pace.sigactions + 1 : 0;
    if (t->schedule->pace.sigactions && t->schedule->pace.sigactions <= FREE_SIGACTIONS) return false;

    if (t->wake &&
        (t->schedule->wait == WAIT_BUSY || t->schedule->wait == WAIT_POLLING || t->schedule->wait == WAIT_PREEMPTED)) {
        t->wake = WAKE_NONE;
        t->deadline = (struct deadline){BASE_NEVER};
    } else if (t->wake && t->schedule->wait != WAIT_CLOCK &&
               t->k->now_ns > t->schedule->pace.waits_from_ns + BREAK_NS) {
        t->schedule->pace.repeats = 0;
        t->schedule->pace.fruitless_calls = 0; /* it has really waited, so it no longer counts as polling */
        t->schedule->pace.can_block |= t->schedule->wait == WAIT_DESCRIPTORS;
    }

    if (t->schedule->pace.can_block) report_skipped(t); /* such an event loop polls only when it has work */
    if (pace_is_polling(t) && t->schedule->pace.seen_events != host_of(t)->events) end_skipping(t);
    if (!pace_is_polling(t) && !is_clock_reading(t)) pace_note_work(t);
    if (is_repeated || is_clock_reading(t)) return false;

    t->schedule->polling_until_ns = 0;
    uint64_t skipped_ns = skip_ns(t);
    bool is_ahead = clock_charge(t, call_cost_ns(t));
    if (!skipped_ns) return is_ahead && hold_until(t, WAIT_BUSY, deadline_after(t, 0));
    pace_note_skip(t, skipped_ns);
    processor_charge(t, skipped_ns);
    return hold_until(t, WAIT_POLLING, deadline_after(t, skipped_ns));
}

void handle_yield(struct thread *t) {
    pace_note_fruitless(t);
    syscall_return(t, 0);
    syscall_finish(t);
    thread_make_ready(t);
}
