/* The field `operations` of a scenario: a list of { at, client, f, key, value } that the clients execute instead of
 * generated operations. The workload still provides recipes, final reads and checks. */
#include "harness/script/runtime/runtime.h"

struct listed_op {
    uint64_t at_ns;
    uint32_t client;
    bool taken;
};

struct operation_list {
    struct generator base; /* must be first */
    struct script *script;
    int list; /* registry reference of the Lua list `operations` */
    struct listed_op *ops;
    uint32_t count, first, next;       /* ops[first] is the first one not taken; peek announced ops[next] */
    const struct gen_context *context; /* context and out are valid only during take */
    struct gen_op *out;
};

/* Finds the first operation not yet taken whose client is free, so a busy client does not delay the others. Never
 * returns GEN_DONE, so the main phase lasts its full time. */
static enum gen_state list_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    struct operation_list *l = (struct operation_list *)g;
    while (l->first < l->count && l->ops[l->first].taken) l->first++;
    for (l->next = l->first; l->next < l->count; l->next++) {
        *due_ns = l->ops[l->next].at_ns;
        if (!l->ops[l->next].taken && !c->busy[l->ops[l->next].client]) return GEN_READY;
    }
    return GEN_PENDING;
}

static int take_protected(lua_State *L) {
    struct operation_list *l = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, l->list);
    lua_rawgeti(L, 2, l->next + 1);
    if (l->script->workload.is_lua) {
        generators_push_driver(L, &l->script->workload.main, "adopt");
        lua_pushvalue(L, 3);
        lua_pushinteger(L, l->context->process[l->ops[l->next].client]);
        lua_call(L, 2, 0);
    }
    generators_read_operation(L, 3, l->context->history, l->out);
    l->out->client = l->ops[l->next].client;
    l->out->intended_ns = l->ops[l->next].at_ns;
    return 0;
}

static int list_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct operation_list *l = (struct operation_list *)g;
    l->ops[l->next].taken = true;
    l->context = c;
    l->out = op;
    return script_protect(l->script, &l->script->load.prng, take_protected, l, e);
}

static int list_step(struct generator *g, const struct gen_context *c, uint32_t client, const struct gen_answer *answer,
                     struct gen_step *next, struct error *e) {
    struct generator *workload = &((struct operation_list *)g)->script->workload.main.base;
    return workload->ops->step(workload, c, client, answer, next, e);
}

static struct listed_op read_operation(struct fields *scenario, uint32_t number) {
    lua_State *L = scenario->L;
    struct listed_op op = {0};
    const char *text;
    int top = lua_gettop(L);
    struct fields f = fields_of(L, top, "operations");
    if (!lua_istable(L, top) || !fields_seconds(&f, "at", 0, SECONDS_MAX, &op.at_ns) ||
        !fields_string(&f, "f", &text) ||
        !fields_count(&f, "client", 1, script_of(L)->scenario.world.clients, &op.client))
        fields_fail(scenario, "operations",
                    "operation %u needs at, client and f, as in { at = 1, client = 1, f = \"read\", key = \"k0\" }",
                    number);
    fields_string(&f, "key", &text);
    fields_any(&f, "value");
    fields_end(&f);
    lua_settop(L, top - 1);
    op.client--;
    return op;
}

void operations_read(struct fields *scenario) {
    static const struct generator_ops ops = {.peek = list_peek, .take = list_take, .step = list_step};
    lua_State *L = scenario->L;
    struct script *s = script_of(L);
    if (!fields_table(scenario, "operations")) return;
    struct operation_list *l = arena_alloc(&s->arena, sizeof *l);
    *l = (struct operation_list){.base = {&ops}, .script = s, .count = (uint32_t)lua_rawlen(L, -1)};
    l->ops = arena_alloc(&s->arena, (l->count + 1) * sizeof *l->ops);
    for (uint32_t i = 0; i < l->count; i++) {
        lua_rawgeti(L, -1, i + 1);
        l->ops[i] = read_operation(scenario, i + 1);
        if (i && l->ops[i].at_ns < l->ops[i - 1].at_ns)
            fields_fail(scenario, "operations",
                        "operation %u is earlier than the one before it; sort them by their time", i + 1);
    }
    l->list = luaL_ref(L, LUA_REGISTRYINDEX);
    s->workload.listed = &l->base;
}
