/* Runs the connections of harrow's wire protocol in simulated time: those of the bundled clients, and the control
 * connections of `harrow node`.
 *
 * They use libuv as in real time, but its loop never waits and has no timers. It runs only while all programs are
 * blocked. Linux lists ready descriptors in the order in which they became ready, so that order repeats, too. */
#include "harness/worlds/hosts/simulated/simulated_internal.h"

#include <poll.h>
#include <stdlib.h>

#include "targets/node/channel.h"

struct channels {
    struct channel_hub hub; /* must be first */
    uv_loop_t loop;
    struct simulated *host;
};

/* If the attempt fails, the simulated kernel closes its end, and the channel ends before it has sent anything. */
static int connect_in_kernel(struct channel_hub *hub, const struct sockaddr_in *to, struct error *e) {
    const struct simulated *s = ((struct channels *)hub)->host;
    assert(kernel_find_host(s->kernel, to->sin_addr.s_addr) < s->nodes);
    int fd = kernel_connect(s->kernel, s->calling_from, to->sin_addr.s_addr, ntohs(to->sin_port), &(uint32_t){});
    if (fd >= 0) return fd;
    machine_fail(s->host.user.machine, "the clients have used all file descriptors; raise ulimit -n");
    return error_set(e, "cannot create a socket");
}

int channels_open(struct simulated *s, struct error *e) {
    if (s->host.user.target->third_party) return 0;
    struct channels *c = xcalloc(1, sizeof *c);
    int error = uv_loop_init(&c->loop);
    if (error) {
        free(c);
        return error_set(e, "cannot create an event loop: %s", uv_strerror(error));
    }
    channel_hub_init(&c->hub, &c->loop);
    c->hub.connect = connect_in_kernel;
    c->host = s;
    s->host.hub = &c->hub;
    return 0;
}

void channels_close(struct simulated *s) {
    if (s->host.hub) channel_hub_close_loop(s->host.hub);
    free(s->host.hub);
}

bool channels_run(struct simulated *s) {
    struct channel_hub *hub = s->host.hub;
    if (!hub) return false;
    bool writes = hub->dirty != nullptr;
    uint64_t events = hub->events;
    uv_run(hub->loop, UV_RUN_NOWAIT);
    return writes || hub->events != events;
}

void channels_schedule(struct simulated *s) {
    const struct channel_hub *hub = s->host.hub;
    if (hub && (hub->dirty || poll(&(struct pollfd){.fd = uv_backend_fd(hub->loop), .events = POLLIN}, 1, 0) > 0))
        kernel_set_timer(s->kernel, kernel_now(s->kernel), TAG_RUN_CLIENTS);
}
