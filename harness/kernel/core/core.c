/* The heap of events, the trace and its hash, and the names and random numbers of hosts. */
#include <stdlib.h>

#include "harness/kernel/core/core.h"

/* Events with equal times are handled in the order in which they were added. An event in the past is due now, so
 * simulated time never goes back. */
void event_add(struct kernel *k, uint64_t time_ns, enum event kind, uint64_t payload) {
    assert(payload >> EVENT_KIND_SHIFT == 0);
    if (time_ns == NEVER) return;
    if (time_ns < k->now_ns) time_ns = k->now_ns;
    heap_push(&k->heap, (struct heap_item){time_ns, ++k->sequence, (uint64_t)kind << EVENT_KIND_SHIFT | payload});
}

void kernel_set_timer(struct kernel *k, uint64_t time_ns, uint64_t payload) {
    event_add(k, time_ns, EVENT_CALLER, payload);
}

uint64_t kernel_now(const struct kernel *k) {
    return k->now_ns;
}

void trace(struct kernel *k, const char *format, ...) {
    if (!k->line) return;
    va_list args;
    va_start(args, format);
    char *text = xvformat(format, args);
    va_end(args);
    k->line(k->line_ctx, text);
    free(text);
}

void kernel_trace(struct kernel *k, void (*line)(void *ctx, const char *text), void *ctx) {
    k->line = line;
    k->line_ctx = ctx;
}

void kernel_hash_add(struct kernel *k, uint64_t word) {
    k->hash = hash_mix(k->hash, word);
}

uint64_t kernel_hash(const struct kernel *k) {
    return k->hash;
}

bool is_caller_host(const struct kernel *k, uint8_t host) {
    return host >= k->options.hosts - k->options.callers;
}

struct node_label host_name(const struct kernel *k, uint8_t host) {
    return is_caller_host(k, host) ? (struct node_label){"client"} : node_name(host);
}

uint8_t real_host(const struct kernel *k, uint8_t host) {
    return host == KERNEL_OBSERVER || host == KERNEL_KUBELET ? (uint8_t)(k->options.hosts - k->options.callers) : host;
}

void random_fill(struct kernel *k, uint8_t host, void *to, size_t size) {
    for (size_t done = 0; done < size; done += sizeof(uint64_t)) {
        uint64_t word = prng_next(&k->prngs[host]);
        memcpy((uint8_t *)to + done, &word, size - done < sizeof word ? size - done : sizeof word);
    }
}
