/* The checks revisions, old-reads and kept-alive, and the rules of watch about leases, on histories by hand. */
/* Tier: check */
#include "checkers/work_clock.h"
#include "tests/checkers/check_results.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct value parse(struct history *h, char *json) {
    struct value v;
    struct error e;
    for (char *quote; (quote = strchr(json, '\''));) *quote = '"';
    if (history_value_parse(h, bytes_str(json), &v, &e)) fail_msg("%s: %s", json, e.text);
    return v;
}

/* Operations with ";" between them: "BEGIN END STATUS F KEY ARGUMENT RESULT", with times in ms, and "-" for no key. */
static struct history *by_hand(const char *text) {
    struct history *h = history_new();
    char status[8], f[16], key[8], argument[200], result[400];
    for (unsigned begin, end, size; *text; text += size + (text[size] == ';')) {
        assert_int_equal(sscanf(text, "%u %u %7s %15s %7s %199s %399[^;]%n", &begin, &end, status, f, key, argument,
                                result, (int *)&size),
                         7);
        uint32_t op =
            history_invoke(h, begin * NS_PER_MS, begin * NS_PER_MS, h->count, NODE_NONE, history_function(h, f),
                           *key == '-' ? NO_STRING : history_intern(h, key), parse(h, argument));
        history_complete(h, op, end * NS_PER_MS,
                         (enum op_status)history_name_index(bytes_str(status), history_status_names, 4),
                         parse(h, result), NO_STRING);
    }
    return h;
}

struct example {
    const char *history;
    enum verdict verdict;
    const char *says;
};

static void expect_all(const char *check, const struct example *examples) {
    for (const struct example *x = examples; x->history; x++)
        expect_result(checker_find(check)->check, by_hand(x->history), x->verdict, x->says, 0);
}

#define A1 "['a',7,1,1,1]"
#define CREATE_A "0 1 ok update - [[],[['a',7]],[]] [1,1,[],[" A1 "]];"
#define READ_ALL(revision, rows) "8 9 ok update - [[],[],[]] [" #revision ",1,[" rows "],[" rows "]]"

static void each_rule_of_revisions_is_enforced(void **state) {
    expect_all(
        "revisions",
        (const struct example[]){
            {CREATE_A "2 3 ok update - [[['a','version','<',1]],[],[]] [1,1,[" A1 "],[" A1 "]]", VERDICT_INVALID,
             "branch: operation 1 took its first"},
            {CREATE_A "2 3 ok update - [[['a','value','=',7],['b','created','=',0]],[],[]] [1,2,[" A1 "],[" A1 "]]",
             VERDICT_INVALID, "branch: operation 1 took its second"},
            {"0 1 ok update - [[['a','version','>',0]],[],[['a',7]]] [1,2,[],[]]", VERDICT_INVALID, "effect: "},
            {CREATE_A "2 3 ok update - [[],[['a']],[]] [2,1,[" A1 "],[" A1 "]]", VERDICT_INVALID, "effect: "},
            {CREATE_A "0 3 ok update - [[],[['b',8]],[]] [1,1,[],[['b',8,1,1,1]]]", VERDICT_INVALID, "unique: "},
            {CREATE_A "2 3 ok list - 0 [0,[]]", VERDICT_INVALID, "real-time: "},
            {CREATE_A "1 3 ok list - 0 [0,[]]", VERDICT_VALID, "1 list"},
            {CREATE_A READ_ALL(1, ""), VERDICT_INVALID, "consistent: "},
            {CREATE_A "2 3 ok list a 1 [1,[]]", VERDICT_INVALID, "range: "},
            {CREATE_A "2 3 ok list b 0 [1,[" A1 "]]", VERDICT_INVALID, "listed 1 key at"},
            {CREATE_A "2 3 ok list a 0 [1,[" A1 "," A1 "]]", VERDICT_INVALID, "not in order"},
            {CREATE_A "2 3 ok read-at a 0 7", VERDICT_INVALID, "past: "},
            {CREATE_A "2 3 ok read-at a 5 9", VERDICT_VALID, "left out: 1 read"},
            {"0 1 ok list - 0 [0,[]]", VERDICT_UNKNOWN, "no successful updates"},
            {"0 1 ok update - [[['a','size','=',0]],[],[]] [0,1,[],[]]", VERDICT_UNKNOWN, "has a condition"},
            {"0 1 ok update - [[],[],[]] 5", VERDICT_UNKNOWN, "did not return"},
            {},
        });
}

#define WRITE_A(status) CREATE_A "2 3 " status " update - [[],[['a',8]],[]] null;"
#define DELETE_A "4 5 info update - [[],[],[['a']]] null;"

static void only_updates_of_unknown_outcome_explain_other_changes(void **state) {
    expect_all("revisions", (const struct example[]){
                                {WRITE_A("info") READ_ALL(1, A1), VERDICT_VALID, ""},
                                {WRITE_A("info") READ_ALL(2, "['a',8,2,1,2]"), VERDICT_VALID, ""},
                                {WRITE_A("fail") READ_ALL(2, "['a',8,2,1,2]"), VERDICT_INVALID, "consistent: "},
                                {WRITE_A("info") READ_ALL(2, "['a',8,2,1,1]"), VERDICT_INVALID, "consistent: "},
                                {WRITE_A("info") READ_ALL(2, "['a',8,1,1,2]"), VERDICT_INVALID, "consistent: "},
                                {WRITE_A("info") READ_ALL(3, "['a',8,3,3,1]"), VERDICT_INVALID, "consistent: "},
                                {WRITE_A("info") READ_ALL(2, ""), VERDICT_INVALID, "consistent: "},
                                {WRITE_A("info") DELETE_A READ_ALL(3, "['a',8,3,3,1]"), VERDICT_VALID, ""},
                                {WRITE_A("info") DELETE_A READ_ALL(2, ""), VERDICT_VALID, ""},
                                {},
                            });
}

static bool is_valid(const struct history *h) {
    struct check_result r = run_check(checker_find("revisions")->check, h, nullptr);
    bool valid = r.verdict == VERDICT_VALID;
    check_result_free(&r);
    return valid;
}

static void change_each_part(struct history *h, struct value *v, bool noticed) {
    const struct value right = *v;
    const struct value wrong[] = {VALUE_OF_INT(right.kind == VALUE_INT ? right.integer - 1 : 0),
                                  VALUE_OF_INT(INT64_MIN),
                                  {.kind = VALUE_STRING, .string = 0},
                                  VALUE_OF_NIL};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        bool same = history_value_equal(h, right, wrong[i]) || (right.kind == VALUE_LIST && right.size == 0);
        *v = wrong[i];
        assert_false(is_valid(h) && noticed && !same);
    }
    *v = right;
    for (uint32_t i = 0; right.kind == VALUE_LIST && i < right.size; i++)
        change_each_part(h, &h->pool[right.first + i], noticed);
}

/* Of arguments, it only must not crash. */
static void revisions_looks_at_every_part_of_every_answer(void **state) {
    struct history *h = by_hand(CREATE_A "2 3 ok update - [[['a','changed','>',1]],[['a']],[['a',8],['b',9]]] "
                                         "[2,2,[" A1 "],[['a',8,2,1,2],['b',9,2,2,1]]];"
                                         "4 5 ok list - 1 [2,[['a',8,2,1,2]]]; 6 7 ok read-at a 1 7");
    assert_true(is_valid(h));
    for (uint32_t op = 0; op < h->count; op++) {
        change_each_part(h, &h->result[op], true);
        change_each_part(h, &h->argument[op], false);
    }
    history_free(h);
}

#define WRITES "0 1 ok write k 1 [2,null,null]; 2 3 ok write k 2 [5,null,null];"

static void old_reads_return_the_value_of_their_revision(void **state) {
    expect_all("old-reads", (const struct example[]){
                                {WRITES "8 9 ok write k 9 [9,4,1]", VERDICT_VALID, "1 read"},
                                {WRITES "8 9 ok write k 9 [9,1,null]", VERDICT_VALID, "1 read"},
                                {WRITES "8 9 ok write k 9 [9,4,2]", VERDICT_INVALID, "is 1, in revision 2"},
                                {WRITES "8 9 ok write k 9 [9,5,1]", VERDICT_INVALID, "is 2, in revision 5"},
                                {WRITES "8 9 ok write k 9 [9,4,null]", VERDICT_INVALID, "read null"},
                                {WRITES "8 9 ok write k 9 [9,1,1]", VERDICT_INVALID, "was not written"},
                                {WRITES "4 5 info write k 3 null; 8 9 ok write k 9 [9,6,3]", VERDICT_VALID, ""},
                                {WRITES "4 5 info write k 3 null; 8 9 ok write k 9 [9,5,3]", VERDICT_INVALID, ""},
                                {WRITES "4 5 fail write k 3 null; 8 9 ok write k 9 [9,6,3]", VERDICT_INVALID, ""},
                                {WRITES "8 9 ok read k null 2", VERDICT_UNKNOWN, "no reads of old revisions"},
                                {"0 1 ok write k 1 1", VERDICT_UNKNOWN, "each write must"},
                                {},
                            });
}

#define REGISTER "0 10 ok register a 7 [1,1000];"
#define GONE " ok watch - 1 [2,[[1,'a',7],[2,'a',null]]]"

static void a_registered_key_lives_for_its_ttl(void **state) {
    expect_all("watch", (const struct example[]){
                            {REGISTER "800 899" GONE, VERDICT_INVALID, "early: \"a\" vanished in revision 2"},
                            {REGISTER "800 900" GONE, VERDICT_VALID, "1 key expired"},
                            {REGISTER "500 510 ok put b 8 3; 5000 5010" GONE, VERDICT_INVALID, "early: "},
                            {REGISTER "20 30 ok remove a null 2; 40 50" GONE, VERDICT_VALID, ""},
                            {REGISTER "20 30 info remove a null null; 40 50" GONE, VERDICT_VALID, ""},
                            {REGISTER "20 30 fail remove a null null; 40 50" GONE, VERDICT_INVALID, "early: "},
                            /* Nobody saw revision 2, in which the key may have got another lease. */
                            {REGISTER "40 50 ok watch - 3 [3,[[3,'a',null]]]", VERDICT_VALID, ""},
                            {"0 10 ok register a 7 1; 40 50" GONE, VERDICT_VALID, ""},
                            {},
                        });
}

static void a_registered_key_does_not_live_forever(void **state) {
    const char *soon = REGISTER "20 30 ok watch - 1 [1,[[1,'a',7]]]; 13010 13020 ok list - null [1,[['a',7]]]";
    const char *late = REGISTER "20 30 ok watch - 1 [1,[[1,'a',7]]]; 13011 13020 ok list - null [1,[['a',7]]]";
    enum { IN_TIME, ENDLESS, AFTER_FAULT, NOT_FINAL, CASES };
    for (int i = 0; i < CASES; i++) {
        struct history *h = by_hand(i == IN_TIME ? soon : late);
        h->final_phase[2] = i != NOT_FINAL;
        if (i == AFTER_FAULT) history_fault_end(h, history_fault_start(h, 0, "kill", "n1", "#000000"), NS_PER_S, 1, 1);
        expect_result(checker_find("watch")->check, h, i == ENDLESS ? VERDICT_INVALID : VERDICT_VALID,
                      i == ENDLESS ? "endless: " : "", 0);
    }
}

#define KEPT                                                                                                           \
    "0 10 ok grant l 1000 [1000,1]; 400 410 ok keepalive l null 1000; 800 810 ok keepalive l null 1000;"               \
    "1200 1210 ok keepalive l null 1000;"
#define LOST KEPT "1600 3000 info keepalive l null null; 3050 3060 ok keepalive l null 0"

static void a_lease_is_lost_only_if_its_holder_asked_in_time(void **state) {
    expect_all(
        "kept-alive",
        (const struct example[]){
            {KEPT, VERDICT_VALID, "kept 1 lease"},
            {LOST, VERDICT_INVALID, "last renewed at 1.2 s for 1 s, and 2 later requests"},
            {KEPT "1600 3000 info keepalive l null null; 2500 2510 ok read l null 0", VERDICT_INVALID, "expired by"},
            {KEPT "1600 1601 fail keepalive l null null; 2000 2001 fail keepalive l null null;"
                  "2300 2310 ok read l null 0",
             VERDICT_INVALID, "expired by"},
            {KEPT "1800 3000 info keepalive l null null; 3050 3060 ok keepalive l null 0", VERDICT_VALID, ""},
            {KEPT "1600 1601 fail keepalive l null null; 2300 2310 ok read l null 0", VERDICT_VALID, ""},
            {KEPT "2500 2510 ok read l null 0", VERDICT_VALID, ""},
            {KEPT "1300 1400 info revoke l null null; 1600 1610 ok keepalive l null 0", VERDICT_VALID, ""},
            {KEPT "1600 3000 info keepalive l null null; 3050 3060 ok keepalive l null 1000", VERDICT_VALID, ""},
            {KEPT "1600 3000 info keepalive l null null; 9000 9010 ok read l null 0", VERDICT_UNKNOWN, "in vain"},
            {KEPT "1600 3000 info keepalive l null null; 1700 1710 ok read l null 1", VERDICT_UNKNOWN, "in vain"},
            {KEPT "1600 3000 info keepalive l null null; 3100 3110 ok read l null 1", VERDICT_VALID, ""},
            {"0 10 ok grant l 1000 [1000,1]; 400 410 ok keepalive l null 1000", VERDICT_UNKNOWN, "no leases renewed"},
            {},
        });
}

static void a_lease_that_expires_while_harrow_is_late_is_unknown(void **state) {
    for (uint64_t late_s = 0; late_s <= 4; late_s += 2) {
        struct history *h = by_hand(LOST);
        history_sample(h, (struct sample){late_s * NS_PER_S, SAMPLE_LATE, NODE_NONE, .text = NO_STRING});
        expect_result(checker_find("kept-alive")->check, h, late_s == 2 ? VERDICT_UNKNOWN : VERDICT_INVALID, "expired",
                      0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_rule_of_revisions_is_enforced),
        cmocka_unit_test(only_updates_of_unknown_outcome_explain_other_changes),
        cmocka_unit_test(revisions_looks_at_every_part_of_every_answer),
        cmocka_unit_test(old_reads_return_the_value_of_their_revision),
        cmocka_unit_test(a_registered_key_lives_for_its_ttl),
        cmocka_unit_test(a_registered_key_does_not_live_forever),
        cmocka_unit_test(a_lease_is_lost_only_if_its_holder_asked_in_time),
        cmocka_unit_test(a_lease_that_expires_while_harrow_is_late_is_unknown),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
