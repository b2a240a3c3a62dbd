/* The paper's message log: a slot for each sequence number between the water marks. Each change that must survive a
 * crash is a record of a redo log, and a restart applies the records again. The votes of other replicas are not
 * written, since they send them again. */
#include "base/codec.h"
#include "targets/protocols/pbft/pbft_internal.h"

struct pbft_slot *pbft_log_find(const struct pbft *p, uint64_t sequence) {
    struct pbft_slot *s = &p->slots[sequence % p->window];
    return sequence && s->sequence == sequence ? s : nullptr;
}

struct pbft_slot *pbft_log_slot(struct pbft *p, uint64_t sequence) {
    if (sequence <= p->meta.low || sequence > p->meta.low + p->window) return nullptr;
    struct pbft_slot *s = &p->slots[sequence % p->window];
    if (s->sequence != sequence) *s = (struct pbft_slot){.sequence = sequence};
    return s;
}

struct version *pbft_log_version(struct pbft_slot *s, uint64_t digest) {
    for (struct version *v = s->versions; digest && v < s->versions + PBFT_VERSIONS; v++)
        if (v->digest == digest) return v;
    return nullptr;
}

/* The first versions of all slots are adjacent, so the memory of the others is rarely touched. */
static uint8_t *memory_of(const struct pbft *p, const struct pbft_slot *s, const struct version *v) {
    size_t position = (size_t)(v - s->versions) * p->window + (size_t)(s - p->slots);
    return p->batches + position * pbft_batch_bytes_max(&p->c);
}

struct bytes pbft_log_batch(const struct pbft *p, struct pbft_slot *s, uint64_t digest) {
    const struct version *v = pbft_log_version(s, digest);
    assert(v);
    return bytes_of(memory_of(p, s, v), v->size);
}

CODEC code_record(struct codec *c, struct pbft_record *r) {
    code_u8(c, &r->type);
    code_u8(c, &r->version);
    code_u64s(c, &r->sequence, &r->digest);
    code_bytes(c, &r->batch);
}

bool pbft_record_decode(struct bytes payload, struct pbft_record *out) {
    struct codec c = codec_reader(payload);
    *out = (struct pbft_record){};
    code_record(&c, out);
    return codec_read_all(&c) && out->type <= PBFT_COMMITTED && out->version < PBFT_VERSIONS;
}

static void apply_record(struct pbft *p, struct pbft_slot *s, const struct pbft_record *r, uint64_t view) {
    struct version *v = &s->versions[r->version];
    if (!s->first_record) s->first_record = p->records;
    switch ((enum pbft_record_type)r->type) {
    case PBFT_STORED:
        *v = (struct version){.digest = r->digest, .size = (uint32_t)r->batch.size};
        if (v->size) memcpy(memory_of(p, s, v), r->batch.data, v->size);
        break;
    case PBFT_PRE_PREPARED:
        v->pre_prepared = view;
        if (view != p->meta.view) break;
        s->accepted = s->prepares.of[p->c.self] = r->digest;
        if (s->sequence > p->assigned) p->assigned = s->sequence;
        break;
    case PBFT_PREPARED:
        for (size_t i = 0; i < PBFT_VERSIONS; i++) s->versions[i].prepared = 0; /* P has only the latest */
        v->prepared = view;
        break;
    case PBFT_COMMITTED: s->committed = r->digest; break;
    }
}

static uint64_t append_record(struct pbft *p, struct pbft_record *r,
                              struct effects *fx) { /* returns its write number */
    struct codec c = {.out = effects_scratch(fx)};
    code_record(&c, r);
    return effect_append(++p->records, p->meta.view, ENTRY_RECORD, effects_keep(&c.out, fx), fx);
}

static void write_record(struct pbft *p, struct pbft_slot *s, struct pbft_record r, struct effects *fx) {
    uint64_t written = append_record(p, &r, fx);
    if (r.type == PBFT_PRE_PREPARED || r.type == PBFT_PREPARED)
        s->written = written;
    else
        fx->items[fx->count - 1].lazy = true;
    s->changed_ns = p->now;
    apply_record(p, s, &r, p->meta.view);
}

/* Each failed view can add a batch to Q. To bound the memory, a fifth one replaces the oldest that is neither prepared
 * nor committed here. That is safe, because a smaller Q only makes condition A2 harder to meet (decision.c). */
void pbft_log_store(struct pbft *p, struct pbft_slot *s, uint64_t digest, struct bytes batch, struct effects *fx) {
    if (pbft_log_version(s, digest)) return;
    struct version *oldest = nullptr;
    for (struct version *v = s->versions; v < s->versions + PBFT_VERSIONS; v++) {
        if (v->digest && (v->prepared || v->digest == s->committed || v->digest == s->accepted)) continue;
        if (!oldest || v->pre_prepared < oldest->pre_prepared) oldest = v;
    }
    assert(oldest && batch.size <= pbft_batch_bytes_max(&p->c));
    uint8_t version = (uint8_t)(oldest - s->versions);
    write_record(p, s, (struct pbft_record){PBFT_STORED, version, s->sequence, digest, batch}, fx);
}

void pbft_log_mark(struct pbft *p, struct pbft_slot *s, enum pbft_record_type type, uint64_t digest,
                   struct effects *fx) {
    const struct version *v = pbft_log_version(s, digest);
    assert(v);
    write_record(p, s, (struct pbft_record){(uint8_t)type, (uint8_t)(v - s->versions), s->sequence, digest}, fx);
}

void pbft_log_write_seals(struct pbft *p, struct effects *fx) {
    append_record(p, &(struct pbft_record){PBFT_STORED, .batch = bytes_of(&p->seals, sizeof p->seals)}, fx);
    p->seals_record = p->records;
}

/* The last record always stays, so that a restart knows where the log continues. */
uint64_t pbft_log_keep_from(const struct pbft *p) {
    uint64_t first = p->seals_record ? p->seals_record : p->records ? p->records : 1;
    for (const struct pbft_slot *s = p->slots; s < p->slots + p->window; s++)
        if (s->sequence > p->meta.low && s->first_record && s->first_record < first) first = s->first_record;
    return first;
}

bool pbft_log_recover(struct pbft *p, const struct durable *d) {
    for (size_t i = 0; i < d->entries_count; i++) {
        struct pbft_record r;
        if (!pbft_record_decode(d->entries[i].payload, &r) || r.batch.size > pbft_batch_bytes_max(&p->c)) return false;
        p->records = d->entries[i].index;
        if (r.sequence == 0 && r.batch.size == sizeof p->seals) {
            memcpy(&p->seals, r.batch.data, sizeof p->seals);
            p->seals_record = p->records;
        }
        struct pbft_slot *s = pbft_log_slot(p, r.sequence);
        if (!s) continue;
        if (r.type != PBFT_STORED && s->versions[r.version].digest != r.digest) return false;
        if (r.type == PBFT_PREPARED && PLANTED_BUG(p, restart_loses_prepared)) continue;
        apply_record(p, s, &r, d->entries[i].term);
    }
    return true;
}
