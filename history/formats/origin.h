/* What the importer knows about a history beyond its operations: where each one stands in the file, and what the file
 * left open. checkers/readings/ uses this to find out whether a verdict depends on something that harrow supplied. */
#pragma once

#include "history/formats/field_map.h"
#include "history/formats/import.h"
#include "history/formats/record_text.h"
#include "history/history.h"

struct op_origin {
    uint32_t line, end_line;     /* of the invocation and the completion; equal for a record, and 0 if there is none */
    uint32_t record, end_record; /* their texts, as intern ids, if the import kept them; otherwise NO_STRING */
    enum op_status status;       /* as it was recorded */
    bool has_argument;           /* the invocation has the field `value`, even if that is null */
    bool got_default_amount;     /* an increment without a value counts 1 */
    bool got_argument_late;      /* only the completion had it */
    bool has_value, has_result;  /* the same for the fields of the completion */
    bool says_absent;            /* the completion has a word of the rule absent= */
};

#define RUN_MODELS_MAX 64u /* far more than a scenario has */
/* The built-in models that a run applied to its history. An export names them, since the operations alone do not say
 * what the system promised: for example, whether the reads of a counter may be stale. */
struct run_models {
    struct run_model {
        uint32_t name, consistency; /* intern ids of the name with its options, and of a consistency or NO_STRING */
    } all[RUN_MODELS_MAX];
    uint32_t count;
};

struct origin {
    struct op_origin *ops; /* by operation */
    uint32_t capacity;
    struct field_map fields;
    bool word_matched[FIELD_RULES_MAX]; /* for each rule that gives a meaning to a word: the file has that word */
    struct run_models models;
    enum import_purpose purpose;
    bool edn;
    bool known_tool;    /* Jepsen, porcupine, etcd or harrow has evidently written the file */
    bool whole_records; /* each operation is one record with a start and an end */
    bool lacks_starts;  /* the file has only completions */
    bool time_is_end;   /* the records have a time and a duration, and the time was taken for their end */
    bool has_columns;   /* the file is a log, whose fields have no names */
    bool ignores_fields;
    uint32_t disorder_line; /* the first event with an earlier time than the one before it; or 0 */
    /* The first ok value that differs from the invoked one, and may be either the argument or a reply; or 0. */
    uint32_t changed_line;
    bool changed_is_reply; /* how it was read */
};

/* Whether the import alone shows that the file may have other readings. */
static inline bool origin_has_doubts(const struct origin *o) {
    return o->lacks_starts || o->changed_line || (!o->known_tool && (o->ignores_fields || o->disorder_line));
}

/* Whether a rule with this meaning has matched a word. */
bool origin_has_word(const struct origin *o, enum field_role meaning);

void history_forget_origin(struct history *h);

/* A key for a map64, of an integer or a string. */
static inline uint64_t value_hash(struct value v) {
    return hash_u64((v.kind == VALUE_INT ? (uint64_t)v.integer : v.string) * 2 + (v.kind == VALUE_INT));
}

static inline struct record_text origin_record(const struct history *h, uint32_t id) {
    return (struct record_text){id == NO_STRING ? bytes_of(nullptr, 0) : history_text_bytes(h, id), h->origin->edn};
}
