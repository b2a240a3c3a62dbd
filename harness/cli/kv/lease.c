/* harrow kv lease: grants, renews, revokes and lists leases. */
#include "harness/cli/kv/kv_internal.h"

#include <sys/random.h>

#include "base/clock.h"

#define TTL_S_MAX (UINT32_MAX / 1000)
enum { RENEW_TIMEOUT_NS = 1000000000, RENEW_RETRY_NS = 200000000 };

static struct kv_command lease_command(uint8_t f, const char *id, uint64_t number) {
    struct kv_command command = {.ops_count = 1};
    command.ops[0] =
        (struct kv_op){.f = f, .key = bytes_str(id), .value = {.kind = KV_COUNTER, .counter = (int64_t)number}};
    return command;
}

int kv_grant(const struct kv_options *c, struct kv_cluster *k, uint64_t ttl_s, char id[KV_LEASE_ID_SIZE]) {
    uint64_t random = monotonic_ns();
    struct kv_result result;
    if (getrandom(&random, sizeof random, 0) != sizeof random) random = hash_u64(random);
    snprintf(id, KV_LEASE_ID_SIZE, "%012lx", random >> 16);
    struct kv_command command = lease_command(KV_GRANT, id, ttl_s * 1000);
    return kv_perform(c, k, &command, &result);
}

int kv_revoke(const struct kv_options *c, struct kv_cluster *k, const char *id, bool *existed) {
    struct kv_command command = lease_command(KV_REVOKE, id, 0);
    struct kv_result result;
    int status = kv_perform(c, k, &command, &result);
    *existed = status == 0 && result.values[0].counter != 0;
    return status;
}

bool kv_renew_lease(struct kv_cluster *k, struct kept_lease *l) {
    uint64_t now = monotonic_ns();
    l->renewed = false;
    if (now < l->renew_ns) return true;
    if (l->end_ns == 0) l->end_ns = now + k->timeout_ns;
    struct kv_command command = lease_command(KV_KEEPALIVE, l->id, 0); /* idempotent, so it needs no session */
    struct kv_result result;
    k->deadline_ns = now + RENEW_TIMEOUT_NS < l->end_ns ? now + RENEW_TIMEOUT_NS : l->end_ns;
    if (kv_call(k, &command, &k->reply, &result) == 0) {
        l->ttl_ns = result.status == KV_OK ? (uint64_t)result.values[0].counter * NS_PER_MS : 0;
        l->end_ns = now + l->ttl_ns;
        l->renew_ns = now + l->ttl_ns / 3;
        l->renewed = l->ttl_ns > 0;
        l->ended = !l->renewed;
    } else {
        l->renew_ns = monotonic_ns() + RENEW_RETRY_NS;
    }
    return !l->ended && monotonic_ns() + l->margin_ns < l->end_ns;
}

static int grant_lease(const struct kv_options *c, struct kv_cluster *k, const char *ttl) {
    uint64_t ttl_s;
    char id[KV_LEASE_ID_SIZE];
    if (kv_parse_positive(ttl, TTL_S_MAX, &ttl_s))
        return kv_usage("\"%s\" is not a TTL; it must be a number of seconds from 1 to %u", ttl, TTL_S_MAX);
    int status = kv_grant(c, k, ttl_s, id);
    if (status) return status;
    if (c->json)
        kv_print_json(c, json_pack("{s:s, s:I}", "lease", id, "ttl", (json_int_t)ttl_s));
    else
        printf("lease %s granted with TTL(%lus)\n", id, ttl_s);
    return EXIT_VALID;
}

static int report_no_lease(const char *id) {
    fprintf(stderr, "harrow kv: there is no lease \"%s\"; it expired or was revoked\n", id);
    return EXIT_INVALID;
}

static int revoke_lease(const struct kv_options *c, struct kv_cluster *k, const char *id) {
    bool existed;
    int status = kv_revoke(c, k, id, &existed);
    if (status) return status;
    if (c->json) kv_print_json(c, json_pack("{s:s, s:b}", "lease", id, "revoked", existed));
    if (!existed) return report_no_lease(id);
    if (!c->json) printf("lease %s revoked\n", id);
    return EXIT_VALID;
}

static int keep_lease_alive(const struct kv_options *c, struct kv_cluster *k, const char *id) {
    struct kept_lease lease = {.id = id};
    kv_block_signals();
    while (kv_renew_lease(k, &lease)) {
        if (lease.renewed && c->json)
            kv_print_jsonl(json_pack("{s:s, s:I}", "lease", id, "ttl", (json_int_t)(lease.ttl_ns / NS_PER_S)));
        else if (lease.renewed)
            printf("lease %s keepalived with TTL(%lu)\n", id, lease.ttl_ns / NS_PER_S);
        if (fflush(stdout)) return EXIT_INTERNAL;
        if (kv_pause(k, lease.renew_ns)) return EXIT_VALID;
    }
    if (lease.ended) return report_no_lease(id);
    fprintf(stderr, "harrow kv: no answer in time: the lease may have expired (%s)\n", k->why);
    return EXIT_UNKNOWN;
}

static int list_leases(const struct kv_options *c, struct kv_cluster *k) {
    struct kv_command command = lease_command(KV_LEASES, "", 0);
    struct kv_result result;
    struct kv_row row;
    struct buffer lines = {0};
    size_t count = 0;
    json_t *leases = json_array();
    int status = kv_perform(c, k, &command, &result);
    while (status == 0 && kv_row_next(&result.values[0].bytes, &row)) {
        const char *id = (const char *)row.key.data;
        json_int_t ttl_s = row.value.counter / 1000;
        buffer_printf(&lines, "%.*s\n", (int)row.key.size, id);
        json_array_append_new(leases, json_pack("{s:s%, s:I}", "lease", id, row.key.size, "ttl", ttl_s));
        count++;
    }
    if (status == 0 && !c->json) printf("found %zu lease%s\n%s", count, plural(count), count ? (char *)lines.data : "");
    if (status == 0) kv_print_json(c, json_pack("{s:O}", "leases", leases));
    json_decref(leases);
    buffer_free(&lines);
    return status;
}

int kv_lease(const struct kv_options *c, struct kv_cluster *k) {
    const char *verb = c->arguments[1], *argument = c->arguments_count > 2 ? c->arguments[2] : NULL;
    if (strcmp(verb, "list") == 0 && !argument) return list_leases(c, k);
    if (strcmp(verb, "grant") == 0 && argument) return grant_lease(c, k, argument);
    if (strcmp(verb, "revoke") == 0 && argument) return revoke_lease(c, k, argument);
    if (strcmp(verb, "keep-alive") == 0 && argument) return keep_lease_alive(c, k, argument);
    return kv_usage("usage: harrow kv lease grant TTL | revoke ID | keep-alive ID | list");
}
