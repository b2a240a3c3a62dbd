/* Takes every field of every fault, and every setting, through a written plan and back. The tables drive the tests, so
 * they cover a new row too. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/search/shrink/text.h"
#include "tests/harness/script/script_support.h"

static struct plan_origin origin = {.check = ""};

static int load_origin(void **state) {
    origin.script = load_text("", nullptr, nullptr);
    origin.scenario = script_scenario(origin.script);
    return 0;
}

static int free_origin(void **state) {
    script_free(origin.script);
    return 0;
}

static struct plan empty_plan(void) {
    return (struct plan){&origin, .time_ns = NS_PER_S, .world = origin.scenario->world, .has_timeline = true,
                         .has_ops = true};
}

/* Leaves the written scenario in `text`. */
static struct script *write_and_load(const struct plan *p, struct buffer *text) {
    struct error e;
    struct script *s = script_load("plan.lua", plan_write(p, text).scenario_text, nullptr, &e);
    if (!s) fail_msg("%s, for:\n%s", e.text, text->data);
    return s;
}

static struct fault_spec requested;
static char requested_name[128];

static int keep_request(struct script_cluster *c, struct fault_request r, uint32_t *fault, struct error *e) {
    requested = r.spec;
    snprintf(requested_name, sizeof requested_name, "%s", r.name);
    *fault = 0;
    return 0;
}

static void set_example(const struct fault_field *row, struct fault_spec *spec) {
    switch (row->unit) {
    case FAULT_TEXT: strcpy((char *)spec + row->offset, "a \"b\" \\"); break;
    case FAULT_SWITCH:
    case FAULT_MOMENT: fault_field_set(row, spec, 1); break;
    case FAULT_SHARE: fault_field_set(row, spec, 123457); break;
    case FAULT_SECONDS: fault_field_set(row, spec, (int64_t)(row->high * 1e9) - 1); break;
    case FAULT_OFFSET: fault_field_set(row, spec, (int64_t)(row->low * 1e9) + 1953125); break; /* 2^-9 s */
    case FAULT_DRIFT: fault_field_set(row, spec, (int64_t)row->low); break;
    case FAULT_NODES: fault_field_set(row, spec, 1u << 0 | 1u << 3); break;
    case FAULT_COUNT:
    case FAULT_BYTES: fault_field_set(row, spec, (int64_t)row->high); break;
    }
}

/* Writes the event into `text`, and runs that until it has requested its fault. */
static void write_and_run(struct journal_event *event, struct buffer *text) {
    struct plan p = empty_plan();
    p.events = event;
    p.events_count = 1;
    struct error e;
    struct script *s = write_and_load(&p, text);
    struct quiet_world *w = quiet_world_new(p.world.nodes);
    struct script_cluster cluster = {&w->base, history_new(), .begin = keep_request};
    requested = (struct fault_spec){FAULT_KINDS};
    if (script_start(s, &cluster, &e) || quiet_world_run(w, s, NS_PER_S, &e))
        fail_msg("%s, for:\n%s", e.text, text->data);
    assert_int_equal(requested.kind, event->spec.kind);
    assert_int_equal(requested.nodes, event->spec.nodes);
    if (memcmp(requested.links, event->spec.links, sizeof requested.links) != 0)
        fail_msg("the links have changed in:\n%s", text->data);
    script_free(s);
    history_free(cluster.history);
    quiet_world_free(w);
}

static void expect_same_field(const struct fault_field *row, const struct fault_spec *spec, const struct buffer *text) {
    const char *before = (const char *)spec + row->offset, *after = (const char *)&requested + row->offset;
    if (row->unit == FAULT_TEXT ? strcmp(before, after) != 0 : memcmp(before, after, row->size) != 0)
        fail_msg("the field %s has changed in:\n%s", row->name, text->data);
}

static void expect_field_survives(const struct fault_field *row, enum fault_kind kind) {
    struct journal_event event = {{kind}, .lasts_ns = UINT64_MAX};
    if (kind == FAULT_LINK) event.spec.links[1] = 1u << 2;
    if (kind != FAULT_LINK && kind != FAULT_MEMBERS) event.spec.nodes = 1u << 1;
    set_example(row, &event.spec);
    struct buffer text = {};
    write_and_run(&event, &text);
    expect_same_field(row, &event.spec, &text);
    buffer_free(&text);
}

static void every_field_of_every_fault_survives_a_timeline(void **state) {
    EACH_FAULT_FIELD(row)
        for (enum fault_kind kind = 0; kind < FAULT_KINDS; kind++)
            if (row->kinds >> kind & 1) expect_field_survives(row, kind);
}

/* Returns an event with the fixed fields of the function, and a value for its required options or for all of them. */
static struct journal_event example_of_call(const struct fault_call *call, bool has_all) {
    struct journal_event e = {{call->kind, call->kind == FAULT_LINK ? 0 : 1u << 1}, .lasts_ns = UINT64_MAX};
    strcpy(e.name, call->name);
    for (const struct call_option *o = call->options; o < call->options + CALL_OPTIONS_MAX && o->name; o++) {
        const struct fault_field *row = fault_field_named(o->field);
        if (!has_all && !o->is_required) continue;
        set_example(row, &e.spec);
        if (row->unit == FAULT_TEXT) strcpy((char *)&e.spec + row->offset, strcmp(o->name, "path") ? "10.0.0.1" : "/a");
        if (row->unit == FAULT_NODES) fault_field_set(row, &e.spec, strcmp(o->name, "both") ? 1u << 0 : 1u << 3);
        if (row->unit == FAULT_BYTES) fault_field_set(row, &e.spec, 4096);
    }
    for (size_t i = 0; i < sizeof call->fixed / sizeof *call->fixed && call->fixed[i].field; i++) {
        const struct fault_field *row = fault_field_named(call->fixed[i].field);
        if (call->fixed[i].text)
            strcpy((char *)&e.spec + row->offset, call->fixed[i].text);
        else
            fault_field_set(row, &e.spec, call->fixed[i].value);
    }
    return e;
}

/* Returns whether the event was written with this function. In any case, it must start the same fault. */
static bool expect_event_survives(struct journal_event *e, const struct fault_call *call) {
    struct buffer text = {};
    write_and_run(e, &text);
    EACH_FAULT_FIELD(row)
        if (row->kinds >> e->spec.kind & 1) expect_same_field(row, &e->spec, &text);
    size_t size = call->traits & NAMES_ITSELF ? strlen(e->name) : sizeof e->name;
    if (strncmp(requested_name, e->name, size) != 0) fail_msg("it is called %s in:\n%s", requested_name, text.data);
    bool has_call = strstr((char *)text.data, call->function);
    buffer_free(&text);
    return has_call;
}

static void every_function_starts_the_fault_that_it_was_written_for(void **state) {
    enum { NODES = 0x1f, CLIENTS = 0x20 };
    static const struct {
        uint32_t from, to, back_from, back_to;
    } shapes[] = {
        {1, 2},
        {1, NODES},
        {NODES, 4},
        {3, 12},
        {NODES, NODES},
        {1, 2, 2, 1},
        {3, 28, 28, 3},
        {3, NODES, NODES, 3},
        {1, CLIENTS},
        {CLIENTS, 2},
        {1, NODES | CLIENTS},
        {2, CLIENTS, CLIENTS, 2},
        {1, 2, 4, 8},
        {1, NODES | CLIENTS, NODES | CLIENTS, 1},
    };
    assert_int_equal(empty_plan().world.nodes, mask_count(NODES));
    for (const struct fault_call *call = fault_calls; call < fault_calls + fault_calls_count; call++) {
        size_t written = 0, count = call->kind == FAULT_LINK ? sizeof shapes / sizeof *shapes : 1;
        for (size_t i = 0; i < 2 * count; i++) {
            struct journal_event e = example_of_call(call, i % 2);
            for (uint32_t n = 0; call->kind == FAULT_LINK && n < ENDPOINTS_MAX; n++)
                e.spec.links[n] = ((shapes[i / 2].from >> n & 1 ? shapes[i / 2].to : 0) |
                                   (shapes[i / 2].back_from >> n & 1 ? shapes[i / 2].back_to : 0)) &
                                  ~(1u << n);
            written += expect_event_survives(&e, call);
        }
        if (written < 2) fail_msg("%s was not used", call->function);
    }
}

static void a_fault_keeps_a_name_of_its_own(void **state) {
    struct journal_event e = {{FAULT_PAUSE, 1}, .lasts_ns = UINT64_MAX, .name = "long \"GC\""};
    assert_true(expect_event_survives(&e, fault_call_next(&e, nullptr)));
}

static void expect_world_survives(const struct plan *p) {
    struct buffer text = {};
    struct script *s = write_and_load(p, &text);
    const struct world_config *back = &script_scenario(s)->world;
    EACH_SETTING(row)
        if (setting_get(row, back) != setting_get(row, &p->world))
            fail_msg("the setting %s has changed in:\n%s", row->name, text.data);
    assert_int_equal(back->sync_max_ns, p->world.sync_max_ns);
    assert_int_equal(back->clients_stay_on_side, p->world.clients_stay_on_side);
    assert_int_equal(back->regions.count, p->world.regions.count);
    assert_int_equal(back->regions.one_way_ns[0][1], p->world.regions.one_way_ns[0][1]);
    assert_true(back->timeouts_given >= p->world.timeouts_given);
    script_free(s);
    buffer_free(&text);
}

/* Returns a value that is not the default, and that fits the defaults of the other settings. */
static uint64_t example_value(const struct setting_row *row) {
    uint64_t standard = setting_get(row, script_default_world());
    switch (row->form) {
    case FORM_SECONDS: return (standard ? standard : (uint64_t)(row->low * 1e9)) + 1;
    case FORM_SYNC:
    case FORM_COST: return standard + 1;
    case FORM_WRITEBACK: return 1234 * NS_PER_MS;
    default: return (uint64_t)((double)standard == row->high ? row->low : row->high);
    }
}

static void every_setting_survives_a_shrunk_scenario(void **state) {
    EACH_SETTING(row) {
        struct plan p = empty_plan();
        if (!row->size) continue;
        setting_set(row, &p.world, example_value(row));
        assert_false(setting_is_default(row, &p.world));
        expect_world_survives(&p);
        setting_reset(row, &p.world);
        assert_true(setting_is_default(row, &p.world));
    }
}

static void settings_with_several_members_survive_too(void **state) {
    static const char regions[] =
        "network = { regions = { names = { 'a', 'b' }, placement = { 1, 1, 2, 2, 2 }, rtt = { { 0, 1 }, { 1, 0 } } } }";
    static const char *const fields[] = {"cluster = { sync = { 0.0002, 0.5 } }",
                                         "cluster = { heartbeat = 0.05 }",
                                         "cluster = { costs = 'measured', read_cost = 0 }",
                                         "client = { pinned = 'side' }",
                                         "network = { latency = 0.0001, jitter = 0.0002 }",
                                         regions};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        char *text = xformat("return { workload = register {}, %s }", fields[i]);
        struct script *s = load_text(text, nullptr, nullptr);
        struct plan p = empty_plan();
        assert_non_null(s);
        p.world = script_scenario(s)->world;
        expect_world_survives(&p);
        script_free(s);
        free(text);
    }
}

int main(void) {
    origin.options.target = target_of("raft");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_field_of_every_fault_survives_a_timeline),
        cmocka_unit_test(every_function_starts_the_fault_that_it_was_written_for),
        cmocka_unit_test(a_fault_keeps_a_name_of_its_own),
        cmocka_unit_test(every_setting_survives_a_shrunk_scenario),
        cmocka_unit_test(settings_with_several_members_survive_too),
    };
    return cmocka_run_group_tests(tests, load_origin, free_origin);
}
