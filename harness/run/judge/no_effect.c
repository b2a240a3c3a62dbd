/* Says why a fault had no effect, and what to do about it. It uses only what the run has recorded: what the fault could
 * have affected (see struct fault_evidence), and the roles of the nodes while it lasted. */
#include "harness/run/judge/judge.h"

static const struct advice {
    const char *unit;     /* what the fault could have affected */
    const char *idle;     /* what its nodes did if there was none of that */
    const char *for_idle; /* what to do then */
    const char *for_miss; /* what to do if there was some */
} advice[FAULT_KINDS] = {
    [FAULT_LINK] = {"packet", .for_miss = "make it stronger, or let it last longer"},
    [FAULT_PAUSE] = {"input", "got no message or timer", "let it last longer", "let it last longer"},
    [FAULT_SLOW] = {"input", "had nothing to do", "let it last longer", "make it stronger"},
    [FAULT_CLOCK] = {"clock reading", "never read the clock", "let it last longer", "make the error larger"},
    [FAULT_DISK] = {"disk call", "made no disk call of that kind",
                    "let it last longer, or let it span writes or a restart",
                    "make it stronger or longer; a fault of reads may need a restart, at which a node reads its disk"},
    [FAULT_PREEMPT] = {"call", "made no call at which a thread can be held", "let it last longer",
                       "let it last longer"},
    [FAULT_DNS] = {"lookup", "had no part in a lookup", "let it span a restart or a broken connection",
                   "let it last longer"},
    [FAULT_LIE] = {"message", "sent no message that it is about", "check the name of the message, or pick another node",
                   "make it stronger, or let it last longer"},
};

/* Returns the nodes that had this role for the whole time of the fault, or at some time of it. */
static uint32_t nodes_in_role(const struct facts *f, const struct fault_record *fault, uint8_t role, bool throughout) {
    uint64_t end_ns = fault->end_ns < f->end_ns ? fault->end_ns : f->end_ns;
    uint32_t nodes = 0;
    for (size_t i = 0; i < f->service.roles_count; i++) {
        const struct role_span *s = &f->service.roles[i];
        bool counts = throughout ? s->from_ns < fault->start_ns && s->to_ns >= end_ns
                                 : s->from_ns <= end_ns && s->to_ns > fault->start_ns;
        if (s->role == role && counts) nodes |= 1u << s->node;
    }
    return nodes;
}

/* A node that is killed before it has started reports nothing, so the faults count, too. */
static uint32_t nodes_down(const struct facts *f, const struct fault_record *fault) {
    uint32_t nodes = nodes_in_role(f, fault, ROLE_DOWN, true);
    for (const struct fault_record *other = f->history->faults; other < fault; other++) {
        const struct fault_scope *scope = &f->scopes[other - f->history->faults];
        if (scope->crashes && other->affected && other->end_ns >= fault->end_ns) nodes |= scope->nodes;
    }
    return nodes;
}

/* Returns the region of a node if all nodes there are among `nodes`, or else NULL. */
static const char *region_within(const struct facts *f, uint32_t node, uint32_t nodes) {
    const struct regions *r = &f->service.regions;
    EACH_PLACE(other, first_nodes(f->nodes) & ~nodes)
        if (r->of_node[other] == r->of_node[node]) return nullptr;
    return r->count ? r->name[r->of_node[node]] : nullptr;
}

/* The followers of a leader usually send each other nothing. */
static void blame_leader(const struct facts *f, uint32_t leaders, uint32_t ends, struct buffer *out) {
    const struct regions *r = &f->service.regions;
    uint32_t leader = (uint32_t)__builtin_ctz(leaders), end = (uint32_t)__builtin_ctz(ends);
    buffer_printf(out, ", because the leader was %s", node_names_of(leaders).text);
    if (r->count) buffer_printf(out, " in %s", r->name[r->of_node[leader]]);

    const char *region = region_within(f, end, ends);
    buffer_printf(out, "; ");
    if (f->nemeses.moves_leader && region)
        buffer_printf(out, "use --set leader=%s, or ", region);
    else if (f->nemeses.moves_leader)
        buffer_printf(out, "use --set leader=%u, or ", end + 1);
    buffer_printf(out, "aim the fault at \"leader\"");
}

static void explain_idle_links(const struct facts *f, uint32_t fault, uint32_t ends, struct buffer *out) {
    const struct fault_record *record = &f->history->faults[fault];
    bool of_nodes = !(ends >> f->nodes);
    if (f->scopes[fault].filters) {
        buffer_printf(out, "no packet on its links matched it; check which packets it selects, or let it last longer");
        return;
    }

    if (of_nodes && mask_count(ends) == 2)
        buffer_printf(out, "no packet used the link between %s and %s", node_names_of(ends & -ends).text,
                      node_names_of(ends & (ends - 1)).text);
    else
        buffer_printf(out, "no packet used its links");

    uint32_t leaders = nodes_in_role(f, record, ROLE_LEADER, false);
    uint32_t down = nodes_down(f, record) & ends;
    if (down && mask_count(ends & ~down) < 2)
        buffer_printf(out, " while %s %s down; start it at another time", node_names_of(down).text,
                      mask_count(down) == 1 ? "was" : "were");
    else if (of_nodes && mask_count(leaders) == 1 && !(leaders & ends) && !f->application.count)
        blame_leader(f, leaders, ends, out);
    else
        buffer_printf(out, "; let it last longer, or aim it at other links");
}

/* A node that finds its disk full may exit before any write has failed. */
static bool has_stopped_node(const struct facts *f, uint32_t fault) {
    for (size_t i = 0; i < f->exits.deliveries_count; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (d->fault != fault || d->kind != DELIVERY_WRITE_ERROR) continue;
        for (size_t k = 0; k < f->exits.exits_count; k++) {
            const struct node_exit *x = &f->exits.exits[k];
            if (x->node == d->node && d->first_ns <= x->time_ns && x->time_ns <= f->history->faults[fault].end_ns &&
                !exit_is_routine(f, x))
                return true;
        }
    }
    return false;
}

bool fault_took_effect(const struct facts *f, uint32_t fault) {
    return f->history->faults[fault].affected || has_stopped_node(f, fault);
}

const struct fallback *fault_refusal(const struct facts *f, uint32_t fault) {
    const struct nemesis_log *log = &f->nemeses.log;
    for (size_t i = 0; i < log->fallbacks_count; i++)
        if (log->fallbacks[i].kind == FALLBACK_NOTE && log->fallbacks[i].nodes & f->scopes[fault].nodes)
            return &log->fallbacks[i];
    return nullptr;
}

void explain_no_effect(const struct facts *f, uint32_t fault, struct buffer *out) {
    const struct fault_record *record = &f->history->faults[fault];
    const struct fault_scope *scope = &f->scopes[fault];
    const struct advice *a = &advice[scope->kind];
    uint32_t ends = 0;
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) ends |= scope->links[i] ? scope->links[i] | 1u << i : 0;
    if (!(ends | scope->nodes)) return;
    if (fault_refusal(f, fault) || f->nemeses.idle_remark) return; /* the check prints these itself */

    struct node_names names = node_names_of(scope->nodes);
    if (scope->changes_members)
        buffer_printf(out, "the membership did not change; the `members` check says why");
    else if (scope->nodes && !(scope->nodes & ~nodes_down(f, record)))
        buffer_printf(out, "%s %s already down; aim it at a node that runs", names.text,
                      mask_count(scope->nodes) == 1 ? "was" : "were");
    else if (record->end_ns == record->start_ns)
        buffer_printf(out, "it ended as soon as it began; let it last longer");
    else if (record->offered && a->unit && (ends || scope->kind != FAULT_LINK)) /* older facts have no kind */
        buffer_printf(out, "it met %lu %s%s, and affected none; %s", record->offered, a->unit, plural(record->offered),
                      a->for_miss);
    else if (ends)
        explain_idle_links(f, fault, ends, out);
    else if (scope->kind == FAULT_DISK && scope->filters)
        buffer_printf(out,
                      "%s used no file on the disk that matches its pattern; check the pattern, or let it last longer",
                      names.text);
    else if (a->idle)
        buffer_printf(out, "%s %s; %s", names.text, a->idle, a->for_idle);
}
