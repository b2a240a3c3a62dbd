/* Records the exits, overdue answers, exceptions and logs of client programs. */
#include "targets/runtime/modules/client_program.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"

#define LAST_WORDS_BYTES (32u << 10) /* enough for a sanitizer's report */

static void add_event(struct client_events *all, struct client_event event) {
    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count++] = event;
}

void client_event_add(struct third_party_pool *p, struct client_event event) {
    pthread_mutex_lock(&p->lock);
    add_event(&p->client_events, event);
    pthread_mutex_unlock(&p->lock);
}

struct client_request client_request_of(const struct state *s) {
    if (s->route) return (struct client_request){s->client, s->call->op, (uint8_t)s->call->node};
    for (uint32_t i = 0; s->call && s->call->is_upkeep && third_party_task(s->target, i); i++)
        if (strcmp(third_party_task(s->target, i), s->call->f) == 0)
            return (struct client_request){.node = (uint8_t)s->call->node, .task = i + 1};
    return (struct client_request){};
}

bool client_request_is_judged(struct client_request request) {
    return request.client || request.task;
}

void client_exception_add(struct third_party_pool *p, struct client_request request, struct bytes answer) {
    uint64_t now_ns = third_party_now(p->cluster.io);
    struct client_event event = {CLIENT_EXCEPTION, now_ns, now_ns, .request = request, .was_ready = true};
    buffer_append(&event.text, answer.data, answer.size);
    client_event_add(p, event);
}

/* A line that matches a default pattern of failures begins a report. The lines that follow it soon are its rest. */
static void add_line(struct third_party_pool *p, struct client_output *out, uint32_t client, struct bytes line) {
    struct client_events *all = &p->client_events;
    uint64_t now_ns = third_party_now(p->cluster.io), matches = 0;
    struct error e;
    if (!p->client_matcher) p->client_matcher = log_matcher_new(nullptr, &e);
    if (p->client_matcher) (void)log_matcher_match(p->client_matcher, bytes_of(line.data, line.size - 1), &matches, &e);
    if (matches) {
        add_event(all,
                  (struct client_event){CLIENT_REPORT, now_ns, now_ns, .request.client = client, .was_ready = true});
        out->report = p->client_events_taken + all->count;
    }

    if (out->report <= p->client_events_taken) return;
    struct client_event *report = &all->list[out->report - p->client_events_taken - 1];
    if (now_ns - report->time_ns <= LOG_REPORT_NS && report->text.size < LAST_WORDS_BYTES)
        buffer_append(&report->text, line.data, line.size);
}

void client_output_add(struct third_party_pool *p, struct client_output *out, uint32_t client, struct bytes text) {
    if (!text.size) return;
    size_t searched = out->line.size;
    buffer_append(&out->line, text.data, text.size);
    pthread_mutex_lock(&p->lock);
    size_t done = 0;
    for (uint8_t *end; (end = memchr(out->line.data + searched, '\n', out->line.size - searched)); done = searched) {
        searched = (size_t)(end + 1 - out->line.data);
        add_line(p, out, client, bytes_of(out->line.data + done, searched - done));
    }
    pthread_mutex_unlock(&p->lock);
    drop_first(&out->line, out->line.size - done > THIRD_PARTY_ANSWER_BYTES_MAX ? out->line.size : done);
}

struct client_events third_party_take_client_events(struct third_party_pool *p) {
    shared_program_report_overdue(p);
    pthread_mutex_lock(&p->lock);
    struct client_events all = p->client_events;
    p->client_events = (struct client_events){.is_shared = all.is_shared, .was_ready = all.was_ready};
    p->client_events_taken += all.count;
    pthread_mutex_unlock(&p->lock);
    return all;
}

void client_events_free(struct client_events *all) {
    for (size_t i = 0; i < all->count; i++) {
        buffer_free(&all->list[i].text);
        buffer_free(&all->list[i].crash);
    }
    free(all->list);
}

void last_words_add(struct buffer *words, struct bytes text) {
    if (!text.size) return;
    buffer_append(words, text.data, text.size);
    if (words->size > LAST_WORDS_BYTES) drop_first(words, words->size - LAST_WORDS_BYTES);
}

void client_log_append(const struct third_party_cluster *c, const char *name, struct bytes text) {
    if (!text.size || !c->commands.log_folder) return;
    char *path = xformat("%s/%s.log", c->commands.log_folder, name);
    FILE *log = fopen(path, "ae");
    bool written = log && fwrite(text.data, text.size, 1, log) == 1;
    if (file_close(log) || !written) fprintf(stderr, "harrow: cannot write %s: %s\n", path, strerror(errno));
    free(path);
}

/* This counts like the exit of a shell that cannot find the program. */
int client_report_missing(lua_State *L) {
    const struct state *s = state_of(L);
    struct client_event event = {CLIENT_EXIT, state_now(s), state_now(s), .status = 127};
    buffer_printf(&event.text, "%s", luaL_checkstring(L, 1));
    client_event_add(s->pool, event);
    return 0;
}

int client_report_ready(lua_State *L) {
    struct third_party_pool *p = state_of(L)->pool;
    pthread_mutex_lock(&p->lock);
    p->client_events.was_ready = true;
    pthread_mutex_unlock(&p->lock);
    return 0;
}

int client_report_overdue(lua_State *L) {
    const struct state *s = state_of(L);
    uint64_t now_ns = state_now(s), waited_ns = (uint64_t)(luaL_checknumber(L, 1) * (lua_Number)NS_PER_S);
    struct client_event event = {CLIENT_OVERDUE, now_ns - waited_ns, now_ns, now_ns, client_request_of(s)};
    if (client_request_is_judged(event.request)) client_event_add(s->pool, event);
    return 0;
}

int client_report_exception(lua_State *L) {
    size_t size;
    const char *answer = luaL_checklstring(L, 1, &size);
    client_exception_add(state_of(L)->pool, client_request_of(state_of(L)), bytes_of(answer, size));
    return 0;
}
