/* Finds and describes the mistakes of node programs. The first mistake ends the run, and is its verdict. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"

/*| @term protocol-errors [targets/node-programs]
 *| The [errors of a node program](node-programs.md#protocol-errors) that end a run.
 *|
 *| The verdict is invalid in these cases:
 *|
 *| - The node prints a line that is not a message: a debug print, an empty line, broken JSON, a missing or unknown
 *|   `src` or `dest`, or no `body`.
 *| - A reply has the wrong type, or lacks a required field.
 *| - A read returns a type of value that was never written, such as a list from a register.
 *| - `list_committed_offsets` returns more than the key's highest committed offset plus 1, or more than 0 before any
 *|   commit. An offset that is too low gets only a note.
 *| - The node exits or crashes.
 *| - For 10 s, the node does not answer `init` or `topology`, or does not end a line that it has begun.
 *|
 *| The verdict is unknown in these cases:
 *|
 *| - For 10 s, the node does not read its input, or gets requests but has never printed anything.
 *| - The node sends a message to `n0` without the setting `first_id=0`.
 *| - A message has JSON that is nested more than 2,048 levels deep.
 *| - The nodes flood the network. Beyond a first 50,000 messages, each may send 1,000 messages per second, and each
 *|   operation allows 600 more (2n² for n > 17 nodes).
 *| - 200,000 messages, or 256 MiB, are in flight at once.
 *| - In simulated time, the node computes for longer than `compute_limit` without waiting.
 *|
 *| After the first fault of a run, harrow no longer reports a protocol error when a node exits, falls silent or
 *| floods the network, because a fault can make a correct node do that. The other checks can still fail. */

#define QUOTE_BYTES_MAX 200
#define PATIENCE_S 10 /* how long a node may be stuck; Maelstrom waits as long for init_ok */
#define LOG_LINES 12
/* Nodes may send the sum of these. Gossip from each of n nodes to all others takes 2 n^2 messages, with replies. */
#define FLOOD_MESSAGES UINT64_C(50000)
#define FLOOD_PER_OPERATION(nodes) ((nodes) > 17 ? UINT64_C(2) * (nodes) * (nodes) : 600)
#define FLOOD_PER_NODE_AND_S UINT64_C(1000)
#define FLOOD_EXPIRY 4   /* each second, this fraction of the unused allowance expires, so a late flood shows soon */
#define FLOOD_ANNOUNCE 5 /* harrow says at once when the nodes have used this fraction, since the run then is slow */
/* The nodes seem busy if a simulated second takes this long, and their messages are too few to explain that. */
#define BUSY_REAL_S 3
#define BUSY_MESSAGES_PER_REAL_S 100

static int check_interpreter(const char *path, char *line, struct error *e) {
    line[strcspn(line, "\n")] = 0;
    if (strchr(line, '\r'))
        return error_set(e, "%s has the line ends of Windows (CRLF), which break its #! line; use dos2unix", path);
    char *rest = nullptr, *name = strtok_r(line + 2, " \t", &rest);
    if (name && access(name, X_OK) == 0) return 0;
    return error_set(e, "the #! line of %s names the interpreter \"%s\", which this machine does not have", path,
                     name ? name : "");
}

int mistake_in_program(const char *path, struct error *e) {
    char start[256] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool readable = fd >= 0 && read(fd, start, sizeof start - 1) >= 0, script = strncmp(start, "#!", 2) == 0;
    if (fd >= 0) close(fd);
    if (strncmp(start, "\357\273\277#!", 5) == 0)
        return error_set(e, "%s has a byte order mark before its #! line; save it as UTF-8 without one", path);
    if (readable && !script && strncmp(start, "\177ELF", 4) != 0)
        return error_set(e,
                         "%s has no #! line (shebang), and is no Linux program. Compile it, or begin it with a line "
                         "such as #!/usr/bin/env python3",
                         path);
    if (access(path, X_OK)) return error_set(e, "%s is not executable; run chmod +x %s", path, path);
    return script ? check_interpreter(path, start, e) : 0;
}

static void add_last_lines(const struct node_programs *np, uint8_t node, struct buffer *out) {
    char text[2048];
    host_flush_logs(np->cluster->host, node);
    size_t size = read_log_tail(np->cluster->host->node[node].log[0].path, 0, text, sizeof text), start = size;
    for (size_t lines = 0; start && lines <= LOG_LINES; start--) lines += text[start - 1] == '\n' || start == size;
    if (size) buffer_printf(out, "The last lines of n%u on standard error:\n", node + 1u);
    for (char *at = text + (start ? start + 1 : 0); at < text + size; at++)
        buffer_printf(out, "%c", *at == '\t' ? ' ' : *at ? *at : '?');
    make_lines_printable(buffer_text(out));
}

/* `line` is quoted after the text. The text up to its first semicolon groups equal mistakes in a hunt. */
static void end_run(struct node_programs *np, uint8_t node, bool certain, const char *text, struct bytes line) {
    struct world *w = &np->cluster->world;
    if (w->activity.mistake.text) return;
    struct buffer lines = {};
    add_last_lines(np, node, &lines);
    bool cut = line.size > QUOTE_BYTES_MAX;
    w->activity.mistake = (struct node_mistake){
        xformat("n%u %s%s%s%s", node + 1u, text, line.size ? ". The line: " : "",
                message_text(bytes_of(line.data, cut ? QUOTE_BYTES_MAX : line.size)).text, cut ? "..." : ""),
        (char *)lines.data, certain};
    make_printable(w->activity.mistake.text);
    log_node_event(np->cluster, node, strchr(w->activity.mistake.text, ' ') + 1);
    w->caveats.halted = true;
    world_stop(w);
}

void mistake_in_reply(struct node_programs *np, uint8_t node, const char *text) {
    end_run(np, node, true, text, (struct bytes){});
}

static char *describe_bad_json(struct bytes line) {
    json_error_t why;
    const char *text = (const char *)line.data;
    json_t *first = json_loadb(text, line.size, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, &why);
    bool begins_well = json_is_object(first);
    json_decref(first);
    if (begins_well)
        return xstrdup("printed more than one message on a line, or text after one; end each message with a newline");
    if (line.size == 0 || (line.size == 1 && *text == '\r'))
        return xstrdup("printed an empty line; end each message with only one newline");
    if (text_begins_with(line, bytes_str("\357\273\277")))
        return xstrdup("printed a byte order mark; write standard output as UTF-8 without one");
    if (*text != '{')
        return xstrdup("printed a line that is not a message; standard output is only for messages, so print debug "
                       "output to standard error");
    if (json_error_code(&why) == json_error_premature_end_of_input)
        return xstrdup("printed incomplete JSON; a message must be on one line, without indentation");
    return xformat("printed broken JSON; encode messages with a JSON library (column %d: %s)", why.column, why.text);
}

static char *describe_bad_fields(struct bytes line) {
    json_t *json = json_loadb((const char *)line.data, line.size, JSON_ALLOW_NUL, nullptr);
    const char *lacks = !json_is_string(json_object_get(json, "src"))    ? "string \"src\""
                        : !json_is_string(json_object_get(json, "dest")) ? "string \"dest\""
                                                                         : "object \"body\"";
    char *text = !json_is_object(json) ? describe_bad_json(line)
                                       : xformat("printed a message without the %s; a message looks like "
                                                 "{\"src\": \"n1\", \"dest\": \"c1\", \"body\": {\"type\": ...}}",
                                                 lacks);
    json_decref(json);
    return text;
}

void mistake_report(struct node_programs *np, uint8_t node, enum mistake kind, struct bytes line) {
    static const char *const texts[] = {
        [MISTAKE_SOURCE] = "sent a message with an unknown \"src\"; use the node_id of init",
        [MISTAKE_DESTINATION] = "sent a message to an unknown \"dest\"; use the src of a request, one of the node_ids "
                                "of init, or a service",
        [MISTAKE_LONG_LINE] = "printed a line that is too long for harrow; end each message with a newline",
        [MISTAKE_DEEP_JSON] = "printed JSON that is nested too deeply for harrow; the limit is 2048 levels",
        [MISTAKE_FIRST_ID] = "sent a message to n0, but the ids begin at n1; add :first_id=0 to the target, and they "
                             "begin at n0, as with Maelstrom's --node-count",
        [MISTAKE_FLOOD] =
            "floods the network; look for a loop that sends, or for nodes that pass a message back and forth",
    };
    if (np->cluster->world.activity.mistake.text) return;
    char *text = kind == MISTAKE_NOT_JSON     ? describe_bad_json(line)
                 : kind == MISTAKE_NO_MESSAGE ? describe_bad_fields(line)
                                              : xstrdup(texts[kind]);
    end_run(np, node, kind < MISTAKE_LONG_LINE, text, line);
    free(text);
}

/* After a fault, a node may have good reasons to exit or to be silent. The run's checks then judge it. */
static bool had_faults(const struct node_programs *np) {
    return np->cluster->world.caller.history->faults_count > 0;
}

void mistakes_on_stop(struct node_programs *np, uint8_t node) {
    const struct node *n = &np->cluster->node[node];
    if (!*n->ended || had_faults(np)) return;
    char *text = xformat("%s%s", n->ended, n->exited_with_0 ? ". A node must keep reading its standard input" : "");
    end_run(np, node, true, text, (struct bytes){});
    free(text);
}

static uint64_t messages_earned(const struct cluster *c) {
    return FLOOD_PER_OPERATION(c->config.nodes) * c->world.caller.history->count +
           FLOOD_PER_NODE_AND_S * c->config.nodes * (world_now_ns(&c->world) / NS_PER_S);
}

/* Tells a user who waits for a single run why it is slow, and frees the text. */
static void announce(const struct node_programs *np, bool *announced, char *text) {
    if (np->cluster->config.output.folder) fprintf(stderr, "%snote     %s\n", isatty(STDERR_FILENO) ? "\n" : "", text);
    *announced = true;
    free(text);
}

static void watch_for_busy_nodes(struct node_programs *np) {
    struct last_watch last = np->last_watch;
    np->last_watch = (struct last_watch){np->cluster->start_ns ? monotonic_ns() : 0, np->printed};
    if (!last.real_ns || np->cluster->host->real_time || np->busy_announced) return;
    uint64_t real_s = (np->last_watch.real_ns - last.real_ns) / NS_PER_S;
    if (real_s < BUSY_REAL_S || np->printed - last.printed > BUSY_MESSAGES_PER_REAL_S * real_s) return;
    announce(np, &np->busy_announced,
             xformat("a simulated second took %lu s, although the nodes sent few messages. Unless the machine is "
                     "overloaded, look for a loop that never waits, such as a select with an empty default in Go, "
                     "or use --world local",
                     real_s));
}

static void watch_for_flood(struct node_programs *np, const struct message *message) {
    const struct cluster *c = np->cluster;
    uint64_t allowed = FLOOD_MESSAGES + messages_earned(c);
    if (++np->printed + np->expired > allowed && !had_faults(np))
        mistake_report(np, message->from, MISTAKE_FLOOD, bytes_of(message->line.data, message->line.size - 1));
    if (np->printed <= allowed / FLOOD_ANNOUNCE || np->flood_announced) return;
    uint32_t ops = c->world.caller.history->count;
    announce(np, &np->flood_announced,
             xformat("the nodes may be flooding the network, which makes the run slow: %lu messages for %u "
                     "operation%s, the last of the type \"%.40s\"",
                     np->printed, ops, plural(ops), message_text(bytes_str(message_type(message))).text));
}

void mistakes_on_message(struct node_programs *np, const struct message *message) {
    const struct cluster *c = np->cluster;
    if (message->from < c->config.nodes) {
        struct node_watch *w = &np->node[message->from].watch;
        w->partial_s = 0;
        w->has_printed = true;
        w->has_worked |= strcmp(message->dest, INIT_CLIENT) != 0;
        watch_for_flood(np, message);
    } else if (*message->src == 'c' && strcmp(message->src, INIT_CLIENT) != 0) {
        np->node[message->to].watch.was_asked = true;
    }
}

static void count_stuck_second(struct node_pipes *p) {
    struct node_watch *w = &p->watch;
    int waiting = 0;
    ioctl(p->input[0], FIONREAD, &waiting);
    w->unread_s = waiting && w->written - (uint64_t)waiting == w->consumed ? w->unread_s + 1 : 0;
    w->consumed = w->written - (uint64_t)waiting;
    w->partial_s += p->unread.size > 0;
    w->silent_s += w->was_asked && !w->has_worked;
    w->setup_s += !p->initialized || p->lacks_topology;
}

#define FLUSH ", and flush standard output after each message (Python: flush=True)"

static const char *how_it_is_stuck(const struct node_pipes *p) {
    if (p->unread.size) return "does not finish a line; end each message with a newline" FLUSH;
    if (p->watch.unread_s > 1) return "does not read its standard input; look for an endless loop or wait";
    if (!p->watch.has_printed) return "has read init, but printed nothing in 10 s; reply with the type init_ok" FLUSH;
    if (!p->initialized) return "has not answered init; reply to its src with the type init_ok";
    if (p->lacks_topology) return "has not answered topology; reply with the type topology_ok and in_reply_to" FLUSH;
    return "has printed nothing since its setup; answer the requests of clients" FLUSH;
}

static void report_if_stuck(struct node_programs *np, uint8_t node, uint32_t limit_s) {
    const struct node_pipes *p = &np->node[node];
    const struct node_watch *w = &p->watch;
    bool certain = w->partial_s >= PATIENCE_S || w->setup_s >= PATIENCE_S;
    if (certain || w->unread_s >= limit_s || w->partial_s >= limit_s || w->silent_s >= limit_s)
        end_run(np, node, certain, how_it_is_stuck(p), bytes_of(p->unread.data, p->unread.size));
}

void mistakes_watch(struct node_programs *np) {
    uint64_t used = np->printed + np->expired, earned = np->printed ? messages_earned(np->cluster) : 0;
    if (earned > used) np->expired += (earned - used) / FLOOD_EXPIRY;
    for (uint8_t node = 0; node < np->cluster->config.nodes; node++) {
        if (np->node[node].open) count_stuck_second(&np->node[node]);
        if (!had_faults(np)) report_if_stuck(np, node, PATIENCE_S);
    }
    watch_for_busy_nodes(np);
    cluster_set_timer(np->cluster, host_now_ns(np->cluster) + NS_PER_S, TIMER_CLIENT, WATCH_TIMER);
}

static bool is_standstill(const struct history *h, const struct sample *s) {
    json_t *finding = s->kind == SAMPLE_FINDING ? json_loads(history_text(h, s->text), 0, nullptr) : nullptr;
    bool found = strcmp(json_text_at(finding, "kind"), history_finding_names[FINDING_STANDSTILL]) == 0;
    json_decref(finding);
    return found && s->node != NODE_NONE;
}

/* A run in which no operation succeeded proves nothing, so here a shorter silence and a run with faults count, too. */
void mistakes_on_end(struct cluster *c) {
    struct node_programs *np = node_programs_of(c);
    const struct history *h = c->world.caller.history;
    bool served = false;
    for (uint32_t i = 0; i < h->samples_count; i++)
        if (is_standstill(h, &h->samples[i]) && !had_faults(np))
            end_run(np, h->samples[i].node, false,
                    "never waits; look for an endless loop, or allow more seconds with the setting compute_limit",
                    (struct bytes){});
    for (uint32_t op = 0; op < h->count; op++) served |= h->status[op] == OP_OK;
    for (uint8_t node = 0; node < c->config.nodes; node++) {
        if (!served) report_if_stuck(np, node, 2);
        if (c->world.activity.mistake.text || np->node[node].watch.unread_s < PATIENCE_S) continue;
        world_note_printf(&c->world, NOTE_STUCK_PROGRAM, "n%u %s", node + 1u, how_it_is_stuck(&np->node[node]));
    }
}
