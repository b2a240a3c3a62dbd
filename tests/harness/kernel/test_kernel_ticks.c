/* The time stamp counter. This position-independent program passes for a Go program by the name of a section. */
/* Tier: check no-valgrind */
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

#ifdef __x86_64__

/* A function of the shape that runtime.cputicks has in Go 1.13, and a way to call it. */
__asm__(".pushsection .go.buildinfo, \"aw\"\n"
        "has_feature: .byte 1\n"
        ".popsection\n"
        ".pushsection .text\n"
        ".globl go_ticks, call_go\n"
        "go_ticks: cmpb $1, has_feature(%rip)\n"
        ".byte 0x75, 5; lfence; .byte 0xeb, 3; mfence\n" /* jne and jmp, which clang -O0 would make long */
        "rdtsc; shl $32, %rdx; add %rdx, %rax; mov %rax, 8(%rsp); ret\n"
        "call_go: push $0; call *%rdi; pop %rax; ret\n"
        ".popsection\n");
void go_ticks(void);
uint64_t call_go(void (*function)(void));

/* Readings of the clock are 40 ns apart, and those of the counter are not. */
static void cputicks_of_go_reads_the_clock(void) {
    uint64_t first = call_go(go_ticks), second = call_go(go_ticks);
    printf("%lu\n", second - first);
}

static void a_go_program_reads_urandom_from_the_seed(void) {
    uint64_t number;
    if (read(open("/dev/urandom", O_RDONLY | O_CLOEXEC), &number, sizeof number) > 0) printf("%lx\n", number);
}

static void on_trap(int signal_number) {
    puts("trapped");
}

static void a_breakpoint_instruction_reaches_its_handler(void) {
    signal(SIGTRAP, on_trap);
    __asm__ volatile("int3");
}

static atomic_bool done;

static void *finish(void *ctx) {
    done = true;
    return nullptr;
}

static void a_loop_that_reads_the_counter_lets_other_threads_run(void) {
    pthread_t thread;
    pthread_create(&thread, nullptr, finish, nullptr);
    while (!done) __asm__ volatile("rdtsc" ::: "rax", "rdx");
    pthread_join(thread, nullptr);
    puts("done");
}

static const struct probe probes[] = {
    PROBE(cputicks_of_go_reads_the_clock, "40\n", .simulated_only = true),
    PROBE(a_go_program_reads_urandom_from_the_seed, nullptr, .depends_on_seed = true),
    PROBE(a_breakpoint_instruction_reaches_its_handler, "trapped\n"),
    PROBE(a_loop_that_reads_the_counter_lets_other_threads_run, "done\n"),
};

PROBES_MAIN(probes)

#else

int main(void) {
    puts("skip the time stamp counter: it needs an x86-64 processor");
}

#endif
