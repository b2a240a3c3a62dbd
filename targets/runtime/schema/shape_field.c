/* Reads the field `shape` of a target file, and calls its `group_of`. */
#include "targets/runtime/schema/shape_field.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/failover.h"
#include "base/cluster/members.h"
#include "targets/runtime/internal.h"

#define GROUP_OF "group_of" /* also its key in the registry */

struct shape_reader {
    struct state state;
    struct third_party_cluster cluster;
    char **settings;
};

struct written_group { /* or the defaults of all groups */
    const char *name;
    uint32_t nodes, voters, quorum, required;
    uint8_t leaders;
    struct duty serves, serves_reads;
};

struct written_shape {
    struct written_group defaults; /* first, so that the same rows read both */
    struct written_group *groups;
    size_t groups_count;
    bool has_keys;
};

static uint32_t all_nodes(lua_State *L) {
    return first_nodes(state_of(L)->cluster->size);
}

static void read_nodes(const struct schema_reader *r, void *mask) {
    lua_State *L = r->L;
    uint32_t size = state_of(L)->cluster->size;
    size_t count = lua_rawlen(L, -1);
    if (!count) schema_fail(r, r->field, "%s must be a list of nodes, such as { 1, 2, 3 }", r->name);
    for (size_t i = 1; i <= count; i++, lua_pop(L, 1)) {
        if (lua_rawgeti(L, -1, (lua_Integer)i) == LUA_TTABLE) {
            lua_getfield(L, -1, "id");
            lua_remove(L, -2);
        }
        lua_Integer number = lua_tointeger(L, -1);
        if (!lua_isnumber(L, -1))
            schema_fail(r, r->field, "%s has '%s'; write the number of a node, such as 1", r->name,
                        luaL_tolstring(L, -1, nullptr));
        if (number < 1 || number > (lua_Integer)size)
            schema_fail(r, r->field,
                        "%s has %s, but the nodes of this cluster have the numbers 1 to %u; set `nodes`, "
                        "or make `shape` a function of the cluster",
                        r->name, luaL_tolstring(L, -1, nullptr), size);
        *(uint32_t *)mask |= 1u << (number - 1);
    }
}

static void read_duty(const struct schema_reader *r, void *member) {
    struct duty *d = member;
    const char *word = lua_type(r->L, -1) == LUA_TSTRING ? lua_tostring(r->L, -1) : "";
    d->is_declared = true;
    if (lua_istable(r->L, -1))
        read_nodes(r, &d->nodes);
    else if (strcmp(word, "all") == 0)
        d->nodes = all_nodes(r->L);
    else if (strcmp(word, "any") != 0)
        schema_fail(r, r->field, "%s must be \"all\", \"any\" or a list of nodes", r->name);
}

static const char *const leader_counts[] = {"none", "one", "any", nullptr};

static void read_leaders(const struct schema_reader *r, void *choice) {
    *(uint8_t *)choice += LEADERS_NONE;
}

#define AT(member) SCHEMA_AT(struct written_group, member)

/*| @type ShapeGroup [target-files/target-shapes]
 *| One item of a shape's `groups`: the replicas of one shard, or one tier of a system.
 *| @option nodes (integer|Node)[] = required -- its nodes
 *| @option name string|integer = its position in the list -- what `group_of` and the results call it
 *| @option voters (integer|Node)[] = as in the shape -- those of its nodes that count towards a quorum
 *| @option quorum integer = as in the shape -- how many voters it needs to serve
 *| @option required (integer|Node)[] = as in the shape -- those of its nodes without which it cannot serve
 *| @option leaders "none"|"one"|"any" = as in the shape -- how many of its nodes lead
 *| @option serves "all"|"any"|(integer|Node)[] = as in the shape -- the nodes that must serve its keys
 *| @option serves_reads "all"|"any"|(integer|Node)[] = as for serves -- the same for reads */
static const struct schema_field group_fields[] = {
    {"nodes", SCHEMA_TABLE, AT(nodes), .read = read_nodes, .required = true},
    {"name", SCHEMA_TEXT, AT(name)},
    {"voters", SCHEMA_TABLE, AT(voters), .read = read_nodes},
    {"quorum", SCHEMA_INTEGER, AT(quorum), .low = 1, .high = MEMBERS_MAX},
    {"required", SCHEMA_TABLE, AT(required), .read = read_nodes},
    {"leaders", SCHEMA_CHOICE, AT(leaders), .choices = leader_counts, .read = read_leaders},
    {"serves", SCHEMA_ANY, AT(serves), .read = read_duty},
    {"serves_reads", SCHEMA_ANY, AT(serves_reads), .read = read_duty},
    {},
};
static const struct schema_field group_item = {.type = SCHEMA_TABLE, .fields = group_fields};

/*| @type Shape [target-files/target-shapes]
 *| What the nodes of a system owe. With `groups`, the first six fields are the defaults of each group.
 *| @option voters (integer|Node)[] = all nodes -- the nodes that count towards a quorum
 *| @option quorum integer = a majority -- how many voters the system needs to serve
 *| @option required (integer|Node)[] = none -- the nodes that every quorum must include
 *| @option leaders "none"|"one"|"any" = guessed -- how many nodes lead once the system has recovered
 *| @option serves "all"|"any"|(integer|Node)[] = guessed -- the nodes that must serve requests: all that clients
 *|   connect to, any one of them, or those in the list
 *| @option serves_reads "all"|"any"|(integer|Node)[] = as for serves -- the same for reads
 *| @option groups ShapeGroup[] -- the shards or tiers. By default, `kinds` and the `group` in `status` divide the nodes
 *| @option group_of fun(key: string): string|integer -- returns the name of the group that holds a key */
static const struct schema_field shape_fields[] = {
    {"voters", SCHEMA_TABLE, AT(voters), .read = read_nodes},
    {"quorum", SCHEMA_INTEGER, AT(quorum), .low = 1, .high = MEMBERS_MAX},
    {"required", SCHEMA_TABLE, AT(required), .read = read_nodes},
    {"leaders", SCHEMA_CHOICE, AT(leaders), .choices = leader_counts, .read = read_leaders},
    {"serves", SCHEMA_ANY, AT(serves), .read = read_duty},
    {"serves_reads", SCHEMA_ANY, AT(serves_reads), .read = read_duty},
    {"groups", SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct written_shape, groups), .item = &group_item, .low = 1,
     .high = SHAPE_GROUPS_MAX},
    {"group_of", SCHEMA_FUNCTION, SCHEMA_AT(struct written_shape, has_keys)},
    {},
};

static int find_group(const struct shape *s, const char *name) {
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->groups[i].name, name) == 0) return (int)i;
    return -1;
}

static struct duty first_declared(struct duty a, struct duty b) {
    return a.is_declared ? a : b;
}

static void add_group(const struct schema_reader *r, const struct written_group *own, const struct written_group *all,
                      struct shape *s) {
    struct duty serves = first_declared(own->serves, all->serves);
    struct duty reads =
        first_declared(first_declared(own->serves_reads, own->serves), first_declared(all->serves_reads, serves));
    uint32_t nodes = own->nodes ? own->nodes : all_nodes(r->L);
    struct shape_group g = {.nodes = own->nodes,
                            .voters = own->voters ? own->voters : all->voters & nodes,
                            .quorum = own->quorum ? own->quorum : all->quorum,
                            .required = own->required ? own->required : all->required & nodes,
                            .leaders = own->leaders ? own->leaders : all->leaders,
                            .duties = {reads, serves, serves}};
    const char *name = own->name ? own->name : lua_pushfstring(r->L, "%d", (int)s->count + 1);
    if (!is_short_name(name) || find_group(s, name) >= 0)
        schema_fail(r, "groups", "each group needs a name of its own, of " SHORT_NAME_RULE);
    snprintf(g.name, sizeof g.name, "%s", name);
    if (!own->name) lua_pop(r->L, 1);

    uint32_t voters = mask_count(g.voters ? g.voters : nodes);
    if (g.voters & ~nodes || (all->voters && !g.voters))
        schema_fail(r, "groups", "the voters of group %s must be some of its nodes", g.name);
    if (g.required & ~nodes)
        schema_fail(r, "groups", "the required nodes of group %s must be some of its nodes", g.name);
    if (g.quorum > voters)
        schema_fail(r, own->nodes ? "groups" : "quorum", "a quorum of %u is impossible with %u voter%s", g.quorum,
                    voters, plural(voters));
    if (state_of(r->L)->cluster->spares && group_is_fixed(&g))
        schema_fail(r, nullptr,
                    "`groups`, `voters`, `quorum` and `required` are fixed, but this scenario changes the membership; "
                    "remove them, so that harrow uses `list_members`");
    s->groups[s->count++] = g;
}

static int read_shape(lua_State *L) {
    struct shape *s = lua_touserdata(L, 1);
    state_push_file(L);
    if (lua_getfield(L, -1, "shape") == LUA_TFUNCTION) {
        state_push_cluster(L);
        lua_call(L, 1, 1);
    }
    if (lua_isnil(L, -1)) return 0;

    struct schema_reader r = result_reader(L, "shape");
    struct written_shape written = {};
    if (!lua_istable(L, -1))
        schema_fail(&r, nullptr, "expected a table such as { leaders = \"one\", serves = \"all\" }");
    schema_read(&r, shape_fields, &written);
    if (written.has_keys && !written.groups) schema_fail(&r, GROUP_OF, "`group_of` needs `groups`");
    if (!written.groups) add_group(&r, &written.defaults, &written.defaults, s);
    for (size_t i = 0; i < written.groups_count; i++) add_group(&r, &written.groups[i], &written.defaults, s);

    s->has_keys = written.has_keys;
    lua_getfield(L, -1, GROUP_OF);
    lua_setfield(L, LUA_REGISTRYINDEX, GROUP_OF);
    return 0;
}

static int call_file(struct state *s, lua_CFunction body, void *arg, struct error *e) {
    s->io_refusal = "`shape` and its `group_of` cannot use the network or run commands";
    state_begin(s, state_now(s) + THIRD_PARTY_LOAD_NS);
    return state_protect(s, body, arg, e);
}

static void close_reader(struct declared_shape *d) {
    if (!d->reader) return;
    state_close(&d->reader->state);
    third_party_settings_free(d->reader->settings);
    free(d->reader);
    d->reader = nullptr;
}

int declared_shape_open(struct declared_shape *d, const struct third_party_target *t, const char *spec, uint32_t size,
                        uint32_t spares, struct error *e) {
    assert(!d->reader && !d->shape.count);
    if (!t || !t->has_shape) return 0;
    if (third_party_divide(t, size, &(struct services){}, e)) return -1;

    struct shape_reader *r = d->reader = xcalloc(1, sizeof *r);
    r->settings = third_party_settings(t, spec, e);
    r->cluster = (struct third_party_cluster){size, spares, .settings = (const char *const *)r->settings};
    if (!r->settings || state_open(&r->state, t, &r->cluster, -1, e) || call_file(&r->state, read_shape, &d->shape, e))
        return -1;
    if (!d->shape.has_keys) close_reader(d);
    return 0;
}

void declared_shape_close(struct declared_shape *d) {
    close_reader(d);
    d->shape.count = 0;
    d->shape.has_keys = false;
}

uint64_t shape_assumed_failover_ns(const struct shape *declared, const struct third_party_target *t) {
    if (!declared->count || t->failover_ns || !third_party_supports(t, "failover")) return 0;
    return MAX(FAILOVER_DEFAULT_NS, t->recovery_ns);
}

struct key_query {
    const struct shape *shape;
    struct third_party_value key;
    int group;
};

static int call_group_of(lua_State *L) {
    struct key_query *q = lua_touserdata(L, 1);
    const char *key = q->key.kind == THIRD_PARTY_INT
                          ? lua_pushfstring(L, "%I", (lua_Integer)q->key.integer)
                          : lua_pushlstring(L, (const char *)q->key.string.data, q->key.string.size);
    lua_getfield(L, LUA_REGISTRYINDEX, GROUP_OF);
    lua_pushvalue(L, -2);
    lua_call(L, 1, 1);

    const char *name = luaL_tolstring(L, -1, nullptr);
    struct schema_reader r = result_reader(L, "shape");
    q->group = find_group(q->shape, name);
    if (q->group < 0)
        schema_fail(&r, GROUP_OF, "group_of(\"%.60s\") returned %.60s; return the name of a group, such as %s", key,
                    name, q->shape->groups[0].name);
    return 0;
}

int declared_group_of(struct declared_shape *d, struct third_party_value key, struct error *e) {
    struct key_query q = {&d->shape, key};
    return call_file(&d->reader->state, call_group_of, &q, e) ? -1 : q.group;
}
