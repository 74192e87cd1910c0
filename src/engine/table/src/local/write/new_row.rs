//! Computing the row that a write stores.

use photondb_datum::{Datum, Object, pseudo};

use super::declared::plain_object;
use super::proposal::without_composite_key;
use super::{Task, TaskKind, Writer};
use crate::declarations::written_digits::{keeping_digits_of, spelled_like};
use crate::error::{RowError, TableError};
use crate::function::{WriteHook, WriteHookContext};
use crate::local::row;
use crate::local::table::TableState;
use crate::violation::{RefusedRow, Violation};
use crate::write::{Conflict, Verb};

/// What a write makes of a row.
pub(super) enum NewRow {
    /// The row to store. Null deletes it.
    InPlace(Datum),
    /// The row has got another key. It has passed its triggers, and its insert takes the further steps.
    Moved(Object),
}

/// Why a row is not written.
pub(crate) enum Refusal {
    /// The row is refused, and the write goes on.
    Row(RefusedRow),
    /// A trigger has skipped the row, and the write goes on.
    Skipped,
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
            Self::Skipped => Ok(RefusedRow::skipped_by_trigger()),
            Self::Write(error) => Err(*error),
        }
    }
}

impl Writer<'_> {
    /// Takes a row through all steps before the write rule.
    #[inline]
    pub(super) fn new_row(
        &self,
        state: &TableState,
        task: &Task<'_>,
        old: &Datum,
    ) -> Result<NewRow, Refusal> {
        let primary_key = state.layout.primary_key.as_str();
        let takes_key =
            !old.is_null() && matches!(task.kind, TaskKind::Insert(..)) && self.has_expired(state, old);
        let old = if takes_key { &Datum::Null } else { old };
        let masked = self.op.rules.as_ref().and_then(|rules| rules.masked(old));
        let seen = masked.as_ref().unwrap_or(old);
        let (new, is_checked) = match task.kind {
            // The key was read from the document, so it is correct.
            TaskKind::Insert(document, _) if old.is_null() => (document.clone(), true),
            TaskKind::Insert(document, conflict) => {
                (resolve_conflict(conflict, primary_key, seen, document)?, false)
            }
            TaskKind::Replace(_, Verb::Update | Verb::Delete) if old.is_null() => (Datum::Null, true),
            TaskKind::Replace(function, _) => (function.new_row(seen)?, false),
        };
        let new = match &self.op.rules {
            Some(rules) if task.is_new_row(old) => self.guarded(old, rules.complete(new))?,
            Some(_) => self.guarded(old, new)?,
            None => new,
        };
        let new = match &state.declarations {
            Some(declared) if task.is_new_row(old) => self.with_defaults(state, declared, new)?,
            _ => new,
        };
        let given = self.may_give_generated(state).then(|| new.clone());
        let mut new = if self.triggers.is_some() { self.before_triggers(state, old, new)? } else { new };
        if self.assignment().is_some()
            && let Some(fields) = plain_object(&new)
        {
            let fields = self.with_own_key(state, without_composite_key(state, fields))?;
            if fields.get(primary_key) != old.get(primary_key) {
                return Ok(NewRow::Moved(fields));
            }
            new = Datum::Object(fields);
        }

        let hook = if self.op.skip.hook() { None } else { state.hook.as_ref() };
        let (new, is_checked) = match hook {
            Some(hook) => (self.hooked_in_stored_form(state, hook.as_ref(), old, &new)?, false),
            None => (new, is_checked),
        };
        let (new, is_checked) = match &state.declarations {
            Some(_) if self.reshapes.is_some() => (keeping_digits_of(old, new), true),
            Some(declared) if declared.digit_columns.is_some() => {
                let valid = self.validated(state, old, new)?;
                (keeping_digits_of(&valid, self.stamped(declared, old, valid.clone())?), false)
            }
            Some(declared) => (self.stamped(declared, old, self.validated(state, old, new)?)?, false),
            None => (new, is_checked),
        };
        if let Some(given) = given {
            self.check_generated(state, old, &given, &new)?;
        }
        if !is_checked {
            row::check_replacement(old, &new, &task.key_datum, primary_key)?;
        }
        Ok(NewRow::InPlace(new))
    }

    /// Applies the write hook, which compares plain decimals in their stored form. Those that it leaves keep their digits.
    fn hooked_in_stored_form(
        &self,
        state: &TableState,
        hook: &dyn WriteHook,
        old: &Datum,
        new: &Datum,
    ) -> Result<Datum, RefusedRow> {
        let primary_key = state.layout.primary_key.as_str();
        let columns = state.declarations.as_ref().and_then(|declared| declared.digit_columns.as_ref());
        let Some((columns, given)) = columns.zip(plain_object(new)) else {
            return self.hooked(hook, primary_key, old, new);
        };

        let stored = columns.stored(&given);
        let hooked = self.hooked(hook, primary_key, old, &stored)?;
        Ok(match (stored.as_object(), plain_object(&hooked)) {
            (Some(stored), Some(fields)) => Datum::Object(spelled_like(stored, fields)),
            _ => hooked,
        })
    }

    /// Applies the write hook to a row.
    pub(super) fn hooked(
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
