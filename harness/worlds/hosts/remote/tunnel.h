/*
 * Connects the switches of a run's hosts. Host 0 is the controller, and the agents are numbered from 1. Packets travel
 * through the controller, over the agents' standard input and output, unless two hosts have a direct link. The tunnel
 * takes over the frames of the connections (link_on_frame), and needs no other message and no event loop.
 */
#pragma once

#include "harness/worlds/hosts/remote/link.h"

#include "nemesis/fault.h"

#define TUNNEL_HOSTS_MAX ENDPOINTS_MAX

enum tunnel_links { LINKS_AUTO, LINKS_CONTROLLER, LINKS_DIRECT };

struct net_switch;
struct tunnel;
struct tunnel_options {
    struct net_switch *net_switch;
    uint8_t self, hosts; /* this host's number, and the number of hosts including the controller */
    int socket; /* an unbound UDP socket (AF_INET) of the host's own network, or -1; the tunnel takes it over */
    uint8_t host_of[ENDPOINTS_MAX];      /* where each endpoint lives */
    struct link *link[TUNNEL_HOSTS_MAX]; /* the connection to each host; an agent has only link[0] */
    const char *name[TUNNEL_HOSTS_MAX];  /* on the controller: the agents' names, which must outlive the tunnel */
};

struct tunnel *tunnel_new(const struct tunnel_options *o);
void tunnel_free(struct tunnel *t); /* before the switch and the connections are freed; accepts NULL */

/* On the controller, once every agent has its tunnel: looks for direct links, which takes at most a few seconds. With
 * LINKS_DIRECT, it is an error if two hosts cannot reach each other. Also shifts the agents' captures to this clock. */
int tunnel_connect(struct tunnel *t, enum tunnel_links links, struct error *e);
/* On the controller after the run: asks the agents which links they used and what those dropped, and has them flush
 * their captures. Returns an object for the result. Its member "summary" is one line for people. */
json_t *tunnel_report(struct tunnel *t);
