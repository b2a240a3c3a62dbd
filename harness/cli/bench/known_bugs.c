/* Recognizes a failed run as a known bug: by the operations that its check names, and by the servers' own logs. */
#include "harness/cli/bench/known_bugs.h"

#include "harness/cli/bench/listed_bugs.h"
#include "history/lists.h"

#define NO_OP UINT32_MAX
#define ETCD_COMPACTED "required revision has been compacted"
#define ETCD_LEASE_MIN_NS (2 * NS_PER_S)
#define ETCD_READ_TIMEOUT_NS (7 * NS_PER_S) /* how long etcd retries a read index, with its default timeouts */

#define EACH_OP(op, h) for (uint32_t op = 0; op < (h)->count; op++)
#define EACH_OFFENDER(op, run)                                                                                         \
    for (const uint32_t *op = (run)->check->ops; op && op < (run)->check->ops + (run)->check->ops_count; op++)

static bool is_call(const struct history *h, uint32_t op, const char *function) {
    return strcmp(history_function_name(h, h->f[op]), function) == 0;
}

/* Returns the revision of the first or last change that a watch returned, or 0 if it returned none. */
static int64_t change_revision(const struct history *h, uint32_t watch, bool last) {
    struct value changes = list_element(h, h->result[watch], 1);
    return list_element(h, list_element(h, changes, last ? changes.size - 1 : 0), 0).integer;
}

static uint32_t last_offender(const struct failed_run *run) {
    return run->check->ops_count ? run->check->ops[run->check->ops_count - 1] : NO_OP;
}

/* NODE_NONE stands for any node. */
static bool was_logged(const struct failed_run *run, const char *text, uint8_t node, uint64_t from_ns, uint64_t to_ns) {
    for (size_t i = 0; i < run->logs->count; i++) {
        const struct log_line *line = &run->logs->lines[i];
        if (node != NODE_NONE && line->node != node) continue;
        if (line->time_ns >= from_ns && line->time_ns <= to_ns && strstr(line->text, text)) return true;
    }
    return false;
}

/* Returns whether a compaction up to a revision from low to high began before this time. */
static bool was_compacted(const struct history *h, int64_t low, int64_t high, uint64_t before_ns) {
    EACH_OP(op, h) {
        int64_t revision = h->argument[op].integer;
        if (is_call(h, op, "compact") && h->invoke_ns[op] < before_ns && revision >= low && revision <= high)
            return true;
    }
    return false;
}

/* A watch covers more than its last change only after a notification of progress. */
static bool watch_claims_progress(const struct failed_run *run) {
    const struct history *h = run->history;
    EACH_OFFENDER(op, run) {
        int64_t upto = list_element(h, h->result[*op], 0).integer;
        if (is_call(h, *op, "watch") && upto >= h->argument[*op].integer && upto > change_revision(h, *op, true))
            return true;
    }
    return false;
}

/* Returns the watch that lacks the change of another offender, and sets *revision to that change's; or NO_OP. */
static uint32_t find_incomplete_watch(const struct failed_run *run, int64_t *revision) {
    const struct history *h = run->history;
    *revision = 0;
    EACH_OFFENDER(op, run) if (h->result[*op].kind == VALUE_INT) *revision = h->result[*op].integer;
    EACH_OFFENDER(op, run) {
        if (is_call(h, *op, "watch") && h->argument[*op].integer <= *revision) return *op;
    }
    return NO_OP;
}

static bool watch_starts_at_compacted_removal(const struct failed_run *run) {
    int64_t missed;
    uint32_t watch = find_incomplete_watch(run, &missed);
    return watch != NO_OP && run->history->argument[watch].integer == missed &&
           was_compacted(run->history, missed, missed, run->history->complete_ns[watch]);
}

/* etcd should have cancelled the watch. Instead it went on after the compacted revision. */
static bool watch_skips_compacted_change(const struct failed_run *run) {
    const struct history *h = run->history;
    int64_t missed;
    uint32_t watch = find_incomplete_watch(run, &missed);
    return watch != NO_OP &&
           was_compacted(h, h->argument[watch].integer + 1, change_revision(h, watch, true), h->complete_ns[watch]);
}

static bool snapshot_brings_early_change(const struct failed_run *run) {
    const struct history *h = run->history;
    uint32_t watch = last_offender(run);
    return watch != NO_OP && was_logged(run, "\"applying snapshot\"", h->node[watch], 0, h->complete_ns[watch]);
}

/* The same node has returned the early change to the same client before. */
static bool snapshot_repeats_change(const struct failed_run *run) {
    const struct history *h = run->history;
    uint32_t watch = last_offender(run);
    if (!snapshot_brings_early_change(run)) return false;
    for (uint32_t op = 0; op < watch; op++) {
        if (h->process[op] != h->process[watch] || h->node[op] != h->node[watch] || !is_call(h, op, "watch")) continue;
        if (change_revision(h, op, true) >= change_revision(h, watch, false)) return true;
    }
    return false;
}

static bool compaction_of_removal_resumed(const struct failed_run *run) {
    const struct history *h = run->history;
    if (!was_logged(run, "resume scheduled compaction", NODE_NONE, 0, UINT64_MAX)) return false;
    EACH_OP(op, h) {
        int64_t revision = h->result[op].integer;
        if (is_call(h, op, "remove") && revision && was_compacted(h, revision, revision, UINT64_MAX)) return true;
    }
    return false;
}

/* Both replace the file of the database. The node panics later. */
static bool defragmented_in_snapshot(const struct failed_run *run) {
    bool applying[UINT8_MAX + 1] = {false};
    for (size_t i = 0; i < run->logs->count; i++) {
        const struct log_line *line = &run->logs->lines[i];
        if (strstr(line->text, "\"applying snapshot\"")) applying[line->node] = true;
        if (strstr(line->text, "\"applied snapshot\"") || strstr(line->text, "starting an etcd server"))
            applying[line->node] = false;
        bool overlaps = applying[line->node] && strstr(line->text, "\"defragmented\"");
        if (overlaps && was_logged(run, "panic", line->node, line->time_ns, UINT64_MAX)) return true;
    }
    return false;
}

static bool write_read_compacted_revision(const struct failed_run *run) {
    const struct history *h = run->history;
    EACH_OP(op, h) {
        if (op > last_offender(run)) break;
        if (is_call(h, op, "write") && strstr(history_text(h, h->error[op]), ETCD_COMPACTED)) return true;
    }
    return false;
}

/* etcd sends the retry with the id of the first request, so it accepts a late answer to that one. */
static bool read_index_retried(const struct failed_run *run) {
    const struct history *h = run->history;
    uint32_t read = last_offender(run);
    if (read == NO_OP) return false;
    uint64_t from_ns = h->invoke_ns[read] > ETCD_READ_TIMEOUT_NS ? h->invoke_ns[read] - ETCD_READ_TIMEOUT_NS : 0;
    return was_logged(run, "ReadIndex response took too long, retrying", h->node[read], from_ns, h->complete_ns[read]);
}

static bool acquire_outlasted_lease(const struct failed_run *run) {
    const struct history *h = run->history;
    EACH_OFFENDER(op, run) {
        if (is_call(h, *op, "acquire") && h->complete_ns[*op] - h->invoke_ns[*op] > ETCD_LEASE_MIN_NS) return true;
    }
    return false;
}

/* etcd logs a sync that took more than a second. Here, one ended during the life of the lease. */
static bool leader_sync_stalled(const struct failed_run *run) {
    const uint64_t rest_ns = 5 * NS_PER_S; /* etcd logs a slow sync when it ends, which may be after the failure */
    const struct history *h = run->history;
    uint32_t end = last_offender(run);
    return end != NO_OP && was_logged(run, "slow fdatasync", NODE_NONE, h->invoke_ns[run->check->ops[0]],
                                      h->complete_ns[end] + rest_ns);
}

/* Returns whether another change of the same key was under way at the same time. */
static bool has_raced(const struct history *h, uint32_t update) {
    EACH_OP(op, h) {
        if (op == update || h->key[op] != h->key[update] || h->f[op] == OP_READ || h->status[op] == OP_FAIL) continue;
        if (h->invoke_ns[op] <= h->complete_ns[update] && h->invoke_ns[update] <= h->complete_ns[op]) return true;
    }
    return false;
}

static bool list_has(const struct history *h, struct value list, struct value wanted) {
    for (uint32_t i = 0; i < list.size; i++)
        if (history_value_equal(h, list_element(h, list, i), wanted)) return true;
    return false;
}

/* Returns when the first offender's change was known to be lost: an append is lost at the first read that lacks it. */
static uint64_t lost_by_ns(const struct failed_run *run) {
    const struct history *h = run->history;
    uint32_t change = run->check->ops[0];
    for (uint32_t op = change; h->f[change] == OP_APPEND && op < h->count; op++) {
        bool later_read = h->f[op] == OP_READ && h->status[op] == OP_OK && h->invoke_ns[op] > h->complete_ns[change];
        if (later_read && h->key[op] == h->key[change] && !list_has(h, h->result[op], h->argument[change]))
            return h->complete_ns[op];
    }
    return h->complete_ns[last_offender(run)];
}

static bool updates_raced_without_fault(const struct failed_run *run) {
    const struct history *h = run->history;
    bool raced = false;
    EACH_OFFENDER(op, run) raced = raced || (h->f[*op] != OP_READ && has_raced(h, *op));
    for (uint32_t i = 0; raced && i < h->faults_count; i++)
        raced = h->faults[i].start_ns > lost_by_ns(run) || h->faults[i].end_ns < h->invoke_ns[run->check->ops[0]];
    return raced;
}

static bool lost_power_between(const struct history *h, uint64_t from_ns, uint64_t to_ns) {
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind == SAMPLE_LOSS && s->time_ns >= from_ns && s->time_ns <= to_ns) return true;
    }
    return false;
}

/* Whether a power loss came before the outage, NATS never served again, and a client got "stream not found". */
static bool outage_shows_lost_stream(const struct failed_run *run) {
    const struct history *h = run->history;
    EACH_OP(op, h) {
        if (h->status[op] == OP_OK && h->invoke_ns[op] > run->check->from_ns) return false;
    }
    return history_find_string(h, "stream not found") != NO_STRING && lost_power_between(h, 0, run->check->from_ns);
}

/* A power loss took the whole stream, or a change that no race can have overwritten. */
static bool power_loss_took_data(const struct failed_run *run) {
    const struct history *h = run->history;
    if (builtin_of(run->check) == BUILTIN_AVAILABLE) return outage_shows_lost_stream(run);
    if (run->check->ops_count && !has_raced(h, run->check->ops[0]))
        return lost_power_between(h, h->complete_ns[run->check->ops[0]], lost_by_ns(run));
    return !run->check->ops_count && history_find_string(h, "stream not found") != NO_STRING &&
           lost_power_between(h, 0, UINT64_MAX);
}

static bool power_loss_damaged_log(const struct failed_run *run) {
    return lost_power_between(run->history, 0, UINT64_MAX) &&
           was_logged(run, "Bad file format reading the append only file", NODE_NONE, 0, UINT64_MAX);
}

/* The leader's heartbeats do not wait for its disk, so no follower stands for election during the outage. */
static bool stall_brought_no_election(const struct failed_run *run) {
    const struct history *h = run->history;
    if (!run->check->has_period) return false;
    uint64_t from_ns = run->check->from_ns, to_ns = run->check->to_ns, middle_ns = from_ns + (to_ns - from_ns) / 2;
    bool stalled = false;
    for (const struct fault_record *f = h->faults; f < h->faults + h->faults_count; f++)
        if (f->start_ns <= middle_ns && f->end_ns >= middle_ns)
            stalled |= strcmp(history_text(h, f->name), "disk stall") == 0;
    return stalled && !was_logged(run, "entering candidate state", NODE_NONE, from_ns, middle_ns);
}

#define BUG(tracker, number, in_mind, evidence, ...) {"#" #number, tracker #number, in_mind, evidence, {__VA_ARGS__}},
#define SYSTEM(target, version, ...) {target, version, (const struct known_bug[]){__VA_ARGS__{0}}},
const struct known_system known_systems[] = {
#include "harness/cli/bench/known_bugs.def"
    {0}};

static bool has_cause(const struct check_result *check, const char *cause) {
    size_t size = strcspn(check->cause, ":");
    return strcmp(check->name, cause) == 0 || (size == strlen(cause) && memcmp(check->cause, cause, size) == 0);
}

const struct known_bug *known_bug_of(const struct known_system *system, const struct failed_run *run) {
    for (const struct known_bug *bug = system->bugs; bug->name; bug++) {
        if (bug->symptoms && listed_bug_fits(bug, run)) return bug;
        for (size_t i = 0; i < BUG_CAUSES_MAX && bug->causes[i]; i++)
            if (has_cause(run->check, bug->causes[i]) && bug->evidence(run)) return bug;
    }
    return nullptr;
}
