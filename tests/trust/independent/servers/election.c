/* Terms, roles and elections with a pre-vote, and the dispatch of the peers' messages. */
#define _GNU_SOURCE
#include "store.h"

#include <stdlib.h>
#include <unistd.h>

static Id supporters[MAX_MEMBERS];
static size_t supporter_count;

static void reset_election_timer(void) {
    node.election_due = now() + ELECTION_TIMEOUT + random() % ELECTION_TIMEOUT;
}

void election_start(void) {
    srandom((unsigned)wall_time() ^ (unsigned)getpid() ^ (unsigned)node.id * 2654435761u);
    node.leader_heard = now(); /* before the restart, this node may have backed a lease */
    reset_election_timer();
}

void step_down(void) {
    if (node.role == LEADER) {
        say("stepping down in term %" PRIu64, node.term);
        clients_abandon();
        drop_peers();
        reset_election_timer();
    }
    node.role = FOLLOWER;
    node.leader = 0;
}

static void become_leader(void) {
    say("elected leader of term %" PRIu64, node.term);
    node.role = LEADER;
    node.leader = node.id;
    node.elected = node.heartbeat_due = now();
    node.successor = 0;
    node.lease_forfeited = false;
    update_peers();
    propose(ENTRY_NOOP, (Slice){0});
}

static void campaign(Role role, bool invited);

static void count_supporter(Id id) {
    if (!is_voter(&node.config, id)) return;
    for (size_t i = 0; i < supporter_count; i++)
        if (supporters[i] == id) return;
    supporters[supporter_count++] = id;
    if (supporter_count < quorum()) return;
    if (node.role == PRE_CANDIDATE)
        campaign(CANDIDATE, false);
    else
        become_leader();
}

static void campaign(Role role, bool invited) {
    node.role = role;
    node.leader = 0;
    reset_election_timer();
    Message request = {.type = role == CANDIDATE ? VOTE : PRE_VOTE,
                       .term = node.term + 1,
                       .index = last_index(),
                       .log_term = term_at(last_index()),
                       .flag = invited};
    if (role == CANDIDATE) {
        node.term++;
        node.vote = node.id;
        say("standing for election in term %" PRIu64, node.term);
    }
    for (size_t i = 0; i < node.config.count; i++) {
        const Member *member = &node.config.members[i];
        if (member->voter && member->id != node.id) send_to(member, request);
    }
    supporter_count = 0;
    count_supporter(node.id);
}

/* A node whose removal is not yet committed may be the only one that can win. */
static bool may_campaign(void) {
    if (is_voter(&node.config, node.id)) return true;
    if (node.config.index <= node.commit) return false;
    Config previous = config_at(node.config.index - 1);
    return is_voter(&previous, node.id);
}

void election_tick(void) {
    if (now() < node.election_due) return;
    step_down();
    reset_election_timer();
    if (may_campaign()) campaign(PRE_CANDIDATE, false);
}

void reply_to(const Message *request, Message reply) {
    reply.stamp = request->stamp;
    send_to(&(Member){.id = request->from, .address = request->from_address}, reply);
}

static bool is_up_to_date(const Message *request) {
    uint64_t last_term = term_at(last_index());
    if (defect(LONGEST_LOG_WINS)) return request->log_term > last_term || request->index >= last_index();
    return request->log_term > last_term || (request->log_term == last_term && request->index >= last_index());
}

static void on_vote(const Message *request) {
    if ((node.vote && node.vote != request->from) || !is_up_to_date(request)) return;
    say("voting for n%d in term %" PRIu64, NODE_NUMBER(request->from), node.term);
    node.vote = request->from;
    step_down();
    reset_election_timer();
    reply_to(request, (Message){.type = VOTE_GRANT});
}

static void follow(Id leader) {
    step_down();
    node.leader = leader;
    node.leader_heard = now();
    reset_election_timer();
}

/* Leases rest on this: while a node has a leader, it helps to elect no other. */
static bool has_leader(void) {
    return node.role == LEADER || now() < node.leader_heard + ELECTION_TIMEOUT;
}

void on_message(const Message *message) {
    MessageType type = message->type;
    if (message->to != node.id) return; /* for an earlier owner of this address */
    if ((type == PRE_VOTE || type == VOTE) && !message->flag && has_leader()) return;

    /* The term of a pre-vote has not begun, so it changes nobody's term. */
    if (type == PRE_VOTE) {
        if (message->term <= node.term)
            reply_to(message, (Message){.type = NEWER_TERM});
        else if (is_up_to_date(message))
            reply_to(message, (Message){.type = PRE_VOTE_GRANT, .term = message->term});
        return;
    }
    if (type == PRE_VOTE_GRANT) {
        if (node.role == PRE_CANDIDATE && message->term == node.term + 1) count_supporter(message->from);
        return;
    }

    if (message->term < node.term) {
        if (type == VOTE || type == APPEND || type == CHUNK) reply_to(message, (Message){.type = NEWER_TERM});
        return;
    }
    if (message->term > node.term) {
        step_down();
        node.term = message->term;
        node.vote = 0;
    }
    if (type == APPEND || type == CHUNK) follow(message->from);
    switch (type) {
    case VOTE: on_vote(message); break;
    case VOTE_GRANT:
        if (node.role == CANDIDATE) count_supporter(message->from);
        break;
    case APPEND: on_append(message); break;
    case APPEND_REPLY: on_append_reply(message); break;
    case CHUNK: on_chunk(message); break;
    case CHUNK_REPLY: on_chunk_reply(message); break;
    case TIMEOUT_NOW:
        if (is_voter(&node.config, node.id)) campaign(CANDIDATE, true);
        break;
    default: break;
    }
}
