/* Connects a sequential model in Lua to the linearizability search (struct step_model). A model is a table
 *     { init = function() return state end,
 *       step = function(state, op) return ok, new_state end,
 *       partition = function(op) return key end,            -- optional; the default is op.key
 *       describe = function(op) return text end,            -- optional
 *       processes = true }                                  -- optional; the model needs op.process
 * that a file returns, or that a scenario passes to linearizable(). States are stored outside of Lua (states.c).
 * init and step may return several states. The search then gets the set of all possible states as one state, which
 * makes the model deterministic (the power set construction, as in porcupine). */
#include "harness/script/checks/checks.h"

#define MEMORY_DIVISOR 4      /* Lua may use at most a quarter of the check's memory limit */
#define SET_STATES_MAX 10000u /* step is called for each of them */
#define SET_PRINT_MAX 4u

struct lua_model {
    struct script *script;
    int index; /* position of the model in the list at script->checks_ref */
    struct prng prng;
    struct history *states, *partitions; /* used only to intern serialized states and partition keys */
    struct buffer text;
    struct buffer next;      /* the ids of the states that the current step has returned so far */
    size_t step_start_bytes; /* the size of `states` after the first of them */
    bool branched;           /* init or step has returned several states */
    struct step_model steps;
};

struct model_call {
    struct lua_model *model;
    const struct history *h;
    uint32_t op, state, next;
    bool taken;
    struct buffer *out;
};

static int call_model(struct lua_model *m, lua_CFunction body, struct model_call *call, struct error *e) {
    prng_seed(&m->prng, m->script->seed, STREAM_CHECK); /* reseeded, so that equal calls give equal results */
    call->model = m;
    return script_protect(m->script, &m->prng, body, call, e);
}

/* Pushes the model's table and then its field `name`. Returns whether the field is a function. */
static bool push_model_function(lua_State *L, const struct lua_model *m, const char *name) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, m->script->checks_ref);
    lua_rawgeti(L, -1, m->index + 1);
    lua_getfield(L, -1, name);
    return lua_isfunction(L, -1);
}

/*| @type ModelOp [checks/lua-models]
 *| An operation, as a model in Lua sees it.
 *| @option f string -- the kind of operation, such as `"read"`
 *| @option key string -- its key
 *| @option argument any -- the value that the client sent
 *| @option result any -- the answer, or nil if the outcome is unknown
 *| @option status "ok"|"info"|"fail" -- `"info"` means that the outcome is unknown. Only `partition` sees `"fail"`
 *| @option process integer -- the process that sent it; only if the model has `processes = true` */
static const char *const op_fields[] = {"argument", "f", "key", "result", "status", "process"};
static const struct record_type op_type = {.metatable = MODEL_OPERATION,
                                           .what = "an operation",
                                           .fields = op_fields,
                                           .fields_count = sizeof op_fields / sizeof *op_fields - 1};
static const struct record_type op_with_process_type = {.metatable = MODEL_OPERATION_OF_PROCESS,
                                                        .what = "an operation",
                                                        .fields = op_fields,
                                                        .fields_count = sizeof op_fields / sizeof *op_fields};

/* Pushes an operation for the model. If `step` is set, a failed cas is pushed as a read of the value it observed; the
 * search passes no other failed operations to the model's step function. */
static void push_model_op(lua_State *L, const struct lua_model *m, const struct history *h, uint32_t op, bool step) {
    bool observed = step && h->status[op] == OP_FAIL, open = h->status[op] == OP_PENDING;
    lua_createtable(L, 0, 6);
    set_string(L, "f", observed ? "read" : history_function_name(h, h->f[op]));
    set_text(L, "key", h, h->key[op]);
    if (!observed) set_value(L, "argument", h, h->argument[op]);
    if (observed || h->status[op] == OP_OK) set_value(L, "result", h, h->result[op]);
    set_string(L, "status", history_status_names[observed ? OP_OK : open ? OP_INFO : h->status[op]]);
    if (m->steps.by_process) set_integer(L, "process", h->process[op]);
    script_restrict_fields(L, m->steps.by_process ? &op_with_process_type : &op_type);
}

static uint32_t intern_text(struct history *texts, const struct buffer *text) {
    return history_intern_bytes(texts, bytes_of(text->data, text->size));
}

/* Returns the ids of the members of a state. A set is stored as STATE_SET and the sorted ids; any other state is its
 * own only member. */
static struct reader members_of(const struct lua_model *m, const uint32_t *state) {
    struct bytes text = history_text_bytes(m->states, *state);
    if (text.data[0] == STATE_SET) return (struct reader){.data = text.data + 1, .size = text.size - 1};
    return (struct reader){.data = (const uint8_t *)state, .size = sizeof *state};
}

/* Adds the values from `first` to the top of the stack to m->next. */
static void collect_states(lua_State *L, struct lua_model *m, int first) {
    int last = lua_gettop(L);
    m->branched |= last > first;
    for (int at = first; at <= last; at++) {
        state_write(L, at, &m->text, "the state of a model");
        uint32_t id = intern_text(m->states, &m->text);
        if (m->next.size == 0) m->step_start_bytes = m->states->strings.arena.held_bytes;
        buffer_append(&m->next, &id, sizeof id);
        if (m->states->strings.arena.held_bytes - m->step_start_bytes + m->next.size > m->script->limits.memory_max)
            script_fail_at(L, 0, "the possible states after one step need too much memory");
    }
}

/* Returns the id of the set of the states in m->next, which must not be empty. */
static uint32_t intern_set(lua_State *L, struct lua_model *m) {
    uint32_t *ids = (uint32_t *)(void *)m->next.data;
    size_t all = m->next.size / sizeof *ids, count = 1;
    if (all > 1) qsort(ids, all, sizeof *ids, order_u32);
    for (size_t i = 1; i < all; i++)
        if (ids[i] != ids[count - 1]) ids[count++] = ids[i];
    if (count == 1) return ids[0];
    if (count > SET_STATES_MAX) {
        script_fail_at(L, 0, "more than %u states are possible at once; put a marker for \"unknown\" into the state",
                       SET_STATES_MAX);
    }
    m->text.size = 0;
    buffer_append(&m->text, &(uint8_t){STATE_SET}, 1);
    buffer_append(&m->text, ids, count * sizeof *ids);
    return intern_text(m->states, &m->text);
}

static int init_protected(lua_State *L) {
    struct model_call *call = lua_touserdata(L, 1);
    lua_settop(L, 0);
    push_model_function(L, call->model, "init");
    int first = lua_gettop(L);
    lua_call(L, 0, LUA_MULTRET);
    luaL_checkstack(L, LUA_MINSTACK, nullptr);
    if (lua_gettop(L) < first) lua_pushnil(L);
    collect_states(L, call->model, first);
    call->next = intern_set(L, call->model);
    return 0;
}

static void step_from(lua_State *L, const struct model_call *call, uint32_t member) {
    struct lua_model *m = call->model;
    lua_settop(L, 0);
    push_model_function(L, m, "step");
    int base = lua_gettop(L) - 1;
    state_push(L, history_text_bytes(m->states, member));
    push_model_op(L, m, call->h, call->op, true);
    lua_call(L, 2, LUA_MULTRET);
    luaL_checkstack(L, LUA_MINSTACK, nullptr);
    int results = lua_gettop(L) - base;
    if (results == 0) script_fail_at(L, 0, "step returned nothing; it must return true and the new state, or false");
    if (!lua_toboolean(L, base + 1)) return;
    if (results < 2 && lua_istable(L, -1))
        script_fail_at(L, 0, "step returned only a table; for a list of states, write return true, table.unpack(list)");
    if (results < 2) script_fail_at(L, 0, "step returned true without the new state; write return true, state");
    collect_states(L, m, base + 2);
}

static int step_protected(lua_State *L) {
    struct model_call *call = lua_touserdata(L, 1);
    struct lua_model *m = call->model;
    m->next.size = 0;
    for (struct reader r = members_of(m, &call->state); r.offset < r.size;) step_from(L, call, read_u32(&r));
    call->taken = m->next.size > 0;
    if (call->taken) call->next = intern_set(L, m);
    return 0;
}

static int partition_protected(lua_State *L) {
    struct model_call *call = lua_touserdata(L, 1);
    struct lua_model *m = call->model;
    lua_settop(L, 0);
    push_model_function(L, m, "partition");
    push_model_op(L, m, call->h, call->op, false);
    lua_call(L, 1, 1);
    state_write(L, -1, &m->text, "the result of partition");
    call->next = intern_text(m->partitions, &m->text);
    return 0;
}

static int describe_protected(lua_State *L) {
    struct model_call *call = lua_touserdata(L, 1);
    lua_settop(L, 0);
    push_model_function(L, call->model, "describe");
    push_model_op(L, call->model, call->h, call->op, true);
    lua_call(L, 1, 1);
    const char *text = text_of(L, -1);
    buffer_append(call->out, text, strcspn(text, "\r\n"));
    return 0;
}

static int model_initial_state(void *context, uint64_t deadline_ns, uint64_t memory_bytes_max, uint32_t *state,
                               struct error *e) {
    struct lua_model *m = context;
    struct script *s = m->script;
    s->limits.deadline_ns = deadline_ns;
    if (s->limits.memory_max > memory_bytes_max / MEMORY_DIVISOR)
        s->limits.memory_max = (size_t)(memory_bytes_max / MEMORY_DIVISOR);
    struct model_call call = {};
    int failed = call_model(m, init_protected, &call, e);
    *state = call.next;
    return failed;
}

static enum step_answer model_step(void *context, uint32_t state, const struct history *h, uint32_t op, uint32_t *next,
                                   struct error *e) {
    struct model_call call = {.h = h, .op = op, .state = state};
    if (call_model(context, step_protected, &call, e)) return STEP_FAILED;
    *next = call.next;
    return call.taken ? STEP_TAKEN : STEP_REFUSED;
}

static int model_partition(void *context, const struct history *h, uint32_t op, uint32_t *number, struct error *e) {
    struct model_call call = {.h = h, .op = op};
    int failed = call_model(context, partition_protected, &call, e);
    *number = call.next;
    return failed;
}

static void model_describe(void *context, const struct history *h, uint32_t op, struct buffer *out) {
    struct model_call call = {.h = h, .op = op, .out = out};
    struct error e = {""};
    if (call_model(context, describe_protected, &call, &e)) buffer_printf(out, "(%s)", e.text);
}

static void model_print_state(void *context, uint32_t state, struct buffer *out) {
    const struct lua_model *m = context;
    struct reader r = members_of(m, &state);
    size_t count = r.size / sizeof state;
    for (size_t i = 0; i < count && i < SET_PRINT_MAX; i++) {
        if (i) buffer_printf(out, " or ");
        state_print(history_text_bytes(m->states, read_u32(&r)), out);
    }
    if (count > SET_PRINT_MAX) buffer_printf(out, " or %zu more", count - SET_PRINT_MAX);
}

/* Returns the bytes that an intern table will use after one more entry is added. */
static uint64_t intern_table_bytes(const struct history *texts) {
    const struct strings *s = &texts->strings;
    uint64_t capacity = s->count < s->capacity ? s->capacity : 2 * (uint64_t)s->capacity;
    return s->arena.held_bytes + capacity * sizeof *s->texts + map64_bytes(&s->by_hash, 1);
}

/* Returns the model's memory use. Counts Lua's whole allowance as used, so that the search leaves that much free. */
static uint64_t model_memory_bytes(void *context) {
    const struct lua_model *m = context;
    size_t text_max = m->script->limits.memory_max < STATE_BYTES_MAX ? m->script->limits.memory_max : STATE_BYTES_MAX;
    return intern_table_bytes(m->states) + intern_table_bytes(m->partitions) + m->text.capacity + m->next.capacity +
           text_max + m->script->limits.memory_max;
}

/*| @type Model
 *| A model for `linearizable`. It describes how a single copy of your system handles one operation after another.
 *|
 *| - Unknown outcomes. An operation that timed out has the status `"info"` and no result, so `step` should apply it
 *|   without comparing results. harrow also tries leaving the operation out, in case it was lost. Many such
 *|   operations cost little if each erases the effect of the others, as writes do. If their effects add up, as those of
 *|   appends do, the search can take exponential time.
 *| - Failed operations had no effect, so harrow does not pass them to `step`. But if a failed `cas` reports the
 *|   value that it found, `step` receives a `read` of that value.
 *| - States are plain data: nil, booleans, numbers, strings and tables without metatables. Leave out anything that
 *|   cannot affect later results, because the search is faster when different orders of operations lead to equal
 *|   states.
 *| - `step` must depend only on its arguments, because harrow caches its results. It may modify the state it
 *|   receives.
 *| - Nondeterminism. If an operation can lead to several states, return each as a separate table, as in
 *|   `return true, state1, state2`. If more than 10,000 states are possible at once, the verdict is unknown. To stay
 *|   below that limit, represent an unpredictable value by a marker such as `"any"`, rather than by one state for
 *|   each possibility.
 *| - Errors in your functions make the verdict unknown.
 *| - Limits. `step` runs under the [same limits](scenarios.md#lua-in-scenarios) as other Lua code in a scenario. The
 *|   model may use up to a quarter of the check's memory limit (`--memory`).
 *|
 *| A model in Lua is slower than a built-in one. If the history is invalid, harrow names the first operation whose
 *| result the model cannot explain. If the violation is within the first 200 operations on its key, harrow also
 *| picks out the few operations that prove it.
 *| @option init function = required -- `init()` returns the initial state of each object, or several possible states
 *| @option step fun(state: any, op: ModelOp): any, ... = required -- returns false if the operation cannot have this
 *|   result in this state. Otherwise it returns true, followed by one or more possible next states
 *| @option partition fun(op: ModelOp): any = the operation's key -- returns any plain value that identifies the
 *|   operation's object. harrow checks each object separately
 *| @option describe fun(op: ModelOp): string -- returns the text that explanations show for the operation
 *| @option processes boolean = false -- whether the model needs `op.process`, as a model of a lock does */
void model_check_table(lua_State *L, int at, const char *what) {
    static const char *const names[] = {"init", "step", "partition", "describe"};
    struct fields f = fields_of(L, at, what);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        bool given = fields_any(&f, names[i]);
        if (given && !lua_isfunction(L, -1)) {
            script_fail(L, "%s: %s is %s, not a function", what, names[i], describe_value(L, -1));
        }
        if (given) lua_pop(L, 1);
        if (!given && i < 2) script_fail(L, "%s: the model has no function %s", what, names[i]);
    }
    bool processes = false;
    fields_boolean(&f, "processes", &processes);
    fields_end(&f);
}

/* The check has the name of its file, without the directory and the extension. */
static void list_check_function(struct script *s) {
    const char *slash = strrchr(s->name, '/'), *file = slash ? slash + 1 : s->name, *dot = strrchr(file, '.');
    char *name = xformat("%.*s", (int)(dot && dot > file ? (size_t)(dot - file) : strlen(file)), file);
    const struct scenario_check check = {.kind = CHECK_LUA, .name = script_keep(s, name)};
    s->scenario.checks = arena_copy(&s->arena, &check, sizeof check);
    s->scenario.checks_count = 1;
    free(name);
}

static int load_model_protected(lua_State *L) {
    struct script *s = script_of(L);
    lua_settop(L, 0);
    lua_newtable(L);
    script_run_file(L);
    if (lua_isfunction(L, -1))
        list_check_function(s);
    else if (lua_istable(L, -1))
        model_check_table(L, lua_gettop(L), "the model");
    else
        script_fail_at(L, 0,
                       "a model must return a table (return { init = ..., step = ... }), and a check must return a "
                       "function (return function(history) ... end), not %s",
                       describe_value(L, -1));
    lua_rawseti(L, 1, 1);
    s->checks_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

struct script *script_load_model(const char *name, struct bytes text, struct error *e) {
    return script_load_with(name, text, nullptr, load_model_protected, e);
}

static int read_optional_fields_protected(lua_State *L) {
    struct model_call *call = lua_touserdata(L, 1);
    struct step_model *steps = &call->model->steps;
    lua_settop(L, 0);
    if (push_model_function(L, call->model, "partition")) steps->partition = model_partition;
    if (push_model_function(L, call->model, "describe")) steps->describe = model_describe;
    push_model_function(L, call->model, "processes");
    steps->by_process = lua_toboolean(L, -1);
    return 0;
}

void script_check_model(struct script *s, int lua_index, const struct history *h, const struct check_options *o,
                        struct check_result *out) {
    struct lua_model m = {.script = s, .index = lua_index, .states = history_new(), .partitions = history_new()};
    m.steps = (struct step_model){.name = s->name,
                                  .context = &m,
                                  .initial = model_initial_state,
                                  .step = model_step,
                                  .print_state = model_print_state,
                                  .memory_bytes = model_memory_bytes};
    struct model_call call = {};
    struct error e = {""};
    size_t memory_max = s->limits.memory_max;
    if (call_model(&m, read_optional_fields_protected, &call, &e)) {
        *out = (struct check_result){.name = xstrdup("linearizable"), .verdict = VERDICT_UNKNOWN};
        out->detail = xstrdup(e.text);
    } else {
        check_steps(h, &m.steps, o, out);
        /* The extra results may be an accident, as in `return true, text:gsub(...)`. */
        if (m.branched) result_caveat(out, "the model returned several states, and each counts as possible");
    }
    s->limits.memory_max = memory_max;
    s->limits.deadline_ns = 0;
    history_free(m.states);
    history_free(m.partitions);
    buffer_free(&m.text);
    buffer_free(&m.next);
}
