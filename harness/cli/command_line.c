/* Parses the command line, and turns it into the plain structs that search/ takes. Numbers are parsed without floating
 * point, so that "--time 0.1" gives the same run on every machine.
 *
 * A scenario can pin options in a pragma, a comment line such as "-- harrow: --seed 7 --time 3". Shrinking writes
 * such lines. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "harness/worlds/hosts/platform.h"

#define PRAGMA_WORDS_MAX 64 /* the limit on the words in all pragma lines of a scenario */

int parse_u64(const char *text, uint64_t max, uint64_t *out, const char **end) {
    uint64_t v = 0;
    const char *at = text;
    for (; *at >= '0' && *at <= '9'; at++) {
        uint64_t digit = (uint64_t)(*at - '0');
        if (digit > max || v > (max - digit) / 10) return -1;
        v = v * 10 + digit;
    }
    *end = at;
    *out = v;
    return at == text ? -1 : 0;
}

static int parse_number(const char *text, uint64_t low, uint64_t high, uint64_t *out) {
    const char *end = nullptr;
    return parse_u64(text, high, out, &end) || *end || *out < low ? -1 : 0;
}

/* Returns the number of seconds in the unit s, m, h or d, and 0 for any other text. */
static uint64_t unit_seconds(const char *unit) {
    if (strlen(unit) != 1) return 0;
    return *unit == 's' ? 1 : *unit == 'm' ? 60 : *unit == 'h' ? 3600 : *unit == 'd' ? 86400 : 0;
}

int parse_seconds(const char *text, uint64_t *ns) {
    const char *at = nullptr;
    uint64_t seconds = 0;
    if (parse_u64(text, RUN_MAX_S, &seconds, &at)) return -1;
    *ns = seconds * NS_PER_S;
    if (*at == '.') {
        uint64_t unit = NS_PER_S / 10;
        for (at++; *at >= '0' && *at <= '9'; at++, unit /= 10) *ns += (uint64_t)(*at - '0') * unit;
    }
    if (strcmp(at, "ms") == 0) return (*ns /= 1000) ? 0 : -1;
    if (unit_seconds(at) > 3600) return -1;
    if (*at) *ns *= unit_seconds(at);
    return *ns == 0 || *ns > RUN_MAX_S * NS_PER_S ? -1 : 0;
}

/* Parses an age such as 30d. The unit is required, or "--older 30" would prune all but the last 30 seconds. */
static int parse_age(const char *text, uint64_t *seconds) {
    const char *at = nullptr;
    return parse_u64(text, UINT32_MAX, seconds, &at) || (*seconds *= unit_seconds(at)) == 0 ? -1 : 0;
}

static int parse_percent(const char *text, uint64_t *percent) {
    const char *at = nullptr;
    return parse_u64(text, 1000, percent, &at) || (*at && strcmp(at, "%") != 0) ? -1 : 0;
}

int parse_choice(const char *text, const char *const *choices, size_t count, uint64_t *index) {
    for (*index = 0; *index < count; ++*index)
        if (strcmp(text, choices[*index]) == 0) return 0;
    return -1;
}

bool word_is_among(const char *name, const char *list) {
    char *all = xformat(" %s ", list), *one = xformat(" %s ", name);
    bool found = !strchr(name, ' ') && strstr(all, one);
    free(all);
    free(one);
    return found;
}

static int parse_outcome(const char *text, uint64_t *number) {
    static const char *const names[] = {"valid", "invalid", "unknown", "running", "interrupted", "failed"};
    return parse_choice(text, names, sizeof names / sizeof *names, number);
}

static int parse_seeds(const char *text, struct seed_range *out) {
    const char *at = nullptr;
    if (parse_u64(text, SEED_MAX, &out->first, &at)) return -1;
    out->last = out->first;
    if (*at == 0) return 0;
    if (strncmp(at, "..", 2) != 0) return -1;
    if (at[2] == 0) { /* "7.." has no upper limit; --for ends the work */
        out->last = SEED_MAX;
        return 0;
    }
    return parse_number(at + 2, out->first, SEED_MAX, &out->last);
}

static int parse_fault_kinds(const char *text, uint64_t *mask) {
    char *copy = xstrdup(text), *rest = nullptr;
    int kind = 0;
    for (char *name = strtok_r(copy, ",", &rest); name && kind >= 0; name = strtok_r(nullptr, ",", &rest)) {
        kind = fault_kind_find(name);
        if (kind >= 0) *mask |= 1u << kind;
    }
    free(copy);
    return kind < 0 ? -1 : 0;
}

static int parse_op_count(const char *text, uint64_t *count) {
    *count = UINT32_MAX;
    return strcmp(text, "all") == 0 ? 0 : parse_number(text, 0, UINT32_MAX, count);
}

static int parse_format(const char *text, uint64_t *out) {
    enum history_format format;
    if (!history_format_find(text, &format)) return -1;
    *out = format;
    return 0;
}

static int parse_output_format(const char *text, uint64_t *out) {
    return parse_format(text, out) || (*out != FORMAT_JSONL && *out != FORMAT_EDN) ? -1 : 0;
}

/* A later --set of the same key replaces the earlier value. But the entries of an experiment's `map` add up. */
static const char *sets_combine(struct script_set earlier, const char *later) {
    static struct arena texts; /* like argv, they last until the process ends */
    if (strcmp(earlier.key, "map") != 0) return later;
    char *both = xformat("%s,%s", earlier.value, later);
    const char *kept = arena_copy(&texts, both, strlen(both) + 1);
    free(both);
    return kept;
}

/* Splits "K=V" in place; argv and the words of a pragma are writable. */
static int parse_set(struct cli *c, char *text) {
    char *equals = strchr(text, '=');
    if (!equals || equals == text || c->sets_count == SETS_MAX) return -1;
    *equals = 0;
    for (size_t i = 0; i < c->sets_count; i++) {
        if (strcmp(c->sets[i].key, text) != 0) continue;
        c->sets[i].value = sets_combine(c->sets[i], equals + 1);
        return 0;
    }
    c->sets[c->sets_count++] = (struct script_set){text, equals + 1};
    return 0;
}

static int parse_renaming(struct cli *c, char *text, bool rename) {
    char *equals = strchr(text, '=');
    if (!*text || strchr(text, ',') || (equals != nullptr) != rename || c->renamings_count == RENAMINGS_MAX) return -1;
    if (equals && (equals == text || !equals[1] || strchr(equals + 1, '='))) return -1;
    if (equals) *equals = 0;
    c->renamings[c->renamings_count++] = (struct renaming){text, equals ? equals + 1 : nullptr};
    return 0;
}

static const struct option_row rows[] = {
#define OPTION(name, ...) [OPTION_##name] = {__VA_ARGS__},
#include "harness/cli/options.def"
    [OPTIONS_COUNT] = {},
};

const struct option_row *options_of(const struct command *k) {
    return k->run == command_node ? node_options : k->run == command_maelstrom ? maelstrom_options : rows;
}

static bool accepts_option(const struct command *k, int option) {
    return k->options & OPTION_BIT(option);
}

/* A command that has only one option of such a pair also takes it under the other name. */
static int synonym_of(int option) {
    static const int pairs[][2] = {
        {OPTION_SEED, OPTION_SEEDS}, {OPTION_TARGET, OPTION_TARGETS}, {OPTION_OUT, OPTION_OUTPUT}};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (option == pairs[i][0]) return pairs[i][1];
        if (option == pairs[i][1]) return pairs[i][0];
    }
    return option;
}

int option_find(const struct command *k, const char *word) {
    const struct option_row *table = options_of(k);
    bool is_long = word[1] == '-';
    size_t size = is_long ? strcspn(word + 2, "=") : 0;
    for (int i = 0; table[i].name; i++) {
        bool same = is_long ? strlen(table[i].name) == size && memcmp(table[i].name, word + 2, size) == 0
                            : table[i].letter == word[1];
        if (same && accepts_option(k, i)) return i;
        if (same && table == rows && accepts_option(k, synonym_of(i))) return synonym_of(i);
    }
    return -1;
}

static int refuse_option(const struct cli *c, const char *typed, struct error *e) {
    const struct option_row *table = options_of(c->command);
    const char *names[OPTIONS_COUNT], *near;
    size_t count = 0;
    for (int i = 0; table[i].name; i++)
        if (accepts_option(c->command, i)) names[count++] = table[i].name;
    near = typed[1] == '-' ? nearest_name(typed + 2, names, count) : nullptr;
    return error_set(e, "%s has no option %s%s%s%s `harrow help %s` lists its options", c->command->name, typed,
                     near ? "; did you mean --" : "", near ? near : "", near ? "?" : ";", c->command->name);
}

static int refuse_value(const struct cli *c, const struct option_row *row, const char *value, struct error *e) {
    if (row == &rows[OPTION_SEED] && strstr(value, "..") && accepts_option(c->command, OPTION_SEEDS))
        return error_set(e, "--seed takes one seed; use --seeds %s", value);
    if (row == &rows[OPTION_SEED] && strstr(value, ".."))
        return error_set(e, "this takes one seed, not \"%s\"; harrow hunt and harrow test run many", value);
    if (!row->high)
        return error_set(e, "--%s cannot be \"%s\"; it takes %s: %s", row->name, value, row->value, row->doc);
    return error_set(e, "--%s cannot be \"%s\"; it takes a number from %lu to %lu: %s", row->name, value, row->low,
                     row->high, row->doc);
}

/* Parses an option's value and stores it in c. Returns -1 for a bad value. */
static int parse_value(struct cli *c, int option, char *value) {
    const struct option_row *row = &options_of(c->command)[option];
    c->given[option] = value;
    if (row == &rows[OPTION_SET]) return parse_set(c, value);
    if (row == &rows[OPTION_SWEEP] && c->sweeps_count < SETS_MAX) c->sweeps[c->sweeps_count++] = value;
    if (row == &rows[OPTION_RENAME] || row == &rows[OPTION_IGNORE])
        return parse_renaming(c, value, option == OPTION_RENAME);
    if (row == &rows[OPTION_FIELD] && c->fields_count == RENAMINGS_MAX) return -1;
    if (row == &rows[OPTION_FIELD]) c->fields[c->fields_count++] = value;
    if (row == &rows[OPTION_SEEDS]) return parse_seeds(value, &c->seeds);
    if (row->parse) return row->parse(value, &c->number[option]);
    if (row->high) return parse_number(value, row->low, row->high, &c->number[option]);
    return *value ? 0 : -1;
}

/* Parses the option at argv[*at]. Its value is in the same word or in the next one. */
static int parse_option(struct cli *c, int argc, char **argv, int *at, struct error *e) {
    char *word = argv[*at], *equals = strchr(word, '=');
    char *value = word[1] == '-' ? (equals ? equals + 1 : nullptr) : word[2] ? word + 2 : nullptr;
    int option = option_find(c->command, word);
    if (option < 0) return refuse_option(c, word, e);
    const struct option_row *row = &options_of(c->command)[option];
    if (!row->value && value) return error_set(e, "--%s takes no value", row->name);
    if (row->value && !value) {
        if (*at + 1 >= argc) return error_set(e, "--%s needs a value: --%s %s", row->name, row->name, row->value);
        value = argv[++*at];
    }
    /* Like other options, --targets replaces an earlier one. But a second --target was meant to add a target. */
    bool adds_target = (row == &rows[OPTION_TARGET] || row == &rows[OPTION_TARGETS]) &&
                       (c->given[OPTION_TARGET] || (c->given[OPTION_TARGETS] && strncmp(word, "--targets", 9) != 0));
    if (adds_target && accepts_option(c->command, OPTION_TARGETS))
        fprintf(stderr, "harrow: %s replaces the earlier targets; name all in one option: --targets A,B\n", word);
    if (row == &rows[OPTION_TARGET]) c->given[OPTION_TARGETS] = nullptr;
    if (!row->value)
        c->given[option] = "";
    else if (parse_value(c, option, value))
        return refuse_value(c, row, value, e);
    return 0;
}

/* In `harrow help --pcap`, the option is an argument. */
static bool asks_about_option(const struct cli *c, const char *word) {
    return c->command->run == command_help && !word_is_among(word, "-- -h --help") && option_find(c->command, word) < 0;
}

int options_parse(struct cli *c, int argc, char **argv, bool *help_asked, struct error *e) {
    bool only_arguments = false;
    *help_asked = false;
    for (int at = 0; at < argc; at++) {
        char *word = argv[at];
        bool negative = word[0] == '-' && word[1] >= '0' && word[1] <= '9'; /* no option begins with a digit */
        if (only_arguments || word[0] != '-' || !word[1] || negative || asks_about_option(c, word)) {
            if (c->arguments_count == ARGUMENTS_MAX)
                return error_set(e, "too many arguments: at most %u are allowed", ARGUMENTS_MAX);
            c->arguments[c->arguments_count++] = word;
        } else if (strcmp(word, "--") == 0) {
            only_arguments = true;
        } else if (strcmp(word, "-h") == 0 || strcmp(word, "--help") == 0) {
            *help_asked = true;
            return 0;
        } else if (parse_option(c, argc, argv, &at, e)) {
            return -1;
        }
    }
    const struct command *k = c->command;
    bool common = options_of(k) == rows;
    size_t arguments_max = k->arguments_required + k->arguments_optional;
    if (common && c->given[OPTION_HOSTS] && !c->given[OPTION_WORLD]) c->given[OPTION_WORLD] = "local";
    if (common && world_named(c->given[OPTION_WORLD]) == WORLD_KINDS)
        return error_set(e, "there is no world \"%s\"; choose sim or local", c->given[OPTION_WORLD]);
    if (common && c->given[OPTION_SEED] && c->given[OPTION_SEEDS])
        fprintf(stderr, "harrow: --seeds is ignored, because --seed is given too\n");
    c->json = common && c->given[OPTION_JSON];
    c->quiet = common && c->given[OPTION_QUIET];
    c->verbose = common && c->given[OPTION_VERBOSE];
    if (c->arguments_count < k->arguments_required)
        return error_set(e, "missing argument: harrow %s %s; see `harrow help %s`", k->name, k->arguments, k->name);
    if (c->arguments_count > arguments_max)
        return error_set(e, "unexpected argument: harrow %s does not take \"%s\"; see `harrow help %s`", k->name,
                         c->arguments[arguments_max], k->name);
    return 0;
}

bool cli_real_time(const struct cli *c) {
    return world_is_real_time(world_named(c->given[OPTION_WORLD])) || c->given[OPTION_WORLDS];
}

bool cli_needs_real_time(const char *targets, FILE *out) {
    bool are_programs = true;
    for (char *rest = strdupa(targets), *name; are_programs && (name = strsep(&rest, ","));)
        are_programs = strchr(name, '/') && target_of(name)->routed;
    are_programs |= strchr(targets, '/') && target_of(targets)->routed; /* a setting may contain a comma */
    if (!are_programs || !namespaces_unavailable()) return false;

    fputs("note     simulated time needs namespaces, which this machine does not allow; harrow uses --world local\n",
          out);
    return true;
}

uint64_t cli_random_seed(void) {
    uint32_t seed = 0; /* 32 bits are enough, and short to type */
    if (getrandom(&seed, sizeof seed, 0) != sizeof seed) seed = (uint32_t)hash_u64(monotonic_ns());
    return seed;
}

static long processor_count(void) {
    long count = sysconf(_SC_NPROCESSORS_ONLN);
    return count < 1 ? 1 : count;
}

uint32_t cli_jobs(const struct cli *c) {
    long count = cli_real_time(c) ? 1 : processor_count();
    return (uint32_t)cli_number(c, OPTION_JOBS, count > (long)JOBS_MAX ? JOBS_MAX : (uint64_t)count);
}

void cli_machine(char *text, size_t size) {
    char *model = platform_cpu();
    snprintf(text, size, "%s, %ld CPUs", model, processor_count());
    free(model);
}

struct run_request cli_request(const struct cli *c) {
    struct run_request r = {.has_seed = c->given[OPTION_SEED], .sets_count = c->sets_count};
    memcpy(r.sets, c->sets, sizeof r.sets);
    r.options = (struct run_options){
        .target = c->given[OPTION_TARGET] ? target_named(c->given[OPTION_TARGET]) : nullptr,
        .mutant = c->given[OPTION_MUTANT],
        .world = world_named(c->given[OPTION_WORLD]),
        .hosts = {c->given[OPTION_HOSTS], c->given[OPTION_CONNECT], c->given[OPTION_LINKS]},
        .seed = c->number[OPTION_SEED],
        .time_ns = c->number[OPTION_TIME],
        .warmup_ns = c->number[OPTION_WARMUP],
        .invariants = !c->given[OPTION_NO_INVARIANTS],
        .fail_fast = c->given[OPTION_FAIL_FAST],
        .without = (uint32_t)c->number[OPTION_WITHOUT],
        .output.pcap = c->given[OPTION_PCAP] || c->given[OPTION_PCAP_SNAP],
        .output.pcap_snap_bytes = (uint32_t)c->number[OPTION_PCAP_SNAP],
        .keep_disks = c->given[OPTION_KEEP_DISKS],
        .output.record = c->given[OPTION_RECORD],
        .explain = explain_for_report,
        .observers.interrupts = &interrupt_count,
        .observers.shows_slow_start = !c->quiet,
    };
    return r;
}

struct run_batch cli_batch(const struct cli *c) {
    return (struct run_batch){.request = cli_request(c),
                              .seeds = c->seeds,
                              .has_seeds = c->given[OPTION_SEEDS],
                              .real_time = cli_real_time(c),
                              .store = cli_rundb_path(c),
                              .jobs = cli_jobs(c),
                              .for_ns = c->number[OPTION_FOR],
                              .shard = c->shard,
                              .load_source = cli_source_load,
                              .out = cli_out(c)};
}

struct run_options cli_source_options(struct source *s, const struct cli *c, const char *target) {
    struct run_request r = cli_request(c);
    if (target) r.options.target = target_named(target);
    return source_routed_options(s, &r);
}

static const struct command pragma = {
    .name = "a \"" PRAGMA "\" line",
    .arguments = "options",
    .options = OPTION_BIT(OPTION_TARGET) | OPTION_BIT(OPTION_SEED) | OPTION_BIT(OPTION_TIME) | OPTION_BIT(OPTION_SET) |
               OPTION_BIT(OPTION_WITHOUT) | OPTION_BIT(OPTION_MUTANT),
};

/* Joins the options of all pragma lines into one string. */
static char *pragma_words(struct bytes text) {
    struct buffer words = {};
    const char *at = (const char *)text.data, *end = at + text.size;
    while (at < end) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        size_t size = (size_t)((newline ? newline : end) - at);
        if (size > strlen(PRAGMA) && memcmp(at, PRAGMA, strlen(PRAGMA)) == 0) {
            buffer_append(&words, at + strlen(PRAGMA), size - strlen(PRAGMA));
            buffer_append(&words, " ", 1);
        }
        at += size + 1;
    }
    buffer_append(&words, "", 1);
    return (char *)words.data;
}

/* Replaces each HERE by the scenario's directory. A plain path is relative to the working directory, as in earlier
 * releases. Only if it leads nowhere from there, it is tried from the scenario, too. */
static char *locate_target(const char *spec, const char *scenario) {
    const char *slash = strrchr(scenario, '/');
    char *directory = slash ? xformat("%.*s", (int)(slash - scenario), scenario) : xstrdup(".");
    char *name = xformat("%.*s", (int)third_party_name_size(spec), spec);
    bool is_plain_path = *name != '/' && !strstr(name, HERE) && (strchr(name, '/') || strcasestr(name, ".lua"));
    struct buffer out = {};
    if (is_plain_path && access(name, F_OK) != 0 && folder_has(directory, name)) buffer_printf(&out, "%s/", directory);
    for (const char *at; (at = strstr(spec, HERE)); spec = at + strlen(HERE))
        buffer_printf(&out, "%.*s%s", (int)(at - spec), spec, directory);
    buffer_printf(&out, "%s", spec);
    free(directory);
    free(name);
    return (char *)out.data;
}

static int parse_pragma(struct source *s, struct error *e) {
    char *argv[PRAGMA_WORDS_MAX], *rest = nullptr;
    int argc = 0;
    struct cli pinned = {.command = &pragma};
    s->pinned_words = pragma_words(s->text);
    for (char *w = strtok_r(s->pinned_words, " \t\r", &rest); w; w = strtok_r(nullptr, " \t\r", &rest)) {
        if (argc == PRAGMA_WORDS_MAX)
            return error_set(e, "%s: too many words (at most %d) in the line \"" PRAGMA "\"", s->name,
                             PRAGMA_WORDS_MAX);
        argv[argc++] = w;
    }
    bool help_asked;
    struct error inner = {};
    if (options_parse(&pinned, argc, argv, &help_asked, &inner) || help_asked)
        return error_set(e, "%s: in a \"" PRAGMA "\" line: %s", s->name, inner.text);
    s->pinned = cli_request(&pinned);
    if (s->pinned.options.target) {
        char *spec = locate_target(s->pinned.options.target->spec, s->name);
        s->pinned.options.target = target_named(spec);
        free(spec);
    }
    return 0;
}

int cli_source_load(struct source *s, const char *argument, struct error *e) {
    *s = (struct source){};
    if (script_find(argument, &s->name, &s->text, e)) return -1;
    if (parse_pragma(s, e) == 0) return 0;
    scenario_source_free(s);
    return -1;
}
