/* Loads the scenario of a run, and answers its questions about the target. */
#include "harness/run/run.h"

#include "base/secret_references.h"
#include "harness/run/drive/conceal.h"
#include "targets/target.h"

struct asked_target { /* what a scenario asks about while it loads */
    const struct run_options *options;
    const struct target **target; /* with the settings that the scenario has named so far */
};

static bool supports_feature(const void *asked, const char *feature) {
    const struct asked_target *a = asked;
    const struct target *t = *a->target;
    const struct capability *row = capability_of_feature(feature);
    capability_mask needs = row ? row->bit : CAPABILITY_STEPS(third_party_steps_of_feature(t->file, feature));
    if (!needs) return target_supports(t, feature);
    if (needs == 1u << FAULT_DNS && !t->uses_names) return false; /* such faults would find no lookups */
    return !run_lacks(a->options, t, needs);
}

static bool outline_nodes(const void *asked, uint32_t size, struct third_party_outline *out) {
    return target_outline(*((const struct asked_target *)asked)->target, size, out);
}

/* The last value of a setting counts, so those of the command line come after those of the scenario. */
static const struct target *use_settings(const void *asked, const char *settings, struct error *e) {
    const struct asked_target *a = asked;
    const char *given = a->options->target->spec;
    int name_size = (int)third_party_name_size(given);
    char *spec = xformat("%.*s%s%s", name_size, given, settings, given + name_size);
    const struct target *t = *settings ? target_get(spec, e) : a->options->target;
    if (t) t = target_for_mutant(t, a->options->mutant);
    free(spec);
    if (t && t->runs_in_process != (*a->target)->runs_in_process) { /* harrow has prepared its process by now */
        error_set(e, "a scenario cannot choose `process`; use --target %s:process=true", t->name);
        return nullptr;
    }
    if (t) *a->target = t;
    return t;
}

static_assert(LOG_PATTERNS_MAX <= MOMENTS_MAX, "one array takes the moments of any target");

bool run_is_observed(const struct run_options *o) {
    const struct world_observers *x = &o->observers;
    return x->trace || x->note || x->stops || (x->on_log_line && !x->coverage);
}

static struct script *load_script(const struct run_options *o, struct unknown_key *unknown_key, char **lacked_setting,
                                  struct error *e) {
    const char *moments[MOMENTS_MAX];
    size_t moments_count = target_all_moments(o->target, !world_is_real_time(o->world), moments);
    const struct target *target = target_for_mutant(o->target, o->mutant);
    const char *const *messages = world_is_real_time(o->world) ? nullptr : target_message_names(target);
    enum backend backend = backend_of(target, o->world, &o->hosts);
    struct script_options so = {.seed = o->seed,
                                .sets = o->sets,
                                .sets_count = o->sets_count,
                                .unknown_key = unknown_key,
                                .lacked_setting = lacked_setting,
                                .generated = o->generated,
                                .only_printed = o->only_printed,
                                .revealed = o->revealed.needs,
                                .supports = supports_feature,
                                .outline = outline_nodes,
                                .use_settings = use_settings,
                                .target = &(struct asked_target){o, &target},
                                .given_target = target,
                                .moments = moments,
                                .moments_count = moments_count,
                                .prepares_disks = backend == BACKEND_KERNEL,
                                .saves_without_disks = backend == BACKEND_SIMULATOR && !run_is_observed(o),
                                .time_ns = o->time_ns,
                                .name_capabilities = capabilities_offered(target, backend) & FAULT_DYNAMIC_NAMES,
                                .messages = messages,
                                .messages_count = messages ? MESSAGE_KINDS_MAX : 0};
    if (!o->generated && !has_secret_reference(o->scenario_text))
        return script_load(o->scenario_name, o->scenario_text, &so, e);

    struct buffer text = {};
    json_t *generated = json_deep_copy(o->generated);
    so.generated = generated;
    bool is_resolved = !run_resolve_scenario(o, &text, e) && !run_resolve_generated(o, generated, e);
    struct script *s = is_resolved ? script_load(o->scenario_name, bytes_of(text.data, text.size), &so, e) : nullptr;
    json_decref(generated);
    buffer_free(&text);
    return s;
}

struct script *run_load_script(const struct run_options *o, struct error *e) {
    return run_refuse_secret_settings(o, e) ? nullptr : load_script(o, nullptr, nullptr, e);
}

/* Callers use this to find out which settings belong to the target. Until they know, its steps must not be tried. */
bool run_script_loads(const struct run_options *o, struct unknown_key *unknown_key) {
    struct run_options untried = *o;
    untried.steps = (struct known_steps){true, run_refused_steps(o, false)};
    if (unknown_key) *unknown_key = (struct unknown_key){};
    struct script *s = load_script(&untried, unknown_key, nullptr, &(struct error){""});
    bool loads = s != nullptr;
    script_free(s);
    return loads;
}

char *run_lacked_setting(const struct run_options *o) {
    char *name = nullptr;
    script_free(load_script(o, nullptr, &name, nullptr));
    return name;
}
