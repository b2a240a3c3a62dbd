/* A field map says what a file calls the things that harrow needs: `--field value=v`. It is plain data, and all zeros
 * is the empty map. The importer applies it by rewriting each record with harrow's names (field_rewrite.c), so that
 * the readers of JSON and EDN need to know nothing about it. See "Naming the fields" in docs/reference/histories.md. */
#pragma once

#include "base/base.h"

enum field_role {
    /* These are the names of harrow's own fields. */
    RULE_PROCESS,
    RULE_TYPE,
    RULE_F,
    RULE_KEY,
    RULE_VALUE,
    RULE_RESULT,
    RULE_TIME,
    RULE_START,
    RULE_END,
    RULE_NODE,
    RULE_ERROR,
    RULE_FINAL,
    /* Results with a meaning: the value that a cas found, and the total after an increment. */
    RULE_FOUND,
    RULE_TOTAL,
    RULE_DURATION, /* in place of the start or the end */
    RULE_OUTCOME,  /* a field that can turn `ok` into `fail` or `info` */
    RULE_EVENTS,   /* the list of the records, if that is inside an object */
    /* Not fields, but choices. */
    RULE_ORDER,      /* "time" or "line" */
    RULE_COMPLETION, /* what an ok value is that differs from the invoked one: "reply" or "argument" */
    RULE_UNFINISHED, /* "info": a client may leave an operation open, and invoke the next */
    /* Not fields, but the meanings of the file's words. The first four are in the order of enum event_type. */
    RULE_INVOKE,
    RULE_OK,
    RULE_FAIL,
    RULE_INFO,
    RULE_ABSENT, /* a read found no such key */
    RULE_SKIP,   /* the record is not an event */
    FIELD_ROLES
};
extern const char *const field_role_names[FIELD_ROLES];

#define FIELD_RULES_MAX 64u
#define FIELD_NONE "none" /* in place of a field: the file has no such thing */
#define FIELD_BLANK "..." /* a blank in a command that harrow prints; if it stays, the rule has no effect */

struct field_rule {
    enum field_role role;
    char operation[48]; /* it applies only to operations with this name in the file, or a word only to this field */
    char source[160];   /* a path, paths joined by "+", or a word; see record_find and field_map_word for "*" */
    double factor;      /* for a duration: converts it to the unit of the times */
};

/* Several rules for one role are alternatives, and the first that gives a value counts. */
struct field_map {
    struct field_rule rules[FIELD_RULES_MAX];
    uint32_t count;
};

/* Adds the rules of "[OPERATION.]NAME=SOURCE[,SOURCE...]". After -1, the map is unchanged. */
[[nodiscard]] int field_map_add(struct field_map *m, const char *text, struct error *e);
bool field_map_has(const struct field_map *m, enum field_role role);
bool field_map_says(const struct field_map *m, enum field_role role, const char *source);
bool field_map_names(const struct field_map *m, enum field_role role); /* it has the role, and not as FIELD_NONE */
bool field_rule_is_path(const struct field_rule *rule);
/* Whether a rule for this operation takes the field (`whole`), or else something inside it. */
bool field_map_uses(const struct field_map *m, struct bytes operation, struct bytes path, bool whole);
bool field_name_is(struct bytes name, const char *usual); /* in any case */
/* Returns the field of the role's first rule for all operations, or else harrow's own name. */
const char *field_map_source(const struct field_map *m, enum field_role role);
/* Whether the rule is about a word in a field other than the type and the outcome, as error.info=timeout is. */
bool field_rule_has_own_field(const struct field_rule *rule);
bool field_map_explains(const struct field_map *m, struct bytes path); /* whether the field has such a rule */
bool field_word_is_flag(struct bytes word);                            /* true, false, 0, 1, null or empty */
/* Returns the meaning of a word in this field, or FIELD_ROLES if it has none. With wildcards, "*" in a rule matches any
 * text. The most specific rule wins. Sets matched[i] for each rule that matches, even if another one wins. */
enum field_role field_map_word(const struct field_map *m, const char *field, struct bytes word, bool with_wildcards,
                               bool *matched);
