//! Building the chunks of a group of leaves, from documents and from other versions of the chunks.

use std::iter::Peekable;
use std::sync::Arc;
use std::vec;

use photondb_datum::column::{Column, ColumnBuilder};
use photondb_datum::{FieldLookup, packed};
use photondb_storage::cold::is_cold;
use photondb_storage::{LeafGroup, LeafList, SharedRun};

use super::FieldPath;
use super::cold::ColdColumns;

/// The values of one field in one version of a group of leaves.
pub(super) struct Chunk {
    pub(super) leaves: Arc<LeafList>,
    pub(super) column: Column<'static>,
}

/// A chunk that is being built.
struct Draft<'a> {
    path: Vec<FieldLookup>,
    builder: ColumnBuilder,
    /// Another version of the chunk, and the rows that can still be copied from it.
    source: Option<(&'a Chunk, Peekable<vec::IntoIter<SharedRun>>)>,
}

impl Draft<'_> {
    /// Copies rows up to the next one that needs its document, and returns its position.
    fn advance(&mut self) -> usize {
        while let Some((source, runs)) = &mut self.source
            && let Some(run) = runs.next_if(|run| run.entries.start == self.builder.rows())
        {
            self.builder.copy(&source.column, run.other_start..run.other_start + run.entries.len());
        }
        self.builder.rows()
    }

    /// The position of the next row that can be copied.
    fn next_shared(&mut self) -> Option<usize> {
        Some(self.source.as_mut()?.1.peek()?.entries.start)
    }
}

/// Builds a chunk for each field, reusing another version if there is one. Reads each document at most once, after
/// `may_read` has allowed that for some. `None` if a document cannot be read: the scan reports that if it gets there.
pub(super) fn build(
    group: &mut LeafGroup,
    fields: &[(&FieldPath, Option<&Chunk>)],
    mut may_read: impl FnMut(usize) -> bool,
) -> Option<Vec<Chunk>> {
    let leaves = group.leaves();
    let rows = group.count();
    let drafts = fields.iter().map(|(path, source)| Draft {
        path: path.iter().cloned().map(FieldLookup::new).collect(),
        builder: ColumnBuilder::new(rows),
        source: source.map(|source| (source, leaves.shared_with(&source.leaves).into_iter().peekable())),
    });
    let mut drafts: Vec<_> = drafts.collect();
    let chunk = |column| Chunk { leaves: Arc::clone(&leaves), column };
    let mut cold = ColdColumns::default();
    while let Some(next) = drafts.iter_mut().map(Draft::advance).min().filter(|next| *next < rows) {
        if let Some((columns, row)) = cold.get(next) {
            if !may_read(1) {
                return None;
            }
            let waiting = drafts.iter_mut().zip(columns).filter(|(draft, _)| draft.builder.rows() == next);
            waiting.for_each(|(draft, column)| draft.builder.push_row(column, row));
            continue;
        }

        // Up to there, the same drafts need each document.
        let end_of = |draft: &mut Draft<'_>| match draft.builder.rows() {
            own if own == next => draft.next_shared().unwrap_or(rows),
            later => later,
        };
        let end = drafts.iter_mut().map(end_of).min()?;
        let values = group.values(next..end).ok()?;
        let mut documents = Vec::with_capacity(values.len());
        documents.extend(values.iter().map_while(|stored| packed::view(stored).ok()));
        if !may_read(documents.len().max(1)) {
            return None;
        }
        if !documents.is_empty() {
            let waiting = drafts.iter_mut().filter(|draft| draft.builder.rows() == next);
            waiting.for_each(|draft| draft.builder.push_fields(&documents, &draft.path));
            continue;
        }

        // The next value is a stub, or is stored outside its leaf.
        let stored = group.value(next).ok()?.bytes;
        if is_cold(stored) {
            let end = drafts.iter_mut().map(|draft| draft.next_shared().unwrap_or(rows)).max()?;
            let paths: Vec<_> = fields.iter().map(|(path, _)| *path).collect();
            cold = ColdColumns::read(group, next..end, &paths).ok()?;
            match cold.take_whole(rows) {
                Some(columns) => return Some(columns.into_iter().map(chunk).collect()),
                None => continue,
            }
        }
        let document = packed::view(stored).ok()?;
        for draft in drafts.iter_mut().filter(|draft| draft.builder.rows() == next) {
            draft.builder.push_field(document, &draft.path);
        }
    }
    Some(drafts.into_iter().map(|draft| chunk(draft.builder.finish())).collect())
}
