/* --shard and harrow merge. A shard finds its number, in the option or in the scheduler's variables, and records its
 * command line. A merge copies the shards' runs into one store, and calls that command again. The command then replays
 * the records instead of running seeds, so it prints and writes the same results as it does without shards. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/file.h"

static int read_variable(const char *name, uint64_t *out, struct error *e) {
    const char *text = getenv(name), *end;
    if (!text) return error_set(e, "--shard auto needs the variable %s; or use --shard I/N", name);
    if (parse_u64(text, UINT32_MAX, out, &end) || *end)
        return error_set(e, "--shard auto: %s is \"%s\", which is not a number", name, text);
    return 0;
}

static int from_slurm_array(struct shard *s, struct error *e) {
    uint64_t id = 0, first = 0, last = 0, step = 1;
    if (read_variable("SLURM_ARRAY_TASK_ID", &id, e) || read_variable("SLURM_ARRAY_TASK_MIN", &first, e) ||
        read_variable("SLURM_ARRAY_TASK_MAX", &last, e) || read_variable("SLURM_ARRAY_TASK_COUNT", &s->count, e) ||
        (getenv("SLURM_ARRAY_TASK_STEP") && read_variable("SLURM_ARRAY_TASK_STEP", &step, e)))
        return -1;
    if (!step || id < first || id > last || (id - first) % step || (last - first) / step + 1 != s->count)
        return error_set(e, "--shard auto needs a Slurm array without gaps, such as --array=1-8; to run only some of "
                            "the tasks 1 to N, use --shard auto/N");
    s->number = (id - first) / step + 1;
    return 0;
}

/* s->count is the N of auto/N, or 0. */
static int from_scheduler(struct shard *s, struct error *e) {
    bool slurm = getenv("SLURM_ARRAY_TASK_ID"), kubernetes = getenv("JOB_COMPLETION_INDEX");
    if (slurm == kubernetes)
        return error_set(e,
                         "--shard auto needs either SLURM_ARRAY_TASK_ID (a Slurm array) or JOB_COMPLETION_INDEX (an "
                         "indexed Kubernetes job), but %s set; use --shard I/N",
                         slurm ? "both are" : "neither is");
    if (slurm) return s->count ? read_variable("SLURM_ARRAY_TASK_ID", &s->number, e) : from_slurm_array(s, e);
    if (!s->count) return error_set(e, "Kubernetes does not tell a pod the job's completions; use --shard auto/N");
    if (read_variable("JOB_COMPLETION_INDEX", &s->number, e)) return -1;
    s->number++; /* Kubernetes counts from 0 */
    return 0;
}

static int parse_shard(struct shard *s, const char *text, struct error *e) {
    bool automatic = strncmp(text, "auto", 4) == 0;
    const char *at = automatic ? text + 4 : text;
    bool bad = !automatic && parse_u64(text, UINT32_MAX, &s->number, &at);
    if (!bad && (*at || !automatic))
        bad = *at != '/' || parse_u64(at + 1, UINT32_MAX, &s->count, &at) || *at || !s->count;
    if (bad) return error_set(e, "--shard cannot be \"%s\"; it takes I/N, such as 2/8, or auto, or auto/N", text);
    if (automatic && from_scheduler(s, e)) return -1;
    if (s->count > SHARDS_MAX) return error_set(e, "--shard %s: at most %u shards are allowed", text, SHARDS_MAX);
    if (s->number < 1 || s->number > s->count)
        return error_set(e, "--shard %s: there is no shard %lu; they are numbered 1 to %lu", text, s->number, s->count);
    return 0;
}

/* A JSON string must be UTF-8, so any other word becomes an array of its bytes. */
static void add_word(json_t *words, char *word) {
    json_t *text = json_string(word), *item = text ? text : json_array();
    for (const char *at = word; !text && *at; at++) json_array_append_new(item, json_integer((uint8_t)*at));
    json_array_append_new(words, item);
    free(word);
}

static char *read_word(const json_t *item, struct arena *memory) {
    if (json_is_string(item)) return arena_copy(memory, json_string_value(item), json_string_length(item) + 1);
    size_t size = json_array_size(item);
    char *word = arena_alloc(memory, size + 1);
    for (size_t i = 0; i <= size; i++) word[i] = (char)json_integer_value(json_array_get(item, i));
    return word;
}

static json_t *command_words(const struct cli *c) {
    /* These may differ between shards and between starts. --set and --sweep follow below. */
    static const int left_out[] = {OPTION_SHARD,     OPTION_OUT,   OPTION_JOBS,  OPTION_JUNIT,  OPTION_SUMMARY,
                                   OPTION_JSON,      OPTION_QUIET, OPTION_CSV,   OPTION_WRITE,  OPTION_NO_REPORT,
                                   OPTION_NO_SHRINK, OPTION_SET,   OPTION_SWEEP, OPTION_VERBOSE};
    const struct option_row *rows = options_of(c->command);
    json_t *words = json_pack("[s]", c->command->name);
    for (int option = 0; option < OPTIONS_COUNT; option++) {
        const char *value = c->given[option];
        for (size_t i = 0; i < sizeof left_out / sizeof *left_out; i++)
            if (left_out[i] == option) value = nullptr;
        if (value) add_word(words, xformat("--%s%s%s", rows[option].name, rows[option].value ? "=" : "", value));
    }
    for (size_t i = 0; i < c->sets_count; i++)
        add_word(words, xformat("--set=%s=%s", c->sets[i].key, c->sets[i].value));
    for (size_t i = 0; i < c->sweeps_count; i++) add_word(words, xformat("--sweep=%s", c->sweeps[i]));
    add_word(words, xstrdup("--"));
    for (size_t i = 0; i < c->arguments_count; i++) add_word(words, xstrdup(c->arguments[i]));
    return words;
}

int cli_run_shard(struct cli *c, command_function *run) {
    struct error e = {};
    struct shard s = {};
    if (!c->given[OPTION_SHARD]) return run(c);
    if (parse_shard(&s, c->given[OPTION_SHARD], &e)) return cli_fail(EXIT_USAGE, c, &e);
    if (c->given[OPTION_BASELINE]) return cli_usage(c, "--baseline needs all seeds of a test; remove it or --shard");
    programs_init(&s.used);
    s.words = command_words(c);
    c->given[OPTION_OUT] = s.folder = xformat("%s/shard-%lu-of-%lu", cli_rundb_path(c), s.number, s.count);
    c->shard = &s;
    int status = run(c);
    c->shard = nullptr;
    c->given[OPTION_OUT] = nullptr;
    shard_close(&s);
    return status;
}

/* Parses the shards' command line into `job`. What is printed and written depends only on `c`. */
static int parse_job(struct cli *job, struct arena *memory, struct merge *m, const struct cli *c, struct error *e) {
    const json_t *words = json_object_get(m->header, "words");
    const char *build = json_string_at(m->header, "build");
    if (strcmp(build, harrow_build) != 0)
        return error_set(e, "the shards are from harrow %s, but this is harrow %s; merge them with their own build",
                         build, harrow_build);
    if (json_integer_at(m->header, "format") != SHARD_FORMAT)
        return error_set(e, "the records of the shards have another format; run the shards again in a new directory");
    size_t count = json_array_size(words);
    char **argv = xcalloc(count, sizeof *argv);
    for (size_t i = 0; i < count; i++) argv[i] = read_word(json_array_get(words, i), memory);
    const struct command *k = job->command = command_find(argv[0]);
    bool help_asked = false;
    int failed = !k || !(k->options & OPTION_BIT(OPTION_SHARD)) ||
                 options_parse(job, (int)count - 1, argv + 1, &help_asked, e) || help_asked;
    free(argv);
    if (failed)
        return error_set(e, "the command in " SHARD_FILE " is damaged; run the shards again in a new directory");
    option_mask usable = k->options | (k->run == command_hunt ? OPTION_BIT(OPTION_JUNIT) : 0);
    for (int i = 0; i < OPTIONS_COUNT; i++) {
        if (c->given[i] && !(usable & OPTION_BIT(i)))
            return error_set(e, "--%s does not apply to the shards of harrow %s", options_of(k)[i].name, k->name);
        if (!(c->command->options & OPTION_BIT(i))) continue;
        job->given[i] = c->given[i];
        job->number[i] = c->number[i];
    }
    job->given[OPTION_OUT] = cli_rundb_path(c);
    job->given[OPTION_SHARD] = job->given[OPTION_BASELINE] = nullptr;
    job->json = c->json;
    job->quiet = c->quiet;
    job->verbose = c->verbose;
    job->shard = &m->shard;
    return 0;
}

static int check_outputs(const struct cli *c, struct error *e) {
    if (folder_has(cli_rundb_path(c), SHARD_FILE))
        return error_set(e, "%s is the store of a shard; choose another directory (--out)", cli_rundb_path(c));
    return c->given[OPTION_JUNIT] ? result_check_writable(c->given[OPTION_JUNIT], e) : 0;
}

int command_merge(struct cli *c) {
    struct error e = {};
    struct merge m = {};
    struct cli job = {};
    struct arena memory = {};
    int status;
    if (merge_find(&m, c->arguments, c->arguments_count, &e) || parse_job(&job, &memory, &m, c, &e) ||
        check_outputs(c, &e) || merge_stores(&m, cli_rundb_path(c), &e)) {
        status = cli_fail(EXIT_USAGE, c, &e);
    } else {
        fprintf(cli_out(c), "shards   %zu of %lu, of harrow %s\n", m.shard.merged_count, m.shards, job.command->name);
        print_indented(cli_out(c), (char *)m.problems.data, "    ");
        status = job.command->run(&job);
        if (job.command->run == command_hunt && cli_write_index(c, &e)) status = cli_write_failed(status, c, &e);
    }
    merge_free(&m);
    arena_free(&memory);
    return status;
}
