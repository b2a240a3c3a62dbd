/* Each row of base/cluster/operations.def: its effect has the properties that the row claims, and the search for a
 * linearization, whose pruning rules rely on them, agrees with the brute-force oracle. A new row is tried without
 * further ado, once the oracle knows what it does. */
/* Tier: check */
#include "checkers/checkers.h"
#include "tests/checkers/check_histories.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct operation *row(uint16_t f) {
    return &known_operations[f];
}

static bool changes(uint16_t f) {
    return row(f)->effect != EFFECT_NONE && row(f)->effect != EFFECT_OTHER;
}

static void names_and_codes_are_unique(void **state) {
    for (uint16_t f = 0; f < OP_CUSTOM; f++) {
        assert_int_equal(operation_named(row(f)->name), f);
        assert_int_equal(operation_of_code(row(f)->code), row(f)->code == CODE_NONE ? OP_CUSTOM : f);
    }
    assert_int_equal(operation_named("enqueue"), OP_CUSTOM);
    assert_int_equal(operation_of_code(200), OP_CUSTOM);
}

static struct object random_object(struct prng *p) {
    struct object o;
    memset(&o, 0, sizeof o);
    o.kind = prng_below(p, VALUE_LIST + 1);
    if (o.kind == VALUE_LIST) o.size = prng_below(p, 4);
    for (uint64_t i = 0; i < (o.kind == VALUE_LIST ? o.size : o.kind != VALUE_NIL); i++)
        o.items[i] = (int32_t)prng_below(p, 5);
    return o;
}

static struct object random_integer(struct prng *p, int least) {
    struct object o;
    memset(&o, 0, sizeof o);
    o.kind = VALUE_INT;
    o.items[0] = least + (int32_t)prng_below(p, 5);
    return o;
}

static bool same(const struct object *a, const struct object *b) {
    return memcmp(a, b, sizeof *a) == 0;
}

/* Of a cas that matches, the effect is that of a write. */
static bool apply(uint16_t f, const struct object *argument, struct object *o) {
    return object_apply(f == OP_CAS ? OP_WRITE : f, argument, o);
}

static void expect_effect(uint16_t f, struct prng *p) {
    uint8_t effect = row(f)->effect;
    struct object before = random_object(p), after = before, other = random_object(p);
    struct object argument = random_integer(p, -1);
    bool possible = apply(f, &argument, &after);
    if (effect & EFFECT_SET) {
        assert_int_equal(effect, EFFECT_SET);
        assert_true(possible && apply(f, &argument, &other) && same(&after, &other));
        return;
    }
    uint64_t kind = effect & EFFECT_ON_NUMBER ? VALUE_INT : VALUE_LIST;
    assert_true(!(effect & EFFECT_ON_NUMBER) != !(effect & EFFECT_ON_LIST));
    assert_int_equal(possible, before.kind == VALUE_NIL || before.kind == kind);
    if (!possible) return;
    assert_int_equal(after.kind, kind);
    if (!(effect & EFFECT_AT_END)) return;
    assert_int_equal(after.size, before.size + 1);
    assert_int_equal(after.items[before.size], argument.items[0]);
    assert_memory_equal(after.items, before.items, before.size * sizeof *after.items);
}

/* Runs operations that share the property, and of the same kind, one after another. */
static void expect_growth(uint16_t f, uint8_t property, int least, struct prng *p) {
    enum { STEPS = 8 };
    struct object seen[STEPS + 1];
    uint8_t kind = row(f)->effect & (EFFECT_ON_NUMBER | EFFECT_ON_LIST);
    uint32_t count = 1;
    memset(&seen[0], 0, sizeof seen[0]);
    for (uint32_t step = 0; step < STEPS; step++) {
        uint16_t next = (uint16_t)prng_below(p, OP_CUSTOM);
        if (!(row(next)->effect & property) || !(row(next)->effect & kind)) next = f;
        struct object argument = random_integer(p, least), o = seen[count - 1];
        assert_true(apply(next, &argument, &o));
        if (same(&o, &seen[count - 1])) continue;
        for (uint32_t i = 0; i < count; i++) assert_false(same(&o, &seen[i]));
        seen[count++] = o;
    }
}

static void an_effect_has_the_properties_that_its_row_claims(void **state) {
    struct prng p;
    prng_seed(&p, 1, 1);
    for (uint16_t f = 0; f < OP_CUSTOM; f++) {
        for (uint32_t i = 0; changes(f) && i < 2000; i++) {
            expect_effect(f, &p);
            if (row(f)->effect & EFFECT_GROWS) expect_growth(f, EFFECT_GROWS, -1, &p);
            if (row(f)->effect & EFFECT_GROWS_IF_POSITIVE) expect_growth(f, EFFECT_GROWS_IF_POSITIVE, 1, &p);
        }
    }
}

static struct value value_of(struct history *h, const struct object *o) {
    struct value items[OBJECT_ITEMS_MAX];
    for (uint64_t i = 0; i < o->size; i++) items[i] = VALUE_OF_INT(o->items[i]);
    if (o->kind == VALUE_LIST) return history_list(h, items, (uint32_t)o->size);
    return o->kind == VALUE_INT ? VALUE_OF_INT(o->items[0]) : VALUE_OF_NIL;
}

static bool model_knows(const struct model *m, uint16_t f) {
    struct history *h = history_new();
    struct value argument = VALUE_OF_INT(1);
    if (row(f)->argument == ARGUMENT_PAIR) argument = history_pair(h, argument, argument);
    add_op(h, 0, 1, 2, row(f)->recorded, "k", argument, OP_OK, VALUE_OF_NIL);
    struct check_result r;
    check_linearizable(h, m, nullptr, &r);
    bool known = r.verdict != VERDICT_UNKNOWN;
    check_result_free(&r);
    history_free(h);
    return known;
}

#define OPS_MAX 11u
struct planned {
    uint16_t f;
    uint64_t begin, effect, end; /* of an effect that never comes: UINT64_MAX */
    enum op_status status;
    struct object argument, expected, result;
};

/* Draws operations that overlap, lets them take effect in some order, and now and then falsifies what a read saw. */
static uint32_t plan(struct prng *p, const uint16_t *functions, uint32_t functions_count, struct planned *ops) {
    uint32_t count = (uint32_t)prng_between(p, 3, OPS_MAX);
    uint64_t now = 0, pace = prng_between(p, 1, 12);
    for (uint32_t i = 0; i < count; i++) {
        struct planned *o = &ops[i];
        now += 2 * prng_between(p, 1, pace);
        *o = (struct planned){.f = functions[prng_below(p, functions_count)], .begin = now, .status = OP_OK};
        o->end = now + 1 + 2 * prng_below(p, 2 * pace);
        o->effect = prng_between(p, o->begin, o->end);
        o->argument = random_integer(p, prng_below(p, 3) ? 1 : -1);
        if (prng_below(p, 4) == 0) {
            o->status = OP_INFO;
            o->effect = prng_below(p, 2) ? o->effect + prng_below(p, 30) : UINT64_MAX;
        }
    }
    return count;
}

static void take_effect(struct prng *p, struct planned *o, struct object *value) {
    o->expected = prng_below(p, 3) ? *value : random_integer(p, 0);
    if (o->f == OP_READ)
        o->result = *value;
    else if ((o->f == OP_CAS && !same(&o->expected, value)) || !apply(o->f, &o->argument, value))
        o->status = OP_FAIL;
}

static struct history *random_history(struct prng *p, const uint16_t *functions, uint32_t functions_count) {
    struct planned ops[OPS_MAX];
    uint32_t count = plan(p, functions, functions_count, ops);
    struct object value, states[OPS_MAX + 1];
    uint32_t states_count = 0;
    memset(&value, 0, sizeof value);
    for (uint32_t done = 0; done < count; done++) {
        struct planned *next = nullptr;
        for (uint32_t i = 0; i < count; i++)
            if (ops[i].effect != UINT64_MAX && (!next || ops[i].effect < next->effect)) next = &ops[i];
        if (!next) break;
        states[states_count++] = value;
        take_effect(p, next, &value);
        next->effect = UINT64_MAX;
    }
    states[states_count++] = value;
    for (uint32_t lies = (uint32_t)prng_below(p, 4) * 2; lies > 0; lies--) {
        struct planned *o = &ops[prng_below(p, count)];
        if (o->f == OP_READ) o->result = states[prng_below(p, states_count)];
    }
    struct history *h = history_new();
    for (uint32_t i = 0; i < count; i++) {
        const struct planned *o = &ops[i];
        struct value argument = row(o->f)->argument == ARGUMENT_NONE ? VALUE_OF_NIL : value_of(h, &o->argument);
        if (o->f == OP_CAS) argument = history_pair(h, value_of(h, &o->expected), argument);
        struct value result = o->status == OP_OK ? value_of(h, &o->result) : VALUE_OF_NIL;
        add_op(h, i, o->begin, o->end, row(o->f)->recorded, "k", argument, o->status, result);
    }
    return h;
}

/* Returns how many are linearizable, in percent. */
static uint32_t expect_agreement(const struct model *m, const uint16_t *functions, uint32_t count, uint64_t stream) {
    uint32_t valid = 0, histories = rounds(4000);
    for (uint64_t seed = first_seed(); seed < first_seed() + histories; seed++) {
        struct prng p;
        prng_seed(&p, seed, stream);
        struct history *h = random_history(&p, functions, count);
        struct check_result r;
        check_linearizable(h, m, nullptr, &r);
        bool expected = oracle_linearizable(h, model_name(m), TOUCHING_IS_CONCURRENT);
        if (r.verdict != (expected ? VERDICT_VALID : VERDICT_INVALID)) {
            print_history(h);
            fail_msg("%s with %s, seed %llu: the search says %s, the oracle %s", model_name(m), row(functions[0])->name,
                     (unsigned long long)seed, verdict_name(r.verdict), expected ? "valid" : "invalid");
        }
        valid += expected;
        check_result_free(&r);
        history_free(h);
    }
    return 100 * valid / histories;
}

static void the_search_agrees_with_the_oracle_on_every_operation(void **state) {
    size_t models_count;
    const struct model *const *models = models_all(&models_count);
    for (uint16_t f = 0; f < OP_CUSTOM; f++) {
        uint32_t known = 0, least = 100;
        for (size_t m = 0; changes(f) && m < models_count; m++) {
            if (!model_knows(models[m], f)) continue;
            uint16_t functions[OP_CUSTOM + 2] = {f, OP_READ, OP_READ};
            uint32_t count = 3, valid = expect_agreement(models[m], functions, count, f);
            least = valid < least ? valid : least;
            for (uint16_t other = 0; other < OP_CUSTOM; other++)
                if (other != f && other != OP_READ && changes(other) && model_knows(models[m], other))
                    functions[count++] = other;
            valid = expect_agreement(models[m], functions, count, f + 100u);
            least = valid < least ? valid : least;
            known++;
        }
        if (changes(f) && known == 0) fail_msg("no model knows %s, so the search was not tried on it", row(f)->name);
        if (changes(f)) assert_in_range(least, 10, 90); /* else it proves little */
    }
}

/* `add` means two things: a set's element here, a sum in the model of a store. */
static void no_model_is_chosen_for_sets_beside_other_keys(void **state) {
    struct history *h = history_new();
    add_op(h, 0, 10, 20, OP_ADD, "sum", VALUE_OF_INT(3), OP_OK, VALUE_OF_NIL);
    add_op(h, 0, 30, 40, OP_WRITE, "x", VALUE_OF_INT(1), OP_OK, VALUE_OF_NIL);
    assert_string_equal(model_name(model_for(h)), "kv");
    add_op(h, 0, 50, 60, OP_ADD, "set", VALUE_OF_INT(3), OP_OK, VALUE_OF_NIL);
    add_op(h, 0, 70, 80, OP_READ, "set", VALUE_OF_NIL, OP_OK, history_list(h, (struct value[]){VALUE_OF_INT(3)}, 1));
    assert_null(model_for(h));
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_and_codes_are_unique),
        cmocka_unit_test(an_effect_has_the_properties_that_its_row_claims),
        cmocka_unit_test(the_search_agrees_with_the_oracle_on_every_operation),
        cmocka_unit_test(no_model_is_chosen_for_sets_beside_other_keys),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
