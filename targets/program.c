/* Describes a target that is a node program: its command, and its settings as environment variables. */
#include "targets/program.h"

#include <errno.h>
#include <stdlib.h>

#define COMPUTE_LIMIT_NS (5 * NS_PER_S) /* short, so that an endless loop soon ends the run */

/* Appends a copy of `size` bytes to a list that ends with NULL. */
static void add_word(char ***list, const char *word, size_t size) {
    size_t count = 0;
    while (*list && (*list)[count]) count++;
    *list = xrealloc(*list, (count + 2) * sizeof **list);
    (*list)[count] = xformat("%.*s", (int)size, word);
    (*list)[count + 1] = NULL;
}

static void add_arguments(struct target *t, const char *text) {
    for (size_t size; (size = strcspn(text += strspn(text, " "), " ")); text += size) add_word(&t->argv, text, size);
}

/* As in a target file, the last value of a setting counts. */
static bool is_set_again(const char *setting, const char *rest) {
    for (; *rest; rest += 1 + third_party_name_size(rest + 1))
        if (strncmp(rest + 1, setting, strcspn(setting, "=") + 1) == 0) return true;
    return false;
}

static bool is_named(const char *setting, const char *name) {
    return strncmp(setting, name, strlen(name)) == 0 && setting[strlen(name)] == '=';
}

static int apply_setting(struct target *t, const char *setting, struct error *e) {
    const char *value = strchr(setting, '=');
    if (is_named(setting, "args")) {
        add_arguments(t, value + 1);
    } else if (is_named(setting, "compute_limit")) {
        char *end;
        unsigned long seconds = strtoul(value + 1, &end, 10);
        if (*end || seconds < 1 || seconds > UINT32_MAX) return error_set(e, "%s: expected whole seconds", setting);
        t->compute_limit_ns = seconds * NS_PER_S;
    } else if (is_named(setting, "first_id")) {
        if (strcmp(value, "=0") != 0 && strcmp(value, "=1") != 0) return error_set(e, "%s: expected 0 or 1", setting);
        t->counts_from_0 = value[1] == '0';
    } else if (is_named(setting, "client_latency")) {
        if (strcmp(value, "=0") != 0) return error_set(e, "%s: expected 0; the scenario sets any other", setting);
        t->instant_clients = true;
    } else if (is_named(setting, "leader_sends")) {
        if (!value[1] || strlen(value) > sizeof t->leader_sends)
            return error_set(e, "%s: expected the type of a message, such as append_entries", setting);
        strcpy(t->leader_sends, value + 1);
    } else {
        add_word(&t->env, setting, strlen(setting));
    }
    return 0;
}

int program_describe(struct target *t, struct error *e) {
    static const char no_cache[] = "PYTHONDONTWRITEBYTECODE=1"; /* or the first run would differ from the second */
    char *path = realpath(t->name, NULL);
    if (!path) return error_set(e, "cannot read the target %s: %s", t->name, strerror(errno));
    add_word(&t->argv, path, strlen(path));
    add_word(&t->env, no_cache, strlen(no_cache));
    t->compute_limit_ns = COMPUTE_LIMIT_NS;
    strcpy(t->leader_sends, "append_entries");
    *strrchr(t->folder = path, '/') = 0;
    for (const char *at = t->spec + strlen(t->name); *at++;) {
        char *setting = xformat("%.*s", (int)third_party_name_size(at), at);
        at += strlen(setting);
        int failed = is_set_again(setting, at) ? 0 : apply_setting(t, setting, e);
        free(setting);
        if (failed) return -1;
    }
    t->is_program = t->has_own_folder = t->assertions = true;
    return 0;
}

bool program_has_operation(const char *name) {
    static const char *const names[] = {"echo", "generate", "read", "write",    "cas",
                                        "add",  "set-add",  "txn",  "maelstrom"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], name) == 0) return true;
    return false;
}
