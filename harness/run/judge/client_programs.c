/* The check of the client programs: their crashes, their other exits, and the operations that they did not answer. */
#include "harness/run/judge/judge.h"

#include <sys/param.h>

#include "harness/run/judge/hangs.h"

/*| @term client_programs [checks/automatic-checks]
 *| Checks that no [client program](target-file.md#crashes-and-hangs-of-a-client-program) crashes or hangs without an
 *| excuse.
 *|
 *| harrow judges an exit of the program, and a failure that it logs, by [the same
 *| rule](checks.md#nodes-that-exit-by-themselves) as for a service with a restart policy. An exit is plain if its
 *| status is 0, or if the program's last answer was `info`. Any other exit with a status is fatal.
 *|
 *| An answer with `exception` is a crash if it reports a runtime error or a memory error, even if it comes too late.
 *| There are two exceptions. In `setup`, `ready`, `status` and the membership calls, only a memory error counts. In
 *| a task that never succeeds, only a memory error or a failed assertion counts, because its arguments may be wrong.
 *|
 *| A hang is an operation or a task that stays unanswered for its whole timeout, while nothing keeps it waiting.
 *| A shared program has one more second. These may keep it waiting:
 *|
 *| - A fault that has reached the clients, a node that serves them, or a node that one of these uses. It counts until
 *|   the operation's node has served a similar request again. A driver that backs off then gets as long again as
 *|   the operation has waited, and two more seconds. harrow waits for that at the end of the run.
 *| - A power loss, or a kill during a partition, while the operation was open. Nothing closes its connection then.
 *| - A slow server: an answered request at about the same time took at least a fifth as long.
 *| - Another client's lock: the operation had less than 2 s, and another one was overdue, too.
 *|
 *| An operation with less than 0.25 s never counts. harrow stops a program that is not shared at the timeout, so only
 *| that time counts for it. In real time, a hang must last three more seconds. A shorter one makes the check unknown,
 *| because the machine may have been slow. The result counts all other exits and timeouts. */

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
        "client_programs", VERDICT_INVALID, "%zu failure%s without an excuse; the first at %.1f s, the program %s: %s",
        count, plural(count), ns_to_seconds(x->time_ns), x->goes_on ? "reported" : "exited",
        x->place.headline ? x->place.headline : cause);
    append_log(f, x, &out);
    format_cause(out.place, sizeof out.place, "%s", cause);
    format_crash(out.crash, out.name, CAUSE_CLIENT_CRASH, cause);

    struct buffer text = {};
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

static struct check_result describe_hang(const struct facts *f, const struct client_incident *x, size_t count,
                                         enum hang hang) {
    struct check_result out = check_result_new(
        "client_programs", hang == HANG_CERTAIN ? VERDICT_INVALID : VERDICT_UNKNOWN,
        "%zu operation%s got no answer from the client program, although no fault kept %s waiting; the first is "
        "%s at %.1f s, which had a timeout of %.2g s and was still open after %.1f s",
        count, plural(count), count == 1 ? "it" : "them",
        x->client ? show("that of client %u", x->client).text : "a task", ns_to_seconds(x->from_ns),
        ns_to_seconds(x->time_ns - x->from_ns), ns_to_seconds(MAX(x->until_ns, x->time_ns) - x->from_ns));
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
    if (!all->count) return NOTHING_TO_REPORT;

    struct disturbances disturbances = disturbances_of(f, NODE_NONE);
    const struct client_incident *crash = nullptr, *hang = nullptr;
    size_t crashes = 0, hangs = 0, exits = 0, timeouts = 0;
    enum hang worst = HANG_NONE;
    for (const struct client_incident *x = all->list; x < all->list + all->count; x++) {
        enum hang kind = x->is_overdue ? hang_of(f, disturbances, x) : HANG_NONE;
        if (kind != HANG_NONE) {
            if (hangs++ == 0 || x->from_ns < hang->from_ns) hang = x;
            worst = MAX(worst, kind);
        } else if (x->is_overdue) {
            timeouts++;
        } else if (client_excuse(f, x)) {
            exits += !x->goes_on;
        } else if (crashes++ == 0) {
            crash = x;
        }
    }
    free(disturbances.list);

    struct check_result out = crash  ? describe_crash(f, crash, crashes)
                              : hang ? describe_hang(f, hang, hangs, worst)
                                     : check_result_valid("client_programs", JUDGED(all->count, "exits and timeouts"),
                                                          "no client program crashed or hung without an excuse");
    if (crash && hang) detail_append(&out, "; also %zu hang%s", hangs, plural(hangs));
    if (exits) detail_append(&out, "; %zu %sexit%s", exits, crash ? "other " : "", plural(exits));
    if (timeouts) detail_append(&out, "; %zu excused timeout%s", timeouts, plural(timeouts));

    struct map64 failing = failing_causes(f);
    for (const struct client_incident *x = all->list; x < all->list + all->count; x++)
        if (x->crash_signal || (x->place.headline && x->was_ready && !x->after_unknown))
            note_crash(&failing, &x->place, &out);
    map64_free(&failing);
    return out;
}
