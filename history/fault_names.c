/* Names faults and the roles of their nodes as a person would. */
#include "history/fault_names.h"

#include <sys/param.h>

#include "base/cluster/members.h"
#include "base/cluster/node_names.h"

constexpr uint32_t GROUPS_NAMED_MAX = 2; /* of a fault that cuts nothing; beyond that, its own description is shorter */

/* By the names that the nemesis library and timelines give to faults. */
static const struct wording {
    const char *name;
    const char *verb;     /* follows the nodes */
    const char *noun;     /* replaces the name */
    bool needs_parameter; /* the name says only what the fault acts on */
} wordings[] = {
    {"kill", "killed"},
    {"destroy", "killed for good"},
    {"restart", "restarted"},
    {"terminate", "terminated"},
    {"pause", "paused"},
    {"slow", "slowed down"},
    {"power loss", "lost power"},
    {"power", "lost power"},
    {"loss", .noun = "packet loss"},
    {"duplicate", .noun = "duplication"},
    {"reorder", .noun = "reordering"},
    {"stall", .noun = "disk stall"},
    {"disk", .needs_parameter = true},
    {"clock", .needs_parameter = true},
    {"link", .needs_parameter = true},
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

/* "n1 n3 clients". The clients of each region follow the nodes. With `by_service`, a service stands for all its nodes:
 * "etcd app-2". */
static void print_endpoints(uint32_t mask, uint32_t slots, bool by_service, struct buffer *out) {
    for (const char *space = ""; mask &= (1u << FAULT_ENDPOINTS_MAX) - 1; space = " ") {
        uint32_t first = (uint32_t)__builtin_ctz(mask), service = node_siblings(first);
        bool is_whole = by_service && *node_service_name(first) && (mask & service) == service;
        if (is_whole || first < slots)
            buffer_printf(out, "%s%s", space, is_whole ? node_service_name(first) : node_name(first).text);
        else if (first == slots)
            buffer_printf(out, "%sclients", space);
        else
            buffer_printf(out, "%sclients-%u", space, first - slots + 1);
        mask &= ~(is_whole ? service : 1u << first);
    }
}

static void print_group(struct group g, bool cuts, uint32_t slots, struct buffer *out) {
    if (!cuts) buffer_printf(out, "%s", g.both_ways ? "between " : "from ");
    print_endpoints(g.senders, slots, true, out);
    if (cuts && g.both_ways && mask_count(g.senders) == 1 && (g.senders | g.receivers) == (1u << slots) - 1) {
        buffer_printf(out, " cut off");
        return;
    }
    buffer_printf(out, " %s ", cuts ? (g.both_ways ? "cut off from" : "cannot send to") : g.both_ways ? "and" : "to");
    print_endpoints(g.receivers, slots, true, out);
}

static void print_groups(const struct group *groups, uint32_t count, bool cuts, uint32_t slots, struct buffer *out) {
    for (uint32_t i = 0; i < count; i++) {
        if (i) buffer_printf(out, ", ");
        print_group(groups[i], cuts, slots, out);
    }
}

static struct wording wording_of(const char *name) {
    for (size_t i = 0; i < sizeof wordings / sizeof *wordings; i++)
        if (bytes_equal(bytes_of(name, fault_name_size(name)), bytes_str(wordings[i].name))) return wordings[i];
    return (struct wording){};
}

/* "packet loss", "disk delay" */
static void print_kind(const char *name, const struct fault_record *f, struct buffer *out) {
    struct wording w = wording_of(name);
    if (w.noun) name = w.noun;
    buffer_append(out, name, fault_name_size(name));
    if (!w.needs_parameter) return;

    buffer_printf(out, "%s", *f->parameters ? " " : " fault");
    for (const char *c = f->parameters; *c && *c != ' ' && *c != ','; c++)
        buffer_printf(out, "%c", *c == '_' ? ' ' : *c);
}

/* For a fault that its links do not describe. */
static void print_with_detail(const char *name, const char *detail, const struct fault_record *f, uint32_t slots,
                              struct buffer *out) {
    struct buffer hit = {};
    print_endpoints(f->nodes, slots, false, &hit);
    if (!*detail) detail = buffer_text(&hit);
    bool names_nodes = hit.size && strncmp(detail, buffer_text(&hit), hit.size) == 0;
    bool names_all = names_nodes && slots > 2 && f->nodes == (1u << slots) - 1;
    const char *verb = *detail ? wording_of(name).verb : nullptr;

    if (!verb) print_kind(name, f, out);
    if (!verb && *detail) buffer_printf(out, "%s", names_nodes ? " on " : ": ");
    buffer_printf(out, "%s%s", names_all ? "all nodes" : "", detail + (names_all ? hit.size : 0));
    if (verb) buffer_printf(out, " %s", verb);
    buffer_free(&hit);
}

void fault_print_name(const struct history *h, const struct fault_record *f, uint32_t slots, struct buffer *out) {
    assert(slots <= FAULT_ENDPOINTS_MAX);
    struct group groups[FAULT_ENDPOINTS_MAX];
    uint32_t between_nodes = f->cuts ? groups_find(f, (1u << slots) - 1, groups) : 0;
    uint32_t count = between_nodes ? between_nodes : groups_find(f, UINT32_MAX, groups);
    const char *name = *history_text(h, f->name) ? history_text(h, f->name) : "fault";
    const char *detail = history_text(h, f->detail);

    if (count && f->cuts) {
        bool has_clients = false;
        for (uint32_t i = 0; i < FAULT_ENDPOINTS_MAX; i++)
            has_clients |= (i < slots ? f->links[i] >> slots : f->links[i]) != 0;
        print_groups(groups, count, true, slots, out);
        if (between_nodes && has_clients) buffer_printf(out, ", also from clients");
    } else if (count && (count <= GROUPS_NAMED_MAX || (!*detail && !f->nodes))) {
        print_kind(name, f, out);
        buffer_printf(out, " ");
        print_groups(groups, count, false, slots, out);
    } else {
        print_with_detail(name, detail, f, slots, out);
    }
}

uint32_t fault_nodes_hit(const struct fault_record *f, uint32_t slots) {
    slots = MIN(slots, NODES_MAX);
    uint32_t hit = f->nodes & first_nodes(slots), most = 0;
    for (uint32_t node = 0; node < slots; node++) {
        uint32_t peers = f->links[node];
        for (uint32_t from = 0; from < FAULT_ENDPOINTS_MAX; from++) peers |= (f->links[from] >> node & 1) << from;
        uint32_t count = mask_count(peers & ~(1u << node));
        if (count > most) hit = 0;
        most = MAX(most, count);
        if (count && count == most) hit |= 1u << node;
    }
    return hit;
}

uint32_t fault_smaller_side(const struct fault_record *f, uint32_t slots) {
    struct group groups[FAULT_ENDPOINTS_MAX];
    return groups_find(f, (1u << slots) - 1, groups) == 1 && groups[0].both_ways ? groups[0].senders : 0;
}

/* A sample at the fault's start is its cause if it is an election, and otherwise its effect. */
uint32_t leaders_before(const struct history *h, const struct fault_record *f, struct leaders_seen *seen) {
    uint32_t leaders = seen->mask;
    for (uint32_t i = seen->samples; i < h->samples_count && h->samples[i].time_ns <= f->start_ns; i++) {
        const struct sample *s = &h->samples[i];
        bool ends_role = s->kind == SAMPLE_ROLE || s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NO_ANSWER;
        ends_role &= s->node < NODES_MAX;

        if (ends_role && s->kind == SAMPLE_ROLE && s->role == ROLE_LEADER)
            leaders = (leaders & ~node_siblings(s->node)) | 1u << s->node;
        else if (ends_role && s->time_ns < f->start_ns)
            leaders &= ~(1u << s->node);
        if (s->time_ns < f->start_ns) *seen = (struct leaders_seen){i + 1, leaders};
    }
    return leaders;
}

struct node_roles node_roles_of(uint32_t nodes, uint32_t leaders) {
    uint32_t led = 0;
    EACH_PLACE(leader, leaders)
        if (mask_count(node_siblings(leader)) > 1) led |= node_siblings(leader);
    return (struct node_roles){nodes & led & leaders, nodes & led & ~leaders};
}

struct node_roles fault_roles(const struct fault_record *f, uint32_t slots, uint32_t leaders) {
    uint32_t hit = fault_nodes_hit(f, slots);
    bool is_everywhere = !f->nodes && hit == first_nodes(MIN(slots, NODES_MAX));
    return node_roles_of(is_everywhere ? 0 : hit, leaders);
}

/* Whether the fault's name has no other nodes than those that it hit, as in "n2 killed" and "n4 cut off". */
static bool names_no_peers(const struct fault_record *f, uint32_t slots, uint32_t hit) {
    if (f->nodes) return true;
    uint32_t all = (1u << slots) - 1;
    return f->cuts && mask_count(hit) == 1 && fault_smaller_side(f, slots) == hit &&
           ((f->links[__builtin_ctz(hit)] | hit) & all) == all;
}

void fault_print_roles(const struct fault_record *f, uint32_t slots, uint32_t leaders, struct buffer *out) {
    struct node_roles r = fault_roles(f, slots, leaders);
    uint32_t hit = fault_nodes_hit(f, slots), named = r.followers == hit ? hit : r.leaders;
    if (!named) return;

    bool is_one = mask_count(named) == 1;
    buffer_printf(out, " (");
    if (named != hit || !names_no_peers(f, slots, hit)) {
        print_endpoints(named, slots, false, out);
        buffer_printf(out, " %s ", is_one ? "was" : "were");
    }
    buffer_printf(out, "%s)", r.leaders ? (is_one ? "the leader" : "leaders") : is_one ? "a follower" : "followers");
}
