/* The types and the state that the parts of the store share, and the functions of each part.
 *
 * A node works in rounds: it reads its input, runs its timers, syncs the log, applies what is committed, and only then
 * sends its output. So nothing that it says in a round leaves before the changes of that round are durable. */
#ifndef STORE_H
#define STORE_H

#include "defect.h"
#include "util.h"

#include <inttypes.h>

#define HEARTBEAT (100 * MS)
#define ELECTION_TIMEOUT (500 * MS) /* a node waits one to two times this long */
#define QUORUM_TIMEOUT (800 * MS)   /* a leader steps down if no quorum has answered a message as recent as this */
#define LEASE (200 * MS)            /* safe while no clock runs 2.5 times as fast as the leader's */
#define HANDOVER_TIMEOUT (1000 * MS)

enum { PEER_PORT = 7000, CLIENT_PORT = 7001, MAX_MEMBERS = 16 };

/* An id is the node's number plus 100 times its incarnation, so that a replacement is another member. 0 is nobody. */
typedef uint64_t Id;
#define NODE_NUMBER(id) ((int)((id) % 100))

typedef struct {
    Id id;
    uint32_t address; /* IPv4, in network order */
    bool voter;
} Member;

typedef struct {
    uint64_t index; /* of the entry that made it */
    size_t count;
    Member members[MAX_MEMBERS];
} Config;

typedef enum { ENTRY_NOOP, ENTRY_COMMAND, ENTRY_CONFIG } EntryKind;

typedef struct {
    uint64_t term;
    EntryKind kind;
    Buffer data;
} Entry;

typedef struct {
    uint64_t index, term;
    Config config;
    Buffer image; /* all of the above and the data, as saved and sent */
} Snapshot;

typedef enum {
    PRE_VOTE,       /* index, log_term: the candidate's last entry. term: the one that it would begin */
    PRE_VOTE_GRANT, /* term: as in the request */
    VOTE,           /* like PRE_VOTE. flag: the leader has asked for this election */
    VOTE_GRANT,
    APPEND,       /* index, log_term: the entry before those in the payload */
    APPEND_REPLY, /* flag: accepted. index: the last match, or else the rejected index. offset: the index to try */
    CHUNK,        /* index: the snapshot's. offset: the payload's place in the image. flag: the last piece */
    CHUNK_REPLY,  /* index: the snapshot's. offset: the bytes received so far */
    TIMEOUT_NOW,
    NEWER_TERM, /* the answer to a request from an old term */
} MessageType;

typedef struct {
    MessageType type;
    Id from, to;
    uint32_t from_address;
    uint64_t term, index, log_term, commit, offset;
    Time stamp; /* when the leader sent the request; replies repeat it */
    bool flag;
    Slice payload;
} Message;

/* What a leader knows of another member. */
typedef struct {
    Member member;
    uint64_t match, next;
    bool probing;     /* the logs' last common entry is not known, so appends are empty */
    Time confirmed;   /* the latest stamp that it has repeated */
    Time lease_until; /* on the lease's clock */
    Time heard;
    Buffer image; /* the snapshot that is on its way, if any */
    uint64_t image_index, image_offset;
    Time chunk_sent;
} Peer;

typedef enum { FOLLOWER, PRE_CANDIDATE, CANDIDATE, LEADER } Role;

typedef struct {
    Id id;
    uint32_t address;
    uint64_t snapshot_every;

    uint64_t term;
    Id vote;
    uint64_t base, base_term; /* the entry before the first one in the log */
    Snapshot snapshot;        /* its index is at least `base` */
    Config config;            /* the latest in the log, committed or not */
    struct {
        uint64_t term, last;
        Id vote;
    } durable;

    Role role;
    Id leader;
    uint64_t commit, applied;
    Config applied_config;
    Time election_due, leader_heard;

    Peer peers[MAX_MEMBERS];
    size_t peer_count;
    Time elected, heartbeat_due;
    Id successor; /* during a leadership transfer */
    Time handover_due;
    bool lease_forfeited; /* a successor may be elected at any time in the rest of this term */
} Node;

extern Node node;

typedef struct Connection {
    struct Connection *next;
    int fd;
    bool from_client, closed;
    Buffer in, out;
    enum { IDLE, READING, WRITING } state; /* a client has one request at a time */
    Buffer key;                            /* of a read */
    Time arrived;                          /* of a read */
    uint64_t index;                        /* of a write's entry */
} Connection;

/* log.c */
uint64_t last_index(void);
const Entry *entry_at(uint64_t index);
uint64_t term_at(uint64_t index); /* 0 if not in the log */
void log_append(uint64_t term, EntryKind kind, Slice data);
void log_truncate(uint64_t from);
void log_compact(uint64_t upto);
void log_reset(uint64_t base, uint64_t base_term);
void put_entry(Buffer *buffer, const Entry *entry);
void put_config(Buffer *buffer, const Config *config);
Config take_config(Slice *slice);
Config config_at(uint64_t index);
Member *find_member(Config *config, Id id);
bool is_voter(Config *config, Id id);
size_t quorum(void);

/* disk.c */
bool disk_load(void); /* false if the directory is new */
void disk_note_entry(uint64_t index);
void disk_sync(void);
void disk_rewrite_log(void);
void disk_save_snapshot(void);

/* kv.c */
const Buffer *kv_get(Slice key);
bool kv_apply(Slice command); /* false if a comparison fails */
void kv_clear(void);
void kv_save(Buffer *image);
void kv_load(Slice image);
uint64_t kv_hash(void);

/* snapshot.c */
void snapshot_load(Slice image);
void snapshot_take(void);
void snapshot_send(Peer *peer);
void snapshot_tick(Peer *peer);
void on_chunk(const Message *message);
void on_chunk_reply(const Message *message);

/* election.c */
void election_start(void);
void election_tick(void);
void step_down(void);
void reply_to(const Message *request, Message reply);
void on_message(const Message *message);

/* replication.c */
Time next_stamp(void);
void send_to(const Member *member, Message message);
Peer *find_peer(Id id);
Peer *note_reply(const Message *message);
bool is_responsive(const Peer *peer);
void update_peers(void);
void drop_peers(void);
uint64_t propose(EntryKind kind, Slice data);
bool committed_in_term(void);
Time quorum_confirmed(void);
bool holds_lease(void);
void on_append(const Message *message);
void on_append_reply(const Message *message);
void leader_tick(void);
void leader_commit(void);
void leader_send(void);
void apply_committed(void);

/* client.c */
void on_request(Connection *client, Slice line);
void clients_applied(uint64_t index, bool matched);
void clients_serve_reads(void);
void clients_abandon(void);
void report_state(void);

/* net.c */
extern Connection *connections;
void net_listen(void);
void net_receive(Time deadline);
void net_send(uint32_t address, const Message *message);
size_t net_backlog(uint32_t address);
void net_flush(void);

#endif
