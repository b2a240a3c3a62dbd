/* Collects facts: what each nemesis did. */
#include "harness/run/facts/collect.h"

void collect_nemeses(const struct runner *r, struct facts *f) {
    const struct target *t = r->target;
    bool has_invariants = r->options->invariants && t->runs_in_process && !r->world->real_time;
    f->nemeses = (struct nemesis_facts){.log = *script_nemesis_log(r->script),
                                        .skipped = r->injector.skipped,
                                        .skipped_count = r->history->faults_count,
                                        .dead = r->world->roster.dead,
                                        .drawn = r->scenario->drawn != NULL,
                                        .lists_operations = r->scenario->lists_operations,
                                        .invariants = has_invariants && !r->world->roster.restores,
                                        .node_programs = t->routed,
                                        .idle_links_ok = t->idle_links_ok,
                                        .crashes_spared = r->injector.spared.faults,
                                        .crash_too_wide = r->injector.spared.too_wide,
                                        .workload_ended = r->main_end_ns < r->time_ns,
                                        .names_no_leader = t->text.size && !target_names_leader(t),
                                        .target = t->title,
                                        .idle_remark = r->seen.no_effect};
}
