//! The messages between nodes: over TCP, one line of JSON for a request, and one for its reply.

use std::{error::Error, io, time::Duration};

use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{BasicNode, RaftNetworkFactory, RaftNetworkV2};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::log::json_line;
use crate::machine::{Data, State};
use crate::{Raft, Types};

pub const PORT: u16 = 7000;

/// After this long without a reply, a new connection is likely to be faster than TCP's retransmissions.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Serialize, Deserialize)]
enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<Types>),
    PreVote(VoteRequest<Types>),
    Snapshot(VoteOf<Types>, State),
    Transfer(TransferLeaderRequest<Types>),
}

async fn receive<T: DeserializeOwned>(stream: &mut BufReader<TcpStream>) -> io::Result<T> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    Ok(serde_json::from_str(&line)?)
}

pub async fn serve(listener: TcpListener, raft: Raft) -> io::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(answer(BufReader::new(stream), raft.clone()));
    }
}

async fn answer(mut stream: BufReader<TcpStream>, raft: Raft) -> Result<(), Box<dyn Error + Send + Sync>> {
    stream.get_ref().set_nodelay(true)?;
    loop {
        // A new node may have the address of a removed one, and must not vote or acknowledge entries in its name.
        let (receiver, request): (u64, Request) = receive(&mut stream).await?;
        if receiver != *raft.node_id() {
            return Ok(());
        }
        let reply = match request {
            Request::Append(request) => {
                let result: StreamAppendResult<Types> = raft.append_entries(request).await?.map_err(Into::into);
                json_line(&result)
            }
            Request::Vote(request) => json_line(&raft.vote(request).await?),
            Request::PreVote(request) => json_line(&raft.pre_vote(request).await?),
            Request::Snapshot(vote, state) => {
                json_line(&raft.install_full_snapshot(vote, state.into_snapshot()).await?)
            }
            Request::Transfer(request) => json_line(&raft.handle_transfer_leader(request).await?),
        };
        stream.write_all(&reply).await?;
    }
}

pub struct Network;

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, node: &BasicNode) -> Peer {
        Peer { id, address: node.addr.clone(), idle: None }
    }
}

pub struct Peer {
    id: u64,
    address: String,
    /// A call takes the connection and returns it only with the reply, so a cancelled call closes it.
    idle: Option<BufReader<TcpStream>>,
}

impl Peer {
    async fn exchange<T: DeserializeOwned>(&mut self, request: Request) -> io::Result<T> {
        let mut stream = match self.idle.take() {
            Some(stream) => stream,
            None => {
                let stream = TcpStream::connect((self.address.as_str(), PORT)).await?;
                stream.set_nodelay(true)?;
                BufReader::new(stream)
            }
        };
        stream.write_all(&json_line(&(self.id, request))).await?;
        let reply = receive(&mut stream).await?;
        self.idle = Some(stream);
        Ok(reply)
    }

    async fn call<T: DeserializeOwned>(&mut self, request: Request) -> Result<T, Unreachable<Types>> {
        let result = tokio::time::timeout(TIMEOUT, self.exchange(request)).await;
        result.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(|error| Unreachable::new(&error))
    }
}

type Reply<T> = Result<T, RPCError<Types>>;

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = Data;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Reply<AppendResult<Types>> {
        let result: StreamAppendResult<Types> = self.call(Request::Append(request)).await?;
        Ok(result.map_err(Into::into))
    }

    async fn vote(&mut self, request: VoteRequest<Types>, _: RPCOption) -> Reply<VoteResponse<Types>> {
        Ok(self.call(Request::Vote(request)).await?)
    }

    async fn pre_vote(&mut self, request: VoteRequest<Types>, _: RPCOption) -> Reply<VoteResponse<Types>> {
        Ok(self.call(Request::PreVote(request)).await?)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, Data>,
        _cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Ok(self.call(Request::Snapshot(vote, State { meta: snapshot.meta, data: snapshot.snapshot })).await?)
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Reply<TransferLeaderResponse<Types>> {
        Ok(self.call(Request::Transfer(request)).await?)
    }
}
