/* Says which function of the manual starts a recorded fault. The journal has the fault's name and its fields, with the
 * nodes that were chosen and the strengths that were drawn. Edits change those fields, so the call is derived from
 * them when the plan is written. tests/harness/search/shrink/test_plan_text.c runs each row through Lua and back. */
#include "harness/search/shrink/text.h"

/* clang-format off */
#define SAME(name) {name, name}
#define NEEDED(name, field) {name, field, true}
#define ANY_LINKS (TAKES_NODES | TAKES_BETWEEN | TAKES_ONE_WAY | TAKES_CLIENTS)
#define AIMS SAME("filter"), SAME("from_opener"), SAME("message"), SAME("nth")
#define OF_PODS SAME("program"), SAME("drop_names"), SAME("delete"), SAME("idle")
#define OF_TWINS SAME("empty"), NEEDED("peers", "peers"), SAME("both"), SAME("ignores"), SAME("lies")
#define OF_HTTP SAME("port"), {"method", "http_method"}, {"path", "http_path"}, NEEDED("p", "http_fraction")
#define ON(field) {field, nullptr, 1}
#define ALWAYS(field) {field, nullptr, PPM}

#define NODES(name, function, kind, ...) {name, function, FAULT_##kind, CALL_ON_NODES, 0, __VA_ARGS__}
#define LINKS(name, function, ...) {name, "network." function, FAULT_LINK, CALL_ON_LINKS, __VA_ARGS__}
#define CUT(name, function, form, traits) \
    {name, "partition." function, FAULT_LINK, form, traits, {SAME("filter")}, {ON("cut")}}
#define HTTP(name, function, option, ...) \
    LINKS(name, function, TAKES_NODES | TAKES_ONE_WAY | TAKES_CLIENTS | NAMES_ALL | NAMES_ITSELF, \
          {OF_HTTP, {"after", "http_after"}, option}, __VA_ARGS__)
#define DNS(name, function, ...) {name, "dns." function, FAULT_DNS, CALL_ON_LOOKUPS, 0, __VA_ARGS__}

/* For a fault with another name, the first row that fits is taken. So the simplest function comes first. */
const struct fault_call fault_calls[] = {
    CUT("isolate", "isolate", CALL_ISOLATES, TAKES_CLIENTS),
    CUT("partition one", "one", CALL_ISOLATES, 0),
    CUT("link cut", "link", CALL_CUTS_BETWEEN, 0),
    CUT("one-way cut", "one_way", CALL_CUTS_ONE_WAY, 0),
    LINKS("unreachable", "unreachable", ANY_LINKS, {}, {ON("cut"), ON("unreachable")}),
    LINKS("lost replies", "lose_replies", TAKES_ONE_WAY | TAKES_CLIENTS | ONLY_REPLIES, {},
          {ALWAYS("loss"), {"filter", "tcp and ip[2:2] > (ip[0] & 15) * 4 + (tcp[12] >> 4) * 4"}}),
    LINKS("packet loss", "loss", ANY_LINKS, {NEEDED("p", "loss"), AIMS}),
    LINKS("delay", "delay", ANY_LINKS, {NEEDED("by", "delay"), NEEDED("jitter", "jitter"), AIMS}),
    LINKS("delay", "delay", ANY_LINKS, {NEEDED("jitter", "jitter"), AIMS}, {ON("hold")}, "by = math.huge"),
    LINKS("late messages", "late", ANY_LINKS, {NEEDED("p", "late"), NEEDED("by", "late_by"), AIMS}),
    LINKS("duplication", "duplicate", ANY_LINKS, {NEEDED("p", "duplicate"), AIMS}),
    LINKS("reordering", "reorder", ANY_LINKS, {NEEDED("p", "reorder"), NEEDED("jitter", "jitter"), AIMS}),
    LINKS("corruption", "corrupt", ANY_LINKS, {NEEDED("p", "corrupt"), AIMS}),
    LINKS("corruption", "corrupt", ANY_LINKS, {NEEDED("p", "corrupt"), AIMS}, {ON("corrupt_regardless")},
          "checksums = \"repaired\""),
    LINKS("damaged frames", "corrupt", ANY_LINKS, {NEEDED("p", "damage"), AIMS}, {}, "checksums = \"broken\""),
    LINKS("low bandwidth", "rate", ANY_LINKS, {NEEDED("bytes_per_s", "rate"), AIMS}),
    LINKS("slow link", "slow_link", ANY_LINKS | NAMES_ALL,
          {NEEDED("by", "delay"), NEEDED("jitter", "jitter"), NEEDED("bytes_per_s", "rate"), AIMS}),
    LINKS("packet storm", "storm", ANY_LINKS,
          {NEEDED("loss", "loss"), NEEDED("duplicate", "duplicate"), NEEDED("reorder", "reorder"),
           NEEDED("corrupt", "corrupt"), NEEDED("by", "delay"), NEEDED("jitter", "jitter"), AIMS}),
    LINKS("connection reset", "reset", TAKES_NODES | TAKES_BETWEEN | TAKES_CLIENTS, {SAME("filter")}, {ON("reset")}),
    LINKS("closed connections", "close_after", TAKES_ONE_WAY | TAKES_CLIENTS,
          {NEEDED("bytes", "close_after"), SAME("port")}),
    HTTP("HTTP error", "http_error", NEEDED("status", "http_status"), {}),
    HTTP("HTTP abort", "http_abort", {}, {ON("http_abort")}),
    HTTP("HTTP delay", "http_delay", NEEDED("by", "http_delay"), {}),

    NODES("kill", "process.kill", KILL, {OF_PODS}),
    NODES("terminate", "process.terminate", KILL, {NEEDED("grace", "grace"), OF_PODS}),
    NODES("destroy", "process.destroy", KILL, {}, {ON("forever")}),
    NODES("start failure", "process.start_failure", KILL, {NEEDED("times", "failed_starts"), SAME("program")}),
    NODES("new address", "process.move", KILL, {SAME("names_after"), SAME("old_address"), SAME("drop_names")},
          {ON("move")}),
    NODES("disk wipe", "disk.wipe", KILL, {}, {ON("wipe")}),
    NODES("pause", "process.pause", PAUSE, {SAME("program")}),
    NODES("slow process", "process.slow", SLOW, {NEEDED("percent", "percent"), SAME("program")}),
    NODES("preempt", "process.preempt", PREEMPT, {NEEDED("up_to", "up_to"), SAME("calls_only")}),
    NODES("twin", "process.twin", TWIN, {OF_TWINS, NEEDED("clients", "clients")}),
    NODES("twin", "process.twin", TWIN, {OF_TWINS}, {ON("clients_both")}, "clients = \"both\""),
    {"lie", "process.lie", FAULT_LIE, CALL_ON_NODES, NAMES_ITSELF,
     {NEEDED("how", "how"), SAME("message"), SAME("field"), {"to", "receivers"}, SAME("client"), SAME("copies")}},

    NODES("clock skew", "clock.skew", CLOCK, {NEEDED("offset", "offset"), SAME("program")}),
    NODES("clock jump", "clock.jump", CLOCK, {NEEDED("by", "offset"), SAME("program")}),
    NODES("clock drift", "clock.drift", CLOCK, {NEEDED("ppm", "drift_ppm")}),

    NODES("power loss", "disk.power_loss", POWER, {NEEDED("keep", "keep"), NEEDED("tear", "tear")}),
    NODES("disk damage", "disk.damage", POWER, {SAME("file")}, {ALWAYS("keep"), ON("flip")}),
    NODES("disk truncation", "disk.truncate", POWER, {NEEDED("bytes", "truncate"), SAME("file")}, {ALWAYS("keep")}),
    NODES("disk stall", "disk.stall", DISK, {NEEDED("by", "stall"), SAME("file")}),
    NODES("disk lie", "disk.lie", DISK, {NEEDED("sync", "sync_lie"), SAME("file")}),
    NODES("disk rot", "disk.rot", DISK, {NEEDED("read", "read_rot"), SAME("file")}),
    NODES("disk full", "disk.full", DISK, {NEEDED("bytes", "capacity"), SAME("file")}),
    NODES("disk slow", "disk.slow", DISK, {NEEDED("by", "io_delay"), SAME("file")}),
    NODES("disk slow", "disk.slow", DISK,
          {{"read", "read_delay"}, {"write", "write_delay"}, {"sync", "stall"}, SAME("file")}),
    NODES("disk read error", "disk.read_error", DISK, {NEEDED("read", "read_error"), SAME("errno"), SAME("file")}),
    NODES("disk error", "disk.error", DISK,
          {NEEDED("sync", "sync_error"), {"write", "write_error"}, {"read", "read_error"}, SAME("errno"),
           SAME("file")}),

    DNS("failed lookups", "fail", {SAME("names")}),
    DNS("failed lookups", "fail", {SAME("names")}, {ON("nxdomain")}, "error = \"nxdomain\""),
    DNS("hanging lookups", "hang", {SAME("names")}, {ON("hang")}),
    DNS("stale lookups", "stale", {SAME("names")}, {ON("stale")}),
    DNS("wrong lookups", "wrong", {SAME("names"), SAME("address")}, {ON("wrong")}),
    DNS("wrong lookups", "wrong", {SAME("names"), {"address", "address_of"}}, {ON("wrong")}),
};
/* clang-format on */
const size_t fault_calls_count = sizeof fault_calls / sizeof *fault_calls;

const struct fault_field *fault_field_named(const char *name) {
    const struct fault_field *row = fault_fields;
    while (row < fault_fields + fault_fields_count && strcmp(row->name, name) != 0) row++;
    assert(row < fault_fields + fault_fields_count);
    return row;
}

static bool accepts_zero(const struct fault_field *row) {
    return row->low <= 0 && row->unit != FAULT_TEXT && !(row->needs & FAULT_STREAMS);
}

static bool can_set(const struct fault_call *call, const struct fault_field *row, const struct fault_spec *spec) {
    int64_t value = fault_field_get(row, spec);
    for (const struct call_option *o = call->options; o < call->options + CALL_OPTIONS_MAX && o->name; o++)
        if (strcmp(o->field, row->name) == 0) return value || !o->is_required || accepts_zero(row);

    for (size_t i = 0; i < sizeof call->fixed / sizeof *call->fixed && call->fixed[i].field; i++) {
        if (strcmp(call->fixed[i].field, row->name) != 0) continue;
        if (row->unit == FAULT_TEXT) return strcmp((const char *)spec + row->offset, call->fixed[i].text) == 0;
        return value == call->fixed[i].value;
    }
    return !value || (call->form == CALL_ON_LOOKUPS && strcmp(row->name, "of_clients") == 0);
}

static bool fits(const struct fault_call *call, const struct fault_spec *spec) {
    if (call->kind != spec->kind) return false;
    EACH_FAULT_FIELD(row)
        if (row->kinds >> spec->kind & 1 && !can_set(call, row, spec)) return false;
    return true;
}

const struct fault_call *fault_call_next(const struct journal_event *e, const struct fault_call *previous) {
    bool wants_name = !previous || strcmp(previous->name, e->name) == 0;
    for (const struct fault_call *call = previous ? previous + 1 : fault_calls;; call++) {
        if (call == fault_calls + fault_calls_count) {
            if (!wants_name) return nullptr;
            wants_name = false;
            call = fault_calls;
        }
        if ((strcmp(call->name, e->name) == 0) == wants_name && fits(call, &e->spec)) return call;
    }
}
