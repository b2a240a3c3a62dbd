/* Explains an invalid verdict, in the same way for every check. evidence.c is the entry point. minimal.c reduces the
 * counterexample to a few operations, print_operations.c prints them, and picture.c steps a sequential object through
 * them to find the longest valid orders. */
#pragma once

#include "checkers/explanations/phrase.h"
#include "checkers/internal.h"

struct phrase show_buffer(struct buffer *text); /* frees the buffer */
struct phrase show_value(const struct history *h, struct value v);
struct phrase show_value_id(const struct values *v, const struct history *h, uint32_t id);
struct phrase show_key(const struct history *h, uint32_t key); /* `key k3` */
struct phrase show_text(const struct history *h, uint32_t id); /* always a single line */
struct phrase show_function(const struct history *h, uint32_t op);
struct phrase show_span(const struct history *h, uint64_t ns);                     /* `some time` if h has no times */
struct phrase show_gap(const struct history *h, uint32_t earlier, uint32_t later); /* from an end to an invocation */

#define LIST_PRINT_MAX 16u /* longer lists are cut in the middle */
void print_value(const struct history *h, struct value v, struct buffer *out);
void print_op(const struct history *h, uint32_t op, struct buffer *out); /* `write 5`, `read -> 4` */
/* Prints a timeline with one lane per process, such as [write 5] above [read -> 4]. Prints nothing if it is too
 * wide. */
void print_lanes(const struct history *h, const uint32_t *ops, uint32_t count, struct buffer *out);

struct judge { /* checks parts of a history, which share its strings and values */
    /* Sets *violations, as in check_result, where the verdict is invalid. */
    enum verdict (*verdict)(void *context, const struct history *part, uint64_t limit_ns, uint32_t *violations);
    void *context;
    uint32_t violations; /* those of the whole history; a part with other violations is not a counterexample */
};

/* Describes a check, so that it can be run again on parts of a history. */
struct evidence {
    void (*check)(const void *what, const struct history *h, const struct check_options *o, struct check_result *out);
    const void *what;
    const char *object;        /* a name for object_make; NULL if the check has no sequential object */
    const struct model *model; /* the model for object_make; may be NULL */
    /* Which texts of the first result stay when the counterexample shrinks. */
    enum { REWRITE_ALL, KEEP_DETAIL, KEEP_ALL } words;
    uint32_t counting; /* violations whose texts count operations of the whole history, and so always stay */
};
/* Runs the check, and adds a counterexample to an invalid result unless verdict_only is set. */
void check_with_evidence(const struct history *h, const struct evidence *e, const struct check_options *o,
                         struct check_result *out);
/* Adds a counterexample to an invalid result that has operations but no text yet. `describe` writes the text after the
 * operations have been reduced. It gets the judge's context, and a history in which a cas may have become a write. */
void add_evidence(const struct history *h, const struct evidence *e, const struct judge *judge, struct budget *b,
                  void (*describe)(void *context, const struct history *shown, struct budget *b),
                  struct check_result *out);

/* Removes operations as long as the rest is invalid, whatever the outcome of the removed ones. An observation that only
 * a removed operation explained is removed with it. `ops` is in order of invocation; those in `named` are tried last.
 * Returns false if `ops` is not a counterexample. Sets *maybe_fewer if the budget ran out. */
bool minimize_ops(const struct history *h, const struct judge *judge, const struct check_result *named, uint32_t *ops,
                  uint32_t *count, bool *maybe_fewer, struct budget *b);
/* Adds a few operations that explain what those in `ops` observed, such as the write of a value that was read. `ops`
 * has room for the whole history, which must be small. Returns the new count. */
uint32_t add_explanations(const struct history *h, const struct judge *judge, uint32_t *ops, uint32_t count,
                          struct budget *b);
/* Returns whether these operations explain each other's observations. If so, their violation is real, and not caused by
 * omitting other operations. */
bool explain_each_other(const struct history *h, const struct judge *judge, const uint32_t *ops, uint32_t count,
                        struct budget *b);

/* Creates a sequential object for a few operations, from `model` or from a name such as "register" or "queue". Returns
 * NULL if there is none. Defined in linearizability/objects.c. */
struct object *object_make(const char *name, const struct model *model, const struct history *h);
const struct step_model *object_steps(const struct object *o);
void object_free(struct object *o); /* o may be NULL */

/* These show an operation as the model describes it; m may be NULL. The second adds "by client 2". */
struct phrase show_step(const struct step_model *m, const struct history *h, uint32_t op);
struct phrase show_op_of(const struct step_model *m, const struct history *h, uint32_t op);
/* Adds the longest valid orders of the result's operations to its picture, unless there are too many operations. */
void picture_orders(struct check_result *out, const struct history *h, const struct step_model *m, uint32_t initial,
                    struct budget *b);
/* Prints the first order of the picture. */
void picture_print(const struct picture *p, const struct history *h, const struct step_model *m, struct buffer *out);
struct picture *result_picture(struct check_result *out);           /* creates it if there is none */
void result_conclusion(struct check_result *out, const char *text); /* copies the text into the picture */
/* Adds an edge to the picture. `text` says why the transaction `from` comes before `to`, and is copied. */
void result_edge(struct check_result *out, uint32_t from, uint32_t to, const char *kind, const char *text);
