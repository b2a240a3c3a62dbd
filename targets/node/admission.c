/* The window of admission.h. */
#include "targets/node/admission.h"

#include <sys/param.h>

enum { COST_MIN = 256 }; /* a small command still costs messages and CPU time */

/* These are for all entry points together. */
enum {
    WINDOW_FIRST = 32 * COST_MIN, /* a new leader may meet all clients at once, so it starts carefully */
    WINDOW_MIN = 12 * COST_MIN,   /* a few clients are never refused; a CPU must serve it within an election timeout */
    WINDOW_MAX = 8 << 20,         /* what every protocol of a real node has room for */
};

static uint32_t cost_of(size_t size) {
    return (uint32_t)MAX(size, COST_MIN);
}

/*| @term admission-control [targets/store]
 *| When an overloaded node of the bundled store answers "busy".
 *|
 *| Every protocol has the same admission control. A replica limits the requests that wait for an answer by a *window*,
 *| one for commands and one for other reads. It answers "busy" to the rest, before they reach the log.
 *|
 *| - The window follows the time in queues. A request may take what it takes without load, plus an allowance: a third
 *|   of the election timeout, or twice the quickest answer if that is more. Quicker answers widen the window, and
 *|   slower ones narrow it. A long round trip alone therefore limits nothing.
 *| - The window starts at 32 commands or 8 KiB, and never falls below 12 or 3 KiB. The replicas of a leaderless
 *|   protocol share these amounts. The window can at most double in each round trip, so a sudden burst is refused in
 *|   part, even if the cluster could serve it. After a sharp rise in latency, it narrows for a few round trips, until
 *|   the replica has seen that the delay is not a queue.
 *| - Heartbeats and votes use the same links and CPUs as commands, and do not overtake them. But the window never grows
 *|   beyond the work that earlier answers have shown to fit into the allowance, so they wait much less than an election
 *|   timeout. A replica also refuses the rest of the requests of a turn that has lasted longer than the allowance.
 *| - Clients back off. A busy replica that is making progress names itself, and the client waits and asks it again. A
 *|   replica that has stalled names no node, so the client tries another. Clients do not retry while many answers
 *|   arrive late, which shows a queue that no replica sees.
 *| - A retry of a write is not replicated again if the same replica still has the command under way. The retry gets its
 *|   answer. A client asks another replica only if the first is silent for `try_timeout`. That one proposes the command
 *|   again. A read or the opening of a session is always repeated.
 *| - If the store keeps answering after `try_timeout`, clients take the result of any try of their command. So a slow
 *|   store serves them, as long as it answers well within their `timeout`.
 *|
 *| No protocol sends a payload again merely because its answer is late, since the copies would keep a full link
 *| full. */
void admission_init(struct admission *a, uint64_t election_timeout_ns, uint32_t entry_points) {
    assert(entry_points > 0);
    *a = (struct admission){.election_timeout_ns = election_timeout_ns, .entry_points = entry_points};
    a->window = WINDOW_FIRST / entry_points;
}

struct ticket admission_enter(struct admission *a, size_t size, uint64_t now_ns) {
    struct ticket t = {.admitted_ns = now_ns, .done_before = a->done, .cost = cost_of(size), .epoch = a->epoch};
    if (a->waiting == 0) a->progress_ns = now_ns;
    a->waiting += t.cost;
    t.waiting = a->waiting;
    a->waiting_max = MAX(a->waiting_max, a->waiting);
    return t;
}

void admission_leave(struct admission *a, struct ticket t, bool served) {
    if (t.epoch != a->epoch) return;
    assert(a->waiting >= t.cost);
    a->waiting -= t.cost;
    if (!served) return;
    if (!a->answered || t.admitted_ns >= a->newest.admitted_ns) a->newest = t;
    a->answered += t.cost;
}

void admission_count_done(struct admission *a, size_t size) {
    a->done += cost_of(size);
}

void admission_forget(struct admission *a) {
    a->epoch++;
    a->waiting = 0;
}

/* Heartbeats and votes share the queues with the requests, so the allowance is well below the election timeout. But
 * over long distances, requests also wait for each other when no resource is scarce: for a conflicting command in
 * EPaxos, or for the next slot in Basic Paxos. Such waits are multiples of the round trip. A replica that became the
 * leader during an overload has seen only slow answers, which say nothing about the distance. */
uint64_t admission_allowance_ns(const struct admission *a) {
    bool knows_distance = a->unloaded_ns || a->entry_points > 1;
    return MAX(a->election_timeout_ns / 3, knows_distance ? 2 * a->fastest_ns : 0);
}

/* A slow answer may mean a queue, or that the network or a disk has become slower. The two differ in how much other
 * work finished meanwhile: if little did, the request was not behind a queue, and its time is the new normal. After a
 * rise in latency, the window thus narrows until such a request occurs, and then widens again. The minimum of recent
 * times would not do, because a lasting queue raises it, too. */
static void measure_unloaded_time(struct admission *a, uint64_t took_ns) {
    uint64_t little = WINDOW_MIN + (uint64_t)a->entry_points * a->newest.cost; /* the smallest windows hold this */
    bool met_no_queue = a->done - a->newest.done_before <= little;

    /* Without a leader, a request can overtake the work that has delayed it. */
    if (a->entry_points > 1 && a->entry_points * a->newest.waiting > little) met_no_queue = false;
    if (met_no_queue || took_ns < a->unloaded_ns) a->unloaded_ns = took_ns;
    if (!a->fastest_ns || took_ns < a->fastest_ns) a->fastest_ns = took_ns;
}

/* By Little's law, the work that waits is proportional to the time that each request takes. Given work that took this
 * time, returns how much would take the permitted time. */
static uint64_t scale_work(uint64_t work, uint64_t took_ns, uint64_t permitted_ns) {
    return work * (permitted_ns / NS_PER_US) / (took_ns / NS_PER_US);
}

/* Quick answers to a light load say nothing about a much heavier one, so they must not widen the window for ever. For
 * example, single writes take 5 ms of CPU time, and 100 ms are permitted. If a surge found room for 100 of them, they
 * would keep the leader from sending heartbeats for half a second. But distant replicas without a leader wait for each
 * other however little work they have, so their answers understate what they can serve. */
static uint64_t proven_window(const struct admission *a) {
    uint64_t first = WINDOW_FIRST / a->entry_points;
    uint64_t proven = first + 2 * a->waiting_max;
    bool waits_for_peers = a->entry_points > 1 && admission_allowance_ns(a) == 2 * a->fastest_ns;
    if (!waits_for_peers) proven = MIN(proven, MAX(first, a->servable));
    return MIN(proven, WINDOW_MAX / a->entry_points);
}

/* Each answered request is replaced by as many as would take the permitted time. Of the requests of one step, the
 * quickest one counts, since a queue delays them all. */
void admission_adjust(struct admission *a, uint64_t now_ns) {
    uint64_t took_ns = MAX(now_ns - a->newest.admitted_ns, NS_PER_US);
    measure_unloaded_time(a, took_ns);
    uint64_t permitted_ns = a->unloaded_ns + admission_allowance_ns(a);

    /* The margin lets a window grow over a long round trip, during which it is not always full. */
    uint64_t servable = scale_work(a->newest.waiting, took_ns, permitted_ns + a->unloaded_ns / 4);
    a->servable = MAX(a->servable, servable);

    uint64_t replacement = scale_work(a->answered, took_ns, permitted_ns);
    replacement = MIN(replacement, 2 * a->answered); /* the first answers of a surge have met no queue yet */
    uint64_t window = a->window - MIN(a->window, a->answered) + replacement, proven = proven_window(a);
    a->window = MAX(WINDOW_MIN / a->entry_points, MIN(window, proven));
    a->answered = 0;
    a->progress_ns = now_ns;
}

bool admission_is_stalled(const struct admission *a, uint64_t now_ns) {
    return a->waiting && now_ns - a->progress_ns > a->unloaded_ns + a->election_timeout_ns;
}
