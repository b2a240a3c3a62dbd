/* What went wrong with the client programs of a pool. The runtime only records it; the judge decides what it means. */
#pragma once

#include "targets/runtime/target_file.h"

#define TASK_TIMEOUT_NS (20 * NS_PER_S)

struct client_request { /* what a program was asked */
    uint32_t client;    /* from 1 if it is an operation; otherwise 0 */
    uint32_t op;        /* as in struct third_party_call */
    uint8_t node;
    uint32_t task; /* its index in `upkeep`, plus one; 0 if it is no task */
};

struct client_event {
    enum client_event_kind {
        CLIENT_EXIT,      /* the program has ended by itself; `text` is what it printed last */
        CLIENT_OVERDUE,   /* it has not answered an operation in time */
        CLIENT_REPORT,    /* it has printed the first line of a failure, such as a panic; `text` begins there */
        CLIENT_EXCEPTION, /* it has answered with an unhandled exception; `text` is that answer */
    } kind;
    uint64_t from_ns, time_ns, until_ns; /* as in struct client_incident, but on the host's clock */
    struct client_request request;       /* for an exit or a report, only `client`, if the program is not shared */
    int status;                          /* the exit status, or 128 + the signal */
    bool was_ready;
    bool after_unknown; /* its last answer was "info" */
    struct buffer text;
    struct buffer crash; /* see tool_process.report */
};

struct client_events {
    struct client_event *list;
    size_t count, capacity;
    bool is_shared; /* one program has served all clients */
    bool was_ready; /* some program has printed its first line */
};

/* Whether the shared program has not yet answered an operation. */
bool third_party_awaits_client(struct third_party_pool *p);
/* Returns the events since the last call. The caller frees them. */
struct client_events third_party_take_client_events(struct third_party_pool *p);
void client_events_free(struct client_events *all);
