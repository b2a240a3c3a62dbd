/* Link this into a server that is built with a sanitizer. Before the server starts, it runs a step in a child process,
 * which exits normally. Later it counts in two threads. BUG=free adds a use after free, and BUG=race a data race. */
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int child_status;

static bool has_bug(const char *name) {
    const char *bug = getenv("BUG");
    return bug && strcmp(bug, name) == 0;
}

static void *count(void *counter) {
    if (!has_bug("race")) pthread_mutex_lock(&lock);
    ++*(int *)counter;
    if (!has_bug("race")) pthread_mutex_unlock(&lock);
    return NULL;
}

static void *work(void *unused) {
    int *counter = calloc(1, sizeof *counter);
    pthread_t thread;
    usleep(200000);
    pthread_create(&thread, NULL, count, counter);
    count(counter);
    pthread_join(thread, NULL);
    fprintf(stderr, "the child exited with %d, and the count is %d\n", WEXITSTATUS(child_status), *counter);
    free(counter);
    /* cppcheck-suppress deallocret */
    return has_bug("free") ? count(counter) : NULL;
}

__attribute__((constructor)) static void before_the_server(void) {
    pthread_t thread;
    if (fork() == 0) exit(0);
    wait(&child_status);
    pthread_create(&thread, NULL, work, NULL);
}
