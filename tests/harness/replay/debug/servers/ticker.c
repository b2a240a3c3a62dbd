/* A server whose state shows the time: a thread counts ticks of 0.1 s, prints them, and writes them to a file. */
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static int ticks;
static _Thread_local int own_ticks;

static void announce(int tick) {
    printf("tick %d.\n", tick);
    fflush(stdout);
    FILE *out = fopen("ticks", "w");
    if (out && fprintf(out, "%d\n", tick)) fclose(out);
}

static void *count(void *unused) {
    while (usleep(100000) == 0) announce(own_ticks = ++ticks);
    return NULL;
}

int main(void) {
    pthread_t thread;
    return pthread_create(&thread, NULL, count, NULL) || pthread_join(thread, NULL);
}
