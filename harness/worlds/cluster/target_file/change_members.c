/* Changes the members of a system that a target file describes. Such systems change one member at a time, so each
 * request takes the next step from the newest list of members towards the change. */
#include "harness/worlds/cluster/target_file/internal.h"

#include <stdlib.h>

#define STEP_TIMEOUT_NS (5 * NS_PER_S)

struct request {
    uint64_t tag;
    bool begun; /* the list shows a part of the change, so it is too late to refuse it */
    enum change_answer answer;
    struct error why;
};

struct step {
    const char *function; /* of the target file; NULL if the request has its answer without a call */
    uint8_t member;
};

struct target_file_members {
    struct third_party_members newest; /* has no voters until a node has answered */
    struct members members;            /* the same, with incarnations */
    struct map64 incarnations;         /* by the hash of a place and the system's id of a member */
    struct {
        struct request request;
        struct step step;
    } calls[NODES_MAX]; /* by the node that is asked */
    struct request *answered;
    size_t answered_count, answered_capacity;
};

struct target_file_members *target_file_members_new(void) {
    return xcalloc(1, sizeof(struct target_file_members));
}

void target_file_members_free(struct target_file_members *m) {
    if (!m) return;
    map64_free(&m->incarnations);
    free(m->answered);
    free(m);
}

/* An id belongs to the node that had the place when harrow first saw the id. */
static uint32_t incarnation_of(struct cluster *c, uint32_t place, const char *id) {
    bool is_new = true;
    if (!*id) return c->node[place].id.incarnation;
    uint64_t *known = map64_put(&nodes_of(c)->members->incarnations, hash_bytes(bytes_str(id), place), &is_new);
    if (is_new) *known = c->node[place].id.incarnation;
    return (uint32_t)*known;
}

static bool has_member(const struct cluster *c, uint32_t place, uint32_t incarnation) {
    return members_include(&nodes_of(c)->members->members, (uint8_t)place, incarnation);
}

static void take_as_newest(struct cluster *c, const struct third_party_members *list, const struct members *members) {
    struct target_file_nodes *f = nodes_of(c);
    f->members->newest = *list;
    f->members->members = *members;
    third_party_set_members(f->file, members_all(members));
    EACH_PLACE(place, members_all(members))
        if (has_member(c, place, c->node[place].id.incarnation)) node_admit(c, (uint8_t)place);
}

static bool read_view(struct cluster *c, uint8_t node, struct members_view *out) {
    struct target_file_members *m = nodes_of(c)->members;
    struct third_party_members list;
    third_party_members(nodes_of(c)->pool, node, &list);
    if (!list.voters) return false;
    *out = (struct members_view){{(uint16_t)list.voters, 0, (uint16_t)list.learners}, true, list.version};
    EACH_PLACE(place, members_all(&out->members))
        out->members.id[place].incarnation = incarnation_of(c, place, list.id[place]);
    if (!m->newest.voters || list.version > m->newest.version ||
        (list.version == m->newest.version && (!target_names_leader(c->target) || c->driver->leader(c) == node)))
        take_as_newest(c, &list, &out->members);
    return true;
}

static bool enlist(struct cluster *c, uint8_t node, struct member_id *id) {
    third_party_set_incarnation(nodes_of(c)->file, node, id->incarnation);
    third_party_node_vacant(nodes_of(c)->pool, node);
    return third_party_has(c->target->file, TARGET_STARTS_BEFORE_ADD);
}

static void retire(struct cluster *c, uint8_t node) {
    third_party_node_vacant(nodes_of(c)->pool, node);
}

static struct step answer(struct request *r, enum change_answer what, const char *why) {
    r->answer = what;
    error_set(&r->why, "%s", why);
    return (struct step){};
}

static struct step wait_for_node(struct cluster *c, struct request *r, uint8_t node) {
    struct node_report report = c->driver->report(c, node);
    const char *why = *c->node[node].ended && !report.has_served ? c->node[node].ended : report.error.text;
    r->answer = ANSWER_TRY_AGAIN;
    error_set(&r->why, "n%u is not ready%s%s", node + 1u, *why ? ": " : "", why);
    return (struct step){};
}

static uint8_t first_of(uint32_t mask) {
    return (uint8_t)__builtin_ctz(mask);
}

/* The node that is asked and the leader come last, because the change needs them until then. */
static uint8_t least_needed(struct cluster *c, uint8_t via, uint32_t nodes) {
    uint32_t leader = c->driver->leader(c), others = nodes & ~(1u << via) & ~(leader < NODES_MAX ? 1u << leader : 0);
    return first_of(others ? others : nodes);
}

/* Dead members go first, since they only make a quorum harder to reach. Then one node after another is added and
 * promoted, each when the one before is ready. Voters are demoted after that, and live members are removed last. */
static struct step next_step(struct cluster *c, uint8_t via, const struct member_change *change, struct request *r) {
    const struct third_party_target *file = c->target->file;
    const struct members *now = &nodes_of(c)->members->members;
    uint32_t wanted = change->voters | change->learners, present = 0, up = 0;
    EACH_PLACE(place, wanted | change->remove) {
        present |= (uint32_t)has_member(c, place, change->id[place].incarnation) << place;
        up |= (uint32_t)c->world.ops->node_status(&c->world, (uint8_t)place).up << place;
    }
    uint32_t leaving = change->remove & present, missing = wanted & ~present;
    uint32_t unpromoted = change->voters & present & now->learners, unready = change->voters & present & ~up;
    uint32_t undemoted = change->learners & present & now->voters;
    if (change->learners && !third_party_has(file, TARGET_PROMOTE_MEMBER))
        return answer(r, ANSWER_REFUSED, "the target has no learners: its file lacks promote_member");
    if (undemoted && !third_party_has(file, TARGET_DEMOTE_MEMBER))
        return answer(r, ANSWER_REFUSED, "the target cannot turn a voter into a learner: its file lacks demote_member");
    if (missing & members_all(now)) return answer(r, ANSWER_REFUSED, members_refusal_text(CHANGE_REFUSED_PLACE_TAKEN));
    r->begun = leaving != change->remove || (missing | undemoted) != wanted;
    if (leaving & ~up) return (struct step){"remove_member", first_of(leaving & ~up)};
    if (unready) return wait_for_node(c, r, first_of(unready));
    if (unpromoted && !third_party_has(file, TARGET_PROMOTE_MEMBER))
        return answer(r, ANSWER_ACCEPTED, "the system has not promoted the new node yet");
    if (unpromoted) return (struct step){"promote_member", first_of(unpromoted)};
    if (missing) {
        uint8_t node = first_of(missing & change->voters ? missing & change->voters : missing);
        if (third_party_has(file, TARGET_STARTS_BEFORE_ADD) && !c->node[node].runs) return wait_for_node(c, r, node);
        return (struct step){"add_member", node};
    }
    if (undemoted) return (struct step){"demote_member", least_needed(c, via, undemoted)};
    if (leaving) return (struct step){"remove_member", least_needed(c, via, leaving)};
    return answer(r, ANSWER_ACCEPTED, "");
}

static void send_answer(struct cluster *c, const struct request *r) {
    enum change_answer what = r->answer == ANSWER_REFUSED && r->begun ? ANSWER_GIVEN_UP : r->answer;
    c->world.caller.on_change_answer(c->world.caller.ctx, r->tag, what, r->why.text);
}

static void call_target(struct cluster *c, uint8_t via, const struct member_change *change, struct step step) {
    struct target_file_nodes *f = nodes_of(c);
    struct third_party_call call = {.f = step.function,
                                    .key = f->members->newest.id[step.member],
                                    .node = via,
                                    .timeout_ns = STEP_TIMEOUT_NS,
                                    .change = {true, step.member, change->learners >> step.member & 1}};
    third_party_submit(f->pool, c->config.clients + via, 0, &call);
}

static void ask(struct cluster *c, uint8_t via, const struct member_change *change, uint64_t tag) {
    struct target_file_members *m = nodes_of(c)->members;
    struct request r = {.tag = tag};
    struct step step;
    struct third_party_members list;
    bool known = false;
    for (uint8_t node = 0; node < c->config.nodes; node++)
        known |= c->node[node].runs && read_view(c, node, &(struct members_view){});
    third_party_members(nodes_of(c)->pool, via, &list);
    if (!known)
        step = answer(&r, list.mistake ? ANSWER_GIVEN_UP : ANSWER_TRY_AGAIN,
                      *list.error.text ? list.error.text : "list_members returns nil for every node");
    else if (m->calls[via].step.function || !c->node[via].runs)
        step = answer(&r, ANSWER_TRY_AGAIN, c->node[via].runs ? "the node is busy" : "the node is down");
    else
        step = next_step(c, via, change, &r);
    if (step.function) {
        m->calls[via].request = r;
        m->calls[via].step = step;
        call_target(c, via, change, step);
        return;
    }
    ARRAY_ROOM(m->answered, m->answered_count, m->answered_capacity);
    m->answered[m->answered_count++] = r;
    cluster_set_timer(c, host_now_ns(c), TIMER_CLIENT, c->config.clients);
}

void target_file_members_on_timer(struct cluster *c) {
    struct target_file_members *m = nodes_of(c)->members;
    struct request r = m->answered[0];
    memmove(m->answered, m->answered + 1, --m->answered_count * sizeof r);
    send_answer(c, &r);
}

void target_file_members_on_done(struct cluster *c, uint8_t via, enum third_party_status status, const char *reason,
                                 enum error_kind kind) {
    static const enum change_answer answers[] = {[THIRD_PARTY_OK] = ANSWER_ACCEPTED,
                                                 [THIRD_PARTY_FAIL] = ANSWER_REFUSED,
                                                 [THIRD_PARTY_INFO] = ANSWER_UNKNOWN,
                                                 [THIRD_PARTY_REFUSED] = ANSWER_TRY_AGAIN};
    struct target_file_members *m = nodes_of(c)->members;
    struct request r = m->calls[via].request;
    struct step step = m->calls[via].step;
    m->calls[via].step.function = nullptr;
    r.answer = kind == ERROR_TARGET_FILE ? ANSWER_GIVEN_UP : answers[status];
    if (reason) error_set(&r.why, "%s for n%u: %s", step.function, step.member + 1u, reason);
    if (status == THIRD_PARTY_OK && strcmp(step.function, "add_member") == 0) {
        node_admit(c, step.member);
        if (*c->node[step.member].ended) { /* the system may wait for the node, so say why that does not come */
            wait_for_node(c, &r, step.member);
            r.answer = ANSWER_ACCEPTED;
        }
    }
    send_answer(c, &r);
}

const struct driver_members target_file_driver_members = {read_view, enlist, retire, ask};
