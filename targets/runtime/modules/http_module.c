/* The module `http`, built on libcurl, with one persistent connection per handle. Requests run in a multi handle, since
 * its poll can also wait for the descriptor that cancels a call.
 *
 * If a reused connection dies before the first byte of an answer, libcurl resends the request, even a POST. A write
 * could then happen twice, or have happened although the second connection is refused. So CURLOPT_PREREQFUNCTION allows
 * only one attempt, and sets `sent`. */
#include "targets/runtime/modules/tls.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <curl/curl.h>
#include <poll.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/un.h>

#include "base/json_scanner.h"

#define HTTP_TYPE "http connection"
#define METHOD_NAME_BYTES 32
#define NO_TIME_LIMIT_S 1000000L

struct http {
    CURLM *multi;
    CURL *easy;
    char *base;                 /* http://address:port */
    struct curl_slist *headers; /* the request's headers; kept here, like `url`, so a Lua error leaks nothing */
    char *url;
    struct curl_slist *connect_to; /* the node's address, if `base` has its name */
    bool needs_resolver;           /* `base` has another name */
    struct buffer head, answer;    /* the answer's headers as they came, and its body */
    size_t returned, searched;     /* how many body bytes were returned as lines, and how many were searched for \n */
    const char *failure;           /* why a stream failed; reported after its remaining lines */
    bool active, sent;
    uint8_t node;        /* at `base`, or NODE_NONE */
    struct state *state; /* the Lua state that owns the connection */
    uint64_t deadline_ns;
    struct tls tls;
    int fd;                /* the current socket, in simulated time */
    curl_socket_t idle_fd; /* of the connection that libcurl keeps for the next request, or CURL_SOCKET_BAD */
};

/* Must precede each call of libcurl that may read a clock, or open, use or close a connection. */
static void enter_curl(struct http *h) {
    library_enter(h->state->io, tls_random(&h->tls));
}

/* libcurl's callback for the headers and the body of an answer. */
static size_t append_received_data(char *data, size_t size, size_t count, void *into) {
    struct buffer *b = into;
    if (size * count > THIRD_PARTY_ANSWER_BYTES_MAX - b->size) return 0;
    buffer_append(b, data, size * count);
    return size * count;
}

static int allow_one_attempt(void *ctx, char *to, char *from, int to_port, int from_port) {
    struct http *h = ctx;
    if (h->sent) return CURL_PREREQFUNC_ABORT;
    h->sent = true;
    return CURL_PREREQFUNC_OK;
}

static const curl_version_info_data *curl_library;

static void init_curl(void) {
    curl_global_init(CURL_GLOBAL_DEFAULT);
    curl_library = curl_version_info(CURLVERSION_NOW);
}

static bool curl_uses_openssl(void) {
    const char *library = curl_library->ssl_version;
    return library && strncmp(library, "OpenSSL/", strlen("OpenSSL/")) == 0;
}

/* The machine's resolver does not know the nodes, and libcurl asks it in a thread that runs in real time. */
static void resolve_host(struct http *h) {
    CURLU *url = curl_url();
    char *host = nullptr;
    if (url && curl_url_set(url, CURLUPART_URL, h->base, 0) == CURLUE_OK) curl_url_get(url, CURLUPART_HOST, &host, 0);
    bool is_name = host && inet_pton(AF_INET, host, &(struct in_addr){}) != 1;
    uint32_t address = is_name ? state_address_of(h->state, bytes_str(host)) : 0;
    h->needs_resolver = is_name && !address;
    if (address) {
        char *rule = xformat("::%s:", address_text_of(address).text);
        h->connect_to = curl_slist_append(nullptr, rule);
        free(rule);
    }
    curl_free(host);
    curl_url_cleanup(url);
}

/*| @type HttpConnection [target-files/target-http]
 *| A connection from `http.connect`. A failed request returns nil, an error code, and whether it may have been sent.
 *| @function http.connect(url, tls?) -> HttpConnection
 *| Returns a connection to an HTTP server. The first request opens it.
 *|
 *| - harrow follows no redirects, uses no proxy, and never sends a request twice.
 *| - `Content-Type` defaults to `application/json` for a JSON body, and otherwise to
 *|   `application/x-www-form-urlencoded`.
 *| - The `timeout` of `stream` covers the whole stream. A new request on the connection ends the stream.
 *| - harrow does not normalize paths such as `/a/../b`. It escapes only `#`, control characters, and non-ASCII bytes
 *|   before the `?`. Use `http.escape` for keys.
 *| - A response that is cut off, even within its headers, fails with `"lost"`.
 *| @arg url string -- `http://ADDRESS:PORT` or `https://ADDRESS:PORT`
 *| @arg tls Tls -- the certificates for `https`
 *| @example print(http.connect("http://n1:8080"):get("/health")) */
static int http_connect(lua_State *L) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const char *base = luaL_checkstring(L, 1);
    bool known = strncmp(base, "http://", 7) == 0 || strncmp(base, "https://", 8) == 0;
    luaL_argcheck(L, known, 1, "an address must look like http://10.77.0.1:2379");
    bool secure = strncmp(base, "https://", 8) == 0, has_tls = !lua_isnoneornil(L, 2);
    luaL_argcheck(L, secure || !has_tls, 1, "with TLS, an address must begin with https://");
    state_for_io(L);
    pthread_once(&once, init_curl);
    if (has_tls && !curl_uses_openssl()) return luaL_error(L, "TLS needs a libcurl that is built with OpenSSL");
    struct http *h = lua_newuserdatauv(L, sizeof *h, 0);
    *h = (struct http){.state = state_of(L), .idle_fd = CURL_SOCKET_BAD};
    state_hold(L, HTTP_TYPE);
    if (has_tls) tls_read(L, 2, &h->tls);
    if (secure) tls_seed(&h->tls, state_of(L));
    enter_curl(h);
    h->multi = curl_multi_init();
    h->easy = curl_easy_init();
    library_leave();
    if (!h->multi || !h->easy) return luaL_error(L, "out of memory in libcurl");
    const char *host = strstr(base, "//") + 2;
    size_t size = strlen(base);
    while (base + size > host && base[size - 1] == '/') size--;
    h->base = xformat("%.*s", (int)size, base);
    h->node = state_node_at(state_of(L), bytes_of(host, strcspn(host, ":/")));
    resolve_host(h);
    return 1;
}

/* Ends the request; libcurl closes the connection if the answer is not complete. */
static void stop_request(struct http *h) {
    enter_curl(h);
    if (h->active) curl_multi_remove_handle(h->multi, h->easy);
    library_leave();
    h->active = false;
}

static void reset_request(struct http *h) {
    stop_request(h);
    curl_slist_free_all(h->headers);
    free(h->url);
    h->headers = nullptr;
    h->url = nullptr;
    h->failure = nullptr;
    h->head.size = h->answer.size = h->returned = h->searched = 0;
    h->sent = false;
}

/*| @function HttpConnection:close()
 *| Closes the connection.
 *| @example http.connect("http://n1:8080"):close() */
static int http_close(lua_State *L) {
    struct http *h = luaL_checkudata(L, 1, HTTP_TYPE);
    reset_request(h);
    enter_curl(h);
    if (h->easy) curl_easy_cleanup(h->easy);
    if (h->multi) curl_multi_cleanup(h->multi);
    library_leave();
    tls_free(&h->tls);
    free(h->base);
    curl_slist_free_all(h->connect_to);
    buffer_free(&h->head);
    buffer_free(&h->answer);
    *h = (struct http){.state = h->state};
    return 0;
}

/* In simulated time, libcurl connects to a UNIX socket that leads to an established simulated connection. */
static curl_socket_t open_simulated_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *to) {
    struct http *h = ctx;
    struct sockaddr_in address;
    struct sockaddr_un entry_point;
    if (to->family != AF_INET) return CURL_SOCKET_BAD;
    memcpy(&address, &to->addr, sizeof address);
    const struct third_party_io *io = h->state->io;
    library_leave();
    int failed = io->connect(io->ctx, address.sin_addr.s_addr, ntohs(address.sin_port), h->deadline_ns, &entry_point,
                             &to->addrlen);
    enter_curl(h);
    if (failed) return CURL_SOCKET_BAD;
    to->family = AF_UNIX;
    to->protocol = 0;
    memcpy((void *)&to->addr, &entry_point, to->addrlen); /* libcurl has room for any address there */
    return h->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
}

/* Waits in simulated time until the socket is readable. If its send buffer is full, also wakes when it is writable.
 * libcurl may then leave input unread until it has sent the rest; that input must not wake it, or time would stop. */
static void wait_simulated(struct http *h) {
    struct pollfd ready = {.fd = h->fd, .events = POLLIN | POLLOUT};
    long timeout_ms = -1;
    enter_curl(h);
    curl_multi_timeout(h->multi, &timeout_ms);
    library_leave();
    if (timeout_ms == 0) return;
    poll(&ready, 1, 0);
    short events = POLLIN;
    if (!(ready.revents & (POLLOUT | POLLHUP | POLLERR))) events = ready.revents & POLLIN ? POLLOUT : POLLIN | POLLOUT;
    state_wait(h->state, h->fd, events, h->deadline_ns);
}

/* Returns whether the empty line after the headers has arrived. Interim answers, such as 100 Continue, do not count. */
static bool has_all_headers(struct http *h) {
    const char *line = h->head.size ? (const char *)h->head.data : "", *end = line + h->head.size, *first = line;
    for (const char *newline; (newline = memchr(line, '\n', (size_t)(end - line))); line = newline + 1) {
        if (*line != '\r' && *line != '\n') continue;
        const char *space = memchr(first, ' ', (size_t)(line - first));
        bool is_interim = space && space[1] == '1' && strncmp(space, " 101", 4) != 0;
        if (!is_interim) return true;
        first = newline + 1;
    }
    return h->answer.size > 0;
}

/* Runs the request until it ends or `enough` returns true. Returns a failure code, or NULL. */
static const char *run_request(struct http *h, bool (*enough)(struct http *)) {
    struct state *s = h->state;
    struct curl_waitfd cancel = {.fd = s->cancel_fd, .events = CURL_WAIT_POLLIN};
    unsigned extra = s->cancel_fd >= 0 ? 1 : 0;
    for (;;) {
        int running = 0, ready = 0;
        enter_curl(h);
        CURLMcode failed = curl_multi_perform(h->multi, &running);
        library_leave();
        if (failed) return "lost";
        if (!running) break;
        if (enough && enough(h)) return nullptr;
        uint64_t now_ns = state_now(s);
        if (atomic_load(&s->cancelled)) return "cancelled";
        if (now_ns >= h->deadline_ns) return "timeout";
        if (s->io) {
            wait_simulated(h);
            continue;
        }
        uint64_t left_ms = (h->deadline_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS;
        if (curl_multi_poll(h->multi, &cancel, extra, left_ms > 1000 ? 1000 : (int)left_ms, &ready)) return "lost";
    }
    int left = 0;
    const CURLMsg *message = curl_multi_info_read(h->multi, &left);
    CURLcode code = message ? message->data.result : CURLE_RECV_ERROR;
    if (code == CURLE_OK) curl_easy_getinfo(h->easy, CURLINFO_ACTIVESOCKET, &h->idle_fd);
    stop_request(h);
    switch (code) {
    case CURLE_OK: return has_all_headers(h) ? nullptr : "lost"; /* libcurl accepts headers that are cut off */
    case CURLE_OPERATION_TIMEDOUT: return "timeout";
    case CURLE_COULDNT_CONNECT:
    case CURLE_COULDNT_RESOLVE_HOST: return h->sent ? "lost" : "connect";
    case CURLE_WRITE_ERROR: return "too large";                  /* append_received_data refused more data */
    default: return h->sent ? "lost" : curl_easy_strerror(code); /* such as a certificate that is not accepted */
    }
}

/* Adds a request header. An empty header is written as "Name;", because libcurl drops "Name:". */
static void add_header(struct http *h, const char *name, const char *value) {
    bool empty = value[strspn(value, " \t")] == 0;
    char *line = empty ? xformat("%s;", name) : xformat("%s: %s", name, value);
    h->headers = curl_slist_append(h->headers, line);
    free(line);
}

struct options {
    struct third_party_text *headers;
};

/*| @type HttpOptions
 *| The options of an HTTP request.
 *| @option timeout seconds -- a shorter time limit than the caller's
 *| @option headers Texts -- request headers by name */
static const struct schema_field option_fields[] = {
    {"timeout", SCHEMA_NUMBER},
    {"headers", SCHEMA_MAP, SCHEMA_ITEMS(struct options, headers), .item = &text_item},
    {},
};

static void warn_caller(lua_State *L, const char *text) {
    luaL_where(L, 1);
    target_warn(L, lua_tostring(L, -1), text);
    lua_pop(L, 1);
}

/* libcurl sends a line break as it is. */
static void check_headers(lua_State *L, const struct third_party_text *headers) {
    for (const struct third_party_text *header = headers; header && header->name; header++) {
        if (memchr(header->text.data, 0, header->text.size))
            luaL_error(L, "the header %s cannot contain NUL; use http.escape(text)", header->name);
        if (strpbrk(header->name, ":\r\n") || strpbrk((const char *)header->text.data, "\r\n"))
            luaL_error(L, "a header has a line break, or a colon in its name, so the server would misread it; "
                          "use http.escape(text)");
    }
}

/* A JSON body gets its Content-Type unless the caller sets one. */
static void set_headers(struct http *h, const struct third_party_text *headers, struct bytes body) {
    h->headers = curl_slist_append(h->headers, "Expect:"); /* avoids waiting a round trip for 100 Continue */
    bool has_content_type = false;
    const char *traceparent = h->state->traceparent;
    for (const struct third_party_text *header = headers; header && header->name; header++) {
        add_header(h, header->name, (const char *)header->text.data);
        has_content_type = has_content_type || strcasecmp(header->name, "Content-Type") == 0;
        if (strcasecmp(header->name, "traceparent") == 0) traceparent = nullptr;
    }
    if (!has_content_type && json_is_valid(body)) add_header(h, "Content-Type", "application/json");
    if (traceparent) add_header(h, "traceparent", traceparent);
}

static CURLcode configure_tls(CURL *easy, void *context, void *ctx) {
    const struct http *h = ctx;
    return tls_configure(&h->tls, context) ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
}

static void set_tls_options(struct http *h) {
    if (h->state->trusts_any_server) {
        curl_easy_setopt(h->easy, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(h->easy, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    if ((!h->tls.authorities && !h->tls.simulated) || !curl_uses_openssl()) return;
    curl_easy_setopt(h->easy, CURLOPT_SSL_CTX_FUNCTION, configure_tls);
    curl_easy_setopt(h->easy, CURLOPT_SSL_CTX_DATA, h);
    curl_easy_setopt(h->easy, CURLOPT_SSL_SESSIONID_CACHE, 0L); /* each connection makes a full handshake */
    if (!h->tls.authorities) return;
    curl_easy_setopt(h->easy, CURLOPT_CAINFO, (char *)nullptr);
    curl_easy_setopt(h->easy, CURLOPT_CAPATH, (char *)nullptr);
}

/* libcurl would remove "/.." from the path of a URL, and cut it at "#". Some versions also change the case of "%2f".
 * So harrow writes the path itself. It escapes only "#", control characters, and non-ASCII bytes before the query. */
static void set_url(struct http *h) {
    const char *path = strchr(strstr(h->url, "//") + 2, '/'), *query = strchrnul(path, '?');
    struct buffer url = {};
    buffer_append(&url, h->url, (size_t)(path - h->url));
    for (const char *at = path; *at; at++) {
        if (isascii(*at) ? *at == '#' || iscntrl(*at) : at < query)
            buffer_printf(&url, "%%%02x", (unsigned char)*at);
        else
            buffer_append(&url, at, 1);
    }
    buffer_append(&url, "", 1);
    curl_easy_setopt(h->easy, CURLOPT_URL, (const char *)url.data);
    curl_easy_setopt(h->easy, CURLOPT_REQUEST_TARGET, (const char *)url.data + (path - h->url));
    buffer_free(&url);
}

static void set_curl_options(struct http *h, const char *method, struct bytes body) {
    curl_easy_reset(h->easy);
    set_url(h);
    curl_easy_setopt(h->easy, CURLOPT_CONNECT_TO, h->connect_to);
    curl_easy_setopt(h->easy, CURLOPT_HTTPHEADER, h->headers);
    curl_easy_setopt(h->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
#if LIBCURL_VERSION_NUM >= 0x075500
    curl_easy_setopt(h->easy, CURLOPT_PROTOCOLS_STR, "http,https");
#else
    curl_easy_setopt(h->easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
    curl_easy_setopt(h->easy, CURLOPT_PROXY, "");
    curl_easy_setopt(h->easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(h->easy, CURLOPT_TCP_NODELAY, 1L);
    curl_easy_setopt(h->easy, CURLOPT_WRITEFUNCTION, append_received_data);
    curl_easy_setopt(h->easy, CURLOPT_WRITEDATA, &h->answer);
    curl_easy_setopt(h->easy, CURLOPT_HEADERDATA, &h->head);
    curl_easy_setopt(h->easy, CURLOPT_PREREQFUNCTION, allow_one_attempt);
    curl_easy_setopt(h->easy, CURLOPT_PREREQDATA, h);
    if (strcmp(method, "HEAD") == 0) { /* the answer has a Content-Length but no body */
        curl_easy_setopt(h->easy, CURLOPT_NOBODY, 1L);
    } else if (body.data) {
        curl_easy_setopt(h->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.size);
        curl_easy_setopt(h->easy, CURLOPT_COPYPOSTFIELDS, body.data); /* copied, as Lua may free the body */
    }
    curl_easy_setopt(h->easy, CURLOPT_CUSTOMREQUEST, method);
    set_tls_options(h);
    if (!h->state->io) return;
    curl_easy_setopt(h->easy, CURLOPT_OPENSOCKETFUNCTION, open_simulated_socket);
    curl_easy_setopt(h->easy, CURLOPT_OPENSOCKETDATA, h);
    /* Only the call's deadline ends a connection. libcurl's own limits differ between its versions. */
    curl_easy_setopt(h->easy, CURLOPT_MAXAGE_CONN, NO_TIME_LIMIT_S);
    curl_easy_setopt(h->easy, CURLOPT_MAXLIFETIME_CONN, NO_TIME_LIMIT_S);
    curl_easy_setopt(h->easy, CURLOPT_CONNECTTIMEOUT, NO_TIME_LIMIT_S);
}

/* An idle connection is readable if the server has closed it. From 8.22, libcurl looks for that only after a second
 * without use, and a request that no server can get would have an unknown outcome. Older versions overlook it if there
 * are unread bytes, and take those for the next answer. The multi handle owns the connection, so it is replaced. */
static void drop_closed_connection(struct http *h) {
    struct pollfd idle = {.fd = h->idle_fd, .events = POLLIN};
    h->idle_fd = CURL_SOCKET_BAD;
    if (poll(&idle, 1, 0) <= 0) return;
    curl_multi_cleanup(h->multi);
    if (!(h->multi = curl_multi_init())) out_of_memory(sizeof *h);
}

/* Returns a failure code, or NULL. */
static const char *start_request(struct http *h, const char *method, struct bytes body) {
    if (h->state->io && h->needs_resolver) return "connect";
    enter_curl(h);
    drop_closed_connection(h);
    set_curl_options(h, method, body);
    h->active = curl_multi_add_handle(h->multi, h->easy) == CURLM_OK;
    library_leave();
    return nullptr;
}

/* Sends a request and runs it until `enough` returns true. Pushes the status, or nil, a failure code and `sent`, and
 * returns the number of values. body_at is 0 if there is no body. */
static int send_request(lua_State *L, const char *method, int path_at, int body_at, int options_at,
                        bool (*enough)(struct http *)) {
    struct http *h = luaL_checkudata(L, 1, HTTP_TYPE);
    if (!h->easy) return luaL_error(L, "this http connection is closed");
    struct state *s = state_for_io(L);
    size_t path_size;
    const char *path = luaL_checklstring(L, path_at, &path_size);
    luaL_argcheck(L, *path == '/', path_at, "a path must begin with /");
    luaL_argcheck(L, !path[strcspn(path, " \t\r\n")], path_at, "a path cannot contain spaces; use http.escape(text)");
    luaL_argcheck(L, strlen(path) == path_size, path_at, "a path cannot contain NUL; use http.escape(text)");
    struct bytes body = {};
    bool body_optional = strcmp(method, "POST") != 0 && strcmp(method, "PUT") != 0 && strcmp(method, "PATCH") != 0;
    if (body_at && !(body_optional && lua_isnoneornil(L, body_at)))
        body.data = (const uint8_t *)luaL_optlstring(L, body_at, "", &body.size);
    lua_settop(L, options_at);
    struct options options = {};
    uint64_t deadline_ns = options_take(L, options_at, option_fields, &options);
    check_headers(L, options.headers);
    if (body.size && strcmp(method, "HEAD") == 0) warn_caller(L, "the body of a HEAD request is not sent; pass nil");
    reset_request(h);
    state_contact(s, h->node);
    if (state_now(s) >= deadline_ns) return state_failure(L, "timeout", false);

    h->deadline_ns = deadline_ns;
    h->url = xformat("%s%s", h->base, path);
    set_headers(h, options.headers, body);
    h->failure = start_request(h, method, body);
    if (!h->failure) h->failure = run_request(h, enough);
    if (h->failure) stop_request(h);
    if (h->failure && !h->sent) snprintf(s->unreachable, sizeof s->unreachable, "%s", h->base);
    if (h->failure && !(enough && enough(h))) return state_failure(L, h->failure, h->sent);
    long status = 0;
    curl_easy_getinfo(h->easy, CURLINFO_RESPONSE_CODE, &status);
    lua_pushinteger(L, (lua_Integer)status);
    return 1;
}

/* Performs a whole request. Returns to Lua the status and the body, or else nil, a failure code and `sent`. */
static int perform_request(lua_State *L, const char *method, int path_at, int body_at, int options_at) {
    int results = send_request(L, method, path_at, body_at, options_at, nullptr);
    if (results > 1) return results;
    const struct http *h = lua_touserdata(L, 1);
    push_first(L, &h->answer, h->answer.size);
    return 2;
}

/*| @function HttpConnection:get(path, options?) -> integer|nil, string, boolean|nil
 *| Sends a GET request. Returns the status code and the body.
 *| @arg path string -- the path and query
 *| @options HttpOptions
 *| @example print(http.connect("http://n1:8080"):get("/k/a", { timeout = 0.5 })) */
static int http_get(lua_State *L) {
    return perform_request(L, "GET", 2, 0, 3);
}

/*| @function HttpConnection:delete(path, options?) -> integer|nil, string, boolean|nil
 *| Sends a DELETE request. Returns the status code and the body.
 *| @arg path string -- the path and query
 *| @options HttpOptions
 *| @example print(http.connect("http://n1:8080"):delete("/k/a")) */
static int http_delete(lua_State *L) {
    return perform_request(L, "DELETE", 2, 0, 3);
}

/*| @function HttpConnection:post(path, body?, options?) -> integer|nil, string, boolean|nil
 *| Sends a POST request. Returns the status code and the body.
 *| @arg path string -- the path and query
 *| @arg body string|number -- the request body
 *| @options HttpOptions
 *| @example print(http.connect("http://n1:8080"):post("/orders", json.encode { item = 7 })) */
static int http_post(lua_State *L) {
    return perform_request(L, "POST", 2, 3, 4);
}

/*| @function HttpConnection:put(path, body?, options?) -> integer|nil, string, boolean|nil
 *| Sends a PUT request. Returns the status code and the body.
 *| @arg path string -- the path and query
 *| @arg body string|number -- the request body
 *| @options HttpOptions
 *| @example print(http.connect("http://n1:8080"):put("/k/a", "1", { headers = { ["If-Match"] = "4" } })) */
static int http_put(lua_State *L) {
    return perform_request(L, "PUT", 2, 3, 4);
}

/*| @function HttpConnection:request(method, path, body?, options?) -> integer|nil, string, boolean|nil
 *| Sends a request with any method. Returns the status code and the body.
 *| @arg method string -- such as `"PATCH"`
 *| @arg path string -- the path and query
 *| @arg body string|number -- the request body
 *| @options HttpOptions
 *| @example print(http.connect("http://n1:8080"):request("PATCH", "/k/a", "1")) */
static int http_request(lua_State *L) {
    char method[METHOD_NAME_BYTES] = "";
    const char *given = luaL_checkstring(L, 2);
    luaL_argcheck(L, *given && strlen(given) < sizeof method, 2, "a method must be a word such as GET");
    for (size_t i = 0; given[i]; i++) method[i] = (char)toupper((unsigned char)given[i]);
    return perform_request(L, method, 3, 4, 5);
}

/*| @function HttpConnection:stream(path, body?, options?) -> integer|nil, string|nil, boolean|nil
 *| Sends a POST request, and returns the status code as soon as the response begins. Read the body with `receive`.
 *| @arg path string -- the path and query
 *| @arg body string|number -- the request body
 *| @options HttpOptions
 *| @example local connection = http.connect("http://n1:8080")
 *| if connection:stream("/watch", "{}") == 200 then print(connection:receive()) end */
static int http_stream(lua_State *L) {
    return send_request(L, "POST", 2, 3, 4, has_all_headers);
}

static bool has_complete_line(struct http *h) {
    if (first_line_size(&h->answer, h->searched)) return true;
    h->searched = h->answer.size;
    return false;
}

/*| @function HttpConnection:receive(timeout?) -> string|nil, string|nil, boolean|nil
 *| Returns the next line of a stream without its newline, or nil at the end.
 *| @arg timeout seconds -- how long to wait. The stream stays open after this timeout
 *| @example local connection = http.connect("http://n1:8080")
 *| if connection:stream("/watch", "{}") == 200 then print(connection:receive(0.1)) end */
static int http_receive(lua_State *L) {
    struct http *h = luaL_checkudata(L, 1, HTTP_TYPE);
    bool has_timeout = !lua_isnoneornil(L, 2);
    state_contact(state_for_io(L), h->node);
    if (has_timeout) h->deadline_ns = state_deadline(L, 2);
    if (!has_complete_line(h) && h->active) {
        drop_first(&h->answer, h->returned);
        h->searched = h->answer.size;
        h->returned = 0;
        const char *failure = run_request(h, has_complete_line);
        if (failure && has_timeout && strcmp(failure, "timeout") == 0) return state_failure(L, failure, true);
        h->failure = failure;
        if (h->failure) stop_request(h);
    }
    if (h->failure && !has_complete_line(h)) return state_failure(L, h->failure, true);
    size_t size = h->answer.size - h->returned;
    if (!size) {
        lua_pushnil(L);
        return 1;
    }
    const char *line = (const char *)h->answer.data + h->returned, *end = memchr(line, '\n', size);
    if (end) size = (size_t)(end - line);
    h->returned += size + (end != nullptr);
    h->searched = h->returned;
    if (end && size && end[-1] == '\r') size--;
    lua_pushlstring(L, line, size);
    return 1;
}

/*| @function HttpConnection:header(name) -> string|nil
 *| Returns a header of the last response, or nil.
 *| @arg name string -- the name of the header
 *| @example local connection = http.connect("http://n1:8080")
 *| if connection:get("/k/a") == 307 then print(connection:header("Location")) end */
static int http_header(lua_State *L) {
    const struct http *h = luaL_checkudata(L, 1, HTTP_TYPE);
    size_t size;
    const char *name = luaL_checklstring(L, 2, &size);
    const char *line = h->head.size ? (const char *)h->head.data : "", *end = line + h->head.size;
    for (const char *next; line < end; line = next) {
        next = memchr(line, '\n', (size_t)(end - line));
        next = next ? next + 1 : end;
        if ((size_t)(next - line) <= size || line[size] != ':' || strncasecmp(line, name, size) != 0) continue;
        const char *from = line + size + 1, *to = next;
        while (from < to && isspace((unsigned char)*from)) from++;
        while (to > from && isspace((unsigned char)to[-1])) to--;
        lua_pushlstring(L, from, (size_t)(to - from));
        return 1;
    }
    lua_pushnil(L);
    return 1;
}

/*| @function http.escape(text) -> string
 *| Percent-encodes a string for use in a path or a query.
 *| @arg text string|number -- any bytes
 *| @example assert(http.escape("a b") == "a%20b") */
static int http_escape(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    char *escaped = curl_easy_escape(nullptr, text, (int)size);
    if (!escaped) return luaL_error(L, "out of memory in libcurl");
    lua_pushstring(L, escaped);
    curl_free(escaped);
    return 1;
}

int http_module(lua_State *L) {
    static const luaL_Reg methods[] = {{"get", http_get},       {"delete", http_delete},   {"post", http_post},
                                       {"put", http_put},       {"header", http_header},   {"request", http_request},
                                       {"stream", http_stream}, {"receive", http_receive}, {"close", http_close},
                                       {"__gc", http_close},    {"__close", http_close},   {nullptr, nullptr}};
    static const luaL_Reg functions[] = {{"connect", http_connect}, {"escape", http_escape}, {nullptr, nullptr}};
    return module_open(L, HTTP_TYPE, methods, functions);
}
