/*
 * Private to nemesis/switch. One lock protects all state. The switch's thread holds it while it is awake, and the
 * owner's thread while it reads or changes something.
 *   switch.c      the ports, the thread, its priority, and whether it sleeps or spins
 *   forward.c     decides what happens to a frame, queues it and releases it
 *   send.c        sends frames in batches, and exchanges them with the switches of other machines
 *   link_rules.c  active rules and filters, their evidence, and the log
 *   routing.c     sends the frames for a route's address to a node
 *   tamper.c      flips bits, forges frames, and resets TCP connections
 *   lateness.c    measures how late frames are released
 *   pcap_files.c  writes the captures
 */
#pragma once

#include "nemesis/switch/switch.h"

#include <pcap/pcap.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/epoll.h>

#include "base/json.h"
#include "nemesis/filter.h"
#include "nemesis/openers.h"
#include "nemesis/switch/nat.h"

#define FRAME_BYTES_MAX 2048u           /* also the slot size of a port's ring, so keep it small */
#define RULES_MAX 64u                   /* a set of rules is a 64-bit mask */
#define QUEUED_BYTES_MAX (256ull << 20) /* further frames are dropped, which is reported as a late window */
#define REORDER_NS_MAX NS_PER_MS        /* the longest delay of a reordered frame on a link without latency */
#define BATCH_FRAMES_MAX 32u            /* frames sent in one system call */

struct link {
    struct link_condition condition; /* the link's normal jitter, combined with all rules that have no filter */
    uint64_t base_ns, jitter_ns;     /* the link's latency and jitter without faults */
    uint64_t bandwidth;              /* in bytes per second, without faults; 0: no limit */
    uint64_t plain, filtered;        /* masks of the rules that apply, without and with a filter */
    struct link_queue lane;          /* a filter has its own, so that delaying its frames does not delay the others */
    struct link_counters counters;
    uint32_t next_packet; /* between machines: the number of the packet that is sent or expected next */
    int64_t transit_ns;   /* the usual time from a packet's stamp to its arrival, with the offset of the clocks */
    uint64_t received_ns; /* when the last packet arrived, or 0 */
};

struct rule {
    uint32_t id; /* 0: a free slot */
    uint32_t links[SWITCH_PORTS_MAX];
    struct link_condition condition;
    char filter[FAULT_FILTER_MAX];
    bool from_opener;                             /* counts as a filter, except for `compiled` */
    struct filter *compiled;                      /* NULL without a filter */
    struct link_queue (*lanes)[SWITCH_PORTS_MAX]; /* the filter's lanes, indexed by [from][to]; NULL without a filter */
    struct fault_evidence evidence;
};

struct queued_frame { /* a frame that waits until it is due */
    uint8_t from, to;
    bool is_reply_of_fault; /* it crosses no link, so no cut drops it */
    uint32_t size;
    uint8_t data[];
};

struct send_info { /* describes a frame that is about to be sent */
    uint8_t from;
    bool received; /* it comes from another switch, which has counted it */
    bool delayed;  /* if true, due_ns is its scheduled time, and otherwise due_ns is its arrival time */
    uint32_t size;
    uint64_t due_ns;
};
struct frame_batch { /* frames for one port, in order */
    uint8_t to;
    uint32_t count;
    struct send_info departures[BATCH_FRAMES_MAX];
    uint8_t data[BATCH_FRAMES_MAX][FRAME_BYTES_MAX];
};

struct port {
    pcap_t *handle; /* NULL if the port is closed */
    uint64_t dropped_seen;
    pcap_dumper_t *capture;
    char *capture_buffer; /* owned; setvbuf ignores the size unless it gets a buffer */
};

struct net_switch {
    struct switch_options options;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t owner_done; /* signalled when the owner releases the lock */
    atomic_uint waiting;
    atomic_bool stopping;
    int epoll, timer, wake;
    int loadavg_fd;         /* /proc/loadavg, or -1 */
    atomic_bool realtime;   /* whether the thread is allowed to use SCHED_FIFO */
    atomic_int write_error; /* the first errno value from writing the log or a capture */

    /* Only the switch's thread uses the next five members, so they need no lock. */
    uint32_t processors;
    bool wants_realtime;      /* frames were delayed recently, so the thread asks for SCHED_FIFO */
    uint64_t last_delayed_ns; /* when frames were last delayed */
    bool has_idle_processor;  /* a processor was idle at spin_start_ns */
    uint64_t spin_start_ns;   /* the start of the current period in which the thread may spin */

    struct prng prng;
    struct port ports[SWITCH_PORTS_MAX];
    struct link links[SWITCH_PORTS_MAX][SWITCH_PORTS_MAX];

    struct rule rules[RULES_MAX];
    uint32_t rules_added;
    struct streams *streams; /* NULL before the first fault of streams */
    struct openers openers;
    struct nat *nat; /* NULL without routes */
    struct twins twins;
    struct map64 twin_connections;
    FILE *log;

    struct heap queue;        /* the delayed frames (struct queued_frame *), ordered by due time */
    struct map64 connections; /* the start time of each connection that was opened during a reset fault */
    uint64_t sequence, queued_bytes;
    uint64_t released_ns;    /* all frames due until this time have been sent */
    uint64_t armed_ns;       /* when the timer fires, for a release or the end of a window; 0 if unset */
    uint64_t now_ns;         /* the last reading of the clock */
    uint64_t wall_offset_ns; /* CLOCK_REALTIME minus CLOCK_MONOTONIC, modulo 2^64 */
    uint64_t last_frame_ns;  /* when the last frame arrived */
    uint8_t scratch[FRAME_BYTES_MAX];
    struct frame_batch batch; /* empty while nobody holds the lock */

    void (*send_packet)(void *ctx, uint8_t to, struct bytes packet);
    void *send_packet_ctx;
    void (*on_send)(void *ctx, uint8_t from);
    void *on_send_ctx;

    struct histogram delayed; /* lateness of the delayed frames */
    uint64_t frames, kernel_dropped, overflowed, inject_failed, tunnel_dropped;
    bool window_open; /* the thread has been active since it last read the kernel's drop counters */
    uint64_t window_ends_ns, overflowed_seen;
    struct late_window *late;
    uint32_t late_count, late_capacity;

    uint64_t capture_flushed_ns;
    int64_t capture_offset_ns;
};

static inline bool is_remote(const struct net_switch *s, uint32_t endpoint) {
    return s->options.remote >> endpoint & 1;
}

static inline uint32_t switch_nodes(const struct net_switch *s) {
    return s->options.nodes ? s->options.nodes : s->options.endpoints - 1;
}

/* switch.c */
uint64_t switch_read_clock(struct net_switch *s); /* reads CLOCK_MONOTONIC into now_ns */
void switch_lock(struct net_switch *s);           /* takes the lock for the owner, ahead of the switch's thread */
void switch_unlock(struct net_switch *s);
void port_close(struct net_switch *s, uint8_t endpoint);

/* send.c */
/* Copies the frame into the batch. First sends the batch if it is full or for another port. */
void inject_frame(struct net_switch *s, uint8_t to, struct bytes frame, struct send_info departure);
void inject_flush(struct net_switch *s); /* sends the batch */

/* forward.c */
void forward_from_port(struct net_switch *s, uint8_t from, int frames_max); /* reads and forwards a port's frames */
void forward_due_frames(struct net_switch *s);                              /* sends the frames that are due */
void forward_set_timer(struct net_switch *s); /* sets the timer to the next release or the end of the window */
/* Reads all ports, sends the due frames and sets the timer, so that a rule change cannot affect unread frames. */
void forward_pending_frames(struct net_switch *s);
void forward_free(struct net_switch *s);

/* routing.c. Translates a frame that has left an endpoint, in `room`, and puts the MAC address of its receiver there.
 * Returns an empty frame if it has answered or delivered the frame itself. */
struct bytes route_frame(struct net_switch *s, uint8_t from, struct bytes frame, uint8_t room[FRAME_BYTES_MAX]);

/* link_rules.c */
/* Returns the mask of rules that apply to the frame. Adds the matching filter rules to *c; the first one sets *lane. */
uint64_t rules_match(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, struct link_condition *c,
                     struct link_queue **lane);
/* Counts what happened to a frame as evidence for the rules in the mask `slots`. */
void rules_count_evidence(struct net_switch *s, uint64_t slots, const struct frame_fate *fate, bool late);
void rules_free(struct net_switch *s);
/* Writes a line with the time, the event and the members of `more` to the switch's log. Takes over `more`. */
void log_event(struct net_switch *s, const char *event, json_t *more);

#define ETHERNET_HEADER_BYTES 14u

static inline struct wire_packet packet_in(struct bytes frame) {
    const uint8_t *ipv4 = frame.data + ETHERNET_HEADER_BYTES;
    return (struct wire_packet){frame.size, .ipv4 = bytes_of(ipv4, frame.size - ETHERNET_HEADER_BYTES)};
}

static inline struct ip_packet ip_packet_of(uint8_t *frame, size_t size) {
    return (struct ip_packet){frame + ETHERNET_HEADER_BYTES, size - ETHERNET_HEADER_BYTES};
}

/* tamper.c. The first two flip one bit of a frame. They return false and change nothing if no bit is suitable. */
bool flip_bit_fix_checksum(uint8_t *frame, size_t size, struct prng *p); /* flips a payload bit; repairs the checksum */
bool flip_bit_break_checksum(uint8_t *frame, size_t size, struct prng *p); /* leaves the checksum wrong */
bool read_segment(struct bytes frame, struct segment *out); /* false unless it is TCP; leaves out the addresses */
/* These two write a frame of at most FRAME_BYTES_MAX into `out`, for the connection of the TCP frame `seen`. */
struct bytes forge_segment(uint8_t *out, struct bytes seen, bool is_reply, struct forged_segment forged);
struct bytes forge_unreachable(uint8_t *out, struct bytes seen);
/* If the frame belongs to a TCP connection older than reset_ns, sends an RST to both ends and returns true. */
bool reset_if_old(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t reset_ns);
void reset_note_opening(struct net_switch *s, struct bytes frame); /* if the frame is a SYN, its connection is new */

/* lateness.c */
void lateness_record_frame(struct net_switch *s, bool delayed, uint64_t due_ns); /* records a frame that is sent now */
void lateness_open_window(struct net_switch *s);                                 /* does nothing if one is open */
void lateness_close_window(struct net_switch *s);                                /* reads the kernel's drop counters */

/* pcap_files.c */
[[nodiscard]] int capture_open(struct net_switch *s, struct error *e);
void capture_frame(struct net_switch *s, uint8_t endpoint, struct bytes frame, uint64_t wall_ns);
void capture_flush(struct net_switch *s);
void capture_close(struct net_switch *s);
