/* sandbox, private to harness/script: a deterministic Lua state with limits on memory and instructions, and the
 * functions with which C code reads its values and reports errors with file and line.
 *
 * Everything that can raise a Lua error must run under script_protect or in a coroutine. "Top" means the top of the Lua
 * stack, and `at` is a stack index. */
#pragma once

#include "base/lua/order.h"
#include "base/lua/schema.h"
#include "harness/script/internal.h"

#define SCRIPT_STRING_BYTES_MAX ((size_t)256 << 10) /* longer strings make single operations slow */
#define SCRIPT_SOURCE_BYTES_MAX ((size_t)1 << 20)
#define INSTRUCTIONS_PER_HOOK 1000
#define SECONDS_MAX 1e9 /* 31 years: fits in 64 bits of nanoseconds, with room for sums */

/* Metatables of the userdata that register(), linearizable() and the other constructors return. */
#define WORKLOAD_TYPE "harrow.workload"
#define CHECK_TYPE "harrow.check"

/* Adds harrow's own functions to the top table. Later scripts get a copy of the result, so it must not depend on the
 * script. */
typedef void globals_opener(lua_State *L);
[[nodiscard]] int sandbox_open(struct script *s, globals_opener *open_globals, struct error *e); /* creates s->L */
/* Resets the instruction budget and selects the stream of random numbers. Must precede each entry into Lua. */
void script_enter(struct script *s, struct prng *random);
/* Calls `body` in protected mode, with `arg` as a light userdata. Returns 0, or -1 with e set. */
[[nodiscard]] int script_protect(struct script *s, struct prng *random, lua_CFunction body, void *arg, struct error *e);
/* Sets e to the error that ended a coroutine, with file and line. Returns -1. */
[[nodiscard]] int script_error_of_thread(struct script *s, lua_State *co, int status, struct error *e);
_Noreturn void script_raise(lua_State *L, const char *message); /* for a message that already names its file */
/* Raises an error at the line of the scenario that is being executed. */
_Noreturn void script_fail(lua_State *L, const char *format, ...) PRINTF_LIKE(2, 3);
/* Raises an error at the given line. With line 0, the message names only the file. */
_Noreturn void script_fail_at(lua_State *L, uint32_t line, const char *format, ...) PRINTF_LIKE(3, 4);
/* Raises an error at this place, or like script_fail if its line is 0. */
_Noreturn void script_fail_in(lua_State *L, struct script_place at, const char *format, ...) PRINTF_LIKE(3, 4);
/* For an error: returns where the table at `at` got this field, or where it was created if `field` is NULL. The line
 * is 0 during the first load; script_load_with then loads the file again to find it. */
struct script_place script_field_place(lua_State *L, int at, const char *field);
/* Returns the current line of the innermost function that is in the scenario or in a file that it requires. */
struct script_place script_place(struct script *s, lua_State *L);
/* The same; but in a nemesis without such a function, returns the line that created its current fault or itself. */
struct script_place script_error_place(struct script *s, lua_State *L);
/* Charges the budget for work in C, which Lua's instruction count does not include. */
void script_charge(lua_State *L, uint64_t instructions);

struct record_type {
    const char *metatable;
    const char *what; /* for messages: "an operation" */
    const char *const *fields;
    size_t fields_count;
};
/* Makes reading an unknown field of the top table an error. Otherwise a misspelt field could make a check pass. */
void script_restrict_fields(lua_State *L, const struct record_type *type);

/* Returns the saved state and sets s->limits.restored, if that state has the same opener. Otherwise returns an empty
 * state, or NULL if memory is short. */
lua_State *allocator_open(struct script *s, globals_opener *opener);
void allocator_save(struct script *s, globals_opener *opener); /* takes the snapshot that allocator_open restores */
struct buffer allocator_copy(const struct script *s);          /* of the whole Lua state, while no Lua code runs */
void allocator_restore(struct script *s, struct buffer *copy); /* returns to that state, and frees the copy */
void allocator_close(struct script *s); /* discards the state without lua_close: no object has a finalizer */

/* Adds Lua's standard libraries, made deterministic and limited, to the top table, which is the base library. */
void sandbox_open_libraries(lua_State *L);
void script_log(struct script *s, struct bytes line); /* adds a line to the history of the run */
int pattern_call(lua_State *L);                       /* the wrapper of string.find, match, gmatch and gsub */

/* Returns -1 with e set if the text uses something that scenarios may not use, else 0. */
[[nodiscard]] int source_check(const char *name, struct bytes text, struct error *e);
/* Whether the text has the word `expect`, other than as a key. This only saves time: without the word, a lookahead
 * would follow an endless nemesis through a thousand waits in each seed, and find nothing. */
bool source_may_expect(struct bytes text);
/* Returns the mask of these options to which the text may assign nil. In a table, that looks like leaving them out. */
uint32_t source_nil_options(struct bytes text);
extern const char *const source_node_options[]; /* ends with NULL */

/* Pushes and returns the value as a string that contains no address. Uses __tostring. */
const char *text_of(lua_State *L, int at);
/* Describes the value for an error message: "the string \"5s\"", "a function", "nothing". May push a value. */
const char *describe_value(lua_State *L, int at);
const char *script_keep(struct script *s, const char *text); /* returns a copy that lasts as long as the script */
bool script_is_fault(lua_State *L, int at);   /* allocates nothing, so it is safe outside of a protected call */
void mistakes_remember_methods(lua_State *L); /* saves the method names of the top cluster object, for hints */
/* Appends a hint to one of Lua's own error messages. Allocates nothing. */
void mistakes_explain(char *text, size_t size);

/* Converts to the nearest nanosecond, ties to even. Returns false unless low <= seconds <= SECONDS_MAX. */
bool seconds_to_ns(double seconds, double low, int64_t *ns);
int64_t seconds_argument(lua_State *L, int at, const char *what, double low); /* returns nanoseconds */
struct value value_from_lua(lua_State *L, int at, struct history *h, const char *what);
struct value any_value_from_lua(lua_State *L, int at, struct history *h, const char *what); /* accepts any JSON */
void value_to_lua(lua_State *L, const struct history *h, struct value v);
void text_to_lua(lua_State *L, const struct history *h, uint32_t id); /* pushes nil for NO_STRING */
void nodes_to_lua(lua_State *L, uint32_t mask);                       /* pushes a list of node numbers, from 1 */
void append_top(lua_State *L);                      /* pops a value, and appends it to the list below it */
void append_string(lua_State *L, const char *text); /* to the top list */
/* Each sets a field of the top table. */
void set_integer(lua_State *L, const char *field, lua_Integer value);
void set_boolean(lua_State *L, const char *field, bool value);
void set_string(lua_State *L, const char *field, const char *text);
void set_text(lua_State *L, const char *field, const struct history *h, uint32_t id);
void set_value(lua_State *L, const char *field, const struct history *h, struct value v);
void set_nodes(lua_State *L, const char *field, uint32_t mask);
void set_closure(lua_State *L, const char *field, lua_CFunction function); /* first pops its only upvalue */

/* A fault is the table with the most fields: a few general ones, and one for each row of faults.def. */
enum {
    GENERAL_FAULT_FIELDS_MAX = 8,
    FIELDS_MAX = GENERAL_FAULT_FIELDS_MAX +
                 sizeof(char[]){
#define FAULT_FIELD(...) 0,
#define AIM_FIELD(...) 0,
#include "nemesis/faults.def"
                 }
};
/* Reads a Lua table field by field, and raises errors for wrong types, ranges and names. */
struct fields {
    lua_State *L;
    int table;                     /* absolute stack index */
    const char *what;              /* for messages: "register", "the scenario" */
    bool in_scenario;              /* the table is part of the scenario's table, so --set may have changed it */
    bool is_nested;                /* in another table that is being read */
    const char *known[FIELDS_MAX]; /* all fields that were asked for */
    size_t known_count;
};
struct fields fields_of(lua_State *L, int at, const char *what);
struct fields fields_within(const struct fields *f, const char *what); /* reads the top table */
/* Reads the only argument of a constructor, which is a table or nil. `example` shows a correct call. */
struct fields fields_of_argument(lua_State *L, const char *what, const char *example);
_Noreturn void fields_fail(const struct fields *f, const char *field, const char *format, ...) PRINTF_LIKE(3, 4);
/* Each returns false and leaves *out unchanged if the field is nil. */
bool fields_integer(struct fields *f, const char *field, int64_t low, int64_t high, int64_t *out);
bool fields_count(struct fields *f, const char *field, uint32_t low, uint32_t high, uint32_t *out);
bool fields_number(struct fields *f, const char *field, double low, double high, double *out);
bool fields_seconds(struct fields *f, const char *field, double low, double high, uint64_t *out_ns);
bool fields_boolean(struct fields *f, const char *field, bool *out);
bool fields_string(struct fields *f, const char *field, const char **out); /* copied to the script's arena */
bool fields_choice(struct fields *f, const char *field, const char *const *options, size_t count, size_t *out);
bool fields_any(struct fields *f, const char *field);   /* pushes the value unless it is nil */
int fields_type(struct fields *f, const char *field);   /* the field may be read next */
bool fields_table(struct fields *f, const char *field); /* pushes the table unless it is nil */
/* Returns element i of the list of seconds at `at`, in nanoseconds. `field` names the list in errors. */
uint64_t fields_list_seconds(const struct fields *f, const char *field, const char *label, int at, lua_Integer i);
/* Returns the length of the top list. Raises an error that shows `example` if the list also has named fields. */
lua_Integer fields_list_length(const struct fields *f, const char *field, const char *example);
size_t fields_unread(const struct fields *f); /* counts the keys that were not asked for */
void fields_end(struct fields *f);            /* raises an error if there is such a key */
