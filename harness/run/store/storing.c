/* Stores a run in the run database, and reads it back. A run's row is stored at the start, its operations periodically,
 * and its checks and report at the end. A failure to store does not end the run, but makes its verdict unknown. */
#include "harness/run/store/recording.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/extensions.h"
#include "base/file.h"
#include "base/lua/bundle.h"
#include "base/secrets.h"
#include "harness/run/drive/conceal.h"
#include "harness/run/facts/store.h"
#include "harness/run/judge/judge.h"
#include "harness/run/result/services.h"
#include "harness/run/result/verdict.h"
#include "history/formats/import.h"
#include "history/rundb/metrics.h"
#include "reports/reports.h"

#define STORE_OPS_MIN 128u
#define STORE_TIME_NS (10 * NS_PER_MS)
#define STORE_INTERVAL_NS (800 * NS_PER_MS) /* with the loop's tick, operations are stored about once a second */
#define SETS_MAX 256u

/* "scenarios/leader-kill.lua" becomes "leader-kill". Characters that are unsafe in a folder name become '_'. */
static char *safe_scenario_name(const char *scenario) {
    const char *slash = strrchr(scenario, '/');
    char *name = xstrdup(slash ? slash + 1 : scenario);
    name[size_without_extension(name, ".lua")] = 0;
    if (lua_bundle_is_experiment(name)) *strrchr(name, '.') = 0;
    for (char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && *c != '-') *c = '_';
    if (strlen(name) > 64) name[64] = 0;
    return name;
}

static char *utc_now(const char *format) {
    char text[64];
    time_t now = time(nullptr);
    struct tm tm;
    gmtime_r(&now, &tm);
    size_t size = strftime(text, sizeof text, format, &tm);
    assert(size > 0);
    return xstrdup(text);
}

static char *new_run_id(const char *name) {
    uint16_t salt = 0;
    if (getrandom(&salt, sizeof salt, 0) != sizeof salt) salt = (uint16_t)monotonic_ns();
    char *when = utc_now("%Y%m%d-%H%M%S");
    char *id = xformat("%s-%s-%04x", name, when, salt);
    free(when);
    return id;
}

/* "sets" must be UTF-8, so "set_bytes" has each other value as an array of its bytes. */
static void add_set_bytes(json_t *root, const struct run_options *o) {
    json_t *all = json_object();
    for (const struct script_set *set = o->sets; set && set < o->sets + o->sets_count; set++) {
        json_t *text = json_string(set->value);
        bool is_utf8 = text;
        json_object_del(all, set->key); /* the last value of a key counts */
        json_decref(text);
        if (is_utf8) continue;
        json_t *bytes = json_array();
        for (const char *at = set->value; *at; at++) json_array_append_new(bytes, json_integer((uint8_t)*at));
        json_object_set_new(all, set->key, bytes);
    }
    if (json_object_size(all)) json_object_set(root, "set_bytes", all);
    json_decref(all);
}

static void restore_set_bytes(json_t *root, const char *key, json_t *value) {
    const json_t *bytes = json_object_get(json_object_get(root, "set_bytes"), key);
    char *text = xcalloc(json_array_size(bytes) + 1, 1);
    for (size_t i = 0; i < json_array_size(bytes); i++) text[i] = (char)json_integer_value(json_array_get(bytes, i));
    if (*text) json_string_set_nocheck(value, text);
    free(text);
}

/* Returns what the page needs for its plot of the load, or NULL if the scenario is not about overload. */
static json_t *load_json(const struct scenario *s) {
    bool is_checked = false;
    for (const struct scenario_check *k = s->checks; k < s->checks + s->checks_count; k++)
        is_checked |= k->kind == CHECK_SERVICE && k->service.kind == SERVICE_THROUGHPUT_RECOVERS;
    if (!is_checked && !s->surges.count) return nullptr;

    json_t *surges = json_array();
    for (const struct surge *x = s->surges.items; x < s->surges.items + s->surges.count; x++)
        json_array_append_new(surges, json_pack("{s:f, s:o*, s:f}", "from", ns_to_seconds(x->from_ns), "to",
                                                x->to_ns == UINT64_MAX ? nullptr : json_real(ns_to_seconds(x->to_ns)),
                                                "factor", x->factor));
    return json_pack("{s:I, s:o}", "timeout_ns", (json_int_t)s->world.op_timeout_ns, "surges", surges);
}

static json_t *steps_json(uint32_t steps) {
    json_t *names = json_array();
    EACH_PLACE(step, steps) json_array_append_new(names, json_string(step_names[step]));
    return names;
}

static uint32_t steps_of_json(const json_t *names) {
    uint32_t steps = 0;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        steps |= name ? step_named(name) : 0;
    }
    return steps;
}

/* A parameter's default may be a secret. Parameters are only shown; a replay takes them from the scenario. */
static void mask_parameters(json_t *parameters) {
    const char *name;
    json_t *value;
    json_object_foreach(parameters, name, value) {
        char *text = xstrdup(json_is_string(value) ? json_string_value(value) : "");
        if (secrets_hide(text, strlen(text))) json_string_set(value, text);
        free(text);
    }
}

static char *options_json(const struct runner *r) {
    const struct run_options *o = r->options;
    json_t *sets = json_object();
    for (size_t i = 0; i < o->sets_count; i++) json_object_set_new(sets, o->sets[i].key, json_text(o->sets[i].value));
    json_t *parameters = json_loads(r->scenario->options_json ? r->scenario->options_json : "{}", 0, nullptr);
    mask_parameters(parameters);
    const struct world_config *w = &r->scenario->world;
    json_t *regions = regions_json(&w->regions, w->nodes);
    json_t *root = json_pack("{s:I, s:b, s:I, s:b, s:I, s:b, s:I, s:o, s:o, s:o}", "time_ns", (json_int_t)o->time_ns,
                             "invariants", o->invariants, "without", (json_int_t)o->without, "pcap", o->output.pcap,
                             "pcap_snap_bytes", (json_int_t)o->output.pcap_snap_bytes, "record", o->output.record,
                             "nodes", (json_int_t)(w->nodes - w->spares), "sets", sets, "regions", regions,
                             "parameters", parameters ? parameters : json_object());
    add_set_bytes(root, o);
    json_object_set_new(root, "clients", json_integer(w->clients));
    json_object_set_new(root, "names_clients", json_true());
    bool names_terms = !r->target->services.count && r->target->promises.log_rules >> RULE_ONE_LEADER & 1;
    json_object_set_new(root, "exact_roles", json_boolean(r->target->transparent));
    json_object_set_new(root, "exact_terms", json_boolean(r->target->transparent || names_terms));
    if (w->clients_pinned || w->clients_stay_on_side) json_object_set_new(root, "pinned_nodes", json_integer(w->nodes));
    bool simulated = !world_is_real_time(o->world);
    if (!w->regions.count && (simulated || w->network_given))
        json_object_update_new(root, json_pack("{s:f, s:f}", "latency", ns_to_seconds(w->latency_ns), "jitter",
                                               ns_to_seconds(w->jitter_ns)));
    if (simulated || w->sync_given)
        json_object_update_new(root, json_pack("{s:f, s:f}", "sync_min", ns_to_seconds(w->sync_min_ns), "sync_max",
                                               ns_to_seconds(w->sync_max_ns)));
    if (r->target->services.count) json_object_set_new(root, "services", services_json(&r->target->services));
    json_t *generated = json_deep_copy(r->scenario->generated);
    run_conceal_generated(o, generated);
    if (generated) json_object_set_new(root, "generated", generated);
    if (run_refused_steps(o, false))
        json_object_set_new(root, "refused_steps", steps_json(run_refused_steps(o, false)));
    json_t *load = load_json(r->scenario);
    if (load) json_object_set_new(root, "load", load);
    if (w->late_after_ns) json_object_set_new(root, "late_after_ns", json_integer((json_int_t)w->late_after_ns));
    uint64_t limit_ns = scenario_latency_limit_ns(r->scenario);
    if (limit_ns) json_object_set_new(root, "latency_limit_ns", json_integer((json_int_t)limit_ns));
    if (o->test_file) json_object_set_new(root, "test_file", json_text(o->test_file));
    if (o->fail_fast) json_object_set_new(root, "fail_fast", json_true());
    if (w->spares) json_object_set_new(root, "spares", json_integer(w->spares));
    if (w->twins) json_object_set_new(root, "twins", json_integer(w->twins));
    json_object_set_new(root, "revealed", json_integer(o->revealed.needs));
    if (o->revealed.served) json_object_set_new(root, "served_without_faults", json_integer(o->revealed.served));
    if (o->hosts.names) json_object_set_new(root, "hosts", json_text(o->hosts.names));
    if (o->hosts.connect) json_object_set_new(root, "connect", json_text(o->hosts.connect));
    if (o->hosts.links) json_object_set_new(root, "links", json_text(o->hosts.links));
    json_object_set_new(root, "build", json_string(harrow_build));
    char *text = root ? shorten_json_numbers(json_dumps(root, JSON_COMPACT)) : nullptr;
    json_decref(root);
    return text ? text : xstrdup("{}");
}

static struct run_info make_run_row(const struct runner *r) {
    const struct run_options *o = r->options;
    struct buffer text = {};
    run_conceal_scenario(o, o->scenario_text, &text);
    struct run_info info = {
        .scenario = safe_scenario_name(o->test_file ? o->test_file : o->scenario_name),
        .scenario_path = xstrdup(o->scenario_name),
        .scenario_text = buffer_text(&text),
        .target = xstrdup(o->target->spec),
        .world = xstrdup(world_names[o->world]),
        .mutant = xstrdup(o->mutant ? o->mutant : ""),
        .seed = o->seed,
        .options_json = options_json(r),
        .state = xstrdup("running"),
        .verdict = xstrdup(""),
        .detail = xstrdup(""),
        .started_at = utc_now("%Y-%m-%dT%H:%M:%SZ"),
    };
    info.run = new_run_id(info.scenario);
    return info;
}

static void forget_row(struct runner *r) {
    run_info_free(&r->record->info);
    r->record->info = (struct run_info){};
}

static bool is_taken(struct rundb *s, const char *run) {
    struct run_info other = {};
    bool taken = rundb_find(s, run, &other, &(struct error){""}) == 0;
    run_info_free(&other);
    return taken;
}

/*| @term run-directory [commands/stored-runs]
 *| The files of a stored run, in `store/RUN/`.
 *|
 *| Besides [the report, the history and the logs](runs.md), the directory can have these files:
 *|
 *| - `n1/disk`: the node's disk at the end. It is kept only if the run is invalid or aborted, or with `--keep-disks`.
 *|   A target with [secrets](runs.md#secrets) always needs that option.
 *| - `target.lua`: in simulated time, a copy of the target file, with references in place of its secrets.
 *| - `secrets.json`: the names and keyed digests of those secrets, so that a replay can say which have changed.
 *| - `trace-2.txt`: the trace of a repetition that differed.
 *| - `n1/log-replay`: the node's output in the latest replay.
 *| - `n1/recording-1`: a recording of the node, with [`--record`](worlds.md#repeating-a-run) in the local world.
 *| - `switch.jsonl`: in the local world, when each network condition began and ended, and how many frames it affected.
 *| - `target.log`: the whole text of each long error that `setup`, `started`, `ready` or another polled function of a
 *|   target file gave. Messages quote only its beginning and its end.
 *| - `facts.json.gz`: what the checks read besides the history, for [`harrow check`](checks.md#checking-a-run-again).
 *| - `program.txt`: the hash and path of each real program that ran. A replay reports programs that have changed.
 *| - `versions.json`: the [program under test and its version](target-file.md#the-installed-program-and-its-version).
 *| - `platform.json`: the CPU, the kernel and the hashes of the libraries, if third-party programs ran on this machine.
 *| - `notes.json`: the texts of the run's [notes](runs.md#notes), if it has any.
 *| - `interrupt.json`: the time (`time_ns`) at which the run was interrupted or
 *|   [ended early](runs.md#memory-and-disk-space). A replay ends at the same time.
 *|
 *| harrow writes to the database during a run. After `kill -9`, the run is listed as interrupted, and you can still
 *| view and check what was recorded. A killed run lacks the details of each operation's retries, because harrow writes
 *| those only at the end. A heavily loaded run in real time may also lack its latest operations, because harrow
 *| postpones writes that would delay the nodes. */

/* Two runs of one scenario in the same second may get the same id (1 in 65,536). The later one then draws another. */
void record_begin(struct runner *r) {
    if (r->record->info.run) return;
    r->record->failure.text[0] = 0;
    if (!r->options->rundb) return;
    r->record->stored_ops = r->record->more_ops = 0;
    r->record->stored_points = 0;
    for (bool again = true; again;) {
        r->record->failure.text[0] = 0;
        r->record->info = make_run_row(r);
        if (rundb_begin(r->options->rundb, &r->record->info, &r->record->failure) == 0) return;
        again = is_taken(r->options->rundb, r->record->info.run);
        forget_row(r);
    }
}

/* After a failure, the next call writes the same points again. */
static void store_metrics(struct runner *r, struct error *e) {
    const struct metric_points *all = &r->world->activity.metrics;
    size_t stored = r->record->stored_points;
    if (stored == all->count) return;
    if (rundb_add_metrics(r->options->rundb, r->record->info.run, all->list + stored, all->count - stored, e) == 0)
        r->record->stored_points = all->count;
}

/* In real time, the nodes get no messages while harrow stores operations, and may elect a new leader. So the batches
 * adapt to take about STORE_TIME_NS. Under a heavy load the run database then falls behind until the run ends. */
void record_progress(struct runner *r) {
    if (!r->record->info.run || r->record->failure.text[0]) return;
    uint64_t wall = monotonic_ns();
    if (wall - r->record->wall_stored_ns < STORE_INTERVAL_NS) return;
    r->record->wall_stored_ns = wall;
    if (run_history_has_secrets(r)) return; /* SQLite would keep them in free pages */

    struct history part = *r->history;
    uint32_t most = STORE_OPS_MIN + r->record->more_ops;
    bool limited = r->world->real_time && part.count - r->record->stored_ops > most;
    if (limited) part.count = r->record->stored_ops + most;
    r->record->stored_ops = part.count;
    (void)rundb_progress(r->options->rundb, r->record->info.run, &part,
                         &r->record->failure); /* record_finish retries */
    store_metrics(r, &r->record->failure);

    if (monotonic_ns() - wall > STORE_TIME_NS)
        r->record->more_ops /= 2;
    else if (limited)
        r->record->more_ops += most;
}

static void replace_string(char **text, const char *with) {
    free(*text);
    *text = xstrdup(with);
}

static void finish_row(struct runner *r, const char *state, const char *verdict, const char *detail) {
    replace_string(&r->record->info.state, state);
    replace_string(&r->record->info.verdict, verdict);
    replace_string(&r->record->info.detail, detail);
    r->record->info.wall_seconds = (double)(monotonic_ns() - r->wall_start_ns) / 1e9;
}

static void write_report(struct runner *r, struct run_result *out) {
    struct error warning = {}, e = {};
    char folder[4096];
    runner_free_for_report(r);
    if (out->verdict == VERDICT_INVALID && r->options->explain &&
        rundb_run_folder(r->options->rundb, r->record->info.run, folder, sizeof folder, &e) == 0)
        r->options->explain(r->options, out, r->history, folder);
    if (run_write_report(r->options->rundb, &r->record->info, r->history, out->checks, out->checks_count,
                         out->report_path, sizeof out->report_path, &warning, &e))
        error_set(&warning, "cannot write the report: %s", e.text);
    notes_printf(&out->notes, NOTE_NOT_STORED, "%s", warning.text);
}

/* Writes a file into the run's folder. */
static int store_json(const struct runner *r, const char *name, const json_t *content, struct error *e) {
    char folder[4096];
    if (rundb_run_folder(r->options->rundb, r->record->info.run, folder, sizeof folder, e)) return -1;
    char *path = xformat("%s/%s", folder, name);
    int failed = json_dump_file(content, path, 0) ? error_set(e, "cannot write %s: %s", path, strerror(errno)) : 0;
    free(path);
    return failed;
}

/* A replay is interrupted at the same time. The run's options are stored at its start, so they cannot hold it. */
static int store_interrupt(const struct runner *r, struct error *e) {
    json_t *interrupt = json_pack("{s:I}", "time_ns", (json_int_t)r->interrupted_ns);
    int failed = store_json(r, "interrupt.json", interrupt, e);
    json_decref(interrupt);
    return failed;
}

static int store_notes(const struct runner *r, const struct notes *n, struct error *e) {
    json_t *texts = json_array();
    for (size_t i = 0; i < n->count; i++) json_array_append_new(texts, json_text(n->items[i].text));
    int failed = n->count ? store_json(r, "notes.json", texts, e) : 0;
    json_decref(texts);
    return failed;
}

/* The verdict does not rest on this file, so a failure is only a note. */
void record_facts(const struct runner *r, const struct facts *f, struct run_result *out) {
    char folder[4096];
    struct error e = {};
    if (rundb_run_folder(r->options->rundb, r->record->info.run, folder, sizeof folder, &e) == 0) {
        char *path = xformat("%s/" FACTS_FILE, folder);
        (void)facts_store(f, path, &e);
        free(path);
    }
    notes_printf(&out->notes, NOTE_NOT_STORED, "%s", e.text);
}

void record_finish(struct runner *r, struct run_result *out) {
    if (!r->record->info.run) {
        if (r->record->failure.text[0]) run_add_unknown(out, "stored", r->record->failure.text);
        return;
    }
    struct error note = {}; /* the verdict does not rest on the metrics */
    store_metrics(r, &note);
    notes_printf(&out->notes, NOTE_NOT_STORED, "%s", note.text);

    finish_row(r, "done", verdict_name(out->verdict), out->why);
    r->record->info.virtual_seconds = out->virtual_seconds;
    r->record->info.events = out->events;
    r->record->info.trace_hash = out->trace_hash;
    r->record->info.ops_ok = out->ops_ok;
    r->record->info.ops_fail = out->ops_fail;
    r->record->info.ops_info = out->ops_info;
    r->record->info.faults = out->faults;
    struct report_input in = {&r->record->info,  r->history,          out->checks,
                              out->checks_count, .nodes = out->nodes, .rundb = r->options->rundb};
    out->outages = report_outages_text(&in);
    out->story = report_story(&in);
    struct error e = {};
    /* This write includes everything that an earlier one may have failed to store, so only its result matters. */
    struct check_row *rows = run_check_rows(out->checks, out->checks_count);
    int failed = rundb_finish(r->options->rundb, &r->record->info, r->history, rows, out->checks_count, &e);
    check_rows_free(rows, out->checks_count);
    if (failed || (r->interrupted_ns && store_interrupt(r, &e)) ||
        (out->programs && store_json(r, "versions.json", out->programs, &e)) || store_notes(r, &out->notes, &e)) {
        run_add_unknown(out, "stored", e.text);
        finish_row(r, "done", verdict_name(out->verdict), out->why); /* the report shows the updated row */
    }
    snprintf(out->run_id, sizeof out->run_id, "%s", r->record->info.run);
    const volatile sig_atomic_t *interrupted = r->options->observers.interrupts;
    if (r->options->report && (!interrupted || *interrupted < 2)) write_report(r, out);
    forget_row(r);
}

/* The world writes some more files when it is freed, so a link to the run's folder takes the scratch folder's place. */
static int leave_scratch(struct runner *r, struct error *e) {
    char folder[PATH_MAX], absolute[PATH_MAX];
    if (rundb_run_folder(r->options->rundb, r->record->info.run, folder, sizeof folder, e)) return -1;
    const char *scratch = r->record->scratch;
    uint64_t unused;
    if (realpath(folder, absolute) && folder_copy(scratch, folder, &unused) == 0 && folder_remove(scratch) == 0 &&
        symlink(absolute, scratch) == 0)
        return 0;
    return error_set(e, "cannot move the logs to %s: %s", folder, strerror(errno));
}

void record_if_chosen(struct runner *r, const struct run_result *result) {
    if (!r->record->scratch) return;
    const struct run_keeper *keeper = r->options->keeper;
    bool is_final = !r->world->activity.never_ready; /* see try_plain_start */
    struct rundb *chosen = is_final ? keeper->choose(keeper->ctx, result) : nullptr;
    r->world->discards_files = !chosen;
    if (!chosen) return;

    r->record->kept = *r->options;
    r->record->kept.rundb = chosen;
    r->record->kept.report = keeper->report;
    r->options = &r->record->kept;
    record_begin(r);
    if (r->record->info.run && leave_scratch(r, &r->record->failure)) record_discard(r);
}

void record_remove_scratch(struct runner *r) {
    if (r->record->scratch && unlink(r->record->scratch)) folder_remove(r->record->scratch);
    r->record->scratch = nullptr;
}

void record_discard(struct runner *r) {
    if (!r->record->info.run) return;
    (void)rundb_remove(r->options->rundb, r->record->info.run, &(struct error){""}); /* at worst, it stays listed */
    forget_row(r);
}

void record_failed(struct runner *r, const char *detail) {
    if (!r->record->info.run) return;
    finish_row(r, "failed", "unknown", detail);
    struct error ignored; /* `detail` is the error to report */
    (void)rundb_finish(r->options->rundb, &r->record->info, r->history, nullptr, 0, &ignored);
    forget_row(r);
}

struct stored_options { /* memory that the restored run_options point to */
    json_t *root;
    struct script_set sets[SETS_MAX];
};

uint32_t run_info_nodes(const struct run_info *info) {
    json_t *root = json_loads(info->options_json ? info->options_json : "{}", 0, nullptr);
    uint32_t nodes = (uint32_t)json_integer_at(root, "nodes");
    json_decref(root);
    return nodes;
}

uint64_t run_info_main_ns(const struct run_info *info) {
    json_t *root = json_loads(info->options_json, 0, nullptr);
    double time = json_number_at(root, "time_ns") / 1e9;
    if (time == 0) time = json_number_at(json_object_get(root, "parameters"), "time");
    json_decref(root);
    return (uint64_t)(1e9 * (time > 0 && time < info->virtual_seconds ? time : info->virtual_seconds));
}

struct stored_options *run_options_of(const struct run_info *info, struct run_options *o, struct error *e) {
    json_error_t where;
    json_t *root = json_loads(info->options_json ? info->options_json : "", 0, &where);
    if (!root) {
        error_set(e, "the stored options of %s are damaged: %s", info->run, where.text);
        return nullptr;
    }
    struct stored_options *s = xcalloc(1, sizeof *s);
    s->root = root;
    *o = (struct run_options){
        .scenario_name = info->scenario_path,
        .scenario_text = bytes_str(info->scenario_text),
        .generated = json_object_get(root, "generated"),
        .target = target_named(info->target),
        .world = world_is_real_time(world_named(info->world)) ? WORLD_LOCAL : WORLD_SIM,
        .mutant = info->mutant,
        .hosts = {json_string_at(root, "hosts"), json_string_at(root, "connect"), json_string_at(root, "links")},
        .seed = info->seed,
        .test_file = json_string_at(root, "test_file"),
        .time_ns = (uint64_t)json_integer_at(root, "time_ns"),
        .revealed = {(json_integer_at(root, "spares") > json_integer_at(root, "twins") ? NEEDS_MEMBERS : 0) |
                         (uint32_t)json_integer_at(root, "revealed"),
                     (uint32_t)json_integer_at(root, "served_without_faults"),
                     json_object_get(root, "revealed") != nullptr},
        .steps = {true, steps_of_json(json_object_get(root, "refused_steps"))},
        .sets = s->sets,
        .invariants = json_true_at(root, "invariants"),
        .fail_fast = json_true_at(root, "fail_fast"),
        .without = (uint32_t)json_integer_at(root, "without"),
        .output.pcap = json_true_at(root, "pcap"),
        .output.pcap_snap_bytes = (uint32_t)json_integer_at(root, "pcap_snap_bytes"),
        .output.record = json_true_at(root, "record"),
    };
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(root, "sets"), key, value) {
        bool has_no_effect = strcmp(key, "fixed_arrivals") == 0 || strcmp(key, "client.fixed_arrivals") == 0;
        if (o->sets_count == SETS_MAX || !json_is_string(value) || has_no_effect) continue;
        restore_set_bytes(root, key, value);
        s->sets[o->sets_count++] = (struct script_set){key, json_string_value(value)};
    }
    return s;
}

void stored_options_free(struct stored_options *s) {
    if (!s) return;
    json_decref(s->root);
    free(s);
}

/* `script` is NULL if the scenario no longer loads. Naming its models only adds strings to the history. */
static int export_history(const char *folder, const struct history *h, const struct script *script, struct error *e) {
    const struct scenario *s = script ? script_scenario(script) : &(struct scenario){};
    bool has_weak_reads = !s->target || target_supports(s->target, "stale_reads");
    struct run_models models = scenario_checks_models(s->checks, s->checks_count, has_weak_reads, (struct history *)h);
    char *path = xformat("%s/history.jsonl", folder);
    FILE *out = fopen(path, "w");
    int failed = out ? history_export_short(h, &models, out, e) : error_set(e, "%s: %s", path, strerror(errno));
    if (out && fclose(out) && !failed) failed = error_set(e, "%s: %s", path, strerror(errno));
    free(path);
    return failed;
}

/* Runs up to 0.6.0 lack is_custom, so the names of the scenario's checks must tell. The caller frees the array. */
static struct check_result *with_custom_marks(const struct check_result *checks, size_t count, const struct script *s) {
    struct check_result *out = xcalloc(count + 1, sizeof *out);
    const struct scenario *k = s ? script_scenario(s) : nullptr;
    for (size_t i = 0; i < count; i++)
        if ((out[i] = checks[i]).is_custom) k = nullptr;
    for (size_t i = 0; k && i < count; i++)
        for (const struct scenario_check *c = k->checks; c < k->checks + k->checks_count; c++)
            out[i].is_custom |= is_custom_check(c) && strcmp(c->name, out[i].name) == 0;
    return out;
}

int run_write_report(struct rundb *s, const struct run_info *info, const struct history *h,
                     const struct check_result *checks, size_t checks_count, char *path, size_t path_size,
                     struct error *warning, struct error *e) {
    char folder[4096];
    if (rundb_run_folder(s, info->run, folder, sizeof folder, e) || rundb_export(s, info->run, e)) return -1;
    struct run_options o;
    struct stored_options *stored = run_options_of(info, &o, e);
    if (!stored) return -1;
    o.target = target_of(info->target);
    char *command = run_replay_command(&o);
    struct script *script = run_load_script(&o, nullptr);
    struct check_result *marked = with_custom_marks(checks, checks_count, script);
    char *doc = script && script_scenario(script)->doc ? xstrdup(script_scenario(script)->doc) : nullptr;
    if (doc) secrets_hide(doc, strlen(doc));
    struct report_input in = {
        .run = info,
        .rundb = s,
        .history = h,
        .checks = marked,
        .checks_count = checks_count,
        .nodes = run_info_nodes(info),
        .doc = doc,
        .replay_command = command,
        .folder = folder,
        .main_ns = run_info_main_ns(info),
    };
    int failed = export_history(folder, h, script, e) ? -1 : report_html(&in, path, path_size, warning, e);
    free(doc);
    free(marked);
    script_free(script);
    free(command);
    stored_options_free(stored);
    return failed;
}
