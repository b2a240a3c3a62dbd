/* Starts and stops the twins of simulated nodes, and passes frames to the copies that get them (nemesis/twins.h). */
#include "harness/worlds/sim/sim_internal.h"

#include "targets/protocols/invariants.h"

#define STATEMENTS_MAX 1024u /* a newer one replaces an older one, so a conflict may go unnamed */

struct statements {
    uint32_t exposed; /* mask of the nodes whose first conflict has been named */
    struct sent_statement {
        struct statement said;
        uint64_t time_ns;
        uint8_t from, to;
        char text[120];
    } recent[STATEMENTS_MAX];
    struct sent_statement of_last_term[NODES_MAX]; /* by original: the first one for its highest term */
};

int sim_start_twin(void *sim, uint8_t slot, bool is_empty, struct error *e) {
    struct sim *s = sim;
    struct sim_node *n = &s->node[slot], *original = &s->node[world_identity(&s->world, slot)];
    oracle_add_faulty(s, s->world.activity.twins.faulty);
    if (!s->statements) s->statements = xcalloc(1, sizeof *s->statements);
    sim_disk_wipe(&n->disk);
    if (!is_empty) sim_disk_copy(&n->disk, &original->disk);

    s->world.activity.vacant &= ~(1u << slot);
    faults_reapply(&s->faults, slot);
    world_log_twin(&s->world, slot, is_empty);
    node_start_soon(n);
    return 0;
}

void sim_stop_twin(void *sim, uint8_t slot) {
    sim_membership.retire(sim, slot);
}

/* Claims that a failed compare-and-set has succeeded, and that all keys are absent. All liars say the same. */
static void falsify_result(struct frame *f) {
    struct kv_result r;
    if (f->status != STATUS_OK || !kv_result_decode(bytes_of(f->data, f->size), &r)) return;
    if (r.status == KV_CAS_MISMATCH) r.status = KV_OK;
    for (uint8_t i = 0; i < r.values_count; i++) r.values[i] = (struct kv_value){.kind = KV_ABSENT};
    f->size = (uint32_t)kv_result_encode(&r, f->data, f->size);
}

static void report_conflict(struct sim *s, uint8_t node, const struct sent_statement both[2]) {
    struct buffer text = {};
    buffer_printf(&text, "n%u sent conflicting messages: ", node + 1u);
    for (const struct sent_statement *m = both; m < both + 2; m++)
        buffer_printf(&text, "%sthe %s sent n%u \"%s\" at %.3f s", m == both ? "" : ", and ",
                      m->from == node ? "original" : "twin", m->to + 1u, m->text, ns_to_seconds(m->time_ns));
    world_log(&s->world, node, "%s", (char *)text.data);
    world_note_printf(&s->world, NOTE_EQUIVOCATION, "%s", (char *)text.data);
    buffer_free(&text);
    s->statements->exposed |= 1u << node;
}

/* Names the first two messages in which the copies of a node contradict each other. Only a single stored run needs
 * that; a hunt or a comparison would repeat it for each seed. */
static void watch_for_conflict(struct sim *s, const struct frame *f) {
    const struct invariants *rules = s->protocol->invariants;
    uint8_t node = world_identity(&s->world, f->from);
    bool has_page = s->world.caller.history->keeps_parts == PARTS_OF_SLOWEST;
    if (!has_page || !rules || !rules->statement || s->statements->exposed >> node & 1) return;
    struct sent_statement now = {rules->statement(bytes_of(f->data, f->size), f->to), s->now_ns, f->from, f->to};
    if (!now.said.subject) return;

    now.said.subject = hash_mix(now.said.subject, node);
    s->protocol->describe(bytes_of(f->data, f->size), now.text, sizeof now.text);
    struct sent_statement *old = &s->statements->recent[now.said.subject % STATEMENTS_MAX];
    struct sent_statement *last = &s->statements->of_last_term[node];
    if (now.said.term > last->said.term) *last = now;
    if (now.said.term < last->said.term && now.from != last->from)
        report_conflict(s, node, (struct sent_statement[]){*last, now});
    else if (old->said.subject != now.said.subject)
        *old = now;
    else if (old->said.value != now.said.value)
        report_conflict(s, node, (struct sent_statement[]){*old, now});
}

void sim_send_to_copies(struct sim *s, uint32_t id) {
    if (!s->world.activity.twins.faulty) {
        network_send_direct(s, id);
        return;
    }
    const struct frame *f = &s->frames[id];
    uint32_t receivers = twins_receivers(&s->world.activity.twins, f->from, f->to, f->client);
    if (!receivers) {
        frame_release(s, id);
        return;
    }

    if (is_client(s, f->to) && s->world.activity.twins.routes[world_identity(&s->world, f->from)].lies)
        falsify_result(&s->frames[id]);
    if (f->kind && twins_is_faulty(&s->world.activity.twins, f->from)) watch_for_conflict(s, f);
    world_count_if_twin(&s->world, f->from);
    EACH_PLACE(to, receivers) {
        uint32_t copy = receivers >> to > 1 ? frame_copy(s, id) : id;
        s->frames[copy].to = (uint8_t)to;
        s->frames[copy].duplicate = false; /* its receiver gets it only once */
        network_send_direct(s, copy);
    }
}
