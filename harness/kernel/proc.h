/* The functions that write the text of simulated files in /proc and /sys. The table of those files is in proc.c. */
#pragma once

#include "harness/kernel/internal.h"

struct proc_file {
    struct thread *reader;
    const char *real;     /* what Linux has in the file */
    const char *argument; /* from the row of the table */
    pid_t pid, tid;       /* from a path /proc/PID or /proc/PID/task/TID, and otherwise 0 */
    struct buffer text;
};

/* proc_text.c */
void proc_constant(struct proc_file *f); /* the argument */
/* The real text, in which each line of the argument replaces the line that is the same up to the colon. */
void proc_replace_lines(struct proc_file *f);
void proc_zero_numbers(struct proc_file *f); /* the same, with 0 for all numbers of the other lines */
void proc_uptime(struct proc_file *f);
void proc_machine_stat(struct proc_file *f);
void proc_meminfo(struct proc_file *f);
void proc_cpuinfo(struct proc_file *f);
void proc_cpu_list(struct proc_file *f);
void proc_uuid(struct proc_file *f);
void proc_boot_id(struct proc_file *f);
void proc_process_stat(struct proc_file *f);
void proc_statm(struct proc_file *f);
void proc_limits(struct proc_file *f);
void proc_status(struct proc_file *f);
void proc_schedstat(struct proc_file *f);
void proc_maps(struct proc_file *f);

void proc_tcp(struct proc_file *f); /* proc_net.c */
