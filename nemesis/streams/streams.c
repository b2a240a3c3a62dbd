/* Follows the TCP connections on the links of stream faults, and decides what happens to each segment.
 *
 * An HTTP fault acts at one of two segments. One completes the head of a request: if that never arrives, the server
 * cannot have acted on the request. The other begins the server's answer: by then the request has taken effect. */
#include "nemesis/streams/streams.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "nemesis/streams/internal.h"

#define ENDED_NS NS_PER_S /* for this long, segments that were sent before an end learned of its reset are dropped */
#define UNREACHABLE_NS NS_PER_MS /* Linux ignores the error while connect() still holds the socket's lock */

struct rule {
    const struct fault_spec *spec;
    struct fault_evidence evidence;
    bool met_data, met_other_port, met_match, met_pipeline; /* for the warning */
};

struct side { /* one end of a connection, as a sender */
    uint8_t endpoint;
    uint16_t port;
    bool is_known, has_closed, is_http_server;
    uint32_t next;          /* the sequence number after all data that it has sent, if is_known */
    uint64_t counted_bytes; /* what it has sent while a fault limited that */
    uint64_t held_until_ns;
    struct request_reader *reader;
};

struct connection {
    LIST_ENTRY(connection) list;
    uint64_t key;
    struct side sides[2];
    enum {
        PASSING,
        REPLACING, /* the forged answer crosses the link in place of the server's, and may get lost there */
        ANSWERED,  /* the client has the forged answer, and harrow plays the server until the client closes */
        ENDED,
    } state;
    struct side *client;          /* the sender of the latest request */
    struct request_heads request; /* its count is 0 once the answer has begun */
    bool is_pipelined;            /* a forged answer could be taken for that of another request */
    enum { BETWEEN_ANSWERS, IN_LINE, AT_LINE_START } interim; /* the server's position in an interim answer */
    char answer[96];
    uint32_t answer_at; /* its sequence number */
    uint64_t ended_until_ns;
};

struct streams {
    struct prng *random;
    struct rule *rules;
    size_t count, capacity;
    struct map64 by_key; /* pointers to the connections; 0 for those that have closed */
    LIST_HEAD(connection_list, connection) connections;
};

struct passage { /* a segment on its way */
    const struct segment *segment;
    struct connection *connection;
    struct side *from, *to;
    uint64_t now_ns;
};

#define EACH_RULE(r, all) for (struct rule *r = (all)->rules; r != (all)->rules + (all)->count; r++)

static bool is_on_link(const struct rule *r, uint8_t from, uint8_t to) {
    return from < LINK_ENDS_MAX && to < LINK_ENDS_MAX && r->spec->links[from] >> to & 1;
}

static bool has_port(const struct rule *r, uint16_t port) {
    return !r->spec->stream.port || r->spec->stream.port == port;
}

static bool reads_requests(const struct rule *r, const struct side *client, const struct side *server) {
    return is_http_fault(&r->spec->stream) && is_on_link(r, client->endpoint, server->endpoint) &&
           has_port(r, server->port);
}

static uint32_t end_of(const struct segment *s) {
    return s->sequence + (uint32_t)s->data.size + (s->flags & (TH_SYN | TH_FIN) ? 1 : 0);
}

/* An end accepts a reset only with the sequence number that it expects next. */
static struct forged_segment reset_at(uint32_t sequence) {
    return (struct forged_segment){TH_RST, sequence};
}

static struct forged_segment forged_answer(const struct connection *c, uint32_t acknowledged) {
    return (struct forged_segment){TH_ACK | TH_PUSH | TH_FIN, c->answer_at, acknowledged, bytes_str(c->answer)};
}

/* Resets the sender. `last` is what the receiver still gets. */
static struct segment_fate end_connection(struct passage p, struct forged_segment last, uint64_t delay_ns) {
    p.connection->state = ENDED;
    p.connection->ended_until_ns = p.now_ns + delay_ns + ENDED_NS;
    return (struct segment_fate){true, .onward = last, .reply = reset_at(p.segment->acknowledged),
                                 .delay_ns = delay_ns};
}

/* Combines the faults that hit the connection's request: delays add up, and the first abort or status counts. */
static struct stream_condition choose_effects(struct streams *all, struct passage p, bool is_answer) {
    const struct request_heads *request = &p.connection->request;
    struct stream_condition sum = {};
    EACH_RULE(r, all) {
        const struct stream_condition *c = &r->spec->stream;
        const char *method = r->spec->http_method, *path = r->spec->http_path;
        if (!reads_requests(r, p.connection->client, is_answer ? p.from : p.to)) continue;
        if ((*method && strcasecmp(method, request->method)) || (*path && fnmatch(path, request->path, 0))) continue;
        r->met_match = true;
        if (c->after != is_answer || (c->fraction_ppm && !prng_chance(all->random, c->fraction_ppm))) continue;

        bool has_ending = sum.aborts || sum.status;
        r->evidence.affected += c->delay_ns || !has_ending;
        sum.delay_ns += c->delay_ns;
        if (has_ending) continue;
        sum.aborts = c->aborts;
        sum.status = c->status;
    }
    return sum;
}

/* Returns what the client gets of a server's segment. Data before the forged answer belongs to interim answers, and
 * passes. The server then retransmits the rest, which begins where the forged answer does. */
static struct forged_segment replace_answer(const struct connection *c, const struct segment *s) {
    int32_t before = (int32_t)(c->answer_at - s->sequence);
    if (before < 0 || !s->data.size) return (struct forged_segment){};
    if (before == 0) return forged_answer(c, s->acknowledged);
    struct bytes kept = bytes_of(s->data.data, MIN(s->data.size, (size_t)before));
    return (struct forged_segment){TH_ACK | TH_PUSH, s->sequence, s->acknowledged, kept};
}

/* `answer_at` is the sequence number at which a forged answer would begin. */
static struct segment_fate apply_http_faults(struct streams *all, struct passage p, bool is_answer,
                                             uint32_t answer_at) {
    const struct segment *s = p.segment;
    struct connection *c = p.connection;
    struct stream_condition effect = choose_effects(all, p, is_answer);
    if (effect.aborts) return end_connection(p, reset_at(s->sequence), effect.delay_ns);
    p.from->held_until_ns = p.now_ns + effect.delay_ns;
    if (!effect.status) return (struct segment_fate){};

    snprintf(c->answer, sizeof c->answer,
             "HTTP/1.1 %u Injected by harrow\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", effect.status);
    c->answer_at = answer_at;
    c->state = is_answer ? REPLACING : ANSWERED;
    if (is_answer) return (struct segment_fate){true, .onward = replace_answer(c, s)};
    return (struct segment_fate){true, .onward = reset_at(s->sequence), .reply = forged_answer(c, end_of(s))};
}

/* Returns whether the data completes the head of a request that faults may hit. */
static bool finds_request(struct streams *all, struct passage p, struct bytes data) {
    struct connection *c = p.connection;
    p.from->is_http_server |= !c->client && data.size >= 7 && memcmp(data.data, "HTTP/1.", 7) == 0;
    if (p.from->is_http_server) return false;
    EACH_RULE(r, all) {
        if (!p.from->reader && reads_requests(r, p.from, p.to)) p.from->reader = request_reader_new();
        r->met_other_port |= is_on_link(r, p.from->endpoint, p.to->endpoint) && !has_port(r, p.to->port);
    }
    if (!p.from->reader) return false;

    struct request_heads heads = request_reader_read(p.from->reader, data);
    if (heads.count) {
        bool has_unread_answer = p.to->is_known && (int32_t)(p.to->next - p.segment->acknowledged) > 0;
        c->is_pipelined |= heads.count > 1 || c->request.count || has_unread_answer;
        c->client = p.from;
        c->request = heads;
    }
    EACH_RULE(r, all) {
        if (!reads_requests(r, p.from, p.to)) continue;
        r->evidence.offered += heads.count;
        r->met_data = true;
        r->met_pipeline |= c->is_pipelined;
    }
    return heads.count && !c->is_pipelined;
}

/* An answer such as "100 Continue" comes before the request has taken effect. But "101" is the last one in HTTP. */
static bool is_interim_answer(struct bytes data) {
    const size_t at = strlen("HTTP/1.1 ");
    return data.size >= at + 3 && data.data[at] == '1' && memcmp(data.data + at, "101", 3) != 0;
}

/* Returns how many of the first bytes belong to interim answers. Each ends at its first empty line. */
static size_t skip_interim_answers(struct connection *c, struct bytes data) {
    size_t at = 0;
    for (; at < data.size; at++) {
        if (c->interim == BETWEEN_ANSWERS && !is_interim_answer(bytes_of(data.data + at, data.size - at))) break;
        if (data.data[at] == '\n')
            c->interim = c->interim == AT_LINE_START ? BETWEEN_ANSWERS : AT_LINE_START;
        else if (data.data[at] != '\r')
            c->interim = IN_LINE;
    }
    return at;
}

static struct segment_fate follow_http(struct streams *all, struct passage p, struct bytes data) {
    struct connection *c = p.connection;
    struct segment_fate fate = {};
    if (p.to->reader) request_reader_note_answer(p.to->reader);
    if (c->client != p.to)
        return finds_request(all, p, data) ? apply_http_faults(all, p, false, p.segment->acknowledged) : fate;
    if (!c->request.count || c->is_pipelined) return fate;

    /* A forged answer also replaces the interim answers in its segment, unless the client has a part of one already. */
    bool has_part = c->interim != BETWEEN_ANSWERS;
    size_t interim_size = skip_interim_answers(c, data);
    if (interim_size == data.size) return fate;
    size_t replaced_size = data.size - (has_part ? interim_size : 0);
    fate = apply_http_faults(all, p, true, p.from->next - (uint32_t)replaced_size);
    c->request.count = 0;
    return fate;
}

/* Ends the connection if the last `size` bytes of the segment reach a limit. */
static struct segment_fate count_bytes(struct streams *all, struct passage p, size_t size) {
    const struct segment *s = p.segment;
    struct rule *strictest = nullptr;
    EACH_RULE(r, all) {
        uint64_t limit = r->spec->stream.limit_bytes;
        if (!limit || !is_on_link(r, p.from->endpoint, p.to->endpoint)) continue;
        if (!has_port(r, p.from->port) && !has_port(r, p.to->port)) continue;
        r->evidence.offered++;
        if (!strictest || limit < strictest->spec->stream.limit_bytes) strictest = r;
    }
    p.from->counted_bytes = strictest ? p.from->counted_bytes + size : 0;
    if (!strictest || p.from->counted_bytes < strictest->spec->stream.limit_bytes) return (struct segment_fate){};

    uint64_t excess = p.from->counted_bytes - strictest->spec->stream.limit_bytes;
    struct bytes kept = bytes_of(s->data.data, s->data.size - (excess < size ? excess : size));
    strictest->evidence.affected++;
    return end_connection(p, (struct forged_segment){TH_ACK | TH_FIN, s->sequence, s->acknowledged, kept}, 0);
}

/* Returns the part of the segment's data that is no retransmission. */
static struct bytes take_new_data(struct side *from, const struct segment *s) {
    int32_t repeated = from->is_known ? (int32_t)(from->next - s->sequence) : 0;
    size_t skipped = repeated > 0 ? (size_t)repeated : 0;
    if (skipped >= s->data.size) return (struct bytes){};
    from->is_known = true;
    from->next = s->sequence + (uint32_t)s->data.size;
    return bytes_of(s->data.data + skipped, s->data.size - skipped);
}

static struct segment_fate decide_while_passing(struct streams *all, struct passage p) {
    const struct segment *s = p.segment;
    struct bytes data = take_new_data(p.from, s);
    struct segment_fate fate = {};
    if (data.size) fate = count_bytes(all, p, data.size);
    if (data.size && !fate.is_dropped) fate = follow_http(all, p, data);

    /* What follows a delayed segment waits with it, and so do its retransmissions. */
    if (end_of(s) != s->sequence && p.from->held_until_ns > p.now_ns) fate.delay_ns = p.from->held_until_ns - p.now_ns;
    return fate;
}

/* The server retransmits its answer until the client acknowledges it, and each copy becomes the forged answer. So
 * harrow needs no timer. The client may still be sending a body, which harrow acknowledges and discards. */
static struct segment_fate decide_with_answer(struct passage p) {
    const struct segment *s = p.segment;
    struct connection *c = p.connection;
    uint32_t answer_end = c->answer_at + (uint32_t)strlen(c->answer) + 1;
    struct segment_fate fate = {.is_dropped = true};
    if (p.from != c->client) {
        if (s->flags & TH_RST) return fate;
        if (c->state == ANSWERED)
            fate.reply = reset_at(s->acknowledged);
        else if (p.now_ns >= p.from->held_until_ns)
            fate.onward = replace_answer(c, s);
        return fate;
    }

    if (c->state == REPLACING) {
        if (s->acknowledged != answer_end) return (struct segment_fate){};
        c->state = ANSWERED;
        fate.onward = reset_at(s->sequence);
    }
    if (end_of(s) != s->sequence) fate.reply = (struct forged_segment){TH_ACK, answer_end, end_of(s)};
    return fate;
}

static void forget(struct streams *all, struct connection *c) {
    *map64_get(&all->by_key, c->key) = 0;
    LIST_REMOVE(c, list);
    for (int i = 0; i < 2; i++) request_reader_free(c->sides[i].reader);
    free(c);
}

/* Returns NULL if no fault needs to follow the segment's connection. */
static struct connection *find_connection(struct streams *all, struct side from, struct side to,
                                          const struct segment *s, uint64_t now_ns) {
    uint64_t a = (uint64_t)from.endpoint << 16 | from.port, b = (uint64_t)to.endpoint << 16 | to.port;
    uint64_t key = a < b ? a << 32 | b : b << 32 | a;
    const uint64_t *found = map64_get(&all->by_key, key);
    struct connection *c = found ? (struct connection *)(uintptr_t)*found : nullptr;
    bool is_over = c && (s->flags & TH_SYN || (c->state == ENDED && now_ns > c->ended_until_ns));
    if (c && !is_over) return c;
    if (c) forget(all, c);

    bool is_needed = false;
    EACH_RULE(r, all) is_needed |= s->data.size && is_on_link(r, from.endpoint, to.endpoint);
    if (!is_needed) return nullptr;
    c = xmalloc(sizeof *c);
    *c = (struct connection){.key = key, .sides = {from, to}};
    LIST_INSERT_HEAD(&all->connections, c, list);
    *map64_put(&all->by_key, key, nullptr) = (uintptr_t)c;
    return c;
}

/* Whether nothing is left to do for the connection. */
static bool is_finished(const struct streams *all, struct passage p) {
    const struct connection *c = p.connection;
    if (c->state != PASSING) return c->state == ANSWERED && c->client->has_closed && p.from == c->client;
    if (p.from->held_until_ns > p.now_ns || p.to->held_until_ns > p.now_ns) return false;
    return !all->count || p.segment->flags & TH_RST || (p.from->has_closed && p.to->has_closed);
}

struct segment_fate streams_decide(struct streams *all, uint8_t from, uint8_t to, const struct segment *s,
                                   uint64_t now_ns) {
    assert(from != to);
    EACH_RULE(r, all)
        if (r->spec->stream.unreachable && (s->flags & (TH_SYN | TH_ACK)) == TH_SYN && is_on_link(r, from, to))
            return (struct segment_fate){.is_unreachable = true, .delay_ns = UNREACHABLE_NS};
    struct connection *c =
        find_connection(all, (struct side){from, s->from_port}, (struct side){to, s->to_port}, s, now_ns);
    if (!c) return (struct segment_fate){};

    bool is_second = c->sides[1].endpoint == from;
    struct passage p = {s, c, &c->sides[is_second], &c->sides[!is_second], now_ns};
    struct segment_fate fate = c->state == PASSING ? decide_while_passing(all, p)
                               : c->state == ENDED ? (struct segment_fate){.is_dropped = true}
                                                   : decide_with_answer(p);
    p.from->has_closed |= (s->flags & (TH_FIN | TH_RST)) != 0;
    if (!fate.reply.data.size && is_finished(all, p)) forget(all, c); /* a forged answer lies in the connection */
    return fate;
}

struct streams *streams_new(struct prng *random) {
    struct streams *all = xcalloc(1, sizeof *all);
    all->random = random;
    return all;
}

void streams_free(struct streams *all) {
    if (!all) return;
    for (struct connection *c = LIST_FIRST(&all->connections), *next; c; c = next) {
        next = LIST_NEXT(c, list);
        forget(all, c);
    }
    map64_free(&all->by_key);
    free(all->rules);
    free(all);
}

void streams_begin_fault(struct streams *all, const struct fault_spec *spec) {
    ARRAY_ROOM(all->rules, all->count, all->capacity);
    all->rules[all->count++] = (struct rule){spec};
}

static const char *warning_of(const struct rule *r) {
    if (r->met_pipeline) return "an HTTP fault let pipelined requests pass unchanged";
    if (r->met_match) return nullptr;
    if (r->evidence.offered)
        return "no request matched the method and path of an HTTP fault; write the path without a query";
    if (r->met_data) return "no HTTP request arrived during an HTTP fault; harrow cannot read TLS or HTTP/2";
    return r->met_other_port ? "during an HTTP fault, all traffic went to other ports; check the fault's `port`"
                             : nullptr;
}

struct stream_outcome streams_end_fault(struct streams *all, const struct fault_spec *spec) {
    struct rule ended = {};
    size_t kept = 0;
    EACH_RULE(r, all) {
        if (r->spec == spec)
            ended = *r;
        else
            all->rules[kept++] = *r;
    }
    all->count = kept;
    return (struct stream_outcome){ended.evidence, is_http_fault(&spec->stream) ? warning_of(&ended) : nullptr};
}
