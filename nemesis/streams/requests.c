/* Finds the HTTP/1 requests in a stream.
 *
 * Any token is a method, but the parser accepts only those of a list. So the reader takes the method itself, gives the
 * parser a known one instead, and stops it at the end of each request. */
#include "nemesis/streams/internal.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/http_parser.h"

#define METHOD_BYTES_MAX 255 /* a longer word belongs to another protocol */

struct request_reader {
    parser parser;   /* first, so that the callbacks can find the reader */
    bool is_parsing; /* the method is complete, and the parser has the rest of the request */
    bool has_place;  /* it has found a request, and only HTTP since then */
    char method[METHOD_BYTES_MAX + 1];
    size_t method_size;
    struct buffer target;
    struct request_heads heads;
    char *heads_method, *path; /* `heads` points into these */
};

static int on_begin(parser *p) {
    ((struct request_reader *)p)->target.size = 0;
    return 0;
}

static int on_target(parser *p, const char *text, size_t size) {
    buffer_append(&((struct request_reader *)p)->target, text, size);
    return 0;
}

/* Without the version, a command such as "GET /key" of another protocol would pass for HTTP/0.9. */
static int on_head(parser *p) {
    struct request_reader *r = (struct request_reader *)p;
    if (p->http_major != 1) return -1;

    r->has_place = true;
    free(r->heads_method);
    r->heads_method = xstrdup(r->method);
    free(r->path);
    r->path = xformat("%.*s", (int)r->target.size, (const char *)r->target.data);
    r->path[strcspn(r->path, "?")] = 0;
    const char *host = *r->path == '/' ? nullptr : strstr(r->path, "://"); /* a request to a proxy has the whole URL */
    r->heads = (struct request_heads){r->heads.count + 1, r->heads_method, host ? strchrnul(host + 3, '/') : r->path};
    return 0;
}

static void await_request(struct request_reader *r) {
    r->is_parsing = false;
    r->method_size = 0;
}

static int on_end(parser *p) {
    await_request((struct request_reader *)p);
    return PARSER_PAUSE(p);
}

static const parser_callbacks callbacks = {
    .on_message_begin = on_begin, .on_url = on_target, .on_headers_complete = on_head, .on_message_complete = on_end};

/* Returns the end of the request or of the text, whichever comes first, or NULL if the text is not HTTP/1. */
static const char *parse(struct request_reader *r, const char *at, const char *end) {
    const char *next = PARSER_READ(&r->parser, &callbacks, at, (size_t)(end - at));
    return PARSER_STATUS(&r->parser) == HPE_OK || PARSER_STATUS(&r->parser) == HPE_PAUSED ? next : nullptr;
}

struct request_reader *request_reader_new(void) {
    return xcalloc(1, sizeof(struct request_reader));
}

void request_reader_free(struct request_reader *r) {
    if (!r) return;
    buffer_free(&r->target);
    free(r->heads_method);
    free(r->path);
    free(r);
}

static bool is_token_character(char c) {
    return isascii(c) && (isalnum(c) || (c && strchr("!#$%&'*+-.^_`|~", c)));
}

/* Returns the end of what it has read, or NULL if that is not HTTP. Empty lines may precede a request. */
static const char *read_method(struct request_reader *r, const char *at, const char *end) {
    for (; at < end && *at != ' '; at++) {
        if (!r->method_size && (*at == '\r' || *at == '\n')) continue;
        if (!is_token_character(*at) || r->method_size == METHOD_BYTES_MAX) return nullptr;
        r->method[r->method_size++] = *at;
    }
    if (at == end) return end;

    r->method[r->method_size] = 0;
    const char *known = strcmp(r->method, "CONNECT") == 0 ? "CONNECT " : "GET "; /* CONNECT's target has no path */
    PARSER_START(&r->parser, &callbacks);
    r->is_parsing = true;
    return r->method_size && parse(r, known, known + strlen(known)) ? at + 1 : nullptr;
}

struct request_heads request_reader_read(struct request_reader *r, struct bytes piece) {
    const char *at = (const char *)piece.data, *end = at + piece.size;
    r->heads.count = 0;
    while (at && at < end) at = r->is_parsing ? parse(r, at, end) : read_method(r, at, end);
    if (!at) {
        await_request(r);
        r->has_place = false;
    }
    return r->heads;
}

/* The end of a body, such as "42", would otherwise become the start of the next method. */
void request_reader_note_answer(struct request_reader *r) {
    if (!r->has_place) await_request(r);
}
