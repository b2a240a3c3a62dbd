/* harrow kv: reads the options, selects the verb, and performs single operations such as get and put. */
#include "harness/cli/kv/kv_internal.h"

#include <errno.h>
#include <stdlib.h>

#include "base/clock.h"
#include "harness/cli/cli.h"

static const struct {
    const char *usage;
    size_t count;
} argument_forms[] = {
    [ARGUMENT_NONE] = {"KEY", 1},
    [ARGUMENT_VALUE] = {"KEY VALUE [LEASE]", 2},
    [ARGUMENT_PAIR] = {"KEY OLD NEW", 3},
    [ARGUMENT_INTEGER] = {"KEY N", 2},
};

int kv_parse_integer(struct bytes text, int64_t *out) {
    char copy[32], *end;
    if (text.size == 0 || text.size >= sizeof copy) return -1;
    memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    errno = 0;
    *out = strtoll(copy, &end, 10);
    return errno || end != copy + text.size ? -1 : 0;
}

int kv_parse_positive(const char *text, uint64_t max, uint64_t *out) {
    *out = strtoull(text, nullptr, 10);
    return text[strspn(text, "0123456789")] || *out < 1 || *out > max ? -1 : 0;
}

int kv_parse_node(const char *text, uint8_t *place) {
    uint64_t number;
    if (kv_parse_positive(text + (*text == 'n'), MEMBERS_MAX, &number))
        return kv_usage("\"%s\" is not a node: use a number from 1 to %d, such as 2 or n2", text, MEMBERS_MAX);
    *place = (uint8_t)(number - 1);
    return 0;
}

struct kv_op *kv_add_op(struct kv_command *to, struct kv_op op, struct error *e) {
    if (to->ops_count == KV_OPS_MAX) {
        error_set(e, "too long: a transaction can have at most %d comparisons and operations", KV_OPS_MAX - 1);
        return nullptr;
    }
    to->ops[to->ops_count] = op;
    return &to->ops[to->ops_count++];
}

static struct kv_value bytes_value(struct bytes text) {
    return (struct kv_value){.kind = KV_BYTES, .bytes = text};
}

static uint16_t find_operation(struct bytes verb) {
    uint16_t f = 0;
    while (f < OP_CUSTOM && !(known_operations[f].command && bytes_equal(verb, bytes_str(known_operations[f].command))))
        f++;
    return f;
}

int kv_parse_op(struct kv_command *to, struct bytes verb, const struct bytes *words, size_t count, struct error *e) {
    uint16_t f = find_operation(verb);
    if (f == OP_CUSTOM)
        return error_set(e, "there is no operation \"%.*s\"; expected put, get, del, append, add or set-add",
                         (int)verb.size, verb.data);
    const struct operation *o = &known_operations[f];
    const char *usage = argument_forms[o->argument].usage;
    size_t wanted = argument_forms[o->argument].count;
    bool leased = o->argument == ARGUMENT_VALUE && count == wanted + 1;
    if (count != wanted && !leased) return error_set(e, "wrong number of arguments; usage: %s %s", o->command, usage);
    struct kv_op op = {.f = (uint8_t)f, .key = words[0]};
    if (op.key.size == 0 || op.key.size > KV_KEY_BYTES_MAX)
        return error_set(e, "a key must have 1 to %d bytes; this one has %zu", KV_KEY_BYTES_MAX, op.key.size);
    for (size_t i = 1; i < count; i++)
        if (words[i].size > KV_VALUE_BYTES_MAX)
            return error_set(e, "a value can have at most %d bytes; this one has %zu", KV_VALUE_BYTES_MAX,
                             words[i].size);
    if (o->argument == ARGUMENT_PAIR) op.expected = bytes_value(words[1]);
    if (o->argument == ARGUMENT_VALUE || o->argument == ARGUMENT_PAIR) op.value = bytes_value(words[wanted - 1]);
    if (o->argument == ARGUMENT_INTEGER) {
        op.value.kind = KV_COUNTER;
        if (kv_parse_integer(words[1], &op.value.counter))
            return error_set(e, "\"%.*s\" is not a 64-bit integer; usage: %s %s", (int)words[1].size, words[1].data,
                             o->command, usage);
    }
    if (!kv_add_op(to, op, e)) return -1;
    return !leased || kv_add_op(to, (struct kv_op){KV_ATTACH, op.key, bytes_value(words[2]), {}}, e) ? 0 : -1;
}

static int print_answer(const struct kv_options *c, uint16_t f, const struct kv_result *r) {
    const struct kv_value *value = &r->values[0];
    bool absent = r->values_count == 0 || value->kind == KV_ABSENT;
    bool found = !absent && (f != OP_DELETE || value->counter != 0);
    bool missing = (f == OP_READ || f == OP_DELETE) && !found;
    if (c->json) {
        json_t *root = json_pack("{s:s, s:I}", "status", r->status == KV_OK ? "ok" : "mismatch", "revision",
                                 (json_int_t)r->revision);
        if (r->values_count) kv_json_set_value(root, value);
        kv_print_json(c, root);
    } else if (r->status == KV_CAS_MISMATCH) {
        fprintf(stderr, "harrow kv: %s\n", absent ? "mismatch: there is no such key" : "mismatch: the value is");
        if (!absent) kv_print_value(value);
    } else if (missing) {
        fprintf(stderr, "harrow kv: there is no key \"%s\"\n", c->arguments[1]);
    } else if (f != OP_DELETE && !absent) {
        kv_print_value(value);
    }
    return r->status != KV_OK || missing ? EXIT_INVALID : EXIT_VALID;
}

static int run_operation(const struct kv_options *c, struct kv_cluster *k) {
    struct kv_command command = {};
    struct kv_result result;
    struct error e;
    struct bytes words[3];
    size_t count = c->arguments_count - 1;
    for (size_t i = 0; i < count && i < 3; i++) words[i] = bytes_str(c->arguments[i + 1]);
    if (c->lease && count == 2) words[count++] = bytes_str(c->lease);
    if (kv_parse_op(&command, bytes_str(c->arguments[0]), words, count, &e)) return kv_usage("%s", e.text);
    int status = kv_perform(c, k, &command, &result);
    return status ? status : print_answer(c, command.ops[0].f, &result);
}

static const struct {
    const char *name, *usage;
    size_t arguments_min, arguments_max;
    kv_verb *run;
} verbs[] = {
    {"range", " PREFIX [--limit N]", 1, 1, kv_range},
    {"watch", " PREFIX [--rev N]", 1, 1, kv_watch},
    {"txn", " < FILE", 0, 0, kv_txn},
    {"lease", " grant TTL | revoke ID | keep-alive ID | list", 1, 2, kv_lease},
    {"lock", " NAME [COMMAND...]", 1, ARGUMENTS_MAX, kv_lock},
    {"status", "", 0, 0, kv_show_status},
    {"transfer", " NODE", 1, 1, kv_transfer},
    {"member", KV_MEMBER_USAGE, 1, 2, kv_member},
    {"bench", "", 0, 0, kv_bench},
};

const char *const *kv_verbs_after(const char *word) {
    static const char *const of_member[] = {"list", "add", "promote", "remove", nullptr};
    static const char *const of_lease[] = {"grant", "revoke", "keep-alive", "list", nullptr};
    static const char *first[OP_CUSTOM + sizeof verbs / sizeof *verbs + 1];
    size_t count = 0;
    if (strcmp(word, "member") == 0) return of_member;
    if (strcmp(word, "lease") == 0) return of_lease;
    for (size_t f = 0; f < OP_CUSTOM; f++)
        if (known_operations[f].command) first[count++] = known_operations[f].command;
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) first[count++] = verbs[i].name;
    return strcmp(word, "kv") == 0 ? first : first + count;
}

static int run_verb(const struct kv_options *c, struct kv_cluster *k) {
    const char *verb = c->arguments[0];
    size_t given = c->arguments_count - 1;
    if (find_operation(bytes_str(verb)) != OP_CUSTOM) return run_operation(c, k);
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) {
        if (strcmp(verb, verbs[i].name) != 0) continue;
        if (given >= verbs[i].arguments_min && given <= verbs[i].arguments_max) return verbs[i].run(c, k);
        return kv_usage("wrong number of arguments; usage: harrow kv %s%s", verb, verbs[i].usage);
    }
    return kv_usage("there is no command \"%s\"; see `harrow help kv`", verb);
}

static int kv_main(const struct kv_options *c) {
    struct kv_cluster k;
    struct error e = {};
    int failed = kv_cluster_parse(&k, c->nodes, &e);
    k.timeout_ns = c->timeout_ns;
    k.deadline_ns = monotonic_ns() + k.timeout_ns;
    int status = failed ? kv_usage("%s", e.text) : run_verb(c, &k);
    kv_cluster_close(&k);
    return status;
}

int command_kv(struct cli *c) {
    const char *nodes = cli_text(c, OPTION_NODES, getenv("HARROW_NODES"));
    uint64_t seconds = cli_number(c, OPTION_SECONDS, 5 * NS_PER_S) / NS_PER_S;
    return kv_main(&(struct kv_options){
        .arguments = c->arguments,
        .arguments_count = c->arguments_count,
        .nodes = nodes && *nodes ? nodes : "127.0.0.1:7401",
        .timeout_ns = cli_number(c, OPTION_TIMEOUT, 5 * NS_PER_S),
        .json = c->json,
        .learner = c->given[OPTION_LEARNER] != nullptr,
        .lease = c->given[OPTION_LEASE],
        .limit = c->number[OPTION_LIMIT],
        .from_revision = (int64_t)cli_number(c, OPTION_REV, KV_FROM_NOW),
        .mix = cli_text(c, OPTION_MIX, "put"),
        .load = {.clients = (uint32_t)cli_number(c, OPTION_CLIENTS, 16),
                 .keys = (uint32_t)cli_number(c, OPTION_KEYS, 1000),
                 .value_bytes = (uint32_t)cli_number(c, OPTION_VALUE_BYTES, 16),
                 .seconds = seconds ? seconds : 1,
                 .interrupted = &interrupt_count},
    });
}
