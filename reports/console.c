/* The filter below standard output and standard error. */
#include "reports/console.h"

#include <ctype.h>
#include <errno.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/random.h>
#include <unistd.h>

#include "reports/internal.h"
#include "reports/progress.h"

enum { MARK_BYTES = 16, ESCAPED_BYTES_MAX = 8, CHUNK_BYTES = 8192 };
#define COLUMNS_MIN 60u /* a narrower terminal breaks the lines itself */

/* How much of a command for a CI server the line has shown so far. */
enum position { AT_LINE_START, AFTER_FIRST_COLON, IN_TEXT, AFTER_HASH, AFTER_TWO_HASHES };

struct filter {
    enum position position;
    bool marked;              /* between two marks */
    uint8_t held[MARK_BYTES]; /* the start of a character or of a mark, whose rest has not been written yet */
    size_t held_size;
    int fd;
    FILE *stream;
};

static struct filter filters[2];
static char mark[MARK_BYTES + 1]; /* random, so that no text contains it; "" before console_open */

static enum position position_after(enum position at, uint32_t c) {
    if (c == '\n') return AT_LINE_START;
    if (c == '#') return at == AFTER_HASH || at == AFTER_TWO_HASHES ? AFTER_TWO_HASHES : AFTER_HASH;
    if (at == AFTER_TWO_HASHES && c < 0x80 && isalpha((int)c)) return at;
    /* GitHub skips Unicode's spaces, too, before it looks for the colons. */
    if (at == AT_LINE_START && (c == ' ' || c == '\t' || c >= 0x80)) return at;
    return at == AT_LINE_START && c == ':' ? AFTER_FIRST_COLON : IN_TEXT;
}

/*| @term escaping [commands/stored-runs]
 *| How harrow escapes [text from scenarios and systems](runs.md#text-in-logs) in its output.
 *|
 *| - Control characters except newline and tab appear in the form `\u001b`. So do characters that change the direction
 *|   of text.
 *| - A byte that is not valid UTF-8 appears as `\xff`, or in a printed command as `$'k=\377'`.
 *| - `::error::` at the start of a line appears as `:\u003aerror::`. `##[error]` and `##vso[` are escaped anywhere, as
 *|   in `##\u005berror]`.
 *| - A CSV cell that begins with `=`, `+`, `-` or `@` gets an apostrophe, as in `'=1+1`.
 *|
 *| Escaping does not change the values in JSON output. `harrow kv`, `harrow convert` and `harrow draw` write the exact
 *| bytes, unless their output goes to a terminal. */

/* Takes one character off the front of `text`. Returns the size of what it wrote for it. */
static size_t escape_character(struct filter *f, struct bytes *text, char out[ESCAPED_BYTES_MAX]) {
    const uint8_t *first = text->data;
    size_t size = utf8_size(*text);
    uint32_t c = utf8_take(text);
    bool command = (f->position == AFTER_FIRST_COLON && c == ':') || (f->position == AFTER_TWO_HASHES && c == '[');
    bool control = (c < 0x20 && c != '\n' && c != '\t') || character_misleads(c);
    f->position = position_after(f->position, c);
    if (size == 0) return (size_t)snprintf(out, ESCAPED_BYTES_MAX, "\\x%02x", *first);
    if ((command || control) && !f->marked) return (size_t)snprintf(out, ESCAPED_BYTES_MAX, "\\u%04x", (uint16_t)c);
    memcpy(out, first, size);
    return size;
}

void console_escape(struct bytes text, struct buffer *out) {
    struct filter f = {};
    char escaped[ESCAPED_BYTES_MAX];
    while (text.size) buffer_append(out, escaped, escape_character(&f, &text, escaped));
}

static bool is_incomplete(struct bytes held) {
    uint8_t first = held.data[0], last = held.data[held.size - 1];
    if (held.size < MARK_BYTES && memcmp(held.data, mark, held.size) == 0) return true;
    size_t needed = first < 0xC0 ? 1 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4;
    return held.size < needed && (held.size == 1 || (last & 0xC0) == 0x80);
}

/* Returns the size of what it wrote: at most MARK_BYTES * ESCAPED_BYTES_MAX. */
static size_t filter_byte(struct filter *f, uint8_t byte, char *out) {
    size_t size = 0;
    f->held[f->held_size++] = byte;
    struct bytes held = bytes_of(f->held, f->held_size);
    if (bytes_equal(held, bytes_of(mark, MARK_BYTES))) {
        f->marked = !f->marked;
        held.size = 0;
    }
    while (held.size && !is_incomplete(held)) size += escape_character(f, &held, out + size);
    memmove(f->held, held.data, held.size);
    f->held_size = held.size;
    return size;
}

static int write_all(int fd, const char *data, size_t size) {
    for (size_t done = 0; done < size;) {
        ssize_t written = write(fd, data + done, size - done);
        if (written < 0 && errno != EINTR) return -1;
        if (written > 0) done += (size_t)written;
    }
    return 0;
}

/* Allocates nothing, since it also prints that there is no memory. */
static ssize_t write_filtered(void *cookie, const char *data, size_t size) {
    struct filter *f = cookie;
    char chunk[CHUNK_BYTES + MARK_BYTES * ESCAPED_BYTES_MAX];
    progress_hide();
    for (size_t i = 0; i < size;) {
        size_t used = 0;
        while (i < size && used < CHUNK_BYTES) used += filter_byte(f, (uint8_t)data[i++], chunk + used);
        if (write_all(f->fd, chunk, used)) return 0;
    }
    if (f->position == AT_LINE_START) progress_resume();
    return (ssize_t)size;
}

static FILE *open_filtered(struct filter *f, int fd, int buffering) {
    f->fd = fd;
    f->stream = fopencookie(f, "w", (cookie_io_functions_t){.write = write_filtered});
    if (!f->stream) out_of_memory(sizeof *f);
    setvbuf(f->stream, nullptr, buffering, BUFSIZ);
    return f->stream;
}

void console_open(bool prints_data) {
    uint64_t random = 0;
    bool terminal = isatty(STDOUT_FILENO);
    if (getrandom(&random, sizeof random, GRND_NONBLOCK) != sizeof random) random = hash_u64((uintptr_t)&random);
    snprintf(mark, sizeof mark, "\033%015lx", random >> 4);
    if (terminal || !prints_data) stdout = open_filtered(&filters[0], STDOUT_FILENO, terminal ? _IOLBF : _IOFBF);
    stderr = open_filtered(&filters[1], STDERR_FILENO, _IONBF);
}

bool console_is_terminal(const FILE *stream) {
    return (stream == filters[0].stream && isatty(STDOUT_FILENO)) ||
           (stream == filters[1].stream && isatty(STDERR_FILENO));
}

size_t console_columns(size_t otherwise) {
    struct winsize window = {};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0 || !window.ws_col) return otherwise;
    return MAX(window.ws_col, COLUMNS_MIN);
}

const char *console_control(const char *sequence) {
    static char marked[2 * MARK_BYTES + 32];
    int size = snprintf(marked, sizeof marked, "%s%s%s", mark, sequence, mark);
    assert(size < (int)sizeof marked);
    return marked;
}
