/* Tests the reader of HTTP requests, with streams that arrive in pieces of every size. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <sys/param.h>

#include <cmocka.h>

#include "nemesis/streams/internal.h"

static void expect_requests(const char *stream, uint32_t count, const char *last_method, const char *last_path) {
    for (size_t step = 1, size = strlen(stream); step <= size; step++) {
        struct request_reader *r = request_reader_new();
        struct request_heads heads = {};
        uint32_t found = 0;
        for (size_t at = 0; at < size; at += step) {
            heads = request_reader_read(r, bytes_of(stream + at, MIN(step, size - at)));
            found += heads.count;
        }
        assert_int_equal(found, count);
        assert_string_equal(heads.method, last_method);
        assert_string_equal(heads.path, last_path);
        request_reader_free(r);
    }
}

static uint32_t requests_in(const char *piece) {
    struct request_reader *r = request_reader_new();
    uint32_t count = request_reader_read(r, bytes_str(piece)).count;
    request_reader_free(r);
    return count;
}

static void any_token_is_a_method(void **state) {
    expect_requests("LIST /v1/keys?a HTTP/1.1\r\n\r\n", 1, "LIST", "/v1/keys");
    expect_requests("\r\nx-Do_it.2! /a HTTP/1.0\r\n\r\n", 1, "x-Do_it.2!", "/a");
    expect_requests("OPTIONS * HTTP/1.1\r\n\r\n", 1, "OPTIONS", "*");
    expect_requests("CONNECT db:443 HTTP/1.1\r\n\r\n", 1, "CONNECT", "db:443");
}

static void a_method_begins_where_the_previous_body_ends(void **state) {
    expect_requests("BAN /a HTTP/1.1\r\nContent-Length: 21\r\n\r\nGET /b HTTP/1.1\r\n\r\nxy"
                    "PUT /c HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n"
                    "GET /d HTTP/1.1\r\n\r\n"
                    "LIST /e HTTP/1.1\r\n\r\nNEXT /incomplete",
                    4, "LIST", "/e");
}

static void other_protocols_have_no_requests(void **state) {
    assert_int_equal(requests_in("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), 0);
    assert_int_equal(requests_in("SET /key\r\n\r\n"), 0);
    assert_int_equal(requests_in("INVITE sip:bob SIP/2.0\r\n\r\n"), 0);
    assert_int_equal(requests_in("\x16\x03 / HTTP/1.1\r\n\r\n"), 0);
    assert_int_equal(requests_in(" / HTTP/1.1\r\n\r\n"), 0);

    char word[1000] = "";
    memset(word, 'A', 900);
    string_append(word, sizeof word, " / HTTP/1.1\r\n\r\n");
    assert_int_equal(requests_in(word), 0);
}

static void a_reader_that_joins_within_a_body_finds_the_next_request(void **state) {
    static const char *const tails[] = {"42", "two words", "{\"a\": 1}"};
    for (size_t i = 0; i < sizeof tails / sizeof *tails; i++) {
        struct request_reader *r = request_reader_new();
        assert_int_equal(request_reader_read(r, bytes_str(tails[i])).count, 0);
        request_reader_note_answer(r);
        struct request_heads heads = request_reader_read(r, bytes_str("PUT / HTTP/1.1\r\nContent-Length: 2\r\n\r\n"));
        assert_int_equal(heads.count, 1);
        assert_string_equal(heads.method, "PUT");

        request_reader_note_answer(r); /* such as "100 Continue" */
        assert_string_equal(request_reader_read(r, bytes_str("42LIST / HTTP/1.1\r\n\r\n")).method, "LIST");
        request_reader_free(r);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_token_is_a_method),
        cmocka_unit_test(a_method_begins_where_the_previous_body_ends),
        cmocka_unit_test(other_protocols_have_no_requests),
        cmocka_unit_test(a_reader_that_joins_within_a_body_finds_the_next_request),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
