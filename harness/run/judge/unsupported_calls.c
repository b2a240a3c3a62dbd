/* Finds the unsupported call that has led to a crash.
 *
 * Runtimes probe for io_uring, socket options and the like at every start, and then go on without them. So a failed
 * call shortly before a crash proves nothing: a node that is restarted may probe, read a damaged log, and panic, all in
 * one instant. The call led to the crash only if there is one of two kinds of evidence:
 *
 * 1. The crash's own message quotes the error of the call, as in "IOException: Function not implemented".
 * 2. The thread that made the call ended the process, and made no other call in between except to print or to abort. */
#include "harness/run/judge/unsupported_calls.h"

#define REPORT_WITHIN_NS (5 * NS_PER_S) /* a program may shut down before it ends, and harrow may notice late */
/* A plain exit is named after the last line of the log, which may be an older warning about a probe. */
#define LAST_LINE_WITHIN_NS NS_PER_S
#define SAME_END_NS (100 * NS_PER_MS) /* a shell passes the end of a node's program on */

static bool quotes_error(const char *message, uint32_t error) {
    const char *text = strerrordesc_np((int)error), *name = strerrorname_np((int)error);
    return text && name && (strcasestr(message, text) || strstr(message, name));
}

static bool has_led_to(const struct failed_calls *c, uint64_t time_ns, const struct failure_place *place) {
    if (time_ns < c->first_ns) return false;
    uint64_t after_ns = time_ns > c->last_ns ? time_ns - c->last_ns : 0;
    if (c->ended_process && after_ns <= (c->node == NODE_NONE ? REPORT_WITHIN_NS : SAME_END_NS)) return true;
    if (place->headline) return after_ns <= REPORT_WITHIN_NS && quotes_error(place->headline, c->error);
    return after_ns <= LAST_LINE_WITHIN_NS && quotes_error(place->cause, c->error);
}

const struct failed_calls *unsupported_call_before(const struct facts *f, uint8_t node, uint64_t time_ns,
                                                   const struct failure_place *place) {
    const struct failed_calls *latest = nullptr;
    for (size_t i = 0; i < f->setup.failed_calls_count && place->cause && !place->is_expected; i++) {
        const struct failed_calls *c = &f->setup.failed_calls[i];
        if (c->node != node || !c->call || !c->program || !has_led_to(c, time_ns, place)) continue;
        if (!latest || c->last_ns > latest->last_ns || (c->last_ns == latest->last_ns && !latest->ended_process))
            latest = c;
    }
    return latest;
}
