/* Calls `digest` of a target file, which describes the state of a node. */
#include "targets/runtime/pool_internal.h"

#include <stdio.h>

struct digest_query {
    uint32_t node;
    struct node_digest *out;
};

/* Copies a short and printable value as it is, and shows any other as its hash. Returns the hash. */
static uint64_t read_value(lua_State *L, int at, char *out, size_t out_size) {
    size_t size, printable = 0;
    if (!lua_isstring(L, at)) luaL_error(L, "digest returned a %s, not a string or a number", luaL_typename(L, at));
    const char *text = lua_tolstring(L, at, &size);
    uint64_t hash = hash_bytes(bytes_of(text, size), 0);
    while (text[printable] >= ' ' && text[printable] <= '~') printable++;
    if (size && size < out_size && printable == size)
        memcpy(out, text, size + 1);
    else
        snprintf(out, out_size, "#%016lx", hash);
    return hash;
}

static int call_digest(lua_State *L) {
    const struct digest_query *q = lua_touserdata(L, 1);
    struct node_digest *d = q->out;
    state_call(L, "digest", q->node, 2);
    if (lua_isnil(L, -2)) {
        error_set(&d->why, "%s", lua_isstring(L, -1) ? lua_tostring(L, -1) : "digest returned nil");
    } else if (!lua_toboolean(L, -2)) {
        d->state = DIGEST_NO_DATA;
    } else {
        d->hash = read_value(L, -2, d->text, sizeof d->text);
        if (!lua_isnil(L, -1)) read_value(L, -1, d->version, sizeof d->version);
        d->state = DIGEST_KNOWN;
    }
    return 0;
}

void digest_call(struct state *s, uint32_t node, uint64_t deadline_ns, struct node_digest *out) {
    *out = (struct node_digest){.state = DIGEST_MISSING};
    state_begin(s, deadline_ns);
    state_protect(s, call_digest, &(struct digest_query){node, out}, &out->why);
}
