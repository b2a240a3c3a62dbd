/* One failing run without a fault shows that it is not needed. To call it needed, harrow must rule out two things:
 *
 * 1. The fault makes no difference, and the failure is just rare. Fisher's exact test covers this.
 * 2. The fault makes the failure more likely, but a third of the runs fail without it. For example, 6 of 6 against
 *    0 of 3 passes Fisher's test, and yet three such runs pass in a row 30 % of the time.
 *
 * The second must hold for neighbours and for other seeds separately, because either kind may miss the failure.
 *
 * The runs end early only with "no" or "unknown", and never because the counts already look good. So looking at them
 * after each run does not worsen the odds. */
#include "harness/search/explain/necessity.h"

#include <math.h>

#define RATE_RULED_OUT (1.0 / 3)
#define CHANCE_NEEDED 0.02
#define CHANCE_PROBABLY_NEEDED 0.2

double chance_of_coincidence(struct tally with, uint32_t runs_without) {
    double chance = 1;
    for (uint32_t i = 0; i < with.failed; i++) chance *= (double)(with.runs - i) / (with.runs + runs_without - i);
    return chance;
}

enum necessity necessity_of(const struct run_counts *e) {
    if (e->without.failed || e->other_seeds.failed) return NEEDED_NO;

    double all_pass = pow(1 - RATE_RULED_OUT, fmin(e->without.runs, e->other_seeds.runs));
    double chance = fmax(chance_of_coincidence(e->with, e->without.runs), all_pass);
    return chance <= CHANCE_NEEDED ? NEEDED_YES : chance <= CHANCE_PROBABLY_NEEDED ? NEEDED_PROBABLY : NEEDED_UNKNOWN;
}

/* Most tries do not count, for example because the fault cannot be left out. */
static bool is_futile(struct tally t) {
    return t.tried > 2 * t.runs + 1;
}

bool necessity_wants_run(const struct run_counts *e, struct tally kind) {
    if (necessity_of(e) == NEEDED_NO || is_futile(e->without) || is_futile(e->other_seeds)) return false;
    return kind.runs < RUNS_WITHOUT && chance_of_coincidence(e->with, RUNS_WITHOUT) <= CHANCE_PROBABLY_NEEDED;
}
