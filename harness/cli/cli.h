/* cli: the command line. It parses the options, calls the code that does the work, and prints the result. Each command
 * is a row of commands.def and a function command_NAME. The options are the rows of options.def.
 *
 * Results go to standard output. With --json, that is one JSON value, and all other text goes to standard error. */
#pragma once

#include <stdio.h>

#include "harness/cli/excerpt.h"
#include "harness/search/run_batch.h"
#include "history/formats/adapt.h"
#include "history/formats/import.h"
#include "reports/progress.h"
#include "reports/reports.h"

enum option {
#define OPTION(name, ...) OPTION_##name,
#include "harness/cli/options.def"
    OPTIONS_COUNT
};
__extension__ typedef unsigned __int128 option_mask;
#define OPTION_BIT(option) ((option_mask)1 << (option))
#define RENAMINGS_MAX 64
#define SCREEN_LINES 24u

struct cli { /* a parsed command line */
    const struct command *command;
    const char *arguments[ARGUMENTS_MAX];
    size_t arguments_count;
    const char *given[OPTIONS_COUNT]; /* the text of each option; "" for a flag; NULL if it was not given */
    uint64_t number[OPTIONS_COUNT];   /* the parsed value of each numeric option (nanoseconds, bytes, a mask), or 0 */
    struct seed_range seeds;
    struct script_set sets[SETS_MAX];
    size_t sets_count;
    const char *sweeps[SETS_MAX];
    size_t sweeps_count;
    struct renaming renamings[RENAMINGS_MAX]; /* of --rename and --ignore */
    size_t renamings_count;
    const char *fields[RENAMINGS_MAX]; /* of --field */
    size_t fields_count;
    bool json, quiet, verbose;
    struct shard *shard; /* NULL unless this is a shard or a merge */
};

struct option_row {
    const char *name;
    char letter;       /* the short form, or 0 */
    const char *value; /* the name of the value in the help; NULL for a flag */
    const char *doc;
    int (*parse)(const char *text, uint64_t *out); /* sets cli.number; returns -1 for a bad value */
    uint64_t low, high;                            /* the range of a plain number; 0 for other options */
};
struct command {
    const char *name, *group, *arguments;
    size_t arguments_required, arguments_optional;
    int (*run)(struct cli *c);
    const char *doc, *help; /* doc is a one-line summary; help is the full text */
    option_mask options;    /* one bit for each row of options_of() that the command accepts */
};
extern const struct command commands[];                             /* all commands; the last row has no name */
extern const struct option_row node_options[], maelstrom_options[]; /* these two commands have their own options */
const struct command *command_find(const char *name);
int cli_main(int argc, char **argv); /* runs a command line, and returns the exit status */

[[nodiscard]] int options_parse(struct cli *c, int argc, char **argv, bool *help_asked, struct error *e);
const struct option_row *options_of(const struct command *k);
int option_find(const struct command *k, const char *word); /* of -n or --name=value; -1 if k has no such option */
int parse_seconds(const char *text, uint64_t *ns);
int parse_u64(const char *text, uint64_t max, uint64_t *out, const char **end); /* reads the leading digits */
int parse_choice(const char *text, const char *const *choices, size_t count, uint64_t *index);
bool word_is_among(const char *name, const char *list); /* spaces separate the words of the list */
static inline uint64_t cli_number(const struct cli *c, uint32_t option, uint64_t otherwise) {
    return c->given[option] ? c->number[option] : otherwise;
}
static inline const char *cli_text(const struct cli *c, uint32_t option, const char *otherwise) {
    return c->given[option] ? c->given[option] : otherwise;
}
bool cli_real_time(const struct cli *c); /* whether --world runs in real time */
/* Returns whether these targets, separated by commas, are node programs that this machine can run only in real time.
 * If so, it prints a note. */
bool cli_needs_real_time(const char *targets, FILE *out);
uint32_t cli_jobs(const struct cli *c); /* returns --jobs; default: one per processor, or 1 in real time */
uint64_t cli_random_seed(void);
void cli_machine(char *text, size_t size); /* writes the processor's model and count into text */

int cli_fail(int status, const struct cli *c, const struct error *e);          /* prints e, returns status */
int cli_usage(const struct cli *c, const char *format, ...) PRINTF_LIKE(2, 3); /* prints, returns EXIT_USAGE */
/* Reports that a result could not be written. Returns EXIT_INTERNAL, unless the status is EXIT_INVALID. */
int cli_write_failed(int status, const struct cli *c, const struct error *e);
FILE *cli_out(const struct cli *c);                      /* returns the stream for human-readable text */
enum verdict cli_parse_verdict(const char *name);        /* returns unknown for any other text */
const char *cli_verdict_text(enum verdict v, FILE *out); /* returns its name, coloured if out is a terminal */
void cli_print_json(const struct cli *c, json_t *root);  /* prints only with --json; always frees root */
bool cli_is_brief(const struct cli *c); /* whether the text must fit one screen: on a terminal, without --verbose */
/* The result of a run or a comparison must also fit one screen in a pipe, except in CI. */
bool cli_cuts_results(const struct cli *c);
/* Prints a result as text, with a function of a Lua module in this folder, such as "results.runs". */
bool cli_print_text(const struct cli *c, const char *printer, json_t *result); /* returns whether there was any */
int cli_print(const struct cli *c, const char *printer, json_t *result); /* as text or JSON; frees it, returns 0 */

const char *cli_rundb_path(const struct cli *c);
struct rundb *cli_open_rundb(const struct cli *c, bool read_only, struct error *e);
[[nodiscard]] int cli_check_rundb(const struct cli *c, struct error *e); /* checks that it can be written */
const char *cli_existing_output(const struct cli *c); /* returns --out, or its nearest ancestor that exists */
bool cli_disk_is_full(const struct cli *c);           /* that of --out */
[[nodiscard]] int cli_check_write_option(const struct cli *c, const struct run_options *o, struct error *e);
void cli_warn_if_rundb_large(const struct cli *c);
/* Returns a row for each shipped target and scenario, and for each of their settings and parameters. */
json_t *cli_shipped_keys(void);
json_t *cli_shipped_targets(void); /* the rows of `harrow targets` for the target files */
json_t *cli_run_json(const struct run_info *r);

/* Calls `repeat` with the run that the first argument names, or refuses a run in real time. Both return an exit
 * status. */
typedef int repeat_function(struct cli *c, struct replay *r);
int cli_repeat_run(struct cli *c, repeat_function *repeat);
void print_why_unknown(FILE *out, const struct run_info *info); /* prints nothing for another verdict */
/* If the checks have several causes, prints which one the command follows, and how to choose another. `run` is the id
 * for that advice, or NULL if the command itself has the option. */
void print_followed_cause(const struct cli *c, const struct check_result *checks, size_t count, const char *cause,
                          const char *run);
/* Saves a regression test for --write, and prints what it has measured. Sets *out to its JSON, and *seed to one that
 * fails. The deadline is 0 for none. */
[[nodiscard]] int cli_write_test(const struct cli *c, const struct shrunk *s, uint64_t deadline_wall_ns, json_t **out,
                                 uint64_t *seed, struct error *e);
/* Shrinks a failure; prints and saves the result. `folder` is the run's, or NULL. Sets *out even if saving fails.
 * The deadline is 0 for none. */
[[nodiscard]] int cli_shrink(const struct cli *c, const struct run_options *o, const char *folder,
                             uint64_t deadline_wall_ns, json_t **out, struct error *e);

struct run_request cli_request(const struct cli *c);
struct run_batch cli_batch(const struct cli *c);
[[nodiscard]] int cli_source_load(struct source *s, const char *argument, struct error *e);
/* source_routed_options, for cli_request. `target` replaces --target, unless it is NULL. */
struct run_options cli_source_options(struct source *s, const struct cli *c, const char *target);

/* Appends the result of a hunt or a test to journal.jsonl, if there is a run database next to it, and frees `row`. That
 * has why and wall_seconds, and may have verdict, seeds, run, shrunk and figures. `o` is NULL if it could not run. */
void cli_log_result(const struct cli *c, const char *file, const struct run_options *o, json_t *row);
[[nodiscard]] int cli_write_index(const struct cli *c, struct error *e);

struct found { /* the result of a hunt for a planted bug */
    bool caught;
    struct pool_report first; /* the failure with the lowest seed */
    uint64_t seeds_run;
    double wall_seconds;
    char by[64]; /* the invariant or check that failed */
};
[[nodiscard]] int cli_find_failure(const struct cli *c, const struct run_options *o, uint64_t for_ns, struct found *out,
                                   struct error *e);
/* Returns true if an argument at index `first` or later names the mutant or its protocol, or if there is none. */
bool cli_names_mutant(const struct cli *c, size_t first, const struct mutant *m);
[[nodiscard]] int cli_check_mutants(const struct cli *c, size_t first, struct error *e);

/* Prints ", with a=1 b=2". `time_ns` is the value of --time, which overrides that of `time`, or 0. */
void print_sets(FILE *out, const struct script_set *sets, size_t count, uint64_t time_ns);
void print_header(FILE *out, const struct run_options *o);
/* Prints the label, the title of a violation, the reason, and the rest of the story. `deciding` may be NULL. */
void print_why(const struct cli *c, const char *label, const struct check_result *deciding, const char *why,
               const struct failure_story *story);
void print_result(const struct cli *c, const struct run_result *r, const struct run_options *o, bool only_verdict);
void print_notes(const struct cli *c, const struct run_result *r, bool after_checks);
void print_result_json(const struct run_result *r, const struct run_options *o, const struct repeats *repeats);
void print_indented(FILE *out, const char *text, const char *indent);
void print_excerpt(const struct cli *c, const char *text, const char *indent, size_t lines); /* cuts it if brief */
/* The same for the explanation of a result. The excerpt keeps its table of operations. */
void print_counterexample(const struct cli *c, const struct check_result *r, const char *indent, size_t lines);
enum shown_checks { SHOW_NOT_VALID, SHOW_ALL };
/* Prints a line for each check, and then the explanations of the invalid ones. */
void print_checks(const struct cli *c, const struct check_result *checks, size_t count, enum shown_checks shown);
void print_explanations(const struct cli *c, const struct check_result *checks, size_t count, bool cuts);
/* Prints why `total` operations ended with this status; nothing if total is 0. */
void print_failures(FILE *out, const struct failures *f, enum op_status status, uint64_t total);
void findings_print(FILE *out, const json_t *findings);
void note_counts_print(FILE *out, const json_t *result, const char *prefix); /* a line for each of its notes */
void print_lost_files(FILE *out, const json_t *files, size_t limit);         /* `files` is from lost_files_json */
typedef int command_function(struct cli *c);                                 /* returns the exit status */
/* Calls `run`. With --shard, it first sets c->shard, and makes the shard's folder the store. */
int cli_run_shard(struct cli *c, command_function *run);
#define COMMAND(name, ...) command_function command_##name;
#include "harness/cli/commands.def"
