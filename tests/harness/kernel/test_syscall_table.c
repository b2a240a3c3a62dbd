/* The table of system calls is complete, and its page in the docs is current. With HARROW_UPDATE=1, rewrites the page.
 * Run it in the root of the tree. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/kernel/kernel.h"
#include "tests/support.h"

#define PAGE "docs/internals/kernel.md"
#define FIRST_HEADING "## Emulated\n" /* the text before it is written by hand */
#define NUMBER_END 1024u
#define COLUMNS 120u

static void every_call_of_linux_is_in_the_table(void **state) {
    FILE *in = fopen("/usr/include/x86_64-linux-gnu/asm/unistd_64.h", "r");
    if (!in) in = fopen("/usr/include/asm/unistd_64.h", "r");
    if (!in) skip_because("the headers of Linux for x86-64 are not installed");
    char line[200], name[100];
    uint32_t number, found = 0;
    while (fgets(line, sizeof line, in)) {
        if (sscanf(line, "#define __NR_%99s %u", name, &number) != 2) continue;
        const struct kernel_syscall *call = kernel_syscall(number);
        assert_string_equal(call ? call->name : "missing", name);
        found++;
    }
    fclose(in);
    assert_true(found > 300);
}

static const char *group_of(const struct kernel_syscall *call) {
    if (call->kind == SYSCALL_UNSUPPORTED) return strerrorname_np(call->error);
    return call->kind == SYSCALL_NATIVE ? call->reason : "";
}

static int compare_calls(const void *a, const void *b) {
    const struct kernel_syscall *one = a, *other = b;
    int order = one->kind != other->kind ? (int)one->kind - (int)other->kind : strcmp(group_of(one), group_of(other));
    return order ? order : strcmp(one->name, other->name);
}

static void write_calls(struct buffer *out) {
    static const char *const headings[] = {[SYSCALL_EMULATED] = FIRST_HEADING,
                                           [SYSCALL_NATIVE] = "## Native\n",
                                           [SYSCALL_UNSUPPORTED] = "## Unsupported\n"};
    static struct kernel_syscall calls[NUMBER_END];
    size_t count = 0, line_start = 0;
    for (uint32_t number = 0; number < NUMBER_END; number++)
        if (kernel_syscall(number)) calls[count++] = *kernel_syscall(number);
    qsort(calls, count, sizeof *calls, compare_calls);
    for (size_t i = 0; i < count; i++) {
        const struct kernel_syscall *call = &calls[i];
        bool new_kind = i == 0 || call->kind != call[-1].kind;
        bool new_group = new_kind || strcmp(group_of(call), group_of(call - 1)) != 0;
        if (new_group && i) buffer_printf(out, "\n\n");
        if (new_kind) buffer_printf(out, "%s\n", headings[call->kind]);
        if (new_group && call->kind == SYSCALL_NATIVE) buffer_printf(out, "**Reason: %s.**\n", call->reason);
        if (new_group && call->kind == SYSCALL_UNSUPPORTED) buffer_printf(out, "**Fails with %s.**\n", group_of(call));
        bool wraps = out->size - line_start + strlen(call->name) + 3 > COLUMNS;
        if (!new_group) buffer_printf(out, "%s", wraps ? "\n" : " ");
        if (new_group || wraps) line_start = out->size;
        buffer_printf(out, "`%s`", call->name);
    }
    buffer_printf(out, "\n");
}

static void the_docs_list_every_call_in_its_class(void **state) {
    static char page[65536];
    struct buffer expected = {0};
    FILE *file = fopen(PAGE, "r");
    assert_non_null(file);
    assert_true(fread(page, 1, sizeof page - 1, file) > 0);
    fclose(file);
    const char *heading = strstr(page, FIRST_HEADING);
    assert_non_null(heading);
    buffer_append(&expected, page, (size_t)(heading - page));
    write_calls(&expected);
    bool current = strcmp(page, (char *)expected.data) == 0;
    if (!current && getenv("HARROW_UPDATE") && (file = fopen(PAGE, "w"))) {
        fputs((char *)expected.data, file);
        current = fclose(file) == 0;
    }
    buffer_free(&expected);
    if (!current) fail_msg(PAGE " is outdated; run this test with HARROW_UPDATE=1");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_call_of_linux_is_in_the_table),
                                       cmocka_unit_test(the_docs_list_every_call_in_its_class)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
