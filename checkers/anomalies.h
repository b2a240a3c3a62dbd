/* The anomalies (see result_anomaly) that several checks give, or that other code looks for. Both sides use these
 * names, so rewording one changes no behaviour. */
#pragma once

#define WATCH_CONTRADICTED_PROGRESS "a watch contradicted the progress that it had reported"
#define WATCH_MISSED_WRITE "a watch missed a write"
#define WATCH_MISSED_DELETION "a watch missed a deletion"
#define WATCH_RETURNED_EARLY_CHANGE "a watch returned a change from before its start"
#define CHANGE_APPEARED_TWICE "a change or a revision appeared twice"
#define REVISIONS_OUT_OF_ORDER "revisions contradict the order of the operations"
#define REVISION_MADE_TWICE "two updates made the same revision"
#define OLD_REVISION_RETURNED "an operation returned an old revision"
#define OLD_REVISION_MISREAD "a read of an old revision returned a wrong value"
#define ACKNOWLEDGED_APPEND_LOST "an acknowledged append was lost"
#define ACQUIRED_WHILE_HELD "a client got a lock that was held"
#define LEASE_ENDED_EARLY "a lease ended too early"
#define RENEWED_LEASE_EXPIRED "a lease expired although its holder kept renewing it"

/* These follow the name of an operation, as in "a read ". */
#define RETURNED_OLD_VALUE "returned an old value"
#define SAW_FAILED_WRITE "saw the value of a failed write"
#define ACTED_ON_WRONG_VALUE "acted on a wrong value"
