/* Starts and steps a replica of Viewstamped Replication: views, roles, and applying entries. */
#include "targets/protocols/vr/vr_internal.h"

void vr_send(struct vr *v, uint32_t to, struct vr_message *m, uint64_t barrier, struct effects *fx) {
    m->view = v->view;
    m->vector = v->vector;
    struct writer w = effects_scratch(fx);
    w.size = vr_message_encode(m, w.data, w.capacity);
    struct bytes bytes = effects_keep(&w, fx);
    if (barrier < v->meta_written) barrier = v->meta_written;
    EACH_PLACE(place, to) effect_send((uint8_t)place, m->kind, bytes, barrier, fx);
}

struct vr_meta vr_meta_read(struct bytes meta) {
    struct vr_meta read = {};
    if (meta.size == sizeof read) memcpy(&read, meta.data, sizeof read);
    return read;
}

static void write_meta(struct vr *v, struct vr_meta meta, struct effects *fx) {
    v->meta_written = effect_meta(bytes_of(&meta, sizeof meta), meta.view, NODE_NONE, fx);
}

void vr_set_role(struct vr *v, uint8_t role, struct effects *fx) {
    if (v->role == ROLE_LEADER) {
        sometimes(fx, v->lead.reads.count, "a read waited while its primary was deposed");
        leadership_end(&v->lead, fx);
    }
    v->role = role;
    v->leader = role == ROLE_LEADER ? v->c.self : NODE_NONE;
    effect_role(role, v->view, fx);
}

void vr_enter(struct vr *v, uint64_t view, enum vr_status status, struct effects *fx) {
    assert(view >= v->view);
    if (view > v->view && !v->log.memory_only) write_meta(v, (struct vr_meta){.view = view}, fx);
    v->view = view;
    v->status = (uint8_t)status;
    if (view > v->highest_view) v->highest_view = view;
    vr_transfer_from(v, NODE_NONE);
    bool is_new_primary = status == VR_VIEW_CHANGE && view > 0 && vr_primary(v) == v->c.self;
    vr_set_role(v, is_new_primary ? ROLE_CANDIDATE : ROLE_FOLLOWER, fx);
    vr_view_change_trust(v, fx);
}

void vr_commit(struct vr *v, uint64_t op, struct effects *fx) {
    if (op > v->log.commit) v->log.commit = op;
    while (log_apply_next(&v->log, fx)) continue;
    log_snapshot_if_due(&v->log, &v->c, v->now < v->serves_until_ns, fx);
}

/* Whether this replica can have sent the message, in a cluster with these settings. */
static bool is_plausible(const struct vr *v, uint8_t from, const struct vr_message *m) {
    bool of_primary =
        m->kind == VR_PREPARE || m->kind == VR_COMMIT || m->kind == VR_START_VIEW || m->kind == VR_START_VIEW_CHANGE;
    return m->vector.count == v->vector.count && (!of_primary || from == vr_primary_of(m->view, v->c.nodes));
}

static void on_message(struct vr *v, uint8_t from, struct bytes bytes, struct effects *fx) {
    struct vr_message m;
    if (!accept_message(&v->c, from, vr_message_decode(bytes, &m) && is_plausible(v, from, &m), fx)) return;
    crash_vector_merge(&v->vector, &m.vector);
    sometimes(fx, m.vector.starts[from] < v->vector.starts[from], "a message arrived after its sender had restarted");
    if (!vr_is_current(v, from, m.vector.starts[from])) return;
    if (m.view > v->highest_view) v->highest_view = m.view;
    bool for_recovery = m.kind == VR_RECOVERY_RESPONSE || m.kind == VR_NEW_STATE || m.kind == VR_CHECKPOINT;
    if (PLANTED_BUG(v, changes_view_while_recovering))
        for_recovery |= m.kind == VR_START_VIEW_CHANGE && m.view > v->view;
    if (v->status == VR_RECOVERING && !for_recovery) return; /* it takes part in nothing else (4.3) */
    switch ((enum vr_message_kind)m.kind) {
    case VR_PREPARE:
    case VR_COMMIT:
    case VR_START_VIEW: vr_normal_on_prepare(v, from, &m, fx); break;
    case VR_PREPARE_OK: vr_normal_on_prepare_ok(v, from, &m, fx); break;
    case VR_SUSPECT: vr_view_change_on_suspect(v, from, &m, fx); break;
    case VR_START_VIEW_CHANGE: vr_view_change_on_start(v, from, &m, fx); break;
    case VR_DO_VIEW_CHANGE: vr_view_change_on_report(v, from, &m, fx); break;
    case VR_GET_STATE: vr_transfer_on_request(v, from, &m, fx); break;
    case VR_NEW_STATE:
    case VR_CHECKPOINT: vr_transfer_on_answer(v, from, &m, fx); break;
    case VR_RECOVERY: vr_recovery_on_request(v, from, fx); break;
    case VR_RECOVERY_RESPONSE: vr_recovery_on_response(v, from, &m, fx); break;
    }
}

static void on_timer(struct vr *v, uint8_t id, struct effects *fx) {
    if (id == TIMER_SUSPICION) {
        bool exempt = v->role == ROLE_LEADER || v->status == VR_RECOVERING || v->suspicion.own;
        if (election_timer_due(&v->timer, TIMER_SUSPICION, v->now, exempt, fx))
            vr_view_change_suspect(v, NODE_NONE, fx);
    } else if (id == TIMER_TURN) {
        vr_view_change_on_turn(v, fx);
    } else if (v->status == VR_RECOVERING) {
        vr_recovery_ask(v, fx);
    } else if (v->role == ROLE_LEADER) {
        vr_normal_on_tick(v, fx);
    } else {
        vr_view_change_on_tick(v, fx);
    }
}

static void on_persisted(struct vr *v, const struct event *ev, struct effects *fx) {
    log_on_persisted(&v->log, ev);
    if (ev->persisted.written >= v->meta_written) v->meta_written = 0;
    if (v->role == ROLE_LEADER) vr_normal_advance_commit(v, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct vr *v = state;
    advance_time(&v->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(v, ev->message.from, ev->message.bytes, fx); break;
    case EVENT_TIMER: on_timer(v, ev->timer.id, fx); break;
    case EVENT_PROPOSE: vr_normal_on_propose(v, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: vr_normal_on_read(v, ev->read.token, fx); break;
    case EVENT_PERSISTED: on_persisted(v, ev, fx); break;
    case EVENT_SNAPSHOT_TAKEN:
        log_on_snapshot_taken(&v->log, ev);
        vr_commit(v, 0, fx);
        break;
    case EVENT_SNAPSHOT_INSTALLED: vr_transfer_on_installed(v, ev, fx); break;
    case EVENT_TRANSFER:
        if (v->role == ROLE_LEADER) leadership_transfer(&v->lead, &v->c, ev->transfer.to, v->now);
        break;
    }
    if (v->status == VR_RECOVERING) vr_recovery_continue(v, fx);
    if (v->role == ROLE_CANDIDATE) vr_view_change_continue(v, fx);
    if (v->role == ROLE_LEADER) vr_normal_continue(v, fx);
}

static size_t state_size(const struct config *c) {
    return sizeof(struct vr) + log_start_memory(c);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct vr_rules correct;
    struct vr *v = state;
    STATE_INIT(v, c, &correct, now_ns);
    log_start(&v->log, &v->lead, c, d, v + 1, fx);
    v->log.memory_only = c->settings[VR_SETTING_DISK] == VR_DISK_NONE;

    struct vr_meta meta = vr_meta_read(d->meta);
    if (v->log.memory_only ? meta.view : meta.starts) {
        effect_add(fx, EFFECT_FATAL)->reason = "the data was written with another value of the setting disk";
        return;
    }
    if (v->log.memory_only) {
        v->vector.count = c->nodes;
        v->vector.starts[c->self] = (uint32_t)meta.starts + 1;
        write_meta(v, (struct vr_meta){.starts = meta.starts + 1}, fx);
    }
    v->view = meta.starts ? d->snapshot_term : meta.view;
    /* A backup trusts its primary for a while, because a lease that it granted before the crash may still be valid. */
    vr_enter(v, v->view, meta.starts ? VR_RECOVERING : v->view ? VR_NORMAL : VR_VIEW_CHANGE, fx);
    if (v->status == VR_RECOVERING)
        vr_recovery_ask(v, fx);
    else if (v->view == 0 || vr_primary(v) == c->self) /* a primary may have lost entries that it had sent */
        vr_view_change_suspect(v, NODE_NONE, fx);
}

static void probe(const void *state, struct probe *out) {
    const struct vr *v = state;
    *out = (struct probe){.role = v->role,
                          .vote = NODE_NONE,
                          .leader = v->leader,
                          .term = v->view,
                          .recovering = v->status == VR_RECOVERING};
    out->lease_end_ns = v->lead.lease_until_ns;
    log_probe(&v->log, out);
}

static uint64_t matched(const void *state, uint8_t node) {
    const struct vr *v = state;
    return v->role == ROLE_LEADER && node < v->c.nodes ? v->lead.members[node].match : 0;
}

static void visit(const void *state, const struct visitor *to) {
    const struct vr *v = state;
    to->word(to->ctx, "view", v->view);
    to->word(to->ctx, "status", v->status);
    to->word(to->ctx, "role", v->role);
    to->word(to->ctx, "suspects", v->suspicion.own);
    log_visit_indices(&v->log, to);
    to->word(to->ctx, "round", v->lead.round);
    for (uint8_t i = 0; i < v->vector.count; i++) to->word(to->ctx, "starts", v->vector.starts[i]);
    log_visit_entries(&v->log, to);
}

static const char *check(const void *state) {
    const struct vr *v = state;
    if (vr_last(v).view > v->view) return "last normal view <= view";
    return log_check(&v->log);
}

static uint32_t effects_needed(const struct config *c) {
    return log_effects_needed(c) + INFLIGHT_MAX;
}

/* The largest step answers a GET_STATE. Any other sends a few messages, each encoded once for all receivers. */
static uint32_t scratch_needed(const struct config *c) {
    return (c->limits.inflight_max + 8) * c->limits.message_bytes_max;
}

static uint64_t views_started(const void *state) {
    return ((const struct vr *)state)->views_started;
}

static uint64_t state_requests(const void *state) {
    return ((const struct vr *)state)->state_requests;
}

static const struct protocol_counter counters[] = {
    {"views_started_total", "Views that this replica has started as their primary.", views_started},
    {"state_requests_total", "Requests for entries or chunks of a snapshot that this replica has sent.",
     state_requests},
    {.name = nullptr},
};

static int check_meta(const struct config *c, struct bytes meta, struct error *e) {
    struct vr_meta stored = vr_meta_read(meta);
    if (!(c->settings[VR_SETTING_DISK] == VR_DISK_NONE ? stored.view : stored.starts)) return 0;
    return error_set(e, "was written with --protocol %s; start the node with that",
                     stored.view ? "vr" : "vr:disk=none");
}

/*| @term vr [targets/protocols]
 *| The bundled store on Viewstamped Replication, with or without a log on disk.
 *|
 *| It follows Liskov and Cowling, *Viewstamped Replication Revisited* (MIT-CSAIL-TR-2012-021). harrow shows a view as a
 *| term, and its primary as the leader. The primaries take turns: n1 has view 1, n2 has view 2, and so on. This
 *| version corrects two ways in which the paper can lose a committed operation, in state transfer and in recovery.
 *|
 *| The primary proposes all commands. A command commits after one round trip, when a majority has synced it. The
 *| [read modes](kv.md#reads) are `log`, `index`, `lease` and `local`. The members are fixed.
 *|
 *| With `--target vr:disk=none`, a replica keeps its log in memory, and recovers it from the others after a crash. An
 *| operation needs no sync: the disk has only snapshots and the number of the replica's starts. After a restart, a
 *| replica first copies the primary's log. If more than f of 2f + 1 replicas lose their state, they wait for each other
 *| forever. A snapshot that fails, even for a full disk, restarts the replica and so counts as a crash. A node refuses
 *| data that was written with the other value of `disk`.
 *|
 *| With that setting, at most a minority may be down or recovering, so a kill, a power loss or a failing or full disk
 *| spares the nodes beyond that, and the `crashes` check says so. If a written scenario crashes a majority at once, the
 *| verdict is unknown. */
const struct protocol vr_protocol = {
    .name = "vr",
    .doc = "Viewstamped Replication (Liskov and Cowling 2012) with view changes, state transfer, recovery",
    .invariants = &vr_invariants,
    .remark = "syncs a log before it acknowledges a write, unless it has the setting disk=none",
    .mutants = vr_mutants,
    .counters = counters,
    .orders_all = true,
    .reads_known = 1u << READ_LOG | 1u << READ_INDEX | 1u << READ_LEASE | 1u << READ_LOCAL,
    .scratch_needed = scratch_needed,
    .end_turn = vr_normal_end_turn,
    .matched = matched,
    .describe = vr_message_describe,
    .message_names = vr_message_names,
    .lay_out = vr_message_lay_out,
    .settings = {[VR_SETTING_DISK] = {"disk",
                                      "Whether the log and the view are on disk, or recovered from the other replicas.",
                                      {[VR_DISK_LOG] = {"log"}, [VR_DISK_NONE] = {"none", .forgets = true}}}},
    PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){nullptr, {sizeof(struct vr_meta)}, check_meta},
};
