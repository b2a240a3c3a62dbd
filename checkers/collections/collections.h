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

/* Checks the linearizability of a "queue" (in any order), "fifo", "stack" or "priority-queue" (of integers, the
 * smallest first). In "fifo-at-least-once", a delivered element may be delivered again at any time. Exact, and
 * O(n log n) if no element is inserted twice. Repeated elements, and removals of unknown outcome that affect the
 * verdict, need a search; the verdict is unknown if it is too large. */
named_check check_collection;

/* Checks that every element comes out; the history must drain the queue at its end. An element is a violation if it is
 * lost (acknowledged, never dequeued) or unexpected (dequeued, never enqueued). Duplicated elements, and recovered ones
 * (dequeued, but not acknowledged), are only reported. Unknown if dequeues of unknown outcome may have removed all
 * missing elements. */
void check_total_queue(const struct history *h, const struct check_options *o, struct check_result *out);
/* In a "set", the last ok read has every acknowledged element; unexpected and duplicated elements are violations, too.
 * "set-full" follows each element through all reads. An element is known once its add, or a read that has it, has
 * completed. It is lost if it is absent from the last reads that began after that. Stale elements (absent after they
 * were known, but back later) and never-read ones are only reported. "linearizable-set" is exact if each element is
 * added once, and linear in the total size of the reads. */
named_check check_sets;
/* All ids that were generated are different. */
void check_unique_ids(const struct history *h, const struct check_options *o, struct check_result *out);
/* Each `echo` returns its argument. Unknown if one got no answer. */
void check_echo(const struct history *h, const struct check_options *o, struct check_result *out);

/* Eventually consistent counters, sets and broadcasts: only final reads (history.final_phase) must be complete. A
 * counter is unknown if there is no final read. An element that a read has twice is only reported. */
named_check check_eventual_counter, check_eventual_set;
extern const struct model_option median_ms_option, max_ms_option;
void check_stable_latency(const struct history *h, const struct check_options *o, struct check_result *out);
