/* A minimal HTTP/1.1 server for metrics, health and the members. It serves one request on each connection, and limits
 * the number of connections, the size of a request and its duration. */
#include "targets/node/node_internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/http_parser.h"
#include "base/json.h"

/*| @term store-http [targets/store]
 *| The HTTP requests that list and change the members of the bundled store.
 *|
 *| With `harrow node --metrics PORT`, each member serves these requests:
 *|
 *| - `GET /members` lists the members that this node knows, as JSON; `/metrics` has them as `harrow_member`.
 *| - `POST /join` with the body `{"address": "10.0.0.4:7400", "learner": false}` adds the node at this IPv4 address, or
 *|   promotes it.
 *| - `POST /leave` without a body removes this node. With the body `{"node": 4}`, it removes the named one.
 *|
 *| The HTTP status is 200 if the change is done, 409 if it was refused or abandoned, and 504 after a timeout. To keep
 *| web pages from changing the membership, a node refuses a POST with an `Origin` header, which browsers always
 *| send. */

#define CHANGE_TIMEOUT_NS (30 * NS_PER_S)
#define TIMEOUT_NS (5 * NS_PER_S)

static int on_target(parser *p, const char *text, size_t size) {
    struct http_request *r = p->data;
    snprintf(r->path, sizeof r->path, "%.*s", (int)size, text);
    return 0;
}

static int on_header(parser *p, const char *name, size_t size) {
    struct http_request *r = p->data;
    r->from_web_page |= size == strlen("Origin") && strncasecmp(name, "Origin", size) == 0;
    r->has_chunks |= size == strlen("Transfer-Encoding") && strncasecmp(name, "Transfer-Encoding", size) == 0;
    return 0;
}

static int on_body(parser *p, const char *text, size_t size) {
    ((struct http_request *)p->data)->body = bytes_of(text, size);
    return 0;
}

static int on_end(parser *p) {
    return PARSER_PAUSE(p);
}

/* Each call parses the text from its start, so the callbacks get each part of a whole request in one piece. */
int http_request_parse(const char *text, size_t size, struct http_request *out, struct error *e) {
    static const parser_callbacks callbacks = {
        .on_url = on_target, .on_header_field = on_header, .on_body = on_body, .on_message_complete = on_end};
    /* An answer in the middle of the head would close the connection while the client still sends, and be lost. */
    if (size < HTTP_REQUEST_BYTES_MAX && !memmem(text, size, "\r\n\r\n", 4) && !memchr(text, 0, size)) return 0;

    parser p;
    PARSER_START(&p, &callbacks);
    p.data = memset(out, 0, sizeof *out);
    (void)PARSER_READ(&p, &callbacks, text, size);
    out->method = (uint8_t)p.method;

    if (out->has_chunks) return error_set(e, "a body needs the header Content-Length");
    if (PARSER_STATUS(&p) == HPE_PAUSED && p.http_major == 1) return 1;
    if (PARSER_STATUS(&p) == HPE_INVALID_CONTENT_LENGTH) return error_set(e, "Content-Length must be a number");
    if (PARSER_STATUS(&p) != HPE_OK) return error_set(e, "not an HTTP/1.1 request");
    return size < HTTP_REQUEST_BYTES_MAX ? 0 : error_set(e, "the request is too long");
}

/* Host names are not accepted, because resolving one would block the node. */
static bool parse_address(const char *text, struct sockaddr_in *out) {
    char host[INET_ADDRSTRLEN], digits[6];
    int end = 0;
    if (sscanf(text, "%15[0-9.]:%5[0-9]%n", host, digits, &end) != 2 || text[end]) return false;
    unsigned long port = strtoul(digits, nullptr, 10);
    *out = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    return port >= 1 && port <= UINT16_MAX && inet_pton(AF_INET, host, &out->sin_addr) == 1;
}

static json_t *parse_json(struct bytes body) {
    return json_loadb((const char *)body.data, body.size, JSON_REJECT_DUPLICATES, nullptr);
}

int http_join_parse(struct bytes body, struct sockaddr_in *address, bool *as_learner, struct error *e) {
    json_t *root = parse_json(body);
    const char *text;
    int learner = 0;
    bool valid = root && json_unpack(root, "{s:s, s?b !}", "address", &text, "learner", &learner) == 0 &&
                 parse_address(text, address);
    json_decref(root);
    *as_learner = learner;
    if (valid) return 0;
    return error_set(e, "the body must be JSON with the new node's IPv4 address and port, such as "
                        "{\"address\": \"10.0.0.4:7400\"}, and optionally \"learner\": true");
}

int http_leave_parse(struct bytes body, uint8_t *place, struct error *e) {
    if (body.size == 0) return 0;
    json_t *root = parse_json(body);
    json_int_t number = 0;
    bool valid = root && json_unpack(root, "{s:I !}", "node", &number) == 0 && number >= 1 && number <= MEMBERS_MAX;
    json_decref(root);
    if (!valid)
        return error_set(e, "the body must be empty, or JSON with a number from 1 to %d, such as {\"node\": 4}",
                         MEMBERS_MAX);
    *place = (uint8_t)(number - 1);
    return 0;
}

struct http_connection {
    uv_poll_t poll;
    struct node *node;
    uint32_t slot;
    int fd;
    uint64_t opened_ns;
    size_t size;
    char request[HTTP_REQUEST_BYTES_MAX];
    struct errand errand; /* its hub is NULL unless the request is a change */
};

static void on_closed(uv_handle_t *handle) {
    free(handle->data);
}

static void close_connection(struct http_connection *c) {
    c->node->http[c->slot] = nullptr;
    errand_close(&c->errand);
    uv_close((uv_handle_t *)&c->poll, on_closed);
    close(c->fd);
}

/* An answer fits into the send buffer of a connection that has sent nothing yet. */
static void answer(struct http_connection *c, const char *status, const char *type, struct bytes body) {
    struct buffer out = {};
    buffer_printf(&out, "HTTP/1.1 %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n", status,
                  type, body.size);
    buffer_append(&out, body.data, body.size);
    (void)!send(c->fd, out.data, out.size, MSG_NOSIGNAL);
    buffer_free(&out);
    close_connection(c);
}

static void answer_text(struct http_connection *c, const char *status, const char *text) {
    char *line = xformat("%s\n", text);
    answer(c, status, "text/plain; charset=utf-8", bytes_str(line));
    free(line);
}

static void answer_json(struct http_connection *c, json_t *root) {
    char *text = shorten_json_numbers(json_dumps(root, JSON_COMPACT)), *line = xformat("%s\n", text);
    answer(c, "200 OK", "application/json", bytes_str(line));
    free(line);
    free(text);
    json_decref(root);
}

static void answer_metrics(struct http_connection *c) {
    struct buffer body = {};
    node_metrics_print(c->node, &body);
    answer(c, "200 OK", "text/plain; version=0.0.4; charset=utf-8", bytes_of(body.data, body.size));
    buffer_free(&body);
}

static void answer_health(struct http_connection *c) {
    const char *trouble = node_trouble(c->node);
    answer_text(c, trouble ? "503 Service Unavailable" : "200 OK", trouble ? trouble : "ok");
}

static void answer_members(struct http_connection *c) {
    struct wire_members view;
    members_describe(c->node, true, &view);
    answer_json(c, json_pack("{s:o}", "members", members_json(&view.members, c->node->seen.leader)));
}

/* The errand starts at this node, and finds the leader from there. */
static void start_change(struct http_connection *c, struct bytes body, enum errand_kind kind) {
    struct node *n = c->node;
    struct errand errand = {
        .hub = &n->hub, .kind = kind, .place = n->o->self, .seeds = {n->o->peers[n->o->self]}, .seeds_count = 1};
    struct error e;
    if (kind == ERRAND_ADD ? http_join_parse(body, &errand.newcomer, &errand.as_learner, &e)
                           : http_leave_parse(body, &errand.place, &e)) {
        answer_text(c, "400 Bad Request", e.text);
    } else if (node_is_out(n) || !n->known.has_joined) { /* its number may belong to another node */
        answer_text(c, "409 Conflict", "this node is not a member; send the request to one that is");
    } else {
        c->errand = errand;
        uv_poll_stop(&c->poll);
    }
}

static void follow_change(struct http_connection *c) {
    struct errand *e = &c->errand;
    errand_tick(e);
    if (e->outcome == ERRAND_DONE) {
        answer_json(c, json_pack("{s:s, s:i}", "status", "ok", "node", e->place + 1));
    } else if (e->outcome != ERRAND_PENDING) {
        answer_text(c, "409 Conflict", e->why);
    } else if (uv_hrtime() - c->opened_ns >
               (e->kind == ERRAND_ADD && !e->has_newcomer ? TIMEOUT_NS : CHANGE_TIMEOUT_NS)) {
        struct error why;
        error_set(&why, "no answer in time: the change %s (%s)",
                  errand_may_have_begun(e) ? "may or may not have happened" : "did not happen", e->why);
        answer_text(c, "504 Gateway Timeout", why.text);
    }
}

static void serve(struct http_connection *c, const struct http_request *r) {
    bool joins = strcmp(r->path, "/join") == 0, changes = joins || strcmp(r->path, "/leave") == 0;
    if (r->method != (changes ? HTTP_POST : HTTP_GET))
        answer_text(c, "405 Method Not Allowed", changes ? "only POST is supported" : "only GET is supported");
    else if (changes && r->from_web_page) /* Any page in a user's browser can send requests to loopback. */
        answer_text(c, "403 Forbidden", "a web page may not change the membership");
    else if (changes)
        start_change(c, r->body, joins ? ERRAND_ADD : ERRAND_REMOVE);
    else if (strcmp(r->path, "/metrics") == 0)
        answer_metrics(c);
    else if (strcmp(r->path, "/health") == 0)
        answer_health(c);
    else if (strcmp(r->path, "/members") == 0)
        answer_members(c);
    else
        answer_text(c, "404 Not Found", "not found; try /metrics, /health, /members, /join or /leave");
}

static void on_readable(uv_poll_t *poll, int status, int events) {
    struct http_connection *c = poll->data;
    struct http_request request;
    struct error e;
    ssize_t size = recv(c->fd, c->request + c->size, sizeof c->request - c->size, 0);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (size <= 0) {
        close_connection(c);
        return;
    }
    c->size += (size_t)size;
    int found = http_request_parse(c->request, c->size, &request, &e);
    if (found < 0) answer_text(c, "400 Bad Request", e.text);
    if (found > 0) serve(c, &request);
}

/* The oldest connection makes room, so that slow clients cannot lock others out. */
static void accept_http(struct node *n, int fd) {
    uint32_t slot = 0;
    for (uint32_t i = 0; i < HTTP_CONNECTIONS_MAX && n->http[slot]; i++)
        if (!n->http[i] || n->http[i]->opened_ns < n->http[slot]->opened_ns) slot = i;
    if (n->http[slot]) close_connection(n->http[slot]);
    struct http_connection *c = n->http[slot] = xcalloc(1, sizeof *c);
    c->node = n;
    c->slot = slot;
    c->fd = fd;
    c->opened_ns = uv_hrtime();
    uv_poll_init(&n->loop, &c->poll, fd);
    c->poll.data = c;
    uv_poll_start(&c->poll, UV_READABLE, on_readable);
}

int node_http_open(struct node *n, struct error *e) {
    if (n->o->metrics_port == 0) return 0;
    struct sockaddr_in at = n->o->peers[n->o->self];
    at.sin_port = htons(n->o->metrics_port);
    return listener_open(&n->http_listener, n, &at, "metrics", accept_http, e);
}

void node_http_tick(struct node *n) {
    for (uint32_t i = 0; i < HTTP_CONNECTIONS_MAX; i++)
        if (n->http[i] && n->http[i]->errand.hub)
            follow_change(n->http[i]);
        else if (n->http[i] && uv_hrtime() - n->http[i]->opened_ns > TIMEOUT_NS)
            close_connection(n->http[i]);
}

void node_http_close(struct node *n) {
    listener_close(&n->http_listener);
    for (uint32_t i = 0; i < HTTP_CONNECTIONS_MAX; i++)
        if (n->http[i]) close_connection(n->http[i]);
}
