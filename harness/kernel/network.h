/*
 * Private to the simulated network.
 *   network.c      its events, addresses and routes; shows packets in the trace and in captures
 *   sockets.c      creates sockets, dispatches the calls on them, and keeps their options
 *   connections.c  bind, listen, accept, connect and shutdown
 *   tcp.c          the packets of a connection
 *   udp.c          carries datagrams between hosts
 *
 * Real TCP has timers in real time. So a program's TCP socket is one end of a pair of UNIX sockets, and we hold the
 * other: Linux handles read, write, poll and close. A real TCP socket that never gets a packet, the shadow, judges
 * options and addresses. UDP has no timers, so UDP sockets are real.
 */
#pragma once

#include <netinet/in.h>

#include "harness/kernel/internal.h"

struct address {
    struct in6_addr ip; /* an IPv4 address is mapped */
    uint16_t port;
};

struct raw_address { /* as system calls take it */
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        struct sockaddr_storage storage;
    };
    socklen_t size;
};

enum packet_kind { PACKET_SYN, PACKET_ACCEPTED, PACKET_DATA, PACKET_FIN, PACKET_RESET };

struct packet {
    struct packet *next;
    enum packet_kind kind;
    uint64_t first_sent_ns, sent_ns, due_ns;
    uint32_t sequence, acknowledged; /* only for captures */
    uint32_t losses;                 /* how many times the packet was lost */
    bool lost, arrived;
    uint32_t size, taken; /* bytes of data, and how many of them the receiver's socket has accepted */
    uint8_t data[];
};

struct socket_option {
    int level, name;
    socklen_t size;
    int value[8];
};

enum socket_state { SOCKET_IDLE, SOCKET_LISTENING, SOCKET_CONNECTING, SOCKET_CONNECTED, SOCKET_ENDED };

struct socket { /* a TCP socket; it is freed with the kernel */
    struct kernel *k;
    uint32_t id;
    uint8_t host, remote_host; /* remote_host is HOST_NONE if no host has the remote address */
    int family;
    enum socket_state state;
    struct address local, remote;
    int error;                     /* not yet reported to the program */
    struct socket_option *options; /* that the program has set, in order */
    size_t options_count;

    uint64_t inode, number; /* of the program's end: the real one, and the one that programs see */
    int our_fd;             /* our end, or -1 */
    int shadow;             /* kept while the socket holds its port, otherwise -1 */
    size_t filler;          /* bytes at our end that only keep the program's end from being writable */
    size_t wake_bytes;      /* a writer may be waiting for room once it has written so much */
    pid_t go_pid;           /* the process that created the socket, if that is a Go program */
    bool awaits_caller;     /* our_fd is a listener; see kernel_unix_address */

    uint32_t backlog, unaccepted; /* of a listener */
    bool is_bound;                /* by the program */
    bool is_unaccepted;
    bool connect_unreported; /* connect has not yet returned the outcome of its attempt */
    bool shut_read, shut_write;

    struct socket *peer;          /* NULL until the SYN has arrived */
    struct packet *first, **last; /* what the socket has sent, and what has not yet been delivered */
    size_t in_flight_bytes;
    uint32_t next_sequence, acknowledged; /* only for captures */
    uint64_t arrival_ns;                  /* of the event for the first packet, or NEVER */
    uint64_t progress_ns;                 /* since when that packet has been the first */
    bool blocked;                         /* it waits for room at the peer */
    bool fin_sent, fin_received;
    bool is_forgotten;               /* the host no longer knows the connection, and answers with a reset */
    uint64_t heard_ns, keepalive_ns; /* when a packet last arrived, and when keepalive is next due, or NEVER */
    uint32_t probes;                 /* keepalive probes without an answer */
};

struct udp_host { /* sockets in a host's namespace, which exist once it uses UDP */
    bool is_open;
    int tap, injector, echo;
    uint16_t last_id; /* of an IP packet */
};

struct net {
    struct socket **sockets; /* by id */
    size_t sockets_count, sockets_capacity;
    struct map64 ids;           /* by inode */
    struct map64 valid_options; /* hashes of the options that a shadow has accepted */
    struct socket **bound;      /* those with a shadow */
    size_t bound_count, bound_capacity;
    struct datagram **datagrams; /* NULL once delivered */
    size_t datagrams_count, datagrams_capacity;
    int epoll_fd;     /* watches our_fd of all sockets, and the taps */
    bool has_watched; /* any descriptor, ever */
    struct epoll_event *ready;
    size_t ready_capacity;
    struct socket *unflushed; /* see network_flush_loopback */
    struct udp_host udp[KERNEL_HOSTS_MAX];
    uint32_t ports_used[KERNEL_HOSTS_MAX];
    bool without_power[KERNEL_HOSTS_MAX];
};

/* network.c */
enum net_source { NET_SOCKET, NET_KEEPALIVE, NET_DATAGRAM, NET_TAP }; /* what an event or a descriptor belongs to */
void net_schedule(struct kernel *k, uint64_t time_ns, enum net_source source, uint64_t id);
void net_watch(struct kernel *k, int operation, int fd, uint32_t events, enum net_source source, uint64_t id);
bool net_is_reachable(const struct kernel *k, uint8_t host); /* it exists, and has power */
struct address address_of_ipv4(uint32_t s_addr, uint16_t port);
struct address address_of_socket(int fd);
bool address_is_wildcard(struct address a);
struct raw_address address_to_raw(struct address a, int family);
/* These two use arguments 1 and 2 of the call. They return 0 or an errno value, like the next two. */
int address_read(const struct thread *t, struct raw_address *out);
int address_write(const struct thread *t, struct address a, int family);
int address_bind(struct kernel *k, uint8_t host, int fd, struct raw_address a); /* port 0 is a port that repeats */
int address_route(struct socket *s, const struct raw_address *to);              /* sets the socket's addresses */
uint16_t ephemeral_port(struct kernel *k, uint8_t host);
enum packet_event { PACKET_SENT, PACKET_LOST, PACKET_ARRIVES };
void observe_packet(const struct socket *sender, const struct packet *p, enum packet_event event);
void observe_datagram(struct kernel *k, uint8_t from, uint8_t to, struct bytes packet, uint64_t sent_ns,
                      enum packet_event event);

/* sockets.c */
struct socket *socket_add(struct kernel *k, uint8_t host, int family);
struct socket *socket_add_peer(struct socket *client, int family); /* the socket that answers the client's SYN */
void socket_attach(struct socket *s, int program_fd, int our_fd);  /* the two ends of a pair; it takes our_fd */
void socket_detach(struct socket *s);                              /* closes our end, and releases the port */
void socket_hide_room(struct socket *s, int program_fd);           /* the program's end is no longer writable */
void socket_show_room(struct socket *s);
int socket_take_error(struct socket *s, int copy);
void socket_prepare_reset(const struct socket *s); /* the program will get ECONNRESET when we close our end */
int shadow_open(const struct socket *s);           /* returns a new shadow with the socket's options, or -1 */
int sockopt_value(const struct socket *s, int level, int name, int otherwise);
bool option_resets_on_close(const struct socket *s);
void options_inherit(struct socket *s, const struct socket *listener);
uint8_t socket_tcp_state(const struct socket *s); /* TCP_LISTEN and so on */

/* connections.c */
void socket_bind(struct thread *t, struct socket *s);
void socket_listen(struct thread *t, struct socket *s, int copy);
void socket_accept(struct thread *t, struct socket *s, int copy);
void socket_release_port(struct socket *s);
/* Gives a new socket to the listener at the client's remote address, and makes the two peers. Returns 0, ECONNREFUSED,
 * or EAGAIN if the backlog is full. If it joins the client's end directly to the server's, we keep no end of either. */
int listener_admit(struct socket *client);
void socket_connect(struct thread *t, struct socket *s, int copy);
void socket_shutdown(struct thread *t, struct socket *s, int copy);
void connection_establish(struct socket *s);
void connection_abort(struct socket *s, int error); /* ends it without a packet; the program gets the error, if any */
void connection_accept_caller(struct socket *s);

/* tcp.c */
void tcp_send(struct socket *s, enum packet_kind kind);
void tcp_discard(struct socket *s); /* drops the packets that the socket has sent */
void tcp_watch(struct socket *s);
void tcp_resume(struct socket *s); /* retries its blocked packet; accepts NULL */
void tcp_flush(struct socket *s);  /* delivers its packets now; only within a host */
void tcp_on_arrival(struct socket *s);
bool tcp_on_ready(struct socket *s, uint32_t events); /* returns whether a writer may now have room */
void tcp_schedule_keepalive(struct socket *s);
void tcp_on_keepalive(struct socket *s);

/* udp.c */
bool is_udp_socket(int fd);
void udp_handle_call(struct thread *t, int copy);
void udp_send(struct thread *t, int copy);
void udp_read_tap(struct kernel *k, uint8_t host, const struct thread *sender); /* `sender` may be NULL */
void udp_on_arrival(struct kernel *k, uint64_t id);
void udp_free(struct net *net);
