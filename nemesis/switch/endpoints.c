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
#include <linux/inet_diag.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <linux/veth.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/cluster/members.h"
#include "base/cluster/routes.h"

#define ENDPOINT_INTERFACE "eth0"
#define BRIDGE_INTERFACE "bridge0"
#define CREATE_OR_REPLACE (NLM_F_CREATE | NLM_F_REPLACE)
#define MULTICAST_PREFIX 4 /* 224.0.0.0/4 */
#define REQUEST_BYTES 1024
#define ANSWER_BYTES 32768
#define INTERFACE_STATE_UP 6 /* IF_OPER_UP; <linux/if.h> conflicts with <net/if.h> */
#define INTERFACE_UP_WAIT_NS (60 * NS_PER_S)

struct request {
    alignas(struct nlmsghdr) char room[REQUEST_BYTES];
};

/* Sends a request in the thread's network namespace, and passes each answer to `parse`, which may be NULL. Returns 0,
 * or -1 with errno set. */
static int ask(int protocol, const struct nlmsghdr *header, mnl_cb_t parse, void *ctx) {
    alignas(struct nlmsghdr) char answer[ANSWER_BYTES];
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
    if (fd < 0) return -1;
    int state = send(fd, header, header->nlmsg_len, 0) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
    while (state == MNL_CB_OK) {
        ssize_t size = recv(fd, answer, sizeof answer, 0);
        state = size < 0 ? MNL_CB_ERROR : mnl_cb_run(answer, (size_t)size, 0, 0, parse, ctx);
    }
    close(fd);
    return state == MNL_CB_STOP ? 0 : -1;
}

/* `what` and `about` go into the error message. */
static int configure(const struct nlmsghdr *header, const char *what, const char *about, struct error *e) {
    return ask(NETLINK_ROUTE, header, nullptr, nullptr)
               ? error_set(e, "network: %s %s: %s", what, about, strerror(errno))
               : 0;
}

/* Starts a netlink request with its fixed part. The caller adds the attributes. */
static struct nlmsghdr *begin_request(struct request *r, uint16_t type, uint16_t flags, const void *fixed,
                                      size_t size) {
    struct nlmsghdr *header = mnl_nlmsg_put_header(r->room);
    header->nlmsg_type = type;
    header->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags);
    memcpy(mnl_nlmsg_put_extra_header(header, size), fixed, size);
    return header;
}

static struct nlmsghdr *begin_interface_request(struct request *r, uint16_t type, uint16_t flags, const char *name,
                                                unsigned set_flags) {
    struct ifinfomsg fixed = {.ifi_flags = set_flags, .ifi_change = set_flags};
    struct nlmsghdr *header = begin_request(r, type, flags, &fixed, sizeof fixed);
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    return header;
}

static int bring_interface_up(const char *name, uint32_t bridge, struct error *e) {
    struct nlmsghdr *header = begin_interface_request(&(struct request){}, RTM_NEWLINK, 0, name, IFF_UP);
    if (bridge) mnl_attr_put_u32(header, IFLA_MASTER, bridge);
    return configure(header, "enabling", name, e);
}

static int add_veth(const struct network *n, uint32_t endpoint, struct error *e) {
    struct nlmsghdr *header = begin_interface_request(&(struct request){}, RTM_NEWLINK, NLM_F_CREATE,
                                                      ENDPOINT_INTERFACE, n->without_arp ? IFF_NOARP : 0);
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
    return configure(header, "creating the veth pair of", n->interface[endpoint], e);
}

static int add_bridge(struct error *e) {
    struct nlmsghdr *header =
        begin_interface_request(&(struct request){}, RTM_NEWLINK, NLM_F_CREATE, BRIDGE_INTERFACE, 0);
    struct nlattr *info = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(header, IFLA_INFO_DATA);
    mnl_attr_put_u8(header, IFLA_BR_MCAST_SNOOPING, 0); /* otherwise the bridge would send multicast queries */
    mnl_attr_nest_end(header, data);
    mnl_attr_nest_end(header, info);
    if (configure(header, "creating the bridge", BRIDGE_INTERFACE, e)) return -1;
    return bring_interface_up(BRIDGE_INTERFACE, 0, e);
}

static int add_addresses(const struct network *n, uint32_t endpoint, uint32_t interface, struct error *e) {
    for (uint32_t i = 0, address; (address = host_names_address(n->names, endpoint, i)); i++) {
        uint8_t prefix = is_in_own_network(address) ? OWN_NETWORK_PREFIX : 32;
        struct ifaddrmsg fixed = {.ifa_family = AF_INET, .ifa_prefixlen = prefix, .ifa_index = interface};
        struct nlmsghdr *header =
            begin_request(&(struct request){}, RTM_NEWADDR, CREATE_OR_REPLACE, &fixed, sizeof fixed);
        mnl_attr_put_u32(header, IFA_LOCAL, address);
        mnl_attr_put_u32(header, IFA_ADDRESS, address);
        if (n->has_multicast && is_in_own_network(address))
            mnl_attr_put_u32(header, IFA_BROADCAST, own_network_address(OWN_ADDRESSES - 1));
        if (configure(header, "assigning the address", n->address[endpoint], e)) return -1;
    }
    return 0;
}

/* `source` may be 0, and Linux then chooses it. */
static int add_link_route(uint32_t to, uint8_t prefix, uint32_t source, uint32_t interface, struct error *e) {
    struct rtmsg fixed = {.rtm_family = AF_INET,
                          .rtm_dst_len = prefix,
                          .rtm_table = RT_TABLE_MAIN,
                          .rtm_protocol = RTPROT_STATIC,
                          .rtm_scope = RT_SCOPE_LINK,
                          .rtm_type = RTN_UNICAST};
    struct nlmsghdr *header = begin_request(&(struct request){}, RTM_NEWROUTE, CREATE_OR_REPLACE, &fixed, sizeof fixed);
    mnl_attr_put_u32(header, RTA_DST, to);
    if (source) mnl_attr_put_u32(header, RTA_PREFSRC, source);
    mnl_attr_put_u32(header, RTA_OIF, interface);
    return configure(header, "adding a route to", address_text_of(to).text, e);
}

/* In a container, the default route serves these. We have none, so that other addresses stay unreachable. */
static int add_multicast_routes(uint32_t interface, struct error *e) {
    if (add_link_route(htonl(INADDR_UNSPEC_GROUP), MULTICAST_PREFIX, 0, interface, e)) return -1;
    return add_link_route(htonl(INADDR_BROADCAST), 32, 0, interface, e);
}

/* The source is the endpoint's address that is most similar to `to`, as if it had an interface in each subnet. */
static int add_route(const struct network *n, uint32_t endpoint, uint32_t to, uint32_t interface, struct error *e) {
    uint32_t source = host_names_address(n->names, endpoint, 0);
    if (is_in_own_network(source) && is_in_own_network(to)) return 0;
    for (uint32_t i = 1, address; (address = host_names_address(n->names, endpoint, i)); i++)
        if (!is_in_own_network(to) && !is_in_own_network(address) && ntohl(address ^ to) < ntohl(source ^ to))
            source = address;
    return add_link_route(to, 32, source, interface, e);
}

static int add_neighbour(const struct network *n, uint32_t endpoint, uint32_t address, const uint8_t mac[6],
                         uint32_t interface, struct error *e) {
    struct ndmsg fixed = {.ndm_family = AF_INET, .ndm_ifindex = (int)interface, .ndm_state = NUD_PERMANENT};
    struct nlmsghdr *header = begin_request(&(struct request){}, RTM_NEWNEIGH, CREATE_OR_REPLACE, &fixed, sizeof fixed);
    mnl_attr_put_u32(header, NDA_DST, address);
    mnl_attr_put(header, NDA_LLADDR, sizeof *n->mac, mac);
    if (configure(header, "adding the neighbour entry of", address_text_of(address).text, e)) return -1;
    return add_route(n, endpoint, address, interface, e);
}

static int add_addresses_and_neighbours(const struct network *n, uint32_t endpoint, struct error *e) {
    static const uint8_t nobodys_mac[] = {2, 'h', 'r', 0, 0, 0}; /* the switch replaces it by that of a node */
    uint32_t interface = if_nametoindex(ENDPOINT_INTERFACE);
    endpoint = n->identity[endpoint];
    if (add_addresses(n, endpoint, interface, e) || (n->has_multicast && add_multicast_routes(interface, e))) return -1;
    for (uint32_t other = 0; other < n->endpoints; other++)
        for (uint32_t i = 0, address; other != endpoint && (address = host_names_address(n->names, other, i)); i++)
            if (add_neighbour(n, endpoint, address, n->mac[other], interface, e)) return -1;
    for (size_t i = 0; has_routes(n->names) && i < n->names->routes->count; i++) {
        uint32_t address = n->names->routes->list[i].address;
        if (address && add_neighbour(n, endpoint, address, nobodys_mac, interface, e)) return -1;
    }
    return 0;
}

/* Removes an address from the interface if it is its own, and otherwise from the neighbours. It may be gone already:
 * with an interface's first address, Linux removes the further ones, the routes and the neighbours. */
static int remove_address(uint32_t address, bool is_own, struct error *e) {
    uint32_t interface = if_nametoindex(ENDPOINT_INTERFACE);
    struct ifaddrmsg own = {.ifa_family = AF_INET, .ifa_index = interface};
    struct ndmsg other = {.ndm_family = AF_INET, .ndm_ifindex = (int)interface};
    struct request r = {};
    struct nlmsghdr *header = is_own ? begin_request(&r, RTM_DELADDR, 0, &own, sizeof own)
                                     : begin_request(&r, RTM_DELNEIGH, 0, &other, sizeof other);
    mnl_attr_put_u32(header, is_own ? (uint16_t)IFA_LOCAL : (uint16_t)NDA_DST, address);
    if (ask(NETLINK_ROUTE, header, nullptr, nullptr) == 0 || errno == ENOENT || errno == EADDRNOTAVAIL) return 0;
    return error_set(e, "network: removing the address %s: %s", address_text_of(address).text, strerror(errno));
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

/* Waits until a kernel worker has activated the veth, which silently drops frames until then. The worker holds the lock
 * that our query takes, so the query cannot report the state too early. This reads the operational state (RFC 2863),
 * because IFF_RUNNING is also set while the state is still unknown. */
static int await_interface_up(const char *interface, struct error *e) {
    struct nlmsghdr *header = begin_interface_request(&(struct request){}, RTM_GETLINK, 0, interface, 0);
    for (uint64_t end_ns = monotonic_ns() + INTERFACE_UP_WAIT_NS; monotonic_ns() < end_ns;) {
        uint8_t state = 0;
        if (ask(NETLINK_ROUTE, header, on_link_message, &state))
            return error_set(e, "network: cannot read the state of %s: %s", interface, strerror(errno));
        if (state == INTERFACE_STATE_UP) return 0;
        nanosleep(&(struct timespec){.tv_nsec = (long)NS_PER_MS}, nullptr);
    }
    return error_set(e, "network: the interface %s did not come up", interface);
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

/* Keeps ::1. Lifts two limits in real time that would reach UDP sockets in simulated time: on ICMP errors, and on the
 * wait for fragments. */
static int set_endpoint_sysctls(struct error *e) {
    return disable_ipv6(e) || write_sysctl("/proc/sys/net/ipv6/conf/lo/disable_ipv6", "0", e) ||
           write_sysctl("/proc/sys/net/ipv4/icmp_ratemask", "0", e) ||
           write_sysctl("/proc/sys/net/ipv4/ipfrag_time", "86400", e);
}

static int make_endpoint(struct network *n, uint32_t endpoint, struct error *e) {
    n->endpoint[endpoint] = enter_new_namespace(e);
    if (n->endpoint[endpoint] < 0 || set_endpoint_sysctls(e) || add_veth(n, endpoint, e) ||
        disable_offloads(ENDPOINT_INTERFACE, e) || bring_interface_up("lo", 0, e) ||
        bring_interface_up(ENDPOINT_INTERFACE, 0, e))
        return -1;
    return add_addresses_and_neighbours(n, endpoint, e);
}

static int connect_endpoints(struct network *n, bool bridge, struct error *e) {
    uint32_t here = first_nodes(n->endpoints) & ~n->remote;
    n->fabric = enter_new_namespace(e);
    if (n->fabric < 0 || disable_ipv6(e)) return -1;
    EACH_PLACE(i, here)
        if (make_endpoint(n, i, e)) return -1;
    if (network_enter(n->fabric, e) || (bridge && add_bridge(e))) return -1;
    uint32_t master = bridge ? if_nametoindex(BRIDGE_INTERFACE) : 0;
    EACH_PLACE(i, here)
        if (disable_offloads(n->interface[i], e) || bring_interface_up(n->interface[i], master, e)) return -1;
    EACH_PLACE(i, here)
        if (network_enter(n->fabric, e) || await_interface_up(n->interface[i], e) || network_enter(n->endpoint[i], e) ||
            await_interface_up(ENDPOINT_INTERFACE, e))
            return -1;
    return 0;
}

static void copy_addresses(struct network *n) {
    for (uint32_t i = 0; i < n->endpoints; i++)
        strcpy(n->address[i], address_text_of(host_names_address(n->names, i, 0)).text);
    for (uint32_t i = 0; host_names_are_dynamic(n->names) && i < OWN_ADDRESSES; i++)
        n->owner[i] = n->names->table.owner[i];
}

static void assign_names(struct network *n, uint32_t endpoints, const struct host_names *names) {
    *n = (struct network){.endpoints = endpoints, .fabric = -1, .names = names};
    for (uint32_t i = 0; i < endpoints; i++) {
        n->endpoint[i] = -1;
        n->identity[i] = (uint8_t)i;
        snprintf(n->interface[i], sizeof n->interface[i], "port%u", i);
        memcpy(n->mac[i], (uint8_t[]){2, 'h', 'r', 0, 0, (uint8_t)(i + 1)}, sizeof n->mac[i]);
    }
}

int network_make(struct network *n, const struct network_options *o, struct error *e) {
    assert(o->endpoints >= 1 && o->endpoints <= SWITCH_PORTS_MAX);
    assign_names(n, o->endpoints, o->names);
    copy_addresses(n);
    n->remote = o->remote;
    n->without_arp = o->without_arp;
    n->has_multicast = o->has_multicast;
    int original = open_current_namespace();
    if (original < 0) return error_set(e, "network: /proc/thread-self/ns/net: %s", strerror(errno));
    int failed = connect_endpoints(n, o->bridge, e);
    if (network_enter(original, failed ? nullptr : e)) failed = -1;
    close(original);
    if (failed) network_free(n);
    return failed;
}

static int update_endpoint(const struct network *n, uint32_t endpoint, struct error *e) {
    if (network_enter(n->endpoint[endpoint], e)) return -1;
    for (uint32_t i = 0; i < OWN_ADDRESSES; i++)
        if (n->owner[i] != n->names->table.owner[i] &&
            remove_address(own_network_address(i), n->owner[i] == n->identity[endpoint], e))
            return -1;
    return add_addresses_and_neighbours(n, endpoint, e);
}

int network_update(struct network *n, struct error *e) {
    assert(host_names_are_dynamic(n->names) && !n->remote);
    int original = open_current_namespace(), failed = 0;
    if (original < 0) return error_set(e, "network: /proc/thread-self/ns/net: %s", strerror(errno));
    for (uint32_t i = 0; i < n->endpoints && !failed; i++) failed = update_endpoint(n, i, e);
    copy_addresses(n);
    if (network_enter(original, failed ? nullptr : e)) failed = -1;
    close(original);
    return failed;
}

int network_share_address(struct network *n, uint8_t twin, uint8_t original, struct error *e) {
    int home = open_current_namespace();
    if (home < 0) return error_set(e, "network: /proc/thread-self/ns/net: %s", strerror(errno));
    n->identity[twin] = original;
    bool failed = network_enter(n->endpoint[twin], e) ||
                  remove_address(host_names_address(n->names, twin, 0), true, e) ||
                  add_addresses_and_neighbours(n, twin, e);
    if (network_enter(home, failed ? nullptr : e)) failed = true;
    close(home);
    return failed ? -1 : 0;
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
    o->names = n->names;
    for (uint32_t i = 0; i < n->endpoints; i++) {
        memcpy(o->ports[i].interface, n->interface[i], sizeof o->ports[i].interface);
        memcpy(o->ports[i].mac, n->mac[i], sizeof o->ports[i].mac);
    }
    return network_enter(n->fabric, e) ? nullptr : switch_new(o, e);
}

static int ask_about_sockets(uint16_t type, uint16_t flags, struct inet_diag_req_v2 about, mnl_cb_t parse) {
    about.sdiag_protocol = IPPROTO_TCP;
    about.idiag_states = UINT32_MAX;
    return ask(NETLINK_SOCK_DIAG, begin_request(&(struct request){}, type, flags, &about, sizeof about), parse,
               nullptr);
}

/* Older versions of Linux cannot destroy a socket in TIME_WAIT, but that sends nothing by itself. */
static int destroy_socket(const struct nlmsghdr *header, void *unused) {
    const struct inet_diag_msg *found = mnl_nlmsg_get_payload(header);
    struct inet_diag_req_v2 about = {.sdiag_family = found->idiag_family, .id = found->id};
    bool is_gone = ask_about_sockets(SOCK_DESTROY, 0, about, nullptr) == 0 || errno == ENOENT || errno == ESTALE;
    return is_gone || !found->idiag_wqueue ? MNL_CB_OK : MNL_CB_ERROR;
}

bool network_forget_connections(const struct network *n, uint32_t endpoint) {
    int home = open_current_namespace();
    if (home < 0) return false;
    int failed = network_enter(n->endpoint[endpoint], nullptr);
    for (int i = 0; i < 2 && !failed; i++)
        failed = ask_about_sockets(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, (struct inet_diag_req_v2){i ? AF_INET6 : AF_INET},
                                   destroy_socket);
    failed |= network_enter(home, nullptr);
    close(home);
    return !failed;
}
