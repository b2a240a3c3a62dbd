/* Checks locks that only their holder can release: mutexes, reentrant mutexes and semaphores, some with fencing tokens.
 *
 * A process runs one operation at a time. So a valid history remains valid if each acquire takes effect as late as
 * possible, at its end, and each release as early as possible, at its beginning. The check then only counts holders.
 *
 * If the results name clients, as Hazelcast's do, a client can act through several processes. An operation of unknown
 * outcome may then take effect while the client continues in another process. The count is still a lower bound: a
 * release counts as soon as it begins, whatever its outcome, and an acquire only once it has succeeded. If the
 * count finds no violation, but its order is not a valid one either, owners_search decides. */
#include "checkers/coordination/lock_internal.h"

/* Returns the operation's process. If `named` is set, returns the client that its result names instead, or nil. */
static struct value owner_of(const struct history *h, uint32_t op, bool named) {
    struct value client;
    int64_t token;
    if (!named) return VALUE_OF_INT(h->process[op]);
    bool answered = h->status[op] == OP_OK && lock_parse_result(h, h->result[op], &client, &token);
    return answered ? client : VALUE_OF_NIL;
}

bool results_name_clients(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (owner_of(h, op, true).kind != VALUE_NIL) return true;
    return false;
}

/* Assigns each operation without a result to the client that the other results of its process name. */
static bool infer_missing_owners(struct owners *o, const struct history *h, struct budget *b) {
    struct map64 client_of = {};
    bool fresh, fits = budget_claim(b, map64_bytes(&client_of, h->count));
    for (uint32_t op = 0; fits && op < h->count; op++)
        if (o->of[op] != NONE) *map64_put(&client_of, h->process[op], &fresh) = o->of[op];
    for (uint32_t op = 0; fits && op < h->count; op++) {
        const uint64_t *client = o->of[op] == NONE ? map64_get(&client_of, h->process[op]) : nullptr;
        if (client) o->of[op] = (uint32_t)*client;
    }
    map64_free(&client_of);
    return fits;
}

bool owners_find(struct lock_check *c, struct check_result *out) {
    const struct history *h = c->k.h;
    struct owners *o = &c->owners;
    bool named = o->named = results_name_clients(h);
    o->memory.budget = &c->k.budget;
    o->of = memory_take(&o->memory, h->count, sizeof *o->of);
    element_table_start(&o->names, h, &c->k.budget);
    for (uint32_t op = 0; op < h->count && !budget_spent(&c->k.budget); op++)
        o->of[op] = element_number(&o->names, owner_of(h, op, named));
    bool fits = c->k.budget.state == BUDGET_LEFT && (!named || infer_missing_owners(o, h, &c->k.budget));
    for (uint32_t op = 0; fits && op < h->count; op++) {
        if (o->of[op] != NONE || h->status[op] != OP_OK) continue;
        result_blame(out, op, "operation %u does not name its client, but others do", op);
        return false;
    }
    o->undecided = memory_zeros(&o->memory, h->count, sizeof *o->undecided);
    o->all = fits && o->undecided ? memory_zeros(&o->memory, o->names.count, sizeof *o->all) : nullptr;
    if (!o->all) result_set_budget_spent(&c->k.budget, out);
    return o->all;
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
    uint32_t number = o->of[s->l->t.ops[i]];
    if (number == NONE) return nullptr;
    struct owner *owner = &o->all[number];
    if (owner->lock != o->locks) *owner = (struct owner){.lock = o->locks, .last = NONE};
    return owner;
}

static struct phrase show_owner_number(const struct lock_check *c, uint32_t number) {
    struct value name = c->owners.names.values[number];
    if (c->owners.named) return show("client %s", show_value(c->k.h, name).text);
    return show("client %s", client_name(c->k.h, (uint32_t)name.integer).text);
}

static struct phrase show_owner(const struct lock_state *s, const struct owner *owner) {
    return show_owner_number(s->c, (uint32_t)(owner - s->c->owners.all));
}

/* Adds the acquires of all current holders to the finding. Returns a holder other than `acquirer`, or NULL. */
static const struct owner *add_holders_to_finding(const struct lock_state *s, const struct owner *acquirer) {
    const struct owners *o = &s->c->owners;
    const struct owner *other = nullptr;
    for (const struct owner *owner = o->all; owner < o->all + o->names.count; owner++) {
        if (owner->lock != o->locks || owner->held <= 0) continue;
        if (owner != acquirer) other = owner;
        uint32_t i = owner->last;
        for (uint32_t left = owner->acquires_while_held; left; left--, i = s->before[i])
            finding_op(s->f, s->l->t.ops[i]);
    }
    return other;
}

static void report_acquire_while_held(const struct lock_state *s, uint32_t i, const struct owner *owner) {
    const struct lock_kind *kind = s->c->kind;
    const struct owner *other = add_holders_to_finding(s, owner);
    struct buffer *line = &s->f->line;
    s->f->cause = CAUSE_MUTUAL_EXCLUSION;
    buffer_printf(line, "%s", show_owner(s, owner).text);
    int64_t amount = lock_amount(s->c, s->l->t.ops[i]);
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
    buffer_printf(finding_start(s->f, 0, CAUSE_UNHELD_RELEASE, OPS(s->l->t.ops[i])), "%s released %s",
                  show_owner(s, owner).text,
                  s->c->kind->shared ? "more permits than it can have held" : "the lock, but cannot have held it");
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
    bool acquires = lock_acquires(l, i), known = l->t.returned[i] != NONE;
    struct owner *owner = owner_at(s, i);
    if (s->greatest_at_invocation) s->greatest_at_invocation[i] = s->greatest;
    if (!owner) {
        *(acquires ? &s->anonymous_acquires : &s->anonymous_releases) += 1;
        return;
    }
    owner->overlapped |= owner->open > 0;
    owner->open += known;
    int64_t amount = lock_amount(s->c, l->t.ops[i]);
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
    change_held(s, owner, lock_amount(s->c, s->l->t.ops[i]));
    int64_t excess = s->taken - kind->permits;
    if (!kind->shared && s->holders - 1 > excess) excess = s->holders - 1;
    s->needs_search |= excess > 0;
    if (excess > s->anonymous_releases)
        report_acquire_while_held(s, i, owner);
    else if (s->greatest_at_invocation)
        compare_tokens(s, i, owner);
}

static void end_release(struct lock_state *s, uint32_t i, struct owner *owner) {
    owner->releases_ended += lock_amount(s->c, s->l->t.ops[i]);
    if (owner->releases_ended > owner->acquires_begun + s->anonymous_acquires)
        report_release_without_hold(s, i, owner);
    else if (owner->held < 0 && !may_have_released(s, owner))
        owner->held = 0; /* an acquire of unknown outcome had taken effect */
}

/*| @term owned-mutex [checks/lock-models]
 *| The lock has one holder at a time, and a `release` by anyone else must not succeed.
 *|
 *| In all models with owners, harrow counts who certainly holds the lock: from the end of an acquire to the start of
 *| its release. That is exact unless an owner continues after an unknown outcome, or acts through two processes. Then
 *| harrow searches, which can take longer.
 *|
 *| harrow also reads the histories of Jepsen's Hazelcast tests, in which an operation's result names the holder:
 *| `{:client "c1", :fence 5, :uid 17}` or `["c1", 5, 17]`. Here, `c1` holds the lock with the token 5; a fence of 0
 *| means no token. For these histories, the models' options default to `depth=2` and `amounts=no`. A process whose
 *| results never name a holder may act for any holder. */

/*| @term reentrant-mutex [checks/lock-models]
 *| Like `owned-mutex`, but the holder can acquire again, up to `depth` times, and must release as often. */

/*| @term semaphore [checks/lock-models]
 *| At most `permits` permits are held, by default 2. A numeric value says how many permits an operation takes or
 *| returns, unless you set `amounts=no`. */

/*| @term fenced-mutex [checks/lock-models]
 *| Like `owned-mutex`, and each holder gets a greater token than all earlier holders. */

/*| @term reentrant-fenced-mutex [checks/lock-models]
 *| Like `reentrant-mutex`, with the tokens of `fenced-mutex`. */

void check_ownership(const struct lock *l, struct lock_check *c) {
    struct lock_state s = {.l = l, .c = c, .f = &c->k.finding, .greatest = NONE};
    s.before = memory_take(&c->k.memory, l->t.count, sizeof *s.before);
    s.greatest_at_invocation =
        c->kind->tokens ? memory_take(&c->k.memory, l->t.count, sizeof *s.greatest_at_invocation) : nullptr;
    if (c->k.budget.state != BUDGET_LEFT) return;
    c->owners.locks++;
    for (uint32_t at = 0; at < l->t.positions && key_continues(&c->k); at++) {
        uint32_t i = l->t.events[at] & ~EVENT_RETURN;
        if (!(l->t.events[at] & EVENT_RETURN)) {
            begin_operation(&s, i);
            continue;
        }
        struct owner *owner = owner_at(&s, i);
        owner->open--;
        if (lock_acquires(l, i))
            end_acquire(&s, i, owner);
        else
            end_release(&s, i, owner);
    }
    c->owners.any_undecided |= s.needs_search;
    for (uint32_t i = 0; i < l->t.count && s.needs_search; i++) c->owners.undecided[l->t.ops[i]] = true;
}

/* The search's states list the owner of each permit. An operation of unknown outcome may have an unknown owner, too.
 * Such an acquire adds a permit that anybody may claim. Such a release of a semaphore appends the mark ONE_GONE,
 * which says that one of the permits before the mark is gone. Later releases show which one it was. */
#define ANYBODY NONE
#define ONE_GONE (NONE - 1)

struct holding {
    int64_t token;        /* the greatest so far */
    uint32_t count, live; /* the entries of `owners`, and the permits that are not gone */
    uint32_t has_token;   /* the holder got `token` */
    uint32_t owners[];
};

struct owner_search {
    const struct lock_check *c;
    struct history *states; /* interns the states as strings */
    uint32_t stuck;         /* the operation that no order includes */
};

static uint32_t intern_holding(struct owner_search *s, const struct holding *x) {
    return history_intern_bytes(
        s->states, (struct bytes){(const uint8_t *)x, offsetof(struct holding, owners) + x->count * sizeof *x->owners});
}

/* Removes the owner's newest permit, because the marks have fewer claims on it than on older ones. */
static bool remove_permit(struct holding *x, uint32_t owner) {
    for (uint32_t i = x->count; i-- > 0;) {
        if (x->owners[i] != owner && x->owners[i] != ANYBODY) continue;
        memmove(x->owners + i, x->owners + i + 1, (--x->count - i) * sizeof *x->owners);
        return true;
    }
    return false;
}

/* Drops the permits that are certainly gone, and sorts the newest. Returns false if a mark has no permit left. */
static bool normalize(struct holding *x) {
    uint32_t gone = 0, marked = 0;
    x->live = 0;
    for (uint32_t i = 0; i < x->count; i++) {
        if (x->owners[i] != ONE_GONE) {
            x->live++;
            continue;
        }
        if (x->live-- == 0) return false;
        marked = i + 1;
        if (x->live == 0) gone = marked;
    }
    qsort(x->owners + marked, x->count - marked, sizeof *x->owners, order_u32);
    x->count -= gone;
    memmove(x->owners, x->owners + gone, x->count * sizeof *x->owners);
    return true;
}

static bool apply(const struct lock_kind *kind, struct holding *x, bool acquires, uint32_t owner, uint32_t amount,
                  int64_t token) {
    if (!kind->shared && x->count) {
        if (owner == ANYBODY) owner = x->owners[0];
        if (x->owners[0] != owner && x->owners[0] != ANYBODY) return false;
        for (uint32_t i = 0; i < x->count; i++) x->owners[i] = owner;
    }
    if (acquires && token != NO_TOKEN) {
        if (token < x->token || (token == x->token && !x->has_token)) return false;
        x->has_token = true;
        x->token = token;
    }
    for (uint32_t i = 0; i < amount; i++) {
        if (acquires || (kind->shared && owner == ANYBODY))
            x->owners[x->count++] = acquires ? owner : ONE_GONE;
        else if (!remove_permit(x, owner))
            return false;
    }
    if (!x->count) x->has_token = false;
    return normalize(x) && x->live <= kind->permits;
}

static enum step_answer step_holding(void *context, uint32_t state, const struct history *h, uint32_t op,
                                     uint32_t *next, struct error *e) {
    struct owner_search *s = context;
    uint32_t owner = (uint32_t)h->argument[op].integer, amount = (uint32_t)(h->argument[op].integer >> 32);
    int64_t token = h->result[op].kind == VALUE_INT ? h->result[op].integer : NO_TOKEN;
    if (amount > s->c->kind->permits) return STEP_REFUSED;
    struct bytes before = history_text_bytes(s->states, state);
    struct holding *x = xmalloc(sizeof *x + before.size + amount * sizeof *x->owners);
    memcpy(x, before.data, before.size);
    bool taken = apply(s->c->kind, x, s->c->k.roles[h->f[op]] == LOCK_ACQUIRE, owner, amount, token);
    if (taken) *next = intern_holding(s, x);
    free(x);
    return taken ? STEP_TAKEN : STEP_REFUSED;
}

/* With verdict_only, the search describes only the operation that no order includes. */
static void note_stuck(void *context, const struct history *h, uint32_t op, struct buffer *out) {
    ((struct owner_search *)context)->stuck = op;
}

static uint64_t holdings_bytes(void *context) {
    return strings_bytes(((const struct owner_search *)context)->states);
}

/* The search treats equal operations as interchangeable, so each gets only its amount, owner and token as values. */
static bool make_undecided_history(struct lock_check *c, struct history *h) {
    struct owners *o = &c->owners;
    *h = *c->k.h;
    h->status = memory_take(&o->memory, h->count, sizeof *h->status);
    h->argument = memory_take(&o->memory, h->count, sizeof *h->argument);
    h->result = memory_take(&o->memory, h->count, sizeof *h->result);
    if (c->k.budget.state != BUDGET_LEFT) return false;
    for (uint32_t op = 0; op < h->count; op++) {
        int64_t token = NO_TOKEN;
        h->status[op] = o->undecided[op] ? c->k.h->status[op] : OP_FAIL;
        if (c->kind->tokens && h->status[op] == OP_OK) lock_parse_token(c->k.h, op, true, &token);
        h->argument[op] = VALUE_OF_INT(lock_amount(c, op) << 32 | o->of[op]);
        h->result[op] = token == NO_TOKEN ? VALUE_OF_NIL : VALUE_OF_INT(token);
    }
    return true;
}

#define EVIDENCE_OPS_MAX 24u

static void report_stuck(const struct lock_check *c, uint32_t stuck, struct check_result *out) {
    const struct history *h = c->k.h;
    struct finding f = {.violations = 1}; /* the count reports 0, so a counterexample keeps the unknown outcomes */
    f.cause = c->k.roles[h->f[stuck]] == LOCK_ACQUIRE ? CAUSE_MUTUAL_EXCLUSION : CAUSE_UNHELD_RELEASE;
    buffer_printf(&f.line, "%s %s, but no order allows that, whatever the operations with an unknown outcome did",
                  show_owner_number(c, c->owners.of[stuck]).text,
                  c->k.roles[h->f[stuck]] == LOCK_ACQUIRE ? "acquired" : "released");
    for (uint32_t op = h->count; op-- > 0 && f.ops_count < EVIDENCE_OPS_MAX;)
        if (c->owners.undecided[op] && h->key[op] == h->key[stuck] && h->invoke_ns[op] <= h->complete_ns[stuck])
            finding_op(&f, op);
    finding_op(&f, stuck);
    finding_name_key(&f, h, h->key[stuck], nullptr);
    finding_report(&f, h, out);
    finding_free(&f);
}

bool owners_search(struct lock_check *c, const struct check_options *o, struct check_result *out) {
    struct history undecided;
    if (!c->owners.any_undecided) return true;
    if (!make_undecided_history(c, &undecided)) {
        result_set_budget_spent(&c->k.budget, out);
        return false;
    }
    struct owner_search s = {c, history_new(), NONE};
    const struct step_model model = {.name = c->kind->name,
                                     .context = &s,
                                     .initial_state = intern_holding(&s, &(struct holding){.token = NO_TOKEN}),
                                     .step = step_holding,
                                     .describe = note_stuck,
                                     .memory_bytes = holdings_bytes};
    struct check_options left = budget_left_as_options(&c->k.budget, o);
    struct check_result r;
    left.order = nullptr;
    left.verdict_only = true;
    check_steps(&undecided, &model, &left, &r);
    enum verdict verdict = r.verdict;
    if (verdict == VERDICT_UNKNOWN)
        result_set(out, verdict, "operations with an unknown outcome need a search: %s", r.detail);
    if (verdict == VERDICT_INVALID) report_stuck(c, s.stuck, out);
    check_result_free(&r);
    history_free(s.states);
    return verdict == VERDICT_VALID;
}
