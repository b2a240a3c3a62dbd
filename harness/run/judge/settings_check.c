/* The check "settings" lists the scenario's settings that this world or target does not apply. That is normal, since a
 * scenario is written for every world. But if the command line asked for such a setting, the run did not test what the
 * user wanted, and is unknown. */
#include "harness/run/judge/judge.h"

/* Lists the settings grouped by reason, as in "reads, heartbeat (REASON); leader (REASON)". */
static void list_by_reason(const struct unapplied_setting *all, size_t count, struct check_result *out) {
    for (size_t first = 0; first < count; first++) {
        bool listed = false;
        for (size_t i = 0; i < first; i++) listed |= strcmp(all[i].why, all[first].why) == 0;
        if (listed) continue;
        detail_append(out, "%s%s", first ? "; " : "", all[first].name);
        for (size_t i = first + 1; i < count; i++)
            if (strcmp(all[i].why, all[first].why) == 0) detail_append(out, ", %s", all[i].name);
        detail_append(out, " (%s)", all[first].why);
    }
}

/* The loader refuses a surge of a built-in closed loop. Only a run shows whether a generator has a rate. */
static struct check_result report_idle_surge(void) {
    struct check_result out = check_result_new(
        "settings", VERDICT_UNKNOWN, "not applied: surge (the workload has no rate; put its generator into gen.rate)");
    out.reason = "a setting was not applied";
    return out;
}

struct check_result settings_check(const struct facts *f) {
    const struct settings_facts *s = &f->setup.settings;
    const struct target_facts *t = &f->setup.target;
    if (s->error) return check_result_new("settings", VERDICT_UNKNOWN, "%s", s->error);
    if (f->service.surges.count && f->history->loops == LOOP_CLOSED) return report_idle_surge();
    if (s->unapplied_count == 0) return NOTHING_TO_REPORT;
    bool asked = false, of_target = false;
    for (size_t i = 0; i < s->unapplied_count; i++) {
        asked |= s->unapplied[i].asked;
        of_target |= s->unapplied[i].of_target;
    }

    struct check_result out =
        check_note("settings", "not applied%s: ", asked ? ", although the command line asks for it" : "");
    if (asked) out.verdict = VERDICT_UNKNOWN;
    out.reason = "a setting was not applied";
    out.weakened = true;
    list_by_reason(s->unapplied, s->unapplied_count, &out);
    if (asked && of_target && t->settings && *t->settings)
        detail_append(&out, "; --target %s:NAME=VALUE can set %s", t->name, t->settings);
    return out;
}
