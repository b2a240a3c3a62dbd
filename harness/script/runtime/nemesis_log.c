/* Writes the log of the nemeses. */
#include "harness/script/runtime/runtime.h"

#define KINDS_MAX 256u    /* a scenario may give each of its faults another name */
#define FALLBACKS_MAX 12u /* they must fit into a line of the result, and the reasons of a world can vary */
#define CALLERS_MAX 4u    /* lines in the place of an expectation; a recursion would give ever new places */

void nemesis_log_start(lua_State *L) {
    struct script *s = script_of(L);
    struct nemesis_log *all = &s->log.all;
    all->nemeses_count = s->scenario.nemeses;
    all->nemeses = arena_alloc(&s->arena, (all->nemeses_count + 1) * sizeof *all->nemeses);
    s->log.declared = arena_alloc(&s->arena, (all->nemeses_count + 1) * sizeof *s->log.declared);
    for (uint32_t i = 0; i < all->nemeses_count; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, -1, i + 1);
        struct declaration d = s->log.declared[i] = needs_declared(L, -1);
        s->load.needs.listed = declaration_join(s->load.needs.listed, d);
        bool has_faults = (d.needs || d.has_parts || d.has_timeline) && !d.only_reacts;
        all->nemeses[i] = (struct nemesis_record){.has_faults = has_faults};
    }
}

void nemesis_log_free(struct script_log *log) {
    free(log->all.faults);
    free(log->all.steps);
    free(log->all.expectations);
    free(log->all.failures);
    free(log->all.fallbacks);
    map64_free(&log->waits);
    map64_free(&log->starts);
    json_decref(log->kinds);
}

/* Returns the record of the running nemesis, or NULL: a generator can use a cluster object, too. */
static struct nemesis_record *running_record(struct script *s) {
    const struct nemesis *n = s->nemeses.running;
    return n && n->listed < s->scenario.nemeses ? &s->log.all.nemeses[n->listed] : nullptr;
}

static void count_repetition(struct nemesis *n, uint32_t name) {
    n->repetitions += n->kinds >> name % 64 & 1;
    n->kinds |= UINT64_C(1) << name % 64;
}

void nemesis_log_fault(struct script *s, uint32_t fault) {
    struct nemesis_log *all = &s->log.all;
    struct nemesis_record *record = running_record(s);
    if (!record) return;
    record->has_faults = true;
    if (fault < s->history->faults_count) count_repetition(s->nemeses.running, s->history->faults[fault].name);
    ARRAY_ROOM(all->faults, all->faults_count, s->log.faults_capacity);
    all->faults[all->faults_count++] = (struct started_fault){fault, s->nemeses.running->listed};
}

bool nemesis_log_part(struct script *s, const struct fault_spec *spec) {
    const struct nemesis *n = s->nemeses.running;
    if (!n || !n->start) return false;
    bool is_first, is_slight = fault_scope_of(spec).severity == SEVERITY_SLIGHT;
    uint64_t *has_serious_part = map64_put(&s->log.starts, n->start, &is_first);
    bool continues = !is_first && (*has_serious_part || is_slight);
    if (!continues) *has_serious_part = !is_slight;
    return continues;
}

void nemesis_log_transfer(struct script *s) {
    struct nemesis_record *record = running_record(s);
    if (!record) return;
    record->has_faults = true;
    record->transfers++;
    count_repetition(s->nemeses.running, NO_STRING);
}

void nemesis_log_step(struct script *s, struct nemesis_step step) {
    struct nemesis_log *all = &s->log.all;
    if (!running_record(s)) return;
    step.nemesis = s->nemeses.running->listed;
    for (size_t i = 0; i < all->steps_count; i++) {
        if (all->steps[i].nemesis != step.nemesis || strcmp(all->steps[i].name, step.name) != 0) continue;
        all->steps[i].done = step.done;
        return;
    }
    step.name = script_keep(s, step.name);
    ARRAY_ROOM(all->steps, all->steps_count, s->log.steps_capacity);
    all->steps[all->steps_count++] = step;
}

void script_note_fallback(struct script *s, struct fallback fallback) {
    struct nemesis_log *all = &s->log.all;
    for (size_t i = 0; i < all->fallbacks_count; i++) {
        if (strcmp(all->fallbacks[i].text, fallback.text) == 0) {
            all->fallbacks[i].nodes |= fallback.nodes;
            all->fallbacks[i].among |= fallback.among;
            return;
        }
        bool decides = fallback.kind == FALLBACK_BLIND || fallback.kind == FALLBACK_OMITTED || fallback.among;
        if (i + 1 == FALLBACKS_MAX && !decides) fallback = (struct fallback){"there are more such notes"};
    }
    fallback.text = script_keep(s, fallback.text);
    ARRAY_ROOM(all->fallbacks, all->fallbacks_count, s->log.fallbacks_capacity);
    all->fallbacks[all->fallbacks_count++] = fallback;
}

static void note_kind(lua_State *L, int at, bool used) {
    struct script *s = script_of(L);
    if (!lua_istable(L, at)) return;
    at = lua_absindex(L, at);
    lua_pushliteral(L, "name");
    const char *name = lua_rawget(L, at) == LUA_TSTRING ? lua_tostring(L, -1) : nullptr;
    const json_t *known = name ? json_object_get(s->log.kinds, name) : nullptr;
    bool has_room = name && json_object_size(s->log.kinds) < KINDS_MAX;
    if (known ? used && json_is_false(known) : has_room) {
        if (!s->log.kinds) s->log.kinds = json_object();
        json_object_set_new(s->log.kinds, name, json_boolean(used));
    }
    lua_pop(L, 1);
}

void nemesis_log_built(lua_State *L, int at) {
    note_kind(L, at, false);
}

void nemesis_log_used(lua_State *L, int at) {
    note_kind(L, at, true);
}

static void list_unused(struct script *s) {
    struct buffer names = {};
    const char *name;
    json_t *used;
    json_object_foreach(s->log.kinds, name, used) {
        if (json_is_true(used)) continue;
        buffer_printf(&names, "%s%s", s->log.all.unused_count++ ? ", " : "", name);
    }
    if (names.size) s->log.all.unused = script_keep(s, (char *)names.data);
    buffer_free(&names);
}

static void describe_place(lua_State *L, struct buffer *out) {
    const struct script *s = script_of(L);
    lua_Debug frame;
    uint32_t lines = 0;
    for (int level = 0; lines < CALLERS_MAX && lua_getstack(L, level, &frame); level++) {
        lua_getinfo(L, "Sl", &frame);
        if (frame.currentline <= 0 || !script_owns_source(s, frame.source)) continue;
        buffer_printf(out, "%s%s:%d", lines++ ? ", called from " : "",
                      *frame.source == '=' ? frame.source + 1 : s->short_name, frame.currentline);
    }
    if (!lines) buffer_printf(out, "%s", s->short_name);
}

/* Notices a nemesis that comes back to a wait. Walking the stack is slow, so it happens only while that can matter. */
void nemesis_log_wait(lua_State *L) {
    struct script *s = script_of(L);
    struct nemesis *n = s->nemeses.running;
    if (!running_record(s) || !(s->load.may_expect || (n->is_own && !n->repeats_faults))) return;
    uint64_t place = 0;
    lua_Debug frame;
    for (int level = 0; lua_getstack(L, level, &frame); level++) {
        lua_getinfo(L, "Sl", &frame);
        if (script_owns_source(s, frame.source) && frame.currentline > 0)
            place = hash_mix(place, (uint64_t)frame.currentline);
    }

    bool is_new;
    uint64_t *first = map64_put(&s->log.waits, hash_mix(place, n->number), &is_new);
    if (is_new) *first = (uint64_t)n->repetitions << 32 | n->decided;
    n->repeats = place && (uint32_t)*first != n->decided;
    n->repeats_faults |= *first >> 32 != n->repetitions;
}

struct expectation_record *nemesis_log_line(struct script *s, const char *place) {
    struct nemesis_log *all = &s->log.all;
    size_t i = 0;
    while (i < all->expectations_count && strcmp(all->expectations[i].place, place) != 0) i++;
    if (i == all->expectations_count) {
        ARRAY_ROOM(all->expectations, i, s->log.expectations_capacity);
        all->expectations[all->expectations_count++] = (struct expectation_record){script_keep(s, place)};
    }
    return &all->expectations[i];
}

uint32_t nemesis_log_expectation(lua_State *L) {
    struct script *s = script_of(L);
    struct buffer place = {};
    describe_place(L, &place);
    struct expectation_record *x = nemesis_log_line(s, (char *)place.data);
    buffer_free(&place);
    x->stated++;
    return (uint32_t)(x - s->log.all.expectations);
}

void nemesis_log_failure(struct script *s, struct failed_expectation failure) {
    struct nemesis_log *all = &s->log.all;
    all->expectations[failure.expectation].failed++;
    for (size_t i = all->failures_count; i-- > 0 && all->failures[i].failed_ns + NS_PER_S > failure.failed_ns;)
        if (all->failures[i].expectation == failure.expectation) return;
    failure.text = script_keep(s, failure.text);
    ARRAY_ROOM(all->failures, all->failures_count, s->log.failures_capacity);
    all->failures[all->failures_count++] = failure;
    if (all->failures_count > 1) return;
    char *line = nemesis_log_describe(all, &failure);
    script_log(s, bytes_str(line));
    free(line);
}

/* A loop that repeats its faults is finished enough, because every run ends in the middle of it. */
bool nemesis_is_unfinished(const struct script *s, const struct nemesis *n) {
    return n->co_ref != LUA_NOREF && n->listed < s->scenario.nemeses && n->is_own && !n->repeats_faults;
}

static void record_wait(struct script *s, const struct nemesis *n) {
    struct nemesis_record *record = &s->log.all.nemeses[n->listed];
    if (n->moment.name) record->awaits = n->moment.name;
    if (!nemesis_is_unfinished(s, n) || record->waits_at) return;
    struct script_place at = script_place(s, n->co);
    struct error text;
    error_set(&text, "line %d%s%s", at.line, at.required ? " of " : "", at.required ? at.file : "");
    if (at.line) record->waits_at = script_keep(s, text.text);
}

/* Says what the end of the run has kept a nemesis from: further kinds of fault, or the rest of a finite list. */
static void note_unfinished(struct script *s, const struct outlook *ahead) {
    struct buffer kinds = {};
    const char *name;
    json_t *used;
    json_object_foreach(ahead->kinds, name, used) {
        if (!json_is_true(used) || json_is_true(json_object_get(s->log.kinds, name))) continue;
        buffer_printf(&kinds, "%s%s", kinds.size ? ", " : "", name);
        if (!s->log.kinds) s->log.kinds = json_object();
        json_object_set_new(s->log.kinds, name, json_false());
    }

    if (kinds.size)
        notes_printf(&s->nemeses.notes, NOTE_UNFINISHED_NEMESIS,
                     "%s: the run ended before a nemesis began this kind of fault: %s; let the run last longer",
                     s->short_name, (char *)kinds.data);
    for (uint32_t i = 0; i < s->scenario.nemeses && !kinds.size; i++)
        if (ahead->starts_faults[i] && ahead->returns[i] && s->log.all.nemeses[i].waits_at)
            notes_printf(
                &s->nemeses.notes, NOTE_UNFINISHED_NEMESIS,
                "%s: the run ended while a nemesis was at %s, with more faults to start; let the run last longer",
                s->short_name, s->log.all.nemeses[i].waits_at);
    buffer_free(&kinds);
}

const struct nemesis_log *script_nemesis_log(struct script *s) {
    if (!s->nemeses.stopped || s->log.complete) return &s->log.all;
    s->log.complete = true;
    s->log.all.parts_waiting = (uint64_t)s->nemeses.parts_waiting;
    for (const struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count; n++)
        if (n->co_ref != LUA_NOREF && n->listed < s->scenario.nemeses) record_wait(s, n);

    struct outlook ahead = lookahead_run(s);
    bool has_violation = s->world->ops->violation && s->world->ops->violation(s->world, &(const char *){});
    if (!has_violation) note_unfinished(s, &ahead); /* or more time would not help */
    json_decref(ahead.kinds);
    list_unused(s);
    return &s->log.all;
}

char *nemesis_log_describe(const struct nemesis_log *log, const struct failed_expectation *x) {
    char within[32] = "";
    if (x->failed_ns > x->began_ns) snprintf(within, sizeof within, " within %.14g s", ns_to_seconds(x->within_ns));
    return xformat("%s: expected at %.3f s%s, but not true: %.300s", log->expectations[x->expectation].place,
                   ns_to_seconds(x->began_ns), within, x->text);
}

bool nemesis_log_is_sound(const struct nemesis_log *log, uint32_t history_faults) {
    bool sound = true;
    for (size_t i = 0; i < log->faults_count; i++)
        sound &= log->faults[i].fault < history_faults && log->faults[i].nemesis < log->nemeses_count;
    for (size_t i = 0; i < log->steps_count; i++)
        sound &= log->steps[i].name && log->steps[i].nemesis < log->nemeses_count;
    for (size_t i = 0; i < log->expectations_count; i++) sound &= log->expectations[i].place != nullptr;
    for (size_t i = 0; i < log->failures_count; i++)
        sound &= log->failures[i].text && log->failures[i].expectation < log->expectations_count;
    for (size_t i = 0; i < log->fallbacks_count; i++) sound &= log->fallbacks[i].text != nullptr;
    return sound;
}
