/* Runs the probes of steps, such as those of a Litmus experiment. Each try takes a slot of the pool, and reaches the
 * nodes as a client does, so faults of the clients' links hit it. nemesis/probes.lua decides when. */
#include "harness/worlds/cluster/target_file/internal.h"

void step_probes_open(struct cluster *c, uint32_t first_slot) {
    struct step_probes *p = &nodes_of(c)->probes;
    p->first_slot = first_slot;
    if (c->config.probes) p->tries = xcalloc(c->config.probes, sizeof *p->tries);
}

int step_probes_start(struct cluster *c, const char *probe, uint64_t timeout_ns, struct error *e) {
    struct step_probes *p = &nodes_of(c)->probes;
    uint32_t number = 0;
    while (number < c->config.probes && p->tries[number].is_used) number++;
    if (number == c->config.probes)
        return error_set(e, "more probes run at once than the scenario built while it loaded");

    p->tries[number] = (struct probe_try){.is_used = true, .status = OP_PENDING};
    struct third_party_call call = {.f = "probe", .key = probe, .timeout_ns = timeout_ns, .is_step_probe = true};
    third_party_submit(nodes_of(c)->pool, p->first_slot + number, 0, &call);
    return (int)number;
}

void step_probes_on_done(struct cluster *c, uint32_t slot, enum third_party_status status, const char *reason) {
    struct step_probes *p = &nodes_of(c)->probes;
    struct probe_try *t = &p->tries[slot - p->first_slot];
    t->status = status == THIRD_PARTY_OK ? OP_OK : status == THIRD_PARTY_INFO ? OP_INFO : OP_FAIL;
    error_set(&t->reason, "%s", reason ? reason : "");
}

enum op_status step_probes_take(struct cluster *c, uint32_t number, struct error *reason) {
    assert(number < c->config.probes);
    struct probe_try *t = &nodes_of(c)->probes.tries[number];
    t->is_used = t->status == OP_PENDING;
    *reason = t->reason;
    return t->status;
}
