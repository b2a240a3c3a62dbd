/* Prepares the text of a Lua file: skips what editors and shells put before it, appends the files that it requires, and
 * loads them from there. */
#include "base/lua/bundle.h"

#include <ctype.h>
#include <errno.h>
#include <lauxlib.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/embedded.h"
#include "base/extensions.h"
#include "base/file.h"

#define MARGIN "--|" /* begins each line of an appended file */
#define HEADING "\n-- A copy of the required file "
#define FILE_NAME_BYTES 200
#define BUNDLE_BYTES_MAX ((size_t)1 << 20)

static bool is_utf_16(struct bytes text) {
    if (text.size < 2) return false;
    uint8_t a = text.data[0], b = text.data[1];
    return (a == 0xFF && b == 0xFE) || (a == 0xFE && b == 0xFF) || (a == 0) != (b == 0);
}

int lua_source(struct bytes *text, struct error *e) {
    static const uint8_t mark[] = {0xEF, 0xBB, 0xBF};
    if (is_utf_16(*text)) return error_set(e, "is in UTF-16; save it as UTF-8");
    if (text->size >= sizeof mark && memcmp(text->data, mark, sizeof mark) == 0)
        *text = bytes_of(text->data + sizeof mark, text->size - sizeof mark);
    if (text->size == 0 || text->data[0] != '#') return 0;
    const uint8_t *end = memchr(text->data, '\n', text->size);
    size_t skipped = end ? (size_t)(end - text->data) : text->size;
    *text = bytes_of(text->data + skipped, text->size - skipped);
    return 0;
}

/* Turns "lib.keys" or "lib/keys" into "lib/keys.lua". Returns false for a name that could leave the folder. */
static bool file_of_module(struct bytes name, char file[FILE_NAME_BYTES]) {
    if (name.size + sizeof ".lua" > FILE_NAME_BYTES) return false;
    bool in_word = false;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool separates = in_word && (c == '.' || c == '/');
        in_word = isalnum(c) || c == '_' || c == '-';
        if (!in_word && !separates) return false;
        file[i] = separates ? '/' : (char)c;
    }
    memcpy(file + name.size, ".lua", sizeof ".lua");
    return in_word;
}

bool lua_bundle_is_experiment(const char *path) {
    return has_yaml_extension(bytes_str(path));
}

/* Copies the name of an experiment's file. Returns false for another name, or one that leaves the folder. */
static bool file_of_experiment(struct bytes name, char file[FILE_NAME_BYTES]) {
    if (name.size >= FILE_NAME_BYTES) return false;
    snprintf(file, FILE_NAME_BYTES, "%.*s", (int)name.size, (const char *)name.data);
    return lua_bundle_is_experiment(file) && *file != '/' && !strstr(file, "../") && !strpbrk(file, "\r\n");
}

static int folder_size(const char *path) { /* including the last slash */
    const char *slash = strrchr(path, '/');
    return slash ? (int)(slash + 1 - path) : 0;
}

static const uint8_t *find(struct bytes text, const char *word) {
    return text.size ? memmem(text.data, text.size, word, strlen(word)) : nullptr;
}

/* Returns the first line of the copy of a file, or NULL. */
static const uint8_t *find_copy(struct bytes text, const char *file) {
    char heading[sizeof HEADING + FILE_NAME_BYTES + 2];
    snprintf(heading, sizeof heading, HEADING "%s:\n", file);
    const uint8_t *at = find(text, heading);
    return at ? at + strlen(heading) : nullptr;
}

/* Lua also ends a line at a carriage return, so each kind of line break becomes a newline. */
void lua_bundle_append(struct buffer *text, const char *file, struct bytes content) {
    buffer_printf(text, HEADING "%s:\n" MARGIN, file);
    for (size_t i = 0; i < content.size; i++) {
        const uint8_t *c = content.data + i;
        bool last = i + 1 == content.size;
        if (*c != '\r' && *c != '\n')
            buffer_append(text, c, 1);
        else if (!last && !(*c == '\r' && c[1] == '\n'))
            buffer_printf(text, "\n" MARGIN);
    }
    buffer_append(text, "\n", 1);
}

/* Reads a file unless a link leads out of the folder. Returns the reason for a failure, or NULL. */
static const char *read_inside(const char *folder, const char *path, struct buffer *out) {
    char real_folder[PATH_MAX], real[PATH_MAX];
    struct stat status;
    if (!realpath(folder, real_folder) || !realpath(path, real) || stat(real, &status)) return strerror(errno);
    size_t size = strlen(real_folder);
    if (size > 1 && (strncmp(real, real_folder, size) != 0 || real[size] != '/'))
        return "a link leads out of the directory; copy the file instead";
    if (!S_ISREG(status.st_mode)) return "it is not a regular file";
    return file_read(real, BUNDLE_BYTES_MAX, out) ? strerror(errno) : nullptr;
}

/* Returns the string in `require "name"` or `require("name")`, where `rest` follows the word. */
static struct bytes literal_argument(struct bytes rest) {
    const uint8_t *at = rest.data, *end = at + rest.size;
    while (at < end && (isspace(*at) || *at == '(')) at++;
    const uint8_t *close =
        at < end && (*at == '"' || *at == '\'') ? memchr(at + 1, *at, (size_t)(end - at - 1)) : nullptr;
    return close ? bytes_of(at + 1, (size_t)(close - at - 1)) : bytes_str("");
}

struct bundle {
    struct buffer *text;
    const char *folder; /* of the required files, with its last slash */
    bool embedded;      /* the folder is one of the embedded files, and not on the disk */
    struct error *e;
};

static int append_required(const struct bundle *b, const char *from, struct bytes source);

/* Appends a file, if it exists, and those that it requires. `from` and `line` are the place that requires it. */
static int append_file(const struct bundle *b, const char *file, const char *from, uint32_t line) {
    char *path = xformat("%s%s", b->folder, file);
    const struct embedded_file *embedded = b->embedded && strchr(file, '/') ? embedded_find(path) : nullptr;
    struct buffer raw = {};
    int failed = 0;
    if (embedded || (!b->embedded && (stat(path, &(struct stat){}) == 0 || (errno != ENOENT && errno != ENOTDIR)))) {
        const char *why = embedded ? nullptr : read_inside(*b->folder ? b->folder : ".", path, &raw);
        struct bytes content = embedded ? bytes_str(embedded->text) : bytes_of(raw.data, raw.size);
        if (!why && !embedded && b->text->size + raw.size > BUNDLE_BYTES_MAX)
            why = "together, the files are larger than 1 MiB";
        if (!why && lua_source(&content, nullptr)) why = "it is in UTF-16; save it as UTF-8";
        if (!why) lua_bundle_append(b->text, file, content);
        if (why)
            failed = error_set(b->e, "%s:%u: cannot require %s: %s", from, line, path, why);
        else if (!lua_bundle_is_experiment(file))
            failed = append_required(b, path, content);
    }
    buffer_free(&raw);
    free(path);
    return failed;
}

/* Appends the files that the calls of one function name. */
static int append_arguments(const struct bundle *b, const char *from, struct bytes source, const char *function,
                            bool (*file_of)(struct bytes name, char file[FILE_NAME_BYTES])) {
    uint32_t line = 1;
    for (const uint8_t *at; (at = find(source, function));) {
        for (const uint8_t *c = source.data; c < at; c++) line += *c == '\n';
        at += strlen(function);
        source = bytes_of(at, source.size - (size_t)(at - source.data));
        char file[FILE_NAME_BYTES];
        if (!file_of(literal_argument(source), file) || find_copy(bytes_of(b->text->data, b->text->size), file))
            continue;
        if (append_file(b, file, from, line)) return -1;
    }
    return 0;
}

static int append_required(const struct bundle *b, const char *from, struct bytes source) {
    if (append_arguments(b, from, source, "require", file_of_module)) return -1;
    return append_arguments(b, from, source, "experiment", file_of_experiment);
}

static int bundle(const char *path, bool embedded, struct buffer *text, struct error *e) {
    if (!text->size) return 0;
    char *folder = xformat("%.*s", folder_size(path), path);
    uint8_t *own = memcpy(xmalloc(text->size), text->data, text->size); /* appending moves the text */
    int failed = append_required(&(struct bundle){text, folder, embedded, e}, path, bytes_of(own, text->size));
    free(own);
    free(folder);
    return failed;
}

int lua_bundle(const char *path, struct buffer *text, struct error *e) {
    return bundle(path, false, text, e);
}

void lua_bundle_embedded(const char *folder, struct buffer *text) {
    bundle(folder, true, text, nullptr);
}

void lua_bundle_list(const char *path, struct bytes text, struct buffer *out) {
    for (const uint8_t *at; (at = find(text, HEADING));) {
        at += strlen(HEADING);
        text = bytes_of(at, text.size - (size_t)(at - text.data));
        const uint8_t *end = find(text, ":\n");
        if (end) buffer_printf(out, "\n%.*s%.*s\n", folder_size(path), path, (int)(end - at), (const char *)at);
    }
}

/* Returns the line of a copy at *at without its margin, and moves on. After the last line, the result is empty. */
static struct bytes next_line(const uint8_t **at, const uint8_t *end) {
    size_t margin = strlen(MARGIN);
    if ((size_t)(end - *at) < margin || memcmp(*at, MARGIN, margin) != 0) return (struct bytes){};
    const uint8_t *line = *at + margin, *newline = memchr(line, '\n', (size_t)(end - line));
    *at = newline ? newline + 1 : end;
    return bytes_of(line, (size_t)(*at - line));
}

/* Pushes the lines of the copy that begins at `at`. */
static struct bytes push_copy(lua_State *L, const uint8_t *at, const uint8_t *end) {
    size_t size;
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    for (struct bytes line; (line = next_line(&at, end)).size;) luaL_addlstring(&b, (const char *)line.data, line.size);
    luaL_pushresult(&b);
    const char *text = lua_tolstring(L, -1, &size);
    return bytes_of(text, size);
}

bool lua_bundle_push(lua_State *L, struct bytes text, const char *file) {
    const uint8_t *copy = find_copy(text, file);
    if (copy) push_copy(L, copy, text.data + text.size);
    return copy != nullptr;
}

bool lua_bundle_copy(struct bytes text, const char *file, struct buffer *out) {
    const uint8_t *at = find_copy(text, file);
    for (struct bytes line; at && (line = next_line(&at, text.data + text.size)).size;)
        buffer_append(out, line.data, line.size);
    return at != nullptr;
}

struct bytes lua_bundle_own(struct bytes text) {
    const uint8_t *first = find(text, HEADING);
    return first ? bytes_of(text.data, (size_t)(first - text.data)) : text;
}

int lua_bundle_require(lua_State *L, const char *path, struct bytes text, lua_bundle_compile *compile) {
    size_t size;
    const char *name = luaL_checklstring(L, 1, &size);
    char file[FILE_NAME_BYTES];
    if (!file_of_module(bytes_of(name, size), file))
        return luaL_error(
            L, "cannot require '%s': name a file in the same directory or below, as in require \"lib.keys\"", name);
    lua_settop(L, 1);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.required");
    if (lua_getfield(L, 2, file) == LUA_TLIGHTUSERDATA)
        return luaL_error(L, "cannot require '%s': it requires itself, or it failed to load before", name);
    if (!lua_isnil(L, -1)) return 1;
    const char *folder = lua_pushlstring(L, path, (size_t)folder_size(path));
    const char *chunk = lua_pushfstring(L, "=%s%s", folder, file);
    const uint8_t *copy = find_copy(text, file);
    if (!copy)
        return luaL_error(L,
                          "cannot require '%s': there is no file %s, or the name does not follow require in quotes%s",
                          name, chunk + 1, strstr(file, "/lua.lua") ? "; leave out \".lua\"" : "");
    lua_pushlightuserdata(L, nullptr); /* marks the file as being loaded */
    lua_setfield(L, 2, file);
    compile(L, chunk, push_copy(L, copy, text.data + text.size));
    lua_pushvalue(L, 1);
    lua_call(L, 1, 1);
    if (lua_isnil(L, -1)) lua_pushboolean(L, true);
    lua_pushvalue(L, -1);
    lua_setfield(L, 2, file);
    return 1;
}
