/* Runs the functions of a target file in simulated time, and gives them clocks, connections and commands.
 *
 * Each running call has a stack of its own. Such a call blocks inside C, in libcurl or hiredis, so it cannot be a Lua
 * coroutine. It waits by switching back to the simulator's stack, and the simulator resumes it when one of its
 * descriptors is ready or its deadline has passed. */
#include "harness/worlds/hosts/simulated/simulated_internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

#include "base/cluster/routes.h"

#define STACK_BYTES ((size_t)1 << 20) /* address space only; few pages are touched */
#define GUARD_BYTES ((size_t)4096)

#ifdef __SANITIZE_ADDRESS__
#define HAS_ASAN
#elif defined __has_feature
#if __has_feature(address_sanitizer)
#define HAS_ASAN
#endif
#endif
#ifdef HAS_ASAN
#include <sanitizer/common_interface_defs.h>
#define ASAN_START_SWITCH(save, bottom, size) __sanitizer_start_switch_fiber(save, bottom, size)
#define ASAN_FINISH_SWITCH(save, bottom, size) __sanitizer_finish_switch_fiber(save, bottom, size)
#else
#define ASAN_START_SWITCH(save, bottom, size) ((void)(save), (void)(bottom), (void)(size))
#define ASAN_FINISH_SWITCH(save, bottom, size) ((void)(save), (void)(bottom), (void)(size))
#endif

struct stack {
    ucontext_t context;
    void *memory, *fake_stack;
    enum { STACK_FREE, STACK_STARTED, STACK_WAITS } state;
    void *(*body)(void *);
    void *arg;
    uint8_t endpoint;
    struct pollfd *fds; /* those of io_wait's caller */
    uint32_t count;
    uint64_t deadline_ns;
    int ready;
};

struct stacks {
    ucontext_t main;
    void *main_fake_stack;
    const void *main_bottom;
    size_t main_size;
    struct stack **list;
    size_t count, capacity;
    struct stack *running;
    uint8_t clients_endpoint; /* for test commands, which start outside of any call */
    struct pollfd *fds;
    size_t fds_capacity;
};

void stacks_free(struct stacks *s) {
    for (size_t i = 0; i < s->count; i++) {
        munmap(s->list[i]->memory, STACK_BYTES);
        free(s->list[i]);
    }
    free(s->list);
    free(s->fds);
    free(s);
}

static void switch_to_main(struct stacks *s, struct stack *stack, bool finished) {
    ASAN_START_SWITCH(finished ? nullptr : &stack->fake_stack, s->main_bottom, s->main_size);
    swapcontext(&stack->context, &s->main);
    ASAN_FINISH_SWITCH(stack->fake_stack, &s->main_bottom, &s->main_size);
}

/* Runs the stack's body. The pointer to struct stacks arrives in two halves, because makecontext passes only ints. */
static void stack_main(unsigned high, unsigned low) {
    struct stacks *s = (struct stacks *)(uintptr_t)((uint64_t)high << 32 | low);
    struct stack *stack = s->running;
    ASAN_FINISH_SWITCH(nullptr, &s->main_bottom, &s->main_size);
    stack->body(stack->arg);
    stack->state = STACK_FREE;
    switch_to_main(s, stack, true);
}

uint8_t stacks_endpoint(const struct stacks *s) {
    return s->running ? s->running->endpoint : s->clients_endpoint;
}

static void switch_to_stack(struct stacks *s, struct stack *stack) {
    s->running = stack;
    ASAN_START_SWITCH(&s->main_fake_stack, stack->memory, STACK_BYTES);
    swapcontext(&s->main, &stack->context);
    ASAN_FINISH_SWITCH(s->main_fake_stack, nullptr, nullptr);
    s->running = nullptr;
}

/* Polls the descriptors of all waiting stacks with one call, and stores the results in each stack. */
static void poll_waiting_stacks(struct stacks *s) {
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++)
        for (uint32_t n = 0; s->list[i]->state == STACK_WAITS && n < s->list[i]->count; n++) {
            ARRAY_ROOM(s->fds, count, s->fds_capacity);
            s->fds[count++] = s->list[i]->fds[n];
        }
    while (count && poll(s->fds, count, 0) < 0 && errno == EINTR) continue;
    count = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct stack *stack = s->list[i];
        stack->ready = 0;
        for (uint32_t n = 0; stack->state == STACK_WAITS && n < stack->count; n++) {
            stack->fds[n].revents = s->fds[count++].revents;
            stack->ready += stack->fds[n].revents != 0;
        }
    }
}

bool stacks_run(struct stacks *s, uint64_t now_ns) {
    bool ran = false;
    poll_waiting_stacks(s);
    for (size_t i = 0, count = s->count; i < count; i++) {
        struct stack *stack = s->list[i];
        bool runnable = stack->state == STACK_STARTED ||
                        (stack->state == STACK_WAITS && (stack->ready || now_ns >= stack->deadline_ns));
        if (runnable) switch_to_stack(s, stack);
        ran |= runnable;
    }
    return ran;
}

static uint64_t io_now(void *ctx) {
    return kernel_now(((struct simulated *)ctx)->kernel);
}

static uint64_t io_wall_clock(void *ctx) {
    return KERNEL_WALL_START_NS + io_now(ctx);
}

static uint64_t io_random(void *ctx) {
    return prng_next(&((struct simulated *)ctx)->host.client_prng);
}

/* Suspends the running stack until a descriptor is ready or the deadline passes. Returns the number of ready ones. */
static int io_wait(void *ctx, struct pollfd *fds, uint32_t count, uint64_t deadline_ns) {
    struct simulated *s = ctx;
    struct stack *stack = s->stacks->running;
    if (deadline_ns <= io_now(s)) return 0;
    assert(stack);
    kernel_set_timer(s->kernel, deadline_ns, TAG_RUN_CLIENTS);
    stack->state = STACK_WAITS;
    stack->fds = fds;
    stack->count = count;
    stack->deadline_ns = deadline_ns;
    switch_to_main(s->stacks, stack, false);
    return stack->ready;
}

static int io_connect(void *ctx, uint32_t address, uint16_t port, uint64_t deadline_ns,
                      struct sockaddr_un *unix_address, uint32_t *unix_address_size) {
    struct simulated *s = ctx;
    uint8_t to = kernel_find_host(s->kernel, address);
    uint32_t id;
    if (to >= s->nodes && !route_at(s->host.layout.names, address)) return -EHOSTUNREACH;
    int fd = kernel_connect(s->kernel, stacks_endpoint(s->stacks), address, port, &id);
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
    const struct simulated *host = ctx;
    struct stacks *s = host->stacks;
    struct stack *stack = nullptr;
    for (size_t i = 0; i < s->count && !stack; i++)
        if (s->list[i]->state == STACK_FREE) stack = s->list[i];
    if (!stack) {
        ARRAY_ROOM(s->list, s->count, s->capacity);
        stack = s->list[s->count++] = xcalloc(1, sizeof *stack);
        stack->memory =
            mmap(nullptr, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
        if (stack->memory == MAP_FAILED) out_of_memory(STACK_BYTES);
        mprotect(stack->memory, GUARD_BYTES, PROT_NONE);
    }
    getcontext(&stack->context);
    stack->context.uc_stack = (stack_t){.ss_sp = stack->memory, .ss_size = STACK_BYTES};
    uint64_t self = (uint64_t)(uintptr_t)s;
    makecontext(&stack->context, (void (*)(void))(uintptr_t)stack_main, 2, (unsigned)(self >> 32), (unsigned)self);
    stack->state = STACK_STARTED;
    stack->endpoint = host->calling_from;
    stack->body = body;
    stack->arg = arg;
}

void calls_begin(struct simulated *s) {
    s->stacks = xcalloc(1, sizeof *s->stacks);
    s->stacks->clients_endpoint = (uint8_t)s->nodes;
    s->io = (struct third_party_io){s,
                                    io_now,
                                    io_wall_clock,
                                    io_random,
                                    io_wait,
                                    io_connect,
                                    simulated_run_command,
                                    io_kill_program,
                                    io_start_call};
}
