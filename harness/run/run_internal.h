/* Private to harness/run: the runner and the seams between its parts.
 *   loop.c      clients and generators over a world: invocations, completions, process numbers
 *   phases.c    main, heal, settle, final reads
 *   judge.c     checks and their merge
 *   lateness.c  what a slow machine excuses
 *   record.c    the run into the store
 *   stored.c    from the store back to checks, options and report
 *   result.c    what a run says about itself: JSON, replay command
 *   run.c       puts them together */
#pragma once

#include "harness/run/run.h"

#define CLIENTS_MAX 4096u

enum halt { /* why the loop stopped before its time */
            HALT_NONE,
            HALT_DONE,        /* the generator is over and every client idle */
            HALT_VIOLATION,   /* an online invariant failed */
            HALT_INTERRUPTED, /* the user wants an end */
            HALT_SCRIPT,      /* the scenario failed: runner.failure */
            HALT_BROKEN,      /* harrow or the world failed: runner.failure */
};

struct world_maker { /* where worlds come from; the tests have another one */
    struct world *(*make)(const struct world_config *c, struct world_host host, struct error *e);
    int (*reset)(struct world *w, const struct world_config *c, struct error *e);
};

struct recovery { /* what settling found */
    bool tried, recovered;
    bool dead;          /* not recovered, because a node ended by itself and does not come back */
    bool diverged;      /* two nodes applied the same entries and have different states; waiting does not help */
    uint64_t healed_ns; /* when every fault had ended */
    uint64_t from_ns, until_ns; /* from then, or the first final read, to success or giving up */
    uint64_t allowed_ns;        /* of that time; what lateness takes from it does not count */
    char missing[640];          /* what was not there in time */
};

struct runner {
    const struct world_maker *maker;
    struct world *world;
    struct history *history;

    /* the run under way */
    const struct run_options *options;
    struct script *script; /* NULL only in tests of the loop */
    const struct scenario *scenario;
    struct generator *workload, *final_reads; /* NULL: none */
    uint64_t time_ns;                         /* of the main phase */
    uint64_t main_end_ns;                     /* when it really ended */
    uint64_t interrupted_ns; /* when the user asked for an end, before all phases were done; 0: never */
    bool branched;           /* the options' branch_seed has taken over */
    enum halt halt;
    struct error failure;
    struct recovery recovery;
    struct world_counters counted_before, counters; /* at the end of the warm-up; since then, in the main phase */

    char *folder; /* of the run under way, in the local world; else NULL */

    /* clients (loop.c) */
    uint32_t clients, clients_free;
    uint8_t *busy;
    uint32_t *process;
    struct generator **recipe;   /* by client: what carries out its operation in steps; NULL: the world does */
    uint32_t *paused;            /* by client: the operation that pauses between two steps */
    struct generator *generator; /* NULL: nothing is issued */
    bool generator_done, final_phase;
    bool pump_soon;                 /* a wake at the present instant is on its way */
    uint64_t until_ns;              /* nothing is issued from then on */
    uint64_t timer_ns;              /* the earliest wake ahead, UINT64_MAX if none */
    uint64_t stuck_ns, stuck_count; /* wakes at one instant: a script that never lets time go by */

    /* wall clock (loop.c), the store (record.c) */
    uint64_t wall_start_ns, wall_tick_ns, wall_stored_ns;
    struct run_info info;       /* the run's row; info.run is NULL when nothing is stored */
    struct error store_failure; /* empty: none */
};

static inline uint64_t now_ns(const struct runner *r) {
    return world_now_ns(r->world);
}

struct runner *runner_new_on(const struct world_maker *maker);
bool runner_stopped(const struct runner *r); /* by anything but HALT_DONE */

/* loop.c */
struct world_host loop_host(struct runner *r);
void loop_reset(struct runner *r, uint32_t clients);
/* Runs the world to until_ns with `g` as the source of operations (NULL: none; open ones still end). Returns early,
 * with r->halt set, when the generator is over (or NULL and `drain`) and no operation is open. */
void loop_run(struct runner *r, struct generator *g, uint64_t until_ns, bool drain);
/* -1 with e set: the target has no operation of this kind. */
int loop_check_function(const struct runner *r, uint16_t f, struct error *e);

/* phases.c: main to final reads; afterwards r->halt, r->recovery and the history tell. */
void phases_run(struct runner *r);

/* judge.c */
void judge(struct runner *r, struct run_result *out);
void judge_add_unknown(struct run_result *out, const char *name, const char *detail); /* and merges again */

/* lateness.c */
struct lateness { /* the windows of LATE_WINDOW_NS in which harrow was late: when they start, ascending */
    uint64_t *start_ns;
    size_t count;
};
struct lateness lateness_of(const struct history *h);
void lateness_free(struct lateness *l);
uint64_t lateness_between(const struct lateness *l, uint64_t from_ns, uint64_t to_ns);
/* Would the check, one of availability or latency, not be violated if time stood still in late windows? */
bool lateness_excuses(const struct lateness *l, const struct history *h, const struct scenario_check *k,
                      uint64_t end_ns);

/* record.c: nothing here fails the run; r->store_failure says what could not be stored. */
void record_begin(struct runner *r); /* does nothing when it has begun */
void record_progress(struct runner *r);
void record_finish(struct runner *r, struct run_result *out);
void record_failed(struct runner *r, const char *detail); /* the scenario or harrow broke: no verdict */
