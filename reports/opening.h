/* The opening of a failure's page: what is known about the cause, and the events around the offending operations, in
 * about a screenful. opening.c chooses operations, faults and changes of roles, and opening_lines.c the log lines. */
#pragma once

#include "base/cluster.h"
#include "reports/internal.h"

struct opening {
    const struct view *v;
    struct span failure; /* of the offending operations, or the moment at which the failure became visible */
    uint64_t from_ns;    /* where the story begins */
    struct opening_row {
        uint64_t time_ns;
        size_t order; /* of rows with the same time */
        uint8_t node;
        const char *class, *html;
    } * rows;
    size_t count, capacity;
    struct buffer notes; /* HTML: what was left out or guessed */
};

void opening_add(struct opening *o, uint64_t time_ns, uint8_t node, const char *class, const char *html);
void opening_add_lines(struct opening *o);
