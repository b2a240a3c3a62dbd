/* Writes a plan as a scenario file with one table. source.c says where that gets the Lua code of the original. */
#include "harness/search/shrink/text.h"

#include <unistd.h>

#include "harness/search/shrink/lua_values.h"

#include "base/paths.h"

/* Returns the name of an operation in a scenario, which may differ from the name that the history records. */
static const char *operation_name(const struct plan *p, uint32_t op) {
    uint16_t recorded = p->origin->history->f[op];
    for (uint16_t f = 0; f < OP_CUSTOM; f++)
        if (known_operations[f].recorded == recorded && runner_has_sent(p->origin->runner, f))
            return known_operations[f].name;
    return history_function_name(p->origin->history, recorded);
}

static void put_ops(struct buffer *out, const struct plan *p) {
    const struct history *h = p->origin->history;
    struct map64 numbers = {};
    buffer_printf(out, "  operations = {%s", p->ops_count ? "\n" : "");
    for (const struct plan_op *op = p->ops; op < plan_ops_end(p); op++) {
        put_time(out, p, "    { at = ", op->at_ns);
        buffer_printf(out, ", client = %u", op->client + 1);
        put_string(out, ", f = ", bytes_str(operation_name(p, op->op)));
        if (op->key != NO_STRING) put_string(out, ", key = ", history_text_bytes(h, op->key));
        if (h->argument[op->op].kind != VALUE_NIL)
            put_value(out, ", value = ", h, h->argument[op->op], p->renumbered ? &numbers : nullptr);
        buffer_printf(out, " },\n");
    }
    buffer_printf(out, "%s},\n", p->ops_count ? "  " : "");
    map64_free(&numbers);
}

/* Writes the options that matter only if the workload makes the operations itself. */
static void put_load(struct buffer *out, const struct workload_config *c) {
    if (c->think_ns)
        buffer_seconds(out, ", think = ", c->think_ns);
    else
        buffer_printf(out, ", rate = %.15g", c->rate_hz_milli / 1000.0);
    if (c->values) buffer_printf(out, ", values = %u", c->values);
    if (c->value_bytes) buffer_printf(out, ", value_bytes = %u", c->value_bytes);
    if (c->steps) buffer_printf(out, ", steps = %u", c->steps);
    const char *before = ", mix = { ";
    for (uint16_t f = 0; f < OP_CUSTOM; f++) {
        if (!c->weights[f]) continue;
        const char *name = known_operations[f].name;
        buffer_printf(out, strchr(name, '-') ? "%s[\"%s\"] = %u" : "%s%s = %u", before, name, c->weights[f]);
        before = ", ";
    }
    if (strcmp(before, ", ") == 0) buffer_printf(out, " }");
}

/* Writes the workload, with only as many keys as the operations use, because the final reads read every key. */
static void put_workload(struct buffer *out, const struct plan *p) {
    const struct scenario *k = p->origin->scenario;
    const struct workload_config *c = k->workload_config;
    unsigned long keys = 1;
    for (const struct plan_op *op = p->ops; c && op < plan_ops_end(p); op++) {
        unsigned long key =
            op->key == NO_STRING ? 0 : strtoul(history_text(p->origin->history, op->key) + 1, nullptr, 10);
        if (key >= keys) keys = key + 1;
    }
    const struct target *t = p->origin->options.target;
    bool has_registers = !t->maelstrom_workloads && target_supports(t, "read") && target_supports(t, "write");
    if (p->has_ops && p->ops_count == 0 && has_registers) {
        buffer_printf(out, "  workload = register { keys = 1 },\n");
    } else if (c) {
        buffer_printf(out, "  workload = %s { keys = %lu%s", workload_kinds[c->kind].name, keys,
                      c->registers ? ", lists = false" : "");
        if (p->has_steady_load) put_load(out, c);
        buffer_printf(out, " },\n");
    } else {
        buffer_printf(out, "  workload = %s,\n", k->workload_source);
    }
}

static void put_surges(struct buffer *out, const struct surges *all) {
    for (uint32_t i = 0; i < all->count; i++) {
        buffer_seconds(out, i ? ", { from = " : "  surge = { { from = ", all->items[i].from_ns);
        if (all->items[i].to_ns != UINT64_MAX) buffer_seconds(out, ", to = ", all->items[i].to_ns);
        buffer_printf(out, ", factor = %.15g }", all->items[i].factor);
    }
    if (all->count) buffer_printf(out, " },\n");
}

/* Returns the check that failed if the scenario lists it explicitly, or else NULL. */
static const struct scenario_check *failed_scenario_check(const struct plan_origin *origin) {
    const struct scenario *k = origin->scenario;
    for (size_t i = 0; i < k->checks_count && k->own_checks; i++)
        if (strcmp(k->checks[i].name, origin->check) == 0) return &k->checks[i];
    return nullptr;
}

static void put_check(struct buffer *out, const struct scenario_check *c) {
    buffer_printf(out, "  checks = { %s(", c->kind == CHECK_NAMED ? "check" : "linearizable");
    if (*c->model) put_string(out, "", bytes_str(c->model));
    if (c->consistency) buffer_printf(out, ", { consistency = \"%s\" }", c->consistency);
    buffer_printf(out, ") },\n");
}

static void put_regions(struct buffer *out, const struct world_config *w) {
    const struct regions *r = &w->regions;
    for (uint32_t i = 0; i < r->count; i++) put_string(out, i ? ", " : "{ names = { ", bytes_str(r->name[i]));
    for (uint32_t i = 0; i < w->nodes; i++)
        buffer_printf(out, "%s%u", i ? ", " : " }, placement = { ", r->of_node[i] + 1u);
    for (uint32_t i = 0; r->weighted && i < r->count; i++) {
        put_string(out, i ? ", [" : " },\n    clients = { [", bytes_str(r->name[i]));
        buffer_printf(out, "] = %u", r->clients[i]);
    }
    for (uint32_t from = 0; from < r->count; from++)
        for (uint32_t to = 0; to < r->count; to++)
            buffer_seconds(out, to ? ", " : from ? " }, { " : " }, rtt = { { ", 2 * r->one_way_ns[from][to]);
    buffer_printf(out, " } } }");
}

static bool differs(enum setting_id id, const struct world_config *w) {
    return !setting_is_default(&script_settings[id], w);
}

static bool must_write(enum setting_id id, const struct world_config *w) {
    switch (id) {
    case SETTING_REGIONS: return w->regions.count;
    case SETTING_LATENCY: /* the default of the jitter depends on the latency */
    case SETTING_JITTER: return differs(SETTING_LATENCY, w) || differs(SETTING_JITTER, w);
    case SETTING_ELECTION_TIMEOUT: /* a third-party system gets even the default timeouts only if one is named */
        return differs(id, w) || (w->timeouts_given && !differs(SETTING_HEARTBEAT, w));
    default: return differs(id, w);
    }
}

static void put_setting(struct buffer *out, const struct setting_row *row, const struct world_config *w) {
    uint64_t value = setting_get(row, w);
    buffer_printf(out, ", %s = ", row->name);
    switch (row->form) {
    case FORM_SWITCH: buffer_printf(out, value ? "true" : "false"); break;
    case FORM_CHOICE: put_string(out, "", bytes_str(row->choices[value])); break;
    case FORM_SECONDS:
    case FORM_WRITEBACK: buffer_seconds(out, "", value); break;
    case FORM_COST: buffer_printf(out, "%.15g", (double)value / 1e12); break;
    case FORM_PINNED: buffer_printf(out, w->clients_stay_on_side ? "\"side\"" : "true"); break;
    case FORM_REGIONS: put_regions(out, w); break;
    case FORM_SYNC:
        buffer_seconds(out, "{ ", w->sync_min_ns);
        buffer_seconds(out, ", ", w->sync_max_ns);
        buffer_printf(out, " }");
        break;
    default: buffer_printf(out, "%lu", value);
    }
}

/* Writes the settings of one table of the scenario that do not have their defaults. */
static void put_settings(struct buffer *out, const char *table, const struct world_config *w) {
    struct buffer fields = {}; /* each begins with a comma */
    EACH_SETTING(row)
        if (setting_is_in(row, table) && must_write(row->id, w)) put_setting(&fields, row, w);
    if (fields.size) buffer_printf(out, "  %s = {%.*s },\n", table, (int)fields.size - 1, fields.data + 1);
    buffer_free(&fields);
}

/* Writes each name in brackets, since it may be a keyword of Lua. */
static void put_target_settings(struct buffer *out, const struct target_settings *settings) {
    buffer_printf(out, "  settings = {");
    for (uint32_t i = 0; i < settings->count; i++) {
        put_string(out, i ? ", [" : " [", bytes_str(settings->items[i].key));
        put_string(out, "] = ", bytes_str(settings->items[i].value));
    }
    buffer_printf(out, "%s},\n", settings->count ? " " : "");
}

bool plan_is_standalone(const struct plan *p) {
    const struct scenario *k = p->origin->scenario;
    const struct scenario_check *c = failed_scenario_check(p->origin);
    return p->has_timeline && (k->workload_source || (k->workload_config && (p->has_ops || p->has_steady_load))) &&
           (!c || c->kind == CHECK_NAMED || c->kind == CHECK_LINEARIZABLE);
}

static struct run_options run_options_for(const struct plan *p, bool standalone) {
    struct run_options o = p->origin->options;
    o.generated = nullptr;                  /* the plan's text has it */
    o.revealed = (struct revealed_needs){}; /* and this, too */
    o.seed = p->seed;
    o.time_ns = 0;
    o.sets = p->origin->sets;
    o.sets_count = standalone ? p->origin->has_known_bugs : p->origin->sets_count;
    if (p->has_timeline) o.without = 0;
    return o;
}

/* Writes a field that is true by default unless the operations are listed. The original scenario may have set it. */
static void put_switch(struct buffer *out, const struct plan *p, enum setting_id id, bool value) {
    const struct scenario *k = p->origin->scenario;
    if (value == p->has_ops || (!plan_is_standalone(p) && (k->settings[id] || k->lists_operations)))
        put_short_field(out, "%s = %s", script_settings[id].name, value ? "true" : "false");
}

/* Scrapes are events of a run, so a failure may not repeat without them. */
static void put_metrics(struct buffer *out, const struct metrics_request *m) {
    if (!m->count) return;
    for (uint32_t i = 0; i < m->count; i++) put_string(out, i ? ", " : "  metrics = { ", bytes_str(m->selectors[i]));
    buffer_seconds(out, ", interval = ", m->interval_ns);
    buffer_printf(out, " },\n");
}

static void put_regression(struct buffer *out, const struct regression *r) {
    struct buffer cause = {}, rest = {};
    put_quoted(&cause, "cause = ", bytes_str(r->cause), strchr(r->cause, '"') ? '\'' : '"');
    put_string(&rest, "check = ", bytes_str(r->check));
    if (r->tried) buffer_printf(&rest, ", failed = %u, tried = %u", r->failed, r->tried);
    buffer_printf(&rest, ", seeds = %u%s", r->seeds, r->is_weak ? ", weak = true, inconclusive = true" : "");
    bool fits = cause.size + rest.size + strlen("  regression = { ,  },") <= LINE_COLUMNS;
    buffer_printf(out, "  regression = { %s,%s%s },\n", buffer_text(&cause), fits ? " " : "\n    ", buffer_text(&rest));
    buffer_free(&cause);
    buffer_free(&rest);
}

/* Appends a part of a target's spec. If that is the path of a file, it is made relative to the test's directory. A file
 * in another tree, such as /opt, does not move with the test. */
static void put_path(struct buffer *out, const char *directory, const char *part, bool is_path) {
    char *own = is_path && directory ? absolute_folder_of(part) : nullptr;
    char *relative = own ? relative_path(directory, part) : nullptr;
    bool is_near = own && (*part != '/' || strncmp(own, directory, strcspn(directory + 1, "/") + 2) == 0);
    if (is_near && access(part, F_OK) == 0)
        buffer_printf(out, HERE "/%s", relative);
    else
        buffer_printf(out, "%s", part);
    free(own);
    free(relative);
}

/* Returns the target for the pragma, which the caller frees. Its file, `bin` and `image` can be paths. */
static char *pinned_target(const struct plan *p) {
    const char *given = p->origin->options.target->spec, *spec = target_reachable_spec(given);
    char *directory = p->test_path ? absolute_folder_of(p->test_path) : nullptr;
    struct buffer out = {};
    for (const char *at = spec; *at; at += *at == ':') {
        size_t size = third_party_name_size(at), key_size = at == spec ? 0 : strcspn(at, "=") + 1;
        char *key = xformat("%.*s", (int)key_size, at), *value = xformat("%.*s", (int)(size - key_size), at + key_size);
        bool takes_path = strcmp(key, "bin=") == 0 || strcmp(key, "image=") == 0;
        buffer_printf(&out, "%s%s", *key ? ":" : "", key);
        put_path(&out, directory, value, *key ? takes_path && strchr(value, '/') : target_of(spec)->has_own_folder);
        free(key);
        free(value);
        at += size;
    }
    free(directory);
    if (!strpbrk(buffer_text(&out), " \t\r\n")) return (char *)out.data;
    buffer_free(&out);
    return xstrdup(given); /* a pragma cannot quote */
}

static void put_pragma(struct buffer *out, const struct plan *p, struct run_options o) {
    char *target = pinned_target(p);
    o.target = target_named(target);
    pragma_write(&o, p->origin->script, out);
    free(target);
}

static void put_time_field(struct buffer *out, const struct plan *p, const char *before, uint64_t ns) {
    struct buffer field = {};
    if (p)
        put_time(&field, p, before, ns);
    else
        buffer_seconds(&field, before, ns);
    put_short_field(out, "%s", buffer_text(&field));
    buffer_free(&field);
}

/* Writes the numbers and switches. What the original scenario would derive from its nemeses must be explicit. */
static void put_short_fields(struct buffer *out, const struct plan *p, bool standalone) {
    const struct scenario *k = p->origin->scenario;
    if (standalone) put_short_field(out, "nodes = %u", plan_founders(p));
    if (p->world.spares || (!standalone && k->needs & (NEEDS_MEMBERS | NEEDS_TWINS)))
        put_short_field(out, "%s = %u", p->world.twins ? "twins" : "spares", p->world.spares);
    if (standalone) put_short_field(out, "clients = %u", p->world.clients);
    put_time_field(out, p, "time = ", p->time_ns);
    if (standalone || k->drawn_faults) put_time_field(out, nullptr, "settle = ", k->settle_ns);
    put_short_field(out, "min_ops = 1");
    if (p->world.stable) put_short_field(out, "stable = true");

    if (!standalone && k->needs & NEEDS_DISKS && !p->origin->options.target->runs_in_process)
        put_short_field(out, "disk_faults = true");
    if (!standalone && k->needs & NEEDS_NAMES) put_short_field(out, "name_faults = true");
    put_switch(out, p, SETTING_EXTRA_READS, p->world.extra_reads);
    put_switch(out, p, SETTING_PRECONNECT, p->world.preconnect);
    if (standalone && p->world.early_faults) put_short_field(out, "wait_for_ready = false");
    if (standalone && k->early_stop) put_short_field(out, "early_stop = true");
}

static void put_cluster_and_workload(struct buffer *out, const struct plan *p) {
    put_settings(out, "cluster", &p->world);
    put_settings(out, "client", &p->world);
    put_settings(out, "network", &p->world);
    put_metrics(out, &p->world.metrics);
    put_workload(out, p);
    if (!p->has_ops) put_surges(out, &p->origin->scenario->surges); /* listed operations have their times */
    if (failed_scenario_check(p->origin)) put_check(out, failed_scenario_check(p->origin));
}

struct run_options plan_write(const struct plan *p, struct buffer *out) {
    bool standalone = plan_is_standalone(p);
    struct run_options o = run_options_for(p, standalone);
    struct plan_parts parts = {};
    if (p->varies_pace)
        buffer_printf(&parts.locals, "local pace = between(%.1f, %.1f)\n", p->keeps_lengths ? 1 : PACE_MIN, PACE_MAX);
    if (p->regression) put_regression(&parts.first, p->regression);
    put_short_fields(&parts.short_fields, p, standalone);
    if (p->settings.count || (p->settings.given && !standalone)) put_target_settings(&parts.tables, &p->settings);
    if (standalone) put_cluster_and_workload(&parts.tables, p);
    if (p->has_ops) put_ops(&parts.lists, p);
    if (p->has_timeline) put_timeline(&parts.lists, p);
    if (!standalone) plan_source_add(p, &parts);

    put_pragma(out, p, o);
    buffer_printf(out, "%s%sreturn {\n%s%s\n%s%s}\n%s", buffer_text(&parts.code), buffer_text(&parts.locals),
                  buffer_text(&parts.first), buffer_text(&parts.short_fields), buffer_text(&parts.tables),
                  buffer_text(&parts.lists), buffer_text(&parts.copy));
    struct buffer *all[] = {&parts.code,   &parts.locals, &parts.first, &parts.short_fields,
                            &parts.tables, &parts.lists,  &parts.copy};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) buffer_free(all[i]);
    o.scenario_text = bytes_of(out->data, out->size);
    return o;
}
