/*
 * The files of /proc and /sys that differ between runs. When a program has opened one, we put a file in memory in its
 * place. So the text is that of the moment of the open, also if the program reads it again from the start.
 */
#include "harness/kernel/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "harness/kernel/inodes.h"

static void absent(struct proc_file *f) {
}

static void not_simulated(struct proc_file *f) {
}

/* The first row that matches counts. PID stands for the folder of any process or thread. */
static const struct row {
    const char *pattern; /* for fnmatch, with FNM_EXTMATCH */
    void (*write)(struct proc_file *f);
    const char *argument;
} rows[] = {
    {"PID/stat", proc_process_stat},
    {"PID/statm", proc_statm},
    {"PID/status", proc_status},
    {"PID/limits", proc_limits},
    {"PID/schedstat", proc_schedstat},
    {"PID/@(maps|smaps|smaps_rollup)", proc_maps},
    {"PID/@(io|oom_score|wchan|net/dev|net/snmp|net/snmp6|net/netstat|net/sockstat|net/sockstat6)", proc_zero_numbers},
    {"PID/net/tcp", proc_tcp},
    {"PID/net/tcp6", proc_tcp, "6"},
    {"PID/mountinfo", proc_constant, "1 1 0:1 / / rw - rootfs rootfs rw\n"},
    {"PID/mounts", proc_constant, "rootfs / rootfs rw 0 0\n"},
    {"PID/cgroup", proc_constant, "0::/\n"},
    {"PID/cpuset", proc_constant, "/\n"},
    {"PID/fdinfo/*", proc_replace_lines, "mnt_id:\t1\nino:\t1\n"},
    {"PID/@(sched|numa_maps|mountstats|autogroup)", absent},
    {"PID/@(pagemap|net/stat/*|net/softnet_stat|net/protocols|net/unix|net/udp|net/udp6)", not_simulated},
    {"/proc/uptime", proc_uptime},
    {"/proc/stat", proc_machine_stat},
    {"/proc/meminfo", proc_meminfo},
    {"/proc/cpuinfo", proc_cpuinfo},
    {"/proc/loadavg", proc_constant, "0.00 0.00 0.00 1/1 1\n"},
    {"/proc/@(diskstats|swaps)", proc_constant, ""},
    {"/proc/@(vmstat|sys/fs/inode-nr|sys/fs/inode-state|sys/fs/dentry-state|sys/fs/aio-nr)", proc_zero_numbers},
    {"/proc/sys/fs/file-nr", proc_constant, "1024\t0\t9223372036854775807\n"},
    {"/proc/sys/kernel/random/uuid", proc_uuid},
    {"/proc/sys/kernel/random/boot_id", proc_boot_id},
    {"/proc/sys/kernel/random/entropy_avail", proc_constant, "256\n"},
    {"/proc/@(cgroups|pressure/*|schedstat)", absent},
    {"/proc/@(interrupts|softirqs|*info|timer_list|locks|key*|kpage*|sysvipc/*|driver/rtc)", not_simulated},
    {"/sys/devices/system/cpu/@(online|possible|present)", proc_cpu_list},
    {"/sys/devices/system/cpu/offline", proc_constant, "\n"},
    {"/sys/devices/system/node/node*/meminfo", proc_meminfo, "Node"},
    {"/sys/@(fs/cgroup/*|devices/system/cpu/*@(cpufreq|cpuidle)/*)", absent},
    {"/sys/devices/*/@(stat|inflight|vmstat|numastat|statistics/*)", proc_zero_numbers},
    {"/sys/@(devices/*/@(rtc|hwmon|thermal|powercap|power_supply)/*|*/free_hugepages)", not_simulated},
};

/* Reads the path of an open file, with PID in place of the folder of a process or thread. */
static bool read_name(int copy, struct proc_file *f, char *name, size_t name_size) {
    ssize_t size = readlink(descriptor_path(copy).text, name, name_size - 1);
    name[size > 0 ? size : 0] = 0;
    if (strncmp(name, "/proc/", 6)) return strncmp(name, "/sys/", 5) == 0;
    char *rest = name + 6;
    if (!(f->pid = (pid_t)strtol(rest, &rest, 10))) return true;
    if (strncmp(rest, "/task/", 6) == 0) f->tid = (pid_t)strtol(rest + 6, &rest, 10);
    memmove(name + 3, rest, strlen(rest) + 1);
    memcpy(name, "PID", 3);
    return true;
}

static const struct row *find_row(const char *name) {
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (fnmatch(rows[i].pattern, name, FNM_EXTMATCH) == 0) return &rows[i];
    return NULL;
}

static void generate(const struct row *row, int copy, struct proc_file *f) {
    struct buffer real = {0};
    for (ssize_t got = 1; got > 0; real.size += got > 0 ? (size_t)got : 0) {
        buffer_reserve(&real, PAGE_BYTES);
        got = row->write == proc_constant ? 0 : read(copy, real.data + real.size, PAGE_BYTES);
    }
    buffer_append(&real, "", 1);
    f->real = (const char *)real.data;
    f->argument = row->argument ? row->argument : "";
    row->write(f);
    buffer_free(&real);
}

/* Gives the thread a read-only file with this text. It gets the lowest free descriptor, like a file that is opened. */
static int64_t open_text(struct thread *t, const struct buffer *text, int flags) {
    memory_write(t, SCRATCH_PAGE, "proc", sizeof "proc");
    const uint64_t args[6] = {SCRATCH_PAGE, MFD_ALLOW_SEALING | (flags & O_CLOEXEC ? MFD_CLOEXEC : 0)};
    int64_t fd = syscall_execute_as(t, CALL_memfd_create, args);
    int copy = fd < 0 ? -1 : descriptor_copy(t, (uint64_t)fd);
    if (copy < 0) return fd;
    if (text->size && pwrite(copy, text->data, text->size, 0) != (ssize_t)text->size)
        report_finding(t, FINDING_WRONG_ANSWER, "harrow cannot write a file of its /proc: %s", strerror(errno));
    fcntl(copy, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK);
    return fd;
}

int64_t proc_on_open(struct thread *t, int64_t fd, int copy, int flags) {
    struct proc_file f = {.reader = t};
    char name[256];
    const struct row *row = read_name(copy, &f, name, sizeof name) ? find_row(name) : NULL;
    if (!row) return fd;
    if (row->write == not_simulated) {
        report_finding(t, FINDING_NOT_REPEATABLE, "it reads %s%s", f.pid ? "/proc/" : "", name);
        return fd;
    }
    syscall_execute_as(t, CALL_close, (uint64_t[6]){(uint64_t)fd});
    if (row->write == absent) return -ENOENT;
    generate(row, copy, &f);
    fd = open_text(t, &f.text, flags);
    buffer_free(&f.text);
    return fd;
}
