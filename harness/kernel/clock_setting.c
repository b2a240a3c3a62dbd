/* Faults and calls that set a host's clock or change its speed. Linux never executes these calls. */
#include <errno.h>
#include <sys/timex.h>

#include "harness/kernel/clocks.h"

#define SETTABLE_SECONDS_MAX UINT64_C(8277292036) /* Linux's limit, in the year 2232 */
#define FREQUENCY_PER_PPM 65536
#define FREQUENCY_MAX (INT64_C(500) * FREQUENCY_PER_PPM)
#define TICK_US 10000
#define TICK_CHANGE_MAX_US 1000

/* Call it before the speed of the clock changes. */
static void settle_drift(const struct kernel *k, struct host_state *h) {
    h->drifted_ns = host_drifted_ns(k, h);
    h->drift_from_ns = k->now_ns;
}

static void on_change(struct kernel *k, uint8_t host, bool jumped) {
    waits_reschedule(k, host);
    timers_on_clock_change(k, host, jumped);
}

void kernel_set_clock(struct kernel *k, uint8_t host, struct clock_condition c) {
    struct host_state *h = &k->hosts[host];
    bool jumped = c.wall_offset_ns != h->clock.wall_offset_ns;
    settle_drift(k, h);
    h->clock = c;
    on_change(k, host, jumped);
}

/* On a machine of its own, root may set the clock. */
static bool may_set_clock(struct thread *t) {
    return syscall_execute_as(t, CALL_geteuid, (uint64_t[6]){0}) == 0;
}

/* Returns 0 or a negative errno value, as the functions below do. */
static int jump_to(struct thread *t, uint64_t wall_ns) {
    struct kernel *k = t->k;
    uint8_t host = t->program->host;
    if (wall_ns / NS_PER_S >= SETTABLE_SECONDS_MAX || wall_ns < host_time_ns(k, host, TIME_MONOTONIC)) return -EINVAL;
    int64_t jump_ns = (int64_t)(wall_ns - host_time_ns(k, host, TIME_WALL));
    trace(k, "%s moves its clock by %lld us", host_name(k, host).text, (long long)(jump_ns / (int64_t)NS_PER_US));
    host_of(t)->wall_ns += jump_ns;
    clock_page_update(t);
    on_change(k, host, true);
    return 0;
}

static int set_time(struct thread *t, uint64_t at, uint64_t unit_ns) {
    uint64_t time[2], wall_ns;
    if (!memory_read(t, at, time, sizeof time)) return -EFAULT;
    if (!time_to_ns(time, unit_ns, &wall_ns)) return -EINVAL;
    return may_set_clock(t) ? jump_to(t, wall_ns) : -EPERM;
}

void handle_clock_set(struct thread *t) {
    uint64_t first = syscall_arg(t, 0);
    if (t->call == CALL_clock_settime)
        syscall_return(t, (clockid_t)first == CLOCK_REALTIME ? set_time(t, syscall_arg(t, 1), 1) : -EINVAL);
    else /* without a time, settimeofday sets only the obsolete time zone */
        syscall_return(t, first ? set_time(t, first, NS_PER_US) : may_set_clock(t) ? 0 : -EPERM);
}

static int jump_by(struct thread *t, const struct timex *x) {
    uint64_t unit_ns = x->modes & ADJ_NANO ? 1 : NS_PER_US, fraction = (uint64_t)x->time.tv_usec;
    if (fraction >= NS_PER_S / unit_ns || (uint64_t)x->time.tv_sec + SECONDS_MAX > 2 * SECONDS_MAX) return -EINVAL;
    uint64_t now_ns = host_time_ns(t->k, t->program->host, TIME_WALL);
    return jump_to(t, now_ns + (uint64_t)x->time.tv_sec * NS_PER_S + fraction * unit_ns);
}

static void tune(struct clock_tuning *c, const struct timex *x) {
    if (x->modes & ADJ_STATUS) c->status = (c->status & STA_RONLY) | (x->status & ~STA_RONLY);
    if (x->modes & ADJ_NANO) c->status |= STA_NANO;
    if (x->modes & ADJ_MICRO) c->status &= ~STA_NANO;
    if (x->modes & ADJ_MAXERROR) c->max_error_us = x->maxerror;
    if (x->modes & ADJ_ESTERROR) c->estimated_error_us = x->esterror;
    if (x->modes & ADJ_TICK) c->tick_change_us = x->tick - TICK_US;
    if (x->modes & ADJ_FREQUENCY)
        c->frequency = x->freq > FREQUENCY_MAX ? FREQUENCY_MAX : x->freq < -FREQUENCY_MAX ? -FREQUENCY_MAX : x->freq;
    c->drift_ppm = c->frequency / FREQUENCY_PER_PPM + c->tick_change_us * (int64_t)PPM / TICK_US;
}

static int adjust(struct thread *t, const struct timex *x) {
    if (!x->modes || x->modes == ADJ_OFFSET_SS_READ) return 0;
    if (!may_set_clock(t)) return -EPERM;
    if (x->modes & ADJ_TICK && (x->tick < TICK_US - TICK_CHANGE_MAX_US || x->tick > TICK_US + TICK_CHANGE_MAX_US))
        return -EINVAL;
    if ((x->modes & ADJ_OFFSET && x->offset) || (x->modes & ADJ_TAI && x->constant)) {
        report_finding(t, FINDING_UNSUPPORTED, "adjtimex with ADJ_OFFSET or ADJ_TAI");
        return -EPERM;
    }
    int error = x->modes & ADJ_SETOFFSET ? jump_by(t, x) : 0;
    if (error) return error;
    settle_drift(t->k, host_of(t));
    tune(&host_of(t)->tuning, x);
    on_change(t->k, t->program->host, false);
    return 0;
}

/* A host believes that its clock is synchronized, whatever the faults do. */
static bool write_state(const struct thread *t, uint64_t at, unsigned modes) {
    const struct clock_tuning *c = &host_of(t)->tuning;
    uint64_t now_ns = host_time_ns(t->k, t->program->host, TIME_WALL);
    uint64_t fraction = now_ns % NS_PER_S / (c->status & STA_NANO ? 1 : NS_PER_US);
    struct timex x;
    memset(&x, 0, sizeof x); /* also the padding */
    x.modes = modes, x.status = c->status;
    x.maxerror = c->max_error_us, x.esterror = c->estimated_error_us, x.precision = 1;
    x.freq = c->frequency, x.tolerance = FREQUENCY_MAX, x.tick = TICK_US + c->tick_change_us;
    x.time = (struct timeval){(time_t)(now_ns / NS_PER_S), (suseconds_t)fraction};
    return memory_write(t, at, &x, sizeof x);
}

void handle_clock_adjust(struct thread *t) {
    clockid_t id = t->call == CALL_adjtimex ? CLOCK_REALTIME : (clockid_t)syscall_arg(t, 0);
    uint64_t at = syscall_arg(t, t->call == CALL_adjtimex ? 0 : 1);
    struct timex x;
    int error = memory_read(t, at, &x, sizeof x) ? 0 : -EFAULT;
    if (!error && id != CLOCK_REALTIME) error = clock_find(t, id).base ? -EOPNOTSUPP : -EINVAL;
    if (!error) error = adjust(t, &x);
    if (!error && !write_state(t, at, x.modes)) error = -EFAULT;
    syscall_return(t, error ? error : host_of(t)->tuning.status & STA_UNSYNC ? TIME_ERROR : TIME_OK);
}
