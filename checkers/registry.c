/* Every check that judges the operations of a history, by name: what `harrow models` lists, what `harrow check --model`
 * takes, what the library offers. To add one: a row, where the order is that of guessing (the smallest first). */
#include "checkers/collections/collections.h"
#include "checkers/coordination/coordination.h"
#include "checkers/internal.h"
#include "checkers/streams/streams.h"
#include "checkers/transactions/transactions.h"

/* Whether a row fits, where the names of the operations do not tell. */

bool has_function(const struct history *h, enum op_function f) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] == f) return true;
    return false;
}

bool uses_function(const struct history *h, const char *names) {
    for (uint32_t f = 0; f < h->custom_count; f++)
        if (is_word_of(names, history_text(h, h->custom[f]))) return true;
    return false;
}

/* Did an ok read return a list, or (lists is false) a number or a word? */
static bool reads_return(const struct history *h, bool lists) {
    for (uint32_t op = 0; op < h->count; op++)
        if (is_ok_read(h, op) && h->result[op].kind != VALUE_NIL && (h->result[op].kind == VALUE_LIST) == lists)
            return true;
    return false;
}

static bool adds_words(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->f[op] == OP_ADD && h->argument[op].kind == VALUE_STRING) return true;
    return false;
}

/* Numbers are added, and a number is read. */
static bool is_sum(const struct history *h) {
    return has_function(h, OP_ADD) && !reads_return(h, true) && !adds_words(h);
}

static bool is_set(const struct history *h) {
    return has_function(h, OP_ADD) && !reads_return(h, false);
}

static bool is_plain_set(const struct history *h) {
    return is_set(h) && !has_monotonic_maps(h);
}

/* A task queue gets a single message, and delivers it in a list with its receipt. */
static bool is_plain_queue(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        const char *f = history_function_name(h, h->f[op]);
        if (strcmp(f, "enqueue") == 0 && h->argument[op].kind == VALUE_LIST) break;
        if (strcmp(f, "dequeue") == 0 && h->status[op] == OP_OK && h->result[op].kind != VALUE_NIL)
            return h->result[op].kind != VALUE_LIST;
    }
    return true;
}

static bool is_queue_without_acks(const struct history *h) {
    return !uses_function(h, "ack nack extend") && is_plain_queue(h);
}

static bool is_broadcast(const struct history *h) {
    return uses_function(h, "broadcast");
}

static bool has_leases(const struct history *h) {
    return uses_function(h, "grant");
}

static bool is_list(const struct history *h) {
    return has_function(h, OP_APPEND);
}

/* Is there a key with adds, but no append, of which a list was read? */
static bool has_key_with_set(const struct history *h) {
    enum { ADDED = 1, APPENDED = 2, LIST_READ = 4 };
    struct map64 seen = {}; /* by key */
    bool found = false, fresh;
    for (uint32_t op = 0; op < h->count; op++) {
        bool read = h->f[op] == OP_READ && h->status[op] == OP_OK && h->result[op].kind == VALUE_LIST;
        uint64_t *bits = map64_put(&seen, h->key[op], &fresh);
        *bits |= h->f[op] == OP_ADD ? ADDED : h->f[op] == OP_APPEND ? APPENDED : read ? LIST_READ : 0;
    }
    for (uint32_t op = 0; op < h->count && !found; op++) found = *map64_get(&seen, h->key[op]) == (ADDED | LIST_READ);
    map64_free(&seen);
    return found;
}

/* A store has keys that are added to, but no sets. */
static bool is_store(const struct history *h) {
    if (!has_function(h, OP_ADD)) return true;
    bool others = has_function(h, OP_APPEND) || has_function(h, OP_WRITE) || is_sum(h);
    return others && !has_key_with_set(h);
}

/* Is there a micro-operation of this name? */
static bool has_micro(const struct history *h, const char *name) {
    if (history_find_string(h, name) == NO_STRING) return false;
    for (uint32_t op = 0; op < h->count; op++)
        for (uint32_t i = 0; h->f[op] == OP_TXN && i < list_size(h->argument[op]); i++)
            if (strcmp(step_name(h, list_element(h, h->argument[op], i)), name) == 0) return true;
    return false;
}

static bool has_appends(const struct history *h) {
    return has_function(h, OP_APPEND) || has_micro(h, "append");
}

static bool has_writes(const struct history *h) {
    return has_function(h, OP_WRITE) || has_function(h, OP_CAS) || has_micro(h, "w");
}

static bool has_spelled_writes(const struct history *h) {
    return has_micro(h, "write");
}

/* Did a transaction read a number or a word? */
static bool transactions_read_scalars(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value steps = h->f[op] == OP_TXN && h->status[op] == OP_OK ? h->result[op] : VALUE_OF_NIL;
        for (uint32_t i = 0; i < list_size(steps); i++) {
            struct value step = h->pool[steps.first + i];
            if (list_size(step) == 3 && value_is_scalar(h->pool[step.first + 2])) return true;
        }
    }
    return false;
}

/* Transactions that change nothing fit both: what they read tells, if it is anything. */
static bool are_on_lists(const struct history *h) {
    if (is_log(h)) return false;
    if (has_appends(h)) return true;
    return has_function(h, OP_TXN) && !has_writes(h) && !has_spelled_writes(h) && !transactions_read_scalars(h);
}

static bool are_on_registers(const struct history *h) {
    if (is_log(h)) return false;
    return has_writes(h) || has_function(h, OP_DELETE) ||
           (has_function(h, OP_TXN) && !has_appends(h) && !has_spelled_writes(h));
}

static bool is_priority_queue(const struct history *h) {
    return !is_write_skew(h);
}

static void by_transactions(const char *name, const struct history *h, const struct check_options *o,
                            struct check_result *out) {
    bool lists = strcmp(name, "list-append") == 0;
    check_transactions(h, lists ? TRANSACTIONS_LIST_APPEND : TRANSACTIONS_RW_REGISTER, o ? o->consistency : nullptr, o,
                       out);
}

static void by_sessions(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_sessions(h, has_appends(h) ? TRANSACTIONS_LIST_APPEND : TRANSACTIONS_RW_REGISTER, o, out);
}

static bool always(const struct check_result *invalid) {
    return true;
}

static const struct checker checkers[] = {
    {.name = "bank",
     .doc = "transfers between accounts: the total is constant, no balance is negative",
     .functions = "txn read transfer",
     .violation_lasts = always,
     .needs_all_keys = true,
     .fits = is_bank_of_balances,
     .options = {&total_option},
     .check = check_bank},
    {.name = "register",
     .doc = "one value, linearizable",
     .functions = "read write",
     .violation_lasts = always,
     .takes_initial = true},
    {.name = "cas-register",
     .doc = "one value with compare-and-set, linearizable",
     .also = "linearizable-register",
     .functions = "read write cas",
     .violation_lasts = always,
     .takes_initial = true},
    {.name = "counter",
     .doc = "a sum, near-linear; a missing counter is 0",
     .functions = "read add",
     .violation_lasts = always,
     .fits = is_sum,
     .check = check_counter},
    {.name = "append",
     .doc = "lists of different numbers, linearizable, near-linear",
     .functions = "read append",
     .violation_lasts = always,
     .fits = is_list,
     .check = check_append},
    {.name = "list",
     .doc = "a list of any values, linearizable; a missing list is empty",
     .functions = "read append",
     .violation_lasts = always,
     .fits = is_list,
     .by_name_only = true},
    {.name = "kv",
     .doc = "a key of a store, linearizable; add and append create a missing key",
     .functions = "read write cas delete add append",
     .violation_lasts = always,
     .fits = is_store},
    {.name = "list-append",
     .doc = "transactions over lists, checked as in Elle (--consistency)",
     .functions = "txn read append",
     .violation_lasts = list_append_violation_lasts,
     .takes_consistency = true,
     .fits = are_on_lists,
     .check_named = by_transactions},
    {.name = "rw-register",
     .doc = "transactions over registers, checked as in Elle (--consistency)",
     .also = "wr",
     .functions = "txn read write cas delete",
     .violation_lasts = rw_register_violation_lasts,
     .takes_consistency = true,
     .fits = are_on_registers,
     .check_named = by_transactions},
    {.name = "multi-register",
     .doc = "transactions over registers, linearizable, values may repeat",
     .functions = "txn",
     .violation_lasts = always,
     .fits = has_spelled_writes,
     .takes_initial = true,
     .check = check_multi_register},
    {.name = "long-fork",
     .doc = "keys written once: all transactions see the writes in one order",
     .functions = "txn",
     .by_name_only = true,
     .check = check_long_fork},
    {.name = "sessions",
     .doc = "the four session guarantees: no client sees a key go back in time",
     .functions = "read write cas append txn",
     .by_name_only = true,
     .check = by_sessions},
    {.name = "set-full",
     .doc = "a set: checks all reads for lost and stale elements (as in Jepsen)",
     .functions = "add read",
     .fits = is_plain_set,
     .check_named = check_sets},
    {.name = "set",
     .doc = "a set: the last read contains every added element (as in Jepsen)",
     .functions = "add read",
     .fits = is_set,
     .by_name_only = true,
     .check_named = check_sets},
    {.name = "linearizable-set",
     .doc = "a set that grows, linearizable, linear time",
     .functions = "add read",
     .violation_lasts = always,
     .fits = is_set,
     .by_name_only = true,
     .check_named = check_sets},
    {.name = "queue",
     .doc = "a queue without order, linearizable, near-linear",
     .also = "unordered-queue",
     .functions = "enqueue dequeue",
     .violation_lasts = always,
     .fits = is_plain_queue,
     .check_named = check_collection},
    {.name = "fifo",
     .doc = "a queue, first in, first out, linearizable, near-linear",
     .also = "fifo-queue",
     .functions = "enqueue dequeue",
     .violation_lasts = always,
     .by_name_only = true,
     .check_named = check_collection},
    {.name = "fifo-at-least-once",
     .doc = "a first-in, first-out queue that may deliver an element again",
     .functions = "enqueue dequeue",
     .violation_lasts = always,
     .by_name_only = true,
     .check_named = check_collection},
    {.name = "total-queue",
     .doc = "a queue: every enqueued element is dequeued (as in Jepsen)",
     .functions = "enqueue dequeue drain ack nack extend",
     .fits = is_queue_without_acks,
     .check = check_total_queue},
    {.name = "stack",
     .doc = "last in, first out, linearizable, near-linear",
     .functions = "push pop",
     .violation_lasts = always,
     .check_named = check_collection},
    {.name = "priority-queue",
     .doc = "numbers, the smallest first, linearizable, near-linear",
     .functions = "insert delete-min",
     .violation_lasts = always,
     .fits = is_priority_queue,
     .check_named = check_collection},
    {.name = "mutex",
     .needs_releases = true,
     .doc = "a lock with one holder at a time, linearizable, near-linear",
     .functions = "acquire release",
     .violation_lasts = always,
     .check_named = check_lock},
    {.name = "fenced-lock",
     .doc = "a lock that its holder can lose; fencing tokens must increase",
     .functions = "acquire release",
     .violation_lasts = always,
     .by_name_only = true,
     .check_named = check_lock},
    {.name = "unique-ids",
     .doc = "all generated ids are different",
     .functions = "generate",
     .violation_lasts = always,
     .check = check_unique_ids},
    {.name = "g-counter",
     .doc = "a sum that grows; reads may be stale, but final reads include all adds (as in Maelstrom)",
     .functions = "add read",
     .fits = is_sum,
     .by_name_only = true,
     .check_named = check_eventual_counter},
    {.name = "pn-counter",
     .doc = "like g-counter, but the sum can also decrease (as in Maelstrom)",
     .functions = "add read",
     .fits = is_sum,
     .by_name_only = true,
     .check_named = check_eventual_counter},
    {.name = "g-set",
     .doc = "a set that grows; reads may be stale, but final reads have all elements (as in Maelstrom)",
     .functions = "add read",
     .fits = is_set,
     .by_name_only = true,
     .check_named = check_eventual_set},
    {.name = "broadcast",
     .doc = "messages sent to all nodes; final reads contain all of them (as in Maelstrom)",
     .functions = "broadcast read",
     .fits = is_broadcast,
     .check_named = check_eventual_set},
    {.name = "stable-latency",
     .doc = "how long reads of a set may lack an acknowledged element (as in Maelstrom)",
     .functions = "add broadcast read",
     .fits = is_set,
     .by_name_only = true,
     .depends_on_time = true,
     .measures_time = true,
     .options = {&median_ms_option, &max_ms_option},
     .check = check_stable_latency},
    {.name = "echo",
     .doc = "each request is answered with its own value (as in Maelstrom)",
     .functions = "echo",
     .violation_lasts = always,
     .check = check_echo},
    {.name = "owned-mutex",
     .needs_releases = true,
     .doc = "a lock with one holder at a time, which only the holder can release",
     .functions = "acquire release",
     .violation_lasts = always,
     .by_name_only = true,
     .check_named = check_lock},
    {.name = "reentrant-mutex",
     .needs_releases = true,
     .doc = "like owned-mutex, but the holder may acquire the lock again",
     .functions = "acquire release",
     .violation_lasts = always,
     .by_name_only = true,
     .options = {&depth_option},
     .check_named = check_lock},
    {.name = "semaphore",
     .needs_releases = true,
     .doc = "a number of permits, which only their holders can release",
     .functions = "acquire release",
     .violation_lasts = always,
     .by_name_only = true,
     .options = {&permits_option, &amounts_option},
     .check_named = check_lock},
    {.name = "fenced-mutex",
     .needs_releases = true,
     .doc = "owned-mutex with fencing tokens, which grow from holder to holder",
     .functions = "acquire release",
     .violation_lasts = always,
     .by_name_only = true,
     .check_named = check_lock},
    {.name = "reentrant-fenced-mutex",
     .needs_releases = true,
     .doc = "reentrant-mutex with fencing tokens",
     .functions = "acquire release",
     .violation_lasts = always,
     .by_name_only = true,
     .options = {&depth_option},
     .check_named = check_lock},
    {.name = "fencing",
     .doc = "fenced-lock with a resource that rejects tokens older than one it has accepted",
     .functions = "acquire release use",
     .violation_lasts = always,
     .check_named = check_lock},
    {.name = "leases",
     .measures_time = true,
     .doc = "keys that live as long as their lease, and vanish together",
     .functions = "grant keepalive revoke read",
     .violation_lasts = always,
     .fits = has_leases,
     .check = check_leases},
    {.name = "kept-alive",
     .measures_time = true,
     .doc = "no lease expires while its holder keeps asking to renew it",
     .functions = "grant keepalive revoke read",
     .fits = has_leases,
     .by_name_only = true,
     .depends_on_time = true,
     .check = check_kept_alive},
    {.name = "tasks",
     .measures_time = true,
     .doc = "a queue with acknowledgements, a visibility timeout and a dead-letter queue",
     .functions = "enqueue dequeue ack nack extend dead-letter drain",
     .violation_lasts = tasks_violation_lasts,
     .options = {&visibility_option, &final_ack_option, &counts_option, &outdated_ack_option},
     .check = check_tasks},
    {.name = "watch",
     .measures_time = true,
     .doc = "watches of a store with revisions: each returns all matching changes, in order (etcd's rules)",
     .functions = "put remove put-all register compact watch list get read delete",
     .violation_lasts = always,
     .fits = is_watched_store,
     .options = {&watch_keys_option, &watch_streams_option, &watch_self_compacts_option, &watch_current_lists_option},
     .check = check_watch},
    {.name = "watchers",
     .doc = "watchers of one key all see the same values in the same order (Jepsen's etcd test)",
     .functions = "write watch final-watch",
     .check = check_watchers},
    {.name = "revisions",
     .doc = "a store with revisions: conditions, branches, versions, ranges and old values (etcd's data model)",
     .functions = "update list read-at compact",
     .violation_lasts = always,
     .check = check_revisions},
    {.name = "old-reads",
     .doc = "registers whose writes also read an old revision: each returns the value of that revision",
     .functions = "read write",
     .by_name_only = true,
     .check = check_old_reads},
    {.name = "log",
     .doc = "Kafka's logs: no message is lost, duplicated or skipped (Jepsen's anomalies)",
     .functions = "send poll txn assign subscribe crash debug-topic-partitions",
     .violation_lasts = log_violation_lasts,
     .fits = is_log,
     .options = {&unseen_option, &exactly_once_option},
     .check = check_log},
    {.name = "write-skew",
     .doc = "two inserts per key, of which at most one may succeed (Adya's G2)",
     .functions = "insert",
     .fits = is_write_skew,
     .check_named = check_pattern},
    {.name = "monotonic",
     .doc = "inserts of the greatest value plus 1: values grow with the database's time",
     .functions = "read add",
     .fits = is_monotonic,
     .check_named = check_pattern},
    {.name = "sequential-writes",
     .doc = "rows inserted in order: a read that finds a row also finds all earlier rows",
     .functions = "read write add",
     .fits = is_sequential_writes,
     .by_name_only = true,
     .check_named = check_pattern},
    {.name = "causal-reverse",
     .doc = "a read that sees an insert also sees all inserts that ended before that one began",
     .functions = "read write",
     .fits = is_causal_reverse,
     .by_name_only = true,
     .check_named = check_pattern},
};
#define CHECKERS_COUNT (sizeof checkers / sizeof *checkers)
static_assert(CHECKERS_COUNT <= CHECKERS_MAX, "raise CHECKERS_MAX");

const struct checker *checkers_all(size_t *count) {
    *count = CHECKERS_COUNT;
    return checkers;
}

uint32_t word_index(const char *words, const char *word) {
    for (uint32_t index = 0; *words; index++) {
        size_t size = strcspn(words, " ");
        if (strncmp(words, word, size) == 0 && word[size] == 0) return index;
        words += size + (words[size] == ' ');
    }
    return NONE;
}

bool is_word_of(const char *words, const char *word) {
    return word_index(words, word) != NONE;
}

const struct checker *checker_find(const char *model) {
    char name[64];
    snprintf(name, sizeof name, "%.*s", (int)strcspn(model, ":"), model);
    for (size_t i = 0; i < CHECKERS_COUNT; i++)
        if (strcmp(checkers[i].name, name) == 0 || (checkers[i].also && is_word_of(checkers[i].also, name)))
            return &checkers[i];
    return nullptr;
}

static bool checker_knows_operations(const struct checker *c, const struct history *h) {
    bool seen[OP_CUSTOM + sizeof h->custom / sizeof *h->custom] = {false};
    for (uint32_t op = 0; op < h->count; op++) seen[h->f[op]] = true;
    for (uint32_t f = 0; f < OP_CUSTOM + h->custom_count; f++)
        if (seen[f] && !is_word_of(c->functions, history_function_name(h, (uint16_t)f))) return false;
    return true;
}

bool checker_understands(const struct checker *c, const struct history *h) {
    return checker_knows_operations(c, h) && (!c->fits || c->fits(h));
}

const struct model *model_for(const struct history *h) {
    for (size_t i = 0; i < CHECKERS_COUNT; i++) {
        const struct model *m = model_find(checkers[i].name);
        if (m && checker_understands(&checkers[i], h)) return m;
    }
    return nullptr;
}

const struct checker *checker_guess(const struct history *h, bool consistency) {
    for (size_t i = 0; i < CHECKERS_COUNT; i++) {
        const struct checker *c = &checkers[i];
        if (!c->by_name_only && (c->takes_consistency || !consistency) && checker_understands(c, h)) return c;
    }
    return nullptr;
}

bool result_refuse_json(const struct history *h, const char *name, struct check_result *out) {
    for (uint32_t op = 0; h->has_json && op < h->count; op++) {
        if (h->argument[op].kind != VALUE_JSON && h->result[op].kind != VALUE_JSON) continue;
        result_start(out, name);
        result_set(out, VERDICT_UNKNOWN,
                   "operation %u has an object, a boolean, a fraction or a wide integer in a value, which built-in "
                   "models do not accept; use a check of your own",
                   op);
        return true;
    }
    return false;
}

void checker_check(const struct checker *c, const struct history *h, const struct check_options *o,
                   struct check_result *out) {
    if (result_refuse_json(h, c->name, out)) return;
    if (c->measures_time)
        check_in_time_unit(c, h, o, out);
    else if (c->check)
        c->check(h, o, out);
    else
        (c->check_named ? c->check_named : check_model)(c->name, h, o, out);
    result_require_reads(h, o, out);
    result_require_evidence(out);
    result_name_options(c, h, o, out);
}
