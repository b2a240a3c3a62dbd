/* Gives reports the names of faults from history/fault_names.h, as temporary texts and as JSON. */
#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "reports/run/run.h"

/* By the names that the nemesis library and timelines give to faults. */
static const char *const nouns[][2] = {
    {"kill", "kill"},         {"pause", "pause"},           {"restart", "restart"},  {"terminate", "shutdown"},
    {"isolate", "isolation"}, {"power loss", "power loss"}, {"power", "power loss"},
};

static const char *noun_of(const char *name) {
    for (size_t i = 0; i < sizeof nouns / sizeof *nouns; i++)
        if (bytes_equal(bytes_of(name, fault_name_size(name)), bytes_str(nouns[i][0]))) return nouns[i][1];
    return nullptr;
}

const char *fault_title(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    struct buffer text = {};
    fault_print_name(h, f, nodes, &text);
    return text_finish(&text);
}

const char *fault_title_with_role(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    struct buffer text = {};
    fault_print_name(h, f, nodes, &text);
    fault_print_roles(f, nodes, leaders_before(h, f, &(struct leaders_seen){}), &text);
    return text_finish(&text);
}

struct fault_role fault_role_of(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    struct node_roles roles = fault_roles(f, nodes, leaders_before(h, f, &(struct leaders_seen){}));
    uint32_t hit = fault_nodes_hit(f, nodes);
    struct fault_role r = {roles.followers == hit ? hit : roles.leaders, roles.leaders != 0};
    EACH_PLACE(node, r.nodes)
        r.names = text_printf("%s%s%s", r.names ? r.names : "", r.names ? " " : "", node_name(node).text);

    const char *noun = r.nodes && r.nodes == hit ? noun_of(history_text(h, f->name)) : nullptr;
    const char *one = r.is_leader ? "the leader" : "a follower", *many = r.is_leader ? "leaders" : "followers";
    if (noun) r.phrase = text_printf("the %s of %s", noun, mask_count(hit) == 1 ? one : many);
    return r;
}

/* The first parameter of a cut is `cut`, which its title says. */
const char *fault_further_parameters(const struct fault_record *f) {
    const char *second = f->cuts ? strchr(f->parameters, ' ') : nullptr;
    return !f->cuts ? f->parameters : second ? second + 1 : "";
}

/* The parameters of lost replies are how harrow injects them: with a filter for packets that carry data. */
static const char *shown_parameters(const struct history *h, const struct fault_record *f) {
    return strcmp(history_text(h, f->name), "lost replies") == 0 ? "" : fault_further_parameters(f);
}

/* Only a colour of the form "#rrggbb" is safe in styles and scripts. */
static const char *fault_colour(const struct history *h, const struct fault_record *f) {
    const char *colour = history_text(h, f->colour);
    bool is_safe = colour[0] == '#' && strspn(colour + 1, "0123456789abcdefABCDEF") == 6 && !colour[7];
    return is_safe ? colour : "#8a94a3";
}

/* On the page, a fault of links belongs to nodes only if it sets them apart from the others. */
static uint32_t nodes_in_lanes(const struct fault_record *f, uint32_t nodes) {
    return fault_smaller_side(f, nodes) ? fault_smaller_side(f, nodes) : f->nodes;
}

json_t *faults_json(const struct history *h, uint32_t nodes, uint64_t end_ns) {
    json_t *faults = json_array();
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *f = &h->faults[i];
        if (f->is_left_out) continue;
        json_array_append_new(
            faults,
            json_pack("{sI so so so so ss sf sf sb sI sI sI}", "id", (json_int_t)i, "title",
                      raw_text(fault_title(h, f, nodes)), "name", raw_text(text_or(history_text(h, f->name), "fault")),
                      "detail", raw_text(history_text(h, f->detail)), "parameters", raw_text(shown_parameters(h, f)),
                      "colour", fault_colour(h, f), "start", ns_to_seconds(f->start_ns), "stop",
                      ns_to_seconds(fault_end_ns(f, end_ns)), "healed", f->end_ns != UINT64_MAX, "nodes",
                      (json_int_t)nodes_in_lanes(f, nodes), "affected", (json_int_t)f->affected, "offered",
                      (json_int_t)f->offered));
    }
    return faults;
}
