/* harrow kv lease grants, renews, revokes and lists leases.
 *
 * harrow kv lock holds a lock while a command runs. Each contender creates a key NAME/LEASE that is attached to its
 * lease. The oldest key holds the lock, and each other contender waits until the key before its own is deleted. So they
 * get the lock in the order of arrival. The revision of the key is the fencing token. */
#include "harness/cli/kv/kv_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/resources.h"

#define TTL_S_MAX (UINT32_MAX / 1000)
enum { RENEW_TIMEOUT_NS = 1000000000, RENEW_RETRY_NS = 200000000 };
enum { LOCK_TTL_S = 10, POLL_MIN_NS = 50000000, POLL_MAX_NS = 1000000000, EXIT_NOT_STARTED = 127 };
#define KILL_AFTER_NS (2 * NS_PER_S) /* the delay between SIGTERM and SIGKILL after the lock is lost */

#define KV_LEASE_ID_SIZE 13 /* including the null byte */
struct kept_lease {
    const char *id;
    uint64_t margin_ns; /* the lease counts as lost this long before it expires */
    uint64_t ttl_ns, renew_ns, end_ns;
    bool renewed, ended; /* whether the last call renewed the lease; whether the store has dropped the lease */
};

static struct kv_command lease_command(uint8_t f, const char *id, uint64_t number) {
    struct kv_command command = {.ops_count = 1};
    command.ops[0] =
        (struct kv_op){.f = f, .key = bytes_str(id), .value = {.kind = KV_COUNTER, .counter = (int64_t)number}};
    return command;
}

/* Returns an exit status, as does kv_revoke. */
static int kv_grant(const struct kv_options *c, struct kv_cluster *k, uint64_t ttl_s, char id[KV_LEASE_ID_SIZE]) {
    uint64_t random = monotonic_ns();
    struct kv_result result;
    if (getrandom(&random, sizeof random, 0) != sizeof random) random = hash_u64(random);
    snprintf(id, KV_LEASE_ID_SIZE, "%012lx", random >> 16);
    struct kv_command command = lease_command(KV_GRANT, id, ttl_s * 1000);
    return kv_perform(c, k, &command, &result);
}

static int kv_revoke(const struct kv_options *c, struct kv_cluster *k, const char *id, bool *existed) {
    struct kv_command command = lease_command(KV_REVOKE, id, 0);
    struct kv_result result;
    int status = kv_perform(c, k, &command, &result);
    *existed = status == 0 && result.values[0].counter != 0;
    return status;
}

/* A slow cluster needs longer than RENEW_TIMEOUT_NS. So a renewal may take half of the time that the lease has left. */
static uint64_t renewal_deadline_ns(const struct kv_cluster *k, const struct kept_lease *l, uint64_t now) {
    uint64_t left_ns = l->end_ns > now + l->margin_ns ? l->end_ns - now - l->margin_ns : 0;
    return MIN(l->end_ns, now + MAX(RENEW_TIMEOUT_NS, MIN(left_ns / 2, k->timeout_ns)));
}

/* Tries once to renew the lease, if renew_ns has passed. Returns false if the lease has ended or is about to. */
static bool kv_renew_lease(struct kv_cluster *k, struct kept_lease *l) {
    uint64_t now = monotonic_ns();
    l->renewed = false;
    if (now < l->renew_ns) return true;
    if (l->end_ns == 0) l->end_ns = now + k->timeout_ns;
    struct kv_command command = lease_command(KV_KEEPALIVE, l->id, 0); /* idempotent, so it needs no session */
    struct kv_result result;
    k->deadline_ns = renewal_deadline_ns(k, l, now);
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
    struct buffer lines = {};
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
    const char *verb = c->arguments[1], *argument = c->arguments_count > 2 ? c->arguments[2] : nullptr;
    if (strcmp(verb, "list") == 0 && !argument) return list_leases(c, k);
    if (strcmp(verb, "grant") == 0 && argument) return grant_lease(c, k, argument);
    if (strcmp(verb, "revoke") == 0 && argument) return revoke_lease(c, k, argument);
    if (strcmp(verb, "keep-alive") == 0 && argument) return keep_lease_alive(c, k, argument);
    return kv_usage("usage: harrow kv lease grant TTL | revoke ID | keep-alive ID | list");
}

struct lock {
    char id[KV_LEASE_ID_SIZE], key[KV_KEY_BYTES_MAX + 1];
    struct kept_lease lease;
    uint64_t token;
};

static int join_queue(const struct kv_options *c, struct kv_cluster *k, struct lock *l) {
    struct kv_command command = {.ops_count = 2};
    struct kv_result result;
    l->lease =
        (struct kept_lease){.id = l->id, .margin_ns = KILL_AFTER_NS, .end_ns = monotonic_ns() + LOCK_TTL_S * NS_PER_S};
    int status = kv_grant(c, k, LOCK_TTL_S, l->id);
    snprintf(l->key, sizeof l->key, "%s/%s", c->arguments[1], l->id);
    command.ops[0] = (struct kv_op){.f = OP_WRITE, .key = bytes_str(l->key), .value.kind = KV_BYTES};
    command.ops[1] = (struct kv_op){
        .f = KV_ATTACH, .key = bytes_str(l->key), .value = {.kind = KV_BYTES, .bytes = bytes_str(l->id)}};
    if (status == 0) status = kv_perform(c, k, &command, &result);
    if (status == 0) l->token = result.revision;
    return status;
}

static int report_lost_lock(struct lock *l) {
    l->lease.ended = true;
    fprintf(stderr, "harrow kv: lost the lock: its lease %s ended, or could not be renewed in time\n", l->id);
    return EXIT_INVALID;
}

/* Copies the key just before ours in the queue to `previous`. An empty string means that we hold the lock. */
static int find_previous_key(const struct kv_options *c, struct kv_cluster *k, struct lock *l, char *previous) {
    struct kv_listing keys;
    uint64_t newest = 0;
    bool queued = false;
    size_t size = strlen(l->key);
    int status = kv_list(c, k, bytes_of(l->key, strlen(c->arguments[1]) + 1), 0, &keys);
    *previous = 0;
    for (size_t i = 0; status == 0 && i < keys.count; i++) {
        const struct kv_row *row = &keys.rows[i];
        queued |= row->created == l->token;
        bool is_contender =
            row->lease && row->key.size == size; /* other keys, such as those of the lock NAME/X, are ignored */
        if (!is_contender || row->created >= l->token || row->created < newest) continue;
        newest = row->created;
        memcpy(previous, row->key.data, size);
        previous[size] = 0;
    }
    kv_listing_free(&keys);
    return status || queued ? status : report_lost_lock(l);
}

/* Polls the key at growing intervals until it is deleted, and renews our lease meanwhile. */
static int wait_until_deleted(const struct kv_options *c, struct kv_cluster *k, struct lock *l, const char *key) {
    struct kv_command command = {.ops_count = 1};
    struct kv_result result;
    uint64_t began = monotonic_ns();
    int status = 0;
    bool exists = true;
    command.ops[0] = (struct kv_op){.f = OP_READ, .key = bytes_str(key)};
    while (status == 0 && exists) {
        status = kv_perform(c, k, &command, &result);
        exists = status == 0 && result.values[0].kind != KV_ABSENT;
        uint64_t now = monotonic_ns(), pause_ns = (now - began) / 8;
        if (pause_ns < POLL_MIN_NS) pause_ns = POLL_MIN_NS;
        if (pause_ns > POLL_MAX_NS) pause_ns = POLL_MAX_NS;
        if (exists && kv_pause(k, now + pause_ns)) status = EXIT_UNKNOWN;
        if (exists && status == 0 && !kv_renew_lease(k, &l->lease)) status = report_lost_lock(l);
    }
    return status;
}

static int wait_for_turn(const struct kv_options *c, struct kv_cluster *k, struct lock *l) {
    char previous[KV_KEY_BYTES_MAX + 1];
    int status = find_previous_key(c, k, l, previous);
    while (status == 0 && *previous) {
        status = wait_until_deleted(c, k, l, previous);
        if (status == 0) status = find_previous_key(c, k, l, previous);
    }
    if (status == 0 && !kv_renew_lease(k, &l->lease)) status = report_lost_lock(l);
    return status;
}

/* Starts the command. Without a terminal, it gets its own process group, so that a signal also reaches its children. */
static pid_t start_command(const struct kv_options *c, const struct lock *l) {
    char *argv[ARGUMENTS_MAX + 1] = {}, token[24];
    sigset_t none;
    for (size_t i = 2; i < c->arguments_count; i++) argv[i - 2] = (char *)c->arguments[i];
    pid_t child = fork();
    if (child != 0) return child;
    if (!isatty(STDIN_FILENO)) setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    snprintf(token, sizeof token, "%lu", l->token);
    setenv("HARROW_LOCK_KEY", l->key, 1);
    setenv("HARROW_LOCK_TOKEN", token, 1);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    resources_restore();
    execvp(argv[0], argv);
    fprintf(stderr, "harrow kv: cannot run %s: %s\n", argv[0], strerror(errno));
    _exit(EXIT_NOT_STARTED);
}

static void signal_command(pid_t child, int signal_number) {
    if (kill(-child, signal_number)) kill(child, signal_number); /* the command may have no group of its own */
}

/* Forwards the signal to the command, unless the terminal has already sent it to the process group that we share. */
static void forward_signal(pid_t child, const siginfo_t *interrupt) {
    if (interrupt->si_code != SI_KERNEL || getpgid(child) != getpgrp()) signal_command(child, interrupt->si_signo);
}

/* Keeps the lease alive until the command exits. Without a command (child is 0), waits for an interrupt. */
static int hold_lock(struct kv_cluster *k, struct lock *l, pid_t child) {
    uint64_t kill_ns = 0; /* when to send SIGKILL; 0 while the lock is held */
    int ended = 0;
    while (!child || waitpid(child, &ended, WNOHANG) != child) {
        kv_pause(k, kill_ns ? kill_ns : l->lease.renew_ns);
        siginfo_t interrupt = k->interrupt;
        k->interrupt.si_signo = 0;
        if (interrupt.si_signo && !child) return EXIT_VALID;
        if (interrupt.si_signo) forward_signal(child, &interrupt);
        if (kill_ns ? monotonic_ns() < kill_ns : kv_renew_lease(k, &l->lease)) continue;
        if (!kill_ns) report_lost_lock(l);
        if (!child) return EXIT_INVALID;
        signal_command(child, kill_ns ? SIGKILL : SIGTERM);
        kill_ns = monotonic_ns() + KILL_AFTER_NS;
    }
    if (kill_ns) kill(-child, SIGKILL); /* kill the children that the command left behind */
    int status = WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended);
    return kill_ns && status == 0 ? EXIT_INVALID : status;
}

static int run_command_with_lock(const struct kv_options *c, struct kv_cluster *k, struct lock *l) {
    if (c->json)
        kv_print_jsonl(json_pack("{s:s, s:I}", "key", l->key, "token", (json_int_t)l->token));
    else
        printf("%s\n%lu\n", l->key, l->token);
    if (fflush(stdout)) return EXIT_INTERNAL;
    pid_t child = c->arguments_count > 2 ? start_command(c, l) : 0;
    if (child >= 0) return hold_lock(k, l, child);
    fprintf(stderr, "harrow kv: cannot start a process: %s\n", strerror(errno));
    return EXIT_INTERNAL;
}

int kv_lock(const struct kv_options *c, struct kv_cluster *k) {
    struct lock l = {};
    bool existed;
    size_t size = strlen(c->arguments[1]), size_max = KV_KEY_BYTES_MAX - KV_LEASE_ID_SIZE;
    if (size == 0 || size > size_max)
        return kv_usage("the name of a lock must have 1 to %zu bytes; this one has %zu", size_max, size);
    kv_block_signals();
    int status = join_queue(c, k, &l);
    if (status && !k->interrupt.si_signo) return status;
    if (status == 0) status = wait_for_turn(c, k, &l);
    if (status == 0) status = run_command_with_lock(c, k, &l);
    k->interrupt.si_signo = 0;
    if (!l.lease.ended && kv_revoke(c, k, l.id, &existed))
        fprintf(stderr, "harrow kv: could not release the lock; it expires within %d s\n", LOCK_TTL_S);
    return status;
}
