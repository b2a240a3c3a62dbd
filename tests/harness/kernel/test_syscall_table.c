/* The table of system calls is complete. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "harness/kernel/kernel.h"
#include "tests/support.h"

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

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_call_of_linux_is_in_the_table)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
