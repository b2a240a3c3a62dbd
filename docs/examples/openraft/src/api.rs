//! The HTTP requests that harrow sends. Status 503 says that a request had no effect, and 500 that it may have one.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers, LogIdOptionExt, ReadPolicy};
use serde::Deserialize;
use serde_json::json;

use crate::machine::{Machine, Put, SNAPSHOTS_INSTALLED};
use crate::{Raft, report};

pub const PORT: u16 = 8080;

type Failure = (StatusCode, &'static str);
type Reply<T = ()> = Result<T, Failure>;

const NOT_LEADER: Failure = (StatusCode::SERVICE_UNAVAILABLE, "not the leader");
const STOPPED: Failure = (StatusCode::INTERNAL_SERVER_ERROR, "openraft has stopped");

static UNANSWERED: AtomicU64 = AtomicU64::new(0);

#[derive(Clone)]
pub struct Service {
    pub raft: Raft,
    pub machine: Machine,
    pub local_reads: bool,
}

pub fn routes(service: Service) -> Router {
    Router::new()
        .route("/key", get(read).put(write))
        .route("/status", get(status))
        .route("/members", get(members))
        .route("/join", post(join))
        .route("/demote", post(demote))
        .route("/remove", post(remove))
        .route("/transfer", post(transfer))
        .route("/snapshot", post(snapshot))
        .with_state(service)
}

/// Counts a request until openraft answers it. It waits in a task of its own, which outlives the client's connection.
async fn counted<T: Send + 'static>(request: impl Future<Output = T> + Send + 'static) -> T {
    let task = tokio::spawn(async {
        UNANSWERED.fetch_add(1, Relaxed);
        let result = request.await;
        UNANSWERED.fetch_sub(1, Relaxed);
        result
    });
    task.await.expect("a panic aborts the process")
}

#[derive(Deserialize)]
struct Key {
    name: String,
    old: Option<String>,
}

async fn read(service: State<Service>, key: Query<Key>) -> Reply<String> {
    if !service.local_reads {
        let raft = service.raft.clone();
        let confirmed = counted(async move { raft.ensure_linearizable(ReadPolicy::ReadIndex).await }).await;
        confirmed.map_err(|_| (StatusCode::SERVICE_UNAVAILABLE, "not a confirmed leader"))?;
    }
    Ok(service.machine.state().data.get(&key.name).to_owned())
}

async fn write(service: State<Service>, Query(key): Query<Key>, value: String) -> Reply {
    let put = Put { key: key.name, value, old: key.old };
    match counted(async move { service.raft.client_write(put).await }).await {
        Ok(response) if response.data => Ok(()),
        Ok(_) => Err((StatusCode::PRECONDITION_FAILED, "the key has another value")),
        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Err(NOT_LEADER),
        Err(RaftError::APIError(_)) => Err((StatusCode::INTERNAL_SERVER_ERROR, "the leader changed")),
        Err(RaftError::Fatal(_)) => Err(STOPPED),
    }
}

async fn status(service: State<Service>) -> String {
    let metrics = service.raft.metrics().borrow_watched().clone();
    let mut status = report::consensus(&metrics);
    service.machine.state().describe(&mut status);
    status["leader"] = json!(metrics.current_leader.unwrap_or(0));
    status["last"] = json!(metrics.last_log_index);
    status["durable"] = report::durable(&metrics.vote);
    status["snapshots_installed"] = json!(SNAPSHOTS_INSTALLED.load(Relaxed));
    status["unanswered"] = json!(UNANSWERED.load(Relaxed));
    status.to_string()
}

async fn members(service: State<Service>) -> Reply<String> {
    let stored = service.machine.state().meta.last_membership.clone();
    let [voters] = stored.get_joint_config().as_slice() else {
        return Err((StatusCode::SERVICE_UNAVAILABLE, "the members are unknown or changing"));
    };
    let members: Vec<_> = stored
        .nodes()
        .map(|(id, node)| json!({ "id": id, "address": node.addr, "learner": !voters.contains(id) }))
        .collect();
    Ok(json!({ "members": members, "index": stored.log_id().index() }).to_string())
}

#[derive(Deserialize)]
struct Member {
    id: u64,
    #[serde(default)]
    address: String,
    #[serde(default)]
    learner: bool,
}

/// With `retain`, a former voter stays as a learner. An error may come from the second step of the change, so it does
/// not prove that nothing happened.
async fn change(raft: &Raft, change: ChangeMembers<u64, BasicNode>, retain: bool) -> Reply {
    if !raft.is_leader() {
        return Err(NOT_LEADER);
    }
    let result = raft.change_membership(change, retain).await;
    result.map(drop).map_err(|_| (StatusCode::INTERNAL_SERVER_ERROR, "the membership change did not finish"))
}

async fn join(service: State<Service>, member: Query<Member>) -> Reply {
    let nodes = [(member.id, BasicNode::new(&member.address))].into();
    let addition = if member.learner { ChangeMembers::AddNodes(nodes) } else { ChangeMembers::AddVoters(nodes) };
    change(&service.raft, addition, true).await
}

async fn demote(service: State<Service>, member: Query<Member>) -> Reply {
    change(&service.raft, ChangeMembers::RemoveVoters([member.id].into()), true).await
}

async fn remove(service: State<Service>, member: Query<Member>) -> Reply {
    let (ids, votes) = ([member.id].into(), service.raft.voter_ids().any(|id| id == member.id));
    let removal = if votes { ChangeMembers::RemoveVoters(ids) } else { ChangeMembers::RemoveNodes(ids) };
    change(&service.raft, removal, false).await
}

async fn transfer(service: State<Service>, member: Query<Member>) -> Reply {
    service.raft.trigger().transfer_leader(member.id).await.map_err(|_| STOPPED)
}

async fn snapshot(service: State<Service>) -> Reply {
    let (raft, applied) = (&service.raft, service.machine.state().meta.last_log_id);
    raft.trigger().snapshot().await.map_err(|_| STOPPED)?;
    let built = raft.wait(Some(Duration::from_secs(1))).metrics(|now| now.snapshot >= applied, "snapshot").await;
    built.map_err(|_| (StatusCode::INTERNAL_SERVER_ERROR, "the snapshot is not finished"))?;
    raft.trigger().purge_log(applied.index().unwrap_or(0)).await.map_err(|_| STOPPED)
}
