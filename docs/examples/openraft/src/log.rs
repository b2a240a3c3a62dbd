//! The log and the vote. They are kept in memory, and each change is first synced to a journal with one JSON record on
//! each line. A power loss can damage only the records of the last write, which nobody has relied on yet.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex};

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::{LogIdOptionExt, LogState, RaftLogReader};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Types, report};

const JOURNAL: &str = "journal";

/// Returns nothing if the file does not exist.
pub fn read_file(name: &str) -> io::Result<Vec<u8>> {
    fs::read(name).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(Vec::new()) } else { Err(error) })
}

/// Replaces a file atomically and durably. Returns the new file, open for writing at its end.
pub fn replace_file(name: &str, bytes: &[u8]) -> io::Result<File> {
    let temporary = format!("{name}.new");
    let mut file = File::create(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(temporary, name)?;
    File::open(".")?.sync_all()?;
    Ok(file)
}

pub fn json_line(value: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(value).expect("every record and message has a JSON form");
    line.push(b'\n');
    line
}

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(VoteOf<Types>),
    Entry(EntryOf<Types>),
    TruncateFrom(u64),
    Purge(LogIdOf<Types>),
}

#[derive(Default)]
struct Contents {
    vote: Option<VoteOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    entries: BTreeMap<u64, EntryOf<Types>>,
}

impl Contents {
    fn apply(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Entry(entry) => drop(self.entries.insert(entry.log_id.index, entry)),
            Record::TruncateFrom(index) => drop(self.entries.split_off(&index)),
            Record::Purge(id) => {
                self.entries = self.entries.split_off(&(id.index + 1));
                self.purged = Some(id);
            }
        }
    }

    /// Writes a new journal without obsolete records.
    fn rewrite(&self) -> io::Result<File> {
        let head = [self.vote.map(Record::Vote), self.purged.map(Record::Purge)];
        let records = head.into_iter().flatten().chain(self.entries.values().cloned().map(Record::Entry));
        replace_file(JOURNAL, &records.map(|record| json_line(&record)).collect::<Vec<_>>().concat())
    }
}

#[derive(Clone)]
pub struct Log(Arc<Mutex<(Contents, File)>>);

impl Log {
    /// Reads the journal up to the first damaged record. Rewriting it drops the rest, and syncs what a killed process
    /// had only written.
    pub fn open() -> io::Result<Self> {
        let mut contents = Contents::default();
        let bytes = read_file(JOURNAL)?;
        for record in serde_json::Deserializer::from_slice(&bytes).into_iter().map_while(Result::ok) {
            contents.apply(record);
        }
        let file = contents.rewrite()?;
        Ok(Self(Arc::new(Mutex::new((contents, file)))))
    }

    fn write(&self, records: Vec<Record>) -> io::Result<()> {
        let (contents, file) = &mut *self.0.lock().unwrap();
        file.write_all(&records.iter().map(json_line).collect::<Vec<_>>().concat())?;
        file.sync_data()?;
        records.into_iter().for_each(|record| contents.apply(record));
        Ok(())
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.0.lock().unwrap().0.entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.0.lock().unwrap().0.vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let (contents, _) = &*self.0.lock().unwrap();
        let last = contents.entries.values().next_back().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: last.or(contents.purged) })
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.write(vec![Record::Vote(*vote)])?;
        report::print(json!({ "durable": report::durable(vote) }));
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>>,
    {
        self.write(entries.into_iter().map(Record::Entry).collect())?;
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.write(vec![Record::TruncateFrom(last.next_index())])
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        let (contents, file) = &mut *self.0.lock().unwrap();
        contents.apply(Record::Purge(last));
        *file = contents.rewrite()?;
        Ok(())
    }
}
