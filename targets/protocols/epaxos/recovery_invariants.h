/* Private to the invariants of EPaxos: compares the answers in a recovery with the records that their sender has
 * written. invariants.c calls these functions from its own, and checks that those records are durable. */
#pragma once

#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/invariants.h"

struct recoveries;

struct recoveries *recoveries_new(void);
void recoveries_free(struct recoveries *s);
void recoveries_reset(struct recoveries *s);

/* Call for each record that a replica writes, and after recoveries_observe_boot for the last one that it has found of
 * each instance. The earlier ones no longer say what it holds. */
void recoveries_observe_record(struct recoveries *s, const struct observer *o, uint8_t node,
                               const struct epaxos_record *r);
void recoveries_observe_boot(struct recoveries *s, const struct observer *o, uint8_t node, const struct durable *d);
/* Handles SNAPSHOT_TAKE and SNAPSHOT_RECEIVE. */
void recoveries_observe_snapshot(struct recoveries *s, const struct observer *o, uint8_t node, const struct effect *e);
void recoveries_observe_durable(struct recoveries *s, const struct observer *o, uint8_t node, uint64_t written);
/* Call after a step, if its input was a message. */
void recoveries_observe_input(struct recoveries *s, const struct observer *o, uint8_t node);

/* Checks an answer to Prepare or TryPreAccept, or a WAITING, when it is released. Ignores other messages. */
void recoveries_check_message(struct recoveries *s, struct observer *o, uint8_t node, const struct epaxos_message *m);
