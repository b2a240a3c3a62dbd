/* Finds the tests that skipped themselves in the output of a command that has passed. */
#include "harness/worlds/cluster/target_file/test_commands/reports/internal.h"

#include <stdlib.h>
#include <strings.h>

void skipped_tests_add(struct skipped_tests *all, const char *name, size_t size) {
    char *line = as_one_line(xformat("%.*s", (int)size, name), FAILURE_MESSAGE_BYTES_MAX);
    buffer_printf(&all->names, "%s\n", line);
    free(line);
}

/* Reads "ok 3 - pays # SKIP no bank". Without a name, as in Perl or in "1..0 # SKIP", the line's start serves. */
static void read_tap_line(struct skipped_tests *all, struct line l) {
    const char *mark = line_find(l, " #");
    if (!mark || strncasecmp(mark + 2 + strspn(mark + 2, " "), "skip", 4) != 0) {
        all->passed += *l.text == 'o';
        return;
    }
    const char *name = l.text + strlen("ok");
    name += strspn(name, " 0123456789-");
    if (*l.text != 'o' || name >= mark) name = l.text;
    skipped_tests_add(all, name, (size_t)(mark - name));
}

/* With -json, the lines of Go are inside strings. */
void skipped_tests_read_output(struct skipped_tests *all, const char *output) {
    EACH_LINE(l, output) {
        const char *go_skip = line_find(l, "--- SKIP: "), *name = go_skip ? go_skip + strlen("--- SKIP: ") : nullptr;
        if (line_begins(l, "ok ") || line_begins(l, "1..0 "))
            read_tap_line(all, l);
        else if (name)
            skipped_tests_add(all, name, strcspn(name, " \n"));
        else
            all->passed += line_find(l, "--- PASS: ") != nullptr;
    }
}
