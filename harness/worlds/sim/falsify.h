/* Changes the bytes of a message for the fault `lie`. It knows only the message's layout, and not its protocol. */
#pragma once

#include "targets/protocols/layout.h"

enum lie {
    /* Of a number or a flag. */
    LIE_PLUS_ONE,
    LIE_MINUS_ONE,
    LIE_ZERO,
    LIE_HUGE,
    LIE_EARLIER, /* also of a payload, or of the whole message */
    /* Of a payload. */
    LIE_CHANGED,
    LIE_EMPTY,
    /* These leave the bytes as they are. */
    LIE_WITHHELD,
    LIE_REPEATED,
    LIES,
};

struct laid_message {
    struct buffer bytes;
    struct message_layout layout;
};

struct falsehood {
    enum lie how;
    const char *field;
    uint64_t random;                    /* decides which part of a payload changes, and how */
    const struct laid_message *earlier; /* of the same kind; NULL if there is none */
    struct bytes censored;              /* with LIE_WITHHELD: the request to take out of a batch */
};

const struct field_position *layout_find(const struct message_layout *l, const char *name); /* or NULL */
/* Changes the field if the message has it, and keeps its checksum valid. The layout is then outdated, and the message
 * may be malformed. No request of a client is changed or made up. */
void falsify(struct laid_message *m, const struct falsehood *lie);
/* Appends how two messages of one kind differ, as in "view is 3, not 2". */
void print_difference(const struct laid_message *lie, const struct laid_message *truth, struct buffer *out);
