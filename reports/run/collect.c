/* Collects what the page of a run or of a checked history shows, and has page.lua write it. */
#include <dirent.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/cluster/node_names.h"
#include "base/json.h"
#include "base/program_output.h"
#include "history/failures.h"
#include "history/member_samples.h"
#include "history/rundb/metrics.h"
#include "reports/render.h"
#include "reports/run/run.h"

#define CHECK_OPS_MAX 300u /* of one check; the counterexample of a short history may have all its 256 */
#define EXAMPLES_MAX 3u    /* operations that stand for an outage */
#define SECONDS_MAX 1e10   /* a greater time is damaged, even as a date */
#define ROUNDING_S 1e-5    /* of a time in explanation.json */
#define POINTS_MAX 20000u  /* of the nodes' metrics; they take about 400 kB */
#define NO_SPAN ((struct span){UINT64_MAX, 0})

static void put(json_t *object, const char *key, json_t *value) {
    json_object_set_new(object, key, value);
}

static json_t *interned_text(const struct history *h, uint32_t id) {
    struct bytes text = history_text_bytes(h, id);
    return text.size ? json_stringn_nocheck((const char *)text.data, text.size) : json_null();
}

static void span_widen(struct span *s, double time_s) {
    if (!(time_s >= 0 && time_s < SECONDS_MAX)) return;
    uint64_t ns = (uint64_t)(time_s * 1e9 + 0.5);
    if (ns < s->start_ns) s->start_ns = ns;
    if (ns > s->end_ns) s->end_ns = ns;
}

/* The operations of an outage are mere examples. An invariant names neither operations nor times, and ends the run at
 * once. */
static struct span failure_span(const struct run_view *v, double visible_s) {
    const struct check_result *c = v->culprit;
    struct span s = c && c->has_period ? (struct span){c->from_ns, c->to_ns} : NO_SPAN;
    for (uint32_t i = 0; c && !c->has_period && i < c->ops_count; i++) {
        if (c->ops[i] >= v->h->count) continue;
        uint64_t complete_ns = v->h->complete_ns[c->ops[i]];
        span_widen(&s, ns_to_seconds(v->h->invoke_ns[c->ops[i]]));
        if (complete_ns != UINT64_MAX) span_widen(&s, ns_to_seconds(complete_ns));
    }
    if (s.start_ns == UINT64_MAX && visible_s > 0) span_widen(&s, visible_s);
    if (s.end_ns > v->end_ns) s.end_ns = v->end_ns;
    return s.start_ns <= s.end_ns ? s : (struct span){v->end_ns, v->end_ns};
}

static struct run_view view_of(const struct report_input *in, const json_t *explanation) {
    struct run_view v = {.in = in, .h = in->history};
    for (size_t i = 0; i < in->checks_count; i++) {
        const struct check_result *c = &in->checks[i];
        if (c->verdict != VERDICT_VALID && (!v.culprit || c->verdict > v.culprit->verdict)) v.culprit = c;
        if (c->verdict == VERDICT_UNKNOWN && !c->not_exercised && v.culprit->not_exercised) v.culprit = c;
    }
    struct span all = {0, history_end_ns(v.h)};
    struct outage outage;
    /* A failure that stops the run also ends its faults. They must not seem to have ended before it. */
    double visible_s = json_number_at(explanation, "visible");
    if (fabs(visible_s - ns_to_seconds(all.end_ns)) < ROUNDING_S) visible_s = ns_to_seconds(all.end_ns);
    span_widen(&all, visible_s);
    if (v.culprit && v.culprit->has_period) {
        v.is_outage = v.culprit->from_ns < v.culprit->to_ns;
        span_widen(&all, ns_to_seconds(v.culprit->to_ns)); /* the test of a recovery comes after the history */
    }
    for (size_t i = 0; i < in->checks_count; i++)
        if (outage_of(&in->checks[i], &outage)) span_widen(&all, ns_to_seconds(outage.wait.end_ns));
    v.end_ns = all.end_ns;
    v.shown = in->span.end_ns ? in->span : all;
    v.failure = failure_span(&v, visible_s);
    if (v.culprit && outage_of(v.culprit, &outage)) {
        v.failure = outage.wait;
        v.is_outage = true;
    } else if (v.culprit && has_diagnosis(v.culprit)) {
        const struct diagnosis *d = &v.culprit->diagnosis;
        uint64_t end_ns = MIN(d->to_ns + (d->trouble == TROUBLE_LOW_RATE ? 0 : d->miss_ns), v.end_ns);
        v.failure = (struct span){MIN(d->from_ns, end_ns), end_ns}; /* the last request takes that long to miss */
        v.is_outage = true;
    }
    return v;
}

static json_t *value_json(const struct history *h, struct value v) {
    struct buffer text = {};
    history_value_print(h, v, &text);
    return raw_text(text_finish(&text));
}

static void access_add(json_t *all, const struct history *h, uint32_t op, const char *f, json_t *key, struct value v) {
    bool adds = is_word_of("append add broadcast", f);
    bool reads = is_word_of("r read", f) && h->status[op] == OP_OK && !value_is_scalar(v);
    if (adds || reads)
        json_array_append_new(all, json_pack("{ss sO so}", "f", f, "key", key, adds ? "adds" : "list",
                                             reads && v.kind == VALUE_NIL ? json_string("[]") : value_json(h, v)));
    json_decref(key);
}

/* Returns what the operation added to lists and sets, and what it read of them; see elements.lua. */
static json_t *accesses_json(const struct history *h, uint32_t op) {
    json_t *all = json_array();
    struct value steps = h->status[op] == OP_OK && h->result[op].kind == VALUE_LIST ? h->result[op] : h->argument[op];
    access_add(all, h, op, history_function_name(h, h->f[op]), interned_text(h, h->key[op]),
               h->f[op] == OP_READ ? h->result[op] : h->argument[op]);
    for (uint32_t i = 0; h->f[op] == OP_TXN && steps.kind == VALUE_LIST && i < steps.size; i++) {
        struct value step = h->pool[steps.first + i];
        if (step.kind != VALUE_LIST || step.size != 3 || h->pool[step.first].kind != VALUE_STRING) continue;
        const struct value *parts = &h->pool[step.first];
        access_add(all, h, op, history_text(h, parts[0].string), value_json(h, parts[1]), parts[2]);
    }
    return all;
}

/* Returns the result as a list if it is one or two integers, and otherwise an empty list. */
static json_t *numbers_json(const struct history *h, struct value result) {
    bool is_pair = result.kind == VALUE_LIST && result.size == 2;
    const struct value *v = is_pair ? &h->pool[result.first] : &result;
    if (v[0].kind != VALUE_INT || (is_pair && v[1].kind != VALUE_INT)) return json_array();
    return is_pair ? json_pack("[II]", (json_int_t)v[0].integer, (json_int_t)v[1].integer)
                   : json_pack("[I]", (json_int_t)v[0].integer);
}

/* Returns a reference to the operation's object in `ops`, which has one for each number; or NULL if there is no such
 * operation. */
static json_t *op_json(json_t *ops, const struct history *h, uint32_t op) {
    if (op >= h->count) return nullptr;
    const char *key = text_printf("%u", op);
    if (json_object_get(ops, key)) return json_incref(json_object_get(ops, key));
    struct buffer text = {};
    op_print_briefly(h, op, &text);
    struct bytes kept = text_keep(&text);
    json_t *o = json_pack("{sI ss si ss so so sb sb sf s[]}", "id", (json_int_t)op, "client", client_of_op(h, op).text,
                          "node", node_number(h->node[op]), "status", history_status_names[h->status[op]], "text",
                          json_stringn_nocheck((const char *)kept.data, kept.size), "error",
                          interned_text(h, h->error[op]), "final", h->final_phase[op], "extra", h->extra[op], "start",
                          ns_to_seconds(h->invoke_ns[op]), "tries");
    if (h->complete_ns[op] != UINT64_MAX) put(o, "stop", json_real(ns_to_seconds(h->complete_ns[op])));
    put(o, "f", raw_text(history_function_name(h, h->f[op])));
    put(o, "key", interned_text(h, h->key[op]));
    put(o, "numbers", numbers_json(h, h->result[op]));
    put(o, "accesses", accesses_json(h, op));
    json_object_set(ops, key, o);
    return o;
}

/* Earlier releases stored the first node that was asked, and not the last. A client program may name none. */
static void set_last_nodes(json_t *ops, const struct history *h) {
    for (uint32_t i = 0; json_object_size(ops) && i < h->tries_count; i++) {
        char key[16];
        snprintf(key, sizeof key, "%u", h->tries[i].op);
        json_t *o = json_object_get(ops, key);
        if (o && h->tries[i].outcome != TRY_SESSION) put(o, "node", json_integer(node_number(h->tries[i].node)));
    }
}

static json_t *steps_json(json_t *ops, const struct history *h, const struct picture_step *steps, uint32_t count) {
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(
            list, json_pack("{so so}", "op", op_json(ops, h, steps[i].op), "text", raw_text(steps[i].text)));
    return list;
}

static json_t *picture_json(json_t *ops, const struct history *h, const struct picture *p) {
    json_t *orders = json_array(), *edges = json_array(), *transactions = json_array();
    for (uint32_t i = 0; i < p->transactions_count; i++)
        json_array_append_new(transactions, op_json(ops, h, p->transactions[i]));
    for (uint32_t i = 0; i < p->orders_count; i++) {
        const struct picture_order *o = &p->orders[i];
        json_array_append_new(orders, json_pack("{so so}", "steps", steps_json(ops, h, o->steps, o->steps_count),
                                                "left", steps_json(ops, h, o->left, o->left_count)));
    }
    for (uint32_t i = 0; i < p->edges_count; i++) {
        const struct picture_edge *e = &p->edges[i];
        json_array_append_new(edges, json_pack("{so sI ss so}", "from", op_json(ops, h, e->from), "to",
                                               (json_int_t)e->to, "kind", e->kind, "text", raw_text(e->text)));
    }
    return json_pack("{so so sb so so so}", "initial", raw_text(p->initial), "orders", orders, "orders_cut",
                     p->orders_cut, "edges", edges, "transactions", transactions, "conclusion",
                     raw_text(p->conclusion));
}

static const char *title_of(const struct check_result *c) {
    return cause_title(*c->crash ? c->crash : text_printf("/%s", c->cause));
}

static json_t *check_json(json_t *ops, const struct history *h, const struct check_result *c) {
    json_t *offending = json_array();
    for (uint32_t i = 0; i < c->ops_count && json_array_size(offending) < CHECK_OPS_MAX; i++)
        json_array_append_new(offending, op_json(ops, h, c->ops[i]));
    json_t *o = json_pack("{so ss so so so sb sb so sI so*}", "name", raw_text(text_or(c->name, "unnamed")), "verdict",
                          verdict_name(c->verdict), "detail", raw_text(text_or(c->detail, "")), "explanation",
                          raw_text(text_or(c->explanation, nullptr)), "consistency", raw_text(c->consistency),
                          "is_custom", c->is_custom, "has_period", c->has_period, "ops", offending, "ops_count",
                          (json_int_t)c->ops_count, "picture", c->picture ? picture_json(ops, h, c->picture) : nullptr);
    const struct checker *model = c->is_custom || !c->name ? nullptr : checker_find(c->name);
    put(o, "model", raw_text(model ? model->name : nullptr));
    put(o, "promise", raw_text(builtin_checks[builtin_of(c)].promise));
    put(o, "has_time",
        json_boolean(c->has_period || json_array_size(offending) || has_diagnosis(c) || check_has(c, TRAIT_ENDS_RUN)));
    put(o, "shows_output", json_boolean(check_has(c, TRAIT_SHOWS_OUTPUT)));
    put(o, "title", raw_text(title_of(c)));
    put(o, "is_stale_read", json_boolean(strcmp(c->cause, cause_rows[CAUSE_STALE_READ].id) == 0));
    put(o, "caveats", raw_text(text_or(c->caveats, nullptr)));
    put(o, "rule", raw_text(text_or(c->rule, nullptr)));
    put(o, "not_exercised", json_boolean(c->not_exercised));
    put(o, "is_statistical", json_boolean(is_statistical(&c->diagnosis)));
    put(o, "counted",
        json_pack("{sf sf sb}", "start", ns_to_seconds(c->from_ns), "stop", ns_to_seconds(c->to_ns), "is_later_part",
                  c->diagnosis.overdue_ns > 0));
    put(o, "lies_in", json_integer(c->lies_in));
    put(o, "seen_through", json_integer(c->seen_through));
    put(o, "nodes", json_array());
    EACH_PLACE(node, c->nodes) json_array_append_new(json_object_get(o, "nodes"), json_integer(node + 1));
    return o;
}

/* Returns a few operations without success, spread over the time of the failure. */
static json_t *examples_json(json_t *ops, const struct run_view *v) {
    const struct history *h = v->h;
    json_t *examples = json_array();
    uint64_t next_ns = v->failure.start_ns, step_ns = (v->failure.end_ns - next_ns) / EXAMPLES_MAX + 1;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < v->failure.end_ns; op++) {
        if (h->status[op] == OP_OK || h->extra[op] || h->invoke_ns[op] < next_ns) continue;
        json_array_append_new(examples, op_json(ops, h, op));
        next_ns = h->invoke_ns[op] + step_ns;
    }
    return examples;
}

/* Returns what was logged about a node just before it went down, or NO_STRING. A later line is not the cause. */
static uint32_t why_down(const struct history *h, uint32_t down) {
    enum { NEAR = 8 }; /* samples */
    const struct sample *s = &h->samples[down];
    for (uint32_t i = down; i-- > 0 && i + NEAR >= down;) {
        const struct sample *log = &h->samples[i];
        bool is_near = log->time_ns + NS_PER_MS > s->time_ns && log->time_ns < s->time_ns + NS_PER_MS;
        if (log->kind == SAMPLE_LOG && log->node == s->node && is_near) return log->text;
    }
    return NO_STRING;
}

/* The nodes' states, and what the worlds noted. lists.c has the log lines, and series.c the applied indexes. */
static json_t *samples_json(const struct history *h) {
    json_t *samples = json_array();
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind == SAMPLE_LOG || s->kind == SAMPLE_APPLIED) continue;
        struct bytes text = history_text_bytes(h, s->text);
        struct members m;
        json_t *value = history_sample_members(h, s, &m)
                            ? json_pack("{si si si}", "voter", m.voters, "outgoing", m.outgoing, "learner", m.learners)
                            : json_loadb((const char *)text.data, text.size, 0, nullptr);
        json_array_append_new(samples,
                              json_pack("{ss sf si ss* sI so so so*}", "kind", history_sample_names[s->kind], "time",
                                        ns_to_seconds(s->time_ns), "node", node_number(s->node), "role",
                                        s->kind == SAMPLE_ROLE ? history_role_names[s->role] : nullptr, "term",
                                        (json_int_t)s->term, "text", interned_text(h, s->text), "logged",
                                        interned_text(h, s->kind == SAMPLE_NODE_DOWN ? why_down(h, i) : NO_STRING),
                                        "value", value));
    }
    return samples;
}

/* What both kinds of page need. */
static json_t *common_json(const struct run_view *v, uint32_t places) {
    const struct report_input *in = v->in;
    json_t *ops = json_object(), *checks = json_array();
    for (size_t i = 0; i < in->checks_count; i++) {
        json_t *check = check_json(ops, v->h, &in->checks[i]);
        put(check, "outage", outage_json(v->h, &in->checks[i], places));
        put(check, "diagnosis", diagnosis_json(v->h, &in->checks[i], places));
        json_array_append_new(checks, check);
    }
    json_t *data = json_pack("{so so so sI sI sb sf sf sf s{sf sf sb}}", "checks", checks, "samples",
                             samples_json(v->h), "faults", faults_json(v->h, places, v->end_ns), "nodes",
                             (json_int_t)in->nodes, "ops_count", (json_int_t)v->h->count, "untimed", v->h->untimed,
                             "duration", ns_to_seconds(v->end_ns), "start", ns_to_seconds(v->shown.start_ns), "stop",
                             ns_to_seconds(v->shown.end_ns), "failure", "start", ns_to_seconds(v->failure.start_ns),
                             "stop", ns_to_seconds(v->failure.end_ns), "is_outage", v->is_outage);
    if (v->culprit) put(data, "culprit", json_integer(v->culprit - in->checks + 1));
    if (v->is_outage && !v->culprit->ops_count && !is_statistical(&v->culprit->diagnosis))
        put(data, "examples", examples_json(ops, v));
    set_last_nodes(ops, v->h);
    json_decref(ops);
    return data;
}

static json_t *run_json(const struct report_input *in) {
    const struct run_info *r = in->run;
    const char *const texts[][2] = {
        {"id", r->run},
        {"scenario", r->scenario},
        {"path", r->scenario_path},
        {"source", r->scenario_text},
        {"doc", in->doc},
        {"target", r->target},
        {"world", r->world},
        {"mutant", r->mutant},
        {"seed", text_printf("%" PRIu64, r->seed)},
        {"trace_hash", text_printf("%016" PRIx64, r->trace_hash)},
        {"verdict", r->verdict},
        {"detail", r->detail},
        {"started", r->started_at},
        {"command", in->replay_command},
    };
    json_t *run = json_pack("{sf sf sI sb}", "wall_seconds", r->wall_seconds, "seconds", r->virtual_seconds, "events",
                            (json_int_t)r->events, "real_time", world_is_real_time(world_named(r->world)));
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        put(run, texts[i][0], raw_text(text_or(texts[i][1], nullptr)));
    return run;
}

static json_t *reasons_json(const struct failures *f, enum op_status status, uint64_t total) {
    struct buffer text = {};
    if (total) failures_explain(f, status, total, &text);
    bool is_expected = false;
    for (size_t i = 0; i < f->count; i++)
        is_expected |= f->items[i].status == status && f->items[i].is_expected && f->items[i].count == total;
    return json_pack("{sI so sb}", "count", (json_int_t)total, "why", raw_text(total ? text_finish(&text) : nullptr),
                     "is_expected", is_expected);
}

static json_t *outcomes_json(const struct history *h) {
    uint64_t counts[4] = {}, extra = 0;
    for (uint32_t i = 0; i < h->count; i++) {
        counts[h->status[i]] += !h->extra[i];
        extra += h->extra[i];
    }
    struct failures why;
    failures_find(h, FUNCTION_NONE, &why);
    json_t *outcomes =
        json_pack("{sI sI sI so so}", "extra", (json_int_t)extra, "ok", (json_int_t)counts[OP_OK], "pending",
                  (json_int_t)counts[OP_PENDING], "fail", reasons_json(&why, OP_FAIL, counts[OP_FAIL]), "info",
                  reasons_json(&why, OP_INFO, counts[OP_INFO] + counts[OP_PENDING]));
    failures_free(&why);
    return outcomes;
}

static json_t *files_json(const char *folder) {
    struct dirent **entries = nullptr;
    json_t *files = json_array();
    int count = scandir(folder, &entries, nullptr, alphasort);
    for (int i = 0; i < count; i++) {
        struct stat about;
        const char *name = entries[i]->d_name;
        if (stat(text_printf("%s/%s", folder, name), &about) == 0 && (S_ISREG(about.st_mode) || S_ISDIR(about.st_mode)))
            json_array_append_new(files, json_pack("{so so*}", "name", raw_text(name), "size",
                                                   S_ISREG(about.st_mode) ? json_integer(about.st_size) : nullptr));
        free(entries[i]);
    }
    free(entries);
    return files;
}

static json_t *program_texts(const char *folder) {
    json_t *programs = json_load_file(text_printf("%s/versions.json", folder), 0, nullptr), *texts = json_array();
    for (size_t i = 0; i < json_array_size(programs); i++)
        json_array_append_new(texts, json_text(program_text(json_array_get(programs, i)).text));
    json_decref(programs);
    return texts;
}

/* An outage or a missed limit has a diagnosis instead, and its operations are mere examples. */
static bool can_follow(const struct run_view *v) {
    const struct check_result *c = v->culprit;
    if (!c || c->verdict != VERDICT_INVALID || has_diagnosis(c) || outage_of(c, nullptr)) return false;
    return c->ops_count ? !v->is_outage : c->has_period || check_has(c, TRAIT_ENDS_RUN);
}

/* What both the page and the terminal need of a run. With logs, it follows the requests of the culprit. */
static json_t *cluster_json(const struct run_view *v, const struct logs *logs) {
    json_t *options = json_loads(text_or(v->in->run->options_json, "{}"), 0, nullptr);
    uint32_t places = v->in->nodes + (uint32_t)json_integer_at(options, "spares");
    json_t *data = common_json(v, MIN(places, FAULT_ENDPOINTS_MAX));
    put(data, "options", options);
    if (!logs || !can_follow(v)) return data;
    const json_t *culprit = json_array_get(json_object_get(data, "checks"), (size_t)(v->culprit - v->in->checks));
    put(data, "node_touches", requests_follow(v, places, logs, json_object_get(culprit, "ops")));
    return data;
}

json_t *outages_json(const struct report_input *in) {
    for (size_t i = 0; i < in->checks_count; i++) {
        if (!outage_of(&in->checks[i], nullptr) && !has_diagnosis(&in->checks[i])) continue;
        struct run_view v = view_of(in, nullptr);
        return cluster_json(&v, nullptr);
    }
    return nullptr;
}

json_t *story_json(const struct report_input *in) {
    struct run_view v = view_of(in, nullptr);
    if (!v.culprit || v.culprit->verdict != VERDICT_INVALID) return nullptr;
    if (check_has(v.culprit, TRAIT_ENDS_RUN)) {
        json_t *end = json_pack("{sf}", "visible", in->run->virtual_seconds);
        v = view_of(in, end);
        json_decref(end);
    }
    struct logs logs = {};
    char folder[PATH_MAX];
    if (v.culprit->ops_count && in->rundb &&
        rundb_run_folder(in->rundb, in->run->run, folder, sizeof folder, &(struct error){}) == 0)
        logs_load(&logs, folder, v.h);
    json_t *data = cluster_json(&v, &logs);
    logs_free(&logs);
    if (!has_diagnosis(v.culprit)) return data;

    /* The reason has these words with the bare name of the fault. */
    struct buffer bare = {};
    const struct diagnosis *d = &v.culprit->diagnosis;
    (d->misses ? diagnosis_print_misses : diagnosis_print_onset)(d, (struct fault_names){v.h}, &bare);
    put(data, "bare_diagnosis", raw_text(text_finish(&bare)));
    return data;
}

static json_t *page_json(const struct report_input *in) {
    json_t *explanation = json_load_file(text_printf("%s/" EXPLANATION_FILE, in->folder), 0, nullptr);
    struct run_view v = view_of(in, explanation);
    struct logs logs = {};
    /* The page of a span is in a subfolder of the run's. */
    logs_load(&logs, text_printf(in->span.end_ns ? "%s/.." : "%s", in->folder), v.h);
    json_t *data = cluster_json(&v, &logs);
    if (v.culprit) put(data, "hints", log_hints_json(&v, &logs, explanation));
    put(data, "lists", lists_json(&v, &logs));
    put(data, "run", run_json(in));
    put(data, "faults_recorded", json_integer(v.h->faults_count));
    put(data, "explanation", explanation);
    put(data, "notes", json_load_file(text_printf("%s/notes.json", in->folder), 0, nullptr));
    put(data, "programs", program_texts(in->folder));
    put(data, "changes", history_changes(v.h));
    put(data, "outcomes", outcomes_json(v.h));
    put(data, "latency", latency_summary(in));
    put(data, "plots", plots_json(&v));
    if (in->rundb)
        put(data, "metrics", rundb_metrics_json(in->rundb, in->run->run, v.shown.start_ns, v.shown.end_ns, POINTS_MAX));
    put(data, "plot_timeout_ms", in->plot_timeout_ms ? json_integer(in->plot_timeout_ms) : nullptr);
    put(data, "is_span", json_boolean(in->span.end_ns));
    put(data, "folder", raw_text(in->folder));
    logs_free(&logs);
    return data;
}

int report_html(const struct report_input *in, char *path, size_t path_size, struct error *warning, struct error *e) {
    assert(in->run && in->history && in->folder && path_size > 0);
    if (warning) warning->text[0] = 0;
    if ((size_t)snprintf(path, path_size, "%s/report.html", in->folder) >= path_size) {
        path[0] = 0;
        return error_set(e, "the path %s/report.html is too long", in->folder);
    }
    json_t *data = page_json(in);
    const char *why = text_or(render_text("run.plots.save", data), nullptr);
    bool has_data = json_array_size(json_object_get(json_object_get(data, "plots"), "blocks"));
    if (why && has_data) error_set(warning, "plots are missing from %s: %.300s", path, why);
    put(data, "plots_missing", raw_text(why));
    put(data, "files", files_json(in->folder));
    int failed = render_file("run.page.of_run", data, path, nullptr, e);
    if (failed) path[0] = 0;
    json_decref(data);
    texts_free();
    return failed;
}

int report_counterexample(const char *path, const char *name, const struct history *h, const struct check_result *r,
                          struct error *e) {
    const struct report_input in = {.history = h, .checks = r, .checks_count = 1};
    struct run_view v = view_of(&in, nullptr);
    json_t *data = common_json(&v, FAULT_ENDPOINTS_MAX);
    put(data, "name", raw_text(name));
    int failed = render_file("run.page.of_history", data, path, nullptr, e);
    json_decref(data);
    texts_free();
    return failed;
}
