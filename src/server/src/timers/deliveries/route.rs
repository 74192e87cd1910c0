//! Where the rows of one table go, and the transactions that end an attempt.

use std::ops::Bound;
use std::sync::Arc;

use photondb_base::{Cancel, IndexId, TableId};
use photondb_catalog::{Table, TimerRule};
use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, RowEdit, StatementTables};
use photondb_reql::ReqlError;
use photondb_table::{DatumRange, ReadMode, ReadOp, Shards, Source, TableError, timers};

use super::agenda::Lane;
use super::request::{Failure, Request};
use crate::database::OpenDatabase;
use crate::own_rows;
use crate::timers::failed;
use crate::timers::statement::{Function, Keys, flattened, lock_row, transact};

/// How a courier finds the rows of a table. A new courier would send the running requests again, so this has nothing else.
#[derive(Clone, PartialEq)]
pub(in crate::timers) struct Route {
    pub(super) table: TableId,
    pub(super) primary_key: Text,
    keys: Keys,
    index: IndexId,
    /// The field of that index.
    order: Text,
}

/// The rest of the setting, at one moment.
pub(super) struct Setting {
    /// The names of the database and the table.
    pub(super) name: [Text; 2],
    pub(super) to: Text,
    pub(super) is_paused: bool,
    then: Option<Function>,
}

impl Route {
    /// `None` for a table that delivers nothing, or not yet.
    pub(in crate::timers) fn of(table: &Table) -> Option<Self> {
        if !matches!(table.timers.rule, Some(TimerRule::Deliver { .. })) || table.is_staged() {
            return None;
        }

        let index = table.timers.index.as_ref().filter(|index| index.ready)?;
        Some(Self {
            table: table.id,
            primary_key: table.primary_key.clone(),
            keys: Keys::of(table),
            index: index.id,
            order: index.field.clone(),
        })
    }

    pub(super) fn setting(&self, database: &OpenDatabase) -> Result<Setting, ReqlError> {
        let state = database.catalog.state();
        let changed = || failed("The table or its function has changed.");
        let table = state
            .table_by_id(self.table)
            .filter(|table| Self::of(table).as_ref() == Some(self))
            .ok_or_else(changed)?;
        let Some(TimerRule::Deliver { to, then, .. }) = &table.timers.rule else { return Err(changed()) };
        Ok(Setting {
            name: [state.database_name(table), table.name.clone()],
            to: to.clone(),
            is_paused: table.timers.is_paused,
            then: then.as_ref().map(|_| Function::of(&state, table).ok_or_else(changed)).transpose()?,
        })
    }

    pub(super) fn lane_of(&self, row: &Datum) -> Lane {
        timers::lane_of(row, &self.order)
    }

    /// The first row in a range of lanes.
    pub(super) fn first_row(
        &self,
        database: &OpenDatabase,
        start: Bound<Lane>,
        end: Bound<Lane>,
    ) -> Result<Option<Datum>, ReqlError> {
        let [start, end] = [start, end].map(|bound| bound.map(|lane| Datum::Number(lane as f64)));
        let source = Source::Index { index: self.index, ranges: vec![DatumRange::new(start, end)] };
        let rows = own_rows::first(database.sources.shards.as_ref(), ReadOp::new(self.table, source), 1);
        Ok(rows.map_err(failed)?.into_iter().next())
    }

    /// Passes the answer to the function, and deletes the row.
    pub(super) fn complete(
        &self,
        database: &Arc<OpenDatabase>,
        request: &Request,
        answer: &str,
        cancel: &Cancel,
    ) -> Result<(), ReqlError> {
        self.if_unchanged(database, request, cancel, |tables, function| {
            if let Some(function) = function {
                let arguments = self.keys.arguments(&request.row).chain([answer.into()]);
                tables.call_for_timer(function.table, &Datum::array(arguments))?;
            }
            tables.change_for_timer(self.table, request.key.clone(), RowEdit::Delete)?;

            // It would be sent without end.
            if self.stored_row(tables, request)?.is_some() {
                return Err(AccessError::Query(failed("A trigger has kept the delivered row.")));
            }
            Ok(())
        })
    }

    /// Stores the failure of an attempt.
    pub(super) fn defer(
        &self,
        database: &Arc<OpenDatabase>,
        request: &Request,
        failure: &Failure,
        cancel: &Cancel,
    ) -> Result<(), ReqlError> {
        self.if_unchanged(database, request, cancel, |tables, _| {
            tables.change_for_timer(self.table, request.key.clone(), RowEdit::Update(failure.fields()))
        })
    }

    /// Commits `work`, unless the row is gone or has become another request.
    fn if_unchanged(
        &self,
        database: &Arc<OpenDatabase>,
        request: &Request,
        cancel: &Cancel,
        work: impl Fn(&StatementTables, Option<&Function>) -> Result<(), AccessError>,
    ) -> Result<(), ReqlError> {
        let function = self.setting(database)?.then;
        transact(database, function.as_ref(), cancel, |owner, attempt| {
            let statement = |tables: StatementTables| match self.stored_row(&tables, request)? {
                Some(row) if request.is_same_as(&row) => {
                    lock_row(database, &tables, self.table, &request.key)?;
                    work(&tables, function.as_ref())
                }
                _ => Ok(()),
            };
            attempt
                .run(&self.keys.caller(database, owner, &request.key), None, statement)?
                .map_err(flattened)?;

            // The call has used the newest body of the function, which may belong to another owner.
            let owner_of =
                |function: &Option<Function>| function.as_ref().map(|function| function.owner.clone());
            if owner_of(&self.setting(database)?.then) != owner_of(&function) {
                return Err(failed("The function has got another owner during the call."));
            }
            Ok(())
        })
    }

    fn stored_row(&self, tables: &StatementTables, request: &Request) -> Result<Option<Datum>, AccessError> {
        let fork = tables.fork().ok_or(TableError::ReadOnly)?;
        Ok(fork.get(self.table, &request.key, ReadMode::Single, None)?)
    }
}
