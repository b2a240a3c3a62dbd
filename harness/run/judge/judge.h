/* The judge: a pure function from the facts of a run to the results of its checks. It sees neither the runner nor the
 * target. docs/reference/checks.md introduces the checks.
 *
 * All checks follow three rules, so that a correct system is never invalid and a broken one is not called valid:
 *
 * - A measurement is a range (range.h). Only what the facts prove counts against the system, and all that they cannot
 *   exclude must be within the limit.
 * - An excuse needs a cause: something that a fault delivered (exit_excuses.c), or a problem outside the system
 *   (blame.c).
 * - A check that examined nothing is not exercised.
 *
 * The comments and descriptions beside each check are its exact definition. The independent references in
 * tests/trust/judge are written from them and not from the code, so change a definition together with its code.
 *
 *   judge.c            lists all checks in their order
 *   scenario_checks.c  runs the checks that the scenario lists, against what the target promises
 *   searches.c         gives those that search the history less time once the run is certain to be invalid
 *   service/           those of them that are about leaders, outages, lag and speed
 *   log_rules/         checks what third-party nodes report about their replicated log
 *   blame.c            finds causes outside the system, and makes the violations that they explain unknown
 *   known.c            sets the violations aside that the target file lists as known
 *   location.c         says in which service of the target a violation lies
 *
 * The checks that harrow adds to every run are in recovery.c (with health.c), members.c, exits.c, load.c, nemeses.c,
 * expectations.c, test_commands.c and settings_check.c. prefix.c judges a run that still goes on. */
#pragma once

#include <signal.h>

#include "harness/run/judge/facts.h"
#include "harness/run/judge/results.h"
#include "history/formats/origin.h"

/* A final read may be stale by at most this time. Without a limit, a lost write could never be detected. */
#define FINAL_READ_AGE_NS NS_PER_S

struct judge {
    const struct facts *facts;
    struct script *script;                   /* runs the checks in Lua; if it is NULL, their results are in the facts */
    const volatile sig_atomic_t *interrupts; /* shortens long searches; may be NULL */
    struct check_options limits;             /* of each check of the history; zero for the defaults */
    const char *expected_check;              /* only its violation stops other checks; NULL for any check */
    const char *followed_cause;              /* likewise, only a violation with this cause; or NULL */
    bool tolerates_slowness;                 /* the violation of a timed check stops no other check */
};

struct known_violations { /* those that one check has found */
    uint64_t entries;     /* mask of the target's known causes */
    uint64_t first_ns;
    uint32_t nodes;
};
struct check_list {
    struct listed_check {
        struct check_result result;
        uint32_t traits;                     /* mask of enum check_trait */
        const struct scenario_check *source; /* NULL for a built-in check */
        struct known_violations known;
        bool is_known;   /* the check has found no other violation */
        bool is_pending; /* it waits for run_searches */
    } *items;
    size_t count, capacity;
    bool known_has_consequences; /* a check is unknown, because its violation may follow from a known one */
};

struct check_list judge_facts(const struct judge *j);            /* the caller frees the items and their results */
struct check_result *checks_results(const struct check_list *c); /* returns an array that takes the results over */
/* Returns the first check with the worst verdict, or NULL if all are valid. Undecided is worse than not exercised. */
const struct check_result *deciding_check(const struct check_result *checks, size_t count);
/* Whether a check of safety has failed that is not known, that nothing can excuse, and that no later failure of a node
 * would precede. */
bool safety_is_violated(const struct judge *j);
/* Whether `exits`, `logs`, `assertions` or a rule of the log is invalid, and by no outside or known cause. */
bool nodes_have_failed(const struct judge *j);

void checks_insert(struct check_list *c, size_t at, struct check_result result, uint32_t traits);
/* Returns the built-in model that the check applies to this history, or NULL. `k` may be NULL. */
const char *scenario_check_model(const struct scenario_check *k, const struct history *h);
/* Whether a read, or a transaction that only reads, may return an earlier state. */
static inline bool target_has_weak_reads(const struct target_facts *t) {
    return t->stale_reads || t->transactions;
}
struct run_models scenario_checks_models(const struct scenario_check *checks, size_t count, bool has_weak_reads,
                                         struct history *h);
void add_scenario_check(const struct judge *j, const struct scenario_check *k, struct check_list *c);
/* Like add_scenario_check, but a check that may search for long stays pending until run_searches. */
void list_scenario_check(const struct judge *j, const struct scenario_check *k, struct check_list *c);
void run_searches(const struct judge *j, struct check_list *c); /* once all other checks are listed */
/* Sets the violations aside that are known, and makes those unknown that something else explains. */
void excuse_violations(const struct judge *j, struct check_list *c);
void check_outside_causes(const struct judge *j, struct check_list *c);
bool violation_ended_before(const struct listed_check *k, uint64_t time_ns);

void locate_violation(const struct facts *f, struct check_result *c); /* completes lies_in and seen_through */
struct phrase location_prefix(const struct check_result *c);          /* "in db: ", "seen through app: " or "" */

/* Writes the id of the cause (base/causes.h). For a result that is not invalid, it writes the name of the check. */
void cause_of_check(const struct check_result *c, char cause[CAUSE_BYTES]);
bool check_has_cause(const struct check_result *c, const char *cause); /* only if it is invalid */
/* Returns the mask of the target's known causes that match the result. */
uint64_t known_entries_of(const struct facts *f, const struct check_result *c);
void known_causes_find(const struct facts *f, struct check_list *c);      /* before check_outside_causes */
void known_causes_set_aside(const struct facts *f, struct check_list *c); /* after it */

/* Whether a run that does not list this check has passed it. Any other check that is missing has not looked. */
bool check_passes_silently(enum builtin check, bool looks_inside);

/* The built-in checks. Each returns NOTHING_TO_REPORT if it does not apply to the run. */
struct check_result invariants_check(const struct facts *f);
struct check_result expectations_check(const struct facts *f);
struct check_result load_check(const struct facts *f);
struct check_result tests_check(const struct facts *f);
/* Whether a command ended later that passed or evaluated an assertion. Without commands, the health of the nodes is all
 * the evidence that there can be. */
bool tests_have_evidence_after(const struct facts *f, uint64_t time_ns);
struct check_result faults_check(const struct facts *f);
bool fault_took_effect(const struct facts *f, uint32_t fault);
/* Returns the world's own reason why a fault could not act on one of this fault's nodes, or NULL. */
const struct fallback *fault_refusal(const struct facts *f, uint32_t fault);
/* Appends why this fault had no effect and what to do, as far as the facts show it. */
void explain_no_effect(const struct facts *f, uint32_t fault, struct buffer *out);
const char *cure_of_short_run(const struct facts *f); /* such as "set a longer --time" */
struct check_result crashes_check(const struct facts *f);
struct check_result settings_check(const struct facts *f);
struct check_result exits_check(const struct facts *f);
struct check_result client_programs_check(const struct facts *f);
struct check_result logs_check(const struct facts *f);
struct check_result assertions_check(const struct facts *f);
void name_log_line(struct check_result *out, enum cause_kind kind, const char *line);

/* Runs one of the facts' checks. A violation of what the target does not promise gets the verdict unknown. */
struct check_result scenario_check_judge(const struct judge *j, const struct scenario_check *k);
uint32_t scenario_check_traits(const struct scenario_check *k);
bool is_timed_check(const struct scenario_check *k); /* whether a slow machine can make the check fail */
bool is_lua_check(const struct scenario_check *k);   /* a function or a model */
