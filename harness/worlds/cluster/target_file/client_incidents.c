/* Turns what the runtime has recorded of the client programs into facts, and gives each crash its place. */
#include "harness/worlds/cluster/target_file/internal.h"

#include <stdlib.h>

#include "base/text.h"
#include "history/logs.h"
#include "targets/runtime/client_events.h"
#include "targets/runtime/observation/crash_names.h"

#define NODE_EXIT "Node.js v" /* begins the last line after an uncaught exception, which has no other mark */

struct last_words {
    struct bytes failure; /* from the first line that reports one; may be empty */
    struct error last_line;
    bool has_memory_error;
};

static struct last_words read_last_words(struct log_matcher *matcher, struct bytes log) {
    struct last_words words = {0};
    for (size_t at = 0, size; at < log.size; at += size + 1) {
        const uint8_t *end = memchr(log.data + at, '\n', log.size - at);
        size = end ? (size_t)(end - log.data) - at : log.size - at;
        if (!size || log.data[at] == ' ' || log.data[at] == '\t') continue; /* as the frames of a stack are */
        struct bytes line = bytes_of(log.data + at, size);
        uint64_t matches = 0;
        words.last_line = message_text(line);
        if (matcher && !words.failure.size) log_matcher_match(matcher, line, &matches, &(struct error){""});
        if (!matches && strncmp(words.last_line.text, NODE_EXIT, strlen(NODE_EXIT)) != 0) continue;
        words.failure = bytes_of(line.data, log.size - at);
        words.has_memory_error = subject_of_message(line) == SUBJECT_MEMORY;
    }
    return words;
}

static void describe_exit(struct cluster *c, struct crash_names *names, struct log_matcher *matcher,
                          const struct client_event *event, struct client_incident *x) {
    struct process_crash crash = {0};
    if (event->crash.size == sizeof crash) memcpy(&crash, event->crash.data, sizeof crash);
    int signal = crash.signal ? crash.signal : event->status - SHELL_SIGNAL_BASE;
    x->status = (uint8_t)event->status;
    x->was_ready = event->was_ready;
    x->after_unknown = event->after_unknown;
    x->crash_signal = signal_is_crash(signal) ? (uint8_t)signal : 0;
    if (!event->status && !x->crash_signal) return;

    struct bytes log = bytes_of(event->log.data, event->log.size);
    struct last_words words = read_last_words(matcher, log);
    if (x->crash_signal && (signal != SIGABRT || !*words.last_line.text))
        error_set(&words.last_line, "%s", strsignal(signal));
    bool aborts_for_memory = signal == SIGABRT && subject_of_message(bytes_str(words.last_line.text)) == SUBJECT_MEMORY;
    x->is_memory_error = signal == SIGSEGV || aborts_for_memory || words.has_memory_error;
    struct exit_evidence evidence = {log, words.failure, *words.last_line.text ? words.last_line.text : "no message"};
    x->place = crashes_place(c, names, evidence, signal, &crash, NULL);
}

void client_incidents_collect(struct cluster *c) {
    struct client_events events = third_party_take_client_events(nodes_of(c)->pool);
    struct client_incidents *out = &c->world.activity.clients;
    struct crash_names *names = events.count ? crash_names_new(nodes_of(c)->file, log_kind) : NULL;
    struct log_matcher *matcher = events.count ? log_matcher_new(NULL, &(struct error){""}) : NULL;
    out->list = xrealloc(out->list, (out->count + events.count + 1) * sizeof *out->list);
    for (size_t i = 0; i < events.count; i++) {
        const struct client_event *event = &events.list[i];
        struct client_incident *x = &out->list[out->count++];
        *x = (struct client_incident){run_time_ns(c, event->from_ns), run_time_ns(c, event->time_ns), event->client,
                                      event->is_overdue};
        if (!event->is_overdue) describe_exit(c, names, matcher, event, x);
    }
    out->is_shared |= events.is_shared;

    make_printable(events.first_exception.text);
    if (events.exceptions)
        world_note_printf(&c->world, NOTE_CLIENT_EXCEPTIONS,
                          "the client program did not handle %lu exception%s; the first: %s", events.exceptions,
                          plural(events.exceptions), events.first_exception.text);
    if (events.is_shared && c->config.regions.count > 1) world_note(&c->world, NOTE_SHARED_CLIENT_REGION);
    log_matcher_free(matcher);
    crash_names_free(names);
    client_events_free(&events);
}
