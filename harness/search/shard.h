/* A shard is one of N parts of a hunt, a suite or a comparison. It appends the report of each run to its record. When a
 * pool has a shard, it first replays the recorded reports, and then runs only those of the shard's indices that are
 * left. To merge, a pool replays the records of all shards and runs nothing.
 *
 * A record has one JSON object on each line:
 *   {"shard":2, "shards":8, "build":"...", "inputs":"HASH", "words":["hunt","--seeds=1..99","--","FILE"]}   first
 *   {"index":9, "verdict":0, ..., "detail":..., "at_ns":123}   for each run: its pool_report, without empty members
 *   {"complete":true, "at_ns":456}                             last, unless the shard was killed or interrupted
 * A line that a kill has cut is ignored, so that run is repeated. */
#pragma once

#include "harness/search/search.h"

#define SHARD_FILE "shard.jsonl"
#define SHARDS_MAX 100000u
#define SHARD_RUN_SUFFIX "-s%lu" /* a merge appends this, with the shard's number, to the id of each stored run */

struct shard {
    uint64_t number, count; /* number is 1 to count; both are 0 for a merge */
    char *folder;           /* the shard's store, which holds its record */
    json_t *words;          /* the command line, without the options that do not change the runs */
    uint64_t inputs;        /* a hash of the scenarios and target files */
    uint64_t group;         /* this many consecutive indices go to the same shard; 0 means 1 */
    json_t *detail;         /* more about a run: pool.work may set it, and pool.restore gets it */

    char **merged; /* the paths of the records to merge */
    size_t merged_count;
    const char *gaps; /* what is wrong with the set of merged shards, or NULL */
    json_t *summary;  /* the same as JSON */

    /* The remaining members are set by the functions below. */
    FILE *record;
    struct map64 done;
    json_t *crashes; /* recorded only at the end, because a scheduler may kill a worker just before its parent */
    uint64_t spent_ns, start_ns; /* the time that earlier starts have used (the longest, in a merge); this start */
    uint64_t replayed;
};

/* These six accept NULL, which stands for all of the work. */
static inline bool shard_is_part(const struct shard *s) { /* false for a merge */
    return s && s->count;
}
static inline const char *shard_gaps(const struct shard *s) { /* unless it is "", no verdict is valid */
    return s && s->gaps ? s->gaps : "";
}
void shard_add_input(struct shard *s, const struct run_options *o);
/* Creates or continues the record. Call it after shard_add_input and cli_prepare_process. A merge checks its inputs. */
int shard_open(struct shard *s, FILE *out, struct error *e);
bool shard_owns(const struct shard *s, uint64_t index);  /* a merge owns all indices */
bool shard_wants(const struct shard *s, uint64_t index); /* the index is owned and has no report yet */

void shard_close(struct shard *s); /* frees the members, except `merged` */

json_t *shard_detail_of(const void *data, size_t size); /* packs a struct without pointers */
bool shard_detail_get(const json_t *detail, void *data, size_t size);

/* For the pool. */
struct shard_listener {
    bool (*on_report)(void *ctx, const struct pool_report *r); /* returns false to ignore a damaged report */
    void *ctx;
};
int shard_replay(struct shard *s, const struct shard_listener *to, struct error *e);
int shard_append(struct shard *s, const struct pool_report *r, struct error *e);
void shard_add_crash(struct shard *s, const struct pool_report *r);
int shard_complete(struct shard *s, struct error *e);
