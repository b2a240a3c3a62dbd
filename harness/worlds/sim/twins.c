/* Starts and stops the twins of simulated nodes, and passes frames to the copies that get them (nemesis/twins.h). */
#include "harness/worlds/sim/sim_internal.h"

int sim_start_twin(void *sim, uint8_t slot, bool is_empty, struct error *e) {
    struct sim *s = sim;
    struct sim_node *n = &s->node[slot], *original = &s->node[world_identity(&s->world, slot)];
    oracle_add_faulty(s, s->world.activity.twins.faulty);
    sim_disk_wipe(&n->disk);
    if (!is_empty) sim_disk_copy(&n->disk, &original->disk);

    s->world.activity.vacant &= ~(1u << slot);
    faults_reapply(&s->faults, slot);
    world_log_twin(&s->world, slot, is_empty);
    if (world_is_traced(&s->world)) trace_node(s, NOTE_RARE_EFFECT, slot, "is the twin of n%u", original->id + 1u);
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

void sim_send_to_copies(struct sim *s, uint32_t id) {
    const struct frame *f = &s->frames[id];
    uint32_t receivers = twins_receivers(&s->world.activity.twins, f->from, f->to, f->client);
    if (!receivers) {
        frame_release(s, id);
        return;
    }

    if (is_client(s, f->to) && s->world.activity.twins.routes[world_identity(&s->world, f->from)].lies)
        falsify_result(&s->frames[id]);
    world_count_if_twin(&s->world, f->from);
    EACH_PLACE(to, receivers) {
        uint32_t copy = receivers >> to > 1 ? frame_copy(s, id) : id;
        s->frames[copy].to = (uint8_t)to;
        s->frames[copy].duplicate = false; /* its receiver gets it only once */
        network_send_direct(s, copy);
    }
}
