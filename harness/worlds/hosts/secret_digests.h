/* Lets a replay say which secrets have changed, without storing anything that helps to guess one.
 *
 * No hash of a value is safe to publish. A salt or a slow function only delays the guessing of a weak password, and a
 * short hash still rules out most guesses. So each digest has a random key, which stays in harrow's cache and out of
 * the results. The price is that another machine cannot compare the digests. */
#pragma once

#include "base/secret_references.h"

#define SECRET_DIGESTS_FILE "secrets.json"

/* Writes the file into a run's folder, unless the set is empty. */
[[nodiscard]] int secret_digests_save(const struct secret_set *s, const char *folder, struct error *e);

enum secrets_change {
    SECRETS_SAME, /* also if the run has no digests */
    SECRETS_UNKNOWN,
    SECRETS_CHANGED,
};
/* Compares the secrets with those of a stored run. Unless they are the same, sets `how`, which may be NULL. */
enum secrets_change secret_digests_compare(const struct secret_set *s, const char *folder, struct error *how);
