/* Judges a finished run. Private to harness/run.
 *
 *   judge.c            lists all checks in their order, and merges their verdicts
 *   scenario_checks.c  runs the checks that the scenario lists, against what the target promises
 *   service/           those of them that are about leaders, outages, lag and speed
 *   builtin_checks.c   the checks of every run: invariants, recovers, members, load, faults, exits, logs and others
 *   settings_check.c   the check "settings"
 *   excuses.c          makes a missed time limit unknown if harrow was late or had too few clients
 *   blame.c            makes violations unknown after an interrupt, or if a setting, the machine, the target file or
 *                      the simulator is wrong */
#pragma once

#include "harness/run/internal.h"
#include "harness/run/judge/facts.h"

void judge_run(struct runner *r, struct run_result *out);
void judge_add_unknown(struct run_result *out, const char *name, const char *detail); /* also updates the verdict */
void mark_if_cut(char *text, size_t size); /* ends a text that fills its buffer with a whole word and "..." */

struct lateness find_late_windows(const struct runner *r); /* the caller frees start_ns */

enum check_trait {
    /* A full disk, a lack of memory or a bug in the target file can make the check fail. Such problems can crash or
     * slow down nodes, but cannot make a system return wrong values. */
    TRAIT_EXCUSABLE = 1,
    TRAIT_NEEDS_SPEED = 2, /* the check fails if the cluster is too slow */
    TRAIT_IN_SUMMARY = 4,  /* the summary of a valid run includes the check's detail */
    TRAIT_INVARIANTS = 8,
    TRAIT_DETAIL_IS_CAUSE = 32, /* the beginning of the check's detail tells its failures apart */
    TRAIT_LOAD = 64,
    /* The check may be about progress or about totals, so it can fail only because the run was cut short. All other
     * checks are about safety: the rest of the run could not have undone their violation. */
    TRAIT_NEEDS_WHOLE_RUN = 128,
    TRAIT_JUDGES_TEST = 256, /* the check is about whether the run has tested enough, not about the system */
};
struct check_list {
    struct listed_check {
        struct check_result result;
        uint32_t traits;                     /* mask of enum check_trait */
        const struct scenario_check *source; /* NULL for a built-in check */
    } * items;
    size_t count, capacity;
};
#define NOTHING_TO_REPORT ((struct check_result){0}) /* an empty result, which checks_insert skips */

void checks_insert(struct check_list *c, size_t at, struct check_result result, uint32_t traits);
struct check_result check_result_new(const char *name, enum verdict verdict, const char *format, ...) PRINTF_LIKE(3, 4);
/* Appends text to the anomaly with "a node" for each node and N for each number, which differ between similar runs. */
void anomaly_append(struct check_result *c, const char *text, size_t size);
void detail_append(struct check_result *c, const char *format, ...) PRINTF_LIKE(2, 3);

/* The built-in checks. Each returns NOTHING_TO_REPORT if it does not apply to the run. */
struct check_result invariants_check(const struct facts *f);
struct check_result expectations_check(const struct facts *f);
struct check_result load_check(const struct facts *f);
struct check_result faults_check(const struct facts *f);
const char *cure_of_short_run(const struct facts *f); /* such as "set a longer --time" */
struct check_result crashes_check(const struct facts *f);
struct check_result lateness_check(const struct world *w);
struct check_result settings_check(const struct runner *r);
struct check_result exits_check(const struct facts *f);
struct check_result logs_check(const struct facts *f);
struct check_result assertions_check(const struct facts *f);
struct check_result terms_check(const struct facts *f);
void name_log_line(struct check_result *out, const char *event, const char *line);

/* Runs the check. A violation that the system under test did not cause gets the verdict unknown. */
struct check_result scenario_check_judge(const struct runner *r, const struct scenario_check *k,
                                         const struct lateness *late);
/* Whether a check of safety has failed that nothing can excuse, and that no later failure of a node would precede. */
bool history_is_invalid(const struct runner *r);
uint32_t scenario_check_traits(const struct scenario_check *k);
bool is_timed_check(const struct scenario_check *k); /* whether a slow machine can make the check fail */

bool is_set_by_name(const struct run_options *o, enum setting_id id); /* with --set */
void check_outside_causes(const struct runner *r, const struct facts *f, struct check_list *c);
void downgrade_to_unknown(struct check_result *c, const char *reason, ...) PRINTF_LIKE(2, 3); /* from invalid */
/* Returns a node whose simulated processor worked for most of the time since the main phase, or NODE_NONE. */
uint8_t overloaded_after_faults(const struct runner *r);

/* Whether the run is in the simulator of the bundled protocols, and so has no processes. */
static inline bool in_simulator(const struct runner *r) {
    return r->target->runs_in_process && !r->world->real_time;
}
