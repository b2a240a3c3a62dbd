/* Private to targets/runtime: the parts in C of client_program.lua. */
#pragma once

#include "targets/runtime/client_events.h"
#include "targets/runtime/internal.h"

struct client_output {  /* the search for failures in what one program prints */
    struct buffer line; /* the beginning of one whose end is missing */
    size_t report;      /* the number of the latest CLIENT_REPORT, from 1; or 0 */
};

/* client_events.c. Any thread may call these. */
void client_event_add(struct third_party_pool *p, struct client_event event); /* takes over its buffers */
struct client_request client_request_of(const struct state *s);               /* for its current call */
void client_exception_add(struct third_party_pool *p, struct client_request request, struct bytes answer);
void client_output_add(struct third_party_pool *p, struct client_output *out, uint32_t client, struct bytes text);
void last_words_add(struct buffer *words, struct bytes text); /* keeps only the end of a long text */
void client_log_append(const struct third_party_cluster *c, const char *name, struct bytes text);
int client_report_missing(lua_State *L); /* takes why the program cannot be executed */
int client_report_ready(lua_State *L);
int client_report_overdue(lua_State *L);   /* takes the seconds for which the operation has waited */
int client_report_exception(lua_State *L); /* takes the line of the answer */

/* process_module.c. Both take the ChildProcess of a client program. */
int client_follow_output(lua_State *L);
bool client_request_is_judged(struct client_request request); /* it is an operation or a task */
int client_report_exit(lua_State *L);                         /* also takes its status, was_ready and after_unknown */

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
