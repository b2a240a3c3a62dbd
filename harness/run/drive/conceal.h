/* Keeps the target's secrets out of what a run stores of its scenario (base/secret_references.h). A scenario may
 * contain a secret, and pass it on to operations and faults. */
#pragma once

#include "harness/run/run.h"

/* Appends `text` with references to `out`. It is the scenario of `o`, or one that harrow has made from that. */
void run_conceal_scenario(const struct run_options *o, struct bytes text, struct buffer *out);
/* Appends the scenario of `o` with the values of its references to `out`. */
[[nodiscard]] int run_resolve_scenario(const struct run_options *o, struct buffer *out, struct error *e);
/* The same for the texts in scenario.generated, such as the translation of an experiment. Both change the object, which
 * may be NULL. */
void run_conceal_generated(const struct run_options *o, json_t *generated);
[[nodiscard]] int run_resolve_generated(const struct run_options *o, json_t *generated, struct error *e);

bool run_history_has_secrets(const struct runner *r); /* or may have; then it must not be stored yet */
/* After the checks, puts references into the history and into their results. */
struct check_list;
void run_conceal_history(struct runner *r, struct check_list *checks);

/* Fails if a value of --set, or a setting of the target, has a secret. Every result repeats those in its commands. */
[[nodiscard]] int run_refuse_secret_settings(const struct run_options *o, struct error *e);
