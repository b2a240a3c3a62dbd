/* Keyed digests of secrets; see the header. The file is {"key": DIGEST, "secrets": {NAME: DIGEST}}, where `key` is the
 * digest of nothing, and so tells the keys of two machines apart. Without a key, each digest is null. */
#include "harness/worlds/hosts/secret_digests.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/json.h"

#define KEY_BYTES crypto_generichash_KEYBYTES

/* Only the user may read the key. It appears complete or not at all, and the first of several workers wins. */
static void create_key(char *path) {
    uint8_t key[KEY_BYTES];
    char *draft = xformat("%s.XXXXXX", path);
    int fd = folder_make_parents(path) ? -1 : mkstemp(draft);
    if (fd >= 0) {
        randombytes_buf(key, sizeof key);
        if (write(fd, key, sizeof key) == sizeof key && link(draft, path))
            errno = 0; /* the caller reads what is there */
        close(fd);
        unlink(draft);
    }
    free(draft);
}

/* Returns an empty buffer if this machine has no key. */
static struct buffer read_key(bool may_create) {
    struct buffer key = {};
    char *path = sodium_init() < 0 ? nullptr : cache_path("secret-key", &(struct error){""});
    if (path && may_create && access(path, F_OK)) create_key(path);
    if (!path || file_read(path, KEY_BYTES, &key) || key.size != KEY_BYTES) key.size = 0;
    free(path);
    return key;
}

/* The name is a part of the input, so that equal values cannot be recognized. */
static json_t *digest_of(const struct buffer *key, const struct named_secret *n) {
    if (!key->size) return json_null();
    uint8_t digest[crypto_generichash_BYTES_MIN];
    char hex[2 * sizeof digest + 1];
    crypto_generichash_state state;
    crypto_generichash_init(&state, key->data, key->size, sizeof digest);
    if (n) crypto_generichash_update(&state, (const uint8_t *)n->name, strlen(n->name) + 1);
    if (n && n->text.size) crypto_generichash_update(&state, n->text.data, n->text.size);
    crypto_generichash_final(&state, digest, sizeof digest);
    return json_string(sodium_bin2hex(hex, sizeof hex, digest, sizeof digest));
}

int secret_digests_save(const struct secret_set *s, const char *folder, struct error *e) {
    if (!s->count) return 0;
    struct buffer key = read_key(true);
    json_t *digests = json_object(),
           *root = json_pack("{s:o, s:o}", "key", digest_of(&key, nullptr), "secrets", digests);
    for (size_t i = 0; i < s->count; i++) json_object_set_new(digests, s->items[i].name, digest_of(&key, &s->items[i]));

    char *path = xformat("%s/" SECRET_DIGESTS_FILE, folder);
    int failed =
        json_dump_file(root, path, JSON_INDENT(1)) ? error_set(e, "cannot write %s: %s", path, strerror(errno)) : 0;
    free(path);
    json_decref(root);
    buffer_free(&key);
    return failed;
}

static bool has_digest(const struct buffer *key, const struct named_secret *n, const json_t *stored) {
    json_t *digest = digest_of(key, n);
    bool is_equal = json_is_string(digest) && json_equal(digest, stored);
    json_decref(digest);
    return is_equal;
}

enum secrets_change secret_digests_compare(const struct secret_set *s, const char *folder, struct error *how) {
    char *path = xformat("%s/" SECRET_DIGESTS_FILE, folder);
    json_t *root = json_load_file(path, 0, nullptr), *stored;
    struct buffer key = root ? read_key(false) : (struct buffer){}, changes = {};
    bool has_key = has_digest(&key, nullptr, json_object_get(root, "key"));
    const char *name;
    json_object_foreach(json_object_get(root, "secrets"), name, stored) {
        const struct named_secret *n = secret_set_find(s, name);
        bool is_missing = !n && !strchr(name, '#'); /* a spelling may be of another scenario of the suite */
        if (is_missing || (n && has_key && !has_digest(&key, n, stored)))
            buffer_printf(&changes, "%sthe secret %s %s", changes.size ? ", " : "", name,
                          n ? "has changed since the stored run" : "is missing");
    }

    enum secrets_change change = changes.size ? SECRETS_CHANGED : root && !has_key ? SECRETS_UNKNOWN : SECRETS_SAME;
    if (how && change == SECRETS_CHANGED) error_set(how, "%s", buffer_text(&changes));
    if (how && change == SECRETS_UNKNOWN)
        error_set(how, "only the machine that stored the run can tell whether its secrets have changed");
    buffer_free(&changes);
    buffer_free(&key);
    json_decref(root);
    free(path);
    return change;
}
