/* `throughput_recovers` agrees with a reference on generated runs, rejects collapses, and accepts sound systems. A
 * collapse from the very start is not excused as a slow start. Times are ticks, each as long as a late window. */
/* Tier: check */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include <cmocka.h>

#include "harness/run/judge/service/service.h"
#include "tests/trust/judge/judgement.h"

#define TICK_NS LATE_WINDOW_NS
enum { TICKS = 600, REQUESTS_MAX = 8000, SPANS_MAX = 3, NEVER = -1, LATENESS_EFFECT = 100, FIRST_ANSWER = 1 };

struct interval {
    int from, to;
};
struct planned_run {
    int end, timeout;
    int in_charge; /* when a node becomes the leader, or NEVER */
    bool closed_loop;
    struct interval faults[SPANS_MAX], surges[SPANS_MAX], late; /* the empty ones do not exist */
    size_t requests_count;
    struct planned_request {
        int due, sent, ended; /* a request that is never sent is dropped when it ends */
        bool answered;
    } requests[REQUESTS_MAX];
};
#define EACH_REQUEST(q, run) EACH_FACT(q, (run)->requests)

struct behaviour { /* of the workload and the system during some time */
    double per_tick, served;
    int latency, queued; /* the most ticks until an answer, and until a client is free */
};

static double draw_fraction(struct prng *r) {
    return (double)prng_below(r, 1000000) / 1e6;
}

static void add_requests(struct planned_run *run, struct prng *r, struct interval when, struct behaviour b) {
    for (double at = when.from; (at -= log(1 - draw_fraction(r)) / b.per_tick) < when.to;) {
        struct planned_request q = {(int)at, (int)at + draw_between(r, 0, b.queued)};
        q.answered = draw_fraction(r) < b.served;
        q.ended = q.sent + (q.answered ? draw_between(r, 1, MIN(b.latency, run->timeout)) : run->timeout);
        if (q.sent >= q.due + run->timeout) q = (struct planned_request){q.due, NEVER, q.due + run->timeout};
        assert(run->requests_count < REQUESTS_MAX);
        run->requests[run->requests_count++] = q;
    }
}

/* The first request is answered before any other is due, which ends the start. */
static struct planned_run *new_run(int end, int timeout) {
    struct planned_run *run = xcalloc(1, sizeof *run);
    run->end = end;
    run->timeout = timeout;
    run->requests[run->requests_count++] = (struct planned_request){0, 0, FIRST_ANSWER, true};
    return run;
}

static uint64_t ns(int ticks) {
    return (uint64_t)ticks * TICK_NS;
}

static int by_time_sent(const void *left, const void *right) {
    return ((const struct planned_request *)left)->sent - ((const struct planned_request *)right)->sent;
}

static void record_requests(struct planned_run *run, struct history *h, struct facts *f) {
    struct service_facts *s = &f->service;
    qsort(run->requests, run->requests_count, sizeof *run->requests, by_time_sent);
    s->requests = arena_alloc(&f->arena, run->requests_count * sizeof *s->requests);
    EACH_REQUEST(q, run) {
        if (q->sent == NEVER) {
            history_add_unsent(h, (struct unsent_requests){ns(q->due), ns(q->due), ns(run->timeout), 1});
            continue;
        }
        uint32_t op =
            history_invoke(h, ns(q->sent), ns(q->due), h->count, 0, OP_WRITE, history_intern(h, "x"), VALUE_OF_INT(1));
        history_complete(h, op, ns(q->ended), q->answered ? OP_OK : OP_INFO, VALUE_OF_NIL, NO_STRING);
        s->requests[s->requests_count++] = (struct request){
            ns(q->sent), ns(q->ended), op, REQUEST_WRITE, .served = q->answered, .ok = q->answered, .endpoint = 3};
    }
}

static void record_disturbances(const struct planned_run *run, struct history *h, struct facts *f) {
    f->scopes = arena_alloc(&f->arena, SPANS_MAX * sizeof *f->scopes);
    for (size_t i = 0; i < SPANS_MAX; i++) {
        struct interval fault = run->faults[i], surge = run->surges[i];
        struct surges *all = &f->service.surges;
        if (surge.to) all->items[all->count++] = (struct surge){ns(surge.from), ns(surge.to), 2};
        if (!fault.to) continue;
        uint32_t id = history_fault_start(h, ns(fault.from), "fault", "", "#000000");
        history_fault_end(h, id, ns(fault.to), 1, 1);
        f->scopes[id] = (struct fault_scope){.nodes = 1, .severity = SEVERITY_HINDERS};
    }

    f->late = (struct lateness){arena_alloc(&f->arena, TICKS * sizeof(uint64_t)), 0, "harrow was late", "wait"};
    for (int tick = run->late.from; tick < run->late.to; tick++) f->late.start_ns[f->late.count++] = ns(tick);
}

static struct judgement judge(struct planned_run *run, struct service_check k) {
    struct history *h = history_new();
    struct role_span leader = {ns(run->in_charge), UINT64_MAX, 1, 0, ROLE_LEADER};
    struct facts f = {.history = h, .nodes = 3, .endpoints = 4, .end_ns = ns(run->end)};
    f.service = (struct service_facts){.timeout_ns = ns(run->timeout), .clients = REQUESTS_MAX};
    f.service.roles = &leader;
    f.service.roles_count = run->in_charge != NEVER;
    h->loops = run->closed_loop ? LOOP_CLOSED : LOOP_OPEN;
    record_requests(run, h, &f);
    record_disturbances(run, h, &f);

    struct check_result result;
    service_judge(&f, &k, &result);
    arena_free(&f.arena);
    history_free(h);
    return judgement_of_result(result, TICK_NS);
}

static struct service_check recovers_within(int ticks) {
    return (struct service_check){SERVICE_THROUGHPUT_RECOVERS, .limit_ns = ns(ticks), .least = 0.9};
}

static bool contains(struct interval when, int tick) {
    return when.from <= tick && tick < when.to;
}

static bool is_disturbed(const struct planned_run *run, int tick) {
    for (size_t i = 0; i < SPANS_MAX; i++)
        if (contains(run->faults[i], tick) || contains(run->surges[i], tick)) return true;
    return false;
}

static int next_disturbed(const struct planned_run *run, int tick) { /* later than any request, if there is none */
    while (tick < 2 * TICKS && !is_disturbed(run, tick)) tick++;
    return tick;
}

struct counts {
    double ticks, offered, useful, sent, possible, answers;
};

static struct counts count(const struct planned_run *run, struct interval when, int next) {
    struct counts n = {when.to - when.from};
    EACH_REQUEST(q, run) {
        n.answers += q->answered && contains(when, q->ended);
        if (!contains(when, q->due)) continue;
        bool after_late = run->late.to && run->late.from <= q->ended && q->ended - LATENESS_EFFECT < run->late.to;
        n.offered++;
        n.useful += q->answered && q->ended - q->due <= run->timeout;
        n.sent += q->sent != NEVER;
        n.possible += q->sent != NEVER && (q->answered || q->ended >= next || after_late);
    }
    return n;
}

/* Finds the probability towards `extreme`, 0 or 1, from which the hits are three standard deviations away. */
static double farthest_probability(double hits, double trials, double extreme) {
    if (trials == 0) return extreme;
    double near = hits / trials, far = extreme;
    for (int i = 0; i < 60; i++) {
        double p = (near + far) / 2;
        *(fabs(hits - trials * p) <= 3 * sqrt(trials * p * (1 - p)) ? &near : &far) = p;
    }
    return near;
}

static double greatest_ratio(const struct planned_run *run, struct counts before, struct counts n,
                             struct interval when) {
    int punctual = 0;
    for (int tick = when.from; tick < when.to; tick++) punctual += !contains(run->late, tick);
    double answers = fmax(n.answers, n.possible), p = farthest_probability(answers, answers + before.useful, 1);
    return fmax(farthest_probability(n.possible, n.sent, 1) / farthest_probability(before.useful, before.offered, 0),
                punctual ? (p / punctual) / ((1 - p) / before.ticks) : (double)INFINITY);
}

static struct judgement reference(const struct planned_run *run, int within) {
    int first = next_disturbed(run, 0);
    struct counts before = count(run, (struct interval){FIRST_ANSWER, first}, first);
    struct judgement j = {IS_NOT_EXERCISED, false, INFINITY, INFINITY, 0.9};
    for (int quiet = first + 1; quiet < run->end && before.useful >= 10; quiet++) {
        if (is_disturbed(run, quiet) || !is_disturbed(run, quiet - 1)) continue;
        int cleared = quiet, next = next_disturbed(run, quiet);
        EACH_REQUEST(q, run)
        if (q->due < quiet) cleared = MAX(cleared, q->sent == NEVER ? q->ended : q->sent);
        struct interval when = {cleared + within, MIN(cleared + 2 * within, MIN(next, run->end) - run->timeout)};
        struct counts n = count(run, when, next);
        if (before.useful * n.ticks < 10 * before.ticks || (!run->closed_loop && n.offered < 10)) continue;

        double least = run->closed_loop ? (n.useful * before.ticks) / (n.ticks * before.possible)
                                        : (n.useful * before.sent) / (n.offered * before.possible);
        j.measured = true;
        j.least = fmin(j.least, least);
        j.greatest = fmin(j.greatest, fmax(least, greatest_ratio(run, before, n, when)));
    }
    if (j.measured) j.outcome = j.least >= j.limit ? IS_VALID : j.greatest < j.limit ? IS_INVALID : IS_UNDECIDED;
    return j;
}

static void draw_intervals(struct prng *r, struct interval *out) {
    for (int i = 0, from = 0, count = draw_between(r, 0, SPANS_MAX - 1); i < count; from = out[i++].to) {
        out[i].from = from + (i && one_in(r, 5) ? 0 : draw_between(r, 5, 200));
        out[i].to = out[i].from + draw_between(r, 1, 60);
    }
}

static struct planned_run *draw_run(struct prng *r) {
    struct planned_run *run = new_run(draw_between(r, 200, TICKS), draw_between(r, 2, 30));
    run->closed_loop = one_in(r, 4);
    draw_intervals(r, run->faults);
    draw_intervals(r, run->surges);
    if (one_in(r, 4)) run->late.from = draw_between(r, 0, run->end - 60);
    if (run->late.from) run->late.to = run->late.from + draw_between(r, 1, 60);

    for (struct interval when = {0, FIRST_ANSWER + 1}; when.to < run->end;) {
        when = (struct interval){when.to, when.to + draw_between(r, 20, 250)};
        when.to = MIN(when.to, run->end);
        struct behaviour b = {.per_tick = 0.1 + 2 * draw_fraction(r)};
        b.served = one_in(r, 2) ? 1 : draw_fraction(r) * draw_between(r, 0, 1);
        b.latency = draw_between(r, 1, 10);
        b.queued = !run->closed_loop && one_in(r, 4) ? draw_between(r, 1, 40) : 0;
        add_requests(run, r, when, b);
    }
    return run;
}

static void the_judge_agrees_with_the_reference(void **state) {
    (void)state;
    struct outcome_tally tally = {.check = "throughput_recovers"};
    for (uint64_t seed = drawn_options.first_seed; seed <= drawn_options.last_seed; seed++) {
        struct prng r;
        prng_seed(&r, seed, 0);
        struct planned_run *run = draw_run(&r);
        int within = draw_between(&r, 5, 100);
        struct judgement actual = judge(run, recovers_within(within)), expected = reference(run, within);
        if (outcome_tally_add(&tally, actual.outcome, judgement_is(actual, expected))) {
            printf("seed %lu\n", seed);
            judgement_print("harrow", actual);
            judgement_print("reference", expected);
        }
        free(run);
    }
    assert_true(outcome_tally_passes(&tally));
}

static const struct behaviour sound = {5, 1, 1}, collapsed = {5, 0, 1};

/* The run has a surge from 5 s to 10 s, and a timeout of 2 s. From the tick `back` on, it is like `before`. */
static struct planned_run *surge_run(uint64_t seed, struct behaviour before, struct behaviour after, int back) {
    struct prng r;
    prng_seed(&r, seed, 0);
    struct planned_run *run = new_run(400, 20);
    run->surges[0] = (struct interval){50, 100};
    add_requests(run, &r, (struct interval){FIRST_ANSWER + 1, 50}, before);
    add_requests(run, &r, (struct interval){50, 100}, collapsed);
    add_requests(run, &r, (struct interval){100, back}, after);
    add_requests(run, &r, (struct interval){back, run->end}, before);
    return run;
}

static enum outcome outcome_of(struct planned_run *run) {
    enum outcome outcome = judge(run, recovers_within(100)).outcome;
    free(run);
    return outcome;
}

static void a_collapse_is_invalid(void **state) {
    (void)state;
    assert_int_equal(outcome_of(surge_run(1, sound, collapsed, 400)), IS_INVALID);
    assert_int_equal(outcome_of(surge_run(1, sound, (struct behaviour){5, 0.55, 1}, 400)), IS_INVALID);
    assert_int_equal(outcome_of(surge_run(1, sound, collapsed, 260)), IS_INVALID);
    assert_int_equal(outcome_of(surge_run(1, sound, collapsed, 200)), IS_VALID);

    struct planned_run *run = surge_run(1, sound, (struct behaviour){0.2, 0, 1}, 400);
    run->closed_loop = true;
    assert_int_equal(outcome_of(run), IS_INVALID);
}

static void chance_never_makes_a_steady_system_invalid(void **state) {
    (void)state;
    for (uint64_t seed = drawn_options.first_seed; seed <= drawn_options.last_seed; seed++) {
        struct behaviour steady = {0.2 * (double)(1 + seed % 7), 0.2 * (double)(1 + seed % 5), 1};
        struct planned_run *run = surge_run(seed, steady, steady, 400);
        run->closed_loop = seed % 2;
        assert_int_not_equal(outcome_of(run), IS_INVALID);
    }
}

static void the_load_and_the_machine_are_not_held_against_the_system(void **state) {
    (void)state;
    const struct behaviour less_load = {0.5, 1, 1}, too_few_clients = {5, 1, 1, 100}, quick_refusals = {10, 0.5, 1};
    assert_int_equal(outcome_of(surge_run(1, sound, less_load, 400)), IS_VALID);
    assert_int_equal(outcome_of(surge_run(1, sound, too_few_clients, 400)), IS_UNDECIDED);

    struct planned_run *run = surge_run(1, sound, less_load, 400);
    run->closed_loop = true;
    assert_int_equal(outcome_of(run), IS_UNDECIDED);
    run = surge_run(1, sound, quick_refusals, 400);
    run->closed_loop = true;
    assert_int_not_equal(outcome_of(run), IS_INVALID);

    run = surge_run(1, sound, collapsed, 400);
    run->late = (struct interval){210, 230};
    assert_int_equal(outcome_of(run), IS_UNDECIDED);
    run = surge_run(1, sound, collapsed, 400);
    run->end = 220;
    assert_int_equal(outcome_of(run), IS_NOT_EXERCISED);
}

/* In a run of 8 s, only the last request is answered. */
static enum outcome success_with_leader_from(int in_charge) {
    struct planned_run *run = new_run(80, 20);
    run->in_charge = in_charge;
    for (run->requests_count = 0; run->requests_count < 80; run->requests_count++) {
        int due = (int)run->requests_count;
        run->requests[due] = (struct planned_request){due, due, due + run->timeout, due == 79};
    }
    enum outcome outcome = judge(run, (struct service_check){SERVICE_SUCCESS, .least = 1}).outcome;
    free(run);
    return outcome;
}

static void a_slow_start_ends_5_s_after_a_node_takes_charge(void **state) {
    (void)state;
    for (int in_charge = 0; in_charge < 80; in_charge++) /* the last request without an answer is due at tick 78 */
        assert_int_equal(success_with_leader_from(in_charge), in_charge + 50 <= 78 ? IS_INVALID : IS_UNDECIDED);
    assert_int_equal(success_with_leader_from(NEVER), IS_UNDECIDED);
}

int main(int argc, char **argv) {
    drawn_options_parse(argc, argv, 50000);
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference),
                                       cmocka_unit_test(a_collapse_is_invalid),
                                       cmocka_unit_test(chance_never_makes_a_steady_system_invalid),
                                       cmocka_unit_test(the_load_and_the_machine_are_not_held_against_the_system),
                                       cmocka_unit_test(a_slow_start_ends_5_s_after_a_node_takes_charge)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
