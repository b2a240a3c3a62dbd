/* Formats parts of messages without allocating. */
#pragma once

#include "history/history.h"

/* A part of a message. It is returned by value, so that a whole sentence can be one format string:
 *
 *     buffer_printf(out, "%s was read after %s", show_value(h, v).text, show_duration(ns).text);
 *
 * The text lives until the end of the statement. Long strings and lists are cut, so two values always fit. */
struct phrase {
    char text[6144];
};
struct phrase show(const char *format, ...) PRINTF_LIKE(1, 2);
struct phrase show_duration(uint64_t ns); /* `1.2 s`, `35 ms` */
