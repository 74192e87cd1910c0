//! Writes, commits within one group, and the first phase of joint commits.

use std::collections::BTreeSet;

use bytes::Bytes;
use photondb_base::{BrokenInvariant, TableId, invariant};
use photondb_storage::{Batch, Fork, Purpose, ReadSet};
use photondb_table::{StoredRow, TableError};

use super::{Leader, Lock, log, wait_until_visible};
use crate::footprint::Footprint;
use crate::locks::Claim;
use crate::records::Records;
use crate::{Answer, CommitId, Pin, Preparation, Result, TableRows, TableVersion, ViewId, Vote, prepared};

/// The part of a transaction in one group.
pub struct Changes<'a> {
    /// The transaction.
    pub view: ViewId,
    /// What it has read.
    pub pin: &'a Pin,
    /// What it writes.
    pub tables: &'a [(TableVersion, Vec<StoredRow>)],
    /// Whether it has set the fences itself.
    pub passes_fences: bool,
}

/// Which reads of a transaction are validated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// All of them.
    All,
    /// Those that no earlier validation of this kind has accepted.
    New,
}

impl Changes<'_> {
    fn fork(&self) -> Result<Fork> {
        self.pin.fork.clone().ok_or(TableError::Conflict)
    }

    fn rows(&self) -> Vec<TableRows> {
        self.tables.iter().map(|(table, rows)| (table.id, rows.clone())).collect()
    }

    fn footprint(&self, leader: &impl Leader, rows: &[TableRows]) -> Result<Footprint> {
        // This reads the old rows, on which the index entries depend. So it comes first.
        let writes = leader.tables().rows_as_batch(self.pin.trees().as_ref(), rows)?;
        Ok(Footprint::of_commit(self.fork()?.read_set(), &writes))
    }

    /// Fails unless the group still is the home of the tables. The caller's lock keeps it so.
    fn check_tables(&self, newest: &Records) -> Result<()> {
        for (table, _) in self.tables {
            newest.check_writable(*table, self.passes_fences)?;
        }

        let reads = self.fork()?.read_set();
        // Behind a fence, a table may have switched. Its copy here would then never show a change.
        if !self.passes_fences && tables_read(self.pin, &reads).any(|table| newest.is_fenced(table)) {
            return Err(TableError::Moved);
        }
        if has_same_tables(self.pin, &reads, newest) { Ok(()) } else { Err(TableError::Conflict) }
    }

    fn end_reservation(&self, leader: &impl Leader) {
        leader.update(|participant| participant.end_reservations(|view| view == self.view));
    }
}

fn tables_read(pin: &Pin, reads: &ReadSet) -> impl Iterator<Item = TableId> {
    let tables = pin.state.records.tables.values();
    tables.filter(|table| table.trees().any(|tree| reads.has_tree(tree))).map(|table| table.layout.id)
}

fn has_same_tables(pin: &Pin, reads: &ReadSet, newest: &Records) -> bool {
    let version = |records: &Records, table| Some(records.served(table).ok()?.version);
    tables_read(pin, reads).all(|table| version(&pin.state.records, table) == version(newest, table))
}

/// Runs a write outside of a transaction. `keys` are those of its rows, if they are known beforehand.
pub async fn write<T>(
    leader: &impl Leader,
    table: TableVersion,
    keys: Option<BTreeSet<Bytes>>,
    evaluate_and_log: impl Future<Output = Answer<T>>,
) -> Answer<T> {
    let records = leader.records();
    // The footprint is only right for the indexes of this version.
    records.check_writable(table, false)?;
    let footprint = Footprint::of_write(records.served(table.id)?, keys);

    let lock = Lock::request(leader, None, Claim::Local(footprint));
    while let Err(declined) = lock.wait().await {
        // It holds no other lock, so it can wait for a statement of any length.
        TableError::check_cancelled()?;
        if leader.update(|participant| participant.is_ending() || !participant.has_reservations()) {
            return Err(declined);
        }
    }
    leader.records().check_writable(table, false)?;

    // A leader that is cut off would leave the outcome unknown.
    leader.confirm().await?;
    let answer = evaluate_and_log.await;

    // A deposed leader applies the changes of its successor, which its locks do not hold back.
    if let Err(broken) = check_version_stayed(&leader.records(), table)
        && leader.confirm().await.is_ok()
    {
        return Err(leader.stop(broken));
    }
    drop(lock);

    wait_until_visible(leader).await;
    answer
}

fn check_version_stayed(records: &Records, table: TableVersion) -> Result<(), BrokenInvariant> {
    let is_logged = records.served(table.id).is_ok_and(|record| record.version == table.version);
    invariant!(is_logged, "a table keeps its version {} while a write holds its lock", table.version);
    Ok(())
}

/// Whether nothing that a transaction has read has changed.
pub async fn validate(leader: &impl Leader, view: ViewId, pin: &Pin, which: Reads) -> Answer<bool> {
    let fork = pin.fork.as_ref().ok_or(TableError::Conflict)?;
    let read_set = || if which == Reads::New { fork.reads_since_mark() } else { fork.read_set() };

    // A prepared commit that changes these reads may have been decided already.
    let lock = Lock::acquire(leader, Some(view), Claim::Local(Footprint::of_reads(read_set()))).await?;
    let newest = leader.newest();
    drop(lock);

    let mut reads = read_set();
    let is_valid = has_same_tables(pin, &reads, &newest.records) && reads.validate(newest.trees.as_ref())?;
    leader.confirm().await?;
    if is_valid && which == Reads::New {
        fork.mark_reads();
    }
    Ok(is_valid)
}

/// Stores the rows of a transaction that has used no other group, unless something that it has read has changed.
pub async fn commit(leader: &impl Leader, changes: &Changes<'_>) -> Answer<()> {
    let rows = changes.rows();
    let claim = Claim::Local(changes.footprint(leader, &rows)?);
    let lock = Lock::acquire(leader, Some(changes.view), claim).await?;
    changes.check_tables(&leader.newest().records)?;
    leader.confirm().await?;

    // The rows decide whether the reserve of a full disk may be used.
    let mut nothing = Batch::new();
    nothing.set_purpose(Purpose::Freeing);
    let is_stored = log(leader, &rows, nothing, Some(changes.fork()?)).await?;
    drop(lock);
    changes.end_reservation(leader);
    if !is_stored {
        return Err(TableError::Conflict.into());
    }

    wait_until_visible(leader).await;
    Ok(())
}

/// Locks and logs the group's part of a joint commit, unless something that it has read has changed.
pub async fn prepare(
    leader: &impl Leader,
    commit: CommitId,
    changes: &Changes<'_>,
    preparation: Preparation,
) -> Answer<Vote> {
    let rows = changes.rows();
    let claim = Claim::Joint(changes.footprint(leader, &rows)?);
    let lock = Lock::request(leader, Some(changes.view), claim);
    if preparation == Preparation::Parallel && !lock.cannot_deadlock() {
        return Ok(Vote::Blocked);
    }
    lock.wait().await?;
    changes.end_reservation(leader);

    changes.check_tables(&leader.newest().records)?;
    leader.confirm().await?;
    if !log(leader, &[], prepared::store(commit, rows), Some(changes.fork()?)).await? {
        return Err(TableError::Conflict.into());
    }

    let lock = lock.keep();
    let noted = leader.update(|participant| participant.on_prepared(commit, lock, leader.now()));
    noted.map_err(|broken| leader.stop(broken))?;

    // A reader behind a barrier must find the rows of each commit that it sees decided.
    wait_until_visible(leader).await;
    Ok(Vote::Prepared)
}
