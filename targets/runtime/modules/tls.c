/* TLS for target files: the certificates of cluster.tls, the settings and random numbers of connections, and sessions
 * for the module `tcp`. A session works on buffers in memory, so that all waiting happens in state_wait. */
#include "targets/runtime/modules/tls.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#define RECORD_BYTES 16384
/* Valid at any time that a clock fault can set. RFC 5280, section 4.1.2.5, gives the second value for "no end". */
#define NOT_BEFORE "19700101000000Z"
#define NOT_AFTER "99991231235959Z"

void tls_seed(struct tls *t, const struct state *s) {
    t->simulated = s->io != nullptr;
    if (s->io) prng_seed(&t->random, s->io->random(s->io->ctx), 0);
}

/* Returns a certificate for `key`, or NULL. Without `issuer`, it signs itself. `extensions` has names and values. */
static X509 *issue(const char *name, EVP_PKEY *key, X509 *issuer, EVP_PKEY *issuer_key, const char *const *extensions) {
    X509 *x = X509_new();
    X509V3_CTX context = {};
    bool ok =
        x && X509_set_version(x, X509_VERSION_3) && ASN1_INTEGER_set(X509_get_serialNumber(x), issuer ? 2 : 1) &&
        ASN1_TIME_set_string_X509(X509_getm_notBefore(x), NOT_BEFORE) &&
        ASN1_TIME_set_string_X509(X509_getm_notAfter(x), NOT_AFTER) && X509_set_pubkey(x, key) &&
        X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC, (const uint8_t *)name, -1, -1, 0) &&
        X509_set_issuer_name(x, X509_get_subject_name(issuer ? issuer : x));
    X509V3_set_ctx(&context, issuer ? issuer : x, x, nullptr, nullptr, 0);
    for (; ok && *extensions; extensions += 2) {
        X509_EXTENSION *extension = X509V3_EXT_nconf(nullptr, &context, extensions[0], extensions[1]);
        ok = extension && X509_add_ext(x, extension, -1);
        X509_EXTENSION_free(extension);
    }
    if (ok && X509_sign(x, issuer_key, EVP_sha256())) return x;
    X509_free(x);
    return nullptr;
}

/* Writes the authority's certificate, and one certificate with its key for all nodes and clients. They depend only on
 * the nodes' addresses, so all Lua states, and a disk that an earlier run prepared, agree on them. */
static bool write_certificates(const char *names, BIO *const out[3]) {
    const char *const of_authority[] = {"basicConstraints",
                                        "critical,CA:TRUE",
                                        "keyUsage",
                                        "critical,keyCertSign,cRLSign",
                                        "subjectKeyIdentifier",
                                        "hash",
                                        nullptr};
    const char *const of_nodes[] = {"keyUsage",
                                    "critical,digitalSignature",
                                    "extendedKeyUsage",
                                    "serverAuth,clientAuth",
                                    "authorityKeyIdentifier",
                                    "keyid",
                                    "subjectAltName",
                                    names,
                                    nullptr};
    struct prng random;
    prng_seed(&random, hash_bytes(bytes_str(names), 0), 0);
    library_enter(nullptr, &random);
    EVP_PKEY *authority_key = EVP_EC_gen("P-256"), *key = EVP_EC_gen("P-256");
    X509 *authority =
        authority_key ? issue("harrow test authority", authority_key, nullptr, authority_key, of_authority) : nullptr;
    X509 *nodes = authority && key ? issue("harrow", key, authority, authority_key, of_nodes) : nullptr;
    library_leave();
    bool ok = nodes && PEM_write_bio_X509(out[0], authority) && PEM_write_bio_X509(out[1], nodes) &&
              PEM_write_bio_PrivateKey(out[2], key, nullptr, nullptr, 0, nullptr, nullptr);
    X509_free(nodes);
    X509_free(authority);
    EVP_PKEY_free(key);
    EVP_PKEY_free(authority_key);
    return ok;
}

/* The __index of cluster.tls. It fills the table at its first use, so a target without TLS pays nothing. */
static int fill_table(lua_State *L) {
    static const char *const fields[] = {"ca", "certificate", "key"};
    BIO *const out[] = {BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem())};
    char texts[3][8192];
    bool ok = write_certificates(lua_tostring(L, lua_upvalueindex(1)), out);
    int sizes[3];
    for (size_t i = 0; i < 3; i++) {
        sizes[i] = ok ? BIO_read(out[i], texts[i], sizeof texts[i]) : 0;
        ok = sizes[i] > 0 && BIO_eof(out[i]);
        BIO_free(out[i]);
    }
    if (!ok) return luaL_error(L, "OpenSSL cannot make the certificates of cluster.tls");
    lua_pushnil(L);
    lua_setmetatable(L, 1);
    for (size_t i = 0; i < 3; i++) {
        lua_pushlstring(L, texts[i], (size_t)sizes[i]);
        lua_setfield(L, 1, fields[i]);
    }
    lua_rawget(L, 1);
    return 1;
}

/* Appends the names and further addresses of a service's node to the text on top of the stack. */
static void add_service_names(lua_State *L, const struct named_host *host) {
    char text[INET_ADDRSTRLEN];
    luaL_gsub(L, host->all, " ", ",DNS:");
    lua_concat(L, 2);
    for (const uint32_t *address = host->addresses + 1; *address; address++, lua_concat(L, 2))
        lua_pushfstring(L, ",IP:%s", inet_ntop(AF_INET, address, text, sizeof text));
}

void certificates_push(lua_State *L, const struct third_party_cluster *c) {
    lua_newtable(L);
    lua_newtable(L);
    lua_pushliteral(L, "DNS:localhost,IP:127.0.0.1");
    for (uint32_t i = 0; i < c->size; i++) {
        lua_pushfstring(L, ",DNS:n%d,IP:%s", (int)i + 1, c->nodes[i].address);
        lua_concat(L, 2);
    }
    const struct host_names *names = state_of(L)->target->names;
    for (uint32_t i = 0; names && i < names->count; i++) add_service_names(L, &names->node[i]);
    for (uint32_t i = 0; host_names_are_dynamic(c->names) && i < MOVED_COUNT; i++, lua_concat(L, 2))
        lua_pushfstring(L, ",IP:%s", address_text_of(own_network_address(MOVED_FIRST + i)).text);
    lua_pushcclosure(L, fill_table, 1);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
}

static BIO *open_text(lua_State *L) {
    return BIO_new_mem_buf(lua_tostring(L, -1), (int)lua_rawlen(L, -1));
}

static void read_certificates(const struct schema_reader *r, void *member) {
    STACK_OF(X509) **out = member;
    BIO *in = open_text(r->L);
    *out = sk_X509_new_null();
    for (X509 *one; (one = PEM_read_bio_X509(in, nullptr, nullptr, (void *)""));) sk_X509_push(*out, one);
    BIO_free(in);
    ERR_clear_error();
    if (sk_X509_num(*out) < 1)
        schema_fail(r, r->field, "'%s' must be the text of a certificate in PEM format", r->field);
}

#define KEY_MISMATCH "'certificate' needs its own 'key', as text in PEM format without a password"

static void read_key(const struct schema_reader *r, void *settings) {
    struct tls *t = settings;
    BIO *in = open_text(r->L);
    t->key = PEM_read_bio_PrivateKey(in, nullptr, nullptr, (void *)""); /* "" keeps it from asking for a password */
    BIO_free(in);
    bool matches = t->key && t->chain && X509_check_private_key(sk_X509_value(t->chain, 0), t->key);
    ERR_clear_error();
    if (!matches) schema_fail(r, r->field, KEY_MISMATCH);
}

/*| @type Tls [target-files/target-sockets]
 *| Certificates and a key in PEM format, as in `cluster.tls`.
 *|
 *| The certificate in `cluster.tls` works for both servers and clients. It has the common name `harrow`, uses ECDSA
 *| with P-256, and is valid from 1970 to 9999. It covers the names and addresses of all nodes, `localhost` and
 *| 127.0.0.1. The keys are not secret, so never use them outside a test.
 *|
 *| harrow always verifies the server's certificate and address. If you omit the `tls` argument of `http.connect`,
 *| harrow trusts the machine's certificate authorities. Simulated runs with TLS are reproducible.
 *| @option ca string = required -- the certificate authorities to trust
 *| @option certificate string -- the certificate to present. Without it, a client presents none
 *| @option key string -- the private key of that certificate */
static const struct schema_field tls_fields[] = {
    {"ca", SCHEMA_STRING, .offset = offsetof(struct tls, authorities), .read = read_certificates},
    {"certificate", SCHEMA_STRING, .offset = offsetof(struct tls, chain), .read = read_certificates},
    {"key", SCHEMA_STRING, .read = read_key},
    {},
};

void tls_read(lua_State *L, int at, struct tls *t) {
    luaL_argexpected(L, lua_istable(L, at), at, "cluster.tls or a table like it");
    struct schema_reader r = argument_reader(L, "TLS");
    lua_pushvalue(L, at);
    schema_read(&r, tls_fields, t);
    lua_pop(L, 1);
    if (!t->authorities) schema_fail(&r, "ca", "'ca' is missing; pass cluster.tls, or { ca = cluster.tls.ca }");
    if (t->chain && !t->key) schema_fail(&r, "key", KEY_MISMATCH);
}

void tls_free(struct tls *t) {
    sk_X509_pop_free(t->authorities, X509_free);
    sk_X509_pop_free(t->chain, X509_free);
    EVP_PKEY_free(t->key);
    *t = (struct tls){};
}

bool tls_configure(const struct tls *t, SSL_CTX *context) {
    for (int i = 0; i < sk_X509_num(t->authorities); i++)
        if (!X509_STORE_add_cert(SSL_CTX_get_cert_store(context), sk_X509_value(t->authorities, i))) return false;
    if (!t->key) return true;
    if (!SSL_CTX_use_cert_and_key(context, sk_X509_value(t->chain, 0), t->key, nullptr, 1)) return false;
    for (int i = 1; i < sk_X509_num(t->chain); i++)
        if (!SSL_CTX_add1_chain_cert(context, sk_X509_value(t->chain, i))) return false;
    return true;
}

/* Sends what OpenSSL has written. */
static const char *flush(struct tls_session *t, struct state *s, int fd, uint64_t deadline_ns, size_t *sent) {
    char *data = nullptr;
    BIO *out = SSL_get_wbio(t->ssl);
    long size = BIO_get_mem_data(out, &data);
    const char *failure = state_send(s, fd, bytes_of(data, (size_t)size), deadline_ns, sent);
    if (failure) shutdown(fd, SHUT_WR); /* nothing can follow a record that is incomplete */
    (void)BIO_reset(out);
    return failure;
}

/* Waits for bytes from the other side, and gives them to OpenSSL. */
static const char *fill(struct tls_session *t, struct state *s, int fd, uint64_t deadline_ns, bool *closed) {
    struct buffer in = {};
    const char *failure = state_receive(s, fd, &in, RECORD_BYTES, deadline_ns, closed);
    if (in.size && BIO_write(SSL_get_rbio(t->ssl), in.data, (int)in.size) != (int)in.size) failure = "lost";
    buffer_free(&in);
    return failure;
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
        library_enter(s->io, tls_random(&t->settings));
        int result = in ? SSL_read(t->ssl, in->data + in->size, RECORD_BYTES) : SSL_connect(t->ssl);
        library_leave();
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
    if (context && tls_configure(&t->settings, context)) t->ssl = SSL_new(context);
    SSL_CTX_free(context);
    if (!t->ssl) return describe_failure(nullptr);
    SSL_set_verify(t->ssl, SSL_VERIFY_PEER, nullptr);
    X509_VERIFY_PARAM_set1_ip(SSL_get0_param(t->ssl), (const unsigned char *)&address, sizeof address);
    SSL_set_bio(t->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    return exchange(t, s, fd, nullptr, deadline_ns, &closed);
}

const char *tls_send(struct tls_session *t, struct state *s, int fd, struct bytes text, uint64_t deadline_ns,
                     size_t *sent) {
    size_t written;
    *sent = 0;
    ERR_clear_error();
    library_enter(s->io, tls_random(&t->settings));
    bool failed = text.size && !SSL_write_ex(t->ssl, text.data, text.size, &written);
    library_leave();
    return failed ? describe_failure(t->ssl) : flush(t, s, fd, deadline_ns, sent);
}

const char *tls_receive(struct tls_session *t, struct state *s, int fd, struct buffer *in, uint64_t deadline_ns,
                        bool *closed) {
    return exchange(t, s, fd, in, deadline_ns, closed);
}

void tls_session_free(struct tls_session *t) {
    SSL_free(t->ssl);
    t->ssl = nullptr;
    tls_free(&t->settings);
}
