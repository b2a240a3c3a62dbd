/* Searches the text of a scenario for forbidden features, for the word `expect`, and for options that may be nil. */
#include "harness/script/sandbox/sandbox.h"

#include <ctype.h>

#include "base/lua/text.h"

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

bool source_may_expect(struct bytes text) {
    struct bytes code = lua_text_code(text);
    bool found = false;
    for (size_t at = 0; !found && (at = lua_text_word(code, at, "expect")) != NOT_FOUND; at++)
        found = lua_text_field(code, at, "expect") != at;
    free((void *)(uintptr_t)code.data);
    return found;
}

const char *const source_node_options[] = {"nodes", "from", "to", nullptr};

/* Looks at the value after the `=` at this offset. A literal is not nil, and neither is a value with a default. */
static bool may_be_nil(struct bytes code, size_t at) {
    size_t end = ++at, depth = 0;
    while (at < code.size && isspace(code.data[at])) at++;
    if (at == code.size || !(isalpha(code.data[at]) || code.data[at] == '_' || code.data[at] == '(')) return false;
    for (; end < code.size && (depth || !strchr(",;})", code.data[end])); end++) {
        depth += (size_t)(!!strchr("({[", code.data[end]) - !!strchr(")}]", code.data[end]));
        if (!depth && end + 4 <= code.size && memcmp(code.data + end, " or ", 4) == 0) return false;
    }
    return true;
}

uint32_t source_nil_options(struct bytes text) {
    struct bytes code = lua_text_code(text);
    uint32_t found = 0;
    for (uint32_t i = 0; source_node_options[i]; i++) {
        const char *name = source_node_options[i];
        for (size_t at = 0; (at = lua_text_word(code, at, name)) != NOT_FOUND; at++) {
            size_t sign = at + strlen(name);
            while (sign < code.size && isspace(code.data[sign])) sign++;
            if (sign < code.size && code.data[sign] == '=' && may_be_nil(code, sign)) found |= 1u << i;
        }
    }
    free((void *)(uintptr_t)code.data);
    return found;
}
