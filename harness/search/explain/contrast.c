/* Finds the faults that a failure needs. An experiment leaves a fault out. If the run still fails, that settles it.
 * If it passes, the reason may be mere chance, because any change shifts the timing of all that follows. So harrow
 * repeats it with other timings, does the same with the fault in place, and compares the counts. See necessity.c.
 *
 * Neighbours inherit the nodes' memory. A program that has seeded its random generator at its start chooses the same
 * election timeouts in all of them, so they may all pass where a third of the seeds fail. Therefore harrow also leaves
 * the fault out of runs whose world has another seed from the start.
 *
 * With another seed, another node may lead. Suppose that a scenario kills n1 to n5 in turn, and fails at the kill of
 * the leader, n4. If n2 leads instead, the run fails without the kill of n4, which says nothing about that kill. So
 * these runs also lack the faults that take over its role: here, the kill of n2. */
#include "harness/search/explain/contrast.h"

#include <sys/mman.h>

#include "harness/search/explain/necessity.h"
#include "reports/progress.h"
#include "reports/reports.h"

enum { FAULTS_TESTED = 10 };     /* of more faults, the earliest share one experiment */
#define RUN_ON_NS (3 * NS_PER_S) /* a neighbour may fail this much later */
#define LINES_AFTER_NS NS_PER_S  /* a node may log the cause only after a client has seen the effect */
static_assert((FAULTS_TESTED + 1) * (RUNS_WITH + 2 * TRIES_WITHOUT_MAX) + RUNS_WITH <= NEIGHBOURS_MAX,
              "all experiments fit");

struct experiment {
    uint32_t left_out;   /* its own bit; the last experiment may have the bits of several others */
    uint32_t first, end; /* its faults in the history */
    uint64_t start_ns;
    uint64_t control_ns; /* the branch of the neighbours with all faults that it is compared with; UINT64_MAX: none */
};

struct contrast {
    struct run_options options;
    const struct journal *journal; /* of the failing run */
    const struct run_result *failure;
    const struct history *h;
    struct pool pool;
    struct experiment experiments[FAULTS_TESTED + 1];
    uint32_t experiments_count;
    uint32_t shrunk; /* mask of the experiments whose faults one run of `harrow shrink` lacked, and yet failed */
    struct neighbour *neighbours; /* shared with the workers */
    uint32_t count, started;
    bool stopped_early;
    struct log_contrast lines;
};

static bool is_left_out(const struct contrast *c, uint32_t fault) {
    for (uint32_t i = 0; i < c->experiments_count; i++)
        if (fault >= c->experiments[i].first && fault < c->experiments[i].end)
            return c->neighbours[c->lines.neighbour].left_out >> i & 1;
    return false;
}

static bool fault_names_match(const char *a, const char *b) {
    size_t size = fault_name_size(a);
    return size == fault_name_size(b) && strncmp(a, b, size) == 0;
}

static uint32_t slots_of(const struct contrast *c) {
    return c->failure->nodes + c->failure->spares;
}

static bool hit_leader(const struct contrast *c, uint32_t fault) {
    return fault < c->h->faults_count && fault_role_of(c->h, &c->h->faults[fault], slots_of(c)).is_leader;
}

/* Whether a fault hits the leader only in this run, in the place of one of its kind that is left out. */
static bool takes_over_role(const struct contrast *c, const struct history *h, const struct fault_record *f) {
    if (hit_leader(c, h->faults_count) || !fault_role_of(h, f, slots_of(c)).is_leader) return false;
    for (uint32_t i = 0; i < c->h->faults_count; i++)
        if (is_left_out(c, i) && hit_leader(c, i) &&
            fault_names_match(history_text(c->h, c->h->faults[i].name), history_text(h, f->name)))
            return true;
    return false;
}

static bool leaves_out(const void *ctx, const struct history *h, const struct fault_record *f) {
    const struct contrast *c = ctx;
    return is_left_out(c, h->faults_count) ||
           (c->neighbours[c->lines.neighbour].branch_ns == OTHER_SEED && takes_over_role(c, h, f));
}

/* A nemesis that reacts to the cluster may go another way, and a transfer is recorded only after it has happened. */
static bool lacks_its_faults(const struct contrast *c, const struct history *h) {
    for (uint32_t i = 0; i < c->h->faults_count && i < h->faults_count; i++) {
        if (!is_left_out(c, i)) continue;
        if (h->faults[i].affected ||
            strcmp(history_text(h, h->faults[i].name), history_text(c->h, c->h->faults[i].name)) != 0)
            return false;
    }
    return true;
}

/* Only the check that failed counts. Others may be unknown just because a fault is missing or the run is short. A
 * liveness check that is not exercised without a fault has found no outage. */
static enum neighbour_outcome outcome_of(const struct run_result *r, const struct run_result *failure) {
    const struct check_result *failed = run_deciding_check(failure);
    bool is_outage = outage_of(failed, nullptr);
    if (r->verdict == VERDICT_INVALID) return fails_alike(r, failure) ? FAILS : NOT_COUNTED;
    for (const struct check_result *k = r->checks; k < r->checks + r->checks_count; k++)
        if (strcmp(k->name, failed->name) == 0 && k->is_custom == failed->is_custom && k->verdict != VERDICT_VALID &&
            !(is_outage && k->not_exercised))
            return NOT_COUNTED;
    return PASSES;
}

static void run_neighbour(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted,
                          struct pool_report *out) {
    struct contrast *c = ctx;
    struct neighbour *n = &c->neighbours[c->lines.neighbour = c->started + (uint32_t)index];
    struct run_options o = c->options;
    struct run_result result;
    uint64_t seed = hash_mix(hash_mix(o.seed, n->branch_ns), n->timing) | 1;
    if (n->branch_ns == OTHER_SEED) {
        o.world_seed = seed;
    } else if (n->timing) {
        o.branch_ns = n->branch_ns;
        o.branch_seed = seed;
    }

    const struct history *h = worker_run(nullptr, &o, o.seed, interrupted, out, &result);
    if (!h) return;
    n->trace_hash = result.trace_hash;
    if (!*interrupted && lacks_its_faults(c, h)) n->outcome = outcome_of(&result, c->failure);
    run_result_free(&result);
}

static void count_report(void *ctx, const struct pool_report *r) {
    struct contrast *c = ctx;
    progress_show("running variants of the failing run: %lu done", c->count - --c->pool.count);
}

static void drop_overdue(void *ctx, uint64_t index) {
    struct contrast *c = ctx;
    c->neighbours[c->started + index].outcome = NOT_COUNTED;
}

static void add_neighbour(struct contrast *c, uint64_t branch_ns, uint32_t left_out, uint32_t timing) {
    assert(c->count < NEIGHBOURS_MAX);
    if (!c->stopped_early) c->neighbours[c->count++] = (struct neighbour){branch_ns, left_out, timing};
}

/* A network without jitter may give the same run for each timing. Such copies are no evidence. */
static void run_new_neighbours(struct contrast *c) {
    c->pool.count = c->count - c->started;
    struct pool pool = c->pool;
    struct error e;
    if (pool.count && !interrupt_count && pool_run(&pool, &e)) fprintf(stderr, "note: %s\n", e.text);
    c->stopped_early |= c->pool.count > 0 || interrupt_count;
    for (; c->started < c->count; c->started++) {
        struct neighbour *n = &c->neighbours[c->started];
        for (const struct neighbour *old = c->neighbours; old < n; old++)
            if (old->trace_hash == n->trace_hash && old->left_out == n->left_out && old->branch_ns == n->branch_ns)
                n->outcome = NOT_COUNTED;
    }
}

static struct tally tally(const struct contrast *c, uint32_t left_out, uint64_t branch_ns) {
    struct tally t = {};
    for (const struct neighbour *n = c->neighbours; n < c->neighbours + c->count; n++) {
        if (n->left_out != left_out || n->branch_ns != branch_ns) continue;
        t.tried++;
        t.runs += n->outcome != NOT_COUNTED;
        t.failed += n->outcome == FAILS;
    }
    return t;
}

static bool is_settled_by_shrinking(const struct contrast *c, const struct experiment *x) {
    return !(x->left_out & ~c->shrunk);
}

static struct run_counts counts_of(const struct contrast *c, const struct experiment *x) {
    if (is_settled_by_shrinking(c, x)) return (struct run_counts){.without = {.tried = 1, .runs = 1, .failed = 1}};
    return (struct run_counts){tally(c, 0, x->control_ns), tally(c, x->left_out, x->start_ns),
                               tally(c, x->left_out, OTHER_SEED)};
}

static bool fails_without(const struct contrast *c, const struct experiment *x) {
    struct run_counts e = counts_of(c, x);
    return necessity_of(&e) == NEEDED_NO;
}

/* Runs with all faults. Once nearly all of them fail, later branches would hardly fail more often, so these serve. */
static uint64_t run_controls(struct contrast *c, uint64_t start_ns) {
    uint64_t branch_ns = UINT64_MAX;
    for (const struct neighbour *n = c->neighbours; n < c->neighbours + c->count; n++) {
        bool serves =
            n->branch_ns < start_ns ? tally(c, 0, n->branch_ns).failed >= RUNS_WITH - 1 : n->branch_ns == start_ns;
        if (!n->left_out && serves) branch_ns = n->branch_ns;
    }
    if (branch_ns != UINT64_MAX) return branch_ns;
    for (uint32_t timing = 1; timing <= RUNS_WITH; timing++) add_neighbour(c, start_ns, 0, timing);
    run_new_neighbours(c);
    return start_ns;
}

/* Runs the experiments from `first` on, each until a run fails or more runs would tell little. They advance together,
 * so that each has some evidence if the time runs out. */
static void run_experiments(struct contrast *c, struct experiment *first) {
    const struct experiment *end = c->experiments + c->experiments_count;
    for (const struct experiment *x = first; x < end; x++)
        if (!is_settled_by_shrinking(c, x)) add_neighbour(c, x->start_ns, x->left_out, 0);
    run_new_neighbours(c);
    for (struct experiment *x = first; x < end; x++)
        if (!fails_without(c, x)) x->control_ns = run_controls(c, x->start_ns);

    for (uint32_t round = 0; round < TRIES_WITHOUT_MAX; round++) {
        for (const struct experiment *x = first; x < end; x++) {
            struct run_counts e = counts_of(c, x);
            if (necessity_wants_run(&e, e.without)) add_neighbour(c, x->start_ns, x->left_out, e.without.tried);
            if (necessity_wants_run(&e, e.other_seeds)) add_neighbour(c, OTHER_SEED, x->left_out, e.other_seeds.tried);
        }
        run_new_neighbours(c);
    }
}

static bool were_removed(const struct contrast *c, uint32_t first, uint32_t end, const json_t *removed_faults) {
    for (const struct fault_record *f = c->h->faults + first; f < c->h->faults + end; f++) {
        size_t i = 0, count = json_array_size(removed_faults);
        while (i < count && (uint64_t)json_integer_value(json_array_get(removed_faults, i)) != f->start_ns) i++;
        if (i == count) return false;
    }
    return true;
}

static void plan_experiments(struct contrast *c, uint32_t faults, const json_t *removed_faults) {
    for (uint32_t first = 0, end; first < faults; first = end) {
        end = first == 0 && faults > FAULTS_TESTED ? faults - FAULTS_TESTED + 1 : first + 1;
        c->experiments[c->experiments_count] =
            (struct experiment){1u << c->experiments_count, first, end, c->h->faults[first].start_ns, UINT64_MAX};
        c->shrunk |= (uint32_t)were_removed(c, first, end, removed_faults) << c->experiments_count;
        c->experiments_count++;
    }
}

/* Faults can stand in for each other: the run may fail without each of them, and yet pass without all of them. */
static void leave_out_together(struct contrast *c) {
    struct experiment together = {.control_ns = UINT64_MAX};
    for (uint32_t i = c->experiments_count; i-- > 0;) {
        if (!fails_without(c, &c->experiments[i])) continue;
        together.left_out |= 1u << i;
        together.start_ns = c->experiments[i].start_ns;
    }
    if (__builtin_popcount(together.left_out) < 2) return;
    c->experiments[c->experiments_count++] = together;
    run_experiments(c, &c->experiments[c->experiments_count - 1]);
}

static json_t *tally_json(struct tally t) {
    return json_pack("{s:i, s:i}", "runs", (int)t.runs, "failed", (int)t.failed);
}

static json_t *experiment_json(const struct contrast *c, const struct experiment *x) {
    static const char *const answers[NECESSITIES] = {
        [NEEDED_UNKNOWN] = "unknown", [NEEDED_NO] = "no", [NEEDED_PROBABLY] = "probably", [NEEDED_YES] = "yes"};
    struct run_counts e = counts_of(c, x);
    json_t *chance = fails_without(c, x) ? json_null() : json_real(chance_of_coincidence(e.with, e.without.runs));
    json_t *o =
        json_pack("{s:s, s:o, s:o, s:o, s:o}", "needed", answers[necessity_of(&e)], "without", tally_json(e.without),
                  "with", tally_json(e.with), "other_seeds", tally_json(e.other_seeds), "chance", chance);
    if (is_settled_by_shrinking(c, x)) json_object_set_new(o, "shrunk", json_true());
    if (x->first == x->end) return o;
    const struct fault_record *f = &c->h->faults[x->first];
    uint64_t end_ns = c->h->faults[x->end - 1].end_ns;
    const char *title = fault_title_with_role(c->h, f, slots_of(c));
    char *call = *fault_further_parameters(f) ? fault_call_text(&c->options, c->journal, x->first) : nullptr;
    const char *parameters = call ? call : fault_further_parameters(f);
    char *text = x->end - x->first > 1 ? xformat("the first %u faults", x->end - x->first)
                                       : xformat("%s%s%s", title, *parameters ? "; " : "", parameters);
    json_object_update_new(o, json_pack("{s:f, s:o, s:o}", "time", ns_to_seconds(x->start_ns), "end",
                                        end_ns == UINT64_MAX ? json_null() : json_real(ns_to_seconds(end_ns)), "text",
                                        json_text(text)));
    free(call);
    free(text);

    struct fault_role role = x->end - x->first > 1 ? (struct fault_role){} : fault_role_of(c->h, f, slots_of(c));
    if (role.nodes) json_object_set_new(o, "role", json_string(role.is_leader ? "leader" : "follower"));
    if (role.phrase) json_object_set_new(o, "phrase", json_text(text_printf("%s (%s)", role.phrase, role.names)));
    return o;
}

static json_t *contrast_json(const struct contrast *c, uint32_t later_faults) {
    json_t *faults = json_array(), *together = json_null();
    int outcomes[NEIGHBOUR_OUTCOMES] = {}, other_seeds = 0;
    for (const struct experiment *x = c->experiments; x < c->experiments + c->experiments_count; x++) {
        if (x->first < x->end) json_array_append_new(faults, experiment_json(c, x));
        if (x->first == x->end) together = experiment_json(c, x);
    }
    for (const struct neighbour *n = c->neighbours; n < c->neighbours + c->count; n++) {
        if (n->branch_ns == OTHER_SEED && n->outcome != NOT_COUNTED)
            other_seeds++;
        else
            outcomes[n->outcome]++;
    }
    return json_pack("{s:o, s:o, s:i, s:i, s:i, s:i, s:i, s:f, s:b}", "faults", faults, "together", together,
                     "later_faults", (int)later_faults, "failing", outcomes[FAILS], "passing", outcomes[PASSES],
                     "other_seeds", other_seeds, "not_counted", outcomes[NOT_COUNTED], "until",
                     ns_to_seconds(c->options.time_ns), "stopped_early", c->stopped_early);
}

/* Returns until when the neighbours must run to show the failure, and until when its faults are tested. */
static uint64_t failure_end_ns(const struct run_result *r, const struct history *h) {
    const struct check_result *check = run_deciding_check(r);
    if (is_statistical(&check->diagnosis)) return r->main_ns; /* a shorter run would have other percentiles */
    if (!outage_of(check, nullptr)) return graph_failure_ns(r, h);
    return check->to_ns + (check->quiet_ns ? r->world.op_timeout_ns : 0); /* the load must outlast a window */
}

/*| @term explanations [commands/debugging]
 *| How to read the [explanation](runs.md#explaining) of a failure.
 *|
 *| For a bundled protocol or a node program, harrow shows at most the 28 steps closest to the failure. The report of a
 *| failed run of a bundled protocol shows these steps even without `harrow explain`, unless the run has more than two
 *| million events. In a run of more than 300,000 events, harrow follows the causes back for only about 15 s.
 *|
 *| For a third-party system or an outage, harrow finds out which faults are needed. For each fault, it runs six
 *| [neighbours](runs.md#third-party-systems) with the fault. Without the fault, it runs ten neighbours, and ten runs in
 *| which the nodes, the network and the disks have other seeds from the start. It stops as soon as one of these fails.
 *| `needed` then has one of these values:
 *|
 *| - `no`: a run without the fault also failed. The fault may still make the failure more likely.
 *| - `yes`: all 20 runs without the fault passed, and p is at most 0.02 in Fisher's exact test of the neighbours.
 *| - `probably`: no run without the fault failed, at least four of each kind passed, and p is at most 0.2.
 *| - `unknown`: the runs did not suffice. Too few fail even with the fault, time ran out, or the fault cannot be
 *|   removed (such as a leadership transfer).
 *|
 *| Suppose that a fault makes no difference, or that a third of the runs of either kind fail without it. It then gets
 *| `yes` at most once in 50 times, and `probably` at most once in 5 times. harrow can miss a lower rate of failure. To
 *| measure that rate, use `harrow test --without` with many seeds.
 *|
 *| If you have shrunk the run before, the faults that shrinking has removed get `no` without further runs.
 *|
 *| Another seed may have another leader. So if the fault hit the leader, those runs also lack any fault of the same
 *| kind that hits the leader in its place.
 *|
 *| If either of two faults is enough to cause the failure, both are marked `no`. To detect this case, harrow also tries
 *| removing all faults marked `no` at once.
 *|
 *| harrow shows up to eight suspicious log lines, which occur only, or far more often, in failing runs. It ignores
 *| numbers and ids when it compares lines. A listed line may be an effect of a fault, not the cause of the failure.
 *|
 *| A delayed packet can make a node act on outdated information, which its log may not show. harrow therefore lists the
 *| packets that arrived around the time of the violation and took at least 0.1 s longer than their link's latency. */
void contrast_write(const struct run_options *o, const struct run_result *r, const struct history *h,
                    const struct observations *seen, const json_t *removed_faults, struct pool pool,
                    json_t *explanation) {
    uint64_t failure_ns = failure_end_ns(r, h);
    uint32_t faults = 0;
    while (faults < h->faults_count && h->faults[faults].start_ns <= failure_ns) faults++;
    bool is_early = failure_ns < r->main_ns; /* otherwise the failure may have shown only in the final phases */
    struct contrast c = {.options = *o, .journal = &seen->journal, .failure = r, .h = h, .pool = pool};
    c.lines = (struct log_contrast){.logs = &seen->logs,
                                    .from_ns = faults ? h->faults[0].start_ns : 0,
                                    .until_ns = is_early ? failure_ns + LINES_AFTER_NS : UINT64_MAX,
                                    .neighbours_until_ns = is_early ? failure_ns + RUN_ON_NS : UINT64_MAX};
    c.neighbours = shared_calloc(NEIGHBOURS_MAX * sizeof *c.neighbours);
    c.options.time_ns = failure_ns + RUN_ON_NS < r->time_ns ? failure_ns + RUN_ON_NS : r->time_ns;
    c.options.report = false;
    c.options.branch_keeps_script = true;
    c.options.leave_out = (struct fault_choice){leaves_out, &c};
    c.options.observers.on_log_line = log_contrast_add;
    c.options.observers.log_ctx = &c.lines;
    c.pool.work = run_neighbour;
    c.pool.on_report = count_report;
    c.pool.on_overdue = drop_overdue;
    c.pool.ctx = &c;
    log_contrast_open(&c.lines);
    plan_experiments(&c, faults, removed_faults);
    run_experiments(&c, c.experiments);
    leave_out_together(&c);
    if (!c.experiments_count || c.experiments[c.experiments_count - 1].left_out == (1u << c.experiments_count) - 1)
        run_controls(&c, c.lines.from_ns); /* if no fault matters, only another timing can give a passing run */
    json_object_set_new(explanation, "contrast", contrast_json(&c, h->faults_count - faults));
    if (!o->target->runs_in_process) log_contrast_write(&c.lines, c.neighbours, c.count, explanation);
    json_object_set_new(explanation, "late_packets", late_packets_json(seen, r, h));
    report_contrast_findings(explanation);
    log_contrast_close(&c.lines);
    munmap(c.neighbours, NEIGHBOURS_MAX * sizeof *c.neighbours);
}
