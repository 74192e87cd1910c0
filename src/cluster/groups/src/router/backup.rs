//! Merges the trees of all groups for a backup, which is then that of a single server.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use photondb_catalog::{gather_partitions, may_have_partitions};
use photondb_protocol::TableVersion;
use photondb_storage::{ExternalTrees, Gathered, KeyRange, Snapshot, StorageError, TreeId, shared};
use photondb_table::{TableError, ViewKind};

use crate::Result;
use crate::router::view::View;

use super::Router;

fn failure(error: impl std::fmt::Display) -> StorageError {
    StorageError::Io {
        file: "the partitions".to_owned(),
        operation: "back up",
        source: Arc::new(std::io::Error::other(error.to_string())),
    }
}

fn read_failure(error: TableError) -> StorageError {
    match error {
        TableError::Conflict | TableError::Moved => {
            failure("a table has moved or a server has failed meanwhile; try again")
        }
        other => failure(other),
    }
}

impl ExternalTrees for Router {
    fn exist(&self) -> bool {
        may_have_partitions(self.groups.env.root_snapshot().as_ref())
            && !self.groups.load_directory().groups.is_empty()
    }

    fn gather(&self, root: &dyn Snapshot) -> Result<Option<Gathered>, StorageError> {
        if !may_have_partitions(root) {
            return Ok(None);
        }
        let (changes, tables) = gather_partitions(root).map_err(failure)?;
        let view = Arc::new(View::new(&self.groups, ViewKind::Snapshot, shared(root)));
        let groups: BTreeSet<_> = tables.iter().flat_map(|table| table.layout.groups()).collect();
        view.pin_groups(None, groups.into_iter()).map_err(read_failure)?;
        let mut trees = Vec::new();
        for table in tables {
            let version = TableVersion { id: table.table, version: table.layout.version };
            let counts: Vec<_> = table
                .layout
                .groups()
                .map(|group| view.trees(group, Some(version)))
                .collect::<Result<_>>()
                .map_err(read_failure)?;
            for tree in table.trees {
                let count =
                    counts.iter().flatten().filter(|(id, _)| *id == tree).map(|(_, count)| count).sum();
                let inputs = table
                    .layout
                    .groups()
                    .map(|group| Input { group, rest: KeyRange::all(), entries: VecDeque::new() })
                    .collect();
                let mut merged = MergedTree { view: Arc::clone(&view), tree, inputs };
                if count > 0 {
                    trees.push((
                        tree,
                        count,
                        Box::new(std::iter::from_fn(move || merged.next().map_err(read_failure).transpose()))
                            as _,
                    ));
                }
            }
        }
        Ok((!changes.is_empty()).then_some(Gathered { changes, trees }))
    }
}

struct MergedTree {
    view: Arc<View>,
    tree: TreeId,
    inputs: Vec<Input>,
}

struct Input {
    group: u64,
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
