/* Private to nemesis/streams: the reader of HTTP requests. */
#pragma once

#include "base/base.h"

struct request_heads { /* those that a piece of a stream has completed */
    uint32_t count;
    const char *method, *path; /* of the last one, without its query; valid until another is complete */
};

struct request_reader *request_reader_new(void);
void request_reader_free(struct request_reader *r); /* accepts NULL */
/* Reads the next piece of a stream. After bytes that are not HTTP/1, it tries again at the start of each later piece.
 * So it finds its place in a stream that it joins in the middle. */
struct request_heads request_reader_read(struct request_reader *r, struct bytes piece);
/* Call when the other end sends data. A reader that has not found its place yet then starts again. */
void request_reader_note_answer(struct request_reader *r);
