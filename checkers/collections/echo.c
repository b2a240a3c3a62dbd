/* Maelstrom's first workload: a node must answer each request with the value that it got. */
#include "checkers/collections/internal.h"

/* Maelstrom records the body of the reply, with the value under "echo". Others record the value alone. */
static bool is_echoed(const struct history *h, uint32_t op) {
    struct value sent = h->argument[op], reply = h->result[op];
    return history_value_equal(h, sent, reply) ||
           (sent.kind != VALUE_NIL && history_value_equal(h, sent, history_field(h, reply, "echo")));
}

void check_echo(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const char *const names[] = {"echo", NULL};
    struct key_check k = {.keys = 0};
    uint32_t answered = 0;
    if (!key_check_start(&k, "echo", names, h, o, out)) return;
    for (uint32_t op = 0; op < h->count && !k.finding.line.size && !budget_spent(&k.budget); op++) {
        if (h->status[op] != OP_OK) continue;
        answered++;
        if (is_echoed(h, op)) continue;
        buffer_printf(&k.finding.line, "process %u sent %s, but the reply was %s", (unsigned)h->process[op],
                      show_value(h, h->argument[op]).text, show_value(h, h->result[op]).text);
        finding_op(&k.finding, op);
    }
    if (!key_check_end(&k, out)) return;
    if (answered == h->count)
        result_set(out, VERDICT_VALID, "%u request%s, each answered with its value", answered, plural(answered));
    else
        result_set(out, VERDICT_UNKNOWN,
                   "no reply is wrong, but only %u of %u requests got one; Maelstrom counts the others as errors",
                   answered, h->count);
}
