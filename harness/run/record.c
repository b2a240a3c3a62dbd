/* Stores a run in the run database: its row at the start, its operations periodically, and its checks and report at the
 * end. A failure to store does not end the run, but makes its verdict unknown. */
#include "harness/run/judge/judge.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#include "base/clock.h"
#include "base/json.h"

#define STORE_INTERVAL_NS (800 * NS_PER_MS) /* with the loop's tick, operations are stored about once a second */

/* "scenarios/leader-kill.lua" becomes "leader-kill". Characters that are unsafe in a folder name become '_'. */
static char *safe_scenario_name(const char *scenario) {
    const char *slash = strrchr(scenario, '/');
    char *name = xstrdup(slash ? slash + 1 : scenario);
    size_t size = strlen(name);
    if (size > 4 && strcmp(name + size - 4, ".lua") == 0) name[size - 4] = 0;
    for (char *c = name; *c; c++) {
        bool plain = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z') || (*c >= '0' && *c <= '9') || *c == '-';
        if (!plain) *c = '_';
    }
    if (strlen(name) > 64) name[64] = 0;
    return name;
}

static char *utc_now(const char *format) {
    char text[64];
    time_t now = time(NULL);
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

static char *options_json(const struct runner *r) {
    const struct run_options *o = r->options;
    json_t *sets = json_object();
    for (size_t i = 0; i < o->sets_count; i++) json_object_set_new(sets, o->sets[i].key, json_text(o->sets[i].value));
    json_t *parameters = json_loads(r->scenario->options_json ? r->scenario->options_json : "{}", 0, NULL);
    const struct world_config *w = &r->scenario->world;
    json_t *regions = regions_json(&w->regions, w->nodes);
    json_t *root =
        json_pack("{s:I, s:b, s:I, s:b, s:I, s:b, s:I, s:o, s:o, s:o}", "time_ns", (json_int_t)o->time_ns, "invariants",
                  o->invariants, "without", (json_int_t)o->without, "pcap", o->pcap, "pcap_snap_bytes",
                  (json_int_t)o->pcap_snap_bytes, "record", o->record, "nodes", (json_int_t)(w->nodes - w->spares),
                  "sets", sets, "regions", regions, "parameters", parameters ? parameters : json_object());
    if (w->spares) json_object_set_new(root, "spares", json_integer(w->spares));
    if (o->hosts.names) json_object_set_new(root, "hosts", json_text(o->hosts.names));
    if (o->hosts.connect) json_object_set_new(root, "connect", json_text(o->hosts.connect));
    if (o->hosts.links) json_object_set_new(root, "links", json_text(o->hosts.links));
    json_object_set_new(root, "build", json_string(harrow_build));
    char *text = root ? shorten_json_numbers(json_dumps(root, JSON_COMPACT)) : NULL;
    json_decref(root);
    return text ? text : xstrdup("{}");
}

static struct run_info make_run_row(const struct runner *r) {
    const struct run_options *o = r->options;
    struct run_info info = {
        .scenario = safe_scenario_name(o->scenario_name),
        .scenario_path = xstrdup(o->scenario_name),
        .scenario_text = xcalloc(o->scenario_text.size + 1, 1),
        .target = xstrdup(o->target),
        .world = xstrdup(o->world),
        .mutant = xstrdup(o->mutant ? o->mutant : ""),
        .seed = o->seed,
        .options_json = options_json(r),
        .state = xstrdup("running"),
        .verdict = xstrdup(""),
        .detail = xstrdup(""),
        .started_at = utc_now("%Y-%m-%dT%H:%M:%SZ"),
    };
    if (o->scenario_text.size) memcpy(info.scenario_text, o->scenario_text.data, o->scenario_text.size);
    info.run = new_run_id(info.scenario);
    return info;
}

static void forget_row(struct runner *r) {
    run_info_free(&r->record.info);
    r->record.info = (struct run_info){0};
}

void record_begin(struct runner *r) {
    if (r->record.info.run) return;
    r->record.failure.text[0] = 0;
    if (!r->options->rundb) return;
    r->record.info = make_run_row(r);
    if (rundb_begin(r->options->rundb, &r->record.info, &r->record.failure)) forget_row(r);
}

void record_progress(struct runner *r) {
    if (!r->record.info.run || r->record.failure.text[0]) return;
    uint64_t wall = monotonic_ns();
    if (wall - r->record.wall_stored_ns < STORE_INTERVAL_NS) return;
    r->record.wall_stored_ns = wall;
    (void)rundb_progress(r->options->rundb, r->record.info.run, r->history,
                         &r->record.failure); /* record_finish retries */
}

static void replace_string(char **text, const char *with) {
    free(*text);
    *text = xstrdup(with);
}

static void finish_row(struct runner *r, const char *state, const char *verdict, const char *detail) {
    replace_string(&r->record.info.state, state);
    replace_string(&r->record.info.verdict, verdict);
    replace_string(&r->record.info.detail, detail);
    r->record.info.wall_seconds = (double)(monotonic_ns() - r->record.wall_start_ns) / 1e9;
}

static void write_report(struct runner *r, struct run_result *out) {
    struct error warning = {{0}}, e = {{0}};
    char folder[4096];
    if (out->verdict == VERDICT_INVALID && r->options->explain &&
        rundb_run_folder(r->options->rundb, r->record.info.run, folder, sizeof folder, &e) == 0)
        r->options->explain(r->options, out, r->history, folder);
    if (run_write_report(r->options->rundb, &r->record.info, r->history, out->checks, out->checks_count,
                         out->report_path, sizeof out->report_path, &warning, &e))
        snprintf(out->warning, sizeof out->warning, "cannot write the report: %.480s", e.text);
    else
        snprintf(out->warning, sizeof out->warning, "%s", warning.text);
}

void record_finish(struct runner *r, struct run_result *out) {
    if (!r->record.info.run) {
        if (r->record.failure.text[0]) judge_add_unknown(out, "stored", r->record.failure.text);
        return;
    }
    finish_row(r, "done", verdict_name(out->verdict), out->why);
    r->record.info.virtual_seconds = out->virtual_seconds;
    r->record.info.events = out->events;
    r->record.info.trace_hash = out->trace_hash;
    r->record.info.ops_ok = out->ops_ok;
    r->record.info.ops_fail = out->ops_fail;
    r->record.info.ops_info = out->ops_info;
    r->record.info.faults = out->faults;
    struct error e = {{0}};
    /* This write includes everything that an earlier one may have failed to store, so only its result matters. */
    struct check_row *rows = run_check_rows(out->checks, out->checks_count);
    int failed = rundb_finish(r->options->rundb, &r->record.info, r->history, rows, out->checks_count, &e);
    check_rows_free(rows, out->checks_count);
    if (failed) {
        judge_add_unknown(out, "stored", e.text);
        finish_row(r, "done", verdict_name(out->verdict), out->why); /* the report shows the updated row */
    }
    snprintf(out->run_id, sizeof out->run_id, "%s", r->record.info.run);
    const volatile sig_atomic_t *interrupted = r->options->interrupted;
    if (r->options->report && (!interrupted || *interrupted < 2)) write_report(r, out);
    forget_row(r);
}

void record_failed(struct runner *r, const char *detail) {
    if (!r->record.info.run) return;
    finish_row(r, "failed", "unknown", detail);
    struct error ignored; /* `detail` is the error to report */
    (void)rundb_finish(r->options->rundb, &r->record.info, r->history, NULL, 0, &ignored);
    forget_row(r);
}
