/* The file `member` in the data folder holds the node's incarnation, and the last committed members that the node
 * knows. It is one MEMBERS frame. A founder has no such file until the first change of the members. */
#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

#include "targets/node/node_internal.h"

int incarnation_save(struct node *n, struct error *e) {
    struct buffer frame = {};
    uint8_t payload[WIRE_MEMBERS_BYTES_MAX];
    wire_append(&frame, WIRE_MEMBERS, &(struct bytes){payload, wire_members_encode(&n->known, payload)}, 1);
    int error = disk_file_save(&n->disk, DISK_MEMBER_NAME, bytes_of(frame.data, frame.size));
    buffer_free(&frame);
    if (error) return error_set(e, "data directory %s: file %s: %s", n->o->data, DISK_MEMBER_NAME, strerror(-error));
    n->changed = true;
    return 0;
}

static struct member_id id_of_options(const struct node_options *o, uint8_t place) {
    return (struct member_id){.host = o->peers[place].sin_addr.s_addr,
                              .peer_port = ntohs(o->peers[place].sin_port),
                              .client_port = ntohs(o->clients[place].sin_port)};
}

struct members founders_of_options(const struct node_options *o) {
    struct members founders = {.voters = mask_of_first(o->nodes)};
    for (uint8_t place = 0; place < o->nodes; place++) founders.id[place] = id_of_options(o, place);
    return founders;
}

static int create(struct node *n, struct error *e) {
    uint32_t *incarnation = &n->known.id.incarnation;
    if (!n->o->incarnation && n->disk.base.ops->list(&n->disk.base, nullptr, 0) != 0)
        return error_set(
            e,
            "data directory %s is not empty; start a node that founded the cluster with --peers as before, "
            "or give a new node an empty directory",
            n->o->data);
    for (*incarnation = n->o->incarnation; *incarnation == 0;)
        if (getrandom(incarnation, sizeof *incarnation, 0) < 0) return error_set(e, "getrandom: %s", strerror(errno));
    return 0;
}

static int adopt(struct node *n, const struct wire_members *saved, struct error *e) {
    const struct wire_members *own = &n->known;
    const char *data = n->o->data, *advice = "start the node as before, or give a new node an empty directory";
    struct sockaddr_in peer = member_peer_address(&saved->id);
    struct member_id id = own->id;
    char at[ADDRESS_TEXT_MAX];
    id.incarnation = saved->id.incarnation;
    if (saved->from != own->from)
        return error_set(e,
                         "data directory %s belongs to the node with --id %u; %s; after a membership change, a backup "
                         "can restore only the node that it was made from",
                         data, saved->from + 1u, advice);
    if (saved->cluster != own->cluster || strcmp(saved->protocol, own->protocol) != 0)
        return error_set(e, "data directory %s belongs to a cluster with another --cluster or --protocol; %s", data,
                         advice);
    if (!id.incarnation && !n->o->nodes)
        return error_set(e, "data directory %s belongs to a node that founded the cluster, with --peers; %s", data,
                         advice);
    if (id.incarnation && memcmp(&id, &saved->id, sizeof id) != 0)
        return error_set(e, "data directory %s belongs to the node that listens on %s, and on port %u for clients; %s",
                         data, address_text(&peer, at), saved->id.client_port, advice);
    n->known = *saved;
    n->known.id = id;
    n->changed = true;
    return 0;
}

int incarnation_load(struct node *n, struct error *e) {
    const struct node_options *o = n->o;
    struct wire_members saved;
    uint8_t frame[WIRE_HEADER_BYTES + WIRE_MEMBERS_BYTES_MAX];
    enum wire_type type;
    struct bytes payload;
    n->known = (struct wire_members){.cluster = n->cluster_id,
                                     .from = o->self,
                                     .id = id_of_options(o, o->self),
                                     .has_joined = o->nodes > 0,
                                     .committed = true,
                                     .members = founders_of_options(o)};
    snprintf(n->known.protocol, sizeof n->known.protocol, "%s", n->variant);
    n->config.founders = n->known.members;
    int size = disk_file_load(&n->disk, DISK_MEMBER_NAME, frame, sizeof frame);
    if (size == -ENOENT && o->nodes) return 0;
    if (size == -ENOENT) {
        if (create(n, e)) return -1;
    } else if (size <= 0 || wire_parse(bytes_of(frame, (size_t)size), &type, &payload, nullptr) != size ||
               !wire_members_decode(payload, &saved)) {
        error_set(e, "data directory %s: file %s: %s", o->data, DISK_MEMBER_NAME,
                  size < 0 ? strerror(-size) : "it is damaged");
        return advise_replacement(n, e);
    } else if (adopt(n, &saved, e)) {
        return -1;
    }
    n->config.incarnation = n->known.id.incarnation;
    if (n->config.incarnation) n->config.founders = (struct members){};
    return 0;
}

int incarnation_complete(struct node *n, struct error *e) {
    bool is_new = n->config.incarnation && !n->changed;
    return is_new ? incarnation_save(n, e) : 0;
}

/* Lists a few of the other members, so that the advice fits into an error. */
static void list_others(const struct node *n, struct buffer *out) {
    const struct members *m = &n->known.members;
    char at[ADDRESS_TEXT_MAX];
    uint32_t count = 0;
    EACH_PLACE(place, m->voters & ~(1u << n->o->self)) {
        struct sockaddr_in address = member_client_address(&m->id[place]);
        if (count < 2) buffer_printf(out, "%s%s", count++ ? "," : "", address_text(&address, at));
    }
    if (!count && n->o->join_count) buffer_printf(out, "%s", address_text(&n->o->join[0], at));
}

static void print_quoted(struct buffer *out, const char *text) {
    buffer_printf(out, "'");
    for (; *text; text++) buffer_printf(out, *text == '\'' ? "'\\''" : "%c", *text);
    buffer_printf(out, "'");
}

int advise_replacement(const struct node *n, struct error *e) {
    const struct node_options *o = n->o;
    const struct sockaddr_in *peer = &o->peers[o->self], *client = &o->clients[o->self];
    struct buffer others = {}, advice = {};
    char at[ADDRESS_TEXT_MAX];
    list_others(n, &others);
    if (!o->protocol->change || !others.size) return -1;
    buffer_printf(&advice, "; to replace it, run `harrow kv member remove %u --nodes %s` and `harrow node --id %u",
                  o->self + 1u, (char *)others.data, o->self + 1u);
    buffer_printf(&advice, " --listen %s", address_text(peer, at));
    if (ntohs(client->sin_port) != ntohs(peer->sin_port) + 1)
        buffer_printf(&advice, " --clients %s", address_text(client, at));
    if (strcmp(n->variant, NODE_PROTOCOL_DEFAULT) != 0) buffer_printf(&advice, " --protocol %s", n->variant);
    if (strcmp(o->cluster, NODE_CLUSTER_DEFAULT) != 0) {
        buffer_printf(&advice, " --cluster ");
        print_quoted(&advice, o->cluster);
    }
    buffer_printf(&advice, " --join %s --data EMPTY_DIR`", (char *)others.data);
    struct error cause = *e;
    int room = advice.size < sizeof e->text / 2 + 64 ? (int)(sizeof e->text - 1 - advice.size) : (int)sizeof e->text;
    error_set(e, "%.*s%s", room, cause.text, (char *)advice.data);
    buffer_free(&others);
    buffer_free(&advice);
    return -1;
}
