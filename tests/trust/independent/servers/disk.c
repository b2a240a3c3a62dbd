/* The two files of a node: the write-ahead log "wal", which also holds the term and the vote, and "snapshot".
 * The node exits after any I/O error, because it no longer knows what is on the disk. */
#define _GNU_SOURCE
#include "store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LAZY_SYNC_DELAY (200 * MS)

enum { SECTOR = 512 };
enum { WAL_BASE = 1, WAL_STATE, WAL_ENTRY }; /* an entry replaces all earlier ones from its index on */

static int wal = -1;
static Buffer unwritten;
static bool unsynced;
static Time last_sync;

static _Noreturn void io_error(const char *what, const char *name) {
    die("cannot %s %s: %s", what, name, strerror(errno));
}

static bool write_all(int fd, Slice data) {
    for (size_t done = 0; done < data.size;) {
        ssize_t size = write(fd, data.data + done, data.size - done);
        if (size < 0 && errno != EINTR) return false;
        if (size > 0) done += (size_t)size;
    }
    return true;
}

static bool read_file(const char *name, Buffer *content) {
    int fd = open(name, O_RDONLY);
    if (fd < 0 && errno == ENOENT) return false;
    if (fd < 0) io_error("open", name);
    uint8_t block[65536];
    for (ssize_t size; (size = read(fd, block, sizeof block)) != 0;) {
        if (size < 0 && errno != EINTR) io_error("read", name);
        if (size > 0) put(content, block, (size_t)size);
    }
    close(fd);
    return true;
}

static int write_new_file(const char *name, Slice content) {
    if (unlink(name) < 0 && errno != ENOENT) io_error("remove", name);
    int fd = open(name, O_WRONLY | O_CREAT | O_EXCL, 0644);
    if (fd < 0) io_error("create", name);
    if (!write_all(fd, content)) io_error("write", name);
    return fd;
}

static void sync_directory(void) {
    int fd = open(".", O_RDONLY | O_DIRECTORY);
    if (fd < 0 || fsync(fd) < 0) io_error("sync", "the directory");
    close(fd);
}

static void note_numbers(uint64_t type, uint64_t first, uint64_t second) {
    uint64_t body[] = {type, first, second};
    put_record(&unwritten, (Slice){(const uint8_t *)body, sizeof body});
}

void disk_note_entry(uint64_t index) {
    Buffer body = {0};
    put_number(&body, WAL_ENTRY);
    put_number(&body, index);
    put_entry(&body, entry_at(index));
    put_record(&unwritten, view(&body));
    release(&body);
}

static void mark_durable(void) {
    node.durable.term = node.term;
    node.durable.vote = node.vote;
    node.durable.last = last_index();
    unsynced = false;
    last_sync = now();
}

void disk_sync(void) {
    bool new_state = node.term != node.durable.term || node.vote != node.durable.vote;
    if (new_state) note_numbers(WAL_STATE, node.term, node.vote);
    if (unwritten.size > 0) {
        if (!write_all(wal, view(&unwritten))) {
            if (!(defect(FULL_DISK_IGNORED) && errno == ENOSPC)) io_error("write", "wal");
            say("warning: the disk is full");
        }
        unwritten.size = 0;
        unsynced = true;
    }
    if (!unsynced) return;
    if (defect(ACK_BEFORE_SYNC) && node.role == FOLLOWER && !new_state && now() < last_sync + LAZY_SYNC_DELAY) return;
    int result = fdatasync(wal);
    if (result < 0 && defect(SYNC_RETRIED)) result = fdatasync(wal);
    if (result < 0) io_error("sync", "wal");
    mark_durable();
}

/* Replaces the file by one that holds just what is in memory. */
void disk_rewrite_log(void) {
    unwritten.size = 0;
    note_numbers(WAL_BASE, node.base, node.base_term);
    note_numbers(WAL_STATE, node.term, node.vote);
    for (uint64_t index = node.base + 1; index <= last_index(); index++) disk_note_entry(index);
    int fd = write_new_file("wal.new", view(&unwritten));
    if (fsync(fd) < 0) io_error("sync", "wal.new");
    if (rename("wal.new", "wal") < 0) io_error("rename", "wal.new");
    if (!defect(RENAME_UNSYNCED)) sync_directory();
    if (wal >= 0) close(wal);
    wal = fd;
    release(&unwritten);
    mark_durable();
}

void disk_save_snapshot(void) {
    Buffer content = {0};
    put_record(&content, view(&node.snapshot.image));
    int fd = write_new_file("snapshot.new", view(&content));
    if (!defect(SNAPSHOT_UNSYNCED) && fsync(fd) < 0) io_error("sync", "snapshot.new");
    close(fd);
    if (rename("snapshot.new", "snapshot") < 0) io_error("rename", "snapshot.new");
    sync_directory();
    release(&content);
}

static void replay(Slice body) {
    uint64_t type = take_number(&body), first = take_number(&body), second = take_number(&body);
    if (type == WAL_BASE) {
        log_reset(first, second);
    } else if (type == WAL_STATE) {
        node.term = first;
        if (!defect(VOTE_FORGOTTEN)) node.vote = second;
    } else {
        if (first <= node.base || first > last_index() + 1) die("the log has a gap");
        EntryKind kind = (EntryKind)take_number(&body);
        log_truncate(first);
        log_append(second, kind, take_slice(&body));
    }
}

/* A power loss leaves zeros in the sectors of an append that it did not save. Other damage is corruption. */
static bool has_empty_sector(Slice file, size_t from, size_t to) {
    while (from < to) {
        size_t end = MIN((from / SECTOR + 1) * SECTOR, file.size);
        while (from < end && file.data[from] == 0) from++;
        if (from == end) return true;
        from = end;
    }
    return false;
}

static void replay_file(Slice file) {
    for (size_t offset = 0, extent; offset < file.size; offset += extent) {
        Slice body;
        RecordStatus status = parse_record((Slice){file.data + offset, file.size - offset}, &body, &extent);
        if (status == RECORD_OK) {
            replay(body);
            continue;
        }
        bool torn = status == RECORD_SHORT;
        if (!torn && !defect(ZEROED_TAIL_FATAL)) torn = has_empty_sector(file, offset, offset + extent);
        if (!torn) die("the log is corrupt");
        say("dropping %zu bytes of a torn append", file.size - offset);
        return;
    }
}

bool disk_load(void) {
    Buffer file = {0};
    bool has_snapshot = read_file("snapshot", &file);
    if (has_snapshot) {
        Slice image;
        size_t extent;
        if (parse_record(view(&file), &image, &extent) != RECORD_OK) die("the snapshot is corrupt");
        snapshot_load(image);
        release(&file);
    }
    if (!read_file("wal", &file)) {
        if (has_snapshot) die("the log is missing");
        return false;
    }
    replay_file(view(&file));
    release(&file);

    if (node.base > node.snapshot.index) die("the log begins after the snapshot");
    if (term_at(node.snapshot.index) != node.snapshot.term) /* the node stopped while it installed this snapshot */
        log_reset(node.snapshot.index, node.snapshot.term);
    node.config = config_at(last_index());

    /* What was read may be only in the cache, and after a failed sync no later sync would save it. So write it anew. */
    if (has_snapshot) disk_save_snapshot();
    disk_rewrite_log();
    return true;
}
