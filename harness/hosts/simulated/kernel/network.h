/* Private to the simulated network: connections, their packets, and the sockets at their ends. */
#pragma once

#include "harness/hosts/simulated/kernel/internal.h"

enum packet_kind { PACKET_SYN, PACKET_ACCEPTED, PACKET_REFUSED, PACKET_DATA, PACKET_FIN, PACKET_RESET };

struct packet {
    struct packet *next;
    enum packet_kind kind;
    uint64_t sent_ns, due_ns;
    uint32_t losses; /* how many times the packet was lost */
    bool lost;
    uint32_t size, taken; /* bytes of data, and how many of them the receiver's socket has accepted */
    uint8_t data[];
};

struct connection_end { /* one end of a TCP connection */
    uint8_t host;
    uint16_t port;
    uint32_t address;
    int our_fd;                   /* the socket that is paired with the program's, or -1 if closed */
    bool listening;               /* our_fd is still a listener, which waits for the caller to connect */
    struct packet *first, **last; /* packets in flight to this end */
    size_t in_flight_bytes;       /* the total size of those packets */
    bool arrival_scheduled;       /* the arrival of the first packet is in the event heap */
    bool full;                    /* the first packet waits for room in the socket */
    bool fin_sent, fin_received;  /* whether this end has sent a FIN, and whether it has received one */
};

struct connection {
    struct connection_end ends[2]; /* ends[0] is the client */
    bool established;
    int error;
};

/* sockets.c */
struct socket_name {
    /* 'l': a listener at address a and port b. 'c', 's': our socket for the client or server of connection a. */
    char kind;
    uint32_t host, a, b;
};
void socket_fill_buffer(int fd); /* fills the send buffer, so that the socket is not writable until we drain it */
/* Listens on a UNIX socket in `folder` for the client of connection `id`. Returns the socket, or -1. */
int socket_listen_for_caller(const char *folder, uint32_t id, struct sockaddr_un *name, uint32_t *size);
/* Connects to the program that listens at `to`. Returns our socket, or a negative errno value. */
int socket_connect_to_listener(const struct kernel *k, const struct connection_end *to, uint32_t id);
/* Arranges for the program to get ECONNRESET on this end of the connection. Call it before closing e->our_fd. */
void socket_reset(struct kernel *k, uint32_t id, const struct connection_end *e, char kind);

/* network.c */
struct connection *connection_add(struct kernel *k, uint32_t *id);
void connection_open(struct kernel *k, uint32_t id); /* sends the SYN */
void network_on_packet(struct kernel *k, uint64_t payload);
bool network_read_sockets(struct kernel *k); /* reads what programs wrote; true if a blocked thread may now continue */
void connections_free(struct kernel *k);
