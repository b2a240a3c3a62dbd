/* Parses and queries the rules of a field map (field_map.h). */
#include "history/formats/field_map.h"

#include <ctype.h>

#include "history/syntax_internal.h"

const char *const field_role_names[FIELD_ROLES] = {
    [RULE_PROCESS] = "process",
    [RULE_TYPE] = "type",
    [RULE_F] = "f",
    [RULE_KEY] = "key",
    [RULE_VALUE] = "value",
    [RULE_RESULT] = "result",
    [RULE_TIME] = "time",
    [RULE_START] = "start",
    [RULE_END] = "end",
    [RULE_NODE] = "node",
    [RULE_ERROR] = "error",
    [RULE_FINAL] = "final",
    [RULE_FOUND] = "found",
    [RULE_TOTAL] = "total",
    [RULE_OUTCOME] = "outcome",
    [RULE_DURATION] = "duration",
    [RULE_ORDER] = "order",
    [RULE_COMPLETION] = "completion",
    [RULE_INVOKE] = "invoke",
    [RULE_OK] = "ok",
    [RULE_FAIL] = "fail",
    [RULE_INFO] = "info",
    [RULE_ABSENT] = "absent",
    [RULE_SKIP] = "skip",
    [RULE_EVENTS] = "events",
    [RULE_UNFINISHED] = "unfinished",
};

static int refuse_name(const char *text, struct error *e) {
    struct buffer names = {};
    for (size_t i = 0; i < FIELD_ROLES; i++) buffer_printf(&names, "%s%s", i ? ", " : "", field_role_names[i]);
    error_set(
        e, "--field %.100s: write NAME=FIELD, such as value=v. FIELD is the name in your file, and NAME is one of %s",
        text, buffer_text(&names));
    buffer_free(&names);
    return -1;
}

static bool copy_text(char *to, size_t capacity, const char *from, size_t size) {
    return (size_t)snprintf(to, capacity, "%.*s", (int)size, from) < capacity;
}

/* Parses what precedes the equals sign. */
static bool parse_name(const char *text, size_t size, struct field_rule *rule) {
    const char *dot = memrchr(text, '.', size), *name = dot ? dot + 1 : text;
    int role = history_name_index(bytes_of(name, (size_t)(text + size - name)), field_role_names, FIELD_ROLES);
    rule->role = role < 0 ? FIELD_ROLES : (enum field_role)role;
    return role >= 0 && copy_text(rule->operation, sizeof rule->operation, text, dot ? (size_t)(dot - text) : 0);
}

/* Splits "latency*1000". */
static bool take_factor(struct field_rule *rule) {
    char *star = rule->role == RULE_DURATION ? strchr(rule->source, '*') : nullptr;
    struct decimal d;
    rule->factor = 1;
    if (!star) return true;
    *star = 0;
    if (!decimal_of(bytes_str(star + 1), &d) || d.negative || decimal_times(&d, NS_PER_S) == UINT64_MAX) return false;
    rule->factor = (double)decimal_times(&d, NS_PER_S) / NS_PER_S;
    return rule->factor > 0;
}

int field_map_add(struct field_map *m, const char *text, struct error *e) {
    struct field_rule rule;
    const char *at = strchr(text, '=');
    if (!at || !parse_name(text, (size_t)(at - text), &rule)) return refuse_name(text, e);
    if (strcmp(at + 1, FIELD_BLANK) == 0) return 0;
    bool is_word = rule.role >= RULE_INVOKE;
    if (*rule.operation && !is_word && (rule.role == RULE_F || rule.role >= RULE_EVENTS))
        return error_set(e, "--field %.100s: %s is the same for all operations; leave out \"%s.\"", text,
                         field_role_names[rule.role], rule.operation);

    uint32_t count = m->count;
    for (size_t size; *at; at += 1 + size) {
        size = strcspn(at + 1, ",");
        if (size == 0 && !is_word) return refuse_name(text, e);
        if (count == FIELD_RULES_MAX || !copy_text(rule.source, sizeof rule.source, at + 1, size))
            return error_set(e, "--field %.100s: harrow takes at most %u fields of %zu bytes each", text,
                             FIELD_RULES_MAX, sizeof rule.source - 1);
        if (rule.role == RULE_ORDER && strcmp(rule.source, "time") != 0 && strcmp(rule.source, "line") != 0)
            return error_set(e, "--field %.100s: the order is `time` or `line`; for a field, add --field time=%.100s",
                             text, rule.source);
        if (rule.role == RULE_COMPLETION && strcmp(rule.source, "reply") != 0 && strcmp(rule.source, "argument") != 0)
            return error_set(e, "--field %.100s: the value of a completion is a `reply` or the `argument`", text);
        if (rule.role == RULE_UNFINISHED && strcmp(rule.source, "info") != 0)
            return error_set(e, "--field %.100s: an unfinished operation can only be `info`", text);
        if (!take_factor(&rule))
            return error_set(e, "--field %.100s: the factor must be a positive number, as in duration=ms*1000", text);
        m->rules[count++] = rule;
    }
    m->count = count;
    return 0;
}

bool field_map_has(const struct field_map *m, enum field_role role) {
    for (uint32_t i = 0; i < m->count; i++)
        if (m->rules[i].role == role) return true;
    return false;
}

bool field_map_says(const struct field_map *m, enum field_role role, const char *source) {
    for (uint32_t i = 0; i < m->count; i++)
        if (m->rules[i].role == role && strcasecmp(m->rules[i].source, source) == 0) return true;
    return false;
}

bool field_map_names(const struct field_map *m, enum field_role role) {
    return field_map_has(m, role) && !field_map_says(m, role, FIELD_NONE);
}

bool field_rule_is_path(const struct field_rule *rule) {
    bool is_instant = rule->role == RULE_START && strcmp(rule->source, "end") == 0;
    return rule->role < RULE_ORDER && strcmp(rule->source, FIELD_NONE) != 0 && !is_instant;
}

bool field_name_is(struct bytes name, const char *usual) {
    return name.size == strlen(usual) && strncasecmp((const char *)name.data, usual, name.size) == 0;
}

const char *field_map_source(const struct field_map *m, enum field_role role) {
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++)
        if (rule->role == role && !*rule->operation) return rule->source;
    return field_role_names[role];
}

/* Returns the rest of a rule's source if it begins with the path, or else NULL. In both, "*" matches any one step. */
static const char *after_path(const char *source, struct bytes path) {
    for (size_t i = 0; i < path.size;) {
        if (!*source || *source == '+') return nullptr;
        if (*source == '*' || path.data[i] == '*') {
            source += strcspn(source, ".+");
            while (i < path.size && path.data[i] != '.') i++;
        } else if (tolower((uint8_t)*source++) != tolower(path.data[i++])) {
            return nullptr;
        }
    }
    return source;
}

bool field_map_uses(const struct field_map *m, struct bytes operation, struct bytes path, bool whole) {
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (rule->role >= RULE_EVENTS || (*rule->operation && !field_name_is(operation, rule->operation))) continue;
        for (const char *at = rule->source; field_rule_is_path(rule) && *at; at += strspn(at, "+")) {
            const char *rest = after_path(at + (*at == ':'), path);
            if (rest && (whole ? !*rest || *rest == '+' : *rest == '.')) return true;
            at += strcspn(at, "+");
        }
    }
    return false;
}

static bool is_type_or_outcome(const char *field) {
    return strcmp(field, "type") == 0 || strcmp(field, "outcome") == 0;
}

bool field_rule_has_own_field(const struct field_rule *rule) {
    return rule->role >= RULE_INVOKE && *rule->operation && !is_type_or_outcome(rule->operation);
}

bool field_map_explains(const struct field_map *m, struct bytes path) {
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++)
        if (field_rule_has_own_field(rule) && rule->role != RULE_SKIP && field_name_is(path, rule->operation))
            return true;
    return false;
}

bool field_word_is_flag(struct bytes word) {
    static const char *const flags[] = {"true", "false", "0", "1", "null"};
    return !word.size || history_name_index(word, flags, sizeof flags / sizeof *flags) >= 0;
}

/* After a mismatch, the last "*" takes one more byte. */
static bool matches_pattern(struct bytes word, const char *pattern) {
    const char *after_star = nullptr;
    for (size_t i = 0, star_end = 0; i < word.size;) {
        if (*pattern == '*')
            after_star = ++pattern, star_end = i;
        else if (*pattern && tolower((uint8_t)*pattern) == tolower(word.data[i]))
            pattern++, i++;
        else if (after_star)
            pattern = after_star, i = ++star_end;
        else
            return false;
    }
    return !pattern[strspn(pattern, "*")];
}

/* A rule that names no field is for the type and the outcome. That for an absent key is also for the error, but
 * absent=0 is about a value, and not about the error code 0. */
static bool is_for_field(const struct field_rule *rule, const char *field, struct bytes word) {
    if (*rule->operation) return strcmp(rule->operation, field) == 0;
    if (rule->role != RULE_ABSENT) return is_type_or_outcome(field);
    return (is_type_or_outcome(field) || strcmp(field, "error") == 0) && !field_word_is_flag(word);
}

enum field_role field_map_word(const struct field_map *m, const char *field, struct bytes word, bool with_wildcards,
                               bool *matched) {
    enum field_role best = FIELD_ROLES;
    int best_rank = 0;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (rule->role < RULE_INVOKE || !is_for_field(rule, field, word)) continue;
        const char *source = rule->source + (*rule->source == ':');
        bool is_exact = field_name_is(word, source);
        if (!is_exact && !(with_wildcards && matches_pattern(word, source))) continue;
        matched[rule - m->rules] = true;
        int precision = is_exact ? 3 : strcmp(source, "*") != 0 ? 2 : 1;
        int rank = 3 * precision + (*rule->operation ? 2 : rule->role != RULE_ABSENT);
        if (rank > best_rank) best = rule->role, best_rank = rank;
    }
    return best;
}
