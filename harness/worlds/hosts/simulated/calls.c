/* Provides clocks, connections and commands to the functions of a target file. These functions wait in simulated time,
 * and connect through the simulated network. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "harness/worlds/hosts/simulated/simulated_internal.h"

static uint64_t io_now(void *ctx) {
    return kernel_now(((struct simulated *)ctx)->kernel);
}

static uint64_t io_wall_clock(void *ctx) {
    return KERNEL_WALL_START_NS + io_now(ctx);
}

static uint64_t io_random(void *ctx) {
    return prng_next(&((struct simulated *)ctx)->host.client_prng);
}

static int io_wait(void *ctx, struct pollfd *fds, uint32_t count, uint64_t deadline_ns) {
    struct simulated *s = ctx;
    if (deadline_ns <= io_now(s)) return 0;
    kernel_set_timer(s->kernel, deadline_ns, TAG_STACK_DEADLINE);
    return stacks_wait(s->stacks, fds, count, deadline_ns);
}

static int io_connect(void *ctx, uint32_t address, uint16_t port, uint64_t deadline_ns,
                      struct sockaddr_un *unix_address, uint32_t *unix_address_size) {
    struct simulated *s = ctx;
    uint8_t to = kernel_find_host(s->kernel, address);
    uint32_t id;
    if (to >= s->nodes) return -EHOSTUNREACH;
    int fd = kernel_connect(s->kernel, stacks_endpoint(s->stacks), to, port, &id);
    if (fd < 0) return -EMFILE;
    struct pollfd writable = {.fd = fd, .events = POLLOUT};
    int error = io_wait(s, &writable, 1, deadline_ns) ? kernel_connect_error(s->kernel, id) : ETIMEDOUT;
    if (!error && unix_address) error = kernel_unix_address(s->kernel, id, unix_address, unix_address_size);
    if (error || unix_address) close(fd);
    return error ? -error : unix_address ? 0 : fd;
}

static void io_kill_program(void *ctx, int program) {
    kernel_kill_tool(((struct simulated *)ctx)->kernel, program);
}

static void io_start_call(void *ctx, void *(*body)(void *), void *arg) {
    struct simulated *s = ctx;
    stacks_start(s->stacks, s->calling_from, body, arg);
}

struct third_party_io make_target_io(struct simulated *s) {
    return (struct third_party_io){s,
                                   io_now,
                                   io_wall_clock,
                                   io_random,
                                   io_wait,
                                   io_connect,
                                   simulated_run_command,
                                   io_kill_program,
                                   io_start_call};
}
