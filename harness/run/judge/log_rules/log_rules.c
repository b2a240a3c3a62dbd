/* Turns what the rules of a replicated log have found into the results of checks. */
#include "harness/run/judge/log_rules/internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

/* Libraries randomize the election timeout up to twice its value, and a lease may last as long. A leader that checks
 * its quorum once in that time may notice its loss only at the second check. */
constexpr uint64_t LEASE_TIMEOUTS_MAX = 4;

static bool shows_before(const struct node_state *a, const struct node_state *b) {
    return a->from_ns != b->from_ns ? a->from_ns < b->from_ns : a < b;
}

bool rule_applies(const struct rule_search *s, enum log_rule rule, uint8_t node) {
    const struct service *service = service_of_node(&s->facts->application, node);
    return !service || service->log_rules >> rule & 1;
}

bool rule_is_named(const struct rule_search *s, enum log_rule rule, uint8_t node) {
    return s->facts->states.rules >> rule & 1 && rule_applies(s, rule, node);
}

void test_rule(struct rule_search *s, enum log_rule rule, bool holds, const struct node_state *a,
               const struct node_state *b, const char *format, ...) {
    if (!rule_applies(s, rule, a->node)) return;
    struct rule_finding *found = &s->found[rule];
    found->judged++;
    if (holds) return;
    const struct node_state *later = shows_before(b, a) ? a : b;
    if (found->violations++ && !shows_before(later, found->later)) return;
    found->earlier = later == a ? b : a;
    found->later = later;

    va_list arguments;
    va_start(arguments, format);
    vsnprintf(found->text, sizeof found->text, format, arguments);
    va_end(arguments);
}

static struct check_result describe_violation(const struct rule_search *s, const char *name, enum log_rule rule) {
    const struct rule_finding *found = &s->found[rule];
    const struct node_state *later = found->later, rows[] = {*found->earlier, *later};
    struct check_result out = check_result_new(name, VERDICT_INVALID, "%s (%s at %.1f s)", found->text,
                                               node_name(later->node).text, ns_to_seconds(later->from_ns));
    result_cause(&out, log_rules[rule].cause, "");
    out.nodes = out.lies_in = 1u << found->earlier->node | 1u << later->node;
    result_period(&out, later->from_ns, later->from_ns);
    out.measured = count_measurement((struct range){found->violations, found->violations}, 0, "violations");

    struct buffer text = {};
    bool is_one = found->earlier == later;
    buffer_printf(&text, "%s the rule %s:\n", is_one ? "This report breaks" : "These reports break",
                  log_rules[rule].name);
    print_states(s->facts, rows, nullptr, is_one ? 1 : 2, &text);
    out.explanation = (char *)text.data;
    return out;
}

static void check_reads(struct rule_search *s) {
    const struct facts *f = s->facts;
    if (!(f->states.rules >> RULE_QUORUM_READ & 1) || !f->states.election_timeout_ns || f->setup.target.stale_reads)
        return;
    s->reads = find_minority_reads(f, LEASE_TIMEOUTS_MAX * f->states.election_timeout_ns);
    s->found[RULE_QUORUM_READ].judged = s->reads.asked;
}

static struct check_result describe_minority_read(const struct rule_search *s) {
    const struct history *h = s->facts->history;
    const struct minority_reads *reads = &s->reads;
    uint32_t op = reads->first;
    struct check_result out = check_result_new(
        "log_rules", VERDICT_INVALID,
        "%s served a read at %.3f s, although its side (%s) had been without a quorum for more than %g s",
        node_name(h->node[op]).text, ns_to_seconds(h->complete_ns[op]), node_names_of(reads->side).text,
        ns_to_seconds(LEASE_TIMEOUTS_MAX * s->facts->states.election_timeout_ns));
    result_cause(&out, CAUSE_MINORITY_READ, "");
    out.nodes = out.lies_in = 1u << h->node[op];
    result_period(&out, h->invoke_ns[op], h->complete_ns[op]);
    out.measured = count_measurement((struct range){reads->served, reads->served}, 0, "violations");
    out.explanation = xstrdup("This read breaks the rule quorum_read, even if its value was current.\n");
    out.ops = xmalloc(sizeof *out.ops);
    out.ops[out.ops_count++] = op;
    return out;
}

static struct check_result terms_result(const struct rule_search *s) {
    const struct rule_finding *found = &s->found[RULE_ONE_LEADER];
    struct check_result out;
    if (found->violations) {
        out = describe_violation(s, "terms", RULE_ONE_LEADER);
    } else if (found->judged) {
        out = check_result_valid("terms", JUDGED(found->judged, "terms"), "%lu term%s with one leader", found->judged,
                                 plural(found->judged));
    } else {
        out = check_result_new("terms", VERDICT_UNKNOWN, "no node reported that it leads a term above 0");
        out.not_exercised = true;
    }
    out.measured =
        count_measurement((struct range){found->violations, found->violations}, 0, "further leaders of a term");
    return out;
}

/* Returns the result if no rule is broken. A line that harrow could not read may have shown a violation. */
static struct check_result describe_evidence(const struct rule_search *s, uint32_t rules) {
    const struct node_states *all = &s->facts->states.reported;
    struct buffer names = {};
    uint64_t tests = 0;
    EACH_PLACE(rule, rules) {
        if (s->found[rule].judged) buffer_printf(&names, "%s%s", names.size ? ", " : "", log_rules[rule].name);
        tests += s->found[rule].judged;
    }

    struct check_result out;
    if (all->unread_lines) {
        out = check_result_new("log_rules", VERDICT_UNKNOWN,
                               "harrow cannot read %lu log line%s; \"harrow_state\" must be followed by a colon and a "
                               "JSON object in the same line. The first is from %s",
                               all->unread_lines, plural(all->unread_lines), all->first_unread);
        out.reason = "harrow cannot read a node's state";
    } else if (tests && s->count) {
        out = check_result_valid("log_rules", JUDGED(s->count, "reports"), "%zu report%s kept %s", s->count,
                                 plural(s->count), (char *)names.data);
    } else {
        out = check_result_new("log_rules", VERDICT_UNKNOWN,
                               "the nodes reported too little for any rule; `harrow target check` lists the fields");
        out.not_exercised = true;
    }
    out.measured = count_measurement((struct range){0, all->unread_lines ? UNBOUNDED : 0}, 0, "violations");
    buffer_free(&names);
    return out;
}

static void note_unused_input(const struct node_states *all, struct check_result *out) {
    if (*all->ignored) result_note(out, NOTE_IGNORED_RULES, "%s", all->ignored);
    result_left_out(out, all->cut_lines, "lines", "the state breaks off");
    result_left_out(out, all->dropped, "reports", "harrow keeps no more in one run");
    if (out->verdict == VERDICT_INVALID) result_left_out(out, all->unread_lines, "lines", "the state is unreadable");
}

/* Returns the broken rule that showed first, or LOG_RULES. */
static enum log_rule first_broken(const struct rule_search *s, uint32_t rules) {
    enum log_rule first = LOG_RULES;
    EACH_PLACE(rule, rules)
        if (s->found[rule].violations &&
            (first == LOG_RULES || shows_before(s->found[rule].later, s->found[first].later)))
            first = rule;
    return first;
}

struct rule_results log_rules_check(const struct facts *f) {
    const struct node_states *all = &f->states.reported;
    const uint32_t leader_rule = 1u << RULE_ONE_LEADER;
    uint32_t others = f->states.rules & first_nodes(LOG_RULES) & ~leader_rule;
    struct rule_results out = {};
    if (!f->states.rules) return out;

    struct rule_search s = {f, all->list, all->count, xcalloc(all->count + 1, sizeof *s.contexts)};
    find_series(&s);
    check_own_rules(&s);
    check_joint_rules(&s);
    check_member_rules(&s);
    check_reads(&s);

    /* A target may name all rules of its protocol, and report only what some of them need. */
    bool can_tell_leaders = !log_rule_lacks(RULE_ONE_LEADER, states_fields(all));
    if (f->states.rules & leader_rule && (can_tell_leaders || !(others & ~EXACT_TERMS_RULES)))
        out.terms = terms_result(&s);
    uint32_t left = others;
    for (enum log_rule rule; (rule = first_broken(&s, left)) != LOG_RULES; left &= ~(1u << rule))
        out.others[out.others_count++] = describe_violation(&s, "log_rules", rule);
    if (s.reads.served) out.others[out.others_count++] = describe_minority_read(&s);
    if ((others || all->unread_lines) && out.others_count == 0)
        out.others[out.others_count++] = describe_evidence(&s, others);
    struct check_result *first = out.others_count ? &out.others[0] : &out.terms;
    if (first->name) note_unused_input(all, first);
    free(s.contexts);
    return out;
}

struct check_result unchecked_states_note(const struct facts *f) {
    const struct node_states *all = &f->states.reported;
    if (f->states.rules || !f->exits.looks_inside) return NOTHING_TO_REPORT;
    bool has_lines = all->unread_lines || all->cut_lines;
    for (size_t i = 0; i < all->count && !has_lines; i++) has_lines = all->list[i].is_logged;
    if (!has_lines) return NOTHING_TO_REPORT;

    struct check_result out = as_weakened(
        check_note("log_rules", "not checked: the nodes log \"harrow_state\", but the target file names no `rules`"));
    note_unused_input(all, &out);
    return out;
}
