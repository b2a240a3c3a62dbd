/* Makes --set KEY=VALUE and --target NAME:KEY=VALUE interchangeable. A value stays where the user wrote it if it is
 * accepted there, and otherwise moves to the other side. This happens once, before the first run, so stored runs and
 * replay commands have each value on the side that uses it.
 *
 * Two sides that have the same name usually mean different things by it. But zab's `reads` and cluster.reads are one
 * choice, so only one value for them may remain. */
#include "harness/search/run_batch.h"

#include "harness/worlds/settings.h"

static const char *keep(char *text) {
    static struct arena texts; /* like loaded targets, they last until the process ends */
    const char *kept = arena_copy(&texts, text, strlen(text) + 1);
    free(text);
    return kept;
}

/* The last value of a setting counts, so one that `wins` goes to the end of the spec. */
static const struct target *with_setting(const struct target *t, struct script_set set, bool wins) {
    int at = (int)(wins ? strlen(t->spec) : third_party_name_size(t->spec));
    return target_of(keep(xformat("%.*s:%s=%s%s", at, t->spec, set.key, set.value, t->spec + at)));
}

static const struct target *without_setting(const struct target *t, const char *key) {
    const char *start = keep(xformat(":%s=", key)), *spec = t->spec;
    for (const char *at; (at = strstr(spec, start));)
        spec = keep(xformat("%.*s%s", (int)(at - spec), spec, at + 1 + third_party_name_size(at + 1)));
    return target_of(spec);
}

static bool accepts(const struct target *t, struct script_set set) {
    return !with_setting(t, set, true)->is_stand_in;
}

/* Returns whether the value is one of cluster.reads, and the target obeys that field. */
static bool is_read_mode(const struct target *t, struct script_set set) {
    const struct setting_row *row = &script_settings[SETTING_READS];
    if (!t->takes_settings || strcmp(set.key, row->name) != 0) return false;
    for (size_t i = 0; i < READ_MODES; i++)
        if (strcmp(set.value, row->choices[i]) == 0) return true;
    return false;
}

static void remove_set(struct run_options *o, struct script_set *sets, size_t at) {
    o->sets_count--;
    memmove(sets + at, sets + at + 1, (o->sets_count - at) * sizeof *sets);
}

/* Removes the settings that the target lacks from o->target, stores them in `out`, and returns their number. */
static size_t take_from_target(struct run_options *o, const struct target *t, struct script_set *out, size_t room) {
    size_t count = 0;
    const char *at = o->target->spec + strlen(t->name);
    o->target = t;
    while (*at++) {
        int size = (int)third_party_name_size(at), key_size = (int)strcspn(at, "=");
        struct script_set set = {keep(xformat("%.*s", key_size, at)),
                                 keep(xformat("%.*s", size - key_size - 1, at + key_size + 1)),
                                 keep(xformat("%s:", t->name))};
        bool stays = is_read_mode(t, set) ? accepts(t, set) : target_has_setting(t, set.key);
        if (stays || count == room)
            o->target = with_setting(o->target, set, true);
        else
            out[count++] = set;
        at += size;
    }
    return count;
}

/* Only loading a scenario shows what it accepts. The other values that the target might take are left out of that
 * trial, so that they cannot be the reason for a refusal. */
static bool belongs_to_target(struct run_options o, const struct target *t, struct script_set set) {
    if (!target_has_setting(t, set.key) || set.value[third_party_name_size(set.value)]) return false;

    struct script_set trial[2 * SETS_MAX] = {set};
    size_t count = 1;
    for (size_t i = 0; i < o.sets_count; i++)
        if (!target_has_setting(t, o.sets[i].key)) trial[count++] = o.sets[i];
    o.sets = trial;
    o.sets_count = count;

    struct unknown_key unknown;
    if (run_script_loads(&o, &unknown)) return false;
    if (unknown.name) return unknown.name == set.key;
    return accepts(o.target, set);
}

static void move_to_target(struct run_options *o, const struct target *t, struct script_set *sets, bool sets_win) {
    for (size_t i = 0; i < o->sets_count;) {
        if (belongs_to_target(*o, t, sets[i])) {
            o->target = with_setting(o->target, sets[i], sets_win);
            remove_set(o, sets, i);
        } else {
            i++;
        }
    }
}

static void keep_one_read_mode(struct run_options *o, struct script_set *sets, bool sets_win) {
    for (size_t i = 0; i < o->sets_count;) {
        const struct target *t = o->target;
        if (!is_read_mode(t, sets[i]) || !target_spec_sets(t, sets[i].key)) {
            i++;
            continue;
        }
        if (sets_win) {
            o->target = without_setting(o->target, sets[i].key);
            if (!accepts(t, sets[i])) continue;
            o->target = with_setting(o->target, sets[i], true);
        }
        remove_set(o, sets, i);
    }
}

void route_settings(struct run_options *o, struct script_set sets[2 * SETS_MAX], bool sets_win) {
    assert(o->sets == sets);
    int name_size = (int)third_party_name_size(o->target->spec);
    if (!o->sets_count && !o->target->spec[name_size]) return;

    struct error ignored; /* the caller reports it when it loads the target */
    struct script_set taken[SETS_MAX];
    size_t taken_count = 0, given_count = o->sets_count;
    const struct target *t = o->target;
    if (t->is_stand_in) {
        t = target_get(keep(xformat("%.*s", name_size, t->spec)), &ignored);
        if (!t || t->routed) return; /* a node program takes any key, as an environment variable */
        taken_count = take_from_target(o, t, taken, given_count < SETS_MAX ? SETS_MAX - given_count : 0);
    }

    for (size_t i = 0; i < taken_count; i++) {
        size_t at = 0;
        while (at < o->sets_count && strcmp(sets[at].key, taken[i].key) != 0) at++;
        if (at >= given_count || !sets_win) sets[at] = taken[i];
        o->sets_count += at == o->sets_count;
    }
    keep_one_read_mode(o, sets, sets_win);
    move_to_target(o, t, sets, sets_win);

    /* A key that neither side knows goes back to the target, so that it is refused where the user wrote it. */
    struct unknown_key unknown = {};
    if (!taken_count || run_script_loads(o, &unknown)) return;
    for (size_t i = 0; i < taken_count; i++)
        if (taken[i].key == unknown.name) o->target = with_setting(o->target, taken[i], true);
}

void route_swept(struct run_options *o, struct script_set *sets, struct script_set other) {
    for (size_t i = 0; i < o->sets_count; i++) {
        if (sets[i].prefix || strcmp(sets[i].key, other.key) != 0) continue;
        if (!belongs_to_target(*o, o->target, other)) return;
        o->target = with_setting(o->target, sets[i], true);
        remove_set(o, sets, i);
        return;
    }
}

struct run_options source_routed_options(struct source *s, const struct run_request *r) {
    struct run_options o = source_options(s, r);
    route_settings(&o, s->sets, !r->options.target);
    o.target = target_for_mutant(o.target, o.mutant);
    return o;
}
