/* Decides what excuses an exit or a reported failure. There is one rule, `excuse`, for all programs: nodes, containers,
 * sidecars, client programs and the tasks that these perform.
 *
 * A fault excuses an exit or a reported failure only through a "cause". A cause is something that the fault really
 * delivered to that node, at or before the time of the failure. That a fault was active is not enough, or any crash
 * during a long fault would pass. For example, a node may exit after a failed sync. It may not exit during
 * `disk.error` before any of its calls has failed. Nor may it die of SIGSEGV while it shuts down. */
#include "harness/run/judge/disturbances.h"

#include <sys/param.h>

#include "harness/run/judge/slight.h"
#include "harness/run/judge/unsupported_calls.h"
#include "nemesis/process/crash.h"

#define NOTICE_NS (5 * NS_PER_S) /* a node may take this long to notice a fault that has ended, and to shut down */

static bool was_delivered(const struct facts *f, enum delivery_kind kind, uint8_t node, struct range ns) {
    for (size_t i = 0; i < f->exits.deliveries_count; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (d->kind == kind && d->node == node && ns.least <= d->first_ns && d->first_ns <= ns.greatest) return true;
    }
    return false;
}

/*| @term excuses [checks/check-details]
 *| Which faults can [excuse an exit](checks.md#nodes-that-exit-by-themselves) or a reported failure.
 *|
 *| Each exit and each reported failure has one of four subjects, which determines the causes that can excuse it:
 *|
 *| - Memory: SIGSEGV (in Go, an invalid memory address), a data race, a sanitizer's report, or a corrupted heap or
 *|   stack. Nothing excuses it, and such an exit is never allowed, either.
 *| - I/O: SIGBUS, or a message that quotes "input/output error" or "no space left on device". An I/O error or bad
 *|   data excuses it.
 *| - Runtime error: SIGFPE, or one of the reports below. An I/O error or bad data excuses it.
 *| - Other: anything else, including any other panic in Go or Rust. All causes excuse it.
 *|
 *| These reports are runtime errors:
 *|
 *| - A failed assertion: one of glibc, musl, Redis, PostgreSQL or glog; an `AssertionError`; a panic that says that an
 *|   assertion failed; Rust's `unreachable!`; and any crash inside a function whose name has "assert".
 *| - Python: `IndexError`, `KeyError`, `TypeError`, `AttributeError`, `ZeroDivisionError`, `NameError`,
 *|   `UnboundLocalError`.
 *| - Go: a panic with `runtime error`, a failed type assertion, an assignment to a nil map.
 *| - Java: an index out of bounds, `NullPointerException`, `ClassCastException`, `ArithmeticException`,
 *|   `ArrayStoreException`, `NegativeArraySizeException`, and `NoSuchElementException` without a message or from an
 *|   `Optional`.
 *| - Rust: an index or range out of bounds, a missing key, `unwrap` of `None`, a division by zero, an overflow.
 *| - Node.js: `TypeError` except from a failed `fetch`, `RangeError`, `ReferenceError`.
 *|
 *| An exit has the subject of such a report if the process aborted or exited with an error status, and the report
 *| names the exit or ends the log.
 *|
 *| Bad data is a damaged disk, an older disk image, a flipped bit in a read, or a power loss after a faked sync. A
 *| corrupted message with `checksums = "repaired"` is bad data for all nodes, because its receiver may pass it on.
 *|
 *| A match with [`may_crash`](checks.md#crashes-and-their-places) excuses an exit or a logged failure. It even
 *| excuses a memory error in a child, but never one in the node's own process. A thread that ends because its
 *| connection broke always counts as a match. In Python, that means a `ConnectionResetError`,
 *| `ConnectionAbortedError` or `BrokenPipeError`. In Java, it means a `SocketException`. A callback or task of an
 *| event loop may also be the one that connects or waits, so there a refused connection, an unreachable host, a
 *| timeout and a cancellation count, too. */
struct incident { /* an exit or a failure */
    uint64_t time_ns;
    uint8_t node; /* NODE_NONE for a client program */
    enum failure_subject subject;
    struct node_phase phase;
    const struct failure_place *place;
    enum incident_form {
        PLAIN_EXIT,  /* the program has reported no failure */
        FATAL_EXIT,  /* it has given up because of an error */
        CRASH,       /* it has died of a signal, a panic or an exception */
        DEAD_THREAD, /* only one of its threads or tasks has, so nothing restarts that */
        BAD_LINE,    /* it has printed what its target file or its own assertion calls a failure */
    } form;
    bool of_child;
};

/* What a node got is a cause for this long:
 *
 * - An I/O error (a failed read, write or sync, or a full disk): until 5 s after the fault has ended.
 * - A disk delay of more than 10 ms: until 5 s, plus the length of the delay, after the fault has ended. Even so
 *   short a delay counts, since delays add up.
 * - A clock that is wrong by more than 10 ms: until 5 s after the fault has ended. A drifting clock takes time to
 *   get that far. It is also a cause for all other nodes, which see that clock.
 * - Bad data: for the rest of the run, since the node may read it at any later time. A faked sync does no damage
 *   until a power loss drops what it has not written. It is also a cause for a client program, which may be sent
 *   that data.
 * - A kill, a power loss or an I/O error: for each later process of the node, until that process has been ready.
 *   That process may find a half-written file. If it never becomes ready, `recovers` fails.
 *
 * The cause must also fit the subject. For example, a damaged length field can lead to an index out of range, but a
 * slow disk gives a program no wrong input. */
static bool is_cause(const struct facts *f, const struct delivery *d, struct incident x) {
    assert(x.subject != SUBJECT_MEMORY);
    bool is_passed_on = d->kind == DELIVERY_WRONG_CLOCK || (d->kind == DELIVERY_BAD_DATA && x.node == NODE_NONE);
    if (d->first_ns > x.time_ns || (d->node != x.node && !is_passed_on)) return false;
    uint64_t end_ns = f->history->faults[d->fault].end_ns;
    uint64_t after_ns = NOTICE_NS + (d->kind == DELIVERY_STALL ? d->amount_ns : 0);
    bool recent = x.time_ns <= end_ns || x.time_ns - end_ns <= after_ns, any = x.subject == SUBJECT_OTHER;
    switch ((enum delivery_kind)d->kind) {
    case DELIVERY_WRITE_ERROR:
    case DELIVERY_READ_ERROR: return recent || x.phase.starting;
    case DELIVERY_BAD_DATA: return true;
    case DELIVERY_FALSE_SYNC:
        return was_delivered(f, DELIVERY_POWER_LOSS, x.node, (struct range){d->first_ns, x.time_ns});
    case DELIVERY_STALL: return any && recent && d->amount_ns > SLIGHT_STALL_NS;
    case DELIVERY_WRONG_CLOCK: return any && recent && d->amount_ns > SLIGHT_SKEW_NS;
    case DELIVERY_KILL:
    case DELIVERY_POWER_LOSS: return any && x.phase.starting;
    default: return false;
    }
}

/* Returns the name of the fault that delivered the latest cause, or NULL. */
static const char *find_cause(const struct facts *f, struct incident x) {
    const struct delivery *latest = nullptr;
    for (size_t i = 0; i < f->exits.deliveries_count && x.subject != SUBJECT_MEMORY; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (is_cause(f, d, x) && (!latest || d->first_ns >= latest->first_ns)) latest = d;
    }
    return latest ? history_text(f->history, f->history->faults[latest->fault].name) : nullptr;
}

/* Returns the name of what had just disturbed the program, or a node that it uses; or NULL. */
static const char *find_disturbance(const struct facts *f, struct incident x) {
    struct disturbances all = disturbances_of(f, x.node);
    const char *name = nullptr;
    for (const struct disturbance *d = all.list; d < all.list + all.count && d->start_ns < x.time_ns; d++)
        if (!d->is_task && (x.time_ns <= d->end_ns || x.time_ns - d->end_ns <= NOTICE_NS)) name = d->name;
    free(all.list);
    return name;
}

/* The rule. A crash at a call that harrow does not support is not the program's fault. For all others, in this order:
 *
 * 1. `may_crash` allows what it names, but a memory error only in a child. Nothing else excuses a memory error.
 * 2. A cause excuses what it fits.
 * 3. Nothing else excuses a runtime error or a bad line.
 * 4. A program may stop in any other way if harrow has asked it to, or if it has `may_exit`.
 * 5. Some programs are restarted by design: a service with a restart policy, and a client program. Such a program
 *    may exit plainly. It may give up instead of waiting for what it needs: while it starts, or at a network error.
 *    A fatal exit with any other message needs a disturbance that has reached the program. None of this holds for a
 *    thread that dies in a program that goes on. */
static const char *excuse(const struct facts *f, struct incident x) {
    if (unsupported_call_before(f, x.node, x.time_ns, x.place)) return UNSUPPORTED_CALL_EXCUSE;
    if (x.place->is_expected && (x.of_child || x.subject != SUBJECT_MEMORY)) return "may_crash";
    if (x.subject == SUBJECT_MEMORY) return nullptr;

    const char *cause = find_cause(f, x);
    if (cause || x.subject == SUBJECT_RUNTIME || x.form == BAD_LINE) return cause;

    bool is_client = x.node == NODE_NONE;
    const struct service *service = is_client ? nullptr : service_of_node(&f->application, x.node);
    if (x.phase.leaving) return "its removal";
    if (x.phase.stopping) return "SIGTERM";
    if (service ? service->may_exit : !is_client && f->exits.may_exit) return "may_exit";

    if (x.form == DEAD_THREAD || (!is_client && !(service && service->restarts))) return nullptr;
    if (x.form == PLAIN_EXIT || x.phase.starting || x.phase.unproven) return "its restart policy";
    if (x.place->is_network_error) return "a network error";
    return x.form == FATAL_EXIT ? find_disturbance(f, x) : nullptr;
}

static bool may_exit_joining(const struct facts *f, const struct node_exit *x) {
    return f->exits.may_exit_joining && x->phase.joining && !x->signal && x->subject != SUBJECT_MEMORY;
}

bool exit_is_routine(const struct facts *f, const struct node_exit *x) {
    if (x->subject == SUBJECT_MEMORY || x->subject == SUBJECT_RUNTIME || x->failed_assertion) return false;
    if (x->signal) return x->signal == SIGTERM && x->phase.stopping;
    return x->phase.stopping || x->phase.leaving || may_exit_joining(f, x);
}

static enum incident_form form_of_exit(const struct node_exit *x) {
    if (signal_is_crash(x->signal ? x->signal : x->status - SHELL_SIGNAL_BASE)) return CRASH;
    return x->status && x->place.headline ? CRASH : x->says_fatal ? FATAL_EXIT : PLAIN_EXIT;
}

const char *exit_excuse(const struct facts *f, const struct node_exit *x) {
    if (x->failed_assertion) return "failed assertion"; /* the check "invariants" reports these */
    if (may_exit_joining(f, x)) return "may_exit_joining";
    return excuse(
        f, (struct incident){x->time_ns, x->node, x->subject, x->phase, &x->place, form_of_exit(x), x->of_child});
}

/* Whether the process that has logged a failure ends with it. harrow may notice the exit before the line. */
static bool ends_process(const struct facts *f, const struct node_failure *x) {
    uint64_t from_ns = x->time_ns - MIN(x->time_ns, NS_PER_S), to_ns = x->time_ns + NOTICE_NS;
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        const struct node_exit *exit = &f->exits.exits[i];
        if (exit->node == x->node && from_ns <= exit->time_ns && exit->time_ns <= to_ns) return true;
    }
    return was_delivered(f, DELIVERY_KILL, x->node, (struct range){x->time_ns, x->time_ns + NS_PER_S}) ||
           was_delivered(f, DELIVERY_POWER_LOSS, x->node, (struct range){x->time_ns, x->time_ns + NS_PER_S});
}

/* Some systems assert that their disk never fails. Any other assertion is about the system's own state, which must
 * survive all faults. */
const char *failure_excuse(const struct facts *f, const struct node_failure *x) {
    if (x->kind == FAILURE_ASSERTION && x->subject != SUBJECT_IO) return nullptr;
    enum incident_form form = x->kind != FAILURE_PANIC ? BAD_LINE : ends_process(f, x) ? CRASH : DEAD_THREAD;
    return excuse(f, (struct incident){x->time_ns, x->node, x->subject, x->phase, &x->place, form});
}

/* A client program has no other way to leave a request whose outcome is unknown, such as one that blocks, than to
 * exit. That exit is plain, whatever it prints. Any other error status is a fatal exit: an exception that ends the
 * program is how its driver has passed on the answer to a request. */
const char *client_excuse(const struct facts *f, const struct client_incident *x) {
    assert(!x->is_overdue);
    bool has_error_status = x->status && x->status < SHELL_SIGNAL_BASE;
    enum incident_form form = x->goes_on                              ? DEAD_THREAD
                              : x->crash_signal                       ? CRASH
                              : has_error_status && !x->after_unknown ? FATAL_EXIT
                                                                      : PLAIN_EXIT;
    enum failure_subject subject = x->is_memory_error    ? SUBJECT_MEMORY
                                   : x->is_runtime_error ? SUBJECT_RUNTIME
                                                         : SUBJECT_OTHER;
    struct node_phase phase = {.starting = !x->was_ready || !x->time_ns};
    return excuse(f, (struct incident){x->time_ns, NODE_NONE, subject, phase, &x->place, form});
}

bool has_unexcused_crash(const struct facts *f) {
    const struct exit_facts *e = &f->exits;
    for (size_t i = 0; i < e->exits_count; i++)
        if (e->exits[i].place.headline && !exit_excuse(f, &e->exits[i])) return true;
    for (size_t i = 0; i < e->failures_count && e->looks_inside; i++)
        if (e->failures[i].place.headline && !failure_excuse(f, &e->failures[i])) return true;
    for (size_t i = 0; i < e->clients.count; i++) { /* any other exit may come from a wrong password, say */
        const struct client_incident *x = &e->clients.list[i];
        if ((x->is_memory_error || x->is_runtime_error) && !client_excuse(f, x)) return true;
    }
    return false;
}
