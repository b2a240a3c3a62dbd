/* harrow kv range and watch: print the keys with a prefix, and their changes.
 *
 * A listing is as of one revision. If the keys do not fit into one answer, they come in pages. Each page has a later
 * revision than the one before, so the client also fetches the changes in between, and keeps the newest row of each
 * key. */
#include "harness/cli/kv/kv_internal.h"

#include <stdlib.h>

#include "base/clock.h"

enum { POLL_NS = 200000000 };

/* These are the positions of the operations in a command. KV_PAGE is last, so that it can be dropped at the end. */
enum { LEASES_INDEX, CHANGES_INDEX, PAGE_INDEX };

static struct kv_op prefix_op(uint8_t f, struct bytes prefix, int64_t number) {
    return (struct kv_op){.f = f, .key = prefix, .value = {.kind = KV_COUNTER, .counter = number}};
}

static struct bytes copy_to_arena(struct kv_listing *l, struct bytes b) {
    return b.size ? bytes_of(arena_copy(&l->memory, b.data, b.size), b.size) : (struct bytes){};
}

static void add_rows(struct kv_listing *l, struct bytes rows) {
    struct kv_row row;
    for (rows = copy_to_arena(l, rows); kv_row_next(&rows, &row);) {
        ARRAY_ROOM(l->rows, l->count, l->capacity);
        l->rows[l->count++] = row;
    }
}

static int by_key_and_revision(const void *left, const void *right) {
    const struct kv_row *a = left, *b = right;
    int order = kv_key_order(a->key, b->key);
    return order ? order : (a->changed > b->changed) - (a->changed < b->changed);
}

/* Keeps the newest row of each key, and drops the keys whose newest row is a deletion. */
static void keep_newest_rows(struct kv_listing *l) {
    size_t kept = 0;
    if (l->count) qsort(l->rows, l->count, sizeof *l->rows, by_key_and_revision);
    for (size_t i = 0; i < l->count; i++) {
        bool newest = i + 1 == l->count || !bytes_equal(l->rows[i].key, l->rows[i + 1].key);
        if (newest && l->rows[i].value.kind != KV_ABSENT) l->rows[kept++] = l->rows[i];
    }
    l->count = kept;
}

/* Returns true if the first `limit` keys are known. Keys above the last page do not count: they come from changes, and
 * lower keys may still be missing. */
static bool reaches_limit(struct kv_listing *l, uint64_t limit, struct bytes last_paged) {
    if (limit == 0 || l->count < limit) return false;
    keep_newest_rows(l);
    return l->count >= limit && kv_key_order(l->rows[limit - 1].key, last_paged) <= 0;
}

static int list_in_pages(const struct kv_options *c, struct kv_cluster *k, struct bytes prefix, uint64_t limit,
                         struct kv_result *r, struct kv_listing *l) {
    struct kv_command command = {.ops_count = PAGE_INDEX + 1};
    struct kv_op *changes = &command.ops[CHANGES_INDEX], *page = &command.ops[PAGE_INDEX];
    command.ops[LEASES_INDEX].f = KV_LEASES;
    *changes = prefix_op(KV_CHANGES, prefix, (int64_t)r->revision + 1);
    *page = prefix_op(KV_PAGE, prefix, (int64_t)limit);
    for (;;) {
        int status = kv_perform(c, k, &command, r);
        if (status) return status;
        if (r->values[CHANGES_INDEX].kind != KV_ROWS || r->values[CHANGES_INDEX].bytes.size == 0)
            return kv_fail_read(c, "the store changed faster than its keys could be listed; try a longer prefix");
        size_t before = l->count;
        add_rows(l, r->values[CHANGES_INDEX].bytes);
        uint64_t upto = l->count > before ? l->rows[--l->count].changed : 0; /* the last row has only the revision */
        changes->value.counter = (int64_t)upto + 1;
        before = l->count;
        if (command.ops_count > PAGE_INDEX) add_rows(l, r->values[PAGE_INDEX].bytes);
        if (l->count > before)
            page->expected = (struct kv_value){.kind = KV_BYTES, .bytes = l->rows[l->count - 1].key};
        else
            command.ops_count = PAGE_INDEX;
        if (upto == r->revision && (command.ops_count == PAGE_INDEX || reaches_limit(l, limit, page->expected.bytes)))
            break;
    }
    keep_newest_rows(l);
    if (limit && l->count > limit) l->count = limit;
    return 0;
}

/* Tries KV_RANGE before paging, because one request usually suffices. */
int kv_list(const struct kv_options *c, struct kv_cluster *k, struct bytes prefix, uint64_t limit,
            struct kv_listing *l) {
    struct kv_command command = {.ops_count = 2};
    struct kv_result r;
    *l = (struct kv_listing){};
    command.ops[LEASES_INDEX].f = KV_LEASES;
    command.ops[1] = prefix_op(KV_RANGE, prefix, (int64_t)limit);
    int status = kv_perform(c, k, &command, &r);
    if (status == 0 && r.status == KV_TOO_LARGE)
        status = list_in_pages(c, k, prefix, limit, &r, l);
    else if (status == 0)
        add_rows(l, r.values[1].bytes);
    if (status == 0) {
        l->leases = copy_to_arena(l, r.values[LEASES_INDEX].bytes);
        l->revision = r.revision;
    }
    return status;
}

void kv_listing_free(struct kv_listing *l) {
    free(l->rows);
    arena_free(&l->memory);
}

/* Returns the ID of a row's lease. The row has only a hash of the ID, which is looked up in the list of leases. */
static json_t *lease_id_json(const struct kv_row *key_row, struct bytes leases) {
    struct kv_row row;
    if (key_row->lease == 0) return json_null();
    while (kv_row_next(&leases, &row))
        if (row.lease == key_row->lease) return json_stringn((const char *)row.key.data, row.key.size);
    return json_string("unknown");
}

static json_t *row_json(const struct kv_row *row, struct bytes leases) {
    json_t *root = json_object();
    kv_json_set_bytes(root, "key", row->key);
    kv_json_set_value(root, &row->value);
    json_object_set_new(root, "created", json_integer((json_int_t)row->created));
    json_object_set_new(root, "changed", json_integer((json_int_t)row->changed));
    json_object_set_new(root, "version", json_integer((json_int_t)row->version));
    json_object_set_new(root, "lease", lease_id_json(row, leases));
    return root;
}

int kv_range(const struct kv_options *c, struct kv_cluster *k) {
    struct kv_listing l;
    int status = kv_list(c, k, bytes_str(c->arguments[1]), c->limit, &l);
    json_t *keys = json_array();
    for (size_t i = 0; status == 0 && i < l.count; i++) {
        if (c->json) {
            json_array_append_new(keys, row_json(&l.rows[i], l.leases));
            continue;
        }
        kv_print_bytes(l.rows[i].key);
        kv_print_value(&l.rows[i].value);
    }
    if (status == 0)
        kv_print_json(c,
                      json_pack("{s:s, s:I, s:O}", "status", "ok", "revision", (json_int_t)l.revision, "keys", keys));
    json_decref(keys);
    kv_listing_free(&l);
    return status;
}

static void print_change(const struct kv_options *c, const struct kv_row *row) {
    const char *type = row->value.kind == KV_ABSENT ? "DELETE" : "PUT";
    if (c->json) {
        json_t *root = json_pack("{s:s, s:I}", "type", type, "revision", (json_int_t)row->changed);
        kv_json_set_bytes(root, "key", row->key);
        kv_json_set_value(root, &row->value);
        kv_print_jsonl(root);
        return;
    }
    puts(type);
    kv_print_bytes(row->key);
    kv_print_value(&row->value);
}

/* Fetches and prints one batch of changes, starting at revision *from, and advances *from. Sets *more if further
 * changes are waiting. */
static int print_changes(const struct kv_options *c, struct kv_cluster *k, int64_t *from, bool *more) {
    struct kv_command command = {.ops_count = 2};
    struct kv_result result;
    struct kv_row row;
    command.ops[0] = prefix_op(KV_CHANGES, bytes_str(c->arguments[1]), *from);
    /* Add KV_REVISION, because an isolated node would answer KV_CHANGES alone from its stale state. */
    command.ops[1] = (struct kv_op){.f = KV_REVISION};
    int status = kv_perform(c, k, &command, &result);
    struct kv_value *changes = &result.values[0];
    if (status == 0 && changes->kind == KV_COUNTER) {
        fprintf(stderr, "harrow kv: the changes up to revision %ld were compacted; watch from revision %ld on\n",
                changes->counter, changes->counter + 1);
        status = EXIT_INVALID;
    }
    while (status == 0 && kv_row_next(&changes->bytes, &row)) {
        if (changes->bytes.size) {
            print_change(c, &row);
            continue;
        }
        int64_t upto = (int64_t)row.changed; /* the last row has only the revision */
        *more = upto < result.values[1].counter;
        if (*from == KV_FROM_NOW || upto >= *from) *from = upto + 1;
    }
    return status;
}

/* Prints changes until an interrupt. A timeout of the first request ends the watch, because the address is probably
 * wrong. After later timeouts, the watch keeps trying. */
int kv_watch(const struct kv_options *c, struct kv_cluster *k) {
    int64_t from = c->from_revision;
    int status;
    bool began = false, more = false;
    kv_block_signals();
    do {
        status = print_changes(c, k, &from, &more);
        began |= status == 0;
        if (fflush(stdout)) return EXIT_INTERNAL;
    } while ((status == 0 || (status == EXIT_UNKNOWN && began)) && !kv_pause(k, more ? 0 : monotonic_ns() + POLL_NS));
    return k->interrupt.si_signo ? EXIT_VALID : status;
}
