//! Computing the row that a write stores.

use photondb_datum::{Datum, pseudo};

use super::{Task, TaskKind, Writer};
use crate::error::{RowError, TableError};
use crate::function::{WriteHook, WriteHookContext};
use crate::local::row;
use crate::local::table::TableState;
use crate::violation::{RefusedRow, Violation};
use crate::write::{Conflict, Verb};

/// Why a row is not written.
pub(crate) enum Refusal {
    /// The row is refused, and the write goes on.
    Row(RefusedRow),
    /// The whole write fails.
    Write(Box<TableError>),
}

impl From<RowError> for Refusal {
    fn from(error: RowError) -> Self {
        Self::Row(error.into())
    }
}

impl From<RefusedRow> for Refusal {
    fn from(error: RefusedRow) -> Self {
        Self::Row(error)
    }
}

impl From<TableError> for Refusal {
    fn from(error: TableError) -> Self {
        Self::Write(Box::new(error))
    }
}

impl Refusal {
    /// The error of the row. Fails if the whole write does.
    pub(crate) fn of_row(self) -> Result<RefusedRow, TableError> {
        match self {
            Self::Row(error) => Ok(error),
            Self::Write(error) => Err(*error),
        }
    }
}

impl Writer<'_> {
    /// The row to store. Null if the row should be deleted.
    #[inline]
    pub(super) fn new_row(&self, state: &TableState, task: &Task<'_>, old: &Datum) -> Result<Datum, Refusal> {
        let primary_key = state.layout.primary_key.as_str();
        let takes_key =
            !old.is_null() && matches!(task.kind, TaskKind::Insert(..)) && self.has_expired(state, old);
        let old = if takes_key { &Datum::Null } else { old };
        let (new, is_checked) = match task.kind {
            // The key was read from the document, so it is correct.
            TaskKind::Insert(document, _) if old.is_null() => (document.clone(), true),
            TaskKind::Insert(document, conflict) => {
                (resolve_conflict(conflict, primary_key, old, document)?, false)
            }
            TaskKind::Replace(_, Verb::Update | Verb::Delete) if old.is_null() => (Datum::Null, true),
            TaskKind::Replace(function, _) => (function.new_row(old)?, false),
        };
        let new = match &self.op.rules {
            Some(rules) if task.is_new_row(old) => rules.complete(new),
            _ => new,
        };
        let new = match &state.declarations {
            Some(declared) if task.is_new_row(old) => self.with_defaults(state, declared, new)?,
            _ => new,
        };
        let hook = state.hook.as_ref().filter(|_| !self.op.ignore_write_hook);
        let (new, is_checked) = match hook {
            Some(hook) => (self.hooked(hook.as_ref(), primary_key, old, &new)?, false),
            None => (new, is_checked),
        };
        let (new, is_checked) = match &state.declarations {
            Some(_) if self.reshapes.is_some() => (new, true),
            Some(declared) => {
                let Some(new) = self.after_triggers(old, new)? else { return Ok(old.clone()) };
                (self.stamped(declared, old, self.validated(declared, old, new)?)?, false)
            }
            None => (new, is_checked),
        };
        if !is_checked {
            row::check_replacement(old, &new, &task.key_datum, primary_key)?;
        }
        Ok(new)
    }

    /// Applies the write hook to a row.
    fn hooked(
        &self,
        hook: &dyn WriteHook,
        primary_key: &str,
        old: &Datum,
        new: &Datum,
    ) -> Result<Datum, RefusedRow> {
        let keyed = if new.is_null() { old } else { new };
        let key = match keyed {
            Datum::Null => Datum::Null,
            _ => row::field_of(keyed, primary_key)?.unwrap_or(Datum::Null),
        };
        let verb = match (old.is_null(), new.is_null()) {
            (true, _) => Verb::Insert,
            (_, true) => Verb::Delete,
            _ => Verb::Replace,
        };
        let timestamp = &pseudo::time(self.op.now_seconds, "+00:00");
        let context = WriteHookContext { primary_key: &key, timestamp, verb };
        let hooked = hook.apply(&context, old, new).map_err(|error| {
            RefusedRow::new(Violation::WriteHook, format!("Error in write hook: {}", error.message))
        })?;
        check_hooked(new, &hooked)?;
        Ok(hooked)
    }
}

fn resolve_conflict(
    conflict: &Conflict,
    primary_key: &str,
    old: &Datum,
    new: &Datum,
) -> Result<Datum, RefusedRow> {
    match conflict {
        Conflict::Error => Err(row::duplicate_key(primary_key, old, new)),
        Conflict::Replace => Ok(new.clone()),
        Conflict::Function(function) => Ok(function.resolve(old, new)?),
    }
}

fn check_hooked(new: &Datum, hooked: &Datum) -> Result<(), RefusedRow> {
    match (new.is_null(), hooked.is_null()) {
        (true, false) => Err(RefusedRow::new(
            Violation::WriteHook,
            "A write hook function must not turn a deletion into a replace/insert.",
        )),
        (false, true) => Err(RefusedRow::new(
            Violation::WriteHook,
            "A write hook function must not turn a replace/insert into a deletion.",
        )),
        _ => Ok(()),
    }
}
