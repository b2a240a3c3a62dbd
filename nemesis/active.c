/* Begins, combines and ends faults, and decides what they do to a frame. Conditions are recomputed from the list after
 * each change, so that an ended fault leaves no stale effect, in whatever order faults begin and end. */
#include "nemesis/active.h"

#include "base/cluster/members.h"

void faults_reset(struct faults *all, const struct fault_ops *ops, void *world) {
    while (all->slots) all->list[--all->slots].id = 0;
    all->ops = ops;
    all->world = world;
    all->begun = all->dead = 0;
    all->vacant = nullptr;
    all->twins = nullptr;
    all->aims = false;
}

static uint32_t vacant_places(const struct faults *all) {
    return all->vacant ? *all->vacant : 0;
}

static bool applies_to_node(const struct active_fault *f, uint32_t node) {
    return f->id && f->spec.kind != FAULT_LINK && (f->spec.nodes >> node & 1);
}

static bool applies_to_program(const struct active_fault *f, uint32_t node, const char *program) {
    return applies_to_node(f, node) && (!f->spec.program[0] || strcmp(f->spec.program, program) == 0);
}

struct node_condition faults_on_node(const struct faults *all, uint8_t node) {
    return faults_on_program(all, node, "");
}

struct node_condition faults_on_program(const struct faults *all, uint8_t node, const char *program) {
    struct node_condition c = {.down = (all->dead | vacant_places(all)) >> node & 1};
    for (const struct active_fault *f = all->list; f < all->list + all->slots; f++)
        if (applies_to_program(f, node, program)) node_condition_add(&c, &f->spec);
    return c;
}

static bool apply_node_condition(struct faults *all, uint8_t node, enum fault_kind kind, const char *program) {
    struct node_condition c = faults_on_node(all, node);
    if (*program) c.program = program;
    return !kind_has(kind, KIND_KILLS) && kind != FAULT_TWIN && all->ops->apply(all->world, node, kind, &c);
}

void faults_reapply(struct faults *all, uint8_t node) {
    uint32_t kinds = 0;
    for (uint32_t i = 0; i < all->slots; i++)
        if (applies_to_node(&all->list[i], node)) kinds |= 1u << all->list[i].spec.kind;
    for (uint32_t kind = 0; kind < FAULT_KINDS; kind++)
        if (kinds >> kind & 1) apply_node_condition(all, node, (enum fault_kind)kind, "");
}

bool faults_fail_start(struct faults *all, uint8_t node, const char *program) {
    for (struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!applies_to_program(f, node, program) || f->spec.kind != FAULT_KILL ||
            f->failed_starts[node] >= f->spec.kill.failed_starts)
            continue;
        f->failed_starts[node]++;
        f->evidence.offered++;
        f->evidence.affected++;
        return true;
    }
    return false;
}

static struct fault_evidence sum_node_evidence(const struct faults *all, const struct fault_spec *spec, bool at_end) {
    struct fault_evidence sum = {};
    EACH_PLACE(i, spec->kind == FAULT_LINK ? 0 : spec->nodes) {
        struct fault_evidence one =
            all->ops->count(all->world, (uint8_t)i, spec, at_end && !(vacant_places(all) >> i & 1));
        sum.affected += one.affected;
        sum.offered += one.offered;
    }
    return sum;
}

static int validate_stream_fault(const struct fault_spec *spec, struct error *e) {
    const struct stream_condition *c = &spec->stream;
    if (spec->filter[0] || spec->message[0]) return error_set(e, "this fault cannot have a filter or a message");
    if (spec->from_opener) return error_set(e, "this fault cannot have from_opener");
    if (c->unreachable && !spec->link.cut) return error_set(e, "unreachable needs cut = true");
    if (c->status && c->aborts) return error_set(e, "http_status and http_abort cannot be combined in one fault");
    bool selects =
        c->after || c->fraction_ppm || spec->http_method[0] || spec->http_path[0] || (c->port && !c->limit_bytes);
    if (selects && !is_http_fault(c)) return error_set(e, "this fault needs http_status, http_abort or http_delay");
    return 0;
}

static int validate_twin(const struct twins *t, const struct fault_spec *spec, struct error *e) {
    const struct twin_condition *c = &spec->twin;
    if (!t->end) return error_set(e, "this run has no slot for a twin; write twins = 1 in the scenario");
    if ((spec->nodes | c->peers | c->both | c->ignores) >> t->first)
        return error_set(e, "this fault cannot name the slot of a twin; use nodes from n1 to n%u", t->first);
    if (c->peers & c->both) return error_set(e, "peers and both must not have a node in common");
    if (c->clients_ppm && c->clients_both) return error_set(e, "clients and clients_both exclude each other");
    return 0;
}

static int validate_spec(const struct faults *all, const struct fault_spec *spec, struct error *e) {
    if (spec->kind >= FAULT_KINDS || spec->kind == FAULT_MEMBERS) return error_set(e, "no such kind of fault");
    bool hits_clients = spec->kind == FAULT_DNS && spec->of_clients;
    if (spec->kind != FAULT_LINK && ((spec->nodes == 0 && !hits_clients) || spec->nodes >> all->nodes))
        return error_set(e, "the fault must name at least one node, and only nodes from n1 to n%u", all->nodes);
    uint32_t of_programs = 1u << FAULT_KILL | 1u << FAULT_PAUSE | 1u << FAULT_SLOW | 1u << FAULT_CLOCK;
    if (spec->program[0] && (!(of_programs >> spec->kind & 1) || spec->kill.forever || spec->clock.drift_ppm))
        return error_set(e, "this fault hits whole nodes, so it cannot name a program");
    if (spec->program[0] && !all->ops->check_program)
        return error_set(e, "the nodes of this target have no named programs; remove program = \"%s\"", spec->program);
    if (spec->program[0] && all->ops->check_program(all->world, spec->program, e)) return -1;
    if (spec->settings[0] && spec->kind != FAULT_KILL) return error_set(e, "only a kill can have settings");
    if (spec->crash.restore_from && (spec->nodes != (1u << all->nodes) - 1 || spec->crash.restore_from > all->nodes))
        return error_set(e, "a restore hits all nodes, starts from one of them, and cannot be combined with spares");
    if (spec->kill.grace_ns && spec->kill.failed_starts)
        return error_set(e, "grace and failed_starts cannot be combined in one fault");
    if (spec->kill.wipe && (spec->program[0] || spec->kill.grace_ns || spec->kill.forever))
        return error_set(e, "wipe cannot be combined with program, grace or forever in one fault");
    if (spec->kill.deletes && spec->program[0])
        return error_set(e, "delete and program cannot be combined in one fault");
    if (spec->kill.idles && (spec->kill.deletes || spec->program[0]))
        return error_set(e, "idle cannot be combined with delete or program in one fault");
    if (spec->crash.flip && spec->crash.truncate_bytes)
        return error_set(e, "flip and truncate cannot be combined in one fault");
    if (spec->file[0] && spec->kind != FAULT_DISK && !disk_crash_damages(&spec->crash))
        return error_set(e, "file needs flip or truncate");
    if (fault_needs(spec) & FAULT_STREAMS && validate_stream_fault(spec, e)) return -1;
    if (spec->kind == FAULT_TWIN && validate_twin(all->twins, spec, e)) return -1;
    if (spec->nth && !spec->message[0])
        return error_set(e, "nth needs the name of a message, as in message = \"vote\"");
    if (spec->message[0] && (spec->link.hold || spec->link.reset_ns || spec->link.rate_bytes_per_s))
        return error_set(e, "hold, reset and rate apply to whole links, not to messages");
    if (spec->from_opener && (spec->link.reset_ns || spec->message[0]))
        return error_set(e, "from_opener cannot be combined with reset or message in one fault");
    if (spec->link.late_ppm && !spec->link.late_ns) return error_set(e, "late needs late_by, a number of seconds");
    if (spec->kind == FAULT_SLOW && (spec->slow_percent < 1 || spec->slow_percent > 99))
        return error_set(e, "slow needs 1 to 99 percent, not %u", spec->slow_percent);
    for (uint32_t i = 0; i < ENDPOINTS_MAX && spec->kind == FAULT_LINK; i++)
        if (spec->links[i] && (i >= all->endpoints || spec->links[i] >> all->endpoints))
            return error_set(e, "the fault names a link that does not exist; links connect n1 to n%u and the clients",
                             all->nodes);
    return 0;
}

static int kill_nodes(struct faults *all, struct active_fault *f, struct error *e) {
    struct fault_spec present = f->spec;
    present.nodes &= ~vacant_places(all);
    if (!present.nodes) return 0;
    f->evidence.offered += (uint64_t)__builtin_popcount(present.nodes);
    if (f->spec.kind == FAULT_KILL && f->spec.kill.forever) all->dead |= present.nodes;
    if (all->ops->kill(all->world, &present, &f->reached, e)) return -1;
    if (f->spec.crash.backup) f->reached = f->spec.nodes; /* the image is taken even if the node is down */
    if (f->spec.kill.wipe) f->reached = present.nodes;    /* and so is the disk emptied */
    if (!f->spec.kill.grace_ns) f->evidence.affected += (uint64_t)__builtin_popcount(f->reached);
    EACH_PLACE(i, f->spec.kill.failed_starts ? present.nodes : 0) all->ops->start(all->world, (uint8_t)i);
    return 0;
}

/* The evidence of a fault is a sum over its nodes, in which one twin could hide another that never ran. */
static void stop_twin(struct faults *all, uint8_t node, uint8_t slot) {
    static const struct fault_spec twin = {.kind = FAULT_TWIN};
    if (all->ops->count(all->world, node, &twin, true).affected) all->twins->proven |= 1u << node;
    all->ops->stop_twin(all->world, slot);
}

/* A twin runs while its node has a twin fault, and the latest of these gives its routes. */
static int update_twins(struct faults *all, uint32_t nodes, struct error *e) {
    EACH_PLACE(node, nodes) {
        const struct active_fault *latest = nullptr;
        for (const struct active_fault *f = all->list; f < all->list + all->slots; f++)
            if (applies_to_node(f, node) && f->spec.kind == FAULT_TWIN && (!latest || f->id > latest->id)) latest = f;

        uint8_t slot = twins_assign(all->twins, (uint8_t)node);
        bool runs = !(vacant_places(all) >> slot & 1);
        all->twins->routes[node] = latest ? latest->spec.twin : (struct twin_condition){};
        if (!latest && runs) stop_twin(all, (uint8_t)node, slot);
        if (latest && !runs && all->ops->start_twin(all->world, slot, latest->spec.twin.empty, e)) return -1;
    }
    return 0;
}

uint32_t faults_begin(struct faults *all, const struct fault_spec *spec, struct error *e) {
    uint32_t slot = 0;
    if (validate_spec(all, spec, e)) return 0;
    while (slot < FAULTS_MAX && all->list[slot].id) slot++;
    if (slot == FAULTS_MAX) {
        error_set(e, "at most %u faults can be active at once; end some first", FAULTS_MAX);
        return 0;
    }
    struct active_fault *f = &all->list[slot];
    if (slot == all->slots) all->slots++;
    all->changing = ++all->begun;
    all->begins = true;
    *f = (struct active_fault){.id = all->begun, .spec = *spec, .before = sum_node_evidence(all, spec, false)};
    all->aims |= spec->kind == FAULT_LINK && spec->message[0];
    int failed = 0;
    if (spec->kind == FAULT_LINK)
        failed = all->ops->link(all->world, f, true, e);
    else if (kind_has(spec->kind, KIND_KILLS))
        failed = kill_nodes(all, f, e);
    else if (spec->kind == FAULT_TWIN)
        failed = update_twins(all, spec->nodes, e);
    for (uint8_t i = 0; i < all->nodes; i++)
        if (applies_to_node(f, i) && !(vacant_places(all) >> i & 1))
            f->evidence.affected += apply_node_condition(all, i, spec->kind, spec->program);
    all->changing = 0;
    all->begins = false;
    if (!failed) return f->id;
    faults_end(all, f->id);
    return 0;
}

static void gather_counts(struct faults *all, struct active_fault *f) {
    struct fault_evidence after = sum_node_evidence(all, &f->spec, true);
    if (after.affected > f->before.affected) f->evidence.affected += after.affected - f->before.affected;
    if (after.offered > f->before.offered) f->evidence.offered += after.offered - f->before.offered;
}

void faults_vacate(struct faults *all, uint8_t node) {
    all->dead &= ~(1u << node);
    for (struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!applies_to_node(f, node)) continue;
        all->changing = f->id;
        gather_counts(all, f);
        f->evidence.affected += f->spec.kill.grace_ns && f->reached >> node & 1;
        f->reached &= ~(1u << node);
        f->spec.nodes &= ~(1u << node);
        f->before = sum_node_evidence(all, &f->spec, false);
        apply_node_condition(all, node, f->spec.kind, f->spec.program);
    }
    all->changing = 0;
}

struct fault_evidence faults_end(struct faults *all, uint32_t id) {
    struct active_fault *f = all->list;
    while (f < all->list + all->slots && f->id != id) f++;
    if (id == 0 || f == all->list + all->slots) return (struct fault_evidence){};
    all->changing = id;
    gather_counts(all, f);
    EACH_PLACE(i, f->spec.kill.grace_ns ? f->reached : 0)
        f->evidence.affected += all->ops->end_grace(all->world, (uint8_t)i, &f->spec);
    EACH_PLACE(i, f->spec.kind == FAULT_KILL && f->spec.kill.move ? f->spec.nodes & ~vacant_places(all) : 0) {
        f->evidence.offered++;
        f->evidence.affected += all->ops->move(all->world, (uint8_t)i, &f->spec);
    }
    f->id = 0;
    while (all->slots && all->list[all->slots - 1].id == 0) all->slots--;
    if (f->spec.kind == FAULT_LINK) all->ops->link(all->world, f, false, nullptr);
    if (f->spec.kind == FAULT_TWIN) update_twins(all, f->spec.nodes, nullptr);
    bool killed = kind_has(f->spec.kind, KIND_KILLS);
    for (uint8_t i = 0; i < all->nodes && f->spec.kind != FAULT_LINK; i++) {
        if (!(f->spec.nodes >> i & 1)) continue;
        apply_node_condition(all, i, f->spec.kind, f->spec.program);
        if (killed && !f->spec.kill.failed_starts && !faults_on_node(all, i).down) all->ops->start(all->world, i);
    }
    all->changing = 0;
    return f->evidence;
}

static bool hits_all_frames(const struct active_fault *f) {
    return !f->spec.message[0] && !fault_has_filter(&f->spec);
}

uint32_t faults_on_link(const struct faults *all, uint8_t from, uint8_t to, struct link_condition *c) {
    uint32_t found = 0;
    for (const struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!fault_is_on_link(f, from, to)) continue;
        if (hits_all_frames(f)) *c = link_condition_add(*c, f->spec.link);
        found++;
    }
    return found;
}

void faults_print_link(const struct faults *all, uint8_t from, uint8_t to, struct buffer *out) {
    for (const struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!fault_is_on_link(f, from, to)) continue;
        struct buffer text = {};
        fault_parameters_print(&f->spec, &text);
        if (text.size) buffer_printf(out, " [fault: %.*s]", (int)text.size, (const char *)text.data);
        buffer_free(&text);
    }
}

void faults_on_message(struct faults *all, uint8_t from, uint8_t to, const char *name, struct link_condition *c) {
    for (struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!fault_is_on_link(f, from, to) || strcmp(f->spec.message, name) != 0) continue;
        f->hits_frame = ++f->messages == f->spec.nth || f->spec.nth == 0;
        if (f->hits_frame) *c = link_condition_add(*c, f->spec.link);
    }
}

void faults_on_frame(struct faults *all, uint8_t from, uint8_t to, const struct frame_fate *fate, bool late) {
    for (struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!fault_is_on_link(f, from, to) || (fault_has_filter(&f->spec) && !f->hits_frame)) continue;
        f->evidence.offered++;
        f->evidence.affected += (f->hits_frame || hits_all_frames(f)) && frame_affected(&f->spec.link, fate, late);
        f->hits_frame = false;
    }
}

struct frame_fate frame_decide(const struct link_condition *c, uint64_t base_ns, struct prng *p) {
    struct frame_fate f = {.copies = 1};
    if (c->cut || c->hold || (c->loss_ppm && prng_chance(p, c->loss_ppm))) {
        f.copies = 0;
        return f;
    }
    f.delay_ns[0] = frame_delay(c, base_ns, p);
    if (c->duplicate_ppm && prng_chance(p, c->duplicate_ppm)) {
        f.copies = 2;
        f.delay_ns[1] = frame_delay(c, base_ns, p) + prng_below(p, 4 * base_ns + 1);
    }
    if (c->reorder_ppm && prng_chance(p, c->reorder_ppm)) {
        f.reordered = true; /* the extra delay lets later frames overtake this frame */
        f.delay_ns[0] += prng_below(p, 10 * base_ns + 1);
    }
    if (c->late_ppm && prng_chance(p, c->late_ppm)) {
        f.reordered = f.late = true;
        f.delay_ns[0] += c->late_ns;
    }
    f.corrupted = c->corrupt_ppm && prng_chance(p, c->corrupt_ppm);
    f.damaged = c->damage_ppm && prng_chance(p, c->damage_ppm);
    return f;
}

#define RATE_QUEUE_NS NS_PER_S
#define RATE_QUEUE_BYTES_MIN (32u << 10)

bool link_queue_limit(struct link_queue *q, uint64_t rate_bytes_per_s, uint64_t now_ns, size_t size,
                      struct frame_fate *fate) {
    if (!rate_bytes_per_s || !fate->copies) return false;
    uint64_t wait_ns = q->free_at_ns > now_ns ? q->free_at_ns - now_ns : 0;
    if (wait_ns > RATE_QUEUE_NS && wait_ns > RATE_QUEUE_BYTES_MIN * NS_PER_S / rate_bytes_per_s) {
        fate->copies = 0;
        return true;
    }
    wait_ns += size * NS_PER_S / rate_bytes_per_s;
    q->free_at_ns = now_ns + wait_ns;
    for (int i = 0; i < 2; i++) fate->delay_ns[i] += wait_ns;
    return wait_ns > 0;
}

/* Each macro tests a frame for one effect in the `mark` column of faults.def. A lost frame shows no other effect. */
#define MARK_LOST (fate->copies == 0)
#define MARK_DELAYED (fate->copies > 0)
#define MARK_HELD_UP late
#define MARK_DOUBLED (fate->copies == 2)
#define MARK_REORDERED (fate->copies && fate->reordered)
#define MARK_LATE (fate->copies && fate->late)
#define MARK_CORRUPTED (fate->copies && fate->corrupted)
#define MARK_DAMAGED (fate->copies && fate->damaged)

bool frame_affected(const struct link_condition *c, const struct frame_fate *fate, bool late) {
    bool marked = false;
#define LINK_FIELD(member, name, unit, low, high, combination, mark) marked |= c->member && MARK_##mark;
#include "nemesis/faults.def"
    return marked;
}
