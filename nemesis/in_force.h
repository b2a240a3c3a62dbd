/* The faults in force in one world: which there are, what they ask of each node and link together, and what each of
 * them did. It is the same for all worlds. A world only applies conditions to its links, processes, clocks and disks,
 * and counts what they did: struct fault_ops. */
#pragma once

#include "nemesis/fault.h"

#define FAULTS_MAX 256u

struct node_condition { /* what the faults in force ask of one node together; all zero: nothing */
    bool down, paused;
    uint32_t slow_percent; /* 0: full speed */
    struct clock_condition clock;
    struct disk_condition disk;
};

struct fault_in_force {
    uint32_t id;   /* 0: none */
    uint32_t rule; /* LINK: the world's own number for it, if it has one */
    struct fault_spec spec;
    struct fault_evidence evidence;
    struct fault_evidence before; /* what the world had counted when it began */
    uint32_t reached;             /* KILL, POWER: nodes whose processes were killed or told to end */
    uint32_t failed_starts[NODES_MAX];
    uint32_t messages; /* LINK, aimed at messages: how many of that name it has seen, */
    bool hits_message; /* and whether it applies to the last message on its links */
};

struct fault_ops {
    /* A fault of links begins, or has ended. 0, or -1 with e set: it cannot begin. A world whose network does not ask
     * faults_on_link and faults_on_frame keeps the evidence itself, and adds it to f->evidence at the end. */
    int (*link)(void *world, struct fault_in_force *f, bool begins, struct error *e);
    /* Kills the processes of these nodes as KILL or POWER says; with a grace it only tells them to end. Sets in
     * *reached which it reached. 0, or -1 with e set. */
    int (*kill)(void *world, const struct fault_spec *spec, uint32_t *reached, struct error *e);
    bool (*end_grace)(void *world, uint8_t node); /* kills a node that still runs; whether it is down */
    void (*start)(void *world, uint8_t node);     /* soon, and again until it succeeds */
    /* The node's condition has changed in what faults of this kind do: PAUSE, SLOW, CLOCK or DISK. Returns whether it
     * is seen at once to hold; what shows only later is for `count`. */
    bool (*apply)(void *world, uint8_t node, enum fault_kind kind, const struct node_condition *c);
    /* What faults like this one did to the node so far; at the end, also whether the fault can be observed now. */
    struct fault_evidence (*count)(void *world, uint8_t node, const struct fault_spec *spec, bool at_end);
};

struct faults {
    const struct fault_ops *ops;
    void *world;
    uint32_t nodes, endpoints;
    uint32_t capabilities; /* of the world, as in world.h */
    uint32_t dead;         /* mask of nodes that never start again */
    bool aims;             /* some fault has been aimed at messages */
    uint32_t made;         /* so far */
    uint32_t slots;        /* of list that may be in use */
    struct fault_in_force list[FAULTS_MAX];
};

/* Forgets all faults; the caller sets the other members. */
void faults_reset(struct faults *all, const struct fault_ops *ops, void *world);
/* Returns an id > 0, or 0 with e set. */
uint32_t faults_begin(struct faults *all, const struct fault_spec *spec, struct error *e);
struct fault_evidence faults_end(struct faults *all, uint32_t id);

struct node_condition faults_on_node(const struct faults *all, uint8_t node);
/* Applies to a node that has just started what is in force for it. */
void faults_reapply(struct faults *all, uint8_t node);
/* Whether a fault makes this start of the node fail; counts it. */
bool faults_fail_start(struct faults *all, uint8_t node);

/* Adds the conditions in force on a link to *c; returns how many faults there are. */
uint32_t faults_on_link(const struct faults *all, uint8_t from, uint8_t to, struct link_condition *c);
/* Counts a message that is being sent, and adds to *c the conditions that are aimed at it. */
void faults_on_message(struct faults *all, uint8_t from, uint8_t to, const char *name, struct link_condition *c);
/* Counts the fate of a frame as evidence of the faults on its link. */
void faults_on_frame(struct faults *all, uint8_t from, uint8_t to, const struct frame_fate *fate, bool late);
