/* Starts, reaps and kills tools; see the header. */
#include "targets/runtime/tool.h"

#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

int tool_start(struct tool_process *p, const struct third_party_cluster *c, const struct third_party_tool *tool,
               struct error *e) {
    *p = (struct tool_process){c->io, .status_fd = -1};
    if (!c->io && !c->commands.spawn)
        return error_set(e, "%s: programs can only be started during a run", tool->argv[0]);
    struct third_party_tool placed = *tool;
    placed.node = slot_of_pod(host_names_slots(c->names), tool->node);
    int pid =
        c->io ? c->io->run(c->io->ctx, &placed, &p->status_fd, e) : c->commands.spawn(c->commands.ctx, &placed, e);
    if (pid < 0) return -1;
    if (!c->io) p->status_fd = (int)syscall(SYS_pidfd_open, pid, 0);
    p->pid = pid;
    return 0;
}

static void forget_process(struct tool_process *p) {
    if (p->status_fd >= 0) close(p->status_fd);
    p->status_fd = -1;
    p->pid = 0;
}

bool tool_take_status(struct tool_process *p, int *status) {
    int raw;
    if (!p->pid) return false;
    if (p->io ? recv(p->status_fd, &raw, sizeof raw, MSG_DONTWAIT) != (ssize_t)sizeof raw
              : waitpid(p->pid, &raw, WNOHANG) != p->pid)
        return false;
    *status = WIFSIGNALED(raw) ? 128 + WTERMSIG(raw) : WEXITSTATUS(raw);
    for (ssize_t count = 1; p->io && p->report && count > 0;) {
        char chunk[16384];
        count = recv(p->status_fd, chunk, sizeof chunk, MSG_DONTWAIT);
        if (count > 0) buffer_append(p->report, chunk, (size_t)count);
    }
    forget_process(p);
    return true;
}

void tool_kill(struct tool_process *p) {
    if (!p->pid) return;
    if (p->io) {
        p->io->end(p->io->ctx, p->pid);
    } else {
        kill(-p->pid, SIGKILL);
        waitpid(p->pid, nullptr, 0);
    }
    forget_process(p);
}
