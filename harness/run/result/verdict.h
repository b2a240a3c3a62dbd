/* Sets the verdict in the result of a run. run.h declares the functions that read and print a result. */
#pragma once

#include "harness/run/run.h"

void run_set_verdict(struct run_result *out, const struct check_result *decides);
/* If a check has this cause, moves it before the other invalid ones. A stored run keeps that order. */
void run_follow_cause(struct run_result *r, const char *cause);
void run_add_unknown(struct run_result *out, const char *name, const char *detail); /* also updates the verdict */
/* Adds `cause_id` and `cause_title`, which are null if `cause` is NULL. Returns the object. */
json_t *json_add_cause(json_t *object, const char *cause);
/* Copies an object with a group for each cause, whose keys are ids. Each group gets `id` and `title`. */
json_t *causes_with_titles(const json_t *by_id);
json_t *run_checks_json(const struct check_result *checks, size_t count); /* as in run --json */
