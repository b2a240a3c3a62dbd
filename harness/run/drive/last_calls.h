/* Last calls: fresh requests that harrow sends before a verdict would depend on a wait.
 *
 * The workload alone cannot show when an outage ends. For example, a system loses all requests for 1.5 s. Soon every
 * client waits for a lost one, until its timeout of 5 s. An outage of 4.5 s would look the same. Fresh requests tell
 * the two apart. With a limit of 4 s, they leave just after 3 s, 3.5 s and 4 s. If all three rounds fail, the judge
 * has the three failures that it needs, and the last one is beyond the limit. */
#pragma once

#include "harness/run/judge/service/service.h"

struct runner;

struct watched {    /* one class of requests of one group */
    uint32_t model; /* the workload's latest operation with such a request, plus one */
    bool is_open;   /* one has been sent since the last one was served */
    bool was_served;
    uint64_t succeeded_ns;                /* the last success, or else when the first one was sent */
    uint64_t called_ns, called_before_ns; /* the last two rounds of calls since then, or 0 */
    uint64_t owed_ns;                     /* for how long it had been owed at the last round */
};

struct open_call {           /* an operation, whose recipe may send several requests */
    struct watched *awaited; /* NULL if its client is free */
    uint64_t timeout_ns;     /* of each request */
    size_t request;          /* the index of the latest one in last_calls.log */
};

/*| @term last-calls [checks/check-details]
 *| Fresh requests that show whether an [outage](checks.md#outages) has ended.
 *|
 *| harrow watches the reads and the writes of each group. Once they have been owed for three quarters of a check's
 *| limit without a success, it sends a fresh one through each node. It repeats this after each further eighth of the
 *| limit, and less often beyond twice the limit. A call resembles the workload's latest request of its kind, and
 *| follows no redirect.
 *|
 *| If a wait of `available` is still open before the final reads, harrow calls at once, and goes on for up to
 *| `settle`. A third-party system that serves nothing after the faults also gets last calls for `recovers`, with the
 *| limit `settle`.
 *|
 *| A short run of a third-party system may try some kind of operation only while it cannot be served. harrow then
 *| makes up to three rounds of such calls after the recovery, so that the checks see one. It leaves out a `write` or a
 *| `delete` that could hide a lost change from the final reads.
 *|
 *| Last calls have their own clients. They are marked "extra" in the history, and count in no metric. harrow makes
 *| them for every built-in workload, and for a `generator` that has `last_call`, unless the scenario has
 *| `extra_reads = false`. Without them, an outage may be undecided. */
struct last_calls {
    bool is_watching;
    bool hurries;                                                    /* see last_calls_hurry */
    bool is_making_up;                                               /* see last_calls_make_up */
    uint64_t next_ns;                                                /* when to call last_calls_step */
    uint64_t served_ns;                                              /* when any request was last served */
    struct watched awaited[SHAPE_GROUPS_MAX + 1][REQUEST_OTHER + 1]; /* by request.group and request.class */
    struct watched made_up;                                          /* what the calls of last_calls_make_up wait for */
    uint64_t *limits_ns; /* for each check of the scenario; 0 if it needs no calls */

    uint32_t first_client, clients, open_count;
    struct open_call *open; /* for each of these clients */
    struct request *log;
    size_t count, capacity;
};

uint32_t outage_checks_count(const struct scenario *s); /* `available` and `majority_serves` */

/* Returns how many clients the world must have from first_client on. That is 0 if the run gets no last calls. */
uint32_t last_calls_reserve(struct runner *r, uint32_t first_client);
void last_calls_begin(struct runner *r);
void last_calls_free(struct last_calls *c);

/* These two take the workload's requests. */
void last_calls_on_sent(struct runner *r, const struct request *q, enum request_class class);
void last_calls_on_served(struct runner *r, const struct request *q);

void last_calls_step(struct runner *r);

/* After the main phase: returns whether a wait of `available` is still open, and sends its calls from now on. Raises
 * *missing_ns to the start of the latest round that has been in vain. */
bool last_calls_hurry(struct runner *r, uint64_t *missing_ns);
/* After the recovery: sends a round of calls for one kind of operation that was never served. Returns false if there is
 * no such kind from the function *next on. Sets *next to the function after it. No call may be open. */
bool last_calls_make_up(struct runner *r, uint16_t *next);
