/* What a world observes of its nodes: their exits, the failures that they report, and what faults deliver to them. */
#pragma once

#include "nemesis/disk_faults.h"

#define PROBATION_NS                                                                                                   \
    (5 * NS_PER_S)            /* a service without a health check may take this long to show that it has started */
#define SHELL_SIGNAL_BASE 128 /* a shell whose command died of a signal exits with this plus the signal */

/* What went wrong, according to the signal or the message. Stored runs have these numbers. */
enum failure_subject : uint8_t {
    SUBJECT_OTHER,
    SUBJECT_IO,      /* a read or write failed */
    SUBJECT_MEMORY,  /* a memory fault, a race, or a sanitizer's report */
    SUBJECT_RUNTIME, /* a failed assertion, or an error that the language detects, such as an index out of range */
    SUBJECTS
};

struct node_phase { /* the state of a program at an exit or a failure */
    bool starting;  /* it had not been ready yet */
    bool stopping;  /* harrow had sent it SIGTERM */
    bool joining;   /* it belongs to a new member, which had never been ready */
    bool leaving;   /* the node was removed, or harrow had just asked for that */
    bool unproven;  /* it has no health check, has just started, and has called another node; so it may be starting */
    bool unhealthy; /* it is a pod, and was stopping because a probe had failed */
};

/* Where an exit or a failure happened in a third-party program. The history owns the texts. They are NULL for a bundled
 * node, and in the runs of earlier releases. */
struct failure_place {
    const char *cause;     /* the same for each occurrence of a bug */
    const char *headline;  /* the place and the program's own message; NULL if harrow found no report or stack */
    const char *stack;     /* a line for each of the top frames, or NULL */
    bool is_expected;      /* the target file's `may_crash` names it */
    bool is_network_error; /* the message says that a connection failed or timed out */
};

struct node_exit { /* a program ended, and harrow had not killed it; or one of its descendants crashed */
    uint64_t time_ns;
    uint8_t node;
    uint8_t signal, status; /* the signal that ended it, or else 0 and its exit status */
    enum failure_subject subject;
    bool failed_assertion; /* of a bundled node */
    struct node_phase phase;
    uint32_t text;       /* the id of an interned text: how the process ended, and the end of its log */
    char last_line[144]; /* of its log, apart from stack frames, or the signal's name; "" if `text` says why */
    bool of_child;       /* the program itself may still run */
    bool says_fatal;     /* it has an error status, and calls the error fatal in its last line */
    uint8_t program;     /* of the node */
    uint64_t life_ns;    /* for how long the program had run */
    struct failure_place place;
};

struct node_failure { /* what a third-party node wrote to its log or its file of assertions */
    uint64_t time_ns;
    uint8_t node;
    enum failure_kind {
        FAILURE_LINE,  /* a log line that the target file names */
        FAILURE_PANIC, /* a log line that is a failure by default, such as an uncaught exception */
        FAILURE_ASSERTION,
        FAILURE_WRONG_PATTERN, /* this and the next kind mean that harrow may have missed a failure */
        FAILURE_WRONG_ASSERTION,
    } kind;
    enum failure_subject subject;
    struct node_phase phase;
    uint32_t text;              /* the id of an interned text */
    size_t summary_size;        /* the bytes of the text before its details; 0 if it has none */
    struct failure_place place; /* of a log line; set a moment later, when the rest of its report has been printed */
    uint8_t program;            /* this and the next are only for the world: the log that has the line, and where */
    uint64_t log_offset;
};

/* A client program has exited by itself, has reported a failure and goes on, or has not answered an operation in time.
 * Times are 0 before the run began. */
struct client_incident {
    uint64_t from_ns, time_ns; /* when it got its last request; when harrow noticed, or that request timed out */
    uint32_t client;           /* from 1; 0 if the program was not serving one client */

    bool is_overdue;
    uint64_t until_ns; /* when it answered after all, or harrow stopped waiting */
    uint32_t op;       /* the operation's index in the history, plus one; 0 if that is unknown */
    uint8_t node;      /* which it had to ask */

    bool goes_on;         /* a thread or a handler has failed; otherwise the program has exited */
    uint8_t status;       /* the exit status, or 128 + the signal */
    uint8_t crash_signal; /* or 0 */
    bool is_memory_error, is_runtime_error, was_ready;
    bool after_unknown; /* its last answer was "info" */
    struct failure_place place;
};

struct client_incidents {
    struct client_incident *list; /* the world owns it */
    size_t count;
    bool is_shared; /* one program has served all clients */
};

enum delivery_kind : uint8_t {
    DELIVERY_WRITE_ERROR, /* a write or a sync failed, or the disk was found full */
    DELIVERY_READ_ERROR,
    DELIVERY_STALL,      /* the node waited for its disk */
    DELIVERY_FALSE_SYNC, /* a sync made nothing durable, which shows only after a power loss */
    DELIVERY_BAD_DATA,   /* stored data was damaged or replaced, or a read or a message had a flipped bit */
    DELIVERY_WRONG_CLOCK,
    DELIVERY_KILL, /* with any signal */
    DELIVERY_POWER_LOSS,
    DELIVERY_KINDS
};

/* A disk counts the calls that it disturbs. A world compares these counters before it reports an exit or a failure,
 * and when a program or a fault ends. So it knows which came first, without a clock in the disk's threads. */
struct disk_effects {
    struct disk_effect {
        uint64_t time_ns; /* when it was noticed */
        uint32_t faults;  /* how many faults the history had then */
        uint32_t kinds;   /* mask of enum delivery_kind */
        uint8_t node;
    } *list; /* the world owns it */
    size_t count, capacity;
    struct disk_counters last[NODES_MAX];
};

struct world;
void world_note_disk(struct world *w, uint8_t node, const struct disk_counters *now, uint64_t time_ns);

/* Whether an exit during the start is worth trying other seeds. A plain error status is, unless it has other likely
 * reasons, such as a port in use or a missing service. */
bool exit_may_be_bug(const struct node_exit *x, bool has_other_reasons);

enum failure_subject subject_of_message(struct bytes message);
enum failure_subject subject_of_exit(const struct node_exit *x); /* from its signal, status and last line */
