/*
 * Builds the network with rtnetlink: one network namespace for each endpoint, and one, the fabric, for the
 * switch. Descriptors keep the namespaces alive, so they need no names in the file system. Each veth pair is created in
 * its endpoint's namespace, with its peer in the fabric.
 */
#include "nemesis/switch/endpoints.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/ethtool.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <linux/veth.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "nemesis/switch/switch.h"

#define ADDRESS_BASE UINT32_C(0x0a4d0001) /* 10.77.0.1 */
#define ADDRESS_PREFIX 24
#define ENDPOINT_INTERFACE "eth0"
#define BRIDGE_INTERFACE "bridge0"
#define REQUEST_BYTES 1024
#define INTERFACE_STATE_UP 6 /* IF_OPER_UP; <linux/if.h> conflicts with <net/if.h> */
#define INTERFACE_UP_WAIT_NS (60 * NS_PER_S)

/* A netlink socket. It acts on the network namespace of the thread that opened it. */
struct netlink {
    struct mnl_socket *socket;
    uint32_t sequence;
    char request[REQUEST_BYTES];
};

static int netlink_open(struct netlink *l, struct error *e) {
    l->sequence = 0;
    l->socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    if (l->socket && mnl_socket_bind(l->socket, 0, MNL_SOCKET_AUTOPID) == 0) return 0;
    error_set(e, "network: netlink: %s", strerror(errno));
    if (l->socket) mnl_socket_close(l->socket);
    return -1;
}

static struct nlmsghdr *begin_request(struct netlink *l, uint16_t type, uint16_t flags) {
    struct nlmsghdr *header = mnl_nlmsg_put_header(l->request);
    header->nlmsg_type = type;
    header->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags);
    header->nlmsg_seq = ++l->sequence;
    return header;
}

/* Sends a request and passes the answer to `parse`, which may be NULL. Returns 0, or -1 with errno set. */
static int round_trip(struct netlink *l, struct nlmsghdr *header, mnl_cb_t parse, void *ctx) {
    char answer[REQUEST_BYTES * 8];
    ssize_t got = mnl_socket_sendto(l->socket, header, header->nlmsg_len);
    if (got >= 0) got = mnl_socket_recvfrom(l->socket, answer, sizeof answer);
    if (got < 0) return -1;
    return mnl_cb_run(answer, (size_t)got, l->sequence, mnl_socket_get_portid(l->socket), parse, ctx) < 0 ? -1 : 0;
}

/* Sends the request and waits for its acknowledgement. `what` and `about` go into the error message. */
static int netlink_request(struct netlink *l, struct nlmsghdr *header, const char *what, const char *about,
                           struct error *e) {
    return round_trip(l, header, NULL, NULL) ? error_set(e, "network: %s %s: %s", what, about, strerror(errno)) : 0;
}

static struct ifinfomsg *begin_interface_request(struct netlink *l, uint16_t flags, struct nlmsghdr **header) {
    *header = begin_request(l, RTM_NEWLINK, flags);
    struct ifinfomsg *i = mnl_nlmsg_put_extra_header(*header, sizeof *i);
    i->ifi_family = AF_UNSPEC;
    return i;
}

static int bring_interface_up(struct netlink *l, const char *name, uint32_t bridge, struct error *e) {
    struct nlmsghdr *header;
    struct ifinfomsg *i = begin_interface_request(l, 0, &header);
    i->ifi_change = i->ifi_flags = IFF_UP;
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    if (bridge) mnl_attr_put_u32(header, IFLA_MASTER, bridge);
    return netlink_request(l, header, "enabling", name, e);
}

static int add_veth(struct netlink *l, const struct network *n, uint32_t endpoint, struct error *e) {
    struct nlmsghdr *header;
    begin_interface_request(l, NLM_F_CREATE | NLM_F_EXCL, &header);
    mnl_attr_put_strz(header, IFLA_IFNAME, ENDPOINT_INTERFACE);
    mnl_attr_put(header, IFLA_ADDRESS, sizeof n->mac[endpoint], n->mac[endpoint]);
    struct nlattr *info = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "veth");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    struct nlattr *peer = mnl_attr_nest_start(header, VETH_INFO_PEER);
    mnl_nlmsg_put_extra_header(header, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(header, IFLA_IFNAME, n->interface[endpoint]);
    mnl_attr_put_u32(header, IFLA_NET_NS_FD, (uint32_t)n->fabric);
    mnl_attr_nest_end(header, peer);
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, info);
    return netlink_request(l, header, "creating the veth pair of", n->interface[endpoint], e);
}

static int add_bridge(struct netlink *l, struct error *e) {
    struct nlmsghdr *header;
    begin_interface_request(l, NLM_F_CREATE | NLM_F_EXCL, &header);
    mnl_attr_put_strz(header, IFLA_IFNAME, BRIDGE_INTERFACE);
    struct nlattr *info = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    mnl_attr_put_u8(header, IFLA_BR_MCAST_SNOOPING, 0); /* otherwise the bridge would send multicast queries */
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, info);
    if (netlink_request(l, header, "creating the bridge", BRIDGE_INTERFACE, e)) return -1;
    return bring_interface_up(l, BRIDGE_INTERFACE, 0, e);
}

static uint32_t address_of(uint32_t endpoint) {
    return htonl(ADDRESS_BASE + endpoint);
}

static int add_address(struct netlink *l, const struct network *n, uint32_t endpoint, uint32_t interface,
                       struct error *e) {
    struct nlmsghdr *header = begin_request(l, RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL);
    struct ifaddrmsg *a = mnl_nlmsg_put_extra_header(header, sizeof *a);
    a->ifa_family = AF_INET;
    a->ifa_prefixlen = ADDRESS_PREFIX;
    a->ifa_index = interface;
    mnl_attr_put_u32(header, IFA_LOCAL, address_of(endpoint));
    mnl_attr_put_u32(header, IFA_ADDRESS, address_of(endpoint));
    return netlink_request(l, header, "assigning the address", n->address[endpoint], e);
}

static int add_neighbour(struct netlink *l, const struct network *n, uint32_t other, uint32_t interface,
                         struct error *e) {
    struct nlmsghdr *header = begin_request(l, RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE);
    struct ndmsg *neighbour = mnl_nlmsg_put_extra_header(header, sizeof *neighbour);
    neighbour->ndm_family = AF_INET;
    neighbour->ndm_ifindex = (int)interface;
    neighbour->ndm_state = NUD_PERMANENT;
    mnl_attr_put_u32(header, NDA_DST, address_of(other));
    mnl_attr_put(header, NDA_LLADDR, sizeof n->mac[other], n->mac[other]);
    return netlink_request(l, header, "adding the neighbour entry of", n->address[other], e);
}

static int write_sysctl(const char *path, const char *value, struct error *e) {
    if (proc_file_write(path, value) == 0 || errno == ENOENT) return 0; /* this kernel may lack the setting */
    return error_set(e, "network: writing %s to %s: %s", value, path, strerror(errno));
}

/* Disables IPv6, which would send frames of its own: router solicitations and multicast reports. */
static int disable_ipv6(struct error *e) {
    if (write_sysctl("/proc/sys/net/ipv6/conf/all/disable_ipv6", "1", e)) return -1;
    return write_sysctl("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1", e);
}

/* Disables offloads, so that outgoing frames have a checksum and fit the MTU, and incoming frames are not merged.
 * Turning off the transmit checksum also turns off segmentation offload. */
static int disable_offloads(const char *interface, struct error *e) {
    static const uint32_t commands[] = {ETHTOOL_STXCSUM, ETHTOOL_SGRO};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    int failed = fd < 0 ? -1 : 0;
    for (size_t i = 0; i < sizeof commands / sizeof *commands && failed == 0; i++) {
        struct ethtool_value value = {.cmd = commands[i], .data = 0};
        struct ifreq r = {.ifr_data = (void *)&value};
        snprintf(r.ifr_name, sizeof r.ifr_name, "%s", interface);
        failed = ioctl(fd, SIOCETHTOOL, &r);
    }
    int error = errno;
    if (fd >= 0) close(fd);
    return failed ? error_set(e, "network: disabling the offloads of %s: %s", interface, strerror(error)) : 0;
}

static int on_attribute(const struct nlattr *a, void *state) {
    if (mnl_attr_get_type(a) == IFLA_OPERSTATE) *(uint8_t *)state = mnl_attr_get_u8(a);
    return MNL_CB_OK;
}

static int on_link_message(const struct nlmsghdr *header, void *state) {
    return mnl_attr_parse(header, sizeof(struct ifinfomsg), on_attribute, state);
}

/* Reads the operational state (RFC 2863). IFF_RUNNING is no use: it is also set while the state is still unknown. */
static int read_operational_state(struct netlink *l, const char *interface, uint8_t *state, struct error *e) {
    struct nlmsghdr *header = begin_request(l, RTM_GETLINK, 0);
    mnl_nlmsg_put_extra_header(header, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(header, IFLA_IFNAME, interface);
    header->nlmsg_flags = NLM_F_REQUEST;
    if (round_trip(l, header, on_link_message, state) == 0) return 0;
    return error_set(e, "network: cannot read the state of %s: %s", interface, strerror(errno));
}

/* Waits until a kernel worker has activated the veth, which silently drops frames until then. The worker holds the lock
 * that our query takes, so the query cannot report the state too early. */
static int await_interface_up(const char *interface, struct error *e) {
    struct netlink l;
    uint8_t state = 0;
    uint64_t end_ns = monotonic_ns() + INTERFACE_UP_WAIT_NS;
    if (netlink_open(&l, e)) return -1;
    int failed;
    while ((failed = read_operational_state(&l, interface, &state, e)) == 0 && state != INTERFACE_STATE_UP &&
           monotonic_ns() < end_ns)
        nanosleep(&(struct timespec){.tv_nsec = (long)NS_PER_MS}, NULL);
    mnl_socket_close(l.socket);
    if (failed) return -1;
    return state == INTERFACE_STATE_UP ? 0 : error_set(e, "network: the interface %s did not come up", interface);
}

static int open_current_namespace(void) {
    return open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
}

/* Moves the thread into a new network namespace; returns its descriptor. */
static int enter_new_namespace(struct error *e) {
    if (unshare(CLONE_NEWNET))
        return error_set(e, "network: cannot create a network namespace: %s; run harrow as root", strerror(errno));
    int fd = open_current_namespace();
    return fd >= 0 ? fd : error_set(e, "network: /proc/thread-self/ns/net: %s", strerror(errno));
}

static int make_fabric(struct network *n, struct error *e) {
    n->fabric = enter_new_namespace(e);
    return n->fabric < 0 ? -1 : disable_ipv6(e);
}

static int configure_endpoint(struct netlink *l, struct network *n, uint32_t endpoint, struct error *e) {
    if (add_veth(l, n, endpoint, e) || disable_offloads(ENDPOINT_INTERFACE, e) || bring_interface_up(l, "lo", 0, e) ||
        bring_interface_up(l, ENDPOINT_INTERFACE, 0, e))
        return -1;
    uint32_t interface = if_nametoindex(ENDPOINT_INTERFACE);
    if (add_address(l, n, endpoint, interface, e)) return -1;
    for (uint32_t other = 0; other < n->endpoints; other++)
        if (other != endpoint && add_neighbour(l, n, other, interface, e)) return -1;
    return 0;
}

/* Keeps ::1. Lifts two limits in real time that would reach UDP sockets in simulated time: on ICMP errors, and on the
 * wait for fragments. */
static int set_endpoint_sysctls(struct error *e) {
    return disable_ipv6(e) || write_sysctl("/proc/sys/net/ipv6/conf/lo/disable_ipv6", "0", e) ||
           write_sysctl("/proc/sys/net/ipv4/icmp_ratemask", "0", e) ||
           write_sysctl("/proc/sys/net/ipv4/ipfrag_time", "86400", e);
}

static int make_endpoint(struct network *n, uint32_t endpoint, struct error *e) {
    struct netlink l;
    n->endpoint[endpoint] = enter_new_namespace(e);
    if (n->endpoint[endpoint] < 0 || set_endpoint_sysctls(e) || netlink_open(&l, e)) return -1;
    int failed = configure_endpoint(&l, n, endpoint, e);
    mnl_socket_close(l.socket);
    return failed;
}

static int configure_fabric_ports(struct network *n, bool bridge, struct error *e) {
    struct netlink l;
    if (network_enter(n->fabric, e) || netlink_open(&l, e)) return -1;
    int failed = bridge ? add_bridge(&l, e) : 0;
    uint32_t master = bridge ? if_nametoindex(BRIDGE_INTERFACE) : 0;
    for (uint32_t i = 0; i < n->endpoints && failed == 0; i++)
        if (n->endpoint[i] >= 0)
            failed = disable_offloads(n->interface[i], e) ? -1 : bring_interface_up(&l, n->interface[i], master, e);
    mnl_socket_close(l.socket);
    return failed;
}

static int await_all_interfaces(const struct network *n, struct error *e) {
    for (uint32_t i = 0; i < n->endpoints; i++) {
        if (n->endpoint[i] < 0) continue;
        if (network_enter(n->fabric, e) || await_interface_up(n->interface[i], e) || network_enter(n->endpoint[i], e) ||
            await_interface_up(ENDPOINT_INTERFACE, e))
            return -1;
    }
    return 0;
}

static void assign_names(struct network *n, uint32_t endpoints) {
    *n = (struct network){.endpoints = endpoints, .fabric = -1};
    for (uint32_t i = 0; i < endpoints; i++) {
        n->endpoint[i] = -1;
        snprintf(n->interface[i], sizeof n->interface[i], "port%u", i);
        snprintf(n->address[i], sizeof n->address[i], "10.77.0.%u", i + 1);
        memcpy(n->mac[i], (uint8_t[]){2, 'h', 'r', 0, 0, (uint8_t)(i + 1)}, sizeof n->mac[i]);
    }
}

int network_make(struct network *n, const struct network_options *o, struct error *e) {
    assert(o->endpoints >= 1 && o->endpoints <= ENDPOINTS_MAX);
    assign_names(n, o->endpoints);
    n->remote = o->remote;
    int original = open_current_namespace();
    if (original < 0) return error_set(e, "network: /proc/thread-self/ns/net: %s", strerror(errno));
    int failed = make_fabric(n, e);
    for (uint32_t i = 0; i < n->endpoints && failed == 0; i++)
        if (!(n->remote >> i & 1)) failed = make_endpoint(n, i, e);
    if (failed == 0) failed = configure_fabric_ports(n, o->bridge, e) || await_all_interfaces(n, e) ? -1 : 0;
    if (network_enter(original, failed ? NULL : e)) failed = -1;
    close(original);
    if (failed) network_free(n);
    return failed;
}

void network_free(struct network *n) {
    for (uint32_t i = 0; i < n->endpoints; i++)
        if (n->endpoint[i] >= 0) close(n->endpoint[i]);
    if (n->endpoints && n->fabric >= 0) close(n->fabric);
    *n = (struct network){.fabric = -1};
}

int network_enter(int namespace_fd, struct error *e) {
    if (setns(namespace_fd, CLONE_NEWNET) == 0) return 0;
    return error_set(e, "network: cannot enter a network namespace: %s; run harrow as root", strerror(errno));
}

struct sockaddr_in network_address(const struct network *n, uint32_t endpoint, uint16_t port) {
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port)};
    inet_pton(AF_INET, n->address[endpoint], &a.sin_addr);
    return a;
}

int network_socket(const struct network *n, uint32_t endpoint, int type, uint16_t port, struct error *e) {
    if (network_enter(n->endpoint[endpoint], e)) return -1;
    struct sockaddr_in a = network_address(n, endpoint, port);
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&a, sizeof a) == 0) return network_enter(n->fabric, e) ? -1 : fd;
    error_set(e, "cannot create a socket at %s: %s", n->address[endpoint], strerror(errno));
    if (fd >= 0) close(fd);
    return -1;
}

struct net_switch *network_switch(const struct network *n, struct switch_options *o, struct error *e) {
    o->endpoints = n->endpoints;
    o->remote = n->remote;
    for (uint32_t i = 0; i < n->endpoints; i++) {
        memcpy(o->ports[i].interface, n->interface[i], sizeof o->ports[i].interface);
        memcpy(o->ports[i].mac, n->mac[i], sizeof o->ports[i].mac);
    }
    return network_enter(n->fabric, e) ? NULL : switch_new(o, e);
}

struct confinement *network_confine(const struct network *n, uint32_t nodes, uint32_t endpoint, struct error *e) {
    char name[16] = "client";
    struct buffer hosts = {0};
    if (endpoint < nodes) snprintf(name, sizeof name, "n%u", endpoint + 1);
    buffer_printf(&hosts, "127.0.0.1 localhost harrow\n");
    for (uint32_t i = 0; i < n->endpoints && i <= nodes; i++)
        buffer_printf(&hosts, i < nodes ? "%s n%u\n" : "%s client\n", n->address[i], i + 1);
    struct confinement_options o = {name, (const char *)hosts.data, n->endpoint[endpoint]};
    struct confinement *c = confinement_new(&o, e);
    buffer_free(&hosts);
    return c;
}
