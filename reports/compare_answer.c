/*
 * The conclusions of a comparison, in sentences: who is best at a figure, why, and what that costs
 * elsewhere, and what the scenario cannot tell.
 *
 * A target is worse than another at a figure if three things hold: the scenario can tell targets apart by the figure,
 * the difference is large enough to matter, and it is significant and greater than the spread of the runs.
 */
#include <math.h>
#include <stdlib.h>

#include "reports/internal.h"

#define SIGNIFICANT 2.3       /* standard deviations; four runs of each target can reach it */
#define NEGLIGIBLE 0.05       /* of the better median */
#define ALIKE 0.25            /* a median further than this from the best is not called best, even if it may be noise */
#define UNEXPLAINED 0.5       /* the share of a difference by which the sum of its parts may miss it */
#define SHORTEST_OUTAGE_MS 50 /* a shorter difference may be just the wait for the next operation */
#define SATURATED_PERCENT 80
#define FEWEST_MESSAGES 0.5 /* for each operation; a smaller difference shows only the size of batches */
#define P99_OPERATIONS_MIN 200u

#define EVERY UINT32_MAX
#define P99_SHARE_PERCENT 1

/* NAN if no run has the figure. */
static double compare_median(enum measure measure, const struct compared_target *t) {
    struct compare_row row = compare_row_of(measure);
    return compare_spread(&row, t).median;
}

struct conditions compare_conditions(const struct comparison *c) {
    struct conditions k = {.saturated = !c->simulated_time};
    uint32_t kinds = 0;
    for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t++) {
        k.saturated |= compare_median(MEASURE_BUSIEST, t) >= SATURATED_PERCENT;
        for (const struct compared_run *run = t->runs; run < t->runs + t->runs_count; run++) {
            if (!run->done) continue;
            k.faults |= run->measured->faults_count > 0;
            k.few_operations |= run->measured->committed < P99_OPERATIONS_MIN;
            kinds |= 1u << run->measured->third_party;
        }
    }
    k.mixed = kinds == 3 && c->simulated_time;
    return k;
}

bool compare_is_apt(const struct comparison *c, const struct compare_row *row) {
    struct conditions k = compare_conditions(c);
    switch (row->measure) {
    case MEASURE_THROUGHPUT: return k.saturated;
    case MEASURE_AVAILABILITY:
    case MEASURE_OUTAGE:
    case MEASURE_FAILOVER_MEDIAN: return k.faults;
    case MEASURE_MESSAGES:
    case MEASURE_BYTES: return !k.mixed;
    case MEASURES: return row->permille == 500 || !k.few_operations;
    default: return true;
    }
}

/* Returns the greatest difference from the median `better` that does not matter. */
static double compare_margin(const struct compare_row *row, double better, const struct compared_target *worse) {
    if (strcmp(row->unit, "%") == 0 && row->measure != MEASURE_BUSIEST) return 1;
    if (row->measure == MEASURE_MESSAGES || row->measure == MEASURE_BUSIEST_MESSAGES)
        return fmax(NEGLIGIBLE * better, FEWEST_MESSAGES);
    if (row->measure != MEASURE_FAILOVER_MEDIAN && row->measure != MEASURE_OUTAGE) return NEGLIGIBLE * better;
    return fmax(NEGLIGIBLE * better, fmax(SHORTEST_OUTAGE_MS, 2 * compare_median(MEASURE_CALM_LATENCY, worse)));
}

static bool spreads_overlap(const struct compare_row *row, const struct compared_target *a,
                            const struct compared_target *b) {
    struct spread one = compare_spread(row, a), other = compare_spread(row, b);
    return one.low <= other.high && other.low <= one.high;
}

static bool compare_is_worse(const struct compare_row *row, const struct compared_target *t,
                             const struct compared_target *than) {
    uint32_t count, other_count;
    double *values = compare_values(row, t, &count), *others = compare_values(row, than, &other_count);
    double sign = row->more_is_better ? -1 : 1, other = spread_of(others, other_count).median;
    bool worse = sign * rank_distance(values, count, others, other_count) >= SIGNIFICANT &&
                 sign * (spread_of(values, count).median - other) > compare_margin(row, other, t);
    free(values);
    free(others);
    return worse && !spreads_overlap(row, t, than);
}

struct ranking compare_rank(const struct comparison *c, const struct compare_row *row, uint32_t among) {
    struct ranking r = {0};
    double sign = row->more_is_better ? -1 : 1, medians[COMPARE_TARGETS_MAX];
    for (uint32_t t = 0; t < c->targets_count; t++) {
        medians[t] = compare_spread(row, &c->targets[t]).median;
        if (isnan(medians[t]) || !(among >> t & 1)) continue;
        if (!r.measured || sign * medians[t] < sign * medians[r.first]) r.first = t;
        r.measured |= 1u << t;
    }
    for (uint32_t t = 0; t < c->targets_count; t++) {
        if (!(r.measured >> t & 1)) continue;
        double best = medians[r.first], alike = fmax(ALIKE * best, compare_margin(row, best, &c->targets[t]));
        if (compare_is_worse(row, &c->targets[t], &c->targets[r.first]))
            r.worse |= 1u << t;
        else if (fabs(medians[t] - best) <= alike)
            r.best |= 1u << t;
    }
    return r;
}

enum { CLAIM_MEDIAN, CLAIM_WRITES, CLAIM_READS, CLAIM_P99, CLAIM_FAILOVER };
static const struct claim {
    enum measure measure; /* MEASURES: a percentile of the latency */
    const char *name;
    const char *best; /* NULL if the figure is named only as a price */
    const char *price;
} claims[] = {
    [CLAIM_MEDIAN] = {MEASURE_CALM_LATENCY, "median latency", "the lowest median latency", "a higher median latency"},
    [CLAIM_WRITES] = {MEASURES, "median latency of writes", "the lowest median latency of writes", "slower writes"},
    [CLAIM_READS] = {MEASURES, "median latency of reads", "the lowest median latency of reads", "slower reads"},
    [CLAIM_P99] = {MEASURES, "p99", "the lowest p99", "a higher p99 of all operations"},
    [CLAIM_FAILOVER] = {MEASURE_FAILOVER_MEDIAN, "failover", "the shortest failover", "a longer failover"},
    {MEASURE_AVAILABILITY, "availability", "the highest availability", "a lower availability"},
    {MEASURE_THROUGHPUT, "throughput", "the highest throughput", "a lower throughput"},
    {MEASURE_UNANSWERED, NULL, "the fewest unanswered operations", "more unanswered operations"},
    {MEASURE_OUTAGE, NULL, NULL, "a longer worst outage"},
    {MEASURE_BUSIEST, NULL, NULL, "more load on the busiest node"},
    {MEASURE_MESSAGES, NULL, NULL, "more messages per operation"},
    {MEASURE_SYNCS, NULL, NULL, "more disk syncs per operation"},
};
enum { CLAIMS = sizeof claims / sizeof *claims };

struct answer {
    const struct comparison *c;
    struct conditions conditions;
    struct buffer *out;
    struct compare_row rows[CLAIMS];
    struct ranking rankings[CLAIMS]; /* all zero if the scenario cannot tell */
    uint32_t priced[CLAIMS];         /* the targets for which a sentence has given the figure as a price */
};

const char *compare_list(const char *const *words, uint32_t count) {
    const char *list = "";
    for (uint32_t i = 0; i < count; i++)
        list = text_printf("%s%s%s", list, i == 0 ? "" : i + 1 < count ? ", " : " and ", words[i]);
    return list;
}

const char *compare_names(const struct comparison *c, uint32_t targets) {
    const char *names[COMPARE_TARGETS_MAX];
    uint32_t count = 0;
    for (uint32_t t = 0; t < c->targets_count; t++)
        if (targets >> t & 1) names[count++] = c->targets[t].name;
    return compare_list(names, count);
}

static bool is_one(uint32_t targets) {
    return (targets & (targets - 1)) == 0;
}

const char *compare_medians(const struct comparison *c, const struct compare_row *row, uint32_t targets) {
    double least = INFINITY, most = 0;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        if (!(targets >> t & 1)) continue;
        double median = compare_spread(row, &c->targets[t]).median;
        least = fmin(least, median);
        most = fmax(most, median);
    }
    const char *from = figure_text(least), *to = figure_text(most);
    const char *unit = strcmp(row->unit, "1/op") ? text_printf(" %s", row->unit) : "";
    return strcmp(from, to) ? text_printf("%s to %s%s", from, to, unit) : text_printf("%s%s", from, unit);
}

/* The median of all clients can hide that some gain nothing over the next best targets. A target that is far
 * behind may favour one region by chance, so it does not count. */
static void print_regions(const struct comparison *c, const struct ranking *r, uint32_t next_best, struct buffer *out) {
    const struct measured *m = c->targets[r->first].runs[0].measured;
    for (const struct latency *l = m->latencies; l < m->latencies + m->latencies_count; l++) {
        if (*l->operation || !*l->region) continue;
        struct compare_row row = compare_key_figure(0);
        memcpy(row.region, l->region, sizeof row.region);
        struct ranking others = compare_rank(c, &row, next_best);
        if (!others.measured) continue;
        double own = compare_spread(&row, &c->targets[r->first]).median;
        if (compare_spread(&row, &c->targets[others.first]).median - own > NEGLIGIBLE * own) continue;
        buffer_printf(out, " Clients in %s gain nothing: their median is %s, against %s for %s.", l->region,
                      compare_medians(c, &row, r->best), compare_medians(c, &row, others.best),
                      compare_names(c, others.best));
    }
}

/* A failover ends with the first answer, but a cluster may stall after that. */
static void print_stalls(const struct comparison *c, uint32_t winners, struct buffer *out) {
    struct compare_row row = compare_row_of(MEASURE_OUTAGE);
    uint32_t stalling = 0;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        const struct compared_target *target = &c->targets[t];
        double failover = compare_median(MEASURE_FAILOVER_MAX, target);
        if (compare_median(MEASURE_OUTAGE, target) > failover + compare_margin(&row, failover, target))
            stalling |= winners & 1u << t;
    }
    if (stalling)
        buffer_printf(out, " But %s can stall after the first answer: the longest outage is %s.",
                      compare_names(c, stalling), compare_medians(c, &row, stalling));
}

/* If no leader is lost, the failover is only the wait for the next write. */
static void print_uninterrupted(const struct comparison *c, const struct compare_row *row, uint32_t winners,
                                struct buffer *out) {
    uint32_t leaderless = 0, spared = 0;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        const struct compared_target *target = &c->targets[t];
        if (compare_spread(row, target).median > compare_margin(row, 0, target)) continue;
        if (isnan(compare_median(MEASURE_LEADERS, target)) && !target->runs[0].measured->third_party)
            leaderless |= winners & 1u << t;
        else
            spared |= winners & 1u << t;
    }
    if (leaderless)
        buffer_printf(out,
                      " There is no leader to replace in %s, so this is only the time until another node answers a "
                      "write. Commands that conflict with those of the lost node may wait much longer.",
                      compare_names(c, leaderless));
    if (spared) buffer_printf(out, " Most of these faults do not interrupt %s at all.", compare_names(c, spared));
}

/* Names the targets whose failover is about the time until they have a new leader. */
static void print_elections(const struct comparison *c, const struct compare_row *row, uint32_t among,
                            struct buffer *out) {
    struct spread all = {.min = INFINITY};
    uint32_t electing = 0;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        struct spread s = compare_spread(row, &c->targets[t]);
        double elected = compare_median(MEASURE_REPLACED_MEDIAN, &c->targets[t]);
        if (!(compare_median(MEASURE_LEADERS, &c->targets[t]) > 0)) continue;
        if (!(among >> t & 1) || !(fabs(s.median - elected) <= ALIKE * s.median)) continue;
        electing |= 1u << t;
        all.min = fmin(all.min, s.min);
        all.max = fmax(all.max, s.max);
    }
    if (electing)
        buffer_printf(
            out, " %s %s that time to get a new leader, including the election timeout; the seeds give %s to %s ms.",
            compare_names(c, electing), is_one(electing) ? "needs" : "need", figure_text(all.min),
            figure_text(all.max));
}

static void print_unsaturated(const struct comparison *c, uint32_t among, struct buffer *out) {
    struct compare_row row = compare_row_of(MEASURE_BUSIEST);
    uint32_t idle = 0;
    for (uint32_t t = 0; t < c->targets_count; t++)
        if (compare_spread(&row, &c->targets[t]).median < SATURATED_PERCENT) idle |= among & 1u << t;
    if (idle)
        buffer_printf(out,
                      " But the busiest node of %s works only %s of the time: the limit is the number of clients or of "
                      "commands in flight.",
                      compare_names(c, idle), compare_medians(c, &row, idle));
}

/* Returns the worst of these targets, and those that are about as bad. */
static uint32_t find_worst(const struct comparison *c, const struct compare_row *row, uint32_t among) {
    struct ranking last = compare_rank(c, row, among);
    while (last.worse) last = compare_rank(c, row, last.worse);
    double worst = compare_spread(row, &c->targets[last.first]).median;
    for (uint32_t t = 0; t < c->targets_count; t++)
        if (fabs(compare_spread(row, &c->targets[t]).median - worst) <= ALIKE * worst) last.measured |= among & 1u << t;
    return last.measured;
}

static enum parts_band band_of(const struct compare_row *row) {
    if (*row->operation) return strcmp(row->operation, "read") == 0 ? BAND_READ_P50 : BAND_WRITE_P50;
    return row->permille == 990 ? BAND_P99 : BAND_P50;
}

/* Returns how much of the target's figure its parts do not explain. */
static double unexplained_ms(const struct compare_row *row, const struct compared_target *t) {
    double rest_ms = compare_spread(row, t).median;
    for (enum latency_part part = 0; part < LATENCY_PARTS; part++) rest_ms -= compare_part(t, band_of(row), part);
    return fabs(rest_ms);
}

/* Says where one target spends its extra time, if the parts of both latencies add up to about their figures. */
static void print_cause(const struct comparison *c, const struct compare_row *row, uint32_t slower, uint32_t faster,
                        struct buffer *out) {
    const struct compared_target *slow = &c->targets[slower], *fast = &c->targets[faster];
    double difference = compare_spread(row, slow).median - compare_spread(row, fast).median;
    const char *cause = compare_cause(slow, fast, band_of(row));
    if (cause && unexplained_ms(row, slow) + unexplained_ms(row, fast) <= UNEXPLAINED * difference)
        buffer_printf(out, " %s spends more time than %s %s.", slow->name, fast->name, cause);
}

void compare_print_claim(const struct comparison *c, const struct compare_row *row, const struct ranking *r,
                         const char *best, struct buffer *out) {
    struct ranking next = compare_rank(c, row, r->worse);
    uint32_t rest = next.measured & ~next.best, worst = rest ? find_worst(c, row, rest) : 0;
    uint32_t unclear = r->measured & ~r->best & ~r->worse;
    bool median = row->measure == MEASURE_CALM_LATENCY || row->permille == 500;
    buffer_printf(out, "%s %s %s%s: %s, against %s for %s", compare_names(c, r->best), is_one(r->best) ? "has" : "have",
                  best, row->measure == MEASURE_CALM_LATENCY && compare_conditions(c).faults ? " without faults" : "",
                  compare_medians(c, row, r->best), compare_medians(c, row, next.best), compare_names(c, next.best));
    if (worst)
        buffer_printf(out, ", and %s%s for %s", worst == rest ? "" : "at worst ", compare_medians(c, row, worst),
                      compare_names(c, worst));
    buffer_printf(out, ".");
    if (unclear)
        buffer_printf(out, " The difference from %s (%s) may be noise.", compare_names(c, unclear),
                      compare_medians(c, row, unclear));
    if (strchr(compare_marks(row, &c->targets[r->first]), '+'))
        buffer_printf(out, " But the figure of %s is only a lower bound, since some operations got no answer.",
                      c->targets[r->first].name);
    if (median || row->permille == 990) {
        print_cause(c, row, next.first, r->first, out);
        if (worst) print_cause(c, row, compare_rank(c, row, worst).first, r->first, out);
    }
    if (median && band_of(row) != BAND_READ_P50) print_regions(c, r, next.best, out);
    if (row->measure == MEASURE_THROUGHPUT) print_unsaturated(c, r->worse, out);
    if (row->measure == MEASURE_FAILOVER_MEDIAN) {
        print_elections(c, row, r->worse, out);
        print_uninterrupted(c, row, r->best, out);
        print_stalls(c, r->best, out);
    }
    bool of_outages = row->measure == MEASURE_FAILOVER_MEDIAN || row->measure == MEASURE_AVAILABILITY;
    if (of_outages && compare_differing(c, COMPARED_ELECTION_TIMEOUT, r->measured))
        buffer_printf(out, " With different election timeouts, this compares settings rather than systems.");
}

static bool has_sentence(const struct answer *a, size_t k) {
    const struct ranking *failover = &a->rankings[CLAIM_FAILOVER];
    if (claims[k].measure == MEASURE_AVAILABILITY && failover->worse && failover->best == a->rankings[k].best)
        return false; /* the failover says the same */
    return claims[k].best && a->rankings[k].worse;
}

/* Names the figures at which all the winners are worse than the best target. */
static void print_price(struct answer *a, uint32_t winners) {
    const char *prices[CLAIMS];
    uint32_t count = 0;
    for (size_t k = 0; k < CLAIMS; k++) {
        const struct ranking *r = &a->rankings[k];
        if (winners & ~r->worse) continue;
        bool of_outages = a->rows[k].measure == MEASURE_OUTAGE || a->rows[k].measure == MEASURE_AVAILABILITY;
        if (of_outages && !has_sentence(a, k) && has_sentence(a, CLAIM_FAILOVER))
            continue; /* the failover says the same */
        bool known = has_sentence(a, k) || a->priced[k] & winners;
        a->priced[k] |= winners;
        const char *price =
            text_printf("%s%s", claims[k].price, k == CLAIM_P99 && a->conditions.faults ? " under these faults" : "");
        prices[count++] =
            known ? price
                  : text_printf("%s (%s, against %s for %s)", price, compare_medians(a->c, &a->rows[k], winners),
                                compare_medians(a->c, &a->rows[k], 1u << r->first), a->c->targets[r->first].name);
    }
    if (count) buffer_printf(a->out, " The price is %s.", compare_list(prices, count));
}

static void print_timeouts(const struct answer *a) {
    struct compare_row row = compare_row_of(MEASURE_TIMED_OUT);
    uint32_t delayed = 0, one = 0;
    for (uint32_t t = 0; t < a->c->targets_count; t++)
        if (compare_median(MEASURE_TIMED_OUT, &a->c->targets[t]) >= P99_SHARE_PERCENT) delayed |= 1u << (one = t);
    if (!delayed) return;
    const char *timeout = compare_differing(a->c, COMPARED_CLIENT_TIMEOUT, delayed);
    buffer_printf(a->out, "The p99 of %s depends on the clients' timeout (%s), which delays %s of the operations.%s\n",
                  compare_names(a->c, delayed), timeout ? timeout : compare_setting(a->c, one, COMPARED_CLIENT_TIMEOUT),
                  compare_medians(a->c, &row, delayed),
                  a->conditions.faults ? " Failover, outage and availability leave that wait out." : "");
}

static void print_undecided(const struct answer *a) {
    const char *names[CLAIMS];
    uint32_t count = 0;
    for (size_t k = 0; k < CLAIMS; k++)
        if (claims[k].name && !is_one(a->rankings[k].measured) && !a->rankings[k].worse)
            names[count++] = claims[k].name;
    if (count) buffer_printf(a->out, "These runs show no clear winner in %s.\n", compare_list(names, count));
    if (!a->conditions.saturated)
        buffer_printf(a->out, "Throughput is not compared: no node is saturated, so the clients set it.\n");
}

static struct compare_row median_of(const char *operation) {
    struct compare_row row = compare_key_figure(0);
    snprintf(row.operation, sizeof row.operation, "%s", operation);
    return row;
}

/* The median of a mix of reads and writes can lie anywhere between their medians, so each kind gets its own claim. */
static void rank_claims(struct answer *a) {
    const struct compared_target *first = a->c->targets;
    for (size_t k = 0; k < CLAIMS; k++)
        if (claims[k].measure != MEASURES) a->rows[k] = compare_row_of(claims[k].measure);
    if (isnan(compare_median(MEASURE_CALM_LATENCY, first))) a->rows[CLAIM_MEDIAN] = median_of("");
    a->rows[CLAIM_WRITES] = median_of("write");
    a->rows[CLAIM_READS] = median_of("read");
    a->rows[CLAIM_P99] = compare_key_figure(1);
    bool by_kind = compare_spread(&a->rows[CLAIM_WRITES], first).count > 0 &&
                   compare_spread(&a->rows[CLAIM_READS], first).count > 0;
    for (size_t k = 0; k < CLAIMS; k++) {
        bool wanted = k == CLAIM_MEDIAN ? !by_kind : by_kind || !*a->rows[k].operation;
        if (wanted && compare_is_apt(a->c, &a->rows[k])) a->rankings[k] = compare_rank(a->c, &a->rows[k], EVERY);
    }
}

const char *compare_conclusions(const struct comparison *c) {
    struct buffer out = {0};
    struct answer a = {c, compare_conditions(c), &out};
    for (uint32_t t = 0; t < c->targets_count; t++)
        if (c->targets[t].valid < c->targets[t].runs_count)
            return "Some runs are not valid, so their figures are not comparable.\n";
    if (c->two_worlds) {
        compare_print_agreement(c, &out);
        return text_finish(&out);
    }
    compare_print_method(c, &out);
    if (c->targets[0].runs_count < COMPARE_RUNS_MIN) {
        buffer_printf(&out, "It takes at least %u seeds to tell a difference from noise.\n", COMPARE_RUNS_MIN);
        return text_finish(&out);
    }
    rank_claims(&a);
    for (size_t k = 0; k < CLAIMS; k++) {
        if (!has_sentence(&a, k)) continue;
        bool last = true; /* of the sentences with these winners */
        for (size_t later = k + 1; later < CLAIMS; later++)
            last &= !has_sentence(&a, later) || a.rankings[later].best != a.rankings[k].best;
        compare_print_claim(c, &a.rows[k], &a.rankings[k], claims[k].best, &out);
        if (last) print_price(&a, a.rankings[k].best);
        buffer_printf(&out, "\n");
    }
    print_timeouts(&a);
    print_undecided(&a);
    return text_finish(&out);
}
