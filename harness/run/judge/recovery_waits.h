/* Private to the check `recovers`: the sum of its waits, to which recovery.c and idle.c add. */
#pragma once

#include "harness/run/judge/recovery.h"

static const struct range unproven = {0, UNBOUNDED};

struct judgement {
    const struct facts *f;
    struct range sum;
    struct range floor;        /* from times that cannot be added to the others */
    struct check_result worst; /* without a name while every wait has got what it waited for */
};

struct check_result recovers_result(void);
struct range wait_range(const struct facts *f, struct wait w, bool delivered);
void waits_add_time(struct judgement *j, struct range ns);
void waits_keep_if_worst(struct judgement *j, struct range ns, struct check_result result); /* `ns` gives its verdict */
void waits_add_result(struct judgement *j, struct range ns, struct check_result result);    /* does both of the above */
void waits_add_failure(struct judgement *j, struct wait w, struct check_result result);
void wait_append_times(const struct facts *f, struct wait w, struct check_result *out);
void advise_longer_settle(struct check_result *out); /* for nodes that were still catching up */

void judge_idle_watch(struct judgement *j);
void judge_idle_after_probes(struct judgement *j);
void note_lag_while_idle(const struct recovery_facts *v, struct check_result *out);
bool idle_has_failed(const struct recovery_facts *v);
uint64_t idle_waits_end_ns(const struct recovery_facts *v); /* of the last one that counts, or 0 */
