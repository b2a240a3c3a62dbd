/* Syncs, fallocate and libaio on plain folders. durability.sh tests them on disks that can lose data. */
/* Tier: check no-valgrind */
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

static void say(long result) {
    printf("%s ", outcome(result));
}

static void bad_syncs_fail(void) {
    int ends[2], path = open(".", O_PATH), read_only = open("a", O_RDONLY | O_CREAT | O_DSYNC, 0600);
    if (pipe(ends)) return;
    say(fsync(ends[0]));
    say(fdatasync(-1));
    say(syncfs(-1));
    say(syncfs(path));
    say(msync(nullptr, 4096, MS_SYNC));
    say(write(read_only, "x", 1));
}

static void say_size(int fd, int mode, off_t offset, off_t size) {
    struct stat st;
    say(fallocate(fd, mode, offset, size));
    if (fstat(fd, &st) == 0) printf("%ld, ", (long)st.st_size);
}

static void fallocate_never_shrinks_a_file(void) {
    int fd = memfd_create("a", 0);
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    say_size(fd, 0, 100, 100);
    say_size(fd, 0, 0, 50);
    say_size(fd, FALLOC_FL_KEEP_SIZE, 0, 9000);
    say_size(fd, 0, 0, 0);
    say_size(fd, 0, INT64_MAX, 1);
    say_size(open(path, O_RDONLY), 0, 0, 300);
}

static void fallocate_takes_no_memory(void) {
    struct stat st;
    int fd = open("large", O_WRONLY | O_CREAT, 0600);
    if (fallocate(fd, 0, 0, 1 << 26) == 0 && fstat(fd, &st) == 0) printf("%ld blocks", (long)st.st_blocks);
}

static void fallocate_reserves_and_zeroes(void) {
    struct stat st;
    char text[4] = "";
    int fd = open("small", O_RDWR | O_CREAT, 0600);
    if (fallocate(fd, 0, 0, 1 << 20) == 0 && fstat(fd, &st) == 0) printf("%ld blocks ", (long)st.st_blocks);
    if (write(fd, "abc", 3) == 3) say_size(fd, FALLOC_FL_ZERO_RANGE, 1, 1 << 20);
    say_size(fd, FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, 1 << 21, 1);
    if (pread(fd, text, 3, 0) == 3) printf("%s", text);
}

static const char *o_direct_unavailable(void) {
    int fd = open("/dev/shm", O_TMPFILE | O_WRONLY | O_DIRECT, 0600);
    return fd < 0 || close(fd) ? "tmpfs has O_DIRECT only since Linux 6.6" : nullptr;
}

static void o_direct_writes_only_whole_sectors(void) {
    static alignas(4096) char data[4096];
    int fd = open("direct", O_WRONLY | O_CREAT | O_DIRECT, 0600);
    printf("%ld %ld ", (long)write(fd, data, 512), (long)pwrite(fd, data + 1, 0, 7));
    say(write(fd, data, 100));
    say(write(fd, data + 1, 512));
    say(pwrite(fd, data, 512, 7));
    lseek(fd, 7, SEEK_SET);
    say(writev(fd, &(struct iovec){data, 512}, 1));
}

/* Prints the milliseconds since the last call. */
static void lap(long result) {
    static double last_ms;
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    double ms = (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
    if (last_ms > 0) printf("%ld:%.0f ", result, ms - last_ms);
    last_ms = ms;
}

static void only_syncs_take_time(void) {
    char text[] = "abc";
    int plain = open("a", O_RDWR | O_CREAT, 0600), synced = open("b", O_WRONLY | O_CREAT | O_DSYNC, 0600);
    void *shared = mmap(nullptr, 3, PROT_READ, MAP_SHARED, plain, 0),
         *own = mmap(nullptr, 3, PROT_READ, MAP_PRIVATE, plain, 0);
    lap(0);
    lap(write(plain, text, 3));
    lap(write(synced, text, 0));
    lap(msync(own, 3, MS_SYNC));
    lap(write(synced, text, 3));
    lap(pwritev2(plain, &(struct iovec){text, 2}, 1, 0, RWF_DSYNC));
    lap(copy_file_range(plain, &(off_t){}, synced, nullptr, 3, 0));
    lap(msync(shared, 3, MS_SYNC));
    lap(syncfs(plain));
}

static void on_alarm(int signal_number) {
    if (write(STDOUT_FILENO, "alarm ", 6) < 0) _exit(1);
}

static void a_signal_does_not_interrupt_a_sync(void) {
    int fd = open("a", O_WRONLY | O_CREAT | O_SYNC, 0600);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, nullptr);
    lap(0);
    ualarm(100, 0);
    lap(write(fd, "abc", 3));
    printf("%ld", (long)lseek(fd, 0, SEEK_CUR));
}

static aio_context_t context;
static char aio_text[] = "abc";

static void submit_write(long fd) {
    static struct iocb request;
    request = (struct iocb){.aio_data = 9,
                            .aio_lio_opcode = IOCB_CMD_PWRITE,
                            .aio_fildes = (uint32_t)fd,
                            .aio_buf = (uintptr_t)aio_text,
                            .aio_nbytes = 3};
    syscall(SYS_io_submit, context, 1, &(struct iocb *){&request});
}

static void say_events(long least, const struct timespec *timeout) {
    struct io_event events[4];
    long count = syscall(SYS_io_getevents, context, least, 4, events, timeout);
    printf("%ld events", count);
    for (long i = 0; i < count; i++) printf(" %llu=%lld", events[i].data, events[i].res);
    printf(", ");
}

static void asynchronous_io_completes(void) {
    char back[4] = "";
    eventfd_t signalled = 0;
    uint32_t fd = (uint32_t)open("a", O_RDWR | O_CREAT, 0600), notify = (uint32_t)eventfd(0, 0);
    struct iocb reading = {
        .aio_data = 1, .aio_fildes = fd, .aio_buf = (uintptr_t)back, .aio_nbytes = 3, .aio_offset = 1};
    struct iocb syncing = {.aio_data = 2,
                           .aio_lio_opcode = IOCB_CMD_FDSYNC,
                           .aio_fildes = fd,
                           .aio_flags = IOCB_FLAG_RESFD,
                           .aio_resfd = notify};
    struct iocb bad = {.aio_fildes = 999}, *requests[] = {&reading, &syncing, &bad};
    say(syscall(SYS_io_setup, 8, &context));
    say_events(1, &(struct timespec){0, 20000000});
    printf("%s, ", timing(20));
    later(submit_write, fd);
    say_events(1, nullptr);
    printf("%ld submitted, ", syscall(SYS_io_submit, context, 3, requests));
    say_events(2, nullptr);
    eventfd_read((int)notify, &signalled);
    printf("%s %lu ", back, signalled);
    say(syscall(SYS_io_submit, context, 1, requests + 2));
    say(syscall(SYS_io_destroy, context));
    say(syscall(SYS_io_submit, context, 1, requests));
}

static const struct probe probes[] = {
    PROBE(bad_syncs_fail, "EINVAL EBADF EBADF EBADF ENOMEM EBADF "),
    PROBE(fallocate_never_shrinks_a_file, "ok 200, ok 200, ok 200, EINVAL 200, EFBIG 200, EBADF 200, "),
    PROBE(asynchronous_io_completes,
          "ok 0 events, on time, 1 events 9=3, 2 submitted, 2 events 1=2 2=0, bc 1 EBADF ok EINVAL "),
    PROBE(fallocate_takes_no_memory, "0 blocks", .simulated_only = true),
    PROBE(fallocate_reserves_and_zeroes, "2048 blocks ok 1048577, ok 1048577, a", .simulated_only = true),
    PROBE(o_direct_writes_only_whole_sectors, "512 0 EINVAL EINVAL EINVAL EINVAL ", .simulated_only = true,
          .unavailable = o_direct_unavailable),
    PROBE(only_syncs_take_time, "3:0 0:0 0:0 3:1 2:1 3:1 0:1 0:1 ", .simulated_only = true),
    PROBE(a_signal_does_not_interrupt_a_sync, "alarm 3:1 3", .simulated_only = true),
};

PROBES_MAIN(probes)
