/* Finds the records of shards, chooses those of one job, lists what is wrong with the set, and joins their stores. */
#include "harness/search/run_batch.h"

#include <errno.h>
#include <fts.h>
#include <sys/stat.h>

#include "base/file.h"
#include "history/rundb/join_stores.h"

struct record {
    char *folder, *path;
    json_t *header;  /* NULL if it cannot be read */
    char *job;       /* equal for the shards of one job; NULL without a header */
    uint64_t number; /* 1 to the job's count */
    uint64_t lines;
    bool complete;
};

static bool header_is_sound(json_t *header) {
    json_int_t number, count;
    const char *build, *inputs;
    json_t *words;
    if (json_unpack(header, "{s:I, s:I, s:s, s:s, s:o}", "shard", &number, "shards", &count, "build", &build, "inputs",
                    &inputs, "words", &words))
        return false;
    for (size_t i = 0; i < json_array_size(words); i++)
        if (!json_is_string(json_array_get(words, i)) && !json_is_array(json_array_get(words, i))) return false;
    return json_array_size(words) && number >= 1 && number <= count && count <= SHARDS_MAX;
}

static struct record read_record(const char *folder) {
    static const char end[] = "{\"complete\":true";
    struct record r = {.folder = xstrdup(folder), .path = xformat("%s/" SHARD_FILE, folder)};
    FILE *in = fopen(r.path, "r");
    char *line = nullptr;
    for (size_t size = 0; in && getline(&line, &size, in) > 0;) {
        if (r.lines++ == 0) r.header = json_loads(line, 0, nullptr);
        r.complete = strncmp(line, end, strlen(end)) == 0 && strchr(line, '}');
    }
    if (in) fclose(in);
    free(line);
    if (header_is_sound(r.header)) {
        r.number = (uint64_t)json_integer_at(r.header, "shard");
        json_object_del(r.header, "shard");
        r.job = json_dumps(r.header, JSON_SORT_KEYS);
    }
    return r;
}

static int order_names(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

static int find_records(struct merge *m, const char *folder, struct error *e) {
    FTS *tree = fts_open((char *[]){(char *)(uintptr_t)folder, nullptr}, FTS_LOGICAL | FTS_NOCHDIR, order_names);
    int error = tree ? 0 : errno;
    for (FTSENT *f; !error && (f = fts_read(tree));) {
        if (f->fts_level == 0) error = f->fts_errno ? f->fts_errno : S_ISDIR(f->fts_statp->st_mode) ? 0 : ENOTDIR;
        if (f->fts_info != FTS_D || !folder_has(f->fts_path, SHARD_FILE)) continue;
        ARRAY_ROOM(m->records, m->count, m->capacity);
        m->records[m->count++] = read_record(f->fts_path);
        fts_set(tree, f, FTS_SKIP);
    }
    if (tree) fts_close(tree);
    return error
               ? error_set(e, "cannot read %s: %s; name the directories that hold the shards", folder, strerror(error))
               : 0;
}

/* Returns a record of the job that has the most records, or NULL. This build wins a tie, and another format loses. */
static const struct record *most_common_job(const struct merge *m) {
    json_t *counts = json_object();
    const struct record *best = nullptr;
    json_int_t most = -1;
    for (const struct record *x = m->records; x < m->records + m->count; x++) {
        if (!x->job) continue;
        json_int_t count = json_integer_at(counts, x->job) + 1;
        json_object_set_new(counts, x->job, json_integer(count));
        json_int_t rank = 2 * count + (strcmp(json_text_at(x->header, "build"), harrow_build) == 0);
        if (json_integer_at(x->header, "format") != SHARD_FORMAT) rank = 0;
        if (rank <= most) continue;
        most = rank;
        best = x;
    }
    json_decref(counts);
    return best;
}

static const char *why_unrelated(const struct record *x, const json_t *header) {
    static const char *const keys[][2] = {{"words", "is from another command"},
                                          {"shards", "is one of another number of shards"},
                                          {"build", "is from another build of harrow"},
                                          {"format", "has a record of another format"},
                                          {"inputs", "is from another scenario or target file"}};
    if (!x->job) return "has a damaged " SHARD_FILE;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (!json_equal(json_object_get(x->header, keys[i][0]), json_object_get(header, keys[i][0]))) return keys[i][1];
    return nullptr;
}

static void leave_out(struct merge *m, const struct record *x, const char *kind, const char *why) {
    json_array_append_new(json_object_get(m->shard.summary, kind), json_text(x->folder));
    buffer_printf(&m->problems, "%s: %s %s, and is left out\n", kind, x->folder, why);
}

/* Of two records of one shard, keeps the one that got further. */
static void choose_record(struct merge *m, struct record *x) {
    struct record **place = &m->chosen[x->number - 1], *other = *place;
    bool better = !other || (x->complete != other->complete ? x->complete : x->lines > other->lines);
    if (better) *place = x;
    if (!other) return;
    char *why = xformat("is the same shard as %s", (*place)->folder);
    leave_out(m, better ? other : x, "repeated", why);
    free(why);
}

/* Describes a list of shards with ranges, such as "2,5-9", as Slurm takes them. */
static void describe_numbers(struct merge *m, const char *kind) {
    const json_t *list = json_object_get(m->shard.summary, kind);
    size_t count = json_array_size(list);
    if (!count) return;
    buffer_printf(&m->problems, "%s: shard%s ", kind, plural(count));
    for (size_t i = 0, next; i < count; i = next) {
        json_int_t first = json_integer_value(json_array_get(list, i)), last = first;
        for (next = i + 1; json_integer_value(json_array_get(list, next)) == last + 1; next++) last++;
        buffer_printf(&m->problems, "%s%lld", i ? "," : "", first);
        if (last > first) buffer_printf(&m->problems, "-%lld", last);
    }
    buffer_printf(&m->problems, " of %lu\n", m->shards);
}

/*| @term shard-problems [commands/sharding]
 *| How `harrow merge` combines [shards](hunts.md#shards), and the problems that it reports.
 *|
 *| The merge collects the stored runs in its `--out` directory, where the id of a run from shard 2 gets the suffix
 *| `-s2`. harrow never reports the merged result as valid if a shard has one of these problems:
 *|
 *| - missing: no directory has this shard. To fix this, run it, or copy its directory.
 *| - unfinished: it was killed or is still running. Its finished runs count. To fix this, start it again.
 *| - repeated: two directories have this shard. The one that got further is used. To fix this, remove one.
 *| - unrelated: its command, files, build or shard count differ from those of most shards. To fix this, remove it.
 *| - damaged: a line is missing from `shard.jsonl`, the file in which the shard records its finished runs. The other
 *|   runs count. To fix this, start it again; with `--for`, remove its directory first.
 *|
 *| If you split a suite into [shards](hunts.md#shards), a check needs to be exercised in only one of them.
 *| `harrow merge` reports the checks that no shard exercised. */
int merge_find(struct merge *m, const char *const *folders, size_t count, struct error *e) {
    programs_init(&m->shard.used);
    for (size_t i = 0; i < count; i++)
        if (find_records(m, folders[i], e)) return -1;
    if (!m->count)
        return error_set(e, "found no " SHARD_FILE " in %s%s; hunt, test and compare write it with --shard I/N",
                         folders[0], count > 1 ? " or the other directories" : "");
    const struct record *model = most_common_job(m);
    if (!model)
        return error_set(e, "%s is damaged; remove its directory, and run that shard again", m->records[0].path);
    m->header = model->header;
    m->shards = (uint64_t)json_integer_at(m->header, "shards");
    m->chosen = xcalloc(m->shards, sizeof *m->chosen);
    m->shard.summary = json_pack("{s:I, s:[], s:[], s:[], s:[], s:[]}", "count", (json_int_t)m->shards, "missing",
                                 "unfinished", "repeated", "unrelated", "damaged");
    for (struct record *x = m->records; x < m->records + m->count; x++) {
        const char *why = why_unrelated(x, m->header);
        if (why)
            leave_out(m, x, "unrelated", why);
        else
            choose_record(m, x);
    }
    for (uint64_t i = 0; i < m->shards; i++)
        if (!m->chosen[i] || !m->chosen[i]->complete)
            json_array_append_new(json_object_get(m->shard.summary, m->chosen[i] ? "unfinished" : "missing"),
                                  json_integer((json_int_t)i + 1));
    describe_numbers(m, "missing");
    describe_numbers(m, "unfinished");
    for (const char *line = (char *)m->problems.data; line && *line; line = strchr(line, '\n') + 1)
        buffer_printf(&m->shard.gaps, "%s%.*s", m->shard.gaps.size ? "; " : "", (int)strcspn(line, "\n"), line);
    return 0;
}

int merge_stores(struct merge *m, const char *path, struct error *e) {
    struct rundb *store = rundb_open(path, false, e);
    int failed = !store;
    m->shard.merged = xcalloc(m->shards, sizeof *m->shard.merged);
    for (uint64_t i = 0; i < m->shards && !failed; i++) {
        const struct record *r = m->chosen[i];
        struct error cause;
        char suffix[32];
        if (!r) continue;
        snprintf(suffix, sizeof suffix, SHARD_RUN_SUFFIX, r->number);
        if (rundb_import(store, r->folder, suffix, &cause))
            failed = error_set(e, "cannot copy the runs of %s: %s", r->folder, cause.text);
        m->shard.merged[m->shard.merged_count++] = r->path;
    }
    rundb_close(store);
    return failed;
}

void merge_free(struct merge *m) {
    for (struct record *x = m->records; x < m->records + m->count; x++) {
        free(x->folder);
        free(x->path);
        free(x->job);
        json_decref(x->header);
    }
    free(m->records);
    free(m->chosen);
    json_decref(m->shard.summary);
    buffer_free(&m->problems);
    free(m->shard.merged);
    shard_close(&m->shard);
}
