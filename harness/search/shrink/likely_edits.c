/* The edits for real programs, whose runs take seconds each. The edits of edits.c would need a hundred runs to find
 * what the failure itself suggests: that only the last faults matter, and only the operations that its check blames.
 * So these try the likely answers first, make several changes at once, and give up after a few misses. */
#include <sys/param.h>

#include "harness/search/shrink/edits.h"

constexpr uint64_t AFTERMATH_NS = NS_PER_S; /* a node may fail so long after a fault, for example while it restarts */
constexpr uint64_t LEAD_NS = NS_PER_S;      /* of load before the first fault, so that there is something to lose */

static bool touches_failure(const struct plan *p, const struct journal_event *e) {
    return e->lasts_ns == UINT64_MAX || e->began_ns + e->lasts_ns + AFTERMATH_NS >= p->origin->blamed_from_ns;
}

static bool is_in_last_episode(const struct plan *p, const struct journal_event *e) {
    return e->episode == plan_failing_episode(p);
}

/* Each experiment of `harrow explain` stands for the faults from its time until that of the next one. */
static bool may_be_needed(const struct plan *p, const struct journal_event *e) {
    const json_t *experiment, *all = json_object_get(json_object_get(p->origin->explanation, "contrast"), "faults");
    double began_s = ns_to_seconds(e->began_ns), since_s = -1;
    bool needed = true;
    size_t i;
    json_array_foreach(all, i, experiment) {
        double time_s = json_number_at(experiment, "time");
        if (time_s > began_s + 1e-6) break;
        needed = (needed && time_s == since_s) || strcmp(json_text_at(experiment, "needed"), "no") != 0;
        since_s = time_s;
    }
    return needed;
}

static bool (*const guesses[])(const struct plan *p, const struct journal_event *e) = {may_be_needed, touches_failure,
                                                                                       is_in_last_episode};
constexpr uint32_t GUESSES = sizeof guesses / sizeof *guesses;

/* The earlier membership changes have made the cluster that fails, so they stay. */
static bool keeps(const struct plan *p, uint32_t guess, const struct journal_event *e) {
    return e->spec.kind == FAULT_MEMBERS || guesses[guess](p, e);
}

static bool repeats_earlier_guess(const struct plan *p, uint32_t guess) {
    for (uint32_t earlier = !p->origin->explanation; earlier < guess; earlier++) {
        const struct journal_event *e = p->events;
        while (e < plan_events_end(p) && keeps(p, earlier, e) == keeps(p, guess, e)) e++;
        if (e == plan_events_end(p)) return true;
    }
    return false;
}

/* Without the earlier faults, the first leader stays in office. So the remaining faults must hit that node in the place
 * of the one that led when they began. Only equal replicas can swap their numbers. */
static void follow_leader(struct plan *p, uint8_t first_leader) {
    uint8_t leader = p->events_count ? p->events[0].leader : NODE_NONE;
    uint32_t founders = plan_founders(p);
    const struct target *t = p->origin->options.target;
    if (leader >= founders || first_leader >= founders || t->services.count || t->several_leaders) return;

    uint8_t numbers[ENDPOINTS_MAX];
    for (uint8_t i = 0; i < ENDPOINTS_MAX; i++)
        numbers[i] = i == leader ? first_leader : i == first_leader ? leader : i;
    plan_renumber(p, numbers, founders);
}

/* Removes the time from the system's first answer until shortly before the first fault or blamed operation. */
static bool skip_quiet_time(struct plan *p) {
    const struct history *h = p->origin->history;
    uint64_t from_ns = UINT64_MAX, to_ns = p->origin->blamed_from_ns;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK) from_ns = MIN(from_ns, h->complete_ns[op]);
    if (p->events_count) to_ns = MIN(to_ns, p->events[0].at_ns);
    if (from_ns >= to_ns || to_ns - from_ns < 2 * LEAD_NS || to_ns >= p->time_ns) return false;

    plan_remove_time(p, from_ns, (to_ns - from_ns - LEAD_NS) / DECISECOND_NS * DECISECOND_NS);
    return true;
}

static uint32_t count_guesses(const struct plan *p) {
    return p->has_timeline ? 2 * GUESSES : 0;
}

/* The even changes also skip the time before the faults that they keep. Some bugs need that time, to fill a log. */
static bool keep_likely_faults(struct plan *p, uint32_t n) {
    uint32_t guess = n / 2, count = p->events_count;
    if ((guesses[guess] == may_be_needed && !p->origin->explanation) || repeats_earlier_guess(p, guess)) return false;

    struct plan before = plan_copy(p);
    p->events_count = 0;
    for (const struct journal_event *e = before.events; e < plan_events_end(&before); e++)
        if (keeps(&before, guess, e)) p->events[p->events_count++] = *e;
    follow_leader(p, count ? before.events[0].leader : NODE_NONE);
    plan_free(&before);
    return n % 2 == 0 ? skip_quiet_time(p) : p->events_count < count;
}

const struct edit edit_to_likely_faults = {count_guesses, keep_likely_faults};

static uint32_t two_changes(const struct plan *p) {
    return 2;
}

/* Keeps only the blamed operations (n = 0), or those on their keys (1). */
static bool keep_blamed_ops(struct plan *p, uint32_t n) {
    const struct plan_origin *origin = p->origin;
    uint32_t count = p->ops_count;
    if (!origin->blamed_count) return false;
    p->ops_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_kept = false;
        for (const uint32_t *op = origin->blamed; op < origin->blamed + origin->blamed_count; op++)
            is_kept |= n == 0 ? *op == p->ops[i].op : origin->history->key[*op] == origin->history->key[p->ops[i].op];
        if (is_kept) p->ops[p->ops_count++] = p->ops[i];
    }
    return p->ops_count < count;
}

/* Makes the first change of each of these edits, if it has one. */
static bool make_first_changes(struct plan *p, const struct edit *const *edits) {
    bool changed = false;
    for (; *edits; edits++)
        if ((*edits)->count(p)) changed |= (*edits)->apply(p, 0);
    return changed;
}

static uint32_t one_change(const struct plan *p) {
    return 1;
}

static bool remove_extras(struct plan *p, uint32_t n) {
    return make_first_changes(
        p, (const struct edit *const[]){&edit_target_settings, &edit_spares, &edit_regions, nullptr});
}

/* Gives the clients and values small numbers, and rounds all times to 0.1 s (n = 0) or to 1 ms (1). The first change
 * also resets the settings of the world. */
static bool tidy_up(struct plan *p, uint32_t n) {
    bool changed = edit_clients.apply(p, 2);
    changed |= edit_values.apply(p, 0);
    changed |= edit_times.apply(p, n ? TO_MILLISECONDS : 0);
    for (uint32_t step = 0; n == 0 && step < edit_world_settings.count(p); step++)
        changed |= edit_world_settings.apply(p, step);
    return changed;
}

const struct likely_edit likely_edits[] = {
    {&(const struct edit){two_changes, keep_blamed_ops}, 2},
    {&edit_nemeses, UINT32_MAX},
    {&edit_events, UINT32_MAX},
    {&edit_ops, 3},
    {&edit_end, 1},
    {&edit_time_spans, 2},
    {&(const struct edit){one_change, remove_extras}, 1},
    {&edit_spares, 1},
    {&edit_target_settings, 3},
    {&edit_founders, 3},
    {&(const struct edit){two_changes, tidy_up}, 2},
    {nullptr},
};
