/* Checks locks that only their holder can release: mutexes, reentrant mutexes and semaphores, some with fencing tokens.
 *
 * A process runs one operation at a time. So a valid history remains valid if each acquire takes effect as late as
 * possible, at its end, and each release as early as possible, at its beginning. The check then only counts holders.
 *
 * If the results name clients, as Hazelcast's do, a client can act through several processes. An operation of unknown
 * outcome may then take effect while the client continues in another process. The count is still a lower bound: a
 * release counts as soon as it begins, whatever its outcome, and an acquire only once it has succeeded. If the
 * count finds no violation, but its order is not a valid one either, owners_search.c decides. */
#include <inttypes.h>
#include <stdlib.h>

#include "checkers/coordination/lock_internal.h"

/* Returns the operation's process. If `named` is set, returns the client that its result names instead, or nil. */
static struct value owner_of(const struct history *h, uint32_t op, bool named) {
    struct value client;
    int64_t token;
    if (!named) return VALUE_OF_INT(h->process[op]);
    bool answered = h->status[op] == OP_OK && lock_parse_result(h, h->result[op], &client, &token);
    return answered ? client : VALUE_OF_NIL;
}

static bool results_name_clients(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (owner_of(h, op, true).kind != VALUE_NIL) return true;
    return false;
}

/* Assigns each operation without a result to the client that the other results of its process name. */
static bool infer_missing_owners(struct owners *o, const struct history *h, struct budget *b) {
    struct map64 client_of = {0};
    bool fresh, fits = budget_claim(b, map64_bytes(&client_of, h->count));
    for (uint32_t op = 0; fits && op < h->count; op++)
        if (o->of[op] != NONE) *map64_put(&client_of, h->process[op], &fresh) = o->of[op];
    for (uint32_t op = 0; fits && op < h->count; op++) {
        const uint64_t *client = o->of[op] == NONE ? map64_get(&client_of, h->process[op]) : NULL;
        if (client) o->of[op] = (uint32_t)*client;
    }
    map64_free(&client_of);
    return fits;
}

bool owners_find(struct lock_check *c, struct check_result *out) {
    const struct history *h = c->k.h;
    struct owners *o = &c->owners;
    struct element_range range = {0};
    bool named = o->named = results_name_clients(h);
    o->memory.budget = &c->k.budget;
    o->of = memory_take(&o->memory, h->count, sizeof *o->of);
    for (uint32_t op = 0; op < h->count; op++) element_range_add(&range, owner_of(h, op, named));
    bool fits = o->of && element_table_make(&o->names, h, &range, &c->k.budget);
    for (uint32_t op = 0; fits && op < h->count; op++) o->of[op] = element_intern(&o->names, owner_of(h, op, named));
    fits = fits && (!named || infer_missing_owners(o, h, &c->k.budget));
    for (uint32_t op = 0; fits && op < h->count; op++) {
        if (o->of[op] != NONE || h->status[op] != OP_OK) continue;
        result_blame(out, op, "operation %u does not name its client, but others do", op);
        return false;
    }
    o->undecided = memory_zeros(&o->memory, h->count, sizeof *o->undecided);
    o->all = fits && o->undecided ? memory_zeros(&o->memory, o->names.count, sizeof *o->all) : NULL;
    if (!o->all) result_set_budget_spent(&c->k.budget, out);
    return o->all;
}

void owners_free(struct owners *o) {
    element_table_free(&o->names);
    memory_free(&o->memory);
}

struct lock_state {
    const struct lock *l;
    struct lock_check *c;
    struct finding *f;
    int64_t holders, taken; /* the owners that certainly hold the lock, and their unreleased acquires */
    bool needs_search;      /* the order that the count assumes is not valid, but another one may be */
    uint32_t anonymous_acquires, anonymous_releases; /* operations whose outcome and owner are unknown */
    uint32_t *before;                                /* for each acquire: the previous completed acquire of its owner */
    /* The acquire with the greatest token so far, and for each acquire the value of `greatest` when it began. */
    uint32_t greatest, *greatest_at_invocation;
};

static struct owner *owner_at(const struct lock_state *s, uint32_t i) {
    struct owners *o = &s->c->owners;
    uint32_t number = o->of[s->l->ops[i]];
    if (number == NONE) return NULL;
    struct owner *owner = &o->all[number];
    if (owner->lock != o->locks) *owner = (struct owner){.lock = o->locks, .last = NONE};
    return owner;
}

static struct phrase show_owner(const struct lock_state *s, const struct owner *owner) {
    const struct owners *o = &s->c->owners;
    return show("%s %s", o->named ? "client" : "process", show_value(s->l->h, o->names.values[owner - o->all]).text);
}

/* Adds the acquires of all current holders to the finding. Returns a holder other than `acquirer`, or NULL. */
static const struct owner *add_holders_to_finding(const struct lock_state *s, const struct owner *acquirer) {
    const struct owners *o = &s->c->owners;
    const struct owner *other = NULL;
    for (const struct owner *owner = o->all; owner < o->all + o->names.count; owner++) {
        if (owner->lock != o->locks || owner->held <= 0) continue;
        if (owner != acquirer) other = owner;
        uint32_t i = owner->last;
        for (uint32_t left = owner->acquires_while_held; left; left--, i = s->before[i]) finding_op(s->f, s->l->ops[i]);
    }
    return other;
}

static void report_acquire_while_held(const struct lock_state *s, uint32_t i, const struct owner *owner) {
    const struct lock_kind *kind = s->c->kind;
    const struct owner *other = add_holders_to_finding(s, owner);
    struct buffer *line = &s->f->line;
    buffer_printf(line, "%s: %s", show_key(s->l->h, s->l->h->key[s->l->ops[i]]).text, show_owner(s, owner).text);
    int64_t amount = lock_amount(s->c, s->l->ops[i]);
    if (amount != 1) {
        buffer_printf(line, " acquired %" PRId64 " permits, but %" PRId64 " of %u were held", amount, s->taken - amount,
                      kind->permits);
    } else if (kind->shared) {
        buffer_printf(line, " acquired a permit, but all %u were held", kind->permits);
    } else if (other) {
        buffer_printf(line, " acquired the lock while %s held it", show_owner(s, other).text);
    } else if (kind->permits > 1) {
        buffer_printf(line, " acquired the lock, but already held it %u times (%s:depth=N sets the limit)",
                      kind->permits, kind->name);
    } else {
        buffer_printf(line, " acquired the lock, but already held it");
    }
}

static void report_release_without_hold(const struct lock_state *s, uint32_t i, const struct owner *owner) {
    buffer_printf(&s->f->line, "%s: %s%s", show_key(s->l->h, s->l->h->key[s->l->ops[i]]).text,
                  show_owner(s, owner).text,
                  s->c->kind->shared ? " released more permits than it can have held"
                                     : " released the lock, but cannot have held it");
    finding_op(s->f, s->l->ops[i]);
}

static void change_held(struct lock_state *s, struct owner *owner, int64_t change) {
    int64_t before = owner->held > 0 ? owner->held : 0;
    owner->held += change;
    int64_t after = owner->held > 0 ? owner->held : 0;
    s->taken += after - before;
    s->holders += (after > 0) - (before > 0);
    if (after > s->c->owners.held_max) s->c->owners.held_max = after;
}

static void begin_operation(struct lock_state *s, uint32_t i) {
    const struct lock *l = s->l;
    bool acquires = lock_acquires(l, i), known = l->returned[i] != NONE;
    struct owner *owner = owner_at(s, i);
    if (s->greatest_at_invocation) s->greatest_at_invocation[i] = s->greatest;
    if (!owner) {
        *(acquires ? &s->anonymous_acquires : &s->anonymous_releases) += 1;
        return;
    }
    owner->overlapped |= owner->open > 0;
    owner->open += known;
    int64_t amount = lock_amount(s->c, l->ops[i]);
    if (acquires) {
        owner->acquires_begun += amount;
        return;
    }
    owner->unknown_releases += !known;
    s->needs_search |= owner->held < amount && (known || owner->held > 0);
    change_held(s, owner, -amount);
}

/* Returns whether an unfinished or anonymous release may have taken the lock from the owner. */
static bool may_have_released(const struct lock_state *s, const struct owner *owner) {
    return owner->unknown_releases || owner->open || s->anonymous_releases;
}

/* Each holder must get a greater token than all earlier holders, but a reentrant acquire may repeat its token. If the
 * order of holders is uncertain, only acquires that completed before this one began are compared. */
static void compare_tokens(struct lock_state *s, uint32_t i, const struct owner *owner) {
    const int64_t *tokens = s->l->tokens;
    bool uncertain = may_have_released(s, owner) || owner->overlapped;
    uint32_t other = uncertain ? s->greatest_at_invocation[i] : s->greatest;
    int64_t own = owner->held > 1 ? tokens[s->before[i]] : NO_TOKEN;
    bool may_repeat =
        s->c->kind->permits > 1 && (uncertain || (owner->held > 1 && (own == NO_TOKEN || own == tokens[i])));
    if (tokens[i] == NO_TOKEN) return;
    if (other != NONE && (tokens[other] > tokens[i] || (tokens[other] == tokens[i] && !may_repeat)))
        lock_report_tokens(s->l, other, i, s->f);
    if (s->greatest == NONE || tokens[i] > tokens[s->greatest])
        s->greatest = i;
    else
        s->needs_search |= tokens[i] < tokens[s->greatest] || own != tokens[i];
}

static void end_acquire(struct lock_state *s, uint32_t i, struct owner *owner) {
    const struct lock_kind *kind = s->c->kind;
    s->before[i] = owner->last;
    owner->last = i;
    owner->acquires_while_held = owner->held > 0 ? owner->acquires_while_held + 1 : 1;
    s->needs_search |= owner->held < 0;
    change_held(s, owner, lock_amount(s->c, s->l->ops[i]));
    int64_t excess = s->taken - kind->permits;
    if (!kind->shared && s->holders - 1 > excess) excess = s->holders - 1;
    s->needs_search |= excess > 0;
    if (excess > s->anonymous_releases)
        report_acquire_while_held(s, i, owner);
    else if (s->greatest_at_invocation)
        compare_tokens(s, i, owner);
}

static void end_release(struct lock_state *s, uint32_t i, struct owner *owner) {
    owner->releases_ended += lock_amount(s->c, s->l->ops[i]);
    if (owner->releases_ended > owner->acquires_begun + s->anonymous_acquires)
        report_release_without_hold(s, i, owner);
    else if (owner->held < 0 && !may_have_released(s, owner))
        owner->held = 0; /* an acquire of unknown outcome had taken effect */
}

static void check_ownership(const struct lock *l, struct lock_check *c) {
    struct lock_state s = {.l = l, .c = c, .f = &c->k.finding, .greatest = NONE};
    s.before = memory_take(&c->k.memory, l->count, sizeof *s.before);
    s.greatest_at_invocation =
        c->kind->tokens ? memory_take(&c->k.memory, l->count, sizeof *s.greatest_at_invocation) : NULL;
    if (c->k.budget.state != BUDGET_LEFT) return;
    c->owners.locks++;
    for (uint32_t at = 0; at < l->positions && !s.f->line.size && !budget_spent(&c->k.budget); at++) {
        uint32_t i = l->event[at];
        if (i < l->count) {
            begin_operation(&s, i);
            continue;
        }
        i -= l->count;
        struct owner *owner = owner_at(&s, i);
        owner->open--;
        if (lock_acquires(l, i))
            end_acquire(&s, i, owner);
        else
            end_release(&s, i, owner);
    }
    c->owners.any_undecided |= s.needs_search;
    for (uint32_t i = 0; i < l->count && s.needs_search; i++) c->owners.undecided[l->ops[i]] = true;
}

const struct model_option permits_option = {
    .name = "permits", .doc = "the number of permits", .min = 1, .max = 1000000, .fallback = "2", .always_named = true};
const struct model_option amounts_option = {
    .name = "amounts",
    .doc = "whether a number as the value of an acquire or release says how many permits it takes or returns",
    .words = YES_OR_NO,
    .fallback = "yes"};
const struct model_option depth_option = {
    .name = "depth",
    .doc = "how many times the owner may hold the lock; no limit, or 2 if results name clients as in Hazelcast's test",
    .min = 1,
    .max = 1000000000};

static uint32_t depth_of(const struct history *h, const struct check_options *o) {
    if (option_given(o, &depth_option)) return (uint32_t)option_value(o, &depth_option);
    return results_name_clients(h) ? 2 : DEPTH_UNLIMITED;
}

#define BY_OWNER .decide = check_ownership, .by_owner = true

void check_owned_mutex(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_lock(h, &(struct lock_kind){"owned-mutex", BY_OWNER, .permits = 1}, o, out);
}

void check_reentrant_mutex(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_lock(h, &(struct lock_kind){"reentrant-mutex", BY_OWNER, .permits = depth_of(h, o)}, o, out);
}

void check_owned_semaphore(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct lock_kind kind = {"semaphore", BY_OWNER, .shared = true};
    int64_t amount;
    kind.permits = (uint32_t)option_value(o, &permits_option);
    for (uint32_t op = 0; op < h->count && !kind.amounts; op++)
        kind.amounts = history_integer(h, h->argument[op], &amount) && amount != 1;
    /* In Hazelcast's test, the value identifies the operation. */
    if (kind.amounts)
        kind.amounts = option_given(o, &amounts_option) ? option_value(o, &amounts_option) : !results_name_clients(h);
    check_lock(h, &kind, o, out);
    if (kind.amounts && !option_given(o, &amounts_option))
        result_caveat(out, "values are taken as numbers of permits, unless amounts=no is set");
}

void check_fenced_mutex(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_lock(h, &(struct lock_kind){"fenced-mutex", BY_OWNER, .permits = 1, .tokens = true}, o, out);
}

void check_reentrant_fenced_mutex(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct lock_kind kind = {"reentrant-fenced-mutex", BY_OWNER, .permits = depth_of(h, o), .tokens = true};
    check_lock(h, &kind, o, out);
}
