/* Searches the text of a scenario for forbidden features, and for hints at what to prepare for its faults. */
#include "harness/script/sandbox/sandbox.h"

#include "base/lua_text.h"

int source_check(const char *name, struct bytes text, struct error *e) {
    static const struct {
        const char *word, *why;
    } refused[] = {{"^", "its result differs between CPUs; use multiplication"},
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

static const struct {
    const char *written, *name; /* in the text, and among the constants of the compiled function */
} changes[] = {{":add", "add"},
               {":promote", "promote"},
               {":remove", "remove"},
               {":replace", "replace"},
               {":resize", "resize"},
               {":change", "change"},
               {"churn", "churn"},
               {"operator.replace", "replace"},
               {"operator.reconcile", "reconcile"},
               {"operator.evacuate", "evacuate"}};
#define CHANGES (sizeof changes / sizeof *changes)

/* Whether the word occurs, other than as the key of a field. */
static bool mentions(struct bytes text, const char *word) {
    for (size_t at = 0; (at = lua_text_word(text, at, word)) != NOT_FOUND; at++)
        if (lua_text_field(text, at, word) != at) return true;
    return false;
}

/* Whether the word is a name in the code, or begins a string, as in cluster["add"]. Prose such as "leaders change"
 * does not count, because the rehearsal that follows can cost more than a short run. */
static bool may_use(struct bytes text, struct bytes code, const char *word) {
    for (size_t at = 0; (at = lua_text_word(text, at, word)) != NOT_FOUND; at++)
        if (at > 0 && strchr("\"'[", text.data[at - 1])) return true;
    return mentions(code, word);
}

void source_add_hints(struct source_hints *hints, struct bytes text) {
    static const char *const disks[] = {"disk.", ":power_loss", ".power_loss", "operator.restore"};
    struct bytes code = lua_text_code(text);
    for (size_t i = 0; i < sizeof disks / sizeof *disks; i++) hints->disks |= mentions(code, disks[i]);
    for (size_t i = 0; i < CHANGES; i++) {
        if (!may_use(text, code, changes[i].name)) continue;
        hints->may_change = true;
        if (mentions(code, changes[i].written)) hints->changes |= 1u << i;
    }
    hints->may_change |= may_use(text, code, "members");
    hints->is_shrunk |= mentions(code, "for field, value in pairs(changes) do scenario[field] = value end");
    hints->may_expect |= mentions(code, "expect");
    free((void *)(uintptr_t)code.data);
}

bool source_has_change(struct source_hints hints, struct bytes bytecode) {
    for (size_t i = 0; i < CHANGES; i++)
        if (hints.changes >> i & 1 && memmem(bytecode.data, bytecode.size, changes[i].name, strlen(changes[i].name)))
            return true;
    return false;
}
