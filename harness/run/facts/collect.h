/* Collects the facts of a run for the judge. Each file fills in one part of struct facts. */
#pragma once

#include "harness/run/drive/drive.h"

/* The facts borrow from the runner, and are valid until it goes on. */
void facts_collect(const struct runner *r, struct facts *f);
void facts_collect_duties(const struct runner *r, struct facts *f); /* only what says when service is owed */
void facts_free(struct facts *f);
bool checks_need_tries(const struct runner *r); /* whether the history must keep the tries */

void collect_service(const struct runner *r, struct facts *f);
void collect_tries(struct facts *f); /* after collect_service */
void collect_replicas(const struct runner *r, struct facts *f);
void collect_exits(const struct runner *r, struct facts *f);
void collect_states(const struct runner *r, struct facts *f);
void collect_recovery(const struct runner *r, struct facts *f);
void collect_nemeses(const struct runner *r, struct facts *f);
void collect_tests(const struct runner *r, struct facts *f);
void collect_load(const struct runner *r, struct facts *f);
/* This may load the scenario again, so facts_collect leaves it to those who need it. */
void collect_settings(const struct runner *r, struct facts *f);
void collect_scenario(const struct scenario *s, const struct target *t, struct facts *f); /* its checks and promises */
void collect_setup(const struct runner *r, struct facts *f);
