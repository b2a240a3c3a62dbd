/* cluster.tls: a certificate authority, and one certificate with its key for all nodes and clients. They depend only on
 * the nodes' addresses, so all Lua states, and a disk that an earlier run prepared, agree on them. */
#include "targets/runtime/tls.h"

#include <openssl/x509v3.h>

/* Valid at any time that a clock fault can set. RFC 5280, section 4.1.2.5, gives the second value for "no end". */
#define NOT_BEFORE "19700101000000Z"
#define NOT_AFTER "99991231235959Z"

/* Returns a certificate for `key`, or NULL. Without `issuer`, it signs itself. `extensions` has names and values. */
static X509 *issue(const char *name, EVP_PKEY *key, X509 *issuer, EVP_PKEY *issuer_key, const char *const *extensions) {
    X509 *x = X509_new();
    X509V3_CTX context = {0};
    bool ok =
        x && X509_set_version(x, X509_VERSION_3) && ASN1_INTEGER_set(X509_get_serialNumber(x), issuer ? 2 : 1) &&
        ASN1_TIME_set_string_X509(X509_getm_notBefore(x), NOT_BEFORE) &&
        ASN1_TIME_set_string_X509(X509_getm_notAfter(x), NOT_AFTER) && X509_set_pubkey(x, key) &&
        X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC, (const uint8_t *)name, -1, -1, 0) &&
        X509_set_issuer_name(x, X509_get_subject_name(issuer ? issuer : x));
    X509V3_set_ctx(&context, issuer ? issuer : x, x, NULL, NULL, 0);
    for (; ok && *extensions; extensions += 2) {
        X509_EXTENSION *extension = X509V3_EXT_nconf(NULL, &context, extensions[0], extensions[1]);
        ok = extension && X509_add_ext(x, extension, -1);
        X509_EXTENSION_free(extension);
    }
    if (ok && X509_sign(x, issuer_key, EVP_sha256())) return x;
    X509_free(x);
    return NULL;
}

/* Writes the authority's certificate, the nodes' certificate and its key. */
static bool write_certificates(const char *names, BIO *const out[3]) {
    const char *const of_authority[] = {"basicConstraints",
                                        "critical,CA:TRUE",
                                        "keyUsage",
                                        "critical,keyCertSign,cRLSign",
                                        "subjectKeyIdentifier",
                                        "hash",
                                        NULL};
    const char *const of_nodes[] = {"keyUsage",
                                    "critical,digitalSignature",
                                    "extendedKeyUsage",
                                    "serverAuth,clientAuth",
                                    "authorityKeyIdentifier",
                                    "keyid",
                                    "subjectAltName",
                                    names,
                                    NULL};
    struct prng random;
    prng_seed(&random, hash_bytes(bytes_str(names), 0), 0);
    tls_draw_from(&random);
    EVP_PKEY *authority_key = EVP_EC_gen("P-256"), *key = EVP_EC_gen("P-256");
    X509 *authority =
        authority_key ? issue("harrow test authority", authority_key, NULL, authority_key, of_authority) : NULL;
    X509 *nodes = authority && key ? issue("harrow", key, authority, authority_key, of_nodes) : NULL;
    tls_draw_from(NULL);
    bool ok = nodes && PEM_write_bio_X509(out[0], authority) && PEM_write_bio_X509(out[1], nodes) &&
              PEM_write_bio_PrivateKey(out[2], key, NULL, NULL, 0, NULL, NULL);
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
    char texts[3][4096];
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

void certificates_push(lua_State *L, const struct third_party_cluster *c) {
    lua_newtable(L);
    lua_newtable(L);
    lua_pushliteral(L, "DNS:localhost,IP:127.0.0.1");
    for (uint32_t i = 0; i < c->size; i++) {
        lua_pushfstring(L, ",DNS:n%d,IP:%s", (int)i + 1, c->nodes[i].address);
        lua_concat(L, 2);
    }
    lua_pushcclosure(L, fill_table, 1);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
}
