/* What a node learns about its machine and its processes, from /proc, /sys and sysinfo. The machine is always idle, and
 * each process uses the same amount of memory. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysinfo.h>

#include "harness/kernel/proc.h"

#define MEMORY_KB (8u << 20)
#define FREE_MEMORY_KB (6u << 20)
#define PROCESS_PAGES 10000u
#define PROCESS_KB (PROCESS_PAGES * PAGE_BYTES / 1024)
#define TICK_NS (10 * NS_PER_MS) /* the unit of times in /proc */

static size_t line_size(const char *line) { /* with its newline */
    size_t size = strcspn(line, "\n");
    return size + (line[size] == '\n');
}

/* Returns the line of `lines` that is the same as `line` up to the colon, or NULL. */
static const char *find_line(const char *lines, const char *line) {
    size_t key_size = strcspn(line, ":\n") + 1;
    for (; *lines; lines += line_size(lines))
        if (strncmp(lines, line, key_size) == 0) return lines;
    return NULL;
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

void proc_constant(struct proc_file *f) {
    buffer_printf(&f->text, "%s", f->argument);
}

void proc_replace_lines(struct proc_file *f) {
    append_edited(&f->text, f->real, NULL, f->argument, false);
}

void proc_zero_numbers(struct proc_file *f) {
    append_edited(&f->text, f->real, NULL, f->argument, true);
}

static uint64_t uptime_ns(const struct thread *t) {
    return host_time_ns(t->k, t->program->host, TIME_MONOTONIC);
}

static uint32_t processors(const struct proc_file *f) {
    return f->reader->k->options.processors;
}

void proc_uptime(struct proc_file *f) {
    uint64_t up = uptime_ns(f->reader) / TICK_NS, idle = up * processors(f);
    buffer_printf(&f->text, "%" PRIu64 ".%02" PRIu64 " %" PRIu64 ".%02" PRIu64 "\n", up / 100, up % 100, idle / 100,
                  idle % 100);
}

void proc_machine_stat(struct proc_file *f) {
    const struct thread *t = f->reader;
    uint64_t up_ns = uptime_ns(t), boot_ns = host_time_ns(t->k, t->program->host, TIME_WALL) - up_ns;
    buffer_printf(&f->text, "cpu  0 0 0 %" PRIu64 " 0 0 0 0 0 0\n", up_ns / TICK_NS * processors(f));
    for (uint32_t i = 0; i < processors(f); i++)
        buffer_printf(&f->text, "cpu%u 0 0 0 %" PRIu64 " 0 0 0 0 0 0\n", i, up_ns / TICK_NS);
    buffer_printf(&f->text, "intr 0\nctxt 0\nbtime %" PRIu64 "\nprocesses 1\nprocs_running 1\nprocs_blocked 0\n",
                  boot_ns / NS_PER_S);
    buffer_printf(&f->text, "softirq 0 0 0 0 0 0 0 0 0 0 0\n");
}

/* With an argument, writes the file of a NUMA node, whose lines begin with "Node N". */
void proc_meminfo(struct proc_file *f) {
    int prefix = *f->argument ? (int)strcspn(f->real, "M") : 0;
    char lines[256];
    snprintf(lines, sizeof lines,
             "%.*sMemTotal: %14u kB\n%.*sMemFree: %15u kB\nMemAvailable: %10u kB\nCommitLimit: %11u kB\n"
             "Hugepagesize:       2048 kB\n",
             prefix, f->real, MEMORY_KB, prefix, f->real, FREE_MEMORY_KB, FREE_MEMORY_KB, MEMORY_KB);
    append_edited(&f->text, f->real, NULL, lines, true);
}

void handle_sysinfo(struct thread *t) {
    struct sysinfo info;
    memset(&info, 0, sizeof info);
    info.uptime = (long)(uptime_ns(t) / NS_PER_S);
    info.totalram = MEMORY_KB * 1024ul;
    info.freeram = FREE_MEMORY_KB * 1024ul;
    info.procs = 1;
    info.mem_unit = 1;
    syscall_return(t, memory_write(t, syscall_arg(t, 0), &info, sizeof info) ? 0 : -EFAULT);
}

/* Each processor is like the machine's first one, and is a core of its own. */
void proc_cpuinfo(struct proc_file *f) {
    const char *blank = strstr(f->real, "\n\n");
    for (uint32_t i = 0; i < processors(f); i++) {
        char lines[256];
        snprintf(lines, sizeof lines,
                 "processor\t: %u\ncpu MHz\t\t: 1000.000\nbogomips\t: 2000.00\nsiblings\t: %u\ncpu cores\t: %u\n"
                 "core id\t\t: %u\napicid\t\t: %u\ninitial apicid\t: %u\n",
                 i, processors(f), processors(f), i, i, i);
        append_edited(&f->text, f->real, blank ? blank + 2 : NULL, lines, false);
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

static uint64_t all_processors(const struct proc_file *f) {
    return UINT64_MAX >> (64 - processors(f));
}

void proc_cpu_list(struct proc_file *f) {
    append_ranges(&f->text, all_processors(f));
}

static void append_uuid(struct buffer *text, const uint64_t words[2]) { /* of version 4 */
    uint64_t a = words[0], b = words[1];
    buffer_printf(text, "%08" PRIx64 "-%04" PRIx64 "-4%03" PRIx64 "-%04" PRIx64 "-%012" PRIx64 "\n", a >> 32,
                  a >> 16 & 0xffff, a & 0xfff, b >> 50 | 0x8000, b & 0xffffffffffff);
}

void proc_uuid(struct proc_file *f) {
    uint64_t words[2];
    random_fill(f->reader->k, f->reader->program->host, words, sizeof words);
    append_uuid(&f->text, words);
}

void proc_boot_id(struct proc_file *f) {
    const struct thread *t = f->reader;
    uint64_t id = hash_mix(hash_mix(t->k->options.seed, t->program->host + 1u),
                           confinement_reboots(kernel_confinement(t->k, t->program->host)));
    append_uuid(&f->text, (uint64_t[]){hash_u64(id), hash_u64(id + 1)});
}

static const struct program *program_of(const struct proc_file *f) { /* NULL for a zombie, and for process 1 */
    return program_with_pid(f->reader->k, f->reader->program->host, f->pid);
}

static const struct thread *thread_of(const struct proc_file *f) {
    const struct program *p = program_of(f);
    return p ? thread_with_tid(p, f->tid ? f->tid : f->pid) : NULL;
}

/* Linux would say "tracing stop" for all threads but one. */
static const char *state_of(const struct proc_file *f, char real) {
    const struct thread *t = thread_of(f);
    if (!t) return real == 'Z' || real == 'X' ? "Z (zombie)" : "S (sleeping)";
    if (t->program->stopped) return "T (stopped)";
    if (t->state != THREAD_WAITING || t->wait == WAIT_THROTTLED || t->wait == WAIT_HELD) return "R (running)";
    return t->wait == WAIT_DISK ? "D (disk sleep)" : "S (sleeping)";
}

static uint64_t processor_ns_of(const struct proc_file *f) {
    const struct program *p = program_of(f);
    const struct thread *t = f->tid ? thread_of(f) : NULL;
    return t ? t->processor_ns : p && !f->tid ? p->processor_ns : 0;
}

/* Replaces the value of a field of /proc/PID/stat, which is numbered as in proc(5), or returns false to keep it. */
static bool replace_stat_field(const struct proc_file *f, const struct program *p, int field, uint64_t *value) {
    switch (field) {
    case 14: *value = processor_ns_of(f) / TICK_NS; return true;
    case 16: *value = p ? p->children_processor_ns / TICK_NS : 0; return true;
    case 22: *value = (p ? p->started_ns : 0) / TICK_NS; return true;
    case 23: *value = (uint64_t)PROCESS_PAGES * PAGE_BYTES; return true;
    case 24: *value = PROCESS_PAGES; return true;
    default: *value = 0;
    }
    bool is_counter = (field >= 9 && field <= 17) || field == 35 || field == 39 || (field >= 42 && field <= 44);
    return is_counter || (!p && field > 25 && field < 52); /* the addresses of process 1 are random */
}

void proc_process_stat(struct proc_file *f) {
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

void proc_statm(struct proc_file *f) {
    buffer_printf(&f->text, "%u %u 0 0 0 %u 0\n", PROCESS_PAGES, PROCESS_PAGES, PROCESS_PAGES);
}

void proc_status(struct proc_file *f) {
    static const char *const used[] = {"VmPeak", "VmSize", "VmHWM", "VmRSS", "RssAnon", "VmData"};
    static const char *const unused[] = {"RssFile", "RssShmem", "VmStk", "VmExe", "VmLib", "VmPTE", "VmSwap"};
    const struct thread *t = thread_of(f);
    const char *state = find_line(f->real, "State:");
    uint64_t allowed = all_processors(f) & ~(t ? t->avoided_processors : 0);
    struct buffer lines = {0};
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
    append_edited(&f->text, f->real, NULL, (const char *)lines.data, false);
    buffer_free(&lines);
}

void proc_schedstat(struct proc_file *f) {
    const struct thread *t = thread_of(f);
    buffer_printf(&f->text, "%" PRIu64 " 0 0\n", t ? t->processor_ns : 0);
}

/* Keeps the mappings and their sizes. Hides which pages are in memory, and the numbers of files that are on no disk. */
void proc_maps(struct proc_file *f) {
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
