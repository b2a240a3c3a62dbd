/* Samples of the index that each node has applied. */
#include "history/history.h"

#include <ctype.h>
#include <stdlib.h>

void history_add_applied(struct history *h, uint64_t time_ns, const uint64_t *applied, uint32_t nodes) {
    struct buffer text = {0};
    for (uint32_t i = 0; i < nodes; i++) {
        if (applied[i] == APPLIED_UNKNOWN)
            buffer_printf(&text, "%snull", i ? "," : "[");
        else
            buffer_printf(&text, "%s%lu", i ? "," : "[", applied[i]);
    }
    buffer_append(&text, "]", 1);
    uint32_t id = history_intern_bytes(h, bytes_of(text.data, text.size));
    history_sample(h, (struct sample){.time_ns = time_ns, .kind = SAMPLE_APPLIED, .node = NODE_NONE, .text = id});
    buffer_free(&text);
}

uint32_t history_sample_applied(const struct history *h, const struct sample *s, uint64_t *applied, uint32_t capacity) {
    const char *separator = strchr(history_text(h, s->text), '[');
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < capacity; i++) {
        applied[i] = separator && isdigit((uint8_t)separator[1]) ? strtoull(separator + 1, NULL, 10) : APPLIED_UNKNOWN;
        nodes += separator != NULL;
        if (separator) separator = strchr(separator + 1, ',');
    }
    return nodes;
}
