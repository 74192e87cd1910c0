//! Merges the rows of one mutation into their tables.

use std::sync::{Arc, OnceLock};

use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, CallMode, StatementTable, StatementTables};
use photondb_reql::{Constraint, Reason, ReqlError};
use photondb_sync::{FunctionCall, Mutation, Rejection, RejectionKind, RowWrite};
use photondb_table::{
    Conflict, DeclarationLayout, MergeRules, RefusedRow, ReturnChanges, RowError, Verb, WriteFunction,
    WriteKind, WriteSummary,
};

/// Why the writes of a mutation have stopped.
pub(super) enum Stop {
    Rejected(Rejection),
    Failed(ReqlError),
}

/// What it means if the row of an update or a deletion is not found.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MissingRow {
    IsGone,
    /// The rules may show it once the session has shown its second factor.
    MayAppear,
}

impl From<AccessError> for Stop {
    fn from(error: AccessError) -> Self {
        let row = match error {
            AccessError::Query(error) => return Self::Failed(error),
            AccessError::Refused(row) => row,
        };
        let message = match row.reason() {
            // The original quotes both rows, which a receipt should not keep.
            Reason::Violation(Constraint::PrimaryKey) => "A row with this key exists already.",
            _ => &row.message,
        };
        Self::Failed(ReqlError::logic(message).because(row.reason()))
    }
}

pub(super) fn write_all(
    tables: &StatementTables,
    mutation: &Mutation,
    missing: MissingRow,
) -> Result<(), Stop> {
    if let Some(FunctionCall { database, name, arguments }) = &mutation.call {
        return Ok(tables.call_function(database, name, arguments, CallMode::Writing).map(drop)?);
    }

    let writes = &mutation.writes;
    let open = |write: &RowWrite| tables.open_named(&write.table.database, &write.table.name);
    let Some(first) = writes.first() else { return Ok(()) };
    open(first)?.with_deferred_keys(|| {
        let are_inserts = |left: &RowWrite, right: &RowWrite| {
            left.table == right.table && left.old.is_none() && right.old.is_none()
        };
        writes.chunk_by(are_inserts).try_for_each(|writes| write(&open(&writes[0])?, writes, missing))
    })
}

/// Runs some inserts, or one other write.
fn write(table: &StatementTable, writes: &[RowWrite], missing: MissingRow) -> Result<(), Stop> {
    let first = &writes[0];
    let verb = if first.new.is_some() { Verb::Update } else { Verb::Delete };
    table.check_write(verb)?;
    let primary_key = &table.config().primary_key;
    if !writes.iter().all(|write| write.has_primary_key(primary_key)) {
        let message = format!("The primary key of table `{}` is `{primary_key}`.", first.table);
        return Err(Stop::Rejected(RejectionKind::Invalid.with(&message)));
    }

    let config = table.config();
    let stored = |write: &RowWrite| write.in_stored_form(primary_key, config.declarations());
    let mut former: Vec<_> = config.former_columns().cloned().collect();
    if first.old.is_none() {
        let checked = writes.iter().try_for_each(|write| write.check_former_columns(None, &former));
        checked.map_err(|error| Stop::Rejected(RejectionKind::Conflict.with(&error.message)))?;

        let mut documents: Vec<_> = writes.iter().filter_map(|write| stored(write).new).collect();
        table.complete(&mut documents)?;
        let kind = WriteKind::Insert { documents, conflict: Conflict::Error };
        return check_not_skipped(&table.write(kind, ReturnChanges::No)?);
    }

    former.extend(undeclared_changes(table, first));
    let merge = Arc::new(Merge {
        write: RowWrite { estimates: None, ..stored(first) },
        rules: config.sync.merge.clone(),
        declared: config.declared.clone().unwrap_or_default(),
        former,
        conflict: OnceLock::new(),
    });
    let kind = WriteKind::Replace { keys: vec![merge.write.key.clone()], function: merge.clone(), verb };
    let summary = table.write(kind, ReturnChanges::No);
    if let Some(conflict) = merge.conflict.get() {
        return Err(Stop::Rejected(RejectionKind::Conflict.with(&conflict.message)));
    }

    let summary = summary?;
    check_not_skipped(&summary)?;

    let message = "The row has been deleted, or is no longer visible.";
    if summary.skipped > 0 && missing == MissingRow::MayAppear {
        return Err(Stop::Failed(ReqlError::permission(message)));
    }
    if summary.skipped > 0 && verb == Verb::Update {
        return Err(Stop::Rejected(RejectionKind::Conflict.with(message)));
    }
    Ok(())
}

/// A mutation applies as a whole, so a row that a trigger has skipped rejects it.
fn check_not_skipped(summary: &WriteSummary) -> Result<(), Stop> {
    if summary.skipped_keys.is_empty() {
        return Ok(());
    }
    Err(AccessError::Refused(RefusedRow::skipped_by_trigger()).into())
}

/// The fields of the old row that an update changes, and that are not among the columns of a table that has some.
fn undeclared_changes(table: &StatementTable, write: &RowWrite) -> Vec<Text> {
    let declarations = table.config().declarations();
    let old = write.old.as_ref().and_then(Datum::as_object).filter(|_| !declarations.columns.is_empty());
    let Some((old, new)) = old.zip(write.new.as_ref()) else { return Vec::new() };
    let changed = old.iter().filter(|(name, value)| new.get(name).is_some_and(|new| new != *value));
    changed.map(|(name, _)| name).filter(|name| declarations.column(name).is_none()).collect()
}

/// Merges a write into the stored row.
struct Merge {
    write: RowWrite,
    rules: MergeRules,
    declared: Arc<DeclarationLayout>,
    /// If the stored row lacks one of these fields, it may be a column that was renamed or dropped.
    former: Vec<Text>,
    conflict: OnceLock<RowError>,
}

impl WriteFunction for Merge {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let checked = self.write.check_former_columns(Some(old), &self.former);
        let merged =
            checked.and_then(|()| self.write.apply(Some(old), &self.rules, &self.declared.current.columns));
        match merged {
            Ok(row) => Ok(row.unwrap_or(Datum::Null)),
            Err(conflict) => Err(self.conflict.get_or_init(|| conflict).clone()),
        }
    }
}
