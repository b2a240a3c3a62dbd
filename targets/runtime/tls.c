/* The settings of TLS connections, their random numbers, and TLS sessions for the module `tcp`. A session works on
 * buffers in memory, so that all waiting happens in state_wait. */
#define OPENSSL_SUPPRESS_DEPRECATED /* the alternative to RAND_set_rand_method is to write a whole provider */
#include "targets/runtime/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>

#define RECORD_BYTES 16384

static _Thread_local struct prng *random_source;

static int draw_bytes(unsigned char *out, int wanted) {
    if (!random_source) return RAND_OpenSSL()->bytes(out, wanted);
    for (int i = 0; i < wanted; i++) out[i] = (unsigned char)prng_next(random_source);
    return 1;
}

static int always_seeded(void) {
    return 1;
}

static void replace_generator(void) {
    static const RAND_METHOD method = {.bytes = draw_bytes, .pseudorand = draw_bytes, .status = always_seeded};
    RAND_set_rand_method(&method);
}

void tls_draw_from(struct prng *source) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (source) pthread_once(&once, replace_generator);
    random_source = source;
}

void tls_seed(struct tls *t, const struct state *s) {
    t->simulated = s->io != NULL;
    if (s->io) prng_seed(&t->random, s->io->random(s->io->ctx), 0);
}

/* Returns a reader of the field's text, or NULL if the field is nil. The text stays on the stack. */
static BIO *open_field(lua_State *L, int at, const char *name) {
    size_t size;
    int type = lua_getfield(L, at, name);
    if (type == LUA_TNIL) return NULL;
    if (type != LUA_TSTRING)
        luaL_error(L, "TLS: '%s' must be text in PEM format, not a %s", name, lua_typename(L, type));
    const char *text = lua_tolstring(L, -1, &size);
    return BIO_new_mem_buf(text, (int)size);
}

static void read_certificates(lua_State *L, int at, const char *name, STACK_OF(X509) * *out) {
    BIO *in = open_field(L, at, name);
    if (!in) return;
    *out = sk_X509_new_null();
    for (X509 *one; (one = PEM_read_bio_X509(in, NULL, NULL, (void *)""));) sk_X509_push(*out, one);
    BIO_free(in);
    ERR_clear_error();
    if (sk_X509_num(*out) < 1) luaL_error(L, "TLS: '%s' must be the text of a certificate in PEM format", name);
}

void tls_read(lua_State *L, int at, struct tls *t) {
    luaL_argexpected(L, lua_istable(L, at), at, "cluster.tls or a table like it");
    int top = lua_gettop(L);
    read_certificates(L, at, "ca", &t->authorities);
    read_certificates(L, at, "certificate", &t->chain);
    BIO *in = open_field(L, at, "key");
    bool has_key = in != NULL;
    if (in) t->key = PEM_read_bio_PrivateKey(in, NULL, NULL, (void *)""); /* "" keeps it from asking for a password */
    BIO_free(in);
    bool matches = t->key && t->chain && X509_check_private_key(sk_X509_value(t->chain, 0), t->key);
    ERR_clear_error();
    if (!t->authorities) luaL_error(L, "TLS: 'ca' is missing; pass cluster.tls, or { ca = cluster.tls.ca }");
    if ((has_key || t->chain) && !matches)
        luaL_error(L, "TLS: 'certificate' needs its own 'key', as text in PEM format without a password");
    lua_settop(L, top);
}

void tls_free(struct tls *t) {
    sk_X509_pop_free(t->authorities, X509_free);
    sk_X509_pop_free(t->chain, X509_free);
    EVP_PKEY_free(t->key);
    *t = (struct tls){0};
}

bool tls_configure(const struct tls *t, const struct state *s, SSL_CTX *context) {
    if (s->io) X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(context), (time_t)(s->io->wall_ns(s->io->ctx) / NS_PER_S));
    for (int i = 0; i < sk_X509_num(t->authorities); i++)
        if (!X509_STORE_add_cert(SSL_CTX_get_cert_store(context), sk_X509_value(t->authorities, i))) return false;
    if (!t->key) return true;
    if (!SSL_CTX_use_cert_and_key(context, sk_X509_value(t->chain, 0), t->key, NULL, 1)) return false;
    for (int i = 1; i < sk_X509_num(t->chain); i++)
        if (!SSL_CTX_add1_chain_cert(context, sk_X509_value(t->chain, i))) return false;
    return true;
}

/* Sends what OpenSSL has written. */
static const char *flush(struct tls_session *t, struct state *s, int fd, uint64_t deadline_ns, size_t *sent) {
    char *data = NULL;
    BIO *out = SSL_get_wbio(t->ssl);
    long size = BIO_get_mem_data(out, &data);
    const char *failure = state_send(s, fd, bytes_of(data, (size_t)size), deadline_ns, sent);
    if (failure) shutdown(fd, SHUT_WR); /* nothing can follow a record that is incomplete */
    (void)BIO_reset(out);
    return failure;
}

/* Waits for bytes from the other side, and gives them to OpenSSL. */
static const char *fill(struct tls_session *t, struct state *s, int fd, uint64_t deadline_ns, bool *closed) {
    char data[RECORD_BYTES];
    enum wait w = state_wait(s, fd, POLLIN, deadline_ns);
    if (w != WAIT_READY) return wait_failure_code(w);
    ssize_t count = recv(fd, data, sizeof data, 0);
    if (count > 0) return BIO_write(SSL_get_rbio(t->ssl), data, (int)count) == count ? NULL : "lost";
    *closed = count == 0;
    return count < 0 && (errno == EAGAIN || errno == EINTR) ? NULL : "lost";
}

/* Returns OpenSSL's reason for the last failure. The text is static. */
static const char *describe_failure(const SSL *ssl) {
    long verified = ssl ? SSL_get_verify_result(ssl) : X509_V_OK;
    const char *reason =
        verified == X509_V_OK ? ERR_reason_error_string(ERR_peek_error()) : X509_verify_cert_error_string(verified);
    ERR_clear_error();
    return reason ? reason : "TLS failed";
}

/* Drives the handshake if `in` is NULL, and otherwise reads into it. */
static const char *exchange(struct tls_session *t, struct state *s, int fd, struct buffer *in, uint64_t deadline_ns,
                            bool *closed) {
    for (;;) {
        size_t sent;
        if (in) buffer_reserve(in, RECORD_BYTES);
        ERR_clear_error();
        tls_enter(&t->settings);
        int result = in ? SSL_read(t->ssl, in->data + in->size, RECORD_BYTES) : SSL_connect(t->ssl);
        tls_draw_from(NULL);
        int error = SSL_get_error(t->ssl, result);
        if (in && result > 0) in->size += (size_t)result;
        *closed = error == SSL_ERROR_ZERO_RETURN;
        if (*closed) return "lost";
        if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ) return describe_failure(t->ssl);
        const char *failure = flush(t, s, fd, deadline_ns, &sent);
        if (failure || error == SSL_ERROR_NONE || (failure = fill(t, s, fd, deadline_ns, closed))) return failure;
    }
}

const char *tls_handshake(struct tls_session *t, struct state *s, int fd, uint32_t address, uint64_t deadline_ns) {
    bool closed;
    tls_seed(&t->settings, s);
    ERR_clear_error();
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context && tls_configure(&t->settings, s, context)) t->ssl = SSL_new(context);
    SSL_CTX_free(context);
    if (!t->ssl) return describe_failure(NULL);
    SSL_set_verify(t->ssl, SSL_VERIFY_PEER, NULL);
    X509_VERIFY_PARAM_set1_ip(SSL_get0_param(t->ssl), (const unsigned char *)&address, sizeof address);
    SSL_set_bio(t->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    return exchange(t, s, fd, NULL, deadline_ns, &closed);
}

const char *tls_send(struct tls_session *t, struct state *s, int fd, struct bytes text, uint64_t deadline_ns,
                     size_t *sent) {
    size_t written;
    *sent = 0;
    ERR_clear_error();
    tls_enter(&t->settings);
    bool failed = text.size && !SSL_write_ex(t->ssl, text.data, text.size, &written);
    tls_draw_from(NULL);
    return failed ? describe_failure(t->ssl) : flush(t, s, fd, deadline_ns, sent);
}

const char *tls_receive(struct tls_session *t, struct state *s, int fd, struct buffer *in, uint64_t deadline_ns,
                        bool *closed) {
    return exchange(t, s, fd, in, deadline_ns, closed);
}

void tls_session_free(struct tls_session *t) {
    SSL_free(t->ssl);
    t->ssl = NULL;
    tls_free(&t->settings);
}
