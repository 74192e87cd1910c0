//! Verifying that the existing documents of a table meet proposed declarations.
//!
//! Writes already observe these declarations, so one snapshot from after the proposal decides.

use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_base::{Scheduler, TableId, inline_budget};
use photondb_datum::{Datum, Text};
use photondb_storage::StorageError;

use super::has_any_field;
use super::key_search::{KeySearch, visit_all};
use super::references::dangling;
use super::validator::Validator;
use crate::declarations::{Column, Declarations, ForeignKey, key_value};
use crate::error::TableError;
use crate::files;
use crate::function::Flow;
use crate::local::LocalShards;
use crate::local::table::OpenTable;
use crate::local::transaction::Transaction;
use crate::local::unique::shown;
use crate::read::{Budget, ReadOp, ReadSnapshot};
use crate::shards::Shards;
use crate::violation::{RefusedRow, Violation};

/// Interval at which the builds of indexes are checked.
const WAIT_INTERVAL: Duration = Duration::from_millis(5);

impl LocalShards {
    /// See [`Tables::verify_proposal`](crate::Tables::verify_proposal).
    pub(crate) fn find_violation(
        &self,
        id: TableId,
        proposed: &Declarations,
        transaction: Option<&Transaction>,
    ) -> Result<Option<RefusedRow>, TableError> {
        inline_budget::before_waiting().map_err(StorageError::from)?;
        let table = self.table(id)?;
        let layout = table.state().layout.declarations.clone().unwrap_or_default();
        if let Some(failure) = wait_for_indexes(&table, proposed)? {
            return Ok(Some(failure));
        }
        let added = proposed.beyond(&layout.current);
        if added.is_empty() {
            return Ok(None);
        }
        if let Some(names) = only_optional_columns(&added).filter(|_| table.is_tiered.load(Ordering::Relaxed))
        {
            let writer = transaction.filter(|transaction| transaction.has_written(id));
            let snapshot = writer.map_or_else(|| self.engine().snapshot(), Transaction::trees);
            if !has_any_field(snapshot.as_ref(), table.state().layout.tree, &names)? {
                return Ok(None);
            }
        }
        // Checks depend on the types of all columns.
        self.scan_for_violation(
            &table,
            &Declarations { columns: proposed.columns.clone(), ..added },
            &layout.current,
            transaction,
        )
    }

    /// Also moves new identities past the numbers that documents have.
    fn scan_for_violation(
        &self,
        table: &OpenTable,
        added: &Declarations,
        current: &Declarations,
        transaction: Option<&Transaction>,
    ) -> Result<Option<RefusedRow>, TableError> {
        let state = table.state();
        let validator = Validator::new(added, &state.layout.primary_key, self.evaluator.as_ref());
        let is_new_identity = |column: &&Column| {
            column.is_identity() && !current.column(&column.name).is_some_and(Column::is_identity)
        };
        let identities = added.columns.iter().filter(is_new_identity);
        let mut starts: Vec<(&Text, u64)> = identities.map(|column| (&column.name, 0)).collect();
        // A renamed column has its files from the former one.
        let leftovers = state.layout.declarations.as_ref().map_or(&[][..], |layout| &layout.leftovers);
        let is_new = |name: &&Text| {
            !current.column(name).is_some_and(Column::holds_files) && !leftovers.contains(name)
        };
        let new_file_columns: Vec<_> =
            added.file_columns().map(|column| &column.name).filter(is_new).collect();
        let (snapshot, now_seconds) = (self.snapshot(table.id)?, self.context.clock.now_seconds());
        let mut violation = None;
        let snapshot_of = |table| match transaction {
            Some(transaction) if transaction.has_written(table) => transaction.snapshot(table),
            _ => Ok(snapshot.clone()),
        };
        let referenced: Vec<_> =
            added.foreign_keys.iter().map(|key| snapshot_of(key.table)).collect::<Result<_, _>>()?;
        let op = ReadOp { snapshot: Some(snapshot_of(table.id)?), ..ReadOp::all(table.id) };
        visit_all(self, op, Budget::default().rows_max, |document| {
            TableError::check_cancelled()?;
            let invalid = document.as_object().and_then(|row| validator.verify(row, now_seconds).err());
            let invalid = invalid.or_else(|| unchecked_file(&document, &new_file_columns));
            let problem = match invalid {
                None => self.find_dangling(table.id, &document, &added.foreign_keys, &referenced)?,
                invalid => invalid,
            };
            if let Some(problem) = problem {
                let key = shown(&document.get(&state.layout.primary_key).unwrap_or(Datum::Null));
                let message = format!("In the document with the primary key `{key}`: {problem}");
                violation = Some(RefusedRow { message, ..problem });
                return Ok(Flow::Stop);
            }
            for (column, start) in &mut starts {
                let number = document.get(column).and_then(|number| number.as_number());
                *start = number.map_or(*start, |number| (number as u64 + 1).max(*start));
            }
            Ok(Flow::Continue)
        })?;
        for (column, start) in starts.into_iter().filter(|_| violation.is_none()) {
            table.sequences.skip_to(self.engine(), state.layout.tree, column, start)?;
        }
        Ok(violation)
    }

    fn find_dangling(
        &self,
        table: TableId,
        document: &Datum,
        keys: &[ForeignKey],
        snapshots: &[ReadSnapshot],
    ) -> Result<Option<RefusedRow>, TableError> {
        for (key, snapshot) in keys.iter().zip(snapshots) {
            let Some(value) = key_value(document, &key.columns) else { continue };
            let state = &self.table(key.table)?.state();
            let search =
                KeySearch { shards: self, snapshot: Some(snapshot), state, columns: &key.references };
            if !search.exists(&value)? {
                return Ok(Some(dangling(table, key, Some(&value))));
            }
        }
        Ok(None)
    }
}

/// The error for a document with a value in a new column of files. Nobody has checked that its writer may name the file.
fn unchecked_file(document: &Datum, columns: &[&Text]) -> Option<RefusedRow> {
    let column = *columns.iter().find(|column| !files::named_in(document, column).is_empty())?;
    let message = format!(
        "Field `{column}` has values, so it cannot become a column of files. Add another column, and copy them."
    );
    Some(RefusedRow::new(Violation::WrongType(column.clone()), message))
}

/// The names of the columns, if declarations have nothing else, and are met by documents that lack them.
fn only_optional_columns(declarations: &Declarations) -> Option<Vec<Text>> {
    let others = Declarations { columns: Vec::new(), ..declarations.clone() };
    let name = |column: &Column| (column.is_nullable && !column.is_identity()).then(|| column.name.clone());
    declarations.columns.iter().map(name).collect::<Option<_>>().filter(|_| others.is_empty())
}

/// Waits until the indexes of all keys are ready. Returns why one cannot be built.
fn wait_for_indexes(
    table: &OpenTable,
    declarations: &Declarations,
) -> Result<Option<RefusedRow>, TableError> {
    let state = table.state();
    let indexes = declarations.indexes(&state.layout.primary_key);
    for index in indexes.iter().filter_map(|index| state.named_index(index.name)) {
        while !index.ready.load(Ordering::Acquire) {
            TableError::check_cancelled()?;
            index.check_present()?;
            if let Some(error) = index.error() {
                let with_values = index.failure().and_then(|failure| failure.with_values.clone());
                return Ok(Some(with_values.unwrap_or_else(|| error.clone().into())));
            }
            Scheduler::current().wait(WAIT_INTERVAL);
        }
    }
    Ok(None)
}
