/* Private to harness/run: the scenario's field `early_stop`. */
#pragma once

#include "harness/run/drive/drive.h"

struct early_stop {
    uint64_t start_events; /* what the start of the nodes took */
    uint64_t next_look_ns;
    size_t judged;    /* how many exits, logged failures and states there were at the last look */
    uint64_t stop_ns; /* when a failure that was found ends the run, or 0 */
    bool is_over_budget;
    size_t exits_seen;
    struct restart_loop {
        uint32_t exits; /* in a row */
        uint64_t last_ns;
    } loops[NODES_MAX];
    uint64_t loop_ns; /* when a restart loop ended the main phase, or 0 */
};

void early_stop_begin(struct runner *r);
void early_stop_step(struct runner *r);               /* call it after each slice */
bool early_stop_sees_failure(const struct runner *r); /* of the nodes, or of a check of safety */
void early_stop_end(struct runner *r);                /* and this after the recovery */
