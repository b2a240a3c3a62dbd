/* Stores and loads facts as compressed JSON. The checksum of gzip shows a damaged file, and the size of the history
 * shows a file that belongs to another run. */
#include "harness/run/facts/store.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "harness/run/facts/collect.h"

/* Raise this when a field changes its meaning, or when the judge needs a new field for which zero is wrong. */
#define FACTS_FORMAT 1

static const struct field scope_fields[] = {
    {FIELD(fault_scope, nodes, AS_NODES)},
    {FIELD_ARRAY(fault_scope, links, AS_NODES), .by_node = true},
    {FIELD(fault_scope, lingers_ns, AS_INTEGER)},
    {FIELD(fault_scope, queues, AS_FLAG)},
    {FIELD(fault_scope, pauses, AS_FLAG)},
    {FIELD(fault_scope, destroys, AS_FLAG)},
    {FIELD(fault_scope, cuts, AS_FLAG)},
    {FIELD(fault_scope, changes_members, AS_FLAG)},
    {FIELD(fault_scope, severity, AS_INTEGER)},
    {FIELD(fault_scope, disk_delay_ns, AS_INTEGER)},
    {FIELD(fault_scope, continues, AS_FLAG)},
    {FIELD(fault_scope, crashes, AS_FLAG)},
    {FIELD(fault_scope, kind, AS_INTEGER), .below = FAULT_KINDS},
    {FIELD(fault_scope, filters, AS_FLAG)},
    {},
};
static const struct field lateness_fields[] = {
    {FIELD_LIST(lateness, start_ns, count, AS_INTEGER)},
    {FIELD(lateness, cause, AS_STRING)},
    {FIELD(lateness, cure, AS_STRING)},
    {},
};
static const struct field service_fields[] = {
    {FIELD(service, name, AS_TEXT)},         {FIELD(service, nodes, AS_NODES)},
    {FIELD(service, needs, AS_NODES)},       {FIELD(service, unneeded, AS_NODES)},
    {FIELD(service, log_rules, AS_INTEGER)}, {FIELD(service, serves, AS_FLAG)},
    {FIELD(service, once, AS_FLAG)},         {FIELD(service, spared, AS_FLAG)},
    {FIELD(service, is_suite, AS_FLAG)},     {FIELD(service, is_shipped, AS_FLAG)},
    {FIELD(service, is_stock, AS_FLAG)},     {FIELD(service, has_leader, AS_FLAG)},
    {FIELD(service, from_zero, AS_FLAG)},    {FIELD(service, may_exit, AS_FLAG)},
    {FIELD(service, restarts, AS_FLAG)},     {0},
};
static const struct field application_fields[] = {
    {FIELD_ARRAY(services, list, AS_OBJECT), service_fields},
    {FIELD(services, count, AS_INTEGER), .below = MEMBERS_MAX + 1},
    {},
};
const struct field facts_fields[] = {
    {FIELD_PER_FAULT(facts, scopes, AS_OBJECT), scope_fields},
    {FIELD(facts, nodes, AS_INTEGER), .below = NODES_MAX + 1},
    {FIELD(facts, endpoints, AS_INTEGER), .below = ENDPOINTS_MAX + 1},
    {FIELD(facts, end_ns, AS_INTEGER)},
    {FIELD(facts, workload_end_ns, AS_INTEGER)},
    {FIELD(facts, late, AS_OBJECT), lateness_fields},
    {FIELD(facts, application, AS_OBJECT), application_fields},
    {FIELD(facts, setup, AS_OBJECT), setup_facts_fields},
    {FIELD(facts, service, AS_OBJECT), service_facts_fields},
    {FIELD(facts, nemeses, AS_OBJECT), nemesis_facts_fields},
    {FIELD(facts, load, AS_OBJECT), load_facts_fields},
    {FIELD(facts, tests, AS_OBJECT), test_facts_fields},
    {FIELD(facts, exits, AS_OBJECT), exit_facts_fields},
    {FIELD(facts, states, AS_OBJECT), state_facts_fields},
    {FIELD(facts, recovery, AS_OBJECT), recovery_facts_fields},
    {},
};

static json_t *history_size(const struct history *h) {
    return json_pack("{s:I, s:I, s:I}", "operations", (json_int_t)h->count, "faults", (json_int_t)h->faults_count,
                     "samples", (json_int_t)h->samples_count);
}

static int write_part(const char *text, size_t size, void *file) {
    return gzfwrite(text, 1, size, file) == size ? 0 : -1;
}

int facts_store(const struct facts *f, const char *path, struct error *e) {
    gzFile file = gzopen(path, "wbe1");
    if (!file) return error_set(e, "cannot write %s: %s", path, strerror(errno));
    json_t *root = json_pack("{s:i, s:o, s:o}", "format", FACTS_FORMAT, "history", history_size(f->history), "facts",
                             fields_to_json(facts_fields, f, f->history));
    int failed = json_dump_callback(root, write_part, file, JSON_COMPACT);
    if (gzclose(file) != Z_OK || failed) failed = error_set(e, "cannot write %s: %s", path, strerror(errno));
    if (failed) unlink(path);
    json_decref(root);
    return failed;
}

static size_t read_part(void *text, size_t size, void *file) {
    return gzfread(text, 1, size, file);
}

/* Checks the references that the tables cannot express. */
static const char *wrong_reference(const struct facts *f) {
    const struct service_facts *s = &f->service;
    for (size_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].op >= f->history->count) return "requests";
    for (size_t i = 0; i < s->last_calls_count; i++)
        if (s->last_calls[i].op >= f->history->count) return "last_calls";
    for (size_t i = 0; i < s->recoveries_count; i++)
        if (s->recoveries[i].node >= f->nodes) return "recoveries";
    for (uint32_t i = 0; i < s->declared.count; i++)
        if ((s->declared.groups[i].nodes | s->declared.groups[i].voters) >> f->nodes) return "declared";
    for (size_t i = 0; i < s->tries_count; i++)
        if (s->tries[i].request >= s->requests_count) return "tries";
    for (size_t i = 0; i < s->roles_count; i++)
        if (s->roles[i].node >= f->nodes) return "roles";
    EACH_SERVICE(service, &f->application)
        if (!service->nodes || service->nodes >> f->nodes) return "application";
    const struct node_states *states = &f->states.reported;
    for (size_t i = 0; i < states->count; i++)
        if ((size_t)states->list[i].peers_first + states->list[i].peers_count > states->peers_count) return "states";
    if (!nemesis_log_is_sound(&f->nemeses.log, f->history->faults_count)) return "nemeses";
    for (size_t i = 0; i < f->setup.checks_count; i++) {
        const struct scenario_check *k = &f->setup.checks[i];
        if (!k->name || (k->kind == CHECK_NAMED && !(k->model && checker_find(k->model)))) return "checks";
    }
    for (size_t i = 0; i < f->setup.settings.unapplied_count; i++)
        if (!f->setup.settings.unapplied[i].why) return "unapplied";
    return f->nodes == 0 || f->endpoints < f->nodes ? "nodes" : nullptr;
}

/* Gives ids to the causes that 0.6.0 has stored, and to those that its target file called known. */
static void convert_wordings(struct facts *f) {
    struct early_violation *early = &f->setup.early;
    if (early->anomaly && !early->cause) {
        struct cause_text id = cause_of_wording(show("early: %s", early->anomaly).text);
        const char *kind = id.text + strlen("early/");
        if (cause_title(id.text)) early->cause = arena_copy(&f->arena, kind, strlen(kind) + 1);
    }

    const struct known_causes *known = &f->setup.target.known;
    for (size_t i = 0; i < known->count; i++) {
        const char **text = &known->items[i].text;
        if (!*text) continue;
        struct cause_text id = cause_of_wording(*text);
        if (cause_title(id.text) == cause_rows[CAUSE_FAILED].title) continue; /* any detail could name such a check */
        *text = arena_copy(&f->arena, id.text, strlen(id.text) + 1);
    }
}

static int facts_from_json(const char *path, const json_t *root, struct history *h, struct facts *f, struct error *e) {
    json_int_t format = json_integer_at(root, "format");
    if (format != FACTS_FORMAT)
        return error_set(e, "%s has format %lld, and this harrow reads format %d", path, format, FACTS_FORMAT);

    json_t *size = history_size(h);
    bool fits = json_equal(size, json_object_get(root, "history"));
    json_decref(size);
    if (!fits) return error_set(e, "%s belongs to another history than the stored one", path);

    const char *wrong = fields_from_json(facts_fields, json_object_get(root, "facts"), f, h, &f->arena);
    if (!wrong) wrong = wrong_reference(f);
    if (wrong) return error_set(e, "%s is damaged: \"%s\" has an impossible value", path, wrong);

    convert_wordings(f);
    /* `recovers` needs the tries of a third-party system. A run of 0.4.0 may have them only in its history. */
    if (!f->setup.target.bundled && !f->service.tries_count && h->tries_count) collect_tries(f);
    return 0;
}

int facts_load(const char *path, struct history *h, struct facts *f, struct error *e) {
    *f = (struct facts){.history = h};
    gzFile file = gzopen(path, "rbe");
    if (!file) return error_set(e, "cannot read %s: %s", path, strerror(errno));
    json_t *root = json_load_callback(read_part, file, 0, nullptr);
    int status;
    gzerror(file, &status);
    gzclose(file);
    int failed = root && status == Z_OK ? facts_from_json(path, root, h, f, e) : error_set(e, "%s is damaged", path);
    if (failed) arena_free(&f->arena);
    json_decref(root);
    return failed;
}
