/* Injects the faults that the nemeses ask for. It leaves out those that the options skip and those that no correct
 * system could survive, records the others in the history and the journal, and keeps track of what follows from them:
 * dead nodes, the sides of a partition, and what they can deliver to nodes. */
#include "harness/run/drive/drive.h"

#include "history/member_samples.h"

#define TRANSFER_TIMEOUT_NS (2 * NS_PER_S) /* a transfer must take effect within this time plus an election timeout */

struct injected_fault {
    uint32_t world_id;  /* 0 if the fault is only recorded */
    uint32_t record;    /* index in the history's faults */
    size_t event;       /* index in the journal */
    uint32_t crashed;   /* the nodes that it may crash */
    uint32_t kept_down; /* how many nodes it keeps down that its predecessor had killed */
};

/* Why a fault is left out. The last three are not errors, because a scenario cannot know which nodes a selector such as
 * "leader" will name, or which ones will be members. */
enum omission {
    OMIT_NOTHING,
    OMIT_SKIPPED,  /* the options skip it, or the fault that it takes over from */
    OMIT_NO_NODES, /* all of its nodes were spared */
    OMIT_NO_TWIN_SLOT,
    OMIT_DESTROYS_QUORUM,
    OMIT_LOSES_DATA,
};

static bool fails_writes(const struct fault_spec *spec) {
    return spec->disk.write_error_ppm || spec->disk.sync_error_ppm || spec->disk.capacity_bytes;
}

/* A replica whose write has failed starts again from its disk, as after a kill. */
static bool may_crash(const struct fault_spec *spec) {
    return spec->kind == FAULT_KILL || spec->kind == FAULT_POWER || fails_writes(spec);
}

/* Appends an event to the journal, if there is a journal, and returns the event's index. */
static size_t add_to_journal(struct injector *in, const struct fault_request *r, uint32_t record, uint8_t leader) {
    struct journal *j = in->options->journal;
    if (!j) return 0;
    ARRAY_ROOM(j->events, j->count, j->capacity);
    struct journal_event *e = &j->events[j->count];
    *e = (struct journal_event){r->spec, r->spec.kind == FAULT_KINDS, world_now_ns(in->base.world), UINT64_MAX};
    e->began_ns = e->at_ns;
    e->nemesis = in->base.nemesis;
    e->episode = in->base.episode;
    e->leader = leader;
    e->fault = record;
    snprintf(e->name, sizeof e->name, "%s", r->name);
    if (r->moment.name) {
        snprintf(e->moment, sizeof e->moment, "%s", r->moment.name);
        e->moment_node = r->moment.node;
        e->waited_ns = e->at_ns - r->moment.since_ns;
        e->at_ns = r->moment.since_ns;
    }
    return j->count++;
}

static void describe_fault(struct fault_record *f, const struct fault_spec *spec, const struct fault_scope *scope) {
    static_assert(sizeof f->links == sizeof scope->links, "a record has room for all links");
    struct buffer text = {};
    f->nodes = scope->nodes;
    f->cuts = scope->cuts && spec->link.cut;
    memcpy(f->links, scope->links, sizeof f->links);
    fault_parameters_print(spec, &text);
    size_t room = sizeof f->parameters - sizeof "...";
    if (text.size)
        snprintf(f->parameters, sizeof f->parameters, "%.*s%s", (int)room, text.data, text.size > room ? "..." : "");
    buffer_free(&text);
}

/* A transfer, and a fault that was left out, have no scope. */
static uint32_t add_to_history(struct injector *in, const struct fault_request *r, bool has_scope) {
    struct script_cluster *c = &in->base;
    uint32_t record = history_fault_start(c->history, world_now_ns(c->world), r->name, r->detail, r->colour);
    ARRAY_ROOM(c->scopes, record, in->scopes_capacity);
    ARRAY_ROOM(in->skipped, record, in->skipped_capacity);
    in->skipped[record] = false;
    c->history->faults[record].line = r->line;
    c->scopes[record] = has_scope ? fault_scope_of(&r->spec) : (struct fault_scope){};
    c->scopes[record].continues = r->continues;
    if (has_scope && c->history->keeps_tries) describe_fault(&c->history->faults[record], &r->spec, &c->scopes[record]);
    /* Clients that cannot look up a node cannot use it, however healthy it is. */
    if (has_scope && r->spec.kind == FAULT_DNS && r->spec.of_clients)
        c->scopes[record].nodes = first_nodes(in->config->nodes);
    return record;
}

static uint32_t current_voters(const struct injector *in) {
    return first_nodes(in->config->nodes - in->config->twins) & ~in->base.world->roster.non_voters &
           ~services_one_shot_nodes(&in->target->services);
}

static bool survives_loss(const struct injector *in, uint32_t lost) {
    return quorums_survive(&in->base.world->quorums, current_voters(in), lost);
}

/* Returns the nodes to or from which this one has no link. */
static uint32_t unlinked_nodes(uint32_t nodes, const uint32_t *cuts, uint32_t node) {
    uint32_t lost = cuts[node];
    EACH_PLACE(other, first_nodes(nodes)) lost |= (cuts[other] >> node & 1) << other;
    return lost & ~(1u << node);
}

static void update_partition_sides(struct injector *in) {
    struct world *w = in->base.world;
    uint32_t nodes = in->config->nodes, cut[NODES_MAX] = {}, sides[NODES_MAX];
    memset(w->roster.cuts, 0, sizeof w->roster.cuts);
    in->has_cuts = false;
    for (size_t i = 0; i < in->active_count; i++) {
        const struct fault_scope *scope = &in->base.scopes[in->active[i].record];
        for (uint32_t from = 0; from < ENDPOINTS_MAX && scope->cuts; from++) w->roster.cuts[from] |= scope->links[from];
        in->has_cuts |= scope->cuts;
    }
    memcpy(cut, w->roster.cuts, nodes * sizeof *cut);
    if (in->base.membership) membership_set_cuts(in->base.membership, cut);
    if (in->base.membership) membership_set_faulty(in->base.membership, in->active_count > 0);

    EACH_PLACE(node, w->roster.non_members | services_one_shot_nodes(&in->target->services))
        cut[node] = UINT32_MAX; /* they do not connect two sides */
    sides_of(nodes, cut, sides);
    w->roster.minority = 0;
    EACH_PLACE(node, first_nodes(nodes) & ~w->roster.non_members) {
        /* One service forwards no messages for another. */
        uint32_t lost = in->target->services.count ? unlinked_nodes(nodes, w->roster.cuts, node) : ~sides[node];
        if (!survives_loss(in, lost)) w->roster.minority |= 1u << node;
    }
    for (uint32_t node = 0; node < nodes && in->config->clients_stay_on_side; node++)
        w->roster.other_sides[node] = w->roster.non_members >> node & 1 ? 0 : ~sides[node] & ~w->roster.non_members;
}

static void start_membership(struct injector *in) {
    struct script_cluster *c = &in->base;
    if (c->membership || !c->world->membership) return;
    c->membership = membership_new(c->world, in->config->nodes, in->config->spares, MEMBERS_TAG);
    if (in->config->early_faults) membership_await_founders(c->membership);
}

/* A change is not among the active faults: it ends by itself, and cannot be lifted. */
static int begin_change(struct injector *in, struct fault_request r, uint32_t *record, struct error *e) {
    const struct change_condition *wanted = &r.spec.change;
    char what[MEMBERS_TEXT_MAX];
    if (wanted->via > in->config->nodes)
        return error_set(e, "via: there is no node %u; nodes are numbered from 1 to %u", wanted->via,
                         in->config->nodes);
    start_membership(in);
    if (!in->base.membership) return error_set(e, "this target has a fixed membership");
    update_partition_sides(in);
    if (!*r.detail) r.detail = change_text(wanted, what);
    *record = add_to_history(in, &r, true);
    add_to_journal(in, &r, *record, NODE_NONE);
    membership_begin(in->base.membership, wanted, *record);
    return 0;
}

static bool is_skipped(const struct injector *in, const struct fault_request *r) {
    const struct fault_choice *single = &in->options->leave_out;
    if (in->options->without >> r->spec.kind & 1 || (r->takes_over && in->skipped[r->predecessor])) return true;
    if (!single->has) return false;

    struct history *h = in->base.history;
    struct fault_scope scope = fault_scope_of(&r->spec);
    struct fault_record f = {.name = history_intern(h, r->name), .start_ns = world_now_ns(in->base.world)};
    describe_fault(&f, &r->spec, &scope);
    return single->has(single->ctx, h, &f);
}

/* Returns -1 unless the system survives without these nodes. `how` says what would happen to them. */
static int check_loss(const struct injector *in, uint32_t lost, const char *how, struct error *e) {
    if (survives_loss(in, lost)) return 0;
    struct quorum q = quorums_first_unmet(&in->base.world->quorums, current_voters(in), ~lost);
    if (!q.size || (q.nodes == current_voters(in) && !quorum_is_met(majority_quorum(q.nodes), ~lost)))
        return error_set(e, "only a minority of the voters can be %s", how);
    if (q.required & lost)
        return error_set(e, "%s cannot be %s, because every quorum needs it", node_names_of(q.required & lost).text,
                         how);
    return error_set(e, "%s cannot be %s, because a quorum is %u of %s", node_names_of(q.nodes & lost).text, how,
                     q.size, node_names_of(q.nodes).text);
}

/* With fixed members, a scenario knows which nodes it may destroy. */
static int check_destruction(const struct injector *in, const struct fault_spec *spec, struct error *e) {
    if (spec->kind != FAULT_KILL || !spec->kill.forever || in->base.membership) return 0;
    return check_loss(in, in->base.world->roster.dead | spec->nodes, "killed permanently", e);
}

static bool deletes_data(const struct fault_spec *spec) {
    return spec->kill.wipe || spec->crash.truncate_bytes;
}

static uint64_t highest_index(const struct injector *in, uint32_t nodes) {
    uint64_t highest = 0;
    EACH_PLACE(node, nodes & first_nodes(in->config->nodes)) {
        struct node_status status = in->base.world->ops->node_status(in->base.world, (uint8_t)node);
        if (status.last_index > highest) highest = status.last_index;
        if (status.applied_index > highest) highest = status.applied_index;
    }
    return highest;
}

static void note_lost_data(struct injector *in, uint32_t nodes) {
    in->lost_data |= nodes;
    EACH_PLACE(node, nodes)
        in->lost_until_index[node] = highest_index(in, services_siblings(&in->target->services, node));
}

/* An acknowledged write may be on only a quorum, so the nodes that are without their data count as lost. A node
 * has it back once it reports an index beyond all that existed when it lost it; an equal one may be an old report. */
static bool would_lose_data(struct injector *in, const struct fault_spec *spec) {
    struct world *w = in->base.world;
    if (!spec->nodes || !(deletes_data(spec) || (spec->kill.forever && in->lost_data))) return false;
    EACH_PLACE(node, in->lost_data) {
        struct node_status status = w->ops->node_status(w, (uint8_t)node);
        if (status.up && !status.recovering && status.applied_index > in->lost_until_index[node])
            in->lost_data &= ~(1u << node);
    }
    return !survives_loss(in, in->lost_data | w->roster.dead | spec->nodes);
}

/* Nodes that forget their state in a crash tolerate only a minority that is down or recovering. Takes the nodes beyond
 * that out of a crash, and returns whether there were any. */
static bool spare_majority(struct injector *in, struct fault_spec *spec) {
    if (!in->target->forgets || !may_crash(spec)) return false;
    uint32_t nodes = in->config->nodes, failed = 0, wanted = spec->nodes;
    for (uint8_t node = 0; node < nodes; node++) {
        struct node_status status = in->base.world->ops->node_status(in->base.world, node);
        if (!status.up || status.recovering) failed |= 1u << node;
    }
    for (size_t i = 0; i < in->active_count; i++) failed |= in->active[i].crashed; /* they may still be shutting down */
    for (uint32_t i = 0; i < nodes; i++) {
        uint32_t node = (i + in->spared.faults) % nodes; /* not always the same nodes */
        if (!(wanted >> node & 1)) continue;
        if (survives_loss(in, failed | 1u << node))
            failed |= 1u << node;
        else
            spec->nodes &= ~(1u << node);
    }
    in->spared.faults += spec->nodes != wanted;
    in->spared.too_wide |= !survives_loss(in, wanted);
    return spec->nodes != wanted;
}

static void note_end_of_fault(struct injector *in, const struct fault_scope *scope) {
    struct world *w = in->base.world;
    uint32_t hit = scope->nodes;
    for (uint32_t from = 0; from < ENDPOINTS_MAX; from++)
        hit |= scope->links[from] ? scope->links[from] | 1u << from : 0;
    EACH_PLACE(node, hit & first_nodes(in->config->nodes)) w->roster.fault_ended_ns[node] = world_now_ns(w);
}

/* Returns the time until the disks of these nodes have released what faults have delayed; UINT64_MAX if unknown. */
static uint64_t disks_held_ns(struct world *w, uint32_t nodes) {
    uint64_t longest_ns = 0;
    if (!w->ops->disk_held_ns) return UINT64_MAX;
    EACH_PLACE(node, nodes) {
        uint64_t held_ns = w->ops->disk_held_ns(w, (uint8_t)node);
        if (held_ns > longest_ns) longest_ns = held_ns;
    }
    return longest_ns;
}

/* Measures how long a delay of disks that ends now still holds an operation. The delays of concurrent faults add up. An
 * operation that is held for longer than their sum is not this fault's: an earlier, longer one has delayed it. */
static void measure_disk_delay(struct script_cluster *c, uint32_t record) {
    struct fault_scope *scope = &c->scopes[record];
    const struct fault_record *faults = c->history->faults;
    uint64_t held_ns = disks_held_ns(c->world, scope->nodes), sum_ns = 0;
    if (held_ns == UINT64_MAX) return;

    for (uint32_t i = 0; i < c->history->faults_count; i++)
        if (c->scopes[i].nodes & scope->nodes && faults[i].end_ns >= faults[record].start_ns)
            sum_ns += c->scopes[i].disk_delay_ns;
    scope->lingers_ns = !faults[record].affected ? 0 : held_ns < sum_ns ? held_ns : sum_ns;
}

/* A crash of these nodes has ended the operations that their disks held, so earlier delays may be over sooner. */
static void shorten_disk_delays(struct script_cluster *c, uint32_t crashed) {
    uint64_t now = world_now_ns(c->world);
    for (uint32_t i = 0; i < c->history->faults_count; i++) {
        struct fault_scope *scope = &c->scopes[i];
        uint64_t end_ns = c->history->faults[i].end_ns;
        if (!scope->disk_delay_ns || !(scope->nodes & crashed) || end_ns > now || end_ns + scope->lingers_ns <= now)
            continue;
        uint64_t held_ns = disks_held_ns(c->world, scope->nodes);
        if (held_ns < end_ns + scope->lingers_ns - now) scope->lingers_ns = now + held_ns - end_ns;
    }
}

static bool end_fault(struct script_cluster *c, uint32_t record, uint64_t *affected) {
    struct injector *in = (struct injector *)c;
    size_t at = 0;
    while (at < in->active_count && in->active[at].record != record) at++;
    if (at == in->active_count) return false;
    struct injected_fault fault = in->active[at];
    memmove(&in->active[at], &in->active[at + 1], (--in->active_count - at) * sizeof *in->active);
    struct fault_evidence evidence = {};
    if (fault.world_id) evidence = c->world->ops->fault_end(c->world, fault.world_id);
    if (!evidence.affected && fault.kept_down) evidence = (struct fault_evidence){fault.kept_down, fault.kept_down};
    if (in->options->journal && fault.world_id && !in->healed) {
        struct journal_event *event = &in->options->journal->events[fault.event];
        event->lasts_ns = world_now_ns(c->world) - event->at_ns - event->waited_ns;
    }
    uint64_t now = world_now_ns(c->world), queued_until_ns = c->world->activity.queued_until_ns;
    history_fault_end(c->history, record, now, evidence.affected, evidence.offered);
    if (c->scopes[record].queues && queued_until_ns > now) c->scopes[record].lingers_ns += queued_until_ns - now;
    if (c->scopes[record].disk_delay_ns) measure_disk_delay(c, record);
    if (fault.crashed) shorten_disk_delays(c, fault.crashed);
    note_end_of_fault(in, &c->scopes[record]);
    update_partition_sides(in);
    *affected = evidence.affected;
    return true;
}

static uint32_t kind_if(bool condition, enum delivery_kind kind) {
    return condition ? 1u << kind : 0;
}

static void arm_deliveries(struct injector *in, const struct fault_spec *spec, uint32_t record) {
    const struct disk_condition *d = &spec->disk;
    struct armed_fault a = {.record = record, .nodes = spec->nodes};
    switch (spec->kind) {
    case FAULT_KILL:
    case FAULT_POWER:
        a.nodes &= ~in->base.world->activity.vacant;
        a.at_once = 1u << (spec->kind == FAULT_KILL ? DELIVERY_KILL : DELIVERY_POWER_LOSS) |
                    kind_if(spec->kill.wipe || spec->crash.restore, DELIVERY_BAD_DATA);
        a.on_use = kind_if(disk_crash_damages(&spec->crash), DELIVERY_BAD_DATA); /* it may find no file */
        break;
    case FAULT_CLOCK:
        a.at_once = 1u << DELIVERY_WRONG_CLOCK;
        a.amount_ns = (uint64_t)labs(spec->clock.wall_offset_ns);
        a.drift_ppm = (uint32_t)abs(spec->clock.drift_ppm);
        break;
    case FAULT_DISK:
        a.amount_ns = d->sync_stall_ns + d->io_delay_ns + d->read_delay_ns + d->write_delay_ns;
        a.on_use = kind_if(d->write_error_ppm || d->sync_error_ppm || d->capacity_bytes, DELIVERY_WRITE_ERROR) |
                   kind_if(d->read_error_ppm, DELIVERY_READ_ERROR) | kind_if(d->read_rot_ppm, DELIVERY_BAD_DATA) |
                   kind_if(d->sync_lie_ppm, DELIVERY_FALSE_SYNC) | kind_if(a.amount_ns, DELIVERY_STALL);
        break;
    default:
        if (!spec->corrupt_regardless) return;
        a.corrupts_messages = true;
        a.nodes = first_nodes(in->config->nodes);
        a.at_once = 1u << DELIVERY_BAD_DATA;
    }
    ARRAY_ROOM(in->armed, in->armed_count, in->armed_capacity);
    in->armed[in->armed_count++] = a;
}

static void track_effects(struct injector *in, const struct fault_request *r, uint8_t leader,
                          struct injected_fault *fault) {
    const struct fault_spec *spec = &r->spec;
    struct world *w = in->base.world;
    fault->event = add_to_journal(in, r, fault->record, leader);
    fault->crashed = may_crash(spec) ? spec->nodes : 0;
    fault->kept_down = r->takes_over ? mask_count(fault->crashed) : 0;
    arm_deliveries(in, spec, fault->record);
    if (spec->kind == FAULT_KILL && spec->kill.forever) w->roster.dead |= spec->nodes & ~w->activity.vacant;
    if (deletes_data(spec)) note_lost_data(in, spec->nodes);
    if (spec->crash.restore_from) w->roster.restores++;
}

static int require_capabilities(struct script_cluster *c, uint32_t needs, const char *subject, struct error *e) {
    const struct injector *in = (struct injector *)c;
    uint32_t missing = needs & ~c->world->capabilities;
    if (!missing) return 0;
    enum backend backend = backend_of(in->target, in->options->world, &in->options->hosts);
    return capability_refuse(subject, missing, in->target, backend, e);
}

static bool survives_for_script(struct script_cluster *c, uint32_t lost) {
    return survives_loss((struct injector *)c, c->world->roster.dead | lost);
}

static void drop_from_opener_without_packets(struct world *w, struct fault_spec *spec) {
    if (!spec->from_opener || w->capabilities & FAULT_LINK_FILTERS) return;
    spec->from_opener = false;
    world_note(w, NOTE_NO_OPENER);
}

static enum omission why_left_out(struct injector *in, const struct fault_request *r, bool spared) {
    const struct fault_spec *spec = &r->spec;
    const struct twins *twins = &in->base.world->activity.twins;
    if (is_skipped(in, r)) return OMIT_SKIPPED;
    if ((spared || r->takes_over) && !spec->nodes) return OMIT_NO_NODES;
    if (spec->kind == FAULT_TWIN && !(spec->nodes >> twins->first) && !twins_have_room(twins, spec->nodes))
        return OMIT_NO_TWIN_SLOT;
    if (spec->kind == FAULT_KILL && spec->kill.forever && spec->nodes && in->base.membership &&
        !membership_may_destroy(in->base.membership, spec->nodes))
        return OMIT_DESTROYS_QUORUM;
    return !r->takes_over && would_lose_data(in, spec) ? OMIT_LOSES_DATA : OMIT_NOTHING;
}

static void report_omission(struct injector *in, const struct fault_request *r, enum omission omission) {
    struct world *w = in->base.world;
    struct error why;
    switch (omission) {
    case OMIT_NO_TWIN_SLOT:
        error_set(&why, "%s", note_rows[NOTE_NO_TWIN_SLOT].text);
        world_note(w, NOTE_NO_TWIN_SLOT);
        break;
    case OMIT_DESTROYS_QUORUM: error_set(&why, "only a minority of the voters can be killed permanently"); break;
    case OMIT_LOSES_DATA:
        check_loss(in, in->lost_data | w->roster.dead | r->spec.nodes, "wiped or truncated", &why);
        break;
    default: return;
    }
    world_no_effect(w, (uint8_t)__builtin_ctz(r->spec.nodes), r->name, why.text);
}

static int begin_fault(struct script_cluster *c, struct fault_request r, uint32_t *record, struct error *e) {
    struct injector *in = (struct injector *)c;
    assert(!r.takes_over || r.predecessor < c->history->faults_count);
    drop_from_opener_without_packets(c->world, &r.spec);
    if (r.takes_over) r.spec.nodes &= c->scopes[r.predecessor].nodes; /* not those that were spared or skipped */
    bool spared = !r.takes_over && !is_skipped(in, &r) && spare_majority(in, &r.spec);
    enum omission omission = why_left_out(in, &r, spared);
    report_omission(in, &r, omission);

    struct injected_fault fault = {};
    uint8_t leader = NODE_NONE;
    size_t first_task = c->world->tasks.count;
    if (!omission) {
        if (require_capabilities(c, fault_needs(&r.spec), "this fault", e) || check_destruction(in, &r.spec, e))
            return -1;
        if (r.spec.kind == FAULT_MEMBERS) return begin_change(in, r, record, e);
        if (in->options->journal) leader = c->world->ops->leader(c->world); /* the fault may kill it */
        if (!(fault.world_id = c->world->ops->fault_begin(c->world, &r.spec, e))) return -1;
    }

    struct node_names hit = node_names_of(spared ? r.spec.nodes : 0);
    if (spared) r.detail = r.spec.nodes ? hit.text : "no node";
    *record = fault.record = add_to_history(in, &r, !omission);
    for (size_t i = first_task; i < c->world->tasks.count; i++) c->world->tasks.list[i].fault = *record;
    in->skipped[*record] = omission == OMIT_SKIPPED;
    c->history->faults[*record].is_left_out = omission;
    if (!omission) track_effects(in, &r, leader, &fault);
    ARRAY_ROOM(in->active, in->active_count, in->active_capacity);
    in->active[in->active_count++] = fault;
    update_partition_sides(in);
    if (r.spec.kind == FAULT_MEMBERS) end_fault(c, *record, &(uint64_t){});
    return 0;
}

static bool transfer_leadership(struct script_cluster *c, uint8_t to, bool is_fault, struct awaited_moment moment) {
    struct injector *in = (struct injector *)c;
    struct world *w = c->world;
    uint8_t from = w->ops->leader(w);
    if (!w->ops->transfer || !w->ops->transfer(w, to)) return false;
    add_to_journal(in, &(struct fault_request){{.kind = FAULT_KINDS, .nodes = 1u << to}, "", .moment = moment},
                   UINT32_MAX, from);
    if (from == to) return true;

    world_log(w, NODE_NONE, "asked the leader to transfer its leadership to %s", node_name(to).text);
    ARRAY_ROOM(in->transfers_ns, in->transfers_count, in->transfers_capacity);
    in->transfers_ns[in->transfers_count++] = world_now_ns(w);
    if (is_fault)
        in->transfer =
            (struct transfer){from, to, world_now_ns(w) + TRANSFER_TIMEOUT_NS + in->config->election_timeout_ns};
    return true;
}

void injector_watch_transfer(struct injector *in) {
    struct world *w = in->base.world;
    char detail[2 * NODE_LABEL_BYTES + 4];
    if (!in->transfer.until_ns || in->healed) return;
    bool is_late = world_now_ns(w) > in->transfer.until_ns;
    if (!is_late && w->ops->leader(w) != in->transfer.to) return;
    in->transfer.until_ns = 0;
    if (is_late) {
        w->caller.on_no_effect(w->caller.ctx, in->transfer.to, "a transfer did not make it the leader in time");
        return;
    }

    snprintf(detail, sizeof detail, "%s -> %s", node_name(in->transfer.from).text, node_name(in->transfer.to).text);
    struct fault_request r = {.name = "transfer", .detail = detail, .colour = FAULT_COLOUR_DEFAULT};
    uint32_t record = add_to_history(in, &r, false);
    history_fault_end(in->base.history, record, world_now_ns(w), 1, 1);
}

void injector_start(struct injector *in, const struct run_options *o, const struct scenario *k, struct world *w,
                    struct history *h) {
    *in = (struct injector){.base = {w, h, .begin = begin_fault, .end = end_fault, .transfer = transfer_leadership,
                                     .require = require_capabilities, .survives = survives_for_script},
                            .options = o,
                            .config = &k->world,
                            .target = k->target};
    if (o->journal) o->journal->world = &k->world;
    in->base.skips_changes = o->leave_out.has || o->without >> FAULT_MEMBERS & 1;
    if (k->world.twins) /* their slots never have a vote */
        history_add_members(h, 0, &(struct members){.voters = mask_of_first(w->activity.twins.first)});
    else if (k->world.spares || k->needs >> FAULT_MEMBERS & 1)
        start_membership(in);
}

/* All names follow their nodes when the recovery begins. Of the faults that stop nodes, only those of names linger. */
static void end_lag_of_names(struct script_cluster *c) {
    for (uint32_t i = 0; i < c->history->faults_count; i++) {
        struct fault_scope *scope = &c->scopes[i];
        if (scope->severity != SEVERITY_STOPS || !scope->nodes || !scope->lingers_ns) continue;
        uint64_t longest_ns = world_now_ns(c->world) - c->history->faults[i].end_ns + DYNAMIC_TTL_S * NS_PER_S;
        if (scope->lingers_ns > longest_ns) scope->lingers_ns = longest_ns;
    }
}

void injector_heal(struct injector *in) {
    in->healed = true;
    while (in->active_count) end_fault(&in->base, in->active[in->active_count - 1].record, &(uint64_t){});
    if (in->base.scopes) end_lag_of_names(&in->base);
    if (in->base.membership) membership_heal(in->base.membership);
}

void injector_free(struct injector *in) {
    membership_free(in->base.membership);
    free(in->base.scopes);
    free(in->skipped);
    free(in->active);
    free(in->armed);
    free(in->transfers_ns);
    *in = (struct injector){};
}
