/* Private to harness/kernel/network. */
#pragma once

#include <netinet/in.h>

#include "harness/kernel/network/network.h"
#include "harness/kernel/tcp/tcp.h"
#include "nemesis/switch/nat.h"

#define LARGE_BUFFER_BYTES 212992 /* the most that Linux allows by default; it then doubles the number */
#define EPHEMERAL_PORTS 21000u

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

struct packet {       /* of TCP */
    uint8_t from, to; /* hosts */
    struct address source, destination;
    uint64_t sent_ns;
    struct tcp_segment segment;
    bool is_reply_of_fault; /* it crosses no link. Without flags, it stands for "host unreachable" */
    uint8_t data[];
};

static inline struct segment packet_segment(const struct packet *p) {
    const struct tcp_segment *s = &p->segment;
    return (struct segment){
        p->source.ip,          p->destination.ip,         p->source.port, p->destination.port, s->flags,
        (uint32_t)s->sequence, (uint32_t)s->acknowledged, s->data};
}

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
    struct address dialed;         /* a route that led to `remote`; its port is 0 if there was none */
    int error;                     /* not yet reported to the program */
    struct socket_option *options; /* that the program has set, in order */
    size_t options_count;

    uint64_t inode, number;  /* of the program's end: the real one, and the one that programs see */
    int our_fd;              /* our end, or -1 */
    int shadow;              /* kept while the socket holds its port, otherwise -1 */
    size_t filler;           /* bytes at our end that only keep the program's end from being writable */
    uint32_t watched_events; /* of our end */
    size_t wake_bytes;       /* a writer may be waiting for room once it has written so much */
    pid_t holder;            /* a process that had the program's end when we last looked, as `holder_fd` */
    int holder_fd;
    pid_t go_pid;       /* the process that created the socket, if that is a Go program */
    bool is_callers;    /* made by kernel_connect */
    bool awaits_caller; /* our_fd is a listener; see kernel_unix_address */
    bool serves_names;  /* the DNS server's end of a connection, which has no program */

    uint32_t backlog, unaccepted; /* of a listener */
    struct socket *listener;      /* of a socket that has answered a SYN */
    uint64_t deferred_until_ns;   /* by its TCP_DEFER_ACCEPT */
    /* The listener's pair holds only about 500 connections. The others wait in a ring, with their program's end. */
    struct socket *last_waiting, *next_waiting;
    int waiting_fd;
    bool is_bound; /* by the program */
    bool is_unaccepted;
    bool connect_unreported; /* connect has not yet returned the outcome of its attempt */

    struct tcp tcp;
    struct socket *joined; /* the other end of a connection without TCP; see join_to_itself */
    uint64_t timer_ns;     /* of the socket's earliest event, or NEVER */
    bool shut_read, fin_sent, fin_delivered;
    bool has_waiter;      /* a thread may be in WAIT_SOCKET, for a lingering close or a peek */
    bool awaits_reader;   /* it is in net->awaiting */
    uint64_t seen_events; /* of its host, when we last counted the unread bytes */
};

static inline struct address socket_peer(const struct socket *s) { /* as the program sees it */
    return s->dialed.port ? s->dialed : s->remote;
}

struct udp_host { /* sockets in a host's namespace, which exist once it uses UDP */
    bool is_open;
    int tap, injector, echo;
    int name_server; /* -1 unless the hosts have names */
    bool has_names_prng;
    struct prng names_prng;
    uint16_t last_id; /* of an IP packet */
};

struct net {
    struct socket **sockets; /* by id */
    size_t sockets_count, sockets_capacity;
    struct map64 ids;           /* by inode */
    struct map64 connections;   /* ids, by a hash of the host and both addresses */
    struct map64 valid_options; /* hashes of the options that a shadow has accepted */
    const struct twins *twins;  /* NULL until the first one starts */
    struct map64 twin_connections;
    struct nat *nat;       /* NULL without routes */
    struct socket **bound; /* those with a shadow */
    size_t bound_count, bound_capacity;
    struct socket **awaiting; /* those whose window or data waits for the program to read */
    size_t awaiting_count, awaiting_capacity;
    struct packet **looped; /* a queue of packets within a host */
    size_t looped_first, looped_count, looped_capacity;
    bool delivers;     /* packets_deliver_looped is running */
    void **travelling; /* packets and datagrams between hosts; NULL is a free place */
    size_t travelling_count, travelling_capacity;
    size_t *free_places;
    size_t free_count, free_capacity;
    bool has_woken;   /* see socket_wake */
    int epoll_fd;     /* watches our_fd of all sockets, and the taps */
    bool has_watched; /* any descriptor, ever */
    struct epoll_event *ready;
    size_t ready_capacity;
    struct udp_host udp[KERNEL_HOSTS_MAX];
    uint32_t addresses[KERNEL_HOSTS_MAX];      /* at the start, in network byte order */
    size_t first_new_socket[KERNEL_HOSTS_MAX]; /* no TCP socket of the host with a lower id is still unused */
    uint32_t ports_used[KERNEL_HOSTS_MAX];
    struct map64 port_owners; /* by protocol and port of the caller's first host: who was the last to take it */
    bool without_power[KERNEL_HOSTS_MAX];
};

/* network.c */
enum net_source { NET_SOCKET, NET_SEGMENT, NET_DATAGRAM, NET_TAP }; /* what an event or a descriptor belongs to */
void net_schedule(struct kernel *k, uint64_t time_ns, enum net_source source, uint64_t id);
void net_send(struct kernel *k, uint64_t arrival_ns, enum net_source source, void *packet); /* takes the packet */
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
void address_choose_node(struct socket *s); /* if its remote address is a route's, replaces that by a node's */
bool is_port_forbidden(struct thread *t, const struct raw_address *a);
uint16_t ephemeral_port(struct kernel *k, uint8_t host);
void port_set_owner(struct kernel *k, uint8_t host, int protocol, uint16_t port, uint8_t owner); /* see link_end */
/* Returns the end of the link that a port uses: its host, KERNEL_OBSERVER or KERNEL_KUBELET. */
uint8_t link_end(const struct kernel *k, uint8_t host, int protocol, uint16_t port);
enum packet_event { PACKET_SENT, PACKET_LOST, PACKET_ARRIVES };
void observe_packet(struct kernel *k, const struct packet *p, enum packet_event event);
void observe_datagram(struct kernel *k, uint8_t from, uint8_t to, struct bytes packet, uint64_t sent_ns,
                      enum packet_event event);

/* sockets.c */
struct socket *socket_add(struct kernel *k, uint8_t host, int family);
struct socket *socket_of(const struct kernel *k, int copy);       /* NULL if it is no TCP socket */
void socket_attach(struct socket *s, int program_fd, int our_fd); /* the two ends of a pair; it takes our_fd */
void socket_detach(struct socket *s);                             /* closes our end, and releases the port */
void socket_wake(struct socket *s); /* the program's end has changed, so a thread that waits for it may go on */
int socket_take_error(struct socket *s, int copy);
size_t unread_bytes(int fd);

/* options.c */
int shadow_open(const struct socket *s); /* returns a new shadow with the socket's options, or -1 */
int sockopt_value(const struct socket *s, int level, int name, int otherwise);
int socket_linger_s(const struct socket *s); /* -1 without SO_LINGER */
struct tcp_settings socket_settings(const struct socket *s);
uint8_t socket_tcp_state(const struct socket *s); /* TCP_LISTEN and so on */
void options_inherit(struct socket *s, const struct socket *listener);
void options_apply(const struct socket *s, int program_fd); /* those that the UNIX socket implements */
void socket_set_option(struct thread *t, struct socket *s, int copy);
void socket_get_option(struct thread *t, struct socket *s, int copy);

/* connections.c */
void socket_bind(struct thread *t, struct socket *s);
void socket_listen(struct thread *t, struct socket *s, int copy);
void socket_accept(struct thread *t, struct socket *s, int copy);
void socket_connect(struct thread *t, struct socket *s, int copy);
void socket_shutdown(struct thread *t, struct socket *s, int copy);
void socket_release_port(struct socket *s);
void listener_drop_waiting(struct socket *s);                   /* closes the connections that its pair did not take */
bool listener_on_syn(struct kernel *k, const struct packet *p); /* returns false if nobody listens */
/* Returns false if the listener of a half-open connection ignores the segment that would complete it. */
bool listener_lets_pass(const struct socket *s, const struct tcp_segment *segment);
void connection_establish(struct socket *s);
void connection_accept_caller(struct socket *s);

/* streams.c */
void stream_update(struct socket *s); /* call it after each change of s->tcp */
void stream_on_ready(struct socket *s, uint32_t events);
void stream_tend_joined(struct socket *s); /* repeats itself while both ends are open */
void streams_check_readers(struct kernel *k);
void stream_shut_output(struct socket *s);
bool stream_has_unacknowledged(const struct socket *s);
void stream_before_read(struct socket *s, bool may_block);
/* Takes the data of a write, and adds its size to t->progress. Returns 0, EFAULT, or EAGAIN if some is left. */
int stream_write(struct thread *t, struct socket *s, int copy, uint64_t flags);
void socket_hide_room(struct socket *s, int program_fd); /* the program's end is no longer writable */
void socket_show_room(struct socket *s);

/* packets.c */
struct socket *connection_find(const struct kernel *k, uint8_t host, struct address local, struct address remote);
void connection_open(struct socket *s, const struct tcp_segment *syn); /* like tcp_open */
void packets_send(struct socket *s);
void packets_deliver_looped(struct kernel *k);
void packets_on_arrival(struct kernel *k, const struct packet *p);
void packets_on_timer(struct socket *s);

/* name_server.c */
bool name_server_answer_datagrams(struct kernel *k, uint8_t host); /* returns whether there were any */
bool name_server_on_syn(struct kernel *k, const struct packet *p); /* returns false if it is for another address */
void name_server_answer_stream(struct socket *s);

/* udp.c */
bool is_udp_socket(int fd);
void udp_handle_call(struct thread *t, int copy);
void udp_send(struct thread *t, int copy);
void udp_read_tap(struct kernel *k, uint8_t host, const struct thread *sender); /* `sender` may be NULL */
struct datagram;
void udp_on_arrival(struct kernel *k, struct datagram *d);
void udp_free(struct net *net);
