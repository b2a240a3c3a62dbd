/* Judges the beginning of a run. The table of checkers says which violations last. This file adds what a run can
 * change besides the operations: the model that harrow chooses, the target's promises, and outside causes. */
#include "harness/run/judge/prefix.h"

#include <stdlib.h>

void history_cut(struct history *h, uint64_t time_ns) {
    while (h->count && h->invoke_ns[h->count - 1] >= time_ns) h->count--;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->complete_ns[op] < time_ns) continue;
        h->status[op] = OP_PENDING;
        h->result[op] = VALUE_OF_NIL;
        h->complete_ns[op] = UINT64_MAX;
        h->error[op] = NO_STRING;
        h->error_kind[op] = 0;
    }
}

/* Lua code may read variables that the scenario sets later, so its checks and models wait for the end. */
bool can_judge_prefix(const struct scenario_check *k, bool keys_are_known) {
    if (k->kind != CHECK_NAMED) return k->kind == CHECK_LINEARIZABLE;
    const struct checker *c = checker_find(k->model);
    const struct check_result any = {.consistency = k->consistency};
    return c->violation_lasts && c->violation_lasts(&any) && (keys_are_known || !c->needs_all_keys);
}

/* If the check names no model, later operations may choose another one. For example, a read of 0 from a missing key is
 * wrong for a register, but the first `add` makes the key a counter.
 *
 * A model is ruled out only by operations: those of a violation, or one that it does not know. A search that ran out
 * of time names none, and has rejected nothing. */
static bool another_model_may_accept(struct judge j, struct scenario_check k) {
    size_t count;
    const struct model *const *models = models_all(&count);
    bool accepts = false;
    j.limits.verdict_only = true;
    for (size_t i = 0; i < count && !accepts; i++) {
        k.model = model_name(models[i]);
        struct check_result result = scenario_check_judge(&j, &k);
        accepts = result.verdict != VERDICT_INVALID && !result.ops_count;
        check_result_free(&result);
    }
    return accepts;
}

/* For example, a read returns 7, which nobody has written. Under
 * linearizability, no later operation can take effect before that read. Under sequential consistency, a later write
 * of another client may be ordered before the read, and so explain it. */
bool violation_lasts(const struct judge *j, const struct scenario_check *k, const struct check_result *found) {
    const struct checker *c = k->kind == CHECK_NAMED ? checker_find(k->model) : nullptr;
    if (found->consistency && !(c && c->takes_consistency)) return false; /* it was checked as sequential */
    if (!c) return k->kind == CHECK_MODEL || (k->model && *k->model) || !another_model_may_accept(*j, *k);
    if (!c->violation_lasts) return false;

    struct check_result as_promised = *found; /* the verdict may rest on a weaker model than the result names */
    if (c->takes_consistency && j->facts->setup.target.transactions)
        as_promised.consistency = j->facts->setup.target.transactions;
    return c->violation_lasts(found) && c->violation_lasts(&as_promised);
}

/*| @term early-checks [checks/check-details]
 *| Which violations harrow can report while a run goes on.
 *|
 *| An [early check](checks.md#checks-during-a-run) reports a violation only if it is permanent: no outcome of the
 *| open operations, and no later operation, can make the history valid. The target must promise the property that
 *| was violated, and no outside cause so far may excuse the violation. A host that is lost later still makes the
 *| verdict unknown. The violation stands even if the check of the whole history does not finish.
 *|
 *| These violations are permanent:
 *|
 *| - `linearizable` with a built-in model, `counter`, `append`, `multi-register`, `linearizable-set`, linearizable
 *|   queues and stacks, locks, `leases`, `watch`, `revisions`, `unique-ids`, `echo`: all that the operations so far
 *|   show. A lease that never ends shows only in the final reads.
 *| - `list-append`, `rw-register`: all, but `garbage-read` only in a model with real-time order. None in the
 *|   read-uncommitted models, or for `sequential` registers.
 *| - `tasks`: all except a lost message.
 *| - `log`: all except `garbage-read`, `lost-write` and `unseen`.
 *| - `bank`: all, if the workload is harrow's own. Another workload may open more accounts.
 *| - all others, including checks and models in Lua: none. These checks wait for the end.
 *|
 *| The early checks begin after 10 s. They repeat as often as about a tenth of the run's CPU time allows, so the
 *| intervals grow with the history. For registers in simulated time, an interval reaches about a quarter of the time
 *| so far, and the last part of a run is left to the checks at the end. In real time, the intervals are much
 *| shorter, because the run itself needs more CPU time per operation.
 *|
 *| Each early check runs in a forked process, which shares the history's memory. In real time, that process has the
 *| lowest priority, and the run waits only for the fork. A fork can be slow above a gigabyte of memory. If it takes
 *| more than 30 ms twice in a row, harrow stops the early checks and says so in a note.
 *|
 *| `--quiet` turns the early checks off, unless you also pass `--fail-fast`. With `--fail-fast`, a simulated run
 *| stops at the same point in every replay. */
struct check_result judge_prefix(const struct judge *j, const struct scenario_check *k) {
    struct check_list list = {};
    struct check_result found = NOTHING_TO_REPORT;
    add_scenario_check(j, k, &list);
    if (list.items[0].result.verdict == VERDICT_INVALID) check_outside_causes(j, &list);
    for (struct listed_check *c = list.items; c < list.items + list.count; c++) {
        if (c->source && c->result.verdict == VERDICT_INVALID && violation_lasts(j, k, &c->result))
            found = c->result;
        else
            check_result_free(&c->result);
    }
    free(list.items);
    return found;
}
