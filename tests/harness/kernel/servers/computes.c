/* A node for computing.sh. Its argument names a loop without system calls, beside which a second thread is ready. */
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <unistd.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static volatile uint64_t has_run, sum, end = UINT64_MAX;

static volatile struct { /* the counts lie beside the value that a loop tests */
    uint32_t before, is_done, after;
} drain;

static void *run_other(void *unused) {
    has_run = 1;
    usleep(50000);
    pthread_mutex_lock(&mutex);
    drain.is_done = 1;
    pthread_mutex_unlock(&mutex);
    pause();
    return unused;
}

static void on_alarm(int signal_number) {
}

/* Each of these loops takes several tenths of a second, and hides its progress in another way. */
static void work(const char *kind) {
    uint64_t count = 0;
    if (!strcmp(kind, "locks"))
        for (; count < 60000000; count++) pthread_mutex_lock(&mutex), pthread_mutex_unlock(&mutex);
    if (!strcmp(kind, "strides"))
        __asm__("1: addq $256, %0; cmpq %1, %0; jne 1b" : "+m"(count) : "r"(UINT64_C(256) * 1000000000));
    if (!strcmp(kind, "high_bits")) /* like a proof of work */
        __asm__("1: addq $256, %0; testq %1, %0; jz 1b" : "+m"(count) : "r"(UINT64_C(256) << 30));
    if (!strcmp(kind, "floats"))
        for (volatile double x = 0; x < 3e8;) x = x + 1;
}

__attribute__((noinline)) void await_with_lock(void) {
    for (uint32_t is_done = 0; !is_done; pthread_mutex_unlock(&mutex)) {
        pthread_mutex_lock(&mutex);
        drain.before++, drain.after++;
        is_done = drain.is_done;
    }
}

__attribute__((noinline)) void await_without_lock(void) {
    __asm__ volatile("1: incl %0; incl %2; cmpl $0, %1; je 1b"
                     : "+m"(drain.before), "+m"(drain.is_done), "+m"(drain.after));
}

/* It tests its count, and so looks like work. */
__attribute__((noinline)) void count_until(const volatile uint64_t *done) {
    while (!*done && sum != end) sum++;
}

int main(int argc, char **argv) {
    pthread_t thread;
    sigset_t alarm_only;
    sigemptyset(&alarm_only);
    sigaddset(&alarm_only, SIGALRM);
    prctl(PR_SET_NAME, "counter");
    sleep(1);
    pthread_sigmask(SIG_BLOCK, &alarm_only, NULL);
    if (strcmp(argv[1], "alone")) pthread_create(&thread, NULL, run_other, NULL);
    pthread_sigmask(SIG_UNBLOCK, &alarm_only, NULL);
    signal(SIGALRM, on_alarm);
    if (!strcmp(argv[1], "signals")) setitimer(ITIMER_REAL, &(struct itimerval){{0, 1000}, {0, 1000}}, NULL);
    if (!strcmp(argv[1], "await_with_lock")) await_with_lock();
    if (!strcmp(argv[1], "await_without_lock")) await_without_lock();
    if (!strcmp(argv[1], "waits")) count_until(&has_run);
    if (strstr("alone endless signals", argv[1])) count_until(&(uint64_t){0});
    work(argv[1]);
    fprintf(stderr, "the other thread has run: %d\n", (int)has_run);
    for (;;) pause();
}
