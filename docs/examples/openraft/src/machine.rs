//! The state machine: a map in memory. Only its snapshot is on disk, and openraft replays the log after a restart.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::{fmt, io};

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{EntryPayload, RaftSnapshotBuilder, Snapshot, StoredMembership};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::log::{json_line, read_file, replace_file};
use crate::{Types, report};

const SNAPSHOT: &str = "snapshot";

pub static SNAPSHOTS_INSTALLED: AtomicU64 = AtomicU64::new(0);

/// Stores `value`. With `old`, it does so only if the key has that value.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct Put {
    pub key: String,
    pub value: String,
    pub old: Option<String>,
}

impl fmt::Display for Put {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Data {
    values: BTreeMap<String, String>,
    /// Covers every applied `Put`, so that harrow can compare the nodes.
    hash: u64,
}

impl Data {
    pub fn get(&self, key: &str) -> &str {
        self.values.get(key).map_or("", String::as_str)
    }

    fn put(&mut self, put: Put) -> bool {
        let mut hasher = DefaultHasher::new();
        (self.hash, &put).hash(&mut hasher);
        self.hash = hasher.finish();

        let matches = put.old.is_none_or(|old| old == self.get(&put.key));
        if matches {
            self.values.insert(put.key, put.value);
        }
        matches
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct State {
    pub meta: SnapshotMetaOf<Types>,
    pub data: Data,
}

impl State {
    fn apply(&mut self, entry: EntryOf<Types>) -> bool {
        self.meta.last_log_id = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Normal(put) => return self.data.put(put),
            EntryPayload::Membership(new) => self.meta.last_membership = StoredMembership::new(Some(entry.log_id), new),
            EntryPayload::Blank => {}
        }
        true
    }

    /// Adds the state machine's fields to a report. Without an index, harrow could not tell that a new node is behind.
    pub fn describe(&self, report: &mut Value) {
        report["applied"] = json!(self.meta.last_log_id.map_or(0, |id| id.index));
        report["applied_term"] = json!(self.meta.last_log_id.map(|id| id.leader_id.term));
        report["hash"] = json!(self.data.hash.to_string());
    }

    fn print(&self) {
        let mut line = json!({});
        self.describe(&mut line);
        report::print(line);
    }

    fn load() -> io::Result<Option<Self>> {
        let bytes = read_file(SNAPSHOT)?;
        Ok(if bytes.is_empty() { None } else { Some(serde_json::from_slice(&bytes)?) })
    }

    fn save(&self) -> io::Result<()> {
        replace_file(SNAPSHOT, &json_line(self)).map(drop)
    }

    pub fn into_snapshot(self) -> SnapshotOf<Types, Data> {
        Snapshot { meta: self.meta, snapshot: self.data }
    }
}

/// The lock is held while a snapshot is saved, so an older snapshot never replaces a newer one.
#[derive(Clone)]
pub struct Machine(Arc<Mutex<State>>);

impl Machine {
    pub fn open() -> io::Result<Self> {
        Ok(Self(Arc::new(Mutex::new(State::load()?.unwrap_or_default()))))
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = Data;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, Data>> {
        let state = self.state();
        state.save()?;
        Ok(state.clone().into_snapshot())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Data;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let meta = self.state().meta.clone();
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let stored = self.state().apply(entry);
            if let Some(responder) = responder {
                responder.send(stored);
            }
        }
        self.state().print();
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, data: Data) -> io::Result<()> {
        let (mut state, new) = (self.state(), State { meta: meta.clone(), data });
        new.save()?;
        *state = new;
        state.print();
        SNAPSHOTS_INSTALLED.fetch_add(1, Relaxed);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, Data>>> {
        Ok(State::load()?.map(State::into_snapshot))
    }
}
