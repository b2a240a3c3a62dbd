/* Follows the requests that a check blames: which node got each try, and which faults touched it.
 *
 * A try *uses* its node, the nodes to which that has connected, theirs in turn, and the replicas that have connected
 * to any of them. A fault *touches* the try if it took effect on one of these nodes or on a link between them, during
 * the try or soon after it. One that takes such a node down counts until the last blamed operation begins. That is
 * evidence, and no proof: only shrinking can tell which faults a failure needs. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "base/json.h"
#include "history/fault_names.h"
#include "history/reads.h"
#include "reports/run/run.h"

constexpr uint64_t SOON_NS = NS_PER_S;   /* after a request, or before a crash */
constexpr size_t SEARCHED_MAX = 100'000; /* values, for the last read that has an element */
constexpr uint64_t HELD_UP_FACTOR = 10;  /* times the median try */

/* What a fault did to a request, the most telling first. A request without an answer may be half done, which most bugs
 * need. Next comes the loss of what an answered request had stored. */
enum how : uint8_t {
    HOW_UNANSWERED,
    HOW_LOST_FILES,
    HOW_DOWN_SOON,
    HOW_HELD_UP,
    HOW_CUT,
    HOW_DOWN,
    HOW_CLOCK, /* requests.lua ranks it higher if it touched several requests */
    HOW_DURING,
    HOW_BETWEEN,
    HOW_BEFORE, /* it touched the node of a failure that has no operations */
    HOW_UNTOUCHED,
};
static const struct {
    const char *name;
    int rank; /* the help of `touched` lists the same order */
} hows[] = {{"unanswered", 1}, {"lost_files", 2}, {"down_soon", 3}, {"held_up", 3}, {"cut", 3},
            {"down", 4},       {"clock", 5},      {"during", 5},    {"between", 5}, {"before", 1}};

struct effects {               /* of a fault */
    uint32_t down, lost_files; /* masks of nodes */
    struct try_counts {
        uint32_t all, answered, unanswered, held_up;
    } during[NODES_MAX]; /* the tries of each node that it touched while they lasted */
};

struct follower {
    const struct history *h;
    uint32_t places;
    uint32_t peers[NODES_MAX]; /* the nodes that each uses directly */
    uint32_t used[NODES_MAX];  /* also through others, and the node itself */
    uint64_t *lengths;         /* of the answered tries, sorted */
    size_t answered;
    uint64_t end_ns;         /* of the run */
    uint64_t held_up_ns;     /* a longer try was held up */
    uint64_t last_ns;        /* when the last blamed operation began */
    struct effects *effects; /* by fault */
    const struct logs *logs;
    struct map64 routine_lines;
};

/* If the world does not see connections, each node may use all others, as those of the bundled protocols do. */
static void find_used_nodes(struct follower *f) {
    uint32_t all = first_nodes(f->places), seen = 0;
    EACH_PLACE(node, all) seen |= f->h->callees[node];
    EACH_PLACE(node, all) {
        f->peers[node] |= seen ? all & f->h->callees[node] : all;
        EACH_PLACE(replica, all & f->h->callees[node] & node_siblings(node)) f->peers[replica] |= 1u << node;
    }

    EACH_PLACE(node, all) f->used[node] = f->peers[node] | 1u << node;
    EACH_PLACE(via, all) {
        EACH_PLACE(node, all) f->used[node] |= f->used[node] >> via & 1 ? f->used[via] : 0;
    }
}

/* A node's exit or loss of files counts for the latest of its active faults. */
static void find_effects(struct follower *f) {
    const struct history *h = f->h;
    for (const struct sample *s = h->samples; s < h->samples + h->samples_count; s++) {
        if ((s->kind != SAMPLE_NODE_DOWN && s->kind != SAMPLE_LOSS) || s->node >= f->places) continue;
        for (uint32_t i = h->faults_count; i-- > 0;) {
            const struct fault_record *fault = &h->faults[i];
            if (!(fault->nodes >> s->node & 1) || fault->start_ns > s->time_ns || fault->end_ns < s->time_ns) continue;
            *(s->kind == SAMPLE_LOSS ? &f->effects[i].lost_files : &f->effects[i].down) |= 1u << s->node;
            break;
        }
    }
}

static uint64_t length_ns(const struct try_record *t) {
    return t->end_ns - t->start_ns;
}

static void sort_lengths(struct follower *f) {
    const struct history *h = f->h;
    f->lengths = xcalloc(h->tries_count + (size_t)1, sizeof *f->lengths);
    for (const struct try_record *t = h->tries; t < h->tries + h->tries_count; t++)
        if (t->outcome == TRY_ANSWERED) f->lengths[f->answered++] = length_ns(t);
    qsort(f->lengths, f->answered, sizeof *f->lengths, order_u64);
    f->held_up_ns = f->answered ? HELD_UP_FACTOR * f->lengths[f->answered / 2] : UINT64_MAX;
}

static bool is_on_link(const struct fault_record *fault, uint32_t node, uint32_t others) {
    bool hits = fault->links[node] & others;
    EACH_PLACE(other, others) hits |= fault->links[other] >> node & 1;
    return hits;
}

/* Whether the fault is on the node, or on its links to the clients or to the nodes that it uses. */
static bool hits_node(const struct follower *f, const struct fault_record *fault, uint32_t node) {
    uint32_t clients = first_nodes(FAULT_ENDPOINTS_MAX) & ~first_nodes(f->places);
    return fault->nodes >> node & 1 || is_on_link(fault, node, f->peers[node] | clients);
}

static bool hits_used(const struct follower *f, const struct fault_record *fault, uint32_t node) {
    bool hits = fault->nodes & f->used[node] || hits_node(f, fault, node);
    EACH_PLACE(used, f->used[node]) hits |= is_on_link(fault, used, f->peers[used]);
    return hits;
}

static bool overlaps(const struct fault_record *fault, const struct try_record *t) {
    return fault->start_ns <= t->end_ns && fault->end_ns > t->start_ns;
}

static bool is_unanswered(const struct try_record *t) {
    return t->outcome == TRY_TIMEOUT || t->outcome == TRY_UNKNOWN;
}

/* The nodes that the try uses, and those that use them, such as a worker that takes jobs from the same database. */
static uint32_t sharing_nodes(const struct follower *f, uint32_t node) {
    uint32_t nodes = 0;
    EACH_PLACE(other, first_nodes(f->places)) nodes |= (uint32_t)((f->used[other] & f->used[node]) != 0) << other;
    return nodes;
}

/* A try that was held up before the fault began owes that to another one. */
static bool is_late(const struct follower *f, const struct fault_record *fault, const struct try_record *t) {
    return fault->start_ns > t->start_ns && fault->start_ns - t->start_ns > f->held_up_ns;
}

/* By the names that the nemesis library gives to faults. */
static bool is_named(const struct history *h, const struct fault_record *fault, const char *prefix) {
    return text_begins_with(history_text_bytes(h, fault->name), bytes_str(prefix));
}

static enum how how_during(const struct follower *f, uint32_t fault, const struct try_record *t) {
    const struct fault_record *record = &f->h->faults[fault];
    if (!hits_used(f, record, t->node)) return HOW_UNTOUCHED;
    if (is_named(f->h, record, "clock")) return record->nodes >> t->node & 1 ? HOW_CLOCK : HOW_DURING;
    if (is_late(f, record, t) && !f->effects[fault].down) return HOW_DURING; /* an exit may still end it */
    if (is_unanswered(t)) return HOW_UNANSWERED;
    if (t->outcome == TRY_REFUSED) return HOW_BETWEEN; /* it had no effect */
    bool answers_at_once = is_named(f->h, record, "HTTP error") || is_named(f->h, record, "HTTP abort");
    if (length_ns(t) > f->held_up_ns && !answers_at_once) return HOW_HELD_UP;
    return record->cuts && fault_nodes_hit(record, f->places) >> t->node & 1 ? HOW_CUT : HOW_DURING;
}

/* Returns when a read last returned what the try had added to a set or a list, or else when the try ended. */
static uint64_t last_seen_ns(const struct follower *f, const struct try_record *t) {
    const struct history *h = f->h;
    size_t searched = 0;
    if (!value_is_scalar(h->argument[t->op])) return t->end_ns;
    for (uint32_t op = h->count; op-- > t->op && searched++ < SEARCHED_MAX;) {
        struct value list = h->result[op];
        if (h->f[op] != OP_READ || h->status[op] != OP_OK || h->key[op] != h->key[t->op]) continue;
        for (uint32_t i = 0; list.kind == VALUE_LIST && h->invoke_ns[op] < f->last_ns && i < list.size; i++, searched++)
            if (history_value_equal(h, h->pool[list.first + i], h->argument[t->op]))
                return MAX(h->invoke_ns[op], t->end_ns);
    }
    return t->end_ns;
}

/* A fault that came before the element was last seen has hardly lost it. */
static enum how how_after(const struct follower *f, uint32_t fault, const struct try_record *t, uint64_t seen_ns) {
    const struct fault_record *record = &f->h->faults[fault];
    const struct effects *effects = &f->effects[fault];
    if (record->start_ns > f->last_ns || t->outcome == TRY_REFUSED) return HOW_UNTOUCHED;
    if (operation_is_read(f->h, t->op)) return HOW_UNTOUCHED; /* it has stored nothing */
    if (record->start_ns < seen_ns) return effects->down & f->used[t->node] ? HOW_DOWN : HOW_UNTOUCHED;
    if (effects->lost_files & f->used[t->node]) return HOW_LOST_FILES;

    bool is_soon = record->start_ns - seen_ns <= SOON_NS;
    if (is_soon && effects->down & sharing_nodes(f, t->node)) return HOW_DOWN_SOON;
    if (effects->down & f->used[t->node]) return HOW_DOWN;
    return is_soon && hits_used(f, record, t->node) ? HOW_BETWEEN : HOW_UNTOUCHED;
}

static bool took_effect(const struct fault_record *fault) {
    return !fault->is_left_out && (fault->affected || fault->end_ns == UINT64_MAX);
}

static void count_tries(struct follower *f) {
    const struct history *h = f->h;
    uint32_t first = 0; /* the faults before it have ended before all later tries begin */
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < h->tries_count; i++) longest_ns = MAX(longest_ns, length_ns(&h->tries[i]));
    for (const struct try_record *t = h->tries; t < h->tries + h->tries_count; t++) {
        while (first < h->faults_count && h->faults[first].end_ns < t->end_ns - MIN(longest_ns, t->end_ns)) first++;
        for (uint32_t i = first; t->node < f->places && i < h->faults_count && h->faults[i].start_ns <= t->end_ns;
             i++) {
            if (!overlaps(&h->faults[i], t)) continue;
            struct try_counts *c = &f->effects[i].during[t->node];
            c->all++;
            c->answered += t->outcome == TRY_ANSWERED;
            c->unanswered += is_unanswered(t);
            c->held_up += length_ns(t) > f->held_up_ns;
        }
    }
}

static bool have_same_name(const struct history *h, const struct fault_record *a, const struct fault_record *b) {
    const char *first = history_text(h, a->name), *second = history_text(h, b->name);
    return bytes_equal(bytes_of(first, fault_name_size(first)), bytes_of(second, fault_name_size(second)));
}

/* Several faults often overlap a try that went badly. The one that caused this does the same to most tries of that
 * node, and so do the other faults of its name. A harmless one does it only to those that it shares with the other.
 * Returns that fraction. It counts one more try that went well, so that few tries prove little. */
static double hurt_share(const struct follower *f, uint32_t number, enum how how, uint32_t node) {
    double all = 1, hurt = 0;
    for (uint32_t i = 0; i < f->h->faults_count; i++) {
        const struct fault_record *other = &f->h->faults[i];
        if (!have_same_name(f->h, other, &f->h->faults[number]) || !hits_used(f, other, node)) continue;
        if (hits_node(f, other, node) != hits_node(f, &f->h->faults[number], node)) continue;
        const struct try_counts *c = &f->effects[i].during[node];
        all += c->all;
        hurt += how == HOW_UNANSWERED ? c->unanswered : c->held_up;
    }
    return hurt / all;
}

/* The next three estimate how likely it is that this happens to a request by chance. So they can be compared. */
static double chance_of_delay(const struct follower *f, const struct try_record *t) {
    size_t longer = 0;
    while (longer < f->answered && f->lengths[f->answered - 1 - longer] >= length_ns(t)) longer++;
    return (double)longer / (double)MAX(f->answered, 1);
}

static double chance_of_exit(const struct follower *f, uint64_t within_ns) {
    uint32_t exits = 0;
    for (uint32_t i = 0; i < f->h->faults_count; i++) exits += f->effects[i].down != 0;
    return exits * (double)within_ns / (double)MAX(f->end_ns, 1);
}

static double chance_of_overlap(const struct follower *f, const struct fault_record *fault, uint32_t node) {
    double tries = 0;
    for (uint32_t i = 0; i < f->h->faults_count; i++)
        if (have_same_name(f->h, &f->h->faults[i], fault) && hits_node(f, &f->h->faults[i], node))
            tries += f->effects[i].during[node].answered;
    return tries / (double)MAX(f->answered, 1);
}

/* Returns for which fraction of its length the fault can account. An exit ends a try at once. */
static double covered_share(const struct follower *f, uint32_t number, const struct try_record *t) {
    const struct fault_record *fault = &f->h->faults[number];
    if (f->effects[number].down && !is_late(f, fault, t)) return 1;
    return (double)(MIN(fault->end_ns, t->end_ns) - MAX(fault->start_ns, t->start_ns)) / (double)MAX(length_ns(t), 1);
}

/* A node that only calls others seldom keeps what an answered request has stored. */
static bool hits_only_front_ends(const struct follower *f, const struct fault_record *fault) {
    uint32_t called = 0, calling = 0;
    EACH_PLACE(node, first_nodes(f->places)) {
        called |= f->h->callees[node];
        calling |= (uint32_t)(f->h->callees[node] != 0) << node;
    }
    return fault->nodes && !(fault->nodes & (called | ~calling));
}

/* Orders the touches of one rank; less is more telling. */
static double distance_of(const struct follower *f, uint32_t number, enum how how, const struct try_record *t,
                          uint64_t seen_ns) {
    const struct fault_record *fault = &f->h->faults[number];
    if (how == HOW_UNANSWERED || how == HOW_HELD_UP) {
        double doubt = 1 - hurt_share(f, number, how, t->node) * covered_share(f, number, t);
        return how == HOW_UNANSWERED ? doubt : chance_of_delay(f, t) * (1 + doubt);
    }
    if (how == HOW_CUT || how == HOW_CLOCK) return chance_of_overlap(f, fault, t->node);
    if (overlaps(fault, t)) return !hits_node(f, fault, t->node);

    if (fault->start_ns < seen_ns) return ns_to_seconds(f->end_ns + seen_ns - fault->start_ns); /* after all others */

    uint64_t after_ns = fault->start_ns - seen_ns + (hits_used(f, fault, t->node) ? 0 : SOON_NS / 2);
    if (hits_only_front_ends(f, fault)) after_ns += SOON_NS / 2;
    return how == HOW_DOWN_SOON ? chance_of_exit(f, after_ns) : ns_to_seconds(after_ns);
}

static void add_touch(json_t *all, uint32_t fault, enum how how, double distance) {
    json_array_append_new(all, json_pack("{sI ss si sf}", "fault", (json_int_t)fault, "how", hows[how].name, "rank",
                                         hows[how].rank, "distance", distance));
}

static json_t *touches_of_try(const struct follower *f, const struct try_record *t) {
    json_t *all = json_array();
    uint64_t seen_ns = t->outcome == TRY_REFUSED ? t->end_ns : last_seen_ns(f, t);
    for (uint32_t i = 0; t->node < f->places && i < f->h->faults_count; i++) {
        const struct fault_record *fault = &f->h->faults[i];
        if (!took_effect(fault) || fault->end_ns <= t->start_ns) continue;
        enum how how = overlaps(fault, t) ? how_during(f, i, t) : how_after(f, i, t, seen_ns);
        if (how != HOW_UNTOUCHED) add_touch(all, i, how, distance_of(f, i, how, t, seen_ns));
    }
    return all;
}

/* Trouble follows soon after a fault begins, or after it ends and the node starts again. A fault is the less suspect,
 * the more of its name the node has survived. */
static void add_touches_of_node(const struct follower *f, uint32_t node, uint64_t failure_ns, json_t *all) {
    for (uint32_t i = 0; i < f->h->faults_count && f->h->faults[i].start_ns <= failure_ns; i++) {
        const struct fault_record *fault = &f->h->faults[i];
        bool has_ended = fault->end_ns < failure_ns, is_over = has_ended && !(f->effects[i].down >> node & 1);
        uint64_t since_ns = failure_ns - (has_ended ? fault->end_ns : fault->start_ns);
        bool is_elsewhere = !(fault->nodes >> node & 1);
        /* The effect of a wrong clock is measured at its end, which a node that it has crashed does not see. */
        bool counts = took_effect(fault) || (!has_ended && !is_elsewhere);
        if (!counts || !hits_used(f, fault, node) || (is_over && since_ns > SOON_NS)) continue;

        uint32_t alike = 1;
        for (const struct fault_record *earlier = f->h->faults; earlier < fault; earlier++)
            alike += earlier->nodes == fault->nodes && have_same_name(f->h, earlier, fault);
        uint64_t away_ns = (1u + is_elsewhere) * SOON_NS / 4 + is_over * SOON_NS;
        add_touch(all, i, HOW_BEFORE, alike * ns_to_seconds(since_ns + away_ns));
    }
}

static void add_try(const struct follower *f, const struct try_record *t, json_t *op) {
    json_t *touches = touches_of_try(f, t), *lines = json_array();
    if (t->node < f->places && (is_unanswered(t) || (t->outcome == TRY_ANSWERED && json_array_size(touches))))
        log_lines_during(f->logs, &f->routine_lines, t, f->used[t->node], lines);
    json_array_append_new(json_object_get(op, "tries"),
                          json_pack("{si sf sf ss so so}", "node", node_number(t->node), "start",
                                    ns_to_seconds(t->start_ns), "stop", ns_to_seconds(t->end_ns), "outcome",
                                    history_try_names[t->outcome], "touches", touches, "lines", lines));
}

/* An operation that never ended has no record of its last try, and the earliest releases stored no tries at all. */
static struct try_record whole_operation(const struct run_view *v, uint32_t op) {
    const struct history *h = v->h;
    return (struct try_record){h->invoke_ns[op], MIN(h->complete_ns[op], v->end_ns), op, h->node[op],
                               h->status[op] == OP_OK || h->status[op] == OP_FAIL ? TRY_ANSWERED : TRY_UNKNOWN};
}

/* A user's check may name only the write that was lost, and not the read that lacks it. */
static uint64_t last_request_ns(const struct run_view *v) {
    const struct check_result *c = v->culprit;
    uint32_t last = c->ops[c->ops_count - 1];
    if (last >= v->h->count || (c->ops_count == 1 && !operation_is_read(v->h, last))) return v->end_ns;
    return v->h->invoke_ns[last];
}

static void follow_operations(struct follower *f, const struct run_view *v, json_t *ops) {
    const struct history *h = f->h;
    sort_lengths(f);
    count_tries(f);
    f->last_ns = last_request_ns(v);
    f->routine_lines = log_routine_patterns(h, f->logs);

    struct map64 places = {};
    size_t i;
    json_t *op;
    json_array_foreach(ops, i, op) * map64_put(&places, (uint64_t)json_integer_at(op, "id"), nullptr) = i;
    for (const struct try_record *t = h->tries; t < h->tries + h->tries_count; t++) {
        const uint64_t *place = map64_get(&places, t->op);
        if (place && t->outcome != TRY_SESSION) add_try(f, t, json_array_get(ops, *place));
    }
    json_array_foreach(ops, i, op) {
        struct try_record whole = whole_operation(v, (uint32_t)json_integer_at(op, "id"));
        if (!json_array_size(json_object_get(op, "tries")) && whole.node != NODE_NONE) add_try(f, &whole, op);
    }
    free(f->lengths);
    map64_free(&places);
    map64_free(&f->routine_lines);
}

json_t *requests_follow(const struct run_view *v, uint32_t places, const struct logs *logs, json_t *ops) {
    const struct history *h = v->h;
    struct follower f = {.h = h, .places = MIN(places, NODES_MAX), .end_ns = v->end_ns, .logs = logs};
    f.effects = xcalloc(h->faults_count + (size_t)1, sizeof *f.effects);
    find_used_nodes(&f);
    find_effects(&f);

    json_t *of_nodes = json_array();
    if (json_array_size(ops)) {
        follow_operations(&f, v, ops);
    } else {
        EACH_PLACE(node, v->culprit->nodes & first_nodes(f.places))
            add_touches_of_node(&f, node, v->failure.start_ns, of_nodes);
    }
    free(f.effects);
    return of_nodes;
}
