//! A key-value service around openraft, for harrow's module `lib.raft_service`. This file starts a node.

mod api;
mod log;
mod machine;
mod peers;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::{env, error::Error, sync::Arc, time::Duration};

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};
use openraft::{BasicNode, ChangeMembers, Config, SnapshotPolicy};
use tokio::net::TcpListener;

// With openraft's default `LeaderId`, several nodes may lead the same term, one after another. This one allows a single
// leader, as standard Raft does, so that harrow can check all rules of the log.
openraft::declare_raft_types!(
    pub Types: D = machine::Put, R = bool, LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>
);

type Raft = openraft::Raft<Types, machine::Machine>;

fn variable(name: &str) -> String {
    env::var(name).unwrap_or_else(|_| panic!("the environment variable {name} is missing"))
}

fn config() -> Result<Config, Box<dyn Error>> {
    let election_ms: u64 = variable("ELECTION_MS").parse()?;
    let snapshots: u64 = variable("SNAPSHOTS").parse()?;
    let config = Config {
        election_timeout_min: election_ms,
        election_timeout_max: 2 * election_ms,
        heartbeat_interval: election_ms / 10,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshots),
        max_in_snapshot_log_to_keep: snapshots,
        enable_pre_vote: Some(variable("PREVOTE").parse()?),
        ..Config::default()
    };
    Ok(config.validate()?)
}

/// Proposes the initial members. Every initial node may do so, because they all propose the same.
async fn bootstrap(raft: &Raft) -> Result<(), Box<dyn Error>> {
    let mut members = BTreeMap::new();
    for (id, address) in variable("PEERS").split(',').filter_map(|peer| peer.split_once('=')) {
        members.insert(id.parse::<u64>()?, BasicNode::new(address));
    }
    if members.is_empty() {
        return Ok(());
    }
    match raft.initialize(members).await {
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()), // the latter after a restart
        Err(error) => Err(error.into()),
    }
}

/// A membership change has two steps, and openraft leaves the second to the caller. If that caller is gone, the cluster
/// would need the quorums of both configurations forever, so the leader takes the step.
async fn finish_membership_changes(raft: Raft) {
    loop {
        tokio::time::sleep(Duration::from_millis(raft.config().election_timeout_min)).await;
        let joint = raft.metrics().borrow_watched().membership_config.get_joint_config().len() > 1;
        if joint && raft.is_leader() {
            let _ = raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), true).await;
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let (id, address) = (variable("ID").parse()?, variable("ADDRESS"));
    let (log, machine) = (log::Log::open()?, machine::Machine::open()?);
    let raft = Raft::new(id, Arc::new(config()?), peers::Network, log, machine.clone()).await?;
    tokio::spawn(report::watch(raft.clone()));
    bootstrap(&raft).await?;

    let peers = TcpListener::bind((address.as_str(), peers::PORT)).await?;
    let clients = TcpListener::bind((address.as_str(), api::PORT)).await?;
    let service = api::Service { raft: raft.clone(), machine, local_reads: variable("READS") == "local" };
    tokio::spawn(finish_membership_changes(raft.clone()));

    // openraft stops after an error of the disk. The process then exits, so that it can be restarted.
    let mut metrics = raft.server_metrics();
    let stopped = async { while metrics.changed().await.is_ok() {} };
    tokio::select! {
        result = peers::serve(peers, raft.clone()) => result?,
        result = axum::serve(clients, api::routes(service)) => result?,
        () = stopped => raft.metrics().borrow_watched().running_state.clone()?,
    }
    Err("openraft has stopped".into())
}
