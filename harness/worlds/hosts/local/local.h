/* What the host of several machines needs from a host that local_host_new has made. */
#pragma once

#include <uv.h>

#include "harness/worlds/hosts/host.h"

#define LATE_NS (20 * NS_PER_MS) /* a longer delay in harrow marks the time window as late */

uv_loop_t *local_loop(struct host *h);
struct net_switch *local_switch(struct host *h);
void local_begin_at(struct host *h, uint64_t start_ns); /* like host_ops.begin, with a past time 0; 0 means now */
/* Marks the windows from one time of the run to another as late by late_ns. */
void local_mark_late(struct host *h, uint64_t from_ns, uint64_t to_ns, uint64_t late_ns, uint64_t dropped);
