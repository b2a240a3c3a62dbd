/* Compiles tcpdump expressions, and matches frames against them. */
#include "nemesis/filter.h"

#include <pcap/pcap.h>
#include <stdlib.h>

struct filter {
    struct bpf_program program;
};

struct filter *filter_new(const char *expression, struct error *e) {
    pcap_t *handle = pcap_open_dead(DLT_EN10MB, UINT16_MAX);
    if (!handle) {
        error_set(e, "out of memory in libpcap");
        return nullptr;
    }

    struct filter *f = xcalloc(1, sizeof *f);
    if (pcap_compile(handle, &f->program, expression, 1, PCAP_NETMASK_UNKNOWN)) {
        error_set(e, "the link filter \"%s\" is not a tcpdump expression: %s", expression, pcap_geterr(handle));
        free(f);
        f = nullptr;
    }
    pcap_close(handle);
    return f;
}

void filter_free(struct filter *f) {
    if (f) pcap_freecode(&f->program);
    free(f);
}

bool filter_matches(const struct filter *f, struct bytes frame) {
    const struct pcap_pkthdr header = {.caplen = (uint32_t)frame.size, .len = (uint32_t)frame.size};
    return pcap_offline_filter(&f->program, &header, frame.data) != 0;
}
