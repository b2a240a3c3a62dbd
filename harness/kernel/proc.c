/*
 * What a node learns about its machine and its processes from /proc, /sys, sysinfo and its resource limits. The machine
 * is always idle, and each process uses the same amount of memory.
 *
 * When a program has opened a file whose text differs between runs, we put a file in memory in its place. So the text
 * is that of the moment of the open, also if the program reads it again from the start.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "base/resources.h"
#include "harness/kernel/internal.h"

#define MEMORY_KB (8u << 20)
#define FREE_MEMORY_KB (6u << 20)
#define PROCESS_PAGES 10000u
#define PROCESS_KB (PROCESS_PAGES * PAGE_BYTES / 1024)

struct proc_file {
    struct thread *reader;
    const char *real; /* what Linux has in the file */
    size_t real_size;
    const char *argument; /* from the row of the table */
    pid_t pid, tid;       /* from a path /proc/PID or /proc/PID/task/TID, and otherwise 0 */
    struct buffer text;
};

static size_t line_size(const char *line) { /* with its newline */
    size_t size = strcspn(line, "\n");
    return size + (line[size] == '\n');
}

/* Returns the line of `lines` that is the same as `line` up to the colon, or NULL. */
static const char *find_line(const char *lines, const char *line) {
    size_t key_size = strcspn(line, ":\n") + 1;
    for (; *lines; lines += line_size(lines))
        if (strncmp(lines, line, key_size) == 0) return lines;
    return nullptr;
}

/* Also shortens runs of spaces, whose length depends on the numbers that they align. */
static void append_zeroed(struct buffer *text, const char *line) {
    for (const char *end = line + line_size(line); line < end;) {
        size_t size = strcspn(line, " \t\n");
        bool is_number = size && strspn(line, "-0123456789") == size;
        buffer_append(text, is_number ? "0" : line, is_number ? 1 : size);
        line += size;
        if (line < end) buffer_append(text, line, 1);
        line += *line == ' ' ? strspn(line, " ") : line < end;
    }
}

static void append_edited(struct buffer *text, const char *real, const char *end, const char *lines, bool zeroes) {
    for (const char *line = real; *line && line != end; line += line_size(line)) {
        const char *other = find_line(lines, line);
        if (!other && zeroes)
            append_zeroed(text, line);
        else
            buffer_append(text, other ? other : line, line_size(other ? other : line));
    }
}

static void proc_constant(struct proc_file *f) {
    buffer_printf(&f->text, "%s", f->argument);
}

/* The real text, in which each line of the argument replaces the line that is the same up to the colon. */
static void proc_replace_lines(struct proc_file *f) {
    append_edited(&f->text, f->real, nullptr, f->argument, false);
}

/* The same, with 0 for all numbers of the other lines. */
static void proc_zero_numbers(struct proc_file *f) {
    append_edited(&f->text, f->real, nullptr, f->argument, true);
}

static uint64_t uptime_ns(const struct thread *t) {
    return host_time_ns(t->k, t->program->host, BASE_MONOTONIC);
}

static uint32_t processors(const struct proc_file *f) {
    return f->reader->k->options.processors;
}

static void proc_uptime(struct proc_file *f) {
    uint64_t up = uptime_ns(f->reader) / PROC_TICK_NS, idle = up * processors(f);
    buffer_printf(&f->text, "%" PRIu64 ".%02" PRIu64 " %" PRIu64 ".%02" PRIu64 "\n", up / 100, up % 100, idle / 100,
                  idle % 100);
}

static void proc_machine_stat(struct proc_file *f) {
    const struct thread *t = f->reader;
    uint64_t up_ns = uptime_ns(t), boot_ns = host_time_ns(t->k, t->program->host, BASE_WALL) - up_ns;
    buffer_printf(&f->text, "cpu  0 0 0 %" PRIu64 " 0 0 0 0 0 0\n", up_ns / PROC_TICK_NS * processors(f));
    for (uint32_t i = 0; i < processors(f); i++)
        buffer_printf(&f->text, "cpu%u 0 0 0 %" PRIu64 " 0 0 0 0 0 0\n", i, up_ns / PROC_TICK_NS);
    buffer_printf(&f->text, "intr 0\nctxt 0\nbtime %" PRIu64 "\nprocesses 1\nprocs_running 1\nprocs_blocked 0\n",
                  boot_ns / NS_PER_S);
    buffer_printf(&f->text, "softirq 0 0 0 0 0 0 0 0 0 0 0\n");
}

/* With an argument, writes the file of a NUMA node, whose lines begin with "Node N". */
static void proc_meminfo(struct proc_file *f) {
    int prefix = *f->argument ? (int)strcspn(f->real, "M") : 0;
    char lines[256];
    snprintf(lines, sizeof lines,
             "%.*sMemTotal: %14u kB\n%.*sMemFree: %15u kB\nMemAvailable: %10u kB\nCommitLimit: %11u kB\n"
             "Hugepagesize:       2048 kB\n",
             prefix, f->real, MEMORY_KB, prefix, f->real, FREE_MEMORY_KB, FREE_MEMORY_KB, MEMORY_KB);
    append_edited(&f->text, f->real, nullptr, lines, true);
}

void handle_sysinfo(struct thread *t) {
    struct sysinfo info;
    memset(&info, 0, sizeof info);
    info.uptime = (long)(uptime_ns(t) / NS_PER_S);
    info.totalram = MEMORY_KB * 1024ul;
    info.freeram = FREE_MEMORY_KB * 1024ul;
    info.procs = 1;
    info.mem_unit = 1;
    syscall_return(t, memory_write(t, t->args[0], &info, sizeof info) ? 0 : -EFAULT);
}

/* Each processor is like the machine's first one, and is a core of its own. */
static void proc_cpuinfo(struct proc_file *f) {
    const char *blank = strstr(f->real, "\n\n");
    for (uint32_t i = 0; i < processors(f); i++) {
        char lines[256];
        snprintf(lines, sizeof lines,
                 "processor\t: %u\ncpu MHz\t\t: 1000.000\nbogomips\t: 2000.00\nsiblings\t: %u\ncpu cores\t: %u\n"
                 "core id\t\t: %u\napicid\t\t: %u\ninitial apicid\t: %u\n",
                 i, processors(f), processors(f), i, i, i);
        append_edited(&f->text, f->real, blank ? blank + 2 : nullptr, lines, false);
    }
}

/* Appends a set of processors as ranges, such as "0-2,5". */
static void append_ranges(struct buffer *text, uint64_t set) {
    for (uint32_t first = 0, last; first < 64; first = last + 1) {
        for (last = first; last < 63 && (set >> last & 3) == 3;) last++;
        if (!(set >> first & 1)) continue;
        buffer_printf(text, "%s%u", set & ((UINT64_C(1) << first) - 1) ? "," : "", first);
        if (last > first) buffer_printf(text, "-%u", last);
    }
    buffer_append(text, "\n", 1);
}

static void proc_cpu_list(struct proc_file *f) {
    append_ranges(&f->text, all_processors(f->reader->k));
}

static void append_uuid(struct buffer *text, const uint64_t words[2]) { /* of version 4 */
    uint64_t a = words[0], b = words[1];
    buffer_printf(text, "%08" PRIx64 "-%04" PRIx64 "-4%03" PRIx64 "-%04" PRIx64 "-%012" PRIx64 "\n", a >> 32,
                  a >> 16 & 0xffff, a & 0xfff, b >> 50 | 0x8000, b & 0xffffffffffff);
}

static void proc_uuid(struct proc_file *f) {
    uint64_t words[2];
    random_fill(f->reader->k, f->reader->program->host, words, sizeof words);
    append_uuid(&f->text, words);
}

/* The containers of a pod are on one machine, which does not reboot when one of them restarts. */
static void proc_boot_id(struct proc_file *f) {
    const struct thread *t = f->reader;
    const struct confinement *c = program_confinement(t->program);
    const struct confinement_view *view = confinement_view(c);
    uint64_t id = hash_mix(hash_mix(t->k->options.seed, t->program->host + 1u),
                           view && view->sandbox ? view->sandbox_number : confinement_reboots(c));
    append_uuid(&f->text, (uint64_t[]){hash_u64(id), hash_u64(id + 1)});
}

static const struct program *program_of(const struct proc_file *f) { /* NULL for a zombie, and for the guard */
    return program_with_pid(f->reader->program, f->pid);
}

static const struct thread *thread_of(const struct proc_file *f) {
    const struct program *p = program_of(f);
    return p ? thread_with_tid(p, f->tid ? f->tid : f->pid) : nullptr;
}

/* Linux would say "tracing stop" for all threads but one. */
static const char *state_of(const struct proc_file *f, char real) {
    const struct thread *t = thread_of(f);
    if (!t) return real == 'Z' || real == 'X' ? "Z (zombie)" : "S (sleeping)";
    if (t->program->schedule->stopped) return "T (stopped)";
    if (t->state != THREAD_WAITING || is_paced(t->schedule->wait) || t->schedule->wait == WAIT_PREEMPTED ||
        t->schedule->wait == WAIT_HELD)
        return "R (running)";
    return t->schedule->wait == WAIT_DISK ? "D (disk sleep)" : "S (sleeping)";
}

static uint64_t processor_ns_of(const struct proc_file *f) {
    const struct program *p = program_of(f);
    const struct thread *t = f->tid ? thread_of(f) : nullptr;
    return t ? t->schedule->processor_ns : p && !f->tid ? p->schedule->processor_ns : 0;
}

/* Replaces the value of a field of /proc/PID/stat, which is numbered as in proc(5), or returns false to keep it. */
static bool replace_stat_field(const struct proc_file *f, const struct program *p, int field, uint64_t *value) {
    switch (field) {
    case 14: *value = processor_ns_of(f) / PROC_TICK_NS; return true;
    case 16: *value = p ? p->schedule->children_processor_ns / PROC_TICK_NS : 0; return true;
    case 22: *value = (p ? p->schedule->started_ns : 0) / PROC_TICK_NS; return true;
    case 23: *value = (uint64_t)PROCESS_PAGES * PAGE_BYTES; return true;
    case 24: *value = PROCESS_PAGES; return true;
    default: *value = 0;
    }
    bool is_counter = (field >= 9 && field <= 17) || field == 35 || field == 39 || (field >= 42 && field <= 44);
    return is_counter || (!p && field > 25 && field < 52); /* the addresses of the guard are random */
}

static void proc_process_stat(struct proc_file *f) {
    const struct program *p = program_of(f);
    const char *at = strrchr(f->real, ')');
    if (!at || strlen(at) < 3) return;
    buffer_printf(&f->text, "%.*s) %c", (int)(at - f->real), f->real, *state_of(f, at[2]));
    at += 3;
    for (int field = 4; *at == ' '; field++) {
        size_t size = 1 + strcspn(at + 1, " \n");
        uint64_t value;
        if (replace_stat_field(f, p, field, &value))
            buffer_printf(&f->text, " %" PRIu64, value);
        else
            buffer_append(&f->text, at, size);
        at += size;
    }
    buffer_append(&f->text, "\n", 1);
}

static void proc_statm(struct proc_file *f) {
    buffer_printf(&f->text, "%u %u 0 0 0 %u 0\n", PROCESS_PAGES, PROCESS_PAGES, PROCESS_PAGES);
}

static void proc_status(struct proc_file *f) {
    static const char *const used[] = {"VmPeak", "VmSize", "VmHWM", "VmRSS", "RssAnon", "VmData"};
    static const char *const unused[] = {"RssFile", "RssShmem", "VmStk", "VmExe", "VmLib", "VmPTE", "VmSwap"};
    const struct thread *t = thread_of(f);
    const char *state = find_line(f->real, "State:");
    uint64_t allowed = all_processors(f->reader->k) & ~(t ? t->schedule->avoided_processors : 0);
    struct buffer lines = {};
    for (size_t i = 0; i < sizeof used / sizeof *used; i++) buffer_printf(&lines, "%s:\t%8u kB\n", used[i], PROCESS_KB);
    for (size_t i = 0; i < sizeof unused / sizeof *unused; i++) buffer_printf(&lines, "%s:\t%8u kB\n", unused[i], 0u);
    buffer_printf(&lines, "State:\t%s\nNgid:\t0\nFDSize:\t256\nSigQ:\t0/32768\n", state_of(f, state ? state[7] : 'Z'));
    buffer_printf(&lines, "voluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0\nCpus_allowed:\t");
    if (processors(f) > 32)
        buffer_printf(&lines, "%" PRIx64 ",%08" PRIx64, allowed >> 32, allowed & UINT32_MAX);
    else
        buffer_printf(&lines, "%" PRIx64, allowed);
    buffer_printf(&lines, "\nCpus_allowed_list:\t");
    append_ranges(&lines, allowed);
    buffer_append(&lines, "", 1);
    append_edited(&f->text, f->real, nullptr, (const char *)lines.data, false);
    buffer_free(&lines);
}

static void proc_schedstat(struct proc_file *f) {
    const struct thread *t = thread_of(f);
    buffer_printf(&f->text, "%" PRIu64 " 0 0\n", t ? t->schedule->processor_ns : 0);
}

/* Keeps the mappings and their sizes. Hides which pages are in memory, and the numbers of files that are on no disk. */
static void proc_maps(struct proc_file *f) {
    for (const char *line = f->real; *line; line += line_size(line)) {
        int device = 0, inode = 0, end = 0;
        (void)sscanf(line, "%*[0-9a-f]-%*[0-9a-f] %*s %*s %n%*x:%*x %n%*u%*[ ]%n", &device, &inode, &end);
        const char *rest = line + end;
        if (end && strncmp(line + device, "00:", 3) == 0 && line[inode] != '0')
            buffer_printf(&f->text, "%.*s00:01 1 %.*s", device, line, (int)line_size(rest), rest);
        else if (end || find_line("Size:\nKernelPageSize:\nMMUPageSize:\n", line))
            buffer_append(&f->text, line, line_size(line));
        else
            append_zeroed(&f->text, line);
    }
}

/* LeakSanitizer must trace its own process, which harrow already does. It takes its options from this file, where the
 * first LSAN_OPTIONS counts and overrides ASAN_OPTIONS. So we can switch it off whatever the environment is. */
static void proc_environ(struct proc_file *f) {
    static const char name[] = "LSAN_OPTIONS=", off[] = "detect_leaks=0";
    const char *own = f->real, *end = f->real + f->real_size;
    while (own < end && strncmp(own, name, strlen(name))) own += strlen(own) + 1;
    buffer_printf(&f->text, "%s:", own < end ? own : name);
    buffer_append(&f->text, off, sizeof off);
    buffer_append(&f->text, f->real, f->real_size);
    if (!memmem(f->real, f->real_size, off, strlen(off)))
        report_finding(f->reader, FINDING_UNSUPPORTED, "leak detection");
}

/* See NODE_PER_USER_MAX in base/resources.h. */
static rlim_t shown_limit(rlim_t real) {
    return real < NODE_PER_USER_MAX ? real : NODE_PER_USER_MAX;
}

/* Handles getrlimit, setrlimit and prlimit64. */
void handle_limit(struct thread *t) {
    bool both = t->call == CALL_prlimit64;
    uint64_t id = (uint32_t)t->args[both ? 1 : 0];
    uint64_t wanted = t->call == CALL_getrlimit ? 0 : t->args[both ? 2 : 1];
    uint64_t old = t->call == CALL_setrlimit ? 0 : t->args[both ? 3 : 1];
    struct rlimit limit;
    /* Linux applies a limit on processor time to the real one. */
    if (id == RLIMIT_CPU && wanted && memory_read(t, wanted, &limit, sizeof limit) && limit.rlim_cur != RLIM_INFINITY)
        report_finding(t, FINDING_NOT_REPEATABLE, "it limits its processor time (RLIMIT_CPU)");
    if (!old || !resource_is_per_user(id)) return;
    int64_t result = syscall_execute(t);
    if (result == 0 && memory_read(t, old, &limit, sizeof limit))
        memory_write(t, old, &(struct rlimit){shown_limit(limit.rlim_cur), shown_limit(limit.rlim_max)}, sizeof limit);
    syscall_return(t, result);
}

/* The file has a heading, and then a line for each limit in the order of their ids. */
static void proc_limits(struct proc_file *f) {
    enum { NAME_END = 26, WIDTH = 21, UNIT_START = NAME_END + 2 * WIDTH };
    uint64_t number = 0;
    for (const char *line = f->real, *end; (end = strchr(line, '\n')); line = end + 1, number++) {
        rlim_t soft = RLIM_INFINITY, hard = RLIM_INFINITY;
        if (!resource_is_per_user(number - 1) || end - line < UNIT_START) {
            buffer_append(&f->text, line, (size_t)(end + 1 - line));
            continue;
        }
        sscanf(line + NAME_END, "%lu %lu", &soft, &hard);
        buffer_printf(&f->text, "%.*s%-*lu%-*lu%.*s\n", NAME_END, line, WIDTH, shown_limit(soft), WIDTH,
                      shown_limit(hard), (int)(end - line - UNIT_START), line + UNIT_START);
    }
}

/* Lists the TCP sockets of the reader's host; the argument is "6" for tcp6. ss, netstat and lsof read the list, and
 * find each socket's process by its inode number. */
static void proc_tcp(struct proc_file *f) {
    buffer_printf(&f->text, "%.*s\n", (int)strcspn(f->real, "\n"), f->real);
    sockets_list(f->reader->k->net, f->reader->program->host, f->argument[0] ? AF_INET6 : AF_INET, &f->text);
}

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
    {"PID/environ", proc_environ},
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
static bool read_name(int copy, struct proc_file *f, char name[PATH_MAX]) {
    read_link_at(AT_FDCWD, descriptor_path(copy).text, name);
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
    return nullptr;
}

static void generate(const struct row *row, int copy, struct proc_file *f) {
    struct buffer real = {};
    for (ssize_t got = 1; got > 0; real.size += got > 0 ? (size_t)got : 0) {
        buffer_reserve(&real, PAGE_BYTES);
        got = row->write == proc_constant ? 0 : read(copy, real.data + real.size, PAGE_BYTES);
    }
    f->real_size = real.size;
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
    char name[PATH_MAX];
    const struct row *row = read_name(copy, &f, name) ? find_row(name) : nullptr;
    if (!row) return fd;
    if (row->write == proc_environ && (!t->program->has_leak_sanitizer || program_of(&f) != t->program)) return fd;
    if (row->write == not_simulated) {
        report_finding(t, FINDING_NOT_REPEATABLE, "it reads %s%s", f.pid ? "/proc/" : "", name);
        return fd;
    }
    close_in_program(t, (int)fd);
    if (row->write == absent) return -ENOENT;
    generate(row, copy, &f);
    fd = open_text(t, &f.text, flags);
    buffer_free(&f.text);
    return fd;
}
