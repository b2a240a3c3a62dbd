/* Counts the operations that did not succeed, by status and reason. */
#include "history/failures.h"

#include <stdlib.h>

#define REASON_BYTES_MAX 200u /* a target may give a whole page as its reason */
#define PRINTED_MAX 3u

struct reason { /* as counted: not a text yet */
    uint8_t status;
    uint32_t error, count, expected;
};

static int by_count(const void *a, const void *b) {
    const struct reason *x = a, *y = b;
    if (x->count != y->count) return x->count < y->count ? 1 : -1;
    if (x->status != y->status) return x->status < y->status ? -1 : 1;
    return x->error < y->error ? -1 : x->error > y->error;
}

static char *reason_text(const struct history *h, const struct reason *r) {
    struct bytes text = history_text_bytes(h, r->error);
    if (r->status == OP_PENDING) return xstrdup("still open when the run ended");
    if (r->error == NO_STRING || text.size == 0) return xstrdup("no reason given");
    struct buffer line = {};
    text_excerpt(text, REASON_BYTES_MAX, &line);
    return buffer_text(&line);
}

void failures_find(const struct history *h, uint16_t f, struct failures *out) {
    struct map64 index = {};
    struct reason *all = nullptr;
    size_t count = 0, capacity = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] == OP_OK || h->extra[op] || (f != FUNCTION_NONE && h->f[op] != f)) continue;
        bool inserted = false;
        uint64_t *at = map64_put(&index, (uint64_t)h->status[op] << 32 | h->error[op], &inserted);
        if (inserted) {
            ARRAY_ROOM(all, count, capacity);
            *at = count;
            all[count++] = (struct reason){.status = h->status[op], .error = h->error[op]};
        }
        all[*at].count++;
        all[*at].expected += h->f[op] == OP_CAS && history_answered(h, op);
    }
    map64_free(&index);
    if (count) qsort(all, count, sizeof *all, by_count);
    *out = (struct failures){.count = count < FAILURE_REASONS_MAX ? count : FAILURE_REASONS_MAX};
    for (size_t i = 0; i < out->count; i++)
        out->items[i] = (struct failure){(enum op_status)all[i].status, all[i].count, reason_text(h, &all[i]),
                                         all[i].expected == all[i].count};
    free(all);
}

void failures_free(struct failures *f) {
    for (size_t i = 0; i < f->count; i++) free(f->items[i].reason);
    f->count = 0;
}

static void print_reasons(const struct failures *f, enum op_status status, uint64_t total, bool explains,
                          struct buffer *out) {
    uint32_t printed = 0;
    for (size_t i = 0; i < f->count && printed < PRINTED_MAX; i++) {
        const struct failure *k = &f->items[i];
        if (k->status != status && !(status == OP_INFO && k->status == OP_PENDING)) continue;
        if (printed++) buffer_printf(out, ", ");
        if (explains && k->is_expected)
            buffer_printf(out, "%u compare-and-set%s found another value, as expected", k->count, plural(k->count));
        else
            buffer_printf(out, "%s (%u)", k->reason, k->count);
        total -= k->count;
    }
    if (total) buffer_printf(out, "%sother reasons (%llu)", printed ? ", " : "", (unsigned long long)total);
}

void failures_print(const struct failures *f, enum op_status status, uint64_t total, struct buffer *out) {
    print_reasons(f, status, total, false, out);
}

void failures_explain(const struct failures *f, enum op_status status, uint64_t total, struct buffer *out) {
    print_reasons(f, status, total, true, out);
}
