/* harrow maelstrom: translates a command line of Maelstrom into one of `harrow run`, prints it, and runs it. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/extensions.h"

enum {
#define FLAG(name, ...) FLAG_##name,
#include "harness/cli/maelstrom.def"
    FLAGS
};
static_assert((int)FLAGS <= (int)OPTIONS_COUNT, "struct cli has room for them");

enum { CONSTANT, UNIFORM, EXPONENTIAL, DISTRIBUTIONS };

#define WORKLOADS "echo unique-ids broadcast g-set g-counter pn-counter lin-kv kafka " TXN

static int count_names(const char *text, uint64_t *count) {
    for (const char *at = text; at; at = strchr(at + 1, ',')) ++*count;
    return *text ? 0 : -1;
}

static int count_lines(const char *path, uint64_t *count) {
    FILE *file = fopen(path, "re");
    if (!file) return -1;
    for (char name[256]; *count <= NODES_MAX && fscanf(file, "%255s", name) == 1;) ++*count;
    fclose(file);
    return *count ? 0 : -1;
}

static int parse_concurrency(const char *text, uint64_t *count) {
    const char *end = nullptr;
    return parse_u64(text, UINT32_MAX, count, &end) || !*count || (*end && strcmp(end, "n") != 0) ? -1 : 0;
}

static int parse_distribution(const char *text, uint64_t *out) {
    return parse_choice(text, (const char *const[]){"constant", "uniform", "exponential"}, DISTRIBUTIONS, out);
}

static struct buffer variables;   /* the settings that --env has added */
static struct error bad_variable; /* why one of them cannot be passed */

/* Appends text to the value of a node program's setting. */
static void append_escaped(struct buffer *spec, const char *text) {
    for (; *text; text++) buffer_printf(spec, "%s%c", strchr(": ", *text) ? "\\" : "", *text);
}

/* Such a backslash would escape the separator that follows it. */
static bool ends_in_backslash(const char *text) {
    return *text && text[strlen(text) - 1] == '\\';
}

static int add_variable(const char *text, uint64_t *unused) {
    size_t size = strcspn(text, "=");
    const char *value = text[size] ? text + size + 1 : getenv(text);
    const char *why = nullptr;
    if (!third_party_is_setting_name(text, size))
        why = "a name has only letters, digits and underscores, and begins with no digit";
    else if (!value)
        why = "there is no such variable in harrow's environment; export it, or write NAME=VALUE";
    else if (ends_in_backslash(value))
        why = "a value cannot end in a backslash; start the program from a script";
    if (why) {
        error_set(&bad_variable, "--env cannot be \"%s\": %s", text, why);
        return 0; /* check_test refuses it, since the parser of options would not tell the reason */
    }
    buffer_printf(&variables, ":%.*s=", (int)size, text);
    append_escaped(&variables, value);
    return 0;
}

const struct option_row maelstrom_options[] = {
#define FLAG(name, becomes, workloads, ...) [FLAG_##name] = {__VA_ARGS__},
#include "harness/cli/maelstrom.def"
    [FLAGS] = {},
};

static const struct {
    const char *becomes, *workloads;
} meanings[] = {
#define FLAG(name, becomes, workloads, ...) {becomes, workloads},
#include "harness/cli/maelstrom.def"
};

struct words { /* a command line of harrow; it owns the words */
    char *word[2 * FLAGS + 4];
    int count;
};

/* Adds an option ("--seed") or a parameter ("rate"), and takes over `value`. */
static void add(struct words *w, const char *name, char *value) {
    w->word[w->count++] = xstrdup(*name == '-' ? name : "--set");
    w->word[w->count++] = *name == '-' ? xstrdup(value) : xformat("%s=%s", name, value);
    free(value);
}

static uint64_t count_nodes(const struct cli *c) {
    uint64_t named = c->number[FLAG_NODE] + c->number[FLAG_NODES] + c->number[FLAG_NODES_FILE];
    return cli_number(c, FLAG_NODE_COUNT, named ? named : 5);
}

/* Maelstrom accepts a partition of one node, which does nothing. */
static char *possible_faults(const struct cli *c) {
    const char *all = c->given[FLAG_NEMESIS], *at = count_nodes(c) == 1 ? strstr(all, "partition") : nullptr;
    if (!at || !strchr(",", at[strlen("partition")])) return xstrdup(all);
    puts("note     --nemesis partition is ignored: one node cannot be partitioned");
    return xformat("%.*snone%s", (int)(at - all), all, at + strlen("partition"));
}

static void add_plain_flags(const struct cli *c, const char *workload, struct words *w) {
    for (size_t i = 0; i < FLAGS; i++) {
        const char *becomes = meanings[i].becomes, *name = maelstrom_options[i].name;
        if (!c->given[i] || !becomes) continue;
        if (*becomes == '!')
            printf("note     --%s is ignored: %s\n", name, becomes + 1);
        else if (meanings[i].workloads && !word_is_among(workload, meanings[i].workloads))
            printf("note     --%s is ignored: it does not apply to %s\n", name, workload);
        else
            add(w, becomes, i == FLAG_NEMESIS ? possible_faults(c) : xstrdup(c->given[i]));
    }
}

static void add_cluster(const struct cli *c, struct words *w) {
    uint64_t nodes = count_nodes(c);
    if (c->given[FLAG_NODE_COUNT])
        printf("note     with --node-count, the ids begin at n0; harrow's output calls that node n%lu\n", nodes);
    else if (c->given[FLAG_NODE] || c->given[FLAG_NODES] || c->given[FLAG_NODES_FILE])
        puts("note     the names of the nodes are only counted; their ids begin at n1");
    add(w, "nodes", xformat("%lu", nodes));
    if (!c->given[FLAG_CONCURRENCY]) return;
    bool per_node = strchr(c->given[FLAG_CONCURRENCY], 'n');
    add(w, "clients", xformat("%lu", c->number[FLAG_CONCURRENCY] * (per_node ? nodes : 1)));
}

static void add_latency(const struct cli *c, struct words *w) {
    double seconds = (double)c->number[FLAG_LATENCY] / 1000;
    add(w, "latency", xformat("%.7g", seconds));
    add(w, "jitter", xformat("%.7g", c->number[FLAG_LATENCY_DIST] == CONSTANT ? 0 : seconds));
    if (c->number[FLAG_LATENCY_DIST] == EXPONENTIAL)
        printf("note     --latency-dist exponential is approximated by uniform, with the same mean\n");
}

static const char *program_of(const struct cli *c) {
    return text_printf("%s%s", strchr(c->given[FLAG_BIN], '/') ? "" : "./", c->given[FLAG_BIN]);
}

static void add_target(const struct cli *c, struct words *w) {
    struct buffer spec = {};
    buffer_printf(&spec, "%s", program_of(c));
    if (c->given[FLAG_NODE_COUNT]) buffer_printf(&spec, ":first_id=0");
    if (c->number[FLAG_LATENCY]) buffer_printf(&spec, ":client_latency=0");
    if (c->given[FLAG_NEMESIS] && strstr(c->given[FLAG_NEMESIS], "partition")) buffer_printf(&spec, ":idle_links=ok");
    if (variables.size) buffer_printf(&spec, "%s", (const char *)variables.data);
    if (!world_is_real_time(world_named(c->given[FLAG_WORLD])))
        puts("note     the nodes inherit no environment variables; --env NAME passes one");
    for (size_t i = 1; i < c->arguments_count; i++) {
        buffer_printf(&spec, i == 1 ? ":args=" : " ");
        append_escaped(&spec, c->arguments[i]);
        printf("note     \"%s\" is not a flag, so the program gets it as an argument\n", c->arguments[i]);
    }
    add(w, "--target", (char *)spec.data);
}

/* Prints the command, runs it, and frees its words. */
static int print_and_run(struct words *w) {
    struct buffer line = {};
    int options = 2 + w->count % 2; /* the index of the first one */
    for (int i = 0; i < options; i++) buffer_printf(&line, "%s%s", i ? " " : "", w->word[i]);
    for (int i = options; i < w->count; i += 2) run_add_option(&line, w->word[i], w->word[i + 1]);
    printf("runs     %s\n", (const char *)line.data);
    fflush(stdout);
    int status = cli_main(w->count, w->word);
    while (w->count) free(w->word[--w->count]);
    buffer_free(&line);
    return status;
}

static int run_test(const struct cli *c, const char *workload, uint64_t seed) {
    const char *availability = c->given[FLAG_AVAILABILITY];
    struct words w = {{xstrdup("harrow"), xstrdup("run"), xstrdup(workload)}, 3};
    add_target(c, &w);
    add(&w, "--seed", xformat("%lu", seed));
    add(&w, "--time", xstrdup(cli_text(c, FLAG_TIME_LIMIT, "60")));
    add_cluster(c, &w);
    add(&w, "rate", xstrdup(cli_text(c, FLAG_RATE, "5")));
    add_latency(c, &w);
    if (availability) add(&w, "availability", xstrdup(strcmp(availability, "total") == 0 ? "1" : availability));
    add_plain_flags(c, workload, &w);
    return print_and_run(&w);
}

static int check_test(const struct cli *c, const char *workload) {
    const char *bin = c->given[FLAG_BIN];
    if (!bin) return cli_usage(c, "test needs --bin FILE, the program of a node");
    if (*bad_variable.text) return cli_usage(c, "%s", bad_variable.text);
    if (word_is_among(workload, "sim local"))
        return cli_usage(c, "here -w is the workload, as in Maelstrom; write --world %s", workload);
    if (!word_is_among(workload, WORKLOADS))
        return cli_usage(c, "there is no workload \"%s\"; use one of: " WORKLOADS, workload);
    if (strchr(bin, ':') || has_extension(bytes_str(bin), ".lua"))
        return cli_usage(c, "the path of a node program cannot contain a colon or end in .lua; make a link to %s", bin);
    for (size_t i = 1; i < c->arguments_count; i++)
        if (!*c->arguments[i] || ends_in_backslash(c->arguments[i]))
            return cli_usage(c,
                             "an argument of the program cannot be empty or end in a backslash, as \"%s\" does; "
                             "start the program from a script",
                             c->arguments[i]);
    return 0;
}

int command_maelstrom(struct cli *c) {
    if (strcmp(c->arguments[0], "serve") == 0) {
        struct words w = {{xstrdup("harrow"), xstrdup("index")}, 2};
        puts("harrow needs no server. Open this page in a browser; it links to the report of each run.");
        if (c->given[FLAG_OUT]) add(&w, "--out", xstrdup(c->given[FLAG_OUT]));
        return print_and_run(&w);
    }
    if (strcmp(c->arguments[0], "test") != 0)
        return cli_usage(c, "there is no \"%s\"; harrow has Maelstrom's commands test and serve", c->arguments[0]);
    const char *workload = cli_text(c, FLAG_WORKLOAD, "lin-kv");
    uint64_t seed = cli_number(c, FLAG_SEED, cli_random_seed());
    int status = check_test(c, workload);
    if (status == EXIT_VALID && !c->given[FLAG_WORLD] && cli_needs_real_time(program_of(c), stdout))
        c->given[FLAG_WORLD] = "local";
    for (uint64_t i = 0; status == EXIT_VALID && i < cli_number(c, FLAG_TEST_COUNT, 1); i++) {
        if (i) putchar('\n');
        status = interrupt_count ? EXIT_UNKNOWN : run_test(c, workload, seed + i);
    }
    return status;
}
