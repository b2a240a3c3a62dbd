/* Names the failures that nodes log, and their exits, by the place in the program. crash_names.lua knows the reports of
 * each runtime. The wording of a name changes no verdict, unless the target file's `may_crash` matches it. */
#pragma once

#include "base/base.h"

struct crash_names;
struct third_party_target;

struct crash_name {        /* printable UTF-8, which lasts until the next call */
    const char *cause;     /* the same for each occurrence of a bug: without nodes, addresses and other values */
    const char *headline;  /* the place and the program's own message; "" if the log has no report */
    const char *stack;     /* a line for each of the top frames; may be "" */
    bool is_expected;      /* `may_crash` matches the cause or the headline, or a thread or task lost its connection */
    bool is_runtime_error; /* such as an index out of range or a failed assertion, which fewer faults excuse */
    bool is_network_error; /* the message says that a connection failed or timed out */
};

struct exit_evidence {
    struct bytes log;      /* the end of what the process printed */
    struct bytes failure;  /* the log from a failure on, if one came just before the exit */
    const char *last_line; /* of the log, or else a description of the signal */
    const char *signal;    /* the name of a crash's signal, or NULL */
    struct exit_frame {
        const char *function, *file, *object; /* each may be "" */
        uint64_t line, offset;
    } *frames;
    size_t frames_count;
};

typedef void word_filter(const char *text, struct buffer *out); /* prints the words that are no numbers or ids */
struct crash_names *crash_names_new(const struct third_party_target *t, word_filter *filter); /* t may be NULL */
void crash_names_free(struct crash_names *n);                                                 /* accepts NULL */
struct crash_name crash_name_failure(struct crash_names *n,
                                     struct bytes log); /* which begins with the failure's line */
struct crash_name crash_name_exit(struct crash_names *n, const struct exit_evidence *x);
