/* Decides when to leave a view. The paper has three rules for liveness, which this file follows:
 *
 * - The timeout doubles with each view change, and runs only once 2f + 1 replicas have reached the view.
 * - A replica follows f + 1 others into a later view.
 * - f faulty replicas cannot keep a view from serving, unless one of them is the primary.
 *
 * In the paper, a replica leaves its view as soon as its own timer expires. If nobody follows, it cannot vote again
 * until the next view change, so each brief partition would cost a replica. Here, it first only says that it *suspects*
 * the view, which promises nothing. It leaves once those who are content are no quorum.
 *
 * A faulty replica can still make a correct one leave alone. So the others follow even one replica, but only when their
 * view has lasted for STARVED_TIMEOUTS. That bounds how often a liar can interrupt them. */
#include "targets/protocols/pbft/pbft_internal.h"

enum {
    DOUBLINGS_MAX = 4,     /* bounds the wait after a long outage */
    CALM_TIMEOUTS = 4,     /* so long without suspicion halves the timeout */
    STARVED_TIMEOUTS = 16, /* a primary that executes other requests may put off one for so long */
};

void pbft_suspicion_reset(struct pbft *p) {
    p->suspicion.now = false;
    p->suspicion.heard_ns = p->suspicion.progress_ns = p->suspicion.view_ns = p->suspicion.calm_ns = p->now;
}

static uint64_t view_reached_by(const struct pbft *p, uint32_t replicas) {
    uint64_t views[NODES_MAX];
    for (uint8_t i = 0; i < p->c.nodes; i++) views[i] = i == p->c.self ? p->meta.view : p->peers[i].view;
    return quorum_reaches(views, p->c.nodes, replicas);
}

void pbft_suspicion_on_tick(struct pbft *p) {
    struct suspicion *s = &p->suspicion;
    const struct waiting_request *oldest = pbft_requests_oldest(p);
    uint64_t timeout_ns = p->c.election_timeout_ns, starved_ns = STARVED_TIMEOUTS * timeout_ns;
    if (!p->meta.active && view_reached_by(p, p->quorum) < p->meta.view) pbft_suspicion_reset(p);
    if (p->meta.active && !oldest && p->executed >= p->assigned) s->progress_ns = p->now;

    /* A request that has to be relayed takes two round trips, so it gets two timeouts. */
    bool is_stuck = p->now - s->progress_ns > timeout_ns << (s->doublings > 1 ? s->doublings : 1);
    bool is_silent = !pbft_is_primary(p) && p->now - s->heard_ns > timeout_ns;
    bool starves = oldest && p->now - oldest->since_ns > starved_ns;
    starves |= p->requests.overtaken_ns && p->now - p->requests.overtaken_ns < 2 * timeout_ns;
    bool strands = false;
    EACH_PLACE(i, other_places(&p->c)) strands |= p->peers[i].view > p->meta.view && pbft_hears(p, (uint8_t)i);
    s->now = is_stuck || is_silent || ((starves || strands) && p->now - s->view_ns > starved_ns);
    s->ever |= s->now;

    if (!p->meta.active || p->now - s->progress_ns > timeout_ns) s->calm_ns = p->now;
    if (s->doublings && p->now - s->calm_ns > CALM_TIMEOUTS * timeout_ns) {
        s->doublings--;
        s->calm_ns = p->now;
    }
}

/* A replica cannot take its suspicion back if another may have left the view because of it. */
static bool view_is_lost(const struct pbft *p) {
    uint32_t gone = 0, suspecting = 0;
    EACH_PLACE(i, other_places(&p->c)) {
        gone += p->peers[i].view > p->meta.view;
        suspecting += p->peers[i].view == p->meta.view && p->peers[i].status.suspects && pbft_hears(p, (uint8_t)i);
    }
    suspecting += p->suspicion.now || (p->suspicion.ever && gone);
    return p->c.nodes - gone - suspecting < p->quorum;
}

/* A replica that has missed the NEW_VIEW needs only its `top`. If f + 1 name it, a correct one has checked it. */
static void join_started_view(struct pbft *p, struct effects *fx) {
    uint32_t started = 0;
    EACH_PLACE(i, other_places(&p->c))
        if (p->peers[i].view == p->meta.view && p->peers[i].status.active) started |= 1u << i;
    EACH_PLACE(i, started) {
        uint32_t count = 0;
        EACH_PLACE(k, started) count += p->peers[k].status.top == p->peers[i].status.top;
        if (count >= p->weak && !p->meta.active) pbft_view_start(p, p->peers[i].status.top, fx);
    }
}

void pbft_follow_peers(struct pbft *p, struct effects *fx) {
    uint64_t view = view_reached_by(p, PLANTED_BUG(p, follows_one_peer) ? 1 : p->weak);
    if (view <= p->meta.view && view_is_lost(p)) view = p->meta.view + 1;
    if (view > p->meta.view) {
        if (p->suspicion.doublings < DOUBLINGS_MAX) p->suspicion.doublings++;
        p->suspicion.ever = false;
        pbft_view_change_begin(p, view, fx);
    }
    if (!p->meta.active) join_started_view(p, fx);
}
