/* harrow kv range and watch: print the keys with a prefix, and their changes. */
#include "harness/cli/kv/kv_internal.h"

#include "base/clock.h"

enum { POLL_NS = 200000000 };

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
    command.ops[0] = kv_prefix_op(KV_CHANGES, bytes_str(c->arguments[1]), *from);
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
