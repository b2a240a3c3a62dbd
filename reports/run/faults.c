/* Names faults as a person would: "n4 cut off", "n2 killed", "packet loss between n1 and n2 n3". */
#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "reports/run/run.h"

#define GROUPS_NAMED_MAX 2u /* of a fault that cuts nothing; beyond that, its own description is shorter */

/* By the names that the nemesis library and timelines give to faults. */
static const char *const verbs[][2] = {
    {"kill", "killed"},  {"destroy", "killed for good"}, {"restart", "restarted"},     {"terminate", "terminated"},
    {"pause", "paused"}, {"slow", "slowed down"},        {"power loss", "lost power"}, {"power", "lost power"},
};

struct group { /* senders with the same receivers */
    uint32_t senders, receivers;
    bool both_ways; /* then the senders are the smaller side */
};

/* Considers only the links between the endpoints in the mask. */
static uint32_t groups_find(const struct fault_record *f, uint32_t mask, struct group groups[FAULT_ENDPOINTS_MAX]) {
    uint32_t links[FAULT_ENDPOINTS_MAX], count = 0;
    for (uint32_t i = 0; i < FAULT_ENDPOINTS_MAX; i++) links[i] = mask >> i & 1 ? f->links[i] & mask : 0;
    for (uint32_t i = 0; i < FAULT_ENDPOINTS_MAX; i++) {
        if (!links[i]) continue;
        struct group g = {.receivers = links[i], .both_ways = true};
        for (uint32_t k = 0; k < FAULT_ENDPOINTS_MAX; k++) g.senders |= (uint32_t)(links[k] == g.receivers) << k;
        for (uint32_t k = 0; k < FAULT_ENDPOINTS_MAX; k++)
            if (g.receivers >> k & 1) g.both_ways &= (links[k] & g.senders) == g.senders;
        for (uint32_t k = 0; k < FAULT_ENDPOINTS_MAX; k++) {
            if (g.senders >> k & 1) links[k] = 0;
            if (g.both_ways && g.receivers >> k & 1) links[k] &= ~g.senders;
        }
        bool swaps = g.both_ways && mask_count(g.senders) > mask_count(g.receivers);
        groups[count++] = swaps ? (struct group){g.receivers, g.senders, true} : g;
    }
    return count;
}

/* "n1 n3 clients". The clients of each region follow the nodes. */
static const char *endpoints_text(uint32_t mask, uint32_t nodes) {
    const char *text = "";
    for (uint32_t i = 0; i < FAULT_ENDPOINTS_MAX; i++) {
        if (!(mask >> i & 1)) continue;
        const char *name = i < nodes    ? text_printf("%s", node_name(i).text)
                           : i == nodes ? "clients"
                                        : text_printf("clients-%u", i - nodes + 1);
        text = text_printf("%s%s%s", text, *text ? " " : "", name);
    }
    return text;
}

/* Like endpoints_text, but a service stands for all its nodes: "etcd app-2". */
static const char *side_text(uint32_t mask, uint32_t nodes) {
    const char *text = "";
    while (mask) {
        uint32_t first = (uint32_t)__builtin_ctz(mask), service = node_siblings(first);
        bool is_whole = *node_service_name(first) && (mask & service) == service;
        const char *name = is_whole ? node_service_name(first) : endpoints_text(1u << first, nodes);
        text = text_printf("%s%s%s", text, *text ? " " : "", name);
        mask &= ~(is_whole ? service : 1u << first);
    }
    return text;
}

static const char *group_text(struct group g, bool cuts, uint32_t nodes) {
    const char *senders = side_text(g.senders, nodes), *receivers = side_text(g.receivers, nodes);
    if (!cuts) return text_printf(g.both_ways ? "between %s and %s" : "from %s to %s", senders, receivers);
    if (!g.both_ways) return text_printf("%s cannot send to %s", senders, receivers);
    bool is_alone = mask_count(g.senders) == 1 && (g.senders | g.receivers) == (1u << nodes) - 1;
    return is_alone ? text_printf("%s cut off", senders) : text_printf("%s cut off from %s", senders, receivers);
}

static const char *verb_of(const char *name) {
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
        if (bytes_equal(bytes_of(name, fault_name_size(name)), bytes_str(verbs[i][0]))) return verbs[i][1];
    return nullptr;
}

const char *fault_title(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    assert(nodes <= FAULT_ENDPOINTS_MAX);
    struct group groups[FAULT_ENDPOINTS_MAX];
    bool cuts = f->cuts, has_clients = false;
    for (uint32_t i = 0; i < FAULT_ENDPOINTS_MAX; i++)
        has_clients |= (i < nodes ? f->links[i] >> nodes : f->links[i]) != 0;
    uint32_t between_nodes = cuts ? groups_find(f, (1u << nodes) - 1, groups) : 0;
    uint32_t count = between_nodes ? between_nodes : groups_find(f, UINT32_MAX, groups);
    const char *name = text_or(history_text(h, f->name), "fault"), *links = "";
    const char *hit = endpoints_text(f->nodes, nodes), *detail = text_or(history_text(h, f->detail), hit);
    for (uint32_t i = 0; i < count; i++)
        links = text_printf("%s%s%s", links, i ? ", " : "", group_text(groups[i], cuts, nodes));
    if (count && cuts) return text_printf("%s%s", links, between_nodes && has_clients ? ", also from clients" : "");
    if (count && (count <= GROUPS_NAMED_MAX || !*detail)) return text_printf("%s %s", name, links);
    if (!*detail) return name;
    bool names_nodes = *hit && strncmp(detail, hit, strlen(hit)) == 0;
    if (names_nodes && nodes > 2 && f->nodes == (1u << nodes) - 1)
        detail = text_printf("all nodes%s", detail + strlen(hit));
    if (verb_of(name)) return text_printf("%s %s", detail, verb_of(name));
    return text_printf(names_nodes ? "%s on %s" : "%s: %s", name, detail);
}

/* The first parameter of a cut is `cut`, which its title says. */
const char *fault_further_parameters(const struct fault_record *f) {
    const char *second = f->cuts ? strchr(f->parameters, ' ') : nullptr;
    return !f->cuts ? f->parameters : second ? second + 1 : "";
}

/* Only a colour of the form "#rrggbb" is safe in styles and scripts. */
static const char *fault_colour(const struct history *h, const struct fault_record *f) {
    const char *colour = history_text(h, f->colour);
    bool is_safe = colour[0] == '#' && strspn(colour + 1, "0123456789abcdefABCDEF") == 6 && !colour[7];
    return is_safe ? colour : "#8a94a3";
}

/* A cut between two sides counts as a fault of the smaller one. */
static uint32_t nodes_hit(const struct fault_record *f, uint32_t nodes) {
    struct group groups[FAULT_ENDPOINTS_MAX];
    return groups_find(f, (1u << nodes) - 1, groups) == 1 && groups[0].both_ways ? groups[0].senders : f->nodes;
}

int fault_leader_hit(const struct history *h, const struct fault_record *f, uint32_t nodes, struct leaders_seen *seen) {
    uint32_t leaders = leaders_before(h, f, seen) & nodes_hit(f, nodes);
    return leaders ? node_number((uint8_t)__builtin_ctz(leaders)) : 0;
}

json_t *faults_json(const struct history *h, uint32_t nodes, uint64_t end_ns) {
    json_t *faults = json_array();
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *f = &h->faults[i];
        if (f->is_left_out) continue;
        json_array_append_new(faults,
                              json_pack("{sI so so so so ss sf sf sb sI sI sI}", "id", (json_int_t)i, "title",
                                        raw_text(fault_title(h, f, nodes)), "name",
                                        raw_text(text_or(history_text(h, f->name), "fault")), "detail",
                                        raw_text(history_text(h, f->detail)), "parameters",
                                        raw_text(fault_further_parameters(f)), "colour", fault_colour(h, f), "start",
                                        ns_to_seconds(f->start_ns), "stop", ns_to_seconds(fault_end_ns(f, end_ns)),
                                        "healed", f->end_ns != UINT64_MAX, "nodes", (json_int_t)nodes_hit(f, nodes),
                                        "affected", (json_int_t)f->affected, "offered", (json_int_t)f->offered));
    }
    return faults;
}
