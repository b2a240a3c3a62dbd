/* A runner on the fake world, with a scenario made by hand and a generator that a test can follow. */
#pragma once

#include "harness/run/internal.h"
#include "harness/run/judge/judge.h"
#include "tests/harness/run/fake_world.h"

extern const struct world_maker fakes;

struct steady { /* one operation every `every_ns` (0: as soon as a client is free), at most `limit` */
    struct generator base;
    uint64_t every_ns;
    uint32_t limit, issued, completions;
    uint16_t f;
    bool fails, picks_busy;
    uint32_t asked_with_none_free;
};
struct steady closed_loop(uint32_t limit); /* of writes */

struct bench {
    struct runner *r;
    struct fake *fake;
    struct run_options options;
    struct scenario scenario;
    struct run_result result;
};
struct bench bench_new(uint32_t clients); /* three nodes, a second of load, two seconds to recover */
void bench_connect(struct bench *b);      /* before the loop is used without bench_run */
void bench_run(struct bench *b, struct steady *workload, struct steady *final_reads);
void bench_free(struct bench *b);

const struct check_result *check_named(const struct bench *b, const char *name);
void assert_contains(const char *text, const char *part);
