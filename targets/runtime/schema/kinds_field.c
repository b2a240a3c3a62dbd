/* Reads the field `kinds` of a target file, and divides the nodes of a cluster among the kinds. */
#include "targets/runtime/internal.h"

#include "base/cluster/service_sets.h"

struct node_kind {
    const char *name, *after;
    uint32_t nodes;
    bool not_serving;
};

static void read_negated(const struct schema_reader *r, void *member) {
    *(bool *)member = !lua_toboolean(r->L, -1);
}

/*| @type NodeKind [target-files/target-shapes]
 *| One item of `kinds`: a group of nodes that play the same part in the system.
 *| @option name string = required -- up to 31 letters, digits, `-` and `_`
 *| @option nodes integer = the remaining nodes -- the number of nodes. Only one kind may omit it
 *| @option serves boolean = true -- whether clients connect to these nodes
 *| @option after string -- an earlier kind that must be ready before these nodes start for the first time */
static const struct schema_field kind_fields[] = {
    {"name", SCHEMA_STRING, SCHEMA_AT(struct node_kind, name), .required = true},
    {"nodes", SCHEMA_INTEGER, SCHEMA_AT(struct node_kind, nodes), .low = 1, .high = MEMBERS_MAX},
    {"serves", SCHEMA_BOOLEAN, SCHEMA_AT(struct node_kind, not_serving), .read = read_negated},
    {"after", SCHEMA_STRING, SCHEMA_AT(struct node_kind, after)},
    {},
};
static const struct schema_field kind_item = {.type = SCHEMA_TABLE, .fields = kind_fields};

void kinds_read(const struct schema_reader *r, void *kinds) {
    static const struct schema_field list = {
        .type = SCHEMA_LIST, .item_size = sizeof(struct node_kind), .item = &kind_item, .low = 1, .high = SERVICES_MAX};
    struct kinds *out = kinds;
    struct services *all = &out->smallest;
    const struct node_kind *kind = nullptr;
    for (schema_read_value(r, &list, &kind); kind->name; kind++) {
        const struct service *after = kind->after ? service_named(all, kind->after) : nullptr;
        uint32_t first = services_size(all), count = kind->nodes ? kind->nodes : 1;
        if (!is_short_name(kind->name) || service_named(all, kind->name))
            schema_fail(r, r->field, "kinds: each kind needs a name of its own, of " SHORT_NAME_RULE);
        if (kind->after && !after)
            schema_fail(r, r->field, "kinds: after must name a kind that comes earlier in the list");
        if (!kind->nodes && out->growing) schema_fail(r, r->field, "kinds: only one kind may leave out `nodes`");
        if (first + count > MEMBERS_MAX)
            schema_fail(r, r->field, "kinds: together, they can have at most %u nodes", MEMBERS_MAX);

        struct service *s = &all->list[all->count++];
        *s = (struct service){
            .nodes = first_nodes(count) << first, .needs = after ? after->nodes : 0, .serves = !kind->not_serving};
        strcpy(s->name, kind->name);
        if (!kind->nodes) out->growing = s->nodes;
    }
    if (!services_serving_nodes(all)) schema_fail(r, r->field, "kinds: at least one kind must serve clients");
}

/* Returns the mask of a kind after the growing kind has got `extra` more nodes. The later kinds move up. */
static uint32_t grown(uint32_t nodes, uint32_t growing, uint32_t extra) {
    if (nodes == growing) return first_nodes(extra + 1) << __builtin_ctz(nodes);
    return nodes > growing ? nodes << extra : nodes;
}

int third_party_divide(const struct third_party_target *t, uint32_t size, struct services *out, struct error *e) {
    *out = t->services.count ? t->services : t->kinds.smallest;
    uint32_t least = services_size(out), growing = t->kinds.growing;
    if (!out->count || size == least) return 0;
    if (size < least || !growing)
        return error_set(e,
                         "the %s of %s need %s%u node%s, not %u; give nodes=%u with --set, or after the target's name, "
                         "which overrides --set",
                         t->services.count ? "services" : "kinds", t->name, growing ? "at least " : "", least,
                         plural(least), size, least);
    for (struct service *s = out->list; s < out->list + out->count; s++) {
        s->nodes = grown(s->nodes, growing, size - least);
        s->needs = grown(s->needs, growing, size - least);
    }
    return 0;
}
