//! Checking stored tables: every document has its entries in all indexes, and every entry has its
//! document.

use std::collections::HashSet;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text, packed};
use photondb_storage::cold::ColdPlace;
use photondb_storage::stub::{Fetcher, first_keys, is_shard_stub, is_stub};
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError};

use super::declared::{dangling, has_stored_key};
use super::effect::{Scratch, entries_for};
use super::entry::FoundEntry;
use super::outdated::is_current;
use super::table::{OpenIndex, TableState};
use super::unique::{duplicate, shown_key};
use crate::declarations::{ForeignKey, key_value};
use crate::error::{RowError, TableError};
use crate::function::Evaluator;
use crate::layout::TableLayout;
use crate::limits::{CHECK_PROBLEMS_MAX, CHECK_PROGRESS_ROWS};
use crate::raised_limits::for_stored;

/// The result of checking a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableReport {
    /// Documents that were read.
    pub documents: u64,
    /// Number of index entries.
    pub entries: u64,
    /// Indexes whose build is not finished. It starts again when the table is opened.
    pub indexes_unfinished: u64,
    /// The problems, at most [`CHECK_PROBLEMS_MAX`].
    pub problems: Vec<TableProblem>,
    /// Number of all problems.
    pub problem_count: u64,
    /// How many of them are [orphans](TableProblem::Orphan).
    pub orphan_count: u64,
}

/// A problem of a table. Keys are shown as JSON.
#[derive(Clone, Debug, PartialEq)]
pub enum TableProblem {
    /// A document that cannot be decoded.
    Document {
        /// Its primary key.
        key: String,
    },
    /// A cold file that cannot be read.
    ColdFile {
        /// The reason.
        reason: String,
    },
    /// A document that is not stored under its primary key.
    Key {
        /// The key under which it is stored.
        key: String,
    },
    /// The function of an index cannot be loaded or finished, so its entries cannot be checked.
    Function {
        /// The index.
        index: Text,
        /// The reason.
        error: RowError,
    },
    /// A missing or wrong entry.
    MissingEntry {
        /// The index.
        index: Text,
        /// The primary key of the document.
        key: String,
    },
    /// An entry that belongs to no document.
    StrayEntry {
        /// The index.
        index: Text,
        /// The primary key in the entry.
        key: String,
    },
    /// An entry that cannot be read.
    MalformedEntry {
        /// The index.
        index: Text,
    },
    /// Two documents have the same value in a unique index.
    Duplicate {
        /// The error that a build of the index would report.
        error: RowError,
    },
    /// A document whose foreign key refers to a missing one.
    Orphan {
        /// Its primary key.
        key: String,
        /// The error that a write of it would report.
        error: RowError,
    },
    /// A file that is missing or damaged, or bytes that belong to none.
    File {
        /// Its id.
        id: Text,
        /// The end of a sentence about it.
        problem: &'static str,
    },
}

impl fmt::Display for TableProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Document { key } => write!(f, "the document with the primary key `{key}` cannot be read"),
            Self::ColdFile { reason } => write!(f, "cold documents cannot be read: {reason}"),
            Self::Key { key } => {
                write!(f, "the document that is stored at the primary key `{key}` has another one")
            }
            Self::Function { index, error } => {
                write!(f, "the function of index `{index}` cannot be used: {error}")
            }
            Self::MissingEntry { index, key } => {
                write!(f, "index `{index}` lacks an entry of the document with the primary key `{key}`")
            }
            Self::StrayEntry { index, key } => write!(
                f,
                "index `{index}` has an entry that the document with the primary key `{key}` does not have"
            ),
            Self::MalformedEntry { index } => write!(f, "index `{index}` has an entry that cannot be read"),
            Self::Duplicate { error } => write!(f, "{error}"),
            Self::Orphan { key, error } => write!(f, "in the document with the primary key `{key}`: {error}"),
            Self::File { id, problem } => write!(f, "file {id} {problem}"),
        }
    }
}

/// Checks a stored table. Calls `progress` from time to time with the number of documents read.
/// Foreign keys are checked if their tables are among `parents`. Returns an error if the storage cannot be read.
pub fn check_table(
    snapshot: &Arc<dyn Snapshot>,
    layout: TableLayout,
    parents: &[TableLayout],
    evaluator: &Arc<dyn Evaluator>,
    progress: &mut dyn FnMut(u64),
) -> Result<TableReport, TableError> {
    let open = |layout| TableState::new(TableLayout { write_hook: None, ..layout }, evaluator);
    let state = open(layout);
    let foreign_keys = state.layout.declarations.iter().flat_map(|declared| &declared.current.foreign_keys);
    let references = foreign_keys.filter_map(|key| {
        let parent = parents.iter().find(|parent| parent.id == key.table)?;
        Some((key, open(parent.clone())))
    });
    let references: Vec<_> = references.collect();

    let mut check = Check {
        snapshot,
        state: &state,
        references: &references,
        scratch: Scratch::default(),
        report: TableReport::default(),
        has_stubs: false,
    };
    check.run(progress)?;
    Ok(check.report)
}

struct Check<'a> {
    snapshot: &'a Arc<dyn Snapshot>,
    state: &'a TableState,
    /// The foreign keys with the tables that they refer to.
    references: &'a [(&'a ForeignKey, TableState)],
    scratch: Scratch,
    report: TableReport,
    /// Whether other servers have some of the documents.
    has_stubs: bool,
}

/// An index, and the number of its entries that were found by documents.
struct CheckedIndex<'a> {
    index: &'a OpenIndex,
    found: u64,
}

impl Check<'_> {
    fn run(&mut self, progress: &mut dyn FnMut(u64)) -> Result<(), TableError> {
        let state = self.state;
        let mut indexes = Vec::new();
        for index in &state.indexes {
            if !index.ready.load(std::sync::atomic::Ordering::Acquire) {
                self.report.indexes_unfinished += 1;
            } else if let Some(error) = index.error() {
                let index = index.name.read().clone();
                self.problem(TableProblem::Function { index, error: error.clone() });
            } else if is_current(self.snapshot, index, state.layout.tree)? {
                indexes.push(CheckedIndex { index, found: 0 });
            } else {
                self.report.indexes_unfinished += 1;
            }
        }
        self.documents(&mut indexes, progress)?;
        for checked in indexes {
            let entries = self.snapshot.count(checked.index.tree, &KeyRange::all())?;
            self.report.entries += entries;
            // The keys of entries are unique, so if all were found, none is left over.
            if entries != checked.found && entries != checked.found + self.unchecked_entries(checked.index)? {
                self.stray_entries(checked.index)?;
            }
        }
        Ok(())
    }

    fn documents(
        &mut self,
        indexes: &mut [CheckedIndex<'_>],
        progress: &mut dyn FnMut(u64),
    ) -> Result<(), TableError> {
        let mut cursor = self.snapshot.range(self.state.layout.tree, KeyRange::all(), Direction::Forward);
        let (mut fetcher, mut unreadable) = (Fetcher::default(), HashSet::new());
        while let Some((key, bytes)) = cursor.next()? {
            self.report.documents += 1;
            if self.report.documents.is_multiple_of(CHECK_PROGRESS_ROWS) {
                progress(self.report.documents);
            }
            if is_shard_stub(&bytes) {
                // Other servers have the document, and can check it.
                self.has_stubs = true;
                continue;
            }
            let Some(bytes) = self.resolve(&mut fetcher, &mut unreadable, &key, bytes)? else { continue };
            let Ok(document) = packed::decode(bytes) else {
                self.problem(TableProblem::Document { key: shown_key(&key) });
                continue;
            };
            let own = document.get(&self.state.layout.primary_key).and_then(|own| self.state.key(&own).ok());
            if own.as_ref() != Some(&key) {
                self.problem(TableProblem::Key { key: shown_key(&key) });
            }
            for checked in &mut *indexes {
                checked.found += self.entries(checked.index, &key, &document)?;
            }
            self.parents(&key, &document)?;
        }
        Ok(())
    }

    /// Looks up the documents to which one refers.
    fn parents(&mut self, key: &Bytes, document: &Datum) -> Result<(), TableError> {
        for (foreign_key, parent) in self.references {
            let Some(value) = key_value(document, &foreign_key.columns) else { continue };
            if has_stored_key(self.snapshot.as_ref(), parent, &foreign_key.references, &value)? == Some(false)
            {
                let error = RowError::new(dangling(self.state.layout.id, foreign_key, Some(&value)).message);
                self.report.orphan_count += 1;
                self.problem(TableProblem::Orphan { key: shown_key(key), error });
            }
        }
        Ok(())
    }

    /// A document, even if it is cold. `None` if its file is among the `unreadable` ones, each of which is reported once.
    fn resolve(
        &mut self,
        fetcher: &mut Fetcher,
        unreadable: &mut HashSet<u32>,
        key: &Bytes,
        stored: Bytes,
    ) -> Result<Option<Bytes>, StorageError> {
        let Some(place) = ColdPlace::of(&stored) else { return Ok(Some(stored)) };
        if unreadable.contains(&place.file) {
            return Ok(None);
        }
        let (snapshot, tree) = (self.snapshot.as_ref(), self.state.layout.tree);
        let rest = || KeyRange::new(Bound::Excluded(key.clone()), Bound::Unbounded);
        match fetcher.resolve(snapshot, tree, key, stored, &|count| {
            first_keys(snapshot, tree, rest(), Direction::Forward, count)
        }) {
            Err(StorageError::Cold(reason)) => {
                unreadable.insert(place.file);
                self.problem(TableProblem::ColdFile { reason: reason.to_string() });
                Ok(None)
            }
            document => document.map(Some),
        }
    }

    /// Looks up the entries of a document. Returns how many were found.
    fn entries(&mut self, index: &OpenIndex, key: &Bytes, document: &Datum) -> Result<u64, TableError> {
        let Ok(definition) = index.definition() else { return Ok(0) };
        if let Err(error) = for_stored(|| entries_for(index, key, document, &mut self.scratch)) {
            self.problem(TableProblem::Function { index: index.name.read().clone(), error });
            return Ok(0);
        }
        let (mut found, mut problems) = (0, Vec::new());
        for entry in self.scratch.entries() {
            let stored = self.snapshot.get(index.tree, &entry.key)?;
            found += u64::from(stored.is_some());
            let payload = stored.as_ref().map(|stored| entry.stored_payload(stored));
            let is_correct =
                payload != Some(None) && definition.method.check(&entry.to_index_entry(), payload.flatten());
            if !is_correct {
                let name = index.name.read().clone();
                problems.push(TableProblem::MissingEntry { index: name, key: shown_key(key) });
            }
            if !index.unique {
                continue;
            }
            match duplicate(self.snapshot, self.state.layout.tree, index, entry, key, document) {
                Ok(Some(duplicate)) => problems
                    .push(TableProblem::Duplicate { error: RowError::new(duplicate.description(index)) }),
                Ok(None) | Err(TableError::Storage(StorageError::Unreachable | StorageError::Cold(_))) => {}
                Err(error) => return Err(error),
            }
        }
        problems.into_iter().for_each(|problem| self.problem(problem));
        Ok(found)
    }

    /// Number of entries that belong to the index itself, or to documents on other servers.
    fn unchecked_entries(&self, index: &OpenIndex) -> Result<u64, StorageError> {
        let mut cursor = self.snapshot.range(index.tree, KeyRange::all(), Direction::Forward);
        let mut count = 0;
        while let Some((key, value)) = cursor.next()? {
            let Some(entry) = FoundEntry::parse(key, &value) else { continue };
            let document = || self.snapshot.get(self.state.layout.tree, &entry.primary());
            count += u64::from(
                entry.is_of_index() || (self.has_stubs && document()?.as_deref().is_some_and(is_shard_stub)),
            );
        }
        Ok(count)
    }

    /// Searches for entries that belong to no document.
    fn stray_entries(&mut self, index: &OpenIndex) -> Result<(), StorageError> {
        let name = index.name.read().clone();
        let mut cursor = self.snapshot.range(index.tree, KeyRange::all(), Direction::Forward);
        while let Some((key, value)) = cursor.next()? {
            let Some(entry) = FoundEntry::parse(key.clone(), &value) else {
                self.problem(TableProblem::MalformedEntry { index: name.clone() });
                continue;
            };
            if entry.is_of_index() {
                continue;
            }
            let primary = entry.primary();
            let stored = self.snapshot.get(self.state.layout.tree, &primary)?;
            if stored.as_deref().is_some_and(is_stub) {
                continue;
            }
            let document = stored.and_then(|bytes| packed::decode(bytes).ok());
            let known = document.is_some_and(|document| {
                // An error has been reported with the document.
                for_stored(|| entries_for(index, &primary, &document, &mut self.scratch)).is_err()
                    || self.scratch.entries().iter().any(|entry| entry.key == key)
            });
            if !known {
                let key = shown_key(&primary);
                self.problem(TableProblem::StrayEntry { index: name.clone(), key });
            }
        }
        Ok(())
    }

    fn problem(&mut self, problem: TableProblem) {
        self.report.problem_count += 1;
        if self.report.problems.len() < CHECK_PROBLEMS_MAX {
            self.report.problems.push(problem);
        }
    }
}
