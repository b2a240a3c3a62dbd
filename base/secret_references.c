/* Turns secrets into references and back; see the header. */
#include "base/secret_references.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/secrets.h"

#define OPENING "<harrow-secret:"
#define NAME_BYTES_MAX 800u /* Kubernetes allows 63 bytes for a namespace, and 253 each for a name and a key */

static bool is_name_byte(uint8_t byte) {
    return isalnum(byte) || (byte && strchr("_./#-", byte));
}

static char *plain_name(const char *name) {
    char *plain = xformat("%.*s", (int)NAME_BYTES_MAX, *name ? name : "_");
    for (char *at = plain; *at; at++)
        if (!is_name_byte((uint8_t)*at) || *at == '#') *at = '_';
    return plain;
}

static struct bytes text_of(const struct named_secret *n) {
    return bytes_of(n->text.data, n->text.size);
}

static const struct named_secret *find(const struct secret_set *s, struct bytes name) {
    for (size_t i = 0; i < s->count; i++)
        if (bytes_equal(bytes_str(s->items[i].name), name)) return &s->items[i];
    return nullptr;
}

const struct named_secret *secret_set_find(const struct secret_set *s, const char *name) {
    return find(s, bytes_str(name));
}

static struct named_secret *add(struct secret_set *s, char *name) {
    ARRAY_ROOM(s->items, s->count, s->capacity);
    s->items[s->count] = (struct named_secret){name};
    return &s->items[s->count++];
}

/* Masking does not count these bytes at the ends of a value. */
static bool is_margin(uint8_t byte) {
    return byte && strchr(" \t\r\n\\'\"", byte);
}

/* Uses the escapes of base/lua/literal.lua, so that a translation has the value in exactly this form. */
static void append_as_lua(struct buffer *out, struct bytes value) {
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte == '"' || byte == '\\' || byte == '\n')
            buffer_printf(out, "\\%c", byte == '\n' ? 'n' : byte);
        else if (iscntrl(byte))
            buffer_printf(out, "\\%0*d", i + 1 < value.size && isdigit(value.data[i + 1]) ? 3 : 1, byte);
        else
            buffer_append(out, &byte, 1);
    }
}

void secret_set_add(struct secret_set *s, const char *name, struct bytes value) {
    while (value.size && is_margin(value.data[0])) value = bytes_of(value.data + 1, value.size - 1);
    while (value.size && is_margin(value.data[value.size - 1])) value.size--;
    char *unique = plain_name(name);
    while (secret_set_find(s, unique)) { /* as for "a b" and "a_b" */
        char *longer = xformat("%s_", unique);
        free(unique);
        unique = longer;
    }

    struct named_secret *n = add(s, unique);
    n->is_distinct = secret_coverage_of(value) == SECRET_MASKED;
    append_as_lua(&n->text, value);
}

void secret_set_free(struct secret_set *s) {
    for (size_t i = 0; i < s->count; i++) {
        free(s->items[i].name);
        buffer_free(&s->items[i].text);
    }
    free(s->items);
    *s = (struct secret_set){};
}

/* Returns the offset of the first occurrence from `at` on, or the size of the text. */
static size_t offset_of(struct bytes text, size_t at, struct bytes part) {
    const uint8_t *found = at < text.size ? memmem(text.data + at, text.size - at, part.data, part.size) : nullptr;
    return found ? (size_t)(found - text.data) : text.size;
}

struct reference {
    size_t start, end; /* in the text; both are its size if there is no further reference */
    struct bytes name;
    size_t offset, size; /* in the secret */
};

/* Reads ":NUMBER". A number that is too large for any secret is none. */
static bool read_number(struct bytes text, size_t *at, size_t *number) {
    if (*at + 1 >= text.size || text.data[*at] != ':' || !isdigit(text.data[*at + 1])) return false;
    for (++*at, *number = 0; *at < text.size && isdigit(text.data[*at]) && *number < UINT32_MAX; ++*at)
        *number = *number * 10 + (size_t)(text.data[*at] - '0');
    return true;
}

static struct reference next_reference(struct bytes text, size_t from) {
    for (; (from = offset_of(text, from, bytes_str(OPENING))) < text.size; from++) {
        size_t name = from + strlen(OPENING), at = name;
        while (at < text.size && is_name_byte(text.data[at])) at++;
        struct reference r = {from, .name = bytes_of(text.data + name, at - name), .size = SIZE_MAX};
        if (read_number(text, &at, &r.offset) && !read_number(text, &at, &r.size)) continue;
        r.end = at + 1;
        if (r.name.size && at < text.size && text.data[at] == '>') return r;
    }
    return (struct reference){text.size, text.size};
}

bool has_secret_reference(struct bytes text) {
    return next_reference(text, 0).start < text.size;
}

/* Returns a byte for each byte of the text, which is not 0 for those to conceal. The caller frees them. */
static uint8_t *mark_secrets(const struct secret_set *s, struct bytes text) {
    uint8_t *marks = xcalloc(text.size + 1, 1);
    secrets_mark(text, marks);
    for (size_t i = 0; i < s->count; i++) { /* masking does not know Lua's decimal escapes, such as \9 for a tab */
        struct bytes value = text_of(&s->items[i]);
        if (!s->items[i].is_distinct || !value.size) continue;
        for (size_t at = 0; (at = offset_of(text, at, value)) < text.size; at += value.size)
            memset(marks + at, '*', value.size);
    }
    for (struct reference r = {}; (r = next_reference(text, r.end)).start < text.size;)
        memset(marks + r.start, 0, r.end - r.start);
    return marks;
}

/* Numbers the spellings of each text in the order of their first occurrence, whatever other texts the set has seen. */
static void add_spelling(struct secret_set *s, const char *label, struct bytes spelling) {
    for (size_t number = 1;; number++) {
        char *name = xformat("%s#%zu", label, number);
        const struct named_secret *known = secret_set_find(s, name);
        if (!known) {
            struct named_secret *n = add(s, name);
            n->is_spelling = true;
            buffer_append(&n->text, spelling.data, spelling.size);
            return;
        }
        free(name);
        if (bytes_equal(text_of(known), spelling)) return;
    }
}

/* Returns the shortest secret that contains the bytes, so the whole of one if possible, or NULL. */
static const struct named_secret *find_container(const struct secret_set *s, struct bytes part) {
    const struct named_secret *best = nullptr;
    for (const struct named_secret *n = s->items; n < s->items + s->count; n++) {
        if (n->is_spelling || offset_of(text_of(n), 0, part) == n->text.size) continue;
        if (!best || n->text.size < best->text.size ||
            (n->text.size == best->text.size && strcmp(n->name, best->name) < 0))
            best = n;
    }
    return best;
}

static void append_reference(struct secret_set *s, const char *label, struct bytes part, struct buffer *out) {
    const struct named_secret *n = find_container(s, part);
    if (!n) { /* the first text with this spelling names it, since a later one may be derived and never be read again */
        add_spelling(s, label, part);
        for (n = s->items; !bytes_equal(text_of(n), part);) n++;
    }
    if (n->text.size == part.size)
        buffer_printf(out, OPENING "%s>", n->name);
    else
        buffer_printf(out, OPENING "%s:%zu:%zu>", n->name, offset_of(text_of(n), 0, part), part.size);
}

static bool is_among(struct bytes word, const char *const *words) {
    while (words && *words && !bytes_equal(word, bytes_str(*words))) words++;
    return words && *words;
}

void secrets_conceal(struct secret_set *s, const char *label, struct bytes text, const char *const *kept,
                     struct buffer *out) {
    uint8_t *marks = s->count ? mark_secrets(s, text) : xcalloc(text.size + 1, 1);
    char *plain = plain_name(label);
    for (size_t at = 0, end = 0; at < text.size; at = end) {
        while (end < text.size && marks[end] == marks[at]) end++;
        struct bytes part = bytes_of(text.data + at, end - at);
        if (marks[at] && !is_among(part, kept))
            append_reference(s, plain, part, out);
        else
            buffer_append(out, part.data, part.size);
    }
    free(plain);
    free(marks);
}

char *secrets_first_missing(const struct secret_set *s, struct bytes text) {
    for (struct reference r = {}; (r = next_reference(text, r.end)).start < text.size;)
        if (!find(s, r.name)) return xformat("%.*s", (int)r.name.size, (const char *)r.name.data);
    return nullptr;
}

void secrets_resolve(const struct secret_set *s, struct bytes text, struct buffer *out) {
    for (size_t at = 0; at < text.size;) {
        struct reference r = next_reference(text, at);
        if (r.start > at) buffer_append(out, text.data + at, r.start - at);
        if (r.start == text.size) break;

        const struct named_secret *n = find(s, r.name);
        assert(n);
        if (r.offset < n->text.size) /* a secret that has changed may be shorter */
            buffer_append(out, n->text.data + r.offset, MIN(r.size, n->text.size - r.offset));
        at = r.end;
    }
}
