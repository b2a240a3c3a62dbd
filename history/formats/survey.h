/* Lists the fields of a file in JSON or EDN with sample values, so that a user can say what they mean. It interprets
 * nothing, and so it also works on a file that cannot be imported. */
#pragma once

#include "history/formats/import.h"

#define SURVEY_RECORDS_MAX 100000u /* finds rare words, and still answers at once */
#define SURVEY_FIELDS_MAX 60u      /* fills a screen */
#define SURVEY_SAMPLES_MAX 16u     /* more than a file has words for its operations or outcomes */

struct surveyed_field {
    char *path;
    enum field_role role;              /* that it has by its name alone, or FIELD_ROLES */
    uint32_t count;                    /* how often it occurs */
    uint32_t objects;                  /* if it is a list of objects, their number */
    char *samples[SURVEY_SAMPLES_MAX]; /* different values, safe to print */
    uint64_t hashes[SURVEY_SAMPLES_MAX];
    uint32_t samples_count;
    bool has_more_values;
};

struct survey {
    struct surveyed_field fields[SURVEY_FIELDS_MAX];
    uint32_t count, records;
    bool has_more_fields;
    bool has_unknown_types; /* some record lacks a "type" with one of harrow's words */
};

/* Of the rules, only events= applies. Returns NULL if the file has a syntax error, or no records with fields. */
struct survey *survey_file(struct history_file *f, enum history_format format, const struct field_map *rules);
void survey_free(struct survey *s); /* s may be NULL */
