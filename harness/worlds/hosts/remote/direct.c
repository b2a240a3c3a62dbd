/*
 * A datagram is a nonce, and a kind and a body that are sealed with ChaCha20-Poly1305. The nonce names the sender and
 * the receiver, and numbers their datagrams, so it is unique under the run's secret.
 *
 * A thread receives datagrams and sends probes: first to all addresses of a host, then to the one that answered first.
 * Many networks drop IP fragments, so a large packet is sent in two parts, and probes are as large as any part.
 */
#include "harness/worlds/hosts/remote/link.h"

#include <endian.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"
#include "nemesis/switch/switch.h"

#define BODY_BYTES_MAX 1200u /* with all headers, it fits an MTU of 1280 */
#define PROBE_INTERVAL_NS (100 * NS_PER_MS)
#define UNANSWERED_LATE 3u    /* after this many probes without an answer, the time counts as late */
#define UNANSWERED_BROKEN 10u /* after this many, packets go through the controller until a probe is answered */
#define REPLAY_SLOTS 1024u    /* a datagram may be overtaken by fewer than this many */
#define INTERFACES_MAX 256u
#define SOCKET_BUFFER_BYTES (8 << 20)

enum kind { PROBE, ANSWER, WHOLE, FIRST_PART, SECOND_PART }; /* an answer repeats the address that was probed */

struct __attribute__((packed)) nonce {
    uint16_t from, to;
    uint64_t number; /* from 1; all are little-endian */
};
struct datagram {
    struct nonce nonce;
    uint8_t tag[crypto_aead_chacha20poly1305_ietf_ABYTES];
    uint8_t kind;
    uint8_t body[BODY_BYTES_MAX];
};
static_assert(sizeof(struct nonce) == crypto_aead_chacha20poly1305_ietf_NPUBBYTES, "the size of a nonce");
static_assert(DIRECT_SECRET_BYTES == crypto_aead_chacha20poly1305_ietf_KEYBYTES, "the size of a key");
static_assert(SWITCH_PACKET_BYTES_MAX <= 2 * BODY_BYTES_MAX, "two parts hold any packet");

struct peer {
    struct direct_offer offer;
    uint32_t address;               /* the one that answered first, or 0 */
    uint32_t unanswered;            /* probes since the last answer */
    uint64_t offered_ns, answer_ns; /* when the offer and the last answer came */
    uint64_t sent;
    uint64_t seen[REPLAY_SLOTS]; /* the highest number accepted, for each remainder */
    uint64_t first_part;         /* the number of the datagram that is at the start of `packet` */
    uint8_t packet[2 * BODY_BYTES_MAX];
};

struct direct {
    uint8_t self;
    int socket;
    struct net_switch *net_switch;
    pthread_t thread;
    pthread_mutex_t lock; /* never held during a call of the switch, which calls direct_send with its own lock */
    bool open, stopping;
    uint8_t secret[DIRECT_SECRET_BYTES];
    struct direct_offer own;
    struct direct_status status;
    struct peer peer[DIRECT_HOSTS_MAX];
};

static struct sockaddr_in address_of(const struct peer *p, uint32_t address) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = p->offer.port, .sin_addr.s_addr = address};
}

/* A datagram that cannot be sent is lost like any other: the receiving switch notices the gap. */
static void send_datagram(struct direct *d, uint8_t host, struct sockaddr_in to, enum kind kind, struct bytes body) {
    struct datagram g;
    g.nonce = (struct nonce){htole16(d->self), htole16(host), htole64(++d->peer[host].sent)};
    g.kind = (uint8_t)kind;
    memcpy(g.body, body.data, body.size);
    uint8_t *text = (uint8_t *)&g + offsetof(struct datagram, kind);
    crypto_aead_chacha20poly1305_ietf_encrypt_detached(text, g.tag, nullptr, text, 1 + body.size, nullptr, 0, nullptr,
                                                       (const uint8_t *)&g.nonce, d->secret);
    (void)sendto(d->socket, &g, offsetof(struct datagram, body) + body.size, MSG_DONTWAIT | MSG_NOSIGNAL,
                 (struct sockaddr *)&to, sizeof to);
}

bool direct_send(struct direct *d, uint8_t host, struct bytes packet) {
    pthread_mutex_lock(&d->lock);
    bool reached = d->status.reached >> host & 1;
    struct sockaddr_in to = address_of(&d->peer[host], d->peer[host].address);
    if (reached && packet.size <= BODY_BYTES_MAX) {
        send_datagram(d, host, to, WHOLE, packet);
    } else if (reached) {
        send_datagram(d, host, to, FIRST_PART, bytes_of(packet.data, BODY_BYTES_MAX));
        send_datagram(d, host, to, SECOND_PART, bytes_of(packet.data + BODY_BYTES_MAX, packet.size - BODY_BYTES_MAX));
    }
    pthread_mutex_unlock(&d->lock);
    return reached;
}

/* Decrypts the datagram in place. Returns false unless it is authentic, for this host, and new. */
static bool accept_datagram(struct direct *d, struct datagram *g, size_t size) {
    if (size < offsetof(struct datagram, body) || size > sizeof *g) return false;
    uint16_t from = le16toh(g->nonce.from);
    uint64_t number = le64toh(g->nonce.number);
    if (from >= DIRECT_HOSTS_MAX || le16toh(g->nonce.to) != d->self) return false;
    uint64_t *seen = &d->peer[from].seen[number % REPLAY_SLOTS];
    uint8_t *text = (uint8_t *)g + offsetof(struct datagram, kind);
    if (number <= *seen ||
        crypto_aead_chacha20poly1305_ietf_decrypt_detached(text, nullptr, text, size - offsetof(struct datagram, kind),
                                                           g->tag, nullptr, 0, (const uint8_t *)&g->nonce, d->secret))
        return false;
    *seen = number;
    return true;
}

/* Returns the packet that the datagram completes, if any. */
static struct bytes handle_datagram(struct direct *d, const struct datagram *g, size_t size,
                                    struct sockaddr_in source) {
    uint8_t host = (uint8_t)le16toh(g->nonce.from);
    uint64_t number = le64toh(g->nonce.number);
    struct peer *p = &d->peer[host];
    struct bytes body = bytes_of(g->body, size - offsetof(struct datagram, body));
    switch (g->kind) {
    case PROBE: send_datagram(d, host, source, ANSWER, bytes_of(g->body, sizeof p->address)); break;
    case ANSWER:
        if (!p->address) memcpy(&p->address, g->body, sizeof p->address);
        p->unanswered = 0;
        p->answer_ns = monotonic_ns();
        d->status.reached |= 1u << host;
        break;
    case WHOLE: return body;
    case FIRST_PART:
        p->first_part = number;
        memcpy(p->packet, body.data, body.size);
        break;
    case SECOND_PART:
        if (number != p->first_part + 1) break;
        memcpy(p->packet + BODY_BYTES_MAX, body.data, body.size);
        return bytes_of(p->packet, BODY_BYTES_MAX + body.size);
    default: break;
    }
    return (struct bytes){};
}

static bool receive_datagram(struct direct *d) {
    struct datagram g;
    struct sockaddr_in source;
    socklen_t length = sizeof source;
    ssize_t size = recvfrom(d->socket, &g, sizeof g, MSG_DONTWAIT | MSG_TRUNC, (struct sockaddr *)&source, &length);
    if (size < 0) return false;
    struct bytes packet = {};
    pthread_mutex_lock(&d->lock);
    if (accept_datagram(d, &g, (size_t)size))
        packet = handle_datagram(d, &g, (size_t)size, source);
    else
        d->status.rejected++;
    pthread_mutex_unlock(&d->lock);
    if (packet.size) switch_receive(d->net_switch, packet);
    return true;
}

static void send_probe(struct direct *d, uint8_t host, uint32_t address) {
    uint32_t body[BODY_BYTES_MAX / sizeof address] = {address};
    send_datagram(d, host, address_of(&d->peer[host], address), PROBE, bytes_of(body, sizeof body));
}

/* An address that both hosts have, such as that of a container bridge, leads back to this one. If the other host has
 * only such addresses, the two share a machine. */
static void probe_all_addresses(struct direct *d, uint8_t host) {
    const struct direct_offer *offer = &d->peer[host].offer;
    bool same_machine = offer->count > 0;
    for (uint32_t i = 0; i < offer->count; i++) {
        bool shared = false;
        for (uint32_t j = 0; j < d->own.count; j++) shared |= d->own.address[j] == offer->address[i];
        if (shared || ntohl(offer->address[i]) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET) continue;
        send_probe(d, host, offer->address[i]);
        same_machine = false;
    }
    if (same_machine) send_probe(d, host, htonl(INADDR_LOOPBACK));
}

/* Returns the earliest time since which a link in use has been silent, or `now_ns`. */
static uint64_t probe_hosts(struct direct *d, uint64_t now_ns) {
    uint64_t silent_ns = now_ns;
    for (uint8_t host = 0; host < DIRECT_HOSTS_MAX; host++) {
        struct peer *p = &d->peer[host];
        if (p->address)
            send_probe(d, host, p->address);
        else if (now_ns < p->offered_ns + DIRECT_SEARCH_NS)
            probe_all_addresses(d, host);
        if (!(d->status.reached >> host & 1) || p->unanswered++ < UNANSWERED_LATE) continue;
        if (p->answer_ns < silent_ns) silent_ns = p->answer_ns;
        if (p->unanswered <= UNANSWERED_BROKEN) continue;
        d->status.reached &= ~(1u << host);
        d->status.broken |= 1u << host;
    }
    return silent_ns;
}

static void *run_thread(void *argument) {
    struct direct *d = argument;
    for (bool stopping = false; !stopping;) {
        pthread_mutex_lock(&d->lock);
        uint64_t now_ns = monotonic_ns(), next_ns = now_ns + PROBE_INTERVAL_NS, silent_ns = probe_hosts(d, now_ns);
        stopping = d->stopping;
        pthread_mutex_unlock(&d->lock);
        if (silent_ns < now_ns) switch_mark_late(d->net_switch, silent_ns);
        struct pollfd p = {.fd = d->socket, .events = POLLIN};
        while (!stopping && !(p.revents & POLLHUP) && (now_ns = monotonic_ns()) < next_ns)
            if (!receive_datagram(d)) poll(&p, 1, (int)((next_ns - now_ns) / NS_PER_MS) + 1);
    }
    return nullptr;
}

/* Asks the socket, because this process may be in another network namespace by now. */
static void list_addresses(int socket, struct direct_offer *offer) {
    struct ifreq interfaces[INTERFACES_MAX];
    struct ifconf list = {.ifc_len = sizeof interfaces, .ifc_req = interfaces};
    if (ioctl(socket, SIOCGIFCONF, &list)) return;
    for (size_t i = 0; i < (size_t)list.ifc_len / sizeof *interfaces && offer->count < DIRECT_ADDRESSES_MAX; i++) {
        struct sockaddr_in a;
        memcpy(&a, &interfaces[i].ifr_addr, sizeof a);
        if (ioctl(socket, SIOCGIFFLAGS, &interfaces[i]) == 0 && interfaces[i].ifr_flags & IFF_UP)
            offer->address[offer->count++] = a.sin_addr.s_addr;
    }
}

struct direct_offer direct_open(struct direct *d, const uint8_t secret[DIRECT_SECRET_BYTES]) {
    struct sockaddr_in a = {.sin_family = AF_INET};
    socklen_t length = sizeof a;
    int bytes = SOCKET_BUFFER_BYTES;
    pthread_mutex_lock(&d->lock);
    if (!d->open && sodium_init() >= 0 && bind(d->socket, (struct sockaddr *)&a, length) == 0 &&
        getsockname(d->socket, (struct sockaddr *)&a, &length) == 0) {
        if (setsockopt(d->socket, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes))
            (void)setsockopt(d->socket, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
        (void)setsockopt(d->socket, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
        memcpy(d->secret, secret, sizeof d->secret);
        d->own.port = a.sin_port;
        d->open = thread_start(&d->thread, run_thread, d) == 0;
        if (d->open) list_addresses(d->socket, &d->own);
    }
    struct direct_offer offer = d->own;
    pthread_mutex_unlock(&d->lock);
    return offer;
}

void direct_add_host(struct direct *d, uint8_t host, const struct direct_offer *offer) {
    if (host >= DIRECT_HOSTS_MAX || host == d->self || offer->count > DIRECT_ADDRESSES_MAX) return;
    pthread_mutex_lock(&d->lock);
    d->peer[host].offer = *offer;
    d->peer[host].offered_ns = monotonic_ns();
    if (d->open) probe_all_addresses(d, host);
    pthread_mutex_unlock(&d->lock);
}

struct direct_status direct_status(struct direct *d) {
    pthread_mutex_lock(&d->lock);
    struct direct_status status = d->status;
    pthread_mutex_unlock(&d->lock);
    return status;
}

void direct_make_secret(uint8_t secret[DIRECT_SECRET_BYTES]) {
    randombytes_buf(secret, DIRECT_SECRET_BYTES);
}

struct direct *direct_new(uint8_t self, int socket, struct net_switch *net_switch) {
    struct direct *d = xmalloc(sizeof *d);
    *d = (struct direct){self, socket, net_switch, .lock = PTHREAD_MUTEX_INITIALIZER};
    return d;
}

void direct_free(struct direct *d) {
    pthread_mutex_lock(&d->lock);
    d->stopping = true;
    pthread_mutex_unlock(&d->lock);
    if (d->open) {
        (void)shutdown(d->socket, SHUT_RDWR); /* wakes the thread, although the socket is not connected */
        pthread_join(d->thread, nullptr);
    }
    if (d->socket >= 0) close(d->socket);
    sodium_memzero(d->secret, sizeof d->secret);
    free(d);
}
