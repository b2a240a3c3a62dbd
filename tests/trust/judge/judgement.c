/* Compares and counts the results of harrow's judge and of the references. */
#include "tests/trust/judge/judgement.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "harness/run/facts/store.h"
#include "tests/support.h"

enum { FAILURES_SHOWN = 3, RAREST_OUTCOME = 500 /* each must occur once in this many seeds */ };

static const char *const outcome_names[OUTCOMES_COUNT] = {"valid", "invalid", "undecided", "not exercised"};
struct drawn_options drawn_options;

struct judgement judgement_of_range(double least, double greatest, double limit, bool exercised) {
    struct judgement j = {IS_VALID, true, least, greatest, limit};
    if (!exercised) j.outcome = IS_NOT_EXERCISED;
    if (greatest > limit) j.outcome = IS_UNDECIDED;
    if (least > limit) j.outcome = IS_INVALID;
    return j;
}

struct judgement judgement_of_result(struct check_result result, uint64_t tick_ns) {
    struct measurement m = result.measured;
    double unit = m.unit && strcmp(m.unit, "seconds") == 0 ? ns_to_seconds(tick_ns) : 1;
    struct judgement j = {IS_VALID, m.unit != nullptr, m.least / unit, m.greatest / unit, m.limit / unit};
    if (result.verdict == VERDICT_INVALID) j.outcome = IS_INVALID;
    if (result.verdict == VERDICT_UNKNOWN) j.outcome = result.not_exercised ? IS_NOT_EXERCISED : IS_UNDECIDED;
    check_result_free(&result);
    return j;
}

static bool is_close(double a, double b) {
    return a == b || fabs(a - b) < 1e-4;
}

bool judgement_is(struct judgement actual, struct judgement expected) {
    if (actual.outcome != expected.outcome) return false;
    if (!expected.measured) return true;

    if (!actual.measured) return expected.greatest == 0;
    return is_close(actual.least, expected.least) && is_close(actual.greatest, expected.greatest) &&
           is_close(actual.limit, expected.limit);
}

void judgement_print(const char *whose, struct judgement j) {
    printf("  %s: %s", whose, outcome_names[j.outcome]);
    if (j.measured) printf(", %g to %g, limit %g", j.least, j.greatest, j.limit);
    printf("\n");
}

void drawn_options_parse(int argc, char **argv, uint32_t default_seeds) {
    if (getenv("HARROW_TEST_QUICK")) default_seeds /= 20; /* the references are slow even in the default build */
    drawn_options.first_seed = argc > 2 ? strtoull(argv[1], nullptr, 10) : first_seed();
    drawn_options.last_seed = argc > 2 ? strtoull(argv[2], nullptr, 10) : first_seed() + rounds(default_seeds) - 1;
    drawn_options.check = argc > 3 ? argv[3] : nullptr;
}

bool outcome_tally_add(struct outcome_tally *t, enum outcome outcome, bool passed) {
    t->outcomes[outcome]++;
    return !passed && t->failures++ < FAILURES_SHOWN &&
           (!drawn_options.check || strcmp(drawn_options.check, t->check) == 0);
}

bool outcome_tally_passes(const struct outcome_tally *t) {
    uint64_t needed = (drawn_options.last_seed - drawn_options.first_seed + 1) / RAREST_OUTCOME;
    bool passes = t->failures == 0;
    printf("%s: %u wrong", t->check, t->failures);
    for (uint32_t o = 0; o < OUTCOMES_COUNT; o++) {
        bool is_rare = !in_mask(t->impossible, o) && t->outcomes[o] < needed;
        printf(", %u %s%s", t->outcomes[o], outcome_names[o], is_rare ? " (too few)" : "");
        passes &= !is_rare;
    }
    printf("\n");
    return passes;
}

uint8_t drawn_node(const struct drawn_facts *d) {
    return d->number[prng_below(d->r, d->facts->nodes)];
}

uint32_t drawn_nodes(const struct drawn_facts *d, int odds) {
    uint32_t nodes = 0;
    for (uint32_t n = 0; n < d->facts->nodes; n++)
        if (one_in(d->r, odds)) nodes |= 1u << d->number[n];
    return nodes;
}

uint64_t drawn_ns(const struct drawn_facts *d, int seconds) {
    return (uint64_t)draw_between(d->r, 0, 2 * seconds) * NS_PER_S / 2;
}

static void draw_facts(void (*draw)(const struct drawn_facts *d), uint64_t seed, bool reversed, struct history *h,
                       struct facts *f) {
    struct prng r;
    prng_seed(&r, seed, 0);
    history_clear(h);
    *f = (struct facts){.history = h, .nodes = (uint32_t)draw_between(&r, 1, 5), .end_ns = DRAWN_SECONDS * NS_PER_S};
    f->endpoints = f->nodes + 1;

    struct drawn_facts d = {.r = &r, .history = h, .facts = f};
    for (uint32_t n = 0; n < f->nodes; n++) d.number[n] = (uint8_t)(reversed ? f->nodes - 1 - n : n);
    DRAWN_ARRAY(&d, f->scopes);

    f->late = (struct lateness){.cause = "harrow was late", .cure = "use an idle machine"};
    DRAWN_ARRAY(&d, f->late.start_ns);
    f->late.count = one_in(&r, 3) ? prng_below(&r, DRAWN_ROWS) : 0;
    uint64_t late_ns = drawn_ns(&d, DRAWN_SECONDS + 10);
    for (size_t i = 0; i < f->late.count; i++) f->late.start_ns[i] = late_ns + i * LATE_WINDOW_NS;
    draw(&d);
}

static void print_facts(const struct facts *f) {
    const struct history *h = f->history;
    for (uint32_t i = 0; i < h->faults_count; i++)
        printf("  fault %u: %s, %g to %g s, %s\n", i, history_text(h, h->faults[i].name),
               ns_to_seconds(h->faults[i].start_ns), ns_to_seconds(h->faults[i].end_ns),
               h->faults[i].affected ? "effective" : "idle");
    json_t *json = fields_to_json(facts_fields, f, h);
    json_dumpf(json, stdout, JSON_COMPACT);
    json_decref(json);
    printf("\n");
}

bool drawn_checks_pass(void (*draw)(const struct drawn_facts *d), struct drawn_check *checks, size_t count) {
    struct history *histories[] = {history_new(), history_new()};
    for (uint64_t seed = drawn_options.first_seed; seed <= drawn_options.last_seed; seed++) {
        struct facts f, renumbered;
        draw_facts(draw, seed, false, histories[0], &f);
        draw_facts(draw, seed, true, histories[1], &renumbered);
        for (struct drawn_check *k = checks; k < checks + count; k++) {
            struct judgement expected = k->reference(&f), actual = judgement_of_result(k->judge(&f), NS_PER_MS),
                             other = judgement_of_result(k->judge(&renumbered), NS_PER_MS);
            if (!outcome_tally_add(&k->tally, actual.outcome,
                                   judgement_is(actual, expected) && judgement_is(other, actual)))
                continue;

            struct check_result result = k->judge(&f);
            printf("seed %llu, %s: %s\n", (unsigned long long)seed, k->tally.check, result.detail ? result.detail : "");
            check_result_free(&result);
            print_facts(&f);
            judgement_print("harrow", actual);
            judgement_print("renumbered", other);
            judgement_print("reference", expected);
        }
        arena_free(&f.arena);
        arena_free(&renumbered.arena);
    }
    history_free(histories[0]);
    history_free(histories[1]);

    bool passes = true;
    for (size_t i = 0; i < count; i++) passes &= outcome_tally_passes(&checks[i].tally);
    return passes;
}
