/* Writes a scenario with its options and its generated values, as `harrow draw` prints it. */
#include "harness/search/internal.h"

void put_without_pragmas(struct buffer *out, struct bytes text) {
    for (const char *line = (const char *)text.data, *end = line + text.size; line < end;) {
        size_t size = strcspn(line, "\n");
        if (strncmp(line, PRAGMA, strlen(PRAGMA)) != 0) buffer_printf(out, "%.*s\n", (int)size, line);
        line += size + (line + size < end);
    }
}

void pragma_write(const struct run_options *o, const struct script *drawn, struct buffer *text) {
    buffer_printf(text, PRAGMA " --target %s --seed %lu", o->target->spec, o->seed);
    if (o->time_ns) buffer_seconds(text, " --time ", o->time_ns);
    for (size_t i = 0; i < o->sets_count; i++) {
        const struct script_set *s = &o->sets[i];
        if (!script_uses_up(drawn, s->key)) buffer_printf(text, " --set %s=%s", s->key, s->value);
    }
    for (int k = 0; k < FAULT_KINDS; k++)
        if (o->without >> k & 1) buffer_printf(text, " --without %s", fault_kinds[k].name);
    buffer_printf(text, "\n");
}

bool draw_scenario(const struct run_options *o, struct buffer *out, struct error *e) {
    struct run_options printed = *o;
    printed.only_printed = true;
    struct script *s = run_load_script(&printed, e);
    if (!s) return false;
    char *text = script_drawn_text(s, o->scenario_text);
    if (text) {
        pragma_write(o, s, out);
        if (script_scenario(s)->drawn_faults) /* the draw may have used up a --set of these lines */
            put_without_pragmas(out, bytes_str(text));
        else
            buffer_printf(out, "%s", text);
    } else {
        error_set(e, "%s has no between() that a single value could replace", o->scenario_name);
    }
    free(text);
    script_free(s);
    return out->size > 0;
}
