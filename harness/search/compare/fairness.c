/* Adjusts the settings of single targets, so that all face the same conditions. What the user has set stays. */
#include "harness/search/compare/comparison.h"

#include "base/clock.h"
#include "reports/reports.h"
#include "targets/node/catalogue.h"

void sets_remove(struct script_set *sets, size_t *count, const char *key) {
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++)
        if (strcmp(sets[i].key, key) != 0) sets[kept++] = sets[i];
    *count = kept;
}

bool side_sets_itself(const struct target_runs *s, const char *key) {
    for (size_t i = 0; i < s->options.sets_count; i++)
        if (s->sets[i].prefix && strcmp(s->sets[i].key, key) == 0) return true;
    return false;
}

/* Returns whether --set gives this setting to all targets. A parameter of the same name may mean anything. */
static bool has_common_setting(const struct target_runs *s, const struct scenario *scenario, const char *key) {
    json_t *parameters = json_loads(scenario->options_json, 0, nullptr);
    bool is_parameter = json_object_get(parameters, key);
    json_decref(parameters);
    return !is_parameter && sets_find(s->sets, s->options.sets_count, key) && !side_sets_itself(s, key);
}

static bool tolerates_byzantine(const struct target_runs *s) {
    return protocol_find(s->target) && protocol_find(s->target)->tolerates_byzantine;
}

static uint32_t cluster_size(const struct run_options *o) { /* 0 if the scenario refuses these options */
    struct script *s;
    if (scenario_check(o, &s, &(struct error){""})) return 0;
    uint32_t nodes = script_scenario(s)->world.nodes - script_scenario(s)->world.spares;
    script_free(s);
    return nodes;
}

/* Where the other targets tolerate f crashes with 2f + 1 nodes, a protocol for Byzantine faults gets 3f + 1. A size
 * that the user has set stays, and so does one that the scenario depends on. */
static void set_fair_size(const struct compare *k, struct target_runs *s) {
    const struct target_runs *other = k->sides, *end = k->sides + k->sides_count;
    while (other < end && tolerates_byzantine(other)) other++;
    if (other == end || s->options.sets_count == 2 * SETS_MAX) return;
    for (size_t i = 0; i < s->options.sets_count; i++)
        if (strcmp(s->sets[i].key, "nodes") == 0) return;

    uint32_t nodes = cluster_size(&other->options), fair = 3 * (nodes - quorum_size(nodes, 0)) + 1;
    if (fair <= nodes || cluster_size(&s->options) != nodes) return;
    snprintf(s->fair_size, sizeof s->fair_size, "%u", fair);
    s->sets[s->options.sets_count++] = (struct script_set){"nodes", s->fair_size};
    if (cluster_size(&s->options) != fair) s->options.sets_count--;
}

/* A bundled client leaves a silent node after try_timeout, and any other client after its timeout. The shorter time is
 * the common one: a bundled client whose try lasts as long as its operation would never try another node. */
static void set_fair_timeout(struct compare *k, struct target_runs *s, const struct scenario *scenario) {
    size_t *count = &s->options.sets_count;
    bool is_asked = has_common_setting(s, scenario, "try_timeout");
    if (is_asked) sets_remove(s->sets, count, "try_timeout");

    bool has_own =
        is_asked ? sets_find(s->sets, *count, "timeout") != nullptr : scenario->settings[SETTING_TIMEOUT] != 0;
    if (has_own || scenario->world.op_timeout_ns == scenario->world.try_timeout_ns || *count == 2 * SETS_MAX) return;

    const char *seconds = keep_text(&k->memory, xformat("%.9g", ns_to_seconds(scenario->world.try_timeout_ns)));
    s->sets[(*count)++] = (struct script_set){"timeout", seconds};
    note_counts_add(
        &k->batch->notes, NOTE_FAIR_SETTING,
        text_printf("%s gets timeout=%s, to match the try_timeout of the bundled clients", s->plain_name, seconds));
}

int compare_make_fair(struct compare *k, struct error *e) {
    bool some_retry = false, some_transfer = false;
    for (const struct target_runs *s = k->sides; s < k->sides + k->sides_count; s++) {
        some_retry |= target_of(s->target)->retries;
        some_transfer |= target_of(s->target)->transfers;
    }

    for (struct target_runs *s = k->sides; s < k->sides + k->sides_count; s++) {
        const struct target *t = target_of(s->target);
        struct script *script;
        if (tolerates_byzantine(s)) set_fair_size(k, s);
        if (scenario_check(&s->options, &script, e)) return -1;
        if (some_retry && !t->retries) set_fair_timeout(k, s, script_scenario(script));
        if (some_transfer && !t->transfers && has_common_setting(s, script_scenario(script), "leader")) {
            sets_remove(s->sets, &s->options.sets_count, "leader");
            note_counts_add(&k->batch->notes, NOTE_FAIR_SETTING,
                            text_printf("--set leader does not apply to %s, which has no leader that harrow can move",
                                        s->plain_name));
        }
        script_free(script);
    }
    return 0;
}
