/* Declares what the files of merge/ share. */
#pragma once

#include "harness/search/merge/merge.h"

struct record {
    char *folder, *path;
    json_t *header;  /* NULL if it cannot be read */
    char *job;       /* equal for the shards of one job; NULL without a header */
    uint64_t number; /* 1 to the job's count */
    uint64_t lines;
    bool complete;
};

struct records {
    struct record *all;
    size_t count, capacity;
    const json_t *header;   /* of the job with the most records */
    uint64_t shards;        /* how many that job has */
    struct record **chosen; /* for each of its shards, the record to merge, or NULL */
    json_t *summary;        /* the key "shards" of the JSON result */
    struct buffer problems; /* a line for each kind of problem, and for each folder that is left out */
};

int records_load(struct records *r, const struct cli *c, struct error *e); /* call records_free also after an error */
void records_free(struct records *r);
