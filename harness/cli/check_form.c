/* Asks once for all that harrow needs to read a file: it prints the file's fields with their values, and one command
 * with blanks (check_sources.h). harrow does not guess the answers. A blank that stays in the command has no effect. */
#include "harness/cli/check_sources.h"

#include "history/formats/survey.h"

#define SAMPLES_OF_MANY 3u /* for a field with too many values to list */

enum asked {
    ASKED_FOR_EVENTS, /* the file may have invocations and completions */
    ASKED_IF_MISSING, /* no field has the role, and some field has no role yet */
    ASKED_FOR_WORDS,  /* the file may have its own words for outcomes */
};

static const struct blank {
    const char *name;
    enum asked asked;
    enum field_role role;
    const char *help;
} blanks[] = {
    {"process", ASKED_IF_MISSING, RULE_PROCESS,
     "the field with the client, or with an id that pairs an invocation with its completion"},
    {"f", ASKED_IF_MISSING, RULE_F, "the field with the name of the operation; for {\"op\":{\"Put\":{}}}, that is op"},
    {"key", ASKED_IF_MISSING, RULE_KEY, "the field with the key, such as k, args.0, op.*.key or table+id"},
    {"value", ASKED_IF_MISSING, RULE_VALUE, "the field with the value that is written"},
    {"result", ASKED_IF_MISSING, RULE_RESULT, "the field with what a read returned, if that is not the same field"},
    {"time", ASKED_IF_MISSING, RULE_TIME, "the field with the time, if invocation and completion are two records"},
    {"start", ASKED_IF_MISSING, RULE_START, "the field with the start, if one record is a whole operation"},
    {"end", ASKED_IF_MISSING, RULE_END, "the field with its end"},
    {"duration", ASKED_IF_MISSING, RULE_DURATION,
     "in place of one of these, with a factor to their unit (ns for dates), as in 'ms*1000000'"},
    {"type", ASKED_IF_MISSING, RULE_TYPE,
     "the field that marks an invocation, or else the one that says how an operation ended"},
    {"outcome", ASKED_IF_MISSING, RULE_OUTCOME, "a second field that says how it ended; false means fail"},
    {"invoke", ASKED_FOR_WORDS, RULE_INVOKE, "the words in the type for an invocation"},
    {"ok", ASKED_FOR_WORDS, RULE_OK,
     "the words in the type and the outcome for a success; write null if there is no type"},
    {"fail", ASKED_FOR_WORDS, RULE_FAIL, "the words for an operation that certainly had no effect"},
    {"info", ASKED_FOR_WORDS, RULE_INFO, "the words for an unknown outcome, such as a timeout"},
    {"skip", ASKED_FOR_WORDS, RULE_SKIP,
     "the types of records that are not events, or null; f.skip=null skips those without f"},
    {"error", ASKED_IF_MISSING, RULE_ERROR, "the field with the error"},
    {"error.info", ASKED_FOR_WORDS, RULE_INFO,
     "the errors after which the outcome is unknown; '*' for all errors is safe"},
    {"absent", ASKED_FOR_WORDS, RULE_ABSENT,
     "the value, type or error that means \"no such key\"; for a flag, add --field found.absent=false"},
    {"order", ASKED_FOR_EVENTS, RULE_ORDER,
     "write time if the lines may be out of order, and all clients had one clock"},
    {"unfinished", ASKED_FOR_EVENTS, RULE_UNFINISHED, "write info if a client records no completion when it gives up"},
};

/* Each different error may need a rule, whereas a few samples show what a time or an id is like. */
static uint32_t samples_shown(const struct surveyed_field *f) {
    if (!f->has_more_values) return f->samples_count;
    const char *last = f->samples[f->samples_count - 1];
    return *last == '"' && strchr(last, ' ') ? f->samples_count : SAMPLES_OF_MANY;
}

static void print_fields(const struct survey *s, FILE *out) {
    int width = 0;
    for (uint32_t i = 0; i < s->count; i++)
        if ((int)strlen(s->fields[i].path) > width) width = (int)strlen(s->fields[i].path);
    fprintf(out, "\nharrow has read %u record%s, with these fields and values:\n", s->records, plural(s->records));
    for (const struct surveyed_field *f = s->fields; f < s->fields + s->count; f++) {
        fprintf(out, "  %-*s ", width, f->path);
        for (uint32_t i = 0; i < samples_shown(f); i++) fprintf(out, "%s %s", i ? "," : "", f->samples[i]);
        if (f->has_more_values) fprintf(out, " and more");
        if (f->count < s->records) fprintf(out, "  (in %u record%s)", f->count, plural(f->count));
        fputc('\n', out);
    }
    if (s->has_more_fields) fprintf(out, "  and more fields\n");
}

static bool has_role(const struct survey *s, const struct field_map *rules, enum field_role role) {
    bool has = false;
    for (uint32_t i = 0; i < s->count; i++) has |= s->fields[i].role == role;
    return field_map_has(rules, role) || (role == RULE_TYPE ? !s->has_unknown_types : has);
}

static bool is_asked(const struct survey *s, const struct field_map *rules, const struct blank *b) {
    bool has_unused = !has_role(s, rules, RULE_TYPE);
    for (const struct surveyed_field *f = s->fields; f < s->fields + s->count; f++)
        has_unused |= f->role == FIELD_ROLES && !field_map_uses(rules, bytes_str(""), bytes_str(f->path), true);

    bool has_spans =
        has_role(s, rules, RULE_START) + has_role(s, rules, RULE_END) + has_role(s, rules, RULE_DURATION) > 1;
    bool is_about_times =
        b->role == RULE_TIME || b->role == RULE_START || b->role == RULE_END || b->role == RULE_DURATION;
    if (has_spans && (is_about_times || b->role == RULE_INVOKE || b->asked == ASKED_FOR_EVENTS)) return false;
    if (b->asked == ASKED_FOR_WORDS) return has_unused || s->has_unknown_types;
    return !has_role(s, rules, b->role) && (has_unused || b->asked == ASKED_FOR_EVENTS);
}

/* Whether a record's list has more objects, on average, than the file has records. The steps of transactions do not. */
static bool has_long_list(const struct survey *s) {
    for (uint32_t i = 0; i < s->count; i++)
        if (s->fields[i].objects / s->records >= s->records) return true;
    return false;
}

/* Prints the names of the lists of objects, and returns a survey of the longest, or NULL. */
static struct survey *survey_list(const struct survey *outer, struct history_file *file, enum history_format format,
                                  struct buffer *asked, FILE *out) {
    const struct surveyed_field *longest = nullptr;
    uint32_t lists = 0;
    for (const struct surveyed_field *f = outer->fields; f < outer->fields + outer->count; f++) {
        if (!f->objects) continue;
        fprintf(out, "%s %s (%u)", lists++ ? "," : "\nThe file has lists of records:", f->path, f->objects);
        if (!longest || f->objects > longest->objects) longest = f;
    }
    if (!longest) return nullptr;
    fprintf(out, ".\n--field events names those with the events; * matches any name. The fields below are in %s.\n",
            longest->path);

    struct field_map rules = {};
    char *rule = xformat("events=%s", longest->path);
    struct survey *inner =
        field_map_add(&rules, rule, &(struct error){""}) ? nullptr : survey_file(file, format, &rules);
    buffer_printf(asked, "%s\n", inner && lists == 1 ? rule : "events=" FIELD_BLANK);
    free(rule);
    return inner;
}

static void print_blanks(const struct cli *c, const struct survey *s, const struct field_map *rules, const char *asked,
                         FILE *out) {
    fprintf(out,
            "\nIn the command below, replace each " FIELD_BLANK " that applies to your file, and leave the others:\n");
    for (const struct blank *b = blanks; b < blanks + sizeof blanks / sizeof *blanks; b++)
        if (is_asked(s, rules, b)) fprintf(out, "  %-10s  %s\n", b->name, b->help);
    char *command = command_with(c, asked);
    fprintf(out,
            "  --rename    your names for operations, if they are not read, get, write, put, set, cas, delete, del, "
            "add,\n              incr, append, enqueue, dequeue, lock or unlock; `harrow models` has more\n"
            "Separate several fields or words with commas. A word may be empty, and * in it matches any text.\n"
            "A rule can be for one operation, under its name in the file: a cas needs two values, as in\n"
            "--field cas.value=old+new, and may have its own outcome, as in --field cas.outcome=swapped.\n"
            "A word can be for one field: --field timed_out.info=true. A time can be in two: t.secs+t.nanos.\n\n"
            "  %s --rename " FIELD_BLANK "=read --rename " FIELD_BLANK "=write\n",
            command);
    free(command);
}

void print_field_form(const struct cli *c, const harrow_history *h, FILE *out) {
    enum history_format format = FORMAT_GUESS;
    struct field_map rules = {};
    if (c->given[OPTION_FORMAT] && !history_format_find(c->given[OPTION_FORMAT], &format)) return;
    for (size_t i = 0; i < c->fields_count; i++)
        if (field_map_add(&rules, c->fields[i], &(struct error){""})) return;
    struct survey *outer = survey_file(library_file(h), format, &rules), *inner = nullptr;
    if (!outer) return;

    struct buffer asked = {};
    if (!field_map_has(&rules, RULE_EVENTS) && outer->has_unknown_types &&
        (outer->records <= c->arguments_count || has_long_list(outer)))
        inner = survey_list(outer, library_file(h), format, &asked, out);
    const struct survey *s = inner ? inner : outer;
    for (const struct blank *b = blanks; b < blanks + sizeof blanks / sizeof *blanks; b++)
        if (is_asked(s, &rules, b)) buffer_printf(&asked, "%s=" FIELD_BLANK "\n", b->name);
    print_fields(s, out);
    if (asked.size) print_blanks(c, s, &rules, buffer_text(&asked), out);
    buffer_free(&asked);
    survey_free(inner);
    survey_free(outer);
}
