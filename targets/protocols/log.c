/* The two rings of log.h. A payload that does not fit before the end of the ring of bytes starts again at offset 0. */
#include "targets/protocols/log.h"

size_t log_memory(const struct limits *l) {
    return (size_t)l->log_entries_max * sizeof(struct log_item) + l->log_bytes_max;
}

void log_init(struct log *log, const struct limits *l, void *memory) {
    assert((l->log_entries_max & (l->log_entries_max - 1)) == 0);
    log->items = memory;
    log->bytes = (uint8_t *)memory + (size_t)l->log_entries_max * sizeof(struct log_item);
    log->items_mask = l->log_entries_max - 1;
    log->bytes_capacity = l->log_bytes_max;
    log->backlog = nullptr;
    log_reset(log, 0, 0);
}

void log_reset(struct log *log, uint64_t index, uint64_t term) {
    log->first = index + 1;
    log->last = index;
    log->base_index = index;
    log->base_term = term;
    log->bytes_head = 0;
}

/* Where a payload of this size would go; UINT32_MAX if there is no room. The used bytes run from the first entry's
 * offset to bytes_head, around the end when bytes_head is the smaller. */
static uint32_t place(const struct log *log, uint32_t size) {
    if (log->first > log->last) return size <= log->bytes_capacity ? 0 : UINT32_MAX;
    if (log->last + 1 - log->first > log->items_mask) return UINT32_MAX;
    uint32_t tail = log_item(log, log->first)->offset, head = log->bytes_head;
    if (head >= tail) {
        if (size <= log->bytes_capacity - head) return head;
        return size < tail ? 0 : UINT32_MAX;
    }
    return size < tail - head ? head : UINT32_MAX;
}

uint64_t log_bytes_from(const struct log *log, uint64_t index) {
    if (index < log->first) index = log->first;
    if (index > log->last) return 0;
    uint32_t from = log_item(log, index)->offset, head = log->bytes_head;
    return head >= from ? head - from : log->bytes_capacity - from + head;
}

uint8_t *log_claim(struct log *log, uint64_t term, uint8_t kind, uint64_t token, size_t size) {
    uint32_t offset = place(log, (uint32_t)size);
    if (offset == UINT32_MAX) return nullptr;
    log->last++;
    *log_item(log, log->last) = (struct log_item){term, token, offset, (uint32_t)size, kind};
    log->bytes_head = offset + (uint32_t)size;
    return log->bytes + offset;
}

bool log_append(struct log *log, uint64_t term, uint8_t kind, uint64_t token, struct bytes payload) {
    uint8_t *at = log_claim(log, term, kind, token, payload.size);
    if (at && payload.size) memcpy(at, payload.data, payload.size);
    return at != nullptr;
}

void log_cut(struct log *log, uint64_t index) {
    assert(index >= log->first && index <= log->last);
    log->bytes_head = log_item(log, index)->offset;
    log->last = index - 1;
}

void log_compact(struct log *log, uint64_t index) {
    if (index < log->first) return;
    assert(index <= log->last);
    log->base_term = log_term(log, index);
    log->base_index = index;
    log->first = index + 1;
}

uint64_t log_compacted_term(const struct log *log, uint64_t index) {
    if (index < log_reach(log)) return 0;
    return index == log->backlog->base_index ? log->backlog->base_term : backlog_entry(log->backlog, index).term;
}

uint64_t log_meeting_point(const struct log *log, uint64_t from, uint64_t term) {
    uint64_t index = from < log->last ? from : log->last, reach = log_reach(log);
    while (index > reach && log_term(log, index) > term) index--;
    /* Even that entry may be too new; what precedes it is in the snapshot only. */
    return index > 0 && index == reach && log_term(log, reach) > term ? index - 1 : index;
}
