/* Private to targets/runtime: the parts in C of client_program.lua. */
#pragma once

#include "targets/runtime/client_events.h"
#include "targets/runtime/internal.h"

/* client_events.c. Any thread may call these. */
void client_event_add(struct third_party_pool *p, struct client_event event); /* takes over its buffers */
void last_words_add(struct buffer *words, struct bytes text);                 /* keeps only the end of a long text */
void client_log_append(const struct third_party_cluster *c, const char *name, struct bytes text);
int client_report_overdue(lua_State *L);   /* takes the seconds for which the operation has waited */
int client_report_exception(lua_State *L); /* takes its text */

/* process_module.c. Takes a ChildProcess that has exited, its status, was_ready and after_unknown. */
int client_report_exit(lua_State *L);

/* shared_program.c */
int shared_program_open(struct third_party_pool *p);   /* returns -1 and sets errno on failure */
void shared_program_close(struct third_party_pool *p); /* after the last call has ended */
void shared_program_report_overdue(struct third_party_pool *p);
/* Takes the words of the command, separated by NUL, and a timeout. Starts the program unless it runs, and returns its
 * first line. A failure has the results of ChildProcess:receive, or is false and why the program does not start. */
int shared_program_greeting(lua_State *L);
int shared_program_next_id(lua_State *L);
/* Takes an id, its request, and a timeout. Returns the answer, or a failure like ChildProcess:receive. */
int shared_program_ask(lua_State *L);
int shared_program_stop(lua_State *L); /* kills the program; the next call starts it again */
