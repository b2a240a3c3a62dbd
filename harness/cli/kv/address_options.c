/* Parses the addresses in the options of `harrow kv` and `harrow node`. */
#include "harness/cli/kv/kv_internal.h"

#include <netdb.h>
#include <stdlib.h>

#include "targets/node/node.h"

static int resolve_address(char *address, struct sockaddr_in *out, struct error *e) {
    char *colon = strrchr(address, ':');
    uint64_t port;
    if (!colon || colon == address) return error_set(e, "\"%s\" is not an address; write HOST:PORT", address);
    if (kv_parse_positive(colon + 1, UINT16_MAX, &port))
        return error_set(e, "\"%s\": the port must be a number from 1 to 65535", address);
    *colon = 0;
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    int rc = getaddrinfo(address, nullptr, &hints, &found);
    if (rc)
        return error_set(e, "cannot resolve the host \"%s\": %s; use an IPv4 address or a name that has one", address,
                         gai_strerror(rc));
    memcpy(out, found->ai_addr, sizeof *out);
    out->sin_port = htons((uint16_t)port);
    freeaddrinfo(found);
    return 0;
}

int kv_addresses(const char *option, const char *text, struct sockaddr_in *out, struct error *e) {
    char *copy = xstrdup(text), *rest = copy, *address;
    int count = 0;
    while (count >= 0 && (address = strsep(&rest, ","))) {
        if (count == MEMBERS_MAX)
            count = error_set(e, "--%s can list at most %d nodes", option, MEMBERS_MAX);
        else
            count = resolve_address(address, &out[count], e) ? -1 : count + 1;
    }
    free(copy);
    return count;
}

static struct sockaddr_in next_port(struct sockaddr_in address) {
    address.sin_port = htons((uint16_t)(ntohs(address.sin_port) + 1));
    return address;
}

static int parse_founders(const struct node_addresses *a, struct node_options *o, struct error *e) {
    if (a->join) return error_set(e, "a node that joins needs --listen HOST:PORT in place of --peers");
    int peers_count = kv_addresses("peers", a->peers, o->peers, e);
    int clients_count = a->clients ? kv_addresses("clients", a->clients, o->clients, e) : peers_count;
    if (peers_count < 0 || clients_count < 0) return -1;
    if (clients_count != peers_count)
        return error_set(e,
                         "--clients lists %d address%s, but --peers lists %d; each node needs one address in each list",
                         clients_count, clients_count == 1 ? "" : "es", peers_count);
    if (o->self >= peers_count)
        return error_set(e, "--id %d is too large: --peers lists only %d address%s", o->self + 1, peers_count,
                         peers_count == 1 ? "" : "es");
    o->nodes = (uint8_t)peers_count;
    for (int i = 0; i < peers_count && !a->clients; i++) o->clients[i] = next_port(o->peers[i]);
    return 0;
}

static int parse_own(const char *option, const char *text, struct sockaddr_in *out, struct error *e) {
    struct sockaddr_in found[NODES_MAX];
    int count = kv_addresses(option, text, found, e);
    if (count < 0) return -1;
    if (count > 1) return error_set(e, "--%s takes only this node's address if the node joins a cluster", option);
    *out = found[0];
    return 0;
}

static int parse_joiner(const struct node_addresses *a, struct node_options *o, struct error *e) {
    struct sockaddr_in *peer = &o->peers[o->self], *client = &o->clients[o->self];
    if (!o->protocol->change)
        return error_set(e, "%s has a fixed membership, so no node can join; use --peers", o->protocol->name);
    if (parse_own("listen", a->listen, peer, e)) return -1;
    if (peer->sin_addr.s_addr == INADDR_ANY)
        return error_set(e, "--listen needs the address at which other nodes reach this one, not 0.0.0.0");
    *client = next_port(*peer);
    if (a->clients && parse_own("clients", a->clients, client, e)) return -1;
    if (client->sin_addr.s_addr != peer->sin_addr.s_addr && client->sin_addr.s_addr != INADDR_ANY)
        return error_set(e, "--clients must have the host of --listen, or 0.0.0.0, because a member has one host");
    int count = a->join ? kv_addresses("join", a->join, o->join, e) : 0;
    if (count < 0) return -1;
    o->join_count = (uint32_t)count;
    return 0;
}

int node_addresses_parse(const struct node_addresses *a, struct node_options *o, struct error *e) {
    if (o->as_learner && !a->join) return error_set(e, "--learner needs --join");
    return a->peers ? parse_founders(a, o, e) : parse_joiner(a, o, e);
}
