/* The files of /proc and /sys, and sysinfo. */
/* Tier: check no-valgrind */
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "tests/harness/kernel/probes.h"

static const char *text_of(const char *path) {
    static char text[1 << 18];
    int fd = open(path, O_RDONLY);
    size_t size = 0;
    for (ssize_t got; (got = read(fd, text + size, sizeof text - 1 - size)) > 0;) size += (size_t)got;
    text[size] = 0;
    close(fd);
    return text;
}

static void stay(long unused) {
    pause();
}

static void files_that_vary_on_linux_repeat(void) {
    glob_t found;
    later(stay, 0);
    later_in_child(stay, 0);
    sleep_ms(2 * LATER_MS);
    glob("{/proc/{uptime,stat,meminfo,cpuinfo,loadavg,vmstat,diskstats,mounts,net/dev,sys/fs/file-nr},"
         "/proc/{[2-9],self/task/*}/{stat,statm,status,io,schedstat,mountinfo,cgroup,maps,smaps_rollup,fdinfo/1},"
         "/proc/1/stat,/sys/devices/system/node/node0/meminfo,/sys/class/net/lo/statistics/rx_bytes}",
         GLOB_BRACE, nullptr, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) printf("%s: %s", found.gl_pathv[i], text_of(found.gl_pathv[i]));
    globfree(&found);
}

static void uuids_come_from_the_seed(void) {
    printf("%s", text_of("/proc/sys/kernel/random/uuid"));
    printf("%s", text_of("/proc/sys/kernel/random/boot_id"));
}

static void each_uuid_is_new_and_the_boot_id_stays(void) {
    static const char *const paths[] = {"/proc/sys/kernel/random/uuid", "/proc/sys/kernel/random/boot_id"};
    for (size_t i = 0; i < 2; i++) {
        char first[64];
        snprintf(first, sizeof first, "%.63s", text_of(paths[i]));
        printf("%zu %c %d\n", strlen(first), first[14], strcmp(first, text_of(paths[i])) == 0);
    }
}

static long number_after(const char *path, const char *word) {
    const char *at = strstr(text_of(path), word);
    return at ? atol(at + strlen(word)) : -1;
}

static void the_machine_is_described_alike_everywhere(void) {
    struct sysinfo info;
    long listed = 0, before = (long)(clock_ns(CLOCK_BOOTTIME) / NS_PER_S), uptime = number_after("/proc/uptime", "");
    sysinfo(&info);
    long after = (long)(clock_ns(CLOCK_BOOTTIME) / NS_PER_S) + 1;
    printf("%d %d ", before <= uptime && uptime <= after, before <= info.uptime && info.uptime <= after);
    printf("%d ", (unsigned long)number_after("/proc/meminfo", "MemTotal:") == info.totalram / 1024 * info.mem_unit);
    for (const char *at = text_of("/proc/cpuinfo"); (at = strstr(at, "processor\t:")); at++) listed++;
    printf("%d\n", listed == sysconf(_SC_NPROCESSORS_ONLN));
}

static void print_state(pid_t pid) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/stat", pid);
    const char *text = text_of(path), *state = strrchr(text, ')') + 2;
    printf("%d %c %d,", atoi(text) == pid, *state, atoi(state + 2) == getpid());
}

static void a_process_shows_its_state_and_its_parent(void) {
    siginfo_t info;
    pid_t child = later_in_child(stay, 0);
    kill(child, SIGSTOP);
    waitid(P_PID, (id_t)child, &info, WSTOPPED);
    print_state(child);
    kill(child, SIGKILL);
    waitid(P_PID, (id_t)child, &info, WEXITED | WNOWAIT);
    print_state(child);
    print_state(getpid());
    printf("%.9s\n", strstr(text_of("/proc/self/status"), "State:"));
}

static void a_simulated_file_opens_like_a_real_one(void) {
    int lowest = dup(0), folder = open("/proc", O_RDONLY | O_DIRECTORY);
    close(lowest);
    int fd = openat(folder, "loadavg", O_RDONLY | O_CLOEXEC);
    printf("%d %d %zd\n", fd == lowest, fcntl(fd, F_GETFD), write(fd, "x", 1));
}

static void a_file_that_is_not_simulated_is_reported(void) {
    puts(outcome(open("/proc/interrupts", O_RDONLY)));
}

static void a_limit_on_processor_time_is_reported(void) {
    struct rlimit limit;
    getrlimit(RLIMIT_CPU, &limit);
    limit.rlim_cur = 1000;
    puts(outcome(setrlimit(RLIMIT_CPU, &limit)));
}

static const struct probe probes[] = {
    PROBE(files_that_vary_on_linux_repeat, .simulated_only = true),
    PROBE(uuids_come_from_the_seed, .depends_on_seed = true),
    PROBE(each_uuid_is_new_and_the_boot_id_stays, "37 4 0\n37 4 1\n"),
    PROBE(the_machine_is_described_alike_everywhere, "1 1 1 1\n"),
    PROBE(a_process_shows_its_state_and_its_parent, "1 T 1,1 Z 1,1 R 0,State:\tR \n"),
    PROBE(a_simulated_file_opens_like_a_real_one, "1 1 -1\n"),
    PROBE(a_file_that_is_not_simulated_is_reported, "ok\n", .finding = "/proc/interrupts"),
    PROBE(a_limit_on_processor_time_is_reported, "ok\n", .finding = "RLIMIT_CPU"),
};
PROBES_MAIN(probes)
