/*
 * The active faults of a world: their list, their combined effect on each node and link, and their evidence. All worlds
 * share this code. A world only implements struct fault_ops: it applies conditions to its links, processes, clocks and
 * disks, and counts their effects.
 */
#pragma once

#include "nemesis/twins.h"

#define FAULTS_MAX 256u

struct active_fault {
    uint32_t id;   /* 0 if the slot is free */
    uint32_t rule; /* LINK: the id of the world's rule that implements this fault, if any */
    struct fault_spec spec;
    struct fault_evidence evidence;
    struct fault_evidence before; /* the world's counters when the fault began */
    uint32_t reached;             /* KILL, POWER: mask of the nodes that were killed or got SIGTERM */
    uint32_t failed_starts[NODES_MAX];
    uint32_t messages; /* LINK with a message name: how many such messages were sent during the fault */
    bool hits_frame;   /* with a message name or a filter: whether the fault applies to the latest frame on its links */
};

struct fault_ops {
    /* Begins or ends a link fault. Returns 0, or -1 with e set if the fault cannot begin. A world that does not call
     * faults_on_link and faults_on_frame counts the evidence itself, and adds it to f->evidence at the end. */
    int (*link)(void *world, struct active_fault *f, bool begins, struct error *e);
    /* Kills the nodes of a KILL or POWER fault; with a grace period, only asks them to exit. Sets *reached to the mask
     * of those that were running. Returns 0, or -1 with e set. */
    int (*kill)(void *world, const struct fault_spec *spec, uint32_t *reached, struct error *e);
    /* Kills what still runs of the node, or of the fault's program. Returns whether that is down. */
    bool (*end_grace)(void *world, uint8_t node, const struct fault_spec *spec);
    void (*start)(void *world, uint8_t node); /* starts the node soon, and retries until that succeeds */
    /* Applies the node's new condition of this kind. Returns whether the effect was observed at once;
     * `count` reports effects that show later. */
    bool (*apply)(void *world, uint8_t node, enum fault_kind kind, const struct node_condition *c);
    /*
     * Returns the node's running totals for this kind of fault. With at_end, an effect that is visible now counts too.
     */
    struct fault_evidence (*count)(void *world, uint8_t node, const struct fault_spec *spec, bool at_end);
    /* Returns -1 with e set unless a node has a program of this name. NULL if programs have no names. */
    int (*check_program)(void *world, const char *name, struct error *e);
    /* Gives a node that is down a new address, and returns whether it has it. Only with the capability FAULT_MOVES. */
    bool (*move)(void *world, uint8_t node, const struct fault_spec *spec);
    /* Starts a twin in its vacant slot. If that fails, the slot stays vacant. */
    int (*start_twin)(void *world, uint8_t slot, bool is_empty, struct error *e);
    void (*stop_twin)(void *world, uint8_t slot); /* kills it, and vacates its slot */
};

struct faults {
    const struct fault_ops *ops;
    void *world;
    uint32_t nodes, endpoints;
    uint32_t dead;          /* mask of nodes that never start again */
    const uint32_t *vacant; /* the world's mask of the places without a node, which count as down; may be NULL */
    struct twins *twins;    /* the world's; only with the capability for twins */
    bool aims;              /* whether any fault in this run has named a message type */
    uint32_t begun;         /* the number of faults begun so far */
    uint32_t changing;      /* the id of the fault for which `ops` are being called, or 0 */
    bool begins;            /* that fault is beginning */
    uint32_t slots;         /* only list[0 .. slots - 1] can be in use */
    struct active_fault list[FAULTS_MAX];
};

/* Forgets all faults; the caller sets the other members. */
void faults_reset(struct faults *all, const struct fault_ops *ops, void *world);
/* Validates and begins a fault, whose capabilities the world must have. Returns its id (> 0), or 0 with e set. */
uint32_t faults_begin(struct faults *all, const struct fault_spec *spec, struct error *e);
struct fault_evidence faults_end(struct faults *all, uint32_t id);

struct node_condition faults_on_node(const struct faults *all, uint8_t node); /* without faults that name a program */
struct node_condition faults_on_program(const struct faults *all, uint8_t node, const char *program);
/* Call when a node has left for good. Its faults end with it, so that they spare the next node in its place. A fault
 * that begins on a vacant place has no effect until a node comes there. */
void faults_vacate(struct faults *all, uint8_t node);
/* Applies the active faults to a node that has just started. */
void faults_reapply(struct faults *all, uint8_t node);
/* Returns whether a fault makes this start of a program fail, and counts that as evidence. */
bool faults_fail_start(struct faults *all, uint8_t node, const char *program);

static inline bool fault_is_on_link(const struct active_fault *f, uint8_t from, uint8_t to) {
    return (f->spec.links[from] >> to & 1) && f->id && f->spec.kind == FAULT_LINK;
}
/* Adds to *c the conditions of the link's active faults that have no message name and no filter. Returns the number of
 * all its faults. */
uint32_t faults_on_link(const struct faults *all, uint8_t from, uint8_t to, struct link_condition *c);
/* Appends each active fault of the link, as in " [fault: delay 0.3 s]". */
void faults_print_link(const struct faults *all, uint8_t from, uint8_t to, struct buffer *out);
/* Counts a message that is being sent, and adds to *c the conditions of the faults that select this message. */
void faults_on_message(struct faults *all, uint8_t from, uint8_t to, const char *name, struct link_condition *c);
/* Counts what happened to a frame as evidence for the faults on its link. */
void faults_on_frame(struct faults *all, uint8_t from, uint8_t to, const struct frame_fate *fate, bool late);
