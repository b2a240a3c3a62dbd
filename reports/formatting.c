/*
 * Text for people: escaping, operations, and the atomic write of a file.
 *
 * Escaping decodes UTF-8 strictly. What a reader could not see or would be fooled by (control characters, bidirectional
 * overrides, broken bytes), and what XML forbids, is replaced by a visible sign.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "reports/console.h"
#include "reports/internal.h"

#define REPLACEMENT 0xFFFDu
#define TEXT_BYTES_MAX (32u << 10) /* one explanation or detail */

static struct arena texts;

const char *text_or(const char *text, const char *fallback) {
    return text && *text ? text : fallback;
}

struct bytes text_keep(struct buffer *b) {
    buffer_append(b, "", 1);
    struct bytes kept = bytes_of(arena_copy(&texts, b->data, b->size), b->size - 1);
    buffer_free(b);
    return kept;
}

const char *text_finish(struct buffer *b) {
    return (const char *)text_keep(b).data;
}

const char *text_printf(const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *text = xvformat(format, args);
    va_end(args);
    const char *kept = arena_copy(&texts, text, strlen(text) + 1);
    free(text);
    return kept;
}

void texts_free(void) {
    arena_free(&texts);
}

uint32_t utf8_take(struct bytes *b) {
    size_t size = utf8_size(*b), taken = size ? size : 1;
    uint32_t code = size > 1 ? b->data[0] & 0x7Fu >> size : b->data[0];
    for (size_t i = 1; i < size; i++) code = code << 6 | (b->data[i] & 0x3Fu);
    *b = bytes_of(b->data + taken, b->size - taken);
    return size ? code : REPLACEMENT;
}

static const char *entity(uint32_t c) {
    static const char marks[] = "&<>\"'";
    static const char *const names[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&#39;"};
    const char *mark = c && c < 0x80 ? strchr(marks, (int)c) : nullptr;
    return mark ? names[mark - marks] : nullptr;
}

bool character_misleads(uint32_t c) {
    if ((c >= 0x7F && c < 0xA0) || c == 0xFFFE || c == 0xFFFF) return true;
    return c == 0x061C || c == 0x200E || c == 0x200F || (c >= 0x202A && c <= 0x202E) || (c >= 0x2066 && c <= 0x2069);
}

static uint32_t made_visible(uint32_t c) {
    if (c < 0x20 && c != '\n' && c != '\t') return 0x2400 + c; /* the control pictures */
    return character_misleads(c) ? REPLACEMENT : c;
}

static void escape(struct buffer *out, struct bytes text) {
    while (text.size) {
        uint32_t c = utf8_take(&text);
        const char *named = entity(c);
        if (named)
            buffer_append(out, named, strlen(named));
        else
            utf8_put(out, made_visible(c));
    }
}

bool script_string(struct buffer *out, struct bytes text, size_t bytes_max) {
    buffer_append(out, "\"", 1);
    for (size_t start = out->size; text.size && out->size - start < bytes_max;) {
        uint32_t c = made_visible(utf8_take(&text));
        if (c == '"' || c == '\\') buffer_append(out, "\\", 1);
        if (c < 0x20 || c == '<')
            buffer_printf(out, "\\u%04x", c);
        else
            utf8_put(out, c);
    }
    buffer_printf(out, text.size ? "\u2026\"" : "\"");
    return text.size > 0;
}

/* The nearest place at or before `at` where a character begins. */
static size_t character_start(struct bytes text, size_t at) {
    while (at > 0 && (text.data[at] & 0xC0) == 0x80) at--;
    return at;
}

const char *html_clip(struct bytes text, size_t bytes_max) {
    struct buffer out = {};
    if (text.size <= bytes_max) {
        escape(&out, text);
    } else {
        size_t head = character_start(text, bytes_max * 2 / 3);
        size_t tail = character_start(text, text.size - bytes_max / 3);
        escape(&out, bytes_of(text.data, head));
        buffer_printf(&out, " <i class=cut>\u2026 %zu bytes more \u2026</i> ", tail - head);
        escape(&out, bytes_of(text.data + tail, text.size - tail));
    }
    return text_finish(&out);
}

const char *html(const char *text) {
    return html_clip(bytes_str(text_or(text, "")), TEXT_BYTES_MAX);
}

/* Quoted as in RFC 4180. A spreadsheet computes a cell that begins like a formula, even in quotes, unless an apostrophe
 * comes first. */
const char *csv_field(const char *text) {
    struct buffer plain = {}, out = {};
    char first = text[strspn(text, " \t\n")];
    if (first && strchr("=+-@", first)) buffer_printf(&plain, "'");
    console_escape(bytes_str(text), &plain);
    text = text_finish(&plain);
    if (!strpbrk(text, ",;\"\t\n")) return text; /* some spreadsheets also split at semicolons and tabs */
    for (; *text; text++) buffer_printf(&out, "%s%c", *text == '"' ? "\"" : "", *text);
    return text_printf("\"%s\"", text_finish(&out));
}

/* The micro-operations of a transaction, with what was read if that is known; nil for any other operation. */
static struct value op_micros(const struct history *h, uint32_t op) {
    bool read = h->status[op] == OP_OK && h->result[op].kind == VALUE_LIST;
    struct value list = read ? h->result[op] : h->argument[op];
    return h->f[op] == OP_TXN && list.kind == VALUE_LIST ? list : VALUE_OF_NIL;
}

/* Reads of a growing list differ at their ends. Printing all of each would take quadratic time. */
static void value_print_briefly(const struct history *h, struct value v, struct buffer *out) {
    enum { HEAD = 2, TAIL = 6, JSON_BYTES_MAX = 400 };
    if (v.kind == VALUE_JSON) {
        text_excerpt(history_text_bytes(h, v.string), JSON_BYTES_MAX, out);
        return;
    }
    if (v.kind != VALUE_LIST || v.size <= 2 * (HEAD + TAIL)) {
        history_value_print(h, v, out);
        return;
    }
    for (uint32_t i = 0; i < v.size; i++) {
        if (i == HEAD) {
            buffer_printf(out, ",\u2026 %u more \u2026", v.size - HEAD - TAIL);
            i = v.size - TAIL;
        }
        buffer_printf(out, i ? "," : "[");
        value_print_briefly(h, h->pool[v.first + i], out);
    }
    buffer_printf(out, "]");
}

static void micro_print(const struct history *h, struct value micro, struct buffer *out) {
    for (uint32_t i = 0; micro.kind == VALUE_LIST && i < micro.size; i++) {
        struct value v = h->pool[micro.first + i];
        if (i) buffer_printf(out, " ");
        if (v.kind == VALUE_STRING && i < 2) {
            struct bytes text = history_text_bytes(h, v.string);
            buffer_append(out, text.data, text.size);
        } else {
            value_print_briefly(h, v, out);
        }
    }
}

void op_print_briefly(const struct history *h, uint32_t op, struct buffer *out) {
    struct value micros = op_micros(h, op), argument = h->argument[op], result = h->result[op];
    for (uint32_t i = 0; i < micros.size; i++) {
        if (i) buffer_printf(out, "; ");
        micro_print(h, h->pool[micros.first + i], out);
    }
    if (micros.size) return;
    const char *name = history_function_name(h, h->f[op]);
    buffer_printf(out, "%s", name);
    if (h->key[op] != NO_STRING) {
        struct bytes key = history_text_bytes(h, h->key[op]);
        buffer_printf(out, " ");
        buffer_append(out, key.data, key.size);
    }
    if (argument.kind != VALUE_NIL) {
        buffer_printf(out, " ");
        value_print_briefly(h, argument, out);
    }
    bool only_changes = h->f[op] == OP_DELETE || strcmp(name, "acquire") == 0 || strcmp(name, "release") == 0;
    bool read_nothing = h->status[op] == OP_OK && argument.kind == VALUE_NIL && !only_changes;
    bool writes = h->f[op] == OP_WRITE || h->f[op] == OP_CAS || h->f[op] == OP_APPEND;
    bool repeats_argument = writes && history_value_equal(h, result, argument);
    if ((result.kind != VALUE_NIL && !repeats_argument) || read_nothing) {
        buffer_printf(out, " \u2192 ");
        value_print_briefly(h, result, out);
    }
}

int file_replace(const char *path, const struct buffer *content, struct error *e) {
    struct stat there;
    bool as_it_is = lstat(path, &there) == 0 && !S_ISREG(there.st_mode); /* a device, a pipe, a link */
    /* The pid alone is not unique, because a run may have its own PID namespace. */
    char *beside = as_it_is ? xstrdup(path) : xformat("%s.%d-%" PRIu64 ".tmp", path, getpid(), monotonic_ns());
    int failed = file_write(beside, bytes_of(content->data, content->size)) || (!as_it_is && rename(beside, path));
    if (failed) failed = error_set(e, "cannot write %s: %s", path, strerror(errno));
    if (failed && !as_it_is) unlink(beside);
    free(beside);
    return failed;
}
