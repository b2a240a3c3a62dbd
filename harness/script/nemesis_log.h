/* What the nemeses of a run have done, as plain data. Nemeses are numbered from 0, in the order of the scenario's field
 * `nemesis`. What a nemesis has spawned counts as that nemesis. */
#pragma once

#include "base/base.h"

struct nemesis_record {
    bool has_faults;      /* it was built from faults, or it starts one in the run or in the lookahead */
    uint32_t transfers;   /* how often it asked for a transfer of the leadership */
    const char *awaits;   /* the moment for which it was waiting at the end, or NULL */
    const char *waits_at; /* where a function of the user was waiting at the end, such as "line 7"; or NULL */
};

struct started_fault { /* a transfer of the leadership is a fault of the history that has no such record */
    uint32_t fault;    /* its index in the history */
    uint32_t nemesis;
};

struct nemesis_step { /* an event of a timeline, or the procedure of an operator */
    const char *name;
    uint32_t nemesis;
    bool is_procedure;
    bool done; /* the event has begun, or the procedure is complete */
};

/* A line that calls expect(), and that the run or the lookahead has reached. */
struct expectation_record {
    const char *place;             /* such as "a.lua:3", or "a.lua:3, called from a.lua:9" */
    uint64_t stated, held, failed; /* calls in the run; those that neither held nor failed were still waiting */
    bool nemesis_returns;          /* if `stated` is 0: its nemesis returned in the lookahead, and was in no loop */
};

struct failed_expectation {
    uint32_t expectation; /* its index in nemesis_log.expectations */
    const char *text;
    uint64_t began_ns, failed_ns, within_ns;
};

/* These numbers are stored with a run. */
enum fallback_kind : uint8_t {
    FALLBACK_NOTE,
    FALLBACK_NO_LEADER, /* harrow knew no leader among the nodes that were meant */
    FALLBACK_BLIND,     /* it did not even know which nodes were meant, so the fault may have tested nothing */
    FALLBACK_ELECTION,  /* all nodes counted as followers, which is worth a word only if none has ever led */
    FALLBACK_OMITTED,   /* harrow did not perform a part of a step on which the verdict depends */
};

struct fallback { /* something that harrow guessed or could not do when it selected nodes or applied a fault */
    const char *text;
    uint32_t nodes; /* those that it concerned, in the whole run; may be 0 */
    enum fallback_kind kind;
    uint32_t among; /* if the scenario asked for a role: the nodes whose leader harrow looked for */
};

struct nemesis_log {
    struct nemesis_record *nemeses;
    struct started_fault *faults;
    struct nemesis_step *steps;
    struct expectation_record *expectations;
    struct failed_expectation *failures; /* by failed_ns; at most one a second for each line */
    struct fallback *fallbacks;          /* one for each text */
    size_t nemeses_count, faults_count, steps_count, expectations_count, failures_count, fallbacks_count;
    uint64_t parts_waiting; /* the parts of staggered faults that had not begun at the end */
    uint64_t unused_count; /* the kinds of faults that the scenario built, but neither started nor gave to a schedule */
    const char *unused;    /* their names, with commas between them; NULL if there are none */
};

/* Returns a line that describes the failure. The caller frees it. */
char *nemesis_log_describe(const struct nemesis_log *log, const struct failed_expectation *x);
/* Whether a log that was read from a file has all its texts, and no index that is out of range. */
bool nemesis_log_is_sound(const struct nemesis_log *log, uint32_t history_faults);
