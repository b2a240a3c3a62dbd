/* Writes what became of a change into the history. */
#include "harness/worlds/members/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "history/members.h"

const char *const change_outcome_names[OUTCOMES] = {"pending", "done", "refused", "given up", "unknown"};

const char *change_text(const struct change_condition *wanted, char out[MEMBERS_TEXT_MAX]) {
    static const char *const verbs[] = {"add", "learner", "remove"};
    const uint32_t lists[] = {wanted->add, wanted->learners, wanted->remove};
    size_t size = 0;
    snprintf(out, MEMBERS_TEXT_MAX, "nothing");
    for (size_t i = 0; i < 3; i++) {
        if (lists[i]) size += (size_t)snprintf(out + size, MEMBERS_TEXT_MAX - size, "%s%s", size ? ", " : "", verbs[i]);
        EACH_PLACE(place, lists[i]) size += (size_t)snprintf(out + size, MEMBERS_TEXT_MAX - size, " n%u", place + 1);
    }
    return out;
}

/* A reason may quote a node, whose text need not be UTF-8. */
static json_t *reason_json(const char *reason) {
    char ascii[REASON_MAX];
    json_t *text = json_string(reason);
    if (text) return text;
    for (size_t i = 0; i == 0 || reason[i - 1]; i++) ascii[i] = (unsigned char)reason[i] < 0x80 ? reason[i] : '?';
    return json_string(ascii);
}

void record_outcome(const struct membership *m, const struct change *c) {
    const struct world *w = m->world;
    char what[MEMBERS_TEXT_MAX];
    json_t *o =
        json_pack("{s:I, s:s, s:o, s:o, s:o, s:f, s:f, s:s, s:o}", "fault", (json_int_t)c->fault, "what",
                  change_text(&c->wanted, what), "add", places_json(c->wanted.add), "learners",
                  places_json(c->wanted.learners), "remove", places_json(c->wanted.remove), "start",
                  (double)w->caller.history->faults[c->fault].start_ns / 1e9, "time", (double)world_now_ns(w) / 1e9,
                  "outcome", change_outcome_names[c->outcome], "reason", reason_json(c->reason));
    char *text = json_dumps(o, JSON_COMPACT | JSON_REAL_PRECISION(15));
    world_sample(w, (struct sample){.kind = SAMPLE_CHANGE, .node = NODE_NONE}, text);
    free(text);
    json_decref(o);
}

void record_end(const struct membership *m, const struct change *c) {
    const struct world *w = m->world;
    history_fault_end(w->caller.history, c->fault, world_now_ns(w), c->affected, 1);
}
