/* Guesses whether a line of a third-party log reports an error or a fatal one, from the common formats. */
#include "harness/worlds/cluster/internal.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

enum log_level { LEVEL_NONE, LEVEL_BELOW_ERROR, LEVEL_ERROR, LEVEL_FATAL };

/* Each word of the list has a space on both sides. */
static bool is_among(const char *list, const char *word, size_t size) {
    char padded[16];
    return snprintf(padded, sizeof padded, " %.*s ", (int)size, word) < (int)sizeof padded && strcasestr(list, padded);
}

/* Whether the word is set off like a level: INFO, [Note], info between tabs, "I |", or glog's I0105 at the start. */
static bool is_set_off(const char *line, const char *word, size_t size) {
    bool is_upper = strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == size;
    if (size == 1) return is_upper && ((word == line && isdigit((uint8_t)word[1])) || strncmp(word + 1, " |", 2) == 0);
    return is_upper || (word > line && (word[-1] == '[' || word[-1] == '\t') && strchr("]\t", word[size]));
}

/* Returns the first level in the line. The value of a key, as in level=info or "s":"I", counts anywhere. Any other word
 * counts only up to `message`, because "failed to send INFO" has no level. */
static enum log_level level_of(const char *line, const char *message) {
    bool follows_key = false;
    for (const char *word = line; *word;) {
        size_t size = 0;
        while (isalpha((uint8_t)word[size])) size++;
        if (!size) {
            word++;
            continue;
        }

        if (follows_key || (word <= message && is_set_off(line, word, size))) {
            if (is_among(" f c fatal crit critical panic emerg ", word, size)) return LEVEL_FATAL;
            if (is_among(" e err error severe ", word, size)) return LEVEL_ERROR;
            if (is_among(" d i w trace debug info note notice log warn warning ", word, size)) return LEVEL_BELOW_ERROR;
        }
        follows_key = is_among(" level lvl severity s ", word, size) && (word[size] == '=' || word[size] == '"');
        word += size;
    }
    return LEVEL_NONE;
}

/* The line's own level decides. Without one, its words do, unless it is indented and so continues another line. */
bool log_line_is_error(const char *line) {
    static const char *const words[] = {"error", "fatal", "exception", "failed", "cannot ", "can't ", "unable to "};
    const char *first = line + strlen(line);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        const char *found = strcasestr(line, words[i]);
        if (found && found < first) first = found;
    }

    enum log_level level = level_of(line, first);
    return level == LEVEL_NONE ? *first && !isblank((uint8_t)*line) : level >= LEVEL_ERROR;
}

bool log_line_is_fatal(const char *line) {
    return level_of(line, line + strlen(line)) == LEVEL_FATAL || strcasestr(line, "fatal");
}
