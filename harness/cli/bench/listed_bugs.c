/* Reads a list of bugs, and recognizes a failed run as one of them by its causes and its logs. */
#include "harness/cli/bench/listed_bugs.h"

#include <errno.h>
#include <regex.h>

#include "base/file.h"
#include "base/lua/bundle.h"

/*| @term bug-lists [commands/hunting]
 *| The file of `harrow bench hunt --bugs`.
 *|
 *| It has a line of column names, and then one line for each bug. Tabs separate the columns, and a line that begins
 *| with `#` is a comment. harrow reads these columns, and you can add others for your readers:
 *|
 *| - `id`: the name of the bug.
 *| - `failure`: an extended regular expression for the text `CAUSE_ID: DETAIL` of an invalid check. If it is empty, no
 *|   run counts for the bug.
 *| - `log`, optional: an expression that a log line of the same run must match.
 *| - `setting`, optional: a setting of the target that switches the bug on, such as `defect=early-read`. Such a bug
 *|   gets a hunt of its own.
 *|
 *| Each invalid check counts for the first bug that it fits. */
enum column : uint8_t { ID, FAILURE, LOG, SETTING, COLUMNS };
static const char *const column_names[COLUMNS] = {"id", "failure", "log", "setting"};

struct symptoms {
    char *cells[COLUMNS]; /* NULL for an empty one */
    regex_t patterns[COLUMNS];
    bool is_compiled[COLUMNS];
};

/* Returns the cell of a line with this number from 0, or NULL if it is empty. The caller frees it. */
static char *cell_at(const char *line, size_t number) {
    for (; number > 0 && line; number--) line = strchr(line, '\t') ? strchr(line, '\t') + 1 : nullptr;
    size_t size = line ? strcspn(line, "\t") : 0;
    return size ? xformat("%.*s", (int)size, line) : nullptr;
}

static int find_columns(const char *line, size_t numbers[COLUMNS], struct error *e) {
    for (size_t column = 0; column < COLUMNS; column++) numbers[column] = SIZE_MAX;
    char *name;
    for (size_t number = 0; (name = cell_at(line, number)); number++) {
        for (size_t column = 0; column < COLUMNS; column++)
            if (strcmp(name, column_names[column]) == 0) numbers[column] = number;
        free(name);
    }
    if (numbers[ID] != SIZE_MAX && numbers[FAILURE] != SIZE_MAX) return 0;
    return error_set(e, "expected the columns `id` and `failure`, separated by tabs; see `harrow help bug-lists`");
}

static int read_bug(const char *line, const size_t numbers[COLUMNS], struct known_bug *out, struct error *e) {
    struct symptoms *s = xcalloc(1, sizeof *s);
    for (size_t column = 0; column < COLUMNS; column++) s->cells[column] = cell_at(line, numbers[column]);
    *out = (struct known_bug){.name = s->cells[ID], .address = "", .setting = s->cells[SETTING], .symptoms = s};
    if (!out->name) return error_set(e, "the bug has no `id`");

    for (size_t column = FAILURE; column <= LOG; column++) {
        if (!s->cells[column]) continue;
        int problem = regcomp(&s->patterns[column], s->cells[column], REG_EXTENDED | REG_NOSUB);
        s->is_compiled[column] = !problem;
        if (!problem) continue;
        char why[128];
        regerror(problem, &s->patterns[column], why, sizeof why);
        return error_set(e, "`%s` is not a regular expression: %s", column_names[column], why);
    }
    return 0;
}

/* Returns 0, or the number of the line that is wrong. */
static size_t read_lines(char *text, struct known_bug bugs[BUGS_MAX + 1], struct error *e) {
    size_t numbers[COLUMNS], count = 0;
    bool has_columns = false;
    char *line;
    for (size_t number = 1; (line = strsep(&text, "\n")); number++) {
        line[strcspn(line, "\r")] = 0;
        if (*line == '#' || !line[strspn(line, " \t")]) continue;
        int failed = !has_columns        ? find_columns(line, numbers, e)
                     : count == BUGS_MAX ? error_set(e, "a list can have at most %u bugs", BUGS_MAX)
                                         : read_bug(line, numbers, &bugs[count++], e);
        if (failed) return number;
        has_columns = true;
    }
    if (!count) error_set(e, "the file lists no bug; see `harrow help bug-lists`");
    return !count;
}

struct known_bug *listed_bugs_read(const char *path, struct error *e) {
    char *text = file_read_text(path);
    if (!text) {
        error_set(e, "cannot read %s: %s", path, strerror(errno));
        return nullptr;
    }

    struct known_bug *bugs = xcalloc(BUGS_MAX + 1, sizeof *bugs);
    struct bytes content = bytes_str(text);
    struct error why;
    size_t wrong_line = lua_source(&content, &why) ? 1 : read_lines(text + strlen(text) - content.size, bugs, &why);
    free(text);
    if (!wrong_line) return bugs;
    error_set(e, "%s:%zu: %s", path, wrong_line, why.text);
    listed_bugs_free(bugs);
    return nullptr;
}

void listed_bugs_free(struct known_bug *bugs) {
    for (struct known_bug *bug = bugs; bug->symptoms; bug++) {
        for (size_t column = 0; column < COLUMNS; column++) {
            if (bug->symptoms->is_compiled[column]) regfree(&bug->symptoms->patterns[column]);
            free(bug->symptoms->cells[column]);
        }
        free(bug->symptoms);
    }
    free(bugs);
}

static bool matches(const struct symptoms *s, enum column column, const char *text) {
    return s->is_compiled[column] && regexec(&s->patterns[column], text, 0, nullptr, 0) == 0;
}

bool listed_bug_fits(const struct known_bug *bug, const struct failed_run *run) {
    char *failure = xformat("%s/%s: %s", run->check->name, run->check->cause, run->check->detail);
    bool fails = matches(bug->symptoms, FAILURE, failure), was_logged = !bug->symptoms->cells[LOG];
    free(failure);
    for (size_t i = 0; fails && !was_logged && i < run->logs->count; i++)
        was_logged = matches(bug->symptoms, LOG, run->logs->lines[i].text);
    return fails && was_logged;
}
