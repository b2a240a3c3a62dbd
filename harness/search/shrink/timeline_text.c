/* Writes the events of a plan as a timeline. A fault becomes a call of the manual's function, such as
 * network.loss { from = 1, p = 0.5 }. If no function can start it, it is written as a primitive fault. */
#include "harness/search/shrink/text.h"

#include "harness/search/shrink/lua_values.h"

#define PACED_NS_MAX (600 * NS_PER_S) /* a longer delay stands for "never", and may be at the limit of its field */

struct event_writer { /* of one event */
    const struct plan *plan;
    const struct journal_event *e;
    const struct services *services;
    uint32_t all, clients; /* the endpoints that "all" and the option `clients` stand for */
    struct buffer *out;
};

static struct event_writer writer_of(const struct plan *p, const struct journal_event *e, struct buffer *out) {
    struct event_writer x = {p, e, &p->origin->options.target->services, first_nodes(p->world.nodes), .out = out};
    x.clients = mask_of_first(regions_endpoints(&p->world.regions, p->world.nodes)) & ~x.all;
    for (const struct service *s = x.services->list; s < x.services->list + x.services->count; s++) {
        if (s->once || s->is_suite) x.all &= ~s->nodes;
        if (s->is_suite) x.clients |= s->nodes;
    }
    return x;
}

void put_time(struct buffer *out, const struct plan *p, const char *before, uint64_t ns) {
    buffer_seconds(out, before, ns);
    if (p->varies_pace && ns) buffer_printf(out, " * pace");
}

static void put_length(const struct event_writer *x, const char *before, uint64_t ns) {
    if (x->plan->keeps_lengths || ns > PACED_NS_MAX)
        buffer_seconds(x->out, before, ns);
    else
        put_time(x->out, x->plan, before, ns);
}

/* The name of a service stands for all its nodes. Other nodes and the endpoints of clients have only numbers. */
static void put_list(struct buffer *out, const struct services *all, const char *before, uint32_t mask) {
    buffer_printf(out, "%s{", before);
    while (mask) {
        uint32_t node = (uint32_t)__builtin_ctz(mask);
        const struct service *s = service_of_node(all, node);
        bool is_whole = s && !(s->nodes & ~mask);
        if (s)
            put_string(out, " ", bytes_str(is_whole ? s->name : services_node_name(all, node).text));
        else
            buffer_printf(out, " %u", node + 1);
        mask &= ~(is_whole ? s->nodes : 1u << node);
        buffer_printf(out, mask ? "," : " ");
    }
    buffer_printf(out, "}");
}

/* Outside a list, these words select nodes even if a service has the same name; see nemesis/selection.lua. */
static bool is_selector(const char *name) {
    static const char *const words[] = {"random", "leader", "leaders", "follower", "followers", "minority", "majority",
                                        "some",   "all",    "there",   "next",     "others",    "peer",     "peers"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strcmp(words[i], name) == 0) return true;
    return false;
}

/* Like put_list, but a single node or service needs no braces. */
static void put_nodes(const struct event_writer *x, const char *before, uint32_t mask) {
    uint32_t first = mask ? (uint32_t)__builtin_ctz(mask) : 0;
    const struct service *s = service_of_node(x->services, first);
    if (s && mask == s->nodes && !is_selector(s->name))
        put_string(x->out, before, bytes_str(s->name));
    else if (s && mask != s->nodes && mask_count(mask) == 1)
        put_string(x->out, before, bytes_str(services_node_name(x->services, first).text));
    else if (!s && mask_count(mask) == 1 && mask & x->all)
        buffer_printf(x->out, "%s%u", before, first + 1);
    else
        put_list(x->out, x->services, before, mask);
}

/* Returns the selector for these nodes, or NULL if the plan has none for them. */
static const char *role_of(const struct event_writer *x, uint32_t mask) {
    const struct journal_event *e = x->e;
    uint32_t there = e->moment[0] ? 1u << e->moment_node : 0, main = there ? there : 1u << (e->leader % NODES_MAX);
    if (!x->plan->uses_roles || !mask || mask & ~x->all) return nullptr;
    if (mask == x->all) return "all";
    if (!there && e->leader == NODE_NONE) return nullptr;
    if (mask == main) return there ? "there" : "leader";
    if (mask == (x->all & ~main)) return there ? "others" : "followers";
    return mask_count(mask) > 1 ? nullptr : there ? "peer" : "follower";
}

static void put_selection(const struct event_writer *x, const char *before, uint32_t mask, const char *role) {
    if (role)
        buffer_printf(x->out, "%s\"%s\"", before, role);
    else
        put_nodes(x, before, mask);
}

/* Writes two ends of links, as roles if both have one. A random follower and the rest of the cluster are "follower" and
 * "all", since no node has a link to itself. */
static void put_pair(const struct event_writer *x, const char *before, uint32_t a, const char *between, uint32_t b) {
    const char *first = role_of(x, a), *second = role_of(x, b);
    bool is_split = (a ^ b) == x->all;
    if (is_split && first && !second) second = "all";
    if (is_split && second && !first) first = "all";
    if (!first || !second || strcmp(first, second) == 0) first = second = nullptr;
    put_selection(x, before, a, a == x->all ? "all" : first);
    put_selection(x, between, b, b == x->all ? "all" : second);
}

/* The options that select links, as nemesis/network.lua reads them. */
struct ends {
    enum call_trait
        form;      /* TAKES_NODES: around `a`. TAKES_BETWEEN: between `a` and `b`. TAKES_ONE_WAY: from `a` to `b` */
    uint32_t a, b; /* for one way, 0 means that the option is left out */
    enum { CLIENTS_NO, CLIENTS_TOO, CLIENTS_ONLY } clients;
};

static void add_links(uint32_t *links, uint32_t from, uint32_t to) {
    EACH_PLACE(sender, from) links[sender] |= to & ~(1u << sender);
}

static bool selects_links(const struct event_writer *x, struct ends s, uint32_t traits) {
    uint32_t links[ENDPOINTS_MAX] = {}, clients = s.clients ? x->clients : 0;
    if (s.form == TAKES_ONE_WAY) {
        if (s.clients != CLIENTS_ONLY) add_links(links, s.a ? s.a : x->all, s.b ? s.b : x->all);
        add_links(links, s.a, clients);
        if (!(traits & ONLY_REPLIES)) add_links(links, clients, s.b);
    } else {
        uint32_t far = clients | (s.clients == CLIENTS_ONLY ? 0 : s.form == TAKES_NODES ? x->all : s.b);
        add_links(links, s.a, far);
        add_links(links, far, s.a);
    }
    return memcmp(links, x->e->spec.links, sizeof links) == 0;
}

static bool accepts(const struct event_writer *x, const struct fault_call *call, struct ends s) {
    if (s.clients && !(call->traits & TAKES_CLIENTS)) return false;
    if (s.form == TAKES_ONE_WAY ? !s.a && !s.b : !s.a || (s.form == TAKES_BETWEEN && !s.b)) return false;
    switch (call->form) {
    case CALL_ISOLATES: /* it would put spare slots on a side of its own choice */
        return s.form == TAKES_BETWEEN && (s.a ^ s.b) == x->all && s.clients != CLIENTS_ONLY && !x->plan->world.spares;
    case CALL_CUTS_BETWEEN: return s.form == TAKES_BETWEEN;
    case CALL_CUTS_ONE_WAY: return s.form == TAKES_ONE_WAY && s.a && s.b;
    default:
        if (s.form == TAKES_ONE_WAY && ((call->traits & ONLY_REPLIES && !s.a) || (call->traits & NAMES_ALL && !s.b)))
            return false;
        return call->traits & s.form && !(s.form == TAKES_BETWEEN && s.clients);
    }
}

/* Guesses the ends from the links, and returns whether the function can select exactly these links with a guess. */
static bool find_ends(const struct event_writer *x, const struct fault_call *call, struct ends *out) {
    const uint32_t *links = x->e->spec.links;
    uint32_t from = 0, to = 0, to_all = 0, to_clients = 0, from_clients = 0;
    EACH_PLACE(node, x->all) {
        from |= (uint32_t)((links[node] & x->all) != 0) << node;
        to |= links[node] & x->all;
        to_all |= (uint32_t)(((links[node] | 1u << node) & x->all) == x->all) << node;
        to_clients |= (uint32_t)((links[node] & x->clients) != 0) << node;
    }
    EACH_PLACE(client, x->clients) from_clients |= links[client] & x->all;
    uint32_t side = from ? links[__builtin_ctz(from)] & x->all : 0, other = from & ~side;
    uint32_t small = mask_count(side) < mask_count(other) ? side : other, large = from & ~small;

    const struct ends guesses[] = {
        {TAKES_NODES, to_all},
        {TAKES_BETWEEN, small, large},
        {TAKES_BETWEEN, to_clients, x->all & ~to_clients},
        {TAKES_NODES, to_clients},
        {TAKES_ONE_WAY, from},
        {TAKES_ONE_WAY, 0, to},
        {TAKES_ONE_WAY, from, to},
        {TAKES_ONE_WAY, to_clients, from_clients},
        {TAKES_ONE_WAY, to_clients, to},
    };
    for (size_t i = 0; i < sizeof guesses / sizeof *guesses; i++)
        for (*out = guesses[i]; out->clients <= CLIENTS_ONLY; out->clients++)
            if (accepts(x, call, *out) && selects_links(x, *out, call->traits)) return true;
    return false;
}

static void put_field(const struct event_writer *x, const char *name, const struct fault_field *row) {
    const struct fault_spec *spec = &x->e->spec;
    int64_t value = fault_field_get(row, spec);
    const char *text = (const char *)spec + row->offset;
    buffer_printf(x->out, ", %s = ", name);
    switch (row->unit) {
    case FAULT_SWITCH:
    case FAULT_MOMENT: buffer_printf(x->out, "true"); break;
    case FAULT_SHARE: buffer_seconds(x->out, "", (uint64_t)value * (NS_PER_S / PPM)); break;
    case FAULT_SECONDS: put_length(x, "", (uint64_t)value); break;
    case FAULT_OFFSET: buffer_seconds(x->out, value < 0 ? "-" : "", (uint64_t)labs(value)); break;
    case FAULT_NODES: put_list(x->out, nullptr, "", (uint32_t)value); break;
    case FAULT_TEXT: /* the arguments of a task are JSON, which is easier to read in single quotes */
        put_quoted(x->out, "", bytes_str(text), strchr(text, '"') ? '\'' : '"');
        break;
    default: buffer_printf(x->out, "%ld", value);
    }
}

static void put_words(struct buffer *out, const char *before, const char *text) {
    for (const char *word = text; *word; word += strcspn(word, " "), word += strspn(word, " "))
        put_string(out, word == text ? before : ", ", bytes_of(word, strcspn(word, " ")));
    buffer_printf(out, " }");
}

/* Each of the next two writes options, with a comma before each. */
static void put_strengths(const struct event_writer *x, const struct fault_call *call) {
    if (call->literal) buffer_printf(x->out, ", %s", call->literal);
    for (const struct call_option *o = call->options; o < call->options + CALL_OPTIONS_MAX && o->name; o++) {
        const struct fault_field *row = fault_field_named(o->field);
        if (!o->is_required && !fault_field_get(row, &x->e->spec)) continue;
        if (row->offset == offsetof(struct fault_spec, names))
            put_words(x->out, ", names = { ", x->e->spec.names);
        else
            put_field(x, o->name, row);
    }
}

static void put_link_options(const struct event_writer *x, const struct fault_call *call, struct ends s) {
    if (s.form == TAKES_BETWEEN) {
        put_pair(x, ", between = { ", s.a, ", ", s.b);
        buffer_printf(x->out, " }");
    } else if (s.form == TAKES_ONE_WAY && s.a && s.b) {
        put_pair(x, ", from = ", s.a, ", to = ", s.b);
    } else if (s.form == TAKES_ONE_WAY || s.a != x->all || call->traits & NAMES_ALL) {
        const char *before = s.form == TAKES_NODES ? ", nodes = " : s.a ? ", from = " : ", to = ";
        put_selection(x, before, s.a | s.b, (s.a | s.b) == x->all ? "all" : role_of(x, s.a | s.b));
    }
}

static void put_call(const struct event_writer *x, const struct fault_call *call, struct ends s) {
    struct buffer options = {};
    struct event_writer inner = *x;
    const struct fault_spec *spec = &x->e->spec;
    inner.out = &options;
    if (call->form == CALL_ON_LINKS) put_link_options(&inner, call, s);
    if (call->form == CALL_ON_LOOKUPS && spec->nodes)
        put_selection(&inner, ", nodes = ", spec->nodes, spec->nodes == x->all ? "all" : role_of(x, spec->nodes));
    if (call->form == CALL_ON_LOOKUPS && spec->of_clients) s.clients = spec->nodes ? CLIENTS_TOO : CLIENTS_ONLY;
    if (s.clients) buffer_printf(&options, ", clients = %s", s.clients == CLIENTS_ONLY ? "\"only\"" : "true");
    put_strengths(&inner, call);

    buffer_printf(x->out, "%s", call->function);
    if (call->form == CALL_ON_LINKS || call->form == CALL_ON_LOOKUPS) {
        buffer_printf(x->out, options.size ? " {%s }" : " {%s}", buffer_text(&options) + (options.size > 0));
    } else {
        uint32_t who = call->form == CALL_ON_NODES ? spec->nodes : s.a;
        if (call->form == CALL_ON_NODES || call->form == CALL_ISOLATES)
            put_selection(x, "(", who, role_of(x, who));
        else
            put_pair(x, "(", s.a, ", ", s.b);
        if (options.size) buffer_printf(x->out, ", {%s }", buffer_text(&options) + 1);
        buffer_printf(x->out, ")");
    }
    buffer_free(&options);
}

/* Writes the call that starts the fault, and returns its row. Returns NULL if there is none. */
static const struct fault_call *put_fault(const struct event_writer *x) {
    for (const struct fault_call *call = nullptr; (call = fault_call_next(x->e, call));) {
        struct ends s = {};
        if (call->kind == FAULT_LINK ? !find_ends(x, call, &s) : !x->e->spec.nodes && !x->e->spec.of_clients) continue;
        put_call(x, call, s);
        return call;
    }
    return nullptr;
}

/* The arguments of a task become a Lua value only if they are written as upkeep() writes them. */
static bool put_task(const struct event_writer *x) {
    const struct fault_spec *spec = &x->e->spec;
    if (spec->kind != FAULT_UPKEEP || !spec->nodes || !*spec->task || strcmp(x->e->name, spec->task) != 0) return false;
    if (*spec->arguments && !is_compact_json(spec->arguments)) return false;

    put_string(x->out, "upkeep(", bytes_str(spec->task));
    put_selection(x, ", ", spec->nodes, role_of(x, spec->nodes));
    if (*spec->arguments) put_compact_json(x->out, ", ", spec->arguments);
    buffer_printf(x->out, ")");
    return true;
}

char *fault_call_text(const struct run_options *o, const struct journal *j, uint32_t fault) {
    for (size_t i = 0; i < j->count; i++) {
        if (j->events[i].fault != fault) continue;
        struct buffer out = {};
        struct plan p = {&(struct plan_origin){.options = *o}, .world = *j->world};
        struct event_writer x = writer_of(&p, &j->events[i], &out);
        if (put_fault(&x) || put_task(&x)) return buffer_text(&out);
    }
    return nullptr;
}

static void put_primitive_links(const struct event_writer *x) {
    const uint32_t *links = x->e->spec.links;
    uint32_t from = 0, to = 0;
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) {
        from |= (uint32_t)(links[i] != 0) << i;
        to |= links[i];
    }
    uint32_t side = from ? links[__builtin_ctz(from)] : 0;
    if (selects_links(x, (struct ends){TAKES_NODES, x->all}, 0)) return;

    if (from && selects_links(x, (struct ends){TAKES_BETWEEN, from & ~side, side}, 0)) {
        put_pair(x, ", between = { ", from & ~side, ", ", side);
        buffer_printf(x->out, " }");
    } else if (from && selects_links(x, (struct ends){TAKES_ONE_WAY, from, to}, 0)) {
        put_pair(x, ", from = ", from, ", to = ", to);
    } else if (x->services->count) {
        buffer_printf(x->out, ", links = {");
        EACH_PLACE(sender, from) {
            if (service_of_node(x->services, sender))
                put_string(x->out, " [", bytes_str(services_node_name(x->services, sender).text));
            else
                buffer_printf(x->out, " [%u", sender + 1);
            put_list(x->out, x->services, "] = ", links[sender]);
            if (from >> sender > 1) buffer_printf(x->out, ",");
        }
        buffer_printf(x->out, " }");
    } else {
        buffer_printf(x->out, ", links = {");
        for (uint32_t i = 0; from >> i; i++) put_list(x->out, nullptr, i ? ", " : " ", links[i]);
        buffer_printf(x->out, " }");
    }
}

static void put_primitive_fields(const struct event_writer *x) {
    const struct fault_spec *spec = &x->e->spec;
    EACH_FAULT_FIELD(row)
        if (fault_field_get(row, spec)) put_field(x, row->name, row);
    if (x->e->transfer)
        buffer_printf(x->out, ", to = %d", __builtin_ctz(spec->nodes) + 1);
    else if (spec->kind == FAULT_LINK)
        put_primitive_links(x);
    else if (spec->kind != FAULT_MEMBERS)
        put_selection(x, ", nodes = ", spec->nodes, role_of(x, spec->nodes));
}

/* A timeline numbers its primitive faults, as in "loss #1". Such a name is not the user's. */
static bool has_own_name(const struct journal_event *e, const struct fault_call *call) {
    const char *number = strrchr(e->name, '#');
    if (!*e->name || (number && number[1] && !number[1 + strspn(number + 1, "0123456789")])) return false;
    if (!call) return true;
    return call->traits & NAMES_ITSELF ? strncmp(e->name, call->name, strlen(call->name)) != 0
                                       : strcmp(e->name, call->name) != 0;
}

static void put_event(struct buffer *out, const struct plan *p, const struct journal_event *e) {
    struct event_writer x = writer_of(p, e, out);
    buffer_printf(out, "    { ");
    const struct fault_call *call = put_fault(&x);
    bool is_task = put_task(&x), is_primitive = !call && !is_task;
    if (is_primitive) put_string(out, "", bytes_str(e->transfer ? "transfer" : fault_kinds[e->spec.kind].name));
    if (!is_task && has_own_name(e, call)) put_string(out, ", name = ", bytes_str(e->name));

    put_time(out, p, ", at = ", e->at_ns);
    if (e->moment[0]) put_string(out, ", when = ", bytes_str(e->moment));
    if (e->moment[0] && !p->uses_roles) put_nodes(&x, ", on = ", 1u << e->moment_node);
    if (e->lasts_ns != UINT64_MAX) put_length(&x, ", lasts = ", e->lasts_ns);
    if (is_primitive) put_primitive_fields(&x);
    buffer_printf(out, " },\n");
}

bool has_only_calls(const struct plan *p) {
    struct buffer unused = {};
    bool all = true;
    for (const struct journal_event *e = p->events; all && e < plan_events_end(p); e++) {
        struct event_writer x = writer_of(p, e, &unused);
        all = put_fault(&x) || put_task(&x);
    }
    buffer_free(&unused);
    return all;
}

static void put_milliseconds(struct buffer *out, const char *before, uint64_t ns) {
    buffer_seconds(out, before, (ns + NS_PER_MS - 1) / NS_PER_MS * NS_PER_MS);
}

static void put_schedule(struct buffer *out, const struct plan *p, const struct journal_event *e) {
    struct event_writer x = writer_of(p, e, out);
    buffer_printf(out, "    every { fault = ");
    bool is_call = put_fault(&x) || put_task(&x);
    assert(is_call);
    if (e->moment[0]) put_string(out, ", when = ", bytes_str(e->moment));
    if (e->moment[0] && !p->uses_roles) put_nodes(&x, ", on = ", 1u << e->moment_node);
    put_milliseconds(out, ", after = ", p->events[0].at_ns);
    put_milliseconds(out, ", min = 0, max = ", p->period_ns);
    put_milliseconds(out, ", duration = { ", e->lasts_ns / 2);
    put_milliseconds(out, ", ", e->lasts_ns * 2);
    buffer_printf(out, " } },\n");
}

void put_timeline(struct buffer *out, const struct plan *p) {
    if (p->repeats_apart) {
        buffer_printf(out, "  nemesis = {\n");
        for (uint32_t i = 0; i < p->events_count; i++) put_schedule(out, p, &p->events[i]);
        buffer_printf(out, "  },\n");
        return;
    }

    buffer_printf(out, "  nemesis = %s", p->events_count ? "timeline {" : "{},\n");
    if (!p->events_count) return;
    if (p->rounds > 1) {
        buffer_printf(out, " rounds = %u", p->rounds);
        put_time(out, p, ", period = ", p->period_ns);
    }
    buffer_printf(out, "%s\n", p->rounds > 1 ? "," : "");
    for (uint32_t i = 0; i < p->events_count; i++) put_event(out, p, &p->events[i]);
    buffer_printf(out, "  },\n");
}
