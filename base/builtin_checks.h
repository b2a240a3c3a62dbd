/* The built-in checks of builtin_checks.def, and their traits. Code asks for a trait or a constant, and never compares
 * the name of a result, because a scenario's own check may have the same name. See builtin_of in checkers.h. */
#pragma once

#include <stdint.h>

/* The first five say which outside causes can make a check fail. None of those makes a system return wrong values. */
enum check_trait {
    TRAIT_NEEDS_MACHINE = 1 << 0,   /* a full disk, a lack of memory or a wrong setup, which can crash or slow nodes */
    TRAIT_NEEDS_ANSWERS = 1 << 1,   /* requests that fail for a reason outside the system */
    TRAIT_NEEDS_SPEED = 1 << 2,     /* settings that make any cluster too slow */
    TRAIT_NEEDS_WHOLE_RUN = 1 << 3, /* an early end: the rest of the run could have undone the violation */
    TRAIT_OF_SERVICE = 1 << 4,      /* clients that do not follow the leader; latency reports list its limit */
    TRAIT_IN_SUMMARY = 1 << 5,      /* the summary of a valid run includes the check's detail */
    TRAIT_LOAD = 1 << 6,            /* it is the `load` check */
    TRAIT_OF_NEMESES = 1 << 7,      /* a nemesis has seen the violation, so it was not seen through a service */
    TRAIT_OF_PERFORMANCE = 1 << 8,  /* it measures what busy CPUs and full links do, so these are no excuse */
    TRAIT_OF_LEADERS = 1 << 9,      /* it judges the roles that the nodes report */
    TRAIT_OF_INDICES = 1 << 10,     /* it judges their applied indices */
    TRAIT_OF_STATES = 1 << 11,      /* it judges their reported states, which also explain its violation */
    TRAIT_OF_OUTAGES = 1 << 12,     /* it judges how long clients were not served, so harrow makes last calls */
    TRAIT_HAS_WAIT = 1 << 13,       /* the period of its violation is a wait, which reports describe */
    TRAIT_ENDS_RUN = 1 << 14,       /* its violation ends the run at once */
    TRAIT_SILENT = 1 << 15,         /* a run that passes it need not list it */
    TRAIT_LOOKS_INSIDE = 1 << 16,   /* with that: unless the run has --no-invariants, which turns it off */
    TRAIT_SHOWS_OUTPUT = 1 << 17,   /* its explanation is a program's output, which may show a bug with any verdict */
    TRAIT_IN_LUA = 1 << 18,         /* a scenario lists it, and the judge treats it like the scenario's own checks */
    TRAIT_NEEDS_TRIES = 1 << 19,    /* it reads the tries of requests, which harrow keeps only on demand */

    /* An early end explains a bad average, which the rest of the run could have improved, but not a maximum: an outage
     * of 5 s stays one, however the run would have gone on. */
    TRAITS_TIMED = TRAIT_OF_SERVICE | TRAIT_NEEDS_MACHINE | TRAIT_NEEDS_ANSWERS,
    TRAITS_OF_WAITS = TRAITS_TIMED | TRAIT_NEEDS_SPEED | TRAIT_HAS_WAIT,
    TRAITS_OF_OUTAGES = TRAITS_OF_WAITS | TRAIT_OF_OUTAGES | TRAIT_NEEDS_TRIES,
    TRAITS_OF_AVERAGES = TRAITS_TIMED | TRAIT_NEEDS_WHOLE_RUN | TRAIT_OF_PERFORMANCE,
};

/* A kind has the same number as its enum builtin. */
enum service_kind {
#define SERVICE_CHECK(constant, ...) SERVICE_##constant,
#include "base/builtin_checks.def"
    SERVICE_KINDS
};
enum builtin {
#define BUILTIN_CHECK(constant, ...) BUILTIN_##constant,
#include "base/builtin_checks.def"
    BUILTIN_NONE /* its row is empty */
};

extern const struct builtin_check {
    const char *name, *promise;
    uint32_t traits;
} builtin_checks[BUILTIN_NONE + 1];
enum builtin builtin_find(const char *name);
