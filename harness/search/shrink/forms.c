/* Lists the forms that a shrunk failure can take as a regression test. The smallest run fits one schedule: it cuts off
 * n2 because n2 happened to lead, for just as long as the bug needs, and sends one read at the right moment. Each form
 * gives up some of that, so that other seeds can fail, too. regression.c measures which form does so best. */
#include "harness/search/shrink/edits.h"

#include <sys/param.h>

#include "harness/search/shrink/text.h"

constexpr uint32_t FEW_ROUNDS = 3;
constexpr uint32_t MANY_ROUNDS = 10;
constexpr uint32_t APART_EVENTS_MAX = 8; /* each becomes a nemesis */

enum change { PACE = 1, BY_ROLE = 2, LOAD = 4, REPEAT = 8, OFTEN = 16, LONGER = 32, SETTINGS = 64, APART = 128 };

/* The first forms each have one change more than the one before. The last ones are for bugs that few seeds hit. */
constexpr uint32_t LOOSE = PACE | BY_ROLE | LOAD;
static const uint32_t recipes[] = {
    0,
    PACE,
    PACE | BY_ROLE,
    LOOSE,
    LOOSE | REPEAT,
    LOOSE | OFTEN,
    LOOSE | REPEAT | LONGER,
    LOOSE | SETTINGS,
    LOOSE | OFTEN | SETTINGS,
    PACE | LOAD | OFTEN | LONGER | SETTINGS,
    BY_ROLE | LOAD | APART,
    BY_ROLE | LOAD | APART | SETTINGS,
};

/* A correct system survives these on any node. It need not survive, for example, damaged disks on two nodes. */
static bool fits_any_node(const struct fault_spec *s) {
    if (s->kind == FAULT_MEMBERS || s->kind == FAULT_TWIN || s->kind == FAULT_LIE || s->kind == FAULT_CLOCK)
        return false;
    return !s->kill.forever && !s->kill.wipe && !s->kill.heir && !*s->settings && !disk_crash_damages(&s->crash) &&
           !s->crash.restore && !s->crash.restore_from && !s->disk.sync_lie_ppm && !s->disk.read_rot_ppm;
}

static bool can_repeat_faults(const struct plan *p) {
    for (const struct journal_event *e = p->events; e < plan_events_end(p); e++)
        if (!fits_any_node(&e->spec)) return false;
    return p->events_count > 0;
}

static bool can_move_faults(const struct plan *p) {
    return can_repeat_faults(p) && !p->world.spares && !p->origin->options.target->services.count;
}

/* Runs the plan, and returns it with the events of that run, which know their leaders. Sets *events to its cost. */
static struct plan observe(const struct plan *p, uint64_t *events) {
    struct plan seen = plan_copy(p);
    struct buffer text = {};
    struct journal journal = {};
    struct run_result result = {};
    struct run_options o = plan_write(p, &text);
    o.journal = &journal;
    o.observers.shows_slow_start = false;
    bool ran = run_once(&o, &result, nullptr) == 0;
    *events = ran ? result.events : p->origin->events;
    for (struct journal_event *e = seen.events; e < plan_events_end(&seen); e++) {
        e->leader = NODE_NONE;
        for (size_t i = 0; ran && i < journal.count; i++)
            if (journal.events[i].at_ns == e->at_ns && e->leader == NODE_NONE) e->leader = journal.events[i].leader;
    }
    run_result_free(&result);
    free(journal.events);
    buffer_free(&text);
    return seen;
}

static uint64_t stretched(uint64_t ns, double factor) {
    return ((uint64_t)((double)ns * factor) / DECISECOND_NS + 1) * DECISECOND_NS;
}

/* The user's own check may allow only so much trouble. So it gets no more faults than the original run had. */
static uint32_t rounds_of(const struct plan *p, uint32_t changes) {
    uint32_t rounds = !can_repeat_faults(p) ? 1 : changes & OFTEN ? MANY_ROUNDS : changes & REPEAT ? FEW_ROUNDS : 1;
    if (rounds == 1 || !p->origin->has_own_check) return rounds;
    return MAX(1, MIN(rounds, (uint32_t)p->origin->history->faults_count / p->events_count));
}

static void repeat_events(struct plan *p, uint32_t rounds) {
    uint64_t end_ns = MAX(p->time_ns, p->events[p->events_count - 1].at_ns);
    for (struct journal_event *e = p->events; e < plan_events_end(p); e++)
        if (e->lasts_ns == UINT64_MAX) e->lasts_ns = end_ns - e->at_ns;
    p->rounds = rounds;
    p->period_ns = stretched(end_ns, 1.25);
    p->time_ns += (rounds - 1) * p->period_ns;
}

/* Gives each fault a schedule of its own, so that the faults meet in ever new ways. The end of the run may have cut a
 * fault short, so that says little about its length. */
static bool repeat_apart(struct plan *p) {
    if (!can_repeat_faults(p) || p->origin->has_own_check || p->events_count > APART_EVENTS_MAX || !has_only_calls(p))
        return false;
    uint64_t first_ns = MIN(p->events[0].at_ns, p->time_ns);
    p->period_ns = stretched(MAX(p->time_ns - first_ns, 2 * p->world.election_timeout_ns), 1);
    for (struct journal_event *e = p->events; e < plan_events_end(p); e++)
        if (e->lasts_ns == UINT64_MAX || e->at_ns + e->lasts_ns >= p->time_ns)
            e->lasts_ns = MAX(p->time_ns - MIN(p->time_ns, e->at_ns), p->period_ns / 2);
    p->time_ns = stretched(first_ns + MANY_ROUNDS * p->period_ns, 1);
    return p->repeats_apart = true;
}

/* Shrinking has left the faults and the run just long enough. This doubles the time from the first fault on. */
static void lengthen_faults(struct plan *p) {
    uint64_t first_ns = p->events_count ? MIN(p->events[0].at_ns, p->time_ns) : 0;
    for (struct journal_event *e = p->events; e < plan_events_end(p); e++) {
        e->at_ns += e->at_ns - first_ns;
        if (e->lasts_ns != UINT64_MAX) e->lasts_ns *= 2;
    }
    p->time_ns += p->time_ns - first_ns;
}

/* Shrinking has also reset each setting that its seed could do without, although it may make the bug more likely. */
static void restore_settings(struct plan *p) {
    struct world_config shrunk = p->world;
    p->world = p->origin->scenario->world;
    p->world.nodes = shrunk.nodes;
    p->world.spares = shrunk.spares;
    p->world.twins = shrunk.twins;
    p->world.regions = shrunk.regions;
    p->world.clients = shrunk.clients;
    p->settings = p->origin->scenario->target_settings;
}

static bool has_times(const struct plan *p) {
    return p->events_count || (p->has_ops && p->ops_count);
}

static void use_steady_load(struct plan *p) {
    const struct scenario *k = p->origin->scenario;
    p->has_steady_load = true;
    p->has_ops = false;
    p->world.clients = k->world.clients;
    if (k->lists_operations) /* it was shrunk before, and may have a single client */
        p->world.clients = MAX(p->world.clients, 2 * plan_founders(p));
}

static void name_change(struct form *f, const char *change) {
    string_append(f->name, sizeof f->name, "%s%s", *f->name ? ", " : "", change);
}

/* Makes those of the changes that the plan allows. */
static struct form changed_form(const struct plan *shrunk, uint32_t changes) {
    struct form f = {.plan = plan_copy(shrunk)};
    struct plan *p = &f.plan;
    p->world.extra_reads = p->origin->scenario->world.extra_reads; /* last calls show that a fixed system serves */
    p->keeps_lengths = p->origin->has_own_check;
    p->uses_roles = (changes & BY_ROLE || p->origin->has_own_check) && can_move_faults(p);
    if (p->uses_roles) name_change(&f, "roles");
    if (changes & SETTINGS && plan_is_standalone(p)) {
        restore_settings(p);
        name_change(&f, "the original settings");
    }
    if (changes & LOAD && p->has_ops && (p->ops_count || changes & SETTINGS)) {
        use_steady_load(p);
        name_change(&f, "a steady load");
    }
    if (changes && !p->has_ops) edit_times.apply(p, TO_MILLISECONDS); /* no listed operation depends on them */
    if (changes & LONGER && p->has_timeline && !p->keeps_lengths) {
        lengthen_faults(p);
        name_change(&f, p->events_count ? "longer faults" : "a longer run");
    }
    if (rounds_of(p, changes) > 1) {
        repeat_events(p, rounds_of(p, changes));
        name_change(&f, p->rounds > FEW_ROUNDS ? "often repeated faults" : "repeated faults");
    }

    if (changes & APART && repeat_apart(p)) name_change(&f, "faults at random times");

    p->varies_pace = changes & (PACE | APART) && has_times(p) && !p->repeats_apart;
    f.has_fixed_times = has_times(p) && !p->varies_pace && !p->repeats_apart;
    if (p->varies_pace) name_change(&f, "times that vary");
    if (!*f.name) name_change(&f, "the shrunk scenario");
    return f;
}

/* Other seeds may fail later than this one did, so the run goes on for a while after its violation. If that came before
 * all faults, the run stays whole: without a fault, it could not pass after the fix. */
static struct form original_form(const struct plan *shrunk) {
    const struct plan_origin *origin = shrunk->origin;
    const struct scenario *k = origin->scenario;
    uint64_t whole_ns = origin->options.time_ns ? origin->options.time_ns : k->time_ns;
    struct plan p = {origin, origin->options.seed, whole_ns, .world = k->world, .settings = k->target_settings};
    const struct history *h = origin->history;
    bool lacks_faults = k->nemeses && (!h->faults_count || h->faults[0].start_ns > origin->violation_ns);
    if (!origin->sets_its_limit && !lacks_faults) plan_cut_after(&p, stretched(origin->violation_ns, 1.25) + NS_PER_S);
    return (struct form){"the original scenario", plan_copy(&p), k->lists_operations, origin->events};
}

static bool is_listed(const struct form *forms, size_t count, const struct plan *p) {
    struct buffer text = {};
    bool found = false;
    plan_write(p, &text);
    for (size_t i = 0; i < count && !found; i++) {
        struct buffer other = {};
        plan_write(&forms[i].plan, &other);
        found = strcmp(buffer_text(&text), buffer_text(&other)) == 0;
        buffer_free(&other);
    }
    buffer_free(&text);
    return found;
}

/* If the scenario has set the limit that was broken, only its own faults are a fair test. For example, it may kill a
 * follower and allow no election. With another seed, the shrunk "kill n2" hits the leader, and fails without a bug. */
size_t forms_of(const struct plan *shrunk, struct form forms[FORMS_MAX]) {
    if (shrunk->origin->sets_its_limit) {
        forms[0] = original_form(shrunk);
        return 1;
    }

    static_assert(sizeof recipes / sizeof *recipes <= FORMS_MAX);
    size_t count = 0;
    uint64_t events;
    struct plan seen = observe(shrunk, &events);
    for (size_t i = 0; i < sizeof recipes / sizeof *recipes; i++) {
        struct form f = changed_form(&seen, recipes[i]);
        f.events = events;
        if (is_listed(forms, count, &f.plan))
            plan_free(&f.plan);
        else
            forms[count++] = f;
    }
    plan_free(&seen);
    return count;
}
