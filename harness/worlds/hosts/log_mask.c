/* Writes the output of programs to their logs, with secrets masked. It keeps the bytes that it has replaced until
 * harrow has matched their line, so that a secret changes neither a verdict nor the time of a fault. */
#include "harness/worlds/hosts/host.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/secrets.h"

struct log_mask {
    int file;
    pthread_mutex_t lock; /* in real time, the thread of the log's pipe writes */
    struct secret_stream stream;
    struct replaced_byte {
        off_t offset;
        uint8_t byte;
    } *replaced; /* a queue, ordered by offset */
    size_t first, count, capacity;
    bool is_matched; /* somebody calls log_mask_restore, which empties the queue */
};

struct log_mask *log_mask_new(int file) {
    if (!secrets_exist()) return nullptr;
    struct log_mask *m = xmalloc(sizeof *m);
    *m = (struct log_mask){file, PTHREAD_MUTEX_INITIALIZER};
    return m;
}

static int write_all(int file, struct bytes text) {
    for (size_t at = 0; at < text.size;) {
        ssize_t written = write(file, text.data + at, text.size - at);
        if (written <= 0) return written ? errno : ENOSPC;
        at += (size_t)written;
    }
    return 0;
}

static int write_masked(struct log_mask *m, struct bytes piece, bool is_end) {
    pthread_mutex_lock(&m->lock);
    struct bytes text = secret_stream_pass(&m->stream, piece, is_end);
    off_t start = text.size ? lseek(m->file, 0, SEEK_END) : 0;
    for (size_t i = 0; m->is_matched && i < text.size; i++) {
        uint8_t printed = secret_stream_plain(&m->stream, text).data[i];
        if (text.data[i] == printed) continue;
        QUEUE_ROOM(m->replaced, m->first, m->count, m->capacity);
        m->replaced[m->count++] = (struct replaced_byte){start + (off_t)i, printed};
    }
    int error = write_all(m->file, text);
    pthread_mutex_unlock(&m->lock);
    return error;
}

int log_mask_write(struct log_mask *m, int file, struct bytes text) {
    return m ? write_masked(m, text, false) : write_all(file, text);
}

void log_mask_end_line(struct log_mask *m) {
    if (m) write_masked(m, (struct bytes){}, true); /* machine_check notices a full disk */
}

void log_mask_keep_replaced(struct log_mask *m) {
    if (!m) return;
    pthread_mutex_lock(&m->lock);
    m->is_matched = true;
    pthread_mutex_unlock(&m->lock);
}

struct bytes log_mask_restore(struct log_mask *m, off_t offset, struct bytes line, struct buffer *copy) {
    if (!m) return line;
    pthread_mutex_lock(&m->lock);
    copy->size = 0;
    for (; m->first < m->count && m->replaced[m->first].offset < offset + (off_t)line.size; m->first++) {
        struct replaced_byte r = m->replaced[m->first];
        if (r.offset < offset) continue;
        if (!copy->size) buffer_append(copy, line.data, line.size);
        copy->data[r.offset - offset] = r.byte;
    }
    pthread_mutex_unlock(&m->lock);
    return copy->size ? bytes_of(copy->data, copy->size) : line;
}

void log_mask_free(struct log_mask *m) {
    if (!m) return;
    log_mask_end_line(m);
    secret_stream_free(&m->stream);
    free(m->replaced);
    free(m);
}
