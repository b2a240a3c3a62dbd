/* A protocol trusts the log that it starts from, so this file reads the log first.
 *
 * A directory of release 0.6.0 or earlier does not say which protocol wrote it, and neither does a restored backup. But
 * the protocols differ in their entries and in the size of their meta block. Only Raft and chain replication write the
 * same log. */
#include "targets/node/stored_log.h"

#include "targets/node/catalogue.h"
#include "targets/node/replica.h"
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/wal/wal.h"

static size_t message_bytes_of(const struct protocol *p, const struct entry *e, uint8_t nodes) {
    if (p->log_format->message_bytes) return p->log_format->message_bytes(e, nodes);
    return e->kind == ENTRY_RECORD ? 0 : e->payload.size + COMMAND_OVERHEAD_BYTES;
}

static bool may_be_epaxos(const struct wal_recovered *log, uint8_t nodes) {
    struct epaxos_header header;
    struct reader r = {.data = log->snapshot.data, .size = log->snapshot.size};
    if (log->meta_size || (log->snapshot_index && !epaxos_header_decode(read_bytes(&r), nodes, &header))) return false;
    for (size_t i = 0; i < log->entries_count; i++)
        if (!message_bytes_of(&epaxos_protocol, &log->entries[i], nodes)) return false;
    return true;
}

/* EPaxos writes no meta block, and its records can pass for those of slots. But its own format is strict, so a log
 * that has it is no other protocol's. */
static bool fits_layout(const struct protocol *p, const struct wal_recovered *log, uint8_t nodes) {
    const struct log_format *f = p->log_format;
    if (p == &epaxos_protocol) return may_be_epaxos(log, nodes);
    if (log->meta_size) return log->meta_size == f->meta_bytes[0] || log->meta_size == f->meta_bytes[1];
    if (!log->entries_count && !log->snapshot_index) return true;
    for (uint8_t count = 1; count <= MEMBERS_MAX; count++)
        if (may_be_epaxos(log, count)) return false;
    return true;
}

/* Returns the least --message-bytes for the whole log, or 0 if a cluster of this kind cannot have written it. */
static size_t message_bytes_for(const struct protocol *p, const struct wal_recovered *log, uint8_t nodes) {
    size_t most = 1;
    if (!fits_layout(p, log, nodes)) return 0;
    for (size_t i = 0; i < log->entries_count; i++) {
        size_t size = message_bytes_of(p, &log->entries[i], nodes);
        if (!size) return 0;
        if (size > most) most = size;
    }
    return most;
}

static int name_writer(const struct protocol *own, const struct wal_recovered *log, struct error *e) {
    char names[128] = "";
    const struct protocol *p;
    for (size_t i = 0; (p = protocol_at(i)); i++) {
        if (!p->log_format) continue;
        uint8_t nodes = 1;
        while (nodes <= MEMBERS_MAX && !message_bytes_for(p, log, nodes)) nodes++;
        if (nodes > MEMBERS_MAX) continue;
        if (p == own)
            return error_set(e, "was written with %u address%s in --peers; start the node as before", nodes,
                             nodes == 1 ? "" : "es");
        string_append(names, sizeof names, "%s%s", *names ? " or " : "", p->name);
    }
    if (!*names) return error_set(e, "has a log that %s cannot read; start the node as before", own->name);
    return error_set(e, "has a log of %s, not of %s; start the node with its earlier --protocol", names, own->name);
}

static int check_log(const struct protocol *p, const struct config *c, const struct wal_recovered *log,
                     struct error *e) {
    size_t message_bytes = message_bytes_for(p, log, c->nodes);
    if (!message_bytes) return name_writer(p, log, e);
    if (message_bytes > c->limits.message_bytes_max)
        return error_set(e,
                         "has an entry that is too large for --message-bytes %u, so the node could not pass it on; "
                         "start the node with --message-bytes %zu or more",
                         c->limits.message_bytes_max, message_bytes);
    return p->log_format->check_meta ? p->log_format->check_meta(c, bytes_of(log->meta, log->meta_size), e) : 0;
}

/* A leader of Raft begins each term with an empty entry. */
static bool is_used(const struct wal_recovered *log) {
    for (size_t i = 0; i < log->entries_count; i++)
        if (log->entries[i].kind != ENTRY_NOOP) return true;
    return log->snapshot_index;
}

enum stored_log stored_log_check(struct disk *disk, const struct protocol *p, const struct config *c, struct error *e) {
    struct wal *wal;
    struct wal_recovered log;
    struct wal_options options = {.pending_snapshots_max = REPLICA_PENDING_SNAPSHOTS_MAX, .only_reads = true};
    if (wal_open(disk, options, &wal, &log, e) != WAL_OK) return STORED_LOG_UNREADABLE;

    enum stored_log found = !log.has_files ? STORED_LOG_MISSING : is_used(&log) ? STORED_LOG_FITS : STORED_LOG_UNUSED;
    if (p->log_format && check_log(p, c, &log, e)) found = STORED_LOG_DIFFERS;
    wal_recovered_free(&log);
    wal_close(wal);
    return found;
}
