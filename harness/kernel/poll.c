/*
 * Emulates the waiting in poll, select and epoll. We poll duplicates of the descriptors, and let Linux execute the call
 * once one is ready. Where signals matter, the thread tries the call itself.
 */
#include <stdlib.h>

#include "harness/kernel/internal.h"

#define DESCRIPTORS_MAX (1u << 20) /* more than a process can open */
#define SELECT_SETS 3

enum family { FAMILY_POLL, FAMILY_SELECT, FAMILY_EPOLL };

struct poll_call {
    enum family family;
    int timeout_arg;
    uint64_t unit_ns; /* of the second field of the timeout; 0 if the timeout is a number of milliseconds */
    bool has_mask;
};

static struct poll_call describe(const struct thread *t) {
    uint64_t mask_at = 0;
    switch (t->call) {
    case CALL_poll: return (struct poll_call){FAMILY_POLL, 2, 0, false};
    case CALL_ppoll: return (struct poll_call){FAMILY_POLL, 2, 1, t->args[3]};
    case CALL_select: return (struct poll_call){FAMILY_SELECT, 4, NS_PER_US, false};
    case CALL_pselect6:
        if (t->args[5]) memory_read(t, t->args[5], &mask_at, sizeof mask_at);
        return (struct poll_call){FAMILY_SELECT, 4, 1, mask_at};
    case CALL_epoll_wait: return (struct poll_call){FAMILY_EPOLL, 3, 0, false};
    default: return (struct poll_call){FAMILY_EPOLL, 3, t->call == CALL_epoll_pwait2, t->args[4]};
    }
}

static bool read_deadline(struct thread *t, struct poll_call call) {
    uint64_t timeout = t->args[call.timeout_arg];
    if (call.unit_ns) return deadline_read_relative(t, timeout, call.unit_ns, &t->deadline);
    if ((int)timeout >= 0) t->deadline = deadline_after(t, go_epoll_timeout_ms(t, (uint32_t)timeout) * NS_PER_MS);
    return true;
}

static bool add_descriptor(struct thread *t, uint64_t fd, short events) {
    int copy = descriptor_copy(t, fd);
    if (copy >= 0) wait_add_descriptor(t, copy, events);
    return copy >= 0;
}

/* Returns the array of a call of poll, or NULL. The caller frees it. */
static struct pollfd *read_poll_array(const struct thread *t, uint32_t count) {
    struct pollfd *fds = count <= DESCRIPTORS_MAX ? xcalloc(count + 1, sizeof *fds) : nullptr;
    if (fds && memory_read(t, t->args[0], fds, count * sizeof *fds)) return fds;
    free(fds);
    return nullptr;
}

static bool add_poll_descriptors(struct thread *t) {
    uint32_t count = (uint32_t)t->args[1];
    struct pollfd *fds = read_poll_array(t, count);
    bool valid = fds;
    for (uint32_t i = 0; valid && i < count; i++)
        valid = fds[i].fd < 0 || add_descriptor(t, (uint64_t)fds[i].fd, fds[i].events);
    free(fds);
    return valid;
}

static size_t select_set_bytes(const struct thread *t) {
    uint32_t count = (uint32_t)t->args[0];
    return ((count < DESCRIPTORS_MAX ? count : DESCRIPTORS_MAX) + 63) / 64 * sizeof(uint64_t);
}

static bool add_select_descriptors(struct thread *t) {
    static const short events[SELECT_SETS] = {POLLIN, POLLOUT, POLLPRI};
    uint32_t count = (uint32_t)t->args[0];
    uint8_t *set = xmalloc(select_set_bytes(t) + 1);
    bool valid = count <= DESCRIPTORS_MAX;
    for (int i = 0; valid && i < SELECT_SETS; i++) {
        if (!t->args[i + 1]) continue;
        valid = memory_read(t, t->args[i + 1], set, select_set_bytes(t));
        for (uint32_t fd = 0; valid && fd < count; fd++)
            if (set[fd / 8] >> fd % 8 & 1) valid = add_descriptor(t, fd, events[i]);
    }
    free(set);
    return valid;
}

/* Returns false if something may be wrong with the arguments, which Linux would report. */
static bool add_descriptors(struct thread *t, enum family family) {
    if (family == FAMILY_EPOLL) {
        uint64_t bit = UINT64_C(1) << t->args[0] % 64;
        bool is_known = t->program->known_epolls & bit; /* Linux checks each epoll once for us */
        t->program->known_epolls |= bit;
        return add_descriptor(t, t->args[0], POLLIN) && is_known && (int)t->args[2] > 0;
    }
    return family == FAMILY_POLL ? add_poll_descriptors(t) : add_select_descriptors(t);
}

static void return_nothing_ready(struct thread *t, enum family family) {
    if (family == FAMILY_POLL) {
        uint32_t count = (uint32_t)t->args[1];
        struct pollfd *fds = read_poll_array(t, count);
        for (uint32_t i = 0; fds && i < count; i++) fds[i].revents = 0;
        if (fds) memory_write(t, t->args[0], fds, count * sizeof *fds);
        free(fds);
    } else if (family == FAMILY_SELECT) {
        uint8_t *empty = xcalloc(select_set_bytes(t) + 1, 1);
        for (int i = 1; i <= SELECT_SETS; i++)
            if (t->args[i]) memory_write(t, t->args[i], empty, select_set_bytes(t));
        free(empty);
    }
    syscall_return(t, 0);
}

/* We see a hangup of any descriptor, but select ignores one unless it is in the set for reading. Such a
 * descriptor would wake the thread again and again. */
static void forget_ready_descriptors(struct thread *t) {
    for (size_t i = 0; i < t->descriptors_count; i++)
        if (t->descriptors[i].revents) t->descriptors[i].fd = -1;
}

/* If all descriptors of a select are ready, its sets stay as they are. Answering it here saves a stop. */
static bool answers_select(struct thread *t) {
    for (size_t i = 0; i < t->descriptors_count; i++)
        if (!(t->descriptors[i].revents & t->descriptors[i].events)) return false;
    syscall_return(t, (int64_t)t->descriptors_count);
    return true;
}

/* Handles a call whose timeout has not expired. */
static void poll_or_wait(struct thread *t, struct poll_call call) {
    bool depends_on_signals = call.has_mask || signalfd_may_be_ready(t) || signal_interrupts(t);
    bool is_plain = !call.unit_ns && !depends_on_signals; /* Linux writes no remaining time */
    if (is_plain && t->wake == WAKE_EVENT && t->schedule->seen_runs == host_of(t)->runs) return;
    if (is_plain && !t->wake && go_wait_for_network(t)) return;
    bool valid = add_descriptors(t, call.family);
    bool ready = valid && !depends_on_signals && descriptors_ready(t->descriptors, t->descriptors_count);
    if (is_plain && ready) return;
    if (ready && call.family == FAMILY_SELECT && !t->preemption.steps && answers_select(t)) return;
    if (ready || !valid || depends_on_signals) {
        uint64_t args[6];
        memcpy(args, t->args, sizeof args);
        args[call.timeout_arg] = call.unit_ns ? 0 : UINT64_MAX;
        if (syscall_try(t, args)) return;
        forget_ready_descriptors(t);
    }
    if (deadline_has_passed(t))
        return_nothing_ready(t, call.family);
    else
        thread_wait(t, WAIT_DESCRIPTORS);
}

/* On Linux, a TCP socket has hung up until it connects or listens. Hosts seldom have such a socket during a poll. */
static void report_new_sockets(struct thread *t, enum family family) {
    uint8_t host = t->program->host;
    if (!host_has_new_socket(t->k, host)) return;
    add_descriptors(t, family);
    for (const struct pollfd *d = t->descriptors; d && d < t->descriptors + t->descriptors_count; d++)
        if ((family == FAMILY_POLL || d->events == POLLIN) && descriptor_is_new_socket(t->k, host, d->fd))
            report_finding(t, FINDING_WRONG_ANSWER, "it polls an unconnected TCP socket, and harrow gives no POLLHUP");
    thread_close_copies(t);
}

void handle_poll(struct thread *t) {
    struct poll_call call = describe(t);
    if (!t->wake && !read_deadline(t, call)) return;
    if (!t->wake && call.family != FAMILY_EPOLL) report_new_sockets(t, call.family);
    if (!t->wake && deadline_has_passed(t)) { /* if it finds something, the thread will read that */
        pace_note_fruitless(t);
        return;
    }
    /* After a pause, descriptors may have become ready since the deadline. */
    if (t->wake == WAKE_DEADLINE && t->schedule->woken_ns == t->k->now_ns)
        return_nothing_ready(t, call.family);
    else
        poll_or_wait(t, call);
    if (t->answered && call.unit_ns && call.family != FAMILY_EPOLL)
        deadline_write_remaining(t, t->args[call.timeout_arg], call.unit_ns);
}
