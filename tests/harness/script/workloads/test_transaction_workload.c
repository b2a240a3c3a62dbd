/* The workload `transactions`: how often it appends to a key, and its final reads. */
/* Tier: check */
#include "harness/script/workloads/generator.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TRANSACTIONS = 400, STRINGS_MAX = 2000 };

/* Records up to `most` operations of one client, and counts their appends or reads by key. */
static void run(struct generator *g, struct history *h, uint32_t most, bool appends, uint32_t counts[STRINGS_MAX]) {
    struct gen_context c = {
        .clients = 1, .busy = (uint8_t[]){0}, .process = (uint32_t[]){0}, .free_clients = 1, .history = h};
    struct error e;
    uint64_t due_ns;
    for (uint32_t n = 0; n < most && g->ops->peek(g, &c, &due_ns, &e) == GEN_READY; n++) {
        struct gen_op op = {.key = NO_STRING};
        assert_int_equal(g->ops->take(g, &c, &op, &e), 0);
        assert_int_equal(op.f, OP_TXN);
        history_invoke(h, 0, 0, 0, NODE_NONE, op.f, op.key, op.argument);
        for (uint32_t i = 0; i < op.argument.size; i++) {
            const struct value *step = h->pool + h->pool[op.argument.first + i].first;
            assert_true(step[1].string < STRINGS_MAX);
            counts[step[1].string] += (step[2].kind != VALUE_NIL) == appends;
        }
    }
    g->ops->free(g);
}

static void keys_get_the_configured_appends_and_one_final_read(void **state) {
    for (uint32_t limit = 0; limit <= 4; limit++) {
        const struct workload_config c = {
            .kind = WORKLOAD_TRANSACTIONS, .keys = 3, .clients = 1, .steps = 4, .appends_per_key = limit};
        uint32_t appends[STRINGS_MAX] = {}, reads[STRINGS_MAX] = {}, unfinished = 0, keys = 0;
        struct history *h = history_new();
        run(workload_new(&c, 1), h, TRANSACTIONS, true, appends);
        run(workload_final_reads(&c), h, UINT32_MAX, false, reads);
        for (uint32_t key = 0; key < STRINGS_MAX; key++) {
            assert_int_equal(reads[key], appends[key] > 0);
            assert_true(appends[key] <= (limit ? limit : 100));
            unfinished += appends[key] > 0 && appends[key] < limit;
            keys += reads[key];
        }
        assert_true(keys > c.keys && unfinished <= c.keys);
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_get_the_configured_appends_and_one_final_read)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
