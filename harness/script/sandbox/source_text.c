/* Searches the text of a scenario for forbidden features, and for the faults that it names. */
#include "harness/script/sandbox/sandbox.h"

#include "base/lua_text.h"

int source_check(const char *name, struct bytes text, struct error *e) {
    static const struct {
        const char *word, *why;
    } refused[] = {{"^", "its result differs between processors; use multiplication"},
                   {"__mode", "its effect depends on when memory is freed"},
                   {"__gc", "its effect depends on when memory is freed"}};
    if (text.size > SCRIPT_SOURCE_BYTES_MAX) {
        return error_set(e, "%s: the file has %zu bytes, but a scenario can have at most %zu", name, text.size,
                         SCRIPT_SOURCE_BYTES_MAX);
    }
    struct bytes code = lua_text_code(text);
    int failed = 0;
    for (size_t i = 0; i < sizeof refused / sizeof *refused && !failed; i++) {
        size_t at = lua_text_word(code, 0, refused[i].word);
        const char *quote = i == 0 ? "'" : "";
        if (at != NOT_FOUND)
            failed = error_set(e, "%s:%u: %s%s%s cannot be used in a scenario: %s", name, lua_text_line(code, at),
                               quote, refused[i].word, quote, refused[i].why);
    }
    free((void *)(uintptr_t)code.data);
    return failed;
}

static bool source_calls(struct bytes text, const char *function) {
    if (!memmem(text.data, text.size, function, strlen(function))) return false;
    struct bytes code = lua_text_code(text);
    bool found = false;
    for (size_t at = 0; !found && (at = lua_text_word(code, at, function)) != NOT_FOUND; at++) {
        bool is_field = at > 0 && strchr(".:", code.data[at - 1]);
        size_t end = at + strlen(function);
        found = !is_field && end < code.size && code.data[end] == '(';
    }
    free((void *)(uintptr_t)code.data);
    return found;
}

bool source_calls_expect(struct bytes text) {
    return source_calls(text, "expect") && !source_calls(text, "function expect");
}

/* Kinds of faults, and the functions with which a scenario creates them. */
static const struct fault_functions {
    uint32_t mask;
    const char *names[7]; /* ends with NULL */
} fault_table[] = {
#define FAULT_FUNCTIONS(mask, ...) {mask, {__VA_ARGS__}},
FAULT_FUNCTIONS(1u << FAULT_LINK, "partition.", "network.", ":isolate", ":partition", ":cut")
FAULT_FUNCTIONS(FAULT_CORRUPTION, "network.corrupt", "network.storm")
FAULT_FUNCTIONS(1u << FAULT_KILL, "process.kill", "process.restart", "process.terminate", "process.start_failure")
FAULT_FUNCTIONS(1u << FAULT_KILL, "process.destroy", ":kill", ":terminate")
FAULT_FUNCTIONS(1u << FAULT_PAUSE, "process.pause", ":pause")
FAULT_FUNCTIONS(1u << FAULT_SLOW, "process.slow")
FAULT_FUNCTIONS(1u << FAULT_PREEMPT, "process.preempt")
FAULT_FUNCTIONS(1u << FAULT_CLOCK, "clock.")
FAULT_FUNCTIONS(1u << FAULT_POWER, "disk.power_loss", "disk.damage", "disk.restore", ":power_loss")
FAULT_FUNCTIONS(1u << FAULT_MEMBERS, "cluster:add", "cluster:promote", "cluster:remove", "cluster:replace")
FAULT_FUNCTIONS(1u << FAULT_MEMBERS, "cluster:resize", "cluster:change", "churn {", "churn{", "churn()", "churn({")
FAULT_FUNCTIONS(1u << FAULT_MEMBERS, "operator.replace", "operator.reconcile", "operator.evacuate")
FAULT_FUNCTIONS(1u << FAULT_KILL, "operator.restart", "operator.replace")
FAULT_FUNCTIONS(1u << FAULT_KILL | FAULT_SETTINGS, "operator.upgrade")
FAULT_FUNCTIONS(1u << FAULT_POWER | FAULT_NEW_CLUSTER, "operator.restore")
FAULT_FUNCTIONS(1u << FAULT_UPKEEP, "upkeep(")
FAULT_FUNCTIONS(FAULT_MOMENTS, ":await")
FAULT_FUNCTIONS(1u << FAULT_DISK, "disk.stall", "disk.error", "disk.lie")
FAULT_FUNCTIONS(1u << FAULT_DISK | FAULT_WHOLE_DISKS, "disk.full", "disk.rot", "disk.read_error", "disk.slow")

};

/* Whether the name is that of a global function, like churn, and the scenario has its own function of that name. */
static bool is_redefined(struct bytes code, const char *name) {
    char definition[64], local[64];
    int size = (int)strcspn(name, " ({");
    snprintf(definition, sizeof definition, "function %.*s", size, name);
    snprintf(local, sizeof local, "local %.*s = function", size, name);
    return name[size] &&
           (lua_text_word(code, 0, definition) != NOT_FOUND || lua_text_word(code, 0, local) != NOT_FOUND);
}

/* Returns the needs of the names in `part` of the code. */
static uint32_t needs_of(struct bytes code, struct bytes part) {
    uint32_t mask = 0;
    for (const struct fault_functions *n = fault_table; n < fault_table + sizeof fault_table / sizeof *fault_table; n++)
        for (const char *const *name = n->names; *name; name++)
            if (lua_text_word(part, 0, *name) != NOT_FOUND && !is_redefined(code, *name)) mask |= n->mask;
    bool filters = mask & 1u << FAULT_LINK && lua_text_field(part, 0, "filter") != NOT_FOUND;
    return filters ? mask | FAULT_LINK_FILTERS : mask;
}

static bool has_branch(struct bytes code) {
    static const char *const words[] = {"if", "and", "or"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (lua_text_word(code, 0, words[i]) != NOT_FOUND) return true;
    for (size_t at = 1; (at = lua_text_word(code, at, "[")) != NOT_FOUND; at++)
        if (!strchr("{,; \n", code.data[at - 1])) return true; /* an index, and not the key of a field */
    return false;
}

struct needs source_needs(struct bytes text) {
    struct bytes code = lua_text_code(text);
    struct needs needs = {.possible = needs_of(code, code)};
    size_t at = needs.possible ? lua_text_result(code) : NOT_FOUND;
    if (at != NOT_FOUND) {
        struct bytes table = bytes_of(code.data + at, code.size - at);
        if (!has_branch(table)) needs.certain = needs_of(code, table);
    }
    free((void *)(uintptr_t)code.data);
    return needs;
}
