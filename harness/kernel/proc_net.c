/* /proc/net/tcp and tcp6, which list the TCP sockets of the reader's host. ss, netstat and lsof read them, and find
 * each socket's process by its inode number. */
#include <unistd.h>

#include "harness/kernel/network.h"
#include "harness/kernel/proc.h"

static void write_address(struct buffer *text, struct address a, int family) {
    for (int i = family == AF_INET ? 3 : 0; i < 4; i++) buffer_printf(text, "%08X", a.ip.s6_addr32[i]);
    buffer_printf(text, ":%04X ", a.port);
}

static bool is_listed(const struct socket *s) {
    return s->state != SOCKET_IDLE && s->our_fd >= 0 && !descriptors_ready(&(struct pollfd){.fd = s->our_fd}, 1);
}

/* The argument is "6" for tcp6. */
void proc_tcp(struct proc_file *f) {
    const struct net *net = f->reader->k->net;
    int family = f->argument[0] ? AF_INET6 : AF_INET;
    buffer_printf(&f->text, "%.*s\n", (int)strcspn(f->real, "\n"), f->real);
    for (size_t id = 0, row = 0; id < net->sockets_count; id++) {
        const struct socket *s = net->sockets[id];
        if (s->host != f->reader->program->host || s->family != family || !is_listed(s)) continue;
        buffer_printf(&f->text, "%4zu: ", row++);
        write_address(&f->text, s->local, family);
        write_address(&f->text, s->state == SOCKET_LISTENING ? (struct address){0} : s->remote, family);
        buffer_printf(&f->text, "%02X 00000000:%08X 00:00000000 00000000 %5u        0 %llu 1 %016d 100 0 0 10 0\n",
                      socket_tcp_state(s), s->unaccepted, getuid(),
                      s->is_unaccepted ? 0 : (unsigned long long)s->number, 0);
    }
}
