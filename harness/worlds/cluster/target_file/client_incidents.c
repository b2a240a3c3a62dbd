/* Turns what the runtime has recorded of the client programs into facts, and gives each crash its place. */
#include "harness/worlds/cluster/target_file/internal.h"

#include <stdlib.h>

#include "base/json.h"
#include "base/secrets.h"
#include "base/text.h"
#include "history/logs.h"
#include "targets/runtime/client_events.h"
#include "targets/runtime/observation/crash_names.h"

struct collector {
    struct cluster *cluster;
    struct client_events events;
    struct crash_names *names;
    struct log_matcher *matcher;
    struct map64 passed_on; /* the hashes of the errors of answers with an exception */
    uint64_t unhandled;     /* those of these answers that are no failure */
    struct error first_unhandled;
    struct error failed_start; /* the last words of the first program that has exited because it is broken */
};

struct last_words {
    struct bytes failure; /* from the first line that reports one; may be empty */
    struct error last_line;
    bool has_memory_error;
};

static struct last_words read_last_words(struct log_matcher *matcher, struct bytes log) {
    struct last_words words = {};
    for (size_t at = 0, size; at < log.size; at += size + 1) {
        const uint8_t *end = memchr(log.data + at, '\n', log.size - at);
        size = end ? (size_t)(end - log.data) - at : log.size - at;
        if (!size || log.data[at] == ' ' || log.data[at] == '\t') continue; /* as the frames of a stack are */
        struct bytes line = bytes_of(log.data + at, size);
        uint64_t matches = 0;
        words.last_line = message_text(line);
        if (matcher && !words.failure.size) (void)log_matcher_match(matcher, line, &matches, &(struct error){""});
        if (!matches) continue;
        words.failure = bytes_of(line.data, log.size - at);
        words.has_memory_error = subject_of_message(line) == SUBJECT_MEMORY;
    }
    return words;
}

static void describe_exit(struct collector *k, const struct client_event *event, struct client_incident *x) {
    struct process_crash crash = {};
    if (event->crash.size == sizeof crash) memcpy(&crash, event->crash.data, sizeof crash);
    int signal = crash.signal ? crash.signal : event->status - SHELL_SIGNAL_BASE;
    x->status = (uint8_t)event->status;
    x->after_unknown = event->after_unknown;
    x->crash_signal = signal_is_crash(signal) ? (uint8_t)signal : 0;

    struct bytes log = bytes_of(event->text.data, event->text.size);
    struct last_words words =
        event->status || x->crash_signal ? read_last_words(k->matcher, log) : (struct last_words){};
    if (x->crash_signal && (signal != SIGABRT || !*words.last_line.text))
        error_set(&words.last_line, "%s", strsignal(signal));
    bool aborts_for_memory = signal == SIGABRT && subject_of_message(bytes_str(words.last_line.text)) == SUBJECT_MEMORY;
    x->is_memory_error = signal == SIGSEGV || aborts_for_memory || words.has_memory_error;
    struct exit_evidence evidence = {log, words.failure, *words.last_line.text ? words.last_line.text : "no message"};
    if (event->status || x->crash_signal)
        x->place = crashes_place(k->cluster, k->names, evidence, signal, &crash, &x->is_runtime_error);
    x->is_runtime_error |= signal == SIGFPE;

    /* A program that gives up at a network error may start once the system serves. A memory error is a finding. */
    if (!x->was_ready && !x->is_memory_error && !x->place.is_network_error && !*k->failed_start.text)
        error_set(&k->failed_start, "it exited with status %d before it was ready: %s", event->status,
                  x->place.headline ? x->place.headline : evidence.last_line);
}

static struct bytes first_line_of(struct bytes text) {
    const uint8_t *end = memchr(text.data, '\n', text.size);
    return bytes_of(text.data, end ? (size_t)(end - text.data) : text.size);
}

static void describe_report(struct collector *k, struct bytes report, struct client_incident *x) {
    struct crash_name name = crash_name_failure(k->names, report);
    x->goes_on = true;
    x->place = crashes_keep_name(k->cluster, name);
    x->is_runtime_error = name.is_runtime_error;
    x->is_memory_error = subject_of_message(first_line_of(report)) == SUBJECT_MEMORY;
}

/* Whether an exception that a handler has passed on is a failure of the program. Any other one, such as a driver's for
 * an aborted transaction, is only an unknown outcome. harrow's own calls report their errors in this way, and a task
 * that never succeeds may only have been given the wrong arguments. */
static bool is_failure(const struct collector *k, struct client_request request, const struct client_incident *x) {
    if (x->is_memory_error || !x->is_runtime_error) return x->is_memory_error;
    if (!request.task) return request.client != 0;
    return nodes_of(k->cluster)->upkeep.counts[request.task - 1].has_succeeded || strcasestr(x->place.cause, "assert");
}

static bool describe_exception(struct collector *k, const struct client_event *event, struct client_incident *x) {
    json_t *answer = json_loadb((const char *)event->text.data, event->text.size, JSON_DECODE_INT_AS_REAL, nullptr);
    const char *error = *json_text_at(answer, "error") ? json_text_at(answer, "error") : "no message";
    char *report = xstrdup(*json_text_at(answer, "stack") ? json_text_at(answer, "stack") : error);
    secrets_hide(report, strlen(report));
    describe_report(k, bytes_str(report), x);
    map64_put(&k->passed_on, hash_bytes(first_line_of(bytes_str(report)), 0), nullptr);

    bool fails = is_failure(k, event->request, x);
    if (!fails && k->unhandled++ == 0) k->first_unhandled = message_text(bytes_str(error));
    free(report);
    json_decref(answer);
    return fails;
}

/* Returns false if the event is no incident. */
static bool describe_event(struct collector *k, const struct client_event *event, struct client_incident *x) {
    const struct cluster *c = k->cluster;
    *x = (struct client_incident){run_time_ns(c, event->from_ns), run_time_ns(c, event->time_ns), event->request.client,
                                  .was_ready = event->was_ready};
    switch (event->kind) {
    case CLIENT_EXIT: describe_exit(k, event, x); break;
    case CLIENT_REPORT: describe_report(k, bytes_of(event->text.data, event->text.size), x); break;
    case CLIENT_EXCEPTION: return describe_exception(k, event, x);
    case CLIENT_OVERDUE:
        x->is_overdue = true;
        x->until_ns = run_time_ns(c, event->until_ns);
        x->op = event->request.op;
        x->node = event->request.node;
        break;
    }
    return true;
}

/* Whether a report belongs to another event, which says more: the panic of a handler, which has also answered with it,
 * or one that has ended the program. */
static bool is_repeated(struct collector *k, const struct client_incident *all, size_t at) {
    const struct client_event *report = &k->events.list[at];
    if (report->kind != CLIENT_REPORT) return false;
    if (map64_get(&k->passed_on, hash_bytes(first_line_of(bytes_of(report->text.data, report->text.size)), 0)))
        return true;
    for (size_t i = at + 1; i < k->events.count && k->events.list[i].time_ns <= report->time_ns + SHUTDOWN_NS; i++)
        if (k->events.list[i].kind == CLIENT_EXIT && all[i].client == all[at].client)
            return all[i].place.cause == all[at].place.cause; /* the history has each text once */
    return false;
}

static void add_incidents(struct collector *k, struct client_incidents *out) {
    struct client_incident *all = xcalloc(k->events.count, sizeof *all);
    bool *counts = xcalloc(k->events.count, sizeof *counts);
    for (size_t i = 0; i < k->events.count; i++) counts[i] = describe_event(k, &k->events.list[i], &all[i]);
    out->list = xrealloc(out->list, (out->count + k->events.count) * sizeof *out->list);
    for (size_t i = 0; i < k->events.count; i++)
        if (counts[i] && !is_repeated(k, all, i)) out->list[out->count++] = all[i];
    free(counts);
    free(all);
}

/* Returns why the client program does not start, or "" if one has been ready. */
static struct error collect(struct cluster *c) {
    struct collector k = {c, third_party_take_client_events(nodes_of(c)->pool)};
    c->world.activity.clients.is_shared = k.events.is_shared;
    if (k.events.is_shared && c->config.regions.count > 1) world_note(&c->world, NOTE_SHARED_CLIENT_REGION);
    if (k.events.count) {
        k.names = crash_names_new(nodes_of(c)->file, log_kind);
        k.matcher = log_matcher_new(nullptr, &(struct error){""});
        add_incidents(&k, &c->world.activity.clients);
    }

    if (k.unhandled)
        world_note_printf(&c->world, NOTE_CLIENT_EXCEPTIONS,
                          "the client program did not handle %lu exception%s; the first: %s", k.unhandled,
                          plural(k.unhandled), k.first_unhandled.text);
    map64_free(&k.passed_on);
    log_matcher_free(k.matcher);
    crash_names_free(k.names);
    client_events_free(&k.events);
    return k.events.was_ready ? (struct error){""} : k.failed_start;
}

void client_incidents_collect(struct cluster *c) {
    collect(c);
}

int client_incidents_check_start(struct cluster *c, struct error *e) {
    const struct third_party_commands *commands = &c->host->layout.commands;
    struct error why = collect(c);
    if (!*why.text) return 0;
    return error_set(e, "the client program does not start: %s%s", why.text,
                     commands->advise(commands->adviser, why.text).text);
}
