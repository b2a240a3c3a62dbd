/* The planted bugs of PBFT. */
#include "targets/protocols/pbft/pbft.h"

#define BROKEN(bug) (&(const struct pbft_rules){.bug = true})
#define PAPER "Castro and Liskov 2002, "

const struct mutant pbft_mutants[] = {
    {"pbft/small-quorum", "B1", "anything", "takes 2f replicas for a quorum, not 2f + 1",
     "Bano et al., Twins, OPODIS 2021", .client_visible = true, .rules = BROKEN(small_quorum)},
    {"pbft/second-proposal", "B2", "anything", "accepts a second batch for one sequence number in one view",
     "Bano et al., Twins, OPODIS 2021", .client_visible = true, .rules = BROKEN(accepts_second_proposal)},
    {"pbft/votes-without-digest", "B3", "anything", "counts the votes for a sequence number, whatever batch they name",
     PAPER "normal case", .client_visible = true, .rules = BROKEN(ignores_digests)},
    {"pbft/no-commit-phase", "B4", "anything", "executes a batch as soon as it is prepared", PAPER "normal case",
     .client_visible = true, .rules = BROKEN(skips_commit_phase)},
    {"pbft/votes-of-old-view", "B5", "anything", "counts the votes of an earlier view in the next one",
     PAPER "view changes", .rules = BROKEN(keeps_old_votes)},
    {"pbft/view-change-loses-prepared", "B6", "anything",
     "does not report a prepared batch in a view change once it has executed it", PAPER "view changes",
     .client_visible = true, .rules = BROKEN(omits_executed)},
    {"pbft/first-prepared-wins", "B7", "anything",
     "starts a view with any batch that one replica has prepared, even if a later view has prepared another",
     PAPER "conditions A1 and A2", .rules = BROKEN(takes_first_prepared)},
    {"pbft/hasty-null-request", "B8", "anything",
     "drops a batch in a view change if f + 1 replicas have not prepared it", PAPER "condition B",
     .client_visible = true, .rules = BROKEN(hasty_null)},
    {"pbft/catch-up-from-one", "B9", "anything", "executes a batch because one other replica says that it has",
     PAPER "weak certificates", .rules = BROKEN(trusts_one_peer)},
    {"pbft/unstable-checkpoint", "B10", "anything", "discards its log at a checkpoint that no quorum has",
     PAPER "garbage collection", .rules = BROKEN(stable_alone)},
    {"pbft/vote-before-fsync", "B11", "power-loss", "sends its votes before they are on its disk", "cf. etcd#14370",
     .unbarriered_mask = 1u << PBFT_PRE_PREPARE | 1u << PBFT_PREPARE | 1u << PBFT_COMMIT},
    {"pbft/client-trusts-one-reply", "B12", "anything",
     "has clients that accept the first result, not f + 1 equal ones", PAPER "the client", .client_visible = true,
     .trusts_one_reply = true},
    {"pbft/false-history", "B13", "anything",
     "checks a fetched checkpoint only by its state hash, which does not cover the changes that watches read",
     "harrow 0.5.0", .rules = BROKEN(ignores_seal_hash)},
    /* It takes three lies that fit together, so only tests/targets/protocols/test_pbft_liars.c shows it. */
    {"pbft/future-report", "B14", NULL,
     "keeps a second-hand report for a far view, and then ignores the real reports of that replica", "harrow 0.5.0",
     .client_visible = true, .rules = BROKEN(keeps_future_report)},
    {"pbft/full-queue", "B15", "anything", "lets one replica fill the queue of requests with ends of leases",
     "harrow 0.5.0", .client_visible = true, .rules = BROKEN(unlimited_relays)},
    {"pbft/endless-transfer", "B16", "anything", "stays with the source of a checkpoint as long as it sends any chunk",
     "harrow 0.5.0", .client_visible = true, .rules = BROKEN(unpaced_transfer)},
    {.id = NULL},
};
