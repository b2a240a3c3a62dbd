/* The instances in memory: one ring for each leader, and an area for commands. Commands are stored in order of arrival,
 * each prefixed with its owner's slot, and compacted when the area is full. A restart rebuilds all this from the
 * records. */
#include "targets/protocols/epaxos/epaxos_internal.h"

enum { COMMAND_HEADER = 8 }; /* slot and size */

static uint32_t stored_size(size_t size) {
    return COMMAND_HEADER + (uint32_t)((size + 7) & ~(size_t)7);
}

static uint32_t row_size(const struct config *c) {
    uint32_t size = c->limits.log_entries_max;
    while (size * c->nodes > c->limits.log_entries_max) size /= 2;
    return size;
}

static size_t slots(const struct config *c) {
    return (size_t)row_size(c) * c->nodes;
}

size_t epaxos_log_memory(const struct config *c) {
    size_t each = sizeof(struct instance) + sizeof(struct frame) + sizeof(uint32_t);
    return slots(c) * each + BUCKETS * sizeof(struct touched) + epaxos_header_bytes_max(c) + c->limits.log_bytes_max +
           96;
}

static uint8_t *take(uint8_t **memory, size_t size) {
    uint8_t *at = *memory;
    *memory += (size + 15) & ~(size_t)15;
    return at;
}

void epaxos_log_init(struct epaxos *e, uint8_t *memory) {
    size_t count = slots(&e->c);
    e->row_size = row_size(&e->c);
    e->instances = (struct instance *)(void *)take(&memory, count * sizeof *e->instances);
    e->touched = (struct touched *)(void *)take(&memory, BUCKETS * sizeof *e->touched);
    e->frames = (struct frame *)(void *)take(&memory, count * sizeof *e->frames);
    e->component = (uint32_t *)(void *)take(&memory, count * sizeof *e->component);
    e->incoming = take(&memory, epaxos_header_bytes_max(&e->c));
    e->commands = memory;
    e->commands_capacity = e->c.limits.log_bytes_max & ~7u;
    memset(e->touched, 0, BUCKETS * sizeof *e->touched);
    for (uint8_t r = 0; r < e->c.nodes; r++) e->rows[r].base = 1;
    e->open = e->waiting = (struct list){.first = NO_SLOT, .last = NO_SLOT};
}

void epaxos_enlist(struct epaxos *e, struct list *l, struct instance *i) {
    uint32_t slot = epaxos_slot(e, i->id);
    i->list_next = NO_SLOT;
    i->list_previous = l->last;
    *(l->last == NO_SLOT ? &l->first : &e->instances[l->last].list_next) = slot;
    l->last = slot;
    l->count++;
}

void epaxos_delist(struct epaxos *e, struct list *l, struct instance *i) {
    uint32_t next = i->list_next, previous = i->list_previous;
    *(previous == NO_SLOT ? &l->first : &e->instances[previous].list_next) = next;
    *(next == NO_SLOT ? &l->last : &e->instances[next].list_previous) = previous;
    l->count--;
}

struct instance *epaxos_get(const struct epaxos *e, struct epaxos_id id) {
    const struct row *row = &e->rows[id.replica];
    return id.number < row->base || id.number > row->high ? nullptr : &e->instances[epaxos_slot(e, id)];
}

/* An instance in a snapshot may be dropped, since lagging replicas and restarts can use the snapshot. But
 * one that is being installed may lack it. */
static bool may_drop(const struct epaxos *e, uint8_t replica) {
    return !e->installing && e->rows[replica].base <= e->snapshot_frontier[replica];
}

static bool is_executed_everywhere(const struct epaxos *e, uint8_t replica) {
    for (uint8_t q = 0; q < e->c.nodes; q++)
        if (q != e->c.self && e->peer_frontier[q][replica] < e->rows[replica].base) return false;
    return true;
}

void epaxos_forget(struct epaxos *e, struct instance *i) {
    if (i->has_command) e->commands_live -= stored_size(i->command_size);
    i->has_command = false;
}

static void drop_first(struct epaxos *e, uint8_t replica) {
    struct row *row = &e->rows[replica];
    if (row->base <= row->high) epaxos_forget(e, epaxos_get(e, (struct epaxos_id){replica, row->base}));
    row->base++;
}

struct instance *epaxos_open(struct epaxos *e, struct epaxos_id id) {
    struct row *row = &e->rows[id.replica];
    if (id.number < row->base) return nullptr;
    while (id.number - row->base >= e->row_size) {
        if (!may_drop(e, id.replica)) {
            e->lacks_room |= id.number <= row->frontier + (uint64_t)e->row_size;
            return nullptr;
        }
        drop_first(e, id.replica);
    }
    while (row->high < id.number) {
        struct epaxos_id next = {id.replica, ++row->high};
        struct instance *i = &e->instances[epaxos_slot(e, next)];
        memset(i, 0, offsetof(struct instance, p));
        i->p.phase = PHASE_IDLE;
        i->sending.name = i->sending.sent_to = i->sending.repeated_to = 0;
        i->id = next;
        i->entry_kind = ENTRY_COMMAND;
        epaxos_enlist(e, &e->open, i);
        epaxos_set_due(e, i);
    }
    return &e->instances[epaxos_slot(e, id)];
}

struct bytes epaxos_command(const struct epaxos *e, const struct instance *i) {
    assert(!i->has_command || i->command_offset + i->command_size <= e->commands_used);
    return i->has_command ? bytes_of(e->commands + i->command_offset, i->command_size) : bytes_of(nullptr, 0);
}

bool epaxos_has_room(const struct epaxos *e, size_t size) {
    return stored_size(size) <= e->commands_capacity - e->commands_used;
}

/* Stores the leader's command. An instance has only one command, whichever replica reports it. */
bool epaxos_keep_command(struct epaxos *e, struct instance *i, struct bytes command) {
    if (i->has_command) return true;
    if (command.size == 0 || !epaxos_has_room(e, command.size)) return false;
    uint32_t slot = epaxos_slot(e, i->id), size = (uint32_t)command.size;
    uint8_t *at = e->commands + e->commands_used;
    memcpy(at, &slot, sizeof slot);
    memcpy(at + sizeof slot, &size, sizeof size);
    memcpy(at + COMMAND_HEADER, command.data, command.size);
    i->command_offset = e->commands_used + COMMAND_HEADER;
    i->command_size = size;
    i->has_command = true;
    e->commands_used += stored_size(size);
    e->commands_live += stored_size(size);
    struct footprint keys[FOOTPRINT_MAX];
    i->keys_count = e->c.footprint(command, keys);
    assert(i->keys_count <= FOOTPRINT_MAX);
    memcpy(i->keys, keys, (i->keys_count < KEYS_INLINE ? i->keys_count : KEYS_INLINE) * sizeof keys[0]);
    return true;
}

static void compact_commands(struct epaxos *e) {
    uint32_t to = 0;
    for (uint32_t from = 0; from < e->commands_used;) {
        uint32_t slot, size;
        memcpy(&slot, e->commands + from, sizeof slot);
        memcpy(&size, e->commands + from + sizeof slot, sizeof size);
        uint32_t stored = stored_size(size);
        struct instance *i = &e->instances[slot];
        if (i->has_command && i->command_offset == from + COMMAND_HEADER) {
            memmove(e->commands + to, e->commands + from, stored);
            i->command_offset = to + COMMAND_HEADER;
            to += stored;
        }
        from += stored;
    }
    e->commands_used = to;
}

/* The eighths of the area for commands that must be in use before the first instance of a row is dropped. The fewer
 * replicas can do without it, the longer it stays.
 *
 * Only an instance in a snapshot is dropped:
 *
 * - when 1/4 of the area is in use, if it is stable and all replicas have executed it;
 * - when 3/8 are in use, if it is stable;
 * - in any case when 3/4 are in use, or when its row is full (epaxos_open). A full row means that the instance is
 *   stable at its leader.
 *
 * The argument in stability.c does not cover the last case, nor instances that a replica knows only through a snapshot
 * that it has received. If two replicas do end up with snapshots that neither can use, they wait for a replica that has
 * both sets of commands. */
static uint32_t eighths_to_drop(const struct epaxos *e, uint8_t replica) {
    if (e->rows[replica].base > e->rows[replica].stable) return 6;
    return is_executed_everywhere(e, replica) ? 2 : 3;
}

void epaxos_tidy(struct epaxos *e) {
    uint32_t eighth = e->commands_capacity / 8;
    for (uint8_t r = 0; r < e->c.nodes && e->commands_live > 2 * eighth; r++)
        while (may_drop(e, r) && e->commands_live > eighths_to_drop(e, r) * eighth) drop_first(e, r);
    if (!epaxos_has_room(e, 2 * (size_t)e->c.limits.message_bytes_max)) compact_commands(e);
}

/* The log on disk is a redo log. Whenever an instance changes, the replica writes a record with everything about this
 * instance that must survive a crash. The latest record of an instance replaces the earlier ones. A replica answers a
 * message only when the record behind its answer is durable.
 *
 * In Figure 3 of OPODIS'25, crashed replicas never return. Here they do. That this is safe is argued, not proved: a
 * replica that returns still knows all that it has answered. For leaders, see commit_decide in commit.c and
 * recover_own_instances in epaxos.c. test_epaxos and the simulator test it. */
void epaxos_record(struct epaxos *e, struct instance *i, struct effects *fx) {
    struct epaxos_record r = {.id = i->id,
                              .status = i->status,
                              .entry_kind = i->entry_kind,
                              .original = i->original,
                              .fast = i->fast,
                              .has_command = i->has_command,
                              .knows_leader = i->knows_leader,
                              .promised = PLANTED_BUG(e, records_no_promise) ? i->accepted : i->promised,
                              .accepted = i->accepted,
                              .at = i->at,
                              .command = epaxos_command(e, i)};
    memcpy(r.leader_deps, i->leader_deps, sizeof r.leader_deps);
    struct writer w = effects_scratch(fx);
    w.size = epaxos_record_encode(&r, e->c.nodes, w.data, w.capacity);
    i->record_index = ++e->log_last;
    i->written = effect_append(i->record_index, 1, ENTRY_RECORD, effects_keep(&w, fx), fx);
}

void epaxos_record_lazily(struct epaxos *e, struct instance *i, struct effects *fx) {
    epaxos_record(e, i, fx);
    fx->items[fx->count - 1].lazy = true;
}

void epaxos_restore_record(struct epaxos *e, const struct epaxos_record *r, bool in_snapshot, uint64_t index) {
    struct instance *i = epaxos_get(e, r->id);
    if (!i) return;
    /* Executed commands are kept for other replicas while there is plenty of room. */
    bool keep = !in_snapshot || e->commands_live < e->commands_capacity / 2;
    if (r->has_command && keep && !epaxos_keep_command(e, i, r->command)) assert(in_snapshot);
    if (i->record_index > index) return;
    bool executed = i->status == EPAXOS_EXECUTED;
    i->status = executed ? EPAXOS_EXECUTED : r->status == EPAXOS_EXECUTED ? EPAXOS_COMMITTED : r->status;
    i->entry_kind = r->entry_kind;
    i->original = r->original;
    i->fast = r->fast;
    i->knows_leader = r->knows_leader;
    i->promised = r->promised;
    i->accepted = r->accepted;
    i->at = r->at;
    memcpy(i->leader_deps, r->leader_deps, sizeof i->leader_deps);
    i->record_index = index;
}
