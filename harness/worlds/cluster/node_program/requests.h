/* The requests and replies of Maelstrom's workloads, and the topologies of `broadcast`. No function here keeps state or
 * sends anything. */
#pragma once

#include "harness/worlds/world.h"

enum read_kind { /* what `read` returns; the workloads share the name of this request */
                 READ_ANYTHING,
                 READ_NUMBER,
                 READ_SET,
                 READ_BROADCASTS,
};

struct rpc_call {
    const struct rpc *rpc;
    json_t *body;  /* the request, without its msg_id */
    json_t *steps; /* the steps of a transaction as the workload wrote them, or NULL */
};

struct rpc_outcome {
    enum op_status status;
    enum error_kind kind;
    json_t *result; /* NULL or a new reference; maps have become lists of pairs */
    bool malformed; /* the reply breaks the protocol, and `reason` says how */
    struct error reason;
};

/* Returns -1 if the protocol has no request for the operation; `refusal` is then its outcome. */
int rpc_call_make(struct rpc_call *call, const struct history *h, const struct world_op *op, enum read_kind reads,
                  struct rpc_outcome *refusal);
struct rpc_outcome rpc_call_outcome(const struct rpc_call *call, json_t *reply);
void rpc_call_free(struct rpc_call *call);

/* Maps the name of each node to a list of names. */
json_t *topology_neighbors(enum topology topology, uint32_t nodes, uint32_t first_number);
