/* Threads that wait without a system call or compute for long, and the processors that they see. */
/* Tier: ci no-valgrind */
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

#ifdef __x86_64__

#define COMPUTING_ROUNDS 50000000
#define ROUNDS_BETWEEN_LOADS 50

static atomic_int flag;

static void raise_flag(long unused) {
    flag = 1;
}

/* Like `later`, but for a caller that does not sleep. */
static void *act_after_a_while(void *action) {
    sleep_ms(LATER_MS);
    (*(void (**)(long))action)(0);
    return nullptr;
}

static void meanwhile(void (*action)(long unused)) {
    static void (*kept)(long);
    pthread_t thread;
    kept = action;
    pthread_create(&thread, nullptr, act_after_a_while, &kept);
    pthread_detach(thread);
}

static void a_loop_with_pause_ends_when_its_flag_is_set(void) {
    meanwhile(raise_flag);
    while (!flag) __builtin_ia32_pause();
    puts(timing(LATER_MS));
}

static void a_loop_of_loads_ends_even_if_all_signals_are_blocked(void) {
    sigset_t mask;
    sigfillset(&mask);
    sigprocmask(SIG_SETMASK, &mask, nullptr);
    meanwhile(raise_flag);
    while (!flag) continue;
    sigprocmask(SIG_SETMASK, nullptr, &mask);
    printf("%s, SIGTRAP is blocked: %d\n", timing(LATER_MS), sigismember(&mask, SIGTRAP));
}

static volatile int phase;

static void look_at_phase_and_raise_flag(long unused) {
    printf("held in phase %d\n", phase);
    flag = 1;
}

static void a_spinning_thread_is_always_held_at_the_same_place(void) {
    meanwhile(look_at_phase_and_raise_flag);
    while (!flag)
        for (int i = 0; i < ROUNDS_BETWEEN_LOADS; i++) phase = i;
}

static void on_signal(int signal_number) {
    flag = 1;
}

static void a_signal_reaches_a_spinning_thread(void) {
    signal(SIGALRM, on_signal);
    alarm(1);
    while (!flag) continue;
    puts(timing(1000));
}

static void a_test_and_set_lock_works_across_processes(void) {
    struct {
        atomic_flag lock;
        int count;
    } *shared = mmap(nullptr, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t child = fork();
    for (int i = 0; i < 3; i++) {
        while (atomic_flag_test_and_set(&shared->lock)) continue;
        int count = shared->count;
        sleep_ms(5);
        shared->count = count + 1;
        atomic_flag_clear(&shared->lock);
    }
    if (child == 0) _exit(0);
    waitpid(child, nullptr, 0);
    printf("%d, %s\n", shared->count, timing(30));
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void raise_flag_under_lock(long unused) {
    pthread_mutex_lock(&mutex);
    flag = 1;
    pthread_mutex_unlock(&mutex);
}

static void a_loop_that_takes_a_lock_lets_others_have_it(void) {
    meanwhile(raise_flag_under_lock);
    for (bool seen = false; !seen; pthread_mutex_unlock(&mutex)) {
        pthread_mutex_lock(&mutex);
        seen = flag;
    }
    puts(timing(LATER_MS));
}

static void *raise_flag_now(void *unused) {
    flag = 1;
    return nullptr;
}

/* The registers are the same in each round: only memory shows the progress. */
static void a_long_computation_is_not_interrupted(void) {
    static uint64_t rounds;
    static volatile uint64_t sum;
    pthread_t thread;
    pthread_create(&thread, nullptr, raise_flag_now, nullptr);
    __asm__ volatile("1: addq $256, %0; cmpq %1, %0; jne 1b" : "+m"(rounds) : "r"(UINT64_C(256) * COMPUTING_ROUNDS));
    for (uint64_t i = 0; i < COMPUTING_ROUNDS; i++) sum = sum * 31 + i;
    printf("another thread has run: %d, %s\n", flag, timing(0));
}

static void a_loop_that_counts_its_rounds_ends_but_may_not_repeat(void) {
    meanwhile(raise_flag);
    for (volatile uint64_t rounds = 0; !flag; rounds = rounds + 1) __builtin_ia32_pause();
    puts(timing(LATER_MS));
}

static void *raise_flag_when_woken(void *semaphore) {
    prctl(PR_SET_NAME, "C2 CompilerThread0");
    sem_wait(semaphore);
    /* These calls take the clock so far ahead that the thread must wait. */
    for (int i = 0; i < 500; i++) syscall(SYS_getrandom, nullptr, 0, 0);
    return raise_flag_now(nullptr);
}

static void a_compiler_of_java_runs_when_it_is_woken(void) {
    sem_t semaphore;
    pthread_t thread;
    if (!getenv("IS_JAVA") && symlink("/proc/self/exe", "java") == 0 && setenv("IS_JAVA", "1", 1) == 0)
        execl("./java", "java", __func__, nullptr);
    sem_init(&semaphore, 0, 0);
    pthread_create(&thread, nullptr, raise_flag_when_woken, &semaphore);
    sleep_ms(1);
    sem_post(&semaphore);
    printf("it has run: %d\n", flag);
}

static void the_affinity_can_be_read_and_narrowed(void) {
    cpu_set_t set;
    unsigned first = 0, now = 0;
    sched_getaffinity(0, sizeof set, &set);
    while (!CPU_ISSET(first, &set)) first++;
    CPU_ZERO(&set);
    printf("none: %s\n", outcome(sched_setaffinity(0, sizeof set, &set)));
    CPU_SET(first, &set);
    printf("one: %s\n", outcome(sched_setaffinity(getpid(), sizeof set, &set)));
    sched_getaffinity(gettid(), sizeof set, &set);
    syscall(SYS_getcpu, &now, nullptr, nullptr);
    printf("%d allowed, and running there: %d\n", CPU_COUNT(&set), now == first);
    printf("odd size: %s\n", outcome(sched_getaffinity(0, sizeof set - 1, &set)));
    printf("no such thread: %s\n", outcome(sched_getaffinity(INT32_MAX, sizeof set, &set)));
}

static void the_scheduling_policy_is_always_the_normal_one(void) {
    const struct sched_param none = {};
    printf("%d", sched_setscheduler(0, SCHED_IDLE, &none));
    printf(" %d", sched_getscheduler(0) == SCHED_OTHER);
    printf(" %d\n", sched_setscheduler(0, SCHED_OTHER, &none));
}

static const struct probe probes[] = {
    PROBE(a_loop_with_pause_ends_when_its_flag_is_set, .expected = "on time\n"),
    PROBE(a_loop_of_loads_ends_even_if_all_signals_are_blocked, .expected = "on time, SIGTRAP is blocked: 1\n"),
    PROBE(a_spinning_thread_is_always_held_at_the_same_place, .simulated_only = true),
    PROBE(a_signal_reaches_a_spinning_thread, .expected = "on time\n", .simulated_only = true),
    PROBE(a_test_and_set_lock_works_across_processes, .expected = "6, on time\n"),
    PROBE(a_loop_that_takes_a_lock_lets_others_have_it, .expected = "on time\n"),
    PROBE(a_long_computation_is_not_interrupted, .expected = "another thread has run: 0, on time\n",
          .simulated_only = true),
    PROBE(a_loop_that_counts_its_rounds_ends_but_may_not_repeat, .expected = "on time\n",
          .finding = "counts its rounds"),
    PROBE(a_compiler_of_java_runs_when_it_is_woken, .expected = "it has run: 1\n", .simulated_only = true),
    PROBE(the_affinity_can_be_read_and_narrowed),
    PROBE(the_scheduling_policy_is_always_the_normal_one, .expected = "0 1 0\n", .simulated_only = true),
};
PROBES_MAIN(probes)

#else

int main(void) {
    puts("skip programs in simulated time: they need x86-64");
}

#endif
