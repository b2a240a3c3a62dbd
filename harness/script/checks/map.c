/* Adapts a history with a Lua file that returns function(op) ... end (docs/reference/histories.md). The function
 * returns the operation, which it may have changed, or false to drop it. */
#include "harness/script/checks/checks.h"

#include "base/lua/value.h"
#include "history/formats/adapt.h"
#include "history/formats/origin.h"

struct map_call {
    struct script *script;
    struct history *h;
    uint32_t op, changed, dropped;
    enum edit edit;
    struct error *e;
};

static const char *const op_fields[] = {"argument", "error",   "f",      "final",  "invocation",
                                        "key",      "process", "record", "result", "status"};
static const struct record_type op_type = {.metatable = "harrow.mapped-operation",
                                           .what = "an operation",
                                           .fields = op_fields,
                                           .fields_count = sizeof op_fields / sizeof *op_fields};

/* Whether the top value is still v. Such a value is not copied, because reads of a growing list share their memory. */
static bool is_unchanged(lua_State *L, struct history *h, struct value v) {
    if (v.kind != VALUE_LIST || !lua_istable(L, -1))
        return !lua_istable(L, -1) && history_value_equal(h, v, value_from_lua(L, -1, h, "the operation"));
    struct lua_value list;
    struct error e; /* value_from_lua reports it */
    bool same =
        !lua_value_read(L, lua_gettop(L), 0, (struct lua_value_limits){v.size, 1}, &list, &e) && list.size == v.size;
    for (uint32_t i = 0; same && i < v.size; i++) {
        lua_rawgeti(L, -1, i + 1);
        same = is_unchanged(L, h, h->pool[v.first + i]);
        lua_pop(L, 1);
    }
    return same;
}

/* Returns whether *v changed. */
static bool read_value(struct fields *f, const char *field, struct history *h, struct value *v) {
    if (!fields_any(f, field)) lua_pushnil(f->L);
    struct value old = *v;
    if (old.kind == VALUE_JSON)
        *v = any_value_from_lua(f->L, -1, h, field);
    else if (!is_unchanged(f->L, h, old))
        *v = value_from_lua(f->L, -1, h, field);
    lua_pop(f->L, 1);
    return !history_value_equal(h, old, *v);
}

/* Reads a string, or an integer as its digits. */
static uint32_t read_text(struct fields *f, const char *field, struct history *h) {
    size_t size;
    if (!fields_any(f, field)) return NO_STRING;
    if (lua_type(f->L, -1) != LUA_TSTRING && !lua_isinteger(f->L, -1))
        fields_fail(f, field, "%s must be a string, not %s", field, describe_value(f->L, -1));
    const char *text = lua_tolstring(f->L, -1, &size);
    uint32_t id = history_intern_bytes(h, bytes_of(text, size));
    lua_pop(f->L, 1);
    return id;
}

/* Stores the top table as the operation. Returns whether it differs. */
static bool read_op(lua_State *L, struct history *h, uint32_t op) {
    struct fields f = fields_of(L, lua_gettop(L), "the returned operation");
    const char *name = history_text(h, read_text(&f, "f", h));
    uint16_t function = *name ? history_function(h, name) : FUNCTION_NONE;
    if (function == FUNCTION_NONE) fields_fail(&f, "f", "f must be a name, one of at most 256");
    uint32_t key = read_text(&f, "key", h), process = h->process[op];
    bool pending = h->status[op] == OP_PENDING, final = h->final_phase[op];
    size_t choice = (size_t)(pending ? OP_INFO : h->status[op]) - OP_OK;
    fields_choice(&f, "status", history_status_names + OP_OK, 3, &choice);
    uint8_t status = pending && choice + OP_OK == OP_INFO ? OP_PENDING : (uint8_t)(choice + OP_OK);
    if (pending && status != OP_PENDING)
        fields_fail(&f, "status", "status must stay \"info\": the operation never ended");
    fields_count(&f, "process", 0, UINT32_MAX, &process);
    if (process != h->process[op]) fields_fail(&f, "process", "process cannot be changed");
    fields_boolean(&f, "final", &final);
    bool changed = function != h->f[op] || key != h->key[op] || status != h->status[op] || final != h->final_phase[op];
    changed |= read_value(&f, "argument", h, &h->argument[op]);
    changed |= read_value(&f, "result", h, &h->result[op]);
    uint32_t error = read_text(&f, "error", h);
    if (fields_any(&f, "record")) lua_pop(L, 1);
    if (fields_any(&f, "invocation")) lua_pop(L, 1);
    fields_end(&f);
    changed |= error != h->error[op];
    h->error[op] = error;
    h->f[op] = function;
    h->key[op] = key;
    h->status[op] = status;
    h->final_phase[op] = final;
    return changed;
}

static void push_record(lua_State *L, struct history *h, struct record_text r);

struct record_table {
    lua_State *L;
    struct history *h;
    lua_Integer index; /* of the last element of a list; -1 in an object */
};

static bool set_part(void *context, struct bytes name, struct record_text part) {
    struct record_table *t = context;
    if (t->index < 0)
        lua_pushlstring(t->L, (const char *)name.data, name.size);
    else
        lua_pushinteger(t->L, ++t->index);
    push_record(t->L, t->h, part);
    lua_rawset(t->L, -3);
    return true;
}

/* Unlike the values of a history, these have real booleans and fractions, and objects have their names as keys. */
static void push_record(lua_State *L, struct history *h, struct record_text r) {
    enum record_kind kind = record_kind(r);
    struct value string;
    luaL_checkstack(L, 3, "a record is nested too deeply");
    if (kind == RECORD_NULL) {
        lua_pushnil(L);
    } else if (kind != RECORD_SCALAR) {
        lua_newtable(L);
        record_each(r, set_part, &(struct record_table){L, h, kind == RECORD_LIST ? 0 : -1});
    } else if (bytes_equal(r.raw, bytes_str("true")) || bytes_equal(r.raw, bytes_str("false"))) {
        lua_pushboolean(L, r.raw.data[0] == 't');
    } else if (r.raw.data[0] == '"' && !history_value_parse(h, r.raw, &string, nullptr)) {
        struct bytes text = history_text_bytes(h, string.string);
        lua_pushlstring(L, (const char *)text.data, text.size);
    } else {
        struct bytes word = record_word(r);
        const char *text = lua_pushlstring(L, (const char *)word.data, word.size);
        if (word.data == r.raw.data && lua_stringtonumber(L, text)) lua_remove(L, -2);
    }
}

/* Gives the operation on the stack all fields of its events. In `record`, those of the completion win. */
static void add_records(lua_State *L, struct history *h, uint32_t op) {
    const struct op_origin *o = h->origin ? &h->origin->ops[op] : nullptr;
    for (int merged = 0; merged < 2; merged++) {
        struct record_table table = {L, h, -1};
        lua_newtable(L);
        if (o) record_each(origin_record(h, o->record), set_part, &table);
        if (o && merged) record_each(origin_record(h, o->end_record), set_part, &table);
        lua_setfield(L, -2, merged ? "record" : "invocation");
    }
}

static int map_protected(lua_State *L) {
    struct map_call *call = lua_touserdata(L, 1);
    lua_settop(L, 0);
    lua_rawgeti(L, LUA_REGISTRYINDEX, call->script->checks_ref);
    enum op_status status = call->h->status[call->op];
    operation_push(L, call->h, call->op, status == OP_PENDING ? OP_INFO : status);
    add_records(L, call->h, call->op);
    script_restrict_fields(L, &op_type);
    lua_call(L, 1, 1);
    call->edit = lua_istable(L, 1) ? EDIT_KEEP : EDIT_DROP;
    if (call->edit == EDIT_KEEP)
        call->changed += read_op(L, call->h, call->op);
    else if (lua_isboolean(L, 1) && !lua_toboolean(L, 1))
        call->dropped++;
    else
        script_fail_at(L, 0, "the function returned %s; it must return the operation, or false to drop it",
                       describe_value(L, 1));
    return 0;
}

static enum edit map_operation(void *context, struct history *h, uint32_t op) {
    struct map_call *call = context;
    struct error why;
    call->op = op;
    if (!script_protect(call->script, &call->script->check_prng, map_protected, call, &why)) return call->edit;
    error_set(call->e, "%.400s (operation %u, %.40s)", why.text, op, history_function_name(h, h->f[op]));
    return EDIT_FAILED;
}

static int load_map_protected(lua_State *L) {
    lua_settop(L, 0);
    script_run_file(L);
    if (!lua_isfunction(L, -1))
        script_fail_at(L, 0, "a map must return a function: return function(op) return op end, not %s",
                       describe_value(L, -1));
    script_of(L)->checks_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

int script_map_history(const char *name, struct bytes text, struct history *h, struct error *e) {
    struct map_call call = {.script = script_load_with(name, text, nullptr, load_map_protected, e), .h = h, .e = e};
    if (!call.script) return -1;
    prng_seed(&call.script->check_prng, call.script->seed, STREAM_CHECK);
    int rc = history_edit(h, map_operation, &call, e);
    script_free(call.script);
    if (rc == 0)
        history_caveat(h, "%s changed %u operation%s and dropped %u", name, call.changed, plural(call.changed),
                       call.dropped);
    return rc;
}
