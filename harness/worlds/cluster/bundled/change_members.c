/* Sends changes of the members to nodes that speak harrow's wire protocol, and passes on one answer for each. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>

#include "targets/node/channel.h"
#include "targets/protocols/protocol.h"

enum { ANSWER_TIMEOUTS = 10 }; /* the election timeouts for which a request waits */

struct bundled_change {
    uint64_t tag, token, due_ns;
    enum change_answer answer; /* at due_ns */
    const char *text;
    struct bundled_change *next;
};

static void open_request(struct cluster *c, struct bundled_changes *all, uint64_t tag, uint64_t wait_ns,
                         enum change_answer answer, const char *text) {
    struct bundled_change *request = xmalloc(sizeof *request);
    *request = (struct bundled_change){tag, ++all->token, host_now_ns(c) + wait_ns, answer, text, all->open};
    all->open = request;
    cluster_set_timer(c, request->due_ns, TIMER_CLIENT, BUNDLED_CHANGES_TIMER);
}

void bundled_changes_ask(struct cluster *c, struct bundled_changes *all, struct channel *control,
                         const struct member_change *change, uint64_t tag) {
    open_request(c, all, tag, ANSWER_TIMEOUTS * c->config.election_timeout_ns, ANSWER_UNKNOWN,
                 "the node did not answer");
    channel_send_change(control, all->token, change);
}

void bundled_changes_answer(struct cluster *c, struct bundled_changes *all, uint64_t tag, enum change_answer answer,
                            const char *text) {
    open_request(c, all, tag, 0, answer, text);
}

static void close_request(struct cluster *c, struct bundled_change **link, enum change_answer what, const char *text) {
    struct bundled_change *request = *link;
    uint64_t tag = request->tag;
    *link = request->next;
    free(request);
    c->world.caller.on_change_answer(c->world.caller.ctx, tag, what, text);
}

void bundled_changes_on_reply(struct cluster *c, struct bundled_changes *all, struct bytes payload) {
    static const struct {
        enum change_answer answer;
        const char *text;
    } by_status[STATUSES] = {[STATUS_OK] = {ANSWER_ACCEPTED, ""},
                             [STATUS_NOT_LEADER] = {ANSWER_TRY_AGAIN, "the node is not the leader"},
                             [STATUS_BUSY] = {ANSWER_TRY_AGAIN, "the node is busy"},
                             [STATUS_UNKNOWN] = {ANSWER_UNKNOWN, "the node is no longer the leader"},
                             [STATUS_REFUSED] = {ANSWER_REFUSED, ""},
                             [STATUS_GIVEN_UP] = {ANSWER_GIVEN_UP, ""}};
    struct bundled_change **link = &all->open;
    struct wire_reply r;
    if (!wire_reply_decode(payload, &r) || r.status >= STATUSES) return;
    while (*link && (*link)->token != r.token) link = &(*link)->next;
    if (!*link) return;
    char *text = xformat("%s%.*s", by_status[r.status].text, (int)r.result.size, (const char *)r.result.data);
    close_request(c, link, by_status[r.status].answer, text);
    free(text);
}

void bundled_changes_on_timer(struct cluster *c, struct bundled_changes *all) {
    struct bundled_change **link = &all->open;
    while (*link && (*link)->due_ns > host_now_ns(c)) link = &(*link)->next;
    if (*link) close_request(c, link, (*link)->answer, (*link)->text);
}

void bundled_changes_free(struct bundled_changes *all) {
    while (all->open) {
        struct bundled_change *request = all->open;
        all->open = request->next;
        free(request);
    }
}
