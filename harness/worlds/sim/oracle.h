/* The oracle checks the safety invariants of the protocols and the store after every event of a simulated node, in
 * amortized constant time. It sees all disks and messages, remembers them across crashes, and does not rely on a
 * replica's own checks. */
#pragma once

#include "targets/node/replica.h"

struct oracle;

struct oracle *oracle_new(void);
void oracle_free(struct oracle *o);
void oracle_reset(struct oracle *o, const struct protocol *p, uint32_t nodes, uint16_t founders);
/* Call when a place gets a new node with an empty disk, before it boots. */
void oracle_enlist(struct oracle *o, uint8_t node, uint32_t incarnation);

/* Call when a node has booted. `d` is the state that it found on its disk. */
void oracle_boot(struct oracle *o, uint8_t node, const struct durable *d);
void oracle_crash(struct oracle *o, uint8_t node); /* the next boot shows which unsynced writes survived */
/* Call before the step that handles a message, with the place and incarnation of its sender. */
void oracle_input(struct oracle *o, struct bytes message, uint8_t from, uint32_t incarnation);
/* Call when the node executes an effect. For a SEND, call when the message actually leaves the node. */
void oracle_effect(struct oracle *o, uint8_t node, const struct effect *e);
void oracle_durable(struct oracle *o, uint8_t node, uint64_t written);
/* Checks the invariants. Call after each step of a replica. */
void oracle_step(struct oracle *o, uint8_t node, const struct probe *p, const struct replica *r);

/* A linearizable read must reflect every write that was answered before the read was requested. This is checked only
 * for protocols with orders_all; in the others, indices differ between replicas. */
void oracle_answered(struct oracle *o, uint64_t index); /* call when a node answers the write at `index` */
uint64_t oracle_read_floor(const struct oracle *o);     /* the index that a read requested now must reflect */
void oracle_read(struct oracle *o, uint8_t node, uint64_t floor, uint64_t index);
void oracle_session_read(struct oracle *o, uint8_t node, uint64_t seen, uint64_t index);

/* Checks that a newly assigned session is unique. Two clients with the same session would get each other's answers. */
void oracle_session(struct oracle *o, uint8_t node, uint64_t session);

void oracle_assertion(struct oracle *o, uint8_t node, const char *text); /* records a replica's failed assertion */

/* Returns the explanation of the first violation and sets *invariant to its name. Returns NULL if there is none. */
const char *oracle_violation(const struct oracle *o, const char **invariant);
