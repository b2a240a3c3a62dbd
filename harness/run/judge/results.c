/* Makes and changes the results of checks. */
#include "harness/run/judge/results.h"

#include <ctype.h>
#include <math.h>
#include <stdarg.h>

#include "checkers/explanations/explanations.h"
#include "harness/run/judge/range.h"

struct check_result check_result_new(const char *name, enum verdict verdict, const char *format, ...) {
    assert(verdict != VERDICT_VALID);
    va_list arguments;
    va_start(arguments, format);
    char *detail = xvformat(format, arguments);
    va_end(arguments);
    return (struct check_result){.name = xstrdup(name), .verdict = verdict, .detail = detail};
}

struct check_result check_result_valid(const char *name, struct judged evidence, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    struct check_result out = {.name = xstrdup(name), .detail = xvformat(format, arguments)};
    va_end(arguments);
    result_pass(&out, evidence);
    return out;
}

struct check_result check_note(const char *name, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *detail = xvformat(format, arguments);
    va_end(arguments);
    return (struct check_result){.name = xstrdup(name), .verdict = VERDICT_VALID, .detail = detail, .is_note = true};
}

void result_decide(struct check_result *out, struct measurement m, struct judged evidence) {
    out->measured = m;
    result_pass(out, evidence);
    out->verdict = verdict_merge(out->verdict, measurement_verdict(m));
}

struct check_result as_weakened(struct check_result c) {
    c.weakened = true;
    return c;
}

void detail_append(struct check_result *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *old = c->detail, *more = xvformat(format, arguments);
    va_end(arguments);
    c->detail = xformat("%s%s", old, more);
    free(old);
    free(more);
}

void mark_if_cut(char *text, size_t size) {
    static const char mark[] = " ...";
    if (strlen(text) < size - 1) return;
    char *end = memrchr(text, ' ', size - sizeof mark);
    strcpy(end ? end : text + size - sizeof mark, mark);
}

void cause_append(struct check_result *c, enum cause_kind kind, const char *text, size_t size) {
    char detail[CAUSE_BYTES];
    size_t room = cause_detail_bytes(kind);
    snprintf(detail, room, "%s", cause_detail(show("/%s", c->cause).text));
    for (const char *at = text; at < text + size;) {
        size_t digits = strspn(at + (*at == 'n'), "0123456789");
        bool node = *at == 'n' && digits && (at == text || at[-1] == ' '), number = isdigit((unsigned char)*at);
        string_append(detail, room, "%s", node ? "a node" : number ? "N" : (char[]){*at, 0});
        at += node ? 1 + digits : number ? digits : 1;
    }
    mark_if_cut(detail, room);
    result_cause(c, kind, detail);
}

void downgrade_to_unknown(struct check_result *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *reason = xvformat(format, arguments);
    va_end(arguments);
    assert(c->verdict == VERDICT_INVALID);
    detail_append(c, " (unknown instead of invalid: %s)", reason);
    free(reason);
    c->verdict = VERDICT_UNKNOWN;
    c->not_exercised = false;
    c->reason = "harrow, the machine or a setting may be to blame";
}

/* A result does not own its constant texts. There are few different ones, so their copies are never freed. */
static const char *lasting_copy(const char *text) {
    static char **known;
    static size_t count, capacity;
    if (!text) return nullptr;
    for (size_t i = 0; i < count; i++)
        if (strcmp(known[i], text) == 0) return known[i];
    ARRAY_ROOM(known, count, capacity);
    return known[count++] = xstrdup(text);
}

struct check_result check_result_restore(const struct check_result *stored) {
    struct check_result out = *stored;
    char **owned[] = {&out.name, &out.detail, &out.caveats, &out.explanation};
    const char **constants[] = {&out.reason, &out.judged_what, &out.consistency, &out.measured.unit};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++) *owned[i] = *owned[i] ? xstrdup(*owned[i]) : nullptr;
    for (size_t i = 0; i < sizeof constants / sizeof *constants; i++) *constants[i] = lasting_copy(*constants[i]);
    if (isnan(out.measured.least)) out.measured.least = INFINITY;
    if (isnan(out.measured.greatest)) out.measured.greatest = INFINITY;

    size_t ops_size = out.ops_count * sizeof *out.ops;
    out.ops = ops_size ? memcpy(xmalloc(ops_size), stored->ops, ops_size) : nullptr;
    size_t limits_size = out.limits_count * sizeof *out.limits;
    out.limits = limits_size ? memcpy(xmalloc(limits_size), stored->limits, limits_size) : nullptr;
    out.notes = (struct notes){};
    out.left_out = nullptr;
    out.exercises = nullptr;
    out.left_out_count = out.exercises_count = 0;
    for (uint32_t i = 0; i < stored->left_out_count; i++) {
        const struct left_out *l = &stored->left_out[i];
        if (l->what && l->why) result_left_out_quietly(&out, l->count, l->what, l->why);
    }
    for (uint32_t i = 0; i < stored->exercises_count; i++)
        if (stored->exercises[i].name) result_exercise(&out, stored->exercises[i].name, stored->exercises[i].done);
    return out;
}
