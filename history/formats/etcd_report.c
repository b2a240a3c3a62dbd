/* Reads a report of etcd's robustness tests as a history for the check `watch`. The report is a folder with
 * client-N/operations.json and client-N/watch.json, each a sequence of JSON objects. */
#include <dirent.h>
#include <inttypes.h>
#include <unistd.h>

#include "history/formats/import_internal.h"
#include "history/lists.h"

/*| @term etcd-report [checks/history-files]
 *| The format of a report of etcd's robustness tests.
 *|
 *| `harrow check DIRECTORY` reads the files `client-N/operations.json` and `client-N/watch.json` of a report, and
 *| checks them with the [`watch` model](coordination.md#watches). The store need not have been empty at the start. If
 *| no watch returned a change and no read succeeded, there is nothing to check, and the verdict is unknown.
 *|
 *| Unlike etcd's own check, harrow does not read the servers' logs. So if a write timed out, harrow learns that the
 *| write took effect only if a watch reported it.
 *|
 *| In these reports, harrow does not check:
 *|
 *| - the versions of keys, the conditions of transactions, or compactions;
 *| - which keys are deleted when a lease is revoked;
 *| - the result of a range read that comes between two writes in the same transaction. */

struct call { /* an operation; they are added to the history when all are known and sorted */
    uint64_t begin_ns, end_ns;
    uint32_t number, process, key;
    const char *f;
    enum op_status status;
    struct value argument, result;
};

struct report {
    struct history *h;
    struct history *in; /* holds the object that is being converted */
    struct call *calls;
    size_t count, capacity;
    struct value *items; /* the elements of the list that is being built */
    size_t items_count, items_capacity;
    uint32_t processes;
    uint64_t conditions, revokes;
};

static struct value field(const struct report *r, struct value object, const char *name) {
    return history_field(r->in, object, name);
}

/* Go leaves out fields that have their zero value, so the following functions take a missing field for that. */
static int64_t number(const struct report *r, struct value object, const char *name) {
    struct value v = field(r, object, name);
    return v.kind == VALUE_INT ? v.integer : 0;
}

static bool is(const struct report *r, struct value object, const char *name, const char *text) {
    return history_value_is(r->in, field(r, object, name), text);
}

static struct value text(struct report *r, struct value object, const char *name) {
    struct value v = field(r, object, name);
    struct bytes bytes = v.kind == VALUE_STRING ? history_text_bytes(r->in, v.string) : bytes_of("", 0);
    return (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(r->h, bytes)};
}

static bool has_text(struct report *r, struct value object, const char *name) {
    return history_text_bytes(r->h, text(r, object, name).string).size;
}

/* A report has only the hash of a long value. */
static struct value stored_value(struct report *r, struct value object) {
    struct value v = field(r, object, "Value");
    return number(r, v, "Hash") ? VALUE_OF_INT(number(r, v, "Hash")) : text(r, v, "Value");
}

static struct value word(struct report *r, const char *name) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern(r->h, name)};
}

static struct value truth(struct report *r, bool yes) {
    return word(r, yes ? "true" : "false");
}

static void push(struct report *r, const struct value *parts, uint32_t count) {
    ARRAY_ROOM(r->items, r->items_count, r->items_capacity);
    r->items[r->items_count++] = history_list(r->h, parts, count);
}

static void push_field(struct report *r, const char *name, struct value v) {
    push(r, (const struct value[]){word(r, name), v}, 2);
}

static struct value pop_list(struct report *r) {
    struct value list = history_list(r->h, r->items, (uint32_t)r->items_count);
    r->items_count = 0;
    return list;
}

static void add(struct report *r, struct call c) {
    ARRAY_ROOM(r->calls, r->count, r->capacity);
    c.number = (uint32_t)r->count;
    r->calls[r->count++] = c;
}

/* A range of the revision `at`, or of the current one if that is 0. */
static void add_range(struct report *r, struct call c, struct value request, struct value response, int64_t at,
                      int64_t current) {
    if (has_text(r, request, "End")) push_field(r, "end", text(r, request, "End"));
    if (is(r, request, "KeysOnly", "true")) push_field(r, "keys-only", truth(r, true));
    if (number(r, request, "Limit")) push_field(r, "limit", VALUE_OF_INT(number(r, request, "Limit")));
    push_field(r, "linearizable", truth(r, true));
    if (!has_text(r, request, "End")) push_field(r, "prefix", truth(r, false));
    if (at) push_field(r, "revision", VALUE_OF_INT(at));
    c.argument = pop_list(r);
    struct value rows = field(r, response, "KVs");
    for (uint32_t i = 0; i < rows.size; i++) {
        struct value row = list_element(r->in, rows, i), changed = VALUE_OF_INT(number(r, row, "ModRevision"));
        push(r, (const struct value[]){text(r, row, "Key"), stored_value(r, row), changed}, 3);
    }
    struct value result[] = {VALUE_OF_INT(current), pop_list(r), VALUE_OF_INT(number(r, response, "Count"))};
    c.result = history_list(r->h, result, 3);
    c.f = "list";
    c.key = text(r, request, "Start").string;
    c.process = r->processes++;
    add(r, c);
}

/* Adds the writes of one branch as one operation. Returns whether there are any. */
static bool add_writes(struct report *r, struct call c, struct value steps, struct value results) {
    for (uint32_t i = 0; i < steps.size; i++) {
        struct value step = list_element(r->in, steps, i), put = field(r, step, "Put");
        struct value pair[] = {VALUE_OF_NIL, VALUE_OF_NIL, VALUE_OF_INT(number(r, put, "LeaseID"))};
        bool deleted = c.status != OP_OK || number(r, list_element(r->in, results, i), "Deleted");
        if (is(r, step, "Type", "put-operation")) {
            pair[0] = text(r, put, "Key");
            pair[1] = stored_value(r, put);
            c.f = pair[2].integer ? "register" : "put";
        } else if (is(r, step, "Type", "delete-operation") && deleted) {
            pair[0] = text(r, field(r, step, "Delete"), "Key");
            c.f = "remove";
        } else {
            continue;
        }
        c.key = pair[0].string;
        c.argument = pair[1];
        push(r, pair, pair[2].integer ? 3 : 2);
    }
    if (r->items_count == 0) return false;
    if (r->items_count > 1) {
        c.f = "put-all";
        c.key = NO_STRING;
        c.argument = pop_list(r);
    }
    r->items_count = 0;
    c.process = r->processes++;
    add(r, c);
    return true;
}

static void add_transaction(struct report *r, struct call c, struct value request, struct value output) {
    struct value response = field(r, output, "Txn"), results = field(r, response, "Results");
    struct value branches[] = {field(r, request, "OperationsOnSuccess"), field(r, request, "OperationsOnFailure")};
    if (c.status != OP_OK) {
        for (size_t i = 0; i < 2; i++) (void)add_writes(r, c, branches[i], results);
        return;
    }
    struct value steps = branches[is(r, response, "Failure", "true")];
    int64_t revision = number(r, output, "Revision");
    r->conditions += field(r, request, "Conditions").size;
    c.result = VALUE_OF_INT(revision);
    bool writes = add_writes(r, c, steps, results);
    uint32_t first_write = steps.size, last_write = 0;
    for (uint32_t i = 0; writes && i < steps.size; i++) {
        if (is(r, list_element(r->in, steps, i), "Type", "range-operation")) continue;
        if (first_write > i) first_write = i;
        last_write = i;
    }
    for (uint32_t i = 0; i < steps.size; i++) { /* a range between two writes sees no revision of the store */
        if (!is(r, list_element(r->in, steps, i), "Type", "range-operation") || (first_write < i && i < last_write))
            continue;
        int64_t at = writes && i < first_write && revision > 1 ? revision - 1 : 0;
        add_range(r, c, field(r, list_element(r->in, steps, i), "Range"), list_element(r->in, results, i), at,
                  revision);
    }
}

static const char *add_operation(struct report *r, struct value operation) {
    struct value input = field(r, operation, "Input"), output = field(r, operation, "Output");
    int64_t begin_ns = number(r, operation, "Call"), end_ns = number(r, operation, "Return");
    struct call c = {.begin_ns = (uint64_t)begin_ns, .end_ns = (uint64_t)end_ns, .key = NO_STRING};
    if (!has_text(r, input, "Type") || output.kind != VALUE_LIST) return "an operation needs an Input and an Output";
    if (begin_ns < 0 || end_ns < begin_ns) return "Call and Return are not the times of an operation";
    bool unknown = has_text(r, output, "Error") || is(r, output, "Persisted", "true");
    c.status = unknown ? OP_INFO : has_text(r, output, "ClientError") ? OP_FAIL : OP_OK;
    if (is(r, input, "Type", "txn")) {
        add_transaction(r, c, field(r, input, "Txn"), output);
    } else if (is(r, input, "Type", "range")) {
        struct value range = field(r, input, "Range");
        if (c.status == OP_OK)
            add_range(r, c, range, field(r, output, "Range"), number(r, range, "Revision"),
                      number(r, output, "Revision"));
    } else if (is(r, input, "Type", "leaseRevoke")) {
        r->revokes++;
    } else if (!is(r, input, "Type", "leaseGrant") && !is(r, input, "Type", "compact") &&
               !is(r, input, "Type", "defragment")) {
        return "the Type of the Input is not known";
    }
    return nullptr;
}

/* Returns the last revision among the events. */
static int64_t push_events(struct report *r, struct value events) {
    int64_t last = 0;
    for (uint32_t i = 0; i < events.size; i++) {
        struct value event = list_element(r->in, events, i), previous = field(r, event, "PrevValue");
        int64_t revision = number(r, event, "Revision");
        struct value parts[] = {VALUE_OF_INT(revision),
                                text(r, event, "Key"),
                                is(r, event, "Type", "delete-operation") ? VALUE_OF_NIL : stored_value(r, event),
                                previous.kind == VALUE_NIL ? VALUE_OF_NIL : stored_value(r, previous),
                                VALUE_OF_INT(number(r, previous, "ModRevision")),
                                truth(r, is(r, event, "IsCreate", "true"))};
        push(r, parts, 6);
        if (revision > last) last = revision;
    }
    return last;
}

/* Each response becomes a watch that continues the one before. A report does not say when a watch began. */
static const char *add_watch(struct report *r, struct value watch) {
    struct value request = field(r, watch, "Request"), responses = field(r, watch, "Responses");
    struct call c = {.f = "watch", .process = r->processes++, .key = text(r, request, "Key").string, .status = OP_OK};
    if (request.kind != VALUE_LIST) return "a watch needs a Request";
    push_field(r, "prefix", truth(r, is(r, request, "WithPrefix", "true")));
    push_field(r, "revision", VALUE_OF_INT(number(r, request, "Revision")));
    c.argument = pop_list(r);
    push_field(r, "continues", truth(r, true));
    struct value continues = pop_list(r);
    for (uint32_t i = 0; i < responses.size; i++) {
        struct value response = list_element(r->in, responses, i), events = field(r, response, "Events");
        bool progress = is(r, response, "IsProgressNotify", "true");
        if (!progress && events.size == 0) continue;
        int64_t last = push_events(r, events), time_ns = number(r, response, "Time");
        if (time_ns <= 0 || (uint64_t)time_ns < c.begin_ns) return "the Time of a response is missing, or goes back";
        c.result = history_pair(r->h, VALUE_OF_INT(progress ? number(r, response, "Revision") : last), pop_list(r));
        c.end_ns = (uint64_t)time_ns;
        add(r, c);
        c.begin_ns = c.end_ns;
        c.argument = continues;
    }
    return nullptr;
}

typedef const char *converter(struct report *r, struct value object); /* returns what is wrong, or NULL */

static int read_objects(struct report *r, struct bytes all, const char *path, converter *convert, struct error *e) {
    struct json j = {};
    struct value_builder values = {.h = r->in};
    const char *wrong = nullptr;
    const uint8_t *place = all.data;
    json_start(&j, all);
    for (json_space(&j); j.at < j.end && !wrong; json_space(&j)) {
        struct value object;
        history_clear(r->in);
        place = j.at;
        if (json_value(&j, &values, &object)) {
            wrong = convert(r, object);
        } else {
            wrong = j.why.text;
            place = j.at;
        }
    }
    if (wrong) error_set(e, "%s:%" PRIu64 ": %.300s", path, 1 + text_newlines(all.data, place), wrong);
    json_free(&j);
    free(values.stack);
    return wrong ? -1 : 0;
}

static int read_file(struct report *r, const char *folder, const char *client, const char *name, converter *convert,
                     struct error *e) {
    char *path = xformat("%s/%s/%s", folder, client, name);
    struct buffer all = {};
    FILE *file = fopen(path, "re");
    int rc = file || errno == ENOENT ? 0 : error_set(e, "cannot open %s: %s", path, strerror(errno));
    uint8_t piece[4096];
    for (size_t size; file && (size = fread(piece, 1, sizeof piece, file)) > 0;) buffer_append(&all, piece, size);
    if (file && ferror(file)) rc = error_set(e, "cannot read %s", path);
    if (file) fclose(file);
    if (!rc && all.size) rc = read_objects(r, bytes_of(all.data, all.size), path, convert, e);
    buffer_free(&all);
    free(path);
    return rc;
}

static int by_begin(const void *left, const void *right) {
    const struct call *a = left, *b = right;
    if (a->begin_ns != b->begin_ns) return a->begin_ns < b->begin_ns ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

static void record(struct report *r) {
    struct history *h = r->h;
    if (r->count) qsort(r->calls, r->count, sizeof *r->calls, by_begin);
    for (size_t i = 0; i < r->count; i++) {
        const struct call *c = &r->calls[i];
        uint32_t op = history_invoke(h, c->begin_ns, c->begin_ns, c->process, NODE_NONE, history_function(h, c->f),
                                     c->key, c->argument);
        history_complete(h, op, c->end_ns, c->status, c->result, NO_STRING);
    }
    history_caveat(h, "not checked in this report of etcd: versions, compactions%s%s",
                   r->conditions ? ", conditions of transactions" : "", r->revokes ? ", revoked leases" : "");
}

static int is_client(const struct dirent *entry) {
    return strncmp(entry->d_name, "client-", 7) == 0;
}

bool history_is_etcd_report(const char *folder) {
    DIR *entries = opendir(folder);
    bool found = false;
    for (const struct dirent *entry; entries && !found && (entry = readdir(entries));) {
        for (int i = 0; i < 2 && is_client(entry); i++) {
            char *path = xformat("%s/%s/%s", folder, entry->d_name, i ? "watch.json" : "operations.json");
            found |= access(path, F_OK) == 0;
            free(path);
        }
    }
    if (entries) closedir(entries);
    return found;
}

int etcd_report_read(const char *folder, struct history *h, struct import_result *result, struct error *e) {
    struct dirent **clients = nullptr;
    int count = scandir(folder, &clients, is_client, versionsort), rc = 0;
    if (count < 0) return error_set(e, "cannot read %s: %s", folder, strerror(errno));
    struct report r = {.h = h, .in = history_new()};
    history_clear(h);
    for (int i = 0; i < count; i++) {
        if (!rc) rc = read_file(&r, folder, clients[i]->d_name, "operations.json", add_operation, e);
        if (!rc) rc = read_file(&r, folder, clients[i]->d_name, "watch.json", add_watch, e);
        free(clients[i]);
    }
    if (!rc) record(&r);
    if (result) *result = (struct import_result){.format = FORMAT_ETCD_REPORT, .lines = r.count};
    history_free(r.in);
    free(r.calls);
    free(r.items);
    free(clients);
    return rc;
}
