/* The fault `lie`. Each active fault is one rule, and all that apply to a message change it in turn. A rule draws no
 * random numbers: the same message gets the same lie, so a liar tells all receivers of a rule one story.
 *
 * A frame keeps its sender and receiver, so a liar cannot speak for another node. A lie that the decoder would refuse
 * is not told, since it would only be another way to withhold the message. */
#include <stdlib.h>

#include "harness/worlds/sim/falsify.h"
#include "harness/worlds/sim/sim_internal.h"
#include "targets/node/catalogue.h"

enum {
    AGES = 4,                    /* earlier messages of each kind: about 1, 8 and 64 messages ago, and the first */
    COPY_BYTES_PER_S = 32 << 10, /* of one kind and for one receiver; bounds what a flood costs the simulator */
    MESSAGES_PER_S = 20000,      /* likewise, and far more than a node sends by itself */
    TEXT_MAX = 200,
};

static const char *const lie_names[LIES] = {"plus_one", "minus_one", "zero",     "huge",    "earlier",
                                            "changed",  "empty",     "withheld", "repeated"};

struct sent_kind {
    uint64_t count; /* of different messages */
    struct laid_message latest, earlier[AGES];
    uint64_t second;                                               /* to which the next two refer */
    uint32_t copied_bytes[ENDPOINTS_MAX], messages[ENDPOINTS_MAX]; /* by receiver */
};

struct liar {
    struct sent_kind kinds[MESSAGE_KINDS_MAX]; /* 0 stands for the answers to clients */
    struct laid_message lie, before;           /* the message that is being changed, and its last good form */
};

static enum lie lie_named(const char *name) { /* LIES if there is none */
    enum lie how = 0;
    while (how < LIES && strcmp(lie_names[how], name) != 0) how++;
    return how;
}

static const char *field_of(const struct fault_spec *rule, enum lie how) {
    return how == LIE_CHANGED || how == LIE_EMPTY || how == LIE_WITHHELD ? "payload" : rule->field;
}

static void list_once(struct buffer *list, const char *name) {
    char *item = xformat("\"%s\"", name);
    if (!list->size || !strstr((char *)list->data, item)) buffer_printf(list, "%s%s", list->size ? ", " : "", item);
    free(item);
}

/* Returns -1 unless the protocol has the rule's message, and that has its field. */
static int check_names(const struct sim *s, const struct fault_spec *rule, const char *field, struct error *e) {
    struct buffer messages = {}, fields = {};
    bool has_message = false, has_field = !*field;
    for (uint8_t kind = 0; kind < MESSAGE_KINDS_MAX; kind++) {
        struct message_layout layout;
        const char *name = protocol_message_kind(s->protocol, kind, &layout);
        if (name) list_once(&messages, name);
        if (!name || (rule->message[0] && strcmp(rule->message, name) != 0)) continue;
        has_message = true;
        has_field |= layout_find(&layout, field) != nullptr;
        for (uint32_t i = 0; i < layout.count; i++) list_once(&fields, layout.fields[i].name);
    }

    if (!has_message)
        error_set(e, "%s has no message \"%s\"; it has %s", s->protocol->name, rule->message, (char *)messages.data);
    else if (!has_field)
        error_set(e, "the %s of %s has no field \"%s\"; it has %s",
                  rule->message[0] ? rule->message : "table of messages", s->protocol->name, field,
                  fields.size ? (char *)fields.data : "none");
    buffer_free(&messages);
    buffer_free(&fields);
    return has_message && has_field ? 0 : -1;
}

int lies_check_rule(const struct sim *s, const struct fault_spec *rule, struct error *e) {
    enum lie how = lie_named(rule->how);
    bool names_payload = strcmp(rule->field, "payload") == 0;
    if (how == LIES)
        return error_set(e,
                         "how must be one of plus_one, minus_one, zero, huge, earlier, changed, empty, withheld and "
                         "repeated, not \"%s\"",
                         rule->how);
    if (how < LIE_EARLIER && (!rule->field[0] || names_payload))
        return error_set(e, "how = \"%s\" needs the field of a number; for a payload, use \"changed\" or \"empty\"",
                         rule->how);
    if (how > LIE_EARLIER && rule->field[0] && !(names_payload && how <= LIE_EMPTY))
        return error_set(e, "how = \"%s\" needs no field; remove field = \"%s\"", rule->how, rule->field);
    if (rule->client && how != LIE_WITHHELD) return error_set(e, "client needs how = \"withheld\"");
    if (rule->client > s->config.clients)
        return error_set(e, "client must be a number from 1 to %u, not %u", s->config.clients, rule->client);
    if (rule->lie.copies && how == LIE_WITHHELD) return error_set(e, "a withheld message has no copies");
    return check_names(s, rule, how == LIE_WITHHELD ? "" : field_of(rule, how), e);
}

void lies_add_liars(struct sim *s, uint32_t nodes) {
    s->world.activity.liars |= nodes;
    oracle_add_faulty(s, nodes);
    EACH_PLACE(node, nodes)
        if (!s->liars[node]) s->liars[node] = xcalloc(1, sizeof *s->liars[node]);
}

void lies_forget(struct sim *s) {
    for (struct liar **l = s->liars; l < s->liars + NODES_MAX; l++) {
        if (!*l) continue;
        for (struct sent_kind *k = (*l)->kinds; k < (*l)->kinds + MESSAGE_KINDS_MAX; k++) {
            buffer_free(&k->latest.bytes);
            for (size_t age = 0; age < AGES; age++) buffer_free(&k->earlier[age].bytes);
        }
        buffer_free(&(*l)->lie.bytes);
        buffer_free(&(*l)->before.bytes);
        free(*l);
        *l = nullptr;
    }
}

static struct bytes bytes_in(const struct laid_message *m) {
    return bytes_of(m->bytes.data, m->bytes.size);
}

static void copy_message(struct laid_message *to, const struct laid_message *from) {
    to->bytes.size = 0;
    buffer_append(&to->bytes, from->bytes.data, from->bytes.size);
    to->layout = from->layout;
}

static bool lay_out(const struct sim *s, uint8_t kind, struct laid_message *m) {
    if (kind) return s->protocol->lay_out(bytes_in(m), (uint8_t)(s->nodes - s->config.twins), &m->layout);
    protocol_message_kind(s->protocol, 0, &m->layout);
    return m->bytes.data[0] < STATUSES;
}

/* An answer gets the layout that protocol_message_kind gives it. */
static void read_frame(const struct sim *s, const struct frame *f, struct laid_message *out) {
    out->bytes.size = 0;
    if (!f->kind) buffer_append(&out->bytes, &f->status, sizeof f->status);
    if (!f->kind) buffer_append(&out->bytes, &f->size, sizeof f->size);
    buffer_append(&out->bytes, f->data, f->size);
    bool is_well_formed = lay_out(s, f->kind, out);
    assert(is_well_formed);
}

static uint32_t frame_with(struct sim *s, uint32_t original, const struct laid_message *m) {
    size_t skipped = s->frames[original].kind ? 0 : sizeof(uint8_t) + sizeof(uint32_t);
    uint32_t id = frame_like(s, original, bytes_of(m->bytes.data + skipped, m->bytes.size - skipped));
    if (skipped) s->frames[id].status = m->bytes.data[0];
    return id;
}

/* A broadcast counts once, so that all its receivers get the same earlier message. */
static void remember(struct sent_kind *k, const struct laid_message *m) {
    if (k->count && bytes_equal(bytes_in(&k->latest), bytes_in(m))) return;
    for (uint64_t age = 0, period = 1; k->count && age < AGES; age++, period *= 8)
        if (age + 1 < AGES ? (k->count - 1) % period == 0 : k->count == 1) copy_message(&k->earlier[age], &k->latest);
    copy_message(&k->latest, m);
    k->count++;
}

static bool is_about(const struct sim *s, const struct active_fault *a, const struct frame *f) {
    const struct fault_spec *rule = &a->spec;
    if (!a->id || rule->kind != FAULT_LIE || !(rule->nodes >> f->from & 1)) return false;
    if (rule->lie.receivers && !(f->kind && rule->lie.receivers >> f->to & 1)) return false;
    if (rule->client && !f->kind && f->client + 1 != rule->client) return false;
    return !rule->message[0] || strcmp(rule->message, f->kind ? s->protocol->message_names[f->kind] : ANSWER_NAME) == 0;
}

/* Applies one rule to l->lie, and returns whether that has changed. */
static bool apply_rule(const struct sim *s, struct liar *l, const struct fault_spec *rule, uint8_t kind,
                       uint64_t copy) {
    const struct sent_kind *k = &l->kinds[kind];
    enum lie how = lie_named(rule->how);
    if (how == LIE_REPEATED) return false;
    struct falsehood lie = {how, field_of(rule, how), hash_mix(s->config.seed, copy)};
    if (k->count > 1) lie.earlier = &k->earlier[hash_mix(lie.random, k->count) % AGES];
    if (rule->client) {
        const struct buffer *request = &s->clients[rule->client - 1].slot.client.command;
        lie.censored = bytes_of(request->data, request->size);
    }

    copy_message(&l->before, &l->lie);
    falsify(&l->lie, &lie);
    if (bytes_equal(bytes_in(&l->lie), bytes_in(&l->before))) return false;
    if (lay_out(s, kind, &l->lie)) return true;
    copy_message(&l->lie, &l->before);
    return false;
}

/* Counts the effect of a rule. Returns whether to report it: the trace has all lies, and the log the first. */
static bool count_effect(const struct sim *s, struct active_fault *a) {
    return a->evidence.affected++ == 0 || world_is_traced(&s->world);
}

static void report(struct sim *s, const struct active_fault *a, const struct frame *truth, const char *what) {
    char text[TEXT_MAX], receiver[ENDPOINT_NAME_MAX];
    frame_text(s, truth, text, sizeof text);
    endpoint_name(s, truth->to, truth->client, receiver);
    if (a->evidence.affected == 1) world_log(&s->world, truth->from, "lies to %s: %s \"%s\"", receiver, what, text);
    if (world_is_traced(&s->world))
        trace_node(s, TRACED_RARE_EFFECT, truth->from, "lies to %s: %s \"%s\"", receiver, what, text);
}

static void report_change(struct sim *s, const struct active_fault *a, uint32_t truth, const struct liar *l) {
    struct frame lie = s->frames[truth];
    struct buffer what = {};
    char text[TEXT_MAX];
    if (lie.kind) {
        lie.data = l->lie.bytes.data;
        lie.size = (uint32_t)l->lie.bytes.size;
        frame_text(s, &lie, text, sizeof text);
    }
    buffer_printf(&what, "sends \"%s\" (", lie.kind ? text : ANSWER_NAME);
    print_difference(&l->lie, &l->before, &what);
    buffer_printf(&what, ") instead of");
    report(s, a, &s->frames[truth], (char *)what.data);
    buffer_free(&what);
}

/* If two nodes answer each other's messages, each copy can start an exchange that never ends. */
static bool is_in_storm(struct sim *s, const struct frame *f, struct sent_kind *k) {
    if (k->second != s->now_ns / NS_PER_S) {
        k->second = s->now_ns / NS_PER_S;
        memset(k->copied_bytes, 0, sizeof k->copied_bytes);
        memset(k->messages, 0, sizeof k->messages);
    }
    if (!f->kind || ++k->messages[f->to] <= MESSAGES_PER_S) return false;
    world_note(&s->world, NOTE_LIAR_IN_STORM);
    return true;
}

/* Returns how many copies of the frame the rules ask for, and the budget allows. */
static uint32_t count_copies(struct sim *s, const struct frame *f, struct sent_kind *k) {
    if (is_in_storm(s, f, k)) return 0;
    uint32_t bytes = f->size + FRAME_HEADER_BYTES, most = 1 + (COPY_BYTES_PER_S - k->copied_bytes[f->to]) / bytes;
    uint32_t copies = 1;
    for (struct active_fault *a = s->faults.list; a < s->faults.list + s->faults.slots; a++) {
        if (!is_about(s, a, f)) continue;
        enum lie how = lie_named(a->spec.how);
        uint32_t wanted = a->spec.lie.copies ? a->spec.lie.copies : how == LIE_REPEATED ? 2 : 1;
        bool withholds = how == LIE_WITHHELD && !(a->spec.client && f->kind);
        a->evidence.offered++;
        if (withholds && count_effect(s, a)) report(s, a, f, "withholds");
        if (withholds) return 0;
        if (how == LIE_REPEATED && most > 1 && wanted > 1 && count_effect(s, a)) report(s, a, f, "repeats");
        if (wanted > copies) copies = wanted < most ? wanted : most;
    }
    k->copied_bytes[f->to] += (copies - 1) * bytes;
    return copies;
}

void lies_send(struct sim *s, uint32_t id) {
    const struct frame truth = s->frames[id]; /* the frames move when there are more */
    struct liar *l = is_client(s, truth.from) ? nullptr : s->liars[truth.from];
    if (!l || !s->node[truth.from].up || (!truth.kind && truth.client == OPERATOR)) {
        sim_send_to_copies(s, id);
        return;
    }

    struct sent_kind *k = &l->kinds[truth.kind];
    read_frame(s, &truth, &l->lie);
    remember(k, &l->lie);
    uint32_t copies = count_copies(s, &truth, k);
    for (uint32_t i = 0; i < copies; i++) {
        copy_message(&l->lie, &k->latest);
        for (struct active_fault *a = s->faults.list; a < s->faults.list + s->faults.slots; a++) {
            if (!is_about(s, a, &truth) || !apply_rule(s, l, &a->spec, truth.kind, i)) continue;
            if ((i == 0 || !a->evidence.affected) && count_effect(s, a)) report_change(s, a, id, l);
        }
        sim_send_to_copies(s, frame_with(s, id, &l->lie));
    }
    frame_release(s, id);
}
