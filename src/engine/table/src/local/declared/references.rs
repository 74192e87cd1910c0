//! Foreign keys: their actions and checks, after some writes of a transaction.
//!
//! Everything is read and written on the transaction's fork. Its commit fails if a referenced document has changed meanwhile,
//! or if another writer has added a referring one.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_storage::Durability;

use super::key_search::KeySearch;
use crate::declarations::{ForeignKey, ReferentialAction, Referrer, key_value, listed};
use crate::error::{RowError, TableError};
use crate::function::{Assignment, WriteFunction};
use crate::limits::{CASCADE_BYTES_MAX, WRITE_CHUNK_ROWS_MAX};
use crate::local::effect::Effect;
use crate::local::table::{OpenTable, TableState};
use crate::local::transaction::{RowModes, Transaction};
use crate::local::unique::shown;
use crate::local::write::{Refusal, write_for_foreign_key};
use crate::read::ReadMode;
use crate::shards::Shards;
use crate::violation::{BrokenReference, RefusedRow, Violation};
use crate::write::{ReturnChanges, Skip, Verb, WriteKind, WriteOp, WriteSummary};

/// The write or the statement that sets off actions.
pub(crate) struct Cause {
    pub(crate) durability: Option<Durability>,
    pub(crate) now_seconds: f64,
    /// Whether errors may quote the documents that actions have reached.
    pub(crate) reads_all: bool,
    /// Whether it skips triggers. Its actions then do so, too.
    pub(crate) skips_triggers: bool,
}

impl From<&WriteOp> for Cause {
    fn from(op: &WriteOp) -> Self {
        Self {
            durability: op.durability,
            now_seconds: op.now_seconds,
            reads_all: op.rules.is_none(),
            skips_triggers: op.skip.triggers(),
        }
    }
}

/// Carries out the actions that the writes of a transaction from number `first` on set off, and then checks all of these
/// writes. So the documents of one write may refer to each other in any order.
pub(crate) fn enforce_foreign_keys(
    transaction: &Transaction,
    first: usize,
    cause: &Cause,
) -> Result<(), Refusal> {
    if !transaction.concerns_foreign_keys(first) {
        return Ok(());
    }

    let enforcer = Enforcer { transaction, cause, memory_bytes_before: transaction.memory_bytes() };
    let first_action = transaction.write_count();
    let may_quote = |number| cause.reads_all || number < first_action;
    let mut restricted = Vec::new();
    // Actions add further writes.
    for number in first.. {
        let Some((state, mut effects)) = transaction.write_number(number) else { break };
        let Some(declared) = &state.declarations else { continue };
        if let (Some(moved), [deletion]) = (transaction.moved_to(number), effects.as_mut_slice()) {
            deletion.new = Some(moved);
        }
        for effect in &effects {
            for referrer in &declared.layout.referrers {
                let Some(value) = removed_value(effect, &referrer.key.references) else { continue };
                if !transaction.skips_action(&referrer.key)
                    && !enforcer.act(referrer, &value, effect.new.as_ref())?
                    && !transaction.defers_removal(&referrer.key, effect)
                {
                    restricted.push((referrer.clone(), value, may_quote(number)));
                }
            }
        }
    }
    for (referrer, value, may_quote) in &restricted {
        enforcer.check_unreferenced(referrer, value, *may_quote)?;
    }
    for number in first.. {
        let Some((state, effects)) = transaction.write_number(number) else { break };
        let keys = state.declarations.iter().flat_map(|declared| declared.layout.foreign_keys());
        for key in keys.filter(|key| !transaction.defers(key)) {
            let (table, primary_key) = (state.layout.id, &state.layout.primary_key);
            effects.iter().try_for_each(|effect| {
                enforcer.check_reference(table, primary_key, key, effect, may_quote(number))
            })?;
        }
    }
    Ok(())
}

/// Checks the net changes of a table against the foreign keys that `is_checked` accepts. Their actions have run before.
pub(crate) fn check_foreign_keys(
    transaction: &Transaction,
    state: &TableState,
    effects: &[Effect],
    is_checked: &dyn Fn(&ForeignKey) -> bool,
    may_quote: bool,
) -> Result<(), Refusal> {
    let Some(declared) = &state.declarations else { return Ok(()) };
    let cause = Cause { durability: None, now_seconds: 0.0, reads_all: may_quote, skips_triggers: false };
    let enforcer = Enforcer { transaction, cause: &cause, memory_bytes_before: 0 };
    for effect in effects {
        TableError::check_cancelled()?;
        for referrer in declared.layout.referrers.iter().filter(|referrer| is_checked(&referrer.key)) {
            if let Some(value) = removed_value(effect, &referrer.key.references) {
                enforcer.check_unreferenced(referrer, &value, may_quote)?;
            }
        }
        for key in declared.layout.foreign_keys().filter(|key| is_checked(key)) {
            enforcer.check_reference(state.layout.id, &state.layout.primary_key, key, effect, may_quote)?;
        }
    }
    Ok(())
}

/// The error for a document that refers to a value that the referenced table lacks. The value is `None` if it must not be quoted.
pub(crate) fn dangling(table: TableId, key: &ForeignKey, value: Option<&Datum>) -> RefusedRow {
    let name = &key.name;
    let message = match value {
        Some(value) => format!(
            "Foreign key `{name}` refers to a missing document: the referenced table has none with `{}` in {}.",
            shown(value),
            listed(&key.references)
        ),
        None => format!("Foreign key `{name}` refers to a missing document."),
    };
    let reference = BrokenReference {
        name: name.clone(),
        referring: table,
        referenced: key.table,
        columns: key.columns.clone(),
        key: value.cloned(),
    };
    RefusedRow::new(Violation::MissingReference(reference), message)
}

/// The error for a document that others need. `problem` ends the sentence about their foreign key.
fn still_referenced(referrer: &Referrer, value: Option<&Datum>, problem: &str) -> Refusal {
    let key = &referrer.key;
    let message = format!("Foreign key `{}` of table `{}` {problem}.", key.name, referrer.table_name);
    let reference = BrokenReference {
        name: key.name.clone(),
        referring: referrer.table,
        referenced: key.table,
        columns: key.references.clone(),
        key: value.cloned(),
    };
    RefusedRow::new(Violation::StillReferenced(reference), message).into()
}

/// The value of a key that a document has had, and does not have any more.
fn removed_value(effect: &Effect, columns: &[Text]) -> Option<Datum> {
    lost_value(effect.old.as_ref()?, effect.new.as_ref(), columns)
}

/// The value of a key in one version of a document, unless the other one has it, too.
fn lost_value(version: &Datum, other: Option<&Datum>, columns: &[Text]) -> Option<Datum> {
    key_value(version, columns)
        .filter(|value| other.and_then(|other| key_value(other, columns)).as_ref() != Some(value))
}

struct Enforcer<'a> {
    transaction: &'a Transaction,
    cause: &'a Cause,
    memory_bytes_before: usize,
}

impl Enforcer<'_> {
    /// Changes the documents that refer to a value, which is now missing or that of `new`. Returns `false` if the key has no
    /// action for this.
    fn act(&self, referrer: &Referrer, value: &Datum, new: Option<&Datum>) -> Result<bool, Refusal> {
        let key = &referrer.key;
        let action = match (if new.is_some() { key.on_update } else { key.on_delete }, new) {
            (ReferentialAction::Restrict, _) => return Ok(false),
            (ReferentialAction::SetNull, _) => {
                let columns = key.cleared_columns().to_vec();
                Action::Assign(AssignedValues { values: vec![Datum::Null; columns.len()], columns })
            }
            (ReferentialAction::Cascade, None) => Action::Delete,
            (ReferentialAction::Cascade, Some(new)) => Action::Assign(AssignedValues {
                columns: key.columns.clone(),
                values: key.references.iter().map(|column| new.get(column).unwrap_or(Datum::Null)).collect(),
            }),
        };
        let is_cascade = key.on_update == ReferentialAction::Cascade && new.is_some();
        let moves = is_cascade && self.changes_primary_key(referrer)?;
        let verb = if matches!(action, Action::Delete) { Verb::Delete } else { Verb::Update };
        self.begin_action(referrer, verb, &action)?;

        let action = Arc::new(action);
        loop {
            let keys = self.search(referrer.table, &key.columns, value, WRITE_CHUNK_ROWS_MAX)?;
            let count = keys.len() as u64;
            if count == 0 {
                return Ok(true);
            }

            let summary =
                self.write(referrer, WriteKind::Replace { keys, function: action.clone(), verb })?;
            if moves
                && self.cause.reads_all
                && let Some(refusal) = summary.refusal()
            {
                return Err(refusal.into());
            }
            if summary.deleted + summary.replaced < count {
                return Err(refused_action(referrer));
            }
        }
    }

    /// Runs the triggers before an action. Like those of a statement, they also fire if it finds no row.
    fn begin_action(&self, referrer: &Referrer, verb: Verb, action: &Action) -> Result<(), Refusal> {
        let Some(triggers) = self.transaction.triggers() else { return Ok(()) };
        let state = self.table(referrer.table)?.state();
        let has_triggers = state.declarations.as_ref().is_some_and(|declared| declared.has_triggers);
        if !has_triggers || self.cause.skips_triggers || state.layout.is_replica {
            return Ok(());
        }
        let assigned = action.assignment().map(Assignment::columns);
        triggers.begin(referrer.table, verb, assigned)?.map_err(|_| refused_action(referrer))
    }

    fn changes_primary_key(&self, referrer: &Referrer) -> Result<bool, TableError> {
        let state = self.table(referrer.table)?.state();
        let Some(declared) = &state.declarations else { return Ok(false) };
        let primary = declared.layout.current.primary_columns(&state.layout.primary_key);
        Ok(referrer.key.columns.iter().any(|column| primary.contains(column)))
    }

    /// Makes a write of an action, within the limit for all of them.
    fn write(&self, referrer: &Referrer, kind: WriteKind) -> Result<WriteSummary, TableError> {
        self.table(referrer.table)?;
        let op = WriteOp {
            table: referrer.table,
            kind,
            durability: self.cause.durability,
            return_changes: ReturnChanges::No,
            skip: if self.cause.skips_triggers { Skip::Triggers } else { Skip::Nothing },
            now_seconds: self.cause.now_seconds,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        let summary = write_for_foreign_key(self.transaction, &op)?;
        if self.transaction.memory_bytes().saturating_sub(self.memory_bytes_before) > CASCADE_BYTES_MAX {
            let what = "MiB of documents that foreign keys change for one write";
            return Err(TableError::Limit { what, max: CASCADE_BYTES_MAX >> 20 });
        }
        Ok(summary)
    }

    /// Fails if a document still refers to a value, unless another one has taken it over.
    fn check_unreferenced(&self, referrer: &Referrer, value: &Datum, may_quote: bool) -> Result<(), Refusal> {
        let key = &referrer.key;
        if !self.exists(referrer.table, &key.columns, value, RowModes::CLAIM)?
            || self.exists(key.table, &key.references, value, RowModes::KEY_SHARE)?
        {
            return Ok(());
        }
        if !may_quote {
            let problem = "still refers to a document that another foreign key would change";
            return Err(still_referenced(referrer, None, problem));
        }
        let problem = format!("still refers to `{}` in {}", shown(value), listed(&key.references));
        Err(still_referenced(referrer, Some(value), &problem))
    }

    /// Fails if a change has made a document refer to a missing one, and no action has changed that again.
    fn check_reference(
        &self,
        table: TableId,
        primary_key: &Text,
        key: &ForeignKey,
        effect: &Effect,
        may_quote: bool,
    ) -> Result<(), Refusal> {
        let Some(new) = &effect.new else { return Ok(()) };
        let Some(value) = lost_value(new, effect.old.as_ref(), &key.columns) else { return Ok(()) };
        if self.exists(key.table, &key.references, &value, RowModes::KEY_SHARE)? {
            return Ok(());
        }
        let id = new.get(primary_key).unwrap_or(Datum::Null);
        let newest = self.transaction.get(table, &id, ReadMode::Single, None)?;
        match newest.and_then(|newest| key_value(&newest, &key.columns)) {
            Some(newest) if newest == value => Err(dangling(table, key, may_quote.then_some(&value)).into()),
            _ => Ok(()),
        }
    }

    /// Whether a document has a value. The answer holds for as long as that document is locked with `modes`.
    fn exists(
        &self,
        table: TableId,
        columns: &[Text],
        value: &Datum,
        modes: RowModes,
    ) -> Result<bool, TableError> {
        let Some(key) = self.search(table, columns, value, 1)?.pop() else { return Ok(false) };
        if self.transaction.notes_locks() {
            self.transaction.note_lock(self.transaction.row_lock(table, &key, modes)?);
        }
        Ok(true)
    }

    fn search(
        &self,
        table: TableId,
        columns: &[Text],
        value: &Datum,
        count: usize,
    ) -> Result<Vec<Datum>, TableError> {
        let state = self.table(table)?.state();
        let search = KeySearch { shards: self.transaction, snapshot: None, state: &state, columns };
        search.primary_keys(value, count)
    }

    fn table(&self, id: TableId) -> Result<Arc<OpenTable>, TableError> {
        // The catalog is about to remove the key, or its table.
        self.transaction.table(id).map_err(|error| match error {
            TableError::NoTable(_) => self.transaction.conflict(),
            other => other,
        })
    }
}

/// The error for an action whose write was refused. The reason could quote a document that the writer may not read.
fn refused_action(referrer: &Referrer) -> Refusal {
    still_referenced(
        referrer,
        None,
        "has to change a document, which its declarations, its triggers or its write hook refuse",
    )
}

/// What a foreign key does to a referring document.
enum Action {
    Delete,
    Assign(AssignedValues),
}

struct AssignedValues {
    columns: Vec<Text>,
    values: Vec<Datum>,
}

impl Assignment for AssignedValues {
    fn columns(&self) -> &[Text] {
        &self.columns
    }
}

impl WriteFunction for Action {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let Self::Assign(AssignedValues { columns, values }) = self else { return Ok(Datum::Null) };
        let mut row = old.as_object().cloned().map_or_else(ObjectBuilder::new, |old| old.into_builder());
        for (column, value) in columns.iter().zip(values) {
            row.insert(column.clone(), value.clone());
        }
        Ok(Datum::Object(row.build()))
    }

    fn assignment(&self) -> Option<&dyn Assignment> {
        match self {
            Self::Delete => None,
            Self::Assign(assigned) => Some(assigned),
        }
    }
}
