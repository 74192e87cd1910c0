//! The counters of `serial` and identity columns. A sequence of its own is an empty table with such a column.
//!
//! Only the leader can change them, and only a restart belongs to a transaction.

use std::ops::RangeInclusive;
use std::sync::Mutex;

use photondb_base::DatabaseId;
use photondb_catalog::{Catalog, State, Table};
use photondb_sql_plan::SequenceFacts;
use photondb_sql_value::stored::MAX_EXACT_INTEGER;
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};
use photondb_table::{Column, ColumnDefault, TableError, Transaction};

use crate::errors::table_error;
use crate::host::Host;
use crate::notes::Notes;
use crate::types::sql_type;

/// Counters are stored as doubles, and inserts must find room after this number.
pub(crate) const NUMBER_MAX: i64 = MAX_EXACT_INTEGER as i64 / 2;

/// Held while a counter with a step is read and set.
static STEPPING: Mutex<()> = Mutex::new(());

/// The counter of a column. Its user checks permissions, and waits until the log is durable.
#[derive(Clone, Copy)]
pub struct Sequence<'a> {
    pub(crate) table: &'a Table,
    column: &'a Column,
    declared_start: u64,
    transaction: Option<&'a Transaction>,
}

impl<'a> Sequence<'a> {
    pub(crate) fn all(table: &'a Table) -> impl Iterator<Item = Self> {
        table.declarations().columns.iter().filter_map(move |column| match column.default {
            Some(ColumnDefault::Identity { start }) => {
                Some(Self { table, column, declared_start: start, transaction: None })
            }
            _ => None,
        })
    }

    /// The sequence of a column, if that has one.
    pub fn of_column(table: &'a Table, column: &str) -> Option<Self> {
        Self::all(table).find(|sequence| sequence.column.name == *column)
    }

    /// The same as a transaction sees it, which may have restarted it.
    #[must_use]
    pub fn within(self, transaction: Option<&'a Transaction>) -> Self {
        Self { transaction, ..self }
    }

    fn update_restarted(self, update: impl FnOnce(u64) -> u64) -> Option<u64> {
        self.transaction?.update_identity(self.table.id, &self.column.name, update)
    }

    /// Its name, without the schema.
    pub fn name(self) -> String {
        if self.is_free() {
            return self.table.name.to_string();
        }
        let note = Notes::field(self.table, "columns")
            .and_then(|notes| notes.get(&self.column.name)?.get("sequence_name"));
        let noted = note.and_then(|name| name.as_str().map(str::to_owned));
        noted.unwrap_or_else(|| format!("{}_{}_seq", self.table.name, self.column.name))
    }

    /// The name of its column.
    pub fn column(self) -> &'a str {
        &self.column.name
    }

    /// Whether its table only stands for it.
    pub(crate) fn is_free(self) -> bool {
        Notes::field(self.table, "sequence").is_some()
    }

    /// The one with a name among the tables of a database.
    pub fn named(state: &'a State, database: DatabaseId, name: &str) -> Option<Self> {
        state.tables_of(database).flat_map(|table| Self::all(table)).find(|sequence| sequence.name() == name)
    }

    /// Its table.
    pub fn table(self) -> &'a Table {
        self.table
    }

    pub(crate) fn facts(self, notes: &Notes) -> SequenceFacts {
        let name = self.name();
        if let Some(note) = &notes.sequence {
            let ty = note.ty.to_type().unwrap_or(Type::new(Kind::Int8));
            let maximum = note.maximum.parse().unwrap_or(i64::MAX);
            return SequenceFacts {
                name,
                ty,
                start: note.start,
                increment: note.increment.max(1),
                minimum: note.minimum,
                maximum,
            };
        }
        let ty = sql_type(self.column.column_type);
        let identity = notes.columns.get(self.column()).and_then(|note| note.identity);
        let start = identity.map_or(1, |note| note.start as i64);
        SequenceFacts {
            name,
            ty,
            start,
            increment: 1,
            minimum: self.declared_start.min(1) as i64,
            maximum: type_maximum(ty),
        }
    }

    /// The facts that drawing needs. The notes of a table with rows can be large.
    fn counting(self) -> SequenceFacts {
        self.facts(&if self.is_free() { Notes::read(self.table) } else { Notes::default() })
    }

    /// The number that it would give next.
    pub fn peek(self, catalog: &Catalog) -> Result<i64> {
        let stored = || catalog.tables().peek_identity(self.table.id, &self.column.name, self.declared_start);
        Ok(self.update_restarted(|next| next).map_or_else(stored, Ok).map_err(table_error)? as i64)
    }

    /// The number before the next one, unless it is at its start.
    pub fn last(self, catalog: &Catalog) -> Result<Option<i64>> {
        let facts = self.facts(&Notes::read(self.table));
        let next = self.peek(catalog)?;
        Ok(Some((next - facts.increment).min(facts.maximum))
            .filter(|last| next != facts.start && *last >= facts.minimum))
    }

    /// Takes a number and skips the following ones.
    fn take_with_step(self, catalog: &Catalog, step: u64) -> std::result::Result<u64, TableError> {
        let (tables, Self { table, column, declared_start, .. }) = (catalog.tables(), self);
        if step == 1 {
            return tables.next_identity(table.id, &column.name, declared_start);
        }
        let _turn = STEPPING.lock();
        let number = tables.peek_identity(table.id, &column.name, declared_start)?;
        tables
            .set_identity(table.id, &column.name, declared_start, number.min(NUMBER_MAX as u64) + step)
            .map(|()| number)
    }

    /// Takes the next number.
    pub fn draw(self, catalog: &Catalog) -> Result<i64> {
        let facts = self.counting();
        let step = facts.increment as u64;
        let drawn =
            self.update_restarted(|next| next + step).map_or_else(|| self.take_with_step(catalog, step), Ok);
        Some(drawn.map_err(table_error)? as i64).filter(|number| range(&facts).end() >= number).ok_or_else(
            || {
                let message = format!("sequence \"{}\" has reached its maximum", self.name());
                Error::new(SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message)
            },
        )
    }

    /// Continues with a number, or with the one after it if it `is_used`.
    pub fn set(self, catalog: &Catalog, number: i64, is_used: bool) -> Result<()> {
        let facts = self.counting();
        check_number(&facts, number, SqlState::NUMERIC_VALUE_OUT_OF_RANGE)?;
        let next = (number + facts.increment * i64::from(is_used)) as u64;
        let _turn = (facts.increment > 1).then(|| STEPPING.lock());
        if self.update_restarted(|_| next).is_some() {
            return Ok(());
        }
        catalog
            .tables()
            .set_identity(self.table.id, &self.column.name, self.declared_start, next)
            .map_err(table_error)
    }

    /// Continues with its first number once a transaction commits.
    pub(crate) fn restart_on(self, fork: &photondb_table::Transaction) {
        let start = self.facts(&Notes::read(self.table)).start;
        fork.restart_identity(self.table.id, &self.column.name, self.declared_start, start as u64);
    }

    /// Continues with a number, or else with its first one.
    pub(crate) fn restart(self, host: &dyn Host, number: Option<i64>) -> Result<()> {
        let facts = self.facts(&Notes::read(self.table));
        let number = number.unwrap_or(facts.start);
        check_number(&facts, number, SqlState::INVALID_PARAMETER_VALUE)?;
        let Some(work) = host.open_work() else { return self.set(host.catalog(), number, false) };
        work.fork().restart_identity(self.table.id, &self.column.name, self.declared_start, number as u64);
        Ok(())
    }
}

/// The highest number of an integer type.
pub(crate) fn type_maximum(ty: Type) -> i64 {
    match ty.kind {
        Kind::Int2 => i16::MAX.into(),
        Kind::Int4 => i32::MAX.into(),
        _ => i64::MAX,
    }
}

fn range(facts: &SequenceFacts) -> RangeInclusive<i64> {
    facts.minimum..=facts.maximum.min(NUMBER_MAX)
}

/// Fails unless a sequence can give a number.
pub(crate) fn check_number(facts: &SequenceFacts, number: i64, state: SqlState) -> Result<()> {
    if range(facts).contains(&number) {
        return Ok(());
    }
    let (minimum, maximum) = range(facts).into_inner();
    let name = &facts.name;
    Err(Error::new(
        state,
        format!("sequence \"{name}\" goes from {minimum} to {maximum}, so it cannot be {number}"),
    ))
}
