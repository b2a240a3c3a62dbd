/* The runner, and one attempt at a run: it prepares the world, runs the phases, and judges and stores the result. A
 * runner reuses the world and the history, since a hunt makes thousands of runs a minute. The Lua state is new each
 * time. */
#include "harness/run/internal.h"

#include <dirent.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/secrets.h"
#include "harness/run/command.h"
#include "harness/run/facts/collect.h"
#include "harness/run/judge/judge.h"
#include "harness/run/judge/results.h"
#include "harness/run/judge/unsupported_calls.h"

static void move_mark(struct runner *r) {
    uint64_t now = now_ns(r), limit_ns = r->options->mark_ns ? r->options->mark_ns : r->time_ns - 1;
    if (!r->main_end_ns && r->halt == HALT_NONE && now <= limit_ns)
        r->mark = (struct trace_mark){now, r->world->activity.trace_hash};
}

static void watch_run(struct runner *r) {
    move_mark(r);
    early_checks_step(r);
    early_stop_step(r);
    headroom_watch(r);
}

struct runner *runner_new_with_maker(const struct world_maker *maker) {
    struct runner *r = xcalloc(1, sizeof *r);
    r->test_maker = maker;
    r->history = history_new();
    r->on_slice = watch_run;
    r->owed_since = service_owed_so_far;
    r->on_tick = record_progress;
    r->recovery = recovery_new(&early_judge);
    r->record = xcalloc(1, sizeof *r->record);
    r->early = xcalloc(1, sizeof *r->early);
    r->stop = xcalloc(1, sizeof *r->stop);
    r->headroom = xcalloc(1, sizeof *r->headroom);
    return r;
}

struct runner *runner_new(void) {
    return runner_new_with_maker(nullptr);
}

void runner_free(struct runner *r) {
    if (!r) return;
    runner_free_world(r);
    history_free(r->history);
    loop_free(&r->loop);
    observed_free(&r->seen);
    fault_kinds_free(&r->fault_kinds);
    recovery_free(r->recovery);
    free(r->record);
    free(r->early);
    free(r->stop);
    free(r->headroom);
    free(r->folder);
    free(r);
}

const struct history *runner_history(const struct runner *r) {
    return r->history;
}

const struct fault_kinds *runner_fault_kinds(const struct runner *r) {
    return &r->fault_kinds;
}

const char *runner_folder(const struct runner *r) {
    return r->folder;
}

/* Removes the folders in this one. A run's own results are files, so programs have filled these. */
static void remove_subfolders(const char *folder, const char *prefix) {
    DIR *list = opendir(folder);
    for (const struct dirent *entry; list && (entry = readdir(list));) {
        bool is_own = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
        char *path = xformat("%s/%s", folder, entry->d_name);
        if (is_own && strncmp(entry->d_name, prefix, strlen(prefix)) == 0 && is_folder(path)) folder_remove(path);
        free(path);
    }
    if (list) closedir(list);
}

/* Deletes the nodes' disks, which take most of a run's space and which no report needs. With secrets, also deletes
 * the other places where programs write: copies of disks, the volumes in memory, and the files of test commands. */
static void remove_disks(const struct runner *r) {
    static const char *const names[] = {"data", "disk", "disk.image"};
    for (uint32_t node = 0; node < r->scenario->world.nodes; node++) {
        char *folder = xformat("%s/%s", r->folder, node_name(node).text);
        for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
            char *path = xformat("%s/%s", folder, names[i]);
            folder_remove(path);
            free(path);
        }
        if (secrets_exist()) remove_subfolders(folder, "");
        free(folder);
    }
    if (secrets_exist()) remove_subfolders(r->folder, ".tests");
}

/* A world that stays for the next run must have no open files in the directory of this one, such as captures. */
static void release_world(struct runner *r) {
    if (!runner_maker(r)->reset || r->options->output.pcap) runner_free_world(r);
}

static void clean_up_run(struct runner *r, bool failed) {
    bool keeps_disks = r->options->keep_disks || (failed && !secrets_exist()); /* nothing can mask a disk */
    if (r->world) r->world->discards_disks = !keeps_disks;
    release_world(r);
    if (backend_is_real_time(r->backend) && r->folder && !keeps_disks) remove_disks(r);
    record_remove_scratch(r);
    injector_free(&r->injector);
    last_calls_free(&r->calls);
    declared_shape_close(&r->declared);
    script_free(r->script);
    r->script = nullptr;
    r->scenario = nullptr;
    r->options = nullptr;
}

/* A run whose cluster does not start has no verdict. But a crash is still a cause, which hunts tell from others. */
static void name_failed_start(const struct runner *r, struct run_result *out) {
    if (r->seen.exits_count == 0 || !r->seen.exits[0].place.cause) return;
    struct phrase location = location_prefix(&(struct check_result){.lies_in = 1u << r->seen.exits[0].node});
    struct phrase check = show("%sstart", location.text);
    const char *place = r->seen.exits[0].place.cause;
    format_crash(out->cause, check.text, CAUSE_CRASH, place);

    const struct service *service = service_of_node(&r->target->services, r->seen.exits[0].node);
    struct known_causes known = third_party_known_causes(r->target->file);
    uint32_t nodes = service ? service->nodes : 0;
    out->known.entries = known_causes_matching(&known, out->cause, place, nodes);
}

static bool has_new_start_crash(const struct runner *r) {
    struct run_result named = {};
    name_failed_start(r, &named);
    bool has_crashed = false;
    for (size_t i = 0; i < r->seen.exits_count; i++)
        has_crashed |= exit_may_be_bug(&r->seen.exits[i], r->world->real_time || r->target->services.count);
    return has_crashed && !named.known.entries;
}

static bool is_silent_under_faults(const struct runner *r) {
    if (!r->target->file || world_is_real_time(r->options->world) || r->interrupted_ns) return false;
    for (uint32_t op = 0; op < r->history->count; op++)
        if (history_answered(r->history, op)) return false;
    return r->history->count && r->history->faults_count && !r->scenario->world.tests.enabled;
}

static void abandon_attempt(struct runner *r) {
    r->world->discards_disks = true;
    release_world(r);
    record_discard(r);
}

/* The result of such a run names the call, which the error of a failed start would not. */
static bool has_exit_after_unsupported_call(const struct runner *r) {
    struct facts f;
    bool found = false;
    facts_collect(r, &f);
    for (size_t i = 0; i < f.exits.exits_count; i++)
        found |= unsupported_call_before(&f, f.exits.exits[i].node, f.exits.exits[i].time_ns,
                                         &f.exits.exits[i].place) != nullptr;
    facts_free(&f);
    return found;
}

static struct outcome judge_and_store(struct runner *r, const struct attempt *a, struct run_result *out) {
    bool has_unready_node = r->world->activity.never_ready;
    uint64_t cpu_before_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    judge_run(r, out);
    json_t *own = json_object_get(out->cpu, CPU_HARROW); /* the world has counted up to the checks */
    json_real_set(own, json_real_value(own) + ns_to_seconds(clock_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_before_ns));
    struct outcome x = {.may_be_wedged = out->verdict == VERDICT_UNKNOWN && is_silent_under_faults(r),
                        .doubts_start = has_unready_node && out->verdict != VERDICT_VALID && !r->interrupted_ns};
    if (x.doubts_start && out->verdict == VERDICT_UNKNOWN) x.doubts_start = !has_exit_after_unsupported_call(r);
    x.has_new_crash = x.doubts_start && has_new_start_crash(r);
    bool crashed_at_start = has_unready_node && r->halt == HALT_STANDSTILL;
    out->stopped_at_violation = out->verdict == VERDICT_INVALID && (r->halt == HALT_VIOLATION || crashed_at_start ||
                                                                    (r->stopped_ns && !out->is_over_budget));
    out->failed_early = r->failed_early;
    out->mark = r->mark;
    out->start_calls = r->start_calls;
    out->wall_seconds = (double)(monotonic_ns() - r->wall_start_ns) / 1e9;

    run_collect_notes(r, a, out);
    record_finish(r, out);
    return x;
}

static bool is_file_refused(const struct runner *r, struct error *e) {
    const char *refusal = third_party_refusal(r->target->file);
    if (refusal) error_set(e, "%s", refusal);
    return refusal;
}

static struct outcome go_through_phases(struct runner *r, const struct attempt *a, struct run_result *out,
                                        struct error *e) {
    if (run_prepare(r, a->goal, out, e)) {
        name_failed_start(r, out);
        return (struct outcome){EXIT_USAGE};
    }
    if (is_file_refused(r, e)) return (struct outcome){EXIT_USAGE};
    if (a->goal == GOAL_START) {
        abandon_attempt(r);
        return (struct outcome){};
    }

    record_begin(r);
    phases_run(r);
    if (is_file_refused(r, e)) return (struct outcome){EXIT_USAGE};
    out->asked_needs = r->scenario->certain_needs | script_asked_needs(r->script);
    const struct unprepared_need *unprepared = script_unprepared_need(r->script);
    if (unprepared->needs && (!unprepared->is_guess || r->halt == HALT_SCRIPT)) {
        abandon_attempt(r);
        return (struct outcome){EXIT_USAGE, .unprepared = *unprepared};
    }
    if (r->halt == HALT_SCRIPT || r->halt == HALT_BROKEN) {
        out->refused_needs = script_refused_needs(r->script) | CAPABILITY_OPERATIONS(r->loop.refused_operations);
        error_set(e, "%s", r->failure.text);
        return (struct outcome){r->halt == HALT_SCRIPT ? EXIT_USAGE : EXIT_INTERNAL};
    }

    if (r->world->ops->add_final_samples) r->world->ops->add_final_samples(r->world);
    if (a->options.progress) a->options.progress(a->options.progress_ctx, 1, r->history);
    return a->goal == GOAL_VERDICT ? judge_and_store(r, a, out) : (struct outcome){};
}

struct outcome runner_attempt(struct runner *r, const struct attempt *a, struct run_result *out, struct error *e) {
    *out = (struct run_result){};
    free(r->folder);
    r->folder = nullptr;
    r->options = &a->options;
    r->wall_start_ns = r->record->wall_stored_ns = monotonic_ns();
    r->seen.exits_count = 0;

    struct outcome x = go_through_phases(r, a, out, e);
    if (x.status && a->leaves_no_run) record_discard(r);
    bool loses_disks = r->folder && backend_is_real_time(r->backend) && secrets_exist() && !a->options.keep_disks;
    if (x.status && !a->leaves_no_run && loses_disks) /* such a run has no notes */
        fprintf(stderr, "note: %s\n", note_rows[NOTE_SECRET_DISKS].text);
    if (x.status) record_failed(r, e->text);
    clean_up_run(r, x.status || out->verdict == VERDICT_INVALID);
    return x;
}
