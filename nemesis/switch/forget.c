/* Destroys the TCP sockets that a dead process has left in its network namespace, with sock_diag(7). */
#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <unistd.h>

#include "nemesis/switch/endpoints.h"

#define ANSWER_BYTES 32768

/* Sends a request, and passes each answer to `parse`. Returns false if Linux reports an error. */
static bool ask(struct mnl_socket *s, uint16_t type, uint16_t flags, struct inet_diag_req_v2 about, mnl_cb_t parse,
                void *ctx) {
    _Alignas(struct nlmsghdr) char buffer[ANSWER_BYTES];
    struct nlmsghdr *header = mnl_nlmsg_put_header(buffer);
    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | flags;
    about.sdiag_protocol = IPPROTO_TCP;
    about.idiag_states = UINT32_MAX;
    memcpy(mnl_nlmsg_put_extra_header(header, sizeof about), &about, sizeof about);
    int state = mnl_socket_sendto(s, header, header->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
    while (state == MNL_CB_OK) {
        ssize_t size = mnl_socket_recvfrom(s, buffer, sizeof buffer);
        state = size < 0 ? MNL_CB_ERROR : mnl_cb_run(buffer, (size_t)size, 0, 0, parse, ctx);
    }
    return state == MNL_CB_STOP;
}

/* Older versions of Linux cannot destroy a socket in TIME_WAIT, but that sends nothing by itself. */
static int destroy(const struct nlmsghdr *header, void *destroyer) {
    const struct inet_diag_msg *found = mnl_nlmsg_get_payload(header);
    struct inet_diag_req_v2 about = {.sdiag_family = found->idiag_family, .id = found->id};
    bool is_gone = ask(destroyer, SOCK_DESTROY, NLM_F_ACK, about, NULL, NULL) || errno == ENOENT || errno == ESTALE;
    return is_gone || !found->idiag_wqueue ? MNL_CB_OK : MNL_CB_ERROR;
}

bool network_forget_connections(const struct network *n, uint32_t endpoint) {
    int home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    bool done = home >= 0 && network_enter(n->endpoint[endpoint], NULL) == 0;
    struct mnl_socket *lister = done ? mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC) : NULL;
    struct mnl_socket *destroyer = done ? mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC) : NULL;
    done = done && network_enter(home, NULL) == 0 && lister && destroyer;
    for (int i = 0; i < 2 && done; i++)
        done = ask(lister, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP,
                   (struct inet_diag_req_v2){.sdiag_family = i ? AF_INET6 : AF_INET}, destroy, destroyer);
    if (lister) mnl_socket_close(lister);
    if (destroyer) mnl_socket_close(destroyer);
    if (home >= 0) close(home);
    return done;
}
