/* Both ends of chunks.h. */
#include "targets/protocols/chunks.h"

struct bytes chunk_at(const struct effects *fx, uint64_t offset, size_t bytes_max, bool *last) {
    size_t left = fx->snapshot.size - (size_t)offset;
    *last = left <= bytes_max;
    size_t size = *last ? left : bytes_max;
    if (fx->snapshot_image) return fx->read_image(fx->snapshot_image, offset, size);
    return bytes_of(fx->snapshot.data + offset, size);
}

bool backoff_is_due(struct backoff *b) {
    if (++b->waited <= 1u << b->doublings) return false;
    if (b->doublings < BACKOFF_DOUBLINGS_MAX) b->doublings++;
    b->waited = 0;
    b->repeated = true;
    return true;
}

void backoff_on_answer(struct backoff *b) {
    while (!b->repeated && b->doublings && b->waited < 1u << (b->doublings - 1)) b->doublings--;
    b->waited = 0;
    b->repeated = false;
}

bool chunk_is_due(struct sender *s) {
    bool due = s->wanted && (!s->sent || backoff_is_due(&s->backoff));
    if (!s->wanted) s->sent = false;
    return due;
}

struct bytes chunk_next(struct sender *s, const struct effects *fx, size_t bytes_max, bool *last) {
    if (s->index != fx->snapshot_index) {
        s->index = fx->snapshot_index;
        s->offset = 0;
    }
    s->sent = true;
    return chunk_at(fx, s->offset, bytes_max, last);
}

bool chunk_answered(struct sender *s, const struct effects *fx, uint64_t index, uint64_t answered, uint64_t wanted) {
    if (index != s->index || answered != s->offset) return false;
    s->catching_up = true;
    backoff_on_answer(&s->backoff);
    if (index == fx->snapshot_index && wanted <= fx->snapshot.size) s->offset = wanted;
    return true;
}

enum chunk_verdict chunk_judge(struct receiver *r, uint64_t index, uint64_t term, uint64_t offset, size_t size) {
    if (r->index != index || r->term != term) *r = (struct receiver){index, term, 0};
    if (offset != r->offset) return CHUNK_NOT_NEXT;
    if (size <= PROTOCOL_SNAPSHOT_BYTES_MAX - r->offset) return CHUNK_WANTED;
    *r = (struct receiver){};
    return CHUNK_TOO_MUCH;
}

struct effect *chunk_take(struct receiver *r, struct bytes chunk, bool last, struct effects *fx) {
    struct effect *e = effect_add(fx, EFFECT_SNAPSHOT_RECEIVE);
    e->index = r->index;
    e->term = r->term;
    e->offset = r->offset;
    e->bytes = chunk;
    e->last = last;
    if (last) e->written = ++fx->written;
    r->offset += chunk.size;
    return e;
}
