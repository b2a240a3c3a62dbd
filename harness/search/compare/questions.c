/* What `harrow tradeoffs` asks, and how it measures each answer. Evidence with the same scenario and settings shares
 * its runs. */
#include "harness/search/compare/questions.h"

const struct question questions[] = {
    {"Load on the leader", "How many writes can the cluster take, and how much falls on one node?",
     "Five nodes. Clients that never pause write keys of their own, so no two writes conflict.",
     .evidence = {{"writes at full load", "throughput", "saturation"},
                  {"busiest node, messages for a write", "busiest_node_messages", "saturation"}}},
    {"Scaling of reads", "Do more nodes serve more reads?",
     "Clients that never pause; 95 % of their operations are reads. Each protocol reads in its default way, which is "
     "linearizable and uses no lease.",
     .with_session_reads = true,
     .evidence = {{"mostly reads, 3 nodes", "throughput", "saturation", {{"read_share", "0.95"}, {"nodes", "3"}}},
                  {"mostly reads, 7 nodes",
                   "throughput",
                   "saturation",
                   {{"read_share", "0.95"}, {"nodes", "7"}},
                   .change = "From 3 to 7 nodes, throughput changes by a factor of"}}},
    {"Wide-area latency", "How long does an operation take when nodes and clients are on three continents?",
     "Five regions with round trips of 21 to 278 ms, each with a node and three clients. Half of the operations are "
     "reads, and 2 % are on one common key. A leader that can hand over is moved to Virginia.",
     .evidence = {{"five regions, median", "latency_p50", "geo-5"}, {"five regions, p99", "latency_p99", "geo-5"}}},
    {"Failover", "How long does service stop when the most important node dies?",
     "The leader is killed every few seconds; without a leader, any node is. Failover is the time until some client "
     "is served again. It depends mostly on the election timeout, which is 0.3 s for all.",
     .evidence = {{"failover", "failover_median", "leader-kill", {{"time", "30"}}}}},
    {"A slow replica", "Do clients notice one slow node?",
     "One of five nodes has a slow processor, then a slow disk, then slow links, for 6 s each. Without a leader, any "
     "node is the slow one.",
     .evidence =
         {{"no slow node, p99", "latency_p99", "calm", {{"time", "27"}, {"clients", "64"}, {"rate", "150"}}},
          {"slow follower, p99",
           "latency_p99",
           "slow-replica",
           {{"time", "27"}, {"clients", "64"}, {"who", "follower"}}},
          {"slow leader, p99", "latency_p99", "slow-replica", {{"time", "27"}, {"clients", "64"}, {"who", "leader"}}}}},
    {"Messages for each operation", "How much do the nodes say to each other?",
     "Five nodes; all messages between them count, heartbeats too. With one client, no two operations share a message. "
     "At full load, the figure shows how well each implementation batches.",
     .evidence = {{"messages for a write", "messages_per_op", "saturation", {{"clients", "1"}, {"time", "2"}}},
                  {"messages for a read",
                   "messages_per_op",
                   "saturation",
                   {{"clients", "1"}, {"time", "2"}, {"read_share", "1"}}},
                  {"messages for a write at full load", "messages_per_op", "saturation"}}},
};
const uint32_t questions_count = sizeof questions / sizeof *questions;
