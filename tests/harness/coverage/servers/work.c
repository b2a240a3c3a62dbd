/* Runs functions in a library, a thread, a forked child and a new image, and exits. With the argument "random", it also
 * runs one of several others. It prints whether SIGTRAP is still blocked after new code has run. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

int library_used(int number);

static void in_child(void) {
    puts("in the child");
}

static void after_exec(void) {
    puts("after the exec");
}

static void never_called(void) {
    puts("this line does not run");
}

static void *in_thread(void *unused) {
    sigset_t mask;
    pthread_sigmask(SIG_BLOCK, NULL, &mask);
    printf("SIGTRAP is %s\n", sigismember(&mask, SIGTRAP) ? "blocked" : "open");
    return NULL;
}

static void choose(unsigned char number) {
    switch (number % 6) {
    case 0: puts("red"); break;
    case 1: puts("green"); break;
    case 2: puts("blue"); break;
    case 3: puts("black"); break;
    case 4: puts("white"); break;
    default: puts("grey"); break;
    }
}

int main(int argc, char **argv) {
    const char *mode = argc > 1 ? argv[1] : "";
    unsigned char number;
    pthread_t thread;
    sigset_t all;
    if (strcmp(mode, "again") == 0) {
        after_exec();
        return 0;
    }
    if (strcmp(mode, "random") == 0 && getrandom(&number, 1, 0) == 1) choose(number);
    if (library_used(argc) < 0) never_called();
    fflush(stdout);
    if (fork() == 0) {
        in_child();
        return 0;
    }
    wait(NULL);
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    if (pthread_create(&thread, NULL, in_thread, NULL) || pthread_join(thread, NULL)) return 1;
    fflush(stdout);
    execl(argv[0], argv[0], "again", NULL);
    return 1;
}
