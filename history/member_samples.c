/* Writes and reads the samples about members. */
#include "history/member_samples.h"
#include "base/json.h"

#include <stdlib.h>

json_t *places_json(uint32_t mask) {
    json_t *list = json_array();
    EACH_PLACE(place, mask) json_array_append_new(list, json_integer((json_int_t)place + 1));
    return list;
}

void history_add_members(struct history *h, uint64_t time_ns, const struct members *m) {
    json_t *o = json_pack("{s:o, s:o, s:o}", "voters", places_json(m->voters), "outgoing", places_json(m->outgoing),
                          "learners", places_json(m->learners));
    char *text = json_dumps(o, JSON_COMPACT);
    history_sample(h,
                   (struct sample){
                       .time_ns = time_ns, .kind = SAMPLE_MEMBERS, .node = NODE_NONE, .text = history_intern(h, text)});
    free(text);
    json_decref(o);
}

static uint16_t mask_of_list(const json_t *list) {
    uint16_t mask = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_int_t node = json_integer_value(json_array_get(list, i));
        if (node >= 1 && node <= MEMBERS_MAX) mask |= (uint16_t)(1u << (node - 1));
    }
    return mask;
}

bool history_sample_members(const struct history *h, const struct sample *s, struct members *out) {
    if (s->kind != SAMPLE_MEMBERS) return false;
    json_t *o = json_loads(history_text(h, s->text), 0, nullptr);
    struct members m = {.voters = mask_of_list(json_object_get(o, "voters")),
                        .outgoing = mask_of_list(json_object_get(o, "outgoing")),
                        .learners = mask_of_list(json_object_get(o, "learners"))};
    json_decref(o);
    if (m.voters) *out = m;
    return m.voters != 0;
}

static json_int_t fault_of(const json_t *change) {
    return json_integer_at(change, "fault");
}

json_t *history_changes(const struct history *h) {
    json_t *all = json_array();
    for (const struct sample *s = h->samples; h->samples && s < h->samples + h->samples_count; s++) {
        json_t *change = s->kind == SAMPLE_CHANGE ? json_loads(history_text(h, s->text), 0, nullptr) : nullptr;
        if (!json_is_string(json_object_get(change, "what")) || !json_is_string(json_object_get(change, "outcome")) ||
            !json_is_string(json_object_get(change, "reason"))) {
            json_decref(change);
            continue;
        }
        size_t at = json_array_size(all);
        while (at && fault_of(json_array_get(all, at - 1)) > fault_of(change)) at--;
        if (at && fault_of(json_array_get(all, at - 1)) == fault_of(change))
            json_array_set_new(all, at - 1, change);
        else
            json_array_insert_new(all, at, change);
    }
    return all;
}
