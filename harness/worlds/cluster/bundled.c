/* The driver for nodes that speak harrow's wire protocol: `harrow node`. Each reports its status, and takes changes of
 * the members, over a socket that it inherits. Each client opens one connection to each node, on first use.
 *
 * Checksums, tokens and retries hide most bugs of the transport from the history. So the driver checks two causes:
 * frames arrive intact, and each answer belongs to a request on its connection. */
#include "harness/worlds/cluster/internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file.h"
#include "harness/worlds/client/slot.h"
#include "harness/worlds/settings.h"
#include "targets/node/catalogue.h"
#include "targets/node/channel.h"
#include "targets/node/node.h"
#include "targets/protocols/protocol.h"
#include "targets/wal/wal.h"

#define CONTROL_BYTES_MAX (256u << 10)
#define ARGUMENTS_MAX 48u
#define CHANGES_TIMER UINT32_MAX /* in place of a client's number */

struct bundled_client {
    struct client_slot slot;
    struct channel *channels[NODES_MAX];                    /* NULL if the client is not connected to that node */
    uint64_t first_token[NODES_MAX], last_token[NODES_MAX]; /* of the requests on each of these; tokens only grow */
};

struct bundled_change {
    uint64_t tag, token, due_ns;
    enum change_answer answer; /* at due_ns */
    const char *text;
    struct bundled_change *next;
};

struct bundled_nodes {
    struct bundled_node {
        struct cluster *cluster;
        uint8_t id;
        struct channel *control; /* NULL: the node is down */
        struct wire_status status;
        bool status_known, has_served;
        struct members_view view;
        bool has_view;
        uint32_t starts;   /* how often the node was started; numbers its recording files */
        uint32_t restores; /* roster.restores at its last start */
    } node[NODES_MAX];
    struct bundled_change *changes; /* those without an answer yet */
    uint64_t change_token;
    struct third_party_target *metrics_file; /* NULL unless the scenario records metrics */
    struct client_slots slots;
    struct bundled_client clients[];
};

struct arguments {
    char *items[ARGUMENTS_MAX + 1];
    size_t count;
};

/* These convert a setting to the text of its option, for each unit in settings.def. */
#define AS_NUMBER(value) xformat("%u", value)
#define AS_MILLISECONDS(ns) xformat("%lu", ((ns) + NS_PER_MS - 1) / NS_PER_MS)
#define AS_READ_MODE(mode) xstrdup(read_mode_names[mode])

#define SEND_BUFFER_BYTES_MAX (4u << 20)

enum { ANSWER_TIMEOUTS = 10 }; /* the election timeouts for which a request waits */

static struct bundled_nodes *nodes_of(const struct cluster *c) {
    return c->driver_state;
}

static void on_view(struct bundled_node *n, const struct wire_members *m) {
    struct cluster *c = n->cluster;
    n->view = (struct members_view){m->members, m->committed, m->index};
    n->has_view = true;
    for (uint8_t node = 0; node < c->config.nodes; node++)
        if (members_include(&m->members, node, c->node[node].id.incarnation)) node_admit(c, node);
}

static void close_request(struct cluster *c, struct bundled_change **link, enum change_answer what, const char *text) {
    struct bundled_change *request = *link;
    uint64_t tag = request->tag;
    *link = request->next;
    free(request);
    c->world.caller.on_change_answer(c->world.caller.ctx, tag, what, text);
}

static void on_change_reply(struct cluster *c, struct bytes payload) {
    static const struct {
        enum change_answer answer;
        const char *text;
    } by_status[STATUSES] = {[STATUS_OK] = {ANSWER_ACCEPTED, ""},
                             [STATUS_NOT_LEADER] = {ANSWER_TRY_AGAIN, "the node is not the leader"},
                             [STATUS_BUSY] = {ANSWER_TRY_AGAIN, "the node is busy"},
                             [STATUS_UNKNOWN] = {ANSWER_UNKNOWN, "the node is no longer the leader"},
                             [STATUS_REFUSED] = {ANSWER_REFUSED, ""},
                             [STATUS_GIVEN_UP] = {ANSWER_GIVEN_UP, ""}};
    struct bundled_change **link = &nodes_of(c)->changes;
    struct wire_reply r;
    if (!wire_reply_decode(payload, &r) || r.status >= STATUSES) return;
    while (*link && (*link)->token != r.token) link = &(*link)->next;
    if (!*link) return;
    char *text = xformat("%s%.*s", by_status[r.status].text, (int)r.result.size, (const char *)r.result.data);
    close_request(c, link, by_status[r.status].answer, text);
    free(text);
}

static void on_bad_frame(struct cluster *c, uint8_t node, const char *verb, struct bytes what) {
    if (c->has_corrupted) return;
    cluster_violate(c, "frames arrive intact", "n%u %s %.*s, although no fault has corrupted a packet", node + 1u, verb,
                    (int)what.size, (const char *)what.data);
}

static void on_control_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    struct bundled_node *n = ctx;
    struct cluster *c = n->cluster;
    struct wire_status s;
    struct wire_members m;
    if (type == WIRE_REPLY) on_change_reply(c, payload);
    if (type == WIRE_MESSAGE) on_bad_frame(c, n->id, "got", payload);
    if (type == WIRE_HELLO && wire_members_decode(payload, &m)) on_view(n, &m);
    if (type != WIRE_STATUS || !wire_status_decode(payload, &s)) return;
    if (!s.serving && n->status.serving) log_node_event(c, n->id, s.reason);
    if (!n->status_known || s.role != n->status.role || s.term != n->status.term)
        world_sample(&c->world, (struct sample){.kind = SAMPLE_ROLE, .node = n->id, .role = s.role, .term = s.term},
                     nullptr);
    c->fast_commits += s.fast_commits - n->status.fast_commits;
    c->slow_commits += s.slow_commits - n->status.slow_commits;
    c->world.activity.messages.peers += s.messages - n->status.messages;
    c->world.activity.messages.peer_bytes += s.message_bytes - n->status.message_bytes;
    c->world.activity.events++;
    n->status = s;
    n->status_known = true;
    n->has_served |= s.serving;
}

static void on_control_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    ((struct bundled_node *)ctx)->control = nullptr;
}

static struct cluster *cluster_of(const struct client_slot *c) {
    return (struct cluster *)c->all->world;
}

static uint8_t node_of(const struct bundled_client *c, const struct channel *channel) {
    uint8_t node = 0;
    while (c->channels[node] != channel) node++;
    return node;
}

static void take_reply(struct client_slot *slot, uint8_t node, struct wire_reply r) {
    struct cluster *cluster = cluster_of(slot);
    enum status status = r.status;
    if (slot->all->rules.equal_replies) {
        if (!slot_tally(slot, node, r.token, &status, &r.leader, r.result)) return;
        node = slot->client.node;
    }
    if (!slot_awaits(slot, r.token, status, r.result) || node != slot->client.node)
        return; /* ignores the reply to an earlier attempt */
    cluster->world.activity.events++;
    client_saw(&slot->client, status, r.index);
    slot_on_reply(slot, &cluster->host->client_prng, status, r.leader, r.result);
}

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    struct bundled_client *c = ctx;
    struct client_slot *slot = &c->slot;
    struct cluster *cluster = cluster_of(slot);
    struct wire_reply r;
    if (type != WIRE_REPLY || !wire_reply_decode(payload, &r)) return;
    uint8_t node = node_of(c, channel);
    if (r.token < c->first_token[node] || r.token > c->last_token[node])
        cluster_violate(cluster, "answers match requests",
                        "n%u answered a request that client %u had not sent on that connection", node + 1u,
                        slot->number + 1);
    take_reply(slot, node, r);
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct bundled_client *c = ctx;
    struct client_slot *slot = &c->slot;
    struct cluster *cluster = cluster_of(slot);
    uint8_t node = node_of(c, channel);
    c->channels[node] = nullptr;
    if (channel_got_bad_frame(channel)) on_bad_frame(cluster, node, "sent a client", bytes_str(why));
    if (slot->all->rules.equal_replies) {
        take_reply(slot, node, (struct wire_reply){slot->token, STATUS_UNKNOWN, NODE_NONE});
        return;
    }
    if (!slot->waiting || slot->client.node != node) return;
    if (sent_all) /* the node may have executed the request */
        slot_on_connection_lost(slot, &cluster->host->client_prng);
    else
        slot_on_reply(slot, &cluster->host->client_prng, STATUS_BUSY, NODE_NONE, bytes_of(nullptr, 0));
}

static const struct channel_events channel_events = {.on_frame = on_frame, .on_close = on_close};

static const struct channel_events control_events = {.on_frame = on_control_frame, .on_close = on_control_close};

static void reset_node(struct cluster *c, uint8_t node) {
    struct bundled_node *n = &nodes_of(c)->node[node];
    if (n->control) channel_close(n->control);
    *n = (struct bundled_node){c, node, .status.leader = NODE_NONE, .starts = n->starts, .restores = n->restores};
}

static struct channel *get_or_open_channel(struct bundled_client *c, uint8_t node) {
    struct cluster *cluster = cluster_of(&c->slot);
    struct host *h = cluster->host;
    if (c->channels[node]) return c->channels[node];
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(WIRE_CLIENT_PORT)};
    to.sin_addr.s_addr = inet_addr(h->layout.nodes[node].address);
    h->ops->enter(h, regions_client_endpoint(&cluster->config.regions, cluster->config.nodes, c->slot.number));
    c->channels[node] = channel_connect(h->hub, &to, SEND_BUFFER_BYTES_MAX, &channel_events, c, nullptr);
    h->ops->enter(h, (uint8_t)cluster->config.nodes);
    if (!c->channels[node]) return nullptr;
    c->first_token[node] = c->slot.token;
    uint8_t hello[10] = {[8] = WIRE_CLIENT, [9] = node};
    struct bytes part = bytes_of(hello, sizeof hello);
    channel_send(c->channels[node], WIRE_HELLO, &part, 1);
    return c->channels[node];
}

static void connect_client(struct client_slot *c) {
    get_or_open_channel((struct bundled_client *)c, c->client.node);
}

static bool send_command(struct client_slot *c) {
    struct bundled_client *client = (struct bundled_client *)c;
    struct channel *channel = get_or_open_channel(client, c->client.node);
    client->last_token[c->client.node] = c->token;
    uint8_t token[8];
    memcpy(token, &c->token, 8);
    struct bytes parts[2] = {bytes_of(token, 8), bytes_of(c->client.command.data, c->client.command.size)};
    return channel && channel_send(channel, WIRE_REQUEST, parts, 2);
}

static uint64_t schedule_client_timer(struct world *w, uint64_t time_ns, bool send, uint32_t client) {
    struct cluster *c = (struct cluster *)w;
    cluster_set_timer(c, c->start_ns + time_ns, send ? TIMER_CLIENT_SEND : TIMER_CLIENT, client);
    return time_ns; /* the due time also serves as the timer's id, in slot->send_sequence */
}

/* The scrapers take the endpoints from a target file. They call none of its other functions. */
static int load_metrics_file(struct cluster *c, struct error *e) {
    char *text = xformat("return { doc = 'harrow node', node = error, ready = error, open = error,"
                         " operations = { read = error },"
                         " metrics = function(_, node) return 'http://' .. node.address .. ':%d/metrics' end }",
                         WIRE_METRICS_PORT);
    c->metrics_file = nodes_of(c)->metrics_file = third_party_load("harrow node", bytes_str(text), e);
    free(text);
    return c->metrics_file ? 0 : -1;
}

static int open_nodes(struct cluster *c, struct error *e) {
    const struct protocol *protocol;
    const struct mutant *mutant;
    assert(c->host->hub);
    if (target_find(c->target->name, c->config.mutant, &protocol, &mutant, e)) return -1;
    if (protocol->change) c->world.membership = &cluster_membership_ops;
    struct bundled_nodes *b = c->driver_state = xcalloc(1, sizeof *b + c->config.clients * sizeof *b->clients);
    for (uint8_t node = 0; node < c->config.nodes; node++) reset_node(c, node);
    b->slots = (struct client_slots){&c->world,
                                     &c->config,
                                     client_rules_of(&c->config, &c->world),
                                     send_command,
                                     schedule_client_timer,
                                     .connect = connect_client};
    for (uint32_t i = 0; i < c->config.clients; i++) slot_reset(&b->clients[i].slot, &b->slots, i);
    return c->config.metrics.count ? load_metrics_file(c, e) : 0;
}

static void close_nodes(struct cluster *c) {
    struct bundled_nodes *b = nodes_of(c);
    for (struct bundled_client *client = b->clients; client < b->clients + c->config.clients; client++) {
        for (uint32_t node = 0; node < NODES_MAX; node++)
            if (client->channels[node]) channel_close(client->channels[node]);
        client_free(&client->slot.client);
    }
    for (struct bundled_change *request; (request = b->changes); free(request)) b->changes = request->next;
    for (uint8_t node = 0; node < c->config.nodes; node++) reset_node(c, node);
    third_party_free(b->metrics_file);
    free(b);
}

/* Takes ownership of `value`. */
static void add_argument(struct arguments *a, const char *name, char *value) {
    assert(a->count + 2 <= ARGUMENTS_MAX);
    a->items[a->count++] = xstrdup(name);
    a->items[a->count++] = value;
}

/* The default of message_bytes suits only the simulator, so a node keeps its own. */
static bool passes_setting(const struct cluster *c, enum setting_id id) {
    if (id == SETTING_MESSAGE_BYTES) return c->config.message_bytes_given;
    return (id != SETTING_SEGMENT_BYTES && id != SETTING_SNAPSHOT_BYTES) ||
           !setting_is_default(&script_settings[id], &c->config);
}

static void add_settings(const struct cluster *c, struct arguments *a) {
#define NODE_OPTION(constant, member, unit, standard, name, ...)                                                       \
    if (passes_setting(c, SETTING_##constant)) add_argument(a, "--" name, AS_##unit(c->config.member));
#include "harness/worlds/settings.def"
}

static void add_identity(const struct cluster *c, uint8_t node, struct arguments *a) {
    const struct third_party_node *places = c->host->layout.nodes;
    struct buffer peers = {};
    if (c->node[node].id.incarnation) {
        add_argument(a, "--listen", xformat("%s:%d", places[node].address, WIRE_PEER_PORT));
        add_argument(a, "--incarnation", xformat("%u", c->node[node].id.incarnation));
        return;
    }
    for (uint32_t i = 0; i < founders_count(c); i++)
        buffer_printf(&peers, "%s%s:%d", i ? "," : "", places[i].address, WIRE_PEER_PORT);
    add_argument(a, "--peers", (char *)peers.data);
}

/* With process=true, the node creates its data folder, so that faults test that, too. */
static const char *data_folder(const struct cluster *c) {
    return c->target->runs_in_process ? "" : "/data";
}

static void make_arguments(struct cluster *c, const struct bundled_node *n, struct arguments *a) {
    const struct world_config *w = &c->config;
    const struct third_party_node *places = c->host->layout.nodes;
    const char *bin = node_target(c, n->id)->bin;
    add_argument(a, *bin ? bin : "/proc/self/exe", xstrdup("node"));
    add_argument(a, "--id", xformat("%u", world_identity(&c->world, n->id) + 1u));
    add_identity(c, n->id, a);
    add_argument(a, "--metrics", xformat("%d", WIRE_METRICS_PORT));
    add_argument(a, "--data", xformat("%s%s", places[n->id].folder, data_folder(c)));
    add_argument(a, "--protocol", xstrdup(node_target(c, n->id)->variant));
    if (*w->mutant) add_argument(a, "--mutant", xstrdup(w->mutant));
    add_settings(c, a);
    add_argument(a, "--seed", xformat("%lu", hash_mix(w->seed, n->id) >> 1));
    add_argument(a, "--control", xstrdup("3"));
    /* The recording is stored beside the log, not on the node's disk, so that a power loss cannot delete it. */
    if (!w->output.record) return;
    const char *data = places[n->id].folder;
    add_argument(a, "--record", xformat("%.*s/recording-%u", (int)(strrchr(data, '/') - data), data, n->starts + 1));
}

/* Does what an operator does after restoring a backup (`harrow help store-restore`). */
static void forget_identity(const struct cluster *c, uint8_t node) {
    char *path = xformat("%s%s/" NODE_IDENTITY_NAME, disk_of(c->host, node), data_folder(c));
    unlink(path);
    free(path);
}

/* A twin stands for a faulty node, which knows its own identity even if it has dropped all its data. */
static int lend_identity(const struct cluster *c, uint8_t original, uint8_t twin, struct error *e) {
    char *from = xformat("%s%s/" NODE_IDENTITY_NAME, disk_of(c->host, original), data_folder(c));
    char *to = xformat("%s%s/" NODE_IDENTITY_NAME, disk_of(c->host, twin), data_folder(c));
    char *log = xformat("%s%s/" WAL_FIRST_FILE_NAME, disk_of(c->host, twin), data_folder(c));
    struct buffer identity = {};
    int failed = 0;
    if (access(to, F_OK) && !file_read(from, NODE_IDENTITY_BYTES_MAX, &identity) &&
        (folder_make_parents(to) || file_write(log, bytes_str("")) ||
         file_write(to, bytes_of(identity.data, identity.size))))
        failed = error_set(e, "cannot write %s: %s", to, strerror(errno));
    buffer_free(&identity);
    free(from);
    free(to);
    free(log);
    return failed;
}

static int start_node(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    struct bundled_node *n = &nodes_of(c)->node[node];
    struct arguments a = {.count = 0};
    uint8_t original = world_identity(&c->world, node);
    int pair[2];
    if (n->restores != c->world.roster.restores) forget_identity(c, node);
    n->restores = c->world.roster.restores;
    if (original != node && lend_identity(c, original, node, e)) return -1;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
        return error_set(e, "socketpair: %s", strerror(errno));
    make_arguments(c, n, &a);
    struct host_program p = {.argv = (const char *const *)a.items, .control = pair[1]};
    int failed = c->host->ops->spawn(c->host, node, &p, e);
    close(pair[1]);
    for (size_t i = 0; i < a.count; i++) free(a.items[i]);
    if (failed) {
        close(pair[0]);
        return -1;
    }
    n->starts++;
    n->control = channel_open(c->host->hub, pair[0], CONTROL_BYTES_MAX, &control_events, n);
    return 0;
}

static struct node_report report_node(const struct cluster *c, uint8_t node) {
    const struct bundled_node *n = &nodes_of(c)->node[node];
    const struct wire_status *s = &n->status;
    return (struct node_report){{.up = s->serving,
                                 .recovering = s->recovering,
                                 .role = s->role,
                                 .leader = s->leader,
                                 .term = s->term,
                                 .commit_index = s->commit_index,
                                 .applied_index = s->applied_index,
                                 .last_index = s->last_index,
                                 .state_hash = s->state_hash},
                                n->has_served};
}

static uint8_t current_leader(const struct cluster *c) {
    const struct bundled_node *all = nodes_of(c)->node, *found = nullptr;
    for (const struct bundled_node *n = all; n < all + c->config.nodes; n++)
        if (n->status.role == ROLE_LEADER && !(c->world.roster.non_members >> n->id & 1) &&
            (!found || n->status.term > found->status.term))
            found = n;
    return found ? found->id : NODE_NONE;
}

/* A control connection bypasses the simulated network, so the host must be told that the node has something to read. */
static void flush_control(struct cluster *c, uint8_t node) {
    channel_flush(nodes_of(c)->node[node].control);
    if (c->host->ops->wake) c->host->ops->wake(c->host, node);
}

static bool transfer_leadership(struct cluster *c, uint8_t from, uint8_t to) {
    struct channel *control = nodes_of(c)->node[from].control;
    struct bytes part = bytes_of(&to, 1);
    if (!control || !channel_send(control, WIRE_TRANSFER, &part, 1)) return false;
    flush_control(c, from);
    return true;
}

static uint8_t submit_operation(struct cluster *c, uint32_t client, const struct world_op *op) {
    return slot_submit(&nodes_of(c)->clients[client].slot, op);
}

static void on_change_timer(struct cluster *c) {
    struct bundled_change **link = &nodes_of(c)->changes;
    while (*link && (*link)->due_ns > host_now_ns(c)) link = &(*link)->next;
    if (*link) close_request(c, link, (*link)->answer, (*link)->text);
}

static void on_timer(struct cluster *c, uint32_t client, bool send) {
    struct client_slot *slot = client == CHANGES_TIMER ? nullptr : &nodes_of(c)->clients[client].slot;
    if (!slot)
        on_change_timer(c);
    else if (!send)
        slot_on_timer(slot);
    else if (slot->send_sequence && world_now_ns(&c->world) >= slot->send_sequence)
        slot_on_send(slot, slot->send_sequence);
}

static bool read_view(struct cluster *c, uint8_t node, struct members_view *out) {
    const struct bundled_node *n = &nodes_of(c)->node[node];
    *out = n->view;
    if (!n->has_view)
        *out = (struct members_view){.members.voters = mask_of_first(founders_count(c)), .committed = true};
    return n->status.serving && out->members.voters;
}

/* Another build may be too old to join, so its node starts only when the cluster has accepted it. */
static bool enlist_node(struct cluster *c, uint8_t node, struct member_id *id) {
    id->host = inet_addr(c->host->layout.nodes[node].address);
    id->peer_port = WIRE_PEER_PORT;
    id->client_port = WIRE_CLIENT_PORT;
    return !*node_target(c, node)->bin;
}

/* Gives this answer after wait_ns, unless a node answers first. */
static void open_request(struct cluster *c, uint64_t tag, uint64_t wait_ns, enum change_answer answer,
                         const char *text) {
    struct bundled_nodes *b = nodes_of(c);
    struct bundled_change *request = xmalloc(sizeof *request);
    *request = (struct bundled_change){tag, ++b->change_token, host_now_ns(c) + wait_ns, answer, text, b->changes};
    b->changes = request;
    cluster_set_timer(c, request->due_ns, TIMER_CLIENT, CHANGES_TIMER);
}

static void ask_for_change(struct cluster *c, uint8_t via, const struct member_change *change, uint64_t tag) {
    const struct bundled_node *n = &nodes_of(c)->node[via];
    if (n->control && n->has_view) {
        open_request(c, tag, ANSWER_TIMEOUTS * c->config.election_timeout_ns, ANSWER_UNKNOWN,
                     "the node did not answer");
        channel_send_change(n->control, nodes_of(c)->change_token, change);
        flush_control(c, via);
    } else {
        open_request(c, tag, 0, ANSWER_TRY_AGAIN, "the node is down, or is not the leader");
    }
}

static const struct driver_members members = {.view = read_view, .enlist = enlist_node, .ask = ask_for_change};

const struct driver bundled_driver = {
    open_nodes,         close_nodes,         start_node,       reset_node, report_node,
    current_leader,     transfer_leadership, submit_operation, on_timer,   .start_ns_max = 20 * NS_PER_S,
    .members = &members};
