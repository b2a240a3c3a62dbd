/* Leases of the store: the leader measures their time and ends them through the log. A cluster of replicas with disks
 * and messages that take no time, for each protocol that orders all commands; the test plays the clocks. */
/* Tier: check */
#include "nemesis/disk.h"
#include "targets/node/catalogue.h"
#include "targets/node/replica.h"
#include "tests/targets/node/replica_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TIMERS = REPLICA_TIMERS, TIMER_OF_LEASES = 3, TTL_MS = 1000 };

struct node {
    struct cluster *cluster;
    struct replica *replica;
    struct sim_disk disk;
    bool sync_pending;
    uint32_t sync_file;
    uint64_t sync_cookie;
    uint64_t due_ns[TIMERS]; /* by its own clock; UINT64_MAX: not set */
    int64_t fast_ppm;        /* how much too fast that clock runs */
    uint64_t leads_since_ms; /* 0 if it does not lead */
    uint64_t lease_timers;   /* how often it was set */
};
struct mail {
    uint8_t from, to;
    struct buffer bytes;
};
struct cluster {
    struct node node[NODES_MAX];
    uint8_t nodes;
    bool byzantine; /* the protocol tolerates that */
    struct prng prng;
    uint64_t now_ms;
    struct mail *mail;
    uint32_t mail_first, mail_count, mail_capacity;
    uint8_t isolated; /* NODE_NONE: nobody */
    uint64_t answered;
    uint8_t redirected_to;  /* by the last refusal */
    struct kv_value answer; /* the first one of the last request; a counter or nothing */
};

static uint64_t clock_of(const struct node *n) {
    uint64_t ns = n->cluster->now_ms * NS_PER_MS;
    return (uint64_t)((int64_t)ns + (int64_t)(ns / 1000000) * n->fast_ppm);
}

static void env_send(void *ctx, uint8_t to, uint8_t message_kind, struct bytes bytes) {
    struct node *n = ctx;
    struct cluster *c = n->cluster;
    QUEUE_ROOM(c->mail, c->mail_first, c->mail_count, c->mail_capacity);
    struct mail *m = &c->mail[c->mail_count++];
    *m = (struct mail){.from = (uint8_t)(n - c->node), .to = to};
    buffer_append(&m->bytes, bytes.data, bytes.size);
}
static void env_timer(void *ctx, uint8_t id, uint64_t delay_ns) {
    struct node *n = ctx;
    assert_true(id < TIMERS);
    n->due_ns[id] = delay_ns == UINT64_MAX ? UINT64_MAX : clock_of(n) + delay_ns;
    n->lease_timers += id == TIMER_OF_LEASES && delay_ns != UINT64_MAX;
}
static void env_respond(void *ctx, uint64_t token, enum status status, uint8_t leader, struct bytes result,
                        uint64_t index) {
    struct cluster *c = ((struct node *)ctx)->cluster;
    struct kv_result r;
    if (status == STATUS_NOT_LEADER) c->redirected_to = leader;
    if (status != STATUS_OK) return;
    assert_true(kv_result_decode(result, &r));
    assert_int_equal(r.status, KV_OK);
    c->answered = token;
    c->answer = r.values[0];
}
static void env_observe(void *ctx, const struct effect *e) {
    struct node *n = ctx;
    if (e->kind == EFFECT_ROLE && e->role != ROLE_LEADER) n->leads_since_ms = 0;
    if (e->kind == EFFECT_ROLE && e->role == ROLE_LEADER && !n->leads_since_ms) n->leads_since_ms = n->cluster->now_ms;
}
static void env_fatal(void *ctx, bool assertion, const char *reason) {
    fail_msg("%s", reason);
}
static void on_sync(void *ctx, uint32_t file, uint64_t cookie) {
    struct node *n = ctx;
    n->sync_pending = true;
    n->sync_file = file;
    n->sync_cookie = cookie;
}

static struct config lease_config(uint8_t self, uint8_t nodes) {
    struct config c = replica_config(self, nodes, 1U + self);
    c.clock_drift_ppm_max = 20000;
    return c;
}

static void boots(struct node *n) {
    struct error e;
    struct config config = lease_config((uint8_t)(n - n->cluster->node), n->cluster->nodes);
    struct replica_env env = {.ctx = n,
                              .disk = &n->disk.base,
                              .send = env_send,
                              .timer = env_timer,
                              .respond = env_respond,
                              .fatal = env_fatal,
                              .observe = env_observe};
    n->sync_pending = false;
    for (size_t id = 0; id < TIMERS; id++) n->due_ns[id] = UINT64_MAX;
    if (replica_start(n->replica, &config, &env, clock_of(n), &e)) fail_msg("%s", e.text);
}

static struct cluster *cluster_new(const struct protocol *p) {
    struct cluster *c = xcalloc(1, sizeof *c);
    c->byzantine = p->tolerates_byzantine;
    c->nodes = c->byzantine ? 4 : 3;
    struct config config = lease_config(0, c->nodes);
    c->now_ms = 1000;
    c->isolated = NODE_NONE;
    prng_seed(&c->prng, 1, 0);
    for (uint8_t i = 0; i < c->nodes; i++) {
        struct node *n = &c->node[i];
        n->cluster = c;
        sim_disk_init(&n->disk, &c->prng, on_sync, n);
        n->replica = replica_new(p, nullptr, &config);
        boots(n);
    }
    return c;
}

static void cluster_free(struct cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++) {
        replica_free(c->node[i].replica);
        sim_disk_free(&c->node[i].disk);
    }
    for (uint32_t i = c->mail_first; i < c->mail_count; i++) buffer_free(&c->mail[i].bytes);
    free(c->mail);
    free(c);
}

static bool syncs(struct node *n) {
    if (!n->sync_pending) return false;
    n->sync_pending = false;
    replica_synced(n->replica, clock_of(n), n->sync_cookie, sim_disk_sync_done(&n->disk, n->sync_file, n->sync_cookie));
    return true;
}

static bool carries(struct cluster *c) {
    if (c->mail_first == c->mail_count) return false;
    struct mail m = c->mail[c->mail_first++];
    struct node *to = &c->node[m.to];
    if (m.from != c->isolated && m.to != c->isolated)
        replica_message_of(to->replica, clock_of(to), m.from, 0, bytes_of(m.bytes.data, m.bytes.size));
    buffer_free(&m.bytes);
    return true;
}

/* Until no message is under way and no disk is busy. */
static void settles(struct cluster *c) {
    bool busy = true;
    while (busy) {
        busy = carries(c);
        for (uint8_t i = 0; i < c->nodes; i++) busy |= syncs(&c->node[i]);
    }
}

static void fires_timers(struct cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++) {
        struct node *n = &c->node[i];
        for (uint8_t id = 0; id < TIMERS; id++) {
            if (clock_of(n) < n->due_ns[id]) continue;
            n->due_ns[id] = UINT64_MAX;
            replica_timer(n->replica, clock_of(n), id);
        }
    }
}

static void passes(struct cluster *c, uint64_t ms) {
    for (uint64_t i = 0; i < ms; i++) {
        c->now_ms++;
        fires_timers(c);
        settles(c);
    }
}

static uint8_t role_of(const struct node *n) {
    struct probe p;
    replica_probe(n->replica, &p);
    return p.role;
}

/* Of those that are not cut off; without a leader, anyone. */
static struct node *leader(struct cluster *c) {
    for (uint32_t ms = 0; ms < 5000; ms++) {
        for (uint8_t i = 0; i < c->nodes; i++) {
            uint8_t role = role_of(&c->node[i]);
            if (i != c->isolated && (role == ROLE_LEADER || role == ROLE_PEER)) return &c->node[i];
        }
        passes(c, 1);
    }
    fail_msg("no leader");
    return nullptr;
}

/* Hands commands to a node, or to all if they may lie, without waiting for anything. */
static uint64_t proposes(struct node *n, const struct kv_op *ops, uint8_t count) {
    static uint64_t token;
    struct kv_command c = {.sequence = n->cluster->byzantine ? token | KV_SEQUENCE_TAGGED : 0, .ops_count = count};
    uint8_t bytes[512];
    memcpy(c.ops, ops, count * sizeof *ops);
    struct bytes command = bytes_of(bytes, kv_command_encode(&c, bytes, sizeof bytes));
    token++;
    for (struct node *to = n->cluster->node; to < n->cluster->node + n->cluster->nodes; to++)
        if (to == n || (n->cluster->byzantine && replica_running(to->replica)))
            replica_request(to->replica, clock_of(to), token, command);
    return token;
}

static struct kv_value runs(struct cluster *c, const struct kv_op *ops, uint8_t count) {
    struct node *first = leader(c);
    c->redirected_to = NODE_NONE;
    uint64_t token = proposes(first, ops, count);
    if (c->redirected_to < c->nodes) token = proposes(&c->node[c->redirected_to], ops, count); /* reads_elsewhere */
    settles(c);
    for (uint32_t ms = 0; c->answered != token && ms < 100; ms++) passes(c, 1); /* proposers without leader collide */
    assert_int_equal(c->answered, token);
    return c->answer;
}

static const struct kv_op renew = {.f = KV_KEEPALIVE, .key = {(const uint8_t *)"l", 1}};

static void begins_lease(struct cluster *c) {
    struct kv_op grant = {.f = KV_GRANT, .key = bytes_str("l"), .value = {.kind = KV_COUNTER, .counter = TTL_MS}};
    struct kv_op attached[] = {
        {.f = OP_WRITE, .key = bytes_str("k"), .value = {.kind = KV_COUNTER, .counter = 7}},
        {.f = KV_ATTACH, .key = bytes_str("k"), .value = {.kind = KV_BYTES, .bytes = bytes_str("l")}}};
    runs(c, &grant, 1);
    runs(c, attached, 2);
}

static bool lives(struct cluster *c) {
    struct kv_op read = {.f = OP_READ, .key = bytes_str("k")};
    return runs(c, &read, 1).kind == KV_COUNTER;
}

/* How long the lease lives from now on, in ms. */
static uint64_t remaining(struct cluster *c) {
    uint64_t from_ms = c->now_ms;
    while (lives(c)) {
        assert_true(c->now_ms < from_ms + 10 * TTL_MS);
        passes(c, 1);
    }
    return c->now_ms - from_ms;
}

/* What the clock bound of 2 % adds. */
enum { LIFE_MS = TTL_MS * 102 / 100 };

enum which { ALL_PROTOCOLS, WITH_A_LEADER /* whose clock the others trust */ };
static void for_each_protocol(enum which which, void (*test)(struct cluster *c)) {
    uint32_t tested = 0;
    for (size_t i = 0; protocol_at(i); i++) {
        if (!protocol_at(i)->orders_all) continue; /* it has no leases */
        struct cluster *c = cluster_new(protocol_at(i));
        if (which == ALL_PROTOCOLS || (role_of(leader(c)) == ROLE_LEADER && !c->byzantine)) {
            test(c);
            tested++;
        }
        cluster_free(c);
    }
    assert_true(tested > 1);
}

static void ends_in_time(struct cluster *c) {
    begins_lease(c);
    uint64_t life_ms = remaining(c);
    assert_true(life_ms >= LIFE_MS && life_ms <= LIFE_MS + 20);
    assert_int_equal(runs(c, &renew, 1).counter, 0);
}
static void the_leader_ends_a_lease_when_its_time_is_up_and_not_before(void **state) {
    for_each_protocol(ALL_PROTOCOLS, ends_in_time);
}

static void runs_too_fast(struct cluster *c) {
    leader(c)->fast_ppm = 20000;
    passes(c, 1);
    begins_lease(c);
    uint64_t life_ms = remaining(c);
    assert_true(life_ms >= TTL_MS && life_ms <= TTL_MS + 20);
}
static void a_clock_that_runs_too_fast_within_the_bound_ends_none_early(void **state) {
    for_each_protocol(ALL_PROTOCOLS, runs_too_fast);
}

static void renews_at_the_last_moment(struct cluster *c) {
    begins_lease(c);
    passes(c, LIFE_MS - 1);
    uint64_t token = proposes(leader(c), &renew, 1);
    passes(c, 1); /* in which the time is up before the renewal is committed */
    assert_true(c->answered == token && c->answer.counter == TTL_MS);
    assert_int_equal(remaining(c), LIFE_MS);
}
static void a_renewal_that_comes_first_in_the_log_wins(void **state) {
    for_each_protocol(WITH_A_LEADER, renews_at_the_last_moment);
}

static void renews_too_late(struct cluster *c) {
    begins_lease(c);
    passes(c, LIFE_MS - 1);
    c->now_ms++;
    fires_timers(c);
    uint64_t token = proposes(leader(c), &renew, 1);
    settles(c);
    assert_true(c->answered == token && c->answer.counter == 0);
    assert_false(lives(c));
}
static void a_renewal_that_comes_after_the_end_finds_no_lease(void **state) {
    for_each_protocol(WITH_A_LEADER, renews_too_late);
}

/* What the old leader proposed when it thought that the time was up ends nothing, though it comes back. */
static void changes_leaders(struct cluster *c) {
    begins_lease(c);
    passes(c, TTL_MS - 100);
    c->isolated = (uint8_t)(leader(c) - c->node);
    struct node *next = leader(c);
    passes(c, 200);
    c->isolated = NODE_NONE;
    passes(c, 200);
    assert_ptr_equal(leader(c), next);
    remaining(c); /* some protocols begin a new term when the old leader returns */
    assert_int_equal(c->now_ms - next->leads_since_ms, LIFE_MS);
}
static void a_new_leader_waits_the_full_time_again(void **state) {
    for_each_protocol(WITH_A_LEADER, changes_leaders);
}

static void only_the_leader_counts(struct cluster *c) {
    begins_lease(c);
    passes(c, 10);
    for (uint8_t i = 0; i < c->nodes; i++) {
        struct node *n = &c->node[i];
        assert_int_equal(n->lease_timers > 0, n == leader(c));
        if (n != leader(c)) replica_timer(n->replica, clock_of(n) + 2 * TTL_MS * NS_PER_MS, TIMER_OF_LEASES);
    }
    settles(c);
    assert_true(lives(c));
}
static void a_follower_ends_no_lease(void **state) {
    for_each_protocol(WITH_A_LEADER, only_the_leader_counts);
}

static void one_clock_neither_shortens_nor_extends_a_lease_of_pbft(void **state) {
    for (uint8_t i = 0; i < 4; i++) { /* the primary and a backup, each fast and slow */
        struct cluster *c = cluster_new(protocol_find("pbft"));
        for (uint8_t k = 0; k < c->nodes; k++) c->node[k].fast_ppm = (k == i % 2) == (i < 2) ? PPM : 0;
        passes(c, 1000);
        begins_lease(c);
        uint64_t expected_ms = i < 2 ? LIFE_MS : LIFE_MS / 2; /* by the clocks of the other three */
        assert_in_range(remaining(c), expected_ms, expected_ms + 20);
        cluster_free(c);
    }
}

static void assert_no_lease_timer(const struct cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++) assert_true(c->node[i].due_ns[TIMER_OF_LEASES] == UINT64_MAX);
}

static void has_no_leases(struct cluster *c) {
    struct kv_op write = {.f = OP_WRITE, .key = bytes_str("x"), .value = {.kind = KV_COUNTER, .counter = 7}};
    for (int i = 0; i < 20; i++) runs(c, &write, 1);
    for (uint8_t i = 0; i < c->nodes; i++) assert_int_equal(c->node[i].lease_timers, 0);
    begins_lease(c);
    (void)remaining(c);
    passes(c, TTL_MS);
    assert_no_lease_timer(c);
    struct kv_op revoke = {.f = KV_REVOKE, .key = bytes_str("l")};
    begins_lease(c);
    runs(c, &revoke, 1);
    passes(c, LIFE_MS);
    assert_no_lease_timer(c);
}
static void nothing_ticks_without_leases(void **state) {
    for_each_protocol(ALL_PROTOCOLS, has_no_leases);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_leader_ends_a_lease_when_its_time_is_up_and_not_before),
        cmocka_unit_test(a_clock_that_runs_too_fast_within_the_bound_ends_none_early),
        cmocka_unit_test(a_renewal_that_comes_first_in_the_log_wins),
        cmocka_unit_test(a_renewal_that_comes_after_the_end_finds_no_lease),
        cmocka_unit_test(a_new_leader_waits_the_full_time_again),
        cmocka_unit_test(a_follower_ends_no_lease),
        cmocka_unit_test(one_clock_neither_shortens_nor_extends_a_lease_of_pbft),
        cmocka_unit_test(nothing_ticks_without_leases),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
