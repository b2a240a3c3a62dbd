/* Searches the text of a scenario for forbidden features, for the word `expect`, and for endless loops. */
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

static bool is_name_character(uint8_t c) {
    return isalnum(c) || c == '_';
}

/* Consumes the next name, keyword or number, and whatever precedes it. */
static struct bytes take_word(struct bytes code, size_t *at) {
    while (*at < code.size && !is_name_character(code.data[*at])) ++*at;
    size_t start = *at;
    while (*at < code.size && is_name_character(code.data[*at])) ++*at;
    return bytes_of(code.data + start, *at - start);
}

static bool is_word(struct bytes word, const char *text) {
    return bytes_equal(word, bytes_str(text));
}

/* `at` follows a `while`. Returns the offset of the loop's end if nothing can leave the loop, or else NOT_FOUND. */
static size_t end_of_endless_loop(struct bytes code, size_t at) {
    if (!is_word(take_word(code, &at), "true") || !is_word(take_word(code, &at), "do")) return NOT_FOUND;
    for (uint32_t depth = 1; depth > 0;) {
        struct bytes word = take_word(code, &at);
        if (!word.size || is_word(word, "break") || is_word(word, "return") || is_word(word, "goto")) return NOT_FOUND;
        depth += is_word(word, "do") || is_word(word, "if") || is_word(word, "function");
        depth -= is_word(word, "end");
    }
    return at;
}

bool source_loops_forever(struct bytes text, uint32_t line) {
    struct bytes code = lua_text_code(text);
    bool found = false;
    for (size_t at = 0; !found && (at = lua_text_word(code, at, "while")) != NOT_FOUND; at++) {
        size_t end = end_of_endless_loop(code, at + strlen("while"));
        found = end != NOT_FOUND && lua_text_line(code, at) <= line && line <= lua_text_line(code, end);
    }
    free((void *)(uintptr_t)code.data);
    return found;
}
