/*
 * Matches frames against the active rules, counts evidence, and logs rule changes. Rules without a filter are combined
 * once per link, so more of them cost no more per frame. A filter is evaluated for each frame on its links.
 */
#include "nemesis/switch/internal.h"

#include <errno.h>
#include <stdlib.h>

static void refresh_link(struct net_switch *s, uint8_t from, uint8_t to) {
    struct link *l = &s->links[from][to];
    l->condition = (struct link_condition){.jitter_ns = l->jitter_ns, .rate_bytes_per_s = l->bandwidth};
    l->plain = l->filtered = 0;
    for (uint32_t slot = 0; slot < RULES_MAX; slot++) {
        const struct rule *r = &s->rules[slot];
        if (!r->id || !(r->links[from] >> to & 1)) continue;
        if (r->lanes) {
            l->filtered |= UINT64_C(1) << slot;
        } else {
            l->plain |= UINT64_C(1) << slot;
            l->condition = link_condition_add(l->condition, r->condition);
        }
    }
}

static void refresh_all_links(struct net_switch *s) {
    for (uint8_t from = 0; from < s->options.endpoints; from++)
        for (uint8_t to = 0; to < s->options.endpoints; to++) refresh_link(s, from, to);
}

uint64_t rules_match(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, struct link_condition *c,
                     struct link_queue **lane) {
    const struct link *l = &s->links[from][to];
    uint64_t matched = l->plain;
    for (uint64_t left = l->filtered; left; left &= left - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(left);
        struct rule *r = &s->rules[slot];
        if (r->compiled && !filter_matches(r->compiled, frame)) continue;
        if (r->from_opener && !is_from_opener(&s->openers, from, to, packet_in(frame), s->now_ns)) continue;
        if (!(matched & l->filtered)) *lane = &r->lanes[from][to];
        matched |= UINT64_C(1) << slot;
        *c = link_condition_add(*c, r->condition);
    }
    return matched;
}

void rules_count_evidence(struct net_switch *s, uint64_t slots, const struct frame_fate *fate, bool late) {
    for (; slots; slots &= slots - 1) {
        struct rule *r = &s->rules[__builtin_ctzll(slots)];
        r->evidence.offered++;
        r->evidence.affected += frame_affected(&r->condition, fate, late);
    }
}

void log_event(struct net_switch *s, const char *event, json_t *more) {
    json_t *line =
        json_pack("{s:I, s:s}", "t_ns", (json_int_t)(switch_read_clock(s) - s->options.start_ns), "event", event);
    json_object_update_new(line, more);
    char *text = s->log ? shorten_json_numbers(json_dumps(line, JSON_COMPACT)) : nullptr;
    if (text && (fprintf(s->log, "%s\n", text) < 0 || fflush(s->log)) && !s->write_error) s->write_error = errno;
    free(text);
    json_decref(line);
}

#define JSON_SWITCH(value) json_boolean(value)
#define JSON_SHARE(value) json_integer(value)
#define JSON_SECONDS(value) json_integer((json_int_t)(value))
#define JSON_BYTES(value) json_integer((json_int_t)(value))
#define JSON_MOMENT(value) json_boolean((value) != 0)

static json_t *rule_json(const struct rule *r) {
    const struct link_condition *c = &r->condition;
    json_t *links = json_array();
    for (int from = 0; from < SWITCH_PORTS_MAX; from++)
        for (int to = 0; to < SWITCH_PORTS_MAX; to++)
            if (r->links[from] >> to & 1) json_array_append_new(links, json_pack("[i,i]", from, to));
    json_t *condition = json_object();
#define LINK_FIELD(member, name, unit, ...) json_object_set_new(condition, #member, JSON_##unit(c->member));
#include "nemesis/faults.def"
    return json_pack("{s:i, s:o, s:o, s:s, s:b}", "rule", (int)r->id, "links", links, "condition", condition, "filter",
                     r->filter, "from_opener", r->from_opener);
}

static int filter_compile(struct rule *r, const char *filter, struct error *e) {
    if (strlen(filter) >= sizeof r->filter)
        return error_set(e, "the link filter \"%.40s...\" is longer than %zu characters", filter, sizeof r->filter - 1);
    memcpy(r->filter, filter, strlen(filter) + 1);
    return (r->compiled = filter_new(filter, e)) ? 0 : -1;
}

static void rule_clear(struct rule *r) {
    filter_free(r->compiled);
    free(r->lanes);
    *r = (struct rule){};
}

static uint32_t add_rule(struct net_switch *s, struct rule added, const char *filter, struct error *e) {
    for (uint32_t from = 0; from < SWITCH_PORTS_MAX; from++) {
        added.links[from] &= ~(UINT32_C(1) << from);
        uint32_t existing = from < s->options.endpoints ? first_nodes(s->options.endpoints) : 0;
        if (added.links[from] & ~existing) {
            error_set(e, "the rule names a link that does not exist; the switch has %u endpoints",
                      s->options.endpoints);
            return 0;
        }
    }
    if (filter && filter[0] && filter_compile(&added, filter, e)) return 0;
    if (added.compiled || added.from_opener) added.lanes = xcalloc(SWITCH_PORTS_MAX, sizeof *added.lanes);
    switch_lock(s);
    uint32_t slot = 0;
    while (slot < RULES_MAX && s->rules[slot].id) slot++;
    if (slot == RULES_MAX) {
        switch_unlock(s);
        rule_clear(&added);
        error_set(e, "at most %u link rules can be active at once; end some faults first", RULES_MAX);
        return 0;
    }
    forward_pending_frames(s);
    link_condition_begin(&added.condition, s->now_ns);
    uint32_t id = added.id = ++s->rules_added;
    s->rules[slot] = added;
    refresh_all_links(s);
    log_event(s, "rule_add", rule_json(&added));
    switch_unlock(s);
    return id;
}

uint32_t switch_rule_add(struct net_switch *s, const uint32_t links[ENDPOINTS_MAX],
                         const struct link_condition *condition, const char *filter, struct error *e) {
    struct rule added = {.condition = *condition};
    memcpy(added.links, links, ENDPOINTS_MAX * sizeof *links);
    return add_rule(s, added, filter, e);
}

uint32_t switch_rule_add_fault(struct net_switch *s, const struct fault_spec *spec, struct error *e) {
    struct rule added = {.condition = spec->link, .from_opener = spec->from_opener};
    memcpy(added.links, spec->links, sizeof added.links);
    return add_rule(s, added, spec->filter, e);
}

struct fault_evidence switch_rule_remove(struct net_switch *s, uint32_t rule) {
    struct fault_evidence evidence = {};
    switch_lock(s);
    for (uint32_t slot = 0; slot < RULES_MAX && rule; slot++) {
        struct rule *r = &s->rules[slot];
        if (r->id != rule) continue;
        forward_pending_frames(s);
        evidence = r->evidence;
        json_t *line = rule_json(r);
        json_object_set_new(line, "offered", json_integer((json_int_t)evidence.offered));
        json_object_set_new(line, "affected", json_integer((json_int_t)evidence.affected));
        log_event(s, "rule_remove", line);
        rule_clear(r);
        refresh_all_links(s);
    }
    switch_unlock(s);
    return evidence;
}

void switch_begin_stream_fault(struct net_switch *s, const struct fault_spec *spec) {
    assert(!s->options.remote);
    switch_lock(s);
    if (!s->streams) s->streams = streams_new(&s->prng);
    streams_begin_fault(s->streams, spec);
    switch_unlock(s);
}

struct stream_outcome switch_end_stream_fault(struct net_switch *s, const struct fault_spec *spec) {
    switch_lock(s);
    struct stream_outcome outcome = streams_end_fault(s->streams, spec);
    switch_unlock(s);
    return outcome;
}

void rules_free(struct net_switch *s) {
    streams_free(s->streams);
    openers_free(&s->openers);
    for (uint32_t slot = 0; slot < RULES_MAX; slot++) rule_clear(&s->rules[slot]);
    if (s->log) fclose(s->log);
}

void switch_link(struct net_switch *s, uint8_t from, uint8_t to, uint64_t latency_ns, uint64_t jitter_ns,
                 uint64_t bytes_per_s) {
    assert(from < s->options.endpoints && to < s->options.endpoints);
    switch_lock(s);
    s->links[from][to].base_ns = latency_ns;
    s->links[from][to].jitter_ns = jitter_ns;
    s->links[from][to].bandwidth = bytes_per_s;
    refresh_link(s, from, to);
    switch_unlock(s);
}
