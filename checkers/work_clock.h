/* The time limits of checks, measured in work instead of real time, or cut short by an interrupt. */
#pragma once

#include <signal.h>
#include <stdint.h>

/* While this is on, the checks of the calling thread use a clock that advances only with the steps that they take. A
 * check then gives the same result on every machine and under every load. */
void checks_use_work_clock(bool on);
uint64_t checks_work_done_ns(void); /* how far that clock has advanced since it was turned on */
/* Lifts all time limits from the checks of the calling thread, until its next call of checks_use_work_clock. */
void checks_stop_clock(void);
/* These let a function use the work clock for a while, whichever clock its caller uses. */
struct work_clock {
    uint64_t now_ns, tick_ns;
};
struct work_clock checks_save_clock(void);
void checks_restore_clock(struct work_clock saved);
/* Once *interrupts is not 0, the checks of the calling thread have one more second of real time. So quick checks still
 * give their verdicts. Each call allows that second anew. `interrupts` may be NULL. */
void checks_watch_interrupts(const volatile sig_atomic_t *interrupts);
/* Ends the watch. Returns whether a check ran out of that second. */
bool checks_end_watch(void);
/* Until checks_end_allowance, the checks of the calling thread may do so much work in all, as the work clock counts it.
 * After that, all their time limits count as reached. Unlike a short deadline, this does not change how a check divides
 * its time, so a check that needs less work gives the same result as without an allowance. */
void checks_allow_work(uint64_t work_ns);
bool checks_end_allowance(void); /* returns whether a check wanted more */
