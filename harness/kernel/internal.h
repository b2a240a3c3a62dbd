/*
 * Private to the files at the top of harness/kernel. They tie the parts together (core/core.h), and no part calls them.
 *   kernel.c    creates the kernel; the event loop, which advances simulated time
 *   start.c     starts a program
 *   turns.c     runs one thread until it waits; follows fork and exec
 *   syscalls.c  dispatches system calls by syscalls.def
 *   io_steps.c  holds a thread at a step of I/O, for a nemesis
 *   poll.c      poll, select and epoll, on descriptors of all parts
 *   proc.c      /proc and /sys, which show the state of all parts
 */
#pragma once

#include "harness/kernel/network/network.h"

/* turns.c */
void threads_run(struct kernel *k); /* runs threads until all of them wait */
/* Runs a new, traced process up to its exec, and makes it ready. Returns false, and removes it, if it exits instead. */
bool program_await_exec(struct thread *t);

/* syscalls.c */
void syscall_dispatch(struct thread *t); /* runs the handler */

/* io_steps.c: these come before the handler, in this order, and after it. */
void io_steps_intercept(struct thread *t);
bool io_steps_hold_before(struct thread *t); /* returns whether the thread waits */
void io_steps_hold_after(struct thread *t);

/* proc.c */
/* Replaces the descriptor `fd`, which the thread has just opened, if it is a file of /proc or /sys that we
 * simulate. Returns the result of the open. */
int64_t proc_on_open(struct thread *t, int64_t fd, int copy, int flags);

syscall_handler handle_exec, handle_limit, handle_poll, handle_sysinfo;
