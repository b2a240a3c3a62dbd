/* harrow replay --pcap: writes the captures into the folder of the run. */
#include "harness/cli/replay/replay_internal.h"

static int begin(struct replay *r, void **state, struct error *e) {
    r->options->pcap = true;
    r->options->pcap_folder = r->folder;
    r->options->pcap_snap_bytes = (uint32_t)r->cli->number[OPTION_PCAP_SNAP];
    return 0;
}

static int end(struct replay *r, void *state, struct error *e) {
    if (r->history) fprintf(cli_out(r->cli), "pcap     %s/*.pcap\n", r->folder);
    return 0;
}

const struct replay_observer pcap_observer = {
    .options = OPTION_BIT(OPTION_PCAP) | OPTION_BIT(OPTION_PCAP_SNAP), .begin = begin, .end = end};
