/* What Jepsen leaves beside its history.edn, and means by it: its history.txt, the workloads that call transactions
 * reads and writes; and that no way through the formats changes a history. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/history/formats.h"
#include "tests/history/histories.h"

#define TXT_EVENT(process, type, f, value) process "\t:" type "\t:" f "\t" value

static const char history_txt[] = TXT_EVENT("0", "invoke", "write", "[1 2]") "\n"    /**/
    TXT_EVENT(":nemesis", "info", "start", "[:isolated {\"n1\" #{\"n2\"}}]") "\n"    /**/
    TXT_EVENT("0", "info", "write", "[1 2]") "\t:timeout\n"                          /**/
    TXT_EVENT("1", "invoke", "cas", "[1 [2 3]]") "\n"                                /**/
    TXT_EVENT("1", "fail", "cas", "[1 [2 3]]") "\tjava.lang.Exception: {no \"idea\n" /**/
    TXT_EVENT("1", "invoke", "read", "[1 nil]") "\n"                                 /**/
    TXT_EVENT("1", "ok", "read", "[1 2]") "\n";

static void jepsens_history_txt_says_the_same_as_its_edn(void **state) {
    assert_format_says(
        history_txt, FORMAT_GUESS,
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"key\":\"1\",\"value\":2}\n"
        "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"start\",\"fault\":0,\"name\":\"nemesis\","
        "\"value\":\"[:isolated {\\\"n1\\\" #{\\\"n2\\\"}}]\"}\n"
        "{\"process\":0,\"type\":\"info\",\"f\":\"write\",\"key\":\"1\",\"value\":2,\"error\":\"timeout\"}\n"
        "{\"process\":1,\"type\":\"invoke\",\"f\":\"cas\",\"key\":\"1\",\"value\":[2,3]}\n"
        "{\"process\":1,\"type\":\"fail\",\"f\":\"cas\",\"key\":\"1\",\"value\":[2,3],"
        "\"error\":\"java.lang.Exception: {no \\\"idea\"}\n"
        "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"key\":\"1\",\"value\":null}\n"
        "{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"key\":\"1\",\"value\":2}\n");
}

/* Jepsen's long-fork calls them reads and writes; its bank reads a map. */
static void reads_and_writes_of_micro_operations_are_transactions(void **state) {
    assert_format_says("{:process 0 :type :invoke :f :write :value [[:w 3 1]]}\n"
                       "{:process 0 :type :ok :f :write :value [[:w 3 1]]}\n"
                       "{:process 1 :type :invoke :f :read :value [[:r 3 nil] [:r 4 nil]]}\n"
                       "{:process 1 :type :ok :f :read :value [[:r 3 1] [:r 4 nil]]}\n"
                       "{:process 1 :type :invoke :f :read :value nil}\n"
                       "{:process 1 :type :ok :f :read :value {\"r\" 3, \"w\" 4}}\n",
                       FORMAT_EDN,
                       "{\"process\":0,\"type\":\"invoke\",\"f\":\"txn\",\"value\":[[\"w\",3,1]]}\n"
                       "{\"process\":0,\"type\":\"ok\",\"f\":\"txn\",\"value\":[[\"w\",3,1]]}\n"
                       "{\"process\":1,\"type\":\"invoke\",\"f\":\"txn\",\"value\":[[\"r\",3,null],[\"r\",4,null]]}\n"
                       "{\"process\":1,\"type\":\"ok\",\"f\":\"txn\",\"value\":[[\"r\",3,1],[\"r\",4,null]]}\n"
                       "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"value\":null}\n"
                       "{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":[[\"r\",3],[\"w\",4]]}\n");
}

#define EDN(process, type, f, value) "{:process " process " :type :" type " :f :" f " :value " value "}\n"
#define JSON(process, type, f, value)                                                                                  \
    "{\"process\":" process ",\"type\":\"" type "\",\"f\":\"" f "\",\"value\":" value "}\n"
#define TXT(process, type, f, value) TXT_EVENT(process, type, f, value) "\n"
#define WRITES(EVENT, invoked, ended) EVENT("0", "invoke", "write", invoked) EVENT("0", "ok", "write", ended)

static void assert_value_is(const struct history *h, struct value v, const char *json) {
    struct buffer said = {};
    history_value_print(h, v, &said);
    buffer_append(&said, "", 1);
    assert_string_equal((const char *)said.data, json);
    buffer_free(&said);
}

/* knossos and Jepsen go by the value of an ok; that of the invocation may have been a guess. */
static void an_operation_did_what_its_ok_says(void **state) {
    static const struct {
        enum history_format format;
        const char *text, *argument, *result;
    } completions[] = {
        {FORMAT_EDN, WRITES(EDN, "5", "6"), "6", "null"},
        {FORMAT_JEPSEN_TXT, WRITES(TXT, "5", "6"), "6", "null"},
        {FORMAT_JSONL, WRITES(JSON, "null", "\"a\""), "\"a\"", "null"},
        {FORMAT_EDN, WRITES(EDN, "[nil 7]", "[1 7]"), "[1,7]", "null"},
        {FORMAT_EDN, EDN("0", "invoke", "cas", "nil") EDN("0", "ok", "cas", "[1 2]"), "[1,2]", "null"},
        {FORMAT_EDN, EDN("0", "invoke", "add", "nil") EDN("0", "ok", "add", "3"), "3", "null"},
        {FORMAT_EDN, EDN("0", "invoke", "write", "nil") EDN("0", "info", "write", "6"), "6", "null"},
        /* Nothing new is said, or something else. */
        {FORMAT_JSONL, WRITES(JSON, "5", "6"), "5", "6"},
        {FORMAT_JSONL, WRITES(JSON, "5", "null"), "5", "null"},
        {FORMAT_JSONL, WRITES(JSON, "5", "\"OK\""), "5", "\"OK\""},
        {FORMAT_EDN, WRITES(EDN, "\"a\"", "true"), "\"a\"", "\"true\""},
        {FORMAT_EDN, WRITES(EDN, "true", "false"), "\"false\"", "null"},
        {FORMAT_EDN, EDN("0", "invoke", "cas", "[1 2]") EDN("0", "ok", "cas", "true"), "[1,2]", "\"true\""},
        {FORMAT_EDN, EDN("0", "invoke", "write", "5") EDN("0", "info", "write", "6"), "5", "null"},
        {FORMAT_JSONL, JSON("0", "invoke", "write", "5") JSON("0", "fail", "write", "6"), "5", "null"},
    };
    for (size_t i = 0; i < sizeof completions / sizeof *completions; i++) {
        struct history *h = format_imported(completions[i].text, completions[i].format, nullptr);
        assert_value_is(h, h->argument[0], completions[i].argument);
        assert_value_is(h, h->result[0], completions[i].result);
        history_free(h);
    }
}

/* Somebody's remark between operations, a process that is a name, a fault without a process. */
static void an_info_of_no_operation_is_no_operation(void **state) {
#define OPERATION "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}\n"
    assert_format_says(JSON("9", "info", "log", "\"begins\"") JSON("\"a\"", "invoke", "write", "1") /**/
                       "{\"type\":\"info\",\"f\":\"start\"}\n" JSON("9", "info", "log", "\"ends\""),
                       FORMAT_JSONL, OPERATION);
    assert_format_says(EDN("9", "info", "log", "1") EDN(":a", "invoke", "write", "1"), FORMAT_EDN, OPERATION);
    static const char *const notes[] = {EDN("9", "info", "log", "2"), EDN(":b", "info", "log", "2"),
                                        "{:type :info :f :log :value 2}"};
    for (size_t i = 0; i < sizeof notes / sizeof *notes; i++) {
        char *text = xformat("%s%s", EDN("0", "invoke", "write", "1"), notes[i]);
        struct history *h = format_imported(text, FORMAT_EDN, nullptr);
        assert_int_equal(h->count, 1);
        assert_string_equal(history_text(h, h->samples[0].text), "log 2");
        free(text);
        history_free(h);
    }
#undef OPERATION
}

/* In JSON, too, an index says that the events are in their order; Elle's samples count for each process by itself. */
static void an_index_decides_the_order_whatever_the_times_are(void **state) {
#define INDEXED(process, type, time, index)                                                                            \
    "{\"process\":" process ",\"type\":\"" type "\",\"f\":\"read\",\"time\":" time ",\"index\":" index "}\n"
    struct history *h = format_imported(INDEXED("0", "invoke", "9.5", "0") INDEXED("0", "ok", "9.25", "1")
                                            INDEXED("0", "invoke", "10.5", "2"),
                                        FORMAT_JSONL, nullptr);
    assert_int_equal(h->invoke_ns[0], 9500000000);
    assert_int_equal(h->complete_ns[0], 9500000001);
    assert_int_equal(h->invoke_ns[1], 10500000000);
    history_free(h);
    h = format_imported("{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"time\":9}\n"
                        "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"time\":5}\n" INDEXED("0", "ok", "20", "2"),
                        FORMAT_JSONL, nullptr);
    assert_int_equal(h->invoke_ns[1], 10);
    history_free(h);
#undef INDEXED
    h = format_imported("{:process 0 :type :invoke :f :read :index 1}{:process 0 :type :ok :f :read :index 2}"
                        "{:process 1 :type :invoke :f :read :index 1}{:process 1 :type :ok :f :read :index 2}",
                        FORMAT_EDN, nullptr);
    assert_int_equal(h->count, 2);
    history_free(h);
}

static void only_a_field_of_the_event_is_its_index(void **state) {
    static const char *const fields[] = {"\"index\":0", "\"log\":{\"index\":0}"};
    for (size_t nested = 0; nested < 2; nested++) {
        struct buffer text = {};
        buffer_printf(&text, "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"time\":5,%*s%s}\n", nested ? 0 : 5000,
                      "", fields[nested]);
        buffer_printf(&text, "{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"time\":5}\n");
        buffer_append(&text, "", 1);
        struct history *h = format_imported((const char *)text.data, FORMAT_JSONL, nullptr);
        assert_int_equal(h->complete_ns[0], nested ? 5 : 6);
        history_free(h);
        buffer_free(&text);
    }
}

static void a_process_that_goes_on_after_an_info_is_another(void **state) {
    struct history *h = format_imported(JSON("0", "invoke", "write", "1") JSON("0", "info", "write", "1")     /**/
                                        JSON("0", "invoke", "write", "2") JSON("1", "invoke", "write", "3")   /**/
                                        JSON("0", "info", "write", "2") "{\"process\":0,\"type\":\"invoke\"," /**/
                                                                        "\"value\":[[\"append\",1,1],[\"r\",2,null]]}",
                                        FORMAT_JSONL, nullptr);
    static const uint32_t processes[] = {0, 2, 1, 3};
    assert_int_equal(h->count, 4);
    for (uint32_t op = 0; op < 4; op++) assert_int_equal(h->process[op], processes[op]);
    assert_int_equal(h->f[3], OP_TXN); /* it says no function, but its value does */
    history_free(h);
}

static void keys_in_values_are_found_though_some_operation_says_none(void **state) {
    static const char keyed[] = "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"key\":\"7\",\"value\":1}\n"
                                "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"key\":\"x\",\"value\":null}\n"
                                "{\"process\":2,\"type\":\"invoke\",\"f\":\"read\",\"key\":\"x\",\"value\":null}\n";
    assert_format_says(EDN("0", "invoke", "write", "[7 1]") EDN("1", "invoke", "read", "[:x nil]")
                           EDN("2", "invoke", "read", "nil"),
                       FORMAT_EDN, keyed);
    assert_format_says(JSON("0", "invoke", "write", "[7,1]") JSON("1", "invoke", "read", "[\"x\",null]")
                           JSON("2", "invoke", "read", "null"),
                       FORMAT_JSONL, keyed);
}

#define ENDS(f, invoked, ended) JSON("0", "invoke", f, invoked) JSON("0", "ok", f, ended)

/* What a system answered is no other argument, if the arguments were read. */
static void an_answer_of_the_system_is_no_argument(void **state) {
    static const struct {
        const char *text, *first_argument;
    } histories[] = {
        {ENDS("add", "5", "1") ENDS("add", "6", "1") ENDS("read", "null", "[5,6]"), "5"},       /* how many are new */
        {ENDS("append", "5", "1") ENDS("append", "6", "2") ENDS("read", "null", "[5,6]"), "5"}, /* how many there are */
        {ENDS("write", "5", "1") ENDS("read", "null", "5") ENDS("write", "6", "1") ENDS("read", "null", "6"), "5"},
        {ENDS("enqueue", "5", "17") ENDS("enqueue", "6", "18") ENDS("dequeue", "null", "6")
             ENDS("dequeue", "null", "5"),
         "5"},
        {ENDS("enqueue", "5", "17") ENDS("dequeue", "null", "17"), "17"},
        {ENDS("write", "5", "6") ENDS("read", "null", "5"), "5"},
        {ENDS("add", "1", "2") ENDS("read", "null", "2"), "1"},
        {ENDS("add", "3", "3") ENDS("add", "1", "4") ENDS("add", "1", "5") ENDS("read", "null", "5"),
         "3"}, /* the sum */
    };
    for (size_t i = 0; i < sizeof histories / sizeof *histories; i++) {
        struct history *h = format_imported(histories[i].text, FORMAT_JSONL, nullptr);
        assert_value_is(h, h->argument[0], histories[i].first_argument);
        history_free(h);
    }
}

/* Jepsen's test of etcd has [key [version value]]. */
static void values_with_versions_go_without_where_one_is_not_known(void **state) {
    static const char known[] = EDN("0", "invoke", "write", "[nil 5]") EDN("0", "ok", "write", "[1 5]") /**/
        EDN("0", "invoke", "cas", "[nil [5 6]]") EDN("0", "ok", "cas", "[2 [5 6]]")                     /**/
        EDN("0", "invoke", "read", "[nil nil]") EDN("0", "ok", "read", "[2 6]");
    static const struct {
        const char *more, *write, *cas, *read;
    } histories[] = {
        {"", "[1,5]", "[[1,5],[2,6]]", "[2,6]"},
        {EDN("1", "invoke", "write", "[nil 9]") EDN("1", "fail", "write", "[nil 9]"), "[1,5]", "[[1,5],[2,6]]",
         "[2,6]"},
        {EDN("1", "invoke", "write", "[nil 9]") EDN("1", "info", "write", "[nil 9]"), "5", "[5,6]", "6"},
    };
    for (size_t i = 0; i < sizeof histories / sizeof *histories; i++) {
        char *text = xformat("%s%s", known, histories[i].more);
        struct history *h = format_imported(text, FORMAT_EDN, nullptr);
        assert_value_is(h, h->argument[0], histories[i].write);
        assert_value_is(h, h->argument[1], histories[i].cas);
        assert_value_is(h, h->result[2], histories[i].read);
        free(text);
        history_free(h);
    }
    assert_format_says(EDN("0", "invoke", "read", "[nil nil]") EDN("0", "ok", "read", "[nil nil]"), FORMAT_EDN,
                       JSON("0", "invoke", "read", "null") JSON("0", "ok", "read", "null"));
}

/* Whatever format it came from, it comes back equal from either that harrow writes. */
static void every_format_survives_the_way_through_every_other(void **state) {
    static const char etcd_log[] = "INFO  jepsen.util - 3 :invoke :write 4\n"
                                   "INFO  jepsen.util - 3 :info :write :timed-out\n";
    static const char store[] = "{:process 0, :type :invoke, :f :append, :key \"k\", :value \"a\"}\n";
    static const char elle[] = "{:type :ok :value [[:append :x 1] [:r :y [1 2]]]}\n{:type :ok :value [[:r :x nil]]}\n";
    const char *const texts[] = {etcd_log, history_txt, elle, store,
                                 "{\"process\":7,\"type\":\"invoke\",\"f\":\"add\",\"key\":3,\"value\":1}\n"};
    static const enum history_format written[] = {FORMAT_JSONL, FORMAT_EDN};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct history *first = format_imported(texts[i], FORMAT_GUESS, nullptr), *h = first;
        for (size_t step = 0; step < 4; step++) { /* jsonl, edn, edn, jsonl */
            enum history_format format = written[step == 1 || step == 2];
            struct error why = {};
            struct history *again = history_new();
            struct bytes text = format_exported(h, format);
            if (history_import(text, "h", FORMAT_GUESS, again, nullptr, &why)) fail_msg("%s", why.text);
            if (!histories_equal(first, again, &why)) fail_msg("text %d, step %d: %s", (int)i, (int)step, why.text);
            free_format_text(text);
            if (h != first) history_free(h);
            h = again;
        }
        history_free(h);
        history_free(first);
    }
}

static const char register_txt[] = TXT_EVENT("0", "invoke", "write", "12") "\n" /**/
    TXT_EVENT("0", "info", "write", "12") "\ttimed out\n"                       /**/
    TXT_EVENT("1", "invoke", "read", "nil") "\n" TXT_EVENT("1", "ok", "read", "12") "\n";

/* A line that is not whole is left out. */
static void a_history_txt_that_is_cut_anywhere_is_a_shorter_history(void **state) {
    struct history *whole = format_imported(register_txt, FORMAT_JEPSEN_TXT, nullptr), *h = history_new();
    for (size_t size = 0; size < sizeof register_txt - 1; size++) {
        struct error e = {};
        struct import_result result;
        if (history_import(bytes_of(register_txt, size), "h", FORMAT_JEPSEN_TXT, h, &result, &e))
            fail_msg("cut at %d: %s", (int)size, e.text);
        if (!history_begins_with(whole, h, h->count, &e)) fail_msg("cut at %d: %s", (int)size, e.text);
        bool whole_line =
            size == 0 || register_txt[size - 1] == '\n' || (size > 3 && !memcmp(register_txt + size - 3, "nil", 3));
        whole_line |= size == sizeof register_txt - 2; /* no longer number begins with 12 */
        assert_int_equal(result.cut_short, !whole_line);
    }
    history_free(whole);
    history_free(h);
}

static void what_a_history_txt_cannot_say_is_refused_with_its_line(void **state) {
    static const char *const refused[][2] = {
        {TXT_EVENT("0", "invoke", "read", "nil") "\n" TXT_EVENT("1", "ok", "read", "1") "\n",
         "h:2: client 1 has no open operation that this ok could end; the invoke event is missing"},
        {"0\t:invoke\n", "h:1: the line ends too early"},
        {TXT_EVENT("0", "begin", "read", "nil") "\n", "h:1: the type must be invoke, ok, fail or info"},
        {TXT_EVENT("0", "invoke", "write", "[1") "\n", "h:1: the text ends in the middle of a value"},
    };
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        struct history *h = history_new();
        struct error e = {};
        assert_int_equal(history_import(bytes_str(refused[i][0]), "h", FORMAT_JEPSEN_TXT, h, nullptr, &e), -1);
        assert_memory_equal(e.text, refused[i][1], strlen(refused[i][1]));
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jepsens_history_txt_says_the_same_as_its_edn),
        cmocka_unit_test(reads_and_writes_of_micro_operations_are_transactions),
        cmocka_unit_test(an_operation_did_what_its_ok_says),
        cmocka_unit_test(an_answer_of_the_system_is_no_argument),
        cmocka_unit_test(values_with_versions_go_without_where_one_is_not_known),
        cmocka_unit_test(an_info_of_no_operation_is_no_operation),
        cmocka_unit_test(an_index_decides_the_order_whatever_the_times_are),
        cmocka_unit_test(only_a_field_of_the_event_is_its_index),
        cmocka_unit_test(a_process_that_goes_on_after_an_info_is_another),
        cmocka_unit_test(keys_in_values_are_found_though_some_operation_says_none),
        cmocka_unit_test(every_format_survives_the_way_through_every_other),
        cmocka_unit_test(a_history_txt_that_is_cut_anywhere_is_a_shorter_history),
        cmocka_unit_test(what_a_history_txt_cannot_say_is_refused_with_its_line),
    };
    return cmocka_run_group_tests_name("jepsen", tests, nullptr, nullptr);
}
