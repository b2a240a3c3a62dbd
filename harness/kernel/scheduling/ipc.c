/*
 * The calls with which threads and processes wait for each other: futexes, locks on files, System V objects and message
 * queues.
 *
 * We emulate futexes completely, because Linux's choice of the thread to wake is not deterministic. A waiting thread
 * has the futex's address in `key`, and the value that it saw in `progress`. Linux executes the other calls, and we try
 * them again whenever their answer may have changed.
 */
#include <errno.h>
#include <linux/futex.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "harness/kernel/scheduling/scheduling.h"

static int command_of(const struct thread *t) {
    return (int)t->args[1] & FUTEX_CMD_MASK;
}

static uint32_t bits_of(const struct thread *t) {
    bool has_bits = command_of(t) == FUTEX_WAIT_BITSET || command_of(t) == FUTEX_WAKE_BITSET;
    return has_bits ? (uint32_t)t->args[5] : FUTEX_BITSET_MATCH_ANY;
}

static bool is_private(const struct thread *t) {
    return t->args[1] & FUTEX_PRIVATE_FLAG;
}

/* Finds out whether two addresses are the same memory, by changing one word for a moment. */
static bool is_same_memory(const struct thread *a, uint64_t at_a, const struct thread *b, uint64_t at_b) {
    uint32_t value, seen;
    if (!memory_read(a, at_a, &value, sizeof value) || !memory_read(b, at_b, &seen, sizeof seen) || seen != value)
        return false;
    if (!memory_write(a, at_a, &(uint32_t){~value}, sizeof value)) return at_a == at_b;
    memory_read(b, at_b, &seen, sizeof seen);
    memory_write(a, at_a, &value, sizeof value);
    return seen != value;
}

static bool waits_on_futex(const struct thread *t, const struct thread *by, uint64_t address) {
    if (t->state != THREAD_WAITING || t->schedule->wait != WAIT_FUTEX || !(bits_of(t) & bits_of(by))) return false;
    if (t->program == by->program && t->key == address) return true;
    return !is_private(t) && !is_private(by) && t->program->host == by->program->host &&
           t->key % PAGE_BYTES == address % PAGE_BYTES && is_same_memory(by, address, t, t->key);
}

/* Returns the thread that has waited longest on a futex, or NULL. */
static struct thread *first_waiter(const struct thread *by, uint64_t address) {
    const struct kernel *k = by->k;
    struct thread *first = nullptr;
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        struct thread *t = k->tracer->threads[i];
        if ((!first || t->schedule->wait_order < first->schedule->wait_order) && waits_on_futex(t, by, address))
            first = t;
    }
    return first;
}

static int64_t wake_waiters(const struct thread *by, uint64_t address, uint64_t count) {
    int64_t woken = 0;
    for (struct thread *t; woken < (int32_t)count && (t = first_waiter(by, address)); woken++)
        thread_wake(t, WAKE_EVENT);
    return woken;
}

/* Answers the call with an error unless the futex has the expected value. */
static bool has_value(struct thread *t, uint32_t expected) {
    uint32_t value = 0;
    bool is_mapped = memory_read(t, t->args[0], &value, sizeof value);
    if (!is_mapped || value != expected) syscall_return(t, is_mapped ? -EAGAIN : -EFAULT);
    return !t->answered;
}

static void futex_wait(struct thread *t) {
    if (!t->wake) {
        enum time_base base = t->args[1] & FUTEX_CLOCK_REALTIME ? BASE_WALL : BASE_MONOTONIC;
        uint64_t timeout_at = t->args[3];
        if (command_of(t) == FUTEX_WAIT ? !deadline_read_relative(t, timeout_at, 1, &t->deadline)
                                        : !deadline_read_absolute(t, timeout_at, base, &t->deadline))
            return;
        if (deadline_has_passed(t)) pace_note_fruitless(t);
    }
    t->key = t->args[0];
    t->progress = (uint32_t)t->args[2];
    if (t->wake == WAKE_EVENT || t->wake == WAKE_DEADLINE)
        syscall_return(t, t->wake == WAKE_EVENT ? 0 : -ETIMEDOUT);
    else if (has_value(t, (uint32_t)t->progress))
        syscall_block(t, WAIT_FUTEX, -ETIMEDOUT);
}

/* A waiter in another process may have the second futex at another address. It is woken instead, which programs must
 * tolerate. */
static void futex_requeue(struct thread *t) {
    uint64_t from = t->args[0], to = t->args[4];
    uint32_t value = 0;
    if (command_of(t) == FUTEX_CMP_REQUEUE && !has_value(t, (uint32_t)t->args[5])) return;
    int64_t woken = wake_waiters(t, from, t->args[2]), moved = 0;
    memory_read(t, to, &value, sizeof value);
    for (struct thread *waiter; moved < (int32_t)t->args[3] && (waiter = first_waiter(t, from)); moved++) {
        waiter->key = to;
        waiter->progress = value;
        if (waiter->program != t->program || to == from) thread_wake(waiter, WAKE_EVENT);
    }
    syscall_return(t, woken + moved);
}

/* Except in a requeue, Linux wakes one waiter even if the call asks for none. */
static uint64_t at_least_one(uint64_t count) {
    return (int32_t)count > 0 ? count : 1;
}

static int32_t signed_12_bits(uint32_t bits) {
    return (int32_t)(bits & 0x7ff) - (int32_t)(bits & 0x800);
}

/* Emulates FUTEX_WAKE_OP, which also changes a second futex and wakes its waiters if the old value passes a test.
 * Returns the result of the call. */
static int64_t futex_wake_op(const struct thread *t) {
    uint64_t second = t->args[4];
    uint32_t code = (uint32_t)t->args[5], operation = code >> 28 & 7, comparison = code >> 24 & 15;
    if (second % sizeof(uint32_t)) return -EINVAL;
    if (operation > FUTEX_OP_XOR) return -ENOSYS;

    uint32_t operand = (uint32_t)signed_12_bits(code >> 12), old = 0;
    if (code >> 28 & FUTEX_OP_OPARG_SHIFT) operand = 1u << (operand & 31);
    if (!memory_read(t, second, &old, sizeof old)) return -EFAULT;
    const uint32_t results[] = {operand, old + operand, old | operand, old & ~operand, old ^ operand};
    if (!memory_write(t, second, &results[operation], sizeof old)) return -EFAULT;

    if (comparison > FUTEX_OP_CMP_GE) return -ENOSYS; /* Linux also notices this only after the change */
    int32_t a = (int32_t)old, b = signed_12_bits(code);
    const bool holds[] = {a == b, a != b, (a < b), a <= b, (a > b), a >= b};
    int64_t woken = wake_waiters(t, t->args[0], at_least_one(t->args[2]));
    if (holds[comparison]) woken += wake_waiters(t, second, at_least_one(t->args[3]));
    return woken;
}

void handle_futex(struct thread *t) {
    if (t->args[0] % sizeof(uint32_t) || !bits_of(t)) return; /* Linux returns EINVAL */
    switch (command_of(t)) {
    case FUTEX_WAIT:
    case FUTEX_WAIT_BITSET: futex_wait(t); break;
    case FUTEX_WAKE:
    case FUTEX_WAKE_BITSET: syscall_return(t, wake_waiters(t, t->args[0], at_least_one(t->args[2]))); break;
    case FUTEX_REQUEUE:
    case FUTEX_CMP_REQUEUE: futex_requeue(t); break;
    case FUTEX_WAKE_OP: syscall_return(t, futex_wake_op(t)); break;
    default: report_finding(t, FINDING_UNSUPPORTED, "futex with priority inheritance"); syscall_return(t, -ENOSYS);
    }
}

/* Linux wakes the joiners of a thread and the waiters of its robust mutexes, all through shared futexes. */
void futex_recheck(struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        struct thread *t = k->tracer->threads[i];
        uint32_t value;
        if (t->state != THREAD_WAITING || t->schedule->wait != WAIT_FUTEX || t->program->host != host || is_private(t))
            continue;
        if (memory_read(t, t->key, &value, sizeof value) && value != t->progress) thread_wake(t, WAKE_EVENT);
    }
}

void handle_blocking(struct thread *t) {
    uint64_t args[6];
    memcpy(args, t->args, sizeof args);
    bool is_queue = t->call == CALL_mq_timedsend || t->call == CALL_mq_timedreceive;
    if (t->call == CALL_semtimedop) {
        if (!t->wake && !deadline_read_relative(t, args[3], 1, &t->deadline)) return;
        args[3] = 0;
    } else if (is_queue) {
        if (!t->wake && !deadline_read_absolute(t, args[4], BASE_WALL, &t->deadline)) return;
        args[4] = 0;
    }
    if (!syscall_try(t, args))
        syscall_block(t, WAIT_ACTIVITY, is_queue ? -ETIMEDOUT : -EAGAIN);
    else if (syscall_result(t) == -EAGAIN)
        pace_note_fruitless(t);
}

/* The times of System V objects stand still at the start of the run. A time of 0 still means "never". */
void handle_ipc_status(struct thread *t) {
    static const size_t times[][3] = {
        {offsetof(struct shmid_ds, shm_atime), offsetof(struct shmid_ds, shm_dtime),
         offsetof(struct shmid_ds, shm_ctime)},
        {offsetof(struct msqid_ds, msg_stime), offsetof(struct msqid_ds, msg_rtime),
         offsetof(struct msqid_ds, msg_ctime)},
        {offsetof(struct semid_ds, sem_otime), offsetof(struct semid_ds, sem_ctime),
         offsetof(struct semid_ds, sem_ctime)},
    };
    static const int commands[][2] = {{SHM_STAT, SHM_STAT_ANY}, {MSG_STAT, MSG_STAT_ANY}, {SEM_STAT, SEM_STAT_ANY}};
    int kind = t->call == CALL_shmctl ? 0 : t->call == CALL_msgctl ? 1 : 2, arg = t->call == CALL_semctl ? 2 : 1;
    int command = (int)t->args[arg];
    if (command != IPC_STAT && command != commands[kind][0] && command != commands[kind][1]) return;
    if (syscall_execute(t) < 0) return;
    for (size_t i = 0; i < 3; i++) {
        uint64_t at = t->args[arg + 1] + times[kind][i], seconds;
        if (memory_read(t, at, &seconds, sizeof seconds) && seconds)
            memory_write(t, at, &(uint64_t){KERNEL_WALL_START_NS / NS_PER_S}, sizeof seconds);
    }
}
