/* How release 0.4.0 slowed down its repeats. Its recordings replay only with these rules. On a replica that runs in a
 * cluster, struct old_pacing stays zero, and repeats.h does this job. */
#include "targets/protocols/epaxos/epaxos_internal.h"

enum { OPEN_BYTES_SMALL = 64 << 10, STALE_ANSWERS_FEW = 32, STALE_ANSWERS_PER_COMMAND = 2, WASTEFUL_PERIODS_MIN = 6 };

static void update_window(struct epaxos *e) {
    struct old_pacing *p = &e->old_pacing;
    bool is_wasteful =
        p->stale_answers > STALE_ANSWERS_FEW + STALE_ANSWERS_PER_COMMAND * (e->applied - p->applied_before);
    if (is_wasteful)
        p->wasteful_periods++;
    else if (!p->window)
        p->wasteful_periods = 0;

    if (is_wasteful && p->wasteful_periods >= WASTEFUL_PERIODS_MIN)
        p->window = 1;
    else if (p->window >= e->open.count || p->window == TICK_WORK_MAX)
        p->window = 0;
    else if (p->window)
        p->window++;
    p->stale_answers = 0;
    p->applied_before = e->applied;
}

void old_pacing_on_tick(struct epaxos *e) {
    if (e->ticks % STATE_EVERY_TICKS == 0) update_window(e);

    size_t open_bytes = 0;
    for (uint32_t slot = e->open.first; slot != NO_SLOT; slot = e->instances[slot].list_next)
        open_bytes += epaxos_command(e, &e->instances[slot]).size;
    e->old_pacing.doubles_waits = open_bytes > OPEN_BYTES_SMALL;
}
