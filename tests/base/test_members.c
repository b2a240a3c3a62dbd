/* Properties of configurations and their changes, on random clusters, against definitions by brute force. */
/* Tier: check */
#include "base/cluster/members.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { PLACES = 7, CASES = 5000 };

static uint16_t random_mask(struct prng *p) {
    return (uint16_t)prng_below(p, 1 << PLACES);
}

static struct members random_members(struct prng *p, bool may_be_joint) {
    struct members m = {.voters = (uint16_t)prng_between(p, 1, mask_of_first(PLACES))};
    if (may_be_joint && prng_below(p, 2)) m.outgoing = random_mask(p);
    m.learners = random_mask(p) & (uint16_t)~m.voters;
    EACH_PLACE(place, members_all(&m)) m.id[place].incarnation = prng_below(p, 8) == 0;
    return m;
}

static struct member_change random_change(struct prng *p, const struct members *m) {
    struct member_change c = {};
    uint16_t *masks[] = {&c.voters, &c.learners, &c.remove};
    for (uint32_t place = 0; place < PLACES; place++) {
        uint64_t kind = prng_below(p, 7);
        if (kind >= 3) continue;
        *masks[kind] |= (uint16_t)(1u << place);
        c.id[place].incarnation = m->id[place].incarnation + (prng_below(p, 16) == 0);
    }
    return c;
}

static bool outnumbers_the_rest(uint32_t places, uint32_t voters) {
    int balance = 0;
    for (uint32_t place = 0; place < MEMBERS_MAX; place++)
        if (voters >> place & 1) balance += places >> place & 1 ? 1 : -1;
    return balance > 0;
}

static void a_quorum_is_a_majority_of_each_set_of_voters(void **state) {
    struct prng p;
    prng_seed(&p, 1, 0);
    for (int i = 0; i < CASES; i++) {
        struct members m = random_members(&p, true);
        uint32_t places = random_mask(&p);
        assert_int_equal(members_is_quorum(&m, places), outnumbers_the_rest(places, m.voters) &&
                                                            (!m.outgoing || outnumbers_the_rest(places, m.outgoing)));
    }
    assert_false(members_is_quorum(&(struct members){.learners = 7}, UINT32_MAX));
}

static void the_committed_index_is_the_greatest_that_a_quorum_has(void **state) {
    struct prng p;
    prng_seed(&p, 2, 0);
    for (int i = 0; i < CASES; i++) {
        struct members m = random_members(&p, true);
        uint64_t values[NODES_MAX], expected = 0;
        for (int place = 0; place < MEMBERS_MAX; place++) values[place] = prng_below(&p, 6);
        for (uint64_t index = 0; index < 6; index++) {
            uint32_t have = 0;
            for (int place = 0; place < MEMBERS_MAX; place++) have |= (uint32_t)(values[place] >= index) << place;
            if (members_is_quorum(&m, have)) expected = index;
        }
        assert_int_equal(members_reached(&m, values), expected);
    }
}

static bool all_pairs_of_quorums_meet(const struct members *a, const struct members *b) {
    uint32_t same = 0;
    for (int place = 0; place < PLACES; place++)
        same |= (uint32_t)(a->id[place].incarnation == b->id[place].incarnation) << place;
    for (uint32_t x = 0; x < 1 << PLACES; x++)
        for (uint32_t y = 0; y < 1 << PLACES; y++)
            if (!(x & y & same) && members_is_quorum(a, x) && members_is_quorum(b, y)) return false;
    return true;
}

static void quorums_meet_only_in_members_of_one_incarnation(void **state) {
    struct prng p;
    prng_seed(&p, 3, 0);
    int met = 0;
    for (int i = 0; i < CASES / 5; i++) {
        struct members a = random_members(&p, true), b = random_members(&p, true);
        assert_int_equal(members_quorums_meet(&a, &b), all_pairs_of_quorums_meet(&a, &b));
        met += members_quorums_meet(&a, &b);
    }
    assert_in_range(met, 20, CASES / 5 - 20);
}

static void assert_change_is_done(const struct members *before, const struct member_change *c,
                                  const struct members *after) {
    for (uint8_t place = 0; place < PLACES; place++) {
        bool named = members_include(after, place, c->id[place].incarnation), votes = after->voters >> place & 1;
        if (c->voters >> place & 1) {
            assert_true(named && votes);
        } else if (c->learners >> place & 1) {
            assert_true(named && !votes);
        } else if (c->remove >> place & 1 && members_include(before, place, c->id[place].incarnation)) {
            assert_false(members_all(after) >> place & 1);
        } else {
            assert_int_equal(votes, before->voters >> place & 1);
            assert_int_equal(after->learners >> place & 1, before->learners >> place & 1);
        }
    }
}

static void a_change_ends_after_three_steps_whose_quorums_meet(void **state) {
    struct prng p;
    prng_seed(&p, 4, 0);
    int seen[CHANGE_REFUSED_NO_VOTER + 1] = {}, joint = 0;
    for (int i = 0; i < CASES; i++) {
        const struct members before = random_members(&p, false);
        struct member_change c = random_change(&p, &before);
        struct members m = before, next;
        uint32_t caught_up = random_mask(&p), steps = 0;
        enum change_step step;
        while ((step = members_step(&m, &c, caught_up, &next)) == CHANGE_NEXT || step == CHANGE_CATCH_UP) {
            seen[step]++;
            if (step == CHANGE_CATCH_UP) {
                assert_true(c.voters & m.learners & ~caught_up);
                caught_up = UINT32_MAX;
                continue;
            }
            assert_in_range(++steps, 1, 3);
            assert_true(members_quorums_meet(&m, &next));
            assert_int_equal(next.voters & ~m.voters & ~(m.learners & caught_up), 0);
            joint += next.outgoing != 0;
            m = next;
        }
        seen[step]++;
        if (step == CHANGE_DONE)
            assert_change_is_done(&before, &c, &m);
        else
            assert_true(steps == 0 && members_refusal_text(step));
    }
    assert_true(joint && seen[CHANGE_DONE] && seen[CHANGE_CATCH_UP]);
    assert_true(seen[CHANGE_REFUSED_PLACE_TAKEN] && seen[CHANGE_REFUSED_NO_VOTER]);
    struct members next;
    assert_int_equal(
        members_step(&(struct members){.voters = 7}, &(struct member_change){.voters = 8, .remove = 8}, 0, &next),
        CHANGE_REFUSED_MALFORMED);
}

static void a_configuration_is_read_as_written_and_never_from_a_part(void **state) {
    struct prng p;
    prng_seed(&p, 5, 0);
    for (int i = 0; i < CASES; i++) {
        struct members m = random_members(&p, true), back;
        EACH_PLACE(place, members_all(&m)) m.id[place].host = (uint32_t)prng_next(&p);
        uint8_t bytes[MEMBERS_BYTES_MAX];
        struct writer w = {.data = bytes, .capacity = sizeof bytes};
        members_write(&w, &m);
        assert_true(members_read(&(struct reader){.data = bytes, .size = w.size}, &back));
        assert_true(members_equal(&m, &back));
        assert_false(members_read(&(struct reader){.data = bytes, .size = prng_below(&p, w.size)}, &back));
    }
}

static void the_text_names_each_part(void **state) {
    char text[MEMBERS_TEXT_MAX];
    assert_string_equal(members_text(&(struct members){.voters = 11, .outgoing = 7, .learners = 16}, text),
                        "n1 n2 n4, outgoing n1 n2 n3, learners n5");
    uint16_t all = mask_of_first(MEMBERS_MAX);
    members_text(&(struct members){.voters = all, .outgoing = all, .learners = all}, text);
    assert_string_equal(text + strlen(text) - 7, "n14 n15");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quorum_is_a_majority_of_each_set_of_voters),
        cmocka_unit_test(the_committed_index_is_the_greatest_that_a_quorum_has),
        cmocka_unit_test(quorums_meet_only_in_members_of_one_incarnation),
        cmocka_unit_test(a_change_ends_after_three_steps_whose_quorums_meet),
        cmocka_unit_test(a_configuration_is_read_as_written_and_never_from_a_part),
        cmocka_unit_test(the_text_names_each_part),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
