/* The kinds of failed operations that harrow treats differently. An error gets its kind once, where it enters: from the
 * code that raises it, or from history_error_kind if a user wrote its text. Everything else decides by the kind. */
#pragma once

#include <stdint.h>

/* Runs store these numbers, so add new kinds at the end. */
enum error_kind : uint8_t {
    ERROR_OTHER,        /* also if there is no error */
    ERROR_MISMATCH,     /* the system answered that a comparison did not match */
    ERROR_WRONG_STEP,   /* the target can never execute a step of the transaction */
    ERROR_NO_SUCH_STEP, /* a target file lacks a step; unlike a wrong step, this does not end the run */
    ERROR_TARGET_FILE,  /* a bug in the target file; the message starts with TARGET_FILE_ERROR */
    ERROR_LIST_FULL,    /* the bundled store refused an append, because the list has reached its limit */
    ERROR_EMPTY,        /* the system answered that a queue is empty */
    ERROR_OLD_EVENT,    /* a watch got an event that was not newer than the one before */
    ERROR_UNDECODABLE,  /* the system answered, but the target file could not decode the answer */
    ERROR_KINDS
};

#define TARGET_FILE_ERROR "mistake in "
