/* The replicated log in memory, and the memberships that it holds. */
#include "store.h"

#include <assert.h>
#include <string.h>

static Entry *entries;
static size_t count, capacity;

uint64_t last_index(void) {
    return node.base + count;
}

const Entry *entry_at(uint64_t index) {
    assert(index > node.base && index <= last_index());
    return &entries[index - node.base - 1];
}

uint64_t term_at(uint64_t index) {
    if (index < node.base || index > last_index()) return 0;
    return index == node.base ? node.base_term : entry_at(index)->term;
}

void log_append(uint64_t term, EntryKind kind, Slice data) {
    if (count == capacity) {
        capacity = MAX(2 * capacity, 64);
        entries = reallocate(entries, capacity * sizeof *entries);
    }
    entries[count] = (Entry){.term = term, .kind = kind};
    put(&entries[count++].data, data.data, data.size);
    if (kind == ENTRY_CONFIG) node.config = take_config(&data);
}

void log_truncate(uint64_t from) {
    assert(from > node.base);
    while (last_index() >= from) release(&entries[--count].data);
    node.durable.last = MIN(node.durable.last, last_index());
}

void log_compact(uint64_t upto) {
    if (upto <= node.base) return;
    size_t dropped = upto - node.base;
    node.base_term = entry_at(upto)->term;
    node.base = upto;
    for (size_t i = 0; i < dropped; i++) release(&entries[i].data);
    count -= dropped;
    memmove(entries, entries + dropped, count * sizeof *entries);
}

void log_reset(uint64_t base, uint64_t base_term) {
    log_truncate(node.base + 1);
    node.base = base;
    node.base_term = base_term;
}

void put_entry(Buffer *buffer, const Entry *entry) {
    put_number(buffer, entry->term);
    put_number(buffer, entry->kind);
    put_slice(buffer, view(&entry->data));
}

void put_config(Buffer *buffer, const Config *config) {
    put_number(buffer, config->index);
    put_number(buffer, config->count);
    for (size_t i = 0; i < config->count; i++) {
        put_number(buffer, config->members[i].id);
        put_number(buffer, config->members[i].address);
        put_number(buffer, config->members[i].voter);
    }
}

Config take_config(Slice *slice) {
    Config config = {.index = take_number(slice)};
    config.count = take_number(slice);
    assert(config.count <= MAX_MEMBERS);
    for (size_t i = 0; i < config.count; i++) {
        config.members[i].id = take_number(slice);
        config.members[i].address = (uint32_t)take_number(slice);
        config.members[i].voter = take_number(slice);
    }
    return config;
}

/* The membership in force at an index, which must not be below the snapshot's. */
Config config_at(uint64_t index) {
    for (index = MIN(index, last_index()); index > node.snapshot.index; index--) {
        if (entry_at(index)->kind != ENTRY_CONFIG) continue;
        Slice data = view(&entry_at(index)->data);
        return take_config(&data);
    }
    return node.snapshot.config;
}

Member *find_member(Config *config, Id id) {
    for (size_t i = 0; i < config->count; i++)
        if (config->members[i].id == id) return &config->members[i];
    return NULL;
}

bool is_voter(Config *config, Id id) {
    const Member *member = find_member(config, id);
    return member && member->voter;
}

size_t quorum(void) {
    size_t voters = 0;
    for (size_t i = 0; i < node.config.count; i++) voters += node.config.members[i].voter;
    return voters / 2 + 1;
}
