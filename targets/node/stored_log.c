/* A protocol trusts the log that it starts from, so this file reads the log first.
 *
 * A directory of release 0.6.0 or earlier does not say which protocol wrote it, and neither does a restored backup. But
 * the protocols differ in their entries and in the size of their meta block. Only Raft and chain replication write the
 * same log. */
#include "targets/node/stored_log.h"

#include "targets/node/replica.h"
#include "targets/protocols/epaxos/epaxos.h"
#include "targets/protocols/paxos/paxos.h"
#include "targets/protocols/pbft/pbft.h"
#include "targets/protocols/slots.h"
#include "targets/protocols/vr/vr.h"
#include "targets/wal/wal.h"

enum { PAXOS_FRAME_BYTES = 96 }; /* a value of Basic Paxos is a batch, which may fill the rest of a message */

/* Each of these returns the least --message-bytes with which a node can send the entry, or 0 if the entry is not one of
 * its protocol. */
static size_t plain_entry(const struct entry *e, uint8_t nodes) {
    return e->kind == ENTRY_RECORD ? 0 : e->payload.size + ENTRY_FRAME_BYTES;
}

static size_t multipaxos_entry(const struct entry *e, uint8_t nodes) {
    struct slot_record r;
    bool is_own = slot_record_decode(e, &r) && (r.type == RECORD_ACCEPTED || r.type == RECORD_FOUND);
    return is_own ? r.value.size + ENTRY_FRAME_BYTES : 0;
}

static size_t paxos_entry(const struct entry *e, uint8_t nodes) {
    struct slot_record r;
    bool is_own = slot_record_decode(e, &r) && (r.type == RECORD_PROMISED || paxos_value_is_valid(r.kind, r.value));
    return is_own ? r.value.size + PAXOS_FRAME_BYTES : 0;
}

static size_t epaxos_entry(const struct entry *e, uint8_t nodes) {
    struct epaxos_record r;
    bool is_own = e->kind == ENTRY_RECORD && epaxos_record_decode(e->payload, nodes, &r);
    return is_own ? r.command.size + ENTRY_FRAME_BYTES : 0;
}

static size_t pbft_entry(const struct entry *e, uint8_t nodes) {
    struct pbft_record r;
    bool is_own = e->kind == ENTRY_RECORD && pbft_record_decode(e->payload, &r);
    return is_own ? r.batch.size + ENTRY_FRAME_BYTES - sizeof(uint32_t) : 0; /* a batch adds a size to its command */
}

static const struct log_format {
    const char *protocol;
    size_t (*entry)(const struct entry *e, uint8_t nodes);
    size_t meta_bytes[2]; /* the sizes of its meta block, once it has written one */
} formats[] = {{"raft", plain_entry, {9}},
               {"chain", plain_entry, {9}},
               {"vr", plain_entry, {sizeof(struct vr_meta)}},
               {"zab", plain_entry, {17}},
               {"multipaxos", multipaxos_entry, {8, 16}},
               {"paxos", paxos_entry, {8}},
               {"epaxos", epaxos_entry},
               {"pbft", pbft_entry, {sizeof(struct pbft_meta)}}};
#define EACH_FORMAT(f) for (const struct log_format *f = formats; f < formats + sizeof formats / sizeof *formats; f++)

static bool may_be_epaxos(const struct wal_recovered *log, uint8_t nodes) {
    struct epaxos_header header;
    struct reader r = {.data = log->snapshot.data, .size = log->snapshot.size};
    if (log->meta_size || (log->snapshot_index && !epaxos_header_decode(read_bytes(&r), nodes, &header))) return false;
    for (size_t i = 0; i < log->entries_count; i++)
        if (!epaxos_entry(&log->entries[i], nodes)) return false;
    return true;
}

/* EPaxos writes no meta block, and its records can pass for those of slots. But its own format is strict, so a log
 * that has it is no other protocol's. */
static bool fits_layout(const struct log_format *f, const struct wal_recovered *log, uint8_t nodes) {
    if (f->entry == epaxos_entry) return may_be_epaxos(log, nodes);
    if (log->meta_size) return log->meta_size == f->meta_bytes[0] || log->meta_size == f->meta_bytes[1];
    if (!log->entries_count && !log->snapshot_index) return true;
    for (uint8_t count = 1; count <= MEMBERS_MAX; count++)
        if (may_be_epaxos(log, count)) return false;
    return true;
}

/* Returns the least --message-bytes for the whole log, or 0 if a cluster of this kind cannot have written it. */
static size_t message_bytes_for(const struct log_format *f, const struct wal_recovered *log, uint8_t nodes) {
    size_t most = 1;
    if (!fits_layout(f, log, nodes)) return 0;
    for (size_t i = 0; i < log->entries_count; i++) {
        size_t size = f->entry(&log->entries[i], nodes);
        if (!size) return 0;
        if (size > most) most = size;
    }
    return most;
}

static int name_writer(const struct log_format *own, const struct wal_recovered *log, struct error *e) {
    char names[128] = "";
    EACH_FORMAT(f) {
        uint8_t nodes = 1;
        while (nodes <= MEMBERS_MAX && !message_bytes_for(f, log, nodes)) nodes++;
        if (nodes > MEMBERS_MAX) continue;
        if (f == own)
            return error_set(e, "was written with %u address%s in --peers; start the node as before", nodes,
                             nodes == 1 ? "" : "es");
        string_append(names, sizeof names, "%s%s", *names ? " or " : "", f->protocol);
    }
    if (!*names) return error_set(e, "has a log that %s cannot read; start the node as before", own->protocol);
    return error_set(e, "has a log of %s, not of %s; start the node with its earlier --protocol", names, own->protocol);
}

static int check_settings(const struct protocol *p, const struct config *c, struct bytes meta, struct error *e) {
    if (p == &vr_protocol) {
        struct vr_meta stored = vr_meta_read(meta);
        if (c->settings[VR_SETTING_DISK] == VR_DISK_NONE ? stored.view : stored.starts)
            return error_set(e, "was written with --protocol %s; start the node with that",
                             stored.view ? "vr" : "vr:disk=none");
    }
    if (p == &pbft_protocol && meta.size) {
        struct pbft_meta stored;
        memcpy(&stored, meta.data, sizeof stored);
        if (stored.period != (c->snapshot_entries < PBFT_PERIOD_MAX ? c->snapshot_entries : PBFT_PERIOD_MAX))
            return error_set(e, "has a checkpoint every %u entries; start the node with --snapshot-entries %u",
                             stored.period, stored.period);
    }
    return 0;
}

static int check_log(const struct log_format *f, const struct protocol *p, const struct config *c,
                     const struct wal_recovered *log, struct error *e) {
    size_t message_bytes = message_bytes_for(f, log, c->nodes);
    if (!message_bytes) return name_writer(f, log, e);
    if (message_bytes > c->limits.message_bytes_max)
        return error_set(e,
                         "has an entry that is too large for --message-bytes %u, so the node could not pass it on; "
                         "start the node with --message-bytes %zu or more",
                         c->limits.message_bytes_max, message_bytes);
    return check_settings(p, c, bytes_of(log->meta, log->meta_size), e);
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
    EACH_FORMAT(f)
    if (strcmp(f->protocol, p->name) == 0 && check_log(f, p, c, &log, e)) found = STORED_LOG_DIFFERS;
    wal_recovered_free(&log);
    wal_close(wal);
    return found;
}
