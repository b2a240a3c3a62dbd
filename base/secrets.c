/* Keeps the secrets in a list that only grows; see the header. */
#include "base/secrets.h"

#include <ctype.h>
#include <stdatomic.h>

static struct secret {
    struct secret *next;
    size_t size;
    char value[];
} * _Atomic all;

void secrets_add(struct bytes value) {
    while (value.size && isspace(value.data[value.size - 1])) value.size--; /* as `echo | base64` adds */
    if (value.size < SECRET_BYTES_MIN) return;
    for (const struct secret *s = all; s; s = s->next)
        if (bytes_equal(bytes_of(s->value, s->size), value)) return;

    struct secret *s = xmalloc(sizeof *s + value.size);
    s->size = value.size;
    memcpy(s->value, value.data, value.size);
    for (s->next = all; !atomic_compare_exchange_weak(&all, &s->next, s);) continue;
}

static bool is_inside_word(const char *at) {
    return isalnum((unsigned char)at[-1]) && isalnum((unsigned char)at[0]);
}

void secrets_hide(char *text, size_t size) {
    char *end = text + size;
    for (const struct secret *s = all; s; s = s->next)
        for (char *at = text; (at = memmem(at, (size_t)(end - at), s->value, s->size)); at++)
            if (!(at > text && is_inside_word(at)) && !(at + s->size < end && is_inside_word(at + s->size)))
                memset(at, '*', s->size);
}
