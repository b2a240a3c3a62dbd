/* Writes a plan as a scenario file. If the plan needs Lua code of the original scenario, the file contains that
 * scenario and replaces some of its fields. */
#include "harness/search/internal.h"

#include <unistd.h>

#include "harness/search/shrink/lua_values.h"

#include "base/lua/bundle.h"
#include "base/paths.h"

#define ORIGINAL_BEGIN "local scenario = (function()\n"
#define ORIGINAL_END "end)()\n\n"
#define CHANGES_BEGIN "local changes = {"
#define OPERATIONS_BEGIN "  operations = {"
#define PACED_NS_MAX (600 * NS_PER_S) /* a longer delay stands for "never", and may be at the limit of its field */

/* The arguments of a task are JSON, which is easier to read in single quotes. */
static void put_text_field(struct buffer *out, const char *text) {
    put_quoted(out, "", bytes_str(text), strchr(text, '"') ? '\'' : '"');
}

static void put_time(struct buffer *out, const struct plan *p, const char *before, uint64_t ns) {
    buffer_seconds(out, before, ns);
    if (p->varies_pace && ns) buffer_printf(out, " * pace");
}

/* The name of a service stands for all its nodes. Other nodes and the endpoints of clients have only numbers. */
static void put_nodes(struct buffer *out, const struct services *all, const char *before, uint32_t mask) {
    buffer_printf(out, "%s{", before);
    while (mask) {
        uint32_t node = (uint32_t)__builtin_ctz(mask);
        const struct service *s = service_of_node(all, node);
        bool is_whole = s && !(s->nodes & ~mask);
        if (s)
            put_string(out, " ", bytes_str(is_whole ? s->name : services_node_name(all, node).text));
        else
            buffer_printf(out, " %u", node + 1);
        mask &= ~(is_whole ? s->nodes : 1u << node);
        buffer_printf(out, mask ? "," : " ");
    }
    buffer_printf(out, "}");
}

static bool links_match(const uint32_t *links, uint32_t from, uint32_t to, bool both_ways) {
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++)
        if (links[i] != (((from >> i & 1 ? to : 0) | (both_ways && to >> i & 1 ? from : 0)) & ~(1u << i))) return false;
    return true;
}

static void put_named_links(struct buffer *out, const struct services *services, const uint32_t *links,
                            uint32_t senders) {
    buffer_printf(out, ", links = {");
    EACH_PLACE(sender, senders) {
        if (service_of_node(services, sender))
            put_string(out, " [", bytes_str(services_node_name(services, sender).text));
        else
            buffer_printf(out, " [%u", sender + 1);
        put_nodes(out, services, "] = ", links[sender]);
        buffer_printf(out, senders >> sender > 1 ? "," : " }");
    }
}

/* Returns the selector for these nodes of an event, or NULL if the plan has none for them. */
static const char *role_of(const struct plan *p, const struct journal_event *e, uint32_t mask) {
    uint32_t all = first_nodes(p->world.nodes), there = e->moment[0] ? 1u << e->moment_node : 0;
    if (!p->uses_roles || mask & ~all) return nullptr;
    if (mask == all) return "all";
    if (there)
        return mask == there ? "there" : mask == (all & ~there) ? "others" : mask_count(mask) == 1 ? "peer" : nullptr;
    if (e->leader == NODE_NONE) return nullptr;
    uint32_t leader = 1u << e->leader;
    return mask == leader            ? "leader"
           : mask == (all & ~leader) ? "followers"
           : mask_count(mask) == 1   ? "follower"
                                     : nullptr;
}

/* Writes the two ends of a link fault as roles, if both have one. A random follower and the rest of the cluster are
 * "follower" and "all", since no node has a link to itself. */
static bool put_roles(struct buffer *out, const struct plan *p, const struct journal_event *e, uint32_t from,
                      uint32_t to, bool both_ways) {
    const char *sender = role_of(p, e, from), *receiver = role_of(p, e, to);
    bool is_split = (from ^ to) == first_nodes(p->world.nodes);
    if (is_split && sender && !receiver) receiver = "all";
    if (is_split && receiver && !sender) sender = "all";
    if (!sender || !receiver || strcmp(sender, receiver) == 0) return false;
    buffer_printf(out, both_ways ? ", between = { \"%s\", \"%s\" }" : ", from = \"%s\", to = \"%s\"", sender, receiver);
    return true;
}

static void put_links(struct buffer *out, const struct plan *p, const struct services *services,
                      const struct journal_event *e) {
    const uint32_t *links = e->spec.links;
    uint32_t from = 0, to = 0, all = first_nodes(p->world.nodes);
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) {
        from |= (uint32_t)(links[i] != 0) << i;
        to |= links[i];
    }
    uint32_t side = from ? links[__builtin_ctz(from)] : 0;
    if (links_match(links, all, all, false)) return;
    if (links_match(links, from & ~side, side, true)) {
        if (put_roles(out, p, e, from & ~side, side, true)) return;
        put_nodes(out, services, ", between = { ", from & ~side);
        put_nodes(out, services, ", ", side);
        buffer_printf(out, " }");
    } else if (links_match(links, from, to, false)) {
        if (put_roles(out, p, e, from, to, false)) return;
        put_nodes(out, services, ", from = ", from);
        put_nodes(out, services, ", to = ", to);
    } else if (services->count) {
        put_named_links(out, services, links, from);
    } else {
        for (uint32_t i = 0; from >> i; i++) put_nodes(out, nullptr, i ? ", " : ", links = { ", links[i]);
        buffer_printf(out, " }");
    }
}

static void put_field(struct buffer *out, const struct plan *p, const struct fault_field *row,
                      const struct fault_spec *spec) {
    int64_t value = fault_field_get(row, spec);
    if (value == 0) return;
    buffer_printf(out, ", %s = ", row->name);
    switch (row->unit) {
    case FAULT_SWITCH:
    case FAULT_MOMENT: buffer_printf(out, "true"); break;
    case FAULT_SHARE: buffer_seconds(out, "", (uint64_t)value * (NS_PER_S / PPM)); break;
    case FAULT_SECONDS:
        if ((uint64_t)value <= PACED_NS_MAX)
            put_time(out, p, "", (uint64_t)value);
        else
            buffer_seconds(out, "", (uint64_t)value);
        break;
    case FAULT_OFFSET: buffer_seconds(out, value < 0 ? "-" : "", (uint64_t)labs(value)); break;
    case FAULT_NODES: put_nodes(out, nullptr, "", (uint32_t)value); break;
    case FAULT_TEXT: put_text_field(out, (const char *)spec + row->offset); break;
    default: buffer_printf(out, "%ld", value);
    }
}

static void put_event(struct buffer *out, const struct plan *p, const struct journal_event *e) {
    const struct services *services = &p->origin->options.target->services;
    buffer_printf(out, "    { \"%s\"", e->transfer ? "transfer" : fault_kinds[e->spec.kind].name);
    put_time(out, p, ", at = ", e->at_ns);
    if (e->moment[0]) {
        put_string(out, ", when = ", bytes_str(e->moment));
        if (services->count)
            put_nodes(out, services, ", on = ", 1u << e->moment_node);
        else if (!p->uses_roles)
            buffer_printf(out, ", on = %u", e->moment_node + 1u);
    }
    if (e->lasts_ns != UINT64_MAX) put_time(out, p, ", lasts = ", e->lasts_ns);
    EACH_FAULT_FIELD(row) put_field(out, p, row, &e->spec);
    if (e->transfer)
        buffer_printf(out, ", to = %d", __builtin_ctz(e->spec.nodes) + 1);
    else if (e->spec.kind == FAULT_LINK)
        put_links(out, p, services, e);
    else if (role_of(p, e, e->spec.nodes))
        buffer_printf(out, ", nodes = \"%s\"", role_of(p, e, e->spec.nodes));
    else if (e->spec.kind != FAULT_MEMBERS)
        put_nodes(out, services, ", nodes = ", e->spec.nodes);
    buffer_printf(out, " },\n");
}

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
    buffer_printf(out, OPERATIONS_BEGIN "%s", p->ops_count ? "\n" : "");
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

/* Returns the scenario to embed. If the original file is itself the output of plan_write, and this plan replaces all
 * its changes, returns only the scenario embedded in that file. So a file does not grow each time it is shrunk. */
static struct bytes scenario_to_embed(const struct plan *p) {
    const char *text = p->origin->text, *begin = strstr(text, ORIGINAL_BEGIN), *end = nullptr;
    for (const char *at = begin; at && (at = strstr(at + 1, ORIGINAL_END CHANGES_BEGIN));) end = at;
    if (!end || !p->has_timeline || (!p->has_ops && strstr(end, OPERATIONS_BEGIN))) return bytes_str(text);
    begin += strlen(ORIGINAL_BEGIN);
    return bytes_of(begin, (size_t)(end - begin));
}

static void embed_scenario(struct buffer *out, struct bytes text) {
    (void)lua_source(&text, nullptr);
    buffer_printf(out, ORIGINAL_BEGIN);
    put_without_pragmas(out, text);
    buffer_printf(out, ORIGINAL_END);
}

static struct run_options run_options_for(const struct plan *p, bool standalone) {
    struct run_options o = p->origin->options;
    o.generated = nullptr;                  /* the plan's text has it */
    o.revealed = (struct revealed_needs){}; /* and this, too */
    o.seed = p->seed;
    o.time_ns = standalone ? 0 : p->time_ns;
    o.sets = p->origin->sets;
    o.sets_count = standalone ? p->origin->has_known_bugs : p->origin->sets_count;
    if (p->has_timeline) o.without = 0;
    return o;
}

/* Writes a field that is true by default unless the operations are listed. An embedded scenario may have set it. */
static void put_switch(struct buffer *out, const struct plan *p, enum setting_id id, bool value) {
    if (value == p->has_ops || (!plan_is_standalone(p) && p->origin->scenario->settings[id]))
        buffer_printf(out, "  %s = %s,\n", script_settings[id].name, value ? "true" : "false");
}

/* Scrapes are events of a run, so a failure may not repeat without them. */
static void put_metrics(struct buffer *out, const struct metrics_request *m) {
    if (!m->count) return;
    for (uint32_t i = 0; i < m->count; i++) put_string(out, i ? ", " : "  metrics = { ", bytes_str(m->selectors[i]));
    buffer_seconds(out, ", interval = ", m->interval_ns);
    buffer_printf(out, " },\n");
}

/* An embedded scenario may be a regression test itself, whose rate says nothing about this file. */
static void put_regression(struct buffer *out, const struct plan *p) {
    const struct regression *r = p->regression;
    if (!r && !plan_is_standalone(p) && p->origin->scenario->regression.cause)
        buffer_printf(out, "  regression = false,\n");
    if (!r) return;
    put_string(out, "  regression = {\n    cause = ", bytes_str(r->cause));
    put_string(out, ",\n    check = ", bytes_str(r->check));
    if (r->tried) buffer_printf(out, ", failed = %u, tried = %u", r->failed, r->tried);
    buffer_printf(out, ", seeds = %u%s,\n  },\n", r->seeds, r->is_weak ? ", weak = true, inconclusive = true" : "");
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

/* The new file is not in the directory of the original scenario. A regression test moves with its project, so it gets a
 * relative path. */
static void put_check_directory(struct buffer *out, const struct plan *p) {
    const char *directory = p->origin->scenario->check_directory;
    if (!directory) return;
    char *base = p->test_path ? absolute_folder_of(p->test_path) : nullptr, *inside = xformat("%s/.", directory);
    char *path = base ? relative_path(base, inside) : xstrdup(inside);
    size_t size = strlen(path);
    put_string(out, "  directory = ", bytes_of(path, size > strlen("/.") ? size - strlen("/.") : size));
    buffer_printf(out, ",\n");
    free(path);
    free(inside);
    free(base);
}

static void put_pragma(struct buffer *out, const struct plan *p, struct run_options o) {
    char *target = pinned_target(p);
    o.target = target_named(target);
    pragma_write(&o, p->origin->script, out);
    free(target);
}

struct run_options plan_write(const struct plan *p, struct buffer *out) {
    bool standalone = plan_is_standalone(p);
    struct run_options o = run_options_for(p, standalone);
    const char *slots = p->world.twins ? "twins" : "spares";
    put_pragma(out, p, o);
    if (p->varies_pace) buffer_printf(out, "local pace = between(%g, %g)\n", PACE_MIN, PACE_MAX);
    if (standalone) {
        buffer_printf(out, "return {\n");
        put_regression(out, p);
        buffer_printf(out, "  nodes = %u", plan_founders(p));
        if (p->world.spares) buffer_printf(out, ", %s = %u", slots, p->world.spares);
        buffer_printf(out, ", clients = %u", p->world.clients);
        put_time(out, p, ", time = ", p->time_ns);
        buffer_seconds(out, ", settle = ", p->origin->scenario->settle_ns);
    } else {
        embed_scenario(out, scenario_to_embed(p));
    }
    buffer_printf(out, "%s min_ops = 1%s,\n", standalone ? "," : CHANGES_BEGIN "\n ",
                  p->world.stable ? ", stable = true" : "");
    if (!standalone) put_regression(out, p);
    if (!standalone) put_check_directory(out, p);
    if (!standalone)
        buffer_printf(out, "  %s = %u,\n", slots, p->world.spares); /* the default depends on the nemeses */
    if (!standalone && p->origin->scenario->needs & NEEDS_DISKS && !o.target->runs_in_process)
        buffer_printf(out, "  disk_faults = true,\n");
    if (!standalone && p->origin->scenario->needs & NEEDS_NAMES) buffer_printf(out, "  name_faults = true,\n");
    put_switch(out, p, SETTING_EXTRA_READS, p->world.extra_reads);
    put_switch(out, p, SETTING_PRECONNECT, p->world.preconnect);
    if (p->settings.count || (p->settings.given && !standalone)) put_target_settings(out, &p->settings);
    if (standalone) {
        if (p->world.early_faults) buffer_printf(out, "  wait_for_ready = false,\n");
        if (p->origin->scenario->early_stop) buffer_printf(out, "  early_stop = true,\n");
        put_settings(out, "cluster", &p->world);
        put_settings(out, "client", &p->world);
        put_settings(out, "network", &p->world);
        put_metrics(out, &p->world.metrics);
        put_workload(out, p);
        if (!p->has_ops) put_surges(out, &p->origin->scenario->surges); /* listed operations have their times */
        if (failed_scenario_check(p->origin)) put_check(out, failed_scenario_check(p->origin));
    }
    if (p->has_ops) put_ops(out, p);
    if (p->has_timeline) buffer_printf(out, "  nemesis = %s", p->events_count ? "timeline {\n" : "{},\n");
    for (uint32_t i = 0; i < p->events_count; i++) put_event(out, p, &p->events[i]);
    buffer_printf(out, "%s}\n", p->events_count ? "  },\n" : "");
    if (!standalone && p->regression && p->origin->scenario->expectations_count)
        buffer_printf(out, "scenario.expect = nil -- or the failure would count as a success\n");
    if (!standalone)
        buffer_printf(out, "for field, value in pairs(changes) do scenario[field] = value end\nreturn scenario\n");
    o.scenario_text = bytes_of(out->data, out->size);
    return o;
}
