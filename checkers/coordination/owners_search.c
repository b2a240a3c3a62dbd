/* Decides the locks that counting (owners.c) leaves open, by a search for a valid order.
 *
 * A state lists the owner of each permit. An operation of unknown outcome may have an unknown owner, too. Such an
 * acquire adds a permit that anybody may claim. Such a release of a semaphore appends the mark ONE_GONE, which says
 * that one of the permits before the mark is gone. Later releases show which one it was. */
#include <stddef.h>
#include <stdlib.h>

#include "checkers/coordination/lock_internal.h"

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

static int initial_holding(void *context, uint64_t deadline_ns, uint64_t memory_bytes_max, uint32_t *state,
                           struct error *e) {
    *state = intern_holding(context, &(struct holding){.token = NO_TOKEN});
    return 0;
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
    return ((const struct owner_search *)context)->states->strings.arena.held_bytes;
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
    buffer_printf(&f.line,
                  "%s: %s %s %s, but no order allows that, whatever the operations with an unknown outcome did",
                  show_key(h, h->key[stuck]).text, c->owners.named ? "client" : "process",
                  show_value(h, c->owners.names.values[c->owners.of[stuck]]).text,
                  c->k.roles[h->f[stuck]] == LOCK_ACQUIRE ? "acquired" : "released");
    for (uint32_t op = h->count; op-- > 0 && f.ops_count < EVIDENCE_OPS_MAX;)
        if (c->owners.undecided[op] && h->key[op] == h->key[stuck] && h->invoke_ns[op] <= h->complete_ns[stuck])
            finding_op(&f, op);
    finding_op(&f, stuck);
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
                                     .initial = initial_holding,
                                     .step = step_holding,
                                     .describe = note_stuck,
                                     .memory_bytes = holdings_bytes};
    struct check_options left = budget_left_as_options(&c->k.budget, o);
    struct check_result r;
    left.order = NULL;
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
