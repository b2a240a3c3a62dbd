/* Finds and loads targets by name, and describes what each can do. */
#include "targets/target.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/embedded.h"
#include "base/extensions.h"
#include "base/file.h"
#include "base/lua/bundle.h"
#include "base/program.h"
#include "targets/image/image.h"
#include "targets/runtime/schema/install.h"
#include "targets/target_secrets.h"
#include "targets/translation/translation.h"

#define FILE_BYTES_MAX (8u << 20)               /* one that was translated from manifests has their ConfigMaps */
#define PROGRAM_COMPUTE_LIMIT_NS (5 * NS_PER_S) /* short, so that an endless loop soon ends the run */

static struct target *loaded;

/* A setting with a malformed name counts as part of the path. */
static int refuse_path(const char *path, const char *why, struct error *e) {
    bool has_setting = strchr(path, ':') && strchr(strchr(path, ':'), '=');
    return error_set(e, "cannot read the target %s: %s%s", path, why,
                     has_setting ? ". The name of a setting has only letters, digits and _, so write _ for -" : "");
}

static int read_file(const char *path, struct bytes *out, struct error *e) {
    struct buffer text = {};
    if (is_translated(path)) {
        int failed = translate_target(path, &text, e);
        *out = bytes_of(text.data, text.size);
        return failed;
    }
    const char *why = file_read(path, FILE_BYTES_MAX, &text) ? strerror(errno) : nullptr;
    if (!why && text.size > FILE_BYTES_MAX) why = "the file is larger than 8 MiB or is not text";
    int failed = why ? refuse_path(path, why, e) : lua_bundle(path, &text, e);
    *out = bytes_of(text.data, text.size);
    return failed;
}

static bool is_path(const char *spec) {
    size_t size = third_party_name_size(spec);
    return memchr(spec, '/', size) || memmem(spec, size, ".lua", strlen(".lua")) ||
           has_extension(bytes_of(spec, size), ".lua") || has_yaml_extension(bytes_of(spec, size));
}

static const struct embedded_file *shipped_file(const char *spec) {
    char *path = xformat("targets/%.*s.lua", (int)third_party_name_size(spec), spec);
    const struct embedded_file *file = embedded_find(path);
    free(path);
    return file;
}

bool target_exists(const char *spec) {
    return protocol_find(spec) || is_path(spec) || shipped_file(spec);
}

int target_refuse_name(const char *name, struct error *e) {
    char *shipped = embedded_nearest("targets", name);
    const char *bundled = protocol_nearest(name);
    const char *nearest = bundled && shipped ? nearest_name(name, (const char *[]){bundled, shipped}, 2) : bundled;
    error_no_such(e, "target", name, nearest ? nearest : shipped);
    free(shipped);
    return -1;
}

static int find_shipped_file(struct target *t, struct error *e) {
    const struct embedded_file *file = shipped_file(t->spec);
    if (!file && access(t->name, F_OK) == 0)
        return error_set(e, "there is no target \"%s\"; for the file of that name, write ./%s", t->spec, t->spec);
    if (!file) return target_refuse_name(t->name, e);
    t->text = bytes_of(memcpy(xmalloc(file->size), file->text, file->size), file->size);
    return 0;
}

/* Fills promises_by_size, and sets *out to the promises of one node. */
static int read_promises(struct target *t, const char *spec, struct third_party_promises *out, struct error *e) {
    char **settings = third_party_settings(t->file, spec, e);
    int failed = !settings || third_party_promises(t->file, (const char *const *)settings, t->promises_by_size, e);
    third_party_settings_free(settings);
    *out = t->promises_by_size[0];
    return failed ? -1 : 0;
}

static int describe_fields(struct target *t, struct error *e) {
    t->promises_by_size = xcalloc(NODES_MAX, sizeof *t->promises_by_size);
    if (read_promises(t, t->name, &t->default_promises, e) || read_promises(t, t->spec, &t->promises, e)) return -1;
    if (!(t->install = install_read(t->file, t->spec, e))) return -1;
    size_t count;
    const struct third_party_setting *settings = third_party_settings_all(t->file, &count);
    for (size_t i = 0; i < count; i++) {
        char *longer = xformat("%s%s%s", t->settings, i ? ", " : "", settings[i].name);
        free(t->settings);
        t->settings = longer;
    }
    struct third_party_facts facts = third_party_facts(t->file);
    bool declares_steps;
    t->steps = third_party_steps(t->file, &declares_steps);
    t->assumes_steps = t->steps && !declares_steps;
    t->driver = DRIVER_TARGET_FILE;
    t->program = t->install->command;
    t->image = third_party_image(t->file, t->spec);
    t->has_own_folder = is_path(t->spec);
    t->folder = t->has_own_folder ? facts.folder : nullptr;
    t->why_fixed = "its target file has no functions to list, add and remove members";
    t->third_party = t->has_data_folder = true;
    t->runs_as_nobody = third_party_has(t->file, TARGET_USER);
    t->has_prepare = third_party_has(t->file, TARGET_PREPARE);
    t->has_client_program = third_party_has(t->file, TARGET_CLIENT);
    t->may_exit_joining = third_party_has(t->file, TARGET_MAY_EXIT_JOINING);
    t->transfers = third_party_has(t->file, TARGET_TRANSFER);
    t->restores = third_party_has(t->file, TARGET_RESTORE);
    t->changes_members = third_party_has(t->file, TARGET_LIST_MEMBERS);
    t->takes_timeouts = third_party_has(t->file, TARGET_TAKES_TIMEOUTS);
    t->several_leaders = third_party_has(t->file, TARGET_LEADERS);
    t->checksums = third_party_has(t->file, TARGET_CHECKSUMS);
    t->uses_names = third_party_has(t->file, TARGET_USES_NAMES);
    t->movable = t->uses_names ? UINT32_MAX : 0;
    t->assertions = t->image || !third_party_has(t->file, TARGET_SDK_IN_COMMAND) || !t->program ||
                    program_may_contain(t->program, "ANTITHESIS_");
    t->starts_slowly = third_party_has(t->file, TARGET_SLOW_START);
    t->has_digest = third_party_has(t->file, TARGET_DIGEST);
    t->may_exit = third_party_has(t->file, TARGET_MAY_EXIT);
    t->stays_down = third_party_has(t->file, TARGET_STAYS_DOWN);
    t->waits_for_restart = third_party_has(t->file, TARGET_WAITS_FOR_RESTART);
    t->failover_ns = facts.failover_ns;
    t->recovery_ns = facts.recovery_ns;
    t->repaired_files = facts.repaired_files;
    t->compute_limit_ns = facts.compute_limit_ns;
    t->start_limit_ns = facts.start_limit_ns;
    return 0;
}

static int describe_services(struct target *t, struct error *e) {
    t->services = *third_party_services(t->file);
    t->names = third_party_host_names(t->file);
    if (!t->services.count) return 0;

    t->of_service = xcalloc(t->services.count, sizeof *t->of_service);
    t->several_leaders = false;
    t->movable = 0;
    bool all_have_checksums = true; /* a fault may corrupt any link */
    for (uint32_t i = 0; i < t->services.count; i++) {
        struct target *own = &t->of_service[i];
        *own = (struct target){.spec = t->spec,
                               .name = t->name,
                               .title = t->services.list[i].name,
                               .settings = xstrdup(""),
                               .file = third_party_service(t->file, i)->file};
        if (describe_fields(own, e)) return -1;
        t->services.list[i].log_rules = own->promises.log_rules;
        t->promises.log_rules |= own->promises.log_rules;
        t->several_leaders |= own->several_leaders;
        const char **fixed = third_party_service(t->file, i)->addresses;
        own->movable &= fixed && *fixed ? 0 : t->services.list[i].nodes;
        t->movable |= own->movable;
        t->uses_names |= own->uses_names;
        t->starts_slowly |= own->starts_slowly;
        all_have_checksums &= own->checksums || t->services.list[i].once;
    }
    t->checksums |= all_have_checksums;
    return 0;
}

struct secret_set *target_secrets(const struct target *t) {
    static struct secret_set none;
    return t->file ? third_party_secrets(t->file) : &none;
}

static void conceal_file(struct third_party_target *file, struct buffer *out) {
    secrets_conceal(third_party_secrets(file), "target", third_party_source(file), nullptr, out);
}

void target_conceal(const struct target *t, struct buffer *out) {
    if (t->file) conceal_file(t->file, out);
}

/* Loads a target file, and collects the spellings of its secrets, before a scenario can have the same. */
static struct third_party_target *load_file(const char *name, struct bytes text, struct error *e) {
    char *missing = secrets_first_missing(&(struct secret_set){}, text);
    if (missing) {
        error_set(e, "%s has a reference to the secret %s, as in a run's copy; write the value in its place", name,
                  missing);
        free(missing);
        return nullptr;
    }

    struct third_party_target *file = third_party_load(name, text, e);
    struct buffer unused = {};
    if (file && third_party_secrets(file)->count) conceal_file(file, &unused);
    buffer_free(&unused);
    return file;
}

/* Reads a run's copy of the target `name`. Takes the values of its secrets from the target as it is now. */
static int read_copy(const char *name, const char *path, struct bytes *out, struct error *e) {
    if (read_file(path, out, e)) return -1;
    if (!has_secret_reference(*out)) return 0;

    struct error why;
    struct bytes text = {};
    struct third_party_target *original = read_file(name, &text, &why) ? nullptr : load_file(name, text, &why);
    char *missing = secrets_first_missing(original ? third_party_secrets(original) : &(struct secret_set){}, *out);
    if (!original) {
        error_set(e, "the secret %s is missing. A run stores no secrets, so harrow reads them from its target: %s",
                  missing, why.text);
    } else if (missing) {
        error_set(e,
                  "the secret %s is missing from %s, and a run stores no secrets; put it back, or add --target %s "
                  "to use the target as it is now",
                  missing, name, name);
    } else {
        struct buffer resolved = {};
        secrets_resolve(third_party_secrets(original), *out, &resolved);
        free((void *)(uintptr_t)out->data);
        *out = bytes_of(resolved.data, resolved.size);
    }
    int failed = missing ? -1 : 0;
    free(missing);
    third_party_free(original);
    free((void *)(uintptr_t)text.data);
    return failed;
}

static int describe_file(struct target *t, struct error *e) {
    if (!(t->file = load_file(t->name, t->text, e))) return -1;
    struct bytes whole = third_party_source(t->file); /* with the shipped modules, so that a stored run keeps them */
    free((void *)(uintptr_t)t->text.data);
    t->text = bytes_of(memcpy(xmalloc(whole.size), whole.data, whole.size), whole.size);
    return describe_fields(t, e) || describe_services(t, e) ? -1 : 0;
}

static int read_bin(struct target *t, const char *value, struct error *e) {
    snprintf(t->bin, sizeof t->bin, "%.*s", (int)strcspn(value, ":"), value);
    if (!*t->bin) return error_set(e, "bin of %s is empty; name a build of harrow, or write bin=default", t->name);
    if (strcmp(t->bin, "default") == 0) t->bin[0] = 0;
    return 0;
}

static int read_process(struct target *t, const char *text, struct error *e) {
    struct bytes value = bytes_of(text, strcspn(text, ":"));
    t->runs_in_process = bytes_equal(value, bytes_str("false"));
    if (t->runs_in_process || bytes_equal(value, bytes_str("true"))) return 0;
    return error_set(e, "process of %s must be true or false, not \"%.*s\"", t->name, (int)value.size, text);
}

/* Every bundled protocol also has the settings `bin` and `process`. As in a target file, the last value counts. */
static int read_settings(struct target *t, uint8_t *settings, struct error *e) {
    const char *colon = strchr(t->name, ':'); /* the name ends only where NAME= follows a colon */
    if (colon) return error_set(e, "\"%s\" is not a setting; write NAME=VALUE, as in raft:reads=lease", colon + 1);

    struct error why;
    t->runs_in_process = true;
    for (const char *at = t->spec + strlen(t->name); *at; at += 1 + strcspn(at + 1, ":")) {
        if (strncmp(at, ":bin=", strlen(":bin=")) == 0) {
            if (read_bin(t, at + strlen(":bin="), e)) return -1;
        } else if (strncmp(at, ":process=", strlen(":process=")) == 0) {
            if (read_process(t, at + strlen(":process="), e)) return -1;
        } else if (variant_set(t->protocol, at + 1, settings, &why)) {
            return error_set(e, "%s%s process=false|true, and bin=PROGRAM, another build of harrow", why.text,
                             t->protocol->settings[0].name ? "," : "; it has");
        }
    }
    return 0;
}

static int describe_protocol(struct target *t, struct error *e) {
    const struct protocol *p = t->protocol;
    uint8_t settings[PROTOCOL_SETTINGS_MAX] = {};
    if (read_settings(t, settings, e)) return -1;
    struct protocol_value chosen = variant_properties(p, settings);
    variant_text(p, settings, t->variant);
    t->driver = DRIVER_BUNDLED;
    t->title = t->variant;
    t->program = t->bin;
    t->why_fixed = "the protocol has no reconfiguration; use raft or multipaxos";
    t->steps = ALL_STEPS & ~(STEP_BIT(LOCK) | STEP_BIT(UNLOCK));
    t->read_modes = p->reads_known;
    t->partial_order = !p->orders_all;
    t->reads_elsewhere = p->reads_elsewhere;
    t->takes_settings = true;
    t->transparent = t->known_store = t->retries = t->checksums = true;
    t->transfers = !p->leaderless && !p->lacks_transfer;
    t->restores = !p->leaderless && !p->lacks_restore && !chosen.forgets;
    t->changes_members = p->change != nullptr;
    t->forgets = chosen.forgets;
    t->promises.stale_reads = t->promises.session_order = chosen.session_reads;
    t->default_promises = t->promises;
    return 0;
}

/* Appends a copy of `size` bytes to a list that ends with NULL. */
static void add_word(char ***list, const char *word, size_t size) {
    size_t count = 0;
    while (*list && (*list)[count]) count++;
    *list = xrealloc(*list, (count + 2) * sizeof **list);
    (*list)[count] = xformat("%.*s", (int)size, word);
    (*list)[count + 1] = nullptr;
}

/* Adds the words of a setting to a list. A backslash makes a blank or a colon part of a word. */
static void add_words(char ***list, const char *text, const char *separators) {
    char *word = xstrdup(text);
    while (*(text += strspn(text, separators))) {
        size_t size = 0;
        for (; !strchr(separators, *text); word[size++] = *text++)
            text += *text == '\\' && (text[1] == ' ' || text[1] == ':');
        add_word(list, word, size);
    }
    free(word);
}

static size_t setting_size(const char *setting) {
    size_t size = third_party_name_size(setting);
    return setting[size] && setting[size - 1] == '\\' ? size + 1 + setting_size(setting + size + 1) : size;
}

/* As in a target file, the last value of a setting counts. */
static bool is_set_again(const char *setting, const char *rest) {
    for (; *rest; rest += 1 + setting_size(rest + 1))
        if (strncmp(rest + 1, setting, strcspn(setting, "=") + 1) == 0) return true;
    return false;
}

static bool is_named(const char *setting, const char *name) {
    return strncmp(setting, name, strlen(name)) == 0 && setting[strlen(name)] == '=';
}

static int apply_program_setting(struct target *t, const char *setting, struct error *e) {
    const char *value = strchr(setting, '=');
    if (is_named(setting, "args")) {
        add_words(&t->argv, value + 1, " ");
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
    } else if (is_named(setting, "idle_links")) {
        if (strcmp(value, "=ok") != 0) return error_set(e, "%s: expected ok", setting);
        t->idle_links_ok = true;
    } else if (is_named(setting, "tolerates_byzantine")) {
        if (value[1] < '0' || value[1] > '9' || value[2]) return error_set(e, "%s: expected 0 to 9 nodes", setting);
        t->promises.byzantine = (uint32_t)(value[1] - '0');
    } else if (is_named(setting, "leader_sends")) {
        if (!value[1] || strlen(value) > sizeof t->leader_sends)
            return error_set(e, "%s: expected the type of a message, such as append_entries", setting);
        strcpy(t->leader_sends, value + 1);
    } else {
        add_words(&t->env, setting, "");
    }
    return 0;
}

/* Describes a node program: its command, and its settings as environment variables. */
static int describe_node_program(struct target *t, struct error *e) {
    static const char no_cache[] = "PYTHONDONTWRITEBYTECODE=1"; /* or the first run would differ from the second */
    char *path = realpath(t->name, nullptr);
    if (!path) return refuse_path(t->name, strerror(errno), e);
    add_word(&t->argv, path, strlen(path));
    add_word(&t->env, no_cache, strlen(no_cache));
    t->compute_limit_ns = PROGRAM_COMPUTE_LIMIT_NS;
    strcpy(t->leader_sends, "append_entries");
    *strrchr(path, '/') = 0;
    t->folder = path;
    for (const char *at = t->spec + strlen(t->name); *at++;) {
        char *setting = xformat("%.*s", (int)setting_size(at), at);
        at += strlen(setting);
        int failed = is_set_again(setting, at) ? 0 : apply_program_setting(t, setting, e);
        free(setting);
        if (failed) return -1;
    }
    t->driver = DRIVER_NODE_PROGRAM;
    t->why_fixed = "Maelstrom's protocol names all nodes in `init`";
    t->steps = steps_with_short_names(STEP_BIT(READ) | STEP_BIT(WRITE) | STEP_BIT(APPEND));
    t->maelstrom_workloads = t->routed = true;
    t->third_party = t->has_own_folder = t->assertions = true;
    return 0;
}

/* Returns whether Maelstrom's protocol has a message for the operation. */
static bool program_has_operation(const char *name) {
    static const char *const names[] = {"echo", "generate", "read", "write",    "cas",
                                        "add",  "set-add",  "txn",  "maelstrom"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], name) == 0) return true;
    return false;
}

/* A target file needs no extension, so a file without a shebang line is one if it loads. */
static bool is_program(const struct target *t) {
    struct stat status; /* a pipe can be read only once */
    if (!is_path(t->spec) || strcasestr(basename(t->name), ".lua") || is_translated(t->name)) return false;
    if (stat(t->name, &status) || !S_ISREG(status.st_mode)) return false;
    struct error ignored;
    struct bytes text = {};
    bool may_load = read_file(t->name, &text, &ignored) == 0 && text.size && text.data[0] != '#';
    struct third_party_target *file = may_load ? third_party_load(t->name, text, &ignored) : nullptr;
    bool loads = file != nullptr;
    third_party_free(file);
    free((void *)(uintptr_t)text.data);
    return !loads;
}

static int describe(struct target *t, const char *path, struct error *e) {
    t->protocol = path ? nullptr : protocol_find(t->name);
    if (t->protocol) return describe_protocol(t, e);
    if (!path && is_program(t)) return describe_node_program(t, e);
    int failed = path               ? read_copy(t->name, path, &t->text, e)
                 : is_path(t->spec) ? read_file(t->name, &t->text, e)
                                    : find_shipped_file(t, e);
    return failed || describe_file(t, e) ? -1 : 0;
}

static void free_description(struct target *t) {
    free(t->settings);
    free(t->promises_by_size);
    free(t->image);
    install_free(t->install);
}

static const struct target *load(const char *spec, const char *path, struct error *e) {
    struct target *t = xcalloc(1, sizeof *t);
    t->spec = xstrdup(spec);
    t->title = t->name = xformat("%.*s", (int)third_party_name_size(spec), spec);
    t->settings = xstrdup("");
    if (describe(t, path, e) == 0) {
        t->copy = path ? xstrdup(path) : nullptr;
        t->next = loaded;
        return loaded = t;
    }
    third_party_free(t->file);
    free((void *)(uintptr_t)t->text.data);
    for (uint32_t i = 0; i < t->services.count; i++) free_description(&t->of_service[i]);
    free_description(t);
    free(t->of_service);
    free(t->name);
    free(t->spec);
    free(t);
    return nullptr;
}

const struct target *target_get(const char *spec, struct error *e) {
    size_t size = third_party_name_size(spec);
    const char *copy = nullptr;
    for (const struct target *t = loaded; t; t = t->next) {
        if (strcmp(t->spec, spec) == 0) return t;
        if (!copy && strlen(t->name) == size && strncmp(t->name, spec, size) == 0) copy = t->copy;
    }
    return load(spec, copy, e);
}

const struct target *target_named(const char *spec) {
    static const struct target *stand_ins;
    for (const struct target *t = stand_ins; t; t = t->next)
        if (strcmp(t->spec, spec) == 0) return t;
    struct target *t = xmalloc(sizeof *t);
    *t = (struct target){
        .spec = xstrdup(spec), .name = "", .title = "", .settings = "", .is_stand_in = true, .next = stand_ins};
    return stand_ins = t;
}

const struct target *target_load(const struct target *t, struct error *e) {
    return t->is_stand_in ? target_get(t->spec, e) : t;
}

const struct target *target_of(const char *spec) {
    const struct target *t = target_get(spec, &(struct error){""});
    return t ? t : target_named(spec);
}

/*| @term process [scenarios/set-keys]
 *| `--set process=true` runs a bundled protocol as real `harrow node` processes, even in simulated time.
 *| @term bin
 *| `--set bin=PATH` runs the nodes of a bundled protocol with another build of harrow. */
bool target_has_setting(const struct target *t, const char *name) {
    if (t->protocol) {
        for (size_t i = 0; i < PROTOCOL_SETTINGS_MAX && t->protocol->settings[i].name; i++)
            if (strcmp(t->protocol->settings[i].name, name) == 0) return true;
        return strcmp(name, "bin") == 0 || strcmp(name, "process") == 0;
    }
    if (!t->file) return false;

    size_t count;
    const struct third_party_setting *settings = third_party_settings_all(t->file, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(settings[i].name, name) == 0) return true;
    return !t->services.count && strcmp(name, "image") == 0;
}

/* Returns whether each setting that counts in `some` also counts in `all`. Both are specs without the name. */
static bool has_settings_of(const char *all, const char *some) {
    for (size_t size; *some++; some += size) {
        size = setting_size(some);
        bool found = is_set_again(some, some + size);
        for (const char *at = all; !found && *at++; at += setting_size(at))
            found = setting_size(at) == size && memcmp(at, some, size) == 0 && !is_set_again(at, at + size);
        if (!found) return false;
    }
    return true;
}

bool target_specs_equal(const char *a, const char *b) {
    size_t size = third_party_name_size(a);
    if (size != third_party_name_size(b) || memcmp(a, b, size) != 0) return false;
    return has_settings_of(a + size, b + size) && has_settings_of(b + size, a + size);
}

const struct target *target_for_mutant(const struct target *given, const char *mutant) {
    const struct mutant *m = mutant ? mutant_find(mutant) : nullptr;
    const struct protocol *p = given->protocol;
    if (!m || !m->settings || !p || !(mutant_is_of(m, p->name) || mutant_is_of(m, "store"))) return given;
    char *longer = xformat("%s:%s", given->spec, m->settings);
    const struct target *t = target_of(longer);
    free(longer);
    bool differs = t->protocol && (strcmp(t->variant, given->variant) || t->runs_in_process != given->runs_in_process);
    return differs ? t : given;
}

int target_use_file(const char *spec, const char *path, struct error *e) {
    struct buffer copy = {};
    bool is_read = file_read(path, FILE_BYTES_MAX, &copy) == 0;
    bool needs_secrets = has_secret_reference(bytes_of(copy.data, copy.size));
    buffer_free(&copy);
    return is_read && !load(spec, path, e) && needs_secrets ? -1 : 0;
}

const char *target_reachable_spec(const char *spec) {
    const struct target *t = target_of(spec);
    if (!t->copy || !t->has_own_folder || access(t->name, F_OK) == 0) return spec;
    char *other = xformat("%s%s", t->copy, spec + strlen(t->name));
    t = target_of(other);
    free(other);
    return t->file ? t->spec : spec;
}

size_t target_moments(const struct target *t, const char **names) {
    if (t->driver != DRIVER_NODE_PROGRAM) return t->file ? third_party_log_moments(t->file, names) : 0;
    names[0] = MOMENT_ANSWERS;
    names[1] = MOMENT_SENDS;
    return 2;
}

size_t target_all_moments(const struct target *t, bool in_process, const char *names[MOMENTS_MAX]) {
    if (!in_process || !t->runs_in_process) return target_moments(t, names);
    protocol_moments(t->protocol, names);
    return MOMENTS_MAX;
}

bool target_is_change_moment(const struct target *t, const char *name) {
    const struct log_patterns *logs = third_party_log_patterns(t->file);
    for (const struct log_pattern *p = logs->items; p < logs->items + logs->count; p++)
        if (p->moment && strcmp(p->moment, name) == 0) return p->of_change;
    const struct moment *m = t->protocol ? protocol_moment_named(t->protocol, name) : nullptr;
    return m && m->of_change;
}

const char *const *target_message_names(const struct target *t) {
    return t->runs_in_process ? t->protocol->message_names : nullptr;
}

const char *target_message_kind(const struct target *t, uint8_t kind, struct message_layout *out) {
    return t->runs_in_process && t->protocol->lay_out ? protocol_message_kind(t->protocol, kind, out) : nullptr;
}

bool target_has_size(const struct target *t, uint32_t founders) {
    struct error unused;
    return !t->file || (third_party_check_size(t->file, founders, &unused) == 0 &&
                        third_party_divide(t->file, founders, &(struct services){}, &unused) == 0);
}

bool target_outline(const struct target *t, uint32_t size, struct third_party_outline *out) {
    return !t->file || third_party_outline(t->file, t->spec, size, out);
}

int target_image(const struct target *t, const struct container_image **out, struct error *e) {
    *out = t->image ? image_get(t->image, e) : nullptr;
    return t->image && !*out ? -1 : 0;
}

int targets_load_images(struct error *e) {
    for (const struct target *t = loaded; t; t = t->next)
        if (third_party_has_pods(t->file) && third_party_load_pod_images(t->file, t->spec, e)) return -1;
    for (const struct target *t = loaded; t; t = t->next)
        for (uint32_t node = 0; node < MEMBERS_MAX; node++)
            if (target_image(target_of_node(t, node), &(const struct container_image *){}, e)) return -1;
    return 0;
}

const char *target_missing(const struct target *t) {
    static struct error why, of_service;
    for (uint32_t i = 0; i < t->services.count; i++) {
        const char *missing = target_missing(&t->of_service[i]);
        if (!missing) continue;
        error_set(&of_service, "service %s: %s", t->services.list[i].name, missing);
        return of_service.text;
    }
    if (t->image) return image_get(t->image, &why) ? nullptr : why.text;
    return t->file ? install_missing(t->install) : nullptr;
}

json_t *target_program(const struct target *t) {
    if (!t->image) return t->file ? install_program(t->install) : nullptr;
    const struct container_image *image = image_get(t->image, &(struct error){""});
    return image ? json_pack("{s:o, s:s}", "path", json_text(image->name), "version", image->digest) : nullptr;
}

int target_need_file(const struct target *t, struct error *e) {
    if (t->driver == DRIVER_NODE_PROGRAM)
        return error_set(e, "%s is a node program, not a target file; try it with `harrow run`", t->spec);
    return t->file ? 0 : error_set(e, "%s is a bundled protocol, not a target file", t->spec);
}

int target_timeouts(const struct target *t, uint64_t election_timeout_ns, uint64_t heartbeat_ns, bool given,
                    double seconds[2], struct error *e) {
    if (!t->takes_settings && !(t->takes_timeouts && given)) election_timeout_ns = heartbeat_ns = 0;
    seconds[0] = (double)election_timeout_ns / 1e9;
    seconds[1] = (double)heartbeat_ns / 1e9;
    return t->file ? third_party_timeouts(t->file, t->spec, election_timeout_ns, heartbeat_ns, seconds, e) : 0;
}

bool target_spec_sets(const struct target *t, const char *name) {
    for (const char *at = t->spec + strlen(t->name); *at; at += 1 + strcspn(at + 1, ":"))
        if (is_named(at + 1, name)) return true;
    return false;
}

static void visit_protocol_setting(const struct protocol_setting *s, target_setting_visitor *visit, void *ctx) {
    const char *values[PROTOCOL_VALUES_MAX];
    size_t count = 0;
    for (size_t v = 1; v < PROTOCOL_VALUES_MAX && s->values[v].name; v++) values[count++] = s->values[v].name;
    if (count) visit(ctx, s->name, values, count);
}

void target_each_varied_setting(const struct target *t, target_setting_visitor *visit, void *ctx) {
    for (size_t i = 0; t->protocol && i < PROTOCOL_SETTINGS_MAX && t->protocol->settings[i].name; i++)
        if (!target_spec_sets(t, t->protocol->settings[i].name))
            visit_protocol_setting(&t->protocol->settings[i], visit, ctx);
    size_t count = 0;
    const struct third_party_setting *all = t->file ? third_party_settings_all(t->file, &count) : nullptr;
    for (size_t i = 0; i < count; i++)
        if (all[i].varied_count && !target_spec_sets(t, all[i].name))
            visit(ctx, all[i].name, (const char *const *)all[i].varied, all[i].varied_count);
}

const char *target_task(const struct target *t, size_t i) {
    return t->file ? third_party_task(t->file, i) : nullptr;
}

bool target_has_operation(const struct target *t, const char *name) {
    if (t->driver == DRIVER_NODE_PROGRAM) return program_has_operation(name);
    return t->file && third_party_has_operation(t->file, name);
}

bool target_names_leader(const struct target *t) {
    if (t->driver == DRIVER_NODE_PROGRAM) return false;
    return !t->file || third_party_has(t->file, TARGET_LEADER) || third_party_has(t->file, TARGET_LEADERS) ||
           third_party_has(t->file, TARGET_STATUS);
}

static bool is_ordered_feature(const char *feature) {
    return !strcmp(feature, "order") || !strcmp(feature, "range") || !strcmp(feature, "revision") ||
           !strcmp(feature, "grant");
}

bool target_supports(const struct target *t, const char *feature) {
    if (strcmp(feature, "transfer") == 0) return t->transfers;
    if (strcmp(feature, "dns_faults") == 0) return t->uses_names;
    if (strcmp(feature, "new_address") == 0) return t->movable != 0;
    if (strcmp(feature, "forgets") == 0) return t->forgets;
    if (strcmp(feature, "session_reads") == 0) return t->promises.session_order;
    if (strcmp(feature, "stale_reads") == 0) return t->promises.stale_reads || *t->promises.transactions;
    if (t->driver == DRIVER_NODE_PROGRAM)
        return program_has_operation(feature) || third_party_is_assumed(feature) || strcmp(feature, "disorder") == 0;
    if (strcmp(feature, "demote") == 0 && !target_has_operation(t, feature))
        return t->changes_members && (!t->file || third_party_has(t->file, TARGET_DEMOTE_MEMBER));
    if (t->file) return third_party_supports(t->file, feature);
    if (strcmp(feature, "tests") == 0) return false;
    if (strcmp(feature, "slow_minority") == 0) return !t->protocol || !t->protocol->waits_for_all;
    if (strcmp(feature, "follower_reads") == 0) return t->protocol && t->protocol->reads_elsewhere;
    if (is_ordered_feature(feature)) return !t->partial_order;
    if (strcmp(feature, "lock") == 0) return false;     /* the store has no lock service */
    if (strcmp(feature, "send-all") == 0) return false; /* its logs are made of `txn` */
    return strncmp(feature, "survives_", strlen("survives_")) != 0;
}
