/* Decides at the start whether this node may use its data directory, and keeps the directory's file `identity`.
 *
 * The file is one IDENTITY frame. A directory without the file is new, of 0.6.0 or earlier, or a backup from which a
 * new cluster is formed. It gets its identity from the options, once neither its log nor a peer speaks against them. */
#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

#include "targets/node/node_internal.h"
#include "targets/node/stored_log.h"
#include "targets/wal/wal.h"

static int save(struct node *n, const struct identity *id, struct error *e) {
    struct buffer frame = {};
    uint8_t payload[IDENTITY_BYTES_MAX];
    wire_append(&frame, WIRE_IDENTITY, &(struct bytes){payload, identity_encode(id, payload)}, 1);
    int error = disk_file_save(&n->disk, NODE_IDENTITY_NAME, bytes_of(frame.data, frame.size));
    buffer_free(&frame);
    if (error) return error_set(e, "data directory %s: file %s: %s", n->o->data, NODE_IDENTITY_NAME, strerror(-error));
    n->identity = *id;
    return 0;
}

/* Returns 1 if there is such a file, and 0 if there is none. */
static int load(struct node *n, struct identity *id, struct error *e) {
    uint8_t frame[NODE_IDENTITY_BYTES_MAX];
    enum wire_type type;
    struct bytes payload;
    int size = disk_file_load(&n->disk, NODE_IDENTITY_NAME, frame, sizeof frame);
    if (size == -ENOENT) return 0;
    if (size > 0 && wire_parse(bytes_of(frame, (size_t)size), &type, &payload, nullptr) == size &&
        identity_decode(payload, id))
        return 1;
    error_set(e, "data directory %s: file %s: %s", n->o->data, NODE_IDENTITY_NAME,
              size < 0 ? strerror(-size) : "it is damaged");
    return advise_replacement(n, e);
}

static struct identity identity_of_options(const struct node *n) {
    const struct node_options *o = n->o;
    struct identity id = {.cluster = n->cluster_id,
                          .place = o->self,
                          .incarnation = n->config.incarnation,
                          .founders = n->config.founders,
                          .message_bytes = o->message_bytes,
                          .snapshot_entries = n->config.snapshot_entries,
                          .election_timeout_ns = o->election_timeout_ns};
    snprintf(id.cluster_name, sizeof id.cluster_name, "%.*s", utf8_prefix(o->cluster, sizeof id.cluster_name - 1),
             o->cluster);
    make_printable(id.cluster_name);
    snprintf(id.protocol, sizeof id.protocol, "%s", n->variant);
    return id;
}

static int refuse_founders(const struct node *n, const struct members *founders, struct error *e) {
    char list[NODES_MAX * ADDRESS_TEXT_MAX] = "", at[ADDRESS_TEXT_MAX];
    const struct node_options *o = n->o;
    EACH_PLACE(place, founders->voters) {
        struct sockaddr_in address = member_peer_address(&founders->id[place]);
        string_append(list, sizeof list, "%s%s", place ? "," : "", address_text(&address, at));
    }
    return error_set(e,
                     "data directory %s belongs to a cluster that was started with --peers %s; the addresses may "
                     "change, but not their number; start the node as before%s",
                     o->data, list,
                     !o->protocol->change ? ""
                     : o->nodes > mask_count(founders->voters)
                         ? ", and add a node with `harrow node --listen HOST:PORT --join HOST:PORT`"
                         : ", and remove a node with `harrow kv member remove`");
}

/* Once the members have changed, an operator may well bring --peers up to date. The log begins with the founders all
 * the same, so the recorded ones count. */
static void keep_founders(struct node *n, const struct members *founders) {
    struct node_options *o = &n->options;
    EACH_PLACE(place, founders->voters & ~mask_of_first(o->nodes)) {
        o->peers[place] = member_peer_address(&founders->id[place]);
        o->clients[place] = member_client_address(&founders->id[place]);
    }
    o->nodes = (uint8_t)mask_count(founders->voters);
    n->identity.founders = n->config.founders = founders_of_options(o);
}

static int adopt(struct node *n, const struct identity *saved, struct error *e) {
    const struct identity *own = &n->identity;
    const char *data = n->o->data, *advice = "start the node with that, or correct --data";
    if (saved->cluster != own->cluster)
        return error_set(e, "data directory %s belongs to --cluster %s, not to %s; %s", data, saved->cluster_name,
                         own->cluster_name, advice);
    if (strcmp(saved->protocol, own->protocol) != 0)
        return error_set(e, "data directory %s was written with --protocol %s, not with %s; %s", data, saved->protocol,
                         own->protocol, advice);
    if (saved->place != own->place)
        return error_set(e,
                         "data directory %s belongs to the node with --id %u; %s; to form a new cluster from copies of "
                         "one backup, see `harrow help store-restore`",
                         data, saved->place + 1u, advice);
    if (saved->incarnation && saved->incarnation != own->incarnation) {
        error_set(e, "data directory %s belongs to a node that joined, but lacks that node's file %s", data,
                  DISK_MEMBER_NAME);
        return advise_replacement(n, e);
    }
    if (saved->incarnation != own->incarnation)
        return error_set(e,
                         "data directory %s belongs to a node that founded the cluster, with --peers; start the node "
                         "as before, or give a new node an empty directory",
                         data);
    if (saved->founders.voters != own->founders.voters) {
        if (!n->known.index) return refuse_founders(n, &saved->founders, e);
        keep_founders(n, &saved->founders);
    }
    memcpy(n->identity.directories, saved->directories, sizeof saved->directories);
    return 0;
}

static int draw_directory_id(struct node *n, struct error *e) {
    uint64_t *id = &n->identity.directories[n->o->self];
    while (!n->config.incarnation && !*id)
        if (getrandom(id, sizeof *id, 0) < 0) return error_set(e, "getrandom: %s", strerror(errno));
    return 0;
}

/*| @term store-restore [targets/store]
 *| How to form a new cluster of the bundled store from a backup.
 *|
 *| A backup is a copy of the data directory of a founder, made while that node was stopped. To restore it:
 *|
 *| 1. Stop all nodes.
 *| 2. Give every node a copy of the backup, and delete the file `identity` in each copy.
 *| 3. Start the nodes with their usual options.
 *|
 *| The nodes are then a new cluster, and refuse those of the old one. Writes after the backup are lost. This needs a
 *| protocol with a leader and a log on disk, and a backup from before the first membership change. With a later one,
 *| restore the backup of each member to that member.
 *|
 *| If most nodes have lost their data, the directory of one that is left serves as the backup.
 *|
 *| Never restore only some of the nodes. Beside old nodes, they would have forgotten their votes and the entries that
 *| they have acknowledged. Empty nodes could elect a leader that discards the backup. */
int identity_open(struct node *n, struct error *e) {
    struct identity saved;
    struct error why;
    int failed = incarnation_load(n, e), is_saved = load(n, &saved, failed ? &why : e);
    if (is_saved < 0) return -1;
    if (n->o->incarnation && !n->changed) is_saved = false; /* a test lets a node join with the disk of another one */

    n->identity = identity_of_options(n);
    failed = failed || (is_saved ? adopt(n, &saved, e) : draw_directory_id(n, e));
    enum stored_log log = stored_log_check(&n->disk.base, n->o->protocol, &n->config, &why);
    if (failed && is_saved && log == STORED_LOG_UNUSED && !identity_has_met_others(&saved))
        string_append(e->text, sizeof e->text, "; or delete the directory, which has never been used");
    if (failed) return -1;
    if (log == STORED_LOG_DIFFERS) return error_set(e, "data directory %s %s", n->o->data, why.text);
    if (log == STORED_LOG_UNREADABLE) {
        error_set(e, "%s", why.text);
        return advise_replacement(n, e);
    }
    if (log == STORED_LOG_MISSING && is_saved) {
        error_set(e, "data directory %s has lost its log, so this node has forgotten its votes; leave it down",
                  n->o->data);
        return advise_replacement(n, e);
    }
    if (peers_ask_before_start(n, e)) return -1;
    if (n->o->nodes == 1 && n->o->protocol->change && log != STORED_LOG_FITS)
        n->serves_from_ns = uv_hrtime() + SOLE_FOUNDER_WAIT_NS;

    if (incarnation_complete(n, e)) return -1;
    /* The log comes first, so that an identity without a log proves a loss. */
    if (log == STORED_LOG_MISSING && wal_create(&n->disk.base, &why))
        return error_set(e, "data directory %s: %s", n->o->data, why.text);
    return is_saved ? 0 : save(n, &n->identity, e);
}

void identity_record(struct node *n, uint8_t place, uint64_t directory) {
    struct identity id = n->identity;
    struct error e;
    assert(!id.directories[place]);
    id.directories[place] = directory;
    if (save(n, &id, &e)) node_log_stranger(n, LOG_ERROR, "identity_not_saved", json_pack("{s:s}", "reason", e.text));
}
