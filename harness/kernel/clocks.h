/*
 * Private to the files on time:
 *
 *   clocks.c           the clocks of hosts, deadlines, and the calls that read a clock or sleep
 *   clock_setting.c    calls and faults that set a clock or change its speed
 *   processor_time.c   the processor time of threads and programs
 *   timers.c           timers, and the calls for those that send a signal
 *   timerfd.c          timers that are descriptors
 */
#pragma once

#include <time.h>

#include "harness/kernel/internal.h"

#define CLOCK_READ_STEP_NS 40
#define SECONDS_MAX (UINT64_C(1) << 33) /* a longer timeout never expires */

/* Sets of clock ids. A host has no hardware clock, and so no alarm clocks. */
#define WALL_CLOCKS (1 << CLOCK_REALTIME | 1 << CLOCK_REALTIME_COARSE | 1 << CLOCK_TAI)
#define MONOTONIC_CLOCKS                                                                                               \
    (1 << CLOCK_MONOTONIC | 1 << CLOCK_MONOTONIC_RAW | 1 << CLOCK_MONOTONIC_COARSE | 1 << CLOCK_BOOTTIME)

/* Mapped by harrow and by all programs of a host. The assembly code in exec.c relies on this layout. */
struct clock_page {
    uint64_t last_ns;        /* the latest reading of the monotonic clock */
    uint64_t now_ns;         /* simulated time on that clock */
    uint64_t limit_ns;       /* a later reading needs a system call */
    uint64_t wall_offset_ns; /* the wall clock minus the monotonic clock */
};

struct clock {
    enum time_base base;   /* TIME_NEVER if there is no such clock */
    pid_t thread, program; /* for TIME_PROCESSOR, one of them is not 0 */
};

/* clocks.c */
struct clock clock_find(const struct thread *t, clockid_t id);
uint64_t clock_time_ns(const struct kernel *k, uint8_t host, struct clock clock);
int64_t host_drift_ppm(const struct host_state *h);
int64_t host_drifted_ns(const struct kernel *k, const struct host_state *h);
/* Advances the host's clock for a reading. Returns false if the thread must wait first; its handler then runs again. */
bool clock_take_reading(struct thread *t, bool of_processor_time);
/* Converts a timespec or timeval. Returns false if it is invalid. */
bool time_to_ns(const uint64_t time[2], uint64_t unit_ns, uint64_t *ns);
bool time_write(const struct thread *t, uint64_t at, uint64_t ns, uint64_t unit_ns); /* does nothing for NULL */

/* processor_time.c */
struct clock processor_clock_find(const struct thread *t, clockid_t id);
uint64_t processor_clock_ns(const struct kernel *k, struct clock clock);

/* timers.c */
enum timer_kind { TIMER_FREE, TIMER_INTERVAL, TIMER_POSIX, TIMER_DESCRIPTOR };

struct timer {
    enum timer_kind kind;
    uint8_t host;
    struct clock clock;
    struct deadline due;
    uint64_t period_ns;
    uint64_t event; /* the payload of its current event; earlier events are ignored */

    /* A timer that sends a signal. */
    struct program *program;
    int id, signal_number;
    pid_t receiver; /* a thread, or 0 for the program */
    union sigval value;
    bool is_queued; /* the signal was pending when we last looked */
    uint64_t overruns, delivered_overruns;

    /* A timerfd. */
    int pipe_fd; /* the end for writing */
    dev_t device;
    ino_t inode;
    uint64_t expiries; /* that nobody has read */
    bool is_readable, cancel_on_set, canceled;
};

struct timer *timer_add(struct kernel *k, struct timer timer); /* valid until the next call */
void timer_free(struct timer *timer);
void timer_schedule(struct kernel *k, struct timer *timer);
uint64_t timer_take_expiries(const struct kernel *k, struct timer *timer); /* moves `due` past the present */
/* These two answer the call. A setting is an itimerspec or itimerval in the program's memory. */
void timer_get(struct thread *t, const struct timer *timer, uint64_t at);
/* Returns false if the setting is invalid. */
bool timer_set(struct thread *t, struct timer *timer, uint64_t at, uint64_t old_at, bool absolute);
void timers_check_processor_time(struct kernel *k);
void timers_on_clock_change(struct kernel *k, uint8_t host, bool jumped);
void timer_complete_signal(struct thread *t, siginfo_t *info);

/* timerfd.c */
void timerfd_make_readable(struct kernel *k, struct timer *timer); /* frees a timer that programs have closed */
