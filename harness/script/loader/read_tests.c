/* The workload tests { ... }, which runs the test commands of the target. */
#include "harness/script/loader/loader.h"

#include "targets/target.h"

#define TESTS_TYPE "tests"
#define CLIENTS_MAX 64 /* each is a process */

struct tests_workload {
    struct tests_config config;
    uint32_t clients;
};

static const struct tests_workload defaults = {{.enabled = true, .pause_ns = NS_PER_S}, 4};

static void set_template(lua_State *L, struct tests_config *c, const char *name) {
    if (strlen(name) >= sizeof c->template) script_fail(L, "tests: the name of the template is too long");
    strcpy(c->template, name);
}

static void push_workload(lua_State *L, struct tests_workload w) {
    *(struct tests_workload *)lua_newuserdatauv(L, sizeof w, 0) = w;
    luaL_newmetatable(L, TESTS_TYPE);
    lua_setmetatable(L, -2);
}

/*| @function tests(options?) -> Workload [workloads/test-workload]
 *| Runs the target's [test commands](applications.md#test-commands), which are your own executables.
 *| @option clients integer = 4 -- how many commands can run at once, up to 64. One client is reserved for `anytime`
 *|   commands, if there are any
 *| @option pause seconds = 1 -- the mean time between two rounds. A round starts one command, or several parallel
 *|   drivers
 *| @option sparse boolean = false -- runs a suite only when a fault begins, and once after the recovery. Hunts use
 *|   this, because a suite often takes most of the CPU time
 *| @option template string = chosen by the seed -- the template whose commands run
 *| @example(own) tests { clients = 8, pause = 0.2 } */
int tests_workload_new(lua_State *L) {
    struct fields f = fields_of_argument(L, "tests", "tests { clients = 4 }");
    struct tests_workload w = defaults;
    const char *template = "";
    fields_count(&f, "clients", 1, CLIENTS_MAX, &w.clients);
    fields_seconds(&f, "pause", 0, 3600, &w.config.pause_ns);
    fields_boolean(&f, "sparse", &w.config.is_sparse);
    fields_string(&f, "template", &template);
    fields_end(&f);
    set_template(L, &w.config, template);
    push_workload(L, w);
    return 1;
}

bool tests_workload_push_default(lua_State *L) {
    const struct target *t = script_of(L)->load.options->given_target;
    bool is_broken = t && !*t->spec; /* the run will report why it cannot be loaded, which says more */
    if (!t || !(is_broken || target_supports(t, "tests"))) return false;
    push_workload(L, defaults);
    return true;
}

/* Returns the call that a shrunk scenario repeats. */
static const char *source_of(struct script *s, const struct tests_config *c) {
    struct buffer text = {};
    buffer_printf(&text, "tests { pause = %.14g%s%s", ns_to_seconds(c->pause_ns), c->is_sparse ? ", sparse = true" : "",
                  *c->template ? ", template = \"" : "");
    for (const char *at = c->template; *at; at++)
        buffer_printf(&text, *at < ' ' || *at == '"' || *at == '\\' ? "\\%03d" : "%c", (uint8_t)*at);
    buffer_printf(&text, "%s }", *c->template ? "\"" : "");
    const char *kept = script_keep(s, (const char *)text.data);
    buffer_free(&text);
    return kept;
}

bool tests_workload_is_sparse(lua_State *L, int at) {
    const struct tests_workload *w = luaL_testudata(L, at, TESTS_TYPE);
    return w && w->config.is_sparse;
}

bool tests_workload_read(struct fields *f, uint32_t clients) {
    const struct tests_workload *w = luaL_testudata(f->L, -1, TESTS_TYPE);
    if (!w) return false;
    struct script *s = script_of(f->L);
    struct scenario *out = &s->scenario;
    if (clients > CLIENTS_MAX) fields_fail(f, "clients", "the workload tests can have at most %d clients", CLIENTS_MAX);
    if (fields_type(f, "operations") != LUA_TNIL)
        fields_fail(f, "operations", "operations cannot be combined with the workload tests");

    out->world.clients = clients ? clients : w->clients;
    out->world.tests = w->config;
    const char *template = params_take_override(s, "template");
    if (template) set_template(f->L, &out->world.tests, template);
    out->workload_source = source_of(s, &out->world.tests);
    if (fields_type(f, "min_ops") == LUA_TNIL) out->min_ops = 1;
    s->workload.rate = s->workload.keys = -1;
    return true;
}
