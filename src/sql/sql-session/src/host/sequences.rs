//! `nextval`, `setval`, `currval` and `lastval`.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::Permission;
use photondb_exec::{HeldMemory, StatementCaller};
use photondb_sql_plan::Table;
use photondb_sql_schema::{Sequence, table_oid};
use photondb_sql_value::{Error, Result, SqlState, Value};
use photondb_table::{DrawnIdentity, Transaction};

use super::locks::Lock;
use super::names::Names;
use crate::errors::{from_reql, read_only, require_worker};
use crate::request::SequenceValue;
use crate::statement::Effects;

/// A call whose effect outlasts a run of its statement.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum LoggedCall {
    /// `nextval` or `setval` for the OID of a table and a column, with the number to set and whether it is used.
    Sequence(u32, usize, Option<(i64, bool)>),
    /// An advisory lock of the session, and whether it is released.
    Advisory(Lock, bool),
}

pub(super) type SharedLog = Arc<Mutex<SequenceLog>>;

/// The results of a statement's changes. A replay gets them again, and leaves the sequences as they are.
pub(super) struct SequenceLog {
    results: HashMap<LoggedCall, Vec<i64>>,
    memory: HeldMemory,
}

impl SequenceLog {
    /// `None` if the statement needs none.
    pub(super) fn new(caller: &StatementCaller, effects: Effects) -> Option<Arc<Mutex<Self>>> {
        let new = || Self { results: HashMap::new(), memory: caller.hold_rows() };
        (effects.changes_sequences || effects.calls_leader || effects.calls_routine)
            .then(|| Arc::new(Mutex::new(new())))
    }
}

/// What one run of a statement does with sequences.
#[derive(Default)]
pub(super) struct SequenceCalls {
    /// The calls that the session has expected, and has prepared the request for.
    pub(super) effects: Effects,
    pub(super) log: Option<Arc<Mutex<SequenceLog>>>,
    pub(super) transaction: Weak<Transaction>,
    /// How many results of the log this run has used.
    used: HashMap<LoggedCall, usize>,
    /// The OIDs of the tables whose sequences it has read, and `None` for `lastval`.
    read: HashSet<Option<u32>>,
    /// The same for those that it has changed repeatedly or for defaults. That happens in batches instead of row by row.
    changed_in_batches: HashSet<Option<u32>>,
    /// The numbers that the session has to learn.
    pub(super) values: Vec<SequenceValue>,
}

impl SequenceCalls {
    /// Lends what it knows to a statement within its own one, until [`SequenceCalls::end_nested`].
    pub(super) fn begin_nested(&mut self) -> Self {
        Self {
            log: self.log.clone(),
            transaction: self.transaction.clone(),
            used: std::mem::take(&mut self.used),
            values: std::mem::take(&mut self.values),
            ..Self::default()
        }
    }

    pub(super) fn end_nested(&mut self, nested: Self) {
        self.used = nested.used;
        self.values = nested.values;
    }

    /// Notes the numbers that rows have got as their defaults.
    pub(super) fn add_drawn(&mut self, names: &Names, drawn: Vec<DrawnIdentity>) -> Result<()> {
        for (table, column, number) in drawn {
            let Some(table) = names.state.table_by_id(table) else { continue };
            let value = SequenceValue {
                table_oid: table_oid(table),
                column: column.to_string(),
                number: number as i64,
                is_latest: true,
            };
            if self.effects.reads_sequences {
                self.changed_in_batches.extend([None, Some(value.table_oid)]);
            }
            value.merge_into(&mut self.values);
        }
        self.check_order()
    }

    /// Fails if a result depends on the order in which expressions are evaluated.
    fn check_order(&self) -> Result<()> {
        if self.read.is_disjoint(&self.changed_in_batches) {
            return Ok(());
        }
        Err(Error::unsupported(
            "currval() or lastval() of a sequence that numbers the rows of the same statement",
        )
        .with_hint("Use RETURNING, or call nextval() in a subquery."))
    }

    /// `currval` for a column, or else `lastval`.
    pub(super) fn current(&mut self, names: &Names, column: Option<(Arc<Table>, usize)>) -> Result<i64> {
        check_expected(self.effects.reads_sequences)?;
        self.read.insert(column.as_ref().map(|(table, _)| table.oid));
        self.check_order()?;
        let all = || self.values.iter().chain(&names.facts.sequence_values);
        let wanted = match &column {
            Some((table, position)) => Some((table.oid, &table.columns[*position].name)),
            None => all().find(|value| value.is_latest).map(|value| (value.table_oid, &value.column)),
        };
        let found = all().find(|value| Some((value.table_oid, &value.column)) == wanted);
        found.map(|value| value.number).ok_or_else(|| {
            Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "this session has not yet got a number from the sequence",
            )
        })
    }

    /// `setval` with the arguments after the sequence, or `nextval` if there are none.
    pub(super) fn change(
        &mut self,
        names: &Names,
        (table, position): (Arc<Table>, usize),
        arguments: &[Value],
    ) -> Result<i64> {
        // A default may draw from a sequence.
        check_expected(self.effects.changes_sequences || self.effects.write.is_some())?;
        require_worker()?;
        let column = table.columns[position].name.clone();
        let transaction = self.transaction.upgrade();
        let setting = match arguments {
            [Value::Int(number), rest @ ..] => Some((*number, rest != [Value::Bool(false)])),
            _ => None,
        };
        let permission = if setting.is_some() { Permission::Truncate } else { Permission::Write };
        let sequence = changeable(names, &table, &column, permission)?.within(transaction.as_deref());
        if self.values.iter().any(|value| value.table_oid == table.oid && value.column == column) {
            self.changed_in_batches.extend([None, Some(table.oid)]);
            self.check_order()?;
        }
        let catalog = names.caller.catalog();
        let number =
            self.repeat_or(LoggedCall::Sequence(table.oid, position, setting), || match setting {
                Some((number, is_used)) => sequence.set(catalog, number, is_used).map(|()| number),
                None => sequence.draw(catalog),
            })?;
        if setting.is_none_or(|(_, is_used)| is_used) {
            SequenceValue { table_oid: table.oid, column, number, is_latest: setting.is_none() }
                .merge_into(&mut self.values);
        }
        Ok(number)
    }

    /// `pg_sequence_last_value`, or else the number that `nextval` would return.
    pub(super) fn inspect(
        &self,
        names: &Names,
        table: &Table,
        column: &str,
        is_last: bool,
    ) -> Result<Option<i64>> {
        require_worker()?;
        let transaction = self.transaction.upgrade();
        let sequence = permitted(names, table, column, Permission::Read)?.within(transaction.as_deref());
        let catalog = names.caller.catalog();
        if is_last { sequence.last(catalog) } else { sequence.peek(catalog).map(Some) }
    }

    /// Counts something that the statement keeps until its end.
    pub(super) fn count_memory(&self, bytes: usize) -> Result<()> {
        self.log.as_ref().map_or(Ok(()), |log| log.lock().memory.grow(bytes).map_err(from_reql))
    }

    /// The result from an earlier run, or else a new one.
    pub(super) fn repeat_or(&mut self, change: LoggedCall, run: impl FnOnce() -> Result<i64>) -> Result<i64> {
        let Some(log) = &self.log else { return run() };
        let SequenceLog { results, memory } = &mut *log.lock();
        let results = results.entry(change).or_default();
        let used = self.used.entry(change).or_default();
        if *used == results.len() {
            let entry_bytes = if results.is_empty() { 2 * size_of::<(LoggedCall, Vec<i64>)>() } else { 0 };
            memory.grow(entry_bytes + size_of::<i64>()).map_err(from_reql)?;
            results.push(run()?);
        }
        *used += 1;
        Ok(results[*used - 1])
    }
}

fn check_expected(is_expected: bool) -> Result<()> {
    if is_expected { Ok(()) } else { Err(Error::unsupported("using a sequence in a view or a definition")) }
}

/// The sequence of a column, if the session may change it. That affects all rows, so row rules cannot allow it.
fn changeable<'a>(
    names: &'a Names,
    table: &Table,
    column: &str,
    permission: Permission,
) -> Result<Sequence<'a>> {
    if names.facts.settings.is_read_only() {
        return Err(read_only("nextval() or setval()"));
    }
    permitted(names, table, column, permission)
}

fn permitted<'a>(
    names: &'a Names,
    table: &Table,
    column: &str,
    permission: Permission,
) -> Result<Sequence<'a>> {
    let stored = names
        .state
        .table_by_id(TableId(table.id))
        .filter(|stored| names.caller.restricted_limits().is_none() && names.may(permission, stored));
    stored.and_then(|stored| Sequence::of_column(stored, column)).ok_or_else(|| {
        Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied for the sequences of table {}", table.name),
        )
    })
}
