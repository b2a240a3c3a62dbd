/*
 * The switch of the local world. It reads and writes the peer of every endpoint's veth through libpcap, forwards frames
 * by their destination address, and decides what happens to each. So it counts every cut, loss and delay exactly, per
 * directed link, and can write pcap files. It does not need netem.
 *
 * Its thread polls the ports, calls the same frame_decide() as the simulator, and releases delayed frames by a timer.
 * The owner's thread may change rules at any time; a change is in effect when the call returns. Frames on a link keep
 * their order unless a rule reorders them. The switch measures how late it releases each frame. For the report, it
 * keeps the time windows in which it sent frames too late, or the kernel dropped frames before the switch saw them.
 *
 * Endpoints are numbered as in fault.h: the nodes, then the clients. A multicast or broadcast goes to each other node,
 * under the rules of that link. Frames from or to any other address are dropped.
 *
 * A network may span several machines, with a switch on each. A switch applies the rules to the frames of its own
 * endpoints and counts them, so give every rule to every switch, and add up their evidence and counters.
 */
#pragma once

#include "nemesis/fault.h"
#include "nemesis/streams/streams.h"
#include "nemesis/twins.h"

#define SWITCH_PORTS_MAX LINK_ENDS_MAX

struct net_switch;

struct switch_port {
    char interface[16]; /* the switch's end of the veth, in the network namespace of the thread that calls switch_new */
    uint8_t mac[6];     /* the endpoint's MAC address */
};
struct switch_options {
    uint32_t endpoints; /* 1..SWITCH_PORTS_MAX */
    uint32_t nodes;     /* how many endpoints are nodes; the rest are clients. 0: all but the last */
    uint32_t remote;    /* a mask of the endpoints on other machines; they have no interface and no capture here */
    bool has_observer;  /* the last endpoint is no client, and has no capture of its own */
    bool has_kubelet;   /* the same for the endpoint before the observer */
    struct switch_port ports[SWITCH_PORTS_MAX];
    const struct host_names *names; /* borrowed; if they have routes, the switch translates their addresses */

    uint64_t seed;        /* for the random decisions about frames */
    uint64_t start_ns;    /* the CLOCK_MONOTONIC time from which the log and the late windows count */
    const char *log_path; /* gets a JSON line for each rule that is added or removed; may be NULL */
    /* An existing folder, or NULL. It gets n1.pcap, n2.pcap, ..., clients.pcap, clients-2.pcap, ..., each with the
     * frames that one endpoint sent and received. */
    const char *pcap_folder;
    uint32_t pcap_snap_bytes; /* how many bytes of each frame are captured; 0: all */
    uint64_t late_ns;         /* a frame sent more than this after its due time marks a late window; 0: 20 ms */
};

struct link_counters { /* totals of one directed link since switch_new */
    uint64_t offered, delivered, cut, lost, duplicated, reordered, corrupted, damaged, delayed, rate_dropped;
    uint64_t bytes;
    uint64_t calls; /* the offered frames that are UDP, or open a TCP connection */
};
struct late_window { /* a window of SWITCH_WINDOW_NS in which frames were late or dropped */
    uint64_t start_ns;
    uint64_t latest_ns;      /* the greatest lateness of a frame in this window */
    uint64_t kernel_dropped; /* frames that the kernel dropped before the switch saw them */
};
#define SWITCH_WINDOW_NS (100 * NS_PER_MS)

/* Opens all ports and starts the thread. On failure, returns NULL and sets e. */
struct net_switch *switch_new(const struct switch_options *o, struct error *e);
void switch_free(struct net_switch *s); /* ends the thread, closes ports and files */

/* Sets the link's normal one-way latency, uniform jitter and bandwidth (0: no limit), to which faults add. */
void switch_link(struct net_switch *s, uint8_t from, uint8_t to, uint64_t latency_ns, uint64_t jitter_ns,
                 uint64_t bytes_per_s);
/* Adds a rule: `condition` applies to links[from] -> to, to frames that match `filter` (a tcpdump expression; NULL or
 * "": all). Rules compose as link_condition_add says. Returns an id > 0, or 0 with e set (a filter that does not
 * compile). Frames already in flight on a link that is cut now are dropped. */
uint32_t switch_rule_add(struct net_switch *s, const uint32_t links[ENDPOINTS_MAX],
                         const struct link_condition *condition, const char *filter, struct error *e);
/* The same for a link fault, whose `from_opener` acts as a further filter. */
uint32_t switch_rule_add_fault(struct net_switch *s, const struct fault_spec *spec, struct error *e);
/* Removes a rule. Returns its evidence: how many frames matched the rule, and how many of them it affected. */
struct fault_evidence switch_rule_remove(struct net_switch *s, uint32_t rule);
/* These work like the functions of nemesis/streams, and need all endpoints on this machine. */
void switch_begin_stream_fault(struct net_switch *s, const struct fault_spec *spec);
struct stream_outcome switch_end_stream_fault(struct net_switch *s, const struct fault_spec *spec);
void switch_set_twins(struct net_switch *s, const struct twins *twins); /* keeps a copy; also needs one machine */

/* Has `on_send` called for each UDP datagram and each end of a TCP write between two nodes, after the rules were
 * applied to it. It runs on the switch's thread with the switch locked, and must not block. NULL ends that. */
void switch_watch_sends(struct net_switch *s, void (*on_send)(void *ctx, uint8_t from), void *ctx);

/* A packet is a frame with a header, on its way to the switch of the endpoint `to`. `send` is called on any thread with
 * the switch locked, and must not block. Without it (NULL), frames to remote endpoints are dropped. */
#define SWITCH_PACKET_BYTES_MAX 2064u
void switch_tunnel(struct net_switch *s, void (*send)(void *ctx, uint8_t to, struct bytes packet), void *ctx);
/* Delivers another switch's packet, from any thread. Returns false unless it goes from a remote endpoint to a local
 * one. If it was held up on its way, or earlier ones are missing, the window is late. */
bool switch_receive(struct net_switch *s, struct bytes packet);
void switch_mark_late(struct net_switch *s, uint64_t since_ns); /* marks all windows since that monotonic time */

/* Adds offset_ns to the time stamps of frames captured from now on, and flushes the captures. */
void switch_sync_captures(struct net_switch *s, int64_t offset_ns);
/* Returns the first errno value from writing the log or a capture, or 0. */
int switch_write_error(struct net_switch *s);
void switch_counters(struct net_switch *s, uint8_t from, uint8_t to, struct link_counters *out);
/* Copies the late windows since the last call to `out`, in order, and returns their number. A very late release marks
 * all windows since its due time, so a window may be reported twice. */
uint32_t switch_late(struct net_switch *s, struct late_window *out, uint32_t max);
struct switch_lateness {
    uint64_t frames;                 /* frames forwarded */
    uint64_t released;               /* forwarded frames that a rule or the link's latency delayed */
    uint64_t p50_ns, p99_ns, max_ns; /* how long after their due time the delayed frames were sent */
    uint64_t kernel_dropped;         /* frames dropped before the switch saw them, or because its queue was full */
    uint64_t inject_failed;          /* frames too large for an interface (offloads are on), or for a closed port */
    uint64_t tunnel_dropped;         /* frames from other switches that are missing, as later ones show */
    uint64_t cpu_ns;                 /* processor time of the switch's thread */
    bool realtime;                   /* whether SCHED_FIFO is allowed, which keeps delays exact on a busy machine */
};
void switch_lateness(struct net_switch *s, struct switch_lateness *out);
