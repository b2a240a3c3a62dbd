/* The clients' protocol. A request is a line of fields with tabs between them:
 *
 *   GET key | PUT key value | CAS key old new | APPEND key text | DELETE key      (an empty `old` means absent)
 *   ADD id address | PROMOTE id | REMOVE id | TRANSFER id | SNAPSHOT | STATUS | MEMBERS
 *
 * The answer is a line, too: "OK [value]", "MISMATCH", "RETRY reason" if nothing happened, "ERROR reason" for a bad
 * request, or "UNKNOWN reason" if the request may still take effect. Followers refuse requests. */
#define _GNU_SOURCE
#include "store.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

enum { PROMOTION_LAG = 100 }; /* entries that a learner may be behind */

static void answer(Connection *client, const char *text) {
    put_text(&client->out, "%s\n", text);
    client->state = IDLE;
}

static void answer_value(Connection *client, const Buffer *value) {
    put_text(&client->out, "OK ");
    if (value) put(&client->out, value->data, value->size);
    answer(client, "");
}

static const char *role_name(void) {
    return node.role == LEADER ? "leader" : node.role == CANDIDATE ? "candidate" : "follower";
}

static void put_progress(Buffer *text, bool next) {
    put_text(text, ",\"%s\":{", next ? "next" : "match");
    for (size_t i = 0; i < node.peer_count; i++) {
        const Peer *peer = &node.peers[i];
        put_text(text, "%s\"n%d\":%" PRIu64, i ? "," : "", NODE_NUMBER(peer->member.id),
                 next ? peer->next : peer->match);
    }
    put_text(text, "}");
}

static void put_index(Buffer *text, const char *name, uint64_t index) {
    put_text(text, ",\"%s\":%" PRIu64 ",\"%s_term\":%" PRIu64, name, index, name, term_at(index));
}

static void put_state(Buffer *text) {
    put_text(text, "{\"role\":\"%s\",\"term\":%" PRIu64 ",\"vote\":%d", role_name(), node.term, NODE_NUMBER(node.vote));
    if (node.leader) put_text(text, ",\"leader\":%d", NODE_NUMBER(node.leader));
    put_index(text, "last", last_index());
    put_index(text, "commit", node.commit);
    put_index(text, "applied", node.applied);
    put_text(text, ",\"hash\":\"%016" PRIx64 "\"", kv_hash());
    put_text(text, ",\"durable\":{\"term\":%" PRIu64 ",\"vote\":%d,\"last\":%" PRIu64 "}", node.durable.term,
             NODE_NUMBER(node.durable.vote), node.durable.last);
    if (node.peer_count > 0) {
        put_progress(text, false);
        put_progress(text, true);
    }
    put_text(text, "}");
}

/* Logs the state whenever the role, the term, the vote or the commit index has changed. */
void report_state(void) {
    static uint64_t reported[4];
    uint64_t state[4] = {node.role, node.term, node.vote, node.commit};
    bool changed = false;
    for (size_t i = 0; i < 4; i++) {
        changed |= state[i] != reported[i];
        reported[i] = state[i];
    }
    if (!changed) return;
    Buffer text = {0};
    put_state(&text);
    say("{\"harrow_state\":%.*s}", (int)text.size, (const char *)text.data);
    release(&text);
}

static void put_members(Buffer *text) {
    const Config *config = &node.applied_config;
    put_text(text, "{\"index\":%" PRIu64 ",\"members\":[", config->index);
    for (size_t i = 0; i < config->count; i++) {
        const Member *member = &config->members[i];
        put_text(text, "%s{\"id\":\"%" PRIu64 "\",\"address\":\"%s\",\"voter\":%s}", i ? "," : "", member->id,
                 inet_ntoa((struct in_addr){member->address}), member->voter ? "true" : "false");
    }
    put_text(text, "]}");
}

static void answer_with(Connection *client, void (*put_answer)(Buffer *)) {
    put_text(&client->out, "OK ");
    put_answer(&client->out);
    answer(client, "");
}

static void start_write(Connection *client, EntryKind kind, Slice data) {
    client->state = WRITING;
    client->index = propose(kind, data);
}

static void start_read(Connection *client, Slice key) {
    client->state = READING;
    client->arrived = next_stamp();
    client->key.size = 0;
    put(&client->key, key.data, key.size);
    if (!holds_lease()) node.heartbeat_due = now();
}

static const char *take_word(Slice *arguments, char word[static 32]) {
    Slice field = take_field(arguments);
    snprintf(word, 32, "%.*s", (int)field.size, (const char *)field.data);
    return word;
}

static Id take_id(Slice *arguments) {
    char word[32];
    return strtoull(take_word(arguments, word), NULL, 10);
}

/* Makes the requested change in `config` and returns NULL, or else returns the answer. */
static const char *edit_config(Config *config, Slice verb, Slice arguments) {
    Id id = take_id(&arguments);
    Member *member = find_member(config, id);
    if (is_word(verb, "ADD")) {
        char word[32];
        uint32_t address = inet_addr(take_word(&arguments, word));
        if (member) return "OK";
        if (id == 0 || address == INADDR_NONE || config->count == MAX_MEMBERS) return "ERROR cannot add this member";
        for (size_t i = 0; i < config->count; i++)
            if (config->members[i].address == address) return "RETRY the address is in use";
        config->members[config->count++] = (Member){.id = id, .address = address};
    } else if (is_word(verb, "PROMOTE")) {
        if (!member) return "RETRY not a member";
        if (member->voter) return "OK";
        const Peer *peer = find_peer(id);
        if (!peer || !is_responsive(peer) || peer->match == 0 || peer->match + PROMOTION_LAG < node.commit)
            return "RETRY the learner is behind";
        member->voter = true;
    } else {
        if (!member) return "OK";
        *member = config->members[--config->count];
        bool has_voter = false;
        for (size_t i = 0; i < config->count; i++) has_voter |= config->members[i].voter;
        if (!has_voter) return "ERROR cannot remove the last voter";
    }
    return NULL;
}

/* One member changes at a time, and only once this leader knows that no earlier change can come back. */
static void change_members(Connection *client, Slice verb, Slice arguments) {
    Config config = node.config;
    bool settled = committed_in_term() && config.index <= node.commit;
    const char *refusal = settled ? edit_config(&config, verb, arguments) : "RETRY a change may be in progress";
    if (refusal) {
        answer(client, refusal);
        return;
    }
    say("proposing a membership of %zu nodes", config.count);
    config.index = last_index() + 1;
    Buffer data = {0};
    put_config(&data, &config);
    start_write(client, ENTRY_CONFIG, view(&data));
    release(&data);
}

static const char *start_transfer(Id id) {
    if (id == node.id) return "OK";
    if (!is_voter(&node.config, id)) return "ERROR not a voter";
    say("transferring leadership to n%d", NODE_NUMBER(id));
    node.successor = id;
    node.heartbeat_due = now();
    node.handover_due = now() + HANDOVER_TIMEOUT;
    return "OK";
}

void on_request(Connection *client, Slice line) {
    Slice arguments = line, verb = take_field(&arguments);
    if (is_word(verb, "STATUS")) {
        answer_with(client, put_state);
    } else if (is_word(verb, "MEMBERS")) {
        answer_with(client, put_members);
    } else if (is_word(verb, "SNAPSHOT")) {
        snapshot_take();
        answer(client, "OK");
    } else if (node.role != LEADER) {
        answer(client, "RETRY not the leader");
    } else if (is_word(verb, "GET")) {
        start_read(client, take_field(&arguments));
    } else if (node.successor) {
        answer(client, "RETRY leadership is being transferred");
    } else if (is_word(verb, "PUT") || is_word(verb, "CAS") || is_word(verb, "APPEND") || is_word(verb, "DELETE")) {
        start_write(client, ENTRY_COMMAND, line);
    } else if (is_word(verb, "ADD") || is_word(verb, "PROMOTE") || is_word(verb, "REMOVE")) {
        change_members(client, verb, arguments);
    } else if (is_word(verb, "TRANSFER")) {
        answer(client, start_transfer(take_id(&arguments)));
    } else {
        answer(client, "ERROR unknown request");
    }
}

void clients_applied(uint64_t index, bool matched) {
    for (Connection *client = connections; client; client = client->next)
        if (client->state == WRITING && client->index == index) answer(client, matched ? "OK" : "MISMATCH");
}

/* A read needs the lease, or else a quorum's answer to a message that was sent after the read arrived. */
void clients_serve_reads(void) {
    if (!committed_in_term() && !defect(EARLY_READ)) return;
    for (Connection *client = connections; client; client = client->next)
        if (client->state == READING && (holds_lease() || quorum_confirmed() > client->arrived))
            answer_value(client, kv_get(view(&client->key)));
}

void clients_abandon(void) {
    for (Connection *client = connections; client; client = client->next) {
        if (client->state == IDLE) continue;
        bool harmless = client->state == READING || defect(DEPOSED_SAYS_RETRY);
        answer(client, harmless ? "RETRY not the leader" : "UNKNOWN leadership was lost");
    }
}
