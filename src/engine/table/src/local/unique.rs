//! Unique indexes: no two documents may have the same value.
//!
//! Before a document gets a value of a unique index, the writer takes the latch of that value. It
//! then checks whether another document has the value, and keeps the latch until the document is
//! committed. Latches of values are taken after those of keys. A writer waits for them only in a
//! fixed order and without holding other latches of values, which prevents deadlocks. If a row of a
//! write has to wait, the rows before it are committed first.
//!
//! Index builds follow the same rules. The tree of an unfinished index therefore never contains
//! duplicates, and the finished index has none.

use std::hash::Hasher;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{BrokenInvariant, TreeId, invariant};
use photondb_datum::{Datum, json, key, packed, pseudo};
use photondb_storage::{Direction, Engine, KeyRange, Snapshot, stub};
use rustc_hash::{FxHashSet, FxHasher};

use super::entry::{Entry, FoundEntry, values_with_key};
use super::latch::{LatchSet, Latches};
use super::malformed;
use super::table::{BuildFailure, OpenIndex};
use super::walk::RangeWalk;
use crate::declarations::written_digits::spelled_key;
use crate::error::{RowError, TableError};
use crate::violation::{DuplicateKey, RefusedRow, Violation};

/// Maximum number of characters of a value or key in a message.
const SHOWN_CHARACTERS_MAX: usize = 200;
/// So many entries of a whole index are checked in one snapshot.
const CHECKED_ENTRIES_MAX: usize = 4096;

/// A value of a unique index, by its hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ValueHash(u64);

impl ValueHash {
    pub(crate) fn new(tree: TreeId, secondary: &[u8]) -> Self {
        let mut hasher = FxHasher::default();
        hasher.write_u64(tree.0);
        hasher.write(secondary);
        Self(hasher.finish())
    }
}

/// The latches of values that a write or build holds.
pub(crate) struct ValueLatches<'a> {
    held: LatchSet<'a>,
    /// Values that were added or removed since the last commit, so snapshots do not show their
    /// current state.
    uncommitted: FxHashSet<ValueHash>,
}

/// The result of taking latches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Latched {
    /// All were held already.
    Before,
    /// Some were newly taken. Only a later snapshot shows the current state of their values.
    Now,
    /// Taking them would have to wait. Commit first, and then call [`ValueLatches::wait`].
    Busy,
}

impl<'a> ValueLatches<'a> {
    pub(crate) fn new(latches: &'a Latches) -> Self {
        Self { held: LatchSet::new(latches), uncommitted: FxHashSet::default() }
    }

    /// Takes the latches of some values, unless that requires waiting.
    pub(crate) fn take(&mut self, values: &[ValueHash]) -> Latched {
        if values.iter().any(|value| self.uncommitted.contains(value)) {
            return Latched::Busy;
        }
        let mut result = Latched::Before;
        for value in values {
            match self.held.try_add(value.0) {
                Some(true) => result = Latched::Now,
                Some(false) => {}
                None => return Latched::Busy,
            }
        }
        result
    }

    /// Releases all latches and waits for those of some values. Everything must be committed.
    pub(crate) fn wait(&mut self, values: &[ValueHash]) -> Result<(), TableError> {
        self.committed();
        Ok(self.held.replace(values.iter().map(|value| value.0))?)
    }

    /// Checks that the search for duplicates of some values has seen all their documents, and that none can be added.
    pub(crate) fn check_claimed(&mut self, values: &[ValueHash]) -> Result<(), BrokenInvariant> {
        invariant!(
            self.take(values) == Latched::Before,
            "a unique value is given away under its latch, and once in a batch"
        );
        Ok(())
    }

    /// Records values whose documents change with the next commit.
    pub(crate) fn note(&mut self, values: &[ValueHash]) {
        self.uncommitted.extend(values);
    }

    pub(crate) fn committed(&mut self) {
        self.uncommitted.clear();
    }
}

/// Searches for another document that has the value of an entry.
pub(crate) fn duplicate(
    snapshot: &Arc<dyn Snapshot>,
    documents: TreeId,
    index: &OpenIndex,
    entry: &Entry,
    primary: &Bytes,
    document: &Datum,
) -> Result<Option<Duplicate>, TableError> {
    let secondary = entry.secondary();
    let range = KeyRange::prefix(Bytes::copy_from_slice(secondary));
    let mut cursor = snapshot.range(index.tree, range, Direction::Forward);
    while let Some((key, value)) = cursor.next()? {
        let Some(found) = FoundEntry::parse(key, &value) else { continue };
        let other = found.primary();
        if found.secondary() != secondary || found.truncated != entry.is_truncated() || other == *primary {
            continue;
        }
        let mine = values_with_key(index, secondary, document)?;
        let Some(value) = (if found.truncated {
            // The entries only show that the values begin with the same bytes, so compare the whole
            // values.
            let Some(bytes) = stub::get(snapshot.as_ref(), documents, &other)? else { continue };
            let theirs = values_with_key(index, secondary, &packed::decode(bytes)?)?;
            mine.into_iter().find(|value| theirs.contains(value))
        } else {
            Some(mine.into_iter().next().unwrap_or(Datum::Null))
        }) else {
            continue;
        };
        return Ok(Some(Duplicate { value: spelled_key(document, &value), primary: primary.clone(), other }));
    }
    Ok(None)
}

/// Searches an index that got its entries without checks. Equal entries may be truncated, outdated, or belong to one
/// document, so `confirm` decides, given the key of a document. An error of `check_wanted` ends the search.
pub(crate) fn find_duplicate(
    engine: &dyn Engine,
    tree: TreeId,
    check_wanted: impl Fn() -> Result<(), TableError>,
    mut confirm: impl FnMut(Bytes) -> Result<Option<Duplicate>, TableError>,
) -> Result<Option<Duplicate>, TableError> {
    let mut walk = RangeWalk::new(tree, KeyRange::all(), Direction::Forward);
    let mut previous = None;
    loop {
        check_wanted()?;
        let snapshot = engine.snapshot();
        for _ in 0..CHECKED_ENTRIES_MAX {
            let Some((key, value)) = walk.next(&snapshot)? else { return Ok(None) };
            let entry = FoundEntry::parse(key, &value).ok_or_else(malformed)?;
            if previous.replace(entry.secondary()) == previous
                && let Some(duplicate) = confirm(entry.primary())?
            {
                return Ok(Some(duplicate));
            }
        }
        walk.release();
    }
}

/// A value that two documents have.
pub(crate) struct Duplicate {
    value: Datum,
    /// The key of the document that must not get it.
    primary: Bytes,
    /// The key of the document that has it.
    other: Bytes,
}

impl Duplicate {
    pub(crate) fn new(value: Datum, primary: Bytes, other: Bytes) -> Self {
        Self { value, primary, other }
    }

    /// The key of the document that has the value.
    pub(crate) fn other_key(&self) -> &Bytes {
        &self.other
    }

    /// The error for a refused row.
    pub(crate) fn refusal(&self, index: &OpenIndex) -> RefusedRow {
        let message = format!(
            "Duplicate value `{}` of unique index `{}`: the document with the primary key `{}` has it already.",
            shown(&self.value),
            index.name.read(),
            shown_key(&self.other)
        );
        RefusedRow::new(self.violation(index), message)
    }

    fn violation(&self, index: &OpenIndex) -> Violation {
        Violation::Unique(DuplicateKey {
            index: Some(index.name.read().clone()),
            key: Some(self.value.clone()),
        })
    }

    /// Names the value and both documents.
    pub(crate) fn description(&self, index: &OpenIndex) -> String {
        let (mut first, mut second) = (&self.primary, &self.other);
        if second < first {
            std::mem::swap(&mut first, &mut second);
        }
        format!(
            "Duplicate value `{}` of unique index `{}`: the documents with the primary keys `{}` and `{}` have it.",
            shown(&self.value),
            index.name.read(),
            shown_key(first),
            shown_key(second)
        )
    }

    /// Why the index cannot be built.
    pub(crate) fn failure(&self, index: &OpenIndex) -> BuildFailure {
        let error = RowError::new(format!(
            "Two documents have the same value of unique index `{}`. `indexStatus` names them to users who may read \
             the table.",
            index.name.read()
        ));
        BuildFailure {
            error,
            with_values: Some(RefusedRow::new(self.violation(index), self.description(index))),
        }
    }
}

pub(crate) fn shown_key(encoded: &[u8]) -> String {
    key::decode(encoded).map_or_else(|_| "?".to_owned(), |datum| shown(&datum))
}

/// A key whose times are strings in ISO 8601.
fn with_readable_times(key: &Datum) -> Datum {
    let readable = |part: Datum| match &part {
        Datum::Object(time) if part.is_time() => pseudo::print_iso8601(time).map(Datum::from).unwrap_or(part),
        _ => part,
    };
    match key {
        Datum::Array(parts) => Datum::array(parts.iter().map(readable)),
        _ => readable(key.clone()),
    }
}

/// A value as JSON, shortened for a message.
pub(crate) fn shown(datum: &Datum) -> String {
    let text = json::to_string(&with_readable_times(datum)).unwrap_or_else(|_| datum.print());
    match text.char_indices().nth(SHOWN_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}
