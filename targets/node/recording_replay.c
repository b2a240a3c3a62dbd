/* Replays a recording. The replica gets its inputs from the file instead of sockets, clock and disk. Its effects are
 * hashed and discarded. */
#include <errno.h>
#include <stdio.h>

#include "targets/node/record_internal.h"

struct replay {
    struct interceptor interceptor; /* must be first */
    struct bytes file;
    uint64_t offset; /* of the next record */
    const struct protocol *protocol;
    uint8_t settings[PROTOCOL_SETTINGS_MAX];
    const struct mutant *mutant;
    struct replica *replica;
    struct limits limits; /* with which the replica was created */
    uint64_t now_ns;
    bool cut; /* the recording ended inside an input */
    void (*trace)(void *ctx, const char *line);
    void *trace_ctx;
    struct replay_report *out;
};

PRINTF_LIKE(2, 3) static void print_trace(struct replay *r, const char *format, ...) {
    if (!r->trace) return;
    char line[512];
    int n = snprintf(line, sizeof line, "%12.6f  ", (double)(r->now_ns - r->out->first_ns) / 1e9);
    va_list args;
    va_start(args, format);
    vsnprintf(line + n, sizeof line - (size_t)n, format, args);
    va_end(args);
    r->trace(r->trace_ctx, line);
}

PRINTF_LIKE(3, 4) static void differ(struct replay *r, uint64_t input, const char *format, ...) {
    struct replay_report *out = r->out;
    if (out->differs) return;
    out->differs = true;
    out->differs_input = input;
    out->differs_ns = r->now_ns;
    va_list args;
    va_start(args, format);
    vsnprintf(out->differs_what, sizeof out->differs_what, format, args);
    va_end(args);
}

static const char *describe_message(const struct replay *r, struct bytes message, char *text, size_t size) {
    *text = 0;
    r->protocol->describe(message, text, size);
    return text;
}

static void env_send(void *ctx, uint8_t to, uint8_t message_kind, struct bytes bytes) {
    struct replay *r = ctx;
    char text[256];
    if (r->trace) print_trace(r, "  sends to n%u: %s", to + 1u, describe_message(r, bytes, text, sizeof text));
}
static void env_timer(void *ctx, uint8_t id, uint64_t delay_ns) {
    struct replay *r = ctx;
    if (delay_ns == UINT64_MAX)
        print_trace(r, "  cancels timer %u", id);
    else
        print_trace(r, "  sets timer %u to %.3f ms", id, (double)delay_ns / 1e6);
}
static void env_respond(void *ctx, uint64_t token, enum status status, uint8_t leader, struct bytes result,
                        uint64_t index) {
    struct replay *r = ctx;
    print_trace(r, "  answers request %llu: %s, %zu bytes", (unsigned long long)token,
                replica_status_names[status % STATUSES], result.size);
}
static void env_fatal(void *ctx, bool assertion, const char *reason) {
    struct replay *r = ctx;
    snprintf(r->out->stopped, sizeof r->out->stopped, "%s%s", assertion ? "assertion failed: " : "", reason);
    print_trace(r, "  stops itself: %s", reason);
}
static void env_observe(void *ctx, const struct effect *e) {
    char text[128];
    struct replay *r = ctx;
    if (r->trace && effect_text(r->protocol, e, text, sizeof text)) print_trace(r, "  %s", text);
}
static void env_durable(void *ctx, uint64_t written) {
    print_trace(ctx, "  is durable up to write %llu", (unsigned long long)written);
}

static void on_write(struct interceptor *t, uint32_t file, uint64_t offset, size_t size) {
    print_trace((struct replay *)t, "  writes %zu bytes at %llu of file %u", size, (unsigned long long)offset, file);
}

/* Returns the recorded result of the next disk call. A call without data is recorded only if it failed. */
static int replay_answer(struct interceptor *t, const struct disk_answer *a) {
    struct replay *r = (struct replay *)t;
    uint64_t number = t->disk_calls++, after = r->offset;
    struct record next;
    int found = recording_next(r->file, &after, &next, nullptr);
    bool ours = found == 1 && next.type == RECORD_DISK && next.number == number;
    if (!ours && !a->data) return 0;
    if (!ours) {
        if (found == 0)
            r->cut = true;
        else
            differ(r, r->out->inputs, "the replay calls %s on the disk, but the recording has no such call here",
                   a->call);
        return -EIO;
    }
    r->offset = after;
    if (next.status < 0) return next.status;
    size_t wanted = disk_answer_size(a, next.status);
    if (next.bytes.size != wanted) {
        differ(r, r->out->inputs, "in the replay, the disk call %s asks for %zu bytes, but the recording has %zu",
               a->call, wanted, next.bytes.size);
        return -EIO;
    }
    if (wanted) memcpy(a->data, next.bytes.data, wanted);
    return next.status;
}

static int start(struct replay *r, const struct record *input, struct error *e) {
    struct replay_report *out = r->out;
    struct config config = input->config;
    memcpy(config.settings, r->settings, sizeof r->settings);
    if (!r->replica) {
        r->replica = replica_new(r->protocol, r->mutant, &config);
        r->limits = input->config.limits;
    }
    if (memcmp(&r->limits, &input->config.limits, sizeof r->limits) != 0)
        return error_set(e, "the recording is invalid: the limits of the node change at input %llu",
                         (unsigned long long)out->inputs);
    out->starts++;
    out->self = input->config.self;
    *out->stopped = 0;
    struct replica_env env = {r, nullptr, env_send, env_timer, env_respond, env_fatal, env_observe, env_durable};
    env.segment_bytes = input->segment_bytes;
    struct replica_env through = interceptor_env(&r->interceptor, &env);
    struct error why = {};
    replica_stop(r->replica);
    print_trace(r, "input %llu: n%u starts", (unsigned long long)out->inputs, out->self + 1u);
    if (replica_start(r->replica, &config, &through, input->now_ns, &why) == 0) return 0;
    snprintf(out->stopped, sizeof out->stopped, "does not start: %.200s", why.text);
    print_trace(r, "  %s", out->stopped);
    return 0;
}

static void trace_input(struct replay *r, const struct record *input) {
    unsigned long long n = r->out->inputs;
    char text[256];
    switch ((enum record_type)input->type) {
    case RECORD_STOP: print_trace(r, "input %llu: stops", n); break;
    case RECORD_MESSAGE:
    case RECORD_MESSAGE_OF:
        print_trace(r, "input %llu: message from n%u: %s", n, input->node + 1u,
                    describe_message(r, input->bytes, text, sizeof text));
        break;
    case RECORD_TIMER: print_trace(r, "input %llu: timer %u", n, input->node); break;
    case RECORD_REQUEST:
        print_trace(r, "input %llu: request %llu, %zu bytes", n, (unsigned long long)input->number, input->bytes.size);
        break;
    case RECORD_SYNCED: print_trace(r, "input %llu: synced, status %d", n, input->status); break;
    case RECORD_TRANSFER:
        print_trace(r, "input %llu: leadership to n%u", n, input->node == NODE_NONE ? 0u : input->node + 1u);
        break;
    case RECORD_CHANGE:
        print_trace(r, "input %llu: request %llu to change the membership", n, (unsigned long long)input->number);
        break;
    case RECORD_TURN: print_trace(r, "input %llu: the turn ends", n); break;
    default: break;
    }
}

static int on_input(struct replay *r, const struct record *input, struct error *e) {
    struct replay_report *out = r->out;
    if (input->type != RECORD_START && !r->replica)
        return error_set(e, "the recording has an input before the start of the node");
    if (input->effects != r->interceptor.effects)
        differ(r, out->inputs,
               "the messages, answers, timers or disk writes after this input differ from the recorded ones");
    if (input->type != RECORD_STOP && input->type != RECORD_TURN) r->now_ns = input->now_ns; /* these have no time */
    if (out->inputs == 0) out->first_ns = r->now_ns;
    out->inputs++;
    out->last_ns = r->now_ns;
    if (input->type == RECORD_START) {
        if (start(r, input, e)) return -1;
    } else {
        if (r->trace) trace_input(r, input);
        pass_input(r->replica, input);
    }
    uint64_t index;
    bool committed;
    if (input->type == RECORD_START) out->nodes = (uint8_t)mask_count(config_founders(&input->config).voters);
    if (replica_running(r->replica))
        out->nodes = (uint8_t)mask_count(members_all(replica_members(r->replica, &index, &committed)));
    const char *broken = replica_check(r->replica);
    if (broken && !out->broken) {
        out->broken = broken;
        out->broken_input = out->inputs;
        out->broken_ns = r->now_ns;
    }
    return 0;
}

static void on_checkpoint(struct replay *r, const struct record *c) {
    if (!r->replica) return;
    if (c->number != r->out->inputs)
        differ(r, r->out->inputs, "the recording counts %llu inputs here", (unsigned long long)c->number);
    else if (c->effects != r->interceptor.effects)
        differ(r, r->out->inputs,
               "the messages, answers, timers or disk writes after this input differ from the recorded ones");
    else if (c->running != replica_running(r->replica))
        differ(r, r->out->inputs, "the node was %s, but the replay is not", c->running ? "running" : "stopped");
    else if (c->state_hash != replica_state_hash(r->replica))
        differ(r, r->out->inputs, "the hash of the state machine was %016llx, but in the replay it is %016llx",
               (unsigned long long)c->state_hash, (unsigned long long)replica_state_hash(r->replica));
    else if (c->protocol_hash && c->protocol_hash != effects_state(r->replica))
        differ(r, r->out->inputs, "the state of the protocol differs from the recorded one");
}

static void copy_text(char *out, size_t size, struct bytes text) {
    snprintf(out, size, "%.*s", (int)(text.size < size ? text.size : size), (const char *)text.data);
}

static int open_recording(struct replay *r, struct error *e) {
    struct record header;
    struct replay_report *out = r->out;
    if (!recording_begins(r->file, &r->offset)) return error_set(e, "this is not a recording of a node");
    int found = recording_next(r->file, &r->offset, &header, e);
    if (found < 0) return -1;
    if (found == 0) {
        out->cut = true;
        out->cut_offset = r->offset;
        return error_set(e, "the recording is empty");
    }
    if (header.type != RECORD_HEADER) return error_set(e, "the recording does not begin with its header");
    copy_text(out->protocol, sizeof out->protocol, header.protocol);
    copy_text(out->mutant, sizeof out->mutant, header.bytes);
    r->protocol = protocol_find(out->protocol);
    r->mutant = *out->mutant ? mutant_find(out->mutant) : nullptr;
    if (!r->protocol || variant_parse(r->protocol, nullptr, out->protocol, r->settings, nullptr))
        return error_set(e, "the recording uses the protocol \"%s\", which this harrow does not have", out->protocol);
    if (*out->mutant && !r->mutant)
        return error_set(e, "the recording uses the mutant \"%s\", which this harrow does not have", out->mutant);
    return 0;
}

static int run(struct replay *r, struct error *e) {
    struct record next;
    bool ended = false;
    int found = 1;
    while (!ended && !r->cut) {
        uint64_t at = r->offset;
        found = recording_next(r->file, &r->offset, &next, e);
        if (found <= 0) break;
        if (record_is_input(&next)) {
            if (on_input(r, &next, e)) return -1;
        } else if (next.type == RECORD_CHECKPOINT || next.type == RECORD_END) {
            on_checkpoint(r, &next);
            ended = next.type == RECORD_END;
        } else if (next.type == RECORD_DISK) {
            differ(r, r->out->inputs, "the node made more disk calls than the replay");
        } else {
            return error_set(e, "the recording is damaged at offset %llu: unexpected header", (unsigned long long)at);
        }
        if (r->out->differs) break;
    }
    if (found < 0) return -1;
    if (!ended && !r->out->differs) {
        r->out->cut = true;
        r->out->cut_offset = r->offset < r->file.size ? r->offset : r->file.size;
    }
    return 0;
}

int recording_replay(struct bytes file, void (*trace)(void *ctx, const char *line), void *ctx,
                     struct replay_report *out, struct error *e) {
    struct replay r = {.interceptor = {.answer = replay_answer, .on_write = on_write}, .file = file, .out = out};
    r.trace = trace;
    r.trace_ctx = ctx;
    memset(out, 0, sizeof *out);
    int rc = open_recording(&r, e) ? -1 : run(&r, e);
    if (r.replica) {
        out->running = replica_running(r.replica);
        out->state_hash = replica_state_hash(r.replica);
        if (out->starts) replica_probe(r.replica, &out->probe);
    }
    replica_free(r.replica);
    return rc;
}
