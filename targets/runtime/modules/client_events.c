/* Records the exits, overdue answers, exceptions and logs of client programs. */
#include "targets/runtime/modules/client_program.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"

#define LAST_WORDS_BYTES (32u << 10) /* enough for a sanitizer's report */

void client_event_add(struct third_party_pool *p, struct client_event event) {
    struct client_events *all = &p->client_events;
    pthread_mutex_lock(&p->lock);
    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count++] = event;
    pthread_mutex_unlock(&p->lock);
}

struct client_events third_party_take_client_events(struct third_party_pool *p) {
    shared_program_report_overdue(p);
    pthread_mutex_lock(&p->lock);
    struct client_events all = p->client_events;
    p->client_events = (struct client_events){0};
    pthread_mutex_unlock(&p->lock);
    return all;
}

void client_events_free(struct client_events *all) {
    for (size_t i = 0; i < all->count; i++) {
        buffer_free(&all->list[i].log);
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

int client_report_overdue(lua_State *L) {
    const struct state *s = state_of(L);
    uint64_t now_ns = state_now(s), waited_ns = (uint64_t)(luaL_checknumber(L, 1) * (lua_Number)NS_PER_S);
    if (s->route) client_event_add(s->pool, (struct client_event){now_ns - waited_ns, now_ns, s->client, true});
    return 0;
}

int client_report_exception(lua_State *L) {
    struct third_party_pool *p = state_of(L)->pool;
    luaL_tolstring(L, 1, NULL);
    struct error text = message_on_top(L);
    pthread_mutex_lock(&p->lock);
    if (p->client_events.exceptions++ == 0) p->client_events.first_exception = text;
    pthread_mutex_unlock(&p->lock);
    return 0;
}
