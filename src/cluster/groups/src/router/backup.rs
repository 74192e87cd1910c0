//! Merges the trees of all groups for a backup, which is then that of a single server.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{GroupId, LogPosition};
use photondb_catalog::{PartitionedTrees, gather_partitions, may_have_partitions};
use photondb_protocol::TableVersion;
use photondb_storage::{
    CutResult, Engine, ExternalEntries, ExternalTrees, Gathered, KeyRange, LogMark, MergedLog, StorageError,
    TreeId,
};
use photondb_table::{TableError, ViewKind};

use super::cuts::CUTS;
use super::view::View;
use super::{Router, increment};
use crate::Result;
use crate::blocking::run;

pub(super) fn failure(error: impl std::fmt::Display) -> StorageError {
    StorageError::Io {
        file: "the partitions".to_owned(),
        operation: "back up",
        source: Arc::new(std::io::Error::other(error.to_string())),
    }
}

pub(super) fn read_failure(error: TableError) -> StorageError {
    match error {
        TableError::Conflict | TableError::Moved => {
            failure("a table has moved or a server has failed meanwhile; try again")
        }
        TableError::Storage(error) => error,
        other => failure(other),
    }
}

impl ExternalTrees for Router {
    fn exist(&self) -> bool {
        may_have_partitions(self.peers.env.root_snapshot().as_ref())
            && !self.peers.load_directory().groups.is_empty()
    }

    fn gather(&self, engine: &dyn Engine) -> Result<Option<Gathered>, StorageError> {
        if !self.exist() {
            return Ok(None);
        }
        let is_cut = self.cuts.makes_cuts();
        let view = Arc::new(if is_cut {
            self.cuts.cut_for_base(engine).map_err(read_failure)?
        } else {
            View::new(&self.peers, ViewKind::Snapshot, engine.snapshot())
        });

        let (mut changes, tables) = gather_partitions(view.state.root().as_ref()).map_err(failure)?;
        changes.drop_tree(CUTS);
        let groups: BTreeSet<_> = tables.iter().flat_map(|table| table.layout.groups()).collect();
        run(view.state.pin(groups)).map_err(read_failure)?;

        let mut trees = Vec::new();
        for table in tables {
            trees.extend(merged_trees(&view, &table).map_err(read_failure)?);
        }
        Ok(Some(Gathered { snapshot: Arc::clone(view.state.root()), changes, trees, is_cut }))
    }

    fn cut(&self, engine: &dyn Engine) -> Result<CutResult<LogPosition>, StorageError> {
        self.cuts.cut(engine).map_err(read_failure)
    }

    fn is_unchanged_since(&self, engine: &dyn Engine, cut: LogPosition) -> bool {
        if self.peers.exist() { self.cuts.is_unchanged_since(engine, cut) } else { cut == engine.applied() }
    }

    fn changes(
        &self,
        engine: &dyn Engine,
        after: LogMark,
        end: LogMark,
    ) -> Result<CutResult<Option<MergedLog>>, StorageError> {
        if !self.peers.may_exist() {
            return Ok(Ok(None));
        }
        increment::open(&self.cuts, engine, after, end).map_err(read_failure)
    }
}

/// The trees of a table that have entries, each with their number.
fn merged_trees(view: &Arc<View>, table: &PartitionedTrees) -> Result<Vec<(TreeId, u64, ExternalEntries)>> {
    let version = TableVersion { id: table.table, version: table.layout.version };
    let counts = table.layout.groups().map(|group| view.trees(group, Some(version)));
    let counts = counts.collect::<Result<Vec<_>>>()?;

    let mut trees = Vec::new();
    for &tree in &table.trees {
        let count = counts.iter().flatten().filter(|(id, _)| *id == tree).map(|(_, count)| count).sum();
        if count == 0 {
            continue;
        }
        let input = |group| Input { group, rest: KeyRange::all(), entries: VecDeque::new() };
        let mut merged =
            MergedTree { view: Arc::clone(view), tree, inputs: table.layout.groups().map(input).collect() };
        let entries = std::iter::from_fn(move || merged.next().map_err(read_failure).transpose());
        trees.push((tree, count, Box::new(entries) as _));
    }
    Ok(trees)
}

struct MergedTree {
    view: Arc<View>,
    tree: TreeId,
    inputs: Vec<Input>,
}

struct Input {
    group: GroupId,
    rest: KeyRange,
    entries: VecDeque<(Bytes, Bytes)>,
}

impl MergedTree {
    fn next(&mut self) -> Result<Option<(Bytes, Bytes)>> {
        for input in self.inputs.iter_mut().filter(|input| input.entries.is_empty()) {
            input.entries = self.view.entries(input.group, self.tree, &mut input.rest)?.into();
        }
        self.inputs.retain(|input| !input.entries.is_empty());
        let first = self.inputs.iter_mut().min_by(|left, right| left.entries[0].0.cmp(&right.entries[0].0));
        Ok(first.and_then(|input| input.entries.pop_front()))
    }
}
