/* Conceals the secrets in a scenario and its history; see the header. */
#include "harness/run/drive/conceal.h"

#include "base/secrets.h"
#include "harness/run/drive/drive.h"
#include "harness/run/judge/judge.h"
#include "targets/target_secrets.h"

/* The names of services are all over the results, so they stay, even if a Secret has such a value. Otherwise, a
 * regression test would strike another service once the database's user, say, had another name. */
static void conceal(const struct target *t, const char *label, struct bytes text, struct buffer *out) {
    const char *names[SERVICES_MAX + 1] = {};
    for (uint32_t i = 0; i < t->services.count; i++) names[i] = t->services.list[i].name;
    secrets_conceal(target_secrets(t), label, text, names, out);
}

/* harrow reads the options in pragma lines before it knows the target, so those lines stay as they are. */
static void conceal_lines(const struct target *t, const char *label, struct bytes text, struct buffer *out) {
    size_t done = 0;
    for (size_t at = 0, size; at < text.size; at += size) {
        const uint8_t *line = text.data + at, *newline = memchr(line, '\n', text.size - at);
        size = newline ? (size_t)(newline + 1 - line) : text.size - at;
        if (size < strlen(PRAGMA) || memcmp(line, PRAGMA, strlen(PRAGMA)) != 0) continue;
        conceal(t, label, bytes_of(text.data + done, at - done), out);
        buffer_append(out, line, size);
        done = at + size;
    }
    if (done < text.size) conceal(t, label, bytes_of(text.data + done, text.size - done), out);
}

/* Adds the spellings of secrets in a scenario's file to those of the target, if the file is there. */
static void read_spellings(const struct target *t, const char *path) {
    char *name = nullptr;
    struct bytes text = {};
    struct buffer unused = {};
    if (script_find(path, &name, &text, &(struct error){""})) return;
    conceal_lines(t, path, text, &unused);
    buffer_free(&unused);
    free((void *)(uintptr_t)text.data);
    free(name);
}

void run_conceal_scenario(const struct run_options *o, struct bytes text, struct buffer *out) {
    const struct target *t = o->target;
    if (target_secrets(t)->count) read_spellings(t, o->scenario_name);
    conceal_lines(t, o->scenario_name, text, out);
}

int run_resolve_scenario(const struct run_options *o, struct buffer *out, struct error *e) {
    const struct target *t = o->target;
    char *missing = secrets_first_missing(target_secrets(t), o->scenario_text);
    if (missing && strchr(missing, '#')) { /* the name of a spelling begins with the path of its scenario */
        *strchr(missing, '#') = 0;
        read_spellings(t, missing);
        read_spellings(t, o->scenario_name);
        free(missing);
        missing = secrets_first_missing(target_secrets(t), o->scenario_text);
    }
    int failed = missing ? error_set(e,
                                     "%s refers to the secret %s, which is missing from %s; add it, or write its "
                                     "value in place of the reference",
                                     o->scenario_name, missing, t->name)
                         : 0;
    if (!failed) secrets_resolve(target_secrets(t), o->scenario_text, out);
    free(missing);
    return failed;
}

void run_conceal_generated(const struct run_options *o, json_t *generated) {
    const char *part;
    json_t *record;
    json_object_foreach(generated, part, record) {
        json_t *text = json_object_get(record, "text");
        if (!json_is_string(text)) continue;
        struct buffer concealed = {};
        run_conceal_scenario(o, bytes_str(json_string_value(text)), &concealed);
        json_string_set_nocheck(text, buffer_text(&concealed));
        buffer_free(&concealed);
    }
}

int run_resolve_generated(const struct run_options *o, json_t *generated, struct error *e) {
    const char *part;
    json_t *record;
    json_object_foreach(generated, part, record) {
        json_t *text = json_object_get(record, "text");
        if (!json_is_string(text)) continue;
        struct run_options of_part = *o;
        struct buffer resolved = {};
        of_part.scenario_text = bytes_str(json_string_value(text));
        if (run_resolve_scenario(&of_part, &resolved, e)) return -1;
        json_string_set_nocheck(text, buffer_text(&resolved));
        buffer_free(&resolved);
    }
    return 0;
}

bool run_history_has_secrets(const struct runner *r) {
    if (!target_secrets(r->target)->count) return false;
    for (size_t i = 0; i < r->world->caveats.notes.count; i++)
        if (r->world->caveats.notes.items[i].kind == NOTE_SENT_SECRET) return true;

    struct buffer text = {};
    conceal_lines(r->target, r->options->scenario_name, r->options->scenario_text, &text);
    bool has_secret = has_secret_reference(bytes_of(text.data, text.size));
    buffer_free(&text);
    return has_secret;
}

static void conceal_text(const struct runner *r, char **text) {
    if (!*text) return;
    struct buffer concealed = {};
    conceal(r->target, r->options->scenario_name, bytes_str(*text), &concealed);
    free(*text);
    *text = buffer_text(&concealed);
}

static void conceal_picture(const struct runner *r, struct picture *p) {
    conceal_text(r, &p->initial);
    conceal_text(r, &p->conclusion);
    for (uint32_t i = 0; i < p->edges_count; i++) conceal_text(r, &p->edges[i].text);
    for (uint32_t i = 0; i < p->orders_count; i++) {
        for (uint32_t k = 0; k < p->orders[i].steps_count; k++) conceal_text(r, &p->orders[i].steps[k].text);
        for (uint32_t k = 0; k < p->orders[i].left_count; k++) conceal_text(r, &p->orders[i].left[k].text);
    }
}

static void mark_json(const struct value *values, size_t count, bool *is_json) {
    for (size_t i = 0; i < count; i++)
        if (values[i].kind == VALUE_JSON) is_json[values[i].string] = true;
}

/* JSON must stay valid. So if a secret is a number in it or spans several strings, only its strings get asterisks. */
static void conceal_json(const struct runner *r, struct bytes json, struct buffer *out) {
    struct buffer anywhere = {}, in_strings = {};
    struct bytes masked = secrets_hidden_in_json(json, &in_strings);
    if (bytes_equal(masked, secrets_hidden(json, &anywhere)))
        conceal(r->target, r->options->scenario_name, json, out);
    else
        buffer_append(out, masked.data, masked.size);
    buffer_free(&anywhere);
    buffer_free(&in_strings);
}

/* Unlike asterisks, references keep different values apart, so `harrow check RUN` comes to the same verdict. */
static void conceal_strings(const struct runner *r, struct history *h) {
    struct strings *all = &h->strings;
    bool *is_json = xcalloc(all->count + 1, sizeof *is_json);
    mark_json(h->argument, h->count, is_json);
    mark_json(h->result, h->count, is_json);
    mark_json(h->pool, h->pool_count, is_json);

    struct buffer text = {};
    for (uint32_t id = 0; id < all->count; id++, text.size = 0) {
        if (is_json[id])
            conceal_json(r, all->texts[id], &text);
        else
            conceal(r->target, r->options->scenario_name, all->texts[id], &text);
        const char *concealed = buffer_text(&text);
        if (!bytes_equal(all->texts[id], bytes_of(concealed, text.size)))
            all->texts[id] = bytes_of(arena_copy(&all->arena, concealed, text.size + 1), text.size);
    }
    buffer_free(&text);
    free(is_json);
}

void run_conceal_history(struct runner *r, struct check_list *checks) {
    if (!run_history_has_secrets(r)) return;
    conceal_strings(r, r->history);
    for (size_t i = 0; i < checks->count; i++) {
        struct check_result *k = &checks->items[i].result;
        conceal_text(r, &k->detail);
        conceal_text(r, &k->caveats);
        conceal_text(r, &k->explanation);
        if (k->picture) conceal_picture(r, k->picture);
    }
    for (size_t i = 0; i < r->fault_kinds.count; i++) {
        conceal_text(r, &r->fault_kinds.list[i].name);
        conceal_text(r, &r->fault_kinds.list[i].why);
    }
}

static bool has_secret(const struct target *t, const char *value) {
    struct buffer concealed = {};
    conceal(t, "setting", bytes_str(value), &concealed);
    bool found = !bytes_equal(bytes_of(concealed.data, concealed.size), bytes_str(value));
    buffer_free(&concealed);
    return found;
}

int run_refuse_secret_settings(const struct run_options *o, struct error *e) {
    static const char why[] =
        "has the value of a secret, and results show all settings; write it in the target file, in "
        "a file that it requires, or in the scenario";
    const struct target *t = o->target;
    if (!target_secrets(t)->count) return 0;
    for (size_t i = 0; i < o->sets_count; i++)
        if (has_secret(t, o->sets[i].value)) return error_set(e, "--set %s %s", o->sets[i].key, why);
    for (const char *at = t->spec + strlen(t->name); *at++; at += third_party_name_size(at)) {
        int key_size = (int)strcspn(at, "="), size = (int)third_party_name_size(at);
        char *value = xformat("%.*s", size > key_size ? size - key_size - 1 : 0, at + key_size + (size > key_size));
        bool found = has_secret(t, value);
        free(value);
        if (found) return error_set(e, "the setting %.*s of %s %s", key_size, at, t->name, why);
    }
    return 0;
}
