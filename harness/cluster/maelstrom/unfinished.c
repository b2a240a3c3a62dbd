/* Stands in for the parts of the driver that are still being written. */
#include "harness/cluster/maelstrom/internal.h"

#define WEAK __attribute__((weak))

WEAK int clients_open(struct maelstrom *m, struct error *e) {
    return error_set(e, "node programs have no clients yet");
}
WEAK void clients_close(struct maelstrom *m) {
}
WEAK void clients_on_init(struct maelstrom *m, uint8_t node) {
}
WEAK bool clients_start(struct cluster *c) {
    return true;
}
WEAK uint8_t clients_submit(struct cluster *c, uint32_t client, const struct world_op *op) {
    return 0;
}
WEAK void clients_add_final_samples(struct cluster *c) {
}
WEAK void clients_on_timer(struct maelstrom *m, uint32_t client) {
}
WEAK void clients_receive(struct maelstrom *m, const struct message *message) {
}
WEAK bool service_exists(const char *name) {
    return false;
}
WEAK void services_receive(struct maelstrom *m, const struct message *message) {
}
WEAK void services_close(struct maelstrom *m) {
}
WEAK void mistake_report(struct maelstrom *m, uint8_t node, enum mistake kind, struct bytes line) {
}
WEAK void mistake_explain_silence(const struct maelstrom *m, uint8_t node, struct error *out) {
}
WEAK void trace_sent(struct maelstrom *m, const struct message *message, const struct frame_fate *fate) {
}
WEAK void trace_arrived(struct maelstrom *m, const struct message *message, const char *lost) {
}
