/* The module `base64` (RFC 4648, with padding). */
#include "targets/runtime/internal.h"

static int encode_base64(lua_State *L) {
    size_t size;
    const uint8_t *in = (const uint8_t *)luaL_checklstring(L, 1, &size);
    luaL_Buffer b;
    base64_encode(bytes_of(in, size), luaL_buffinitsize(L, &b, BASE64_SIZE(size)));
    luaL_pushresultsize(&b, BASE64_SIZE(size));
    return 1;
}

/* base64.decode(text) returns the bytes, or nil and an error message. */
static int decode_base64(lua_State *L) {
    size_t size;
    const char *in = luaL_checklstring(L, 1, &size);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    bool wrong = size % 4 != 0;
    if (size && !wrong) {
        size_t padding = in[size - 1] != '=' ? 0 : in[size - 2] != '=' ? 1 : 2;
        for (size_t i = 0; i < size && !wrong; i += 4) {
            size_t digits = i + 4 == size ? 4 - padding : 4;
            uint32_t bits = 0;
            for (size_t j = 0; j < 4; j++) {
                const char *at =
                    j < digits ? memchr(base64_alphabet, in[i + j], sizeof base64_alphabet - 1) : base64_alphabet;
                wrong = wrong || !at;
                bits = bits << 6 | (at ? (uint32_t)(at - base64_alphabet) : 0);
            }
            for (size_t j = 0; j + 1 < digits; j++) luaL_addchar(&b, (char)(bits >> (16 - 8 * j) & 255));
        }
    }
    luaL_pushresult(&b);
    if (!wrong) return 1;
    lua_pushnil(L);
    lua_pushliteral(L, "base64: the text has an invalid character, or its length is not a multiple of four");
    return 2;
}

int base64_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"encode", encode_base64}, {"decode", decode_base64}, {NULL, NULL}};
    luaL_newlib(L, functions);
    return 1;
}
