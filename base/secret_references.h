/* Replaces secrets with references in a text that harrow stores and must run again, such as a target file or a
 * scenario. Masking (secrets.h) would lose the values. A reference has one of three forms:
 *
 *   <harrow-secret:db/password>      the value of that secret, as it is written in a Lua string
 *   <harrow-secret:db/url:14:9>      the 9 bytes at offset 14 of that, such as the password of a URL
 *   <harrow-secret:target#2>         the second other spelling of any secret in the text "target", such as base64
 *
 * Whatever masking would hide becomes a reference, and resolving the references gives the same bytes again. The first
 * two forms need only the secrets. For the third, the original text must have been concealed with the same set. */
#pragma once

#include "base/base.h"

struct secret_set { /* zero-initialise */
    struct named_secret {
        char *name;
        struct buffer text; /* what the reference stands for */
        bool is_spelling;   /* it has the third form */
        bool is_distinct;   /* it is long enough to be concealed inside other words */
    } *items;
    size_t count, capacity;
};

/* The caller also passes the value to secrets_add. Characters that a reference cannot have become _ in the name. */
void secret_set_add(struct secret_set *s, const char *name, struct bytes value);
const struct named_secret *secret_set_find(const struct secret_set *s, const char *name); /* or NULL */
void secret_set_free(struct secret_set *s);

/* Appends the text with references to `out`. `label` names the text. The words in `kept`, which is NULL or ends with
 * NULL, stay as they are. An empty set conceals nothing. */
void secrets_conceal(struct secret_set *s, const char *label, struct bytes text, const char *const *kept,
                     struct buffer *out);
bool has_secret_reference(struct bytes text);
/* Returns the name in the first reference that the set cannot resolve, which the caller frees, or NULL. */
char *secrets_first_missing(const struct secret_set *s, struct bytes text);
/* Appends the text with values to `out`. No secret may be missing. */
void secrets_resolve(const struct secret_set *s, struct bytes text, struct buffer *out);
