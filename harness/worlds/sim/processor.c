/* The processor of a simulated node, in a run with costs. Messages, timers and finished syncs wait in one queue. A step
 * changes the replica at once, but its messages and its sync leave only when the work before them is done, and the next
 * step waits for all of that work. So a kill loses what has not left yet, and a pause or a slow node delays it. Like an
 * iteration of a real node's loop, a turn takes the inputs that were waiting when it began. */
#include <stdlib.h>

#include "harness/worlds/sim/sim_internal.h"

enum { PS_PER_NS = 1000 };
#define SLICE_NS NS_PER_MS /* longer work is done in slices, so that a fault can interrupt it */

static void continue_after(struct sim_node *n, uint64_t work_ns) {
    n->processor.working = true;
    n->processor.slice_ns = work_ns;
    sim_schedule(n->sim, n->sim->now_ns + work_ns, event_payload(EV_WORK, n->id, n->generation));
}

static void charge(struct sim_node *n, enum cost cost, uint64_t times) {
    n->processor.owed_ps += n->sim->config.costs_ps[cost] * times;
    if (!n->processor.working) continue_after(n, 0); /* a boot or a signal does not come through the queue */
}

static void charge_message(struct sim_node *n, uint32_t frame) {
    charge(n, COST_MESSAGE, 1);
    charge(n, COST_BYTE, n->sim->frames[frame].size);
}

/* Adds an output, which waits for all work that has been charged so far. */
static void add_output(struct processor *p, struct output o) {
    o.work_ns = p->owed_ps / PS_PER_NS;
    p->owed_ps %= PS_PER_NS;
    QUEUE_ROOM(p->outputs, p->outputs_first, p->outputs_count, p->outputs_capacity);
    p->outputs[p->outputs_count++] = o;
}

void processor_send(struct sim_node *n, uint32_t frame) {
    charge_message(n, frame);
    add_output(&n->processor, (struct output){.kind = OUTPUT_FRAME, .frame = frame});
}

void processor_sync(struct sim_node *n, uint64_t duration_ns, uint64_t payload) {
    charge(n, COST_SYNC, 1);
    add_output(&n->processor, (struct output){.kind = OUTPUT_SYNC, .sync_ns = duration_ns, .sync_payload = payload});
}

void processor_on_effect(struct sim_node *n, const struct effect *e) {
    struct kv_command c;
    if (e->kind == EFFECT_READ_READY) charge(n, COST_READ, 1);
    if (e->kind != EFFECT_APPLY || e->entry_kind != ENTRY_COMMAND) return;
    bool reads = kv_command_decode(e->bytes, &c) && c.ops_count && kv_command_reads_only(&c);
    charge(n, reads ? COST_READ : e->token ? COST_WRITE : COST_APPLY, 1);
}

static void release_output(struct sim_node *n) {
    struct output o = n->processor.outputs[n->processor.outputs_first++];
    if (o.kind == OUTPUT_FRAME) network_send(n->sim, o.frame);
    if (o.kind == OUTPUT_SYNC) node_start_sync(n, o.sync_ns, o.sync_payload);
}

static uint64_t queued_size(const struct sim *s, uint32_t frame) {
    return s->frames[frame].size + (uint64_t)FRAME_HEADER_BYTES;
}

static void run_input(struct sim_node *n) {
    struct processor *p = &n->processor;
    struct heap_item item = p->inputs[p->inputs_first++];
    p->turn_inputs--;
    n->sim->paths.cause = NO_WAIT; /* if the input turns out to be obsolete */
    uint64_t detail = item.payload >> 16;
    if ((item.payload & 0xff) == EV_TIMER) {
        node_on_timer(n, (uint8_t)detail, item.sequence);
    } else if ((item.payload & 0xff) == EV_SYNC) {
        node_on_sync(n, (uint32_t)(detail & 0xff), (uint32_t)(detail >> 8));
    } else {
        p->queued_bytes -= queued_size(n->sim, (uint32_t)detail);
        charge_message(n, (uint32_t)detail);
        network_deliver(n->sim, (uint32_t)detail, n);
        frame_release(n->sim, (uint32_t)detail);
    }
    if (!p->has_turn_cause) p->turn_cause = n->sim->paths.cause;
    p->has_turn_cause = true;
}

static void begin_turn(struct sim_node *n) {
    n->processor.in_turn = true;
    n->processor.has_turn_cause = false;
    n->processor.turn_ns = n->sim->now_ns;
    n->processor.turn_inputs = n->processor.inputs_count - n->processor.inputs_first;
    replica_begin_turn(n->replica);
}

static void end_turn(struct sim_node *n) {
    n->processor.in_turn = false;
    if (!n->up) return;
    if (world_is_traced(&n->sim->world)) trace_node(n->sim, TRACED_STEP, n->id, "ends its turn");
    n->sim->paths.cause = n->processor.turn_cause;
    if (n->sim->paths.wanted) n->sim->paths.cause = path_add_batch(n, PART_CPU, n->processor.turn_ns, n->sim->now_ns);
    replica_end_turn(n->replica);
    node_after_step(n);
}

void processor_continue(struct sim_node *n) {
    struct processor *p = &n->processor;
    p->working = true;
    n->sim->counters.node[n->id].busy_ns += p->slice_ns;
    p->slice_ns = 0;
    for (;;) {
        struct output *o = p->outputs_first < p->outputs_count ? &p->outputs[p->outputs_first] : nullptr;
        if (o && o->work_ns) {
            continue_after(n, o->work_ns < SLICE_NS ? o->work_ns : SLICE_NS);
            o->work_ns -= p->slice_ns;
            return;
        }
        if (o)
            release_output(n);
        else if (p->owed_ps >= PS_PER_NS)
            add_output(p, (struct output){.kind = OUTPUT_NONE});
        else if (p->turn_inputs)
            run_input(n);
        else if (p->in_turn)
            end_turn(n);
        else if (p->inputs_first < p->inputs_count)
            begin_turn(n);
        else
            break;
    }
    p->working = false;
}

void processor_enqueue(struct sim_node *n, struct heap_item item) {
    struct processor *p = &n->processor;
    if ((item.payload & 0xff) == EV_FRAME) {
        uint32_t frame = (uint32_t)(item.payload >> 16);
        if (p->queued_bytes >= QUEUE_BYTES_MAX) {
            world_note(&n->sim->world, NOTE_FULL_CPU);
            if (world_is_traced(&n->sim->world)) trace_arrival(n->sim, &n->sim->frames[frame], "DROPS (queue full)");
            frame_release(n->sim, frame);
            return;
        }
        p->queued_bytes += queued_size(n->sim, frame);
    }
    QUEUE_ROOM(p->inputs, p->inputs_first, p->inputs_count, p->inputs_capacity);
    p->inputs[p->inputs_count++] = item;
    if (!p->working) processor_continue(n);
}

void processor_flush(struct sim_node *n) {
    while (n->processor.outputs_first < n->processor.outputs_count) release_output(n);
}

void processor_reset(struct processor *p) {
    *p = (struct processor){.inputs = p->inputs,
                            .inputs_capacity = p->inputs_capacity,
                            .outputs = p->outputs,
                            .outputs_capacity = p->outputs_capacity};
}

void processor_crash(struct sim_node *n) {
    struct processor *p = &n->processor;
    for (size_t i = p->inputs_first; i < p->inputs_count; i++)
        if ((p->inputs[i].payload & 0xff) == EV_FRAME) frame_release(n->sim, (uint32_t)(p->inputs[i].payload >> 16));
    for (size_t i = p->outputs_first; i < p->outputs_count; i++)
        if (p->outputs[i].kind == OUTPUT_FRAME) frame_release(n->sim, p->outputs[i].frame);
    processor_reset(p);
}

void processor_free(struct processor *p) {
    free(p->inputs);
    free(p->outputs);
}
