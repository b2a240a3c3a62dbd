/* Any bytes as a history with a field map: the first line has the rules, separated by spaces. The import refuses or
 * takes the rest, and a check then goes through the other readings of it. */
#include "base/base.h"
#include "checkers/harrow-check.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *newline = size ? memchr(data, '\n', size) : nullptr;
    if (!newline) return 0;
    harrow_history *h = harrow_history_new();
    char *rules = xformat("%.*s", (int)(newline - data), (const char *)data), *rest = nullptr;
    for (const char *rule = strtok_r(rules, " ", &rest); rule; rule = strtok_r(nullptr, " ", &rest))
        if (harrow_history_field(h, rule)) assert(*harrow_history_error(h));
    free(rules);

    const harrow_options o = {.size = sizeof o, .deadline_ms = 200, .memory_bytes_max = 64 << 20};
    harrow_result *r = nullptr;
    if (!harrow_history_import(h, newline + 1, size - (size_t)(newline + 1 - data), nullptr))
        r = harrow_check(h, nullptr, &o);
    assert(*(r ? harrow_result_detail(r) : harrow_history_error(h)));
    harrow_result_free(r);
    harrow_history_free(h);
    return 0;
}
