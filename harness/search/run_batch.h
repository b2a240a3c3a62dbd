/* A batch is the runs of one hunt, suite or comparison. The three differ in which runs they choose, and in how they sum
 * them up as JSON. They share the options of the runs, the workers, the progress line, interrupts, the exit status
 * (run_batch.c), shards (shard_record.c), and the merging of shards (merge.c). */
#pragma once

#include "harness/replay/replay.h"
#include "harness/search/note_counts.h"
#include "harness/worlds/hosts/programs.h"

struct run_request {            /* what a command line, or a scenario's pragma, asks of the runs */
    struct run_options options; /* the target and the mutant are NULL, and times are 0, unless they were given */
    bool has_seed;
    struct script_set sets[SETS_MAX]; /* instead of options.sets, so that a copy can get more */
    size_t sets_count;
};

struct source { /* a scenario file */
    char *name;
    struct bytes text;
    struct run_request pinned;            /* the options of its lines "-- harrow: --seed 7 --time 3" */
    char *pinned_words;                   /* the memory that `pinned` points into */
    struct script_set sets[2 * SETS_MAX]; /* the memory that the result of source_options points into */
    bool seed_known;                      /* the seed is pinned or requested; set by source_options */
};
void scenario_source_free(struct source *s);
/* Returns the options for a run. The request overrides the pinned options, which override the defaults. */
struct run_options source_options(struct source *s, const struct run_request *r);
/* Moves each value of o->sets and o->target to the side that accepts it. `sets` is the memory of o->sets. If both have
 * a key, the value in o->target counts, unless `sets_win`. */
void route_settings(struct run_options *o, struct script_set sets[2 * SETS_MAX], bool sets_win);
/* All values of a sweep go to one side. After route_settings, this moves the value of other.key to the target if
 * `other`, another value of the sweep, would go there. */
void route_swept(struct run_options *o, struct script_set *sets, struct script_set other);
/* source_options, followed by route_settings. The caller must not replace the target afterwards. */
struct run_options source_routed_options(struct source *s, const struct run_request *r);
const char *sets_find(const struct script_set *sets, size_t count, const char *key); /* returns the value, or NULL */
/* Checks that the scenario loads with these options. If `loaded` is not NULL, the caller gets and frees the script. */
[[nodiscard]] int scenario_check(const struct run_options *o, struct script **loaded, struct error *e);
/* Loads the target, and enters namespaces if the nodes are processes. That forks, so call it before you open anything
 * that the parent must not share. */
[[nodiscard]] int prepare_process(const struct run_options *o, struct error *e);

struct target_list {
    const char **names;
    size_t count;
};
/* Splits the value of --targets, and refuses an empty or a repeated name. The list lives in `memory`. */
[[nodiscard]] int target_list_parse(const char *text, struct arena *memory, struct target_list *out, struct error *e);

struct run_batch {
    struct run_request request;
    struct seed_range seeds;
    bool has_seeds, real_time;
    const char *store; /* the folder of the run database */
    uint32_t jobs;
    uint64_t for_ns;     /* 0: no time limit */
    struct shard *shard; /* NULL unless this is a shard or a merge */
    int (*load_source)(struct source *s, const char *name, struct error *e);
    FILE *out;     /* for progress */
    json_t *notes; /* counts, as in note_counts.h; the owner of the batch frees them */

    /* batch_run sets the remaining members. */
    uint64_t start_wall_ns;
    struct pool_totals totals;
    struct tally *claimed_notes; /* for worker_store_for_notes */
    bool ended;
    double wall_seconds; /* includes the earlier starts of a shard */
};
/* Runs the work of `p` with the batch's workers, time limit and shard, until it is done or interrupted. */
[[nodiscard]] int batch_run(struct run_batch *b, struct pool p, struct error *e);
double batch_seconds(const struct run_batch *b); /* since the start of batch_run */
/* Estimates the time until so many runs are done, or until the time limit. */
double batch_seconds_left(const struct run_batch *b, uint64_t runs);
int batch_status(const struct run_batch *b, enum verdict verdict); /* returns the exit status */

/* A shard is one of N parts of a hunt, a suite or a comparison. It appends the report of each run to its record. When a
 * pool has a shard, it first replays the recorded reports, and then runs only those of the shard's indices that are
 * left. To merge, a pool replays the records of all shards and runs nothing.
 *
 * A record has one JSON object on each line:
 *   {"format":2, "shard":2, "shards":8, "build":"...", "inputs":"HASH", "words":["hunt","--seeds=1..99"]}   first
 *   {"files":{"etcd":"HASH", "./start.sh":"HASH"}}   of the system under test, before the first run that uses them
 *   {"index":9, "verdict":0, ..., "detail":..., "at_ns":123}   for each run: its pool_report, without empty members
 *   {"complete":true, "runs":12, "repaired":false, "at_ns":456}   last, unless the shard was killed or interrupted
 * A line that a kill has cut is ignored, so that run is repeated; the next start ends the line with a mark. Any other
 * line that cannot be read, or fewer runs than "runs", make the record damaged until a start has "repaired" it. */
#define SHARD_FILE "shard.jsonl"
#define SHARD_FORMAT 2 /* a record of format 1 has no "format" key */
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
    struct buffer gaps; /* what is wrong with the records, in one line */
    json_t *summary;    /* the same as JSON */

    /* The remaining members are set by the functions below. */
    FILE *record, *out;
    bool real_time;
    struct programs used; /* the files of the system under test that this start knows */
    size_t used_recorded; /* how many of them it has looked at */
    json_t *files;        /* the hashes of such files, by their names in the record */
    bool repairs;         /* the record is damaged, and this start repeats the lost runs */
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
    return s && s->gaps.size ? (const char *)s->gaps.data : "";
}
void shard_add_input(struct shard *s, const struct run_options *o);
/* Creates or continues the record. Call it after shard_add_input and prepare_process. Refuses a record, also in a
 * merge, whose inputs or files have changed. */
[[nodiscard]] int shard_open(struct shard *s, FILE *out, struct error *e);
bool shard_owns(const struct shard *s, uint64_t index);  /* a merge owns all indices */
bool shard_wants(const struct shard *s, uint64_t index); /* the index is owned and has no report yet */

void shard_close(struct shard *s); /* frees the members, except `merged` */

/* These convert the figures of a run to and from a `detail`. The second returns false if the detail is damaged. */
json_t *measured_to_json(const struct measured *m);
bool measured_from_json(const json_t *detail, struct measured *m);
json_t *limit_to_json(const struct measured_limit *l);
struct measured_limit limit_from_json(const json_t *object);

/* For the pool. */
typedef bool shard_listener(void *ctx, const struct pool_report *r); /* returns false to ignore a damaged report */
[[nodiscard]] int shard_replay(struct shard *s, bool timed, shard_listener *on_report, void *ctx, struct error *e);
[[nodiscard]] int shard_append(struct shard *s, const struct pool_report *r, struct error *e);
void shard_add_crash(struct shard *s, const struct pool_report *r);
[[nodiscard]] int shard_complete(struct shard *s, uint64_t runs, struct error *e);

struct merge {          /* zero-initialise it, and call merge_free also after an error */
    struct shard shard; /* replays the chosen records, once merge_stores has run */
    struct record *records;
    size_t count, capacity;
    const json_t *header;   /* of the job with the most records */
    uint64_t shards;        /* how many that job has */
    struct record **chosen; /* for each of its shards, the record to merge, or NULL */
    struct buffer problems; /* a line for each kind of problem, and for each folder that is left out */
};
[[nodiscard]] int merge_find(struct merge *m, const char *const *folders, size_t count, struct error *e);
[[nodiscard]] int merge_stores(struct merge *m, const char *store,
                               struct error *e); /* copies the shards' runs into the store */
void merge_free(struct merge *m);
