/* Finds the test commands: those that the target file lists, and the files that are named by Antithesis' convention.
 * It reads a folder as the commands will see it, so images and bind mounts need no handling of their own. */
#include "harness/worlds/cluster/target_file/test_commands/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/secrets.h"
#include "base/text.h"

/*| @term test-templates [applications/test-commands]
 *| Subdirectories that keep unrelated test commands apart.
 *|
 *| Each subdirectory of the tests' directory, such as `orders` or `refunds`, is called a template. Each run uses
 *| only one template, chosen at random. If a run uses `orders`, it takes the commands from the `orders` subdirectory
 *| of every service. Commands that are not in a subdirectory are available in every run. On the command line,
 *| `--set template=orders` selects that template.
 *|
 *| harrow ignores files whose names begin with `helper_` or a dot, and deeper directories such as `orders/lib`. Use
 *| these for libraries and test data. harrow accepts at most 200 commands. */

#define STANDARD_FOLDER "/opt/antithesis/test/v1"
#define HELPER_PREFIX "helper_"
#define NAME_BYTES_MAX 60 /* a cause has the name, and must still say what happened */

struct search {
    struct cluster *c;
    const struct tests_field *field;
    uint32_t nodes;
    bool has_image;
    size_t found;
    struct error ignored; /* names the files that look like commands, but are none */
    struct error *e;
};

const char *tests_text(struct cluster *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = xvformat(format, arguments);
    va_end(arguments);
    struct history *h = c->world.caller.history;
    const char *kept = history_text(h, history_intern(h, text));
    free(text);
    return kept;
}

/* The checks of histories must not take a command for a known operation, such as `read`. */
static const char *command_name(struct cluster *c, const char *text) {
    char name[NAME_BYTES_MAX + 1], *whole = xstrdup(text);
    secrets_hide(whole, strlen(whole));
    snprintf(name, sizeof name, "%.*s", utf8_prefix(whole, NAME_BYTES_MAX), whole);
    free(whole);
    make_printable(name);
    bool is_taken = !*name;
    for (size_t f = 0; f < OP_CUSTOM; f++) is_taken |= strcmp(name, known_operations[f].name) == 0;
    return tests_text(c, "%s%s", is_taken ? "./" : "", name);
}

static int add_command(struct search *s, struct test_command command) {
    struct test_commands *t = tests_of(s->c);
    if (t->count == TEST_COMMANDS_MAX)
        return error_set(s->e, "tests: there are more than %u commands; let one script run several", TEST_COMMANDS_MAX);
    command.name = command_name(s->c, command.name);
    command.field = s->field;
    command.nodes = s->nodes;
    t->list[t->count++] = command;
    s->found++;
    return 0;
}

static const char *beside_target_file(const struct search *s, const char *path) {
    if (*path == '/') return path;
    return tests_text(s->c, "%s/%s", third_party_facts(s->c->target->file).folder,
                      path + (strncmp(path, "./", 2) ? 0 : 2));
}

static int add_listed(struct search *s, const struct listed_test *test) {
    char words[NAME_BYTES_MAX + 2] = ""; /* one byte more shows whether the limit is within a character */
    for (size_t i = 0; test->argv[i]; i++) string_append(words, sizeof words, "%s%s", i ? " " : "", test->argv[i]);
    return add_command(s, (struct test_command){.name = test->name ? test->name : words,
                                                .argv = test->argv,
                                                .directory = s->has_image ? nullptr : beside_target_file(s, ""),
                                                .kind = test->kind,
                                                .is_listed = true});
}

/* Returns TEST_SUITE for a name without a known prefix. */
static enum test_kind kind_of_file(const char *name) {
    for (enum test_kind kind = TEST_FIRST; kind < TEST_KINDS; kind++) {
        size_t size = strlen(test_kind_names[kind]);
        if (strncmp(name, test_kind_names[kind], size) == 0 && name[size] == '_') return kind;
    }
    return TEST_SUITE;
}

static int add_file(struct search *s, const char *path, const char *template, mode_t mode) {
    const char *name = strrchr(path, '/') + 1;
    enum test_kind kind = kind_of_file(name);
    bool has_prefix = kind != TEST_SUITE, is_executable = mode & 0111;
    if (has_prefix != is_executable)
        string_append(s->ignored.text, sizeof s->ignored.text, "%s%s (%s)", *s->ignored.text ? ", " : "",
                      command_name(s->c, name), has_prefix ? "not executable" : "no known prefix");
    if (!has_prefix || !is_executable) return 0;

    const char *argv[] = {path, nullptr};
    return add_command(s, (struct test_command){.name = name,
                                                .template = template,
                                                .argv = arena_copy(&tests_of(s->c)->memory, argv, sizeof argv),
                                                .directory = s->nodes ? nullptr : "/tmp",
                                                .kind = kind});
}

static int open_folder(const struct search *s, const char *path) {
    const struct host *h = s->c->host;
    struct confinement *place = h->confinement[s->nodes ? (uint32_t)__builtin_ctz(s->nodes) : h->layout.size];
    return confinement_open_linked_folder(place, path);
}

static void share_folder(const struct search *s, const char *path) {
    const struct host *h = s->c->host;
    EACH_PLACE(place, s->nodes ? with_extra_slots(h->user.slots, s->nodes) : 1u << h->layout.size) {
        confinement_share(h->confinement[place], path);
        if (s->has_image) confinement_provide(h->confinement[place], path, false);
    }
}

static bool links_to_folder(const struct search *s, const char *path) {
    char real[PATH_MAX];
    if (!s->has_image && realpath(path, real) && is_folder(real)) share_folder(s, real); /* it may lie below /tmp */
    int folder = open_folder(s, path);
    if (folder >= 0) close(folder);
    return folder >= 0;
}

static int is_visible(const struct dirent *entry) {
    return *entry->d_name != '.' && strncmp(entry->d_name, HELPER_PREFIX, strlen(HELPER_PREFIX)) != 0;
}

static int order_by_name(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

/* A link that leads to no folder counts as an executable file. */
static int add_folder(struct search *s, const char *path, const char *template) {
    struct dirent **entries = nullptr;
    int folder = open_folder(s, path), failed = 0;
    int count = folder < 0 ? -1 : scandirat(folder, ".", &entries, is_visible, order_by_name);
    if (count < 0)
        failed = error_set(s->e, "tests: cannot read the directory %s: %s%s", path, strerror(errno),
                           errno == ENOTDIR ? "; write a command as a list of its words" : "");

    for (int i = 0; i < count; free(entries[i++])) {
        struct stat st;
        const char *name = entries[i]->d_name;
        if (failed || fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW)) continue;
        const char *below = tests_text(s->c, "%s/%s", path, name);
        if (!S_ISDIR(st.st_mode) && !(S_ISLNK(st.st_mode) && links_to_folder(s, below)))
            failed = add_file(s, below, template, st.st_mode);
        else if (!template && strcmp(name, "__pycache__") != 0)
            failed = add_folder(s, below, tests_text(s->c, "%s", name));
    }
    free(entries);
    if (folder >= 0) close(folder);
    return failed;
}

static int add_declared_folder(struct search *s) {
    const char *path = beside_target_file(s, s->field->folder);
    char real[PATH_MAX];
    if ((!s->has_image || *s->field->folder != '/') &&
        realpath(path, real)) { /* it may lie outside the file's folder */
        path = tests_text(s->c, "%s", real);
        share_folder(s, path);
    }

    size_t before = s->found;
    if (add_folder(s, path, nullptr)) return -1;
    if (s->found > before) return 0;
    return error_set(s->e,
                     "tests: %s has no test command, which is an executable file with a name such as "
                     "parallel_driver_NAME or eventually_NAME; list other commands with their words%s%s",
                     path, *s->ignored.text ? ". harrow ignored " : "", s->ignored.text);
}

static int add_standard_folder(struct search *s) {
    int folder = open_folder(s, STANDARD_FOLDER);
    if (folder < 0) return 0;
    close(folder);
    if (add_folder(s, STANDARD_FOLDER, nullptr)) return -1;
    tests_of(s->c)->expects_signal |= s->found > 0;
    return 0;
}

static bool names_commands(const struct tests_field *field) {
    return field->folder || field->commands_count;
}

/* Adds the commands of one field, which run on these nodes. */
static int add_declared(struct search *s, const struct tests_field *field, uint32_t nodes) {
    s->field = field;
    s->nodes = nodes;
    s->has_image = nodes && node_service(s->c, (uint8_t)__builtin_ctz(nodes))->image;
    s->found = 0;
    for (size_t i = 0; i < field->commands_count; i++)
        if (add_listed(s, &field->commands[i])) return -1;
    return field->folder ? add_declared_folder(s) : 0;
}

static int add_all(struct search *s) {
    const struct target *target = s->c->target;
    const struct tests_field *top = third_party_tests(target->file);
    struct test_commands *t = tests_of(s->c);
    uint32_t signals = 1u << top->setup_signal;
    if (add_declared(s, top, 0)) return -1;

    for (uint32_t left = first_nodes(founders_count(s->c)); left; left &= ~s->nodes) {
        static const struct tests_field none;
        uint8_t node = (uint8_t)__builtin_ctz(left);
        const struct service *service = service_of_node(third_party_services(target->file), node);
        const struct tests_field *own =
            service ? third_party_tests(third_party_service_of(target->file, node)->file) : &none;
        bool is_job = service && service->once;
        signals |= 1u << own->setup_signal;
        if (is_job && names_commands(own))
            return error_set(s->e, "tests: the service %s runs only once, but commands need a running node",
                             service->name);
        if (add_declared(s, own, service ? service->nodes : left)) return -1;

        if (!own->is_given && !own->is_false) s->field = top;
        bool looks = s->has_image && !is_job && !s->field->is_false && !names_commands(s->field);
        if (looks && add_standard_folder(s)) return -1;
    }
    t->requires_signal = signals >> SIGNAL_REQUIRED & 1;
    t->expects_signal = t->requires_signal || (t->expects_signal && !(signals >> SIGNAL_NONE & 1));
    return 0;
}

static void remove_command(struct test_commands *t, size_t at) {
    memmove(&t->list[at], &t->list[at + 1], (--t->count - at) * sizeof *t->list);
}

/* Names are interned, so equal ones have one address. */
static int choose_template(struct cluster *c, struct prng *random, struct error *e) {
    struct test_commands *t = tests_of(c);
    const char *names[TEST_COMMANDS_MAX], *wanted = c->config.tests.template;
    char all[256] = "";
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        const char *name = t->list[i].template;
        if (!name || history_name_index(bytes_str(name), names, count) >= 0) continue;
        string_append(all, sizeof all, "%s%s", count ? ", " : "", name);
        names[count++] = name;
    }

    int at = count ? (int)prng_below(random, count) : -1;
    if (*wanted && (at = history_name_index(bytes_str(wanted), names, count)) < 0)
        return error_set(e, "tests: there is no template \"%s\"; the target has %s", wanted, count ? all : "none");
    if (at < 0) return 0;
    c->world.activity.tests.template = command_name(c, names[at]);
    for (size_t i = t->count; i-- > 0;)
        if (t->list[i].template && t->list[i].template != names[at]) remove_command(t, i);
    return 0;
}

/* A run has one of the first_ files, and either one singleton driver or all other drivers. */
static void choose_alternatives(struct test_commands *t, struct prng *random) {
    size_t firsts = 0, drivers = 0, first = 0, driver = 0;
    for (size_t i = 0; i < t->count; i++) {
        if (t->list[i].kind == TEST_FIRST && !t->list[i].is_listed && prng_below(random, ++firsts) == 0) first = i;
        if (TEST_DRIVERS >> t->list[i].kind & 1 && prng_below(random, ++drivers) == 0) driver = i;
    }

    uint32_t excluded = drivers && t->list[driver].kind == TEST_SINGLETON ? TEST_DRIVERS : 1u << TEST_SINGLETON;
    for (size_t i = t->count; i-- > 0;) {
        bool is_other_first = t->list[i].kind == TEST_FIRST && !t->list[i].is_listed && i != first;
        if (is_other_first || (excluded >> t->list[i].kind & 1 && i != driver)) remove_command(t, i);
    }
}

static void record_names(struct cluster *c) {
    struct test_commands *t = tests_of(c);
    struct test_events *events = &c->world.activity.tests;
    events->names = arena_alloc(&t->memory, (t->count + 1) * sizeof *events->names);
    events->names_count = t->count;
    for (size_t i = 0; i < t->count; i++) events->names[i] = t->list[i].name;
}

static void record_declarations(struct cluster *c) {
    struct test_events *events = &c->world.activity.tests;
    events->allowed = third_party_allowed_failures(c->target->file);
    events->has_allowed = events->allowed;
    while (events->allowed && events->allowed[events->allowed_count]) events->allowed_count++;
    events->is_compose = is_translated(c->target->name);
    events->is_off = third_party_tests(c->target->file)->is_false;
}

int tests_discover(struct cluster *c, struct error *e) {
    struct test_commands *t = tests_of(c);
    struct search s = {c, .e = e};
    struct prng random;
    record_declarations(c);
    if (add_all(&s)) return -1;
    if (*s.ignored.text)
        world_note_printf(&c->world, NOTE_NOT_TESTS, "these files are not test commands, so they did not run: %s",
                          s.ignored.text);
    for (size_t i = 0; i < t->count; i++) test_count_moment(c, &t->list[i], 0);

    prng_seed(&random, c->seed, TESTS_STREAM);
    record_names(c);
    if (choose_template(c, &random, e)) return -1;
    if (*c->config.tests.template) record_names(c); /* no seed can use the other templates */
    choose_alternatives(t, &random);
    c->world.activity.tests.commands = (uint32_t)t->count;
    return 0;
}
