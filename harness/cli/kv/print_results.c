/* Performs a command, and prints values, keys and errors. */
#include "harness/cli/kv/kv_internal.h"

#include <unistd.h>

#include "base/clock.h"

static int64_t list_item(struct bytes list, size_t i) {
    int64_t x;
    memcpy(&x, list.data + i * sizeof x, sizeof x);
    return x;
}

void kv_print_value(const struct kv_value *v) {
    if (v->kind == KV_COUNTER) printf("%ld", v->counter);
    for (size_t i = 0; v->kind == KV_LIST && i < v->bytes.size / 8; i++)
        printf("%s%ld", i ? " " : "", list_item(v->bytes, i));
    kv_print_bytes(v->kind == KV_BYTES ? v->bytes : bytes_str(""));
}

void kv_print_bytes(struct bytes text) {
    if (text.size && fwrite(text.data, 1, text.size, stdout) != text.size) return; /* main reports the error */
    putchar('\n');
}

void kv_json_set_bytes(json_t *root, const char *name, struct bytes text) {
    json_t *string = json_stringn((const char *)text.data, text.size);
    if (string) {
        json_object_set_new(root, name, string);
        return;
    }
    struct buffer hex = {};
    char hex_name[32];
    snprintf(hex_name, sizeof hex_name, "%s_hex", name);
    for (size_t i = 0; i < text.size; i++) buffer_printf(&hex, "%02x", text.data[i]);
    json_object_set_new(root, hex_name, json_stringn((const char *)hex.data, hex.size));
    buffer_free(&hex);
}

void kv_json_set_value(json_t *root, const struct kv_value *v) {
    if (v->kind == KV_ABSENT) json_object_set_new(root, "value", json_null());
    if (v->kind == KV_COUNTER) json_object_set_new(root, "value", json_integer(v->counter));
    if (v->kind == KV_LIST) {
        json_t *list = json_array();
        for (size_t i = 0; i < v->bytes.size / 8; i++)
            json_array_append_new(list, json_integer(list_item(v->bytes, i)));
        json_object_set_new(root, "value", list);
    }
    if (v->kind == KV_BYTES) kv_json_set_bytes(root, "value", v->bytes);
}

int kv_usage(const char *format, ...) {
    struct error e;
    va_list args;
    va_start(args, format);
    vsnprintf(e.text, sizeof e.text, format, args);
    va_end(args);
    fprintf(stderr, "harrow kv: %s\n", e.text);
    return EXIT_USAGE;
}

void kv_print_json(const struct kv_options *c, json_t *root) {
    if (c->json) result_print_json(root);
    json_decref(root);
}

void kv_print_jsonl(json_t *root) {
    json_dumpf(root, stdout, JSON_COMPACT);
    putchar('\n');
    json_decref(root);
}

/* Reports a timeout, and says whether the write may have happened. */
static int report_timeout(const struct kv_options *c, const struct kv_cluster *k, bool writes) {
    bool maybe = writes && k->ambiguous;
    const char *what = maybe ? "the write may or may not have happened" : "the write did not happen";
    if (!writes) what = "nothing was read";
    if (k->interrupt.si_signo) return EXIT_UNKNOWN;
    if (c->json) /* print one line, because `watch` continues afterwards */
        kv_print_jsonl(json_pack("{s:s, s:b, s:s}", "status", "unknown", "ambiguous", maybe, "why", k->why));
    fprintf(stderr, "harrow kv: no answer in time: %s (%s)\n", what, k->why);
    return EXIT_UNKNOWN;
}

int kv_fail_read(const struct kv_options *c, const char *why) {
    if (c->json) kv_print_jsonl(json_pack("{s:s, s:b, s:s}", "status", "unknown", "ambiguous", false, "why", why));
    fprintf(stderr, "harrow kv: %s\n", why);
    return EXIT_UNKNOWN;
}

/* Programs compare these texts in the output of --json, so do not reword them. */
static const char *const refusals[] = {
    [KV_WRONG_TYPE] = "the key holds a value of another type",
    [KV_TOO_LARGE] = "too large for this cluster",
    [KV_NO_SESSION] = "the session has expired; the operation may or may not have happened",
    [KV_STALE] = "the session has already run a later operation; this one may or may not have happened",
    [KV_BAD_COMMAND] = "the cluster does not understand this command",
    [KV_NO_LEASE] = "there is no such lease",
    [KV_COMPACTED] = "this revision was compacted",
    [KV_LEASE_EXISTS] = "this lease exists already",
    [KV_UNSUPPORTED] = "the protocol of these nodes does not support this command",
};

static int report_refusal(const struct kv_options *c, const struct kv_command *command, const struct kv_result *r) {
    uint8_t f = command->ops[r->failed_at].f;
    const char *why = refusals[r->status];
    if (r->status == KV_TOO_LARGE && f == KV_GRANT) why = "the store has reached its maximum number of leases";
    if (c->json) kv_print_json(c, json_pack("{s:s, s:I}", "status", why, "revision", (json_int_t)r->revision));
    fprintf(stderr, "harrow kv: %s\n", why);
    return r->status == KV_NO_SESSION || r->status == KV_STALE ? EXIT_UNKNOWN : EXIT_INVALID;
}

static int report_full_store(const struct kv_options *c, const struct kv_cluster *k) {
    const char *why = "the store is full";
    if (c->json)
        kv_print_json(c, k->ambiguous ? json_pack("{s:s, s:b, s:s}", "status", "unknown", "ambiguous", true, "why", why)
                                      : json_pack("{s:s}", "status", why));
    fprintf(stderr, "harrow kv: %s (its quota is %d MiB), and the write %s; delete keys to make room\n", why,
            (int)(KV_QUOTA_BYTES >> 20), k->ambiguous ? "may or may not have happened" : "did not happen");
    return k->ambiguous ? EXIT_UNKNOWN : EXIT_INVALID;
}

int kv_perform(const struct kv_options *c, struct kv_cluster *k, struct kv_command *command, struct kv_result *result) {
    bool writes = !kv_command_reads_only(command);
    for (uint8_t i = 0; i < command->ops_count; i++)
        if (command->ops[i].key.size > KV_KEY_BYTES_MAX)
            return kv_usage("a key can have at most %d bytes; this one has %zu", KV_KEY_BYTES_MAX,
                            command->ops[i].key.size);
    k->deadline_ns = monotonic_ns() + k->timeout_ns;
    if (writes) {
        const struct kv_command open_session = {.sequence = 1};
        if (kv_call(k, &open_session, &k->reply, result)) {
            k->ambiguous = false; /* only the session may have been opened; the write was not sent */
            return report_timeout(c, k, true);
        }
        command->session = result->session;
        command->sequence = kv_sequence_base((uint32_t)hash_mix(monotonic_ns(), (uint64_t)getpid())) + 1;
    }
    if (kv_call(k, command, &k->reply, result))
        return k->is_full ? report_full_store(c, k) : report_timeout(c, k, writes);
    if (result->status == KV_TOO_LARGE && command->ops[result->failed_at].f == KV_RANGE) return 0;
    return result->status == KV_OK || result->status == KV_CAS_MISMATCH ? 0 : report_refusal(c, command, result);
}
