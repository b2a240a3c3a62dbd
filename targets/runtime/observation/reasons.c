/* Shortens the reason that a function of a target file gives for a failure, which is often the whole standard error of
 * a program. Java and Go print the cause in the first line, and Python in the last, so both ends stay. */
#include "targets/runtime/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/secrets.h"

#define LOG_NAME "target.log"
#define HEAD_BYTES_MAX 100u
#define TAIL_BYTES_MAX 240u
#define WHOLE_BYTES_MAX 380u /* a shortened text is about as long */
#define KEPT_BYTES_MAX                                                                                                 \
    (1024u << 10) /* for each state, since a poller may fail with a new text several times a second */

/* Appends the text to the log, unless it is the same as last time. Returns whether the log has it. */
static bool keep_whole(struct state *s, struct bytes text) {
    const char *folder = s->cluster ? s->cluster->commands.log_folder : nullptr;
    uint64_t hash = hash_bytes(text, 0);
    if (s->kept_bytes && hash == s->kept_hash) return true;
    if (!folder || s->kept_bytes >= KEPT_BYTES_MAX) return false;

    char *path = xformat("%s/" LOG_NAME, folder);
    FILE *log = fopen(path, "ae");
    free(path);
    bool written = log && fwrite(text.data, text.size, 1, log) == 1 && fputs("\n\n", log) >= 0;
    if (file_close(log) || !written) return false;
    s->kept_hash = hash;
    s->kept_bytes += text.size;
    return true;
}

static bool continues_character(uint8_t byte) {
    return (byte & 0xc0) == 0x80;
}

/* Returns the first line, or its beginning. */
static struct bytes head_of(struct bytes text) {
    const uint8_t *newline = memchr(text.data, '\n', HEAD_BYTES_MAX);
    size_t size = newline ? (size_t)(newline - text.data) : HEAD_BYTES_MAX;
    while (size && continues_character(text.data[size])) size--;
    return bytes_of(text.data, size);
}

/* Returns the last whole lines that fit, or the end of the last line. */
static struct bytes tail_of(struct bytes text) {
    const uint8_t *end = text.data + text.size, *begin = end - TAIL_BYTES_MAX;
    const uint8_t *newline = memchr(begin, '\n', TAIL_BYTES_MAX);
    if (newline) begin = newline;
    while (begin < end && continues_character(*begin)) begin++;
    return bytes_of(begin, (size_t)(end - begin));
}

struct error reason_on_top(lua_State *L) {
    size_t size;
    const char *data = lua_tolstring(L, -1, &size);
    while (size && (data[size - 1] == '\n' || data[size - 1] == '\r')) size--;
    struct bytes text = bytes_of(data, size);
    if (size <= WHOLE_BYTES_MAX) return message_text(text);

    struct error out;
    struct buffer copy = {};
    text = secrets_hidden(text, &copy);
    error_set(&out, "%s [...]%s%s", message_text(head_of(text)).text, message_text(tail_of(text)).text,
              keep_whole(state_of(L), text) ? " (the run's " LOG_NAME " has the whole text)" : "");
    buffer_free(&copy);
    return out;
}
