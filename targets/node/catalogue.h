/* catalogue: the protocols and their planted bugs, by name. */
#pragma once

#include "targets/protocols/protocol.h"

/* In order; NULL past the end. */
const struct protocol *protocol_at(size_t i);
const struct mutant *mutant_at(size_t i);
const struct protocol *protocol_find(const char *name);
const struct mutant *mutant_find(const char *id);
bool mutant_is_of(const struct mutant *m, const char *what); /* a protocol, or "store" */
const struct protocol *protocol_of_mutant(const char *id);   /* whose name the id begins with, or the first one
                                                            * for bugs of the store; NULL: none */
/* A protocol and one of its mutants ("" or NULL: the correct code, m is NULL). -1: there is no such thing. */
int target_find(const char *protocol, const char *mutant, const struct protocol **p, const struct mutant **m,
                struct error *e);

/* The text of each moment that a replica of this protocol can reach, by its number; NULL for the others. */
void protocol_moments(const struct protocol *p, const char *texts[MOMENTS_MAX]);
