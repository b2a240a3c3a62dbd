/* The clocks of hosts, deadlines on them, and the calls that read a clock or sleep. */
#include <errno.h>
#include <time.h>

#include "harness/hosts/simulated/kernel/internal.h"

#define SECONDS_MAX (UINT64_C(1) << 33) /* a longer timeout never expires */

__extension__ typedef __int128 wide;

int64_t clock_offset_ns(const struct kernel *k, const struct host_state *h, int clock) {
    if (clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID) return 0;
    int64_t drifted =
        h->drifted_ns + (int64_t)((wide)(k->now_ns - h->drift_from_ns) * h->clock.drift_ppm / (int64_t)PPM);
    bool wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
    if (!wall) return (int64_t)MONOTONIC_START_NS + drifted;
    return (int64_t)KERNEL_WALL_START_NS + h->wall_ns + h->clock.wall_offset_ns + drifted;
}

void kernel_set_clock(struct kernel *k, uint8_t host, struct clock_condition c) {
    struct host_state *h = &k->hosts[host];
    h->drifted_ns = clock_offset_ns(k, h, CLOCK_MONOTONIC) - (int64_t)MONOTONIC_START_NS;
    h->drift_from_ns = k->now_ns;
    h->clock = c;
    for (size_t i = 0; i < k->programs_count; i++)
        if (k->programs[i]->host == host) k->programs[i]->clock_ns = NEVER;
    waits_reschedule(k, host);
}

static uint64_t time_on(const struct kernel *k, uint8_t host, enum time_base base) {
    if (base == TIME_SIMULATED) return k->now_ns;
    return k->now_ns +
           (uint64_t)clock_offset_ns(k, &k->hosts[host], base == TIME_WALL ? CLOCK_REALTIME : CLOCK_MONOTONIC);
}

static uint64_t remaining_ns(const struct kernel *k, uint8_t host, struct deadline d) {
    uint64_t now_ns = time_on(k, host, d.base);
    return d.ns > now_ns ? d.ns - now_ns : 0;
}

uint64_t deadline_time_ns(const struct kernel *k, uint8_t host, struct deadline d) {
    if (d.base == TIME_NEVER) return NEVER;
    uint64_t left_ns = remaining_ns(k, host, d);
    int64_t drift_ppm = d.base == TIME_SIMULATED ? 0 : k->hosts[host].clock.drift_ppm;
    if (!drift_ppm || !left_ns) return k->now_ns + left_ns;
    if (drift_ppm <= -(int64_t)PPM) return NEVER;
    wide real_ns = (wide)(left_ns + 2) * (int64_t)PPM / ((int64_t)PPM + drift_ppm) + 1; /* rounds up generously */
    return real_ns < (wide)(NEVER - k->now_ns) ? k->now_ns + (uint64_t)real_ns : NEVER;
}

bool deadline_has_passed(const struct thread *t) {
    return t->deadline.base != TIME_NEVER && !remaining_ns(t->k, t->program->host, t->deadline);
}

struct deadline deadline_after(const struct thread *t, uint64_t duration_ns) {
    return (struct deadline){TIME_MONOTONIC, time_on(t->k, t->program->host, TIME_MONOTONIC) + duration_ns};
}

/* Reads a timespec or timeval into a deadline on `base`. */
static bool read_time(struct thread *t, uint64_t at, uint64_t unit_ns, enum time_base base, struct deadline *out) {
    uint64_t time[2];
    *out = (struct deadline){TIME_NEVER};
    if (!at) return true;
    bool is_mapped = memory_read(t, at, time, sizeof time);
    if (!is_mapped || time[0] > INT64_MAX || time[1] >= (unit_ns == 1 ? NS_PER_S : UINT32_MAX)) {
        syscall_return(t, is_mapped ? -EINVAL : -EFAULT);
        return false;
    }
    if (time[0] < SECONDS_MAX) *out = (struct deadline){base, time[0] * NS_PER_S + time[1] * unit_ns};
    return true;
}

bool deadline_read_relative(struct thread *t, uint64_t at, uint64_t unit_ns, struct deadline *out) {
    if (!read_time(t, at, unit_ns, TIME_MONOTONIC, out)) return false;
    if (out->base) *out = deadline_after(t, out->ns);
    return true;
}

bool deadline_read_absolute(struct thread *t, uint64_t at, enum time_base base, struct deadline *out) {
    return read_time(t, at, 1, base, out);
}

static void write_time(const struct thread *t, uint64_t at, uint64_t ns, uint64_t unit_ns) {
    const uint64_t time[2] = {ns / NS_PER_S, ns % NS_PER_S / unit_ns};
    if (at) memory_write(t, at, time, sizeof time);
}

void deadline_write_remaining(const struct thread *t, uint64_t at, uint64_t unit_ns) {
    if (t->deadline.base) write_time(t, at, remaining_ns(t->k, t->program->host, t->deadline), unit_ns);
}

void handle_clock_read(struct thread *t) {
    uint64_t ns = read_and_advance_clock(t, t->call == CALL_clock_gettime ? (int)syscall_arg(t, 0) : CLOCK_REALTIME);
    uint64_t seconds = ns / NS_PER_S;
    if (t->call == CALL_clock_gettime) write_time(t, syscall_arg(t, 1), ns, 1);
    if (t->call == CALL_gettimeofday) write_time(t, syscall_arg(t, 0), ns, NS_PER_US);
    if (t->call == CALL_time && syscall_arg(t, 0)) memory_write(t, syscall_arg(t, 0), &seconds, sizeof seconds);
    syscall_return(t, t->call == CALL_time ? (int64_t)seconds : 0);
}

void handle_sleep(struct thread *t) {
    int time_arg = t->call == CALL_nanosleep ? 0 : 2;
    bool absolute = time_arg && syscall_arg(t, 1) & TIMER_ABSTIME;
    if (!t->wake) {
        enum time_base base = syscall_arg(t, 0) == CLOCK_REALTIME ? TIME_WALL : TIME_MONOTONIC;
        if (!syscall_arg(t, time_arg)) return; /* Linux returns EFAULT */
        if (absolute ? !deadline_read_absolute(t, syscall_arg(t, time_arg), base, &t->deadline)
                     : !deadline_read_relative(t, syscall_arg(t, time_arg), 1, &t->deadline))
            return;
        go_adjust_sleep(t);
        if (deadline_has_passed(t)) throttle_count_fruitless(t);
    }
    if (t->wake && deadline_has_passed(t)) {
        syscall_return(t, 0);
    } else if (signal_interrupts(t)) {
        if (!absolute) deadline_write_remaining(t, syscall_arg(t, time_arg + 1), 1);
        syscall_interrupt(t, RESTART_WITHOUT_HANDLER);
    } else {
        thread_wait(t, WAIT_TIME);
    }
}
