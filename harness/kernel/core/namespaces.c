/* Each host has a network namespace, whose interfaces are there only to be listed: no frame leaves them. Each has its
 * own confinement, too, except that the caller's hosts share one. */
#include <errno.h>
#include <sched.h>
#include <sys/socket.h>

#include "harness/kernel/core/core.h"

int namespaces_prepare(struct kernel *k, struct error *e) {
    struct network_options o = {.endpoints = k->options.hosts, .names = k->options.names};
    o.without_arp = host_names_are_dynamic(o.names); /* ARP gives up on a dead address in real time */
    if (network_make(&k->network, &o, e) || network_enter(k->network.fabric, e)) return -1;
    uint32_t nodes = k->options.hosts - k->options.callers;
    for (uint32_t i = 0; i < k->options.hosts && i <= nodes; i++)
        if (!(k->confinements[i] = network_confine(&k->network, nodes, i, e))) return -1;
    return 0;
}

void namespaces_free(struct kernel *k) {
    for (uint32_t i = 0; i < k->options.hosts; i++) confinement_free(k->confinements[i]);
    network_free(&k->network);
}

struct confinement *kernel_confinement(const struct kernel *k, uint8_t host) {
    return k->confinements[is_caller_host(k, host) ? k->options.hosts - k->options.callers : host];
}

int host_socket(const struct kernel *k, uint8_t host, int domain, int type, int protocol) {
    if (setns(k->network.endpoint[host], CLONE_NEWNET)) return -1;
    int fd = socket(domain, type, protocol), error = errno;
    setns(k->network.fabric, CLONE_NEWNET);
    errno = error;
    return fd;
}
