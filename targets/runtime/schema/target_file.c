/* Loads a target file, and answers questions about it. target_fields.c reads its fields. */
#include "targets/runtime/internal.h"

#include <libgen.h>
#include <stdlib.h>

#include "base/causes.h"
#include "base/extensions.h"
#include "base/file.h"
#include "base/lua/bundle.h"
#include "targets/runtime/schema/secrets_field.h"

#define DEFAULT_START_LIMIT_NS (60 * NS_PER_S)

static const struct definition *find_definition(const struct definition *all, const char *name) {
    while (all->name && strcmp(all->name, name) != 0) all++;
    return all;
}

int definition_line(const struct definition *all, const char *name) {
    return find_definition(all, name)->line;
}

static void check_member_fields(const struct schema_reader *r, const struct third_party_target *t) {
    static const enum target_field fields[] = {TARGET_LIST_MEMBERS,      TARGET_ADD_MEMBER,
                                               TARGET_REMOVE_MEMBER,     TARGET_PROMOTE_MEMBER,
                                               TARGET_STARTS_BEFORE_ADD, TARGET_MAY_EXIT_JOINING};
    constexpr size_t NEEDED = 3;
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        const char *name = target_fields[fields[i]].name;
        if (!third_party_has(t, fields[i])) continue;
        for (size_t other = 0; other < NEEDED; other++)
            if (!third_party_has(t, fields[other]))
                schema_fail(r, name, "a target with '%s' also needs the function '%s'", name,
                            target_fields[fields[other]].name);
        if (t->kinds.smallest.count) schema_fail(r, name, "a target with 'kinds' cannot have '%s'", name);
    }
    if (third_party_has(t, TARGET_DEMOTE_MEMBER) && !third_party_has(t, TARGET_PROMOTE_MEMBER))
        schema_fail(r, "demote_member", "a target with 'demote_member' also needs the function 'promote_member'");
}

static void check_known_causes(const struct schema_reader *r, const struct known_causes *known) {
    if (known->count > KNOWN_CAUSES_MAX) schema_fail(r, "known", "known: at most %u are allowed", KNOWN_CAUSES_MAX);
    for (size_t i = 0; i < known->count; i++) {
        const struct known_cause *k = &known->items[i];
        if (!k->text[strspn(k->text, " :")])
            schema_fail(r, "known", "known: '%s' would match any failure; give a part of the cause that a hunt prints",
                        k->name);

        struct cause_text id = cause_of_wording(k->text);
        if (cause_title(id.text) == cause_rows[CAUSE_FAILED].title) continue; /* any detail could name such a check */
        if (strcmp(id.text, k->text) == 0 || !cause_title(id.text)) continue;
        const char *text =
            lua_pushfstring(r->L, "known: '%s' has no id, so it matches nothing; write \"%s\"", k->name, id.text);
        r->report(r, "known", text, false);
    }
}

static int read_target(lua_State *L) {
    struct third_party_target *t = lua_touserdata(L, 1);
    struct schema_reader r = {L, &t->memory, report_in_file};
    state_push_file(L);
    if (!is_translated(t->file_name)) secrets_add_passwords(L); /* a translation has done so */
    target_fields_read(&r, t);
    services_read(L, t);
    routes_read(&r, t);
    check_member_fields(&r, t);
    check_known_causes(&r, &t->known);
    secrets_mask_allowed_failures(t);
    for (size_t i = 0; i < t->upkeep_count; i++)
        if (!is_short_name(t->upkeep[i].name)) schema_fail(&r, "upkeep", "upkeep: a name has " SHORT_NAME_RULE);
    if (!t->operations_count && !t->services.count && !t->tests.is_given)
        schema_fail(&r, "operations", "'operations' is empty; it needs at least one operation, such as read");
    return 0;
}

/* Returns the file's absolute directory, since nodes run elsewhere. It is meaningless for a shipped target. */
static char *absolute_directory_of(const char *file_name) {
    char *copy = xstrdup(file_name), *directory = dirname(copy), *absolute = realpath(directory, nullptr);
    char *result = xstrdup(absolute ? absolute : directory);
    free(absolute);
    free(copy);
    return result;
}

bool is_translated(const char *path) {
    return has_yaml_extension(bytes_str(path)) || (strchr(path, '/') && is_folder(path));
}

struct third_party_target *third_party_load(const char *file_name, struct bytes text, struct error *e) {
    struct error encoding;
    if (lua_source(&text, &encoding)) {
        error_set(e, "%s %s", file_name, encoding.text);
        return nullptr;
    }
    struct third_party_target *t = xcalloc(1, sizeof *t);
    t->file_name = xstrdup(file_name);
    t->folder = absolute_directory_of(file_name);
    char *path = xstrdup(file_name);
    t->name = xstrdup(basename(path)); /* also of a directory that ends with a slash */
    free(path);
    t->name[size_without_extension(t->name, ".lua")] = 0;
    t->logs = *third_party_log_patterns(nullptr);
    t->start_limit_ns = DEFAULT_START_LIMIT_NS;
    if (text.size) buffer_append(&t->text, text.data, text.size);
    lua_bundle_embedded("targets/", &t->text);
    buffer_append(&t->text, "", 1); /* not part of the text; even an empty one must have an address */
    t->text.size--;
    t->hash = hash_bytes(third_party_source(t), hash_bytes(bytes_str(file_name), 0));
    if (state_run(t, nullptr, NO_IO_WHILE_LOADING, read_target, t, e) == 0) return t;
    third_party_free(t);
    return nullptr;
}

void third_party_free(struct third_party_target *t) {
    if (!t) return;
    free(t->file_name);
    free(t->folder);
    free(t->name);
    free(t->shared);
    for (uint32_t i = 0; i < t->services.count; i++) free(t->service_details[i].file->shared);
    for (size_t i = 0; i < THIRD_PARTY_MOMENTS_MAX; i++) free(t->moments[i].text);
    secret_set_free(&t->secrets);
    buffer_free(&t->text);
    arena_free(&t->memory);
    free(t);
}

struct bytes third_party_source(const struct third_party_target *t) {
    return bytes_of(t->text.data, t->text.size);
}

struct third_party_facts third_party_facts(const struct third_party_target *t) {
    return (struct third_party_facts){t->folder,         t->failover_ns, t->compute_limit_ns,
                                      t->start_limit_ns, t->recovery_ns, t->repaired_files};
}

struct known_causes third_party_known_causes(const struct third_party_target *t) {
    return t ? t->known : (struct known_causes){};
}

const char *third_party_name(const struct third_party_target *t) {
    return t->name;
}

const char *third_party_doc(const struct third_party_target *t) {
    return t->doc;
}

bool third_party_has(const struct third_party_target *t, enum target_field field) {
    return t->has[field];
}

bool is_function_or_true(const struct third_party_target *t, const char *field) {
    return find_definition(t->fields, field)->name != nullptr;
}

bool third_party_has_operation(const struct third_party_target *t, const char *f) {
    return find_definition(t->operations, f)->name != nullptr;
}

const char *third_party_operation(const struct third_party_target *t, size_t i) {
    return i < t->operations_count ? t->operations[i].name : nullptr;
}

const char *third_party_task(const struct third_party_target *t, size_t i) {
    return i < t->upkeep_count ? t->upkeep[i].name : nullptr;
}

const struct own_code *third_party_own_code(const struct third_party_target *t) {
    return &t->own_code;
}
