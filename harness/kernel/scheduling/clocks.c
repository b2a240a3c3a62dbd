/*
 * The clocks of hosts, deadlines on them, and the calls that read a clock or sleep. Also the faults and calls that set
 * a clock or change its speed; Linux never executes those calls.
 *
 * Each reading on a host is 40 ns later than the previous one, and each system call takes a little time (pace.c). So
 * the clock runs ahead of simulated time. A thread that would get too far ahead waits for simulated time, and other
 * threads run meanwhile.
 */
#include <errno.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/timex.h>
#include <unistd.h>

#include "harness/kernel/scheduling/scheduling.h"

#define AHEAD_MAX_NS (100 * NS_PER_US)
#define PROCESSOR_READ_STEP_NS NS_PER_US /* larger, because each reading of processor time stops the thread */
#define POLLING_SHARE 32                 /* a loop that polls the clock skips this fraction of its time so far */
#define SKIP_MAX_NS (10 * NS_PER_MS)

#define TICKS_STEP 1000           /* a reading of the time stamp counter costs a stop, so a loop should need few */
#define TICKS_AHEAD_MAX NS_PER_MS /* of the clock; the thread then waits for it */

#define SETTABLE_SECONDS_MAX UINT64_C(8277292036) /* Linux's limit, in the year 2232 */
#define FREQUENCY_PER_PPM 65536
#define FREQUENCY_MAX (INT64_C(500) * FREQUENCY_PER_PPM)
#define TICK_US 10000
#define TICK_CHANGE_MAX_US 1000

__extension__ typedef __int128 wide;

static uint64_t later_of(uint64_t a_ns, uint64_t b_ns) {
    return a_ns > b_ns ? a_ns : b_ns;
}

int clocks_prepare(struct kernel *k, struct error *e) {
    size_t size = (size_t)KERNEL_HOSTS_MAX * PAGE_BYTES;
    int fd = memfd_create("clock", MFD_CLOEXEC);
    void *pages = fd < 0 || ftruncate(fd, (off_t)size) ? MAP_FAILED
                                                       : mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (pages == MAP_FAILED) {
        error_set(e, "cannot create the memory for the clocks: %s", strerror(errno));
        if (fd >= 0) close(fd);
        return -1;
    }
    k->scheduler->clock_pages_fd = fd;
    k->scheduler->clock_pages = pages;
    return 0;
}

void clocks_free(struct kernel *k) {
    if (!k->scheduler->clock_pages) return;
    munmap(k->scheduler->clock_pages, (size_t)KERNEL_HOSTS_MAX * PAGE_BYTES);
    close(k->scheduler->clock_pages_fd);
}

static struct clock_page *page_of(const struct kernel *k, uint8_t host) {
    return (void *)((char *)k->scheduler->clock_pages + (size_t)host * PAGE_BYTES);
}

static int64_t host_drift_ppm(const struct host_state *h) {
    int64_t drift_ppm = h->clock.drift_ppm + h->tuning.drift_ppm;
    return drift_ppm > -(int64_t)PPM ? drift_ppm : 1 - (int64_t)PPM;
}

static int64_t host_drifted_ns(const struct kernel *k, const struct host_state *h) {
    return h->drifted_ns + (int64_t)((wide)(k->now_ns - h->drift_from_ns) * host_drift_ppm(h) / (int64_t)PPM);
}

static uint64_t monotonic_now_ns(const struct kernel *k, uint8_t host) {
    return MONOTONIC_START_NS + k->now_ns + (uint64_t)host_drifted_ns(k, &k->scheduler->hosts[host]);
}

static uint64_t offset_ns(const struct host_state *h, enum time_base base) {
    if (base != BASE_WALL) return 0;
    return KERNEL_WALL_START_NS - MONOTONIC_START_NS + (uint64_t)(h->wall_ns + h->clock.wall_offset_ns);
}

uint64_t host_time_ns(const struct kernel *k, uint8_t host, enum time_base base) {
    if (base == BASE_SIMULATED) return k->now_ns;
    return later_of(monotonic_now_ns(k, host), page_of(k, host)->last_ns) + offset_ns(&k->scheduler->hosts[host], base);
}

/* An offset of one program changes only what it reads. Its deadlines are converted to the host's clock when it sets
 * them, so they do not move with that offset. */
static int64_t own_offset_ns(const struct thread *t, enum time_base base) {
    return base == BASE_WALL ? host_of(t)->program_offset_ns[t->program->number] : 0;
}

struct deadline deadline_at(const struct thread *t, enum time_base base, uint64_t ns) {
    int64_t own_ns = own_offset_ns(t, base);
    return (struct deadline){base, own_ns > 0 && ns <= (uint64_t)own_ns ? 1 : ns - (uint64_t)own_ns};
}

void clock_page_update(struct thread *t) {
    struct clock_page *page = page_of(t->k, t->program->host);
    page->now_ns = monotonic_now_ns(t->k, t->program->host);
    page->limit_ns = later_of(page->limit_ns, page->now_ns + AHEAD_MAX_NS);
    page->wall_offset_ns = offset_ns(host_of(t), BASE_WALL) + (uint64_t)own_offset_ns(t, BASE_WALL);
}

struct clock clock_find(const struct thread *t, clockid_t id) {
    int bit = id >= 0 && id <= CLOCK_TAI ? 1 << id : 0;
    if (bit & WALL_CLOCKS) return (struct clock){BASE_WALL};
    return bit & MONOTONIC_CLOCKS ? (struct clock){BASE_MONOTONIC} : processor_clock_find(t, id);
}

static uint64_t clock_time_ns(const struct kernel *k, uint8_t host, struct clock clock) {
    return clock.base == BASE_PROCESSOR ? processor_clock_ns(k, clock) : host_time_ns(k, host, clock.base);
}

static uint64_t remaining_ns(const struct thread *t) {
    uint64_t now_ns = host_time_ns(t->k, t->program->host, t->deadline.base);
    return t->deadline.ns > now_ns ? t->deadline.ns - now_ns : 0;
}

uint64_t deadline_time_ns(const struct kernel *k, uint8_t host, struct deadline d) {
    if (d.base == BASE_NEVER || d.base == BASE_PROCESSOR) return NEVER;
    if (d.base == BASE_SIMULATED) return later_of(d.ns, k->now_ns);
    uint64_t now_ns = monotonic_now_ns(k, host) + offset_ns(&k->scheduler->hosts[host], d.base);
    uint64_t left_ns = later_of(d.ns, now_ns) - now_ns;
    int64_t drift_ppm = host_drift_ppm(&k->scheduler->hosts[host]);
    if (!drift_ppm || !left_ns) return k->now_ns + left_ns;
    wide real_ns = (wide)(left_ns + 2) * (int64_t)PPM / ((int64_t)PPM + drift_ppm) + 1; /* rounds up generously */
    return real_ns < (wide)(NEVER - k->now_ns) ? k->now_ns + (uint64_t)real_ns : NEVER;
}

bool deadline_has_passed(const struct thread *t) {
    return t->deadline.base != BASE_NEVER && !remaining_ns(t);
}

struct deadline deadline_after(const struct thread *t, uint64_t duration_ns) {
    return (struct deadline){BASE_MONOTONIC, host_time_ns(t->k, t->program->host, BASE_MONOTONIC) + duration_ns};
}

bool time_to_ns(const uint64_t time[2], uint64_t unit_ns, uint64_t *ns) {
    *ns = time[0] < SECONDS_MAX ? time[0] * NS_PER_S + time[1] * unit_ns : SECONDS_MAX * NS_PER_S;
    return time[0] <= INT64_MAX && time[1] < NS_PER_S / unit_ns;
}

/* Reads a timespec or timeval into a deadline on `base`. As in select, a timeval may hold seconds as microseconds. */
static bool read_time(struct thread *t, uint64_t at, uint64_t unit_ns, enum time_base base, struct deadline *out) {
    uint64_t time[2];
    *out = (struct deadline){BASE_NEVER};
    if (!at) return true;
    bool is_mapped = memory_read(t, at, time, sizeof time);
    if (!is_mapped || time[0] > INT64_MAX || time[1] >= (unit_ns == 1 ? NS_PER_S : UINT32_MAX)) {
        syscall_return(t, is_mapped ? -EINVAL : -EFAULT);
        return false;
    }
    if (time[0] < SECONDS_MAX) *out = deadline_at(t, base, time[0] * NS_PER_S + time[1] * unit_ns);
    return true;
}

bool deadline_read_relative(struct thread *t, uint64_t at, uint64_t unit_ns, struct deadline *out) {
    if (!read_time(t, at, unit_ns, BASE_MONOTONIC, out)) return false;
    if (out->base) *out = deadline_after(t, out->ns);
    return true;
}

bool deadline_read_absolute(struct thread *t, uint64_t at, enum time_base base, struct deadline *out) {
    return read_time(t, at, 1, base, out);
}

bool time_write(const struct thread *t, uint64_t at, uint64_t ns, uint64_t unit_ns) {
    const uint64_t time[2] = {ns / NS_PER_S, ns % NS_PER_S / unit_ns};
    return !at || memory_write(t, at, time, sizeof time);
}

void deadline_write_remaining(const struct thread *t, uint64_t at, uint64_t unit_ns) {
    if (t->deadline.base) time_write(t, at, remaining_ns(t), unit_ns);
}

/* Waits until simulated time has reached the readings. A thread that does nothing else skips more and more time, so
 * that a long loop needs few readings. */
static void catch_up(struct thread *t, bool readings_are_charged) {
    uint64_t now_ns = t->k->now_ns;
    if (now_ns != t->schedule->polling_until_ns) t->schedule->polling_from_ns = now_ns;
    uint64_t skip_ns = (now_ns - t->schedule->polling_from_ns) / POLLING_SHARE;
    if (skip_ns > SKIP_MAX_NS) skip_ns = SKIP_MAX_NS;
    t->deadline = deadline_after(t, skip_ns);
    t->schedule->polling_until_ns = deadline_time_ns(t->k, t->program->host, t->deadline);
    processor_charge(t, readings_are_charged ? skip_ns : t->schedule->polling_until_ns - now_ns);
    pace_note_skip(t, skip_ns);
    thread_wait(t, WAIT_CLOCK);
}

bool clock_charge(struct thread *t, uint64_t ns) {
    struct clock_page *page = page_of(t->k, t->program->host);
    page->last_ns = later_of(page->last_ns, page->now_ns) + ns;
    processor_charge(t, ns);
    return page->last_ns > page->now_ns + AHEAD_MAX_NS;
}

bool is_clock_reading(const struct thread *t) {
    return t->call == CALL_clock_gettime || t->call == CALL_gettimeofday || t->call == CALL_time;
}

bool clock_take_reading(struct thread *t, bool of_processor_time) {
    struct clock_page *page = page_of(t->k, t->program->host);
    uint64_t step_ns = of_processor_time ? PROCESSOR_READ_STEP_NS : CLOCK_READ_STEP_NS;
    uint64_t reading_ns = later_of(page->last_ns + step_ns, page->now_ns);
    if (reading_ns > page->limit_ns && !t->wake) {
        catch_up(t, of_processor_time);
        return false;
    }
    if (t->wake) page->limit_ns = reading_ns + AHEAD_MAX_NS; /* or another loop could always use up the allowance */
    page->last_ns = reading_ns;
    if (of_processor_time) processor_charge(t, step_ns);
    return true;
}

void handle_clock_read(struct thread *t) {
    uint64_t first = t->args[0], second = t->args[1];
    struct clock clock = clock_find(t, t->call == CALL_clock_gettime ? (clockid_t)first : CLOCK_REALTIME);
    if (!clock.base) {
        syscall_return(t, -EINVAL);
        return;
    }
    if (!clock_take_reading(t, clock.base == BASE_PROCESSOR)) return;
    uint64_t ns = clock_time_ns(t->k, t->program->host, clock) + (uint64_t)own_offset_ns(t, clock.base);
    uint64_t seconds = ns / NS_PER_S;
    bool written;
    if (t->call == CALL_clock_gettime)
        written = second && time_write(t, second, ns, 1);
    else if (t->call == CALL_gettimeofday)
        written = time_write(t, first, ns, NS_PER_US) &&
                  (!second || memory_write(t, second, &(struct timezone){}, sizeof(struct timezone)));
    else
        written = !first || memory_write(t, first, &seconds, sizeof seconds);
    syscall_return(t, !written ? -EFAULT : t->call == CALL_time ? (int64_t)seconds : 0);
}

/* On some virtual machines rdtsc does not always fault. It therefore does not advance the clock, or the dynamic linker,
 * which only measures itself, would change the run. */
bool thread_emulate_rdtsc(struct thread *t) {
    struct host_state *h = host_of(t);
    struct registers r;
    uint8_t code[3] = {};
    if (!registers_get(t, &r)) return false;
    if (!memory_read(t, r.rip, code, sizeof code)) memory_read(t, r.rip, code, 2);
    bool rdtscp = memcmp(code, "\x0f\x01\xf9", 3) == 0, rdtsc = memcmp(code, "\x0f\x31", 2) == 0;
    if (!rdtscp && !rdtsc) return false;
    uint64_t now_ns = host_time_ns(t->k, t->program->host, BASE_MONOTONIC);
    h->ticks = h->ticks + TICKS_STEP > now_ns ? h->ticks + TICKS_STEP : now_ns;
    r.rax = h->ticks & UINT32_MAX;
    r.rdx = h->ticks >> 32;
    r.rip += rdtscp ? 3 : 2;
    if (rdtscp) r.rcx = 0;
    if (h->ticks - now_ns > TICKS_AHEAD_MAX) thread_hold(t, h->ticks - now_ns);
    return registers_set(t, &r);
}

struct sleep_call {
    struct clock clock;
    bool absolute;
    uint64_t time_at, remaining_at;
};

/* Waits until other threads have used processor time. `progress` is the clock's value at the end of the sleep. */
static void sleep_on_processor_clock(struct thread *t, struct sleep_call call) {
    uint64_t now_ns = processor_clock_ns(t->k, call.clock);
    if (!t->wake) {
        struct deadline time;
        if (!read_time(t, call.time_at, 1, BASE_PROCESSOR, &time)) return;
        t->progress = (time.base ? time.ns : SECONDS_MAX * NS_PER_S) + (call.absolute ? 0 : now_ns);
    }
    if (now_ns >= t->progress) {
        syscall_return(t, 0);
    } else if (signal_interrupts(t)) {
        time_write(t, call.remaining_at, t->progress - now_ns, 1);
        syscall_interrupt(t, RESTART_WITHOUT_HANDLER);
    } else {
        thread_wait(t, WAIT_ACTIVITY);
    }
}

static void sleep_on_host_clock(struct thread *t, struct sleep_call call) {
    if (!t->wake) {
        if (call.absolute ? !deadline_read_absolute(t, call.time_at, call.clock.base, &t->deadline)
                          : !deadline_read_relative(t, call.time_at, 1, &t->deadline))
            return;
        go_adjust_sleep(t);
        if (deadline_has_passed(t) && !signal_interrupts(t)) {
            handle_yield(t);
            return;
        }
    }
    if (t->wake && deadline_has_passed(t)) {
        syscall_return(t, 0);
    } else if (signal_interrupts(t)) {
        deadline_write_remaining(t, call.remaining_at, 1);
        syscall_interrupt(t, RESTART_WITHOUT_HANDLER);
    } else {
        thread_wait(t, WAIT_TIME);
    }
}

static bool is_only_for_reading(clockid_t id) {
    return id >= CLOCK_THREAD_CPUTIME_ID && id <= CLOCK_BOOTTIME_ALARM && id != CLOCK_BOOTTIME;
}

void handle_sleep(struct thread *t) {
    int time_arg = t->call == CALL_nanosleep ? 0 : 2;
    clockid_t id = time_arg ? (clockid_t)t->args[0] : CLOCK_MONOTONIC;
    bool absolute = time_arg && t->args[1] & TIMER_ABSTIME;
    struct sleep_call call = {clock_find(t, id), absolute, t->args[time_arg], absolute ? 0 : t->args[time_arg + 1]};
    if (is_only_for_reading(id))
        syscall_return(t, -EOPNOTSUPP);
    else if (!call.clock.base || call.clock.thread == t->tid)
        syscall_return(t, -EINVAL);
    else if (!call.time_at)
        syscall_return(t, -EFAULT);
    else if (call.clock.base == BASE_PROCESSOR)
        sleep_on_processor_clock(t, call);
    else
        sleep_on_host_clock(t, call);
}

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
    struct host_state *h = &k->scheduler->hosts[host];
    bool jumped = c.wall_offset_ns != h->clock.wall_offset_ns;
    settle_drift(k, h);
    h->clock = c;
    on_change(k, host, jumped);
}

void kernel_set_program_offsets(struct kernel *k, uint8_t host, const int64_t offsets_ns[PROGRAMS_MAX]) {
    memcpy(k->scheduler->hosts[host].program_offset_ns, offsets_ns, PROGRAMS_MAX * sizeof *offsets_ns);
}

/* On a machine of its own, root may set the clock. */
static bool may_set_clock(struct thread *t) {
    return syscall_execute_as(t, CALL_geteuid, (uint64_t[6]){}) == 0;
}

/* Returns 0 or a negative errno value, as the functions below do. */
static int jump_to(struct thread *t, uint64_t wall_ns) {
    struct kernel *k = t->k;
    uint8_t host = t->program->host;
    if (wall_ns / NS_PER_S >= SETTABLE_SECONDS_MAX || wall_ns < host_time_ns(k, host, BASE_MONOTONIC)) return -EINVAL;
    int64_t jump_ns = (int64_t)(wall_ns - host_time_ns(k, host, BASE_WALL));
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
    uint64_t first = t->args[0];
    if (t->call == CALL_clock_settime)
        syscall_return(t, (clockid_t)first == CLOCK_REALTIME ? set_time(t, t->args[1], 1) : -EINVAL);
    else /* without a time, settimeofday sets only the obsolete time zone */
        syscall_return(t, first ? set_time(t, first, NS_PER_US) : may_set_clock(t) ? 0 : -EPERM);
}

static int jump_by(struct thread *t, const struct timex *x) {
    uint64_t unit_ns = x->modes & ADJ_NANO ? 1 : NS_PER_US, fraction = (uint64_t)x->time.tv_usec;
    if (fraction >= NS_PER_S / unit_ns || (uint64_t)x->time.tv_sec + SECONDS_MAX > 2 * SECONDS_MAX) return -EINVAL;
    uint64_t now_ns = host_time_ns(t->k, t->program->host, BASE_WALL);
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
    uint64_t now_ns = host_time_ns(t->k, t->program->host, BASE_WALL);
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
    clockid_t id = t->call == CALL_adjtimex ? CLOCK_REALTIME : (clockid_t)t->args[0];
    uint64_t at = t->args[t->call == CALL_adjtimex ? 0 : 1];
    struct timex x;
    int error = memory_read(t, at, &x, sizeof x) ? 0 : -EFAULT;
    if (!error && id != CLOCK_REALTIME) error = clock_find(t, id).base ? -EOPNOTSUPP : -EINVAL;
    if (!error) error = adjust(t, &x);
    if (!error && !write_state(t, at, x.modes)) error = -EFAULT;
    syscall_return(t, error ? error : host_of(t)->tuning.status & STA_UNSYNC ? TIME_ERROR : TIME_OK);
}
