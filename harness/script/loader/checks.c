/* The field `checks` of a scenario, and the constructors linearizable(), available() and check(). */
#include "harness/script/checks/checks.h"
#include "checkers/transactions/transactions.h"
#include "harness/script/loader/loader.h"

#define CANDIDATE_NAMES_MAX 64u

struct scenario_check *checks_push_new(lua_State *L, uint32_t kind, const char *name) {
    struct scenario_check *c = lua_newuserdatauv(L, sizeof *c, 1);
    *c = (struct scenario_check){.kind = kind, .name = name, .model = "", .lua_index = -1};
    luaL_newmetatable(L, CHECK_TYPE);
    lua_setmetatable(L, -2);
    return c;
}

/* Raises the error for an unknown name, and suggests the most similar of `names`. */
_Noreturn static void fail_unknown_name(lua_State *L, const char *prefix, const char *name, const char *const *names,
                                        size_t count) {
    const char *nearest = nearest_name(name, names, count);
    if (nearest) script_fail(L, "%s '%s'; did you mean '%s'?", prefix, name, nearest);
    script_fail(L, "%s '%s'; `harrow models` lists them", prefix, name);
}

static const char *known_model_name(lua_State *L, const char *name) {
    if (model_find(name)) return model_name(model_find(name));
    const char *names[CANDIDATE_NAMES_MAX];
    size_t count;
    const struct model *const *all = models_all(&count);
    if (count > CANDIDATE_NAMES_MAX) count = CANDIDATE_NAMES_MAX;
    for (size_t i = 0; i < count; i++) names[i] = model_name(all[i]);
    fail_unknown_name(L, "linearizable: there is no model", name, names, count);
}

static int new_linearizable(lua_State *L) {
    lua_settop(L, 1);
    const char *model = "";
    if (lua_istable(L, 1)) {
        if (lua_getfield(L, 1, "model") == LUA_TSTRING)
            script_fail(L, "linearizable: write the name of a model as linearizable(\"%s\")", lua_tostring(L, -1));
        lua_settop(L, 1);
        model_check_table(L, 1, "linearizable");
        checks_push_new(L, CHECK_MODEL, "linearizable");
        lua_pushvalue(L, 1);
        lua_setiuservalue(L, -2, 1);
        return 1;
    }
    if (!lua_isnil(L, 1)) {
        if (lua_type(L, 1) != LUA_TSTRING) {
            script_fail(L,
                        "linearizable: expected the name of a model, as in linearizable(\"register\"), or a model { "
                        "init = ..., step = ... }, not %s",
                        describe_value(L, 1));
        }
        model = known_model_name(L, lua_tostring(L, 1));
    }
    checks_push_new(L, CHECK_LINEARIZABLE, "linearizable")->model = model;
    return 1;
}

static int new_available(lua_State *L) {
    struct fields f = fields_of_argument(L, "available", "available { within = 5 }");
    struct scenario_check *c = checks_push_new(L, CHECK_AVAILABLE, "available");
    c->within_ns = 5 * NS_PER_S;
    fields_seconds(&f, "within", 0.000001, SECONDS_MAX, &c->within_ns);
    fields_boolean(&f, "during", &c->during);
    fields_count(&f, "misses", 0, INT32_MAX, &c->misses);
    fields_end(&f);
    return 1;
}

static const struct checker *require_checker(lua_State *L, const char *name) {
    const struct checker *found = checker_find(name);
    if (found) return found;
    const char *names[CANDIDATE_NAMES_MAX];
    size_t count;
    const struct checker *all = checkers_all(&count);
    if (count > CANDIDATE_NAMES_MAX) count = CANDIDATE_NAMES_MAX;
    for (size_t i = 0; i < count; i++) names[i] = all[i].name;
    fail_unknown_name(L, "check: there is no check", name, names, count);
}

static void require_consistency_model(lua_State *L, const struct checker *c, const char *consistency) {
    if (!c->takes_consistency) script_fail(L, "check: %s does not support consistency models", c->name);
    if (consistency_known(consistency)) return;
    const char *names[CANDIDATE_NAMES_MAX];
    size_t count = 0;
    while (count < CANDIDATE_NAMES_MAX && (names[count] = consistency_name(count)) != NULL) count++;
    fail_unknown_name(L, "check: there is no consistency model", consistency, names, count);
}

/* Appends ":name=value" to the string on top, if the table has the option. A field has _ where the option has -. */
static void append_option(struct fields *f, const struct model_option *option) {
    lua_State *L = f->L;
    char *field = arena_copy(&script_of(L)->arena, option->name, strlen(option->name) + 1);
    for (char *dash; (dash = strchr(field, '-')) != NULL;) *dash = '_';
    if (!fields_any(f, field)) return;
    if (lua_isboolean(L, -1)) {
        lua_pushstring(L, lua_toboolean(L, -1) ? "yes" : "no");
    } else if (lua_type(L, -1) == LUA_TNUMBER) {
        int is_integer;
        lua_Integer number = lua_tointegerx(L, -1, &is_integer);
        if (!is_integer) fields_fail(f, field, "%s must be a whole number, not %s", field, describe_value(L, -1));
        lua_pushfstring(L, "%I", number);
    } else if (lua_type(L, -1) != LUA_TSTRING ||
               strpbrk(lua_tostring(L, -1), option == &initial_option ? "\"\\" : ":")) {
        fields_fail(f, field, "%s cannot be %s", field, describe_value(L, -1));
    } else {
        lua_pushfstring(L, option == &initial_option ? "\"%s\"" : "%s", lua_tostring(L, -1));
    }
    lua_pushfstring(L, "%s:%s=%s", lua_tostring(L, -3), option->name, lua_tostring(L, -1));
    lua_replace(L, -4);
    lua_pop(L, 2);
}

const char *checks_keep_model(lua_State *L, const char *model, const char *consistency) {
    struct history *scratch = history_new();
    struct check_options o = {.consistency = consistency};
    struct error e;
    int failed = model_options_parse(checker_find(model), model, scratch, &o, &e);
    history_free(scratch);
    if (failed) script_fail(L, "check: %s", e.text);
    if (o.initial.kind == VALUE_LIST) script_fail(L, "check: initial must be a number or a string");
    const char *kept = lua_pushfstring(L, "%s%s", checker_find(model)->name, o.settings ? o.settings : "");
    kept = arena_copy(&script_of(L)->arena, kept, strlen(kept) + 1);
    lua_pop(L, 1);
    return kept;
}

/* check("semaphore", { permits = 3 }): selects a built-in check, as listed by `harrow models`. */
static int new_named_check(lua_State *L) {
    const struct checker *checker = require_checker(L, lua_tostring(L, 1));
    const char *consistency = NULL;
    lua_pushvalue(L, 1);
    if (lua_istable(L, 2)) {
        struct fields f = fields_of(L, 2, "check");
        const struct model_option *option;
        for (size_t i = 0; (option = checker_option(checker, i)) != NULL; i++)
            if (option != &consistency_option && option != &time_unit_option) append_option(&f, option);
        bool asked = lua_getfield(L, 2, "consistency") != LUA_TNIL;
        lua_pop(L, 1);
        if ((asked || checker->takes_consistency) && fields_string(&f, "consistency", &consistency))
            require_consistency_model(L, checker, consistency);
        if (f.known_count == 0 && (lua_pushnil(L), lua_next(L, 2)))
            script_fail(L, "check: %s takes no options", checker->name);
        fields_end(&f);
    }
    const char *model = checks_keep_model(L, lua_tostring(L, -1), consistency);
    struct scenario_check *c = checks_push_new(L, CHECK_NAMED, checker->name);
    c->model = model;
    c->consistency = consistency;
    return 1;
}

static int new_lua_check(lua_State *L) {
    lua_settop(L, 2);
    int type = lua_type(L, 2);
    bool named = type == LUA_TNIL || type == LUA_TTABLE;
    if (lua_type(L, 1) != LUA_TSTRING || (!named && type != LUA_TFUNCTION)) {
        script_fail(L, "check: expected the name of a check, as in check(\"sessions\"), or a name and a function, as "
                       "in check(\"name\", function(history) ... end)");
    }
    if (named) return new_named_check(L);
    size_t size;
    const char *name = lua_tolstring(L, 1, &size);
    checks_push_new(L, CHECK_LUA, arena_copy(&script_of(L)->arena, name, size + 1));
    lua_pushvalue(L, 2);
    lua_setiuservalue(L, -2, 1);
    return 1;
}

void checks_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"linearizable", new_linearizable}, {"available", new_available}, {"check", new_lua_check}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}

static void add_check(struct script *s, struct scenario_check check) {
    struct scenario_check *grown = arena_alloc(&s->arena, (s->scenario.checks_count + 1) * sizeof *s->scenario.checks);
    if (s->scenario.checks_count) {
        memcpy(grown, s->scenario.checks, s->scenario.checks_count * sizeof *grown);
    }
    grown[s->scenario.checks_count++] = check;
    s->scenario.checks = grown;
}

static void add_check_named(struct script *s, const char *name) {
    struct scenario_check c = {.kind = CHECK_LINEARIZABLE, .name = name, .model = "", .lua_index = -1};
    if (strcmp(name, "linearizable") != 0) {
        c.kind = CHECK_NAMED;
        c.name = checker_find(name)->name;
        c.model = name;
    }
    add_check(s, c);
}

/* Adds the workload's default checks, for a scenario that lists none. */
static void add_default_checks(struct script *s) {
    if (!s->workload.is_lua) {
        add_check_named(s,
                        s->workload.config.registers ? "rw-register" : workload_kinds[s->workload.config.kind].check);
        return;
    }
    if (!s->workload.checks[0]) s->workload.checks[0] = "linearizable";
    for (uint32_t i = 0; i < WORKLOAD_CHECKS_MAX && s->workload.checks[i]; i++)
        add_check_named(s, s->workload.checks[i]);
}

/* Pops an element of `checks` and adds it. A workload such as append() stands for the check of the same name. */
static void read_check(struct fields *f, lua_Integer number, int functions, int *functions_count) {
    lua_State *L = f->L;
    struct script *s = script_of(L);
    const struct scenario_check *c = luaL_testudata(L, -1, CHECK_TYPE);
    const struct workload_config *w = luaL_testudata(L, -1, WORKLOAD_TYPE);
    if (c) {
        struct scenario_check check = *c;
        if (check.kind == CHECK_LUA || check.kind == CHECK_MODEL) {
            check.lua_index = (*functions_count)++;
            lua_getiuservalue(L, -1, 1);
            lua_rawseti(L, functions, check.lua_index + 1);
        }
        add_check(s, check);
    } else if (w && w->kind != WORKLOAD_REGISTER) {
        add_check_named(s, workload_kinds[w->kind].check);
    } else if (lua_isfunction(L, -1)) {
        fields_fail(f, "checks",
                    "checks: element %lld is a function; call it, as in linearizable(), or give your own check a name: "
                    "check(\"name\", function(history) ... end)",
                    (long long)number);
    } else {
        fields_fail(f, "checks", "checks: element %lld is %s, not a check such as linearizable()", (long long)number,
                    describe_value(L, -1));
    }
    lua_pop(L, 1);
}

void checks_read(struct fields *f) {
    lua_State *L = f->L;
    struct script *s = script_of(L);
    lua_newtable(L);
    int functions = lua_gettop(L), functions_count = 0;
    if (fields_any(f, "checks")) {
        if (!lua_istable(L, -1)) {
            fields_fail(f, "checks", "checks must be a list, as in checks = { linearizable() }, not %s",
                        describe_value(L, -1));
        }
        lua_Integer count = fields_list_length(f, "checks", "{ linearizable() }");
        if (count > 100) fields_fail(f, "checks", "checks: there can be at most 100");
        for (lua_Integer i = 1; i <= count; i++) {
            lua_geti(L, -1, i);
            read_check(f, i, functions, &functions_count);
        }
        lua_pop(L, 1);
    }
    s->scenario.own_checks = s->scenario.checks_count > 0;
    if (!s->scenario.own_checks) add_default_checks(s);
    s->checks_ref = luaL_ref(L, LUA_REGISTRYINDEX);
}
