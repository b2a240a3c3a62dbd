/* Finds on which file systems a failure after a power loss happens, by running it again with each of them. */
#include "harness/search/internal.h"

/* The first run of a file system keeps all seeds. The next ones draw only the fates of the writes anew, so they are the
 * same run up to the first power loss. The last ones change all timing, in case the failure needs no chance. */
constexpr uint32_t RUNS_WITH_SAME_TIMING = 5;
constexpr uint32_t RUNS_MAX = 8;

struct trials {
    struct run_options options;
    const char *cause;
    uint32_t passed, first_failed;
};

static void run_trial(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct trials *t = ctx;
    struct run_options o = t->options;
    o.disks.seed = index;
    if (index >= RUNS_WITH_SAME_TIMING) o.world_seed = hash_mix(o.seed, index) | 1;
    bool has_run = worker_run(nullptr, &o, o.seed, interrupted, out, nullptr), fails = false;
    struct pool_report violation;
    for (size_t i = 0; out->verdict == VERDICT_INVALID && report_violation(out, i, &violation); i++)
        fails |= strcmp(violation.cause, t->cause) == 0;
    enum verdict verdict = fails ? VERDICT_INVALID : has_run ? VERDICT_VALID : VERDICT_UNKNOWN;
    *out = (struct pool_report){.index = index, .verdict = verdict};
}

static void count_trial(void *ctx, const struct pool_report *r) {
    struct trials *t = ctx;
    t->passed += r->verdict == VERDICT_VALID;
    if (r->verdict == VERDICT_INVALID && r->index < t->first_failed) t->first_failed = (uint32_t)r->index;
}

json_t *filesystems_try(const struct run_options *o, const struct run_result *r, uint32_t jobs,
                        uint64_t deadline_wall_ns) {
    if (r->verdict != VERDICT_INVALID || json_array_size(r->lost_files) == 0) return json_null();
    json_t *all = json_array();
    if (r->world.folder_sync)
        json_array_append_new(all, json_pack("{ss sb si}", "name", "folder_sync", "fails", true, "runs", 1));
    for (enum filesystem_type type = 0; type < FILESYSTEM_TYPES; type++) {
        bool is_known = !r->world.folder_sync && type == r->world.filesystem;
        struct trials t = {options_to_repeat(*o, r), r->cause, .first_failed = is_known ? 0 : RUNS_MAX};
        t.options.report = false;
        t.options.disks = (struct disk_choice){true, type};
        struct pool pool = {.jobs = jobs,
                            .count = RUNS_MAX,
                            .deadline_wall_ns = deadline_wall_ns,
                            .stop_at_failure = true,
                            .work = run_trial,
                            .on_report = count_trial,
                            .ctx = &t};
        struct error e;
        if (!is_known && !interrupt_count && pool_run(&pool, &e)) fprintf(stderr, "note: %s\n", e.text);
        bool fails = t.first_failed < RUNS_MAX;
        json_array_append_new(all, json_pack("{ss sb si}", "name", filesystem_names[type], "fails", fails, "runs",
                                             (int)(fails ? t.first_failed + 1 : t.passed)));
    }
    return all;
}
