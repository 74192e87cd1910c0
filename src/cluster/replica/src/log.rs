//! The Raft log: its entries, where it begins, and the hard state (term, vote and commit index).
//!
//! All of it is kept in memory. Changes take effect there at once, and are returned as batches for the
//! engine that stores the log.

use std::borrow::Cow;
use std::collections::VecDeque;

use photondb_base::{BrokenInvariant, invariant};
use photondb_storage::memory_trees::stored_part;
use photondb_storage::{Batch, Direction, Engine, KeyRange};
use protobuf::Message as _;
use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use crate::error::ReplicaError;
use crate::format::encoded;
use crate::log_store::LogTrees;

const VOTE: &[u8] = b"vote";
const START: &[u8] = b"start";
/// Exists after a leader has asked this server to copy its data, which is then newer than the log.
pub(crate) const COPY_REQUESTED: &[u8] = b"copy-requested";

/// The term and the index of an entry. The last entry of a newer log is greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// The term of the leader that has created it.
    pub term: u64,
    /// Its place in the log.
    pub index: u64,
}

impl EntryId {
    pub(crate) fn encode(self) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&self.index.to_be_bytes());
        bytes[8..].copy_from_slice(&self.term.to_be_bytes());
        bytes
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let number = |at: usize| Some(u64::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
        Some(Self { index: number(0)?, term: number(8)? })
    }
}

/// Entries are stored in parts of this size, because a value of the engine cannot be as long as the
/// longest batch.
const PART_BYTES: usize = 64 * 1024 * 1024;

/// An entry without its changes of trees in memory. A server that reads it again has lost those trees anyway.
fn stored_form(entry: &Entry) -> Cow<'_, Entry> {
    if entry.entry_type == EntryType::EntryNormal
        && let Some(data) = stored_part(&entry.data)
    {
        return Cow::Owned(Entry { data, ..entry.clone() });
    }
    Cow::Borrowed(entry)
}

/// The keys of the parts of an entry. The last byte of a key marks the last part, so that an entry that
/// was written incompletely before a crash is recognised.
fn part_keys(entry: &Entry) -> impl Iterator<Item = [u8; 13]> {
    let index = entry.index;
    let parts = match entry.compute_size() as usize {
        ..=PART_BYTES => 1,
        _ => (stored_form(entry).compute_size() as usize).div_ceil(PART_BYTES) as u32,
    };
    (0..parts).map(move |part| {
        let mut key = [0; 13];
        key[..8].copy_from_slice(&index.to_be_bytes());
        key[8..12].copy_from_slice(&part.to_be_bytes());
        key[12] = u8::from(part + 1 == parts);
        key
    })
}

/// The Raft log.
pub(crate) struct RaftLog {
    trees: LogTrees,
    /// The last entry that was removed. A server that still needs it has to copy all data.
    start: EntryId,
    entries: VecDeque<Entry>,
    entry_bytes: usize,
    /// The current term, the vote in this term, and the commit index.
    vote: HardState,
    members: ConfState,
}

impl RaftLog {
    /// Stores an empty log that continues after an applied entry. Keeps the vote of an earlier log, so
    /// that the server does not vote twice in a term.
    pub(crate) fn create(engine: &dyn Engine, trees: LogTrees, start: EntryId) -> Result<(), ReplicaError> {
        let earlier = engine
            .snapshot()
            .get(trees.state, VOTE)?
            .and_then(|vote| HardState::parse_from_carllerche_bytes(&vote).ok());
        let earlier = earlier.filter(|earlier| earlier.term >= start.term);
        let (term, vote) = earlier.map_or((start.term, 0), |earlier| (earlier.term, earlier.vote));
        let mut batch = Batch::new();
        batch.drop_tree(trees.entries);
        batch.delete(trees.state, COPY_REQUESTED);
        batch.put(trees.state, START, start.encode());
        let vote = HardState { term, vote, commit: start.index, ..HardState::default() };
        batch.put(trees.state, VOTE, encoded(&vote));
        let position = engine.append(batch)?;
        Ok(engine.wait_durable(position)?)
    }

    /// Reads the log. `None` if there is none, or if it does not contain the last applied entry, because
    /// the data was copied from another server.
    pub(crate) fn load(
        engine: &dyn Engine,
        trees: LogTrees,
        applied: EntryId,
        members: ConfState,
    ) -> Result<Option<Self>, ReplicaError> {
        match Self::read(engine, trees, members)? {
            Some(log) if applied.index < log.start.index => Err(ReplicaError::DataOlderThanLog),
            log => Ok(log.and_then(|log| log.continuing(applied))),
        }
    }

    /// Reads the log without comparing it with the data. `None` if there is none.
    pub(crate) fn read(
        engine: &dyn Engine,
        trees: LogTrees,
        members: ConfState,
    ) -> Result<Option<Self>, ReplicaError> {
        let snapshot = engine.snapshot();
        let Some(start) = snapshot.get(trees.state, START)? else { return Ok(None) };
        let start =
            EntryId::decode(&start).ok_or(ReplicaError::Damaged("its first position is unreadable"))?;
        let vote = snapshot.get(trees.state, VOTE)?.ok_or(ReplicaError::Damaged("the vote is missing"))?;
        let vote = HardState::parse_from_carllerche_bytes(&vote);
        let vote = vote.map_err(|_| ReplicaError::Damaged("the vote is unreadable"))?;
        let mut log = Self { trees, start, entries: VecDeque::new(), entry_bytes: 0, vote, members };
        let mut cursor = snapshot.range(trees.entries, KeyRange::all(), Direction::Forward);
        let mut parts = Vec::new();
        while let Some((key, part)) = cursor.next()? {
            // A crash can leave the first parts of an entry that was never completed.
            parts.truncate(part_number(&key));
            parts.push(part);
            if key.last() == Some(&1) {
                let entry = Entry::parse_from_carllerche_bytes(&std::mem::take(&mut parts).concat().into());
                let entry = entry.map_err(|_| ReplicaError::Damaged("an entry is unreadable"))?;
                log.entry_bytes += entry_bytes(&entry);
                log.entries.push_back(entry);
            }
        }
        let is_gapless = (start.index + 1..).zip(&log.entries).all(|(index, entry)| entry.index == index);
        if !is_gapless {
            return Err(ReplicaError::Damaged("entries are missing"));
        }
        Ok(Some(log))
    }

    /// This log, if it contains the last applied entry. Entries that follow an entry of another term are not part of the
    /// cluster's log.
    pub(crate) fn continuing(mut self, applied: EntryId) -> Option<Self> {
        // The stored commit index can be out of date, but an applied entry is always committed.
        self.vote.commit = self.vote.commit.max(applied.index);
        (self.term(applied.index).ok() == Some(applied.term)).then_some(self)
    }

    /// Checks the arguments of [`RaftLog::append`].
    pub(crate) fn check_append(
        &self,
        entries: &[Entry],
        vote: Option<&HardState>,
    ) -> Result<(), BrokenInvariant> {
        let stored = &self.vote;
        if let Some(Entry { index, .. }) = entries.first() {
            invariant!(*index > stored.commit, "the committed entry {index} is not replaced");
            invariant!(*index <= self.end() + 1, "the entry {index} leaves no gap after {}", self.end());
        }

        let Some(next) = vote else { return Ok(()) };
        invariant!(
            next.term >= stored.term,
            "the term does not go back from {} to {}",
            stored.term,
            next.term
        );
        let has_voted = next.term == stored.term && stored.vote != 0;
        invariant!(!has_voted || next.vote == stored.vote, "a server has one vote in term {}", next.term);
        Ok(())
    }

    /// Adds entries, which replace all entries from the first new index on, and sets the hard state.
    ///
    /// The commit index is stored with every entry. Each change of the voters is only proposed when the one
    /// before is committed, so after a restart, a server never forgets more than the last of them. Otherwise, it
    /// could elect itself with the voters of an earlier time.
    pub(crate) fn append(&mut self, entries: Vec<Entry>, vote: Option<&HardState>) -> Vec<Batch> {
        let (mut batches, mut batch) = (Vec::new(), Batch::new());
        let has_changed = vote.is_some() || !entries.is_empty();
        if let Some(first) = entries.first() {
            while self.end() >= first.index {
                let Some(replaced) = self.entries.pop_back() else { break };
                self.entry_bytes -= entry_bytes(&replaced);
                part_keys(&replaced).for_each(|key| batch.delete(self.trees.entries, key));
            }
        }
        for entry in entries {
            let bytes = encoded(stored_form(&entry).as_ref());
            for (key, part) in part_keys(&entry).zip(bytes.chunks(PART_BYTES)) {
                batch.put(self.trees.entries, key, part);
                if batch.bytes() >= PART_BYTES {
                    batches.push(std::mem::take(&mut batch));
                }
            }
            self.entry_bytes += entry_bytes(&entry);
            self.entries.push_back(entry);
        }
        if let Some(vote) = vote {
            self.vote = vote.clone();
        }
        if has_changed {
            batch.put(self.trees.state, VOTE, encoded(&self.vote));
        }
        batches.extend(Some(batch).filter(|batch| !batch.is_empty()));
        batches
    }

    /// Updates the commit index in memory. It is stored with the next entry.
    pub(crate) fn commit(&mut self, index: u64) {
        self.vote.commit = index;
    }

    pub(crate) fn set_members(&mut self, members: ConfState) {
        self.members = members;
    }

    /// Removes the oldest entries up to `index`, if the log is longer than `bytes_max`.
    pub(crate) fn shorten(&mut self, index: u64, bytes_max: usize) -> Option<Batch> {
        let mut batch = Batch::new();
        while self.entry_bytes > bytes_max && self.start.index < index {
            let Some(removed) = self.entries.pop_front() else { break };
            self.entry_bytes -= entry_bytes(&removed);
            self.start = EntryId { index: removed.index, term: removed.term };
            part_keys(&removed).for_each(|key| batch.delete(self.trees.entries, key));
        }
        if batch.is_empty() {
            return None;
        }
        batch.put(self.trees.state, START, self.start.encode());
        Some(batch)
    }

    /// The last entry that was removed.
    pub(crate) fn start(&self) -> EntryId {
        self.start
    }

    /// The last entry.
    pub(crate) fn last(&self) -> EntryId {
        self.entries.back().map_or(self.start, |entry| EntryId { index: entry.index, term: entry.term })
    }

    /// The entries after an index, committed or not, except those that change the members.
    pub(crate) fn batches_after(&self, index: u64) -> impl Iterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(move |entry| entry.index > index && entry.entry_type == EntryType::EntryNormal)
    }

    fn end(&self) -> u64 {
        self.start.index + self.entries.len() as u64
    }
}

/// The place of a part within its entry.
fn part_number(key: &[u8]) -> usize {
    key.get(8..).and_then(|rest| rest.first_chunk()).map_or(0, |part| u32::from_be_bytes(*part) as usize)
}

fn entry_bytes(entry: &Entry) -> usize {
    size_of::<Entry>() + entry.data.len() + entry.context.len()
}

impl Storage for RaftLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.vote.clone(), self.members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let from = low.checked_sub(self.start.index + 1).ok_or(StorageError::Compacted)? as usize;
        let count = high.saturating_sub(low) as usize;
        if from + count > self.entries.len() {
            return Err(StorageError::Unavailable.into());
        }
        // The log can be a thousand times as long as a message, so only the returned entries are examined.
        let (bytes_max, mut bytes) = (max_size.into().unwrap_or(u64::MAX), 0);
        let fitting = self.entries.range(from..from + count).enumerate().take_while(|(position, entry)| {
            bytes += u64::from(entry.compute_size());
            *position == 0 || bytes <= bytes_max
        });
        Ok(fitting.map(|(_, entry)| entry.clone()).collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.start.index {
            return Ok(self.start.term);
        }
        let position = index.checked_sub(self.start.index + 1).ok_or(StorageError::Compacted)?;
        Ok(self.entries.get(position as usize).ok_or(StorageError::Unavailable)?.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.start.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.end())
    }

    /// A snapshot without data. It names the start of the log: a server that lacks this entry has to copy the data, and
    /// one that has just done that need not do it again.
    fn snapshot(&self, _request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (self.start.index, self.start.term);
        metadata.set_conf_state(self.members.clone());
        Ok(snapshot)
    }
}

#[cfg(test)]
mod tests {
    use photondb_storage::MemoryEngine;

    use super::*;

    fn entry(index: u64, term: u64) -> Entry {
        Entry { index, term, data: vec![7; 100].into(), ..Entry::default() }
    }

    /// Reads a log whose entries from 7 on are of term 3, and all others of term 2.
    fn load(engine: &dyn Engine, applied: u64) -> Result<Option<RaftLog>, ReplicaError> {
        let applied = EntryId { index: applied, term: if applied < 7 { 2 } else { 3 } };
        RaftLog::load(engine, LogTrees::ALONE, applied, ConfState::from((vec![1], vec![])))
    }

    fn log(engine: &dyn Engine, applied: u64) -> RaftLog {
        load(engine, applied).expect("readable").expect("a log")
    }

    fn store(engine: &dyn Engine, batches: impl IntoIterator<Item = Batch>) {
        for batch in batches {
            engine.append(batch).expect("stored");
        }
    }

    #[test]
    fn log_is_read_as_written() {
        let engine = MemoryEngine::new();
        assert!(load(&engine, 4).expect("readable").is_none(), "there is no log yet");
        RaftLog::create(&engine, LogTrees::ALONE, EntryId { index: 4, term: 2 }).expect("created");
        let mut first = log(&engine, 4);
        store(&engine, first.append((5..9).map(|index| entry(index, 2)).collect(), None));
        // A new leader replaces the entries from 7 on.
        let vote = HardState { term: 3, vote: 1, commit: 6, ..HardState::default() };
        store(&engine, first.append(vec![entry(7, 3)], Some(&vote)));
        for log in [first, log(&engine, 6)] {
            assert_eq!((log.first_index(), log.last_index()), (Ok(5), Ok(7)));
            assert_eq!([4, 6, 7].map(|index| log.term(index)), [Ok(2), Ok(2), Ok(3)]);
            assert!(log.term(3).is_err() && log.term(8).is_err());
            let context = GetEntriesContext::empty(false);
            assert_eq!(log.entries(5, 8, None, context).expect("entries").len(), 3);
            assert_eq!(log.initial_state().expect("a state").hard_state, vote);
        }
        let mut committed = log(&engine, 7);
        committed.commit(7);
        store(&engine, committed.append(vec![entry(8, 3)], None));
        assert_eq!(log(&engine, 6).initial_state().expect("a state").hard_state.commit, 7);
        store(&engine, log(&engine, 7).append(vec![entry(8, 3)], None));
        store(&engine, log(&engine, 7).shorten(6, 0));
        let shorter = log(&engine, 7);
        assert_eq!((shorter.first_index(), shorter.term(6)), (Ok(7), Ok(2)));
        assert!(load(&engine, 5).is_err(), "the entry 6 is neither applied nor stored");
        assert!(load(&engine, 9).expect("readable").is_none(), "the data is newer than the log");
        let other_term = EntryId { index: 7, term: 4 };
        let loaded =
            RaftLog::load(&engine, LogTrees::ALONE, other_term, ConfState::default()).expect("readable");
        assert!(loaded.is_none(), "the log belongs to a leader whose entries were replaced");
    }

    #[test]
    fn entries_end_at_the_size_of_a_message() {
        let engine = MemoryEngine::new();
        RaftLog::create(&engine, LogTrees::ALONE, EntryId { index: 7, term: 3 }).expect("created");
        let mut log = log(&engine, 7);
        log.append((8..100).map(|index| entry(index, 3)).collect(), None);
        let size = u64::from(entry(8, 3).compute_size());
        let count =
            |bytes| log.entries(8, 100, bytes, GetEntriesContext::empty(false)).expect("entries").len();
        assert_eq!([0, 3 * size - 1, 3 * size, u64::MAX].map(count), [1, 2, 3, 92]);
    }

    #[test]
    fn long_entries_are_stored_in_parts() {
        let engine = MemoryEngine::new();
        RaftLog::create(&engine, LogTrees::ALONE, EntryId { index: 7, term: 3 }).expect("created");
        let long = Entry { data: vec![1; 2 * PART_BYTES + 5].into(), ..entry(8, 3) };
        let batches = log(&engine, 7).append(vec![long.clone()], None);
        assert_eq!(batches.len(), 3);
        // A crash after the first two parts, and then a shorter entry in the same place.
        store(&engine, batches.into_iter().take(2));
        assert_eq!(log(&engine, 7).last_index(), Ok(7));
        store(&engine, log(&engine, 7).append(vec![entry(8, 3), entry(9, 3)], None));
        assert_eq!(log(&engine, 7).last_index(), Ok(9));
        store(&engine, log(&engine, 7).append(vec![long.clone()], None));
        let last = log(&engine, 7).entries(8, 9, None, GetEntriesContext::empty(false));
        assert!(last.expect("entries") == [long], "the parts of a long entry are joined");
    }
}
