/* The parts that write a plan as a scenario. plan_text.c puts them together. */
#pragma once

#include "harness/search/internal.h"

/* fault_calls.c */
enum call_form : uint8_t {                    /* how a function is told where to act */
                           CALL_ON_NODES,     /* f(who, { options }) */
                           CALL_ON_LOOKUPS,   /* f { nodes = who, options } */
                           CALL_ISOLATES,     /* f(who, { options }) cuts them off from all other nodes */
                           CALL_CUTS_BETWEEN, /* f(a, b, { options }) */
                           CALL_CUTS_ONE_WAY, /* f(from, to, { options }) */
                           CALL_ON_LINKS,     /* f { nodes, between, or from and to, options } */
};
enum call_trait {
    TAKES_NODES = 1,
    TAKES_BETWEEN = 2,
    TAKES_ONE_WAY = 4,
    TAKES_CLIENTS = 8,
    NAMES_ALL = 16,    /* "all" is not its default */
    ONLY_REPLIES = 32, /* `from` is required, and `clients` adds no requests */
    NAMES_ITSELF = 64, /* its name depends on its options */
};
struct call_option {
    const char *name, *field; /* the field is one of faults.def */
    bool is_required;         /* without the option, the field would not be 0 */
};
#define CALL_OPTIONS_MAX 10
struct fault_call {              /* a function of the manual that starts one primitive fault */
    const char *name, *function; /* as in "lost replies" and "network.lose_replies" */
    enum fault_kind kind;
    enum call_form form;
    uint32_t traits;
    struct call_option options[CALL_OPTIONS_MAX];
    struct {
        const char *field, *text;
        int64_t value;
    } fixed[2];          /* the fields that it always sets */
    const char *literal; /* an option that it needs for those, or NULL */
};
extern const struct fault_call fault_calls[];
extern const size_t fault_calls_count;
const struct fault_field *fault_field_named(const char *name);
/* Lists the functions that can set the fields of the event, those with its name first. Begin with NULL. */
const struct fault_call *fault_call_next(const struct journal_event *e, const struct fault_call *previous);

/* timeline_text.c */
void put_time(struct buffer *out, const struct plan *p, const char *before, uint64_t ns); /* at the plan's pace */
bool has_only_calls(const struct plan *p); /* whether no event would be written as a primitive fault */
void put_timeline(struct buffer *out, const struct plan *p);

/* source.c */
struct plan_parts {                                   /* of the file, in its order */
    struct buffer code, locals;                       /* before the table */
    struct buffer first, short_fields, tables, lists; /* its fields */
    struct buffer copy;                               /* of the scenario that it extends */
};
struct plan_source *plan_source_new(const struct plan_origin *origin);
void plan_source_free(struct plan_source *s);
void plan_source_add(const struct plan *p, struct plan_parts *parts); /* adds what the plan keeps of its original */
