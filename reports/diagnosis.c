/* Gives pages the diagnosis of a failed check, with the titles that they use for faults. */
#include "base/json.h"
#include "reports/internal.h"

static json_t *printed(void (*print)(const struct diagnosis *, struct fault_names, struct buffer *),
                       const struct diagnosis *d, struct fault_names names) {
    struct buffer text = {};
    print(d, names, &text);
    return json_text(text_finish(&text));
}

static const char *phrase_with_nodes(const struct history *h, const struct fault_record *f, uint32_t nodes) {
    struct fault_role r = fault_role_of(h, f, nodes);
    return r.phrase ? text_printf("%s, %s", r.phrase, r.names) : nullptr;
}

bool has_diagnosis(const struct check_result *c) {
    const struct diagnosis *d = &c->diagnosis;
    if (d->from_ns > d->to_ns || d->to_ns == UINT64_MAX) return false; /* a stored result may be damaged */
    return c->verdict == VERDICT_INVALID && (d->trouble == TROUBLE_OUTAGE || d->misses);
}

json_t *diagnosis_json(const struct history *h, const struct check_result *c, uint32_t places) {
    if (!has_diagnosis(c)) return json_null();
    const struct diagnosis *d = &c->diagnosis;
    struct fault_names names = {h, fault_title, places, phrase_with_nodes};
    json_t *o = json_pack("{sf sf so}", "began", ns_to_seconds(diagnosis_began_ns(d)), "stop", ns_to_seconds(d->to_ns),
                          "onset", printed(diagnosis_print_onset, d, names));
    if (d->misses)
        json_object_update_new(o, json_pack("{so so}", "misses", printed(diagnosis_print_misses, d, names), "details",
                                            printed(diagnosis_print_details, d, names)));
    return o;
}
