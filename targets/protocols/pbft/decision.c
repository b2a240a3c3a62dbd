/* The paper's decision procedure. From the reports S, of which f may be lies, it chooses the checkpoint at which a view
 * starts, and a batch for each of the next L sequence numbers. It chooses a batch that some report has prepared in a
 * view v, if:
 *
 * A1. 2f + 1 reports have prepared nothing in a later view, and nothing else in v; and
 * A2. f + 1 reports have pre-prepared that batch in v or later.
 *
 * Otherwise it chooses the null request, if:
 *
 * B.  2f + 1 reports have prepared nothing.
 *
 * Suppose that a batch has committed in view w. Then any 2f + 1 reports include a correct one that has prepared it in w
 * or later. That rules out B, and A1 for another batch with v <= w. A liar may claim a v > w. But by induction, no
 * correct replica has pre-prepared another batch after w, so A2 fails. */
#include "targets/protocols/pbft/pbft_internal.h"

struct claims { /* those of one report about one sequence number */
    const struct pbft_claim *first, *end;
    bool covers; /* otherwise the sender has discarded that number, and the lack of a claim means nothing */
};

/* The latest checkpoint that a correct replica has, and after which 2f + 1 still have their logs. */
static bool choose_checkpoint(const struct pbft *p, uint32_t senders, uint64_t *out) {
    bool found = false;
    EACH_PLACE(i, senders) {
        const struct pbft_checkpoints *c = &p->peers[i].report->checkpoints;
        for (uint64_t age = 0; age < PBFT_CHECKPOINTS && age * p->meta.period <= c->latest; age++) {
            uint64_t n = c->latest - age * p->meta.period;
            uint32_t holders = 0, logs = 0;
            EACH_PLACE(k, senders) {
                holders += pbft_checkpoint_digest(p, &p->peers[k].report->checkpoints, n) == c->digests[age];
                logs += p->peers[k].report->low <= n;
            }
            if (!c->digests[age] || holders < p->weak || logs < p->quorum || (found && n <= *out)) continue;
            *out = n;
            found = true;
        }
    }
    return found;
}

static bool meets_a(const struct pbft *p, uint32_t senders, const struct claims *of, const struct pbft_claim *x) {
    uint32_t a1 = 0, a2 = 0;
    EACH_PLACE(i, senders) {
        bool contradicts = false, supports = false;
        for (const struct pbft_claim *c = of[i].first; c < of[i].end; c++) {
            contradicts |= c->prepared > x->prepared;
            if (!PLANTED_BUG(p, ignores_same_view_conflict))
                contradicts |= c->prepared == x->prepared && c->digest != x->digest;
            supports |= c->digest == x->digest && c->pre_prepared >= x->prepared;
        }
        a1 += of[i].covers && !contradicts;
        a2 += supports;
    }
    return (a1 >= p->quorum && a2 >= p->weak) || PLANTED_BUG(p, takes_first_prepared);
}

/* Returns whether A or B holds. With B, *digest is 0. */
static bool choose_batch(const struct pbft *p, uint32_t senders, const struct claims *of, uint64_t *digest) {
    uint32_t unprepared = 0;
    *digest = 0;
    EACH_PLACE(i, senders) {
        bool has_prepared = false;
        for (const struct pbft_claim *c = of[i].first; c < of[i].end; c++) {
            has_prepared |= c->prepared != 0;
            if (c->prepared && !*digest && meets_a(p, senders, of, c)) *digest = c->digest;
        }
        unprepared += of[i].covers && !has_prepared;
    }
    if (PLANTED_BUG(p, hasty_null) && unprepared >= p->weak) {
        *digest = 0;
        return true;
    }
    return *digest || unprepared >= p->quorum;
}

/* Finds the claims about a sequence number. `of` has those about an earlier one, or is zero. */
static void find_claims(const struct pbft *p, uint32_t senders, uint64_t n, struct claims *of) {
    EACH_PLACE(i, senders) {
        const struct pbft_report *r = p->peers[i].report;
        const struct pbft_claim *c = of[i].end ? of[i].end : r->claims, *end = r->claims + r->count;
        while (c < end && c->sequence < n) c++;
        of[i] = (struct claims){c, c, r->low < n};
        while (of[i].end < end && of[i].end->sequence == n) of[i].end++;
    }
}

uint64_t pbft_decide_one(const struct pbft *p, uint32_t senders, uint64_t sequence) {
    struct claims of[NODES_MAX] = {};
    uint64_t digest;
    find_claims(p, senders, sequence, of);
    choose_batch(p, senders, of, &digest);
    return digest;
}

/* The null requests after the last choice by A are left out: nothing can have committed there, so those sequence
 * numbers are free for new batches. */
bool pbft_decide(const struct pbft *p, uint32_t senders, struct decision *out) {
    struct claims of[NODES_MAX] = {};
    if (!choose_checkpoint(p, senders, &out->checkpoint)) return false;
    out->top = out->checkpoint;

    for (uint64_t n = out->checkpoint + 1, digest; n <= out->checkpoint + p->window; n++) {
        find_claims(p, senders, n, of);
        if (!choose_batch(p, senders, of, &digest)) return false;
        if (digest) out->top = n;
        out->digests[n - out->checkpoint - 1] = digest ? digest : pbft_digest(bytes_of(nullptr, 0));
    }
    return true;
}
