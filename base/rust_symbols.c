/* A symbol is "_R" and a path, in a grammar in which a letter says what follows. For example, _RNvCs1_2kv4main is a
 * nested name (N) of a value (v): the crate (C) "kv", with the disambiguator s1_, and then "main".
 *
 * Parts that the name leaves out are read with `out` set to NULL. A reference (B) to an earlier part is followed only
 * when it is written, so the limits on the depth and on the name also bound the time. */
#include "base/rust_symbols.h"

#include <ctype.h>

#include "base/base.h"

enum { DEPTH_MAX = 200, NAME_BYTES_MAX = 1024 }; /* compilers stay far below; a damaged symbol may refer to itself */

struct parser {
    struct reader reader;
    unsigned depth;
    size_t first_crate_offset; /* of its identifier, or 0 */
};

static void read_part(struct parser *p, struct buffer *out);

static int peek(const struct parser *p) {
    return !p->reader.failed && p->reader.offset < p->reader.size ? p->reader.data[p->reader.offset] : 0;
}

static bool accept_letter(struct parser *p, int letter) {
    return peek(p) == letter && read_u8(&p->reader);
}

static void put(struct buffer *out, const char *text) {
    if (out) buffer_printf(out, "%s", text);
}

/* "_" is 0. Otherwise, the digits in base 62 before the "_" give the number minus 1. */
static size_t read_number(struct parser *p) {
    if (accept_letter(p, '_')) return 0;
    size_t number = 0;
    for (int c; (c = read_u8(&p->reader)) != '_' && !p->reader.failed;)
        number = 62 * number + (size_t)(isdigit(c) ? c - '0' : islower(c) ? c - 'a' + 10 : c - 'A' + 36);
    return number + 1;
}

static void skip_number_after(struct parser *p, int letter) {
    if (accept_letter(p, letter)) read_number(p);
}

/* An identifier that is not ASCII (u) stays in Punycode. */
static void read_identifier(struct parser *p, struct buffer *out) {
    size_t size = 0;
    skip_number_after(p, 's');
    accept_letter(p, 'u');
    if (!isdigit(peek(p))) p->reader.failed = true;
    if (!accept_letter(p, '0'))
        while (isdigit(peek(p)) && size <= p->reader.size) size = 10 * size + (size_t)(read_u8(&p->reader) - '0');
    accept_letter(p, '_');
    const uint8_t *text = reader_take(&p->reader, size);
    if (out && text) buffer_append(out, text, size);
}

static void follow_reference(struct parser *p, struct buffer *out) {
    struct parser earlier = *p;
    earlier.reader.offset = read_number(p);
    if (earlier.reader.offset >= p->reader.offset) p->reader.failed = true;
    if (!out || p->reader.failed) return;
    read_part(&earlier, out);
    p->reader.failed = earlier.reader.failed;
}

/* A placeholder, a reference, or the letter of a type and a value in hexadecimal. */
static void skip_constant(struct parser *p) {
    if (accept_letter(p, 'p')) return;
    read_u8(&p->reader);
    read_number(p);
}

/* Skips generic arguments, parameters or the elements of a tuple. */
static void skip_list(struct parser *p) {
    while (!accept_letter(p, 'E') && !p->reader.failed) {
        if (accept_letter(p, 'L'))
            read_number(p);
        else if (accept_letter(p, 'K'))
            skip_constant(p);
        else
            read_part(p, nullptr);
    }
}

static void skip_function_type(struct parser *p) {
    skip_number_after(p, 'G');
    accept_letter(p, 'U');
    if (accept_letter(p, 'K') && !accept_letter(p, 'C')) read_identifier(p, nullptr);
    skip_list(p);
    read_part(p, nullptr);
}

static void skip_trait_object(struct parser *p) {
    skip_number_after(p, 'G');
    while (!accept_letter(p, 'E') && !p->reader.failed) {
        if (accept_letter(p, 'p')) read_identifier(p, nullptr); /* an associated type */
        read_part(p, nullptr);
    }
    skip_number_after(p, 'L');
}

static void skip_unnamed_type(struct parser *p, int letter) {
    switch (letter) {
    case 'A':
        read_part(p, nullptr);
        skip_constant(p);
        break;
    case 'R':
    case 'Q': skip_number_after(p, 'L'); /* fall through */
    case 'S':
    case 'P':
    case 'O': read_part(p, nullptr); break;
    case 'T': skip_list(p); break;
    case 'F': skip_function_type(p); break;
    case 'D': skip_trait_object(p); break;
    default: p->reader.failed |= !islower(letter); /* a small letter is a primitive type */
    }
}

static void read_nested_name(struct parser *p, struct buffer *out) {
    int kind = read_u8(&p->reader);
    read_part(p, out);
    put(out, kind == 'C' ? "::{{closure}}" : kind == 'S' ? "::{{shim}}" : "::");
    read_identifier(p, kind == 'C' || kind == 'S' ? nullptr : out);
}

/* M is an `impl` of a type, X one of a trait for a type, and Y a default method of a trait. */
static void read_impl(struct parser *p, int letter, struct buffer *out) {
    if (letter != 'Y') { /* the module that has it */
        skip_number_after(p, 's');
        read_part(p, nullptr);
    }
    put(out, letter == 'M' ? "" : "<");
    read_part(p, out);
    if (letter == 'M') return;
    put(out, " as ");
    read_part(p, out);
    put(out, ">");
}

/* Reads a path or a type. */
static void read_part(struct parser *p, struct buffer *out) {
    if (p->depth == DEPTH_MAX || (out && out->size > NAME_BYTES_MAX)) p->reader.failed = true;
    int letter = read_u8(&p->reader);
    if (p->reader.failed) return;
    p->depth++;
    switch (letter) {
    case 'C':
        if (!p->first_crate_offset) p->first_crate_offset = p->reader.offset;
        read_identifier(p, out);
        break;
    case 'N': read_nested_name(p, out); break;
    case 'M':
    case 'X':
    case 'Y': read_impl(p, letter, out); break;
    case 'B': follow_reference(p, out); break;
    case 'I':
        read_part(p, out);
        skip_list(p);
        break;
    default: put(out, "_"); skip_unnamed_type(p, letter);
    }
    p->depth--;
}

static struct parser parser_of(const char *symbol) {
    bool is_rust = strncmp(symbol, "_R", 2) == 0 && symbol[2] && strchr("NI", symbol[2]);
    const char *path = is_rust ? symbol + 2 : "";
    return (struct parser){{(const uint8_t *)path, strlen(path)}};
}

static char *text_of(struct parser *p, void (*read)(struct parser *, struct buffer *)) {
    struct buffer text = {};
    read(p, &text);
    char *result = p->reader.failed ? nullptr : xstrdup(buffer_text(&text));
    buffer_free(&text);
    return result;
}

char *rust_symbol_name(const char *symbol) {
    struct parser p = parser_of(symbol);
    return text_of(&p, read_part);
}

char *rust_symbol_crate(const char *symbol) {
    struct parser whole = parser_of(symbol), crate = whole;
    read_part(&whole, nullptr);
    crate.reader.offset = whole.first_crate_offset;
    return whole.first_crate_offset ? text_of(&crate, read_identifier) : nullptr;
}
