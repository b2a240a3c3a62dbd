/* What the node reports to its operator: metrics in Prometheus' text format (version 0.0.4), and a log on standard
 * error. Each line of the log is one JSON object, with the replica's current state. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/json.h"
#include "targets/node/node_internal.h"

static void head(struct buffer *out, const char *name, const char *type, const char *help) {
    buffer_printf(out, "# HELP harrow_%s %s\n# TYPE harrow_%s %s\n", name, help, name, type);
}

/* Prints a counter if the name ends in _total, and otherwise a gauge. */
static void number(struct buffer *out, const char *name, const char *help, uint64_t value) {
    size_t size = strlen(name);
    bool counts = size > 6 && strcmp(name + size - 6, "_total") == 0;
    head(out, name, counts ? "counter" : "gauge", help);
    buffer_printf(out, "harrow_%s %" PRIu64 "\n", name, value);
}

/* Bucket i holds what took at most first_ns * 2^i, the last one the rest. */
static void histogram(struct buffer *out, const char *name, const char *help, const uint64_t *buckets, uint32_t count,
                      uint64_t first_ns, uint64_t sum_ns) {
    uint64_t so_far = 0;
    head(out, name, "histogram", help);
    for (uint32_t i = 0; i < count; i++) {
        so_far += buckets[i];
        if (i + 1 < count)
            buffer_printf(out, "harrow_%s_bucket{le=\"%.15g\"} %" PRIu64 "\n", name, (double)(first_ns << i) / 1e9,
                          so_far);
    }
    buffer_printf(out, "harrow_%s_bucket{le=\"+Inf\"} %" PRIu64 "\n", name, so_far);
    buffer_printf(out, "harrow_%s_sum %.15g\nharrow_%s_count %" PRIu64 "\n", name, (double)sum_ns / 1e9, name, so_far);
}

static void print_protocol(struct node *n, struct buffer *out) {
    struct probe p = n->seen;
    number(out, "term", "Current term.", p.term);
    number(out, "leader_id", "Number of the node that this node regards as leader, from 1; 0: none.",
           p.leader == NODE_NONE ? 0 : p.leader + 1u);
    number(out, "role", "Role: 0 follower, 1 candidate, 2 leader, 3 peer (protocol without leaders).", p.role);
    number(out, "commit_index", "Last log index known to be committed.", p.commit_index);
    number(out, "applied_index", "Last log index applied to the store.", p.applied_index);
    number(out, "last_index", "Index of the last log entry.", p.last_index);
    number(out, "durable_index", "Last log index that this node has synced to disk.", p.durable_index);
    number(out, "elections_started_total", "Number of times this node became a candidate.", n->metrics.elections);
    histogram(out, "election_duration_seconds", "Time from becoming a candidate until a leader is known.",
              n->metrics.election_buckets, ELECTION_BUCKETS, NS_PER_MS, n->metrics.election_sum_ns);
    const struct replica *r = n->replica;
    for (const struct protocol_counter *c = n->o->protocol->counters; c && c->name; c++)
        number(out, c->name, c->help, replica_counter(r, c));
    number(out, "refused_messages_total", "Invalid messages from peers since the replica started.", p.refused_messages);
    number(out, "contradictions_total", "Messages from peers that contradicted committed entries or the known leader.",
           n->metrics.contradictions);
    number(out, "withheld_messages", "Messages that wait until the disk is synced.",
           n->serving ? replica_withheld(r) : 0);
    if (!n->serving || p.role != ROLE_LEADER) return;
    head(out, "follower_lag_entries", "gauge", "Log entries that a follower has not yet acknowledged (leader only).");
    for (uint8_t i = 0; i < NODES_MAX; i++) {
        uint64_t matched = replica_matched(r, i);
        if (peers_member(n, i))
            buffer_printf(out, "harrow_follower_lag_entries{peer=\"%u\"} %" PRIu64 "\n", i + 1u,
                          p.last_index > matched ? p.last_index - matched : 0);
    }
}

static void print_members(struct node *n, struct buffer *out) {
    struct wire_members view;
    const struct members *m = &view.members;
    members_describe(n, true, &view);
    number(out, "voters", "Members that vote.", mask_count(m->voters));
    number(out, "learners", "Members that get the log but do not vote.", mask_count(m->learners));
    number(out, "members_index", "Log index of the configuration; 0 for the founders.", view.index);
    number(out, "removed", "1 if this node was removed from the cluster.", node_is_out(n));
    head(out, "member", "gauge", "Status of each member: 1 voter, 2 outgoing voter of a joint change, 3 learner.");
    EACH_PLACE(place, members_all(m)) {
        int status = m->voters >> place & 1 ? 1 : m->outgoing >> place & 1 ? 2 : 3;
        buffer_printf(out, "harrow_member{node=\"%u\"} %d\n", place + 1, status);
    }
}

static void print_peers(struct node *n, struct buffer *out) {
    static const struct {
        const char *name, *type, *help;
    } rows[] = {{"peer_connected", "gauge", "1 when connected to the peer."},
                {"peer_queue_bytes", "gauge", "Bytes waiting to be sent to the peer."},
                {"peer_dropped_messages_total", "counter",
                 "Messages dropped because the peer was not connected or the queue was full."}};
    for (size_t row = 0; row < sizeof rows / sizeof *rows; row++) {
        head(out, rows[row].name, rows[row].type, rows[row].help);
        for (uint8_t i = 0; i < NODES_MAX; i++) {
            const struct peer_link *l = peers_member(n, i);
            if (!l) continue;
            uint64_t values[] = {l->out && channel_connected(l->out), l->out ? channel_queued_bytes(l->out) : 0,
                                 n->peers[i].dropped};
            buffer_printf(out, "harrow_%s{peer=\"%u\"} %" PRIu64 "\n", rows[row].name, i + 1u, values[row]);
        }
    }
}

static void print_clients(struct node *n, struct buffer *out) {
    static const char *const statuses[] = {"ok", "not_leader", "busy", "unknown", "refused", "given_up"};
    const struct metrics *m = &n->metrics;
    uint64_t queued = 0;
    for (uint32_t i = 0; i < CONNECTIONS_MAX; i++)
        if (n->clients[i]) queued += channel_queued_bytes(n->clients[i]->channel);
    number(out, "connections", "Open client connections.", n->clients_count);
    number(out, "client_queue_bytes", "Bytes of answers waiting to be sent to clients.", queued);
    number(out, "requests_in_progress", "Requests that have not been answered yet.", n->requests_unanswered);
    number(out, "connections_accepted_total", "Connections accepted.", m->clients_accepted);
    number(out, "connections_refused_total", "Connections refused because the limit was reached.", m->clients_refused);
    number(out, "slow_readers_total", "Client connections closed because the client did not read its answers.",
           m->slow_readers);
    number(out, "callers_replaced_total",
           "Connections to the peer port that sent no HELLO and were closed to make room for newer ones.",
           m->callers_replaced);
    number(out, "memory_hogs_total",
           "Connections closed because they used the most memory when the total exceeded the limit.", m->memory_hogs);
    number(out, "held_bytes", "Bytes of incomplete frames and unsent data of all connections.", n->hub.held_bytes);
    number(out, "requests_total", "Requests received.", m->requests);
    head(out, "responses_total", "counter", "Requests answered, by status.");
    for (size_t i = 0; i < STATUSES; i++)
        buffer_printf(out, "harrow_responses_total{status=\"%s\"} %" PRIu64 "\n", statuses[i], m->responses[i]);
}

void node_metrics_print(struct node *n, struct buffer *out) {
    print_protocol(n, out);
    print_members(n, out);
    print_peers(n, out);
    print_clients(n, out);
    number(out, "frames_received_total", "Frames received.", n->hub.frames_in);
    number(out, "frames_sent_total", "Frames sent.", n->hub.frames_out);
    number(out, "received_bytes_total", "Bytes received in frames.", n->hub.bytes_in);
    number(out, "sent_bytes_total", "Bytes sent in frames.", n->hub.bytes_out);
    number(out, "serving", "1 while the node serves requests.", !node_trouble(n));
    number(out, "disk_full", "1 while the node waits for free space on the disk.", n->disk_full);
    number(out, "recording", "1 while the node records its inputs.", n->o->record && !n->recording_ended);
    number(out, "disk_syncs_in_progress", "Disk syncs in progress.", n->disk.syncs_pending);
    number(out, "disk_written_bytes_total", "Bytes written to the log and snapshots.", n->disk.bytes_written);
    histogram(out, "fsync_duration_seconds", "Duration of a sync of the log.", n->disk.sync_buckets,
              DISK_LATENCY_BUCKETS, 50 * NS_PER_US, n->disk.sync_ns_sum);
    number(out, "snapshots_taken_total", "Snapshots taken.", n->metrics.snapshots_taken);
    number(out, "snapshots_installed_total", "Snapshots received from a leader.", n->metrics.snapshots_installed);
}

static json_t *time_of_day(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    struct tm tm;
    char date[32];
    strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", gmtime_r(&t.tv_sec, &tm));
    return json_sprintf("%s.%06ldZ", date, t.tv_nsec / 1000);
}

void node_log(struct node *n, enum log_level level, const char *event_type, json_t *fields) {
    static const char *const levels[] = {"error", "warning", "info", "debug"};
    if (level > n->o->log_level) {
        json_decref(fields);
        return;
    }
    struct probe p = {};
    if (n->replica && replica_running(n->replica)) replica_probe(n->replica, &p);
    json_t *line = json_pack("{s:o, s:s, s:i, s:I, s:I, s:s}", "ts", time_of_day(), "level", levels[level], "node_id",
                             n->o->self + 1, "term", (json_int_t)p.term, "index", (json_int_t)p.last_index,
                             "event_type", event_type);
    if (fields) json_object_update(line, fields);
    json_decref(fields);
    char *text = shorten_json_numbers(json_dumps(line, JSON_COMPACT));
    json_decref(line);
    if (!text) return;
    char *whole = xformat("%s\n", text);               /* one write, so that lines of several processes do not mix */
    (void)!write(STDERR_FILENO, whole, strlen(whole)); /* a failure cannot be reported */
    free(whole);
    free(text);
}

void node_log_tick(struct node *n) {
    uint64_t now = uv_hrtime();
    if (now - n->stranger_lines_since_ns < NS_PER_S) return;
    if (n->stranger_lines_left_out)
        node_log(n, LOG_WARNING, "lines_left_out", json_pack("{s:i}", "lines", (int)n->stranger_lines_left_out));
    n->stranger_lines = n->stranger_lines_left_out = 0;
    n->stranger_lines_since_ns = now;
}

void node_log_stranger(struct node *n, enum log_level level, const char *event_type, json_t *fields) {
    if (level <= n->o->log_level && n->stranger_lines++ >= STRANGER_LINES_PER_S) {
        n->stranger_lines_left_out++;
        json_decref(fields);
        return;
    }
    node_log(n, level, event_type, fields);
}
