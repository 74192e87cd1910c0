//! Deletes the rows that `owner` rules assign to a uid. Foreign keys hold after every step, and triggers fire.

use std::collections::HashSet;
use std::ops::Bound;
use std::sync::{Arc, Weak};

use photondb_base::Cancel;
use photondb_catalog::{Catalog, FieldKind, Principal, RuleField, State, Table};
use photondb_datum::key::encode_primary_in;
use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, StatementTables};
use photondb_reql::{Reason, ReqlError};
use photondb_table::limits::CASCADE_BYTES_MAX;
use photondb_table::{
    Acknowledgement, Budget, DatumRange, Deleter, Direction, ReadOp, ReturnChanges, RowError, Shards, Skip,
    Source, TableError, Transaction, Verb, WriteFunction, WriteKind, WriteOp, WriteSummary,
};

use super::now_ms;
use crate::system::Sources;

type Result<T> = std::result::Result<T, ReqlError>;

/// Deletes the rows of a uid in some tables. Fails if its user was restored or created anew since `state`. Blocks.
pub(super) fn erase_owned(
    sources: &Sources,
    state: &State,
    uid: &Text,
    includes: fn(&Table) -> bool,
) -> Result<()> {
    check_owners_known(state, includes)?;

    // A view follows its tables.
    let tables = state.tables().filter(|table| table.view.is_none() && includes(table));
    let owned = tables.filter_map(|table| {
        Some(OwnedRows {
            owner: owner_field(state, table)?.clone(),
            table: Arc::clone(table),
            uid: uid.clone(),
            deleted_at_ms: state.user(uid).and_then(|user| user.deleted_at_ms),
            catalog: Arc::clone(&sources.catalog),
            cleared_columns: None,
        })
    });

    // A trigger may delete further rows, which are kept. So the deleted rows go last.
    let (kept, owned): (Vec<_>, Vec<_>) = owned.partition(|rows| rows.table.holds_deleted_rows());
    let outcome = delete_all(sources, owned);
    outcome.and(delete_in_rounds(sources, kept))
}

fn delete_all(sources: &Sources, owned: Vec<OwnedRows>) -> Result<()> {
    let keys = owned.iter().flat_map(|rows| &rows.table.declarations().foreign_keys);
    let targets: HashSet<_> = keys.map(|key| key.table).collect();
    let (referenced, others): (Vec<_>, _) =
        owned.into_iter().partition(|rows| targets.contains(&rows.table.id));
    let outcome = delete_in_rounds(sources, others);
    if let Err(error) = delete_together(sources, &referenced) {
        tracing::debug!(detail = error.message, "rows could not be erased in one transaction");
        clear_references(sources, &referenced);
        delete_in_rounds(sources, referenced)?;
    }
    outcome
}

/// Reduces the rows of some uids to their primary keys in the change logs of some tables. Blocks.
pub(super) fn erase_logged(sources: &Sources, uids: &[Datum], includes: fn(&Table) -> bool) -> Result<()> {
    let state = sources.catalog.state();
    check_owners_known(&state, includes)?;

    let uids: HashSet<_> = uids.iter().filter_map(Datum::as_str).collect();
    for table in state.unsettled_tables().filter(|table| includes(table)) {
        if let Some(field) = owner_field(&state, table)
            && let Some(log) = sources.shards.change_log(table.id).map_err(failed)?
        {
            log.erase(&|row| is_owned_only_by(field, row, |owner| uids.contains(owner))).map_err(failed)?;
        }
    }
    Ok(())
}

/// A row with further owners stays for those.
fn is_owned_only_by(field: &RuleField, row: &Datum, is_erased: impl Fn(&str) -> bool) -> bool {
    let mut owners = field.values(row.view()).peekable();
    owners.peek().is_some() && owners.all(|owner| owner.as_str().is_some_and(&is_erased))
}

/// Fails while one of some tables is paused. Its next rules may have an `owner`.
pub(super) fn check_owners_known(state: &State, includes: fn(&Table) -> bool) -> Result<()> {
    let Some(table) = state.tables().find(|table| table.is_paused() && includes(table)) else {
        return Ok(());
    };
    let message = format!(
        "Table `{}.{}` is paused while its schema changes, so the owners of its rows are unknown.",
        state.database_name(table),
        table.name
    );
    Err(ReqlError::op_failed(message).because(Reason::Paused))
}

/// The field that names the owners of a table's rows. Deleted rows have that of their table.
pub(super) fn owner_field<'a>(state: &'a State, table: &'a Table) -> Option<&'a RuleField> {
    let owner = |table: &'a Table| table.rules.as_ref()?.rules.owner.as_ref();
    state.origin_of(table).and_then(|origin| owner(origin)).or_else(|| owner(table))
}

/// Deletes all rows in one statement, so they may refer to each other in chains and cycles.
fn delete_together(sources: &Sources, tables: &[OwnedRows]) -> Result<()> {
    let Some(first) = tables.first() else { return Ok(()) };
    in_statement(sources, first, |transaction| {
        for rows in tables {
            rows.for_each_batch(sources, |keys| {
                if transaction.memory_bytes() > CASCADE_BYTES_MAX {
                    return Err(failed("The rows are too large for one transaction."));
                }
                rows.check_changed(&transaction.write(rows.operation(keys)).map_err(failed)?)
            })?;
        }
        Ok(())
    })
}

/// Commits some writes with their foreign keys and triggers, or none of them.
fn in_statement<T>(
    sources: &Sources,
    first: &OwnedRows,
    write: impl Fn(&Transaction) -> Result<T>,
) -> Result<T> {
    let executor =
        sources.executor.get().and_then(Weak::upgrade).ok_or_else(|| failed(TableError::Cancelled))?;
    let auth = Datum::object([("uid", Datum::String(first.uid.clone()))]);
    let principal = Principal::embedded_admin().with_auth(auth);
    let caller = executor.statement_caller(principal, Cancel::following_current(), None);

    let statement = |tables: StatementTables| -> Result<T> {
        let writes = tables.begin_erasure(first.table.id, &first.uid).map_err(|error| match error {
            AccessError::Query(error) => error,
            AccessError::Refused(row) => failed(row),
        })?;
        let written = write(tables.fork().ok_or_else(|| failed(TableError::ReadOnly))?)?;
        writes.finish(false, Deleter::Erasure).map_err(failed)?.map_err(failed)?;
        Ok(written)
    };
    let (written, acknowledgement) = caller.begin()?.repeat(&caller, true, |attempt, _| -> Result<_> {
        let written = attempt.run(&caller, None, statement)??;
        Ok((written, attempt.commit(&caller)?))
    })??;

    // Other writers need not wait for the log.
    wait(sources, acknowledgement).map(|()| written)
}

/// Deletes rows in batches. A foreign key may keep some until others are gone, so the tables that fail are retried as long as
/// a round deletes anything.
fn delete_in_rounds(sources: &Sources, mut tables: Vec<OwnedRows>) -> Result<()> {
    loop {
        let mut deleted = 0;
        let mut failure = None;
        tables.retain(|rows| {
            rows.change(sources, &mut deleted).map_err(|error| failure = Some(error)).is_err()
        });
        if deleted == 0 {
            return failure.map_or(Ok(()), Err);
        }
    }
}

/// Sets the optional references between a user's rows in USER tables to null, which breaks up their cycles and chains.
/// Rows of other tables keep theirs, because they may have to stay for other users.
fn clear_references(sources: &Sources, tables: &[OwnedRows]) {
    for rows in tables.iter().filter(|rows| rows.table.declarations().is_per_user()) {
        let declared = rows.table.declarations();
        let keys = declared.foreign_keys.iter();
        let columns: Vec<_> = keys
            .filter(|key| tables.iter().any(|other| other.table.id == key.table))
            .flat_map(|key| &key.columns)
            .filter(|name| !declared.key_columns.contains(name))
            .filter(|name| declared.column(name).is_none_or(|column| column.is_nullable))
            .cloned()
            .collect();
        if columns.is_empty() {
            continue;
        }
        let clearing = OwnedRows { cleared_columns: Some(columns), ..rows.clone() };
        if let Err(error) = clearing.change(sources, &mut 0) {
            // A check may refuse the null. The deletion can still succeed, and otherwise reports its own error.
            tracing::debug!(detail = error.message, "references could not be cleared before an erasure");
        }
    }
}

/// The rows of a uid in one table, and how to change them.
#[derive(Clone)]
struct OwnedRows {
    table: Arc<Table>,
    owner: RuleField,
    uid: Text,
    /// When the user with this uid was deleted. `None` for an account.
    deleted_at_ms: Option<u64>,
    catalog: Arc<Catalog>,
    /// The columns to set to null. `None` deletes the rows.
    cleared_columns: Option<Vec<Text>>,
}

impl OwnedRows {
    /// Changes all rows that can be changed, and counts the deleted ones.
    fn change(&self, sources: &Sources, deleted: &mut u64) -> Result<()> {
        let mut refusal = None;
        let runs_sql = self.catalog.state().may_fire_triggers(&self.table);
        self.for_each_batch(sources, |keys| {
            let outcome = if runs_sql {
                self.change_with_triggers(sources, &keys, deleted)
            } else {
                let summary = sources.shards.write(self.operation(keys)).map_err(failed)?;
                *deleted += summary.deleted;
                wait(sources, summary.acknowledgement)?;
                self.check_changed(&summary)
            };
            refusal = refusal.take().or(outcome.err());
            Ok(())
        })?;
        refusal.map_or(Ok(()), Err)
    }

    /// A refused row must leave nothing of its triggers behind. So each half is tried alone, until that row is alone.
    fn change_with_triggers(&self, sources: &Sources, keys: &[Datum], deleted: &mut u64) -> Result<()> {
        TableError::check_cancelled().map_err(failed)?;
        let written = in_statement(sources, self, |transaction| {
            let summary = transaction.write(self.operation(keys.to_vec())).map_err(failed)?;
            self.check_changed(&summary).map(|()| summary.deleted)
        });
        match written {
            Err(_) if keys.len() > 1 => {
                let (first, second) = keys.split_at(keys.len() / 2);
                let outcome = self.change_with_triggers(sources, first, deleted);
                outcome.and(self.change_with_triggers(sources, second, deleted))
            }
            written => written.map(|count| *deleted += count),
        }
    }

    /// Fails if a write has left one of the rows as it was.
    fn check_changed(&self, summary: &WriteSummary) -> Result<()> {
        match &summary.first_error {
            Some(error) => Err(failed(error)),
            None if summary.skipped_keys.is_empty() => Ok(()),
            None => Err(failed(format!("A trigger of table `{}` has kept a row.", self.table.name))),
        }
    }

    fn operation(&self, keys: Vec<Datum>) -> WriteOp {
        let verb = if self.cleared_columns.is_some() { Verb::Update } else { Verb::Delete };
        WriteOp {
            table: self.table.id,
            kind: WriteKind::Replace { keys, function: Arc::new(self.clone()), verb },
            durability: None,
            return_changes: ReturnChanges::No,
            skip: Skip::Hook,
            now_seconds: now_seconds(),
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        }
    }

    /// Passes the keys of each batch of rows to `run`. Rows usually refer to earlier ones, so the last come first.
    fn for_each_batch(&self, sources: &Sources, mut run: impl FnMut(Vec<Datum>) -> Result<()>) -> Result<()> {
        let Some(source) = rows_of(&self.table, &self.owner, &self.uid)? else { return Ok(()) };
        let read = ReadOp { direction: Direction::Backward, ..ReadOp::new(self.table.id, source) };
        let mut stream = sources.shards.read(read).map_err(failed)?;
        let mut has_more = true;
        while has_more {
            TableError::check_cancelled().map_err(failed)?;
            let mut rows = Vec::new();
            has_more = stream.next_batch(Budget::default(), &mut rows).map_err(failed)?;
            rows.retain(|row| self.is_only_owner(row));
            if rows.is_empty() {
                continue;
            }
            run(rows.iter().filter_map(|row| row.get(&self.table.primary_key)).collect())?;
        }
        Ok(())
    }

    fn is_only_owner(&self, row: &Datum) -> bool {
        is_owned_only_by(&self.owner, row, |owner| owner == self.uid.as_str())
    }
}

impl WriteFunction for OwnedRows {
    fn erases(&self) -> bool {
        true
    }

    fn new_row(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        if self.catalog.state().user(&self.uid).is_some_and(|user| user.deleted_at_ms != self.deleted_at_ms) {
            return Err(RowError::new(format!("User `{}` has changed during the erasure.", self.uid)));
        }
        let Some(row) = old.as_object().filter(|_| self.is_only_owner(old)) else { return Ok(old.clone()) };
        let Some(columns) = &self.cleared_columns else { return Ok(Datum::Null) };
        Ok(Datum::Object(columns.iter().fold(row.clone(), |row, name| row.with(name.clone(), Datum::Null))))
    }
}

fn wait(sources: &Sources, acknowledgement: Acknowledgement) -> Result<()> {
    acknowledgement
        .wait(sources.engine.as_ref())
        .map_err(|error| ReqlError::op_indeterminate(error.to_string()))
}

fn now_seconds() -> f64 {
    now_ms() as f64 / 1000.0
}

fn failed(error: impl ToString) -> ReqlError {
    ReqlError::op_failed(error.to_string())
}

/// A source that contains the rows with a uid in the field of their owner. `None` if it is too long for the primary key.
fn rows_of(table: &Table, owner: &RuleField, uid: &Text) -> Result<Option<Source>> {
    let uid = Datum::String(uid.clone());
    Ok(match owner.kind() {
        FieldKind::PrimaryKey => {
            encode_primary_in(&uid, || table.long_keys).is_ok().then(|| Source::PrimaryKeys(vec![uid]))
        }
        FieldKind::KeyPrefix => {
            let first = Datum::array([uid.clone()]);
            let last = Datum::array([uid, Datum::MaxVal]);
            let is_key = encode_primary_in(&first, || table.long_keys).is_ok();
            is_key.then(|| Source::Primary(DatumRange::new(Bound::Included(first), Bound::Included(last))))
        }
        FieldKind::Ordinary if table.holds_deleted_rows() => Some(Source::Primary(DatumRange::all())),
        FieldKind::Ordinary => {
            let index =
                table.rules.as_ref().and_then(|rules| rules.index_of(owner)).filter(|index| index.ready);
            let building =
                || ReqlError::op_failed(format!("The rules of table `{}` have no index yet.", table.name));
            Some(Source::Index {
                index: index.ok_or_else(building)?.id,
                ranges: vec![DatumRange::point(uid)],
            })
        }
    })
}
