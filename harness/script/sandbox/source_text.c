/* Searches the text of a scenario for forbidden features, and for the word `expect`. */
#include "harness/script/sandbox/sandbox.h"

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
