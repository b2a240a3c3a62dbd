/* Parses and queries the rules of a field map (field_map.h). */
#include "history/field_map.h"

#include "history/syntax_internal.h"

const char *const field_role_names[FIELD_ROLES] = {
    [RULE_PROCESS] = "process",   [RULE_TYPE] = "type",   [RULE_F] = "f",
    [RULE_KEY] = "key",           [RULE_VALUE] = "value", [RULE_RESULT] = "result",
    [RULE_TIME] = "time",         [RULE_START] = "start", [RULE_END] = "end",
    [RULE_NODE] = "node",         [RULE_ERROR] = "error", [RULE_FINAL] = "final",
    [RULE_FOUND] = "found",       [RULE_TOTAL] = "total", [RULE_OUTCOME] = "outcome",
    [RULE_DURATION] = "duration", [RULE_ORDER] = "order", [RULE_COMPLETION] = "completion",
    [RULE_INVOKE] = "invoke",     [RULE_OK] = "ok",       [RULE_FAIL] = "fail",
    [RULE_INFO] = "info",
};

static int refuse_name(const char *text, struct error *e) {
    struct buffer names = {0};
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
    char *star = rule->role == RULE_DURATION ? strchr(rule->source, '*') : NULL;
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
    bool is_for_field =
        rule.role >= RULE_INVOKE && (!strcmp(rule.operation, "type") || !strcmp(rule.operation, "outcome"));
    if (*rule.operation && !is_for_field && (rule.role == RULE_F || rule.role >= RULE_ORDER))
        return error_set(e, "--field %.100s: %s is the same for all operations; leave out \"%s.\"", text,
                         field_role_names[rule.role], rule.operation);

    uint32_t count = m->count;
    for (size_t size; *at; at += 1 + size) {
        size = strcspn(at + 1, ",");
        if (size == 0) return refuse_name(text, e);
        if (count == FIELD_RULES_MAX || !copy_text(rule.source, sizeof rule.source, at + 1, size))
            return error_set(e, "--field %.100s: harrow takes at most %u fields of %zu bytes each", text,
                             FIELD_RULES_MAX, sizeof rule.source - 1);
        if (rule.role == RULE_ORDER && strcmp(rule.source, "time") != 0 && strcmp(rule.source, "line") != 0)
            return error_set(e, "--field %.100s: the order is `time` or `line`; for a field, add --field time=%.100s",
                             text, rule.source);
        if (rule.role == RULE_COMPLETION && strcmp(rule.source, "reply") != 0 && strcmp(rule.source, "argument") != 0)
            return error_set(e, "--field %.100s: the value of a completion is a `reply` or the `argument`", text);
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

bool field_map_uses(const struct field_map *m, struct bytes operation, struct bytes path, bool whole) {
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (*rule->operation && !field_name_is(operation, rule->operation)) continue;
        for (const char *at = rule->source; field_rule_is_path(rule) && *at; at += strspn(at, "+")) {
            at += *at == ':';
            size_t size = strcspn(at, "+");
            if (size >= path.size && strncasecmp(at, (const char *)path.data, path.size) == 0 &&
                (whole ? size == path.size : at[path.size] == '.'))
                return true;
            at += size;
        }
    }
    return false;
}

enum field_role field_map_word(const struct field_map *m, enum field_role field, struct bytes word,
                               bool with_wildcard) {
    const struct field_rule *best = NULL;
    int best_rank = 0;
    for (const struct field_rule *rule = m->rules; rule < m->rules + m->count; rule++) {
        if (rule->role < RULE_INVOKE || (*rule->operation && strcmp(rule->operation, field_role_names[field]) != 0))
            continue;
        const char *source = rule->source + (*rule->source == ':');
        int rank = field_name_is(word, source) ? 3 : with_wildcard && strcmp(source, "*") == 0 ? 1 : 0;
        rank += rank && *rule->operation; /* the more specific rule wins */
        if (rank > best_rank) best = rule, best_rank = rank;
    }
    return best ? best->role : FIELD_ROLES;
}
