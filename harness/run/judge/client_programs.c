/* The check of the client programs: their crashes, their other exits, and the operations that they did not answer. */
#include "harness/run/judge/judge.h"

#include <sys/param.h>

#include "harness/run/judge/recovery.h"
#include "harness/run/judge/unsupported_calls.h"

#define WAIT_NS_MIN (250 * NS_PER_MS) /* the last try of an operation may get very little time */
#define LOCK_WAIT_NS (2 * NS_PER_S)   /* a database may look for a deadlock only after a second */
#define SLOW_FRACTION 5u              /* an answer is slow if it takes a fifth of the time for which a client waited */

/*| @term client_programs [checks/automatic-checks]
 *| Checks that no [client program](target-file.md#crashes-and-hangs-of-a-client-program) crashes or hangs without an
 *| excuse.
 *|
 *| A crash is an end by a signal such as SIGABRT, or with an error status after an uncaught exception or a panic. An
 *| exception is no crash if the program was not ready yet, or if its last answer was `info`. A hang is an operation
 *| without an answer at its timeout. A shared program has one more second, unless the run ends first.
 *|
 *| Nothing excuses a memory error. Any other crash or hang is excused before time 0, during a fault or after a node's
 *| exit, and for `settle` seconds after these. `may_crash` excuses a crash, too.
 *|
 *| A hang is also excused if the system may have been too slow:
 *|
 *| - An answered request at about the same time took at least a fifth as long.
 *| - The program had less than 0.25 s.
 *| - It had less than 2 s, and another client was waiting, too, as in a deadlock of two transactions.
 *| - The system did not recover from an earlier fault.
 *|
 *| In real time, a hang makes the check unknown, because the machine may have been slow. The result counts all other
 *| exits and timeouts. */

static bool is_crash(const struct client_incident *x) {
    if (x->is_overdue) return false;
    return x->is_memory_error || x->crash_signal || (x->place.headline && x->was_ready && !x->after_unknown);
}

/* Whether the system may have been disturbed between the program's last request and the incident. */
static bool follows_fault(const struct facts *f, const struct client_incident *x) {
    uint64_t settle_ns = MAX(f->recovery.limit_ns, f->recovery.promised_ns);
    if (!x->time_ns) return true;
    for (uint32_t i = 0; i < f->history->faults_count; i++) {
        const struct fault_record *fault = &f->history->faults[i];
        if (fault->start_ns > x->time_ns || fault->is_left_out) continue;
        if (f->scopes[i].destroys || fault->end_ns >= x->from_ns || (x->is_overdue && recovery_has_failed(f)))
            return true;
        uint64_t since_ns = x->from_ns - fault->end_ns;
        if (since_ns <= settle_ns || since_ns - settle_ns <= f->scopes[i].lingers_ns) return true;
    }
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        uint64_t exit_ns = f->exits.exits[i].time_ns;
        if (exit_ns <= x->time_ns && exit_ns + settle_ns >= x->from_ns) return true;
    }
    return false;
}

/* harrow cannot see whether a program waits for its server. But a slow server also delays requests that it answers. */
static bool system_was_slow(const struct facts *f, const struct client_incident *x) {
    const struct client_incidents *all = &f->exits.clients;
    const struct history *h = f->history;
    uint64_t waited_ns = x->time_ns - x->from_ns;
    if (waited_ns < WAIT_NS_MIN) return true;
    for (size_t i = 0; i < all->count && waited_ns < LOCK_WAIT_NS; i++) {
        const struct client_incident *other = &all->list[i];
        if (other != x && other->is_overdue && other->from_ns < x->time_ns && x->from_ns < other->time_ns) return true;
    }
    for (uint32_t op = 0; op < h->count; op++) {
        bool is_near = h->invoke_ns[op] <= x->time_ns + waited_ns && h->complete_ns[op] >= x->from_ns;
        bool has_answer = h->status[op] == OP_OK || h->status[op] == OP_FAIL;
        if (is_near && has_answer && h->complete_ns[op] - h->invoke_ns[op] >= waited_ns / SLOW_FRACTION) return true;
    }
    return false;
}

static bool is_unexcused(const struct facts *f, const struct client_incident *x) {
    if (x->is_overdue) return !follows_fault(f, x) && !system_was_slow(f, x);
    if (unsupported_call_before(f, NODE_NONE, x->time_ns, &x->place)) return false;
    return x->is_memory_error || (is_crash(x) && !x->place.is_expected && !follows_fault(f, x));
}

static void append_log(const struct facts *f, const struct client_incident *x, struct check_result *out) {
    if (f->exits.clients.is_shared)
        detail_append(out, "; see client.log");
    else if (x->client)
        detail_append(out, "; see client%u.log", x->client);
    else
        detail_append(out, "; see the logs of the client programs");
    result_period(out, x->is_overdue ? x->from_ns : x->time_ns, x->time_ns);
}

static struct check_result describe_crash(const struct facts *f, const struct client_incident *x, size_t count) {
    const char *cause = x->place.cause ? x->place.cause : "no message";
    struct check_result out = check_result_new(
        "client_programs", VERDICT_INVALID, "%zu crash%s without an excuse; the first at %.1f s: %s", count,
        count == 1 ? "" : "es", ns_to_seconds(x->time_ns), x->place.headline ? x->place.headline : cause);
    append_log(f, x, &out);
    format_cause(out.anomaly, sizeof out.anomaly, "%s%s", cause_kind_wording(CAUSE_CLIENT_CRASH, "").text, cause);
    format_crash(out.crash, out.name, CAUSE_CLIENT_CRASH, cause);

    struct buffer text = {0};
    if (x->place.stack)
        buffer_printf(&text, "%s\n", x->place.stack);
    else if (x->crash_signal && f->setup.machine.real_time)
        buffer_printf(&text, "harrow sees the stack at a signal only in simulated time; try --world sim.\n");
    buffer_printf(&text, "%s\n",
                  x->is_memory_error
                      ? "Nothing excuses a memory fault: no program has one on purpose."
                      : "If a crash is by design, add a pattern for it to may_crash in the target file.");
    out.explanation = (char *)text.data;
    return out;
}

static struct check_result describe_hang(const struct facts *f, const struct client_incident *x, size_t count) {
    struct check_result out = check_result_new(
        "client_programs", f->setup.machine.real_time ? VERDICT_UNKNOWN : VERDICT_INVALID,
        "%zu operation%s got no answer from the client program although no fault was active; the first is that of "
        "client %u at %.1f s, with a timeout of %.2g s",
        count, plural(count), x->client, ns_to_seconds(x->from_ns), ns_to_seconds(x->time_ns - x->from_ns));
    append_log(f, x, &out);
    if (out.verdict == VERDICT_UNKNOWN) {
        out.reason = "the client program hangs, or this machine was slow";
        return out;
    }
    result_cause(&out, CAUSE_CLIENT_HANG, "");
    out.explanation = xstrdup("The program must answer within the request's timeout, even if the server does not. If "
                              "its driver has no timeout, give it a little less than that.\n");
    return out;
}

struct check_result client_programs_check(const struct facts *f) {
    const struct client_incidents *all = &f->exits.clients;
    const struct client_incident *crash = NULL, *hang = NULL;
    size_t crashes = 0, hangs = 0, exits = 0, timeouts = 0;
    if (!all->count) return NOTHING_TO_REPORT;
    for (const struct client_incident *x = all->list; x < all->list + all->count; x++) {
        if (!is_unexcused(f, x)) {
            ++*(x->is_overdue ? &timeouts : &exits);
        } else if (x->is_overdue) {
            if (hangs++ == 0 || x->from_ns < hang->from_ns) hang = x;
        } else if (crashes++ == 0) {
            crash = x;
        }
    }

    struct check_result out = crash  ? describe_crash(f, crash, crashes)
                              : hang ? describe_hang(f, hang, hangs)
                                     : check_result_valid("client_programs", JUDGED(all->count, "exits and timeouts"),
                                                          "no client program crashed or hung without an excuse");
    if (crash && hang) detail_append(&out, "; also %zu hang%s", hangs, plural(hangs));
    if (exits) detail_append(&out, "; %zu %sexit%s", exits, crash ? "other " : "", plural(exits));
    if (timeouts) detail_append(&out, "; %zu excused timeout%s", timeouts, plural(timeouts));
    for (const struct client_incident *x = all->list; x < all->list + all->count; x++)
        if (is_crash(x) && x->place.cause && !is_unexcused(f, x))
            notes_printf(&out.notes, NOTE_EXCUSED_CRASH,
                         "this crash of the client program was excused, but may be a bug: %s", x->place.cause);
    return out;
}
