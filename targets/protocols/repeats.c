/* The rules of repeats.h. */
#include "targets/protocols/repeats.h"

struct recipients repeats_decide(struct repeats *r, const struct config *c, struct sending *s, uint64_t name,
                                 uint16_t to, uint64_t now_ns) {
    r->stamp = now_ns > r->stamp ? now_ns : r->stamp + 1;
    if (s->name != name || !s->sent_to) {
        s->name = name;
        s->sent_to = s->repeated_to = 0;
    }

    /* Pings get lost, too. Timers are not exact, so a whole heartbeat between two would often mean two heartbeats. */
    struct recipients out = {};
    EACH_PLACE(peer, to) {
        uint16_t bit = (uint16_t)(1u << peer);
        if (!(s->sent_to & bit) || r->passed[peer] > s->stamps[peer]) {
            out.of_message |= bit;
            s->stamps[peer] = r->stamp;
        } else if (now_ns - r->pinged_ns[peer] >= c->heartbeat_ns / 2) {
            out.of_ping |= bit;
            r->pinged_ns[peer] = now_ns;
        }
    }
    s->repeated_to |= s->sent_to & out.of_message;
    s->sent_to |= out.of_message;
    return out;
}

static void note_passed(struct repeats *r, uint8_t peer, uint64_t stamp) {
    if (r->passed[peer] < stamp) r->passed[peer] = stamp;
}

/* The answer to a repeated message may belong to an earlier copy, so it shows nothing (Karn's rule). */
void repeats_on_answer(struct repeats *r, const struct sending *s, uint64_t name, uint8_t from) {
    if (s->name == name && (s->sent_to & ~s->repeated_to) >> from & 1) note_passed(r, from, s->stamps[from]);
}

void repeats_on_pong(struct repeats *r, uint8_t from, uint64_t stamp) {
    if (stamp <= r->stamp) note_passed(r, from, stamp); /* otherwise it is from before a restart */
}
