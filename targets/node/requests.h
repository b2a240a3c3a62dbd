/* The requests of clients that wait in a replica, from their admission to their answer. The protocol knows each by a
 * token of this table, not by the client's token. */
#pragma once

#include "targets/node/proposals.h"
#include "targets/node/replica.h"

/* A request's token is one of these, plus its slot in `reads` or its id in `proposals`. Clients' tokens are lower. */
#define READ_TOKEN (UINT64_C(2) << 62)
#define PROPOSAL_TOKEN (UINT64_C(3) << 62)
#define OWN_TOKEN UINT64_MAX /* of the replica's own proposals, which no client waits for */

struct request {
    uint64_t token; /* the client's */
    uint64_t now_ns;
    struct bytes command;
    uint64_t session, sequence; /* as in struct kv_command */
    bool is_in_turn;
};

struct pending_read {
    uint64_t token; /* the client's; 0 if the slot is free */
    struct buffer command;
    struct ticket ticket;
};

struct requests {
    const struct config *config;
    const struct replica_env *env;
    bool admits_all;
    struct admission proposals_admission, reads_admission; /* apart, since quick reads would hide a queue of writes */
    uint32_t turn_requests;
    uint64_t turn_first_request_ns;

    struct pending_read *reads;
    uint32_t *free_reads, free_reads_count, reads_capacity;
    uint32_t reads_used, reads_initialised; /* the slots used since the last start, and the slots ever initialised */
    struct proposals proposals;
};

/* `q` must be zeroed. It keeps both pointers. */
void requests_init(struct requests *q, const struct config *c, const struct replica_env *env);
void requests_free(struct requests *q);
/* Forgets all requests. `entry_points` is as in admission.h. */
void requests_start(struct requests *q, uint32_t entry_points, bool admits_all);

static inline void requests_begin_turn(struct requests *q) {
    q->turn_requests = 0;
}

static inline void requests_begin_step(struct requests *q, uint64_t now_ns) {
    if (q->proposals_admission.answered) admission_adjust(&q->proposals_admission, now_ns);
    if (q->reads_admission.answered) admission_adjust(&q->reads_admission, now_ns);
}

static inline void requests_on_role_change(struct requests *q) {
    admission_forget(&q->proposals_admission);
}

/* These return the token for the protocol, or 0 if the request was refused, or has joined an earlier try. */
uint64_t requests_add_proposal(struct requests *q, const struct request *request);
uint64_t requests_add_read(struct requests *q, const struct request *request);

struct bytes requests_read_command(const struct requests *q, uint64_t token);

/* These end a request. They return the token of its client's latest try, or 0 if no client waits. Call the first for
 * each command that is applied, also with the token 0. */
uint64_t requests_on_applied(struct requests *q, uint64_t token, size_t command_bytes);
uint64_t requests_on_read(struct requests *q, uint64_t token);
uint64_t requests_on_unserved(struct requests *q, uint64_t token);
