/* Masks the values that a target file has declared secret. harrow calls these functions where text of the system under
 * test enters, before anything cuts or stores it, so that no message or page can quote a secret later.
 *
 * Masking replaces bytes with asterisks. It keeps the size of a text, and its lines. The secrets hold for the whole
 * process, and any thread may call these functions. Without secrets, they cost nothing. */
#pragma once

#include "base/base.h"

enum secret_coverage {
    SECRET_MASKED,
    SECRET_MASKED_AS_WORD, /* it is a short word or number, or a file with one; not masked inside a longer word */
    SECRET_NOT_MASKED,     /* it is too short or too common, or a file with such a value */
};

/* Adds a value, its lines, and the values in lines such as KEY=value. */
enum secret_coverage secrets_add(struct bytes value);
enum secret_coverage secret_coverage_of(struct bytes value); /* of the whole value, without adding it */
bool secrets_exist(void);

bool secrets_hide(void *text, size_t size); /* returns whether it has masked anything */
/* Returns the text itself if it has no secret, or else a masked copy in `copy`, which the caller frees. */
struct bytes secrets_hidden(struct bytes text, struct buffer *copy);
/* The same for valid JSON, which stays valid: only its strings are masked. */
struct bytes secrets_hidden_in_json(struct bytes json, struct buffer *copy);
/* Leaves the text as it is. Sets the bytes of `marks` to '*' at the offsets that masking would replace. */
void secrets_mark(struct bytes text, uint8_t *marks);

/* Masks output that arrives in pieces. It holds back the end of an unfinished line if a secret may begin there. */
struct secret_stream { /* zero-initialise */
    struct buffer plain, masked;
    size_t returned, decided; /* offsets in both; no secret that begins before `decided` is incomplete */
};
/* Returns the masked text that is ready, which is valid until the next call. With `holds_nothing`, as when the program
 * has ended, that is all of it, and the beginning of a secret at its end is masked, too. More text may still follow. */
struct bytes secret_stream_pass(struct secret_stream *s, struct bytes piece, bool holds_nothing);
/* Takes the latest result, if there are secrets and it is not empty. Returns it as it was before masking. */
struct bytes secret_stream_plain(const struct secret_stream *s, struct bytes returned);
void secret_stream_free(struct secret_stream *s);
