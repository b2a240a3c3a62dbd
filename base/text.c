/* Formats the text of errors and messages. */
#include "base/text.h"

#include <stdio.h>

#include "base/secrets.h"

/* The text is built in a separate buffer, so that it can quote the error that it replaces. */
int error_set(struct error *e, const char *format, ...) {
    if (!e) return -1;
    char text[sizeof e->text];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    memcpy(e->text, text, sizeof text);
    return -1;
}

void string_append(char *text, size_t size, const char *format, ...) {
    size_t used = strlen(text);
    va_list args;
    va_start(args, format);
    vsnprintf(text + used, size - used, format, args);
    va_end(args);
}

struct error message_text(struct bytes text) {
    struct error out = {};
    struct buffer copy = {};
    text = secrets_hidden(text, &copy);
    char *to = out.text, *end = out.text + sizeof out.text - sizeof ESCAPED_NUL;
    for (size_t i = 0; i < text.size && to <= end; i++) {
        if (text.data[i])
            *to++ = (char)text.data[i];
        else
            to = stpcpy(to, ESCAPED_NUL);
    }
    buffer_free(&copy);
    return out;
}
