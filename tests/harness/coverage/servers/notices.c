/* Does something that breakpoints could disturb, chosen by its argument, and aborts if they have. Then it sleeps. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The constant lies inside the function, and can be decoded as instructions. */
int read_constant(void);
__asm__(".text; .type read_constant, @function\n"
        "read_constant: mov 1f(%rip), %eax; ret\n"
        "1: .long 0x04030201; ret\n"
        ".size read_constant, . - read_constant");

static volatile sig_atomic_t traps;

static void count_trap(int number) {
    sigset_t mask;
    sigprocmask(SIG_BLOCK, NULL, &mask);
    traps += sigismember(&mask, number);
}

static int handles_traps(void) {
    sigaction(SIGTRAP, &(struct sigaction){.sa_handler = count_trap}, NULL);
    raise(SIGTRAP);
    __asm__("int3");
    signal(SIGTRAP, SIG_IGN);
    if (traps == 2) raise(SIGTRAP);
    return traps == 2;
}

static void never_called(void) {
}

static int has_own_code(void) {
    void (*volatile function)(void) = never_called;
    return *(const unsigned char *)function != 0xcc;
}

int main(int argc, char **argv) {
    usleep(200000); /* until the node counts as started */
    if (strcmp(argv[1], "constant") == 0 && read_constant() != 0x04030201) abort();
    if (strcmp(argv[1], "traps") == 0 && !handles_traps()) abort();
    if (strcmp(argv[1], "checksum") == 0 && !has_own_code()) abort();
    if (strcmp(argv[1], "bug") == 0) abort();
    pause();
}
