/* Runs all checks on the finished history and merges their verdicts: invalid beats unknown, and unknown beats valid.
 * The first check with the worst verdict becomes the reason of the run, so causes are listed before their effects. */
#include "harness/run/judge/judge.h"

#include "harness/run/facts/collect.h"
#include "harness/run/judge/recovery.h"

#include <ctype.h>
#include <stdarg.h>

struct check_result check_result_new(const char *name, enum verdict verdict, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *detail = xvformat(format, arguments);
    va_end(arguments);
    return (struct check_result){.name = xstrdup(name), .verdict = verdict, .detail = detail};
}

void detail_append(struct check_result *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *old = c->detail, *more = xvformat(format, arguments);
    va_end(arguments);
    c->detail = xformat("%s%s", old, more);
    free(old);
    free(more);
}

void checks_insert(struct check_list *c, size_t at, struct check_result result, uint32_t traits) {
    if (!result.name) return;
    ARRAY_ROOM(c->items, c->count, c->capacity);
    memmove(&c->items[at + 1], &c->items[at], (c->count++ - at) * sizeof *c->items);
    c->items[at] = (struct listed_check){result, traits};
}

static void add_check(struct check_list *c, struct check_result result, uint32_t traits) {
    checks_insert(c, c->count, result, traits);
}

static void add_scenario_check(const struct runner *r, const struct scenario_check *k, const struct lateness *late,
                               struct check_list *c) {
    add_check(c, scenario_check_judge(r, k, late), scenario_check_traits(k));
    c->items[c->count - 1].source = k;
}

static void run_checks(const struct runner *r, const struct facts *f, struct check_list *c) {
    const struct lateness *late = &f->late;
    add_check(c, invariants_check(f), TRAIT_INVARIANTS | TRAIT_EXCUSABLE);
    add_check(c, assertions_check(f), TRAIT_EXCUSABLE);
    add_check(c, terms_check(f), 0);
    size_t first_timed = c->count;
    for (size_t i = 0; i < r->scenario->checks_count; i++) {
        const struct scenario_check *k = &r->scenario->checks[i];
        first_timed += first_timed == c->count && !is_timed_check(k);
        add_scenario_check(r, k, late, c);
    }
    add_check(c, expectations_check(f), TRAIT_EXCUSABLE | TRAIT_NEEDS_WHOLE_RUN);
    /* A node that stays down or has exited explains why timed checks fail, so its check is listed before them. */
    checks_insert(c, recovery_has_dead_node(f) ? first_timed : c->count, recovers_check(f),
                  TRAIT_EXCUSABLE | TRAIT_NEEDS_SPEED | (recovery_has_diverged(f) ? 0 : TRAIT_NEEDS_WHOLE_RUN));
    add_check(c, members_check(f),
              TRAIT_EXCUSABLE | TRAIT_NEEDS_SPEED | TRAIT_IN_SUMMARY |
                  (f->recovery.members.has_conflict ? 0 : TRAIT_NEEDS_WHOLE_RUN));
    struct check_result exits = exits_check(f);
    checks_insert(c, exits.verdict == VERDICT_INVALID && !recovery_has_dead_node(f) ? first_timed : c->count, exits,
                  TRAIT_EXCUSABLE | TRAIT_IN_SUMMARY);
    add_check(c, logs_check(f), TRAIT_EXCUSABLE);
    add_check(c, load_check(f), TRAIT_LOAD | TRAIT_JUDGES_TEST);
    add_check(c, crashes_check(f), TRAIT_IN_SUMMARY);
    add_check(c, faults_check(f), TRAIT_JUDGES_TEST);
    if (r->world->real_time) add_check(c, lateness_check(r->world), 0);
    struct check_result settings = settings_check(r);
    checks_insert(c, settings.verdict == VERDICT_VALID ? c->count : 0, settings, TRAIT_IN_SUMMARY);
}

static struct check_result protocol_check(const struct node_mistake *m) {
    struct check_result out =
        check_result_new("protocol", m->certain ? VERDICT_INVALID : VERDICT_UNKNOWN, "%s", m->text);
    if (m->last_lines && m->certain) out.explanation = xstrdup(m->last_lines);
    if (m->last_lines && !m->certain) detail_append(&out, "\n%s", m->last_lines);
    return out;
}

/* The mistake of a node program has cut the run short, so only the checks of safety have something to say. */
static void run_checks_after_mistake(const struct runner *r, const struct facts *f, const struct lateness *late,
                                     struct check_list *c) {
    add_check(c, protocol_check(&r->world->activity.mistake), TRAIT_EXCUSABLE | TRAIT_DETAIL_IS_CAUSE);
    add_check(c, assertions_check(f), TRAIT_EXCUSABLE);
    for (size_t i = 0; i < r->scenario->checks_count && r->history->count; i++)
        if (!(scenario_check_traits(&r->scenario->checks[i]) & TRAIT_NEEDS_WHOLE_RUN))
            add_scenario_check(r, &r->scenario->checks[i], late, c);
    add_check(c, logs_check(f), TRAIT_EXCUSABLE);
}

static bool lacks_evidence(const struct check_result *c) {
    return c->reason && strcmp(c->reason, NOTHING_CHECKED) == 0;
}

/* A lack of evidence comes last among the unknown verdicts, since another check may know its cause. */
static int urgency(const struct check_result *c) {
    return 2 * (int)c->verdict - lacks_evidence(c);
}

const struct check_result *run_deciding_check(const struct run_result *r) {
    const struct check_result *decides = NULL;
    for (size_t i = 0; i < r->checks_count; i++) {
        const struct check_result *c = &r->checks[i];
        if (c->verdict != VERDICT_VALID && (!decides || urgency(c) > urgency(decides))) decides = c;
    }
    return decides;
}

void mark_if_cut(char *text, size_t size) {
    static const char mark[] = " ...";
    if (strlen(text) < size - 1) return;
    char *end = memrchr(text, ' ', size - sizeof mark);
    strcpy(end ? end : text + size - sizeof mark, mark);
}

void anomaly_append(struct check_result *c, const char *text, size_t size) {
    for (const char *at = text; at < text + size;) {
        size_t digits = strspn(at + (*at == 'n'), "0123456789");
        bool node = *at == 'n' && digits && (at == text || at[-1] == ' '), number = isdigit((unsigned char)*at);
        string_append(c->anomaly, sizeof c->anomaly, "%s", node ? "a node" : number ? "N" : (char[]){*at, 0});
        at += node ? 1 + digits : number ? digits : 1;
    }
    mark_if_cut(c->anomaly, sizeof c->anomaly);
}

static void set_cause(const struct runner *r, const struct listed_check *c, struct run_result *out) {
    struct check_result k = c->result;
    if (!*k.anomaly && c->traits & TRAIT_DETAIL_IS_CAUSE)
        anomaly_append(&k, k.detail, node_message_summary_size(k.detail));
    snprintf(out->cause, sizeof out->cause, "%s", k.name);
    if (*k.anomaly && k.verdict == VERDICT_INVALID) string_append(out->cause, sizeof out->cause, ": %s", k.anomaly);
    string_append(out->invariant, sizeof out->invariant, "%s", k.rule);
}

/* Returns the summary line of a valid run, with the details of TRAIT_IN_SUMMARY checks. A hunt shows only this line. */
static char *summarize_valid_run(const struct run_result *out, const struct check_list *c) {
    struct buffer text = {0};
    buffer_printf(&text, "%lu operation%s ok, %lu fault%s, all %zu checks passed", out->ops_ok, plural(out->ops_ok),
                  out->faults, plural(out->faults), c->count);
    for (size_t i = 0; i < c->count; i++)
        if (c->items[i].traits & TRAIT_IN_SUMMARY) buffer_printf(&text, "; %s", c->items[i].result.detail);
    return (char *)text.data;
}

static void set_verdict_from(struct run_result *out, const struct check_result *decides) {
    free(out->why);
    out->why = xformat("%s: %s", decides->name, decides->detail);
    out->verdict = decides->verdict;
}

static void classify_failure(const struct check_list *list, struct run_result *out) {
    out->only_speed = true;
    out->only_untested = out->verdict == VERDICT_UNKNOWN;
    for (const struct listed_check *c = list->items; c < list->items + list->count; c++) {
        if (c->result.verdict == VERDICT_VALID) continue;
        out->only_speed &= c->traits & TRAIT_LOAD || (c->source && is_timed_check(c->source));
        out->only_untested &= c->traits & TRAIT_JUDGES_TEST || lacks_evidence(&c->result);
    }
}

void judge_run(struct runner *r, struct run_result *out) {
    struct check_list c = {0};
    struct facts f;
    facts_collect(r, &f);
    if (r->world->activity.mistake.text)
        run_checks_after_mistake(r, &f, &f.late, &c);
    else
        run_checks(r, &f, &c);
    for (size_t i = 0; i < c.count; i++) result_require_evidence(&c.items[i].result);
    check_outside_causes(r, &f, &c);
    facts_free(&f);
    result_summarize(r, out);
    out->checks = xmalloc(c.count * sizeof *out->checks);
    out->checks_count = c.count;
    for (size_t i = 0; i < c.count; i++) out->checks[i] = c.items[i].result;
    const struct check_result *decides = run_deciding_check(out);
    if (decides) {
        set_verdict_from(out, decides);
        classify_failure(&c, out);
        set_cause(r, &c.items[decides - out->checks], out);
        mark_if_cut(out->cause, sizeof out->cause);
    } else {
        out->verdict = VERDICT_VALID;
        out->why = summarize_valid_run(out, &c);
    }
    free(c.items);
}

void judge_add_unknown(struct run_result *out, const char *name, const char *detail) {
    out->checks = xrealloc(out->checks, (out->checks_count + 1) * sizeof *out->checks);
    out->checks[out->checks_count++] = check_result_new(name, VERDICT_UNKNOWN, "%s", detail);
    out->only_speed = out->only_untested = false;
    if (out->verdict == VERDICT_VALID) snprintf(out->cause, sizeof out->cause, "%s", name);
    set_verdict_from(out, run_deciding_check(out));
}
