/* Parses HTTP/1 requests with llhttp, the parser of Node.js. Debian 12 and Ubuntu have only its predecessor http-parser
 * as a library, whose callbacks are the same. */
#pragma once

#ifdef HAVE_LLHTTP
#include <llhttp.h>
typedef llhttp_t parser;
typedef llhttp_settings_t parser_callbacks;
#define PARSER_START(p, callbacks) llhttp_init(p, HTTP_REQUEST, callbacks)
#define PARSER_PAUSE(p) HPE_PAUSED
#define PARSER_READ(p, callbacks, text, size)                                                                          \
    (llhttp_execute(p, text, size) == HPE_OK ? (text) + (size) : llhttp_get_error_pos(p))
#define PARSER_STATUS(p) llhttp_get_errno(p)
#else
#include <http_parser.h>
typedef http_parser parser;
typedef http_parser_settings parser_callbacks;
#define PARSER_START(p, callbacks) http_parser_init(p, HTTP_REQUEST)
#define PARSER_PAUSE(p) (http_parser_pause(p, 1), 0)
#define PARSER_READ(p, callbacks, text, size) ((text) + http_parser_execute(p, callbacks, text, size))
#define PARSER_STATUS(p) HTTP_PARSER_ERRNO(p)
#endif
