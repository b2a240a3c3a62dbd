/* Starts and stops the node. Passes the loop's events to the replica, executes the replica's effects, and checks its
 * state once per loop iteration. */
#include "targets/node/node.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "targets/node/node_internal.h"
#include "targets/node/stored_log.h"

enum { STATUS_EVERY_MS = 20, STOP_WITHIN_MS = 300, ROOM_EVERY_MS = 500, RESTART_EVERY_MS = 100 };
#define ROOM_BYTES (UINT64_C(4) << 20) /* The free space that a full disk needs before the node uses it again. */
enum { LOG_ENTRIES = 4 * REPLICA_SNAPSHOT_ENTRIES_MAX };

uint64_t node_cluster_id(const char *name) {
    return hash_bytes(bytes_str(name), 0) | 1;
}

uint64_t node_now(struct node *n) {
    uint64_t now = monotonic_ns();
    if (now > n->now_ns) n->now_ns = now;
    return n->now_ns;
}

static void set_reason(struct node *n, const char *reason) {
    snprintf(n->reason, sizeof n->reason, "%.*s", (int)sizeof n->reason - 1, reason);
}

const char *node_trouble(const struct node *n) {
    if (!n->serving) return n->reason;
    if (node_is_out(n)) return "removed from the cluster";
    return n->known.has_joined ? nullptr : "not a member yet";
}

void node_status(struct node *n, struct wire_status *out) {
    struct probe p = n->seen;
    if (replica_running(n->replica)) replica_probe(n->replica, &p);
    *out = (struct wire_status){.node = n->o->self,
                                .role = p.role,
                                .leader = p.leader,
                                .serving = n->serving,
                                .recovering = p.recovering,
                                .term = p.term,
                                .commit_index = p.commit_index,
                                .applied_index = p.applied_index,
                                .last_index = p.last_index,
                                .fast_commits = p.fast_commits,
                                .slow_commits = p.slow_commits,
                                .state_hash = replica_state_hash(n->replica)};
    memcpy(out->reason, n->reason, sizeof out->reason);
}

static void on_timer(uv_timer_t *timer) {
    struct node *n = timer->data;
    recorder_input(n->recorder,
                   (struct record){RECORD_TIMER, .now_ns = node_now(n), .node = (uint8_t)(timer - n->timers)});
}

static void env_timer(void *ctx, uint8_t id, uint64_t delay_ns) {
    struct node *n = ctx;
    assert(id < REPLICA_TIMERS);
    if (delay_ns == UINT64_MAX) {
        uv_timer_stop(&n->timers[id]);
        return;
    }
    uv_update_time(&n->loop);
    uv_timer_start(&n->timers[id], on_timer, (delay_ns + NS_PER_MS - 1) / NS_PER_MS, 0);
}

static void env_fatal(void *ctx, bool assertion, const char *reason) {
    struct node *n = ctx;
    n->fatal = true;
    n->fatal_assertion = assertion;
    n->fatal_peer = n->speaker ? n->speaker->place : NODE_NONE;
    set_reason(n, reason);
}

static void on_role(struct node *n, const struct effect *e) {
    node_log(n, LOG_INFO, "role",
             json_pack("{s:s, s:I}", "role", replica_role_names[e->role], "term", (json_int_t)e->term));
    if (e->role != ROLE_CANDIDATE) return;
    n->metrics.elections++;
    if (!n->election_began_ns) n->election_began_ns = node_now(n);
}

static void env_observe(void *ctx, const struct effect *e) {
    struct node *n = ctx;
    json_int_t index = (json_int_t)e->index;
    if (e->kind == EFFECT_ROLE) {
        on_role(n, e);
    } else if (e->kind == EFFECT_SNAPSHOT_TAKE) {
        n->metrics.snapshots_taken++;
        node_log(n, LOG_INFO, "snapshot_taken", json_pack("{s:I}", "snapshot_index", index));
    } else if (e->kind == EFFECT_SNAPSHOT_RECEIVE && e->last) {
        n->metrics.snapshots_installed++;
        node_log(n, LOG_INFO, "snapshot_installed", json_pack("{s:I}", "snapshot_index", index));
    }
}

static void on_synced(void *ctx, uint64_t cookie, int status) {
    struct node *n = ctx;
    recorder_input(n->recorder,
                   (struct record){RECORD_SYNCED, .now_ns = node_now(n), .number = cookie, .status = status});
}

static int start_replica(struct node *n, struct error *e) {
    struct replica_env env = {n,         &n->disk.base, peers_send, env_timer, clients_respond,
                              env_fatal, env_observe,   nullptr};
    env.segment_bytes = n->o->segment_bytes;
    n->disk.last_error = 0;
    n->reason[0] = 0;
    if (recorder_start(n->recorder, &n->config, &env, node_now(n), e)) return -1;
    n->serving = true;
    return 0;
}

static bool lacks_room(const struct node *n) {
    return !n->disk.sync_failed && (n->disk.last_error == -ENOSPC || n->disk.last_error == -EDQUOT);
}

void node_give_up(struct node *n, int status, const char *reason) {
    n->exit_status = status;
    error_set(n->error, "%s", reason);
    node_log(n, LOG_ERROR, "error", json_pack("{s:s, s:i}", "reason", reason, "status", status));
    n->stopping = n->finished = true;
}

static void wait_for_room(struct node *n);

/* Restarts the replica from its disk, once no sync is pending and the disk has room. */
static void on_restart_timer(uv_timer_t *timer) {
    struct node *n = timer->data;
    if (n->disk.syncs_pending || n->stopping || (n->disk_full && !disk_file_has_room(&n->disk, ROOM_BYTES))) return;
    struct error e = {};
    if (start_replica(n, &e)) {
        set_reason(n, e.text);
        if (!lacks_room(n)) {
            advise_replacement(n, &e);
            node_give_up(n, NODE_REFUSED, e.text);
        } else if (!n->disk_full) {
            wait_for_room(n);
        }
        return;
    }
    uv_timer_stop(timer);
    if (n->disk_full) node_log(n, LOG_INFO, "disk_room", nullptr);
    n->disk_full = false;
}

static void wait_for_room(struct node *n) {
    n->disk_full = true;
    n->reason[strcspn(n->reason, ";")] = 0; /* the log's advice to stop does not apply */
    string_append(n->reason, sizeof n->reason, "; waiting for %d MiB of free space", (int)(ROOM_BYTES >> 20));
    node_log(n, LOG_ERROR, "disk_full",
             json_pack("{s:s, s:s}", "reason", n->reason, "hint",
                       "the node acknowledges no writes until there is free space on the disk"));
    uv_timer_start(&n->restart_timer, on_restart_timer, ROOM_EVERY_MS, ROOM_EVERY_MS);
}

/* Whether a peer's message caused the failed assertion, so that one of the two nodes is wrong. A test wants the process
 * to exit at once. In production, a false message must not end a correct node, which can always restart safely from its
 * disk. */
static bool blames_a_peer(const struct node *n) {
    return n->fatal_assertion && n->fatal_peer != NODE_NONE && n->o->control < 0 && !n->o->mutant;
}

static void restart(struct node *n) {
    n->metrics.contradictions++;
    node_log_stranger(n, LOG_ERROR, "contradicted",
                      json_pack("{s:i, s:s}", "peer", n->fatal_peer + 1, "reason", n->reason));
    uv_timer_start(&n->restart_timer, on_restart_timer, RESTART_EVERY_MS, RESTART_EVERY_MS);
}

static void on_fatal(struct node *n) {
    n->fatal = n->serving = false;
    n->seen.role = ROLE_FOLLOWER;
    n->seen.leader = NODE_NONE;
    recorder_input(n->recorder, (struct record){RECORD_STOP});
    for (size_t i = 0; i < REPLICA_TIMERS; i++) uv_timer_stop(&n->timers[i]);
    clients_forget(n);
    if (blames_a_peer(n))
        restart(n);
    else if (n->fatal_assertion)
        node_give_up(n, NODE_ASSERTION, n->reason);
    else if (lacks_room(n))
        wait_for_room(n);
    else
        node_give_up(n, NODE_DISK_FAILED, n->reason);
}

static void send_status(struct node *n) {
    uv_timer_stop(&n->status_timer);
    node_status(n, &n->status);
    n->status.messages = n->metrics.messages;
    n->status.message_bytes = n->metrics.message_bytes;
    control_send_status(n, &n->status);
}

static void on_status_timer(uv_timer_t *timer) {
    send_status(timer->data);
}

static void measure_election(struct node *n) {
    uint64_t took = node_now(n) - n->election_began_ns;
    uint32_t bucket = 0;
    while (bucket + 1 < ELECTION_BUCKETS && took > NS_PER_MS << bucket) bucket++;
    n->metrics.election_buckets[bucket]++;
    n->metrics.election_sum_ns += took;
    n->election_began_ns = 0;
}

/* Logs only once for each peer. */
static void log_refusal(struct node *n) {
    struct peer *from = &n->peers[n->seen.refused_from];
    if (from->refusal_logged) return;
    from->refusal_logged = true;
    node_log(
        n, LOG_WARNING, "message_refused",
        json_pack("{s:i, s:s}", "peer", n->seen.refused_from + 1, "reason",
                  "the message does not belong to this protocol or contains impossible numbers; logged only once"));
}

static void log_recording_end(struct node *n) {
    const char *why = recorder_error(n->recorder);
    if (!why || n->recording_ended) return;
    n->recording_ended = true;
    node_log(n, LOG_WARNING, "recording_ended", json_pack("{s:s}", "reason", why));
}

static void check_replica(struct node *n) {
    if (replica_running(n->replica)) {
        uint8_t leader = n->seen.leader;
        replica_probe(n->replica, &n->seen);
        if (n->seen.leader != leader && n->seen.leader != NODE_NONE)
            node_log(n, LOG_INFO, "leader", json_pack("{s:i}", "leader", n->seen.leader + 1));
        if (n->election_began_ns && n->seen.leader != NODE_NONE) measure_election(n);
        if (n->seen.refused_messages) log_refusal(n);
    }
    members_follow_replica(n);
    log_recording_end(n);
    const struct wire_status *s = &n->status;
    const struct probe *p = &n->seen;
    if (s->role != p->role || s->term != p->term || s->leader != p->leader || s->serving != n->serving ||
        s->recovering != p->recovering)
        send_status(n);
    else if (n->control && !uv_is_active((uv_handle_t *)&n->status_timer) &&
             (s->applied_index != p->applied_index || s->commit_index != p->commit_index ||
              s->last_index != p->last_index || s->messages != n->metrics.messages))
        uv_timer_start(&n->status_timer, on_status_timer, STATUS_EVERY_MS, 0);
}

static void finish(struct node *n);

/* Runs between timers and polling, when this iteration's work is done but nothing of it has been sent. An iteration is
 * one turn of the replica. */
static void after_iteration(uv_prepare_t *prepare) {
    struct node *n = prepare->data;
    recorder_input(n->recorder, (struct record){RECORD_TURN});
    const char *broken = replica_check(n->replica);
    if (broken) env_fatal(n, true, broken);
    if (n->fatal) on_fatal(n);
    clients_limit_memory(n);
    check_replica(n);
    if (n->stopping && (!n->serving || n->seen.role != ROLE_LEADER || mask_count(n->used.members.voters) == 1))
        n->finished = true;
    channel_hub_flush(&n->hub);
    if (n->finished) finish(n);
}

static void on_tick(uv_timer_t *timer) {
    struct node *n = timer->data;
    peers_tick(n);
    clients_tick(n);
    members_tick(n);
    node_http_tick(n);
    node_log_tick(n);
}

static void on_stop_timer(uv_timer_t *timer) {
    struct node *n = timer->data;
    n->finished = true;
}

void node_stop(struct node *n) {
    if (n->stopping) {
        n->finished = true;
        return;
    }
    n->stopping = true;
    node_log(n, LOG_INFO, "stop", nullptr);
    if (replica_running(n->replica))
        recorder_input(n->recorder, (struct record){RECORD_TRANSFER, .now_ns = node_now(n), .node = NODE_NONE});
    uv_timer_start(&n->stop_timer, on_stop_timer, STOP_WITHIN_MS, 0);
}

static void on_signal(uv_signal_t *signal, int number) {
    node_stop(signal->data);
}

static void close_handle(uv_handle_t *handle, void *ctx) {
    if (!uv_is_closing(handle)) uv_close(handle, nullptr);
}

/* Closes the handles that keep the loop alive. The loop still waits for pending syncs. */
static void finish(struct node *n) {
    n->finished = false;
    n->serving = false;
    n->stopping = true;
    if (n->recorder) recorder_input(n->recorder, (struct record){RECORD_STOP});
    members_close(n);
    peers_close(n);
    clients_close(n);
    node_http_close(n);
    channel_hub_close(&n->hub);
    uv_walk(&n->loop, close_handle, nullptr);
}

/* In earlier releases, a log of LOG_ENTRIES could fill up permanently. The protocols with ballots recover from that
 * with a snapshot. Raft must append an entry before it can commit or compact anything, so its log is larger. */
static uint32_t log_entries_max(const struct protocol *p) {
    return p->ballots ? LOG_ENTRIES : 2 * LOG_ENTRIES;
}

/* Applied entries may take at most a quarter of the log, which leaves room for any leader's uncommitted entries. */
static uint32_t snapshot_entries(const struct node_options *o) {
    uint32_t most = log_entries_max(o->protocol) / 4;
    return o->snapshot_entries && o->snapshot_entries < most ? o->snapshot_entries : most;
}

static struct config replica_config(const struct node_options *o) {
    return (struct config){.self = o->self,
                           .nodes = o->protocol->change ? MEMBERS_MAX : o->nodes,
                           .seed = o->seed,
                           .election_timeout_ns = o->election_timeout_ns,
                           .heartbeat_ns = o->heartbeat_ns,
                           .clock_drift_ppm_max = o->clock_drift_ppm_max,
                           .reads = o->reads,
                           .snapshot_entries = snapshot_entries(o),
                           .snapshot_trailing = snapshot_entries(o) / 4,
                           .snapshot_bytes = o->snapshot_bytes,
                           .quota_bytes = KV_QUOTA_BYTES,
                           .limits = {.log_entries_max = log_entries_max(o->protocol),
                                      .log_bytes_max = 64u << 20,
                                      .entry_bytes_max = o->message_bytes - COMMAND_OVERHEAD_BYTES,
                                      .message_bytes_max = o->message_bytes,
                                      .reads_max = 16384,
                                      .inflight_max = 64}};
}

static void start_timer(struct node *n, uv_timer_t *timer) {
    uv_timer_init(&n->loop, timer);
    timer->data = n;
}

static void start_handles(struct node *n) {
    static const int numbers[] = {SIGTERM, SIGINT};
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&n->loop);
    n->loop.data = n;
    channel_hub_init(&n->hub, &n->loop);
    uv_prepare_init(&n->loop, &n->after_iteration);
    n->after_iteration.data = n;
    for (size_t i = 0; i < REPLICA_TIMERS; i++) start_timer(n, &n->timers[i]);
    start_timer(n, &n->tick);
    start_timer(n, &n->status_timer);
    start_timer(n, &n->stop_timer);
    start_timer(n, &n->restart_timer);
    for (size_t i = 0; i < 2; i++) {
        uv_signal_init(&n->loop, &n->signals[i]);
        n->signals[i].data = n;
        uv_signal_start(&n->signals[i], on_signal, numbers[i]);
    }
    n->seen.leader = NODE_NONE;
}

static void warn_if_exposed(struct node *n, const struct sockaddr_in *at, const char *reason) {
    char host[INET_ADDRSTRLEN];
    if (ntohl(at->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET) return;
    uv_ip4_name(at, host, sizeof host);
    node_log(n, LOG_WARNING, "unprotected_port",
             json_pack("{s:s, s:i, s:s}", "host", host, "port", ntohs(at->sin_port), "reason", reason));
}

static void warn_of_options(struct node *n) {
    const struct node_options *o = n->o;
    const char *of_data = "anyone who can reach this port can read and write all data; the node has no authentication "
                          "and no encryption";
    struct sockaddr_in http = o->peers[o->self];
    http.sin_port = htons(o->metrics_port);
    warn_if_exposed(n, &o->peers[o->self], of_data);
    warn_if_exposed(n, &o->clients[o->self], of_data);
    if (o->metrics_port && o->protocol->change)
        warn_if_exposed(n, &http, "anyone who can reach this port can add and remove members, and so get all data");
    if (o->snapshot_entries > n->config.snapshot_entries)
        node_log(n, LOG_WARNING, "snapshot_entries_lowered",
                 json_pack("{s:i, s:s}", "snapshot_entries", (int)n->config.snapshot_entries, "reason",
                           "the log has no room for as many entries as --snapshot-entries asks for"));
}

static int open_all(struct node *n, struct error *e) {
    const struct node_options *o = n->o;
    if (o->mutant && o->mutant->kv_rules && o->mutant->kv_rules->skip_parent_sync)
        disk_file_plant_unsynced_folder(o->data);
    if (disk_file_open(&n->disk, o->data, &n->loop, on_synced, n, e) || identity_open(n, e)) return -1;
    n->recorder = recorder_new(o->protocol, o->mutant, &n->config, o->record, o->record_bytes_max, e);
    if (!n->recorder) return -1;
    n->replica = recorder_replica(n->recorder);
    node_log(n, LOG_INFO, "start",
             json_pack("{s:s, s:i, s:s}", "protocol", n->variant, "nodes", o->nodes, "data", o->data));
    if (peers_open(n, e) || clients_open(n, e) || node_http_open(n, e)) return -1;
    warn_of_options(n);
    if (start_replica(n, e)) {
        if (!lacks_room(n)) return advise_replacement(n, e);
        set_reason(n, e->text);
        wait_for_room(n);
    }
    members_open(n);
    return 0;
}

int node_run(const struct node_options *o, struct error *e) {
    struct node *n = xcalloc(1, sizeof *n);
    n->options = *o;
    n->o = &n->options;
    n->error = e;
    n->cluster_id = node_cluster_id(o->cluster);
    n->config = replica_config(o);
    memcpy(n->config.settings, o->settings, sizeof o->settings);
    variant_text(o->protocol, o->settings, n->variant);
    n->disk = (struct disk_file){.folder = -1};
    if (o->control >= 0) fcntl(o->control, F_SETFL, fcntl(o->control, F_GETFL) | O_NONBLOCK);
    start_handles(n);
    if (open_all(n, e)) {
        n->exit_status = NODE_REFUSED;
        node_log(n, LOG_ERROR, "error", json_pack("{s:s, s:i}", "reason", e->text, "status", NODE_REFUSED));
        finish(n);
    } else {
        uv_prepare_start(&n->after_iteration, after_iteration);
        uv_timer_start(&n->tick, on_tick, 0, TICK_MS);
    }
    uv_run(&n->loop, UV_RUN_DEFAULT);
    int status = n->exit_status;
    uv_loop_close(&n->loop);
    recorder_free(n->recorder);
    disk_file_close(&n->disk);
    free(n);
    return status;
}
