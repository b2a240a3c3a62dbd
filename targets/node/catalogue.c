/* The lists of catalogue.h come from protocols.def. */
#include "targets/node/catalogue.h"

#include <stdio.h>

#include "targets/kv/kv.h"

#define PROTOCOL(name) extern const struct protocol name##_protocol;
#include "targets/protocols/protocols.def"
#undef PROTOCOL

#define PROTOCOL(name) &name##_protocol,
static const struct protocol *const protocols[] = {
#include "targets/protocols/protocols.def"
};
#undef PROTOCOL

const char *protocol_names(void) {
    static char names[sizeof protocols / sizeof *protocols * VARIANT_TEXT_MAX];
    names[0] = 0;
    for (size_t i = 0; protocol_at(i); i++)
        if (!protocols[i]->tolerates_byzantine) string_append(names, sizeof names, ",%s", protocols[i]->name);
    return names + 1;
}

const struct protocol *protocol_at(size_t i) {
    return i < sizeof protocols / sizeof *protocols ? protocols[i] : nullptr;
}

const struct protocol *protocol_find(const char *name) {
    size_t i = 0;
    while (protocol_at(i) && !bytes_equal(bytes_str(protocol_at(i)->name), bytes_of(name, strcspn(name, ":")))) i++;
    return protocol_at(i);
}

const struct mutant *mutant_at(size_t i) {
    for (size_t k = 0; protocol_at(k); k++)
        for (const struct mutant *m = protocol_at(k)->mutants; m && m->id; m++)
            if (i-- == 0) return m;
    for (const struct mutant *m = kv_mutants; m->id; m++)
        if (i-- == 0) return m;
    return nullptr;
}

const struct mutant *mutant_find(const char *id) {
    if (!*id) return nullptr; /* most runs ask for this */
    size_t i = 0;
    while (mutant_at(i) && strcmp(mutant_at(i)->id, id) != 0) i++;
    return mutant_at(i);
}

static bool id_is_of(const char *id, const char *what) {
    size_t size = strlen(what);
    return strncmp(id, what, size) == 0 && id[size] == '/';
}

bool mutant_is_of(const struct mutant *m, const char *what) {
    return id_is_of(m->id, what);
}

const struct protocol *protocol_of_mutant(const char *id) {
    size_t i = 0;
    while (protocol_at(i) && !id_is_of(id, "store") && !id_is_of(id, protocol_at(i)->name)) i++;
    return protocol_at(i);
}

const char *protocol_nearest(const char *typed) {
    const char *names[sizeof protocols / sizeof *protocols];
    for (size_t i = 0; protocol_at(i); i++) names[i] = protocols[i]->name;
    return nearest_name(typed, names, sizeof names / sizeof *names);
}

const char *mutant_nearest(const char *typed) {
    const char *nearest = nullptr;
    for (size_t i = 0; mutant_at(i); i++)
        nearest = nearest_name(typed, (const char *[]){mutant_at(i)->id, nearest}, nearest ? 2 : 1);
    return nearest;
}

int target_find(const char *protocol, const char *mutant, const struct protocol **p, const struct mutant **m,
                struct error *e) {
    bool correct = !mutant || !*mutant;
    *p = protocol_find(protocol);
    *m = correct ? nullptr : mutant_find(mutant);
    if (!*p) return error_no_such(e, "target", protocol, protocol_nearest(protocol));
    if (!correct && !*m) return error_no_such(e, "mutant", mutant, mutant_nearest(mutant));
    if (!correct && !id_is_of(mutant, "store") && protocol_of_mutant(mutant) != *p)
        return error_set(e, "there is no mutant \"%s\" of %s; `harrow mutants` lists them", mutant, protocol);
    return 0;
}

static bool can_reach(const struct protocol *p, const struct moment *m) {
    const char *folder = strstr(m->file, "protocols/");
    if (!folder) return true;
    folder += strlen("protocols/");
    return strncmp(folder, p->name, strlen(p->name)) == 0 && folder[strlen(p->name)] == '/';
}

const struct moment *protocol_moment_named(const struct protocol *p, const char *text) {
    for (const struct moment *const *m = __start_harrow_moments; m < __stop_harrow_moments; m++)
        if (strcmp((*m)->text, text) == 0 && can_reach(p, *m)) return *m;
    return nullptr;
}

void protocol_moments(const struct protocol *p, const char *texts[MOMENTS_MAX]) {
    size_t count = (size_t)(__stop_harrow_moments - __start_harrow_moments);
    assert(count <= MOMENTS_MAX);
    memset(texts, 0, MOMENTS_MAX * sizeof *texts);
    for (size_t i = 0; i < count; i++) {
        const struct moment *m = __start_harrow_moments[i];
        if (can_reach(p, m)) texts[i] = m->text;
    }
}

static int refuse_setting(const struct protocol *p, const char *text, struct error *e) {
    struct buffer known = {};
    for (const struct protocol_setting *s = p->settings; s < p->settings + PROTOCOL_SETTINGS_MAX && s->name; s++) {
        buffer_printf(&known, "%s%s", known.size ? ", " : "", s->name);
        for (size_t v = 0; v < PROTOCOL_VALUES_MAX && s->values[v].name; v++)
            buffer_printf(&known, "%c%s", v ? '|' : '=', s->values[v].name);
    }
    error_set(e, "%s has no setting %.*s%s%s", p->name, (int)strcspn(text, known.size ? ":" : ":="), text,
              known.size ? "; it has " : "", known.size ? (char *)known.data : "");
    buffer_free(&known);
    return -1;
}

int variant_set(const struct protocol *p, const char *text, uint8_t settings[PROTOCOL_SETTINGS_MAX], struct error *e) {
    char known[VARIANT_TEXT_MAX];
    for (size_t i = 0; i < PROTOCOL_SETTINGS_MAX && p->settings[i].name; i++) {
        for (uint8_t v = 0; v < PROTOCOL_VALUES_MAX && p->settings[i].values[v].name; v++) {
            snprintf(known, sizeof known, "%s=%s", p->settings[i].name, p->settings[i].values[v].name);
            if (!bytes_equal(bytes_str(known), bytes_of(text, strcspn(text, ":")))) continue;
            settings[i] = v;
            return 0;
        }
    }
    return refuse_setting(p, text, e);
}

static int set_after_each_colon(const struct protocol *p, const char *text, uint8_t *settings, struct error *e) {
    while ((text = strchr(text, ':')))
        if (variant_set(p, ++text, settings, e)) return -1;
    return 0;
}

int variant_parse(const struct protocol *p, const struct mutant *m, const char *spec,
                  uint8_t settings[PROTOCOL_SETTINGS_MAX], struct error *e) {
    memset(settings, 0, PROTOCOL_SETTINGS_MAX);
    if (set_after_each_colon(p, spec, settings, e)) return -1;
    if (!m || !m->settings || mutant_is_of(m, "store")) return 0; /* a bug of the store needs no variant */
    return variant_set(p, m->settings, settings, e) ? -1 : set_after_each_colon(p, m->settings, settings, e);
}

const char *variant_text(const struct protocol *p, const uint8_t settings[PROTOCOL_SETTINGS_MAX],
                         char out[VARIANT_TEXT_MAX]) {
    snprintf(out, VARIANT_TEXT_MAX, "%s", p->name);
    for (size_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
        const struct protocol_setting *s = &p->settings[i];
        if (settings[i]) string_append(out, VARIANT_TEXT_MAX, ":%s=%s", s->name, s->values[settings[i]].name);
    }
    return out;
}

struct protocol_value variant_properties(const struct protocol *p, const uint8_t settings[PROTOCOL_SETTINGS_MAX]) {
    struct protocol_value all = {};
    for (size_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
        all.forgets |= p->settings[i].values[settings[i]].forgets;
        all.session_reads |= p->settings[i].values[settings[i]].session_reads;
    }
    return all;
}

const char *protocol_message_kind(const struct protocol *p, uint8_t kind, struct message_layout *out) {
    if (kind == 0) {
        *out = (struct message_layout){2, {{"status", FIELD_NUMBER, 0, 1}, {"payload", FIELD_BYTES, 1, 0}}};
        return ANSWER_NAME;
    }
    const uint8_t sample[64] = {kind}; /* longer than any header */
    if (p->message_names[kind]) (void)p->lay_out(bytes_of(sample, sizeof sample), 1, out);
    return p->message_names[kind];
}
