/* The secrets that harrow finds by itself in a target file. */
#pragma once

#include <lua.h>

/* Adds the passwords in the services of the file on top of the stack to its field `secrets`. */
void secrets_add_passwords(lua_State *L);
int can_mask_for_lua(lua_State *L); /* takes a value; returns whether it is long and rare enough to be a secret */
