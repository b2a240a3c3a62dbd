/* The checks load, faults, crashes and expectations agree with their definitions on generated facts. */
/* Tier: ci */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/run/judge/judge.h"
#include "tests/trust/judge/judgement.h"

static void record_request(const struct drawn_facts *d, uint32_t op) {
    struct history *h = d->history;
    struct service_facts *s = &d->facts->service;
    struct load_facts *l = &d->facts->load;
    bool ok = h->status[op] == OP_OK, served = ok || h->error_kind[op] == ERROR_MISMATCH;
    s->requests[s->requests_count++] = (struct request){.sent_ns = h->invoke_ns[op],
                                                        .ended_ns = h->complete_ns[op],
                                                        .op = op,
                                                        .class = h->f[op] == OP_READ ? REQUEST_READ : REQUEST_WRITE,
                                                        .first_node = h->node[op],
                                                        .last_node = h->node[op],
                                                        .served = served,
                                                        .ok = ok,
                                                        .endpoint = (uint8_t)d->facts->nodes};

    uint32_t name = history_intern(h, history_function_name(h, h->f[op]));
    size_t i = 0;
    while (i < l->kinds_count && l->kinds[i].name != name) i++;
    if (i == l->kinds_count)
        l->kinds[l->kinds_count++] = (struct sent_kind){.name = name, .first_txn = UINT32_MAX, .guess = NO_STRING};
    l->kinds[i].served |= served;
}

static void draw_load(const struct drawn_facts *d) {
    struct history *h = d->history;
    d->facts->load.min_ops = (uint32_t)draw_between(d->r, 0, 4);
    DRAWN_ARRAY(d, d->facts->load.kinds);
    DRAWN_ARRAY(d, d->facts->service.requests);

    uint64_t now_ns = 0;
    for (int left = draw_between(d->r, 0, 10); left > 0; left--) {
        now_ns += drawn_ns(d, 2);
        bool reads = one_in(d->r, 2), fails = one_in(d->r, 3), mismatch = fails && !reads && one_in(d->r, 2);
        struct value argument = reads ? VALUE_OF_NIL : history_pair(h, VALUE_OF_INT(0), VALUE_OF_INT(1));
        uint32_t op = history_invoke(h, now_ns, now_ns, h->count, drawn_node(d), reads ? OP_READ : OP_CAS,
                                     history_intern(h, "x"), argument);
        history_complete(h, op, now_ns + NS_PER_S, fails ? OP_FAIL : OP_OK, VALUE_OF_NIL,
                         fails ? history_intern(h, "error") : NO_STRING);
        h->error_kind[op] = mismatch ? ERROR_MISMATCH : fails && one_in(d->r, 20) ? ERROR_UNDECODABLE : ERROR_OTHER;
        h->extra[op] = reads && one_in(d->r, 4);
        if (!h->extra[op]) record_request(d, op);
    }
}

static void draw_faults(const struct drawn_facts *d, struct nemesis_facts *n) {
    enum { KILL, PAUSE, PARTITION, CLIENT_PARTITION, TRANSFER };
    static const char *const names[] = {"kill", "pause", "partition", "client partition", "transfer"};
    struct nemesis_log *log = &n->log;
    const struct facts *f = d->facts;
    int skipped_kind = one_in(d->r, 4) ? draw_between(d->r, KILL, CLIENT_PARTITION) : -1;

    uint64_t now_ns = 0;
    for (int left = draw_between(d->r, 0, 4); left > 0; left--) {
        int kind = draw_between(d->r, KILL, TRANSFER);
        uint32_t nemesis = (uint32_t)prng_below(d->r, log->nemeses_count);
        uint8_t node = drawn_node(d);
        if (kind == PARTITION && f->nodes == 1) continue;

        now_ns += drawn_ns(d, 4);
        uint32_t i = history_fault_start(d->history, now_ns, names[kind], "", "#000000");
        bool has_no_traffic = kind == PARTITION && n->node_programs && !f->service.messages.peers;
        bool has_effect = kind == TRANSFER || (kind != skipped_kind && !has_no_traffic && !one_in(d->r, 5));
        history_fault_end(d->history, i, now_ns + drawn_ns(d, 4), has_effect, has_effect);
        n->skipped[n->skipped_count++] = kind == skipped_kind;

        if (kind == KILL || kind == PAUSE) f->scopes[i].nodes = 1u << node;
        if (kind == PARTITION) f->scopes[i].links[node] = first_nodes(f->nodes) & ~(1u << node);
        if (kind == CLIENT_PARTITION) f->scopes[i].links[node] = first_nodes(f->endpoints) & ~(1u << node);
        if (kind == TRANSFER)
            log->nemeses[nemesis].transfers++;
        else
            log->faults[log->faults_count++] = (struct started_fault){.fault = i, .nemesis = nemesis};
    }
}

static void draw_full_disk(const struct drawn_facts *d, struct exit_facts *e) {
    DRAWN_ARRAY(d, e->deliveries);
    DRAWN_ARRAY(d, e->exits);
    if (!d->history->faults_count) return;
    uint32_t fault = (uint32_t)prng_below(d->r, d->history->faults_count);
    if (!d->facts->scopes[fault].nodes || d->facts->nemeses.skipped[fault]) return;
    uint64_t start_ns = d->history->faults[fault].start_ns, seen_ns = start_ns + drawn_ns(d, 1);
    e->deliveries[e->deliveries_count++] =
        (struct delivery){seen_ns, seen_ns, 0, fault, drawn_node(d), DELIVERY_WRITE_ERROR};
    struct node_exit *x = &e->exits[e->exits_count++];
    x->time_ns = start_ns + drawn_ns(d, 4);
    x->node = drawn_node(d);
    x->phase.stopping = one_in(d->r, 4);
    x->text = history_intern(d->history, "ended");
}

static void draw_steps(const struct drawn_facts *d, struct nemesis_log *log) {
    log->steps_count = one_in(d->r, 3) ? prng_below(d->r, 3) : 0;
    for (struct nemesis_step *s = log->steps; s < log->steps + log->steps_count; s++) {
        s->name = one_in(d->r, 2) ? "upgrade" : "backup";
        s->nemesis = (uint32_t)prng_below(d->r, log->nemeses_count);
        s->is_procedure = one_in(d->r, 2);
        s->done = !one_in(d->r, 4);
    }
}

static void draw_fallbacks(const struct drawn_facts *d, struct nemesis_facts *n) {
    DRAWN_ARRAY(d, n->log.fallbacks);
    while (n->log.fallbacks_count < 2 && one_in(d->r, 4))
        n->log.fallbacks[n->log.fallbacks_count++] = (struct fallback){
            "a guess", drawn_nodes(d, 2), (uint8_t)prng_below(d->r, FALLBACK_ELECTION + 1), drawn_nodes(d, 2)};
    n->never_led = one_in(d->r, 2) ? first_nodes(NODES_MAX) : drawn_nodes(d, 2);
    n->reporting_roles = drawn_nodes(d, 4);
    n->leaderless = one_in(d->r, 4);
    n->twinned = one_in(d->r, 4) ? drawn_nodes(d, 2) : 0;
    n->proven_twins = n->twinned & ~drawn_nodes(d, 4);
}

static void draw_expectations(const struct drawn_facts *d, struct nemesis_log *log) {
    static const char *const places[] = {"a.lua:1", "a.lua:2", "a.lua:3"};
    log->expectations_count = prng_below(d->r, 4);
    uint64_t now_ns = 0;
    for (uint32_t i = 0; i < log->expectations_count; i++) {
        struct expectation_record *x = &log->expectations[i];
        x->place = places[i];
        x->held = prng_below(d->r, 2);
        x->failed = one_in(d->r, 4);
        x->stated = x->held + x->failed + one_in(d->r, 4);
        x->nemesis_returns = !x->stated && one_in(d->r, 2);
        if (!x->failed) continue;

        uint64_t began_ns = now_ns + drawn_ns(d, 15);
        now_ns = began_ns + drawn_ns(d, 12);
        log->failures[log->failures_count++] = (struct failed_expectation){.expectation = i,
                                                                           .text = "it holds",
                                                                           .began_ns = began_ns,
                                                                           .failed_ns = now_ns,
                                                                           .within_ns = now_ns - began_ns};
    }
}

static void draw(const struct drawn_facts *d) {
    struct nemesis_facts *n = &d->facts->nemeses;
    draw_load(d);
    n->target = "the target";
    n->drawn = one_in(d->r, 4);
    n->lists_operations = one_in(d->r, 4);
    n->node_programs = one_in(d->r, 3);
    n->invariants = !n->node_programs && one_in(d->r, 2);
    if (n->node_programs) {
        struct message_counts *m = &d->facts->service.messages;
        m->clients = 1;
        m->peers = one_in(d->r, 3);
        m->servers = m->peers + one_in(d->r, 2);
        n->idle_links_ok = one_in(d->r, 3);
    }

    DRAWN_ARRAY(d, n->skipped);
    DRAWN_ARRAY(d, n->log.nemeses);
    DRAWN_ARRAY(d, n->log.faults);
    DRAWN_ARRAY(d, n->log.steps);
    DRAWN_ARRAY(d, n->log.expectations);
    DRAWN_ARRAY(d, n->log.failures);
    if (one_in(d->r, 10)) return;

    n->log.nemeses_count = prng_between(d->r, 1, 3);
    for (size_t i = 0; i < n->log.nemeses_count; i++) n->log.nemeses[i].has_faults = one_in(d->r, 3);
    n->dead = drawn_nodes(d, 8);
    n->crashes_spared = one_in(d->r, 5);
    n->crash_too_wide = n->crashes_spared && one_in(d->r, 2);
    draw_faults(d, n);
    draw_full_disk(d, &d->facts->exits);
    draw_steps(d, &n->log);
    draw_fallbacks(d, n);
    draw_expectations(d, &n->log);
}

static struct judgement valid_if(bool exercised) {
    return JUDGED_AS(exercised ? IS_VALID : IS_NOT_EXERCISED);
}

static struct judgement load(const struct facts *f) {
    for (uint32_t op = 0; op < f->history->count; op++)
        if (f->history->error_kind[op] == ERROR_UNDECODABLE) return JUDGED_AS(IS_UNDECIDED);
    EACH_FACT(q, f->service.requests) {
        int sent = 0, served = 0;
        EACH_FACT(other, f->service.requests)
            if (f->history->f[other->op] == f->history->f[q->op]) sent++, served += other->served;
        if (sent >= 3 && !served) return JUDGED_AS(IS_UNDECIDED);
    }
    EACH_FACT(kind, f->load.kinds)
        if (!kind->served) return JUDGED_AS(IS_NOT_EXERCISED);

    uint32_t succeeded = 0;
    EACH_FACT(q, f->service.requests) succeeded += q->ok;
    return valid_if(f->service.requests_count > 0 && succeeded >= f->load.min_ops);
}

static bool nodes_never_talk(const struct facts *f) {
    return f->nemeses.node_programs && !f->service.messages.peers;
}

static bool hits_only_idle_links(const struct facts *f, uint32_t fault) {
    uint32_t ends = 0;
    for (uint32_t e = 0; e < f->endpoints; e++)
        if (f->scopes[fault].links[e]) ends |= f->scopes[fault].links[e] | 1u << e;
    return nodes_never_talk(f) && ends && !(ends >> f->nodes) && !f->scopes[fault].nodes;
}

static bool had_effect(const struct facts *f, uint32_t fault) {
    EACH_FACT(full, f->exits.deliveries)
        EACH_FACT(x, f->exits.exits)
            if (full->fault == fault && x->node == full->node && !x->phase.stopping && x->time_ns >= full->first_ns &&
                x->time_ns <= f->history->faults[fault].end_ns)
                return true;
    return !f->nemeses.skipped[fault] && (f->history->faults[fault].affected || hits_only_idle_links(f, fault));
}

static bool is_tested(const struct facts *f, uint32_t fault) {
    const struct nemesis_facts *n = &f->nemeses;
    if (!had_effect(f, fault)) return false;
    if (n->lists_operations && n->invariants) return true;
    if (hits_only_idle_links(f, fault)) return !f->service.messages.servers || n->idle_links_ok;

    uint32_t must_serve = nodes_never_talk(f) ? f->scopes[fault].nodes & ~n->dead : 0;
    EACH_FACT(q, f->service.requests)
        if (q->served && q->sent_ns > f->history->faults[fault].start_ns &&
            (!must_serve || in_mask(must_serve, q->last_node)))
            return true;
    return false;
}

static bool nemesis_did_its_part(const struct facts *f, uint32_t nemesis) {
    const struct nemesis_log *log = &f->nemeses.log;
    bool has_faults = log->nemeses[nemesis].has_faults, acted = log->nemeses[nemesis].transfers > 0;
    EACH_FACT(x, log->faults) {
        if (x->nemesis != nemesis) continue;
        if (f->nemeses.skipped[x->fault]) return true;
        has_faults = true;
        acted |= had_effect(f, x->fault);
    }
    EACH_FACT(step, log->steps) {
        if (step->nemesis != nemesis) continue;
        if (!step->done) return false;
        acted = true;
    }
    return acted || !has_faults || f->nemeses.drawn;
}

static bool missed_leader(const struct facts *f, const struct fallback *x) {
    uint32_t size = 0;
    bool is_required = false;
    EACH_PLACE(node, x->among) {
        if (!in_mask(f->nemeses.never_led, node)) return false;
        is_required |= in_mask(f->nemeses.reporting_roles, node);
        size++;
    }
    return size > 1 && is_required;
}

static struct judgement faults(const struct facts *f) {
    const struct history *h = f->history;
    const struct nemesis_log *log = &f->nemeses.log;
    for (uint32_t nemesis = 0; nemesis < log->nemeses_count; nemesis++)
        if (!nemesis_did_its_part(f, nemesis)) return JUDGED_AS(IS_NOT_EXERCISED);
    EACH_FACT(x, log->fallbacks)
        if (x->kind == FALLBACK_BLIND || missed_leader(f, x)) return JUDGED_AS(IS_NOT_EXERCISED);
    for (uint32_t node = 0; node < f->nodes && !f->nemeses.drawn; node++)
        if (in_mask(f->nemeses.twinned, node) && !in_mask(f->nemeses.proven_twins, node))
            return JUDGED_AS(IS_NOT_EXERCISED);

    bool tested = false, stated = false, has_idle_kind = false;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        bool kind_had_effect = false;
        for (uint32_t j = 0; j < h->faults_count; j++)
            kind_had_effect |= h->faults[j].name == h->faults[i].name && had_effect(f, j);
        if (!kind_had_effect && !f->nemeses.skipped[i]) has_idle_kind = true;
        tested |= is_tested(f, i);
    }
    if (has_idle_kind && !(f->nemeses.drawn && tested)) return JUDGED_AS(IS_NOT_EXERCISED);
    EACH_FACT(x, log->expectations) stated |= x->stated > 0;
    return valid_if(tested || (!h->faults_count && (!log->nemeses_count || stated)));
}

static struct judgement crashes(const struct facts *f) {
    return valid_if(!f->nemeses.crash_too_wide || f->nemeses.drawn);
}

static struct judgement expectations(const struct facts *f) {
    const struct nemesis_log *log = &f->nemeses.log;
    EACH_FACT(x, log->failures) {
        bool was_late = false;
        for (size_t i = 0; i < f->late.count; i++)
            was_late |= f->late.start_ns[i] <= x->failed_ns &&
                        x->began_ns < f->late.start_ns[i] + LATE_WINDOW_NS + 10 * NS_PER_S;
        if (!was_late) return JUDGED_AS(IS_INVALID);
    }
    if (log->failures_count) return JUDGED_AS(IS_UNDECIDED);

    bool decided = false;
    EACH_FACT(x, log->expectations) decided |= x->held > 0;
    EACH_FACT(x, log->expectations)
        if (!x->held && (x->stated || x->nemesis_returns || !decided)) return JUDGED_AS(IS_NOT_EXERCISED);
    return JUDGED_AS(IS_VALID);
}

static struct drawn_check checks[] = {
    {load_check, load, {.check = "load", .impossible = 1 << IS_INVALID}},
    {faults_check, faults, {.check = "faults", .impossible = 1 << IS_INVALID | 1 << IS_UNDECIDED}},
    {crashes_check, crashes, {.check = "crashes", .impossible = 1 << IS_INVALID | 1 << IS_UNDECIDED}},
    {expectations_check, expectations, {.check = "expectations"}},
};

static void the_judge_agrees_with_the_reference(void **state) {
    (void)state;
    assert_true(drawn_checks_pass(draw, checks, sizeof checks / sizeof *checks));
}

int main(int argc, char **argv) {
    drawn_options_parse(argc, argv, 100000);
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
