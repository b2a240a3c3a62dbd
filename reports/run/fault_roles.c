/* Names a fault by the role that its nodes had when it began: "the kill of the leader". */
#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "reports/run/run.h"

/* By the names that the nemesis library and timelines give to faults. */
static const char *const nouns[][2] = {
    {"kill", "kill"},         {"pause", "pause"},           {"restart", "restart"},  {"terminate", "shutdown"},
    {"isolate", "isolation"}, {"power loss", "power loss"}, {"power", "power loss"},
};

static const char *noun_of(const char *name) {
    size_t size = fault_name_size(name);
    for (size_t i = 0; i < sizeof nouns / sizeof *nouns; i++)
        if (strlen(nouns[i][0]) == size && strncmp(name, nouns[i][0], size) == 0) return nouns[i][1];
    return nullptr;
}

/* Returns the nodes that the fault hit, or that it cut off from all others. */
static uint32_t victims(const struct fault_record *f, uint32_t nodes) {
    uint32_t all = (1u << nodes) - 1, hit = f->nodes;
    EACH_PLACE(node, f->cuts && nodes > 2 ? all : 0)
        if (((f->links[node] | 1u << node) & all) == all) hit |= 1u << node;
    return hit;
}

static uint32_t followers_before(const struct history *h, uint64_t time_ns, uint32_t nodes) {
    uint32_t followers = 0;
    for (const struct sample *s = h->samples; s < h->samples + h->samples_count && s->time_ns < time_ns; s++) {
        if (s->node >= nodes || (s->kind != SAMPLE_ROLE && s->kind != SAMPLE_NODE_DOWN && s->kind != SAMPLE_NO_ANSWER))
            continue;
        followers &= ~(1u << s->node);
        if (s->kind == SAMPLE_ROLE && s->role == ROLE_FOLLOWER) followers |= 1u << s->node;
    }
    return followers;
}

struct fault_role fault_role_of(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    int leader = fault_leader_hit(h, f, nodes, &(struct leaders_seen){});
    uint32_t hit = victims(f, nodes);
    struct fault_role r = {};
    if (leader)
        r = (struct fault_role){1u << (leader - 1), true};
    else if (hit && !(hit & ~followers_before(h, f->start_ns, nodes)))
        r = (struct fault_role){hit};
    EACH_PLACE(node, r.nodes)
        r.names = text_printf("%s%s%s", r.names ? r.names : "", r.names ? " " : "", node_name(node).text);

    const char *noun = r.nodes && r.nodes == hit ? noun_of(history_text(h, f->name)) : nullptr;
    const char *whom = r.is_leader ? "the leader" : mask_count(hit) == 1 ? "a follower" : "followers";
    if (noun) r.phrase = text_printf("the %s of %s", noun, whom);
    return r;
}

const char *fault_title_with_role(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    struct fault_role r = fault_role_of(h, f, nodes);
    const char *title = fault_title(h, f, nodes);
    if (!r.nodes) return title;
    if (!r.is_leader) return text_printf("%s (%s)", title, mask_count(r.nodes) == 1 ? "a follower" : "followers");
    if (r.nodes == victims(f, nodes)) return text_printf("%s (the leader)", title);
    return text_printf("%s (%s was the leader)", title, r.names);
}
