/* Answers DNS queries (RFC 1035) with what lookup.c finds. As in Docker, addresses come in a random order. */
#include "nemesis/switch/dns.h"

#include <arpa/inet.h>
#include <resolv.h>

#include "base/cluster/members.h"
#include "nemesis/switch/lookup.h"

#define TTL_S 600u                                      /* as in Docker */
#define QUESTION_NAME (NS_CMPRSFLGS << 8 | NS_HFIXEDSZ) /* a pointer to it */
#define RECORD_BYTES (NS_INT16SZ + NS_RRFIXEDSZ)        /* without its data */
#define SRV_NUMBERS_BYTES (3 * NS_INT16SZ)              /* priority, weight and port */
#define SRV_WEIGHT 100u

static_assert(NS_HFIXEDSZ + NS_MAXCDNAME + NS_QFIXEDSZ + MEMBERS_MAX * (RECORD_BYTES + NS_INADDRSZ) <= NS_PACKETSZ,
              "no list of addresses is truncated, since some clients cannot use TCP");

union message {
    HEADER header;
    uint8_t bytes[NS_MAXMSG];
};

struct reply {
    const struct dns_server *server;
    HEADER *header;
    struct writer writer;
};

/* A node may run a DNS server of its own on all addresses. These options let it bind the same port. */
int dns_bind(int fd) {
    struct sockaddr_in address = {AF_INET, htons(DNS_PORT), {htonl(DNS_SERVER_ADDRESS)}};
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int));
    return bind(fd, (struct sockaddr *)&address, sizeof address);
}

/* Marks the reply as truncated if the record does not fit. The client then asks again over TCP. */
static void add_record(struct reply *r, uint16_t type, struct bytes data) {
    struct writer *w = &r->writer;
    if (w->size + RECORD_BYTES + data.size > w->capacity) r->header->tc = 1;
    if (r->header->tc) return;
    write_u16(w, htons(QUESTION_NAME));
    write_u16(w, htons(type));
    write_u16(w, htons(ns_c_in));
    write_u32(w, htonl(host_names_are_dynamic(r->server->names) ? DYNAMIC_TTL_S : TTL_S));
    write_u16(w, htons((uint16_t)data.size));
    for (size_t i = 0; i < data.size; i++) write_u8(w, data.data[i]);
    r->header->ancount = htons((uint16_t)(ntohs((uint16_t)r->header->ancount) + 1));
}

static void add_addresses(struct reply *r, struct lookup found) {
    while (found.count) {
        uint64_t i = prng_below(r->server->random, found.count--);
        add_record(r, ns_t_a, bytes_of(&found.addresses[i], NS_INADDRSZ));
        memmove(&found.addresses[i], &found.addresses[i + 1], (found.count - i) * sizeof *found.addresses);
    }
}

/* Returns whether the name stands for the address of a node or a route. */
static bool add_hostname(struct reply *r, const char *name) {
    uint8_t encoded[NS_MAXCDNAME];
    struct dns_name hostname = lookup_reverse(r->server->names, name);
    int size = *hostname.text ? dn_comp(hostname.text, encoded, sizeof encoded, nullptr, nullptr) : -1;
    if (size > 0) add_record(r, ns_t_ptr, bytes_of(encoded, (size_t)size));
    return size > 0;
}

static void add_service(struct reply *r, struct dns_name host, uint16_t port) {
    uint8_t data[SRV_NUMBERS_BYTES + NS_MAXCDNAME];
    memcpy(data, (uint16_t[]){0, htons(SRV_WEIGHT), htons(port)}, SRV_NUMBERS_BYTES);
    int size = dn_comp(host.text, data + SRV_NUMBERS_BYTES, NS_MAXCDNAME, nullptr, nullptr);
    if (size > 0) add_record(r, ns_t_srv, bytes_of(data, SRV_NUMBERS_BYTES + (size_t)size));
}

/* A record names the route's address and its port, or else a node and the port there. */
static void add_services(struct reply *r, const char *name) {
    const struct host_names *names = r->server->names;
    struct route_match m = routes_find(names, name);
    for (size_t i = 0; m.route && i < m.route->ports_count; i++) {
        const struct route_port *p = &m.route->ports[i];
        if (m.port && m.port != p) continue;
        if (m.address) add_service(r, route_name(m.route), p->port);
        EACH_PLACE(node, m.address ? 0 : m.nodes & route_serving(names, m.route))
            if (p->target[node]) add_service(r, route_node_name(names, m.route, (uint8_t)node), p->target[node]);
    }
}

/* Turns a query into its answer. Returns the size of that, or 0 if there is none. */
static size_t answer(union message *m, size_t size, size_t size_max, const struct dns_server *s, uint8_t asker) {
    char name[NS_MAXDNAME];
    if (size <= NS_HFIXEDSZ || m->header.qr || m->header.opcode != ns_o_query || ntohs(m->header.qdcount) != 1)
        return 0;
    int name_size = dn_expand(m->bytes, m->bytes + size, m->bytes + NS_HFIXEDSZ, name, sizeof name);
    if (name_size < 0) return 0;
    struct reader question = {m->bytes, size, NS_HFIXEDSZ + (size_t)name_size};
    uint16_t type = ntohs(read_u16(&question));
    read_u16(&question); /* its class */
    if (question.failed) return 0;

    struct reply r = {s, &m->header, {m->bytes, question.offset, size_max}};
    m->header = (HEADER){.id = m->header.id, .qr = 1, .rd = m->header.rd, .ra = 1, .qdcount = htons(1)};
    if (type == ns_t_ptr && add_hostname(&r, name)) return r.writer.size;

    struct lookup found = lookup_name(s->names, s->faults, asker, name);
    if (found.status == LOOKUP_UNANSWERED) return 0;
    if (found.status == LOOKUP_FAILED) m->header.rcode = ns_r_servfail;
    if (found.status == LOOKUP_NO_SUCH_NAME) m->header.rcode = ns_r_nxdomain;
    /* A known name exists for every type. So a query for IPv6 gets an empty answer, and the client uses IPv4. */
    if (type == ns_t_a) add_addresses(&r, found);
    if (type == ns_t_srv && found.status == LOOKUP_FOUND && has_routes(s->names)) add_services(&r, name);
    return r.writer.size;
}

bool dns_serve(int fd, const struct dns_server *server) {
    for (bool has_served = false;; has_served = true) {
        union message m;
        struct sockaddr_in client = {};
        socklen_t client_size = sizeof client;
        ssize_t got = recvfrom(fd, &m, NS_PACKETSZ, MSG_DONTWAIT, (struct sockaddr *)&client, &client_size);
        if (got < 0) return has_served;
        size_t size = answer(&m, (size_t)got, NS_PACKETSZ, server, server->asker(server->ctx, ntohs(client.sin_port)));
        if (size) sendto(fd, &m, size, MSG_DONTWAIT, (struct sockaddr *)&client, client_size);
    }
}

/* Each message follows its size. */
size_t dns_serve_stream(const struct dns_server *server, uint16_t port, struct bytes received, struct buffer *answers) {
    for (size_t used = 0;;) {
        struct reader in = {received.data, received.size, used};
        size_t query_size = ntohs(read_u16(&in));
        if (in.failed || query_size > received.size - in.offset) return used;
        union message m;
        memcpy(&m, received.data + in.offset, query_size);
        used = in.offset + query_size;

        size_t size = answer(&m, query_size, NS_MAXMSG, server, server->asker(server->ctx, port));
        if (!size) continue;
        buffer_append(answers, &(uint16_t){htons((uint16_t)size)}, sizeof(uint16_t));
        buffer_append(answers, &m, size);
    }
}
