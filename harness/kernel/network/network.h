/*
 * The simulated network.
 *   network.c      its events, addresses and routes; shows packets in the trace and in captures
 *   sockets.c      creates sockets, and dispatches the calls on them
 *   options.c      the options of TCP sockets
 *   connections.c  bind, listen, accept, connect, shutdown and a lingering close
 *   streams.c      moves bytes between a program and its TCP
 *   packets.c      carries segments between sockets; the protocol is a pure state machine in ../tcp/
 *   udp.c          carries datagrams between hosts
 *
 * Real TCP has timers in real time. So a program's TCP socket is one end of a pair of UNIX sockets, and we hold the
 * other: Linux handles read, poll and close. A real TCP socket that never gets a packet, the shadow, judges
 * options and addresses. UDP has no timers, so UDP sockets are real.
 */
#pragma once

#include "harness/kernel/files/files.h"

/* network.c */
struct net *net_new(const struct kernel_options *o, struct error *e);
void net_free(struct net *net);
/* These two return whether a thread or the caller may now continue. */
bool network_on_event(struct kernel *k, uint64_t payload);
bool network_read_sockets(struct kernel *k); /* reads what programs wrote, and sees what they have read or closed */

/* sockets.c */
bool is_tcp_socket(const struct kernel *k, uint64_t inode);
bool socket_leads_to_node(const struct kernel *k, int copy); /* by TCP to another one; or it is a UDP socket */
bool socket_corrects_broken_pipe(struct thread *t); /* at a SIGPIPE; returns true if the thread must not get it */
/* Handles a read or write on a socket if the descriptor itself would not give the answer of TCP or UDP. */
bool socket_answers_io(struct thread *t, int copy, uint64_t inode, bool writes, uint64_t flags);
/* A new socket is a TCP socket that neither connects nor listens yet. */
bool host_has_new_socket(struct kernel *k, uint8_t host);
bool descriptor_is_new_socket(const struct kernel *k, uint8_t host, int copy);
void sockets_list(const struct net *net, uint8_t host, int family, struct buffer *text); /* as in /proc/net/tcp */

syscall_handler handle_close, handle_ioctl, handle_socket, handle_socket_call;
