/* The order that `harrow check --order` shows proves a valid verdict: it keeps real time, misses nothing that happened,
 * and registers that are gone through in it give every result. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "checkers/checkers.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/support.h"

#define NIL VALUE_OF_NIL

static struct value *register_of(struct value registers[8], const struct history *h, uint32_t op) {
    const char *key = history_text(h, h->key[op]);
    return &registers[key[strlen(key) - 1] % 8];
}

static void go_through(const struct history *h, const struct found_order *f, struct value initial) {
    struct value registers[8];
    for (size_t i = 0; i < 8; i++) registers[i] = initial;
    for (uint32_t i = 0; i < f->count; i++) {
        uint32_t op = f->ops[i];
        struct value *at = register_of(registers, h, op), argument = h->argument[op];
        if (h->f[op] == OP_READ || h->status[op] == OP_FAIL) {
            assert_true(history_value_equal(h, *at, h->result[op]));
        } else if (h->f[op] == OP_WRITE) {
            *at = argument;
        } else {
            assert_int_equal(h->f[op], OP_CAS);
            assert_true(history_value_equal(h, *at, h->pool[argument.first]));
            *at = h->pool[argument.first + 1];
        }
    }
}

static void keeps_real_time(const struct history *h, const struct found_order *f) {
    uint32_t ok = 0, listed = 0;
    for (uint32_t op = 0; op < h->count; op++) ok += h->status[op] == OP_OK;
    for (uint32_t i = 0; i < f->count; i++) {
        listed += h->status[f->ops[i]] == OP_OK;
        for (uint32_t k = i + 1; k < f->count; k++)
            assert_false(h->status[f->ops[k]] == OP_OK && h->complete_ns[f->ops[k]] < h->invoke_ns[f->ops[i]]);
    }
    assert_int_equal(listed, ok);
}

static void of_registers_it_is_a_proof(void **state) {
    struct prng p;
    prng_seed(&p, first_seed() + 7, 0);
    struct history_shape shape = {
        .ops = 40, .clients = 4, .keys = 3, .info_ppm = 50000, .fail_ppm = 50000, .read_ppm = 500000};
    for (uint32_t i = 0; i < rounds(2000); i++) {
        shape.model = i % 2 ? "cas-register" : "register";
        shape.values = i % 3 ? 4 : 0;
        struct history *h = history_valid(&p, &shape);
        struct found_order f = {};
        struct error e;
        const struct check_options o = {.deadline_ms = 20000};
        if (!find_order(checker_find(shape.model), h, &o, &f, &e)) {
            print_history(h);
            fail_msg("%s", e.text);
        }
        keeps_real_time(h, &f);
        go_through(h, &f, NIL);
        found_order_free(&f);
        history_free(h);
    }
}

static void it_is_said_where_there_is_none(void **state) {
    struct history *h = history_new();
    struct found_order f = {};
    struct error e;
    const struct check_options o = {};
    add_op(h, 1, 0, 10, OP_WRITE, "x", VALUE_OF_INT(1), OP_OK, NIL);
    assert_false(find_order(checker_find("rw-register"), h, &o, &f, &e));
    assert_string_equal(e.text, "the check rw-register does not compute an order of the operations");
    add_op(h, 2, 20, 30, OP_READ, "x", NIL, OP_OK, VALUE_OF_INT(2));
    assert_false(find_order(checker_find("register"), h, &o, &f, &e));
    assert_non_null(strstr(e.text, "no order was found: "));
    found_order_free(&f);
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(of_registers_it_is_a_proof),
        cmocka_unit_test(it_is_said_where_there_is_none),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
