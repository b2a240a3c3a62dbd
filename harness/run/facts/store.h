/* Stores the facts of a run in its directory, and loads them. The history is not part of the file. */
#pragma once

#include "harness/run/facts/fields.h"
#include "harness/run/judge/facts.h"

#define FACTS_FILE "facts.json.gz"

/* The tables of struct facts and its parts. That of a part is next to its collector. */
extern const struct field facts_fields[], service_facts_fields[], exit_facts_fields[], recovery_facts_fields[],
    nemesis_facts_fields[], load_facts_fields[], setup_facts_fields[], state_facts_fields[], test_facts_fields[];
extern const struct field check_result_fields[];

[[nodiscard]] int facts_store(const struct facts *f, const char *path, struct error *e);
/* `h` is the history of the same run. The facts own nothing but their arena, which is empty after a failure. */
[[nodiscard]] int facts_load(const char *path, struct history *h, struct facts *f, struct error *e);
