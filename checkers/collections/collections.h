/* Checks of queues, stacks, sets and other collections.
 *
 * They follow the rules in checkers/checkers.h. Each key is a separate collection; a history without keys has one.
 * Elements are integers or strings. An unknown function makes the verdict unknown, unless the operation failed.
 *
 * enqueue, push, insert     the argument is the element. An info may take effect at any later time, or never
 * dequeue, pop, delete-min  the result is the element, or nil if empty. An info may remove any one element, or none
 * drain                     removes all elements and returns them as a list (total-queue only)
 * add, read                 add takes an element, and read returns a list of all elements
 * generate                  returns an id: an integer or a string
 *
 * Except for add and read, an ok operation that returned the string "false" had no effect (checkers/answers.c). */
#pragma once

#include "checkers/checkers.h"

/* These check linearizability. They are exact and take O(n log n) if no element is inserted twice. Repeated elements,
 * and removals of unknown outcome that affect the verdict, need a search; the verdict is unknown if it is too large. A
 * bag returns its elements in any order. */
void check_bag(const struct history *h, const struct check_options *o, struct check_result *out);
void check_fifo(const struct history *h, const struct check_options *o, struct check_result *out);
/* First deliveries are in FIFO order. A delivered element may be delivered again at any time. */
void check_fifo_at_least_once(const struct history *h, const struct check_options *o, struct check_result *out);
void check_stack(const struct history *h, const struct check_options *o, struct check_result *out);
/* Elements are integers, and delete-min removes the smallest. */
void check_priority_queue(const struct history *h, const struct check_options *o, struct check_result *out);
/* Each element is added once, and a read returns the whole set. Exact, and linear in the total size of the reads. */
void check_linearizable_set(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks that every element comes out; the history must drain the queue at its end. An element is a violation if it is
 * lost (acknowledged, never dequeued) or unexpected (dequeued, never enqueued). Duplicated elements, and recovered ones
 * (dequeued, but not acknowledged), are only reported. Unknown if dequeues of unknown outcome may have removed all
 * missing elements. */
void check_total_queue(const struct history *h, const struct check_options *o, struct check_result *out);
/* Checks that the last ok read has every acknowledged element. Lost, unexpected and duplicated elements are
 * violations. */
void check_set(const struct history *h, const struct check_options *o, struct check_result *out);
/* Follows each element through all reads. An element is known once its add, or a read that has it, has completed. It is
 * a violation if it is lost (absent from the last reads that began after it was known), unexpected, or duplicated in a
 * read. Stale elements (absent after they were known, but back later) and never-read ones are only reported. */
void check_set_full(const struct history *h, const struct check_options *o, struct check_result *out);
/* All ids that were generated are different. */
void check_unique_ids(const struct history *h, const struct check_options *o, struct check_result *out);
/* Each `echo` returns its argument. Unknown if one got no answer. */
void check_echo(const struct history *h, const struct check_options *o, struct check_result *out);

/* Eventually consistent counters, sets and broadcasts: only final reads (history.final_phase) must be complete. A
 * counter is unknown if there is no final read. An element that a read has twice is only reported. */
void check_g_counter(const struct history *h, const struct check_options *o, struct check_result *out);
void check_pn_counter(const struct history *h, const struct check_options *o, struct check_result *out);
void check_g_set(const struct history *h, const struct check_options *o, struct check_result *out);
void check_broadcast(const struct history *h, const struct check_options *o, struct check_result *out);
extern const struct model_option median_ms_option, max_ms_option;
void check_stable_latency(const struct history *h, const struct check_options *o, struct check_result *out);
