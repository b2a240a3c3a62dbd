/* Describes how a node's process ended, with the last lines of its log. */
#include "harness/worlds/cluster/internal.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define TAIL_BYTES 4096
#define TAIL_LINES 3
#define LINE_BYTES_MAX 140

size_t read_log_tail(const char *log, uint64_t from, char *out, size_t size) {
    int fd = open(log, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    uint64_t end = (uint64_t)lseek(fd, 0, SEEK_END);
    if (end - from > size) from = end - size;
    ssize_t got = end > from ? pread(fd, out, (size_t)(end - from), (off_t)from) : 0;
    close(fd);
    return got > 0 ? (size_t)got : 0;
}

/* Joins the last lines of the log, shortened and oldest first; "" when there are none. Lines that begin with a blank
 * are left out: in the stack traces of most languages they are the frames, and the reason stands before them. */
void format_log_tail(const char *log, uint64_t from, char *out, size_t size) {
    char text[TAIL_BYTES];
    const size_t got = read_log_tail(log, from, text, sizeof text);
    size_t end = got, used = 0;
    size_t starts[TAIL_LINES], sizes[TAIL_LINES], count = 0;
    while (end > 0 && count < TAIL_LINES) {
        size_t start = end;
        while (start > 0 && text[start - 1] != '\n') start--;
        if (end > start && text[end - 1] == '\r') end--;
        if (end > start && text[start] != ' ' && text[start] != '\t') {
            starts[count] = start;
            sizes[count++] = end - start < LINE_BYTES_MAX ? end - start : LINE_BYTES_MAX;
        }
        end = start ? start - 1 : 0;
    }
    for (size_t i = 0; i < got; i++)
        if (text[i] < ' ' || text[i] > '~') text[i] = '?'; /* a log may contain bytes that are not text */
    *out = 0;
    for (size_t i = count; i-- > 0 && used < size;)
        used += (size_t)snprintf(out + used, size - used, "%s%.*s", used ? " | " : "", (int)sizes[i], text + starts[i]);
}

void describe_exit(struct cluster *c, uint8_t node, uint8_t program, int status, bool ordered) {
    struct node *n = &c->node[node];
    const struct node_program p = n->program[program];
    const char *log_path = c->host->node[node].log[program].path;
    char how[96], again[48] = "", tail[TAIL_LINES * (LINE_BYTES_MAX + 4)] = "";
    if (!ordered) format_log_tail(log_path, p.log_start, tail, sizeof tail);
    if (WIFEXITED(status))
        snprintf(how, sizeof how, "exited %s with status %d", ordered ? "on SIGTERM" : "by itself",
                 WEXITSTATUS(status));
    else
        snprintf(how, sizeof how, "died of signal %d (%s)%s", WTERMSIG(status), strsignal(WTERMSIG(status)),
                 ordered ? "" : ", which harrow did not send");
    if (!ordered && p.restarts == 1) snprintf(again, sizeof again, ", and again when it was restarted");
    if (!ordered && p.restarts > 1) snprintf(again, sizeof again, ", and again after each of %u restarts", p.restarts);
    snprintf(n->ended, sizeof n->ended, "%s%s%s%s; %s n%u%s%s%s", p.name, program ? " " : "", how, again,
             *tail ? "the end of" : "see", node + 1u, strrchr(log_path, '/'), *tail ? ": " : "", tail);
}
