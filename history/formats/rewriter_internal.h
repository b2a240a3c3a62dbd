/* The state of an import with a field map, which rewriter.c and field_rewrite.c share. */
#pragma once

#include "history/formats/import_internal.h"

struct waiting_record {
    long double time;
    uint64_t line;
    size_t offset, size; /* in `texts` */
    uint32_t original;
    bool says_absent;
};

struct rewriter {
    const struct field_map *map;
    bool edn, keeps_records, sorts;
    record_importer *import;
    void *importer;
    const struct import_options *options;
    struct record_fields fields;     /* of the current record */
    struct json decoder;             /* for words with escapes */
    bool matched[FIELD_RULES_MAX];   /* some record had this rule's field */
    bool applied[FIELD_RULES_MAX];   /* some record was of this rule's operation */
    struct buffer texts, waiting;    /* rewritten records; struct waiting_record */
    struct buffer parts[RULE_ORDER]; /* for the values that "+" puts together */
    struct buffer path;
    struct history *h;
    struct map64 invoked; /* by the hash of a process: the name of its last operation, as an intern id */
    uint32_t nameless;    /* the last number for an operation without a process */
    bool nameless_is_open, has_invocations, has_variants, has_durations;
    uint64_t records, skipped, first_skipped_line;
    struct map64 unexplained; /* hashes of the outcomes to which no rule gives a meaning */
};

/* Appends the rewritten record to w->texts. Returns false if it is to be skipped. */
bool rewrite_record(struct rewriter *w, struct record_text record, struct waiting_record *out);
