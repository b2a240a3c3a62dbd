/* Loads the scenario that a command names, and works out the options of its runs. A scenario can pin options in a
 * pragma, a comment line such as "-- harrow: --seed 7 --time 3". `hunt --write` writes such lines. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/resources.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "harness/worlds/hosts/remote/remote.h"
#include "targets/node/catalogue.h"

#define WORDS_MAX 64 /* the limit on the words in all pragma lines of a scenario */

static const struct command pragma = {
    .name = "a \"" PRAGMA "\" line",
    .arguments = "options",
    .options = OPTION_BIT(OPTION_TARGET) | OPTION_BIT(OPTION_SEED) | OPTION_BIT(OPTION_TIME) | OPTION_BIT(OPTION_SET) |
               OPTION_BIT(OPTION_WITHOUT) | OPTION_BIT(OPTION_MUTANT),
};

/* Joins the options of all pragma lines into one string. */
static char *pragma_words(struct bytes text) {
    struct buffer words = {0};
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

static int parse_pragma(struct source *s, struct error *e) {
    char *argv[WORDS_MAX], *rest = NULL;
    int argc = 0;
    s->pinned = (struct cli){.command = &pragma};
    s->pinned_words = pragma_words(s->text);
    for (char *w = strtok_r(s->pinned_words, " \t\r", &rest); w; w = strtok_r(NULL, " \t\r", &rest)) {
        if (argc == WORDS_MAX)
            return error_set(e, "%s: too many words (at most %d) in the line \"" PRAGMA "\"", s->name, WORDS_MAX);
        argv[argc++] = w;
    }
    bool help_asked;
    struct error inner = {{0}};
    if (options_parse(&s->pinned, argc, argv, &help_asked, &inner) || help_asked)
        return error_set(e, "%s: in a \"" PRAGMA "\" line: %s", s->name, inner.text);
    return 0;
}

int cli_source_load(struct source *s, const char *argument, struct error *e) {
    *s = (struct source){0};
    if (script_find(argument, &s->name, &s->text, e)) return -1;
    if (parse_pragma(s, e) == 0) return 0;
    cli_source_free(s);
    return -1;
}

void cli_source_free(struct source *s) {
    free(s->name);
    free((void *)(uintptr_t)s->text.data);
    free(s->pinned_words);
    *s = (struct source){0};
}

/* Returns the default target: the protocol of the mutant, or raft if there is no mutant. */
static const char *target_of_mutant(const char *mutant) {
    const struct protocol *p = mutant ? protocol_of_mutant(mutant) : NULL;
    return p ? p->name : "raft";
}

/* Merges the pinned --set options with those of the command line, which take precedence. */
static size_t merge_sets(struct source *s, const struct cli *c) {
    size_t count = 0;
    for (size_t i = 0; i < s->pinned.sets_count; i++) {
        bool overridden = false;
        for (size_t n = 0; n < c->sets_count; n++) overridden |= strcmp(s->pinned.sets[i].key, c->sets[n].key) == 0;
        if (!overridden) s->sets[count++] = s->pinned.sets[i];
    }
    memcpy(s->sets + count, c->sets, c->sets_count * sizeof *c->sets);
    return count + c->sets_count;
}

struct run_options cli_source_options(struct source *s, const struct cli *c) {
    const struct cli *p = &s->pinned, *seeded = c->given[OPTION_SEED] ? c : p, *timed = c->given[OPTION_TIME] ? c : p;
    const char *mutant = cli_text(c, OPTION_MUTANT, cli_text(p, OPTION_MUTANT, ""));
    const char *target = cli_text(c, OPTION_TARGET, cli_text(p, OPTION_TARGET, target_of_mutant(mutant)));
    s->seed_known = seeded->given[OPTION_SEED];
    return (struct run_options){
        .scenario_name = s->name,
        .scenario_text = s->text,
        .target = target_for_mutant(target, mutant),
        .world = cli_text(c, OPTION_WORLD, world_kinds[0].name),
        .hosts = {c->given[OPTION_HOSTS], c->given[OPTION_CONNECT], c->given[OPTION_LINKS]},
        .mutant = mutant,
        .seed = seeded->number[OPTION_SEED],
        .time_ns = timed->number[OPTION_TIME],
        .sets = s->sets,
        .sets_count = merge_sets(s, c),
        .invariants = !c->given[OPTION_NO_INVARIANTS],
        .without = (uint32_t)(c->number[OPTION_WITHOUT] | p->number[OPTION_WITHOUT]),
        .pcap = c->given[OPTION_PCAP] || c->given[OPTION_PCAP_SNAP],
        .pcap_snap_bytes = (uint32_t)c->number[OPTION_PCAP_SNAP],
        .keep_disks = c->given[OPTION_KEEP_DISKS],
        .record = c->given[OPTION_RECORD],
        .explain = explain_for_report,
        .interrupted = &interrupt_count,
    };
}

static bool has_setting(const struct target *t, const char *name) {
    char *list = xformat(", %s,", t->settings), *item = xformat(", %s,", name);
    bool found = strstr(list, item);
    free(list);
    free(item);
    return found;
}

static bool loads_without_sets(struct run_options o) {
    o.sets_count = 0;
    struct script *s = run_load_script(&o, &(struct error){""});
    script_free(s);
    return s != NULL;
}

/* Appends the target's settings to the error message if a --set option may have been meant for the target. */
static void hint_at_target_settings(const struct run_options *o, struct error *e) {
    const struct target *t = target_of(o->target);
    if (!*t->settings || !o->sets_count) return;
    bool meant = loads_without_sets(*o);
    for (size_t i = 0; i < o->sets_count; i++) meant = meant || has_setting(t, o->sets[i].key);
    if (!meant) return;
    struct error cause = *e;
    error_set(e, "%s. The settings of %s itself are set with --target %s:NAME=VALUE; they are: %s", cause.text, t->name,
              t->name, t->settings);
}

int cli_source_check(const struct run_options *o, struct script **loaded, struct error *e) {
    struct script *s = run_load_script(o, e);
    if (!s) hint_at_target_settings(o, e);
    if (loaded)
        *loaded = s;
    else
        script_free(s);
    return s ? 0 : -1;
}

const char *cli_size_warning(const struct scenario *s, const char *target) {
    if (!s->nemeses || s->drawn) return NULL;
    return run_size_warning(target_of(target), s->world.nodes - s->world.spares);
}

static int prepare_for_programs(struct error *e) {
    struct error why;
    if (!namespaces_inside() && resources_are_low(&why)) fprintf(stderr, "harrow: %s\n", why.text);
    return namespaces_enter(e);
}

int cli_prepare_process(const struct run_options *o, struct error *e) {
    const struct target *target = target_get(o->target, e);
    if (!target) return -1;
    if (o->hosts.names && !world_is_real_time(o->world))
        return error_set(e, "--hosts runs real processes, so remove --world; --shard spreads simulated runs");
    if (!o->hosts.names && (o->hosts.connect || o->hosts.links))
        return error_set(e, "--connect and --links need --hosts");
    if (o->hosts.names && remote_prepare(&o->hosts, e)) return -1;
    if (world_is_real_time(o->world)) return prepare_for_programs(e);
    if (o->record) return error_set(e, "--record needs real processes: add --world local");
    if (o->keep_disks)
        return error_set(
            e, "--keep-disks needs --world local; `harrow replay` saves the simulated disks of a third-party system");
    return target->runs_in_process ? 0 : prepare_for_programs(e);
}
