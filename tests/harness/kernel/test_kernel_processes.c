/* Threads and processes that wait for each other, on the real and on the simulated kernel. */
/* Tier: check no-valgrind */
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"
#include "tests/support.h"

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int turns[4], waiting;
    char order[200];
    size_t size;
} shared = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void *take_turns(void *ctx) {
    int me = *(int *)ctx;
    for (int i = 0; i < 20; i++) {
        pthread_mutex_lock(&shared.lock);
        shared.order[shared.size++] = (char)('a' + me);
        shared.turns[me]++;
        pthread_cond_broadcast(&shared.changed);
        while (i < 19 && shared.turns[(me + 1) % 4] + 2 < shared.turns[me])
            pthread_cond_wait(&shared.changed, &shared.lock);
        pthread_mutex_unlock(&shared.lock);
        if (i % 5 == me) usleep(1000);
    }
    return nullptr;
}

/* The order of turns depends on which thread is woken first. */
static void threads_take_their_turns_in_the_same_order_each_time(void) {
    pthread_t all[4];
    int names[4] = {0, 1, 2, 3};
    for (int i = 0; i < 4; i++) pthread_create(&all[i], nullptr, take_turns, &names[i]);
    for (int i = 0; i < 4; i++) pthread_join(all[i], nullptr);
    printf("%s\n", shared.order);
}

static void report(long result) {
    const char *name = outcome(result);
    printf("%s %s\n", name, timing(LATER_MS));
    start_timing();
}

static void exit_with(long status) {
    _exit((int)status);
}

static void a_parent_waits_for_its_children(void) {
    int status;
    siginfo_t info;
    pid_t child = later_in_child(exit_with, 7);
    report(waitpid(child, &status, 0));
    later_in_child(exit_with, 8);
    report(waitid(P_ALL, 0, &info, WEXITED));
    printf("%d %d %s\n", WEXITSTATUS(status), info.si_status, outcome(wait(nullptr)));
}

static void spawn_reports_success_and_failure(void) {
    char *argv[] = {"sh", "-c", "echo one | cat; exit 3", nullptr};
    pid_t child;
    int status;
    printf("%s\n", strerrorname_np(posix_spawn(&child, "/nowhere", nullptr, nullptr, argv, environ)));
    if (posix_spawn(&child, "/bin/sh", nullptr, nullptr, argv, environ) == 0 && waitpid(child, &status, 0) == child)
        printf("%d\n", WEXITSTATUS(status));
}

static void execute_echo(long unused) {
    execl("/nowhere", "echo", nullptr);
    printf("%s\n", strerrorname_np(errno));
    execl("/bin/sh", "sh", "-c", "sleep 0.01; echo executed", nullptr);
}

static void any_thread_may_call_exec(void) {
    later(execute_echo, 0);
    for (;;) pause();
}

static void use_a_pipe(long unused) {
    int ends[2];
    if (pipe(ends)) return;
    printf("%zd\n", write(ends[1], "x", 1));
    exit(0);
}

static void threads_outlive_the_main_thread(void) {
    later(use_a_pipe, 0);
    syscall(SYS_exit, 0);
}

static const char *lacks_pidfds_of_threads(void) {
    int pidfd = (int)syscall(SYS_pidfd_open, gettid(), O_EXCL);
    return close(pidfd) ? "it needs Linux 6.9" : nullptr;
}

static void post(long semaphore) {
    sem_post((sem_t *)semaphore);
    sleep_ms(2 * LATER_MS);
}

static void a_futex_is_shared_at_two_addresses(void) {
    int file = memfd_create("memory", 0);
    if (ftruncate(file, sizeof(sem_t))) return;
    sem_t *here = mmap(nullptr, sizeof *here, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    sem_t *there = mmap(nullptr, sizeof *there, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    sem_init(here, 1, 0);
    later_in_child(post, (long)there);
    report(sem_wait(here));
    later(post, (long)here);
    report(sem_wait(here));
}

static uint32_t futexes[2];

static void requeue_then_wake(long unused) {
    printf("%ld moved\n", syscall(SYS_futex, &futexes[0], FUTEX_CMP_REQUEUE_PRIVATE, 0, 1, &futexes[1], 0));
    printf("%ld woken\n", syscall(SYS_futex, &futexes[0], FUTEX_WAKE_PRIVATE, 1));
    syscall(SYS_futex, &futexes[1], FUTEX_WAKE_PRIVATE, 1);
}

static void a_futex_times_out_or_is_requeued(void) {
    report(syscall(SYS_futex, futexes, FUTEX_WAIT_PRIVATE, 0, &(struct timespec){0, LATER_MS * NS_PER_MS}));
    printf("%s\n", outcome(syscall(SYS_futex, futexes, FUTEX_WAIT_PRIVATE, 1, nullptr)));
    later(requeue_then_wake, 0);
    report(syscall(SYS_futex, futexes, FUTEX_WAIT_PRIVATE, 0, nullptr));
}

static void unlock(long fd) {
    close((int)fd);
}

static void a_lock_on_a_file_waits_for_its_holder(void) {
    struct flock whole = {.l_type = F_WRLCK};
    int holder = open("file", O_RDWR | O_CREAT, 0600), waiter = open("file", O_RDWR);
    flock(holder, LOCK_EX);
    printf("%s\n", outcome(flock(waiter, LOCK_EX | LOCK_NB)));
    later(unlock, holder);
    report(flock(waiter, LOCK_EX));
    holder = open("file", O_RDWR);
    fcntl(holder, F_OFD_SETLK, &whole);
    later(unlock, holder);
    report(fcntl(waiter, F_SETLKW, &whole));
}

static void raise_semaphore(long id) {
    semop((int)id, &(struct sembuf){.sem_op = 1}, 1);
}

static void send_message(long id) {
    msgsnd((int)id, (long[2]){1, 5}, sizeof(long), 0);
}

static void system_v_semaphores_and_queues_block(void) {
    int semaphore = semget(IPC_PRIVATE, 1, 0600), queue = msgget(IPC_PRIVATE, 0600);
    report(semtimedop(semaphore, &(struct sembuf){.sem_op = -1}, 1, &(struct timespec){0, LATER_MS * NS_PER_MS}));
    later_in_child(raise_semaphore, semaphore);
    report(semop(semaphore, &(struct sembuf){.sem_op = -1}, 1));
    later_in_child(send_message, queue);
    report(msgrcv(queue, (long[2]){}, sizeof(long), 0, 0));
}

static void an_unsupported_call_fails_and_is_listed(void) {
    printf("%s\n", outcome(syscall(SYS_io_uring_setup, 1, nullptr)));
}

static void an_unknown_call_fails_and_is_listed(void) {
    printf("%s\n", outcome(syscall(2000)));
}

static const struct probe probes[] = {
    PROBE(threads_take_their_turns_in_the_same_order_each_time, nullptr, .simulated_only = true),
    PROBE(a_parent_waits_for_its_children, "ok on time\nok on time\n7 8 ECHILD\n"),
    PROBE(spawn_reports_success_and_failure, "ENOENT\none\n3\n"),
    PROBE(any_thread_may_call_exec, "ENOENT\nexecuted\n"),
    PROBE(threads_outlive_the_main_thread, "1\n", .unavailable = lacks_pidfds_of_threads),
    PROBE(a_futex_is_shared_at_two_addresses, "ok on time\nok on time\n"),
    PROBE(a_futex_times_out_or_is_requeued, "ETIMEDOUT on time\nEAGAIN\n1 moved\n0 woken\nok on time\n"),
    PROBE(a_lock_on_a_file_waits_for_its_holder, "EAGAIN\nok on time\nok on time\n"),
    PROBE(system_v_semaphores_and_queues_block, "EAGAIN on time\nok on time\nok on time\n"),
    PROBE(an_unsupported_call_fails_and_is_listed, "ENOSYS\n", .simulated_only = true, .finding = "io_uring_setup"),
    PROBE(an_unknown_call_fails_and_is_listed, "ENOSYS\n", .finding = "system call 2000"),
};

int main(int argc, char **argv) {
    if (argc == 1 && refuse_close_range()) return 1; /* programs must start on Linux 5.10, too */
    return probes_main(argc, argv, probes, sizeof probes / sizeof *probes);
}
