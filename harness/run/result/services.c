/* What a run does for a target with services: it refuses checks that cannot judge that target, says what it
 * changed, and describes the services in JSON. */
#include "harness/run/result/services.h"

#include "harness/run/judge/service/service.h"
#include "harness/run/run.h"
#include "targets/target.h"

#define CPU_SHOWN_SECONDS 2.0 /* a cheaper run needs no tuning */
#define CPU_SHOWN_PROGRAMS 5u

int services_check_scenario(const struct services *all, const struct scenario *s, const char *name, struct error *e) {
    for (size_t i = 0; i < s->checks_count; i++) {
        struct error why;
        if (s->checks[i].kind == CHECK_SERVICE && service_check_fits(all, &s->checks[i].service, &why))
            return error_set(e, "%s: %s: %s", name, s->checks[i].name, why.text);
    }
    return 0;
}

void services_note(const struct target *t, struct run_result *out) {
    struct buffer text = {};
    for (uint32_t i = 0; i < t->services.count; i++) {
        uint64_t stated_ns = third_party_service(t->file, i)->ready_interval_ns;
        if (!stated_ns || stated_ns >= READY_INTERVAL_NS_MIN) continue;
        buffer_printf(&text, "%s%s from %g s to %g s",
                      text.size ? ", " : "harrow changed the interval of health checks: ", t->services.list[i].name,
                      ns_to_seconds(stated_ns), ns_to_seconds(READY_INTERVAL_NS_MIN));
    }
    notes_put(&out->notes, (struct note){NOTE_HEALTH_INTERVAL, .text = (const char *)text.data});
    buffer_free(&text);
}

static json_t *service_names_json(uint32_t nodes) {
    json_t *names = json_array();
    for (uint32_t node; nodes; nodes &= ~node_siblings(node)) {
        node = (uint32_t)__builtin_ctz(nodes);
        json_array_append_new(names, json_text(node_service_name(node)));
    }
    return names;
}

json_t *services_json(const struct services *all) {
    json_t *list = all->count ? json_array() : nullptr;
    EACH_SERVICE(s, all) {
        json_t *nodes = json_array();
        EACH_PLACE(node, s->nodes) json_array_append_new(nodes, json_text(node_name(node).text));
        json_array_append_new(list,
                              json_pack("{s:o, s:o, s:o, s:b, s:b}", "name", json_text(s->name), "nodes", nodes,
                                        "after", service_names_json(s->needs), "serves", s->serves, "once", s->once));
    }
    return list;
}

json_t *failure_groups_json(const struct failure_groups *all) {
    json_t *list = json_array();
    for (size_t i = 0; i < all->count; i++) {
        const struct failure_group *g = &all->list[i];
        json_array_append_new(list, json_pack("{s:o, s:o, s:I, s:b, s:b}", "test", json_text(g->test), "message",
                                              json_text(g->message), "count", (json_int_t)g->count, "allowed",
                                              g->is_allowed, "suggested", g->is_suggested));
    }
    return list;
}

double cpu_total_seconds(json_t *cpu) {
    const char *name;
    json_t *seconds;
    double total = 0;
    json_object_foreach(cpu, name, seconds) total += json_number_value(seconds);
    return total;
}

void cpu_add_json(json_t *root, json_t *cpu) {
    json_t *all = json_copy(cpu);
    json_object_set_new(root, "cpu_seconds", all);
    if (!json_object_get(cpu, CPU_KERNEL)) return;

    double kernel = json_number_at(cpu, CPU_KERNEL);
    json_object_del(all, CPU_KERNEL);
    json_object_set_new(all, CPU_HARROW, json_real(json_number_at(cpu, CPU_HARROW) + kernel));
    json_object_set_new(root, "kernel_cpu_seconds", json_real(kernel));
}

void cpu_print(FILE *out, json_t *cpu, double seeds_per_minute) {
    double total = cpu_total_seconds(cpu);
    if (total < CPU_SHOWN_SECONDS) return;
    fprintf(out, "cpu      %.1f s", total);
    if (seeds_per_minute > 0) fprintf(out, ", %.1f seeds per CPU minute", seeds_per_minute);

    json_t *rest = json_copy(cpu), *seconds;
    const char *name;
    for (size_t i = 0; i < CPU_SHOWN_PROGRAMS && json_object_size(rest); i++) {
        const char *most = nullptr;
        json_object_foreach(rest, name, seconds) {
            if (!most || json_number_value(seconds) > json_number_at(rest, most)) most = name;
        }
        double percent = 100 * json_number_at(rest, most) / total;
        if (i && percent < 1) break;
        fprintf(out, "%s %s %.0f %%", i ? "," : ":", most, percent);
        json_object_del(rest, most);
    }
    fputc('\n', out);
    json_decref(rest);
}

void json_add_location(json_t *object, uint32_t lies_in, uint32_t seen_through) {
    if (lies_in) json_object_set_new(object, "service", json_text(node_service_name((uint32_t)__builtin_ctz(lies_in))));
    if (seen_through) json_object_set_new(object, "seen_through", service_names_json(seen_through));
}
