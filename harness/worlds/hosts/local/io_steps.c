/* Passes steps of I/O from the threads of the disks and the switch to the event loop (nemesis/io_steps.h). A disk holds
 * its call until the loop has run the timers that are due, and with them any nemesis that the step has woken. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "harness/worlds/hosts/local/local_internal.h"

struct step_report {
    uint8_t node;
    struct io_step step;
};

/* If the pipe is full, the step is not counted. Only a flood of sends while the loop stands still can fill it. */
static bool report(const struct local *l, uint8_t node, struct io_step step) {
    struct step_report r = {node, step};
    return write(l->io_steps.pipe[1], &r, sizeof r) == sizeof r;
}

static bool report_disk_step(void *local_node, struct io_step step) {
    const struct local_node *n = local_node;
    return report(n->local, n->id, step);
}

static void report_send(void *local, uint8_t from) {
    report(local, from, (struct io_step){IO_SEND, true});
}

static void on_reports(uv_poll_t *poll, int status, int events) {
    struct local *l = poll->data;
    for (struct step_report r; read(l->io_steps.pipe[0], &r, sizeof r) == sizeof r;) {
        l->node[r.node].held_steps += r.step.kind != IO_SEND;
        l->host.user.on_io_step(l->host.user.ctx, r.node, r.step);
    }
}

void local_release_io_steps(struct local *l) {
    for (uint32_t node = 0; l->io_steps.is_open && node < l->nodes; node++)
        for (; l->node[node].held_steps; l->node[node].held_steps--)
            filesystem_release_step(l->host.node[node].filesystem);
}

int local_watch_io_steps(struct host *h, uint32_t steps, struct error *e) {
    struct local *l = local_of(h);
    if (steps & io_step_bit((struct io_step){IO_SEND}))
        return error_set(e, "in real time, harrow sees a send only when it is over; write \"after send\"");
    if (!l->io_steps.is_open) {
        if (pipe2(l->io_steps.pipe, O_CLOEXEC | O_NONBLOCK)) return error_set(e, "pipe2: %s", strerror(errno));
        l->io_steps.is_open = true;
        if (local_watch_descriptor(l, &l->io_steps.watch, l->io_steps.pipe[0], on_reports, l, e)) return -1;
    }

    for (uint32_t node = 0; node < l->nodes; node++)
        if (h->node[node].filesystem)
            filesystem_watch_steps(h->node[node].filesystem, steps, report_disk_step, &l->node[node]);
    bool has_sends = steps & io_step_bit((struct io_step){IO_SEND, true});
    switch_watch_sends(h->net_switch, has_sends ? report_send : nullptr, l);
    return 0;
}
