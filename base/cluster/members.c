/* The functions of members.h. */
#include "base/cluster/members.h"

#include <stdio.h>

bool members_equal(const struct members *a, const struct members *b) {
    return a->voters == b->voters && a->outgoing == b->outgoing && a->learners == b->learners &&
           memcmp(a->id, b->id, sizeof a->id) == 0;
}

static uint64_t majority_reached(uint32_t voters, const uint64_t values[NODES_MAX]) {
    uint64_t descending[NODES_MAX];
    uint32_t count = 0;
    EACH_PLACE(place, voters) {
        uint32_t at = count++;
        for (; at > 0 && descending[at - 1] < values[place]; at--) descending[at] = descending[at - 1];
        descending[at] = values[place];
    }
    return count ? descending[count / 2] : 0;
}

uint64_t members_reached(const struct members *m, const uint64_t values[NODES_MAX]) {
    uint64_t reached = majority_reached(m->voters, values);
    if (!m->outgoing) return reached;
    uint64_t outgoing = majority_reached(m->outgoing, values);
    return outgoing < reached ? outgoing : reached;
}

/* Tries each way to divide the common voters between two quorums that do not meet. */
bool members_quorums_meet(const struct members *a, const struct members *b) {
    uint32_t common = 0;
    EACH_PLACE(place, members_voting(a) & members_voting(b)) {
        if (a->id[place].incarnation == b->id[place].incarnation) common |= 1u << place;
    }
    for (uint32_t part = common;; part = (part - 1) & common) {
        if (members_is_quorum(a, ~common | part) && members_is_quorum(b, ~part)) return false;
        if (!part) return true;
    }
}

static bool is_well_formed(const struct member_change *c) {
    uint32_t named = c->voters | c->learners | c->remove;
    return !(named >> MEMBERS_MAX) &&
           mask_count(named) == mask_count(c->voters) + mask_count(c->learners) + mask_count(c->remove);
}

static enum change_step clear_unused_ids(struct members *next) {
    EACH_PLACE(place, mask_of_first(MEMBERS_MAX) ^ members_all(next)) next->id[place] = (struct member_id){};
    return CHANGE_NEXT;
}

enum change_step members_step(const struct members *m, const struct member_change *change, uint32_t caught_up,
                              struct members *next) {
    *next = *m;
    if (m->outgoing) {
        next->outgoing = 0;
        return clear_unused_ids(next);
    }
    if (!is_well_formed(change)) return CHANGE_REFUSED_MALFORMED;
    uint32_t present = 0, wanted = change->voters | change->learners;
    EACH_PLACE(place, wanted | change->remove) {
        if (members_include(m, (uint8_t)place, change->id[place].incarnation)) present |= 1u << place;
    }
    uint32_t missing = wanted & ~present, leaving = change->remove & present;
    uint32_t voters = (m->voters | change->voters) & ~(leaving | change->learners);
    if (missing & members_all(m)) return CHANGE_REFUSED_PLACE_TAKEN;
    if (!voters) return CHANGE_REFUSED_NO_VOTER;
    if (missing) {
        next->learners |= (uint16_t)missing;
        EACH_PLACE(place, missing) next->id[place] = change->id[place];
        return CHANGE_NEXT;
    }
    if (voters & m->learners & ~caught_up) return CHANGE_CATCH_UP;
    next->voters = (uint16_t)voters;
    next->learners = (uint16_t)((m->learners | change->learners) & ~(voters | leaving));
    if (mask_count(voters ^ m->voters) > 1) next->outgoing = m->voters;
    return members_equal(next, m) ? CHANGE_DONE : clear_unused_ids(next);
}

const char *members_refusal_text(enum change_step refusal) {
    switch (refusal) {
    case CHANGE_REFUSED_MALFORMED: return "the change names a node twice, or one that cannot exist";
    case CHANGE_REFUSED_PLACE_TAKEN: return "another member has that node's number; remove that member first";
    case CHANGE_REFUSED_NO_VOTER: return "the cluster would have no voter";
    default: return nullptr;
    }
}

/* Both types are stored as three masks, and the id of each place in any of them. */
static void write_masks(struct writer *w, uint16_t a, uint16_t b, uint16_t c, const struct member_id *id) {
    write_u16(w, a);
    write_u16(w, b);
    write_u16(w, c);
    EACH_PLACE(place, a | b | c) {
        write_u32(w, id[place].incarnation);
        write_u32(w, id[place].host);
        write_u16(w, id[place].peer_port);
        write_u16(w, id[place].client_port);
    }
}

static bool read_masks(struct reader *r, uint16_t *a, uint16_t *b, uint16_t *c, struct member_id *id) {
    *a = read_u16(r);
    *b = read_u16(r);
    *c = read_u16(r);
    if ((*a | *b | *c) >> MEMBERS_MAX) return false;
    memset(id, 0, NODES_MAX * sizeof *id);
    EACH_PLACE(place, *a | *b | *c) {
        id[place].incarnation = read_u32(r);
        id[place].host = read_u32(r);
        id[place].peer_port = read_u16(r);
        id[place].client_port = read_u16(r);
    }
    return !r->failed;
}

void members_write(struct writer *w, const struct members *m) {
    write_masks(w, m->voters, m->outgoing, m->learners, m->id);
}

bool members_read(struct reader *r, struct members *m) {
    return read_masks(r, &m->voters, &m->outgoing, &m->learners, m->id) && !(m->voters & m->learners);
}

void member_change_write(struct writer *w, const struct member_change *change) {
    write_masks(w, change->voters, change->learners, change->remove, change->id);
}

bool member_change_read(struct reader *r, struct member_change *change) {
    return read_masks(r, &change->voters, &change->learners, &change->remove, change->id);
}

const char *members_text(const struct members *m, char out[MEMBERS_TEXT_MAX]) {
    const uint16_t masks[] = {m->voters, m->outgoing, m->learners};
    const char *const titles[] = {"", ", outgoing ", ", learners "};
    size_t size = (size_t)snprintf(out, MEMBERS_TEXT_MAX, "%s", m->voters ? "" : "no voters");
    for (size_t i = 0; i < 3; i++) {
        const char *before = titles[i];
        EACH_PLACE(place, masks[i]) {
            size += (size_t)snprintf(out + size, MEMBERS_TEXT_MAX - size, "%sn%u", before, place + 1);
            before = " ";
        }
    }
    return out;
}
