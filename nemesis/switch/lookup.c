/* Looks up names for the DNS server. With dynamic names, it also gives the answers that /etc/hosts otherwise has. */
#include "nemesis/switch/lookup.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <stdio.h>
#include <strings.h>

#include "base/cluster/members.h"

static const char *hostname_of(const struct host_names *names, uint32_t node, struct node_label *label) {
    snprintf(label->text, sizeof label->text, "n%u", node + 1);
    return node < names->count ? names->node[node].hostname : label->text;
}

/* Each node is also called n1, n2 and so on, unless a service has taken that name. */
static uint32_t nodes_named(const struct host_names *names, const char *name) {
    uint32_t nodes = host_names_find(names, bytes_str(name));
    for (uint32_t i = 0; i < names->table.nodes && !nodes; i++) {
        struct node_label numbered;
        snprintf(numbered.text, sizeof numbered.text, "n%u", i + 1);
        if (strcasecmp(name, numbered.text) == 0) nodes = 1u << i;
    }
    return nodes;
}

/* `column` is one of the address table, or NULL for the current addresses. */
static struct lookup addresses_of(const struct host_names *names, uint32_t nodes, const uint8_t *column) {
    struct lookup out = {nodes ? LOOKUP_FOUND : LOOKUP_FAILED};
    EACH_PLACE(i, nodes)
        out.addresses[out.count++] =
            column && column[i] ? own_network_address(column[i]) : host_names_address(names, i, 0);
    return out;
}

static uint32_t without_dropped(const struct host_names *names, struct faults *all, uint32_t nodes) {
    uint32_t down = nodes & ~names->table.running;
    for (struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!f->id || f->spec.kind != FAULT_KILL || !f->spec.kill.drop_names || !(f->spec.nodes & down)) continue;
        nodes &= ~(f->spec.nodes & down);
        f->evidence.offered++;
        f->evidence.affected++;
    }
    return nodes;
}

static bool selects_name(const struct fault_spec *spec, const char *name) {
    char patterns[sizeof spec->names], *rest = memcpy(patterns, spec->names, sizeof patterns);
    while (rest)
        if (fnmatch(strsep(&rest, " "), name, FNM_CASEFOLD) == 0) return true;
    return !*spec->names;
}

static struct lookup faulty_answer(const struct host_names *names, const struct fault_spec *spec, uint32_t nodes) {
    const struct dns_condition *c = &spec->dns;
    if (c->stale) return addresses_of(names, nodes, names->table.previous);
    if (c->address_of) return addresses_of(names, c->address_of, NULL);
    if (!c->wrong)
        return (struct lookup){c->hang ? LOOKUP_UNANSWERED : c->nxdomain ? LOOKUP_NO_SUCH_NAME : LOOKUP_FAILED};
    uint32_t address = *spec->address ? inet_addr(spec->address) : own_network_address(NOBODYS_ADDRESS);
    return (struct lookup){LOOKUP_FOUND, 1, {address}};
}

struct lookup lookup_name(const struct host_names *names, struct faults *faults, uint8_t asker, const char *name) {
    uint32_t nodes = nodes_named(names, name);
    if (!host_names_are_dynamic(names) || asker == NODE_NONE) return addresses_of(names, nodes, NULL);

    /* Docker and Kubernetes write a node's own name to its /etc/hosts, so that name is always right. */
    bool is_node = asker < names->table.nodes;
    if (is_node && strcasecmp(name, hostname_of(names, asker, &(struct node_label){""})) == 0)
        return addresses_of(names, 1u << asker, NULL);

    struct lookup healthy = addresses_of(names, without_dropped(names, faults, nodes), names->table.listed);
    if (nodes && !healthy.count) healthy.status = LOOKUP_NO_SUCH_NAME;

    /* Of the faults that would change the answer, the latest decides. As with lost frames, all of them count it. */
    struct lookup answer = healthy;
    uint32_t latest = 0;
    for (struct active_fault *f = faults->list; f < faults->list + faults->slots; f++) {
        bool selects_asker = is_node ? f->spec.nodes >> asker & 1 : f->spec.of_clients;
        if (!f->id || f->spec.kind != FAULT_DNS || !selects_asker || !selects_name(&f->spec, name)) continue;
        struct lookup faulty = faulty_answer(names, &f->spec, nodes);
        f->evidence.offered++;
        if (memcmp(&faulty, &healthy, sizeof faulty) == 0) continue;
        f->evidence.affected++;
        if (f->id < latest) continue;
        latest = f->id;
        answer = faulty;
    }
    return answer;
}

const char *lookup_reverse(const struct host_names *names, const char *name, struct node_label *label) {
    for (uint32_t node = 0; node < names->table.nodes; node++) {
        struct address_text reversed = address_text_of(__builtin_bswap32(host_names_address(names, node, 0)));
        size_t size = strlen(reversed.text);
        if (strncmp(name, reversed.text, size) == 0 && strcasecmp(name + size, ".in-addr.arpa") == 0)
            return hostname_of(names, node, label);
    }
    return NULL;
}
