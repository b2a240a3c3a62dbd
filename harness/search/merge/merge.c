/* harrow merge: copies the shards' runs into one store, and calls their command again. That command replays the records
 * instead of running seeds, so it prints and writes the same results as it does without shards. */
#include "harness/search/merge/internal.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/json.h"
#include "history/rundb/import.h"

struct merge {
    struct records records;
    struct shard shard;
    struct cli job; /* the shards' command line */
    struct arena memory;
};

static bool is_command(const struct cli *c, const char *name) {
    return strcmp(c->command->name, name) == 0;
}

/* Parses the shards' command line. What is printed and written is decided only by the options of `c`. */
static int parse_job(struct merge *m, const struct cli *c, struct error *e) {
    const json_t *words = json_object_get(m->records.header, "words");
    const char *build = json_string_at(m->records.header, "build");
    if (strcmp(build, harrow_build) != 0)
        return error_set(e, "the shards are from harrow %s, but this is harrow %s; merge them with their own build",
                         build, harrow_build);
    size_t count = json_array_size(words);
    char **argv = xcalloc(count, sizeof *argv);
    for (size_t i = 0; i < count; i++) {
        const char *word = json_string_value(json_array_get(words, i));
        argv[i] = arena_copy(&m->memory, word, strlen(word) + 1);
    }
    const struct command *k = m->job.command = command_find(argv[0]);
    bool help_asked = false;
    int failed = !k || !(k->options & OPTION_BIT(OPTION_SHARD)) ||
                 options_parse(&m->job, (int)count - 1, argv + 1, &help_asked, e) || help_asked;
    free(argv);
    if (failed) return error_set(e, "the command in " SHARD_FILE " is damaged; run the shards again in a new folder");
    option_mask usable = k->options | (is_command(&m->job, "hunt") ? OPTION_BIT(OPTION_JUNIT) : 0);
    for (int i = 0; i < OPTIONS_COUNT; i++) {
        if (c->given[i] && !(usable & OPTION_BIT(i)))
            return error_set(e, "--%s does not apply to the shards of harrow %s", options_of(k)[i].name, k->name);
        if (!(c->command->options & OPTION_BIT(i))) continue;
        m->job.given[i] = c->given[i];
        m->job.number[i] = c->number[i];
    }
    m->job.given[OPTION_OUT] = cli_rundb_path(c);
    m->job.given[OPTION_SHARD] = m->job.given[OPTION_BASELINE] = NULL;
    m->job.json = c->json;
    m->job.quiet = c->quiet;
    m->job.shard = &m->shard;
    return 0;
}

static int check_outputs(const struct cli *c, struct error *e) {
    char *record = xformat("%s/" SHARD_FILE, cli_rundb_path(c));
    bool is_shard = access(record, F_OK) == 0;
    free(record);
    if (is_shard) return error_set(e, "%s is the store of a shard; choose another folder (--out)", cli_rundb_path(c));
    return c->given[OPTION_JUNIT] ? cli_check_writable(c->given[OPTION_JUNIT], e) : 0;
}

static int join_stores(struct merge *m, struct error *e) {
    struct rundb *store = cli_open_rundb(&m->job, false, e);
    int failed = !store;
    m->shard.merged = xcalloc(m->records.shards, sizeof *m->shard.merged);
    for (uint64_t i = 0; i < m->records.shards && !failed; i++) {
        const struct record *r = m->records.chosen[i];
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

static int replay_job(struct merge *m, const struct cli *c) {
    struct error e = {{0}};
    char *problems = (char *)m->records.problems.data;
    fprintf(cli_out(c), "shards   %zu of %lu, of harrow %s\n", m->shard.merged_count, m->records.shards,
            m->job.command->name);
    print_indented(cli_out(c), problems, "    ");
    struct buffer gaps = {0};
    for (char *rest, *line = problems ? strtok_r(problems, "\n", &rest) : NULL; line;
         line = strtok_r(NULL, "\n", &rest))
        buffer_printf(&gaps, "%s%s", gaps.size ? "; " : "", line);
    m->shard.gaps = (char *)gaps.data;
    m->shard.summary = m->records.summary;
    int status = m->job.command->run(&m->job);
    if (is_command(&m->job, "hunt") && cli_write_index(c, &e)) status = cli_write_failed(status, c, &e);
    buffer_free(&gaps);
    return status;
}

int command_merge(struct cli *c) {
    struct error e = {{0}};
    struct merge m = {0};
    bool refused =
        records_load(&m.records, c, &e) || parse_job(&m, c, &e) || check_outputs(c, &e) || join_stores(&m, &e);
    int status = refused ? cli_fail(EXIT_USAGE, c, &e) : replay_job(&m, c);
    free(m.shard.merged);
    shard_close(&m.shard);
    records_free(&m.records);
    arena_free(&m.memory);
    return status;
}
