/* Follows the requests that a check blames: which node got each try, and which faults touched it.
 *
 * A try *uses* its node, the nodes to which that has connected, theirs in turn, and the replicas that have connected
 * to any of them. A fault *touches* the try if it took effect on one of these nodes or on a link between them, either
 * during the try, or after it and before the last blamed operation began. That is evidence, and no proof: only
 * shrinking can tell which faults a failure needs. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "base/json.h"
#include "history/reads.h"
#include "reports/run/run.h"

constexpr uint64_t SOON_NS = NS_PER_S;  /* after a request, or before a crash */
constexpr uint64_t HELD_UP_FACTOR = 10; /* times the median try */
constexpr size_t SHARES_MAX = 64;       /* each takes a pass over all tries */
constexpr size_t LOGGED_TRIES_MAX = 12; /* each takes a pass over the log */

/* What a fault did to a request, the most telling first. A request without an answer may be half done, which most bugs
 * need. Next comes the loss of what an answered request had stored. */
enum how : uint8_t {
    HOW_UNANSWERED,
    HOW_LOST_FILES,
    HOW_DOWN_SOON,
    HOW_HELD_UP,
    HOW_CUT,
    HOW_DOWN,
    HOW_DURING,
    HOW_BETWEEN,
    HOW_BEFORE, /* it touched the node of a failure that has no operations */
    HOW_UNTOUCHED,
};
static const char *const how_names[] = {"unanswered", "lost_files", "down_soon", "held_up", "cut",
                                        "down",       "during",     "between",   "before"};

struct touch {
    enum how how;
    double distance; /* orders those with the same `how`; less is more telling */
    uint32_t fault, op;
    uint32_t down, lost_files; /* masks of the nodes to which the fault did that */
};

struct follower {
    const struct history *h;
    uint32_t places;
    uint32_t peers[NODES_MAX]; /* the nodes that each uses directly */
    uint32_t used[NODES_MAX];  /* also through others, and the node itself */
    uint64_t held_up_ns;       /* a longer try was held up */
    uint64_t last_ns;          /* when the last blamed operation began */
    struct touch *touches;     /* the most telling one of each fault */
};

/* If the world does not see connections, each node may use all of its kind, as those of the bundled protocols do. */
static void find_used_nodes(struct follower *f) {
    uint32_t all = first_nodes(f->places), seen = 0;
    EACH_PLACE(node, all) seen |= f->h->callees[node];
    EACH_PLACE(node, all) {
        f->peers[node] |= all & (seen ? f->h->callees[node] : node_siblings(node));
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
            *(s->kind == SAMPLE_LOSS ? &f->touches[i].lost_files : &f->touches[i].down) |= 1u << s->node;
            break;
        }
    }
}

static uint64_t median_try_ns(const struct history *h) {
    uint64_t *lengths = xcalloc(h->tries_count + (size_t)1, sizeof *lengths);
    size_t count = 0;
    for (const struct try_record *t = h->tries; t < h->tries + h->tries_count; t++)
        if (t->outcome == TRY_ANSWERED) lengths[count++] = t->end_ns - t->start_ns;
    qsort(lengths, count, sizeof *lengths, order_u64);
    uint64_t median_ns = lengths[count / 2];
    free(lengths);
    return median_ns;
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

static enum how how_during(const struct follower *f, uint32_t fault, const struct try_record *t) {
    const struct fault_record *record = &f->h->faults[fault];
    if (!hits_used(f, record, t->node)) return HOW_UNTOUCHED;
    if (is_unanswered(t)) return HOW_UNANSWERED;
    if (t->outcome == TRY_REFUSED) return HOW_BETWEEN; /* it had no effect */
    if (t->end_ns - t->start_ns > f->held_up_ns) return HOW_HELD_UP;
    return record->cuts && hits_node(f, record, t->node) ? HOW_CUT : HOW_DURING;
}

static enum how how_after(const struct follower *f, uint32_t fault, const struct try_record *t) {
    const struct fault_record *record = &f->h->faults[fault];
    const struct touch *effects = &f->touches[fault];
    if (record->start_ns > f->last_ns || t->outcome == TRY_REFUSED) return HOW_UNTOUCHED;
    if (effects->lost_files & f->used[t->node]) return HOW_LOST_FILES;

    bool is_soon = record->start_ns - t->end_ns <= SOON_NS;
    if (is_soon && effects->down & sharing_nodes(f, t->node)) return HOW_DOWN_SOON;
    if (effects->down & f->used[t->node]) return HOW_DOWN;
    return is_soon && hits_used(f, record, t->node) ? HOW_BETWEEN : HOW_UNTOUCHED;
}

static bool took_effect(const struct fault_record *fault) {
    return !fault->is_left_out && (fault->affected || fault->end_ns == UINT64_MAX);
}

static void keep_if_telling(struct touch *kept, enum how how, double distance, uint32_t op) {
    if (how > kept->how || (how == kept->how && distance >= kept->distance)) return;
    kept->how = how;
    kept->distance = distance;
    kept->op = op;
}

/* Returns the numbers of the faults that touched the try. A fault on another node counts as that much further away. */
static json_t *follow_try(struct follower *f, const struct try_record *t) {
    json_t *numbers = json_array();
    for (uint32_t i = 0; t->node < f->places && i < f->h->faults_count; i++) {
        const struct fault_record *fault = &f->h->faults[i];
        if (!took_effect(fault) || fault->end_ns <= t->start_ns) continue;
        enum how how = overlaps(fault, t) ? how_during(f, i, t) : how_after(f, i, t);
        if (how == HOW_UNTOUCHED) continue;
        uint64_t after_ns = fault->start_ns > t->end_ns ? fault->start_ns - t->end_ns : 0;
        uint64_t away_ns = hits_node(f, fault, t->node) ? 0 : hits_used(f, fault, t->node) ? SOON_NS / 4 : SOON_NS;
        keep_if_telling(&f->touches[i], how, ns_to_seconds(after_ns + away_ns), t->op);
        json_array_append_new(numbers, json_integer(i));
    }
    return numbers;
}

/* Several faults often overlap a try without an answer. The one that kept it from an answer does that to most of the
 * tries that it touches, but a harmless one only to those that it shares with the other. */
static double answered_share(const struct follower *f, const struct fault_record *fault) {
    uint32_t nodes = 0, touched = 0, answered = 0;
    EACH_PLACE(node, first_nodes(f->places)) nodes |= (uint32_t)hits_used(f, fault, node) << node;
    for (const struct try_record *t = f->h->tries; t < f->h->tries + f->h->tries_count; t++) {
        if (t->node >= f->places || !(nodes >> t->node & 1) || !overlaps(fault, t)) continue;
        touched++;
        answered += t->outcome == TRY_ANSWERED;
    }
    return touched ? (double)answered / touched : 0;
}

/* Trouble follows soon after a fault begins, or after it ends and the node starts again. */
static void follow_node(struct follower *f, uint32_t node, uint64_t failure_ns) {
    for (uint32_t i = 0; i < f->h->faults_count && f->h->faults[i].start_ns <= failure_ns; i++) {
        const struct fault_record *fault = &f->h->faults[i];
        bool has_ended = fault->end_ns < failure_ns;
        uint64_t since_ns = failure_ns - (has_ended ? fault->end_ns : fault->start_ns);
        bool has_restarted = f->touches[i].down >> node & 1;
        if (!took_effect(fault) || !hits_used(f, fault, node) || (has_ended && !has_restarted && since_ns > SOON_NS))
            continue;
        uint64_t away_ns = (hits_node(f, fault, node) ? 0 : SOON_NS / 4) + (has_ended && !has_restarted ? SOON_NS : 0);
        keep_if_telling(&f->touches[i], HOW_BEFORE, ns_to_seconds(since_ns + away_ns), UINT32_MAX);
    }
}

static int order_touches(const void *left, const void *right) {
    const struct touch *a = left, *b = right;
    if (a->how != b->how) return a->how - b->how;
    if (a->distance != b->distance) return a->distance < b->distance ? -1 : 1;
    return a->fault < b->fault ? 1 : -1; /* the later one began nearer to the request */
}

static json_t *touches_json(struct follower *f) {
    size_t count = f->h->faults_count;
    qsort(f->touches, count, sizeof *f->touches, order_touches);
    size_t unanswered = 0;
    while (unanswered < MIN(count, SHARES_MAX) && f->touches[unanswered].how == HOW_UNANSWERED) unanswered++;
    for (size_t i = 0; unanswered > 1 && i < unanswered; i++)
        f->touches[i].distance = answered_share(f, &f->h->faults[f->touches[i].fault]);
    qsort(f->touches, unanswered, sizeof *f->touches, order_touches);

    json_t *all = json_array();
    for (const struct touch *t = f->touches; t < f->touches + count && t->how != HOW_UNTOUCHED; t++)
        json_array_append_new(all, json_pack("{sI ss so*}", "fault", (json_int_t)t->fault, "how", how_names[t->how],
                                             "op", t->op == UINT32_MAX ? nullptr : json_integer(t->op)));
    return all;
}

static void add_try(struct follower *f, const struct logs *logs, const struct try_record *t, json_t *op,
                    size_t *logged) {
    json_t *faults = follow_try(f, t), *lines = json_array();
    bool is_troubled = is_unanswered(t) || (t->outcome == TRY_ANSWERED && json_array_size(faults));
    if (is_troubled && t->node < f->places && ++*logged <= LOGGED_TRIES_MAX)
        log_lines_during(f->h, logs, (struct span){t->start_ns, t->end_ns}, t->node, f->used[t->node], lines);
    json_array_append_new(json_object_get(op, "tries"),
                          json_pack("{si sf sf ss so so}", "node", node_number(t->node), "start",
                                    ns_to_seconds(t->start_ns), "stop", ns_to_seconds(t->end_ns), "outcome",
                                    history_try_names[t->outcome], "faults", faults, "lines", lines));
}

/* An operation that never ended has no record of its last try, and the earliest releases stored no tries at all. */
static struct try_record whole_operation(const struct run_view *v, uint32_t op) {
    const struct history *h = v->h;
    return (struct try_record){h->invoke_ns[op], MIN(h->complete_ns[op], v->end_ns), op, h->node[op],
                               h->status[op] == OP_OK || h->status[op] == OP_FAIL ? TRY_ANSWERED : TRY_UNKNOWN};
}

static void follow_operations(struct follower *f, const struct run_view *v, const struct logs *logs, json_t *ops) {
    const struct history *h = f->h;
    struct map64 places = {};
    size_t i, logged = 0;
    json_t *op;
    json_array_foreach(ops, i, op) {
        *map64_put(&places, (uint64_t)json_integer_at(op, "id"), nullptr) = i;
        f->last_ns = MAX(f->last_ns, h->invoke_ns[json_integer_at(op, "id")]);
    }
    /* A user's check may name only the write that was lost, and not the read that lacks it. */
    if (json_array_size(ops) == 1 && !operation_is_read(h, (uint32_t)json_integer_at(json_array_get(ops, 0), "id")))
        f->last_ns = v->end_ns;

    for (const struct try_record *t = h->tries; t < h->tries + h->tries_count; t++) {
        const uint64_t *place = map64_get(&places, t->op);
        if (place && t->outcome != TRY_SESSION) add_try(f, logs, t, json_array_get(ops, *place), &logged);
    }
    json_array_foreach(ops, i, op) {
        struct try_record whole = whole_operation(v, (uint32_t)json_integer_at(op, "id"));
        if (!json_array_size(json_object_get(op, "tries")) && whole.node != NODE_NONE)
            add_try(f, logs, &whole, op, &logged);
    }
    map64_free(&places);
}

json_t *requests_follow(const struct run_view *v, uint32_t places, const struct logs *logs, json_t *ops) {
    const struct history *h = v->h;
    struct follower f = {.h = h, .places = MIN(places, NODES_MAX), .held_up_ns = HELD_UP_FACTOR * median_try_ns(h)};
    f.touches = xcalloc(h->faults_count + (size_t)1, sizeof *f.touches);
    for (uint32_t i = 0; i < h->faults_count; i++) f.touches[i] = (struct touch){HOW_UNTOUCHED, .fault = i};
    find_used_nodes(&f);
    find_effects(&f);

    follow_operations(&f, v, logs, ops);
    EACH_PLACE(node, json_array_size(ops) ? 0 : v->culprit->nodes & first_nodes(f.places))
        follow_node(&f, node, v->failure.start_ns);
    json_t *all = touches_json(&f);
    free(f.touches);
    return all;
}
