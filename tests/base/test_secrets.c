/* Which texts harrow masks. Secrets hold for the whole process, so each test has its own. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/secrets.h"
#include "base/text.h"

static enum secret_coverage add(const char *value) {
    return secrets_add(bytes_str(value));
}

static void expect_masked(const char *text, const char *wanted) {
    char *copy = xstrdup(text);
    secrets_hide(copy, strlen(copy));
    assert_string_equal(copy, wanted);
    free(copy);
}

/* Expects only asterisks between the brackets, wherever two writes divide the text. */
static void expect_gone(const char *form) {
    char *text = xformat("<%s>", form), *wanted = xstrdup(text);
    memset(wanted + 1, '*', strlen(form));
    for (size_t cut = 0; cut <= strlen(text); cut++) {
        struct secret_stream stream = {};
        struct buffer all = {};
        struct bytes first = secret_stream_pass(&stream, bytes_of(text, cut), false);
        buffer_append(&all, first.data, first.size);
        struct bytes second = secret_stream_pass(&stream, bytes_str(text + cut), true);
        buffer_append(&all, second.data, second.size);
        assert_string_equal(buffer_text(&all), wanted);
        buffer_free(&all);
        secret_stream_free(&stream);
    }
    free(text);
    free(wanted);
}

static void without_secrets_nothing_is_copied_or_held(void **state) {
    struct secret_stream stream = {};
    struct bytes text = bytes_str("50%");
    assert_int_equal(add(" \n"), SECRET_MASKED);
    assert_false(secrets_exist());
    assert_ptr_equal(secret_stream_pass(&stream, text, false).data, text.data);
}

static void a_value_is_masked_inside_other_text(void **state) {
    assert_int_equal(add("walnut4417\n"), SECRET_MASKED);
    add("4417pecan");
    expect_masked("-pwalnut4417x walnut4417pecan walnut441", "-p**********x *************** walnut441");
}

static void escapes_are_masked(void **state) {
    static const char *const forms[] = {
        "o'k \"<&%41\\n/\té😀z",
        "o'k \\\"<&%41\\\\n\\/\\té😀z",                                  /* JSON */
        "o'k \\\"\\u003c\\u0026%41\\\\n/\\t\\u00e9\\ud83d\\ude00z",      /* JSON in ASCII */
        "o'k \\\\\\\"\\\\u003c&%41\\\\\\\\n/\\\\té😀z",                  /* JSON in JSON */
        "o%27k+%22%3C%26%2541%5Cn%2f%09%C3%A9%F0%9F%98%80z",             /* a URL */
        "o&apos;k &quot;&lt;&amp;%41\\n&#x2F;&#9;&#233;&#128512;z",      /* XML */
        "o'\\''k \"<&%41\\n/\té😀z",                                     /* set -x */
        "o'\"'\"'k \"<&%41\\n/\té😀z",                                   /* shlex.quote */
        "o\\'k\\ \\\"\\<\\&%41\\\\n/\\t\\303\\251\\xf0\\x9f\\x98\\x80z", /* printf %q */
        "o''k \"\"<&%41\\n/\té😀z",                                      /* SQL and CSV */
        "o'k \033[1;31m\"<&\033[m%41\\n/\té😀z",
    };
    add(forms[0]);
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) expect_gone(forms[i]);
}

static void base64_and_hex_are_masked(void **state) {
    add("k9?\?>>~~m");
    expect_gone("azk/Pz4+fn5t");
    expect_gone("azk_Pz4-fn5t");
    expect_gone("azk%2FPz4%2Bfn5t");
    expect_masked("OmsxOms5Pz8+Pn5+bSE=", "OmsxOm***********SE="); /* after 4 bytes */
    expect_masked("dTprOT8/Pj5+fm0=", "dTp***********0=");         /* after 2 */
    expect_masked("azk/Pz\n4+fn5t", "******\n******");
    expect_gone("6b393f3f3e3e7e7e6d");
    expect_gone("6B 39 3F 3F 3E 3E 7E 7E 6D");
}

static void lines_of_a_file_and_their_values_are_masked(void **state) {
    assert_int_equal(add("PASSWORD=\"two words1\"\r\n  token: cashew-9\nrequirepass almond77\n}\n"), SECRET_MASKED);
    expect_gone("token: cashew-9");
    expect_masked("two words1, cashew-9, almond77, PASSWORD }", "**********, ********, ********, PASSWORD }");
    add("db://shop:hazel555@host/x");
    add("{\"a\":{\"b\":\"pine nut8\",\"c\":1}}");
    expect_masked("hazel555 pine nut8", "******** *********");
}

static void short_and_common_values_are_reported(void **state) {
    assert_int_equal(add("1"), SECRET_NOT_MASKED);
    assert_int_equal(add("True"), SECRET_NOT_MASKED);
    assert_int_equal(add("PIN=123\nNAME=chestnut"), SECRET_NOT_MASKED);
    assert_int_equal(add("admin"), SECRET_MASKED_AS_WORD);
    assert_int_equal(add("5432"), SECRET_MASKED_AS_WORD);
    expect_masked("1 True 123 PIN=123", "1 True 123 *******");
    expect_masked("admin admins sysadmin \\nadmin %20admin", "***** admins sysadmin \\n***** %20*****");
    expect_masked(":5432 0.154321", ":**** 0.154321");
}

static void a_long_value_is_masked_also_if_it_is_cut(void **state) {
    struct buffer value = {};
    for (int i = 0; i < 40; i++) buffer_printf(&value, "é%dq", i);
    add(buffer_text(&value));
    expect_gone(buffer_text(&value));
    secrets_hide(value.data, 60);
    assert_true(strspn(buffer_text(&value), "*") >= 45);
    buffer_free(&value);
}

static void a_message_is_masked_before_it_is_cut(void **state) {
    add("macadamia31");
    char *text = xformat("%*smacadamia31", (int)sizeof(struct error) - 14, "");
    assert_non_null(strstr(message_text(bytes_str(text)).text, " ***"));
    free(text);
}

static void a_stream_holds_back_no_whole_line(void **state) {
    struct secret_stream stream = {};
    add("first line 1\nsecond line 2");
    assert_int_equal(secret_stream_pass(&stream, bytes_str("first line 1\n"), false).size, 13);
    assert_int_equal(secret_stream_pass(&stream, bytes_str("# seco"), false).size, 2);
    assert_int_equal(secret_stream_pass(&stream, bytes_str("\n"), false).size, 5);
    secret_stream_free(&stream);
}

static void a_value_is_masked_if_its_writer_stops_in_the_middle(void **state) {
    struct secret_stream stream = {};
    add("pistachio-88");
    assert_true(bytes_equal(secret_stream_pass(&stream, bytes_str("# pistac"), true), bytes_str("# ******")));
    assert_true(bytes_equal(secret_stream_pass(&stream, bytes_str("hio-88 pi"), true), bytes_str("****** pi")));
    secret_stream_free(&stream);
}

static void json_stays_valid(void **state) {
    struct buffer copy = {};
    add("nutmeg12");
    add("20261234");
    struct bytes masked = secrets_hidden_in_json(bytes_str("{\"\\\"nutmeg12\":[20261234,\"\\nutmeg12\"]}"), &copy);
    assert_true(bytes_equal(masked, bytes_str("{\"\\\"********\":[20261234,\"*********\"]}")));
    buffer_free(&copy);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_secrets_nothing_is_copied_or_held),
        cmocka_unit_test(a_value_is_masked_inside_other_text),
        cmocka_unit_test(escapes_are_masked),
        cmocka_unit_test(base64_and_hex_are_masked),
        cmocka_unit_test(lines_of_a_file_and_their_values_are_masked),
        cmocka_unit_test(short_and_common_values_are_reported),
        cmocka_unit_test(a_long_value_is_masked_also_if_it_is_cut),
        cmocka_unit_test(a_message_is_masked_before_it_is_cut),
        cmocka_unit_test(a_stream_holds_back_no_whole_line),
        cmocka_unit_test(a_value_is_masked_if_its_writer_stops_in_the_middle),
        cmocka_unit_test(json_stays_valid),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
