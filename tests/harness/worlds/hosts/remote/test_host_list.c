/* Tests the parsing of --hosts and --connect. */
/* Tier: check */
#include "harness/worlds/hosts/remote/connect.h"

#include <setjmp.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

/* Compares with the error, or with "NAME|FOLDER|WORD|WORD...;" for each host. */
static void expect_hosts(const char *hosts, const char *connect, const char *expected) {
    struct error e;
    struct buffer got = {};
    struct host_list *list = host_list_parse(hosts, connect, &e);
    if (!list) buffer_printf(&got, "%s", strstr(e.text, ": ") + 2);
    for (uint32_t i = 0; list && i < list->count; i++) {
        buffer_printf(&got, "%s|%s", list->host[i].name, list->host[i].folder ? list->host[i].folder : "");
        for (char **word = list->host[i].command; *word; word++) buffer_printf(&got, "|%s", *word);
        buffer_printf(&got, ";");
    }
    buffer_append(&got, "", 1);
    assert_string_equal((char *)got.data, expected);
    buffer_free(&got);
    host_list_free(list);
}

static void expect_file(struct bytes text, const char *expected) {
    char path[32];
    int fd = memfd_create("hosts", 0);
    assert_int_equal(write(fd, text.data, text.size), text.size);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    expect_hosts(path, "go", expected);
    close(fd);
}

static void names_stay_text(void **state) {
    expect_hosts("-oX=$(y) 'z", nullptr, "-oX=$(y) 'z||ssh|-T|-o|BatchMode=yes|--|-oX=$(y) 'z|sh;");
    expect_hosts("a, b {} ", "k 'x y' n={} --", "a||k|x y|n=a|--|sh;b {}||k|x y|n=b {}|--|sh;");
    expect_hosts("pod/a", "k", "pod/a||k|pod/a|sh;");
    expect_hosts("-a", "ssh -F c", "ssh would take the name '-a' for an option; put -- before {}");
}

static void files_of_all_editors_give_the_same_hosts(void **state) {
    const char *const files[] = {"a\nb '/x y'\nc - k {}\n", "\uFEFFa\r\nb \"/x y\"\r\nc - k {}",
                                 "# it's\n\n  a # first\n\t\nb\t/x\\ y \rc '' k c\r"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        expect_file(bytes_str(files[i]), "a||go|a|sh;b|/x y|go|b|sh;c||k|c|sh;");
}

static void mistakes_are_named(void **state) {
    expect_hosts("a,,b", nullptr, "a host has no name");
    expect_hosts("a,a", nullptr, "'a' is listed twice; list it once, since nodes can share a host");
    expect_hosts("./no/hosts", nullptr, "No such file or directory");
    expect_hosts("a", " ", "expected a command, such as 'kubectl exec -i {} --'");
    expect_file(bytes_str("a\r\n\r\nb 'c\r\n"), "line 3: the quote ' is not closed");
    expect_file(bytes_str("a,b\n"), "line 1: the name has a comma; write one host on each line");
    expect_file(bytes_str("# none\n"), "the file lists no host");
    expect_file(bytes_of("\xff\xfe"
                         "a\0\n\0",
                         6),
                "this is not text in UTF-8; save the file as that");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_stay_text),
        cmocka_unit_test(files_of_all_editors_give_the_same_hosts),
        cmocka_unit_test(mistakes_are_named),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
