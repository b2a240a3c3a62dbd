/* Opening files, and what stat and statfs say about them. */
/* Tier: check no-valgrind */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utime.h>

#include "base/clock.h"
#include "tests/harness/kernel/probes.h"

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
        wait(nullptr);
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
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal}, nullptr);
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

static void open_waits_for_the_holder_of_a_lease(void) {
    sigset_t broken;
    sigemptyset(&broken);
    sigaddset(&broken, SIGIO);
    sigprocmask(SIG_BLOCK, &broken, nullptr);
    close(creat("file", 0600));
    int fd = open("file", O_RDONLY);
    printf("%s ", outcome(fcntl(fd, F_SETLEASE, F_RDLCK)));
    if (fork() == 0) {
        printf("%s ", outcome(open("file", O_WRONLY)));
        printf("%s\n", timing(LATER_MS));
        _exit(0);
    }
    sigwaitinfo(&broken, nullptr);
    sleep_ms(LATER_MS);
    fcntl(fd, F_SETLEASE, F_UNLCK);
    wait(nullptr);
}

static uint64_t ns_of(struct timespec time) {
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}

static struct stat status_of(const char *path) {
    struct stat st = {};
    if (lstat(path, &st)) perror(path);
    return st;
}

static uint64_t before_ns, after_ns;

/* Linux takes the times of files from a clock that lags by up to a tick. */
#define TIMED(call)                                                                                                    \
    do {                                                                                                               \
        sleep_ms(20);                                                                                                  \
        before_ns = clock_ns(CLOCK_REALTIME_COARSE);                                                                   \
        if ((call) < 0) perror(#call);                                                                                 \
        after_ns = clock_ns(CLOCK_REALTIME) + NS_PER_MS;                                                               \
        sleep_ms(20);                                                                                                  \
    } while (0)

static const char *when(struct timespec time) {
    return ns_of(time) < before_ns ? "before" : ns_of(time) > after_ns ? "after" : "then";
}

static void print_times(const char *path) {
    struct stat st = status_of(path);
    printf("%s %s,", when(st.st_mtim), when(st.st_ctim));
}

static void a_file_has_the_time_of_its_last_change(void) {
    int fd;
    TIMED(fd = creat("file", 0600));
    print_times("file");
    TIMED(write(fd, "x", 1));
    print_times("file");
    TIMED(truncate("file", 0));
    print_times("file");
    TIMED(chmod("file", 0644));
    print_times("file");
    TIMED(rename("file", "other"));
    print_times("other");
    TIMED(fallocate(fd, 0, 0, 1));
    struct statx st;
    statx(fd, "", AT_EMPTY_PATH, STATX_MTIME, &st);
    puts(when((struct timespec){st.stx_mtime.tv_sec, st.stx_mtime.tv_nsec}));
}

static void a_folder_has_the_time_of_its_last_new_or_removed_name(void) {
    TIMED(mkdir("folder", 0700));
    print_times("folder");
    TIMED(creat("folder/file", 0600));
    print_times("folder");
    TIMED(truncate("folder/file", 1));
    print_times("folder");
    TIMED(unlink("folder/file"));
    print_times("folder");
    TIMED(rmdir("folder"));
    print_times(".");
}

static void print_set_times(void) {
    struct stat st = status_of("file");
    printf("%ld.%ld %ld.%ld,", st.st_atime, st.st_atim.tv_nsec, st.st_mtime, st.st_mtim.tv_nsec);
}

static void times_that_a_program_sets_are_kept(void) {
    int fd = creat("file", 0600);
#ifdef SYS_utime /* arm64 has only utimensat */
    syscall(SYS_utimes, "file", (struct timeval[]){{3, 4}, {5, 6}});
    print_set_times();
    syscall(SYS_utime, "file", &(struct utimbuf){1, 2});
    print_set_times();
#endif
    TIMED(write(fd, "x", 1) + futimens(fd, (struct timespec[]){{0, UTIME_OMIT}, {7, 8}}));
    print_set_times();
    print_times("file");
    TIMED(utimensat(AT_FDCWD, "file", nullptr, 0));
    print_times("file");
}

static void changes_in_one_instant_have_different_times(void) {
    int fd = creat("file", 0600);
    uint64_t first_ns = ns_of(status_of("file").st_mtim);
    if (write(fd, "x", 1) == 1) printf("%d\n", ns_of(status_of("file").st_mtim) > first_ns);
}

static void jump_a_day(struct kernel *k) {
    kernel_set_clock(k, 0, (struct clock_condition){.wall_offset_ns = 86400 * (int64_t)NS_PER_S});
}

static void times_follow_the_clock_of_the_node(void) {
    creat("early", 0600);
    sleep_ms(2 * LATER_MS);
    creat("late", 0600);
    printf("%ld\n", (status_of("late").st_mtime - status_of("early").st_mtime + 1) / 3600);
}

static void the_link_to_a_socket_has_its_inode_number(void) {
    char path[32], link[64] = "", expected[64];
    struct stat st;
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (fstat(fd, &st) || readlink(path, link, sizeof link - 1) < 0) return;
    snprintf(expected, sizeof expected, "socket:[%lu]", st.st_ino);
    printf("%d %zd\n", strcmp(link, expected) == 0, readlink(path, link, 10));
}

static void print_bytes(const void *data, size_t size) {
    printf("%llx\n", (unsigned long long)hash_bytes(bytes_of(data, size), 0));
}

static void the_status_of_every_kind_of_file_repeats(void) {
    static const char *const paths[] = {"file",
                                        "/",
                                        "/run",
                                        "/tmp",
                                        "/dev/shm",
                                        "/dev/null",
                                        "/dev/pts",
                                        "/proc",
                                        "/proc/self/stat",
                                        "/proc/self/fd/1",
                                        "/proc/self/fd/9",
                                        "/sys"};
    int ends[2];
    if (pipe(ends) || dup2(ends[0], 9) < 0 || creat("file", 0600) < 0) return;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct statx st = {};
        struct statfs system = {};
        statx(AT_FDCWD, paths[i], 0, STATX_ALL | STATX_MNT_ID, &st);
        statfs(paths[i], &system);
        if (i == 0) st.stx_ino = 0; /* the runs of this test share a file system */
        printf("%s ", paths[i]);
        print_bytes(&st, sizeof st);
        print_bytes(&system, sizeof system);
    }
}

static void shared_memory_has_simulated_times(void) {
    struct shmid_ds st;
    int id = shmget(IPC_PRIVATE, 1, 0600);
    shmctl(id, IPC_STAT, &st);
    printf("%ld %d\n", st.shm_atime, labs(st.shm_ctime - time(nullptr)) < 600);
    shmctl(id, IPC_RMID, nullptr);
}

#define CHANGES_AT_ONCE 70000 /* Linux queues 16,384 by default */

static const char *inotify_queue_is_long(void) {
    char text[32] = "";
    FILE *in = fopen("/proc/sys/fs/inotify/max_queued_events", "re");
    bool is_short = in && fgets(text, sizeof text, in) && atol(text) < CHANGES_AT_ONCE;
    if (in) fclose(in);
    return is_short ? nullptr : "the queue of inotify is too long to fill";
}

static void lost_changes_of_files_are_reported(void) {
    struct stat st;
    const int files[] = {creat("a", 0600), creat("b", 0600)};
    for (int i = 0; i < CHANGES_AT_ONCE; i++) fchmod(files[i % 2], 0600); /* inotify would merge equal events */
    puts(outcome(stat("a", &st)));
}

static void mincore_checks_its_arguments(void) {
    unsigned char in_memory[4] = {0, 0, 0, 0};
    char *pages = mmap(nullptr, 3 * 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    printf("%s ", outcome(mincore(pages, 2 * 4096 + 1, in_memory)));
    printf("%d%d%d%d ", in_memory[0], in_memory[1], in_memory[2], in_memory[3]);
    printf("%s ", outcome(mincore(pages + 1, 1, in_memory)));
    printf("%s ", outcome(mincore(pages, 1, (unsigned char *)8)));
    munmap(pages + 4096, 4096);
    puts(outcome(mincore(pages, 3 * 4096, in_memory)));
}

static void mincore_hides_the_real_memory(void) {
    static unsigned char in_memory[5000];
    size_t size = sizeof in_memory * 4096;
    mincore(mmap(nullptr, size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), size, in_memory);
    puts(memchr(in_memory, 0, sizeof in_memory) ? "some" : "all");
}

static const struct probe probes[] = {
    PROBE(open_keeps_its_flags, "2000 4000 1 ENOENT\n"),
    PROBE(a_reader_of_a_fifo_waits_for_a_writer, "on time 1\non time 0\n"),
    PROBE(a_writer_of_a_fifo_waits_for_a_reader, "ENXIO on time\n"),
    PROBE(a_signal_ends_the_wait_for_a_fifo, "EINTR EINTR ENXIO\n"),
    PROBE(a_pipe_without_a_writer_opens_at_once, "ok\n"),
    PROBE(open_waits_for_the_holder_of_a_lease, "ok ok on time\n"),
    PROBE(a_file_has_the_time_of_its_last_change, "then then,then then,then then,before then,before then,then\n"),
    PROBE(a_folder_has_the_time_of_its_last_new_or_removed_name,
          "then then,then then,before before,then then,then then,"),
    PROBE(times_that_a_program_sets_are_kept, "3.4000 5.6000,1.0 2.0,1.0 7.8,before then,then then,"),
    PROBE(changes_in_one_instant_have_different_times, "1\n", .simulated_only = true),
    PROBE(times_follow_the_clock_of_the_node, "24\n", .act = jump_a_day),
    PROBE(the_link_to_a_socket_has_its_inode_number, "1 10\n"),
    PROBE(the_status_of_every_kind_of_file_repeats, .simulated_only = true),
    PROBE(lost_changes_of_files_are_reported, "ok\n", .simulated_only = true, .finding = "max_queued_events",
          .unavailable = inotify_queue_is_long),
    PROBE(shared_memory_has_simulated_times, "0 1\n"),
    PROBE(mincore_checks_its_arguments, "ok 1110 EINVAL EFAULT ENOMEM\n"),
    PROBE(mincore_hides_the_real_memory, "all\n", .simulated_only = true),
};
PROBES_MAIN(probes)
