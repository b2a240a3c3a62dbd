/* Converts plain structs to JSON and back, by tables of their fields. Fields are stored by name: a reader ignores those
 * that it does not know, and sets those that are missing to zero.
 *
 *     static const struct field exit_fields[] = {
 *         {FIELD(exit, node, AS_NODE)},
 *         {FIELD(exit, kind, AS_INTEGER), .below = EXIT_KINDS},
 *         {FIELD_LIST(exit, lines, lines_count, AS_OBJECT), line_fields},
 *         {0},
 *     }; */
#pragma once

#include "base/json.h"
#include "history/history.h"

enum field_kind {
    AS_INTEGER, /* of any width, or an enum, whose numbers must then never change */
    AS_NODE,    /* the number of a node, or NODE_NONE */
    AS_NODES,   /* a mask of nodes */
    AS_OP,      /* the number of an operation of the history, or UINT32_MAX */
    AS_FAULT,   /* likewise, of a fault */
    AS_FLAG,
    AS_REAL,     /* a double; one that is not finite is read as NAN */
    AS_TEXT,     /* an array of char */
    AS_STRING,   /* a pointer to char, or NULL */
    AS_INTERNED, /* the id of a text of the history, or NO_STRING; stored as the text, since loading changes ids */
    AS_FUNCTION, /* likewise, a function of the history, or FUNCTION_NONE */
    AS_OBJECT,
};
enum field_shape { SHAPE_SINGLE, SHAPE_ARRAY, SHAPE_LIST, SHAPE_PER_OP, SHAPE_PER_FAULT };

struct field { /* a table ends with a row without a name */
    const char *name;
    size_t offset, size; /* `size` is that of one item */
    enum field_shape shape;
    size_t count;                    /* of an array */
    size_t count_offset, count_size; /* of the field that counts the items of a list */
    enum field_kind kind;
    const struct field *fields; /* of an object */
    uint64_t below;             /* if not 0, the reader refuses this number and greater ones */
    bool by_node;               /* an array with an item for each node */
    bool packed; /* a long list of integers and flags, or of structs with only those; it is stored as texts */
};

#define FIELD_SIZE(type, path) sizeof(((struct type *)0)->path)
#define FIELD_START(type, name, item) #name, offsetof(struct type, name), FIELD_SIZE(type, item)
#define FIELD_ITEMS(type, name, item, kind)                                                                            \
    FIELD_START(type, name, item), SHAPE_ARRAY, FIELD_SIZE(type, name) / (FIELD_SIZE(type, item)), 0, 0, kind

#define FIELD(type, name, kind) FIELD_START(type, name, name), SHAPE_SINGLE, 0, 0, 0, kind
#define FIELD_ARRAY(type, name, kind) FIELD_ITEMS(type, name, name[0], kind)
#define FIELD_MATRIX(type, name, kind) FIELD_ITEMS(type, name, name[0][0], kind)
/* The next three are for pointers. The field `count` needs no row of its own. */
#define FIELD_LIST(type, name, count, kind)                                                                            \
    FIELD_START(type, name, name[0]), SHAPE_LIST, 0, offsetof(struct type, count), FIELD_SIZE(type, count), kind
#define FIELD_PER_OP(type, name, kind) FIELD_START(type, name, name[0]), SHAPE_PER_OP, 0, 0, 0, kind
#define FIELD_PER_FAULT(type, name, kind) FIELD_START(type, name, name[0]), SHAPE_PER_FAULT, 0, 0, 0, kind

/* The history and the arena may be NULL if the table refers to no history, and has no pointers. */
json_t *fields_to_json(const struct field *fields, const void *from, const struct history *h);
/* Returns NULL, or the name of a field with an impossible value. */
const char *fields_from_json(const struct field *fields, const json_t *object, void *to, struct history *h,
                             struct arena *a);
/* Returns the items of a field of any shape. */
char *field_items(const struct field *f, const void *object, const struct history *h, size_t *count);
