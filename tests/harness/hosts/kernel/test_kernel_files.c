/* Opening files, and what stat and statfs say about them. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/harness/hosts/kernel/probes.h"

static void on_signal(int signal_number) {
}

static void open_keeps_its_flags(void) {
    printf("%o", fcntl(open("file", O_CREAT | O_RDWR | O_APPEND, 0600), F_GETFL) & (O_NONBLOCK | O_APPEND));
    printf(" %o", fcntl(open("file", O_RDONLY | O_NONBLOCK), F_GETFL) & O_NONBLOCK);
    printf(" %d", fcntl(creat("other", 0600), F_GETFL) & (O_NONBLOCK | O_ACCMODE));
    printf(" %s\n", outcome(open("missing", O_RDONLY)));
}

static void write_fifo(long with_byte) {
    int fd = open("fifo", O_WRONLY);
    if (write(fd, "x", (size_t)with_byte) != with_byte) perror("write");
    close(fd);
}

static void read_fifo(long unused) {
    char byte;
    if (read(open("fifo", O_RDONLY), &byte, 1) != 1) perror("read");
}

static void a_reader_of_a_fifo_waits_for_a_writer(void) {
    char byte;
    mkfifo("fifo", 0600);
    for (long with_byte = 1; with_byte >= 0; with_byte--) {
        start_timing();
        later_in_child(write_fifo, with_byte);
        int fd = open("fifo", O_RDONLY);
        printf("%s ", timing(LATER_MS));
        printf("%zd\n", read(fd, &byte, 1));
        wait(NULL);
        close(fd);
    }
}

static void a_writer_of_a_fifo_waits_for_a_reader(void) {
    mkfifo("fifo", 0600);
    printf("%s ", outcome(open("fifo", O_WRONLY | O_NONBLOCK)));
    later(read_fifo, 0);
    write_fifo(1);
    printf("%s\n", timing(LATER_MS));
}

static void interrupt(long pid) {
    kill((pid_t)pid, SIGUSR1);
}

static void a_signal_ends_the_wait_for_a_fifo(void) {
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal}, NULL);
    mkfifo("fifo", 0600);
    for (int mode = O_RDONLY; mode <= O_WRONLY; mode++) {
        later(interrupt, getpid());
        printf("%s ", outcome(open("fifo", mode)));
    }
    printf("%s\n", outcome(open("fifo", O_WRONLY | O_NONBLOCK)));
}

static void a_pipe_without_a_writer_opens_at_once(void) {
    int ends[2];
    char path[32];
    if (pipe(ends)) return;
    close(ends[1]);
    snprintf(path, sizeof path, "/proc/self/fd/%d", ends[0]);
    printf("%s\n", outcome(open(path, O_RDONLY)));
}

static void end_lease(long fd) {
    fcntl((int)fd, F_SETLEASE, F_UNLCK);
}

static void open_waits_for_a_lease(void) {
    signal(SIGIO, SIG_IGN);
    close(creat("file", 0600));
    int fd = open("file", O_RDONLY);
    printf("%s ", outcome(fcntl(fd, F_SETLEASE, F_RDLCK)));
    later(end_lease, fd);
    printf("%s ", outcome(open("file", O_WRONLY)));
    printf("%s\n", timing(LATER_MS));
}

static const struct probe probes[] = {
    PROBE(open_keeps_its_flags, "2000 4000 1 ENOENT\n"),
    PROBE(a_reader_of_a_fifo_waits_for_a_writer, "on time 1\non time 0\n"),
    PROBE(a_writer_of_a_fifo_waits_for_a_reader, "ENXIO on time\n"),
    PROBE(a_signal_ends_the_wait_for_a_fifo, "EINTR EINTR ENXIO\n"),
    PROBE(a_pipe_without_a_writer_opens_at_once, "ok\n"),
    PROBE(open_waits_for_a_lease, "ok ok on time\n"),
};
PROBES_MAIN(probes)
