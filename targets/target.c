/* Finds and loads targets by name. */
#include "targets/target.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/embedded.h"
#include "base/lua_bundle.h"
#include "targets/node/catalogue.h"
#include "targets/program.h"
#include "targets/runtime/logs.h"

#define FILE_BYTES_MAX (1u << 20)

static struct target *loaded;

static int read_file(const char *path, struct bytes *out, struct error *e) {
    FILE *in = fopen(path, "rb");
    if (!in) return error_set(e, "cannot read the target %s: %s", path, strerror(errno));
    struct buffer text = {0};
    buffer_reserve(&text, FILE_BYTES_MAX + 1);
    text.size = fread(text.data, 1, FILE_BYTES_MAX + 1, in);
    int failed = ferror(in) ? error_set(e, "cannot read the target %s: %s", path, strerror(errno))
                 : text.size > FILE_BYTES_MAX
                     ? error_set(e, "cannot read the target %s: the file is larger than 1 MiB or is not text", path)
                     : lua_bundle(path, &text, e);
    fclose(in);
    *out = bytes_of(text.data, text.size);
    return failed;
}

static bool is_path(const char *spec) {
    size_t size = third_party_name_size(spec);
    return memchr(spec, '/', size) || memmem(spec, size, ".lua", strlen(".lua"));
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

static int find_shipped_file(struct target *t, struct error *e) {
    const struct embedded_file *file = shipped_file(t->spec);
    if (!file && access(t->name, F_OK) == 0)
        return error_set(e, "there is no target \"%s\"; for the file of that name, write ./%s", t->spec, t->spec);
    if (!file) return error_set(e, "there is no target \"%s\"; `harrow targets` lists them", t->spec);
    t->text = bytes_of(memcpy(xmalloc(file->size), file->text, file->size), file->size);
    return 0;
}

static int read_promises(const struct target *t, const char *spec, struct third_party_promises *out, struct error *e) {
    char **settings = third_party_settings(t->file, spec, e);
    int failed = !settings || third_party_promises(t->file, (const char *const *)settings, out, e);
    third_party_settings_free(settings);
    return failed ? -1 : 0;
}

static int describe_file(struct target *t, struct error *e) {
    if (!(t->file = third_party_load(t->name, t->text, e))) return -1;
    struct bytes whole = third_party_source(t->file); /* with the shipped modules, so that a stored run keeps them */
    free((void *)(uintptr_t)t->text.data);
    t->text = bytes_of(memcpy(xmalloc(whole.size), whole.data, whole.size), whole.size);
    if (read_promises(t, t->spec, &t->promises, e) || read_promises(t, t->name, &t->default_promises, e)) return -1;
    size_t count;
    const struct third_party_setting *settings = third_party_settings_all(t->file, &count);
    for (size_t i = 0; i < count; i++) {
        char *longer = xformat("%s%s%s", t->settings, i ? ", " : "", settings[i].name);
        free(t->settings);
        t->settings = longer;
    }
    t->has_data_folder = true;
    t->transfers = third_party_has(t->file, "transfer");
    t->restores = third_party_has(t->file, "restore");
    t->changes_members = third_party_has(t->file, "list_members");
    t->takes_timeouts = third_party_has(t->file, "takes_timeouts");
    t->several_leaders = third_party_has(t->file, "leaders");
    t->checksums = third_party_has(t->file, "checksums");
    t->assertions = third_party_may_assert(t->file);
    t->has_digest = third_party_has(t->file, "digest");
    t->may_exit = third_party_has(t->file, "may_exit");
    t->stays_down = third_party_has(t->file, "stays_down");
    t->failover_ns = third_party_failover_ns(t->file);
    t->compute_limit_ns = third_party_compute_limit_ns(t->file);
    return 0;
}

static int read_bin(struct target *t, const char *value, struct error *e) {
    snprintf(t->bin, sizeof t->bin, "%.*s", (int)strcspn(value, ":"), value);
    if (!*t->bin) return error_set(e, "bin of %s is empty; name a build of harrow, or write bin=default", t->name);
    if (strcmp(t->bin, "default") == 0) t->bin[0] = 0;
    return 0;
}

/* Every bundled protocol has the setting `bin`, besides its own. As in a target file, the last value counts. */
static int read_settings(struct target *t, uint8_t *settings, struct error *e) {
    struct error why;
    for (const char *at = t->spec + strlen(t->name); *at; at += 1 + strcspn(at + 1, ":")) {
        if (strncmp(at, ":bin=", strlen(":bin=")) == 0) {
            if (read_bin(t, at + strlen(":bin="), e)) return -1;
        } else if (variant_set(t->protocol, at + 1, settings, &why)) {
            return error_set(e, "%s%s bin=PROGRAM, another build of harrow", why.text,
                             t->protocol->settings[0].name ? ", and" : "; its only setting is");
        }
    }
    return 0;
}

static int describe_protocol(struct target *t, struct error *e) {
    const struct protocol *p = t->protocol;
    uint8_t settings[PROTOCOL_SETTINGS_MAX] = {0};
    if (read_settings(t, settings, e)) return -1;
    struct protocol_value chosen = variant_properties(p, settings);
    variant_text(p, settings, t->variant);
    t->runs_in_process = t->speaks_wire = t->takes_settings = true;
    t->transparent = t->known_store = t->retries = t->checksums = true;
    t->transfers = !p->leaderless && !p->lacks_transfer;
    t->restores = !p->leaderless && !p->lacks_restore && !chosen.forgets;
    t->changes_members = p->change != NULL;
    t->forgets = chosen.forgets;
    t->promises.stale_reads = t->promises.session_order = chosen.session_reads;
    t->default_promises = t->promises;
    return 0;
}

/* A target file needs no extension, so a file without a shebang line is one if it loads. */
static bool is_program(const struct target *t) {
    struct stat status; /* a pipe can be read only once */
    if (!is_path(t->spec) || strstr(basename(t->name), ".lua")) return false;
    if (stat(t->name, &status) || !S_ISREG(status.st_mode)) return false;
    struct error ignored;
    struct bytes text = {0};
    bool may_load = read_file(t->name, &text, &ignored) == 0 && text.size && text.data[0] != '#';
    struct third_party_target *file = may_load ? third_party_load(t->name, text, &ignored) : NULL;
    bool loads = file != NULL;
    third_party_free(file);
    free((void *)(uintptr_t)text.data);
    return !loads;
}

static int describe(struct target *t, const char *path, struct error *e) {
    t->protocol = path ? NULL : protocol_find(t->name);
    if (t->protocol) return describe_protocol(t, e);
    if (!path && is_program(t)) return program_describe(t, e);
    if (!path && is_path(t->spec)) path = t->name;
    t->has_own_folder = is_path(t->spec);
    return (path ? read_file(path, &t->text, e) : find_shipped_file(t, e)) || describe_file(t, e) ? -1 : 0;
}

static const struct target *load(const char *spec, const char *path, struct error *e) {
    struct target *t = xcalloc(1, sizeof *t);
    t->spec = xstrdup(spec);
    t->name = xformat("%.*s", (int)third_party_name_size(spec), spec);
    t->settings = xstrdup("");
    if (describe(t, path, e) == 0) {
        t->next = loaded;
        return loaded = t;
    }
    third_party_free(t->file);
    free((void *)(uintptr_t)t->text.data);
    free(t->settings);
    free(t->name);
    free(t->spec);
    free(t);
    return NULL;
}

const struct target *target_get(const char *spec, struct error *e) {
    for (const struct target *t = loaded; t; t = t->next)
        if (strcmp(t->spec, spec) == 0) return t;
    return load(spec, NULL, e);
}

const struct target *target_of(const char *spec) {
    static const struct target nothing = {.spec = "", .name = "", .settings = ""};
    struct error ignored;
    const struct target *t = target_get(spec, &ignored);
    return t ? t : &nothing;
}

const char *target_for_mutant(const char *spec, const char *mutant) {
    const struct mutant *m = mutant ? mutant_find(mutant) : NULL;
    if (!m || !m->settings || protocol_find(spec) != protocol_of_mutant(mutant)) return spec;
    char *longer = xformat("%s:%s", spec, m->settings);
    const struct target *t = target_of(longer);
    free(longer);
    return t->protocol && strcmp(t->variant, target_of(spec)->variant) != 0 ? t->spec : spec;
}

void target_use_file(const char *spec, const char *path) {
    struct error ignored;
    if (access(path, R_OK) == 0) load(spec, path, &ignored);
}

size_t target_moments(const struct target *t, const char **names) {
    if (!t->is_program) return t->file ? third_party_log_moments(t->file, names) : 0;
    names[0] = MOMENT_ANSWERS;
    names[1] = MOMENT_SENDS;
    return 2;
}

bool target_has_operation(const struct target *t, const char *name) {
    if (t->is_program) return program_has_operation(name);
    return t->file && third_party_has_operation(t->file, name);
}

bool target_names_leader(const struct target *t) {
    if (t->is_program) return false;
    return !t->file || third_party_has(t->file, "leader") || third_party_has(t->file, "leaders") ||
           third_party_has(t->file, "status");
}

bool target_supports(const struct target *t, const char *feature) {
    bool order = strcmp(feature, "order") == 0;
    if (strcmp(feature, "transfer") == 0) return t->transfers;
    if (strcmp(feature, "restore") == 0) return t->restores;
    if (strcmp(feature, "membership") == 0) return t->changes_members;
    if (strcmp(feature, "forgets") == 0) return t->forgets;
    if (strcmp(feature, "session_reads") == 0) return t->promises.session_order;
    if (strcmp(feature, "maelstrom") == 0) return t->is_program;
    if (t->is_program)
        return program_has_operation(feature) || strcmp(feature, "failover") == 0 || strcmp(feature, "disorder") == 0;
    if (t->file) return third_party_supports(t->file, feature);
    if (strcmp(feature, "slow_minority") == 0) return !t->protocol || !t->protocol->waits_for_all;
    if (order) return !t->protocol || t->protocol->orders_all;
    return strncmp(feature, "survives_", strlen("survives_")) != 0;
}
