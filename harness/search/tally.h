/* A tally counts, for each of many names, the runs in which something happened. It lives in memory that is shared with
 * workers that are forked later, because the names of one run may not fit into its pool_report. */
#pragma once

#include "base/json.h"

struct tally_row {
    const char *name; /* valid as long as the tally */
    uint64_t tried, happened;
    uint64_t lowest; /* of the values that tally_is_lowest has got, or UINT64_MAX */
};

struct tally;
struct tally *tally_new(uint32_t size_bytes); /* a name takes about 40 bytes more than its length */
void tally_free(struct tally *t);             /* t may be NULL */
/* Counts one run. Each group has its own names. Unless `log` is NULL, also appends the arguments to that array, so that
 * the record of a shard can repeat the call. */
void tally_count(struct tally *t, uint32_t group, const char *name, bool happened, json_t *log);
void tally_add(struct tally *t, uint32_t group, const char *name, uint64_t tried, uint64_t happened); /* no log */
/* Returns whether `value` is lower than all that the name has got so far. */
bool tally_is_lowest(struct tally *t, uint32_t group, const char *name, uint64_t value);
bool tally_has(const struct tally *t, uint32_t group, const char *name);
/* Reads an entry of such a log. Returns false if it is damaged. */
bool tally_read_entry(const json_t *entry, uint32_t *group, const char **name, bool *happened);
bool tally_is_full(const struct tally *t); /* some name did not fit, and was not counted */
/* Returns the rows of a group, sorted by name, so that the workers' timing does not show. The caller frees them. */
struct tally_row *tally_rows(const struct tally *t, uint32_t group, size_t *count);
