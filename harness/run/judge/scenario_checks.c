/* Runs the checks that a scenario lists, and reviews their violations for causes outside the system under test. */
#include "harness/run/judge/judge.h"

#include <stdlib.h>

/* A bundled protocol gets this many election timeouts to replace a leader, since elections may end in a tie. */
#define FAILOVER_TIMEOUTS 10u

bool is_timed_check(const struct scenario_check *k) {
    if (k->kind == CHECK_SERVICE)
        return k->service.kind != SERVICE_MINORITY_REFUSES && k->service.kind != SERVICE_MESSAGES;
    return k->kind == CHECK_AVAILABLE || k->kind == CHECK_LATENCY;
}

uint64_t client_try_timeout_ns(const struct runner *r) {
    return r->target->retries ? r->scenario->world.try_timeout_ns : r->scenario->world.op_timeout_ns;
}

static uint64_t failover_ns(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    uint64_t elections_ns = FAILOVER_TIMEOUTS * w->election_timeout_ns, promised_ns = r->target->failover_ns;
    if (r->target->takes_settings) return elections_ns;
    /* A target file's promise is for its own timeouts, so it must grow with longer ones. */
    bool grows = promised_ns && r->target->takes_timeouts && w->timeouts_given && elections_ns > promised_ns;
    return grows ? elections_ns : promised_ns;
}

struct service_record service_record_of(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    return (struct service_record){.history = r->history,
                                   .scopes = r->injector.base.scopes,
                                   .requests = r->seen.requests.log,
                                   .requests_count = r->seen.requests.count,
                                   .nodes = w->nodes,
                                   .endpoints = regions_endpoints(&w->regions, w->nodes),
                                   .end_ns = r->main_end_ns,
                                   .failover_ns = failover_ns(r),
                                   .several_leaders = r->target->several_leaders,
                                   .retry_ns = client_try_timeout_ns(r),
                                   .messages = r->seen.final.messages};
}

void judge_timed_check(const struct service_record *s, const struct scenario_check *k, struct check_result *out) {
    if (k->kind == CHECK_SERVICE) {
        service_judge(s, &k->service, out);
    } else if (k->kind == CHECK_LATENCY) {
        check_latency(s->history, k->within_ns, out);
    } else {
        check_available(s->history, k->within_ns, k->during, k->misses, s->end_ns, out);
        service_judge_reads_and_writes(s, k->within_ns, k->during, k->misses, out);
    }
}

static struct check_result linearizable_check(const struct history *h, const char *model_name) {
    bool named = model_name && *model_name;
    const struct model *m = named ? model_find(model_name) : model_for(h);
    if (!m && named)
        return check_result_new("linearizable", VERDICT_UNKNOWN, "there is no model \"%s\"; `harrow models` lists them",
                                model_name);
    if (!m)
        return check_result_new("linearizable", VERDICT_UNKNOWN,
                                "no built-in model supports all operations of this history; choose another check, or "
                                "write a model in Lua");
    struct check_result out;
    check_linearizable(h, m, &(struct check_options){0}, &out);
    return out;
}

void scenario_check_run(const struct runner *r, const struct history *h, const struct scenario_check *k,
                        struct check_result *out) {
    *out = (struct check_result){.verdict = VERDICT_UNKNOWN};
    switch (k->kind) {
    case CHECK_LINEARIZABLE: *out = linearizable_check(h, k->model); break;
    case CHECK_AVAILABLE:
    case CHECK_LATENCY:
    case CHECK_SERVICE: {
        struct service_record record = service_record_of(r);
        judge_timed_check(&record, k, out);
        break;
    }
    case CHECK_LUA: script_check(r->script, k->lua_index, h, out); break;
    case CHECK_MODEL: script_check_model(r->script, k->lua_index, h, &(struct check_options){0}, out); break;
    case CHECK_NAMED: {
        struct check_options o = {0};
        model_options_parse(checker_find(k->model), k->model, r->history, &o, NULL); /* the loader has checked them */
        if (k->consistency) o.consistency = k->consistency;
        checker_check(checker_find(k->model), h, &o, out);
        break;
    }
    }
    if (!out->name) out->name = xstrdup(k->name ? k->name : "check");
    if (!out->detail) out->detail = xstrdup("");
}

struct check_result scenario_check_judge(const struct runner *r, const struct scenario_check *k,
                                         const struct lateness *late) {
    struct check_result out;
    scenario_check_run(r, r->history, k, &out);
    char *overload = out.verdict == VERDICT_INVALID && is_timed_check(k) ? overload_excuse(r, k, late) : NULL;
    if (overload) downgrade_to_unknown(&out, overload);
    if (out.verdict == VERDICT_INVALID && is_timed_check(k) && late->count &&
        lateness_excuses(late, service_record_of(r), k))
        downgrade_to_unknown(
            &out, xformat("%s in %zu windows of 0.1 s, and the limit would have been met without those delays; use "
                          "a less busy machine, fewer nodes or a lower rate",
                          late->cause, late->count));
    promises_review(r, k, &out);
    return out;
}

uint32_t scenario_check_traits(const struct scenario_check *k) {
    if (is_timed_check(k)) return TRAIT_EXCUSABLE | (k->kind == CHECK_LATENCY ? 0 : TRAIT_NEEDS_SPEED);
    bool timed_checker = k->kind == CHECK_NAMED && checker_find(k->model)->depends_on_time;
    return timed_checker || k->kind == CHECK_LUA ? TRAIT_EXCUSABLE : 0; /* a check in Lua may depend on time */
}
