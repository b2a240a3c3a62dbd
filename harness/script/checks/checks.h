/* checks, private to harness/script: runs the checks that users write in Lua (docs/reference/checks.md). A check
 * function gets a read-only view of the history. A model is a step function that the linearizability search calls; its
 * states are stored outside of Lua, in serialized form. A check program gets the history as text. */
#pragma once

#include "harness/script/sandbox/sandbox.h"

/* Metatables of the operations that a model receives. A state may contain such operations as plain data. */
#define MODEL_OPERATION "harrow.model-operation"
#define MODEL_OPERATION_OF_PROCESS "harrow.model-operation-of-process"
#define STATE_BYTES_MAX ((size_t)1 << 20) /* approximate limit of a serialized state */
#define STATE_SET 'S'                     /* no serialized value starts with this byte */

/* Lists the operations that a check function or a check program gets. The caller frees the array. */
uint32_t *checked_operations(const struct history *h, uint32_t *count);
uint32_t answered_operations(const struct history *h); /* the evidence of such a check, unless it counts for itself */
void explain_offending_ops(const struct history *h, struct check_result *out); /* appends their table, if any */

/* Pushes a table with the fields of an operation that checks and maps have in common. */
void operation_push(lua_State *L, const struct history *h, uint32_t op, enum op_status status);
void model_check_table(lua_State *L, int at, const char *what); /* raises an error unless the table is a model */
/* Serializes the value at `at`. Raises an error unless it is plain data; `what` names it in the message. */
void state_write(lua_State *L, int at, struct buffer *out, const char *what);
void state_push(lua_State *L, struct bytes state);        /* pushes a new copy of the serialized value */
void state_print(struct bytes state, struct buffer *out); /* prints in Lua syntax, up to about 200 bytes */
