/* The planted bugs of Basic Paxos. */
#include "targets/kv/kv.h"
#include "targets/protocols/paxos/paxos.h"

#define BROKEN(bug) (&(const struct paxos_rules){.bug = true})

const struct mutant paxos_mutants[] = {
    {"paxos/no-promise-fsync", "P1", "power-loss", "answers a ballot before its promise is durable",
     "Lamport 1998, section 2.2", .unbarriered_mask = 1u << PAXOS_PROMISE},
    {"paxos/accept-without-promise", "P2", "packet-storm", "accepts a ballot without treating this as a promise",
     "cf. cassandra#1327", .rules = BROKEN(accepts_without_promise)},
    {"paxos/first-reply", "P3", "packet-storm",
     "proposes the first value that it hears of, not the one with the highest ballot", "Lamport 2001, P2c",
     .rules = BROKEN(keeps_first_value)},
    {"paxos/ballot-without-node", "P5", "calm", "uses ballot numbers that are not unique to one replica",
     "Lamport 1998, section 2.2", .client_visible = true, .rules = BROKEN(shares_ballots)},
    {"paxos/read-ignores-accepts", "P8", "failover-reads",
     "serves a read without first deciding the accepted values that it saw", "scylla#6299, CASSANDRA-12126",
     .client_visible = true, .rules = BROKEN(reads_ignore_accepts)},
    {"paxos/failed-cas-unordered", "P9", "leader-isolation",
     "rejects a compare-and-set based on its local state, without running consensus", "scylla#6299",
     .client_visible = true, .kv_rules = &(const struct kv_rules){.refuse_cas_unordered = true}},
    {"paxos/small-quorum", "P13", "majority-split", "treats a value as chosen when a minority has accepted it",
     "Howard et al. 2016, Flexible Paxos", .client_visible = true, .rules = BROKEN(small_quorum)},
    {"paxos/old-promise-counted", "P14", "anything", "counts a promise for an earlier ballot", "MyPaxos#18",
     .rules = BROKEN(counts_old_promises)},
    {"paxos/read-round-reused", "P16", "anything", "confirms a new read with answers from before its restart",
     "cf. etcd#20418", .client_visible = true, .rules = BROKEN(reuses_read_rounds)},
    {"paxos/repeats-payloads", "P17", "anything",
     "repeats offers and chosen values at each heartbeat, although the first copy is still on its way", "harrow 0.4.0",
     .client_visible = true, .rules = BROKEN(repeats_payloads)},
    {"paxos/fixed-deadlines", "P20", "anything",
     "gives up a ballot after an election timeout, however long its phases take", "harrow 0.5.0",
     .client_visible = true, .rules = BROKEN(fixes_deadlines)},
    {.id = nullptr},
};
