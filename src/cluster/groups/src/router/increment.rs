//! The changes of the root and of all groups between two cuts, as those of a single server.
//!
//! `photondb_protocol::log_merge` orders them. This finds the logs, and rewrites the records of the root.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::Take;
use std::sync::Arc;

use photondb_base::{GroupId, TableId};
use photondb_catalog::{CatalogChange, Table};
use photondb_protocol::log_merge::{Merge, MergeError, RootRecord, RowLogs, Step};
use photondb_protocol::row_log::{self, Extent, ROW_LOG, RowEntry};
use photondb_protocol::{Cut, DecisionLog, decoded};
use photondb_replica::applied_index;
use photondb_storage::commit_time::stamped_time_ms;
use photondb_storage::{
    Batch, CutResult, Engine, KeyRange, LogEntry, LogHistory, LogMark, MergedChange, MergedLog, Operation,
    Operations, StorageError, TreeId,
};
use photondb_table::TableError;

use super::backup::{failure, read_failure};
use super::cuts::{CUTS, Cuts, StoredCut, StoredHome};
use super::view::View;
use crate::blocking::run;
use crate::peers::Peers;
use crate::{Result, directory};

/// The changes between two marks. `None` if no table was partitioned meanwhile.
pub(super) fn open(
    cuts: &Arc<Cuts>,
    engine: &dyn Engine,
    after: LogMark,
    end: LogMark,
) -> Result<CutResult<Option<MergedLog>>> {
    if let Some((_, reason)) = cuts.broken_increment.lock().as_ref().filter(|(start, _)| *start == after) {
        return Ok(Err(reason.clone()));
    }

    let records =
        || Ok::<_, StorageError>(engine.log_after(after)?.take((end.position.0 - after.position.0) as usize));
    let start = cut_before(records()?)?.unwrap_or_default();
    let mut survey = Survey::at(&start);
    for record in records()? {
        if let Err(reason) = survey.note(&record?)? {
            return Ok(Err(reason));
        }
    }
    if survey.epochs.is_empty() {
        return Ok(Ok(None));
    }

    let last =
        if survey.homes.is_empty() { Some(StoredCut::default()) } else { cut_at(engine, end, survey.index)? };
    let Some(last) = last else {
        return Ok(Err("the partitions have no cut at the end of the log".to_owned()));
    };
    let logs = match GroupLogs::pin(&cuts.peers, survey.epochs.keys().copied(), &start, &last)? {
        Ok(logs) => logs,
        Err(reason) => return Ok(Err(reason)),
    };

    let homes = start.homes.iter().map(|stored| (stored.table, stored.home())).collect();
    let prelude = Batch::unseal(&start.prelude).filter(|batch| !batch.is_empty());
    Ok(Ok(Some(Box::new(Increment {
        cuts: Arc::clone(cuts),
        after,
        prelude: prelude.map(|batch| MergedChange::External { time_ms: start.time_ms, batch }),
        records: records()?,
        merge: Merge::new(logs, survey.epochs.into_keys().collect(), start.catalog, homes),
        partitioned_trees: start.homes.iter().flat_map(|stored| stored.row_trees.clone()).collect(),
        begun: None,
        end_ms: if last.time_ms == 0 { u64::MAX } else { last.time_ms },
    }))))
}

fn operations(entry: &LogEntry) -> Result<Operations> {
    let batch =
        Batch::unseal(&entry.record).ok_or(StorageError::OtherLog { position: entry.mark.position })?;
    Ok(batch.into_operations())
}

/// The cut at the mark that some records follow. Cuts are taken one by one, so it is the first that they log.
fn cut_before(records: impl Iterator<Item = Result<LogEntry, StorageError>>) -> Result<Option<StoredCut>> {
    let mut first_index = None;
    for record in records {
        let mut cut = None;
        for operation in operations(&record?)? {
            first_index = first_index.or(applied_index(&operation));
            cut = cut.or(StoredCut::logged_by(&operation)?);
        }
        if let Some(cut) = cut {
            return Ok(Some(cut).filter(|cut| Some(cut.root_index + 1) == first_index));
        }
    }
    Ok(None)
}

fn cut_at(engine: &dyn Engine, mark: LogMark, root_index: u64) -> Result<Option<StoredCut>> {
    match StoredCut::last_in(engine.snapshot().as_ref())? {
        Some(last) if last.root_index == root_index => Ok(Some(last)),
        _ => cut_before(engine.log_after(mark)?),
    }
}

/// What the records of the root say about the groups, as far as they have been read.
struct Survey {
    index: u64,
    homes: BTreeSet<TableId>,
    /// The groups that have been a home so far.
    epochs: BTreeMap<GroupId, u64>,
}

impl Survey {
    fn at(start: &StoredCut) -> Self {
        let groups = start.homes.iter().flat_map(|stored| stored.home().groups);
        Self {
            index: start.root_index,
            homes: start.homes.iter().map(|stored| stored.table).collect(),
            epochs: groups.map(|group| (group, start.position_of(group).map_or(0, |at| at.epoch))).collect(),
        }
    }

    fn note(&mut self, record: &LogEntry) -> Result<CutResult<()>> {
        for operation in operations(record)? {
            self.index = applied_index(&operation).unwrap_or(self.index);
            match CatalogChange::of(&operation).map_err(directory::failure)? {
                Some(CatalogChange::Table(table)) => {
                    if let Err(reason) = self.note_table(&table) {
                        return Ok(Err(reason));
                    }
                }
                Some(CatalogChange::Dropped(table)) => drop(self.homes.remove(&table)),
                Some(CatalogChange::Version(_)) | None => {}
            }
        }
        Ok(Ok(()))
    }

    fn note_table(&mut self, table: &Table) -> CutResult<()> {
        let Some(home) = &table.partitioning.home else {
            // Its indexes count as complete from now on, but a backup may have begun after some of their entries.
            let has_returned = self.homes.contains(&table.id);
            return if has_returned {
                Err(format!("the table `{}` is no longer partitioned", table.name))
            } else {
                Ok(())
            };
        };

        self.homes.insert(table.id);
        for (group, epoch) in home.groups().zip(&home.epochs) {
            if self.epochs.entry(group).or_insert(*epoch) != epoch {
                return Err(format!("the partition in group {group} was repaired"));
            }
        }
        Ok(())
    }
}

/// The row logs of the groups that have changed between two cuts.
struct GroupLogs {
    view: View,
    unread: BTreeMap<GroupId, KeyRange>,
}

impl GroupLogs {
    fn pin(
        peers: &Arc<Peers>,
        needed: impl Iterator<Item = GroupId>,
        start: &StoredCut,
        end: &StoredCut,
    ) -> Result<CutResult<Self>> {
        let mut logs = Self { view: View::newest(peers), unread: BTreeMap::new() };
        let mut starts = BTreeMap::new();
        for group in needed {
            let after = start.position_of(group).map_or(0, |at| at.index);
            // A group that is missing there has lost its last table.
            let through = end.position_of(group).map_or(u64::MAX, |at| at.index);
            if through < after {
                return Ok(Err(format!("the partition in group {group} was repaired")));
            }
            if through > after {
                starts.insert(group, after);
                logs.unread.insert(group, row_log::keys(after, through));
            }
        }

        match run(logs.view.state.pin_at(&Cut::LoggedNewest, None, starts.keys().copied())) {
            Err(TableError::Moved) => {
                return Ok(Err("some partitions have been removed with their logs".to_owned()));
            }
            pinned => pinned?,
        }
        for (group, after) in starts {
            let extent = logs.view.entries(group, ROW_LOG, &mut Extent::key())?.pop();
            let extent = extent.map(|(_, value)| decoded::<Extent>(value)).transpose()?;
            if extent.is_none_or(|extent| extent.since > after) {
                return Ok(Err(format!(
                    "the log of the partition in group {group} does not reach back that far"
                )));
            }
        }
        Ok(Ok(logs))
    }
}

impl RowLogs for GroupLogs {
    fn read(&mut self, group: GroupId) -> Result<Vec<(u64, RowEntry)>> {
        let Some(unread) = self.unread.get_mut(&group) else { return Ok(Vec::new()) };
        let entries = self.view.entries(group, ROW_LOG, unread)?.into_iter();
        Ok(entries.map(|(key, value)| row_log::decode(&key, value)).collect::<Result<_, _>>()?)
    }
}

struct Increment {
    cuts: Arc<Cuts>,
    after: LogMark,
    prelude: Option<MergedChange>,
    records: Take<LogHistory>,
    merge: Merge<GroupLogs>,
    /// The trees of the tables that have left the root. No table returns within an increment.
    partitioned_trees: BTreeSet<TreeId>,
    /// The record that the merge has begun, with the operations that a restore needs.
    begun: Option<(LogEntry, Vec<Operation>)>,
    /// The time of the cut at the end. The next increment has records from just after it, so nothing here may seem later.
    end_ms: u64,
}

impl Increment {
    fn next_change(&mut self) -> Result<Option<MergedChange>, MergeError> {
        if let Some(prelude) = self.prelude.take() {
            return Ok(Some(prelude));
        }

        let (entry, operations) = match self.begun.take() {
            Some(begun) => begun,
            None => {
                match self.records.next().transpose().map_err(|error| MergeError::Unreadable(error.into()))? {
                    Some(entry) => {
                        let (record, operations) = self.translate(&entry).map_err(MergeError::Unreadable)?;
                        self.merge.begin(record)?;
                        (entry, operations)
                    }
                    None => {
                        let rest = self.merge.rest()?;
                        return Ok(rest.map(|(time_ms, batch)| MergedChange::External {
                            time_ms: time_ms.min(self.end_ms),
                            batch,
                        }));
                    }
                }
            }
        };

        Ok(Some(match self.merge.step()? {
            Step::Local { time_ms, rows } => {
                self.begun = Some((entry, operations));
                MergedChange::External { time_ms, batch: rows }
            }
            Step::Record(joint_rows) => {
                let record = self.rewritten(joint_rows, operations).seal();
                let record = record.map_err(|error| MergeError::Unreadable(error.into()))?;
                MergedChange::Record(LogEntry { record, ..entry })
            }
        }))
    }

    /// What a record means for the merge, and its operations as a single server would have them.
    fn translate(&mut self, entry: &LogEntry) -> Result<(RootRecord, Vec<Operation>)> {
        let mut record = RootRecord::default();
        let mut kept = Vec::new();
        for operation in operations(entry)? {
            record.time_ms = stamped_time_ms(&operation).or(record.time_ms);
            record.decisions.extend(DecisionLog::made_by(&operation)?);
            if let Some(cut) = StoredCut::logged_by(&operation)? {
                record.cut.extend(cut.groups.iter().map(|at| (at.group, at.index)));
            }

            match CatalogChange::of(&operation).map_err(directory::failure)? {
                Some(CatalogChange::Version(version)) => record.catalog = Some(version),
                Some(CatalogChange::Dropped(table)) => record.homes.push((table, None)),
                Some(CatalogChange::Table(table)) if table.partitioning.is_used() => {
                    let stored = StoredHome::of(&table);
                    record.homes.push((table.id, stored.as_ref().map(StoredHome::home)));
                    self.partitioned_trees.extend(stored.into_iter().flat_map(|stored| stored.row_trees));

                    let mut replacement = Batch::new();
                    table.put_for_increment(&mut replacement);
                    kept.extend(replacement.into_operations());
                    continue;
                }
                Some(CatalogChange::Table(_)) | None => {}
            }

            // The rows of a partitioned table only reach the root as the copies of a move.
            let is_left_out = matches!(&operation, Operation::Put { tree, .. } | Operation::Delete { tree, .. }
                if *tree == CUTS || self.partitioned_trees.contains(tree));
            if !is_left_out {
                kept.push(operation);
            }
        }
        Ok((record, kept))
    }

    fn rewritten(&self, mut batch: Batch, operations: Vec<Operation>) -> Batch {
        for operation in operations {
            match operation {
                Operation::Put { tree, key, value } => batch.put(tree, key, value),
                Operation::Delete { tree, key } => batch.delete(tree, key),
                // The root gives up the documents of a table that has moved to groups. The backup keeps them.
                Operation::DropTree { tree } if self.merge.is_partitioned(tree) => {}
                Operation::DropTree { tree } => batch.drop_tree(tree),
            }
        }
        batch
    }
}

impl Iterator for Increment {
    type Item = Result<MergedChange, StorageError>;

    fn next(&mut self) -> Option<Self::Item> {
        let next = self.next_change().map_err(|error| match error {
            MergeError::Unreadable(error) => read_failure(error),
            MergeError::Broken(broken) => {
                // Another attempt would fail in the same way, so the backup goes on with a full one.
                let reason = format!(
                    "the logs of the partitions do not fit together: not true that {}",
                    broken.promise()
                );
                tracing::error!("{reason}");
                *self.cuts.broken_increment.lock() = Some((self.after, reason.clone()));
                failure(reason)
            }
        });
        next.transpose()
    }
}
