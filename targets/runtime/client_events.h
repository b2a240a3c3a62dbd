/* What went wrong with the client programs of a pool. The runtime only records it; the judge decides what it means. */
#pragma once

#include "targets/runtime/target_file.h"

struct client_event {          /* a program has exited by itself, or has not answered an operation in time */
    uint64_t from_ns, time_ns; /* on the host's clock: when it last got a request, and when harrow noticed */
    uint32_t client;           /* from 1; 0 for a shared program's exit, and for the calls of harrow itself */
    bool is_overdue;           /* otherwise it has exited, and the rest describes that */
    int status;                /* the exit status, or 128 + the signal */
    bool was_ready;
    bool after_unknown;  /* its last answer was "info" */
    struct buffer log;   /* what it printed last */
    struct buffer crash; /* see tool_process.report */
};

struct client_events {
    struct client_event *list;
    size_t count, capacity;
    uint64_t exceptions; /* answers that report an unhandled exception */
    struct error first_exception;
    bool is_shared; /* one program has served all clients */
};

/* Returns the events since the last call. The caller frees them. */
struct client_events third_party_take_client_events(struct third_party_pool *p);
void client_events_free(struct client_events *all);
