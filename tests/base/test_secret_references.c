/* References in place of secrets. Masking holds for the whole process, so each test has its own values. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/secret_references.h"
#include "base/secrets.h"

static void add(struct secret_set *s, const char *name, const char *value) {
    secret_set_add(s, name, bytes_str(value));
    secrets_add(bytes_str(value));
}

static void expect_resolved(const struct secret_set *s, const char *text, const char *wanted) {
    struct buffer resolved = {};
    secrets_resolve(s, bytes_str(text), &resolved);
    assert_string_equal(buffer_text(&resolved), wanted);
    buffer_free(&resolved);
}

static void expect_concealed(struct secret_set *s, const char *label, const char *text, const char *wanted) {
    struct buffer concealed = {};
    secrets_conceal(s, label, bytes_str(text), (const char *[]){"orders", nullptr}, &concealed);
    assert_string_equal(buffer_text(&concealed), wanted);
    expect_resolved(s, wanted, text);
    buffer_free(&concealed);
}

static void values_and_their_parts_have_names(void **) {
    struct secret_set s = {};
    add(&s, "db/url", "db://shop:mango-55@db\n");
    add(&s, "a file", "tab\there \"and\"\r\nmore-7\n");
    add(&s, "user", "orders");
    expect_concealed(&s, "t", "x = \"db://shop:mango-55@db\\n\"", "x = \"<harrow-secret:db/url>\\n\"");
    expect_concealed(&s, "t", "-pmango-55 orders", "-p<harrow-secret:db/url:10:8> orders");
    expect_concealed(&s, "t", "\"tab\\9here \\\"and\\\"\\13\\nmore-7\\n\"", "\"<harrow-secret:a_file>\\n\"");
    secret_set_free(&s);
}

static void other_spellings_need_the_original_text(void **) {
    struct secret_set s = {}, later = {};
    add(&s, "p", "kiwi&plum");
    expect_concealed(&s, "t", "kiwi%26plum a2l3aSZwbHVt kiwi%26plum",
                     "<harrow-secret:t#1> <harrow-secret:t#2> <harrow-secret:t#1>");
    expect_concealed(&s, "derived", "a2l3aSZwbHVt", "<harrow-secret:t#2>");

    add(&later, "p", "lime&pear");
    char *missing = secrets_first_missing(&later, bytes_str("<harrow-secret:p> <harrow-secret:t#1>"));
    assert_string_equal(missing, "t#1");
    expect_concealed(&later, "t", "lime%26pear", "<harrow-secret:t#1>");
    free(missing);
    secret_set_free(&s);
    secret_set_free(&later);
}

static void odd_references_do_no_harm(void **) {
    static const char *const texts[] = {"<harrow-secret:",      "<harrow-secret:>",
                                        "<harrow-secret:p",     "<harrow-secret:p:1>",
                                        "<harrow-secret:p:1:>", "<harrow-secret:p:1:99999999999999999999>"};
    struct secret_set s = {};
    add(&s, "harrow", "harrow");
    add(&s, "p", "short-one");
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) expect_resolved(&s, texts[i], texts[i]);
    expect_resolved(&s, "<harrow-secret:p:6:50>|<harrow-secret:p:50:1>", "one|");

    struct buffer again = {};
    secrets_conceal(&s, "t", bytes_str("<harrow-secret:harrow>"), nullptr, &again);
    assert_string_equal(buffer_text(&again), "<harrow-secret:harrow>");
    buffer_free(&again);
    secret_set_free(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(values_and_their_parts_have_names),
                                       cmocka_unit_test(other_spellings_need_the_original_text),
                                       cmocka_unit_test(odd_references_do_no_harm)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
