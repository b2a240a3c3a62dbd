/* The proof of a valid verdict: operations in an order that the model allows. Most checks decide without one, so it is
 * looked for afterwards, object by object, by the search over steps (steps.c), and the orders are merged (Herlihy and
 * Wing, theorem 1): each operation takes effect right behind the latest invocation among those that stand before it. */
#include "checkers/key_check.h"
#include "checkers/linearizability/internal.h"

/*| @term valid-order [checks/model-details]
 *| An order of the operations that shows why a history is valid.
 *|
 *| To see why a history is valid, pass `--order` to `harrow check`. harrow then prints the operations in an order that
 *| the model accepts (with `--json`, under the key `order`). `--order` works for the [models of
 *| linearizability](models.md#linearizability), for queues, stacks and locks, for `linearizable-set` and
 *| `multi-register`, and for your own models. */

void found_order_add(struct found_order *f, const struct search *s) {
    uint32_t count = f->count + s->undo_count;
    f->ops = xrealloc(f->ops, ((size_t)count + 1) * sizeof *f->ops);
    f->objects = xrealloc(f->objects, ((size_t)count + 1) * sizeof *f->objects);
    for (uint32_t i = 0; i < s->undo_count; i++) {
        f->ops[f->count + i] = s->p->calls[s->undo[i].call].op;
        f->objects[f->count + i] = f->objects_count;
    }
    f->objects_count++;
    f->count = count;
}

void found_order_free(struct found_order *f) {
    free(f->ops);
    free(f->objects);
    *f = (struct found_order){};
}

/* The rank of an operation is the position of the invocation after which it takes effect. */
void found_order_merge(struct found_order *f, const struct history *h) {
    uint32_t *all = xmalloc_large(3 * ((size_t)h->count + 1) * sizeof *all), *invoked = all + h->count;
    struct ranked_index *places = xmalloc_large(((size_t)f->count + 1) * sizeof *places);
    uint32_t *merged = xmalloc_large(((size_t)f->count + 1) * sizeof *merged);
    for (uint32_t op = 0; op < h->count; op++) all[op] = op;
    order_events(h, all, h->count, invoked, invoked + h->count);
    for (uint32_t i = 0; i < f->count; i++) {
        places[i] = (struct ranked_index){invoked[f->ops[i]], i};
        bool follows = i > 0 && f->objects[i] == f->objects[i - 1];
        if (follows && places[i - 1].rank > places[i].rank) places[i].rank = places[i - 1].rank;
    }
    qsort(places, f->count, sizeof *places, order_ranks);
    for (uint32_t i = 0; i < f->count; i++) merged[i] = f->ops[places[i].index];
    free(f->ops);
    f->ops = merged;
    free(places);
    free(all);
}

/* By the object that explains counterexamples of the check; false: it has none. */
static bool judge_steps(const struct checker *c, const struct history *h, const struct check_options *o,
                        struct check_result *out) {
    struct model model = {};
    struct history answered = with_own_statuses(h); /* an acquire that returned false took no lock */
    answers_to_statuses(h, answered.status, false);
    if (c->takes_initial) model = model_with_initial(c->name, o->initial);
    struct object *object =
        object_make(strcmp(c->name, "append") == 0 ? "list" : c->name, c->takes_initial ? &model : nullptr, &answered);
    if (object) check_steps(&answered, object_steps(object), o, out);
    bool judged = object;
    object_free(object);
    free(answered.status);
    return judged;
}

bool find_order(const struct checker *c, const struct history *h, const struct check_options *o, struct found_order *f,
                struct error *e) {
    struct check_options with = *o;
    struct check_result r;
    with.order = f;
    with.verdict_only = true;
    if (c->check == check_multi_register) {
        check_multi_register(h, &with, &r);
    } else if (!judge_steps(c, h, &with, &r)) {
        error_set(e, "the check %s does not compute an order of the operations", c->name);
        return false;
    }
    bool found = r.verdict == VERDICT_VALID;
    if (found) found_order_merge(f, h);
    if (!found) error_set(e, "no order was found: %s", r.detail);
    check_result_free(&r);
    return found;
}
