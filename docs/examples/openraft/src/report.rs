//! The node's state, for harrow's rules of a replicated log. harrow polls it with `GET /status`, and reads the states
//! that are too short for a poll from `harrow_state` lines in the log.

use std::collections::BTreeMap;

use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias::VoteOf;
use openraft::{LogIdOptionExt, RaftMetrics, ServerState};
use serde_json::{Value, json};

use crate::{Raft, Types};

pub fn print(state: Value) {
    println!(r#"{{"harrow_state":{state}}}"#);
}

/// Once a node knows the leader of a term, openraft stores that leader in place of the node's own vote.
fn voted_for(vote: &VoteOf<Types>) -> Option<u64> {
    (vote.leader_id.term > 0 && !vote.committed).then_some(vote.leader_id.voted_for)
}

pub fn durable(vote: &VoteOf<Types>) -> Value {
    json!({ "term": vote.leader_id.term, "vote": voted_for(vote) })
}

/// openraft takes all its metrics at one instant.
pub fn consensus(metrics: &RaftMetrics<Types>) -> Value {
    let (vote, commit, members) = (metrics.vote, metrics.local_committed, &metrics.membership_config);
    let role = match metrics.state {
        ServerState::Leader => "leader",
        ServerState::Candidate => "candidate",
        _ => "follower",
    };
    let matched = metrics.replication.iter().flatten().map(|(id, last)| (id, last.index().unwrap_or(0)));
    let configs = members.membership().get_joint_config();
    json!({
        "role": role,
        "term": metrics.current_term,
        "vote": voted_for(&vote).filter(|_| vote.leader_id.term == metrics.current_term),
        "commit": commit.index(),
        "commit_term": commit.map(|id| id.leader_id.term),
        "match": matched.collect::<BTreeMap<_, _>>(),
        "members": {
            // harrow compares no members at index 0, where openraft keeps the first. They also hold for index 1.
            "index": members.log_id().map(|id| id.index.max(1)),
            "voters": configs.last(),
            "old_voters": configs.iter().rev().nth(1),
            "learners": members.membership().non_write_voter_ids().collect::<Vec<_>>(),
        },
    })
}

/// Prints a line for each new role, vote or membership, and for each commit of a leader. Of a follower's commits, only
/// that of its members matters, because the state machine prints the others.
///
/// The lines lack `last`: the state machine may already have printed a higher index when this task gets its turn.
pub async fn watch(raft: Raft) {
    let (mut metrics, mut printed) = (raft.metrics(), None);
    while metrics.changed().await.is_ok() {
        let now = metrics.borrow_watched();
        let (commit, members) = (now.local_committed, *now.membership_config.log_id());
        let key = (now.state, now.vote, members, if now.state.is_leader() { commit } else { commit.min(members) });
        if now.running_state.is_ok() && printed.replace(key) != Some(key) {
            print(consensus(&now));
        }
    }
}
