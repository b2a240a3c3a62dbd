/* Works out the options of runs, checks that they can run, and runs a batch of them. */
#include "harness/search/run_batch.h"

#include "base/clock.h"
#include "base/resources.h"
#include "harness/kernel/kernel.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "harness/worlds/hosts/remote/remote.h"
#include "reports/progress.h"
#include "targets/node/catalogue.h"

void scenario_source_free(struct source *s) {
    free(s->name);
    free((void *)(uintptr_t)s->text.data);
    free(s->pinned_words);
    *s = (struct source){};
}

/* Returns the default target: the protocol of the mutant, or raft if there is no mutant. */
static const char *target_of_mutant(const char *mutant) {
    const struct protocol *p = mutant ? protocol_of_mutant(mutant) : nullptr;
    return p ? p->name : "raft";
}

const char *sets_find(const struct script_set *sets, size_t count, const char *key) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(sets[i].key, key) == 0) return sets[i].value;
    return nullptr;
}

/* --time and --set time both set the length of a run, so either one replaces both in the file. */
static bool request_sets(const struct run_request *r, const char *key) {
    return sets_find(r->sets, r->sets_count, key) || (r->options.time_ns && strcmp(key, "time") == 0);
}

static size_t merge_sets(struct source *s, const struct run_request *r) {
    size_t count = 0;
    for (const struct script_set *set = s->pinned.sets; set < s->pinned.sets + s->pinned.sets_count; set++)
        if (!request_sets(r, set->key)) s->sets[count++] = *set;
    memcpy(s->sets + count, r->sets, r->sets_count * sizeof *r->sets);
    return count + r->sets_count;
}

struct run_options source_options(struct source *s, const struct run_request *r) {
    const struct run_options *pinned = &s->pinned.options;
    struct run_options o = r->options;
    if (!o.mutant) o.mutant = pinned->mutant ? pinned->mutant : "";
    if (!o.target) o.target = pinned->target ? pinned->target : target_named(target_of_mutant(o.mutant));
    if (!request_sets(r, "time")) o.time_ns = pinned->time_ns;
    if (!r->has_seed) o.seed = pinned->seed;
    o.target = target_for_mutant(target_of(o.target->spec), o.mutant);
    o.without |= pinned->without;
    o.scenario_name = s->name;
    o.scenario_text = s->text;
    o.sets = s->sets;
    o.sets_count = merge_sets(s, r);
    s->seed_known = r->has_seed || s->pinned.has_seed;
    return o;
}

/* Returns the setting of the target that is most like `typed`, or NULL. The caller frees it. */
static char *nearest_setting(const struct target *t, const char *typed) {
    const char *names[256];
    size_t count = 0;
    char *list = xstrdup(t->protocol ? "process, bin" : t->settings), *rest = nullptr;
    for (size_t i = 0; t->protocol && i < PROTOCOL_SETTINGS_MAX && t->protocol->settings[i].name; i++)
        names[count++] = t->protocol->settings[i].name;
    for (char *name = strtok_r(list, ", ", &rest); name && count < sizeof names / sizeof *names;
         name = strtok_r(nullptr, ", ", &rest))
        names[count++] = name;

    const char *nearest = nearest_name(typed, names, count);
    char *copy = nearest ? xstrdup(nearest) : nullptr;
    free(list);
    return copy;
}

/* The scenario's message ends with a similar parameter, or else lists all. A similar setting replaces that list. */
static void hint_at_unknown_key(const struct target *t, struct unknown_key key, struct error *e) {
    char *nearest = nearest_setting(t, key.name);
    if (nearest && key.has_suggestion)
        string_append(e->text, sizeof e->text, " Or did you mean '%s' of %s?", nearest, t->name);
    else if (nearest)
        error_set(e, "--set %s: there is no such parameter; did you mean '%s' of %s?", key.name, nearest, t->name);
    else
        string_append(e->text, sizeof e->text, "%s The target %s has no such setting; see 'harrow targets %s'",
                      key.has_suggestion ? "" : ".", t->name, t->name);
    free(nearest);
}

/* A value that the scenario refuses may have been meant for the target, so this appends what the target accepts. */
static void hint_at_target_settings(const struct run_options *o, struct error *e) {
    const struct target *t = o->target;
    struct unknown_key unknown;
    if (t->routed || !o->sets_count || run_script_loads(o, &unknown)) return;
    if (unknown.name) {
        if (!target_has_setting(t, unknown.name)) hint_at_unknown_key(t, unknown, e);
        return;
    }

    for (const struct script_set *set = o->sets; set < o->sets + o->sets_count; set++) {
        struct run_options alone = *o;
        alone.sets = set;
        alone.sets_count = 1;
        if (!target_has_setting(t, set->key) || run_script_loads(&alone, nullptr)) continue;

        struct error why;
        char *spec = xformat("%s:%s=%s", o->target->spec, set->key, set->value);
        if (!target_get(spec, &why))
            string_append(e->text, sizeof e->text, ". The target refuses it, too: %s", why.text);
        free(spec);
    }
}

int scenario_check(const struct run_options *o, struct script **loaded, struct error *e) {
    struct script *s = run_load_script(o, e);
    struct error cause; /* a scenario may fail only because it learns nothing of a target that does not load */
    if (!s && !target_load(o->target, &cause))
        error_set(e, "%s", cause.text);
    else if (!s)
        hint_at_target_settings(o, e);
    if (loaded)
        *loaded = s;
    else
        script_free(s);
    return s ? 0 : -1;
}

static int prepare_for_programs(const struct target *t, bool real_time, struct error *e) {
    struct error why;
    bool is_first = !namespaces_inside() && !namespaces_skipped();
    if (is_first && resources_are_low(&why)) fprintf(stderr, "harrow: %s\n", why.text);
    if (t->routed && real_time) return namespaces_enter_or_skip(e);
    if (namespaces_enter(&why) == 0) return 0;
    return error_set(e, "%s%s", why.text,
                     t->routed ? ". Simulated time needs namespaces; --world local runs a node program without them"
                               : "");
}

int prepare_process(const struct run_options *o, struct error *e) {
    const struct target *target = target_load(o->target, e);
    if (!target) return -1;
    if (o->mutant && *o->mutant && !mutant_find(o->mutant))
        return error_no_such(e, "mutant", o->mutant, mutant_nearest(o->mutant));
    if (o->hosts.names && !world_is_real_time(o->world))
        return error_set(e, "--hosts runs real processes, so remove --world; --shard spreads simulated runs");
    if (!o->hosts.names && (o->hosts.connect || o->hosts.links))
        return error_set(e, "--connect and --links need --hosts");
    if (targets_load_images(e)) return -1; /* while the machine's network is still there */
    if (o->hosts.names && remote_prepare(&o->hosts, e)) return -1;
    if (world_is_real_time(o->world)) return prepare_for_programs(target, true, e);
    if (o->output.record) return error_set(e, "--record needs real processes in real time: add --world local");
    if (o->keep_disks)
        return error_set(
            e, "--keep-disks needs --world local; `harrow replay` saves the simulated disks of a third-party system");
    if (target->runs_in_process) return 0;
    return kernel_check_cpu(e) ? -1 : prepare_for_programs(target, false, e);
}

int target_list_parse(const char *text, struct arena *memory, struct target_list *out, struct error *e) {
    size_t size = strlen(text) + 1;
    char *rest = arena_copy(memory, text, size);
    *out = (struct target_list){.names = arena_alloc(memory, size * sizeof *out->names)};
    for (const char *name; (name = strsep(&rest, ",")); out->names[out->count++] = name) {
        if (!*name) return error_set(e, "--targets contains an empty name; write a list such as raft,epaxos");
        for (size_t i = 0; i < out->count; i++)
            if (strcmp(out->names[i], name) == 0) return error_set(e, "--targets contains %s twice", name);
    }
    return 0;
}

double batch_seconds(const struct run_batch *b) {
    return (double)(monotonic_ns() - b->start_wall_ns) / 1e9;
}

int batch_run(struct run_batch *b, struct pool p, struct error *e) {
    b->start_wall_ns = monotonic_ns();
    p.jobs = b->jobs;
    p.deadline_wall_ns = b->for_ns ? b->start_wall_ns + b->for_ns : 0;
    p.totals = &b->totals;
    p.shard = b->shard;
    if (b->shard) b->shard->real_time = b->real_time;
    catch_interrupts();
    b->claimed_notes = tally_new(NOTE_CLAIMS_BYTES);
    int failed = pool_run(&p, e);
    tally_free(b->claimed_notes);
    progress_show("summing up");
    b->ended = true;
    b->wall_seconds = batch_seconds(b) + (b->shard ? ns_to_seconds(b->shard->spent_ns) : 0);
    return failed;
}

double batch_seconds_left(const struct run_batch *b, uint64_t runs) {
    double elapsed = batch_seconds(b);
    if (b->for_ns) return ns_to_seconds(b->for_ns) - elapsed;
    return b->totals.done ? elapsed / (double)b->totals.done * (double)(runs - b->totals.done) : 0;
}

int batch_status(const struct run_batch *b, enum verdict verdict) {
    if (verdict == VERDICT_INVALID) return EXIT_INVALID;
    return b->totals.crashed ? EXIT_INTERNAL : b->totals.refused ? EXIT_USAGE : verdict_status(verdict);
}
