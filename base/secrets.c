/* Turns secrets into needles, and finds those in text.
 *
 * A needle is a piece of a secret: of the whole value, of a line, or of the value in a line, either as it is, or in
 * base64 or hex. The search does not know how a program has escaped the text. So each character of a needle matches
 * both itself and any escape that stands for it, and quotes and backslashes count on neither side. The needle of
 * `it's&more` is `its&more`, which finds `it'\''s&more`, `it%27s%26more` and `it&#39;s\u0026more`. */
#include "base/secrets.h"

#include <ctype.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "base/escapes.h"
#include "base/json_scanner.h"

#define SECRET_BYTES_MIN 4u  /* masking a value such as "1" or "on" would make logs unreadable */
#define WORD_BYTES_MAX 7u    /* so would masking a value such as "user" or "5432" inside other words and numbers */
#define NEEDLE_BYTES_MAX 48u /* this bounds the time of a search, and finds a long value that a program has cut */
#define HELD_BYTES_MAX 4096u /* of a stream; far more than the longest way to escape a needle */
#define LARGE_BYTES 4096u    /* all encodings of all lines of a larger file would make searches slow */
#define GAP_BYTES_MAX 64u    /* of quotes and the like, between the first two characters of a match */
#define LISTS 16384u

/* Settings have these values, and harrow reads them in the output of test runners and in reports of crashes. */
static const char *const common_words[] = {"true", "false",   "null",  "none",  "trace", "debug", "info",
                                           "warn", "warning", "error", "fatal", "panic", "test"};

static const char blanks[] = " \t\r\n";

enum needle_kind {
    NEEDLE_TEXT,
    NEEDLE_WORD,    /* matches only between other characters than letters and digits */
    NEEDLE_ENCODED, /* base64 or hex, which may have line breaks, blanks or colons anywhere */
};

/* A hash table by the first two bytes. Its lists only grow, so a search needs no lock. */
static struct needle {
    const struct needle *next;
    enum needle_kind kind;
    size_t size;
    bool has_escape; /* it has a % or an & */
    uint8_t text[NEEDLE_BYTES_MAX];
} *_Atomic needles[LISTS];
static atomic_bool begins_needle[256];
static atomic_bool has_needles;
static pthread_mutex_t adding = PTHREAD_MUTEX_INITIALIZER;

static bool is_in(uint8_t byte, const char *set) {
    return byte && strchr(set, byte);
}

static bool is_quoting(uint8_t byte) {
    return byte == '\\' || byte == '\'' || byte == '"' || byte == '\r';
}

static bool is_separator(uint8_t byte) {
    return byte == '\n' || byte == ' ' || byte == ':';
}

static size_t list_of(uint8_t first, uint8_t second) {
    return (first * 131u + second) % LISTS;
}

static void add_needle(struct bytes text, enum needle_kind kind) {
    assert(text.size >= 2 && text.size <= NEEDLE_BYTES_MAX);
    size_t list = list_of(text.data[0], text.data[1]);
    for (const struct needle *n = needles[list]; n; n = n->next)
        if (n->kind == kind && bytes_equal(bytes_of(n->text, n->size), text)) return;

    struct needle *n = xmalloc(sizeof *n);
    *n = (struct needle){needles[list], kind, text.size};
    memcpy(n->text, text.data, text.size);
    n->has_escape = memchr(n->text, '%', n->size) || memchr(n->text, '&', n->size);
    needles[list] = n;
    begins_needle[text.data[0]] = true;
    has_needles = true;
}

/* Moves an offset back to the start of its UTF-8 character. */
static size_t character_start(struct bytes text, size_t at) {
    for (int i = 0; i < 3 && at && at < text.size && (text.data[at] & 0xC0) == 0x80; i++) at--;
    return at;
}

/* The last piece of a long text overlaps the one before it, because a short piece would match other text. */
static void add_pieces(struct bytes text, enum needle_kind kind) {
    const size_t step = NEEDLE_BYTES_MAX - 3;
    for (size_t at = 0, end = 0; end < text.size; at = end) {
        if (at && text.size - at < step) at = character_start(text, text.size - step);
        end = text.size - at <= NEEDLE_BYTES_MAX ? text.size : character_start(text, at + NEEDLE_BYTES_MAX);
        add_needle(bytes_of(text.data + at, end - at), kind);
    }
}

/* In a longer text, 0, 1 or 2 bytes precede the value in its first group of three. Each case has another encoding. The
 * characters at its ends also depend on the neighbouring bytes, so they are left out. */
static void add_base64(struct bytes value) {
    uint8_t *shifted = xcalloc(value.size + 2, 1);
    char *text = xmalloc(BASE64_SIZE(value.size + 2));
    memcpy(shifted + 2, value.data, value.size);
    for (size_t before = 0; before < 3; before++) {
        size_t first = (before * 8 + 5) / 6, end = (before + value.size) * 8 / 6;
        base64_encode(bytes_of(shifted + 2 - before, before + value.size), text);
        add_pieces(bytes_of(text + first, end - first), NEEDLE_ENCODED);

        for (size_t i = first; i < end; i++) /* the alphabet for URLs */
            if (text[i] == '+' || text[i] == '/') text[i] = text[i] == '+' ? '-' : '_';
        add_pieces(bytes_of(text + first, end - first), NEEDLE_ENCODED);
    }
    free(shifted);
    free(text);
}

static void add_hex(struct bytes value, const char *digits) {
    char *text = xmalloc(2 * value.size);
    for (size_t i = 0; i < value.size; i++) {
        text[2 * i] = digits[value.data[i] >> 4];
        text[2 * i + 1] = digits[value.data[i] & 15];
    }
    add_pieces(bytes_of(text, 2 * value.size), NEEDLE_ENCODED);
    free(text);
}

static enum secret_coverage coverage_of(struct bytes text) {
    if (text.size < SECRET_BYTES_MIN) return SECRET_NOT_MASKED;
    if (text.size > WORD_BYTES_MAX) return SECRET_MASKED;
    for (size_t i = 0; i < sizeof common_words / sizeof *common_words; i++)
        if (strlen(common_words[i]) == text.size && !strncasecmp(common_words[i], (const char *)text.data, text.size))
            return SECRET_NOT_MASKED;

    size_t letters = 0, digits = 0;
    for (size_t i = 0; i < text.size; i++) {
        letters += isalpha(text.data[i]) != 0;
        digits += isdigit(text.data[i]) != 0;
    }
    return letters == text.size || digits == text.size ? SECRET_MASKED_AS_WORD : SECRET_MASKED;
}

static struct bytes trimmed(struct bytes text, const char *at_start, const char *at_end) {
    while (text.size && is_in(text.data[0], at_start)) text = bytes_of(text.data + 1, text.size - 1);
    while (text.size && is_in(text.data[text.size - 1], at_end)) text.size--;
    return text;
}

enum encodings { NO_ENCODING, ONLY_BASE64, BASE64_AND_HEX };

/* `bare` has room for the value. Returns the size of the copy. */
static size_t copy_without_quoting(struct bytes value, uint8_t *bare) {
    size_t size = 0;
    for (size_t i = 0; i < value.size; i++)
        if (!is_quoting(value.data[i])) bare[size++] = value.data[i];
    return size;
}

enum secret_coverage secret_coverage_of(struct bytes value) {
    uint8_t *bare = xmalloc(value.size + 1);
    size_t size = copy_without_quoting(trimmed(value, blanks, blanks), bare);
    enum secret_coverage coverage = coverage_of(bytes_of(bare, size));
    free(bare);
    return coverage;
}

static enum secret_coverage add_value(struct bytes value, enum encodings encodings) {
    if (!value.size) return SECRET_MASKED;
    uint8_t *bare = xmalloc(value.size);
    size_t size = copy_without_quoting(value, bare);

    enum secret_coverage coverage = coverage_of(bytes_of(bare, size));
    if (coverage != SECRET_NOT_MASKED) {
        add_pieces(bytes_of(bare, size), coverage == SECRET_MASKED ? NEEDLE_TEXT : NEEDLE_WORD);
        if (encodings != NO_ENCODING) add_base64(value);
        if (encodings == BASE64_AND_HEX) add_hex(value, "0123456789abcdef");
        if (encodings == BASE64_AND_HEX) add_hex(value, "0123456789ABCDEF");
    }
    free(bare);
    return coverage;
}

/* Returns the offset of the first byte from `at` on that is in the set, or the size of the text. */
static size_t find_any(struct bytes text, size_t at, const char *set) {
    while (at < text.size && !is_in(text.data[at], set)) at++;
    return at;
}

/* Adds the word or the quoted text after each = or :, as in "user=shop password=x", {"password": "x"} or
 * postgres://shop:x@db. */
static void add_fields(struct bytes line, enum encodings encodings) {
    for (size_t at = 0; (at = find_any(line, at, "=:") + 1) < line.size;) {
        while (at < line.size && is_in(line.data[at], " \t")) at++;
        const char quote[2] = {at < line.size && is_in(line.data[at], "'\"") ? (char)line.data[at++] : '\0'};
        size_t end = find_any(line, at, *quote ? quote : " \t=:,;&@");
        add_value(bytes_of(line.data + at, end - at), encodings);
        at = end;
    }
}

/* Adds a line, and what follows its key, as in KEY=value, `key: value` or `key value`. Returns the worse coverage. */
static enum secret_coverage add_line(struct bytes line, enum encodings encodings) {
    size_t key_end = find_any(line, 0, "=:");
    if (key_end == line.size) key_end = find_any(line, 0, " \t");
    enum secret_coverage of_line = add_value(line, encodings), of_value = SECRET_MASKED;
    if (key_end < line.size) {
        struct bytes rest = bytes_of(line.data + key_end + 1, line.size - key_end - 1);
        of_value = add_value(trimmed(rest, " \t'\"=", "'\",;"), encodings);
    }
    add_fields(line, encodings);
    return MAX(of_line, of_value);
}

static bool has_letter_or_digit(struct bytes text) {
    for (size_t i = 0; i < text.size; i++)
        if (isalnum(text.data[i]) || text.data[i] >= 0x80) return true;
    return false;
}

enum secret_coverage secrets_add(struct bytes value) {
    value = trimmed(value, blanks, blanks); /* `echo | base64` adds a newline */
    bool is_file = find_any(value, 0, "\n") < value.size;
    bool is_large = value.size > LARGE_BYTES;
    pthread_mutex_lock(&adding);
    enum secret_coverage coverage = add_value(value, is_large ? ONLY_BASE64 : BASE64_AND_HEX);
    for (size_t at = 0, end; at < value.size; at = end + 1) {
        end = find_any(value, at, "\n");
        struct bytes line = trimmed(bytes_of(value.data + at, end - at), blanks, blanks);
        if (!has_letter_or_digit(line)) continue; /* such as "}" or "-----" */
        enum secret_coverage of_line = add_line(line, is_large ? NO_ENCODING : BASE64_AND_HEX);
        if (is_file) coverage = MAX(coverage, of_line);
    }
    pthread_mutex_unlock(&adding);
    return coverage;
}

bool secrets_exist(void) {
    return has_needles;
}

struct search {
    struct bytes text;
    uint8_t *masked;  /* a copy of the text, which gets the asterisks */
    size_t last_line; /* the offset of the unfinished line at the end */
    size_t undecided; /* the first offset in that line at which a needle may match once more text follows */
    size_t begun;     /* the same for a needle of which SECRET_BYTES_MIN bytes have matched already */
    bool has_masked;
};

static struct escape escape_in(const struct search *s, size_t at) {
    return may_begin_escape(s->text.data[at]) ? escape_at(bytes_of(s->text.data + at, s->text.size - at))
                                              : (struct escape){};
}

/* Whether the text ends at this offset, or perhaps in the middle of an escape that begins there. */
static bool is_at_end(const struct search *s, size_t at) {
    return at == s->text.size || (s->text.size - at < ESCAPE_BYTES_MAX && may_begin_escape(s->text.data[at]));
}

/* Returns the end of a match that begins at `start`, or 0. A needle's % or & may have to match only that character of
 * "%25" or "&amp;", or the whole escape. `prefers_escapes` chooses, and the caller tries both. */
static size_t match(struct search *s, const struct needle *n, size_t start, bool prefers_escapes) {
    size_t at = start;
    for (size_t i = 0; i < n->size;) {
        if (start >= s->last_line && is_at_end(s, at)) s->undecided = MIN(s->undecided, start);
        if (start >= s->last_line && at == s->text.size && i >= SECRET_BYTES_MIN) s->begun = MIN(s->begun, start);
        if (at == s->text.size) return 0;

        uint8_t byte = s->text.data[at];
        struct escape e = escape_in(s, at);
        bool fits = e.value_size && e.value_size <= n->size - i && memcmp(e.value, n->text + i, e.value_size) == 0;
        if (fits && (prefers_escapes || byte != n->text[i])) {
            at += e.size;
            i += e.value_size;
        } else if (byte == n->text[i]) {
            at++;
            i++;
        } else if (i == 0) {
            return 0;
        } else if (e.size && !(byte == '\\' && s->text.data[at + 1] == n->text[i]) && /* as in the secret a\nb */
                   (!e.value_size || is_quoting(*e.value) || (n->kind == NEEDLE_ENCODED && is_separator(*e.value)))) {
            at += e.size;
        } else if (is_quoting(byte) || (n->kind == NEEDLE_ENCODED && is_separator(byte))) {
            at++;
        } else {
            return 0;
        }
    }
    return at;
}

/* The last character of an escape, as in "\nadmin" or "%20admin", does not continue a word. */
static bool is_whole_word(const struct search *s, size_t start, size_t end) {
    if (end < s->text.size && isalnum(s->text.data[end])) return false;
    for (size_t size = 2; size <= MIN(start, ESCAPE_BYTES_MAX); size++)
        if (escape_in(s, start - size).size == size) return true;
    return start == 0 || !isalnum(s->text.data[start - 1]);
}

static void try_needles(struct search *s, size_t start, uint8_t first, uint8_t second) {
    for (const struct needle *n = needles[list_of(first, second)]; n; n = n->next) {
        size_t end = match(s, n, start, true);
        if (!end && n->has_escape) end = match(s, n, start, false);
        if (!end || (n->kind == NEEDLE_WORD && !is_whole_word(s, start, end))) continue;

        s->has_masked = true;
        for (size_t at = start; at < end; at++)
            if (!is_in(s->text.data[at], "\r\n")) s->masked[at] = '*';
    }
}

/* The text from `start` to `at` stands for `first`. Tries each byte that may be the second of a match. */
static void try_after(struct search *s, size_t start, uint8_t first, size_t at) {
    for (size_t skipped = begins_needle[first]; skipped && at - start < GAP_BYTES_MAX; at += skipped) {
        if (start >= s->last_line && is_at_end(s, at)) s->undecided = MIN(s->undecided, start);
        if (at == s->text.size) return;

        uint8_t byte = s->text.data[at];
        struct escape e = escape_in(s, at);
        try_needles(s, start, first, byte);
        if (e.value_size) try_needles(s, start, first, *e.value);
        if (e.size && byte == '\\') try_needles(s, start, first, s->text.data[at + 1]);
        bool is_gap = e.size && (!e.value_size || is_quoting(*e.value) || is_separator(*e.value));
        skipped = is_gap ? e.size : is_quoting(byte) || is_separator(byte);
    }
}

static struct search search(struct bytes text, uint8_t *masked) {
    const uint8_t *newline = text.size ? memrchr(text.data, '\n', text.size) : nullptr;
    struct search s = {text, masked, newline ? (size_t)(newline + 1 - text.data) : 0, text.size, text.size};
    for (size_t at = 0; at < text.size; at++) {
        struct escape e = escape_in(&s, at);
        try_after(&s, at, text.data[at], at + 1);
        if (e.value_size == 1) try_after(&s, at, *e.value, at + e.size);
        if (e.value_size > 1) try_needles(&s, at, e.value[0], e.value[1]);
        if (at >= s.last_line && is_at_end(&s, at)) s.undecided = MIN(s.undecided, at);
    }
    return s;
}

struct bytes secrets_hidden(struct bytes text, struct buffer *copy) {
    if (!has_needles || !text.size) return text;
    copy->size = 0;
    buffer_append(copy, text.data, text.size);
    return search(text, copy->data).has_masked ? bytes_of(copy->data, copy->size) : text;
}

void secrets_mark(struct bytes text, uint8_t *marks) {
    if (has_needles) search(text, marks);
}

bool secrets_hide(void *text, size_t size) {
    struct buffer copy = {};
    bool has_masked = secrets_hidden(bytes_of(text, size), &copy).data != text;
    if (has_masked) memcpy(text, copy.data, size);
    buffer_free(&copy);
    return has_masked;
}

/* Masks what is between the quotes of a string. An escape or a character is masked as a whole, or not at all. */
static bool mask_json_string(struct bytes text, uint8_t *masked) {
    if (!search(text, masked).has_masked) return false;
    for (size_t at = 0, size; at < text.size; at += size) {
        struct bytes rest = bytes_of(text.data + at, text.size - at);
        size = *rest.data == '\\' ? MAX(escape_at(rest).size, 2) : MAX(utf8_size(rest), 1);
        size = MIN(size, rest.size);
        if (memcmp(rest.data, masked + at, size) != 0) memset(masked + at, '*', size);
    }
    return true;
}

struct bytes secrets_hidden_in_json(struct bytes json, struct buffer *copy) {
    if (!has_needles) return json;
    bool has_masked = false;
    copy->size = 0;
    buffer_append(copy, json.data, json.size);
    struct json_token t;
    for (struct bytes rest = json; json_next_token(&rest, &t);) {
        if (*t.text.data != '"' || t.text.size <= 2) continue;
        struct bytes inside = bytes_of(t.text.data + 1, t.text.size - 2);
        has_masked |= mask_json_string(inside, copy->data + (inside.data - json.data));
    }
    return has_masked ? bytes_of(copy->data, copy->size) : json;
}

static void drop_and_append(struct buffer *b, size_t dropped, struct bytes more) {
    if (dropped) memmove(b->data, b->data + dropped, b->size -= dropped);
    if (more.size) buffer_append(b, more.data, more.size);
}

/* The undecided text stays in the buffers even after it was returned, so that the rest of its secret is found. */
struct bytes secret_stream_pass(struct secret_stream *s, struct bytes piece, bool holds_nothing) {
    if (!has_needles) return piece;
    drop_and_append(&s->plain, s->decided, piece);
    drop_and_append(&s->masked, s->decided, piece);
    size_t from = s->returned - s->decided, size = s->plain.size;
    struct search found = search(bytes_of(s->plain.data, size), s->masked.data);
    if (holds_nothing && found.begun < size) memset(s->masked.data + found.begun, '*', size - found.begun);

    s->decided = size - found.undecided > HELD_BYTES_MAX ? size : found.undecided;
    s->returned = holds_nothing ? size : MAX(from, s->decided);
    return s->returned > from ? bytes_of(s->masked.data + from, s->returned - from) : (struct bytes){};
}

struct bytes secret_stream_plain(const struct secret_stream *s, struct bytes returned) {
    return bytes_of(s->plain.data + s->returned - returned.size, returned.size);
}

void secret_stream_free(struct secret_stream *s) {
    buffer_free(&s->plain);
    buffer_free(&s->masked);
    *s = (struct secret_stream){};
}
