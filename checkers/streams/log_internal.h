/* The steps of the check of logs, which log_check.c runs. log_read.c collects the messages that were sent, and compares
 * what was polled with them. log_order.c puts the messages of each key in order, and looks for missing messages,
 * reordered sends and cycles. log_polls.c follows each process through that order. */
#pragma once

#include "checkers/key_check.h"

enum log_role {
    ROLE_SEND = 1,
    ROLE_POLL,
    ROLE_TXN,
    ROLE_ASSIGN,
    ROLE_SUBSCRIBE,
    ROLE_CRASH,
    ROLE_DEBUG,
    ROLE_SEND_ALL
};

/* The gravest first. */
enum anomaly {
    INCONSISTENT_OFFSETS,
    DUPLICATE,
    GARBAGE_READ,
    G1A,
    LOST_WRITE,
    G1C,
    PRECOMMITTED_READ,
    INT_NONMONOTONIC_SEND,
    NONMONOTONIC_SEND,
    INT_NONMONOTONIC_POLL,
    INT_POLL_SKIP,
    NONMONOTONIC_POLL,
    POLL_SKIP,
    UNSEEN,
    PROCESSED_TWICE,
    ANOMALIES
};

struct message {
    uint32_t key;
    uint32_t sender;    /* NONE: nobody */
    uint32_t before;    /* what the sender's process had sent last to this key; NONE */
    uint32_t seen_by;   /* the first poll that returned it, or NONE */
    uint32_t taken_by;  /* the first ok operation of a subscriber that polled it, or NONE */
    uint32_t offset_op; /* the operation that returned its offset, or NONE */
    uint32_t place;     /* among all messages whose offset is known, in order of key and offset; NONE */
    int64_t offset;
    struct value value;
};

struct polled { /* a message, and the step that returned it */
    uint32_t message, op, step;
};

struct end {          /* the end of one key's log */
    uint32_t poll;    /* the last final poll that found nothing more, or NONE */
    uint32_t reads;   /* the operation that shows that its process polls this key */
    uint32_t perhaps; /* an empty poll that may belong to a final phase that the file does not mark, or NONE */
};

#define FOUND_OPS_MAX 8u
struct found { /* anomalies of one kind: their count, and the evidence and reason of the first */
    uint32_t count, ops[2 * FOUND_OPS_MAX], ops_count;
    struct buffer why;
};

struct log {
    const struct history *h;
    struct check_result *out;
    struct budget budget;
    struct memory memory;
    uint8_t roles[FUNCTIONS_MAX];
    uint32_t send_name, poll_name; /* of steps, as numbers of strings; NONE until there is one */
    struct element_table keys;
    struct element_table pairs; /* numbers the messages by key and value */
    struct map64 last_sent;     /* messages by process and key */
    uint64_t last_sent_bytes;   /* claimed */
    struct message *messages;   /* each key has a value once */
    uint32_t messages_count, messages_capacity;
    struct polled *polled; /* in order */
    uint32_t polled_count, polled_capacity;
    uint32_t answers_count; /* how many of those come from ok operations */
    uint32_t *proofs;       /* by operation of unknown outcome: a poll that shows that it took effect; NONE */
    uint32_t *order;        /* messages by place */
    uint32_t order_count;
    struct end *ends; /* by key */
    uint32_t ends_count;
    struct found found[ANOMALIES];
    uint32_t last_send;   /* the last operation that sends; 0 if there is none */
    uint32_t resultless;  /* the ok operation that ended last among those with a poll that has no result; NONE */
    bool has_final_phase; /* it is marked, and somebody tried to poll in it */
    bool unseen_is_lost;  /* the option unseen=invalid */
    uint64_t unseen_count;
    struct buffer unseen; /* messages whose loss no poll could have shown */
    struct buffer doubt;  /* a message that may be lost, and why the history does not decide it */
    uint32_t unfit_op;    /* NONE */
    const char *unfit;    /* what is wrong with it */
};

static inline bool log_stops(const struct log *l) {
    return l->unfit || l->budget.state != BUDGET_LEFT;
}

void log_read_sends(struct log *l);
void log_read_polls(struct log *l);
void log_read_committed(struct log *l);
void log_order(struct log *l);
void log_follow_polls(struct log *l); /* sets ends, too */
void log_find_missing(struct log *l);
void log_compare_sends(struct log *l);
void log_find_cycle(struct log *l);

/* Does the operation have a key and a plain value instead of steps? */
bool log_is_plain(struct log *l, uint32_t op);
/* Did it end ok with a poll that has no result, not even an empty one? Then nobody knows what it returned. */
bool log_lacks_result(const struct log *l, uint32_t op);

/* Counts an anomaly. For the first of its kind it returns the reason, which the caller must write; else NULL. */
struct buffer *log_found(struct log *l, enum anomaly a, const uint32_t *ops, uint32_t count);
struct phrase show_message(const struct log *l, uint32_t message, const char *where); /* `3 from key 1` */
