/* Looks up the protocols, their planted bugs and their variants. A variant is a protocol with a value for each of its
 * settings, written as NAME:SETTING=VALUE:SETTING=VALUE. */
#pragma once

#include "targets/protocols/layout.h"
#include "targets/protocols/protocol.h"

/* These return NULL past the end, or for an unknown name. */
const struct protocol *protocol_at(size_t i);
const struct mutant *mutant_at(size_t i);
const struct protocol *protocol_find(const char *name); /* ignores settings after the name */
const struct mutant *mutant_find(const char *id);
/* These two return a name that is similar to a misspelt one, or NULL. */
const char *protocol_nearest(const char *typed);
const char *mutant_nearest(const char *typed);
const char *protocol_names(void);                            /* those for crash faults, separated by commas */
bool mutant_is_of(const struct mutant *m, const char *what); /* `what` is a protocol's name or "store" */
/* Returns the protocol named in the id, the first protocol for a bug of the store, or NULL. */
const struct protocol *protocol_of_mutant(const char *id);
/* Finds a protocol and one of its mutants. If `mutant` is "" or NULL, *m is NULL. Returns -1 for an unknown name. */
[[nodiscard]] int target_find(const char *protocol, const char *mutant, const struct protocol **p,
                              const struct mutant **m, struct error *e);

/* The text of each moment that a replica of this protocol can reach, by its number; NULL for the others. */
void protocol_moments(const struct protocol *p, const char *texts[MOMENTS_MAX]);
const struct moment *protocol_moment_named(const struct protocol *p, const char *text); /* one of those, or NULL */

#define VARIANT_TEXT_MAX 128

/* Applies one "SETTING=VALUE", which ends at a colon or with the string. Returns -1 if the protocol lacks it. */
[[nodiscard]] int variant_set(const struct protocol *p, const char *text, uint8_t settings[PROTOCOL_SETTINGS_MAX],
                              struct error *e);
/* Reads the settings after the name in `spec`, and then those that the mutant needs. `m` may be NULL. */
[[nodiscard]] int variant_parse(const struct protocol *p, const struct mutant *m, const char *spec,
                                uint8_t settings[PROTOCOL_SETTINGS_MAX], struct error *e);
/* Writes the name and the settings that differ from their defaults. Returns `out`. */
const char *variant_text(const struct protocol *p, const uint8_t settings[PROTOCOL_SETTINGS_MAX],
                         char out[VARIANT_TEXT_MAX]);
/* Returns the properties that any of the chosen values has. */
struct protocol_value variant_properties(const struct protocol *p, const uint8_t settings[PROTOCOL_SETTINGS_MAX]);

#define ANSWER_NAME "answer"
/* Returns the name of a kind of message, and lists its fields; NULL if there is no such kind. The kind 0 stands for an
 * answer to a client: a byte with its status, and its result as the payload. The protocol must have `lay_out`. */
const char *protocol_message_kind(const struct protocol *p, uint8_t kind, struct message_layout *out);
