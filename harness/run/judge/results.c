/* Makes and changes the results of checks. */
#include "harness/run/judge/results.h"

#include <math.h>

#include "checkers/explanations/explanations.h"

/* A result does not own its constant texts. There are few different ones, so their copies are never freed. */
static const char *lasting_copy(const char *text) {
    static char **known;
    static size_t count, capacity;
    if (!text) return NULL;
    for (size_t i = 0; i < count; i++)
        if (strcmp(known[i], text) == 0) return known[i];
    ARRAY_ROOM(known, count, capacity);
    return known[count++] = xstrdup(text);
}

struct check_result check_result_restore(const struct check_result *stored) {
    struct check_result out = *stored;
    char **owned[] = {&out.name, &out.detail, &out.caveats, &out.explanation};
    const char **constants[] = {&out.reason, &out.judged_what, &out.consistency, &out.measured.unit};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++) *owned[i] = *owned[i] ? xstrdup(*owned[i]) : NULL;
    for (size_t i = 0; i < sizeof constants / sizeof *constants; i++) *constants[i] = lasting_copy(*constants[i]);
    if (isnan(out.measured.least)) out.measured.least = INFINITY;
    if (isnan(out.measured.greatest)) out.measured.greatest = INFINITY;

    size_t ops_size = out.ops_count * sizeof *out.ops;
    out.ops = ops_size ? memcpy(xmalloc(ops_size), stored->ops, ops_size) : NULL;
    out.left_out = NULL;
    out.exercises = NULL;
    out.left_out_count = out.exercises_count = 0;
    for (uint32_t i = 0; i < stored->left_out_count; i++) {
        const struct left_out *l = &stored->left_out[i];
        if (l->what && l->why) result_left_out_quietly(&out, l->count, l->what, l->why);
    }
    for (uint32_t i = 0; i < stored->exercises_count; i++)
        if (stored->exercises[i].name) result_exercise(&out, stored->exercises[i].name, stored->exercises[i].done);
    return out;
}
