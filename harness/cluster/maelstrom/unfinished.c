/* Stands in for the parts of the driver that are still being written. */
#include "harness/cluster/maelstrom/internal.h"

#define WEAK __attribute__((weak))

WEAK void trace_sent(struct maelstrom *m, const struct message *message, const struct frame_fate *fate) {
}
WEAK void trace_arrived(struct maelstrom *m, const struct message *message, const char *lost) {
}
