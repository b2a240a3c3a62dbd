/* Collects the findings of the simulated kernel over the seeds of a hunt or a test. */
#include "base/json.h"
#include "harness/search/internal.h"

void findings_pack(const json_t *findings, struct pool_report *out) {
    json_t *packed = json_array();
    for (int kind = FINDING_KINDS - 1; kind >= 0; kind--) { /* the gravest first, in case not all of them fit */
        for (size_t i = 0; i < json_array_size(findings); i++) {
            const json_t *f = json_array_get(findings, i);
            json_t *name = json_object_get(f, "kind");
            if (strcmp(json_string_value(name), history_finding_names[kind]) == 0)
                json_array_append_new(
                    packed, json_pack("[O, O, O]", name, json_object_get(f, "program"), json_object_get(f, "what")));
        }
    }
    size_t size;
    for (size_t kept = json_array_size(packed);
         (size = json_dumpb(packed, out->findings, sizeof out->findings, JSON_COMPACT)) >= sizeof out->findings;) {
        json_array_remove(packed, kept);
        json_array_set_new(packed, --kept,
                           json_pack("[s, s, s]", history_finding_names[FINDING_UNSUPPORTED], "some programs",
                                     "more findings than fit here; run a seed to see all of them"));
    }
    out->findings[size] = 0;
    json_decref(packed);
}

static json_t *find_or_add(json_t *all, const json_t *packed) {
    static const char *const keys[] = {"kind", "program", "what"};
    json_t *known;
    size_t i, same;
    json_array_foreach(all, i, known) {
        for (same = 0; same < 3 && json_equal(json_object_get(known, keys[same]), json_array_get(packed, same));)
            same++;
        if (same == 3) return known;
    }
    known = json_object();
    for (i = 0; i < 3; i++) json_object_set(known, keys[i], json_array_get(packed, i));
    json_array_append_new(all, known);
    return known;
}

void findings_collect(json_t **all, const struct pool_report *r, uint64_t seed) {
    json_t *packed = *r->findings ? json_loads(r->findings, 0, NULL) : NULL;
    if (!*all) *all = json_array();
    for (size_t i = 0; i < json_array_size(packed); i++) {
        json_t *known = find_or_add(*all, json_array_get(packed, i));
        json_int_t seeds = json_integer_at(known, "seeds");
        if (!seeds || (json_int_t)seed < json_integer_at(known, "seed"))
            json_object_set_new(known, "seed", json_integer((json_int_t)seed));
        json_object_set_new(known, "seeds", json_integer(seeds + 1));
    }
    json_decref(packed);
}
