/* Admits or refuses the requests of requests.h, and keeps them until they end. */
#include "targets/node/requests.h"

#include <stdlib.h>

enum { TURN_REQUESTS_MIN = 32 }; /* see has_room */

void requests_init(struct requests *q, const struct config *c, const struct replica_env *env) {
    q->config = c;
    q->env = env;
    q->reads_capacity = c->limits.reads_max;
    q->reads = xmalloc(q->reads_capacity * sizeof *q->reads);
    q->free_reads = xmalloc(q->reads_capacity * sizeof *q->free_reads);
}

void requests_free(struct requests *q) {
    for (uint32_t i = 0; i < q->reads_initialised; i++) buffer_free(&q->reads[i].command);
    free(q->reads);
    free(q->free_reads);
    proposals_free(&q->proposals);
}

void requests_start(struct requests *q, uint32_t entry_points, bool admits_all) {
    assert(q->config->limits.reads_max <= q->reads_capacity);
    q->admits_all = admits_all;
    admission_init(&q->proposals_admission, q->config->election_timeout_ns, entry_points);
    admission_init(&q->reads_admission, q->config->election_timeout_ns, 1);
    proposals_clear(&q->proposals);
    q->turn_requests = q->free_reads_count = q->reads_used = 0;
}

static void respond(const struct requests *q, uint64_t token, enum status status, uint8_t hint) {
    q->env->respond(q->env->ctx, token, status, hint, bytes_of(nullptr, 0), 0);
}

/* The window does not see the time before a request reaches the replica. But all inputs of a turn were waiting when it
 * began, so a long turn shows a queue there, in which the heartbeats of other nodes wait, too. A turn with few requests
 * is long only if the process was stopped. */
static bool has_room(struct requests *q, const struct admission *a, const struct request *request) {
    if (!request->is_in_turn || q->turn_requests++ == 0) q->turn_first_request_ns = request->now_ns;
    uint64_t turn_ns = request->now_ns - q->turn_first_request_ns;
    if (q->turn_requests > TURN_REQUESTS_MIN && turn_ns > admission_allowance_ns(a)) return false;
    return admission_has_room(a);
}

/* Returns false if it has refused the request. A busy replica names itself if the client should wait for it. */
static bool admit(struct requests *q, const struct admission *a, const struct request *request) {
    requests_begin_step(q, request->now_ns);
    if (q->admits_all || has_room(q, a, request)) return true;
    respond(q, request->token, STATUS_BUSY, admission_is_stalled(a, request->now_ns) ? NODE_NONE : q->config->self);
    return false;
}

/* If the command is already under way, its answer will go to this try, and the earlier try ends as unknown. */
static bool join_earlier_try(struct requests *q, const struct request *request) {
    struct proposed *p = proposals_find(&q->proposals, request->session, request->sequence);
    if (!p || p->ticket.epoch != q->proposals_admission.epoch || q->admits_all) return false;
    respond(q, p->token, STATUS_UNKNOWN, q->config->self);
    p->token = request->token;
    return true;
}

uint64_t requests_add_proposal(struct requests *q, const struct request *request) {
    if (join_earlier_try(q, request) || !admit(q, &q->proposals_admission, request)) return 0;
    struct ticket ticket = admission_enter(&q->proposals_admission, request->command.size, request->now_ns);
    struct proposed p = {request->token, request->session, request->sequence, ticket};
    return PROPOSAL_TOKEN + proposals_add(&q->proposals, p);
}

uint64_t requests_add_read(struct requests *q, const struct request *request) {
    if (!admit(q, &q->reads_admission, request)) return 0;
    if (q->free_reads_count == 0 && q->reads_used == q->config->limits.reads_max) {
        respond(q, request->token, STATUS_BUSY, NODE_NONE);
        return 0;
    }

    uint32_t slot = q->free_reads_count ? q->free_reads[--q->free_reads_count] : q->reads_used++;
    if (slot == q->reads_initialised) q->reads[q->reads_initialised++] = (struct pending_read){};
    struct pending_read *pending = &q->reads[slot];
    pending->token = request->token;
    pending->ticket = admission_enter(&q->reads_admission, request->command.size, request->now_ns);
    pending->command.size = 0;
    buffer_append(&pending->command, request->command.data, request->command.size);
    return READ_TOKEN + slot;
}

struct bytes requests_read_command(const struct requests *q, uint64_t token) {
    const struct buffer *command = &q->reads[token - READ_TOKEN].command;
    return bytes_of(command->data, command->size);
}

static uint64_t end_proposal(struct requests *q, uint64_t token, bool served) {
    struct proposed p;
    if (token == OWN_TOKEN || !proposals_remove(&q->proposals, token - PROPOSAL_TOKEN, &p)) return 0;
    admission_leave(&q->proposals_admission, p.ticket, served);
    return p.token;
}

static uint64_t end_read(struct requests *q, uint64_t token, bool served) {
    uint32_t slot = (uint32_t)(token - READ_TOKEN);
    admission_leave(&q->reads_admission, q->reads[slot].ticket, served);
    q->free_reads[q->free_reads_count++] = slot;

    uint64_t client_token = q->reads[slot].token;
    q->reads[slot].token = 0;
    return client_token;
}

uint64_t requests_on_applied(struct requests *q, uint64_t token, size_t command_bytes) {
    admission_count_done(&q->proposals_admission, command_bytes);
    return token ? end_proposal(q, token, true) : 0;
}

uint64_t requests_on_read(struct requests *q, uint64_t token) {
    admission_count_done(&q->reads_admission, requests_read_command(q, token).size);
    return end_read(q, token, true);
}

/* A membership change is not in this table, and keeps its client's token. */
uint64_t requests_on_unserved(struct requests *q, uint64_t token) {
    if (token >= PROPOSAL_TOKEN) return end_proposal(q, token, false);
    return token >= READ_TOKEN ? end_read(q, token, false) : token;
}
