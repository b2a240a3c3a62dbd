/* The connection between the controller and an agent. A message is a header, a JSON text and bytes. Whoever sends also
 * writes what the descriptor takes at once; the link's thread writes the rest, and reads. */
#include "harness/worlds/hosts/remote/link.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"

#define MAGIC 0xf7a9u
#define PING_MS 50
#define DRIFT_PPM 100u             /* how fast two clocks may drift apart, which makes an old offset less exact */
#define WINDOW_BYTES (256u << 10)  /* bulk data under way, which is all that can be ahead of a control message */
#define FRAMES_BYTES (1u << 20)    /* further frames are dropped */
#define BACKLOG_BYTES (512u << 20) /* a larger queue ends the connection */
#define READ_BYTES (64u << 10)
#define ERRORS_BYTES 600

enum kind { CONTROL = LINK_CONTROL, BULK = LINK_BULK, FRAME, PING, PONG, TAKEN };
struct header {
    uint16_t magic;
    uint8_t kind, type;
    uint32_t json_size, data_size;
};
struct queue { /* of whole messages */
    struct buffer buffer;
    size_t first;
};

struct link {
    int in, out, errors, wake_thread, wake_user;
    pthread_t thread;
    struct buffer input;   /* belongs to the thread */
    struct buffer message; /* the last that was received, and its JSON */
    json_t *json;
    pthread_mutex_t frame_lock; /* held while the handler runs, which may send */
    void (*on_frame)(void *ctx, struct bytes piece);
    void *ctx;
    pthread_mutex_t lock; /* for all below */
    struct queue waiting[FRAME + 1], writing, inbox;
    uint64_t bulk_under_way;
    bool wants_room, exits, awaits_pong;
    uint64_t ping_ns, offset_at_ns, fastest_ns, slowest_ns, close_by_ns;
    struct link_status status;
    struct error lost;
};

static size_t queue_size(const struct queue *q) {
    return q->buffer.size - q->first;
}

static void queue_drop(struct queue *q, size_t size) {
    q->first += size;
    if (q->first < queue_size(q)) return;
    memmove(q->buffer.data, q->buffer.data + q->first, queue_size(q));
    q->buffer.size -= q->first;
    q->first = 0;
}

static size_t read_header(const uint8_t *at, struct header *h) { /* returns the size of the message */
    memcpy(h, at, sizeof *h);
    return sizeof *h + h->json_size + h->data_size;
}

static size_t queue_move(struct queue *q, struct buffer *to) { /* one message */
    struct header h;
    size_t size = read_header(q->buffer.data + q->first, &h);
    buffer_append(to, q->buffer.data + q->first, size);
    queue_drop(q, size);
    return size;
}

void link_describe_errors(int errors, struct error *e) {
    char text[ERRORS_BYTES + 1];
    off_t end = errors < 0 ? 0 : lseek(errors, 0, SEEK_END);
    ssize_t size = end > 0 ? pread(errors, text, ERRORS_BYTES, end > ERRORS_BYTES ? end - ERRORS_BYTES : 0) : 0;
    text[size > 0 ? size : 0] = 0;
    const char *separator = ": ";
    char *first = end > ERRORS_BYTES ? strchr(text, '\n') : nullptr; /* skips a partial line */
    if (!first || !first[1]) first = text;
    for (char *rest, *line = strtok_r(first, "\r\n", &rest); line; line = strtok_r(nullptr, "\r\n", &rest)) {
        string_append(e->text, sizeof e->text, "%s%s", separator, line);
        separator = "; ";
    }
}

static void lose(struct link *k, const char *why) {
    if (k->exits) {
        dprintf(STDERR_FILENO, "the agent gave up: %s\n", why);
        _exit(0);
    }
    if (*k->lost.text) return;
    error_set(&k->lost, "%s", why);
    link_describe_errors(k->errors, &k->lost);
    shutdown(k->out, SHUT_RDWR);
    eventfd_write(k->wake_user, 1);
}

/* Writes until the descriptor is full or nothing may be sent. */
static void flush(struct link *k) {
    for (struct queue *w = &k->writing;;) {
        if (!queue_size(w)) {
            if (queue_size(&k->waiting[CONTROL]))
                queue_move(&k->waiting[CONTROL], &w->buffer);
            else if (queue_size(&k->waiting[FRAME]))
                queue_move(&k->waiting[FRAME], &w->buffer);
            else if (queue_size(&k->waiting[BULK]) && k->bulk_under_way < WINDOW_BYTES)
                k->bulk_under_way += queue_move(&k->waiting[BULK], &w->buffer);
            else
                return;
        }
        const uint8_t *data = w->buffer.data + w->first;
        ssize_t done =
            k->in == k->out ? send(k->out, data, queue_size(w), MSG_NOSIGNAL) : write(k->out, data, queue_size(w));
        if (done < 0 && (errno == EAGAIN || errno == EINTR)) return;
        /* After an error, the peer's last messages can still be read. The end of the input reports the loss. */
        queue_drop(w, done < 0 ? queue_size(w) : (size_t)done);
    }
}

static void put(struct link *k, enum kind kind, uint8_t type, struct bytes first, struct bytes second) {
    struct queue *q = &k->waiting[kind <= FRAME ? kind : CONTROL];
    if (first.size + second.size > LINK_MESSAGE_BYTES) lose(k, "a message is too large for the connection");
    if (queue_size(q) > BACKLOG_BYTES) lose(k, "the connection cannot keep up");
    if (*k->lost.text) return;
    struct header h = {MAGIC, (uint8_t)kind, type, (uint32_t)first.size, (uint32_t)second.size};
    buffer_append(&q->buffer, &h, sizeof h);
    buffer_append(&q->buffer, first.data, first.size);
    buffer_append(&q->buffer, second.data, second.size);
    if (queue_size(&k->writing)) return; /* the thread is waiting for the descriptor */
    flush(k);
    if (queue_size(&k->writing)) eventfd_write(k->wake_thread, 1);
}

static void put_numbers(struct link *k, enum kind kind, uint64_t a, uint64_t b) {
    put(k, kind, 0, bytes_of(&a, sizeof a), bytes_of(&b, sizeof b));
}

/* Assumes that both directions took the same time, as NTP does. */
static void on_pong(struct link *k, uint64_t peer_ns, uint64_t peer_wall_ns) {
    uint64_t now = monotonic_ns(), trip = now - k->ping_ns;
    k->awaits_pong = false;
    if (!k->fastest_ns || trip < k->fastest_ns) k->fastest_ns = trip;
    if (trip > k->slowest_ns) k->slowest_ns = trip;
    if (k->offset_at_ns && trip > k->status.round_trip_ns + (now - k->offset_at_ns) / PPM * DRIFT_PPM) return;
    k->offset_at_ns = now;
    k->status.round_trip_ns = trip;
    k->status.offset_ns = (int64_t)(peer_ns - now + trip / 2);
    k->status.wall_offset_ns = (int64_t)(peer_wall_ns - clock_ns(CLOCK_REALTIME) + trip / 2);
}

static void on_message(struct link *k, enum kind kind, struct bytes message) {
    struct reader body = {message.data, message.size, sizeof(struct header)};
    if (kind == FRAME) {
        pthread_mutex_lock(&k->frame_lock);
        if (k->on_frame) k->on_frame(k->ctx, bytes_of(body.data + body.offset, body.size - body.offset));
        pthread_mutex_unlock(&k->frame_lock);
        return;
    }
    uint64_t a = read_u64(&body), b = read_u64(&body);
    pthread_mutex_lock(&k->lock);
    if (kind == PING) put_numbers(k, PONG, monotonic_ns(), clock_ns(CLOCK_REALTIME));
    if (kind == PONG) on_pong(k, a, b);
    if (kind == TAKEN) k->bulk_under_way -= a;
    if (kind < FRAME) buffer_append(&k->inbox.buffer, message.data, message.size);
    if (kind < FRAME || (kind == TAKEN && k->wants_room)) eventfd_write(k->wake_user, 1);
    pthread_mutex_unlock(&k->lock);
}

/* Reads once, and handles the messages that are complete. Returns why the peer is lost, or NULL. */
static const char *read_input(struct link *k, uint64_t *heard_ns) {
    struct buffer *in = &k->input;
    buffer_reserve(in, READ_BYTES);
    ssize_t got = read(k->in, in->data + in->size, READ_BYTES);
    if (got == 0 || (got < 0 && errno != EAGAIN)) return "the connection closed";
    if (got < 0) return monotonic_ns() - *heard_ns > LINK_SILENCE_NS ? "there was no answer for 4 s" : nullptr;
    *heard_ns = monotonic_ns();
    in->size += (size_t)got;
    size_t at = 0;
    for (struct header h; in->size - at >= sizeof h;) {
        size_t size = read_header(in->data + at, &h);
        if (h.magic != MAGIC || h.kind > TAKEN || size - sizeof h > LINK_MESSAGE_BYTES)
            return "another program wrote to the connection, such as one that a login script started";
        if (size > in->size - at) break;
        on_message(k, (enum kind)h.kind, bytes_of(in->data + at, size));
        at += size;
    }
    if (at) memmove(in->data, in->data + at, in->size -= at);
    return nullptr;
}

/* After link_free. The end that has a socket waits until the peer is gone; the other end just leaves. */
static const char *continue_closing(struct link *k) {
    bool sent = !queue_size(&k->writing) && !queue_size(&k->waiting[BULK]);
    if (sent && k->in == k->out) shutdown(k->out, SHUT_WR);
    return (sent && k->in != k->out) || monotonic_ns() > k->close_by_ns ? "closed" : nullptr;
}

static void *serve(void *link) {
    struct link *k = link;
    for (uint64_t heard_ns = monotonic_ns();;) {
        const char *why = read_input(k, &heard_ns);
        pthread_mutex_lock(&k->lock);
        if (!k->awaits_pong && monotonic_ns() - k->ping_ns >= PING_MS * NS_PER_MS) {
            k->awaits_pong = true;
            k->ping_ns = monotonic_ns();
            put_numbers(k, PING, 0, 0);
        }
        flush(k);
        if (!why && k->close_by_ns) why = continue_closing(k);
        if (why) lose(k, why);
        bool lost = *k->lost.text;
        struct pollfd fds[] = {
            {k->wake_thread, POLLIN}, {k->in, POLLIN}, {queue_size(&k->writing) ? k->out : -1, POLLOUT}};
        pthread_mutex_unlock(&k->lock);
        if (lost) return nullptr;
        if (poll(fds, 3, PING_MS) > 0 && fds[0].revents) eventfd_read(k->wake_thread, &(eventfd_t){});
    }
}

struct link *link_new(int in, int out, int errors) {
    struct link *k = xmalloc(sizeof *k);
    *k = (struct link){.in = in,
                       .out = out,
                       .errors = errors,
                       .wake_thread = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC),
                       .wake_user = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC),
                       .frame_lock = PTHREAD_MUTEX_INITIALIZER,
                       .lock = PTHREAD_MUTEX_INITIALIZER};
    fcntl(in, F_SETFL, O_NONBLOCK);
    fcntl(out, F_SETFL, O_NONBLOCK);
    if (k->wake_thread < 0 || k->wake_user < 0 || thread_start(&k->thread, serve, k)) {
        k->thread = 0;
        lose(k, "there are too many threads or open files; increase `ulimit -u` and `ulimit -n`");
    }
    return k;
}

void link_free(struct link *k) {
    if (!k) return;
    pthread_mutex_lock(&k->lock);
    k->exits = false;
    k->close_by_ns = monotonic_ns() + LINK_SILENCE_NS;
    pthread_mutex_unlock(&k->lock);
    eventfd_write(k->wake_thread, 1);
    if (k->thread) pthread_join(k->thread, nullptr);
    const int fds[] = {k->in, k->out == k->in ? -1 : k->out, k->errors, k->wake_thread, k->wake_user};
    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++)
        if (fds[i] >= 0) close(fds[i]);
    for (int i = 0; i <= FRAME; i++) buffer_free(&k->waiting[i].buffer);
    buffer_free(&k->writing.buffer);
    buffer_free(&k->inbox.buffer);
    buffer_free(&k->input);
    buffer_free(&k->message);
    json_decref(k->json);
    free(k);
}

void link_send(struct link *k, enum link_lane lane, uint8_t type, json_t *json, struct bytes data) {
    char *text = json ? json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY) : nullptr;
    pthread_mutex_lock(&k->lock);
    if (json && !text) lose(k, "a message has text that is not UTF-8");
    put(k, (enum kind)lane, type, bytes_str(text ? text : ""), data);
    pthread_mutex_unlock(&k->lock);
    free(text);
    json_decref(json);
}

bool link_send_frame(struct link *k, struct bytes head, struct bytes frame) {
    pthread_mutex_lock(&k->lock);
    bool fits = !*k->lost.text && queue_size(&k->waiting[FRAME]) < FRAMES_BYTES;
    if (fits) put(k, FRAME, 0, head, frame);
    ++*(fits ? &k->status.frames_sent : &k->status.frames_dropped);
    pthread_mutex_unlock(&k->lock);
    return fits;
}

void link_on_frame(struct link *k, void (*handler)(void *ctx, struct bytes piece), void *ctx) {
    pthread_mutex_lock(&k->frame_lock);
    k->on_frame = handler;
    k->ctx = ctx;
    pthread_mutex_unlock(&k->frame_lock);
}

bool link_has_room(struct link *k) {
    pthread_mutex_lock(&k->lock);
    bool room = !*k->lost.text && queue_size(&k->waiting[BULK]) < WINDOW_BYTES;
    k->wants_room = !room;
    pthread_mutex_unlock(&k->lock);
    return room;
}

int link_fd(const struct link *k) {
    return k->wake_user;
}

bool link_receive(struct link *k, struct link_message *out) {
    struct header h = {};
    k->message.size = 0;
    pthread_mutex_lock(&k->lock);
    if (queue_size(&k->inbox)) {
        queue_move(&k->inbox, &k->message);
        read_header(k->message.data, &h);
        if (h.kind == BULK) put_numbers(k, TAKEN, k->message.size, 0);
    } else {
        eventfd_read(k->wake_user, &(eventfd_t){});
    }
    pthread_mutex_unlock(&k->lock);
    if (!k->message.size) return false;
    const uint8_t *text = k->message.data + sizeof h;
    json_decref(k->json);
    k->json =
        h.json_size ? json_loadb((const char *)text, h.json_size, JSON_DECODE_ANY | JSON_ALLOW_NUL, nullptr) : nullptr;
    *out = (struct link_message){h.type, k->json, bytes_of(text + h.json_size, h.data_size)};
    return true;
}

bool link_wait(struct link *k, struct link_message *out, uint64_t timeout_ns) {
    for (uint64_t start_ns = monotonic_ns();; poll(&(struct pollfd){k->wake_user, POLLIN}, 1, PING_MS)) {
        bool over = link_lost(k) || monotonic_ns() - start_ns >= timeout_ns;
        if (link_receive(k, out)) return true;
        if (over) return false;
    }
}

const char *link_lost(struct link *k) {
    pthread_mutex_lock(&k->lock);
    const char *why = *k->lost.text ? k->lost.text : nullptr;
    pthread_mutex_unlock(&k->lock);
    return why;
}

struct link_status link_status(struct link *k) {
    pthread_mutex_lock(&k->lock);
    struct link_status status = k->status;
    pthread_mutex_unlock(&k->lock);
    return status;
}

uint64_t link_take_delay_ns(struct link *k) {
    pthread_mutex_lock(&k->lock);
    uint64_t open_ns = k->awaits_pong ? monotonic_ns() - k->ping_ns : 0;
    uint64_t worst_ns = open_ns > k->slowest_ns ? open_ns : k->slowest_ns;
    uint64_t delay_ns = worst_ns > k->fastest_ns ? worst_ns - k->fastest_ns : 0;
    k->slowest_ns = 0;
    pthread_mutex_unlock(&k->lock);
    return delay_ns;
}

void link_exit_when_lost(struct link *k) {
    pthread_mutex_lock(&k->lock);
    k->exits = true;
    if (*k->lost.text) lose(k, k->lost.text);
    pthread_mutex_unlock(&k->lock);
}
