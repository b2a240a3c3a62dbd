/* Checks of streams of changes: watches, revisions and logs. */
#pragma once

#include "checkers/checkers.h"

/* Checks watches of a store with revisions, such as etcd. `put`, `remove` and `put-all` return the revision that they
 * created, and `watch` returns all changes of some keys in a range of revisions. The rules are named as in etcd's
 * robustness tests. */
void check_watch(const struct history *h, const struct check_options *o, struct check_result *out);
bool is_watched_store(const struct history *h); /* gets and deletes without a watch are for another check */
extern const struct model_option watch_keys_option, watch_streams_option, watch_self_compacts_option,
    watch_current_lists_option;
/* Checks the watch workload of Jepsen's etcd test. A watch returns {revision, log}: the values that the key had since
 * the last watch of the process. */
void check_watchers(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks the data model of such a store. `update` has conditions and two branches, and returns all keys with their
 * versions before and after it. `list` reads a range with a limit, and `read-at` an old revision. O(n log n). */
void check_revisions(const struct history *h, const struct check_options *o, struct check_result *out);
/* Checks registers whose writes return [revision, an older revision or nil, the key's value at that older revision]. */
void check_old_reads(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks logs like Kafka's: messages have offsets, and consumers poll them in order. The anomalies are named as in
 * Jepsen. Cycles between transactions are not checked. */
void check_log(const struct history *h, const struct check_options *o, struct check_result *out);
bool log_violation_lasts(const struct check_result *invalid); /* see struct checker */
extern const struct model_option unseen_option, exactly_once_option;
bool is_log(const struct history *h); /* does an operation send or poll? */
