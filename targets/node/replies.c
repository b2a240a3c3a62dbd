/* The tally and the cache of replies.h. Both compare hashes. In the cache, a request has only one possible position. */
#include "targets/node/replies.h"

#include <stdlib.h>

enum { KEPT_MAX = 4096, KEPT_BYTES_MAX = 16 << 20 }; /* one for each client of the largest test */

static uint64_t hash_of(struct bytes b) { /* never 0 */
    return hash_bytes(b, 0) | UINT64_C(1) << 63;
}

bool reply_tally_add_result(struct reply_tally *t, uint8_t node, struct bytes result) {
    uint32_t same = 0;
    t->results[node] = hash_of(result);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) same |= (uint32_t)(t->results[i] == t->results[node]) << i;
    if (mask_count(same) > mask_count(t->agreeing)) t->agreeing = (uint16_t)same;
    if (mask_count(same) < t->needed) return false;
    t->awaited = 0;
    return true;
}

bool reply_tally_add(struct reply_tally *t, uint8_t node, enum status *status, uint8_t hint, struct bytes result) {
    if (!(t->awaited >> node & 1)) return false;
    t->awaited &= (uint16_t)~(1u << node);
    if (*status == STATUS_BUSY && hint == node) t->waiting++;
    if (*status == STATUS_REFUSED) t->full++;
    if (*status == STATUS_OK && reply_tally_add_result(t, node, result)) return true;

    if (mask_count(t->agreeing | t->awaited) >= t->needed) return false;
    *status = t->full >= t->needed ? STATUS_REFUSED : t->waiting >= t->needed ? STATUS_BUSY : STATUS_UNKNOWN;
    t->awaited = 0;
    return true;
}

static void evict(struct reply_cache *c, struct kept_reply *r) {
    if (!r->request) return;
    c->bytes -= r->result.size;
    buffer_free(&r->result);
    *r = (struct kept_reply){};
}

void reply_cache_add(struct reply_cache *c, struct bytes command, struct bytes result, uint64_t index) {
    if (!c->items) c->items = xcalloc(KEPT_MAX, sizeof *c->items);
    while (c->bytes > KEPT_BYTES_MAX) evict(c, &c->items[c->next_evicted++ % KEPT_MAX]);
    uint64_t request = hash_of(command);
    struct kept_reply *r = &c->items[request % KEPT_MAX];
    evict(c, r);
    *r = (struct kept_reply){request, index};
    buffer_append(&r->result, result.data, result.size);
    c->bytes += result.size;
}

const struct kept_reply *reply_cache_find(const struct reply_cache *c, struct bytes command) {
    uint64_t request = hash_of(command);
    return c->items && c->items[request % KEPT_MAX].request == request ? &c->items[request % KEPT_MAX] : nullptr;
}

void reply_cache_clear(struct reply_cache *c) {
    for (size_t i = 0; c->items && i < KEPT_MAX; i++) evict(c, &c->items[i]);
    free(c->items);
    *c = (struct reply_cache){};
}
