/* A write that is gone for good is called lost. One that a read has only missed gives a stale read. */
/* Tier: check */
#include "checkers/checkers.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "tests/checkers/check_histories.h"

/* Each word of the script is one step, and they follow each other. "w2@1" writes 2 through n1, and "r2@1" reads it.
 * "f2@1" is a final read, "c2@1" a successful cas from 2 to 9, and "d0@1" says that n1 goes down. */
static struct history *history_of_script(const char *script) {
    struct history *h = history_new();
    uint64_t now = 0;
    for (size_t at = 0; at < strlen(script); at += sizeof "w2@1", now += 10) {
        const char *word = script + at;
        struct value value = VALUE_OF_INT(word[1] - '0'), nil = VALUE_OF_NIL;
        uint8_t node = (uint8_t)(word[3] - '1');
        if (*word == 'd') {
            history_sample(h, (struct sample){now, SAMPLE_NODE_DOWN, node, .text = NO_STRING});
            continue;
        }
        struct value swap = history_pair(h, value, VALUE_OF_INT(9));
        uint32_t op = *word == 'w'   ? add_op(h, 0, now, now + 5, OP_WRITE, "x", value, OP_OK, value)
                      : *word == 'c' ? add_op(h, 0, now, now + 5, OP_CAS, "x", swap, OP_OK, swap)
                                     : add_op(h, 0, now, now + 5, OP_READ, "x", nil, OP_OK, value);
        h->node[op] = node;
        h->final_phase[op] = *word == 'f';
    }
    return h;
}

static void a_write_is_lost_only_if_the_system_has_gone_back(void **state) {
    static const char *const cases[][2] = {
        {"w1@1 w2@1 f1@1 f1@2", "lost-write"},
        {"w1@1 w2@1 r1@2 f1@1", "lost-write"},
        {"w1@1 w2@1 c1@2 r9@1", "lost-write"},
        {"w1@1 w2@1 d0@1 r1@1 w3@1 f3@1", "lost-write"},
        {"w1@1 w2@1 d0@1 d0@2 r1@2 w3@1", "lost-write"},
        {"w1@1 w2@1 d0@3 r1@2 r1@1 w3@1", "lost-write"}, /* n3 is the database */

        {"w1@1 w2@1 r1@2 w3@1 f3@1", "stale-read"},
        {"w1@1 w2@1 f2@1 f1@2", "stale-read"},
        {"w1@1 w2@1 r1@2 f2@1", "stale-read"},
        {"w1@1 w2@1 d0@2 r1@2 w3@1", "stale-read"},
        {"w1@1 w2@1 d0@1 r1@2 w3@2", "stale-read"},
        {"w1@1 d0@1 w2@1 r1@1 w3@1", "stale-read"},
        {"w1@1 w2@1 d0@1 r1@1 r2@1", "stale-read"},
        {"w1@1 w2@1 w3@1 d0@1 r1@1 r3@1", "stale-read"},
        {"w1@1 w2@1 r1@2 w1@1 f1@1", "stale-read"},
        {"w1@1 w2@1 c1@2 r2@1", "nonlinearizable-update"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct history *h = history_of_script(cases[i][0]);
        struct check_result r;
        check_model("cas-register", h, &(struct check_options){}, &r);
        assert_int_equal(r.verdict, VERDICT_INVALID);
        if (strncmp(r.cause, cases[i][1], strlen(cases[i][1])) != 0) fail_msg("%s: %s", cases[i][0], r.cause);
        check_result_free(&r);
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_write_is_lost_only_if_the_system_has_gone_back)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
