/* Prepares a comparison: turns each name in --targets into the options of its runs, and checks that they can run. */
#include "harness/search/compare/internal.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "targets/node/catalogue.h"

static int refuse_target(const char *name, struct error *e) {
    const char *names[64];
    size_t count = 0;
    for (size_t i = 0; protocol_at(i); i++) names[count++] = protocol_at(i)->name;
    if (strchr(name, '/'))
        for (size_t i = 0; mutant_at(i) && count < 64; i++) names[count++] = mutant_at(i)->id;
    const char *near = nearest_name(name, names, count);
    return error_set(e, "there is no target or mutant \"%s\"%s%s%s; `harrow targets` and `harrow mutants` list them",
                     name, near ? ", did you mean " : "", near ? near : "", near ? "?" : "");
}

/* Parses the settings in a name such as raft:reads=lease:nodes=3. Those of the protocol itself become part of the
 * target. The others act like --set, but only for this target. */
static int add_settings(struct target_runs *s, char *rest, struct error *e) {
    size_t count = s->options.sets_count;
    for (char *value; (value = strsep(&rest, ":"));) {
        uint8_t settings[PROTOCOL_SETTINGS_MAX];
        if (variant_set(protocol_find(s->target), value, settings, NULL) == 0) {
            char *longer = xformat("%s:%s", s->target, value);
            free(s->target);
            s->target = longer;
            s->options.target = target_for_mutant(longer, s->mutant);
            continue;
        }
        const char *key = strsep(&value, "=");
        size_t at = 0;
        if (!value || count >= 2 * SETS_MAX)
            return error_set(e, "%s: write settings as in raft:reads=lease:nodes=3", s->name);
        while (at < count && strcmp(s->sets[at].key, key) != 0) at++;
        s->sets[at] = (struct script_set){key, value};
        count += at == count;
    }
    s->options.sets_count = count;
    return 0;
}

static int add_side(struct compare *k, const char *name, struct error *e) {
    if (!*name) return error_set(e, "--targets contains an empty name; write a list such as raft,epaxos");
    for (uint32_t i = 0; i < k->sides_count; i++)
        if (strcmp(k->sides[i].name, name) == 0) return error_set(e, "--targets contains %s twice", name);
    if (k->sides_count == COMPARE_TARGETS_MAX)
        return error_set(e, "--targets takes at most %u targets", COMPARE_TARGETS_MAX);
    struct target_runs *s = &k->sides[k->sides_count++];
    char *settings = s->settings = xstrdup(name);
    const char *base = strsep(&settings, ":");
    const struct mutant *mutant = mutant_find(base);
    bool takes_scenario_settings = mutant || protocol_find(base);
    s->name = xstrdup(name);
    if (takes_scenario_settings) name = base;
    s->target = xstrdup(mutant ? protocol_of_mutant(name)->name : name);
    s->mutant = mutant ? mutant->id : "";
    if (!mutant && strchr(name, '/') && !strstr(name, ".lua") && access(name, F_OK) != 0) return refuse_target(name, e);
    struct cli one = *k->c;
    one.given[OPTION_TARGET] = s->target;
    one.given[OPTION_MUTANT] = s->mutant;
    s->options = cli_source_options(k->source, &one);
    if (k->source->seed_known && !k->c->given[OPTION_SEEDS])
        k->seeds = (struct seed_range){s->options.seed, s->options.seed};
    s->options.seed = k->seeds.first;
    s->options.warmup_ns = k->c->number[OPTION_WARMUP];
    k->common = s->options;
    k->common.sets = memcpy(k->sets, s->options.sets, s->options.sets_count * sizeof *k->sets);
    s->options.sets = memcpy(s->sets, k->sets, sizeof k->sets);
    if (takes_scenario_settings && add_settings(s, settings, e)) return -1;
    k->common.target = s->options.target;
    if (!target_exists(s->target)) return refuse_target(name, e);
    return cli_source_check(&s->options, NULL, e) || cli_prepare_process(&s->options, e) ? -1 : 0;
}

static int add_sides(struct compare *k, struct error *e) {
    char *copy = xstrdup(k->c->given[OPTION_TARGETS]), *rest = copy, *name;
    int failed = 0;
    while (!failed && (name = strsep(&rest, ","))) failed = add_side(k, name, e);
    free(copy);
    if (failed) return -1;
    if (k->sides_count < 2 && !k->c->sweeps_count)
        return error_set(e, "--targets needs at least two targets to compare, such as --targets raft,%s",
                         strcmp(k->sides[0].name, "epaxos") == 0 ? "multipaxos" : "epaxos");
    return 0;
}

static int read_scenario(struct compare *k, struct error *e) {
    const struct run_options *o = &k->sides[0].options;
    struct script *s;
    if (cli_source_check(o, &s, e)) return -1;
    const char *doc = script_scenario(s)->doc;
    uint64_t time_ns = o->time_ns ? o->time_ns : script_scenario(s)->time_ns;
    k->doc = xstrdup(doc ? doc : "");
    const char *note = cli_size_warning(script_scenario(s), o->target);
    if (note) fprintf(cli_out(k->c), "note     %s\n", note);
    script_free(s);
    if (o->warmup_ns < time_ns) return 0;
    return error_set(e,
                     "--warmup %.3g leaves nothing to measure, because the main phase lasts only %.3g s; shorten it, "
                     "or set a longer --time",
                     (double)o->warmup_ns / 1e9, (double)time_ns / 1e9);
}

int compare_prepare(struct compare *k, struct cli *c, struct source *source, struct error *e) {
    k->c = c;
    k->source = source;
    k->seeds = c->given[OPTION_SEEDS] ? c->seeds : (struct seed_range){1, 5};
    if (add_sides(k, e) || read_scenario(k, e)) return -1;
    uint64_t count = k->seeds.last - k->seeds.first;
    if (count >= RUNS_MAX / k->sides_count)
        return error_set(e, "too many --seeds: at most %u runs are allowed, which is %u seeds for %u targets", RUNS_MAX,
                         RUNS_MAX / k->sides_count, k->sides_count);
    k->seeds_count = (uint32_t)count + 1;
    return 0;
}

void compare_free(struct compare *k) {
    for (uint32_t i = 0; i < k->sides_count; i++) {
        for (uint32_t n = 0; k->sides[i].runs && n < k->seeds_count; n++)
            free((void *)(uintptr_t)k->sides[i].runs[n].replay);
        free(k->sides[i].runs);
        free(k->sides[i].name);
        free(k->sides[i].settings);
        free(k->sides[i].target);
    }
    if (k->results) munmap(k->results, compare_runs_count(k) * sizeof *k->results);
    free(k->doc);
    free(k->command);
    free(k);
}
