/* Stands in for the parts of the driver that are still being written. */
#include "harness/cluster/maelstrom/internal.h"

#define WEAK __attribute__((weak))

WEAK void mistake_report(struct maelstrom *m, uint8_t node, enum mistake kind, struct bytes line) {
}
WEAK void mistake_explain_silence(const struct maelstrom *m, uint8_t node, struct error *out) {
}
WEAK void trace_sent(struct maelstrom *m, const struct message *message, const struct frame_fate *fate) {
}
WEAK void trace_arrived(struct maelstrom *m, const struct message *message, const char *lost) {
}
WEAK void mistake_in_reply(struct maelstrom *m, uint8_t node, const char *text) {
}
