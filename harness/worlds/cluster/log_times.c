/* Gives each line of the nodes' logs the time at which it appeared; see history/logs.h. In simulated time that is
 * exact, because harrow looks after each step. This reader is separate from that of inside.c, so that a run finds the
 * same failures at the same times whether or not it is stored. */
#include "harness/worlds/cluster/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/text.h"
#include "history/logs.h"

#define POLL_NS (5 * NS_PER_MS) /* in real time */
#define CUT_MARK "\u2026"

struct log_times {
    FILE *out; /* NULL if the run has no folder */
    struct log_reader {
        int fd; /* -1 until the log exists */
        struct buffer line;
    } readers[NODES_MAX][PROGRAMS_MAX];
};

int log_times_open(struct cluster *c, struct error *e) {
    if (!c->config.output.folder && !c->world.caller.observers.on_log_line) return 0;
    struct log_times *t = c->log_times = xcalloc(1, sizeof *t);
    for (size_t node = 0; node < NODES_MAX; node++)
        for (size_t program = 0; program < PROGRAMS_MAX; program++) t->readers[node][program].fd = -1;
    if (c->config.output.folder) {
        char *path = xformat("%s/" LOGS_FILE, c->config.output.folder);
        t->out = fopen(path, "we");
        free(path);
        if (!t->out)
            return error_set(e, "cannot write " LOGS_FILE " in %s: %s", c->config.output.folder, strerror(errno));
    }
    log_times_on_timer(c);
    return 0;
}

/* Passes a line on, and empties `text`. */
static void emit_line(struct cluster *c, uint8_t node, const char *program, struct buffer *text, uint64_t time_ns) {
    if (text->size && text->data[text->size - 1] == '\r') text->size--;
    if (text->size == 0) return;
    if (text->size > LOG_LINE_BYTES_MAX) {
        text->size = LOG_LINE_BYTES_MAX;
        buffer_append(text, CUT_MARK, strlen(CUT_MARK));
    }
    buffer_append(text, "", 1);
    const struct log_line line = {time_ns, node, program, (const char *)text->data};
    if (c->log_times->out) log_line_write(c->log_times->out, &line);
    const struct world_observers *o = &c->world.caller.observers;
    if (o->on_log_line) o->on_log_line(o->log_ctx, &line);
    text->size = 0;
}

static void end_line(struct cluster *c, uint8_t node, uint8_t program, uint64_t time_ns) {
    emit_line(c, node, program ? c->node[node].program[program].name : "", &c->log_times->readers[node][program].line,
              time_ns);
}

void log_times_add(struct cluster *c, uint8_t node, const char *program, struct buffer *text) {
    emit_line(c, node, program, text, world_now_ns(&c->world));
}

static void read_log(struct cluster *c, uint8_t node, uint8_t program, uint64_t time_ns) {
    struct log_reader *r = &c->log_times->readers[node][program];
    const char *path = c->host->node[node].log[program].path;
    char block[1 << 14];
    if (r->fd < 0 && path) r->fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    for (ssize_t got = sizeof block; r->fd >= 0 && got == sizeof block;) {
        got = read(r->fd, block, sizeof block);
        for (ssize_t i = 0; i < got; i++) {
            if (block[i] == '\n')
                end_line(c, node, program, time_ns);
            else if ((block[i] || r->line.size) && r->line.size <= LOG_LINE_BYTES_MAX) /* skips a hole in the file */
                buffer_append(&r->line, block[i] ? &block[i] : ESCAPED_NUL, block[i] ? 1 : strlen(ESCAPED_NUL));
        }
    }
}

void log_times_read_node(struct cluster *c, uint8_t node, uint64_t time_ns) {
    for (uint8_t program = 0; c->log_times && program < PROGRAMS_MAX; program++) read_log(c, node, program, time_ns);
}

void log_times_read(struct cluster *c) {
    for (uint8_t node = 0; c->log_times && node < c->config.nodes; node++)
        if (node_of_pod(c, node) == node) log_times_read_node(c, node, world_now_ns(&c->world));
}

void log_times_on_timer(struct cluster *c) {
    if (!c->host->real_time || !c->log_times) return;
    log_times_read(c);
    if (c->log_times->out) fflush(c->log_times->out);
    cluster_set_timer(c, host_now_ns(c) + POLL_NS, TIMER_LOG_TIMES, 0);
}

void log_times_close(struct cluster *c) {
    struct log_times *t = c->log_times;
    if (!t) return;
    log_times_read(c);
    for (uint8_t node = 0; node < NODES_MAX; node++) {
        for (uint8_t program = 0; program < PROGRAMS_MAX; program++) {
            end_line(c, node, program, world_now_ns(&c->world));
            buffer_free(&t->readers[node][program].line);
            if (t->readers[node][program].fd >= 0) close(t->readers[node][program].fd);
        }
    }
    if (t->out) fclose(t->out);
    free(t);
    c->log_times = nullptr;
}
