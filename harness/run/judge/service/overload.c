/* The check throughput_recovers. It finds metastable failures: a surge or a fault has ended, but retries and full
 * queues keep the system overloaded.
 *
 * It compares a window after each disturbance with the baseline, the time before the first one. There are two ratios:
 * that of the fractions of requests that were served, and that of the answers per second. A collapse lowers both.
 * Either one alone can fall in a sound system. The answers per second fall if less is asked, for example by chance. The
 * fraction falls if more is asked, for example by a closed loop whose requests are refused quickly. So the upper bound
 * is the higher ratio. */
#include "harness/run/judge/service/internal.h"

#include <math.h>

#define SAMPLE_MIN 10  /* useful requests of the baseline, and as many as it would have in a window */
#define DEVIATIONS 3.0 /* a count may be off by this many standard deviations through chance */
#define ROWS_MAX 10u   /* of the table that explains a failure; the terminal shows a short one whole */

struct sample_counts { /* of the baseline or a window */
    struct span when;
    double offered, useful;
    double sent, possible; /* the second are the sent requests that were answered or have an excuse */
    double answers;        /* that arrived in this time, whenever their requests were due */
};

struct comparison {
    struct sample_counts window;
    uint64_t disturbed_ns, quiet_ns; /* when the disturbance began, and when it and its backlog had ended */
    struct measurement measured;
};

/* A "disturbance" is a time with a surge or with a fault, as `"during"` selects it (see spans_of in performance.c).
 * The "baseline" lasts from the end of the run's start to the first disturbance.
 *
 * Returns the first disturbance that ends after time_ns. Without one, the result starts at UINT64_MAX. */
static struct span next_disturbance(const struct timeline *t, uint64_t time_ns) {
    struct span first = {UINT64_MAX, UINT64_MAX};
    const struct period *p = period_at(t, time_ns);
    while (p < t->end && !p->during) p++;
    if (p < t->end) first = (struct span){p->from_ns, p->to_ns};

    const struct surges *all = &t->facts->service.surges;
    for (const struct surge *s = all->items; s < all->items + all->count; s++)
        if (s->to_ns > time_ns && s->from_ns < first.start_ns) first = (struct span){s->from_ns, s->to_ns};
    return first;
}

/* Returns when the last request that was due before time_ns was sent or dropped. Until then, harrow's own queue
 * prolongs a disturbance. A request leaves that queue within its timeout, so older ones need not be looked at. */
static uint64_t backlog_end_ns(const struct due_operations *d, uint64_t time_ns, uint64_t timeout_ns) {
    uint64_t end_ns = time_ns;
    BISECT(size_t, at, 0, d->count, d->ops[at].due_ns < time_ns);
    while (at-- > 0 && d->ops[at].due_ns + timeout_ns >= time_ns) end_ns = MAX(end_ns, d->ops[at].sent_ns);
    return end_ns;
}

/* The baseline and each window have these counts. All but the last count the requests that were due in that time.
 * next_ns is the start of the next disturbance.
 *
 * - offered: all, sent or not.
 * - useful: those that were served within `timeout` of when they were due.
 * - sent: those that got a client.
 * - possible: the sent ones that were served at any time, were open when the next disturbance began, or ended during
 *   or shortly after lateness.
 * - answers: the served requests that ended in that time, or the possible ones if those are more. */
static struct sample_counts count_sample(const struct facts *f, const struct due_operations *d,
                                         const struct times *answers, struct span when, uint64_t next_ns) {
    struct load_served load = load_between(d, when, f->service.timeout_ns);
    struct sample_counts n = {when, (double)load.offered, (double)load.useful};
    n.answers = (double)(first_at_or_after(answers->ns, answers->count, when.end_ns) -
                         first_at_or_after(answers->ns, answers->count, when.start_ns));

    BISECT(size_t, first, 0, d->count, d->ops[first].due_ns < when.start_ns);
    for (const struct due_operation *r = d->ops + first; r < d->ops + d->count && r->due_ns < when.end_ns; r++) {
        if (r->op == UNSENT) continue;
        uint64_t ended_ns = f->history->complete_ns[r->op];
        n.sent++;
        n.possible += r->answered || ended_ns >= next_ns || follows_lateness(&f->late, ended_ns);
    }
    assert(n.possible <= n.sent); /* wilson_bound takes them as hits and trials */
    return n;
}

/* Returns an end of Wilson's score interval for a probability: the upper one for z > 0, and the lower one for z < 0. */
static double wilson_bound(double hits, double trials, double z) {
    double variance = trials > 0 ? hits * (trials - hits) / trials : 0;
    return (hits + z * z / 2 + z * sqrt(variance + z * z / 4)) / (trials + z * z);
}

static double seconds_of(struct span when) {
    return ns_to_seconds(when.end_ns - when.start_ns);
}

/* The lower bound of a ratio is useful / offered of the window, divided by possible / sent of the baseline. If any
 * of the load is a closed loop, it is the window's useful requests per second, divided by the baseline's possible
 * ones per second.
 *
 * This takes the worst view of the window and the best view of the baseline. For example, 80 useful requests of 100
 * against 95 possible ones of 100 give 0.84. With a single division, a ratio that equals the limit is not rounded to
 * just below it. */
static double least_ratio(const struct facts *f, const struct sample_counts *before,
                          const struct sample_counts *after) {
    if (f->history->loops == LOOP_OPEN) return after->useful * before->sent / (after->offered * before->possible);
    double before_ns = (double)(before->when.end_ns - before->when.start_ns);
    return after->useful * before_ns / ((double)(after->when.end_ns - after->when.start_ns) * before->possible);
}

/* The upper bound is the highest of the lower bound and two ratios. Both allow for chance, with Wilson's score
 * interval at three standard deviations:
 *
 * - The upper end for possible / sent of the window, divided by the lower end for useful / offered of the baseline.
 * - The window's answers per second, divided by the baseline's useful requests per second. The fraction of all these
 *   that is in the window takes its upper end. The window's length leaves out the time in which harrow was late.
 *
 * If two rates have the ratio x, and their times are equally long, an answer is in the second time with the
 * probability p = x / (1 + x). So a bound of p gives a bound of x. For example, 80 answers after 100 give p <= 0.555
 * and x <= 1.25, which may be chance. 8,000 after 10,000 give x <= 0.84, which misses a limit of 0.9. */
static double greatest_ratio(const struct facts *f, const struct sample_counts *before,
                             const struct sample_counts *after) {
    double of_fractions = wilson_bound(after->possible, after->sent, DEVIATIONS) /
                          wilson_bound(before->useful, before->offered, -DEVIATIONS);

    uint64_t punctual_ns = time_between(&f->late, after->when.start_ns, after->when.end_ns).least;
    if (!punctual_ns) return INFINITY;
    double answers = MAX(after->answers, after->possible);
    double p = wilson_bound(answers, answers + before->useful, DEVIATIONS);
    return MAX(of_fractions, p / (1 - p) * seconds_of(before->when) / ns_to_seconds(punctual_ns));
}

static struct times answer_times(const struct due_operations *d) {
    struct times t = {.ns = xmalloc((d->count + 1) * sizeof *t.ns)};
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++)
        if (r->answered) t.ns[t.count++] = r->due_ns + r->latency_ns;
    qsort(t.ns, t.count, sizeof *t.ns, order_u64);
    return t;
}

/* Compares the window after each disturbance with the baseline, and returns the number of windows. *worst gets the
 * lowest of each bound, and the window that decides.
 *
 * After each disturbance, harrow finds the time by which all earlier requests were sent or dropped. A "window"
 * begins `within` later, and lasts for `within`. It ends at least one client `timeout` before the next disturbance
 * and before the end of the main phase, because even a collapsed system answers once its load stops.
 *
 * A window counts only if the baseline's pace would give it ten useful requests. In an open loop, it must also have
 * ten offered ones. The check is not exercised if no window counts, or if the baseline has fewer than ten useful
 * requests. */
static size_t compare_windows(const struct timeline *t, const struct service_check *k, const struct due_operations *d,
                              const struct times *answers, const struct sample_counts *before,
                              struct comparison *worst) {
    const struct facts *f = t->facts;
    struct comparison lowest = {.measured.least = INFINITY}, certain = {.measured.greatest = INFINITY};
    size_t count = 0;
    assert(before->useful >= SAMPLE_MIN);
    uint64_t disturbed_ns = next_disturbance(t, 0).start_ns;
    for (uint64_t quiet_ns = next_disturbance(t, 0).end_ns; quiet_ns < f->end_ns;) {
        struct span next = next_disturbance(t, quiet_ns);
        struct comparison c = {.disturbed_ns = disturbed_ns,
                               .quiet_ns = backlog_end_ns(d, quiet_ns, f->service.timeout_ns)};
        uint64_t from_ns = c.quiet_ns + k->limit_ns;

        uint64_t calm_until_ns = MIN(next.start_ns, load_end_ns(f));
        uint64_t last_ns = calm_until_ns - MIN(calm_until_ns, f->service.timeout_ns);
        struct span when = {from_ns, MIN(from_ns + k->limit_ns, last_ns)};
        if (next.start_ns > quiet_ns) disturbed_ns = next.start_ns;
        quiet_ns = next.end_ns;
        if (when.end_ns <= when.start_ns || before->useful * seconds_of(when) < SAMPLE_MIN * seconds_of(before->when))
            continue;

        assert(when.end_ns + f->service.timeout_ns <= calm_until_ns);
        c.window = count_sample(f, d, answers, when, next.start_ns);
        if (f->history->loops == LOOP_OPEN && c.window.offered < SAMPLE_MIN) continue;
        c.measured.least = least_ratio(f, before, &c.window);
        c.measured.greatest = MAX(c.measured.least, greatest_ratio(f, before, &c.window));
        if (c.measured.least < lowest.measured.least) lowest = c;
        if (c.measured.greatest < certain.measured.greatest) certain = c;
        count++;
    }

    *worst = certain.measured.greatest < k->least ? certain : lowest;
    worst->measured = (struct measurement){"fraction", lowest.measured.least, certain.measured.greatest, k->least,
                                           .is_minimum = true};
    return count;
}

static const char *describe_disturbance(const struct timeline *t, struct span when) {
    bool has_surge = false, has_fault = false;
    const struct surges *all = &t->facts->service.surges;
    for (const struct surge *s = all->items; s < all->items + all->count; s++)
        has_surge |= s->from_ns < when.end_ns && s->to_ns > when.start_ns;
    for (const struct period *p = period_at(t, when.start_ns); p < t->end && p->from_ns < when.end_ns; p++)
        has_fault |= p->during;
    return has_surge && has_fault ? "  surge, faults" : has_surge ? "  surge" : has_fault ? "  faults" : "";
}

static double rounded_seconds(uint64_t time_ns) {
    return round(100 * ns_to_seconds(time_ns)) / 100;
}

/* Returns a table of the load from the start of the run until end_ns. */
static char *explain_collapse(const struct timeline *t, const struct due_operations *d, uint64_t end_ns) {
    const struct history *h = t->facts->history;
    struct retries retries = retries_of(h);
    struct buffer text = {};
    buffer_printf(&text, "%-18s %9s %9s %9s\n", "per second", "offered", "useful", "retries");

    uint64_t step_ns = nice_step(end_ns, ROWS_MAX);
    uint64_t first_ns = next_disturbance(t, 0).start_ns;
    struct span when = {};
    for (uint64_t from_ns = 0; from_ns < end_ns; from_ns = when.end_ns) {
        when = (struct span){from_ns, MIN((from_ns / step_ns + 1) * step_ns, end_ns)};
        if (from_ns < first_ns) when.end_ns = MIN(when.end_ns, first_ns); /* to show the baseline alone */
        struct load_served n = load_between(d, when, t->facts->service.timeout_ns);
        double seconds = seconds_of(when);
        buffer_printf(&text, "%-18s %9.1f %9.1f %9s%s\n",
                      show("%.6g to %.6g s", rounded_seconds(from_ns), rounded_seconds(when.end_ns)).text,
                      (double)n.offered / seconds, (double)n.useful / seconds,
                      h->tries_count ? show("%.1f", (double)retries_between(&retries, when) / seconds).text : "-",
                      describe_disturbance(t, when));
    }
    free(retries.start_ns);
    return (char *)text.data;
}

static void explain_undecided(const struct facts *f, const struct sample_counts *before,
                              const struct sample_counts *after, struct check_result *out) {
    const char *why = "the difference may be chance, or requests waited for a client; use a longer time before the "
                      "disturbance, a higher rate, or more clients";
    if (f->history->loops != LOOP_OPEN) why = "a closed loop offers less when answers take longer; give it a `rate`";
    explain_range(f, before->when.start_ns, after->when.end_ns, why, out);
}

static void report_comparison(const struct timeline *t, const struct due_operations *d,
                              const struct sample_counts *before, const struct comparison *c,
                              struct check_result *out) {
    const struct sample_counts *after = &c->window;
    double seconds = seconds_of(after->when), seconds_before = seconds_of(before->when);
    service_describe(
        out,
        "%.1f of %.1f requests a second were answered in time from %.1f s to %.1f s, and %.1f of %.1f before the first "
        "disturbance; %.14g %% must be back %.14g s after a disturbance and its backlog, which ended at %.1f s",
        after->useful / seconds, after->offered / seconds, ns_to_seconds(after->when.start_ns),
        ns_to_seconds(after->when.end_ns), before->useful / seconds_before, before->offered / seconds_before,
        100 * c->measured.limit, ns_to_seconds(after->when.start_ns - c->quiet_ns), ns_to_seconds(c->quiet_ns));
    if (out->verdict == VERDICT_VALID) return;

    result_period(out, after->when.start_ns, after->when.end_ns);
    out->disturbed_ns = c->disturbed_ns;
    out->quiet_ns = c->quiet_ns;
    if (out->verdict == VERDICT_INVALID) {
        out->explanation = explain_collapse(t, d, after->when.end_ns);
        out->diagnosis = (struct diagnosis){TROUBLE_OUTAGE, c->disturbed_ns, after->when.end_ns, c->disturbed_ns};
    }
    explain_undecided(t->facts, before, after, out);
}

/* The check measures the lowest ratio of a window to the baseline. */
void judge_throughput_recovers(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct facts *f = t->facts;
    uint64_t first_ns = next_disturbance(t, 0).start_ns;
    result_judged(out, 0, "disturbances");
    if (first_ns >= f->end_ns) {
        if (f->service.surges.count)
            service_not_exercised(out, "the run ended before the surge began; set a longer --time");
        else
            service_not_exercised(out, "the run had neither a surge nor a fault");
        return;
    }

    struct due_operations d = requests_of(t);
    struct times answers = answer_times(&d);
    struct span baseline = {MIN(start_end_ns(f), first_ns), first_ns};
    struct sample_counts before = count_sample(f, &d, &answers, baseline, first_ns);
    struct comparison worst;
    size_t windows = before.useful < SAMPLE_MIN ? 0 : compare_windows(t, k, &d, &answers, &before, &worst);
    if (windows) result_decide(out, worst.measured, JUDGED(windows, "disturbances"));
    if (windows)
        report_comparison(t, &d, &before, &worst, out);
    else if (before.useful < SAMPLE_MIN)
        service_not_exercised(out,
                              "fewer than %d requests were answered between the start and the first disturbance, at "
                              "%.1f s; let it begin later, or lower the rate if it already exceeds the capacity",
                              SAMPLE_MIN, ns_to_seconds(first_ns));
    else if (next_disturbance(t, 0).end_ns >= f->end_ns)
        service_not_exercised(out, "the first surge or fault lasted until the end of the run; let it end earlier, or "
                                   "set a longer --time");
    else
        service_not_exercised(
            out,
            "no disturbance was followed by enough quiet time: %.14g s to recover, time for %d requests, and up to "
            "twice their timeout of %.14g s; set a longer --time, or longer pauses between faults",
            ns_to_seconds(k->limit_ns), SAMPLE_MIN, ns_to_seconds(f->service.timeout_ns));
    free(answers.ns);
    due_operations_free(&d);
}
