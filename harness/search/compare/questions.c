/* What `harrow tradeoffs` asks, and the comparisons that measure each answer. Evidence with the same scenario and
 * settings shares its runs. */
#include "harness/search/compare/comparison.h"

#include <stdlib.h>

#include "reports/reports.h"
#include "targets/node/catalogue.h"

#define DEFAULT_SEEDS 4u /* fewer seeds cannot tell a difference from noise */
#define COMPARISONS_MAX 32u

enum { EVIDENCE_MAX = 5, EVIDENCE_SETS_MAX = 5, CAVEATS_MAX = 3 };

struct evidence {               /* one figure of one comparison */
    const char *label, *metric; /* `metric` is as in struct compare_row; a latency is that of all operations */
    const char *scenario;       /* a shipped one */
    const char *sets[EVIDENCE_SETS_MAX][2]; /* as for --set: name and value */
    enum { SHOWN, RANKED } use;
    const char *change; /* if set, the answer also gives the ratio to the evidence before, after these words */
    uint32_t warmup_s;  /* 0: leave out only the start */
};
struct caveat { /* is left out unless it applies to a compared protocol */
    bool (*applies)(const struct protocol *p);
    const char *text; /* follows "In raft and vr, ", which names only those that are compared */
};
struct question {
    const char *topic, *text, *method;
    struct caveat caveats[CAVEATS_MAX];
    bool with_session_reads; /* also measures the protocols' settings for sequential reads */
    struct evidence evidence[EVIDENCE_MAX];
};
struct study_input {
    const struct evidence *evidence; /* the first that needs this comparison */
    struct source source;
};

static bool is_leaderless(const struct protocol *p) {
    return p->leaderless;
}

static bool waits_for_all(const struct protocol *p) {
    return p->waits_for_all;
}

static bool reads_on_leader(const struct protocol *p) {
    return !p->leaderless && !p->reads_elsewhere && !p->tolerates_byzantine;
}

static bool tolerates_byzantine(const struct protocol *p) {
    return p->tolerates_byzantine;
}

static bool has_leases(const struct protocol *p) {
    return target_of(p->name)->read_modes >> READ_LEASE & 1;
}

/* clang-format off */
#define QUOTED(text) #text
#define DIGITS(number) QUOTED(number)
#define FULL_LOAD {"clients", DIGITS(FULL_LOAD_CLIENTS)}, {"time", "0.8"}
#define SEVEN_NODES {tolerates_byzantine, "it takes seven nodes to tolerate two faults, so the cluster has seven"}
#define WRITES {"read_share", "0"}
#define MOSTLY_READS {"read_share", "0.95"}
#define STEADY_WRITES {"time", "27"}, {"clients", "400"}, WRITES
#define SLOW(who) STEADY_WRITES, {"who", who}, {"late_after", "0.02"}
#define LOST_LEADERS {"time", "30"}, {"clients", "400"}
#define ONE_CLIENT {"clients", "1"}, {"time", "6"}, {"heartbeat", "0.2"}, {"election_timeout", "0.6"}

static const struct question questions[] = {
    {"Load on the leader", "How many writes can the cluster take, and how much falls on one node?",
     "Five nodes, and " DIGITS(FULL_LOAD_CLIENTS) " clients that never pause. "
     "Each writes a key of its own, or all write the same one. With fewer clients, batches are smaller and the "
     "ranking can change. A node's messages include those of clients.",
     {{is_leaderless, "the CPU time that orders conflicting commands is not simulated"}, SEVEN_NODES},
     .evidence = {
         {"writes at full load", "throughput", "saturation", {FULL_LOAD}, RANKED},
         {"writes to one key at full load", "throughput", "saturation", {FULL_LOAD, {"conflict", "1"}}, RANKED},
         {"busiest node: messages with peers and clients, per write", "busiest_node_messages", "saturation",
          {FULL_LOAD}, RANKED}}},
    {"Scaling of reads", "Do more nodes serve more reads?",
     "The same clients, but 95 % of their operations are linearizable reads, without leases. Only a protocol "
     "that answers reads on every node can gain. That depends on the implementation, so the protocols are not ranked.",
     {{reads_on_leader, "only the leader answers reads"},
      {tolerates_byzantine, "reads are ordered like writes, and three nodes tolerate no Byzantine fault"}},
     .with_session_reads = true,
     .evidence = {
         {"mostly reads, 3 nodes", "throughput", "saturation", {MOSTLY_READS, {"nodes", "3"}, FULL_LOAD}},
         {"mostly reads, 7 nodes", "throughput", "saturation", {MOSTLY_READS, {"nodes", "7"}, FULL_LOAD},
          .change = "From 3 to 7 nodes, throughput changes by a factor of"}}},
    {"Wide-area latency", "How long does a write take when nodes and clients are on three continents?",
     "Five regions with round trips of 21 to 278 ms, each with a node and three clients. 2 % of the writes are on one "
     "common key, or all are. A leader that can hand over is moved to Virginia (va).",
     {{waits_for_all, "a write passes all nodes, which are not ordered by distance, so the seed matters"},
      {tolerates_byzantine, "five nodes tolerate only one fault"}},
     .evidence = {
         {"five regions, median", "latency_p50", "geo-5", {WRITES}, RANKED},
         {"five regions, p99", "latency_p99", "geo-5", {WRITES}},
         {"five regions and one key, median", "latency_p50", "geo-5", {WRITES, {"conflict", "1"}}, RANKED}}},
    {"Failover", "How long does service stop when the most important node dies?",
     "The leader's process is killed every few seconds. Failover is the time until some write is answered again. The "
     "election timeout is 0.3 s for all. For the outage, all clients write one key.",
     {{is_leaderless, "there is no leader, so a random node is killed. The others then wait only for a command that it "
                      "left unfinished, and a timer of the implementation decides how long"},
      SEVEN_NODES},
     .evidence = {
         {"failover", "failover_median", "leader-kill", {LOST_LEADERS}, RANKED},
         {"longest outage of writes to one key", "longest_outage", "leader-kill",
          {LOST_LEADERS, {"keys", "1"}, WRITES}, RANKED}}},
    {"A slow replica", "Do writing clients notice one slow node?",
     "One of five nodes has a slow CPU, then a slow disk, then slow links, for 6 s each. A p99 shows how slow the "
     "worst writes are, but not how many are slow, so it is not ranked then.",
     {{waits_for_all, "a write waits for every node"},
      {is_leaderless, "there is no leader, so a random node is slow in both cases"}, SEVEN_NODES},
     .evidence = {
         {"no slow node, p99", "latency_p99", "calm", {STEADY_WRITES, {"rate", "150"}}, RANKED,
          .warmup_s = 3},
         {"slow follower, p99", "latency_p99", "slow-replica", {SLOW("follower")}, .warmup_s = 3},
         {"slow leader, p99", "latency_p99", "slow-replica", {SLOW("leader")}, .warmup_s = 3},
         {"slow follower, served in 20 ms", "served_in_time", "slow-replica", {SLOW("follower")}, RANKED,
          .warmup_s = 3},
         {"slow leader, served in 20 ms", "served_in_time", "slow-replica", {SLOW("leader")}, RANKED, .warmup_s = 3}}},
    {"Messages for each operation", "How much do the nodes say to each other?",
     "Five nodes, one client and rare heartbeats, so that each message serves one operation. Reads use no lease. At "
     "full load, the metric shows only the size of the batches.",
     {{has_leases, "a read could use a lease, and would then need no message"}, SEVEN_NODES},
     .evidence = {
         {"messages between nodes, per write", "messages_per_op", "saturation", {ONE_CLIENT}, RANKED},
         {"messages between nodes, per read", "messages_per_op", "saturation", {ONE_CLIENT, {"read_share", "1"}},
          RANKED},
         {"messages between nodes, per write at full load", "messages_per_op", "saturation", {FULL_LOAD}}}},
};
/* clang-format on */
enum { QUESTIONS = sizeof questions / sizeof *questions };

static void add_protocol(struct study *s, const struct protocol *p, struct buffer *variants) {
    buffer_printf(&s->protocols, "%s%s", s->protocols_count++ ? "," : "", p->name);
    for (const struct protocol_setting *row = p->settings; row < p->settings + PROTOCOL_SETTINGS_MAX; row++)
        for (const struct protocol_value *v = row->values; v < row->values + PROTOCOL_VALUES_MAX; v++)
            if (v->session_reads) buffer_printf(variants, ",%s:%s=%s", p->name, row->name, v->name);
}

static int list_protocols(struct study *s, const char *given, struct error *e) {
    char *copy = given ? xstrdup(given) : nullptr, *rest = copy;
    struct buffer variants = {};
    int failed = 0;
    for (size_t i = 0; !given && protocol_at(i); i++) add_protocol(s, protocol_at(i), &variants);
    for (const char *name; !failed && (name = strsep(&rest, ","));) {
        if (protocol_find(name) && !strchr(name, ':'))
            add_protocol(s, protocol_find(name), &variants);
        else
            failed = error_set(e, "\"%s\" is not the name of a bundled protocol; use harrow compare for other targets",
                               name);
    }
    if (!failed)
        buffer_printf(&s->with_session_reads, "%s%s", (char *)s->protocols.data,
                      variants.size ? (char *)variants.data : "");
    buffer_free(&variants);
    free(copy);
    return failed;
}

static bool same_runs(const struct evidence *a, const struct evidence *b) {
    for (size_t i = 0; i < EVIDENCE_SETS_MAX && (a->sets[i][0] || b->sets[i][0]); i++)
        for (size_t part = 0; part < 2; part++)
            if (!a->sets[i][part] || !b->sets[i][part] || strcmp(a->sets[i][part], b->sets[i][part]) != 0) return false;
    return strcmp(a->scenario, b->scenario) == 0;
}

/* Finds or prepares the comparison that yields this evidence. Returns NULL after an error. */
static struct compare *compare_for(struct study *s, const struct evidence *v, const char *targets, struct error *e) {
    for (uint32_t i = 0; i < s->count; i++)
        if (same_runs(s->inputs[i].evidence, v) && s->compares[i].names == targets) return &s->compares[i];
    assert(s->count < COMPARISONS_MAX);
    struct study_input *in = &s->inputs[s->count];
    struct compare *k = &s->compares[s->count++];
    in->evidence = v;
    *k = (struct compare){&s->batch, &in->source, s->batch.request, targets};
    k->request.options.warmup_ns = v->warmup_s * NS_PER_S;
    for (size_t i = 0; i < EVIDENCE_SETS_MAX && v->sets[i][0]; i++)
        k->request.sets[k->request.sets_count++] = (struct script_set){v->sets[i][0], v->sets[i][1]};
    return s->batch.load_source(&in->source, v->scenario, e) || compare_prepare(k, e) ? nullptr : k;
}

static json_t *method_json(const struct study *s, const struct question *q) {
    const char *text = q->method;
    for (const struct caveat *c = q->caveats; c < q->caveats + CAVEATS_MAX && c->text; c++) {
        json_t *names = json_array();
        for (const struct target_runs *t = s->compares->sides; t < s->compares->sides + s->protocols_count; t++)
            if (c->applies(protocol_find(t->name))) json_array_append_new(names, json_string(t->name));
        if (json_array_size(names)) text = text_printf("%s In %s, %s.", text, render_text("text.list", names), c->text);
        json_decref(names);
    }
    return json_string(text);
}

static const char *workload_text(const struct evidence *v) {
    const char *text = v->scenario;
    for (size_t i = 0; i < EVIDENCE_SETS_MAX && v->sets[i][0]; i++)
        if (strcmp(v->sets[i][0], "time") != 0) text = text_printf("%s %s=%s", text, v->sets[i][0], v->sets[i][1]);
    return text;
}

static int add_question(struct study *s, const struct question *q, struct error *e) {
    const char *targets = (char *)(q->with_session_reads ? s->with_session_reads : s->protocols).data;
    json_t *evidence = json_array();
    json_array_append_new(s->questions, json_pack("{s:s, s:s, s:n, s:n, s:o}", "topic", q->topic, "question", q->text,
                                                  "method", "answer", "evidence", evidence));
    for (const struct evidence *v = q->evidence; v < q->evidence + EVIDENCE_MAX && v->label; v++) {
        struct compare *k = compare_for(s, v, targets, e);
        if (!k) return -1;
        json_t *o =
            json_pack("{s:s, s:s, s:i}", "label", v->label, "metric", v->metric, "comparison", (int)(k - s->compares));
        json_array_append_new(evidence,
                              with_unprinted(o, json_pack("{s:s, s:b, s:s*}", "workload", workload_text(v), "is_ranked",
                                                          v->use == RANKED, "change", v->change)));
    }
    return 0;
}

int study_prepare(struct study *s, const char *names, struct error *e) {
    struct run_batch *b = &s->batch;
    if (!b->has_seeds) b->seeds = (struct seed_range){1, DEFAULT_SEEDS};
    b->has_seeds = true;
    if (list_protocols(s, names, e)) return -1;
    s->compares = xcalloc(COMPARISONS_MAX, sizeof *s->compares);
    s->inputs = xcalloc(COMPARISONS_MAX, sizeof *s->inputs);
    s->questions = json_array();
    for (uint32_t i = 0; i < QUESTIONS; i++)
        if (add_question(s, &questions[i], e)) return -1;
    return 0;
}

/*| @term tradeoffs-json [json/results]
 *| The result of `harrow tradeoffs`.
 *| @option again string -- the command that repeats the measurements
 *| @option questions object[] -- each `answer` has `evidence`, which names a `metric` and a `comparison` (an index into
 *|   `comparisons`)
 *| @option comparisons object[] -- the comparisons behind the answers
 *| @option notes object[] -- the notes of all runs, each once, as in `notes-json`
 *| @option version string -- the release of harrow */
json_t *study_json(const struct study *s) {
    json_t *comparisons = json_array();
    for (uint32_t i = 0; i < s->count; i++) json_array_append_new(comparisons, compare_json(&s->compares[i], true));
    json_t *command = json_sprintf("harrow tradeoffs --targets %s --seeds %lu..%lu", (char *)s->protocols.data,
                                   s->batch.seeds.first, s->batch.seeds.last);
    json_t *o = json_pack("{s:o, s:O, s:o}", "again", command, "questions", s->questions, "comparisons", comparisons);
    json_t *notes = json_deep_copy(s->batch.notes);
    for (uint32_t i = 0; i < s->count; i++) compare_add_notes(&s->compares[i], "", &notes);
    note_counts_report(notes, o);
    json_decref(notes);
    with_unprinted(o, json_pack("{s:i}", "protocols", s->protocols_count));
    json_t *answers = render_list("compare.tradeoffs.answers", o);
    for (size_t i = 0; i < QUESTIONS; i++) {
        json_object_set_new(json_array_get(s->questions, i), "method", method_json(s, &questions[i]));
        json_object_set(json_array_get(s->questions, i), "answer", json_array_get(answers, i));
    }
    json_decref(answers);
    return o;
}

void study_free(struct study *s) {
    for (uint32_t i = 0; i < s->count; i++) {
        compare_free(&s->compares[i]);
        scenario_source_free(&s->inputs[i].source);
    }
    free(s->compares);
    free(s->inputs);
    buffer_free(&s->protocols);
    buffer_free(&s->with_session_reads);
    json_decref(s->questions);
    json_decref(s->batch.notes);
}
