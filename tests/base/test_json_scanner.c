/* The tokens and fields of JSON text, also of text that is invalid or breaks off. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/json_scanner.h"

/* `kinds` has a letter for each token: n for a name, s for a string, 1 for a number, and a dot for any other. */
static void expect_tokens(const char *text, const char *kinds) {
    static const char letters[] = {
        [JSON_TOKEN_NAME] = 'n', [JSON_TOKEN_STRING] = 's', [JSON_TOKEN_NUMBER] = '1', [JSON_TOKEN_OTHER] = '.'};
    const char *next = text;
    struct json_token t;
    for (struct bytes rest = bytes_str(text); json_next_token(&rest, &t); next += t.text.size) {
        assert_ptr_equal(t.text.data, next);
        assert_int_equal(letters[t.kind], *kinds++);
    }
    assert_string_equal(next, "");
    assert_string_equal(kinds, "");
}

static void tokens_cover_any_text(void **state) {
    expect_tokens("{\"a\" :[-1.5e+3,\"\\\":1\"]}", ".n...1.s..");
    expect_tokens("[007,-,1.,NaN]", "...........");
    expect_tokens("\"cut\\", "s");
    expect_tokens("", "");
}

static void expect_id(const char *object, const char *value) {
    assert_true(bytes_equal(json_field_text(bytes_str(object), "id"), bytes_str(value)));
}

static void only_a_field_of_the_outermost_object_is_found(void **state) {
    expect_id("{\"value\": {\"id\": 1}, \"a\": \"id\", \"b\": \"{\\\"id\\\": 2\", \"id\" : 3 }\n", "3");
    expect_id("{\"x\": NaN, \"id\": {\"a\": [1, \"]\"]}, \"y\": 2}", "{\"a\": [1, \"]\"]}");
    expect_id("{\"id\": [1, ", "[1,");
    expect_id("{\"ids\": [{\"id\": 1}]}", "");
    expect_id("{\"id\":", "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tokens_cover_any_text),
        cmocka_unit_test(only_a_field_of_the_outermost_object_is_found),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
