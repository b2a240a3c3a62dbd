/* The runner of run_bench.h. */
#include "tests/harness/run/run_bench.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

const struct world_maker fakes = {.make = fake_make, .reset = fake_reset};

static enum gen_state steady_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    struct steady *s = (struct steady *)g;
    if (c->free_clients == 0) s->asked_with_none_free++;
    if (s->fails) {
        error_set(e, "x.lua:3: no");
        return GEN_FAILED;
    }
    if (s->issued == s->limit) return GEN_DONE;
    *due_ns = s->every_ns ? (s->issued + 1) * s->every_ns : c->now_ns;
    return GEN_READY;
}

static int steady_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct steady *s = (struct steady *)g;
    while (op->client < c->clients && c->busy[op->client] != s->picks_busy) op->client++;
    op->f = s->f;
    op->key = history_intern(c->history, "k0");
    op->argument = s->f == OP_READ ? VALUE_OF_NIL : VALUE_OF_INT(s->issued);
    op->intended_ns = s->every_ns ? (s->issued + 1) * s->every_ns : c->now_ns;
    s->issued++;
    return 0;
}

static int steady_update(struct generator *g, const struct gen_context *c, const struct gen_event *ev,
                         struct error *e) {
    struct steady *s = (struct steady *)g;
    s->completions++;
    return 0;
}

static const struct generator_ops steady_ops = {.peek = steady_peek, .take = steady_take, .update = steady_update};

struct steady closed_loop(uint32_t limit) {
    return (struct steady){.base = {&steady_ops}, .limit = limit, .f = OP_WRITE};
}

struct bench bench_new(uint32_t clients) {
    struct bench b = {
        .options = {.scenario_name = "x.lua", .target = target_of("raft"), .mutant = "", .invariants = true},
        .scenario = {.name = "x", .settle_ns = 2 * NS_PER_S, .min_ops = 1, .world = {.nodes = 3, .clients = clients}},
    };
    struct error e;
    b.scenario.world.target = "raft";
    b.r = runner_new_with_maker(&fakes);
    b.r->world = fake_make(&b.scenario.world, loop_caller(b.r), &e);
    b.fake = fake_of(b.r->world);
    b.r->injector.base.history = b.r->history;
    b.r->target = target_of("raft");
    b.r->time_ns = NS_PER_S;
    loop_reset(b.r, clients);
    return b;
}

void bench_connect(struct bench *b) { /* the bench has moved since bench_new returned it */
    b->r->options = &b->options;
    b->r->scenario = &b->scenario;
}

void bench_run(struct bench *b, struct steady *workload, struct steady *final_reads) {
    bench_connect(b);
    b->scenario.workload = workload ? &workload->base : nullptr;
    b->scenario.final_reads = final_reads ? &final_reads->base : nullptr;
    phases_run(b->r);
    judge_run(b->r, &b->result);
}

void bench_free(struct bench *b) {
    run_result_free(&b->result);
    runner_free(b->r);
}

const struct check_result *check_named(const struct bench *b, const char *name) {
    for (size_t i = 0; i < b->result.checks_count; i++)
        if (strcmp(b->result.checks[i].name, name) == 0) return &b->result.checks[i];
    fail_msg("no check is named %s", name);
    return nullptr;
}

void assert_contains(const char *text, const char *part) {
    if (!strstr(text, part)) fail_msg("\"%s\" does not contain \"%s\"", text, part);
}
