/* Random numbers for programs, from the seed. */
#include <errno.h>

#include "harness/hosts/simulated/kernel/internal.h"

void handle_getrandom(struct thread *t) {
    uint8_t bytes[256];
    size_t size = syscall_arg(t, 1) < sizeof bytes ? syscall_arg(t, 1) : sizeof bytes;
    for (size_t i = 0; i < size; i++) bytes[i] = (uint8_t)(prng_next(&host_of(t)->prng) >> 32);
    syscall_return(t, memory_write(t, syscall_arg(t, 0), bytes, size) ? (int64_t)size : -EFAULT);
}
