//! Indexes that another version of their method has built.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

use parking_lot::Mutex;
use photondb_base::{IndexKind, TreeId};
use photondb_storage::{Batch, KeyRange, Snapshot};

use super::build::Builder;
use super::table::{BuildFailure, OpenIndex, OpenTable};
use crate::error::{RowError, TableError};
use crate::index_method::IndexReader;

/// The versions of a method whose entries writes maintain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Versions {
    Current,
    Previous,
    Both,
}

/// The state of an index on its way from the previous version of its method to the current one.
#[derive(Default)]
pub(crate) struct Conversion {
    written: AtomicU8,
    /// Whether a conversion is needed and has not begun.
    pub(crate) is_pending: AtomicBool,
    /// Why it has failed.
    pub(crate) error: Mutex<Option<String>>,
}

impl Conversion {
    pub(crate) fn written(&self) -> Versions {
        [Versions::Current, Versions::Previous, Versions::Both]
            [usize::from(self.written.load(Ordering::Acquire))]
    }

    /// No write may be running.
    pub(crate) fn set_written(&self, versions: Versions) {
        self.written.store(versions as u8, Ordering::Release);
    }

    fn begin_with(&self, versions: Versions) {
        self.set_written(versions);
        self.is_pending.store(true, Ordering::SeqCst);
    }
}

/// Whether the complete entries of an index are those of the current version of its method.
pub(crate) fn is_current(
    snapshot: &Arc<dyn Snapshot>,
    index: &OpenIndex,
    documents: TreeId,
) -> Result<bool, TableError> {
    match (&index.kind, index.definition()) {
        (IndexKind::Named(_), Ok(definition)) if !index.expiry => {
            let function = definition.function.as_ref();
            definition.method.is_current(&IndexReader::new(snapshot, index.tree, documents, function))
        }
        _ => Ok(true),
    }
}

/// Whether they are those of the previous version.
pub(crate) fn is_previous(
    snapshot: &Arc<dyn Snapshot>,
    index: &OpenIndex,
    documents: TreeId,
) -> Result<bool, TableError> {
    let Some(previous) = index.previous() else { return Ok(false) };
    let function = index.usable_definition()?.function.as_ref();
    previous.method.is_current(&IndexReader::new(snapshot, index.tree, documents, function))
}

/// Whether an index has entries of both versions.
pub(crate) fn is_mixed(
    snapshot: &Arc<dyn Snapshot>,
    index: &OpenIndex,
    documents: TreeId,
) -> Result<bool, TableError> {
    let Some(previous) = index.previous() else { return Ok(false) };
    let others = if is_current(snapshot, index, documents)? { &previous.keys } else { &previous.new_keys };
    let count = |keys: &KeyRange| snapshot.count(index.tree, keys);
    Ok(others.iter().map(count).sum::<Result<u64, _>>()? > 0)
}

/// Chooses the version of an index that will be built, and that no write uses yet.
pub(crate) fn prepare_build(builder: &Builder, index: &OpenIndex) {
    if builder.is_upgrading() && index.previous().is_some() {
        index.conversion.begin_with(Versions::Previous);
    }
}

/// Prepares the indexes of a table that no other thread may use yet. Returns the complete ones that must be converted
/// or built again. The latter are emptied.
pub(crate) fn prepare_indexes(
    builder: &Builder,
    table: &OpenTable,
) -> Result<Vec<Arc<OpenIndex>>, TableError> {
    let (engine, state) = (builder.engine(), table.state());
    let mut outdated = Vec::new();
    for index in
        state.indexes.iter().filter(|index| matches!(index.kind, IndexKind::Named(_)) && !index.expiry)
    {
        if !index.ready.load(Ordering::Acquire) {
            prepare_build(builder, index);
            continue;
        }
        if state.layout.partitions.is_some() {
            continue;
        }
        let (snapshot, documents) = (engine.snapshot(), state.layout.tree);
        let is_current = is_current(&snapshot, index, documents)?;
        if is_current && !is_mixed(&snapshot, index, documents)? {
            continue;
        }
        if is_current || is_previous(&snapshot, index, documents)? {
            index.conversion.begin_with(if is_current { Versions::Current } else { Versions::Previous });
            outdated.push(index.clone());
            continue;
        }
        prepare_build(builder, index);
        let name = index.name.read().clone();
        tracing::info!(table = %table.id, index = %index.id, %name, "an index of another version is built again");
        // Until the build is complete, the index remains outdated. So the catalog need not know.
        index.ready.store(false, Ordering::Release);
        let mut batch = Batch::new();
        batch.drop_tree(index.tree);
        match engine.commit(batch) {
            Ok(_) => outdated.push(index.clone()),
            // The rest of the table can be used.
            Err(error) if error.is_full() => {
                let error = RowError::new("There is no space on the disk to build it again.");
                index.fail(BuildFailure { error, with_values: None });
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(outdated)
}
