/* The field `surge` of a scenario. */
#include "harness/script/loader/loader.h"

#define FACTOR_MIN 0.001
#define FACTOR_MAX 1000.0
#define EXAMPLE "{ from = 5, to = 15, factor = 4 }"

/*| @field Scenario.surge Surge|Surge[] = a constant rate [scenarios/scenario-parts]
 *| [Multiplies the workload's rate](workloads.md#a-load-that-changes) for some time. A list has up to 32 surges, in the
 *| order of their times.
 *|
 *| A closed loop has no rate to multiply, so harrow refuses a surge for it. If your own generator turns out to have
 *| no `gen.rate`, the verdict is unknown.
 *| @example surge = { from = 5, to = 15, factor = 4 }
 *|
 *| @type Surge [workloads/surges]
 *| A time in which the workload has another rate.
 *| @option from seconds = required -- when the surge begins, counted from the start of the run
 *| @option to seconds = the end of the main phase -- when it ends
 *| @option factor number = required -- multiplies the rate; from 0.001 to 1,000 */

/* Adds the table on top to the scenario's surges. */
static void read_surge(const struct fields *scenario) {
    struct script *s = script_of(scenario->L);
    struct surges *all = &s->scenario.surges;
    if (!lua_istable(scenario->L, -1))
        fields_fail(scenario, "surge", "surge: expected a table such as " EXAMPLE ", not %s",
                    describe_value(scenario->L, -1));

    struct fields f = fields_within(scenario, "surge");
    struct surge surge = {.to_ns = UINT64_MAX};
    bool has_from = fields_seconds(&f, "from", 0, RUN_MAX_S, &surge.from_ns);
    fields_seconds(&f, "to", 0, RUN_MAX_S, &surge.to_ns);
    bool has_factor = fields_number(&f, "factor", FACTOR_MIN, FACTOR_MAX, &surge.factor);
    fields_end(&f);

    if (!has_from || !has_factor)
        fields_fail(&f, "", "%s is missing; write, for example, surge = " EXAMPLE, has_from ? "factor" : "from");
    if (surge.to_ns <= surge.from_ns)
        fields_fail(&f, "to", "to must be later than from; both are seconds since the start of the run");
    if (all->count && surge.from_ns < all->items[all->count - 1].to_ns)
        fields_fail(&f, "from", "surge %u begins before surge %u has ended; list them in order, without overlap",
                    all->count + 1, all->count);
    if (s->workload.rate * surge.factor > RATE_MAX)
        fields_fail(&f, "factor", "a rate of %.14g times %.14g is more than %.0f operations per second",
                    s->workload.rate, surge.factor, RATE_MAX);
    all->items[all->count++] = surge;
}

void surges_read(struct fields *f, bool is_closed_loop) {
    lua_State *L = f->L;
    if (!fields_any(f, "surge")) return;
    if (is_closed_loop)
        fields_fail(f, "surge",
                    "a surge multiplies the workload's rate, but this workload has none; remove surge, or use a "
                    "workload such as register { rate = 100 }");

    if (lua_istable(L, -1) && lua_rawlen(L, -1)) {
        lua_Integer count = fields_list_length(f, "surge", "{ " EXAMPLE ", ... }");
        if (count > SURGES_MAX) fields_fail(f, "surge", "surge: there can be at most %u", SURGES_MAX);
        for (lua_Integer i = 1; i <= count; i++) {
            lua_geti(L, -1, i);
            read_surge(f);
            lua_pop(L, 1);
        }
    } else {
        read_surge(f);
    }
    lua_pop(L, 1);
}
