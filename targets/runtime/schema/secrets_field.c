/* Reads the field `secrets` of a target file, and warns of the values that harrow cannot mask. */
#include "targets/runtime/internal.h"

#include <stdlib.h>

#include "base/embedded.h"
#include "base/file.h"
#include "base/secrets.h"
#include "targets/runtime/schema/secrets_field.h"

#define PASSWORDS_FILE "targets/runtime/services/passwords.lua"
#define FILE_BYTES_MAX (512u << 10) /* as for manifests */

/*| @term masking [applications/compose-files]
 *| How harrow masks [secrets](runs.md#secrets) in the output of programs.
 *|
 *| It masks each value, each of its lines, and the values in lines such as `KEY=value`, `key: value`, `key value` and
 *| `db://user:password@host`. It finds them inside other text, with the escapes of JSON, C, URLs, XML and shells, and
 *| in base64 and hex. Of a secret with more than 4 KiB, it finds only one encoding: the whole in base64. It does not
 *| find compressed or encrypted text, or a number that an operation returns.
 *|
 *| A warning names each secret for which one of these rules applies:
 *|
 *| - A value of fewer than 4 bytes, not counting quotes and backslashes, is not masked. Nor are `true`, `false`,
 *|   `null`, `none`, `test`, and the names of log levels.
 *| - A value of fewer than 8 letters, or of fewer than 8 digits, is masked only as a whole word.
 *|
 *| Patterns in `logs` match a line both before and after masking. An item of `allowed_failures` may contain a whole
 *| secret, or its asterisks. Causes are named after masking, so an entry of `known` cannot match a secret.
 *|
 *| A scenario gets masked results from operations and tasks. But once an operation has sent a secret, the results of
 *| operations stay as they are, and a note says so. harrow then stores the history only at the end of the run, with
 *| references in place of secrets. It does the same if the scenario contains a secret.
 *|
 *| `process.run` masks a program's standard error, and its standard output if it fails. In real time, harrow removes
 *| the nodes' files of assertions from the run directory.
 *|
 *| In packet captures, harrow masks each packet by itself, and does not correct the checksums.
 *| @alias mask redact */

enum { UNREADABLE = SECRET_NOT_MASKED + 1, OUTCOMES }; /* continues enum secret_coverage */

static const char *const warnings[OUTCOMES] = {
    [SECRET_MASKED_AS_WORD] = "harrow masks the short words or numbers of these secrets only as whole words",
    [SECRET_NOT_MASKED] = "harrow does not mask the very short or common values of these secrets",
    [UNREADABLE] = "harrow does not mask these secrets, because they are not readable files of at most 512 KiB",
};

static size_t add_value(struct third_party_target *t, const char *key, struct bytes value) {
    secret_set_add(&t->secrets, key, value);
    return secrets_add(value);
}

static size_t add_file(struct third_party_target *t, const char *key, const char *name) {
    char *path = *name == '/' ? xstrdup(name) : xformat("%s/%s", t->folder, name);
    struct buffer content = {};
    size_t outcome = UNREADABLE;
    if (file_read(path, FILE_BYTES_MAX, &content) == 0 && content.size <= FILE_BYTES_MAX)
        outcome = add_value(t, key, bytes_of(content.data, content.size));
    buffer_free(&content);
    free(path);
    return outcome;
}

/* Adds the item on top of the stack, and pops it. Its key is below it. */
static size_t add_item(const struct schema_reader *r, struct third_party_target *t) {
    const char *key = luaL_tolstring(r->L, -2, nullptr);
    lua_insert(r->L, -2);
    bool is_file = lua_istable(r->L, -1);
    if (is_file) lua_getfield(r->L, -1, "file");
    if (!lua_isstring(r->L, -1)) schema_fail(r, r->field, "secrets: each item must be a string, or { file = PATH }");

    size_t size;
    const char *text = lua_tolstring(r->L, -1, &size);
    size_t outcome = is_file ? add_file(t, key, text) : add_value(t, key, bytes_of(text, size));
    lua_pop(r->L, is_file ? 3 : 2);
    return outcome;
}

static void warn(lua_State *L, const char *warning, char **names, size_t count) {
    struct buffer text = {};
    qsort(names, count, sizeof *names, order_strings);
    for (size_t i = 0; i < count; i++) buffer_printf(&text, "%s%s %s", i ? "" : warning, i ? "," : ":", names[i]);
    target_warn(L, lua_pushfstring(L, "%s: ", state_of(L)->target->file_name), buffer_text(&text));
    lua_pop(L, 1);
    buffer_free(&text);
}

int can_mask_for_lua(lua_State *L) {
    size_t size;
    const char *value = luaL_checklstring(L, 1, &size);
    lua_pushboolean(L, secret_coverage_of(bytes_of(value, size)) != SECRET_NOT_MASKED);
    return 1;
}

void secrets_add_passwords(lua_State *L) {
    const struct embedded_file *code = embedded_find(PASSWORDS_FILE);
    if (luaL_loadbufferx(L, code->text, code->size, "=" PASSWORDS_FILE, "t") != LUA_OK) lua_error(L);
    lua_call(L, 0, 1);
    lua_pushvalue(L, -2);
    lua_pushcfunction(L, can_mask_for_lua);
    lua_call(L, 2, 1);
    const char *warning = lua_tostring(L, -1), *place = lua_pushfstring(L, "%s: ", state_of(L)->target->file_name);
    if (warning) target_warn(L, place, warning);
    lua_pop(L, 2);
}

void secrets_read(const struct schema_reader *r, void *target) {
    lua_State *L = r->L;
    if (!lua_istable(L, -1)) schema_fail(r, r->field, "secrets must be a table of values");
    size_t total = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) total++;

    char **names[OUTCOMES];
    size_t counts[OUTCOMES] = {};
    for (size_t i = 0; i < OUTCOMES; i++) names[i] = arena_alloc(r->memory, (total + 1) * sizeof **names);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 2)) {
        size_t outcome = add_item(r, target);
        const char *prefix = lua_type(L, -1) == LUA_TSTRING ? "" : "item ", *key = luaL_tolstring(L, -1, nullptr);
        const char *name = lua_pushfstring(L, "%s%s", prefix, key);
        names[outcome][counts[outcome]++] = arena_copy(r->memory, name, strlen(name) + 1);
    }
    for (size_t i = 0; i < OUTCOMES; i++)
        if (warnings[i] && counts[i]) warn(L, warnings[i], names[i], counts[i]);
}

struct secret_set *third_party_secrets(struct third_party_target *t) {
    return &t->secrets;
}

void secrets_mask_allowed_failures(struct third_party_target *t) {
    for (const char **text = t->allowed_failures; secrets_exist() && text && *text; text++) {
        char *copy = arena_copy(&t->memory, *text, strlen(*text) + 1);
        secrets_hide(copy, strlen(copy));
        *text = copy;
    }
}
