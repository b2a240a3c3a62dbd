/* Encodes and compares the identities of nodes. */
#include "targets/node/identity.h"

#include "base/codec.h"

/* The text may come from anybody, and goes into the log. */
static void code_text(struct codec *c, char *text, size_t capacity) {
    struct bytes bytes = bytes_str(text);
    code_bytes(c, &bytes);
    if (!c->reads || !bytes.size) return;
    c->in.failed |= bytes.size >= capacity;
    if (c->in.failed) return;
    memcpy(text, bytes.data, bytes.size);
    make_printable(text);
}

static void code_identity(struct codec *c, struct identity *id) {
    code_u64(c, &id->cluster);
    code_text(c, id->cluster_name, sizeof id->cluster_name);
    code_text(c, id->protocol, sizeof id->protocol);
    code_u8(c, &id->place);
    code_u32(c, &id->incarnation);
    if (!c->reads)
        members_write(&c->out, &id->founders);
    else if (!members_read(&c->in, &id->founders))
        c->in.failed = true;
    for (size_t i = 0; i < MEMBERS_MAX; i++) code_u64(c, &id->directories[i]);
    code_u32s(c, &id->message_bytes, &id->snapshot_entries);
    code_u64(c, &id->election_timeout_ns);
}

size_t identity_encode(const struct identity *id, uint8_t out[IDENTITY_BYTES_MAX]) {
    struct codec c = codec_writer(out, IDENTITY_BYTES_MAX);
    struct identity copy = *id;
    code_identity(&c, &copy);
    assert(!c.out.failed);
    return c.out.size;
}

bool identity_decode(struct bytes payload, struct identity *id) {
    struct codec c = codec_reader(payload);
    memset(id, 0, sizeof *id);
    code_identity(&c, id);
    return !c.in.failed && id->place < MEMBERS_MAX;
}

bool identity_has_met_others(const struct identity *id) {
    for (uint8_t place = 0; place < MEMBERS_MAX; place++)
        if (id->directories[place] && (place != id->place || id->incarnation)) return true;
    return false;
}

static int compare_options(const struct identity *own, const struct identity *other, uint8_t place, struct error *why) {
    uint32_t founders = mask_count(own->founders.voters), other_founders = mask_count(other->founders.voters);
    if (own->cluster != other->cluster && !*other->cluster_name)
        return error_set(why, "has another --cluster than %s", own->cluster_name);
    if (own->cluster != other->cluster)
        return error_set(why, "has --cluster %s, but this node has %s", other->cluster_name, own->cluster_name);
    if (strcmp(own->protocol, other->protocol) != 0)
        return error_set(why, "has --protocol %s, but this node has %s", other->protocol, own->protocol);
    if (founders && other_founders && founders != other_founders)
        return error_set(why, "has %u address%s in --peers, but this node has %u", other_founders,
                         other_founders == 1 ? "" : "es", founders);
    /* A node that joins may take over the address of one that was removed. Its greeting sorts that out. */
    if (other->place != place && !other->incarnation)
        return error_set(why, "has --id %u, but this node expects n%u there", other->place + 1u, place + 1u);
    return 0;
}

static bool differs_at(const struct identity *a, const struct identity *b, uint32_t place) {
    return a->directories[place] && b->directories[place] && a->directories[place] != b->directories[place];
}

static bool has_same_address(const struct identity *a, const struct identity *b, uint32_t place) {
    const struct member_id *x = &a->founders.id[place], *y = &b->founders.id[place];
    return x->host == y->host && x->peer_port == y->peer_port;
}

/* Whether the two lists of --peers share only the other node's address. Behind a proxy, it would not be shared. */
static bool is_neighbour(const struct identity *own, const struct identity *other) {
    EACH_PLACE(place, own->founders.voters)
        if (has_same_address(own, other, place) != (place == other->place)) return false;
    return own->founders.voters && other->founders.voters;
}

static enum identity_match explain_conflict(const struct identity *own, const struct identity *other, uint32_t founder,
                                            struct error *why) {
    if (is_neighbour(own, other)) {
        error_set(why, "belongs to another cluster, with other addresses in --peers");
        return IDENTITY_NEIGHBOUR;
    }
    if (!own->incarnation && differs_at(own, other, own->place)) {
        error_set(why, "has known n%u with another data directory", own->place + 1u);
        return IDENTITY_REPLACED;
    }
    if (founder == other->place && !other->incarnation)
        error_set(why, "has another data directory than the n%u that this node has known", founder + 1);
    else
        error_set(why, "has known n%u with another data directory than this node has", founder + 1);
    return IDENTITY_DIFFERS;
}

enum identity_match identity_compare(const struct identity *own, const struct identity *other, uint8_t place,
                                     struct error *why) {
    if (compare_options(own, other, place, why)) return IDENTITY_DIFFERS;
    for (uint32_t founder = 0; founder < MEMBERS_MAX; founder++)
        if (differs_at(own, other, founder)) return explain_conflict(own, other, founder, why);
    return IDENTITY_MATCHES;
}
