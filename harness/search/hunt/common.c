/* Finds what the seeds of a cause have in common, and the options that avoid it.
 *
 * A seed's draw has parameters, settings of the target, and sets of choices such as its kinds of faults. An option
 * fixes a value or forbids a choice, so it excludes some of the seeds that have run. The search takes the option whose
 * excluded seeds have the cause more often than the others with the lowest probability of chance. It goes on with the
 * seeds that remain, because a crash at a restart, for example, may need either a kill or a power loss. */
#include "harness/search/hunt/hunt.h"

#include <math.h>

#include "reports/reports.h"
#include "targets/runtime/target_file.h"

#define SEEDS_MIN 4u     /* of a cause; fewer prove nothing */
#define OPTIONS_MAX 4u   /* for one cause */
#define CHANCE_MAX 0.02  /* that any of the options seems to matter although none does */
#define COVERED_MIN 0.75 /* the options must exclude this fraction of the cause's seeds */
#define LEFT_MIN 0.1     /* and leave this fraction of all; a single node, say, avoids most bugs by testing little */
#define TRIAL_SEEDS 20u  /* the scenario must accept an option for so many seeds */
#define VALUES_NAMED_MAX 3u

enum part { CHOICES, PARAMETERS, SETTINGS, PARTS };

struct draw {
    json_t *parts[PARTS]; /* objects by name; a choice is a set of names, and any other value is a text */
};

struct option {
    enum part part;
    const char *name, *value; /* the choice that it forbids, or the value that it sets */
    bool refused;
};

struct commonalities {
    const struct hunt *hunt;
    struct draw *draws; /* for each of hunt.sample */
    struct option *options;
    size_t options_count, options_capacity;
};

struct split { /* of seeds: how many have the cause and how many do not, and how many of each an option excludes */
    uint32_t failed, others, failed_excluded, others_excluded;
};

/* A drawn scenario computes these from its other parameters, so setting them would avoid nothing. For example, only
 * seeds with membership changes have `spares`, but with any value of it the same seeds still make those changes. */
static bool is_derived(const struct scenario *k, const char *name) {
    return (k->drawn || k->drawn_faults) && (strcmp(name, "time") == 0 || strcmp(name, "spares") == 0);
}

static json_t *read_parameters(const struct scenario *k, const json_t *choices) {
    json_t *all = json_loads(k->options_json, 0, nullptr), *texts = json_object(), *value;
    const char *name;
    json_object_foreach(all, name, value) {
        if (json_object_get(choices, name) || is_derived(k, name)) continue;
        char *text = json_is_string(value) ? xstrdup(json_string_value(value))
                                           : json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(9));
        json_object_set_new(texts, name, json_text(text));
        free(text);
    }
    json_decref(all);
    return texts;
}

/* The default of a bundled protocol's setting has no name here, so it is "". */
static json_t *read_settings(const struct scenario *k) {
    json_t *texts = json_object();
    for (uint32_t i = 0; i < k->target_settings.count; i++)
        json_object_set_new(texts, k->target_settings.items[i].key, json_text(k->target_settings.items[i].value));
    char **all =
        k->target->file ? third_party_settings(k->target->file, k->target->spec, &(struct error){""}) : nullptr;
    for (char **at = all; at && *at; at += 2) json_object_set_new(texts, at[0], json_text(at[1]));
    if (all) third_party_settings_free(all);
    return texts;
}

/* All parts are NULL if the scenario does not load. */
static struct draw draw_of(struct run_options o, uint64_t seed) {
    o.seed = seed;
    struct script *s = run_load_script(&o, &(struct error){""});
    if (!s) return (struct draw){};
    const struct scenario *k = script_scenario(s);
    json_t *choices = json_loads(k->choices_json ? k->choices_json : "{}", 0, nullptr);
    struct draw d = {{[CHOICES] = choices, [PARAMETERS] = read_parameters(k, choices), [SETTINGS] = read_settings(k)}};
    script_free(s);
    return d;
}

static void draw_free(struct draw *d) {
    for (int part = 0; part < PARTS; part++) json_decref(d->parts[part]);
}

static bool excludes(const struct option *o, const struct draw *d) {
    const json_t *drawn = json_object_get(d->parts[o->part], o->name);
    if (o->part == CHOICES) return json_object_get(drawn, o->value);
    return drawn ? strcmp(json_string_value(drawn), o->value) != 0 : o->part == SETTINGS;
}

static void add_option(struct commonalities *c, json_t *seen, struct option o) {
    char *key = xformat("%d %s=%s", o.part, o.name, o.value);
    if (!json_object_get(seen, key)) {
        ARRAY_ROOM(c->options, c->options_count, c->options_capacity);
        c->options[c->options_count++] = o;
        json_object_set_new(seen, key, json_true());
    }
    free(key);
}

struct commonalities *commonalities_new(const struct hunt *h) {
    struct commonalities *c = xcalloc(1, sizeof *c);
    c->hunt = h;
    return c;
}

/* Loading a scenario is cheap beside running it, so the workers need not report their draws. */
static void load_draws(struct commonalities *c) {
    const struct hunt *h = c->hunt;
    const char *name, *choice;
    json_t *seen = json_object(), *value, *unused;
    c->draws = xcalloc(h->sample_count, sizeof *c->draws);
    for (size_t i = 0; i < h->sample_count; i++) c->draws[i] = draw_of(h->options, h->sample[i].seed);
    for (enum part part = 0; part < PARTS; part++) { /* in this order, so that a choice wins a tie */
        for (size_t i = 0; i < h->sample_count; i++) {
            json_object_foreach(c->draws[i].parts[part], name, value) {
                if (part != CHOICES) add_option(c, seen, (struct option){part, name, json_string_value(value)});
                json_object_foreach(value, choice, unused) add_option(c, seen, (struct option){part, name, choice});
            }
        }
    }
    json_decref(seen);
}

void commonalities_free(struct commonalities *c) {
    for (size_t i = 0; c->draws && i < c->hunt->sample_count; i++) draw_free(&c->draws[i]);
    free(c->draws);
    free(c->options);
    free(c);
}

static double log_choose(uint32_t n, uint32_t k) {
    return lgamma(n + 1.0) - lgamma(k + 1.0) - lgamma(n - k + 1.0);
}

/* Fisher's exact test: the probability that a random choice of as many seeds has at least as many with the cause. */
static double chance_of(struct split s) {
    uint32_t excluded = s.failed_excluded + s.others_excluded;
    double sum = 0, all = log_choose(s.failed + s.others, excluded);
    for (uint32_t k = s.failed_excluded; k <= s.failed && k <= excluded; k++)
        sum += exp(log_choose(s.failed, k) + log_choose(s.others, excluded - k) - all);
    return sum;
}

struct search {
    struct commonalities *all;
    const bool *has_cause;
    bool *gone; /* for each seed: a chosen option excludes it */
    const struct option *chosen[OPTIONS_MAX];
    size_t chosen_count;
};

static struct split split_by(const struct search *s, const struct option *o) {
    struct split out = {};
    for (size_t i = 0; i < s->all->hunt->sample_count; i++) {
        if (s->gone[i]) continue;
        (*(s->has_cause[i] ? &out.failed : &out.others))++;
        if (excludes(o, &s->all->draws[i])) (*(s->has_cause[i] ? &out.failed_excluded : &out.others_excluded))++;
    }
    return out;
}

/* Returns NULL if chance could explain each option. The limit is divided among the options that split the seeds. */
static struct option *best_option(const struct search *s) {
    struct option *best = nullptr;
    double least = 1, tried = 0;
    for (size_t i = 0; i < s->all->options_count; i++) {
        struct option *o = &s->all->options[i];
        struct split split = split_by(s, o);
        uint32_t excluded = split.failed_excluded + split.others_excluded;
        uint32_t left = split.failed + split.others - excluded;
        if (o->refused || excluded == 0 || left < LEFT_MIN * (double)s->all->hunt->sample_count) continue;
        tried++;
        double chance = chance_of(split);
        if (chance >= least) continue;
        least = chance;
        best = o;
    }
    return least * tried <= CHANCE_MAX ? best : nullptr;
}

/* Returns the value of --set that also forbids this choice. `given` lists the allowed or the forbidden ones. */
static const char *without_choice(const char *given, const char *choice) {
    if (!given || strcmp(given, "any") == 0) return text_printf("-%s", choice);
    if (*given == '-') return text_printf("%s,-%s", given, choice);
    const char *rest = "";
    for (size_t size; *given; given += size + (given[size] == ',')) {
        size = strcspn(given, ",");
        if (size != strlen(choice) || strncmp(given, choice, size) != 0)
            rest = text_printf("%s%s%.*s", rest, *rest ? "," : "", (int)size, given);
    }
    return *rest ? rest : "none";
}

/* Returns the hunt's options with the chosen ones. Their texts are temporary. */
static struct run_options apply_options(const struct search *s, struct script_set sets[2 * SETS_MAX + OPTIONS_MAX]) {
    struct run_options o = s->all->hunt->options;
    for (size_t i = 0; i < o.sets_count; i++) sets[i] = o.sets[i];
    o.sets = sets;
    for (size_t i = 0; i < s->chosen_count; i++) {
        const struct option *x = s->chosen[i];
        if (x->part == SETTINGS) {
            o.target = target_of(text_printf("%s:%s=%s", o.target->spec, x->name, x->value));
            continue;
        }
        const char *given = sets_find(sets, o.sets_count, x->name);
        size_t at = 0;
        while (at < o.sets_count && strcmp(sets[at].key, x->name) != 0) at++;
        o.sets_count += at == o.sets_count;
        sets[at] = (struct script_set){x->name, x->part == CHOICES ? without_choice(given, x->value) : x->value};
    }
    return o;
}

/* Whether the scenario accepts the chosen options, and then draws nothing that they should exclude. */
static bool options_work(const struct search *s) {
    struct script_set sets[2 * SETS_MAX + OPTIONS_MAX];
    struct run_options o = apply_options(s, sets);
    const struct hunt *h = s->all->hunt;
    bool work = target_load(o.target, &(struct error){""});
    for (size_t i = 0; work && i < TRIAL_SEEDS; i++) {
        struct draw d = draw_of(o, h->batch.seeds.first + i);
        work = d.parts[PARAMETERS];
        for (size_t k = 0; k < s->chosen_count; k++) /* a scenario need not name a setting that --target has */
            work = work && (s->chosen[k]->part == SETTINGS || !excludes(s->chosen[k], &d));
        draw_free(&d);
    }
    return work;
}

static json_t *options_json(const struct search *s) {
    struct script_set sets[2 * SETS_MAX + OPTIONS_MAX];
    const struct run_options *before = &s->all->hunt->options;
    struct run_options o = apply_options(s, sets);
    struct buffer text = {};
    if (o.target != before->target) run_add_option(&text, "--target", o.target->spec);
    for (size_t i = 0; i < o.sets_count; i++)
        if (i >= before->sets_count || sets[i].value != before->sets[i].value)
            run_add_option(&text, "--set", text_printf("%s=%s", sets[i].key, sets[i].value));
    json_t *out = json_text(text_printf("%.*s", (int)text.size - 1, (char *)text.data + 1));
    buffer_free(&text);
    return out;
}

/* Names what the seeds have that the option excludes, such as "faults=kill" or "nodes=4|5". */
static json_t *describe_option(const struct search *s, const struct option *o) {
    if (o->part == CHOICES) return json_sprintf("%s=%s", o->name, o->value);
    json_t *values = json_object();
    const char *text = "";
    for (size_t i = 0; i < s->all->hunt->sample_count; i++) {
        const char *value = json_string_at(s->all->draws[i].parts[o->part], o->name);
        if (!value) value = "its default";
        if (!s->has_cause[i] || !excludes(o, &s->all->draws[i]) || json_object_get(values, value)) continue;
        json_object_set_new(values, value, json_true());
        text = text_printf("%s%s%s", text, *text ? "|" : "", value);
    }
    bool few = json_object_size(values) <= VALUES_NAMED_MAX;
    json_decref(values);
    return few ? json_sprintf("%s=%s", o->name, text) : json_sprintf("%s other than %s", o->name, o->value);
}

static void choose_options(struct search *s) {
    for (size_t i = 0; i < s->all->options_count; i++) s->all->options[i].refused = false;
    for (struct option *o; s->chosen_count < OPTIONS_MAX && (o = best_option(s));) {
        s->chosen[s->chosen_count++] = o;
        o->refused = !options_work(s);
        s->chosen_count -= o->refused;
        for (size_t i = 0; i < s->all->hunt->sample_count && !o->refused; i++)
            s->gone[i] |= excludes(o, &s->all->draws[i]);
    }
}

/*| @term hunt-advice [commands/hunting]
 *| When a hunt suggests [options that avoid a bug](hunts.md#what-the-seeds-of-a-cause-have-in-common).
 *|
 *| harrow looks at the first 500 seeds, and suggests at most four options. It gives advice only if the correlation is
 *| statistically significant, and the options would have avoided at least three quarters of the failures with this
 *| cause. The JSON has the advice in the `common` field of each cause, including known causes. */
json_t *commonalities_of(struct commonalities *c, const bool *has_cause) {
    size_t count = c->hunt->sample_count;
    struct split all = {};
    for (size_t i = 0; i < count; i++) (*(has_cause[i] ? &all.failed : &all.others))++;
    if (all.failed < SEEDS_MIN || all.others == 0) return json_null();
    if (!c->draws) load_draws(c);

    struct search s = {c, has_cause, xcalloc(count, sizeof *s.gone)};
    choose_options(&s);
    for (size_t i = 0; i < count; i++) *(has_cause[i] ? &all.failed_excluded : &all.others_excluded) += s.gone[i];
    free(s.gone);
    if (all.failed_excluded < COVERED_MIN * all.failed) return json_null();

    json_t *any_of = json_array();
    for (size_t i = 0; i < s.chosen_count; i++) json_array_append_new(any_of, describe_option(&s, s.chosen[i]));
    return json_pack("{s:o, s:i, s:i, s:i, s:i, s:o}", "any_of", any_of, "seeds", (int)all.failed, "seeds_with",
                     (int)all.failed_excluded, "other_seeds", (int)all.others, "other_seeds_with",
                     (int)all.others_excluded, "avoid", options_json(&s));
}
