/* Reads a Lua table into a struct, as a schema describes it. A schema has a row for each field, and ends with a row
 * without a name. The reader checks types and ranges, refuses unknown fields, and suggests the name that was meant.
 *
 * Fields are read in the order of the rows, and the entries of a map in the order of their names, so the same table
 * always gives the same error. A field that is nil leaves its member unchanged. */
#pragma once

#include <lua.h>

#include "base/base.h"

/* The comments give the type of the member. */
enum schema_type {
    SCHEMA_ANY,      /* only `read` looks at the value */
    SCHEMA_BOOLEAN,  /* bool */
    SCHEMA_INTEGER,  /* any integer type that holds the range */
    SCHEMA_NUMBER,   /* double */
    SCHEMA_SECONDS,  /* uint64_t, in nanoseconds */
    SCHEMA_STRING,   /* char * or struct bytes; a NUL follows the copy */
    SCHEMA_TEXT,     /* the same, but a number is accepted and converted */
    SCHEMA_CHOICE,   /* any integer type or an enum: the index in `choices` */
    SCHEMA_FUNCTION, /* bool, which becomes true */
    SCHEMA_TABLE,    /* the struct that `fields` describes; without SCHEMA_AT, the struct of this row */
    SCHEMA_LIST,     /* a pointer to items, each read by `item`; a zeroed item follows the last */
    SCHEMA_MAP,      /* the same for a table indexed by name; each item begins with a char * for the name */
};

struct schema_reader;
struct schema_field {
    const char *name;
    enum schema_type type;
    size_t offset, size;            /* set by SCHEMA_AT; without it, the value is only checked */
    size_t item_size, count_offset; /* set by SCHEMA_ITEMS and SCHEMA_COUNTED_ITEMS */
    double low, high;               /* the range of a number, or of the length of a list; none if both are 0 */
    bool required;
    bool or_function;                  /* a function is accepted, too, and left to the caller */
    const char *const *choices;        /* ends with NULL */
    const struct schema_field *fields; /* of a table, or the named fields of a list; a table without them is opaque */
    const struct schema_field *item;   /* its offsets count from the start of the item */
    /* Called last, with the value on top of the stack, for what a row cannot express. It may leave values there. */
    void (*read)(const struct schema_reader *r, void *member);
};
#define SCHEMA_AT(type, member) .offset = offsetof(type, member), .size = sizeof(((type *)0)->member)
#define SCHEMA_ITEMS(type, member) .offset = offsetof(type, member), .item_size = sizeof *((type *)0)->member
/* Also stores the number of items in the size_t MEMBER_count, which must not begin the struct. */
#define SCHEMA_COUNTED_ITEMS(type, member) SCHEMA_ITEMS(type, member), .count_offset = offsetof(type, member##_count)

struct schema_path { /* the keys that lead to a value, from the last to the first */
    const struct schema_path *parent;
    const char *name; /* NULL for an element of a list */
    size_t index;
};

struct schema_reader {
    lua_State *L;
    struct arena *memory; /* for strings and items */
    /* Adds the file and line to a message about `field`, which is NULL if it is about the whole table. Then raises
     * the message as a Lua error if `fatal` is set, and otherwise shows it as a warning. */
    void (*report)(const struct schema_reader *r, const char *field, const char *text, bool fatal);
    const char *(*describe)(lua_State *L, int at); /* names a value in a message; NULL: by its type in Lua */
    const void *context;                           /* for `report` */
    const char *what;  /* begins each message, unless it is NULL; within a nested table, it is the table's path */
    const char *name;  /* of the current value, for messages: "argv[2]" */
    const char *field; /* the field that holds the current value: "argv" */
    const char *outer; /* in a nested table or a map, the outermost field that holds it; otherwise NULL */
    const struct schema_path *path; /* of the current value; NULL for the one at which reading began */
};

/* Both read the value on top of the stack, and leave it there. */
void schema_read(const struct schema_reader *r, const struct schema_field *fields, void *out);
void schema_read_value(const struct schema_reader *r, const struct schema_field *row, void *out);
_Noreturn void schema_fail(const struct schema_reader *r, const char *field, const char *format, ...) PRINTF_LIKE(3, 4);
/* Reports a field that is none of the known ones, and suggests the one that was meant. */
void schema_report_unknown(const struct schema_reader *r, const char *name, const char *const *known, size_t count);
const char *join_names(lua_State *L, const char *const *names, size_t count); /* pushes and returns "a, b, c" */
/* Returns "; did you mean 'NAME'?" for the end of a message, or "" if no name is similar. May push the text. */
const char *did_you_mean(lua_State *L, const char *typed, const char *const *names, size_t count);

/* Returns whether the only keys of the table are 1 to `size` and `other` (may be NULL). If not, pushes an extra key. */
bool lua_list_is_whole(lua_State *L, int at, size_t size, const char *other);
