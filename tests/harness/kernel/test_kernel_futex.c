/* FUTEX_WAKE_OP on the simulated kernel. It wakes the waiters of one futex, changes a second futex, and wakes its
 * waiters too if the old value passes a comparison. */
/* Tier: check no-valgrind */
#include <linux/futex.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

static int32_t first, second;

static long wake_op(const void *changed, size_t count, uint32_t op, int operand, uint32_t comparison, int compared) {
    return syscall(SYS_futex, &first, FUTEX_WAKE_OP_PRIVATE, count, count, changed,
                   FUTEX_OP(op, (uint32_t)operand, comparison, (uint32_t)compared));
}

static void *wait_on(void *futex) {
    syscall(SYS_futex, futex, FUTEX_WAIT_PRIVATE, 0, nullptr);
    return nullptr;
}

/* Returns when a new thread waits on the futex. It starts on another one, because a requeue shows that it is asleep. */
static pthread_t start_waiter(int32_t *futex) {
    static int32_t initial;
    pthread_t thread;
    pthread_create(&thread, nullptr, wait_on, &initial);
    while (syscall(SYS_futex, &initial, FUTEX_CMP_REQUEUE_PRIVATE, 0, 1L, futex, 0) == 0) sleep_ms(1);
    return thread;
}

static void print_change(uint32_t op, int operand) {
    second = 12;
    wake_op(&second, 1, op, operand, FUTEX_OP_CMP_EQ, 0);
    printf("%d ", second);
}

static void wake_op_changes_the_second_futex(void) {
    for (uint32_t op = FUTEX_OP_SET; op <= FUTEX_OP_XOR; op++) print_change(op, 10);
    print_change(FUTEX_OP_OR | FUTEX_OP_OPARG_SHIFT, 4);
    print_change(FUTEX_OP_ADD, -1);
}

static void wake_op_compares_signed_numbers(void) {
    for (uint32_t comparison = FUTEX_OP_CMP_EQ; comparison <= FUTEX_OP_CMP_GE; comparison++) {
        for (int compared = -1; compared <= 1; compared++) {
            second = 0;
            pthread_t waiter = start_waiter(&second);
            printf("%ld", wake_op(&second, 1, FUTEX_OP_SET, 7, comparison, compared));
            syscall(SYS_futex, &second, FUTEX_WAKE_PRIVATE, 1);
            pthread_join(waiter, nullptr);
        }
        printf(" ");
    }
}

static void wake_op_wakes_at_least_one_waiter_of_each_futex(void) {
    for (int i = 0; i < 10; i++) pthread_detach(start_waiter(i % 2 ? &first : &second));
    for (size_t count = 0; count <= 3; count++)
        printf("%ld ", wake_op(&second, count, FUTEX_OP_SET, 0, FUTEX_OP_CMP_EQ, 0));
}

static void wake_op_refuses_bad_arguments(void) {
    static const int32_t read_only = 1;
    int32_t pair[2] = {};
    const void *const addresses[] = {nullptr, &read_only, (char *)pair + 1};
    for (size_t i = 0; i < 3; i++)
        printf("%s ", outcome(wake_op(addresses[i], 1, FUTEX_OP_SET, 1, FUTEX_OP_CMP_EQ, 0)));
    printf("%s ", outcome(wake_op(&second, 1, FUTEX_OP_XOR + 1, 1, FUTEX_OP_CMP_EQ, 0)));
    printf("%s ", outcome(wake_op(&second, 1, FUTEX_OP_ADD, 2, FUTEX_OP_CMP_GE + 1, 0)));
    printf("%d", second);
}

static const struct probe probes[] = {
    PROBE(wake_op_changes_the_second_futex, "10 22 14 4 6 28 11 "),
    PROBE(wake_op_compares_signed_numbers, "010 101 001 011 100 110 "),
    PROBE(wake_op_wakes_at_least_one_waiter_of_each_futex, "2 2 4 2 "),
    PROBE(wake_op_refuses_bad_arguments, "EFAULT EFAULT EINVAL ENOSYS ENOSYS 2"),
};

PROBES_MAIN(probes)
