/* Takes each change from its start to its outcome, and then to its end, and records both in the history. */
#include "harness/worlds/members/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "history/member_samples.h"

#define BUSY_STEP_NS (20 * NS_PER_MS) /* between two readings of the views while a change is open */
#define IDLE_STEP_NS (200 * NS_PER_MS)
#define ASK_AGAIN_NS (100 * NS_PER_MS)

const char *const change_outcome_names[OUTCOMES] = {"pending", "done", "refused", "given up", "unknown"};

const char *change_text(const struct change_condition *wanted, char out[MEMBERS_TEXT_MAX]) {
    static const char *const verbs[] = {"add", "learner", "remove"};
    const uint32_t lists[] = {wanted->add, wanted->learners, wanted->remove};
    *out = 0;
    for (size_t i = 0; i < 3; i++)
        if (lists[i])
            string_append(out, MEMBERS_TEXT_MAX, "%s%s %s", *out ? ", " : "", verbs[i], node_names_of(lists[i]).text);
    return *out ? out : strcpy(out, "nothing");
}

static void record_outcome(const struct membership *m, const struct change *c) {
    const struct world *w = m->world;
    char what[MEMBERS_TEXT_MAX];
    json_t *o =
        json_pack("{s:I, s:s, s:o, s:o, s:o, s:f, s:f, s:s, s:o}", "fault", (json_int_t)c->fault, "what",
                  change_text(&c->wanted, what), "add", places_json(c->wanted.add), "learners",
                  places_json(c->wanted.learners), "remove", places_json(c->wanted.remove), "start",
                  (double)w->caller.history->faults[c->fault].start_ns / 1e9, "time", (double)world_now_ns(w) / 1e9,
                  "outcome", change_outcome_names[c->outcome], "reason", json_text(c->reason));
    char *text = json_dumps(o, JSON_COMPACT | JSON_REAL_PRECISION(15));
    world_sample(w, (struct sample){.kind = SAMPLE_CHANGE, .node = NODE_NONE}, text);
    free(text);
    json_decref(o);
}

static void record_end(const struct membership *m, const struct change *c) {
    const struct world *w = m->world;
    history_fault_end(w->caller.history, c->fault, world_now_ns(w), c->affected, 1);
}

static void wake_in(struct membership *m, uint64_t delay_ns) {
    uint64_t now_ns = world_now_ns(m->world);
    if (m->wake_ns > now_ns && m->wake_ns <= now_ns + delay_ns) return;
    m->wake_ns = now_ns + delay_ns;
    m->world->ops->wake_at(m->world, m->wake_ns, m->wake_tag);
}

struct membership *membership_new(struct world *w, uint32_t places, uint32_t spares, uint64_t wake_tag) {
    assert(w->membership && spares < places && places <= MEMBERS_MAX);
    struct membership *m = xcalloc(1, sizeof *m);
    *m = (struct membership){w, places, wake_tag, .current.voters = mask_of_first(places - spares)};
    history_add_members(w->caller.history, world_now_ns(w), &m->current);
    views_publish(m);
    wake_in(m, IDLE_STEP_NS);
    return m;
}

void membership_free(struct membership *m) {
    if (m) free(m->changes);
    free(m);
}

void membership_set_cuts(struct membership *m, const uint32_t cut[NODES_MAX]) {
    memcpy(m->cut, cut, sizeof m->cut);
}

void membership_set_faulty(struct membership *m, bool faulty) {
    m->faulty = faulty;
}

static void retire(struct membership *m, uint32_t places) {
    struct world *w = m->world;
    EACH_PLACE(place, places & ~w->activity.vacant) w->membership->retire(w, (uint8_t)place);
    w->roster.dead &= ~places;
    m->joining &= ~places;
    views_publish(m);
}

/* Returns the places of the request that are not yet what it asks for. */
static uint32_t places_to_go(const struct membership *m, const struct member_change *r) {
    const struct members *now = &m->current;
    uint32_t present = 0;
    EACH_PLACE(place, r->voters | r->learners | r->remove)
        if (members_include(now, (uint8_t)place, r->id[place].incarnation)) present |= 1u << place;
    return (r->voters & ~(present & now->voters)) | (r->learners & ~(present & now->learners)) | (r->remove & present);
}

static bool is_confirmed(const struct membership *m) {
    return !m->current.outgoing && members_is_quorum(&m->current, m->confirmed);
}

/* Ends a change that can have no further effect. Retires the nodes that it has removed, and the new nodes that no
 * change is going to add. */
static void close_change(struct membership *m, struct change *c) {
    uint32_t left = 0, strays = m->joining;
    c->open = false;
    record_end(m, c);
    EACH_PLACE(place, c->asked && is_confirmed(m) ? c->request.remove & ~(uint32_t)members_all(&m->current) : 0)
        if (c->request.id[place].incarnation == m->id[place].incarnation) left |= 1u << place;
    m->removed |= left;
    EACH_OPEN(other, m) strays &= ~(other->wanted.add | other->wanted.learners);
    retire(m, strays | (c->wanted.keep_running ? left & m->world->roster.dead : left));
}

static void PRINTF_LIKE(2, 3) set_reason(struct change *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(c->reason, sizeof c->reason, format, arguments);
    va_end(arguments);
}

/* `reason` is NULL to keep the change's. */
static void decide(struct membership *m, struct change *c, enum change_outcome outcome, const char *reason) {
    c->outcome = outcome;
    if (reason) set_reason(c, "%s", reason);
    record_outcome(m, c);
    if (outcome == OUTCOME_DONE || !(c->uncertain || c->in_flight)) close_change(m, c);
}

static void refuse(struct membership *m, struct change *c, uint32_t places, const char *what) {
    set_reason(c, "n%d %s", __builtin_ctz(places) + 1, what);
    decide(m, c, OUTCOME_REFUSED, nullptr);
}

static void stop_asking(struct membership *m, struct change *c) {
    bool may_show = c->uncertain || c->in_flight;
    decide(m, c, may_show ? OUTCOME_UNKNOWN : c->blocked && !c->asked ? OUTCOME_REFUSED : OUTCOME_GIVEN_UP, nullptr);
}

/* A place that may still be removed must not be added: the request would name a node that is then wiped. */
static bool waits_for_earlier_change(const struct membership *m, const struct change *c) {
    EACH_OPEN(other, m) {
        uint32_t busy =
            other->outcome == OUTCOME_PENDING ? places_named(other) : other->wanted.remove & ~c->wanted.remove;
        if (other < c && busy & places_named(c)) return true;
    }
    return false;
}

/* Builds the request from the current members, or refuses a change that makes no sense for them. */
static void admit(struct membership *m, struct change *c) {
    const struct change_condition *w = &c->wanted;
    const struct members *now = &m->current;
    uint32_t twice = (w->add & w->learners) | ((w->add | w->learners) & w->remove), all = members_all(now);
    uint32_t already = (w->add & now->voters) | (w->learners & now->learners) | (w->remove & ~all);
    uint32_t kept = w->keep_running || twice ? 0 : w->remove & m->removed & ~m->world->activity.vacant;
    retire(m, kept);
    c->affected = kept != 0;
    c->admitted = true;
    c->request = (struct member_change){(uint16_t)w->add, (uint16_t)w->learners, (uint16_t)(w->remove & all)};
    EACH_PLACE(place, places_named(c) & all) c->request.id[place] = now->id[place];
    if (!places_named(c))
        decide(m, c, OUTCOME_REFUSED, "the change names no node");
    else if (twice)
        refuse(m, c, twice, "is named twice");
    else if (already == places_named(c) && kept)
        decide(m, c, OUTCOME_DONE, "harrow stopped a node that had been removed before");
    else if (already == places_named(c))
        refuse(m, c,
               w->add        ? w->add
               : w->learners ? w->learners
                             : w->remove,
               w->add        ? "is a voter already"
               : w->learners ? "is a learner already"
                             : "is not a member");
    else if (!((now->voters | w->add) & ~(w->learners | w->remove)))
        decide(m, c, OUTCOME_REFUSED, members_refusal_text(CHANGE_REFUSED_NO_VOTER));
}

/* Gives each place that the change adds a new node, unless it has one that is still waiting to join. */
static void enlist_newcomers(struct membership *m, struct change *c) {
    struct world *w = m->world;
    EACH_PLACE(place, (c->wanted.add | c->wanted.learners) & ~(uint32_t)members_all(&m->current)) {
        if (!((m->joining & ~w->roster.dead) >> place & 1)) {
            retire(m, 1u << place);
            m->id[place] = w->membership->enlist(w, (uint8_t)place);
            m->joining |= 1u << place;
            m->removed &= ~(1u << place);
        }
        c->request.id[place] = m->id[place];
    }
}

/* Without a known leader the running voters take turns, since a target need not say who leads. */
static uint8_t node_to_ask(struct membership *m, const struct change *c) {
    uint32_t voters = members_voting(&m->current) & m->up & ~m->world->roster.non_members;
    if (c->wanted.via && !m->healed) return (uint8_t)(c->wanted.via - 1);
    if (m->leader != NODE_NONE || !voters) return m->leader;
    for (uint32_t skip = m->asks % mask_count(voters); skip; skip--) voters &= voters - 1;
    return (uint8_t)__builtin_ctz(voters);
}

static void ask(struct membership *m, struct change *c) {
    uint32_t all = members_all(&m->current), wanted = c->wanted.add | c->wanted.learners;
    uint32_t needed = (c->wanted.add & ~(uint32_t)m->current.voters & all) | (c->asked ? wanted & ~all : 0);
    enum safety safety = c->wanted.force ? SAFE : guard_change(m, c);
    uint8_t via = node_to_ask(m, c);
    c->blocked = safety != SAFE;
    if (needed & views_dead(m)) {
        refuse(m, c, needed & views_dead(m), "is dead, so it cannot join");
    } else if (m->is_forming) {
        set_reason(c, "the first nodes have not all joined yet");
    } else if (safety == UNSAFE_FOREVER) {
        decide(m, c, OUTCOME_REFUSED, "the dead nodes would not be a minority of the voters");
    } else if (safety == UNSAFE_NOW) {
        set_reason(c, "it might lose the quorum, given the open changes and the nodes that are down or cut off");
    } else if (!c->asked && wanted & ~(all | m->joining | m->removed | m->world->activity.vacant) && !is_confirmed(m)) {
        set_reason(c, "the slot has a node whose removal is not proven yet");
    } else if (via == NODE_NONE) {
        set_reason(c, "no voter is running");
    } else if (m->world->activity.vacant >> via & 1) {
        refuse(m, c, 1u << via, "cannot be asked: its slot is vacant");
    } else {
        if (!c->asked) enlist_newcomers(m, c);
        if (!c->asked) set_reason(c, "n%u has not answered", via + 1u);
        c->asked = c->in_flight = true;
        m->asks++;
        m->world->membership->ask(m->world, via, &c->request, (uint64_t)(c - m->changes));
    }
}

static void advance_pending(struct membership *m, struct change *c, bool shown) {
    uint64_t now_ns = world_now_ns(m->world);
    bool waits_for_dead_member = c->put_off && views_dead(m); /* some systems add a node only if all are up */
    if (!c->admitted && !waits_for_earlier_change(m, c)) admit(m, c);
    if (c->outcome != OUTCOME_PENDING) return;
    if (shown) set_reason(c, "no quorum of the members shows it yet");
    /* After the faults, a change has no deadline if the delay is the cluster's. Open changes can block each other. */
    bool may_expire = !m->healed || waits_for_dead_member || c->blocked;
    if (!c->asked || c->blocked || shown || m->faulty || m->unsteady_ns == now_ns) c->waiting_ns = now_ns;
    if (c->verdict != OUTCOME_PENDING && !shown) {
        decide(m, c, c->verdict, nullptr);
    } else if (now_ns >= c->deadline_ns && may_expire) {
        /* The scenario may have named a node that cannot help. Otherwise a healthy cluster owes a decision. */
        bool hangs = !c->wanted.via && !waits_for_dead_member && now_ns - c->waiting_ns >= CHANGE_TIMEOUT_NS - NS_PER_S;
        if ((c->accepted || hangs) && !shown) c->ignored_ns = now_ns;
        stop_asking(m, c);
    } else if (c->admitted && !shown && !c->in_flight && now_ns >= c->ask_ns) {
        ask(m, c);
    }
}

static void set_deadline(const struct membership *m, struct change *c) {
    c->deadline_ns = world_now_ns(m->world) + (c->wanted.timeout_ns ? c->wanted.timeout_ns : CHANGE_TIMEOUT_NS);
}

static void advance(struct membership *m, struct change *c, uint32_t changed) {
    bool shown = c->asked && !m->current.outgoing && !places_to_go(m, &c->request);
    if (c->asked && changed & places_named(c)) {
        c->affected = c->uncertain = true;
        if (c->outcome == OUTCOME_PENDING) c->waiting_ns = world_now_ns(m->world);
        set_deadline(m, c);
    }
    if (shown && is_confirmed(m))
        decide(m, c, OUTCOME_DONE, c->outcome == OUTCOME_PENDING ? "" : "it showed after harrow had stopped asking");
    else if (c->outcome == OUTCOME_PENDING)
        advance_pending(m, c, shown);
    else if (!c->in_flight && views_are_calm(m, c->answered_ns)) {
        c->uncertain = false;
        decide(m, c, c->outcome == OUTCOME_UNKNOWN ? OUTCOME_GIVEN_UP : c->outcome, nullptr);
    }
}

void membership_await_founders(struct membership *m) {
    m->is_forming = true;
}

void membership_step(struct membership *m) {
    if (m->stopped) return;
    uint32_t changed = views_merge(m);
    EACH_OPEN(c, m) advance(m, c, changed);
    while (m->first_open < m->count && !m->changes[m->first_open].open) m->first_open++;
    wake_in(m, m->first_open < m->count ? BUSY_STEP_NS : IDLE_STEP_NS);
}

void membership_begin(struct membership *m, const struct change_condition *wanted, uint32_t fault) {
    ARRAY_ROOM(m->changes, m->count, m->capacity);
    struct change *c = &m->changes[m->count++];
    *c = (struct change){*wanted, .fault = fault, .open = true};
    assert(!(places_named(c) >> m->places) && wanted->via <= m->places);
    set_reason(c, "an earlier change of the same node is still open");
    set_deadline(m, c);
    membership_step(m);
}

void membership_answered(struct membership *m, uint64_t tag, enum change_answer answer, const char *text) {
    static const char *const defaults[] = {[ANSWER_ACCEPTED] = "it was accepted, but the members do not show it",
                                           [ANSWER_TRY_AGAIN] = "the node is down or busy, or does not lead",
                                           [ANSWER_UNKNOWN] = "the node did not answer",
                                           [ANSWER_REFUSED] = "the cluster refused it",
                                           [ANSWER_GIVEN_UP] = "the cluster gave it up"};
    assert(tag < m->count);
    struct change *c = &m->changes[tag];
    c->in_flight = false;
    c->accepted = answer == ANSWER_ACCEPTED;
    c->put_off = answer == ANSWER_TRY_AGAIN;
    c->answered_ns = world_now_ns(m->world);
    c->ask_ns = c->answered_ns + ASK_AGAIN_NS;
    c->uncertain |= answer != ANSWER_TRY_AGAIN && answer != ANSWER_REFUSED;
    if (c->outcome != OUTCOME_PENDING) return;
    set_reason(c, "%s", answer != ANSWER_ACCEPTED && text && *text ? text : defaults[answer]);
    if (c->accepted && text && *text) string_append(c->reason, sizeof c->reason, "; %s", text);
    /* The next step acts on it: a world may answer in the middle of a node's work, when no node can be retired. */
    if (answer == ANSWER_REFUSED || answer == ANSWER_GIVEN_UP)
        c->verdict = answer == ANSWER_REFUSED ? OUTCOME_REFUSED : OUTCOME_GIVEN_UP;
}

bool membership_outcome(const struct membership *m, uint32_t fault, enum change_outcome *outcome, const char **reason) {
    for (size_t i = m->count; i-- > 0;) {
        if (m->changes[i].fault != fault) continue;
        *outcome = m->changes[i].outcome;
        *reason = m->changes[i].reason;
        return true;
    }
    return false;
}

void membership_heal(struct membership *m) {
    uint64_t latest_ns = world_now_ns(m->world) + CHANGE_TIMEOUT_NS / 2;
    m->healed = true;
    EACH_OPEN(c, m) {
        if (c->deadline_ns > latest_ns) c->deadline_ns = latest_ns;
        if (c->asked) continue;
        if (!c->blocked) set_reason(c, "the faults ended before harrow could ask");
        stop_asking(m, c);
    }
}

void membership_stop(struct membership *m) {
    m->stopped = true;
    EACH_OPEN(c, m) {
        if (c->outcome == OUTCOME_PENDING) {
            c->outcome = c->uncertain || c->in_flight ? OUTCOME_UNKNOWN : OUTCOME_GIVEN_UP;
            record_outcome(m, c);
        }
        c->open = false;
        record_end(m, c);
    }
}
