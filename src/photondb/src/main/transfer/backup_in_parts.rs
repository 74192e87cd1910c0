//! Turns a backup into dumps that each fit a small disk, so that it can be restored into a running cluster.
//!
//! The *outline* is the restored directory without the rows that the base has of partitioned tables. Its dump has everything else,
//! including the rows that increments have changed. The rows that were left out then pass through the outline in *parts*, so they
//! reach the cluster exactly as those of any dump.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use photondb_archive::Archive;
use photondb_backup::{BackupError, BackupItem, RestorePlan, Sieve, restore_through};
use photondb_catalog::{FILES_DATABASE, stored_state};
use photondb_storage::{
    Batch, Disk, DiskEngine, Engine, MemoryEngine, OpenOptions, Operation, RealDisk, Snapshot, TreeId,
};
use tempfile::TempDir;

use crate::admin::restore_backup::check_has_partitions;
use crate::command_error::CommandError;
use crate::session::SessionArguments;
use crate::transfer::dump::dump_directory;
use crate::transfer::table_choice::{TableChoice, TableName};

/// The size of the rows in one part. They wait in memory until it is complete.
const PART_BYTES: usize = 32 << 20;
const CACHE_BYTES: u64 = 128 << 20;
const METADATA: TreeId = TreeId(0);
/// Turns the number of a tree into that of the tree with its keys that increments have changed.
const CHANGED: u64 = 1 << 48;

/// Leaves the rows and index entries of partitioned tables out of the outline.
#[derive(Default)]
struct LeftOut {
    /// The first tree of the base, until it is complete.
    metadata: Batch,
    /// The trees that are left out.
    trees: BTreeSet<TreeId>,
    /// Those among them with documents, unless an increment has dropped them.
    documents: BTreeSet<TreeId>,
}

impl LeftOut {
    /// With unreadable metadata, nothing is left out. Opening the outline reports that.
    fn read_metadata(&mut self) {
        let engine = MemoryEngine::new();
        drop(engine.commit(std::mem::take(&mut self.metadata)));
        let Ok(Some(state)) = stored_state(engine.snapshot().as_ref()) else { return };

        // The dump of a row needs its files.
        for table in state.partitioned_tables().filter(|table| state.database_name(table) != *FILES_DATABASE)
        {
            self.trees.extend(table.row_trees());
            self.documents.insert(table.tree);
        }
    }
}

impl Sieve for LeftOut {
    fn keeps(&mut self, tree: TreeId, key: &Bytes, value: &Bytes) -> bool {
        if tree == METADATA {
            self.metadata.put(tree, key, value);
        } else if !self.metadata.is_empty() {
            self.read_metadata();
        }
        !self.trees.contains(&tree)
    }

    fn follow(&mut self, batch: &mut Batch) {
        for operation in batch.operations() {
            match operation {
                Operation::Put { tree, key, .. } | Operation::Delete { tree, key } => {
                    if self.documents.contains(&tree) {
                        batch.put(TreeId(tree.0 | CHANGED), key, []);
                    }
                }
                Operation::DropTree { tree } => drop(self.documents.remove(&tree)),
            }
        }
    }
}

/// A backup whose outline has been restored into a temporary folder.
pub(super) struct BackupInParts {
    plan: RestorePlan,
    folder: TempDir,
    /// For opening the outline.
    session: SessionArguments,
    /// The tables whose rows were left out, by their trees.
    tables: Vec<(TreeId, TableName)>,
}

impl BackupInParts {
    /// Restores the outline into a new folder within `temporary`. Returns its dump, too.
    pub(super) fn begin(
        plan: RestorePlan,
        temporary: &Path,
        session: &SessionArguments,
    ) -> Result<(Self, Archive), CommandError> {
        let folder =
            tempfile::tempdir_in(temporary).map_err(CommandError::file("create a folder in", temporary))?;
        let directory = outline_in(folder.path());
        let keys = session.keys.get();

        let mut left_out = LeftOut::default();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(&directory, keys).map_err(BackupError::from)?);
        restore_through(&plan, &disk, CACHE_BYTES, &mut left_out, &mut |_| true)?;
        drop(disk);
        check_has_partitions(&directory, keys)?;

        let mut parts = Self { plan, folder, session: session.for_directory(&directory), tables: Vec::new() };
        let outline = parts.dump(Vec::new(), "outline.tar.gz")?;
        parts.tables =
            parts.with_engine(|engine| Ok(names_of(engine.snapshot().as_ref(), &left_out.documents)))??;
        Ok((parts, outline))
    }

    /// Passes each part of the wanted tables to `load`, as a dump.
    pub(super) fn each(
        &self,
        is_wanted: impl Fn(&TableName) -> bool,
        mut load: impl FnMut(&Archive) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let wanted: BTreeSet<TreeId> =
            self.tables.iter().filter(|(_, name)| is_wanted(name)).map(|(tree, _)| *tree).collect();
        if wanted.is_empty() {
            return Ok(());
        }
        let Some(base) = self.plan.files.first() else { return Ok(()) };

        let mut reader = base.read()?;
        let mut rows = Batch::new();
        while let Some(item) = reader.next_item()? {
            if let BackupItem::Entry { tree, key, value } = item
                && wanted.contains(&tree)
            {
                rows.put(tree, key, value);
            }
            if rows.bytes() >= PART_BYTES {
                load(&self.dump_part(std::mem::take(&mut rows))?)?;
            }
        }
        if rows.is_empty() { Ok(()) } else { load(&self.dump_part(rows)?) }
    }

    /// Makes some rows of the base the only ones of the tables that were left out, and dumps these.
    fn dump_part(&self, rows: Batch) -> Result<Archive, CommandError> {
        let present: BTreeSet<TreeId> = rows.keys().map(|(tree, _)| tree).collect();
        self.with_engine(|engine| {
            let mut batch = Batch::new();
            self.tables.iter().for_each(|(tree, _)| batch.drop_tree(*tree));
            let snapshot = engine.snapshot();
            for operation in rows.into_operations() {
                if let Operation::Put { tree, key, value } = operation
                    && snapshot.get(TreeId(tree.0 | CHANGED), &key)?.is_none()
                {
                    batch.put(tree, key, value);
                }
            }
            Ok(engine.commit(batch).map(drop)?)
        })?;

        let names = self.tables.iter().filter(|(tree, _)| present.contains(tree));
        self.dump(
            names.map(|(_, name)| TableChoice::new(&name.database, Some(&name.table))).collect(),
            "part.tar.gz",
        )
    }

    fn dump(&self, tables: Vec<TableChoice>, name: &str) -> Result<Archive, CommandError> {
        let file = self.folder.path().join(name);
        dump_directory(self.session.clone(), tables, &file)?;
        Ok(Archive::open(&file, None)?)
    }

    fn with_engine<T>(
        &self,
        work: impl FnOnce(&DiskEngine) -> Result<T, BackupError>,
    ) -> Result<T, BackupError> {
        let disk =
            Arc::new(RealDisk::open_existing(outline_in(self.folder.path()), self.session.keys.get())?);
        let engine = DiskEngine::open(OpenOptions {
            cache_bytes_max: CACHE_BYTES,
            log_keep_bytes: 0,
            ..OpenOptions::new(disk)
        })?;
        let result = work(&engine)?;
        engine.close()?;
        Ok(result)
    }
}

fn outline_in(folder: &Path) -> PathBuf {
    folder.join("outline")
}

/// The tables that have some trees in the end. An increment may have renamed them.
fn names_of(
    snapshot: &dyn Snapshot,
    trees: &BTreeSet<TreeId>,
) -> Result<Vec<(TreeId, TableName)>, CommandError> {
    let state = stored_state(snapshot).map_err(|error| CommandError::Refused(error.to_string()))?;
    let Some(state) = state else { return Ok(Vec::new()) };
    let tables = state.tables().filter(|table| trees.contains(&table.tree));
    Ok(tables.map(|table| (table.tree, TableName::new(&state.database_name(table), &table.name))).collect())
}
