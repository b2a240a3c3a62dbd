/* PBFT against lies that need a plan, which process.lie would rarely or never tell. Four replicas run with the real
 * driver and store. Messages and syncs take no time, and a test sees each message before it is delivered. */
/* Tier: check */
#include "nemesis/disk.h"
#include "targets/node/catalogue.h"
#include "targets/node/replica.h"
#include "targets/protocols/pbft/pbft.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES = 4, PERIOD = 8, CHUNK_BYTES = 384, TIMEOUT_MS = 300 };
enum { N1, N2, N3, N4 };

struct cluster;
typedef bool censor(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m); /* false drops it */

struct host {
    struct cluster *cluster;
    struct replica *replica;
    struct config config;
    struct sim_disk disk;
    uint64_t timers_ns[REPLICA_TIMERS], sync_cookie, answered;
    uint32_t sync_file;
    bool syncs;
    struct buffer answer; /* to the request `answered` */
};

struct cluster {
    struct host hosts[NODES];
    struct letter {
        uint8_t from, to;
        struct buffer bytes;
    } *letters;
    uint32_t first, count, capacity;
    uint32_t isolated; /* mask */
    censor *censor;
    struct prng prng;
    uint64_t now_ns, requests, watched;
    uint64_t forbidden; /* the digest of a batch for which no correct replica may vote in view 2 */
    bool has_voted_for_it;
    struct buffer scratch; /* for a censor's payload */
};

static void post(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message m) {
    struct letter l = {from, to};
    buffer_reserve(&l.bytes, m.data.size + 128);
    l.bytes.size = pbft_message_encode(&m, l.bytes.data, l.bytes.capacity);
    QUEUE_ROOM(c->letters, c->first, c->count, c->capacity);
    c->letters[c->count++] = l;
}

static void on_send(void *ctx, uint8_t to, uint8_t kind, struct bytes bytes) {
    struct host *h = ctx;
    struct cluster *c = h->cluster;
    struct pbft_message m;
    assert_true(pbft_message_decode(bytes, &m));
    c->has_voted_for_it |= m.kind == PBFT_PREPARE && m.view == 2 && m.digest == c->forbidden;
    if ((c->isolated >> h->config.self | c->isolated >> to) & 1) return;
    if (!c->censor || c->censor(c, h->config.self, to, &m)) post(c, h->config.self, to, m);
}

static void on_timer(void *ctx, uint8_t id, uint64_t delay_ns) {
    struct host *h = ctx;
    h->timers_ns[id] = delay_ns == UINT64_MAX ? UINT64_MAX : h->cluster->now_ns + delay_ns;
}

static void on_answer(void *ctx, uint64_t token, enum status status, uint8_t hint, struct bytes result,
                      uint64_t index) {
    struct host *h = ctx;
    if (status != STATUS_OK || token != h->cluster->watched) return;
    h->answered = token;
    h->answer.size = 0;
    buffer_append(&h->answer, result.data, result.size);
}

static void on_fatal(void *ctx, bool assertion, const char *reason) {
    fail_msg("a replica stopped: %s", reason);
}

static void on_sync(void *ctx, uint32_t file, uint64_t cookie) {
    struct host *h = ctx;
    h->syncs = true;
    h->sync_file = file;
    h->sync_cookie = cookie;
}

static void boot(struct host *h) {
    struct error e;
    memset(h->timers_ns, 0xff, sizeof h->timers_ns);
    struct replica_env env = {h, &h->disk.base, on_send, on_timer, on_answer, on_fatal};
    if (replica_start(h->replica, &h->config, &env, h->cluster->now_ns, &e)) fail_msg("%s", e.text);
}

static struct cluster *cluster_new(const char *bug) {
    struct cluster *c = xcalloc(1, sizeof *c);
    const struct mutant *m = pbft_mutants;
    while (bug && strcmp(m->id, bug) != 0) m++;
    prng_seed(&c->prng, 1, 0);
    c->now_ns = NS_PER_S;
    for (uint8_t i = 0; i < NODES; i++) {
        struct host *h = &c->hosts[i];
        h->cluster = c;
        h->config = (struct config){i,
                                    NODES,
                                    .seed = i,
                                    .election_timeout_ns = TIMEOUT_MS * NS_PER_MS,
                                    .heartbeat_ns = 50 * NS_PER_MS,
                                    .snapshot_entries = PERIOD,
                                    .limits = {256, 1 << 20, CHUNK_BYTES, CHUNK_BYTES + 128, 16, 64}};
        sim_disk_init(&h->disk, &c->prng, on_sync, h);
        h->replica = replica_new(&pbft_protocol, bug ? m : nullptr, &h->config);
        boot(h);
    }
    return c;
}

static void cluster_free(struct cluster *c) {
    for (struct host *h = c->hosts; h < c->hosts + NODES; h++) {
        replica_free(h->replica);
        sim_disk_free(&h->disk);
        buffer_free(&h->answer);
    }
    while (c->first < c->count) buffer_free(&c->letters[c->first++].bytes);
    free(c->letters);
    buffer_free(&c->scratch);
    free(c);
}

static void finish_syncs(struct cluster *c) {
    for (struct host *h = c->hosts; h < c->hosts + NODES; h++) {
        while (h->syncs) {
            h->syncs = false;
            uint64_t cookie = h->sync_cookie;
            replica_synced(h->replica, c->now_ns, cookie, sim_disk_sync_done(&h->disk, h->sync_file, cookie));
        }
    }
}

/* A liar may answer for ever, so only so many messages arrive in a millisecond. */
static void run(struct cluster *c, uint32_t ms) {
    for (; ms > 0; ms--, c->now_ns += NS_PER_MS) {
        for (struct host *h = c->hosts; h < c->hosts + NODES; h++) {
            for (uint8_t id = 0; id < REPLICA_TIMERS; id++) {
                if (h->timers_ns[id] > c->now_ns) continue;
                h->timers_ns[id] = UINT64_MAX;
                replica_timer(h->replica, c->now_ns, id);
            }
        }
        finish_syncs(c);
        for (int left = 100; left > 0 && c->first < c->count; left--) {
            struct letter l = c->letters[c->first++];
            replica_message_of(c->hosts[l.to].replica, c->now_ns, l.from, 0, bytes_of(l.bytes.data, l.bytes.size));
            buffer_free(&l.bytes);
            finish_syncs(c);
        }
    }
}

static void send_command(struct cluster *c, uint32_t receivers, uint64_t number, struct kv_command command) {
    uint8_t bytes[CHUNK_BYTES];
    size_t size = kv_command_encode(&command, bytes, sizeof bytes);
    EACH_PLACE(i, receivers & ~c->isolated)
        replica_request(c->hosts[i].replica, c->now_ns, number, bytes_of(bytes, size));
}

static void request(struct cluster *c, uint32_t receivers, uint64_t number, struct kv_op op) {
    send_command(c, receivers, number, (struct kv_command){.sequence = KV_SEQUENCE_TAGGED | number, 1, {op}});
}

static bool is_answered(const struct cluster *c) {
    int answers = 0;
    for (int i = 0; i < NODES; i++) answers += c->hosts[i].answered == c->watched;
    return answers >= 2;
}

/* Like a client, it tries again each second. Returns whether f + 1 replicas have answered in time. */
static bool is_served(struct cluster *c, struct kv_op op, uint32_t timeouts) {
    c->watched = ++c->requests;
    for (uint32_t ms = 0; ms < timeouts * TIMEOUT_MS && !is_answered(c); ms++) {
        if (ms % 1000 == 0) request(c, mask_of_first(NODES), c->watched, op);
        run(c, 1);
    }
    return is_answered(c);
}

static struct kv_op write_of(const char *value) {
    return (struct kv_op){OP_WRITE, bytes_str("k"), {KV_BYTES, .bytes = bytes_str(value)}};
}

static void write_many(struct cluster *c, uint32_t count) {
    while (count-- > 0) assert_true(is_served(c, write_of("later"), 1));
}

static struct probe probe_of(const struct cluster *c, uint8_t node) {
    struct probe p;
    replica_probe(c->hosts[node].replica, &p);
    return p;
}

/* Afterwards n4 needs a checkpoint of many chunks, and asks n2 first. The checkpoint has "truth" as an old value. */
static struct cluster *with_n4_behind(const char *bug, censor *meanwhile) {
    struct cluster *c = cluster_new(bug);
    c->isolated = 1u << N4;
    c->censor = meanwhile;
    assert_true(is_served(c, (struct kv_op){KV_REVISION}, 1));
    assert_true(is_served(c, write_of("truth"), 1));
    write_many(c, 40 * PERIOD);
    run(c, 200);
    c->isolated = 0;
    return c;
}

static void replace_payload(struct cluster *c, struct pbft_message *m, size_t size) { /* by a copy of this size */
    c->scratch.size = 0;
    buffer_append(&c->scratch, m->data.data, m->data.size);
    while (c->scratch.size < size) buffer_append(&c->scratch, "", 1);
    m->data = bytes_of(c->scratch.data, size);
}

static bool n2_changes_history(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from != N2 || m->kind != PBFT_STATE) return true;
    replace_payload(c, m, m->data.size);
    uint8_t *value = memmem(c->scratch.data, m->data.size, "truth", 5);
    if (value) value[0] = 'b';
    return true;
}

static void hide_seals(struct pbft_message *m) {
    if (m->kind != PBFT_STATUS) return;
    m->status.reports &= (uint16_t)~PBFT_KNOWS_SEALS;
    m->data.size = sizeof(struct pbft_checkpoints);
}

static bool n2_also_hides_its_seals(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from == N2) hide_seals(m);
    return n2_changes_history(c, from, to, m);
}

static bool n4_knows_truth(const char *bug, censor *lie) {
    struct cluster *c = with_n4_behind(bug, nullptr);
    c->censor = lie;
    run(c, 2000);
    assert_true(is_served(c, (struct kv_op){KV_PAST, bytes_str("k"), {KV_COUNTER, 1}}, 1));
    run(c, 10);
    const struct host *n4 = &c->hosts[N4];
    assert_true(n4->answered == c->watched);
    bool knows = memmem(n4->answer.data, n4->answer.size, "truth", 5);
    cluster_free(c);
    return knows;
}

static void a_checkpoint_with_a_false_history_is_refused(void **state) {
    assert_true(n4_knows_truth(nullptr, n2_changes_history));
    assert_true(n4_knows_truth(nullptr, n2_also_hides_its_seals));
    assert_false(n4_knows_truth("pbft/false-history", n2_changes_history));
}

static bool n2_sends_empty_chunks(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from == N2 && m->kind == PBFT_STATE) m->data.size = 0;
    return from != N2 || m->kind == PBFT_STATUS || m->kind == PBFT_STATE;
}

/* It answers every request with a full chunk, also beyond the end. */
static bool n2_sends_endless_chunks(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (to != N2 || m->kind != PBFT_FETCH_STATE) return from != N2 || m->kind == PBFT_STATUS;
    assert_true(m->offset < 100 << 10);
    struct pbft_message chunk = {PBFT_STATE, .view = m->view, .sequence = m->sequence, .offset = m->offset};
    replace_payload(c, &chunk, CHUNK_BYTES);
    post(c, N2, from, chunk);
    return false;
}

static bool n2_sends_chunks_slowly(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    static uint64_t sent_ns;
    if (from != N2 || m->kind != PBFT_STATE) return from != N2 || m->kind == PBFT_STATUS;
    if (c->now_ns - sent_ns < 3 * TIMEOUT_MS * NS_PER_MS) return false;
    sent_ns = c->now_ns;
    return true;
}

/* n2 does not vote, so the others need n4. */
static bool serves_despite_source(const char *bug, censor *lie) {
    struct cluster *c = with_n4_behind(bug, nullptr);
    c->censor = lie;
    bool served = is_served(c, write_of("v"), 50);
    cluster_free(c);
    return served;
}

static void a_source_cannot_drag_out_a_transfer(void **state) {
    assert_true(serves_despite_source(nullptr, n2_sends_empty_chunks));
    assert_true(serves_despite_source(nullptr, n2_sends_endless_chunks));
    assert_true(serves_despite_source(nullptr, n2_sends_chunks_slowly));
    assert_false(serves_despite_source("pbft/endless-transfer", n2_sends_empty_chunks));
    assert_false(serves_despite_source("pbft/endless-transfer", n2_sends_chunks_slowly));
}

static bool n2_pins_two_offers(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from != N2) return true;
    m->status.restoring = to == N1 ? PERIOD : 2 * PERIOD;
    m->status.offer = 0;
    return c->isolated || m->kind == PBFT_STATUS;
}

static void a_liar_cannot_keep_old_checkpoints_on_offer(void **state) {
    struct cluster *c = with_n4_behind(nullptr, n2_pins_two_offers);
    assert_false(is_served(c, write_of("v"), 5)); /* the lie works for a while */
    assert_true(is_served(c, write_of("v"), 30));
    cluster_free(c);
}

/* The primary names reports for a far view in a NEW_VIEW, hands them out, and falls silent. */
static bool serves_after_future_reports(const char *bug) {
    static const struct pbft_report future = {.view = 1000000};
    struct cluster *c = cluster_new(bug);
    uint64_t digest = pbft_digest(pbft_report_bytes(&future)), named[NODES] = {0, digest, digest, digest};
    for (uint8_t to = N2; to < NODES; to++) {
        post(c, N1, to, (struct pbft_message){PBFT_NEW_VIEW, .view = 1, .data = bytes_of(named, sizeof named)});
        for (uint8_t of = N2; of < NODES; of++)
            post(c, N1, to,
                 (struct pbft_message){PBFT_VIEW_CHANGE, of, .view = future.view, .data = pbft_report_bytes(&future)});
    }
    c->isolated = 1u << N1;
    bool served = is_served(c, write_of("v"), 40);
    assert_true(!served || probe_of(c, N2).term == 2);
    cluster_free(c);
    return served;
}

static void reports_for_a_far_view_do_not_displace_real_ones(void **state) {
    assert_true(serves_after_future_reports(nullptr));
    assert_false(serves_after_future_reports("pbft/future-report"));
}

/* n3 gets n4's report, and at once another for the next view. n4 sends n3 nothing else about view 2. */
static bool n4_withdraws_its_report(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    static const struct pbft_report next = {.view = 3};
    if (from != N4 || to != N3 || m->view != 2) return true;
    if (m->kind != PBFT_VIEW_CHANGE) return false;
    post(c, from, to, *m);
    *m = (struct pbft_message){PBFT_VIEW_CHANGE, N4, .view = next.view, .data = pbft_report_bytes(&next)};
    return true;
}

static void a_report_cannot_be_withdrawn(void **state) {
    struct cluster *c = cluster_new(nullptr);
    c->censor = n4_withdraws_its_report;
    c->isolated = 1u << N1;
    run(c, 2 * TIMEOUT_MS);
    assert_int_equal(probe_of(c, N3).term, 2);
    assert_int_equal(probe_of(c, N3).leader, N2);
    cluster_free(c);
}

/* n1 lets only n2 commit the batch that ends a period. Its report then makes that checkpoint the start of view 2. */
static bool n1_leaves_one_checkpoint(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from == N4 && to == N2 && m->kind == PBFT_VIEW_CHANGE) return false; /* as if it were late */
    if (from != N1 || m->kind == PBFT_VIEW_CHANGE || m->kind == PBFT_VIEW_CHANGE_ACK) return true;
    if (m->kind == PBFT_PRE_PREPARE && to == N4) {
        m->data.size = 0;
        m->digest = pbft_digest(m->data);
    }
    return m->view == 1 && m->sequence == PERIOD &&
           (m->kind == PBFT_PRE_PREPARE || (m->kind == PBFT_COMMIT && to == N2));
}

static bool n4_also_misses_new_view(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    return !(to == N4 && m->kind == PBFT_NEW_VIEW) && n1_leaves_one_checkpoint(c, from, to, m);
}

static void assert_serves_after_one_checkpoint(censor *lie) {
    struct cluster *c = cluster_new(nullptr);
    write_many(c, PERIOD - 1);
    run(c, 10);
    c->censor = lie;
    write_many(c, 1);
    assert_int_equal(probe_of(c, N2).applied_index, PERIOD);
    assert_int_equal(probe_of(c, N3).applied_index, PERIOD - 1);

    assert_true(is_served(c, write_of("v"), 10));
    run(c, 5 * TIMEOUT_MS);
    assert_true(probe_of(c, N3).applied_index > PERIOD);
    assert_int_equal(probe_of(c, N3).term, 2);
    cluster_free(c);
}

static void a_view_can_start_at_a_checkpoint_of_one_correct_replica(void **state) {
    assert_serves_after_one_checkpoint(n1_leaves_one_checkpoint);
    assert_serves_after_one_checkpoint(n4_also_misses_new_view);
}

static bool serves_with_false_witness(const char *bug) {
    struct cluster *c = cluster_new(bug);
    for (int64_t stamp = 1; stamp <= 1000; stamp++) {
        uint8_t command[64], batch[80];
        struct kv_command end = {.ops_count = 1, .ops = {{KV_EXPIRE, bytes_str("lease"), {KV_COUNTER, stamp}}}};
        struct writer w = {.data = batch, .capacity = sizeof batch};
        write_bytes(&w, bytes_of(command, kv_command_encode(&end, command, sizeof command)));
        for (uint8_t to = N1; to < N4; to++)
            post(c, N4, to, (struct pbft_message){PBFT_REQUEST, .view = 1, .data = bytes_of(batch, w.size)});
    }
    run(c, 100);
    bool served = true;
    for (int i = 0; i < 1000 && served; i++) served = is_served(c, write_of("v"), 1); /* the ring goes round */
    cluster_free(c);
    return served;
}

static void a_false_witness_cannot_fill_the_queue(void **state) {
    assert_true(serves_with_false_witness(nullptr));
    assert_false(serves_with_false_witness("pbft/full-queue"));
}

static bool n1_ignores_relays(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    return to != N1 || m->kind != PBFT_REQUEST;
}

/* The queue goes round in half a second, long before a request has starved. */
static void a_busy_primary_cannot_ignore_one_client(void **state) {
    struct cluster *c = cluster_new(nullptr);
    c->censor = n1_ignores_relays;
    c->watched = ++c->requests;
    for (uint32_t ms = 0; ms < 25 * TIMEOUT_MS && !is_answered(c); ms += 2) {
        if (ms % 1000 == 0) request(c, mask_of_first(NODES) & ~(1u << N1), c->watched, write_of("ignored"));
        request(c, mask_of_first(NODES), ++c->requests, write_of("v"));
        run(c, 2);
    }
    assert_true(is_answered(c));
    assert_int_equal(probe_of(c, N2).term, 2);
    cluster_free(c);
}

/* Posts a PRE_PREPARE of one command for the sequence number 1, and returns the digest of that batch. A client's
 * command gets a session, so that the backups need no copy of their own. */
static uint64_t propose(struct cluster *c, uint8_t from, uint32_t receivers, uint64_t view, struct kv_op op) {
    uint8_t command[64], batch[80];
    struct writer w = {.data = batch, .capacity = sizeof batch};
    struct kv_command proposed = {.session = op.f != KV_EXPIRE, .ops_count = 1, .ops = {op}};
    size_t size = kv_command_encode(&proposed, command, sizeof command);
    write_bytes(&w, bytes_of(command, size));
    struct pbft_message m = {PBFT_PRE_PREPARE, .view = view, .sequence = 1, .data = bytes_of(batch, w.size)};
    m.digest = pbft_digest(m.data);
    EACH_PLACE(to, receivers) post(c, from, (uint8_t)to, m);
    return m.digest;
}

static bool ends_lease_for_primary_alone(const char *bug) {
    struct cluster *c = cluster_new(bug);
    c->isolated = 1u << N1;
    propose(c, N1, 1u << N2 | 1u << N3 | 1u << N4, 1, (struct kv_op){KV_EXPIRE, bytes_str("l"), {KV_COUNTER, 1}});
    run(c, 10);
    bool has_ended = probe_of(c, N2).applied_index == 1;
    cluster_free(c);
    return has_ended;
}

static void the_primary_alone_cannot_end_a_lease(void **state) {
    assert_false(ends_lease_for_primary_alone(nullptr));
    assert_true(ends_lease_for_primary_alone("pbft/unwitnessed-expiry"));
}

static bool serves_after_backup_proposes(const char *bug) {
    struct cluster *c = cluster_new(bug);
    c->isolated = 1u << N4;
    propose(c, N4, 1u << N2, 1, write_of("old"));
    run(c, 10);
    bool served = is_served(c, write_of("v"), 1);
    cluster_free(c);
    return served;
}

static void a_backup_cannot_propose(void **state) {
    assert_true(serves_after_backup_proposes(nullptr));
    assert_false(serves_after_backup_proposes("pbft/backup-proposes"));
}

/* n3 has missed the NEW_VIEW, and hears from two replicas that view 2 has taken over the sequence number 1. */
static bool votes_for_new_batch_below_top(const char *bug) {
    struct cluster *c = cluster_new(bug);
    struct pbft_checkpoints none = {};
    struct pbft_message status = {PBFT_STATUS, .view = 2, .status = {.active = true, .top = 1, .period = PERIOD}};
    status.data = bytes_of(&none, sizeof none);
    c->isolated = mask_of_first(NODES);
    post(c, N2, N3, status);
    post(c, N4, N3, status);
    c->forbidden = propose(c, N2, 1u << N3, 2, write_of("another"));
    run(c, 10);
    bool votes = c->has_voted_for_it;
    cluster_free(c);
    return votes;
}

static void a_primary_cannot_replace_a_batch_that_its_view_has_taken_over(void **state) {
    assert_false(votes_for_new_batch_below_top(nullptr));
    assert_true(votes_for_new_batch_below_top("pbft/proposal-below-top"));
}

static bool n1_vouches_for_n4(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from != N4 || m->kind != PBFT_VIEW_CHANGE) return true;
    uint64_t acks[NODES] = {[N4] = pbft_digest(m->data)};
    post(c, N1, N2, (struct pbft_message){PBFT_VIEW_CHANGE_ACK, .view = m->view, .data = bytes_of(acks, sizeof acks)});
    return true;
}

/* n3 executes one batch. n1 has sent n4 another, and claims in the view change to have prepared that one. */
static bool replaces_executed_batch(const char *bug) {
    static struct pbft_report report = {.view = 2, .count = 1, .checkpoints.digests = {1}};
    struct cluster *c = cluster_new(bug);
    c->isolated = 1u << N1;
    uint64_t executed = propose(c, N1, 1u << N2 | 1u << N3, 1, write_of("first"));
    c->forbidden = propose(c, N1, 1u << N4, 1, write_of("second"));
    post(c, N1, N3, (struct pbft_message){PBFT_COMMIT, .view = 1, .sequence = 1, .digest = executed});
    run(c, 10);
    assert_int_equal(probe_of(c, N3).applied_index, 1);

    c->isolated |= 1u << N3;
    c->censor = n1_vouches_for_n4;
    report.claims[0] = (struct pbft_claim){1, c->forbidden, 1, 1};
    EACH_PLACE(to, 1u << N2 | 1u << N4)
        post(c, N1, (uint8_t)to,
             (struct pbft_message){PBFT_VIEW_CHANGE, N1, .view = 2, .data = pbft_report_bytes(&report)});
    run(c, 3 * TIMEOUT_MS);
    bool replaces = c->has_voted_for_it;
    cluster_free(c);
    return replaces;
}

static void a_false_claim_cannot_replace_an_executed_batch(void **state) {
    assert_false(replaces_executed_batch(nullptr));
    assert_true(replaces_executed_batch("pbft/same-view-conflict"));
}

/* n1 is too slow in view 1, and its first report is lost. n4 reports only to the next primary. */
static bool n4_reports_to_n2_only(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from == N1) return m->view > 1 && (m->kind != PBFT_VIEW_CHANGE || c->now_ns > 1500 * NS_PER_MS);
    return from != N4 || m->view == 1 || (to == N2 && m->kind != PBFT_STATUS);
}

static bool serves_in_view_2(const char *bug) {
    struct cluster *c = cluster_new(bug);
    c->censor = n4_reports_to_n2_only;
    bool serves = is_served(c, write_of("v"), 10) && probe_of(c, N3).term == 2;
    cluster_free(c);
    return serves;
}

static void a_report_that_only_the_primary_has_is_not_used(void **state) {
    assert_true(serves_in_view_2(nullptr));
    assert_false(serves_in_view_2("pbft/unacknowledged-report"));
}

static bool notes_holdings_of_n1(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    if (from == N1 && m->kind == PBFT_STATUS) replace_payload(c, m, m->data.size);
    return true;
}

static void seals_survive_a_restart(void **state) {
    struct cluster *c = cluster_new(nullptr);
    struct pbft_holdings before;
    c->censor = notes_holdings_of_n1;
    write_many(c, 5 * PERIOD);
    run(c, 200);
    assert_int_equal(c->scratch.size, sizeof before);
    memcpy(&before, c->scratch.data, sizeof before);
    assert_true(before.seals.digests[PBFT_CHECKPOINTS - 1] != 0);

    replica_stop(c->hosts[N1].replica);
    boot(&c->hosts[N1]);
    run(c, 200);
    assert_memory_equal(c->scratch.data, &before, sizeof before);
    cluster_free(c);
}

static struct kv_command opening(uint64_t nonce) {
    return (struct kv_command){.sequence = KV_SEQUENCE_TAGGED | nonce};
}

/* Sends a command once. Returns the result of n2, which must come in time. */
static struct kv_result ask(struct cluster *c, uint32_t receivers, struct kv_command command) {
    struct kv_result result;
    c->watched = ++c->requests;
    send_command(c, receivers, c->watched, command);
    run(c, TIMEOUT_MS);
    assert_true(c->hosts[N2].answered == c->watched);
    assert_true(kv_result_decode(bytes_of(c->hosts[N2].answer.data, c->hosts[N2].answer.size), &result));
    return result;
}

/* Posts the message to all other replicas, with a batch that has this command so many times. */
static void post_copies(struct cluster *c, uint8_t from, struct pbft_message m, struct kv_command command, int copies) {
    uint8_t bytes[64], batch[CHUNK_BYTES];
    struct writer w = {.data = batch, .capacity = sizeof batch};
    while (copies-- > 0) write_bytes(&w, bytes_of(bytes, kv_command_encode(&command, bytes, sizeof bytes)));
    m.view = 1;
    m.data = bytes_of(batch, w.size);
    m.digest = pbft_digest(m.data);
    EACH_PLACE(to, mask_of_first(NODES) & ~(1u << from)) post(c, from, (uint8_t)to, m);
    run(c, 5);
}

enum old_request { OPENING, WRITE_WITHOUT_SESSION, WRITE_IN_SESSION, OLD_REQUESTS };

/* All three requests are executed. Then the liar passes one on, as the primary n1 or as a backup, up to 1,000 times.
 * Returns how often that is executed. */
static uint64_t count_executed_copies(const char *bug, uint8_t liar, enum old_request which) {
    const struct kv_command old[] = {
        opening(1), {0, KV_SEQUENCE_TAGGED, 1, {write_of("v")}}, {1, 1, 1, {write_of("v")}}};
    struct cluster *c = cluster_new(bug);
    for (int i = 0; i < OLD_REQUESTS; i++) assert_int_equal(ask(c, mask_of_first(NODES), old[i]).status, KV_OK);
    c->isolated = 1u << liar;

    uint64_t copies = 0;
    for (; copies < 1000 && probe_of(c, N2).applied_index == OLD_REQUESTS + copies; copies++) {
        struct pbft_message m = {liar == N1 ? PBFT_PRE_PREPARE : PBFT_REQUEST, .sequence = OLD_REQUESTS + copies + 1};
        post_copies(c, liar, m, old[which], 1);
    }
    copies = probe_of(c, N2).applied_index - OLD_REQUESTS;
    assert_true(is_served(c, write_of("later"), 10));
    assert_true(liar == N1 || probe_of(c, N2).term == 1);
    cluster_free(c);
    return copies;
}

static void a_backup_cannot_repeat_old_requests(void **state) {
    for (enum old_request which = 0; which < OLD_REQUESTS; which++)
        assert_int_equal(count_executed_copies(nullptr, N4, which), 0);
    assert_int_equal(count_executed_copies("pbft/old-openings", N4, OPENING), 1000);
}

static void a_primary_cannot_repeat_old_requests_or_renew_many_sessions(void **state) {
    assert_int_equal(count_executed_copies(nullptr, N1, OPENING), 0);
    assert_int_equal(count_executed_copies(nullptr, N1, WRITE_WITHOUT_SESSION), 0);
    assert_int_equal(count_executed_copies(nullptr, N1, WRITE_IN_SESSION), 512);
    assert_int_equal(count_executed_copies("pbft/old-openings", N1, OPENING), 1000);
}

/* The sequence number 1 stays open, so the backups go on waiting for the opening. */
static void a_primary_can_order_a_waiting_opening_only_once(void **state) {
    struct cluster *c = cluster_new(nullptr);
    c->isolated = 1u << N1;
    send_command(c, mask_of_first(NODES), 1, opening(1));
    post_copies(c, N1, (struct pbft_message){PBFT_PRE_PREPARE, .sequence = 2}, opening(1), 2);
    assert_int_equal(probe_of(c, N2).last_index, 0);
    post_copies(c, N1, (struct pbft_message){PBFT_PRE_PREPARE, .sequence = 2}, opening(1), 1);
    assert_int_equal(probe_of(c, N2).last_index, 2);
    post_copies(c, N1, (struct pbft_message){PBFT_PRE_PREPARE, .sequence = 3}, opening(1), 1);
    assert_int_equal(probe_of(c, N2).last_index, 2);
    cluster_free(c);
}

static void an_opening_needs_to_reach_only_two_replicas(void **state) {
    struct cluster *c = cluster_new(nullptr);
    assert_int_equal(ask(c, 1u << N1 | 1u << N2, opening(1)).session, 1);
    assert_int_equal(ask(c, 1u << N2 | 1u << N3, opening(2)).session, 2);
    assert_int_equal(probe_of(c, N2).term, 1);
    cluster_free(c);
}

static void openings_that_reach_one_replica_each_cost_one_view_change(void **state) {
    struct cluster *c = cluster_new(nullptr);
    for (uint8_t i = 0; i < NODES; i++) send_command(c, 1u << i, ++c->requests, opening(i));
    run(c, 20 * TIMEOUT_MS);
    assert_int_equal(probe_of(c, N2).term, 2);
    assert_int_equal(ask(c, mask_of_first(NODES), opening(NODES)).session, 1);
    cluster_free(c);
}

static bool n1_proposes_nothing(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    return from != N1 || m->kind != PBFT_PRE_PREPARE;
}

static void a_primary_cannot_ignore_openings(void **state) {
    struct cluster *c = cluster_new(nullptr);
    c->censor = n1_proposes_nothing;
    c->watched = ++c->requests;
    send_command(c, mask_of_first(NODES), c->watched, opening(1));
    run(c, 5 * TIMEOUT_MS);
    assert_true(is_answered(c));
    cluster_free(c);
}

/* The lease has the stamp 1. Once it has ended, the messages of its witnesses reach the primary again. */
static void the_end_of_a_lease_may_be_ordered_again(void **state) {
    struct kv_command end = {.ops_count = 1, .ops = {{KV_EXPIRE, bytes_str("l"), {KV_COUNTER, 1}}}};
    struct cluster *c = cluster_new(nullptr);
    assert_true(is_served(c, (struct kv_op){KV_GRANT, bytes_str("l"), {KV_COUNTER, 500}}, 1));
    post_copies(c, N1, (struct pbft_message){PBFT_PRE_PREPARE, .sequence = 3}, end, 1); /* too early */
    assert_int_equal(probe_of(c, N2).last_index, 1);
    run(c, 1000);

    uint8_t command[64], batch[80];
    struct writer w = {.data = batch, .capacity = sizeof batch};
    write_bytes(&w, bytes_of(command, kv_command_encode(&end, command, sizeof command)));
    for (uint8_t from = N2; from < NODES; from++)
        post(c, from, N1, (struct pbft_message){PBFT_REQUEST, .view = 1, .data = bytes_of(batch, w.size)});
    run(c, 10);
    assert_int_equal(probe_of(c, N2).applied_index, 3);
    cluster_free(c);
}

static bool records_all(struct cluster *c, uint8_t from, uint8_t to, struct pbft_message *m) {
    buffer_reserve(&c->scratch, m->data.size + 128);
    uint8_t *at = c->scratch.data + c->scratch.size;
    uint32_t size = (uint32_t)pbft_message_encode(m, at + sizeof size, m->data.size + 128 - sizeof size);
    memcpy(at, &size, sizeof size);
    c->scratch.size += sizeof size + size;
    return true;
}

/* The past has checkpoints, a transfer and a view change. n1 repeats all its messages, and relays all its batches. */
static void no_old_message_changes_the_state_or_the_view(void **state) {
    struct cluster *c = with_n4_behind(nullptr, records_all);
    assert_int_equal(ask(c, mask_of_first(NODES), opening(0)).session, 1);
    run(c, 2000);
    c->isolated = 1u << N1;
    assert_true(is_served(c, write_of("last"), 10));
    run(c, 100);
    c->censor = nullptr;

    uint64_t hash = replica_state_hash(c->hosts[N2].replica);
    struct pbft_message m;
    for (struct bytes all = bytes_of(c->scratch.data, c->scratch.size), one; pbft_batch_next(&all, &one);) {
        assert_true(pbft_message_decode(one, &m));
        for (uint8_t to = N2; to < NODES; to++) post(c, N1, to, m);
        if (m.kind == PBFT_PRE_PREPARE) post(c, N1, N2, (struct pbft_message){PBFT_REQUEST, .view = 2, .data = m.data});
    }
    while (c->first < c->count) run(c, 1);
    assert_true(replica_state_hash(c->hosts[N2].replica) == hash);
    assert_int_equal(ask(c, mask_of_first(NODES), opening(UINT32_MAX)).session, 2);
    assert_int_equal(probe_of(c, N2).term, 2);
    cluster_free(c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_checkpoint_with_a_false_history_is_refused),
        cmocka_unit_test(a_source_cannot_drag_out_a_transfer),
        cmocka_unit_test(a_liar_cannot_keep_old_checkpoints_on_offer),
        cmocka_unit_test(reports_for_a_far_view_do_not_displace_real_ones),
        cmocka_unit_test(a_report_cannot_be_withdrawn),
        cmocka_unit_test(a_view_can_start_at_a_checkpoint_of_one_correct_replica),
        cmocka_unit_test(a_false_witness_cannot_fill_the_queue),
        cmocka_unit_test(a_busy_primary_cannot_ignore_one_client),
        cmocka_unit_test(the_primary_alone_cannot_end_a_lease),
        cmocka_unit_test(a_backup_cannot_propose),
        cmocka_unit_test(a_primary_cannot_replace_a_batch_that_its_view_has_taken_over),
        cmocka_unit_test(a_false_claim_cannot_replace_an_executed_batch),
        cmocka_unit_test(a_report_that_only_the_primary_has_is_not_used),
        cmocka_unit_test(seals_survive_a_restart),
        cmocka_unit_test(a_backup_cannot_repeat_old_requests),
        cmocka_unit_test(a_primary_cannot_repeat_old_requests_or_renew_many_sessions),
        cmocka_unit_test(a_primary_can_order_a_waiting_opening_only_once),
        cmocka_unit_test(an_opening_needs_to_reach_only_two_replicas),
        cmocka_unit_test(openings_that_reach_one_replica_each_cost_one_view_change),
        cmocka_unit_test(a_primary_cannot_ignore_openings),
        cmocka_unit_test(the_end_of_a_lease_may_be_ordered_again),
        cmocka_unit_test(no_old_message_changes_the_state_or_the_view),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
