/* The checks of what nodes do and say: invariants, exits, logs and assertions. */
#include "harness/run/judge/judge.h"

#include <signal.h>

#include "harness/run/judge/crash_list.h"
#include "harness/run/judge/recovery.h"
#include "harness/run/judge/unsupported_calls.h"
#include "history/logs.h"
#include "nemesis/process/crash.h"

#define EXITS_NAMED_MAX 3u
#define MAY_CRASH_ADVICE "If a crash is by design, add a pattern for it to may_crash in the target file.\n"
#define LOG_LINE_KINDS (1u << FAILURE_LINE | 1u << FAILURE_PANIC)

static void locate(struct check_result *out, uint8_t node, uint64_t time_ns) {
    out->nodes |= 1u << node;
    out->lies_in = 1u << node;
    result_period(out, time_ns, time_ns);
}

/*| @term invariants [checks/automatic-checks]
 *| Checks that a bundled protocol keeps its invariants. For example, two nodes must not commit different entries at
 *| the same index, even if no client notices.
 *|
 *| The simulator checks the invariants of a bundled protocol after each event, until the cluster is restored from a
 *| backup. When bundled nodes run as [real processes](worlds.md#the-real-process-in-simulated-time), they must not
 *| crash, damage a frame or misdirect an answer. No fault excuses a violation, and the first violation ends the run.
 *| That can leave other checks unknown. */
struct check_result invariants_check(const struct facts *f) {
    static const char name[] = "invariants";
    const struct exit_facts *x = &f->exits;
    if (!x->looks_inside || !x->bundled) return NOTHING_TO_REPORT;
    if (x->invariant && x->violation) {
        struct check_result out = check_result_new(name, VERDICT_INVALID, "%s: %s", x->invariant, x->violation);
        snprintf(out.rule, sizeof out.rule, "%s", x->invariant);
        cause_append(&out, CAUSE_INVARIANT, x->invariant, strlen(x->invariant));
        if (!x->names_cause) return out;
        cause_append(&out, CAUSE_INVARIANT, ": ", 2);
        cause_append(&out, CAUSE_INVARIANT, x->violation, node_message_summary_size(x->violation));
        return out;
    }

    struct judged events = {x->events, "events"};
    if (!x->has_oracle)
        return as_weakened(check_result_valid(
            name, JUDGED(f->nodes, "nodes"),
            "no node crashed or failed an assertion; with real processes, harrow checks no invariants between nodes"));
    if (x->restored)
        return as_weakened(check_result_valid(name, events, "checked only until the restore, which undoes commits"));
    if (x->byzantine)
        return check_result_valid(name, events, "%lu events checked, except what rests on the Byzantine %s", x->events,
                                  node_names_of(x->byzantine).text);
    return check_result_valid(name, events, "%lu events checked", x->events);
}

void name_log_line(struct check_result *out, enum cause_kind kind, const char *line) {
    struct buffer message = {};
    char *words = xstrdup(line), *mark = strstr(words, "\u2026");
    if (mark && strcmp(mark, "\u2026") == 0) *mark = 0; /* that the line was cut is no part of the cause */
    log_kind(words, &message);
    free(words);

    char detail[CAUSE_BYTES];
    snprintf(detail, cause_detail_bytes(kind), "%s", message.size ? (char *)message.data : "no message");
    mark_if_cut(detail, cause_detail_bytes(kind));
    result_cause(out, kind, detail);
    *out->crash = *out->place = 0;
    buffer_free(&message);
}

static enum verdict exit_verdict(const struct facts *f, const struct node_exit *x) {
    return exit_excuse(f, x) ? VERDICT_VALID : x->signal == SIGKILL ? VERDICT_UNKNOWN : VERDICT_INVALID;
}

static bool has_crashed_at(const struct facts *f, const struct failure_place *place) {
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        const struct node_exit *x = &f->exits.exits[i];
        if (x->place.cause && strcmp(x->place.cause, place->cause) == 0 && exit_verdict(f, x) == VERDICT_INVALID)
            return true;
    }
    return false;
}

/* One panic can fail `logs`, `exits` and `recovers`. All three then get the cause of the exit. */
static void name_place(const struct facts *f, enum cause_kind kind, const struct failure_place *place,
                       struct check_result *out) {
    bool is_exit = has_crashed_at(f, place);
    format_cause(out->place, sizeof out->place, "%s", place->cause);
    format_crash(out->crash, is_exit ? "exits" : out->name, is_exit ? CAUSE_CRASH : kind, place->cause);
}

/*| @term crash-names [checks/check-details]
 *| How harrow [names a crash](checks.md#crashes-and-their-places).
 *|
 *| The name of an exit or a logged failure leaves out nodes, addresses and the numbers in a message. It comes from
 *| the first of these that harrow has, each shown with an example:
 *|
 *| - the stack at a signal other than SIGABRT, and no sanitizer's report:
 *|   `dict.c:231 in dict_clear, from dict_free: SIGSEGV`.
 *| - a failed assertion of glibc, musl, Redis, PostgreSQL or glog: `log.c:63: assertion count == 0`.
 *| - a failure logged in the last 5 s, such as a panic or a sanitizer's report, but not an exception in another
 *|   thread: `log.go:104 in raft.append: panic index out of range`.
 *| - the stack at SIGABRT: `log.c:80 in append, from main: SIGABRT`.
 *| - an exception of Python or Node.js at the end of the log: `journal.py:179 in load: struct.error`.
 *| - only the last line of the log, without its prefix and its dates, or the signal: `cannot open the log`.
 *|
 *| A failure that a handler passes on is named after the place where it began. harrow follows a panic in a deferred
 *| function of Go, Java's "Caused by", Python's chains and groups of exceptions, the `cause` and `errors` of Node.js,
 *| and a Rust panic that another thread joins.
 *|
 *| The location is the innermost frame of the program's own code. harrow skips the C library and the libraries of
 *| Python, Java, Go and Rust. It skips functions whose names say that they assert or panic. It also skips a signal
 *| handler that prints a report and then ends the process.
 *|
 *| The [cause](hunts.md#causes) of a crash is its name without line numbers and offsets, so it survives an edit of
 *| the program.
 *|
 *| Build your program with `-g` to get files and lines; harrow does not read separate debug files. For a stripped
 *| program, you get offsets such as `server+0x1a2b`, and all crashes by one signal have the same cause.
 *|
 *| A name of more than about 200 bytes is truncated. It then ends with a hash of the whole name, so that different
 *| crashes still have different names.
 *|
 *| `exits` or `logs` lists up to 16 different crashes of a run, each with its nodes and its top frames. harrow
 *| attributes the failed run to the first crash without an excuse, unless a safety check has failed. So a crash
 *| takes precedence over its effects on `recovers`, `load` and the service-level checks.
 *|
 *| In real time, harrow does not trace the processes, so it sees less:
 *|
 *| - It has a stack only if the program prints one, for example with `backtrace_symbols_fd`.
 *| - If a child's signal handler exits with a status, harrow does not see a crash.
 *| - harrow looks at the children five times a second, and before each `wait`. It can miss a child that starts and
 *|   ends between two looks, if the parent ignores SIGCHLD or is already waiting. Before Linux 6.15, it misses every
 *|   child that such a parent collects. */

/* An exit without a place is named after the first failure that the node has logged since its previous exit, such as a
 * panic, because the last line is then a part of the stack trace. */
void name_exit(const struct facts *f, const struct node_exit *x, enum cause_kind kind, struct check_result *out) {
    if (x->place.cause) {
        name_place(f, kind, &x->place, out);
        return;
    }
    const char *line = *x->last_line ? x->last_line : history_text(f->history, x->text);
    uint64_t since_ns = 0;
    for (const struct node_exit *earlier = f->exits.exits; earlier < x; earlier++)
        if (earlier->node == x->node) since_ns = earlier->time_ns;
    for (size_t i = f->exits.failures_count; i-- > 0;) {
        const struct node_failure *logged = &f->exits.failures[i];
        if (LOG_LINE_KINDS >> logged->kind & 1 && logged->node == x->node && logged->time_ns > since_ns &&
            logged->time_ns <= x->time_ns)
            line = history_text(f->history, logged->text);
    }
    name_log_line(out, kind, line);
}

static void add_cause(struct map64 *causes, const struct failure_place *place) {
    if (place->cause) map64_put(causes, hash_bytes(bytes_str(place->cause), 0), nullptr);
}

static bool fails_run(const char *excuse) {
    return !excuse || strcmp(excuse, UNSUPPORTED_CALL_EXCUSE) == 0; /* the run is then unknown */
}

/* A crash that has an excuse may also have occurred without one, or its node may have stayed down. */
struct map64 failing_causes(const struct facts *f) {
    const struct exit_facts *e = &f->exits;
    uint32_t failed = recovery_failed_nodes(f);
    struct map64 causes = {};
    for (const struct node_exit *x = e->exits; x && x < e->exits + e->exits_count; x++)
        if (fails_run(exit_excuse(f, x)) || (failed >> x->node & 1 && x->time_ns > f->recovery.healed_ns))
            add_cause(&causes, &x->place);
    for (const struct node_failure *x = e->failures; x && x < e->failures + e->failures_count; x++)
        if (fails_run(failure_excuse(f, x))) add_cause(&causes, &x->place);
    for (const struct client_incident *x = e->clients.list; x && x < e->clients.list + e->clients.count; x++)
        if (!x->is_overdue && fails_run(client_excuse(f, x))) add_cause(&causes, &x->place);
    return causes;
}

void note_crash(const struct map64 *failing, const struct failure_place *place, struct check_result *out) {
    if (place->cause && !map64_get(failing, hash_bytes(bytes_str(place->cause), 0)))
        notes_printf(&out->notes, NOTE_EXCUSED_CRASH, "this crash was excused, but may be a bug: %s", place->cause);
}

/* Appends the exits that are not routine, with their excuses. */
static void append_exits(const struct facts *f, struct check_result *out) {
    size_t count = 0;
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        const struct node_exit *x = &f->exits.exits[i];
        if (exit_is_routine(f, x) || count++ >= EXITS_NAMED_MAX) continue;
        const char *excuse = exit_excuse(f, x);
        detail_append(out, "%s%s at %.1f s", count > 1 ? ", " : "", node_name(x->node).text, ns_to_seconds(x->time_ns));
        if (excuse) detail_append(out, " (%s)", excuse);
    }
    if (count > EXITS_NAMED_MAX) detail_append(out, " and %zu more", count - EXITS_NAMED_MAX);
}

/*| @term exits [checks/automatic-checks]
 *| Checks that no node [crashes or exits](checks.md#nodes-that-exit-by-themselves) without an excuse.
 *|
 *| Each exit of a node, and each crash of one of its children, must have a cause, be allowed, or match `may_crash`.
 *| With `may_exit_joining`, a new member may also exit with a status until it has been ready. Commands that the
 *| target file runs are not children of a node. harrow ignores a child that merely exits with an error status.
 *| `harrow help excuses` describes the causes.
 *|
 *| The check counts all other exits, except the failed assertions of bundled nodes, which belong to `invariants`. A
 *| SIGKILL counts only towards the upper bound, and so leaves the check undecided, because another program may have
 *| sent it.
 *|
 *| If your system exits when its first attempt to join a cluster fails, set `may_exit_joining` in the target file. */

/* The world restarts a process that ended by itself, so other checks may miss that. */
struct check_result exits_check(const struct facts *f) {
    const struct node_exit *worst = nullptr;
    struct range unexcused = {};
    size_t count = 0;
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        const struct node_exit *x = &f->exits.exits[i];
        if (exit_is_routine(f, x)) continue;
        enum verdict verdict = exit_verdict(f, x);
        if (!worst || verdict > exit_verdict(f, worst)) worst = x;
        unexcused.least += verdict == VERDICT_INVALID;
        unexcused.greatest += verdict != VERDICT_VALID;
        count++;
    }
    if (!worst) return NOTHING_TO_REPORT;

    struct check_result out = unexcused.greatest
                                  ? check_result_new("exits", VERDICT_UNKNOWN, "no fault explains %lu exit%s",
                                                     unexcused.greatest, plural(unexcused.greatest))
                                  : check_result_new("exits", VERDICT_UNKNOWN, "%zu exit%s: ", count, plural(count));
    result_decide(&out, count_measurement(unexcused, 0, "exits without an excuse"), JUDGED(count, "exits"));
    assert(out.verdict == exit_verdict(f, worst)); /* so the result names an exit that decides */
    struct map64 failing = failing_causes(f);
    for (const struct node_exit *x = f->exits.exits; x < f->exits.exits + f->exits.exits_count; x++)
        if (x->place.headline) note_crash(&failing, &x->place, &out); /* a plain exit has none */
    map64_free(&failing);
    if (out.verdict == VERDICT_VALID) append_exits(f, &out);
    out.weakened = true; /* if it is valid, it has excused an exit that is not routine */
    detail_append(&out, "; %s at %.1f s: %s", node_name(worst->node).text, ns_to_seconds(worst->time_ns),
                  history_text(f->history, worst->text));
    locate(&out, worst->node, worst->time_ns);
    if (out.verdict != VERDICT_VALID && count > 1) {
        detail_append(&out, "; all exits: ");
        append_exits(f, &out);
    }
    if (out.verdict == VERDICT_UNKNOWN) out.reason = "harrow cannot tell who sent a SIGKILL";
    if (out.verdict != VERDICT_INVALID) return out;

    name_exit(f, worst, CAUSE_CRASH, &out);
    const struct service *service = service_of_node(&f->application, worst->node);
    struct buffer text = {};
    crash_list_print(f, &text);
    if (worst->place.cause && !worst->place.stack && signal_is_crash(worst->signal) && f->setup.machine.real_time)
        buffer_printf(&text, "harrow sees the stack at a signal only in simulated time; try --world sim.\n");
    if (worst->subject == SUBJECT_RUNTIME)
        buffer_printf(&text, "A fault excuses a runtime error or a failed assertion only if it gave the node bad data "
                             "or an I/O error.\n");
    if (worst->subject == SUBJECT_MEMORY && !worst->of_child)
        buffer_printf(&text, "Nothing excuses a memory fault: no program has one on purpose.\n");
    else if (f->exits.has_target_file && (worst->of_child || worst->place.headline))
        buffer_printf(&text, MAY_CRASH_ADVICE);
    else if (service && service->restarts)
        buffer_printf(&text, "A restart policy allows a fatal exit only after a network error, or during a fault that "
                             "reaches the service.\n" MAY_CRASH_ADVICE);
    else if (service)
        buffer_printf(&text, "If this service exits by design, give it a `restart` policy, or may_exit = true.\n");
    else if (f->exits.has_target_file)
        buffer_printf(&text, "If these nodes exit by design, write may_exit = true in the target file.\n");
    out.explanation = (char *)text.data;
    return out;
}

/* harrow expects a thread to end with its connection, and gives such a report no headline. */
static bool is_lost_connection(const struct node_failure *failure) {
    const struct failure_place *place = &failure->place;
    return failure->kind != FAILURE_LINE && place->is_expected && place->cause && !place->headline;
}

static struct check_result describe_failure(const struct facts *f, const char *name, struct range unexcused,
                                            const struct node_failure *failure) {
    const char *text = history_text(f->history, failure->text);
    int summary = (int)(failure->summary_size ? strnlen(text, failure->summary_size) : strlen(text));
    struct measurement measured = count_measurement(unexcused, 0, "failures without an excuse");
    struct check_result out =
        check_result_new(name, VERDICT_UNKNOWN, "%.*s (%s at %.1f s)%s", summary, text, node_name(failure->node).text,
                         ns_to_seconds(failure->time_ns), text + summary);
    result_decide(&out, measured, JUDGED(f->exits.failures_count, "reported failures"));
    locate(&out, failure->node, failure->time_ns);
    const struct failure_place *place = &failure->place;
    if (place->headline && !strstr(place->headline, text))
        detail_append(&out, ": %.400s", place->headline);
    else if (is_lost_connection(failure))
        detail_append(&out, ": %s", place->cause);
    else if (place->stack)
        detail_append(&out, " at %.*s", (int)strcspn(place->stack, "\n"), place->stack);
    if (failure->place.cause)
        name_place(f, CAUSE_LOGGED_FAILURE, &failure->place, &out);
    else if (LOG_LINE_KINDS >> failure->kind & 1)
        name_log_line(&out, CAUSE_LOGGED_FAILURE, text);
    if (failure->kind == FAILURE_ASSERTION) cause_append(&out, CAUSE_ASSERTION, text, (size_t)summary);
    return out;
}

/* Judges the failures whose kind is in the mask `kinds`. One of the kind `wrong` may hide any number of them. */
static struct check_result judge_failures(const struct facts *f, const char *name, uint32_t kinds,
                                          enum failure_kind wrong) {
    const struct node_failure *unexcused = nullptr, *excused = nullptr, *unread = nullptr;
    uint64_t unexcused_count = 0, excused_count = 0;
    for (size_t i = 0; i < f->exits.failures_count && f->exits.looks_inside; i++) {
        const struct node_failure *failure = &f->exits.failures[i];
        if (failure->kind == wrong && !unread) unread = failure;
        if (!(kinds >> failure->kind & 1)) continue;
        bool has_excuse = failure_excuse(f, failure);
        if (has_excuse && excused_count++ == 0) excused = failure;
        if (!has_excuse && unexcused_count++ == 0) unexcused = failure;
    }
    struct range count = {unexcused_count, unread ? UNBOUNDED : unexcused_count};
    if (unexcused || unread) return describe_failure(f, name, count, unexcused ? unexcused : unread);
    if (!excused) return NOTHING_TO_REPORT;

    struct check_result out = describe_failure(f, name, count, excused);
    detail_append(&out, ", which %s explains",
                  is_lost_connection(excused) ? "a lost connection" : failure_excuse(f, excused));
    result_left_out(&out, excused_count - 1, "failures after that", "also explained");
    out.weakened = true;
    return out;
}

/*| @term logs [checks/automatic-checks]
 *| Checks that no third-party node logs a failure, such as a panic, that no fault explains.
 *|
 *| Each [failure in a log](target-file.md#log-lines) must have a cause or match `may_crash`. The failures that
 *| harrow recognizes by default, such as panics and uncaught exceptions, are judged as if they had ended the
 *| process. The check counts all other failures. The count has no upper bound if a pattern was malformed, so the
 *| check cannot be valid then.
 *|
 *| The faults that [excuse an exit](checks.md#nodes-that-exit-by-themselves) also excuse a logged failure. For
 *| example, `panic: the clock is wrong` passes during a clock skew of 1 s, but `WARNING: DATA RACE` does not. */
struct check_result logs_check(const struct facts *f) {
    struct check_result out = judge_failures(f, "logs", LOG_LINE_KINDS, FAILURE_WRONG_PATTERN);
    struct map64 failing = out.name ? failing_causes(f) : (struct map64){};
    for (size_t i = 0; out.name && i < f->exits.failures_count; i++) { /* a lost connection has no headline */
        const struct node_failure *x = &f->exits.failures[i];
        if (x->kind == FAILURE_LINE || x->place.headline) note_crash(&failing, &x->place, &out);
    }
    map64_free(&failing);
    if (out.verdict != VERDICT_INVALID) return out;
    struct buffer text = {};
    if (!crash_list_has_exit(f)) crash_list_print(f, &text); /* or else `exits` has the list */
    if (text.size && f->exits.has_target_file) buffer_printf(&text, MAY_CRASH_ADVICE);
    out.explanation = (char *)text.data;
    return out;
}

/*| @term assertions [checks/automatic-checks]
 *| Checks that no third-party node reports a [broken assertion](target-file.md#assertions).
 *|
 *| harrow makes an exception if the assertion's message names an I/O error that harrow caused, such as "no space
 *| left on device" after it filled the node's disk. That is, the report must have the subject I/O and a cause, as
 *| `harrow help excuses` defines them. The check counts all other reports. The count has no upper bound if harrow
 *| could not read an assertion, so the check cannot be valid then. */
struct check_result assertions_check(const struct facts *f) {
    struct check_result out = judge_failures(f, "assertions", 1u << FAILURE_ASSERTION, FAILURE_WRONG_ASSERTION);
    if (out.name || !f->exits.looks_inside || !f->exits.has_assertions) return out;
    return check_result_valid("assertions", JUDGED(f->nodes, "nodes"),
                              "the nodes evaluated assertions, and none was broken");
}
