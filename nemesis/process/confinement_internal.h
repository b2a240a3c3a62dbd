/* The state of a confinement, and the requests that its guard serves. */
#pragma once

#include "nemesis/process/internal.h"

/* Indexes of descriptors: the caller's PID namespace, and the guard's namespaces, root and working folder. If there is
 * an init or a pause container, PIDS is its namespace. */
enum handle { OWN_PIDS, PIDS, IPC, HOST, MOUNTS, ROOT, FOLDER, HANDLES };

struct guard_request {
    enum {
        GUARD_SIGNAL,
        GUARD_SHOW,    /* only without a view */
        GUARD_COPY,    /* likewise */
        GUARD_PROVIDE, /* only with a view */
        GUARD_LEAVE_PROC,
        GUARD_AWAIT_EXITS,
        GUARD_ANSWER,
    } kind;
    int number;      /* the signal, or the index of the private folder */
    char name[1024]; /* a path in that folder, or the absolute path to provide */
    char real[1024]; /* the latter without links */
    bool read_only;
};

struct confinement {
    char *host_name, *hosts, *resolver_options;
    bool needs_dns;
    const struct confinement_view *view;
    int network;
    struct user_ids user;
    struct user_groups groups;
    uint32_t reboots;
    pid_t guard;
    int handles[HANDLES];
    int init;                  /* a pidfd, or -1 */
    dev_t guard_proc;          /* the device of the /proc that lists the guard; an init covers it with its own */
    struct confinement *first; /* the container of its pod with the number 0; may be itself */
    struct confinement *containers[PROGRAMS_MAX]; /* this and the next three are used only in that one */
    uint32_t sandbox_number;
    int sandbox_ipc;           /* the IPC namespace of the views with that number, unless it is 0 */
    struct confinement *pause; /* has their PID namespace if they share one; otherwise NULL */
    bool shares_pids;
    pthread_mutex_t lock; /* protects the members below */
    int channel;
    struct guard_request *shown; /* what confinement_show has requested; a reboot requests it again */
    size_t shown_count;
};

/* confinement.c */
void guard_send(const struct confinement *c, const struct guard_request *q);
void guard_await(const struct confinement *c); /* returns when the guard has served all earlier requests */

/* confinement_files.c */
void confinement_show_entries(struct confinement *c, const char *text, bool follow);
