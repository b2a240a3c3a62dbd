/* The window of slots, in a ring, and the log of their records. */
#include "targets/protocols/slots.h"
#include "targets/protocols/effects.h"

enum { RECORD_HEADER_BYTES = 10, WINDOW_SHARE = 2, SLACK = 64, SLACK_SHARE = 16 };

size_t slots_memory(const struct limits *l) {
    return l->log_entries_max / WINDOW_SHARE * sizeof(struct slot) + log_memory(l);
}

void slots_init(struct slots *s, const struct limits *l, void *memory) {
    assert(l->log_entries_max >= WINDOW_SHARE);
    memset(s, 0, sizeof *s);
    s->window = l->log_entries_max / WINDOW_SHARE;
    s->ring = memory;
    memset(s->ring, 0, s->window * sizeof *s->ring);
    log_init(&s->log, l, s->ring + s->window);
}

bool slot_record_decode(const struct entry *e, struct slot_record *out) {
    struct reader r = {.data = e->payload.data, .size = e->payload.size};
    out->ballot = e->term;
    out->slot = read_u64(&r);
    out->type = read_u8(&r);
    out->kind = read_u8(&r);
    out->value = bytes_of(r.data + r.offset, r.size - r.offset);
    return e->kind == ENTRY_RECORD && !r.failed && out->type < RECORD_KINDS;
}

bool slots_in_window(const struct slots *s, uint64_t number) {
    return number > s->base && number - s->base <= s->window;
}

static struct slot *place_of(const struct slots *s, uint64_t number) {
    return &s->ring[number & (s->window - 1)];
}

struct slot *slots_get(const struct slots *s, uint64_t number) {
    if (!slots_in_window(s, number)) return nullptr;
    struct slot *slot = place_of(s, number);
    return slot->number == number ? slot : nullptr;
}

uint64_t slots_accepted_at(const struct slots *s, uint64_t number) {
    const struct slot *slot = slots_get(s, number);
    return slot ? slot->ballot : 0;
}

struct bytes slots_value(const struct slots *s, uint64_t place, uint8_t *kind) {
    struct bytes record = log_payload(&s->log, place);
    *kind = log_item(&s->log, place)->kind;
    return bytes_of(record.data + RECORD_HEADER_BYTES, record.size - RECORD_HEADER_BYTES);
}

uint32_t slots_used(const struct slots *s) {
    const struct log *log = &s->log;
    uint64_t by_bytes = log_bytes_from(log, log->first) * 256 / log->bytes_capacity;
    uint64_t by_items = (log->last + 1 - log->first) * 256 / (log->items_mask + 1);
    return (uint32_t)(by_bytes > by_items ? by_bytes : by_items);
}

/* Returns the place of the new record, or 0 if the log is full. The value may point into the log. */
static uint64_t append(struct slots *s, const struct slot_record *r) {
    struct writer w = {.capacity = RECORD_HEADER_BYTES};
    w.data = log_claim(&s->log, r->ballot, r->kind, r->slot, RECORD_HEADER_BYTES + r->value.size);
    if (!w.data) return 0;
    write_u64(&w, r->slot);
    write_u8(&w, r->type);
    write_u8(&w, r->kind);
    assert(!w.failed && w.size == RECORD_HEADER_BYTES);
    if (r->value.size) memcpy(w.data + RECORD_HEADER_BYTES, r->value.data, r->value.size);
    return s->log.last;
}

static void write_last(const struct slots *s, struct effects *fx) {
    uint64_t place = s->log.last;
    effect_append(place, log_item(&s->log, place)->term, ENTRY_RECORD, log_payload(&s->log, place), fx);
}

/* Updates the slot from the record at this place. */
static struct slot *note_record(struct slots *s, const struct slot_record *r, uint64_t place) {
    struct slot *slot = place_of(s, r->slot);
    if (slot->number != r->slot) *slot = (struct slot){.number = r->slot};
    if (r->type == RECORD_PROMISED) {
        slot->promised = r->ballot;
        slot->promised_place = place;
    } else if (r->type == RECORD_FOUND) {
        slot->found_ballot = r->ballot;
        slot->found_place = place;
    } else {
        slot->ballot = r->ballot;
        slot->place = place;
        slot->acks = 0;
        if (slot->number > s->top) s->top = slot->number;
    }
    return slot;
}

struct slot *slots_record(struct slots *s, const struct slot_record *r, struct effects *fx) {
    uint64_t place = slots_in_window(s, r->slot) ? append(s, r) : 0;
    if (place == 0) return nullptr;
    struct slot *slot = note_record(s, r, place);
    write_last(s, fx);
    if (slot->place == place) slot->written = fx->written;
    return slot;
}

struct slot *slots_accept(struct slots *s, uint64_t number, uint64_t ballot, uint8_t kind, struct bytes value,
                          struct effects *fx) {
    return slots_record(s, &(struct slot_record){number, ballot, RECORD_ACCEPTED, kind, value}, fx);
}

void slots_recover(struct slots *s, const struct durable *d) {
    s->base = s->top = s->snapshot_index = d->snapshot_index;
    for (size_t i = 0; i < d->entries_count; i++) {
        const struct entry *e = &d->entries[i];
        struct slot_record r;
        bool good = slot_record_decode(e, &r);
        assert(good);
        if (i == 0) log_reset(&s->log, e->index - 1, 0);
        assert(e->index == s->log.last + 1);
        uint64_t place = append(s, &r);
        assert(place);
        if (slots_in_window(s, r.slot) && r.type != RECORD_FOUND) note_record(s, &r, place);
    }
    s->compacted_at = s->log.first - 1; /* any of these records may be needless */
}

/* Whether the record is still needed after compaction to `base`. */
static bool is_live(const struct slots *s, uint64_t place, uint64_t base) {
    uint64_t number = log_item(&s->log, place)->token;
    const struct slot *slot = slots_get(s, number);
    if (number <= base || !slot) return false;
    return slot->place == place || slot->promised_place == place || slot->found_place == place;
}

/* Appends a copy of the record, and points its slot to the copy. */
static bool copy_record(struct slots *s, uint64_t place, struct effects *fx) {
    const struct log_item it = *log_item(&s->log, place);
    if (!log_append(&s->log, it.term, it.kind, it.token, log_payload(&s->log, place))) return false;
    write_last(s, fx);
    uint64_t now = s->log.last;
    struct slot *slot = slots_get(s, it.token);
    if (slot->place == place) slot->place = now;
    if (slot->promised_place == place) slot->promised_place = now;
    if (slot->found_place == place) slot->found_place = now;
    return true;
}

/* Returns the first place to keep after compaction to `base`. Live records before it are appended again. */
static uint64_t keep_from(struct slots *s, uint64_t base, struct effects *fx) {
    uint64_t living = 0, end = s->log.last, from = s->log.first;
    size_t kept_bytes = 0, living_bytes = 0;
    for (uint64_t i = from; i <= end; i++) {
        bool alive = is_live(s, i, base);
        living += alive;
        kept_bytes += log_item(&s->log, i)->size;
        living_bytes += alive ? log_item(&s->log, i)->size : 0;
    }
    uint64_t allowed = slots_used(s) > SLOTS_RESERVED_FROM ? living : 2 * living + SLACK;
    for (; from < end; from++) { /* Keep the last place, so that a restart knows where the log continues. */
        if (!is_live(s, from, base)) {
            kept_bytes -= log_item(&s->log, from)->size;
            continue;
        }
        bool few = s->log.last + 1 - from <= allowed;
        bool small = kept_bytes <= 2 * living_bytes + s->log.bytes_capacity / SLACK_SHARE;
        if ((few && small) || !copy_record(s, from, fx)) break;
    }
    return from;
}

struct effect *slots_take_snapshot(struct slots *s, uint64_t applied, uint64_t term, uint32_t trailing,
                                   struct effects *fx) {
    if (slots_used(s) > SLOTS_FULL) trailing = 0;
    uint64_t base = applied > trailing ? applied - trailing : 0;
    s->snapshot_pending = true;
    s->snapshot_base = base > s->base ? base : s->base;
    s->snapshot_keep_from = keep_from(s, s->snapshot_base, fx);
    s->compacted_at = s->log.last;
    return effect_snapshot_take(applied, term, s->snapshot_keep_from, fx);
}

uint64_t slots_receive_snapshot(struct slots *s, uint64_t index, struct effects *fx) {
    s->snapshot_base = index;
    return s->snapshot_keep_from = keep_from(s, index, fx);
}

void slots_on_snapshot(struct slots *s, uint64_t index) {
    uint64_t base = s->snapshot_base;
    s->snapshot_pending = false;
    if (index > s->snapshot_index) s->snapshot_index = index;
    if (base > s->base) {
        for (uint64_t n = s->base + 1; n <= base && n - s->base <= s->window; n++)
            if (place_of(s, n)->number == n) place_of(s, n)->number = 0;
        s->base = base;
        if (s->top < base) s->top = base;
    }
    log_compact(&s->log, s->snapshot_keep_from - 1);
}

void slots_visit(const struct slots *s, bool with_promises, const struct visitor *v) {
    v->word(v->ctx, "base", s->base);
    for (uint64_t n = s->base + 1; n <= s->top; n++) {
        const struct slot *slot = slots_get(s, n);
        if (!slot || (!with_promises && slot->ballot == 0)) continue;
        v->word(v->ctx, "slot", n);
        if (with_promises) v->word(v->ctx, "slot_promised", slot->promised);
        v->word(v->ctx, "slot_ballot", slot->ballot);
        if (slot->ballot == 0) continue;
        uint8_t kind;
        struct bytes value = slots_value(s, slot->place, &kind);
        v->word(v->ctx, "slot_hash", hash_bytes(value, kind));
    }
}

const char *slots_check(const struct slots *s, uint64_t commit, uint64_t applied) {
    if (applied > commit) return "applied <= commit";
    if (commit > s->top) return "commit <= last slot";
    if (s->base > applied) return "base <= applied";
    return nullptr;
}
