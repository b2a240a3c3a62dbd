/* The plots of a comparison: the distribution of latencies, throughput over time under the shades of faults, and times
 * to recover. Each target keeps its colour in all of them. */
#include "reports/compare_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#define RECOVERY_POINTS_MAX 600u /* of one target and one kind of time */
#define LEAST_RECOVERY_NS NS_PER_MS
#define THROUGHPUT_HEIGHT 150

static uint32_t shown(const struct comparison *c) {
    return c->targets_count < CURVES_MAX ? c->targets_count : CURVES_MAX;
}

static uint64_t longest_run_ns(const struct comparison *c) {
    uint64_t longest = 1;
    for (uint32_t t = 0; t < c->targets_count; t++)
        for (uint32_t i = 0; i < c->targets[t].runs_count; i++) {
            const struct compared_run *run = &c->targets[t].runs[i];
            if (run->done && run->measured->main_ns > longest) longest = run->measured->main_ns;
        }
    return longest;
}

static uint64_t sum_buckets(const struct compared_target *t, uint64_t sums[LATENCY_BUCKETS]) {
    uint64_t all = 0;
    memset(sums, 0, LATENCY_BUCKETS * sizeof *sums);
    for (uint32_t i = 0; i < t->runs_count; i++)
        for (uint32_t b = 0; t->runs[i].done && b < LATENCY_BUCKETS; b++) {
            sums[b] += t->runs[i].measured->buckets[b];
            all += t->runs[i].measured->buckets[b];
        }
    return all;
}

static void latency_plot(const struct comparison *c, const char *folder, struct compare_plots *out) {
    struct plot p = {.name = "compare_latency", .height = 300};
    uint64_t sums[LATENCY_BUCKETS];
    buffer_printf(&p.data, "# latency_ms percent_at_most, one block per target, over all its runs\n");
    for (uint32_t t = 0, index = 0; t < shown(c); t++) {
        uint64_t all = sum_buckets(&c->targets[t], sums), so_far = 0;
        if (all == 0) continue;
        for (uint32_t b = 0; b < LATENCY_BUCKETS; b++) {
            if (sums[b] == 0) continue;
            double ms = plot_ms(&p, (b ? latency_bucket_us(b) : 1) * NS_PER_US);
            if (so_far == 0) buffer_printf(&p.data, "%.6g 0\n", ms);
            so_far += sums[b];
            buffer_printf(&p.data, "%.6g %.6g\n", ms, 100 * (double)so_far / (double)all);
        }
        buffer_printf(&p.data, "\n\n");
        plot_curve(&p, text_printf("\"%s.dat\" index %u with steps lw 1.8 lc rgb \"%s\" title \"%s\"", p.name, index++,
                                   palette_curve(t), plot_name(c->targets[t].name)));
    }
    if (p.most_ns == 0) {
        error_set(&out->why, "no operation was committed: there is nothing to plot");
        buffer_free(&p.data);
        return;
    }
    plot_latency_axis(&p, 'x');
    buffer_printf(&p.settings, "set key at graph 1, 0.03 right bottom vertical\nset yrange [0:100]\nset ytics 25\nset "
                               "format y \"%%g %%%%\"\n");
    (void)plot_draw(folder, 0, 0, &p, &out->latency, &out->why);
}

static struct spread rate_of(const struct compared_target *t, uint32_t bin) {
    double *values = xmalloc((t->runs_count + (size_t)1) * sizeof *values);
    uint32_t count = 0;
    for (uint32_t i = 0; i < t->runs_count; i++) {
        const struct measured *m = t->runs[i].measured;
        if (!t->runs[i].done || bin >= m->bins_count) continue;
        uint64_t start_ns = bin * m->bin_ns, width_ns = m->bin_ns;
        if (start_ns + width_ns > m->main_ns) width_ns = m->main_ns - start_ns;
        values[count++] = m->bins[bin] / seconds(width_ns);
    }
    struct spread s = spread_of(values, count);
    free(values);
    return s;
}

/* The share of a target's runs that were under some fault in a stretch of time. */
static double faulty_share(const struct compared_target *t, uint64_t start_ns, uint64_t end_ns) {
    uint32_t faulty = 0, runs = 0;
    for (uint32_t i = 0; i < t->runs_count; i++) {
        if (!t->runs[i].done) continue;
        const struct measured *m = t->runs[i].measured;
        bool any = false;
        for (uint32_t f = 0; f < m->faults_count && !any; f++)
            any = m->faults[f].start_ns < end_ns && m->faults[f].end_ns > start_ns;
        runs++;
        faulty += any;
    }
    return runs ? (double)faulty / runs : 0;
}

static double highest_rate(const struct comparison *c) {
    double highest = 0;
    for (uint32_t t = 0; t < c->targets_count; t++)
        for (uint32_t bin = 0; bin < MEASURE_BINS_MAX; bin++) {
            struct spread s = rate_of(&c->targets[t], bin);
            if (s.count && s.max > highest) highest = s.max;
        }
    return highest;
}

static void throughput_plot(const struct comparison *c, uint32_t target, double highest, const char *folder,
                            struct compare_plots *out) {
    const struct compared_target *t = &c->targets[target];
    uint64_t end_ns = longest_run_ns(c), width_ns = nice_step(end_ns, MEASURE_BINS_MAX);
    const char *colour = palette_curve(target);
    struct plot p = {text_printf("compare_throughput_%u", target + 1), THROUGHPUT_HEIGHT, .over_time = true};
    buffer_printf(&p.data, "# bin_middle_s median_ok_per_s least most, over the runs of a target\n");
    for (uint32_t bin = 0; bin < MEASURE_BINS_MAX && bin * width_ns < end_ns; bin++) {
        uint64_t from_ns = bin * width_ns, to_ns = from_ns + width_ns < end_ns ? from_ns + width_ns : end_ns;
        struct spread s = rate_of(t, bin);
        double middle = seconds(from_ns) + seconds(width_ns) / 2, share = faulty_share(t, from_ns, to_ns);
        if (s.count) buffer_printf(&p.data, "%.6f %.6g %.6g %.6g\n", middle, s.median, s.min, s.max);
        if (share > 0) plot_shade(&p, seconds(from_ns), seconds(to_ns), palette_light("fail"), 0.28 * share);
    }
    buffer_printf(&p.settings,
                  "set xrange [0:%.9f]\nset xtics format \"%%g s\"\nset yrange [0:%.6g]\nset ytics 0,%" PRIu64
                  "\nset format y \"%%g/s\"\n",
                  seconds(end_ns), highest * 1.05, nice_step((uint64_t)highest + 1, 3));
    plot_curve(&p,
               text_printf("\"%s.dat\" using 1:3:4 with filledcurves fs transparent solid 0.22 noborder lc rgb \"%s\" "
                           "notitle",
                           p.name, colour));
    plot_curve(&p,
               text_printf("\"\" using 1:2 with lines lw 1.8 lc rgb \"%s\" title \"%s\"", colour, plot_name(t->name)));
    (void)plot_draw(folder, 0, end_ns, &p, &out->throughput[target], &out->why);
}

/* One point per fault, beside each other so that equal times do not hide each other. */
static void put_times(struct plot *p, const struct compared_target *t, double centre, bool failover) {
    uint32_t all = 0, n = 0;
    for (uint32_t i = 0; i < t->runs_count; i++) all += t->runs[i].done ? t->runs[i].measured->faults_count : 0;
    for (uint32_t i = 0; i < t->runs_count; i++) {
        const struct measured *m = t->runs[i].measured;
        for (uint32_t f = 0; t->runs[i].done && f < m->faults_count; f++) {
            uint64_t ns = failover ? m->faults[f].failover_ns : m->faults[f].recovery_ns;
            if (n++ % (all / RECOVERY_POINTS_MAX + 1) || ns == MEASURE_NEVER) continue;
            double place = centre + 0.15 * ((n * 7) % 11 / 5.0 - 1);
            buffer_printf(&p->data, "%.4f %.6g\n", place, plot_ms(p, ns < LEAST_RECOVERY_NS ? LEAST_RECOVERY_NS : ns));
        }
    }
    buffer_printf(&p->data, "NaN NaN\n\n\n"); /* a block is never empty: they are told apart by number */
}

/* So that the names of mutants fit side by side. */
static const char *in_two_lines(const char *name) {
    size_t first = strcspn(name, "/:");
    return name[first] ? text_printf("%.*s\\n%s", (int)first + 1, name, name + first + 1) : name;
}

static void recovery_plot(const struct comparison *c, const char *folder, struct compare_plots *out) {
    struct plot p = {.name = "compare_recovery", .height = 300};
    const char *names = "", *muted = palette_light("muted");
    buffer_printf(&p.data, "# place ms; per target a block of failovers, then one of recoveries\n");
    for (uint32_t t = 0; t < shown(c); t++) {
        put_times(&p, &c->targets[t], t + 0.8, true);
        put_times(&p, &c->targets[t], t + 1.2, false);
        names = text_printf("%s%s\"%s\" %u", names, t ? ", " : "", in_two_lines(plot_name(c->targets[t].name)), t + 1);
        plot_curve(&p, text_printf("\"%s.dat\" index %u with points pt 7 ps 0.5 lc rgb \"%s\" notitle", p.name, 2 * t,
                                   palette_curve(t)));
        plot_curve(&p, text_printf("\"\" index %u with points pt 9 ps 0.6 lc rgb \"%s\" notitle", 2 * t + 1,
                                   palette_curve(t)));
    }
    if (p.most_ns == 0) {
        buffer_free(&p.data);
        buffer_free(&p.curves);
        return;
    }
    plot_curve(&p, text_printf("NaN with points pt 7 ps 0.7 lc rgb \"%s\" title \"failover\"", muted));
    plot_curve(&p, text_printf("NaN with points pt 9 ps 0.8 lc rgb \"%s\" title \"recovery\"", muted));
    (void)plot_ms(&p, LEAST_RECOVERY_NS);
    (void)plot_ms(&p, 10 * LEAST_RECOVERY_NS);
    plot_latency_axis(&p, 'y');
    buffer_printf(&p.settings, "set bmargin at screen 0.16\nset xrange [0.5:%u.5]\nset xtics (%s)\n", shown(c), names);
    (void)plot_draw(folder, 0, 0, &p, &out->recovery, &out->why);
}

void compare_plots_make(const struct comparison *c, const char *folder, struct compare_plots *p) {
    *p = (struct compare_plots){0};
    latency_plot(c, folder, p);
    if (p->why.text[0]) return; /* what kept gnuplot from one keeps it from the others */
    double highest = highest_rate(c);
    for (uint32_t t = 0; t < shown(c) && !p->why.text[0]; t++) throughput_plot(c, t, highest, folder, p);
    if (!p->why.text[0]) recovery_plot(c, folder, p);
}

void compare_plots_free(struct compare_plots *p) {
    buffer_free(&p->latency);
    buffer_free(&p->recovery);
    for (uint32_t t = 0; t < CURVES_MAX; t++) buffer_free(&p->throughput[t]);
}
