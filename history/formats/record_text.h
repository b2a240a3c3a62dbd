/* Finds the parts of a record in its text, which is an object in JSON or a map in EDN. The importer has already checked
 * the syntax. */
#pragma once

#include "base/base.h"

struct record_text {
    struct bytes raw; /* data is NULL if there is no such part */
    bool edn;
};

enum record_kind { RECORD_NULL, RECORD_SCALAR, RECORD_LIST, RECORD_OBJECT };
enum record_kind record_kind(struct record_text r); /* a part that is absent is null */

/* Visits the fields of an object, or the elements of a list under the names "0", "1", ... `name` lasts only for the
 * call. The visitor returns false to stop. */
typedef bool record_visitor(void *context, struct bytes name, struct record_text part);
void record_each(struct record_text r, record_visitor *visit, void *context);

/* Follows a path such as "input.args.0". Like the importer, it ignores the case of a name and a leading colon. The step
 * "*" matches any name. record_find returns the first match. */
struct record_text record_find(struct record_text r, struct bytes path);
void record_find_all(struct record_text r, struct bytes path, record_visitor *visit, void *context);

/* The fields of an object, for following many paths with one scan of its text. */
struct record_fields {
    struct record_field {
        struct bytes name;
        struct record_text part;
    } *all; /* the caller frees it */
    size_t count, capacity;
    bool edn;
};
void record_split(struct record_text object, struct record_fields *out); /* reuses the memory of `out` */
struct record_text record_fields_find(const struct record_fields *fields, struct bytes path);

/* Returns the name of an object's only field, as in Rust's {"Ok": 82}. For anything else, data is NULL. */
struct bytes record_variant(struct record_text r);

/* Reads a number or a date, for comparing it with others. */
bool record_time(struct record_text r, long double *out);

/* Returns a scalar without its quotes or its colon, and "null" for null. Escapes are not decoded. */
struct bytes record_word(struct record_text r);
