/* Turns bytes into the text of a message; see the header. */
#include "base/text.h"

struct error message_text(struct bytes text) {
    struct error out = {{0}};
    char *to = out.text, *end = out.text + sizeof out.text - sizeof ESCAPED_NUL;
    for (size_t i = 0; i < text.size && to <= end; i++) {
        if (text.data[i])
            *to++ = (char)text.data[i];
        else
            to = stpcpy(to, ESCAPED_NUL);
    }
    return out;
}
