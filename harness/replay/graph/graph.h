/* What caused what in a simulated run of a bundled protocol or a node program: steps, their effects, and the messages
 * between them. It is recorded from the notes of a replay. Items refer to each other by their position in the arrays,
 * which are in the order of time. GRAPH_NONE stands for no item, and for one from before the recording began. */
#pragma once

#include "harness/run/run.h"
#include "targets/protocols/protocol.h"

#define GRAPH_NONE UINT32_MAX
#define GRAPH_LINES 60u

struct graph_state { /* of a node, as in struct probe */
    bool known;      /* false if the replica did not run in the step */
    enum role role;
    uint64_t term, last_index, durable_index, commit_index;
};

struct graph_step { /* a node gets one input and reacts to it, or goes down */
    uint64_t time_ns;
    uint64_t line;     /* in the trace, from 1. A replay emits this line and the step's note before the replica runs. */
    uint64_t began_ns; /* when the sync was requested or the message was sent; otherwise time_ns */
    enum graph_input { INPUT_OTHER, INPUT_MESSAGE, INPUT_BOOT, INPUT_SYNC, INPUT_DOWN } input;
    uint8_t node, peer; /* the peer sent the message; NODE_NONE for a client */
    uint32_t message;   /* the one that arrives */
    uint32_t cause;    /* the step that sent the message, made the last write of the sync, or went down before a boot */
    uint32_t previous; /* the node's step before this one */
    uint32_t effects;  /* the first one; see `next` */
    const char *text;  /* the message, or what happens: "finishes a sync" */
    struct graph_state state; /* after the step */
};

enum { GRAPH_EFFECT_MEMBERS = EFFECT_BACKLOG + 1, GRAPH_EFFECT_OTHER };

struct graph_effect {    /* a write, an apply, a new role or a send; timers are left out */
    uint8_t kind;        /* enum effect_kind, or GRAPH_EFFECT_* */
    bool rare;           /* as TRACED_RARE_EFFECT */
    bool is_record;      /* an APPEND to a redo log, whose index is only a position */
    bool for_session;    /* the entry opens the session that `op` needs */
    uint32_t step, next; /* `next` is the following effect of that step */
    uint32_t message;    /* of a SEND */
    uint32_t op;         /* the operation whose command an APPEND writes or an APPLY applies */
    uint32_t
        synced_by; /* of a write: the step in which it became durable, or else the INPUT_DOWN step that came first */
    uint64_t index, term, written; /* as in struct effect; `written` is 0 unless this is a write to the disk */
    const char *text;
};

struct graph_message { /* each request is one try of an operation */
    enum note_route route;
    uint8_t from, to;             /* NODE_NONE for a client */
    uint64_t sent_ns, arrived_ns; /* arrived_ns is UINT64_MAX if it never did; a duplicate does not change it */
    uint32_t sender, receiver;    /* steps; a client has none */
    uint32_t op;                  /* of a request or an answer; GRAPH_NONE for probes and changes of the members */
    uint32_t request;             /* of an answer */
    uint64_t index;               /* of an ok answer: the position in the log that it reflects; otherwise UINT64_MAX */
    bool for_session;             /* a request that has arrived, or its answer, only opens a session for `op` */
    bool lost;                    /* the network dropped it, or its receiver was down */
    const char *text;
    const char *outsider; /* of a request or an answer: "a client", or the name of a service */
};

struct graph {
    uint64_t from_ns, until_ns;        /* only this time is recorded */
    uint64_t lines;                    /* of the trace, up to until_ns */
    char last_lines[GRAPH_LINES][200]; /* a ring */
    bool opaque;           /* set by the caller for node programs, whose only known effects are their messages */
    const char *term_name; /* "term" or "round" */
    struct graph_step *steps;
    struct graph_effect *effects;
    struct graph_message *messages;
    uint32_t steps_count, effects_count, messages_count;
    struct graph_recorder *recorder;
};

struct graph *graph_new(uint64_t from_ns, uint64_t until_ns);
void graph_free(struct graph *g);
void graph_on_note(void *ctx, const struct trace_note *n); /* for observers.note */
/* Repeats a run without storing it, and records it. */
void graph_record(struct graph *g, const struct run_options *o);

/* Returns the answer that ended an operation. */
uint32_t graph_answer(const struct graph *g, uint32_t op);
/* Returns the operation of a counterexample that was answered last, or GRAPH_NONE. */
uint32_t graph_last_op(const struct check_result *c, const struct history *h, bool with_final);
/* Returns the step in which a failure showed: the one that broke an invariant, or that answered graph_last_op. */
uint32_t graph_failure_step(const struct graph *g, const struct check_result *c, const struct history *h);
/* Returns the time at which the failure of a run became visible. An outage does so when it passes its limit. */
uint64_t graph_visible_ns(const struct run_result *r, const struct history *h);
/* Returns when the last offending operation was answered, an invariant broke, or else the main phase ended. */
uint64_t graph_failure_ns(const struct run_result *r, const struct history *h);

#define CAUSES_MAX 28 /* steps; about two screens */

struct causes {
    uint32_t count;
    uint32_t steps[CAUSES_MAX]; /* the closest cause first */
};

/* The rules for causes know steps, terms, entries and crashes, but no protocol and no bug. So they choose what a
 * failure depended on and state facts about it; they do not say what is wrong.
 *
 * Follows the causes back from the step `failure`, which may be GRAPH_NONE, and from the check's operations. It also
 * takes the last elections, crashes and configurations before context_ns. */
struct causes causes_find(const struct graph *g, uint32_t failure, const struct check_result *c, uint64_t context_ns);

/* These append to `out`. */
void describe_input(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out);
void describe_effects(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out);
/* Says what is unusual about a step, such as an old message or lost writes. Most steps have no remarks. */
void describe_remarks(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out);

#define EACH_EFFECT(e, g, step)                                                                                        \
    for (const struct graph_effect *e = graph_effect_at(g, (g)->steps[step].effects); e;                               \
         e = graph_effect_at(g, e->next))

static inline const struct graph_effect *graph_effect_at(const struct graph *g, uint32_t i) {
    return i == GRAPH_NONE ? nullptr : &g->effects[i];
}

const struct graph_effect *step_effect(const struct graph *g, uint32_t step, uint8_t kind); /* the first, or NULL */
struct graph_state state_before(const struct graph *g, uint32_t step);
bool step_is_election(const struct graph *g, uint32_t step); /* the node becomes leader */
/* Whether the step's message is a copy, was overtaken, is from an earlier term, or is older than a restart. */
bool step_gets_old_message(const struct graph *g, uint32_t step);
bool write_is_unsynced_at_crash(const struct graph *g, const struct graph_effect *e);
