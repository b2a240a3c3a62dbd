/* Holds the table of the service checks, chooses their default limits, and fills in their results. */
#include "harness/run/judge/service/internal.h"

#include <stdarg.h>
#include <stdlib.h>

#define FAILOVER_DEFAULT_NS (5 * NS_PER_S) /* used if the target file does not set `failover` */

static service_function *const judges[SERVICE_KINDS] = {
    [SERVICE_NEW_LEADER] = judge_new_leader,
    [SERVICE_STABLE_LEADER] = judge_stable_leader,
    [SERVICE_MAJORITY_SERVES] = judge_majority_serves,
    [SERVICE_MINORITY_REFUSES] = judge_minority_refuses,
    [SERVICE_LAG] = judge_lag,
    [SERVICE_CATCHES_UP] = judge_catches_up,
    [SERVICE_LATENCY] = judge_latency,
    [SERVICE_THROUGHPUT] = judge_throughput,
    [SERVICE_SUCCESS] = judge_success,
    [SERVICE_MESSAGES] = judge_messages,
};

void service_result(struct check_result *out, enum verdict verdict, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    free(out->detail);
    out->detail = xvformat(format, arguments);
    va_end(arguments);
    out->verdict = verdict;
    out->reason = verdict == VERDICT_UNKNOWN ? "nothing could be checked" : NULL;
}

void service_name_operation(struct check_result *out, uint32_t op) {
    out->ops = xmalloc(sizeof *out->ops);
    out->ops[0] = op;
    out->ops_count = 1;
}

void service_judge(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    struct service_check limited = *k;
    *out = (struct check_result){.name = xstrdup(service_name(k->kind))};
    if (k->optional && !s->failover_ns) {
        service_result(out, VERDICT_VALID, "not checked: it is optional, and the target file has no `failover`");
        return;
    }
    if (s->several_leaders && (k->kind == SERVICE_NEW_LEADER || k->kind == SERVICE_STABLE_LEADER)) {
        service_result(out, k->optional ? VERDICT_VALID : VERDICT_UNKNOWN,
                       "not checked: the target has several leaders");
        return;
    }
    if (!k->limit_ns) {
        limited.limit_ns = s->failover_ns ? s->failover_ns : FAILOVER_DEFAULT_NS;
        if (k->kind == SERVICE_MAJORITY_SERVES) limited.limit_ns += s->retry_ns;
    }
    judges[k->kind](s, &limited, out);
}
