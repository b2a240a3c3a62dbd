/* Private to targets/runtime: TLS with OpenSSL, for the modules `http` and `tcp`. In simulated time, a connection
 * takes its random numbers and its time from the simulation, so that the run repeats. */
#pragma once

#include "targets/runtime/internal.h"
#include "targets/runtime/modules/library_scope.h"

#include <openssl/ssl.h>

struct tls { /* the settings of a connection; a zeroed struct has no certificates */
    STACK_OF(X509) * authorities, *chain;
    EVP_PKEY *key;
    struct prng random;
    bool simulated;
};
/* Reads the table { ca =, certificate =, key = } at index `at`, or raises an error. tls_free is needed either way. */
void tls_read(lua_State *L, int at, struct tls *t);
void tls_free(struct tls *t);
void tls_seed(struct tls *t, const struct state *s);   /* call it once for each connection that uses TLS */
static inline struct prng *tls_random(struct tls *t) { /* for library_enter */
    return t->simulated ? &t->random : nullptr;
}
/* Prepares a context for a handshake. Returns false if OpenSSL refuses the certificate or the key. */
bool tls_configure(const struct tls *t, SSL_CTX *context);

/* A TLS session on a non-blocking socket. Its functions return a failure code, or NULL. */
struct tls_session {
    struct tls settings;
    SSL *ssl; /* NULL until the handshake begins */
};
const char *tls_handshake(struct tls_session *t, struct state *s, int fd, uint32_t address, uint64_t deadline_ns);
/* *sent is 0 only if no byte has left. */
const char *tls_send(struct tls_session *t, struct state *s, int fd, struct bytes text, uint64_t deadline_ns,
                     size_t *sent);
/* Appends at least one byte to `in`, or fails. Sets *closed if the other side has closed the connection. */
const char *tls_receive(struct tls_session *t, struct state *s, int fd, struct buffer *in, uint64_t deadline_ns,
                        bool *closed);
void tls_session_free(struct tls_session *t);
