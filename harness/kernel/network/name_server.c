/* Connects each host to its DNS server (nemesis/switch/dns.h), which answers at once. Over UDP, it has a real socket.
 * Over TCP, it has no listener, so that a node can run a DNS server of its own on all addresses. */
#include "harness/kernel/network/internal.h"

#include "nemesis/switch/dns.h"

#define DNS_STREAM 0xd500u /* of random numbers; the host is added */

struct asking_host {
    struct kernel *k;
    uint8_t host;
    int protocol;
};

static uint8_t asker_at(const void *asking, uint16_t port) {
    const struct asking_host *a = asking;
    return link_end(a->k, a->host, a->protocol, port) == KERNEL_OBSERVER ? NODE_NONE : a->host;
}

static struct dns_server server_of(const struct asking_host *a) {
    struct udp_host *h = &a->k->net->udp[a->host];
    if (!h->has_names_prng) prng_seed(&h->names_prng, a->k->options.seed, DNS_STREAM + a->host);
    h->has_names_prng = true;
    return (struct dns_server){a->k->options.names, a->k->options.faults, &h->names_prng, asker_at, a};
}

bool name_server_answer_datagrams(struct kernel *k, uint8_t host) {
    const struct asking_host asking = {k, host, IPPROTO_UDP};
    struct dns_server server = server_of(&asking);
    int fd = k->net->udp[host].name_server;
    return fd >= 0 && dns_serve(fd, &server);
}

bool name_server_on_syn(struct kernel *k, const struct packet *p) {
    struct address own = address_of_ipv4(htonl(DNS_SERVER_ADDRESS), DNS_PORT);
    if (!k->options.names || p->destination.port != own.port || !IN6_ARE_ADDR_EQUAL(&p->destination.ip, &own.ip))
        return false;
    struct socket *s = socket_add(k, p->to, AF_INET);
    s->serves_names = true;
    s->local = p->destination;
    s->remote = p->source;
    s->remote_host = p->from;
    connection_open(s, &p->segment);
    return true;
}

void name_server_answer_stream(struct socket *s) {
    const struct asking_host asking = {s->k, s->host, IPPROTO_TCP};
    struct dns_server server = server_of(&asking);
    struct buffer answers = {};
    size_t used = dns_serve_stream(&server, s->remote.port, tcp_received(&s->tcp), &answers);
    if (used) {
        tcp_take(&s->tcp, used);
        tcp_set_unread(&s->tcp, s->k->now_ns, 0);
    }
    if (answers.size) tcp_write(&s->tcp, s->k->now_ns, bytes_of(answers.data, answers.size), false);
    buffer_free(&answers);

    if (!tcp_has_received_fin(&s->tcp)) return;
    tcp_close(&s->tcp, s->k->now_ns);
    s->state = SOCKET_ENDED;
}
