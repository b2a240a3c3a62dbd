/* The result of a run: the simulated kernel's findings, its JSON, and the command that repeats it. */
#include "harness/run/judge/judge.h"
#include "harness/run/result/verdict.h"

#include <math.h>

#include "harness/run/result/services.h"
#include "reports/console.h"
#include "targets/target.h"

json_t *lost_files_json(const struct history *h) {
    json_t *array = json_array();
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind != SAMPLE_LOSS) continue;
        json_t *loss =
            json_pack("{s:f, s:o}", "time", ns_to_seconds(s->time_ns), "node", json_string(node_name(s->node).text));
        json_t *facts = json_loads(history_text(h, s->text), 0, nullptr);
        json_object_update(loss, facts);
        json_decref(facts);
        json_array_append_new(array, loss);
    }
    return array;
}

void json_add_evidence(json_t *object, const struct check_result *c) {
    json_t *left_out = json_array();
    for (uint32_t i = 0; i < c->left_out_count; i++) {
        const struct left_out *l = &c->left_out[i];
        json_array_append_new(left_out, json_pack("{s:I, s:o, s:o}", "count", (json_int_t)l->count, "what",
                                                  json_text(l->what), "why", json_text(l->why)));
    }
    json_object_set_new(object, "judged",
                        c->judged_what ? json_pack("{s:I, s:s}", "count", (json_int_t)c->judged, "what", c->judged_what)
                                       : json_null());
    json_object_set_new(object, "left_out", left_out);
}

static json_t *finite_or_null(double value) {
    return isfinite(value) ? json_real(value) : json_null();
}

static json_t *measurement_json(const struct measurement *m) {
    if (!m->unit) return json_null();
    return json_pack("{s:o, s:o, s:o, s:o, s:b}", "unit", json_text(m->unit), "least", finite_or_null(m->least),
                     "greatest", finite_or_null(m->greatest), "limit", finite_or_null(m->limit), "is_minimum",
                     m->is_minimum);
}

static void add_result_fields(json_t *check, const struct check_result *c) {
    json_t *nodes = json_array(), *exercises = json_array(), *period = json_null();
    for (uint32_t node = 0; node < NODES_MAX; node++)
        if (c->nodes >> node & 1) json_array_append_new(nodes, json_string(node_name(node).text));
    for (uint32_t i = 0; i < c->exercises_count; i++)
        json_array_append_new(
            exercises, json_pack("{s:o, s:b}", "name", json_text(c->exercises[i].name), "done", c->exercises[i].done));
    if (c->has_period)
        period = json_pack("{s:f, s:o}", "from", ns_to_seconds(c->from_ns), "to",
                           c->to_ns == UINT64_MAX ? json_null() : json_real(ns_to_seconds(c->to_ns)));

    char cause[CAUSE_BYTES];
    cause_of_check(c, cause);
    json_object_set_new(check, "cause_id", json_text_or_null(c->verdict == VERDICT_INVALID ? cause : nullptr));
    json_object_set_new(check, "nodes", nodes);
    json_add_location(check, c->lies_in, c->seen_through);
    json_object_set_new(check, "period", period);
    json_object_set_new(check, "measured", measurement_json(&c->measured));
    json_object_set_new(check, "not_exercised", json_boolean(c->verdict == VERDICT_UNKNOWN && c->not_exercised));
    json_object_set_new(check, "stopped", json_boolean(c->stopped));
    json_object_set_new(check, "exercises", exercises);
}

/*| @term check-result-json [json/results]
 *| The result of one check, in the list `checks` of a run.
 *| @option name string -- the name of the check
 *| @option verdict string -- `valid`, `invalid` or `unknown`
 *| @option detail string -- the reason for the verdict
 *| @option explanation string = absent -- a longer account of a violation
 *| @option ops integer[] -- the operations that the result is about
 *| @option judged object -- null, or the `count` of `what` the check has judged
 *| @option left_out object[] -- what the check has not judged, each with `count`, `what` and `why`
 *| @option cause_id string -- the id of the violation's [cause](hunts.md#causes), or null
 *| @option nodes string[] -- the nodes that the result is about
 *| @option service string = absent -- the service in which the failure lies
 *| @option seen_through string[] = absent -- the services through which the failure was seen
 *| @option period object -- the period (`from`, `to`) that the result is about, or null
 *| @option measured object -- null, or the measured [range](checks.md#verdicts): `least`, `greatest` (null if
 *|   unbounded), `unit` and `limit`. `is_minimum` is true for a lower limit
 *| @option not_exercised boolean -- true if the check is unknown only because the run did not exercise it
 *| @option stopped boolean -- true if the check [ended early](checks.md#verdicts) because another one had found a
 *|   violation
 *| @option exercises object[] -- the situations that the check needs, such as each kind of fault. Each has a `name`,
 *|   and `done` says whether it arose */
json_t *run_checks_json(const struct check_result *checks, size_t count) {
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct check_result *c = &checks[i];
        json_t *ops = json_array();
        for (uint32_t n = 0; n < c->ops_count; n++) json_array_append_new(ops, json_integer(c->ops[n]));
        json_t *check = json_pack("{s:o, s:s, s:o, s:o}", "name", json_text(c->name), "verdict",
                                  verdict_name(c->verdict), "detail", json_text(c->detail), "ops", ops);
        if (c->explanation) json_object_set_new(check, "explanation", json_text(c->explanation));
        json_add_evidence(check, c);
        add_result_fields(check, c);
        json_array_append_new(array, check);
    }
    return array;
}

static json_t *failures_json(const struct failures *f) {
    json_t *array = json_array();
    for (size_t i = 0; i < f->count; i++)
        json_array_append_new(array, json_pack("{s:s, s:o, s:I}", "status",
                                               f->items[i].status == OP_FAIL ? "fail" : "info", "reason",
                                               json_text(f->items[i].reason), "count", (json_int_t)f->items[i].count));
    return array;
}

double run_per_operation(const struct run_result *r, uint64_t count) {
    uint64_t ops = r->ops_ok + r->ops_fail + r->ops_info;
    return ops ? (double)count / (double)ops : 0;
}

static json_t *messages_json(const struct run_result *r) {
    uint64_t servers = r->messages.servers, all = servers + r->messages.clients;
    return json_pack("{s:I, s:I, s:I, s:f, s:f}", "all", (json_int_t)all, "clients", (json_int_t)r->messages.clients,
                     "servers", (json_int_t)servers, "all_per_op", run_per_operation(r, all), "servers_per_op",
                     run_per_operation(r, servers));
}

json_t *note_json(enum note_kind kind, const char *text) {
    const struct note_row *row = &note_rows[kind];
    return json_pack("{s:s, s:s, s:o}", "id", row->id, "weight", row->weight == NOTE_LIMIT ? "limit" : "advice", "text",
                     json_text(text));
}

json_t *notes_json(const struct notes *n) {
    json_t *all = json_array();
    for (size_t i = 0; i < n->count; i++) json_array_append_new(all, note_json(n->items[i].kind, n->items[i].text));
    return all;
}

/*| @term run-json [json/results]
 *| The result of `harrow run`.
 *| @option run string -- the id of the stored run
 *| @option scenario string -- the name of the scenario
 *| @option target string -- the target, with its settings
 *| @option programs object[] = absent -- the `path` and `version` of each program that the target file names. There is
 *|   also a `hash` if the version is null, and a `host` with `--hosts`
 *| @option world string -- the world of the run
 *| @option seed integer -- the seed of the run
 *| @option mutant string -- the planted bug, or null
 *| @option verdict string -- `valid`, `invalid` or `unknown`
 *| @option why string -- the reason for the verdict
 *| @option cause_id string -- the id of the [cause](hunts.md#causes) of a failure, or null
 *| @option cause_title string -- its title, or null
 *| @option service string = absent -- the service in which the failure lies
 *| @option seen_through string[] = absent -- the services through which the failure was seen
 *| @option checks object[] -- the result of each check; see `check-result-json`
 *| @option ops object -- the numbers of operations that ended as `ok`, `fail` and `info` (with an unknown outcome)
 *| @option failures object[] -- the operations that did not succeed, in groups with `status`, `reason` and `count`
 *| @option test_failures object[] = absent -- the
 *|   [groups of tests that failed during faults](applications.md#failures-during-faults), each with `test`, `message`,
 *|   `count`, `allowed` and `suggested`, which says whether harrow offers the message for `allowed_failures`
 *| @option messages object = absent -- the numbers of messages: `all`, `clients`, `servers`, `all_per_op` and
 *|   `servers_per_op`
 *| @option nodes integer -- the number of nodes
 *| @option services any = absent -- the services of an application
 *| @option spares integer = absent -- the number of spare slots
 *| @option byzantine table = absent -- if nodes lied or had twins: their number `nodes`, and the number `tolerated`
 *| @option regions any[] -- the regions of the cluster
 *| @option hosts any = absent -- with `--hosts`: the machines
 *| @option links any = absent -- with `--hosts`: the links between the machines
 *| @option faults integer -- the number of faults
 *| @option changes object[] = absent -- the membership changes, each with `what`, `start`, `time`, `outcome` and
 *|   `reason`
 *| @option lost_files object[] -- what the nodes' disks lost, each with its `time` and `node`
 *| @option findings object[] -- what the simulated kernel noticed, such as an unsupported system call, each with
 *|   `kind`, `program` and `what`
 *| @option repeatable boolean -- false in real time, or if a finding says that the run is not repeatable
 *| @option repeats object = absent -- with `--repeat`: the number of `runs`, whether they had the `same_hash`, and the
 *|   first `difference`
 *| @option virtual_seconds seconds -- the length of the run in simulated time
 *| @option wall_seconds seconds -- the real time that the run took
 *| @option cpu_seconds object = absent -- for third-party programs in simulated time: the real CPU time of each
 *|   program and of `harrow`
 *| @option kernel_cpu_seconds seconds = absent -- the part of harrow's CPU time that its simulated kernel took
 *| @option events integer -- the number of events
 *| @option trace_hash string -- the hash of the trace, in hexadecimal
 *| @option report string -- the path of the report, or null
 *| @option notes object[] -- the notes about the run, as in `notes-json`
 *| @option replay string -- the command that runs this seed again
 *| @option version string -- the release of harrow */
void run_result_json(const struct run_result *r, const struct run_options *o, struct buffer *out) {
    char *replay = run_replay_command(o);
    json_t *root = json_object();
    json_object_set_new(root, "run", json_text(r->run_id));
    json_object_set_new(root, "scenario", json_text(o->scenario_name));
    json_object_set_new(root, "target", json_text(o->target->spec));
    if (r->programs) json_object_set(root, "programs", r->programs);
    json_object_set_new(root, "world", json_text(world_names[o->world]));
    json_object_set_new(root, "seed", json_integer((json_int_t)o->seed));
    json_object_set_new(root, "mutant", json_text_or_null(o->mutant));
    json_object_set_new(root, "verdict", json_text(verdict_name(r->verdict)));
    json_object_set_new(root, "why", json_text(r->why));
    json_add_cause(root, r->verdict == VERDICT_INVALID ? r->cause : nullptr);
    const struct check_result *deciding = run_deciding_check(r);
    if (deciding) json_add_location(root, deciding->lies_in, deciding->seen_through);
    json_object_set_new(root, "checks", run_checks_json(r->checks, r->checks_count));
    json_object_set_new(root, "ops",
                        json_pack("{s:I, s:I, s:I}", "ok", (json_int_t)r->ops_ok, "fail", (json_int_t)r->ops_fail,
                                  "info", (json_int_t)r->ops_info));
    json_object_set_new(root, "failures", failures_json(&r->failures));
    if (r->test_failures) json_object_set(root, "test_failures", r->test_failures);
    if (r->messages.clients) json_object_set_new(root, "messages", messages_json(r));
    json_object_set_new(root, "nodes", json_integer(r->nodes));
    if (r->services) json_object_set(root, "services", r->services);
    if (r->spares) json_object_set_new(root, "spares", json_integer(r->spares));
    if (r->byzantine)
        json_object_set_new(
            root, "byzantine",
            json_pack("{s:i, s:i}", "nodes", (int)mask_count(r->byzantine), "tolerated", (int)r->byzantine_max));
    json_object_set_new(root, "regions", regions_json(&r->regions, r->nodes + r->spares));
    if (r->hosts) json_object_set(root, "hosts", r->hosts);
    if (r->links) json_object_set(root, "links", r->links);
    json_object_set_new(root, "faults", json_integer((json_int_t)r->faults));
    if (r->changes) json_object_set(root, "changes", r->changes);
    json_object_set_new(root, "lost_files", r->lost_files ? json_incref(r->lost_files) : json_array());
    json_object_set_new(root, "findings", r->findings ? json_incref(r->findings) : json_array());
    json_object_set_new(
        root, "repeatable",
        json_boolean(!world_is_real_time(o->world) && !findings_first(r->findings, FINDING_NOT_REPEATABLE)));
    json_object_set_new(root, "virtual_seconds", json_real(r->virtual_seconds));
    json_object_set_new(root, "wall_seconds", json_real(r->wall_seconds));
    if (r->cpu) cpu_add_json(root, r->cpu);
    json_object_set_new(root, "events", json_integer((json_int_t)r->events));
    json_object_set_new(root, "trace_hash", json_sprintf("%016lx", r->trace_hash));
    json_object_set_new(root, "report", json_text_or_null(r->report_path));
    json_object_set_new(root, "notes", notes_json(&r->notes));
    json_object_set_new(root, "replay", json_text(replay));
    json_object_set_new(root, "version", json_text(HARROW_VERSION));
    char *text = shorten_json_numbers(json_dumps(root, JSON_INDENT(2)));
    buffer_append(out, text, strlen(text));
    free(text);
    json_decref(root);
    free(replay);
}

/* Returns whether the console prints the word unchanged, and on one line. */
static bool prints_as_it_is(const char *word) {
    struct buffer printed = {};
    console_escape(bytes_str(word), &printed);
    bool same = printed.size == strlen(word) && !strpbrk(word, "\t\n");
    buffer_free(&printed);
    return same;
}

void run_add_option(struct buffer *out, const char *option, const char *word) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./=:,+@%";
    if (*word && word[strspn(word, plain)] == 0) {
        buffer_printf(out, " %s %s", option, word);
        return;
    }
    bool escapes = !prints_as_it_is(word);
    buffer_printf(out, escapes ? " %s $'" : " %s '", option);
    for (; *word; word++) {
        if (escapes && (*word < ' ' || *word > '~' || strchr("'\\#", *word)))
            buffer_printf(out, "\\%03o", (uint8_t)*word);
        else if (*word == '\'')
            buffer_printf(out, "'\\''");
        else
            buffer_append(out, word, 1);
    }
    buffer_printf(out, "'");
}

/* Appends the options that follow the seed to `out`, and returns the buffer's whole text. */
static char *add_settings(const struct run_options *o, struct buffer *out) {
    if (o->time_ns) buffer_seconds(out, " --time ", o->time_ns);
    if (o->mutant && *o->mutant) run_add_option(out, "--mutant", o->mutant);
    for (size_t i = 0; i < o->sets_count; i++) {
        char *pair = xformat("%s=%s", o->sets[i].key, o->sets[i].value);
        run_add_option(out, "--set", pair);
        free(pair);
    }
    for (int k = 0, n = 0; k < FAULT_KINDS; k++)
        if (o->without & (1u << k)) buffer_printf(out, "%s%s", n++ ? "," : " --without ", fault_kinds[k].name);
    if (o->hosts.names) run_add_option(out, "--hosts", o->hosts.names);
    if (o->hosts.connect) run_add_option(out, "--connect", o->hosts.connect);
    if (o->hosts.links) run_add_option(out, "--links", o->hosts.links);
    if (!o->invariants) buffer_printf(out, " --no-invariants");
    if (o->fail_fast) buffer_printf(out, " --fail-fast");
    if (o->output.pcap) buffer_printf(out, " --pcap");
    if (o->output.pcap && o->output.pcap_snap_bytes) buffer_printf(out, " --pcap-snap %u", o->output.pcap_snap_bytes);
    if (o->output.record) buffer_printf(out, " --record");
    buffer_append(out, "", 1);
    return (char *)out->data;
}

char *run_settings(const struct run_options *o) {
    return add_settings(o, &(struct buffer){});
}

/* Returns a command line up to its seed. */
static struct buffer begin_command(const char *command, const struct run_options *o, const char *option,
                                   const char *targets) {
    struct buffer out = {};
    char *scenario = script_argument(o->scenario_name, o->scenario_text);
    buffer_printf(&out, "harrow");
    run_add_option(&out, command, scenario);
    free(scenario);
    run_add_option(&out, option, targets);
    if (o->world != WORLD_SIM) run_add_option(&out, "--world", world_names[o->world]);
    return out;
}

char *run_replay_command(const struct run_options *o) {
    struct buffer out = begin_command("run", o, "--target", o->target->spec);
    buffer_printf(&out, " --seed %lu", o->seed);
    return add_settings(o, &out);
}

char *compare_command(struct run_options o, const char *targets, uint64_t last_seed) {
    struct buffer out = begin_command("compare", &o, "--targets", targets);
    o.mutant = "";
    buffer_printf(&out, " --seeds %lu..%lu", o.seed, last_seed);
    if (o.warmup_ns) buffer_seconds(&out, " --warmup ", o.warmup_ns);
    return add_settings(&o, &out);
}

void run_result_free(struct run_result *r) {
    run_checks_free(r->checks, r->checks_count);
    free(r->why);
    free(r->outages);
    story_free(&r->story);
    failures_free(&r->failures);
    json_decref(r->lost_files);
    json_decref(r->findings);
    json_decref(r->test_failures);
    json_decref(r->cpu);
    notes_free(&r->notes);
    json_decref(r->changes);
    json_decref(r->programs);
    json_decref(r->services);
    json_decref(r->hosts);
    json_decref(r->links);
    *r = (struct run_result){};
}

static bool is_kind(const json_t *finding, enum finding_kind kind) {
    return strcmp(json_text_at(finding, "kind"), history_finding_names[kind]) == 0;
}

json_t *findings_json(const struct history *h) {
    json_t *array = json_array();
    for (uint32_t i = 0; i < h->samples_count; i++) {
        json_t *finding = h->samples[i].kind == SAMPLE_FINDING
                              ? json_loads(history_text(h, h->samples[i].text), 0, nullptr)
                              : nullptr;
        if (finding) json_array_append_new(array, finding);
    }
    return array;
}

const json_t *findings_first(const json_t *findings, enum finding_kind kind) {
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (is_kind(json_array_get(findings, i), kind)) return json_array_get(findings, i);
    return nullptr;
}

/* A finding of one run has a node and a time; one of many runs has seeds instead. */
void finding_describe(const json_t *finding, struct buffer *out) {
    json_int_t count = json_integer_at(finding, "count"), seeds = json_integer_at(finding, "seeds");
    buffer_printf(out, "%s", json_text_at(finding, "program"));
    if (json_object_get(finding, "starting"))
        buffer_printf(out, " on %s, before all nodes were ready", json_text_at(finding, "node"));
    else if (!seeds)
        buffer_printf(out, " on %s at %.3f s", json_text_at(finding, "node"), json_number_at(finding, "time"));
    buffer_printf(out, ": %s", json_text_at(finding, "what"));
    if (json_object_get(finding, "delay"))
        buffer_printf(out, ", so harrow skipped %.3g s, at most %.3g ms at a time", json_number_at(finding, "delay"),
                      1e3 * json_number_at(finding, "longest_hold"));
    if (seeds) buffer_printf(out, " (seed %lld", json_integer_at(finding, "seed"));
    if (seeds > 1) buffer_printf(out, " and %lld more", seeds - 1);
    if (seeds) buffer_printf(out, ")");
    if (count > 1 && !json_object_get(finding, "delay")) buffer_printf(out, " (%lld times)", count);
}

/* Unsupported calls are harmless in most runs, so each program gets only one line for all of them. */
static void describe_unsupported(const json_t *findings, struct buffer *out) {
    json_t *programs = json_object(), *finding, *calls;
    const char *program;
    size_t i;
    json_array_foreach(findings, i, finding) {
        if (!is_kind(finding, FINDING_UNSUPPORTED)) continue;
        program = json_text_at(finding, "program");
        const char *known = json_text_at(programs, program);
        json_object_set_new(programs, program,
                            json_sprintf("%s%s%s", known, *known ? ", " : "", json_text_at(finding, "what")));
    }
    json_object_foreach(programs, program, calls) {
        buffer_printf(out, "    unsupported calls of %s: %s\n", program, json_string_value(calls));
    }
    json_decref(programs);
}

void findings_describe(const json_t *findings, struct buffer *out) {
    describe_unsupported(findings, out);
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        if (is_kind(finding, FINDING_UNSUPPORTED)) continue;
        buffer_printf(out, "    %s: ", json_text_at(finding, "kind"));
        finding_describe(finding, out);
        buffer_printf(out, "\n");
    }
}
