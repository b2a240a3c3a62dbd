/* Draws the progress line. A process of its own does that, so that the line also moves while harrow is in a step that
 * reports nothing. A thread cannot, because a process with threads cannot enter a user namespace. */
#include "reports/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"

#define ERASE_LINE "\r\033[K"
#define SILENCE_NS NS_PER_S /* the line appears after so long without output */
#define REDRAW_MS 200

static struct shared {
    pthread_mutex_t lock; /* of the other members, and of the terminal */
    char text[128];
    uint64_t output_ns; /* of the last output; UINT64_MAX while a line is incomplete, such as a question */
    bool visible;
} *shared;

static void lock_terminal(void) {
    if (pthread_mutex_lock(&shared->lock) == EOWNERDEAD) pthread_mutex_consistent(&shared->lock);
}

static void draw(uint64_t start_ns) {
    struct winsize window = {};
    char line[160];
    uint64_t now_ns = monotonic_ns(), seconds = (now_ns - start_ns) / NS_PER_S;
    if (shared->output_ns > now_ns - SILENCE_NS) return;
    ioctl(STDERR_FILENO, TIOCGWINSZ, &window);
    snprintf(line, sizeof line, "%lu:%02lu  %s", seconds / 60, seconds % 60, shared->text);
    dprintf(STDERR_FILENO, ERASE_LINE "%.*s", window.ws_col ? window.ws_col - 1 : 79, line);
    shared->visible = true;
}

/* The pipe `alive` is closed when harrow has ended, in whatever way. */
static void keep_drawing(int alive) {
    uint64_t start_ns = monotonic_ns();
    signal(SIGINT, SIG_IGN); /* harrow goes on for a while after ^C */
    while (poll(&(struct pollfd){.fd = alive}, 1, REDRAW_MS) == 0) {
        lock_terminal();
        draw(start_ns);
        pthread_mutex_unlock(&shared->lock);
    }
}

void progress_start(void) {
    int ends[2];
    pthread_mutexattr_t kind;
    if (shared || !isatty(STDERR_FILENO)) return;
    void *memory = mmap(nullptr, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED || pipe2(ends, O_CLOEXEC)) return;
    shared = memory;
    shared->output_ns = monotonic_ns();
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST); /* a worker can be killed while it prints */
    pthread_mutex_init(&shared->lock, &kind);
    pid_t child = fork();
    if (child == 0) {
        close(ends[1]);
        if (fork() == 0) keep_drawing(ends[0]); /* in a grandchild, so that harrow never waits for it */
        _exit(0);
    }
    close(ends[0]);
    if (child > 0) waitpid(child, nullptr, 0);
}

void progress_show(const char *format, ...) {
    if (!shared) return;
    va_list args;
    va_start(args, format);
    lock_terminal();
    vsnprintf(shared->text, sizeof shared->text, format, args);
    pthread_mutex_unlock(&shared->lock);
    va_end(args);
}

void progress_hide(void) {
    if (!shared) return;
    lock_terminal();
    if (shared->visible) shared->visible = write(STDERR_FILENO, ERASE_LINE, strlen(ERASE_LINE)) < 0;
    shared->output_ns = UINT64_MAX;
    pthread_mutex_unlock(&shared->lock);
}

void progress_resume(void) {
    if (!shared) return;
    lock_terminal();
    shared->output_ns = monotonic_ns();
    pthread_mutex_unlock(&shared->lock);
}
